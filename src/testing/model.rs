//! The strategy that generates the faults of a [`FaultModel`].

use proptest::prelude::*;

use super::generated::GeneratedScenario;
use super::whole_test::TestScope;
use crate::scenario::file::RecordRate;
use crate::scenario::{FaultModel, Scenario};
use crate::trial::search::RandomCases;

/// The number of times that shrinking can halve the rate of each producer.
const HALVINGS: usize = 5;

/// Generates copies of `scenario` with overlapping faults of a model. Shrinking removes faults and
/// lowers the producers' rates.
///
/// The faults are aimed at the protocol steps of the run with the scenario's own seed, so include
/// that seed in the range that you check. The default seed is 1. Each copy runs longer than the
/// original, so that the cluster can recover.
///
/// ```
/// use proptest::prelude::*;
/// use tribunal::{FaultModel, Scenario, testing};
///
/// let shop = Scenario::builder("shop")
///     .topic("orders", |topic| topic.replication_factor(3).min_insync_replicas(2))
///     .producer("till", "orders", |till| till.records_per_second(10))
///     .must_hold("any-ack-durable")
///     .build()?;
/// let scenarios = testing::faults_in(&shop, &FaultModel::default());
/// proptest!(testing::config(5), |(scenario in scenarios)| {
///     testing::check_seeds(&scenario, 1..=1)?;
/// });
/// # Ok::<(), tribunal::ScenarioError>(())
/// ```
///
/// # Panics
///
/// Panics if the model cannot be generated for the scenario, or if the scenario has no simulated
/// producer or consumer.
pub fn faults_in(
    scenario: &Scenario,
    model: &FaultModel,
) -> impl Strategy<Value = GeneratedScenario> + use<> {
    let cases = RandomCases::new(scenario, model).unwrap_or_else(|error| panic!("{error}"));
    // Proptest accepts any failure while it shrinks, and a test that counts records would fail
    // merely because there are fewer.
    let may_count = !scenario.services.is_empty() || !scenario.expect.counts.is_empty();
    let flags = |count: usize| prop::collection::vec(prop::bool::weighted(1.0), count);
    let overlap = model.stated_overlap().unwrap_or(FaultModel::DEFAULT_OVERLAP) as usize;
    let scope = TestScope::default();
    (any::<u64>().no_shrink(), flags(overlap), flags(if may_count { 0 } else { HALVINGS }))
        .prop_map(move |(case, faults, load)| {
            scope.enter();
            let scenario = cases
                .scenario(case, &|index| faults.get(index) == Some(&true))
                .expect("the generated faults are valid");
            let halvings = load.iter().filter(|is_kept| !**is_kept).count();
            GeneratedScenario::new(with_lower_rates(&scenario, halvings).unwrap_or(scenario))
        })
}

fn with_lower_rates(scenario: &Scenario, halvings: usize) -> Option<Scenario> {
    if halvings == 0 {
        return None;
    }
    let lowered = scenario.edited(|file| {
        for entry in &mut file.producers {
            let producer = scenario.producers.iter().find(|it| it.setup.name == entry.id);
            let rate = producer.and_then(|producer| producer.load).map(|load| load.rate);
            if let (Some(load), Some(rate @ 2..)) = (&mut entry.load, rate) {
                load.rate = RecordRate::per_second((rate >> halvings).max(1));
            }
        }
    });
    lowered.ok()
}
