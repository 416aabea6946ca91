//! Renders the code blocks of a book page. A terminal UI frame becomes a color image, code is highlighted, and long code is
//! collapsed after its first lines.

use std::fmt::Write;

use ratatui_core::layout::Size;
use tribunal_console::markup;
use tribunal_screen::export::Format;
use tribunal_screen::screen::theme::Look;
use tribunal_screen::screen::{Model, snapshot};

use super::highlight;
use crate::page::link::FrameLink;
use crate::page::run;

/// The number of lines that stay visible in a collapsed code block.
const SEEN: usize = 5;
/// The maximum number of lines in a code block that is not collapsed. Collapsing a shorter block would save no space.
const WHOLE: usize = 10;

/// Renders a fenced code block as HTML. If the block shows a terminal UI frame, `frame` is the link that reproduces the frame. A long
/// listing is collapsed only if `may_fold` is set.
pub(super) fn block(language: &str, text: &str, frame: Option<&FrameLink>, may_fold: bool) -> String {
    if let Some(picture) = frame.and_then(|link| picture(link, text)) {
        return picture;
    }
    let class = if language.is_empty() { String::new() } else { format!(" class=\"language-{}\"", markup::attribute(language)) };
    let html = highlight::html(language, text);
    let lines: Vec<&str> = html.split_inclusive('\n').collect();
    if !may_fold || !matches!(language, "rust" | "toml") || lines.len() <= WHOLE {
        return format!("<pre><code{class}>{html}</code></pre>\n");
    }
    // The visible part of a collapsed code block should not end with a blank line.
    let seen = (1..=SEEN).rev().find(|count| lines.get(count - 1).is_some_and(|line| !line.trim().is_empty())).unwrap_or(SEEN);
    let (seen, rest) = lines.split_at(seen);
    let mut folded = format!("<pre class=\"folded\"><code{class}>{}</code></pre>\n", seen.concat());
    let _ = write!(
        folded,
        "<details class=\"rest\"><summary>{} more lines</summary>\n<pre><code{class}>{}</code></pre>\n</details>\n",
        rest.len(),
        rest.concat(),
    );
    folded
}

/// Renders a terminal UI frame in color. Returns `None` if the link no longer produces the frame that the page shows.
fn picture(link: &FrameLink, text: &str) -> Option<String> {
    let lines = u16::try_from(text.lines().count()).ok()?;
    let model = run::open(link, &mut run::Texts::new()).ok()?;
    let print = |format, look| snapshot(&model, Size::new(80, lines), format, look);
    if !is_same(&print(Format::Text, Look::default()), text) {
        return None;
    }
    let svg = print(Format::Svg, Look::default());
    // The image scales to the width of a phone. The label serves as alternative text.
    let svg = svg.replacen("<svg ", &format!("<svg role=\"img\" aria-label=\"{}\" ", described(link, &model)), 1);
    Some(format!("<figure class=\"frame\">\n{svg}</figure>\n"))
}

/// Returns whether two frames are equal, ignoring trailing whitespace.
fn is_same(one: &str, other: &str) -> bool {
    one.lines().map(str::trim_end).eq(other.lines().map(str::trim_end))
}

fn described(link: &FrameLink, model: &Model) -> String {
    markup::attribute(&format!("Screenshot of tribunal watch {} at {}", link.story, model.now()))
}
