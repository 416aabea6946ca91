//! Reads the scenarios of two clusters that run together and are connected by a network link.
//!
//! Each scenario can refer to the other cluster in its faults and round-trip times. If a file has
//! no `[line]` table, the table is appended at the end, so that error locations in the file do not
//! shift.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::read::{ScenarioText, Source};
use crate::error::ScenarioError;
use crate::fault::kinds::FaultKind;
use crate::file::{FaultEntry, LineTable, ScenarioFile};
use crate::model::geography::ClusterLink;
use crate::model::types::Scenario;
use crate::origin::context::RunContext;
use crate::problem::{At, Checked, key};
use crate::resolve::regions::location_name;
use tribunal_model::event::{FaultIndex, NamedTarget};
use tribunal_model::time::Duration;

impl Scenario {
    /// Parses the scenarios of two linked clusters. Returns an error if either scenario is invalid
    /// or if both have the same name.
    pub fn read_pair([first, second]: &[ScenarioText; 2]) -> Result<[Self; 2], ScenarioError> {
        let first = Source::valid(&first.text, &first.name)?;
        let second = Source::valid(&second.text, &second.name)?;
        check_names(&second, &first).map_err(|problem| second.error(problem))?;
        check_names(&first, &second).map_err(|problem| first.error(problem))?;
        let mut pair = [linked(&first, &second)?, linked(&second, &first)?];
        let distance = pair.iter().find_map(distance_to_other);
        for link in pair.iter_mut().filter_map(|scenario| scenario.geography.line.as_mut()) {
            link.distance = link.distance.or(distance);
        }
        Ok(pair)
    }

    /// Returns the faults that affect the link between the two clusters, without the keys that say
    /// when they fire. These faults must also be injected into the other cluster.
    #[must_use]
    pub fn link_faults(&self) -> BTreeMap<FaultIndex, FaultEntry> {
        let (Some(link), Ok(value)) = (&self.geography.line, self.value()) else {
            return BTreeMap::new();
        };
        let faults =
            (0..=u16::MAX).zip(value.faults).filter(|(_, fault)| affects_link(fault, link));
        faults.map(|(index, fault)| (FaultIndex(index), fault.without_start())).collect()
    }
}

fn affects_link(fault: &FaultEntry, link: &ClusterLink) -> bool {
    let is_cluster = |side: &&Vec<String>| {
        let [name] = side.as_slice() else { return false };
        let (NamedTarget::Name(name) | NamedTarget::Region(name)) = name.as_str().into() else {
            return false;
        };
        name == link.from || name == link.to
    };
    fault.kind().is_some_and(FaultKind::is_link) && fault.sides().iter().all(is_cluster)
}

fn check_names(own: &Source, other: &Source) -> Checked<()> {
    let file = At::root(&own.value);
    let name = location_name(&key!(file.name), "cluster")?;
    if name == other.value.name {
        let error =
            key!(file.name).error(format!("the cluster in {} is also named `{name}`", other.name));
        return Err(error.help(
            "give the clusters different names, such as name = \"west\" and name = \"east\", so that \
             commands and faults can refer to them",
        ));
    }
    let Some(line) = key!(file.line?) else { return Ok(()) };
    let stated =
        [(Some(key!(line.to)), &other.value.name, "the other"), (key!(line.from?), &name, "this")];
    for (stated, name, which) in stated {
        if let Some(stated) = stated.filter(|stated| stated.value != name) {
            let error = stated.error(format!("{which} cluster is named `{name}`"));
            return Err(error.help(format!("use {} = \"{name}\"", stated.key())));
        }
    }
    Ok(())
}

fn linked(own: &Source, other: &Source) -> Result<Scenario, ScenarioError> {
    let default = LineTable { to: other.value.name.clone(), ..LineTable::default() };
    let line = own.value.line.clone().or(Some(default));
    Arc::new(own.with_value(&ScenarioFile { line, ..own.value.clone() })?)
        .scenario(&[], RunContext::default())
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
