//! Resolves the expected results. `[expect]` applies to the unmodified scenario, and each `[[rules]]`
//! entry defines an alternative with different settings.

use crate::file::{ExpectTable, RuleEntry, Settings, Word};
use crate::problem::{At, Checked, Problems, Text, key};
use std::collections::{BTreeMap, BTreeSet};

use crate::model::types::{Expectation, RuleBlock, Scenario};
use crate::resolve::counts::counts;
use tribunal_model::expect::CheckId;

/// The names of the checks that an expectation can list.
#[doc(hidden)]
pub const CHECKS: &[&str] = CheckId::NAMES;

impl Scenario {
    /// Returns the expected result of a run with `settings`. If `settings` is empty, the `[expect]`
    /// table applies. Otherwise, the result comes from the `[[rules]]` entry that has the same
    /// settings, regardless of their order. Returns `None` if no entry matches.
    #[must_use]
    pub fn expectation_for(&self, settings: &[(String, String)]) -> Option<&Expectation> {
        if settings.is_empty() {
            return Some(&self.expect);
        }
        self.find_rule(settings).map(|rule| &rule.expect)
    }

    /// Returns the `[[rules]]` entry whose `set` table equals the scenario's current settings.
    #[must_use]
    pub fn rule(&self) -> Option<&RuleBlock> {
        self.find_rule(&self.settings)
    }

    fn find_rule(&self, settings: &[(String, String)]) -> Option<&RuleBlock> {
        let settings = sorted(settings);
        self.rules.iter().find(|rule| sorted(&rule.set) == settings)
    }
}

fn sorted(settings: &[(String, String)]) -> Vec<&(String, String)> {
    let mut sorted: Vec<_> = settings.iter().collect();
    sorted.sort();
    sorted
}

pub(crate) fn expectation(table: At<'_, ExpectTable>) -> Checked<Expectation> {
    if let Some(name) = key!(table.may_violate).items().find(|name| table.violated.contains(name)) {
        return Err(name
            .error(format!("\"{}\" cannot be in both `violated` and `may-violate`", name.value)));
    }
    let is_violable =
        |name: &Text<'_>| table.violated.contains(name) || table.may_violate.contains(name);
    if let Some(name) = key!(table.holds).items().find(is_violable) {
        let message =
            format!("\"{}\" cannot be in both `holds` and `violated` or `may-violate`", name.value);
        return Err(name.error(message));
    }
    Ok(Expectation {
        violated: table.violated.clone(),
        may_violate: table.may_violate.clone(),
        holds: [table.holds.as_slice(), &table.custom].concat(),
        counts: counts(key!(table.counts))?,
        allow: table.allow.iter().map(|harm| harm.0).collect(),
        is_stated: true,
    })
}

impl From<&Expectation> for Option<ExpectTable> {
    /// Returns `None` if the expectation is not stated.
    fn from(expectation: &Expectation) -> Self {
        let (holds, custom) =
            expectation.holds.iter().cloned().partition(|check| CHECKS.contains(&check.as_str()));
        let allowed = expectation.allow.iter().filter_map(|harm| Word::parse(harm.allow_name()?));
        expectation.is_stated.then(|| ExpectTable {
            violated: expectation.violated.clone(),
            may_violate: expectation.may_violate.clone(),
            holds,
            counts: expectation.counts.iter().map(|it| (it.count.clone(), it.expected())).collect(),
            allow: allowed.collect(),
            custom,
        })
    }
}

/// Resolves `[[rules]]`. The caller checks that each entry's settings can be applied.
pub(crate) fn rules(entries: At<'_, Vec<RuleEntry>>, problems: &mut Problems) -> Vec<RuleBlock> {
    let mut names = BTreeSet::new();
    let mut names_by_settings = BTreeMap::new();
    problems.each(entries.items(), |entry| {
        let name = entry.name.clone();
        if !names.insert(name.clone()) {
            return Err(key!(entry.name).error(format!("duplicate alternative name \"{name}\"")));
        }
        if entry.set.is_empty() {
            let error = key!(entry.set).error("`set` must not be empty");
            return Err(error.help("use [expect] for the unmodified scenario"));
        }
        // The expected result of a run is looked up by the run's settings, so two entries must not
        // have the same settings.
        let set = pairs(&entry.set);
        if let Some(other) =
            names_by_settings.insert(BTreeSet::from_iter(set.clone()), name.clone())
        {
            return Err(key!(entry.set)
                .error(format!("the alternative \"{other}\" already has the same settings")));
        }
        let RuleEntry { violated, may_violate, holds, counts, allow, .. } = entry.value.clone();
        let table = ExpectTable { violated, may_violate, holds, counts, allow, custom: Vec::new() };
        Ok(RuleBlock { name, set, expect: expectation(entry.part(&table))? })
    })
}

/// Returns settings in the form of `--set`.
pub(crate) fn pairs(settings: &Settings) -> Vec<(String, String)> {
    settings.iter().map(|(key, value)| (key.clone(), value.to_string())).collect()
}
