//! Tests trials inside `proptest!`.

use proptest::prelude::*;
use proptest::test_runner::{Config, TestError, TestRunner};
use tribunal::prelude::*;
use tribunal::testing;

use super::panic_message;

fn idle_shop(acks: Acks) -> Scenario {
    let shop = Scenario::builder("shop")
        .toml("allow = ['duplicates', 'reordered']")
        .topic("orders", |topic| topic.replication_factor(3).min_insync_replicas(2));
    shop.producer("till", "orders", |till| till.acks(acks)).build().expect("the scenario is valid")
}

fn durable(scenario: &Scenario) -> Trial<'_> {
    Trial::new(scenario).require(Property::acknowledged_records_survive("orders"))
}

#[test]
fn operations_shrink_to_the_few_that_lose_a_record() {
    let model = FaultModel::new([ChaosKind::Cut, ChaosKind::Crash]).overlap(1);
    let search = |acks, cases| {
        let shop = idle_shop(acks);
        let trial = durable(&shop);
        let mut runner =
            TestRunner::new(Config { failure_persistence: None, ..testing::config(cases) });
        runner.run(&testing::operations(&shop, &model, 1..10), |operations| {
            let mut cluster = trial.start(1);
            operations.iter().for_each(|operation| cluster.apply(operation));
            Ok(cluster.finish()?)
        })
    };
    let Err(TestError::Fail(reason, operations)) = search(Acks::Leader, 100) else {
        panic!("acks=1 passed")
    };
    assert!(
        reason.message().contains("was lost") && operations.len() <= 3,
        "{operations:?}: {reason}"
    );
    search(Acks::All, 10).expect("acks=all is safe");
}

#[test]
fn one_case_with_evidence_is_enough_and_necessary() {
    let test = |sends_max: u32| {
        proptest!(testing::config(8), |(sends in 0..=sends_max)| {
            let shop = idle_shop(Acks::All);
            let trial = durable(&shop);
            let mut cluster = trial.start(1);
            cluster.advance(Duration::from_secs(1));
            (0..sends).for_each(|_| cluster.send("till", "key", "value"));
            cluster.finish()?;
        });
    };
    test(1);
    assert!(panic_message(|| test(0)).contains("nothing was tested"));
    assert!(durable(&idle_shop(Acks::All)).check().is_err());
}

#[test]
fn generated_scenarios_have_kafka_profile_and_pass() {
    proptest!(testing::config(2), |(scenario in testing::scenarios())| {
        prop_assert_eq!(scenario.profile, tribunal::config::Profile::Kafka);
        Trial::new(&scenario).check()?;
    });
}
