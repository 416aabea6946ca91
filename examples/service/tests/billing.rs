//! Tests that each order gets exactly one invoice, even if the billing service crashes.

use std::ops::Range;

use rdkafka::consumer::{Consumer, StreamConsumer};
use rdkafka::error::KafkaResult;
use rdkafka::{ClientConfig, Offset};
use tribunal::{Batch, Duration, Scenario, service};

/// The time for the remaining orders after the end of the scenario. With one transaction for each
/// order, the service is slower than the shop.
const SETTLING: Duration = Duration::from_secs(45);

fn bill<F: Future<Output = KafkaResult<()>> + 'static>(
    billing: fn(String) -> F,
    seeds: Range<u64>,
) -> Batch {
    let scenario = Scenario::load("outage.toml".as_ref()).expect("the scenario is valid");
    service("billing", move |env| billing(env.bootstrap_servers().to_owned()))
        .each("orders", "invoices")
        .settling(SETTLING)
        .run_seeds(&scenario, seeds)
}

#[test]
fn transactional_service_bills_once() {
    assert_eq!(bill(shop_service::careful, 0..20).failures, []);
}

#[test]
fn careless_service_bills_twice_with_some_seeds() {
    let batch = bill(shop_service::careless, 0..20);
    assert!((1..20).contains(&batch.failed), "{} of {}", batch.failed, batch.seeds);
}

#[test]
#[ignore = "fails on purpose; the chapter starts with this failure"]
fn each_order_is_billed_once() {
    assert_eq!(bill(shop_service::careless, 0..100).failures, []);
}

/// Runs a billing service while the leader of `orders` crashes.
fn with_leader_crash<F: Future<Output = KafkaResult<()>> + 'static>(
    billing: fn(String) -> F,
) -> Batch {
    let scenario = Scenario::load("outage.toml".as_ref()).expect("the scenario is valid");
    let scenario = scenario
        .with_fault("at = '14s', crash = 'leader(orders-0)', restart-after = '3s'")
        .expect("the fault is valid");
    service("billing", move |env| billing(env.bootstrap_servers().to_owned()))
        .each("orders", "invoices")
        .settling(SETTLING)
        .run_seeds(&scenario, 0..10)
}

#[test]
fn transactional_service_survives_broker_crash() {
    assert_eq!(with_leader_crash(shop_service::careful).failures, []);
}

#[test]
fn service_that_propagates_recv_errors_exits_when_broker_crashes() {
    let batch = with_leader_crash(|servers| async move {
        let orders: StreamConsumer = ClientConfig::new()
            .set("bootstrap.servers", servers)
            .set("group.id", "billing")
            .create()?;
        orders.assign(&[("orders".to_owned(), 0, Offset::Beginning)].into_iter().collect())?;
        loop {
            orders.recv().await?;
        }
    });
    let exited: Vec<_> = batch
        .failures
        .iter()
        .filter(|failure| failure.detail.contains("BrokerTransportFailure"))
        .collect();
    println!("{:?}", exited.first());
    assert_eq!(exited.len(), 10);
}
