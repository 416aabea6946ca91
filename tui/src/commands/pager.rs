//! Shows a page of the book in the user's pager, as `man` does.

#![allow(
    clippy::disallowed_methods,
    reason = "the user configures the pager through the environment"
)]

use std::io::{self, IsTerminal as _, Write as _};
use std::process::{Command, Stdio};

use tribunal_console::problem::{ExitVerdict, Problem};
use tribunal_console::{output, shutdown};

/// Prints `text`. On a terminal, it is formatted and shown in `$PAGER` or else in `less`. If the
/// pager fails, the text is printed.
pub(super) fn show(text: &str) -> Result<ExitVerdict, Problem> {
    let default = || tribunal_screen::launch::has_terminal().then(|| "less -FX".to_owned());
    let pager = std::env::var("PAGER").ok().or_else(default);
    let pager = pager.filter(|it| io::stdout().is_terminal() && !it.trim().is_empty());
    let is_shown = pager.is_some_and(|pager| {
        shutdown::ignoring_ctrl_c(|| page(&pager, &formatted(text))).unwrap_or(false)
    });
    if is_shown { Ok(ExitVerdict::Met) } else { output::print(text) }
}

/// Runs the pager in a shell, and returns whether it has shown the text.
fn page(pager: &str, text: &str) -> io::Result<bool> {
    // Without the trap, Ctrl-C would end the shell and leave the pager behind.
    let script = format!("trap : INT; {pager}");
    let mut child = Command::new("/bin/sh").args(["-c", &script]).stdin(Stdio::piped()).spawn()?;
    if let Some(mut input) = child.stdin.take() {
        // The user may quit the pager before it has read all of the text.
        let _ = input.write_all(text.as_bytes());
    }
    // A shell reports a signal as a status above 128.
    Ok(child.wait()?.code().is_none_or(|code| code == 0 || code > 128))
}

/// Makes headings bold and underlines inline code. Like `man`, it strikes characters over, which a
/// pager understands without an option and a terminal shows as plain text.
fn formatted(text: &str) -> String {
    let (mut page, mut lines) = (String::new(), text.lines().peekable());
    while let Some(line) = lines.next() {
        let is_rule = |next: &&str| {
            let length = tribunal_console::text::columns(line);
            length > 0 && ["=", "-"].iter().any(|it| **next == it.repeat(length))
        };
        let is_heading = lines.next_if(is_rule).is_some();
        // The columns of a table and the commands in a code block must stay as they are.
        let has_code = line.matches('`').count() % 2 == 0 && !line.trim_start().contains("  ");
        let mut is_code = false;
        for glyph in line.chars() {
            match glyph {
                '`' if has_code => is_code = !is_code,
                _ if !glyph.is_ascii_graphic() => page.push(glyph),
                _ if is_heading => page.extend([glyph, '\u{8}', glyph]),
                _ if is_code => page.extend(['_', '\u{8}', glyph]),
                _ => page.push(glyph),
            }
        }
        page.push('\n');
    }
    page
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn headings_are_bold_and_code_is_underlined_outside_tables() {
        assert_eq!(
            formatted("A b\n===\n\nSet `x`.\n`y`  z\n"),
            "A\u{8}A b\u{8}b\n\nSet _\u{8}x.\n`y`  z\n"
        );
    }

    #[test]
    fn pager_can_use_the_shell_and_counts_only_if_it_succeeds() {
        let shows = |pager| page(pager, "a page").expect("the shell starts");
        // Only the shell's own commands are used, because the path may have no others.
        assert!(shows("X=1 true | true; read -r line; test \"$line\" = 'a page'"));
        assert!(shows("kill -INT $$; true"));
        assert!(!shows("false") && !shows("no-such-pager 2>/dev/null"));
    }
}
