//! The work that producers owe: the result of each call, and a successful write to each partition.

use super::cluster::partitions_of;
use super::{Debtor, Owed};
use crate::check::list::Shared;
use crate::check::shared::disruptions::Dependencies;
use crate::check::shared::stalls::Stall;
use crate::check::violation::Detection;
use crate::check::{PROBE_KEY, ViolationKind};
use tribunal_model::config::TimestampType;
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{
    ClientFact, Event, Fact, TRANSACTIONS_TOPIC, TransactionCall, TransactionalId,
};
use tribunal_model::ids::{ProcessId, SendId, Step, TopicPartition};
use tribunal_model::sorted::{SortedMap, SortedSet};
use tribunal_model::time::Instant;
use tribunal_trace::history::TrackedSend;

/// The number of partitions to which one producer must write.
const PROBED_PARTITIONS_MAX: usize = 16;

#[derive(Clone, Debug, Default)]
pub(super) struct ProducerWork(SortedMap<ProcessId, Producer>);

#[derive(Clone, Debug, Default)]
struct Producer {
    transactional_id: Option<TransactionalId>,
    /// The transactional call that has not returned.
    call: Option<TransactionCall>,
    /// The first probe. Every later send is a probe too.
    first_probe: Option<(SendId, Step)>,
    /// The partitions that have acknowledged a probe of the open transaction.
    uncommitted: Vec<TopicPartition>,
    written: SortedSet<TopicPartition>,
    last_error: Option<ErrorCode>,
}

impl ProducerWork {
    /// Applies an event of a client, and returns whether it is progress.
    pub(super) fn observe(&mut self, event: &Event, shared: Shared<'_>) -> bool {
        let fact = match &event.fact {
            Fact::Client(fact) => fact,
            Fact::World(fact) if fact.is_end_of_process() => {
                self.0.remove(&event.process);
                return false;
            }
            _ => return false,
        };
        match fact {
            // `beginTransaction` returns at once, without an event.
            ClientFact::TransactionCalled { id, call } if *call != TransactionCall::Begin => {
                let producer = self.0.entry(event.process).or_default();
                producer.transactional_id.get_or_insert_with(|| id.clone());
                producer.call = Some(*call);
            }
            ClientFact::TransactionReturned { .. } | ClientFact::TransactionCallRefused { .. } => {
                self.0.entry(event.process).or_default().call = None;
            }
            _ => {}
        }
        let plan = &shared.tolerances.plan;
        // An application in a loop writes the same output again, so only its input shows progress.
        if shared.phase.is_scripted() || plan.consumers.contains_key(&event.process) {
            return false;
        }
        let must_commit =
            plan.producers.get(&event.process).is_some_and(|it| it.commits_transactions);
        self.0.entry(event.process).or_default().observe_recovery(fact, event.step, must_commit)
    }

    pub(super) fn has_probes(&self) -> bool {
        self.0.values().any(|producer| producer.first_probe.is_some())
    }

    fn is_probe(&self, send: &TrackedSend) -> bool {
        self.0
            .get(&send.producer)
            .and_then(|it| it.first_probe)
            .is_some_and(|(_, step)| send.sent.step >= step)
    }

    /// Returns whether the last record of a producer's own workload was acknowledged, or had
    /// failed by the given time.
    pub(super) fn has_finished_workload(
        &self,
        shared: Shared<'_>,
        producer: ProcessId,
        by: Instant,
    ) -> bool {
        let mut sends = shared.history.sends.all().iter();
        sends
            .rfind(|it| it.producer == producer && !self.is_probe(it))
            .is_some_and(|it| it.is_acknowledged || it.ended.is_some_and(|end| end.at < by))
    }

    pub(super) fn outstanding(&self, shared: Shared<'_>) -> Vec<Owed> {
        let mut owed = Vec::new();
        for send in shared.history.sends.oldest_pending() {
            let partition = shared.names.partition(send.partition);
            let (kind, problem) = if self.is_probe(send) {
                ("cannot-write", format!("cannot write to {partition}"))
            } else {
                (
                    "unanswered-send",
                    format!("has no result for its send to {partition} at {}", send.sent.at),
                )
            };
            owed.extend(self.owed(shared, send.producer, kind, Some(send.partition), &problem));
        }
        for (process, producer) in self.0.iter() {
            if let Some(call) = producer.call {
                let problem = format!("does not complete {}", call.text());
                owed.extend(self.owed(shared, *process, "unfinished-call", None, &problem));
            }
        }
        owed
    }

    pub(super) fn new_work(&self, shared: Shared<'_>) -> Vec<Owed> {
        let mut owed = Vec::new();
        for (process, partition) in probe_targets(shared) {
            if self.0.get(&process).is_none_or(|producer| !producer.written.contains(&partition)) {
                let problem = format!("cannot write to {}", shared.names.partition(partition));
                owed.extend(self.owed(shared, process, "cannot-write", Some(partition), &problem));
            }
        }
        owed
    }

    /// Describes a producer's work, unless a fault keeps the producer paused.
    fn owed(
        &self,
        shared: Shared<'_>,
        process: ProcessId,
        kind: &'static str,
        partition: Option<TopicPartition>,
        problem: &str,
    ) -> Option<Owed> {
        if shared.liveness.is_suspended(process, shared.now) {
            return None;
        }
        let producer = self.0.get(&process);
        let error = producer.and_then(|it| it.last_error);
        let error = error.map(|code| format!(" ({code})"));
        let detail =
            format!("{} {problem}{}", shared.names.process(process), error.unwrap_or_default());
        let mut detection = Detection::new(ViolationKind(kind), None, detail).for_process(process);
        detection.subject.partition = partition;
        detection.subject.group = shared.groups.consumer(process).map(|it| it.group.clone());
        let id = producer.and_then(|it| it.transactional_id.as_ref());
        let mut partitions = Vec::from_iter(partition);
        partitions.extend(id.and_then(|id| shared.coordinator_log(TRANSACTIONS_TOPIC, id)));
        let plan = &shared.tolerances.plan;
        // A transaction needs all of its partitions.
        if let Some(planned) = plan.producers.get(&process).filter(|_| id.is_some()) {
            partitions.extend(partitions_of(shared, &planned.topic));
        }
        let is_application = plan.consumers.contains_key(&process);
        Some(Owed {
            debtor: if is_application { Debtor::Consumer } else { Debtor::Producer },
            stall: Stall::new(
                shared,
                detection,
                Dependencies::new(shared, &partitions, &[process]),
                0,
            ),
        })
    }
}

impl Producer {
    fn observe_recovery(&mut self, fact: &ClientFact, step: Step, must_commit: bool) -> bool {
        let first_probe = self.first_probe;
        let is_probe = |send: &SendId| first_probe.is_some_and(|(first, _)| *send >= first);
        match fact {
            ClientFact::SendInvoked { send, .. }
                if first_probe.is_none() && is_probe_send(fact) =>
            {
                self.first_probe = Some((*send, step));
                true
            }
            ClientFact::SendAcknowledged { send, .. } if !is_probe(send) => true,
            ClientFact::SendAcknowledged { partition, .. } if must_commit => {
                self.uncommitted.push(*partition);
                false
            }
            ClientFact::SendAcknowledged { partition, .. } => self.written.insert(*partition),
            ClientFact::TransactionReturned { call, code: None, .. } => {
                let before = self.written.len();
                let acknowledged = std::mem::take(&mut self.uncommitted);
                if *call == TransactionCall::Commit {
                    self.written.extend(acknowledged);
                }
                self.written.len() > before
            }
            ClientFact::SendRetried { code, .. }
            | ClientFact::SendFailed { code, .. }
            | ClientFact::SendUnknown { code, .. }
            | ClientFact::SendRefused { code, .. }
            | ClientFact::TransactionReturned { code: Some(code), .. } => {
                // The error that preceded a timeout says more.
                if *code != ErrorCode::RequestTimedOut || self.last_error.is_none() {
                    self.last_error = Some(*code);
                }
                false
            }
            _ => false,
        }
    }
}

/// Returns whether a clock stays so wrong that a leader must reject the timestamps of a producer.
pub(super) fn has_invalid_timestamps(shared: Shared<'_>, work: &Owed) -> bool {
    let subject = &work.stall.detection.subject;
    let is_rejected = |(producer, partition): (ProcessId, TopicPartition)| {
        let config = shared.retention_state.current_config(partition.topic)?;
        let leader = ProcessId::Broker(shared.ledger.partition(partition)?.facts.as_ref()?.leader?);
        let [own, broker] =
            [producer, leader].map(|it| shared.retention_state.wall_time(it, shared.now).0);
        let limit = if own > broker {
            config.message_timestamp_after_max
        } else {
            config.message_timestamp_before_max
        };
        Some(
            config.message_timestamp_type == TimestampType::CreateTime
                && own.abs_diff(broker) > limit.as_millis(),
        )
    };
    work.stall.detection.kind.0 == "cannot-write"
        && subject.process.zip(subject.partition).and_then(is_rejected) == Some(true)
}

pub(super) fn is_probe_send(fact: &ClientFact) -> bool {
    matches!(fact, ClientFact::SendInvoked { record, .. }
        if record.key.as_deref() == Some(PROBE_KEY.as_bytes()))
}

/// Returns each surviving producer with the partitions to which it must write a probe.
pub(in crate::check) fn probe_targets(shared: Shared<'_>) -> Vec<(ProcessId, TopicPartition)> {
    let mut targets = Vec::new();
    for (&process, plan) in &shared.tolerances.plan.producers {
        if shared.liveness.is_running(process) && !shared.liveness.is_suspended(process, shared.now)
        {
            let partitions = partitions_of(shared, &plan.topic)
                .filter(|it| plan.partition.is_none_or(|only| only == it.partition));
            targets.extend(partitions.take(PROBED_PARTITIONS_MAX).map(|it| (process, it)));
        }
    }
    targets
}
