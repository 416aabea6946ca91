//! Resolves `[[guide]]`, which lists the points (*stops*) at which a lesson pauses the run. Each stop
//! has an explanation and an optional question.
//!
//! Invariant: a lesson's guide never affects a run. The scenario text in a trace omits the guide
//! (see [`crate::text::canonical`]).

use crate::file::GuideEntry;
use crate::model::faults::When;
use crate::model::guide_model::{GuideStepSpec, Measure, QuestionSpec};
use crate::model::lesson_model::{FlowSpec, QuestionOptions};
use crate::problem::{At, Checked, Text, given, key};
use crate::resolve::expect::pairs;
use crate::resolve::lesson::flow;
use crate::resolve::measure::measure;
use crate::resolve::scope::NamesInScope;
use crate::resolve::trigger::trigger;
use tribunal_model::time::Duration;

/// A parsed `[[guide]]` entry.
pub(crate) struct GuideStop {
    pub spec: GuideStepSpec,
    /// What the Flow view shows from this stop on.
    pub flow: FlowSpec,
    pub options: QuestionOptions,
}

pub(crate) fn stop(
    entry: At<'_, GuideEntry>,
    line: u32,
    scope: &NamesInScope,
    is_changed: bool,
) -> Checked<GuideStop> {
    let when = match (key!(entry.at?), key!(entry.after?)) {
        (Some(_), Some(after)) => {
            return Err(after.error("`at` and `after` are mutually exclusive"));
        }
        (None, None) => {
            let error = entry.error("a guide stop requires `at` or `after`");
            return Err(error.help("add a key such as at = \"1.2s\" or after = \"p1 ack 2\""));
        }
        (Some(at), None) => When::At(scope.start_time(at)?),
        (None, Some(after)) => When::After(trigger(&after, scope)?, Duration::ZERO),
    };
    let text = plain_text(key!(entry.text))?;
    let question = question(entry, scope, &when)?;
    let options = question_options(entry, scope, question.as_ref())?;
    let mut flow = flow(key!(entry.partitions?), key!(entry.refers_to), scope, is_changed)?;
    flow.figure = entry.figure.map(|figure| figure.0);
    flow.layers = entry.layers.as_ref().map(|layers| layers.iter().map(|layer| layer.0).collect());
    Ok(GuideStop { spec: GuideStepSpec { when, text, question, line }, flow, options })
}

fn question(
    entry: At<'_, GuideEntry>,
    scope: &NamesInScope,
    when: &When,
) -> Checked<Option<QuestionSpec>> {
    let Some(ask) = key!(entry.ask?) else {
        let feedback = Some(key!(entry.feedback).location).filter(|_| !entry.feedback.is_empty());
        let Some(key) = given!(entry: by, question, r#try).next().or(feedback) else {
            return Ok(None);
        };
        let error = key.error(format!("`{}` requires `ask`", key.key()));
        return Err(error.help("add a key such as ask = \"leader of orders-0\""));
    };
    let measure = measure(&ask, scope)?;
    let by = key!(entry.by?).map(|by| scope.end_time(by)).transpose()?;
    if by.zip(when.time()).is_some_and(|(by, at)| by <= at) {
        return Err(key!(entry.by).error("`by` must be later than `at`"));
    }
    if let Some(settings) = key!(entry.r#try?).filter(|settings| settings.is_empty()) {
        return Err(settings.error("`try` must not be empty"));
    }
    let text = key!(entry.question?).map(plain_text).transpose()?;
    let settings_to_try = entry.r#try.as_ref().map(pairs).unwrap_or_default();
    Ok(Some(QuestionSpec { measure, by, text, settings_to_try }))
}

fn question_options(
    entry: At<'_, GuideEntry>,
    scope: &NamesInScope,
    question: Option<&QuestionSpec>,
) -> Checked<QuestionOptions> {
    let mut options = QuestionOptions::default();
    if let Some(key) = key!(entry.since?) {
        let Some(QuestionSpec { measure: Measure::Revoked(_), by, .. }) = question else {
            return Err(
                key.error("`since` requires a question of the form `partitions revoked in GROUP`")
            );
        };
        let since = scope.start_time(key)?;
        if by.is_some_and(|by| by <= since) {
            return Err(key.error("`since` must be earlier than `by`"));
        }
        options.since = Some(since);
    }
    for (answer, text) in key!(entry.feedback).entries() {
        options.feedback.insert(answer.to_owned(), plain_text(text)?);
    }
    Ok(options)
}

/// Returns the text as a single paragraph, with its whitespace collapsed.
pub(super) fn plain_text(text: Text<'_>) -> Checked<String> {
    let plain = text.split_whitespace().collect::<Vec<_>>().join(" ");
    if plain.is_empty() {
        Err(text.error(format!("`{}` must not be empty", text.key())))
    } else {
        Ok(plain)
    }
}
