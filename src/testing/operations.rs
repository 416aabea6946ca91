//! The strategy that generates sequences of sends, waits and faults.

use proptest::collection::{SizeRange, vec};
use proptest::prelude::*;
use proptest::sample::select;
use proptest::strategy::Union;

use super::whole_test::TestScope;
use crate::scenario::{FaultModel, Scenario};
use crate::trial::Operation;
use tribunal_core::internal::OperationMenu;

/// Generates sequences of operations for [`Simulation::apply`](crate::Simulation::apply).
///
/// A fault hits the process that has its role at that time, and does nothing if there is none. It
/// ends when the cluster has detected it. No sequence exceeds the model's overlap, even after
/// shrinking. The kinds that hit a single message are not generated.
///
/// # Panics
///
/// Panics if the model cannot be generated for the scenario.
pub fn operations<L: Into<SizeRange>>(
    scenario: &Scenario,
    model: &FaultModel,
    length: L,
) -> impl Strategy<Value = Vec<Operation>> + use<L> {
    let OperationMenu { sends, waits, faults } =
        OperationMenu::new(scenario, model).unwrap_or_else(|error| panic!("{error}"));
    let kinds = u32::try_from(faults.len()).unwrap_or(1);
    let lists = [(3 * kinds, sends), (kinds, waits)]
        .into_iter()
        .chain(faults.into_iter().map(|it| (3, it)));
    let choices =
        lists.filter(|(_, list)| !list.is_empty()).map(|(weight, list)| (weight, select(list)));
    let overlap = model.stated_overlap().unwrap_or(FaultModel::DEFAULT_OVERLAP);
    let scope = TestScope::default();
    vec(Union::new_weighted(choices.collect()), length).prop_map(move |operations| {
        scope.enter();
        OperationMenu::limit_overlap(operations, overlap)
    })
}
