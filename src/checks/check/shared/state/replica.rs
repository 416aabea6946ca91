//! Applies replica events: leader and follower transitions, high watermark updates and ISR changes.

use super::{Listeners, SharedState};
use crate::check::change::ObservedChange;
use tribunal_model::error::ErrorCode;
use tribunal_model::event::ReplicaFact;
use tribunal_model::ids::{BrokerSet, LeaderEpoch, Offset, TopicPartition};

impl SharedState {
    pub(super) fn apply_replica(&mut self, checks: &mut Listeners<'_>, fact: &ReplicaFact) {
        let event = checks.event;
        match fact {
            ReplicaFact::BecameLeader { partition, epoch, high_watermark, isr, end } => {
                self.detect_recreated_log(checks, *partition, *end);
                self.become_leader(checks, *partition, *epoch, *high_watermark, *isr);
            }
            ReplicaFact::BecameFollower { partition, epoch, high_watermark, end, .. } => {
                self.detect_recreated_log(checks, *partition, *end);
                self.shares.become_follower(event.process, *partition, *epoch);
                let ledger = self.ledger.partition_mut(*partition);
                ledger.clear_role(event.process);
                let replica = ledger.replica_mut(event.process);
                (replica.high_watermark, replica.is_offline, replica.has_role) =
                    (*high_watermark, false, true);
            }
            ReplicaFact::HighWatermarkAdvanced { partition, new, epoch, .. } => {
                self.ledger.partition_mut(*partition);
                checks.notify_inline(
                    self,
                    ObservedChange::HighWatermarkAdvancing { partition: *partition },
                );
                self.ledger.partition_mut(*partition).advance_high_watermark(
                    event.process,
                    *epoch,
                    *new,
                );
                self.commit(checks, *partition, event.process, *epoch, *new);
                self.compare_isr(checks, *partition);
            }
            // A follower only adopts the high watermark that its leader already reported, so no
            // additional records are committed.
            ReplicaFact::HighWatermarkLearned { partition, new, .. } => {
                self.ledger.partition_mut(*partition).replica_mut(event.process).high_watermark =
                    *new;
            }
            ReplicaFact::ProduceCommitted { partition, last, .. } => {
                let ledger = self.ledger.partition_mut(*partition);
                // The producer learns that these records are committed, so they must not be lost
                // after this point.
                if let Some(epoch) =
                    ledger.replica(event.process).and_then(|replica| replica.leader_epoch)
                {
                    self.commit(checks, *partition, event.process, epoch, last.next());
                }
            }
            ReplicaFact::IsrProposed { partition, isr, maximal, .. } => {
                let isr_state =
                    &mut self.ledger.partition_mut(*partition).replica_mut(event.process).isr_state;
                isr_state.maximal = *maximal;
                isr_state.proposed = Some((*isr, event.step));
            }
            ReplicaFact::IsrAdopted { partition, isr, maximal, partition_epoch, .. } => {
                let isr_state =
                    &mut self.ledger.partition_mut(*partition).replica_mut(event.process).isr_state;
                // A replica that the leader has removed from the ISR needs all records to rejoin,
                // so it is no longer exempt from checks.
                let exempt =
                    isr_state.exempt.iter().filter(|broker| isr.contains(*broker)).collect();
                (isr_state.isr, isr_state.maximal, isr_state.partition_epoch, isr_state.exempt) =
                    (*isr, *maximal, Some(*partition_epoch), exempt);
            }
            ReplicaFact::ReplicaOffline { partition, .. } => {
                let ledger = self.ledger.partition_mut(*partition);
                ledger.clear_role(event.process);
                ledger.replica_mut(event.process).is_offline = true;
            }
            // The event changes no state, but a check looks up the partition, so the partition's
            // `PartitionLedger` must exist.
            ReplicaFact::StableOffsetHeld { partition, .. } => {
                self.ledger.partition_mut(*partition);
            }
            ReplicaFact::ReplicaResigned { partition, .. } => {
                self.ledger.partition_mut(*partition).clear_role(event.process);
            }
            ReplicaFact::RequestRefused {
                partition,
                code: ErrorCode::OutOfOrderSequenceNumber,
                ..
            } => {
                if let Some(ledger) = self.ledger.partition(*partition) {
                    self.sends.reject_out_of_order(event, ledger);
                }
            }
            _ => {}
        }
    }

    fn become_leader(
        &mut self,
        checks: &mut Listeners<'_>,
        partition: TopicPartition,
        epoch: LeaderEpoch,
        high_watermark: Offset,
        isr: BrokerSet,
    ) {
        let process = checks.event.process;
        let ledger = self.ledger.partition_mut(partition);
        let is_newest = ledger.become_leader(process, epoch, high_watermark);
        let replica = ledger.replica_mut(process);
        replica.has_role = true;
        // A new leader has no proposal in flight, so its maximal ISR equals the committed ISR
        // (KIP-497).
        (replica.isr_state.isr, replica.isr_state.maximal) = (isr, isr);
        checks.notify(self, ObservedChange::BecameLeader { partition, epoch });
        self.compare_isr(checks, partition);
        // A broker that becomes the leader of an older epoch is acting on stale metadata. Clients
        // use the newest leader, so only that leader's log determines which records are lost.
        if !is_newest {
            return;
        }
        let ended = self.ledger.partition_mut(partition).rebuild_transactions(process, epoch);
        self.end_transactions(checks, partition, &ended);
        checks.notify(self, ObservedChange::BecameNewestLeader { partition });
        self.update_evidence(|evidence, state| {
            evidence.observe_new_leader(checks.event, state, partition, epoch);
        });
        // The checks have now evaluated any data loss, so update the committed log to match the new
        // leader's log.
        let ledger = self.ledger.partition_mut(partition);
        let lost = ledger.truncate_committed(process);
        let from = ledger.committed_end();

        self.sends.remove_lost(&self.history.sends, partition, &lost);
        self.retention_state.truncate_committed(ledger, &lost);
        checks.notify(
            self,
            ObservedChange::CommittedLogTruncated { partition, epoch, from, lost: &lost },
        );
    }
}
