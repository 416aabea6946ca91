//! The parts of a scenario that random faults choose from, other than its processes.

use std::collections::BTreeMap;

use super::late_messages::LatePlan;
use super::slow_messages::{MessageKind, message_kinds};
use tribunal_model::context::SeekTo;
use tribunal_model::event::{GroupId, is_internal};
use tribunal_model::ids::ProcessId;
use tribunal_model::protocol::NewTopic;
use tribunal_model::security::Acl;
use tribunal_scenario::{ChaosKind, ConsumerSpec, CriticalEvent, ProcessingGuarantee, Scenario};

#[derive(Debug, Default)]
pub(crate) struct ChaosPlan {
    /// Whether `RandomFaults::observe` needs the events of the run.
    pub watches_events: bool,
    /// The number of faults that can overlap, if the scenario states a fault model.
    pub overlap: Option<u32>,
    /// The possible targets of each kind of fault in a fault model.
    pub(super) victims: BTreeMap<ChaosKind, Vec<ProcessId>>,
    /// The delay that makes a request time out.
    pub(super) message_delay: tribunal_model::time::Duration,
    pub(super) targeted_events: Vec<CriticalEvent>,
    /// The kinds of message that can be slowed, or an empty list if `slow-messages` is not set.
    pub(super) message_kinds: Vec<MessageKind>,
    pub(super) late: LatePlan,
    /// The declared topics, excluding Kafka's internal topics.
    pub(super) topics: Vec<NewTopic>,
    pub(super) groups: Vec<PlannedGroup>,
    /// The ACLs that allow something.
    pub(super) permissions: Vec<Acl>,
}

/// A consumer group and the consumers that subscribe as its members.
#[derive(Debug)]
pub(super) struct PlannedGroup {
    pub id: GroupId,
    pub members: Vec<ProcessId>,
    /// The topics that the members subscribe to by name.
    pub topics: Vec<String>,
    /// The offset resets that keep the processing guarantee of every member.
    pub resets: Vec<SeekTo>,
}

impl ChaosPlan {
    pub fn new(scenario: &Scenario) -> Self {
        let Some(chaos) = &scenario.chaos else { return Self::default() };
        let (strategy, timeouts) = (&scenario.strategy, scenario.failure_timeouts());
        Self {
            watches_events: !strategy.aim.is_empty()
                || chaos.kinds.contains(&ChaosKind::DeleteRecords),
            overlap: strategy.overlap,
            victims: chaos.kinds.iter().map(|kind| (*kind, kind.victims(scenario))).collect(),
            message_delay: timeouts.request.plus(timeouts.broker_session),
            targeted_events: strategy.aim.clone(),
            message_kinds: if strategy.slows_messages {
                message_kinds(scenario)
            } else {
                Vec::new()
            },
            late: LatePlan::new(scenario),
            topics: scenario
                .topics
                .iter()
                .filter(|topic| !is_internal(&topic.name))
                .cloned()
                .collect(),
            groups: groups(scenario),
            permissions: scenario
                .security
                .users
                .iter()
                .flat_map(|user| &user.acls)
                .filter(|acl| acl.allows)
                .cloned()
                .collect(),
        }
    }
}

fn groups(scenario: &Scenario) -> Vec<PlannedGroup> {
    let mut groups: BTreeMap<GroupId, PlannedGroup> = BTreeMap::new();
    for ConsumerSpec { setup, promise, .. } in &scenario.consumers {
        let subscribes = !setup.subscribe.is_empty() || setup.pattern.is_some();
        let Some(id) = setup.config.group_id.clone().filter(|_| subscribes) else { continue };
        let resets = vec![SeekTo::Beginning, SeekTo::End];
        let group = groups.entry(id.clone()).or_insert(PlannedGroup {
            id,
            members: Vec::new(),
            topics: Vec::new(),
            resets,
        });
        group.resets.retain(|to| match promise {
            ProcessingGuarantee::AtLeastOnce => *to == SeekTo::Beginning,
            ProcessingGuarantee::AtMostOnce => *to == SeekTo::End,
            ProcessingGuarantee::ExactlyOnce => false,
            ProcessingGuarantee::None => true,
        });
        group.members.push(setup.process);
        let new: Vec<String> =
            setup.subscribe.iter().filter(|topic| !group.topics.contains(topic)).cloned().collect();
        group.topics.extend(new);
    }
    groups.into_values().collect()
}
