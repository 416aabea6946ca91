//! Shrinks a scenario that fails a custom test, such as a custom check or a service test.
//!
//! The edits are those of [`shrink`](super::shrink), but the caller runs and evaluates each
//! candidate. No cause and no fix is known, so a candidate must need its faults if the full run does.

use std::ops::ControlFlow;
use std::sync::Arc;

use super::observation::{Depth, Explanation, Observation, Signature, is_send};
use super::{BUDGET, Example, Limits, ShrinkError, Shrunk};
use crate::check::Harm;
use crate::scenario::Scenario;
use crate::sim::host::{RunOptions, Session};
use crate::trial::verdict::FailureKey;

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
/// use tribunal::trial::shrink::{TestOutcome, shrink_by};
/// use tribunal::{Duration, Scenario};
///
/// let scenario = Scenario::builder("orders")
///     .duration(Duration::from_secs(20))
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
///     TestOutcome {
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
    let observe = |scenario: &Scenario, depth| observe(scenario, depth, test);
    let limits = Limits::new(events_max.min(BUDGET));
    let example = Example::reduce((scenario, seed), None, &observe, limits, &mut |_| {
        ControlFlow::Continue(())
    });
    match example {
        Some(Example { scenario, before, size, .. }) => {
            Ok(Shrunk { scenario, before, size, notes: Vec::new() })
        }
        None if scenario.matches_text() => Err(ShrinkError::NotShown { seed, shows: Vec::new() }),
        None => Err(ShrinkError::NotInText),
    }
}

fn observe(scenario: &Scenario, depth: Depth, test: &Test<'_>) -> Observation {
    let TestOutcome { kind, detail, events } = test(scenario);
    let mut observation = Observation::default();
    // A custom test reports neither the faults nor the records of its run, so another run does.
    if kind.is_some() && depth == Depth::Diagnosis {
        let mut sends = Vec::new();
        let summary = Session::new(scenario, &RunOptions::from_seed(scenario.seed))
            .run_to_end(&mut |event, _| sends.extend(is_send(event).then(|| event.clone())));
        observation = Observation::from_summary(scenario, &summary);
        observation.explanation =
            Arc::new(Explanation { description: detail, sends, ..Explanation::default() });
    }
    let signature = kind.map(|kind| Signature {
        harm: Harm::Inconsistent,
        failure: Some(FailureKey::violation(kind)),
        known_bug: None,
    });
    let is_passed = signature.is_none();
    Observation {
        is_repaired: is_passed,
        is_passed,
        signature,
        events,
        cost: events,
        ..observation
    }
}
