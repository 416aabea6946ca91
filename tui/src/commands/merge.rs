//! `tribunal merge`: joins the results of searches that ran in several places.

use std::path::{Path, PathBuf};

use clap::Args;
use serde_json::json;
use tribunal::event::counted;

use super::explore::file::{ReadResults, read};
use super::explore::report::Report;
use super::explore::results::{of_batch, of_failure};
use super::problem::Problem;
use super::{ExitVerdict, output};

/// More missing seeds than this are counted and not listed.
const LISTED_MAX: usize = 8;

/// Join files that `explore --results` wrote, on one machine or on many: failures by kind, and seeds that are missing.
#[derive(Args, Debug)]
pub(crate) struct Merge {
    /// The files.
    #[arg(required = true)]
    files: Vec<PathBuf>,
    /// Print all rare situations, and in how many runs they were reached.
    #[arg(long = "coverage", alias = "marks")]
    marks: bool,
    /// One JSON object instead of text.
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
            return Err(Problem::new("no file has results"));
        };
        batch.sort();
        let repeat = head.repeat();
        let planned = ranges.iter().flat_map(|[from, to]| *from..*to);
        let count: u64 = ranges.iter().map(|[from, to]| to - from).sum();
        let done = batch.done.iter().filter(|seed| ranges.iter().any(|[from, to]| (from..to).contains(seed))).count() as u64;
        let missing = count - done;
        if self.json {
            let more = [
                ("scenario", json!(head.explore)),
                ("version", json!(head.version)),
                ("failures", batch.failures.iter().map(|failure| of_failure(failure, &repeat)).collect()),
                ("missing", json!(missing)),
            ];
            output::line(&of_batch(&batch, &repeat, more).to_string())?;
        } else {
            let report = Report { name: &head.explore, repeat: &repeat, batch: &batch, rates: None, has_marks: self.marks };
            report.print()?;
            notes.iter().try_for_each(|note| output::line(&format!("\n! {note}")))?;
            if missing > 0 {
                let listed = planned.filter(|seed| !batch.done.contains(seed)).take(LISTED_MAX);
                let listed: Vec<String> = listed.map(|seed| seed.to_string()).collect();
                let more = if missing > listed.len() as u64 { ", …" } else { "" };
                output::line(&format!("\n! {} of {count} did not run: {}{more}", counted(missing, "seed"), listed.join(", ")))?;
            }
        }
        // Runs that are missing have proven nothing.
        Ok(if batch.failures.is_empty() && missing == 0 && batch.seeds > 0 { ExitVerdict::Met } else { ExitVerdict::NotMet })
    }
}

/// What was read so far, and the file that it began with.
struct Joined {
    first: PathBuf,
    all: ReadResults,
}

impl Joined {
    fn add(&mut self, path: &Path, read: ReadResults) -> Result<(), Problem> {
        let (name, all) = (path.display(), &mut self.all);
        if !read.head.is_like(&all.head) {
            let help = "the scenario, its settings and the version of the program must be the same";
            return Err(Problem::with_help(
                format!("{name} and {} have the results of different runs", self.first.display()),
                help,
            ));
        }
        let again = read.batch.done.intersection(&all.batch.done).count();
        all.notes.extend(read.notes);
        if again == read.batch.done.len() && again > 0 {
            all.notes.push(format!("all runs of {name} are in another file as well, and count once"));
        } else if again > 0 {
            let help = "searches that are joined have different seeds: `--seeds A..B`, or `--shard I/N`";
            return Err(Problem::with_help(format!("{name} has {} that another file has as well", counted(again, "run")), help));
        } else {
            all.batch.add(&read.batch);
        }
        all.ranges = joined_ranges(all.ranges.iter().chain(&read.ranges));
        Ok(())
    }
}

/// The same seeds in ranges that do not overlap, in order.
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
