//! Prints the parts of a [`Verdict`] that all commands have in common.

use tribunal_core::check::Impact;
use tribunal_core::event::counted;
use tribunal_core::internal::guarantee_lines;
use tribunal_core::trial::verdict::{RecoveryStatus, Standing};
use tribunal_core::{Verdict, VerdictStatus};

use crate::guarantees::add_line;
use crate::output::{self, escape_line};
use crate::problem::Problem;
use crate::run::page::{Page, Rank};
use crate::run::printer::{Color, Printer};

/// The number of lines for the clients in a short report.
const CLIENTS_MAX: usize = 6;

/// Returns the failures that a report must show before anything else. The report lists the violated
/// checks further down.
pub fn leading_problems(verdict: &Verdict) -> impl Iterator<Item = String> {
    let mut leading = verdict.failures();
    leading.retain(|failure| !failure.is_violated_check());
    leading.into_iter().map(|failure| {
        let text = if failure.about.is_empty() { &failure.summary } else { &failure.detail };
        escape_line(text).into_owned()
    })
}

/// Applies `--strict` to the verdict on a recording, whose test may have applied it already.
#[must_use]
pub fn strict_if(is_strict: bool, verdict: Verdict) -> Verdict {
    if is_strict && verdict.status() != VerdictStatus::Failed { verdict.strict() } else { verdict }
}

pub fn print_problems(verdict: &Verdict) -> Result<(), Problem> {
    leading_problems(verdict).try_for_each(|problem| output::line(&format!("Problem: {problem}")))
}

/// Prints the warnings, the parts that were not tested, and the lines for the clients.
pub fn print_notes(verdict: &Verdict) -> Result<(), Problem> {
    let mut page = Page::default();
    add_warnings(&mut page, verdict, false);
    add_clients(&mut page, verdict.impact(), false);
    add_outcome(&mut page, verdict, false);
    page.print(&Printer::stdout(), false)
}

/// Prints the lines for the clients and an empty line.
pub fn print_clients(verdict: &Verdict) -> Result<(), Problem> {
    let mut page = Page::default();
    add_clients(&mut page, verdict.impact(), false);
    page.blank();
    page.print(&Printer::stdout(), false)
}

/// Like [`print_notes`], without the lines for the clients.
pub fn print_outcome(verdict: &Verdict) -> Result<(), Problem> {
    let mut page = Page::default();
    add_warnings(&mut page, verdict, false);
    add_outcome(&mut page, verdict, false);
    page.print(&Printer::stdout(), false)
}

/// Adds the warnings and the parts that were not tested. A short report counts all but the first
/// few, and the report of a failure needs no warning that it tested too little.
pub(crate) fn add_warnings(page: &mut Page, verdict: &Verdict, is_short: bool) {
    let has_failure = !verdict.failures().is_empty();
    let warnings = verdict.all_warnings().map(|text| (Color::Warning, "warning: ", text));
    let untested = verdict.not_tested.iter().filter(|_| !(is_short && has_failure));
    let mut notes = warnings.chain(untested.map(|text| (Color::Plain, "Not tested: ", text)));
    let rank = if has_failure { Rank::Useful } else { Rank::Required };
    for (color, label, text) in notes.by_ref().take(if is_short { 3 } else { usize::MAX }) {
        page.row(rank, color, label, text);
    }
    if let rest @ 1.. = notes.count() {
        page.row(
            rank,
            Color::Faint,
            "",
            &format!("Add --long for {}.", counted(rest, "more note")),
        );
    }
}

/// Adds one line for each client, with its work and its harm.
pub(crate) fn add_clients(page: &mut Page, impact: &Impact, is_short: bool) {
    for line in impact.lines(if is_short { CLIENTS_MAX } else { usize::MAX }) {
        page.row(Rank::Required, Color::Plain, "", &line);
    }
}

/// Adds the lines for the guarantees and the recovery, which precede the result of a run. A short
/// report mentions the recovery only if it was not complete.
pub(crate) fn add_outcome(page: &mut Page, verdict: &Verdict, is_short: bool) {
    if verdict.records.is_none() {
        return;
    }
    guarantee_lines(verdict).iter().for_each(|line| add_line(page, line));
    if !is_short || verdict.recovery.status != RecoveryStatus::Complete {
        add_recovery(page, &verdict.recovery.to_string());
    }
}

pub(crate) fn add_recovery(page: &mut Page, recovery: &str) {
    page.row(Rank::Required, Color::Plain, "Recovery  ", recovery);
}

pub(crate) fn add_conclusion(page: &mut Page, verdict: &Verdict) {
    let color = match verdict.findings().first().map(|finding| finding.standing) {
        Some(Standing::Fails) => Color::Bad,
        Some(Standing::Note) | None => Color::Good,
        Some(_) => Color::Warning,
    };
    page.row(Rank::Required, color, "", &format!("{}.", verdict.conclusion()));
}
