//! Lets a service choose which partitions its consumer fetches, and from where.
//!
//! In librdkafka, the group's assignment and the partitions that the consumer fetches are separate.
//! The rebalance callback receives the group's assignment and calls `assign`, possibly with other
//! offsets or fewer partitions. The call does not affect the group membership. A partition that the
//! member owns but does not fetch is called *withheld* here.
//!
//! Source: librdkafka's `rd_kafka_assign`, `rd_kafka_incremental_assign` and
//! `rd_kafka_cgrp_unsubscribe`.

use super::commits::CommitWaiter;
use super::{KafkaConsumer, StartFrom};
use crate::client::membership::GroupRequest;
use crate::client::membership::classic::JoinState;
use tribunal_model::context::{Context, SeekTo, StartAt};
use tribunal_model::protocol::{NamedPartition, OffsetToCommit};

impl KafkaConsumer {
    fn local_id_of(&self, named_partition: &NamedPartition) -> Option<u32> {
        self.local_ids_where(|assigned| self.name_of(assigned).as_ref() == Some(named_partition))
            .pop()
    }

    pub(in crate::client) fn has_partitions(&self) -> bool {
        !self.assigned.is_empty()
    }

    pub(in crate::client) fn start_consuming(
        &mut self,
        named_partition: &NamedPartition,
        start: StartAt,
        cx: &mut Context<'_>,
    ) {
        let local_id = self.local_id_of(named_partition).unwrap_or_else(|| {
            self.add(&named_partition.topic, named_partition.partition, StartFrom::Configured, cx)
        });
        if let Some(assigned) = self.assigned.get_mut(&local_id) {
            assigned.service.is_withheld = false;
        }
        self.seek_start(named_partition, start, cx);
    }

    pub(in crate::client) fn stop_consuming(
        &mut self,
        partitions: &[NamedPartition],
        cx: &mut Context<'_>,
    ) {
        let local_ids: Vec<u32> = partitions
            .iter()
            .filter_map(|named_partition| self.local_id_of(named_partition))
            .collect();
        self.recommit_stored(&local_ids);
        // Except in the second half of a cooperative rebalance, the member commits automatically
        // after its listener has returned.
        let is_synced =
            self.classic().is_some_and(|member| matches!(member.state, JoinState::Synced(..)));
        let commits_later = self.is_listener_running() && !is_synced;
        if self.is_auto_commit_enabled()
            && !local_ids.is_empty()
            && !commits_later
            && self.may_commit().is_ok()
        {
            self.commit_positions(CommitWaiter::AutoCommit, cx);
        }
        if !self.is_subscribed() {
            self.remove(&local_ids);
            return;
        }
        for local_id in local_ids {
            let Some(assigned) = self.assigned.get_mut(&local_id) else { continue };
            assigned.service.is_withheld = true;
        }
    }

    /// Includes the stored offsets of these partitions in the next automatic commit. librdkafka
    /// commits the stored offset of a partition that it stops consuming, even if it has committed
    /// that offset before.
    fn recommit_stored(&mut self, local_ids: &[u32]) {
        let auto_commits = self.is_auto_commit_enabled();
        for local_id in local_ids.iter().filter(|_| auto_commits) {
            let stored =
                self.assigned.get_mut(local_id).and_then(|assigned| assigned.stored.as_mut());
            stored.into_iter().for_each(|stored| stored.is_forced = true);
        }
    }

    pub(in crate::client) fn seek_start(
        &mut self,
        named_partition: &NamedPartition,
        start: StartAt,
        cx: &mut Context<'_>,
    ) {
        let Some(assigned) =
            self.local_id_of(named_partition).and_then(|local_id| self.assigned.get_mut(&local_id))
        else {
            return;
        };
        let service = &mut assigned.service;
        (service.end, service.is_eof_pending, service.tail) = (None, false, 0);
        match start {
            StartAt::Committed => assigned.rewind_to_committed(),
            StartAt::Position(to) => self.seek(Some(named_partition), to, cx),
            StartAt::Tail(count) => {
                service.tail = count;
                self.seek(Some(named_partition), SeekTo::End, cx);
            }
            other => unreachable!("the consumer handles every start position, but not {other:?}"),
        }
    }

    /// Calls the rebalance listener before the consumer leaves its group. Returns whether the
    /// partitions may be revoked now.
    pub(in crate::client) fn may_leave(&mut self) -> bool {
        let local_ids = self.local_ids_where(|_| true);
        if !self.is_subscribed() || !self.is_member() {
            self.recommit_stored(&local_ids);
            return true;
        }
        self.mark_pending_revocation(&local_ids);
        self.may_revoke(&local_ids)
    }

    /// Returns whether a request to leave the group is in flight.
    pub(in crate::client) fn is_leaving(&self) -> bool {
        self.group.as_ref().is_some_and(|group| {
            let is_leave =
                |broker| group.connections.sent_to(broker).any(|sent| *sent == GroupRequest::Leave);
            group.connections.in_use().into_iter().any(is_leave)
        })
    }

    /// Returns whether the metadata says, for each topic of a commit, whether the topic exists.
    /// Requests the missing metadata.
    pub(in crate::client) fn has_topic_metadata(&mut self, offsets: &[OffsetToCommit]) -> bool {
        offsets.iter().all(|offset| {
            let topic = self.metadata.topic_index(&offset.partition.topic);
            self.metadata.topic(topic).is_some()
                || self.metadata.is_deleted(topic)
                || self.metadata.topic_error(topic).is_some()
        })
    }
}
