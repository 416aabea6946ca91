//! Exports a buffer as an SVG image made of background rectangles and text. Lines and blocks are drawn as shapes so that no gaps
//! appear between cells.

use std::fmt::Write;

use ratatui_core::buffer::{Buffer, Cell};
use ratatui_core::style::{Color, Modifier};

const WIDTH: u32 = 9;
const HEIGHT: u32 = 19;
/// The font size. In DejaVu Sans Mono and Menlo, the character width is 0.602 times the font size, so at this size a character is
/// `WIDTH` units wide. The grid therefore stays aligned even in viewers that ignore `textLength`.
const FONT_SIZE: &str = "14.95";
const MARGIN: u32 = 12;
const GROUND: &str = "#10151b";
const INK: &str = "#d5dce4";

#[must_use]
pub fn svg(buffer: &Buffer) -> String {
    let mut out = begin(buffer);
    super::rows(buffer).enumerate().for_each(|(line, cells)| out.push_str(&row(cells, line)));
    out + "</svg>\n"
}

/// Returns the SVG header and background for an image of the buffer's size.
pub(super) fn begin(buffer: &Buffer) -> String {
    let (columns, lines) = (u32::from(buffer.area.width), u32::from(buffer.area.height));
    let (width, height) = (columns * WIDTH + 2 * MARGIN, lines * HEIGHT + 2 * MARGIN);
    format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"0 0 {width} {height}\" width=\"{width}\" height=\"{height}\" \
         font-family=\"'DejaVu Sans Mono','Menlo','Consolas',monospace\" font-size=\"{FONT_SIZE}\" xml:space=\"preserve\" \
         style=\"white-space:pre\">\n\
         <rect width=\"{width}\" height=\"{height}\" rx=\"8\" fill=\"{GROUND}\"/>\n"
    )
}

/// Returns the SVG elements for the row at index `line`.
pub(super) fn row(cells: &[Cell], line: usize) -> String {
    let y = MARGIN + u32::try_from(line).unwrap_or(0) * HEIGHT;
    let mut out = String::new();
    grounds(&mut out, cells, y);
    glyphs(&mut out, cells, y);
    out
}

fn grounds(out: &mut String, row: &[Cell], y: u32) {
    let mut x = MARGIN;
    for run in row.chunk_by(|left, right| colours(left).1 == colours(right).1) {
        let span = u32::try_from(run.len()).unwrap_or(0) * WIDTH;
        if let Some(ground) = run.first().and_then(|cell| colours(cell).1) {
            let _ = writeln!(out, "<rect x=\"{x}\" y=\"{y}\" width=\"{span}\" height=\"{HEIGHT}\" fill=\"{ground}\"/>");
        }
        x += span;
    }
}

/// Writes a row as one text element with real spaces, so that search tools, screen readers and viewers see separate words. Each
/// style change or gap starts a new span with an explicit position and length, which keeps the grid aligned in any font.
fn glyphs(out: &mut String, row: &[Cell], y: u32) {
    let mut text = String::new();
    let mut x = MARGIN;
    let mut part: Option<StyledText> = None;
    for cell in row {
        let (ink, _) = colours(cell);
        let symbol = cell.symbol();
        let shape = shape(symbol, x, y, &ink);
        let is_blank = symbol == " " || shape.is_some();
        shape.into_iter().for_each(|shape| out.push_str(&shape));
        let fits =
            part.as_ref().is_some_and(|part| is_blank || (part.blanks < 2 && part.ink == ink && part.modifier == cell.modifier));
        if !fits && !is_blank {
            part.replace(StyledText { x, ink, modifier: cell.modifier, letters: String::new(), columns: 0, blanks: 0 })
                .into_iter()
                .for_each(|part| part.write(&mut text, " "));
        }
        if let Some(part) = &mut part {
            part.add(if is_blank { " " } else { symbol });
        }
        x += WIDTH;
    }
    part.into_iter().for_each(|part| part.write(&mut text, ""));
    if !text.is_empty() {
        let _ = writeln!(out, "<text y=\"{}\">{text}</text>", y + 14);
    }
}

/// A span of characters in one style, with no consecutive spaces.
struct StyledText {
    x: u32,
    ink: String,
    modifier: Modifier,
    letters: String,
    /// The number of columns up to the last non-space character.
    columns: u32,
    /// The number of spaces since the last non-space character.
    blanks: u32,
}

impl StyledText {
    fn add(&mut self, symbol: &str) {
        if symbol == " " {
            self.blanks += 1;
            return;
        }
        for _ in 0..self.blanks {
            self.letters.push(' ');
        }
        self.columns += self.blanks + 1;
        self.blanks = 0;
        self.letters.push_str(&tribunal_console::markup::content(symbol));
    }

    /// Writes this span of text as SVG, and appends `gap` if the span is followed by a space.
    fn write(&self, text: &mut String, gap: &str) {
        let gap = if self.blanks > 0 { gap } else { "" };
        let mut style = String::new();
        for (modifier, attribute) in [
            (Modifier::BOLD, " font-weight=\"bold\""),
            (Modifier::CROSSED_OUT, " text-decoration=\"line-through\""),
            (Modifier::UNDERLINED, " text-decoration=\"underline\""),
            (Modifier::DIM, " opacity=\"0.6\""),
        ] {
            if self.modifier.contains(modifier) {
                style.push_str(attribute);
            }
        }
        let length = (self.columns + u32::from(!gap.is_empty())) * WIDTH;
        let Self { x, ink, letters, .. } = self;
        let _ = write!(text, "<tspan x=\"{x}\" textLength=\"{length}\" fill=\"{ink}\"{style}>{letters}{gap}</tspan>");
    }
}

/// Draws a line or block character as shapes that reach the edges of its cell.
fn shape(symbol: &str, x: u32, y: u32, ink: &str) -> Option<String> {
    let (middle, centre, right, bottom) = (y + HEIGHT / 2, x + WIDTH / 2, x + WIDTH, y + HEIGHT);
    let rect = |x: u32, y: u32, to_x: u32, to_y: u32| {
        format!("<rect x=\"{x}\" y=\"{y}\" width=\"{}\" height=\"{}\" fill=\"{ink}\"/>\n", to_x - x, to_y - y)
    };
    let level = |from: u32, to: u32| rect(from, middle, to, middle + 1);
    let upright = |from: u32, to: u32| rect(centre, from, centre + 1, to);
    // Draws a quarter circle from the middle of the top or bottom edge to the middle of the left or right edge.
    let bend = |edge_y: u32, edge_x: u32| {
        let path = format!("M{centre}.5 {edge_y}Q{centre}.5 {middle}.5 {edge_x} {middle}.5");
        format!("<path d=\"{path}\" fill=\"none\" stroke=\"{ink}\"/>\n")
    };
    let shapes = match symbol {
        "─" => level(x, right),
        "━" => rect(x, middle - 1, right, middle + 2),
        "╌" => level(x + 1, x + 4) + &level(x + 6, right),
        "│" => upright(y, bottom),
        "▏" => rect(x, y, x + 2, bottom),
        "┃" => rect(centre - 1, y, centre + 1, bottom),
        "┬" => level(x, right) + &upright(middle, bottom),
        "║" => rect(centre - 2, y, centre - 1, bottom) + &rect(centre + 1, y, centre + 2, bottom),
        "╣" => {
            rect(centre - 2, y, centre - 1, bottom)
                + &rect(centre + 1, y, centre + 2, bottom)
                + &rect(x, middle, centre - 2, middle + 1)
        }
        "┤" => upright(y, bottom) + &level(x, centre),
        "├" => upright(y, bottom) + &level(centre, right),
        "┼" => upright(y, bottom) + &level(x, right),
        "└" => upright(y, middle) + &level(centre, right),
        "┌" => upright(middle, bottom) + &level(centre, right),
        "┐" => upright(middle, bottom) + &level(x, centre),
        "┘" => upright(y, middle) + &level(x, centre),
        "┊" => upright(y + 1, y + 4) + &upright(y + 7, y + 10) + &upright(y + 13, y + 16),
        "╭" => bend(bottom, right),
        "╮" => bend(bottom, x),
        "╰" => bend(y, right),
        "╯" => bend(y, x),
        "█" => rect(x, y, right, bottom),
        "▆" => rect(x, y + (bottom - y) / 4, right, bottom),
        _ => return None,
    };
    Some(shapes)
}

/// Returns a cell's foreground color, and its background color if that differs from the image background.
fn colours(cell: &Cell) -> (String, Option<String>) {
    let (ink, ground) = (hex(cell.fg), hex(cell.bg));
    if cell.modifier.contains(Modifier::REVERSED) {
        return (ground.unwrap_or_else(|| GROUND.to_owned()), Some(ink.unwrap_or_else(|| INK.to_owned())));
    }
    (ink.unwrap_or_else(|| INK.to_owned()), ground.filter(|ground| ground != GROUND))
}

fn hex(colour: Color) -> Option<String> {
    let (red, green, blue) = match colour {
        Color::Rgb(red, green, blue) => (red, green, blue),
        Color::Black => (0, 0, 0),
        Color::Red | Color::LightRed => (0xE8, 0x70, 0x2A),
        Color::Green | Color::LightGreen => (0x2B, 0xB7, 0x8E),
        Color::Yellow => (0xE6, 0x9F, 0),
        Color::LightYellow => (0xF0, 0xE4, 0x42),
        Color::Blue | Color::LightBlue | Color::Cyan | Color::LightCyan => (0x56, 0xB4, 0xE9),
        Color::Magenta | Color::LightMagenta => (0xCC, 0x79, 0xA7),
        Color::Gray | Color::White => (0xD5, 0xDC, 0xE4),
        Color::DarkGray => (0x8A, 0x96, 0xA3),
        Color::Indexed(index) => indexed(index),
        Color::Reset => return None,
    };
    Some(format!("#{red:02x}{green:02x}{blue:02x}"))
}

/// Returns the RGB value of a color in the xterm 256-color palette.
fn indexed(index: u8) -> (u8, u8, u8) {
    match index {
        0..=15 => (0xD5, 0xDC, 0xE4),
        16..=231 => {
            let level = |value: u8| if value == 0 { 0 } else { 55 + 40 * value };
            let index = index - 16;
            (level(index / 36), level(index / 6 % 6), level(index % 6))
        }
        232..=255 => {
            let grey = 8 + 10 * (index - 232);
            (grey, grey, grey)
        }
    }
}
