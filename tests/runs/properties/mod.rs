//! Tests properties, fault models, step-by-step simulations and exhaustive searches.

mod breaking_settings;
mod chapter;
mod every_fault;
mod evidence;
mod false_properties;
mod models;
mod oracle;
mod ready_made;
mod reports;
mod requirements;
mod safe_designs;
mod state_machine;
mod with_proptest;

use tribunal::ProducerBuilder;
use tribunal::prelude::*;

/// Returns a short scenario with the `fast` profile and one producer.
fn shop(configure: fn(ProducerBuilder) -> ProducerBuilder) -> Scenario {
    let shop = Scenario::builder("shop")
        .toml("profile = 'fast'\nallow = ['duplicates', 'reordered']")
        .duration(Duration::from_secs(5))
        .topic("orders", |topic| topic.replication_factor(3).min_insync_replicas(2))
        .producer("till", "orders", |till| configure(till.records_per_second(20).keys(2)));
    shop.build().expect("the scenario is valid")
}

fn durable(shop: &Scenario) -> Trial<'_> {
    Trial::new(shop).at_end("durable", |run| {
        match run.acknowledged("orders").find(|record| run.times_stored(record) == 0) {
            Some(record) => Err(format!("{record:?} was lost")),
            None => Ok(()),
        }
    })
}

/// `settings` are separated by spaces.
fn with_settings(scenario: &Scenario, settings: &str) -> Scenario {
    let settings = settings.split(' ').filter_map(|it| it.split_once('='));
    let settings = Vec::from_iter(settings.map(|(key, value)| (key.to_owned(), value.to_owned())));
    scenario.with_settings(&settings).expect("the settings are valid")
}

/// Runs an ignored test in another process, asserts that it passes, and returns its standard error.
fn output_of(test: &str, variables: &[(&str, &str)]) -> String {
    let mut command =
        std::process::Command::new(std::env::current_exe().expect("the test has a path"));
    let output = command
        .args(["--ignored", test])
        .envs(variables.iter().copied())
        .output()
        .expect("the test starts");
    let report = String::from_utf8_lossy(&output.stdout);
    assert!(report.contains("ok. 1 passed"), "{variables:?}: {report}");
    String::from_utf8_lossy(&output.stderr).into_owned()
}

fn ms(count: u64) -> Duration {
    Duration::from_millis(count)
}

fn panic_message<T>(test: impl FnOnce() -> T) -> String {
    let panic =
        std::panic::catch_unwind(std::panic::AssertUnwindSafe(test)).err().expect("the test fails");
    panic.downcast::<String>().map(|message| *message).unwrap_or_default()
}
