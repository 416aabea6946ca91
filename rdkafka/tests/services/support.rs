//! A scenario and a log that several test modules share.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use rdkafka::ClientConfig;
use rdkafka::producer::{FutureProducer, FutureRecord};
use tribunal::Scenario;

/// Returns a scenario of 15 s with the topic `orders`, the services with the given names and the
/// given faults.
pub fn scenario(services: &[&str], faults: &[&str]) -> Scenario {
    let services: Vec<_> = services.iter().map(|name| format!("{{ id = '{name}' }}")).collect();
    let faults: Vec<_> = faults.iter().map(|fault| format!("{{ {fault} }}")).collect();
    let text = format!(
        "name = 'shop'\nduration = '15s'\nprofile = 'fast'\ncluster = {{ brokers = 3 }}\n\
         topics = [{{ name = 'orders', assignment = [[2, 1, 3]] }}]\nservices = [{}]\n\
         faults = [{}]",
        services.join(", "),
        faults.join(", ")
    );
    Scenario::read(&text, "shop.toml").unwrap_or_else(|error| panic!("{error}"))
}

pub fn ms(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

/// Writes one record to `orders`.
pub async fn write_order() {
    let producer: FutureProducer =
        ClientConfig::new().create().expect("the configuration is valid");
    producer
        .send(FutureRecord::to("orders").key("k").payload("one book"), ms(0))
        .await
        .expect("the cluster is available");
}

/// Collects values from the services of a run.
#[derive(Clone)]
pub struct Log<T>(Arc<Mutex<Vec<T>>>);

impl<T: Clone> Log<T> {
    pub fn new() -> Self {
        Self(Arc::default())
    }

    pub fn add(&self, value: T) {
        self.0.lock().expect("no holder of the lock panics").push(value);
    }

    pub fn values(&self) -> Vec<T> {
        self.0.lock().expect("no holder of the lock panics").clone()
    }
}

/// Runs a function as the service `a` with seed 0, and returns the values that it has logged and
/// the outcome.
pub fn observe<T: Clone + Send + 'static, F: Future<Output = ()> + 'static>(
    scenario: &Scenario,
    program: impl Fn(tribunal::service::Env, Log<T>) -> F + Send + Sync + 'static,
    adjust: impl FnOnce(tribunal::service::ServiceTrial) -> tribunal::service::ServiceTrial,
) -> (Vec<T>, tribunal::service::ServiceOutcome) {
    let log = Log::new();
    let shared_log = log.clone();
    let outcome = adjust(tribunal::service("a", move |env| program(env, shared_log.clone())))
        .run(scenario, 0);
    (log.values(), outcome)
}
