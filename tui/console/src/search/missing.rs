//! Determines which runs of a search are not in its results files.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_core::event::counted;
use tribunal_core::trial::explore::Shard;

use super::file::ResultsInfo;

/// The maximum number of missing seeds or shards that a sentence lists.
const LISTED_MAX: usize = 8;
/// The maximum number of shards of a search that are examined. The limit exceeds the number of
/// files that one command can merge.
const SHARDS_MAX: u64 = 1 << 18;

/// The runs that a search planned but that no results file contains.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MissingRuns {
    /// The shards for which there are no results.
    pub shards: Vec<Shard>,
    /// The number of planned seeds. A search with a time limit plans no particular seeds.
    pub planned: u64,
    /// The number of planned seeds that did not run.
    pub seeds: u64,
    /// The lowest planned seeds that did not run, up to [`LISTED_MAX`].
    pub first_seeds: Vec<u64>,
}

/// Compares what the `files` planned with the seeds that are `done`.
pub fn missing_runs(files: &[ResultsInfo], done: &BTreeSet<u64>) -> MissingRuns {
    let ranges = merge_ranges(
        files.iter().filter_map(|file| file.head.seeds.as_ref()).filter(|[from, to]| from < to),
    );
    let planned: u64 = ranges.iter().map(|[from, to]| to - from).sum();
    let planned_and_done: usize =
        ranges.iter().map(|[from, to]| done.range(from..to).count()).sum();
    let not_done =
        ranges.iter().flat_map(|[from, to]| *from..*to).filter(|seed| !done.contains(seed));
    MissingRuns {
        shards: missing_shards(files, done),
        planned,
        seeds: planned - planned_and_done as u64,
        first_seeds: not_done.take(LISTED_MAX).collect(),
    }
}

fn missing_shards(files: &[ResultsInfo], done: &BTreeSet<u64>) -> Vec<Shard> {
    // The indexes of the shards that have results, by the number of shards into which their search
    // was divided.
    let mut present: BTreeMap<u64, BTreeSet<u64>> = BTreeMap::new();
    for file in files.iter().filter(|file| file.has_runs) {
        let [index, shard_count] = file.head.shard;
        present.entry(shard_count).or_default().insert(index);
    }
    let searches: BTreeSet<_> =
        files.iter().map(|file| (file.head.shard[1], file.head.seeds)).collect();
    let mut missing = BTreeSet::new();
    // A search that was not divided has no shards to name.
    for (shard_count, seeds) in searches.into_iter().filter(|(shard_count, _)| *shard_count > 1) {
        let is_missing = |index: &u64| match seeds {
            // A shard runs its seeds in ascending order. If there are more shards than seeds, the
            // last shards are empty.
            Some([from, to]) => {
                from.checked_add(*index).is_some_and(|first| first < to && !done.contains(&first))
            }
            None => !present.iter().any(|(other_count, indexes)| {
                covers(indexes, *other_count, Shard { index: *index, of: shard_count })
            }),
        };
        missing.extend(
            (0..shard_count.min(SHARDS_MAX)).filter(is_missing).map(|index| (shard_count, index)),
        );
    }
    missing.into_iter().map(|(shard_count, index)| Shard { index, of: shard_count }).collect()
}

/// Returns whether the given shards out of `shard_count` include all seeds of `shard`. For example,
/// 1/4 and 3/4 together cover 1/2.
fn covers(indexes: &BTreeSet<u64>, shard_count: u64, shard: Shard) -> bool {
    // Two shards have seeds in common if their indexes are congruent modulo the greatest common
    // divisor of their counts.
    let (mut divisor, mut rest) = (shard_count, shard.of);
    while rest > 0 {
        (divisor, rest) = (rest, divisor % rest);
    }
    (0..shard_count / divisor)
        .all(|number| indexes.contains(&(shard.index % divisor + number * divisor)))
}

/// Merges seed ranges into sorted ranges that do not overlap.
fn merge_ranges<'a>(ranges: impl Iterator<Item = &'a [u64; 2]>) -> Vec<[u64; 2]> {
    let mut sorted: Vec<[u64; 2]> = ranges.copied().collect();
    sorted.sort_unstable();
    let mut merged: Vec<[u64; 2]> = Vec::new();
    for [from, to] in sorted {
        match merged.last_mut() {
            Some([_, end]) if from <= *end => *end = to.max(*end),
            _ => merged.push([from, to]),
        }
    }
    merged
}

impl MissingRuns {
    /// Returns one sentence about the missing shards and one about the missing seeds, if there are
    /// any.
    pub fn sentences(&self) -> Vec<String> {
        let list = |listed: Vec<String>, total: u64| {
            listed.join(", ") + if total > listed.len() as u64 { ", …" } else { "" }
        };
        let mut sentences = Vec::new();
        if !self.shards.is_empty() {
            let listed = self
                .shards
                .iter()
                .take(LISTED_MAX)
                .map(|shard| format!("{}/{}", shard.index, shard.of));
            let noun = if self.shards.len() == 1 { "shard" } else { "shards" };
            sentences.push(format!(
                "there are no results for {noun} {}",
                list(listed.collect(), self.shards.len() as u64)
            ));
        }
        if self.seeds > 0 {
            let listed = list(self.first_seeds.iter().map(u64::to_string).collect(), self.seeds);
            sentences.push(format!(
                "{} of {} did not run: {listed}",
                self.seeds,
                counted(self.planned, "seed")
            ));
        }
        sentences
    }
}
