//! Lists the periods without an active controller.

use super::period::{MIN_WAIT, Period, periods};
use super::rules::CauseRule;
use super::run::{Run, after, before, is_end};
use super::statement::gap;
use super::waits::{Work, explain};
use super::{Incident, Mechanism, causes};
use crate::check::Harm;
use crate::event::{ControllerFact, Event, Fact, QuorumRole, RaftFact, ResignReason};
use crate::time::Duration;
use crate::trial::claims::Counted;
use crate::trial::remedies::catalog;

/// Pairs each activation of a controller with the next activation.
fn terms<'a>(run: &Run<'a>) -> Vec<(&'a Event, Option<&'a Event>)> {
    periods(
        &run.index.control,
        |event| matches!(&event.fact, Fact::Controller(ControllerFact::ControllerActivated { .. })),
        |event| matches!(&event.fact, Fact::Controller(ControllerFact::ControllerActivated { .. })),
    )
}

fn deactivation<'a>(run: &Run<'a>, start: &Event) -> Option<&'a Event> {
    after(&run.index.control, start.step).find(|event| {
        event.process == start.process
            && matches!(
                event.fact,
                Fact::Controller(ControllerFact::ControllerDeactivated { .. })
                    | Fact::Raft(RaftFact::QuorumLeaderResigned { .. })
            )
    })
}

/// Explains why a running controller stopped being the leader of the quorum.
fn lost_leadership(run: &Run<'_>, end: &Event) -> Option<Mechanism> {
    let (name, timeout) = (run.name(end.process), run.scenario.cluster.config.quorum_fetch_timeout);
    let recent = Period::ending(end.at, timeout);
    if matches!(
        end.fact,
        Fact::Raft(RaftFact::QuorumLeaderResigned { why: ResignReason::CheckQuorum, .. })
    ) {
        let text = statement!(
            "{name} resigned, because by its clock no majority of the voters had fetched within \
             1.5 times controller.quorum.fetch.timeout.ms.",
            name
        );
        let cause = causes::clock_jump(run, end.process, recent, (true, timeout))
            .or_else(|| explain(run, &Work::Quorum, recent));

        return Some(
            Mechanism::new(CauseRule::QuorumTimeout, text, [end.step])
                .and(cause)
                .with_fix([catalog::QUORUM_TIMEOUT.to(timeout.as_millis() * 8)]),
        );
    }
    let Fact::Controller(ControllerFact::ControllerDeactivated { epoch, .. }) = end.fact else {
        return None;
    };
    let candidate = before(&run.index.control, end.step).find(|event| {
        matches!(
            &event.fact,
            Fact::Raft(
                RaftFact::QuorumRoleChanged { role: QuorumRole::Candidate, epoch: other, .. }
            )
                if *other > epoch
        )
    })?;
    let text = statement!(
        "{candidate} had started an election in a higher epoch, and {name} must step down when it sees \
         such an epoch.",
        candidate = run.name(candidate.process),
        name
    );
    let cause = explain(run, &Work::Quorum, Period::ending(candidate.at, timeout));
    Some(Mechanism::new(CauseRule::HigherEpoch, text, [candidate.step, end.step]).and(cause))
}

/// Lists the unplanned ends of a controller's term, unless the controller crashed and was replaced
/// promptly.
pub(super) fn incidents(run: &Run<'_>) -> Vec<Incident> {
    let mut found = Vec::new();
    for (start, next) in terms(run) {
        let stop =
            after(run.index.processes.get(start.process), start.step).find(|event| is_end(event));
        let Some(end) =
            [deactivation(run, start), stop].into_iter().flatten().min_by_key(|event| event.step)
        else {
            continue;
        };
        let period = run.period(end, next);
        let is_long = period.length().0
            >= MIN_WAIT.0.max(run.scenario.cluster.config.quorum_fetch_timeout.0 * 3);
        let resignation = lost_leadership(run, end);
        if period.length() > Duration::ZERO && (is_long || resignation.is_some()) {
            let symptom = statement!(
                "The cluster had no active controller {period}.",
                period = gap(Counted::events(&["ControllerActivated"]), period)
            );
            let mut incident = Incident::lasting(Harm::NoController, "", period, symptom, None)
                .with_evidence([end.step]);
            if is_long {
                incident = incident.waiting_for(run, &Work::Quorum);
            }
            incident.mechanism =
                incident.mechanism.map(|it| it.and(resignation.clone())).or(resignation);
            found.push(incident);
        }
    }
    found
}
