//! A file on a simulated disk. The file is stored as a list of appended chunks, along with the
//! length of its durable prefix.
//!
//! After a failed sync, the page cache may mark pages as clean even though they never reached the
//! device (`falsely_clean`). Those pages can still be read, but they are lost in a power failure
//! even if a later sync succeeded.
//!
//! Invariant: `synced` never exceeds the file length, and no range in `falsely_clean` extends
//! beyond `synced`. The chunks are contiguous from position 0. Chunks are grouped into shared 64 KB
//! blocks, so cloning, truncating and reading do not copy the payload.
//!
//! A simulated power failure never undoes a truncation, because journaling file systems order
//! truncations before later writes.

use std::ops::Range;
use std::sync::Arc;

use bytes::{Bytes, BytesMut};

use tribunal_model::time::Timestamp;

/// The size in bytes at which a block is full and a new block is started.
const BLOCK_BYTES: u64 = 64 * 1024;
/// The number of chunks at the end of a file that a read tries first.
const RECENT_CHUNKS: usize = 3;

#[derive(Clone, Debug, Default)]
pub(super) struct DiskFile {
    blocks: Vec<Arc<ChunkGroup>>,
    length: u64,
    synced: u64,
    /// The byte ranges that a failed sync marked as clean, in ascending order.
    falsely_clean: Vec<Range<u64>>,
    /// The original contents of each range that a fault has changed or dropped since the last power
    /// failure, oldest first.
    overwritten: Vec<(u64, Bytes)>,
    /// The time of the last write, according to the server's wall clock.
    pub(super) modified: Timestamp,
}

/// A group of appended chunks, each stored with its position in the file.
#[derive(Clone, Debug, Default)]
struct ChunkGroup {
    chunks: Vec<(u64, Bytes)>,
}

impl ChunkGroup {
    fn start(&self) -> u64 {
        self.chunks.first().map_or(0, |(position, _)| *position)
    }
}

impl DiskFile {
    pub(super) fn length(&self) -> u64 {
        self.length
    }

    /// Returns the number of unsynced bytes at the end of the file.
    pub(super) fn unsynced(&self) -> u64 {
        self.length - self.synced
    }

    /// Appends a chunk and returns its position.
    pub(super) fn append(&mut self, bytes: Bytes) -> u64 {
        let position = self.length;
        // Do not store an empty chunk. Chunks are looked up by position, and an empty chunk would
        // have the same position as the next chunk.
        if bytes.is_empty() {
            return position;
        }
        // This write replaces data that a failed sync dropped.
        self.overwritten.retain(|(lost, _)| *lost < position);
        self.length += bytes.len() as u64;
        match self.blocks.last_mut() {
            Some(block) if position - block.start() < BLOCK_BYTES => {
                Arc::make_mut(block).chunks.push((position, bytes));
            }
            _ => self.blocks.push(Arc::new(ChunkGroup { chunks: vec![(position, bytes)] })),
        }
        position
    }

    /// Reads `count` bytes starting at position `position`. Returns `None` if the range extends
    /// past the end of the file.
    pub(super) fn read(&self, position: u64, count: u64) -> Option<Bytes> {
        if position.checked_add(count)? > self.length {
            return None;
        }
        if count == 0 {
            return Some(Bytes::new());
        }
        // Followers and consumers usually read the most recent data, so try the last chunks before
        // searching.
        let recent = self.blocks.last()?.chunks.iter().rev();
        if let Some((start, chunk)) =
            recent.take(RECENT_CHUNKS).find(|(start, _)| *start <= position)
        {
            let range = to_index(position - start)..to_index(position - start + count);
            if range.end <= chunk.len() {
                return Some(chunk.slice(range));
            }
        }
        let mut parts = self.chunks_from(position);
        let (start, first) = parts.next()?;
        let skip = usize::try_from(position - start).ok()?;
        let requested = usize::try_from(count).ok()?;
        if first.len() - skip >= requested {
            return Some(first.slice(skip..skip + requested));
        }
        let mut buffer = BytesMut::with_capacity(requested);
        buffer.extend_from_slice(&first.slice(skip..));
        for (_, part) in parts {
            let missing = requested - buffer.len();
            buffer.extend_from_slice(&part.slice(..part.len().min(missing)));
            if buffer.len() == requested {
                break;
            }
        }
        Some(buffer.freeze())
    }

    pub(super) fn truncate(&mut self, to: u64) {
        if to >= self.length {
            return;
        }
        self.blocks.truncate(self.blocks.partition_point(|block| block.start() < to));
        if let Some(block) = self.blocks.last_mut() {
            let chunks = &mut Arc::make_mut(block).chunks;
            chunks.truncate(chunks.partition_point(|(position, _)| *position < to));
            if let Some((position, chunk)) = chunks.last_mut() {
                chunk.truncate(usize::try_from(to - *position).unwrap_or(usize::MAX));
            }
        }
        self.length = to;
        self.synced = self.synced.min(to);
        self.falsely_clean.retain(|range| range.start < to);
        if let Some(last) = self.falsely_clean.last_mut() {
            last.end = last.end.min(to);
        }
        // Data that the server itself truncated must never be restored.
        self.overwritten.retain(|(position, _)| *position < to);
        for (position, bytes) in &mut self.overwritten {
            bytes.truncate(to_index(to - *position));
        }
    }

    /// Writes the dirty pages to the device. A page is skipped if an earlier failed sync marked it
    /// as clean.
    pub(super) fn sync(&mut self) {
        self.synced = self.length;
    }

    /// Simulates a failed sync, after which the page cache either drops the unsynced pages or marks
    /// them as clean.
    ///
    /// Btrfs drops the pages, whereas ext4 and XFS keep them. See Rebello et al., "Can Applications
    /// Recover from fsync Failures?" (2020).
    pub(super) fn fail_sync(&mut self, drops: bool) {
        if drops {
            let dropped = self.read(self.synced, self.unsynced()).unwrap_or_default();
            self.truncate(self.synced);
            self.overwritten.extend((!dropped.is_empty()).then_some((self.synced, dropped)));
        } else if self.synced < self.length {
            self.falsely_clean.push(self.synced..self.length);
            // The pages are now marked as clean, so no later sync will write them.
            self.synced = self.length;
        }
    }

    /// Returns the byte ranges that could be lost in a power failure, in ascending order.
    pub(super) fn not_durable(&self) -> Vec<Range<u64>> {
        let tail = (self.synced < self.length).then_some(self.synced..self.length);
        self.falsely_clean.iter().cloned().chain(tail).collect()
    }

    pub(super) fn is_durable(&self) -> bool {
        self.synced == self.length && self.falsely_clean.is_empty()
    }

    /// Makes any injected corruption permanent.
    pub(super) fn make_corruption_permanent(&mut self) {
        self.overwritten.clear();
    }

    /// Returns `true` if no fault has altered the file's data since the last power failure.
    pub(super) fn is_intact(&self) -> bool {
        self.overwritten.is_empty()
    }

    /// Simulates a power failure. The first `kept` unsynced bytes survive, except for the bytes in
    /// the range `torn`. Lost ranges in the middle of the file read as zeros. Returns the number of
    /// bytes lost.
    pub(super) fn lose_power(&mut self, kept: u64, torn: Option<Range<u64>>) -> u64 {
        let before = self.length;
        let synced = self.synced;
        self.truncate(synced.saturating_add(kept).min(before));
        let mut lost = before - self.length;
        self.sync();
        // The torn sector may begin with synced bytes, which are already on the device and are not
        // lost.
        let torn = torn
            .map(|torn| torn.start.max(synced)..torn.end.min(self.length))
            .filter(|torn| torn.start < torn.end);
        let falsely_clean = std::mem::take(&mut self.falsely_clean);
        // Iterate in reverse, so that consecutive lost ranges at the end of the file each shorten
        // the file.
        for lost_range in falsely_clean.into_iter().chain(torn).rev() {
            lost += lost_range.end - lost_range.start;
            if lost_range.end == self.length {
                self.truncate(lost_range.start);
            } else {
                self.overwrite(
                    lost_range.start,
                    &vec![0; usize::try_from(lost_range.end - lost_range.start).unwrap_or(0)],
                );
            }
        }
        lost
    }

    /// Overwrites bytes and saves the original contents so that they can be restored.
    pub(super) fn corrupt(&mut self, position: u64, bytes: &[u8]) {
        let count = (bytes.len() as u64).min(self.length.saturating_sub(position));
        let original = self.read(position, count).unwrap_or_default();
        self.overwrite(position, bytes);
        self.record_lost(position, original);
    }

    /// Saves the bytes that should be at position `position`, so that they can be restored.
    pub(super) fn record_lost(&mut self, position: u64, original: Bytes) {
        self.overwritten.push((position, original));
    }

    /// Undoes all changes that faults have made since the last power failure, and makes the whole
    /// file durable.
    pub(super) fn restore(&mut self) {
        // Undo the newest change first, because several faults may have changed the same bytes.
        for (position, original) in std::mem::take(&mut self.overwritten).into_iter().rev() {
            if position == self.length {
                self.append(original);
            } else {
                self.overwrite(position, &original);
            }
        }
        self.falsely_clean.clear();
        self.sync();
    }

    /// Overwrites existing bytes, ignoring any bytes past the end of the file.
    pub(super) fn overwrite(&mut self, position: u64, bytes: &[u8]) {
        let end = position.saturating_add(bytes.len() as u64);
        let first =
            self.blocks.partition_point(|block| block.start() <= position).saturating_sub(1);
        for block in self.blocks.iter_mut().skip(first).take_while(|block| block.start() < end) {
            for (start, chunk) in &mut Arc::make_mut(block).chunks {
                let chunk_end = *start + chunk.len() as u64;
                let (from, to) = (position.max(*start), end.min(chunk_end));
                if from >= to {
                    continue;
                }
                let mut changed = BytesMut::from(chunk.as_ref());
                let (target_range, source_range) = (
                    to_index(from - *start)..to_index(to - *start),
                    to_index(from - position)..to_index(to - position),
                );
                if let (Some(old), Some(new)) =
                    (changed.get_mut(target_range), bytes.get(source_range))
                {
                    old.copy_from_slice(new);
                }
                *chunk = changed.freeze();
            }
        }
    }

    /// Returns an iterator over the chunks, starting with the chunk that contains position
    /// `position`.
    fn chunks_from(&self, position: u64) -> impl Iterator<Item = (u64, &Bytes)> {
        let block =
            self.blocks.partition_point(|block| block.start() <= position).saturating_sub(1);
        let mut blocks = self.blocks.get(block..).unwrap_or_default().iter();
        let first = blocks.next().map_or(&[][..], |block| &block.chunks);
        let skipped = first.partition_point(|(start, _)| *start <= position).saturating_sub(1);
        let chunks = first.get(skipped..).unwrap_or_default().iter();
        chunks.chain(blocks.flat_map(|block| &block.chunks)).map(|(start, chunk)| (*start, chunk))
    }
}

fn to_index(bytes: u64) -> usize {
    usize::try_from(bytes).unwrap_or(usize::MAX)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::{any, prop_assert_eq, proptest};

    use super::*;

    proptest! {
        // Use a fixed seed so that the test is reproducible.
        #![proptest_config(proptest::test_runner::Config {
            rng_seed: proptest::test_runner::RngSeed::Fixed(1),
            failure_persistence: None,
            ..Default::default()
        })]

        #[test]
        fn reads_match_vec_model(
            steps in proptest::collection::vec((0_u8..5, 0_usize..30_000, any::<u8>()), 1..40),
            (from, count) in (0_usize..100_000, 0_usize..70_000),
        ) {
            let (mut file, mut model) = (DiskFile::default(), Vec::new());
            for (what, size, byte) in steps {
                match what {
                    0 => {
                        file.truncate(size as u64);
                        model.truncate(size);
                    }
                    1 => {
                        let some = vec![byte; size / 7];
                        file.overwrite(size as u64, &some);
                        model.iter_mut().skip(size).zip(some).for_each(|(old, new)| *old = new);
                    }
                    _ => {
                        prop_assert_eq!(
                            file.append(Bytes::from(vec![byte; size])),
                            model.len() as u64
                        );
                        model.extend(std::iter::repeat_n(byte, size));
                    }
                }
                prop_assert_eq!(file.length(), model.len() as u64);
            }
            let requested = model.get(from..from + count).map(<[u8]>::to_vec);
            prop_assert_eq!(
                file.read(from as u64, count as u64).map(|bytes| bytes.to_vec()),
                requested
            );
        }
    }

    fn contents(file: &DiskFile) -> Vec<u8> {
        file.read(0, file.length()).expect("the whole file is readable").to_vec()
    }

    fn file(parts: &[(&'static str, bool)]) -> DiskFile {
        let mut file = DiskFile::default();
        for (part, is_synced) in parts {
            file.append(Bytes::from_static(part.as_bytes()));
            if *is_synced {
                file.sync();
            }
        }
        file
    }

    #[test]
    fn later_sync_does_not_persist_pages_whose_sync_failed() {
        let mut file = file(&[("old", true), ("new", false)]);
        file.fail_sync(false);
        file.append(Bytes::from_static(b"later"));
        file.sync();
        assert_eq!(
            (contents(&file).as_slice(), file.not_durable().first()),
            (&b"oldnewlater"[..], Some(&(3..6))),
            "reads see the data in the page cache"
        );
        assert_eq!(file.lose_power(0, None), 3);
        assert_eq!(contents(&file), b"old\0\0\0later");
        assert!(file.is_durable());
    }

    #[test]
    fn failed_sync_drops_pages_immediately() {
        let mut file = file(&[("old", true), ("new", false)]);
        file.fail_sync(true);
        assert_eq!(contents(&file), b"old");
    }

    #[test]
    fn torn_write_can_lose_middle_sector() {
        let mut file = file(&[("synced", true), ("aaabbbccc", false)]);
        assert_eq!(file.lose_power(9, Some(9..12)), 3);
        assert_eq!(contents(&file), b"syncedaaa\0\0\0ccc");
        let mut file = self::file(&[("synced", true), ("aaabbbccc", false)]);
        assert_eq!(file.lose_power(7, Some(0..8)), 4, "what was synced is never torn");
        assert_eq!(contents(&file), b"synced\0\0abbbc");
    }
}
