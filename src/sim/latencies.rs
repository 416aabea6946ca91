//! The message latency between processes, which depends on their racks and regions.

use super::process::ProcessIndex;
use tribunal_model::choice::Distribution;
use tribunal_model::ids::ProcessId;
use tribunal_scenario::Scenario;

#[derive(Debug)]
pub(super) struct Latencies {
    default: Distribution,
    racks: PairTable<Distribution>,
    /// The extra one-way latency in microseconds (half the round-trip time) between regions and on
    /// the link to another cluster.
    regions: PairTable<u64>,
}

impl Latencies {
    /// Builds the tables. `processes` holds each process and its rack, in index order.
    pub(super) fn new(scenario: &Scenario, processes: &[(ProcessId, Option<&str>)]) -> Self {
        let (default, geography, racks) =
            (scenario.network.latency, &scenario.geography, scenario.cluster.all_racks());
        let rack_latency = |first: &str, second: &str| {
            let is_pair = |(a, b, _): &&(String, String, Distribution)| {
                (a == first && b == second) || (a == second && b == first)
            };
            // The latency configured for a pair of racks applies in both directions.
            scenario
                .network
                .between
                .iter()
                .find(is_pair)
                .map_or(default, |(_, _, rack_latency)| *rack_latency)
        };
        let racks = PairTable::new(
            racks.iter().map(String::as_str),
            processes.iter().map(|(_, rack)| *rack),
            rack_latency,
        );
        let locations = processes.iter().map(|(process, _)| geography.location_of(*process));
        Self {
            default,
            racks,
            regions: PairTable::new(geography.locations(), locations, |first, second| {
                geography.distance(first, second).0 / 2
            }),
        }
    }

    #[inline(always)]
    pub(super) fn between(&self, from: ProcessIndex, to: ProcessIndex) -> Distribution {
        match (self.racks.get(from, to).unwrap_or(self.default), self.regions.get(from, to)) {
            (Distribution::Range { low, high, quiet }, Some(extra)) => {
                Distribution::Range { low: low + extra, high: high + extra, quiet: quiet + extra }
            }
            (base, _) => base,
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
        let locations = locations
            .map(|location| names.iter().position(|name| Some(*name) == location))
            .collect();
        let values = names
            .iter()
            .flat_map(|first| names.iter().map(|second| value(first, second)))
            .collect();
        Self { locations, count: names.len(), values }
    }

    fn get(&self, from: ProcessIndex, to: ProcessIndex) -> Option<T> {
        let location = |index: ProcessIndex| *self.locations.get(index.as_usize())?;
        self.values.get(location(from)? * self.count + location(to)?).copied()
    }
}
