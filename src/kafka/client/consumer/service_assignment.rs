//! Lets a service choose which partitions its consumer fetches, and from where.
//!
//! In librdkafka, the group's assignment and the partitions that the consumer fetches are separate. The rebalance callback receives
//! the group's assignment and calls `assign`, possibly with other offsets or fewer partitions. The call does not affect the group
//! membership. A partition that the member owns but does not fetch is called *withheld* here.
//!
//! Source: librdkafka's `rd_kafka_assign`, `rd_kafka_incremental_assign` and `rd_kafka_cgrp_unsubscribe`.

use super::commits::CommitWaiter;
use super::{KafkaConsumer, StartFrom};
use crate::client::membership::GroupRequest;
use crate::client::membership::classic::JoinState;
use tribunal_model::context::{Context, SeekTo, StartAt};
use tribunal_model::protocol::{NamedPartition, OffsetToCommit};

impl KafkaConsumer {
    fn number_of(&self, named: &NamedPartition) -> Option<u32> {
        self.numbers_of(|assigned| self.name_of(assigned).as_ref() == Some(named)).pop()
    }

    pub(in crate::client) fn has_partitions(&self) -> bool {
        !self.assigned.is_empty()
    }

    pub(in crate::client) fn start_consuming(&mut self, named: &NamedPartition, start: StartAt, cx: &mut Context<'_>) {
        let number = self.number_of(named).unwrap_or_else(|| self.add(&named.topic, named.partition, StartFrom::Configured, cx));
        if let Some(assigned) = self.assigned.get_mut(&number) {
            assigned.service.is_withheld = false;
        }
        self.seek_start(named, start, cx);
    }

    pub(in crate::client) fn stop_consuming(&mut self, partitions: &[NamedPartition], cx: &mut Context<'_>) {
        let numbers: Vec<u32> = partitions.iter().filter_map(|named| self.number_of(named)).collect();
        self.commit_stored_again(&numbers);
        // Except in the second half of a cooperative rebalance, the member commits automatically after its listener has returned.
        let is_synced = self.classic().is_some_and(|member| matches!(member.state, JoinState::Synced(..)));
        let commits_later = self.is_listener_running() && !is_synced;
        if self.auto_commits() && !numbers.is_empty() && !commits_later && self.may_commit().is_ok() {
            self.commit_positions(CommitWaiter::AutoCommit, cx);
        }
        if !self.is_subscribed() {
            self.remove(&numbers);
            return;
        }
        for number in numbers {
            let Some(assigned) = self.assigned.get_mut(&number) else { continue };
            assigned.service.is_withheld = true;
        }
    }

    /// Includes the stored offsets of these partitions in the next automatic commit. librdkafka commits the stored offset of a
    /// partition that it stops consuming, even if it has committed that offset before.
    fn commit_stored_again(&mut self, numbers: &[u32]) {
        let auto_commits = self.auto_commits();
        for number in numbers.iter().filter(|_| auto_commits) {
            let stored = self.assigned.get_mut(number).and_then(|assigned| assigned.stored.as_mut());
            stored.into_iter().for_each(|stored| stored.is_forced = true);
        }
    }

    pub(in crate::client) fn seek_start(&mut self, named: &NamedPartition, start: StartAt, cx: &mut Context<'_>) {
        let Some(assigned) = self.number_of(named).and_then(|number| self.assigned.get_mut(&number)) else { return };
        let service = &mut assigned.service;
        (service.end, service.is_end_pending, service.tail) = (None, false, 0);
        match start {
            StartAt::Committed => assigned.return_to_committed(),
            StartAt::Position(to) => self.seek(Some(named), to, cx),
            StartAt::Tail(count) => {
                service.tail = count;
                self.seek(Some(named), SeekTo::End, cx);
            }
            other => unreachable!("the consumer handles every start position, but not {other:?}"),
        }
    }

    /// Calls the rebalance listener before the consumer leaves its group. Returns whether the partitions may be revoked now.
    pub(in crate::client) fn may_leave(&mut self) -> bool {
        let numbers = self.numbers_of(|_| true);
        if !self.is_subscribed() || !self.is_member() {
            self.commit_stored_again(&numbers);
            return true;
        }
        self.mark_pending_revocation(&numbers);
        self.may_revoke(&numbers)
    }

    /// Returns whether a request to leave the group is in flight.
    pub(in crate::client) fn is_leaving(&self) -> bool {
        self.group.as_ref().is_some_and(|group| {
            let is_leave = |broker| group.connections.sent_to(broker).any(|sent| *sent == GroupRequest::Leave);
            group.connections.in_use().into_iter().any(is_leave)
        })
    }

    /// Returns whether the metadata says, for each topic of a commit, whether the topic exists. Requests the missing metadata.
    pub(in crate::client) fn knows_topics(&mut self, offsets: &[OffsetToCommit]) -> bool {
        offsets.iter().all(|offset| {
            let topic = self.metadata.topic_index(&offset.partition.topic);
            self.metadata.topic(topic).is_some() || self.metadata.is_deleted(topic) || self.metadata.refusal(topic).is_some()
        })
    }
}
