//! Converts committed metadata changes into trace events.
//!
//! Invariant: the events depend only on the changes and the resulting image, so they can be computed at any time.

use std::sync::Arc;
use tribunal_model::sorted::SortedSet;

use super::image::{Change, MetadataImage};
use super::records::{ConfigRecord, MetadataRecord, ProducerIdsRecord};
use tribunal_model::event::{ConfigFacts, ControllerFact, PartitionFacts, TopicFacts};
use tribunal_model::ids::{BrokerId, ProducerId, TopicId, TopicPartition};
use tribunal_model::protocol::ConfigResource;

/// An applied metadata change, plus the parts of its record that are needed to build an event.
#[derive(Clone, Debug)]
pub(super) struct AppliedChange {
    change: Change,
    set: Option<(String, Option<String>)>,
}

impl AppliedChange {
    pub(super) fn new(change: Change, record: &MetadataRecord) -> Self {
        let set = match record {
            MetadataRecord::Config(ConfigRecord { key, value, .. }) => Some((key.clone(), value.clone())),
            _ => None,
        };
        Self { change, set }
    }
}

/// Returns the events for the changes of one decision. `image` must already include all of those changes.
pub(super) fn facts_of(changes: &[AppliedChange], image: &MetadataImage) -> Vec<ControllerFact> {
    let mut facts = Vec::with_capacity(changes.len());
    let mut new_topics: SortedSet<TopicId> = SortedSet::new();
    for AppliedChange { change, set } in changes {
        match change {
            Change::BrokerRegistered(broker) => facts.extend(registered(*broker, image)),
            Change::BrokerRegisteredUnclean(broker) => {
                facts.extend(registered(*broker, image));
                let epoch = image.broker_epoch(*broker);
                facts.extend(epoch.map(|epoch| ControllerFact::UncleanShutdownFound { broker: *broker, epoch }));
            }
            Change::BrokerFenced(broker) => {
                facts.extend(image.broker_epoch(*broker).map(|epoch| ControllerFact::BrokerFenced { broker: *broker, epoch }));
            }
            Change::BrokerUnfenced(broker) => {
                facts.extend(image.broker_epoch(*broker).map(|epoch| ControllerFact::BrokerUnfenced { broker: *broker, epoch }));
            }
            Change::BrokerShuttingDown(broker) => {
                let epoch = image.broker_epoch(*broker);
                facts.extend(epoch.map(|epoch| ControllerFact::BrokerShuttingDown { broker: *broker, epoch }));
            }
            Change::TopicCreated(topic) => {
                new_topics.insert(*topic);
                facts.extend(created(*topic, image));
            }
            Change::TopicDeleted { topic, .. } => facts.push(ControllerFact::TopicDeleted { topic: *topic }),
            Change::PartitionCreated(partition, now) => {
                // Partitions were added to an existing topic. Emit one event per topic, regardless of how many partitions were
                // added.
                if new_topics.insert(partition.topic) {
                    let topic = image.topic(partition.topic);
                    facts.extend(
                        topic.map(|topic| ControllerFact::PartitionsAdded { topic: topic.id, partitions: topic.partitions }),
                    );
                }
                facts.push(ControllerFact::PartitionChanged { partition: *partition, now: Arc::clone(now) });
            }
            Change::PartitionChanged { partition, before, now } => {
                facts.extend(moving(*partition, before, now));
                facts.push(ControllerFact::PartitionChanged { partition: *partition, now: Arc::clone(now) });
                facts.extend(elected(*partition, before, now));
            }
            Change::ConfigChanged(resource) => {
                facts.extend(set.as_ref().map(|(key, value)| configured(resource, key, value.as_deref())));
            }
            Change::FeatureChanged(name) => facts.extend(feature(name, image)),
            Change::ProducerIdsAllocated { broker, next } => {
                let first = ProducerId(next.0.saturating_sub(u64::from(ProducerIdsRecord::BLOCK)));
                facts.push(ControllerFact::ProducerIdsAllocated { broker: *broker, first, count: ProducerIdsRecord::BLOCK });
            }
            Change::AclChanged { acl, is_created, end } => {
                facts.push(ControllerFact::AclChanged { acl: Arc::clone(acl), is_created: *is_created, end: *end });
            }
            Change::CredentialChanged { change, is_replaced } => facts.push(ControllerFact::PasswordChanged {
                user: Arc::new(change.user.clone()),
                mechanism: change.mechanism,
                is_set: change.credential.is_some(),
                is_replaced: *is_replaced,
            }),
            Change::ReplicasOffline(_) | Change::Nothing => {}
        }
    }
    facts
}

/// The entity that a metadata change affects, such as a broker or a partition. After a crash, the controller re-emits events only
/// for the last change to each entity.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum ChangeSubject {
    Registration(BrokerId),
    State(BrokerId),
    Partition(TopicPartition),
    Config(ConfigResource, String),
    Feature(String),
}

/// Returns the events for changes that may already have been reported before a crash. Only the last change to each broker,
/// partition, configuration key and feature is included, and deleted partitions are skipped.
pub(super) fn latest_facts_of(changes: &[AppliedChange], image: &MetadataImage) -> Vec<ControllerFact> {
    let mut seen = SortedSet::new();
    let mut latest: Vec<AppliedChange> = Vec::new();
    for applied in changes.iter().rev() {
        let subject = match &applied.change {
            Change::PartitionCreated(partition, _) | Change::PartitionChanged { partition, .. } => {
                if image.partition(*partition).is_none() {
                    continue;
                }
                Some(ChangeSubject::Partition(*partition))
            }
            Change::ConfigChanged(resource) => {
                applied.set.as_ref().map(|(key, _)| ChangeSubject::Config(resource.clone(), key.clone()))
            }
            Change::FeatureChanged(name) => Some(ChangeSubject::Feature(name.clone())),
            Change::BrokerRegistered(broker) | Change::BrokerRegisteredUnclean(broker) => {
                Some(ChangeSubject::Registration(*broker))
            }
            Change::BrokerFenced(broker) | Change::BrokerUnfenced(broker) | Change::BrokerShuttingDown(broker) => {
                // Skip state changes that belong to a superseded registration.
                if seen.contains(&ChangeSubject::Registration(*broker)) {
                    continue;
                }
                Some(ChangeSubject::State(*broker))
            }
            _ => None,
        };
        if subject.is_none_or(|subject| seen.insert(subject)) {
            latest.push(applied.clone());
        }
    }
    latest.reverse();
    facts_of(&latest, image)
}

fn registered(broker: BrokerId, image: &MetadataImage) -> Option<ControllerFact> {
    let now = image.broker(broker)?;
    let (incarnation, epoch, rack) = (now.incarnation, now.epoch, now.rack.clone());
    Some(ControllerFact::BrokerRegistered { broker, incarnation, epoch, rack })
}

fn created(topic: TopicId, image: &MetadataImage) -> Option<ControllerFact> {
    let topic = image.topic(topic)?;
    let width = image.partitions_of(topic.id).next().map_or(0, |(_, facts)| facts.replicas.len());
    let replication_factor = u16::try_from(width).unwrap_or(u16::MAX);
    let (name, config) = (topic.name.clone(), topic.config.clone());
    let facts = TopicFacts { id: topic.id, name, partitions: topic.partitions, replication_factor, config };
    Some(ControllerFact::TopicCreated { topic: Arc::new(facts) })
}

/// Returns an election event if the partition's leader changed or was lost. A leader epoch bump does not count as an election if
/// its only cause is the removal of replicas. The election is clean if the new leader was in the ISR or ELR, or if it joined the
/// ISR in the change that completed a reassignment. If the partition becomes leaderless, the event is also marked as clean.
fn elected(partition: TopicPartition, before: &PartitionFacts, now: &PartitionFacts) -> Option<ControllerFact> {
    let was_safe = |leader| before.isr.union(before.elr).contains(leader) || is_move_done(before, now);
    let clean = now.leader.is_none_or(was_safe);
    let (from, leader, epoch) = (before.leader, now.leader, now.epoch);
    (from != leader).then_some(ControllerFact::LeaderElected { partition, from, leader, epoch, clean })
}

/// Returns whether the change from `before` to `now` completed a reassignment.
fn is_move_done(before: &PartitionFacts, now: &PartitionFacts) -> bool {
    let has = now.replica_set();
    let is_over = before.is_moving() && !now.is_moving();
    is_over && has.covers(before.adding) && before.removing.iter().all(|broker| !has.contains(broker))
}

/// Returns an event if a reassignment started, completed or was canceled. A reassignment that only removes replicas can complete
/// immediately.
fn moving(partition: TopicPartition, before: &PartitionFacts, now: &PartitionFacts) -> Option<ControllerFact> {
    if now.is_moving() {
        let (adding, removing) = (now.adding, now.removing);
        let has_changed = (adding, removing) != (before.adding, before.removing);
        return has_changed.then_some(ControllerFact::ReassignmentStarted { partition, adding, removing });
    }
    if !before.is_moving() {
        return (before.replica_set() != now.replica_set()).then_some(ControllerFact::ReassignmentCompleted { partition });
    }
    Some(if is_move_done(before, now) {
        ControllerFact::ReassignmentCompleted { partition }
    } else {
        ControllerFact::ReassignmentCancelled { partition }
    })
}

fn configured(resource: &ConfigResource, key: &str, value: Option<&str>) -> ControllerFact {
    let resource = match resource {
        ConfigResource::Topic(name) => name.clone(),
        ConfigResource::Broker(broker) => broker.to_string(),
        ConfigResource::Cluster => "cluster".to_owned(),
        ConfigResource::Group(group) => format!("group {group}"),
        ConfigResource::Quota(entity) => entity.to_string(),
    };
    ControllerFact::ConfigChanged {
        change: Arc::new(ConfigFacts { resource, key: key.to_owned(), value: value.map(str::to_owned) }),
    }
}

fn feature(name: &str, image: &MetadataImage) -> Option<ControllerFact> {
    let (_, level) = image.features().find(|(other, _)| *other == name)?;
    Some(ControllerFact::FeatureChanged { feature: Arc::new(name.to_owned()), level })
}
