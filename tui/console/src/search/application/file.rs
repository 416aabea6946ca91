//! The results file of `tribunal test --results`. The first line describes the test, and each later
//! line holds one run.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{self, BufRead as _, BufReader, Read as _};
use std::path::{Path, PathBuf};

use tribunal_core::VerdictStatus;
use tribunal_core::encoding::decode;

use super::super::file::{LINE_MAX, ResultsInfo, append_json, end_last_line, open_locked};
use super::super::missing::missing_runs;
use super::{RunRecord, TestHeader, TestSummary};
use crate::output;
use crate::problem::{ExitVerdict, Problem};

/// The file to which a test appends its runs.
pub struct ApplicationResultsFile {
    path: PathBuf,
    file: File,
}

struct Contents {
    header: TestHeader,
    runs: Vec<RunRecord>,
    /// The length of the last line if the test was stopped while writing that line, and zero
    /// otherwise.
    incomplete_bytes: u64,
    is_utf16: bool,
}

impl ApplicationResultsFile {
    /// Creates the file, or opens it for appending if it belongs to the same test. Also returns the
    /// runs that it contains.
    pub fn open(path: &Path, header: &TestHeader) -> Result<(Self, Vec<RunRecord>), Problem> {
        let (file, has_results) = open_locked(path)?;
        let mut results = Self { path: path.to_owned(), file };
        if !has_results {
            append_json(&results.file, path, header)?;
            return Ok((results, Vec::new()));
        }
        let contents = read(&results.file, path)?
            .filter(|it| it.header.is_same_test(header) && it.header.shard == header.shard);
        let Some(Contents { runs, incomplete_bytes, is_utf16: false, .. }) = contents else {
            let message =
                format!("{} does not contain the results of this test in UTF-8", path.display());
            return Err(Problem::with_help(
                message,
                "choose a different file, or delete the existing file",
            ));
        };
        end_last_line(&mut results.file, incomplete_bytes)
            .map_err(|error| Problem::cannot_write(path, error))?;
        Ok((results, runs))
    }

    pub fn add(&mut self, run: &RunRecord) -> Result<(), Problem> {
        append_json(&self.file, &self.path, run)
    }
}

/// Returns `None` if the file is not a results file of `tribunal test`.
fn read(file: &File, path: &Path) -> Result<Option<Contents>, Problem> {
    let io_error = |error: io::Error| Problem::cannot_read(path, error);
    let input = decode(file).map_err(io_error)?;
    let is_utf16 = input.is_utf16();
    let (mut input, mut line, mut contents) = (BufReader::new(input), Vec::new(), None::<Contents>);
    for number in 1_u64.. {
        line.clear();
        let length =
            input.by_ref().take(LINE_MAX).read_until(b'\n', &mut line).map_err(io_error)? as u64;
        match &mut contents {
            _ if length == 0 => break,
            _ if line.trim_ascii().is_empty() => {}
            None => {
                let header = serde_json::from_slice(&line)
                    .ok()
                    .filter(|header: &TestHeader| header.shard[0] < header.shard[1]);
                let Some(header) = header else { break };
                contents =
                    Some(Contents { header, runs: Vec::new(), incomplete_bytes: 0, is_utf16 });
            }
            Some(contents) => match serde_json::from_slice(&line) {
                Ok(run) => contents.runs.push(run),
                Err(_) if !line.ends_with(b"\n") && length < LINE_MAX => {
                    contents.incomplete_bytes = length;
                }
                Err(error) => {
                    return Err(Problem::new(format!(
                        "line {number} of {} is damaged: {error}",
                        path.display()
                    )));
                }
            },
        }
    }
    Ok(contents)
}

/// Returns whether a results file belongs to a test whose runs passed.
pub fn has_passed(path: &Path) -> Result<bool, Problem> {
    Ok(read(&File::open(path)?, path)?.is_some_and(|Contents { header, runs, .. }| {
        let runs = runs.into_iter().map(|run| (run.seed, run)).collect();
        TestSummary { header, runs, missing: Vec::new() }.verdict().0 == VerdictStatus::Passed
    }))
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
        let file = File::open(path).map_err(|error| Problem::cannot_read(path, error))?;
        let contents = read(&file, path)?.filter(|contents| {
            first.as_ref().is_none_or(|first| first.is_same_test(&contents.header))
        });
        let Some(Contents { header, runs: file_runs, .. }) = contents else {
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
        output::line(&summary.json().to_string())?;
        return Ok(Some(summary.exit_verdict()));
    }
    summary.print_overview()?;
    summary.failures().iter().try_for_each(|group| summary.print_failure(group))?;
    summary.print_verdict().map(Some)
}
