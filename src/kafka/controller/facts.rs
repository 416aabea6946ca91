//! Converts committed metadata changes into trace events.
//!
//! Invariant: the events depend only on the changes and the resulting image, so they can be
//! computed at any time.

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
    config_entry: Option<(String, Option<String>)>,
}

impl AppliedChange {
    pub(super) fn new(change: Change, record: &MetadataRecord) -> Self {
        let config_entry = match record {
            MetadataRecord::Config(ConfigRecord { key, value, .. }) => {
                Some((key.clone(), value.clone()))
            }
            _ => None,
        };
        Self { change, config_entry }
    }
}

/// Returns the events for the changes of one decision. `image` must already include all of those
/// changes.
pub(super) fn facts_for_changes(
    changes: &[AppliedChange],
    image: &MetadataImage,
) -> Vec<ControllerFact> {
    let mut facts = Vec::with_capacity(changes.len());
    let mut new_topics: SortedSet<TopicId> = SortedSet::new();
    for AppliedChange { change, config_entry } in changes {
        match change {
            Change::BrokerRegistered(broker) => facts.extend(registration_fact(*broker, image)),
            Change::BrokerRegisteredUnclean(broker) => {
                facts.extend(registration_fact(*broker, image));
                let epoch = image.broker_epoch(*broker);
                facts.extend(
                    epoch.map(|epoch| ControllerFact::UncleanShutdownFound {
                        broker: *broker,
                        epoch,
                    }),
                );
            }
            Change::BrokerFenced(broker) => {
                facts.extend(
                    image
                        .broker_epoch(*broker)
                        .map(|epoch| ControllerFact::BrokerFenced { broker: *broker, epoch }),
                );
            }
            Change::BrokerUnfenced(broker) => {
                facts.extend(
                    image
                        .broker_epoch(*broker)
                        .map(|epoch| ControllerFact::BrokerUnfenced { broker: *broker, epoch }),
                );
            }
            Change::BrokerShuttingDown(broker) => {
                let epoch = image.broker_epoch(*broker);
                facts.extend(
                    epoch
                        .map(|epoch| ControllerFact::BrokerShuttingDown { broker: *broker, epoch }),
                );
            }
            Change::TopicCreated(topic) => {
                new_topics.insert(*topic);
                facts.extend(topic_created_fact(*topic, image));
            }
            Change::TopicDeleted { topic, .. } => {
                facts.push(ControllerFact::TopicDeleted { topic: *topic });
            }
            Change::PartitionCreated(partition, current) => {
                // Partitions were added to an existing topic. Emit one event per topic, regardless
                // of how many partitions were added.
                if new_topics.insert(partition.topic) {
                    let topic = image.topic(partition.topic);
                    facts.extend(topic.map(|topic| ControllerFact::PartitionsAdded {
                        topic: topic.id,
                        partitions: topic.partitions,
                    }));
                }
                facts.push(ControllerFact::PartitionChanged {
                    partition: *partition,
                    now: Arc::clone(current),
                });
            }
            Change::PartitionChanged { partition, before, now: current } => {
                facts.extend(reassignment_fact(*partition, before, current));
                facts.push(ControllerFact::PartitionChanged {
                    partition: *partition,
                    now: Arc::clone(current),
                });
                facts.extend(election_fact(*partition, before, current));
            }
            Change::ConfigChanged(resource) => {
                facts.extend(
                    config_entry
                        .as_ref()
                        .map(|(key, value)| config_fact(resource, key, value.as_deref())),
                );
            }
            Change::FeatureChanged(name) => facts.extend(feature_fact(name, image)),
            Change::ProducerIdsAllocated { broker, next } => {
                let first = ProducerId(next.0.saturating_sub(u64::from(ProducerIdsRecord::BLOCK)));
                facts.push(ControllerFact::ProducerIdsAllocated {
                    broker: *broker,
                    first,
                    count: ProducerIdsRecord::BLOCK,
                });
            }
            Change::AclChanged { acl, is_created, end } => {
                facts.push(ControllerFact::AclChanged {
                    acl: Arc::clone(acl),
                    is_created: *is_created,
                    end: *end,
                });
            }
            Change::CredentialChanged { change, is_replaced } => {
                facts.push(ControllerFact::PasswordChanged {
                    user: Arc::new(change.user.clone()),
                    mechanism: change.mechanism,
                    is_set: change.credential.is_some(),
                    is_replaced: *is_replaced,
                });
            }
            Change::ReplicasOffline(_) | Change::Nothing => {}
        }
    }
    facts
}

/// The entity that a metadata change affects, such as a broker or a partition. After a crash, the
/// controller re-emits events only for the last change to each entity.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum ChangeSubject {
    Registration(BrokerId),
    State(BrokerId),
    Partition(TopicPartition),
    Config(ConfigResource, String),
    Feature(String),
}

/// Returns the events for changes that may already have been reported before a crash. Only the last
/// change to each broker, partition, configuration key and feature is included, and deleted
/// partitions are skipped.
pub(super) fn latest_facts(
    changes: &[AppliedChange],
    image: &MetadataImage,
) -> Vec<ControllerFact> {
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
            Change::ConfigChanged(resource) => applied
                .config_entry
                .as_ref()
                .map(|(key, _)| ChangeSubject::Config(resource.clone(), key.clone())),
            Change::FeatureChanged(name) => Some(ChangeSubject::Feature(name.clone())),
            Change::BrokerRegistered(broker) | Change::BrokerRegisteredUnclean(broker) => {
                Some(ChangeSubject::Registration(*broker))
            }
            Change::BrokerFenced(broker)
            | Change::BrokerUnfenced(broker)
            | Change::BrokerShuttingDown(broker) => {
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
    facts_for_changes(&latest, image)
}

fn registration_fact(broker: BrokerId, image: &MetadataImage) -> Option<ControllerFact> {
    let current = image.broker(broker)?;
    let (incarnation, epoch, rack) = (current.incarnation, current.epoch, current.rack.clone());
    Some(ControllerFact::BrokerRegistered { broker, incarnation, epoch, rack })
}

fn topic_created_fact(topic: TopicId, image: &MetadataImage) -> Option<ControllerFact> {
    let topic = image.topic(topic)?;
    let replica_count = image
        .partitions_of(topic.id)
        .next()
        .map_or(0, |(_, partition_state)| partition_state.replicas.len());
    let replication_factor = u16::try_from(replica_count).unwrap_or(u16::MAX);
    let (name, config) = (topic.name.clone(), topic.config.clone());
    let partition_state =
        TopicFacts { id: topic.id, name, partitions: topic.partitions, replication_factor, config };
    Some(ControllerFact::TopicCreated { topic: Arc::new(partition_state) })
}

/// Returns an election event if the partition's leader changed or was lost. A leader epoch bump
/// does not count as an election if its only cause is the removal of replicas. The election is
/// clean if the new leader was in the ISR or ELR, or if it joined the ISR in the change that
/// completed a reassignment. If the partition becomes leaderless, the event is also marked as
/// clean.
fn election_fact(
    partition: TopicPartition,
    before: &PartitionFacts,
    current: &PartitionFacts,
) -> Option<ControllerFact> {
    let was_safe = |leader| {
        before.isr.union(before.elr).contains(leader) || is_reassignment_complete(before, current)
    };
    let clean = current.leader.is_none_or(was_safe);
    let (from, leader, epoch) = (before.leader, current.leader, current.epoch);
    (from != leader).then_some(ControllerFact::LeaderElected {
        partition,
        from,
        leader,
        epoch,
        clean,
    })
}

/// Returns whether the change from `before` to `current` completed a reassignment.
fn is_reassignment_complete(before: &PartitionFacts, current: &PartitionFacts) -> bool {
    let current_replicas = current.replica_set();
    let has_ended = before.is_reassigning() && !current.is_reassigning();
    has_ended
        && current_replicas.is_superset(before.adding)
        && before.removing.iter().all(|broker| !current_replicas.contains(broker))
}

/// Returns an event if a reassignment started, completed or was canceled. A reassignment that only
/// removes replicas can complete immediately.
fn reassignment_fact(
    partition: TopicPartition,
    before: &PartitionFacts,
    current: &PartitionFacts,
) -> Option<ControllerFact> {
    if current.is_reassigning() {
        let (adding, removing) = (current.adding, current.removing);
        let has_changed = (adding, removing) != (before.adding, before.removing);
        return has_changed.then_some(ControllerFact::ReassignmentStarted {
            partition,
            adding,
            removing,
        });
    }
    if !before.is_reassigning() {
        return (before.replica_set() != current.replica_set())
            .then_some(ControllerFact::ReassignmentCompleted { partition });
    }
    Some(if is_reassignment_complete(before, current) {
        ControllerFact::ReassignmentCompleted { partition }
    } else {
        ControllerFact::ReassignmentCancelled { partition }
    })
}

fn config_fact(resource: &ConfigResource, key: &str, value: Option<&str>) -> ControllerFact {
    let resource = match resource {
        ConfigResource::Topic(name) => name.clone(),
        ConfigResource::Broker(broker) => broker.to_string(),
        ConfigResource::Cluster => "cluster".to_owned(),
        ConfigResource::Group(group) => format!("group {group}"),
        ConfigResource::Quota(entity) => entity.to_string(),
    };
    ControllerFact::ConfigChanged {
        change: Arc::new(ConfigFacts {
            resource,
            key: key.to_owned(),
            value: value.map(str::to_owned),
        }),
    }
}

fn feature_fact(name: &str, image: &MetadataImage) -> Option<ControllerFact> {
    let (_, level) = image.features().find(|(other, _)| *other == name)?;
    Some(ControllerFact::FeatureChanged { feature: Arc::new(name.to_owned()), level })
}
