//! Histories in Jepsen's EDN format. `run --history` writes the history of a run, and `check` evaluates a history from any Kafka
//! cluster.

use std::fs::File;
use std::path::Path;

use crate::{files, output, source};
use serde_json::{Value, json};
use tribunal::Verdict;
use tribunal::check::Promises;
use tribunal::event::Event;
use tribunal::event::counted;
use tribunal::history::{self, Anomaly, History, HistoryError, JudgeOptions, Judgement, ReadHistory, Standing, Validity};

use crate::problem::{ExitVerdict, Problem};

/// Writes the history of a run.
pub fn write(path: &Path, events: &[Event], promises: &Promises) -> Result<(), Problem> {
    let mut text = Vec::new();
    history::record(events, promises).write(&mut text)?;
    let written = files::replace(path, &String::from_utf8_lossy(&text));
    written.map_err(|error| Problem::new(format!("cannot write {}: {error}", path.display())))
}

/// Returns whether `path` is a Jepsen history file, based on its extension.
pub fn is_history(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension.eq_ignore_ascii_case("edn"))
}

/// Checks a history. If the file is malformed, the operations before the error are still checked.
pub fn check(path: &Path, options: JudgeOptions, as_json: bool) -> Result<ExitVerdict, Problem> {
    let open = || File::open(path).map_err(|error| Problem::new(format!("cannot read {}: {error}", path.display())));
    let ReadHistory { history, error } = match source::built_in(path) {
        Some(bytes) => History::read(bytes),
        None => History::read(open()?),
    };
    let judgement = history::judge(&history, options);
    if as_json {
        output::line(&of_judgement(path, &judgement, error.as_ref()).to_string())?;
    } else {
        print(&history, &judgement, error.as_ref())?;
    }
    match error {
        Some(error) => {
            let help = "only the operations before this line were checked";
            Err(Problem::with_help(format!("{}:{}: {}", path.display(), error.line, error.message), help))
        }
        None => Ok((&Verdict::of_history(&judgement)).into()),
    }
}

fn print(history: &History, judgement: &Judgement, error: Option<&HistoryError>) -> Result<(), Problem> {
    for Anomaly { name, sentence, standing, count, examples } in &judgement.anomalies {
        let (word, why) = words(standing);
        output::line(&format!("{word:<14} {name}: {sentence}"))?;
        for example in examples {
            output::line(&format!("{:<14}   {}", "", output::in_line(example)))?;
        }
        let more = *count - examples.len() as u64;
        if more > 0 {
            output::line(&format!("{:<14}   and {more} more", ""))?;
        }
        if let Some(why) = why {
            output::line(&format!("{:<14}   {word}: {}", "", output::in_line(why)))?;
        }
    }
    let mut kinds: Vec<_> = judgement.untested_kinds().collect();
    while let Some(needs) = kinds.first().map(|kind| kind.needs) {
        let names: Vec<&str> = kinds.iter().filter(|kind| kind.needs == needs).map(|kind| kind.name).collect();
        output::line(&format!("{:<14} {}: the history has no {needs}", "not tested", names.join(", ")))?;
        kinds.retain(|kind| kind.needs != needs);
    }
    if judgement.may_be_false_alarm(history) {
        let text = "note: records that were removed by retention or compaction look like skipped or lost records, because the \
         history does not identify the removed records";
        output::line(text)?;
    }
    let counts = &judgement.counts;
    let part = error.map_or_else(String::new, |error| format!(" before line {}", error.line));
    let facts = format!(
        "{}{part} · {} acknowledged, {} failed, {} unknown · {} read",
        counted(counts.operations, "operation"),
        counted(counts.acknowledged, "record"),
        counts.failed,
        counts.unknown,
        counts.read,
    );
    output::line(&match judgement.validity {
        Validity::Valid | Validity::Invalid => format!("{} · {facts}", Verdict::of_history(judgement).conclusion()),
        Validity::Untested(why) => format!("NOT TESTED: {why} · {facts}"),
    })
}

fn words(standing: &Standing) -> (&'static str, Option<&str>) {
    match standing {
        Standing::Bad => ("violated", None),
        Standing::Allowed(why) => ("allowed", Some(why)),
        Standing::NotPromised(why) => ("not guaranteed", Some(why)),
    }
}

fn of_judgement(path: &Path, judgement: &Judgement, error: Option<&HistoryError>) -> Value {
    let anomalies = judgement.anomalies.iter().map(|anomaly| {
        let (label, why) = words(&anomaly.standing);
        let status = if matches!(anomaly.standing, Standing::NotPromised(_)) { "not-promised" } else { label };
        json!({
            "name": anomaly.name,
            "sentence": anomaly.sentence,
            "status": status,
            "why": why,
            "count": anomaly.count,
            "examples": anomaly.examples,
        })
    });
    let counts = &judgement.counts;
    json!({
        "history": path.display().to_string(),
        // The `valid` field mirrors Jepsen's `:valid?`, which is `:unknown` if nothing was tested.
        "valid": match judgement.validity {
            Validity::Valid => json!(true),
            Validity::Invalid => json!(false),
            Validity::Untested(_) => json!("unknown"),
        },
        "untested_because": match judgement.validity {
            Validity::Untested(why) => Some(why),
            _ => None,
        },
        "anomalies": anomalies.collect::<Vec<_>>(),
        "untested": judgement.untested,
        "verdict": super::verdict::json(&Verdict::of_history(judgement)),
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
