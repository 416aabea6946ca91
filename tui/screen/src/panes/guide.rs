//! Draws the guide pane. At each stop of a lesson's guide, this pane replaces the explanation pane.
//! The guide pane shows the stop's text, a question with its choices, or an answer with the steps
//! that support it.

use ratatui_core::style::Style;
use tribunal_console::text::wrapped;
use tribunal_core::guide::{GuideStep, Question, Reply};
use tribunal_core::trace::internal::{CommandLine, RunReference};

use super::canvas::{Pane, shortened, width};
use crate::screen::guide::QuestionResult;
use crate::screen::layout::Areas;
use crate::screen::model::ScreenOverlay;
use crate::screen::{Model, theme};

/// The minimum number of rows left for the view above the guide.
pub(super) const ROWS_ABOVE: u16 = 8;

/// A paragraph of the guide, wrapped into lines.
struct GuideParagraph {
    lines: Vec<String>,
    style: Style,
}

impl GuideParagraph {
    fn new(text: &str, columns: i32, style: Style) -> Self {
        Self { lines: wrapped(text, columns), style }
    }
}

/// Returns whether the guide is shown instead of the explanation pane.
#[must_use]
pub fn is_shown(model: &Model) -> bool {
    model.guide_step().is_some()
        && !model.shows_causes
        && model.followed.is_none()
        && !(model.is_at_ending() && model.guide_step().is_some_and(|stop| stop.question.is_none()))
}

/// Enlarges the guide pane by taking as many rows as the event list and the view can spare.
pub fn reserve_rows(model: &Model, areas: &mut Areas) {
    if !is_shown(model) {
        return;
    }
    let rows: usize = paragraphs(model, i32::from(areas.story.width) - 3)
        .iter()
        .map(|paragraph| paragraph.lines.len())
        .sum();
    let needed = u16::try_from(rows + 1).unwrap_or(u16::MAX).saturating_sub(areas.story.height);
    grow_explanation(areas, needed, ROWS_ABOVE);
}

/// Gives the explanation pane up to `needed` more rows, and leaves the view at least `view_rows`
/// rows.
pub(super) fn grow_explanation(areas: &mut Areas, needed: u16, view_rows: u16) {
    let from_events = needed.min(areas.events.height);
    let from_view = (needed - from_events).min(areas.logs.height.saturating_sub(view_rows));
    areas.events.height -= from_events;
    areas.logs.height -= from_view;
    areas.events.y = areas.events.y.saturating_sub(from_view);
    let used = from_events + from_view;
    areas.side.height = areas.side.height.saturating_sub(used);
    (areas.story.y, areas.story.height) = (areas.story.y - used, areas.story.height + used);
}

pub fn draw(model: &Model, pane: &mut Pane<'_>) {
    let (title, right) = heading(model);
    pane.heading(0, title, right);
    let columns = pane.width() - 3;
    let paragraphs = paragraphs(model, columns);
    let rows = usize::try_from(pane.height() - 1).unwrap_or(0);
    // If there are too few rows, truncate the first paragraph, because the user cannot continue
    // without seeing the question or the supporting steps.
    let later: usize = paragraphs.iter().skip(1).map(|paragraph| paragraph.lines.len()).sum();
    let mut y = 1;
    for (index, paragraph) in paragraphs.iter().enumerate() {
        let available = if index == 0 { rows.saturating_sub(later).max(1) } else { rows };
        for (line, text) in paragraph.lines.iter().take(available).enumerate() {
            let is_truncated = line + 1 == available && paragraph.lines.len() > available;
            let text = if is_truncated {
                shortened(&format!("{text} …"), columns)
            } else {
                text.clone()
            };
            pane.put(2, y, &text, paragraph.style);
            y += 1;
        }
    }
}

/// Returns the lines of the question or the answer below a figure, whose caption is the stop's text.
fn lines_below(model: &Model, columns: i32) -> Vec<(String, Style)> {
    let skipped = match model.overlay {
        _ if model.open_question().is_some() => 1,
        ScreenOverlay::Answer => 0,
        _ => return Vec::new(),
    };
    let all = paragraphs(model, columns - 2).into_iter().skip(skipped);
    all.flat_map(|it| it.lines.into_iter().map(move |line| (line, it.style))).collect()
}

pub(super) fn rows_below(model: &Model, columns: i32) -> u16 {
    u16::try_from(lines_below(model, columns).len()).unwrap_or(u16::MAX)
}

pub(super) fn draw_below(model: &Model, pane: &mut Pane<'_>) {
    for (y, (line, style)) in (0..).zip(lines_below(model, pane.width())) {
        pane.put(1, y, &line, style);
    }
}

fn heading(model: &Model) -> (&'static str, &'static str) {
    match (&model.overlay, result(model)) {
        (ScreenOverlay::Question, _) => ("Question", "later steps are hidden"),
        (_, Some(QuestionResult::Answered(_))) => ("Answer", "press a letter to see its step"),
        _ => ("Lesson", ""),
    }
}

fn result(model: &Model) -> Option<&QuestionResult> {
    model.guide.results.get(&model.guide.index?)
}

fn paragraphs(model: &Model, columns: i32) -> Vec<GuideParagraph> {
    let Some(guide_step) = model.guide_step() else { return Vec::new() };
    match (&guide_step.question, result(model)) {
        (Some(question), Some(QuestionResult::Answered(reply))) => {
            answer(model, question, reply, columns)
        }
        (Some(question), None) => question_lines(model, guide_step, question, columns),
        (_, _) => vec![GuideParagraph::new(&guide_step.text, columns, theme::text())],
    }
}

fn question_lines(
    model: &Model,
    guide_step: &GuideStep,
    question: &Question,
    columns: i32,
) -> Vec<GuideParagraph> {
    let marked = Some(model.guide.selected).filter(|_| model.guide.typed.is_empty());
    let choice = |(index, (letter, choice)): (usize, (char, &str))| {
        let marker = if marked == Some(index) { '▶' } else { ' ' };
        format!("{marker}{letter}) {choice}")
    };
    let mut choices: Vec<String> = question.lettered_choices().enumerate().map(choice).collect();
    if question.takes_numbers {
        choices.push(format!(" or type a number: {}█", model.guide.typed));
    }
    vec![
        GuideParagraph::new(&guide_step.text, columns, theme::text()),
        GuideParagraph::new(&question.text, columns, theme::strong()),
        GuideParagraph { lines: side_by_side(&choices, columns), style: theme::leader() },
    ]
}

/// Joins `parts` into lines, with as many on each line as fit in `columns`.
fn side_by_side(parts: &[String], columns: i32) -> Vec<String> {
    let mut lines: Vec<String> = Vec::new();
    for part in parts {
        match lines.last_mut().filter(|line| width(line) + 2 + width(part) <= columns) {
            Some(line) => *line += &format!("  {part}"),
            None => lines.push(shortened(part, columns)),
        }
    }
    lines
}

fn answer(model: &Model, question: &Question, reply: &Reply, columns: i32) -> Vec<GuideParagraph> {
    let recording = model.whole_recording();
    let (verdict, style) = if reply.is_right {
        ("✓ Correct.", theme::text().fg(theme::GOOD))
    } else {
        ("✗ Incorrect.", theme::fault())
    };
    let mut paragraphs = vec![
        GuideParagraph::new(&format!("{verdict} {}", question.answer.statement), columns, style),
        GuideParagraph::new(&question.answer.reason, columns, theme::text()),
    ];
    for (letter, step) in ('a'..='z').zip(&question.answer.because) {
        let Some(event) = recording.trace.event(*step) else { continue };
        let label = event.text(&recording.names, recording.events()).words;
        let text = format!(
            "{letter}) {} {} {label} ({step})",
            event.at,
            recording.names.process(event.process)
        );
        paragraphs
            .push(GuideParagraph { lines: vec![shortened(&text, columns)], style: theme::dim() });
    }
    if !question.settings_to_try.is_empty() {
        let changed = RunReference::default().with_settings(&question.settings_to_try);
        let settings = CommandLine::default().options(changed.options());
        paragraphs.push(GuideParagraph::new(
            &format!("For a different result, try {settings}"),
            columns,
            theme::dim(),
        ));
    }
    paragraphs
}

crate::former_names::aliases!(panes::guide);
