//! Keeps the correct results of runs that once failed in a search.

use tribunal::check::KnownKafkaBug;
use tribunal::time::Instant;
use tribunal::{Outcome, Scenario, Status, Trial};
use tribunal_tests::run_text;

use super::saved_scenario;

/// Runs a scenario that must violate no check, and returns the known bugs and pitfalls that the run
/// hit.
fn known_bugs(scenario: &Scenario, seed: u64) -> Vec<KnownKafkaBug> {
    let outcome = Trial::new(scenario).keep_trace(false).run(seed);
    let violated: Vec<_> = outcome
        .checks
        .iter()
        .filter(|check| check.decides && check.status == Status::Violated)
        .collect();
    assert!(violated.is_empty(), "{} with seed {seed}: {violated:?}", scenario.name);
    outcome.checks.iter().filter_map(|check| check.known).collect()
}

#[test]
fn sequence_gap_during_abort_starts_new_epoch() {
    assert_eq!(known_bugs(&saved_scenario("late-batches"), 3_000_024), []);
    assert_eq!(known_bugs(&saved_scenario("old-rules-twice"), 2_000_020), []);
}

#[test]
fn ownership_conflict_after_late_join_request_is_reported_as_known_kafka_bug() {
    assert_eq!(known_bugs(&saved_scenario("groups"), 4_000_077), [KnownKafkaBug::LateJoin]);
}

/// Broker 2 is an eligible leader replica, and its heartbeats are waiting at the paused controller.
/// The controller will therefore unfence and elect the broker before it learns of the unclean
/// shutdown.
#[test]
fn restart_after_data_loss_is_delayed_until_pending_heartbeat_is_processed() {
    let run = |is_bounded: bool| {
        let text = format!(
            r#"name = "old-heartbeat"
            duration = "12s"
            profile = "fast"
            randomness = "none"
            cluster = {{ brokers = 2 }}
            topics = [{{ name = "orders", assignment = [[1, 2]], config = {{ "min.insync.replicas" = 2 }} }}]
            producers = [{{ id = "p1", topic = "orders", config = {{ acks = "all", "enable.idempotence" = false }}, send = [{{ at = "0.8s", value = "1" }}] }}]
            faults = [
                {{ at = "1s", cut = ["k1", "b2"], heal-after = "3s" }},
                {{ at = "2.5s", cut = ["k1", "b1"], heal-after = "6s" }},
                {{ at = "3.9s", pause = "k1", resume-after = "2s" }},
                {{ at = "5.5s", power-off = "b2", restart-after = "100ms", bounded = {is_bounded} }},
            ]"#
        );
        run_text(&text, 1)
    };
    let last = |outcome: &Outcome, name: &str| {
        outcome.events().iter().rfind(|event| event.fact.name() == name).map(|event| event.at)
    };
    let (unbounded, bounded) = (run(false), run(true));
    let resumed = Some(Instant(5_900_000));
    assert_eq!(
        (last(&unbounded, "ProcessStarted"), last(&unbounded, "FaultSpared")),
        (Some(Instant(5_600_000)), None)
    );
    assert!(last(&bounded, "ProcessStarted") > resumed && last(&bounded, "FaultSpared") > resumed);
    assert_eq!(bounded.lost_records, 0);
}

/// With this seed, the controller unfences brokers across many elections, and an observer follows
/// the delayed response of a superseded leader.
#[test]
fn restart_after_data_loss_is_delayed_until_unfence_record_is_committed() {
    let bugs = known_bugs(&saved_scenario("operators"), 0x6a_d168);
    assert!(!bugs.contains(&KnownKafkaBug::NoEligibleLeader), "{bugs:?}");
}

#[test]
fn short_tail_reports_only_the_loss_that_its_recovery_confirms() {
    let outcome = Trial::new(&saved_scenario("quorum-short-tail"))
        .keep_trace(false)
        .with_client_summary()
        .run(0x6a_d12b);
    assert!(outcome.verdict.skips_tail);
    // The records with acks=1 are lost, but those on the disks that a restart keeps are not.
    assert_eq!(outcome.verdict.records.map(|records| records.lost), Some(13));
    assert_eq!(outcome.lost_records, 13);
    assert!(outcome.verdict.failures().iter().all(|failure| failure.allowance().is_some()));
}

#[test]
fn offset_reset_can_take_effect_although_its_coordinator_crashed() {
    let outcome = Trial::new(&saved_scenario("admin-actions")).keep_trace(false).run(0x6a_d0ea);
    assert_eq!(outcome.check("fetched-offset").map(|check| check.status), Some(Status::Ok));
}

#[test]
fn leaderless_partition_after_admin_commands_is_reported_as_known_kafka_bug() {
    let bugs = known_bugs(&saved_scenario("admin-actions"), 0x6a_d169);
    assert!(bugs.contains(&KnownKafkaBug::NoEligibleLeader), "{bugs:?}");
}

#[test]
fn conclusion_counts_every_run_that_violated_check() {
    let mut batch = tribunal::Batch::default();
    for (seed, kind) in [(1, "no-leader"), (2, "small-isr")] {
        let failure = tribunal::Failure { seed, check: "converges", detail: kind.to_owned() };
        batch.add_failure(failure, tribunal::FailureKey::violation(kind.to_owned()));
        batch.seeds += 1;
    }
    assert_eq!(
        tribunal::Verdict::from_batch(&batch).conclusion(),
        "FAILED: the cluster did not recover after the last fault in 2 runs"
    );
}

#[test]
fn unsent_batch_follows_the_leader_from_a_produce_response() {
    let (_, storm) = tribunal::scenario::embedded("storm").expect("the scenario is built in");
    assert_eq!(known_bugs(&tribunal_tests::parse_valid(storm), 9_000_070), []);
}

#[test]
fn queued_commit_precedes_the_heartbeat_that_releases_its_partition() {
    let (_, groups) = tribunal::scenario::embedded("groups").expect("the scenario is built in");
    assert_eq!(known_bugs(&tribunal_tests::parse_valid(groups), 9_000_187), []);
}
