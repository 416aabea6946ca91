//! The scenarios, addresses and files of the two clusters that `tribunal serve` and `tribunal test`
//! can run together.
//!
//! Each cluster is a separate simulation with a separate trace and a dedicated [`thread`]. The
//! clusters share one clock, and a fault on the link between them affects both.

pub mod thread;

use std::path::{Path, PathBuf};

use tribunal_console::problem::Problem;
use tribunal_console::source;
use tribunal_core::scenario::Scenario;
use tribunal_serve::Advertised;

/// The default difference between the port numbers of the first cluster and the second cluster. The
/// gap is larger than the maximum number of brokers, so the ports do not overlap.
const PORT_STEP: u16 = 100;

/// The port on which a cluster's brokers listen, and the address that they advertise to clients.
#[derive(Clone, Debug)]
pub struct ClusterAddress {
    pub port: u16,
    pub advertised: Option<Advertised>,
}

pub fn read(first: &str, second: &str) -> Result<[Scenario; 2], Problem> {
    Ok(Scenario::read_pair(&[source::find_file(first)?, source::find_file(second)?])?)
}

/// Returns the address of a single cluster. Returns an error if the options specify addresses for
/// several clusters.
pub fn single_address(ports: &[u16], advertised: &[Advertised]) -> Result<ClusterAddress, Problem> {
    let help = "to run two clusters, pass two scenarios, such as west.toml east.toml";
    match (ports, advertised) {
        ([port], [] | [_]) => {
            Ok(ClusterAddress { port: *port, advertised: advertised.first().cloned() })
        }
        ([_], _) => Err(Problem::with_help(
            "--advertise was given more than once, but there is only one cluster",
            help,
        )),
        _ => Err(Problem::with_help(
            format!("--port lists {} ports, but there is only one cluster", ports.len()),
            help,
        )),
    }
}

/// Returns the addresses of two clusters. Returns an error if the options do not describe two
/// clusters or if the clusters' ports overlap.
pub fn addresses(
    pair: &[Scenario; 2],
    ports: &[u16],
    advertised: &[Advertised],
) -> Result<[ClusterAddress; 2], Problem> {
    let [west, east] = pair;
    let (first, second) = match *ports {
        [0] => (0, 0),
        [first] => {
            let help = || {
                Problem::with_help(
                    format!("--port {first} is too high to leave any ports for {}", east.name),
                    "specify a port for each cluster, as in --port 9092,9192",
                )
            };
            (first, first.checked_add(PORT_STEP).ok_or_else(help)?)
        }
        [first, second] => (first, second),
        _ => {
            let message = format!("--port lists {} ports, but there are two clusters", ports.len());
            return Err(Problem::with_help(
                message,
                "specify the port of each cluster's first broker, as in --port 9092,9192",
            ));
        }
    };
    let last =
        |port: u16, scenario: &Scenario| u32::from(port) + u32::from(scenario.cluster.brokers) - 1;
    let shared = first.max(second);
    if first != 0 && second != 0 && u32::from(shared) <= last(first, west).min(last(second, east)) {
        let free = first.checked_add(PORT_STEP).unwrap_or_else(|| first - PORT_STEP);
        return Err(Problem::with_help(
            format!(
                "--port {first},{second}: {} and {} would both use port {shared}",
                west.name, east.name
            ),
            format!(
                "the brokers of {} use ports {first} to {}; try --port {first},{free}",
                west.name,
                last(first, west)
            ),
        ));
    }
    if !matches!(advertised.len(), 0 | 2)
        || advertised
            .first()
            .is_some_and(|first_advertised| advertised.get(1) == Some(first_advertised))
    {
        let help = "pass one address per cluster, in the order of the scenarios: --advertise \
                    proxy:19092 --advertise proxy:19192";
        return Err(Problem::with_help(
            "each of the two clusters needs a separate --advertise option with different ports",
            help,
        ));
    }
    Ok([(first, 0), (second, 1)]
        .map(|(port, index)| ClusterAddress { port, advertised: advertised.get(index).cloned() }))
}

/// Inserts a cluster's name into a file name that was given for both clusters. For example,
/// `outage.trace` becomes `outage-west.trace`.
pub fn file_for_cluster(file: &Path, cluster: &str) -> PathBuf {
    let name = file.file_name().unwrap_or_default().to_string_lossy();
    let extensions =
        name.char_indices().skip(1).find(|(_, ch)| *ch == '.').map_or(name.len(), |(at, _)| at);
    let (stem, extensions) = name.split_at(extensions);
    file.with_file_name(format!("{stem}-{cluster}{extensions}"))
}

/// Prefixes each line of `text` with the name of the cluster.
pub fn labelled(cluster: &str, text: &str) -> String {
    text.lines().map(|line| format!("{cluster}: {line}")).collect::<Vec<_>>().join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn inserts_cluster_name_before_extensions() {
        for (input, expected) in [
            ("a.b/run.trace.gz", "a.b/run-west.trace.gz"),
            ("run", "run-west"),
            (".run", ".run-west"),
        ] {
            assert_eq!(file_for_cluster(Path::new(input), "west"), Path::new(expected));
        }
    }
}
