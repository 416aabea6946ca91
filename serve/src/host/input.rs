//! Writes the input of a test with an idempotent producer that no fault targets.
//!
//! Each partition has its own producer ID and connection, and at most one batch in flight. A batch
//! is retried until a broker accepts it or rejects it permanently, and only its final outcome
//! appears in the trace.

use std::collections::VecDeque;

use bytes::Bytes;
use tribunal_core::context::Message;
use tribunal_core::error::ErrorCode;
use tribunal_core::event::{Acks, ConnectionNumber, ProducerFacts};
use tribunal_core::ids::{
    BrokerId, CorrelationId, Offset, ProcessId, ProducerIdentity, Sequence, TopicPartition,
};
use tribunal_core::protocol::{
    InitProducerIdRequest, ProducePartition, ProduceRequest, Request, Response,
};
use tribunal_core::record::{BatchBuilder, stamp_producer};
use tribunal_core::sim::external_clients::{ExternalChange, Reachable};
use tribunal_core::sim::world::World;
use tribunal_core::sorted::SortedMap;
use tribunal_core::time::{Duration, Instant};

use crate::control::InputRecord;
use crate::recording::{PendingSends, SessionRecording};

const BATCH_BYTES: usize = 1 << 16;
const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);
const RETRY_BACKOFF: Duration = Duration::from_millis(20);

#[derive(Default)]
pub(crate) struct InputWriter {
    /// The simulated process that sends the records, and whether it has been exempted from faults.
    process: Option<(ProcessId, bool)>,
    partitions: SortedMap<TopicPartition, PartitionWriter>,
    /// The number of records that have no outcome yet.
    unfinished: usize,
    /// The outcome of each record that has been added since the last call to
    /// [`InputWriter::reset`].
    pub outcomes: Vec<Option<Result<Offset, ErrorCode>>>,
}

#[derive(Default)]
struct PartitionWriter {
    /// The waiting records, each with its index in `outcomes`.
    queue: VecDeque<(usize, InputRecord)>,
    identity: Option<ProducerIdentity>,
    sequence: u32,
    connection: Option<(ConnectionNumber, BrokerId)>,
    batch: Option<Batch>,
    /// The time at which the request in flight times out, or at which the next request may be sent.
    deadline: Instant,
    is_waiting: bool,
}

struct Batch {
    request: ProduceRequest,
    records: Vec<usize>,
    sends: Option<PendingSends>,
}

impl InputWriter {
    pub fn add(&mut self, process: ProcessId, partition: TopicPartition, record: InputRecord) {
        self.process.get_or_insert((process, false));
        self.partitions
            .entry(partition)
            .or_default()
            .queue
            .push_back((self.outcomes.len(), record));
        self.outcomes.push(None);
        self.unfinished += 1;
    }

    pub fn is_done(&self) -> bool {
        self.unfinished == 0
    }

    /// Forgets the outcomes, and abandons the records that have none.
    pub fn reset(&mut self) {
        self.partitions.retain(|_, writer| writer.queue.is_empty() && writer.batch.is_none());
        (self.unfinished, self.outcomes) = (0, Vec::new());
    }

    /// Returns the time at which [`InputWriter::send`] has work.
    pub fn next_time(&self) -> Option<Instant> {
        if self.is_done() {
            return None;
        }
        self.partitions
            .values()
            .filter(|writer| writer.has_work())
            .map(|writer| writer.deadline)
            .min()
    }

    pub(super) fn send(&mut self, world: &mut World, recording: &mut SessionRecording) {
        let Some((process, is_exempt)) = self.process.as_mut().filter(|_| self.unfinished > 0)
        else {
            return;
        };
        if !std::mem::replace(is_exempt, true) {
            world.change_external(*process, ExternalChange::Exempt);
        }
        let now = world.now();
        for (partition, writer) in self
            .partitions
            .iter_mut()
            .filter(|(_, writer)| writer.has_work() && writer.deadline <= now)
        {
            writer.send(*partition, *process, world, recording);
        }
    }

    /// Handles a message on a connection that belongs to no client.
    pub(super) fn receive(
        &mut self,
        number: ConnectionNumber,
        message: Message,
        world: &mut World,
    ) {
        let is_owner =
            |writer: &&mut PartitionWriter| writer.connection.is_some_and(|(own, _)| own == number);
        let Some((writer, (process, _))) =
            self.partitions.values_mut().find(is_owner).zip(self.process)
        else {
            return;
        };
        (writer.is_waiting, writer.deadline) = (false, world.now().plus(RETRY_BACKOFF));
        let Message::Response { response, .. } = message else { return writer.disconnect(world) };
        let result = match &response {
            Response::InitProducerId(initialized) => {
                (writer.identity, writer.sequence) = (initialized.result.ok(), 0);
                writer.deadline =
                    if writer.identity.is_some() { world.now() } else { writer.deadline };
                return;
            }
            Response::Produce(produced) => {
                produced.partitions.first().map(|partition| partition.result)
            }
            _ => None,
        };
        let Some(result) = result.filter(|result| !result.is_err_and(ErrorCode::is_retriable))
        else {
            return;
        };
        let Some(Batch { records, sends, .. }) = writer.batch.take() else { return };
        if let Some((sends, (_, broker))) = sends.zip(writer.connection) {
            sends.answered_by(broker).record_response(&response, process, world);
        }
        // A rejected batch leaves a gap in the sequence numbers.
        (writer.identity, writer.deadline) =
            (writer.identity.filter(|_| result.is_ok()), world.now());
        self.unfinished -= records.len();
        for (delta, index) in (0..).zip(records) {
            self.outcomes
                .get_mut(index)
                .into_iter()
                .for_each(|outcome| *outcome = Some(result.map(|base| Offset(base.0 + delta))));
        }
    }
}

impl PartitionWriter {
    fn has_work(&self) -> bool {
        self.batch.is_some() || !self.queue.is_empty()
    }

    fn disconnect(&mut self, world: &mut World) {
        self.connection.take().into_iter().for_each(|(number, _)| world.disconnect(number));
    }

    fn send(
        &mut self,
        partition: TopicPartition,
        process: ProcessId,
        world: &mut World,
        recording: &mut SessionRecording,
    ) {
        let is_up = world.processes().any(|(other, is_up)| other == process && is_up);
        let leader = leader_of(partition, world).filter(|_| is_up);
        if std::mem::take(&mut self.is_waiting)
            || self.connection.map(|(_, broker)| broker) != leader
        {
            self.disconnect(world);
        }
        let Some(leader) = leader else {
            self.deadline =
                world.now().plus(if is_up { RETRY_BACKOFF } else { Duration::from_millis(1) });
            return;
        };
        let (number, _) = *self
            .connection
            .get_or_insert_with(|| (world.connect(process, leader.process()), leader));
        let request: Request = match (self.identity, &self.batch) {
            (None, _) => InitProducerIdRequest {
                transactional_id: None,
                timeout: REQUEST_TIMEOUT,
                present: None,
            }
            .into(),
            (Some(_), Some(batch)) => batch.request.clone().into(),
            (Some(identity), None) => {
                let (request, records) = self.next_batch(partition, identity, world);
                let sends = recording.record_sends(&request, number, process, leader, world);
                self.batch = Some(Batch { request: request.clone(), records, sends });
                request.into()
            }
        };
        world.send_on(number, CorrelationId(0), request);
        (self.is_waiting, self.deadline) = (true, world.now().plus(REQUEST_TIMEOUT));
    }

    fn next_batch(
        &mut self,
        partition: TopicPartition,
        identity: ProducerIdentity,
        world: &World,
    ) -> (ProduceRequest, Vec<usize>) {
        let (now, mut records) = (world.wall_time(None), Vec::new());
        let mut builder = BatchBuilder::new(now);
        while let Some((index, InputRecord { key, value, headers, .. })) = self.queue.front() {
            if !builder.is_empty()
                && builder.size_with(now, key.as_deref(), value.as_deref(), headers) > BATCH_BYTES
            {
                break;
            }
            builder.append(now, key.as_deref(), value.as_deref(), headers);
            records.push(*index);
            self.queue.pop_front();
        }
        let producer = ProducerFacts {
            id: identity.id,
            epoch: identity.epoch,
            base_sequence: Sequence(self.sequence),
        };
        self.sequence += builder.count();
        let batch: Bytes = stamp_producer(&builder.build(), producer, false);
        let partitions = vec![ProducePartition { partition, batch }];
        let request = ProduceRequest {
            transactional_id: None,
            adds_own_partitions: false,
            acks: Acks::All,
            timeout: REQUEST_TIMEOUT,
            partitions,
        };
        (request, records)
    }
}

/// Returns the partition's leader according to the newest metadata, if that broker accepts
/// connections.
fn leader_of(partition: TopicPartition, world: &World) -> Option<BrokerId> {
    let images =
        world.processes().filter_map(|(server, _)| Some(world.node(server)?.broker()?.image()));
    let leader = images.max_by_key(|image| image.end())?.partition(partition)?.leader?;
    (world.reachability(leader.process()) == Reachable::Yes).then_some(leader)
}
