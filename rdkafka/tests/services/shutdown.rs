//! Tests the signal and the grace period of the `shutdown` fault.

use rdkafka::ClientConfig;
use rdkafka::consumer::{BaseConsumer, Consumer};
use tokio::time::{Instant, sleep};
use tribunal::service::{Env, ServiceOutcome};
use tribunal::{Fact, Scenario, WorldFact};

use crate::support::{Log, ms, observe, scenario, write_order};

fn shutdown() -> Scenario {
    scenario(&["a"], &["at = '5s', shutdown = 'a', restart-after = '4s'"])
}

/// Returns the times in milliseconds at which a process was killed.
fn kills(run: &ServiceOutcome) -> Vec<u64> {
    let crashes = run
        .outcome
        .events()
        .iter()
        .filter(|event| matches!(event.fact, Fact::World(WorldFact::ProcessCrashed { .. })));
    crashes.map(|event| event.at.0 / 1_000).collect()
}

async fn cleans_up_for_two_seconds(env: Env, log: Log<String>) {
    let started = Instant::now();
    log.add(format!("incarnation {}", env.incarnation()));
    write_order().await;
    env.shutdown_signal().await;
    log.add(format!("signal after {} s", started.elapsed().as_secs_f32().round()));
    sleep(ms(2_000)).await;
    write_order().await;
    log.add("cleaned up".to_owned());
}

#[test]
fn service_finishes_its_work_after_signal_and_is_restarted() {
    let (log, run) =
        observe(&shutdown(), cleans_up_for_two_seconds, |trial| trial.count("orders", 3));
    assert_eq!(log, ["incarnation 1", "signal after 5 s", "cleaned up", "incarnation 2"]);
    assert_eq!((kills(&run), run.failures, run.outcome.verdict.warnings), (vec![], vec![], vec![]));
}

#[test]
fn service_that_exceeds_its_grace_period_is_killed() {
    let (log, run) = observe(&shutdown(), cleans_up_for_two_seconds, |trial| {
        trial.grace_period(tribunal::Duration::from_secs(1))
    });
    assert_eq!(log, ["incarnation 1", "signal after 5 s", "incarnation 2"]);
    assert_eq!(kills(&run), [6_000]);
    assert_eq!(
        run.outcome.verdict.warnings,
        ["`a` was killed, because it did not return within 1s of a shutdown signal"]
    );
}

#[test]
fn service_without_handler_is_killed_immediately() {
    let program = async |env: Env, log: Log<u32>| {
        log.add(env.incarnation());
        write_order().await;
        std::future::pending::<()>().await;
    };
    let (log, run) = observe(&shutdown(), program, |trial| trial);
    assert_eq!((log, kills(&run)), (vec![1, 2], vec![5_000]));
    assert_eq!(
        run.outcome.verdict.warnings,
        ["`a` does not handle `Env::shutdown_signal`, so a shutdown killed it immediately"]
    );
}

/// The session timeout is 45 s, so the second incarnation receives the partition only if the first
/// one has left the group.
#[test]
fn blocking_poll_loop_leaves_group_on_signal() {
    let program = async |env: Env, log: Log<(u32, usize)>| {
        write_order().await;
        let mut config = ClientConfig::new();
        let consumer: BaseConsumer = config
            .set("group.id", "g")
            .set("auto.offset.reset", "earliest")
            .create()
            .expect("the configuration is valid");
        consumer.subscribe(&["orders"]).expect("the consumer has a group");
        while !env.is_shutting_down() {
            if consumer.poll(ms(100)).is_some() {
                log.add((
                    env.incarnation(),
                    consumer.assignment().expect("the consumer has a group").count(),
                ));
            }
        }
    };
    let (log, run) = observe(&shutdown(), program, |trial| trial);
    assert_eq!((log, kills(&run), run.failures), (vec![(1, 1), (2, 1)], vec![], vec![]));
}

#[test]
fn warns_of_unfinished_shutdown() {
    let program = async |env: Env, _: Log<()>| {
        let _ignored = env.shutdown_signal();
        write_order().await;
        std::future::pending::<()>().await;
    };
    let (_, run) = observe(&shutdown(), program, |trial| trial);
    assert_eq!(
        run.outcome.verdict.warnings,
        ["`a` had not returned after its shutdown signal when the run ended"]
    );
}
