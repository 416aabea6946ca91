//! Tests that each order gets exactly one invoice, even if the billing service crashes.

use std::ops::Range;

use rdkafka::error::KafkaResult;
use tribunal::{Batch, Scenario, service};

// ANCHOR: test
fn bill<F: Future<Output = KafkaResult<()>> + 'static>(billing: fn(String) -> F, seeds: Range<u64>) -> Batch {
    let scenario = Scenario::load("outage.toml".as_ref()).expect("the scenario is valid");
    service("billing", move |env| billing(env.bootstrap_servers().to_owned()))
        .each("orders", "invoices")
        .run_seeds(&scenario, seeds)
}
// ANCHOR_END: test

#[test]
fn a_transaction_bills_once() {
    assert_eq!(bill(shop_service::careful, 0..20).failures, []);
}

#[test]
fn some_seed_bills_twice() {
    let batch = bill(shop_service::careless, 0..20);
    assert!((1..20).contains(&batch.failed), "{} of {}", batch.failed, batch.seeds);
}

#[test]
#[ignore = "fails on purpose; the chapter starts with this failure"]
fn each_order_is_billed_once() {
    assert_eq!(bill(shop_service::careless, 0..100).failures, []);
}
