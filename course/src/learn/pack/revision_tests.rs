//! Tests that an answer is graded with the simulator rules of its course version.

use tribunal_core::trace::REVISION;

use super::*;
use crate::grading::marks::{Grader, Status};

/// The shutdown is controlled only without a rule of revision 3.
const SCENARIO: &str = r#"
name = "stop"
edition = 3
duration = "6s"
cluster = { brokers = 2, config = { "controlled.shutdown.enable" = false } }
topics = [{ name = "t", assignment = [[1, 2]] }]
faults = [{ at = "3s", shutdown = "b1" }]
"#;

const EXERCISE: &str = r#"
title = "Stop"
minutes = 1
scenario = "scenarios/stop.toml"
task = "Move the leadership."
may = { set = ["topic.t.flush.ms"] }
starter = ''
hints = ["Set any interval."]
solution = 'set = { "topic.t.flush.ms" = 5 }'

[[goals]]
text = "The leadership moves."
why = "The shutdown is not controlled."
one-run = true
counts = { elections = ">= 1" }
"#;

fn pack(revisions: &str) -> Result<Pack, PackError> {
    let manifest = format!("version = 3\nrevisions = {{ {revisions} }}");
    let files =
        [(MANIFEST, manifest.as_str()), ("stop.toml", EXERCISE), ("scenarios/stop.toml", SCENARIO)];
    Pack::from_public_files(files.map(|(path, text)| (path.to_owned(), text.to_owned())).into())
}

#[test]
fn built_in_course_has_a_version_for_the_current_revision() {
    let pack = Pack::built_in();
    let revisions = &pack.0.manifest.revisions;
    assert_eq!(revisions.get("6"), Some(&5), "a released version keeps its revision");
    assert_eq!(revisions.get(&pack.version().to_string()), Some(&REVISION), "add a course version");
}

#[test]
fn rejects_invalid_versions_and_newer_revisions() {
    let message = |revisions: &str| pack(revisions).expect_err(revisions).message;
    assert!(message("x = 5").contains("not a version number"));
    assert!(message(&format!("1 = {}", REVISION + 1)).contains("upgrade Tribunal"));
}

#[test]
fn answer_passes_with_the_rules_of_its_receipt() {
    let mut pack = pack("").expect("the pack is valid");
    // A manifest cannot select revision 2, because that revision is not replayable.
    Arc::get_mut(&mut pack.0).expect("the pack is not shared").revisions.insert(2, Some(2));
    let exercise = pack.load("stop", "stop.toml", None).expect("the exercise is valid");
    let mark = |oldest, receipt| {
        Grader::new(pack.clone(), oldest, false, false).mark(&exercise, &exercise.solution, receipt)
    };
    let old = mark(3, 2);
    assert_eq!(old.status, Status::Passed, "{}", old.feedback);
    assert!(old.feedback.contains("simulator revision 2"), "{}", old.feedback);
    assert_eq!(mark(3, 1).status, Status::Passed);
    assert_eq!(mark(3, 3).status, Status::Earlier);
    assert_eq!(mark(2, 3).status, Status::Passed);
}
