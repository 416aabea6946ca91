//! Routes the events of group coordinators to their groups.
//!
//! Each coordinator has its own view of a group, because a former coordinator keeps its timers
//! until it learns of its successor. A new coordinator restarts every timer.

use super::group::{CoordinatedGroup, MemberProfile};
use super::monitor::Scope;
use super::offsets::OffsetRetention;
use super::requests::{Exchange, Requests};
use tribunal_model::event::{ApiKey, BatchFacts, GroupFact, GroupId, MemberId, OFFSETS_TOPIC};
use tribunal_model::ids::{ProcessId, TopicPartition};
use tribunal_model::sorted::SortedMap;
use tribunal_model::time::Duration;

#[derive(Clone, Debug, Default)]
pub(super) struct GroupTimeouts {
    groups: SortedMap<(ProcessId, GroupId), CoordinatedGroup>,
    profiles: SortedMap<(GroupId, MemberId), MemberProfile>,
    offsets: OffsetRetention,
    /// Whether a service or an external client has sent JoinGroup, for an unknown group.
    has_unknown_joins: bool,
}

impl GroupTimeouts {
    pub(super) fn observe(&mut self, scope: &mut Scope<'_>, fact: &GroupFact, requests: &Requests) {
        let process = scope.process;
        if let GroupFact::CoordinatorUnloaded { partition }
        | GroupFact::CoordinatorLoaded { partition, .. } = fact
        {
            self.groups.retain(|(coordinator, _), group| {
                *coordinator != process || group.log != *partition
            });
            self.offsets.change_coordinator(scope, *partition);
        }
        let Some(id) = fact.group() else { return };
        let Some(group) = coordinated(&mut self.groups, scope, id) else { return };
        let request = requests.get(scope.event.trail.origin);
        match fact {
            GroupFact::MemberJoined { member, .. } => {
                let profile = MemberProfile::new(scope, member, request);
                self.profiles.insert((id.clone(), member.member.clone()), profile.clone());
                group.add_member(scope, &member.member, profile, request);
            }
            GroupFact::GroupLoaded { kind, state, members, .. } => {
                group.load(scope, *kind, *state, members, |member| {
                    self.profiles.get(&(id.clone(), member.clone())).cloned()
                });
            }
            _ => {
                group.observe(scope, fact);
                self.offsets.observe(scope, fact, group, request);
            }
        }
    }

    pub(super) fn observe_request(&mut self, scope: &mut Scope<'_>, exchange: &Exchange) {
        let is_join = exchange.request.api == ApiKey::JoinGroup;
        let consumer = scope.settings.consumers.get(&exchange.request.sender.process);
        let Some(id) = consumer.and_then(|consumer| consumer.group.as_ref()) else {
            self.has_unknown_joins |= is_join;
            return;
        };
        // The coordinator issues a member ID before the group has its first event.
        let group = if is_join {
            coordinated(&mut self.groups, scope, id)
        } else {
            self.groups.get_mut(&(scope.process, id.clone()))
        };
        if let Some(group) = group {
            group.observe_request(scope, exchange);
        }
    }

    pub(super) fn observe_append(
        &mut self,
        scope: &Scope<'_>,
        partition: TopicPartition,
        batch: &BatchFacts,
    ) {
        if batch.records.first().is_some_and(|record| record.is_tombstone) {
            for ((coordinator, _), group) in &self.groups {
                if group.log == partition && *coordinator == scope.process {
                    self.offsets.observe_tombstones(scope, group);
                }
            }
        }
    }

    pub(super) fn scan(&self, scope: &mut Scope<'_>) -> usize {
        for ((coordinator, _), group) in &self.groups {
            scope.process = *coordinator;
            group.scan(scope, self.has_unknown_joins);
            self.offsets.scan(scope, group);
        }
        self.groups.len()
    }

    pub(super) fn skip_idle(&mut self, scope: &Scope<'_>, length: Duration) {
        for group in self.groups.values_mut() {
            group.skip_idle(length);
        }
        self.offsets.skip_idle(scope, length);
    }

    pub(super) fn end_process(&mut self, process: ProcessId) {
        self.groups.retain(|(coordinator, _), _| *coordinator != process);
        self.offsets.end_process(process);
    }
}

/// Returns the current process's view of a group, or `None` if `__consumer_offsets` does not exist.
fn coordinated<'a>(
    groups: &'a mut SortedMap<(ProcessId, GroupId), CoordinatedGroup>,
    scope: &Scope<'_>,
    id: &GroupId,
) -> Option<&'a mut CoordinatedGroup> {
    let key = (scope.process, id.clone());
    if !groups.contains_key(&key) {
        let log = scope.shared.coordinator_log(OFFSETS_TOPIC, id)?;
        groups.insert(key.clone(), CoordinatedGroup::new(id.clone(), log));
    }
    groups.get_mut(&key)
}
