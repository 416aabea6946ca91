//! Tests that the value of a password setting appears in no output of any command.

use std::path::Path;

use serde_json::json;

use crate::serve::protocol::{ServeProcess, send_control};
use crate::serve::secured::file_contains;
use crate::support::environment::program;
use crate::support::process::finish;

const SECRET: &str = "MARKER-4711";

/// A scenario that loses a record and has a password in every place that accepts a setting.
const SCENARIO: &str = r#"
name = "passwords"
duration = "4s"
profile = "fast"

[cluster]
brokers = 1
config = { "ssl.key.password" = "MARKER-4711", "ssl.keystore.key" = """
MARKER-4711
MARKER-4711""" }

[[topics]]
name = "orders"

[[producers]]
id = "p1"
topic = "orders"
load = { from = "1s", until = "2s", rate = 10 }

[producers.config]
"sasl.jaas.config" = 'PlainLoginModule required username="shop" password="MARKER-4711";'

[[consumers]]
id = "c1"
group = "packers"
topics = ["orders"]
config = { "ssl.truststore.password" = "MARKER-4711" }

[[admin]]
at = "1s"
do = "set broker b1 ssl.keystore.password=MARKER-4711"

[[faults]]
at = "2.5s"
replace-disk = "b1"
restart-after = "100ms"

[[vary]]
setting = "consumer.c1.ssl.key.password"
values = ["MARKER-4711-a", "MARKER-4711-b"]

[[rules]]
name = "another password"
set = { "ssl.key.password" = "MARKER-4711-c" }
"#;

/// Runs a command in `directory`, checks that its output does not contain the secret, and returns
/// the output.
fn run(directory: &Path, line: &str) -> String {
    let (status, output) = finish(program(line.split(' ')).current_dir(directory));
    assert!(matches!(status, Some(0 | 1 | 3)) && !output.contains(SECRET), "{line}: {output}");
    output
}

#[test]
fn no_output_contains_value_of_password_setting() {
    let root = tempfile::tempdir().expect("a temporary directory can be created");
    let (scenario, directory) = (root.path().join("s.toml"), root.path().join("out"));
    std::fs::write(&scenario, SCENARIO).expect("the directory is writable");
    std::fs::create_dir(&directory).expect("the directory is writable");
    for line in [
        "run ../s.toml --trace run.trace --set producer.p1.ssl.key.password=MARKER-4711",
        "run ../s.toml --json --set producer.p1.ssl.key.password=MARKER-4711",
        "explore ../s.toml --seeds 0..2 --results results.jsonl --set \
         producer.p1.ssl.key.password=MARKER-4711",
        "shrink ../s.toml --output small.toml",
        "check run.trace",
        "test ../s.toml --trace test.trace --session test.session -- true",
    ] {
        run(&directory, line);
    }

    let [session, trace] =
        ["serve.session", "serve.trace"].map(|name| directory.join(name).display().to_string());
    let cluster = root.path().join("cluster.toml");
    std::fs::write(
        &cluster,
        SCENARIO.split("[[producers]]").next().expect("the scenario has a cluster section"),
    )
    .expect("the directory is writable");
    let (mut served, control) =
        ServeProcess::with_control(&[&cluster.display().to_string(), "--session", &session]);
    for request in [
        json!({ "command": format!("kafka-configs.sh --alter --broker 1 --add-config 'sasl.jaas.config=Module required {SECRET}'") }),
        json!({
            "fault": format!("pause = \"b1\" # ssl.key.password={SECRET}\nresume-after = \"1ms\"")
        }),
        json!({ "fault": format!("admin = 'set broker b1 ssl.key.password={SECRET}'") }),
        json!({ "command": format!("save {trace}") }),
    ] {
        let response = send_control(&control, &request.to_string());
        assert!(
            response.get("ok") == Some(&true.into()) && !response.to_string().contains(SECRET),
            "{response}"
        );
    }
    served.stop();

    for session in ["test.session", "serve.session"] {
        let output = run(&directory, &format!("replay {session} --trace {session}.trace"));
        assert!(output.contains("the replay produced the same"), "{output}");
    }
    let files: Vec<_> = std::fs::read_dir(&directory)
        .expect("the directory exists")
        .map(|entry| entry.expect("the entry is readable").path())
        .collect();
    assert_eq!(files.len(), 9, "{files:?}");
    for file in files {
        // A shrunk scenario keeps only the settings that its failure needs.
        assert!(
            !file_contains(&file, SECRET)
                && (file_contains(&file, "[hidden]") || file.ends_with("small.toml")),
            "{file:?}"
        );
    }
}

#[test]
fn hiding_password_keeps_line_numbers() {
    let scenario =
        tribunal_core::Scenario::read(SCENARIO, "s.toml").expect("the scenario is valid");
    let line_of_faults = |text: &str| text.lines().position(|line| line == "[[faults]]");
    assert!(!scenario.text.contains(SECRET));
    assert_eq!(line_of_faults(&scenario.text), line_of_faults(SCENARIO));
}

#[test]
fn session_that_contains_password_still_replays() {
    let session =
        Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/data/password-bcc4cc59.session");
    let directory = tempfile::tempdir().expect("a temporary directory can be created");
    std::fs::copy(&session, directory.path().join("old.session"))
        .expect("the directory is writable");
    let output = run(directory.path(), "replay old.session --trace new.trace");
    assert!(output.contains("the replay produced the same"), "{output}");
    assert!(
        file_contains(session, SECRET)
            && !file_contains(directory.path().join("new.trace"), SECRET)
    );
}

#[test]
fn password_in_admin_fault_is_hidden() {
    let directory = crate::support::directory::Directory::new();
    let fault = format!("at = '0.5s', admin = 'set broker b1 ssl.key.password={SECRET}'");
    directory.write(
        "fault.toml",
        format!("{}faults = [{{ {fault} }}]\n", crate::support::directory::TINY),
    );
    for scenario in [vec!["fault.toml"], vec!["tiny.toml", "--fault", &fault]] {
        for line in [
            "run --trace out",
            "explore --seeds 0..1 --results out",
            "shrink --script-only --output out",
        ] {
            let (_, printed) =
                finish(program(line.split(' ')).args(&scenario).current_dir(&directory.0));
            let file = directory.path("out");
            assert!(
                !printed.contains(SECRET) && !file_contains(&file, SECRET),
                "{line} {scenario:?}: {printed}"
            );
            assert!(file_contains(&file, "[hidden]"), "{line} {scenario:?}");
            std::fs::remove_file(file).expect("the file was written");
        }
    }
}
