//! Runs one scenario with many seeds and aggregates the results.

use std::cmp::Reverse;
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeBounds;

use super::guarantee_totals::{CountsByGuarantee, GuaranteeTotals};
use super::verdict::{Finding, RecoveryStatus};
use super::{Outcome, Trial};
use crate::check::CheckId;
use crate::check::Harm;
use crate::check::RecordAccount;
use crate::check::{Counts, KnownKafkaBug, Status};
use crate::coverage::{CoveragePoint, MARKS};
use crate::scenario::Scenario;
use crate::sorted::StableSort;
use crate::time::Duration;

pub use super::useful_work::LittleWork;
pub use super::verdict::FailureKey;

/// The check name that is reported when a counter does not meet the scenario's expectation.
pub const COUNTS: &str = "counts";

/// The check that detects every lost acknowledged record, even if no guarantee covers the record.
const ANY_LOSS: &str = CheckId::AnyAckDurable.name();

/// A reason why one run of a batch did not pass.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure {
    pub seed: u64,
    /// The name of the failed check, or one of the [`RULES`](super::verdict::RULES), such as
    /// [`COUNTS`].
    pub check: &'static str,
    pub detail: String,
}

impl Failure {
    /// Describes a failure of the run with `seed`, for example to shrink a failure that an earlier
    /// search found.
    #[must_use]
    pub fn new(seed: u64, check: &'static str, detail: impl Into<String>) -> Self {
        Self { seed, check, detail: detail.into() }
    }
}

/// A run that lost acknowledged records.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Loss {
    pub seed: u64,
    /// The number of acknowledged records that were lost.
    pub records: u64,
    /// A description of how the first record was lost.
    pub detail: String,
}

/// A run in which records were stored or consumed more than once.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Duplicates {
    pub seed: u64,
    /// The number of duplicate records in the logs, excluding records that an application itself
    /// sent more than once.
    pub stored: u64,
    /// The number of records that a consumer group read again.
    pub read: u64,
}

/// A run in which a client made no progress for at least one second.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Wait {
    pub seed: u64,
    pub length: Duration,
    /// A description of which client waited, what it waited for, and when the wait began.
    pub detail: String,
}

/// A summary of all failures of one check.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CheckFailures<'a> {
    /// The failure with the lowest seed.
    pub first: &'a Failure,
    /// The number of seeds for which the check failed.
    pub count: usize,
}

/// A summary of the failures that have the same check and the same [`FailureKey`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Kind<'a> {
    /// The failure whose run has the fewest events and is therefore the easiest to read.
    pub shortest: &'a Failure,
    /// The kind of the failures, unless they were read from a results file that stores no kinds.
    pub kind: Option<&'a FailureKey>,
    /// The number of events in the shortest run.
    pub events: u64,
    /// The number of seeds that failed in this way.
    pub count: usize,
}

/// Counts the disks that were protected from data loss during random faults.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ProtectedDisks {
    pub disks: u64,
    pub runs: u64,
    /// The lowest seed for which a disk was protected from data loss.
    pub first: Option<u64>,
}

/// The combined results of running a scenario with many seeds.
#[derive(Clone, Debug, Default)]
pub struct Batch {
    /// The number of runs.
    pub seeds: u64,
    /// The seeds that were run.
    pub done: BTreeSet<u64>,
    /// The number of events in each failed run, by seed.
    pub lengths: BTreeMap<u64, u64>,
    /// The number of failed runs.
    pub failed: u64,
    /// All failures, sorted by seed.
    pub failures: Vec<Failure>,
    /// The kinds of the failures, indexed by seed and check name. If a check failed several times
    /// for one seed, its failure kinds are listed in the same order as its entries in `failures`.
    /// [`Batch::failures_with_kinds`] pairs each failure with its kind.
    pub failure_kinds: BTreeMap<(u64, &'static str), Vec<FailureKey>>,
    /// The required parts of the test that runs did not exercise, such as an expected violation,
    /// each with its number of runs. A finished search turns the parts that no run exercised into
    /// failures, and keeps only the evidence that the required guarantees lacked.
    pub unexercised: BTreeMap<(&'static str, FailureKey, String), u64>,
    /// The entries of [`Verdict::not_tested`](crate::Verdict::not_tested), each with its number of
    /// runs.
    pub not_tested: BTreeMap<String, u64>,
    /// The seed and the first entry of [`Verdict::doubts`](crate::Verdict::doubts) for each run
    /// that has any, sorted by seed.
    pub doubts: Vec<(u64, String)>,
    /// The runs that lost an acknowledged record which the scenario allows or expects, sorted by
    /// seed.
    pub losses: Vec<Loss>,
    /// The seeds for which a send or another client call failed or never received a response.
    pub refusing: Vec<u64>,
    /// The runs in which records were stored or consumed more than once, sorted by seed.
    pub repeats: Vec<Duplicates>,
    /// The longest client wait of each run, sorted by seed. A run is omitted if its longest wait
    /// was shorter than one second.
    pub waits: Vec<Wait>,
    /// The known Apache Kafka bugs that the runs triggered. Each bug maps to the lowest seed that
    /// triggered it and the number of affected runs.
    pub known: BTreeMap<KnownKafkaBug, (u64, u64)>,
    /// The disks that were protected from random faults because each held the last in-sync replica
    /// of a partition.
    pub spared: ProtectedDisks,
    /// The coverage points that were reached. Each coverage point maps to the lowest seed that
    /// reached it and the number of runs that reached it. Any entry of [`MARKS`] that is missing
    /// from this map was not tested.
    pub marks: BTreeMap<&'static CoveragePoint, (u64, u64)>,
    /// The total number of events in all runs.
    pub events: u64,
    /// The total number of inputs that the simulator processed in all runs.
    pub turns: u64,
    /// The counters, summed over all runs.
    pub counts: Counts,
    /// The number of runs that ended one second after their random faults (`tail = "short"`). The
    /// checks at the end of a run count only in the other runs.
    pub short_tails: u64,
    /// The number of entries that [`Batch::condense`] has removed from each list.
    pub omitted: RunCounts,
}

/// The number of runs in each of a [`Batch`]'s lists of runs that did not fail.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct RunCounts {
    pub doubts: u64,
    pub losses: u64,
    pub refusing: u64,
    pub repeats: u64,
    pub waits: u64,
    /// The runs among `doubts` that ended before the cluster had recovered.
    pub unrecovered: u64,
    /// The runs among `doubts` whose only doubt is that their faults missed the records.
    pub missed: u64,
    /// The runs that did little useful work, whether or not they failed. No list contains them.
    pub little_work: LittleWork,
    /// The runs whose recovery phase was complete.
    pub recovered: u64,
    /// The runs whose recovery phase was stuck, whether or not that is allowed.
    pub stuck: u64,
    /// The outcome of the records of all runs.
    pub records: RecordAccount,
    pub(super) guarantees: CountsByGuarantee,
    /// The part of [`Batch::known`] that has harmed a client.
    #[doc(hidden)]
    pub harmful_bugs: super::verdict::HarmfulBugs,
}

impl RunCounts {
    fn plus(self, other: Self) -> Self {
        Self {
            doubts: self.doubts + other.doubts,
            losses: self.losses + other.losses,
            refusing: self.refusing + other.refusing,
            repeats: self.repeats + other.repeats,
            waits: self.waits + other.waits,
            unrecovered: self.unrecovered + other.unrecovered,
            missed: self.missed + other.missed,
            little_work: self.little_work.plus(other.little_work),
            recovered: self.recovered + other.recovered,
            stuck: self.stuck + other.stuck,
            records: self.records.plus(other.records),
            guarantees: self.guarantees.plus(&other.guarantees),
            harmful_bugs: self.harmful_bugs.plus(&other.harmful_bugs),
        }
    }
}

/// Runs a scenario with every seed in `seeds`, using all cores, and returns the combined results.
/// Use [`run`](super::run) to reproduce a single run.
#[must_use]
pub fn run_seeds(scenario: &Scenario, seeds: impl RangeBounds<u64>) -> Batch {
    Trial::new(scenario).run_seeds(seeds)
}

impl Batch {
    /// Creates a batch that contains the results of one run.
    #[doc(hidden)]
    pub fn from_outcome(outcome: &Outcome) -> Self {
        let Outcome { seed, verdict, .. } = outcome;
        let seed = *seed;
        let (untested, failures): (Vec<_>, Vec<_>) =
            verdict.failures().into_iter().partition(|failure| failure.depends_on_seed);
        let has_loss =
            verdict.lost_records > 0 && failures.iter().all(|failure| failure.harm != Harm::Lost);
        let losses = has_loss
            .then(|| Loss { seed, records: verdict.lost_records, detail: describe_loss(outcome) })
            .into_iter()
            .collect();
        let disks =
            outcome.summary.faults.iter().filter(|fault| fault.effect.was_spared).count() as u64;
        let is_protected = disks > 0;
        let known_bugs: BTreeSet<_> =
            verdict.violations.iter().filter_map(crate::check::Violation::known_bug).collect();
        let impact = verdict.impact();
        let is_rejecting = impact.total(Harm::FailedSends) + impact.total(Harm::FailedCalls) > 0;
        let stored = impact.total(Harm::Duplicated);
        let read = impact.total(Harm::Reprocessed);
        let waits = impact.entries().into_iter().filter(|entry| entry.kind.is_time());
        let longest = waits.max_by_key(|entry| entry.amount);
        let mut batch = Self {
            seeds: 1,
            done: [seed].into(),
            failed: u64::from(!failures.is_empty()),
            lengths: failures.first().map(|_| (seed, outcome.summary.events)).into_iter().collect(),
            failures: Vec::new(),
            failure_kinds: BTreeMap::new(),
            unexercised: untested
                .iter()
                .filter(|it| verdict.guarantee(it.check).is_none())
                .map(|it| ((it.check, it.key(), it.detail.clone()), 1))
                .collect(),
            not_tested: verdict.not_tested.iter().map(|text| (text.clone(), 1)).collect(),
            doubts: verdict
                .doubts()
                .first()
                .map(|doubt| (seed, (*doubt).to_owned()))
                .into_iter()
                .collect(),
            losses,
            refusing: is_rejecting.then_some(seed).into_iter().collect(),
            repeats: (stored + read > 0)
                .then_some(Duplicates { seed, stored, read })
                .into_iter()
                .collect(),
            waits: longest
                .map(|entry| Wait {
                    seed,
                    length: Duration(entry.amount),
                    detail: entry.to_string(),
                })
                .into_iter()
                .collect(),
            known: known_bugs.into_iter().map(|fault| (fault, (seed, 1))).collect(),
            spared: ProtectedDisks {
                disks,
                runs: u64::from(is_protected),
                first: is_protected.then_some(seed),
            },
            marks: outcome
                .marks
                .iter()
                .map(|coverage_point| (*coverage_point, (seed, 1)))
                .collect(),
            events: outcome.summary.events,
            turns: outcome.summary.turns,
            counts: outcome.counts,
            short_tails: u64::from(verdict.skips_tail),
            omitted: RunCounts {
                unrecovered: verdict.is_unrecovered().into(),
                missed: verdict.doubts_only_its_faults().into(),
                little_work: LittleWork::from_run(&outcome.counts),
                recovered: (verdict.recovery.status == RecoveryStatus::Complete).into(),
                stuck: (verdict.recovery.status == RecoveryStatus::Stuck).into(),
                records: verdict.records.unwrap_or_default(),
                ..RunCounts::default()
            },
        };
        for bug in verdict.harmful_bugs() {
            batch.omitted.harmful_bugs.add(bug, (seed, 1));
        }
        GuaranteeTotals::from_run(&verdict.recovery.guarantees, true).store_in(&mut batch);
        for failure @ Finding { check, detail, .. } in failures {
            batch.add_failure(Failure { seed, check, detail: detail.clone() }, failure.key());
        }
        batch
    }

    /// Appends a failure and records its kind. The caller is responsible for updating
    /// [`Batch::failed`].
    pub fn add_failure(&mut self, failure: Failure, kind: impl Into<FailureKey>) {
        self.failure_kinds.entry((failure.seed, failure.check)).or_default().push(kind.into());
        self.failures.push(failure);
    }

    /// Returns each failure with its kind. A failure has no kind if it was added directly to
    /// [`Batch::failures`] or was read from a results file that stores no kinds.
    pub fn failures_with_kinds(&self) -> impl Iterator<Item = (&Failure, Option<&FailureKey>)> {
        let mut remaining: BTreeMap<_, _> =
            self.failure_kinds.iter().map(|(key, kinds)| (*key, kinds.iter())).collect();
        self.failures.iter().map(move |failure| {
            (failure, remaining.get_mut(&(failure.seed, failure.check)).and_then(Iterator::next))
        })
    }

    /// Adds the results of another batch. Call [`Batch::sort`] afterward to restore the order of
    /// the lists.
    pub fn add(&mut self, other: &Self) {
        let Self {
            seeds,
            done,
            lengths,
            failed,
            failures,
            failure_kinds,
            unexercised,
            not_tested,
            doubts,
            losses,
            refusing: rejecting,
            repeats: duplicates,
            waits,
            known: known_bugs,
            spared,
            marks,
            events,
            turns,
            counts,
            short_tails,
            omitted,
        } = self;
        *seeds += other.seeds;
        done.extend(&other.done);
        lengths.extend(&other.lengths);
        *failed += other.failed;
        failures.extend(other.failures.iter().cloned());
        for (key, kinds) in &other.failure_kinds {
            failure_kinds.entry(*key).or_default().extend(kinds.iter().cloned());
        }
        other
            .unexercised
            .iter()
            .for_each(|(part, runs)| *unexercised.entry(part.clone()).or_default() += runs);
        other
            .not_tested
            .iter()
            .for_each(|(part, runs)| *not_tested.entry(part.clone()).or_default() += runs);
        doubts.extend(other.doubts.iter().cloned());
        losses.extend(other.losses.iter().cloned());
        rejecting.extend(&other.refusing);
        duplicates.extend(&other.repeats);
        waits.extend(other.waits.iter().cloned());
        other.known.iter().for_each(|(fault, runs)| add_runs(known_bugs.entry(*fault), *runs));
        other
            .marks
            .iter()
            .for_each(|(coverage_point, runs)| add_runs(marks.entry(*coverage_point), *runs));
        spared.disks += other.spared.disks;
        spared.runs += other.spared.runs;
        spared.first = spared.first.into_iter().chain(other.spared.first).min();
        *events += other.events;
        *turns += other.turns;
        counts.add(&other.counts);
        *short_tails += other.short_tails;
        *omitted = omitted.plus(other.omitted);
    }

    /// Returns the number of runs that belong in each list, including those that
    /// [`Batch::condense`] has removed.
    #[must_use]
    pub fn run_counts(&self) -> RunCounts {
        let lengths = [
            self.doubts.len(),
            self.losses.len(),
            self.refusing.len(),
            self.repeats.len(),
            self.waits.len(),
        ];
        let [doubts, losses, rejecting, duplicates, waits] = lengths.map(|length| length as u64);
        self.omitted.plus(RunCounts {
            doubts,
            losses,
            refusing: rejecting,
            repeats: duplicates,
            waits,
            ..RunCounts::default()
        })
    }

    /// Reduces each list of runs that did not fail to its worst run, and [`Batch::done`] to its
    /// lowest seed. The size of the batch then depends only on its failures. Among equally bad
    /// runs, the one with the lowest seed is kept.
    pub fn condense(&mut self) {
        /// Keeps the entry with the lowest key, and returns the number of removed entries.
        fn keep_min<T, K: Ord>(list: &mut Vec<T>, key: impl Fn(&T) -> K) -> u64 {
            let removed = list.len().saturating_sub(1);
            list.stable_sort_by_key(key);
            list.truncate(1);
            removed as u64
        }
        self.omitted = self.omitted.plus(RunCounts {
            doubts: keep_min(&mut self.doubts, |(seed, _)| *seed),
            losses: keep_min(&mut self.losses, |loss| (Reverse(loss.records), loss.seed)),
            refusing: keep_min(&mut self.refusing, |seed| *seed),
            repeats: keep_min(&mut self.repeats, |duplicates| {
                (Reverse(duplicates.stored + duplicates.read), duplicates.seed)
            }),
            waits: keep_min(&mut self.waits, |wait| (Reverse(wait.length), wait.seed)),
            ..RunCounts::default()
        });
        self.done = self.done.first().copied().into_iter().collect();
    }

    /// Sorts the lists by seed. Sorting is needed because results arrive in the order in which
    /// threads and machines finish.
    pub fn sort(&mut self) {
        self.failures.stable_sort_by_key(|failure| failure.seed);
        self.losses.stable_sort_by_key(|loss| loss.seed);
        self.doubts.sort_unstable();
        self.refusing.sort_unstable();
        self.repeats.stable_sort_by_key(|duplicates| duplicates.seed);
        self.waits.stable_sort_by_key(|wait| wait.seed);
    }

    /// Removes the failures that a run would not have had if its scenario had allowed `harms`.
    #[doc(hidden)]
    pub fn allow(&mut self, harms: &[Harm]) {
        let all =
            self.failures_with_kinds().map(|(failure, kind)| (failure.clone(), kind.cloned()));
        let all = Vec::from_iter(all);
        self.failures.clear();
        self.failure_kinds.clear();
        for (failure, kind) in all {
            let Some(kind) = kind else {
                self.failures.push(failure);
                continue;
            };
            let harm = Finding::new(failure.check, kind.clone(), "").allowance();
            if harm.is_none_or(|harm| !harms.contains(&harm)) {
                self.add_failure(failure, kind);
            }
        }
        let seeds = BTreeSet::from_iter(self.failures.iter().map(|failure| failure.seed));
        self.lengths.retain(|seed, _| seeds.contains(seed));
        self.failed = seeds.len() as u64;
    }

    /// Returns the coverage points that no run reached.
    pub fn unreached(&self) -> impl Iterator<Item = &'static CoveragePoint> {
        MARKS.iter().filter(|coverage_point| !self.marks.contains_key(coverage_point))
    }

    /// Groups the failures by check and [`FailureKey`]. Failures without a recorded kind are
    /// grouped by check alone.
    #[must_use]
    pub fn kinds(&self) -> Vec<Kind<'_>> {
        let mut kinds: BTreeMap<_, (BTreeSet<u64>, Kind<'_>)> = BTreeMap::new();
        for (failure, failure_kind) in self.failures_with_kinds() {
            let events = self.lengths.get(&failure.seed).copied().unwrap_or(u64::MAX);
            let new = || {
                (BTreeSet::new(), Kind { shortest: failure, kind: failure_kind, events, count: 0 })
            };
            let (seeds, kind) = kinds.entry((failure.check, failure_kind)).or_insert_with(new);
            kind.count += usize::from(seeds.insert(failure.seed));
            if events < kind.events {
                (kind.shortest, kind.events) = (failure, events);
            }
        }
        kinds.into_values().map(|(_, kind)| kind).collect()
    }

    /// Returns the number of runs that the conclusion reports for `group`. The conclusion names a
    /// violated check only once, so its number covers every kind of violation of that check.
    pub(super) fn runs_in_conclusion(&self, group: &Kind<'_>) -> usize {
        let is_violation = |kind: Option<&FailureKey>| kind.is_none_or(FailureKey::is_violation);
        if !is_violation(group.kind) {
            return group.count;
        }
        let violations = self
            .failures_with_kinds()
            .filter(|(failure, kind)| failure.check == group.shortest.check && is_violation(*kind));
        violations.map(|(failure, _)| failure.seed).collect::<BTreeSet<_>>().len()
    }

    /// Adds a [`Harm::NothingTested`] failure, because a check that was never exercised must
    /// not count as passed. `reason` states what did not happen.
    #[doc(hidden)]
    pub fn add_untested(&mut self, first_seed: u64, check: &'static str, reason: &str) {
        let detail = format!("{reason}, so nothing was tested");
        self.add_failure(Failure { seed: first_seed, check, detail }, Harm::NothingTested);
        self.failed = self.failed.max(1);
    }

    /// Adds a failure if the batch has no run, or if no run has tested a required guarantee.
    #[doc(hidden)]
    pub fn require_seeds(&mut self, first_seed: u64) {
        if self.seeds == 0 {
            self.add_untested(first_seed, "seeds", "the seed range is empty");
        }
        self.require_evidence();
    }

    /// Removes the parts of the test that some runs did not exercise, and returns a batch with a
    /// failure for each part that no run exercised. A batch that has other failures may have been
    /// stopped early, so it gets no such failure.
    #[doc(hidden)]
    pub fn take_untested(&mut self) -> Self {
        let (mut untested, seed) =
            (Self::default(), self.done.first().copied().unwrap_or_default());
        for ((check, kind, detail), runs) in std::mem::take(&mut self.unexercised) {
            if kind.harm == Harm::MissingEvidence {
                self.unexercised.insert((check, kind, detail), runs);
            } else if runs == self.seeds && self.failed == 0 {
                untested.add_failure(Failure { seed, check, detail }, kind);
                untested.failed = 1;
            }
        }
        untested
    }

    /// Groups the failures by check.
    #[must_use]
    pub fn failures_by_check(&self) -> Vec<CheckFailures<'_>> {
        let mut by_check: BTreeMap<&str, CheckFailures<'_>> = BTreeMap::new();
        // One seed can fail the same check several times, once for each unexpected counter value.
        // Failures are sorted by seed, so comparing with the previous seed avoids counting a seed
        // twice.
        let mut last_seeds: BTreeMap<&str, u64> = BTreeMap::new();
        for failure in &self.failures {
            let is_new = last_seeds.insert(failure.check, failure.seed) != Some(failure.seed);
            by_check
                .entry(failure.check)
                .or_insert(CheckFailures { first: failure, count: 0 })
                .count += usize::from(is_new);
        }
        by_check.into_values().collect()
    }

    /// Returns the throughput in events per second and in simulator inputs per second. `wall` is
    /// the real time that the runs took.
    #[must_use]
    pub fn rates(&self, wall: Duration) -> (u64, u64) {
        let rate = |count: u64| {
            u64::try_from(u128::from(count) * 1_000_000 / u128::from(wall.0.max(1)))
                .unwrap_or(u64::MAX)
        };
        (rate(self.events), rate(self.turns))
    }
}

/// Describes how a run lost its first acknowledged record.
fn describe_loss(outcome: &Outcome) -> String {
    let violation = outcome
        .check(ANY_LOSS)
        .filter(|check| check.status == Status::Violated)
        .map(|check| &check.detail);
    let mut lost = outcome
        .account
        .iter()
        .flat_map(|client_summary| &client_summary.producers)
        .flat_map(|producer| &producer.lost);
    violation.or_else(|| lost.next().map(|lost| &lost.why)).cloned().unwrap_or_default()
}

/// Updates a map entry by keeping the lower of the two seeds and adding the run counts.
fn add_runs<K: Ord>(entry: Entry<'_, K, (u64, u64)>, (first, runs): (u64, u64)) {
    entry.and_modify(|sum| *sum = (sum.0.min(first), sum.1 + runs)).or_insert((first, runs));
}
