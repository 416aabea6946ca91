//! Handles FindCoordinator requests and gives the group, transaction and share coordinators access
//! to the broker.
//!
//! Each group ID hashes to a partition of `__consumer_offsets`, and each transactional ID hashes to
//! a partition of `__transaction_state`. The leader of that partition is the coordinator for the
//! ID.
//!
//! Invariant: records that a coordinator appends are treated like any other records, so they are
//! replicated and can cause delayed requests to complete.
//!
//! Source: Kafka's `KafkaApis.handleFindCoordinator`.

use std::sync::Arc;

use super::Broker;
use super::share::ShareManager;
use crate::controller::image::MetadataImage;
use crate::coordinator::GroupCoordinator;
use crate::coordinator::context::CoordinatorContext;
use crate::coordinator::share::ShareCoordinator;
use crate::coordinator::transaction::TransactionCoordinator;
use crate::handler::Handler;
use tribunal_model::context::{Context, ReplyTo};
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{OFFSETS_TOPIC, TRANSACTIONS_TOPIC, offsets_partition};
use tribunal_model::ids::{BrokerId, TopicId, TopicPartition};
use tribunal_model::protocol::{CoordinatorType, FindCoordinatorRequest, FindCoordinatorResponse};

impl Handler<FindCoordinatorRequest> for Broker {
    fn handle(&mut self, request: FindCoordinatorRequest, reply_to: ReplyTo, cx: &mut Context<'_>) {
        let found = request
            .groups
            .iter()
            .map(|id| (id.clone(), self.find_coordinator(request.of, id, cx)))
            .collect();
        cx.reply(reply_to, FindCoordinatorResponse { coordinators: found }.into());
    }
}

impl Broker {
    /// Returns the broker that coordinates a consumer group or a transactional ID.
    pub(super) fn find_coordinator(
        &mut self,
        key_type: CoordinatorType,
        id: &str,
        cx: &mut Context<'_>,
    ) -> Result<BrokerId, ErrorCode> {
        let name = match key_type {
            CoordinatorType::Group => OFFSETS_TOPIC,
            CoordinatorType::Transaction => TRANSACTIONS_TOPIC,
        };
        // Kafka differs: Kafka returns a coordinator even for an empty transactional ID, and that
        // coordinator rejects every request.
        if id.is_empty() && key_type == CoordinatorType::Transaction {
            return Err(ErrorCode::InvalidRequest);
        }
        if internal_topic(name, &self.core.image).is_none() {
            // The first FindCoordinator request triggers the creation of the internal topic. The
            // client retries until the topic's partitions have leaders.
            self.create_topics_on_demand([name].into_iter(), cx);
        }
        coordinator_for_key(name, id, &self.core.image).ok_or(ErrorCode::CoordinatorNotAvailable)
    }

    pub(super) fn with_group_coordinator(
        &mut self,
        cx: &mut Context<'_>,
        action: impl FnOnce(&mut GroupCoordinator, &mut CoordinatorContext<'_, '_>),
    ) {
        self.with_coordinator_context(cx, |groups, _, _, ctx| action(groups, ctx));
        let tasks = self.groups.coordinator.take_share_tasks();
        if !tasks.is_empty() {
            self.start_share_tasks(tasks, cx);
        }
    }

    pub(super) fn with_txn_coordinator(
        &mut self,
        cx: &mut Context<'_>,
        action: impl FnOnce(&mut TransactionCoordinator, &mut CoordinatorContext<'_, '_>),
    ) {
        self.with_coordinator_context(cx, |_, transactions, _, ctx| action(transactions, ctx));
    }

    pub(super) fn with_share_coordinator(
        &mut self,
        cx: &mut Context<'_>,
        action: impl FnOnce(&mut ShareCoordinator, &mut CoordinatorContext<'_, '_>),
    ) {
        self.with_coordinator_context(cx, |_, _, shares, ctx| {
            action(&mut shares.get_or_insert_default().coordinator, ctx);
        });
    }

    /// Gives a coordinator access to this broker for the duration of one call. If the coordinator
    /// appends records, this method then completes any delayed requests that were waiting for them.
    fn with_coordinator_context(
        &mut self,
        cx: &mut Context<'_>,
        action: impl FnOnce(
            &mut GroupCoordinator,
            &mut TransactionCoordinator,
            &mut Option<Box<ShareManager>>,
            &mut CoordinatorContext<'_, '_>,
        ),
    ) {
        let setup = Arc::clone(&self.core.setup);
        let mut ctx = CoordinatorContext {
            partitions: &mut self.core.partitions,
            members: &self.core.members,
            topics: &self.groups.topics,
            config: &setup.config,
            variants: setup.variants,
            offsets_topic: internal_topic(OFFSETS_TOPIC, &self.core.image),
            transactions_topic: internal_topic(TRANSACTIONS_TOPIC, &self.core.image),
            image: &self.core.image,
            producer_ids: &mut self.producer_ids.free,
            cx,
            appended: Vec::new(),
            markers: Vec::new(),
        };
        action(
            &mut self.groups.coordinator,
            &mut self.transactions.coordinator,
            &mut self.shares,
            &mut ctx,
        );
        let (appended, markers) =
            (std::mem::take(&mut ctx.appended), std::mem::take(&mut ctx.markers));
        // Complete the delayed requests only after the coordinator has released its borrow, because
        // they need the whole broker.
        for (partition, appended) in appended {
            self.periodic_tasks.flush_rolled_soon(partition, &self.core, cx);
            self.complete_after_append(partition, appended.event, cx);
            if let Some(hw_advanced) = appended.high_watermark {
                self.complete_after_commit(partition, hw_advanced, cx);
            }
        }
        for (leader, marker) in markers {
            self.transactions.markers.add(leader, marker, cx);
        }
    }
}

/// Returns the leader of the partition of an internal topic to which `key` hashes.
pub(super) fn coordinator_for_key(
    topic: &str,
    key: &str,
    image: &MetadataImage,
) -> Option<BrokerId> {
    let (topic, partitions) = internal_topic(topic, image)?;
    let leader =
        image.partition(TopicPartition::new(topic, offsets_partition(key, partitions)))?.leader;
    // The metadata may still list a fenced leader, which the client would not be able to reach.
    leader.filter(|leader| image.alive().contains(*leader))
}

/// Returns the ID and partition count of an internal topic, or `None` if the topic has no
/// partitions yet.
pub(super) fn internal_topic(name: &str, image: &MetadataImage) -> Option<(TopicId, u32)> {
    let topic = image.topic_by_name(name)?;
    let partitions = u32::try_from(image.partition_count_of(topic.id)).ok()?;
    Some((topic.id, partitions)).filter(|(_, partitions)| *partitions > 0)
}

pub(super) fn is_partition_of(
    name: &str,
    image: &MetadataImage,
    partition: TopicPartition,
) -> bool {
    image.topic_by_name(name).is_some_and(|topic| topic.id == partition.topic)
}
