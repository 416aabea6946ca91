//! The example test shown in the README. The book's tests verify that the README matches this file.

// ANCHOR: test
use tribunal::{Acks, FaultModel, Scenario, Trial};

#[test]
fn no_acknowledged_record_is_lost() -> Result<(), Box<dyn std::error::Error>> {
    let shop = Scenario::builder("shop")
        .topic("orders", |topic| topic.replication_factor(3).min_insync_replicas(2))
        .producer("till", "orders", |till| till.acks(Acks::All).records_per_second(10))
        .build()?;
    Trial::new(&shop)
        .at_end("durable", |run| {
            run.acknowledged("orders").all(|record| run.times_stored(record) > 0)
        })
        .cases(50)
        .check_random(&FaultModel::default())?;
    Ok(())
}
// ANCHOR_END: test
