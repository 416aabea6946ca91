//! Tests the terminal UI in a real pseudo-terminal: keys, mouse input, resizing, and restoring the terminal on exit or after a
//! panic. The child process is this test binary, which runs only the test that draws the UI.

use std::io::{Read, Write};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError, channel};
use std::time::Duration;

use portable_pty::{Child, CommandBuilder, MasterPty, PtySize, native_pty_system};
use tribunal_tests::traces;
use tribunal_tui::screen::{Look, Model, Recording, run, terminal};
use vt100::{MouseProtocolMode, Parser};

const ROLE: &str = "TRIBUNAL_TERMINAL_TEST";

#[test]
#[allow(clippy::disallowed_methods, reason = "the parent test passes the role in the environment")]
fn the_screen_itself() {
    match std::env::var(ROLE).as_deref() {
        Ok("run") => {
            let recording = Recording::new(traces::LOST_RECORD.clone(), &[], Vec::new());
            run(Model::new(Arc::new(recording)), Look::default(), true).expect("this is a terminal");
        }
        Ok("panic") => terminal::hold(true, || panic!("as asked")).expect("it panics before"),
        _ => {}
    }
}

struct TestTerminal {
    child: Box<dyn Child + Send + Sync>,
    master: Box<dyn MasterPty + Send>,
    keys: Box<dyn Write + Send>,
    bytes: Receiver<Vec<u8>>,
    seen: Parser,
    has_opened: bool,
}

impl TestTerminal {
    #[allow(clippy::disallowed_methods, reason = "a pseudo-terminal is read by a thread")]
    fn start(role: &str, rows: u16, cols: u16) -> Self {
        let pair = native_pty_system().openpty(size(rows, cols)).expect("a pseudo-terminal");
        let mut command = CommandBuilder::new(std::env::current_exe().expect("this program"));
        command.args(["--exact", "terminal_held::the_screen_itself", "--nocapture"]);
        command.env(ROLE, role);
        let child = pair.slave.spawn_command(command).expect("this program starts");
        drop(pair.slave);
        let mut output = pair.master.try_clone_reader().expect("its output");
        let keys = pair.master.take_writer().expect("its input");
        let (sender, bytes) = channel();
        std::thread::spawn(move || {
            let mut part = [0_u8; 4_096];
            while let Ok(count @ 1..) = output.read(&mut part) {
                if sender.send(part.iter().take(count).copied().collect()).is_err() {
                    break;
                }
            }
        });
        Self { child, master: pair.master, keys, bytes, seen: Parser::new(rows, cols, 0), has_opened: false }
    }

    fn press(&mut self, keys: &str) {
        self.keys.write_all(keys.as_bytes()).and_then(|()| self.keys.flush()).expect("it is listening");
    }

    /// Polls the terminal until `is_seen` returns true.
    fn wait(&mut self, what: &str, is_seen: impl Fn(&Self) -> bool) {
        // Wait for up to three minutes. This timeout expires only if the program hangs.
        for _ in 0..1_800 {
            if is_seen(self) {
                return;
            }
            match self.bytes.recv_timeout(Duration::from_millis(100)) {
                Ok(bytes) => {
                    self.has_opened |= bytes.windows(8).any(|part| part == b"\x1b[?1049h");
                    self.seen.process(&bytes);
                }
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => break,
            }
        }
        assert!(is_seen(self), "never seen: {what}\n{}", self.seen.screen().contents());
    }

    fn wait_for(&mut self, text: &str) {
        self.wait(text, |terminal| terminal.seen.screen().contents().contains(text));
    }

    fn wait_for_the_end(mut self) {
        self.child.wait().expect("it ends");
        self.wait("the restored terminal", |terminal| {
            let screen = terminal.seen.screen();
            let is_plain = !screen.alternate_screen() && !screen.hide_cursor();
            terminal.has_opened && is_plain && screen.mouse_protocol_mode() == MouseProtocolMode::None
        });
    }
}

fn size(rows: u16, cols: u16) -> PtySize {
    PtySize { rows, cols, pixel_width: 0, pixel_height: 0 }
}

#[test]
fn keys_mouse_and_resizing_work_and_the_terminal_is_restored() {
    let mut terminal = TestTerminal::start("run", 24, 80);
    terminal.wait_for("--at 0 ");
    assert!(terminal.seen.screen().alternate_screen());
    terminal.press("G");
    terminal.wait_for("no replica has it");
    terminal.press("g:1.284s\r");
    terminal.wait_for("ProcessCrashed");
    terminal.press("?");
    terminal.wait_for("(press ? again for symbols)");
    terminal.press("\u{1b}");
    terminal.wait("the help closed", |terminal| !terminal.seen.screen().contents().contains("(press ? again for symbols)"));
    // Click the middle of the timeline. SGR mouse coordinates start at 1.
    terminal.press("\u{1b}[<0;40;22M\u{1b}[<0;40;22m");
    terminal.wait("half of the run", |terminal| terminal.seen.screen().contents().contains("▲ 1.9"));
    terminal.seen.screen_mut().set_size(40, 140);
    terminal.master.resize(size(40, 140)).expect("it can be resized");
    terminal.wait_for("─ Events");
    terminal.press("q");
    terminal.wait_for_the_end();
}

#[test]
fn after_a_panic_the_terminal_is_restored() {
    TestTerminal::start("panic", 24, 80).wait_for_the_end();
}
