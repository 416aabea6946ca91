//! The output of `help`, and of the `--help` and `--version` options of Kafka's tools.

use tribunal_console::internal::wrap_words;

use super::commands::{COMMANDS, CommandSpec, Usage};

/// The minimum supported terminal width, in columns.
const WIDTH: usize = 80;
/// The column at which a command's description starts if it fits on the same line as the usage.
const EFFECT_COLUMN: usize = 28;

/// Returns the help for all commands.
pub(super) fn all() -> String {
    let mut text: String = COMMANDS.iter().flat_map(|command| command.usages).map(entry).collect();
    text += "Kafka's command-line tools also work, but warn about options with no effect:\n";
    let tools = COMMANDS.iter().filter(|command| command.is_tool()).map(|tool| tool.name);
    text += &wrapped(&tools.collect::<Vec<_>>().join(", "), 2, 2);
    text += "Run a tool with --help to see which options it supports.\n";
    text
}

/// Returns the help for one command or Kafka tool.
pub(super) fn about(name: &str) -> String {
    if let Some(tool) = COMMANDS.iter().find(|command| command.is_tool() && command.name == name) {
        return self::tool(tool);
    }
    let has_name = |usage: &&Usage| usage.form.split(['(', ' ']).any(|word| word == name);
    let text: String = COMMANDS
        .iter()
        .flat_map(|command| command.usages)
        .filter(has_name)
        .map(long_entry)
        .collect();
    if text.is_empty() {
        format!("unknown command `{name}`; run `help` to list all commands\n")
    } else {
        text
    }
}

/// Returns the help for a Kafka tool, which lists the supported options.
pub(super) fn tool(tool: &CommandSpec) -> String {
    let options = tool
        .options
        .usages()
        .iter()
        .map(|option| format!("[{option}]"))
        .collect::<Vec<_>>()
        .join(" ");
    let without_effect = tool
        .options
        .without_effect()
        .map(|name| format!("--{name}"))
        .collect::<Vec<_>>()
        .join(", ");
    format!(
        "Supported options of {}:\n{}Accepted but ignored:\n{}",
        tool.name,
        wrapped(&options, 2, 2),
        wrapped(&without_effect, 2, 2)
    )
}

pub(super) fn version() -> String {
    format!("tribunal {}: a simulation of Apache Kafka 4\n", env!("CARGO_PKG_VERSION"))
}

/// Formats a usage form and its description, on one line if they fit.
fn entry(usage: &Usage) -> String {
    let Usage { form, effect } = usage;
    if form.len() + 4 <= EFFECT_COLUMN && EFFECT_COLUMN + effect.len() <= WIDTH {
        format!("  {form:0$}{effect}\n", EFFECT_COLUMN - 2)
    } else {
        long_entry(usage)
    }
}

fn long_entry(usage: &Usage) -> String {
    wrapped(usage.form, 2, 6) + &wrapped(usage.effect, 10, 10)
}

/// Wraps text to at most [`WIDTH`] columns, without breaking inside brackets. The first line can be
/// indented differently from the remaining lines.
fn wrapped(text: &str, first_indent: usize, indent: usize) -> String {
    let mut depth = 0_i32;
    let is_gap = |ch: char| {
        depth += i32::from(ch == '[') - i32::from(ch == ']');
        ch == ' ' && depth == 0
    };
    let words: Vec<_> = text.split(is_gap).collect();
    let widths = [WIDTH.saturating_sub(first_indent), WIDTH.saturating_sub(indent)];
    let lines = wrap_words(&words, &widths, str::len);
    format!("{:first_indent$}{}\n", "", lines.join(&format!("\n{:indent$}", "")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn help_fits_terminal_width() {
        let tools: String = COMMANDS.iter().filter(|command| command.is_tool()).map(tool).collect();
        let text = all() + &tools;
        let wide: Vec<&str> = text.lines().filter(|line| line.chars().count() > WIDTH).collect();
        assert!(wide.is_empty(), "{wide:#?}");
        assert!(text.contains("      [--config KEY=VALUE]\n"), "brackets stay together: {text}");
    }
}
