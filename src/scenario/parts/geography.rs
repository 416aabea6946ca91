//! Where the machines of a scenario are, and how far apart: its regions, and the line to another cluster.
//!
//! Invariant: with regions every server is in exactly one, and so is every client but the admin client, which is anywhere unless a
//! region names it.

use std::collections::BTreeMap;

use crate::ids::ProcessId;
use crate::time::Duration;

/// The places of a scenario. Most scenarios have none.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Geography {
    /// In file order.
    pub regions: Vec<Region>,
    pub line: Option<Line>,
}

/// Machines that are near to each other.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Region {
    pub name: String,
    /// Servers and clients, in the order of their ids.
    pub machines: Vec<ProcessId>,
    /// The round trip to each other region, and perhaps to the other cluster.
    pub distances: BTreeMap<String, Duration>,
}

/// The line to another cluster. Clusters do not talk to each other: what crosses the line are the requests of applications that run
/// beside the other one, such as MirrorMaker.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Line {
    /// The name of this cluster.
    pub from: String,
    /// The name of the other one.
    pub to: String,
    /// The round trip; `None`: the file names none.
    pub distance: Option<Duration>,
    /// The client that stands for all applications at the other end. Only a served cluster has it.
    pub far_client: Option<ProcessId>,
}

impl Geography {
    /// Whether it has neither regions nor a line.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.regions.is_empty() && self.line.is_none()
    }

    #[must_use]
    pub fn region(&self, name: &str) -> Option<&Region> {
        self.regions.iter().find(|region| region.name == name)
    }

    #[must_use]
    pub fn region_of(&self, process: ProcessId) -> Option<&Region> {
        self.regions.iter().find(|region| region.machines.binary_search(&process).is_ok())
    }

    /// The names of all regions and clusters.
    pub fn places(&self) -> impl Iterator<Item = &str> {
        let clusters = self.line.iter().flat_map(|line| [line.from.as_str(), line.to.as_str()]);
        self.regions.iter().map(|region| region.name.as_str()).chain(clusters)
    }

    /// The region of a process, or without one its end of the line.
    #[must_use]
    pub fn place_of(&self, process: ProcessId) -> Option<&str> {
        let end = || self.line.as_ref().map(|line| if line.far_client == Some(process) { &line.to } else { &line.from });
        self.region_of(process).map(|region| &region.name).or_else(end).map(String::as_str)
    }

    /// The round trip between two places.
    #[must_use]
    pub fn distance(&self, one: &str, other: &str) -> Duration {
        let named = |from: &str, to: &str| self.region(from)?.distances.get(to).copied();
        let crossed = self.line.as_ref().filter(|line| (line.to == one) != (line.to == other));
        named(one, other).or_else(|| named(other, one)).or_else(|| crossed?.distance).unwrap_or(Duration::ZERO)
    }
}
