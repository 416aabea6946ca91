//! Settings whose values are chosen randomly for each seed (`[[vary]]`), so that one file can test
//! many common configurations.
//!
//! Invariant: the same text, settings and seed always select the same values, so a seed still
//! reproduces a run. A setting that the user specified is never randomized. The values come from a
//! separate random stream, so a run's later random choices do not depend on how many settings vary.

use crate::file::VaryEntry;
use crate::problem::{At, Problems, key};
use std::borrow::Cow;

use crate::model::types::{Scenario, Vary};
use crate::resolve::variations::{Sample, Variations};
use crate::resolve::{Validation, resolve};
use crate::text::read::Source;
use tribunal_model::sorted::SortedMap;

/// Resolves the entries of `[[vary]]` that have a single setting. The result ends with an entry
/// without values if there is a `settings` table.
pub(crate) fn vary(entries: At<'_, Vec<VaryEntry>>, problems: &mut Problems) -> Vec<Vary> {
    let varied = problems.each(entries.items(), |entry| {
        match (&entry.setting, key!(entry.values?), &entry.settings, key!(entry.r#for?)) {
            (Some(_), Some(values), None, None) if values.is_empty() => Err(values.error("`values` must not be empty")),
            (Some(setting), Some(values), None, None) => {
                let values = values.iter().map(ToString::to_string).collect();
                Ok(Some(Vary { setting: setting.clone(), values }))
            }
            (None, None, Some(_), Some(prefixes)) if prefixes.is_empty() => {
                Err(prefixes.error("`for` must not be empty"))
            }
            (None, None, Some(_), _) => Ok(None),
            _ => Err(entry.error(
                "[[vary]] requires either `setting` and `values`, or `settings` with an optional `for`",
            )),
        }
    });
    let tables =
        varied.contains(&None).then(|| Vary { setting: String::new(), values: Vec::new() });
    varied.into_iter().flatten().chain(tables).collect()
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

    pub(crate) fn sample(&self, seed: u64) -> Option<Sample> {
        if self.vary.is_empty() {
            return None;
        }
        let definition = self.definition().ok()?;
        let source = &definition.source;
        let mut sample = self.sample_overrides(source, seed)?;
        if self.has_variations()
            && let Some(mut varied) = Variations::new(source).ok()?.sample(&sample.settings, seed)
        {
            varied.values.append(&mut sample.values);
            sample = varied;
        }
        let mut scenario = self.copy_edits_to(source.attach(sample.scenario, self.origin.context));
        // Keep the randomly chosen settings separate from the user's settings. The random settings
        // can be derived again from the seed, and only the user's settings determine which expected
        // result applies.
        scenario.settings.clone_from(&self.settings);
        scenario.vary.clear();
        scenario.origin.definition = Some(definition);
        Some(Sample { scenario, ..sample })
    }

    /// Applies the entries that have a single `setting`, which override the keys as `--set` does.
    fn sample_overrides(&self, source: &Source, seed: u64) -> Option<Sample> {
        let read = |sampled: &[(String, String)]| {
            let settings = [&self.settings, sampled].concat();
            resolve(&source.value, &settings, &source.lines, Validation::Run).ok()
        };
        let mut values = self.pick(seed);
        let combined = read(&values);
        if combined.is_none() {
            for setting in std::mem::take(&mut values) {
                values.push(setting);
                if read(&values).is_none() {
                    values.pop();
                }
            }
        }
        let scenario = combined.or_else(|| read(&values))?;
        let settings = [self.settings.as_slice(), &values].concat();
        Some(Sample { scenario, file: None, settings, values })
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
