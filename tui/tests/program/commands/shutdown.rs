//! Tests that every command saves what it has recorded when a signal or a lack of memory stops it.

use std::fs;
use std::io::Read as _;

use portable_pty::{PtySize, native_pty_system};
use rustix::process::Signal;
use tribunal_tests::wait_for;

use crate::support::directory::{Directory, TINY};
use crate::support::environment::{PROGRAM, shell_script, terminal_command};
use crate::support::process::{PipedProcess, Terminal, finish, send_signal};

/// The sign that a command has recorded something.
#[derive(Clone, Copy)]
enum Ready {
    /// The terminal shows each text after the keys before it.
    Shown(&'static [(&'static str, &'static str)]),
    /// A file has this many lines.
    File(&'static str, usize),
}

const SERVING: Ready = Ready::Shown(&[("", "ready: ")]);
const STARTED: Ready = Ready::File("started", 1);

/// Commands that read the saved files, each with a part of its output.
type Readers = &'static [(&'static str, &'static str)];

const REPLAYED: &str = "the replay produced the same";
const INTERRUPTED: &str = "FAILED: the test was interrupted";
const SESSION: Readers = &[("replay s", REPLAYED)];
const BOTH: Readers = &[("check t", INTERRUPTED), ("check s", INTERRUPTED), ("replay s", REPLAYED)];
const SESSIONS: Readers = &[("replay s-west", REPLAYED), ("replay s-east", REPLAYED)];

/// Each mode's command line, and whether it exits with status 0.
const MODES: &[(&str, Ready, bool, Readers)] = &[
    ("serve --port 0 --session s", SERVING, true, SESSION),
    ("serve --port 0 --session s < waiting", Ready::Shown(&[("", "in service")]), true, SESSION),
    ("serve --fixture --session s", SERVING, true, SESSION),
    ("serve --watch --port 0 --session s", Ready::Shown(&[("", "b1 b2 b3")]), true, SESSION),
    ("serve west.toml east.toml --port 0 --session s", SERVING, true, SESSIONS),
    ("test --trace t --session s -- sh app", STARTED, false, BOTH),
    ("test --repeat 3 --trace t --session s -- sh app", STARTED, false, BOTH),
    ("test --instances 2 --trace t --session s -- sh app", STARTED, false, BOTH),
    ("test --simulated-time --duration 1d --trace t --session s -- sh app", STARTED, false, BOTH),
    ("test west.toml east.toml --session s -- sh app", STARTED, false, SESSIONS),
    ("test --baseline -- sh app", STARTED, false, &[]),
    ("test --simulated-time --duration 1d --baseline --json -- sh app", STARTED, false, &[]),
    ("test --input-command 'sh app' -- true", STARTED, false, &[]),
    ("test --seeds 0..2 --results r -- sh app", STARTED, false, &[("merge r", "FAILED")]),
    (
        "test --simulated-time --seeds 0..99999 --jobs 1 --results r --trace t -- sh -c false",
        Ready::File("r", 2),
        false,
        &[("merge r", "failed like seed 0"), ("check t", "FAILED: app1")],
    ),
    (
        "explore tiny.toml --seeds 0..99999999 --results r",
        Ready::File("r", 2),
        false,
        &[("merge r", "FAILED")],
    ),
    (
        "explore replicas.toml --exhaustive 3 --json --results r",
        Ready::File("r", 1),
        false,
        &[("merge r", "INCOMPLETE")],
    ),
    (
        "run long.toml --trace t --history h.edn",
        Ready::Shown(&[]),
        false,
        &[
            ("check t", "FAILED: the run was interrupted"),
            ("check h.edn", "the history is incomplete"),
        ],
    ),
    (
        "shell",
        Ready::Shown(&[("", "s> "), ("produce o --key Alice pan\r", "at offset 0")]),
        false,
        &[("run session.toml --all", "Alice")],
    ),
    (
        "play",
        Ready::Shown(&[("", "╭ b3 "), ("b11q", "Save this session?")]),
        false,
        &[("run playground.toml --all", "b1 crashes")],
    ),
];

fn directory() -> Directory {
    let directory = Directory::new();
    for name in ["west", "east"] {
        directory.write(&format!("{name}.toml"), TINY.replace("tiny", name));
    }
    let load = "load = { from = '2s', until = '29min', rate = 500 }";
    let long = TINY.replace(r#"send = [{ at = "0.5s", value = "1" }]"#, load);
    directory.write("long.toml", long.replace("1s", "30min"));
    directory.write("replicas.toml", include_str!("../../../../examples/exhaustive/replicas.toml"));
    directory.write("waiting", "status\nwait 1h\nwait 1h\n");
    let started = directory.path("started");
    directory.write("app", format!("echo > '{}'; while sleep 1; do :; done", started.display()));
    directory
}

fn handles_sighup(id: u32) -> bool {
    let status = fs::read_to_string(format!("/proc/{id}/status")).expect("the process exists");
    let mask = status.lines().find_map(|line| line.strip_prefix("SigCgt:\t"));
    mask.and_then(|mask| u64::from_str_radix(mask, 16).ok()).is_some_and(|mask| mask & 1 == 1)
}

fn stop_with(signal: Signal, (line, ready, succeeds, readers): (&str, Ready, bool, Readers)) {
    println!("{line}, {signal:?}");
    let (directory, mut command) = (directory(), terminal_command("sh"));
    command.args(["-c", &format!("exec \"$0\" {line}"), PROGRAM]);
    command.cwd(directory.path(""));
    let mut terminal = Terminal::start(command);
    let id = terminal.child.process_id().expect("the program is running");
    match ready {
        Ready::Shown(steps) => {
            for (keys, text) in steps {
                crate::terminal::play::press_and_wait(&mut terminal, keys, text);
            }
        }
        Ready::File(name, lines) => {
            let text = || fs::read_to_string(directory.path(name)).unwrap_or_default();
            terminal.wait(name, |_| text().lines().count() >= lines);
        }
    }
    wait_for("the signal handlers", || handles_sighup(id).then_some(()));
    send_signal(id, signal);
    if line == "shell" && signal == Signal::INT {
        // Ctrl-C does not end the shell.
        send_signal(id, Signal::TERM);
    }
    let status = terminal.wait_for_exit();
    assert_eq!(status, u32::from(!succeeds), "{}", terminal.raw_output);
    assert!(terminal.is_restored());
    for (reader, expected) in readers {
        let (_, text) = directory.run(reader);
        assert!(text.contains(expected), "{reader}: {text}\n{}", terminal.raw_output);
    }
}

#[test]
fn every_mode_saves_after_every_signal() {
    // Under `nohup`, the program would inherit that SIGHUP is ignored.
    signal_hook::flag::register(signal_hook::consts::SIGHUP, std::sync::Arc::default())
        .expect("SIGHUP can be handled");
    let can_simulate = tribunal_serve::lockstep::unavailability().is_none();
    for mode in MODES.iter().filter(|mode| can_simulate || !mode.0.contains("--simulated-time")) {
        for signal in [Signal::INT, Signal::TERM, Signal::HUP] {
            stop_with(signal, *mode);
        }
    }
}

#[test]
fn screen_ends_when_its_terminal_closes_without_sighup() {
    for arguments in [&["watch", "tiny.toml"][..], &[], &["play"]] {
        let directory = Directory::new();
        let size = PtySize { rows: 40, cols: 120, ..PtySize::default() };
        let pair = native_pty_system().openpty(size).expect("a pseudo-terminal opens");
        let mut command = terminal_command(PROGRAM);
        command.args(arguments);
        command.cwd(directory.0.path());
        command.set_controlling_tty(false);
        let mut child = pair.slave.spawn_command(command).expect("the program starts");
        let mut output = pair.master.try_clone_reader().expect("the terminal is readable");
        output.read_exact(&mut [0; 500]).expect("the program draws its screen");
        drop((output, pair));
        wait_for("the program to end", || child.try_wait().ok().flatten());
    }
}

#[test]
fn ignored_sighup_stays_ignored() {
    let script = "trap '' HUP; exec \"$0\" serve --port 0";
    let mut served = PipedProcess::start(shell_script(script).arg(PROGRAM));
    assert!(served.line().starts_with("ready: ") && !handles_sighup(served.child.id()));
}

#[test]
fn run_stops_with_advice_before_memory_runs_out() {
    let directory = directory();
    let script = "ulimit -d 200000; exec \"$0\" run long.toml --trace t";
    let (status, text) = finish(shell_script(script).arg(PROGRAM).current_dir(&directory.0));
    assert!(status == Some(2) && text.contains("shorten the run"), "{text}");
}

#[test]
fn incomplete_history_does_not_pass() {
    let directory = Directory::new();
    directory.run("run tiny.toml --quiet --history h.edn");
    assert_eq!(directory.run("check h.edn").0, 0);
    let mark = "{:process :nemesis, :type :info, :f :tribunal/incomplete}";
    directory.write("h.edn", directory.read("h.edn") + mark);
    let (status, text) = directory.run("check h.edn --json");
    assert!(status == 3 && text.contains(r#""valid":"unknown""#), "{text}");
}
