//! Tests that a session file with an external client either replays the same events or fails with a
//! clear error.

#![allow(clippy::indexing_slicing, reason = "a test may panic")]

use std::fs;
use std::panic::Location;
use std::path::{Path, PathBuf};

use tribunal::event::canonical::Field;
use tribunal::event::{Acks, ConnectionNumber, Event, RunFacts};
use tribunal::ids::{CorrelationId, ProcessId, TopicId, TopicPartition};
use tribunal::live::external_clients::{ExchangeStatus, Gateway};
use tribunal::live::replay::{Replay, SessionError, SessionFile, is_session_file};
use tribunal::live::{ClusterDefinition, Live, RecordingExtent};
use tribunal::protocol::{
    ListOffsetsPartition, ListOffsetsRequest, OffsetSpec, ProducePartition, ProduceRequest, Request,
};
use tribunal::record::BatchBuilder;
use tribunal::sim::world::World;
use tribunal::time::{Duration, Instant, Timestamp};
use tribunal::trace::file::TraceFile;
use tribunal::trace::{REVISION, TraceError};
use xxhash_rust::xxh64::xxh64;

/// An application that writes a record to the first topic every 100 ms. The application's clock
/// jumps straight to the time of the next record.
#[derive(Default)]
struct Application {
    process: Option<ProcessId>,
    connection: Option<ConnectionNumber>,
    next: Instant,
    sent: u32,
}

impl Gateway for Application {
    fn exchange(&mut self, world: &mut World, until: Instant) -> ExchangeStatus {
        if world
            .take_arrivals()
            .iter()
            .any(|(_, message)| matches!(message, tribunal::context::Message::Disconnected { .. }))
        {
            self.connection = None;
        }
        let Some(process) = self.process else {
            return ExchangeStatus {
                until: world.now(),
                newcomers: vec!["shop".to_owned()],
                is_called: false,
            };
        };
        // If the simulator's queue is empty, simulated time has to be advanced explicitly.
        let now = self.next.min(until);
        if world.next_time().is_none_or(|next| next > now) {
            assert!(world.begin_by(now).is_none(), "no event is due");
        }
        if self.next <= world.now() {
            self.next = world.now().plus(Duration::from_millis(100));
            self.sent += 1;
            let connection = *self.connection.get_or_insert_with(|| {
                world.connect(process, ProcessId::Broker(tribunal::BrokerId(1)))
            });
            let mut batch = BatchBuilder::new(Timestamp::RUN_START);
            batch.append(Timestamp::RUN_START, None, Some(b"order"), &[]);
            let partitions = vec![ProducePartition {
                partition: TopicPartition::default(),
                batch: batch.build(),
            }];
            let timeout = Duration::from_secs(1);
            let request = ProduceRequest {
                transactional_id: None,
                adds_own_partitions: false,
                acks: Acks::Leader,
                timeout,
                partitions,
            };
            world.send_on(connection, CorrelationId(self.sent), request.into());
        }
        ExchangeStatus { until: until.min(self.next), newcomers: Vec::new(), is_called: false }
    }

    fn admit(&mut self, _: &str, process: ProcessId) {
        self.process = Some(process);
    }

    fn observe(&mut self, _: &Event, _: &'static Location<'static>) {}

    fn save(&mut self, _: TraceFile<'_>, _: RunFacts) -> Result<bool, TraceError> {
        Ok(false)
    }
}

/// Saves a session that includes a crash and a network partition, and returns the file's path and
/// event count.
fn record_session(name: &str) -> (PathBuf, u32) {
    let path = std::env::temp_dir().join(format!("tribunal-{name}-{}.session", std::process::id()));
    let mut live =
        Live::start_cluster(7, ClusterDefinition::default()).expect("the cluster starts");
    live.record_session(&path).expect("the session file is writable");
    live.open(Box::new(Application::default()));
    live.run_admin_command("create-topic orders replication-factor=3")
        .expect("the admin command is valid");
    live.wait(Duration::from_millis(500));
    let link_fault = live.fault("cut = [\"b1\", \"b2\"]", true).expect("the fault is valid").number;
    live.wait(Duration::from_millis(300));
    live.end_fault(link_fault);
    live.fault("crash = \"b1\"", false).expect("the fault is valid");
    live.wait(Duration::from_secs(1));
    assert_eq!(live.finish_recording(), Some(Ok(RecordingExtent::Whole)));
    assert!(live.finish_recording().is_none());
    (path, live.next_step().0)
}

#[test]
fn session_file_replays_same_events() {
    let (path, events) = record_session("same");
    assert!(is_session_file(&path));
    let Replay { trace, difference } = SessionFile::read(&path)
        .and_then(|session| session.replay())
        .expect("the session file replays");
    assert_eq!(
        (difference, trace.last().map(|step| step.0)),
        (None, Some(events)),
        "RunEnded follows the recorded events"
    );
    let sent = trace.events.iter().filter(|event| {
        event.fact.name() == "ConnectionOpened" && event.process == ProcessId::Client(2)
    });
    assert!(sent.count() >= 1);
    assert_eq!(trace.names().process(ProcessId::Client(2)), "shop");
    fs::remove_file(path).expect("the session file exists");
}

#[test]
fn version_1_session_file_still_replays_identically() {
    let path =
        Path::new(env!("CARGO_MANIFEST_DIR")).join("data/released/19694ad5/format-1.session");
    let replay = SessionFile::read(&path)
        .and_then(|session| session.replay())
        .expect("the session file replays");
    assert_eq!(replay.difference, None);
    assert!(replay.trace.events.iter().any(|event| event.fact.name() == "TopicCreated"));
}

#[test]
fn session_of_another_revision_is_replayed_on_this_one() {
    let (path, _) = record_session("revision");
    let mut session = SessionFile::read(&path).expect("the file is valid");
    session.written_by = format!("0.1.0+sim.{}", REVISION + 1);
    let replay = session.replay().expect("the session is valid");
    assert_eq!((replay.difference, replay.trace.revision()), (None, Some(REVISION)));
}

/// Builds a session file with a different body and a valid checksum.
fn with_checksum(head: &[u8], body: &[u8]) -> Vec<u8> {
    [head, &(body.len() as u64).to_le_bytes(), body, &xxh64(body, 0).to_le_bytes()].concat()
}

#[test]
fn stored_events_do_not_depend_on_replay() {
    let (path, _) = record_session("stored");
    let replayed = SessionFile::read(&path)
        .and_then(|session| session.replay())
        .expect("the session file replays")
        .trace;

    // Another seed has the same effect as another simulator revision. The seed follows two tags and
    // the scenario's text.
    let bytes = fs::read(&path).expect("the file was written");
    let mut rest = &bytes[12..bytes.len() - 8];
    String::take(&mut rest).expect("the header has the program version");
    let (head, mut body) = (&bytes[..bytes.len() - 8 - rest.len()], rest[8..].to_vec());
    let text = String::take(&mut &body[2..]).expect("the body has the scenario text");
    body[2 + 8 + text.len()] ^= 1;
    fs::write(&path, with_checksum(head, &body)).expect("the file is writable");

    let session = SessionFile::read(&path).expect("the checksum is valid");
    assert!(session.replay().expect("the inputs are valid").difference.is_some());
    let stored =
        session.stored_trace().expect("the events are valid").expect("the file stores events");
    assert_eq!((&stored.events, stored.hash), (&replayed.events, replayed.hash));
    assert!(
        stored.events.iter().all(|event| stored.source(event.step) == replayed.source(event.step))
    );
    fs::remove_file(path).expect("the file exists");
}

#[test]
fn rejects_invalid_session_file() {
    let (path, _) = record_session("refused");
    let bytes = fs::read(&path).expect("the file was written");
    let read = |bytes: &[u8]| {
        fs::write(&path, bytes).expect("the file is writable");
        SessionFile::read(&path)
    };
    assert_eq!(read(b"TRIBUNAL"), Err(SessionError::OtherKind));
    assert_eq!(read(b""), Err(SessionError::OtherKind));
    for end in [8, 11, 30, bytes.len() / 2, bytes.len() - 1] {
        assert!(matches!(read(&bytes[..end]), Err(SessionError::Truncated { .. })), "cut at {end}");
    }
    let changed = |index: usize, value: u8| {
        let mut changed = bytes.clone();
        changed[index] ^= value;
        changed
    };
    assert!(matches!(read(&changed(8, 64)), Err(SessionError::OtherFormat { format: 67, .. })));
    assert!(matches!(read(&changed(bytes.len() / 2, 1)), Err(SessionError::Damaged(_))));

    // Test a file body that has a valid checksum but does not contain a valid session.
    let mut head = &bytes[12..];
    String::take(&mut head).expect("the header has the program version");
    let (head, body) = bytes[..bytes.len() - 8].split_at(bytes.len() - head.len());
    let body = &body[8..];
    assert_eq!(read(&with_checksum(head, body)), read(&bytes));
    for (index, value) in (0..body.len()).step_by(body.len() / 40).zip((1..=255).cycle()) {
        let mut changed = body.to_vec();
        changed[index] ^= value;
        // The replay must terminate, either with an error or with a trace.
        let session = read(&with_checksum(head, &changed)).expect("the checksum is valid");
        assert_ne!(session.stored_trace(), Ok(None));
        let replay = session.replay();
        assert!(
            replay.is_err() || replay.is_ok_and(|replay| replay.trace.events.len() > 1),
            "{value} at {index}"
        );
    }
    let hostile = [&[0, 8][..], &u64::MAX.to_le_bytes()].concat();
    for body in [&[][..], &[9], &hostile, &body[..body.len() / 2]] {
        let session = read(&with_checksum(head, body)).expect("the checksum is valid");
        assert!(session.replay().is_err() && session.stored_trace().is_err());
    }
    fs::remove_file(path).expect("the file exists");
}

#[test]
fn list_offsets_request_round_trips() {
    let time = Timestamp(5);
    let (partition, current_leader_epoch) =
        (TopicPartition::new(TopicId(3), tribunal::ids::PartitionIndex(4)), None);
    let specs = [
        OffsetSpec::Earliest,
        OffsetSpec::Latest,
        OffsetSpec::LastStable,
        OffsetSpec::LogEnd,
        OffsetSpec::Timestamp(time),
        OffsetSpec::StableTimestamp(time),
        OffsetSpec::MaxTimestamp,
    ];
    let partitions =
        specs.map(|spec| ListOffsetsPartition { partition, current_leader_epoch, spec }).to_vec();
    let request = Request::from(ListOffsetsRequest { partitions });
    let mut bytes = Vec::new();
    request.put(&mut bytes);
    assert_eq!(Request::take(&mut &bytes[..]), Ok(request));
}
