//! Tests the settings that a verdict suggests. A suggestion is printed only if the same run with it keeps the records.

use super::Trial;
use crate::check::loss::{Suggestion, Verdict};
use crate::check::{Account, CheckResult, Status};
use crate::config::{Variant, Variants};
use crate::scenario::Scenario;

/// Repeats the run with each suggestion of the verdict, then with today's rules instead of older ones. Returns the verdict with the
/// first that keeps what was lost, or with the note that none does. Skips settings that are in force already.
#[must_use]
pub fn confirm(verdict: Verdict, violated: &CheckResult, scenario: &Scenario, seed: u64) -> Verdict {
    let mut tried = Vec::new();
    let rules = current_rules(scenario);
    for suggestion in verdict.suggestions().iter().chain(&rules) {
        let settings: Vec<String> = suggestion.settings.iter().filter(|setting| !is_in_force(scenario, setting)).cloned().collect();
        if settings.is_empty() || tried.contains(&settings) {
            continue;
        }
        if keeps(scenario, seed, &settings, &verdict, violated) {
            let confirmed = Suggestion::new(settings, &suggestion.reason);
            return verdict.kept_by(&confirmed);
        }
        tried.push(settings);
    }
    if verdict.suggestions().is_empty() && tried.is_empty() { verdict } else { verdict.kept_by_none(&tried) }
}

/// For each older rule in force, a suggestion with the current one.
fn current_rules(scenario: &Scenario) -> Vec<Suggestion> {
    let replaced = Variants::ALL.iter().filter(|variant| scenario.variants.word(variant.name) != Some(variant.default));
    let suggestion = |variant: &Variant| {
        let setting = format!("{}={}", variant.name, variant.default);
        Suggestion::new(vec![setting], "current Kafka releases behave this way")
    };
    replaced.map(suggestion).collect()
}

fn is_in_force(scenario: &Scenario, setting: &str) -> bool {
    changed(scenario, &[setting.to_owned()]).is_some_and(|changed| {
        // The lists of settings differ in any case. What counts is whether they change anything else.
        let settings = scenario.settings.clone();
        Scenario { settings, ..changed } == *scenario
    })
}

/// Whether the producer of the verdict loses no acknowledged record with these settings. For a check without a producer, whether it
/// holds.
fn keeps(scenario: &Scenario, seed: u64, settings: &[String], verdict: &Verdict, violated: &CheckResult) -> bool {
    let Some(changed) = changed(scenario, settings) else { return false };
    let outcome = Trial::of(&changed).keep_trace(false).with_client_summary().run(seed);
    // With other settings the run takes another course, in which another producer may lose records. The verdict is about this one.
    match verdict.producer() {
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
