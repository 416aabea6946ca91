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
use crate::check::{CheckInfo, LogPosition, ViolationKind};
use tribunal_model::event::{
    ClientFact, Fact, FaultFact, GroupId, PollFacts, PositionReason, TransactionCall,
};
use tribunal_model::ids::{Offset, ProcessId, SendId, TopicPartition};
use tribunal_model::time::{Duration, Instant};

/// The longest acceptable wait for an acknowledgment. This limit is not based on measurements of
/// Apache Kafka. The value was chosen to be far below the 55 s that a stalled transaction takes to
/// time out.
const MAX_ACK_WAIT: Duration = Duration::from_secs(5);

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct Healthy {
    finding: Finding,
    /// The unacknowledged sends, each with its partition and start time.
    pending_sends: SortedMap<(ProcessId, SendId), (TopicPartition, Instant)>,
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
    fn end_send(&mut self, ctx: CheckContext<'_>, send: SendId) {
        let Some((partition, since)) = self.pending_sends.remove(&(ctx.event.process, send)) else {
            return;
        };
        self.finding.count_case();
        let waited = ctx.event.at.since(since);
        if waited > MAX_ACK_WAIT {
            self.fail(
                ctx,
                ViolationKind("slow-acknowledgment"),
                Some(partition),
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
    const INFO: CheckInfo = CheckInfo {
        name: "healthy",
        sentence: "Before the first fault, no client call fails or stalls (advisory: a bad \
                   configuration can cause failures).",
        needs: "client calls",
        unexercised: "no client was active before the first fault",
        advisory: true,
    };

    fn observes(fact: &Fact) -> bool {
        matches!(fact, Fact::Client(_) | Fact::Fault(FaultFact::FaultStruck { .. }))
    }

    fn observe(&mut self, ctx: CheckContext<'_>, _shared: Shared<'_>) {
        if self.is_stopped {
            return;
        }
        self.last_event_at = ctx.event.at;
        let Fact::Client(fact) = &ctx.event.fact else {
            // Sends that are still pending at the first fault are evaluated by how long they have
            // waited so far.
            let late = self
                .pending_sends
                .values()
                .find(|(_, since)| ctx.event.at.since(*since) > MAX_ACK_WAIT)
                .copied();
            if let Some((partition, since)) = late {
                self.fail(
                    ctx,
                    ViolationKind("unacknowledged-send"),
                    Some(partition),
                    &format!("found a record that had been unacknowledged since {since}"),
                );
            }
            (self.is_stopped, self.pending_sends) = (true, SortedMap::new());
            return;
        };
        match fact {
            ClientFact::SendInvoked { partition, send, .. } => {
                self.pending_sends.insert((ctx.event.process, *send), (*partition, ctx.event.at));
            }
            ClientFact::SendAcknowledged { send, .. } => self.end_send(ctx, *send),
            ClientFact::TransactionCalled { call: TransactionCall::Abort, .. } => {
                self.aborting.insert(ctx.event.process);
            }
            ClientFact::SendFailed { send, .. } if self.aborting.contains(&ctx.event.process) => {
                self.pending_sends.remove(&(ctx.event.process, *send));
            }
            ClientFact::SendUnknown { partition, code, .. }
            | ClientFact::SendFailed { partition, code, .. } => {
                self.fail(
                    ctx,
                    ViolationKind("send-failed"),
                    Some(*partition),
                    &format!("failed to send a record ({code})"),
                );
            }
            ClientFact::SendRefused { code, .. } => {
                self.fail(
                    ctx,
                    ViolationKind("send-rejected"),
                    None,
                    &format!("had a send rejected ({code})"),
                );
            }
            ClientFact::ReadFailed { partition, code, .. } => {
                self.fail(
                    ctx,
                    ViolationKind("read-failed"),
                    Some(*partition),
                    &format!("failed to read from a partition ({code})"),
                );
            }
            ClientFact::MembershipLost { code, .. } => {
                self.fail(
                    ctx,
                    ViolationKind("membership-lost"),
                    None,
                    &format!("lost its group membership ({code})"),
                );
            }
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
            ClientFact::CommitAnswered { code, .. }
            | ClientFact::TransactionReturned { code, .. } => {
                self.finding.count_case();
                self.aborting.remove(&ctx.event.process);
                if let Some(code) = code {
                    self.fail(
                        ctx,
                        ViolationKind("call-failed"),
                        None,
                        &format!(
                            "got an error from an offset commit or a transactional call ({code})"
                        ),
                    );
                }
            }
            ClientFact::TransactionCallRefused { call, .. } => {
                self.fail(
                    ctx,
                    ViolationKind("call-rejected"),
                    None,
                    &format!("had its {} call rejected", call.text()),
                );
            }
            _ => {}
        }
    }

    fn finish(mut self, end: &RunEnd<'_>) -> Finding {
        let at_end = self.last_event_at;
        if let Some((partition, since)) =
            self.pending_sends.values().find(|(_, since)| at_end.since(*since) > MAX_ACK_WAIT)
        {
            let location = LogPosition::new(*partition, Offset::ZERO);
            let detail = format!(
                "a record sent at {since} was never acknowledged, although no fault was injected"
            );
            self.finding.report_at_end(
                end,
                Detection::new(ViolationKind("unacknowledged-send"), Some(location), detail),
            );
        }
        self.finding
    }
}
