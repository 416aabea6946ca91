//! Measures how long records wait for a consumer group, and how many records wait at the same time.
//!
//! Lag only grows between two steps of a group's progress, so it is sampled just before each step
//! and at the end of the run.

use std::fmt;

use super::{History, Logs};
use crate::fold::{format_seconds, thousands};
use tribunal_model::ids::{Offset, TopicId, TopicPartition};
use tribunal_model::sorted::SortedMap;
use tribunal_model::time::{Duration, Instant};

/// The event that ends a record's wait. The client summary uses the latest event that is visible
/// for each group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum LagEndpoint {
    /// A poll returned the record to a service, or to a consumer that does no processing.
    Read,
    /// A simulated application finished processing the record.
    Processed,
    /// An external application committed the record's offset.
    Committed,
}

impl LagEndpoint {
    /// Returns the past participle that describes the event, such as `processed`.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Read => "read",
            Self::Processed => "processed",
            Self::Committed => "committed",
        }
    }
}

/// How far a consumer group or a standalone consumer fell behind in one topic.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct TopicLag {
    pub topic: String,
    /// The longest time from a record becoming readable until it was handled or the run ended. The
    /// time before the group started does not count.
    pub longest_wait: Duration,
    pub until: LagEndpoint,
    /// The largest number of offsets that were waiting at the same time, summed over the topic's
    /// partitions.
    pub peak: u64,
    pub peak_at: Instant,
}

impl fmt::Display for TopicLag {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { topic, peak_at, .. } = self;
        let wait = format_seconds(self.longest_wait);
        let until = self.until.as_str();
        let peak = thousands(self.peak);
        write!(f, "records in {topic} waited up to {wait} to be {until}; ")?;
        write!(f, "the lag peaked at {peak} at {peak_at}")
    }
}

#[derive(Clone, Copy, Debug, Default)]
struct PeakLag {
    wait: Duration,
    peak: u64,
    peak_at: Instant,
}

/// The progress of one group or standalone consumer.
#[derive(Clone, Debug, Default)]
pub(super) struct LagTracker {
    /// The offset of the first record in each partition that has not been handled.
    next: SortedMap<TopicPartition, Offset>,
    peaks: SortedMap<TopicId, PeakLag>,
}

impl LagTracker {
    /// Moves past records that will never be handled. These records do not count as waiting.
    pub fn skip_to(&mut self, partition: TopicPartition, offset: Offset) {
        let next = self.next.entry(partition).or_insert(offset);
        *next = offset.max(*next);
    }

    /// Notes that a partition was truncated, so that the records which reuse its offsets are
    /// measured.
    pub fn truncate(&mut self, partition: TopicPartition, end: Offset) {
        if let Some(next) = self.next.get_mut(&partition) {
            *next = end.min(*next);
        }
    }

    pub fn next(&self, partition: TopicPartition) -> Option<Offset> {
        self.next.get(&partition).copied()
    }

    /// Notes that the records at `offsets` were handled at the time `at`, by a group that started
    /// at `started`.
    pub fn advance(
        &mut self,
        partition: TopicPartition,
        offsets: std::ops::Range<Offset>,
        (started, at): (Instant, Instant),
        logs: &Logs,
    ) {
        let oldest = self.next(partition).map_or(offsets.start, |next| next.max(offsets.start));
        if oldest < offsets.end {
            self.skip_to(partition, oldest);
            self.sample(partition, oldest, (started, at), logs);
            self.skip_to(partition, offsets.end);
        }
    }

    fn sample(
        &mut self,
        partition: TopicPartition,
        oldest: Offset,
        (started, at): (Instant, Instant),
        logs: &Logs,
    ) {
        let in_topic = self.next.iter().filter(|(other, _)| other.topic == partition.topic);
        let lag = in_topic
            .map(|(other, next)| logs.committed(*other).end().0.saturating_sub(next.0))
            .sum();
        let peak_lag = self.peaks.entry(partition.topic).or_default();
        peak_lag.wait = peak_lag.wait.max(
            at.since(logs.committed(partition).readable_since(oldest).unwrap_or(at).max(started)),
        );
        if lag > peak_lag.peak {
            (peak_lag.peak, peak_lag.peak_at) = (lag, at);
        }
    }

    /// Returns the lag in each topic. If `waiting` holds the group's start time and the current
    /// time, the records that have not been handled yet are included.
    pub fn report(
        &self,
        until: LagEndpoint,
        waiting: Option<(Instant, Instant)>,
        history: &History,
    ) -> Vec<TopicLag> {
        let mut tracker = self.clone();
        for (partition, next) in self.next.iter() {
            let log = history.logs.committed(*partition);
            let Some(times) = waiting.filter(|_| log.deleted.is_none()) else { continue };
            let mut remaining = (next.0..log.end().0).map(Offset);
            if let Some(oldest) = remaining.find(|offset| log.is_readable(*offset)) {
                tracker.sample(*partition, oldest, times, &history.logs);
            }
        }
        let lag = |(topic, peak_lag): (&TopicId, &PeakLag)| TopicLag {
            topic: history.setting.names.topic(*topic).into_owned(),
            longest_wait: peak_lag.wait,
            until,
            peak: peak_lag.peak,
            peak_at: peak_lag.peak_at,
        };
        tracker.peaks.iter().map(lag).collect()
    }
}
