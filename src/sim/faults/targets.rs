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
use tribunal_scenario::{FaultAction, Role, Target};

/// The simulation state needed to resolve fault targets at one instant.
#[doc(hidden)]
pub struct TargetResolver<'w> {
    pub(crate) setup: &'w Setup,
    pub(crate) roles: &'w Roles,
}

impl TargetResolver<'_> {
    /// Returns `true` if a fault's targets currently match no process.
    #[doc(hidden)]
    pub fn has_no_target(&self, action: &FaultAction) -> bool {
        let is_for_links = self.link_fault(FaultIndex(0), action).is_some();
        !is_for_links
            && !matches!(
                action,
                FaultAction::Order(_) | FaultAction::Answer(_) | FaultAction::Security(_)
            )
            && self.resolve_all(action.victims()).is_empty()
    }

    /// Returns whether a producer has used a transactional ID.
    #[doc(hidden)]
    pub fn is_transactional_id(&self, id: &str) -> bool {
        self.roles.has_transactional_id(id)
    }

    /// Returns the processes that currently match each of a fault's targets, in file order. For a
    /// link fault, the `from` targets come before the `to` targets.
    #[doc(hidden)]
    pub fn matched_by(&self, action: &FaultAction) -> Vec<Vec<ProcessId>> {
        let (targets, others) = action.sides().unwrap_or((action.victims(), &[]));
        let ids = |target| {
            self.resolve_all(std::slice::from_ref(target))
                .into_iter()
                .map(|index| self.setup.id(index))
                .collect()
        };
        targets.iter().chain(others).map(ids).collect()
    }

    /// Returns a process that currently matches both ends of a link fault. A process can match both
    /// ends if one end is specified as a role.
    #[doc(hidden)]
    pub fn on_both_sides(&self, action: &FaultAction) -> Option<ProcessId> {
        // Servers send some kinds of message to each other, so a fault for one API can have the
        // same servers on both sides.
        let (from, to) = action.sides().filter(|_| {
            self.link_fault(FaultIndex(0), action).is_some_and(|link| link.filter.is_none())
        })?;
        let to = self.resolve_all(to);
        self.resolve_all(from)
            .into_iter()
            .find(|index| to.contains(index))
            .map(|index| self.setup.id(index))
    }

    /// Builds the link fault for an action. Returns `None` if the action does not affect links or
    /// if either end of the link matches no process.
    pub(crate) fn link_fault(&self, fault: FaultIndex, action: &FaultAction) -> Option<LinkFault> {
        let (from, to, is_bidirectional, effect, filter) = match action {
            FaultAction::Cut { from, to, one_way } => {
                (from, to, !one_way, LinkEffect::Partition, None)
            }
            FaultAction::Loss { from, to, ppm, only: filter } => {
                (from, to, false, LinkEffect::Loss(*ppm), *filter)
            }
            FaultAction::Flap { from, to, one_way, .. } => {
                (from, to, !one_way, LinkEffect::Partition, None)
            }
            FaultAction::Delay { from, to, by, only: filter } => {
                (from, to, false, LinkEffect::Delay(*by, Duration::ZERO), *filter)
            }
            FaultAction::Jitter { from, to, least: min, most: max, only: filter } => (
                from,
                to,
                false,
                LinkEffect::Delay(*min, Duration(max.0.saturating_sub(min.0))),
                *filter,
            ),
            FaultAction::Duplicate { from, to, ppm, only: filter } => {
                (from, to, false, LinkEffect::Duplicate(*ppm), *filter)
            }
            FaultAction::ForgetConnections { from, to, idle } => {
                (from, to, true, LinkEffect::Forget(*idle), None)
            }
            FaultAction::ResetConnections { from, to } => (from, to, true, LinkEffect::Reset, None),
            _ => return None,
        };
        let (from, to) = (self.resolve_all(from), self.resolve_all(to));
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
    pub(crate) fn resolve_all(&self, targets: &[Target]) -> Vec<ProcessIndex> {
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

    fn resolve(&self, target: &Target) -> Vec<ProcessIndex> {
        let broker = |id| self.setup.index_of(ProcessId::Broker(id));
        let server = |id: ProcessId| self.setup.index_of(id);
        match target {
            Target::Process(id) => vec![self.setup.index_of(*id)],
            Target::Role(Role::Leader(topic, partition)) => {
                self.roles.leader(topic, *partition).into_iter().map(broker).collect()
            }
            Target::Role(Role::Follower(topic, partition)) => {
                self.roles.follower(topic, *partition).into_iter().map(broker).collect()
            }
            Target::Role(Role::Followers(topic, partition)) => {
                self.roles.followers(topic, *partition).into_iter().map(broker).collect()
            }
            Target::Role(Role::Controller) => {
                self.roles.controller().into_iter().map(server).collect()
            }
            Target::Role(Role::Controllers) => {
                self.setup.controllers.iter().copied().map(server).collect()
            }
            Target::Role(Role::VotersButLeader) => {
                let leader = self.roles.controller();
                let voters = self
                    .roles
                    .voters()
                    .iter()
                    .map(|key| key.voter)
                    .filter(|voter| Some(*voter) != leader);
                voters.map(server).collect()
            }
            Target::Role(Role::Rack(rack)) => self.setup.servers_in(rack),
            Target::Role(Role::Coordinator(group)) => {
                self.roles.coordinator(group).into_iter().map(broker).collect()
            }
            Target::Role(Role::TransactionCoordinator(id)) => {
                self.roles.transaction_coordinator(id).into_iter().map(broker).collect()
            }
            Target::Role(role @ Role::Owner(group, ..)) if role.external_group().is_some() => {
                self.roles.external_members(group).map(server).collect()
            }
            Target::Role(Role::Owner(group, topic, partition)) => {
                self.roles.owner(group, topic, *partition).into_iter().map(server).collect()
            }
            Target::Role(Role::Clients(processes) | Role::Region(processes)) => {
                processes.iter().copied().map(server).collect()
            }
        }
    }
}
