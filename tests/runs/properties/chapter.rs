//! The examples in the chapter on property tests.

// ANCHOR: durability
use tribunal::prelude::*;

fn shop(acks: Acks) -> tribunal::ScenarioBuilder {
    Scenario::builder("shop")
        .min_insync_replicas(2)
        .producer("till", "orders", |till| till.acks(acks).records_per_second(5))
        // Retries with acks=1 also cause these harms, which would fail the test before any loss.
        .allow(Harm::Duplicated)
        .allow(Harm::Reordered)
}

fn orders_survive(acks: Acks) -> TestResult {
    let shop = shop(acks).topic("orders", |topic| topic.replication_factor(3)).build()?;
    Trial::new(&shop)
        .require(Property::acknowledged_records_survive("orders"))
        .check_random(&FaultModel::default().overlap(1))?;
    Ok(())
}
// ANCHOR_END: durability

fn orders_are_billed(commit: Commit) -> TestResult {
    let shop = shop(Acks::All)
        .topic("orders", |topic| topic.replication_factor(3))
        .consumer("clerk", |clerk| {
            let clerk = clerk.group("billing").subscribe(["orders"]).read_from_earliest();
            clerk.processing_time(Duration::from_millis(50)).commit(commit)
        })
        .build()?;
    Trial::new(&shop)
        .require(Property::at_least_once("orders", "billing"))
        .check_random(&FaultModel::new([ChaosKind::ClientCrash]))?;
    Ok(())
}

// ANCHOR: retention
fn orders_outlast_an_outage(retention: Duration) -> TestResult {
    let shop = shop(Acks::All)
        .cleanup_interval(Duration::from_secs(5))
        .topic("orders", |topic| topic.replication_factor(3).retention(retention))
        .consumer("clerk", |clerk| {
            clerk.group("billing").subscribe(["orders"]).read_from_earliest()
        })
        .build()?;
    Trial::new(&shop)
        .at_end("all-billed", |run| {
            let missed = run.acknowledged("orders").filter(|order| run.times_processed(order) == 0);
            Offenders::records("was never billed", missed)
        })
        .check_random(&FaultModel::new([ChaosKind::ClientCrash]).overlap(1))?;
    Ok(())
}
// ANCHOR_END: retention

// ANCHOR: clocks
fn orders_stay_for_an_hour(retention: Duration) -> TestResult {
    let shop = shop(Acks::All)
        .cleanup_interval(Duration::from_secs(5))
        .topic("orders", |topic| topic.replication_factor(3).retention(retention))
        .build()?;
    let skew = FaultModel::new(FaultModel::CLOCKS).clock_error_up_to(Duration::from_hours(2));
    Trial::new(&shop)
        .require(Property::retained_for("orders", Duration::from_hours(1)))
        .check_random(&skew.overlap(1))?;
    Ok(())
}
// ANCHOR_END: clocks

// ANCHOR: steps
#[test]
fn isolated_leader_loses_records_only_if_it_crashes() -> TestResult {
    let shop = shop(Acks::Leader).topic("orders", |topic| topic.partition_on([1, 2, 3])).build()?;
    let trial = Trial::new(&shop).require(Property::acknowledged_records_survive("orders"));
    let mut cluster = trial.start(1);
    cluster.advance_until(Duration::from_secs(9), |run| run.acknowledged("orders").count() >= 10);
    let cut = cluster.inject(|fault| fault.cut("b1", "followers(orders-0)"));
    cluster.advance(Duration::from_secs(1));

    let mut crashed = cluster.fork();
    crashed.inject(|fault| fault.crash("b1").restart_after(Duration::from_secs(20)));
    crashed.heal(cut);
    assert!(crashed.finish().is_err());

    cluster.heal(cut);
    Ok(cluster.finish()?)
}
// ANCHOR_END: steps

// ANCHOR: proptest
#[test]
fn orders_survive_any_sequence_of_operations() -> TestResult {
    use tribunal::testing::{config, operations};

    let shop = shop(Acks::All).topic("orders", |topic| topic.replication_factor(3)).build()?;
    let trial = Trial::new(&shop).require(Property::acknowledged_records_survive("orders"));
    let model = FaultModel::default().overlap(1);
    proptest::proptest!(config(10), |(sequence in operations(&shop, &model, 1..12))| {
        let mut cluster = trial.start(1);
        sequence.iter().for_each(|operation| cluster.apply(operation));
        cluster.finish()?;
    });
    Ok(())
}
// ANCHOR_END: proptest

/// Each example fails or passes according to its argument.
const EXAMPLES: [fn(bool) -> TestResult; 4] = [
    |holds| orders_survive(if holds { Acks::All } else { Acks::Leader }),
    |holds| {
        orders_are_billed(if holds { Commit::AfterProcessing } else { Commit::BeforeProcessing })
    },
    |holds| orders_outlast_an_outage(Duration::from_secs(if holds { 3_600 } else { 30 })),
    |holds| orders_stay_for_an_hour(Duration::from_hours(if holds { 3 } else { 1 })),
];

#[test]
#[ignore = "slow"]
fn false_properties_have_the_counterexamples_of_the_chapter() {
    for example in EXAMPLES {
        let error = example(false).expect_err("the property is false");
        // The examples save their regressions as a user's tests do.
        let package = env!("CARGO_MANIFEST_DIR");
        _ = std::fs::remove_file(format!("{package}/proptest-regressions/chapter.cases"));
        let failure: &TestFailure = error.downcast_ref().expect("the scenario is valid");
        let (text, check) = (failure.to_string(), failure.failure().check);
        println!("{text}");
        let report = text.split_once("\n\n").expect("a scenario follows").0.to_owned() + "\n";
        let file = format!("{package}/data/counterexamples/{check}.txt");
        if std::env::var_os("UPDATE_GOLDENFILES").is_some() {
            std::fs::write(&file, &report).expect("the directory exists");
        }
        assert_eq!(report, std::fs::read_to_string(file).expect("the file exists"));
    }
}

#[test]
#[ignore = "slow"]
fn corrected_configurations_pass() -> TestResult {
    EXAMPLES.iter().try_for_each(|example| example(true))
}
