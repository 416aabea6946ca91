//! Tests the scenario generators and assertion messages of `tribunal::testing`.

use std::panic::catch_unwind;

use proptest::prelude::*;
use proptest::strategy::ValueTree;
use proptest::test_runner::TestRunner;
use tribunal::scenario::{CHAOS, LESSONS, MUSEUM};
use tribunal::testing::{self, GeneratedScenario};
use tribunal::{ClientFact, CustomCheck, Duration, Event, Fact, RunState, Scenario, Status};

fn orders() -> Scenario {
    let orders = Scenario::builder("orders")
        .toml("profile = 'fast'")
        .topic("orders", |topic| {
            topic.partitions(2).replication_factor(3).config("min.insync.replicas", 2)
        })
        .producer("shop", "orders", |producer| producer.records_per_second(50))
        .consumer("packer", |consumer| {
            consumer.group("packers").subscribe(["orders"]).config("auto.offset.reset", "earliest")
        });
    orders.build().expect("the scenario is valid")
}

fn samples(strategy: impl Strategy<Value = GeneratedScenario>, count: usize) -> Vec<Scenario> {
    let mut runner = TestRunner::new(testing::config(1));
    (0..count)
        .map(|_| {
            strategy.new_tree(&mut runner).expect("the strategy generates a value").current().into()
        })
        .collect()
}

fn simplest(strategy: impl Strategy<Value = GeneratedScenario>) -> Scenario {
    let mut tree = strategy
        .new_tree(&mut TestRunner::new(testing::config(1)))
        .expect("the strategy generates a value");
    while tree.simplify() {}
    tree.current().into()
}

#[test]
fn generated_scenarios_are_valid_and_varied() {
    let generated = samples(testing::scenarios(), 500);
    for scenario in &generated {
        // The scenario's TOML text must be complete, so that a saved copy of the text reproduces
        // the same runs.
        let reparsed = Scenario::read(&scenario.text, &scenario.file)
            .unwrap_or_else(|error| panic!("{error}"));
        assert_eq!(reparsed, *scenario);
    }
    let count = |predicate: &dyn Fn(&Scenario) -> bool| {
        generated.iter().filter(|scenario| predicate(scenario)).count()
    };
    assert!(count(&|scenario| scenario.cluster.brokers > 2) > 200);
    assert!(count(&|scenario| scenario.faults.len() > 1) > 200);
    assert!(count(&|scenario| scenario.consumers.len() > 1) > 200);
    assert!(count(&|scenario| scenario.text.contains("power-off")) > 0);
}

#[test]
fn strategy_shrinks_to_minimal_scenario() {
    let scenario = simplest(testing::scenarios());
    assert_eq!(
        (scenario.cluster.brokers, scenario.cluster.voters, scenario.cluster.release),
        (1, 1, None)
    );
    assert_eq!(
        (
            scenario.topics.len(),
            scenario.producers.len(),
            scenario.consumers.len(),
            scenario.faults.len()
        ),
        (1, 1, 0, 0)
    );
    assert_eq!(simplest(testing::faults_for(&orders())), orders());
}

/// A lesson without clients, whose run ends before the cluster has recovered from its own fault.
const FULL_LESSON: &str = "08-three-controllers";

#[test]
fn run_without_time_for_a_fault_is_rejected() {
    let full = Scenario::embedded(FULL_LESSON)
        .expect("the scenario is built in")
        .expect("the scenario is valid");
    let mut runner =
        TestRunner::new(ProptestConfig { max_local_rejects: 50, ..testing::config(1) });
    assert!(testing::faults_for(&full).new_tree(&mut runner).is_err());
    assert!(runner.to_string().contains("increase its duration"), "{runner}");

    let longer = full.text.replace(r#"duration = "16s""#, r#"duration = "40s""#);
    let longer = Scenario::read(&longer, &full.file).expect("the scenario is valid");
    for generated in samples(testing::faults_for(&longer), 10) {
        assert!(generated.faults.len() > longer.faults.len());
    }
}

#[test]
fn generated_faults_are_valid_for_any_scenario() {
    let lessons = LESSONS.iter().filter(|(name, _)| *name != FULL_LESSON);
    for (name, _) in lessons.chain(CHAOS).chain(MUSEUM.iter().take(10)) {
        let scenario = Scenario::embedded(name)
            .expect("the scenario is built in")
            .expect("the scenario is valid");
        for generated in samples(testing::faults_for(&scenario), 10) {
            assert!(generated.faults.len() <= scenario.faults.len() + 4, "{name}");
        }
    }
    // TOML does not allow a `[[faults]]` table after an inline `faults` array.
    let listed = orders().text + "\n[cluster.config]\n\"num.partitions\" = 2\n";
    let listed = format!("faults = [{{ at = \"5s\", crash = \"b1\" }}]\n{listed}");
    let listed = Scenario::read(&listed, "listed.toml").expect("the scenario is valid");
    assert!(
        samples(testing::faults_for(&listed), 20)
            .iter()
            .any(|generated| generated.faults.len() > 2)
    );
}

proptest! {
    #![proptest_config(testing::config(8))]

    #[test]
    fn guarantees_hold_under_generated_faults(scenario in testing::faults_for(&orders())) {
        testing::check_seeds(&scenario, 0..1)?;
    }
}

proptest! {
    #![proptest_config(testing::config(8))]

    #[test]
    fn guarantees_hold_in_generated_scenarios(scenario in testing::scenarios()) {
        testing::check_seeds(&scenario, 0..1)?;
    }
}

#[test]
#[ignore = "runs thousands of simulations, which takes minutes"]
fn guarantees_hold_in_thousands_of_samples() {
    let generated = samples(testing::scenarios(), 1_000)
        .into_iter()
        .chain(samples(testing::faults_for(&orders()), 300));
    let failed: Vec<String> = generated
        .zip(0..)
        .filter_map(|(scenario, seed)| {
            let failure = testing::check_seeds(&scenario, seed..seed + 1).err()?;
            Some(format!("{failure}\n{}", scenario.text))
        })
        .collect();
    assert!(failed.is_empty(), "{} fail\n{}", failed.len(), failed.join("\n== "));
}

/// Builds a scenario in which records are acknowledged while only the leader has them.
fn unsafe_scenario() -> Scenario {
    let second = Duration::from_secs(1);
    let unsafe_scenario = Scenario::builder("careless")
        .toml("profile = 'fast'")
        .topic("orders", |topic| topic.replication_factor(3))
        .topic("others", |topic| topic)
        .producer("shop", "orders", |producer| producer.config("acks", 1).records_per_second(200))
        .producer("other", "others", |producer| producer.records_per_second(10))
        .consumer("packer", |consumer| consumer.group("packers").subscribe(["orders"]))
        .fault(|fault| fault.at(Duration::from_secs(2)).pause("other").resume_after(second))
        .fault(|fault| {
            fault
                .at(Duration::from_secs(4))
                .cut("leader(orders-0)", "followers(orders-0)")
                .heal_after(second)
        })
        .fault(|fault| {
            fault
                .at(Duration::from_millis(4_300))
                .power_off("leader(orders-0)")
                .restart_after(second)
        })
        .must_hold("any-ack-durable");
    unsafe_scenario.build().expect("the scenario is valid")
}

fn panic_message(test: impl Fn() + std::panic::UnwindSafe) -> String {
    *catch_unwind(test)
        .expect_err("the test panics")
        .downcast::<String>()
        .expect("the panic payload is a String")
}

#[test]
fn assertion_prints_shrunk_scenario_and_command() {
    let message = panic_message(|| testing::assert_passed(&unsafe_scenario(), 0..5));
    assert!(message.starts_with("any-ack-durable: "), "{message}");
    let (_, text) =
        message.split_once("reproduces the failure:\n\n").expect("the message contains a scenario");
    let (text, command) = text
        .split_once("\n\nTo replay the run:\n  tribunal watch ")
        .expect("the message contains a replay command");
    let shrunk = Scenario::read(text, "small.toml").expect("the scenario is complete");
    assert!(
        shrunk.faults.len() <= 2 && shrunk.producers.len() == 1 && shrunk.consumers.is_empty(),
        "{text}"
    );
    let outcome = tribunal::run(&shrunk, shrunk.seed);
    assert_eq!(outcome.check("any-ack-durable").map(|check| check.status), Some(Status::Violated));
    let (trace, _) = command.split_once(" --at ").expect("the command has a step");
    assert_eq!(
        std::fs::read_to_string(trace.replace(".trace", ".toml"))
            .expect("the scenario file was written")
            .trim_end(),
        text
    );
}

/// A check that fails if the group consumes a record from the second partition.
#[derive(Default)]
struct OnePartition {
    reads: u64,
}

impl CustomCheck for OnePartition {
    fn name(&self) -> &'static str {
        "one partition/only"
    }

    fn after(&mut self, event: &Event, _: RunState<'_>) -> Result<(), String> {
        let Fact::Client(ClientFact::PollReturned { poll }) = &event.fact else { return Ok(()) };
        self.reads += 1;
        if poll.partition.partition.0 == 0 {
            Ok(())
        } else {
            Err(format!("{} was read", poll.partition.partition.0))
        }
    }

    fn cases(&self) -> u64 {
        self.reads
    }
}

#[test]
fn shrinks_custom_check_failure() {
    let message =
        panic_message(|| testing::assert_passed_with(&orders(), 0..3, OnePartition::default));
    assert!(
        message.starts_with(
            "one partition/only: 1 was read\n3 of 3 seeds failed, starting with seed 0."
        ),
        "{message}"
    );
    assert!(message.contains("-one-partition-only.trace --at "), "{message}");
    let failure = testing::check_seeds_with(&orders(), 4..6, OnePartition::default)
        .expect_err("the check fails");
    assert_eq!((failure.failure().seed, failure.scenario().seed), (4, 4));
    assert!(
        failure.to_string().lines().count() < 6,
        "the failure should omit the scenario: {failure}"
    );
}

#[test]
fn runs_that_exercise_nothing_fail() {
    let quiet = Scenario::builder("quiet")
        .toml("profile = 'fast'")
        .topic("orders", |topic| topic)
        .build()
        .expect("the scenario is valid");
    let error_message = |result: Result<(), testing::TestFailure>| {
        result.expect_err("a run that tests nothing fails").to_string()
    };
    assert_eq!(
        error_message(testing::check_seeds(&quiet, 0..2)),
        "records: no record was acknowledged or read, so nothing was tested"
    );
    assert_eq!(
        error_message(testing::check_seeds(&orders(), 0..0)),
        "seeds: the seed range is empty, so nothing was tested"
    );
    let custom = error_message(testing::check_seeds_with(&quiet, 0..2, OnePartition::default));
    assert_eq!(custom, "one partition/only: no run exercised this check, so nothing was tested");
    let idle = tribunal::service("idle", async |_| {});
    let service = error_message(idle.check_seeds(&quiet, 0..2));
    assert_eq!(
        service,
        "service: `idle` neither produced nor consumed a record, so nothing was tested"
    );
}
