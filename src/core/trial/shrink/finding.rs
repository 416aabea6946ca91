//! Keeps the finding that a command follows, so that a small version has the verdict of its run.

use super::Goal;
use crate::check::Harm;
use crate::scenario::internal::{followed_check, following};
use crate::scenario::{Allowance, Expectation, Scenario};
use crate::trial::Trial;
use crate::trial::replay::failure_named;
use crate::trial::verdict::expectation::allowances;
use crate::trial::verdict::{Finding, Standing};

/// Returns the check or rule of the finding that a replay follows, or else of the first failure.
/// An error in the test is skipped, because a smaller scenario would test even less.
#[must_use]
pub fn failure_to_shrink(scenario: &Scenario, findings: &[Finding]) -> Option<&'static str> {
    let harmful = || findings.iter().filter(|finding| finding.harm != Harm::Unmet);
    let followed =
        followed_check(scenario).filter(|check| harmful().any(|it| it.checks.contains(check)));
    followed
        .or_else(|| harmful().find(|it| it.standing < Standing::Expected)?.checks.first().copied())
}

/// Returns a scenario that follows the finding which `goal` preserves.
#[must_use]
pub fn following_goal(scenario: &Scenario, goal: &Goal) -> Scenario {
    following(scenario, goal.check().and_then(failure_named))
}

/// Takes the expectation under which a shrunk scenario passes. If the original run fails for the
/// finding that it follows, returns an expectation under which the shrunk scenario fails too.
pub(super) fn keep_failing(original: &Scenario, seed: u64, passing: Expectation) -> Expectation {
    let Some(check) = followed_check(original) else { return passing };
    let mut failures = Trial::new(original).keep_trace(false).run(seed).verdict.failures;
    failures.retain(|failure| !failure.kind.is_error_in_test());
    let has_failed = |name: &str| failures.iter().any(|failure| failure.check == name);
    if !has_failed(check) {
        return passing;
    }
    let Expectation { violated, mut allow, .. } = passing;
    let hides_failure =
        |allowed: &Allowance| failures.iter().any(|failure| failure.allowance() == Some(*allowed));
    allow.retain(|allowed| !hides_failure(allowed));
    let (mut holds, mut may_violate): (Vec<_>, Vec<_>) =
        violated.into_iter().partition(|name| has_failed(name));
    // Tolerating a check such as `no-poll-skip` would also allow skipped records.
    may_violate.retain(|name| {
        let tolerating = Expectation { may_violate: vec![name.clone()], ..Expectation::default() };
        !allowances(&tolerating).iter().any(hides_failure)
    });
    // Listing one of Kafka's guarantees would also remove its excuses.
    let required = original.listed_checks();
    holds.retain(|name| required.contains(name));
    Expectation { holds, may_violate, allow, is_stated: true, ..Expectation::default() }
}
