//! Renders Markdown as plain text that is 80 columns wide. Paragraphs are wrapped, tables are aligned and markup is removed.
//!
//! Only the syntax that the book uses is supported: headings, paragraphs, lists, block quotes, tables, fenced code blocks, links,
//! emphasis and collapsed answers (`<details>`). Code blocks and inline code are never wrapped, so that commands can be copied.

use unicode_width::UnicodeWidthStr as _;

const WIDTH: usize = 80;
/// The separator between two table columns.
const GAP: &str = "  ";
/// A placeholder for a non-breaking space.
const FIXED_SPACE: char = '\u{a0}';

/// Renders a page as plain text. The answers to the page's questions are moved to the end, because a terminal cannot collapse them.
pub(super) fn plain(page: &str) -> String {
    let (mut body, mut answers) = (String::new(), String::new());
    let mut is_answer = false;
    for line in page.lines() {
        if line.starts_with("<details>") {
            is_answer = true;
            body += "(The answers are at the end of this page.)\n";
        }
        let part = if is_answer { &mut answers } else { &mut body };
        *part += &format!("{line}\n");
        is_answer &= line != "</details>";
    }
    if !answers.is_empty() {
        body += &format!("\n{answers}");
    }
    unfolded(&body)
}

fn unfolded(page: &str) -> String {
    let mut text = Text::default();
    let mut fence = None;
    for line in page.lines() {
        let start = line.trim_start();
        let is_fence = start.starts_with("```");
        if is_fence || fence.is_some() {
            text.end_block();
            match fence {
                None => fence = Some(()),
                Some(()) if is_fence => fence = None,
                Some(()) => text.done += &format!("{line}\n"),
            }
        } else {
            text.markdown(line);
        }
    }
    text.end_block();
    text.done
}

#[derive(Debug, Default)]
struct Text {
    done: String,
    /// The current paragraph, block quote or list item.
    paragraph: WrappedParagraph,
    /// The rows of the current table.
    table: Vec<Vec<String>>,
}

#[derive(Debug, Default)]
struct WrappedParagraph {
    /// The prefix of the first line, such as `- `.
    first: String,
    /// The prefix of every line after the first.
    others: String,
    words: String,
}

impl Text {
    /// Appends a line. Consecutive blank lines are merged into one.
    fn line(&mut self, line: &str) {
        if !line.is_empty() || !(self.done.is_empty() || self.done.ends_with("\n\n")) {
            self.done += line;
            self.done.push('\n');
        }
    }

    /// Processes a line that is outside a fenced code block.
    fn markdown(&mut self, line: &str) {
        let start = line.trim_start();
        let indent = " ".repeat(line.len() - start.len());
        if start.starts_with("<!--") || start == "</details>" {
            self.end_block();
        } else if let Some((alternative, _)) = start.strip_prefix("![").and_then(|image| image.split_once("](")) {
            self.end_block();
            self.line(&format!("[image: {alternative}]"));
        } else if start.is_empty() {
            self.end_block();
            self.line("");
        } else if let Some(row) = start.strip_prefix('|') {
            self.table.push(cells(row));
        } else if let Some(summary) = start.strip_prefix("<details><summary>") {
            self.heading(summary.trim_end_matches("</summary>"), "-");
        } else if let Some(title) = start.strip_prefix("# ") {
            self.heading(title, "=");
        } else if start.starts_with("##") {
            self.heading(start.trim_start_matches('#').trim_start(), "-");
        } else if let Some(quote) = start.strip_prefix('>') {
            self.begin("> ", "> ");
            self.continue_with(quote);
        } else if let Some(mark) = mark_of_item(start) {
            self.end_block();
            self.begin(&format!("{indent}{mark}"), &format!("{indent}{}", " ".repeat(mark.len())));
            self.continue_with(start.get(mark.len()..).unwrap_or_default());
        } else {
            self.begin(&indent, &indent);
            self.continue_with(start);
        }
    }

    fn heading(&mut self, title: &str, underline: &str) {
        self.end_block();
        let title = without_marks(title).replace(FIXED_SPACE, " ");
        self.line(&title);
        self.line(&underline.repeat(title.width()));
    }

    /// Starts a paragraph unless a paragraph is already in progress.
    fn begin(&mut self, first: &str, others: &str) {
        if self.paragraph.words.is_empty() {
            self.paragraph = WrappedParagraph { first: first.to_owned(), others: others.to_owned(), words: String::new() };
        }
    }

    fn continue_with(&mut self, words: &str) {
        self.paragraph.words += words.trim();
        self.paragraph.words.push('\n');
    }

    /// Finishes the current paragraph or table.
    fn end_block(&mut self) {
        let paragraph = std::mem::take(&mut self.paragraph);
        for line in wrapped(&without_marks(&paragraph.words), &paragraph.first, &paragraph.others) {
            self.line(&line);
        }
        for line in table(&std::mem::take(&mut self.table)) {
            self.line(&line);
        }
    }
}

/// Returns the list marker (such as `- `, `* ` or `12. `) at the start of `line`.
fn mark_of_item(line: &str) -> Option<&str> {
    let digits = line.bytes().take_while(u8::is_ascii_digit).count();
    let end = match line.get(digits..)? {
        rest if digits > 0 && rest.starts_with(". ") => digits + 2,
        rest if digits == 0 && (rest.starts_with("- ") || rest.starts_with("* ")) => 2,
        _ => return None,
    };
    line.get(..end)
}

/// Removes bold markers and link syntax. The text of a link is followed by the page name for an internal link, or by the URL for an
/// external link.
fn without_marks(text: &str) -> String {
    let mut plain = String::new();
    let mut rest = text;
    while let Some(letter) = rest.chars().next() {
        let after = rest.get(letter.len_utf8()..).unwrap_or_default();
        rest = after;
        match letter {
            '`' => {
                let (code, end) = after.split_once('`').unwrap_or((after, ""));
                plain += &format!("`{}`", code.replace([' ', '\n'], &FIXED_SPACE.to_string()));
                rest = end;
            }
            '\\' => {
                let mut escaped = after.chars();
                plain.extend(escaped.next());
                rest = escaped.as_str();
            }
            '[' => match link(after) {
                Some((words, target, end)) => {
                    plain += &without_marks(words);
                    plain += &address_of(target);
                    rest = end;
                }
                None => plain.push('['),
            },
            // Single asterisks are kept, because the glossary uses them to separate field names from descriptions.
            '*' if after.starts_with('*') => rest = after.trim_start_matches('*'),
            _ => plain.push(letter),
        }
    }
    plain
}

/// Parses a link after its opening `[`. Returns the link text, the target and the remaining input.
fn link(text: &str) -> Option<(&str, &str, &str)> {
    let (words, after) = text.split_once("](")?;
    let (target, end) = after.split_once(')')?;
    (!words.contains(['[', ']'])).then_some((words, target, end))
}

/// Formats a link target in a form that is useful in a terminal.
fn address_of(target: &str) -> String {
    let file = target.split('#').next().unwrap_or_default();
    match file.strip_suffix(".md") {
        _ if target.starts_with("https://") => format!(" ({target})"),
        Some(page) => tribunal::book::page(page.trim_start_matches("../"))
            .or_else(|| tribunal::book::page(tribunal::book::short(page)))
            .map_or_else(String::new, |(name, _)| format!(" ({})", tribunal::book::short(name))),
        None => String::new(),
    }
}

/// Wraps `text` at spaces into lines of at most [`WIDTH`] columns. A word that exceeds the width is placed on a separate line.
fn wrapped(text: &str, first: &str, others: &str) -> Vec<String> {
    let mut lines = Vec::new();
    let mut line = first.to_owned();
    let mut is_empty = true;
    for word in text.split_ascii_whitespace() {
        if !is_empty && line.width() + 1 + word.width() > WIDTH {
            lines.push(std::mem::replace(&mut line, others.to_owned()));
            is_empty = true;
        }
        if !is_empty {
            line.push(' ');
        }
        line += word;
        is_empty = false;
    }
    if !is_empty {
        lines.push(line);
    }
    lines.into_iter().map(|line| line.replace(FIXED_SPACE, " ")).collect()
}

/// Splits a table row, given without its leading `|`, into cells.
fn cells(row: &str) -> Vec<String> {
    let row = row.trim_end().trim_end_matches('|').replace("\\|", "\u{0}");
    row.split('|').map(|cell| without_marks(cell.trim()).replace('\u{0}', "|")).collect()
}

/// Renders a table. A table that is too wide is rendered as a list, with each cell on a separate line and labeled with its column
/// header.
fn table(rows: &[Vec<String>]) -> Vec<String> {
    let Some((head, rows)) = rows.split_first() else { return Vec::new() };
    let is_content =
        |row: &&Vec<String>| !row.iter().all(|cell| !cell.is_empty() && cell.bytes().all(|byte| b"-:".contains(&byte)));
    let rows: Vec<&Vec<String>> = rows.iter().filter(is_content).collect();
    let widest = |column: usize| {
        let cells = std::iter::once(&head).chain(&rows).filter_map(|row| row.get(column));
        cells.map(|cell| cell.width()).max().unwrap_or(0)
    };
    let widths: Vec<usize> = (0..head.len()).map(widest).collect();
    if widths.iter().sum::<usize>() + GAP.len() * widths.len().saturating_sub(1) > WIDTH {
        return rows.into_iter().flat_map(|row| listed(head, row)).collect();
    }
    let aligned = |row: &Vec<String>| {
        let cells = row.iter().zip(&widths).map(|(cell, width)| format!("{cell}{}", " ".repeat(width - cell.width())));
        cells.collect::<Vec<_>>().join(GAP).trim_end().replace(FIXED_SPACE, " ")
    };
    let rule: Vec<String> = widths.iter().map(|width| "-".repeat(*width)).collect();
    let has_head = head.iter().any(|cell| !cell.is_empty());
    let head = has_head.then(|| [aligned(head), rule.join(GAP)]).into_iter().flatten();
    head.chain(rows.into_iter().map(aligned)).collect()
}

/// Renders one row of a wide table as a list item.
fn listed(head: &[String], row: &[String]) -> Vec<String> {
    let mut lines = Vec::new();
    for (column, (head, cell)) in head.iter().zip(row).enumerate().filter(|(_, (_, cell))| !cell.is_empty()) {
        let text = if head.is_empty() { cell.clone() } else { format!("{head}: {cell}") };
        let (first, others) = if column == 0 { ("* ", "  ") } else { ("    ", "      ") };
        lines.extend(wrapped(&text, first, others));
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paragraphs_lists_and_quotes_are_wrapped_and_marks_are_removed() {
        let words = "word ".repeat(20);
        let page = format!("# A *title*\n\n**Bold**, 2 * 3 and `a  b`.\n{words}\n\n1. {words}\n2. two\n\n> {words}\n");
        let word = |count: usize| vec!["word"; count].join(" ");
        let wanted = format!(
            "A *title*\n=========\n\nBold, 2 * 3 and `a  b`. {}\n{}\n\n1. {}\n   {}\n2. two\n\n> {}\n> {}\n",
            word(11),
            word(9),
            word(15),
            word(5),
            word(15),
            word(5),
        );
        assert_eq!(plain(&page), wanted);
    }

    #[test]
    fn code_is_kept_and_comments_are_not() {
        let long = format!("tribunal run {}", "x ".repeat(60));
        let page = format!(
            "<!-- shows x -->\n```text\n  {long}\n\n\n```\n<details><summary>Answers</summary>\n\n`{long}`\n\n</details>\n"
        );
        let note = "(The answers are at the end of this page.)";
        assert_eq!(plain(&page), format!("  {long}\n\n\n{note}\n\nAnswers\n-------\n\n`{long}`\n\n"));
    }

    #[test]
    fn a_link_names_the_page_or_the_address() {
        assert_eq!(
            plain("See [chapter 6](06-lost-ack.md#why), [it](https://a.b) and [R1](museum/r1-truncate-hw.md)."),
            "\
            See chapter 6 (06-lost-ack), it (https://a.b) and R1 (r1-truncate-hw).\n"
        );
        assert_eq!(
            plain("[the museum](museum/README.md) and [x](../../scenarios/y.toml), a[0]"),
            "the museum (museum) and x, a[0]\n"
        );
    }

    #[test]
    fn a_table_is_aligned_or_becomes_a_list() {
        assert_eq!(plain("| a | long |\n|---|---|\n| `x \\| y` | 1 |\n"), "a        long\n-------  ----\n`x | y`  1\n");
        let wide = "word ".repeat(18);
        let word = |count: usize| vec!["word"; count].join(" ");
        let listed = plain(&format!("| name | |\n|---|---|\n| x | {wide} |\n| y | |\n"));
        assert_eq!(listed, format!("* name: x\n    {}\n      {}\n* name: y\n", word(15), word(3)));
    }
}
