//! Computes the area of each pane for a given screen size.
//!
//! ```text
//! 80x24                     30 rows or more             160 columns or more
//! title                     title                       title
//! logs                      logs                        logs            │ processes
//!                           events                      events          │ checks
//! story                     story                       story
//! timeline                  timeline                    timeline
//! keys                      keys                        keys
//! ```
//!
//! The `story` area holds the explanation pane.

use ratatui_core::layout::Rect;

/// The minimum screen size, in columns and rows. A smaller screen shows only a notice.
pub const SIZE_MIN: (u16, u16) = (60, 16);

/// The minimum height to which the explanation pane shrinks to make room for a view. These rows
/// hold the heading, the event, its cause and the next event.
const EXPLANATION_ROWS_MIN: u16 = 5;
/// The minimum height of the event list. A shorter list would hold only a heading and one event, so
/// the space goes to the view instead.
const EVENT_ROWS_MIN: u16 = 3;
/// The height of the footer.
const KEY_ROWS: u16 = 1;
/// The width of the process and check panes, in columns.
const SIDE_COLUMNS: u16 = 56;
/// The minimum screen width for the side panes. At this width, the view still has the 100 columns
/// that it needs to show records with their keys.
const WIDTH_FOR_SIDE_PANES: u16 = 160;

/// The area of each pane. A pane that does not fit has an empty area.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Areas {
    pub title: Rect,
    pub logs: Rect,
    pub events: Rect,
    pub side: Rect,
    pub story: Rect,
    pub timeline: Rect,
    pub keys: Rect,
}

/// The number of rows that a view needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BodyRows {
    /// The number of rows that the view needs to show everything.
    pub rows: u16,
    /// The minimum number of rows that the view needs to show all important information. To make
    /// room for the view, the explanation pane can shrink to [`EXPLANATION_ROWS_MIN`] rows.
    pub minimum: u16,
}

/// Returns the pane areas for a screen, or `None` if the screen is too small. `title` is the height
/// of the title bar. `required_rows` receives the number of available rows and returns the number
/// of rows that the view needs.
#[must_use]
pub fn areas(area: Rect, title: u16, required_rows: impl FnOnce(u16) -> BodyRows) -> Option<Areas> {
    if area.width < SIZE_MIN.0 || area.height < SIZE_MIN.1 {
        return None;
    }
    // The view has priority. The view always gets at least 8 rows. On a standard 24-row terminal,
    // the view gets 13 rows, which is enough for three replicas.
    let mut explanation = match area.height {
        ..20 => 3,
        20..24 => 4,
        24..30 => 6,
        30.. => 8,
    };
    // On the shortest screens, the timeline is also one row shorter to make room for the view.
    let timeline = if area.height < 18 { 2 } else { 3 };
    let side_width = if area.width >= WIDTH_FOR_SIDE_PANES { SIDE_COLUMNS } else { 0 };
    let mut body = area.height - explanation - timeline - title - KEY_ROWS;
    let required_rows = required_rows(body);
    let borrowed = required_rows
        .minimum
        .saturating_sub(body)
        .min(explanation.saturating_sub(EXPLANATION_ROWS_MIN));
    (explanation, body) = (explanation - borrowed, body + borrowed);
    let spare = body.saturating_sub(required_rows.rows);
    let events = if spare >= EVENT_ROWS_MIN { spare } else { 0 };
    let row = |y: u16, height: u16, from: u16, width: u16| {
        Rect::new(area.x + from, area.y + y, width, height)
    };
    let left = area.width - side_width;
    Some(Areas {
        title: row(0, title, 0, area.width),
        logs: row(title, body - events, 0, left),
        events: row(title + body - events, events, 0, left),
        side: row(title, body, left, side_width),
        story: row(title + body, explanation, 0, area.width),
        timeline: row(title + body + explanation, timeline, 0, area.width),
        keys: row(title + body + explanation + timeline, KEY_ROWS, 0, area.width),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn panes_tile_screen_at_every_size() {
        for (width, height) in
            (0..=210).flat_map(|width| (0..=62).map(move |height| (width, height)))
        {
            let area = Rect::new(0, 0, width, height);
            let Some(areas) = areas(area, 1, |_| BodyRows { rows: 13, minimum: width % 20 }) else {
                assert!(width < 60 || height < 16);
                continue;
            };
            let Areas { title, logs, events, side, story: explanation, timeline, keys } = areas;
            let all = [title, logs, events, side, explanation, timeline, keys];
            assert_eq!(
                all.iter().map(|area_of_pane| area_of_pane.area()).sum::<u32>(),
                area.area(),
                "{width}x{height}"
            );
            assert!(all.iter().all(|area_of_pane| area.union(*area_of_pane) == area));
            assert!(logs.height >= 8, "{width}x{height} leaves {} rows for the lanes", logs.height);
        }
    }

    #[test]
    fn fits_logs_explanation_and_timeline_in_80x24() {
        let areas = areas(Rect::new(0, 0, 80, 24), 1, |_| BodyRows { rows: 13, minimum: 13 })
            .expect("the terminal is large enough");
        assert_eq!((areas.logs.height, areas.story.height, areas.timeline.height), (13, 6, 3));
        assert_eq!(areas.events.height, 0);
        let more = super::areas(Rect::new(0, 0, 80, 24), 1, |_| BodyRows { rows: 20, minimum: 14 })
            .expect("the terminal is large enough");
        assert_eq!((more.logs.height, more.story.height), (14, 5));
    }
}
