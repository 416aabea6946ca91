//! Verifies the fixes that a verdict suggests. A fix is printed only if rerunning the same seed with that fix prevents the loss.

use super::Trial;
use crate::check::loss::{Explanation, Suggestion};
use crate::check::{Account, CheckResult, Status};
use crate::config::{Variant, Variants};
use crate::protocol::NewTopic;
use crate::scenario::Scenario;

/// Reruns the scenario with each fix that the verdict suggests. Also tries the current Kafka behavior in place of each older
/// behavior that the scenario enables. Settings that are already in effect are skipped.
///
/// Returns the verdict with the first fix that prevents the loss, or with a note that no fix worked.
#[must_use]
pub fn confirm(explanation: Explanation, violated: &CheckResult, scenario: &Scenario, seed: u64) -> Explanation {
    let mut tried = Vec::new();
    let rules = [reachable_min_isr(scenario), current_rules(scenario)].concat();
    for suggestion in explanation.suggestions().iter().chain(&rules) {
        let settings: Vec<String> = suggestion.settings.iter().filter(|setting| !is_in_force(scenario, setting)).cloned().collect();
        if settings.is_empty() || tried.contains(&settings) {
            continue;
        }
        if keeps(scenario, seed, &settings, &explanation, violated) {
            let confirmed = Suggestion::new(settings, &suggestion.reason);
            return explanation.kept_by(&confirmed);
        }
        tried.push(settings);
    }
    if explanation.suggestions().is_empty() && tried.is_empty() { explanation } else { explanation.kept_by_none(&tried) }
}

/// Returns one suggested fix for each topic whose `min.insync.replicas` exceeds its replication factor.
fn reachable_min_isr(scenario: &Scenario) -> Vec<Suggestion> {
    const KEY: &str = "min.insync.replicas";
    let suggestion = |topic: &NewTopic| {
        let own = topic.config.iter().find(|(key, _)| key == KEY).map(|(_, value)| value.clone());
        let wanted: u16 = own.or_else(|| scenario.cluster.topic_defaults.get(KEY))?.parse().ok()?;
        // Leave room for one failed replica.
        let setting = format!("topic.{}.{KEY}={}", topic.name, topic.replication_factor.saturating_sub(1).max(1));
        let reason = "the ISR can never be larger than the replication factor";
        (wanted > topic.replication_factor).then(|| Suggestion::new(vec![setting], reason))
    };
    // With KAFKA-15583, the broker caps the setting at the replication factor.
    scenario.topics.iter().filter(|_| !scenario.variants.min_isr_hw.is_on()).filter_map(suggestion).collect()
}

/// Returns one suggested fix for each older Kafka behavior that the scenario enables. Each fix replaces one older behavior with the
/// behavior of the current Kafka release.
fn current_rules(scenario: &Scenario) -> Vec<Suggestion> {
    let replaced = Variants::ALL.iter().filter(|variant| scenario.variants.word(variant.name) != Some(variant.default));
    let suggestion = |variant: &Variant| {
        let setting = format!("{}={}", variant.name, variant.default);
        Suggestion::new(vec![setting], "the same seed then does not cause this failure")
    };
    replaced.map(suggestion).collect()
}

fn is_in_force(scenario: &Scenario, setting: &str) -> bool {
    changed(scenario, &[setting.to_owned()]).is_some_and(|changed| {
        // The two scenarios always have different `settings` lists, so compare only their other fields.
        let settings = scenario.settings.clone();
        Scenario { settings, ..changed } == *scenario
    })
}

/// Reruns the scenario with `settings`, and returns whether the producer named in the verdict loses no acknowledged records. If the
/// verdict names no producer, returns whether the violated check now passes.
fn keeps(scenario: &Scenario, seed: u64, settings: &[String], explanation: &Explanation, violated: &CheckResult) -> bool {
    let Some(changed) = changed(scenario, settings) else { return false };
    let outcome = Trial::of(&changed).keep_trace(false).with_client_summary().run(seed);
    // Different settings change the run, so another producer may now lose records. Only the producer named in the verdict matters
    // here.
    match explanation.producer() {
        Some(producer) => outcome.account.as_ref().is_some_and(|account| !has_lost(account, producer)),
        None => !outcome.checks.iter().any(|check| check.name == violated.name && check.status == Status::Violated),
    }
}

fn has_lost(account: &Account, producer: &str) -> bool {
    account.producers.iter().any(|account| account.client == producer && !account.lost.is_empty())
}

fn changed(scenario: &Scenario, settings: &[String]) -> Option<Scenario> {
    let pairs = settings.iter().filter_map(|setting| setting.split_once('='));
    let pairs: Vec<_> = pairs.map(|(key, value)| (key.to_owned(), value.to_owned())).collect();
    scenario.with_settings(&pairs).ok()
}
