//! Adds up the lines of results files, which may overlap or be damaged.

use std::collections::BTreeSet;

use tribunal_core::internal::GuaranteeTotals;
use tribunal_core::trace::fingerprint::RunIdentity;
use tribunal_core::trial::batch::Batch;

use super::commands::{RunIdentities, reported_seeds};

/// The runs from any number of lines. Each seed counts once.
#[derive(Default)]
pub struct CombinedRuns {
    pub batch: Batch,
    /// The number of runs that were ignored because an earlier line has the same seed.
    pub repeated: u64,
    /// The number of runs that are missing from the totals, such as the number of events. A line
    /// stores only the sum over its runs, so that sum cannot be used if some of the line's runs
    /// have already been counted.
    pub without_totals: u64,
    pub identities: RunIdentities,
    failed: BTreeSet<u64>,
}

impl CombinedRuns {
    /// Adds the runs of one line. Returns an error if a total would overflow, which no real search
    /// can cause.
    pub fn add(&mut self, mut line: Batch) -> Result<(), String> {
        let repeated: BTreeSet<u64> = line.done.intersection(&self.batch.done).copied().collect();
        if !repeated.is_empty() {
            line = self.without_seeds(line, &repeated);
            self.repeated += repeated.len() as u64;
            self.without_totals += line.seeds;
        }
        if !can_add(&self.batch, &line) {
            return Err("its counts are too large".to_owned());
        }
        self.failed.extend(line.failures.iter().map(|failure| failure.seed));
        self.batch.add(&line);
        self.batch.failed = self.failed.len() as u64;
        Ok(())
    }

    /// Stores the identities of a line's runs. Call this method before [`CombinedRuns::add`].
    /// `revision` is the revision of the file.
    pub(super) fn identify(
        &mut self,
        line: &Batch,
        digests: &[(u64, u32, u64)],
        revision: Option<u32>,
    ) {
        let stored: RunIdentities = digests
            .iter()
            .map(|&(seed, revision, digest)| (seed, (Some(revision), RunIdentity::Digest(digest))))
            .collect();
        for seed in reported_seeds(line) {
            let length = line.lengths.get(&seed).copied();
            // If two builds disagree about a seed, the report describes the first run that failed.
            if !self.identities.contains_key(&seed)
                || (length.is_some() && !self.failed.contains(&seed))
            {
                let fallback = (revision, length.map_or(RunIdentity::Unknown, RunIdentity::Events));
                self.identities.insert(seed, stored.get(&seed).copied().unwrap_or(fallback));
            }
        }
    }

    /// Removes the `repeated` seeds and the totals from a line.
    fn without_seeds(&self, mut line: Batch, repeated: &BTreeSet<u64>) -> Batch {
        let is_new = |seed: &u64| !repeated.contains(seed);
        line.done.retain(is_new);
        line.seeds = line.done.len() as u64;
        line.losses.retain(|loss| is_new(&loss.seed));
        line.refusing.retain(is_new);
        let repeated_doubts = line.doubts.extract_if(.., |(seed, _)| !is_new(seed)).count();
        line.omitted.missed = line.omitted.missed.saturating_sub(repeated_doubts as u64);
        line.repeats.retain(|duplicates| is_new(&duplicates.seed));
        line.waits.retain(|wait| is_new(&wait.seed));
        // Two builds can disagree about a seed, and a passed run must not hide a failed one.
        line.failures.retain(|failure| !self.failed.contains(&failure.seed));
        line.failure_kinds.retain(|(seed, _), _| !self.failed.contains(seed));
        // Only the first seed of each of these counts is known, so that seed alone is counted.
        line.marks.retain(|_, (first, _)| is_new(first));
        line.known.retain(|_, (first, _)| is_new(first));
        line.marks.values_mut().chain(line.known.values_mut()).for_each(|(_, runs)| *runs = 1);
        let harmful = std::mem::take(&mut line.omitted.harmful_bugs);
        for (bug, (first, _)) in harmful.iter().filter(|(_, (first, _))| is_new(first)) {
            line.omitted.harmful_bugs.add(bug, (first, 1));
        }
        // The line does not say which of the remaining runs had a tail, so as few of them as
        // possible are counted.
        line.short_tails = line.short_tails.min(line.seeds);
        line.omitted.stuck = line.omitted.stuck.min(line.seeds);
        let little = &mut line.omitted.little_work;
        for runs in [
            &mut little.sends,
            &mut little.transactions,
            &mut little.processing,
            &mut line.omitted.recovered,
        ] {
            *runs = runs.saturating_sub(repeated.len() as u64);
        }
        line.not_tested.values_mut().for_each(|runs| *runs = line.seeds);
        line.unexercised.clear();
        GuaranteeTotals::default().store_in(&mut line);
        (line.events, line.turns, line.counts, line.spared) = Default::default();
        line
    }
}

/// Returns whether the sum of two batches can be computed and reported without an overflow.
pub(super) fn can_add(a: &Batch, b: &Batch) -> bool {
    let totals = |batch: &Batch| {
        let counts = batch.counts.iter().map(|(_, count)| count);
        [batch.events, batch.turns, batch.spared.disks, batch.spared.runs]
            .into_iter()
            .chain(counts)
            .collect::<Vec<_>>()
    };
    let coverage_points = b
        .marks
        .iter()
        .filter_map(|(coverage_point, (_, runs))| Some((a.marks.get(coverage_point)?.1, *runs)));
    let known_bugs =
        b.known.iter().filter_map(|(fault, (_, runs))| Some((a.known.get(fault)?.1, *runs)));
    let duplicates = b.repeats.iter().map(|duplicates| (duplicates.stored, duplicates.read));
    let mut pairs = totals(a)
        .into_iter()
        .zip(totals(b))
        .chain(coverage_points)
        .chain(known_bugs)
        .chain(duplicates);
    pairs.all(|(left, right)| left.checked_add(right).is_some())
}
