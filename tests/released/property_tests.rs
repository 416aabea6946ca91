//! The Rust listings of the manual's page on property tests at commit dc5075f9. Never edit them.
//! The page leaves the calls of its functions to the reader, so `calls` makes them.

mod calls;

use tribunal::prelude::*;

fn shop(acks: Acks) -> tribunal::ScenarioBuilder {
    Scenario::builder("shop")
        .edition(3)
        .min_insync_replicas(2)
        .producer("till", "orders", |till| till.acks(acks).records_per_second(5))
}

fn orders_survive(acks: Acks) -> TestResult {
    let shop = shop(acks).topic("orders", |topic| topic.replication_factor(3)).build()?;
    Trial::new(&shop)
        .require(Property::acknowledged_records_survive("orders"))
        .check_random(&FaultModel::default().overlap(1))?;
    Ok(())
}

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

#[cfg(feature = "testing")]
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
