//! Tests scenario overrides from `--set`, `[[rules]]`, `--fault` and `--choose`, as well as files
//! that are not valid text.

use std::fs;
use std::path::PathBuf;

use proptest::prelude::*;
use tribunal::choice::{ChoiceKind, Pin, Subject};
use tribunal::config::Truncation;
use tribunal::event::Acks;
use tribunal::ids::{BrokerId, PartitionIndex, ProcessId};
use tribunal::scenario::{Role, Scenario, ScenarioError, When, builtin_scenarios};
use tribunal::time::{Duration, Instant};
use tribunal_core::scenario::internal::{Effect, Selector};
use tribunal_tests::quick_or;

fn lost_ack() -> Scenario {
    Scenario::read(include_str!("../../data/scenarios/annotated.toml"), "lost-ack.toml")
        .expect("the scenario is valid")
}

fn set(pairs: &[(&str, &str)]) -> Vec<(String, String)> {
    pairs.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect()
}

#[test]
fn parses_lost_ack_scenario() {
    let scenario = lost_ack();
    assert_eq!((scenario.seed, scenario.duration), (0x2A17, Duration::from_secs(4)));
    assert_eq!(scenario.heal_time, Duration::from_secs(15));
    let names: Vec<_> = scenario.processes().into_iter().map(|(_, name)| name).collect();
    assert_eq!(names, ["b1", "b2", "b3", "k1", "p1", "c1", "admin"]);
    let [producer] = &scenario.producers[..] else {
        panic!("the scenario has exactly one producer")
    };
    assert_eq!(producer.setup.process, ProcessId::Client(1));
    assert_eq!(producer.setup.config.acks, Acks::Leader);
    assert_eq!(
        producer.sends.iter().map(|(at, _)| *at).collect::<Vec<_>>(),
        [Instant(1_000_000), Instant(1_190_000)]
    );
    let texts: Vec<_> = scenario
        .faults
        .iter()
        .map(|fault| format!("{}: {}", fault.line, fault.description))
        .collect();
    assert_eq!(
        texts,
        [
            "31: at 1.18s, the leader of orders-0 is partitioned from the followers of orders-0 \
             for 400 ms",
            "36: at 1.284s, the leader of orders-0 crashes and restarts 1.2 s later",
        ]
    );
    let leader = Selector::Role(Role::Leader("orders".to_owned(), PartitionIndex(0)));
    let crash = Effect::Crash.on(vec![leader]);
    assert_eq!(scenario.faults.last().map(|fault| &fault.action), Some(&crash));
    assert_eq!(
        scenario.faults.last().and_then(|fault| fault.lasts),
        Some(Duration::from_millis(1_200))
    );
}

#[test]
fn overrides_apply_to_their_targets() {
    let settings = set(&[
        ("truncation", "high-watermark"),
        ("producer.p1.acks", "all"),
        ("topic.orders.min.insync.replicas", "2"),
        ("topic.orders.remote.storage.enable", "true"),
        ("consumer.c1.max.poll.records", "7"),
        ("replica.lag.time.max.ms", "4000"),
        ("log.roll.hours", "2"),
        ("producer.id.expiration.check.interval.ms", "5"),
    ]);
    let scenario = lost_ack().with_settings(&settings).expect("the settings are valid");
    assert_eq!(scenario.variants.truncation, Truncation::HighWatermark);
    assert_eq!(
        scenario.producers.first().map(|producer| producer.setup.config.acks),
        Some(Acks::All)
    );
    assert_eq!(
        scenario.topics.first().map(|topic| topic.config.clone()),
        Some(set(&[("min.insync.replicas", "2")]))
    );
    assert_eq!(
        scenario.consumers.first().map(|consumer| consumer.setup.config.max_poll_records),
        Some(7)
    );
    assert_eq!(scenario.cluster.config.replica_lag_time_max, Duration::from_secs(4));
    assert_eq!(scenario.cluster.topic_defaults.segment_ms, Duration::from_secs(7_200));
    assert_eq!(scenario.no_effect, ["topic.orders.remote.storage.enable"]);
    assert_eq!(scenario.settings, settings);
}

#[test]
fn overrides_topic_size_and_producer_load() {
    let settings = set(&[
        ("topic.orders.partitions", "4"),
        ("topic.orders.replication-factor", "2"),
        ("producer.p1.start", "300ms"),
        ("producer.p1.load.rate", "20"),
        ("producer.p1.load.from", "2.5s"),
    ]);
    let scenario = lost_ack().with_settings(&settings).expect("the settings are valid");
    let topic = scenario.topics.first().expect("the scenario has a topic");
    assert_eq!((topic.partitions, topic.replication_factor), (4, 2));
    let producer = scenario.producers.first().expect("the scenario has a producer");
    assert_eq!(producer.start, Instant(300_000));
    let load = producer.load.as_ref().expect("the settings gave the producer a load");
    assert_eq!(
        (load.rate, load.from, load.until, load.keys),
        (20, Instant(2_500_000), Instant(4_000_000), 16)
    );
    let message = |key: &str, value: &str| match lost_ack().with_settings(&set(&[(key, value)])) {
        Ok(_) => panic!("{key}={value} is taken"),
        Err(ScenarioError { message, help, .. }) => {
            format!("{message} ({})", help.unwrap_or_default())
        }
    };
    assert_eq!(
        message("producer.p1.load.keys", "3"),
        "`load` is missing the required key `rate` (also set `load.rate`)"
    );
    assert_eq!(
        message("producer.p1.load", "3"),
        "`load` is a table, so its keys must be set individually (use `producer.p1.load.KEY`)"
    );
    assert_eq!(
        message("producer.p1.topic", "bills"),
        "unknown topic `bills` (the topics are `orders`)"
    );
    assert_eq!(
        message("topic.orders.replication-factor", "4"),
        "a replication factor of 4 requires 4 brokers, but there are only 3 brokers (a broker can \
         host at most one replica of each partition)"
    );
}

#[test]
fn expected_result_applies_only_if_overrides_match_exactly() {
    let scenario = lost_ack();
    let violated = |settings: &[(&str, &str)]| {
        scenario.expectation_for(&set(settings)).map(|expect| expect.violated.clone())
    };
    assert_eq!(violated(&[]), Some(vec!["any-ack-durable".to_owned()]));
    assert_eq!(violated(&[("producer.p1.acks", "all")]), Some(Vec::new()));
    assert_eq!(violated(&[("producer.p1.acks", "0")]), None);
    assert_eq!(violated(&[("producer.p1.acks", "all"), ("truncation", "kip-279")]), None);
}

#[test]
fn invalid_setting_error_points_at_input() {
    let message = |key: &str, value: &str| match lost_ack().with_settings(&set(&[(key, value)])) {
        Ok(_) => panic!("{key}={value} is taken"),
        Err(ScenarioError { file, source_text, span, message, help, .. }) => {
            let highlighted = source_text.get(span.0..span.1).unwrap_or_default().to_owned();
            format!("{file} {source_text} [{highlighted}] {message} ({})", help.unwrap_or_default())
        }
    };
    assert_eq!(
        message("producer.p1.acsk", "all"),
        "--set producer.p1.acsk=all [producer.p1.acsk] Kafka has no producer configuration key \
         `acsk` (did you mean `acks`?)"
    );
    assert_eq!(
        message("topic.order.min.insync.replicas", "2"),
        "--set topic.order.min.insync.replicas=2 [topic.order.min.insync.replicas] unknown topic \
         `order` (did you mean `orders`?)"
    );
    assert_eq!(
        message("producer.p1.linger.ms", "-4"),
        "--set producer.p1.linger.ms=-4 [-4] `linger.ms` cannot be `-4`: the value must be at \
         least 0 ()"
    );
    assert_eq!(message("", ""), "--set = [] Kafka has no broker configuration key `` ()");
}

#[test]
fn added_fault_survives_reparsing() {
    let settings = set(&[("producer.p1.acks", "all")]);
    let before = lost_ack().with_settings(&settings).expect("the setting is valid");
    let scenario = before
        .with_fault(r#"at = "1.5s", power-off = "b2", restart-after = "1s""#)
        .expect("the fault is valid");
    let added = scenario.faults.last().expect("the scenario has the added fault");
    assert_eq!(added.description.to_string(), "at 1.5s, b2 loses power and restarts 1 s later");
    assert_eq!(added.when, When::At(Instant(1_500_000)));
    let b2 = Selector::Process(ProcessId::Broker(BrokerId(2)));
    assert_eq!(added.action, Effect::PowerOff.on(vec![b2]));
    assert_eq!(scenario.settings, settings);
    let reparsed = Scenario::read(&scenario.text, "again.toml")
        .expect("the scenario's text is valid by itself")
        .with_settings(&settings)
        .expect("the settings are valid");
    assert_eq!(reparsed.faults, scenario.faults);
    let nested =
        before.with_fault(r#" after = "p1 ack 1", loss = { from = ["b1", "b2"], to = "p1", percent = 12.5 }, heal = "never" "#);
    let nested = nested.expect("a fault can have nested tables and lists");
    assert_eq!(
        nested.faults.last().map(|fault| fault.description.to_string()).as_deref(),
        Some(
            "after p1 receives its 1st acknowledgment, 12.5% of the messages from b1 and b2 to p1 \
             are dropped"
        )
    );
}

#[test]
fn invalid_fault_error_points_at_input() {
    let message = |text: &str| match lost_ack().with_fault(text) {
        Ok(_) => panic!("{text} is taken"),
        Err(error) => {
            assert_eq!(error.source_text, text);
            let (from, to) = error.span;
            format!("{error} [{}]", text.get(from..to).unwrap_or_default())
        }
    };
    assert_eq!(
        message(r#"at = "1s", crash = "b7""#),
        "--fault:1:20: unknown process `b7` (the processes are b1 to b3, k1, p1, c1, admin) \
         [\"b7\"]"
    );
    assert_eq!(
        message(r#"at = "1s", crush = "b1""#),
        "--fault:1:12: unknown key `crush` in [[faults]] (did you mean `crash`?) [crush]"
    );
    assert_eq!(
        message(r#"at = "1s" crash = "b1""#),
        "--fault:1:11: invalid TOML: missing comma between key-value pairs, expected `,` []"
    );
    assert_eq!(
        message(""),
        "--fault: a fault requires `at` or `after` (add a key such as at = \"1.2s\" or after = \
         \"p1 ack 2\") []"
    );
}

#[test]
fn adds_fault_to_inline_list() {
    let text = "name = \"x\"\nduration = \"4s\"\nfaults = [{ at = \"1s\", crash = \"b1\" }]\n\
                [cluster]\nbrokers = 1\n";
    let scenario = Scenario::read(text, "x.toml").expect("an inline list of faults is valid");
    let extended = scenario.with_fault(r#"at = "2s", restart = "b1""#).expect("the fault is valid");
    let reread = Scenario::read(&extended.text, "x.toml").expect("the new text is valid");
    assert_eq!((extended.faults.len(), &extended.faults), (2, &reread.faults));
}

#[test]
fn overrides_of_random_choices_round_trip_through_text() {
    let scenario = lost_ack();
    let broker = |id| ProcessId::Broker(BrokerId(id));
    let pin = scenario.pin("loss b2->b3 fetch-response #17 = drop").expect("the pin is valid");
    let subject = Subject::message(broker(2), broker(3), 1, true);
    assert_eq!(pin, Pin { kind: ChoiceKind::Loss, subject, nth: 17, answer: 1 });
    for text in [
        "loss b2->b3 fetch-response #17 = drop",
        "latency p1->b1 produce #0 = 5000us",
        "duplicate p1->b1 metadata #3 = twice",
        "reset b1->p1 #0 = silence",
        "backoff p1 3 #2 = 40us",
        "fault-time world #1 = 77",
        "sticky-partition p1 #0 = 2",
        "latency b1->p1 12345678 #0 = 1us",
    ] {
        let pin = scenario.pin(text).unwrap_or_else(|error| panic!("{error}"));
        assert_eq!(scenario.pin_text(&pin), text);
    }
    let pinned =
        scenario.with_pin("loss b2->b3 fetch-response #17 = drop").expect("the pin is valid");
    assert_eq!(pinned.pins, [pin]);
    for (invalid, message) in [
        ("", "`` does not specify an outcome"),
        ("= drop", "the choice type (KIND) is missing"),
        ("loss = drop", "`loss` requires a process"),
        ("loss b1 fetch = drop", "`loss` requires a sender and a receiver"),
        ("loss b1->b2 = drop", "`loss` requires a message type"),
        ("loss b1->b2 fetch fetch = drop", "unexpected word `fetch`"),
        ("loss b1->b2 fetsh = drop", "unknown message type `fetsh`"),
        (
            "loss b1->b2 fetch #x = drop",
            "`#x` is not a valid occurrence: occurrences are numbered from `#0`",
        ),
        ("latency b1->b2 fetch = soon", "`latency` cannot be `soon`"),
    ] {
        assert_eq!(scenario.pin(invalid).map_err(|error| error.message), Err(message.to_owned()));
    }
}

#[test]
fn rejects_non_scenario_files_with_clear_error() {
    let temp_dir = std::env::temp_dir().join(format!("tribunal-scenario-{}", std::process::id()));
    fs::create_dir_all(&temp_dir).expect("the test directory can be created");
    let message = |name: &str, bytes: Option<&[u8]>| {
        let path: PathBuf = temp_dir.join(name);
        if let Some(bytes) = bytes {
            fs::write(&path, bytes).expect("the test file is writable");
        }
        let error =
            Scenario::load(&path).expect_err("the file is not a valid scenario").to_string();
        error.replace(&path.display().to_string(), name)
    };
    let empty = "empty.toml: the file is empty (a scenario requires at least `name`, `duration` \
                 and [cluster])";
    assert_eq!(message("empty.toml", Some(b"")), empty);
    assert_eq!(message("empty.toml", Some(b" \n\n")), empty);
    assert_eq!(message("missing.toml", None), "missing.toml: no such file");
    let directory =
        Scenario::load(&temp_dir).expect_err("a directory is not a scenario file").message;
    assert_eq!(directory, "expected a TOML file, but this path is a directory");
    assert_eq!(
        message("large.toml", Some(&vec![b'#'; 50 << 20])),
        "large.toml: the file is larger than 16 MiB"
    );
    assert_eq!(
        message("binary.toml", Some(b"name = \"\xff\"")),
        "binary.toml: line 1 is not UTF-8 text; save the file as UTF-8"
    );
    fs::remove_dir_all(&temp_dir).expect("the test directory can be removed");
}

fn mutated() -> impl Strategy<Value = String> {
    let text = builtin_scenarios()
        .next()
        .map(|(_, text)| text)
        .expect("there is a built-in scenario")
        .to_owned();
    let piece = prop_oneof![
        "\\PC{0,8}",
        Just("[[faults]]".to_owned()),
        Just("\"".to_owned()),
        Just("= [".to_owned()),
        Just("99999999999999999999".to_owned()),
        Just("-1".to_owned()),
        Just("\"9999999999h\"".to_owned()),
        Just("leader(".to_owned()),
        Just("é\n".to_owned()),
    ];
    (any::<prop::sample::Index>(), 0_usize..24, piece).prop_map(move |(at, removed, piece)| {
        let chars: Vec<char> = text.chars().collect();
        let at = at.index(chars.len());
        let head = chars.iter().take(at);
        let tail = chars.iter().skip(at + removed);
        head.chain(piece.chars().collect::<Vec<_>>().iter()).chain(tail).collect()
    })
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: quick_or(32, 512),
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    #[test]
    fn parser_never_panics_on_arbitrary_text(text in "\\PC{0,200}") {
        let _ = Scenario::read(&text, "s.toml");
    }

    #[test]
    fn parser_never_panics_on_mutated_files(text in mutated()) {
        if let Err(error) = Scenario::read(&text, "s.toml") {
            let (from, to) = error.span;
            prop_assert!(error.source_text.get(from..to).is_some() || error.source_text.is_empty());
        }
    }

    #[test]
    fn parser_never_panics_on_overrides(key in "[a-z.]{0,12}", text in "\\PC{0,60}") {
        let scenario = lost_ack();
        let _ = scenario.with_settings(&[(key, text.clone())]);
        let _ = scenario.with_fault(&text);
        let _ = scenario.with_fault(&format!("at = \"1s\", {text}"));
        let _ = scenario.pin(&text);
        let _ = scenario.pin(&format!("loss {text} = drop"));
    }
}
