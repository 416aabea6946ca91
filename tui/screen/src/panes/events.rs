//! Lists the events around the cursor, one per line, if the screen is tall enough.

use tribunal_core::event::Event;
use tribunal_core::ids::Step;

use super::canvas::{Pane, short_name};
use super::targets::ClickTarget;
use crate::screen::{Model, theme};

/// Draws the event at the cursor and the key events around it.
pub fn draw(model: &Model, pane: &mut Pane<'_>) {
    if pane.height() < 2 {
        return;
    }
    pane.heading(0, "Events", "key events · ⇧← ⇧→ step through all events");
    let rows = usize::try_from(pane.height() - 1).unwrap_or(0);
    // Use two thirds of the pane for past events.
    let (steps, current) = steps_around_cursor(model, rows * 2 / 3, rows);
    for (y, step) in (1..).zip(steps) {
        if let Some(event) = model.recording.trace.event(step) {
            row(model, pane, y, event, step.cmp(&current));
        }
    }
}

fn steps_around_cursor(model: &Model, before: usize, rows: usize) -> (Vec<Step>, Step) {
    let (key_events, current) = (&model.recording.beats, model.cursor());
    let index = key_events.partition_point(|key_event| *key_event < current);
    let after = key_events.partition_point(|key_event| *key_event <= current);
    let first = index.saturating_sub(before.max(rows.saturating_sub(key_events.len() - after + 1)));
    let mut steps: Vec<Step> = key_events.get(first..index).unwrap_or(&[]).to_vec();
    steps.push(current);
    steps.extend(key_events.get(after..).unwrap_or(&[]).iter().take(rows));
    steps.truncate(rows);
    (steps, current)
}

fn row(model: &Model, pane: &mut Pane<'_>, y: i32, event: &Event, side: std::cmp::Ordering) {
    let names = &model.recording.names;
    let text = event.text(names, model.recording.events());
    let (text_style, muted) = match side {
        std::cmp::Ordering::Less => (theme::text(), theme::dim()),
        std::cmp::Ordering::Equal => (theme::strong(), theme::text()),
        std::cmp::Ordering::Greater => (theme::faint(), theme::faint()),
    };
    pane.target(0, y, pane.width(), 1, ClickTarget::Step(event.step));
    let step = event.step.to_string();
    pane.put_left_of(9, y, &step, muted);
    pane.put_left_of(19, y, &event.at.to_string(), muted);
    let columns = if pane.width() < 100 { 6 } else { 11 };
    let x = 21 + columns + 1;
    pane.put(21, y, &short_name(&names.process(event.process), columns), text_style);
    pane.glyph(x, y, text.mark.as_char(), text_style);
    pane.put_within(x + 2, y, pane.width() - x - 3, &text.words, text_style);
    if side == std::cmp::Ordering::Equal {
        pane.row_style(y, ratatui_core::style::Style::new().bg(theme::HIGHLIGHT));
        pane.glyph(0, y, '▶', theme::leader().bg(theme::HIGHLIGHT));
    }
}
