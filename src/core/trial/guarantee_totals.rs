//! Adds up the results of the required guarantees, so that a search can state its evidence.
//!
//! Invariant: a requirement counts as tested only if one run has all of its evidence.
//!
//! Tests: `tests/runs/properties/evidence.rs`.

use std::collections::BTreeMap;
use std::fmt;

use super::batch::{Batch, Failure, FailureKey};
use super::search::grouped;
use super::verdict::Finding;
use crate::check::Harm;
use crate::event::counted;
use crate::scenario::internal::Weakness;
use crate::time::Duration;
use tribunal_checks::internal::{Guarantee, GuaranteeResult, GuaranteeStatus, Stress};

/// Explains [`GuaranteeResult::lacks_fault`].
pub(super) fn missing_fault(result: &GuaranteeResult) -> &str {
    if result.detail.is_empty() {
        "no fault reached its records; add [chaos], or faults while they are sent"
    } else {
        &result.detail
    }
}

/// The sums for one guarantee, over all subjects for which it is required.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct GuaranteeCounts {
    pub runs: u64,
    pub violated: u64,
    /// The number of examined records, keys or commits.
    pub cases: u64,
    /// The number of events of the guarantee's [`Stress`].
    pub stress: u64,
    /// The largest error of any clock.
    pub clock_error: Duration,
}

/// The counts of each guarantee, in the order of [`Guarantee::ALL`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CountsByGuarantee([GuaranteeCounts; Guarantee::ALL.len()]);

impl CountsByGuarantee {
    /// The counts can come from a damaged results file, so they must not overflow.
    pub fn add(&mut self, guarantee: Guarantee, new: GuaranteeCounts) {
        if let Some(sum) = self.0.get_mut(guarantee as usize) {
            sum.runs = sum.runs.saturating_add(new.runs);
            sum.violated = sum.violated.saturating_add(new.violated);
            sum.cases = sum.cases.saturating_add(new.cases);
            sum.stress = sum.stress.saturating_add(new.stress);
            sum.clock_error = sum.clock_error.max(new.clock_error);
        }
    }

    pub(super) fn plus(mut self, other: &Self) -> Self {
        other.required().for_each(|(guarantee, counts)| self.add(guarantee, counts));
        self
    }

    pub fn required(&self) -> impl Iterator<Item = (Guarantee, GuaranteeCounts)> {
        Guarantee::ALL.iter().copied().zip(self.0).filter(|(_, counts)| counts.runs > 0)
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct GuaranteeTotals {
    pub counts: CountsByGuarantee,
    /// The number of runs that lacked evidence, by the name of the failure, the requirement and the
    /// reason.
    pub missing: BTreeMap<(&'static str, String, String), u64>,
    /// The results of the aimed cases, which replace that of a guarantee that these runs have kept.
    pub(super) amendments: BTreeMap<Guarantee, (GuaranteeStatus, String)>,
    /// The settings that can break a guarantee that these runs have kept.
    pub(super) weaknesses: BTreeMap<Guarantee, Weakness>,
}

impl GuaranteeTotals {
    /// Only a search `needs_fault`, because a single run is useful even without faults.
    pub(super) fn from_run(results: &[GuaranteeResult], needs_fault: bool) -> Self {
        let mut totals = Self::default();
        for &guarantee in Guarantee::ALL {
            let mut counts = GuaranteeCounts::default();
            for result in results.iter().filter(|it| it.guarantee == guarantee) {
                counts.runs = 1;
                counts.violated |= u64::from(result.status == GuaranteeStatus::Violated);
                counts.cases = counts.cases.saturating_add(result.cases);
                counts.stress = counts.stress.saturating_add(result.stress);
                counts.clock_error = result.clock_error;
                let reason = match result.status {
                    GuaranteeStatus::NotTested | GuaranteeStatus::Undecided => &result.detail,
                    GuaranteeStatus::Holds if needs_fault && result.lacks_fault => {
                        missing_fault(result)
                    }
                    _ => continue,
                };
                totals
                    .missing
                    .insert((result.name(), result.requirement.clone(), reason.to_owned()), 1);
            }
            totals.counts.add(guarantee, counts);
        }
        totals
    }

    #[must_use]
    pub fn from_batch(batch: &Batch) -> Self {
        let mut missing = BTreeMap::new();
        for ((name, kind, reason), runs) in &batch.unexercised {
            if kind.harm == Harm::MissingEvidence {
                missing.insert((*name, kind.variety.clone(), reason.clone()), *runs);
            }
        }
        // Merged results have every failure, although they can lack the totals of some runs.
        let mut counts = batch.omitted.guarantees;
        for (guarantee, sum) in
            Guarantee::ALL.iter().zip(&mut counts.0).filter(|(_, sum)| sum.runs > 0)
        {
            let own =
                batch.failure_kinds.iter().filter(|((_, check), _)| *check == guarantee.name());
            let violated =
                own.filter(|(_, kinds)| kinds.first().is_some_and(FailureKey::is_violation));
            let uncounted = (violated.count() as u64).saturating_sub(sum.violated);
            sum.violated += uncounted;
            sum.runs = sum.runs.saturating_add(uncounted);
        }
        Self { counts, missing, ..Self::default() }
    }

    /// Stores the totals in a batch that has none.
    pub fn store_in(self, batch: &mut Batch) {
        batch.omitted.guarantees = self.counts;
        for ((name, requirement, reason), runs) in self.missing {
            batch.unexercised.insert(
                (name, FailureKey::new(Harm::MissingEvidence, requirement), reason),
                runs.min(batch.seeds),
            );
        }
    }

    pub(super) fn add(&mut self, other: &Self) {
        self.counts = self.counts.plus(&other.counts);
        self.weaknesses.extend(other.weaknesses.clone());
        for (key, runs) in &other.missing {
            let sum = self.missing.entry(key.clone()).or_default();
            *sum = sum.saturating_add(*runs);
        }
    }

    /// Returns the name, the requirement and the most frequent reason for each requirement of a
    /// guarantee that none of its runs has tested.
    fn untested(&self, guarantee: Guarantee, runs: u64) -> Vec<&(&'static str, String, String)> {
        let own = self.missing.iter().filter(|((_, requirement, _), _)| {
            requirement.split(',').next() == Some(guarantee.name())
        });
        let own = Vec::from_iter(own);
        let requirements = own.chunk_by(|(a, _), (b, _)| (a.0, &a.1) == (b.0, &b.1));
        requirements
            .filter(|reasons| reasons.iter().map(|it| *it.1).fold(0, u64::saturating_add) >= runs)
            .filter_map(|reasons| Some(reasons.iter().max_by_key(|it| it.1)?.0))
            .collect()
    }

    /// Returns a failure for each requirement that no run has tested.
    pub(super) fn failures(&self) -> Vec<Finding> {
        let untested =
            self.counts.required().flat_map(|(it, counts)| self.untested(it, counts.runs));
        untested
            .map(|(name, requirement, reason)| untested_failure(name, requirement, reason))
            .collect()
    }

    #[must_use]
    pub fn lines(&self) -> Vec<GuaranteeLine> {
        let line = |(guarantee, counts): (Guarantee, GuaranteeCounts)| {
            let (status, text) =
                match (counts.violated, self.untested(guarantee, counts.runs).first()) {
                    (0, None) => (GuaranteeStatus::Holds, describe_evidence(guarantee, counts)),
                    (0, Some((_, _, reason))) => {
                        (GuaranteeStatus::NotTested, format!("not tested: {reason}"))
                    }
                    _ if counts.runs == 1 => {
                        (GuaranteeStatus::Violated, guarantee.info().failure.to_owned())
                    }
                    (violated, _) => (
                        GuaranteeStatus::Violated,
                        format!(
                            "violated in {} of {} runs",
                            grouped(violated),
                            grouped(counts.runs)
                        ),
                    ),
                };
            let weakness = self.weaknesses.get(&guarantee);
            let (status, text) = match (self.amendments.get(&guarantee), weakness) {
                (Some(amended @ (GuaranteeStatus::Violated, _)), _) => amended.clone(),
                _ if status != GuaranteeStatus::Holds => (status, text),
                (Some(amended), _) => amended.clone(),
                (None, Some(weakness)) => (status, format!("{text}; {weakness}")),
                (None, None) => (status, text),
            };
            GuaranteeLine { name: guarantee.name(), status, text, counts }
        };
        self.counts.required().map(line).collect()
    }
}

pub(super) fn untested_failure(name: &'static str, requirement: &str, reason: &str) -> Finding {
    let summary = format!("{requirement} was not tested");
    let detail = format!("{summary}: {reason}");
    Finding::new(name, Harm::NothingTested, summary).with_detail(detail).about(requirement)
}

pub(super) fn stress_noun(guarantee: Guarantee) -> Option<&'static str> {
    match guarantee.info().stress {
        Stress::LeaderChange => Some("leader change"),
        Stress::Retry => Some("retried send"),
        Stress::Resumption => Some("resumed partition"),
        Stress::Abort => Some("aborted record"),
        Stress::Cleanup => None,
    }
}

fn describe_evidence(guarantee: Guarantee, counts: GuaranteeCounts) -> String {
    let phrase =
        |count: u64, noun| counted(count, noun).replacen(&count.to_string(), &grouped(count), 1);
    let cases = phrase(counts.cases, guarantee.info().case);
    if let Some(noun) = stress_noun(guarantee) {
        return format!("{cases}, through {}", phrase(counts.stress, noun));
    }
    let when = if guarantee == Guarantee::LatestValueSurvives {
        "after the cleanup (a consumer can receive older values first)"
    } else {
        "until the period ended"
    };
    match counts.clock_error.as_millis().div_ceil(1_000) {
        0 => format!("{cases}, {when}, with correct clocks"),
        seconds => format!("{cases}, {when}, with clock errors of up to {} s", grouped(seconds)),
    }
}

/// The line of a report that gives the result of a guarantee with its evidence.
#[derive(Clone, Debug)]
pub struct GuaranteeLine {
    pub name: &'static str,
    pub status: GuaranteeStatus,
    pub text: String,
    pub counts: GuaranteeCounts,
}

impl GuaranteeLine {
    /// Returns the mark and the name, with the same width for all guarantees.
    #[must_use]
    pub fn label(&self) -> String {
        let mark = match self.status {
            GuaranteeStatus::Holds => '✓',
            GuaranteeStatus::Violated => '✗',
            _ => '?',
        };
        format!("{mark} {:<30}", self.name)
    }
}

impl fmt::Display for GuaranteeLine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", self.label(), self.text)
    }
}

impl Batch {
    /// Adds a failure for each requirement that no run has tested, unless the batch has failed.
    pub(super) fn require_evidence(&mut self) {
        let Some(&seed) = self.done.first().filter(|_| self.failed == 0) else { return };
        for Finding { check, harm, detail, .. } in GuaranteeTotals::from_batch(self).failures() {
            self.add_failure(Failure { seed, check, detail }, harm);
            self.failed = 1;
        }
    }
}
