//! `tribunal explain --doom` finds the point after which a failure was inevitable. The command resumes the simulation from several
//! points in time with different random choices, and counts how many of these reruns still fail.

use tribunal::check::Checks;
use tribunal::trace::line::line;
use tribunal::trial::doom::{Doom, doom};
use tribunal::{Status, Step};

use super::problem::Problem;
use super::source::RecordedRun;
use super::{ExitVerdict, output};

const FUTURES: u64 = 20;
/// The width of a bar in the chart when every rerun fails.
const BAR: u64 = 40;
/// The maximum number of events to print from the interval in which the failure became inevitable.
const EVENTS: usize = 6;

/// Prints the analysis for the check `name`, or for the first violated check if `name` is empty.
pub(super) fn print(recorded: &RecordedRun, name: &str) -> Result<ExitVerdict, Problem> {
    let (scenario, trace) = (&recorded.scenario, &recorded.trace);
    let seed = trace.run().map_or(scenario.seed, |run| run.seed);
    let mut checks = Checks::new(scenario.drawn(seed).promises());
    trace.events.iter().for_each(|event| checks.observe(event));
    let mut violated: Vec<_> = checks.finish().into_iter().filter(|check| check.status == Status::Violated).collect();
    // List the checks that affect the verdict first, followed by those that are not guaranteed to pass with these settings.
    violated.sort_by_key(|check| !check.decides);
    let named = violated.iter().find(|check| name.is_empty() || check.name == name);
    let Some(check) = named.map(|check| check.name) else {
        let known: Vec<&str> = violated.iter().map(|check| check.name).collect();
        let message = format!("this run does not violate {}", if name.is_empty() { "any check" } else { name });
        return Err(match known.as_slice() {
            [] => Problem::new(message),
            known => Problem::with_help(message, format!("the run violates {}", known.join(", "))),
        });
    };
    let Some(Doom { futures, moments, decided }) = doom(scenario, seed, check, FUTURES) else {
        return Err(Problem::new(
            "the trace cannot be reproduced from its scenario: either an external client took part, or a different \
             version of Tribunal wrote it",
        ));
    };
    output::line(&format!("{check}: number of violations in {futures} randomized reruns from each point in time"))?;
    for moment in moments {
        let bar = "█".repeat(usize::try_from(moment.failing * BAR / futures).unwrap_or(0));
        output::line(&format!("{:>10}  {:>3}  {bar}", moment.at.to_string(), moment.failing))?;
    }
    let Some((from, to)) = decided else {
        return output::line(
            "The violation was inevitable from the start: the scenario causes it regardless of the random choices.",
        )
        .map(|()| ExitVerdict::Met);
    };
    output::line("\nThe violation became inevitable here:")?;
    let names = trace.names();
    let within = trace.events.iter().filter(|event| (from..=to.max(Step(from.0 + 1))).contains(&event.step));
    let (beats, others): (Vec<_>, Vec<_>) = within.partition(|event| event.is_beat());
    let shown = if beats.is_empty() { others } else { beats };
    for event in shown.iter().rev().take(EVENTS).rev() {
        output::line(&format!("  {}", line(event, &names, &trace.events).trim()))?;
    }
    Ok(ExitVerdict::Met)
}
