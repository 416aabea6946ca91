//! Settings whose values are chosen randomly for each seed (`[[vary]]`), so that one file can test
//! many common configurations.
//!
//! Invariant: the same text, settings and seed always select the same values, so a seed still
//! reproduces a run. A setting that the user specified is never randomized. The values come from a
//! separate random stream, so a run's later random choices do not depend on how many settings vary.

use std::borrow::Cow;

use crate::changes::settings::{KeyValue, value};
use crate::error::ParseResult;
use crate::format::document::ValidatedTable;
use crate::format::tables::VARY;
use crate::model::types::{Scenario, Vary};
use crate::parser::read::{Reader, Validation};

/// Parses `[[vary]]`. Also returns each possible value as a setting, so that the caller can
/// validate it.
pub(crate) fn vary<'a>(root: &ValidatedTable<'a>) -> ParseResult<(Vec<Vary>, Vec<KeyValue<'a>>)> {
    let (mut varied, mut alternatives) = (Vec::new(), Vec::new());
    for table in root.tables("vary", &VARY)? {
        let setting = table.required("setting");
        let key = setting.text()?;
        let item = table.required("values");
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
    Ok((varied, alternatives))
}

impl Scenario {
    /// Returns the settings that `[[vary]]` selects for `seed`.
    #[must_use]
    pub fn sampled_settings(&self, seed: u64) -> Vec<(String, String)> {
        self.sample(seed).map_or_else(Vec::new, |(_, sampled)| sampled)
    }

    /// Returns the scenario that a run with `seed` uses. The settings from
    /// [`Scenario::sampled_settings`] are applied, and the parts in [`Scenario::omissions`] are
    /// removed. The run and its faults are shortened as the [`strategy`](Scenario::strategy)
    /// decides. If two random settings conflict, such as `acks=0` and explicitly enabled
    /// idempotence, the later setting is skipped.
    #[must_use]
    pub fn for_seed(&self, seed: u64) -> Cow<'_, Self> {
        let mut sampled =
            self.sample(seed).map_or(Cow::Borrowed(self), |(scenario, _)| Cow::Owned(scenario));
        if sampled.is_swarm {
            sampled.to_mut().apply_omissions(seed);
        }
        if sampled.has_seeded_strategy() {
            sampled.to_mut().apply_strategy(seed);
        }
        sampled
    }

    fn sample(&self, seed: u64) -> Option<(Self, Vec<(String, String)>)> {
        if self.vary.is_empty() {
            return None;
        }
        let definition = self.definition().ok()?;
        let read = |sampled: &[(String, String)]| {
            let settings: Vec<_> = self.settings.iter().chain(sampled).cloned().collect();
            let reader =
                Reader { settings: &settings, validation: Validation::Run, ..self.reader() };
            reader.read(&definition.document).ok()
        };
        let mut sampled = self.pick(seed);
        let combined = read(&sampled);
        if combined.is_none() {
            for setting in std::mem::take(&mut sampled) {
                sampled.push(setting);
                if read(&sampled).is_none() {
                    sampled.pop();
                }
            }
        }
        let mut scenario = self.copy_edits_to(combined.or_else(|| read(&sampled))?);
        // Keep the randomly chosen settings separate from the user's settings. The random settings
        // can be derived again from the seed, and only the user's settings determine which expected
        // result applies.
        scenario.settings.clone_from(&self.settings);
        scenario.vary.clear();
        scenario.resolved_mut().definition = Some(definition);
        Some((scenario, sampled))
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
