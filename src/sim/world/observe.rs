//! Updates the simulator's own state from the events that processes emit.
//!
//! Role tracking, fault triggers and the limits on random faults all depend on these events.

use std::sync::Arc;

use super::World;
use crate::process::ProcessIndex;
use tribunal_model::event::{
    ApiKey, ClientFact, ControllerFact, Event, Fact, LogFact, QuorumRole, RaftFact, ReplicaFact,
    TransactionFact,
};
use tribunal_model::ids::{ProcessId, TopicPartition};

impl World {
    #[inline(always)]
    pub(super) fn observe(&mut self, index: ProcessIndex, event: &Event) {
        if self.env.setup.chaos_plan.watches_events {
            self.chaos.observe(&self.slots[index], event, &mut self.env);
        }
        if !matches!(event.fact, Fact::Network(_)) {
            self.observe_fact(index, event);
        }
    }

    #[inline(never)]
    fn observe_fact(&mut self, index: ProcessIndex, event: &Event) {
        match &event.fact {
            Fact::Controller(fact) => self.observe_controller(fact),
            Fact::Raft(fact) => self.observe_quorum(index, fact),
            Fact::Client(fact) => self.observe_client(index, fact),
            Fact::Transaction(TransactionFact::TransactionChanged { id, .. })
                if !self.env.roles.has_transactional_id(id) =>
            {
                Arc::make_mut(&mut self.env.roles).add_transactional_id(id);
            }
            Fact::Group(_)
            | Fact::Share(_)
            | Fact::Transaction(_)
            | Fact::Replica(ReplicaFact::HighWatermarkAdvanced { .. })
            | Fact::Log(LogFact::TransactionEnded { .. }) => {}
            Fact::Log(LogFact::LogCreated { partition }) => {
                return self.startup.initial_logs.record_log(*partition, event.process);
            }
            Fact::Log(LogFact::RecordsAppended { partition: TopicPartition::METADATA, batch }) => {
                // The controller responds to a heartbeat only after the resulting records are
                // committed.
                for slot in self.slots.iter() {
                    if let ProcessId::Broker(broker) = slot.id
                        && self.transport.has_pending_heartbeats(slot.index)
                    {
                        self.chaos.track_heartbeat_records(broker, batch.leader_epoch, batch.last);
                    }
                }
                return;
            }
            // No fault trigger depends on these events.
            Fact::Network(_)
            | Fact::Log(_)
            | Fact::Replica(_)
            | Fact::Fault(_)
            | Fact::World(_) => return,
        }
        self.faults.trigger(index, event, &mut self.env);
    }

    fn observe_controller(&mut self, fact: &ControllerFact) {
        match fact {
            ControllerFact::TopicCreated { topic } => {
                Arc::make_mut(&mut self.env.roles).create_topic(topic);
                self.startup.record_topic(&topic.name);
                self.startup.initial_logs.record_topic(topic);
            }
            ControllerFact::TopicDeleted { topic } => {
                Arc::make_mut(&mut self.env.roles).delete_topic(*topic);
            }
            ControllerFact::PartitionChanged { partition, now } => {
                Arc::make_mut(&mut self.env.roles).change_partition(*partition, now);
                self.startup.initial_logs.record_partition(*partition, now);
            }
            ControllerFact::BrokerFenced { broker, .. } => {
                Arc::make_mut(&mut self.env.roles).set_fenced(*broker, true);
            }
            ControllerFact::BrokerRegistered { broker, incarnation, .. } => {
                // A newly registered broker stays fenced until its heartbeats show that it has
                // caught up with the metadata (KIP-631).
                Arc::make_mut(&mut self.env.roles).set_fenced(*broker, true);
                let index = self.env.index_of(ProcessId::Broker(*broker));
                let slot = &mut self.slots[index];
                // The registration informs the controller of any unclean shutdown, so the committed
                // metadata now reflects which replicas are reliable.
                slot.has_lost_data = slot.has_lost_data && slot.incarnation != *incarnation;
            }
            ControllerFact::BrokerUnfenced { broker, .. } => {
                Arc::make_mut(&mut self.env.roles).set_fenced(*broker, false);
                let index = self.env.index_of(ProcessId::Broker(*broker));
                let slot = &mut self.slots[index];
                // The broker may have terminated before the record that unfences it was committed.
                slot.is_unfenced = slot.is_up;
            }
            _ => {}
        }
    }

    fn observe_client(&mut self, index: ProcessIndex, fact: &ClientFact) {
        match fact {
            ClientFact::PartitionsAssigned { group, partitions, .. } => {
                let consumer = self.env.id(index);
                Arc::make_mut(&mut self.env.roles).assign(group, partitions, consumer);
            }
            ClientFact::AdminAnswered { api: ApiKey::CreateTopics, code: Some(_) }
                if index == self.env.setup.admin() =>
            {
                self.startup.abandon_topics();
            }
            _ => {}
        }
    }

    fn observe_quorum(&mut self, index: ProcessIndex, fact: &RaftFact) {
        let process = self.env.id(index);
        match fact {
            RaftFact::QuorumLeaderElected { epoch } => {
                Arc::make_mut(&mut self.env.roles).elect_controller(process, *epoch);
                self.slots[index].is_in_quorum = true;
            }
            RaftFact::QuorumRoleChanged { role, .. } => {
                let slot = &mut self.slots[index];
                slot.is_in_quorum =
                    slot.is_in_quorum || matches!(role, QuorumRole::Leader | QuorumRole::Follower);
            }
            RaftFact::VotersChanged { voters } => {
                Arc::make_mut(&mut self.env.roles).change_voters(process, voters);
            }
            RaftFact::MetadataCommitted { end, epoch } => {
                self.chaos.record_metadata_commit(*epoch, *end);
                // Avoid calling `make_mut` when possible. Metadata commits are frequent, and
                // `make_mut` copies `roles` whenever it is shared with a clone of the simulation.
                if self.env.roles.is_voter_change_pending() {
                    Arc::make_mut(&mut self.env.roles).commit_voters(process, *end);
                }
            }
            _ => {}
        }
    }
}
