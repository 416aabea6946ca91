//! Tests `Trial`, including scenarios that reach the limits of the file format.

use tribunal::check::Status;
use tribunal::scenario::Scenario;
use tribunal::trial::*;

use tribunal::scenario::ScenarioError;
use tribunal::time::Duration;

fn read(body: &str) -> Result<Scenario, ScenarioError> {
    let head = "name = \"input\"\nduration = \"5s\"\nprofile = \"fast\"\n[cluster]\nbrokers = 1\n\
                [[topics]]\nname = \"orders\"\n";
    Scenario::read(&format!("{head}{body}"), "input.toml")
}

fn parse_error(body: &str) -> String {
    read(body).map(|_| ()).expect_err("the scenario exceeds a limit").to_string()
}

#[test]
fn values_of_more_than_64_kib_are_sent_and_read() {
    let scenario = read(
        "[[producers]]\nid = \"p1\"\ntopic = \"orders\"\n\
         load = { from = \"1s\", until = \"2s\", rate = 5, value-bytes = 70000 }\n[[consumers]]\n\
         id = \"c1\"\nassign = [\"orders-0\"]\nfrom = \"beginning\"\n",
    );
    let outcome = run(&scenario.expect("the scenario is valid"), 1);
    assert!(
        outcome.counts.acked > 0 && outcome.counts.reads == outcome.counts.acked,
        "{:?}",
        outcome.counts
    );
}

#[test]
fn comments_line_endings_and_bom_do_not_change_hash() {
    let text = "name = \"input\"\nduration = \"1s\"\nprofile = \"fast\"\n[cluster]\nbrokers = 1\n";
    let commented = format!("\u{feff}# a comment\n\n{text}# another\n").replace('\n', "\r\n");
    let hash = |text: &str| {
        run(&Scenario::read(text, "input.toml").expect("the scenario is valid"), 1).hash
    };
    assert_eq!(hash(text), hash(&commented));
    assert_ne!(hash(text), hash(&text.replace("1s", "2s")));
}

#[test]
fn rejects_scenarios_beyond_limits() {
    let topics: String = (0..6)
        .map(|number| format!("[[topics]]\nname = \"t{number}\"\npartitions = 10000\n"))
        .collect();
    assert!(parse_error(&topics).contains("60001 partitions"), "{}", parse_error(&topics));
    let chaos = "[chaos]\nuntil = \"4s\"\nevery = \"100us\"\nlasts = [\"1ms\", \"2ms\"]\n\
                 kinds = [\"delay\"]\n";
    assert!(parse_error(chaos).contains("40000 faults"), "{}", parse_error(chaos));
    let load = |keys: &str| {
        format!("[[producers]]\nid = \"p1\"\ntopic = \"orders\"\nload = {{ {keys} }}\n")
    };
    assert!(read(&load("rate = 200000")).is_ok());
    assert!(parse_error(&load("rate = 200001")).contains("at most 200000 records per second"));
    assert!(parse_error(&load("rate = 10000, value-bytes = 1000000")).contains("MiB"));
    assert!(parse_error(&load("rate = 1000001")).contains("from 0.000001 to 1000000"));
}

#[test]
fn warns_if_topic_is_named_like_partition_of_another_topic() {
    let scenario =
        read("[[topics]]\nname = \"orders-0\"\n").expect("Kafka accepts both topic names");
    assert!(
        scenario.notes.iter().any(
            |note| note.contains("`orders-0` is both a topic name and partition 0 of `orders`")
        )
    );
    assert_eq!(
        read("[[topics]]\nname = \"orders-7\"\n").expect("the scenario is valid").notes,
        Vec::<String>::new()
    );
}

#[test]
fn topic_that_was_not_created_gives_warning() {
    let scenario =
        read("[[faults]]\nat = \"1ms\"\ncrash = \"k1\"\n").expect("the scenario is valid");
    let warnings = run(&scenario, 1).warnings;
    assert!(
        warnings.iter().any(|warning| warning.contains("`orders` was never created")),
        "{warnings:?}"
    );
}

fn healthy_scenario() -> Scenario {
    Scenario::builder("calm")
        .toml("profile = 'fast'")
        .duration(Duration::from_secs(1))
        .build()
        .expect("the scenario is valid")
}

#[test]
fn verdict_uses_command_line_name_of_scenario() {
    let one_log = Scenario::embedded("one-log")
        .and_then(Result::ok)
        .expect("the lesson is built in and valid");
    for (scenario, command) in [
        (one_log, "tribunal run one-log --seed 0x2"),
        (healthy_scenario(), "tribunal run calm.toml --seed 0x2"),
    ] {
        let outcome = run(&scenario, 2);
        let verdict = outcome
            .explain(outcome.check("converges").expect("the outcome includes the check"))
            .to_string();
        assert!(verdict.contains(&format!("{command} --fingerprint ")), "{verdict}");
    }
}

#[test]
fn event_check_stops_at_first_violation() {
    let outcome = run(&healthy_scenario(), 1);
    let mut seen = 0;
    let result = outcome.check_events("short", |event| {
        seen += 1;
        if event.step.0 < 5 { Ok(()) } else { Err("too long".to_owned()) }
    });
    assert_eq!(
        (result.status, result.step.map(|step| step.0), result.detail.as_str(), seen),
        (Status::Violated, Some(5), "too long", 6)
    );
}

#[test]
fn event_check_is_not_exercised_without_events() {
    let outcome = Trial::new(&healthy_scenario()).keep_trace(false).run(1);
    assert!(outcome.events().is_empty());
    assert_eq!(
        outcome.check_events("short", |_| Err("there was an event".to_owned())).status,
        Status::NotExercised
    );
}
