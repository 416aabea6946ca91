//! Tests named coverage points, and runs that omit some faults in order to reach more of those
//! points.

use std::collections::BTreeSet;

use tribunal::coverage::{Coverage, MARKS};
use tribunal::scenario::ChaosKind;
use tribunal::trial::batch::run_seeds;
use tribunal::{ProcessId, Scenario};

#[test]
fn coverage_points_have_unique_names_and_descriptions() {
    let names: BTreeSet<&str> = MARKS.iter().map(|point| point.name).collect();
    assert_eq!(names.len(), MARKS.len());
    assert!(MARKS.len() >= 100, "{}", MARKS.len());
    for point in MARKS {
        assert!(point.text.ends_with('.') && point.text.len() > 20, "{point:?}");
        assert!(
            point.name.chars().all(|letter| letter.is_ascii_lowercase() || letter == '-'),
            "{point:?}"
        );
    }
}

#[test]
fn run_reports_reached_coverage_points() {
    let text = r#"
        name = "old-leader"
        duration = "6s"
        profile = "fast"
        cluster = { brokers = 3 }
        topics = [{ name = "orders", replication-factor = 3 }]
        producers = [{ id = "p1", topic = "orders", load = { from = "1s", until = "5s", rate = 50 } }]
        faults = [{ at = "2s", crash = "leader(orders-0)", restart-after = "1s" }]
    "#;
    let coverage_of = |text: &str| {
        let scenario = Scenario::read(text, "old-leader.toml").expect("the scenario is valid");
        let mut coverage = Coverage::default();
        tribunal::run(&scenario, 1).events().iter().for_each(|event| coverage.observe(event));
        coverage.reached().map(|point| point.name).collect::<Vec<_>>()
    };
    let with_crash = coverage_of(text);
    for name in ["leader-crashes", "nobody-at-home"] {
        assert!(with_crash.contains(&name), "{name}: {with_crash:?}");
    }
    assert!(
        !with_crash.contains(&"disk-replaced") && !with_crash.contains(&"two-brokers-down"),
        "{with_crash:?}"
    );
    let without_crash = coverage_of(&text.replace("faults = ", "# "));
    assert!(
        !without_crash.contains(&"leader-crashes") && without_crash.len() < with_crash.len(),
        "{without_crash:?}"
    );
}

#[test]
fn search_reports_unreached_coverage_points() {
    let scenario = Scenario::embedded("06-lost-ack")
        .expect("the scenario is built in")
        .expect("the scenario is valid");
    let batch = run_seeds(&scenario, 3..5);
    assert!(
        batch.marks.values().all(|(first, runs)| (3..5).contains(first) && (1..=2).contains(runs))
    );
    assert_eq!(batch.marks.len() + batch.unreached().count(), MARKS.len());
    assert!(batch.unreached().any(|point| point.name == "transaction-times-out"));
    assert_eq!(batch.done, [3, 4].into());
}

#[test]
fn swarm_testing_omits_fault_types_deterministically_per_seed() {
    let text = r#"
        name = "swarm"
        duration = "5s"
        profile = "fast"
        cluster = { brokers = 3 }
        topics = [{ name = "orders", replication-factor = 3 }]
        producers = [{ id = "p1", topic = "orders", load = { rate = 20 } }, { id = "p2", topic = "orders", load = { rate = 20 } }]
        consumers = [{ id = "c1", assign = ["orders-0"] }, { id = "c2", count = 2, group = "g", topics = ["orders"] }]
        chaos = { until = "4s", every = "200ms", lasts = ["10ms", "500ms"], kinds = ["crash", "pause", "cut", "loss"], swarm = true }
    "#;
    let scenario = Scenario::read(text, "swarm.toml").expect("the scenario is valid");
    let all: Vec<_> = (0..100).map(|seed| scenario.omissions(seed)).collect();
    assert_eq!(all, (0..100).map(|seed| scenario.omissions(seed)).collect::<Vec<_>>());
    for kind in [ChaosKind::Crash, ChaosKind::Pause, ChaosKind::Cut, ChaosKind::Loss] {
        let without = all.iter().filter(|omitted| omitted.kinds.contains(&kind)).count();
        assert!((15..60).contains(&without), "{kind:?} is missing in {without} of 100 runs");
    }
    assert!(
        all.iter().all(|omitted| omitted.kinds.len() < 4),
        "every run keeps at least one fault kind"
    );
    assert!(all.iter().any(|omitted| omitted.kinds.is_empty()), "some run keeps every fault kind");
    assert!(
        all.iter().any(|omitted| omitted.clients == ["c2"])
            && all.iter().all(|omitted| !omitted.clients.contains(&"p1".to_owned()))
    );
    // An omitted client does nothing, and the other clients keep their IDs.
    let seed = (0..100)
        .find(|seed| scenario.omissions(*seed).clients == ["p2"])
        .expect("some run omits p2");
    let outcome = tribunal::run(&scenario, seed);
    let has =
        |number| outcome.events().iter().any(|event| event.process == ProcessId::Client(number));
    assert!(has(1) && !has(2) && has(3));
}
