//! Tests that each program output in the book is shown with the command that prints it.
//!
//! The command must be in the nearest command block above the output, be shared with the previous
//! output, or follow a `$` on the output's first line. If the first line contains only `$ `,
//! running the tests with `UPDATE_BOOK=1` fills in the command.

use super::excerpts::Excerpt;
use super::{excerpts, is_screenshot, pages};

/// The prefix of the line that shows which command produced an output.
pub const PROMPT: &str = "$ ";

/// The sentence that the book prints between a command and an excerpt of its output.
pub const EXCERPT_NOTICE: &str = "The output includes:";

pub fn prompt(excerpt: &Excerpt) -> String {
    format!(
        "{PROMPT}{}{}",
        user_command(excerpt),
        if excerpt.keep.is_empty() { "" } else { "  # excerpt" }
    )
}

/// Returns the command that a reader of the book would type to produce the excerpt.
fn user_command(excerpt: &Excerpt) -> String {
    format!("tribunal {}", excerpt.command)
}

#[test]
fn every_output_follows_its_command() {
    let excerpts = excerpts();
    let mut problems = Vec::new();
    for (page, text) in pages() {
        let mut commands: Vec<&str> = Vec::new();
        let mut command_before = String::new();
        let mut is_right_below = false;
        let mut name = None;
        let mut lines = text.lines().map(str::trim_start);
        while let Some(line) = lines.next() {
            if let Some(comment) = line.strip_prefix("<!-- shows ") {
                name = comment.strip_suffix(" -->");
                continue;
            }
            if !line.starts_with("```") {
                is_right_below &= line.is_empty();
                continue;
            }
            let block: Vec<&str> =
                lines.by_ref().take_while(|line| !line.starts_with("```")).collect();
            let Some(shown) = name.take() else {
                is_right_below = block.iter().any(|line| line.starts_with("tribunal "));
                if is_right_below {
                    commands = block;
                    command_before.clear();
                }
                continue;
            };
            // A screenshot of the terminal UI already includes its command, and a source code
            // listing has no command.
            if let Some(excerpt) =
                excerpts.iter().find(|excerpt| excerpt.file == shown && !is_screenshot(shown))
            {
                let command = user_command(excerpt);
                let has_prompt = block.first().is_some_and(|first| *first == prompt(excerpt));
                if !has_prompt && !commands.contains(&command.as_str()) && command != command_before
                {
                    problems.push(format!(
                        "{page}: show `{command}` above {shown}, or begin its block with `{}`",
                        prompt(excerpt)
                    ));
                } else if !has_prompt && is_right_below && !excerpt.keep.is_empty() {
                    problems.push(format!(
                        "{page}: {shown} is cut: write `{EXCERPT_NOTICE}` between it and its \
                         command"
                    ));
                }
                command_before = command;
            }
            is_right_below = false;
        }
    }
    assert!(problems.is_empty(), "{}", problems.join("\n"));
}
