//! Follows a producer's wait through the state machines, the network and the disks.
//!
//! Each part reports only what it knows about itself, and `World` joins these reports into a chain.
//!
//! Invariant: a report changes nothing, so a run is the same whether or not anything asks for one.

use super::World;
use crate::process::Process;
use tribunal_kafka::controller::image::MetadataImage;
use tribunal_kafka::internal::{active_image, min_isr_wait, produce_wait, write_wait};
use tribunal_model::event::Purpose;
use tribunal_model::ids::{BrokerId, ProcessId, TopicPartition};
use tribunal_model::internal::{Wait, WaitAnnotation, WaitReason, WriteWait};

impl World {
    /// Returns the reasons for which a producer's oldest record for a partition is waiting now.
    pub(crate) fn write_wait(
        &self,
        producer: ProcessId,
        partition: TopicPartition,
    ) -> WaitAnnotation {
        let own = match self.machine(producer) {
            Some(Process::Producer(machine)) => write_wait(machine, partition),
            _ => None,
        };
        let chain = match (own, self.process_wait(producer)) {
            (Some(_), Some(stopped)) => vec![stopped],
            (Some(own), None) => self.follow_write(producer, partition, own),
            (None, _) => Vec::new(),
        };
        WaitAnnotation { at: self.env.now, chain, failures: own.and_then(|own| own.failures) }
    }

    fn follow_write(
        &self,
        producer: ProcessId,
        partition: TopicPartition,
        own: WriteWait,
    ) -> Vec<Wait> {
        let consulted =
            || own.consulted.map(|it| self.request_wait(producer, it)).unwrap_or_default();
        let rest = match own.reason {
            WaitReason::Response(broker) => return self.request_wait(producer, broker),
            WaitReason::RetryBackoff(_) | WaitReason::ReconnectBackoff(_) | WaitReason::Leader => {
                let waits = self.partition_wait(partition);
                let state = self.active_image().and_then(|(_, image)| image.partition(partition));
                let leader = state.and_then(|state| state.leader);
                match own.leader.filter(|known| leader.is_some_and(|it| it != *known)) {
                    _ if !waits.is_empty() => waits,
                    Some(former) => {
                        let stale = (producer, WaitReason::FormerLeader(partition, former));
                        [vec![stale], consulted()].concat()
                    }
                    None => consulted(),
                }
            }
            WaitReason::Sequence | WaitReason::Transaction => consulted(),
            _ => Vec::new(),
        };
        [vec![(producer, own.reason)], rest].concat()
    }

    /// Follows a client's request to wherever it is now.
    fn request_wait(&self, client: ProcessId, broker: BrokerId) -> Vec<Wait> {
        let server = ProcessId::Broker(broker);
        let link = (self.env.index_of(client), self.env.index_of(server));
        let connection = self.transport.connection_of(link, Purpose::Client);
        let reason = match connection {
            Some(it) if self.transport.is_connecting(it) => WaitReason::Connection(broker),
            _ => WaitReason::Response(broker),
        };
        let mut chain = vec![(client, reason)];
        if let Some(obstacle) = self.link_wait(client, server, Purpose::Client) {
            chain.push(obstacle);
        } else if let Some(reason) = connection.and_then(|it| produce_wait(self.node(server)?, it))
        {
            chain.push((server, reason));
            chain.extend(self.replication_wait(server, reason));
        }
        chain
    }

    /// Returns what keeps the replicas from fetching, for a leader with the given reason.
    fn replication_wait(&self, leader: ProcessId, reason: WaitReason) -> Option<Wait> {
        let fetch_wait =
            |follower| self.link_wait(ProcessId::Broker(follower), leader, Purpose::Fetcher);
        match reason {
            WaitReason::Replica(_, follower) => fetch_wait(follower),
            WaitReason::MinIsr { partition, .. } => {
                let state = self.node(leader)?.broker()?.image().partition(partition)?;
                let missing = state.replicas.iter().filter(|it| !state.isr.contains(**it));
                missing.copied().find_map(fetch_wait)
            }
            _ => None,
        }
    }

    /// Returns the reasons for which a partition accepts no write from any client.
    fn partition_wait(&self, partition: TopicPartition) -> Vec<Wait> {
        let Some((controller, image)) = self.active_image() else {
            return vec![(ProcessId::World, WaitReason::Controller)];
        };
        let Some(state) = image.partition(partition) else { return Vec::new() };
        let Some(leader) = state.leader else {
            let candidates = state.isr.union(state.elr).union(state.last_known_elr);
            let away = candidates.iter().find_map(|broker| {
                self.link_wait(ProcessId::Broker(broker), controller, Purpose::Heartbeat)
            });
            return [(controller, WaitReason::Candidate(partition))]
                .into_iter()
                .chain(away)
                .collect();
        };
        let server = ProcessId::Broker(leader);
        if !self.slots[self.env.index_of(server)].is_up {
            let session = (controller, WaitReason::Session(partition, leader));
            return vec![session, (server, WaitReason::Down)];
        }
        let Some(reason) = self.node(server).and_then(|node| min_isr_wait(node, partition)) else {
            return Vec::new();
        };
        [(server, reason)].into_iter().chain(self.replication_wait(server, reason)).collect()
    }

    /// Returns the active controller with the latest epoch, and its metadata.
    fn active_image(&self) -> Option<(ProcessId, &MetadataImage)> {
        let views = self.env.setup.indexes().filter_map(|index| {
            let process = self.env.id(index);
            let (epoch, state) = active_image(self.node(process)?)?;
            Some((epoch, process, state))
        });
        views.max_by_key(|(epoch, ..)| *epoch).map(|(_, process, state)| (process, state))
    }

    /// Returns the first obstacle on the way of a request and its response.
    fn link_wait(&self, client: ProcessId, server: ProcessId, purpose: Purpose) -> Option<Wait> {
        let link = (self.env.index_of(client), self.env.index_of(server));
        let connection = self.transport.connection_of(link, purpose);
        let held = || match connection {
            Some(connection) => self.transport.hold(connection, &self.env),
            None => self.transport.partition(link, &self.env),
        };
        self.process_wait(client)
            .or_else(|| Some((client, held()?)))
            .or_else(|| self.process_wait(server))
            .or_else(|| Some((client, self.transport.delay(connection?, &self.env)?)))
    }

    fn process_wait(&self, process: ProcessId) -> Option<Wait> {
        let slot = &self.slots[self.env.index_of(process)];
        let reason = match () {
            () if !slot.is_up => WaitReason::Down,
            () if slot.pauses > 0 => WaitReason::Paused,
            () if slot.is_busy && slot.is_stalled => WaitReason::Disk,
            () => return None,
        };
        Some((process, reason))
    }

    fn machine(&self, process: ProcessId) -> Option<&Process> {
        self.slots[self.env.index_of(process)].process.as_deref()
    }
}
