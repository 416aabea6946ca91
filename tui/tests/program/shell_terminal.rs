//! Tests `tribunal shell` on a terminal: command history, Ctrl-C and pasted lines.

use std::io::{Read as _, Write};
use std::path::{Path, PathBuf};
use std::sync::mpsc::{Receiver, channel};
use std::time::Duration;

use portable_pty::{Child, CommandBuilder, MasterPty, PtySize, native_pty_system};

struct ShellTerminal {
    child: Box<dyn Child + Send + Sync>,
    keys: Box<dyn Write + Send>,
    shown: Receiver<Vec<u8>>,
    seen: String,
    _terminal: Box<dyn MasterPty + Send>,
}

impl ShellTerminal {
    #[allow(clippy::disallowed_methods, reason = "a pseudo-terminal is read by a thread")]
    fn open(state: &Path) -> Self {
        let pair = native_pty_system().openpty(PtySize { rows: 24, cols: 80, ..PtySize::default() }).expect("a pseudo-terminal");
        let mut command = CommandBuilder::new(env!("CARGO_BIN_EXE_tribunal"));
        command.arg("shell");
        command.env("XDG_STATE_HOME", state);
        command.env("TERM", "xterm");
        let child = pair.slave.spawn_command(command).expect("the binary was built");
        drop(pair.slave);
        let mut output = pair.master.try_clone_reader().expect("its output");
        let keys = pair.master.take_writer().expect("its input");
        let (sender, shown) = channel();
        std::thread::spawn(move || {
            let mut part = [0_u8; 4_096];
            while let Ok(count @ 1..) = output.read(&mut part) {
                if sender.send(part.iter().take(count).copied().collect()).is_err() {
                    break;
                }
            }
        });
        Self { child, keys, shown, seen: String::new(), _terminal: pair.master }
    }

    /// Waits for a prompt, types `keys`, and waits until the output contains `wanted`.
    fn type_and_see(&mut self, keys: &str, wanted: &str) {
        self.wait_for("s> ");
        self.seen.clear();
        self.keys.write_all(keys.as_bytes()).and_then(|()| self.keys.flush()).expect("it is listening");
        self.wait_for(wanted);
    }

    fn wait_for(&mut self, wanted: &str) {
        // Wait for up to three minutes. This timeout expires only if the program hangs.
        for _ in 0..1_800 {
            if self.seen.contains(wanted) {
                return;
            }
            self.read();
        }
        panic!("{wanted:?} is not to be seen: {}", self.seen);
    }

    /// Reads any output that arrives within 100 ms.
    fn read(&mut self) {
        if let Ok(bytes) = self.shown.recv_timeout(Duration::from_millis(100)) {
            self.seen += &String::from_utf8_lossy(&bytes);
        }
    }

    fn leave(mut self) {
        self.type_and_see("quit\r", "quit");
        assert!(self.child.wait().expect("it ends").success());
    }
}

#[test]
fn the_history_of_the_last_session_is_available() {
    let state = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join("shell-state");
    let _ = std::fs::remove_dir_all(&state);
    let mut first = ShellTerminal::open(&state);
    first.type_and_see("status\r", "in service");
    first.leave();
    let mut second = ShellTerminal::open(&state);
    second.type_and_see("\x1b[A\x1b[A\r", "in service"); // `status` precedes `quit` in the history
    second.leave();
}

#[test]
fn ctrl_c_ends_the_command_and_not_the_session() {
    let mut terminal = ShellTerminal::open(&PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join("shell-interrupted"));
    terminal.type_and_see("topics create t\r", "Created topic t.");
    // Each of these commands takes several seconds.
    for command in ["wait 24h\r", "kafka-console-consumer.sh --topic t --timeout-ms 86400000\r"] {
        terminal.type_and_see(command, "\n");
        // The line editor may consume the Ctrl-C, so press it again if nothing happens for ten seconds.
        for waited in 0.. {
            if terminal.seen.contains("interrupted at ") {
                break;
            }
            assert!(waited < 1_800, "the command goes on: {}", terminal.seen);
            if waited % 100 == 0 {
                terminal.keys.write_all(b"\x03").and_then(|()| terminal.keys.flush()).expect("it is listening");
            }
            terminal.read();
        }
        terminal.type_and_see("status\r", "in service");
    }
    terminal.leave();
}

#[test]
fn pasted_lines_are_several_commands() {
    let mut terminal = ShellTerminal::open(&PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join("shell-pasted"));
    terminal.type_and_see(
        "\x1b[200~topics create t\nproduce t one\nkafka-console-producer.sh --topik t\ncrash b1\x1b[201~\r",
        "not sent",
    );
    assert!(terminal.seen.contains("Created topic t.") && terminal.seen.contains("t-0 at offset 0"), "{}", terminal.seen);
    assert!(!terminal.seen.contains("down (killed"), "the text of a refused producer is no command: {}", terminal.seen);
    terminal.type_and_see("produce t two\r", "t-0 at offset 1");
    terminal.leave();
}
