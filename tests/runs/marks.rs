//! Tests named coverage points, and runs that omit some faults in order to reach more of those points.

use std::collections::BTreeSet;

use tribunal::marks::{MARKS, Marks};
use tribunal::scenario::ChaosKind;
use tribunal::trial::batch::run_seeds;
use tribunal::{ProcessId, Scenario};

#[test]
fn every_mark_has_a_name_of_its_own_and_a_sentence() {
    let names: BTreeSet<&str> = MARKS.iter().map(|mark| mark.name).collect();
    assert_eq!(names.len(), MARKS.len());
    assert!(MARKS.len() >= 100, "{}", MARKS.len());
    for mark in MARKS {
        assert!(mark.text.ends_with('.') && mark.text.len() > 20, "{mark:?}");
        assert!(mark.name.chars().all(|letter| letter.is_ascii_lowercase() || letter == '-'), "{mark:?}");
    }
}

#[test]
fn a_run_has_the_marks_of_what_happens_in_it() {
    let text = r#"
        name = "old-leader"
        duration = "6s"
        edition = 2
        cluster = { brokers = 3 }
        topics = [{ name = "orders", replication-factor = 3 }]
        producers = [{ id = "p1", topic = "orders", load = { from = "1s", until = "5s", rate = 50 } }]
        faults = [{ at = "2s", crash = "leader(orders-0)", restart-after = "1s" }]
    "#;
    let marks_of = |text: &str| {
        let scenario = Scenario::read(text, "old-leader.toml").expect("it is well formed");
        let mut marks = Marks::default();
        tribunal::run(&scenario, 1).events().iter().for_each(|event| marks.observe(event));
        marks.reached().map(|mark| mark.name).collect::<Vec<_>>()
    };
    let with_crash = marks_of(text);
    for name in ["leader-crashes", "nobody-at-home"] {
        assert!(with_crash.contains(&name), "{name}: {with_crash:?}");
    }
    assert!(!with_crash.contains(&"disk-replaced") && !with_crash.contains(&"two-brokers-down"), "{with_crash:?}");
    let without = marks_of(&text.replace("faults = ", "# "));
    assert!(!without.contains(&"leader-crashes") && without.len() < with_crash.len(), "{without:?}");
}

#[test]
fn a_search_knows_what_it_has_not_reached() {
    let scenario = Scenario::embedded("06-lost-ack").expect("it is embedded").expect("it is well formed");
    let batch = run_seeds(&scenario, 3..5);
    assert!(batch.marks.values().all(|(first, runs)| (3..5).contains(first) && (1..=2).contains(runs)));
    assert_eq!(batch.marks.len() + batch.unreached().count(), MARKS.len());
    assert!(batch.unreached().any(|mark| mark.name == "transaction-times-out"));
    assert_eq!(batch.done, [3, 4].into());
}

#[test]
fn each_seed_of_a_swarm_leaves_out_something_else_and_the_same_again() {
    let text = r#"
        name = "swarm"
        duration = "5s"
        edition = 2
        cluster = { brokers = 3 }
        topics = [{ name = "orders", replication-factor = 3 }]
        producers = [{ id = "p1", topic = "orders", load = { rate = 20 } }, { id = "p2", topic = "orders", load = { rate = 20 } }]
        consumers = [{ id = "c1", assign = ["orders-0"] }, { id = "c2", count = 2, group = "g", topics = ["orders"] }]
        chaos = { until = "4s", every = "200ms", lasts = ["10ms", "500ms"], kinds = ["crash", "pause", "cut", "loss"], swarm = true }
    "#;
    let scenario = Scenario::read(text, "swarm.toml").expect("it is well formed");
    let all: Vec<_> = (0..100).map(|seed| scenario.left_out(seed)).collect();
    assert_eq!(all, (0..100).map(|seed| scenario.left_out(seed)).collect::<Vec<_>>());
    for kind in [ChaosKind::Crash, ChaosKind::Pause, ChaosKind::Cut, ChaosKind::Loss] {
        let without = all.iter().filter(|left| left.kinds.contains(&kind)).count();
        assert!((15..60).contains(&without), "{kind:?} is missing in {without} of 100 runs");
    }
    assert!(all.iter().all(|left| left.kinds.len() < 4), "some kind is left");
    assert!(all.iter().any(|left| left.kinds.is_empty()), "some run has all");
    assert!(all.iter().any(|left| left.clients == ["c2"]) && all.iter().all(|left| !left.clients.contains(&"p1".to_owned())));
    // An omitted client does nothing, and the other clients keep their IDs.
    let seed = (0..100).find(|seed| scenario.left_out(*seed).clients == ["p2"]).expect("some run is without p2");
    let outcome = tribunal::run(&scenario, seed);
    let has = |number| outcome.events().iter().any(|event| event.process == ProcessId::Client(number));
    assert!(has(1) && !has(2) && has(3));
}
