//! Named randomness: every nondeterministic decision in a run is a *choice*, identified by its kind
//! and subject.
//!
//! Random values come from a ChaCha8 generator that is keyed by the seed. The kind and subject of a
//! choice select a ChaCha8 stream. Each occurrence of the choice reads a separate block of that
//! stream. Adding a fault or an event therefore does not change the values of unrelated choices.
//! The generator's only state is one occurrence counter per (kind, subject) pair.
//!
//! Invariant: the value of a choice depends only on the seed, the choice's kind, subject,
//! occurrence number and distribution, and the pinned choices.
//!
//! State machines make choices through [`crate::context::Context::choose`].

use crate::sorted::{SortedMap, SortedSet};
use std::sync::Arc;

use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::{Rng, SeedableRng};
use xxhash_rust::xxh64::xxh64;

use crate::ids::ProcessId;

macro_rules! kinds {
    ($($(#[doc = $doc:literal])+ $number:literal $kind:ident = $name:literal),* $(,)?) => {
        /// The kind of decision that a random choice makes. The numeric discriminants identify the
        /// random streams and must never change.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        #[repr(u16)]
        pub enum ChoiceKind { $($(#[doc = $doc])+ $kind = $number),* }

        impl ChoiceKind {
            /// All choice kinds, in numeric order.
            pub const ALL: &[Self] = &[$(Self::$kind),*];

            /// Returns the name used in `--choose` and `[[choices]]`.
            #[must_use]
            pub fn name(self) -> &'static str {
                match self { $(Self::$kind => $name),* }
            }
        }
    };
}

kinds! {
    /// The network latency of a message, in µs.
    1 Latency = "latency",
    /// Whether a message is lost. A lost message also blocks later traffic in the same direction on
    /// its connection.
    2 Loss = "loss",
    /// Whether a request is delivered a second time, on another connection.
    3 Duplicate = "duplicate",
    /// The extra delay added to a message, in µs.
    4 Delay = "delay",
    /// The order of two entries in the simulator's event queue that have the same time and priority
    /// class.
    5 Tie = "tie",
    /// Whether the peers of a crashed process see a connection reset (1) or receive no notification
    /// (0).
    6 Reset = "reset",
    /// The number of unsynced bytes in a file that survive a power failure.
    7 SurvivingBytes = "surviving-bytes",
    /// Whether an unsynced directory entry survives a power failure.
    8 SurvivingEntry = "surviving-entry",
    /// The latency of a disk operation, in µs.
    9 DiskLatency = "disk-latency",
    /// The time that a client or broker waits before retrying, in µs.
    10 Backoff = "backoff",
    /// The time at which a random fault is injected.
    11 FaultTime = "fault-time",
    /// The process that a random fault targets.
    12 FaultTarget = "fault-target",
    /// The kind of random fault to inject.
    13 FaultKind = "fault-kind",
    /// The duration or severity of a random fault.
    14 FaultSpan = "fault-span",
    /// The last side effect that a process completes before it crashes partway through an input.
    15 CrashPoint = "crash-point",
    /// The key of the next record in a generated workload.
    16 WorkloadKey = "workload-key",
    /// The send time of the next record in a generated workload, in µs.
    17 WorkloadTime = "workload-time",
    /// The next partition that the sticky partitioner uses for records without a key.
    18 StickyPartition = "sticky-partition",
    /// The bootstrap broker that a client contacts first.
    19 Bootstrap = "bootstrap",
    /// The broker at which the controller starts placing a topic's replicas.
    20 Placement = "placement",
    /// Election timeouts and other jitter in the metadata quorum, in µs.
    21 QuorumJitter = "quorum-jitter",
    /// The initial offset and drift of a process's clock.
    22 Clock = "clock",
    /// The unsynced sector that is lost in a power failure while the surrounding data survives.
    23 TornSector = "torn-sector",
    /// The random value that determines the details of a disk fault: which bit flips, where a write
    /// lands, or how much of a write completes.
    24 DiskFault = "disk-fault",
    /// Whether the next record in a generated workload is a tombstone. The choice yields a number
    /// from 1 to 1,000, and a low number makes the record a tombstone.
    25 WorkloadTombstone = "workload-tombstone",
    /// The CreateTime skew of the next record in a generated workload, in µs above the minimum
    /// skew.
    26 WorkloadTimestamp = "workload-timestamp",
}

/// The subject of a random choice, such as a process or a network link, encoded as small, stable
/// numbers. Unused fields are 0.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Subject {
    /// The main process that the choice concerns, usually the sender of a message.
    pub who: u32,
    /// The second process that the choice concerns, usually the receiver of a message.
    pub whom: u32,
    /// A value that distinguishes otherwise identical subjects, such as an API key, a partition or
    /// a fault's index in the scenario file.
    pub what: u64,
}

impl Subject {
    /// Returns the subject of a choice that concerns a single process.
    #[must_use]
    #[inline]
    pub fn for_process(process: ProcessId) -> Self {
        Self { who: Self::number(process), ..Self::default() }
    }

    /// Returns the subject of a choice that concerns the link between two processes, in one
    /// direction. The `detail` parameter (for example, an API key) distinguishes between choices on
    /// the same link.
    #[must_use]
    #[inline]
    pub fn link(from: ProcessId, to: ProcessId, detail: u64) -> Self {
        Self { who: Self::number(from), whom: Self::number(to), what: detail }
    }

    /// Returns the subject of a choice that concerns a message in flight. The API key and the
    /// response flag distinguish the message from other traffic on the link.
    #[must_use]
    #[inline]
    pub fn message(from: ProcessId, to: ProcessId, api: u8, is_response: bool) -> Self {
        Self::link(from, to, u64::from(api) * 2 + u64::from(is_response))
    }

    /// Returns a copy of this subject with a different value in the `detail` field.
    #[must_use]
    pub fn with_detail(self, detail: u64) -> Self {
        Self { what: detail, ..self }
    }

    /// Encodes a process id as a stable number.
    #[must_use]
    #[inline]
    pub fn number(process: ProcessId) -> u32 {
        process.packed()
    }
}

/// The distribution of a random choice, including the default (`quiet`) value that is used when
/// randomness is disabled.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Distribution {
    /// A uniformly distributed number in `low..=high`, or `quiet` when randomness is disabled.
    Range {
        /// The minimum value.
        low: u64,
        /// The maximum value.
        high: u64,
        /// The value used when randomness is disabled.
        quiet: u64,
    },
    /// Yields 1 with a probability of `ppm` parts per million, and 0 otherwise. When randomness is
    /// disabled, the value is 0 unless the probability is 100%.
    Chance {
        /// The probability in parts per million.
        ppm: u32,
    },
}

/// A probability of 100%, in parts per million.
const CERTAIN_PPM: u32 = 1_000_000;

/// The source of randomness for choices.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Randomness {
    /// Values are derived from the seed.
    Seeded,
    /// Randomness is disabled (`randomness = "none"`). Every choice that is not pinned takes the
    /// fixed default value of its distribution.
    None,
}

/// A pinned choice, which fixes the value of the `nth` occurrence (counting from 0) to `answer`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Pin {
    /// The kind of choice.
    pub kind: ChoiceKind,
    /// The subject of the choice.
    pub subject: Subject,
    /// The zero-based index of the occurrence.
    pub nth: u32,
    /// The pinned value, which is clamped to the choice's range when it is used.
    pub answer: u64,
}

/// The number of [`Counters`] tables. All choices of one process are in the same table.
const COUNTER_TABLES: usize = 61;

/// A hash table of occurrence counters, with linear probing.
#[derive(Clone, Debug, Default)]
struct Counters {
    /// Indexes into `counters`, or `usize::MAX` for a free bucket. The length is a power of two,
    /// and at least half of the buckets are free.
    buckets: Vec<usize>,
    counters: Vec<Counter>,
}

impl Counters {
    /// Returns `Ok` with the index of a counter, or `Err` with the free bucket for that counter.
    #[inline]
    fn find(&self, kind: ChoiceKind, subject: Subject) -> Result<usize, usize> {
        let link = u64::from(subject.who) << 32 | u64::from(subject.whom) << 12;
        let hash =
            (link ^ subject.what.rotate_left(5) ^ kind as u64).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        let mut bucket = usize::try_from(hash >> 40).unwrap_or(0);
        loop {
            bucket &= self.buckets.len().wrapping_sub(1);
            let index = *self.buckets.get(bucket).ok_or(bucket)?;
            let counter = self.counters.get(index).ok_or(bucket)?;
            if counter.subject == subject && counter.kind == kind {
                return Ok(index);
            }
            bucket += 1;
        }
    }

    fn get_or_insert(&mut self, kind: ChoiceKind, subject: Subject) -> &mut Counter {
        let index = self.find(kind, subject).unwrap_or_else(|_| self.insert(kind, subject));
        self.counters.get_mut(index).expect("the counter was just found or inserted")
    }

    /// Adds a counter and returns its index.
    #[cold]
    fn insert(&mut self, kind: ChoiceKind, subject: Subject) -> usize {
        let (new, stream) = (self.counters.len(), stream_of(kind, subject));
        self.counters.push(Counter {
            kind,
            subject,
            stream,
            next: 0,
            cached: [0; 4],
            cached_block: 0,
        });
        let is_full = self.buckets.len() < 2 * self.counters.len();
        if is_full {
            self.buckets = vec![usize::MAX; (4 * self.counters.len()).next_power_of_two()];
        }
        for (index, counter) in self.counters.iter().enumerate().skip(if is_full { 0 } else { new })
        {
            let free = self.find(counter.kind, counter.subject).err();
            *free.and_then(|free| self.buckets.get_mut(free)).expect("each counter is unique") =
                index;
        }
        new
    }
}

/// The occurrence count of a choice, plus cached random values. The generator produces four values
/// at a time.
#[derive(Clone, Copy, Debug)]
struct Counter {
    kind: ChoiceKind,
    subject: Subject,
    stream: u64,
    next: u32,
    /// The random values for four consecutive occurrences, starting at a multiple of four.
    cached: [u64; 4],
    /// The one-based index of the cached group of four random values, or 0 if nothing is cached.
    cached_block: u32,
}

impl Counter {
    fn generate(&mut self, key: &[u8; 32], nth: u32) -> u64 {
        let cached_block = nth / 4 + 1;
        if self.cached_block != cached_block {
            (self.cached, self.cached_block) =
                (generate_block(key, self.stream, nth - nth % 4), cached_block);
        }
        self.cached
            .get(nth as usize % 4)
            .copied()
            .expect("an index modulo 4 is in bounds for 4 elements")
    }
}

/// The random state of one run: the seed, the occurrence counters and the pinned choices.
#[derive(Clone, Debug)]
#[doc(hidden)]
pub struct Choices {
    key: [u8; 32],
    randomness: Randomness,
    counters: Vec<Option<Arc<Counters>>>,
    pins: Arc<SortedMap<(ChoiceKind, Subject, u32), u64>>,
    used_pins: SortedSet<(ChoiceKind, Subject, u32)>,
}

impl Choices {
    /// Creates the random state for `seed` with the given pinned choices.
    #[must_use]
    pub fn new(seed: u64, randomness: Randomness, pins: &[Pin]) -> Self {
        let mut key = [0; 32];
        key[..8].copy_from_slice(&seed.to_le_bytes());
        let pins = pins.iter().map(|pin| ((pin.kind, pin.subject, pin.nth), pin.answer)).collect();
        Self {
            key,
            randomness,
            counters: vec![None; COUNTER_TABLES],
            pins: Arc::new(pins),
            used_pins: SortedSet::new(),
        }
    }

    /// Switches to a different seed for all later choices. Pinned choices are unaffected.
    pub fn reseed(&mut self, seed: u64) {
        self.key[..8].copy_from_slice(&seed.to_le_bytes());
        self.randomness = Randomness::Seeded;
        for table in self.counters.iter_mut().flatten() {
            // Discard the cached values, which came from the old seed.
            Arc::make_mut(table).counters.iter_mut().for_each(|counter| counter.cached_block = 0);
        }
    }

    /// Returns the value of a named random choice and increments its occurrence count.
    #[inline]
    pub fn choose(
        &mut self,
        kind: ChoiceKind,
        subject: Subject,
        distribution: Distribution,
    ) -> u64 {
        self.choose_counted(kind, subject, distribution).0
    }

    /// Like [`Self::choose`], but also returns the number of earlier choices with this kind and
    /// subject.
    pub fn choose_counted(
        &mut self,
        kind: ChoiceKind,
        subject: Subject,
        distribution: Distribution,
    ) -> (u64, u32) {
        // Each table is behind an `Arc`, so cloning the simulation copies only pointers.
        let table = self
            .counters
            .get_mut(subject.who as usize % COUNTER_TABLES)
            .expect("a remainder is smaller than the divisor");
        let counter = Arc::make_mut(table.get_or_insert_default()).get_or_insert(kind, subject);
        let nth = counter.next;
        counter.next += 1;
        if !self.pins.is_empty()
            && let Some(value) = self.pins.get(&(kind, subject, nth))
        {
            self.used_pins.insert((kind, subject, nth));
            return (distribution.clamp_value(*value), nth);
        }
        let value = match self.randomness {
            Randomness::None => distribution.default_value(),
            Randomness::Seeded => distribution.sample(|| counter.generate(&self.key, nth)),
        };
        (value, nth)
    }

    /// Returns the value of the `nth` occurrence of a choice without incrementing its counter.
    ///
    /// The choices for the loss, duplication and delay of a message reuse the occurrence number of
    /// the message's latency choice. An occurrence number such as `#17` therefore identifies the
    /// same message on a link for latency, loss, duplication and delay.
    #[inline]
    pub fn choose_nth(
        &mut self,
        kind: ChoiceKind,
        subject: Subject,
        nth: u32,
        distribution: Distribution,
    ) -> u64 {
        // Most messages are on links without faults.
        if matches!(distribution, Distribution::Chance { ppm: 0 }) && self.pins.is_empty() {
            return 0;
        }
        self.sample_nth(kind, subject, nth, distribution)
    }

    fn sample_nth(
        &mut self,
        kind: ChoiceKind,
        subject: Subject,
        nth: u32,
        distribution: Distribution,
    ) -> u64 {
        match (self.pinned(kind, subject, nth), self.randomness) {
            (Some(value), _) => distribution.clamp_value(value),
            (None, Randomness::None) => distribution.default_value(),
            (None, Randomness::Seeded) => {
                distribution.sample(|| generate_block(&self.key, stream_of(kind, subject), nth)[0])
            }
        }
    }

    /// Returns the pinned value of a choice, if any. Use this method for unusual behavior that
    /// occurs only when a scenario pins the choice.
    #[inline]
    pub fn pinned(&mut self, kind: ChoiceKind, subject: Subject, nth: u32) -> Option<u64> {
        if self.pins.is_empty() { None } else { self.use_pin(kind, subject, nth) }
    }

    fn use_pin(&mut self, kind: ChoiceKind, subject: Subject, nth: u32) -> Option<u64> {
        let value = self.pins.get(&(kind, subject, nth)).copied()?;
        self.used_pins.insert((kind, subject, nth));
        Some(value)
    }

    /// Returns whether any choice is pinned.
    #[must_use]
    #[inline]
    pub fn has_pins(&self) -> bool {
        !self.pins.is_empty()
    }

    /// Returns the pinned choices that never occurred.
    #[must_use]
    pub fn unused_pins(&self) -> Vec<Pin> {
        let unused = self.pins.iter().filter(|(choice, _)| !self.used_pins.contains(choice));
        unused
            .map(|((kind, subject, nth), value)| Pin {
                kind: *kind,
                subject: *subject,
                nth: *nth,
                answer: *value,
            })
            .collect()
    }
}

/// Returns the number of a choice's ChaCha8 stream.
fn stream_of(kind: ChoiceKind, subject: Subject) -> u64 {
    let mut name = [0; 18];
    name[..2].copy_from_slice(&(kind as u16).to_le_bytes());
    name[2..6].copy_from_slice(&subject.who.to_le_bytes());
    name[6..10].copy_from_slice(&subject.whom.to_le_bytes());
    name[10..].copy_from_slice(&subject.what.to_le_bytes());
    xxh64(&name, 0)
}

/// Generates the random values for four consecutive occurrences of a choice, starting with
/// occurrence `nth`. Each occurrence uses one block of the choice's ChaCha8 stream.
fn generate_block(key: &[u8; 32], stream_number: u64, nth: u32) -> [u64; 4] {
    let mut stream = ChaCha8Rng::from_seed(*key);
    stream.set_stream(stream_number);
    stream.set_word_pos(u128::from(nth) * 16);
    let mut blocks = [0; 4 * 64];
    stream.fill_bytes(&mut blocks);
    let word = |block: usize| {
        blocks.get(block * 64..).and_then(|block| block.first_chunk()).copied().unwrap_or_default()
    };
    std::array::from_fn(|block| u64::from_le_bytes(word(block)))
}

impl Distribution {
    /// Returns a uniform distribution over `0..count` that yields 0 when randomness is disabled.
    #[must_use]
    pub fn one_of(count: usize) -> Self {
        Self::Range { low: 0, high: (count as u64).saturating_sub(1), quiet: 0 }
    }

    fn default_value(self) -> u64 {
        match self {
            Self::Range { quiet: default_value, .. } => default_value,
            Self::Chance { ppm } => u64::from(ppm >= CERTAIN_PPM),
        }
    }

    /// Clamps `value` to the range of this distribution.
    fn clamp_value(self, value: u64) -> u64 {
        match self {
            Self::Range { low, high, .. } => value.clamp(low, high),
            Self::Chance { .. } => value.min(1),
        }
    }

    /// Samples the distribution. `generate` is not called for a single-value range or a probability
    /// of zero.
    fn sample(self, generate: impl FnOnce() -> u64) -> u64 {
        match self {
            Self::Range { low, high, .. } if low >= high => low,
            Self::Range { low, high, .. } => {
                let width = high - low;
                if width == u64::MAX {
                    generate()
                } else {
                    low + multiply_high(generate(), width + 1)
                }
            }
            Self::Chance { ppm: 0 } => 0,
            Self::Chance { ppm } => u64::from(generate() % 1_000_000 < u64::from(ppm)),
        }
    }
}

/// Maps a uniformly distributed `u64` to `0..bound` without using division.
fn multiply_high(word: u64, bound: u64) -> u64 {
    let product = u128::from(word) * u128::from(bound);
    u64::try_from(product >> 64).expect("the high half of a 128-bit product has 64 bits")
}
