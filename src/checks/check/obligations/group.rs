//! The obligations of a coordinator toward the members of one consumer group.
//!
//! A classic rebalance has a join phase and a sync phase. Each lasts at most as long as the longest
//! `max.poll.interval.ms` of the members, and a member that waits for a response has no session
//! timer. With the consumer protocol (KIP-848), each member has its own rebalance timeout, and the
//! coordinator can remove a member only if it can write to its log.

use super::monitor::{Duty, Scope, Target};
use super::requests::{Exchange, Renewal, Requester, SessionRequest, Stage};
use super::settings::Bounds;
use super::table::Obligation;
use tribunal_model::config::GroupTimings;
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{
    ApiKey, AssignmentFacts, GroupFact, GroupId, GroupKind, GroupState, InstanceId, LeaveReason,
    MemberFacts, MemberId,
};
use tribunal_model::ids::{Step, TopicId, TopicPartition};
use tribunal_model::sorted::SortedMap;
use tribunal_model::time::{Duration, Instant, Timestamp};

/// The time for which a new classic member may wait for its first generation (KAFKA-7610).
const NEW_MEMBER_TIMEOUT: Duration = Duration::from_secs(300);

/// The properties of a member that stay the same on every coordinator.
#[derive(Clone, Debug)]
pub(super) struct MemberProfile {
    /// The consumer that joined, or `None` if its settings are unknown.
    owner: Option<Requester>,
    instance: Option<InstanceId>,
    /// The session timeout, or `None` if the broker's applies (KIP-848).
    session: Option<Bounds>,
    rebalance: Bounds,
}

impl MemberProfile {
    const UNKNOWN: Self = Self {
        owner: None,
        instance: None,
        session: Some(Bounds::UNKNOWN),
        rebalance: Bounds::UNKNOWN,
    };

    pub(super) fn new(
        scope: &Scope<'_>,
        member: &MemberFacts,
        request: Option<&SessionRequest>,
    ) -> Self {
        let instance = member.instance.clone();
        let consumer = request.and_then(|it| scope.settings.consumers.get(&it.sender.process));
        let Some((request, consumer)) = request.zip(consumer) else {
            return Self { instance, ..Self::UNKNOWN };
        };
        Self {
            owner: Some(request.sender),
            instance,
            session: (request.api == ApiKey::JoinGroup)
                .then(|| Bounds::exactly(consumer.config.session_timeout)),
            rebalance: Bounds::exactly(consumer.config.max_poll_interval),
        }
    }

    fn session(&self, scope: &Scope<'_>, group: &str) -> Bounds {
        let [key, ..] = GroupTimings::KEYS;
        self.session.unwrap_or_else(|| {
            scope.dynamic().bounds(Some(group), key, scope.config().group_consumer_session_timeout)
        })
    }
}

#[derive(Clone, Debug)]
struct MemberTimers {
    profile: MemberProfile,
    joined: Instant,
    session: Renewal,
    /// Whether the coordinator loaded the member as part of a KIP-848 group.
    is_loaded: bool,
    /// The delivery of the last JoinGroup or SyncGroup request that may be the member's.
    requested: Instant,
    /// The JoinGroup or SyncGroup request with which the member is known to be waiting.
    waiting: Option<Step>,
    may_have_synced: bool,
    has_synced: bool,
    owned: Vec<TopicPartition>,
    /// The target assignment and the time since which it has been known (KIP-848).
    target: Option<(Vec<TopicPartition>, Instant)>,
    /// The earliest time at which the member's own rebalance timer can have started (KIP-848).
    may_rebalance_since: Option<Instant>,
    /// A time since which the member's own rebalance timer has been running (KIP-848).
    rebalances_since: Option<Instant>,
}

impl MemberTimers {
    fn new(profile: MemberProfile, now: Instant) -> Self {
        Self {
            profile,
            joined: now,
            is_loaded: false,
            session: Renewal::at(now),
            requested: now,
            waiting: None,
            may_have_synced: true,
            has_synced: false,
            owned: Vec::new(),
            target: None,
            may_rebalance_since: Some(now),
            rebalances_since: None,
        }
    }

    /// Returns the session timeout. After a load, the group's timeout can apply even to a classic
    /// member, until that member renews its session (`GroupMetadataManager.onLoaded`).
    fn session_timeout(&self, scope: &Scope<'_>, group: &str) -> Bounds {
        let own = self.profile.session(scope, group);
        if !self.is_loaded || self.session.earliest > self.joined {
            return own;
        }
        let shared =
            MemberProfile { session: None, ..MemberProfile::UNKNOWN }.session(scope, group);
        Bounds { min: own.min.min(shared.min), max: own.max.max(shared.max) }
    }

    /// Returns the time of the target assignment, if it lacks a partition that the member holds.
    fn must_revoke_since(&self) -> Option<Instant> {
        let (target, since) = self.target.as_ref()?;
        self.owned.iter().any(|it| target.binary_search(it).is_err()).then_some(*since)
    }

    /// Applies a heartbeat that the coordinator has accepted.
    fn accept_heartbeat(&mut self, delivered: Instant, must_rejoin: bool, now: Instant) {
        self.session.earliest = self.session.earliest.max(delivered);
        let starts_timer = if self.profile.session.is_some() {
            must_rejoin && self.requested < delivered
        } else {
            self.must_revoke_since().is_some_and(|since| since <= delivered)
        };
        if starts_timer {
            self.rebalances_since.get_or_insert(now);
        }
    }
}

/// The join phase or the sync phase of a classic rebalance.
#[derive(Clone, Copy, Debug)]
struct Phase {
    since: Instant,
    timeout: Bounds,
    /// Whether `group.initial.rebalance.delay.ms` applies.
    is_initial: bool,
}

/// One coordinator's view of a group.
#[derive(Clone, Debug)]
pub(super) struct CoordinatedGroup {
    pub(super) id: GroupId,
    /// The partition of `__consumer_offsets` that stores the group.
    pub(super) log: TopicPartition,
    pub(super) kind: GroupKind,
    pub(super) state: GroupState,
    /// The earliest wall clock time at which a classic group can have become empty, if known.
    pub(super) emptied: Option<Timestamp>,
    /// The time of the last change of state, or `None` if the state was loaded.
    pub(super) changed: Option<Instant>,
    members: SortedMap<MemberId, MemberTimers>,
    /// The members by [`MemberProfile::owner`], so that a request does not visit a whole group.
    by_owner: SortedMap<Option<Requester>, Vec<MemberId>>,
    /// The member that was last known to be waiting with each request.
    waiters: SortedMap<Step, MemberId>,
    phase: Option<Phase>,
    last_join: Instant,
    /// The longest rebalance timeout that any member has had.
    longest_timeout: Duration,
    /// The member IDs that were issued but may not have been used (KIP-394), with their timeouts.
    issued: Vec<(Requester, Instant, Duration)>,
    /// Whether a member was removed without a replacement in the current state.
    has_lost_member: bool,
    /// Whether a member was rejected because of `group.max.size` in the current state.
    is_full: bool,
    /// The epoch and time of the last target assignment (KIP-848).
    assigned: Option<(i32, Instant)>,
}

impl CoordinatedGroup {
    pub(super) fn new(id: GroupId, log: TopicPartition) -> Self {
        Self {
            id,
            log,
            kind: GroupKind::Classic,
            state: GroupState::Empty,
            emptied: None,
            changed: Some(Instant::ZERO),
            members: SortedMap::new(),
            by_owner: SortedMap::new(),
            waiters: SortedMap::new(),
            phase: None,
            last_join: Instant::ZERO,
            longest_timeout: Duration::ZERO,
            issued: Vec::new(),
            has_lost_member: false,
            is_full: false,
            assigned: None,
        }
    }

    pub(super) fn load(
        &mut self,
        scope: &Scope<'_>,
        kind: GroupKind,
        state: GroupState,
        assignment: &AssignmentFacts,
        profile: impl Fn(&MemberId) -> Option<MemberProfile>,
    ) {
        *self = Self { kind, state, changed: None, ..Self::new(self.id.clone(), self.log) };
        for (id, owned) in &assignment.members {
            let mut member =
                MemberTimers::new(profile(id).unwrap_or(MemberProfile::UNKNOWN), scope.now);
            member.is_loaded = kind == GroupKind::Consumer;
            member.owned.clone_from(owned);
            self.longest_timeout = self.longest_timeout.max(member.profile.rebalance.max);
            self.insert(id, member);
        }
    }

    fn insert(&mut self, id: &MemberId, member: MemberTimers) {
        self.remove(id);
        self.by_owner.entry(member.profile.owner).or_default().push(id.clone());
        self.waiters.extend(member.waiting.map(|request| (request, id.clone())));
        self.members.insert(id.clone(), member);
    }

    fn remove(&mut self, id: &MemberId) -> Option<MemberTimers> {
        let member = self.members.remove(id)?;
        self.by_owner.get_mut(&member.profile.owner)?.retain(|other| other != id);
        Some(member)
    }

    pub(super) fn is_rebalancing(&self) -> bool {
        matches!(self.state, GroupState::PreparingRebalance | GroupState::CompletingRebalance)
    }

    /// Returns whether a member of the stable group has a partition of `topic`.
    pub(super) fn consumes(&self, topic: TopicId) -> bool {
        let mut owned = self.members.values().flat_map(|member| &member.owned);
        self.state == GroupState::Stable && owned.any(|partition| partition.topic == topic)
    }

    fn target(&self, member: &MemberId) -> Target {
        Target::Member(self.id.clone(), member.clone())
    }

    pub(super) fn add_member(
        &mut self,
        scope: &mut Scope<'_>,
        id: &MemberId,
        profile: MemberProfile,
        request: Option<&SessionRequest>,
    ) {
        if profile.instance.is_some() {
            let rival = self
                .members
                .iter()
                .find(|(other, it)| *other != id && it.profile.instance == profile.instance);
            let target = self.target(rival.map_or(id, |(rival, _)| rival));
            scope.require(Obligation::LateReplacement, target, rival.is_none());
        }
        if let Some(used) = self.issued.iter().position(|(to, ..)| Some(*to) == profile.owner) {
            self.issued.remove(used);
        }
        self.end_wait(scope.event.trail.origin);
        self.last_join = scope.now;
        self.longest_timeout = self.longest_timeout.max(profile.rebalance.max);
        let waiting =
            request.filter(|it| profile.owner.is_some() && !it.is_duplicated).map(|it| it.step);
        self.insert(id, MemberTimers { waiting, ..MemberTimers::new(profile, scope.now) });
    }

    fn end_wait(&mut self, request: Step) -> Option<&mut MemberTimers> {
        let id = self.waiters.remove(&request)?;
        let member = self.members.get_mut(&id).filter(|member| member.waiting == Some(request))?;
        member.waiting = None;
        Some(member)
    }

    pub(super) fn observe_request(
        &mut self,
        scope: &Scope<'_>,
        Exchange { request, stage }: &Exchange,
    ) {
        // A transactional commit is no heartbeat (`OffsetMetadataManager.commitTransactionalOffset`).
        if request.api == ApiKey::TxnOffsetCommit && !scope.settings.transactions_renew_sessions {
            return;
        }
        let is_rebalance = matches!(request.api, ApiKey::JoinGroup | ApiKey::SyncGroup);
        match *stage {
            Stage::Delivered => self.deliver(request, is_rebalance, scope.now),
            Stage::Responded(code) if is_rebalance => self.respond(scope, request, code),
            Stage::Responded(code @ (None | Some(ErrorCode::RebalanceInProgress)))
                if !request.is_commit() && !request.is_intercepted =>
            {
                let member = request.member.as_ref().and_then(|id| self.members.get_mut(id));
                if let Some((member, delivered)) = member.zip(request.delivered) {
                    member.accept_heartbeat(delivered, code.is_some(), scope.now);
                }
            }
            // The coordinator handles a transactional commit only after it has verified the
            // transaction (KIP-890).
            Stage::Responded(_) if request.api == ApiKey::TxnOffsetCommit => {
                self.deliver(request, false, scope.now);
            }
            Stage::Responded(_) => {}
        }
    }

    fn deliver(&mut self, request: &SessionRequest, is_rebalance: bool, now: Instant) {
        // Only the commits of a classic group count as heartbeats.
        if request.is_commit() && self.kind != GroupKind::Classic {
            return;
        }
        let owned_by = |owner| self.by_owner.get(&owner).map_or(&[][..], Vec::as_slice);
        let senders = owned_by(Some(request.sender));
        let is_attributable =
            is_rebalance && !request.is_duplicated && senders.len() + owned_by(None).len() == 1;
        for id in senders {
            let Some(member) = self.members.get_mut(id) else { continue };
            member.session.latest = now;
            if is_rebalance {
                self.waiters.extend(is_attributable.then(|| (request.step, id.clone())));
                member.requested = now;
                member.waiting = is_attributable.then_some(request.step);
                member.may_have_synced |= request.api == ApiKey::SyncGroup;
                member.rebalances_since = None;
            }
        }
    }

    fn respond(&mut self, scope: &Scope<'_>, request: &SessionRequest, code: Option<ErrorCode>) {
        if let Some(member) = self.end_wait(request.step).filter(|_| code.is_none()) {
            if request.api == ApiKey::SyncGroup {
                member.has_synced = true;
            } else {
                member.rebalances_since = Some(scope.now);
            }
        }
        self.is_full |= code == Some(ErrorCode::GroupMaxSizeReached);
        if code == Some(ErrorCode::MemberIdRequired)
            && let Some(consumer) = scope.settings.consumers.get(&request.sender.process)
        {
            self.issued.push((request.sender, scope.now, consumer.config.session_timeout));
        }
    }

    pub(super) fn observe(&mut self, scope: &mut Scope<'_>, fact: &GroupFact) {
        match fact {
            GroupFact::GroupStateChanged { kind, state, .. } => {
                self.change_state(scope, *kind, *state);
            }
            GroupFact::MemberLeft { member, why, .. } => self.remove_member(scope, member, *why),
            GroupFact::AssignmentDecided { assignment, .. } => self.assign(scope, assignment),
            GroupFact::MemberReconciled { member, owned, .. } => {
                let Some(member) = self.members.get_mut(member) else { return };
                member.owned.clone_from(owned);
                member.rebalances_since = None;
                if let Some((_, since)) = &mut member.target
                    && member.profile.session.is_none()
                {
                    *since = scope.now;
                    member.may_rebalance_since = member.must_revoke_since();
                }
            }
            GroupFact::GroupProtocolChanged { to, .. } => {
                self.kind = *to;
                self.phase = None;
                self.assigned = None;
                for member in self.members.values_mut() {
                    let session = Renewal { latest: scope.now, ..member.session };
                    let renewed = MemberTimers::new(member.profile.clone(), member.joined);
                    *member = MemberTimers { session, requested: scope.now, ..renewed };
                }
            }
            GroupFact::GroupDeleted { .. } => self.emptied = None,
            _ => {}
        }
    }

    fn assign(&mut self, scope: &mut Scope<'_>, assignment: &AssignmentFacts) {
        let is_classic =
            self.kind == GroupKind::Classic && self.state == GroupState::CompletingRebalance;
        for (id, partitions) in &assignment.members {
            let Some(member) = self.members.get_mut(id) else { continue };
            if is_classic {
                member.owned.clone_from(partitions);
            } else {
                member.target = Some((partitions.clone(), scope.now));
                member.may_rebalance_since =
                    member.may_rebalance_since.or(member.must_revoke_since());
            }
        }
        // The default interval depends on the release.
        if self.kind == GroupKind::Consumer
            && let Some((epoch, since)) = self.assigned.replace((assignment.epoch, scope.now))
            && epoch < assignment.epoch
            && scope.has_one_release()
        {
            let [.., key] = GroupTimings::KEYS;
            let initial = scope.config().group_consumer_assignment_interval;
            let default =
                scope.dynamic().bounds(None, "group.consumer.assignment.interval.ms", initial);
            let interval = scope.dynamic().bounds(Some(&self.id), key, default.min);
            scope.require_elapsed_on_wall(
                Obligation::EarlyAssignment,
                Target::Group(self.id.clone()),
                since,
                interval.min,
            );
        }
    }

    fn change_state(&mut self, scope: &mut Scope<'_>, kind: GroupKind, state: GroupState) {
        let now = scope.now;
        if state == GroupState::CompletingRebalance {
            self.complete_join(scope);
            self.waiters = SortedMap::new();
        }
        let waits_since = self.changed.filter(|_| self.is_rebalancing());
        for member in self.members.values_mut() {
            // The coordinator restarts the session timer when it responds to a waiting member.
            if waits_since.is_some_and(|since| member.requested >= since) {
                member.session.latest = now;
            }
            match state {
                GroupState::PreparingRebalance if member.requested < now => member.waiting = None,
                GroupState::CompletingRebalance => {
                    member.session = Renewal::at(now);
                    member.requested = Instant::ZERO;
                    member.waiting = None;
                    member.may_have_synced = member.profile.owner.is_none();
                }
                _ => {}
            }
            member.has_synced &= state == GroupState::Stable;
        }
        let is_initial = self.state == GroupState::Empty
            && scope.config().group_initial_rebalance_delay > Duration::ZERO;
        self.kind = kind;
        self.state = state;
        self.changed = Some(now);
        self.has_lost_member = false;
        self.is_full = false;
        self.emptied =
            (kind == GroupKind::Classic && state == GroupState::Empty).then(|| scope.min_wall());
        self.assigned.take_if(|_| kind != GroupKind::Consumer || state == GroupState::Empty);
        if self.is_rebalancing() {
            let timeouts = self.members.values().map(|member| member.profile.rebalance);
            let timeout = timeouts.fold(Bounds::exactly(Duration::ZERO), Bounds::longer);
            self.phase = Some(Phase { since: now, timeout, is_initial });
        } else if state != GroupState::Stable || kind != GroupKind::Classic {
            // The sync phase continues in a stable group until every member has synced.
            self.phase = None;
        }
    }

    fn complete_join(&mut self, scope: &mut Scope<'_>) {
        // Kafka ends the initial delay early when a member or an unused member ID times out.
        if let Some(phase) = self.phase.filter(|phase| phase.is_initial)
            && !self.has_lost_member
            && self.issued.is_empty()
            && self.longest_timeout < Duration::MAX
        {
            let delay = scope.config().group_initial_rebalance_delay;
            // Every new member extends the delay, up to the rebalance timeout (KIP-134). The
            // replacement of a static member does not.
            let dynamic = self.members.values().filter(|member| member.profile.instance.is_none());
            let joined = dynamic.map(|member| member.joined).max().unwrap_or(phase.since);
            let extended = scope.clocks().elapsed(scope.process, phase.since, joined).plus(delay);
            let required = extended.min(phase.timeout.min).max(delay);
            scope.require_elapsed(
                Obligation::EarlyFirstGeneration,
                Target::Group(self.id.clone()),
                phase.since,
                required,
            );
        }
        self.issued.retain(|(_, since, timeout)| !scope.has_expired(*since, *timeout));
    }

    fn remove_member(&mut self, scope: &mut Scope<'_>, id: &MemberId, reason: LeaveReason) {
        self.has_lost_member |= reason != LeaveReason::Replaced;
        let Some(member) = self.remove(id).filter(|it| it.profile.owner.is_some()) else {
            return;
        };
        let is_waiting = self.is_rebalancing() && member.waiting.is_some();
        let target = self.target(id);
        match reason {
            LeaveReason::SessionExpired if is_waiting => {
                scope.require_elapsed(
                    Obligation::EarlySessionExpiry,
                    target,
                    member.joined,
                    NEW_MEMBER_TIMEOUT,
                );
            }
            LeaveReason::SessionExpired => {
                let mut timeout = member.session_timeout(scope, &self.id).min;
                if self.state == GroupState::PreparingRebalance {
                    timeout = timeout.min(NEW_MEMBER_TIMEOUT);
                }
                scope.require_elapsed(
                    Obligation::EarlySessionExpiry,
                    target,
                    member.session.earliest,
                    timeout,
                );
            }
            LeaveReason::RebalanceTimedOut if self.kind == GroupKind::Classic => {
                // A static member that misses the join phase stays until its session expires.
                let is_exempt = self.state == GroupState::PreparingRebalance
                    && member.profile.instance.is_some();
                let obligation = Obligation::EarlyRebalanceTimeout;
                match self.phase.filter(|_| !is_waiting && !member.has_synced && !is_exempt) {
                    Some(phase) => {
                        // The first join phase ends with the initial delay, without the members whose requests
                        // a failed upgrade has rejected.
                        let timeout = if phase.is_initial {
                            scope.config().group_initial_rebalance_delay
                        } else {
                            phase.timeout.min
                        };
                        scope.require_elapsed(obligation, target, phase.since, timeout);
                    }
                    None => scope.require(obligation, target, false),
                }
            }
            LeaveReason::RebalanceTimedOut => {
                let since = member.may_rebalance_since.unwrap_or(scope.now);
                scope.require_elapsed(
                    Obligation::EarlyRebalanceTimeout,
                    target,
                    since,
                    member.profile.rebalance.min,
                );
            }
            _ => {}
        }
    }

    pub(super) fn scan(&self, scope: &mut Scope<'_>, has_unknown_joins: bool) {
        let is_classic = self.kind == GroupKind::Classic;
        for (id, member) in &self.members {
            let may_be_waiting = self.is_rebalancing() && Some(member.requested) >= self.changed;
            let renewed = member.session.latest;
            if !may_be_waiting
                && scope.has_expired(renewed, member.session_timeout(scope, &self.id).max)
            {
                self.owe_removal(scope, Obligation::LateSessionExpiry, id, renewed);
            }
            if let Some(since) = member.rebalances_since.filter(|_| !is_classic)
                && scope.has_expired(since, member.profile.rebalance.max)
            {
                self.owe_removal(scope, Obligation::LateRevocationTimeout, id, since);
            }
            if let Some(phase) = self.phase.filter(|_| self.state != GroupState::PreparingRebalance)
                && !member.may_have_synced
                && scope.has_expired(phase.since, phase.timeout.max)
            {
                self.owe_removal(scope, Obligation::LateSyncTimeout, id, phase.since);
            }
        }
        if let Some(phase) = self.phase.filter(|_| self.state == GroupState::PreparingRebalance) {
            self.scan_join(scope, phase, has_unknown_joins);
        } else if is_classic && self.has_lost_member && self.state != GroupState::Empty {
            scope.owe(Obligation::LateRebalance, Target::Group(self.id.clone()), Duty::NOW);
        }
    }

    fn owe_removal(
        &self,
        scope: &mut Scope<'_>,
        obligation: Obligation,
        member: &MemberId,
        since: Instant,
    ) {
        if self.kind == GroupKind::Classic {
            scope.owe(obligation, self.target(member), Duty::NOW.version(since.0));
        } else if let Some(version) = scope.writable_version(self.log) {
            // The coordinator retries a removal that it could not write.
            let duty = Duty::within(scope.config().group_consumer_heartbeat_interval);
            scope.owe(obligation, self.target(member), duty.version(since.0.wrapping_add(version)));
        }
    }

    fn scan_join(&self, scope: &mut Scope<'_>, phase: Phase, has_unknown_joins: bool) {
        let target = || Target::Group(self.id.clone());
        if phase.is_initial {
            let delay = scope.config().group_initial_rebalance_delay;
            if scope.has_expired(self.last_join, delay) {
                let duty = Duty::NOW.followed_by(delay).version(self.last_join.0);
                scope.owe(Obligation::LateFirstGeneration, target(), duty);
            }
            return;
        }
        if !has_unknown_joins
            && !self.is_full
            && self.members.values().all(|member| member.waiting.is_some())
            && self.issued.iter().all(|(_, since, timeout)| scope.has_expired(*since, *timeout))
        {
            scope.owe(Obligation::LateGeneration, target(), Duty::NOW.version(phase.since.0));
        }
        // If only static members remain and none has rejoined, the timer starts again.
        let completable = self.members.values().filter_map(|member| {
            let is_dynamic = member.profile.owner.is_some() && member.profile.instance.is_none();
            if is_dynamic { Some(member.joined) } else { member.waiting.map(|_| member.requested) }
        });
        if let Some(since) = completable.min()
            && scope.has_expired(phase.since, phase.timeout.max)
            && (scope.clocks().elapsed(scope.process, phase.since, since) < phase.timeout.min
                || scope.has_expired(since, self.longest_timeout))
        {
            scope.owe(Obligation::LateJoinTimeout, target(), Duty::NOW.version(phase.since.0));
        }
    }

    pub(super) fn skip_idle(&mut self, length: Duration) {
        for member in self.members.values_mut() {
            member.session.latest = member.session.latest.plus(length);
        }
    }
}
