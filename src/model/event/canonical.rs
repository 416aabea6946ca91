//! The canonical encoding of events, a fixed little-endian binary format. Trace files store events
//! in this encoding, and the trace hash is computed over the encoded bytes.
//!
//! Invariant: the encoding depends only on values. Every variant has a fixed numeric tag that is
//! independent of its position in the enum. Lengths are encoded as `u64`, and every value survives
//! a round trip unchanged.

use std::sync::Arc;

use bytes::Bytes;

use crate::error::{ErrorCode, StorageError};
use crate::files::{DirectoryPath, FileName, FilePath, SegmentFile};
use crate::ids::{
    BrokerEpoch, BrokerId, BrokerSet, CorrelationId, Digest, DirectoryId, Incarnation, LeaderEpoch,
    LogDirectory, Offset, PartitionEpoch, PartitionIndex, ProcessId, ProducerEpoch, ProducerId,
    ProducerIdentity, SendId, Sequence, Step, TopicId, TopicPartition, VoterKey,
};
use crate::protocol::{ConfigResource, Subscription};
use crate::time::{Duration, Instant, Timestamp};

/// A value that has a canonical encoding.
pub trait Field: Sized {
    /// Appends the value's canonical encoding to `out`.
    fn put(&self, out: &mut Vec<u8>);

    /// Decodes a value from the front of `input`. Returns [`StorageError::Truncated`] if the input
    /// ends early, and [`StorageError::Corrupt`] for an unknown tag or an invalid value.
    fn take(input: &mut &[u8]) -> Result<Self, StorageError>;
}

/// Removes exactly `count` bytes from the front of `input` and returns them.
pub fn take_bytes<'a>(input: &mut &'a [u8], count: usize) -> Result<&'a [u8], StorageError> {
    let (head, tail) = input.split_at_checked(count).ok_or(StorageError::Truncated("event"))?;
    *input = tail;
    Ok(head)
}

/// Returns the error for a tag that matches no variant.
pub fn unknown(type_name: &'static str, tag: impl std::fmt::Display) -> StorageError {
    StorageError::Corrupt { what: type_name, why: format!("unknown tag {tag}") }
}

macro_rules! integers {
    ($($type:ty),*) => {
        $(impl Field for $type {
            fn put(&self, out: &mut Vec<u8>) {
                out.extend_from_slice(&self.to_le_bytes());
            }
            fn take(input: &mut &[u8]) -> Result<Self, StorageError> {
                let bytes = take_bytes(input, size_of::<Self>())?;
                Ok(Self::from_le_bytes(bytes.try_into().expect("the slice has the size of the integer")))
            }
        })*
    };
}

integers!(u8, u16, u32, u64, i32, i64);

macro_rules! newtypes {
    ($($type:ident),* $(,)?) => {
        $(impl Field for $type {
            fn put(&self, out: &mut Vec<u8>) {
                self.0.put(out);
            }
            fn take(input: &mut &[u8]) -> Result<Self, StorageError> {
                Field::take(input).map(Self)
            }
        })*
    };
}
pub(crate) use newtypes;

newtypes!(
    BrokerEpoch,
    BrokerId,
    BrokerSet,
    CorrelationId,
    Digest,
    DirectoryId,
    Duration,
    Incarnation,
    Instant,
    LeaderEpoch,
    Offset,
    PartitionEpoch,
    PartitionIndex,
    ProducerEpoch,
    ProducerId,
    SendId,
    Sequence,
    Step,
    Timestamp,
    TopicId,
);

/// Implements [`Field`] for a struct by encoding its fields in the listed order.
#[macro_export]
#[doc(hidden)]
macro_rules! record_fields {
    ($type:ident {}) => {
        impl $crate::event::canonical::Field for $type {
            fn put(&self, _: &mut Vec<u8>) {}
            fn take(_: &mut &[u8]) -> Result<Self, $crate::error::StorageError> {
                Ok(Self {})
            }
        }
    };
    // After a final `..`, the other fields are not encoded, and are decoded as their defaults.
    ($type:ident { $($field:ident,)* .. }) => {
        impl $crate::event::canonical::Field for $type {
            fn put(&self, out: &mut Vec<u8>) {
                $($crate::event::canonical::Field::put(&self.$field, out);)*
            }
            fn take(input: &mut &[u8]) -> Result<Self, $crate::error::StorageError> {
                $(let $field = $crate::event::canonical::Field::take(input)?;)*
                Ok(Self { $($field,)* ..Self::default() })
            }
        }
    };
    ($type:ident { $($field:ident),* $(,)? }) => {
        impl $crate::event::canonical::Field for $type {
            fn put(&self, out: &mut Vec<u8>) {
                $($crate::event::canonical::Field::put(&self.$field, out);)*
            }
            fn take(input: &mut &[u8]) -> Result<Self, $crate::error::StorageError> {
                $(let $field = $crate::event::canonical::Field::take(input)?;)*
                Ok(Self { $($field),* })
            }
        }
    };
}

/// Assigns a fixed tag byte, and optionally a display text, to each variant of a fieldless enum:
/// `tagged_enum!(Acks { 0 None "acks=0", … })`.
#[macro_export]
#[doc(hidden)]
macro_rules! tagged_enum {
    ($type:ident { $($tag:literal $variant:ident $text:literal),* $(,)? }) => {
        $crate::event::canonical::tagged_enum!($type { $($tag $variant),* });

        impl $type {
            /// Returns the text that represents this variant in event descriptions.
            #[must_use]
            pub fn text(self) -> &'static str {
                match self { $(Self::$variant => $text),* }
            }
        }

        impl $crate::event::text::NamedDisplay for $type {
            fn fmt(&self, _: &$crate::event::Names, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.write_str(self.text())
            }
        }
    };
    ($type:ident { $($tag:literal $variant:ident),* $(,)? }) => {
        impl $crate::event::canonical::Field for $type {
            fn put(&self, out: &mut Vec<u8>) {
                let tag: u8 = match self { $(Self::$variant => $tag),* };
                out.push(tag);
            }
            fn take(input: &mut &[u8]) -> Result<Self, $crate::error::StorageError> {
                match <u8 as $crate::event::canonical::Field>::take(input)? {
                    $($tag => Ok(Self::$variant),)*
                    tag => Err($crate::event::canonical::unknown(stringify!($type), tag)),
                }
            }
        }
    };
}

/// Implements [`Field`] for an enum with data. A value is encoded as its variant's tag byte,
/// followed by the variant's fields in the listed order. `$what` names the type in the error for an
/// unknown tag.
#[macro_export]
#[doc(hidden)]
macro_rules! tagged_union {
    ($type:ident, $what:literal, { $($tag:literal $variant:ident $(($($item:ident),*))? $({ $($field:ident),* })?),* $(,)? }) => {
        impl $crate::event::canonical::Field for $type {
            fn put(&self, out: &mut Vec<u8>) {
                match self { $(Self::$variant $(($($item),*))? $({ $($field),* })? => {
                    out.push($tag);
                    $($($crate::event::canonical::Field::put($item, out);)*)?
                    $($($crate::event::canonical::Field::put($field, out);)*)?
                })* }
            }
            fn take(input: &mut &[u8]) -> Result<Self, $crate::error::StorageError> {
                match <u8 as $crate::event::canonical::Field>::take(input)? {
                    $($tag => {
                        $($(let $item = $crate::event::canonical::Field::take(input)?;)*)?
                        $($(let $field = $crate::event::canonical::Field::take(input)?;)*)?
                        Ok(Self::$variant $(($($item),*))? $({ $($field),* })?)
                    })*
                    tag => Err($crate::event::canonical::unknown($what, tag)),
                }
            }
        }
    };
}

pub use {record_fields, tagged_enum, tagged_union};

record_fields!(TopicPartition { topic, partition });
record_fields!(VoterKey { voter, directory });
record_fields!(ProducerIdentity { id, epoch });
record_fields!(FilePath { folder, name });
record_fields!(Subscription { topics, owned, generation, rack });

impl Field for bool {
    fn put(&self, out: &mut Vec<u8>) {
        out.push(u8::from(*self));
    }
    fn take(input: &mut &[u8]) -> Result<Self, StorageError> {
        match u8::take(input)? {
            0 => Ok(false),
            1 => Ok(true),
            tag => Err(unknown("bool", tag)),
        }
    }
}

impl<T: Field> Field for Option<T> {
    fn put(&self, out: &mut Vec<u8>) {
        match self {
            None => out.push(0),
            Some(value) => {
                out.push(1);
                value.put(out);
            }
        }
    }
    fn take(input: &mut &[u8]) -> Result<Self, StorageError> {
        Ok(if bool::take(input)? { Some(T::take(input)?) } else { None })
    }
}

/// Encodes an optional value together with a flag. If the flag is false, the result is the same as
/// encoding only the optional value.
pub fn put_flagged<T: Field>(value: &Option<T>, flag: bool, out: &mut Vec<u8>) {
    match value {
        None => out.push(if flag { 2 } else { 0 }),
        Some(value) => {
            out.push(if flag { 3 } else { 1 });
            value.put(out);
        }
    }
}

/// Decodes a value and a flag written by [`put_flagged`]. Returns the same errors as
/// [`Field::take`].
pub fn take_flagged<T: Field>(input: &mut &[u8]) -> Result<(Option<T>, bool), StorageError> {
    match u8::take(input)? {
        tag @ (0 | 2) => Ok((None, tag == 2)),
        tag @ (1 | 3) => Ok((Some(T::take(input)?), tag == 3)),
        tag => Err(unknown("flagged value", tag)),
    }
}

impl<T: Field> Field for Vec<T> {
    fn put(&self, out: &mut Vec<u8>) {
        (self.len() as u64).put(out);
        for value in self {
            value.put(out);
        }
    }
    fn take(input: &mut &[u8]) -> Result<Self, StorageError> {
        let count = u64::take(input)?;
        (0..count).map(|_| T::take(input)).collect()
    }
}

impl<T: Field> Field for Arc<T> {
    fn put(&self, out: &mut Vec<u8>) {
        T::put(self, out);
    }
    fn take(input: &mut &[u8]) -> Result<Self, StorageError> {
        T::take(input).map(Self::new)
    }
}

impl<T: Field> Field for Box<T> {
    fn put(&self, out: &mut Vec<u8>) {
        T::put(self, out);
    }
    fn take(input: &mut &[u8]) -> Result<Self, StorageError> {
        T::take(input).map(Self::new)
    }
}

impl Field for Bytes {
    fn put(&self, out: &mut Vec<u8>) {
        (self.len() as u64).put(out);
        out.extend_from_slice(self);
    }
    fn take(input: &mut &[u8]) -> Result<Self, StorageError> {
        let count =
            usize::try_from(u64::take(input)?).map_err(|_| StorageError::Truncated("bytes"))?;
        take_bytes(input, count).map(Self::copy_from_slice)
    }
}

impl Field for String {
    fn put(&self, out: &mut Vec<u8>) {
        (self.len() as u64).put(out);
        out.extend_from_slice(self.as_bytes());
    }
    fn take(input: &mut &[u8]) -> Result<Self, StorageError> {
        let bytes = Bytes::take(input)?;
        Self::from_utf8(bytes.to_vec())
            .map_err(|reason| StorageError::Corrupt { what: "text", why: reason.to_string() })
    }
}

impl<A: Field, B: Field> Field for (A, B) {
    fn put(&self, out: &mut Vec<u8>) {
        self.0.put(out);
        self.1.put(out);
    }
    fn take(input: &mut &[u8]) -> Result<Self, StorageError> {
        Ok((A::take(input)?, B::take(input)?))
    }
}

impl Field for ProcessId {
    fn put(&self, out: &mut Vec<u8>) {
        let (tag, number): (u8, u16) = match self {
            Self::World => (0, 0),
            Self::Broker(id) => (1, id.0),
            Self::Controller(number) => (2, *number),
            Self::Client(number) => (3, *number),
        };
        tag.put(out);
        number.put(out);
    }
    fn take(input: &mut &[u8]) -> Result<Self, StorageError> {
        let tag = u8::take(input)?;
        let number = u16::take(input)?;
        match tag {
            0 => Ok(Self::World),
            1 => Ok(Self::Broker(BrokerId(number))),
            2 => Ok(Self::Controller(number)),
            3 => Ok(Self::Client(number)),
            _ => Err(unknown("process", tag)),
        }
    }
}

impl Field for ErrorCode {
    fn put(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&self.number().to_le_bytes());
    }
    fn take(input: &mut &[u8]) -> Result<Self, StorageError> {
        let bytes = take_bytes(input, 2)?;
        let number = i16::from_le_bytes(bytes.try_into().expect("the slice has two bytes"));
        Self::from_number(number).ok_or_else(|| unknown("error code", number))
    }
}

impl Field for DirectoryPath {
    fn put(&self, out: &mut Vec<u8>) {
        match self {
            Self::Root(LogDirectory::FIRST) => out.push(0),
            Self::Log(LogDirectory::FIRST, partition) => {
                out.push(1);
                partition.put(out);
            }
            Self::Root(directory) => out.extend_from_slice(&[2, directory.0]),
            Self::Log(directory, partition) => {
                out.extend_from_slice(&[3, directory.0]);
                partition.put(out);
            }
            Self::Deleted(directory, partition) => {
                out.extend_from_slice(&[4, directory.0]);
                partition.put(out);
            }
        }
    }
    fn take(input: &mut &[u8]) -> Result<Self, StorageError> {
        match u8::take(input)? {
            0 => Ok(Self::Root(LogDirectory::FIRST)),
            1 => TopicPartition::take(input)
                .map(|partition| Self::Log(LogDirectory::FIRST, partition)),
            2 => u8::take(input).map(LogDirectory).map(Self::Root),
            3 => Ok(Self::Log(LogDirectory(u8::take(input)?), TopicPartition::take(input)?)),
            4 => Ok(Self::Deleted(LogDirectory(u8::take(input)?), TopicPartition::take(input)?)),
            tag => Err(unknown("folder", tag)),
        }
    }
}

impl Field for FileName {
    fn put(&self, out: &mut Vec<u8>) {
        let (tag, number): (u8, u64) = match self {
            Self::Segment(base) => (0, base.0),
            Self::OffsetIndex(base) => (1, base.0),
            Self::TimeIndex(base) => (2, base.0),
            Self::LeaderEpochCheckpoint => (3, 0),
            Self::RecoveryPointCheckpoint => (4, 0),
            Self::HighWatermarkCheckpoint => (5, 0),
            Self::LogStartCheckpoint => (6, 0),
            Self::QuorumState => (7, 0),
            Self::CleanShutdown => (8, 0),
            Self::Temporary(number) => (9, u64::from(*number)),
            Self::Snapshot(end, _) => (10, end.0),
            Self::MetaProperties => (11, 0),
            Self::FactsEmitted => (12, 0),
            Self::CleanerCheckpoint => (13, 0),
            Self::Sparse => (23, 0),
            Self::Cleaned(part, base) => (14 + part_tag(*part), base.0),
            Self::Swap(part, base) => (17 + part_tag(*part), base.0),
            Self::Removed(part, base) => (20 + part_tag(*part), base.0),
            Self::ProducerSnapshot(end) => (24, end.0),
        };
        tag.put(out);
        number.put(out);
        if let Self::Snapshot(_, epoch) = self {
            epoch.put(out);
        }
    }
    fn take(input: &mut &[u8]) -> Result<Self, StorageError> {
        let tag = u8::take(input)?;
        let number = u64::take(input)?;
        match tag {
            0 => Ok(Self::Segment(Offset(number))),
            1 => Ok(Self::OffsetIndex(Offset(number))),
            2 => Ok(Self::TimeIndex(Offset(number))),
            3 => Ok(Self::LeaderEpochCheckpoint),
            4 => Ok(Self::RecoveryPointCheckpoint),
            5 => Ok(Self::HighWatermarkCheckpoint),
            6 => Ok(Self::LogStartCheckpoint),
            7 => Ok(Self::QuorumState),
            8 => Ok(Self::CleanShutdown),
            9 => {
                u8::try_from(number).map(Self::Temporary).map_err(|_| unknown("file name", number))
            }
            10 => LeaderEpoch::take(input).map(|epoch| Self::Snapshot(Offset(number), epoch)),
            11 => Ok(Self::MetaProperties),
            12 => Ok(Self::FactsEmitted),
            13 => Ok(Self::CleanerCheckpoint),
            23 => Ok(Self::Sparse),
            24 => Ok(Self::ProducerSnapshot(Offset(number))),
            14..=16 => part_from_tag(tag - 14).map(|part| Self::Cleaned(part, Offset(number))),
            17..=19 => part_from_tag(tag - 17).map(|part| Self::Swap(part, Offset(number))),
            20..=22 => part_from_tag(tag - 20).map(|part| Self::Removed(part, Offset(number))),
            _ => Err(unknown("file name", tag)),
        }
    }
}

/// Returns the number that identifies the kind of segment file (log or index) in the encoding. A
/// segment file's encoded tag is the sum of this number and the base tag of the file name.
fn part_tag(part: SegmentFile) -> u8 {
    match part {
        SegmentFile::Batches => 0,
        SegmentFile::OffsetIndex => 1,
        SegmentFile::TimeIndex => 2,
    }
}

fn part_from_tag(number: u8) -> Result<SegmentFile, StorageError> {
    match number {
        0 => Ok(SegmentFile::Batches),
        1 => Ok(SegmentFile::OffsetIndex),
        2 => Ok(SegmentFile::TimeIndex),
        _ => Err(unknown("part of a segment", number)),
    }
}

tagged_union!(ConfigResource, "configuration resource", { 0 Topic(name), 1 Broker(broker), 2 Cluster, 3 Group(group), 4 Quota(entity) });
