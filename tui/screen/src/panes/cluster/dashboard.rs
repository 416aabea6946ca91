//! Draws Kafka's metrics at the cursor, as a monitoring dashboard for a real cluster would show them. Metrics that changed since
//! the previous key event come first, followed by the nonzero metrics.

use ratatui_core::style::Modifier;
use tribunal::trace::dashboard::Reading;
use tribunal::trace::metrics::Value;

use super::super::put::{Pane, width};
use crate::screen::{Model, theme};

/// The width of the label to the left of the metrics, in columns.
const LEFT: i32 = 11;

/// Returns the number of rows reserved for metrics in a view of the given height.
pub(super) fn rows(height: i32) -> i32 {
    if height < 13 { 0 } else { 2 }
}

pub(super) fn draw(model: &Model, pane: &mut Pane<'_>) {
    let events = model.recording.events();
    let now = model.recording.dashboard.at(events, &model.view);
    let before = model.recording.dashboard.at(events, &model.before);
    let was = |reading: &Reading| before.iter().find(|earlier| earlier.name == reading.name).map(|earlier| earlier.value);
    let has_changed = |reading: &Reading| was(reading).is_some_and(|earlier| earlier != reading.value);
    let mut shown: Vec<&Reading> = now.iter().collect();
    shown.sort_by_key(|reading| (!has_changed(reading), reading.value == Value::Count(0)));
    pane.put(3, 0, "metrics", theme::dim());
    let (mut x, mut y) = (LEFT, 0);
    for reading in shown {
        let earlier = was(reading).filter(|_| has_changed(reading));
        let value = earlier.map_or_else(|| reading.value.to_string(), |earlier| format!("{earlier} → {}", reading.value));
        let columns = width(&reading.name) + 1 + width(&value);
        if x > LEFT && x + columns > pane.width() - 1 {
            (x, y) = (LEFT, y + 1);
        }
        if y >= pane.height() {
            break;
        }
        let is_new = earlier.is_some();
        let style = if is_new { theme::strong().bg(theme::HERE).add_modifier(Modifier::BOLD) } else { theme::text() };
        x = pane.put(x, y, &reading.name, if is_new { style } else { theme::dim() });
        x = pane.put(x + 1, y, &value, style) + 3;
    }
}
