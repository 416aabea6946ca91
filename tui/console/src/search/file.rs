//! The results file of `explore --results`. A search appends to the file as it runs and can resume from it after an interruption.
//! `tribunal merge` reads these files.

use std::fs::{File, TryLockError};
use std::io::{self, BufRead as _, BufReader, Read as _, Seek as _, SeekFrom, Write as _};
use std::path::{Path, PathBuf};

use crate::files::replace;
use tribunal::encoding::decode;
use tribunal::trial::batch::Batch;

use super::combined::{CombinedRuns, can_add};
use super::results::{Head, line_of, read_line};
use crate::problem::Problem;
use crate::stopwatch::Stopwatch;

/// The interval between writes to the results file. Each line of the file covers about one second of runs.
const INTERVAL_US: u64 = 1_000_000;
/// The maximum length of a line in bytes. The limit is high enough for one second of results, even if every run reports a failure
/// message of a few hundred characters.
const LINE_MAX: u64 = 64 << 20;

/// The file to which a search appends its results.
pub struct ResultsFile {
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
    /// can be preempted at any time. The file stays locked until the process exits, so that a second search cannot write to it.
    pub fn open(path: &Path, head: &Head) -> Result<Self, Problem> {
        let name = path.display();
        let cannot = |error: io::Error| Problem::new(format!("cannot write {name}: {error}"));
        // A pipe or a device has no earlier results, and reading from it could block forever.
        let is_regular = path.is_file() || !path.exists();
        let mut file = File::options().read(is_regular).write(true).create(true).truncate(false).open(path).map_err(cannot)?;
        // Some network file systems do not support locks, and a search must still work there.
        if is_regular && matches!(file.try_lock(), Err(TryLockError::WouldBlock)) {
            let help = "wait for that search to finish, or give each search a separate file and combine them with `tribunal merge`";
            return Err(Problem::with_help(format!("another search is writing to {name}"), help));
        }
        let mut former = CombinedRuns::default();
        if is_regular && file.metadata().map_err(cannot)?.len() > 0 {
            let read = read_from(&file, path, &mut former)?;
            if !read.head.is_like(head) || read.head.shard != head.shard {
                let help = "choose a different file, or delete the existing file";
                return Err(Problem::with_help(format!("{name} contains the results of a different search"), help));
            }
            // The totals need room for the runs that this search adds.
            if !can_add(&former.batch, &former.batch) {
                return Err(Problem::new(format!("{name} is damaged: its counts are too large")));
            }
            if read.is_utf16 {
                let text = file.rewind().and_then(|()| io::read_to_string(decode(file)?)).map_err(cannot)?;
                return replace(path, &text).map_err(cannot).and_then(|()| Self::open(path, head));
            }
            end_last_line(&mut file, &read).map_err(cannot)?;
        } else {
            let line = serde_json::to_string(head).map_err(|error| Problem::new(error.to_string()))?;
            file.write_all(format!("{line}\n").as_bytes()).map_err(cannot)?;
        }
        Ok(Self { path: path.to_owned(), file, former: former.batch, waiting: Batch::default(), since: Stopwatch::start() })
    }

    pub fn take_former(&mut self) -> Batch {
        std::mem::take(&mut self.former)
    }

    pub fn add(&mut self, last: &Batch) -> Result<(), Problem> {
        self.waiting.add(last);
        if self.since.elapsed().0 < INTERVAL_US && last.failures.is_empty() { Ok(()) } else { self.finish() }
    }

    /// Writes the pending results.
    pub fn finish(&mut self) -> Result<(), Problem> {
        self.since = Stopwatch::start();
        let waiting = std::mem::take(&mut self.waiting);
        if waiting.seeds == 0 {
            return Ok(());
        }
        let written = self.file.write_all(format!("{}\n", line_of(&waiting)).as_bytes()).and_then(|()| self.file.flush());
        written.map_err(|error| Problem::new(format!("cannot write {}: {error}", self.path.display())))
    }
}

/// Positions a UTF-8 file at the start of a new line after its last complete line.
fn end_last_line(file: &mut File, read: &ReadResults) -> io::Result<()> {
    file.set_len(file.metadata()?.len().saturating_sub(read.incomplete_bytes))?;
    let mut last = [0];
    file.seek(SeekFrom::End(-1))?;
    file.read_exact(&mut last)?;
    if last == *b"\n" { Ok(()) } else { file.write_all(b"\n") }
}

/// The properties of a results file, apart from its runs.
pub struct ReadResults {
    pub head: Head,
    pub has_runs: bool,
    /// The length of the last line if the search was stopped while writing that line, and zero otherwise.
    pub incomplete_bytes: u64,
    is_utf16: bool,
}

/// Reads a results file and adds its runs to `runs`.
pub fn read(path: &Path, runs: &mut CombinedRuns) -> Result<ReadResults, Problem> {
    let file = File::open(path).map_err(|error| Problem::new(format!("cannot read {}: {error}", path.display())))?;
    read_from(&file, path, runs)
}

fn read_from(file: &File, path: &Path, runs: &mut CombinedRuns) -> Result<ReadResults, Problem> {
    let name = path.display();
    let cannot = |error: io::Error| Problem::new(format!("cannot read {name}: {error}"));
    let other_kind = || {
        let help = "create a results file with `tribunal explore SCENARIO --results FILE`";
        Problem::with_help(format!("{name} is not a results file"), help)
    };
    let input = decode(file).map_err(cannot)?;
    let is_utf16 = input.is_utf16();
    let (mut input, mut line) = (BufReader::new(input), Vec::new());
    let mut read: Option<ReadResults> = None;
    for number in 1_u64.. {
        line.clear();
        let length = input.by_ref().take(LINE_MAX).read_until(b'\n', &mut line).map_err(cannot)? as u64;
        let damaged = |why: String| Problem::new(format!("line {number} of {name} is damaged: {why}"));
        let text = String::from_utf8_lossy(&line);
        match (&mut read, text.trim()) {
            _ if length == 0 => break,
            (_, "") => {}
            (None, text) => {
                let head: Head = serde_json::from_str(text).map_err(|_| other_kind())?;
                let [index, of] = head.shard;
                if index >= of {
                    return Err(damaged(format!("there is no shard {index}/{of}")));
                }
                read = Some(ReadResults { head, has_runs: false, incomplete_bytes: 0, is_utf16 });
            }
            (Some(read), text) => match read_line(text) {
                Ok(batch) => {
                    read.has_runs |= batch.seeds > 0;
                    runs.add(batch).map_err(damaged)?;
                }
                Err(_) if !line.ends_with(b"\n") && length < LINE_MAX => read.incomplete_bytes = length,
                Err(why) => return Err(damaged(why)),
            },
        }
    }
    read.ok_or_else(other_kind)
}
