//! Tests that no command overwrites its own files, and that a closed output pipe does not hide a
//! verdict.

use std::fs;
use std::process::Stdio;

use crate::support::directory::{Directory, FAILING, TINY};

/// Every command that writes a file and reads `tiny.toml`, with `OUT` in place of the output path.
const WRITERS: [&str; 10] = [
    "run tiny.toml --trace OUT",
    "run tiny.toml --metrics OUT",
    "run tiny.toml --history OUT",
    "export tiny.toml -o OUT",
    "shrink tiny.toml -o OUT",
    "explore tiny.toml --results OUT",
    "replay tiny.toml --trace OUT",
    "serve tiny.toml --port 0 --session OUT",
    "test tiny.toml --trace OUT -- true",
    "test tiny.toml --session OUT -- true",
];

#[cfg(unix)]
#[test]
fn output_cannot_overwrite_input_file_even_through_link() {
    let directory = Directory::new();
    std::os::unix::fs::symlink("tiny.toml", directory.path("symbolic"))
        .expect("the symbolic link can be created");
    fs::hard_link(directory.path("tiny.toml"), directory.path("hard"))
        .expect("the hard link can be created");
    fs::create_dir(directory.path("sub")).expect("the directory can be created");
    for line in WRITERS {
        for name in ["tiny.toml", "./sub/../tiny.toml", "symbolic", "hard"] {
            directory.rejects(&line.replace("OUT", name), "is an input of this command");
        }
    }
    directory
        .rejects("test --expect o=tiny.toml --trace hard -- true", "is an input of this command");
    directory
        .rejects("test --trace hard -- true --config=tiny.toml", "is an input of this command");
    directory.rejects("serve --port 0 --session input", "is the standard input of this command");
    let (_, printed) = directory.run_with_input("serve tiny.toml --port 0", "save hard\nquit\n");
    assert!(printed.contains("`save` would overwrite hard"), "{printed}");
    assert_eq!(directory.read("tiny.toml"), TINY);
}

#[cfg(unix)]
#[test]
fn two_outputs_cannot_be_written_to_same_file() {
    let directory = Directory::new();
    std::os::unix::fs::symlink("new", directory.path("dangling"))
        .expect("the symbolic link can be created");
    for line in [
        "run tiny.toml --trace new --history ./new",
        "run tiny.toml --metrics new --history dangling",
        "test --trace new --session ./new -- true",
        "serve --port 0 --control new --session new",
        "serve --port 0 --user ann --passwords . --session ann.conf",
    ] {
        directory.rejects(line, "is also written by");
    }
    assert!(!directory.path("new").exists());
    let report = fs::File::create(directory.path("report")).expect("the file can be created");
    let status = directory
        .command("run tiny.toml --metrics report")
        .stdout(report)
        .stderr(Stdio::null())
        .status();
    assert_eq!(status.expect("the program starts").code(), Some(2));
    assert_eq!(directory.run("run tiny.toml --metrics /dev/null --history /dev/null").0, 0);
}

#[test]
fn output_path_is_checked_before_work_starts() {
    let directory = Directory::new();
    directory.write("protected", "");
    let mut permissions =
        fs::metadata(directory.path("protected")).expect("the file exists").permissions();
    permissions.set_readonly(true);
    fs::set_permissions(directory.path("protected"), permissions).expect("the test owns the file");
    for line in WRITERS {
        for (name, reason) in [
            ("missing/file", "does not exist"),
            (".", "is a directory"),
            ("protected", "is read-only"),
        ] {
            directory.rejects(&line.replace("OUT", name), reason);
        }
    }
    directory.rejects("explore tiny.toml --shrink tiny.toml/small", "cannot write tiny.toml/small");
}

#[test]
fn each_alternative_configuration_writes_separate_output_files() {
    let directory = Directory::new();
    let rule = r#"rules = [{ name = "all", set = { "producer.p1.acks" = "all" }, violated = [] }]"#;
    directory.write("rules.toml", format!("{TINY}{rule}"));
    assert_eq!(directory.run("run rules.toml --rules --trace run.trace").0, 0);
    let (_, printed) = directory.run("diff run.trace run-1.trace");
    assert!(printed.contains("settings: none / producer.p1.acks=all"), "{printed}");
}

#[test]
#[ignore = "slow"]
fn shrunk_scenario_does_not_overwrite_input_file() {
    let directory = Directory::new();
    // Without its expectations, this exhibit fails the check after which the file is named.
    let (_, exhibit) = tribunal_core::scenario::embedded("r6").expect("the exhibit is built in");
    let (failing, _) = exhibit.split_once("[expect]").expect("the exhibit has expectations");
    directory.write("acks-all-durable.toml", failing);
    let (status, printed) = directory.run("explore acks-all-durable.toml --seeds 0..1 --shrink .");
    assert!(status == 1 && directory.path("acks-all-durable-2.toml").exists(), "{printed}");
    assert_eq!(directory.read("acks-all-durable.toml"), failing);
}

#[test]
fn exit_status_after_broken_pipe_reflects_verdict_or_is_141() {
    let directory = Directory::new();
    directory.write("failing.toml", FAILING);
    for (line, status) in [
        ("run failing.toml --trace failing.trace", 1),
        ("run failing.toml --json", 1),
        ("run tiny.toml --all --trace tiny.trace --history tiny.edn", 0),
        ("check failing.trace", 1),
        ("diff tiny.trace failing.trace", 1),
        ("explore failing.toml --seeds 0..2 --results failing.jsonl", 1),
        ("merge failing.jsonl", 1),
        ("explore tiny.toml --seeds 0..1000000 --json", 141),
        ("verify tiny.toml --seeds 0..1", 0),
        ("museum", 141),
        ("shell", 141),
        ("book", 0),
        ("export tiny.toml", 0),
    ] {
        assert_eq!(directory.status_with_closed_pipe(line), Some(status), "{line}");
    }
    assert!(
        directory.read("tiny.edn").contains(":send"),
        "files are written although the report is not"
    );
    #[cfg(unix)]
    assert_eq!(directory.status_with_closed_pipe("test --repeat 10000 -- false"), Some(1));
}

#[test]
fn password_file_may_use_bom_crlf_and_utf16() {
    let text = "\u{feff}\r\n secret \r\n\r\n";
    for bytes in [text.into(), text.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<u8>>()]
    {
        let directory = Directory::new();
        fs::create_dir(directory.path("users")).expect("the directory can be created");
        directory.write("users/ann.password", bytes);
        let (status, printed) = directory.run("serve --port 0 --user ann --passwords users");
        assert_eq!(status, 0, "{printed}");
        assert!(directory.read("users/ann.conf").contains("sasl.password=secret\n"));
    }
}

#[test]
fn session_file_is_never_replaced_without_copy() {
    let session = include_bytes!("../../data/halt-53c3ee21.session");
    for line in ["run tiny.toml --trace saved", "serve --port 0 --session saved", "shell"] {
        let directory = Directory::new();
        directory.write("saved", session);
        let (_, printed) = directory.run_with_input(line, "save saved\nquit\n");
        assert!(printed.contains("kept as saved.1"), "{line}: {printed}");
        assert!(fs::read(directory.path("saved.1")).is_ok_and(|bytes| bytes == session), "{line}");
    }
}

#[test]
fn shrink_saves_result_at_time_limit() {
    let directory = Directory::empty();
    let (status, printed) = directory.run("shrink 06-lost-ack --time 0s -o small.toml");
    assert!(status == 0 && printed.contains("stopped early"), "{printed}");
    assert!(directory.read("small.toml").contains("any-ack-durable"));
    assert_eq!(directory.run("run small.toml").0, 0);
}

#[cfg(unix)]
#[test]
#[ignore = "slow"]
fn shrink_saves_result_after_signal() {
    use rustix::process::Signal;

    for signal in [Signal::INT, Signal::TERM] {
        let directory = Directory::empty();
        let mut command = crate::support::environment::terminal_program(
            "shrink storm --seed 0 --set truncation=high-watermark --jobs 1 -o".split(' '),
        );
        command.arg(directory.path("small.toml"));
        let mut terminal = crate::support::process::Terminal::start(command);
        terminal.wait_for("the progress line", |screen| screen.contains("events"));
        let id = terminal.child.process_id().expect("the program is running");
        crate::support::process::send_signal(id, signal);
        terminal.wait_for("the result", |screen| screen.contains("stopped early"));
        assert_eq!(terminal.wait_for_exit(), 0);
        let (status, printed) = directory.run("run small.toml --quiet");
        assert!(status == 1 && printed.contains("\nFAILED: "), "{printed}");
    }
}

#[cfg(unix)]
#[test]
fn failed_write_leaves_no_starter_or_scenario_cut_off() {
    use crate::support::environment::PROGRAM;

    for (command, file) in [("new shop", "shop.toml"), ("learn --dir . next 6", "06-durable.toml")]
    {
        let (full, free) = (Directory::empty(), Directory::empty());
        // With this limit, every write fails as it does on a full disk.
        let script = format!("trap '' XFSZ; ulimit -f 0; exec \"$0\" {command}");
        let mut shell = std::process::Command::new("/bin/sh");
        let output = shell.args(["-c", &script, PROGRAM]).current_dir(full.path("")).output();
        assert_eq!(output.expect("the shell runs").status.code(), Some(2), "{command}");
        assert!(!full.path(file).exists(), "{command}");
        assert_eq!([&full, &free].map(|directory| directory.run(command).0), [0, 0], "{command}");
        assert_eq!(full.read(file), free.read(file));
    }
}
