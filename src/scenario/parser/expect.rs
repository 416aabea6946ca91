//! Parses the expected results. `[expect]` applies to the unmodified scenario, and each `[[rules]]`
//! entry defines an alternative with different settings.

use std::collections::{BTreeMap, BTreeSet};

use crate::changes::settings::KeyValue;
use crate::error::ParseResult;
use crate::format::document::{KeyItem, ValidatedTable};
use crate::format::tables::{EXPECT, RULE};
use crate::model::types::{Expectation, RuleBlock, Scenario};
use crate::parser::counts::counts;
use tribunal_model::expect::{CheckId, Harm};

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

pub(crate) fn expectation(item: Option<&KeyItem<'_>>) -> ParseResult<Expectation> {
    let Some(item) = item else { return Ok(Expectation::default()) };
    let table = item.table(&EXPECT)?;
    let mut expectation = parse_check_lists(&table)?;
    for name in table.get_or("custom", Vec::new(), KeyItem::items)? {
        expectation.holds.push(name.text()?.to_owned());
    }
    table.assert_all_read();
    Ok(expectation)
}

/// A `[[rules]]` entry, along with the source locations of its settings.
pub(crate) struct RuleTable<'a> {
    pub block: RuleBlock,
    pub set: Vec<KeyValue<'a>>,
}

/// Parses `[[rules]]`. The caller checks that each entry's settings can be applied.
pub(crate) fn rules<'a>(root: &ValidatedTable<'a>) -> ParseResult<Vec<RuleTable<'a>>> {
    let mut rules: Vec<RuleTable<'a>> = Vec::new();
    let (mut used, mut names_by_settings) = (BTreeSet::new(), BTreeMap::new());
    for table in root.tables("rules", &RULE)? {
        let name = table.required("name");
        if !used.insert(name.raw_text()) {
            return Err(name.error(format!("duplicate alternative name \"{}\"", name.raw_text())));
        }
        let item = table.required("set");
        let set: Vec<KeyValue<'a>> =
            item.entries()?.into_iter().map(KeyValue::from_entry).collect::<ParseResult<_>>()?;
        if set.is_empty() {
            return Err(item
                .error("`set` must not be empty")
                .help("use [expect] for the unmodified scenario"));
        }
        let pairs: Vec<_> = set.iter().map(KeyValue::pair).collect();
        // The expected result of a run is looked up by the run's settings, so two `[[rules]]`
        // entries must not have the same settings.
        if let Some(other) = names_by_settings
            .insert(sorted(&pairs).into_iter().cloned().collect::<Vec<_>>(), name.raw_text())
        {
            return Err(
                item.error(format!("the alternative \"{other}\" already has the same settings"))
            );
        }
        let block = RuleBlock {
            name: name.raw_text().to_owned(),
            set: pairs,
            expect: parse_check_lists(&table)?,
        };
        table.assert_all_read();
        rules.push(RuleTable { block, set });
    }
    Ok(rules)
}

/// Reads the key `allow` of the root, of `[expect]` or of an alternative.
pub(super) fn allowed(table: &ValidatedTable<'_>) -> ParseResult<Vec<Harm>> {
    let names = table.get_or("allow", Vec::new(), KeyItem::items)?;
    Ok(names.iter().filter_map(|name| Harm::from_allow_name(name.raw_text())).collect())
}

fn parse_check_lists(table: &ValidatedTable<'_>) -> ParseResult<Expectation> {
    let list = |key: &str| table.get_or(key, Vec::new(), KeyItem::items);
    let violated = list("violated")?;
    let may_violate = list("may-violate")?;
    let holds = list("holds")?;
    for item in &may_violate {
        if violated.iter().any(|other| other.raw_text() == item.raw_text()) {
            return Err(item.error(format!(
                "\"{}\" cannot be in both `violated` and `may-violate`",
                item.raw_text()
            )));
        }
    }
    for item in &holds {
        if violated.iter().chain(&may_violate).any(|other| other.raw_text() == item.raw_text()) {
            return Err(item.error(format!(
                "\"{}\" cannot be in both `holds` and `violated` or `may-violate`",
                item.raw_text()
            )));
        }
    }
    let texts =
        |items: Vec<KeyItem<'_>>| items.iter().map(|item| item.raw_text().to_owned()).collect();
    let (violated, may_violate, holds) = (texts(violated), texts(may_violate), texts(holds));
    let allow = allowed(table)?;
    Ok(Expectation { violated, may_violate, holds, counts: counts(table)?, allow, is_stated: true })
}
