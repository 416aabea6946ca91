//! Histories in Jepsen's EDN format. `run --history` writes the history of a run, and `check`
//! evaluates a history from any Kafka cluster.

use std::fs::File;
use std::path::Path;

use crate::{files, output, shutdown, source};
use serde_json::{Value, json};
use tribunal_core::Verdict;
use tribunal_core::check::{Guarantees, Harm};
use tribunal_core::event::Event;
use tribunal_core::event::counted;
use tribunal_core::history::{
    self, Anomaly, CheckerOptions, CheckerResult, History, HistoryError, ParsedHistory, Severity,
    Validity,
};

use crate::problem::{ExitVerdict, Problem};

/// Writes the history of a run. If the program was asked to stop, marks the history as incomplete.
pub fn write(path: &Path, events: &[Event], guarantees: &Guarantees) -> Result<(), Problem> {
    let mut text = Vec::new();
    let mut history = history::record(events, guarantees);
    if shutdown::is_requested() {
        tribunal_core::internal::mark_interrupted(&mut history);
    }
    history.write(&mut text)?;
    let written = files::replace(path, &String::from_utf8_lossy(&text));
    written.map_err(|error| Problem::cannot_write(path, error))
}

/// Returns whether `path` is a Jepsen history file, based on its extension.
pub fn is_history(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension.eq_ignore_ascii_case("edn"))
}

/// Checks a history. If the file is malformed, the operations before the error are still checked.
pub fn check(
    path: &Path,
    options: CheckerOptions,
    allowed: &[Harm],
    as_json: bool,
) -> Result<ExitVerdict, Problem> {
    let open = || File::open(path).map_err(|error| Problem::cannot_read(path, error));
    let ParsedHistory { history, error } = match source::built_in(path) {
        Some(bytes) => History::read(bytes),
        None => History::read(open()?),
    };
    let evaluation = history::evaluate(&history, options);
    let mut verdict = Verdict::from_history(&evaluation);
    verdict.allow(allowed);
    if as_json {
        output::line(&evaluation_json(path, &evaluation, &verdict, error.as_ref()).to_string())?;
    } else {
        print(&history, &evaluation, &verdict, error.as_ref())?;
    }
    match error {
        Some(error) => {
            let help = "only the operations before this line were checked";
            Err(Problem::with_help(
                format!("{}:{}: {}", path.display(), error.line, error.message),
                help,
            ))
        }
        None => Ok((&verdict).into()),
    }
}

fn print(
    history: &History,
    evaluation: &CheckerResult,
    verdict: &Verdict,
    error: Option<&HistoryError>,
) -> Result<(), Problem> {
    for Anomaly { name, sentence, standing: status, count, examples, .. } in &evaluation.anomalies {
        let (label, reason) = status_label(status);
        output::line(&format!("{label:<14} {name}: {sentence}"))?;
        for example in examples {
            output::line(&format!("{:<14}   {}", "", output::escape_line(example)))?;
        }
        let more = *count - examples.len() as u64;
        if more > 0 {
            output::line(&format!("{:<14}   and {more} more", ""))?;
        }
        if let Some(reason) = reason {
            output::line(&format!("{:<14}   {label}: {}", "", output::escape_line(reason)))?;
        }
    }
    let mut kinds: Vec<_> = evaluation.untested_kinds().collect();
    while let Some(needs) = kinds.first().map(|kind| kind.needs) {
        let names: Vec<&str> =
            kinds.iter().filter(|kind| kind.needs == needs).map(|kind| kind.name).collect();
        output::line(&format!(
            "{:<14} {}: the history has no {needs}",
            "not tested",
            names.join(", ")
        ))?;
        kinds.retain(|kind| kind.needs != needs);
    }
    if evaluation.may_be_false_alarm(history) {
        let text = "note: records that were removed by retention or compaction look like skipped \
                    or lost records, because the history does not identify the removed records";
        output::line(text)?;
    }
    let counts = &evaluation.counts;
    let part = error.map_or_else(String::new, |error| format!(" before line {}", error.line));
    let summary = format!(
        "{}{part} · {} acknowledged, {} failed, {} unknown · {} read",
        counted(counts.operations, "operation"),
        counted(counts.acknowledged, "record"),
        counts.failed,
        counts.unknown,
        counts.read,
    );
    output::line(&match evaluation.validity {
        Validity::Valid | Validity::Invalid => {
            format!("{} · {summary}", verdict.conclusion())
        }
        Validity::Untested(reason) => format!("NOT TESTED: {reason} · {summary}"),
    })
}

fn status_label(status: &Severity) -> (&'static str, Option<&str>) {
    match status {
        Severity::Bad => ("violated", None),
        Severity::Allowed(reason) => ("allowed", Some(reason)),
        Severity::NotPromised(reason) => ("not guaranteed", Some(reason)),
    }
}

fn evaluation_json(
    path: &Path,
    evaluation: &CheckerResult,
    verdict: &Verdict,
    error: Option<&HistoryError>,
) -> Value {
    let anomalies = evaluation.anomalies.iter().map(|anomaly| {
        let (label, reason) = status_label(&anomaly.standing);
        let status = if matches!(anomaly.standing, Severity::NotPromised(_)) {
            "not-promised"
        } else {
            label
        };
        json!({
            "name": anomaly.name,
            "sentence": anomaly.sentence,
            "status": status,
            "why": reason,
            "count": anomaly.count,
            "examples": anomaly.examples,
        })
    });
    let counts = &evaluation.counts;
    json!({
        "history": path.display().to_string(),
        // The `valid` field mirrors Jepsen's `:valid?`, which is `:unknown` if nothing was tested.
        "valid": match evaluation.validity {
            Validity::Valid => json!(true),
            Validity::Invalid => json!(false),
            Validity::Untested(_) => json!("unknown"),
        },
        "untested_because": match evaluation.validity {
            Validity::Untested(reason) => Some(reason),
            _ => None,
        },
        "anomalies": anomalies.collect::<Vec<_>>(),
        "untested": evaluation.untested,
        "verdict": super::verdict::json(verdict),
        "operations": counts.operations,
        "records": {
            "acknowledged": counts.acknowledged,
            "failed": counts.failed,
            "unknown": counts.unknown,
            "read": counts.read,
        },
        "error": error.map(|error| json!({ "line": error.line, "message": error.message })),
    })
}
