//! A standalone coordinator for one group that uses the consumer protocol. The coordinator applies
//! records immediately and tracks deadlines. After each decision, the coordinator asserts that no
//! partition has two owners, that epochs increase, and that replaying the log yields the same
//! state.

use std::collections::{BTreeMap, BTreeSet};
use tribunal::coordinator::records::GroupRecord;

use tribunal::config::{BrokerConfig, GroupTimings, Profile};
use tribunal::coordinator::group::consumer::{
    ClassicHandover, ConsumerGroup, ConsumerRecord, Decision, Environment,
    LEAVE_GROUP_STATIC_MEMBER_EPOCH, TimerUpdate,
};
use tribunal::coordinator::topics::TopicsView;
use tribunal::error::ErrorCode;
use tribunal::event::{GroupFact, GroupId, MemberId};
use tribunal::protocol::{ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse};
use tribunal::time::{Duration, Instant};
use tribunal_kafka::internal::{new_consumer_group, resolve_patterns};

/// The purpose of a deadline.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum TimerKind {
    Session,
    Rebalance,
    Join,
    Sync,
}

/// The coordinator under test.
pub struct GroupHarness {
    pub group: ConsumerGroup,
    pub topics: TopicsView,
    pub config: BrokerConfig,
    pub now: Instant,
    /// The events that the test has not consumed yet.
    pub facts: Vec<GroupFact>,
    /// The classic group that replaced this group when its last consumer-protocol member left.
    pub downgraded: Option<ClassicHandover>,
    pub log: Vec<ConsumerRecord>,
    timers: BTreeMap<(TimerKind, MemberId), Instant>,
    epochs: BTreeMap<MemberId, i32>,
}

impl GroupHarness {
    pub fn new() -> Self {
        Self {
            group: new_consumer_group(
                GroupId::new("g1".to_owned()),
                crate::test_settings(Profile::Kafka).repairs,
            ),
            topics: TopicsView::default(),
            // Compute assignments without delay, because most golden scripts and property tests
            // check the assignment and not its timing.
            config: BrokerConfig {
                group_consumer_assignment_interval: Duration::ZERO,
                ..BrokerConfig::of(Profile::Kafka)
            },
            now: Instant::ZERO,
            facts: Vec::new(),
            downgraded: None,
            log: Vec::new(),
            timers: BTreeMap::new(),
            epochs: BTreeMap::new(),
        }
    }

    pub fn heartbeat(
        &mut self,
        request: &ConsumerGroupHeartbeatRequest,
    ) -> Result<ConsumerGroupHeartbeatResponse, ErrorCode> {
        let decision = self.group.heartbeat(request, self.environment())?;
        let response = self.apply(decision);
        if let Some(owned) = &request.owned {
            self.group.set_reported_partitions(&request.member, owned);
        }
        self.resolve_patterns();
        Ok(response)
    }

    /// Resolves the patterns after every heartbeat, whereas a coordinator does so at most every ten
    /// seconds.
    fn resolve_patterns(&mut self) {
        if self.group.members().values().any(|member| member.metadata.pattern.is_some()) {
            let decision = resolve_patterns(&mut self.group, &self.topics);
            self.apply(decision);
        }
    }

    pub fn environment(&self) -> Environment<'_> {
        let timings = GroupTimings::new(&self.config, std::iter::empty());
        Environment { topics: &self.topics, config: &self.config, timings, now: self.now }
    }

    /// Applies a coordinator decision and appends the resulting records to the log.
    pub fn apply<A>(&mut self, decision: Decision<A>) -> A {
        for record in &decision.records {
            self.group.apply(record);
        }
        if decision.has_new_target() {
            self.group.set_assigned_at(self.now);
        }
        if let Some(version) = decision.metadata_seen {
            self.group.set_metadata_version(version);
        }
        self.log.extend(decision.records);
        self.facts.extend(decision.facts);
        for update in decision.timers {
            self.update_timer(update);
        }
        if decision.downgrade.is_some() {
            self.timers.clear();
            self.downgraded = decision.downgrade;
        }
        self.check();
        decision.answer
    }

    fn update_timer(&mut self, update: TimerUpdate) {
        match update {
            TimerUpdate::Session(member, timeout) => {
                self.set_timer(TimerKind::Session, member, timeout);
            }
            TimerUpdate::Rebalance(member, timeout) => {
                self.set_timer(TimerKind::Rebalance, member, timeout);
            }
            TimerUpdate::CancelRebalance(member) => self.cancel_timer(TimerKind::Rebalance, member),
            TimerUpdate::Join(member, timeout) => {
                if !self.timers.contains_key(&(TimerKind::Join, member.clone())) {
                    self.set_timer(TimerKind::Join, member, timeout);
                }
            }
            TimerUpdate::CancelJoin(member) => self.cancel_timer(TimerKind::Join, member),
            TimerUpdate::Sync(member, timeout) => self.set_timer(TimerKind::Sync, member, timeout),
            TimerUpdate::CancelSync(member) => self.cancel_timer(TimerKind::Sync, member),
            TimerUpdate::CancelAll(member) => self.timers.retain(|(_, owner), _| *owner != member),
        }
    }

    fn set_timer(&mut self, kind: TimerKind, member: MemberId, timeout: Duration) {
        self.timers.insert((kind, member), self.now.plus(timeout));
    }

    fn cancel_timer(&mut self, kind: TimerKind, member: MemberId) {
        self.timers.remove(&(kind, member));
    }

    /// Advances time and handles the expired deadlines in order.
    pub fn advance(&mut self, duration: Duration) {
        let end = self.now.plus(duration);
        while let Some((key, at)) =
            self.timers.iter().min_by_key(|(_, at)| **at).map(|(key, at)| (key.clone(), *at))
        {
            if at > end {
                break;
            }
            self.now = at;
            self.timers.remove(&key);
            let (kind, member) = key;
            let decision = match kind {
                TimerKind::Session => self.group.on_session_timeout(&member, self.environment()),
                TimerKind::Rebalance => {
                    self.group.on_rebalance_timeout(&member, self.environment())
                }
                TimerKind::Join | TimerKind::Sync => {
                    self.group.on_classic_timeout(&member, self.environment())
                }
            };
            if let Some(decision) = decision {
                self.apply(decision);
            }
        }
        self.now = end;
    }

    fn check(&mut self) {
        let mut held = BTreeSet::new();
        for (id, member) in self.group.members() {
            for partition in member.current.held() {
                assert!(held.insert(partition), "{partition} is held by two members");
                assert_eq!(
                    self.group.holder(partition),
                    Some(id),
                    "the group records the holder of {partition}"
                );
            }
            let epoch = member.current.epoch;
            if epoch != LEAVE_GROUP_STATIC_MEMBER_EPOCH {
                let before = self.epochs.insert(id.clone(), epoch).unwrap_or(0);
                assert!(before <= epoch, "{id} went from epoch {before} back to {epoch}");
                assert!(
                    epoch <= self.group.target_epoch(),
                    "{id} is ahead of the target assignment epoch"
                );
            }
        }
        self.epochs.retain(|id, _| self.group.members().contains_key(id));
        assert!(
            self.group.target_epoch() <= self.group.epoch(),
            "the target epoch is at most the group epoch"
        );
        let target_count = self
            .group
            .members()
            .keys()
            .map(|member| self.group.target(member).len())
            .sum::<usize>();
        let distinct: BTreeSet<_> =
            self.group.members().keys().flat_map(|member| self.group.target(member)).collect();
        assert_eq!(target_count, distinct.len(), "the target assignment has each partition once");
    }

    /// Simulates a failover to a new coordinator, which replays the log from the start.
    pub fn fail_over(&mut self) {
        self.group = self.replay_log();
        // This log lacks the topics of the patterns, which a coordinator would load.
        let _ = resolve_patterns(&mut self.group, &self.topics);
        self.timers.clear();
        for update in self.group.timers_after_load(self.environment()) {
            self.update_timer(update);
        }
    }

    /// Returns the group as a new coordinator would rebuild it from the log.
    pub fn replay_log(&self) -> ConsumerGroup {
        let mut group =
            new_consumer_group(self.group.id.clone(), crate::test_settings(Profile::Kafka).repairs);
        self.log.iter().for_each(|record| group.apply(record));
        assert_eq!(self.replay_compacted_log(), group, "compaction must not change the group");
        group
    }

    fn replay_compacted_log(&self) -> ConsumerGroup {
        let key = |record: &ConsumerRecord| {
            GroupRecord::Consumer(self.group.id.clone(), record.clone()).encode().0
        };
        let latest: BTreeMap<_, _> =
            self.log.iter().map(key).zip(self.log.iter().enumerate()).collect();
        let mut group =
            new_consumer_group(self.group.id.clone(), crate::test_settings(Profile::Kafka).repairs);
        BTreeMap::from_iter(latest.into_values()).values().for_each(|record| group.apply(record));
        group
    }
}
