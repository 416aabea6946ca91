//! Writes session files. A session file stores every external input to a session, so that
//! [`replay`](super::replay) can reproduce the session. The file also stores the events, so that
//! any later release can show the session without simulating it.
//!
//! The body of the file (see [`container`](crate::trace::container)) is a list of
//! [`SessionEntry`]s. The simulator's inputs appear in order, followed by the events that those
//! inputs caused. The last entry marks the end of the session.

use std::io;
use std::panic::Location;
use std::path::{Path, PathBuf};

use bytes::Bytes;
use tribunal_model::internal::source_path;
use xxhash_rust::xxh64::xxh64;

use super::Live;
use crate::event::canonical::{Field, tagged_union};
use crate::event::{Event, RunFacts};
use crate::sim::inputs::WorldInput;
use crate::sim::world::World;
use crate::sorted::SortedMap;
use crate::time::Instant;
use crate::trace::container::{ContainerWriter, Kind};
use crate::trace::privacy::Values;
use crate::trace::{Source, revision};
use tribunal_files::PendingFile;

pub(super) const KIND: Kind = Kind { magic: b"TRIBSESS", format: 3 };
/// Format 2 stores only the hashes of the events.
pub(super) const FORMAT_2: Kind = Kind { format: 2, ..KIND };
/// Format 1 has the same encoding as format 2, but its sessions create their topics without waiting
/// for the brokers.
pub(super) const FORMAT_1: Kind = Kind { format: 1, ..KIND };

/// The maximum size of a session file's body, in bytes. A replay loads the entire body into memory.
pub(super) const BYTES_MAX: u64 = 1_536 << 20;

/// The number of buffered bytes that triggers a write to the file.
const FLUSH_BYTES: usize = 1 << 16;

/// One entry in the body of a session file.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum SessionEntry {
    Input(WorldInput),
    /// In formats 1 and 2, the hashes of the events that the preceding inputs caused, as computed
    /// by [`event_hash`].
    Checks(Vec<u32>),
    /// The final scenario text, which includes the names of all clients.
    End {
        text: String,
    },
    /// The encoded events that the preceding inputs caused, each followed by the index of its
    /// `Source`.
    Events(Bytes),
    /// The next entry in the table of the source locations that emitted events.
    Source {
        file: String,
        line: u32,
    },
    /// The final contents of `RunStarted`, which include the clients and faults that were added
    /// during the session.
    Run(Box<RunFacts>),
}

tagged_union!(SessionEntry, "part of a session", {
    0 Input(input),
    1 Checks(values),
    2 End { text },
    3 Events(bytes),
    4 Source { file, line },
    5 Run(run),
});

/// Returns the hash that a replay uses to compare an event with the recorded session. `buffer` is
/// scratch space.
pub(super) fn event_hash(event: &Event, buffer: &mut Vec<u8>) -> u32 {
    buffer.clear();
    event.put(buffer);
    let [first, second, third, fourth, ..] = xxh64(buffer, 0).to_le_bytes();
    u32::from_le_bytes([first, second, third, fourth])
}

/// The portion of the session that [`Live::finish_recording`] saved.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RecordingExtent {
    Whole,
    /// The file reached its size limit and covers the session only up to this time.
    Until(Instant),
}

/// Writes the session file incrementally while the session runs.
pub(super) struct SessionWriter {
    path: PathBuf,
    file: ContainerWriter,
    /// The encoded inputs that have not been written yet.
    inputs: Vec<u8>,
    /// The encoded events that have not been written yet.
    events: Vec<u8>,
    /// The index of each source location, by the location's address.
    sources: SortedMap<usize, u16>,
    /// A scratch buffer for collecting inputs.
    new_inputs: Vec<WorldInput>,
    /// The simulated time up to which the file has been written.
    written_until: Instant,
    is_full: bool,
    /// The first I/O error, after which nothing more is written.
    error: Option<io::Error>,
}

impl SessionWriter {
    fn create(path: &Path) -> io::Result<Self> {
        // Unlike a trace, a session cannot be produced again from a seed.
        let pending = PendingFile::create(path, tribunal_files::Kind::Document)?;
        Ok(Self {
            path: path.to_owned(),
            file: ContainerWriter::new(pending, KIND, &revision::writer())?,
            inputs: Vec::new(),
            events: Vec::new(),
            sources: SortedMap::new(),
            new_inputs: Vec::new(),
            written_until: Instant::ZERO,
            is_full: false,
            error: None,
        })
    }

    pub(super) fn observe(&mut self, event: &Event, source: &'static Location<'static>) {
        if self.is_full {
            return;
        }
        let next = u16::try_from(self.sources.len()).unwrap_or(u16::MAX);
        let index = self.sources.entry(std::ptr::from_ref(source).addr()).or_insert_with(|| {
            SessionEntry::Source { file: source_path(source), line: source.line() }
                .put(&mut self.inputs);
            next
        });
        event.put(&mut self.events);
        index.put(&mut self.events);
    }

    /// Collects the simulator's new inputs. The writer must already have observed all events that
    /// the new inputs caused.
    pub(super) fn collect_inputs(&mut self, world: &mut World) {
        // If only one input is pending, it is a count of the queue entries that the simulator has
        // processed. Do not encode that count yet, because the simulator may still increment it.
        if world.input_count() > 1 {
            self.encode(world);
        }
        if self.inputs.len() + self.events.len() >= FLUSH_BYTES {
            self.write(world);
        }
    }

    fn encode(&mut self, world: &mut World) {
        world.take_inputs(&mut self.new_inputs);
        self.new_inputs
            .drain(..)
            .for_each(|input| SessionEntry::Input(input).put(&mut self.inputs));
    }

    /// Writes the buffered inputs together with their events. Inputs are never written without
    /// their events, or vice versa, so the file can always be replayed to its end.
    fn write(&mut self, world: &mut World) {
        self.encode(world);
        SessionEntry::Events(std::mem::take(&mut self.events).into()).put(&mut self.inputs);
        self.is_full |= self.file.length() + self.inputs.len() as u64 > BYTES_MAX;
        if !self.is_full && self.error.is_none() {
            self.error = self.file.write(&self.inputs).err();
            self.written_until = world.now();
        }
        self.inputs.clear();
        if self.is_full {
            world.stop_recording_inputs();
        }
    }

    fn finish(
        mut self,
        world: &mut World,
        text: String,
        run: Option<RunFacts>,
        attachments: Vec<Source>,
    ) -> io::Result<RecordingExtent> {
        self.write(world);
        if let Some(error) = self.error {
            return Err(error);
        }
        for Source { file, line } in attachments {
            SessionEntry::Source { file, line }.put(&mut self.inputs);
        }
        if let Some(run) = run {
            SessionEntry::Run(Box::new(run)).put(&mut self.inputs);
        }
        SessionEntry::End { text }.put(&mut self.inputs);
        self.file.write(&self.inputs)?;
        self.file.finish()?;
        Ok(if self.is_full {
            RecordingExtent::Until(self.written_until)
        } else {
            RecordingExtent::Whole
        })
    }
}

impl Live {
    /// Starts recording a session file. Call this method before [`Live::open`]. Returns an error if
    /// the file cannot be written.
    ///
    /// # Panics
    ///
    /// Panics if the session was not created by [`Live::start_cluster`].
    pub fn record_session(&mut self, file: &Path) -> Result<(), String> {
        let mut writer = SessionWriter::create(file).map_err(|error| write_error(file, &error))?;
        let startup_events = self
            .startup_events
            .as_ref()
            .expect("recording must start before `Live::open` is called");
        // The scenario must be the first entry, and observing an event can add an entry for its
        // source location.
        writer.encode(&mut self.world);
        startup_events.iter().for_each(|(event, source)| writer.observe(event, source));
        writer.collect_inputs(&mut self.world);
        self.writer = Some(writer);
        Ok(())
    }

    /// Finishes the session file, if the session is being recorded. The session file is kept only
    /// if this method is called. Returns an error if the file cannot be written.
    pub fn finish_recording(&mut self) -> Option<Result<RecordingExtent, String>> {
        self.observe_events(&mut |_| false);
        let writer = self.writer.take()?;
        let (path, text) = (writer.path.clone(), crate::scenario::run_text(&self.save()));
        let run = super::replay::final_run_facts(&text, self.seed()).ok();
        let mut attachments = self.note_attachments(Values::Shown);
        attachments.extend(self.verdict.clone());
        let finished = writer.finish(&mut self.world, text, run, attachments);
        self.world.stop_recording_inputs();
        Some(finished.map_err(|error| write_error(&path, &error)))
    }
}

fn write_error(path: &Path, error: &io::Error) -> String {
    format!("{}: cannot write the session file: {error}", path.display())
}
