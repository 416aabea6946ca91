//! Summarizes how long the partitions of each topic had no live leader.

use super::TopicSummary;
use tribunal_model::event::is_internal;
use tribunal_model::sorted::{SortedMap, StableSort};
use tribunal_model::time::{Duration, Instant};
use tribunal_trace::history::{History, MIN_WAIT};

/// Returns a summary for each topic in which a partition was leaderless for some time.
pub(super) fn report(history: &History, now: Instant) -> Vec<TopicSummary> {
    let names = &history.setting.names;
    let mut topics = SortedMap::<_, TopicSummary>::new();
    for (partition, log) in history.logs.partitions() {
        let longest = log.longest_leaderless(now);
        if longest.length == Duration::ZERO {
            continue;
        }
        let topic = topics.entry(partition.topic).or_default();
        topic.leaderless += u64::from(longest.length >= MIN_WAIT);
        if longest.length > topic.without_leader.length {
            topic.topic = names.topic(partition.topic).into_owned();
            topic.partition = names.partition(partition);
            topic.without_leader = longest;
        }
    }

    // List application topics before internal topics.
    let mut summaries = Vec::from_iter(topics.into_values());
    summaries.stable_sort_by_key(|summary| is_internal(&summary.topic));
    summaries
}
