//! Renders the code blocks of a book page. A terminal UI frame becomes a color image, code is
//! highlighted, and long code is collapsed after its first lines.

use std::fmt::Write;

use ratatui_core::layout::Size;
use tribunal_console::markup;
use tribunal_screen::export::Format;
use tribunal_screen::screen::theme::Appearance;
use tribunal_screen::screen::{Model, snapshot};

use super::highlight;
use crate::page::link::FrameLink;
use crate::page::run;

/// The number of lines that stay visible in a collapsed code block.
const COLLAPSED_LINES: usize = 5;
/// The maximum number of lines in a code block that is not collapsed. Collapsing a shorter block
/// would save no space.
const UNCOLLAPSED_LINES_MAX: usize = 10;

/// Renders a fenced code block as HTML. If the block shows a terminal UI frame, `frame` is the link
/// that reproduces the frame. A long listing is collapsed only if `may_fold` is set.
pub(super) fn block(
    language: &str,
    text: &str,
    frame: Option<&FrameLink>,
    may_fold: bool,
) -> String {
    if let Some(picture) = frame.and_then(|link| render_frame(link, text)) {
        return picture;
    }
    let class = if language.is_empty() {
        String::new()
    } else {
        format!(" class=\"language-{}\"", markup::attribute(language))
    };
    let html = highlight::html(language, text);
    let lines: Vec<&str> = html.split_inclusive('\n').collect();
    if !may_fold || !matches!(language, "rust" | "toml") || lines.len() <= UNCOLLAPSED_LINES_MAX {
        return format!("<pre tabindex=\"0\"><code{class}>{html}</code></pre>\n");
    }
    // The visible part of a collapsed code block should not end with a blank line.
    let visible = (1..=COLLAPSED_LINES)
        .rev()
        .find(|count| lines.get(count - 1).is_some_and(|line| !line.trim().is_empty()))
        .unwrap_or(COLLAPSED_LINES);
    let (visible, rest) = lines.split_at(visible);
    let mut folded = format!(
        "<pre class=\"folded\" tabindex=\"0\"><code{class}>{}</code></pre>\n",
        visible.concat()
    );
    let _ = write!(
        folded,
        "<details class=\"rest\"><summary>{} more lines</summary>\n\
         <pre tabindex=\"0\"><code{class}>{}</code></pre>\n</details>\n",
        rest.len(),
        rest.concat(),
    );
    folded
}

/// Renders a terminal UI frame in color. Returns `None` if the link no longer produces the frame
/// that the page shows.
fn render_frame(link: &FrameLink, text: &str) -> Option<String> {
    let lines = u16::try_from(text.lines().count()).ok()?;
    let model = run::open(link, &mut run::ScenarioSources::new()).ok()?;
    let print = |format, appearance| snapshot(&model, Size::new(80, lines), format, appearance);
    if !is_same(&print(Format::Text, Appearance::default()), text) {
        return None;
    }
    let svg = print(Format::Svg, Appearance::default());
    // The image scales to the width of a phone. The label serves as alternative text.
    let svg = svg.replacen(
        "<svg ",
        &format!("<svg role=\"img\" aria-label=\"{}\" ", alt_text(link, &model)),
        1,
    );
    Some(format!("<figure class=\"frame\">\n{svg}</figure>\n"))
}

/// Returns whether two frames are equal, ignoring trailing whitespace.
fn is_same(a: &str, b: &str) -> bool {
    a.lines().map(str::trim_end).eq(b.lines().map(str::trim_end))
}

fn alt_text(link: &FrameLink, model: &Model) -> String {
    markup::attribute(&format!("Screenshot of tribunal watch {} at {}", link.story, model.now()))
}
