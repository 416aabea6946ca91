//! The examples in the chapter on property tests.

// ANCHOR: durability
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tribunal::target::{followers, leader};
use tribunal::trial::TestFailure;
use tribunal::{Acks, FaultModel, ProducerBuilder, Scenario, Simulation, Trial};

pub fn shop(configure: fn(ProducerBuilder) -> ProducerBuilder) -> Scenario {
    let shop = Scenario::builder("shop")
        .duration(Duration::from_secs(5))
        .topic("orders", |topic| topic.replication_factor(3).min_insync_replicas(2))
        .producer("till", "orders", |till| configure(till.records_per_second(20).keys(2)));
    shop.build().expect("the scenario is valid")
}

pub fn durable(shop: &Scenario) -> Trial<'_> {
    Trial::new(shop).at_end("durable", |run| {
        match run.acknowledged("orders").find(|record| run.times_stored(record) == 0) {
            Some(record) => Err(format!("{record:?} was lost")),
            None => Ok(()),
        }
    })
}
// ANCHOR_END: durability

// ANCHOR: ordering
fn ordered(shop: &Scenario) -> Trial<'_> {
    Trial::new(shop).at_end("key-order", |run| {
        let (mut seen, mut latest) = (BTreeSet::new(), BTreeMap::new());
        let mut originals = run.stored("orders").filter(|record| seen.insert(record.number()));
        originals.all(|record| latest.insert(record.key(), record.number()) < Some(record.number()))
    })
}
// ANCHOR_END: ordering

// ANCHOR: steps
#[test]
fn isolated_leader_loses_records_only_if_it_crashes() -> Result<(), TestFailure> {
    let mut cluster = Simulation::new(&shop(|till| till.acks(Acks::Leader)), 1);
    cluster.advance_until(Duration::from_secs(5), |run| run.acknowledged("orders").count() >= 10);
    let cut = cluster.inject(|fault| fault.cut(&leader("orders", 0), &followers("orders", 0)));
    cluster.advance(Duration::from_millis(200));

    let mut crashed = cluster.fork();
    crashed.inject(|fault| fault.crash(&leader("orders", 0)).restart_after(Duration::from_secs(2)));
    for (mut cluster, loses_records) in [(cluster, false), (crashed, true)] {
        cluster.heal(cut);
        cluster.settle();
        let run = cluster.state();
        assert_eq!(
            run.acknowledged("orders").any(|record| run.times_stored(record) == 0),
            loses_records
        );
        cluster.finish()?;
    }
    Ok(())
}
// ANCHOR_END: steps

#[test]
fn false_properties_have_the_counterexamples_of_the_chapter() {
    let (unreplicated, retrying) = (
        shop(|till| till.acks(Acks::Leader)),
        shop(|till| till.acks(Acks::All).idempotence(false)),
    );
    let is_update = std::env::var_os("UPDATE_GOLDENFILES").is_some();
    let count = if is_update || tribunal_tests::is_thorough() { usize::MAX } else { 1 };
    for trial in [durable(&unreplicated), ordered(&retrying)].into_iter().take(count) {
        let failure = trial
            .save_regressions(false)
            .check_random(&FaultModel::default().overlap(1))
            .expect_err("the property is false");
        let file = format!(
            "{}/data/counterexamples/{}.toml",
            env!("CARGO_MANIFEST_DIR"),
            failure.failure().check
        );
        if is_update {
            std::fs::write(&file, &failure.scenario().text).expect("the directory exists");
        }
        assert_eq!(
            failure.scenario().text,
            std::fs::read_to_string(file).expect("the file exists")
        );
    }
}

#[test]
fn corrected_configuration_passes() -> Result<(), TestFailure> {
    let corrected = shop(|till| till.acks(Acks::All).idempotence(true));
    for trial in [durable(&corrected), ordered(&corrected)] {
        trial.cases(tribunal_tests::quick_or(5, 200)).check_random(&FaultModel::default())?;
    }
    Ok(())
}
