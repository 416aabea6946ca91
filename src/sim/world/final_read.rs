//! Reads the cluster at the end of a run, so that the `final-read` check can compare what clients
//! would receive with the results of their earlier calls.
//!
//! The requests go to copies of the brokers and bypass the network, ACLs and quotas. They take no
//! simulated time and change nothing. The result is a note.
//!
//! No client can see a disk, so a file that should have been deleted is a failed assertion.

use std::sync::Arc;

use super::World;
use crate::assertion::catch_assertion;
use crate::disk::SimDisk;
use crate::process::Process;
use tribunal_kafka::broker::Broker;
use tribunal_kafka::internal::{decode_fetched, unused_file};
use tribunal_model::choice::{Choices, Randomness};
use tribunal_model::config::IsolationLevel;
use tribunal_model::context::{
    Context, Effect, Input, Machine, Message, Outbox, Outgoing, Payload, ReplyTo, StepInfo,
};
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{
    ConnectionNumber, DiskFault, GroupId, PartitionFacts, PollFacts, Purpose, SHARE_STATE_TOPIC,
    WorldFact, is_internal, share_coordinator_key,
};
use tribunal_model::ids::{BrokerId, CorrelationId, Offset, ProcessId, TopicPartition};
use tribunal_model::internal::{FinalRead, GroupRead, PartitionRead, ShareRead};
use tribunal_model::protocol::{
    FetchPartition, FetchRequest, ListOffsetsPartition, ListOffsetsRequest, NamedPartition,
    OffsetFetchRequest, OffsetSpec, ReadShareGroupStateRequest, ReadShareGroupStateSummaryRequest,
    Request, Response, SharePartitionKey,
};
use tribunal_model::sorted::{SortedMap, SortedSet};
use tribunal_model::time::{CausalContext, Duration};

/// The default of `max.partition.fetch.bytes`.
const FETCH_BYTES: u32 = 1_048_576;

impl World {
    /// Reads every partition and the offsets of every group. Returns `None` if there is nothing to
    /// read. The simulation must own its state machines.
    pub(crate) fn final_read(&mut self) -> Option<FinalRead> {
        // A failed assertion leaves a state machine in an undefined state.
        if self.failed_assertion.is_some() {
            return None;
        }
        let mut reader = FinalReader {
            world: self,
            brokers: SortedMap::new(),
            choices: Choices::new(0, Randomness::None, &[]),
            failed_assertion: None,
        };
        let read = reader.read_cluster();
        if let Some((broker, message)) = reader.failed_assertion.or_else(|| self.find_unused_file())
        {
            self.failed_assertion = Some(Arc::clone(&message));
            self.env.emit(broker, CausalContext::NONE, WorldFact::AssertionFailed { message });
        }
        (read != FinalRead::default()).then_some(read)
    }
}

impl World {
    /// Describes a file that a healthy broker still has, although it has deleted its contents.
    fn find_unused_file(&self) -> Option<(ProcessId, Arc<String>)> {
        let mut healthy = self
            .slots
            .iter()
            .filter(|slot| slot.is_up && slot.is_ready() && !slot.disk.has_ever_failed());
        healthy.find_map(|slot| {
            let (ProcessId::Broker(id), Process::Node(node)) = (slot.id, slot.process.as_deref()?)
            else {
                return None;
            };
            let broker = node.broker()?;
            let file = unused_file(id, broker, &*slot.disk, slot.clock.mono(self.env.now))?;
            Some((slot.id, Arc::new(format!("the deleted data in {file:?} still takes space"))))
        })
    }
}

struct FinalReader<'a> {
    world: &'a World,
    /// The copies of the brokers that have received a request.
    brokers: SortedMap<BrokerId, Box<(Broker, SimDisk)>>,
    choices: Choices,
    failed_assertion: Option<(ProcessId, Arc<String>)>,
}

impl FinalReader<'_> {
    fn read_cluster(&mut self) -> FinalRead {
        let mut read = FinalRead::default();
        let env = &self.world.env;
        let share_groups: SortedSet<&GroupId> = env.setup.share_groups().collect();
        for (partition, metadata) in env.roles.partitions() {
            if env.roles.topic(partition.topic).is_none_or(|topic| is_internal(&topic.name)) {
                continue;
            }
            read.partitions.push(self.read_partition(partition, metadata));
            for group in &share_groups {
                let key = SharePartitionKey { group: Arc::clone(group), partition };
                read.shares.extend(self.read_share_state(key));
            }
        }
        let groups: SortedSet<&GroupId> = env.setup.groups().chain(env.roles.groups()).collect();
        for group in groups {
            let offsets = self.read_offsets(group).ok();
            read.groups.push(GroupRead { group: Arc::clone(group), offsets });
        }
        read
    }

    fn read_partition(
        &mut self,
        partition: TopicPartition,
        metadata: &PartitionFacts,
    ) -> PartitionRead {
        let start = match self.list_offset(partition, metadata, OffsetSpec::Earliest) {
            Ok(start) => start,
            Err(code) => {
                let nothing = PartitionRead::new(partition, Offset::ZERO);
                return PartitionRead { error: Some(code), ..nothing };
            }
        };
        let mut poll =
            PollFacts { partition, records: Vec::new(), position: start, high_watermark: start };
        let error = self.fetch_all(metadata, &mut poll).err();
        PartitionRead {
            partition,
            start,
            records: Arc::new(poll.records),
            position: poll.position,
            log_end: self.list_offset(partition, metadata, OffsetSpec::LogEnd).ok(),
            error,
        }
    }

    fn list_offset(
        &mut self,
        partition: TopicPartition,
        metadata: &PartitionFacts,
        spec: OffsetSpec,
    ) -> Result<Offset, ErrorCode> {
        let current_leader_epoch = Some(metadata.epoch);
        let partitions = vec![ListOffsetsPartition { partition, current_leader_epoch, spec }];
        let leader = metadata.leader.ok_or(ErrorCode::LeaderNotAvailable)?;
        let offset = match self.call(leader, ListOffsetsRequest { partitions }.into())? {
            Response::ListOffsets(response) => response.partitions.first().and_then(|it| it.offset),
            _ => None,
        };
        offset.ok_or(ErrorCode::UnknownServerError)
    }

    /// Adds the records from the position of `poll` up to the last stable offset.
    fn fetch_all(
        &mut self,
        metadata: &PartitionFacts,
        poll: &mut PollFacts,
    ) -> Result<(), ErrorCode> {
        let leader = metadata.leader.ok_or(ErrorCode::LeaderNotAvailable)?;
        loop {
            let fetch_offset = poll.position;
            let request = FetchRequest {
                replica: None,
                max_wait: Duration::ZERO,
                min_bytes: 0,
                max_bytes: FETCH_BYTES,
                rack: None,
                isolation: IsolationLevel::ReadCommitted,
                partitions: vec![FetchPartition {
                    partition: poll.partition,
                    current_leader_epoch: Some(metadata.epoch),
                    fetch_offset,
                    last_fetched_epoch: None,
                    log_start_offset: Offset::ZERO,
                    partition_max_bytes: FETCH_BYTES,
                }],
            };
            let Response::Fetch(response) = self.call(leader, request.into())? else {
                return Err(ErrorCode::UnknownServerError);
            };
            for fetched in &response.partitions {
                decode_fetched(fetched, poll)?;
            }
            if poll.position == fetch_offset {
                break;
            }
        }
        // If the leader returns nothing below the last stable offset, those records are missing.
        let stable = self.list_offset(poll.partition, metadata, OffsetSpec::LastStable)?;
        poll.position = poll.position.max(stable);
        Ok(())
    }

    fn read_offsets(
        &mut self,
        group: &GroupId,
    ) -> Result<Vec<(TopicPartition, Offset)>, ErrorCode> {
        let roles = &self.world.env.roles;
        let coordinator = roles.coordinator(group).ok_or(ErrorCode::CoordinatorNotAvailable)?;
        // Only a request that names a partition shows that its first commit is still pending.
        let partitions = roles.partitions().filter_map(|(partition, _)| {
            let topic = roles.topic(partition.topic).filter(|it| !is_internal(&it.name))?;
            Some(NamedPartition { topic: topic.name.clone(), partition: partition.partition })
        });
        let request = OffsetFetchRequest {
            group: Arc::clone(group),
            member: None,
            partitions: Some(partitions.collect()),
            require_stable: true,
        };
        let Response::OffsetFetch(response) = self.call(coordinator, request.into())? else {
            return Err(ErrorCode::UnknownServerError);
        };
        let offsets = response.partitions.iter().filter_map(|fetched| {
            let named = &fetched.partition;
            roles.partition_named(&named.topic, named.partition).zip(fetched.offset)
        });
        Ok(offsets.collect())
    }

    /// Reads the state that the next leader of a share partition would load.
    fn read_share_state(&mut self, key: SharePartitionKey) -> Option<ShareRead> {
        let coordinator_key = share_coordinator_key(&key.group, key.partition);
        let coordinator =
            self.world.env.roles.leader_for_key(SHARE_STATE_TOPIC, &coordinator_key)?;
        let request = ReadShareGroupStateSummaryRequest { key: key.clone() };
        let Ok(Response::ReadShareGroupStateSummary(summary)) =
            self.call(coordinator, request.into())
        else {
            return None;
        };
        // With a higher leader epoch, the coordinator would write a record before it responds.
        let leader_epoch = summary.result.ok()?.leader_epoch;
        let request = ReadShareGroupStateRequest { key: key.clone(), leader_epoch };
        let state = match self.call(coordinator, request.into()) {
            Ok(Response::ReadShareGroupState(response)) => response.result.ok()?,
            // The share partition has no state.
            Err(ErrorCode::InvalidRequest) => Box::default(),
            _ => return None,
        };
        let below_start = state.start.and_then(Offset::previous).map(|last| (Offset::ZERO, last));
        let completed = state.batches.iter().filter(|batch| batch.state.is_terminal());
        let ranges = below_start.into_iter().chain(completed.map(|it| (it.first, it.last)));
        let SharePartitionKey { group, partition } = key;
        Some(ShareRead { group, partition, completed: Arc::new(ranges.collect()) })
    }

    /// Passes a request to the copy of a broker. Returns an error unless the broker responds
    /// immediately and successfully.
    fn call(&mut self, id: BrokerId, request: Request) -> Result<Response, ErrorCode> {
        let World { env, slots, .. } = self.world;
        let slot = &slots[env.index_of(ProcessId::Broker(id))];
        let running = match slot.process.as_deref() {
            Some(Process::Node(node)) if slot.is_up && slot.pauses == 0 => node.broker(),
            _ => None,
        };
        let running = running.ok_or(ErrorCode::NetworkException)?;
        let copy = || Box::new((running.clone(), SimDisk::clone(&slot.disk)));
        let (broker, disk) = &mut **self.brokers.entry(id).or_insert_with(copy);
        let info = StepInfo {
            at: env.now,
            process: slot.id,
            incarnation: slot.incarnation,
            mono: slot.clock.mono(env.now),
            wall: slot.clock.wall(env.now),
            trail: CausalContext::NONE,
        };
        let reply_to = ReplyTo {
            client: ProcessId::World,
            connection: ConnectionNumber::default(),
            purpose: Purpose::Client,
            correlation: CorrelationId::default(),
            origin: env.events.next_step(),
        };
        let mut out = Outbox::starting_at(env.events.next_step());
        let mut context = Context::new(info, disk, &mut self.choices, &mut out);
        context.set_run_settings(env.setup.run_settings());
        context.set_clock_jumps(slot.clock_jumps);
        let input = Input::Message(Message::Request { from: ProcessId::World, reply_to, request });
        let outcome = catch_assertion(|| broker.step(input, &mut context));
        drop(context);
        // A read from a disk with an active fault does not show what the disk holds.
        let has_faulted = disk.take_faulted().iter().any(|it| it.fault != DiskFault::Stalled);
        if has_faulted {
            self.brokers.remove(&id);
            return Err(ErrorCode::KafkaStorageError);
        }
        if let Err(message) = outcome {
            self.brokers.remove(&id);
            self.failed_assertion.get_or_insert((slot.id, Arc::new(message)));
            return Err(ErrorCode::UnknownServerError);
        }
        for effect in out.effects {
            if let Effect::Send(Outgoing { to: ProcessId::World, payload, .. }) = effect
                && let Payload::Response { response, .. } = payload
            {
                return response.facts().error.map_or(Ok(response), Err);
            }
        }
        Err(ErrorCode::RequestTimedOut)
    }
}
