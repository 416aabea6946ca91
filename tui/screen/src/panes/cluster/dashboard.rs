//! Draws Kafka's metrics at the cursor, as a monitoring dashboard for a real cluster would show them. Metrics that changed since
//! the previous key event come first, followed by the nonzero metrics.

use ratatui_core::style::Modifier;
use tribunal::trace::dashboard::MetricReading;
use tribunal::trace::metrics::Value;

use super::super::canvas::{Pane, width};
use crate::screen::{Model, theme};

/// The width of the label to the left of the metrics, in columns.
const LEFT_MARGIN: i32 = 11;

/// Returns the number of rows reserved for metrics in a view of the given height.
pub(super) fn rows(height: i32) -> i32 {
    if height < 13 { 0 } else { 2 }
}

pub(super) fn draw(model: &Model, pane: &mut Pane<'_>) {
    let events = model.recording.events();
    let now = model.recording.dashboard.at(events, &model.view);
    let before = model.recording.dashboard.at(events, &model.before);
    let previous = |metric: &MetricReading| before.iter().find(|earlier| earlier.name == metric.name).map(|earlier| earlier.value);
    let has_changed = |metric: &MetricReading| previous(metric).is_some_and(|earlier| earlier != metric.value);
    let mut visible: Vec<&MetricReading> = now.iter().collect();
    visible.sort_by_key(|metric| (!has_changed(metric), metric.value == Value::Count(0)));
    pane.put(3, 0, "metrics", theme::dim());
    let (mut x, mut y) = (LEFT_MARGIN, 0);
    for metric in visible {
        let earlier = previous(metric).filter(|_| has_changed(metric));
        let value = earlier.map_or_else(|| metric.value.to_string(), |earlier| format!("{earlier} → {}", metric.value));
        let columns = width(&metric.name) + 1 + width(&value);
        if x > LEFT_MARGIN && x + columns > pane.width() - 1 {
            (x, y) = (LEFT_MARGIN, y + 1);
        }
        if y >= pane.height() {
            break;
        }
        let is_new = earlier.is_some();
        let style = if is_new { theme::strong().bg(theme::HIGHLIGHT).add_modifier(Modifier::BOLD) } else { theme::text() };
        x = pane.put(x, y, &metric.name, if is_new { style } else { theme::dim() });
        x = pane.put(x + 1, y, &value, style) + 3;
    }
}
