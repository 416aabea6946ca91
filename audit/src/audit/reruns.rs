//! Measures changes in the runs of an audit, for the [`RemedySearch`].
//!
//! The worst run of a finding decides, and all runs of its failure confirm. A change is refuted if
//! it increases the loss in any failure. It is only an option if it doubles another kind of damage,
//! or if its steps stop a client.

use std::ops::Range;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

use super::changes::{Change, candidates};
use super::damage::Measurement;
use super::procedure::{Procedure, Transition};
use super::subject::{AuditedCluster, PARTITION_FROM, Subject};
use super::targets::{Lag, RUNS_PER_TARGET};
use super::{AuditOptions, Failure, Finding, Row, Setting};
use crate::audit::damage::{MEASURED, is_measured, is_severe};
use tribunal_core::check::Harm;
use tribunal_core::internal::{Confirmed, RemedySearch, Reruns};
use tribunal_core::sorted::{SortedMap, SortedSet};

/// The damage of a run in which the changes break the cluster.
const BROKEN: u64 = u64::MAX / 2;

/// Changes that were verified by running a failure again.
#[derive(Clone, Debug)]
pub(super) struct Fix {
    pub changes: Vec<Change>,
    /// The largest damage that remains in any of the runs.
    pub remaining: u64,
    /// Whether the remaining damage is within the limit.
    pub is_complete: bool,
    pub runs: usize,
    pub trade_offs: Vec<TradeOff>,
    /// The settings that keep the failure the same although the changes add servers.
    pub same_failure: Vec<Setting>,
    pub procedure: Arc<Procedure>,
}

/// Another kind of damage that the changes make much worse, with its worst amounts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct TradeOff {
    pub damage: Harm,
    pub before: u64,
    pub after: u64,
}

impl Fix {
    /// Returns whether the changes cause other damage, either in the failure or while they are applied.
    pub fn has_drawback(&self) -> bool {
        !self.trade_offs.is_empty() || self.procedure.can_stop_clients()
    }
}

pub(super) fn settings_of(changes: &[Change]) -> Vec<Setting> {
    let mut seen = SortedSet::new();
    changes
        .iter()
        .flat_map(|change| &change.settings)
        .filter(|setting| seen.insert(*setting))
        .cloned()
        .collect()
}

/// Results that several threads share, and that are computed only once.
struct Cache<K, V>(Mutex<SortedMap<K, Arc<OnceLock<V>>>>);

impl<K: Ord, V: Clone> Cache<K, V> {
    fn get(&self, key: K, compute: impl FnOnce() -> V) -> V {
        let cell = Arc::clone(
            self.0.lock().unwrap_or_else(PoisonError::into_inner).entry(key).or_default(),
        );
        cell.get_or_init(compute).clone()
    }
}

pub(super) struct AuditRuns<'s> {
    subject: &'s Subject,
    options: &'s AuditOptions,
    rows: &'s [Row],
    clusters: Cache<Vec<Setting>, Option<Arc<AuditedCluster>>>,
    runs: Cache<(Vec<Setting>, Failure, u64), Option<Measurement>>,
    procedures: Cache<Vec<Setting>, Option<Arc<Procedure>>>,
}

impl<'s> AuditRuns<'s> {
    pub fn new(subject: &'s Subject, options: &'s AuditOptions, rows: &'s [Row]) -> Self {
        Self {
            subject,
            options,
            rows,
            clusters: Cache(Mutex::default()),
            runs: Cache(Mutex::default()),
            procedures: Cache(Mutex::default()),
        }
    }

    /// Returns a fix for each of the findings of one failure, which must be ordered by seriousness.
    /// Lesser damage is often a symptom of the same cause, so the earlier fixes are tried first.
    pub fn fix_all(&self, findings: &[&Finding]) -> Vec<Option<Fix>> {
        let mut fixes: Vec<Option<Fix>> = Vec::new();
        for finding in findings {
            let mut combinable = self
                .cluster(&[])
                .map(|cluster| candidates(&cluster, finding.damage, finding.is_normal))
                .unwrap_or_default();
            combinable.retain(|change| self.cluster(std::slice::from_ref(change)).is_some());
            let earlier = fixes.iter().rev().flatten().filter(|_| !finding.is_normal);
            let alternatives = earlier.map(|fix| fix.changes.clone()).collect();
            let search = RemedySearch {
                alternatives,
                combinable,
                before: finding.worst,
                goal: finding.goal,
            };
            fixes.push(search.run(&mut FindingReruns {
                runs: self,
                finding,
                seeds: vec![finding.seed],
                worsened: Vec::new(),
            }));
        }
        fixes
    }

    /// Returns the seeds that test a failure with these changes.
    fn seeds(&self, changes: &[Change], failure: Failure) -> Option<Range<u64>> {
        if self.options.runs.is_some() || failure == Failure::None {
            Some(0..self.row(failure)?.runs.len() as u64)
        } else {
            Some(0..self.cluster(changes)?.runs_needed())
        }
    }

    /// Repeats the runs that measure a finding's damage. Returns the worst damage and its seed.
    fn remaining(&self, changes: &[Change], finding: &Finding) -> Option<(u64, u64)> {
        let seeds = self.seeds(changes, finding.failure)?;
        let mut worst = (0, finding.seed);
        for seed in seeds.filter(|seed| is_measured(finding.damage, Lag::of_seed(*seed))) {
            worst = worst.max((self.damage(changes, finding, seed), seed));
            if worst.0 > 0 && is_severe(finding.damage) {
                break;
            }
        }
        Some(worst)
    }

    /// Compares all other damage of a finding's failure with and without the changes.
    fn trade_offs(&self, changes: &[Change], finding: &Finding) -> Option<Vec<TradeOff>> {
        let failure = finding.failure;
        let runs = self.seeds(changes, failure)?.map(|seed| self.run(changes, failure, seed));
        let changed = Row { failure, runs: runs.collect::<Option<_>>()? };
        let original = self.row(failure)?;
        let cluster = self.cluster(&[])?;
        let is_trade_off = |&TradeOff { damage, before, after }: &TradeOff| {
            if !damage.is_time() {
                return after > 0 && after >= 2 * before;
            }
            let millis =
                |failure: Failure| cluster.seconds(failure.normal_pause(damage)).as_millis();
            // Sends that wait out the same outage instead of failing are not fixed.
            let replaces_errors = (finding.damage, damage)
                == (Harm::FailedSends, Harm::StalledWrites)
                && after > millis(failure);
            // A cluster that did not recover had a pause without an end.
            let was_endless = original.worst(Harm::Stalled).0 > 0;
            replaces_errors
                || (after >= 2 * before && after > millis(Failure::None) && !was_endless)
        };
        let others = MEASURED
            .into_iter()
            .map(|(damage, _)| damage)
            .filter(|damage| *damage != finding.damage);
        let compared = others.map(|damage| TradeOff {
            damage,
            before: original.worst(damage).0,
            after: changed.worst(damage).0,
        });
        Some(compared.filter(is_trade_off).collect())
    }

    fn procedure(&self, changes: &[Change]) -> Option<Arc<Procedure>> {
        self.procedures.get(settings_of(changes), || {
            let (before, after) = (self.cluster(&[])?, self.cluster(changes)?);
            let parts = Vec::from_iter(changes.iter().flat_map(|change| change.parts.clone()));
            let producers =
                Vec::from_iter(before.file.producers.iter().map(|entry| entry.id.clone()));
            let parts = self.subject.coverage.extend(&parts, &producers);
            Some(Arc::new(Procedure::new(Transition { before: &before, after: &after }, &parts)))
        })
    }

    /// Returns the settings with which a partition cuts the same links after any change.
    fn same_partition(&self) -> Vec<Setting> {
        let is_pinned = self.cluster(&[]).is_some_and(|cluster| cluster.partitions_producers);
        Vec::from_iter(is_pinned.then(|| (PARTITION_FROM.to_owned(), "producers".to_owned())))
    }

    /// Returns whether the changes increase the loss in the run of a failure that is most likely
    /// to lose records.
    fn worsens_loss(&self, changes: &[Change], finding: &Finding, failure: Failure) -> bool {
        let Some(cluster) = self.cluster(&[]).filter(|cluster| cluster.allows(failure)) else {
            return false;
        };
        let runs = self.row(failure).into_iter().flat_map(|row| &row.runs);
        let worst = runs.map(Measurement::loss).zip(0..).max().filter(|(loss, _)| *loss > 0);
        let seed = worst.map_or(
            if failure == finding.failure { finding.seed } else { RUNS_PER_TARGET - 1 },
            |(_, seed)| seed,
        );
        let Some(after) = self.run(changes, failure, seed).map(|run| run.loss()) else {
            return true;
        };
        let Some(before) =
            self.run(&[], failure, seed).filter(|run| after > 0 && run.amount(Harm::Stalled) == 0)
        else {
            return false;
        };
        // Any change shifts the timing of a run, and the loss in a power failure is random
        // unless every write is flushed.
        match failure {
            Failure::PowerLoss => cluster.flushes_every_write() && before.loss() == 0,
            _ => after > before.loss() + before.loss() / 5,
        }
    }

    fn row(&self, failure: Failure) -> Option<&Row> {
        self.rows.iter().find(|row| row.failure == failure)
    }

    fn cluster(&self, changes: &[Change]) -> Option<Arc<AuditedCluster>> {
        let mut settings = self.options.settings.clone();
        if !changes.is_empty() {
            settings.extend(settings_of(changes));
            settings.extend(self.same_partition());
        }
        self.clusters
            .get(settings.clone(), || self.subject.with_settings(&settings).ok().map(Arc::new))
    }

    fn run(&self, changes: &[Change], failure: Failure, seed: u64) -> Option<Measurement> {
        let original = self
            .row(failure)
            .filter(|_| changes.is_empty())
            .and_then(|row| row.runs.get(usize::try_from(seed).ok()?));
        let measure = || self.cluster(changes)?.measure(failure, seed).ok();
        original.cloned().or_else(|| self.runs.get((settings_of(changes), failure, seed), measure))
    }

    /// Returns a finding's damage in one run with these changes.
    fn damage(&self, changes: &[Change], finding: &Finding, seed: u64) -> u64 {
        // More replicas can add a lag to a run that had none, and the run would then no longer
        // measure pauses.
        let seed = if is_measured(finding.damage, Lag::of_seed(seed)) {
            seed
        } else {
            seed - seed % RUNS_PER_TARGET
        };
        let is_new =
            |damage: Harm| self.row(finding.failure).is_some_and(|row| row.worst(damage).0 == 0);
        match self.run(changes, finding.failure, seed) {
            Some(run) if !run.is_valid || run.amount(Harm::Stalled) > 0 => BROKEN,
            Some(run)
                if run.loss() > 0
                    && is_new(Harm::Lost)
                    && is_new(Harm::Skipped)
                    && finding.damage != Harm::Stalled =>
            {
                BROKEN
            }
            Some(run) => run.amount(finding.damage),
            None => BROKEN,
        }
    }
}

struct FindingReruns<'s> {
    runs: &'s AuditRuns<'s>,
    finding: &'s Finding,
    /// The deciding runs of the finding's failure.
    seeds: Vec<u64>,
    /// The failures in which earlier changes have increased the loss.
    worsened: Vec<Failure>,
}

impl FindingReruns<'_> {
    /// A change that removes only a small part of the damage is not worth reporting, and neither is
    /// one that still loses records.
    fn is_worthwhile(&self, remaining: u64) -> bool {
        let Finding { damage, goal, worst, .. } = *self.finding;
        remaining <= if is_severe(damage) { 0 } else { goal.max(worst * 3 / 4) }
    }
}

impl Reruns for FindingReruns<'_> {
    type Change = Change;
    type Remedy = Fix;

    fn harm(&mut self, changes: &[Change]) -> Option<u64> {
        let Self { runs, finding, .. } = *self;
        let worst = self.seeds.iter().rev().try_fold(0, |worst: u64, seed| {
            Some(worst.max(runs.damage(changes, finding, *seed)))
                .filter(|harm| self.is_worthwhile(*harm))
        });
        let worsens_loss = |failure: &Failure| runs.worsens_loss(changes, finding, *failure);
        worst.filter(|_| !self.worsened.iter().any(worsens_loss))
    }

    fn confirm(&mut self, changes: &[Change]) -> Option<Confirmed<Fix>> {
        let Self { runs, finding, .. } = *self;
        let (harm, seed) = runs.remaining(changes, finding)?;
        self.seeds.push(seed);
        if !self.is_worthwhile(harm) {
            return None;
        }
        let worsens_loss = |failure: &Failure| runs.worsens_loss(changes, finding, *failure);
        if let Some(failure) = Failure::SINGLE.into_iter().find(worsens_loss) {
            self.worsened.push(failure);
            return None;
        }
        let is_partition = finding.failure == Failure::LeaderPartition;
        let remedy = Fix {
            changes: changes.to_vec(),
            remaining: harm,
            is_complete: harm <= finding.limit,
            runs: runs.seeds(changes, finding.failure)?.count(),
            trade_offs: runs.trade_offs(changes, finding)?,
            same_failure: if is_partition { runs.same_partition() } else { Vec::new() },
            procedure: runs.procedure(changes)?,
        };
        let has_trade_off = remedy.has_drawback();
        let is_fix = harm <= finding.goal && !has_trade_off;
        Some(Confirmed { remedy, harm, is_fix, has_trade_off })
    }
}
