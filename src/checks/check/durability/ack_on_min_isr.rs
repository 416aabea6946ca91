//! `ack-on-min-isr`: a record acknowledged with acks=all is stored on at least
//! `min.insync.replicas` replicas.
//!
//! When a leader acknowledges an acks=all request, at least `min.insync.replicas` members of its
//! ISR must have the record. If the replication factor is lower than `min.insync.replicas`, all
//! replicas must have the record. That rule also applies if the replication factor was lower in the
//! last metadata that the leader received. A producer must never report an acknowledgment without
//! such a response from the leader.
//!
//! In two cases, an ISR member counts toward the minimum even though it no longer has the record:
//!
//! * A member still counts if its disk has since lost the record, because the leader may not know
//!   about the loss yet.
//! * A member still counts if its log start offset has since passed the committed record, because a
//!   paused leader may respond late.
//!
//! The check fails at a `ProduceCommitted` event with too few replicas, or at an acks=all
//! `SendAcknowledged` event without a matching response.
//!
//! The check is not exercised if no acks=all request was acknowledged.

use tribunal_model::sorted::SortedMap;

use crate::check::finding::{CheckContext, Finding};
use crate::check::list::{Check, RunEnd, Shared};
use crate::check::shared::ledger::PartitionLedger;
use crate::check::shared::replica_log::ReplicaLog;
use crate::check::{CheckText, LogPosition, ViolationKind};
use tribunal_model::event::{Acks, ClientFact, Fact, ReplicaFact, counted};
use tribunal_model::ids::{BrokerSet, Offset, ProcessId, TopicPartition};

/// A leader's response to an acks=all request.
#[derive(Clone, Copy, Debug)]
struct ProduceResponse {
    /// The offset of the last record that the response acknowledges.
    last: Offset,
    /// The leader's ISR.
    isr: BrokerSet,
    /// The topic's `min.insync.replicas`.
    min_insync: u32,
}

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct AckOnMinIsr {
    acked_offsets: SortedMap<TopicPartition, Offset>,
    finding: Finding,
}

impl AckOnMinIsr {
    fn evaluate(
        &mut self,
        ctx: CheckContext<'_>,
        ledger: &PartitionLedger,
        response: ProduceResponse,
    ) {
        let end = self.acked_offsets.entry(ledger.partition).or_default();
        *end = response.last.next().max(*end);
        // After a topic is deleted, the followers may delete their logs before the leader learns of
        // the deletion.
        if ledger.is_deleted {
            return;
        }
        self.finding.count_case();
        // A partition with fewer replicas than `min.insync.replicas` needs all of them, as in
        // `Partition.effectiveMinIsr`.
        let required =
            usize::try_from(response.min_insync).unwrap_or(usize::MAX).min(ledger.min_replicas);
        let Some(leader) = ledger.replica(ctx.event.process) else { return };
        let record = ledger.entry(leader, response.last);
        let has_record = |replica: &ReplicaLog| ledger.entry(replica, response.last) == record;
        let is_in_isr = |replica: &ReplicaLog| {
            matches!(
                replica.process,
                ProcessId::Broker(broker) if response.isr.contains(broker)
            )
        };
        // The leader considers what the followers have fetched, not what they currently store.
        // After fetching the record, a follower may have lost it or deleted it through retention.
        let had_before_loss = |replica: &ReplicaLog| {
            is_in_isr(replica) && ledger.entry_before_loss(replica, response.last) == record
        };
        let is_committed = record.is_some() && ledger.committed(response.last) == record;
        let deleted_by_retention = |replica: &ReplicaLog| {
            is_in_isr(replica)
                && is_committed
                && response.last < replica.start
                && response.last < replica.matched_end()
        };
        // An idempotent producer retried a batch whose records have since been removed by
        // compaction or retention. The leader still recognizes the retry as a duplicate.
        let was_cleaned = record.is_none() && response.last < leader.end();
        let had_offset = |replica: &ReplicaLog| {
            is_in_isr(replica)
                && response.last < replica.matched_end().max(replica.matched_end_before_loss())
        };
        let qualifies = |replica: &&ReplicaLog| {
            if was_cleaned {
                had_offset(replica)
            } else {
                record.is_some()
                    && (has_record(replica)
                        || had_before_loss(replica)
                        || deleted_by_retention(replica))
            }
        };
        let replica_count = ledger.replicas().iter().filter(qualifies).count();
        if response.isr.len() < required || replica_count < required {
            let detail = format!(
                "{} was acknowledged while stored on {} (ISR {}), but min.insync.replicas is \
                 {required}",
                ctx.names.location(ledger.partition, response.last),
                counted(replica_count, "replica"),
                response.isr,
            );
            self.finding.violate(
                ctx,
                ViolationKind("below-min-isr"),
                Some(ledger.position(response.last)),
                detail,
            );
        }
    }

    fn acknowledge(
        &mut self,
        ctx: CheckContext<'_>,
        partition: TopicPartition,
        acks: Acks,
        offset: Offset,
    ) {
        // A leader's response identifies the last record of a batch and covers all earlier offsets.
        let covered = self.acked_offsets.get(&partition).is_some_and(|end| offset < *end);
        if acks == Acks::All && !covered {
            let name = ctx.names.process(ctx.event.process);
            let location = ctx.names.location(partition, offset);
            let detail = format!(
                "{location} was acknowledged to {name} with acks=all, but no leader reported it \
                 as committed"
            );
            self.finding.violate(
                ctx,
                ViolationKind("not-committed"),
                Some(LogPosition::new(partition, offset)),
                detail,
            );
        }
    }
}

impl Check for AckOnMinIsr {
    const INFO: CheckText = CheckText {
        sentence: "A record acknowledged with acks=all is stored on at least min.insync.replicas \
                   replicas.",
        needs: "responses to acks=all requests",
        unexercised: "no acks=all request was acknowledged",
        advisory: false,
    };

    fn observes_before(fact: &Fact) -> bool {
        matches!(
            fact,
            Fact::Replica(ReplicaFact::ProduceCommitted { .. })
                | Fact::Client(ClientFact::SendAcknowledged { .. })
        )
    }

    /// Evaluates a leader's response before the shared state marks the acknowledged records as
    /// committed.
    fn before(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        match &ctx.event.fact {
            Fact::Replica(ReplicaFact::ProduceCommitted {
                partition,
                last,
                isr,
                min_insync,
                ..
            }) => {
                if let Some(ledger) = shared.ledger.partition(*partition) {
                    self.evaluate(
                        ctx,
                        ledger,
                        ProduceResponse { last: *last, isr: *isr, min_insync: *min_insync },
                    );
                }
            }
            Fact::Client(ClientFact::SendAcknowledged {
                partition,
                acks,
                offset: Some(offset),
                ..
            }) => {
                self.acknowledge(ctx, *partition, *acks, *offset);
            }
            _ => {}
        }
    }

    fn finish(self, _end: &RunEnd<'_>) -> Finding {
        self.finding
    }
}
