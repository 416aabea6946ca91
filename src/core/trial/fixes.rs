//! Verifies the fixes that a verdict suggests. A fix is printed only if rerunning the same seed
//! with that fix prevents the loss.

use super::Trial;
use crate::check::loss::{Explanation, Suggestion};
use crate::check::{CheckResult, ClientSummary, Status};
use crate::config::{Variant, Variants};
use crate::protocol::NewTopic;
use crate::scenario::Scenario;

/// Reruns the scenario with each fix that the verdict suggests. Also tries the current Kafka
/// behavior in place of each older behavior that the scenario enables. Settings that are already in
/// effect are skipped.
///
/// Returns the verdict with the first fix that prevents the loss, or with a note that no fix
/// worked.
#[must_use]
pub fn confirm(
    explanation: Explanation,
    violated: &CheckResult,
    scenario: &Scenario,
    seed: u64,
) -> Explanation {
    let mut tried = Vec::new();
    let rules = [min_isr_fixes(scenario), variant_fixes(scenario)].concat();
    for suggestion in explanation.suggestions().iter().chain(&rules) {
        let settings: Vec<String> = suggestion
            .settings
            .iter()
            .filter(|setting| !is_already_set(scenario, setting))
            .cloned()
            .collect();
        if settings.is_empty() || tried.contains(&settings) {
            continue;
        }
        if is_fixed_by(scenario, seed, &settings, &explanation, violated) {
            let confirmed = Suggestion::new(settings, &suggestion.reason);
            return explanation.with_verified_fix(&confirmed);
        }
        tried.push(settings);
    }
    // Most variants of an older release are unrelated to the failure, so a variant is mentioned
    // only if it works.
    let is_unrelated = |settings: &Vec<String>| {
        variant_fixes(scenario).iter().any(|variant| variant.settings == *settings)
            && !explanation.suggestions().iter().any(|suggested| suggested.settings == *settings)
    };
    tried.retain(|settings| !is_unrelated(settings));
    if explanation.suggestions().is_empty() && tried.is_empty() {
        explanation
    } else {
        explanation.with_failed_fixes(&tried)
    }
}

/// Returns one suggested fix for each topic whose `min.insync.replicas` exceeds its replication
/// factor.
fn min_isr_fixes(scenario: &Scenario) -> Vec<Suggestion> {
    const KEY: &str = "min.insync.replicas";
    let suggestion = |topic: &NewTopic| {
        let topic_override =
            topic.config.iter().find(|(key, _)| key == KEY).map(|(_, value)| value.clone());
        let min_isr: u16 =
            topic_override.or_else(|| scenario.cluster.topic_defaults.get(KEY))?.parse().ok()?;
        // Leave room for one failed replica.
        let setting = format!(
            "topic.{}.{KEY}={}",
            topic.name,
            topic.replication_factor.saturating_sub(1).max(1)
        );
        let reason = "the ISR can never be larger than the replication factor";
        (min_isr > topic.replication_factor).then(|| Suggestion::new(vec![setting], reason))
    };
    // With KAFKA-15583, the broker caps the setting at the replication factor.
    scenario
        .topics
        .iter()
        .filter(|_| !scenario.variants.min_isr_hw.is_on())
        .filter_map(suggestion)
        .collect()
}

/// Returns one suggested fix for each older Kafka behavior that the scenario enables. Each fix
/// replaces one older behavior with the behavior of the current Kafka release.
fn variant_fixes(scenario: &Scenario) -> Vec<Suggestion> {
    let replaced = Variants::ALL
        .iter()
        .filter(|variant| scenario.variants.word(variant.name) != Some(variant.default));
    let suggestion = |variant: &Variant| {
        let setting = format!("{}={}", variant.name, variant.default);
        Suggestion::new(vec![setting], "the same seed then does not cause this failure")
    };
    replaced.map(suggestion).collect()
}

pub(super) fn is_already_set(scenario: &Scenario, setting: &str) -> bool {
    are_already_set(scenario, &[setting.to_owned()])
}

pub(super) fn are_already_set(scenario: &Scenario, settings: &[String]) -> bool {
    apply_settings(scenario, settings).is_some_and(|changed| {
        // The two scenarios always have different `settings` lists, so compare only their other
        // fields.
        let settings = scenario.settings.clone();
        Scenario { settings, ..changed } == *scenario
    })
}

/// Reruns the scenario with `settings`, and returns whether the producer named in the verdict loses
/// no acknowledged records. If the verdict names no producer, returns whether the violated check
/// now passes.
fn is_fixed_by(
    scenario: &Scenario,
    seed: u64,
    settings: &[String],
    explanation: &Explanation,
    violated: &CheckResult,
) -> bool {
    let Some(changed) = apply_settings(scenario, settings) else { return false };
    let outcome = Trial::new(&changed).keep_trace(false).with_client_summary().run(seed);
    // Different settings change the run, so another producer may now lose records. Only the
    // producer named in the verdict matters here.
    match explanation.producer() {
        Some(producer) => outcome
            .account
            .as_ref()
            .is_some_and(|client_summary| !has_lost_records(client_summary, producer)),
        None => !outcome
            .checks
            .iter()
            .any(|check| check.name == violated.name && check.status == Status::Violated),
    }
}

fn has_lost_records(client_summary: &ClientSummary, producer: &str) -> bool {
    client_summary
        .producers
        .iter()
        .any(|client_summary| client_summary.client == producer && !client_summary.lost.is_empty())
}

pub(super) fn apply_settings(scenario: &Scenario, settings: &[String]) -> Option<Scenario> {
    let pairs = settings.iter().filter_map(|setting| setting.split_once('='));
    let pairs: Vec<_> = pairs.map(|(key, value)| (key.to_owned(), value.to_owned())).collect();
    scenario.with_settings(&pairs).ok()
}
