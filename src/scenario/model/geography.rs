//! The locations in a scenario and the latencies between them. A scenario can have regions and a
//! link to another cluster.
//!
//! Invariant: if a scenario has regions, every server and client belongs to exactly one region. The
//! exception is the admin client, which has no location unless a region lists it.

use std::collections::BTreeMap;

use tribunal_model::ids::ProcessId;
use tribunal_model::time::Duration;

/// The regions of a scenario and its link to another cluster. Most scenarios have neither.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Geography {
    /// The regions, in file order.
    pub regions: Vec<Region>,
    pub line: Option<ClusterLink>,
}

/// A group of servers and clients that are located close together.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Region {
    pub name: String,
    /// The servers and clients in the region, sorted by process ID.
    pub machines: Vec<ProcessId>,
    /// The round-trip time to each other region and, optionally, to the other cluster.
    pub distances: BTreeMap<String, Duration>,
}

/// The network link to another cluster. The two clusters do not communicate directly. The link
/// carries requests from applications such as MirrorMaker that run at the other cluster's site.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ClusterLink {
    /// The name of this cluster.
    pub from: String,
    /// The name of the other cluster.
    pub to: String,
    /// The round-trip time, or `None` if the file does not specify it.
    pub distance: Option<Duration>,
    /// The client that represents all applications at the other end of the link. This client exists
    /// only if the cluster is served to external clients.
    pub far_client: Option<ProcessId>,
}

impl Geography {
    /// Returns whether there are no regions and no link to another cluster.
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

    /// Returns the names of all regions and clusters.
    pub fn locations(&self) -> impl Iterator<Item = &str> {
        let clusters = self.line.iter().flat_map(|link| [link.from.as_str(), link.to.as_str()]);
        self.regions.iter().map(|region| region.name.as_str()).chain(clusters)
    }

    /// Returns the region of a process. If the process has no region, returns the name of the
    /// cluster where the process is located.
    #[must_use]
    pub fn location_of(&self, process: ProcessId) -> Option<&str> {
        let end = || {
            self.line
                .as_ref()
                .map(|link| if link.far_client == Some(process) { &link.to } else { &link.from })
        };
        self.region_of(process).map(|region| &region.name).or_else(end).map(String::as_str)
    }

    /// Returns the round-trip time between two regions or clusters.
    #[must_use]
    pub fn distance(&self, a: &str, b: &str) -> Duration {
        let configured = |from: &str, to: &str| self.region(from)?.distances.get(to).copied();
        let crossed_link = self.line.as_ref().filter(|link| (link.to == a) != (link.to == b));
        configured(a, b)
            .or_else(|| configured(b, a))
            .or_else(|| crossed_link?.distance)
            .unwrap_or(Duration::ZERO)
    }
}
