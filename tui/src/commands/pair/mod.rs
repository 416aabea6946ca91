//! Two clusters under one command, for `tribunal serve` and `tribunal test`: their scenarios, their addresses and their files.
//!
//! Each is a world of its own, with its own trace, on a [`thread`] of its own. They share the clock and the faults of the line between them.

pub(super) mod thread;

use std::path::{Path, PathBuf};

use tribunal::scenario::Scenario;
use tribunal_serve::Advertised;

use super::problem::Problem;
use super::source;

/// How far the ports of the second cluster are behind those of the first, unless they are given: more than a cluster has brokers.
const PORT_STEP: u16 = 100;

/// Where the brokers of one cluster listen, and what clients are told.
#[derive(Clone, Debug)]
pub(super) struct ClusterAddress {
    pub(super) port: u16,
    pub(super) advertised: Option<Advertised>,
}

pub(super) fn read(first: &str, second: &str) -> Result<[Scenario; 2], Problem> {
    Ok(Scenario::read_pair(&[source::find_file(first)?, source::find_file(second)?])?)
}

/// The address of a cluster that is served alone. Errors: the options are those of two.
pub(super) fn single_address(ports: &[u16], advertised: &[Advertised]) -> Result<ClusterAddress, Problem> {
    let help = "for two clusters name two scenarios: west.toml east.toml";
    match (ports, advertised) {
        ([port], [] | [_]) => Ok(ClusterAddress { port: *port, advertised: advertised.first().cloned() }),
        ([_], _) => Err(Problem::with_help("--advertise is given more than once, and there is one cluster", help)),
        _ => Err(Problem::with_help(format!("--port has {} ports, and there is one cluster", ports.len()), help)),
    }
}

/// Errors: the options are not those of two clusters, or both would have one port.
pub(super) fn addresses(pair: &[Scenario; 2], ports: &[u16], advertised: &[Advertised]) -> Result<[ClusterAddress; 2], Problem> {
    let [west, east] = pair;
    let (first, second) = match *ports {
        [0] => (0, 0),
        [first] => {
            let help = || Problem::with_help(format!("--port {first} leaves no ports for {}", east.name), "write --port 9092,9192");
            (first, first.checked_add(PORT_STEP).ok_or_else(help)?)
        }
        [first, second] => (first, second),
        _ => {
            let message = format!("--port has {} ports, and there are two clusters", ports.len());
            return Err(Problem::with_help(message, "write that of the first broker of each: --port 9092,9192"));
        }
    };
    let last = |port: u16, scenario: &Scenario| u32::from(port) + u32::from(scenario.cluster.brokers) - 1;
    let shared = first.max(second);
    if first != 0 && second != 0 && u32::from(shared) <= last(first, west).min(last(second, east)) {
        let free = first.checked_add(PORT_STEP).unwrap_or_else(|| first - PORT_STEP);
        return Err(Problem::with_help(
            format!("--port {first},{second}: {} and {} would both have the port {shared}", west.name, east.name),
            format!("the brokers of {} take {first} to {}: write --port {first},{free}", west.name, last(first, west)),
        ));
    }
    if !matches!(advertised.len(), 0 | 2) || advertised.first().is_some_and(|told| advertised.get(1) == Some(told)) {
        let help = "write it for each, in the order of the scenarios: --advertise proxy:19092 --advertise proxy:19192";
        return Err(Problem::with_help("two clusters need an --advertise each, with ports of their own", help));
    }
    Ok([(first, 0), (second, 1)].map(|(port, index)| ClusterAddress { port, advertised: advertised.get(index).cloned() }))
}

/// The file of one cluster where one name is given for both: `outage-west.trace` for `outage.trace`.
pub(super) fn file_of(file: &Path, cluster: &str) -> PathBuf {
    let name = file.file_name().unwrap_or_default().to_string_lossy();
    let extensions = name.char_indices().skip(1).find(|(_, letter)| *letter == '.').map_or(name.len(), |(at, _)| at);
    let (stem, extensions) = name.split_at(extensions);
    file.with_file_name(format!("{stem}-{cluster}{extensions}"))
}

/// Each line of a text with the name of its cluster before it.
pub(super) fn labelled(cluster: &str, text: &str) -> String {
    text.lines().map(|line| format!("{cluster}: {line}")).collect::<Vec<_>>().join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_name_of_a_cluster_goes_before_all_extensions() {
        for (given, made) in [("a.b/run.trace.gz", "a.b/run-west.trace.gz"), ("run", "run-west"), (".run", ".run-west")] {
            assert_eq!(file_of(Path::new(given), "west"), Path::new(made));
        }
    }
}
