//! Applies metadata changes to this broker's replicas.
//!
//! When the metadata assigns a partition to the broker, the broker creates the log and makes the
//! replica a leader or a follower. When a partition is deleted or moves to other brokers, the
//! broker deletes the local replica.
//!
//! Invariant: committed metadata records are applied exactly once and in order. A broker starts
//! following leaders as soon as it first reaches the end of the metadata log, but it leads
//! partitions only after it has registered and caught up.
//!
//! Source: KIP-631; Kafka's `BrokerMetadataPublisher`, `ReplicaManager.applyDelta`.

use std::sync::Arc;
use tribunal_model::config::IsrEligibility;
use tribunal_model::sorted::SortedSet;

use super::Broker;
use crate::controller::image::{Change, MetadataImage};
use crate::replica::recorded::LeaderInput;
use crate::replica::{Partition, Registration};
use tribunal_model::context::Context;
use tribunal_model::ids::{PartitionIndex, TopicPartition};
use tribunal_model::protocol::ConfigResource;
use tribunal_model::time::{CausalContext, Instant};

/// The maximum number of logs that a broker creates immediately when it applies new metadata. The
/// broker creates the remaining logs in later calls to `step` and serves requests in between. This
/// interleaving imitates Kafka, which applies metadata and serves clients on separate threads.
const MAX_IMMEDIATE_LOGS: usize = 64;
/// The number of deferred logs to create in each call to `step`. Creating a log takes about a
/// millisecond, and the broker can handle a request between calls.
const LOGS_PER_STEP: usize = 8;

/// The newly assigned partitions whose logs have not been created yet. The broker does not act as
/// the leader of a partition until the partition's log exists.
#[derive(Clone, Debug, Default)]
pub struct NewPartitions {
    waiting: SortedSet<TopicPartition>,
    /// The time at which a log's creation was first deferred, and the event that caused the
    /// deferral.
    since: Option<(Instant, CausalContext)>,
    /// The number of logs created in the current step.
    created: usize,
}

impl NewPartitions {
    #[must_use]
    pub fn next_deadline(&self) -> Option<Instant> {
        self.since.map(|(at, _)| at)
    }

    /// Defers the creation of a partition's log if the broker has already created the maximum
    /// number of logs in this step. Returns whether the creation was deferred.
    fn defer_if_over_limit(&mut self, partition: TopicPartition, cx: &Context<'_>) -> bool {
        if self.waiting.is_empty() && self.created < MAX_IMMEDIATE_LOGS {
            self.created += 1;
            return false;
        }
        self.waiting.insert(partition);
        self.since.get_or_insert((cx.mono(), cx.causal_context()));
        true
    }
}

impl Broker {
    /// Loads all logs from disk, and then starts fetching metadata and registering with the
    /// controller.
    pub(super) fn start(&mut self, cx: &mut Context<'_>) {
        // Load the logs first. Recovery needs no metadata, and the registration must report whether
        // the last shutdown was clean.
        self.core.open_logs(cx);
        self.periodic_tasks.begin(&self.core, cx);
        if let Some(observer) = self.core.metadata.observer() {
            observer.start(cx);
        }
        self.lifecycle.begin(&self.core, cx);
    }

    /// Makes this broker the leader or a follower of each assigned partition, once the broker has
    /// caught up with the metadata log for the first time. Deletes the local logs of partitions
    /// that are no longer assigned to the broker (KAFKA-14616).
    pub(super) fn apply_all_roles(&mut self, cx: &mut Context<'_>) {
        let image = Arc::clone(&self.core.image);
        let is_assigned = |partition| {
            image.partition(partition).is_some_and(|partition_state| {
                partition_state.replicas.contains(&self.core.setup.me)
            })
        };
        let hosted = self.core.partitions.iter().map(Partition::partition);
        // A topic may have been deleted or a partition reassigned while the broker was down.
        let strays: Vec<_> = hosted.filter(|partition| !is_assigned(*partition)).collect();
        for partition in strays {
            self.drop_replica(partition, &image, cx);
        }
        for (partition, partition_state) in image.partitions() {
            if partition_state.replicas.contains(&self.core.setup.me) {
                self.apply_role(partition, &image, cx);
            }
        }
        self.replicate(cx);
    }

    /// Starts replicating before the broker has registered. The controller may reject the
    /// registration until the previous incarnation's session has expired, and the broker remains in
    /// the ISR until then.
    pub(super) fn follow_leaders_early(&mut self, cx: &mut Context<'_>) {
        let image = Arc::clone(&self.core.image);
        for (partition, partition_state) in image.partitions() {
            if partition_state.replicas.contains(&self.core.setup.me) {
                self.apply_role(partition, &image, cx);
            }
        }
    }

    pub(super) fn apply_change(&mut self, change: &Change, cx: &mut Context<'_>) {
        self.update_group_topics(change, cx);
        match change {
            Change::PartitionCreated(partition, _) | Change::PartitionChanged { partition, .. }
                if self.lifecycle.may_follow() =>
            {
                let image = Arc::clone(&self.core.image);
                let is_assigned = image.partition(*partition).is_some_and(|partition_state| {
                    partition_state.replicas.contains(&self.core.setup.me)
                });
                let is_new = is_assigned && self.core.partitions.get(*partition).is_none();
                if !(is_new && self.new_partitions.defer_if_over_limit(*partition, cx)) {
                    self.apply_role(*partition, &image, cx);
                }
            }
            Change::TopicDeleted { topic, partitions } => {
                let image = Arc::clone(&self.core.image);
                for index in 0..*partitions {
                    self.drop_replica(
                        TopicPartition::new(*topic, PartitionIndex(index)),
                        &image,
                        cx,
                    );
                }
                self.delete_topic_share_state(*topic, cx);
            }
            Change::ConfigChanged(ConfigResource::Topic(name)) => {
                if let Some(topic) = self.core.image.topic_by_name(name).map(|topic| topic.id) {
                    self.apply_topic_config(topic);
                }
            }
            // Registrations, broker configuration and features have already been applied, and the
            // remaining changes do not affect replicas.
            _ => {}
        }
    }

    /// Resets the number of logs created in the current step.
    pub(super) fn reset_created_count(&mut self) {
        self.new_partitions.created = 0;
    }

    /// Creates the next few logs whose creation was deferred.
    pub(super) fn create_waiting_logs(&mut self, cx: &mut Context<'_>) {
        let Some((_, causal_context)) = self.new_partitions.since.take() else { return };
        cx.resume(causal_context);
        let image = Arc::clone(&self.core.image);
        for _ in 0..LOGS_PER_STEP {
            let Some(partition) = self.new_partitions.waiting.pop_first() else { break };
            self.apply_role(partition, &image, cx);
        }
        if !self.new_partitions.waiting.is_empty() {
            self.new_partitions.since = Some((cx.mono(), causal_context));
        }
        self.replicate(cx);
    }

    /// Updates the broker membership if the change affects a broker's registration or fencing.
    pub(super) fn apply_registration(&mut self, change: &Change) {
        let (Change::BrokerRegistered(broker)
        | Change::BrokerRegisteredUnclean(broker)
        | Change::BrokerFenced(broker)
        | Change::BrokerUnfenced(broker)
        | Change::BrokerShuttingDown(broker)) = change
        else {
            return;
        };
        if let Some(registration) = self.core.image.broker(*broker) {
            // Treat a broker in controlled shutdown as fenced, because it must not join an ISR
            // either (KIP-841).
            let fenced = registration.fenced || registration.in_controlled_shutdown;
            self.core.members.set(*broker, Registration { epoch: registration.epoch, fenced });
            self.core.members.set_rack(*broker, registration.rack.clone());
        }
    }

    /// Updates one replica to match the metadata image. If the partition changed several times,
    /// only its latest state is applied.
    fn apply_role(
        &mut self,
        partition: TopicPartition,
        image: &MetadataImage,
        cx: &mut Context<'_>,
    ) {
        // The partition was created and deleted within the same batch of metadata records.
        let Some(partition_state) = image.partition(partition) else {
            self.drop_replica(partition, image, cx);
            return;
        };
        let broker_id = self.core.setup.me;
        if !partition_state.replicas.contains(&broker_id) {
            self.drop_replica(partition, image, cx);
            return;
        }
        if !self.core.ensure_log(partition, image, cx) {
            return;
        }
        if partition_state.leader == Some(broker_id) && !self.lifecycle.is_caught_up() {
            // A Kafka broker does not accept connections from clients or followers until it is
            // unfenced, so it cannot act as a leader yet.
            self.replicator.remove_partition(partition, cx);
            return;
        }
        let replica =
            self.core.partitions.get_mut(partition).expect("the log was just created or found");
        let change = if partition_state.leader == Some(broker_id) {
            // Stop fetching first, so that a response from the former leader cannot be appended to
            // the new leader's log.
            self.replicator.remove_partition(partition, cx);
            let initial_high_watermark = (!replica.is_leader()).then(|| replica.high_watermark());
            let change = replica.become_leader(partition_state, &self.core.members, cx);
            let input = || LeaderInput::Metadata {
                state: Arc::clone(partition_state),
                initial_high_watermark,
            };
            replica.record_input(input, &self.core.members, cx);
            change
        } else {
            let change = replica.become_follower(partition_state, cx);
            // Source: `ReplicaManager.applyLocalFollowersDelta`.
            if self.lifecycle.is_shutting_down()
                && !partition_state.isr.contains(broker_id)
                && self.core.setup.variants.isr_eligibility != IsrEligibility::Any
            {
                // Since KIP-841, this replica cannot rejoin the ISR, so it stops fetching.
                self.replicator.remove_partition(partition, cx);
                return self.complete_after_role_change(partition, change, cx);
            }
            self.replicator.follow(partition, replica, cx);
            change
        };
        self.replicator.assert_matches_role(replica);
        self.complete_after_role_change(partition, change, cx);
    }

    /// Deletes the log of a partition that is no longer assigned to this broker, and completes the
    /// requests that were waiting for that partition.
    fn drop_replica(
        &mut self,
        partition: TopicPartition,
        image: &MetadataImage,
        cx: &mut Context<'_>,
    ) {
        self.core.logs.clear_offline(partition);
        let Some(mut replica) = self.core.partitions.remove(partition) else { return };
        // Stop fetching first, so that the fetcher cannot write to a log that is being deleted.
        self.replicator.remove_partition(partition, cx);
        replica.resign(image.partition(partition).map(|partition_state| &**partition_state), cx);
        let waiting = std::mem::take(&mut replica.waiting);
        // A failed operation takes its log directory offline at the end of the step
        // (`LogManager.asyncDelete`).
        let _ = replica.delete_log(cx);
        self.complete_after_removal(partition, &waiting, cx.latest(), cx);
    }
}
