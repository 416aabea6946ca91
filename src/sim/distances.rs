//! The extra message latency between regions and on the link to another cluster.

use super::process::ProcessIndex;
use crate::choice::Odds;
use crate::ids::ProcessId;
use crate::scenario::Geography;

#[derive(Debug)]
pub(super) struct DistanceTable {
    /// The index of each process's location.
    places: Vec<Option<usize>>,
    place_count: usize,
    /// The one-way latency in microseconds (half the round-trip time) for every pair of locations, in row-major order.
    one_way: Vec<u64>,
}

impl DistanceTable {
    /// Builds the table, or returns `None` if the scenario defines no locations. `processes` must be in index order.
    pub(super) fn new(geography: &Geography, processes: impl Iterator<Item = ProcessId>) -> Option<Self> {
        if geography.is_empty() {
            return None;
        }
        let names: Vec<&str> = geography.places().collect();
        let number = |process| geography.place_of(process).and_then(|place| names.iter().position(|name| *name == place));
        let one_way = names.iter().flat_map(|one| names.iter().map(move |other| geography.distance(one, other).0 / 2)).collect();
        Some(Self { places: processes.map(number).collect(), place_count: names.len(), one_way })
    }

    /// Returns the local latency (`near`) plus the extra delay between the sender's location and the receiver's location.
    pub(super) fn latency(&self, near: Odds, from: ProcessIndex, to: ProcessIndex) -> Odds {
        let place = |index: ProcessIndex| self.places.get(index.as_usize()).copied().flatten();
        let far = place(from).zip(place(to)).and_then(|(from, to)| self.one_way.get(from * self.place_count + to));
        match (near, far) {
            (Odds::Range { low, high, quiet }, Some(far)) => Odds::Range { low: low + far, high: high + far, quiet: quiet + far },
            _ => near,
        }
    }
}
