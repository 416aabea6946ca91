//! Writes a run as a scenario that needs no options, from which shrinking starts.

use super::Goal;
use super::edits::timeline::time_of;
use super::edits::without_indexes;
use super::scripted::with_scripted_faults;
use crate::check::check_info;
use crate::config::Variants;
use crate::scenario::internal::{self, resolve, seed_literal, set_expectation, with_setting};
use crate::scenario::{Document, Expectation, Literal, Scenario};
use crate::trace::REVISION;
use crate::trial::batch::COUNTS;
use crate::trial::verdict::expectation::{drop_counts, for_file};

/// The tables that mean the same whether they are empty or missing.
const OPTIONAL_TABLES: [&str; 4] = ["config", "variants", "network", "disk"];

/// The keys that only describe or evaluate a run and do not affect its events.
const DESCRIPTIVE_KEYS: [&str; 9] =
    ["story", "fixed-by", "sources", "kind", "expect", "rules", "lesson", "guide", "services"];

/// Returns the keys of a scenario as it runs with `seed`, including any overridden settings. The
/// keys that only describe the scenario are omitted, unless they are listed in `kept`. Returns
/// `None` if the scenario cannot be expressed as text.
pub(super) fn keys_for_seed(scenario: &Scenario, seed: u64, kept: &[&str]) -> Option<Document> {
    let (mut keys, overrides) = internal::sampled_keys(scenario, seed)?;
    keys.retain(|key| kept.contains(&key) || !(DESCRIPTIVE_KEYS.contains(&key) || key == "vary"));
    keys.set("seed", seed_literal(seed));
    for (key, value) in scenario.settings.iter().chain(&overrides) {
        add_setting(&mut keys, key, value);
    }
    if let Some(chaos) = &scenario.for_seed(seed).chaos {
        keys.edit_existing_table("chaos", |table| {
            table.remove("swarm");
            // The default would follow a change of the duration.
            table.set_default("until", chaos.until.since(crate::time::Instant::ZERO));
            table.set("kinds", chaos.kinds.iter().map(|kind| kind.word()).collect::<Vec<_>>());
        });
    }
    let omitted = scenario.omissions(seed).clients;
    for list in ["producers", "consumers"] {
        keys.edit_tables(list, |client| {
            if omitted.iter().any(|id| client.string("id") == Some(id)) {
                client.set("disabled", true);
            }
        });
    }
    Some(keys)
}

/// Returns the versions of a run from which shrinking can start, with the most readable one first.
/// Without a goal, they keep all requirements of the scenario.
pub(super) fn starts<'a>(
    scenario: &'a Scenario,
    seed: u64,
    goal: Option<&Goal>,
) -> Option<impl Iterator<Item = Document> + 'a> {
    let mut keys = keys_for_seed(scenario, seed, &["services", "expect"])?;
    keys.set("revision", REVISION);
    remove_empty_tables(&mut keys);
    // The default would follow a change of the duration.
    let duration = time_of(&keys, "duration")?;
    keys.edit_tables("producers", |producer| {
        producer.edit_existing_table("load", |load| load.set_default("until", duration));
    });
    let mut versions = vec![keys.clone()];
    if let Some(goal) = goal {
        keep_requirements_of(goal, scenario, &mut keys);
        versions = expectations(goal, scenario)
            .iter()
            .map(|expectation| {
                let mut keys = keys.clone();
                set_expectation(&mut keys, expectation);
                keys
            })
            .collect();
    }
    let scripted = |keys: &Document| match keys.has("chaos") {
        true => with_scripted_faults(keys, &resolve(keys, scenario, &scenario.topics).ok()?),
        false => Some(keys.clone()),
    };
    let readable = versions.clone().into_iter();
    let readable =
        readable.filter_map(move |keys| scripted(&with_settings_in_tables(&keys, scenario)));
    Some(readable.chain(versions))
}

fn remove_empty_tables(table: &mut Document) {
    for (key, value) in table.clone().entries() {
        if value.to_document().is_some_and(|inner| inner.keys().next().is_none()) {
            table.retain(|own| own != key || !OPTIONAL_TABLES.contains(&key));
        }
        table.edit_existing_table(key, remove_empty_tables);
        table.edit_tables(key, remove_empty_tables);
    }
}

/// Moves each `[[vary]]` entry into the table that it sets, where a user expects it. An entry stays
/// if no table can express it, such as a setting for one of several clients.
fn with_settings_in_tables(keys: &Document, original: &Scenario) -> Document {
    let mut moved = keys.clone();
    let mut position = 0;
    for entry in keys.tables("vary") {
        let values = entry.list("values");
        let text = values.first().and_then(Literal::as_str).unwrap_or_default();
        let is_plain = text.parse::<bool>().is_ok() || text.parse::<f64>().is_ok();
        let typed = is_plain.then(|| Literal::parse(text, "--set").ok()).flatten();
        let rest = without_indexes(&moved, "vary", &[position]);
        let setting = entry.string("setting").unwrap_or_default();
        let written = typed.into_iter().chain([text.into()]);
        let mut written = written.filter_map(|value| with_setting(&rest, setting, &value));
        match written.find(|keys| resolve(keys, original, &[]).is_ok()) {
            Some(keys) => moved = keys,
            None => position += 1,
        }
    }
    moved
}

/// Removes the requirements that are not the goal, because a smaller run may not test them.
fn keep_requirements_of(goal: &Goal, scenario: &Scenario, keys: &mut Document) {
    let required = scenario.required.iter();
    let own = required.filter(|guarantee| Some(guarantee.name) == goal.check());
    keys.set_list("require", own.map(ToString::to_string).collect());
}

/// Returns the scenario's expectation without what it demands or predicts besides the goal. Some
/// checks apply only if an expectation lists them, so a second result lists the goal's check.
fn expectations(goal: &Goal, scenario: &Scenario) -> Vec<Expectation> {
    let mut own = for_file(scenario);
    let is_goal = |check: &str| Some(check) == goal.check();
    own.holds.retain(|check| is_goal(check));
    own.may_violate.extend(own.violated.extract_if(.., |check| !is_goal(check)));
    if !is_goal(COUNTS) {
        drop_counts(&mut own);
    }
    own.is_stated = false;
    own.is_stated = own != Expectation::default();
    let mut expectations = vec![own.clone()];
    if let Some(check) = goal.check().filter(|check| check_info(check).is_some())
        && !own.listed_checks().contains(check)
    {
        own.may_violate.push(check.to_owned());
        expectations.push(Expectation { is_stated: true, ..own });
    }
    expectations
}

/// Adds a setting. A switch for an older Kafka behavior goes into `[variants]`, and any other
/// setting becomes a `[[vary]]` entry with a single value.
fn add_setting(keys: &mut Document, key: &str, value: &str) {
    if Variants::ALL.iter().any(|variant| variant.name == key)
        || key == internal::ALL_REPAIRS
        || tribunal_model::internal::Repair::from_name(key).is_some()
    {
        keys.edit_table("variants", |variants| variants.set(key, value));
    } else {
        keys.append("vary", [Document::from_entry("setting", key).with("values", vec![value])]);
    }
}
