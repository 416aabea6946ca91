//! Tests every kind of fault in both searches.

use tribunal::prelude::*;
use tribunal_tests::{first_or_all, parse_valid};

use super::ms;

/// Returns a small scenario with everything that a kind of fault needs.
fn group(kind: ChaosKind) -> Scenario {
    let text = include_str!("../../../examples/exhaustive/group.toml");
    parse_valid(&match kind {
        ChaosKind::Voter => text.replace("brokers = 3", "brokers = 3\ncontrollers = 3"),
        ChaosKind::ChangeAcl => {
            format!("{text}[[users]]\nname = '*'\nacls = ['read,write topic t', 'read group g']")
        }
        _ => text.to_owned(),
    })
}

#[test]
fn counterexample_of_every_kind_replays_the_same_run() {
    // The last kind, a producer crash, has only one target, which keeps the quick run short.
    for &kind in first_or_all(ChaosKind::ALL.iter().rev()) {
        let (scenario, model) = (group(kind), only(kind, Duration::from_secs(5)));
        let describe = |run: RunState<'_>| {
            format!("{:?}", (run.counts(), Vec::from_iter(run.processed("t").map(Record::time))))
        };
        // The first two runs have no fault.
        let trial = Trial::new(&scenario).shrink_failures(false);
        let seen = std::sync::Mutex::new(Vec::new());
        let trial = trial.at_end("state", |run| {
            let mut seen = seen.lock().expect("no thread panics");
            seen.push(describe(run));
            if seen.len() <= 2 { Ok(()) } else { Err(describe(run)) }
        });
        let failure = trial.check_exhaustive(&model, 1).expect_err("every schedule fails");
        assert!(
            failure.command().is_some() && !failure.scenario().faults.is_empty(),
            "{kind:?}: {failure}"
        );
        // The report runs its scenario twice, so a third result comes from the search.
        let seen = seen.lock().expect("no thread panics");
        assert!(
            seen.iter().filter(|it| **it == failure.failure().detail).count() > 2,
            "{kind:?}: {failure}"
        );
    }
}

#[test]
fn safe_configuration_survives_each_kind_unless_it_deletes_records() {
    let mut wrong = Vec::new();
    for &kind in first_or_all(ChaosKind::ALL) {
        let needs_sync = matches!(kind, ChaosKind::SyncFails | ChaosKind::SyncLies);
        let flush = if needs_sync { 1 } else { i64::MAX };
        let shop = Scenario::builder("safe").min_insync_replicas(2).allow(Harm::Skipped)
            .controllers(if kind == ChaosKind::Voter { 3 } else { 1 })
            .server_config("offsets.topic.num.partitions", 1)
            .toml("users = [{ name = '*', acls = ['read,write topic orders', 'read group billing'] }]")
                        .topic("orders", |topic| topic.replication_factor(3).config("flush.messages", flush))
            .producer("till", "orders", |till| till.records_per_second(3))
            .consumer("clerk", |clerk| clerk.group("billing").subscribe(["orders"]).read_from_earliest());
        let result = Trial::new(&shop.build().expect("the scenario is valid"))
            .require(Property::acknowledged_records_survive("orders"))
            .require(Property::no_duplicates("orders"))
            .cases(tribunal_tests::quick_or(2, 12))
            .shrink_failures(false)
            .save_regressions(false)
            .check_random(&only(kind, Duration::from_hours(2)).overlap(1));
        let expected = match kind {
            ChaosKind::RecreateTopic | ChaosKind::DeleteRecords => {
                Some("acknowledged-records-survive")
            }
            // A consumer stops when it may not join its group, and no case restarts it.
            ChaosKind::ChangeAcl => Some("recovery-completes"),
            _ => None,
        };
        if result.as_ref().err().map(|it| it.failure().check) != expected {
            wrong.push(format!("{kind:?}: {result:?}"));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n\n"));
}

fn two_records() -> Scenario {
    let shop = Scenario::builder("two-records")
        .toml("profile = 'fast'")
        .duration(ms(3_000))
        .cleanup_interval(ms(500))
        .topic("orders", |topic| topic.replication_factor(3).min_insync_replicas(2))
        .producer("till", "orders", |till| {
            till.send(ms(1_000), "a", "1").send(ms(1_500), "a", "2")
        });
    shop.build().expect("the scenario is valid")
}

#[test]
#[ignore = "slow"]
fn exhaustive_clock_jumps_cross_the_retention_period_unless_the_model_limits_them() -> TestResult {
    let (scenario, model) = (two_records(), FaultModel::new([ChaosKind::ClockJump]));
    let trial = Trial::new(&scenario).require(Property::retained_for("orders", ms(30_000)));
    let failure = trial.check_exhaustive(&model, 1).expect_err("retention.ms is 60 s").to_string();
    assert!(failure.contains("wall clock of b1 was 60 s ahead"), "{failure}");
    trial.check_exhaustive(&model.clock_error_up_to(ms(500)), 1)?;
    Ok(())
}

#[test]
#[ignore = "slow"]
fn exhaustive_search_tries_the_longest_duration() -> TestResult {
    let (scenario, model) = (two_records(), FaultModel::default());
    let trial = Trial::new(&scenario)
        .at_end("sent", |run| Offenders::records("failed", run.failed("orders")));
    assert!(trial.check_exhaustive(&model, 1)?.conclusion.contains("or for 6"));
    let failure =
        trial.check_exhaustive(&model.lasting_up_to(ms(60_000)), 1).expect_err("a send expires");
    assert!(failure.to_string().contains("delivery.timeout.ms"), "{failure}");
    Ok(())
}

fn busy(topic: fn(tribunal::TopicBuilder) -> tribunal::TopicBuilder) -> Scenario {
    let shop = Scenario::builder("shop")
        .duration(ms(8_000))
        .min_insync_replicas(2)
        .topic("t", topic)
        .producer("p", "t", |producer| producer.records_per_second(4).keys(3));
    shop.build().expect("the scenario is valid")
}

#[test]
#[ignore = "slow"]
fn run_settles_while_idle_time_is_skipped() -> TestResult {
    let scenario = busy(|topic| {
        topic
            .replication_factor(3)
            .min_insync_replicas(2)
            .config("message.timestamp.after.max.ms", 1_000)
            .log_append_time()
    });
    Trial::new(&scenario)
        .require(Property::no_duplicates("t"))
        .check_random(&FaultModel::new(FaultModel::CLOCKS).clock_error_up_to(ms(5_000)))?;
    Ok(())
}

#[test]
#[ignore = "slow"]
fn bit_rot_during_a_restart_is_reported_without_a_panic() {
    let scenario = busy(|topic| topic.min_insync_replicas(1).flush_messages(1));
    let trial = Trial::new(&scenario).require(Property::acknowledged_records_survive("t"));
    let result = trial
        .save_regressions(false)
        .check_random(&FaultModel::new([ChaosKind::BitRot, ChaosKind::Crash]));
    assert!(result.is_err_and(|failure| failure.scenario().text.contains("bit-rot")));
}

fn only(kind: ChaosKind, clock_error: Duration) -> FaultModel {
    let model = FaultModel::new([kind]);
    if FaultModel::CLOCKS.contains(&kind) { model.clock_error_up_to(clock_error) } else { model }
}

#[test]
fn clock_error_without_a_clock_fault_is_rejected() {
    let model = FaultModel::new([ChaosKind::Crash]).clock_error_up_to(Duration::from_secs(5));
    let error = model.kinds_for(&group(ChaosKind::Crash)).expect_err("the limit has no effect");
    assert!(error.to_string().contains("has no clock fault"), "{error}");
}
