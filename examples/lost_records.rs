//! Finds a seed that loses an acknowledged record, and shows how the loss happens.
//!
//! With `acks=1`, the leader acknowledges a record without waiting for its followers. If the leader
//! crashes before a follower has fetched the record, the record is lost. The timing depends on the
//! seed, so the program tries 100 seeds.
//!
//! ```sh
//! cargo run --example lost_records
//! ```

use std::error::Error;
use std::fs;

use tribunal::{Duration, Scenario, ScenarioError};

fn main() -> Result<(), Box<dyn Error>> {
    let scenario = orders("1")?;
    let batch = tribunal::run_seeds(&scenario, 0..100);
    println!("acks=1: {} of {} seeds lose an acknowledged record", batch.failed, batch.seeds);

    if let Some(failure) = batch.failures.first() {
        // Events are not stored when many seeds are run at once. Rerunning the failing seed
        // reproduces the run and records its events.
        let outcome = tribunal::run(&scenario, failure.seed);
        let check = outcome.check(failure.check).ok_or("the batch reported an unknown check")?;
        println!("\n{}", outcome.explain(check));
        // Save the scenario to a file, because the commands printed with the verdict refer to that
        // file. `tribunal watch` replays the run step by step.
        let file = std::env::temp_dir().join("orders.toml");
        fs::write(&file, &scenario.text)?;
        println!("The scenario was saved to {}.\n", file.display());
    }

    let batch = tribunal::run_seeds(&orders("all")?, 0..100);
    println!("acks=all: {} of {} seeds lose an acknowledged record", batch.failed, batch.seeds);
    Ok(())
}

/// Builds a scenario with three brokers in which the leader crashes while a producer is sending.
/// Returns an error if the scenario is invalid, for example with `acks=2`.
fn orders(acks: &str) -> Result<Scenario, ScenarioError> {
    Scenario::builder("orders")
        .duration(Duration::from_secs(5))
        .topic("orders", |topic| topic.replication_factor(3).config("min.insync.replicas", 2))
        .producer("p1", "orders", |producer| producer.config("acks", acks).records_per_second(200))
        .fault(|fault| {
            fault
                .at(Duration::from_secs(2))
                .crash("leader(orders-0)")
                .restart_after(Duration::from_secs(1))
        })
        // Kafka only guarantees durability with `acks=all`. This line makes a loss with `acks=1`
        // count as a failure too.
        .must_hold("any-ack-durable")
        .build()
}
