//! Tests that failing services and invalid settings produce actionable error messages.

use std::time::Duration;

use rdkafka::config::ClientConfig;
use rdkafka::consumer::StreamConsumer;
use rdkafka::producer::{FutureProducer, FutureRecord};
use tribunal::service::{Env, service};
use tribunal::{CustomCheck, Event, Fact, Failure, RunState, Scenario, WorldFact};

fn calm() -> Scenario {
    let text =
        "name = \"calm\"\nduration = \"3s\"\n[cluster]\nbrokers = 3\n[[topics]]\nname = \"orders\"\nreplication-factor = 3\n";
    Scenario::read(text, "calm.toml").expect("it is right")
}

async fn write(topic: &str) -> Result<(), rdkafka::error::KafkaError> {
    let producer: FutureProducer = ClientConfig::new().set("message.timeout.ms", "1000").create()?;
    let record = FutureRecord::to(topic).key("order 1").payload("one book");
    producer.send(record, Duration::ZERO).await.map(drop).map_err(|(error, _)| error)
}

fn only(failures: &[Failure]) -> &str {
    let [failure] = failures else { panic!("one failure, not {failures:?}") };
    failure.detail.lines().next().unwrap_or_default()
}

#[test]
fn a_panic_and_an_error_are_told_with_their_words_and_the_others_go_on() {
    let panics = async |_: Env| {
        write("orders").await.expect("it is there");
        panic!("no such customer");
    };
    let batch = service("shop", panics)
        .and("other", async |_| {
            tokio::time::sleep(Duration::from_secs(2)).await;
            write("orders").await
        })
        .count("orders", 2)
        .run_seeds(&calm(), 0..1);
    let detail = only(&batch.failures);
    assert!(detail.starts_with("`shop` panicked at 0.") && detail.ends_with("no such customer"), "{detail}");

    let fails = async |_: Env| match write("orders").await {
        Ok(()) => Err("the till is empty"),
        Err(_) => Ok(()),
    };
    let batch = service("shop", fails).run_seeds(&calm(), 0..1);
    assert!(only(&batch.failures).ends_with("the till is empty"), "{:?}", batch.failures);
}

#[test]
fn a_run_in_which_nothing_was_tested_is_no_success() {
    let batch = service("shop", async |_| {}).run_seeds(&calm(), 0..1);
    assert!(only(&batch.failures).contains("nothing was tested"));
}

#[test]
fn a_check_without_a_case_is_no_success() {
    /// A check that counts crashes. This scenario has no crashes, so the check is never exercised.
    struct Crashes(u64);

    impl CustomCheck for Crashes {
        fn name(&self) -> &'static str {
            "crashes"
        }

        fn after(&mut self, event: &Event, _: RunState<'_>) -> Result<(), String> {
            self.0 += u64::from(matches!(event.fact, Fact::World(WorldFact::ProcessCrashed { .. })));
            Ok(())
        }

        fn cases(&self) -> u64 {
            self.0
        }
    }

    let shop = service("shop", async |_| write("orders").await);
    let batch = shop.run_seeds_with(&calm(), 0..2, || Crashes(0));
    assert_eq!((batch.seeds, batch.failed), (2, 1));
    assert_eq!(only(&batch.failures), "no run exercised this check, so nothing was tested");
    let crash = calm().with_fault("at = \"1s\", crash = \"b1\", restart-after = \"500ms\"").expect("it is right");
    assert_eq!(shop.run_seeds_with(&crash, 0..2, || Crashes(0)).failures, []);
}

#[test]
fn a_topic_that_is_not_there_is_told_to_the_service_and_in_a_claim() {
    let batch = service("shop", async |_| write("ordres").await).run_seeds(&calm(), 0..1);
    assert!(only(&batch.failures).contains("Message timed out"), "as with librdkafka: {:?}", batch.failures);
    let batch = service("shop", async |_| write("orders").await).each("orders", "ordres").run_seeds(&calm(), 0..1);
    assert_eq!(only(&batch.failures), "there is no topic `ordres` (did you mean `orders`?)");
}

#[test]
#[allow(clippy::disallowed_methods, reason = "the test shows that threads are not supported")]
fn a_client_in_another_thread_is_refused() {
    let creates_it_there = async |_: Env| {
        write("orders").await?;
        let create = || ClientConfig::new().create().map(drop::<FutureProducer>);
        std::thread::spawn(create).join().expect("the thread does not panic")
    };
    let batch = service("shop", creates_it_there).run_seeds(&calm(), 0..1);
    assert!(only(&batch.failures).contains("this code is not running in a simulated service"), "{:?}", batch.failures);

    // The run fails although the service ignores the thread's panic.
    let takes_it_there = async |_: Env| {
        write("orders").await?;
        let producer: FutureProducer = ClientConfig::new().create()?;
        let send = move || drop(producer.send_result(FutureRecord::<str, str>::to("orders")));
        drop(std::thread::spawn(send).join());
        tokio::time::sleep(Duration::from_secs(1)).await;
        Ok::<(), rdkafka::error::KafkaError>(())
    };
    let batch = service("shop", takes_it_there).run_seeds(&calm(), 0..1);
    assert!(only(&batch.failures).contains("in `thread::spawn`"), "{:?}", batch.failures);
}

#[test]
#[allow(clippy::disallowed_methods, reason = "it is the mistake")]
fn a_service_that_never_waits_is_named() {
    // Sleep instead of spinning so that other tests can use the CPU. To the simulator, a sleeping thread and a busy loop look the
    // same.
    let batch = service("shop", async |_| std::thread::sleep(Duration::from_secs(60))).run_seeds(&calm(), 0..1);
    assert!(only(&batch.failures).starts_with("`shop` ran for 10 s without yielding"), "{:?}", batch.failures);
}

#[test]
fn a_wrong_setting_is_refused_as_librdkafka_does_and_with_a_near_name() {
    let error = |key: &str, value: &str| match ClientConfig::new().set(key, value).create::<StreamConsumer>() {
        Ok(_) => panic!("{key} = {value} is wrong"),
        Err(error) => error.to_string(),
    };
    let text = error("enable.auto.comit", "true");
    assert!(text.contains("No such configuration property (`enable.auto.commit`?)"), "{text}");
    let text = error("session.timeout.ms", "soon");
    assert!(text.contains("session.timeout.ms soon"), "{text}");
}
