//! Prints the parts of a [`Verdict`] that all commands have in common.

use tribunal_core::{Verdict, VerdictStatus};
pub use tribunal_serve::json::of_verdict as json;

use crate::output::{self, escape_line};
use crate::problem::Problem;

/// Returns the failures that a report must show before anything else. The report lists the violated
/// checks further down, so the first of them comes first only if the exit status does not reveal
/// it.
pub fn leading_problems(verdict: &Verdict) -> impl Iterator<Item = String> {
    let violation =
        verdict.failures.iter().find(|failure| failure.is_violated_check() && !failure.is_binding);
    let leading = violation
        .into_iter()
        .chain(verdict.failures.iter().filter(|failure| !failure.is_violated_check()));
    leading.map(|failure| match failure.is_violated_check() {
        true => format!("{}: {}", failure.summary, escape_line(&failure.detail)),
        false if failure.subject.is_empty() => escape_line(&failure.summary).into_owned(),
        false => escape_line(&failure.detail).into_owned(),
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

/// Prints the warnings and the parts that were not tested.
pub fn print_notes(verdict: &Verdict) -> Result<(), Problem> {
    verdict
        .all_warnings()
        .try_for_each(|warning| output::line(&format!("warning: {}", escape_line(warning))))?;
    verdict
        .not_tested
        .iter()
        .try_for_each(|part| output::line(&format!("Not tested: {}", escape_line(part))))
}
