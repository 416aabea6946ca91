//! Tests the log lab with Python programs. `.ci/full labs` also verifies every stage of both labs.

use std::fs;

use tribunal_tests::{first_or_all, skips_without};

use crate::support::directory::Directory;

const SOLUTION: &str =
    include_str!("../../../../course/exercises/private/log-lab/python/broker.py");

fn with_broker(source: &str) -> Directory {
    let directory = Directory::empty();
    assert_eq!(directory.run("learn next log-lab").0, 0);
    directory.write("log-lab/broker.py", source);
    directory
}

/// Returns the exit status of a command, and its output on one line.
fn run(directory: &Directory, line: &str) -> (i32, String) {
    let (status, text) = directory.run(line);
    (status, text.split_whitespace().collect::<Vec<_>>().join(" "))
}

#[test]
#[ignore = "slow"]
fn lost_record_is_shrunk_and_opens_with_debug_output() {
    if skips_without("python3") {
        return;
    }
    let directory = with_broker(&SOLUTION.replace("if request[\"acks\"] == \"all\":", "if False:"));
    let (status, text) = run(&directory, "learn check log-4-watermark");
    assert!(
        status == 1
            && text.contains("but the leader b3")
            && text.contains("tribunal book 06-acknowledgments"),
        "{text}"
    );
    let command = text
        .split("see tribunal ")
        .nth(1)
        .and_then(|rest| rest.split(" Not passed").next())
        .expect("the output has a command that opens the trace");
    let (status, frame) = run(&directory, &format!("{command} --snapshot 140x45"));
    assert!(
        status == 0 && frame.contains("b2 | epoch 0 has the leader b1") && !frame.contains("p2"),
        "{frame}"
    );
    directory.rejects("check log-4-watermark.trace", "failed lab program");
}

#[test]
fn misbehaving_program_gets_explanation() {
    if skips_without("python3") {
        return;
    }
    let reply = |actions: &str| {
        format!(
            "import json, sys\n\
             for line in sys.stdin:\n    print(json.dumps({{'id': json.loads(line)['id'], \
             'actions': {actions}}}), flush=True)"
        )
    };
    for (source, phrase) in first_or_all([
        ("raise ValueError('\\x1b[2Jbroken')".to_owned(), "exited instead of replying"),
        ("print('hello')".to_owned(), "printed invalid JSON"),
        (
            "import time\ninput()\nprint('{\"id\": 1, \"actions\": []}', flush=True)\n\
             time.sleep(60)"
                .to_owned(),
            "did not reply within 5 s",
        ),
        ("for _ in range(10**6): print('x' * 99, end='')".to_owned(), "a line of more than 1 MB"),
        (
            "import sys\nfor _ in range(10**5): print('x' * 99, file=sys.stderr)".to_owned(),
            "more than 64 KB of debug output",
        ),
        (
            "for _ in range(10**5): print('{\"id\": 1, \"actions\": []}')".to_owned(),
            "does not have the `id` of its input",
        ),
        (reply("[{'type': 'explode'}]"), "unknown variant `explode`"),
        (reply("[{'type': 'send', 'to': 'b9', 'body': {}}]"), "no process named `b9`"),
        (
            reply("[{'type': 'append', 'records': [{'offset': 7, 'value': 'A0'}]}]"),
            "the log ends at offset 0",
        ),
        (reply("[{'type': 'sync'}] * 40000"), "100,000 actions"),
        (reply("[]"), "did not respond within 100 ms"),
        (
            SOLUTION.replace(
                "self.set_timer(\"tick\", ",
                "self.set_timer(str(__import__('os').getpid()), ",
            ),
            "its actions differed",
        ),
    ]) {
        let (status, text) = run(&with_broker(&source), "learn check log-1-append");
        assert!(
            status == 1 && text.contains(phrase) && !text.contains('\u{1b}'),
            "{source}\n{text}"
        );
    }
}

#[test]
#[ignore = "slow"]
fn teacher_runs_programs_only_on_request() {
    if skips_without("python3") {
        return;
    }
    let directory = with_broker(SOLUTION);
    assert_eq!(directory.run("learn receipt ann").0, 0);
    fs::create_dir(directory.path("pack")).expect("the directory can be created");
    directory
        .write("pack/pack.toml", "assignments = [{ name = 'one', exercises = ['log-1-append'] }]");
    let (status, text) = run(&directory, "learn grade ann.receipt.toml --pack pack --csv");
    assert!(status == 1 && text.contains(",ungraded") && text.contains("--run-programs"), "{text}");
    let (status, text) =
        run(&directory, "learn grade ann.receipt.toml --pack pack --csv --run-programs");
    assert!(status == 0 && text.ends_with("1,1,passed"), "{text}");
    directory
        .write("ben.receipt.toml", "version = '0'\n[answers]\nlog-lab = '\"../outside\" = \"\"'");
    let (status, text) =
        run(&directory, "learn grade ben.receipt.toml --pack pack --csv --run-programs");
    assert!(status == 1 && text.ends_with("unreadable"), "{text}");
}

#[test]
fn project_is_never_overwritten() {
    let directory = with_broker("# mine");
    assert!(
        run(&directory, "learn next log-2-recovery --language rust")
            .1
            .contains("log-lab already exists")
    );
    directory.rejects("learn reset log-lab --yes --language cobol", "python, rust, other");
    assert_eq!(directory.read("log-lab/broker.py"), "# mine");
    assert_eq!(directory.run("learn reset log-lab --yes --language rust").0, 0);
    assert!(
        directory.read("log-lab.1/broker.py") == "# mine"
            && directory.path("log-lab/Cargo.toml").exists()
    );
}

#[test]
#[ignore = "slow"]
fn missing_sync_and_false_high_watermark_are_explained() {
    if skips_without("python3") {
        return;
    }
    let reported = "records, \"high_watermark\": self.high_watermark";
    for (stage, old, new, phrase) in [
        (
            "log-3-replication",
            "self.disk.sync()",
            "hasattr(self, 'leader') and self.is_leader() and self.disk.sync()",
            "No follower synced",
        ),
        (
            "log-4-watermark",
            reported,
            "records, 'high_watermark': self.disk.end",
            "did not have offset",
        ),
        ("log-4-watermark", reported, "records, 'high_watermark': 0", "must be below the high"),
    ] {
        let (status, text) =
            run(&with_broker(&SOLUTION.replace(old, new)), &format!("learn check {stage}"));
        assert!(status == 1 && text.contains(phrase), "{text}");
    }
}
