//! Tests that failures are classified by what happened, regardless of the text in their messages.

use std::panic::catch_unwind;

use rdkafka::config::ClientConfig;
use rdkafka::error::KafkaResult;
use rdkafka::producer::{FutureProducer, FutureRecord};
use tribunal::check::Harm;
use tribunal::service::{Env, service};
use tribunal::{ClientFact, CustomCheck, Duration, Event, Fact, RunState, Scenario, testing};

fn two_topics() -> Scenario {
    let scenario =
        Scenario::builder("kinds").toml("profile = 'fast'").duration(Duration::from_secs(2));
    scenario
        .topic("orders", |topic| topic)
        .topic("invoices", |topic| topic)
        .build()
        .expect("the scenario is valid")
}

#[test]
fn classifies_errors_and_panics_regardless_of_text() {
    let returns_error =
        service("panicked", async |_| Err::<(), _>("the database panicked")).run(&two_topics(), 0);
    assert_eq!(returns_error.failure_kinds, [Harm::ServiceError]);
    let panics = async |env: Env| assert_eq!(env.incarnation(), u32::MAX, "ended with an error");
    assert_eq!(
        service("error", panics).run(&two_topics(), 0).failure_kinds,
        [Harm::ServicePanicked]
    );
}

#[test]
#[allow(clippy::disallowed_methods, reason = "the service must block its thread")]
fn stuck_service_is_not_rerun() {
    let stuck =
        service("error-panicked", async |_| std::thread::sleep(std::time::Duration::from_secs(60)));
    let batch = stuck.run_seeds(&two_topics(), 0..1);
    let [(failure, kind)] =
        batch.failures_with_kinds().collect::<Vec<_>>().try_into().expect("there is one failure");
    assert_eq!(kind.map(|key| key.harm), Some(Harm::ServiceStuck));
    assert!(
        !failure.detail.contains("tribunal watch"),
        "writing a trace would repeat the run: {}",
        failure.detail
    );
}

/// Writes one order with the key `a`, followed by one invoice for each entry in `invoices`.
async fn write(invoices: &[&str]) -> KafkaResult<()> {
    let producer: FutureProducer = ClientConfig::new().create()?;
    for (topic, key) in
        [("orders", "a")].into_iter().chain(invoices.iter().map(|key| ("invoices", *key)))
    {
        let record = FutureRecord::to(topic).key(key).payload("one book");
        producer.send(record, std::time::Duration::ZERO).await.map_err(|(error, _)| error)?;
    }
    Ok(())
}

#[test]
fn distinguishes_missing_duplicate_and_extra_records() {
    let kinds = |invoices: &'static [&'static str]| {
        service("billing", move |_| write(invoices))
            .each("orders", "invoices")
            .run(&two_topics(), 0)
            .failure_kinds
    };
    assert_eq!(kinds(&["a"]), []);
    assert_eq!(kinds(&[]), [Harm::MissingOutput]);
    assert_eq!(kinds(&["a", "a"]), [Harm::DuplicateOutput]);
    assert_eq!(kinds(&["a", "b"]), [Harm::UnexpectedOutput]);
}

#[test]
fn reports_first_wrong_key_and_summarizes_rest() {
    let found = |invoices: &'static [&'static str]| {
        let outcome = service("billing", move |_| write(invoices))
            .each("orders", "invoices")
            .run(&two_topics(), 0);
        let [failure] = outcome.failures.try_into().expect("there is one failure");
        failure.detail
    };
    let expected = "expected one record in `invoices` for each record in `orders`, but";
    assert_eq!(found(&["a", "a"]), format!("{expected} key `a` has 2"));
    assert_eq!(found(&["a", "b"]), format!("{expected} key `b` does not occur in `orders`"));
    assert_eq!(
        found(&["b"]),
        format!("{expected} key `a` has none. In total: 1 missing (a); 1 unexpected (b)")
    );
}

/// A check that fails at the first acknowledgment. The failure message deliberately resembles the
/// "not exercised" message.
struct MisleadingMessage;

impl CustomCheck for MisleadingMessage {
    fn name(&self) -> &'static str {
        "misleading-message"
    }

    fn after(&mut self, event: &Event, _: RunState<'_>) -> Result<(), String> {
        let is_acknowledgment =
            matches!(event.fact, Fact::Client(ClientFact::SendAcknowledged { .. }));
        if is_acknowledgment {
            Err("the audit was skipped, so nothing was tested".to_owned())
        } else {
            Ok(())
        }
    }

    fn cases(&self) -> u64 {
        1
    }
}

#[test]
fn custom_check_failure_is_shrunk_regardless_of_its_message() {
    let message = || {
        let scenario = Scenario::builder("audit")
            .toml("profile = 'fast'")
            .duration(Duration::from_secs(2))
            .topic("orders", |topic| topic)
            .topic("unused", |topic| topic)
            .producer("shop", "orders", |producer| producer.records_per_second(10));
        testing::assert_passed_with(
            &scenario.build().expect("the scenario is valid"),
            0..1,
            || MisleadingMessage,
        );
    };
    let message = *catch_unwind(message)
        .expect_err("the check fails")
        .downcast::<String>()
        .expect("the panic has a message");
    assert!(
        message.matches("value = ").count() == 1 && !message.contains("unused"),
        "the scenario was shrunk: {message}"
    );
    assert!(message.contains("tribunal watch"), "{message}");
}
