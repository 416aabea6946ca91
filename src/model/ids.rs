//! Identifiers and counters. Each type is a newtype that supports only meaningful arithmetic
//! operations.
//!
//! Invariant: numbers with different meanings cannot be mixed. For example, adding two offsets does
//! not compile. In names, `end` is always exclusive and `last` is always inclusive.
//!
//! All types in this module are `Copy`, which keeps events, messages and map keys small and cheap.

use std::cmp::Ordering;
use std::fmt;

/// A position in a partition's log. The first record has offset 0, and an end offset is the offset
/// of the *next* record.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Offset(pub u64);

impl TopicId {
    /// The prefix of every topic's UUID. Kafka's topic IDs are random, but a simulated topic's UUID
    /// is this prefix followed by the numeric ID.
    pub const UUID_PREFIX: [u8; 12] = *b"Tribunal\0\0\0\0";

    /// Returns the UUID that clients see for this topic.
    #[must_use]
    pub fn uuid(self) -> [u8; 16] {
        let mut uuid = [0; 16];
        for (target, byte) in
            uuid.iter_mut().zip(Self::UUID_PREFIX.into_iter().chain(self.0.to_be_bytes()))
        {
            *target = byte;
        }
        uuid
    }

    /// Returns the UUID as Kafka prints it, in URL-safe Base64 without padding.
    #[must_use]
    pub fn uuid_text(self) -> String {
        const DIGITS: &[u8; 64] =
            b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
        let bits = u128::from_be_bytes(self.uuid());
        let digit = |index: u32| {
            DIGITS.get(usize::try_from(bits << (6 * index) >> 122).ok()?).copied().map(char::from)
        };
        (0..22).filter_map(digit).collect()
    }
}

impl Offset {
    /// The first offset of every log.
    pub const ZERO: Self = Self(0);

    /// Returns the next offset.
    #[must_use]
    pub fn next(self) -> Self {
        Self(self.0 + 1)
    }

    /// Returns the offset that is `count` records later.
    #[must_use]
    pub fn plus(self, count: u64) -> Self {
        Self(self.0 + count)
    }

    /// Returns the previous offset, or `None` for offset 0.
    #[must_use]
    pub fn previous(self) -> Option<Self> {
        self.0.checked_sub(1).map(Self)
    }

    /// Returns the number of offsets in `earlier..self`, or 0 if the range is empty.
    #[must_use]
    pub fn since(self, earlier: Self) -> u64 {
        self.0.saturating_sub(earlier.0)
    }
}

/// A counter that increases with each leader election for a partition. Each record carries the
/// epoch of the leader that wrote it (KIP-101).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LeaderEpoch(pub u32);

impl LeaderEpoch {
    /// The epoch of a partition's first leader.
    pub const ZERO: Self = Self(0);

    /// Returns the epoch of the next leader.
    #[must_use]
    pub fn next(self) -> Self {
        Self(self.0 + 1)
    }
}

/// A counter that increases with each change to a partition's leader, ISR or replicas (KIP-497).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct PartitionEpoch(pub u32);

impl PartitionEpoch {
    /// Returns the next partition epoch.
    #[must_use]
    pub fn next(self) -> Self {
        Self(self.0 + 1)
    }
}

/// Identifies one registration of a broker by the offset of the registration record in the metadata
/// log (KIP-903).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct BrokerEpoch(pub u64);

/// The number of times that a process has started during a run, counting from 1. Kafka uses a
/// random UUID as the incarnation id instead.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Incarnation(pub u32);

impl Incarnation {
    /// Returns the next incarnation of the same process.
    #[must_use]
    pub fn next(self) -> Self {
        Self(self.0 + 1)
    }
}

/// A server's `node.id`. Broker ids range from 0 to [`BrokerId::MAX`], and start at 1 by default.
/// Controller ids start above [`BrokerId::CONTROLLERS`], following a common convention among
/// operators. Controller ids appear in quorum requests and in the metadata log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct BrokerId(pub u16);

impl BrokerId {
    /// The value above which controller node ids start. Controller `k1` is node 3001.
    pub const CONTROLLERS: u16 = 3000;

    /// The highest id of a broker.
    pub const MAX: u16 = Self::CONTROLLERS - 2;

    /// An id that no server can have. It replaces an id that a client sent but that is out of
    /// range, such as a negative id.
    pub const INVALID: Self = Self(Self::MAX + 1);

    /// Returns the node id of a server, or `None` for a client or the simulator itself.
    #[must_use]
    pub fn from_process(process: ProcessId) -> Option<Self> {
        match process {
            ProcessId::Broker(id) => Some(id),
            ProcessId::Controller(number) => Some(Self(Self::CONTROLLERS + number)),
            ProcessId::World | ProcessId::Client(_) => None,
        }
    }

    /// Returns the process id of the server with this node id.
    #[must_use]
    pub fn process(self) -> ProcessId {
        match self.0.checked_sub(Self::CONTROLLERS) {
            Some(number) => ProcessId::Controller(number),
            None => ProcessId::Broker(self),
        }
    }
}

/// The permanent id of a log directory (KIP-853; Kafka's `directory.id` in `meta.properties`). A
/// replaced disk gets a new id.
///
/// Kafka differs: Kafka uses a random UUID. The simulator uses the server's incarnation number at
/// the time the disk was formatted. An incarnation number is never reused on the same server.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct DirectoryId(pub u32);

/// Identifies a voter in the metadata quorum by server and log directory (KIP-853). The directory
/// stores the voter's vote and log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct VoterKey {
    /// The voter's server.
    pub voter: ProcessId,
    /// The voter's directory id, or `None` if voters are identified by node id only
    /// (`voter-uuid = off`).
    pub directory: Option<DirectoryId>,
}

/// A topic id. A topic that is recreated with the same name gets a new id (KIP-516).
///
/// Kafka differs: Kafka uses a random UUID. The simulator uses small sequential numbers, which are
/// easier to read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TopicId(pub u32);

impl TopicId {
    /// The id of `__cluster_metadata`, whose single partition is the metadata log.
    pub const METADATA: Self = Self(0);
}

/// The zero-based index of a partition within its topic.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct PartitionIndex(pub u32);

/// A partition of a topic, which is the unit of leadership, replication and ordering.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct TopicPartition {
    /// The topic id.
    pub topic: TopicId,
    /// The index of the partition within the topic.
    pub partition: PartitionIndex,
}

/// Orders by topic and then by partition. Every log event requires a partition lookup, so both
/// fields are packed into one integer for a faster comparison.
impl Ord for TopicPartition {
    #[inline]
    fn cmp(&self, other: &Self) -> Ordering {
        let number = |partition: &Self| {
            u64::from(partition.topic.0) << 32 | u64::from(partition.partition.0)
        };
        number(self).cmp(&number(other))
    }
}

impl PartialOrd for TopicPartition {
    #[inline]
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl TopicPartition {
    /// The metadata partition, `__cluster_metadata-0`.
    pub const METADATA: Self = Self { topic: TopicId::METADATA, partition: PartitionIndex(0) };

    #[must_use]
    pub fn new(topic: TopicId, partition: PartitionIndex) -> Self {
        Self { topic, partition }
    }
}

/// An index into `log.dirs`, the list of directories across which a server spreads its logs. The
/// directories may be on separate disks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LogDirectory(pub u8);

impl LogDirectory {
    /// The first log directory, which holds the metadata log and the quorum state. By default, a
    /// server has no other log directories.
    pub const FIRST: Self = Self(0);
}

/// The id of an idempotent producer (KIP-98).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ProducerId(pub u64);

/// The epoch of a producer id. Brokers fence producers that use an older epoch (KIP-98).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ProducerEpoch(pub u16);

/// A producer id and epoch.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ProducerIdentity {
    pub id: ProducerId,
    pub epoch: ProducerEpoch,
}

impl ProducerIdentity {
    /// Returns the same producer id with the next epoch. Kafka's epochs have 15 bits, and the epoch
    /// saturates at the maximum.
    #[must_use]
    pub fn bumped(self) -> Self {
        Self { epoch: ProducerEpoch((self.epoch.0 + 1).min(i16::MAX.cast_unsigned())), ..self }
    }
}

/// The sequence number of a record from one producer to one partition (KIP-98).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Sequence(pub u32);

impl Sequence {
    pub const FIRST: Self = Self(0);
    /// The highest sequence number, after which the sequence wraps around to 0.
    pub const LAST: Self = Self(i32::MAX.cast_unsigned());

    /// Returns the sequence number that is `count` records later.
    #[must_use]
    pub fn plus(self, count: u32) -> Self {
        Self(self.0.wrapping_add(count) & Self::LAST.0)
    }

    /// Returns the sequence number that is `count` records earlier.
    #[must_use]
    pub fn minus(self, count: u32) -> Self {
        Self(self.0.wrapping_sub(count) & Self::LAST.0)
    }

    /// Returns the previous sequence number.
    #[must_use]
    pub fn previous(self) -> Self {
        self.minus(1)
    }
}

/// Identifies a simulated process. Brokers display as `b1` and controllers as `k1`. Client names
/// are listed in the first event of the run ([`crate::event::RunFacts`]).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum ProcessId {
    /// The simulator itself, which includes fault injection, the network and the checks.
    World,
    /// The broker with this `node.id`.
    Broker(BrokerId),
    /// The controller with this number, counting from 1.
    Controller(u16),
    /// The client at this position in the scenario file, counting from 1.
    Client(u16),
}

impl ProcessId {
    /// Encodes the ID as a number. The numbers identify random streams and must never change.
    #[inline]
    pub(crate) fn packed(self) -> u32 {
        // Two separate matches need no jump table.
        let variant = match self {
            Self::World => 0,
            Self::Broker(_) => 1,
            Self::Controller(_) => 2,
            Self::Client(_) => 3,
        };
        let number = match self {
            Self::World => 0,
            Self::Broker(BrokerId(number)) | Self::Controller(number) | Self::Client(number) => {
                number
            }
        };
        variant << 16 | u32::from(number)
    }
}

/// Orders by variant and then by number. Both are packed into one integer for a faster comparison.
impl Ord for ProcessId {
    #[inline]
    fn cmp(&self, other: &Self) -> Ordering {
        self.packed().cmp(&other.packed())
    }
}

impl PartialOrd for ProcessId {
    #[inline]
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl fmt::Display for ProcessId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::World => f.write_str("world"),
            Self::Broker(BrokerId(number)) => write!(f, "b{number}"),
            Self::Controller(number) => write!(f, "k{number}"),
            Self::Client(number) => write!(f, "client{number}"),
        }
    }
}

/// Matches a response to its request on one connection.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct CorrelationId(pub u32);

/// The zero-based index of an event in the trace. Steps have no gaps.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Step(pub u32);

impl Step {
    /// A sentinel that means "no event". The first events of a run have no cause and use this value
    /// instead.
    pub const NONE: Self = Self(u32::MAX);

    /// Returns the next step.
    #[must_use]
    pub fn next(self) -> Self {
        Self(self.0 + 1)
    }

    /// Returns this step, or `None` if it is [`Step::NONE`].
    #[must_use]
    pub fn to_option(self) -> Option<Self> {
        (self != Self::NONE).then_some(self)
    }
}

/// A 64-bit digest of a record's key and value. Checks compare digests instead of the raw bytes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Digest(pub u64);

/// The one-based index of a record among all records that an application passed to one producer.
/// This index is the `n` in the fault trigger `p1 ack n`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SendId(pub u32);

/// A set of brokers, such as an ISR, iterated in ascending order.
///
/// If no id is above [`BrokerSet::MAX`], the value is a bit mask of the ids. Otherwise, the value
/// holds the lowest id and a mask of the [`BrokerSet::WINDOW`] ids that start there. Each set has
/// exactly one encoding, so equal sets have equal values.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct BrokerSet(pub u64);

impl BrokerSet {
    /// The highest broker id in a plain bit mask, which is also the maximum number of brokers in a
    /// cluster.
    pub const MAX: u16 = 63;
    /// The number of consecutive ids that a set can span if it contains an id above
    /// [`BrokerSet::MAX`].
    pub const WINDOW: u16 = 48;
    /// The empty set.
    pub const EMPTY: Self = Self(0);

    /// The bits that mark a window. As a plain mask, they would stand for the ids 0, 1, 62 and 63,
    /// and no cluster has all four.
    const WINDOW_TAG: u64 = 0b11 << 62 | 0b11;
    /// The positions of the 12 bits of the lowest id, and of the window's mask.
    const BASE_SHIFT: u32 = 2;
    const MASK_SHIFT: u32 = 14;

    /// Returns whether every subset of the ids from `lowest` to `highest` can be stored.
    #[must_use]
    pub fn can_span(lowest: BrokerId, highest: BrokerId) -> bool {
        let span = highest.0.saturating_sub(lowest.0);
        highest.0 <= BrokerId::MAX
            && span < if highest.0 <= Self::MAX { Self::MAX } else { Self::WINDOW }
    }

    /// Returns whether the set contains `broker`.
    #[must_use]
    #[inline] // Other crates call this method at every step.
    pub fn contains(self, broker: BrokerId) -> bool {
        let (base, mask) = self.window();
        mask.checked_shr(broker.0.wrapping_sub(base).into()).is_some_and(|rest| rest & 1 == 1)
    }

    /// Returns the set with `broker` added.
    ///
    /// # Panics
    ///
    /// Panics if the ids are too far apart (see [`BrokerSet::can_span`]).
    #[must_use]
    #[inline]
    pub fn with(self, broker: BrokerId) -> Self {
        if broker.0 <= Self::MAX && self.window().0 == 0 {
            Self(self.0 | 1 << broker.0)
        } else {
            self.with_outside_window(broker)
        }
    }

    fn with_outside_window(self, broker: BrokerId) -> Self {
        let lowest = self.iter().next().map_or(broker, |first| first.min(broker));
        let highest = self.iter().last().map_or(broker, |last| last.max(broker));
        assert!(
            Self::can_span(lowest, highest),
            "the scenario parser rejects broker ids that are too far apart"
        );
        Self::from_window(
            lowest.0,
            self.iter().chain([broker]).fold(0, |mask, member| mask | 1 << (member.0 - lowest.0)),
        )
    }

    /// Returns the set with `broker` removed.
    #[must_use]
    pub fn without(self, broker: BrokerId) -> Self {
        let (base, mask) = self.window();
        let mask = mask & !1_u64.checked_shl(broker.0.wrapping_sub(base).into()).unwrap_or(0);
        if base == 0 { Self(mask) } else { Self::from_window(base, mask) }
    }

    /// Returns the union of the two sets.
    #[must_use]
    pub fn union(self, other: Self) -> Self {
        if self.window().0 == 0 && other.window().0 == 0 {
            Self(self.0 | other.0)
        } else {
            other.iter().fold(self, Self::with)
        }
    }

    /// Returns whether this set is a superset of `other`.
    #[must_use]
    pub fn is_superset(self, other: Self) -> bool {
        let ((base, mask), (other_base, other_mask)) = (self.window(), other.window());
        if base == other_base {
            mask & other_mask == other_mask
        } else {
            other.iter().all(|broker| self.contains(broker))
        }
    }

    /// Returns the number of brokers in the set.
    #[must_use]
    pub fn len(self) -> usize {
        self.window().1.count_ones() as usize
    }

    /// Returns whether the set is empty.
    #[must_use]
    pub fn is_empty(self) -> bool {
        self.0 == 0
    }

    /// Returns the brokers in ascending order.
    pub fn iter(self) -> impl Iterator<Item = BrokerId> {
        let (base, mut mask) = self.window();
        std::iter::from_fn(move || {
            let position = u16::try_from(mask.trailing_zeros()).ok().filter(|_| mask != 0)?;
            mask &= mask - 1;
            Some(BrokerId(base + position))
        })
    }

    /// Returns the id that the lowest bit stands for, and the mask. The id is 0 for a plain mask.
    #[inline]
    fn window(self) -> (u16, u64) {
        if self.0 & Self::WINDOW_TAG != Self::WINDOW_TAG {
            return (0, self.0);
        }
        match u16::try_from(self.0 >> Self::BASE_SHIFT & 0xFFF) {
            Ok(base @ 1..=BrokerId::MAX) => {
                (base, (self.0 & !Self::WINDOW_TAG) >> Self::MASK_SHIFT)
            }
            _ => (0, self.0),
        }
    }

    fn from_window(base: u16, mask: u64) -> Self {
        let Some(highest) = mask.checked_ilog2() else { return Self::EMPTY };
        if u32::from(base) + highest <= u32::from(Self::MAX) {
            return Self(mask << base);
        }
        let unused = mask.trailing_zeros();
        Self(
            Self::WINDOW_TAG
                | (u64::from(base) + u64::from(unused)) << Self::BASE_SHIFT
                | mask >> unused << Self::MASK_SHIFT,
        )
    }
}

impl FromIterator<BrokerId> for BrokerSet {
    fn from_iter<I: IntoIterator<Item = BrokerId>>(brokers: I) -> Self {
        brokers.into_iter().fold(Self::EMPTY, Self::with)
    }
}

impl fmt::Display for BrokerSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("{")?;
        for (index, broker) in self.iter().enumerate() {
            let comma = if index == 0 { "" } else { "," };
            write!(f, "{comma}{}", broker.0)?;
        }
        f.write_str("}")
    }
}

macro_rules! display_as_number {
    ($($name:ident $prefix:literal),* $(,)?) => {
        $(impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, concat!($prefix, "{}"), self.0)
            }
        })*
    };
}

display_as_number!(
    Offset "", LeaderEpoch "e", PartitionEpoch "v", BrokerEpoch "", Incarnation "#", DirectoryId "d", TopicId "t",
    PartitionIndex "", ProducerId "", ProducerEpoch "", Sequence "", CorrelationId "", Step "#", SendId "",
);

impl fmt::Display for BrokerId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0.checked_sub(Self::CONTROLLERS) {
            Some(number) => write!(f, "k{number}"),
            None => write!(f, "b{}", self.0),
        }
    }
}

impl fmt::Display for TopicPartition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if *self == Self::METADATA {
            f.write_str("__cluster_metadata-0")
        } else {
            write!(f, "{}-{}", self.topic, self.partition)
        }
    }
}
