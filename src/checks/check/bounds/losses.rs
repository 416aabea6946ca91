//! Limits the losses that `acks=1` and unclean elections permit to the records that the new leader
//! never replicated, or that its disk lost.

use crate::check::finding::{CheckContext, Finding};
use crate::check::list::Shared;
use crate::check::shared::electable::clean_candidates;
use crate::check::{LogPosition, ViolationKind};
use tribunal_model::event::{
    Acks, ControllerFact, Event, Fact, PartitionFacts, TruncationReason, WorldFact,
};
use tribunal_model::ids::{BrokerId, BrokerSet, Offset, ProcessId, Step, TopicPartition};
use tribunal_model::sorted::SortedMap;
use tribunal_trace::history::{Acknowledgment, PartitionHistory, RemovalKind, StoredRecord};

/// Verifies that a leader appended a record before it acknowledged the record with `acks=1`.
pub(super) fn evaluate_acknowledgment(
    ctx: CheckContext<'_>,
    shared: Shared<'_>,
    partition: TopicPartition,
    ack: &Acknowledgment,
    finding: &mut Finding,
) {
    finding.count_case();
    if ack.acks == Acks::Leader
        && let Some(history) = shared.history.logs.partition(partition)
        && history.committed.deleted.is_none()
        && history.append_of(ack).is_none()
    {
        let detail = format!(
            "{} was acknowledged with acks=1, but no leader had appended the record there",
            ctx.names.location(partition, ack.offset)
        );
        let position = LogPosition::new(partition, ack.offset);
        finding.violate(ctx, ViolationKind("never-appended"), Some(position), detail);
    }
}

/// Verifies that a new leader has not itself discarded the records that its election loses.
pub(super) fn evaluate_leader(
    ctx: CheckContext<'_>,
    shared: Shared<'_>,
    partition: TopicPartition,
    finding: &mut Finding,
) {
    let Some(history) = shared.history.logs.partition(partition) else { return };
    let leader = ctx.event.process;
    for record in history.acknowledged.iter().filter(|it| it.lost == Some(ctx.event.step)) {
        let Some(epoch) = record.epoch else { continue };
        let offset = record.ack.offset;
        let copies = shared.history.logs.stored(partition, offset, epoch);
        let Some(copy) = copies.iter().rfind(|copy| copy.server == leader) else { continue };
        if let Some(truncation) = needless_truncation(history, offset, copy) {
            let detail = format!(
                "the acknowledged record at {} was lost because the new leader {} had truncated \
                 it, although no earlier leader lacked it",
                ctx.names.location(partition, offset),
                ctx.names.process(leader)
            );
            let kind = ViolationKind("replicated-record-lost");
            let position = LogPosition::new(partition, offset);
            finding.report(ctx, ctx.detection(kind, Some(position), detail).after(truncation));
        }
    }
}

/// Returns the step at which a replica truncated a record as diverging, if every leader that the
/// replica could have followed had that record.
fn needless_truncation(
    history: &PartitionHistory,
    offset: Offset,
    copy: &StoredRecord,
) -> Option<Step> {
    let removal = copy.removal?;
    let RemovalKind::Truncated { reason: TruncationReason::DivergingEpoch, .. } = removal.kind
    else {
        return None;
    };
    for leadership in &history.leaderships {
        if leadership.epoch < copy.epoch || leadership.since.step > removal.step {
            continue;
        }
        // The leader that appended the record did not have it when it took over.
        if leadership.epoch == copy.epoch && leadership.since.step < copy.written {
            continue;
        }
        let stored = history.record_at(leadership.leader, offset, leadership.since.step);
        if stored.is_none_or(|stored| stored.epoch != copy.epoch) {
            return None;
        }
    }
    Some(removal.step)
}

/// Verifies that the controller elects a leader uncleanly only if it cannot elect one cleanly.
#[derive(Clone, Debug, Default)]
pub(super) struct UncleanElections {
    /// The unfenced brokers that have neither begun to shut down nor had a disk fault.
    available: BrokerSet,
    /// The available ISR members and eligible leader replicas that an unclean election ignored.
    /// They are reported only when the new leader takes over, because the event that fences a broker
    /// can follow the election.
    ignored: SortedMap<TopicPartition, BrokerSet>,
}

impl UncleanElections {
    pub(super) fn observe(&mut self, event: &Event) {
        match (&event.fact, event.process) {
            (Fact::Controller(ControllerFact::BrokerUnfenced { broker, .. }), _) => {
                self.available = self.available.with(*broker);
            }
            (
                Fact::Controller(
                    ControllerFact::BrokerFenced { broker, .. }
                    | ControllerFact::BrokerShuttingDown { broker, .. }
                    | ControllerFact::BrokerRegistered { broker, .. },
                ),
                _,
            ) => self.remove(*broker),
            (Fact::World(fact), ProcessId::Broker(broker))
                if fact.is_end_of_process() || matches!(fact, WorldFact::DiskFaulted { .. }) =>
            {
                self.remove(broker);
            }
            _ => {}
        }
    }

    fn remove(&mut self, broker: BrokerId) {
        self.available = self.available.without(broker);
        for brokers in self.ignored.values_mut() {
            *brokers = brokers.without(broker);
        }
    }

    pub(super) fn observe_change(
        &mut self,
        shared: Shared<'_>,
        partition: TopicPartition,
        before: &PartitionFacts,
    ) {
        let ledger = shared.ledger.expect_partition(partition);
        let Some(now) = &ledger.facts else { return };
        let candidates = clean_candidates(before);
        // A completed reassignment adds a replica to the ISR and elects it in the same change.
        if now.leader.is_none_or(|leader| candidates.contains(leader))
            || now.replicas != before.replicas
            || now.partition_epoch.0 != before.partition_epoch.0 + 1
            || !shared.retention_state.allows_unclean_election(partition.topic)
        {
            return;
        }
        let is_available = |broker: &BrokerId| {
            self.available.contains(*broker)
                && ledger.replica(ProcessId::Broker(*broker)).is_some_and(|log| !log.is_offline)
        };
        self.ignored.insert(partition, candidates.iter().filter(is_available).collect());
    }

    pub(super) fn evaluate(
        &mut self,
        ctx: CheckContext<'_>,
        partition: TopicPartition,
        finding: &mut Finding,
    ) {
        let Some(ignored) = self.ignored.remove(&partition) else { return };
        let Some(broker) = ignored.iter().next() else { return };
        let detail = format!(
            "{} had an unclean election, although {broker} was available for a clean one",
            ctx.names.partition(partition)
        );
        let kind = ViolationKind("needless-unclean-election");
        finding.report(ctx, ctx.detection(kind, None, detail).in_partition(partition));
    }
}
