//! `tribunal merge` combines the results of searches that ran separately.

use std::path::{Path, PathBuf};

use clap::Args;
use serde_json::json;
use tribunal::event::counted;

use super::explore::file::{ReadResults, read};
use super::explore::report::Report;
use super::explore::results::{of_batch, of_failure};
use super::problem::Problem;
use super::{ExitVerdict, output};

/// The maximum number of missing seeds to list. Seeds beyond this limit are counted but not listed.
const LISTED_MAX: usize = 8;

/// Combine the files written by `explore --results` on one or more machines, and report each kind of failure and any missing seeds.
#[derive(Args, Debug)]
pub(crate) struct Merge {
    /// The results files to combine.
    #[arg(required = true)]
    files: Vec<PathBuf>,
    /// Print every coverage point with the number of runs that reached it.
    #[arg(long = "coverage", alias = "marks")]
    marks: bool,
    /// Print the results as a JSON object.
    #[arg(long)]
    json: bool,
}

impl Merge {
    pub(crate) fn execute(&self) -> Result<ExitVerdict, Problem> {
        let mut joined: Option<Joined> = None;
        for path in &self.files {
            let read = read(path)?;
            match &mut joined {
                Some(joined) => joined.add(path, read)?,
                None => joined = Some(Joined { first: path.clone(), all: read }),
            }
        }
        let Some(Joined { all: ReadResults { head, mut batch, ranges, notes, .. }, .. }) = joined else {
            return Err(Problem::new("none of the files contains results"));
        };
        batch.sort();
        let repeat = head.repeat();
        let planned = ranges.iter().flat_map(|[from, to]| *from..*to);
        let count: u64 = ranges.iter().map(|[from, to]| to - from).sum();
        let done = batch.done.iter().filter(|seed| ranges.iter().any(|[from, to]| (from..to).contains(seed))).count() as u64;
        let missing = count - done;
        let verdict = tribunal::Verdict::of_batch(&batch);
        if self.json {
            let more = [
                ("scenario", json!(head.explore)),
                ("version", json!(head.version)),
                ("failures", batch.failures.iter().map(|failure| of_failure(failure, &repeat)).collect()),
                ("missing", json!(missing)),
            ];
            output::line(&of_batch(&batch, &verdict, &repeat, more).to_string())?;
        } else {
            let report = Report { name: &head.explore, repeat: &repeat, batch: &batch, rates: None, has_marks: self.marks };
            report.print()?;
            notes.iter().try_for_each(|note| output::line(&format!("\n! {note}")))?;
            if missing > 0 {
                let listed = planned.filter(|seed| !batch.done.contains(seed)).take(LISTED_MAX);
                let listed: Vec<String> = listed.map(|seed| seed.to_string()).collect();
                let more = if missing > listed.len() as u64 { ", …" } else { "" };
                output::line(&format!("\n! {missing} of {} did not run: {}{more}", counted(count, "seed"), listed.join(", ")))?;
            }
        }
        // The command fails if any planned runs are missing, because their seeds have not been tested.
        Ok(if batch.failures.is_empty() && missing == 0 && batch.seeds > 0 { ExitVerdict::Met } else { ExitVerdict::NotMet })
    }
}

/// The results merged so far, and the path of the first file.
struct Joined {
    first: PathBuf,
    all: ReadResults,
}

impl Joined {
    fn add(&mut self, path: &Path, read: ReadResults) -> Result<(), Problem> {
        let (name, all) = (path.display(), &mut self.all);
        if !read.head.is_like(&all.head) {
            let help = "all files must use the same scenario, settings and version of Tribunal";
            return Err(Problem::with_help(
                format!("{name} and {} contain the results of different searches", self.first.display()),
                help,
            ));
        }
        let again = read.batch.done.intersection(&all.batch.done).count();
        all.notes.extend(read.notes);
        if again == read.batch.done.len() && again > 0 {
            all.notes.push(format!("every run in {name} also appears in another file and is counted only once"));
        } else if again > 0 {
            let help = "give each search different seeds with `--seeds A..B` or `--shard I/N`";
            return Err(Problem::with_help(format!("{name} has {} in common with another file", counted(again, "run")), help));
        } else {
            all.batch.add(&read.batch);
        }
        all.ranges = joined_ranges(all.ranges.iter().chain(&read.ranges));
        Ok(())
    }
}

/// Merges seed ranges into sorted ranges that do not overlap.
fn joined_ranges<'a>(ranges: impl Iterator<Item = &'a [u64; 2]>) -> Vec<[u64; 2]> {
    let mut sorted: Vec<[u64; 2]> = ranges.copied().collect();
    sorted.sort_unstable();
    let mut joined: Vec<[u64; 2]> = Vec::new();
    for [from, to] in sorted {
        match joined.last_mut() {
            Some([_, end]) if from <= *end => *end = to.max(*end),
            _ => joined.push([from, to]),
        }
    }
    joined
}
