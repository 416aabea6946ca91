//! A trace that is written while its run goes on, so that a long session needs no memory for it.
//!
//! The events lie in a temporary file. [`TraceStream::save`] copies them into a trace file behind their head, which is known only then:
//! the source lines, the number of events, and the names of processes that came later than the first event.
//!
//! Called by: `serve`.

use std::fs::{self, File};
use std::io::{self, BufWriter, Read as _, Seek as _, SeekFrom, Write as _};
use std::panic::Location;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::file::{KIND, TraceError, unwritable};
use super::sealed::SealedFile;
use super::trace::Source;
use tribunal_model::event::canonical::Field as _;
use tribunal_model::event::{Event, Fact, RunFacts, WorldFact};
use tribunal_model::ids::{ProcessId, Step};
use tribunal_model::sorted::SortedMap;
use tribunal_model::time::{Instant, Trail};

/// The events of a run so far, in a temporary file.
#[derive(Debug)]
pub struct TraceStream {
    path: PathBuf,
    file: BufWriter<File>,
    /// The first event, which is written anew with each save.
    first: Option<(Event, u16)>,
    sources: Vec<Source>,
    by_address: SortedMap<usize, u16>,
    count: u64,
    last: Instant,
    bytes: u64,
    bytes_max: u64,
    buffer: Vec<u8>,
    /// Events are missing from here on: the file is full, or could not be written.
    is_closed: bool,
}

/// A new file. One process may serve several clusters, each with a stream of its own.
fn temporary_file() -> io::Result<(PathBuf, File)> {
    for number in 0..=u16::MAX {
        let path = std::env::temp_dir().join(format!("tribunal-{}-{number}.events", std::process::id()));
        match File::options().read(true).write(true).create_new(true).open(&path) {
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
            opened => return Ok((path, opened?)),
        }
    }
    Err(io::ErrorKind::AlreadyExists.into())
}

impl TraceStream {
    /// A stream that takes at most `bytes_max` bytes. Errors: the temporary file cannot be made.
    pub fn create(bytes_max: u64) -> io::Result<Self> {
        let (path, file) = temporary_file()?;
        Ok(Self {
            path,
            file: BufWriter::with_capacity(1 << 16, file),
            first: None,
            sources: Vec::new(),
            by_address: SortedMap::new(),
            count: 0,
            last: Instant::ZERO,
            bytes: 0,
            bytes_max,
            buffer: Vec::new(),
            is_closed: false,
        })
    }

    /// Whether it takes more events.
    #[must_use]
    pub fn is_open(&self) -> bool {
        !self.is_closed
    }

    /// Takes the next event, and the line of source that emitted it.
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
        // A trace without a part in the middle is none, so a full disk ends it like its limit does.
        self.is_closed = self.file.write_all(&self.buffer).is_err() || self.bytes > self.bytes_max;
        self.buffer.clear();
    }

    fn source(&mut self, line: &'static Location<'static>) -> u16 {
        let sources = &mut self.sources;
        *self.by_address.entry(std::ptr::from_ref(line).addr()).or_insert_with(|| {
            sources.push(Source { file: line.file().to_owned(), line: line.line() });
            u16::try_from(sources.len() - 1).unwrap_or(u16::MAX)
        })
    }

    /// Writes the events so far as a trace of this run. Errors: [`TraceError::Unwritable`].
    pub fn save(&mut self, path: &Path, run: RunFacts) -> Result<(), TraceError> {
        self.write_to(path, run).map_err(|why| unwritable(path, &why))
    }

    fn write_to(&mut self, path: &Path, run: RunFacts) -> io::Result<()> {
        self.file.flush()?;
        let Some((first, source)) = &self.first else { return Err(io::Error::other("no event has happened yet")) };
        let (started, ended) = ends(first, self.count, self.last, run);
        let mut out = SealedFile::create(path, KIND, super::PROGRAM)?;
        let mut head = Vec::new();
        self.sources.iter().map(|source| (source.file.clone(), source.line)).collect::<Vec<_>>().put(&mut head);
        (self.count + 1).put(&mut head);
        started.put(&mut head);
        source.put(&mut head);
        out.write(&head)?;
        let file = self.file.get_mut();
        file.seek(SeekFrom::Start(0))?;
        let mut part = vec![0; 1 << 18];
        loop {
            let count = file.read(&mut part)?;
            if count == 0 {
                break;
            }
            out.write(part.get(..count).unwrap_or_default())?;
        }
        let mut tail = Vec::new();
        ended.put(&mut tail);
        source.put(&mut tail);
        out.write(&tail)?;
        out.finish()
    }
}

/// The first and the last event of a trace whose run goes on: `first` was told of fewer processes, and `count` events have happened.
#[must_use]
pub fn ends(first: &Event, count: u64, last: Instant, run: RunFacts) -> (Event, Event) {
    let started = Event { fact: Fact::World(WorldFact::RunStarted { run: Arc::new(run) }), ..first.clone() };
    let step = Step(u32::try_from(count).unwrap_or(u32::MAX));
    let fact = Fact::World(WorldFact::RunEnded { turns: count });
    (started, Event { step, at: last, process: ProcessId::World, trail: Trail::NONE, fact })
}

impl Drop for TraceStream {
    fn drop(&mut self) {
        // Nothing can be done about a file that stays.
        drop(fs::remove_file(&self.path));
    }
}
