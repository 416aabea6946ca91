//! Grades the chapter's exercise.

mod answer;

use rdkafka::error::KafkaResult;
use tribunal::{Batch, Scenario, service};

fn grade<F: Future<Output = KafkaResult<()>> + 'static>(pack: fn(String) -> F) -> Batch {
    let scenario = Scenario::load("packing.toml".as_ref()).expect("the scenario is valid");
    service("packers", move |env| pack(env.bootstrap_servers().to_owned()))
        .each("orders", "parcels")
        .allow("reprocessed")
        .run_seeds(&scenario, 0..50)
}

#[test]
#[ignore = "fails until the exercise is solved"]
fn every_order_is_packed() {
    assert_eq!(grade(shop_service::exercise::pack).failures, []);
}

#[test]
fn idle_service_fails() {
    let batch = grade(idle_service);
    assert_eq!(batch.failed, batch.seeds);
}

#[test]
fn solution_passes() {
    assert_eq!(grade(answer::pack).failures, []);
}

async fn idle_service(_: String) -> KafkaResult<()> {
    Ok(())
}
