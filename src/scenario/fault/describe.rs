//! Describes a fault with the names of its processes, as events hold it.

use std::sync::Arc;

use super::admin_commands::{admin_command_text, permission_text};
use super::kinds::Ending;
use super::{Action, Effect, Fault, Selector};
use crate::file::FaultEntry;
use crate::model::faults::Role;
use crate::resolve::disk_faults::file_text;
use crate::resolve::response_faults::response_fault_text;
use tribunal_model::event::{FaultAction, FaultDescription, FaultStart, NamedTarget, RandomOrigin};
use tribunal_model::ids::{PartitionIndex, ProcessId};
use tribunal_model::time::{Duration, Instant};

pub(super) type ProcessNames<'a> = &'a dyn Fn(ProcessId) -> String;

impl Effect {
    /// Returns `None` if a scenario cannot express a field of the effect.
    pub(super) fn describe(&self) -> Option<FaultAction> {
        Some(match self.clone() {
            Self::Crash => FaultAction::Crash,
            Self::PowerOff => FaultAction::PowerOff,
            Self::ReplaceDisk => FaultAction::ReplaceDisk,
            Self::ShutDown => FaultAction::ShutDown,
            Self::RollingRestart { between } => FaultAction::RollingRestart { between },
            Self::Restart => FaultAction::Restart,
            Self::Pause => FaultAction::Pause,
            Self::Cut { one_way, flap } => FaultAction::Cut { one_way, flap },
            Self::Loss { rate, only } => FaultAction::Loss { ppm: rate.ppm, only },
            Self::Delay { only, by, up_to } => FaultAction::Delay { only, by, up_to },
            Self::Duplicate { rate, only } => FaultAction::Duplicate { ppm: rate.ppm, only },
            Self::Response { response } => {
                FaultAction::Response { rule: response_fault_text(&response)? }
            }
            Self::ClockJump { by } => FaultAction::ClockJump { us: by.us },
            Self::ClockDrift { ppm } => FaultAction::ClockDrift { ppm },
            Self::Disk { failure, file, stall, times, capacity } => {
                let file = file.map_or(Some(None), |file| file_text(&file).map(Some))?;
                FaultAction::Disk {
                    failure,
                    file,
                    stall,
                    times,
                    capacity: capacity.map(|size| size.bytes),
                }
            }
            Self::LoseFile { file } => FaultAction::LoseFile { file: file_text(&file)? },
            Self::Revoke { acls } => {
                FaultAction::Revoke { permission: permission_text(only(&acls)?) }
            }
            Self::ChangePassword { user } => FaultAction::ChangePassword { user: user.name },
            Self::RenewCertificates { holders } => {
                FaultAction::RenewCertificates { holders: only(&holders)?.to_string() }
            }
            Self::TokenOutage { user } => FaultAction::TokenOutage { user: user.name },
            Self::Admin { command } => {
                FaultAction::Admin { command: admin_command_text(&command)? }
            }
            Self::SwitchProtocol => FaultAction::SwitchProtocol,
            Self::RollingUpgrade { release, between } => {
                FaultAction::RollingUpgrade { release: release.to_string(), between }
            }
            Self::ForgetConnections { idle } => FaultAction::ForgetConnections { idle },
            Self::ResetConnections => FaultAction::ResetConnections,
        })
    }
}

fn only<T>(values: &[T]) -> Option<&T> {
    values.first().filter(|_| values.len() == 1)
}

impl FaultEntry {
    /// Describes a scripted fault with the names and the roles that its table uses.
    pub(crate) fn describe(
        &self,
        effect: &Effect,
        start: FaultStart,
        lasts: Option<Duration>,
    ) -> FaultDescription {
        let action = match self.clone() {
            Self { response: Some(rule), .. } => FaultAction::Response { rule },
            Self { revoke: Some(permission), .. } => FaultAction::Revoke { permission },
            Self { renew_certificate: Some(holders), .. } => {
                FaultAction::RenewCertificates { holders }
            }
            Self { admin: Some(command), .. } => FaultAction::Admin { command },
            _ => effect.describe().unwrap_or_default(),
        };
        let sides = self.sides();
        let mut sides =
            sides.iter().map(|side| side.iter().map(|name| name.as_str().into()).collect());
        let (targets, peers) = (sides.next().unwrap_or_default(), sides.next().unwrap_or_default());
        FaultDescription { start, action, targets, peers, lasts, random: None }
    }
}

impl Fault {
    /// Creates a random fault. Without a duration, the fault never ends. An instantaneous action
    /// ignores its duration, but it still gets an end event like every other fault.
    #[must_use]
    pub fn random(
        at: Instant,
        origin: RandomOrigin,
        action: Action,
        lasts: Option<Duration>,
        name: ProcessNames<'_>,
    ) -> Self {
        let has_duration = action.effect.ending() != Ending::None;
        let description = FaultDescription {
            start: FaultStart::At(at),
            action: action.effect.describe().unwrap_or_default(),
            targets: named_targets(&action.targets, name),
            peers: named_targets(&action.peers, name),
            lasts: lasts.filter(|_| has_duration),
            random: Some(origin),
        };
        let lasts = lasts.map(|lasts| if has_duration { lasts } else { Duration::ZERO });
        Self { description: Arc::new(description), ..Self::new(at, action, lasts) }
    }

    /// Creates the record of a random fault for which no process was eligible. Its action is a
    /// network partition that affects no link.
    #[must_use]
    pub fn without_target(at: Instant, kind: &str) -> Self {
        let description = FaultDescription {
            start: FaultStart::At(at),
            action: FaultAction::NoTarget,
            random: Some(RandomOrigin { kind: kind.to_owned(), reason: None }),
            ..FaultDescription::default()
        };
        let action = Effect::PARTITION.between(Vec::new(), Vec::new());
        Self { description: Arc::new(description), ..Self::new(at, action, None) }
    }
}

pub(super) fn named_targets(side: &[Selector], name: ProcessNames<'_>) -> Vec<NamedTarget> {
    let mut targets = Vec::new();
    for selector in side {
        match selector {
            Selector::Process(process) => targets.push(NamedTarget::Name(name(*process))),
            Selector::Role(role) => targets.extend(named_role(role.clone(), name)),
            Selector::ExternalMembers(group) => targets.push(NamedTarget::Members(group.clone())),
        }
    }
    targets
}

fn named_role(role: Role, name: ProcessNames<'_>) -> Vec<NamedTarget> {
    let of = |topic: String, partition: PartitionIndex| format!("{topic}-{}", partition.0);
    vec![match role {
        Role::Leader(topic, partition) => NamedTarget::Leader(of(topic, partition)),
        Role::Follower(topic, partition) => NamedTarget::Follower(of(topic, partition)),
        Role::Followers(topic, partition) => NamedTarget::Followers(of(topic, partition)),
        Role::Controller => NamedTarget::Controller,
        Role::Controllers => NamedTarget::Controllers,
        Role::VotersButLeader => NamedTarget::VotersButLeader,
        Role::Rack(rack) => NamedTarget::Rack(rack),
        Role::Coordinator(group) => NamedTarget::Coordinator(group),
        Role::TransactionCoordinator(id) => NamedTarget::TransactionCoordinator(id),
        Role::Owner(group, topic, partition) => {
            NamedTarget::Owner { group, partition: of(topic, partition) }
        }
        Role::Clients(processes) | Role::Region(processes) => {
            return processes.into_iter().map(name).map(NamedTarget::Name).collect();
        }
    }]
}
