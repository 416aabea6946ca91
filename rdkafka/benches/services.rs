//! Measures the overhead of running a service in the simulation. The benchmark times 1,000 runs of
//! 30 s in which a service writes 20 records per second. The baseline is the same workload from a
//! producer that is declared in the scenario.
//!
//! `cargo bench -p tribunal-rdkafka --no-default-features --features simulation`

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    clippy::float_arithmetic,
    reason = "a benchmark reads the wall clock"
)]

use std::time::{Duration, Instant};

use tribunal::service::service;
use tribunal::{Scenario, run_seeds};
use tribunal_rdkafka::config::ClientConfig;
use tribunal_rdkafka::producer::{FutureProducer, FutureRecord};

const CLUSTER: &str = "name = \"speed\"\nduration = \"30s\"\nprofile = \"fast\"\n[cluster]\n\
                       brokers = 3\n[[topics]]\nname = \"orders\"\nreplication-factor = 3\n";
const SIMULATED_CLIENTS: &str = "[[producers]]\nid = \"shop\"\ntopic = \"orders\"\n\
                                 config = { \"enable.idempotence\" = false }\n\
                                 load = { rate = 20, keys = 64 }\n";

async fn shop() {
    let producer: FutureProducer = ClientConfig::new()
        .set("enable.idempotence", "true")
        .create()
        .expect("the configuration is valid");
    for number in 0..600 {
        let key = format!("order {number}");
        drop(producer.send_result(FutureRecord::to("orders").key(&key).payload("one book")));
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

fn main() {
    let seeds = 0..1_000;
    let scenario = Scenario::read(CLUSTER, "speed.toml").expect("the scenario is valid");
    let started = Instant::now();
    let batch =
        service("shop", |_| shop()).count("orders", 600).run_seeds(&scenario, seeds.clone());
    let with_service = started.elapsed();
    assert_eq!(batch.failures, []);

    let baseline_scenario = Scenario::read(&format!("{CLUSTER}{SIMULATED_CLIENTS}"), "speed.toml")
        .expect("the scenario is valid");
    let started = Instant::now();
    let baseline = run_seeds(&baseline_scenario, seeds);
    let without_service = started.elapsed();
    println!(
        "{} runs with a service: {:.1} s; with a declared producer: {:.1} s; ratio {:.2}",
        batch.seeds,
        with_service.as_secs_f64(),
        without_service.as_secs_f64(),
        with_service.as_secs_f64() / without_service.as_secs_f64()
    );
    println!("events: {} and {}", batch.events, baseline.events);
}
