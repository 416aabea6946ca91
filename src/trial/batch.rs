//! Trials of one scenario under many seeds.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use super::{Outcome, Trial};
use crate::check::{Account, Counts, KafkaFault, Status};
use crate::marks::{MARKS, Mark};
use crate::scenario::Scenario;
use crate::time::Duration;

#[allow(deprecated, reason = "the old names stay")]
pub use crate::compat::batch::*;

/// The name of failures that are unexpected counts.
pub const COUNTS: &str = "counts";

/// How the detail of a failure ends if it is that nothing was tested.
pub(crate) const NOTHING_TESTED: &str = "so nothing was tested";

/// The check that finds every acknowledged record that is lost, promised or not.
const ANY_LOSS: &str = "any-ack-durable";

/// A violation or a count that the scenario does not expect.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure {
    pub seed: u64,
    /// The name of the check, or [`COUNTS`].
    pub check: &'static str,
    pub detail: String,
}

/// A run that lost acknowledged records.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Loss {
    pub seed: u64,
    /// How many were lost at once when the first was.
    pub records: u64,
    /// What became of the first.
    pub detail: String,
}

/// A run that stored records again, or in which consumers read records again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Repeats {
    pub seed: u64,
    /// Records stored more often than their applications had sent them.
    pub stored: u64,
    /// Records that a group read again.
    pub read: u64,
}

/// A run in which a client got nothing done for a second or longer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Wait {
    pub seed: u64,
    pub length: Duration,
    /// Who waited, for what, and from when on.
    pub detail: String,
}

/// The failures of one check.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Distinct<'a> {
    /// The failure with the lowest seed.
    pub first: &'a Failure,
    /// The number of seeds with this failure.
    pub count: usize,
}

/// The failures of one check with the same kind of witness.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Kind<'a> {
    /// The failure whose run has the fewest events, which is the easiest to read.
    pub shortest: &'a Failure,
    /// The events of its run.
    pub events: u64,
    /// The number of seeds with such a failure.
    pub count: usize,
}

/// Disks whose data random faults have spared.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Spared {
    pub disks: u64,
    pub runs: u64,
    /// The seed of the first such run.
    pub first: Option<u64>,
}

/// The results of all trials.
#[derive(Clone, Debug, Default)]
pub struct Batch {
    /// The number of trials.
    pub seeds: u64,
    /// The seeds of all trials.
    pub done: BTreeSet<u64>,
    /// The events of each trial with a failure, by its seed.
    pub lengths: BTreeMap<u64, u64>,
    /// The number of trials with a failure.
    pub failed: u64,
    /// In the order of their seeds.
    pub failures: Vec<Failure>,
    /// The runs that lost an acknowledged record although that fails nothing: the settings do not promise to keep it,
    /// or the scenario expects it. In the order of
    /// their seeds.
    pub losses: Vec<Loss>,
    /// The seeds in which sends or calls of clients failed, or were never answered.
    pub refusing: Vec<u64>,
    /// The runs with records that were stored or read twice. In the order of their seeds.
    pub repeats: Vec<Repeats>,
    /// The longest wait of each run with one of a second or longer. In the order of their seeds.
    pub waits: Vec<Wait>,
    /// The faults of Apache Kafka itself that runs came upon, each with the first seed and the number of runs.
    pub known: BTreeMap<KafkaFault, (u64, u64)>,
    /// How many disks were to lose data and did not, since they had the last in-sync copy of a partition; in how many runs, and the first.
    pub spared: Spared,
    /// The rare situations that trials came into: the first seed of each, and in how many trials. Those of [`MARKS`](crate::marks::MARKS) that are missing were
    /// not tested.
    pub marks: BTreeMap<&'static Mark, (u64, u64)>,
    /// The sum over all trials.
    pub events: u64,
    /// The sum over all trials.
    pub turns: u64,
    /// The sums over all trials.
    pub counts: Counts,
}

/// Whether a check of the user's, which stands after all others, had a case in this run.
pub(crate) fn has_own_case(outcome: &Outcome) -> bool {
    outcome.checks.last().is_some_and(|own| own.status != Status::NotExercised)
}

/// Runs a scenario with every seed of a range on all cores, and returns the failures. [`super::run`] repeats a single run.
#[must_use]
pub fn run_seeds(scenario: &Scenario, seeds: Range<u64>) -> Batch {
    Trial::of(scenario).run_seeds(seeds)
}

impl Batch {
    /// What one trial adds.
    pub(super) fn of(scenario: &Scenario, outcome: &Outcome) -> Self {
        let Outcome { seed, .. } = *outcome;
        let found: Vec<_> = super::failures(scenario, &outcome.checks).collect();
        let is_failure = |name| found.iter().any(|check| check.name == name);
        let lost = outcome.checks.iter().filter(|check| check.name == ANY_LOSS && check.status == Status::Violated);
        let lost = lost.filter(|check| !is_failure(check.name));
        let losses = lost.map(|check| Loss { seed, records: outcome.lost_records, detail: check.detail.clone() }).collect();
        let failures = found.iter().map(|check| Failure { seed, check: check.name, detail: check.detail.clone() });
        let miscounts = outcome.miscounts.iter().map(|detail| Failure { seed, check: COUNTS, detail: detail.clone() });
        let failures: Vec<_> = failures.chain(miscounts).collect();
        let disks = outcome.summary.faults.iter().filter(|fault| fault.effect.was_spared).count() as u64;
        let is_spared = disks > 0;
        let known: BTreeSet<_> = outcome.checks.iter().filter_map(|check| check.known).collect();
        let Counts { failed, unknown, failed_calls, dropped_by_aborts, .. } = outcome.counts;
        let is_refusing = failed - dropped_by_aborts + unknown + failed_calls > 0;
        let (stored, read) = (outcome.stored_again, outcome.account.as_ref().map_or(0, Account::read_again));
        let longest = outcome.account.as_ref().and_then(Account::longest_wait);
        Self {
            seeds: 1,
            done: [seed].into(),
            failed: u64::from(!failures.is_empty()),
            lengths: failures.first().map(|_| (seed, outcome.summary.events)).into_iter().collect(),
            failures,
            losses,
            refusing: is_refusing.then_some(seed).into_iter().collect(),
            repeats: (stored + read > 0).then_some(Repeats { seed, stored, read }).into_iter().collect(),
            waits: longest.map(|(length, detail)| Wait { seed, length, detail }).into_iter().collect(),
            known: known.into_iter().map(|fault| (fault, (seed, 1))).collect(),
            spared: Spared { disks, runs: u64::from(is_spared), first: is_spared.then_some(seed) },
            marks: outcome.marks.iter().map(|mark| (*mark, (seed, 1))).collect(),
            events: outcome.summary.events,
            turns: outcome.summary.turns,
            counts: outcome.counts,
        }
    }

    /// Adds the results of other trials. The lists are in order after [`Batch::sort`].
    pub fn add(&mut self, other: &Self) {
        let Self {
            seeds,
            done,
            lengths,
            failed,
            failures,
            losses,
            refusing,
            repeats,
            waits,
            known,
            spared,
            marks,
            events,
            turns,
            counts,
        } = self;
        *seeds += other.seeds;
        done.extend(&other.done);
        lengths.extend(&other.lengths);
        *failed += other.failed;
        failures.extend(other.failures.iter().cloned());
        losses.extend(other.losses.iter().cloned());
        refusing.extend(&other.refusing);
        repeats.extend(&other.repeats);
        waits.extend(other.waits.iter().cloned());
        other.known.iter().for_each(|(fault, runs)| add_runs(known.entry(*fault), *runs));
        other.marks.iter().for_each(|(mark, runs)| add_runs(marks.entry(*mark), *runs));
        spared.disks += other.spared.disks;
        spared.runs += other.spared.runs;
        spared.first = spared.first.into_iter().chain(other.spared.first).min();
        *events += other.events;
        *turns += other.turns;
        counts.add(&other.counts);
    }

    /// Puts the lists in the order of the seeds: results arrive in the order in which threads and machines finish.
    pub fn sort(&mut self) {
        self.failures.sort_by_key(|failure| failure.seed);
        self.losses.sort_by_key(|loss| loss.seed);
        self.refusing.sort_unstable();
        self.repeats.sort_by_key(|repeats| repeats.seed);
        self.waits.sort_by_key(|wait| wait.seed);
    }

    /// The rare situations that no trial came into.
    pub fn unreached(&self) -> impl Iterator<Item = &'static Mark> {
        MARKS.iter().filter(|mark| !self.marks.contains_key(mark))
    }

    /// The failures by check and kind of witness, which is what its sentence says without names and numbers.
    #[must_use]
    pub fn kinds(&self) -> Vec<Kind<'_>> {
        let mut kinds: BTreeMap<(&str, String), (BTreeSet<u64>, Kind<'_>)> = BTreeMap::new();
        for failure in &self.failures {
            let events = self.lengths.get(&failure.seed).copied().unwrap_or(u64::MAX);
            let new = || (BTreeSet::new(), Kind { shortest: failure, events, count: 0 });
            let (seeds, kind) = kinds.entry((failure.check, kind_of(&failure.detail))).or_insert_with(new);
            kind.count += usize::from(seeds.insert(failure.seed));
            if events < kind.events {
                (kind.shortest, kind.events) = (failure, events);
            }
        }
        kinds.into_values().map(|(_, kind)| kind).collect()
    }

    /// Adds the failure of a check that had no case in any run. It holds, but only since it has tested nothing.
    pub(crate) fn add_untested(&mut self, first_seed: u64, check: &'static str) {
        let detail = format!("no run had a case for it, {NOTHING_TESTED}");
        self.failures.push(Failure { seed: first_seed, check, detail });
        self.failed = self.failed.max(1);
    }

    /// The failures by check.
    #[must_use]
    pub fn distinct(&self) -> Vec<Distinct<'_>> {
        let mut by_check: BTreeMap<&str, Distinct<'_>> = BTreeMap::new();
        // A seed may have several unexpected counts. Failures are in the order of seeds, so a repeated seed equals the last one.
        let mut last_seeds: BTreeMap<&str, u64> = BTreeMap::new();
        for failure in &self.failures {
            let is_new = last_seeds.insert(failure.check, failure.seed) != Some(failure.seed);
            by_check.entry(failure.check).or_insert(Distinct { first: failure, count: 0 }).count += usize::from(is_new);
        }
        by_check.into_values().collect()
    }

    /// Events and turns per second, for trials that took `wall`.
    #[must_use]
    pub fn rates(&self, wall: Duration) -> (u64, u64) {
        let rate = |count: u64| u64::try_from(u128::from(count) * 1_000_000 / u128::from(wall.0.max(1))).unwrap_or(u64::MAX);
        (rate(self.events), rate(self.turns))
    }
}

/// The first seed and the number of runs with something.
fn add_runs<K: Ord>(entry: Entry<'_, K, (u64, u64)>, (first, runs): (u64, u64)) {
    entry.and_modify(|sum| *sum = (sum.0.min(first), sum.1 + runs)).or_insert((first, runs));
}

/// What a sentence says without its names and numbers: the words of letters alone, up to the colon behind the first of them.
pub(crate) fn kind_of(detail: &str) -> String {
    let is_common = |word: &&str| word.chars().all(|letter| letter.is_ascii_lowercase() || letter == ',');
    let parts = detail.split(": ").map(|part| part.split_whitespace().filter(is_common).collect::<Vec<_>>().join(" "));
    parts.into_iter().find(|words| !words.is_empty()).unwrap_or_default()
}
