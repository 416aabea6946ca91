//! Resolves `[lesson]`, and the keys with which a guide stop selects what the Flow view shows.
//!
//! Invariant: like the guide, this table never affects a run and is omitted from the scenario text
//! in a trace.

use crate::change::one_file::is_edited_lesson;
use crate::file::{FixTable, LessonTable, Time};
use crate::model::lesson_model::{Direction, FlowSpec, LessonSpec, Reference, StoredFix};
use crate::model::types::Scenario;
use crate::problem::{At, Checked, Text, key};
use crate::resolve::guide::plain_text;
use crate::resolve::guide::stop;
use crate::resolve::scope::NamesInScope;
use tribunal_model::ids::Offset;

impl Scenario {
    /// Returns the scenario's title and what the Flow view shows.
    ///
    /// These values are resolved on demand, because only views need them. They were validated
    /// when the scenario was read.
    #[must_use]
    pub fn lesson(&self) -> LessonSpec {
        let Ok(definition) = self.definition() else { return LessonSpec::default() };
        let source = &definition.source;
        let file = At::root(&source.value);
        let scope = NamesInScope::from_scenario(self);
        let table = key!(file.lesson?).and_then(|table| lesson(table, &scope, true).ok());
        let mut spec = table.unwrap_or_default();
        for (entry, line) in key!(file.guide).items().zip(&source.lines.guide) {
            if let Ok(stop) = stop(entry, *line, &scope, true) {
                spec.stops.push(stop.flow);
                spec.questions.insert(*line, stop.options);
            }
        }
        // The written steps and captions describe another run.
        if is_edited_lesson(source) {
            let Direction { cast, drawings, measure, .. } = spec.direction;
            spec.direction = Direction { cast, drawings, measure, ..Direction::default() };
            spec.fix = None;
        }
        spec
    }
}

/// Resolves `[lesson]`. If `is_changed` is set, `--set` options may have removed a partition, so
/// unknown partitions are ignored.
pub(crate) fn lesson(
    table: At<'_, LessonTable>,
    scope: &NamesInScope,
    is_changed: bool,
) -> Checked<LessonSpec> {
    let mut flow = flow(key!(table.partitions?), key!(table.refers_to), scope, is_changed)?;
    flow.figure = table.figure.map(|figure| figure.0);
    flow.layers = table.layers.as_ref().map(|layers| layers.iter().map(|layer| layer.0).collect());
    Ok(LessonSpec {
        title: key!(table.title?).map(plain_text).transpose()?.unwrap_or_default(),
        next: key!(table.next?).map(plain_text).transpose()?.unwrap_or_default(),
        follows_record: table.follow_record.unwrap_or(false),
        flow,
        fix: key!(table.fix?).map(stored_fix).transpose()?,
        direction: direction(table, scope, is_changed)?,
        ..LessonSpec::default()
    })
}

fn direction(
    table: At<'_, LessonTable>,
    scope: &NamesInScope,
    is_changed: bool,
) -> Checked<Direction> {
    let most = Direction::STEPS_MAX - 2;
    if let Some(steps) = key!(table.steps?).filter(|steps| steps.len() > most) {
        let error = steps.error(format!("`steps` has more than {most} times"));
        return Err(error.help("the first and the last step are always shown"));
    }
    let mut captions = Vec::new();
    for (key, caption) in key!(table.captions).entries() {
        let time = tribunal_model::units::time(key).ok().map(Time);
        let Some(time) = time.filter(|time| table.steps.iter().flatten().any(|step| step == time))
        else {
            return Err(caption.error(format!("`{key}` is not one of the times in `steps`")));
        };
        captions.push((time.instant(), plain_text(caption)?));
    }
    let setting = |text: Text<'_>| {
        Some(plain_text(text)?).filter(|setting| setting.contains('=')).ok_or_else(|| {
            text.error("a setting needs a value").help("write it as for `--set`: `KEY=VALUE`")
        })
    };
    let known = |name: &String| Direction::DRAWINGS.into_iter().find(|known| known == name);
    Ok(Direction {
        captions,
        ending: key!(table.ending?).map(plain_text).transpose()?,
        drawings: table.draws.iter().filter_map(known).collect(),
        cast: references(key!(table.cast), scope, is_changed)?,
        steps: table.steps.as_ref().map(|steps| steps.iter().map(|step| step.instant()).collect()),
        measure: table.measure.clone(),
        trial: key!(table.r#try?).map(|list| list.items().map(setting).collect()).transpose()?,
    })
}

fn references(
    list: At<'_, Vec<String>>,
    scope: &NamesInScope,
    is_changed: bool,
) -> Checked<Vec<Reference>> {
    let resolved = list.items().map(|item| reference(&item, scope));
    resolved.filter(|reference| reference.is_ok() || !is_changed).collect()
}

fn stored_fix(table: At<'_, FixTable>) -> Checked<StoredFix> {
    Ok(StoredFix {
        settings: key!(table.set).items().map(plain_text).collect::<Checked<_>>()?,
        seeds: table.seeds.unwrap_or(0) as usize,
        only_reduces: table.only_reduces.unwrap_or(false),
        trade_off: key!(table.trade_off?).map(plain_text).transpose()?,
        last_step: table.last_step.unwrap_or(0),
    })
}

/// Resolves the names with which a table selects what the Flow view shows.
pub(crate) fn flow(
    partitions: Option<At<'_, Vec<String>>>,
    refers_to: At<'_, Vec<String>>,
    scope: &NamesInScope,
    is_changed: bool,
) -> Checked<FlowSpec> {
    if let Some(list) = partitions.filter(|list| list.is_empty()) {
        return Err(list
            .error("`partitions` must not be empty")
            .help("omit the key to show all partitions"));
    }
    let resolved =
        partitions.iter().flat_map(At::items).map(|item| scope.topic_or_partition(&item));
    let partitions: Vec<_> =
        resolved.filter(|it| it.is_ok() || !is_changed).collect::<Checked<_>>()?;
    Ok(FlowSpec {
        references: references(refers_to, scope, is_changed)?,
        partitions: (!partitions.is_empty()).then_some(partitions),
        ..FlowSpec::default()
    })
}

fn reference(item: &Text<'_>, scope: &NamesInScope) -> Checked<Reference> {
    let text = item.value.as_str();
    if let Some(key) = text.strip_prefix("key=") {
        return Ok(Reference::Key(key.to_owned()));
    }
    if let Some(process) = scope.process_named(text) {
        return Ok(Reference::Process(process));
    }
    if scope.members(text).is_some() {
        return Ok(Reference::Group(text.to_owned()));
    }
    let record =
        text.rsplit_once('@').and_then(|(name, at)| Some((name, Offset(at.parse().ok()?))));
    let (name, offset) = record.unzip();
    let (topic, index) = scope.partition_in(item, name.unwrap_or(text)).map_err(|_| {
        item.error(format!("unknown process, group, partition or record `{text}`"))
            .help("write a partition as `orders-0`, and a record as `orders-0@3` or `key=Bob`")
            .defined_in(&["topics", "admin", "producers", "consumers"])
    })?;
    Ok(Reference::Partition(topic, index, offset))
}
