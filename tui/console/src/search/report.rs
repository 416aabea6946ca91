//! Formats the results of one search, or of several merged searches, as text.

use tribunal_core::Verdict;
use tribunal_core::event::counted;
use tribunal_core::trial::batch::Batch;

use super::commands::ReplayCommands;
use super::failures::Failures;
use super::layout::{Explanation, FailureList};
use super::rerun::RerunCommand;
use crate::output::line;
use crate::problem::Problem;
use crate::run::page::{Page, Rank};
use crate::run::printer::{Color, Printer};
use crate::verdict;

/// The text report of a search.
pub struct SearchReport<'a> {
    pub name: &'a str,
    pub repeat: &'a RerunCommand,
    pub batch: &'a Batch,
    /// The number of events per second and the number of process inputs handled per second, if
    /// known.
    pub rates: Option<(u64, u64)>,
    /// Whether to print the full table of coverage points.
    pub has_marks: bool,
}

impl SearchReport<'_> {
    pub fn print(&self) -> Result<(), Problem> {
        self.print_with(&ReplayCommands::without_fingerprints(self.repeat))
    }

    /// Like [`SearchReport::print`], but takes the replay commands from `rerun`.
    pub fn print_with(&self, rerun: &ReplayCommands) -> Result<(), Problem> {
        let (batch, failures) = (self.batch, &Failures::all(None, self.batch));
        let list = FailureList { batch, commands: rerun, failures, explanation: Explanation::None };
        let mut page =
            list.page(&tribunal_core::internal::GuaranteeTotals::from_batch(batch).lines(), true);
        self.add_totals(&mut page, rerun, true);
        page.print(&Printer::stdout(), false)
    }

    /// Adds the lines for the records and the recovery, unless the results predate them.
    pub(super) fn add_outcome(&self, page: &mut Page, is_long: bool) {
        let runs = self.batch.run_counts();
        if runs.recovered + runs.stuck == 0 {
            return;
        }
        let mut recovery =
            format!("complete in {} of {}", runs.recovered, counted(self.batch.seeds, "run"));
        if runs.stuck > 0 {
            recovery += &format!(", stuck in {}", runs.stuck);
        }
        if is_long {
            page.row(Rank::Required, Color::Plain, "Records   ", &runs.records.to_string());
        }
        verdict::add_recovery(page, &recovery);
    }

    /// Adds what follows the failures.
    pub(super) fn add_totals(&self, page: &mut Page, rerun: &ReplayCommands, is_long: bool) {
        let batch = self.batch;
        if let Some(summary) = rerun.host_comparison.summary_for(is_long) {
            page.row(Rank::Required, Color::Faint, "", &summary);
        }
        if is_long || batch.failures.is_empty() {
            self.add_examples(page, rerun, is_long);
        }
        for note in batch.little_work_notes() {
            page.row(Rank::Required, Color::Warning, "! ", &note);
        }
        let mut add = |text: String| page.row(Rank::Required, Color::Plain, "", &text);
        let counts = batch.run_counts();
        let mut totals =
            format!("{}: {}, {} failed", self.name, counted(batch.seeds, "seed"), batch.failed);
        for (runs, label) in [
            (counts.losses, "lost records"),
            (counts.repeats, "repeated records"),
            (counts.refusing, "failed calls"),
            (counts.waits, "long waits"),
        ] {
            totals.extend((runs > 0).then(|| format!(", {runs} with {label}")));
        }
        add(totals);
        if is_long {
            let speed =
                self.rates.map(|(events, turns)| format!(" · {events} events/s, {turns} turns/s"));
            add(format!(
                "  {} events, {} turns{}",
                batch.events,
                batch.turns,
                speed.unwrap_or_default()
            ));
            let counts = batch.counts.iter().filter(|(_, count)| *count > 0);
            let counts: Vec<_> = counts.map(|(name, count)| format!("{name} {count}")).collect();
            add(format!("  {}", counts.join(" · ")));
        }
        if self.has_marks {
            let total = batch.unreached().count() + batch.marks.len();
            add(format!("  coverage points: {} of {total} reached", batch.marks.len()));
            for (point, (first, runs)) in &batch.marks {
                add(format!("  {runs:>7}  {:40}  {}  (seed {first:#x})", point.label, point.text));
            }
            batch
                .unreached()
                .for_each(|it| add(format!("    never  {:40}  {}", it.label, it.text)));
        }
    }

    /// Adds the problems that failed no run, so that "0 failed" does not hide them.
    fn add_examples(&self, page: &mut Page, rerun: &ReplayCommands, is_long: bool) {
        let batch = self.batch;
        let mut add = |text: String, seed: u64| {
            page.row(Rank::Useful, Color::Warning, "! ", &text);
            page.command(Rank::Useful, "  ", &rerun.command(seed));
        };
        if let Some(worst) = batch.losses.iter().rev().max_by_key(|loss| loss.records) {
            let records = counted(worst.records, "record");
            add(
                format!("The worst run lost {records} without failing: {}", worst.detail),
                worst.seed,
            );
        }
        for (bug, (first, runs)) in batch.omitted.harmful_bugs.iter() {
            add(format!("In {}, a client was harmed by a {bug}.", counted(runs, "run")), first);
        }
        if let Some(first) = batch.spared.first {
            let (disks, runs) =
                (counted(batch.spared.disks, "disk"), counted(batch.spared.runs, "run"));
            let text = format!(
                "To protect a partition's last in-sync replica, random faults left {disks} intact \
                 in {runs}. To test the loss of that replica too, set `overlap = 2` in [chaos], \
                 without `protect`."
            );
            add(text, first);
        }
        if !is_long {
            return;
        }
        for (bug, (first, runs)) in &batch.known {
            add(format!("{} hit a {bug}.", counted(runs, "run")), *first);
        }
        if let Some(first) = batch.refusing.first() {
            add("Sends or calls failed or never received a response.".to_owned(), *first);
        }
        if let Some(it) = batch.repeats.iter().rev().max_by_key(|it| it.stored + it.read) {
            add(
                format!(
                    "The most repeated records: {} duplicated, {} reprocessed",
                    it.stored, it.read
                ),
                it.seed,
            );
        }
        if let Some(worst) = batch.waits.iter().rev().max_by_key(|wait| wait.length) {
            add(format!("The longest wait: {}", worst.detail), worst.seed);
        }
    }
}

/// Prints the last lines of a search's report.
pub fn print_verdict(verdict: &Verdict) -> Result<(), Problem> {
    line("")?;
    verdict::print_notes(verdict)?;
    line(&format!("{}.", verdict.conclusion()))
}
