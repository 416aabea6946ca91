//! Parses `[[guide]]`, which lists the points (*stops*) at which a lesson pauses the run. Each stop has an explanation and an
//! optional question.
//!
//! Invariant: a lesson's guide never affects a run. The scenario text in a trace omits the guide (see
//! [`crate::format::canonical`]).

use crate::changes::settings::Given;
use crate::error::Read;
use crate::format::document::{KeyItem, ReadTable};
use crate::format::shape::{Shape, TableSpec, may, must};
use crate::parts::fault_model::When;
use crate::parts::guide_model::{MomentSpec, QuestionSpec};
use crate::parts::lesson_model::FlowSpec;
use crate::reader::lesson::{LAYERS, PARTITIONS, flow};
use crate::reader::measure::{self, measure};
use crate::reader::scope::NamesInScope;
use crate::reader::trigger::{self, trigger};
use tribunal_model::time::Duration;

pub(crate) const GUIDE: TableSpec = TableSpec {
    title: "[[guide]]",
    doc: "A point at which the lesson's guide pauses the run to show an explanation and, optionally, a question about \
     what happens next.",
    keys: &[
        may("at", Shape::Time, "The time at which the guide pauses the run."),
        may("after", Shape::Text, trigger::FORMS),
        must("text", Shape::Text, "The text to show when the guide pauses the run."),
        may("ask", Shape::Text, measure::FORMS),
        may("by", Shape::Time, "The point in time that the question refers to. Default: the end of the run."),
        may("question", Shape::Text, "Custom wording for the question."),
        may("try", Shape::Settings, "Settings that lead to a different answer to the question, in the same syntax as --set."),
        LAYERS,
        PARTITIONS,
    ],
};

/// A guide stop, and what the Flow view shows from that stop on.
type Stop = (MomentSpec, FlowSpec);

/// Returns the parsed `[[guide]]` entries, and a warning for each entry that was skipped.
///
/// `is_changed` indicates that `--set` options override the scenario's text. With such overrides, an invalid `[[guide]]` entry is
/// skipped instead of causing an error, so that the user can still watch the run. For example, an entry may refer to a partition
/// that no longer exists.
pub(crate) fn guide(root: &ReadTable<'_>, scope: &NamesInScope, is_changed: bool) -> Read<(Vec<Stop>, Vec<String>)> {
    let (mut moments, mut notes) = (Vec::new(), Vec::new());
    for table in root.tables("guide", &GUIDE)? {
        match moment(&table, scope, is_changed) {
            Ok(moment) => moments.push(moment),
            Err(mistake) if is_changed => {
                notes.push(format!("line {}: skipped a guide stop: {}", mistake.line, mistake.message));
            }
            Err(mistake) => return Err(mistake),
        }
    }
    Ok((moments, notes))
}

fn moment(table: &ReadTable<'_>, scope: &NamesInScope, is_changed: bool) -> Read<Stop> {
    let when = when(table, scope)?;
    let text = plain_text(&table.need("text"))?;
    let question = question(table, scope, &when)?;
    let flow = flow(table, scope, is_changed)?;
    table.close();
    Ok((MomentSpec { when, text, question, line: table.source.line(&table.span) }, flow))
}

fn when(table: &ReadTable<'_>, scope: &NamesInScope) -> Read<When> {
    match (table.get("at"), table.get("after")) {
        (Some(_), Some(item)) => Err(item.bad("`at` and `after` are mutually exclusive")),
        (None, None) => {
            Err(table.bad("a guide stop requires `at` or `after`").help("add a key such as at = \"1.2s\" or after = \"p1 ack 2\""))
        }
        (Some(item), None) => Ok(When::At(scope.moment(&item)?)),
        (None, Some(item)) => Ok(When::After(trigger(&item, scope)?, Duration::ZERO)),
    }
}

fn question(table: &ReadTable<'_>, scope: &NamesInScope, when: &When) -> Read<Option<QuestionSpec>> {
    let (by, text, settings) = (table.get("by"), table.get("question"), table.get("try"));
    let Some(ask) = table.get("ask") else {
        return match by.or(text).or(settings) {
            Some(item) => {
                Err(item.bad(format!("`{}` requires `ask`", item.key)).help("add a key such as ask = \"leader of orders-0\""))
            }
            None => Ok(None),
        };
    };
    let measure = measure(&ask, scope)?;
    let until = by.as_ref().map(|item| scope.until(item)).transpose()?;
    if let (Some(item), Some(until), When::At(at)) = (&by, until, when)
        && until <= *at
    {
        return Err(item.bad("`by` must be later than `at`"));
    }
    Ok(Some(QuestionSpec {
        measure,
        by: until,
        text: text.as_ref().map(plain_text).transpose()?,
        settings_to_try: settings.as_ref().map_or(Ok(Vec::new()), given)?.iter().map(Given::pair).collect(),
    }))
}

/// Returns the settings of every `try` key with their source locations. The caller checks that the settings can be applied.
pub(crate) fn settings_to_try<'a>(root: &ReadTable<'a>) -> Read<Vec<Vec<Given<'a>>>> {
    let tables = root.tables("guide", &GUIDE)?;
    tables.iter().filter_map(|table| table.get("try")).map(|item| given(&item)).collect()
}

fn given<'a>(item: &KeyItem<'a>) -> Read<Vec<Given<'a>>> {
    let entries = item.entries()?;
    if entries.is_empty() {
        return Err(item.bad(format!("`{}` must not be empty", item.key)));
    }
    entries.into_iter().map(Given::from_entry).collect()
}

/// Returns the text as a single paragraph, with its whitespace collapsed.
pub(super) fn plain_text(item: &KeyItem<'_>) -> Read<String> {
    let text = item.text()?.split_whitespace().collect::<Vec<_>>().join(" ");
    if text.is_empty() { Err(item.bad(format!("`{}` must not be empty", item.key))) } else { Ok(text) }
}
