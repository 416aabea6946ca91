//! Builds the history of a run from its events.
//!
//! A Jepsen process runs one operation at a time, but a producer can have many sends in flight.
//! Each client therefore uses a separate Jepsen process for each concurrent call. A process whose
//! operation ends with an unknown outcome is never reused.
//!
//! An acknowledged send is recorded as `:ok`. A send that was rejected on its only attempt is
//! recorded as `:fail`, and any other send is recorded as `:info`. An acknowledgment with acks=1
//! does not guarantee durability, and the history is annotated accordingly. If acks=all producers
//! write to the same partition, acks=1 sends are recorded as `:info` instead, so that the acks=all
//! records can still be checked.
//!
//! Concurrent sends that are stored out of order are merged into one operation, because Jepsen
//! compares the order of sends only within a process.
//!
//! As in Jepsen's tests, the run ends with an extra client that reads every partition from the
//! beginning. This final read makes it possible to check records that no consumer reached. The
//! final read sees the leader's log as a `read_committed` consumer would.
//!
//! Invariant: an operation contains only information that its client could observe. Separate
//! annotations list the allowed anomalies and the records removed by retention or compaction.

mod final_state;
mod reordered;
mod values;

use std::collections::{BTreeMap, BTreeSet};

use crate::check::Guarantees;
use crate::event::{
    Acks, ClientFact, Event, Fact, FaultFact, Names, PollFacts, PositionReason, TransactionCall,
    WorldFact,
};
use crate::ids::{Offset, ProcessId, SendId, TopicPartition};
use crate::trace::View;

use super::{Action, Function, History, HistoryPoint, Key, Operation, OperationOutcome, Scalar};
use final_state::HiddenRecords;
use values::RecordNumbers;

/// Returns the history of a run. `guarantees` holds the scenario's guarantees, which determine the
/// clients' isolation levels and whether data loss is allowed.
#[must_use]
pub fn record(events: &[Event], guarantees: &Guarantees) -> History {
    let view = View::from_events(events);
    let mut recorder = HistoryRecorder {
        values: RecordNumbers::from_events(events),
        hidden: HiddenRecords::from_events(events, &view),
        guarantees,
        names: Names::from_events(events),
        history: History::default(),
        keys: BTreeMap::new(),
        clients: BTreeMap::new(),
        producers: BTreeMap::new(),
        consumers: BTreeMap::new(),
        processes: 0,
        acks: BTreeMap::new(),
    };
    recorder.note_acks(events);
    for event in events {
        recorder.observe(event);
    }
    let end =
        events.last().map_or(HistoryPoint::default(), |event| point_at(event, EntryOrder::End));
    recorder.end_all(end);
    recorder.merge_reordered_sends();
    recorder.add_final_read(&view, end);
    recorder.annotate_removals(events);
    recorder.annotate_allowed_anomalies(events, &view);
    if events
        .iter()
        .any(|event| matches!(event.fact, Fact::World(WorldFact::AssertionFailed { .. })))
    {
        super::mark_incomplete(&mut recorder.history);
    }
    recorder
        .history
        .operations
        .sort_by_key(|operation| (operation.completed.order, operation.process));
    recorder.history
}

struct HistoryRecorder<'r> {
    values: RecordNumbers,
    hidden: HiddenRecords,
    guarantees: &'r Guarantees,
    names: Names,
    history: History,
    keys: BTreeMap<TopicPartition, Key>,
    /// The name of each client, as an index into the history's string table.
    clients: BTreeMap<ProcessId, u32>,
    producers: BTreeMap<ProcessId, RecordedProducer>,
    consumers: BTreeMap<ProcessId, RecordedConsumer>,
    /// The number of Jepsen processes allocated so far.
    processes: i64,
    /// The `acks` settings that producers used for each partition.
    acks: BTreeMap<TopicPartition, BTreeSet<Acks>>,
}

#[derive(Default)]
struct RecordedProducer {
    /// The producer's Jepsen processes that have no operation in progress.
    idle: Vec<i64>,
    sends: BTreeMap<SendId, PendingSend>,
    transaction: Option<OpenTransaction>,
}

struct PendingSend {
    process: i64,
    invoked: HistoryPoint,
    action: Action,
    partition: TopicPartition,
    /// Whether the record was retried. After a retry, a rejection does not prove that the first
    /// attempt failed.
    is_retried: bool,
}

struct OpenTransaction {
    process: i64,
    invoked: HistoryPoint,
    /// The transaction's sends, sorted by send id.
    sends: Vec<(SendId, Action)>,
}

struct RecordedConsumer {
    process: i64,
    /// The completion time of the consumer's last operation, which is used as the start of its next
    /// poll.
    since: HistoryPoint,
    assigned: BTreeSet<Key>,
    is_member: bool,
    /// The partitions that rebalances have moved since the consumer's last poll.
    rebalanced: BTreeSet<Key>,
}

/// The relative order of history entries that come from the same event. The gaps leave room for
/// [`HistoryPoint::next`].
#[derive(Clone, Copy)]
enum EntryOrder {
    /// A consumer releases a partition in order to reassign it at a different position.
    Released = 0,
    Assigned = 2,
    Invoked = 4,
    Completed = 5,
    End = 7,
}

const PHASES: u64 = 8;

fn point_at(event: &Event, phase: EntryOrder) -> HistoryPoint {
    HistoryPoint {
        order: u64::from(event.step.0) * PHASES + phase as u64,
        time: event.at.0 * 1_000,
    }
}

impl HistoryPoint {
    fn next(self) -> Self {
        Self { order: self.order + 1, ..self }
    }
}

impl HistoryRecorder<'_> {
    fn observe(&mut self, event: &Event) {
        match &event.fact {
            Fact::Client(fact) => self.observe_client(event, fact),
            Fact::World(fact)
                if fact.is_end_of_process() && matches!(event.process, ProcessId::Client(_)) =>
            {
                self.end(event.process, point_at(event, EntryOrder::Completed));
            }
            Fact::Fault(FaultFact::FaultStruck { fault, .. }) => {
                let text = self.names.fault_summary(*fault);
                self.history.faults.push((point_at(event, EntryOrder::Invoked), text));
            }
            Fact::Fault(FaultFact::FaultHealed { fault, .. }) => {
                let text = format!("end of fault: {}", self.names.fault_summary(*fault));
                self.history.faults.push((point_at(event, EntryOrder::Invoked), text));
            }
            _ => {}
        }
    }

    fn observe_client(&mut self, event: &Event, fact: &ClientFact) {
        let client = event.process;
        let (invoked, completed) =
            (point_at(event, EntryOrder::Invoked), point_at(event, EntryOrder::Completed));
        match fact {
            ClientFact::SendInvoked { send, .. } => self.send(client, *send, invoked),
            ClientFact::SendAcknowledged { partition, send, acks, offset, .. } => {
                let is_mixed =
                    self.acks.get(partition).is_some_and(|acks| acks.contains(&Acks::All));
                let is_response = *acks == Acks::All || *acks == Acks::Leader && !is_mixed;
                let outcome =
                    if is_response { OperationOutcome::Ok } else { OperationOutcome::Info };
                self.complete_send(client, *send, *offset, outcome, completed);
            }
            ClientFact::SendUnknown { send, .. } => {
                self.complete_send(client, *send, None, OperationOutcome::Info, completed);
            }
            ClientFact::SendFailed { send, .. } => {
                self.complete_send(client, *send, None, OperationOutcome::Fail, completed);
            }
            ClientFact::SendRetried { partition, first, records, .. } => {
                let sends = self.producers.entry(client).or_default().sends.range_mut(first..);
                let partition_sends =
                    sends.map(|(_, send)| send).filter(|send| send.partition == *partition);
                partition_sends.take(*records as usize).for_each(|send| send.is_retried = true);
            }
            ClientFact::TransactionCalled { call: TransactionCall::Begin, .. } => {
                // If the previous transaction is still open, neither its commit nor its abort
                // succeeded, so its outcome is unknown.
                self.end_transaction(client, OperationOutcome::Info, invoked);
                let process = self.idle_process(client);
                let transaction =
                    OpenTransaction { process, invoked: invoked.next(), sends: Vec::new() };
                self.producers.entry(client).or_default().transaction = Some(transaction);
            }
            ClientFact::TransactionReturned {
                call: TransactionCall::Commit, code: None, ..
            } => {
                self.end_transaction(client, OperationOutcome::Ok, completed);
            }
            ClientFact::TransactionReturned {
                call: TransactionCall::Abort, code: None, ..
            } => {
                self.end_transaction(client, OperationOutcome::Fail, completed);
            }
            ClientFact::PollReturned { poll } => self.poll(event, poll),
            ClientFact::PositionSet { partition, why: reason, .. } => {
                self.set_position(event, *partition, *reason);
            }
            ClientFact::Subscribed { topics, .. } => self.subscribe(event, topics),
            ClientFact::PartitionsAssigned { partitions, .. }
            | ClientFact::PartitionsRevoked { partitions, .. }
            | ClientFact::PartitionsLost { partitions, .. } => {
                let keys: Vec<Key> =
                    partitions.iter().map(|partition| self.key(*partition)).collect();
                self.consumer(client, invoked).rebalanced.extend(keys);
            }
            _ => {}
        }
    }

    fn note_acks(&mut self, events: &[Event]) {
        for event in events {
            if let Fact::Client(ClientFact::SendInvoked { partition, acks, .. }) = &event.fact {
                self.acks.entry(*partition).or_default().insert(*acks);
            }
        }
    }

    fn send(&mut self, client: ProcessId, send: SendId, invoked: HistoryPoint) {
        let Some((partition, value)) = self.values.next_send(client, send) else { return };
        let action = Action {
            is_read: false,
            key: self.key(partition),
            value: Scalar::Number(value),
            offset: None,
        };
        if let Some(transaction) = &mut self.producers.entry(client).or_default().transaction {
            transaction.sends.push((send, action));
            return;
        }
        let process = self.idle_process(client);
        let open = PendingSend { process, invoked, action, partition, is_retried: false };
        self.producers.entry(client).or_default().sends.insert(send, open);
    }

    fn complete_send(
        &mut self,
        client: ProcessId,
        send: SendId,
        offset: Option<Offset>,
        outcome: OperationOutcome,
        at: HistoryPoint,
    ) {
        let producer = self.producers.entry(client).or_default();
        let offset = offset.map(|offset| offset.0);
        if let Some(transaction) = &mut producer.transaction
            && let Ok(index) =
                transaction.sends.binary_search_by_key(&send, |(existing, _)| *existing)
        {
            if let Some((_, action)) = transaction.sends.get_mut(index) {
                action.offset = offset;
            }
            return;
        }
        let Some(open) = producer.sends.remove(&send) else { return };
        let is_indeterminate = outcome == OperationOutcome::Fail && open.is_retried;
        let outcome = if is_indeterminate { OperationOutcome::Info } else { outcome };
        let actions = vec![Action { offset, ..open.action }];
        let send = Operation {
            function: Function::Send,
            outcome,
            actions,
            ..Operation::empty(open.process, open.invoked, at)
        };
        self.complete(client, send);
    }

    fn end_transaction(&mut self, client: ProcessId, outcome: OperationOutcome, at: HistoryPoint) {
        let Some(open) = self.producers.entry(client).or_default().transaction.take() else {
            return;
        };
        if open.sends.is_empty() {
            self.producers.entry(client).or_default().idle.push(open.process);
            return;
        }
        let actions = open.sends.into_iter().map(|(_, action)| action).collect();
        let function = Function::Transaction;
        self.complete(
            client,
            Operation {
                function,
                outcome,
                actions,
                ..Operation::empty(open.process, open.invoked, at)
            },
        );
    }

    /// Adds a completed producer operation to the history.
    fn complete(&mut self, client: ProcessId, operation: Operation) {
        // A process whose operation has an unknown outcome is never reused.
        if operation.outcome != OperationOutcome::Info {
            self.producers.entry(client).or_default().idle.push(operation.process);
        }
        let client = Some(self.client(client));
        self.history.operations.push(Operation { client, ..operation });
    }

    /// Records a completed poll. The trace does not show when a poll starts, so the start time is
    /// assumed to be the end of the consumer's previous operation.
    fn poll(&mut self, event: &Event, poll: &PollFacts) {
        let (client, completed) = (event.process, point_at(event, EntryOrder::Completed));
        let key = self.key(poll.partition);
        let reads_committed = self.guarantees.read_committed.contains(&client);
        let mut actions = Vec::with_capacity(poll.records.len());
        for record in &poll.records {
            // Jepsen's checker assumes `read_committed` consumers. A `read_uncommitted` consumer is
            // allowed to see the records of open and aborted transactions, so omit those records
            // from the history.
            if reads_committed
                || !self.hidden.contains(poll.partition, record.offset, record.leader_epoch)
            {
                let value =
                    Scalar::Number(self.values.read(poll.partition, record.offset, record.digest));
                actions.push(Action { is_read: true, key, value, offset: Some(record.offset.0) });
            }
        }
        if actions.is_empty() {
            return;
        }
        let name = Some(self.client(client));
        let consumer = self.consumer(client, point_at(event, EntryOrder::Invoked));
        let keys = std::mem::take(&mut consumer.rebalanced).into_iter().collect();
        let invoked = std::mem::replace(&mut consumer.since, completed).next();
        let operation = Operation {
            function: Function::Poll,
            actions,
            keys,
            client: name,
            ..Operation::empty(consumer.process, invoked, completed)
        };
        self.history.operations.push(operation);
    }

    /// Represents an application's seek as an `:assign` operation, because Jepsen's clients have no
    /// other way to change their position.
    fn set_position(&mut self, event: &Event, partition: TopicPartition, reason: PositionReason) {
        let key = self.key(partition);
        let consumer = self.consumer(event.process, point_at(event, EntryOrder::Released));
        if consumer.is_member {
            return;
        }
        let is_known = !consumer.assigned.insert(key);
        let is_seek = matches!(
            reason,
            PositionReason::Beginning
                | PositionReason::End
                | PositionReason::Seek
                | PositionReason::Timestamp
        );
        let all: Vec<Key> = consumer.assigned.iter().copied().collect();
        // The checker forgets a position only when its partition is unassigned, so a seek first
        // removes the partition.
        if is_known && is_seek {
            let others = all.iter().copied().filter(|other| *other != key).collect();
            self.assign(
                event.process,
                Function::Assign,
                others,
                point_at(event, EntryOrder::Released),
            );
        }
        if !is_known || is_seek {
            self.assign(
                event.process,
                Function::Assign,
                all,
                point_at(event, EntryOrder::Assigned),
            );
        }
    }

    fn subscribe(&mut self, event: &Event, topics: &[String]) {
        let partitions = self.hidden.partitions_of(topics, &self.names);
        let keys = partitions.into_iter().map(|partition| self.key(partition)).collect();
        self.consumer(event.process, point_at(event, EntryOrder::Released)).is_member = true;
        self.assign(
            event.process,
            Function::Subscribe,
            keys,
            point_at(event, EntryOrder::Assigned),
        );
    }

    fn assign(
        &mut self,
        client: ProcessId,
        function: Function,
        keys: Vec<Key>,
        invoked: HistoryPoint,
    ) {
        let name = Some(self.client(client));
        let consumer = self.consumer(client, invoked);
        consumer.since = invoked.next();
        let operation = Operation {
            function,
            keys,
            client: name,
            ..Operation::empty(consumer.process, invoked, invoked.next())
        };
        self.history.operations.push(operation);
    }

    /// Handles the termination of a client. The client's pending operations get an unknown outcome.
    fn end(&mut self, client: ProcessId, at: HistoryPoint) {
        self.end_transaction(client, OperationOutcome::Info, at);
        let sends = std::mem::take(&mut self.producers.entry(client).or_default().sends);
        for open in sends.into_values() {
            let (function, outcome, actions) =
                (Function::Send, OperationOutcome::Info, vec![open.action]);
            self.complete(
                client,
                Operation {
                    function,
                    outcome,
                    actions,
                    ..Operation::empty(open.process, open.invoked, at)
                },
            );
        }
        self.consumers.remove(&client);
    }

    fn end_all(&mut self, at: HistoryPoint) {
        let clients: Vec<ProcessId> = self.producers.keys().copied().collect();
        clients.into_iter().for_each(|client| self.end(client, at));
    }

    fn idle_process(&mut self, client: ProcessId) -> i64 {
        let idle = self.producers.entry(client).or_default().idle.pop();
        idle.unwrap_or_else(|| self.new_process())
    }

    fn new_process(&mut self) -> i64 {
        self.processes += 1;
        self.processes - 1
    }

    fn consumer(&mut self, client: ProcessId, since: HistoryPoint) -> &mut RecordedConsumer {
        if !self.consumers.contains_key(&client) {
            let process = self.new_process();
            let new = RecordedConsumer {
                process,
                since,
                assigned: BTreeSet::new(),
                is_member: false,
                rebalanced: BTreeSet::new(),
            };
            self.consumers.insert(client, new);
        }
        self.consumers.get_mut(&client).expect("the consumer was inserted above")
    }

    fn client(&mut self, client: ProcessId) -> u32 {
        let (texts, names) = (&mut self.history.texts, &self.names);
        *self.clients.entry(client).or_insert_with(|| {
            texts.push(names.process(client).into_owned());
            u32::try_from(texts.len() - 1).unwrap_or(u32::MAX)
        })
    }

    fn key(&mut self, partition: TopicPartition) -> Key {
        if let Some(existing) = self.keys.get(&partition) {
            return *existing;
        }
        let number = u32::try_from(self.history.keys.len()).unwrap_or(u32::MAX);
        self.history.keys.push(Scalar::Number(i64::from(number)));
        self.history.names.insert(Key(number), self.names.partition(partition));
        self.keys.insert(partition, Key(number));
        Key(number)
    }
}

impl Operation {
    fn empty(process: i64, invoked: HistoryPoint, completed: HistoryPoint) -> Self {
        Self {
            process,
            function: Function::Other,
            outcome: OperationOutcome::Ok,
            invoked,
            completed,
            actions: Vec::new(),
            keys: Vec::new(),
            starts_anew: false,
            client: None,
            line: 0,
        }
    }
}
