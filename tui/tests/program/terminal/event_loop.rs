//! Tests the terminal UI in a real pseudo-terminal: keys, mouse input, resizing, and restoring the
//! terminal on exit or after a panic. The child process is this test binary, which runs only the
//! test that draws the UI.

use std::sync::Arc;

use tribunal_tests::traces;
use tribunal_tui::screen::{Appearance, Model, Recording, run, terminal};

use crate::support::environment::terminal_command;
use crate::support::process::Terminal;

const ROLE: &str = "TRIBUNAL_TERMINAL_TEST";
const HOME: &str = "\u{1b}[H";

#[test]
#[allow(clippy::disallowed_methods, reason = "the parent test passes the role in the environment")]
fn runs_ui_when_spawned_as_child_of_another_test() {
    match std::env::var(ROLE).as_deref() {
        Ok("run") => {
            let recording = Recording::new(traces::LOST_RECORD.clone(), &[], Vec::new());
            run(Model::new(Arc::new(recording)), Appearance::default(), true)
                .expect("the UI runs in a terminal");
        }
        Ok("panic") => terminal::with_raw_terminal(true, || panic!("intentional test panic"))
            .expect("the closure panics before this point"),
        _ => {}
    }
}

fn start(role: &str) -> Terminal {
    let mut command =
        terminal_command(std::env::current_exe().expect("the test binary's path is known"));
    command.args([
        "--exact",
        "terminal::event_loop::runs_ui_when_spawned_as_child_of_another_test",
        "--nocapture",
    ]);
    command.env(ROLE, role);
    Terminal::start(command)
}

fn wait_for_text(terminal: &mut Terminal, text: &str) {
    terminal.wait_for(text, |screen| screen.contains(text));
}

fn wait_until_restored(mut terminal: Terminal) {
    terminal.wait_for_exit();
    terminal.wait("the restored terminal", |terminal| {
        terminal.raw_output.contains("\x1b[?1049h") && terminal.is_restored()
    });
}

#[test]
fn keys_mouse_and_resizing_work_and_terminal_is_restored() {
    let mut terminal = start("run");
    wait_for_text(&mut terminal, " 0.000s ");
    assert!(terminal.parser.screen().alternate_screen());
    terminal.press("G");
    wait_for_text(&mut terminal, "no replica has it");
    terminal.press("g:1.284s\rw");
    wait_for_text(&mut terminal, "ProcessCrashed");
    terminal.press("??");
    wait_for_text(&mut terminal, "(press ? again for symbols)");
    terminal.press("\u{1b}");
    terminal.wait_for("the help closed", |screen| !screen.contains("(press ? again for symbols)"));
    // Click the start of the time axis. SGR mouse coordinates start at 1.
    terminal.press("w\u{1b}[<0;11;23M\u{1b}[<0;11;23m");
    wait_for_text(&mut terminal, " 1 of ");
    terminal.resize(40, 170);
    terminal.press("i");
    wait_for_text(&mut terminal, "─ Events");
    terminal.press("q");
    wait_until_restored(terminal);
}

#[test]
fn key_that_arrives_with_a_resize_is_read() {
    let mut terminal = start("run");
    wait_for_text(&mut terminal, " 0.000s ");
    // The program must find both events in the same poll, which happens only in some rounds.
    for columns in 81..101 {
        terminal.resize(24, columns);
        terminal.press("G");
        wait_for_text(&mut terminal, "no replica has it");
        terminal.resize(25, columns);
        terminal.press(HOME);
        terminal.wait_for("the start", |screen| !screen.contains("no replica has it"));
    }
}

#[test]
fn key_after_a_long_burst_of_input_is_read() {
    let mut terminal = start("run");
    wait_for_text(&mut terminal, " 0.000s ");
    let mouse_movements = "\u{1b}[<35;11;12M".repeat(150);
    terminal.press(&format!("{mouse_movements}G"));
    wait_for_text(&mut terminal, "no replica has it");
}

#[test]
fn terminal_is_restored_after_panic() {
    wait_until_restored(start("panic"));
}
