//! Retention and compaction for the fake cluster in [`super::testing`]. A test record's digest
//! (hash) determines the record's key and whether the record is a tombstone.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;

use super::testing::{Cluster, ORDERS, b, k, set};
use tribunal::check::LogPosition;
use tribunal::event::{
    CleanedFacts, CleaningReason, ControllerFact, LogFact, ReplicaFact, RetentionFacts,
    RetentionReason, TopicFacts,
};
use tribunal::ids::{Digest, LeaderEpoch, Offset, PartitionIndex, TopicId, TopicPartition};
use tribunal::time::{Duration, Instant, Timestamp};

/// A partition that exists only on b1 and whose records expire almost immediately.
pub(super) const STATUS: TopicPartition =
    TopicPartition { topic: TopicId(2), partition: PartitionIndex(0) };

/// How long the topic's tombstones remain readable.
pub(super) const DELETE_RETENTION: Duration = Duration::from_millis(5);

/// The offsets that are missing from each log, and the cleaner's state.
#[derive(Clone, Debug, Default)]
pub(super) struct CompactionState {
    gaps: [BTreeSet<u64>; 3],
    /// The base offset of each record's batch.
    bases: BTreeMap<u64, u64>,
    horizons: BTreeMap<u64, Timestamp>,
}

impl Cluster {
    /// Returns the topic's configuration.
    pub(super) fn config() -> Vec<(String, String)> {
        let keys = [
            ("cleanup.policy", "compact,delete"),
            ("delete.retention.ms", "5"),
            ("retention.bytes", "400"),
        ];
        keys.map(|(key, value)| (key.to_owned(), value.to_owned())).into()
    }

    /// Returns the key of the record with this digest. Test records use only three distinct keys.
    pub(super) fn key(digest: Digest) -> Bytes {
        Bytes::from((digest.0 % 3).to_string())
    }

    pub(super) fn is_tombstone(digest: Digest) -> bool {
        digest.0 % 4 == 1
    }

    /// Returns a digest for a record with the given key.
    pub(super) fn digest_of(key: u64, number: u64, is_tombstone: bool) -> Digest {
        let is_match =
            |digest: &Digest| digest.0 % 3 == key && Self::is_tombstone(*digest) == is_tombstone;
        (number * 100..)
            .map(Digest)
            .find(is_match)
            .expect("one of any 12 consecutive digests matches")
    }

    /// Appends, replicates and commits one batch, and returns its first offset.
    pub(super) fn store(&mut self, digests: &[Digest]) -> u64 {
        let base = self.append(digests);
        self.replicate_all();
        self.advance(base + digests.len() as u64);
        base
    }

    pub(super) fn is_gap(&self, broker: u16, offset: u64) -> bool {
        self.gaps(broker).contains(&offset)
    }

    fn gaps(&self, broker: u16) -> &BTreeSet<u64> {
        self.compaction.gaps.get(usize::from(broker - 1)).expect("the broker ID is between 1 and 3")
    }

    fn gaps_mut(&mut self, broker: u16) -> &mut BTreeSet<u64> {
        self.compaction
            .gaps
            .get_mut(usize::from(broker - 1))
            .expect("the broker ID is between 1 and 3")
    }

    /// Marks the records at these offsets as missing from a broker's disk.
    pub(super) fn mark_missing(&mut self, broker: u16, offsets: &[u64]) {
        self.gaps_mut(broker).extend(offsets);
    }

    pub(super) fn truncate_gaps(&mut self, broker: u16, to: u64) {
        self.gaps_mut(broker).split_off(&to);
    }

    pub(super) fn begin_batch(&mut self, base: u64, count: usize) {
        self.compaction.bases.extend((base..).take(count).map(|offset| (offset, base)));
        self.compaction.horizons.remove(&base);
    }

    /// Advances a follower by one offset if the leader's log has a gap at the follower's log end
    /// offset. Returns whether there was a gap.
    pub(super) fn replicate_gap(
        &mut self,
        leader: u16,
        follower: u16,
        epoch: LeaderEpoch,
        digest: Digest,
    ) -> bool {
        let offset = self.end(follower);
        let is_gap = self.is_gap(leader, offset);
        if is_gap {
            self.log_mut(follower).push((epoch, digest));
            self.gaps_mut(follower).insert(offset);
        }
        is_gap
    }

    pub(super) fn wall_clock(&self) -> Timestamp {
        let now = self.events.last().map_or(Instant::ZERO, |event| event.at);
        Timestamp::RUN_START.plus(Duration(now.0))
    }

    /// Makes a broker's cleaner correctly compact its log up to the last committed record.
    pub(super) fn clean(&mut self, broker: u16) {
        let end = self.high_watermark.min(self.end(broker)).saturating_sub(1);
        let present: Vec<(u64, Digest)> =
            (0..end).zip(self.log(broker)).map(|(offset, (_, digest))| (offset, *digest)).collect();
        let present: Vec<_> =
            present.into_iter().filter(|(offset, _)| !self.is_gap(broker, *offset)).collect();
        let latest: BTreeMap<u64, u64> =
            present.iter().map(|(offset, digest)| (digest.0 % 3, *offset)).collect();
        self.push(
            b(broker),
            LogFact::CleaningStarted {
                partition: ORDERS,
                first_dirty: Offset(0),
                end: Offset(end),
            },
        );
        let (mut dropped, mut horizons, wall) = (Vec::new(), Vec::new(), self.wall_clock());
        for (offset, digest) in present {
            let base = self.compaction.bases.get(&offset).copied().unwrap_or(offset);
            if latest.get(&(digest.0 % 3)) != Some(&offset) {
                dropped.push((offset, CleaningReason::Superseded));
            } else if Self::is_tombstone(digest) {
                match self.compaction.horizons.get(&base) {
                    // All replicas are in sync, so none of them can resurrect the deleted key.
                    Some(horizon) if *horizon <= wall && self.isr.len() == 3 => {
                        dropped.push((offset, CleaningReason::Tombstone));
                    }
                    Some(_) => {}
                    None => horizons.push((Offset(base), wall.plus(DELETE_RETENTION))),
                }
            }
        }
        self.compaction.horizons.extend(horizons.iter().map(|(base, horizon)| (base.0, *horizon)));
        self.push_cleaned(broker, end, &dropped, horizons);
        self.finish_cleaning(broker, end);
    }

    pub(super) fn finish_cleaning(&mut self, broker: u16, end: u64) {
        let end = Offset(end);
        self.push(
            b(broker),
            LogFact::CleaningFinished {
                partition: ORDERS,
                end,
                bytes_before: 100,
                bytes_after: 100,
            },
        );
    }

    /// Makes a broker's cleaner remove the given records.
    pub(super) fn drop_records(&mut self, broker: u16, dropped: &[(u64, CleaningReason)]) {
        self.push_cleaned(broker, self.end(broker), dropped, Vec::new());
    }

    pub(super) fn push_cleaned(
        &mut self,
        broker: u16,
        end: u64,
        dropped: &[(u64, CleaningReason)],
        horizons: Vec<(Offset, Timestamp)>,
    ) {
        self.gaps_mut(broker).extend(dropped.iter().map(|(offset, _)| *offset));
        let cleaned = CleanedFacts {
            partition: ORDERS,
            base: Offset(0),
            end: Offset(end),
            wall: self.wall_clock(),
            kept: 0,
            dropped: dropped.iter().map(|(offset, reason)| (Offset(*offset), *reason)).collect(),
            horizons,
            bytes_before: 100,
            bytes_after: 100,
        };
        self.push(b(broker), LogFact::SegmentCleaned { cleaned: Arc::new(cleaned) });
    }

    /// Makes a broker delete the records between two offsets to enforce retention.
    pub(super) fn expire(&mut self, broker: u16, base: u64, end: u64, reason: RetentionReason) {
        self.delete_segment(
            broker,
            LogPosition::new(ORDERS, Offset(base)),
            Offset(end),
            Offset(self.high_watermark),
            reason,
        );
    }

    fn delete_segment(
        &mut self,
        broker: u16,
        first: LogPosition,
        end: Offset,
        high_watermark: Offset,
        reason: RetentionReason,
    ) {
        let segment = RetentionFacts {
            partition: first.partition,
            base: first.offset,
            end,
            size: 100,
            largest_timestamp: Timestamp::RUN_START,
            wall: self.wall_clock(),
            log_size: 1_000,
            high_watermark,
            why: reason,
        };
        self.push(b(broker), LogFact::SegmentDeleted { segment: Arc::new(segment) });
    }

    /// Makes b1 write a segment for another topic and delete it when it expires.
    pub(super) fn write_and_expire_status(&mut self) {
        let config = vec![("retention.ms".to_owned(), "10".to_owned())];
        let topic = TopicFacts {
            id: STATUS.topic,
            name: "status".into(),
            partitions: 1,
            replication_factor: 1,
            config,
        };
        self.push(k(1), ControllerFact::TopicCreated { topic: Arc::new(topic) });
        let (partition, epoch, zero, one) = (STATUS, LeaderEpoch(0), Offset(0), Offset(1));
        self.push(
            b(1),
            ReplicaFact::BecameLeader {
                partition,
                epoch,
                end: zero,
                high_watermark: zero,
                isr: set(&[1]),
            },
        );
        self.push(b(1), LogFact::EpochStarted { partition, epoch, start: zero });
        self.push(
            b(1),
            LogFact::RecordsAppended { partition, batch: Self::batch(0, epoch, &[Digest(1)]) },
        );
        self.push(
            b(1),
            ReplicaFact::HighWatermarkAdvanced { partition, old: zero, new: one, epoch },
        );
        self.push(b(1), LogFact::SegmentRolled { partition, base: one });
        self.wait(Duration::from_millis(20));
        self.delete_segment(1, LogPosition::new(partition, zero), one, one, RetentionReason::Time);
        self.push(b(1), LogFact::LogStartAdvanced { partition, old: zero, new: one });
    }
}
