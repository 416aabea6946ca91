//! Tests the files of the releases that stored no simulator revision.

use std::collections::BTreeSet;
use std::fs;

use super::facts::items;
use super::stored::{copy_of, released, run_json};

#[test]
fn first_traces_keep_the_statuses_of_their_checks() {
    for name in ["lost-ack", "groups"] {
        let directory = copy_of(&released(&format!("ce751cb2/{name}.trace.gz")));
        let (_, json) = run_json(&directory, &format!("check {name}.trace.gz --json"));
        // Each row has the form `any-ack-durable violated 1042`, where the step is optional.
        let mut rows = BTreeSet::new();
        for check in items(&json["checks"]) {
            let step = check["step"].as_u64().map(|step| format!(" {step}")).unwrap_or_default();
            let check_name = check["name"].as_str().expect("a check has a name");
            let status = check["status"].as_str().expect("a check has a status");
            rows.insert(format!("{check_name} {status}{step}"));
        }
        let stored = fs::read_to_string(released(&format!("ce751cb2/{name}.checks")))
            .expect("the statuses exist");
        // A later release may have more checks.
        let missing: Vec<&str> = stored.lines().filter(|row| !rows.contains(*row)).collect();
        assert!(missing.is_empty(), "{name}: {missing:?} are missing from {rows:?}");
    }
}

#[test]
fn first_scenarios_pass_after_the_upgrade_step() {
    for name in ["groups.toml", "session.toml"] {
        let directory = copy_of(&released(&format!("ce751cb2/{name}")));
        directory.write(name, format!("edition = 1\n{}", directory.read(name)));
        let (status, json) =
            run_json(&directory, &format!("run {name} --json --allow lost,duplicates,reordered"));
        assert_eq!(status, Some(0), "{name}: {}", json["verdict"]);
        assert!(json["counts"]["acked"].as_u64().is_some_and(|acked| acked > 0), "{name}");
    }
}

/// A session of format 1 stores no events, so their number belongs to the simulator's revision.
#[test]
fn session_of_format_1_opens() {
    let directory = copy_of(&released("19694ad5/format-1.session"));
    let (_, json) = run_json(&directory, "check format-1.session --json");
    assert!(json["events"].as_u64().is_some_and(|events| events > 0), "{json}");
}
