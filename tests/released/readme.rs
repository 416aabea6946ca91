//! The Rust listing of the README at commit dc5075f9. Never edit it.

use tribunal::prelude::*;

#[test]
fn no_acknowledged_record_is_lost() -> TestResult {
    let shop = Scenario::builder("shop")
        .edition(3)
        .topic("orders", |topic| topic.replication_factor(3).min_insync_replicas(2))
        .producer("till", "orders", |till| till.acks(Acks::All).records_per_second(10))
        .build()?;
    Trial::new(&shop)
        .require(Property::acknowledged_records_survive("orders"))
        .cases(50)
        .check_random(&FaultModel::default())?;
    Ok(())
}
