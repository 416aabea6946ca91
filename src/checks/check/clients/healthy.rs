//! `healthy`: clients see no errors or long delays before the first fault.
//!
//! Kafka does not guarantee this property, because a configuration can demand the impossible, such
//! as sending an oversized record or producing without brokers. The check is therefore advisory.
//! This check affects the verdict only if the scenario's expectation names it, as
//! `scenarios/chaos/calm.toml` does.
//!
//! The check fails if a client reports one of these problems before the first fault:
//!
//! * A send, an offset commit, a transactional call or a read fails.
//! * A consumer loses its group membership.
//! * A record is not acknowledged within [`MAX_ACK_WAIT`].
//! * A group reads a record twice although its members only joined and left cleanly. A member is
//!   expected to commit its position before it revokes a partition.
//!
//! The check is not exercised if no client was active before the first fault.

use tribunal_model::sorted::{SortedMap, SortedSet};

use crate::check::finding::{CheckContext, Finding};
use crate::check::list::{Check, RunEnd, Shared};
use crate::check::violation::Detection;
use crate::check::{CheckText, LogPosition, ViolationKind};
use tribunal_model::event::{
    ClientFact, Fact, FaultFact, GroupId, PollFacts, PositionReason, TransactionCall,
};
use tribunal_model::ids::{Offset, ProcessId, TopicPartition};
use tribunal_model::time::{Duration, Instant};
use tribunal_trace::history::TrackedSend;

/// The longest acceptable wait for an acknowledgment. This limit is not based on measurements of
/// Apache Kafka. The value was chosen to be far below the 55 s that a stalled transaction takes to
/// time out.
const MAX_ACK_WAIT: Duration = Duration::from_secs(5);

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct Healthy {
    finding: Finding,
    /// The producers that are aborting a transaction. An aborting producer drops its unsent records
    /// and reports each of them as failed.
    aborting: SortedSet<ProcessId>,
    /// The group of each subscribed consumer.
    groups: SortedMap<ProcessId, GroupId>,
    /// The groups that commit offsets. In a group that does not commit, each new member may start
    /// from the beginning.
    committing: SortedSet<GroupId>,
    /// The highest position that each group has reached in each partition.
    positions: SortedMap<(GroupId, TopicPartition), Offset>,
    /// The time of the latest client event.
    last_event_at: Instant,
    /// Whether the check has stopped, which happens at the first fault or violation.
    is_stopped: bool,
}

impl Healthy {
    fn end_send(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        let Some(send) = shared.history.sends.completed_at(ctx.event.step) else { return };
        self.finding.count_case();
        let waited = ctx.event.at.since(send.sent.at);
        if waited > MAX_ACK_WAIT {
            self.fail(
                ctx,
                ViolationKind("slow-acknowledgment"),
                Some(send.partition),
                &format!("waited {waited} for an acknowledgment"),
            );
        }
    }

    fn poll(&mut self, ctx: CheckContext<'_>, poll: &PollFacts) {
        let Some(group) = self.groups.get(&ctx.event.process).cloned() else { return };
        let is_committing = self.committing.contains(&group);
        let end = self.positions.entry((group, poll.partition)).or_default();
        let (first, before) = (poll.records.first().map(|record| record.offset), *end);
        *end = poll.position.max(before);
        if let Some(first) = first.filter(|first| *first < before && is_committing) {
            let description = format!(
                "read again from offset {first}, although its group had already reached offset \
                 {before}"
            );
            self.fail(ctx, ViolationKind("reread"), Some(poll.partition), &description);
        }
    }

    fn fail(
        &mut self,
        ctx: CheckContext<'_>,
        kind: ViolationKind,
        partition: Option<TopicPartition>,
        description: &str,
    ) {
        let location = partition.map(|partition| LogPosition::new(partition, Offset::ZERO));
        let client = ctx.names.process(ctx.event.process);
        self.finding.violate(
            ctx,
            kind,
            location,
            format!("before any fault was injected, {client} {description}"),
        );
        self.is_stopped = true;
    }
}

impl Check for Healthy {
    const INFO: CheckText = CheckText {
        sentence: "Before the first fault, no client call fails or stalls (advisory: a bad \
                   configuration can cause failures).",
        needs: "client calls",
        unexercised: "no client was active before the first fault",
        advisory: true,
    };

    fn observes(fact: &Fact) -> bool {
        matches!(fact, Fact::Client(_) | Fact::Fault(FaultFact::FaultStruck { .. }))
    }

    fn observe(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        if self.is_stopped {
            return;
        }
        self.last_event_at = ctx.event.at;
        let Fact::Client(fact) = &ctx.event.fact else {
            // Sends that are still pending at the first fault are evaluated by how long they have
            // waited so far.
            if let Some(send) = overdue_send(shared, ctx.event.at) {
                self.fail(
                    ctx,
                    ViolationKind("unacknowledged-send"),
                    Some(send.partition),
                    &format!("found a record that had been unacknowledged since {}", send.sent.at),
                );
            }
            self.is_stopped = true;
            return;
        };
        match fact {
            ClientFact::SendAcknowledged { .. } => self.end_send(ctx, shared),
            ClientFact::TransactionCalled { call: TransactionCall::Abort, .. } => {
                self.aborting.insert(ctx.event.process);
            }
            ClientFact::SendFailed { .. } if self.aborting.contains(&ctx.event.process) => return,
            ClientFact::Subscribed { group, .. } => {
                self.groups.insert(ctx.event.process, group.clone());
            }
            ClientFact::PollReturned { poll } => self.poll(ctx, poll),
            // After an explicit seek, rereading records is intentional.
            ClientFact::PositionSet {
                partition,
                offset,
                why:
                    PositionReason::Seek
                    | PositionReason::Beginning
                    | PositionReason::End
                    | PositionReason::Timestamp,
                ..
            } => {
                if let Some(group) = self.groups.get(&ctx.event.process) {
                    self.positions.insert((group.clone(), *partition), *offset);
                }
            }
            ClientFact::CommitInvoked { commit } => {
                self.committing.insert(commit.group.clone());
            }
            ClientFact::CommitAnswered { .. } | ClientFact::TransactionReturned { .. } => {
                self.finding.count_case();
                self.aborting.remove(&ctx.event.process);
            }
            _ => {}
        }
        if let Some((kind, partition, description)) = client_error(fact) {
            self.fail(ctx, ViolationKind(kind), partition, &description);
        }
    }

    fn finish(mut self, end: &RunEnd<'_>) -> Finding {
        if !self.is_stopped
            && let Some(send) = overdue_send(end.state, self.last_event_at)
        {
            let location = LogPosition::new(send.partition, Offset::ZERO);
            let detail = format!(
                "a record sent at {} was never acknowledged, although no fault was injected",
                send.sent.at
            );
            self.finding.report_at_end(
                end,
                Detection::new(ViolationKind("unacknowledged-send"), Some(location), detail),
            );
        }
        self.finding
    }
}

/// Returns the oldest send that has had no outcome for too long, even if its producer has
/// terminated.
fn overdue_send(shared: Shared<'_>, now: Instant) -> Option<&TrackedSend> {
    let oldest = shared.history.sends.all().iter().find(|it| !it.is_acknowledged && !it.has_failed);
    oldest.filter(|send| now.since(send.sent.at) > MAX_ACK_WAIT)
}

/// Returns the kind, the partition and the description of the error that an event reports.
fn client_error(fact: &ClientFact) -> Option<(&'static str, Option<TopicPartition>, String)> {
    Some(match fact {
        ClientFact::SendUnknown { partition, code, .. }
        | ClientFact::SendFailed { partition, code, .. } => {
            ("send-failed", Some(*partition), format!("failed to send a record ({code})"))
        }
        ClientFact::SendRefused { code, .. } => {
            ("send-rejected", None, format!("had a send rejected ({code})"))
        }
        ClientFact::ReadFailed { partition, code, .. } => {
            ("read-failed", Some(*partition), format!("failed to read from a partition ({code})"))
        }
        ClientFact::MembershipLost { code, .. } => {
            ("membership-lost", None, format!("was excluded from its group ({code})"))
        }
        ClientFact::CommitAnswered { code: Some(code), .. }
        | ClientFact::TransactionReturned { code: Some(code), .. } => (
            "call-failed",
            None,
            format!("got an error from an offset commit or a transactional call ({code})"),
        ),
        ClientFact::TransactionCallRefused { call, .. } => {
            ("call-rejected", None, format!("had its {} call rejected", call.text()))
        }
        _ => return None,
    })
}
