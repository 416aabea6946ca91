//! The crate that contains a student's file as the module `answer`.
//!
//! The crate is `no_std`, so an answer cannot access clocks, threads, files or sockets. The grader appends the built-in functions,
//! which it extracts from the library's source. The types in this file therefore have the names and fields that those functions
//! use.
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
pub struct Offset(pub u64);

impl Offset {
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
pub struct LeaderEpoch(pub u32);

/// A broker's ID, such as 2 for b2.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct BrokerId(pub u16);

/// A set of brokers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct BrokerSet(pub u64);

impl BrokerSet {
    pub fn contains(self, broker: BrokerId) -> bool {
        self.0 >> broker.0 & 1 == 1
    }
}

/// A follower's replication progress, which the leader learns from the follower's fetch requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FollowerProgress {
    pub broker: BrokerId,
    /// The follower's log end offset at its last fetch, or `None` if it has not fetched from this leader yet.
    pub end: Option<Offset>,
}

/// A leader epoch and its start offset.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EpochEntry {
    pub epoch: LeaderEpoch,
    /// The offset of the epoch's first record, which is the log end offset at the time that the epoch's leader was elected.
    pub start: Offset,
}

/// The information that the log cleaner has about a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SeenRecord<'a> {
    pub offset: Offset,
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

pub type MemberId = Arc<String>;
pub type InstanceId = Arc<String>;
/// The ordered list of partitions that are assigned to each member.
pub type Assignment = BTreeMap<MemberId, Vec<NamedPartition>>;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct PartitionIndex(pub u32);

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct NamedPartition {
    pub topic: String,
    pub partition: PartitionIndex,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Subscription {
    pub topics: Vec<String>,
}

/// The group leader's view of a member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AssignorMember {
    pub member: MemberId,
    pub instance: Option<InstanceId>,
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
    Appended { offset: Offset },
    /// A producer received the acknowledgment for a record.
    Acknowledged { offset: Offset, acks: Acks },
    /// A broker became the leader. `end` is its log end offset, which is the offset of the next record to be appended.
    Leads { broker: BrokerId, end: Offset },
}

/// Identifies a record by its contents. Two records with the same key and value have the same ID.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct RecordId(pub u64);

/// An event for a record that one application sends to one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SendEvent {
    /// The application passed the record to its producer, which may retry it several times.
    Sent { record: RecordId },
    /// The leader stored the record at this offset.
    Stored { record: RecordId, offset: Offset },
}

/// An event in the history of one consumer group on one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GroupEvent {
    /// A member started consuming at this offset.
    Reads { from: Offset },
    /// A member finished processing a record.
    Processed { offset: Offset },
    /// The group committed an offset, which is the offset of the next record to consume.
    Committed { next: Offset },
}

/// The output that the student's function has printed. The buffer uses atomic bytes because locks are not available without `std`.
static PRINTED: [AtomicU8; 4096] = [const { AtomicU8::new(0) }; 4096];
static PRINTED_BYTES: AtomicUsize = AtomicUsize::new(0);
/// Whether the student's code called a built-in function.
static ASKED_KAFKA: AtomicBool = AtomicBool::new(false);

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
pub fn begin() {
    PRINTED_BYTES.store(0, Relaxed);
    ASKED_KAFKA.store(false, Relaxed);
}

pub fn printed() -> String {
    let bytes: Vec<u8> = PRINTED.iter().take(PRINTED_BYTES.load(Relaxed)).map(|byte| byte.load(Relaxed)).collect();
    String::from_utf8_lossy(&bytes).into_owned()
}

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

