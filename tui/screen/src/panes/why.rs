//! Draws the pane that the `w` key opens: the rule behind the current step, followed by its
//! incident or its causes.

use ratatui_core::style::Style;
use tribunal_console::text::wrapped;
use tribunal_core::event::keys::one_line;
use tribunal_core::event::{Event, counted};
use tribunal_core::ids::{ProcessId, Step};
use tribunal_core::time::Instant;
use tribunal_core::trace::cause::causal_chain;
use tribunal_core::trial::diagnosis::Incident;

use super::canvas::{Pane, width};
use super::guide::ROWS_ABOVE;
use super::targets::ClickTarget;
use crate::flow::{FlowStep, StepKind};
use crate::rules;
use crate::screen::layout::Areas;
use crate::screen::{Model, theme};

/// The column at which the text begins, to the right of the labels.
const TEXT_COLUMN: i32 = 10;
const CAUSES_MAX: usize = 4;
/// The label of the rule that Kafka follows, which is the only paragraph that reveals nothing about
/// the run.
pub const RULE: &str = "Kafka";
const CAPTION: &str = "Here";
const STEPS: &str = "Steps";

struct Row {
    /// The label, which is empty if the row continues a list.
    label: &'static str,
    /// The time of a step followed by a space, or an empty string. Wrapped lines start to the right
    /// of the time.
    time: String,
    text: String,
    style: Style,
    /// The step that a click on the row selects.
    step: Option<Step>,
}

impl Row {
    fn new(label: &'static str, text: &str, style: Style) -> Self {
        Self { label, time: String::new(), text: one_line(text).into_owned(), style, step: None }
    }

    fn for_step(label: &'static str, (step, at): (Option<Step>, Instant), text: &str) -> Self {
        Self { step, time: format!("{at} "), ..Self::new(label, text, theme::dim()) }
    }

    fn height(&self, columns: i32) -> i32 {
        i32::try_from(wrapped(&self.text, columns - TEXT_COLUMN - width(&self.time) - 1).len())
            .unwrap_or(0)
    }
}

/// Returns the text of the pane, for screen readers.
#[must_use]
pub fn text(model: &Model) -> String {
    let line = |row: Row| {
        format!(
            "{}{}{}{}",
            row.label,
            if row.label.is_empty() { "" } else { ": " },
            row.time,
            row.text
        )
    };
    rows(model).into_iter().map(line).collect::<Vec<_>>().join("\n")
}

/// Returns the labels and the texts of the pane, without the caption and the incident's steps,
/// which a web page shows elsewhere. A paragraph with an empty label continues a list.
#[must_use]
pub fn paragraphs(model: &Model) -> Vec<(&'static str, String)> {
    let rows = rows(model)
        .into_iter()
        .take_while(|row| row.label != STEPS)
        .filter(|row| row.label != CAPTION);
    rows.map(|row| (row.label, row.time + row.text.trim_start())).collect()
}

fn rows(model: &Model) -> Vec<Row> {
    let flow_index =
        model.is_walkthrough().then(|| model.flow().index_of(model.cursor())).flatten();
    // When two runs are compared, the current event may exist in only one of them.
    let model = if flow_index.is_some() { model } else { model.model_with_event() };
    let (recording, events) = (&model.recording, model.recording.events());
    let flow_step = flow_index.and_then(|index| model.flow().steps().get(index));
    let guide_text = model.guide_step().map(|stop| stop.text.clone());
    let caption = flow_index.map_or_else(
        || model.story.what.clone(),
        |index| model.flow().caption(events, &model.view, index),
    );
    let rule = guide_text.and_then(|text| rules::for_terms(&text)).or_else(|| match flow_step {
        Some(step) => flow_rule(model, step, &caption),
        None => rules::for_event(recording.trace.event(model.cursor())?, events),
    });
    let mut rows: Vec<Row> =
        rule.map(|rule| Row::new(RULE, rule, theme::strong())).into_iter().collect();

    let steps = flow_step.map_or_else(|| vec![model.cursor()], |step| step.events.clone());
    let is_past_result = || {
        model
            .flow()
            .steps()
            .iter()
            .any(|step| step.kind == StepKind::Result && step.step <= model.cursor())
    };
    let has_ended = model.cursor() == recording.last() || (flow_step.is_some() && is_past_result());
    let incidents = model.incidents();
    if let Some(incident) = model
        .main_incident()
        .into_iter()
        .chain(incidents)
        .find(|incident| has_ended || contains(model, incident, &steps))
    {
        rows.extend(incident_rows(incident));
        if has_ended && incidents.len() > 1 {
            let others = format!(
                "The explain command also describes {}.",
                counted(incidents.len() - 1, "less severe incident")
            );
            rows.push(Row::new("More", &others, theme::dim()));
        }
        return rows;
    }
    rows.push(Row::new(CAPTION, &caption, theme::text()));
    // A caption summarizes many messages, so its causes omit the individual requests and responses.
    let causes: Vec<&Event> = if flow_step.is_some() {
        let chain = steps.first().map(|first| causal_chain(events, *first)).unwrap_or_default();
        chain
            .into_iter()
            .skip(1)
            .filter_map(|step| recording.trace.event(step))
            .filter(|event| event.is_key_event())
            .collect()
    } else {
        model.story.why.iter().filter_map(|cause| recording.trace.event(cause.step)).collect()
    };
    for (index, cause) in causes.into_iter().take(CAUSES_MAX).enumerate() {
        let subject = if cause.process == ProcessId::World {
            "".into()
        } else {
            recording.names.process(cause.process)
        };
        let text = format!("{subject} {}", cause.text(&recording.names, events).words);
        rows.push(Row::for_step(
            if index == 0 { "After" } else { "" },
            (Some(cause.step), cause.at),
            &text,
        ));
    }
    rows
}

/// Returns the rule behind a caption. A guide stop is at an arbitrary event, such as an empty
/// fetch, so its text selects the rule.
fn flow_rule(model: &Model, step: &FlowStep, caption: &str) -> Option<&'static str> {
    let events = model.whole_recording().events();
    let is_authored =
        step.stop.is_some() || (model.flow().is_directed && step.kind == StepKind::Summary);
    if !is_authored && !step.is_wait() && step.kind != StepKind::Opening {
        return rules::for_step(step, events);
    }
    rules::for_terms(caption).or_else(|| {
        let (earlier, later): (Vec<_>, Vec<_>) = model
            .flow()
            .steps()
            .iter()
            .filter(|other| !other.events.is_empty())
            .partition(|other| other.step <= step.step);
        earlier.into_iter().rev().chain(later).find_map(|other| rules::for_step(other, events))
    })
}

/// Returns whether an incident includes one of the steps. A fault and its immediate effects count
/// as the same step.
fn contains(model: &Model, incident: &Incident, steps: &[Step]) -> bool {
    let trace = &model.recording.trace;
    let fault_or_self = |step: Step| {
        let cause = trace
            .event(step)
            .and_then(|event| trace.event(event.trail.cause).filter(|cause| cause.at == event.at));
        cause.filter(|cause| cause.process == ProcessId::World).map_or(step, |cause| cause.step)
    };
    let included: Vec<Step> = incident.steps().into_iter().map(fault_or_self).collect();
    steps.iter().any(|step| included.contains(&fault_or_self(*step)))
}

/// Returns the rows of an incident. The steps come last, because a small screen omits the last
/// rows.
fn incident_rows(incident: &Incident) -> Vec<Row> {
    let mut rows = vec![Row::new("Problem", &incident.symptom, theme::fault())];
    let report = tribunal_core::internal::Report::new(incident);
    for (section, style) in [(&report.cause, theme::text()), (&report.remedy, theme::leader())] {
        rows.extend(section.iter().map(|row| Row::new(row.label_name(), &row.text, style)));
    }
    for (index, line) in incident.timeline.iter().enumerate() {
        let subject = match line.subject.as_str() {
            "" => "…",
            "fault" | "network" | "time" => "",
            process => process,
        };
        rows.push(Row::for_step(
            if index == 0 { STEPS } else { "" },
            (line.step, line.at),
            &format!("{subject} {}", line.text),
        ));
    }
    rows
}

/// Gives the pane the rows for its text. If too few rows would remain for the view, the pane replaces
/// the view.
pub(super) fn reserve_rows(model: &Model, areas: &mut Areas) {
    let height: i32 = rows(model).iter().map(|row| row.height(i32::from(areas.logs.width))).sum();
    let needed = u16::try_from(height + 1).unwrap_or(u16::MAX);
    let fits = needed <= areas.logs.height.saturating_sub(ROWS_ABOVE);
    areas.take_rows(if fits { needed } else { u16::MAX }, 0);
}

/// Returns the heading. When two runs are compared, it names the run that contains the event.
fn title(model: &Model) -> String {
    let run = match (&model.fork, model.compared_row().map(|row| row.steps)) {
        (Some(_), Some([Some(_), Some(_)])) => " in both runs".to_owned(),
        (Some(fork), Some([Some(_), None])) => format!(" only with {}", fork.names[0]),
        (Some(fork), Some([None, _]) | None) => format!(" with {}", fork.names[1]),
        (None, _) => String::new(),
    };
    format!("Why this happens{run}")
}

/// Returns the process, the type and the step of the event at the cursor, and the step of its cause.
fn event_facts(model: &Model) -> String {
    let Some(event) = model.recording.trace.event(model.cursor()) else { return String::new() };
    let cause = model.story.why.first().map(|cause| format!(" because {}", cause.step));
    let process = model.recording.names.process(event.process);
    format!(
        "{process} · {} · step {}{}",
        event.fact.name(),
        event.step.0,
        cause.unwrap_or_default()
    )
}

pub(super) fn draw(model: &Model, pane: &mut Pane<'_>) {
    pane.heading(0, &title(model), &event_facts(model.model_with_event()));
    let (rows, mut y) = (rows(model), 1);
    let overflows = rows.iter().map(|row| row.height(pane.width())).sum::<i32>() >= pane.height();
    let end = pane.height() - i32::from(overflows);
    for row in rows {
        if y >= end {
            break;
        }
        pane.put(2, y, row.label, theme::client());
        pane.put(TEXT_COLUMN, y, &row.time, row.style);
        let used =
            pane.put_wrapped(TEXT_COLUMN + width(&row.time), y, end - y, &row.text, row.style);
        if let Some(step) = row.step {
            pane.target(0, y, pane.width(), used, ClickTarget::Step(step));
        }
        y += used;
    }
    if overflows {
        pane.put(TEXT_COLUMN, end, "… enlarge the window to see the rest", theme::faint());
    }
}
