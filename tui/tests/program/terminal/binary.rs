//! Tests the binary in a real pseudo-terminal: key presses, resizing, and restoring the terminal on
//! exit.

use crate::support::directory::Directory;
use crate::support::environment::terminal_program;
use crate::support::process::Terminal;

const HOME: &str = "\x1b[H";

fn open(arguments: &[&str]) -> Terminal {
    Terminal::start(terminal_program(arguments))
}

#[test]
fn scenario_opens_at_first_record_and_can_rewind() {
    let mut terminal = open(&["watch", "06-lost-ack", "--view", "logs"]);
    terminal.wait_for("the first record", |screen| screen.contains("Alice=1"));
    terminal.press("w");
    terminal.wait_for("its event", |screen| screen.contains("RecordsAppended"));
    terminal.press(HOME);
    terminal
        .wait_for("the start", |screen| screen.contains("RunStarted") && screen.contains("step 0"));
    terminal.press("q");
    assert_eq!(terminal.wait_for_exit(), 0);
}

#[test]
fn watch_opens_on_the_stage_and_arrow_keys_step_through_it() {
    let mut terminal = open(&["watch", "06-lost-ack"]);
    let first = terminal
        .wait_for("the stage", |screen| screen.contains("★ leader") && screen.contains("shop"));
    terminal.press("\x1b[C");
    terminal.wait_for("the next step", |screen| screen != first && screen.contains("★ leader"));
    terminal.press("2");
    terminal.wait_for("the Logs view", |screen| screen.contains("› orders-0"));
    terminal.press("q");
    assert_eq!(terminal.wait_for_exit(), 0);
}

#[cfg(unix)]
#[test]
fn signal_restores_terminal() {
    let mut terminal = open(&["watch", "06-lost-ack"]);
    terminal.wait_for("the leader", |screen| screen.contains("★ leader"));
    assert!(!terminal.is_restored(), "the UI still controls the terminal");
    let id = terminal.child.process_id().expect("the program is running");
    crate::support::process::send_signal(id, rustix::process::Signal::TERM);
    assert_ne!(terminal.wait_for_exit(), 0);
    assert!(terminal.is_restored(), "{}", terminal.parser.screen().contents());
}

#[test]
fn run_opens_and_quitting_restores_terminal() {
    let mut terminal = open(&["watch", "06-lost-ack"]);
    let start = terminal.wait_for("the leader", |screen| screen.contains("★ leader"));
    terminal.press("G");
    let end =
        terminal.wait_for("another frame", |screen| screen != start && screen.contains("★ leader"));
    terminal.press(HOME);
    terminal.wait_for("the first frame again", |screen| screen != end);
    terminal.press("?");
    terminal.wait_for("the keys", |screen| screen.to_lowercase().contains("quit"));
    terminal.press("\x1b");
    terminal.press("q");
    assert_eq!(terminal.wait_for_exit(), 0);
    assert!(terminal.is_restored(), "{}", terminal.parser.screen().contents());
}

#[test]
fn adapts_to_window_size() {
    let mut terminal = open(&["watch", "06-lost-ack"]);
    terminal.wait_for("the leader", |screen| screen.contains("★ leader"));
    for (rows, cols) in [(10, 30), (40, 140), (24, 80)] {
        terminal.resize(rows, cols);
        terminal.read();
    }
    terminal.wait_for("the leader again", |screen| screen.contains("★ leader"));
    terminal.press("q");
    assert_eq!(terminal.wait_for_exit(), 0);
    assert!(terminal.is_restored());
}

#[test]
fn ctrl_c_exits() {
    let mut terminal = open(&["watch", "06-lost-ack"]);
    terminal.wait_for("the leader", |screen| screen.contains("★ leader"));
    terminal.press("\x03");
    terminal.wait_for_exit();
    assert!(terminal.is_restored());
}

#[test]
#[ignore = "slow"]
fn saving_exercise_grades_it_and_a_key_opens_failing_run() {
    let directory = Directory::empty();
    let (course_dir, file) = (directory.path("course"), directory.path("course/06-durable.toml"));
    let mut terminal = open(&[
        "learn",
        "--dir",
        course_dir.to_str().expect("the path is UTF-8"),
        "watch",
        "06-durable",
    ]);
    terminal.wait_for("the task", |screen| screen.contains("Enter to grade"));
    terminal.press("\r");
    terminal.wait_for("the result of the starter", |screen| screen.contains('✗'));
    terminal.press("o");

    terminal.wait_for("the run at its step", |screen| {
        // The starter changes no value, so there is only one outcome.
        screen.contains("A lost acknowledged record")
            && screen.matches("✗ 1 lost").count() == 1
            && screen.contains("acknowledged but is lost")
    });
    terminal.press("q");
    terminal.wait_for("the result again", |screen| screen.contains("o open"));
    std::fs::write(&file, "set = { \"producer.p1.acks\" = ").expect("the file is writable");
    terminal.wait_for("a mistake, and no end", |screen| {
        screen.contains("cannot be graded") && screen.contains("q quit")
    });
    let answer =
        "set = { \"producer.p1.acks\" = \"all\", \"topic.orders.min.insync.replicas\" = 2 }";
    std::fs::write(&file, answer).expect("the file is writable");
    terminal.wait_for("the pass", |screen| screen.contains("Passed."));
    terminal.press("\u{3}");
    terminal.wait_for_exit();
}
