//! Finds the partitions whose LogAppendTime timestamps go back.
//!
//! A leader stamps each batch with its own wall clock and does not compare that time with the
//! previous batch. A new leader with a slower clock therefore writes earlier timestamps, and a
//! search by timestamp can skip those records.

use std::collections::VecDeque;

use crate::check::shared::state::SharedState;
use tribunal_model::event::{BatchFacts, is_internal};
use tribunal_model::ids::{Offset, ProcessId, TopicPartition};
use tribunal_model::sorted::SortedMap;
use tribunal_model::time::{Duration, Timestamp};
use tribunal_trace::history::MIN_WAIT;

/// The number of batches that are kept for a partition, because a new leader may lack the last
/// ones.
const BATCHES_MAX: usize = 64;

/// The largest decrease of the LogAppendTime timestamps in a partition, if that decrease is at
/// least one second.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct TimestampRegression {
    /// The name of the partition, such as `orders-0`.
    pub partition: String,
    /// The offset of the first record with the earlier timestamp.
    pub offset: Offset,
    pub by: Duration,
    /// The leader that appended the record.
    pub broker: String,
}

#[derive(Clone, Debug, Default)]
pub(super) struct AppendTimes {
    /// The first offset and the timestamp of each partition's latest batches.
    latest: SortedMap<TopicPartition, VecDeque<(Offset, Timestamp)>>,
    regressions: SortedMap<TopicPartition, TimestampRegression>,
}

impl AppendTimes {
    pub(super) fn append(
        &mut self,
        leader: ProcessId,
        partition: TopicPartition,
        batch: &BatchFacts,
        state: &SharedState,
    ) {
        let Some(record) = batch
            .records
            .last()
            .filter(|_| state.retention_state.has_log_append_time(partition.topic))
        else {
            return;
        };
        let latest = self.latest.entry(partition).or_default();
        latest.retain(|(offset, _)| *offset < batch.base);
        latest.push_front((batch.base, record.timestamp));
        latest.truncate(BATCHES_MAX);
        let Some((_, previous)) = latest.get(1) else { return };
        let by = Duration::from_millis(
            u64::try_from(previous.0.saturating_sub(record.timestamp.0)).unwrap_or(0),
        );
        let is_largest = by >= MIN_WAIT
            && self.regressions.get(&partition).is_none_or(|largest| by > largest.by);
        if is_largest && !is_internal(&state.names.topic(partition.topic)) {
            let (name, broker) = (state.names.partition(partition), leader.to_string());
            self.regressions.insert(
                partition,
                TimestampRegression { partition: name, offset: batch.base, by, broker },
            );
        }
    }

    pub(super) fn report(&self) -> Vec<TimestampRegression> {
        self.regressions.values().cloned().collect()
    }
}
