//! Tests that the program reports its simulator revision and does not mix the results of different
//! revisions.

use serde_json::Value;
use tribunal_core::live::replay::SessionFile;
use tribunal_core::trace::{PROGRAM, REVISION, revision};

use crate::support::directory::Directory;

#[test]
fn version_and_session_name_revision() {
    let directory = Directory::new();
    assert_eq!(
        directory.run("--version").1,
        format!("tribunal {PROGRAM} (simulator revision {REVISION})\n")
    );
    directory.run("serve --port 0 --session new.session");
    let session = SessionFile::read(&directory.path("new.session")).expect("the session was saved");
    assert_eq!(revision::split(&session.written_by), (PROGRAM, Some(REVISION)));
}

#[test]
fn results_of_different_revisions_are_not_combined() {
    let directory = Directory::new();
    directory.run("explore tiny.toml --seeds 0..2 --results current");
    let (results, key) = (directory.read("current"), format!(",\"revision\":{REVISION}"));
    directory.write("other", results.replace(&key, ",\"revision\":0"));
    directory.write("newer", results.replace(&key, ",\"revision\":9999"));
    directory.rejects("explore tiny.toml --seeds 0..2 --results newer", "Upgrade Tribunal");
    directory.write("old", results.replace(&key, ""));
    for file in ["other", "old"] {
        directory
            .rejects(&format!("explore tiny.toml --seeds 0..2 --results {file}"), "cannot resume");
    }
    directory.rejects("merge current other", "simulator revision 0");
    let (status, printed) = directory.run("merge current old");
    assert!(status == 0 && printed.contains("unknown simulator revision"), "{printed}");
}

#[test]
fn oldest_results_keep_their_coverage() {
    let directory = Directory::empty();
    directory.write("old", include_bytes!("../../data/storm-results-53c3ee21.jsonl"));
    let (_, printed) = directory.run("merge old --json");
    let json: Value = serde_json::from_str(&printed).expect("the output is JSON");
    assert_eq!(json.pointer("/coverage/message-to-stopped-process/runs"), Some(&1.into()));
}
