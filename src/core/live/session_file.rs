//! Writes session files. A session file stores every external input to a session, so that [`replay`](super::replay) can reproduce
//! the session.
//!
//! The body of the file (see [`container`](crate::trace::container)) is a list of [`SessionEntry`]s. The simulator's inputs appear in
//! order, followed by the hashes of the events that those inputs caused. The last entry marks the end of the session.

use std::io;
use std::path::{Path, PathBuf};

use xxhash_rust::xxh64::xxh64;

use super::Live;
use crate::event::Event;
use crate::event::canonical::{Field, tagged_union};
use crate::sim::inputs::WorldInput;
use crate::sim::world::World;
use crate::time::Instant;
use crate::trace::container::{ContainerWriter, Kind};
use crate::trace::revision;

pub(super) const KIND: Kind = Kind { magic: b"TRIBSESS", format: 2 };
/// Format 1 has the same encoding as format 2, but its sessions create their topics without waiting for the brokers.
pub(super) const FORMAT_1: Kind = Kind { format: 1, ..KIND };

/// The maximum size of a session file's body, in bytes. A replay loads the entire body into memory.
pub(super) const BYTES_MAX: u64 = 512 << 20;

/// The number of buffered bytes that triggers a write to the file.
const FLUSH_BYTES: usize = 1 << 16;

/// One entry in the body of a session file.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum SessionEntry {
    Input(WorldInput),
    /// The hashes of the events that the preceding inputs caused, as computed by [`event_hash`].
    Checks(Vec<u32>),
    /// The final scenario text, which includes the names of all clients.
    End {
        text: String,
    },
}

tagged_union!(SessionEntry, "part of a session", { 0 Input(input), 1 Checks(values), 2 End { text } });

/// Returns the hash that a replay uses to compare an event with the recorded session. `buffer` is scratch space.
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
    /// The event hashes for the inputs that have not been written to the file yet.
    hashes: Vec<u32>,
    /// Scratch buffers for encoding an event and for collecting inputs.
    event: Vec<u8>,
    new_inputs: Vec<WorldInput>,
    /// The simulated time up to which the file has been written.
    written_until: Instant,
    is_full: bool,
    /// The first I/O error, after which nothing more is written.
    error: Option<io::Error>,
}

impl SessionWriter {
    fn create(path: &Path) -> io::Result<Self> {
        Ok(Self {
            path: path.to_owned(),
            file: ContainerWriter::create(path, KIND, &revision::writer())?,
            inputs: Vec::new(),
            hashes: Vec::new(),
            event: Vec::new(),
            new_inputs: Vec::new(),
            written_until: Instant::ZERO,
            is_full: false,
            error: None,
        })
    }

    pub(super) fn observe(&mut self, event: &Event) {
        if !self.is_full {
            self.hashes.push(event_hash(event, &mut self.event));
        }
    }

    /// Collects the simulator's new inputs. The writer must already have observed all events that the new inputs caused.
    pub(super) fn collect_inputs(&mut self, world: &mut World) {
        // If only one input is pending, it is a count of the queue entries that the simulator has processed. Do not encode that
        // count yet, because the simulator may still increment it.
        if world.input_count() > 1 {
            self.encode(world);
        }
        if self.inputs.len() + 4 * self.hashes.len() >= FLUSH_BYTES {
            self.write(world);
        }
    }

    fn encode(&mut self, world: &mut World) {
        world.take_inputs(&mut self.new_inputs);
        self.new_inputs.drain(..).for_each(|input| SessionEntry::Input(input).put(&mut self.inputs));
    }

    /// Writes the buffered inputs together with the hashes of their events. Inputs are never written without their hashes, or vice
    /// versa, so the file can always be replayed to its end.
    fn write(&mut self, world: &mut World) {
        self.encode(world);
        SessionEntry::Checks(std::mem::take(&mut self.hashes)).put(&mut self.inputs);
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

    fn finish(mut self, world: &mut World, text: String) -> io::Result<RecordingExtent> {
        self.write(world);
        if let Some(error) = self.error {
            return Err(error);
        }
        SessionEntry::End { text }.put(&mut self.inputs);
        self.file.write(&self.inputs)?;
        self.file.finish()?;
        Ok(if self.is_full { RecordingExtent::Until(self.written_until) } else { RecordingExtent::Whole })
    }
}

impl Live {
    /// Starts recording a session file. Call this method before [`Live::open`]. Returns an error if the file cannot be written.
    ///
    /// # Panics
    ///
    /// Panics if the session was not created by [`Live::start_cluster`].
    pub fn record_session(&mut self, file: &Path) -> Result<(), String> {
        let mut writer = SessionWriter::create(file).map_err(|error| write_error(file, &error))?;
        let startup_events = self.startup_events.as_ref().expect("recording must start before `Live::open` is called");
        startup_events.iter().for_each(|(event, _)| writer.observe(event));
        writer.collect_inputs(&mut self.world);
        self.writer = Some(writer);
        Ok(())
    }

    /// Finishes the session file, if the session is being recorded. The session file is kept only if this method is called. Returns
    /// an error if the file cannot be written.
    pub fn finish_recording(&mut self) -> Option<Result<RecordingExtent, String>> {
        self.observe_events(&mut |_| false);
        let writer = self.writer.take()?;
        let (path, text) = (writer.path.clone(), crate::scenario::run_text(&self.save()));
        let finished = writer.finish(&mut self.world, text);
        self.world.stop_recording_inputs();
        Some(finished.map_err(|error| write_error(&path, &error)))
    }
}

fn write_error(path: &Path, error: &io::Error) -> String {
    format!("{}: cannot write the session file: {error}", path.display())
}
