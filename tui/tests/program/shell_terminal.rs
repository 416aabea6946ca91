//! Tests `tribunal shell` on a terminal: command history, Ctrl-C and pasted lines.

use portable_pty::CommandBuilder;

use crate::files::Directory;
use crate::process::Terminal;

impl Terminal {
    fn shell(state: &Directory) -> Self {
        let mut command = CommandBuilder::new(env!("CARGO_BIN_EXE_tribunal"));
        command.arg("shell");
        command.env("XDG_STATE_HOME", state.path("state"));
        command.env("TERM", "xterm");
        Self::start(command)
    }

    /// Waits for a prompt, types `keys`, and waits until the output contains `wanted`.
    fn type_and_see(&mut self, keys: &str, wanted: &str) {
        self.wait("a prompt", |terminal| terminal.seen.contains("s> "));
        self.seen.clear();
        self.press(keys);
        self.wait(wanted, |terminal| terminal.seen.contains(wanted));
    }

    fn leave(mut self) {
        self.type_and_see("quit\r", "quit");
        assert_eq!(self.wait_for_end(), 0);
    }
}

#[test]
fn the_history_of_the_last_session_is_available() {
    let state = Directory::empty();
    let mut first = Terminal::shell(&state);
    first.type_and_see("status\r", "in service");
    first.leave();
    let mut second = Terminal::shell(&state);
    second.type_and_see("\x1b[A\x1b[A\r", "in service"); // `status` precedes `quit` in the history
    second.leave();
}

#[test]
fn ctrl_c_ends_the_command_and_not_the_session() {
    let state = Directory::empty();
    let mut terminal = Terminal::shell(&state);
    terminal.type_and_see("topics create t\r", "Created topic t.");
    // Each of these commands takes several seconds.
    for command in ["wait 24h\r", "kafka-console-consumer.sh --topic t --timeout-ms 86400000\r"] {
        terminal.type_and_see(command, "\n");
        // The line editor may consume the Ctrl-C, so press it again if nothing happens for ten seconds.
        for waited in 0.. {
            if terminal.seen.contains("interrupted at ") {
                break;
            }
            assert!(waited < 9_000, "the command goes on: {}", terminal.seen);
            if waited % 500 == 0 {
                terminal.press("\x03");
            }
            terminal.read();
        }
        terminal.type_and_see("status\r", "in service");
    }
    terminal.leave();
}

#[test]
fn pasted_lines_are_several_commands() {
    let state = Directory::empty();
    let mut terminal = Terminal::shell(&state);
    terminal.type_and_see(
        "\x1b[200~topics create t\nproduce t one\nkafka-console-producer.sh --topik t\ncrash b1\x1b[201~\r",
        "not sent",
    );
    assert!(terminal.seen.contains("Created topic t.") && terminal.seen.contains("t-0 at offset 0"), "{}", terminal.seen);
    assert!(!terminal.seen.contains("down (killed"), "the text of a refused producer is no command: {}", terminal.seen);
    terminal.type_and_see("produce t two\r", "t-0 at offset 1");
    terminal.leave();
}
