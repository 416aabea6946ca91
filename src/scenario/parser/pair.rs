//! Parses the scenarios of two clusters that run together and are connected by a network link.
//!
//! Each scenario can refer to the other cluster in its faults and round-trip times. If a file has
//! no `[line]` table, the table is appended at the end, so that error locations in the file do not
//! shift.

use std::collections::BTreeMap;

use crate::changes::add::read_extended;
use crate::error::{ParseResult, ScenarioError, SourceText};
use crate::fault_kinds::{FaultKind, START_KEYS, sides};
use crate::format::canonical::normalized;
use crate::format::document::{KeyItem, ValidatedTable};
use crate::format::region_tables::CLUSTER_LINK;
use crate::format::tables::SCENARIO;
use crate::model::geography::ClusterLink;
use crate::model::types::Scenario;
use crate::parser::read::{Reader, check_size};
use crate::parser::regions::location_name;
use crate::value::{Document, parse_table};
use tribunal_model::event::FaultIndex;
use tribunal_model::time::Duration;

/// The text of a scenario, and the name that identifies it in error messages.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScenarioFile {
    pub name: String,
    pub text: String,
}

impl Scenario {
    /// Parses the scenarios of two linked clusters. Returns an error if either scenario is invalid
    /// or if both have the same name.
    pub fn read_pair([first, second]: &[ScenarioFile; 2]) -> Result<[Self; 2], ScenarioError> {
        let first_name = cluster_name(first, None)?;
        let second_name = cluster_name(second, Some((&first_name, &first.name)))?;
        let mut pair = [read_linked(first, &second_name)?, read_linked(second, &first_name)?];
        let distance = pair.iter().find_map(distance_to_other);
        for cluster_link in pair.iter_mut().filter_map(|scenario| scenario.geography.line.as_mut())
        {
            cluster_link.distance = cluster_link.distance.or(distance);
        }
        Ok(pair)
    }

    /// Returns the faults that affect the link between the two clusters. These faults must also be
    /// injected into the other cluster. Each fault is formatted with one TOML key per line and
    /// without its timing keys.
    #[must_use]
    pub fn link_faults(&self) -> BTreeMap<FaultIndex, String> {
        let Some(cluster_link) = &self.geography.line else { return BTreeMap::new() };
        let link_faults = (0..=u16::MAX)
            .zip(self.fault_documents())
            .filter(|(_, fault)| affects_link(fault, cluster_link));
        link_faults
            .map(|(index, fault)| (FaultIndex(index), fault.without(&START_KEYS).text().to_owned()))
            .collect()
    }
}

/// Returns whether a fault affects the link between the two clusters.
fn affects_link(fault: &Document, cluster_link: &ClusterLink) -> bool {
    let is_cluster = |side: &Vec<&str>| {
        let [name] = side[..] else { return false };
        let name =
            name.strip_prefix("region(").and_then(|name| name.strip_suffix(')')).unwrap_or(name);
        name == cluster_link.from || name == cluster_link.to
    };
    FaultKind::from_document(fault).is_some_and(FaultKind::is_link)
        && sides(fault).iter().all(is_cluster)
}

/// Passes the root table of a file to the `inspect` callback, without parsing the nested tables.
fn with_root<T>(
    file: &ScenarioFile,
    inspect: impl FnOnce(&ValidatedTable<'_>) -> ParseResult<T>,
) -> ParseResult<T> {
    check_size(&file.text, &file.name)?;
    let text = normalized(&file.text);
    let source = SourceText::new(&file.name, &text);
    let root = parse_table(source)?;
    inspect(&ValidatedTable::open(source, &root, 0..0, &SCENARIO)?)
}

/// Returns the name of the cluster that a scenario file defines. The `used` argument holds the
/// other cluster's name and the name of its scenario file.
fn cluster_name(file: &ScenarioFile, used: Option<(&str, &str)>) -> ParseResult<String> {
    with_root(file, |root| {
        let item = root.required("name");
        let name = location_name(&item, "cluster")?;
        match used.filter(|(other, _)| *other == name) {
            Some((_, other)) => {
                let error = item.error(format!("the cluster in {other} is also named `{name}`"));
                Err(error.help(
                    "give the clusters different names, such as name = \"west\" and name = \
                     \"east\", so that commands and faults can refer to them",
                ))
            }
            None => Ok(name),
        }
    })
}

fn read_linked(file: &ScenarioFile, other: &str) -> ParseResult<Scenario> {
    let has_link = with_root(file, |root| {
        let Some(item) = root.get("line") else { return Ok(false) };
        let table = item.table(&CLUSTER_LINK)?;
        let expect = |item: KeyItem<'_>, name: &str, description: &str| {
            let error = || {
                item.error(format!("{description} is named `{name}`"))
                    .help(format!("use {} = \"{name}\"", item.key))
            };
            if item.raw_text() == name { Ok(()) } else { Err(error()) }
        };
        expect(table.required("to"), other, "the other cluster")?;
        table.get("from").map_or(Ok(()), |item| {
            expect(item, root.required("name").raw_text(), "this cluster")
        })?;
        Ok(true)
    })?;
    let document = Document::parse(&file.text, &file.name)?;
    let original_length = document.text().len();
    let document = if has_link {
        document
    } else {
        document.with_table("line", Document::from_entry("to", other))
    };
    read_extended(document, original_length, Reader::new(&file.name))
}

fn distance_to_other(scenario: &Scenario) -> Option<Duration> {
    let cluster_link = scenario.geography.line.as_ref()?;
    cluster_link.distance.or_else(|| {
        scenario
            .geography
            .regions
            .iter()
            .find_map(|region| region.distances.get(&cluster_link.to).copied())
    })
}
