//! Replays a session with external clients from the file that [`Live::record_session`](super::Live::record_session) wrote. A replay
//! compares every event with the recording and needs no clients, sockets or real clock.

use std::collections::VecDeque;
use std::fs::File;
use std::io::{self, Read as _};
use std::path::Path;

use bytes::Bytes;
use thiserror::Error;

use super::outside::run_facts;
use super::session_file::{BYTES_MAX, FORMAT_1, KIND, SessionPart, check_value};
use crate::event::canonical::Field as _;
use crate::event::{Event, Fact, LogFact, ReplicaFact, RunFacts, WorldFact};
use crate::ids::Step;
use crate::scenario::{self, Scenario, ScenarioError};
use crate::sim::assertion::guarded;
use crate::sim::inputs::WorldInput;
use crate::sim::world::{LocatedEvent, World};
use crate::time::Instant;
use crate::trace::sealed::{self, CHECKSUM_BYTES, Kind, Unsealed};
use crate::trace::stream::ends;
use crate::trace::{PROGRAM, Recorder, Trace};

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
    /// The version of Tribunal that recorded the session. Replaying the session with another version may produce different events.
    pub written_by: String,
    kind: Kind,
    body: Bytes,
}

/// The result of replaying a session.
#[derive(Clone, Debug, PartialEq)]
pub struct Replay {
    /// The trace, in the form that [`Live::save_trace`](super::Live::save_trace) writes. If the replay diverges from the recording,
    /// the trace continues with this version's behavior for as long as the recorded inputs remain valid.
    pub trace: Trace,
    /// The first step at which the replay differs from the recorded session, if any.
    pub difference: Option<Step>,
}

/// Returns whether a file starts with the magic bytes of a session file.
#[must_use]
pub fn is_session_file(path: &Path) -> bool {
    let mut magic = [0; 8];
    File::open(path).and_then(|mut file| file.read_exact(&mut magic)).is_ok() && magic == *KIND.magic
}

impl SessionFile {
    /// Reads a session file. Returns an error if the file is unreadable or is not a complete session file.
    pub fn read(path: &Path) -> Result<Self, SessionError> {
        let unreadable = |why: io::Error| SessionError::Unreadable(why.to_string());
        let mut file = File::open(path).map_err(unreadable)?;
        let mut bytes = Vec::new();
        // Check the magic bytes first, because the path may be an endless device file.
        file.by_ref().take(KIND.magic.len() as u64).read_to_end(&mut bytes).map_err(unreadable)?;
        if bytes != KIND.magic {
            return Err(SessionError::OtherKind);
        }
        // The size limit includes the scenario text, which is stored after the last input.
        let bytes_max = BYTES_MAX + scenario::BYTES_MAX + 1_024;
        file.take(bytes_max).read_to_end(&mut bytes).map_err(unreadable)?;
        if bytes.len() as u64 > bytes_max {
            return Err(SessionError::TooLarge);
        }
        let (kind, unsealed) = match sealed::body(&bytes, KIND) {
            Err(Unsealed::OtherFormat { format: 1, .. }) => (FORMAT_1, sealed::body(&bytes, FORMAT_1)),
            unsealed => (KIND, unsealed),
        };
        let (written_by, body) = unsealed.map_err(|error| match error {
            Unsealed::OtherKind => SessionError::OtherKind,
            Unsealed::OtherFormat { format, written_by } => SessionError::OtherFormat { format, written_by },
            Unsealed::Truncated { has, wants } => SessionError::Truncated { has, wants },
            Unsealed::Damaged(why) => SessionError::Damaged(why),
        })?;
        let head = bytes.len() - CHECKSUM_BYTES - body.len();
        let body = head..head + body.len();
        Ok(Self { written_by, kind, body: Bytes::from(bytes).slice(body) })
    }

    /// Replays the session. Returns [`SessionError::Damaged`] if the recorded inputs are invalid.
    pub fn replay(&self) -> Result<Replay, SessionError> {
        let mut outcome = Err(String::new());
        // The simulator assumes that its inputs are valid. Inputs recorded by another version may violate the simulator's
        // assertions, so catch any panic.
        let guard = guarded(|| outcome = self.run());
        guard.and(outcome).map_err(SessionError::Damaged)
    }

    /// Returns the number of events in the recorded session's trace.
    #[must_use]
    pub fn recorded_events(&self) -> u64 {
        let mut body = &self.body[..];
        let parts = std::iter::from_fn(|| SessionPart::take(&mut body).ok());
        // A trace has one more event than its recording, which marks the end of the run.
        parts.map(|part| if let SessionPart::Checks(values) = part { values.len() as u64 } else { 0 }).sum::<u64>() + 1
    }

    fn run(&self) -> Result<Replay, String> {
        let mut body = &self.body[..];
        let Ok(SessionPart::Input(WorldInput::New { text, seed })) = SessionPart::take(&mut body) else {
            return Err("the recording does not start with a scenario".to_owned());
        };
        let scenario = read(&text)?;
        let mut world = World::new(&scenario, seed, &[], true);
        if self.kind == FORMAT_1 {
            world.start_as_in_format_1(&scenario);
        }
        let mut replayed =
            Replayed { world, text, events: Vec::new(), unchecked: VecDeque::new(), checked: Vec::new(), buffer: Vec::new() };
        let mut difference = None;
        // The error of the first input that could not be applied. No further input is applied after such an error.
        let mut invalid = None;
        loop {
            match SessionPart::take(&mut body).map_err(|error| error.to_string())? {
                // A Tribunal release that fixes a bug in the simulated cluster produces different events. Even after the replay has
                // diverged, keep applying the recorded inputs until one of them is no longer valid.
                SessionPart::Input(input) if invalid.is_none() => {
                    // The file stores a four-byte hash for every event. The remaining file size therefore limits the number of
                    // events, even if an input's count is corrupt.
                    let (mut given, events_max) = (Ok(()), body.len() / 4 + EVENTS_MORE);
                    invalid = guarded(|| given = replayed.give(input, events_max)).and(given).err();
                }
                SessionPart::Checks(values) if difference.is_none() => {
                    let first = values.into_iter().find_map(|value| {
                        let has_event = !replayed.unchecked.is_empty();
                        replayed.check(value).err().map(|step| (step, has_event))
                    });
                    // The hashes follow their inputs, so an input can fail before the divergence that made it invalid is found. If
                    // every event up to that input matches the recording, the input itself is corrupt.
                    if let Some(error) = invalid.take_if(|_| first.is_none_or(|(_, has_event)| !has_event)) {
                        return Err(error);
                    }
                    difference = first.map(|(step, _)| step);
                }
                SessionPart::Input(_) | SessionPart::Checks(_) => {}
                SessionPart::End { text } => {
                    if let Some(error) = invalid.filter(|_| difference.is_none()) {
                        return Err(error);
                    }
                    difference = difference.or(replayed.unchecked.front().map(|(event, _)| event.step));
                    replayed.checked.extend(replayed.unchecked);
                    return Ok(Replay { trace: trace_of(&replayed.checked, &text, seed)?, difference });
                }
            }
            if difference.is_some() {
                replayed.checked.extend(replayed.unchecked.drain(..));
            }
        }
    }
}

/// The number of extra events that the remaining inputs may produce after a replay has diverged from the recording.
const EVENTS_MORE: usize = 100_000;

/// A replay in progress.
struct Replayed {
    world: World,
    /// The scenario text at the start of the recording.
    text: String,
    /// A reusable buffer for new events.
    events: Vec<LocatedEvent>,
    /// The replayed events that have not yet been compared with their recorded hashes.
    unchecked: VecDeque<LocatedEvent>,
    checked: Vec<LocatedEvent>,
    /// A scratch buffer for [`check_value`].
    buffer: Vec<u8>,
}

impl Replayed {
    /// Applies a recorded input to the simulator. Fails if more than `events_max` events are waiting to be compared with the
    /// recording.
    fn give(&mut self, input: WorldInput, events_max: usize) -> Result<(), String> {
        match input {
            WorldInput::Entries { count } => {
                for _ in 0..count {
                    let next = self.world.next_time().ok_or("the simulation ended before the recorded session did")?;
                    self.advance(next, events_max)?;
                }
            }
            WorldInput::Until { end, count } => {
                for _ in 0..count {
                    // Stop if no more work is scheduled before `end`.
                    if !self.advance(end, events_max)? {
                        break;
                    }
                }
            }
            WorldInput::Connect { client, server } => drop(self.world.connect(client, server)),
            WorldInput::Send { connection, correlation, request } => self.world.send_on(connection, correlation, request),
            WorldInput::Tell { client, fact: Fact::Client(fact) } => self.world.tell(client, fact),
            WorldInput::LogIn { connection, identity, login } => self.world.log_in(connection, identity, login),
            WorldInput::ClientId { connection, id } => self.world.set_client_id(connection, &id),
            WorldInput::HangUp { connection } => self.world.hang_up(connection),
            WorldInput::Call { connection, api: Some(api) } => self.world.begin_call(connection, api),
            WorldInput::Call { connection, api: None } => drop(self.world.end_call(connection)),
            WorldInput::Grow { text, from } => self.world.grow(&read(&text)?, from),
            WorldInput::EndFault { fault, at } => self.world.end_fault(usize::from(fault.0), at),
            WorldInput::Tell { .. } | WorldInput::New { .. } => {
                return Err("the recording contains an input at an invalid position".to_owned());
            }
        }
        self.take_events();
        Ok(())
    }

    /// Processes the next input that is due at or before `end`. Returns `false` if there is no such input.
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

    /// Compares the next event with its recorded hash. Returns the step number as an error if the event differs or is missing.
    fn check(&mut self, value: u32) -> Result<(), Step> {
        let (event, source) = self.unchecked.pop_front().ok_or(self.world.next_step())?;
        // Ignore a hash mismatch for an event with an error message, because the wording may differ between releases. If the replay
        // hit a different error than the recording, later events will reveal the divergence.
        let is_same = check_value(&event, &mut self.buffer) == value
            || has_error_message(&event.fact)
            || self.with_recorded_text(&event).is_some_and(|event| check_value(&event, &mut self.buffer) == value);
        let step = event.step;
        self.checked.push((event, source));
        if is_same { Ok(()) } else { Err(step) }
    }

    /// Returns the `RunStarted` event with the recorded scenario text, or `None` for any other event. Sessions of earlier releases
    /// contain the values of password settings, which the parser hides.
    fn with_recorded_text(&self, event: &Event) -> Option<Event> {
        let Fact::World(WorldFact::RunStarted { run }) = &event.fact else { return None };
        let run = RunFacts { text: scenario::run_text(&self.text), ..RunFacts::clone(run) };
        Some(Event { fact: Fact::World(WorldFact::RunStarted { run: run.into() }), ..event.clone() })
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

fn read(text: &str) -> Result<Scenario, String> {
    Scenario::read(text, "session").map_err(|mistake: ScenarioError| mistake.message)
}

/// Builds a session's trace from its events and its final scenario text.
fn trace_of(events: &[LocatedEvent], text: &str, seed: u64) -> Result<Trace, String> {
    let run = run_facts(&read(text)?, seed);
    let (Some((first, source)), Some((last, _))) = (events.first(), events.last()) else {
        return Err("the recording contains no events".to_owned());
    };
    let (started, ended) = ends(first, events.len() as u64, last.at, run);
    let mut recorder = Recorder::new(true);
    recorder.observe(&started, source);
    events.iter().skip(1).for_each(|(event, source)| recorder.observe(event, source));
    recorder.observe(&ended, source);
    Ok(recorder.into_trace())
}
