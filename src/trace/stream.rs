//! Writes a trace to disk while the run is in progress, so that a long session does not have to
//! keep its events in memory.
//!
//! The events are stored in a temporary file. [`TraceStream::save`] writes the header of a trace
//! file and then copies the events after it. The header cannot be written earlier, because it
//! contains the source locations, the number of events and the names of processes that joined after
//! the first event.

use std::fs::File;
use std::io::{self, BufWriter, Read as _, Seek as _, Write as _};
use std::panic::Location;
use std::sync::Arc;

use super::file::{TraceError, TraceFile, write_error};
use super::privacy::{Values, hide_value};
use super::trace::{Source, Trace};
use tribunal_model::error::StorageError;
use tribunal_model::event::canonical::Field as _;
use tribunal_model::event::{Event, Fact, RunFacts, WorldFact};
use tribunal_model::ids::{ProcessId, Step};
use tribunal_model::internal::source_path;
use tribunal_model::sorted::SortedMap;
use tribunal_model::time::{CausalContext, Instant};

/// The events of a run so far, stored in a temporary file.
#[derive(Debug)]
pub struct TraceStream {
    /// A file without a name, which no other user can open and which no crash leaves behind.
    file: BufWriter<File>,
    /// The first event of the run, which is rebuilt each time the trace is saved.
    first: Option<(Event, u16)>,
    sources: Vec<Source>,
    /// The verdict to save with the events (see [`Source::from_verdict`]).
    #[doc(hidden)]
    pub verdict: Option<Source>,
    /// The other attachments to save.
    #[doc(hidden)]
    pub attachments: Vec<Source>,
    by_address: SortedMap<usize, u16>,
    count: u64,
    last: Instant,
    bytes: u64,
    bytes_max: u64,
    buffer: Vec<u8>,
    /// Whether the stream has stopped accepting events because the file reached its size limit or
    /// could not be written.
    is_closed: bool,
}

impl TraceStream {
    /// Creates a stream that stores at most `bytes_max` bytes. Returns an error if the temporary
    /// file cannot be created.
    pub fn create(bytes_max: u64) -> io::Result<Self> {
        Ok(Self {
            file: BufWriter::with_capacity(1 << 16, tempfile::tempfile()?),
            first: None,
            sources: Vec::new(),
            verdict: None,
            attachments: Vec::new(),
            by_address: SortedMap::new(),
            count: 0,
            last: Instant::ZERO,
            bytes: 0,
            bytes_max,
            buffer: Vec::new(),
            is_closed: false,
        })
    }

    /// Returns whether the stream still accepts events.
    #[must_use]
    pub fn is_open(&self) -> bool {
        !self.is_closed
    }

    /// Stores the next event and the source location that emitted it.
    pub fn observe(&mut self, event: &Event, line: &'static Location<'static>) {
        if self.is_closed {
            return;
        }
        let source = self.source(line);
        (self.count, self.last) = (self.count + 1, event.at);
        if self.first.is_none() {
            self.first = Some((event.clone(), source));
            return;
        }
        event.put(&mut self.buffer);
        source.put(&mut self.buffer);
        self.bytes += self.buffer.len() as u64;
        // A trace with a gap would be invalid, so close the stream after a write error, as if it
        // had reached the size limit.
        self.is_closed = self.file.write_all(&self.buffer).is_err() || self.bytes > self.bytes_max;
        self.buffer.clear();
    }

    fn source(&mut self, line: &'static Location<'static>) -> u16 {
        let sources = &mut self.sources;
        *self.by_address.entry(std::ptr::from_ref(line).addr()).or_insert_with(|| {
            sources.push(Source { file: source_path(line), line: line.line() });
            u16::try_from(sources.len() - 1).unwrap_or(u16::MAX)
        })
    }

    /// Writes the events recorded so far to a trace file. `run` describes the run. Returns
    /// [`TraceError::Unwritable`] on failure.
    pub fn save(&mut self, file: TraceFile<'_>, run: RunFacts) -> Result<(), TraceError> {
        self.write_to(file, run).map_err(|reason| write_error(file.path, &reason))
    }

    /// Reads back the events recorded so far as a trace without source locations or a hash. `run`
    /// describes the run.
    #[doc(hidden)]
    pub fn read(&mut self, run: RunFacts) -> io::Result<Trace> {
        let bytes = self.stored_bytes()?;
        let Some((first, _)) = &self.first else {
            return Err(io::Error::other("no events have been recorded yet"));
        };
        let (started, ended) = boundary_events(first, self.count, self.last, run);
        let (mut rest, mut events) = (bytes.as_slice(), vec![started]);
        while !rest.is_empty() {
            events.push(Event::take(&mut rest).map_err(io::Error::other)?);
            u16::take(&mut rest).map_err(io::Error::other)?;
        }
        events.push(ended);
        Ok(Trace { events, ..super::Recorder::new(true).into_trace() })
    }

    /// Returns the encoded events, each followed by the index of its source location.
    fn stored_bytes(&mut self) -> io::Result<Vec<u8>> {
        let mut bytes = Vec::new();
        self.file.rewind()?;
        self.file.get_mut().read_to_end(&mut bytes)?;
        Ok(bytes)
    }

    fn write_to(&mut self, file: TraceFile<'_>, run: RunFacts) -> io::Result<()> {
        let mut events = self.stored_bytes()?;
        if file.values == Values::Hidden {
            events = without_values(&events).map_err(io::Error::other)?;
        }
        let Some((first, source)) = &self.first else {
            return Err(io::Error::other("no events have been recorded yet"));
        };
        let (started, ended) = boundary_events(first, self.count, self.last, run);
        let mut out = file.create(&super::revision::writer())?;
        let mut head = Vec::new();
        let cut = self.is_closed.then(|| crate::attachments::Attachment::Cut.to_source(&[]));
        self.sources
            .iter()
            .chain(&self.attachments)
            .chain(&self.verdict)
            .chain(&cut)
            .map(|source| (source.file.clone(), source.line))
            .collect::<Vec<_>>()
            .put(&mut head);
        (self.count + 1).put(&mut head);
        started.put(&mut head);
        source.put(&mut head);
        out.write(&head)?;
        out.write(&events)?;
        let mut tail = Vec::new();
        ended.put(&mut tail);
        source.put(&mut tail);
        out.write(&tail)?;
        out.finish()
    }
}

fn without_values(mut events: &[u8]) -> Result<Vec<u8>, StorageError> {
    let mut hidden = Vec::with_capacity(events.len());
    while !events.is_empty() {
        let mut event = Event::take(&mut events)?;
        hide_value(&mut event);
        event.put(&mut hidden);
        u16::take(&mut events)?.put(&mut hidden);
    }
    Ok(hidden)
}

/// Builds the first and last events for the trace of an unfinished run. The `RunStarted` event is
/// rebuilt from `run`, because the original event (`first`) does not list processes that joined
/// later. `count` is the number of events so far.
#[must_use]
pub fn boundary_events(first: &Event, count: u64, last: Instant, run: RunFacts) -> (Event, Event) {
    let started =
        Event { fact: Fact::World(WorldFact::RunStarted { run: Arc::new(run) }), ..first.clone() };
    let step = Step(u32::try_from(count).unwrap_or(u32::MAX));
    let fact = Fact::World(WorldFact::RunEnded { turns: count });
    (started, Event { step, at: last, process: ProcessId::World, trail: CausalContext::NONE, fact })
}
