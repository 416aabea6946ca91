//! The results of many runs as text, from one search or from several that are joined.

use tribunal::event::counted;
use tribunal::trial::batch::{Batch, Repeats};
use tribunal_tui::files::quoted;

use crate::commands::output::line;
use crate::commands::problem::Problem;

/// More names than this are a table, which `--coverage` prints.
const NAMES_MAX: usize = 12;

/// How a run is repeated.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Repeat {
    /// The scenario as the user gave it.
    pub(crate) scenario: String,
    /// The arguments behind the seed.
    pub(crate) arguments: String,
}

impl Repeat {
    pub(crate) fn command(&self, seed: u64) -> String {
        format!("tribunal run {} --seed {seed:#x}{}", quoted(&self.scenario), self.arguments)
    }
}

/// What is printed of a search.
pub(crate) struct Report<'a> {
    pub(crate) name: &'a str,
    pub(crate) repeat: &'a Repeat,
    pub(crate) batch: &'a Batch,
    /// Events and turns per second, if they are known.
    pub(crate) rates: Option<(u64, u64)>,
    /// Whether the whole table of marks is printed.
    pub(crate) has_marks: bool,
}

impl Report<'_> {
    pub(crate) fn print(&self) -> Result<(), Problem> {
        let Self { batch, repeat, .. } = *self;
        let speed = self.rates.map(|(events, turns)| format!(" · {events} events/s, {turns} turns/s")).unwrap_or_default();
        line(&format!(
            "{}: {}, {} failed · {} events, {} turns{speed}",
            self.name,
            counted(batch.seeds, "seed"),
            batch.failed,
            batch.events,
            batch.turns,
        ))?;
        let counts: Vec<_> =
            batch.counts.iter().filter(|(_, count)| *count > 0).map(|(name, count)| format!("{name} {count}")).collect();
        line(&format!("  {}", counts.join(" · ")))?;
        self.print_marks()?;
        for kind in batch.kinds() {
            let seeds = counted(number(kind.count), "seed");
            line(&format!("\n✗ {} in {seeds}, the shortest run with {}:", kind.shortest.check, counted(kind.events, "event")))?;
            line(&format!("  {}", kind.shortest.detail))?;
            line(&format!("  {}", repeat.command(kind.shortest.seed)))?;
        }
        self.print_losses()
    }

    /// What no run has come into was not tested.
    fn print_marks(&self) -> Result<(), Problem> {
        let Self { batch, .. } = *self;
        let missing: Vec<_> = batch.unreached().collect();
        let all = missing.len() + batch.marks.len();
        let head = format!("  rare situations: {} of {all} reached", batch.marks.len());
        if self.has_marks {
            line(&head)?;
            for (mark, (first, runs)) in &batch.marks {
                line(&format!("  {runs:>7}  {:40}  {}  (seed {first:#x})", mark.label, mark.text))?;
            }
            return missing.iter().try_for_each(|mark| line(&format!("  {:>7}  {:40}  {}", "never", mark.label, mark.text)));
        }
        let names: Vec<_> = missing.iter().take(NAMES_MAX).map(|mark| mark.label).collect();
        let more = missing.len().saturating_sub(NAMES_MAX);
        let rest = if more > 0 { format!(" and {more} more (--coverage)") } else { String::new() };
        let never = if names.is_empty() { String::new() } else { format!("; never {}{rest}", names.join(", ")) };
        line(&format!("{head}{never}"))
    }

    /// "0 failed" is not the last word while something was lost.
    fn print_losses(&self) -> Result<(), Problem> {
        let Self { batch, repeat, .. } = *self;
        let runs = |runs: u64| format!("{} of {}", counted(runs, "run"), batch.seeds);
        for (fault, (first, count)) in &batch.known {
            line(&format!("\n! {} came upon {fault}. The first:", runs(*count)))?;
            line(&format!("  {}", repeat.command(*first)))?;
        }
        if let Some(first) = batch.spared.first {
            let disks = counted(batch.spared.disks, "disk");
            line(&format!(
                "\n! {disks} in {} lost nothing, since the last in-sync copy of a partition was there. Random faults spare it; \
                 `protect = \"none\"` in [chaos] strikes topics with one replica. The first:",
                runs(batch.spared.runs)
            ))?;
            line(&format!("  {}", repeat.command(first)))?;
        }
        if let Some(first) = batch.refusing.first() {
            let refusing = runs(number(batch.refusing.len()));
            line(&format!("\n! {refusing} had sends or calls that failed, or never got an answer. The first:"))?;
            line(&format!("  {}", repeat.command(*first)))?;
        }
        if let Some(worst) = batch.losses.iter().rev().max_by_key(|loss| loss.records) {
            line(&format!(
                "\n! {} lost acknowledged records, {} at once in the worst; the scenario does not count that as a failure:",
                runs(number(batch.losses.len())),
                worst.records
            ))?;
            line(&format!("  {}", worst.detail))?;
            line(&format!("  {}", repeat.command(worst.seed)))?;
        }
        if let Some(worst) = batch.repeats.iter().rev().max_by_key(|repeats| repeats.stored + repeats.read) {
            line(&format!("\n! {} had records twice, {} in the worst:", runs(number(batch.repeats.len())), twice(*worst)))?;
            line(&format!("  {}", repeat.command(worst.seed)))?;
        }
        if let Some(worst) = batch.waits.iter().rev().max_by_key(|wait| wait.length) {
            line(&format!("\n! {} had a wait of a second or longer. The longest:", runs(number(batch.waits.len()))))?;
            line(&format!("  {}", worst.detail))?;
            line(&format!("  {}", repeat.command(worst.seed)))?;
        }
        Ok(())
    }
}

fn number(count: usize) -> u64 {
    u64::try_from(count).unwrap_or(u64::MAX)
}

fn twice(worst: Repeats) -> String {
    let parts = [(worst.stored, "stored again"), (worst.read, "read again")];
    let parts: Vec<String> = parts.iter().filter(|(count, _)| *count > 0).map(|(count, how)| format!("{count} {how}")).collect();
    parts.join(" and ")
}
