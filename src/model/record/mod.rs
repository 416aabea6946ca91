//! Version 2 of the record batch format, byte-for-byte compatible with Kafka.
//!
//! A batch consists of a 61-byte header ([`BatchHeader`]) followed by records ([`Record`]). Each
//! record uses varint lengths and stores its timestamp and offset as deltas from the header. The
//! leader sets the base offset and leader epoch when it appends the batch. The checksum does not
//! cover those two fields, so the producer's checksum remains valid all the way to the consumer.
//!
//! A compressed batch is stored and forwarded unchanged, and is decompressed only to read its
//! records (see [`codec`]).
//!
//! Invariant: decoding never panics. For any input, the decoder returns either a value or a
//! [`StorageError`](crate::error::StorageError). The decoder allocates memory only for as many
//! records as fit in the input, regardless of the count in the header.
//!
//! Source: Kafka's `DefaultRecordBatch`, `DefaultRecord`, `MemoryRecordsBuilder`; KIP-98 (format
//! v2), KIP-32 (timestamps).
//!
//! Formats v0 and v1 are not modeled.

mod batch;
mod builder;
pub mod clean;
pub mod codec;
pub mod control;
mod digest;
mod header;
mod stamp;
mod varint;
mod wire;

pub use batch::{Record, RecordBatch, batches_of};
pub use builder::{BatchBuilder, encode};
pub use digest::digest;
pub use header::{Attributes, BatchHeader, Compression, HEADER_BYTES, base_offset_of};
pub use stamp::{Stamp, restamp, stamp, stamp_producer, stamp_transactional};

pub use batch::{facts_of, verify, verify_body, with_records};
pub use codec::decompress_batch;
pub use wire::each_record;
