//! Converts between the typed fault and the public [`FaultSpec`], which cannot be extended.
//!
//! A program may edit [`Scenario::faults`], so that list decides which faults run and when. An
//! entry that still has the notation and the action that the parser gave it stands for the parsed
//! action, which can be of a kind that [`FaultAction`] lacks.

use std::collections::BTreeMap;

use super::{Action, ClockOffset, Effect, Fault, Rate, Selector, Size, User};
use crate::{FaultAction, FaultSpec, Role, Scenario, SecurityFault, Target};
use tribunal_model::event::{CrashKind, DiskFault};
use tribunal_model::ids::PartitionIndex;

/// The parsed actions of a scenario, by the notation of their faults.
#[derive(Clone, Debug, Default)]
pub(crate) struct ParsedActions(BTreeMap<String, Action>);

impl Scenario {
    /// Stores the parsed faults and their views.
    pub(crate) fn set_faults(&mut self, faults: Vec<Fault>) {
        self.faults = faults.iter().map(Fault::to_spec).collect();
        let actions = faults.into_iter().map(|fault| (fault.notation, fault.action));
        self.resolved_mut().actions = ParsedActions(actions.collect());
    }
}

/// Returns the scripted faults of a scenario, including any edits of [`Scenario::faults`].
pub fn typed_faults(scenario: &Scenario) -> impl Iterator<Item = Fault> {
    let ParsedActions(parsed) = &scenario.resolved().actions;
    scenario.faults.iter().map(|spec| match parsed.get(&spec.text) {
        Some(action) if action.to_view() == spec.action => Fault::with_action(spec, action.clone()),
        _ => Fault::from_spec(spec),
    })
}

impl Fault {
    #[must_use]
    pub fn from_spec(spec: &FaultSpec) -> Self {
        Self::with_action(spec, Action::from_view(&spec.action))
    }

    fn with_action(spec: &FaultSpec, action: Action) -> Self {
        let notation = spec.text.clone();
        Self { when: spec.when.clone(), action, lasts: spec.lasts, notation, line: spec.line }
    }

    #[must_use]
    pub fn to_spec(&self) -> FaultSpec {
        FaultSpec {
            when: self.when.clone(),
            action: self.action.to_view(),
            lasts: self.lasts,
            text: self.notation.clone(),
            line: self.line,
        }
    }
}

impl Action {
    #[must_use]
    pub fn from_view(view: &FaultAction) -> Self {
        let (targets, peers) = view.sides().unwrap_or((view.victims(), &[]));
        let side = |side: &[Target]| side.iter().map(Selector::from_view).collect();
        Effect::from_view(view).between(side(targets), side(peers))
    }

    #[must_use]
    pub fn to_view(&self) -> FaultAction {
        let side = |side: &[Selector]| side.iter().map(Selector::to_view).collect();
        self.effect.view(side(&self.targets), side(&self.peers))
    }
}

impl Selector {
    fn from_view(target: &Target) -> Self {
        match target {
            Target::Process(process) => Self::Process(*process),
            Target::Role(role) => match role.external_group() {
                Some(group) => Self::ExternalMembers(group.clone()),
                None => Self::Role(role.clone()),
            },
        }
    }

    fn to_view(&self) -> Target {
        match self {
            Self::Process(process) => Target::Process(*process),
            Self::Role(role) => Target::Role(role.clone()),
            // The public API documents this meaning of an empty topic name.
            Self::ExternalMembers(group) => {
                Target::Role(Role::Owner(group.clone(), String::new(), PartitionIndex(0)))
            }
        }
    }
}

impl Effect {
    fn from_view(view: &FaultAction) -> Self {
        match view.clone() {
            FaultAction::Crash { kind: CrashKind::Process, .. } => Self::Crash,
            FaultAction::Crash { kind: CrashKind::Power, .. } => Self::PowerOff,
            FaultAction::Crash { kind: CrashKind::DiskReplaced, .. } => Self::ReplaceDisk,
            FaultAction::ShutDown { .. } => Self::ShutDown,
            FaultAction::RollingRestart { between, .. } => Self::RollingRestart { between },
            FaultAction::Restart { .. } => Self::Restart,
            FaultAction::Pause { .. } => Self::Pause,
            FaultAction::Disk { fault, file, times, stall, .. } => {
                let stall = (fault == DiskFault::Stalled).then_some(stall);
                Self::Disk { failure: fault, file, stall, times, capacity: None }
            }
            FaultAction::DiskCapacity { bytes, .. } => Self::Disk {
                failure: DiskFault::Full,
                file: None,
                stall: None,
                times: None,
                capacity: Some(Size { bytes }),
            },
            FaultAction::LoseFile { file, .. } => Self::LoseFile { file },
            FaultAction::Order(command) => Self::Admin { command },
            FaultAction::Cut { one_way, .. } => Self::Cut { one_way, flap: None },
            FaultAction::Flap { one_way, every, .. } => Self::Cut { one_way, flap: Some(every) },
            FaultAction::Loss { ppm, only, .. } => Self::Loss { rate: Rate { ppm }, only },
            FaultAction::Delay { by, only, .. } => Self::Delay { only, by, up_to: None },
            FaultAction::Jitter { least, most, only, .. } => {
                Self::Delay { only, by: least, up_to: Some(most) }
            }
            FaultAction::Duplicate { ppm, only, .. } => {
                Self::Duplicate { rate: Rate { ppm }, only }
            }
            FaultAction::ClockJump { by_us, .. } => {
                Self::ClockJump { by: ClockOffset { us: by_us } }
            }
            FaultAction::ClockDrift { ppm, .. } => Self::ClockDrift { ppm },
            FaultAction::Answer(response) => Self::Response { response },
            FaultAction::Security(fault) => match fault {
                SecurityFault::Revoke(acls) => Self::Revoke { acls },
                SecurityFault::ChangePassword(name) => Self::ChangePassword { user: User { name } },
                SecurityFault::RenewCertificates(holders) => Self::RenewCertificates { holders },
                SecurityFault::TokenOutage(name) => Self::TokenOutage { user: User { name } },
            },
            FaultAction::SwitchProtocol { .. } => Self::SwitchProtocol,
            FaultAction::Upgrade { between, release, .. } => {
                Self::RollingUpgrade { release, between }
            }
            FaultAction::ForgetConnections { idle, .. } => Self::ForgetConnections { idle },
            FaultAction::ResetConnections { .. } => Self::ResetConnections,
        }
    }
}

/// Returns the target of a kind of fault that accepts exactly one.
pub(super) fn single(mut targets: Vec<Target>) -> Target {
    targets.pop().expect("the fault has one target")
}
