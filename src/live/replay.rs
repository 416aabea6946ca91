//! Runs a session with applications again, from the file that [`Live::record_session`](super::Live::record_session) has written:
//! without the applications, without sockets and without a clock. Each event is compared with that of the session.

use std::collections::VecDeque;
use std::fs::File;
use std::io::{self, Read as _};
use std::path::Path;

use bytes::Bytes;
use thiserror::Error;

use super::outside::run_facts;
use super::session_file::{BYTES_MAX, KIND, SessionPart, check_value};
use crate::event::Fact;
use crate::event::canonical::Field as _;
use crate::ids::Step;
use crate::scenario::{self, Mistake, Scenario};
use crate::sim::assertion::guarded;
use crate::sim::inputs::WorldInput;
use crate::sim::world::{LocatedEvent, World};
use crate::time::Instant;
use crate::trace::sealed::{self, CHECKSUM_BYTES, Unsealed};
use crate::trace::stream::ends;
use crate::trace::{PROGRAM, Recorder, Trace};

/// Why a session file cannot be read or run.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum SessionError {
    #[error("cannot be read: {0}")]
    Unreadable(String),
    #[error("no session file: it does not begin with `TRIBSESS`")]
    OtherKind,
    #[error("a session file of format {format}, written by tribunal {written_by}; this is tribunal {PROGRAM}, which reads format {}", KIND.format)]
    OtherFormat { format: u32, written_by: String },
    #[error("larger than a session file can be")]
    TooLarge,
    /// In bytes.
    #[error("truncated: {has} bytes of {wants}")]
    Truncated { has: u64, wants: u64 },
    #[error("damaged: {0}")]
    Damaged(String),
}

/// A session that can run again.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SessionFile {
    /// The version of the program that recorded it. Another one may give other events.
    pub written_by: String,
    body: Bytes,
}

/// A session that has run again.
#[derive(Clone, Debug, PartialEq)]
pub struct Replay {
    /// As [`Live::save_trace`](super::Live::save_trace) writes it. From `difference` on it is what this program makes of the same inputs,
    /// as far as they fit.
    pub trace: Trace,
    /// The first step whose event is not that of the session.
    pub difference: Option<Step>,
}

/// Whether a file begins as a session file does.
#[must_use]
pub fn is_session_file(path: &Path) -> bool {
    let mut magic = [0; 8];
    File::open(path).and_then(|mut file| file.read_exact(&mut magic)).is_ok() && magic == *KIND.magic
}

impl SessionFile {
    /// Errors: it cannot be read, or is no whole session file.
    pub fn read(path: &Path) -> Result<Self, SessionError> {
        let unreadable = |why: io::Error| SessionError::Unreadable(why.to_string());
        let mut file = File::open(path).map_err(unreadable)?;
        let mut bytes = Vec::new();
        // The file may be a device without an end.
        file.by_ref().take(KIND.magic.len() as u64).read_to_end(&mut bytes).map_err(unreadable)?;
        if bytes != KIND.magic {
            return Err(SessionError::OtherKind);
        }
        // Behind the last input comes the text of a scenario.
        let bytes_max = BYTES_MAX + scenario::BYTES_MAX + 1_024;
        file.take(bytes_max).read_to_end(&mut bytes).map_err(unreadable)?;
        if bytes.len() as u64 > bytes_max {
            return Err(SessionError::TooLarge);
        }
        let (written_by, body) = sealed::body(&bytes, KIND).map_err(|error| match error {
            Unsealed::OtherKind => SessionError::OtherKind,
            Unsealed::OtherFormat { format, written_by } => SessionError::OtherFormat { format, written_by },
            Unsealed::Truncated { has, wants } => SessionError::Truncated { has, wants },
            Unsealed::Damaged(why) => SessionError::Damaged(why),
        })?;
        let head = bytes.len() - CHECKSUM_BYTES - body.len();
        let body = head..head + body.len();
        Ok(Self { written_by, body: Bytes::from(bytes).slice(body) })
    }

    /// Runs the session again. Errors: [`SessionError::Damaged`].
    pub fn replay(&self) -> Result<Replay, SessionError> {
        let mut outcome = Err(String::new());
        // The inputs are believed to fit the world. Those of another version may not, and then its assertions fail.
        let guard = guarded(|| outcome = self.run());
        guard.and(outcome).map_err(SessionError::Damaged)
    }

    fn run(&self) -> Result<Replay, String> {
        let mut body = &self.body[..];
        let Ok(SessionPart::Input(WorldInput::New { text, seed })) = SessionPart::take(&mut body) else {
            return Err("it does not begin with a scenario".to_owned());
        };
        let scenario = read(&text)?;
        let world = World::new(&scenario, seed, &[], true);
        let mut replayed =
            Replayed { world, events: Vec::new(), unchecked: VecDeque::new(), checked: Vec::new(), buffer: Vec::new() };
        let mut difference = None;
        let mut fits = true;
        loop {
            match SessionPart::take(&mut body).map_err(|error| error.to_string())? {
                // Each event that is still to come has a check value of four bytes, so a wrong number of turns ends soon.
                SessionPart::Input(input) if difference.is_none() => replayed.give(input, body.len() / 4)?,
                SessionPart::Checks(values) if difference.is_none() => {
                    difference = values.into_iter().find_map(|value| replayed.check(value).err());
                }
                // A release that corrects the cluster gives other events. What its applications did then is shown all the same, until
                // an input names what is not there.
                SessionPart::Input(input) if fits => {
                    let mut given = Ok(());
                    let events_max = body.len() / 4 + EVENTS_MORE;
                    fits = guarded(|| given = replayed.give(input, events_max)).is_ok() && given.is_ok();
                    replayed.checked.extend(replayed.unchecked.drain(..));
                }
                SessionPart::Input(_) | SessionPart::Checks(_) => {}
                SessionPart::End { text } => {
                    if difference.is_none()
                        && let Some(more) = replayed.unchecked.pop_front()
                    {
                        difference = Some(more.0.step);
                        replayed.checked.push(more);
                    }
                    return Ok(Replay { trace: trace_of(&replayed.checked, &text, seed)?, difference });
                }
            }
        }
    }
}

/// How many events the last inputs of a session may have that this program runs otherwise.
const EVENTS_MORE: usize = 100_000;

/// A replay in progress.
struct Replayed {
    world: World,
    /// A buffer for new events.
    events: Vec<LocatedEvent>,
    /// The events whose check values are still to come.
    unchecked: VecDeque<LocatedEvent>,
    checked: Vec<LocatedEvent>,
    /// For [`check_value`].
    buffer: Vec<u8>,
}

impl Replayed {
    /// Lets the world do what it did in the session. At most `events_max` events may be unchecked then.
    fn give(&mut self, input: WorldInput, events_max: usize) -> Result<(), String> {
        match input {
            WorldInput::Entries { count } => {
                for _ in 0..count {
                    let next = self.world.next_time().ok_or("the world has come to its end before the session")?;
                    self.advance(next, events_max)?;
                }
            }
            WorldInput::Until { end, count } => {
                for _ in 0..count {
                    // Nothing is left to do until then.
                    if !self.advance(end, events_max)? {
                        break;
                    }
                }
            }
            WorldInput::Connect { client, server } => drop(self.world.connect(client, server)),
            WorldInput::Send { connection, correlation, request } => self.world.send_on(connection, correlation, request),
            WorldInput::Tell { client, fact: Fact::Client(fact) } => self.world.tell(client, fact),
            WorldInput::LogIn { connection, identity, login } => self.world.log_in(connection, identity, login),
            WorldInput::HangUp { connection } => self.world.hang_up(connection),
            WorldInput::Call { connection, api: Some(api) } => self.world.begin_call(connection, api),
            WorldInput::Call { connection, api: None } => drop(self.world.end_call(connection)),
            WorldInput::Grow { text, from } => self.world.grow(&read(&text)?, from),
            WorldInput::EndFault { fault, at } => self.world.end_fault(usize::from(fault.0), at),
            WorldInput::Tell { .. } | WorldInput::New { .. } => return Err("an input is in a wrong place".to_owned()),
        }
        self.take_events();
        Ok(())
    }

    /// Runs the next turn that begins at `end` or before. False if there is none.
    fn advance(&mut self, end: Instant, events_max: usize) -> Result<bool, String> {
        let Some(mut turn) = self.world.begin_by(end) else { return Ok(false) };
        self.world.step(&mut turn);
        self.world.end(turn);
        self.take_events();
        if self.unchecked.len() > events_max { Err("it has fewer events than its turns".to_owned()) } else { Ok(true) }
    }

    fn take_events(&mut self) {
        self.world.take_events(&mut self.events);
        self.unchecked.extend(self.events.drain(..));
        // Their applications are not there.
        self.world.take_arrivals();
    }

    /// Compares the next event. Errors: the step at which there is another one, or none.
    fn check(&mut self, value: u32) -> Result<(), Step> {
        let (event, source) = self.unchecked.pop_front().ok_or(self.world.next_step())?;
        let (step, is_same) = (event.step, check_value(&event, &mut self.buffer) == value);
        self.checked.push((event, source));
        if is_same { Ok(()) } else { Err(step) }
    }
}

fn read(text: &str) -> Result<Scenario, String> {
    Scenario::read(text, "session").map_err(|mistake: Mistake| mistake.message)
}

/// The trace of a session with these events, whose text at its end is this.
fn trace_of(events: &[LocatedEvent], text: &str, seed: u64) -> Result<Trace, String> {
    let run = run_facts(text, seed).map_err(|mistake| mistake.message)?;
    let (Some((first, source)), Some((last, _))) = (events.first(), events.last()) else {
        return Err("it has no events".to_owned());
    };
    let (started, ended) = ends(first, events.len() as u64, last.at, run);
    let mut recorder = Recorder::new(true);
    recorder.observe(&started, source);
    events.iter().skip(1).for_each(|(event, source)| recorder.observe(event, source));
    recorder.observe(&ended, source);
    Ok(recorder.into_trace())
}
