//! Settings whose values are chosen randomly for each seed (`[[vary]]`), so that one file can test
//! many common configurations.
//!
//! Invariant: the same text, settings and seed always select the same values, so a seed still
//! reproduces a run. A setting that the user specified is never randomized. The values come from a
//! separate random stream, so a run's later random choices do not depend on how many settings vary.

use std::borrow::Cow;
use std::sync::Arc;

use crate::changes::keys::keys;
use crate::changes::settings::{KeyValue, value};
use crate::error::{ParseResult, SourceText};
use crate::format::document::ValidatedTable;
use crate::format::tables::VARY;
use crate::model::types::{Scenario, Vary};
use crate::parser::read::{Reader, Validation};
use crate::parser::variations::{Sample, Variations};
use crate::value::Document;
use tribunal_model::sorted::SortedMap;

/// Parses `[[vary]]`. Also returns each possible value as a setting, so that the caller can
/// validate it.
pub(crate) fn vary<'a>(root: &ValidatedTable<'a>) -> ParseResult<(Vec<Vary>, Vec<KeyValue<'a>>)> {
    let (mut varied, mut alternatives) = (Vec::new(), Vec::new());
    let mut has_variations = false;
    for table in root.tables("vary", &VARY)? {
        let (setting, item) =
            match ["setting", "values", "settings", "for"].map(|key| table.get(key)) {
                [Some(setting), Some(values), None, None] => (setting, values),
                [None, None, Some(_), Some(prefixes)] if prefixes.items()?.is_empty() => {
                    return Err(prefixes.error("`for` must not be empty"));
                }
                [None, None, Some(_), _] => {
                    has_variations = true;
                    continue;
                }
                _ => {
                    return Err(table.error(
                        "[[vary]] requires either `setting` and `values`, or `settings` with an \
                     optional `for`",
                    ));
                }
            };
        let key = setting.text()?;
        let items = item.items()?;
        if items.is_empty() {
            return Err(item.error("`values` must not be empty"));
        }
        let mut values = Vec::new();
        for item in &items {
            let value = value(item)?;
            alternatives.push(KeyValue {
                key_span: setting.span.clone(),
                ..KeyValue::from_item(item, key, &value)
            });
            values.push(value);
        }
        varied.push(Vary { setting: key.to_owned(), values });
        table.assert_all_read();
    }
    if has_variations {
        varied.push(Vary { setting: String::new(), values: Vec::new() });
    }
    Ok((varied, alternatives))
}

/// Returns a scenario's keys with the values that `seed` selects from the `settings` tables, and the
/// other random settings, which override those keys.
#[must_use]
pub fn sampled_keys(scenario: &Scenario, seed: u64) -> Option<(Document, Vec<(String, String)>)> {
    if !scenario.has_variations() {
        return Some((keys(scenario)?, scenario.sampled_settings(seed)));
    }
    let overrides = scenario.sample_overrides(&scenario.definition().ok()?.document, seed)?;
    Some((Document::from_entries(scenario.sample(seed)?.keys.iter()), overrides.values))
}

impl Scenario {
    /// Returns the settings that `[[vary]]` selects for `seed`. A `settings` table contributes only
    /// the values that affect the run.
    #[must_use]
    pub fn sampled_settings(&self, seed: u64) -> Vec<(String, String)> {
        let Some(Sample { values, .. }) = self.sample(seed) else { return Vec::new() };
        if !self.has_variations() {
            return values;
        }
        // The last value of a setting wins.
        let mut effective: SortedMap<String, String> = SortedMap::new();
        for (key, value) in values {
            effective.insert(key, value);
        }
        let mut values: Vec<_> = effective.into_iter().collect();
        for (flag, value) in values.clone() {
            if let Some(client) = flag.strip_suffix("disabled")
                && value == "true"
            {
                values.retain(|(key, _)| *key == flag || !key.starts_with(client));
            }
        }
        values
    }

    /// Returns the scenario that a run with `seed` uses. The settings from
    /// [`Scenario::sampled_settings`] are applied, and the parts in [`Scenario::omissions`] are
    /// removed. The run and its faults are shortened as the [`strategy`](Scenario::strategy)
    /// decides. If two random settings conflict, such as `acks=0` and explicitly enabled
    /// idempotence, the later setting is skipped.
    #[must_use]
    pub fn for_seed(&self, seed: u64) -> Cow<'_, Self> {
        let mut sampled =
            self.sample(seed).map_or(Cow::Borrowed(self), |sample| Cow::Owned(sample.scenario));
        if sampled.is_swarm {
            sampled.to_mut().apply_omissions(seed);
        }
        if sampled.has_seeded_strategy() {
            sampled.to_mut().apply_strategy(seed);
        }
        sampled
    }

    /// Returns whether `[[vary]]` has a `settings` table whose values have not been selected yet.
    pub(super) fn has_variations(&self) -> bool {
        self.vary.iter().any(|vary| vary.values.is_empty())
    }

    pub(super) fn sample(&self, seed: u64) -> Option<Sample> {
        if self.vary.is_empty() {
            return None;
        }
        let definition = self.definition().ok()?;
        let document = &definition.document;
        let mut sample = self.sample_overrides(document, seed)?;
        if self.has_variations() {
            let settings = [self.settings.as_slice(), &sample.values].concat();
            let source = SourceText::new(&self.file, document.text());
            let reader = Reader { settings: &settings, ..self.reader() };
            if let Some(mut varied) =
                Variations::new(source, document.root()).ok()?.sample(reader, seed)
            {
                varied.values.append(&mut sample.values);
                sample = varied;
            }
        }
        let mut scenario = self.copy_edits_to(sample.scenario);
        // Keep the randomly chosen settings separate from the user's settings. The random settings
        // can be derived again from the seed, and only the user's settings determine which expected
        // result applies.
        scenario.settings.clone_from(&self.settings);
        scenario.vary.clear();
        scenario.origin.definition = Some(definition);
        Some(Sample { scenario, ..sample })
    }

    /// Applies the entries that have a single `setting`, which override the keys as `--set` does.
    fn sample_overrides(&self, document: &Arc<Document>, seed: u64) -> Option<Sample> {
        let read = |sampled: &[(String, String)]| {
            let settings: Vec<_> = self.settings.iter().chain(sampled).cloned().collect();
            let reader =
                Reader { settings: &settings, validation: Validation::Run, ..self.reader() };
            reader.read(document).ok()
        };
        let mut values = self.pick(seed);
        let combined = if values.is_empty() && self.has_variations() {
            self.definition().ok()?.scenario().cloned()
        } else {
            read(&values)
        };
        if combined.is_none() {
            for setting in std::mem::take(&mut values) {
                values.push(setting);
                if read(&values).is_none() {
                    values.pop();
                }
            }
        }
        let scenario = combined.or_else(|| read(&values))?;
        Some(Sample { scenario, keys: document.root().clone(), values })
    }

    /// Selects one value for each setting that the user has not specified.
    fn pick(&self, seed: u64) -> Vec<(String, String)> {
        let is_explicit = |setting: &str| self.settings.iter().any(|(key, _)| key == setting);
        let mut state = seed;
        let mut picked = Vec::new();
        for vary in self.vary.iter().filter(|vary| !is_explicit(&vary.setting)) {
            let count = u64::try_from(vary.values.len()).unwrap_or(1);
            let index = usize::try_from(splitmix64(&mut state) % count.max(1)).unwrap_or(0);
            picked
                .extend(vary.values.get(index).map(|value| (vary.setting.clone(), value.clone())));
        }
        picked
    }
}

/// Returns the next value of the SplitMix64 generator (Steele, Lea and Flood, 2014).
pub(crate) fn splitmix64(state: &mut u64) -> u64 {
    *state = state.wrapping_add(0x9E37_79B9_7F4A_7C15);
    let mixed = (*state ^ (*state >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
    let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
    mixed ^ (mixed >> 31)
}
