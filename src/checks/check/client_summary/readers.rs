//! Summarizes what each group and standalone consumer in the [`History`] has read and missed.

use super::{ConsumerSummary, MissingRecords, SkippedRecords};
use tribunal_model::sorted::SortedMap;
use tribunal_model::time::Instant;
use tribunal_trace::history::{History, Reader, ReaderKind};

/// Summarizes a reader. Unless the run `is_drained`, its application may be about to process a
/// record.
pub(super) fn summarize(
    reader: &Reader,
    history: &History,
    now: Instant,
    is_drained: bool,
) -> ConsumerSummary {
    let names = &history.setting.names;
    let name = match reader.kind {
        ReaderKind::Standalone(process) => names.process(process).into_owned(),
        _ => reader.group.as_ref().map(ToString::to_string).unwrap_or_default(),
    };
    let skipped = reader.skipped(history);
    let counts = reader.count(&skipped, (!is_drained).then_some(now), history);
    let (unread, wait) = reader.backlog(history, now);
    let has_stopped = reader.members.is_empty();

    ConsumerSummary {
        name,
        is_group: reader.is_group(),
        received: reader.received,
        passed_over: by_topic(&skipped),
        skipped,
        lag: reader.lag(history, now),
        unread: if has_stopped { 0 } else { unread },
        unread_after_stop: if has_stopped { unread } else { 0 },
        read_again: reader.read_again,
        read_and_lost: reader.read_and_lost,
        never_processed: counts.abandoned,
        failed_commits: reader.failed_commits.clone(),
        without_reads: wait.waits.longest(),
        longest_partition: wait.partition.map(|id| names.partition(id)).unwrap_or_default(),
    }
}

/// Adds up the skipped records by topic and cause.
fn by_topic(skipped: &[SkippedRecords]) -> Vec<MissingRecords> {
    let mut counts = SortedMap::<String, u64>::new();
    for SkippedRecords { topic, records, cause, .. } in skipped {
        *counts.entry(format!("in {topic}: {}", cause.text())).or_default() += records;
    }
    counts.into_iter().map(|(why, records)| MissingRecords { records, why }).collect()
}
