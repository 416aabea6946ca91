//! The results file of `tribunal test --results`. The first line describes the test, and each later
//! line holds one run.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use super::super::file::ResultsInfo;
use super::super::journal::{Journal, JournalReader};
use super::super::missing::missing_runs;
use super::{RunRecord, TestHeader, TestSummary};
use crate::output;
use crate::problem::{ExitVerdict, Problem};

/// The file to which a test appends its runs.
pub struct ApplicationResultsFile {
    journal: Journal,
}

struct Contents {
    header: TestHeader,
    runs: Vec<RunRecord>,
}

impl ApplicationResultsFile {
    /// Creates the file, or opens it for appending if it belongs to the same test. Also returns the
    /// runs that it contains.
    pub fn open(path: &Path, header: &TestHeader) -> Result<(Self, Vec<RunRecord>), Problem> {
        let mut runs = Vec::new();
        let journal = Journal::open(path, header, |reader| {
            let contents = read(reader)?
                .filter(|it| it.header.is_same_test(header) && it.header.shard == header.shard);
            let Some(contents) = contents else {
                let message =
                    format!("{} does not contain the results of this test", path.display());
                let help = "that file is unchanged; give this test another file";
                return Err(Problem::with_help(message, help));
            };
            runs = contents.runs;
            Ok(())
        })?;
        Ok((Self { journal }, runs))
    }

    pub fn add(&mut self, run: &RunRecord) -> Result<(), Problem> {
        self.journal.append(run)
    }
}

/// Returns `None` if the file is not a results file of `tribunal test`.
fn read(reader: &mut JournalReader<'_>) -> Result<Option<Contents>, Problem> {
    let header = reader.header::<TestHeader>().filter(|header| header.shard[0] < header.shard[1]);
    let Some(header) = header else { return Ok(None) };
    let mut runs = Vec::new();
    while let Some(run) = reader.next_entry(|line| serde_json::from_str(line))? {
        runs.push(run);
    }
    Ok(Some(Contents { header, runs }))
}

/// Combines and prints the results files of `tribunal test`. Returns `None` if the first file is
/// not such a file.
pub fn merge(paths: &[PathBuf], json: bool) -> Result<Option<ExitVerdict>, Problem> {
    let (mut first, mut runs, mut planned) =
        (None::<TestHeader>, BTreeMap::<u64, RunRecord>::new(), Vec::new());
    // A pipe can be read only once, and it may hold the results of another command.
    if paths.first().is_none_or(|path| !path.is_file()) {
        return Ok(None);
    }
    for path in paths {
        let contents = read(&mut JournalReader::open(path)?)?.filter(|contents| {
            first.as_ref().is_none_or(|first| first.is_same_test(&contents.header))
        });
        let Some(Contents { header, runs: file_runs }) = contents else {
            let message = format!(
                "{} and the first file contain the results of different tests",
                path.display()
            );
            let help = "all files must use the same command, options and version of Tribunal";
            return if first.is_none() { Ok(None) } else { Err(Problem::with_help(message, help)) };
        };
        planned.push(ResultsInfo::for_plan(header.seeds, header.shard, !file_runs.is_empty()));
        first.get_or_insert(header);
        for run in file_runs {
            // A run that passed must not hide a failure of the same seed.
            if runs.get(&run.seed).is_none_or(|earlier| earlier.failure.is_none()) {
                runs.insert(run.seed, run);
            }
        }
    }
    let Some(header) = first else { return Ok(None) };
    let missing =
        missing_runs(&planned, &runs.keys().copied().collect::<BTreeSet<u64>>()).sentences();
    let summary = TestSummary { header: TestHeader { shard: [0, 1], ..header }, runs, missing };
    if json {
        output::json(&summary.json())?;
        return Ok(Some(summary.exit_verdict()));
    }
    summary.print_overview()?;
    summary.failures().iter().try_for_each(|group| summary.print_failure(group))?;
    summary.print_verdict().map(Some)
}
