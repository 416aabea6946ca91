//! Computes the frame that every picture has.
//!
//! ```text
//! title
//! story       the caption
//! logs        the picture                                       │ side
//! events      a question, an ending or an explanation, if any
//! timeline    the time axis
//! keys
//! ```

use ratatui_core::layout::Rect;

/// The minimum screen size, in columns and rows. A smaller screen shows only a notice.
pub const SIZE_MIN: (u16, u16) = (60, 16);

/// The least height of the caption.
pub(crate) const CAPTION_ROWS: u16 = 2;
/// The height of the footer.
const KEY_ROWS: u16 = 1;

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
    /// The minimum number of rows that the view needs to show all important information.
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
    let body = area.height - title - CAPTION_ROWS - 1 - KEY_ROWS;
    let picture = required_rows(body).rows.min(body);
    let mut y = area.y;
    let mut next = |height: u16| {
        y += height;
        Rect::new(area.x, y - height, area.width, height)
    };
    Some(Areas {
        title: next(title),
        story: next(CAPTION_ROWS),
        logs: next(picture),
        side: next(0),
        events: next(body - picture),
        timeline: next(1),
        keys: next(KEY_ROWS),
    })
}

impl Areas {
    /// Gives the text below the picture up to `rows` rows, and leaves the picture at least `kept`.
    pub(crate) fn take_rows(&mut self, rows: u16, kept: u16) {
        let rows = rows.min(self.logs.height.saturating_sub(kept));
        self.logs.height -= rows;
        self.events = Rect { y: self.logs.bottom(), height: rows, ..self.logs };
    }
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
}
