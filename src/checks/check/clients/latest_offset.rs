//! `latest-offset`: a consumer never receives an end offset that is lower than any consumer's
//! earlier end offset or position.
//!
//! A new leader does not initially know the previous leader's high watermark. The new leader must
//! respond with OFFSET_NOT_AVAILABLE (KIP-207) instead of a stale end offset, which would make the
//! consumer treat old records as new.
//!
//! The check fails at a `PositionSet` event that seeks to the end and gets a stale offset. An
//! offset is stale if any consumer had received or reached a higher offset before the request was
//! sent. Responses from a former leader are ignored, because that broker does not know yet that it
//! was replaced. Consumers with `read_committed` receive the last stable offset, so they are
//! compared only with each other.
//!
//! The check is not exercised if no partition's end offset was requested twice.

use std::collections::BTreeSet;

use tribunal_model::sorted::SortedMap;

use crate::check::finding::{CheckContext, Finding};
use crate::check::list::{Check, RunEnd, Shared};
use crate::check::{CheckText, Guarantees, LogPosition, ViolationKind};
use tribunal_model::event::{ApiKey, ClientFact, Fact, NetworkFact, PositionReason, ReplicaFact};
use tribunal_model::ids::{LeaderEpoch, Offset, ProcessId, Step, TopicPartition};

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct LatestOffset {
    /// The highest end offset that any consumer has observed, either in a response or as its own
    /// position, and the step at which it was observed. The `bool` in the map key is true for
    /// `read_committed` consumers, which are tracked separately.
    known_ends: SortedMap<(TopicPartition, bool), (Offset, Step)>,
    read_committed: BTreeSet<ProcessId>,
    /// The step of each client's latest ListOffsets request, and the broker that responded.
    requests: SortedMap<ProcessId, (Step, Option<ProcessId>)>,
    /// The recipient of each request, because a consumer can query several brokers at once.
    recipients: SortedMap<Step, ProcessId>,
    leaders: SortedMap<TopicPartition, (LeaderEpoch, ProcessId)>,
    finding: Finding,
}

impl LatestOffset {
    fn evaluate_end(&mut self, ctx: CheckContext<'_>, partition: TopicPartition, end: Offset) {
        let consumer = ctx.event.process;
        let origin = ctx.event.trail.origin;
        let own = self.recipients.get(&origin).map(|broker| (origin, Some(*broker)));
        let Some((requested_at, responder)) = own.or(self.requests.get(&consumer).copied()) else {
            return;
        };
        let leader = self.leaders.get(&partition).map(|(_, leader)| *leader);
        if leader.is_none() || responder != leader {
            return;
        }
        let is_committed = self.read_committed.contains(&consumer);
        // The last stable offset never exceeds the high watermark, so it is also a lower bound for
        // `read_uncommitted` consumers.
        let kinds = if is_committed { &[true][..] } else { &[true, false] };
        let known_end = kinds
            .iter()
            .filter_map(|kind| self.known_ends.get(&(partition, *kind)))
            .filter(|(_, known_since)| *known_since < requested_at);
        if let Some((before, seen)) = known_end.copied().max() {
            self.finding.count_case();
            if end < before {
                let (name, partition_name) =
                    (ctx.names.process(consumer), ctx.names.partition(partition));
                let detail = format!(
                    "{name} received end offset {end} for {partition_name}, although a consumer \
                     had already seen end offset {before}"
                );
                let detection = ctx.detection(
                    ViolationKind("end-offset-decreased"),
                    Some(LogPosition::new(partition, end)),
                    detail,
                );
                self.finding.report(ctx, detection.up_to(before).after(seen));
                // Later responses are compared with this one, so that the decrease is reported only
                // once.
                self.known_ends
                    .retain(|(other, _), (_, step)| (*other, *step) != (partition, seen));
            }
        }
        self.note_end_offset(ctx, partition, end);
    }

    /// Notes that a consumer has seen an end offset of at least `end` for the partition.
    fn note_end_offset(&mut self, ctx: CheckContext<'_>, partition: TopicPartition, end: Offset) {
        let key = (partition, self.read_committed.contains(&ctx.event.process));
        let known_end = self.known_ends.entry(key).or_insert((end, ctx.event.step));
        if known_end.0 < end {
            *known_end = (end, ctx.event.step);
        }
    }
}

impl Check for LatestOffset {
    const INFO: CheckText = CheckText {
        sentence: "The end offset that brokers report to consumers never decreases.",
        needs: "repeated end offset lookups",
        unexercised: "no partition's end offset was requested twice",
        advisory: false,
    };

    fn new(guarantees: &Guarantees) -> Self {
        Self { read_committed: guarantees.read_committed.clone(), ..Self::default() }
    }

    fn reconfigure(&mut self, guarantees: &Guarantees) {
        self.read_committed.clone_from(&guarantees.read_committed);
    }

    fn observes(fact: &Fact) -> bool {
        match fact {
            Fact::Network(NetworkFact::MessageSent { message, .. }) => {
                message.api == ApiKey::ListOffsets
            }
            Fact::Client(
                ClientFact::PositionSet { why: PositionReason::End, .. }
                | ClientFact::PollReturned { .. },
            ) => true,
            Fact::Replica(ReplicaFact::BecameLeader { .. }) => true,
            _ => false,
        }
    }

    fn observe(&mut self, ctx: CheckContext<'_>, _shared: Shared<'_>) {
        match &ctx.event.fact {
            Fact::Network(NetworkFact::MessageSent { to, message }) if message.is_response => {
                if let Some((_, responder)) = self.requests.get_mut(to) {
                    *responder = Some(ctx.event.process);
                }
            }
            Fact::Network(NetworkFact::MessageSent { to, .. }) => {
                self.recipients.insert(ctx.event.step, *to);
                self.requests.insert(ctx.event.process, (ctx.event.step, None));
            }
            Fact::Replica(ReplicaFact::BecameLeader { partition, epoch, .. }) => {
                let newest = self.leaders.entry(*partition).or_insert((*epoch, ctx.event.process));
                *newest = (*newest).max((*epoch, ctx.event.process));
            }
            Fact::Client(ClientFact::PositionSet { partition, offset, .. }) => {
                self.evaluate_end(ctx, *partition, *offset);
            }
            Fact::Client(ClientFact::PollReturned { poll }) => {
                self.note_end_offset(ctx, poll.partition, poll.position);
            }
            _ => {}
        }
    }

    fn finish(self, _end: &RunEnd<'_>) -> Finding {
        self.finding
    }
}
