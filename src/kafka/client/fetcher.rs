//! Builds a consumer's Fetch requests and decodes the responses into buffered records.
//!
//! Decoding skips control batches. With `read_committed`, decoding also skips the records of
//! aborted transactions.
//!
//! Invariant: the buffer contains each visible record at or after the position exactly once, in
//! offset order.
//!
//! Source: Kafka's `FetchCollector` and `CompletedFetch`.
//!
//! Kafka differs: Kafka's consumer decodes batches during a poll, whereas the simulator decodes
//! them when the response arrives.

use std::collections::VecDeque;
use tribunal_model::sorted::{SortedMap, SortedSet};

use bytes::Bytes;

use super::position::{AssignedPartition, Buffer, FetchState, RecordBody};
use super::setup::ConsumerSetup;
use tribunal_model::config::Switch;
use tribunal_model::context::Context;
use tribunal_model::error::{ErrorCode, StorageError};
use tribunal_model::event::{PollFacts, ReadRecord};
use tribunal_model::ids::{BrokerId, LeaderEpoch, Offset, ProducerId, TopicPartition};
use tribunal_model::protocol::{FetchPartition, FetchRequest, FetchedPartition, LeaderIdAndEpoch};
use tribunal_model::record::{BatchHeader, decompress_batch, digest, each_record, verify};
use tribunal_model::time::CausalContext;

/// A partition in a Fetch request.
#[derive(Clone, Copy, Debug)]
pub(super) struct RequestedPartition {
    /// The consumer's local ID for the partition.
    pub(super) number: u32,
    pub(super) partition: TopicPartition,
    /// The fetch offset.
    pub(super) fetch_offset: Offset,
}

/// Builds the Fetch request for all partitions that the consumer reads from `broker`, starting with
/// the partition whose local ID is `first`. Replaces the contents of `requested` with those
/// partitions.
///
/// # Panics
///
/// Panics if the broker has no fetchable partition. The caller must first check that at least one
/// partition can be fetched from the broker.
pub(super) fn request(
    assigned: &SortedMap<u32, AssignedPartition>,
    first: u32,
    broker: BrokerId,
    setup: &ConsumerSetup,
    requested: &mut Vec<RequestedPartition>,
    cx: &mut Context<'_>,
) -> FetchRequest {
    let now = cx.mono();
    let mut partitions = cx.fetch_request_list();
    requested.clear();
    let config = &setup.config;
    let sends_epoch = setup.variants.position_validation == Switch::On;
    for (number, assigned) in assigned.range(first..).chain(assigned.range(..first)) {
        let (FetchState::Fetching(position), Some(partition)) =
            (assigned.state, assigned.partition)
        else {
            continue;
        };
        if !assigned.is_fetchable() {
            continue;
        }
        let is_on_broker =
            |source: &LeaderIdAndEpoch| source.leader == broker && assigned.retry_at.is_none();
        let Some(leader) = assigned.source(now).filter(is_on_broker) else { continue };
        requested.push(RequestedPartition {
            number: *number,
            partition,
            fetch_offset: position.offset,
        });
        partitions.push(FetchPartition {
            partition,
            // The broker rejects the request if its leader epoch differs, because either the broker
            // or the consumer then has stale metadata (KIP-320).
            current_leader_epoch: Some(leader.epoch).filter(|_| sends_epoch),
            fetch_offset: position.offset,
            // Only followers set `last_fetched_epoch`, which the leader uses to detect log
            // divergence (KIP-595). A consumer validates its position with OffsetForLeaderEpoch
            // instead.
            last_fetched_epoch: None,
            log_start_offset: Offset::ZERO,
            partition_max_bytes: config.max_partition_fetch_bytes,
        });
    }
    assert!(!requested.is_empty(), "the broker has at least one fetchable partition");
    FetchRequest {
        rack: config.client_rack.clone(),
        isolation: config.isolation_level,
        replica: None,
        max_wait: config.fetch_max_wait,
        min_bytes: config.fetch_min_bytes,
        max_bytes: config.fetch_max_bytes,
        partitions,
    }
}

/// Options for decoding Fetch responses.
#[derive(Clone, Copy, Debug)]
pub(super) struct DecodingRules {
    /// Whether to verify batch checksums (`check.crcs`).
    pub(super) check_crcs: bool,
    /// Whether the application needs record values and headers.
    pub(super) keeps_values: bool,
}

/// Decodes the fetched records of one partition, starting at offset `fetch_offset` and stopping at
/// the first corrupt batch. Returns `None` if the response contains no batches.
pub(super) fn read(
    fetch_offset: Offset,
    fetched: &FetchedPartition,
    arrival: CausalContext,
    rules: DecodingRules,
) -> Option<Buffer> {
    let (mut records, mut bodies) = (Vec::new(), Vec::new());
    let mut end = None;
    let mut is_corrupt = false;
    let mut aborted = AbortedTransactions {
        upcoming: fetched.aborted.iter().copied().collect(),
        open: SortedSet::new(),
    };
    for bytes in &fetched.batches {
        match read_batch(bytes, fetch_offset, rules, &mut aborted, &mut records, &mut bodies) {
            Ok(read) => end = Some(read),
            Err(_) => {
                is_corrupt = true;
                break;
            }
        }
    }
    // The leader returns whole batches, so a batch can end before the position.
    let end = end.map(|(last, epoch)| (last.next().max(fetch_offset), epoch));
    let (records, bodies) = (VecDeque::from(records), VecDeque::from(bodies));
    // If the first batch is corrupt, return an empty buffer so that the error is still reported.
    let end = end.or(is_corrupt.then_some((fetch_offset, LeaderEpoch::ZERO)))?;
    Some(Buffer {
        partition: fetched.partition,
        records,
        bodies,
        end,
        high_watermark: fetched.high_watermark,
        is_corrupt,
        arrival,
    })
}

/// Adds the records of a Fetch response to `poll` and advances its position, as a consumer would.
/// Returns CORRUPT_MESSAGE if a corrupt batch follows those records.
pub fn decode_fetched(fetched: &FetchedPartition, poll: &mut PollFacts) -> Result<(), ErrorCode> {
    poll.high_watermark = fetched.high_watermark;
    let rules = DecodingRules { check_crcs: true, keeps_values: false };
    let Some(buffer) = read(poll.position, fetched, CausalContext::NONE, rules) else {
        return Ok(());
    };
    poll.records.extend(buffer.records);
    poll.position = buffer.end.0;
    if buffer.is_corrupt { Err(ErrorCode::CorruptMessage) } else { Ok(()) }
}

/// Tracks the aborted transactions in a Fetch response for a `read_committed` consumer.
///
/// Source: Kafka's `CompletedFetch.consumeAbortedTransactionsUpTo`.
struct AbortedTransactions {
    /// The aborted transactions that the decoder has not reached yet, sorted by first offset.
    upcoming: VecDeque<(ProducerId, Offset)>,
    /// The producers whose records at the current offset belong to an aborted transaction.
    open: SortedSet<ProducerId>,
}

impl AbortedTransactions {
    /// Returns whether the batch must be hidden from the application. The caller must pass every
    /// batch to this method, in offset order.
    fn should_skip(&mut self, header: &BatchHeader) -> bool {
        while let Some((producer, _)) =
            self.upcoming.pop_front_if(|(_, first)| *first <= header.last_offset())
        {
            self.open.insert(producer);
        }
        let Some(producer) = header.producer_id else { return false };
        // A control batch ends the producer's transaction. If the producer's next transaction was
        // also aborted, that transaction has a separate entry in the list of aborted transactions.
        if header.attributes.is_control() {
            self.open.remove(&producer)
        } else {
            self.open.contains(&producer)
        }
    }
}

/// Decodes one batch and appends its records at or after offset `fetch_offset`. Returns the batch's
/// last offset and leader epoch.
fn read_batch(
    bytes: &Bytes,
    fetch_offset: Offset,
    rules: DecodingRules,
    aborted: &mut AbortedTransactions,
    records: &mut Vec<ReadRecord>,
    bodies: &mut Vec<RecordBody>,
) -> Result<(Offset, LeaderEpoch), StorageError> {
    let header = if rules.check_crcs { verify(bytes)? } else { BatchHeader::parse(bytes)? };
    let leader_epoch = header.leader_epoch.unwrap_or_default();
    let is_hidden = aborted.should_skip(&header);
    if !header.attributes.is_control() && !is_hidden {
        let bytes = &*decompress_batch(&header, bytes)?;
        each_record(&header, bytes, |raw| {
            // The leader returns whole batches, so the first batch can start before the position.
            if raw.offset >= fetch_offset {
                records.push(ReadRecord {
                    offset: raw.offset,
                    leader_epoch,
                    timestamp: raw.timestamp,
                    key: raw.key.map(|key| bytes.slice_ref(key)),
                    digest: digest(raw.key, raw.value),
                });
                if rules.keeps_values {
                    let to_bytes = |part: &[u8]| bytes.slice_ref(part);
                    let headers = raw
                        .headers()
                        .map(|(key, value)| (to_bytes(key), value.map(to_bytes)))
                        .collect();
                    bodies.push(RecordBody {
                        value: raw.value.map(to_bytes),
                        headers,
                        timestamp_type: header.attributes.timestamp_type(),
                    });
                }
            }
            Ok(())
        })?;
    }
    Ok((header.last_offset(), leader_epoch))
}
