//! Applies controller and metadata quorum events to the view.

use std::sync::Arc;

use super::View;
use super::server::{FencingState, ProcessView, Registration};
use tribunal_model::event::{ConfigFacts, ControllerFact, QuorumRole, RaftFact, TopicFacts};
use tribunal_model::ids::{BrokerEpoch, BrokerId, ProcessId, TopicId};

/// A topic according to the committed metadata.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TopicView {
    pub id: TopicId,
    pub name: String,
    /// The topic's `min.insync.replicas` override, if any.
    pub min_insync: Option<u32>,
    pub is_deleted: bool,
}

const MIN_INSYNC: &str = "min.insync.replicas";

impl View {
    pub(super) fn apply_controller(&mut self, process: ProcessId, fact: &ControllerFact) {
        match fact {
            ControllerFact::BrokerRegistered { broker, incarnation, epoch, rack } => {
                let (fencing_state, rack) = (FencingState::Fenced, rack.clone());
                let registration = Registration {
                    standing: fencing_state,
                    epoch: *epoch,
                    incarnation: *incarnation,
                    rack,
                };
                self.process_mut(ProcessId::Broker(*broker)).registration = Some(registration);
            }
            ControllerFact::BrokerFenced { broker, epoch } => {
                self.set_fencing_state(*broker, *epoch, FencingState::Fenced);
            }
            ControllerFact::BrokerUnfenced { broker, epoch } => {
                self.set_fencing_state(*broker, *epoch, FencingState::Alive);
            }
            ControllerFact::BrokerShuttingDown { broker, epoch } => {
                self.set_fencing_state(*broker, *epoch, FencingState::ShuttingDown);
            }
            ControllerFact::TopicCreated { topic } => self.create(topic),
            ControllerFact::TopicDeleted { topic } => {
                Arc::make_mut(&mut self.topics)
                    .iter_mut()
                    .filter(|entry| entry.id == *topic)
                    .for_each(|entry| {
                        entry.is_deleted = true;
                    });
                for partition in Arc::make_mut(&mut self.partitions) {
                    if partition.partition.topic == *topic {
                        Arc::make_mut(partition).is_deleted = true;
                    }
                }
            }
            ControllerFact::PartitionChanged { partition, now } => {
                // A reassignment may add a replica on a broker that is down.
                let is_dead = |broker: &BrokerId| {
                    self.process(ProcessId::Broker(*broker)).is_some_and(ProcessView::is_dead)
                };
                let dead: Vec<BrokerId> = now.replicas.iter().copied().filter(is_dead).collect();
                if let Some(view) = self.partition_mut(*partition) {
                    view.commit(now, &dead);
                }
            }
            ControllerFact::ConfigChanged { change } => self.configure(change),
            ControllerFact::FeatureChanged { feature, level } => {
                let features = Arc::make_mut(&mut self.features);
                match features.iter_mut().find(|(name, _)| name == feature) {
                    Some((_, entry)) => *entry = *level,
                    None => features.push((Arc::clone(feature), *level)),
                }
            }
            ControllerFact::ControllerActivated { epoch } => {
                self.process_mut(process).quorum.active = Some(*epoch);
            }
            ControllerFact::ControllerDeactivated { .. } => {
                self.process_mut(process).quorum.active = None;
            }
            // The remaining events do not change the view. Some of these events concern only the
            // sender of a request, and the others are accompanied by a `PartitionChanged` event.
            _ => {}
        }
    }

    fn set_fencing_state(
        &mut self,
        broker: BrokerId,
        epoch: BrokerEpoch,
        fencing_state: FencingState,
    ) {
        let entry = self.process_mut(ProcessId::Broker(broker));
        let incarnation = entry.incarnation;
        match entry.registration.as_mut().filter(|registration| registration.epoch == epoch) {
            Some(registration) => registration.standing = fencing_state,
            None => {
                entry.registration =
                    Some(Registration { standing: fencing_state, epoch, incarnation, rack: None });
            }
        }
    }

    fn create(&mut self, topic: &TopicFacts) {
        let min_insync = topic
            .config
            .iter()
            .find(|(key, _)| key == MIN_INSYNC)
            .and_then(|(_, value)| value.parse().ok());
        if self.topics.iter().any(|entry| entry.id == topic.id) {
            return;
        }
        let view =
            TopicView { id: topic.id, name: topic.name.clone(), min_insync, is_deleted: false };
        Arc::make_mut(&mut self.topics).push(view);
    }

    fn configure(&mut self, change: &ConfigFacts) {
        if change.key != MIN_INSYNC {
            return;
        }
        let min = change.value.as_ref().and_then(|value| value.parse().ok());
        let topics = Arc::make_mut(&mut self.topics);
        let Some(topic) =
            topics.iter_mut().find(|topic| topic.name == change.resource && !topic.is_deleted)
        else {
            return;
        };
        topic.min_insync = min;
        let id = topic.id;
        for partition in Arc::make_mut(&mut self.partitions) {
            if partition.partition.topic == id {
                Arc::make_mut(partition).min_insync = min;
            }
        }
    }

    pub(super) fn apply_raft(&mut self, process: ProcessId, fact: &RaftFact) {
        match fact {
            RaftFact::QuorumLeaderElected { epoch } => {
                self.quorum = Some((process, *epoch));
                let quorum = &mut self.process_mut(process).quorum;
                (quorum.role, quorum.epoch, quorum.leader) =
                    (Some(QuorumRole::Leader), *epoch, Some(process));
            }
            // An old leader may resign after its successor has already been elected.
            RaftFact::QuorumLeaderResigned { epoch, .. }
                if self.quorum == Some((process, *epoch)) =>
            {
                self.quorum = None;
            }
            RaftFact::QuorumRoleChanged { role, epoch, leader } => {
                let quorum = &mut self.process_mut(process).quorum;
                (quorum.role, quorum.epoch, quorum.leader) = (Some(*role), *epoch, *leader);
            }
            RaftFact::VoteCast { epoch, candidate } => {
                self.process_mut(process).quorum.vote = Some((*epoch, *candidate));
            }
            RaftFact::VotersChanged { voters } => {
                self.process_mut(process).quorum.voters = Some(Arc::clone(voters));
            }
            // Each server learns the committed offset at a different time, so keep the highest.
            RaftFact::MetadataCommitted { end, .. } => {
                self.metadata_end = self.metadata_end.max(*end);
            }
            RaftFact::MetadataApplied { end } => self.process_mut(process).applied = Some(*end),
            RaftFact::SnapshotTaken { end, .. } => {
                self.process_mut(process).quorum.snapshot = Some(*end);
            }
            RaftFact::SnapshotInstalled { end, .. } => {
                let entry = self.process_mut(process);
                entry.quorum.snapshot = Some(*end);
                entry.metadata_log = (*end, *end);
            }
            _ => {}
        }
    }
}
