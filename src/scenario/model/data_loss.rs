//! Determines which servers may lose synced data because of a scenario's `[[faults]]`.
//!
//! The affected servers are counted over the entire run, because the file does not show whether one
//! server recovers before the next fault fires. This count is pessimistic, so a scenario can
//! require additional checks to pass by listing them in `holds`.
//!
//! If a fault targets a role that selects several processes, all of those processes are counted.
//! For any other role, one server is counted. Power failures are ignored, because they never lose
//! synced data. Random faults and faults with `bounded = true` are limited separately (see
//! `sim/chaos/bounds`).

use std::collections::BTreeSet;

use crate::fault::{Action, Effect, Selector};
use crate::{FileKind, FileSpec, Role, Scenario, When};
use tribunal_model::event::DiskFault;
use tribunal_model::ids::ProcessId;

pub(crate) fn servers_at_risk(scenario: &Scenario) -> BTreeSet<ProcessId> {
    let at_risk = scenario
        .faults
        .iter()
        .filter(|fault| !matches!(fault.when, When::Bounded(_)))
        .flat_map(|fault| targets_at_risk(&fault.action));
    at_risk.flat_map(|target| resolve_servers(scenario, target)).collect()
}

/// Returns the targets that may lose synced data because of `action`.
fn targets_at_risk(action: &Action) -> &[Selector] {
    let is_at_risk = match &action.effect {
        Effect::ReplaceDisk => true,
        Effect::Disk { failure, .. } => can_lose_data(*failure),
        Effect::LoseFile { file } => !is_rebuildable(file),
        _ => false,
    };
    if is_at_risk { &action.targets } else { &[] }
}

fn can_lose_data(fault: DiskFault) -> bool {
    match fault {
        DiskFault::SyncFailed
        | DiskFault::SyncLied
        | DiskFault::ShortRead
        | DiskFault::BitRot
        | DiskFault::MisdirectedWrite => true,
        DiskFault::WriteFailed | DiskFault::ReadFailed | DiskFault::Full | DiskFault::Stalled => {
            false
        }
    }
}

/// Returns whether the files are indexes, which can be rebuilt from their segment.
fn is_rebuildable(file: &FileSpec) -> bool {
    matches!(file, FileSpec::InPartition(_, _, FileKind::OffsetIndex | FileKind::TimeIndex))
}

/// Returns the servers that `target` selects. If `target` is a role that selects a single server,
/// an arbitrary server is used as a placeholder.
fn resolve_servers(scenario: &Scenario, target: &Selector) -> Vec<ProcessId> {
    let cluster = &scenario.cluster;
    let brokers = || cluster.servers().filter(|server| matches!(server, ProcessId::Broker(_)));
    match target {
        Selector::Process(process) => vec![*process],
        Selector::Role(
            Role::Leader(..)
            | Role::Follower(..)
            | Role::Coordinator(_)
            | Role::TransactionCoordinator(_),
        ) => brokers().take(1).collect(),
        Selector::Role(Role::Followers(..)) => brokers().collect(),
        // Clients have no disks.
        Selector::Role(Role::Clients(_) | Role::Owner(..)) | Selector::ExternalMembers(_) => {
            Vec::new()
        }
        Selector::Role(Role::Controller) => cluster.voters().into_iter().take(1).collect(),
        // Standby controllers do not vote, so the quorum does not depend on their disks.
        Selector::Role(Role::Controllers | Role::VotersButLeader) => cluster.voters(),
        Selector::Role(Role::Region(members)) => {
            cluster.servers().filter(|server| members.contains(server)).collect()
        }
        Selector::Role(Role::Rack(rack)) => {
            cluster.servers().filter(|server| cluster.rack_of(*server) == Some(rack)).collect()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns whether the faults may destroy more data than Kafka can tolerate. The first boolean
    /// in the result refers to the data of partition replicas, and the second refers to the data of
    /// voters.
    fn exceeds_tolerance(faults: &str) -> (bool, bool) {
        let text = format!(
            "name = \"losses\"\nduration = \"20s\"\n[cluster]\nbrokers = 3\ncontrollers = 3\n\
             [[topics]]\nname = \"orders\"\nreplication-factor = 3\n\
             config = {{ \"min.insync.replicas\" = 2 }}\n{faults}"
        );
        let scenario =
            Scenario::read(&text, "losses.toml").unwrap_or_else(|error| panic!("{error}\n{text}"));
        let guarantees = scenario.guarantees();
        (guarantees.copies_unbounded, guarantees.voters_unbounded)
    }

    fn fault(action: &str) -> String {
        format!("[[faults]]\nat = \"2s\"\n{action}\n")
    }

    #[test]
    fn detects_when_disk_replacements_exceed_fault_tolerance() {
        let replaced =
            |server: &str| fault(&format!("replace-disk = \"{server}\"\nrestart-after = \"1s\""));
        assert_eq!(exceeds_tolerance(""), (false, false));
        assert_eq!(
            exceeds_tolerance(&replaced("b1")),
            (false, false),
            "one lost disk is below min.insync.replicas=2"
        );
        assert_eq!(
            exceeds_tolerance(&(replaced("b1") + &replaced("b1"))),
            (false, false),
            "the same disk is replaced twice"
        );
        assert_eq!(
            exceeds_tolerance(&(replaced("b1") + &replaced("leader(orders-0)"))),
            (false, false),
            "both faults may target the same broker"
        );
        assert_eq!(exceeds_tolerance(&(replaced("b1") + &replaced("b2"))), (true, false));
        assert_eq!(exceeds_tolerance(&replaced("followers(orders-0)")), (true, false));
        assert_eq!(
            exceeds_tolerance(&replaced("k1")),
            (false, false),
            "only a minority of voters lose their disks"
        );
        assert_eq!(exceeds_tolerance(&(replaced("k1") + &replaced("k3"))), (false, true));
    }

    #[test]
    fn only_faults_that_destroy_synced_data_count_against_fault_tolerance() {
        let disks = |kind: &str| {
            let fault_on = |server: &str| {
                fault(&format!(
                    "disk = {{ of = \"{server}\", fault = \"{kind}\" }}\nheal-after = \"1s\""
                ))
            };
            exceeds_tolerance(&(fault_on("b1") + &fault_on("b2")))
        };
        for kind in ["sync-fails", "sync-lies", "short-read", "bit-rot", "misdirected-write"] {
            assert_eq!(disks(kind), (true, false), "{kind}");
        }
        for kind in ["write-fails", "read-fails", "full", "stalls"] {
            assert_eq!(disks(kind), (false, false), "{kind}");
        }
        let power_offs = fault("power-off = \"b1\"\nrestart-after = \"1s\"")
            + &fault("power-off = \"b2\"\nrestart-after = \"1s\"");
        assert_eq!(
            exceeds_tolerance(&power_offs),
            (false, false),
            "power failures lose no synced data"
        );
        let lost = |file: &str| {
            let fault_on = |server: &str| {
                fault(&format!("lose-file = {{ of = \"{server}\", file = \"{file}\" }}"))
            };
            exceeds_tolerance(&(fault_on("b1") + &fault_on("b2")))
        };
        assert_eq!((lost("orders-0/log"), lost("orders-0/index")), ((true, false), (false, false)));
    }
}
