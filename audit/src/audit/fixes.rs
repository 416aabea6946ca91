//! Searches for the settings that prevent one kind of damage.
//!
//! The search applies every change that could help, and then takes back each change that the worst
//! run does not need, starting with the least desirable change. The remaining changes are verified
//! with all of the failure's runs. If another run still has the damage, the search repeats with
//! that run too. A fix is dropped if it increases the loss in any failure.

use std::sync::{Arc, Mutex, OnceLock, PoisonError};

use super::changes::{Change, candidates};
use super::damage::Measurement;
use super::subject::{AuditedCluster, Subject};
use super::targets::{Lag, RUNS_PER_TARGET};
use super::{Damage, Failure, Finding, Row, Setting};
use tribunal_core::sorted::{SortedMap, SortedSet};

const ROUNDS_MAX: usize = 4;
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

pub(super) struct FixSearch<'s> {
    subject: &'s Subject,
    /// The user's own settings.
    settings: &'s [Setting],
    rows: &'s [Row],
    /// Whether the user chose the number of runs.
    has_fixed_runs: bool,
    clusters: Cache<Vec<Setting>, Option<Arc<AuditedCluster>>>,
    runs: Cache<(Vec<Setting>, Failure, u64), Option<Measurement>>,
}

impl<'s> FixSearch<'s> {
    pub fn new(
        subject: &'s Subject,
        settings: &'s [Setting],
        rows: &'s [Row],
        has_fixed_runs: bool,
    ) -> Self {
        Self {
            subject,
            settings,
            rows,
            has_fixed_runs,
            clusters: Cache(Mutex::default()),
            runs: Cache(Mutex::default()),
        }
    }

    /// Returns a fix for each of the findings of one failure, which must be ordered by seriousness.
    /// Lesser damage is often a symptom of the same cause, so the earlier fixes are tried first.
    pub fn fix_all(&self, findings: &[Finding]) -> Vec<Option<Fix>> {
        let mut fixes: Vec<Option<Fix>> = Vec::new();
        for finding in findings {
            let is_cured = |fix: &&Fix| {
                !finding.is_normal
                    && self.damage(&fix.changes, finding, finding.seed) <= finding.goal
            };
            let mut earlier = fixes
                .iter()
                .rev()
                .flatten()
                .filter(is_cured)
                .filter_map(|fix| self.verify(&fix.changes, finding));
            let reused = earlier.find(|(fix, _)| fix.remaining <= finding.goal).map(|(fix, _)| fix);
            fixes.push(reused.or_else(|| {
                self.search(finding).filter(|fix| !self.worsens_loss(&fix.changes, finding))
            }));
        }
        fixes
    }

    fn search(&self, finding: &Finding) -> Option<Fix> {
        let mut candidates =
            candidates(self.cluster(&[])?.as_ref(), finding.damage, finding.is_normal);

        candidates.retain(|change| self.cluster(std::slice::from_ref(change)).is_some());
        // A change that removes only a small part of the damage is not worth reporting, and neither
        // is one that still loses records.
        let worthwhile = if finding.damage <= Damage::Skipped {
            0
        } else {
            finding.goal.max(finding.worst * 3 / 4)
        };
        let (mut seeds, mut best) = (vec![finding.seed], None::<Fix>);
        for _ in 0..ROUNDS_MAX {
            let reachable =
                seeds.iter().map(|seed| self.damage(&candidates, finding, *seed)).max()?;
            if reachable > worthwhile {
                break;
            }
            let goal = finding.goal.max(reachable + reachable / 10);
            let mut changes = candidates.clone();
            for index in (0..candidates.len()).rev() {
                let mut reduced = changes.clone();
                reduced.remove(index);
                if !reduced.is_empty()
                    && seeds.iter().rev().all(|seed| self.damage(&reduced, finding, *seed) <= goal)
                {
                    changes = reduced;
                }
            }
            let (fix, seed) = self.verify(&changes, finding)?;
            let is_final = fix.remaining <= goal || seeds.contains(&seed);
            if fix.remaining <= worthwhile
                && best.as_ref().is_none_or(|best| fix.remaining < best.remaining)
            {
                best = Some(fix);
            }
            if is_final {
                break;
            }
            seeds.push(seed);
        }
        best
    }

    /// Repeats the runs that measure a finding's damage. Returns the result and the seed of the
    /// worst run.
    fn verify(&self, changes: &[Change], finding: &Finding) -> Option<(Fix, u64)> {
        let count = if self.has_fixed_runs || finding.failure == Failure::None {
            self.row(finding.failure)?.runs.len() as u64
        } else {
            self.cluster(changes)?.runs_needed()
        };
        let seeds: Vec<u64> =
            (0..count).filter(|seed| finding.damage.is_measured(Lag::of_seed(*seed))).collect();
        let mut worst = (0, finding.seed);
        for seed in &seeds {
            worst = worst.max((self.damage(changes, finding, *seed), *seed));
            if worst.0 > 0 && finding.damage <= Damage::Skipped {
                break;
            }
        }
        let (remaining, seed) = worst;
        Some((
            Fix {
                changes: changes.to_vec(),
                remaining,
                is_complete: remaining <= finding.limit,
                runs: seeds.len(),
            },
            seed,
        ))
    }

    /// Returns whether the changes increase the loss in the run of each failure that is most likely
    /// to lose records.
    fn worsens_loss(&self, changes: &[Change], finding: &Finding) -> bool {
        let Some(cluster) = self.cluster(&[]) else { return true };
        Failure::SINGLE.into_iter().filter(|failure| cluster.allows(*failure)).any(|failure| {
            let runs = self.row(failure).into_iter().flat_map(|row| &row.runs);
            let worst = runs.map(Measurement::loss).zip(0..).max().filter(|(loss, _)| *loss > 0);
            let seed = worst.map_or(
                if failure == finding.failure { finding.seed } else { RUNS_PER_TARGET - 1 },
                |(_, seed)| seed,
            );
            let Some(after) = self.run(changes, failure, seed).map(|run| run.loss()) else {
                return true;
            };
            let Some(before) = self
                .run(&[], failure, seed)
                .filter(|run| after > 0 && run.amount(Damage::NoRecovery) == 0)
            else {
                return false;
            };
            // Any change shifts the timing of a run, and the loss in a power failure is random
            // unless every write is flushed.
            match failure {
                Failure::PowerLoss => cluster.flushes_every_write() && before.loss() == 0,
                _ => after > before.loss() + before.loss() / 5,
            }
        })
    }

    fn row(&self, failure: Failure) -> Option<&Row> {
        self.rows.iter().find(|row| row.failure == failure)
    }

    fn cluster(&self, changes: &[Change]) -> Option<Arc<AuditedCluster>> {
        let settings = [self.settings, &settings_of(changes)].concat();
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
        let seed = if finding.damage.is_measured(Lag::of_seed(seed)) {
            seed
        } else {
            seed - seed % RUNS_PER_TARGET
        };
        let is_new =
            |damage: Damage| self.row(finding.failure).is_some_and(|row| row.worst(damage).0 == 0);
        match self.run(changes, finding.failure, seed) {
            Some(run) if !run.is_valid || run.amount(Damage::NoRecovery) > 0 => BROKEN,
            Some(run)
                if run.loss() > 0
                    && is_new(Damage::Lost)
                    && is_new(Damage::Skipped)
                    && finding.damage != Damage::NoRecovery =>
            {
                BROKEN
            }
            Some(run) => run.amount(finding.damage),
            None => BROKEN,
        }
    }
}
