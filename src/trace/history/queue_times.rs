//! Estimates how long records waited in an external producer's queue before the first attempt to
//! send them.
//!
//! While a partition has no leader, a producer buffers its records, and the simulator sees no
//! events for them. However, the Java client and librdkafka timestamp each record when the
//! application calls `send`, so the timestamp reveals the wait.
//!
//! Invariant: if the evidence is ambiguous, the wait is assumed to be zero, because applications
//! may set their own timestamps. A timestamp is trusted only if the delay matches a period in which
//! the partition had no leader, or if the producer's earlier records all arrived within a second of
//! their timestamps. A producer's timestamps are never trusted once it has reused a timestamp from
//! another topic. Kafka Streams, for example, copies input timestamps to its output records.

use super::{MIN_WAIT, Span};
use tribunal_model::ids::{ProcessId, TopicId};
use tribunal_model::sorted::SortedMap;
use tribunal_model::time::{Duration, Instant, Timestamp};

/// The number of records needed to determine how a producer assigns timestamps.
const MIN_SAMPLES: u32 = 3;

/// The time that a producer may take to discover a new leader after an election. This delay depends
/// on the producer's retry backoff rather than on `metadata.max.age.ms`.
const LEADER_DISCOVERY_TIME: Duration = Duration(2_000_000);

#[derive(Clone, Debug, Default)]
pub(super) struct QueueTimes {
    /// The amount by which the applications' clocks are ahead of the simulated clock, in
    /// microseconds.
    clock_offset_us: i64,
    producers: SortedMap<ProcessId, QueueDelays>,
    /// The topic of the first record with each timestamp.
    topics: SortedMap<Timestamp, TopicId>,
}

/// Statistics on the lag between a record's timestamp and its first send attempt, in microseconds.
/// The lag includes any skew in the application's clock.
#[derive(Clone, Copy, Debug, Default)]
struct QueueDelays {
    records: u32,
    min: i64,
    max: i64,
    copies_timestamps: bool,
}

impl QueueTimes {
    pub(super) fn set_clock(&mut self, clock_offset_us: i64) {
        self.clock_offset_us = clock_offset_us;
    }

    /// Returns how long a record waited before its first send attempt. `leaderless` is the longest
    /// period during which the record's partition had no leader.
    pub(super) fn send(
        &mut self,
        producer: ProcessId,
        topic: TopicId,
        timestamp: Timestamp,
        at: Instant,
        leaderless: Span,
    ) -> Duration {
        let now = i64::try_from(at.0).unwrap_or(i64::MAX).saturating_add(self.clock_offset_us);
        let lag = now.saturating_sub((timestamp.0 - Timestamp::RUN_START.0).saturating_mul(1_000));
        let is_copied = *self.topics.entry(timestamp).or_insert(topic) != topic;
        let lags = self.producers.entry(producer).or_insert(QueueDelays {
            min: lag,
            max: lag,
            ..QueueDelays::default()
        });
        lags.copies_timestamps |= is_copied;
        let threshold = i64::try_from(MIN_WAIT.0).unwrap_or(i64::MAX);
        let uses_wall_clock = lags.records >= MIN_SAMPLES
            && lags.max - lags.min < threshold
            && !lags.copies_timestamps;
        let waited = lag.saturating_sub(lags.min);
        // Exclude a delayed record from the producer's lag statistics.
        if uses_wall_clock && waited >= threshold {
            return Duration(waited.unsigned_abs());
        }
        let since = Instant(at.0.saturating_sub(lag.unsigned_abs()));
        let leader_elected_at = leaderless.from.plus(leaderless.length);
        let without_leader = leader_elected_at.min(at).since(since.max(leaderless.from));
        if lag >= threshold
            && !lags.copies_timestamps
            && lag.unsigned_abs() <= without_leader.plus(LEADER_DISCOVERY_TIME).0
            && without_leader >= MIN_WAIT
        {
            return Duration(lag.unsigned_abs());
        }
        lags.records = lags.records.saturating_add(1);
        (lags.min, lags.max) = (lags.min.min(lag), lags.max.max(lag));
        Duration::ZERO
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn time(ms: i64) -> Timestamp {
        Timestamp(Timestamp::RUN_START.0 + ms)
    }

    /// Returns how long each record was queued. Each input tuple holds a record's topic, its
    /// timestamp and the time of its first send attempt. All times are in milliseconds.
    fn queue_times(records: &[(u32, i64, u64)]) -> Vec<u64> {
        let mut times = QueueTimes::default();
        let mut send = |(topic, timestamp, at): &(u32, i64, u64)| {
            let waited = times.send(
                ProcessId::Client(1),
                TopicId(*topic),
                time(*timestamp),
                Instant(at * 1_000),
                Span::default(),
            );
            waited.0 / 1_000
        };
        records.iter().map(&mut send).collect()
    }

    #[test]
    fn record_is_queued_while_leaderless() {
        // The application's clock is 100 s ahead.
        let records = [
            (1, 100_000, 10),
            (1, 100_010, 15),
            (1, 100_020, 25),
            (1, 100_030, 9_030),
            (1, 105_000, 9_031),
            (1, 109_100, 9_105),
        ];
        // The smallest lag between any record's timestamp and its first send attempt is subtracted
        // from each wait.
        assert_eq!(queue_times(&records), [0, 0, 0, 8_995, 4_026, 0]);
    }

    #[test]
    fn first_records_wait_for_first_leader() {
        let mut times = QueueTimes::default();
        let leaderless = Span { from: Instant(1_000_000), length: Duration(8_000_000) };
        let mut send = |ms, at| {
            times.send(ProcessId::Client(1), TopicId(1), time(ms), Instant(at), leaderless).0
        };
        assert_eq!([send(2_000, 9_200_000), send(9_100, 9_300_000)], [7_200_000, 0]);
        // This timestamp is from long before the outage, so the outage cannot explain the delay.
        assert_eq!(send(-60_000, 9_400_000), 0);
    }

    #[test]
    fn ignores_application_defined_timestamps() {
        let by_the_minute = [
            (1, 0, 60_000),
            (1, 30_000, 60_001),
            (1, 59_000, 60_002),
            (1, 60_000, 120_000),
            (1, 90_000, 120_001),
        ];
        assert_eq!(queue_times(&by_the_minute), [0; 5]);
        let copied = [
            (1, 0, 1),
            (2, 0, 5),
            (1, 10, 11),
            (2, 10, 15),
            (1, 20, 21),
            (2, 20, 25),
            (1, 30, 31),
            (2, 30, 9_000),
        ];
        assert_eq!(queue_times(&copied), [0; 8]);
    }
}
