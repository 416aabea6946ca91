//! The lab's producers and consumers.
//!
//! A client learns the current leader whenever a request fails, so it can keep sending to a leader
//! that has been replaced.

use std::sync::Arc;

use bytes::Bytes;
use serde::Deserialize;
use serde_json::{Map, Value, json};
use tribunal_core::choice::{ChoiceKind, Subject};
use tribunal_core::error::ErrorCode;
use tribunal_core::event::{
    Acks, ClientFact, PollFacts, PositionReason, ReadRecord, SentRecord, WorldFact,
};
use tribunal_core::ids::{BrokerId, Incarnation, LeaderEpoch, Offset, ProcessId, SendId, Step};
use tribunal_core::sorted::SortedMap;
use tribunal_core::time::Timestamp;

use super::checks::History;
use super::events::{PARTITION, error_code, identify};
use super::network::{Message, Network, object};
use super::state::{AUDITOR, PRODUCERS, State, name};
use super::violation::ViolationKind;

/// The times of the clients, in milliseconds.
const REQUEST_TIMEOUT: u64 = 400;
const RETRY_BACKOFF: u64 = 50;
const POLL_INTERVAL: u64 = 100;
const SEND_INTERVAL: (u64, u64) = (80, 240);
/// The maximum distance between an idempotent producer's oldest unacknowledged record and its next
/// record.
const WINDOW: u32 = 2;
pub(super) const MAX_RECORDS: usize = 7;

/// A record that a producer has created. Its value is the producer's letter followed by its
/// sequence number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct RecordId {
    pub producer: ProcessId,
    pub sequence: u32,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum RequestKind {
    Produce(RecordId),
    Fetch { offset: u64 },
}

#[derive(Clone, Debug)]
pub(super) struct Request {
    pub client: ProcessId,
    pub broker: BrokerId,
    pub kind: RequestKind,
    pub step: Step,
    sent_at: u64,
    /// Whether the cluster was able to serve the request when it was sent.
    was_available: bool,
    /// Whether the request deliberately asks for an error.
    is_probe: bool,
    /// Whether the broker acted as the leader when the request arrived.
    pub reached_leader: bool,
    /// The incarnation of the broker that has received the request and has not responded yet.
    pub held_by: Option<Incarnation>,
}

/// A response to a client.
#[derive(Debug, Deserialize)]
pub(super) struct Response {
    pub id: u64,
    pub error: Option<String>,
    pub offset: Option<u64>,
    pub records: Option<Vec<FetchedRecord>>,
    pub high_watermark: Option<u64>,
    pub log_start: Option<u64>,
}

#[derive(Debug, Deserialize)]
pub(super) struct FetchedRecord {
    pub offset: u64,
    pub value: String,
}

#[derive(Default)]
struct Client {
    leader: Option<BrokerId>,
    /// The time of the next new request.
    due_at: u64,
    /// A producer's next sequence number.
    sequence: u32,
    /// The unacknowledged records of an idempotent producer, each with the time of its retry if it
    /// is not in flight.
    unacknowledged: SortedMap<u32, Option<u64>>,
    /// A consumer's position.
    position: u64,
}

#[derive(Default)]
pub(super) struct Clients {
    clients: SortedMap<ProcessId, Client>,
    /// Every request of the run, by ID.
    pub requests: SortedMap<u64, Request>,
    /// The IDs of the requests that have neither a response nor timed out.
    open: Vec<u64>,
    pub is_writing: bool,
    /// Whether the brokers and links that are needed to serve a request work.
    pub is_available: bool,
}

impl RecordId {
    pub fn value(self) -> String {
        format!("{}{}", if self.producer == PRODUCERS[0] { 'A' } else { 'B' }, self.sequence)
    }

    fn send(self) -> SendId {
        SendId(self.sequence + 1)
    }
}

fn acks(state: &State<'_>) -> Acks {
    if state.stage.acks_all { Acks::All } else { Acks::Leader }
}

impl Clients {
    /// Starts a client, whose first request is due at `due_at`.
    pub fn add(&mut self, process: ProcessId, due_at: u64, state: &mut State<'_>) {
        self.clients
            .insert(process, Client { leader: state.metadata.leader, due_at, ..Client::default() });
        state.emit(process, WorldFact::ProcessStarted { incarnation: Incarnation(1) });
        if !PRODUCERS.contains(&process) {
            let why = PositionReason::Beginning;
            state.emit(
                process,
                ClientFact::PositionSet {
                    partition: PARTITION,
                    offset: Offset::ZERO,
                    epoch: None,
                    why,
                },
            );
        }
    }

    /// Starts the final consumer, and sends the requests that get an error or no records from a
    /// correct broker.
    pub fn start_audit(
        &mut self,
        state: &mut State<'_>,
        network: &mut Network,
        history: &mut History,
    ) {
        self.add(AUDITOR, state.now, state);
        for broker in state.broker_ids() {
            let mut probes =
                vec![(AUDITOR, RequestKind::Fetch { offset: state.log(broker).end() })];
            if state.metadata.leader == Some(broker) {
                probes.push((AUDITOR, RequestKind::Fetch { offset: state.log(broker).end() + 1 }));
            } else {
                probes.push((AUDITOR, RequestKind::Fetch { offset: state.log(broker).start }));
                probes.push((
                    PRODUCERS[0],
                    RequestKind::Produce(self.create_record(PRODUCERS[0], state, history)),
                ));
            }
            for (client, kind) in probes {
                self.send(Some(broker), client, kind, state, network);
            }
        }
    }

    /// Returns whether the final consumer has reached the end of the leader's log, and every
    /// request has a response.
    pub fn has_finished_audit(&self, state: &State<'_>) -> bool {
        let end = state.metadata.leader.map(|leader| state.log(leader).end());
        self.open.is_empty() && self.clients.get(&AUDITOR).map(|auditor| auditor.position) >= end
    }

    pub fn tick(&mut self, state: &mut State<'_>, network: &mut Network, history: &mut History) {
        let has_expired = |id: &&u64| {
            self.requests
                .get(id)
                .is_some_and(|request| state.now >= request.sent_at + REQUEST_TIMEOUT)
        };
        for id in self.open.iter().filter(has_expired).copied().collect::<Vec<_>>() {
            self.close(id)
                .into_iter()
                .for_each(|request| self.handle_error(&request, ErrorCode::RequestTimedOut, state));
        }
        for process in self.clients.keys().copied().collect::<Vec<_>>() {
            if PRODUCERS.contains(&process) {
                self.tick_producer(process, state, network, history);
                continue;
            }
            let is_waiting = self
                .open
                .iter()
                .filter_map(|id| self.requests.get(id))
                .any(|request| request.client == process);
            let Client { due_at, position, .. } = *self.client(process);
            if !is_waiting && state.now >= due_at {
                self.send(None, process, RequestKind::Fetch { offset: position }, state, network);
            }
        }
    }

    fn client(&mut self, process: ProcessId) -> &mut Client {
        self.clients.entry(process).or_default()
    }

    fn tick_producer(
        &mut self,
        producer: ProcessId,
        state: &mut State<'_>,
        network: &mut Network,
        history: &mut History,
    ) {
        let (is_writing, client) = (self.is_writing, self.client(producer));
        let has_room = client
            .unacknowledged
            .keys()
            .next()
            .is_none_or(|oldest| client.sequence - oldest < WINDOW);
        let retries = client
            .unacknowledged
            .iter()
            .filter(|(_, retry_at)| retry_at.is_some_and(|at| at <= state.now));
        let mut records: Vec<RecordId> =
            retries.map(|(sequence, _)| RecordId { producer, sequence: *sequence }).collect();
        if is_writing && has_room && state.now >= client.due_at {
            let subject = Subject::for_process(producer);
            client.due_at = state.now
                + state.choose(ChoiceKind::WorkloadTime, subject, SEND_INTERVAL.0, SEND_INTERVAL.1);
            records.push(self.create_record(producer, state, history));
        }
        for record in records {
            if state.stage.idempotence {
                self.client(producer).unacknowledged.insert(record.sequence, None);
            }
            self.send(None, producer, RequestKind::Produce(record), state, network);
        }
    }

    fn create_record(
        &mut self,
        producer: ProcessId,
        state: &mut State<'_>,
        history: &mut History,
    ) -> RecordId {
        let client = self.client(producer);
        let id = RecordId { producer, sequence: client.sequence };
        client.sequence += 1;
        let (key, digest) = identify(&id.value());
        let record = Arc::new(SentRecord {
            key,
            value: Some(Bytes::new()),
            timestamp: Timestamp::NONE,
            digest,
        });
        state.emit(
            producer,
            ClientFact::SendInvoked {
                partition: PARTITION,
                send: id.send(),
                acks: acks(state),
                record,
            },
        );
        history.add_record(id);
        id
    }

    /// Sends a request to the client's leader, or sends a probe to the broker `probed`.
    fn send(
        &mut self,
        probed: Option<BrokerId>,
        client: ProcessId,
        kind: RequestKind,
        state: &mut State<'_>,
        network: &mut Network,
    ) {
        let Some(broker) = probed.or(self.client(client).leader) else { return };
        let id = self.requests.len() as u64 + 1;
        let body = match kind {
            RequestKind::Fetch { offset } => {
                json!({ "type": "fetch", "id": id, "offset": offset, "max_records": MAX_RECORDS })
            }
            RequestKind::Produce(record) => {
                let value = record.value();
                let mut fields = object(json!({
                    "value": value,
                    "checksum": value.bytes().map(u64::from).sum::<u64>()
                }));
                if state.stage.idempotence {
                    fields.extend(object(
                        json!({ "producer": name(client), "sequence": record.sequence }),
                    ));
                }
                json!({
                    "type": "produce",
                    "id": id,
                    "acks": if state.stage.acks_all { "all" } else { "1" },
                    "record": fields
                })
            }
        };
        let step = network.send(state, client, broker.process(), object(body));
        let is_addressed_correctly = probed.is_some() || state.metadata.leader == Some(broker);
        let was_available = self.is_available
            && is_addressed_correctly
            && network.is_healthy(client, broker.process());
        let (sent_at, is_probe) = (state.now, probed.is_some());
        let request = Request {
            client,
            broker,
            kind,
            step,
            sent_at,
            was_available,
            is_probe,
            reached_leader: false,
            held_by: None,
        };
        self.requests.insert(id, request);
        self.open.push(id);
    }

    /// Returns the requests that a broker holds and that have not timed out.
    pub fn waiting_for(
        &self,
        broker: BrokerId,
        incarnation: Incarnation,
    ) -> impl Iterator<Item = (u64, &Request)> {
        let open = self.open.iter().filter_map(|id| Some((*id, self.requests.get(id)?)));
        open.filter(move |(_, request)| {
            request.broker == broker && request.held_by == Some(incarnation)
        })
    }

    fn close(&mut self, id: u64) -> Option<Request> {
        self.open.remove(self.open.iter().position(|open| *open == id)?);
        self.requests.get(&id).cloned()
    }

    /// Handles a response whose format has been checked when it was sent.
    pub fn receive(&mut self, message: &Message, state: &mut State<'_>, history: &mut History) {
        let Ok(response) = parse_response(&message.body) else { return };
        let Some(request) = self.close(response.id) else { return };
        if let Some(code) = error_code(&message.body) {
            let is_expected = code == ErrorCode::OffsetOutOfRange
                && matches!(request.kind, RequestKind::Fetch { .. });
            match response.log_start.filter(|_| is_expected) {
                _ if request.is_probe => {}
                Some(start) => self.reset_position(request.client, start, state),
                None => self.handle_error(&request, code, state),
            }
            return;
        }
        let (partition, client) = (PARTITION, self.client(request.client));
        if let (RequestKind::Produce(record), Some(offset)) = (request.kind, response.offset) {
            client.unacknowledged.remove(&record.sequence);
            let (send, by, digest) =
                (record.send(), Some(request.broker), identify(&record.value()).1);
            let fact = ClientFact::SendAcknowledged {
                partition,
                send,
                acks: acks(state),
                offset: Some(Offset(offset)),
                by,
                digest,
            };
            let step = state.emit(request.client, fact);
            history.confirm(
                state,
                offset,
                &record.value(),
                step,
                format!("was acknowledged to {}", name(request.client)),
            );
        }
        let Some(records) = response
            .records
            .filter(|_| !request.is_probe && matches!(request.kind, RequestKind::Fetch { .. }))
        else {
            return;
        };
        client.position += records.len() as u64;
        client.due_at = state.now
            + if request.client == AUDITOR && !records.is_empty() { 0 } else { POLL_INTERVAL };
        let high_watermark = Offset(response.high_watermark.unwrap_or(0));
        let poll = PollFacts {
            partition,
            records: records.iter().map(read_record).collect(),
            position: Offset(client.position),
            high_watermark,
        };
        let step = state.emit(request.client, ClientFact::PollReturned { poll: Arc::new(poll) });
        if records.is_empty() && Self::must_succeed(&request, state) {
            history.check_empty_fetch(state, &request, client.position);
        }
        for record in records {
            history.confirm(
                state,
                record.offset,
                &record.value,
                step,
                format!("was read by {}", name(request.client)),
            );
        }
    }

    fn reset_position(&mut self, consumer: ProcessId, start: u64, state: &mut State<'_>) {
        self.client(consumer).position = start;
        let fact = ClientFact::PositionSet {
            partition: PARTITION,
            offset: Offset(start),
            epoch: None,
            why: PositionReason::Reset,
        };
        state.emit(consumer, fact);
    }

    /// Returns whether the cluster was available and stable for the whole life of a request.
    fn must_succeed(request: &Request, state: &State<'_>) -> bool {
        request.was_available && request.sent_at >= state.stable_from
    }

    fn handle_error(&mut self, request: &Request, code: ErrorCode, state: &mut State<'_>) {
        let (client, partition) = (self.client(request.client), PARTITION);
        client.leader = state.metadata.leader.or(client.leader);
        let (fact, description) = match request.kind {
            RequestKind::Fetch { offset } => {
                client.due_at = state.now + POLL_INTERVAL;
                (
                    ClientFact::ReadFailed { partition, offset: Offset(offset), code },
                    format!("fetch at offset {offset}"),
                )
            }
            RequestKind::Produce(record) => {
                let (send, digest) = (record.send(), identify(&record.value()).1);
                let fact = match client.unacknowledged.get_mut(&record.sequence) {
                    Some(retry_at) => {
                        *retry_at = Some(state.now + RETRY_BACKOFF);
                        ClientFact::SendRetried { partition, first: send, records: 1, code }
                    }
                    None if code == ErrorCode::NotEnoughReplicas => {
                        ClientFact::SendFailed { partition, send, digest, code }
                    }
                    None => ClientFact::SendUnknown { partition, send, digest, code },
                };
                (fact, format!("write of {}", record.value()))
            }
        };
        let step = state.emit(request.client, fact);
        if Self::must_succeed(request, state) {
            let result = if code == ErrorCode::RequestTimedOut {
                "got no response within 400 ms".to_owned()
            } else {
                format!("failed with {code}")
            };
            let text = format!(
                "{}'s {description} to {} {result}, although enough brokers were running and \
                 connected.",
                name(request.client),
                request.broker
            );
            state.fail(ViolationKind::Unavailable, text, &[request.step, step]);
        }
    }
}

pub(super) fn parse_response(body: &Map<String, Value>) -> Result<Response, String> {
    Response::deserialize(body).map_err(|error| error.to_string())
}

fn read_record(record: &FetchedRecord) -> ReadRecord {
    let (key, digest) = identify(&record.value);
    ReadRecord {
        offset: Offset(record.offset),
        leader_epoch: LeaderEpoch::ZERO,
        timestamp: Timestamp::NONE,
        key,
        digest,
    }
}
