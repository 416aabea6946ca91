//! `tribunal explain --doom` finds the point after which a failure was inevitable. The command
//! resumes the simulation from several points in time with different random choices, and counts how
//! many of these reruns still fail.

use std::ops::ControlFlow;

use tribunal_core::check::CheckResult;
use tribunal_core::check::group_failure::GroupFailure;
use tribunal_core::scenario::internal::followed_check;
use tribunal_core::sorted::StableSort;
use tribunal_core::trace::line::line;
use tribunal_core::trial::checks_for;
use tribunal_core::trial::point_of_no_return::{PointOfNoReturn, point_of_no_return_with_jobs};
use tribunal_core::{Scenario, Status, Step};

use crate::output;
use crate::problem::{ExitVerdict, Problem};
use crate::source::RecordedRun;

const RERUNS: u64 = 20;
/// The width of a bar in the chart when every rerun fails.
const BAR_WIDTH: u64 = 40;
/// The maximum number of events to print from the interval in which the failure became inevitable.
const EVENTS_MAX: usize = 6;

/// Prints the analysis for the check `name`, or for the main violation if `name` is empty.
pub fn print(recorded: &RecordedRun, name: &str, jobs: usize) -> Result<ExitVerdict, Problem> {
    let (scenario, trace) = (&recorded.scenario, &recorded.trace);
    let seed = trace.run().map_or(scenario.seed, |run| run.seed);
    let mut violated = evaluate(recorded);
    violated.retain(|check| check.status == Status::Violated);
    // List the checks that affect the verdict first, followed by those that are not guaranteed to
    // pass with these settings.
    violated.stable_sort_by_key(|check| !check.decides);
    let selected = if name.is_empty() {
        main_violation(scenario, &violated)
    } else {
        violated.iter().find(|check| check.name == name)
    };
    let Some(result) = selected else {
        let known: Vec<&str> = violated.iter().map(|check| check.name).collect();
        let message = format!(
            "this run does not violate {}",
            if name.is_empty() { "any check" } else { name }
        );
        return Err(match known.as_slice() {
            [] => Problem::new(message),
            known => Problem::with_help(message, format!("the run violates {}", known.join(", "))),
        });
    };
    let check = result.name;
    let found = point_of_no_return_with_jobs(scenario, seed, check, RERUNS, jobs, &mut |_| {
        ControlFlow::Continue(())
    });
    let Some(PointOfNoReturn { futures, moments, decided }) = found else {
        return Err(Problem::new(
            "the trace cannot be reproduced from its scenario: either an external client took \
             part, or a different version of Tribunal wrote it",
        ));
    };
    output::line(&format!(
        "{check}: number of violations in {futures} randomized reruns from each point in time"
    ))?;
    for sample in moments {
        let bar = "█".repeat(usize::try_from(sample.failing * BAR_WIDTH / futures).unwrap_or(0));
        output::line(&format!("{:>10}  {:>3}  {bar}", sample.at.to_string(), sample.failing))?;
    }
    let Some((from, to)) = decided else {
        return output::line(
            "The violation was inevitable from the start: the scenario causes it regardless of \
             the random choices.",
        )
        .map(|()| ExitVerdict::Met);
    };
    let names = trace.names();
    let in_interval =
        trace.events.iter().filter(|event| (from..=to.max(Step(from.0 + 1))).contains(&event.step));
    let (key_events, others): (Vec<_>, Vec<_>) =
        in_interval.partition(|event| event.is_key_event());
    // If only routine messages were exchanged at that point, the state of the group is more
    // informative than those messages.
    let group = GroupFailure::from_events(&trace.events, result)
        .filter(|_| key_events.is_empty())
        .and_then(|failure| {
            let earlier = failure.history.iter().rev().filter(|step| **step <= to);
            let earlier: Vec<_> = earlier.filter_map(|step| trace.event(*step)).collect();
            (!earlier.is_empty()).then_some((failure.group, earlier))
        });
    let (heading, visible) = match (group, others.last()) {
        (Some((group, earlier)), Some(last)) => {
            (format!("at {}, after these events of group {group}", last.at), earlier)
        }
        _ => ("here".to_owned(), if key_events.is_empty() { others } else { key_events }),
    };
    output::line(&format!("\nThe violation became inevitable {heading}:"))?;
    for event in visible.iter().rev().take(EVENTS_MAX).rev() {
        output::line(&format!("  {}", line(event, &names, &trace.events).trim()))?;
    }
    Ok(ExitVerdict::Met)
}

/// Evaluates all checks on the recorded events.
pub fn evaluate(recorded: &RecordedRun) -> Vec<CheckResult> {
    let RecordedRun { scenario, trace, .. } = recorded;
    let seed = trace.run().map_or(scenario.seed, |run| run.seed);
    let mut checks = checks_for(&scenario.for_seed(seed));
    trace.events.iter().for_each(|event| checks.observe(event));
    checks.finish()
}

/// Returns the violation that a command analyzes by default. A shrunk scenario is named after the
/// check that it was shrunk for, so that check comes first. The checks that affect the verdict come
/// next, followed by the advisory checks.
pub fn main_violation<'a>(
    scenario: &Scenario,
    checks: &'a [CheckResult],
) -> Option<&'a CheckResult> {
    let violated = checks.iter().filter(|check| check.status == Status::Violated);
    violated.min_by_key(|check| {
        (Some(check.name) != followed_check(scenario), check.name != scenario.name, !check.decides)
    })
}
