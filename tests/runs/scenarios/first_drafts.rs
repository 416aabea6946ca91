//! Tests the errors that are typical of a first draft. Each draft either runs, or has a message that
//! shows the line to write.

use tribunal::scenario::ScenarioError;
use tribunal::{BrokerId, ProcessId, Scenario, run};
use tribunal_tests::parse_valid;

const VALID: &str = r#"name = "draft"
duration = "40s"
profile = "fast"

[cluster]
brokers = 6
controllers = 3
racks = ["az-a", "az-b", "az-c"]
config = { "min.insync.replicas" = 2 }

[[topics]]
name = "orders"
partitions = 2
replication-factor = 3

[[topics]]
name = "payments"
replication-factor = 3

[[producers]]
id = "checkout"
topic = "orders"
load = { rate = 2 }
config = { "delivery.timeout.ms" = 300000 }

[[consumers]]
id = "billing"
group = "accounts"
topics = ["orders"]
count = 2
processing = { writes = { topic = "payments" } }
config = { "auto.offset.reset" = "earliest" }

[[faults]]
at = "5s"
power-off = "rack(az-a)"
restart-after = "2s"
"#;
const LOAD: &str = "load = { rate = 2 }";
const PROCESSING: &str = r#"processing = { writes = { topic = "payments" } }"#;
const TRANSACTIONAL: &str =
    r#"processing = { writes = { topic = "payments", config = { "transactional.id" = "pay" } } }"#;
const RACKS: &str = r#"racks = ["az-a", "az-b", "az-c"]"#;
const POWER_OFF: &str = "power-off = \"rack(az-a)\"\nrestart-after = \"2s\"";

/// Returns [`VALID`] with one part replaced.
#[track_caller]
fn draft(part: &str, replacement: &str) -> String {
    assert_eq!(VALID.matches(part).count(), 1, "{part}");
    VALID.replace(part, replacement)
}

#[track_caller]
fn first_error(text: &str) -> ScenarioError {
    let Err(error) = Scenario::read(text, "draft.toml") else {
        panic!("the draft was accepted:\n{text}");
    };
    error
}

/// Returns what the only error of a draft tells the author to write.
#[track_caller]
fn suggestion(text: &str) -> String {
    let errors = Scenario::errors(text, "draft.toml");
    let [error] = errors.as_slice() else { panic!("expected one error: {errors:#?}") };
    let help = error.help.as_deref().unwrap_or_default();
    let Some((_, line)) = help.split_once("write ") else { panic!("no suggestion: {error}") };
    line.trim_matches('`').to_owned()
}

#[track_caller]
fn assert_passes(text: &str) {
    let verdict = run(&parse_valid(text), 1).verdict;
    assert!(verdict.is_passed(), "{:#?}\n{text}", verdict.failures());
}

#[test]
fn valid_draft_passes() {
    assert_passes(VALID);
}

/// Each suggestion restores [`VALID`], which `valid_draft_passes` runs.
#[test]
fn message_shows_what_to_write() {
    for (correct, mistake) in [
        (r#"id = "checkout""#, r#"name = "checkout""#),
        (r#"id = "billing""#, r#"name = "billing""#),
        (r#"name = "payments""#, r#"id = "payments""#),
        (LOAD, "rate = 2"),
        (LOAD, "load = 2"),
        (PROCESSING, r#"writes = "payments""#),
        (PROCESSING, r#"writes = { topic = "payments" }"#),
        (r#"topics = ["orders"]"#, r#"topics = "orders""#),
        (r#"group = "accounts""#, "group = accounts"),
        (r#""rack(az-a)""#, r#""az-a""#),
        ("delivery.timeout.ms", "message.timeout.ms"),
    ] {
        assert_eq!(suggestion(&draft(correct, mistake)), correct, "{mistake}");
    }
}

#[test]
fn transactional_id_of_consumer_is_moved_to_writes() {
    let text = draft(PROCESSING, &format!("{PROCESSING}\n\"transactional.id\" = \"pay\""));
    let line = suggestion(&text);
    assert_eq!(line, TRANSACTIONAL);
    assert_passes(&draft(PROCESSING, &line));
}

#[test]
fn instances_get_separate_transactional_ids() {
    let mut ids = Vec::new();
    for consumer in parse_valid(&draft(PROCESSING, TRANSACTIONAL)).consumers {
        let writes = consumer.setup.application.writes.expect("the consumer writes");
        ids.push(writes.config.transactional_id.expect("the writes are transactional").to_string());
    }
    assert_eq!(ids, ["pay-1", "pay-2"]);
}

#[test]
fn brokers_and_controllers_are_spread_over_racks() {
    let cluster = parse_valid(VALID).cluster;
    assert_eq!(cluster.racks, ["az-a", "az-b", "az-c", "az-a", "az-b", "az-c"]);
    assert_eq!(cluster.controller_racks, ["az-a", "az-b", "az-c"]);
}

#[test]
fn empty_list_leaves_controllers_without_rack() {
    let cluster = parse_valid(&draft(RACKS, &format!("{RACKS}\ncontroller-racks = []"))).cluster;
    assert_eq!(cluster.rack_of(ProcessId::Broker(BrokerId(1))), Some("az-a"));
    assert_eq!(cluster.rack_of(ProcessId::Controller(1)), None);
}

#[test]
fn rolling_restart_accepts_brokers() {
    assert_passes(&draft(POWER_OFF, r#"rolling-restart = "brokers""#));
}

#[test]
fn word_in_place_of_number_asks_for_integer() {
    let error = first_error(&draft("brokers = 6", "brokers = six"));
    assert_eq!(error.line, 6);
    assert!(error.message.starts_with("`brokers` must be an integer"), "{error}");
}

#[test]
fn near_misses_are_rejected() {
    let seven_racks = r#"racks = ["az-a", "b", "c", "d", "e", "f", "g"]"#;
    let other_commit = TRANSACTIONAL.replace("{ writes", "{ commit = \"auto\", writes");
    let not_idempotent =
        TRANSACTIONAL.replace("\"pay\"", "\"pay\", \"enable.idempotence\" = false");
    // The last column is the part of the draft that the message must name.
    for (correct, mistake, named) in [
        (r#"id = "checkout""#, "id = \"checkout\"\nname = \"web\"", "`name`"),
        (LOAD, r#"load = { rate = "fast" }"#, "`rate`"),
        (PROCESSING, r#"processing = { writes = { topic = "refunds" } }"#, "refunds"),
        (PROCESSING, &other_commit, "`transactional.id`"),
        (PROCESSING, &not_idempotent, "idempoten"),
        (
            r#""auto.offset.reset" = "earliest""#,
            r#""transactional.id" = "pay""#,
            "transactional.id",
        ),
        (RACKS, seven_racks, "`racks`"),
        ("rack(az-a)", "rack(az-d)", "az-d"),
        ("rack(az-a)", "az-d", "az-d"),
        (POWER_OFF, r#"rolling-restart = "checkout""#, "checkout"),
        ("delivery.timeout.ms", "queue.buffering.max.messages", "queue.buffering.max.messages"),
        ("brokers = 6", r#"brokers = "six""#, "`brokers`"),
    ] {
        let error = first_error(&draft(correct, mistake));
        assert!(error.message.contains(named), "{mistake}: {error}");
    }
}

#[test]
fn error_in_a_fault_shows_the_line_to_write() {
    let with_duration = draft("restart-after", "duration");
    assert_eq!(suggestion(&with_duration), r#"restart-after = "2s""#);
    for mistake in [r#"packet-loss = "b1""#, r#"loss = { from = "b1", to = "b2", rate = 0.1 }"#] {
        let errors = Scenario::errors(&draft(POWER_OFF, mistake), "draft.toml");
        let help = errors.first().and_then(|error| error.help.as_deref()).unwrap_or_default();
        assert!(help.contains(r#"loss = { from = "b1", to = "b2", percent = 10 }"#), "{help}");
    }
}
