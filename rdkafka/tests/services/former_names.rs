//! Tests that the old names of renamed items in `tribunal::testing` and `tribunal::service` still
//! work.

use std::panic::catch_unwind;

use tribunal::service::Env;
use tribunal::testing::{self, NotKept};
use tribunal::{Duration, Event, OwnCheck, RunState, Scenario};

/// A check that fails at the first event.
struct AlwaysFails;

impl OwnCheck for AlwaysFails {
    fn name(&self) -> &'static str {
        "always-fails"
    }

    fn after(&mut self, _: &Event, _: RunState<'_>) -> Result<(), String> {
        Err("an event occurred".to_owned())
    }

    fn cases(&self) -> u64 {
        1
    }
}

fn orders() -> Scenario {
    let orders = Scenario::builder("orders")
        .duration(Duration::from_secs(2))
        .topic("orders", |topic| topic)
        .producer("shop", "orders", |producer| producer.records_per_second(5));
    orders.build().expect("the scenario is valid")
}

fn failed_check(result: Result<(), NotKept>) -> Option<&'static str> {
    result.err().map(|error| error.failure().check)
}

#[test]
fn deprecated_assertions_still_pass_and_fail_correctly() {
    assert_eq!(failed_check(testing::kept(&orders(), 0..1)), None);
    assert_eq!(
        failed_check(testing::kept_with(&orders(), 0..1, || AlwaysFails)),
        Some("always-fails")
    );
    testing::assert_kept(&orders(), 0..1);
    assert!(catch_unwind(|| testing::assert_kept_with(&orders(), 0..1, || AlwaysFails)).is_err());
}

#[test]
fn service_test_accepts_deprecated_names() {
    let trial = || {
        let service = tribunal::service("worker", |env: Env| async move {
            assert_eq!((env.life(), env.incarnation()), (1, 1));
        });
        service
            .allow("idle")
            .allow("again")
            .allow("doubled")
            .allow("disorder")
            .settling(Duration::from_secs(1))
    };
    assert_eq!(failed_check(trial().kept(&orders(), 0..1)), None);
    assert_eq!(
        failed_check(trial().kept_with(&orders(), 0..1, || AlwaysFails)),
        Some("always-fails")
    );
    assert!(catch_unwind(|| trial().count("orders", 0).assert_kept(&orders(), 0..1)).is_err());
    assert!(catch_unwind(|| trial().assert_kept_with(&orders(), 0..1, || AlwaysFails)).is_err());
}
