//! Renders Markdown as plain text that is 80 columns wide. Paragraphs are wrapped, tables are
//! aligned and markup is removed.
//!
//! Code blocks and inline code are never wrapped, so that commands can be copied.

use pulldown_cmark::{Event, HeadingLevel, Options, Parser, Tag, TagEnd};
use tribunal_console::internal::wrap_words;
use unicode_width::UnicodeWidthStr as _;

pub const WIDTH: usize = 80;
/// The separator between two table columns.
const GAP: &str = "  ";
/// A placeholder for a non-breaking space.
const FIXED_SPACE: &str = "\u{a0}";
const HIDDEN_ANSWER: &str =
    "(To see the answer, run `tribunal book` for this page with --answers.)";

/// Renders a page as plain text, without the answers to its questions.
pub fn plain(page: &str) -> String {
    plain_within(page, WIDTH)
}

/// Like [`plain`], but wraps the text at `columns` columns. Code blocks are not wrapped.
pub fn plain_within(page: &str, columns: usize) -> String {
    render(page, PlainText { columns, ..PlainText::default() })
}

/// Like [`plain`], but includes the answers.
pub fn plain_with_answers(page: &str) -> String {
    render(page, PlainText { columns: WIDTH, shows_answers: true, ..PlainText::default() })
}

fn render(page: &str, mut text: PlainText) -> String {
    let page = &crate::chapter::replace_figures(page, |figure| figure.for_terminal(text.columns));
    for (event, range) in Parser::new_ext(page, Options::ENABLE_TABLES).into_offset_iter() {
        text.add(event, page.get(range).unwrap_or_default());
    }
    format!("{}\n", text.output.trim_end_matches('\n'))
}

#[derive(Debug, Default)]
struct PlainText {
    columns: usize,
    output: String,
    shows_answers: bool,
    /// The position in `output` at which each open hidden section starts.
    folds: Vec<usize>,
    /// The text of the current paragraph, heading or table cell.
    inline: String,
    /// The text that follows each open link.
    addresses: Vec<String>,
    /// The prefix of the next line and of all later lines, for each enclosing list item or block
    /// quote.
    prefixes: Vec<(String, String)>,
    table: Vec<Vec<String>>,
}

impl PlainText {
    /// Processes an event. `source` is the Markdown of the element that the event belongs to.
    fn add(&mut self, event: Event<'_>, source: &str) {
        match event {
            Event::Text(text) => self.inline += &text,
            Event::Code(code) => self.inline += &format!("`{}`", code.replace(' ', FIXED_SPACE)),
            Event::SoftBreak | Event::HardBreak => self.inline.push(' '),
            // The glossary uses emphasis to separate field names from descriptions.
            Event::Start(Tag::Emphasis) | Event::End(TagEnd::Emphasis) => self.inline.push('*'),
            Event::Start(Tag::Link { dest_url, .. }) => self.addresses.push(address_of(&dest_url)),
            Event::End(TagEnd::Link) => self.inline.extend(self.addresses.pop()),
            // The description of a picture follows as its caption.
            Event::Start(Tag::Image { dest_url, .. }) => {
                let fits = |frame: &&str| frame.lines().all(|line| line.width() <= self.columns);
                if let Some(frame) = tribunal_book::frame(&dest_url).filter(fits) {
                    self.end_paragraph();
                    self.output += frame;
                }
            }
            Event::Start(Tag::CodeBlock(_) | Tag::List(_)) => self.end_paragraph(),
            Event::Start(Tag::Item) => {
                let marker = source.split_whitespace().next().unwrap_or_default();
                self.prefixes.push((format!("{marker} "), " ".repeat(marker.len() + 1)));
            }
            Event::Start(Tag::BlockQuote(_)) => {
                self.prefixes.push(("> ".to_owned(), "> ".to_owned()));
            }
            Event::End(TagEnd::Item | TagEnd::BlockQuote(_)) => {
                self.end_paragraph();
                self.prefixes.pop();
            }
            Event::End(TagEnd::List(_)) if !self.prefixes.is_empty() => {}
            Event::End(TagEnd::Paragraph | TagEnd::List(_)) => self.end_block(),
            Event::End(TagEnd::CodeBlock) => {
                let indent: String =
                    self.prefixes.iter().map(|(_, later)| later.as_str()).collect();
                self.output.extend(
                    std::mem::take(&mut self.inline)
                        .lines()
                        .map(|line| format!("{indent}{line}\n")),
                );
                self.end_block();
            }
            Event::End(TagEnd::Heading(level)) => {
                self.end_heading(if level == HeadingLevel::H1 { "=" } else { "-" });
            }
            Event::Start(Tag::TableHead | Tag::TableRow) => self.table.push(Vec::new()),
            Event::End(TagEnd::TableCell) => {
                self.table
                    .last_mut()
                    .into_iter()
                    .for_each(|row| row.push(std::mem::take(&mut self.inline)));
            }
            Event::End(TagEnd::Table) => {
                self.output.extend(
                    table(&std::mem::take(&mut self.table), self.columns)
                        .iter()
                        .map(|line| format!("{line}\n")),
                );
                self.end_block();
            }
            Event::Html(line) => self.add_html(line.trim_end()),
            _ => {}
        }
    }

    /// Processes a line of HTML, which the book uses for comments, answers and folded sections.
    fn add_html(&mut self, line: &str) {
        if let Some(summary) = line.strip_prefix("<details><summary>") {
            let summary = summary.trim_end_matches("</summary>");
            self.inline += &match (self.shows_answers, summary.starts_with("Answer")) {
                (true, _) => format!("{summary}:"),
                (false, true) => HIDDEN_ANSWER.to_owned(),
                (false, false) => format!("▸ {summary} (add --unfold)"),
            };
            self.end_block();
            self.folds.extend((!self.shows_answers).then_some(self.output.len()));
        } else if let Some(start) = self.folds.pop_if(|_| line == "</details>") {
            self.output.truncate(start);
        }
    }

    fn end_heading(&mut self, underline: &str) {
        let title = std::mem::take(&mut self.inline).replace(FIXED_SPACE, " ");
        self.output += &format!("{title}\n{}\n\n", underline.repeat(title.width()));
    }

    fn end_paragraph(&mut self) {
        if !self.inline.is_empty() {
            let first: String = self
                .prefixes
                .iter_mut()
                .map(|(next, later)| std::mem::replace(next, later.clone()))
                .collect();
            let later: String = self.prefixes.iter().map(|(_, later)| later.as_str()).collect();
            self.output.extend(
                wrapped(&std::mem::take(&mut self.inline), &first, &later, self.columns)
                    .iter()
                    .map(|line| format!("{line}\n")),
            );
        }
    }

    /// Finishes the current paragraph and ensures that a blank line follows.
    fn end_block(&mut self) {
        self.end_paragraph();
        if !self.output.ends_with("\n\n") {
            self.output.push('\n');
        }
    }
}

/// Formats a link target in a form that is useful in a terminal.
fn address_of(target: &str) -> String {
    let file = target.split('#').next().unwrap_or_default();
    match file.strip_suffix(".md") {
        _ if target.starts_with("https://") => format!(" ({target})"),
        Some(page) => tribunal_book::page(page.trim_start_matches("../"))
            .or_else(|| tribunal_book::page(tribunal_book::short_name(page)))
            .map_or_else(String::new, |(name, _)| {
                format!(" ({})", tribunal_book::short_name(name))
            }),
        None => String::new(),
    }
}

/// Wraps `text` at spaces into lines of at most `columns` columns. A word that exceeds the width is
/// placed on a separate line.
#[must_use]
pub fn wrapped(text: &str, first: &str, others: &str, columns: usize) -> Vec<String> {
    let words: Vec<_> = text.split_ascii_whitespace().collect();
    let widths = [columns.saturating_sub(first.width()), columns.saturating_sub(others.width())];
    let mut lines = wrap_words(&words, &widths, str::width);
    for (index, line) in lines.iter_mut().enumerate() {
        let prefix = if index == 0 { first } else { others };
        *line = format!("{prefix}{line}").replace(FIXED_SPACE, " ");
    }
    lines
}

/// Renders a table. A table that is too wide is rendered as a list, with each cell on a separate
/// line and labeled with its column header.
fn table(rows: &[Vec<String>], columns: usize) -> Vec<String> {
    let Some((head, rows)) = rows.split_first() else { return Vec::new() };
    let widest = |column: usize| {
        let cells = std::iter::once(head).chain(rows).filter_map(|row| row.get(column));
        cells.map(|cell| cell.width()).max().unwrap_or(0)
    };
    let widths: Vec<usize> = (0..head.len()).map(widest).collect();
    if widths.iter().sum::<usize>() + GAP.len() * widths.len().saturating_sub(1) > columns {
        return rows.iter().flat_map(|row| row_as_list(head, row, columns)).collect();
    }
    let aligned = |row: &Vec<String>| {
        let cells = row
            .iter()
            .zip(&widths)
            .map(|(cell, width)| format!("{cell}{}", " ".repeat(width - cell.width())));
        cells.collect::<Vec<_>>().join(GAP).trim_end().replace(FIXED_SPACE, " ")
    };
    let rule: Vec<String> = widths.iter().map(|width| "-".repeat(*width)).collect();
    let has_head = head.iter().any(|cell| !cell.is_empty());
    let head = has_head.then(|| [aligned(head), rule.join(GAP)]).into_iter().flatten();
    head.chain(rows.iter().map(aligned)).collect()
}

/// Renders one row of a wide table as a list item.
fn row_as_list(head: &[String], row: &[String], columns: usize) -> Vec<String> {
    let mut lines = Vec::new();
    for (column, (head, cell)) in
        head.iter().zip(row).enumerate().filter(|(_, (_, cell))| !cell.is_empty())
    {
        let text = if head.is_empty() { cell.clone() } else { format!("{head}: {cell}") };
        let (first, others) = if column == 0 { ("* ", "  ") } else { ("    ", "      ") };
        lines.extend(wrapped(&text, first, others, columns));
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn wraps_blocks_and_strips_markup() {
        let words = "word ".repeat(20);
        let page = format!(
            "# A *title*\n\n**Bold**, 2 * 3 and `a  b`.\n{words}\n\n1. {words}\n2. two\n\n\
             > {words}\n"
        );
        let word = |count: usize| vec!["word"; count].join(" ");
        let expected = format!(
            "A *title*\n=========\n\nBold, 2 * 3 and `a  b`. {}\n{}\n\n1. {}\n   {}\n2. two\n\n\
             > {}\n> {}\n",
            word(11),
            word(9),
            word(15),
            word(5),
            word(15),
            word(5),
        );
        assert_eq!(plain(&page), expected);
    }

    #[test]
    fn keeps_code_and_drops_comments() {
        let long = format!("tribunal run {}", "x ".repeat(60));
        let page = format!(
            "<!-- shows x -->\n```text\n  {long}\n\n\n```\n<details><summary>Answers</summary>\n\n\
             `{long}`\n\n</details>\n"
        );
        assert_eq!(plain(&page), format!("  {long}\n\n\n{HIDDEN_ANSWER}\n"));
        assert_eq!(plain_with_answers(&page), format!("  {long}\n\n\nAnswers:\n\n`{long}`\n"));
    }

    #[test]
    fn link_shows_page_name_or_url() {
        assert_eq!(
            plain(
                "See [chapter 6](06-acknowledgments.md#why), [it](https://a.b) and \
                 [R1](museum/r1-truncate-hw.md)."
            ),
            "\
            See chapter 6 (06-acknowledgments), it (https://a.b) and R1 (r1-truncate-hw).\n"
        );
        assert_eq!(
            plain("[the museum](museum/README.md) and [x](../../scenarios/y.toml), a[0]"),
            "the museum (museum) and x, a[0]\n"
        );
    }

    #[test]
    fn aligns_table_or_falls_back_to_list() {
        assert_eq!(
            plain("| a | long |\n|---|---|\n| `x \\| y` | 1 |\n"),
            "a        long\n-------  ----\n`x | y`  1\n"
        );
        let wide = "word ".repeat(18);
        let word = |count: usize| vec!["word"; count].join(" ");
        let row_as_list = plain(&format!("| name | |\n|---|---|\n| x | {wide} |\n| y | |\n"));
        assert_eq!(
            row_as_list,
            format!("* name: x\n    {}\n      {}\n* name: y\n", word(15), word(3))
        );
    }
}
