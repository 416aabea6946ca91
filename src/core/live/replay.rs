//! Replays a session with external clients from the file that
//! [`Live::record_session`](super::Live::record_session) wrote. A replay compares every event with
//! the recording and needs no clients, sockets or real clock.

use std::collections::VecDeque;
use std::fs::File;
use std::io;
use std::panic::Location;
use std::path::Path;

use bytes::Bytes;
use thiserror::Error;

use super::diverged::{ConnectionMap, time_limits};
use super::external_clients::run_facts;
use super::offset_limits::check_offsets;
use super::session_file::{BYTES_MAX, FORMAT_1, FORMAT_2, KIND, SessionEntry, event_hash};
use crate::event::canonical::Field as _;
use crate::event::{Event, Fact, LogFact, ReplicaFact, RunFacts, WorldFact};
use crate::ids::Step;
use crate::scenario::{self, Scenario, ScenarioError};
use crate::sim::assertion::catch_assertion;
use crate::sim::inputs::WorldInput;
use crate::sim::world::{LocatedEvent, World};
use crate::time::Instant;
use crate::trace::container::{self, CHECKSUM_BYTES, ContainerError, Kind};
use crate::trace::stream::boundary_events;
use crate::trace::{PROGRAM, Recorder, Source, Trace, revision};
use tribunal_files::{read_bytes, starts_with};

/// The room for the timers and the record headers of a session.
const NOTE_BYTES_MAX: u64 = 32 << 20;

/// An error from reading or replaying a session file.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum SessionError {
    #[error("cannot read the session file: {0}")]
    Unreadable(String),
    #[error("not a session file: expected the file to start with `TRIBSESS`")]
    OtherKind,
    #[error("unsupported session file format {format} (written by tribunal {written_by}): tribunal {PROGRAM} reads formats \
     up to {}", KIND.format)]
    OtherFormat { format: u32, written_by: String },
    #[error("the file exceeds the maximum size of a session file")]
    TooLarge,
    /// The file is incomplete. Both sizes are in bytes.
    #[error("the session file is truncated: expected {wants} bytes, but found {has}")]
    Truncated { has: u64, wants: u64 },
    #[error("the session file is corrupt: {0}")]
    Damaged(String),
}

/// A recorded session that can be replayed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SessionFile {
    /// The version and the simulator revision that recorded the session. The replay of another
    /// revision may produce different events.
    pub written_by: String,
    kind: Kind,
    body: Bytes,
}

/// The result of replaying a session.
#[derive(Clone, Debug, PartialEq)]
pub struct Replay {
    /// The trace, in the form that [`Live::save_trace`](super::Live::save_trace) writes. If the
    /// replay diverges from the recording, the trace continues with this version's responses to the
    /// recorded requests.
    pub trace: Trace,
    /// The first step at which the replay differs from the recorded session, if any.
    pub difference: Option<Step>,
}

/// Returns whether a file starts with the magic bytes of a session file.
#[must_use]
pub fn is_session_file(path: &Path) -> bool {
    starts_with(path, KIND.magic)
}

impl SessionFile {
    /// Reads a session file. Returns an error if the file is unreadable or is not a complete
    /// session file.
    pub fn read(path: &Path) -> Result<Self, SessionError> {
        let read_error = |error: io::Error| match error.kind() {
            io::ErrorKind::FileTooLarge => SessionError::TooLarge,
            _ => SessionError::Unreadable(error.to_string()),
        };
        let file = File::open(path).map_err(read_error)?;
        // Check the magic bytes first, because the path may be an endless device file.
        if !is_session_file(path) {
            return Err(SessionError::OtherKind);
        }
        // The size limit includes the notes, the scenario text and the names from it, which are
        // stored after the last input.
        let bytes_max = BYTES_MAX + NOTE_BYTES_MAX + 4 * scenario::BYTES_MAX + 1_024;
        Self::from_bytes(read_bytes(file, bytes_max).map_err(read_error)?)
    }

    /// Like [`SessionFile::read`], but takes the contents of the file.
    #[doc(hidden)]
    pub fn from_bytes(bytes: Vec<u8>) -> Result<Self, SessionError> {
        let (kind, decoded) = match container::body(&bytes, KIND) {
            Err(ContainerError::OtherFormat { format: 1, .. }) => {
                (FORMAT_1, container::body(&bytes, FORMAT_1))
            }
            Err(ContainerError::OtherFormat { format: 2, .. }) => {
                (FORMAT_2, container::body(&bytes, FORMAT_2))
            }
            decoded => (KIND, decoded),
        };
        let (writer_version, body) = decoded.map_err(|error| match error {
            ContainerError::OtherKind => SessionError::OtherKind,
            ContainerError::OtherFormat { format, written_by: writer_version } => {
                SessionError::OtherFormat { format, written_by: writer_version }
            }
            ContainerError::Truncated { has, wants } => SessionError::Truncated { has, wants },
            ContainerError::Damaged(io_error) => SessionError::Damaged(io_error),
        })?;
        let header_length = bytes.len() - CHECKSUM_BYTES - body.len();
        let body = header_length..header_length + body.len();
        Ok(Self { written_by: writer_version, kind, body: Bytes::from(bytes).slice(body) })
    }

    /// Replays the session. Returns [`SessionError::Damaged`] if the recorded inputs are invalid.
    pub fn replay(&self) -> Result<Replay, SessionError> {
        let mut outcome = Err(String::new());
        // The simulator assumes that its inputs are valid. Inputs recorded by another version may
        // violate the simulator's assertions, so catch any panic.
        let guard = catch_assertion(|| outcome = self.run());
        guard.and(outcome).map_err(SessionError::Damaged)
    }

    /// Returns the trace that the file stores, without simulating the session. Returns `None` for a
    /// file of an earlier release, which stores only the inputs for [`SessionFile::replay`], and
    /// [`SessionError::Damaged`] if the events are invalid.
    pub fn stored_trace(&self) -> Result<Option<Trace>, SessionError> {
        (self.kind == KIND).then(|| self.read_events()).transpose().map_err(SessionError::Damaged)
    }

    /// Returns the number of events in the recorded session's trace.
    #[must_use]
    pub fn recorded_events(&self) -> u64 {
        // A trace has one more event than its recording, which marks the end of the run.
        self.entries()
            .map(|entry| event_hashes(entry).map_or(0, |hashes| hashes.len() as u64))
            .sum::<u64>()
            + 1
    }

    /// Returns the recorded inputs in order, starting with the scenario.
    #[doc(hidden)]
    pub fn inputs(&self) -> impl Iterator<Item = WorldInput> {
        self.entries().filter_map(|entry| {
            if let SessionEntry::Input(input) = entry { Some(input) } else { None }
        })
    }

    /// Returns the entries up to the first invalid one.
    fn entries(&self) -> impl Iterator<Item = SessionEntry> {
        let mut body = &self.body[..];
        std::iter::from_fn(move || SessionEntry::take(&mut body).ok())
    }

    fn read_events(&self) -> Result<Trace, String> {
        let (mut events, mut sources, mut source_of) = (Vec::new(), Vec::new(), Vec::new());
        let mut body = &self.body[..];
        loop {
            match SessionEntry::take(&mut body).map_err(|error| error.to_string())? {
                SessionEntry::Source { file, line } => sources.push(Source { file, line }),
                SessionEntry::Events(bytes) => {
                    for (event, source) in decode_events(&bytes)? {
                        if u64::from(event.step.0) != events.len() as u64 {
                            return Err(format!(
                                "event {} is labeled as step {}",
                                events.len(),
                                event.step.0
                            ));
                        }
                        // The stored source locations replace this placeholder.
                        events.push((event, Location::caller()));
                        source_of.push(source);
                    }
                }
                SessionEntry::Run(run) => {
                    check_offsets(&events)?;
                    // `RunEnded` has the source location of `RunStarted`.
                    source_of.extend(source_of.first().copied());
                    return Ok(Trace {
                        sources,
                        source_of,
                        written_by: self.written_by.clone(),
                        ..build_trace(&events, *run)?
                    });
                }
                SessionEntry::End { .. } => {
                    return Err("the recording does not end with a valid scenario".to_owned());
                }
                SessionEntry::Input(_) | SessionEntry::Checks(_) => {}
            }
        }
    }

    fn start(&self) -> Result<SessionStart, String> {
        let Some(WorldInput::New { text, seed }) = self.inputs().next() else {
            return Err("the recording does not start with a scenario".to_owned());
        };
        let (_, revision) = revision::split(&self.written_by);
        Ok(SessionStart { scenario: parse_scenario(&text, revision)?, text, seed, revision })
    }

    fn run(&self) -> Result<Replay, String> {
        let start = self.start()?;
        let mut replayer = Replayer::new(start.clone(), self.kind);
        let (difference, final_text) = self.compare(&mut replayer)?;
        if let Some(step) = difference {
            // The events follow their inputs in the file, so some inputs after the divergence have
            // been applied unchanged.
            replayer = Replayer::new(start.clone(), self.kind);
            self.apply_diverging(&mut replayer, step);
        }
        replayer.checked.extend(replayer.unchecked);
        let run = run_facts(&parse_scenario(&final_text, start.revision)?, start.seed);
        let mut trace = build_trace(&replayer.checked, run)?;
        // The verdict of a test applies only to the events that it recorded.
        trace.sources.extend(
            replayer
                .last_source
                .filter(|source| difference.is_none() && source.verdict().is_some()),
        );
        Ok(Replay { trace, difference })
    }

    /// Applies the inputs until the replay differs from the recording. Returns the step of that
    /// difference and the final scenario text.
    fn compare(&self, replayer: &mut Replayer) -> Result<(Option<Step>, String), String> {
        let mut body = &self.body[..];
        let mut difference = None;
        // The error of the first input that could not be applied. No further input is applied after
        // such an error.
        let mut invalid = None;
        loop {
            match SessionEntry::take(&mut body).map_err(|error| error.to_string())? {
                SessionEntry::End { text } => {
                    if let Some(error) = invalid.filter(|_| difference.is_none()) {
                        return Err(error);
                    }
                    return Ok((
                        difference.or(replayer.unchecked.front().map(|(event, _)| event.step)),
                        text,
                    ));
                }
                _ if difference.is_some() => {}
                SessionEntry::Input(input)
                    if invalid.is_none() && !matches!(input, WorldInput::New { .. }) =>
                {
                    // The file stores at least four bytes for every event. The remaining file size
                    // therefore limits the number of events, even if an input's count is corrupt.
                    let (mut applied, events_max) = (Ok(()), body.len() / 4 + EXTRA_EVENTS);
                    invalid = catch_assertion(|| applied = replayer.apply_input(input, events_max))
                        .and(applied)
                        .err();
                }
                entry @ (SessionEntry::Checks(_) | SessionEntry::Events(_)) => {
                    let first = event_hashes(entry)?.into_iter().find_map(|value| {
                        let has_event = !replayer.unchecked.is_empty();
                        replayer.check(value).err().map(|step| (step, has_event))
                    });
                    // The events follow their inputs, so an input can fail before the divergence
                    // that made it invalid is found. If every event up to that input matches the
                    // recording, the input itself is corrupt.
                    if let Some(error) =
                        invalid.take_if(|_| first.is_none_or(|(_, has_event)| !has_event))
                    {
                        return Err(error);
                    }
                    difference = first.map(|(step, _)| step);
                }
                SessionEntry::Source { file, line } => {
                    replayer.last_source = Some(Source { file, line });
                }
                SessionEntry::Input(_) | SessionEntry::Run(_) => {}
            }
        }
    }

    /// Applies all inputs to a replay that is known to diverge at `divergence`.
    fn apply_diverging(&self, replayer: &mut Replayer, divergence: Step) {
        let mut connections = ConnectionMap::new(divergence);
        let events_max = usize::try_from(2 * self.recorded_events()).unwrap_or(0) + EXTRA_EVENTS;
        for (input, limit) in self.inputs().zip(time_limits(self.inputs())).skip(1) {
            replayer.time_limit = limit;
            // An input that is no longer valid must not hide the later requests, so errors are
            // ignored.
            let _ = catch_assertion(|| {
                if let Some(input) = connections.adapt(input, &mut replayer.world) {
                    let _ = replayer.apply_input(input, events_max);
                }
            });
            replayer.take_events();
        }
    }
}

/// Decodes the contents of [`SessionEntry::Events`].
fn decode_events(mut bytes: &[u8]) -> Result<Vec<(Event, u16)>, String> {
    let mut events = Vec::new();
    while !bytes.is_empty() {
        let decoded = Event::take(&mut bytes).and_then(|event| Ok((event, u16::take(&mut bytes)?)));
        events.push(decoded.map_err(|error| error.to_string())?);
    }
    Ok(events)
}

/// Returns the hashes of the events that an entry records.
fn event_hashes(entry: SessionEntry) -> Result<Vec<u32>, String> {
    let mut buffer = Vec::new();
    Ok(match entry {
        SessionEntry::Checks(hashes) => hashes,
        SessionEntry::Events(bytes) => {
            decode_events(&bytes)?.iter().map(|(event, _)| event_hash(event, &mut buffer)).collect()
        }
        _ => Vec::new(),
    })
}

/// The number of extra events that the remaining inputs may produce after a replay has diverged
/// from the recording.
const EXTRA_EVENTS: usize = 100_000;

/// The scenario and the seed with which a session began.
#[derive(Clone)]
struct SessionStart {
    scenario: Scenario,
    /// The scenario's text as it was recorded.
    text: String,
    seed: u64,
    /// The simulator revision that recorded the session.
    revision: Option<u32>,
}

/// A replay in progress.
struct Replayer {
    world: World,
    /// The time beyond which the current input must not advance the simulation.
    time_limit: Instant,
    start: SessionStart,
    /// A reusable buffer for new events.
    events: Vec<LocatedEvent>,
    /// The replayed events that have not yet been compared with their recorded hashes.
    unchecked: VecDeque<LocatedEvent>,
    checked: Vec<LocatedEvent>,
    last_source: Option<Source>,
    /// A scratch buffer for [`event_hash`].
    buffer: Vec<u8>,
}

impl Replayer {
    fn new(start: SessionStart, kind: Kind) -> Self {
        let mut world = World::new(&start.scenario, start.seed, &[], true);
        if kind == FORMAT_1 {
            world.use_format_1_startup(&start.scenario);
        }
        Self {
            world,
            time_limit: Instant(u64::MAX),
            start,
            events: Vec::new(),
            unchecked: VecDeque::new(),
            checked: Vec::new(),
            last_source: None,
            buffer: Vec::new(),
        }
    }

    /// Applies a recorded input to the simulator. Fails if more than `events_max` events are
    /// waiting to be compared with the recording.
    fn apply_input(&mut self, input: WorldInput, events_max: usize) -> Result<(), String> {
        match input {
            WorldInput::Entries { count } => {
                for _ in 0..count {
                    let next = self
                        .world
                        .next_time()
                        .ok_or("the simulation ended before the recorded session did")?;
                    if next > self.time_limit {
                        break;
                    }
                    self.advance(next, events_max)?;
                }
            }
            WorldInput::Until { end, count } => {
                for _ in 0..count {
                    // Stop if no more work is scheduled before `end`.
                    if !self.advance(end.min(self.time_limit), events_max)? {
                        break;
                    }
                }
            }
            WorldInput::Connect { client, server } => drop(self.world.connect(client, server)),
            WorldInput::Send { connection, correlation, request } => {
                self.world.send_on(connection, correlation, request);
            }
            WorldInput::Tell { client, fact: Fact::Client(fact) } => {
                self.world.emit_client_event(client, fact);
            }
            WorldInput::LogIn { connection, identity, login } => {
                self.world.authenticate(connection, identity, login);
            }
            WorldInput::KafkaGroupErrors => {}
            WorldInput::External { client, change } => self.world.change_external(client, change),
            WorldInput::ClientId { connection, id } => self.world.set_client_id(connection, &id),
            WorldInput::HangUp { connection } => self.world.disconnect(connection),
            WorldInput::Call { connection, api: Some(api) } => {
                self.world.begin_call(connection, api);
            }
            WorldInput::Call { connection, api: None } => drop(self.world.end_call(connection)),
            WorldInput::Grow { text, from } => {
                let scenario = parse_scenario(&text, self.start.revision)?;
                self.world.extend(&scenario, from);
            }
            WorldInput::EndFault { fault, at } => self.world.end_fault(usize::from(fault.0), at),
            WorldInput::Tell { .. } | WorldInput::New { .. } => {
                return Err("the recording contains an input at an invalid position".to_owned());
            }
        }
        self.take_events();
        Ok(())
    }

    /// Processes the next input that is due at or before `end`. Returns `false` if there is no such
    /// input.
    fn advance(&mut self, end: Instant, events_max: usize) -> Result<bool, String> {
        let Some(mut turn) = self.world.begin_by(end) else { return Ok(false) };
        self.world.step(&mut turn);
        self.world.end(turn);
        self.take_events();
        if self.unchecked.len() > events_max {
            Err("the replay produced more events than the recording contains".to_owned())
        } else {
            Ok(true)
        }
    }

    fn take_events(&mut self) {
        self.world.take_events(&mut self.events);
        self.unchecked.extend(self.events.drain(..));
        // Discard the responses, because the external clients are not connected during a replay.
        self.world.take_arrivals();
    }

    /// Compares the next event with its recorded hash. Returns the step number as an error if the
    /// event differs or is missing.
    fn check(&mut self, value: u32) -> Result<(), Step> {
        let (event, source) = self.unchecked.pop_front().ok_or(self.world.next_step())?;
        // Ignore a hash mismatch for an event with an error message, because the wording may differ
        // between releases. If the replay hit a different error than the recording, later events
        // will reveal the divergence.
        let is_same = event_hash(&event, &mut self.buffer) == value
            || has_error_message(&event.fact)
            || self
                .with_recorded_text(&event)
                .is_some_and(|event| event_hash(&event, &mut self.buffer) == value);
        let step = event.step;
        self.checked.push((event, source));
        if is_same { Ok(()) } else { Err(step) }
    }

    /// Returns the `RunStarted` event with the recorded scenario text, or `None` for any other
    /// event. The parser changes the text of an earlier release, for example to hide its passwords.
    fn with_recorded_text(&self, event: &Event) -> Option<Event> {
        let Fact::World(WorldFact::RunStarted { run }) = &event.fact else { return None };
        let run = RunFacts { text: scenario::run_text(&self.start.text), ..RunFacts::clone(run) };
        Some(Event {
            fact: Fact::World(WorldFact::RunStarted { run: run.into() }),
            ..event.clone()
        })
    }
}

/// Returns whether an event contains an error message that is meant for people.
fn has_error_message(fact: &Fact) -> bool {
    matches!(
        fact,
        Fact::World(WorldFact::ProcessHalted { .. })
            | Fact::Replica(ReplicaFact::ReplicaOffline { .. })
            | Fact::Log(
                LogFact::LogFenced { .. }
                    | LogFact::LogRefused { .. }
                    | LogFact::LogDirectoryFailed { .. }
                    | LogFact::CleaningFailed { .. }
            )
    )
}

fn parse_scenario(text: &str, revision: Option<u32>) -> Result<Scenario, String> {
    Scenario::read_stored(text, "session", revision).map_err(|error: ScenarioError| error.message)
}

/// Returns the contents of `RunStarted` for a session's final scenario text.
pub(super) fn final_run_facts(text: &str, seed: u64) -> Result<RunFacts, String> {
    Ok(run_facts(&parse_scenario(text, Some(revision::REVISION))?, seed))
}

/// Builds a session's trace from its events.
fn build_trace(events: &[LocatedEvent], run: RunFacts) -> Result<Trace, String> {
    let (Some((first, source)), Some((last, _))) = (events.first(), events.last()) else {
        return Err("the recording contains no events".to_owned());
    };
    let (started, ended) = boundary_events(first, events.len() as u64, last.at, run);
    let mut recorder = Recorder::new(true);
    recorder.observe(&started, source);
    events.iter().skip(1).for_each(|(event, source)| recorder.observe(event, source));
    recorder.observe(&ended, source);
    Ok(recorder.into_trace())
}
