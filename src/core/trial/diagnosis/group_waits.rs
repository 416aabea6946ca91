//! Finds the periods in which a consumer group does not read (see `waits`).

use std::collections::BTreeMap;

use super::Mechanism;
use super::partition_waits::{is_return, is_stop};
use super::run::{Run, for_members, seconds};
use super::waits::{Blocker, periods};
use crate::check::client_summary::ConsumerSummary;
use crate::config::GroupProtocol;
use crate::error::ErrorCode;
use crate::event::{ApiKey, ClientFact, Event, Fact, GroupFact, GroupState, LeaveReason, NetworkFact, WorldFact};
use crate::ids::{ProcessId, TopicPartition};
use crate::scenario::ConsumerSpec;
use crate::time::Instant;

/// The events of one group and its members.
pub(super) struct History<'a> {
    run: &'a Run<'a>,
    members: Vec<&'a ConsumerSpec>,
    events: Vec<&'a Event>,
}

impl<'a> History<'a> {
    pub fn new(run: &'a Run<'a>, reader: &ConsumerSummary) -> Self {
        let members = run.members(reader);
        let is_member = |event: &Event| members.iter().any(|member| member.setup.process == event.process);
        let is_relevant = |event: &&Event| match &event.fact {
            Fact::Group(GroupFact::GroupStateChanged { group, .. } | GroupFact::MemberLeft { group, .. }) => {
                reader.is_group && **group == reader.name
            }
            Fact::Network(NetworkFact::MessageSent { message, .. }) => message.api == ApiKey::JoinGroup && is_member(event),
            Fact::World(WorldFact::RunEnded { .. }) => true,
            Fact::Client(_) | Fact::World(_) => is_member(event),
            _ => false,
        };
        Self { run, events: run.events.iter().filter(is_relevant).collect(), members }
    }

    /// Returns the consumer that last started reading a partition by the given time.
    pub fn owner(&self, partition: TopicPartition, at: Instant) -> Option<ProcessId> {
        let is_start = |event: &&&Event| {
            event.at <= at
                && matches!(event.fact, Fact::Client(ClientFact::PositionSet { partition: other, .. }) if other == partition)
        };
        self.events.iter().rfind(is_start).map(|event| event.process)
    }

    /// Returns the periods in which a rebalance waited, or in which the coordinator had rejected all remaining consumers.
    pub fn membership(&self) -> Vec<Blocker> {
        let state = |event: &Event| {
            if let Fact::Group(GroupFact::GroupStateChanged { state, .. }) = event.fact { Some(state) } else { None }
        };
        let in_state = |expected| periods(&self.events, |event| state(event) == Some(expected), |_, event| state(event).is_some());
        let mut found: Vec<Blocker> =
            in_state(GroupState::PreparingRebalance).into_iter().filter_map(|(start, end)| self.rebalance(start, end)).collect();
        for (start, end) in in_state(GroupState::Empty) {
            let is_mismatch = |event: &&&Event| {
                event.step < start.step
                    && matches!(
                        event.fact,
                        Fact::Client(ClientFact::MembershipLost { code: ErrorCode::InconsistentGroupProtocol, .. })
                    )
            };
            let Some(rejection) = self.events.iter().find(is_mismatch) else { continue };
            let text = format!(
                "{} shared no assignor with the group's members, so the coordinator rejected it. No member was left when the others \
                 stopped.",
                self.run.name(rejection.process)
            );
            let lists: Vec<String> =
                self.members.iter().filter_map(|member| member.setup.config.get("partition.assignment.strategy")).collect();
            let all: std::collections::BTreeSet<&str> = lists.iter().flat_map(|list| list.split(',')).collect();
            let settings = for_members(&self.members, &format!("partition.assignment.strategy={}", Vec::from_iter(all).join(",")));
            let mechanism = Mechanism::new("no-common-assignor", text, [rejection.step])
                .with_fix(settings, "Removing the old assignor needs a second rolling restart.");
            found.push(Blocker::between(start, end, mechanism));
        }
        found
    }

    /// Names the member that was the last to rejoin, or that was removed because it did not.
    fn rebalance(&self, start: &Event, end: &Event) -> Option<Blocker> {
        let (mut joins, mut joined, mut removed) = (BTreeMap::new(), BTreeMap::new(), None);
        for &event in self.events.iter().take_while(|event| event.step <= end.step) {
            match &event.fact {
                Fact::Client(ClientFact::GroupJoined { member, .. }) => _ = joined.insert(member, event.process),
                Fact::Network(_) if event.step > start.step && joined.values().any(|member| *member == event.process) => {
                    _ = joins.entry(event.process).or_insert(event);
                }
                Fact::Group(GroupFact::MemberLeft { member, .. }) if event.at == end.at => {
                    removed = joined.get(member).map(|process| (*process, event));
                }
                _ => {}
            }
        }
        let (late, last) = removed.or(joins.into_iter().max_by_key(|(_, join)| join.step))?;
        if last.at.since(start.at) < end.at.since(last.at) {
            return None;
        }
        let (name, length) = (self.run.name(late), seconds(end.at.since(start.at)));
        let is_processing = self.events.iter().any(|event| {
            event.process == late
                && (start.step..last.step).contains(&event.step)
                && matches!(event.fact, Fact::Client(ClientFact::RecordProcessed { .. } | ClientFact::PollOverdue { .. }))
        });
        let reason = if is_processing { ", which was still processing records" } else { "" };
        let text = format!(
            "A rebalance waited {length} for {name}{reason}. In the classic protocol, no member gets its new assignment until every \
             member has rejoined or has been removed."
        );
        let mechanism = Mechanism::new("rebalance-barrier", text, [last.step])
            .with_fix(is_processing.then(|| format!("consumer.{name}.max.poll.records=1")), "Smaller polls reduce the throughput.")
            .with_fix(
                for_members(&self.members, "group.protocol=consumer"),
                "The brokers and the clients need Kafka 4.0 or later.",
            );
        Some(Blocker::between(start, end, mechanism))
    }

    /// Returns the periods in which a consumer was not running and no other consumer had taken over.
    pub fn absence(&self, owner: ProcessId) -> Vec<Blocker> {
        let (mut found, name) = (Vec::new(), self.run.name(owner));
        let stops = |event: &Event| event.process == owner && is_stop(event);
        let is_assignment = |event: &Event| matches!(event.fact, Fact::Client(ClientFact::PartitionsAssigned { .. }));
        let is_expiry =
            |event: &Event| matches!(event.fact, Fact::Group(GroupFact::MemberLeft { why: LeaveReason::SessionExpired, .. }));
        let config = self.members.iter().find(|member| member.setup.process == owner).map(|member| &member.setup.config);
        let classic = config.filter(|config| config.group_protocol == GroupProtocol::Classic);
        for (start, end) in periods(&self.events, stops, |_, event| is_expiry(event) || is_assignment(event))
            .into_iter()
            .filter(|(_, end)| is_expiry(end))
        {
            let key = if classic.is_some() { "session.timeout.ms" } else { "group.consumer.session.timeout.ms" };
            let text = format!("{name} stopped without leaving its group, so it kept its partitions until {key} had passed.");
            let setting = classic.map(|config| format!("consumer.{name}.{key}={}", config.session_timeout.as_millis() / 4));
            found.push(Blocker::between(
                start,
                end,
                Mechanism::new("member-session", text, []).with_fix(setting, "A short pause then causes a rebalance."),
            ));
        }
        for (start, end) in periods(&self.events, stops, |start, event| is_return(start, event) || is_assignment(event)) {
            let text = format!("{name} was not running, and no other consumer took over its partitions.");
            found.push(Blocker::between(start, end, Mechanism::new("consumer-stopped", text, [])));
        }
        found
    }

    /// Returns the periods in which a consumer's application was processing the records of a poll.
    pub fn processing(&self, consumer: ProcessId) -> Vec<Blocker> {
        let text = format!(
            "{} was busy processing earlier records. A consumer polls again only when it has finished them.",
            self.run.name(consumer)
        );
        let (mut found, mut previous) = (Vec::new(), None);
        for &event in self.events.iter().filter(|event| event.process == consumer) {
            match event.fact {
                Fact::Client(ClientFact::PollReturned { .. }) => previous = Some(event),
                Fact::Client(ClientFact::RecordProcessed { .. }) => found.extend(
                    previous
                        .replace(event)
                        .map(|start| Blocker::between(start, event, Mechanism::new("slow-processing", &text, []))),
                ),
                Fact::World(_) => previous = None,
                _ => {}
            }
        }
        found
    }
}
