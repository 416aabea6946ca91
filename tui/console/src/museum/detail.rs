//! Prints one museum exhibit (a reproduced Kafka failure) in detail: its description, the result of
//! each run, its fix and its sources.

use super::WIDTH;
use crate::run::incident_report::IncidentReport;
use crate::text::wrapped;
use tribunal_core::check::Status;
use tribunal_core::sorted::SortedSet;
use tribunal_core::trace::internal::{RunReference, Verb};
use tribunal_core::trial::diagnosis::{Diagnosis, Experiments};

use super::exhibit::{Exhibit, ExhibitRun};
use crate::output;
use crate::problem::Problem;
use crate::source::kind_name;

pub fn print(exhibit: &Exhibit) -> Result<(), Problem> {
    let scenario = &exhibit.scenario;
    output::line(&format!(
        "{} · {} · seed {:#x}",
        exhibit.name,
        kind_name(scenario.kind),
        scenario.seed
    ))?;
    output::line("")?;
    for line in wrapped(&scenario.story, WIDTH) {
        output::line(&line)?;
    }
    output::line("\nFaults")?;
    for fault in &scenario.faults {
        output::line(&format!("  {}", fault.description))?;
    }
    output::line("\nResults with the same seed and the same faults")?;
    output::line(&side_by_side(exhibit))?;
    print_seed_results(exhibit)?;
    for run in &exhibit.shown {
        for difference in run.differences() {
            let variant = run
                .rule
                .as_ref()
                .map_or("original".to_owned(), |alternative| format!("with {alternative}"));
            output::line(&format!("  ✗ {variant}: {difference}"))?;
        }
    }
    print_loss(exhibit)?;
    if !scenario.fixed_by.is_empty() {
        output::line("\nFix")?;
        for line in wrapped(&scenario.fixed_by, WIDTH - 2) {
            output::line(&format!("  {line}"))?;
        }
    }
    output::line("\nTry it")?;
    for command in commands(exhibit) {
        output::line(&format!("  {command}"))?;
    }
    if !scenario.sources.is_empty() {
        output::line("\nFurther reading")?;
        for source in &scenario.sources {
            output::line(&format!("  {source}"))?;
        }
    }
    output::line("")
}

/// Prints the results across many seeds, if `--seeds` was given.
fn print_seed_results(exhibit: &Exhibit) -> Result<(), Problem> {
    let rows: Vec<_> =
        exhibit.shown.iter().filter_map(|run| Some((title(run), run.seed_summary()?))).collect();
    if rows.is_empty() {
        return Ok(());
    }
    output::line("\nResults across many seeds, with random latencies")?;
    let (titles, results) = rows.into_iter().unzip();
    output::line(&table(&[titles, results]))
}

fn title(run: &ExhibitRun) -> String {
    run.rule.clone().unwrap_or_else(|| "original".to_owned())
}

/// Returns a table with one column for each run. The table has one row for each violated check and
/// for each counter that has an expected value.
fn side_by_side(exhibit: &Exhibit) -> String {
    let violated: SortedSet<&str> =
        exhibit.shown.iter().flat_map(|run| run.violated()).map(|check| check.name).collect();
    let rows = exhibit.shown.first().map(|run| run.outcome.checks.as_slice()).unwrap_or_default();
    let mut columns: Vec<Vec<String>> = vec![vec![String::new()]];
    columns.extend(exhibit.shown.iter().map(|run| vec![title(run)]));
    for row in rows.iter().filter(|row| violated.contains(row.name)) {
        let cells = std::iter::once(row.name.to_owned())
            .chain(exhibit.shown.iter().map(|run| cell(run, row.name)));
        for (column, cell) in columns.iter_mut().zip(cells) {
            column.push(cell);
        }
    }
    let expected = exhibit.scenario.expect.counts.iter().map(|spec| spec.count.as_str());
    for name in expected {
        let count_for =
            |run: &ExhibitRun| run.outcome.counts.by_name(name).unwrap_or(0).to_string();
        let cells = std::iter::once(name.to_owned()).chain(exhibit.shown.iter().map(count_for));
        for (column, cell) in columns.iter_mut().zip(cells) {
            column.push(cell);
        }
    }
    if violated.is_empty() && exhibit.scenario.expect.counts.is_empty() {
        let results = exhibit.shown.iter().map(ExhibitRun::result);
        for (column, cell) in
            columns.iter_mut().zip(std::iter::once("all checks".to_owned()).chain(results))
        {
            column.push(cell);
        }
    }
    table(&columns)
}

fn cell(run: &ExhibitRun, name: &str) -> String {
    let Some(check) = run.outcome.checks.iter().find(|check| check.name == name) else {
        return String::new();
    };
    if check.status == Status::Violated {
        format!("✗ violated{}", run.violation_location(check))
    } else {
        check.label().to_owned()
    }
}

/// Formats the columns as an aligned table.
fn table(columns: &[Vec<String>]) -> String {
    let widths: Vec<usize> = columns
        .iter()
        .map(|column| column.iter().map(|cell| cell.chars().count()).max().unwrap_or(0))
        .collect();
    let rows = columns.first().map_or(0, Vec::len);
    let mut text = String::new();
    for row in 0..rows {
        let mut line = String::new();
        for (column, width) in columns.iter().zip(&widths) {
            line +=
                &format!("  {:<width$}", column.get(row).map(String::as_str).unwrap_or_default());
        }
        text += line.trim_end();
        text.push('\n');
    }
    text.trim_end().to_owned()
}

/// Explains the violation that the scenario expects.
fn print_loss(exhibit: &Exhibit) -> Result<(), Problem> {
    let Some(run) = exhibit.shown.first() else { return Ok(()) };
    let expected = &exhibit.scenario.expect.violated;
    let Some(check) =
        run.violated().into_iter().find(|check| expected.iter().any(|name| name == check.name))
    else {
        return Ok(());
    };
    output::line("\nThe original failure")?;
    let rerun_command =
        RunReference::new(exhibit.name).with_seed(run.outcome.seed).command(Verb::Run);
    for line in run.outcome.evidence(check, &rerun_command.to_string()).lines() {
        output::line(&format!("  {line}"))?;
    }
    let diagnosis = Diagnosis::from_outcome(&run.scenario, &run.outcome);
    let report = IncidentReport {
        scenario: &run.scenario,
        diagnosis: &diagnosis,
        budget: Experiments::DEFAULT_BUDGET,
        command: Some(&rerun_command),
    };
    report.print_summary(false).map(drop)
}

fn commands(exhibit: &Exhibit) -> Vec<String> {
    let name = exhibit.name;
    let run = RunReference::new(name);
    let mut commands = vec![
        run.command(Verb::Watch).to_string(),
        run.command(Verb::Run).argument("--rules").to_string(),
    ];
    for alternative in exhibit.shown.iter().skip(1) {
        commands.push(
            run.with_settings(&alternative.scenario.settings).command(Verb::Watch).to_string(),
        );
    }
    commands.push(format!("tribunal museum {name} --seeds 0..100"));
    commands
}
