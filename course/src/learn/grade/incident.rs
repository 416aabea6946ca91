//! Adds the symptom, the cause and the steps of an incident to a failed goal. Finding the fix is
//! the student's task.

use tribunal_console::incidents;
use tribunal_core::check::Status;
use tribunal_core::event::keys::one_line;
use tribunal_core::scenario::Scenario;
use tribunal_core::sorted::StableSort;
use tribunal_core::trace::narration::timeline::TimelineLine;
use tribunal_core::trial::Outcome;
use tribunal_core::trial::diagnosis::{Diagnosis, Incident};

use super::{EvidenceSource, GoalFailure, GradedStep};
use tribunal_core::check::Harm;

pub(super) fn explain(
    failure: &mut GoalFailure,
    evidence: &EvidenceSource<'_>,
    scenario: &Scenario,
    outcome: &Outcome,
) {
    let rejected = outcome.verdict.failures().into_iter().find(|it| it.harm == Harm::AdminRejected);
    if let (Some(rejected), EvidenceSource::Consumed(..)) = (rejected, evidence) {
        failure.found += &format!("\n{}", one_line(rejected.detail.as_str()));
    }
    let Some(incident) =
        find(evidence, scenario, outcome).filter(|incident| incident.mechanism.is_some())
    else {
        return;
    };
    let last = failure.steps.last().map(|step| step.step);
    add_cause(failure, &incident);
    // A report has room for only the last few steps, which must lead up to the violation.
    if let (EvidenceSource::Check(_), Some(last)) = (evidence, last) {
        failure.steps.retain(|step| step.step <= last);
    }
    // A count can have several causes, so the symptom says which part this cause explains.
    if matches!(evidence, EvidenceSource::Orders(..) | EvidenceSource::Consumed(..)) {
        failure.found += &format!("\n{}", one_line(incident.symptom.as_str()));
    }
}

/// Adds the summary of an incident's cause, and the incident's steps.
pub(crate) fn add_cause(failure: &mut GoalFailure, incident: &Incident) {
    if incident.mechanism.is_some() {
        failure.notes.push(
            one_line(tribunal_core::internal::Report::new(incident).summary.text).into_owned(),
        );
    }
    failure.steps.extend(incident.timeline.iter().filter_map(graded_step));
    failure.steps.stable_sort_by_key(|step| step.step);
    failure.steps.dedup_by_key(|step| step.step);
}

/// Returns the most severe incident of the kind that the goal forbids.
fn find(evidence: &EvidenceSource<'_>, scenario: &Scenario, outcome: &Outcome) -> Option<Incident> {
    let diagnose = || Diagnosis::from_outcome(scenario, outcome);
    let (kinds, client): (&[Harm], Option<&str>) = match evidence {
        EvidenceSource::Check(name) => {
            outcome.check(name).filter(|check| check.status == Status::Violated)?;
            return incidents::for_check(&diagnose(), name).cloned();
        }
        EvidenceSource::Wait(Some(producer), ..) => {
            (&[Harm::StalledWrites], Some(producer.as_str()))
        }
        EvidenceSource::Consumed(name, is_excess, _) => {
            use Harm::{AbortedReads, Duplicated, Lag, Reprocessed, Skipped, StalledReads};
            let consumer = scenario.consumers.iter().find(|it| it.setup.name == *name);
            let group = consumer.and_then(|it| it.setup.config.group_id.as_deref());
            let kinds = if *is_excess {
                [Reprocessed, AbortedReads, Duplicated]
            } else {
                [Skipped, StalledReads, Lag]
            };
            return diagnose().incidents.into_iter().find(|it| {
                kinds.contains(&it.kind)
                    && (it.kind == Duplicated || it.subject == *name || Some(&it.subject) == group)
            });
        }
        EvidenceSource::Wait(None, ..) => (&[Harm::StalledReads], None),
        EvidenceSource::Orders("refused", _) => (&[Harm::FailedSends], None),
        EvidenceSource::Orders("late", _) => (&[Harm::StalledReads, Harm::Lag], None),
        EvidenceSource::Orders("doubled" | "billed-twice", _) => {
            (&[Harm::Duplicated, Harm::Reprocessed], None)
        }
        EvidenceSource::Orders(..) => (&[Harm::Lost, Harm::DeletedEarly, Harm::Skipped], None),
        EvidenceSource::Count(..) | EvidenceSource::Value(_) => return None,
    };
    diagnose().incidents.into_iter().find(|incident| {
        kinds.contains(&incident.kind) && client.is_none_or(|name| name == incident.subject)
    })
}

fn graded_step(line: &TimelineLine) -> Option<GradedStep> {
    let is_process = !["fault", "network", "time"].contains(&line.subject.as_str());
    let text =
        if is_process { format!("{} {}", line.subject, line.text) } else { line.text.clone() };
    Some(GradedStep {
        step: line.step?,
        time: line.at.to_string(),
        text: one_line(text).into_owned(),
    })
}
