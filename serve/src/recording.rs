//! Records a session's trace, which contains every simulated event as well as the applications'
//! sends, acknowledgments and fetched records.
//!
//! A simulated producer emits an event for each record that it sends, and the invariant checks
//! compare those events with the logs. For an external client, this module derives the same events
//! from the batches in its Produce requests. The invariant checks can then verify that every
//! acknowledged record is still readable.

use std::collections::VecDeque;
use std::panic::Location;
use std::sync::Arc;

use bytes::Bytes;
use tribunal_core::error::ErrorCode;
use tribunal_core::event::{Acks, ClientFact, ConnectionNumber, Event, Fact, RunFacts, SentRecord};
use tribunal_core::ids::{BrokerId, Digest, Offset, ProcessId, SendId, TopicPartition};
use tribunal_core::internal::{NoteContent, RecordHeaders, note_for_client};
use tribunal_core::protocol::{ProduceRequest, ProduceResponse, Response};
use tribunal_core::record::{BatchHeader, RecordBatch, digest};
use tribunal_core::sim::world::World;
use tribunal_core::trace::file::TraceFile;
use tribunal_core::trace::stream::TraceStream;
use tribunal_core::trace::{Source, Trace, TraceError};

/// The maximum trace size in bytes. A trace of this size holds a few million events and is still
/// small enough for `tribunal watch` to open.
const BYTES_MAX: u64 = 256 << 20;

/// A recorder that stores a session's events, up to a size limit.
pub(crate) struct SessionRecording {
    /// The trace stream, or `None` if a temporary file could not be created.
    stream: Option<TraceStream>,
    /// Whether a session file or a live view needs the records even after the trace is full.
    pub is_watched: bool,
    sends: u32,
    /// The Produce requests whose events have not been observed yet. Each entry holds the request's
    /// first send ID and its connection.
    senders: VecDeque<(SendId, ConnectionNumber)>,
}

/// The records of a Produce request that is waiting for its response.
pub(crate) struct PendingSends {
    acks: Acks,
    broker: BrokerId,
    partitions: Vec<(TopicPartition, Vec<(SendId, Digest)>)>,
}

impl SessionRecording {
    pub fn new() -> Self {
        let stream = TraceStream::create(BYTES_MAX).ok();
        Self { stream, is_watched: false, sends: 0, senders: VecDeque::new() }
    }

    pub fn is_open(&self) -> bool {
        self.stream.as_ref().is_some_and(TraceStream::is_open)
    }

    fn tracks_records(&self) -> bool {
        self.is_watched || self.is_open()
    }

    pub fn observe(&mut self, event: &Event, source: &'static Location<'static>) {
        if let Some(stream) = &mut self.stream {
            stream.observe(event, source);
        }
        if let Fact::Client(ClientFact::SendInvoked { send, .. }) = &event.fact {
            while self.senders.get(1).is_some_and(|(first, _)| first <= send) {
                self.senders.pop_front();
            }
        }
    }

    /// Returns the connection that sent the most recently observed record.
    pub fn last_sender(&self) -> ConnectionNumber {
        self.senders.front().map(|(_, connection)| *connection).unwrap_or_default()
    }

    /// Writes the trace recorded so far, and returns whether it covers the whole session.
    pub fn save(&mut self, file: TraceFile<'_>, run: RunFacts) -> Result<bool, TraceError> {
        let write_error = || TraceError::Unwritable {
            path: file.path.display().to_string(),
            why: "the session was not recorded because no temporary directory is available"
                .to_owned(),
        };
        self.stream.as_mut().ok_or_else(write_error)?.save(file, run)?;
        Ok(self.is_open())
    }

    pub fn set_attachments(&mut self, attachments: Vec<Source>) {
        if let Some(stream) = &mut self.stream {
            stream.attachments = attachments;
        }
    }

    pub fn set_verdict(&mut self, verdict: Option<Source>) {
        if let Some(stream) = &mut self.stream {
            stream.verdict = verdict;
        }
    }

    pub fn trace(&mut self, run: RunFacts) -> Option<Trace> {
        self.stream.as_mut().filter(|stream| stream.is_open())?.read(run).ok()
    }

    /// Emits an event for each partition from which a Fetch response returns records to an
    /// application.
    pub fn record_fetch(
        &self,
        response: &Response,
        client: ProcessId,
        client_id: &Arc<String>,
        world: &mut World,
    ) {
        let Response::Fetch(fetch) = response else { return };
        let header = |batch: Option<&Bytes>| BatchHeader::parse(batch?).ok();
        for fetched in fetch.partitions.iter().filter(|_| self.tracks_records()) {
            if let Some((first, last)) =
                header(fetched.batches.first()).zip(header(fetched.batches.last()))
            {
                let (partition, from, to) =
                    (fetched.partition, first.base_offset, last.last_offset().next());
                world.emit_client_event(
                    client,
                    ClientFact::RecordsFetched {
                        partition,
                        from,
                        to,
                        client: Arc::clone(client_id),
                    },
                );
            }
        }
    }

    /// Emits a send event for each record in an application's Produce request.
    pub fn record_sends(
        &mut self,
        request: &ProduceRequest,
        connection: ConnectionNumber,
        client: ProcessId,
        broker: BrokerId,
        world: &mut World,
    ) -> Option<PendingSends> {
        // Decoding records is expensive, so skip it when nothing uses their events.
        if !self.tracks_records() {
            return None;
        }
        self.senders.push_back((SendId(self.sends.saturating_add(1)), connection));
        let mut partitions = Vec::with_capacity(request.partitions.len());
        for item in &request.partitions {
            // The broker will reject a batch that cannot be decoded.
            let Ok(batch) = RecordBatch::decode(item.batch.clone()) else { continue };
            let mut sends = Vec::with_capacity(batch.records.len());
            for record in batch.records {
                self.sends = self.sends.saturating_add(1);
                let (send, digest) =
                    (SendId(self.sends), digest(record.key.as_deref(), record.value.as_deref()));
                let (partition, acks) = (item.partition, request.acks);
                // A header shares the memory of its whole request, which a note would keep alive.
                let copy = |bytes: &Bytes| Bytes::copy_from_slice(bytes);
                let headers = Vec::from_iter(
                    record.headers.iter().map(|(key, value)| (copy(key), value.as_ref().map(copy))),
                );
                let record = SentRecord {
                    key: record.key,
                    value: record.value,
                    timestamp: record.timestamp,
                    digest,
                };
                world.emit_client_event(
                    client,
                    ClientFact::SendInvoked { partition, send, acks, record: Arc::new(record) },
                );
                if !headers.is_empty() {
                    let headers = Arc::new(RecordHeaders { digest, headers });
                    note_for_client(world, client, NoteContent::Headers(headers));
                }
                if acks == Acks::None {
                    // With acks=0, a producer considers a record delivered as soon as it is sent.
                    world.emit_client_event(
                        client,
                        ClientFact::SendAcknowledged {
                            partition,
                            send,
                            acks,
                            offset: None,
                            by: None,
                            digest,
                        },
                    );
                }
                sends.push((send, digest));
            }
            partitions.push((item.partition, sends));
        }
        (request.acks != Acks::None).then_some(PendingSends {
            acks: request.acks,
            broker,
            partitions,
        })
    }
}

impl PendingSends {
    /// Replaces the broker, because the request was retried.
    pub fn answered_by(self, broker: BrokerId) -> Self {
        Self { broker, ..self }
    }

    /// Records the outcome of each send when the application receives its response.
    pub fn record_response(self, response: &Response, client: ProcessId, world: &mut World) {
        let Response::Produce(ProduceResponse { partitions }) = response else { return };
        for (partition, sends) in &self.partitions {
            let Some(produced) =
                partitions.iter().find(|produced| produced.partition == *partition)
            else {
                continue;
            };
            for (index, (send, digest)) in (0..).zip(sends) {
                let (partition, send, digest) = (*partition, *send, *digest);
                let fact = match produced.result {
                    Ok(base) => {
                        let (acks, offset, broker) =
                            (self.acks, Some(Offset(base.0 + index)), Some(self.broker));
                        ClientFact::SendAcknowledged {
                            partition,
                            send,
                            acks,
                            offset,
                            by: broker,
                            digest,
                        }
                    }
                    // The application may retry, and a retriable error does not reveal whether the
                    // first attempt was written.
                    Err(code) if code.is_retriable() => {
                        ClientFact::SendUnknown { partition, send, digest, code }
                    }
                    Err(code) => ClientFact::SendFailed { partition, send, digest, code },
                };
                world.emit_client_event(client, fact);
            }
        }
    }

    /// Marks the outcome of each send as unknown because the connection closed before the response
    /// arrived.
    pub fn record_disconnect(self, client: ProcessId, world: &mut World) {
        for (partition, sends) in self.partitions {
            for (send, digest) in sends {
                world.emit_client_event(
                    client,
                    ClientFact::SendUnknown {
                        partition,
                        send,
                        digest,
                        code: ErrorCode::NetworkException,
                    },
                );
            }
        }
    }
}
