//! Checks whether a deployment could select a profile that is less safe than the imported
//! configuration.

use super::environment::Environment;
use super::profiles::{ACTIVE, PLATFORM};
use super::strength::DECIDING_KEYS;
use super::{Application, Evaluation, Evaluator, printable};
use crate::import::inventory::Entry;
use crate::import::variables::placeholder_in;

/// The maximum number of inactive profiles that are evaluated for one application.
pub(super) const CHOICES_MAX: usize = 64;

fn has_word(profile: &str, words: &[&str]) -> bool {
    profile
        .to_lowercase()
        .split(|ch: char| !ch.is_ascii_alphabetic())
        .any(|word| words.contains(&word))
}

fn is_production(profile: &str) -> bool {
    has_word(profile, &["prod", "production", "prd", "pro", "live"])
        && !has_word(profile, &["non", "pre"])
}

fn is_development(profile: &str) -> bool {
    let words = [
        "default",
        "dev",
        "development",
        "local",
        "localhost",
        "test",
        "tests",
        "testing",
        "loadtest",
        "ci",
        "debug",
    ];
    has_word(profile, &words) && !is_production(profile)
}

pub(super) fn report(
    evaluator: &mut Evaluator<'_>,
    application: &Application,
    overrides: &Environment,
    current: &mut Evaluation,
) {
    let selected = current.loaded.environment.list(ACTIVE);
    let is_unresolved =
        current.loaded.profiles.iter().any(|profile| placeholder_in(profile).is_some());
    let is_deployed = !is_unresolved && is_selected_by(overrides, &current.loaded.environment);
    let is_fixed = selected
        .iter()
        .any(|entry| entry.default_source.is_none() && !is_development(&entry.value));
    let has_production = current.loaded.profiles.iter().any(|profile| is_production(profile));
    let mut choices = current.loaded.choices.clone();
    choices.retain(|(property, name), _| match *property {
        PLATFORM => overrides.get(PLATFORM).is_none(),
        _ => !is_deployed && !name.split(',').all(|name| current.loaded.profiles.contains(name)),
    });
    if choices.len() > CHOICES_MAX {
        let reason = "The application has more than 64 profiles. Select the deployed ones with \
                      --var spring.profiles.active=NAMES.";
        current.loaded.findings.add_gap(&application.origin, ACTIVE, reason);
        return;
    }
    for ((property, name), location) in choices {
        let overrides = overrides.with_property(Entry::new(property, &name, location.clone()));
        let risk =
            match evaluator.evaluate(Some(&application.layout), &application.origin, &overrides) {
                Ok(alternative) => risk(current, &alternative, is_unresolved),
                Err(_) => Some("has a file that cannot be read".to_owned()),
            };
        let may_be_deployed =
            !has_production && !is_development(&name) && (!is_fixed || is_production(&name));
        let name = printable(&name, "NAME");
        let subject =
            format!("{} `{name}`", if property == PLATFORM { "cloud platform" } else { "profile" });
        let findings = &mut current.loaded.findings;
        match risk {
            Some(risk) if property == PLATFORM || is_unresolved || may_be_deployed => {
                let reason = format!(
                    "A deployment can select the {subject}, which {risk}. State your choice with \
                     --var {property}=NAME."
                );
                findings.add_gap(&location, &name.replace(',', "+"), reason);
            }
            _ => {
                let risk = risk.map(|risk| format!(", which {risk},")).unwrap_or_default();
                findings.assume(
                    &location,
                    &format!(
                        "the {subject}{risk} is not active. Use --var {property}={name} to select \
                         it."
                    ),
                );
            }
        }
    }
}

/// Returns whether variables select the profiles, either directly or through a placeholder in a
/// file.
pub(super) fn is_selected_by(overrides: &Environment, environment: &Environment) -> bool {
    let written = environment.sources.iter().find_map(|source| source.get(ACTIVE));
    let is_supplied = written.is_some_and(|entry| {
        let resolved = overrides.resolve(entry);
        resolved.value != entry.value && resolved.default_source.is_none()
    });
    is_supplied || !overrides.list(ACTIVE).is_empty()
}

/// Describes how an alternative is less safe. If the current profile is unknown, any difference in
/// a deciding setting counts.
fn risk(current: &Evaluation, alternative: &Evaluation, is_unresolved: bool) -> Option<String> {
    for key in &DECIDING_KEYS {
        let (before, after) = (key.weakest(&current.clients), key.weakest(&alternative.clients));
        if after < before || is_unresolved && after != before {
            let verb = if after.is_some() && after < before { "weakens" } else { "changes" };
            return Some(format!("{verb} `{}`", key.name));
        }
    }
    let (before, after) = (&current.loaded.findings, &alternative.loaded.findings);
    if after.defects.len() > before.defects.len() {
        return Some("prevents the application from starting".to_owned());
    }
    after
        .gaps
        .keys()
        .find(|item| !before.gaps.contains_key(*item))
        .map(|item| format!("depends on `{item}`"))
}
