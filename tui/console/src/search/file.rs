//! The results file of `explore --results`. A search appends to the file as it runs and can resume
//! from it after an interruption. `tribunal merge` reads these files.

use std::collections::BTreeMap;
use std::path::Path;

use tribunal_core::trace::REVISION;
use tribunal_core::trace::fingerprint::RunDigest;
use tribunal_core::trace::revision::describe_origin;
use tribunal_core::trial::batch::Batch;

use super::combined::{CombinedRuns, can_add};
use super::commands::RunIdentities;
use super::journal::{Journal, JournalReader};
use super::results::{ResultsHeader, format_line_with, read_line_with_digests};
use crate::problem::Problem;
use crate::stopwatch::Stopwatch;

/// The interval between writes to the results file. Each line of the file covers about one second
/// of runs.
const INTERVAL_US: u64 = 1_000_000;

/// The file to which a search appends its results.
pub struct ResultsFile {
    journal: Journal,
    /// The results that the file already contained when it was opened.
    previous: Batch,
    previous_identities: RunIdentities,
    /// The results that have not been written yet.
    pending: Batch,
    pending_digests: BTreeMap<u64, u64>,
    since_last_write: Stopwatch,
}

impl ResultsFile {
    /// Creates the file, or opens it for appending if it contains results of the same search.
    /// Resuming matters because a machine can be preempted at any time. The file stays locked until
    /// the process exits, so that a second search cannot write to it.
    pub fn open(path: &Path, header: &ResultsHeader) -> Result<Self, Problem> {
        let name = path.display();
        let mut previous = CombinedRuns::default();
        let journal = Journal::open(path, header, |reader| {
            let info = read_from(reader, &mut previous)?;
            check_revision(path, info.head.revision)?;
            if !info.head.is_same_search(header) || info.head.shard != header.shard {
                let help = "that file is unchanged; give this search another file";
                return Err(Problem::with_help(
                    format!("{name} contains the results of a different search"),
                    help,
                ));
            }
            // The totals need room for the runs that this search adds.
            if !can_add(&previous.batch, &previous.batch) {
                return Err(Problem::new(format!("{name} is damaged: its counts are too large")));
            }
            Ok(())
        })?;
        Ok(Self {
            journal,
            previous: previous.batch,
            previous_identities: previous.identities,
            pending: Batch::default(),
            pending_digests: BTreeMap::new(),
            since_last_write: Stopwatch::start(),
        })
    }

    pub fn take_previous(&mut self) -> Batch {
        std::mem::take(&mut self.previous)
    }

    pub(super) fn take_previous_identities(&mut self) -> RunIdentities {
        std::mem::take(&mut self.previous_identities)
    }

    /// Like [`ResultsFile::add`], but also stores the digest of the only run in `last`.
    pub(super) fn add_run(
        &mut self,
        last: &Batch,
        digest: Option<RunDigest>,
    ) -> Result<(), Problem> {
        self.pending_digests.extend(last.done.first().copied().zip(digest.map(RunDigest::value)));
        self.add(last)
    }

    pub fn add(&mut self, last: &Batch) -> Result<(), Problem> {
        self.pending.add(last);
        if self.since_last_write.elapsed().0 < INTERVAL_US && last.failures.is_empty() {
            Ok(())
        } else {
            self.finish()
        }
    }

    /// Writes the pending results.
    pub fn finish(&mut self) -> Result<(), Problem> {
        self.since_last_write = Stopwatch::start();
        let pending = std::mem::take(&mut self.pending);
        if pending.seeds == 0 {
            return Ok(());
        }
        let line = format_line_with(&pending, &std::mem::take(&mut self.pending_digests));
        self.journal.append_json(&line)
    }
}

/// Returns an error if another revision began a search, because its seeds stand for other runs.
pub(super) fn check_revision(path: &Path, revision: Option<u32>) -> Result<(), Problem> {
    if revision == Some(REVISION) {
        return Ok(());
    }
    let message =
        format!("cannot resume the search in {}. {}", path.display(), describe_origin(revision));
    Err(Problem::with_help(
        message,
        "`tribunal merge` shows its results; give this search another file",
    ))
}

/// The properties of a results file, apart from its runs.
#[non_exhaustive]
pub struct ResultsInfo {
    pub head: ResultsHeader,
    pub has_runs: bool,
    /// The length of the last line if the search was stopped while writing that line, and zero
    /// otherwise.
    pub incomplete_bytes: u64,
}

impl ResultsInfo {
    /// Describes a file of another format by the runs that it planned.
    pub(super) fn for_plan(seeds: [u64; 2], shard: [u64; 2], has_runs: bool) -> Self {
        let [explore, version, scenario, arguments, text] = Default::default();
        let head = ResultsHeader {
            revision: None,
            explore,
            version,
            scenario,
            arguments,
            text,
            seeds: Some(seeds),
            shard,
        };
        Self { head, has_runs, incomplete_bytes: 0 }
    }
}

/// Reads a results file and adds its runs to `runs`.
pub fn read(path: &Path, runs: &mut CombinedRuns) -> Result<ResultsInfo, Problem> {
    read_from(&mut JournalReader::open(path)?, runs)
}

fn read_from(
    reader: &mut JournalReader<'_>,
    runs: &mut CombinedRuns,
) -> Result<ResultsInfo, Problem> {
    let Some(header) = reader.header::<ResultsHeader>() else {
        let message = format!("{} is not a results file", reader.path().display());
        let help = "create a results file with `tribunal explore SCENARIO --results FILE`";
        return Err(Problem::with_help(message, help));
    };
    let [index, shard_count] = header.shard;
    if index >= shard_count {
        return Err(reader.damaged(format!("there is no shard {index}/{shard_count}")));
    }
    let parse = |line: &str| read_line_with_digests(line.trim());
    let mut has_runs = false;
    while let Some((batch, digests)) = reader.next_entry(parse)? {
        runs.identify(&batch, &digests, header.revision);
        has_runs |= batch.seeds > 0;
        runs.add(batch).map_err(|reason| reader.damaged(reason))?;
    }
    Ok(ResultsInfo { head: header, has_runs, incomplete_bytes: reader.incomplete_bytes() })
}
