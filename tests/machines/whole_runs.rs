//! Tests the behaviors and repairs of the state machines that only a whole simulation shows.

use tribunal::error::ErrorCode;
use tribunal::event::{
    ClientFact, CloseReason, Fact, GroupFact, GroupState, LogFact, NetworkFact, ShareFact,
    WorldFact,
};
use tribunal::ids::TopicPartition;
use tribunal::trial::verdict::RecoveryStatus;
use tribunal::{Instant, Outcome};
use tribunal_model::internal::Repair;
use tribunal_tests::parse_valid;

/// Declares a test for each scenario. The closure recognizes the expected behavior in its run.
macro_rules! behaviors {
    ($($test:ident: $text:expr, $is_expected:expr;)*) => {
        $(#[test]
        fn $test() {
            assert_behavior($text.as_ref(), $is_expected);
        })*
    };
}

/// Declares a test for each repair. The closure recognizes the repaired behavior in a run of the
/// scenario, which must have that behavior only with the repair.
macro_rules! repairs {
    ($($test:ident: $repair:ident, $text:expr, $is_repaired:expr;)*) => {
        $(#[test]
        fn $test() {
            assert_only_with(Repair::$repair, $text.as_ref(), $is_repaired);
        })*
    };
}

/// Returns whether a run has an event that matches a pattern, optionally from a given second on.
macro_rules! has {
    ($run:expr, $pattern:pat $(if $guard:expr)? $(, from $second:expr)?) => {
        $run.events().iter().any(|event| {
            matches!(&event.fact, $pattern $(if $guard)?)
                $(&& event.at >= Instant($second * 1_000_000))?
        })
    };
}

behaviors! {
    idle_time_is_skipped:
        "name = 'idle'\nduration = '20min'\ncluster = { brokers = 1 }",
        |run| has!(run, Fact::World(WorldFact::IdleTimeSkipped { .. }));

    lost_acknowledgment_allows_skips:
        "name = 'acks'\nduration = '10min'
cluster = { brokers = 3, controllers = 3 }\ntopics = [{ name = 'orders', partitions = 3, replication-factor = 3 }]
faults = [{ at = '10s', cut = [['b1', 'b3', 'k1', 'k2', 'k3'], ['b2']], one-way = true, heal-after = '12s' }]",
        |run| has!(run, Fact::World(WorldFact::IdleTimeSkipped { .. }));

    early_fault_does_not_prevent_topics:
        "name = 'blocked'\nduration = '50s'\ncluster = { brokers = 3 }
topics = [{ name = 'orders', replication-factor = 3 }]
chaos = { kinds = ['crash'], every = '20ms', lasts = ['80s', '90s'], overlap = 1 }",
        |run| has!(run, Fact::Log(LogFact::LogCreated { partition }) if *partition != TopicPartition::METADATA);

    controlled_shutdown_can_be_disabled:
        configured("'controlled.shutdown.enable' = false")
            + "faults = [{ at = '3s', shutdown = 'leader(t-0)', restart-after = '1s' }]",
        |run| !run.events().iter().any(|event| event.fact.name() == "LeaderElected"
            && (3_000_000..6_000_000).contains(&event.at.0));

    wrong_password_fails_a_send_at_once:
        input("wrong-password"),
        |run| !has!(run, Fact::Client(ClientFact::SendRefused { code: ErrorCode::RequestTimedOut, .. }));

    broker_closes_an_idle_connection:
        input("broker-idle"),
        |run| !has!(run, Fact::Client(ClientFact::SendAcknowledged { .. }), from 290);

    retransmission_causes_a_reset:
        input("lost-acknowledgment"),
        |run| has!(run, Fact::Network(NetworkFact::ConnectionClosed { why: CloseReason::Reset, .. }),
            from 10);

    broker_is_fenced_at_a_periodic_check:
        "name = 'fenced'\nduration = '20s'\nrandomness = 'none'\ncluster = { brokers = 3 }
faults = [{ at = '5s', crash = 'b1' }]",
        |run| {
            let time = |name| run.events().iter().rfind(|event| event.fact.name() == name).map(|event| event.at.0);
            // The checks are 1.125 s apart, and committing the decision takes a few milliseconds.
            time("BrokerFenced").zip(time("ControllerActivated"))
                .is_some_and(|(fenced, active)| (fenced - active) % 1_125_000 <= 50_000)
        };

    late_deletion_does_not_revoke_for_good:
        "name = 'acls'\nprofile = 'fast'\nduration = '20s'\ncluster = { brokers = 1 }
users = [{ name = 'shop', acls = ['write topic t'] }]\ntopics = [{ name = 't' }]
producers = [{ id = 'p', user = 'shop', topic = 't', load = { from = '1s', until = '19s', rate = 2 } }]
faults = [{ at = '4s', bounded = true, revoke = 'shop write topic t', heal-after = '1s' },
    { at = '3s', delay = { from = 'admin', to = 'b1', api = 'delete-acls', by = '12s' }, heal-after = '1.1s' }]",
        |run| run.verdict.recovery.status != RecoveryStatus::Stuck;

    scheduler_interval_flushes_logs:
        input("flush-scheduler"),
        |run| run.verdict.lost_records == 0;

    marker_is_flushed:
        include_str!("../data/obligations/marker-flush.toml"),
        |run| has!(run, Fact::Log(LogFact::LogFlushed { partition, to })
            if *partition != TopicPartition::METADATA && to.0 == 2);

    kafka_4_halts_in_an_old_cluster:
        input("upgrade-too-far"),
        |run| has!(run, Fact::World(WorldFact::ProcessHalted { .. }));

    upgraded_broker_rejects_future_timestamps:
        input("upgrade-timestamps"),
        |run| has_error(run, ErrorCode::InvalidTimestamp);

    conflicting_settings_are_rejected:
        input("base")
            + "admin = [{ at = '2s', do = 'set topic t min.compaction.lag.ms=6' }, \
               { at = '3s', do = 'set topic t max.compaction.lag.ms=5' }]",
        |run| !run.verdict.failures().is_empty();

    static_setting_cannot_change_on_a_running_broker:
        input("base") + "admin = [{ at = '2s', do = 'set cluster log.retention.hours=1' }]",
        |run| !run.verdict.failures().is_empty();

    retention_check_expires_no_producer:
        configured(
            "'producer.id.expiration.ms' = 2000, 'log.retention.check.interval.ms' = 1000, \
             'log.initial.task.delay.ms' = 0"
        ),
        |run| !has!(run, Fact::Log(LogFact::ProducersForgotten { .. }));

    halting_controller_hides_no_registration:
        format!("allow = ['lost', 'reordered']\n{}", input("halt-during-activation")),
        |run| run.verdict.failures().is_empty();

    quorum_fetch_returns_before_its_timeout:
        configured(
            "'controller.quorum.fetch.timeout.ms' = 20000, 'metadata.max.idle.interval.ms' = 0"
        ),
        |run| !has!(run, Fact::Network(NetworkFact::ConnectionClosed { .. }), from 11);

    unsent_batches_leave_no_gap:
        input("stall-after-heal"),
        |run| !has_error(run, ErrorCode::OutOfOrderSequenceNumber);

    producer_recovers_from_a_gap_without_retries:
        input("gap-after-last-retry"),
        |run| has!(run, Fact::Client(ClientFact::SendAcknowledged { .. }), from 5);

    unsent_request_is_not_delivered:
        input("abandoned-handshake"),
        |run| run.verdict.impact().total(tribunal::check::Harm::Duplicated) == 0;

    recreated_producer_refreshes_its_metadata:
        include_str!("../../scenarios/chaos/producers.toml").replace("seed = 0", "seed = 9000011"),
        |run| !run.verdict.to_string().contains("p5 cannot write to orders-0");

    briefly_owned_partition_is_reported:
        input("unreported-partition"),
        |run| has!(run, Fact::Group(GroupFact::GroupStateChanged { state: GroupState::Stable, .. }),
            from 31);

    partition_of_a_late_topic_has_an_owner:
        input("late-topic"),
        |run| has!(run, Fact::Client(ClientFact::PartitionsAssigned { .. }), from 30);

    restored_target_is_acknowledged:
        input("restored-target"),
        |run| has!(run, Fact::Group(GroupFact::GroupStateChanged { state: GroupState::Stable, .. }),
            from 31);

    assignor_prefers_the_members_rack:
        input("rack-assignment"),
        |run| !has!(run, Fact::Group(GroupFact::AssignmentDecided { assignment, .. })
            if assignment.members.iter().take(1).flat_map(|(_, owned)| owned)
                .any(|owned| owned.partition.0 == 0));

    assignor_has_a_class_name:
        configured(
            "'group.consumer.assignors' = \
             'org.apache.kafka.coordinator.group.assignor.RangeAssignor'"
        )
        .replace(
            "group = \"g\"",
            "group = 'g', config = { 'group.protocol' = 'consumer', \
             'group.remote.assignor' = 'range' }",
        ),
        |run| !has_error(run, ErrorCode::UnsupportedAssignor);

    member_notices_a_corrected_clock:
        input("idle-member-clock"),
        |run| !has!(run, Fact::Group(GroupFact::MemberLeft { .. }));

    producer_clock_allows_skipping:
        input("producer-clock-back"),
        |run| has!(run, Fact::World(WorldFact::IdleTimeSkipped { .. }));

    unsubscribed_topic_is_not_read:
        input("unsubscribed"),
        |run| !has!(run, Fact::Client(ClientFact::PollReturned { .. }), from 15);

    unknown_error_stops_a_member:
        found("join-during-first-rebalance"),
        |run| !has!(run, Fact::Client(ClientFact::PollReturned { .. }));

    leader_retries_concurrent_transactions:
        input("base").replace("load =", "config = { 'transactional.id' = 'a' }, transactions = { records = 1 }, load =")
            .replace("rate = 5, until = \"15s\"", "rate = 1000, from = '2s', until = '2.01s'"),
        |run| !has!(run, Fact::Client(ClientFact::SendRetried { .. }));

    cleaner_ignores_the_initial_delay:
        configured("'log.initial.task.delay.ms' = 600000, 'log.cleaner.backoff.ms' = 2000")
            .replace("replication-factor = 3", "config = { 'cleanup.policy' = 'compact', 'segment.ms' = 1000 }")
            .replace("rate = 5", "keys = 2, rate = 5"),
        |run| has!(run, Fact::Log(LogFact::SegmentCleaned { .. }));

    broker_discards_a_damaged_quorum_state:
        input("lost-quorum-state"),
        |run| !has!(run, Fact::World(WorldFact::ProcessHalted { .. }));

    failed_deletion_halts_no_broker:
        input("failed-deletion"),
        |run| !has!(run, Fact::World(WorldFact::ProcessHalted { .. }));

    sticky_assignor_follows_no_chain:
        input("chained-subscriptions"),
        |run| has!(run, Fact::Client(ClientFact::PartitionsAssigned { partitions, .. })
            if partitions.len() == 2);

    new_topic_matches_after_ten_seconds:
        input("new-matching-topic"),
        |run| has!(run, Fact::Client(ClientFact::PartitionsAssigned { partitions, .. })
            if !partitions.is_empty(), from 10);

    stuck_share_consumer_leaves:
        input("share-stuck"),
        |run| has!(run, Fact::Share(ShareFact::ShareMemberLeft { .. }));

    share_consumer_is_throttled:
        input("base").replace("group =", "share-group =")
            + "admin = [{ at = '0s', do = 'set client c1 consumer_byte_rate=100' }]",
        |run| has!(run, Fact::Network(NetworkFact::ClientThrottled { .. }));
}

repairs! {
    late_isr_change_is_rejected: RejectLateIsrChange,
        found("late-isr-change"),
        |run| run.verdict.lost_records == 0;

    late_registration_is_rejected: RejectLateRegistration,
        found("late-registration"),
        |run| !has_error(run, ErrorCode::StaleBrokerEpoch);

    share_assignment_is_repeated: RepeatShareAssignment,
        found("late-share-heartbeat"),
        |run| !is_violated(run, "share-completes");

    member_of_deleted_group_rejoins: RejoinDeletedGroup,
        found("deleted-group"),
        |run| !has_error(run, ErrorCode::GroupIdNotFound);

    producer_survives_a_gap_during_its_abort: BumpEpochDuringAbort,
        input("gap-during-abort"),
        |run| !has!(run, Fact::Client(ClientFact::TransactionReturned {
            call: tribunal::event::TransactionCall::Init, ..
        }), from 5);

    restarted_broker_recognizes_retries: RememberFiveBatches,
        found("forgotten-batches"),
        |run| run.verdict.impact().total(tribunal::check::Harm::Duplicated) == 0;

    reelected_leader_waits_for_its_followers: ResetFollowerProgress,
        found("stale-follower-progress"),
        |run| run.verdict.lost_records == 0;

    proposal_outlasts_earlier_metadata: KeepIsrProposal,
        found("discarded-isr-proposal"),
        |run| run.verdict.lost_records == 0;

    uncommitted_decision_has_no_markers: AwaitTransactionLog,
        found("partial-commit"),
        |run| !is_violated(run, "atomic-transactions");

    commit_is_retried_unchanged: RetrySamePositions,
        found("early-auto-commit"),
        |run| !is_violated(run, "processed-at-least-once");

    member_waits_for_its_heartbeat: AwaitHeartbeatResponse,
        found("retried-heartbeat"),
        |run| !is_violated(run, "one-owner-per-partition");

    first_records_are_flushed_in_time: FlushFromStartup,
        input("flush-scheduler").replace("35s", "5s").replace("40s", "10s").replace("50s", "20s"),
        |run| run.verdict.lost_records == 0;

    log_ends_at_a_gap: TruncateAtGap,
        found("segment-gap"),
        |run| !is_violated(run, "recovery-prefix");

    broker_starts_with_a_second_log: IgnoreSecondLog,
        input("second-log"),
        |run| has!(run, Fact::Log(LogFact::LogRefused { .. }))
            && !has!(run, Fact::World(WorldFact::ProcessHalted { .. }));

    unregistered_follower_stays_out_of_the_isr: RequireBrokerEpoch,
        input("unregistered-follower"),
        |run| !run.events().iter().any(|event| event.fact.name() == "IsrProposed"
            && (10_000_000..30_000_000).contains(&event.at.0));
}

fn assert_behavior(text: &str, is_expected: fn(&Outcome) -> bool) {
    let scenario = parse_valid(text);
    let run = tribunal::run(&scenario, scenario.seed);
    assert!(is_expected(&run), "the behavior is missing: {}", run.verdict);
}

fn assert_only_with(repair: Repair, text: &str, is_repaired: fn(&Outcome) -> bool) {
    let scenario = parse_valid(text);
    let setting = (repair.name().to_owned(), "on".to_owned());
    let repaired = scenario.with_settings(&[setting]).expect("the repair is a setting");
    let run = tribunal::run(&repaired, scenario.seed);
    assert!(is_repaired(&run), "the repaired behavior is missing: {}", run.verdict);
    assert!(!is_repaired(&tribunal::run(&scenario, scenario.seed)), "{repair:?} has no effect");
}

fn input(name: &str) -> String {
    std::fs::read_to_string(format!("data/differences/{name}.toml")).expect(name)
}

fn found(name: &str) -> String {
    std::fs::read_to_string(format!("../scenarios/found/{name}.toml")).expect(name)
}

fn is_violated(run: &Outcome, check: &str) -> bool {
    run.check(check).is_some_and(|check| check.status == tribunal::check::Status::Violated)
}

/// Returns the base scenario with additional broker settings.
fn configured(settings: &str) -> String {
    input("base").replace("brokers = 3", &format!("brokers = 3, config = {{ {settings} }}"))
}

fn has_error(run: &Outcome, code: ErrorCode) -> bool {
    has!(run, Fact::Network(NetworkFact::MessageSent { message, .. }) if message.error == Some(code))
}
