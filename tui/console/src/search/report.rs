//! Formats the results of one search, or of several merged searches, as text.

use crate::files::quoted;
use tribunal_core::Verdict;
use tribunal_core::event::counted;
use tribunal_core::trial::batch::{Batch, Duplicates, FailureKind};

use super::commands::ReplayCommands;
use crate::output::{escape_line, line};
use crate::problem::Problem;
use crate::verdict;

/// The maximum number of unreached coverage points that the summary names. `--coverage` prints the
/// full table.
const NAMES_MAX: usize = 12;

/// The information needed to build the command that reproduces a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RerunCommand {
    /// The scenario's name or path, as given on the command line.
    pub scenario: String,
    /// The command-line arguments that come after the seed in the command that reproduces a run.
    pub arguments: String,
}

impl RerunCommand {
    pub fn command(&self, seed: u64) -> String {
        format!("tribunal run {} --seed {seed:#x}{}", quoted(&self.scenario), self.arguments)
    }
}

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
        let batch = self.batch;
        let speed = self
            .rates
            .map(|(events, turns)| format!(" · {events} events/s, {turns} turns/s"))
            .unwrap_or_default();
        // A loss that violates no guarantee is not a failure, so "0 failed" alone would hide it.
        let lossy = if batch.losses.is_empty() {
            String::new()
        } else {
            format!(", {} lost acknowledged records", batch.run_counts().losses)
        };
        line(&format!(
            "{}: {}, {} failed{lossy} · {} events, {} turns{speed}",
            self.name,
            counted(batch.seeds, "seed"),
            batch.failed,
            batch.events,
            batch.turns,
        ))?;
        let counts: Vec<_> = batch
            .counts
            .iter()
            .filter(|(_, count)| *count > 0)
            .map(|(name, count)| format!("{name} {count}"))
            .collect();
        line(&format!("  {}", counts.join(" · ")))?;
        if batch.short_tails > 0 {
            let (tails, runs) =
                (batch.seeds.saturating_sub(batch.short_tails), counted(batch.seeds, "run"));
            line(&format!(
                "  quiet period after the faults: {tails} of {runs}; the checks at the end of a \
                 run count only in these"
            ))?;
        }
        self.print_coverage()?;
        for kind in batch.kinds() {
            let seeds = counted(to_u64(kind.count), "seed");
            let (check, events) = (kind.shortest.check, counted(kind.events, "event"));
            line(&match kind.kind {
                _ if !batch.lengths.contains_key(&kind.shortest.seed) => {
                    format!("\n✗ {check} failed in every run:")
                }
                None | Some(FailureKind::Violation(_) | FailureKind::WrongCount(_)) => {
                    format!("\n✗ {check} was violated with {seeds}. The shortest run has {events}:")
                }
                Some(_) => {
                    format!("\n✗ {seeds} failed the rule `{check}`. The shortest run has {events}:")
                }
            })?;
            line(&format!("  {}", escape_line(&kind.shortest.detail)))?;
            line(&format!("  {}", rerun.for_failure(kind.shortest)))?;
        }
        self.print_losses(rerun)
    }

    /// Prints how many coverage points the runs reached. A coverage point that no run reached is
    /// untested.
    fn print_coverage(&self) -> Result<(), Problem> {
        let Self { batch, .. } = *self;
        let missing: Vec<_> = batch.unreached().collect();
        let total = missing.len() + batch.marks.len();
        let header = format!("  coverage points: {} of {total} reached", batch.marks.len());
        if self.has_marks {
            line(&header)?;
            for (coverage_point, (first, runs)) in &batch.marks {
                line(&format!(
                    "  {runs:>7}  {:40}  {}  (seed {first:#x})",
                    coverage_point.label, coverage_point.text
                ))?;
            }
            return missing.iter().try_for_each(|coverage_point| {
                line(&format!(
                    "  {:>7}  {:40}  {}",
                    "never", coverage_point.label, coverage_point.text
                ))
            });
        }
        let names: Vec<_> =
            missing.iter().take(NAMES_MAX).map(|coverage_point| coverage_point.label).collect();
        let more = missing.len().saturating_sub(NAMES_MAX);
        let rest = if more > 0 { format!(" and {more} more (--coverage)") } else { String::new() };
        let unreached = if names.is_empty() {
            String::new()
        } else {
            format!("; not reached: {}{rest}", names.join(", "))
        };
        line(&format!("{header}{unreached}"))
    }

    /// Prints any data loss and other problems that did not cause a run to fail, so that "0 failed"
    /// does not hide them.
    fn print_losses(&self, rerun: &ReplayCommands) -> Result<(), Problem> {
        let batch = self.batch;
        let runs = |runs: u64| format!("{runs} of {}", counted(batch.seeds, "run"));
        for (fault, (first, count)) in &batch.known {
            line(&format!(
                "\n! {} hit a {fault}. To repeat the first of these runs:",
                runs(*count)
            ))?;
            line(&format!("  {}", rerun.command(*first)))?;
        }
        if let Some(first) = batch.spared.first {
            let disks = counted(batch.spared.disks, "disk");
            line(&format!(
                "\n\
                 ! To protect a partition's last in-sync replica, random faults left {disks} \
                 intact in {}. To inject disk faults into topics with a single replica, set \
                 `protect = \"none\"` in [chaos]. To repeat the first of these runs:",
                runs(batch.spared.runs)
            ))?;
            line(&format!("  {}", rerun.command(first)))?;
        }
        if let Some(first) = batch.refusing.first() {
            let rejecting = runs(batch.run_counts().refusing);
            line(&format!(
                "\n\
                 ! {rejecting} had sends or calls that failed or never received a response. To \
                 repeat the first of these runs:"
            ))?;
            line(&format!("  {}", rerun.command(*first)))?;
        }
        if let Some(worst) = batch.losses.iter().rev().max_by_key(|loss| loss.records) {
            line(&format!(
                "\n\
                 ! {} lost acknowledged records. A loss is a failure only if it violates a \
                 guarantee. The worst run lost {}:",
                runs(batch.run_counts().losses),
                worst.records
            ))?;
            line(&format!("  {}", escape_line(&worst.detail)))?;
            line(&format!("  {}", rerun.command(worst.seed)))?;
        }
        if let Some(worst) =
            batch.repeats.iter().rev().max_by_key(|duplicates| duplicates.stored + duplicates.read)
        {
            line(&format!(
                "\n! {} had duplicated or reprocessed records. The worst run ({}):",
                runs(batch.run_counts().repeats),
                describe_duplicates(*worst)
            ))?;
            line(&format!("  {}", rerun.command(worst.seed)))?;
        }
        if let Some(worst) = batch.waits.iter().rev().max_by_key(|wait| wait.length) {
            line(&format!(
                "\n! {} had a client that waited for one second or longer. The longest wait:",
                runs(batch.run_counts().waits)
            ))?;
            line(&format!("  {}", escape_line(&worst.detail)))?;
            line(&format!("  {}", rerun.command(worst.seed)))?;
        }
        Ok(())
    }
}

/// Prints the last lines of a search's report.
pub fn print_verdict(verdict: &Verdict) -> Result<(), Problem> {
    line("")?;
    verdict::print_notes(verdict)?;
    line(&format!("{}.", verdict.conclusion()))
}

fn to_u64(count: usize) -> u64 {
    u64::try_from(count).unwrap_or(u64::MAX)
}

fn describe_duplicates(worst: Duplicates) -> String {
    let parts = [(worst.stored, "duplicated"), (worst.read, "reprocessed")];
    let parts: Vec<String> = parts
        .iter()
        .filter(|(count, _)| *count > 0)
        .map(|(count, label)| format!("{count} {label}"))
        .collect();
    parts.join(" and ")
}

crate::former_names::aliases!(search::report);
