//! Formats the one-line description of a random fault.
//!
//! The description is stored in the `FaultDrawn` event, so changing any word changes the trace
//! hash.

use super::generator::PERCENT;
use crate::setup::Setup;
use tribunal_model::context::Command;
use tribunal_model::protocol::Request;
use tribunal_scenario::{FaultAction, SecurityFault, Target, admin_command_text, permission_text};

pub(super) fn describe(setup: &Setup, name: &str, action: &FaultAction) -> String {
    let names = |targets: &[Target]| {
        let names = targets.iter().map(|target| match target {
            Target::Process(id) => setup.name(*id),
            Target::Role(_) => "a role".to_owned(),
        });
        names.collect::<Vec<_>>().join(" ")
    };
    match action {
        FaultAction::SwitchProtocol { targets } => format!("switch-protocol {}", names(targets)),
        FaultAction::Crash { targets, .. }
        | FaultAction::ShutDown { targets }
        | FaultAction::RollingRestart { targets, .. }
        | FaultAction::Upgrade { targets, .. }
        | FaultAction::DiskCapacity { targets, .. }
        | FaultAction::Restart { targets }
        | FaultAction::Pause { targets }
        | FaultAction::Disk { targets, .. } => format!("{name} {}", names(targets)),
        FaultAction::LoseFile { target, .. } => {
            format!("{name} {}", names(std::slice::from_ref(target)))
        }
        FaultAction::ForgetConnections { from, to, .. }
        | FaultAction::ResetConnections { from, to } => {
            format!("{name} {} | {}", names(from), names(to))
        }
        FaultAction::Order(command) => describe_admin_command(setup, name, command),
        FaultAction::Cut { from, to, one_way } => {
            format!("{name} {} {} {}", names(from), if *one_way { "->" } else { "|" }, names(to))
        }
        FaultAction::Loss { from, to, ppm, .. } | FaultAction::Duplicate { from, to, ppm, .. } => {
            format!("{name} {}% {} -> {}", ppm / PERCENT, names(from), names(to))
        }
        FaultAction::Delay { from, to, by, .. } => {
            format!("{name} {by} {} -> {}", names(from), names(to))
        }
        FaultAction::Jitter { from, to, most: max, .. } => {
            format!("{name} up to {max} {} -> {}", names(from), names(to))
        }
        FaultAction::Flap { from, to, every: interval, .. } => {
            format!("{name} every {interval} {} | {}", names(from), names(to))
        }
        FaultAction::Security(SecurityFault::Revoke(acls)) => {
            format!("revoke {}", acls.iter().map(permission_text).collect::<Vec<_>>().join(", "))
        }
        // Random faults never include response faults or other security faults.
        FaultAction::Answer(_) | FaultAction::Security(_) => name.to_string(),
        FaultAction::ClockJump { target, by_us } => {
            format!("{name} {} by {}ms", names(std::slice::from_ref(target)), by_us / 1_000)
        }
        FaultAction::ClockDrift { target, ppm } => {
            format!("{name} {} by {ppm}ppm", names(std::slice::from_ref(target)))
        }
    }
}

fn describe_admin_command(setup: &Setup, name: &str, command: &Command) -> String {
    let arguments = match command {
        Command::Ask(Request::AlterPartitionReassignments(request)) => {
            let reassignments = request.partitions.iter().map(|reassignment| {
                let target = reassignment.replicas.as_ref().map(|replicas| {
                    replicas.iter().map(|broker| broker.0.to_string()).collect::<Vec<_>>().join(",")
                });
                let partition = format!(
                    "{}-{}",
                    reassignment.partition.topic, reassignment.partition.partition.0
                );
                target.map_or_else(
                    || format!(" {partition} back"),
                    |target| format!(" {partition} to {target}"),
                )
            });
            reassignments.collect()
        }
        Command::Ask(Request::AddRaftVoter(request)) => {
            format!(" {} joins", setup.name(request.voter.voter))
        }
        Command::Ask(Request::RemoveRaftVoter(request)) => {
            format!(" {} leaves", setup.name(request.voter.voter))
        }
        Command::Ask(Request::ElectLeaders(_)) => String::new(),
        other => return admin_command_text(other).unwrap_or_else(|| name.to_owned()),
    };
    format!("{name}{arguments}")
}
