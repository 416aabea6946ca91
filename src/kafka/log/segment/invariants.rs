//! Asserts that a segment's size, largest timestamp and indexes agree with its batches.

use super::Segment;

impl Segment {
    /// Verifies the segment when it is loaded, closed or truncated. The time is linear in the
    /// number of batches.
    pub(in crate::log) fn assert_invariants(&self) {
        let mut position = 0;
        for batch in &self.batches {
            assert!(batch.position == position, "a batch must start where the previous one ends");
            position += batch.size;
        }
        assert!(self.size == position, "a segment's size must be the total size of its batches");
        let largest = self.batches.iter().map(|batch| batch.max_timestamp).max();
        assert!(
            self.largest_timestamp() == largest,
            "a segment's largest timestamp must be the largest timestamp of its batches"
        );
        assert!(
            self.producer_batches.last().is_none_or(|batch| batch.last < self.end()),
            "a segment must not keep the producer metadata of a removed batch"
        );
        for entry in self.offset_index.entries() {
            let indexed = self.batches.get(entry.batch).map(|batch| (batch.last(), batch.position));
            assert!(
                indexed == Some((entry.offset, entry.position)),
                "an offset index entry must point to its batch"
            );
        }
        for entry in self.time_index.entries() {
            let indexed = self.batches_from(entry.offset).first().map(|batch| batch.max_timestamp);
            assert!(
                indexed == Some(entry.timestamp),
                "a time index entry must point to a batch with its timestamp"
            );
        }
    }
}
