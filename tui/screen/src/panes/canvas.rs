//! Drawing primitives for a rectangular part of the screen, clipped on all four sides. A wide
//! character occupies two columns, and any other character one.
//!
//! Invariant: no call writes outside the pane or panics, regardless of its coordinates.

use ratatui_core::buffer::Buffer;
use ratatui_core::layout::Rect;
use ratatui_core::style::Style;

use super::targets::{ClickTarget, Targets};
use crate::screen::theme;

pub use tribunal_console::text::wrapped;
use tribunal_console::text::{columns, fitting, is_wide};

#[derive(Clone, Copy)]
pub(crate) enum Border {
    Solid,
    Dashed,
    Heavy,
}

/// A rectangular part of a buffer. Coordinates are relative to the pane's top-left corner.
pub struct Pane<'a> {
    buffer: &'a mut Buffer,
    area: Rect,
    /// The list that collects click targets, or `None` if the caller does not need them.
    targets: Option<&'a Targets>,
}

impl<'a> Pane<'a> {
    /// Creates a pane for `area`, clipped to the buffer.
    pub fn new(buffer: &'a mut Buffer, area: Rect) -> Self {
        let area = area.intersection(buffer.area);
        Self { buffer, area, targets: None }
    }

    /// Returns this pane, configured to add its click targets to `targets`.
    #[must_use]
    pub fn with_targets(self, targets: Option<&'a Targets>) -> Self {
        Self { targets, ..self }
    }

    /// Returns whether the caller needs the click targets.
    #[must_use]
    pub fn collects_targets(&self) -> bool {
        self.targets.is_some()
    }

    /// Registers a click target for a rectangle in the pane.
    pub fn target(&mut self, x: i32, y: i32, width: i32, height: i32, target: ClickTarget) {
        let Some(targets) = self.targets else { return };
        let part = self.part(x, y, width, height).area;
        // A rectangle outside the pane is clipped to an empty area.
        if !part.is_empty() {
            targets.add(part, target);
        }
    }

    /// Returns a subpane with its own coordinate system.
    pub fn part(&mut self, x: i32, y: i32, width: i32, height: i32) -> Pane<'_> {
        let clamp = |value: i32, max_width: u16| {
            u16::try_from(value.max(0)).unwrap_or(u16::MAX).min(max_width)
        };
        let (x, y) = (clamp(x, self.area.width), clamp(y, self.area.height));
        let (width, height) =
            (clamp(width, self.area.width - x), clamp(height, self.area.height - y));
        let area = Rect::new(self.area.x + x, self.area.y + y, width, height);
        Pane { area, buffer: self.buffer, targets: self.targets }
    }

    #[must_use]
    pub fn width(&self) -> i32 {
        i32::from(self.area.width)
    }

    #[must_use]
    pub fn height(&self) -> i32 {
        i32::from(self.area.height)
    }

    /// Writes text starting at column `x`. Returns the column after the text, even if the text is
    /// clipped.
    pub fn put(&mut self, x: i32, y: i32, text: &str, style: Style) -> i32 {
        let mut x = x;
        for glyph in text.chars() {
            let next = x.saturating_add(1);
            if is_wide(glyph) {
                // The terminal skips the second cell, so both must be within the pane.
                self.glyph(x, y, if next < self.width() { glyph } else { ' ' }, style);
                self.glyph(next, y, ' ', style);
                x = next;
            } else {
                self.glyph(x, y, single_width(glyph), style);
            }
            x = x.saturating_add(1);
        }
        x
    }

    /// Writes right-aligned text that ends just before column `end`.
    pub fn put_left_of(&mut self, end: i32, y: i32, text: &str, style: Style) {
        self.put(end.saturating_sub(width(text)), y, text, style);
    }

    /// Writes text, truncating it with `…` if it is longer than `max_width` columns.
    pub fn put_within(&mut self, x: i32, y: i32, max_width: i32, text: &str, style: Style) -> i32 {
        self.put(x, y, &shortened(text, max_width), style)
    }

    pub fn glyph(&mut self, x: i32, y: i32, glyph: char, style: Style) {
        if let Some(cell) = self.cell(x, y) {
            cell.set_char(glyph).set_style(style);
        }
    }

    /// Writes one glyph if the cell is blank, keeping the cell's background.
    pub fn glyph_if_blank(&mut self, x: i32, y: i32, glyph: char, style: Style) {
        if let Some(cell) = self.cell(x, y).filter(|cell| cell.symbol() == " ") {
            cell.set_char(glyph).set_style(style);
        }
    }

    /// Returns whether a range of columns in a row is blank. Columns outside the pane do not count
    /// as blank.
    #[must_use]
    pub fn is_blank(&mut self, from: i32, end: i32, y: i32) -> bool {
        (from..end).all(|x| self.cell(x, y).is_some_and(|cell| cell.symbol() == " "))
    }

    /// Returns whether a cell is the space between two words. Drawing a glyph in such a cell would
    /// join the two words.
    #[must_use]
    pub fn is_between_text(&mut self, x: i32, y: i32) -> bool {
        let is_letter = |cell: &mut ratatui_core::buffer::Cell| {
            cell.symbol().chars().all(char::is_alphanumeric)
        };
        [x - 1, x + 1].into_iter().all(|neighbor| self.cell(neighbor, y).is_some_and(is_letter))
    }

    /// Returns whether a cell contains the given glyph.
    #[must_use]
    pub fn has(&mut self, x: i32, y: i32, glyph: char) -> bool {
        self.cell(x, y).is_some_and(|cell| cell.symbol().chars().eq([glyph]))
    }

    /// Sets the style of a whole row.
    pub fn row_style(&mut self, y: i32, style: Style) {
        for x in 0..self.width() {
            if let Some(cell) = self.cell(x, y) {
                cell.set_style(style);
            }
        }
    }

    /// Draws a border along the edges of the pane. A pane with one row gets brackets.
    pub(crate) fn border(&mut self, border: Border, style: Style) {
        let (right, bottom) = (self.width() - 1, self.height() - 1);
        let (horizontal, vertical, corners) = match border {
            Border::Solid => ("─", '│', ['╭', '╮', '╰', '╯']),
            Border::Dashed => ("╌", '╎', ['╭', '╮', '╰', '╯']),
            Border::Heavy => ("━", '┃', ['┏', '┓', '┗', '┛']),
        };
        if bottom == 0 {
            self.glyph(0, 0, '[', style);
            return self.glyph(right, 0, ']', style);
        }
        for y in [0, bottom] {
            self.fill((1, right), y, horizontal, style);
        }
        for y in 1..bottom {
            self.glyph(0, y, vertical, style);
            self.glyph(right, y, vertical, style);
        }
        for ((x, y), corner) in
            [(0, 0), (right, 0), (0, bottom), (right, bottom)].into_iter().zip(corners)
        {
            self.glyph(x, y, corner, style);
        }
    }

    /// Repeats a symbol in a range of columns.
    pub(crate) fn fill(&mut self, (from, end): (i32, i32), y: i32, symbol: &str, style: Style) {
        if end <= from {
            return;
        }
        let Some(first) =
            self.cell(from, y).map(|cell| cell.set_symbol(symbol).set_style(style).clone())
        else {
            return;
        };
        for x in from + 1..end {
            if let Some(cell) = self.cell(x, y) {
                cell.clone_from(&first);
            }
        }
    }

    pub(crate) fn is_border(&mut self, x: i32, y: i32) -> bool {
        self.cell(x, y).is_some_and(|cell| matches!(cell.symbol(), "─" | "╌" | "━"))
    }

    /// Draws a box with a title and a note, and returns the space within it.
    pub fn panel(&mut self, title: &str, note: &str) -> Pane<'_> {
        self.border(Border::Solid, theme::faint());
        let end =
            self.put(1, 0, &format!(" {} ", shortened(title, self.width() - 4)), theme::strong());
        if !note.is_empty() && end + width(note) + 3 < self.width() {
            self.put_left_of(self.width() - 1, 0, &format!(" {note} "), theme::dim());
        }
        self.part(1, 1, self.width() - 2, self.height() - 2)
    }

    pub fn clear(&mut self) {
        for y in 0..self.height() {
            for x in 0..self.width() {
                if let Some(cell) = self.cell(x, y) {
                    cell.reset();
                }
            }
        }
    }

    /// Draws a horizontal rule across the pane, with a title on the left and a note on the right.
    pub fn heading(&mut self, y: i32, title: &str, right: &str) {
        self.heading_styled(y, title, right, theme::strong());
    }

    /// Like [`Pane::heading`], but draws the title in the given style.
    pub fn heading_styled(&mut self, y: i32, title: &str, right: &str, style: Style) {
        self.fill((0, self.width()), y, "─", theme::faint());
        let available = self.width() - 4;
        let title = shortened(title, available);
        let end = self.put(1, y, &format!(" {title} "), style);
        let right = shortened(right, self.width() - end - 4);
        if !right.is_empty() {
            self.put_left_of(self.width() - 1, y, &format!(" {right} "), theme::dim());
        }
    }

    /// Writes wrapped text in at most `rows` rows, ending with `…` if the text does not fit.
    /// Returns the number of rows used.
    pub fn put_wrapped(&mut self, x: i32, y: i32, rows: i32, text: &str, style: Style) -> i32 {
        let lines = wrapped(text, self.width() - x - 1);
        let mut used = 0;
        let overflows = i32::try_from(lines.len()).unwrap_or(i32::MAX) > rows;
        for line in lines.iter().take(usize::try_from(rows).unwrap_or(0)) {
            let is_last = overflows && used + 1 == rows;
            // The ellipsis replaces a whole word if the line has no room for it.
            let kept = line
                .rsplit_once(' ')
                .filter(|_| width(line) + 3 > self.width() - x)
                .map_or(line.as_str(), |(kept, _)| kept);
            let line = if is_last {
                shortened(&format!("{kept} …"), self.width() - x - 1)
            } else {
                line.clone()
            };
            self.put(x, y + used, &line, style);
            used += 1;
        }
        used
    }

    /// Returns a cell of the pane. A frame calls this function thousands of times in unoptimized
    /// code, so it uses plain arithmetic.
    #[allow(clippy::cast_sign_loss, clippy::indexing_slicing, reason = "the pane is clipped")]
    fn cell(&mut self, x: i32, y: i32) -> Option<&mut ratatui_core::buffer::Cell> {
        let (own, whole) = (self.area, self.buffer.area);
        if x < 0 || y < 0 || x >= own.width as i32 || y >= own.height as i32 {
            return None;
        }
        let (column, row) = ((own.x - whole.x) as usize, (own.y - whole.y) as usize);
        let cells: &mut [_] = &mut self.buffer.content;
        Some(&mut cells[(row + y as usize) * whole.width as usize + column + x as usize])
    }
}

/// Returns the number of columns that [`Pane::put`] uses for a string.
#[must_use]
pub fn width(text: &str) -> i32 {
    i32::try_from(columns(text)).unwrap_or(i32::MAX)
}

/// Truncates a text to `max_width` columns. Truncated text ends with `…`.
#[must_use]
pub fn shortened(text: &str, max_width: i32) -> String {
    let max_width = usize::try_from(max_width).unwrap_or(0);
    if columns(text) <= max_width {
        return text.to_owned();
    }
    let mut short = fitting(text, max_width.saturating_sub(1)).to_owned();
    if max_width > 0 {
        short.push('…');
    }
    short
}

/// Shortens a name to `max_width` columns by removing its middle, because partition and client
/// names usually differ at the end.
#[must_use]
pub fn short_name(name: &str, max_width: i32) -> String {
    let available = usize::try_from(max_width).unwrap_or(0);
    if columns(name) <= available || available < 3 {
        return shortened(name, max_width);
    }
    let end = (available - 1).div_ceil(2);
    let reversed = String::from_iter(name.chars().rev());
    let tail = String::from_iter(fitting(&reversed, end).chars().rev());
    format!("{}…{tail}", fitting(name, available - 1 - end))
}

/// Shortens names to `max_width` columns while keeping them distinguishable where possible. The
/// function first tries to drop the ends of the names, then their middles, and finally their common
/// prefix.
#[must_use]
pub fn shorten_distinct(names: &[&str], max_width: i32) -> Vec<String> {
    let differ = |short: &[String]| {
        let mut all: Vec<&String> = short.iter().collect();
        all.sort_unstable();
        all.windows(2).all(|pair| pair.first() != pair.last())
    };
    let at_end: Vec<String> = names.iter().map(|name| shortened(name, max_width)).collect();
    if differ(&at_end) {
        return at_end;
    }
    let in_middle: Vec<String> = names.iter().map(|name| short_name(name, max_width)).collect();
    if differ(&in_middle) {
        return in_middle;
    }
    // Remove the common prefix so that the names differ in their first characters.
    let common = names.iter().skip(1).fold(
        names.first().map_or(0, |name| name.chars().count()),
        |common, name| {
            let first = names.first().map_or("", |first| *first);
            first.chars().zip(name.chars()).take(common).take_while(|(a, b)| a == b).count()
        },
    );
    let rest = |name: &&str| {
        shortened(&format!("…{}", name.chars().skip(common).collect::<String>()), max_width)
    };
    names.iter().map(rest).collect()
}

/// Formats a duration in at most five columns, such as `3.1ms`, `420ms`, `1.25s` or `64s`.
#[must_use]
pub fn short_time(us: u64) -> String {
    match us {
        ..10_000 => format!("{}.{}ms", us / 1_000, us / 100 % 10),
        10_000..1_000_000 => format!("{}ms", us / 1_000),
        1_000_000..10_000_000 => format!("{}.{:02}s", us / 1_000_000, us / 10_000 % 100),
        _ => format!("{}s", us / 1_000_000),
    }
}

/// Returns `?` in place of a character that is invisible or has zero width.
fn single_width(glyph: char) -> char {
    if matches!(glyph, ' '..='~')
        || (unicode_width::UnicodeWidthChar::width(glyph) == Some(1)
            && tribunal_core::trace::keys::is_printable(glyph))
    {
        glyph
    } else {
        '?'
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clips_to_pane() {
        let mut buffer = Buffer::empty(Rect::new(0, 0, 9, 3));
        let mut pane = Pane::new(&mut buffer, Rect::new(3, 1, 4, 1));
        pane.put(-2, 0, "abcdefghij", Style::new());
        pane.put(0, -1, "above", Style::new());
        pane.put(i32::MAX, 0, "far", Style::new());
        let rows: Vec<String> =
            (0..3).map(|y| (0..9).map(|x| buffer[(x, y)].symbol()).collect()).collect();
        assert_eq!(rows, ["         ", "   cdef  ", "         "]);
    }

    #[test]
    fn wraps_at_spaces_and_adds_ellipsis() {
        assert_eq!(wrapped("one two three", 7), ["one two", "three"]);
        assert_eq!(wrapped("incomprehensible", 6), ["incomp", "rehens", "ible"]);
        assert_eq!(wrapped("waits 2.5 s, so", 9), ["waits", "2.5 s, so"]);
        assert_eq!(shortened("abcdef", 4), "abc…");
        let mut buffer = Buffer::empty(Rect::new(0, 0, 9, 1));
        assert_eq!(
            Pane::new(&mut buffer, Rect::new(0, 0, 9, 1)).put_wrapped(
                0,
                0,
                1,
                "one two three",
                Style::new()
            ),
            1
        );
        assert_eq!((0..9).map(|x| buffer[(x, 0)].symbol()).collect::<String>(), "one …    ");
    }

    #[test]
    fn shortened_names_stay_distinct() {
        assert_eq!(shorten_distinct(&["orders-0", "payments-0"], 8), ["orders-0", "payment…"]);
        assert_eq!(
            shorten_distinct(&["warehouse-eu-1", "warehouse-eu-2"], 9),
            ["ware…eu-1", "ware…eu-2"]
        );
        let long = ["invoices-2024-archive-eu", "invoices-2025-archive-eu"];
        assert_eq!(shorten_distinct(&long, 10), ["…4-archiv…", "…5-archiv…"]);
        for max_width in 0..30 {
            let short = shorten_distinct(&long, max_width);
            assert!(short.iter().all(|name| width(name) <= max_width), "{short:?}");
            assert!(max_width < 3 || short.first() != short.last(), "{short:?}");
        }
        assert!(shorten_distinct(&[], 5).is_empty());
    }

    #[test]
    fn wide_glyph_does_not_break_row() {
        let mut buffer = Buffer::empty(Rect::new(0, 0, 7, 1));
        Pane::new(&mut buffer, Rect::new(0, 0, 6, 1)).put(0, 0, "日a\u{301}b本", Style::new());
        assert_eq!((0..7).map(|x| buffer[(x, 0)].symbol()).collect::<String>(), "日 a?b  ");
        assert_eq!([shortened("日本語", 5), short_name("日本語日本", 7)], ["日本…", "日…本"]);
    }
}
