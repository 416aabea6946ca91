//! Produce (API 0). A Produce request carries no leader epoch, so leader epoch fencing does not
//! apply to it.

use super::rejection::error_responses;
use crate::event::canonical::{Field, put_flagged, record_fields, take_flagged};
use bytes::Bytes;

use crate::error::{ErrorCode, StorageError};
use crate::event::{Acks, TransactionalId};
use crate::ids::{Offset, TopicPartition};
use crate::time::{Duration, Timestamp};

use super::LeaderIdAndEpoch;
use super::describe::describes;

#[derive(Clone, Debug, PartialEq)]
pub struct ProduceRequest {
    /// The transactional id, if the producer is transactional.
    pub transactional_id: Option<TransactionalId>,
    /// Whether the client adds partitions to its transaction itself, as all clients did before
    /// KIP-890. When this flag is set, the leader never adds partitions on the client's behalf.
    pub adds_own_partitions: bool,
    /// The acknowledgments that the leader waits for before responding. With [`Acks::None`], the
    /// leader sends no response.
    pub acks: Acks,
    /// The maximum time that the leader waits for the in-sync replicas (`request.timeout.ms`).
    pub timeout: Duration,
    /// The batches to append, with at most one batch per partition.
    pub partitions: Vec<ProducePartition>,
}

#[derive(Clone, Debug, PartialEq)]
pub struct ProducePartition {
    pub partition: TopicPartition,
    /// A v2 record batch. The leader assigns the batch's base offset and leader epoch.
    pub batch: Bytes,
}

#[derive(Clone, Debug, PartialEq)]
pub struct ProduceResponse {
    /// The result for each partition, in request order.
    pub partitions: Vec<ProducedPartition>,
}

#[derive(Clone, Debug, PartialEq)]
pub struct ProducedPartition {
    pub partition: TopicPartition,
    /// The offset of the batch's first record.
    pub result: Result<Offset, ErrorCode>,
    /// The timestamp that the leader assigned, if the topic uses LogAppendTime.
    pub log_append_time: Option<Timestamp>,
    pub log_start_offset: Offset,
    /// The current leader, if it is known and the error is NOT_LEADER_OR_FOLLOWER (KIP-951).
    pub current_leader: Option<LeaderIdAndEpoch>,
}

describes! {
    ProduceRequest: |request| {
        partition: request.partitions.first().map(|item| item.partition),
        batches: u16::try_from(request.partitions.len()).unwrap_or(u16::MAX),
    },
    ProduceResponse: |response| {
        partition: response.partitions.first().map(|item| item.partition),
        offset: response.partitions.first().and_then(|item| item.result.ok()),
        error: response.partitions.iter().find_map(|item| item.result.err()),
    },
}

error_responses! {
    // A Produce response has no top-level error field, so every partition gets the error.
    ProduceRequest(timeout): |request, code| {
        let refused = request.partitions.iter().map(|item| ProducedPartition {
            partition: item.partition,
            result: Err(code),
            log_append_time: None,
            log_start_offset: Offset::ZERO,
            current_leader: None,
        });
        ProduceResponse { partitions: refused.collect() }
    },
}

impl Field for ProduceRequest {
    fn put(&self, out: &mut Vec<u8>) {
        put_flagged(&self.transactional_id, self.adds_own_partitions, out);
        self.acks.put(out);
        self.timeout.put(out);
        self.partitions.put(out);
    }
    fn take(input: &mut &[u8]) -> Result<Self, StorageError> {
        let (transactional_id, adds_own_partitions) = take_flagged(input)?;
        let (acks, timeout, partitions) =
            (Field::take(input)?, Field::take(input)?, Field::take(input)?);
        Ok(Self { transactional_id, adds_own_partitions, acks, timeout, partitions })
    }
}
record_fields!(ProducePartition { partition, batch });
