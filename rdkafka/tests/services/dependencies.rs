//! Tests the state of a dependency, the faults that affect it and the checks of its state.

use proptest::strategy::{Strategy, ValueTree};
use proptest::test_runner::TestRunner;
use tokio::time::{Instant, sleep, sleep_until};
use tribunal::service;
use tribunal::service::{DependencyError, Env, ServiceTrial};

use crate::support::{Log, ms, observe, scenario, write_order};
use tribunal::check::Harm;

fn with_counter(trial: ServiceTrial) -> ServiceTrial {
    trial.dependency("db", || 0_u32)
}

async fn increment(env: &Env) -> Result<u32, DependencyError> {
    let add = |count: &mut u32| {
        *count += 1;
        *count
    };
    env.dependency("db").call(add).await
}

/// Returns the result and the duration, rounded down to 500 ms, of a request at 2 s and of a
/// request at 8 s.
fn requests(faults: &[&str]) -> Vec<(Result<u32, DependencyError>, u128)> {
    let program = async |env: Env, log: Log<_>| {
        let started = Instant::now();
        write_order().await;
        for at in [2_000, 8_000] {
            sleep_until(started + ms(at)).await;
            let sent_at = Instant::now();
            log.add((increment(&env).await, sent_at.elapsed().as_millis() / 500 * 500));
        }
    };
    let (log, run) = observe(&scenario(&["a", "db"], faults), program, with_counter);
    assert_eq!(run.failures, []);
    log
}

#[test]
fn crashed_dependency_rejects_requests() {
    assert_eq!(
        requests(&["at = '1s', crash = 'db', restart-after = '3s'"]),
        [(Err(DependencyError::Refused), 0), (Ok(1), 0)]
    );
}

#[test]
fn crash_can_lose_response_of_executed_request() {
    let slow = "at = '1s', delay = { from = 'db', to = 'a', by = '500ms' }, heal-after = '3s'";
    assert_eq!(requests(&[slow]), [(Ok(1), 500), (Ok(2), 0)]);
    let crash = "at = '2.2s', crash = 'db', restart-after = '100ms'";
    assert_eq!(requests(&[slow, crash]), [(Err(DependencyError::ConnectionLost), 500), (Ok(2), 0)]);
}

#[test]
fn request_waits_for_paused_or_partitioned_dependency() {
    assert_eq!(
        requests(&["at = '1s', pause = 'db', resume-after = '2400ms'"]),
        [(Ok(1), 1_000), (Ok(2), 0)]
    );
    assert_eq!(
        requests(&["at = '1s', cut = ['a', 'db'], heal-after = '2200ms'"]),
        [(Ok(1), 1_000), (Ok(2), 0)]
    );
}

#[test]
fn state_survives_crash_but_resets_between_runs() {
    let program = async |env: Env| {
        write_order().await;
        increment(&env).await?;
        std::future::pending::<Result<(), DependencyError>>().await
    };
    let crash = scenario(&["a"], &["at = '3s', crash = 'a', restart-after = '1s'"]);
    let expecting = |extra: usize| {
        let check = move |count: &u32, topics: &service::Topics<'_>| {
            assert_eq!((*count as usize, topics.records("orders").len()), (2 + extra, 2));
        };
        with_counter(service("a", program)).check_state("db", check)
    };
    assert_eq!(expecting(0).run_seeds(&crash, 0..3).failures, []);
    assert_eq!(expecting(1).run(&crash, 0).failure_kinds, [Harm::WrongState]);
    assert_eq!(expecting(0).verify(&crash, 0..2), []);
}

#[test]
fn check_of_unused_dependency_or_unknown_topic_fails() {
    let unused = with_counter(service("a", async |_| write_order().await))
        .check_state("db", |_: &u32, _| ());
    let failures = unused.run(&scenario(&[], &[]), 0).failures;
    let details: Vec<_> = failures.iter().map(|failure| failure.detail.as_str()).collect();
    assert_eq!(details, ["the dependency `db` executed no request, so nothing was tested"]);

    let program = async |env: Env| {
        write_order().await;
        sleep(ms(100)).await;
        increment(&env).await
    };
    let misspelled = with_counter(service("a", program))
        .check_state("db", |_: &u32, topics| drop(topics.records("ordres")));
    assert_eq!(misspelled.run(&scenario(&[], &[]), 0).failure_kinds, [Harm::WrongState]);
    let unchecked = with_counter(service("a", program)).run(&scenario(&[], &[]), 0).outcome.verdict;
    assert!(
        unchecked.not_tested.iter().any(|what| what.starts_with("the state of `db`")),
        "{:?}",
        unchecked.not_tested
    );
}

#[test]
fn timed_out_request_is_still_executed_unless_network_drops_it() {
    let program = async |env: Env, log: Log<_>| {
        write_order().await;
        sleep(ms(1_500)).await;
        assert!(tokio::time::timeout(ms(300), increment(&env)).await.is_err());
        sleep(ms(5_000)).await;
        log.add(increment(&env).await);
    };
    for (fault, count) in [
        ("pause = 'db', resume-after = '3s'", 2),
        ("delay = { from = 'a', to = 'db', by = '700ms' }, heal-after = '3s'", 2),
        ("cut = ['a', 'db'], heal-after = '3s'", 1),
    ] {
        let (log, _) = observe(
            &scenario(&["a", "db"], &[&format!("at = '1s', {fault}")]),
            program,
            with_counter,
        );
        assert_eq!(log, [Ok(count)], "{fault}");
    }
}

#[test]
fn generated_faults_can_disconnect_service_from_its_dependency() {
    let faults = tribunal::testing::faults_of(
        &scenario(&["a", "db"], &[]),
        &[tribunal::scenario::ChaosKind::Cut],
    );
    let mut runner = TestRunner::deterministic();
    let mut generated = std::iter::repeat_with(|| {
        faults.new_tree(&mut runner).expect("the strategy has no filter").current()
    })
    .take(30);
    assert!(generated.any(|scenario| {
        scenario
            .faults
            .iter()
            .any(|fault| fault.description.to_string().contains("a is partitioned from db"))
    }));
}
