//! Orders the failures of a search, and combines those that are one loss seen by several checks.

use std::cmp::Reverse;

use tribunal_core::check::{CheckId, Harm};
use tribunal_core::internal::{Guarantee, failure_named};
use tribunal_core::scenario::Scenario;
use tribunal_core::scenario::internal::following;
use tribunal_core::sorted::{SortedSet, StableSort};
use tribunal_core::trial::batch::{Batch, FailureKey, Kind};
use tribunal_core::{Trial, Verdict};

/// The kinds of failure in a search, starting with the one that its report explains.
pub struct Failures<'a> {
    pub(super) distinct: Vec<Kind<'a>>,
    /// The kinds that only repeat one of the others.
    pub(super) repeated: Vec<Kind<'a>>,
}

impl<'a> Failures<'a> {
    /// Lists every kind, and runs nothing. The required guarantees come first, in the order in which
    /// the scenario requires them, and the other failures follow by their harm.
    #[must_use]
    pub fn all(scenario: Option<&Scenario>, batch: &'a Batch) -> Self {
        let required = scenario.map(|scenario| scenario.required.as_slice()).unwrap_or_default();
        let mut kinds = batch.kinds();
        kinds.stable_sort_by_key(|kind| {
            let name = kind.shortest.check;
            let position = required.iter().position(|guarantee| guarantee.name == name);
            let check = CheckId::from_name(name);
            let harm = check.map(CheckId::harm).or(Harm::from_allow_name(name));
            let harm = harm.unwrap_or(Harm::Unmet);
            (!is_guarantee(kind), position, harm, check.is_none(), check, Reverse(kind.count))
        });
        Self { distinct: kinds, repeated: Vec::new() }
    }

    /// Like [`Failures::all`], but sets a kind aside if each of its runs also has an earlier failure,
    /// and if a rerun shows that both are the same finding.
    #[must_use]
    pub fn distinct(scenario: &Scenario, batch: &'a Batch) -> Self {
        let mut failures = Self { distinct: Vec::new(), repeated: Vec::new() };
        for kind in Self::all(Some(scenario), batch).distinct {
            if failures.has_same_finding(scenario, batch, &kind) {
                failures.repeated.push(kind);
            } else {
                failures.distinct.push(kind);
            }
        }
        failures
    }

    fn has_same_finding(&self, scenario: &Scenario, batch: &Batch, kind: &Kind<'_>) -> bool {
        let (seed, check) = (kind.shortest.seed, kind.shortest.check);
        let own_seeds = seeds(batch, kind);
        let covering = self.distinct.iter().filter(|earlier| {
            let earlier_seeds = seeds(batch, earlier);
            earlier.shortest.check != check
                && own_seeds.iter().all(|seed| earlier_seeds.contains(seed))
        });
        let covering = Vec::from_iter(covering.map(|earlier| earlier.shortest.check));
        if covering.is_empty() || !batch.lengths.contains_key(&seed) {
            return false;
        }
        let scenario = following(scenario, failure_named(check));
        let findings = Trial::new(&scenario).keep_trace(false).run(seed).verdict.findings();
        let finding = findings.iter().find(|finding| finding.checks.contains(&check));
        finding.is_some_and(|finding| covering.iter().any(|other| finding.checks.contains(other)))
    }

    /// Returns the verdict with a result line that names each failure once.
    pub(super) fn condensed(&self, verdict: &Verdict) -> Verdict {
        let has = |kinds: &[Kind<'_>], check| kinds.iter().any(|kind| kind.shortest.check == check);
        let mut condensed = verdict.clone();
        condensed.dismiss(|failure| {
            has(&self.repeated, failure.check) && !has(&self.distinct, failure.check)
        });
        condensed
    }
}

fn seeds(batch: &Batch, kind: &Kind<'_>) -> SortedSet<u64> {
    let own = batch
        .failures_with_kinds()
        .filter(|(failure, own)| failure.check == kind.shortest.check && *own == kind.kind);
    own.map(|(failure, _)| failure.seed).collect()
}

pub(super) fn is_guarantee(kind: &Kind<'_>) -> bool {
    Guarantee::from_name(kind.shortest.check).is_some()
        && kind.kind.is_some_and(FailureKey::is_violation)
}
