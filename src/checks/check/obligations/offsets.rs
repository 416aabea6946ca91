//! The obligations of a group coordinator to keep committed offsets and to expire them (KIP-211).
//!
//! The event of an expiry follows when its tombstone is committed, and a member may have joined by
//! then. Whether an offset may expire is therefore decided when the tombstone is appended.

use super::group::CoordinatedGroup;
use super::monitor::{Duty, Scope, Target};
use super::requests::SessionRequest;
use super::table::Obligation;
use tribunal_model::config::OffsetExpiry;
use tribunal_model::event::{GroupFact, GroupId, GroupKind, GroupState};
use tribunal_model::ids::{ProcessId, TopicPartition};
use tribunal_model::sorted::SortedMap;
use tribunal_model::time::{Duration, Instant, Timestamp};

#[derive(Clone, Debug, Default)]
pub(super) struct OffsetRetention {
    groups: SortedMap<GroupId, SortedMap<TopicPartition, RetainedOffset>>,
}

#[derive(Clone, Debug)]
struct RetainedOffset {
    /// The partition of `__consumer_offsets` that stores the offset.
    log: TopicPartition,
    /// The coordinator that committed the offset, until the group moves.
    coordinator: Option<ProcessId>,
    /// A lower bound of the commit's timestamp.
    earliest: Option<Timestamp>,
    /// The time of the commit's event, plus the idle time in which the commit was repeated.
    latest: Instant,
    is_from_member: bool,
    /// The coordinator that has appended tombstones, if the offset was protected every time.
    protected_on: Option<ProcessId>,
    may_expire: bool,
}

fn retention(scope: &Scope<'_>) -> Duration {
    Duration::from_secs(u64::from(scope.config().offsets_retention_minutes) * 60)
}

impl OffsetRetention {
    pub(super) fn observe(
        &mut self,
        scope: &mut Scope<'_>,
        fact: &GroupFact,
        group: &CoordinatedGroup,
        request: Option<&SessionRequest>,
    ) {
        match fact {
            GroupFact::OffsetCommitted { partition, member, .. } => {
                let offsets = self.groups.entry(group.id.clone()).or_default();
                let accepted =
                    request.and_then(|it| it.delivered).filter(|at| !scope.has_jumped(*at));
                let offset = RetainedOffset {
                    log: group.log,
                    coordinator: Some(scope.process),
                    earliest: accepted.map(|at| scope.min_wall().minus(scope.elapsed(at))),
                    latest: scope.now,
                    is_from_member: !member.is_empty(),
                    protected_on: None,
                    may_expire: offsets.get(partition).is_some_and(|offset| offset.may_expire),
                };
                offsets.insert(*partition, offset);
            }
            GroupFact::OffsetExpired { partition, .. }
            | GroupFact::OffsetDeleted { partition, .. } => {
                let offset = self.groups.get_mut(&group.id).and_then(|it| it.remove(partition));
                if let (Some(offset), GroupFact::OffsetExpired { .. }) = (offset, fact) {
                    let target = Target::CommittedOffset(group.id.clone(), *partition);
                    scope.require(
                        Obligation::EarlyOffsetExpiry,
                        target,
                        offset.protected_on != Some(scope.process),
                    );
                }
            }
            GroupFact::GroupDeleted { .. } => _ = self.groups.remove(&group.id),
            _ => {}
        }
    }

    pub(super) fn observe_tombstones(&mut self, scope: &Scope<'_>, group: &CoordinatedGroup) {
        let Some(offsets) = self.groups.get_mut(&group.id) else { return };
        let rule = scope.fixed_variant("offset-expiry").map(|variants| variants.offset_expiry);
        let is_recent = |since: Option<Timestamp>| {
            since.is_some_and(|it| it.plus(retention(scope)) > scope.max_wall())
        };
        for (partition, offset) in offsets.iter_mut() {
            let is_protected = match rule {
                None => false,
                Some(OffsetExpiry::PerCommit) => is_recent(offset.earliest),
                _ if group.is_rebalancing() || group.consumes(partition.topic) => true,
                _ if group.emptied.is_some() => is_recent(group.emptied),
                // A classic group that was loaded may have been empty since before the commit.
                _ if group.changed.is_none() && group.kind == GroupKind::Classic => {
                    offset.is_from_member && is_recent(offset.earliest)
                }
                _ => is_recent(offset.earliest),
            };
            offset.may_expire |= !is_protected;
            offset.protected_on = (!offset.may_expire).then_some(scope.process);
        }
    }

    pub(super) fn scan(&self, scope: &mut Scope<'_>, group: &CoordinatedGroup) {
        let Some(emptied) = group.changed.filter(|_| group.state == GroupState::Empty) else {
            return;
        };
        let retention =
            retention(scope).plus(scope.clocks().jumps(scope.process, Instant::ZERO).backward);
        for (partition, offset) in self.groups.get(&group.id).into_iter().flatten() {
            let since = offset.latest.max(emptied);
            if offset.coordinator == Some(scope.process)
                && scope.has_expired(since, retention)
                && scope.shared.ledger.partition(*partition).is_some_and(|it| !it.is_deleted)
                && let Some(version) = scope.committed_version(group.log)
            {
                let duty =
                    Duty::within(scope.config().offsets_retention_check_interval).version(version);
                scope.owe(
                    Obligation::LateOffsetExpiry,
                    Target::CommittedOffset(group.id.clone(), *partition),
                    duty,
                );
            }
        }
    }

    pub(super) fn change_coordinator(&mut self, scope: &Scope<'_>, log: TopicPartition) {
        // The next coordinator may load an older commit, or a later commit from a slower clock.
        let may_be_older = !scope.clocks().are_exact()
            || scope.shared.ledger.partition(log).is_none_or(|ledger| ledger.has_lost_committed);
        for offset in self.offsets().filter(|offset| offset.log == log) {
            offset.coordinator = None;
            offset.earliest.take_if(|_| may_be_older);
        }
    }

    /// Renews the offsets that a consumer would have committed again during skipped idle time.
    pub(super) fn skip_idle(&mut self, scope: &Scope<'_>, length: Duration) {
        for (group, offsets) in self.groups.iter_mut() {
            let is_committing = scope.settings.consumers.iter().any(|(process, consumer)| {
                consumer.group.as_ref() == Some(group) && scope.shared.liveness.is_running(*process)
            });
            for offset in offsets.values_mut().filter(|_| is_committing) {
                offset.latest = offset.latest.plus(length);
            }
        }
    }

    pub(super) fn end_process(&mut self, process: ProcessId) {
        for offset in self.offsets() {
            offset.coordinator.take_if(|coordinator| *coordinator == process);
        }
    }

    fn offsets(&mut self) -> impl Iterator<Item = &mut RetainedOffset> {
        self.groups.values_mut().flat_map(SortedMap::values_mut)
    }
}
