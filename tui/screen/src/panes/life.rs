//! Draws the history of the followed record, one sentence per step, in place of the explanation pane.

use tribunal_console::text::wrapped;

use super::put::Pane;
use super::targets::ClickTarget;
use crate::screen::follow::FollowedRecord;
use crate::screen::{Model, theme};

pub fn draw(model: &Model, followed: &FollowedRecord, pane: &mut Pane<'_>) {
    let here = followed.moment_at(model.cursor());
    let known = followed.moments.iter().take_while(|moment| moment.step <= model.horizon()).count();
    let title = format!("History of {}", followed.place);
    pane.heading(0, &title, &format!("{} of {known} · <> other records · r exit", here + 1));
    let rows = pane.height() - 1;
    let text = followed.moments.get(here).map_or("", |moment| moment.text.as_str());
    let needed = i32::try_from(wrapped(text, pane.width() - 16).len()).unwrap_or(1).min(rows);
    // Use half of the remaining rows for earlier steps, plus any rows that the later steps do not need.
    let later = i32::try_from(known.saturating_sub(here + 1)).unwrap_or(i32::MAX);
    let before = (rows - needed - later.min((rows - needed) / 2)).max(0);
    let first = here.saturating_sub(usize::try_from(before).unwrap_or(0));
    let mut y = 1;
    for (index, moment) in followed.moments.iter().enumerate().take(known).skip(first) {
        if y > rows {
            break;
        }
        let at = model.recording.trace.event(moment.step).map_or_else(String::new, |event| event.at.to_string());
        let style = match index.cmp(&here) {
            std::cmp::Ordering::Less => theme::dim(),
            std::cmp::Ordering::Equal => theme::strong(),
            std::cmp::Ordering::Greater => theme::faint(),
        };
        pane.put_left_of(11, y, &at, style);
        pane.target(0, y, pane.width(), if index == here { needed } else { 1 }, ClickTarget::Step(moment.step));
        if index == here {
            pane.glyph(1, y, '▶', theme::leader());
            y += pane.prose(13, y, needed, &moment.text, style).max(1);
        } else {
            pane.put_within(13, y, pane.width() - 14, &moment.text, style);
            y += 1;
        }
    }
}
