//! Explains a failed goal of an application lab from the one run that `tribunal test` has recorded.

use tribunal_console::source::scenario_from_trace;
use tribunal_core::event::keys::one_line;
use tribunal_core::event::{ClientFact, Event, Fact, GroupFact, WorldFact};
use tribunal_core::trace::Trace;
use tribunal_core::trial::diagnosis::{Diagnosis, Incident};
use tribunal_core::trial::verdict::{Finding, Verdict};

use crate::learn::grade::{GoalFailure, incident};
use tribunal_core::check::Harm;

/// The time after an error within which a producer's next retry is due, in microseconds. It is the
/// default `retry.backoff.max.ms` with its jitter.
const BACKOFF_MAX: u64 = 1_200_000;

/// Explains a failure. `report` is the output of `tribunal test`.
pub(super) fn explain(trace: Option<&Trace>, report: &str) -> GoalFailure {
    let whole = || GoalFailure { found: report.to_owned(), ..GoalFailure::default() };
    trace.and_then(from_trace).unwrap_or_else(whole)
}

/// Describes a failure. The detail of a crash includes the last line that the program printed.
fn describe(failure: &Finding) -> String {
    let is_crash = failure.harm == Harm::ApplicationFailed;
    one_line(if is_crash { failure.detail.as_str() } else { failure.summary.as_str() }).into_owned()
}

fn from_trace(trace: &Trace) -> Option<GoalFailure> {
    let scenario = scenario_from_trace(trace).ok()?;
    let (verdict, checks, clients) = Verdict::from_trace(&scenario, trace);
    let found = describe(verdict.failures().first()?);
    let mut failure = GoalFailure { found, ..GoalFailure::default() };
    let diagnosis = Diagnosis::from_evaluation(&scenario, trace, (&verdict, &checks, &clients));
    // The diagnosis of an application omits what its test allows, and starts with the worst incident.
    // Later kinds are waits, which the goal's own faults cause in a correct program too.
    let is_about_records =
        |it: &Incident| it.kind.concerns_records() && it.kind != Harm::FailedSends;
    let worst =
        diagnosis.incidents.first().filter(|it| it.mechanism.is_some() && is_about_records(it));
    if let Some(incident) = worst {
        failure.found.extend(["\n", &one_line(incident.symptom.as_str())]);
        incident::add_cause(&mut failure, incident);
        // The summary reorders the sentences, which refer to each other in an application's incident.
        let cause = interrupted_retries(trace, incident);
        failure.notes = vec![cause.unwrap_or_else(|| one_line(incident.cause()).into_owned())];
    }
    for other in verdict.failures().into_iter().skip(1) {
        failure.found.extend(["\n", &describe(other)]);
    }
    Some(failure)
}

/// Describes a commit between two attempts to send a record. The diagnosis regards such a send as
/// abandoned, although the program was killed before its next attempt was due.
fn interrupted_retries(trace: &Trace, incident: &Incident) -> Option<String> {
    incident
        .mechanism
        .as_ref()
        .filter(|it| it.rule == tribunal_core::internal::CauseRule::IgnoredSendError.name())?;
    let events = || incident.timeline.iter().rev().filter_map(|line| trace.event(line.step?));
    let retriable = |event: &Event| match &event.fact {
        Fact::Client(
            ClientFact::SendUnknown { digest, code, .. }
            | ClientFact::SendFailed { digest, code, .. },
        ) if code.is_retriable() => Some((*digest, *code)),
        _ => None,
    };
    let (last, error) = events().find_map(|event| Some((event, retriable(event)?)))?;
    let commit =
        events().find(|it| matches!(it.fact, Fact::Group(GroupFact::OffsetCommitted { .. })))?;
    let own = || trace.events.iter().filter(|event| event.process == last.process);
    let crash = own().find(|it| {
        it.step > last.step && matches!(it.fact, Fact::World(WorldFact::ProcessCrashed { .. }))
    })?;
    let attempts = own().filter(|it| it.step < commit.step && retriable(it) == Some(error)).count();
    (attempts > 1 && crash.at.0 - last.at.0 <= BACKOFF_MAX).then(|| {
        format!(
            "The consumer committed the input at {}, while the producer was retrying its output: \
             {attempts} attempts had ended with {}. The program was killed before a retry succeeded.",
            commit.at, error.1.name()
        )
    })
}
