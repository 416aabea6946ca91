//! Orders the start of a run: brokers first, then the scenario's topics, and then the clients.
//!
//! The controller gives leadership only to unfenced brokers, so a topic that is created too early has no leaders on the slowest
//! brokers. The admin client therefore waits for the brokers before it creates the topics.
//!
//! With `auto.create.topics.enable`, a client's first Metadata request would create a missing topic with the broker's defaults.
//! Producers and consumers therefore wait for the topics before they start. Without that setting, a client starts on schedule and
//! repeats its Metadata request until the topic exists.
//!
//! Invariant: both waits have a deadline, because a fault can keep a broker fenced or prevent a topic from being created.

use super::process::ProcessIndex;
use super::script::Script;
use super::world::World;
use crate::ids::{BrokerId, BrokerSet, ProcessId};
use crate::scenario::Scenario;
use crate::time::{Duration, Instant};

/// The interval at which a waiting process checks whether it can proceed.
pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(1);

/// The brokers and topics that the start of a run waits for.
#[derive(Clone, Debug)]
pub(super) struct Startup {
    /// The brokers that must be unfenced before the topics are created.
    brokers: BrokerSet,
    brokers_deadline: Instant,
    /// Whether the wait also covers a broker that a fault keeps fenced.
    waits_despite_faults: bool,
    /// The topics that must be created before the clients start.
    missing_topics: Vec<String>,
    topics_deadline: Instant,
}

impl Startup {
    pub(super) fn new(scenario: &Scenario) -> Self {
        let cluster = &scenario.cluster;
        let is_placed_by_controller = scenario.topics.iter().any(|topic| topic.assignment.is_empty());
        let is_assigned =
            |broker: &BrokerId| scenario.topics.iter().flat_map(|topic| &topic.assignment).any(|it| it.contains(broker));
        let is_needed = |broker: &BrokerId| is_placed_by_controller || has_regional_topics(scenario) || is_assigned(broker);
        let starts_first =
            |broker: &BrokerId| cluster.spec_of(ProcessId::Broker(*broker)).is_none_or(|it| it.start == Instant::ZERO);
        let creates_topics = cluster.config.auto_create_topics || cluster.servers.iter().any(|it| it.config.auto_create_topics);
        let brokers_deadline = Instant::ZERO.plus(scenario.admin.request_timeout);
        Self {
            brokers: (1..=cluster.brokers).map(BrokerId).filter(starts_first).filter(is_needed).collect(),
            brokers_deadline,
            waits_despite_faults: false,
            missing_topics: scenario.topics.iter().filter(|_| creates_topics).map(|topic| topic.name.clone()).collect(),
            topics_deadline: brokers_deadline.plus(scenario.admin.api_timeout),
        }
    }

    pub(super) fn note_topic(&mut self, name: &str) {
        self.missing_topics.retain(|missing| missing != name);
    }

    /// Ends the wait for the topics, because the admin client has failed to create them.
    pub(super) fn abandon_topics(&mut self) {
        self.missing_topics.clear();
    }
}

fn has_regional_topics(scenario: &Scenario) -> bool {
    !scenario.geography.regions.is_empty() && !scenario.topics.is_empty()
}

impl World {
    /// Selects the startup order that session files of format 1 were recorded with. In those sessions, only a cluster with regions
    /// waits for its brokers, and no client waits for the topics.
    pub(crate) fn start_as_in_format_1(&mut self, scenario: &Scenario) {
        self.startup.abandon_topics();
        self.startup.waits_despite_faults = true;
        if !has_regional_topics(scenario) {
            self.startup.brokers = BrokerSet::EMPTY;
        }
    }

    /// Returns whether the next scheduled action of a process must wait for the brokers or for the topics.
    pub(super) fn waits_for_startup(&self, index: ProcessIndex) -> bool {
        let Startup { brokers, brokers_deadline, missing_topics, topics_deadline, .. } = &self.startup;
        let script = self.scripts.get(index.as_usize());
        if script.is_some_and(Script::is_before_start) {
            return !missing_topics.is_empty() && self.now < *topics_deadline && self.setup.uses_topics(index);
        }
        self.now < *brokers_deadline
            && script.is_some_and(Script::is_before_first_command)
            && index == self.setup.admin()
            && brokers.iter().any(|broker| self.is_coming_up(broker))
    }

    /// Returns whether a broker is still fenced although no fault prevents it from being unfenced.
    fn is_coming_up(&self, broker: BrokerId) -> bool {
        let index = self.index_of(ProcessId::Broker(broker));
        let slot = &self.slots[index];
        // A broker in incarnation 0 is about to start at this instant.
        let is_stopped = (!slot.is_up && slot.incarnation.0 > 0) || slot.pauses > 0;
        let controller = self.roles.controller().map(|controller| self.index_of(controller));
        let is_isolated = controller.is_some_and(|controller| self.network.faults.separates(index, controller));
        !self.roles.is_unfenced(broker) && (self.startup.waits_despite_faults || !(is_stopped || is_isolated))
    }
}
