//! Shrinks a scenario that fails a custom test, such as a custom check or a service test.
//!
//! The search tries the same edits in the same order as [`shrink`](super::shrink), but the caller runs and evaluates each
//! candidate.

use std::ops::ControlFlow;

use toml::{Table, Value};

use super::draft::Draft;
use super::{BUDGET, Goal, Search, ShrinkError, Shrunk};
use crate::scenario::Scenario;

/// The result of applying a custom test to one run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Tested {
    /// An identifier for the kind of failure, or `None` if the test passed. The identifier must not contain names or numbers that
    /// can change when the scenario is shrunk.
    pub kind: Option<String>,
    /// A one-sentence description of the failure.
    pub detail: String,
    pub events: u64,
}

/// A function that runs a scenario with the scenario's own seed and evaluates the run.
pub type Test<'a> = dyn Fn(&Scenario) -> Tested + Sync + 'a;

/// Shrinks a run that fails `test`. The shrunk scenario has the same kind of failure as the original.
///
/// The search stops after it has simulated `events_max` events in total. The budget is measured in events because a time limit
/// would give different results on different machines.
///
/// ```
/// use tribunal::trial::shrink::{Tested, shrink_by};
/// use tribunal::{Duration, Scenario};
///
/// let scenario = Scenario::builder("orders")
///     .topic("orders", |topic| topic.replication_factor(3))
///     .producer("p1", "orders", |producer| producer.records_per_second(50))
///     .fault(|fault| fault.at(Duration::from_secs(2)).crash("leader(orders-0)").restart_after(Duration::from_secs(1)))
///     .fault(|fault| fault.at(Duration::from_secs(5)).pause("p1").resume_after(Duration::from_secs(1)))
///     .build()?;
///
/// // This test fails if any leader election occurs.
/// let test = |scenario: &Scenario| {
///     let outcome = tribunal::run(scenario, scenario.seed);
///     let is_elected = outcome.counts.elections > 0;
///     Tested {
///         kind: is_elected.then(|| "election".to_owned()),
///         detail: format!("{} elections", outcome.counts.elections),
///         events: outcome.summary.events,
///     }
/// };
/// let small = shrink_by(&scenario, 1, 1_000_000, &test)?;
/// assert_eq!(small.scenario.faults.len(), 1, "{}", small.scenario.text);
/// assert!(small.scenario.producers.is_empty());
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
///
/// # Errors
///
/// Returns an error if the run passes the test or if the scenario cannot be expressed as text.
pub fn shrink_by(scenario: &Scenario, seed: u64, events_max: u64, test: &Test<'_>) -> Result<Shrunk, ShrinkError> {
    let mut draft = Draft::of(scenario, seed).ok_or(ShrinkError::NotInText)?;
    // Shrinking normally removes the services and the expected result from a scenario. Restore the services and the expected
    // result, because a custom test depends on both.
    let given: Table = scenario.text.parse().map_err(|_| ShrinkError::NotInText)?;
    draft.0.extend(given.into_iter().filter(|(key, _)| key == "services" || key == "expect"));
    let given = test(&draft.read().ok_or(ShrinkError::NotInText)?);
    let Some(kind) = given.kind else { return Err(ShrinkError::NotShown { seed, shows: Vec::new() }) };
    let goal = Goal::Violated(kind.clone());
    let mut search = Search {
        goal: &goal,
        test: Some(test),
        witness: kind,
        best: draft,
        events: given.events,
        runs: 1,
        spent: BUDGET.saturating_sub(events_max),
        may_grow: true,
        other_seeds: 0,
        is_stopped: false,
        progress: &mut |_| ControlFlow::Continue(()),
    };
    search.go();
    let size = search.size();
    let mut draft = search.best;
    let scenario = draft.read().expect("the smallest failing scenario has already been parsed and run");
    draft.0.insert("story".to_owned(), Value::String(test(&scenario).detail));
    // If the failure message exceeds the limits for a scenario description, return the scenario without a description.
    let scenario = draft.read().unwrap_or(scenario);
    Ok(Shrunk { scenario, before: given.events, size })
}
