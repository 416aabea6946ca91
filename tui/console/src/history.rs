//! Histories in Jepsen's EDN format. `run --history` writes the history of a run, and `check`
//! evaluates a history from any Kafka cluster.

use std::fs::File;
use std::path::Path;

use crate::json::{VerdictJson, each};
use crate::{files, output, shutdown, source};
use serde::Serialize;
use serde_json::Value;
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
    files::write(path, files::Kind::Generated("history"), &String::from_utf8_lossy(&text))
}

/// Returns whether `path` is a Jepsen history file, based on its extension.
pub fn is_history(path: &Path) -> bool {
    let name = path.to_string_lossy().to_lowercase();
    name.ends_with(".edn") || name.ends_with(".edn.gz")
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
        output::json(&evaluation_json(path, &evaluation, &verdict, error.as_ref()))?;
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
    output::line(&format!("{} · {summary}", verdict.conclusion()))
}

fn status_label(status: &Severity) -> (&'static str, Option<&str>) {
    match status {
        Severity::Bad => ("violated", None),
        Severity::Allowed(reason) => ("allowed", Some(reason)),
        Severity::NotPromised(reason) => ("not guaranteed", Some(reason)),
    }
}

/// The result of checking a history. Other programs depend on the keys.
#[derive(Serialize)]
struct EvaluationJson<'a> {
    history: String,
    /// Jepsen's `:valid?`, which is `:unknown` if nothing was tested.
    valid: Value,
    untested_because: Option<&'static str>,
    anomalies: Vec<AnomalyJson<'a>>,
    untested: &'a [&'static str],
    verdict: VerdictJson<'a>,
    operations: u64,
    records: RecordsJson,
    error: Option<ErrorJson<'a>>,
}

#[derive(Serialize)]
struct AnomalyJson<'a> {
    name: &'static str,
    sentence: &'static str,
    status: &'static str,
    why: Option<&'a str>,
    count: u64,
    examples: &'a [String],
}

#[derive(Serialize)]
struct RecordsJson {
    acknowledged: u64,
    failed: u64,
    unknown: u64,
    read: u64,
}

#[derive(Serialize)]
struct ErrorJson<'a> {
    line: u64,
    message: &'a str,
}

impl<'a> From<&'a Anomaly> for AnomalyJson<'a> {
    fn from(anomaly: &'a Anomaly) -> Self {
        let (label, why) = status_label(&anomaly.standing);
        let is_promised = !matches!(anomaly.standing, Severity::NotPromised(_));
        Self {
            name: anomaly.name,
            sentence: anomaly.sentence,
            status: if is_promised { label } else { "not-promised" },
            why,
            count: anomaly.count,
            examples: &anomaly.examples,
        }
    }
}

fn evaluation_json<'a>(
    path: &Path,
    evaluation: &'a CheckerResult,
    verdict: &'a Verdict,
    error: Option<&'a HistoryError>,
) -> EvaluationJson<'a> {
    let (valid, untested_because) = match evaluation.validity {
        Validity::Valid => (true.into(), None),
        Validity::Invalid => (false.into(), None),
        Validity::Untested(reason) => ("unknown".into(), Some(reason)),
    };
    let counts = &evaluation.counts;
    EvaluationJson {
        history: path.display().to_string(),
        valid,
        untested_because,
        anomalies: each(&evaluation.anomalies),
        untested: &evaluation.untested,
        verdict: VerdictJson::from(verdict),
        operations: counts.operations,
        records: RecordsJson {
            acknowledged: counts.acknowledged,
            failed: counts.failed,
            unknown: counts.unknown,
            read: counts.read,
        },
        error: error.map(|error| ErrorJson { line: error.line, message: &error.message }),
    }
}
