//! Arranges the guarantees and the failures at the start of a search's report.

use tribunal_core::Verdict;
use tribunal_core::event::counted;
use tribunal_core::internal::{GuaranteeLine, describe_failure, guarantee_lines};
use tribunal_core::trial::batch::{Batch, Failure, Kind};

use super::commands::ReplayCommands;
use super::diagnosis::{ExplainedExample, SeedIncident};
use super::failures::{Failures, is_guarantee};
use super::report::SearchReport;
use crate::guarantees::add_line;
use crate::problem::Problem;
use crate::run::page::{Page, Rank};
use crate::run::printer::{Color, Printer};
use crate::verdict;
use tribunal_core::check::Harm;

/// What a report says about its first failure.
#[derive(Clone, Copy)]
pub enum Explanation<'a> {
    None,
    FullRun(&'a SeedIncident),
    Example(&'a ExplainedExample),
    /// The example and the command of an aimed case, which failed after all seeds had passed.
    Case(&'a ExplainedExample, &'a str),
}

impl<'a> From<Option<&'a SeedIncident>> for Explanation<'a> {
    fn from(incident: Option<&'a SeedIncident>) -> Self {
        incident.map_or(Self::None, Self::FullRun)
    }
}

/// Prints the failures, one line of totals and the verdict. A long report adds the failures that
/// repeat others, the counters and an example of each problem that failed no run.
pub fn print_search(
    report: &SearchReport<'_>,
    commands: &ReplayCommands,
    (failures, explanation): (&Failures<'_>, Explanation<'_>),
    verdict: &Verdict,
    is_long: bool,
) -> Result<(), Problem> {
    let list = FailureList { batch: report.batch, commands, failures, explanation };
    let mut page = list.page(&guarantee_lines(verdict), is_long);
    report.add_totals(&mut page, commands, is_long);
    verdict::add_warnings(&mut page, verdict, !is_long);
    report.add_outcome(&mut page, is_long);
    verdict::add_conclusion(&mut page, &failures.condensed(verdict));
    // Every step of an example is needed to understand it.
    let has_example = matches!(explanation, Explanation::Example(_) | Explanation::Case(..));
    page.print(&Printer::stdout(), !is_long && !report.has_marks && !has_example)
}

pub(super) struct FailureList<'a> {
    pub batch: &'a Batch,
    pub commands: &'a ReplayCommands,
    pub failures: &'a Failures<'a>,
    pub explanation: Explanation<'a>,
}

impl FailureList<'_> {
    /// Returns a line for each guarantee, the explanation of the first failure, and a line and a
    /// command for each other failure.
    pub fn page(&self, lines: &[GuaranteeLine], is_long: bool) -> Page {
        let mut page = Page::default();
        lines.iter().for_each(|line| add_line(&mut page, line));
        if !lines.is_empty() {
            page.blank();
        }
        if let Explanation::Case(example, command) = self.explanation {
            example.add_to(&mut page);
            page.labeled_command("Case", command);
            page.blank();
        }
        let repeated = self.failures.repeated.iter().filter(|_| is_long);
        // The line of a guarantee already says that it was not tested.
        let is_untested = |kind: &&Kind<'_>| {
            kind.kind.is_some_and(|key| key.harm == Harm::NothingTested)
                && lines.iter().any(|line| line.name == kind.shortest.check)
        };
        let mut kinds =
            self.failures.distinct.iter().chain(repeated).filter(|kind| !is_untested(kind));
        if let Some(first) = kinds.next() {
            self.add_first(&mut page, first);
            page.blank();
        }
        let others = Vec::from_iter(kinds);
        for kind in &others {
            self.add_kind(&mut page, kind);
            page.command(Rank::Required, "  ", &self.commands.for_failure(kind.shortest));
        }
        if !others.is_empty() {
            page.blank();
        }
        page
    }

    fn add_first(&self, page: &mut Page, kind: &Kind<'_>) {
        match self.explanation {
            Explanation::Example(example) => {
                if !is_guarantee(kind) {
                    page.row(Rank::Required, Color::Bad, "✗ ", &self.heading(kind));
                    page.blank();
                }
                example.add_to(page);
            }
            Explanation::FullRun(incident) => {
                self.add_kind(page, kind);
                incident.add_to(page);
            }
            Explanation::None | Explanation::Case(..) => self.add_kind(page, kind),
        }
        page.labeled_command("Seed", &self.commands.for_failure(kind.shortest));
    }

    fn add_kind(&self, page: &mut Page, kind: &Kind<'_>) {
        let line = format!("{}: {}", self.heading(kind), kind.shortest.detail);
        page.row(Rank::Required, Color::Bad, "✗ ", &line);
    }

    fn heading(&self, kind: &Kind<'_>) -> String {
        let Failure { seed, check, .. } = kind.shortest;
        let count = counted(kind.count, "seed");
        match kind.kind.map(|key| key.harm) {
            _ if !self.batch.lengths.contains_key(seed) => format!("{check} failed in every run"),
            Some(Harm::WrongCount) => format!("a count was wrong with {count}"),
            None | Some(Harm::Inconsistent | Harm::Skipped | Harm::Leaderless) => {
                format!("{} with {count}", describe_failure(check))
            }
            Some(_) => format!("{count} had the problem `{check}`"),
        }
    }
}
