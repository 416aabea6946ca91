//! Draws a question of a lesson's guide with its choices, or an answer with the steps that support
//! it. The text of the guide's stop is the caption, and the question then takes its place.

use ratatui_core::style::Style;
use tribunal_console::text::wrapped;
use tribunal_core::guide::{Question, Reply};
use tribunal_core::trace::internal::{CommandLine, RunReference};

use super::canvas::{Pane, shortened, width};
use crate::screen::guide::QuestionResult;
use crate::screen::layout::Areas;
use crate::screen::model::ScreenOverlay;
use crate::screen::{Model, theme};

/// The minimum number of rows left for the view above the guide.
pub(super) const ROWS_ABOVE: u16 = 8;

/// The rows of the caption in which a question or an answer starts.
pub(super) const QUESTION_ROWS: u16 = 3;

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

/// Returns whether the guide has a stop at the cursor that nothing covers.
#[must_use]
pub fn is_shown(model: &Model) -> bool {
    model.guide_step().is_some()
        && !model.shows_causes
        && model.followed.is_none()
        && !(model.is_at_ending() && model.guide_step().is_some_and(|stop| stop.question.is_none()))
}

/// Gives the rest of an answer as many of its rows as the picture can spare.
pub fn reserve_rows(model: &Model, areas: &mut Areas) {
    areas.take_rows(rows_below(model, areas.story.width.into()), ROWS_ABOVE);
}

/// Returns the lines of the question or the answer, once the user has moved on from the stop's text.
fn lines(model: &Model, columns: i32) -> Vec<(String, Style)> {
    let is_asked = model.open_question().is_some() && !model.introduces_question();
    if !is_shown(model) || (!is_asked && model.overlay != ScreenOverlay::Answer) {
        return Vec::new();
    }
    let all = paragraphs(model, columns - 2).into_iter();
    all.flat_map(|it| it.lines.into_iter().map(move |line| (line, it.style))).collect()
}

pub(super) fn rows_below(model: &Model, columns: i32) -> u16 {
    u16::try_from(lines(model, columns).len()).unwrap_or(u16::MAX).saturating_sub(QUESTION_ROWS)
}

/// Draws the start of the question or the answer. Returns whether there is one.
pub(super) fn draw_in_caption(model: &Model, pane: &mut Pane<'_>) -> bool {
    let lines = lines(model, pane.width());
    for (y, (line, style)) in (0..QUESTION_ROWS).zip(&lines) {
        pane.put(1, y.into(), line, *style);
    }
    !lines.is_empty()
}

/// Draws the lines for which the caption has no room.
pub fn draw(model: &Model, pane: &mut Pane<'_>) {
    let rest = lines(model, pane.width()).into_iter().skip(QUESTION_ROWS.into());
    for (y, (line, style)) in (0..).zip(rest) {
        pane.put(1, y, &line, style);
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
        (Some(question), None) => question_lines(model, question, columns),
        (_, _) => Vec::new(),
    }
}

fn question_lines(model: &Model, question: &Question, columns: i32) -> Vec<GuideParagraph> {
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
