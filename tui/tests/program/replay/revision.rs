//! Tests that the program reports its simulator revision and does not mix the results of different
//! revisions.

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
    directory.rejects("explore tiny.toml --seeds 0..2 --results newer", "upgrade Tribunal");
    directory.write("old", results.replace(&key, ""));
    for line in ["merge current FILE", "explore tiny.toml --seeds 0..2 --results FILE"] {
        directory.rejects(&line.replace("FILE", "other"), "simulator revision 0");
        let (status, printed) = directory.run(&line.replace("FILE", "old"));
        assert!(status == 0 && printed.contains("unknown simulator revision"), "{printed}");
    }
}

#[test]
fn resumed_search_keeps_its_revision() {
    let directory = Directory::new();
    directory.run("explore tiny.toml --seeds 0..1 --results runs");
    let key = format!(",\"revision\":{REVISION}");
    directory.write("runs", directory.read("runs").replace(&key, ",\"revision\":5"));
    let (status, printed) = directory.run("explore tiny.toml --seeds 0..2 --results runs --json");
    assert!(status == 0 && printed.contains("\"revision\":5"), "{printed}");
}
