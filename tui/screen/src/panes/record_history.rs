//! Draws the history of the followed record, one sentence per step, in place of the explanation
//! pane.

use tribunal_console::text::wrapped;

use super::canvas::Pane;
use super::targets::ClickTarget;
use crate::screen::follow::FollowedRecord;
use crate::screen::{Model, theme};

pub fn draw(model: &Model, followed: &FollowedRecord, pane: &mut Pane<'_>) {
    let current = followed.entry_at(model.cursor());
    let visible_count =
        followed.moments.iter().take_while(|entry| entry.step <= model.horizon()).count();
    let title = format!("History of {}", followed.place);
    pane.heading(
        0,
        &title,
        &format!("{} of {visible_count} · <> other records · r exit", current + 1),
    );
    let rows = pane.height() - 1;
    let text = followed.moments.get(current).map_or("", |entry| entry.text.as_str());
    let needed = i32::try_from(wrapped(text, pane.width() - 16).len()).unwrap_or(1).min(rows);
    // Use half of the remaining rows for earlier steps, plus any rows that the later steps do not
    // need.
    let later = i32::try_from(visible_count.saturating_sub(current + 1)).unwrap_or(i32::MAX);
    let before = (rows - needed - later.min((rows - needed) / 2)).max(0);
    let first = current.saturating_sub(usize::try_from(before).unwrap_or(0));
    let mut y = 1;
    for (index, entry) in followed.moments.iter().enumerate().take(visible_count).skip(first) {
        if y > rows {
            break;
        }
        let at = model
            .recording
            .trace
            .event(entry.step)
            .map_or_else(String::new, |event| event.at.to_string());
        let style = match index.cmp(&current) {
            std::cmp::Ordering::Less => theme::dim(),
            std::cmp::Ordering::Equal => theme::strong(),
            std::cmp::Ordering::Greater => theme::faint(),
        };
        pane.put_left_of(11, y, &at, style);
        pane.target(
            0,
            y,
            pane.width(),
            if index == current { needed } else { 1 },
            ClickTarget::Step(entry.step),
        );
        if index == current {
            pane.glyph(1, y, '▶', theme::leader());
            y += pane.put_wrapped(13, y, needed, &entry.text, style).max(1);
        } else {
            pane.put_within(13, y, pane.width() - 14, &entry.text, style);
            y += 1;
        }
    }
}
