//! Shrinks only the faults of a scenario, which finds the trigger of an incident.

use std::ops::ControlFlow;

use super::draft::Draft;
use super::edits::without_chunks;
use super::search::{Measurement, Search};
use crate::scenario::{FaultSpec, Scenario};
use crate::trial::explore::Plan;

pub(in crate::trial) struct ShrunkFaults {
    pub faults: Vec<FaultSpec>,
    /// Whether the failure was shown to need each of the faults.
    pub is_minimal: bool,
    /// The number of events that were simulated.
    pub spent: u64,
}

/// Removes faults for as long as `test` reproduces the failure. `test` also returns the number of
/// events that it simulated.
///
/// Each guess lists the indexes of faults that are probably unrelated, and the first guess that
/// holds is applied. Returns `None` if the faults differ from those in the scenario's text.
pub(in crate::trial) fn shrink_faults(
    scenario: &Scenario,
    guesses: &[Vec<usize>],
    budget: u64,
    test: impl Fn(&[FaultSpec]) -> (bool, u64) + Sync,
) -> Option<ShrunkFaults> {
    let draft = Draft::for_seed(scenario, scenario.seed)?;
    let texts = |scenario: &Scenario| {
        scenario.faults.iter().map(|fault| fault.text.clone()).collect::<Vec<_>>()
    };
    draft.to_scenario().filter(|parsed| texts(parsed) == texts(scenario))?;
    let without = |indexes: &Vec<usize>| {
        let mut smaller = draft.clone();
        smaller.remove_entries("faults", indexes);
        smaller
    };
    let guesses: Vec<Draft> = guesses.iter().map(without).collect();
    let evaluate = |candidate: &Scenario, _| {
        let (is_reproduced, cost) = test(&candidate.faults);
        (is_reproduced.then(Measurement::default), cost)
    };
    let mut progress = |_: &_| ControlFlow::Continue(());
    let mut search = Search::new(
        (draft, Measurement::default()),
        &evaluate,
        Plan::from_seeds(0..0).jobs,
        budget,
        &mut progress,
    );
    search.accept_first(&guesses);
    // Removing one fault can make an earlier one unnecessary.
    loop {
        let count = search.best.count("faults");
        search.sweep_halves("faults", &without_chunks);
        if search.best.count("faults") == count || search.best.count("faults") <= 1 {
            break;
        }
    }
    Some(ShrunkFaults {
        faults: search.best.to_scenario()?.faults,
        is_minimal: !search.is_stopped,
        spent: search.spent,
    })
}
