//! The results file of `explore --results`. A search appends to the file as it runs and can resume from it after an interruption.
//! `tribunal merge` reads these files.

use std::fs::{File, OpenOptions};
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::path::{Path, PathBuf};

use tribunal::trial::batch::Batch;

use super::results::{Head, line_of, read_line};
use crate::commands::problem::Problem;
use crate::commands::stopwatch::Stopwatch;

/// The interval between writes to the results file. Each line of the file covers about one second of runs.
const INTERVAL_US: u64 = 1_000_000;
/// The maximum length of a line in bytes. The limit is high enough for one second of results, even if every run reports a failure
/// message of a few hundred characters.
const LINE_MAX: u64 = 64 << 20;

/// The file to which a search appends its results.
pub(crate) struct ResultsFile {
    path: PathBuf,
    file: File,
    /// The results that the file already contained when it was opened.
    former: Batch,
    /// The results that have not been written yet.
    waiting: Batch,
    since: Stopwatch,
}

impl ResultsFile {
    /// Creates the file, or opens it for appending if it contains results of the same search. Resuming matters because a machine
    /// can be preempted at any time.
    pub(crate) fn open(path: &Path, head: &Head) -> Result<Self, Problem> {
        let name = path.display();
        let cannot = |error: std::io::Error| Problem::new(format!("cannot write {name}: {error}"));
        let mut former = Batch::default();
        let is_there = path.metadata().is_ok_and(|facts| !facts.is_file() || facts.len() > 0);
        let mut file = OpenOptions::new().create(true).append(true).open(path).map_err(cannot)?;
        if is_there {
            let read = read(path)?;
            if !read.head.is_like(head) || read.head.shard != head.shard {
                let help = "choose a different file, or delete the existing file";
                return Err(Problem::with_help(format!("{name} contains the results of a different search"), help));
            }
            // Discard a partially written last line.
            file.set_len(read.whole).map_err(cannot)?;
            former = read.batch;
        } else {
            let line = serde_json::to_string(head).map_err(|error| Problem::new(error.to_string()))?;
            writeln!(file, "{line}").map_err(cannot)?;
        }
        Ok(Self { path: path.to_owned(), file, former, waiting: Batch::default(), since: Stopwatch::start() })
    }

    pub(crate) fn take_former(&mut self) -> Batch {
        std::mem::take(&mut self.former)
    }

    pub(crate) fn add(&mut self, last: &Batch) -> Result<(), Problem> {
        self.waiting.add(last);
        if self.since.elapsed().0 < INTERVAL_US && last.failures.is_empty() { Ok(()) } else { self.finish() }
    }

    /// Writes the pending results.
    pub(crate) fn finish(&mut self) -> Result<(), Problem> {
        self.since = Stopwatch::start();
        let waiting = std::mem::take(&mut self.waiting);
        if waiting.seeds == 0 {
            return Ok(());
        }
        let written = self.file.write_all(format!("{}\n", line_of(&waiting)).as_bytes()).and_then(|()| self.file.flush());
        written.map_err(|error| Problem::new(format!("cannot write {}: {error}", self.path.display())))
    }
}

/// The contents of a results file.
pub(crate) struct ReadResults {
    pub(crate) head: Head,
    pub(crate) batch: Batch,
    /// The ranges of seeds that were planned, across all shards.
    pub(crate) ranges: Vec<[u64; 2]>,
    /// The total length of the file's complete lines, in bytes.
    whole: u64,
    pub(crate) notes: Vec<String>,
}

pub(crate) fn read(path: &Path) -> Result<ReadResults, Problem> {
    let name = path.display();
    let cannot = |error: std::io::Error| Problem::new(format!("cannot read {name}: {error}"));
    let mut input = BufReader::new(File::open(path).map_err(cannot)?);
    let mut line = Vec::new();
    let mut next = |line: &mut Vec<u8>| {
        line.clear();
        input.by_ref().take(LINE_MAX).read_until(b'\n', line).map_err(cannot)
    };
    let mut whole = next(&mut line)? as u64;
    let head: Head = serde_json::from_slice(&line).map_err(|_| {
        Problem::with_help(
            format!("{name} is not a results file"),
            "create a results file with `tribunal explore SCENARIO --results FILE`",
        )
    })?;
    let mut read = ReadResults {
        ranges: head.seeds.into_iter().filter(|[from, to]| from < to).collect(),
        head,
        batch: Batch::default(),
        whole,
        notes: Vec::new(),
    };
    for number in 2.. {
        let length = next(&mut line)? as u64;
        if length == 0 {
            break;
        }
        if !line.ends_with(b"\n") {
            read.notes.push(format!("the last line of {name} is incomplete, because the search was stopped during a write"));
            break;
        }
        let text = String::from_utf8_lossy(&line);
        let runs =
            read_line(text.trim_end()).map_err(|error| Problem::new(format!("line {number} of {name} is corrupt: {error}")))?;
        if !runs.done.is_disjoint(&read.batch.done) {
            return Err(Problem::new(format!("line {number} of {name} repeats runs from an earlier line")));
        }
        read.batch.add(&runs);
        whole += length;
    }
    read.whole = whole;
    Ok(read)
}
