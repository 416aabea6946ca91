//! Resolves the targets of faults to processes.
//!
//! Invariant: roles are resolved using the latest committed metadata and the latest quorum
//! election.

use super::links::{LinkEffect, LinkFault};
use crate::process::ProcessIndex;
use crate::roles::Roles;
use crate::setup::Setup;
use tribunal_model::event::FaultIndex;
use tribunal_model::ids::ProcessId;
use tribunal_model::time::Duration;
use tribunal_scenario::Role;
use tribunal_scenario::internal::{Action, Effect, Selector};

/// The simulation state needed to resolve fault targets at one instant.
#[doc(hidden)]
pub struct TargetResolver<'w> {
    pub(crate) setup: &'w Setup,
    pub(crate) roles: &'w Roles,
}

impl TargetResolver<'_> {
    /// Returns `true` if a fault's targets currently match no process.
    #[doc(hidden)]
    pub fn has_no_target(&self, action: &Action) -> bool {
        !self.can_fire(action)
    }

    /// Returns whether each side of an action currently matches a process.
    pub(crate) fn can_fire(&self, action: &Action) -> bool {
        let is_matched = |side| !self.resolve_all(side).is_empty();
        if action.effect.kind().is_link() {
            is_matched(&action.targets) && is_matched(&action.peers)
        } else {
            !action.effect.needs_targets() || is_matched(&action.targets)
        }
    }

    /// Returns whether a producer has used a transactional ID.
    #[doc(hidden)]
    pub fn is_transactional_id(&self, id: &str) -> bool {
        self.roles.has_transactional_id(id)
    }

    /// Returns the processes that currently match each of a fault's targets, in file order. For a
    /// link fault, the `from` targets come before the `to` targets.
    #[doc(hidden)]
    pub fn matched_by(&self, action: &Action) -> Vec<Vec<ProcessId>> {
        let ids = |target| {
            self.resolve_all(std::slice::from_ref(target))
                .into_iter()
                .map(|index| self.setup.id(index))
                .collect()
        };
        action.selectors().map(ids).collect()
    }

    /// Returns a process that currently matches both ends of a link fault. A process can match both
    /// ends if one end is specified as a role.
    #[doc(hidden)]
    pub fn on_both_sides(&self, action: &Action) -> Option<ProcessId> {
        // Servers send some kinds of message to each other, so a fault for one API can have the
        // same servers on both sides.
        self.link_fault(FaultIndex(0), action).filter(|link| link.filter.is_none())?;
        let to = self.resolve_all(&action.peers);
        self.resolve_all(&action.targets)
            .into_iter()
            .find(|index| to.contains(index))
            .map(|index| self.setup.id(index))
    }

    /// Builds the link fault for an action. Returns `None` if the action does not affect links or
    /// if either end of the link matches no process.
    pub(crate) fn link_fault(&self, fault: FaultIndex, action: &Action) -> Option<LinkFault> {
        let (is_bidirectional, effect, filter) = match action.effect {
            Effect::Cut { one_way, .. } => (!one_way, LinkEffect::Partition, None),
            Effect::Loss { rate, only } => (false, LinkEffect::Loss(rate.ppm), only),
            Effect::Delay { only, by, up_to } => {
                let jitter = Duration(up_to.unwrap_or(by).0.saturating_sub(by.0));
                (false, LinkEffect::Delay(by, jitter), only)
            }
            Effect::Duplicate { rate, only } => (false, LinkEffect::Duplicate(rate.ppm), only),
            Effect::ForgetConnections { idle } => (true, LinkEffect::Forget(idle), None),
            Effect::ResetConnections => (true, LinkEffect::Reset, None),
            _ => return None,
        };
        let from = self.resolve_all(&action.targets);
        let to = self.resolve_all(&action.peers);
        if from.is_empty() || to.is_empty() {
            return None;
        }
        Some(LinkFault {
            fault,
            from: from.into_iter().collect(),
            to: to.into_iter().collect(),
            is_bidirectional,
            filter,
            effect,
        })
    }

    /// Returns the processes that match the targets, without duplicates.
    pub(crate) fn resolve_all(&self, targets: &[Selector]) -> Vec<ProcessIndex> {
        let mut indexes: Vec<ProcessIndex> = Vec::new();
        for index in targets.iter().flat_map(|target| self.resolve(target)) {
            // Use a list rather than a set, because faults must be applied to processes in file
            // order.
            if !indexes.contains(&index) {
                indexes.push(index);
            }
        }
        indexes
    }

    fn resolve(&self, target: &Selector) -> Vec<ProcessIndex> {
        let broker = |id| self.setup.index_of(ProcessId::Broker(id));
        let server = |id: ProcessId| self.setup.index_of(id);
        match target {
            Selector::Process(id) => vec![self.setup.index_of(*id)],
            Selector::Role(Role::Leader(topic, partition)) => {
                self.roles.leader(topic, *partition).into_iter().map(broker).collect()
            }
            Selector::Role(Role::Follower(topic, partition)) => {
                self.roles.follower(topic, *partition).into_iter().map(broker).collect()
            }
            Selector::Role(Role::Followers(topic, partition)) => {
                self.roles.followers(topic, *partition).into_iter().map(broker).collect()
            }
            Selector::Role(Role::Controller) => {
                self.roles.controller().into_iter().map(server).collect()
            }
            Selector::Role(Role::Controllers) => {
                self.setup.controllers.iter().copied().map(server).collect()
            }
            Selector::Role(Role::VotersButLeader) => {
                let leader = self.roles.controller();
                let voters = self
                    .roles
                    .voters()
                    .iter()
                    .map(|key| key.voter)
                    .filter(|voter| Some(*voter) != leader);
                voters.map(server).collect()
            }
            Selector::Role(Role::Rack(rack)) => self.setup.servers_in(rack),
            Selector::Role(Role::Coordinator(group)) => {
                self.roles.coordinator(group).into_iter().map(broker).collect()
            }
            Selector::Role(Role::TransactionCoordinator(id)) => {
                self.roles.transaction_coordinator(id).into_iter().map(broker).collect()
            }
            Selector::ExternalMembers(group) => {
                self.roles.external_members(group).map(server).collect()
            }
            Selector::Role(Role::Owner(group, topic, partition)) => {
                self.roles.owner(group, topic, *partition).into_iter().map(server).collect()
            }
            Selector::Role(Role::Clients(processes) | Role::Region(processes)) => {
                processes.iter().copied().map(server).collect()
            }
        }
    }
}
