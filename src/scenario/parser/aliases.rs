//! Parses `[former-names]`, which keeps commands and links working after a scenario renames a
//! client or a record key.
//!
//! Invariant: a former name never hides a current one. An entry for a client that does not exist is
//! ignored, because the playground and the shrinker add and remove clients.

use std::collections::{BTreeMap, BTreeSet};

use crate::changes::settings::names;
use crate::error::ParseResult;
use crate::format::document::{KeyItem, ValidatedTable};
use crate::format::shape::{Shape, TableSpec, optional};
use crate::model::types::Scenario;
use crate::value::Document;
use tribunal_model::event::RunFacts;

const KEY: &str = "former-names";

pub(crate) const FORMER_NAMES: TableSpec = TableSpec {
    title: "[former-names]",
    doc: "Names from an earlier version of the scenario, which commands and links may still use.",
    keys: &[
        optional(
            "clients",
            Shape::Texts,
            "The current ID for each former ID of a producer or consumer.",
        ),
        optional(
            "keys",
            Shape::Texts,
            "The current record key for each former key, as used by `--follow key=KEY`.",
        ),
    ],
};

/// Maps the former names of clients to their current names.
#[derive(Clone, Debug, Default)]
pub(crate) struct Aliases {
    clients: BTreeMap<String, String>,
}

impl Aliases {
    pub(crate) fn parse(root: &ValidatedTable<'_>) -> ParseResult<Self> {
        let Some(item) = root.get(KEY) else { return Ok(Self::default()) };
        let table = item.table(&FORMER_NAMES)?;
        let ids: BTreeSet<String> = ["producers", "consumers"]
            .into_iter()
            .flat_map(|list| names(root, list, "id"))
            .collect();
        let mut clients = BTreeMap::new();
        for (former, current) in table.get_or("clients", BTreeMap::new(), pairs)? {
            // A table with `count` defines the clients `ID-1`, `ID-2` and so on.
            let members = (1..=ids.len())
                .map(|number| (format!("{former}-{number}"), format!("{current}-{number}")));
            clients.extend(members.take_while(|(_, member)| ids.contains(member)));
            clients.insert(former, current);
        }
        clients.retain(|former, current| ids.contains(current) && !ids.contains(former));
        // The record keys are only validated here, because `renamed_record` takes them from a
        // trace.
        table.get_or("keys", BTreeMap::new(), pairs)?;
        Ok(Self { clients })
    }

    /// Returns the current name of a client. Any other name is returned unchanged.
    pub(crate) fn client<'a>(&'a self, name: &'a str) -> &'a str {
        self.clients.get(name).map_or(name, String::as_str)
    }

    /// Returns the settings with the current client ID in each key of the form `producer.ID.KEY` or
    /// `consumer.ID.KEY`.
    pub(crate) fn settings(&self, settings: &[(String, String)]) -> Vec<(String, String)> {
        let current = |setting: &str| match setting.splitn(3, '.').collect::<Vec<_>>().as_slice() {
            [owner @ ("producer" | "consumer"), id, key] => {
                format!("{owner}.{}.{key}", self.client(id))
            }
            _ => setting.to_owned(),
        };
        settings.iter().map(|(setting, value)| (current(setting), value.clone())).collect()
    }
}

impl Scenario {
    /// Returns the former names of the scenario's clients.
    #[must_use]
    #[doc(hidden)]
    pub fn former_client_names(&self) -> Vec<String> {
        self.resolved().aliases.clients.keys().cloned().collect()
    }
}

/// Returns the current form of a record reference such as `key=E`, if the run's scenario has
/// renamed that key.
#[must_use]
#[doc(hidden)]
pub fn renamed_record(run: &RunFacts, reference: &str) -> Option<String> {
    let former = reference.strip_prefix("key=")?;
    let keys = Document::parse(&run.text, KEY).ok()?.table(KEY)?.table("keys")?;
    keys.string(former).map(|key| format!("key={key}"))
}

fn pairs(item: &KeyItem<'_>) -> ParseResult<BTreeMap<String, String>> {
    item.entries()?
        .iter()
        .map(|entry| Ok((entry.item.key.to_owned(), entry.item.text()?.to_owned())))
        .collect()
}
