//! Settings that are drawn for each seed (`[[vary]]`): many ordinary configurations from one file.
//!
//! Invariant: the same text, settings and seed give the same draw, so a seed still repeats a run. A setting that the user gave is not
//! drawn. The draw has a random stream of its own: what a run draws later does not depend on how many settings vary.

use std::borrow::Cow;

use crate::scenario::changes::settings::{Given, value};
use crate::scenario::error::Read;
use crate::scenario::format::document::ReadTable;
use crate::scenario::format::tables::VARY;
use crate::scenario::parts::model::{Scenario, Vary};
use crate::scenario::reader::read::read_drawn;

/// The settings of `[[vary]]`, and each of their values as a setting, which the caller tries.
pub(in crate::scenario) fn vary<'a>(root: &ReadTable<'a>) -> Read<(Vec<Vary>, Vec<Given<'a>>)> {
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
    /// The settings that a run with this seed has from `[[vary]]`.
    #[must_use]
    pub fn draws(&self, seed: u64) -> Vec<(String, String)> {
        self.draw(seed).map_or_else(Vec::new, |(_, drawn)| drawn)
    }

    /// The scenario as a run with this seed has it: with its [`Scenario::draws`], and without what is [`Scenario::left_out`]. Of values that exclude each other, such as `acks=0` and
    /// an idempotence that is written out, the later one is left out.
    #[must_use]
    pub fn drawn(&self, seed: u64) -> Cow<'_, Self> {
        let mut drawn = self.draw(seed).map_or(Cow::Borrowed(self), |(scenario, _)| Cow::Owned(scenario));
        if drawn.is_swarm {
            drawn.to_mut().leave_out(seed);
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
        let mut drawn = self.pick(seed);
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
        // What was drawn is no setting of the user: the seed repeats it, and expectations are found by the user's settings.
        Some((Self { settings: self.settings.clone(), functions: self.functions, vary: Vec::new(), ..scenario }, drawn))
    }

    /// One value of each setting that the user has not given.
    fn pick(&self, seed: u64) -> Vec<(String, String)> {
        let is_given = |setting: &str| self.settings.iter().any(|(key, _)| key == setting);
        let mut state = seed;
        let mut picked = Vec::new();
        for vary in self.vary.iter().filter(|vary| !is_given(&vary.setting)) {
            let count = u64::try_from(vary.values.len()).unwrap_or(1);
            let index = usize::try_from(next(&mut state) % count.max(1)).unwrap_or(0);
            picked.extend(vary.values.get(index).map(|value| (vary.setting.clone(), value.clone())));
        }
        picked
    }
}

/// The next number of SplitMix64 (Steele, Lea and Flood, 2014).
pub(super) fn next(state: &mut u64) -> u64 {
    *state = state.wrapping_add(0x9E37_79B9_7F4A_7C15);
    let mixed = (*state ^ (*state >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
    let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
    mixed ^ (mixed >> 31)
}
