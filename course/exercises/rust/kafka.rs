//! The types and functions that your answers to Tribunal's Rust exercises can use.
//!
//! Start your answer with `use kafka::*;`. Run `cargo check` to compile your answers, and `tribunal learn check NAME` to grade one.
//! The grader uses its own copy of this crate, so changes to `kafka.rs` do not affect your result.
//!
//! | exercise | main types |
//! |---|---|
//! | `03-none-skipped` | [`GroupEvent`], [`Offset`] |
//! | `04-in-order`, `04-stored-once` | [`SendEvent`], [`RecordId`] |
//! | `06-high-watermark` | [`FollowerProgress`], [`BrokerSet`] |
//! | `06-kept` | [`LogEvent`], [`Acks`] |
//! | `07-end-offset` | [`EpochEntry`], [`LeaderEpoch`] |
//! | `10-round-robin` | [`AssignorMember`], [`Assignment`], [`NamedPartition`] |
//! | `12-cleaner` | [`SeenRecord`], [`CleaningReason`] |
//!
//! An answer cannot use `std` or `unsafe`, so it has no access to clocks, threads, files or sockets. You can use `core`, and the
//! collections that this crate re-exports, such as [`Vec`], [`BTreeMap`] and [`BTreeSet`]. The macros `vec!`, `format!`, `print!` and
//! `println!` are also available. If your answer fails, the grader shows the first lines that it printed.

// The grader appends the built-in functions, which it extracts from the simulator's source. The types in this file therefore have
// the names and fields that those functions use.
#![no_std]
#![forbid(unsafe_code)]
#![allow(dead_code, unused_imports)]

#[macro_use]
extern crate alloc;
// This alias lets a student write `use kafka::*`, as if `kafka` were a separate crate.
extern crate self as kafka;

use core::fmt;
use core::sync::atomic::{AtomicBool, AtomicU8, AtomicUsize, Ordering::Relaxed};

pub use alloc::borrow::ToOwned;
pub use alloc::boxed::Box;
pub use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
pub use alloc::string::{String, ToString};
pub use alloc::sync::Arc;
pub use alloc::vec::Vec;
pub use core::ops::Range;

/// A position in a partition's log. The first record has offset 0. An end offset is the offset of the *next* record to be appended.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Offset(
    /// The number of the position, counted from 0.
    pub u64,
);

impl Offset {
    /// The offset of the first record that is written to a partition.
    pub const ZERO: Self = Self(0);

    /// Returns the next offset.
    pub fn next(self) -> Self {
        Self(self.0 + 1)
    }

    /// Returns the previous offset, or `None` for offset 0.
    pub fn previous(self) -> Option<Self> {
        self.0.checked_sub(1).map(Self)
    }
}

/// A number that increases with each leader election for a partition. Each record carries the epoch of the leader that wrote it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LeaderEpoch(
    /// The number of the epoch.
    pub u32,
);

/// A broker's ID, such as 2 for b2.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct BrokerId(
    /// The number of the broker.
    pub u16,
);

/// A set of brokers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct BrokerSet(
    /// A bit mask in which bit `n` is set if the set contains the broker with ID `n`.
    pub u64,
);

impl BrokerSet {
    /// Returns whether `broker` is in the set.
    pub fn contains(self, broker: BrokerId) -> bool {
        self.0 >> broker.0 & 1 == 1
    }
}

/// A follower's replication progress, which the leader learns from the follower's fetch requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FollowerProgress {
    /// The broker that hosts the follower.
    pub broker: BrokerId,
    /// The follower's log end offset at its last fetch, or `None` if it has not fetched from this leader yet.
    pub end: Option<Offset>,
}

/// A leader epoch and its start offset.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EpochEntry {
    /// The leader epoch.
    pub epoch: LeaderEpoch,
    /// The offset of the epoch's first record, which is the log end offset at the time that the epoch's leader was elected.
    pub start: Offset,
}

/// The information that the log cleaner has about a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SeenRecord<'a> {
    /// The record's position in the log.
    pub offset: Offset,
    /// The record's key, or `None` if the record has no key.
    pub key: Option<&'a [u8]>,
    /// The record's value, or `None` for a tombstone, which marks its key as deleted.
    pub value: Option<&'a [u8]>,
}

/// The reason why the log cleaner removes a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CleaningReason {
    /// A newer record has the same key.
    Superseded,
    /// The record is a tombstone, and consumers have had time to read it.
    Tombstone,
    /// The record has no key, so a compacted log cannot keep it.
    Keyless,
}

/// The ID that the group coordinator assigns to a member of a consumer group.
pub type MemberId = Arc<String>;
/// The `group.instance.id` of a static member, which stays the same when the member restarts.
pub type InstanceId = Arc<String>;
/// The ordered list of partitions that are assigned to each member.
pub type Assignment = BTreeMap<MemberId, Vec<NamedPartition>>;

/// A partition's number within its topic, such as 2 for `orders-2`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct PartitionIndex(
    /// The number of the partition, counted from 0.
    pub u32,
);

/// A partition of a topic, such as `orders-2`. Partitions are ordered by topic name and then by number.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct NamedPartition {
    /// The name of the topic.
    pub topic: String,
    /// The partition's number within the topic.
    pub partition: PartitionIndex,
}

/// The topics that a member of a consumer group wants to consume.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Subscription {
    /// The names of the topics.
    pub topics: Vec<String>,
}

/// The group leader's view of a member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AssignorMember {
    /// The member's ID, which is its key in an [`Assignment`].
    pub member: MemberId,
    /// The member's `group.instance.id`, or `None` if the member is not static.
    pub instance: Option<InstanceId>,
    /// The topics whose partitions can be assigned to the member.
    pub subscription: Subscription,
}

/// The condition under which the leader acknowledges a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Acks {
    /// The leader has the record (`acks=1`).
    Leader,
    /// Every in-sync replica has the record (`acks=all`).
    All,
}

/// An event in the history of a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LogEvent {
    /// The leader appended a record.
    Appended {
        /// The record's offset.
        offset: Offset,
    },
    /// A producer received the acknowledgment for a record.
    Acknowledged {
        /// The record's offset.
        offset: Offset,
        /// The producer's `acks` setting.
        acks: Acks,
    },
    /// A broker became the leader.
    Leads {
        /// The new leader.
        broker: BrokerId,
        /// The new leader's log end offset, which is the offset of the next record to be appended.
        end: Offset,
    },
}

/// Identifies a record by its contents. Two records with the same key and value have the same ID.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct RecordId(
    /// An arbitrary number, which is meaningful only for comparing records.
    pub u64,
);

/// An event for a record that one application sends to one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SendEvent {
    /// The application passed the record to its producer, which may retry it several times.
    Sent {
        /// The record that was sent.
        record: RecordId,
    },
    /// The leader appended the record to its log.
    Stored {
        /// The record that was stored.
        record: RecordId,
        /// The record's offset.
        offset: Offset,
    },
}

/// An event in the history of one consumer group on one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GroupEvent {
    /// A member started consuming the partition, for example after a restart or a rebalance.
    Reads {
        /// The offset of the first record that the member will receive.
        from: Offset,
    },
    /// A member finished processing a record.
    Processed {
        /// The record's offset.
        offset: Offset,
    },
    /// The group committed an offset.
    Committed {
        /// The offset of the next record to consume, which is one higher than that of the last consumed record.
        next: Offset,
    },
}

/// The output that the student's function has printed. The buffer uses atomic bytes because locks are not available without `std`.
static PRINTED: [AtomicU8; 4096] = [const { AtomicU8::new(0) }; 4096];
static PRINTED_BYTES: AtomicUsize = AtomicUsize::new(0);
/// Whether the student's code called a built-in function.
static ASKED_KAFKA: AtomicBool = AtomicBool::new(false);

/// The destination of `print!` and `println!`.
#[doc(hidden)]
pub struct Printer;

impl fmt::Write for Printer {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        for byte in text.bytes() {
            let Some(place) = PRINTED.get(PRINTED_BYTES.load(Relaxed)) else { break };
            place.store(byte, Relaxed);
            PRINTED_BYTES.fetch_add(1, Relaxed);
        }
        Ok(())
    }
}

/// Clears the printed output and the flag that records calls to built-in functions.
#[doc(hidden)]
pub fn begin() {
    PRINTED_BYTES.store(0, Relaxed);
    ASKED_KAFKA.store(false, Relaxed);
}

/// Returns the output since the last call to [`begin`].
#[doc(hidden)]
pub fn printed() -> String {
    let bytes: Vec<u8> = PRINTED.iter().take(PRINTED_BYTES.load(Relaxed)).map(|byte| byte.load(Relaxed)).collect();
    String::from_utf8_lossy(&bytes).into_owned()
}

/// Returns whether a built-in function was called since the last call to [`begin`].
#[doc(hidden)]
pub fn has_asked_kafka() -> bool {
    ASKED_KAFKA.load(Relaxed)
}

macro_rules! println {
    ($($text:tt)*) => {{
        let _ = core::fmt::Write::write_fmt(&mut $crate::Printer, format_args!("{}\n", format_args!($($text)*)));
    }};
}

macro_rules! print {
    ($($text:tt)*) => {{
        let _ = core::fmt::Write::write_fmt(&mut $crate::Printer, format_args!($($text)*));
    }};
}

