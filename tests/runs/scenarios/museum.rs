//! Tests that every museum exhibit produces its documented result and that each exhibit's
//! alternative configurations behave as expected.

use tribunal::choice::Randomness;
use tribunal::event::{ClientFact, Event, Fact};
use tribunal::ids::PartitionIndex;
use tribunal::scenario::{MUSEUM, Scenario, ScenarioKind};
use tribunal::trial::{Outcome, Trial};
use tribunal_tests::sample;

fn exhibits() -> Vec<(&'static str, Scenario)> {
    let read = |(name, text): &(&'static str, &'static str)| {
        (*name, Scenario::read(text, name).expect("every exhibit is valid"))
    };
    MUSEUM.iter().map(read).collect()
}

fn run_scenario(scenario: &Scenario, seed: u64) -> Outcome {
    Trial::new(scenario).keep_trace(false).run(seed)
}

fn violated(outcome: &Outcome) -> Vec<String> {
    let violated = outcome.checks.iter().filter(|check| check.status.as_str() == "violated");
    violated.map(|check| format!("{}: {}", check.name, check.detail)).collect()
}

/// `.ci/full` repeats this test with 50 seeds and random latencies, because a fix must also work
/// when the timing differs from the exhibit's.
#[test]
fn every_museum_scenario_and_alternative_meets_expectations() {
    for (name, scenario) in sample(exhibits(), 20) {
        let outcome = run_scenario(&scenario, scenario.seed);
        assert_eq!(outcome.met, Some(true), "{name} as written: {:#?}", violated(&outcome));
        // If a fault has no effect, the exhibit does not demonstrate what it describes.
        let ineffective = outcome
            .summary
            .faults
            .iter()
            .filter(|fault| !fault.is_random && fault.effect.is_empty());
        let ineffective: Vec<_> = ineffective.map(|fault| &fault.text).collect();
        assert!(ineffective.is_empty(), "{name}: {ineffective:?}");
        for rule in &scenario.rules {
            let under_rule =
                scenario.with_settings(&rule.set).expect("the rule's settings are valid");
            let outcome = run_scenario(&under_rule, scenario.seed);
            assert_eq!(
                outcome.met,
                Some(true),
                "{name} under {}: {:#?}",
                rule.name,
                violated(&outcome)
            );
        }
    }
}

fn p4() -> Scenario {
    exhibits()
        .into_iter()
        .find_map(|(name, scenario)| (name == "p4-slow-broker").then_some(scenario))
        .expect("p4 is an exhibit")
}

/// Exhibit p4 only checks how many records the busiest partition received. This test verifies that
/// the busiest partition is on the slow broker.
#[test]
fn partitioner_before_kip_794_sends_most_records_to_slow_broker() {
    let scenario = p4();
    let outcome = tribunal::run(&scenario, scenario.seed);
    let is_to_slow_broker = |event: &&Event| match &event.fact {
        Fact::Client(ClientFact::SendInvoked { partition, .. }) => {
            partition.partition == PartitionIndex(0)
        }
        _ => false,
    };
    let sends = outcome.events().iter().filter(is_to_slow_broker).count();
    assert_eq!(u64::try_from(sends), Ok(outcome.counts.busiest_partition_sends));
}

/// At four times the load, batches queue up for the slow broker. Before KIP-794, the partitioner
/// ignored queue lengths.
#[test]
fn partitioner_before_kip_794_ignores_long_queue_for_slow_broker() {
    let high_load = p4()
        .with_settings(&[("producer.shop.load.rate".to_owned(), "2000".to_owned())])
        .expect("the setting is valid");
    let counts = run_scenario(
        &high_load.with_randomness(Randomness::Seeded).expect("the randomness mode is valid"),
        1,
    )
    .counts;
    assert!(
        counts.busiest_partition_sends * 10 > counts.sends * 8,
        "{} of {}",
        counts.busiest_partition_sends,
        counts.sends
    );
}

/// A hanging transaction is committed or aborted together with the producer's next transaction,
/// regardless of the outcome that the application originally chose.
#[test]
fn record_of_hanging_transaction_is_committed_with_next_transaction() {
    let (_, text) = MUSEUM
        .iter()
        .find(|(name, _)| *name == "t1-hanging-transaction")
        .expect("t1 is an exhibit");
    let continued = text
        .replace(
            "call = \"abort\" },",
            "call = \"abort\" }, { at = \"200s\", call = \"begin\" }, { at = \"202s\", call = \
             \"commit\" },",
        )
        .replace(
            "value = \"2 cups\" },",
            "value = \"2 cups\" }, { at = \"201s\", key = \"Dave\", value = \"a jug\" },",
        );
    let scenario = Scenario::read(&continued, "t1").expect("the extended scenario is valid");
    let outcome = run_scenario(&scenario, scenario.seed);
    let violations = violated(&outcome);
    let is_committed = "transaction 2 of shop was aborted by the application, but some of its \
                        records were committed";
    assert!(
        violations.iter().any(|violations| violations.contains(is_committed)),
        "{violations:#?}"
    );
}

/// An exhibit about a protocol rule or a setting must fail as written, and must pass with at least
/// one of its alternative configurations.
#[test]
fn every_museum_scenario_is_documented_and_its_expectations_fit_its_category() {
    for (name, scenario) in exhibits() {
        let fails = !scenario.expect.violated.is_empty();
        let has_fix = scenario.rules.iter().any(|rule| rule.expect.violated.is_empty());
        match scenario.kind {
            ScenarioKind::Rule | ScenarioKind::Config => {
                assert!(fails && has_fix, "{name} fails as written and has a rule that fixes it");
            }
            ScenarioKind::Boundary => {
                assert!(fails, "{name} is a boundary case, so it expects a violation");
            }
            ScenarioKind::FalseAlarm => {
                assert!(!fails, "{name} is a false alarm, so it expects no violation");
            }
            ScenarioKind::Measure => {}
            ScenarioKind::Story | ScenarioKind::Chaos => {
                panic!("{name} does not have an exhibit's kind")
            }
        }
        assert_eq!(scenario.name, name, "an exhibit's name matches its file name");
        assert!(scenario.story.len() > 100, "{name} has a full description");
        assert!(!scenario.fixed_by.is_empty(), "{name} names its fix");
        assert!(!scenario.sources.is_empty(), "{name} lists its sources");
    }
}

#[test]
fn every_file_of_museum_is_embedded() {
    for entry in std::fs::read_dir("../scenarios/museum").expect("the scenario directory exists") {
        let path = entry.expect("the directory entry is readable").path();
        let stem = path.file_stem().expect("a file has a name").to_string_lossy().to_string();
        assert!(MUSEUM.iter().any(|(name, _)| *name == stem), "{stem} is not embedded");
    }
}
