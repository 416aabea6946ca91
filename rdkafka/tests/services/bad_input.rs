//! Tests that failing services and invalid settings produce actionable error messages.

use std::time::Duration;

use rdkafka::config::ClientConfig;
use rdkafka::consumer::StreamConsumer;
use rdkafka::producer::{FutureProducer, FutureRecord};
use tribunal::service::{Env, service};
use tribunal::{CustomCheck, Event, Fact, Failure, RunState, Scenario, WorldFact};

fn healthy_scenario() -> Scenario {
    let text = "name = \"calm\"\nduration = \"3s\"\nprofile = \"fast\"\n[cluster]\nbrokers = 3\n\
                [[topics]]\nname = \"orders\"\nreplication-factor = 3\n";
    Scenario::read(text, "calm.toml").expect("the scenario is valid")
}

async fn write(topic: &str) -> Result<(), rdkafka::error::KafkaError> {
    let producer: FutureProducer =
        ClientConfig::new().set("message.timeout.ms", "1000").create()?;
    let record = FutureRecord::to(topic).key("order 1").payload("one book");
    producer.send(record, Duration::ZERO).await.map(drop).map_err(|(error, _)| error)
}

fn single_failure(failures: &[Failure]) -> &str {
    let [failure] = failures else { panic!("expected one failure, got {failures:?}") };
    failure.detail.lines().next().unwrap_or_default()
}

#[test]
fn service_panic_or_error_is_reported_and_other_services_keep_running() {
    let panics = async |_: Env| {
        write("orders").await.expect("the topic exists");
        panic!("no such customer");
    };
    let batch = service("shop", panics)
        .and("other", async |_| {
            tokio::time::sleep(Duration::from_secs(2)).await;
            write("orders").await
        })
        .count("orders", 2)
        .run_seeds(&healthy_scenario(), 0..1);
    let detail = single_failure(&batch.failures);
    assert!(
        detail.starts_with("`shop` panicked at 0.") && detail.ends_with("no such customer"),
        "{detail}"
    );

    let fails = async |_: Env| match write("orders").await {
        Ok(()) => Err("the till is empty"),
        Err(_) => Ok(()),
    };
    let batch = service("shop", fails).run_seeds(&healthy_scenario(), 0..1);
    assert!(single_failure(&batch.failures).ends_with("the till is empty"), "{:?}", batch.failures);
}

#[test]
fn run_that_tests_nothing_fails() {
    let batch = service("shop", async |_| {}).run_seeds(&healthy_scenario(), 0..1);
    assert!(single_failure(&batch.failures).contains("nothing was tested"));
}

#[test]
fn custom_check_fails_if_no_run_exercises_it() {
    /// A check that counts crashes. This scenario has no crashes, so the check is never exercised.
    struct Crashes(u64);

    impl CustomCheck for Crashes {
        fn name(&self) -> &'static str {
            "crashes"
        }

        fn after(&mut self, event: &Event, _: RunState<'_>) -> Result<(), String> {
            self.0 +=
                u64::from(matches!(event.fact, Fact::World(WorldFact::ProcessCrashed { .. })));
            Ok(())
        }

        fn cases(&self) -> u64 {
            self.0
        }
    }

    let shop = service("shop", async |_| write("orders").await);
    let batch = shop.run_seeds_with(&healthy_scenario(), 0..2, || Crashes(0));
    assert_eq!((batch.seeds, batch.failed), (2, 1));
    assert_eq!(
        single_failure(&batch.failures),
        "no run exercised this check, so nothing was tested"
    );
    let crash = healthy_scenario()
        .with_fault("at = \"1s\", crash = \"b1\", restart-after = \"500ms\"")
        .expect("the fault is valid");
    assert_eq!(shop.run_seeds_with(&crash, 0..2, || Crashes(0)).failures, []);
}

#[test]
fn unknown_topic_causes_send_timeout_or_assertion_failure() {
    let batch =
        service("shop", async |_| write("ordres").await).run_seeds(&healthy_scenario(), 0..1);
    assert!(
        single_failure(&batch.failures).contains("Message timed out"),
        "expected librdkafka's timeout error: {:?}",
        batch.failures
    );
    let batch = service("shop", async |_| write("orders").await)
        .each("orders", "ordres")
        .run_seeds(&healthy_scenario(), 0..1);
    assert_eq!(
        single_failure(&batch.failures),
        "there is no topic `ordres` (did you mean `orders`?)"
    );
}

#[test]
#[allow(clippy::disallowed_methods, reason = "the test shows that threads are not supported")]
fn rejects_client_on_another_thread() {
    let creates_on_thread = async |_: Env| {
        write("orders").await?;
        let create = || ClientConfig::new().create().map(drop::<FutureProducer>);
        std::thread::spawn(create).join().expect("the thread does not panic")
    };
    let batch = service("shop", creates_on_thread).run_seeds(&healthy_scenario(), 0..1);
    assert!(
        single_failure(&batch.failures).contains("this code is not running in a simulated service"),
        "{:?}",
        batch.failures
    );

    // The run fails although the service ignores the thread's panic.
    let moves_to_thread = async |_: Env| {
        write("orders").await?;
        let producer: FutureProducer = ClientConfig::new().create()?;
        let send = move || drop(producer.send_result(FutureRecord::<str, str>::to("orders")));
        drop(std::thread::spawn(send).join());
        tokio::time::sleep(Duration::from_secs(1)).await;
        Ok::<(), rdkafka::error::KafkaError>(())
    };
    let batch = service("shop", moves_to_thread).run_seeds(&healthy_scenario(), 0..1);
    assert!(single_failure(&batch.failures).contains("in `thread::spawn`"), "{:?}", batch.failures);
}

#[test]
#[allow(clippy::disallowed_methods, reason = "it is the mistake")]
fn reports_service_that_never_yields() {
    // Sleep instead of spinning so that other tests can use the CPU. To the simulator, a sleeping
    // thread and a busy loop look the same.
    let batch = service("shop", async |_| std::thread::sleep(Duration::from_secs(60)))
        .run_seeds(&healthy_scenario(), 0..1);
    assert!(
        single_failure(&batch.failures).starts_with("`shop` ran for 10 s without yielding"),
        "{:?}",
        batch.failures
    );
}

#[test]
fn rejects_invalid_setting_with_suggestion() {
    let error = |key: &str, value: &str| match ClientConfig::new()
        .set(key, value)
        .create::<StreamConsumer>()
    {
        Ok(_) => panic!("{key} = {value} is wrong"),
        Err(error) => error.to_string(),
    };
    let text = error("enable.auto.comit", "true");
    assert!(text.contains("No such configuration property (`enable.auto.commit`?)"), "{text}");
    let text = error("session.timeout.ms", "soon");
    assert!(text.contains("session.timeout.ms soon"), "{text}");
}
