//! Draws one moment of a figure as an SVG file, or as text for a terminal.

use ratatui_core::buffer::{Buffer, Cell};
use ratatui_core::layout::Rect;
use tribunal_core::trace::internal::Verb;
use tribunal_screen::flow::FlowOptions;
use tribunal_screen::panes::{canvas::Pane, flow};

use super::view::GAP;
use super::{Declaration, FigureRun, FigureSpec};
use crate::page::PageError;
use crate::page::run::ScenarioSources;
use crate::scene::animation::still;
use crate::scene::drawing::{Drawing, Pen};
use crate::scene::font::Font;

const WIDTH: i64 = 880;
const LINE: i64 = 26;
const ROWS: u16 = 22;

/// Writes wrapped text below `y`, and returns the position after it.
fn write(page: &mut Drawing, (x, mut y): (i64, i64), width: i64, class: &str, text: &str) -> i64 {
    let font = Font::bold(17);
    for line in font.wrap(text, width).iter().filter(|line| !line.is_empty()) {
        y += LINE;
        page.text(Pen::left((x + 4, y - 8), font), class, line);
    }
    y
}

impl FigureRun {
    /// Returns an SVG file of the question's moment, or of the result.
    #[must_use]
    pub fn svg(&self, caption: &str, shows_result: bool) -> String {
        let mut page = Drawing::default();
        let mut bottom = write(&mut page, (0, 0), WIDTH, "plain", caption);
        let (mut x, mut top) = (WIDTH, 0);
        let drawings = self.draw(if shows_result { usize::MAX } else { 0 }, WIDTH);
        for (side, (drawing, text)) in self.sides.iter().zip(drawings) {
            let (width, height) = drawing.size;
            if x + width > WIDTH {
                (x, top) = (0, bottom + 10);
            }
            let y = write(&mut page, (x, top), width, "dim", &side.name);
            let group = format!("<g transform=\"translate({x} {y})\">{}</g>\n", drawing.svg());
            page.add(crate::scene::drawing::Layer::Record, group);
            let class = match text.chars().next() {
                Some('✓') => "good",
                Some('✗') => "bad",
                _ => "plain",
            };
            bottom = bottom.max(write(&mut page, (x, y + height), width, class, &text));
            x += width + GAP;
        }
        page.size = (WIDTH, bottom);
        still(caption, &page)
    }

    /// Returns the frame of each outcome as Markdown, with the command that opens its walkthrough.
    fn frames(&self, shows_result: bool, columns: u16) -> String {
        let options =
            FlowOptions { columns: columns.into(), rows: ROWS.into(), ..FlowOptions::default() };
        let mut text = String::new();
        for (side, step) in self.row(if shows_result { usize::MAX } else { 0 }) {
            let area = Rect::new(0, 0, columns, ROWS);
            let mut buffer = Buffer::empty(area);
            let (diagram, _) = side.diagram(&self.spec, step, &options);
            flow::draw(&diagram.frame(&options), None, &mut Pane::new(&mut buffer, area));
            text += &format!("{}\n\n```text\n", side.name);
            // The last row has only the time or the legend.
            for row in buffer.content.chunks(columns.into()).take(usize::from(ROWS) - 1) {
                let line: String = row.iter().map(Cell::symbol).collect();
                text.extend(
                    Some(line.trim_end()).filter(|it| !it.is_empty()).map(|it| format!("{it}\n")),
                );
            }
            let result = if shows_result { side.result.as_str() } else { "" };
            let command = side.run.command(Verb::Watch).option("at", side.question.0);
            text += &format!(
                "```\n\n{result}\n\nTo step through this run:\n\n```text\n{command:#}\n```\n\n"
            );
        }
        text
    }
}

impl Declaration<'_> {
    /// Runs the figure with the value that its caption describes.
    pub fn run(&self, sources: &ScenarioSources) -> Result<FigureRun, PageError> {
        FigureRun::new(&FigureSpec::read(self.toml)?, None, sources)
    }

    /// Returns the Markdown that stands for the figure in a terminal.
    pub(crate) fn for_terminal(&self, columns: usize) -> String {
        let Self { caption, question, .. } = self;
        let run = match self.run(&ScenarioSources::new()) {
            Ok(run) => run,
            Err(error) => {
                return format!("{caption} (The figure cannot be drawn: {})\n", error.message);
            }
        };
        let columns = u16::try_from(columns.clamp(40, 78)).unwrap_or(78);
        let mut text = format!("{caption}\n\n{}", run.frames(question.is_empty(), columns));
        if !question.is_empty() {
            let choices =
                Vec::from_iter(run.choices().into_iter().map(|(choice, _)| choice)).join(" / ");
            let result = run.results().pop().unwrap_or_default();
            text += &format!(
                "{question} ({choices})\n\n<details><summary>Answer</summary>\n\n{result}\n\n</details>\n"
            );
        }
        text
    }
}
