//! Tests that runs change only together with the simulator revision.
//!
//! The scenarios in `tests/data/frozen` never change. `hashes.tsv` in that directory has one row
//! for each released revision and scenario, and rows are only ever added.
//!
//! `tests/data/frozen/1e06a8d5` has every scenario file of that commit as one compressed JSON
//! object, with the trace hashes that simulator revision 3 computes for two seeds.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;

use flate2::read::GzDecoder;
use tribunal::trace::fingerprint::RunDigest;
use tribunal::trace::{PROGRAM, REVISION};
use tribunal::{Event, Fact, Trace, WorldFact};
use tribunal_core::internal::is_replayable;
use tribunal_scenario::internal::with_revision;
use tribunal_tests::{parse_valid, quick_or, run_text, sample};
use xxhash_rust::xxh64::xxh64;

const DIRECTORY: &str = "data/frozen";
const HASHES: &str = "data/frozen/hashes.tsv";
/// The revisions that no release has had.
const UNRELEASED: std::ops::RangeInclusive<u32> = 6..=12;
const SEED: u64 = 7;
const RECORD: &str = "RECORD_REVISION=1 cargo test --release --test runs frozen";

fn frozen_scenarios() -> Vec<PathBuf> {
    let entries = fs::read_dir(DIRECTORY).expect("the directory exists");
    let mut files: Vec<PathBuf> =
        entries.map(|entry| entry.expect("the directory is readable").path()).collect();
    files.retain(|file| file.extension().is_some_and(|extension| extension == "toml"));
    files.sort();
    files
}

/// Hashes all events except the first one, which contains the version of the program.
fn hash(events: &[Event]) -> String {
    let mut bytes = Vec::new();
    events.iter().skip(1).for_each(|event| event.put(&mut bytes));
    format!("{:016x}", xxh64(&bytes, 0))
}

#[test]
fn frozen_runs_change_only_with_revision() {
    let recorded = fs::read_to_string(HASHES).expect("the file exists");
    let (mut changed, mut new_rows) = (Vec::new(), String::new());
    let is_recording = std::env::var_os("RECORD_REVISION").is_some();
    let interval = if is_recording { 1 } else { quick_or(7, 1) };
    for file in frozen_scenarios().into_iter().step_by(interval) {
        let name = file.file_name().expect("a file has a name").display().to_string();
        let actual =
            hash(run_text(&fs::read_to_string(&file).expect("the file is text"), SEED).events());
        let key = format!("{REVISION}\t{name}\t");
        let expected: Vec<&str> =
            recorded.lines().filter_map(|row| row.strip_prefix(&key)).collect();
        if expected.is_empty() {
            new_rows += &format!("{key}{actual}\n");
        } else if expected != [actual] {
            changed.push(name);
        }
    }
    assert!(
        changed.is_empty(),
        "the runs of {changed:?} differ from simulator revision {REVISION}. If the change is \
         intended, make it a rule of a new revision and run `{RECORD}`"
    );
    if !new_rows.is_empty() {
        assert!(is_recording, "revision {REVISION} lacks some hashes; run `{RECORD}`");
        fs::write(HASHES, recorded + &new_rows).expect("the file is writable");
    }
}

#[test]
fn frozen_runs_repeat_with_the_rules_of_their_revision() {
    let recorded = fs::read_to_string(HASHES).expect("the file exists");
    let rows = recorded.lines().filter_map(|row| {
        let (revision, rest) = row.split_once('\t')?;
        Some((revision.parse().ok()?, rest.split_once('\t')?))
    });
    let rows = rows.filter(|(revision, _)| is_replayable(Some(*revision)));
    for (revision, (name, expected)) in sample(rows, 6) {
        let text = fs::read_to_string(Path::new(DIRECTORY).join(name)).expect("the file is text");
        let outcome = tribunal::run(&with_revision(&parse_valid(&text), revision), SEED);
        assert_eq!(hash(outcome.events()), expected, "{name} in revision {revision}");
    }
}

#[test]
fn released_scenario_files_keep_their_hashes() {
    let archive =
        fs::File::open("data/frozen/1e06a8d5/scenarios.json.gz").expect("the file exists");
    let json =
        std::io::read_to_string(GzDecoder::new(archive)).expect("the file is compressed text");
    let texts: BTreeMap<String, String> =
        serde_json::from_str(&json).expect("the file maps paths to texts");
    let rows = fs::read_to_string("data/frozen/1e06a8d5/hashes.tsv").expect("the file exists");
    assert_eq!(rows.lines().skip(1).count(), 2 * texts.len());
    let mut changed = Vec::new();
    for row in sample(rows.lines().skip(1), 111) {
        let [file, seed, expected] =
            row.split('\t').collect::<Vec<_>>().try_into().expect("a row has three columns");
        let outcome = run_text(
            texts.get(file).expect("the archive has the file"),
            seed.parse().expect("the seed is a number"),
        );
        let mut bytes = Vec::new();
        for mut event in outcome.events().iter().cloned() {
            // The trace hash includes the version of the program.
            if let Fact::World(WorldFact::RunStarted { run }) = &mut event.fact {
                "0.1.0".clone_into(&mut Arc::make_mut(run).version);
            }
            event.put(&mut bytes);
        }
        if format!("{:016x}", xxh64(&bytes, 0)) != expected {
            changed.push(format!("{file} with seed {seed}"));
        }
    }
    assert!(
        changed.is_empty(),
        "these runs have changed, so limit the new behavior to a rule of edition 3: \
         {changed:#?}"
    );
}

#[test]
fn digest_in_saved_fingerprints_never_changes() {
    let trace =
        Trace::read(Path::new("data/released/ce751cb2/lost-ack.trace.gz")).expect("an old trace opens");
    assert_eq!(format!("{:06x}", RunDigest::from_events(&trace.events).value()), "63b100");
}

#[test]
fn committed_hashes_are_never_replaced() {
    let recorded = fs::read_to_string(HASHES).expect("the file exists");
    for name in recorded.lines().filter_map(|row| row.split('\t').nth(1)) {
        assert!(
            Path::new(DIRECTORY).join(name).is_file(),
            "the frozen scenario {name} was removed"
        );
    }
    if tribunal_tests::skips_without("git") {
        return;
    }
    let log = Command::new("git")
        .args(["log", "--patch", "--no-color", "--format=", "--", HASHES])
        .output()
        .expect("git is installed");
    if !log.status.success() {
        return tribunal_tests::report_skipped("git cannot read the history of this directory");
    }
    let log = String::from_utf8_lossy(&log.stdout);
    for row in
        log.lines().filter_map(|line| line.strip_prefix('+')).filter(|row| !row.starts_with('+'))
    {
        let revision = row.split('\t').next().and_then(|number| number.parse().ok());
        assert!(
            revision.is_some_and(|revision| UNRELEASED.contains(&revision))
                || recorded.lines().any(|line| line == row),
            "restore the row `{row}` in {HASHES}, and increase REVISION instead"
        );
    }
}

#[test]
fn trace_file_keeps_its_revision() {
    let file = Path::new(env!("CARGO_TARGET_TMPDIR")).join("revision.trace");
    let new = run_text("name = \"idle\"\nduration = \"1s\"\ncluster = { brokers = 1 }", 1)
        .trace
        .expect("the trace is kept");
    let old =
        Trace::read(Path::new("data/released/ce751cb2/lost-ack.trace.gz")).expect("an old trace opens");
    for (trace, expected) in [(new, (PROGRAM, Some(REVISION))), (old, ("0.1.0", None))] {
        trace.write(&file).expect("the directory is writable");
        let saved = Trace::read(&file).expect("the trace opens");
        assert_eq!((saved.version(), saved.revision()), expected);
    }
}
