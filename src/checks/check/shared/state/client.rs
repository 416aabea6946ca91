//! Sends, their answers, and polls; what members of groups do.

use super::{Listeners, SharedState};
use crate::check::change::ObservedChange;
use crate::check::clients::sends::AcknowledgedSend;
use crate::check::durability::acked::AckedRecord;
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{ClientFact, Event, NetworkFact, PollFacts};
use tribunal_model::ids::{ProcessId, TopicPartition};

impl SharedState {
    pub(super) fn apply_network(&mut self, event: &Event, fact: &NetworkFact) {
        // A broker stores a repeated request twice, unless the producer's sequence numbers show it (KIP-98).
        if let (NetworkFact::MessageDuplicated { .. }, ProcessId::Client(_)) = (fact, event.process)
            && !self.promises.idempotent.contains(&event.process)
        {
            self.sends.repeat_open(event.process);
        }
    }

    pub(super) fn apply_client(&mut self, checks: &mut Listeners<'_>, fact: &ClientFact) {
        let event = checks.event;
        if let Some(transaction) = self.applications.apply(event.process, fact) {
            checks.notify(self, ObservedChange::TransactionAnswered { transaction });
        }
        match fact {
            ClientFact::SendInvoked { partition, send, record, .. } => {
                let sends = self.sends.invoke(event.process, *partition, *send, record.digest);
                self.counts.busiest_partition_sends = self.counts.busiest_partition_sends.max(sends);
                self.quiet.disturb(event.at);
            }
            ClientFact::SendAcknowledged { partition, send, acks, offset, digest, .. } => {
                self.sends.finish(event.process, *partition, *send);
                // With acks=0 the producer never learns an offset, and Kafka promises nothing.
                if let Some(offset) = *offset {
                    let (digest, producer, step) = (*digest, event.process, event.step);
                    let record = AckedRecord { offset, digest, producer, send: *send, acks: *acks, step };
                    let ledger = self.ledger.partition_mut(*partition);
                    let order = self.sends.acknowledge(producer, ledger, AcknowledgedSend { send: *send, offset, digest });
                    checks.notify(self, ObservedChange::Acknowledged { partition: *partition, record, order });
                }
            }
            ClientFact::SendUnknown { partition, send, .. } => {
                self.sends.finish(event.process, *partition, *send);
                self.sends.give_up(event.process, *partition);
            }
            ClientFact::SendFailed { partition, send, .. } => {
                self.sends.finish(event.process, *partition, *send);
            }
            ClientFact::SendRetried { partition, first, records, code, .. } => {
                if *code == ErrorCode::OutOfOrderSequenceNumber {
                    self.sends.repeat_out_of_order(event.process, *partition, *first, *records);
                }
                if !self.promises.idempotent.contains(&event.process) {
                    self.sends.repeat_batch(event.process, *partition, *first, *records);
                }
            }
            ClientFact::SendMoved { from, to, send, digest } => {
                self.sends.finish(event.process, *from, *send);
                self.sends.move_on(event.process, *to, *send, *digest);
            }
            ClientFact::PositionSet { partition, .. } => {
                self.idle_times.end(event.at, &self.groups, event.process, *partition, &mut self.counts);
            }
            ClientFact::PollReturned { poll } => {
                let foreign = self.sends.read(poll);
                checks.notify(self, ObservedChange::Read { foreign });
                self.expose(checks, poll);
            }
            ClientFact::AdminAnswered { .. } => self.quiet.expect_assignments(),
            _ => self.apply_member(event, fact),
        }
    }

    /// A record that was read counts as committed: it must not be lost.
    fn expose(&mut self, checks: &mut Listeners<'_>, poll: &PollFacts) {
        let Some(last) = poll.records.last() else { return };
        let exposed_by = self.ledger.partition_mut(poll.partition).exposed_by(last.offset, last.digest);
        if let Some(process) = exposed_by {
            self.commit(checks, poll.partition, process, last.leader_epoch, last.offset.next());
        }
    }

    fn apply_member(&mut self, event: &Event, fact: &ClientFact) {
        match fact {
            ClientFact::Subscribed { group, topics } => {
                self.groups.subscribe(event.process, group, topics);
                self.quiet.disturb(event.at);
            }
            ClientFact::GroupJoined { group, member, epoch } => self.groups.join(event.process, group, member, *epoch),
            // After these errors a consumer joins again; after others it gives up.
            ClientFact::MembershipLost { code, .. }
                if !matches!(code, ErrorCode::UnknownMemberId | ErrorCode::IllegalGeneration | ErrorCode::FencedMemberEpoch) =>
            {
                self.groups.leave(event.process);
            }
            ClientFact::PartitionsAssigned { group, partitions, .. } => self.groups.assign(event.process, group, partitions),
            ClientFact::PartitionsRevoked { group, partitions, .. } | ClientFact::PartitionsLost { group, partitions, .. } => {
                // First, because `idle_times` looks for an owner that is left.
                self.groups.give_back(event.process, partitions);
                self.idle_times.begin(event.at, &self.groups, group, partitions);
            }
            ClientFact::GroupLeft { .. } => {
                self.groups.leave(event.process);
                self.quiet.disturb(event.at);
            }
            // The heartbeat thread leaves the group (KIP-62). The application still has its partitions, and learns of it at its
            // next poll.
            ClientFact::PollOverdue { .. } => self.groups.go_silent(event.process),
            _ => {}
        }
    }

    /// A process died. If it was in a group, its partitions have no owner now.
    pub(super) fn end_member(&mut self, event: &Event) {
        if let Some(consumer) = self.groups.end(event.process) {
            let owned: Vec<TopicPartition> = consumer.owned.into_iter().collect();
            self.idle_times.begin(event.at, &self.groups, &consumer.group, &owned);
        }
    }
}
