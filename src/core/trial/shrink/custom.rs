//! Shrinks a scenario that fails a custom test, such as a custom check or a service test.
//!
//! The search tries the same edits in the same order as [`shrink`](super::shrink), but the caller
//! runs and evaluates each candidate.

use std::ops::ControlFlow;

use super::runner::Runner;
use super::scripted::RandomEvents;
use super::search::{Attempt, BUDGET, Measurement, Search};
use super::start::keys_for_seed;
use super::{ShrinkError, Shrunk, Size};
use crate::scenario::Scenario;
use crate::scenario::internal::resolve;

/// The result of applying a custom test to one run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TestOutcome {
    /// An identifier for the kind of failure, or `None` if the test passed. The identifier must not
    /// contain names or numbers that can change when the scenario is shrunk.
    pub kind: Option<String>,
    /// A one-sentence description of the failure.
    pub detail: String,
    pub events: u64,
}

/// A function that runs a scenario with the scenario's own seed and evaluates the run.
pub type Test<'a> = dyn Fn(&Scenario) -> TestOutcome + Sync + 'a;

/// Shrinks a run that fails `test`. The shrunk scenario has the same kind of failure as the
/// original.
///
/// The search stops after it has simulated `events_max` events in total. The budget is measured in
/// events because a time limit would give different results on different machines.
///
/// ```
/// use tribunal::trial::shrink::{Tested, shrink_by};
/// use tribunal::{Duration, Scenario};
///
/// let scenario = Scenario::builder("orders")
///     .topic("orders", |topic| topic.replication_factor(3))
///     .producer("p1", "orders", |producer| producer.records_per_second(50))
///     .fault(|fault| {
///         fault
///             .at(Duration::from_secs(2))
///             .crash("leader(orders-0)")
///             .restart_after(Duration::from_secs(1))
///     })
///     .fault(|fault| {
///         fault.at(Duration::from_secs(5)).pause("p1").resume_after(Duration::from_secs(1))
///     })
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
pub fn shrink_by(
    scenario: &Scenario,
    seed: u64,
    events_max: u64,
    test: &Test<'_>,
) -> Result<Shrunk, ShrinkError> {
    // A custom test depends on the services and on the expected result.
    let keys =
        keys_for_seed(scenario, seed, &["services", "expect"]).ok_or(ShrinkError::NotInText)?;
    let original = test(&resolve(&keys, scenario, &[]).map_err(|_| ShrinkError::NotInText)?);
    let Some(kind) = original.kind else {
        return Err(ShrinkError::NotShown { seed, shows: Vec::new() });
    };
    let evaluate = |Attempt { scenario: candidate, seed, limit, .. }: Attempt<'_>| {
        let reseeded = (seed != candidate.seed).then(|| candidate.with_seed(seed).ok()).flatten();
        let outcome = test(reseeded.as_ref().unwrap_or(candidate));
        let is_same = outcome.kind.as_ref() == Some(&kind) && outcome.events <= limit;
        (
            is_same.then(|| Measurement { events: outcome.events, ..Measurement::default() }),
            outcome.events,
        )
    };
    let start = (keys, Measurement { events: original.events, ..Measurement::default() });
    let mut progress = |_: &Size| ControlFlow::Continue(());
    let runner = Runner::with_all_cores(events_max.min(BUDGET));
    let mut search = Search::new(scenario, start, &evaluate, runner, &mut progress);
    search.run();
    let scenario = search
        .best_scenario()
        .expect("the smallest failing scenario has already been resolved and run");
    // A custom test does not report the faults of its runs, so count the random faults in a
    // separate run.
    if scenario.chaos.is_some() {
        search.measurement.random_faults = RandomEvents::collect(&scenario, None).faults.len();
    }
    let size = search.size();
    let keys = search.best.with("story", test(&scenario).detail);
    // If the failure message exceeds the limits for a scenario description, return the scenario
    // without a description.
    let scenario = resolve(&keys, &scenario, &[]).unwrap_or(scenario);
    Ok(Shrunk { scenario, before: original.events, size, notes: Vec::new() })
}
