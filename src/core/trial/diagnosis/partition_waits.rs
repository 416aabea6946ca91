//! Finds the periods in which a partition cannot serve a client (see `waits`).

use super::Mechanism;
use super::run::{Run, seconds};
use super::waits::{Blocker, periods};
use crate::error::ErrorCode;
use crate::event::{Acks, ClientFact, ControllerFact, Event, Fact, FaultFact, LogFact, ReplicaFact, WorldFact};
use crate::ids::{BrokerSet, ProcessId, Step, TopicPartition};
use crate::time::Instant;
use crate::trace::fold;

/// The events that affect one partition.
pub(super) struct History<'a> {
    run: &'a Run<'a>,
    partition: TopicPartition,
    name: String,
    events: Vec<&'a Event>,
    leaders: Vec<(Step, Option<ProcessId>)>,
}

pub(super) fn is_stop(event: &Event) -> bool {
    matches!(&event.fact, Fact::World(fact) if fact.is_end_of_process() || matches!(fact, WorldFact::ProcessPaused {}))
}

pub(super) fn is_return(stop: &Event, event: &Event) -> bool {
    event.process == stop.process
        && matches!(event.fact, Fact::World(WorldFact::ProcessStarted { .. } | WorldFact::ProcessResumed {}))
}

fn is_election(event: &Event) -> bool {
    matches!(event.fact, Fact::Controller(ControllerFact::LeaderElected { .. }))
}

fn is_commit(event: &Event) -> bool {
    matches!(event.fact, Fact::Replica(ReplicaFact::HighWatermarkAdvanced { .. }))
}

impl<'a> History<'a> {
    pub fn new(run: &'a Run<'a>, partition: TopicPartition) -> Self {
        let is_relevant = |event: &&Event| match &event.fact {
            Fact::Controller(
                ControllerFact::LeaderElected { partition: other, .. } | ControllerFact::PartitionChanged { partition: other, .. },
            )
            | Fact::Replica(ReplicaFact::RequestRefused { partition: other, .. })
            | Fact::Client(
                ClientFact::SendInvoked { partition: other, .. } | ClientFact::SendAcknowledged { partition: other, .. },
            )
            | Fact::Log(LogFact::TransactionBegan { partition: other, .. } | LogFact::TransactionEnded { partition: other, .. }) => {
                *other == partition
            }
            Fact::World(_) | Fact::Fault(_) | Fact::Controller(_) => true,
            Fact::Network(_) => false,
            fact => fold::partition(fact) == Some(partition),
        };
        let events: Vec<&Event> = run.events.iter().filter(is_relevant).collect();
        let leader = |event: &&Event| match &event.fact {
            Fact::Controller(ControllerFact::PartitionChanged { now, .. }) => Some((event.step, now.leader.map(ProcessId::Broker))),
            _ => None,
        };
        Self {
            run,
            partition,
            name: run.verdict.names.partition(partition),
            leaders: events.iter().filter_map(leader).collect(),
            events,
        }
    }

    fn leader_at(&self, event: &Event) -> Option<ProcessId> {
        self.leaders.get(self.leaders.partition_point(|(step, _)| *step <= event.step).checked_sub(1)?)?.1
    }

    /// Returns the expiry of a broker's session that led to `change`, as a blocker. A controlled shutdown has no such expiry.
    fn session_expiry(&self, brokers: BrokerSet, change: &Event, role: &str) -> Option<Blocker> {
        let config = &self.run.scenario.cluster.config;
        let timeout = config.broker_session_timeout;
        let from = Instant(change.at.0.saturating_sub(timeout.0));
        let recent = || self.events.iter().filter(|event| (from..=change.at).contains(&event.at));
        let (fenced, broker) = recent().rev().find_map(|event| match event.fact {
            Fact::Controller(ControllerFact::BrokerFenced { broker, .. }) if brokers.contains(broker) => {
                Some((event, ProcessId::Broker(broker)))
            }
            _ => None,
        })?;
        if recent().any(|event| matches!(event.fact, Fact::Controller(ControllerFact::BrokerShuttingDown { broker, .. }) if brokers.contains(broker))) { return None; }
        let stop = recent().find(|event| event.process == broker && is_stop(event));
        let text = format!(
            "The controller received no heartbeat from {}, {role} of {}. It fences a broker only after broker.session.timeout.ms \
             ({}), and the partition waits for that broker until then.",
            self.run.name(broker),
            self.name,
            seconds(timeout)
        );
        let settings = [
            format!("broker.session.timeout.ms={}", timeout.as_millis() / 4),
            format!("broker.heartbeat.interval.ms={}", config.broker_heartbeat_interval.as_millis() / 4),
        ];
        let mechanism = Mechanism::new("broker-session", text, stop.map(|stop| stop.step).into_iter().chain([fenced.step]));
        Some(Blocker::since(from, change, mechanism.with_fix(settings, "A short pause then fences a healthy broker.")))
    }

    /// Returns the periods without a working leader.
    pub fn leadership(&self) -> Vec<Blocker> {
        let (mut found, name) = (Vec::new(), &self.name);
        for event in &self.events {
            if let Fact::Controller(ControllerFact::LeaderElected { from: Some(old), leader: Some(_), .. }) = event.fact {
                found.extend(self.session_expiry(BrokerSet::EMPTY.with(old), event, "the leader"));
            }
        }
        let is_offline = |event: &Event| matches!(event.fact, Fact::Controller(ControllerFact::LeaderElected { leader: None, .. }));
        for (start, end) in periods(&self.events, is_offline, |_, event| is_election(event)) {
            let text =
                format!("No in-sync or eligible replica of {name} was available, and the controller elects no other replica.");
            found.push(Blocker::between(start, end, Mechanism::new("no-eligible-leader", text, [])));
        }
        let is_leader_stop = |event: &Event| is_stop(event) && self.leader_at(event) == Some(event.process);
        for (start, end) in periods(&self.events, is_leader_stop, |start, event| is_return(start, event) || is_election(event)) {
            let leader = self.run.name(start.process);
            let activation = self.events.iter().rfind(|event| {
                event.step < start.step && matches!(event.fact, Fact::Controller(ControllerFact::ControllerActivated { .. }))
            });
            let controller_stop = activation.and_then(|active| {
                self.events.iter().find(|event| {
                    (active.step..end.step).contains(&event.step) && event.process == active.process && is_stop(event)
                })
            });
            let is_overdue = end.at.since(start.at) > self.run.scenario.cluster.config.broker_session_timeout;
            found.push(Blocker::between(start, end, match controller_stop.filter(|_| is_overdue) {
                Some(stop) => Mechanism::new("no-controller", format!("{leader}, the leader of {name}, and the active controller both stopped. Only a controller can elect a leader."), [stop.step]),
                None => Mechanism::new("leader-stopped", format!("{leader} was not running but was still the leader of {name}."), []),
            }));
        }
        found
    }

    /// Returns the periods in which the ISR kept a producer with `acks=all` waiting.
    pub fn replication(&self, producer: ProcessId) -> Vec<Blocker> {
        let (mut found, name) = (Vec::new(), &self.name);
        if !self.events.iter().any(|event| {
            event.process == producer && matches!(event.fact, Fact::Client(ClientFact::SendInvoked { acks: Acks::All, .. }))
        }) {
            return found;
        }
        let is_rejection = |event: &Event| {
            matches!(event.fact, Fact::Replica(ReplicaFact::RequestRefused { code: ErrorCode::NotEnoughReplicas, .. }))
        };
        let (mut isr, mut shrinks, mut uncommitted) = (BrokerSet::EMPTY, Vec::new(), None);
        for &event in &self.events {
            match event.fact {
                Fact::Replica(ReplicaFact::BecameLeader { isr: first, .. }) => (isr, uncommitted) = (first, None),
                Fact::Log(LogFact::RecordsAppended { .. }) => _ = uncommitted.get_or_insert(event),
                Fact::Replica(ReplicaFact::HighWatermarkAdvanced { .. }) => uncommitted = None,
                Fact::Replica(ReplicaFact::IsrAdopted { isr: now, .. }) => {
                    let removed: BrokerSet =
                        std::mem::replace(&mut isr, now).iter().filter(|broker| !now.contains(*broker)).collect();
                    if !removed.is_empty() {
                        shrinks.push((event, removed, uncommitted.take()));
                    }
                }
                _ => {}
            }
        }
        for (start, end) in periods(&self.events, is_rejection, |_, event| is_commit(event) || is_election(event)) {
            let shrink = shrinks.iter().map(|(event, ..)| *event).rfind(|event| event.step < start.step);
            let text =
                format!("The ISR of {name} was smaller than min.insync.replicas, so its leader rejected writes with acks=all.");
            let topic = self.run.verdict.names.topic(self.partition.topic);
            let mechanism = Mechanism::new("min-insync-replicas", text, [start.step])
                .with_fix(
                    [format!("topic.{topic}.min.insync.replicas=2")],
                    "An acknowledged record may then be on only two brokers.",
                )
                .with_fix([format!("topic.{topic}.min.insync.replicas=1")], "One more failure can then lose acknowledged records.");
            found.push(Blocker::between(shrink.unwrap_or(start), end, mechanism));
        }
        let limit = self.run.scenario.cluster.config.replica_lag_time_max;
        for (shrink, removed, append) in shrinks {
            let Some(append) = append else { continue };
            let text = format!(
                "With acks=all, the leader of {name} waited for {}. A follower that does not catch up stays in the ISR for up to 1.5 \
                 times replica.lag.time.max.ms ({}).",
                self.run.verdict.names.brokers(removed),
                seconds(limit)
            );
            let lag = Mechanism::new("replica-lag", text, []).with_fix(
                [format!("replica.lag.time.max.ms={}", limit.as_millis() / 4)],
                "A follower that is briefly slow then leaves the ISR.",
            );
            let is_proposed = self.events.iter().any(|event| {
                (append.step..shrink.step).contains(&event.step)
                    && matches!(event.fact, Fact::Replica(ReplicaFact::IsrProposed { .. }))
            });
            found.extend(
                self.session_expiry(removed, shrink, "an in-sync follower")
                    .or(is_proposed.then(|| Blocker::between(append, shrink, lag))),
            );
        }
        found
    }

    /// Returns the periods in which a client could not use its connection to the leader.
    pub fn connectivity(&self, client: ProcessId) -> Vec<Blocker> {
        let (mut found, name) = (Vec::new(), self.run.name(client));
        let is_cut = |event: &Event| matches!(event.fact, Fact::Fault(FaultFact::LinkCut { from, to, .. }) if self.leader_at(event).is_some_and(|leader| [(client, leader), (leader, client)].contains(&(from, to))));
        let ends = |start: &Event, event: &Event| {
            is_election(event)
                || matches!((&start.fact, &event.fact), (Fact::Fault(FaultFact::LinkCut { fault, .. }), Fact::Fault(FaultFact::LinkHealed { fault: healed, .. })) if fault == healed)
        };
        for (start, end) in periods(&self.events, is_cut, ends) {
            let text = format!(
                "{name} could not reach the leader of {}. The controller does not replace a leader because of its clients.",
                self.name
            );
            found.push(Blocker::between(start, end, Mechanism::new("client-partitioned", text, [])));
        }
        found
    }

    /// Returns the periods in which a transaction kept the last stable offset from advancing.
    pub fn transactions(&self) -> Vec<Blocker> {
        let producer = |event: &Event| match event.fact {
            Fact::Log(LogFact::TransactionBegan { producer, .. }) => Some(producer),
            _ => None,
        };
        let ends = |start: &Event, event: &Event| matches!(event.fact, Fact::Log(LogFact::TransactionEnded { producer: other, .. }) if producer(start) == Some(other));
        let text = format!(
            "A transaction was open in {}. A consumer with isolation.level=read_committed reads nothing beyond the first record \
             of an open transaction.",
            self.name
        );
        let open = periods(&self.events, |event| producer(event).is_some() && self.leader_at(event) == Some(event.process), ends);
        open.into_iter().map(|(start, end)| Blocker::between(start, end, Mechanism::new("open-transaction", &text, []))).collect()
    }
}
