//! Tests that no option that writes a file loses what the user had under that name.

use std::fs;
use std::path::Path;

use crate::support::directory::{Directory, FAILING, TINY};

const NOTES: &str = "my notes\n";

/// A command for each option that writes a file, and the file that it writes.
const WRITERS: [(&str, &str); 24] = [
    ("run tiny.toml --trace out", "out"),
    ("run tiny.toml --metrics out", "out"),
    ("run tiny.toml --history out", "out"),
    ("explore failing.toml --seeds 0..1 --shrink own", "own/no-duplicates.toml"),
    ("explore tiny.toml --seeds 0..1 --results out", "out"),
    ("export tiny.toml --format text --output out", "out"),
    ("shrink failing.toml --output out", "out"),
    ("import server.properties --output out", "out"),
    ("audit server.properties --runs 3 --only broker-crash --no-fixes --markdown out", "out"),
    ("audit server.properties --replay broker-crash --seed 1 --save out", "out"),
    ("replay saved.session --trace out", "out"),
    ("test --trace out -- true", "out"),
    ("test --session out -- true", "out"),
    ("test --outages none --junit out -- true", "out"),
    ("test --outages none --results out -- true", "out"),
    ("serve --port 0 --session out", "out"),
    ("serve --port 0 --control own/socket", "own/socket"),
    ("serve --port 0 --tls own", "own/client.properties"),
    ("serve users.toml --port 0 --passwords own", "own/shop.properties"),
    ("book --files own", "own/examples/course/outbox.py"),
    ("book --html own", "own/index.html"),
    ("learn --dir own next 06-durable", "own/06-durable.toml"),
    ("new out", "out.toml"),
    ("shell", "out"),
];

/// The options that name a path and never write to it.
const READERS: [&str; 5] =
    ["--input", "--input-records", "--expect", "--pack", "--allow-connection"];

fn directory() -> Directory {
    let directory = Directory::new();
    directory.write("failing.toml", FAILING);
    directory.write("users.toml", format!("{TINY}users = [{{ name = \"shop\" }}]"));
    directory.write("server.properties", "process.roles=broker,controller\nnode.id=1\n");
    directory.write("saved.session", include_bytes!("../../data/halt-53c3ee21.session"));
    fs::create_dir(directory.path("own")).expect("the directory is writable");
    directory
}

fn has_content(path: &Path, content: &[u8]) -> bool {
    fs::read(path).is_ok_and(|bytes| bytes == content)
}

#[test]
fn edited_file_survives_every_option() {
    for (line, file) in WRITERS {
        let directory = directory();
        let input = if line == "shell" { "save out\nquit\n" } else { "quit\n" };
        // A text keeps its form when a user edits it, so the file starts as a generated one.
        let (_, printed) = directory.run_with_input(line, input);
        assert!(directory.path(file).exists() || line.contains("--control"), "{line}: {printed}");
        let generated = fs::read_to_string(directory.path(file)).unwrap_or_default();
        let edited = format!("{NOTES}{generated}");
        directory.write(file, &edited);

        let (_, printed) = directory.run_with_input(line, input);
        let is_kept = |name: &str| has_content(&directory.path(name), edited.as_bytes());
        assert!(is_kept(file) || is_kept(&format!("{file}.1")), "{line}: {printed}");
    }
}

#[test]
fn every_option_with_path_is_covered() {
    let directory = Directory::empty();
    let (_, list) = directory.run("--list commands");
    let commands = list.lines().filter(|line| line.starts_with("  "));
    let mut options = 0;
    for command in commands.filter_map(|line| line.split_whitespace().next()) {
        let (_, help) = directory.run(&format!("{command} --help"));
        for line in help.lines().filter(|line| line.trim_start().starts_with('-')) {
            let mut words = line.split_whitespace().skip_while(|word| !word.starts_with("--"));
            let (Some(option), Some(value)) = (words.next(), words.next()) else { continue };
            if !["FILE", "DIR", "PATH"].iter().any(|name| value.contains(name)) {
                continue;
            }
            let is_tested = WRITERS.iter().any(|(line, _)| {
                line.starts_with(&format!("{command} ")) && line.contains(&format!(" {option} "))
            });
            assert!(is_tested || READERS.contains(&option), "add `{command} {option}` to a list");
            options += 1;
        }
    }
    assert!(options >= WRITERS.len(), "the help shows only {options} options with a path");
}

#[test]
fn trace_replaces_trace_without_copy() {
    let directory = Directory::new();
    for seed in [1, 2] {
        directory.run(&format!("run tiny.toml --seed {seed} --trace out"));
    }
    assert!(directory.path("out").exists() && !directory.path("out.1").exists());
}

#[test]
fn compressed_output_can_be_read_again() {
    let directory = directory();
    for (writer, file, reader) in [
        ("run tiny.toml --trace", "a.trace.gz", "check"),
        ("run 01-one-log --history", "a.edn.gz", "check"),
        ("import server.properties --output", "a.toml.gz", "import server.properties --output"),
        ("shrink failing.toml --output", "b.toml.gz", "run"),
        ("serve --port 0 --session", "a.session.gz", "replay"),
        ("explore tiny.toml --seeds 0..2 --results", "a.jsonl.gz", "merge"),
        ("explore tiny.toml --seeds 0..2 --results", "a.jsonl.gz", "merge"),
    ] {
        let (_, printed) = directory.run(&format!("{writer} {file}"));
        let bytes = fs::read(directory.path(file)).unwrap_or_default();
        assert!(bytes.starts_with(&[0x1f, 0x8b]), "{writer}: {printed}");
        let (status, printed) = directory.run(&format!("{reader} {file}"));
        assert_ne!(status, 2, "{reader} {file}: {printed}");
    }
}
