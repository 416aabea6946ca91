//! Applies client events: sends, acknowledgments, polls and group membership changes.

use super::{Listeners, SharedState};
use crate::check::change::ObservedChange;
use crate::check::clients::sends::AcknowledgedSend;
use crate::check::group::rejoins_after;
use tribunal_model::config::TransactionRules;
use tribunal_model::error::ErrorCode;
use tribunal_model::event::TransactionCall;
use tribunal_model::event::{ClientFact, Event, NetworkFact, PollFacts};
use tribunal_model::ids::{ProcessId, TopicPartition};
use tribunal_trace::history::Acknowledgment;
use tribunal_trace::internal::OwnershipChange;

impl SharedState {
    pub(super) fn apply_network(&mut self, event: &Event, fact: &NetworkFact) {
        // If a request is delivered twice, the broker stores its records twice unless sequence
        // numbers reveal the duplicate (KIP-98).
        if let (NetworkFact::MessageDuplicated { sent, .. }, ProcessId::Client(_)) =
            (fact, event.process)
            && !self.guarantees.idempotent.contains(&event.process)
        {
            self.sends.mark_producer_retried(&self.history.sends, event, *sent);
        }
    }

    pub(super) fn apply_client(&mut self, checks: &mut Listeners<'_>, fact: &ClientFact) {
        let event = checks.event;
        self.ownership.apply(event, fact, &self.groups);
        if let Some(transaction) = self.applications.apply(event.process, fact) {
            checks.notify(self, ObservedChange::TransactionOutcomeReported { transaction });
        }
        // Since KIP-890, sequence numbers can be reused only within the failed transaction.
        if matches!(fact, ClientFact::TransactionCalled { call: TransactionCall::Begin, .. })
            && self.guarantees.variants.transactions == TransactionRules::Version2
        {
            self.sends.end_renumbering(event.process);
        }
        let index = &self.history.sends;
        match fact {
            ClientFact::SendInvoked { partition, .. } => {
                let sends = self.sends.count(*partition);
                self.counts.busiest_partition_sends =
                    self.counts.busiest_partition_sends.max(sends);
                self.quiet_period.on_disruption(event.at);
            }
            ClientFact::SendAcknowledged { send, .. } => {
                // With acks=0, the producer never learns the offset, and Kafka provides no
                // guarantee.
                let Some((partition, record)) = Acknowledgment::from_event(event) else { return };
                let Acknowledgment { producer, offset, digest, .. } = record;
                let acked = AcknowledgedSend { send: *send, offset, digest };
                let ledger = self.ledger.partition_mut(partition);
                let order = self.sends.acknowledge(index, producer, ledger, acked);
                checks
                    .notify_inline(self, ObservedChange::Acknowledged { partition, record, order });
            }
            ClientFact::SendUnknown { partition, .. } => {
                self.sends.abandon_send(event, *partition);
                if self.applications.is_in_transaction(event.process) {
                    self.sends.renumber(index, event, *partition);
                }
            }
            ClientFact::ProducerIdSet { id, .. } => {
                self.sends.begin_epoch(index, event, *id, &self.ledger);
            }
            ClientFact::SendRetried { partition, first, records, code, .. } => {
                self.sends.count_retry(index, event);
                if *code == ErrorCode::OutOfOrderSequenceNumber {
                    self.sends.retry_out_of_order(index, event, *partition, *first, *records);
                }
                if self.guarantees.idempotent.contains(&event.process) {
                    self.sends.retry_idempotent(
                        index,
                        event,
                        *partition,
                        (*first, *records),
                        *code,
                    );
                } else {
                    self.sends.retry_batch(index, event, *partition, *first, *records);
                }
            }
            ClientFact::SendMoved { to, send, .. } => {
                self.sends.move_to_recreated_topic(event, *to, *send);
            }
            ClientFact::PositionSet { partition, .. } => {
                self.idle_times.end(
                    event.at,
                    &self.groups,
                    event.process,
                    *partition,
                    &mut self.counts,
                );
            }
            ClientFact::PollReturned { poll } => {
                let foreign = self.sends.read(index, poll);
                checks.notify_inline(self, ObservedChange::Read { foreign });
                self.commit_polled(checks, poll);
            }
            ClientFact::AdminAnswered { .. } => self.quiet_period.expect_assignments(),
            _ => self.apply_member(event, fact),
        }
    }

    /// Treats the polled records as committed, because a record that a consumer has read must not
    /// be lost.
    fn commit_polled(&mut self, checks: &mut Listeners<'_>, poll: &PollFacts) {
        let Some(last) = poll.records.last() else { return };
        let exposed_by =
            self.ledger.partition_mut(poll.partition).exposed_by(last.offset, last.digest);
        if let Some(process) = exposed_by {
            self.commit(checks, poll.partition, process, last.leader_epoch, last.offset.next());
        }
    }

    fn apply_member(&mut self, event: &Event, fact: &ClientFact) {
        match fact {
            ClientFact::Subscribed { group, topics } => {
                self.groups.subscribe(event.process, group, topics);
                self.quiet_period.on_disruption(event.at);
            }
            ClientFact::MetadataRefreshed { topics, .. } => self.refresh_metadata(event, *topics),
            ClientFact::GroupJoined { group, member, epoch } => {
                self.groups.join(event.process, group, member, *epoch);
            }
            ClientFact::MembershipLost { code, .. } if !rejoins_after(*code) => {
                self.groups.leave(event.process);
            }
            ClientFact::PartitionsAssigned { group, partitions, .. } => {
                self.groups.assign(event.process, group, partitions);
            }
            ClientFact::PartitionsRevoked { group, partitions, .. }
            | ClientFact::PartitionsLost { group, partitions, .. } => {
                // Remove the partitions first, because `idle_times` looks for a remaining owner.
                self.groups.revoke(event, partitions, &self.names);
                self.idle_times.begin(event.at, &self.groups, group, partitions);
            }
            ClientFact::GroupLeft { .. } => {
                self.groups.leave(event.process);
                self.quiet_period.on_disruption(event.at);
            }
            // The heartbeat thread leaves the group (KIP-62). The application keeps its partitions
            // until its next poll reveals that the consumer has left the group.
            ClientFact::PollOverdue { .. } => self.groups.stop_polling(event.process),
            _ => {}
        }
    }

    /// Lets a group rebalance when a member with a pattern subscription finds different topics.
    fn refresh_metadata(&mut self, event: &Event, topics: u32) {
        let stability = &mut self.quiet_period.assignment_stability;
        let Some(before) = stability.known_topics.insert(event.process, topics) else { return };
        let Some(consumer) = self.groups.consumer(event.process).filter(|_| before != topics)
        else {
            return;
        };
        // The event of a subscription lists a pattern in place of the topics.
        let [subscription] = consumer.topics.as_slice() else { return };
        if before.max(topics) > 1 || self.names.topics().all(|(_, name)| name != subscription) {
            let rebalance = self.tolerances.rebalance.get(&event.process).copied();
            let until =
                event.at.plus(self.guarantees.heal_time).plus(rebalance.unwrap_or_default());
            let assignments = 1 + u32::from(self.idle_times.is_cooperative(&consumer.group));
            stability.discover_topics(&consumer.group, event.at..until, assignments);
        }
    }

    /// Handles the termination of a process. If the process was a group member, its partitions no
    /// longer have an owner.
    pub(super) fn end_member(&mut self, event: &Event) {
        if let Some(consumer) = self.groups.end(event.process) {
            let owned: Vec<TopicPartition> = consumer.owned.into_iter().collect();
            self.idle_times.begin(event.at, &self.groups, &consumer.group, &owned);
            let member = (&consumer.group, consumer.member);
            self.ownership.change(OwnershipChange::Ends, event, member, &owned);
        }
    }
}
