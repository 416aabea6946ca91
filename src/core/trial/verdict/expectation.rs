//! Translates a scenario's keys and options into the rules of the policy.

use super::key::RECOVERY_COMPLETES;
use super::policy::{Policy, Selector};
use super::{RunEvidence, Standing};
use crate::check::{CheckId, CheckResult, Counts, Harm};
use crate::scenario::internal::limits_consumption;
use crate::scenario::internal::{
    allowed_harms, demands_predictions, has_added_faults, nearest_expectation,
};
use crate::scenario::{Expectation, Scenario};
use crate::trial::is_violated;
use tribunal_checks::internal::Debtor;

/// Returns the expectation by which a run is evaluated.
///
/// If an option has changed the run, only the predictions that came true remain. An unrelated
/// setting therefore leaves the verdict as it was, and a fix has to meet only the requirements.
pub(super) fn for_run(scenario: &Scenario, checks: &[CheckResult], counts: &Counts) -> Expectation {
    let mut expectation = nearest_expectation(scenario).clone();
    if demands_predictions(scenario) {
        return expectation;
    }
    let is_prevented =
        |name: &mut String| !checks.iter().any(|check| check.name == name && is_violated(check));
    expectation.may_violate.extend(expectation.violated.extract_if(.., is_prevented));
    // The counts describe one result together.
    if !expectation.counts.iter().all(|count| count.is_met(counts)) {
        expectation.counts.clear();
    }
    expectation
}

pub(super) fn has_predictions(expectation: &Expectation) -> bool {
    !expectation.violated.is_empty() || !expectation.counts.is_empty()
}

/// Returns whether an option has kept a prediction from coming true. `applied` is the result of
/// [`for_run`].
pub(super) fn prevents_prediction(scenario: &Scenario, applied: &Expectation) -> bool {
    let written = nearest_expectation(scenario);
    applied.violated != written.violated || applied.counts != written.counts
}

impl Policy {
    /// Returns the policy for a run. `applied` is the result of [`for_run`]. If `is_binding`, every
    /// flaw of the test fails the run.
    pub(super) fn for_run(
        evidence: &RunEvidence<'_>,
        applied: &Expectation,
        is_binding: bool,
    ) -> Self {
        let scenario = evidence.scenario;
        let written = nearest_expectation(scenario);
        let mut policy = Self::default();
        policy.has_predictions = has_predictions(applied);
        if !is_binding && *written == Expectation::default() {
            policy.add(Selector::TestError, Standing::Undecided);
        }
        // A fix can also prevent the events that a trigger or a required check depends on. The run
        // then lacks evidence, but contradicts nothing.
        if !is_binding && prevents_prediction(scenario, applied) {
            policy.add(Selector::Kind(Harm::NothingTested), Standing::Undecided);
            policy.add(Selector::Kind(Harm::FaultNotFired), Standing::Undecided);
        }
        policy.allow_stated_starts(scenario);
        policy.allow_stalls(evidence, applied);
        for harm in allowed_harms(scenario) {
            policy.add(Selector::Harm(harm), Standing::Allowed);
        }
        if predicts_unread(written, evidence.counts) {
            policy.add(Selector::Harm(Harm::Skipped), Standing::Allowed);
        }
        let required = scenario.required.iter().map(|required| required.name.to_owned());
        for check in scenario.listed_checks().into_iter().chain(required) {
            policy.add(Selector::Check(check), Standing::Fails);
        }
        for check in applied.allowed_violations() {
            policy.accept_check(check, Standing::Allowed);
        }
        for check in &applied.violated {
            policy.accept_check(check.clone(), Standing::Expected);
        }
        policy
    }

    /// Accepts the violations of a check, and the harm that they show.
    fn accept_check(&mut self, check: String, standing: Standing) {
        for harm in harms_of(&check) {
            self.add(Selector::Harm(harm), standing);
        }
        self.add(Selector::Check(check), standing);
    }

    /// Allows a consumer or a group to start late if the user has said where each member starts.
    fn allow_stated_starts(&mut self, scenario: &Scenario) {
        for is_stated in [true, false] {
            for consumer in scenario.consumers.iter().filter(|spec| spec.states_start == is_stated)
            {
                // A share group has one policy, which any member can state.
                if is_stated || consumer.setup.share.is_none() {
                    let standing = if is_stated { Standing::Note } else { Standing::Fails };
                    self.add(Selector::Start(super::damage::reader_name(consumer)), standing);
                }
            }
        }
    }

    /// Adds the rules for work that is never done.
    fn allow_stalls(&mut self, evidence: &RunEvidence<'_>, applied: &Expectation) {
        let RunEvidence { scenario, counts, recovery, .. } = *evidence;
        let written = nearest_expectation(scenario);
        let allowed = [allowed_harms(scenario).as_slice(), &scenario.expect.allow].concat();
        let accepted = written.allowed_violations();
        let allows_all = accepted.contains(RECOVERY_COMPLETES)
            || accepted.contains(CheckId::Converges.name())
            || (allowed.contains(&Harm::Leaderless) && !recovery.has_all_leaders);
        for (debtor, harm) in [
            (Debtor::Cluster, Harm::Open),
            (Debtor::Producer, Harm::Idle),
            (Debtor::Consumer, Harm::Unread),
        ] {
            if allows_all || allowed.contains(&harm) {
                self.add(Selector::Stuck(debtor), Standing::Allowed);
            }
        }
        if predicts_unread(written, counts) {
            self.add(Selector::Stuck(Debtor::Consumer), Standing::Expected);
        }
        // Each of these says what the clients achieve despite the scenario's own permanent fault.
        let blocked = Selector::Kind(Harm::Blocked);
        let is_own = !has_added_faults(scenario);
        if is_own && has_predictions(applied) {
            self.add(blocked, Standing::Expected);
        } else if is_own && allowed.contains(&Harm::Unread) {
            self.add(blocked, Standing::Allowed);
        }
    }
}

/// Returns the harms that a scenario accepts by expecting or allowing the violation of a check.
fn harms_of(check: &str) -> Vec<Harm> {
    match (CheckId::from_name(check), Harm::from_check(check)) {
        (Some(CheckId::Healthy), _) => vec![Harm::Skipped],
        (Some(CheckId::Converges), harm) => vec![harm, Harm::Leaderless],
        (_, harm) if harm.is_damage() || harm == Harm::Stalled => vec![harm],
        _ => Vec::new(),
    }
}

/// Returns the harms that a scenario accepts, by name or through a check.
#[must_use]
pub fn accepted_harms(scenario: &Scenario) -> Vec<Harm> {
    let mut harms = allowed_harms(scenario);
    for check in nearest_expectation(scenario).allowed_violations() {
        harms.extend(harms_of(&check));
    }
    harms
}

/// Returns whether an expected count rules out that every acknowledged record is consumed.
fn predicts_unread(expectation: &Expectation, counts: &Counts) -> bool {
    let mut all_consumed = *counts;
    all_consumed.processed = counts.acked;
    all_consumed.reads = counts.acked;
    expectation.counts.iter().any(|count| limits_consumption(count) && !count.is_met(&all_consumed))
}

/// Returns the name and a description of each counter in `counts` that does not meet the
/// expectation.
pub(in crate::trial) fn unmet_counts<'a>(
    scenario: &'a Scenario,
    counts: &'a Counts,
) -> impl Iterator<Item = (&'a str, String)> {
    let expected = scenario.expectation().filter(|_| demands_predictions(scenario));
    let unmet =
        expected.into_iter().flat_map(|it| &it.counts).filter(|count| !count.is_met(counts));
    unmet.map(|count| {
        (
            count.count.as_str(),
            format!("{} is {}, expected {}", count.count, count.actual(counts), count.expected()),
        )
    })
}
