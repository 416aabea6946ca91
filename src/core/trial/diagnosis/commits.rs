//! Explains the offset commits that failed.

use super::cases::Cases;
use super::groups::{Group, failed_commit};
use super::rules::CauseRule;
use super::run::before;
use super::waits::{Work, longest_reason};
use super::{Incident, Mechanism};
use crate::check::Harm;
use crate::error::ErrorCode;
use crate::event::{ClientFact, Event, Fact};
use crate::sorted::SortedMap;
use crate::time::Instant;
use crate::trial::claims::{Counted, Filter};
use crate::trial::verdict::RecoveryStatus;

pub(super) fn incidents(group: &Group<'_>) -> Vec<Incident> {
    let run = group.run;
    let mut by_error = SortedMap::<ErrorCode, Cases>::new();
    // The client summary ends when the outstanding work is done or stuck.
    let end = match run.verdict.recovery.status {
        RecoveryStatus::Stuck => {
            Instant(run.scenario.duration.0).plus(run.verdict.recovery.after_run)
        }
        _ => Instant(u64::MAX),
    };
    for &member in group.processes.iter().filter(|_| !group.summary.failed_commits.is_empty()) {
        let events = run.index.clients.get(member);
        // Commits that fail one after another with the same error have one cause.
        let mut series = None;
        for &event in events.iter().take_while(|event| event.at <= end) {
            let Fact::Client(ClientFact::CommitAnswered { code, .. }) = event.fact else {
                continue;
            };
            series.take_if(|(_, earlier)| Some(*earlier) != code);
            let Some(code) = code else { continue };
            let is_call =
                |call: &&Event| matches!(call.fact, Fact::Client(ClientFact::CommitInvoked { .. }));
            let call = before(events, event.step).find(is_call).unwrap_or(event);
            let (origin, _) = *series.get_or_insert((event.step, code));
            let cases = by_error.entry(code).or_default();
            cases.add(run, (origin, event), 1, || cause(group, (call, event), code));
            // A commit that times out was doomed when it began.
            cases.add(run, (origin, call), 0, || None);
        }
    }
    let mut found = Vec::new();
    for (code, cases) in by_error {
        let failed = Counted::events(&["CommitAnswered"])
            .by(group.processes.iter().copied())
            .with(Filter::Error(Some(code)));
        let incidents = cases.incidents(Harm::FailedSends, &group.summary.name, failed, |count| {
            statement!(
                "{label} had {commits} fail with {code}",
                label = group.label,
                commits = count.of("offset commit"),
                code
            )
        });
        let impact_kind = Some(Harm::FailedCalls);
        found.extend(incidents.map(|incident| Incident {
            impact_kind,
            is_of_producer: false,
            ..incident
        }));
    }
    found
}

fn cause(
    group: &Group<'_>,
    (call, failure): (&Event, &Event),
    code: ErrorCode,
) -> Option<Mechanism> {
    let run = group.run;
    let is_outdated = matches!(
        code,
        ErrorCode::RebalanceInProgress
            | ErrorCode::IllegalGeneration
            | ErrorCode::UnknownMemberId
            | ErrorCode::StaleMemberEpoch
            | ErrorCode::FencedMemberEpoch
            | ErrorCode::FencedInstanceId
    );
    let outdated = || {
        let text = "The coordinator accepts a commit only from a current member of a group that is not \
                    changing its assignment.";
        let member = group.member_at(failure);
        let removed =
            member.filter(|member| member.left.is_some_and(|left| left.step < failure.step));
        Mechanism::new(CauseRule::StaleGeneration, text, [failure.step])
            .caused_by(removed.and_then(|member| group.removal(member)))
    };
    failed_commit(run, failure).or_else(|| is_outdated.then(outdated)).or_else(|| {
        longest_reason(run, &Work::Commit(failure.process), run.period(call, Some(failure)))
    })
}
