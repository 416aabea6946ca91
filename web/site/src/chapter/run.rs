//! Simulates a figure for one value of its control.

use std::sync::Arc;

use tribunal_core::guide::Guide;
use tribunal_core::ids::Step;
use tribunal_core::internal::scripted_trial;
use tribunal_core::scenario::{Scenario, embedded};
use tribunal_core::trace::internal::RunReference;
use tribunal_core::trace::view::View;
use tribunal_core::trial::Outcome;
use tribunal_screen::flow::diagram::{Diagram, Selection};
use tribunal_screen::flow::{Flow, FlowInput, FlowOptions, FlowStep, StepKind, align};

use super::parts::{add_rows, conceal, remove_blank_rows, rename, simplify};
use super::query::{self, Reading};
use super::spec::{FigureSpec, VALUE, Variant, first_match};
use crate::page::PageError;
use crate::page::run::ScenarioSources;

/// The one or two outcomes of a figure.
#[derive(Clone, Debug)]
pub struct FigureRun {
    pub(super) spec: FigureSpec,
    /// The index of the control's value.
    pub(super) value: usize,
    pub(super) sides: Vec<Side>,
    /// The index into each side's `steps`, from the question to the result.
    pub(super) rows: Vec<Vec<(usize, bool)>>,
}

#[derive(Clone, Debug)]
pub(super) struct Side {
    pub name: String,
    pub result: String,
    pub run: RunReference,
    /// The step of the question.
    pub question: Step,
    answer: String,
    outcome: Arc<Outcome>,
    flow: Flow,
    steps: Vec<FlowStep>,
}

impl FigureRun {
    /// Runs a figure with the value that has the given index, or else with that of its question.
    /// `sources` takes precedence over the built-in scenarios.
    pub fn new(
        spec: &FigureSpec,
        value: Option<usize>,
        sources: &ScenarioSources,
    ) -> Result<Self, PageError> {
        let chosen =
            value.or(spec.start()).and_then(|index| Some((index, spec.control.values.get(index)?)));
        let (value, chosen) =
            chosen.ok_or_else(|| PageError::new("the control has no such value"))?;
        let text = sources
            .get(&spec.scenario)
            .map(String::as_str)
            .or(embedded(&spec.scenario).map(|it| it.1));
        let text = text.ok_or_else(|| format!("there is no scenario `{}`", spec.scenario))?;
        let mut variants = spec.sides.clone();
        variants.resize_with(variants.len().max(1), Variant::default);
        let sides = variants.iter().map(|side| Side::new(spec, text, &chosen.variant(), side));
        let sides = sides.collect::<Result<Vec<_>, _>>()?;
        let steps = sides.iter().map(|side| side.steps.iter().map(|it| (it.at, it.kind)).collect());
        Ok(Self { spec: spec.clone(), value, rows: align(&Vec::from_iter(steps)), sides })
    }

    /// Returns each choice of the question, and whether it is right.
    #[must_use]
    pub fn choices(&self) -> Vec<(String, bool)> {
        let right =
            self.sides.last().and_then(|side| first_match(&self.spec.choices, &side.answer));
        let choices = self.spec.choices.iter().enumerate();
        choices.map(|(index, (_, text))| (text.clone(), Some(index) == right)).collect()
    }

    /// Returns the result of each outcome.
    #[must_use]
    pub fn results(&self) -> Vec<&str> {
        self.sides.iter().map(|side| side.result.as_str()).collect()
    }

    /// Returns the number of simulated events, on which the time of a rerun depends.
    #[must_use]
    pub fn events(&self) -> usize {
        self.sides.iter().map(|side| side.outcome.events().len()).sum()
    }

    /// Returns each side with its step in a row. A row beyond the end is the result.
    pub(super) fn row(&self, row: usize) -> impl Iterator<Item = (&Side, &FlowStep)> {
        let indexes = self.rows.get(row).or(self.rows.last()).into_iter().flatten();
        self.sides
            .iter()
            .zip(indexes)
            .filter_map(|(side, (index, _))| Some((side, side.steps.get(*index)?)))
    }
}

/// Returns the stops of the guide: the question, the result, and one for each query.
fn guide_text(spec: &FigureSpec, end: &str, queries: &[&str]) -> String {
    let literal = |text: &str| toml::Value::from(text);
    let stop = |moment: &str| {
        let key = if moment.contains(' ') { "after" } else { "at" };
        format!("[[guide]]\n{key} = {}\n", literal(moment))
    };
    let mut subject = format!(
        "text = \"figure\"\nfigure = {}\nrefers-to = {}\n",
        literal(&spec.subject),
        toml::Value::from(spec.refers_to.clone())
    );
    subject.extend(
        spec.partitions.clone().map(|it| format!("partitions = {}\n", toml::Value::from(it))),
    );
    let mut text = [stop(&spec.at), subject.clone(), stop(end), subject].concat();
    for query in queries.iter().filter(|it| query::is_for_guide(it)) {
        text +=
            &format!("{}text = {query}\nask = {query}\n", stop(&spec.at), query = literal(query));
    }
    text
}

impl Side {
    fn new(
        spec: &FigureSpec,
        text: &str,
        value: &Variant,
        side: &Variant,
    ) -> Result<Self, PageError> {
        let fill = |text: &str| text.replace(VALUE, &value.name);
        let all = |lists: [&[String]; 3]| Vec::from_iter(lists.concat().iter().map(|it| fill(it)));
        let results = [value.results.as_slice(), &side.results, &spec.results].concat();
        let mut queries = vec![spec.ask.as_str()];
        queries.extend(
            results.iter().flat_map(|(_, it)| query::placeholders(it)).map(query::query_of),
        );
        queries.retain(|it| !it.is_empty());
        queries.sort_unstable();
        queries.dedup();

        let file = format!("{}.toml", spec.scenario);
        let mut scenario = Scenario::read(text, &file)?;
        if !scenario.guide.is_empty() {
            return Err(PageError::new("the scenario of a figure cannot have a guide"));
        }
        let mut run = RunReference::new(&spec.scenario);
        for setting in all([&spec.set, &value.set, &side.set]) {
            let (key, value) = setting.split_once('=').unwrap_or((&setting, ""));
            run.settings.push((key.to_owned(), value.to_owned()));
        }
        for fault in all([&spec.faults, &value.faults, &side.faults]) {
            run = run.with_fault(&fault);
            scenario = scenario.with_fault(&fault)?;
        }
        let end = spec
            .until
            .clone()
            .unwrap_or_else(|| format!("{}us", scenario.duration.0.saturating_sub(1)));
        let text = format!("{}\n{}", scenario.text, fill(&guide_text(spec, &end, &queries)));
        scenario = Scenario::read(&text, &file)?.with_settings(&run.settings)?;
        if let Some(end) = scenario.guide.get(1).and_then(|stop| stop.when.time()) {
            scenario.duration.0 = end.0 + 1;
        }

        let outcome =
            scripted_trial(&scenario).keep_trace(true).with_client_summary().run(scenario.seed);
        let guide = Guide::from_run(&scenario, outcome.events(), &outcome.checks);
        let read = |query: &str| {
            let query = fill(if query.is_empty() { &spec.ask } else { query });
            let asked = guide
                .moments
                .iter()
                .find(|it| it.text == query)
                .and_then(|it| it.question.as_ref());
            let reading = asked.map(|it| Reading::from(it.answer.right.clone()));
            reading
                .or_else(|| query::measure(&query, &outcome))
                .ok_or_else(|| format!("`{query}` has no value after `at` in this run"))
        };
        let answer = read("")?.value;
        let template = first_match(&results, &answer).and_then(|index| results.get(index));
        let (_, template) =
            template.ok_or_else(|| format!("no result is declared for the value `{answer}`"))?;
        let mut result = template.clone();
        for placeholder in query::placeholders(template) {
            let phrase = query::phrase(placeholder, &read(query::query_of(placeholder))?);
            let phrase =
                phrase.ok_or_else(|| format!("`{placeholder}` has no value in this run"))?;
            result = result.replace(&format!("{{{placeholder}}}"), &phrase);
        }

        scenario.guide.truncate(2);
        let (flow, steps) = index(&scenario, &outcome)?;
        let question = steps.first().map_or(Step(0), |it| it.step);
        Ok(Self {
            name: fill(&side.name),
            result: fill(&result),
            run,
            question,
            answer,
            outcome: outcome.into(),
            flow,
            steps,
        })
    }

    /// Returns the diagram and the generated caption of a step. The question and the result have
    /// no such caption.
    pub fn diagram(
        &self,
        spec: &FigureSpec,
        step: &FlowStep,
        options: &FlowOptions,
    ) -> (Diagram, String) {
        let (events, mut view) = (self.outcome.events(), View::new());
        events.iter().take_while(|it| it.step <= step.shown).for_each(|it| view.apply(it));
        let mut selection = Selection::default();
        (selection.figure, selection.shows_times) = (spec.kind(), true);
        let mut diagram = self.flow.snapshot(events, &view, step.step).diagram(options, selection);
        if let Some(figure) = &mut diagram.figure {
            simplify(figure, &spec.hide);
            if self.steps.first().is_some_and(|it| it.step == step.step) {
                if spec.conceal {
                    conceal(figure);
                }
                remove_blank_rows(figure);
            }
            add_rows(
                figure,
                spec,
                events.split_at(events.partition_point(|it| it.step <= step.shown)).0,
            );
            rename(figure, &spec.rename);
        }
        let index = self.flow.index_of(step.step).filter(|_| step.stop.is_none());
        (diagram, index.map(|index| self.flow.caption(events, &view, index)).unwrap_or_default())
    }
}

/// Returns the Flow view of a run, and its steps from the question to the result.
fn index(scenario: &Scenario, outcome: &Outcome) -> Result<(Flow, Vec<FlowStep>), PageError> {
    let flow = Flow::new(FlowInput {
        events: outcome.events(),
        names: &outcome.verdict.names,
        scenario: Some(scenario),
        violations: &[],
        is_as_written: true,
        is_brief: true,
    });
    let position = |stop| flow.steps().iter().position(|it| it.stop == Some(stop));
    let steps =
        position(0).zip(position(1)).and_then(|(first, last)| flow.steps().get(first..=last));
    let mut steps = steps
        .ok_or_else(|| PageError::new("the run needs an event between `at` and its end"))?
        .to_vec();
    steps
        .retain(|it| it.stop.is_some() || !matches!(it.kind, StepKind::Opening | StepKind::Result));
    Ok((flow, steps))
}
