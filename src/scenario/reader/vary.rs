//! Settings whose values are chosen randomly for each seed (`[[vary]]`), so that one file can test many common configurations.
//!
//! Invariant: the same text, settings and seed always select the same values, so a seed still reproduces a run. A setting that the
//! user specified is never randomized. The values come from a separate random stream, so a run's later random choices do not depend
//! on how many settings vary.

use std::borrow::Cow;

use crate::changes::settings::{Given, value};
use crate::error::Read;
use crate::format::document::ReadTable;
use crate::format::tables::VARY;
use crate::parts::model::{Scenario, Vary};
use crate::reader::read::read_drawn;

/// Parses `[[vary]]`. Also returns each possible value as a setting, so that the caller can validate it.
pub(crate) fn vary<'a>(root: &ReadTable<'a>) -> Read<(Vec<Vary>, Vec<Given<'a>>)> {
    let (mut all, mut to_try) = (Vec::new(), Vec::new());
    for table in root.tables("vary", &VARY)? {
        let setting = table.need("setting");
        let key = setting.text()?;
        let item = table.need("values");
        let items = item.items()?;
        if items.is_empty() {
            return Err(item.bad("`values` must not be empty"));
        }
        let mut values = Vec::new();
        for item in &items {
            let value = value(item)?;
            to_try.push(Given { key_span: setting.span.clone(), ..Given::within(item, key, &value) });
            values.push(value);
        }
        all.push(Vary { setting: key.to_owned(), values });
        table.close();
    }
    Ok((all, to_try))
}

impl Scenario {
    /// Returns the settings that `[[vary]]` selects for `seed`.
    #[must_use]
    pub fn draws(&self, seed: u64) -> Vec<(String, String)> {
        self.draw(seed).map_or_else(Vec::new, |(_, drawn)| drawn)
    }

    /// Returns the scenario that a run with `seed` uses. The settings from [`Scenario::draws`] are applied, and the parts in
    /// [`Scenario::left_out`] are removed. The run and its faults are shortened as the
    /// [`strategy`](Scenario::strategy) decides. If two random settings conflict, such as `acks=0` and explicitly enabled idempotence,
    /// the later setting is skipped.
    #[must_use]
    pub fn drawn(&self, seed: u64) -> Cow<'_, Self> {
        let mut drawn = self.draw(seed).map_or(Cow::Borrowed(self), |(scenario, _)| Cow::Owned(scenario));
        if drawn.is_swarm {
            drawn.to_mut().leave_out(seed);
        }
        if drawn.has_seeded_strategy() {
            drawn.to_mut().apply_strategy(seed);
        }
        drawn
    }

    fn draw(&self, seed: u64) -> Option<(Self, Vec<(String, String)>)> {
        if self.vary.is_empty() {
            return None;
        }
        let read = |drawn: &[(String, String)]| {
            let settings: Vec<_> = self.settings.iter().chain(drawn).cloned().collect();
            read_drawn(&self.text, &self.file, &settings).ok()
        };
        let mut drawn = self.pick(&self.vary, seed);
        let whole = read(&drawn);
        if whole.is_none() {
            for setting in std::mem::take(&mut drawn) {
                drawn.push(setting);
                if read(&drawn).is_none() {
                    drawn.pop();
                }
            }
        }
        let scenario = whole.or_else(|| read(&drawn))?;
        // Keep the randomly chosen settings separate from the user's settings. The random settings can be derived again from the
        // seed, and only the user's settings determine which expected result applies.
        Some((Self { settings: self.settings.clone(), vary: Vec::new(), ..self.with_edits_on(scenario) }, drawn))
    }

    /// Selects one value for each setting that the user has not specified.
    pub(super) fn pick(&self, vary: &[Vary], seed: u64) -> Vec<(String, String)> {
        let is_given = |setting: &str| self.settings.iter().any(|(key, _)| key == setting);
        let mut state = seed;
        let mut picked = Vec::new();
        for vary in vary.iter().filter(|vary| !is_given(&vary.setting)) {
            let count = u64::try_from(vary.values.len()).unwrap_or(1);
            let index = usize::try_from(next(&mut state) % count.max(1)).unwrap_or(0);
            picked.extend(vary.values.get(index).map(|value| (vary.setting.clone(), value.clone())));
        }
        picked
    }
}

/// Returns the next value of the SplitMix64 generator (Steele, Lea and Flood, 2014).
pub(crate) fn next(state: &mut u64) -> u64 {
    *state = state.wrapping_add(0x9E37_79B9_7F4A_7C15);
    let mixed = (*state ^ (*state >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
    let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
    mixed ^ (mixed >> 31)
}
