//! Chooses the partition for a record. A partition specified by the application takes precedence.
//! Otherwise, a keyed record is partitioned by the murmur2 hash of its key, and a record without a
//! key goes to the current sticky partition.
//!
//! The producer stays on the sticky partition until it has appended `batch.size` bytes. The
//! producer then picks a new partition at random, favoring partitions with shorter queues. To avoid
//! leaving a half-full batch behind, the switch is delayed until the current batch is full or the
//! partition has received twice `batch.size` bytes (KAFKA-14156). Before Kafka 3.3, the producer
//! switched partitions with every batch.
//!
//! librdkafka's partitioners, such as `consistent_random`, switch by time instead. They pick a new
//! partition uniformly at random after `sticky.partitioning.linger.ms`, or as soon as the sticky
//! partition has no leader.
//!
//! Invariant: for a given key and partition count, the producer chooses the same partition as a
//! real Kafka client with the same partitioner.
//!
//! Source: Kafka's `BuiltInPartitioner`, `RoundRobinPartitioner` and `Utils.murmur2`; KIP-480,
//! KIP-794.
//!
//! This module does not model `partitioner.ignore.keys` or rack awareness.

use tribunal_model::choice::{ChoiceKind, Distribution, Subject};
use tribunal_model::config::{Partitioner, StickyPartitioner};
use tribunal_model::context::Context;
use tribunal_model::ids::PartitionIndex;
use tribunal_model::time::{Duration, Instant};

const MURMUR2_SEED: u32 = 0x9747_b28c;
const MURMUR2_FACTOR: u32 = 0x5bd1_e995;
const MURMUR2_SHIFT: u32 = 24;

/// Computes Kafka's 32-bit murmur2 hash of a key. The result is unsigned, whereas Java returns a
/// signed `int`.
#[must_use]
pub fn murmur2(key: &[u8]) -> u32 {
    // Java stores the key length in an `int`, so a real key never overflows this conversion.
    let length = u32::try_from(key.len()).unwrap_or(u32::MAX);
    let mut hash = MURMUR2_SEED ^ length;
    let mut words = key.chunks_exact(4);
    for word in &mut words {
        let word = <[u8; 4]>::try_from(word).map_or(0, u32::from_le_bytes);
        let word = word.wrapping_mul(MURMUR2_FACTOR);
        let word = (word ^ (word >> MURMUR2_SHIFT)).wrapping_mul(MURMUR2_FACTOR);
        hash = hash.wrapping_mul(MURMUR2_FACTOR) ^ word;
    }
    let tail = words.remainder();
    for (index, byte) in tail.iter().enumerate().rev() {
        hash ^= u32::from(*byte) << (8 * index);
    }
    if !tail.is_empty() {
        hash = hash.wrapping_mul(MURMUR2_FACTOR);
    }
    hash = (hash ^ (hash >> 13)).wrapping_mul(MURMUR2_FACTOR);
    hash ^ (hash >> 15)
}

// ANCHOR: partition-of-key
/// Returns the partition for a key. As in Java, the hash is made positive by masking its sign bit,
/// because negation could overflow.
///
/// # Panics
///
/// Panics if `partitions` is 0.
#[must_use]
pub fn partition_of_key(key: &[u8], partitions: u32) -> PartitionIndex {
    assert!(partitions > 0, "a topic has at least one partition");
    PartitionIndex((murmur2(key) & 0x7fff_ffff) % partitions)
}
// ANCHOR_END: partition-of-key

/// Computes the CRC32 of a key, which librdkafka's default partitioner uses.
#[must_use]
pub fn crc32(key: &[u8]) -> u32 {
    let shift_bit = |crc: u32| (crc >> 1) ^ (0xedb8_8320 & 0_u32.wrapping_sub(crc & 1));
    !key.iter()
        .fold(u32::MAX, |crc, byte| (0..8).fold(crc ^ u32::from(*byte), |crc, _| shift_bit(crc)))
}

/// Computes the FNV-1a hash of a key and takes its absolute value, as Sarama does.
#[must_use]
pub fn fnv1a(key: &[u8]) -> u32 {
    key.iter()
        .fold(0x811c_9dc5_u32, |hash, byte| (hash ^ u32::from(*byte)).wrapping_mul(0x0100_0193))
        .cast_signed()
        .unsigned_abs()
}

/// Returns the hash that determines a record's partition, or `None` if the partitioner does not use
/// the key.
fn hash(rule: Partitioner, key: Option<&[u8]>) -> Option<u32> {
    let java = |key: &[u8]| murmur2(key) & 0x7fff_ffff;
    match rule {
        Partitioner::Default | Partitioner::Murmur2Random => key.map(java),
        Partitioner::Murmur2 => Some(java(key.unwrap_or_default())),
        Partitioner::ConsistentRandom => key.filter(|key| !key.is_empty()).map(crc32),
        Partitioner::Consistent => Some(crc32(key.unwrap_or_default())),
        Partitioner::Fnv1aRandom => key.map(fnv1a),
        Partitioner::Fnv1a => Some(fnv1a(key.unwrap_or_default())),
        Partitioner::RoundRobin | Partitioner::Random => None,
    }
}

/// A candidate partition for a record without a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct CandidatePartition {
    pub(super) partition: PartitionIndex,
    /// The number of batches in the partition's queue.
    pub(super) queued: u64,
}

/// Chooses partitions for the records of one producer.
#[derive(Clone, Debug)]
pub(super) struct PartitionChooser {
    rule: Partitioner,
    stickiness: StickyPartitioner,
    sticky_limit: u64,
    sticky: Option<PartitionIndex>,
    /// The time at which the sticky partition was picked.
    picked_at: Instant,
    last: Option<PartitionIndex>,
    appended_bytes: u64,
    round_robin_counter: u64,
}

impl PartitionChooser {
    /// Creates a partition chooser that switches the sticky partition after `batch_size` bytes.
    pub(super) fn new(rule: Partitioner, stickiness: StickyPartitioner, batch_size: u32) -> Self {
        Self {
            rule,
            stickiness,
            sticky_limit: u64::from(batch_size.max(1)),
            sticky: None,
            picked_at: Instant::ZERO,
            last: None,
            appended_bytes: 0,
            round_robin_counter: 0,
        }
    }

    /// Returns the current sticky partition, which receives records without a key.
    pub(super) fn sticky(&self) -> Option<PartitionIndex> {
        self.sticky
    }

    fn switches_by_time(&self) -> bool {
        !matches!(self.rule, Partitioner::Default | Partitioner::RoundRobin)
    }

    /// Under librdkafka's rules, clears the sticky partition if it was picked at least `linger`
    /// ago.
    pub(super) fn expire(&mut self, linger: Duration, now: Instant) {
        if self.switches_by_time() && now.since(self.picked_at) >= linger {
            self.sticky = None;
        }
    }

    /// Called when the next record would start a new batch in the sticky partition. Clears the
    /// sticky partition if it is time to switch to another partition.
    pub(super) fn on_new_batch(&mut self) {
        let has_reached_limit = match self.stickiness {
            StickyPartitioner::PerBatch => true,
            StickyPartitioner::PerBytes => self.appended_bytes >= self.sticky_limit,
        };
        if has_reached_limit && !self.switches_by_time() {
            self.sticky = None;
        }
    }

    /// Returns whether the given key determines the partition.
    pub(super) fn uses_key(&self, key: Option<&[u8]>) -> bool {
        hash(self.rule, key).is_some()
    }

    /// Returns whether [`PartitionChooser::choose_partition`] needs the candidate list for a record
    /// with the given key.
    pub(super) fn needs_candidates(&self, key: Option<&[u8]>) -> bool {
        self.rule == Partitioner::RoundRobin || (!self.uses_key(key) && self.sticky.is_none())
    }

    /// Chooses the partition for a record. `candidates` lists the partitions that have a leader, or
    /// all partitions if none has a leader. `candidates` may be empty if
    /// [`PartitionChooser::needs_candidates`] returned `false`.
    pub(super) fn choose_partition(
        &mut self,
        key: Option<&[u8]>,
        partitions: u32,
        candidates: &[CandidatePartition],
        cx: &mut Context<'_>,
    ) -> PartitionIndex {
        if let Some(hash) = hash(self.rule, key) {
            return PartitionIndex(hash % partitions);
        }
        match (self.rule, self.sticky) {
            (Partitioner::RoundRobin, _) => {
                let round_robin_counter = self.round_robin_counter;
                self.round_robin_counter += 1;
                let index = usize::try_from(round_robin_counter % candidates.len().max(1) as u64)
                    .unwrap_or(0);
                candidates.get(index).expect("a topic has at least one partition").partition
            }
            (_, Some(sticky)) => sticky,
            (_, None) => {
                let chosen = self.choose(candidates, cx);
                self.sticky = Some(chosen);
                self.last = Some(chosen);
                self.picked_at = cx.mono();
                self.appended_bytes = 0;
                chosen
            }
        }
    }

    /// Counts the bytes appended to the sticky partition. The producer switches partitions once the
    /// sticky partition has received `batch.size` bytes and its last batch is full. Once the
    /// partition has received 2 × `batch.size` bytes, the producer switches partitions even if the
    /// last batch is not full.
    pub(super) fn record_append(
        &mut self,
        partition: PartitionIndex,
        bytes: u64,
        is_batch_full: bool,
    ) {
        if self.sticky != Some(partition)
            || self.stickiness == StickyPartitioner::PerBatch
            || self.switches_by_time()
        {
            return;
        }
        self.appended_bytes += bytes;
        let limit = self.sticky_limit;
        // A half-full batch would have to wait for `linger.ms`, and switching early would reduce
        // the size of all batches (KAFKA-14156).
        if (self.appended_bytes >= limit && is_batch_full) || self.appended_bytes >= limit * 2 {
            self.sticky = None;
        }
    }

    /// Picks a new sticky partition. Since KIP-794, partitions with longer queues are less likely
    /// to be picked. If randomness is disabled, the partitions are picked in rotation.
    fn choose(&self, candidates: &[CandidatePartition], cx: &mut Context<'_>) -> PartitionIndex {
        // Before KIP-794, the producer always switched to a different partition if one was
        // available. Since KIP-794, the producer may pick the same partition again.
        let others =
            candidates.iter().copied().filter(|candidate| Some(candidate.partition) != self.last);
        let others: Vec<_> =
            others.filter(|_| self.stickiness == StickyPartitioner::PerBatch).collect();
        let candidates = if others.is_empty() { candidates } else { &others };
        let longest = candidates.iter().map(|candidate| candidate.queued).max().unwrap_or(0);
        let weight = |candidate: &CandidatePartition| match self.stickiness {
            _ if self.switches_by_time() => 1,
            // The old partitioner ignored queue lengths, so it picked a slow broker as often as any
            // other broker (`StickyPartitionCache.nextPartition`).
            StickyPartitioner::PerBatch => 1,
            StickyPartitioner::PerBytes => longest + 1 - candidate.queued,
        };
        let total: u64 = candidates.iter().map(weight).sum();
        let weight_through_last: u64 = candidates
            .iter()
            .take_while(|candidate| Some(candidate.partition) <= self.last)
            .map(weight)
            .sum();
        let default_choice = if weight_through_last < total { weight_through_last } else { 0 };
        let distribution =
            Distribution::Range { low: 0, high: total.saturating_sub(1), quiet: default_choice };
        let mut sample = cx.choose(
            ChoiceKind::StickyPartition,
            Subject::for_process(cx.process()),
            distribution,
        );
        for candidate in candidates {
            let weight = weight(candidate);
            if sample < weight {
                return candidate.partition;
            }
            sample -= weight;
        }
        unreachable!("a topic has at least one partition, and the random value is in range")
    }
}
