//! Selects the keys from which shrinking starts.

use super::edits::{end_after, time_of};
use super::scripted::with_scripted_faults;
use crate::config::Variants;
use crate::scenario::internal::{self, resolve, seed_literal};
use crate::scenario::{Document, Scenario};
use crate::time::Duration;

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
    // The former names are needed only if a fault uses one of them.
    let mut shorter = keys.clone();
    shorter.remove("former-names");
    let is_unused = keys.has("former-names") && resolve(&shorter, scenario, &[]).is_ok();
    Some(if is_unused { shorter } else { keys })
}

/// Returns keys with scripted instead of random faults, whose run ends soon after `failed_at`.
pub(super) fn until_failure(
    keys: &Document,
    original: &Scenario,
    failed_at: Duration,
) -> Option<Document> {
    let end = end_after(failed_at);
    time_of(keys, "duration").filter(|duration| end < *duration && keys.has("chaos"))?;
    with_scripted_faults(keys, &resolve(keys, original, &[]).ok()?, Some(end))
}

/// Adds a setting. A switch for an older Kafka behavior goes into `[variants]`, and any other
/// setting becomes a `[[vary]]` entry with a single value.
fn add_setting(keys: &mut Document, key: &str, value: &str) {
    if Variants::ALL.iter().any(|variant| variant.name == key)
        || tribunal_model::internal::Rule::repairs().any(|(_, name)| name == key)
    {
        keys.edit_table("variants", |variants| variants.set(key, value));
    } else {
        keys.append("vary", [Document::from_entry("setting", key).with("values", vec![value])]);
    }
}
