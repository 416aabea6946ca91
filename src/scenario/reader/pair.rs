//! Parses the scenarios of two clusters that run together and are connected by a network link.
//!
//! Each scenario can refer to the other cluster in its faults and round-trip times. If a file has no `[line]` table, the table is
//! appended at the end, so that error locations in the file do not shift.

use std::collections::BTreeMap;

use crate::changes::add::read_extended;
use crate::error::{Read, ScenarioError, SourceText};
use crate::fault_kinds::{FaultKind, START_KEYS, sides};
use crate::format::canonical::normalized;
use crate::format::document::{KeyItem, ReadTable, parse};
use crate::format::region_tables::LINE;
use crate::format::tables::SCENARIO;
use crate::parts::geography::Line;
use crate::parts::model::Scenario;
use crate::reader::read::check_size;
use crate::reader::regions::place_name;
use crate::value::Document;
use tribunal_model::event::FaultIndex;
use tribunal_model::time::Duration;

/// The text of a scenario, and the name that identifies it in error messages.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScenarioFile {
    pub name: String,
    pub text: String,
}

impl Scenario {
    /// Parses the scenarios of two linked clusters. Returns an error if either scenario is invalid or if both have the same name.
    pub fn read_pair([first, second]: &[ScenarioFile; 2]) -> Result<[Self; 2], ScenarioError> {
        let first_name = cluster_name(first, None)?;
        let second_name = cluster_name(second, Some((&first_name, &first.name)))?;
        let mut pair = [beside(first, &second_name)?, beside(second, &first_name)?];
        let distance = pair.iter().find_map(distance_to_other);
        for line in pair.iter_mut().filter_map(|scenario| scenario.geography.line.as_mut()) {
            line.distance = line.distance.or(distance);
        }
        Ok(pair)
    }

    /// Returns the faults that affect the link between the two clusters. These faults must also be injected into the other cluster.
    /// Each fault is formatted with one TOML key per line and without its timing keys.
    #[must_use]
    pub fn line_faults(&self) -> BTreeMap<FaultIndex, String> {
        let Some(line) = &self.geography.line else { return BTreeMap::new() };
        let of_line = (0..=u16::MAX).zip(self.fault_documents()).filter(|(_, fault)| is_between(fault, line));
        of_line.map(|(index, fault)| (FaultIndex(index), fault.without(&START_KEYS).text)).collect()
    }
}

/// Returns whether a fault affects the link between the two clusters.
fn is_between(fault: &Document, line: &Line) -> bool {
    let is_cluster = |side: &Vec<&str>| {
        let [name] = side[..] else { return false };
        let name = name.strip_prefix("region(").and_then(|name| name.strip_suffix(')')).unwrap_or(name);
        name == line.from || name == line.to
    };
    FaultKind::from_document(fault).is_some_and(FaultKind::is_link) && sides(fault).iter().all(is_cluster)
}

/// Passes the root table of a file to the `look` callback, without parsing the nested tables.
fn with_root<T>(file: &ScenarioFile, look: impl FnOnce(&ReadTable<'_>) -> Read<T>) -> Read<T> {
    check_size(&file.text, &file.name)?;
    let text = normalized(&file.text);
    let source = SourceText::new(&file.name, &text);
    let document = parse(source)?;
    look(&ReadTable::open(source, document.get_ref(), document.span(), &SCENARIO)?)
}

/// Returns the name of the cluster that a scenario file defines. The `taken` argument holds the other cluster's name and the name
/// of its scenario file.
fn cluster_name(file: &ScenarioFile, taken: Option<(&str, &str)>) -> Read<String> {
    with_root(file, |root| {
        let item = root.need("name");
        let name = place_name(&item, "cluster")?;
        match taken.filter(|(other, _)| *other == name) {
            Some((_, other)) => {
                let wrong = item.bad(format!("the cluster in {other} is also named `{name}`"));
                Err(wrong.help(
                    "give the clusters different names, such as name = \"west\" and name = \"east\", so that commands and faults \
                     can refer to them",
                ))
            }
            None => Ok(name),
        }
    })
}

fn beside(file: &ScenarioFile, other: &str) -> Read<Scenario> {
    let has_line = with_root(file, |root| {
        let Some(item) = root.get("line") else { return Ok(false) };
        let table = item.table(&LINE)?;
        let expect = |item: KeyItem<'_>, name: &str, what: &str| {
            let wrong = || item.bad(format!("{what} is named `{name}`")).help(format!("use {} = \"{name}\"", item.key));
            if item.written() == name { Ok(()) } else { Err(wrong()) }
        };
        expect(table.need("to"), other, "the other cluster")?;
        table.get("from").map_or(Ok(()), |item| expect(item, root.need("name").written(), "this cluster"))?;
        Ok(true)
    })?;
    let document = Document::parse(&file.text, &file.name)?;
    let written = document.text.len();
    let document = if has_line { document } else { document.with_table("line", Document::of("to", other)) };
    read_extended(&document, written, &file.name, &[])
}

fn distance_to_other(scenario: &Scenario) -> Option<Duration> {
    let line = scenario.geography.line.as_ref()?;
    line.distance.or_else(|| scenario.geography.regions.iter().find_map(|region| region.distances.get(&line.to).copied()))
}
