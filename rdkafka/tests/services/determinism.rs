//! Tests that a service's run is deterministic unless the service depends on state outside the
//! simulation.

use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use tribunal::Scenario;
use tribunal::service::service;

fn healthy_scenario() -> Scenario {
    Scenario::read(
        "name = \"calm\"\nduration = \"2s\"\nprofile = \"fast\"\n[cluster]\nbrokers = 1\n",
        "calm.toml",
    )
    .expect("the scenario is valid")
}

#[test]
#[allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "a service may ask the system's clock"
)]
fn clocks_randomness_and_closures_are_deterministic() {
    let batch = service("shop", async |_| {
        for _ in 0..20 {
            let random = std::collections::hash_map::RandomState::new();
            let closures: Vec<_> =
                (0..3).map(|number| tokio::task::spawn_blocking(move || number)).collect();
            for closure in closures {
                tracing::info!("closure {:?} is done", closure.await);
            }
            let winner = tokio::select! {
                () = async {} => "the first",
                () = async {} => "the second",
            };
            tracing::info!(
                "{:?} {:?} {winner}",
                std::time::SystemTime::now(),
                std::hash::BuildHasher::hash_one(&random, 1)
            );
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    });
    assert_eq!(batch.verify(&healthy_scenario(), 0..3), []);
}

#[test]
fn verify_reports_first_differing_event() {
    static RUNS: AtomicU32 = AtomicU32::new(0);
    let trial = service("shop", async |_| {
        tracing::info!("open");
        tracing::info!("customer {}", RUNS.fetch_add(1, Ordering::Relaxed));
    });
    let differences = trial.verify(&healthy_scenario(), 0..1);
    assert!(
        matches!(&differences[..], [only] if only.detail.contains("shop logs: customer 0")),
        "{differences:?}"
    );
}
