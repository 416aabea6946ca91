//! Tests `tribunal shell` on a terminal: command history, Ctrl-C and pasted lines.

use crate::support::directory::Directory;
use crate::support::environment::terminal_program;
use crate::support::process::Terminal;

impl Terminal {
    fn shell(state: &Directory) -> Self {
        let mut command = terminal_program(["shell"]);
        command.env("XDG_STATE_HOME", state.path("state"));
        Self::start(command)
    }

    /// Waits for a prompt, types `keys`, and waits until the output contains `expected`.
    fn type_and_wait(&mut self, keys: &str, expected: &str) {
        self.wait("a prompt", |terminal| terminal.raw_output.contains("s> "));
        self.raw_output.clear();
        self.press(keys);
        self.wait(expected, |terminal| terminal.raw_output.contains(expected));
    }

    fn quit(mut self) {
        self.type_and_wait("quit\r", "quit");
        assert_eq!(self.wait_for_exit(), 0);
    }
}

#[test]
fn history_of_last_session_is_available() {
    let state = Directory::empty();
    let mut first = Terminal::shell(&state);
    first.type_and_wait("status\r", "in service");
    first.quit();
    let mut second = Terminal::shell(&state);
    second.type_and_wait("\x1b[A\x1b[A\r", "in service"); // `status` precedes `quit` in the history
    second.quit();
}

#[test]
fn ctrl_c_ends_command_and_not_session() {
    let state = Directory::empty();
    let mut terminal = Terminal::shell(&state);
    terminal.type_and_wait("topics create t\r", "Created topic t.");
    terminal.type_and_wait("pause b3\r", "until `resume`");
    // Each of these commands takes several seconds, because time is not skipped while a broker is
    // paused.
    for command in ["wait 24h\r", "kafka-console-consumer.sh --topic t --timeout-ms 86400000\r"] {
        terminal.type_and_wait(command, "\n");
        // The line editor may consume the Ctrl-C, so press it again if nothing happens for ten
        // seconds.
        for waited in 0.. {
            if terminal.raw_output.contains("interrupted at ") {
                break;
            }
            assert!(
                waited < 9_000,
                "Ctrl-C did not interrupt the command: {}",
                terminal.raw_output
            );
            if waited % 500 == 0 {
                terminal.press("\x03");
            }
            terminal.read();
        }
        terminal.type_and_wait("status\r", "in service");
    }
    terminal.quit();
}

#[test]
fn pasted_lines_are_several_commands() {
    let state = Directory::empty();
    let mut terminal = Terminal::shell(&state);
    terminal.type_and_wait(
        "\x1b[200~topics create t\nproduce t one\nkafka-console-producer.sh --topik t\n\
         crash b1\x1b[201~\r",
        "not sent",
    );
    assert!(
        terminal.raw_output.contains("Created topic t.")
            && terminal.raw_output.contains("t-0 at offset 0"),
        "{}",
        terminal.raw_output
    );
    assert!(
        !terminal.raw_output.contains("down (killed"),
        "a rejected producer's input must not run as commands: {}",
        terminal.raw_output
    );
    terminal.type_and_wait("produce t two\r", "t-0 at offset 1");
    terminal.quit();
}
