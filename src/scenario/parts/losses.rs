//! Determines which servers may lose synced data because of a scenario's `[[faults]]`.
//!
//! The affected servers are counted over the entire run, because the file does not show whether one server recovers before the next
//! fault fires. This count is pessimistic, so a scenario can require additional checks to pass by listing them in `holds`.
//!
//! If a fault targets a role that selects several processes, all of those processes are counted. For any other role, one server is
//! counted. Power failures are ignored, because they never lose synced data. Random faults and faults with `bounded = true`
//! are limited separately (see `sim/chaos/bounds`).

use std::collections::BTreeSet;

use crate::{FaultAction, FileKind, FileSpec, Role, Scenario, Target, When};
use tribunal_model::event::{CrashKind, DiskFault};
use tribunal_model::ids::ProcessId;

pub(crate) fn servers(scenario: &Scenario) -> BTreeSet<ProcessId> {
    let losing =
        scenario.faults.iter().filter(|fault| !matches!(fault.when, When::Bounded(_))).flat_map(|fault| losing(&fault.action));
    losing.flat_map(|target| servers_of(scenario, target)).collect()
}

/// Returns the targets that may lose synced data because of `action`.
fn losing(action: &FaultAction) -> &[Target] {
    match action {
        FaultAction::Crash { targets, kind: CrashKind::DiskReplaced } => targets,
        FaultAction::Disk { targets, fault, .. } if loses(*fault) => targets,
        FaultAction::LoseFile { target, file } if !is_rebuilt(file) => std::slice::from_ref(target),
        _ => &[],
    }
}

fn loses(fault: DiskFault) -> bool {
    match fault {
        DiskFault::SyncFailed | DiskFault::SyncLied | DiskFault::ShortRead | DiskFault::BitRot | DiskFault::MisdirectedWrite => {
            true
        }
        DiskFault::WriteFailed | DiskFault::ReadFailed | DiskFault::Full | DiskFault::Stalled => false,
    }
}

/// Returns whether the files are indexes, which can be rebuilt from their segment.
fn is_rebuilt(file: &FileSpec) -> bool {
    matches!(file, FileSpec::InPartition(_, _, FileKind::OffsetIndex | FileKind::TimeIndex))
}

/// Returns the servers that `target` selects. If `target` is a role that selects a single server, an arbitrary server is used as a
/// placeholder.
fn servers_of(scenario: &Scenario, target: &Target) -> Vec<ProcessId> {
    let cluster = &scenario.cluster;
    let brokers = || cluster.servers().filter(|server| matches!(server, ProcessId::Broker(_)));
    match target {
        Target::Process(process) => vec![*process],
        Target::Role(Role::Leader(..) | Role::Follower(..) | Role::Coordinator(_) | Role::TransactionCoordinator(_)) => {
            brokers().take(1).collect()
        }
        Target::Role(Role::Followers(..)) => brokers().collect(),
        // Clients have no disks.
        Target::Role(Role::Clients(_) | Role::Owner(..)) => Vec::new(),
        Target::Role(Role::Controller) => cluster.voters().into_iter().take(1).collect(),
        // Standby controllers do not vote, so the quorum does not depend on their disks.
        Target::Role(Role::Controllers | Role::VotersButLeader) => cluster.voters(),
        Target::Role(Role::Region(machines)) => cluster.servers().filter(|server| machines.contains(server)).collect(),
        Target::Role(Role::Rack(rack)) => cluster.servers().filter(|server| cluster.rack_of(*server) == Some(rack)).collect(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns whether the faults may destroy more data than Kafka can tolerate. The first boolean in the result refers to the data
    /// of partition replicas, and the second refers to the data of voters.
    fn unbounded(faults: &str) -> (bool, bool) {
        let text = format!(
            "name = \"losses\"\nduration = \"20s\"\n[cluster]\nbrokers = 3\ncontrollers = 3\n[[topics]]\nname = \"orders\"\n\
             replication-factor = 3\nconfig = {{ \"min.insync.replicas\" = 2 }}\n{faults}"
        );
        let scenario = Scenario::read(&text, "losses.toml").unwrap_or_else(|mistake| panic!("{mistake}\n{text}"));
        let promises = scenario.promises();
        (promises.copies_unbounded, promises.voters_unbounded)
    }

    fn fault(what: &str) -> String {
        format!("[[faults]]\nat = \"2s\"\n{what}\n")
    }

    #[test]
    fn what_a_scenario_may_lose_says_what_stays_promised() {
        let replaced = |server: &str| fault(&format!("replace-disk = \"{server}\"\nrestart-after = \"1s\""));
        assert_eq!(unbounded(""), (false, false));
        assert_eq!(unbounded(&replaced("b1")), (false, false), "one of two that min.insync.replicas asks for");
        assert_eq!(unbounded(&(replaced("b1") + &replaced("b1"))), (false, false), "the same one twice");
        assert_eq!(unbounded(&(replaced("b1") + &replaced("leader(orders-0)"))), (false, false), "perhaps the same one");
        assert_eq!(unbounded(&(replaced("b1") + &replaced("b2"))), (true, false));
        assert_eq!(unbounded(&replaced("followers(orders-0)")), (true, false));
        assert_eq!(unbounded(&replaced("k1")), (false, false), "a minority");
        assert_eq!(unbounded(&(replaced("k1") + &replaced("k3"))), (false, true));
    }

    #[test]
    fn only_a_disk_that_may_lose_counts() {
        let disks = |word: &str| {
            let of = |server: &str| fault(&format!("disk = {{ of = \"{server}\", fault = \"{word}\" }}\nheal-after = \"1s\""));
            unbounded(&(of("b1") + &of("b2")))
        };
        for word in ["sync-fails", "sync-lies", "short-read", "bit-rot", "misdirected-write"] {
            assert_eq!(disks(word), (true, false), "{word}");
        }
        for word in ["write-fails", "read-fails", "full", "stalls"] {
            assert_eq!(disks(word), (false, false), "{word}");
        }
        let powers = fault("power-off = \"b1\"\nrestart-after = \"1s\"") + &fault("power-off = \"b2\"\nrestart-after = \"1s\"");
        assert_eq!(unbounded(&powers), (false, false), "they lose no synced data");
        let lost = |file: &str| {
            let of = |server: &str| fault(&format!("lose-file = {{ of = \"{server}\", file = \"{file}\" }}"));
            unbounded(&(of("b1") + &of("b2")))
        };
        assert_eq!((lost("orders-0/log"), lost("orders-0/index")), ((true, false), (false, false)));
    }
}
