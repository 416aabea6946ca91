//! Counts the records that each partition's leader appends in each second.

use tribunal_core::ids::TopicPartition;
use tribunal_core::sorted::SortedMap;
use tribunal_core::time::Instant;

/// The longest time for which a frame asks.
const SECONDS_MAX: u64 = 16;

/// The seconds in which a partition was written, each with its number of records.
#[derive(Clone, Debug, Default)]
pub(in crate::flow) struct Writes(SortedMap<TopicPartition, Vec<(u64, u32)>>);

fn second(at: Instant) -> u64 {
    at.0 / 1_000_000
}

impl Writes {
    pub(super) fn add(&mut self, partition: TopicPartition, at: Instant, records: usize) {
        let seconds = self.0.entry(partition).or_default();
        let records = u32::try_from(records).unwrap_or(u32::MAX);
        match seconds.last_mut().filter(|(last, _)| *last == second(at)) {
            Some((_, count)) => *count = count.saturating_add(records),
            None => seconds.push((second(at), records)),
        }
    }

    /// Returns the records in each of the `count` whole seconds before `now`, with the latest last.
    /// The current second would reveal later events.
    pub fn recent(&self, partition: TopicPartition, now: Instant, count: u32) -> Vec<u32> {
        let mut counts = vec![0; count as usize];
        let seconds = self.0.get(&partition).map_or(&[][..], Vec::as_slice);
        let past = seconds.partition_point(|(own, _)| *own < second(now));
        for (own, records) in seconds.iter().take(past).rev() {
            let index = u64::from(count).checked_sub(second(now) - own);
            let Some(slot) = index.and_then(|index| counts.get_mut(usize::try_from(index).ok()?))
            else {
                break;
            };
            *slot = *records;
        }
        counts
    }

    /// Drops the seconds that only frames before `from` show, unless such a frame is at one of the
    /// sorted times in `kept`.
    pub(super) fn thin(&mut self, from: Instant, kept: &[Instant]) {
        let is_shown = |own: u64| {
            let next = kept.get(kept.partition_point(|at| second(*at) <= own));
            second(*next.unwrap_or(&from).min(&from)) <= own + SECONDS_MAX
        };
        self.0.values_mut().for_each(|seconds| seconds.retain(|(own, _)| is_shown(*own)));
    }
}
