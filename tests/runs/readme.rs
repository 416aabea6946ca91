//! The example test shown in the README. The book's tests verify that the README matches this file.

#[test]
fn a_power_failure_loses_no_acknowledged_record() -> Result<(), tribunal::ScenarioError> {
    let seconds = tribunal::Duration::from_secs;
    let scenario = tribunal::Scenario::builder("orders")
        .topic("orders", |topic| topic.replication_factor(3).config("min.insync.replicas", 2))
        .producer("shop", "orders", |producer| producer.config("acks", "all").records_per_second(100))
        .fault(|fault| fault.at(seconds(2)).power_off("leader(orders-0)").restart_after(seconds(1)))
        .must_hold("any-ack-durable");
    assert_eq!(tribunal::run_seeds(&scenario.build()?, 0..20).failures, []);
    Ok(())
}
