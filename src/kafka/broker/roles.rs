//! Applies metadata changes to this broker's replicas.
//!
//! When the metadata assigns a partition to the broker, the broker creates the log and makes the replica a leader or a follower.
//! When a partition is deleted or moves to other brokers, the broker deletes the local replica.
//!
//! Invariant: committed metadata records are applied exactly once and in order. A broker starts following leaders as soon as it
//! first reaches the end of the metadata log, but it leads partitions only after it has registered and caught up.
//!
//! Source: KIP-631; Kafka's `BrokerMetadataPublisher`, `ReplicaManager.applyDelta`.

use std::sync::Arc;
use tribunal_model::sorted::SortedSet;

use super::Broker;
use crate::controller::image::{Change, MetadataImage};
use crate::replica::{Partition, Registration};
use tribunal_model::context::Context;
use tribunal_model::ids::{PartitionIndex, TopicPartition};
use tribunal_model::protocol::ConfigResource;
use tribunal_model::time::{Instant, Trail};

/// The maximum number of logs that a broker creates immediately when it applies new metadata. The broker creates the remaining logs
/// in later calls to `step` and serves requests in between. This interleaving imitates Kafka, which applies metadata and serves
/// clients on separate threads.
const LOGS_AT_ONCE: usize = 64;
/// The number of deferred logs to create in each call to `step`. Creating a log takes about a millisecond, and the broker can
/// handle a request between calls.
const LOGS_PER_TURN: usize = 8;

/// The newly assigned partitions whose logs have not been created yet. The broker does not act as the leader of a partition until
/// the partition's log exists.
#[derive(Clone, Debug, Default)]
pub struct NewPartitions {
    waiting: SortedSet<TopicPartition>,
    /// The time at which a log's creation was first deferred, and the event that caused the deferral.
    since: Option<(Instant, Trail)>,
    /// The number of logs created in the current step.
    created: usize,
}

impl NewPartitions {
    #[must_use]
    pub fn next_deadline(&self) -> Option<Instant> {
        self.since.map(|(at, _)| at)
    }

    /// Defers the creation of a partition's log if the broker has already created the maximum number of logs in this step. Returns
    /// whether the creation was deferred.
    fn put_off(&mut self, partition: TopicPartition, cx: &Context<'_>) -> bool {
        if self.waiting.is_empty() && self.created < LOGS_AT_ONCE {
            self.created += 1;
            return false;
        }
        self.waiting.insert(partition);
        self.since.get_or_insert((cx.mono(), cx.trail()));
        true
    }
}

impl Broker {
    /// Loads all logs from disk, and then starts fetching metadata and registering with the controller.
    pub(super) fn start(&mut self, cx: &mut Context<'_>) {
        // Load the logs first. Recovery needs no metadata, and the registration must report whether the last shutdown was clean.
        self.core.open_logs(cx);
        self.upkeep.begin(&self.core, cx);
        if let Some(observer) = self.core.metadata.observer() {
            observer.start(cx);
        }
        self.lifecycle.begin(&self.core, cx);
    }

    /// Makes this broker the leader or a follower of each assigned partition, once the broker has caught up with the metadata log
    /// for the first time. Deletes the local logs of partitions that are no longer assigned to the broker (KAFKA-14616).
    pub(super) fn take_all_roles(&mut self, cx: &mut Context<'_>) {
        let image = Arc::clone(&self.core.image);
        let is_mine = |partition| image.partition(partition).is_some_and(|facts| facts.replicas.contains(&self.core.setup.me));
        let held = self.core.partitions.iter().map(Partition::partition);
        // A topic may have been deleted or a partition reassigned while the broker was down.
        let strays: Vec<_> = held.filter(|partition| !is_mine(*partition)).collect();
        for partition in strays {
            self.drop_replica(partition, &image, cx);
        }
        for (partition, facts) in image.partitions() {
            if facts.replicas.contains(&self.core.setup.me) {
                self.take_role(partition, &image, cx);
            }
        }
        self.replicate(cx);
    }

    /// Starts replicating before the broker has registered. The controller may reject the registration until the previous
    /// incarnation's session has expired, and the broker remains in the ISR until then.
    pub(super) fn follow_leaders_early(&mut self, cx: &mut Context<'_>) {
        let image = Arc::clone(&self.core.image);
        for (partition, facts) in image.partitions() {
            if facts.replicas.contains(&self.core.setup.me) {
                self.take_role(partition, &image, cx);
            }
        }
    }

    pub(super) fn follow_change(&mut self, change: &Change, cx: &mut Context<'_>) {
        self.follow_group_topics(change, cx);
        match change {
            Change::PartitionCreated(partition, _) | Change::PartitionChanged { partition, .. } if self.lifecycle.may_follow() => {
                let image = Arc::clone(&self.core.image);
                let is_mine = image.partition(*partition).is_some_and(|facts| facts.replicas.contains(&self.core.setup.me));
                let is_new = is_mine && self.core.partitions.get(*partition).is_none();
                if !(is_new && self.new_partitions.put_off(*partition, cx)) {
                    self.take_role(*partition, &image, cx);
                }
            }
            Change::TopicDeleted { topic, partitions } => {
                let image = Arc::clone(&self.core.image);
                for index in 0..*partitions {
                    self.drop_replica(TopicPartition::new(*topic, PartitionIndex(index)), &image, cx);
                }
                self.delete_share_state_of(*topic, cx);
            }
            Change::ConfigChanged(ConfigResource::Topic(name)) => {
                if let Some(topic) = self.core.image.topic_by_name(name).map(|topic| topic.id) {
                    self.follow_topic_config(topic);
                }
            }
            // Registrations, broker configuration and features have already been applied, and the remaining changes do not affect
            // replicas.
            _ => {}
        }
    }

    /// Resets the number of logs created in the current step.
    pub(super) fn begin_creating(&mut self) {
        self.new_partitions.created = 0;
    }

    /// Creates the next few logs whose creation was deferred.
    pub(super) fn create_waiting_logs(&mut self, cx: &mut Context<'_>) {
        let Some((_, trail)) = self.new_partitions.since.take() else { return };
        cx.resume(trail);
        let image = Arc::clone(&self.core.image);
        for _ in 0..LOGS_PER_TURN {
            let Some(partition) = self.new_partitions.waiting.pop_first() else { break };
            self.take_role(partition, &image, cx);
        }
        if !self.new_partitions.waiting.is_empty() {
            self.new_partitions.since = Some((cx.mono(), trail));
        }
        self.replicate(cx);
    }

    /// Updates the broker membership if the change affects a broker's registration or fencing.
    pub(super) fn follow_registration(&mut self, change: &Change) {
        let (Change::BrokerRegistered(broker)
        | Change::BrokerRegisteredUnclean(broker)
        | Change::BrokerFenced(broker)
        | Change::BrokerUnfenced(broker)
        | Change::BrokerShuttingDown(broker)) = change
        else {
            return;
        };
        if let Some(known) = self.core.image.broker(*broker) {
            // Treat a broker in controlled shutdown as fenced, because it must not join an ISR either (KIP-841).
            let fenced = known.fenced || known.in_controlled_shutdown;
            self.core.members.set(*broker, Registration { epoch: known.epoch, fenced });
            self.core.members.set_rack(*broker, known.rack.clone());
        }
    }

    /// Updates one replica to match the metadata image. If the partition changed several times, only its latest state is applied.
    fn take_role(&mut self, partition: TopicPartition, image: &MetadataImage, cx: &mut Context<'_>) {
        // The partition was created and deleted within the same batch of metadata records.
        let Some(facts) = image.partition(partition) else {
            self.drop_replica(partition, image, cx);
            return;
        };
        let me = self.core.setup.me;
        if !facts.replicas.contains(&me) {
            self.drop_replica(partition, image, cx);
            return;
        }
        if !self.core.ensure_log(partition, image, cx) {
            return;
        }
        if facts.leader == Some(me) && !self.lifecycle.is_caught_up() {
            // A Kafka broker does not accept connections from clients or followers until it is unfenced, so it cannot act as a
            // leader yet.
            self.replicator.forget(partition, cx);
            return;
        }
        let replica = self.core.partitions.get_mut(partition).expect("the log was just created or found");
        let change = if facts.leader == Some(me) {
            // Stop fetching first, so that a response from the former leader cannot be appended to the new leader's log.
            self.replicator.forget(partition, cx);
            replica.become_leader(facts, &self.core.members, cx)
        } else {
            let change = replica.become_follower(facts, cx);
            self.replicator.follow(partition, replica, cx);
            change
        };
        self.release_changed(partition, change, cx);
    }

    /// Deletes the log of a partition that is no longer assigned to this broker, and completes the requests that were waiting for
    /// that partition.
    fn drop_replica(&mut self, partition: TopicPartition, image: &MetadataImage, cx: &mut Context<'_>) {
        self.core.logs.forget(partition);
        let Some(mut replica) = self.core.partitions.remove(partition) else { return };
        // Stop fetching first, so that the fetcher cannot write to a log that is being deleted.
        self.replicator.forget(partition, cx);
        replica.resign(image.partition(partition).map(|facts| &**facts), cx);
        let waiting = std::mem::take(&mut replica.waiting);
        if let Err(fault) = replica.delete_log(cx) {
            cx.halt(format!("a log could not be deleted: {fault}"));
            return;
        }
        self.release_removed(partition, &waiting, cx.latest(), cx);
    }
}
