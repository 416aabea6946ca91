//! Checks a segment's indexes by comparing an indexed lookup with a full scan, and reports both
//! results in an event.
//!
//! The index check runs when a log is loaded, and also when a segment is closed and its indexes
//! become final. The scan visits every batch in the segment, so each segment is checked only once
//! per process incarnation.
//!
//! Invariant: this module only reads in-memory state and emits events.
//!
//! Kafka differs: Kafka does not compare its indexes with a scan. The simulator needs the
//! comparison for the `index-matches-scan` check.

use std::sync::Arc;

use super::segment::Segment;
use tribunal_model::context::Context;
use tribunal_model::event::{IndexProbe, LogFact};
use tribunal_model::ids::{Offset, TopicPartition};
use tribunal_model::time::Timestamp;

impl Segment {
    /// Checks the indexes with two lookups: one for the offset in the middle of the segment, and
    /// one for the timestamp of the last batch. Does nothing if the segment is empty.
    pub(super) fn probe_indexes(&self, partition: TopicPartition, cx: &mut Context<'_>) {
        let Some(last) = self.batches().last().copied() else { return };
        let middle = Offset(self.base().0.midpoint(last.last().0));
        for probe in
            [self.probe_offset(middle), self.probe_timestamp(last.max_timestamp, last.last())]
        {
            let probe = IndexProbe { partition, ..probe };
            cx.emit(LogFact::IndexProbed { probe: Arc::new(probe) });
        }
    }

    fn probe_offset(&self, offset: Offset) -> IndexProbe {
        let indexed = self.batches_from(offset).first();
        let scanned = self.batches().iter().find(|batch| batch.last() >= offset);
        self.probe(offset, None, indexed.map(|batch| batch.base), scanned.map(|batch| batch.base))
    }

    fn probe_timestamp(&self, timestamp: Timestamp, offset: Offset) -> IndexProbe {
        let indexed =
            self.batches_since(timestamp).iter().find(|batch| batch.max_timestamp >= timestamp);
        let scanned = self.batches().iter().find(|batch| batch.max_timestamp >= timestamp);
        self.probe(
            offset,
            Some(timestamp),
            indexed.map(|batch| batch.base),
            scanned.map(|batch| batch.base),
        )
    }

    fn probe(
        &self,
        offset: Offset,
        timestamp: Option<Timestamp>,
        indexed: Option<Offset>,
        scanned: Option<Offset>,
    ) -> IndexProbe {
        IndexProbe {
            partition: TopicPartition::default(),
            base: self.base(),
            offset,
            timestamp,
            indexed,
            scanned,
        }
    }
}
