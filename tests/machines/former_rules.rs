//! Tests the former behavior of every rule, on which saved runs depend.
//!
//! Most rules have a golden script whose name starts with `without_`, or a case in
//! `tests/differential`. The rules in this file need a whole simulation.

use std::path::Path;

use tribunal::error::ErrorCode;
use tribunal::event::{
    ClientFact, CloseReason, Fact, GroupFact, GroupState, LogFact, NetworkFact, RaftFact,
    ShareFact, WorldFact,
};
use tribunal::ids::TopicPartition;
use tribunal::trial::verdict::RecoveryStatus;
use tribunal::{Instant, Outcome};
use tribunal_core::internal::FIRST_REPLAYABLE;
use tribunal_model::internal::Rule;
use tribunal_scenario::internal::{with_revision, with_rule};
use tribunal_tests::{files_below, parse_valid};

use crate::golden::scripts::former_script;

/// Declares a test for each rule. The closure recognizes the former behavior in a run of the
/// scenario, which must have that behavior only without the rule.
macro_rules! former_rules {
    ($($test:ident: $rule:ident, $text:expr, $is_former:expr;)*) => {
        const SIMULATED: &[Rule] = &[$(Rule::$rule),*];

        $(#[test]
        fn $test() {
            assert_only_without(Rule::$rule, $text.as_ref(), $is_former);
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

former_rules! {
    idle_time_is_simulated: SkipIdleTime,
        "name = 'idle'\nedition = 3\nduration = '20min'\ncluster = { brokers = 1 }",
        |run| !has!(run, Fact::World(WorldFact::IdleTimeSkipped { .. }));

    lost_acknowledgment_prevents_skips: SkipAfterClosedConnection,
        "name = 'acks'\nedition = 3\nduration = '10min'
cluster = { brokers = 3, controllers = 3 }\ntopics = [{ name = 'orders', partitions = 3, replication-factor = 3 }]
faults = [{ at = '10s', cut = [['b1', 'b3', 'k1', 'k2', 'k3'], ['b2']], one-way = true, heal-after = '12s' }]",
        |run| !has!(run, Fact::World(WorldFact::IdleTimeSkipped { .. }));

    early_fault_prevents_topic: UnblockSetup,
        "name = 'blocked'\nedition = 3\nduration = '50s'\ncluster = { brokers = 3 }
topics = [{ name = 'orders', replication-factor = 3 }]
chaos = { kinds = ['crash'], every = '20ms', lasts = ['80s', '90s'], overlap = 1 }",
        |run| !has!(run, Fact::Log(LogFact::LogCreated { partition }) if *partition != TopicPartition::METADATA);

    clock_jump_causes_no_election: WallClockTimeouts,
        include_str!("../data/clocks/quorum-leader-forward.toml"),
        |run| !has!(run, Fact::Raft(RaftFact::QuorumLeaderElected { .. }), from 20);

    shutdown_is_always_controlled: UncontrolledShutdown,
        configured("'controlled.shutdown.enable' = false")
            + "faults = [{ at = '3s', shutdown = 'leader(t-0)', restart-after = '1s' }]",
        |run| run.events().iter().any(|event| event.fact.name() == "LeaderElected"
            && (3_000_000..6_000_000).contains(&event.at.0));

    wrong_password_blocks_a_send: FailAuthentication,
        input("wrong-password"),
        |run| has!(run, Fact::Client(ClientFact::SendRefused { code: ErrorCode::RequestTimedOut, .. }));

    idle_connection_stays_until_a_request_times_out: CloseIdleConnections,
        input("broker-idle"),
        |run| has!(run, Fact::Client(ClientFact::SendAcknowledged { .. }), from 290);

    retransmission_causes_no_reset: ResetAfterLostAcknowledgment,
        input("lost-acknowledgment"),
        |run| !has!(run, Fact::Network(NetworkFact::ConnectionClosed { why: CloseReason::Reset, .. }),
            from 10);

    broker_is_fenced_at_its_expiry: CheckSessionsPeriodically,
        "name = 'fenced'\nedition = 3\nduration = '20s'\nrandomness = 'none'\ncluster = { brokers = 3 }
faults = [{ at = '5s', crash = 'b1' }]",
        |run| {
            let time = |name| run.events().iter().rfind(|event| event.fact.name() == name).map(|event| event.at.0);
            // The checks are 1.125 s apart, and committing the decision takes a few milliseconds.
            time("BrokerFenced").zip(time("ControllerActivated"))
                .is_some_and(|(fenced, active)| (fenced - active) % 1_125_000 > 50_000)
        };

    late_isr_change_is_rejected: AcceptLateIsrChange,
        found("late-isr-change"),
        |run| run.verdict.lost_records == 0;

    late_registration_is_rejected: AcceptLateRegistration,
        found("late-registration"),
        |run| !has_error(run, ErrorCode::StaleBrokerEpoch);

    share_assignment_is_repeated: SendShareAssignmentOnce,
        found("late-share-heartbeat"),
        |run| !is_violated(run, "share-completes");

    late_deletion_revokes_for_good: RestoreAclsAgain,
        "name = 'acls'\nedition = 3\nprofile = 'fast'\nduration = '20s'\ncluster = { brokers = 1 }
users = [{ name = 'shop', acls = ['write topic t'] }]\ntopics = [{ name = 't' }]
producers = [{ id = 'p', user = 'shop', topic = 't', load = { from = '1s', until = '19s', rate = 2 } }]
faults = [{ at = '4s', bounded = true, revoke = 'shop write topic t', heal-after = '1s' },
    { at = '3s', delay = { from = 'admin', to = 'b1', api = 'delete-acls', by = '12s' }, heal-after = '1.1s' }]",
        |run| run.verdict.recovery.status == RecoveryStatus::Stuck;

    member_of_deleted_group_rejoins: RejectMemberOfDeletedGroup,
        found("deleted-group"),
        |run| !has_error(run, ErrorCode::GroupIdNotFound);

    scheduler_flushes_nothing: SchedulerFlushInterval,
        input("flush-scheduler"),
        |run| run.verdict.lost_records > 0;

    marker_is_not_flushed: FlushAfterMarker,
        include_str!("../data/obligations/marker-flush.toml"),
        |run| !has!(run, Fact::Log(LogFact::LogFlushed { partition, to })
            if *partition != TopicPartition::METADATA && to.0 == 2);

    kafka_4_starts_in_an_old_cluster: MinimumMetadataVersion,
        input("upgrade-too-far"),
        |run| !has!(run, Fact::World(WorldFact::ProcessHalted { .. }));

    upgraded_broker_accepts_future_timestamps: ReleaseTopicDefaults,
        input("upgrade-timestamps"),
        |run| !has_error(run, ErrorCode::InvalidTimestamp);

    conflicting_settings_are_accepted: ConfigConstraints,
        input("base")
            + "admin = [{ at = '2s', do = 'set topic t min.compaction.lag.ms=6' }, \
               { at = '3s', do = 'set topic t max.compaction.lag.ms=5' }]",
        |run| run.verdict.failures.is_empty();

    static_setting_changes_on_a_running_broker: ValidateByDefinitions,
        input("base") + "admin = [{ at = '2s', do = 'set cluster log.retention.hours=1' }]",
        |run| run.verdict.failures.is_empty();

    producer_expires_at_a_retention_check: ProducerExpiryTimer,
        configured(
            "'producer.id.expiration.ms' = 2000, 'log.retention.check.interval.ms' = 1000, \
             'log.initial.task.delay.ms' = 0"
        ),
        |run| has!(run, Fact::Log(LogFact::ProducersForgotten { .. }));

    pattern_matches_a_forbidden_topic: PatternNeedsDescribe,
        input("pattern-acl"),
        |run| has!(run, Fact::Group(GroupFact::AssignmentDecided { assignment, .. })
            if assignment.members.iter().any(|(_, owned)| owned.len() == 2));

    halting_controller_hides_a_registration: HideUnappliedCommit,
        input("halt-during-activation"),
        |run| !run.verdict.failures.is_empty();

    quorum_fetch_outlasts_its_request: FixedQuorumFetchWait,
        configured(
            "'controller.quorum.fetch.timeout.ms' = 20000, 'metadata.max.idle.interval.ms' = 0"
        ),
        |run| has!(run, Fact::Network(NetworkFact::ConnectionClosed { .. }), from 11);

    unsent_batches_leave_a_gap: ReleaseUnsentSequences,
        input("stall-after-heal"),
        |run| has_error(run, ErrorCode::OutOfOrderSequenceNumber);

    sequence_gap_outlasts_the_retries: BumpEpochAfterLastRetry,
        input("gap-after-last-retry"),
        |run| !has!(run, Fact::Client(ClientFact::SendAcknowledged { .. }), from 5);

    unsent_request_is_delivered: AbandonHandshakeOnClose,
        input("abandoned-handshake"),
        |run| run.verdict.duplicate_records > 0;

    recreated_producer_keeps_stale_metadata: RefreshAfterReplacement,
        include_str!("../../scenarios/chaos/producers.toml").replace("seed = 0", "seed = 9000011"),
        |run| run.verdict.to_string().contains("p5 cannot write to orders-0");

    unreported_partition_blocks_the_rebalance: AcknowledgeEveryTarget,
        input("unreported-partition"),
        |run| !has!(run, Fact::Group(GroupFact::GroupStateChanged { state: GroupState::Stable, .. }),
            from 31);

    partition_of_a_late_topic_has_no_owner: ReportLateAssignment,
        input("late-topic"),
        |run| !has!(run, Fact::Client(ClientFact::PartitionsAssigned { .. }), from 30);

    restored_target_blocks_the_rebalance: AcknowledgeRestoredTarget,
        input("restored-target"),
        |run| !has!(run, Fact::Group(GroupFact::GroupStateChanged { state: GroupState::Stable, .. }),
            from 31);

    assignor_ignores_racks: RackAwareAssignment,
        input("rack-assignment"),
        |run| has!(run, Fact::Group(GroupFact::AssignmentDecided { assignment, .. })
            if assignment.members.iter().take(1).flat_map(|(_, owned)| owned)
                .any(|owned| owned.partition.0 == 0));

    assignor_class_is_unknown: AssignorClassNames,
        configured(
            "'group.consumer.assignors' = \
             'org.apache.kafka.coordinator.group.assignor.RangeAssignor'"
        )
        .replace(
            "group = \"g\"",
            "group = 'g', config = { 'group.protocol' = 'consumer', \
             'group.remote.assignor' = 'range' }",
        ),
        |run| has_error(run, ErrorCode::UnsupportedAssignor);

    corrected_clock_goes_unnoticed: PollNoticesClockJump,
        input("idle-member-clock"),
        |run| has!(run, Fact::Group(GroupFact::MemberLeft { .. }));
    producer_clock_prevents_skipping: SkipDespiteProducerClock,
        input("producer-clock-back"),
        |run| !has!(run, Fact::World(WorldFact::IdleTimeSkipped { .. }));
    producer_survives_a_gap_during_its_abort: GapDuringAbortIsFatal,
        input("gap-during-abort"),
        |run| !has!(run, Fact::Client(ClientFact::TransactionReturned {
            call: tribunal::event::TransactionCall::Init, ..
        }), from 5);
    unsubscribed_topic_is_read: StopUnsubscribedTopics,
        input("unsubscribed"),
        |run| has!(run, Fact::Client(ClientFact::PollReturned { .. }), from 15);
    restarted_broker_recognizes_retries: SnapshotKeepsOneBatch,
        found("forgotten-batches"),
        |run| run.verdict.duplicate_records == 0;
    reelected_leader_waits_for_its_followers: KeepFollowerProgress,
        found("stale-follower-progress"),
        |run| run.verdict.lost_records == 0;
    proposal_outlasts_earlier_metadata: MetadataDiscardsProposal,
        found("discarded-isr-proposal"),
        |run| run.verdict.lost_records == 0;
    uncommitted_decision_has_no_markers: LoadUncommittedTransactions,
        found("partial-commit"),
        |run| !is_violated(run, "atomic-transactions");
    commit_is_retried_unchanged: RetryWithLatestPositions,
        found("early-auto-commit"),
        |run| !is_violated(run, "processed-at-least-once");
    member_waits_for_its_heartbeat: ReconcileDuringHeartbeat,
        found("retried-heartbeat"),
        |run| !is_violated(run, "one-owner-per-partition");
    member_survives_an_unknown_error: UnknownErrorIsFatal,
        found("join-during-first-rebalance"),
        |run| has!(run, Fact::Client(ClientFact::PollReturned { .. }));
    leader_returns_concurrent_transactions: RetryConcurrentTransactions,
        input("base").replace("load =", "config = { 'transactional.id' = 'a' }, transactions = { records = 1 }, load =")
            .replace("rate = 5, until = \"15s\"", "rate = 1000, from = '2s', until = '2.01s'"),
        |run| has!(run, Fact::Client(ClientFact::SendRetried { .. }));
    cleaner_waits_for_the_initial_delay: CleanerIgnoresInitialDelay,
        configured("'log.initial.task.delay.ms' = 600000, 'log.cleaner.backoff.ms' = 2000")
            .replace("replication-factor = 3", "config = { 'cleanup.policy' = 'compact', 'segment.ms' = 1000 }")
            .replace("rate = 5", "keys = 2, rate = 5"),
        |run| !has!(run, Fact::Log(LogFact::SegmentCleaned { .. }));
    first_records_are_flushed_in_time: FlushAfterInitialDelay,
        input("flush-scheduler").replace("35s", "5s").replace("40s", "10s").replace("50s", "20s"),
        |run| run.verdict.lost_records == 0;
    damaged_quorum_state_halts_a_broker: DiscardUnreadableQuorumState,
        input("lost-quorum-state"),
        |run| has!(run, Fact::World(WorldFact::ProcessHalted { .. }));
    log_ends_at_a_gap: KeepGapBetweenSegments,
        found("segment-gap"),
        |run| !is_violated(run, "recovery-prefix");
    broker_starts_with_a_second_log: DuplicateLogIsFatal,
        input("second-log"),
        |run| has!(run, Fact::Log(LogFact::LogRefused { .. }))
            && !has!(run, Fact::World(WorldFact::ProcessHalted { .. }));
    failed_deletion_halts_a_broker: FailedDeletionIsNotFatal,
        input("failed-deletion"),
        |run| has!(run, Fact::World(WorldFact::ProcessHalted { .. }));
    unregistered_follower_stays_out_of_the_isr: FetchWithoutEpochIsEligible,
        input("unregistered-follower"),
        |run| !run.events().iter().any(|event| event.fact.name() == "IsrProposed"
            && (10_000_000..30_000_000).contains(&event.at.0));
    every_member_gets_a_partition: StickyMovesOnePartition,
        input("chained-subscriptions"),
        |run| !has!(run, Fact::Client(ClientFact::PartitionsAssigned { partitions, .. })
            if partitions.len() == 2);
    new_topic_matches_at_once: ThrottlePatternResolution,
        input("new-matching-topic"),
        |run| !has!(run, Fact::Client(ClientFact::PartitionsAssigned { partitions, .. })
            if !partitions.is_empty(), from 10);
    stuck_share_consumer_stays: SharePollInterval,
        input("share-stuck"),
        |run| !has!(run, Fact::Share(ShareFact::ShareMemberLeft { .. }));

    share_consumer_is_not_throttled: ShareFetchQuota,
        input("base").replace("group =", "share-group =")
            + "admin = [{ at = '0s', do = 'set client c1 consumer_byte_rate=100' }]",
        |run| !has!(run, Fact::Network(NetworkFact::ClientThrottled { .. }));
}

#[test]
fn every_rule_has_one_test_of_its_former_behavior() {
    let scripts = files_below(Path::new("machines/golden"), "script");
    let cases = files_below(Path::new("differential/cases"), "txt");
    let workloads = std::fs::read_to_string("differential/clients.tsv").expect("the file exists");
    for rule in Rule::ALL {
        let script = former_script(*rule);
        let case = script.replacen("without_", "", 1).replace('_', "-").replace(".script", ".txt");
        let tests = scripts.iter().filter(|path| path.ends_with(&script)).count()
            + cases.iter().filter(|path| path.ends_with(&case)).count()
            + workloads.matches(&format!("app.rule={rule:?}")).count()
            + usize::from(SIMULATED.contains(rule));
        assert_eq!(
            tests, 1,
            "{rule:?} needs the golden script {script}, a differential case or a row above"
        );
    }
}

fn assert_only_without(rule: Rule, text: &str, is_former: fn(&Outcome) -> bool) {
    // Some scenarios depend on their seed, so later rules must not change their runs.
    let current = match rule.info().revision {
        0 => parse_valid(text),
        revision => with_revision(&parse_valid(text), revision.max(FIRST_REPLAYABLE)),
    };
    let former = tribunal::run(&with_rule(&current, rule, false), current.seed);
    assert!(is_former(&former), "the former behavior is missing: {}", former.verdict);
    assert!(!is_former(&tribunal::run(&current, current.seed)), "{rule:?} has no effect");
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
