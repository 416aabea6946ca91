//! Tests clocks and blocking calls, in async tasks and in `spawn_blocking` closures.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "the services read the system clock"
)]

use std::collections::HashSet;
use std::time::{Duration, Instant, SystemTime};

use rdkafka::consumer::{BaseConsumer, Consumer};
use rdkafka::{ClientConfig, Message, Offset};
use tokio::task::spawn_blocking;
use tokio::time::sleep;
use tribunal::service;
use tribunal::service::Env;

use crate::support::{Log, ms, observe, scenario, write_order};

/// Logs how many seconds pass on `Instant` and on `SystemTime` during a sleep of five seconds.
async fn measures_a_sleep(_: Env, log: Log<(u64, u64)>) {
    let (instant, wall) = (Instant::now(), SystemTime::now());
    sleep(ms(5_100)).await;
    log.add((instant.elapsed().as_secs(), wall.elapsed().unwrap_or_default().as_secs()));
}

#[test]
fn clock_jump_affects_only_its_own_service() {
    let jump = |process: &str| {
        let scenario = scenario(
            &["a", "b"],
            &[&format!("at = '2s', clock-jump = {{ process = '{process}', by = '1h' }}")],
        );
        observe(&scenario, measures_a_sleep, |trial| {
            trial.and("b", async |_| sleep(ms(9_000)).await)
        })
        .0
    };
    assert_eq!(jump("b"), [(5, 5)]);
    assert_eq!(jump("a").first().map(|(_, wall)| *wall), Some(3_605));
}

#[test]
fn spawn_blocking_closure_uses_simulated_clock_of_its_service() {
    let program = async |_: Env, log: Log<Duration>| {
        sleep(ms(1_000)).await;
        let before = SystemTime::now();
        let slept = spawn_blocking(|| {
            service::sleep(ms(2_000));
            SystemTime::now()
        });
        log.add(
            slept.await.expect("the closure returns").duration_since(before).unwrap_or_default(),
        );
    };
    let (log, _) = observe(&scenario(&[], &[]), program, |trial| trial);
    assert!(matches!(log[..], [slept] if (ms(1_999)..ms(2_010)).contains(&slept)), "{log:?}");
}

#[test]
fn times_and_random_numbers_in_closure_are_reproducible() {
    let program = async |_: Env| {
        let read = || (SystemTime::now(), (0..20).collect::<HashSet<u8>>());
        tracing::info!("{:?}", spawn_blocking(read).await.expect("the closure returns"));
    };
    assert_eq!(service("a", program).verify(&scenario(&[], &[]), 0..3), []);
}

fn new_consumer() -> BaseConsumer {
    let consumer: BaseConsumer =
        ClientConfig::new().set("group.id", "g").create().expect("the configuration is valid");
    consumer
        .assign(&[("orders".to_owned(), 0, Offset::Beginning)].into_iter().collect())
        .expect("the consumer has a group");
    consumer
}

fn read_forever(env: &Env, log: &Log<(u32, i64)>) {
    new_consumer().iter().flatten().for_each(|order| log.add((env.incarnation(), order.offset())));
}

#[test]
fn crash_and_pause_interrupt_blocking_call() {
    let faults = scenario(
        &["a"],
        &[
            "at = '2s', pause = 'a', resume-after = '1s'",
            "at = '5s', crash = 'a', restart-after = '1s'",
        ],
    );
    let in_a_task = async |env: Env, log: Log<_>| {
        write_order().await;
        read_forever(&env, &log);
    };
    let in_a_closure = async |env: Env, log: Log<_>| {
        write_order().await;
        spawn_blocking(move || read_forever(&env, &log)).await.expect("the closure does not panic");
    };
    let allow = |trial: service::ServiceTrial| trial.allow("unread").allow("reprocessed");
    for (log, run) in [observe(&faults, in_a_task, allow), observe(&faults, in_a_closure, allow)] {
        assert_eq!((log, run.failures), (vec![(1, 0), (2, 0), (2, 1)], vec![]));
    }
}
