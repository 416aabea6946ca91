//! Producer snapshots, which persist the producer state as of the start of a segment.
//!
//! The log writes a snapshot when it rolls a segment, and reads the latest snapshot at startup. The
//! snapshot preserves the state of producers whose batches have since been deleted. The file uses
//! Kafka's format (`ProducerSnapshot.json`, version 1): a version, a checksum of the remaining
//! bytes, and one entry per producer that describes the producer's last batch.
//!
//! Invariant: if a snapshot is corrupt, the log ignores it and reads the next older snapshot.
//!
//! Source: `ProducerStateManager.takeSnapshot`, `readSnapshot`.
//!
//! Kafka differs: Kafka writes a snapshot for every segment, even if there are no producers, and
//! flushes the snapshot together with the segment. This implementation writes a snapshot only if
//! there is a producer, flushes it immediately, and retains only the latest two snapshots.

use std::collections::VecDeque;

use bytes::{Buf, BufMut, Bytes, BytesMut};

use super::checkpoint::replace;
use super::location::LogLocation;
use super::partition_log::PartitionLog;
use super::producers::{BatchMetadata, ProducerEntry, ProducerStates};
use tribunal_model::context::{Context, Disk};
use tribunal_model::error::StorageError;
use tribunal_model::files::FileName;
use tribunal_model::ids::{Offset, ProducerEpoch, ProducerId, Sequence};
use tribunal_model::internal::Repair;
use tribunal_model::sorted::StableSort;
use tribunal_model::time::Timestamp;

const VERSION: i16 = 1;
/// The size of an entry in bytes.
const ENTRY_BYTES: usize = 46;
/// The number of producer snapshots to retain. An older snapshot is kept because the latest
/// snapshot becomes unusable if the end of the log is lost.
const RETAINED_SNAPSHOTS: usize = 2;

impl PartitionLog {
    /// Writes a snapshot of the producer state at the log end offset and deletes old snapshots.
    /// Returns an error if a [`Disk`] operation fails.
    pub(super) fn write_producer_snapshot(
        &mut self,
        disk: &mut dyn Disk,
    ) -> Result<(), StorageError> {
        if self.producers.is_empty() {
            return Ok(());
        }
        let file = self.location.file(FileName::ProducerSnapshot(self.end_offset()));
        replace(file, encode(&self.producers), self.location.folder_sync, disk)?;
        let snapshots = snapshots(&disk.list(self.location.partition_dir()));
        for old in snapshots.iter().rev().skip(RETAINED_SNAPSHOTS) {
            disk.delete(self.location.file(FileName::ProducerSnapshot(*old)))?;
        }
        Ok(())
    }

    /// Restores the producer state at startup. Kafka discards the snapshots up to the log start
    /// offset. After a clean shutdown, it also has a snapshot at the log end offset.
    pub(super) fn load_producers(
        &mut self,
        snapshots: &[Offset],
        was_clean: bool,
        cx: &mut Context<'_>,
    ) -> Result<(), StorageError> {
        let end = self.end_offset();
        let is_empty = self.start == end;
        let discards =
            !cx.is_repaired(Repair::RememberDeletedProducers) && (is_empty || !was_clean);
        let (discarded, kept) =
            snapshots.split_at(snapshots.partition_point(|at| discards && *at <= self.start));
        for offset in discarded {
            cx.delete(self.location.file(FileName::ProducerSnapshot(*offset)))?;
        }
        self.rebuild_producers(&read_newest(kept, self.location, end, cx)?);
        if discards && is_empty && !self.producers.is_empty() {
            // The segments still contain the deleted batches, which a later rebuild must ignore.
            self.rebuild_producers(&ProducerStates::empty_at(end));
            let file = self.location.file(FileName::ProducerSnapshot(end));
            replace(file, encode(&self.producers), self.location.folder_sync, cx)?;
        }
        Ok(())
    }

    /// Replaces the snapshots beyond the log end offset with a snapshot at that offset. Otherwise,
    /// recovery could restore a truncated batch's metadata after the log has grown again, and the
    /// leader would acknowledge a retry of that batch without appending it.
    ///
    /// Returns an error if a [`Disk`] operation fails.
    ///
    /// Source: `ProducerStateManager.truncateAndReload`, `UnifiedLog.rebuildProducerState`.
    pub(super) fn truncate_producer_snapshots(
        &mut self,
        disk: &mut dyn Disk,
    ) -> Result<(), StorageError> {
        let mut stale = snapshots(&disk.list(self.location.partition_dir()));
        stale.retain(|offset| *offset > self.end_offset());
        for offset in &stale {
            disk.delete(self.location.file(FileName::ProducerSnapshot(*offset)))?;
        }
        if !stale.is_empty() {
            self.location.sync_partition_dir(disk)?;
        }
        self.write_producer_snapshot(disk)
    }
}

/// Returns the producer state from the latest readable snapshot. Deletes any snapshots beyond
/// `end`, because they describe batches that are not in the log.
///
/// Returns an error if a [`Disk`] operation fails.
fn read_newest(
    snapshots: &[Offset],
    location: LogLocation,
    end: Offset,
    disk: &mut dyn Disk,
) -> Result<ProducerStates, StorageError> {
    for offset in snapshots.iter().copied().rev() {
        let file = location.file(FileName::ProducerSnapshot(offset));
        if offset > end {
            disk.delete(file)?;
            continue;
        }
        let length = disk.len(file).unwrap_or(0);
        if let Some(producers) = decode(disk.read(file, 0, length)?) {
            return Ok(if producers.is_empty() {
                ProducerStates::empty_at(offset)
            } else {
                producers
            });
        }
    }
    Ok(ProducerStates::default())
}

/// Returns the offsets of the snapshot files in `names`, in ascending order.
pub(super) fn snapshots(names: &[FileName]) -> Vec<Offset> {
    let mut found: Vec<Offset> = names
        .iter()
        .filter_map(|name| if let FileName::ProducerSnapshot(at) = name { Some(*at) } else { None })
        .collect();
    found.stable_sort();
    found
}

fn encode(producers: &ProducerStates) -> Bytes {
    let states = producers.states();
    let mut entries = BytesMut::with_capacity(4 + ENTRY_BYTES * states.len());
    entries.put_i32(i32::try_from(states.len()).expect("a log has fewer than 2^31 producers"));
    for (id, state) in states {
        let last = state.batches.back();
        let sequence = last
            .and_then(BatchMetadata::next_sequence)
            .map_or(-1, |next| next.previous().0.cast_signed());
        let delta = last.map_or(0, |batch| batch.last.since(batch.base));
        entries.put_u64(id.0);
        entries.put_u16(state.epoch.0);
        entries.put_i32(sequence);
        entries.put_i64(last.map_or(-1, |batch| batch.last.0.cast_signed()));
        entries.put_i32(i32::try_from(delta).expect("a batch spans fewer than 2^31 offsets"));
        entries.put_i64(state.timestamp.0);
        entries.put_i32(state.coordinator_epoch);
        entries.put_i64(state.open_since.map_or(-1, |first| first.0.cast_signed()));
    }
    let mut bytes = BytesMut::with_capacity(6 + entries.len());
    bytes.put_i16(VERSION);
    bytes.put_u32(crc32c::crc32c(&entries));
    bytes.extend_from_slice(&entries);
    bytes.freeze()
}

/// Decodes a snapshot, or returns `None` if the bytes are not a valid snapshot.
fn decode(mut bytes: Bytes) -> Option<ProducerStates> {
    let version = bytes.try_get_i16().ok()?;
    let checksum = bytes.try_get_u32().ok()?;
    if version != VERSION || checksum != crc32c::crc32c(&bytes) {
        return None;
    }
    let count = usize::try_from(bytes.try_get_i32().ok()?).ok()?;
    if bytes.len() != count.checked_mul(ENTRY_BYTES)? {
        return None;
    }
    let mut producers = ProducerStates::default();
    for _ in 0..count {
        let (id, epoch) = (ProducerId(bytes.get_u64()), ProducerEpoch(bytes.get_u16()));
        let (sequence, last, delta) = (bytes.get_i32(), bytes.get_i64(), bytes.get_i32());
        let timestamp = Timestamp(bytes.get_i64());
        let coordinator_epoch = bytes.get_i32();
        let open_since = u64::try_from(bytes.get_i64()).ok().map(Offset);
        let batch = || {
            let (last, delta) = (u64::try_from(last).ok()?, u32::try_from(delta).ok()?);
            let first = Sequence(u32::try_from(sequence).ok()?).minus(delta);
            let base = Offset(last.checked_sub(u64::from(delta))?);
            let (is_transactional, marker) = (false, None);
            Some(BatchMetadata {
                id,
                epoch,
                first: Some(first),
                is_transactional,
                marker,
                base,
                last: Offset(last),
                timestamp,
            })
        };
        let batches: VecDeque<BatchMetadata> = batch().into_iter().collect();
        producers.insert(
            id,
            ProducerEntry {
                epoch,
                batches,
                timestamp,
                open_since,
                coordinator_epoch,
                last_marker: None,
            },
        );
    }
    Some(producers)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn producers() -> ProducerStates {
        let batch = |id, first, base, last| BatchMetadata {
            id: ProducerId(id),
            epoch: ProducerEpoch(2),
            first: Some(Sequence(first)),
            is_transactional: false,
            marker: None,
            base: Offset(base),
            last: Offset(last),
            timestamp: Timestamp(1_000),
        };
        ProducerStates::from_batches(
            [batch(7, 3, 10, 12), batch(9, Sequence::LAST.0, 13, 14)].iter(),
        )
    }

    #[test]
    fn snapshot_keeps_last_batch_per_producer() {
        assert_eq!(decode(encode(&producers())), Some(producers()));
        assert_eq!(decode(encode(&ProducerStates::default())), Some(ProducerStates::default()));
    }

    #[test]
    fn rejects_corrupt_snapshot() {
        let encoded = encode(&producers());
        for position in 0..encoded.len() {
            assert_eq!(decode(encoded.slice(..position)), None, "{position} bytes");
            let mut corrupted = encoded.to_vec();
            corrupted.iter_mut().skip(position).take(1).for_each(|byte| *byte ^= 1);
            assert_eq!(
                decode(Bytes::from(corrupted)),
                None,
                "corruption of byte {position} was not detected"
            );
        }
    }
}
