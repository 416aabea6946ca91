//! Hosts the group coordinator on a broker.
//!
//! Each consumer group maps to a partition of `__consumer_offsets`, and the leader of that
//! partition coordinates the group. This module passes requests, leadership changes and topic
//! changes to the coordinator.
//!
//! Invariant: when the broker becomes the leader of a `__consumer_offsets` partition, the
//! coordinator takes over that partition in the new leader epoch. The coordinator resigns when the
//! broker loses the leadership.
//!
//! Source: Kafka's `GroupCoordinatorService`.

use super::Broker;
use super::coordination::is_partition_of;
use super::verification::VerificationErrors;
use crate::controller::image::Change;
use crate::coordinator::GroupCoordinator;
use crate::coordinator::topics::TopicsView;
use tribunal_model::context::{Context, ReplyTo};
use tribunal_model::error::ErrorCode;
use tribunal_model::event::OFFSETS_TOPIC;
use tribunal_model::ids::{PartitionIndex, TopicId, TopicPartition};
use tribunal_model::protocol::Request;
use tribunal_model::time::Instant;

/// A broker's group coordinator and the topic metadata that the coordinator needs.
#[derive(Clone, Debug, Default)]
pub struct Groups {
    pub(super) coordinator: GroupCoordinator,
    pub(super) topics: TopicsView,
}

impl Groups {
    #[must_use]
    pub fn next_deadline(&self) -> Option<Instant> {
        self.coordinator.next_deadline()
    }
}

impl Broker {
    pub(super) fn handle_group_request(
        &mut self,
        reply_to: ReplyTo,
        request: &Request,
        cx: &mut Context<'_>,
    ) {
        self.with_group_coordinator(cx, |coordinator, ctx| {
            coordinator.handle(request, reply_to, ctx);
        });
    }

    /// Commits a group's offsets as part of a transaction. Rejects the request if the transaction
    /// could not be verified (see `verification`).
    pub(super) fn commit_txn_offsets(
        &mut self,
        reply_to: ReplyTo,
        request: &Request,
        unverified: &VerificationErrors,
        cx: &mut Context<'_>,
    ) {
        let Request::TxnOffsetCommit(commit) = request else {
            unreachable!("the request must be a TxnOffsetCommit")
        };
        let verification_error = unverified.first().map(|(_, code)| match code {
            // Translate the error into one that makes the producer retry.
            ErrorCode::NotEnoughReplicas => ErrorCode::CoordinatorLoadInProgress,
            code => *code,
        });
        if let Some(code) = verification_error {
            cx.reply(reply_to, request.refused(code));
            return;
        }
        self.with_group_coordinator(cx, |coordinator, ctx| {
            if let Err(code) = coordinator.commit_in_transaction(commit, reply_to, ctx) {
                ctx.reply(reply_to, request.refused(code));
            }
        });
    }

    pub(super) fn handle_group_deadline(&mut self, cx: &mut Context<'_>) {
        if self.groups.next_deadline().is_some_and(|at| at <= cx.mono()) {
            self.with_group_coordinator(cx, GroupCoordinator::handle_deadline);
        }
    }

    /// Completes the group coordinator's pending writes after the high watermark of a partition has
    /// advanced.
    pub(super) fn complete_group_writes(
        &mut self,
        partition: TopicPartition,
        cx: &mut Context<'_>,
    ) {
        if is_partition_of(OFFSETS_TOPIC, &self.core.image, partition) {
            self.with_group_coordinator(cx, |coordinator, ctx| {
                coordinator.complete_committed_writes(partition, ctx);
            });
        }
    }

    /// Notifies the group coordinator that the broker's role for a partition may have changed.
    pub(super) fn update_group_role(&mut self, partition: TopicPartition, cx: &mut Context<'_>) {
        if !is_partition_of(OFFSETS_TOPIC, &self.core.image, partition) {
            return;
        }
        let replica = self.core.partitions.get(partition);
        // The leader epoch distinguishes two separate periods in which the same broker was the
        // leader. If another broker has been the leader in the meantime, the coordinator must
        // reload the consumer groups.
        let epoch = replica
            .filter(|replica| replica.is_leader())
            .and_then(crate::replica::Partition::epoch);
        self.with_group_coordinator(cx, |coordinator, ctx| match epoch {
            Some(epoch) => coordinator.become_leader(partition, epoch, ctx),
            None => coordinator.resign(partition, ctx),
        });
        assert!(
            epoch.is_some() || !self.groups.coordinator.is_loaded(partition),
            "only the leader of a partition may coordinate its groups"
        );
    }

    /// Keeps the coordinator's list of topics up to date.
    pub(super) fn update_group_topics(&mut self, change: &Change, cx: &mut Context<'_>) {
        match change {
            Change::TopicCreated(id) => self.update_topic(*id),
            Change::PartitionCreated(partition, _) => self.update_topic(partition.topic),
            Change::TopicDeleted { topic, partitions } => {
                let name = self.groups.topics.name(*topic).map(str::to_owned);
                self.groups.topics.remove(*topic);
                if let Some(name) = name {
                    let deleted: Vec<_> = (0..*partitions)
                        .map(|index| TopicPartition::new(*topic, PartitionIndex(index)))
                        .collect();
                    // A recreated topic starts at offset 0, so the old committed offsets would make
                    // its consumers skip records.
                    self.with_group_coordinator(cx, |coordinator, ctx| {
                        coordinator.delete_topic_offsets(&name, &deleted, ctx);
                    });
                }
            }
            _ => {}
        }
    }

    fn update_topic(&mut self, id: TopicId) {
        let Some(topic) = self.core.image.topic(id) else { return };
        let partitions = u32::try_from(self.core.image.partition_count_of(id)).unwrap_or(u32::MAX);
        let is_known = self.groups.topics.topic(&topic.name) == Some((id, partitions));
        if !is_known {
            let name = topic.name.clone();
            self.groups.topics.put(&name, id, partitions);
        }
    }
}
