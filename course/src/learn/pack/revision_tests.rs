//! Tests that a pack of an earlier simulator revision keeps its scenarios.

use tribunal_core::config::Profile;

use super::*;

const SCENARIO: &str = r#"
name = "idle"
duration = "1s"
cluster = { brokers = 1 }
"#;

const EXERCISE: &str = r#"
title = "Idle"
minutes = 1
scenario = "SCENARIO"
task = "Wait."
goals = [{ text = "No election occurs.", counts = { elections = "= 0" } }]
"#;

/// Returns a pack of version 3 whose only exercise names `scenario`, as does its version 2.
fn pack(revisions: &str, scenario: &str) -> Result<Pack, PackError> {
    let files = [
        (MANIFEST, format!("version = 3\nrevisions = {{ {revisions} }}")),
        ("idle.toml", EXERCISE.replace("SCENARIO", scenario)),
        ("earlier/idle.2.toml", EXERCISE.replace("SCENARIO", scenario)),
        ("scenarios/idle.toml", SCENARIO.to_owned()),
    ];
    Pack::from_public_files(files.map(|(path, text)| (path.to_owned(), text)).into())
}

fn profile(exercise: &Exercise) -> Profile {
    exercise.scenario().expect("the scenario is valid").profile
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
    let message = |revisions: &str| pack(revisions, "").expect_err(revisions).message;
    assert!(message("x = 5").contains("not a version number"));
    assert!(message(&format!("1 = {}", REVISION + 1)).contains("upgrade Tribunal"));
}

#[test]
fn migrates_only_the_texts_of_earlier_revisions() {
    // The expected profiles of the current exercise and of its earlier version.
    for (revisions, scenario, expected) in [
        ("", "scenarios/idle.toml", [Profile::Kafka, Profile::Kafka]),
        ("3 = 14", "scenarios/idle.toml", [Profile::Fast, Profile::Fast]),
        ("2 = 14, 3 = 15", "scenarios/idle.toml", [Profile::Kafka, Profile::Kafka]),
        ("3 = 14", "exercises/one-log", [Profile::Fast, Profile::Fast]),
        ("2 = 14, 3 = 15", "exercises/one-log", [Profile::Kafka, Profile::Fast]),
        ("3 = 14", "01-one-log", [Profile::Kafka, Profile::Kafka]),
    ] {
        let pack = pack(revisions, scenario).expect("the pack is valid");
        let exercise = pack.exercises(None).expect("the exercise is valid").remove(0);
        let (_, earlier) = exercise.earlier_versions().remove(0);
        assert_eq!([profile(&exercise), profile(&earlier)], expected, "{revisions} {scenario}");
    }
}

#[test]
fn earlier_scenarios_state_their_edition_and_parse() {
    let pack = Pack::built_in();
    for (name, text) in pack.files_in("earlier/scenarios/") {
        let table: toml::Table = text.parse().expect("the text is valid TOML");
        assert!(table.contains_key("edition"), "without `edition`, {name} has edition 1");
        tribunal_core::scenario::Scenario::read_stored(text, name, Some(LAST_MIGRATED_REVISION))
            .unwrap_or_else(|error| panic!("{error}"));
    }
}

#[test]
fn earlier_shop_exercises_keep_their_workload() {
    let exercises = Exercise::all();
    for exercise in exercises.iter().filter(|exercise| exercise.shop.is_some()) {
        let versions = exercise.earlier_versions();
        assert!(!versions.is_empty(), "{}", exercise.id);
        for (version, earlier) in versions {
            let workload: toml::Table = earlier.starter.parse().expect("the shop is valid TOML");
            let edition = workload.get("edition").and_then(toml::Value::as_integer);
            assert_eq!(edition, Some(2), "{} of version {version}", exercise.id);
        }
    }
}
