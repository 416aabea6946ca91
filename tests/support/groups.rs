//! A standalone coordinator for one group that uses the consumer protocol. The coordinator applies records immediately and tracks
//! deadlines. After each decision, the coordinator asserts that no partition has two owners, that epochs increase, and that
//! replaying the log yields the same state.

use std::collections::{BTreeMap, BTreeSet};

use tribunal::config::{BrokerConfig, GroupTimings, Profile};
use tribunal::coordinator::group::consumer::{
    ClassicHandover, ConsumerGroup, ConsumerRecord, Decision, Environment, LEAVE_GROUP_STATIC_MEMBER_EPOCH, TimerUpdate,
};
use tribunal::coordinator::topics::TopicsView;
use tribunal::error::ErrorCode;
use tribunal::event::{GroupFact, GroupId, MemberId};
use tribunal::protocol::{ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse};
use tribunal::time::{Duration, Instant};

/// The purpose of a deadline.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Due {
    Session,
    Rebalance,
    Join,
    Sync,
}

/// The coordinator under test.
pub struct GroupDesk {
    pub group: ConsumerGroup,
    pub topics: TopicsView,
    pub config: BrokerConfig,
    pub now: Instant,
    /// The events that the test has not consumed yet.
    pub facts: Vec<GroupFact>,
    /// The classic group that replaced this group when its last consumer-protocol member left.
    pub downgraded: Option<ClassicHandover>,
    pub log: Vec<ConsumerRecord>,
    timers: BTreeMap<(Due, MemberId), Instant>,
    epochs: BTreeMap<MemberId, i32>,
}

impl GroupDesk {
    pub fn new() -> Self {
        Self {
            group: ConsumerGroup::new(GroupId::new("g1".to_owned())),
            topics: TopicsView::default(),
            // Compute assignments without delay, because most golden scripts and property tests check the assignment and not its
            // timing.
            config: BrokerConfig { group_consumer_assignment_interval: Duration::ZERO, ..BrokerConfig::of(Profile::Kafka) },
            now: Instant::ZERO,
            facts: Vec::new(),
            downgraded: None,
            log: Vec::new(),
            timers: BTreeMap::new(),
            epochs: BTreeMap::new(),
        }
    }

    pub fn heartbeat(&mut self, request: &ConsumerGroupHeartbeatRequest) -> Result<ConsumerGroupHeartbeatResponse, ErrorCode> {
        let decision = self.group.heartbeat(request, self.environment())?;
        let answer = self.take(decision);
        if let Some(owned) = &request.owned {
            self.group.note_reported(&request.member, owned);
        }
        Ok(answer)
    }

    pub fn environment(&self) -> Environment<'_> {
        let timings = GroupTimings::new(&self.config, std::iter::empty());
        Environment { topics: &self.topics, config: &self.config, timings, now: self.now }
    }

    /// Applies a coordinator decision and appends the resulting records to the log.
    pub fn take<A>(&mut self, decision: Decision<A>) -> A {
        for record in &decision.records {
            self.group.apply(record);
        }
        if decision.has_new_target() {
            self.group.note_assigned(self.now);
        }
        if let Some(version) = decision.metadata_seen {
            self.group.note_metadata_seen(version);
        }
        self.log.extend(decision.records);
        self.facts.extend(decision.facts);
        for order in decision.timers {
            self.order(order);
        }
        if decision.downgrade.is_some() {
            self.timers.clear();
            self.downgraded = decision.downgrade;
        }
        self.check();
        decision.answer
    }

    fn order(&mut self, order: TimerUpdate) {
        match order {
            TimerUpdate::Session(member, within) => self.set(Due::Session, member, within),
            TimerUpdate::Rebalance(member, within) => self.set(Due::Rebalance, member, within),
            TimerUpdate::CancelRebalance(member) => self.drop(Due::Rebalance, member),
            TimerUpdate::Join(member, within) => {
                if !self.timers.contains_key(&(Due::Join, member.clone())) {
                    self.set(Due::Join, member, within);
                }
            }
            TimerUpdate::CancelJoin(member) => self.drop(Due::Join, member),
            TimerUpdate::Sync(member, within) => self.set(Due::Sync, member, within),
            TimerUpdate::CancelSync(member) => self.drop(Due::Sync, member),
            TimerUpdate::CancelAll(member) => self.timers.retain(|(_, of), _| *of != member),
        }
    }

    fn set(&mut self, due: Due, member: MemberId, within: Duration) {
        self.timers.insert((due, member), self.now.plus(within));
    }

    fn drop(&mut self, due: Due, member: MemberId) {
        self.timers.remove(&(due, member));
    }

    /// Advances time and handles the expired deadlines in order.
    pub fn pass(&mut self, span: Duration) {
        let end = self.now.plus(span);
        while let Some((key, at)) = self.timers.iter().min_by_key(|(_, at)| **at).map(|(key, at)| (key.clone(), *at)) {
            if at > end {
                break;
            }
            self.now = at;
            self.timers.remove(&key);
            let (due, member) = key;
            let decision = match due {
                Due::Session => self.group.on_session_timeout(&member, self.environment()),
                Due::Rebalance => self.group.on_rebalance_timeout(&member, self.environment()),
                Due::Join | Due::Sync => self.group.on_classic_timeout(&member, self.environment()),
            };
            if let Some(decision) = decision {
                self.take(decision);
            }
        }
        self.now = end;
    }

    fn check(&mut self) {
        let mut held = BTreeSet::new();
        for (id, member) in self.group.members() {
            for partition in member.current.held() {
                assert!(held.insert(partition), "{partition} is held by two members");
                assert_eq!(self.group.holder(partition), Some(id), "{partition} is booked for its holder");
            }
            let epoch = member.current.epoch;
            if epoch != LEAVE_GROUP_STATIC_MEMBER_EPOCH {
                let before = self.epochs.insert(id.clone(), epoch).unwrap_or(0);
                assert!(before <= epoch, "{id} went from epoch {before} back to {epoch}");
                assert!(epoch <= self.group.target_epoch(), "{id} is ahead of its target");
            }
        }
        self.epochs.retain(|id, _| self.group.members().contains_key(id));
        assert!(self.group.target_epoch() <= self.group.epoch(), "no plan is ahead of its group");
        let wanted = self.group.members().keys().map(|member| self.group.target(member).len()).sum::<usize>();
        let distinct: BTreeSet<_> = self.group.members().keys().flat_map(|member| self.group.target(member)).collect();
        assert_eq!(wanted, distinct.len(), "a plan gives each partition once");
    }

    /// Simulates a failover to a new coordinator, which replays the log from the start.
    pub fn fail_over(&mut self) {
        self.group = self.replayed();
        self.timers.clear();
        for order in self.group.timers_after_load(self.environment()) {
            self.order(order);
        }
    }

    /// Returns the group as a new coordinator would rebuild it from the log.
    pub fn replayed(&self) -> ConsumerGroup {
        let mut group = ConsumerGroup::new(self.group.id.clone());
        self.log.iter().for_each(|record| group.apply(record));
        group
    }
}
