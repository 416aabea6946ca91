//! The message latency between processes, which depends on their racks and regions.

use super::process::ProcessIndex;
use tribunal_model::choice::Odds;
use tribunal_model::ids::ProcessId;
use tribunal_scenario::Scenario;

#[derive(Debug)]
pub(super) struct Latencies {
    default: Odds,
    racks: PairTable<Odds>,
    /// The extra one-way latency in microseconds (half the round-trip time) between regions and on the link to another cluster.
    regions: PairTable<u64>,
}

impl Latencies {
    /// Builds the tables. `processes` holds each process and its rack, in index order.
    pub(super) fn new(scenario: &Scenario, processes: &[(ProcessId, Option<&str>)]) -> Self {
        let (default, geography, racks) = (scenario.network.latency, &scenario.geography, scenario.cluster.all_racks());
        let law = |one: &str, other: &str| {
            let is_pair = |(a, b, _): &&(String, String, Odds)| (a == one && b == other) || (a == other && b == one);
            // The latency configured for a pair of racks applies in both directions.
            scenario.network.between.iter().find(is_pair).map_or(default, |(_, _, law)| *law)
        };
        let racks = PairTable::new(racks.iter().map(String::as_str), processes.iter().map(|(_, rack)| *rack), law);
        let places = processes.iter().map(|(process, _)| geography.place_of(*process));
        Self {
            default,
            racks,
            regions: PairTable::new(geography.places(), places, |one, other| geography.distance(one, other).0 / 2),
        }
    }

    #[inline]
    pub(super) fn between(&self, from: ProcessIndex, to: ProcessIndex) -> Odds {
        match (self.racks.get(from, to).unwrap_or(self.default), self.regions.get(from, to)) {
            (Odds::Range { low, high, quiet }, Some(far)) => Odds::Range { low: low + far, high: high + far, quiet: quiet + far },
            (near, _) => near,
        }
    }
}

/// A value for every pair of locations, which are either racks or regions.
#[derive(Debug)]
struct PairTable<T> {
    /// The index of each process's location.
    locations: Vec<Option<usize>>,
    count: usize,
    /// The values in row-major order.
    values: Vec<T>,
}

impl<T: Copy> PairTable<T> {
    fn new<'n>(
        names: impl Iterator<Item = &'n str>,
        locations: impl Iterator<Item = Option<&'n str>>,
        value: impl Fn(&str, &str) -> T,
    ) -> Self {
        let names: Vec<&str> = names.collect();
        let locations = locations.map(|location| names.iter().position(|name| Some(*name) == location)).collect();
        let values = names.iter().flat_map(|one| names.iter().map(|other| value(one, other))).collect();
        Self { locations, count: names.len(), values }
    }

    fn get(&self, from: ProcessIndex, to: ProcessIndex) -> Option<T> {
        let location = |index: ProcessIndex| *self.locations.get(index.as_usize())?;
        self.values.get(location(from)? * self.count + location(to)?).copied()
    }
}
