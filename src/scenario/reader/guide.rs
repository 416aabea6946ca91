//! Reads `[[guide]]`: the moments of a guided story, each with a text and perhaps a question.
//!
//! Invariant: a guide does not change a run. The text of a scenario in its trace is without it, see [`crate::scenario::format::canonical`].

use crate::scenario::changes::settings::Given;
use crate::scenario::error::Read;
use crate::scenario::format::document::{KeyItem, ReadTable};
use crate::scenario::format::shape::{Shape, TableSpec, may, must};
use crate::scenario::parts::fault_model::When;
use crate::scenario::parts::guide_model::{MomentSpec, QuestionSpec};
use crate::scenario::reader::measure::{self, measure};
use crate::scenario::reader::scope::NamesInScope;
use crate::scenario::reader::trigger::{self, trigger};
use crate::time::Duration;

pub(in crate::scenario) const GUIDE: TableSpec = TableSpec {
    title: "[[guide]]",
    doc: "A moment of the guided story: a text, and perhaps a question about what comes next.",
    keys: &[
        may("at", Shape::Time, "The time of the moment."),
        may("after", Shape::Text, trigger::FORMS),
        must("text", Shape::Text, "What the reader is told."),
        may("ask", Shape::Text, measure::FORMS),
        may("by", Shape::Time, "The time for which it is asked. Default: the end of the run."),
        may("question", Shape::Text, "Another wording of the question."),
        may("try", Shape::Settings, "Settings under which the answer is another one, as for --set."),
    ],
};

/// The moments, and a warning for each that is left out.
///
/// With `is_changed` the scenario has other settings than its text. A moment that does not fit them is left out, for example one about
/// a partition that the topic does not have then: the run is still worth watching.
pub(in crate::scenario) fn guide(
    root: &ReadTable<'_>,
    scope: &NamesInScope,
    is_changed: bool,
) -> Read<(Vec<MomentSpec>, Vec<String>)> {
    let (mut moments, mut notes) = (Vec::new(), Vec::new());
    for table in root.tables("guide", &GUIDE)? {
        match moment(&table, scope) {
            Ok(moment) => moments.push(moment),
            Err(mistake) if is_changed => {
                notes.push(format!("line {}: a moment of the guide is left out, since {}", mistake.line, mistake.message));
            }
            Err(mistake) => return Err(mistake),
        }
    }
    Ok((moments, notes))
}

fn moment(table: &ReadTable<'_>, scope: &NamesInScope) -> Read<MomentSpec> {
    let when = when(table, scope)?;
    let text = plain_text(&table.need("text"))?;
    let question = question(table, scope, &when)?;
    table.close();
    Ok(MomentSpec { when, text, question, line: table.source.line(&table.span) })
}

fn when(table: &ReadTable<'_>, scope: &NamesInScope) -> Read<When> {
    match (table.get("at"), table.get("after")) {
        (Some(_), Some(item)) => Err(item.bad("`at` and `after` exclude each other")),
        (None, None) => Err(table.bad("a moment needs `at` or `after`").help("at = \"1.2s\", or after = \"p1 ack 2\"")),
        (Some(item), None) => Ok(When::At(scope.moment(&item)?)),
        (None, Some(item)) => Ok(When::After(trigger(&item, scope)?, Duration::ZERO)),
    }
}

fn question(table: &ReadTable<'_>, scope: &NamesInScope, when: &When) -> Read<Option<QuestionSpec>> {
    let (by, text, settings) = (table.get("by"), table.get("question"), table.get("try"));
    let Some(ask) = table.get("ask") else {
        return match by.or(text).or(settings) {
            Some(item) => Err(item.bad(format!("`{}` needs `ask`", item.key)).help("ask = \"leader of orders-0\"")),
            None => Ok(None),
        };
    };
    let measure = measure(&ask, scope)?;
    let until = by.as_ref().map(|item| scope.until(item)).transpose()?;
    if let (Some(item), Some(until), When::At(at)) = (&by, until, when)
        && until <= *at
    {
        return Err(item.bad("`by` must be later than the moment"));
    }
    Ok(Some(QuestionSpec {
        measure,
        by: until,
        text: text.as_ref().map(plain_text).transpose()?,
        settings_to_try: settings.as_ref().map_or(Ok(Vec::new()), given)?.iter().map(Given::pair).collect(),
    }))
}

/// The settings of every `try`, with their places. The caller checks that they can be applied.
pub(in crate::scenario) fn settings_to_try<'a>(root: &ReadTable<'a>) -> Read<Vec<Vec<Given<'a>>>> {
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

/// A text in one paragraph.
fn plain_text(item: &KeyItem<'_>) -> Read<String> {
    let text = item.text()?.split_whitespace().collect::<Vec<_>>().join(" ");
    if text.is_empty() { Err(item.bad(format!("`{}` is empty", item.key))) } else { Ok(text) }
}
