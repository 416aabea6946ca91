//! Tests that the goods for each order are reserved no matter which faults occur.

use std::panic::catch_unwind;

use shop_service::stock;

use tribunal::prelude::*;
use tribunal::service;
use tribunal::service::ServiceTrial;

/// Builds a fault-free scenario with four orders per second for ten seconds.
fn shop() -> Scenario {
    let shop = Scenario::builder("shop")
        .min_insync_replicas(2)
        .topic("orders", |topic| topic.replication_factor(3))
        .topic("reserved", |topic| topic.replication_factor(3))
        .producer("till", "orders", |producer| producer.records_per_second(4).keys(100_000))
        .service("stock");
    shop.build().expect("the scenario is valid")
}

/// Tests that the goods for each order are reserved. Duplicate reservations are allowed.
fn reserves_all(stock: ServiceTrial, cases: u32) -> TestResult {
    Trial::new(&shop())
        .with_services(stock.each("orders", "reserved").allow("reprocessed"))
        .require(Property::acknowledged_records_survive("reserved"))
        .cases(cases)
        .save_regressions(false)
        .check_random(&FaultModel::new([ChaosKind::ClientCrash, ChaosKind::Crash]))?;
    Ok(())
}

#[test]
#[ignore = "fails on purpose; the chapter starts with this failure"]
fn goods_are_reserved_for_each_order() -> TestResult {
    reserves_all(service("stock", |env| stock::reserve(env.bootstrap_servers().to_owned())), 50)
}

#[test]
fn corrected_service_reserves_all_orders() -> TestResult {
    reserves_all(
        service("stock", |env| stock::corrected::reserve(env.bootstrap_servers().to_owned())),
        3,
    )
}

/// Only one of the three injected faults causes the failure. Shrinking finds that fault by
/// rerunning the service in progressively smaller scenarios.
#[test]
fn shrinks_failing_service_scenario() {
    let faults = [
        "at = \"1.5s\", pause = \"b1\", resume-after = \"500ms\"",
        "at = \"5.7s\", crash = \"stock\", restart-after = \"1s\"",
        "at = \"8s\", cut = [\"b2\", \"b3\"], heal-after = \"300ms\"",
    ];
    let fast = Scenario::read(&format!("profile = 'fast'\n{}", shop().text), "shop.toml");
    let shop = faults.into_iter().fold(fast.expect("the scenario is valid"), |shop, fault| {
        shop.with_fault(fault).expect("the fault is valid")
    });
    let message = catch_unwind(|| {
        let stock = service("stock", |env| stock::reserve(env.bootstrap_servers().to_owned()));
        stock.each("orders", "reserved").allow("reprocessed").assert_passed(&shop, 0..2);
    });
    let message = message
        .expect_err("the service loses orders")
        .downcast::<String>()
        .expect("the panic payload is a String");
    assert!(
        message.starts_with(
            "each: expected at least one record in `reserved` for each record in `orders`"
        ),
        "{message}"
    );
    assert!(
        message.contains("crash = \"stock\"")
            && !message.contains("pause = ")
            && !message.contains("cut = "),
        "{message}"
    );
    assert!(
        message.contains("\n  tribunal watch ") && message.contains("-each.trace --at "),
        "{message}"
    );
}
