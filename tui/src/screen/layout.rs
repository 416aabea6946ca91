//! The areas of the panes for every size of the screen.
//!
//! ```text
//! 80x24                     from 30 rows: events        from 160 columns: beside
//! title                     title                       title
//! logs                      logs                        logs            │ processes
//!                           events                      events          │ checks
//! story                     story                       story
//! timeline                  timeline                    timeline
//! keys                      keys                        keys
//! ```

use ratatui_core::layout::Rect;

/// The smallest screen, in columns and rows. A smaller one shows only a notice.
pub const SIZE_MIN: (u16, u16) = (60, 16);

/// The story pane gives rows to a view only down to these: its heading, what happened, why, and what comes next.
const STORY_ROWS_KEPT: u16 = 5;
/// Fewer rows would show a heading and a single event, so the view keeps them.
const EVENT_ROWS_MIN: u16 = 3;
/// The line of keys at the bottom.
const KEY_ROWS: u16 = 1;
/// The columns of the panes of processes and checks.
const SIDE_COLUMNS: u16 = 56;
/// From this width on the side panes leave the view more than 100 columns, which its records with their keys need.
const SIDE_FROM_COLUMNS: u16 = 160;

/// The area of each pane. A pane without room has an empty one.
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

/// The rows that a view needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BodyRows {
    /// With these it shows everything.
    pub rows: u16,
    /// With fewer it hides something important. The story pane gives up rows for these, down to [`STORY_ROWS_KEPT`].
    pub minimum: u16,
}

/// The areas for a size, with `title` rows for the title. `None`: it is too small. `wants` returns what the view needs, given the rows of
/// its area.
#[must_use]
pub fn areas(area: Rect, title: u16, wants: impl FnOnce(u16) -> BodyRows) -> Option<Areas> {
    if area.width < SIZE_MIN.0 || area.height < SIZE_MIN.1 {
        return None;
    }
    // The view comes first: at every height it keeps eight rows, and at the usual 24 the thirteen that three replicas need.
    let mut story = match area.height {
        ..20 => 3,
        20..24 => 4,
        24..30 => 6,
        30.. => 8,
    };
    // On the lowest screens the timeline gives up one row, for the same reason.
    let timeline = if area.height < 18 { 2 } else { 3 };
    let side_width = if area.width >= SIDE_FROM_COLUMNS { SIDE_COLUMNS } else { 0 };
    let mut body = area.height - story - timeline - title - KEY_ROWS;
    let wants = wants(body);
    let given = wants.minimum.saturating_sub(body).min(story.saturating_sub(STORY_ROWS_KEPT));
    (story, body) = (story - given, body + given);
    let spare = body.saturating_sub(wants.rows);
    let events = if spare >= EVENT_ROWS_MIN { spare } else { 0 };
    let row = |y: u16, height: u16, from: u16, width: u16| Rect::new(area.x + from, area.y + y, width, height);
    let left = area.width - side_width;
    Some(Areas {
        title: row(0, title, 0, area.width),
        logs: row(title, body - events, 0, left),
        events: row(title + body - events, events, 0, left),
        side: row(title, body, left, side_width),
        story: row(title + body, story, 0, area.width),
        timeline: row(title + body + story, timeline, 0, area.width),
        keys: row(title + body + story + timeline, KEY_ROWS, 0, area.width),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_panes_cover_the_screen_once_at_every_size() {
        for (width, height) in (0..=210).flat_map(|width| (0..=62).map(move |height| (width, height))) {
            let area = Rect::new(0, 0, width, height);
            let Some(areas) = areas(area, 1, |_| BodyRows { rows: 13, minimum: width % 20 }) else {
                assert!(width < 60 || height < 16);
                continue;
            };
            let Areas { title, logs, events, side, story, timeline, keys } = areas;
            let all = [title, logs, events, side, story, timeline, keys];
            assert_eq!(all.iter().map(|area_of_pane| area_of_pane.area()).sum::<u32>(), area.area(), "{width}x{height}");
            assert!(all.iter().all(|area_of_pane| area.union(*area_of_pane) == area));
            assert!(logs.height >= 8, "{width}x{height} leaves {} rows for the lanes", logs.height);
        }
    }

    #[test]
    fn a_terminal_of_80x24_shows_logs_story_and_timeline() {
        let areas = areas(Rect::new(0, 0, 80, 24), 1, |_| BodyRows { rows: 13, minimum: 13 }).expect("it is large enough");
        assert_eq!((areas.logs.height, areas.story.height, areas.timeline.height), (13, 6, 3));
        assert_eq!(areas.events.height, 0);
        let more = super::areas(Rect::new(0, 0, 80, 24), 1, |_| BodyRows { rows: 20, minimum: 14 }).expect("it is large enough");
        assert_eq!((more.logs.height, more.story.height), (14, 5));
    }
}
