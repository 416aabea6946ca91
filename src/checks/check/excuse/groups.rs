//! Excuses violations in consumer groups and share groups. The evidence must concern the same
//! group, partition and member.

use std::ops::Range;
use std::sync::Arc;

use super::{Case, Excuse, ExcuseReason, is_client};
use crate::check::group::convergence::NO_OWNER;
use crate::check::list::Shared;
use crate::check::violation::Particulars;
use crate::check::{KnownKafkaBug, LogPosition};
use tribunal_model::event::{
    ApiKey, AssignmentFacts, ClientFact, ControllerFact, Event, Fact, GroupFact, GroupId,
    GroupKind, GroupState, InstanceId, MemberId, NetworkFact, OFFSETS_TOPIC, PositionReason,
};
use tribunal_model::ids::{Offset, ProcessId, Step, TopicId, TopicPartition};
use tribunal_model::sorted::{SortedMap, SortedSet};
use tribunal_model::time::Duration;

/// How long group members that use the consumer protocol may keep reading a recreated topic, which
/// they identify by name. This grace period is long enough for the members' next heartbeats and the
/// offset commits that follow.
const RECREATED_TOPIC_GRACE: Duration = Duration::from_secs(10);

/// What has happened in a group since its latest assignment.
#[derive(Clone, Debug, Default)]
struct SinceAssignment {
    /// The steps of the latest assignment and of the one before it.
    assignments: [Option<Step>; 2],
    targets: Option<Arc<AssignmentFacts>>,
    /// The consumer that computed the latest assignment.
    leader: Option<ProcessId>,
    /// The static members that have rejoined while the group was Stable, which causes no rebalance.
    rejoined: SortedMap<InstanceId, Step>,
    downgraded: Option<Step>,
    /// The step at which the rebalance that follows a downgrade started.
    rebalancing: Option<Step>,
    /// The step at which another coordinator loaded the group during that rebalance.
    loaded: Option<Step>,
}

/// The offsets that a group reads again, with the step and the reason.
type Rewind = (Range<Offset>, Step, ExcuseReason);

/// An offset from a replaced coordinator, with the steps of the response and of its use.
type StalePosition = (Offset, [Step; 2]);

#[derive(Clone, Copy, Debug)]
struct StoredCommit {
    offset: Offset,
    /// The step at which the request was sent.
    sent: Step,
    coordinator: ProcessId,
    committed: Step,
}

#[derive(Clone, Debug)]
struct ForgottenRevocation {
    owner: MemberId,
    conversions: [Step; 2],
    /// The step at which another member first received the partition.
    reassigned: Option<Step>,
}

#[derive(Clone, Debug, Default)]
pub(super) struct GroupEvidence {
    groups: SortedMap<GroupId, SinceAssignment>,
    instances: SortedMap<MemberId, InstanceId>,
    /// The sender of each SyncGroup request.
    syncs: SortedMap<Step, ProcessId>,
    creations: SortedMap<TopicId, Step>,
    /// The step at which a topic grew to each number of partitions.
    expansions: SortedMap<(TopicId, u32), Step>,
    /// The members that owned a partition when its topic was deleted, or that received the
    /// partition afterward.
    owners_of_deleted: SortedMap<(GroupId, TopicPartition, MemberId), Step>,
    /// The step at which each consumer last completed a rebalance.
    joined: SortedMap<ProcessId, Step>,
    /// The consumers for which the coordinator has since accepted a JoinGroup request that was sent
    /// before that step.
    joined_late: SortedMap<ProcessId, Step>,
    /// The latest step at which each consumer lost control of its requests to the coordinator,
    /// which can then arrive at any time.
    abandoned_requests: SortedMap<ProcessId, Step>,
    /// The partitions that a late heartbeat took from each consumer, with the steps of the
    /// heartbeat and of the release.
    late_releases: SortedMap<(ProcessId, TopicPartition), [Step; 2]>,
    /// The partitions that a heartbeat released although its sender had taken them in the meantime.
    overlapping_releases: SortedMap<(ProcessId, TopicPartition), [Step; 2]>,
    /// The partitions that each consumer still had to revoke when its group was converted to the
    /// classic protocol and back, with the steps of both conversions.
    unrevoked: SortedMap<(ProcessId, TopicPartition), [Step; 2]>,
    /// The forgotten revocations in the coordinator's view, which includes crashed members.
    unreleased: SortedMap<(GroupId, TopicPartition), ForgottenRevocation>,
    /// The requests of clients that were retransmitted or delayed.
    late_requests: SortedSet<Step>,
    /// The commits of each group and partition since its offset was last deleted. Consecutive
    /// commits of the same offset share an entry.
    committed: SortedMap<(GroupId, TopicPartition), Vec<StoredCommit>>,
    rewinds: SortedMap<(GroupId, TopicPartition), Vec<Rewind>>,
    /// The consumers whose latest OffsetFetch response came from a replaced coordinator.
    stale_responses: SortedMap<ProcessId, Step>,
    stale_positions: SortedMap<(GroupId, TopicPartition), Vec<StalePosition>>,
}

impl GroupEvidence {
    pub(super) fn observe(&mut self, event: &Event, state: Shared<'_>) {
        let consumer = || state.groups.consumer(event.process);
        match &event.fact {
            Fact::Group(fact) => self.observe_coordinator(event, fact, state),
            Fact::Network(fact) => self.observe_network(event, fact, state),
            Fact::World(fact) if fact.is_end_of_process() => {
                self.abandoned_requests.insert(event.process, event.step);
            }
            Fact::Controller(ControllerFact::TopicDeleted { topic }) => {
                self.observe_deletion(event, *topic, state);
            }
            Fact::Controller(ControllerFact::TopicCreated { topic }) => {
                self.creations.entry(topic.id).or_insert(event.step);
            }
            Fact::Controller(ControllerFact::PartitionsAdded { topic, partitions }) => {
                self.expansions.insert((*topic, *partitions), event.step);
            }
            Fact::Client(ClientFact::GroupJoined { .. }) => {
                self.joined.insert(event.process, event.step);
                self.joined_late.remove(&event.process);
                self.unrevoked.retain(|(owner, _), _| *owner != event.process);
            }
            Fact::Client(ClientFact::PositionSet {
                partition,
                offset,
                why: PositionReason::Committed | PositionReason::NoCommit,
                ..
            }) => {
                if let Some((response, consumer)) =
                    self.stale_responses.get(&event.process).zip(consumer())
                {
                    let positions = self
                        .stale_positions
                        .entry((consumer.group.clone(), *partition))
                        .or_default();
                    positions.push((*offset, [*response, event.step]));
                }
            }
            _ => {}
        }
    }

    fn observe_network(&mut self, event: &Event, fact: &NetworkFact, state: Shared<'_>) {
        match fact {
            NetworkFact::MessageSent { to, message }
                if message.is_response && message.error.is_none() =>
            {
                let Some(consumer) = state.groups.consumer(*to) else { return };
                match message.api {
                    // The origin of a response is the step at which its request was sent.
                    ApiKey::JoinGroup
                        if self
                            .joined
                            .get(to)
                            .is_some_and(|joined| event.trail.origin < *joined) =>
                    {
                        self.joined_late.insert(*to, event.step);
                    }
                    ApiKey::OffsetFetch
                        if state.groups.is_coordinator(event.process, &consumer.group) =>
                    {
                        self.stale_responses.remove(to);
                    }
                    ApiKey::OffsetFetch => _ = self.stale_responses.insert(*to, event.step),
                    _ => {}
                }
            }
            NetworkFact::MessageSent { message, .. }
                if message.api == ApiKey::SyncGroup && !message.is_response =>
            {
                self.syncs.insert(event.step, event.process);
            }
            NetworkFact::ConnectionClosed { purpose, .. } if purpose.is_for_coordinator() => {
                self.abandoned_requests.insert(event.process, event.step);
            }
            NetworkFact::MessageDuplicated { .. } => {
                self.abandoned_requests.insert(event.process, event.step);
            }
            NetworkFact::MessageHeld { sent, .. } | NetworkFact::MessageDelayed { sent, .. }
                if is_client(event.process)
                    && state.guarantees.processing_of(event.process).is_some() =>
            {
                self.late_requests.insert(*sent);
            }
            _ => {}
        }
    }

    fn observe_coordinator(&mut self, event: &Event, fact: &GroupFact, state: Shared<'_>) {
        let Some(id) =
            fact.group().filter(|group| state.groups.is_coordinator(event.process, group))
        else {
            return;
        };
        if let GroupFact::GroupDeleted { .. } = fact {
            self.committed.retain(|(group, _), _| group != id);
        }
        let group = self.groups.entry(id.clone()).or_default();
        match fact {
            GroupFact::AssignmentDecided { .. } | GroupFact::GroupDeleted { .. } => {
                let [latest, _] = group.assignments;
                let targets = match fact {
                    GroupFact::AssignmentDecided { assignment, .. } => Some(Arc::clone(assignment)),
                    _ => None,
                };
                *group = SinceAssignment {
                    targets,
                    assignments: [Some(event.step), latest],
                    leader: self.syncs.get(&event.trail.origin).copied(),
                    ..SinceAssignment::default()
                };
            }
            GroupFact::MemberJoined { member, .. } => {
                let Some(instance) = &member.instance else { return };
                self.instances.insert(member.member.clone(), instance.clone());
                if state
                    .groups
                    .group(id)
                    .is_some_and(|observed| observed.state() == GroupState::Stable)
                {
                    group.rejoined.insert(instance.clone(), event.step);
                }
            }
            GroupFact::GroupProtocolChanged { to: GroupKind::Classic, .. } => {
                group.downgraded = Some(event.step);
            }
            GroupFact::GroupProtocolChanged { to: GroupKind::Consumer, .. } => {
                if let Some(downgraded) = group.downgraded {
                    self.observe_reconversion(id, [downgraded, event.step], state);
                }
            }
            GroupFact::GroupStateChanged { state: GroupState::PreparingRebalance, .. }
                if group.downgraded.is_some() =>
            {
                (group.rebalancing, group.loaded) = (Some(event.step), None);
            }
            GroupFact::GroupLoaded { .. } if group.rebalancing.is_some() => {
                group.loaded.get_or_insert(event.step);
            }
            GroupFact::MemberReconciled { member, owned, .. } => {
                self.observe_release(event, (id, member), owned, state);
                self.unreleased.retain(|(group, partition), revocation| {
                    if group == id && owned.contains(partition) {
                        revocation.reassigned.get_or_insert(event.step);
                    }
                    group != id || revocation.owner != *member
                });
                // The coordinator can assign a partition before it learns of the deletion.
                for partition in owned.iter().filter(|owned| {
                    state.ledger.partition(**owned).is_some_and(|ledger| ledger.is_deleted)
                }) {
                    self.owners_of_deleted
                        .entry((id.clone(), *partition, member.clone()))
                        .or_insert(event.step);
                }
            }
            GroupFact::OffsetExpired { partition, .. }
            | GroupFact::OffsetDeleted { partition, .. } => {
                let key = (id.clone(), *partition);
                self.committed.remove(&key);
                if let GroupFact::OffsetExpired { offset, .. } = fact {
                    let rewind = (Offset::ZERO..*offset, event.step, ExcuseReason::ExpiredOffset);
                    self.rewinds.entry(key).or_default().push(rewind);
                }
            }
            GroupFact::OffsetCommitted { partition, offset, .. } => {
                let sent = event.trail.origin;
                let commits = self.committed.entry((id.clone(), *partition)).or_default();
                let previous = commits.last().copied();
                commits.pop_if(|last| last.offset == *offset);
                commits.push(StoredCommit {
                    offset: *offset,
                    sent,
                    coordinator: event.process,
                    committed: event.step,
                });
                if let Some(StoredCommit { offset: before, sent: overtook, .. }) = previous
                    && *offset < before
                    && sent < overtook
                    && self.late_requests.contains(&sent)
                {
                    self.rewinds.entry((id.clone(), *partition)).or_default().push((
                        *offset..before,
                        event.step,
                        ExcuseReason::LateCommit,
                    ));
                }
            }
            _ => {}
        }
    }

    /// Notes the partitions that a member loses through a heartbeat from before it received them.
    /// Kafka accepts the member's previous epoch, and treats a partition that the heartbeat omits as
    /// revoked (`CurrentAssignmentBuilder.ownsRevokedPartitions`).
    fn observe_release(
        &mut self,
        event: &Event,
        (id, member): (&GroupId, &MemberId),
        kept: &[TopicPartition],
        state: Shared<'_>,
    ) {
        let Some((group, sent)) = state.groups.group(id).zip(event.trail.origin.to_option()) else {
            return;
        };
        for (process, consumer) in state.groups.consumers_with_id(id, member) {
            self.late_releases.retain(|(owner, it), _| *owner != process || !kept.contains(it));
            self.overlapping_releases.retain(|(owner, it), _| {
                *owner != process || consumer.owned.contains(it) && !kept.contains(it)
            });
            for partition in consumer.owned.iter().filter(|it| !kept.contains(it)) {
                let period = state.ownership.periods(id, *partition).last();
                if period.is_some_and(|it| it.consumer == process && it.assigned > sent) {
                    self.overlapping_releases.insert((process, *partition), [sent, event.step]);
                }
            }
            if self.abandoned_requests.get(&process).is_none_or(|abandoned| *abandoned < sent) {
                continue;
            }
            // A busy consumer applies an assignment only at its next poll, which can follow the release.
            for partition in state.ledger.data_partitions().map(|ledger| ledger.partition) {
                if !kept.contains(&partition) && group.owner(partition) == Some(member) {
                    self.late_releases.insert((process, partition), [sent, event.step]);
                }
            }
        }
    }

    /// Notes the revocations that two conversions forget. The first stores each member's target as
    /// its assignment (`ClassicGroup.fromConsumerGroup`), and the second assumes that the member
    /// owns nothing else (`ConsumerGroup.fromClassicGroup`).
    fn observe_reconversion(&mut self, id: &GroupId, steps: [Step; 2], state: Shared<'_>) {
        let Some(group) = state.groups.group(id) else { return };
        for (process, consumer) in state.groups.consumers_of(id) {
            for partition in
                consumer.owned.iter().filter(|it| group.owner(**it) != Some(&consumer.member))
            {
                self.unrevoked.insert((process, *partition), steps);
            }
        }
        let targets = self.groups.get(id).and_then(|since| since.targets.as_ref());
        for (member, partitions) in targets.iter().flat_map(|assignment| &assignment.members) {
            for partition in partitions {
                if let Some(owner) = group.owner(*partition).filter(|owner| *owner != member) {
                    let (owner, conversions) = (owner.clone(), steps);
                    let revocation = ForgottenRevocation { owner, conversions, reassigned: None };
                    self.unreleased.insert((id.clone(), *partition), revocation);
                }
            }
        }
    }

    /// Excuses the first assignment of a partition after its revocation was forgotten.
    pub(super) fn reassigned_after_reconversion(&self, case: Case<'_>) -> Option<Excuse> {
        let revocation =
            self.unreleased.get(&(case.subject.group.clone()?, case.subject.partition?))?;
        let step = case.event?.step;
        Excuse::citing(ExcuseReason::ReconvertedGroup, &revocation.conversions)
            .filter(|_| revocation.reassigned.is_none_or(|first| first == step))
    }

    /// Excuses a second owner of a partition whose revocation by `owner` was forgotten.
    pub(super) fn reconverted(&self, case: Case<'_>, owner: ProcessId) -> Option<Excuse> {
        let partition = case.subject.partition.filter(|_| case.detection.kind.0 == "two-owners")?;
        Excuse::citing(ExcuseReason::ReconvertedGroup, self.unrevoked.get(&(owner, partition))?)
    }

    /// Excuses a second owner of a partition that a late heartbeat of `owner` released.
    pub(super) fn late_heartbeat(&self, case: Case<'_>, owner: ProcessId) -> Option<Excuse> {
        let partition = case.subject.partition.filter(|_| case.detection.kind.0 == "two-owners")?;
        let periods = case.state.ownership.periods(case.subject.group.as_ref()?, partition);
        let assigned = periods.iter().rfind(|period| period.consumer == owner)?.assigned;
        let [sent, released] = *self.late_releases.get(&(owner, partition))?;
        Excuse::citing(ExcuseReason::LateHeartbeat, &[sent, assigned, released])
            .filter(|_| sent < assigned)
    }

    /// Excuses a second owner or a commit of a partition that `owner` took during a heartbeat.
    pub(super) fn retried_heartbeat(&self, case: Case<'_>, owner: ProcessId) -> Option<Excuse> {
        let steps = self.overlapping_releases.get(&(owner, case.subject.partition?))?;
        Excuse::citing(KnownKafkaBug::RetriedHeartbeat, steps)
    }

    fn observe_deletion(&mut self, event: &Event, topic: TopicId, state: Shared<'_>) {
        for partition in state
            .ledger
            .data_partitions()
            .map(|ledger| ledger.partition)
            .filter(|partition| partition.topic == topic)
        {
            for (id, group) in state.groups.all() {
                let consumers = state
                    .groups
                    .consumers_of(id)
                    .filter(|(_, consumer)| consumer.owned.contains(&partition));
                for member in
                    consumers.map(|(_, consumer)| &consumer.member).chain(group.owner(partition))
                {
                    self.owners_of_deleted
                        .entry((id.clone(), partition, member.clone()))
                        .or_insert(event.step);
                }
            }
        }
    }

    /// Excuses a current member that keeps a partition of a deleted topic shortly after the topic
    /// was recreated.
    fn owner_of_deleted(&self, case: Case<'_>, member: &MemberId) -> Option<Excuse> {
        let (id, partition, state, now) =
            (case.subject.group.as_ref()?, case.subject.partition?, case.state, case.event?.at);
        state
            .groups
            .group(id)
            .filter(|group| group.kind() == GroupKind::Consumer && group.has_member(member))?;
        // A member with stale metadata still uses the ID of the deleted topic.
        let name = state.names.topic(partition.topic);
        let mut recent = state
            .recreated_topics
            .iter()
            .filter(|(_, (at, _))| now.since(*at) < RECREATED_TOPIC_GRACE);
        let (_, (_, recreated)) = recent.find(|(topic, _)| state.names.topic(**topic) == name)?;
        let owned = state
            .deleted_namesakes(partition)
            .find_map(|old| self.owners_of_deleted.get(&(id.clone(), old, member.clone())))?;
        Excuse::citing(KnownKafkaBug::TwoOwners, &[*owned, *recreated])
    }

    pub(super) fn two_owners(&self, case: Case<'_>, other: ProcessId) -> Option<Excuse> {
        // The subject has no process if the violation is in a coordinator's assignment.
        let mut owners = [Some(other), case.subject.process]
            .into_iter()
            .flatten()
            .filter_map(|owner| case.state.groups.consumer(owner));
        owners.find_map(|owner| self.owner_of_deleted(case, &owner.member)).or_else(|| {
            let response = self
                .joined_late
                .get(&other)
                .filter(|_| matches!(case.detection.kind.0, "two-owners" | "ignored-claim"))?;
            Excuse::citing(KnownKafkaBug::LateJoin, &[*response])
        })
    }

    /// Excuses a commit that a member sent while it owned the partition, and that arrived after the
    /// member had stopped waiting for it. Under KIP-848, a member keeps its epoch while it has
    /// other partitions to revoke.
    pub(super) fn commit_by_former_owner(&self, case: Case<'_>) -> Option<Excuse> {
        let Fact::Group(GroupFact::OffsetCommitted { group, partition, member, epoch, .. }) =
            &case.event?.fact
        else {
            return None;
        };
        if let Some(excuse) = self.owner_of_deleted(case, member) {
            return Some(excuse);
        }
        case.state.groups.group(group).filter(|group| group.is_member_epoch(member, *epoch))?;
        let sent = case.event?.trail.origin;
        let mut periods = case.state.ownership.periods(group, *partition).iter();
        let period = periods.rfind(|period| period.member == *member && period.assigned < sent)?;
        if let Some(excuse) = self.retried_heartbeat(case, period.consumer) {
            return Some(excuse);
        }
        let revoked = period.ended.filter(|revoked| *revoked > sent)?;
        let abandoned =
            self.abandoned_requests.get(&period.consumer).filter(|abandoned| **abandoned > sent)?;
        Excuse::citing(KnownKafkaBug::CommitAfterHandover, &[sent, *abandoned, revoked])
    }

    /// Excuses a partition that the assignment of a classic group omits, if the rebalance that
    /// would have assigned it was lost.
    pub(super) fn unassigned(&self, case: Case<'_>) -> Option<Excuse> {
        let (id, partition) = (
            case.subject.group.as_ref().filter(|_| case.detection.kind == NO_OWNER)?,
            case.subject.partition?,
        );
        case.state
            .groups
            .group(id)
            .filter(|group| group.kind() == GroupKind::Classic && !group.is_assigned(partition))?;
        let group = self.groups.get(id)?;
        if let (Some(downgraded), Some(rebalancing), Some(loaded)) =
            (group.downgraded, group.rebalancing, group.loaded)
        {
            return Excuse::citing(
                KnownKafkaBug::LostDowngradeRebalance,
                &[downgraded, rebalancing, loaded],
            );
        }
        // The member that must revoke a partition also requests the second rebalance, unless it
        // restarts first.
        let [latest, previous] = group.assignments;
        let periods = case.state.ownership.periods(id, partition).iter();
        let mut recent = periods.filter(|period| period.ended.is_none() || period.ended > previous);
        let rejoined =
            recent.find_map(|period| group.rejoined.get(self.instances.get(&period.member)?))?;
        Excuse::citing(KnownKafkaBug::HalfAssigned, &[latest?, *rejoined])
            .filter(|_| case.state.idle_times.is_cooperative(id))
    }

    /// Excuses a new partition that was never assigned because the static group leader restarted
    /// before it noticed the partition. After a restart, the leader assumes that the assignment
    /// covers its current metadata (`ConsumerCoordinator.onLeaderElected`).
    pub(super) fn restarted_leader(&self, case: Case<'_>) -> Option<Excuse> {
        let id = case.subject.group.as_ref().filter(|_| case.detection.kind == NO_OWNER)?;
        let (partition, group) = (case.subject.partition?, self.groups.get(id)?);
        case.state
            .groups
            .group(id)
            .filter(|it| it.kind() == GroupKind::Classic && !it.is_assigned(partition))?;
        let larger = (partition.topic, partition.partition.0 + 1)..(partition.topic, u32::MAX);
        let [latest, _] = group.assignments;
        let created = self.creations.get(&partition.topic).filter(|it| Some(**it) > latest);
        let added = created.or(self.expansions.range(larger).next().map(|(_, step)| step))?;
        let leader = &case.state.groups.consumer(group.leader?)?.member;
        let rejoined = group.rejoined.get(self.instances.get(leader)?)?;
        // The leader refreshes its metadata between its JoinGroup and SyncGroup requests, so that
        // metadata can include a partition that was added after the leader had rejoined.
        let sync = self.syncs.range(*rejoined..).find(|(_, sender)| Some(**sender) == group.leader);
        if added > sync.map_or(rejoined, |(step, _)| step) {
            return None;
        }
        Excuse::citing(ExcuseReason::RestartedGroupLeader, &[*added, *rejoined])
            .filter(|_| case.state.ownership.periods(id, partition).is_empty())
    }

    /// Returns whether a consumer resumed below the latest commit that `__consumer_offsets` still
    /// contains. The loss of later commits does not explain such a position.
    pub(super) fn ignores_surviving_commit(&self, case: Case<'_>) -> bool {
        let resumed = match case.event.map(|event| &event.fact) {
            Some(Fact::Client(ClientFact::PositionSet {
                offset,
                why: PositionReason::Committed,
                ..
            })) => Some(*offset),
            _ => None,
        };
        resumed < self.lowest_surviving_offset(case)
    }

    fn lowest_surviving_offset(&self, case: Case<'_>) -> Option<Offset> {
        let group = case.subject.group.clone()?;
        let log = case.state.coordinator_log(OFFSETS_TOPIC, &group)?;
        let ledger = case.state.ledger.partition(log)?;
        let history = case.state.history.logs.partition(log)?;
        // The new coordinator may have compacted a commit in favor of one that it then lost.
        let leader = ledger.replica(ledger.newest_leader?.0)?;
        if (0..leader.end().0).any(|offset| leader.gaps.contains(Offset(offset))) {
            return None;
        }
        let mut lowest = Offset(u64::MAX);
        for commit in self.committed.get(&(group, case.subject.partition?))?.iter().rev() {
            lowest = lowest.min(commit.offset);
            // No event names the offset of the commit's record, but the record has survived if the
            // end of the coordinator's log at that time has.
            let last = history.log_end_at(commit.coordinator, commit.committed).previous()?;
            let record = history.record_at(commit.coordinator, last, commit.committed)?;
            let mut successors =
                history.leaderships.iter().filter(|it| it.since.step > commit.committed);
            if successors.all(|it| {
                let kept = history.record_at(it.leader, last, it.since.step);
                kept.is_some_and(|kept| kept.epoch == record.epoch)
            }) && ledger.committed_epoch(last) == Some(record.epoch)
            {
                return Some(lowest);
            }
        }
        None
    }

    /// Excuses one repetition of a record for each late commit or expiry that moved the group's
    /// offset backward over that record.
    pub(super) fn rewind(&self, case: Case<'_>, repetition: usize) -> Option<Excuse> {
        let position = case.subject.position()?;
        let rewinds = self.rewinds.get(&(case.subject.group.clone()?, position.partition))?;
        let covering = rewinds.iter().filter(|(offsets, ..)| offsets.contains(&position.offset));
        let (_, step, reason) = covering.skip(repetition - 1).last()?;
        Excuse::citing(*reason, &[*step])
    }

    /// Excuses one more output for `input` for each expired offset beyond that record.
    pub(super) fn expired_offset(
        &self,
        case: Case<'_>,
        input: LogPosition,
        repetition: usize,
    ) -> Option<Excuse> {
        let rewinds = self.rewinds.get(&(case.subject.group.clone()?, input.partition))?;
        let mut expiries = rewinds.iter().filter(|(offsets, _, reason)| {
            *reason == ExcuseReason::ExpiredOffset && offsets.contains(&input.offset)
        });
        let (_, step, reason) = expiries.nth(repetition - 1)?;
        Excuse::citing(*reason, &[*step])
    }

    /// Excuses one more output for `input` for each time that a replaced coordinator sent the group
    /// back to that record after the first output.
    pub(super) fn stale_offset(
        &self,
        case: Case<'_>,
        input: LogPosition,
        repetition: usize,
    ) -> Option<Excuse> {
        let positions =
            self.stale_positions.get(&(case.subject.group.clone()?, input.partition))?;
        let first_output = case.detection.earlier_step?;
        let (_, evidence) = positions
            .iter()
            .filter(|(offset, [_, rewound])| *offset <= input.offset && first_output < *rewound)
            .skip(repetition - 1)
            .last()?;
        Excuse::citing(KnownKafkaBug::StaleOffset, evidence)
    }
}

pub(super) fn inherited_position(case: Case<'_>) -> Option<Excuse> {
    let (_, recreated) = case.state.recreated_topics.get(&case.subject.partition?.topic)?;
    Excuse::citing(KnownKafkaBug::SkippedAtFirst, &[*recreated, case.event?.step])
}

/// Excuses a leader that has loaded a share partition whose state was discarded or has never been
/// stored.
pub(super) fn share_state(case: Case<'_>) -> Option<Excuse> {
    let Particulars::LoadedState = case.detection.particulars else { return None };
    let position = case.subject.position()?;
    let share_partition =
        case.state.shares.partition(case.subject.group.as_ref()?, position.partition)?;
    match case.detection.kind.0 {
        "reset-again" => Excuse::citing(
            ExcuseReason::RepeatedReset,
            &[share_partition.first_load?, case.event?.step],
        ),
        "skipped-record" => {
            Excuse::citing(KnownKafkaBug::LateShareInitialization, &[share_partition.lost_start?])
        }
        _ => match share_partition.discarded.get(&position.offset) {
            Some(step) => Excuse::citing(KnownKafkaBug::LateShareInitialization, &[*step]),
            None => Excuse::citing(
                KnownKafkaBug::StaleShareWrite,
                &[*share_partition.rewound.get(&position.offset)?],
            ),
        },
    }
}
