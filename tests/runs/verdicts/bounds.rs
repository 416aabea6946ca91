//! Tests that accepted damage is limited in amount. Each test has a run that stays within a limit,
//! and a near miss in which the same kind of damage exceeds that limit.

use std::sync::Arc;

use tribunal::Scenario;
use tribunal::check::{ExcuseReason, KnownKafkaBug, Violation};
use tribunal::error::ErrorCode;
use tribunal::event::{
    ClientFact, ControllerFact, Event, Fact, FaultFact, GroupFact, LogFact, NetworkFact,
    PositionReason, ReplicaFact, TruncationReason,
};
use tribunal::ids::{Offset, Step, TopicPartition};
use tribunal::trial::Outcome;
use tribunal::trial::checks_for;
use tribunal::trial::diagnosis::Diagnosis;
use tribunal_tests::parse_valid;

use super::{failed_checks, run, unexpecting, violations_after};
use tribunal::check::Harm;

/// A run that violates no check without an excuse.
struct Accepted {
    scenario: Scenario,
    outcome: Outcome,
}

impl Accepted {
    #[track_caller]
    fn from_scenario(scenario: Scenario) -> Self {
        let outcome = run(&scenario);
        assert!(failed_checks(&outcome).is_empty(), "{}", outcome.verdict);
        Self { scenario, outcome }
    }

    /// Runs a producer with the given settings against the topic `t`, which is on b1 and b2.
    #[track_caller]
    fn new(producer: &str, rest: &str) -> Self {
        Self::from_scenario(parse_valid(&format!(
            "name = 'bounds'
            profile = 'fast'
            randomness = 'none'
            duration = '50s'
            cluster = {{ brokers = 2, config = {{ 'unclean.leader.election.enable' = true, 'offsets.topic.replication.factor' = 2, 'min.insync.replicas' = 1 }} }}
            topics = [{{ name = 't', assignment = [[1, 2]] }}]
            producers = [{{ id = 'p', topic = 't', config = {{ 'enable.idempotence' = false, {producer} }}, load = {{ from = '1s', until = '9s', rate = 20 }} }}]
            {rest}"
        )))
    }

    #[track_caller]
    fn excusing(self, kind: &str, reason: ExcuseReason) -> Self {
        let violations = &self.outcome.verdict.violations;
        let mut of_kind = violations.iter().filter(|it| it.kind.0 == kind);
        assert!(
            of_kind.any(|it| it.excuse.as_ref().is_some_and(|it| it.reason == reason)),
            "{violations:?}"
        );
        self
    }

    /// Asserts that the same events would fail under a stricter setting.
    #[track_caller]
    fn fails_with(&self, kind: &str, key: &str, value: &str) {
        let stricter = self.scenario.with_settings(&[(key.to_owned(), value.to_owned())]);
        let checks = checks_for(&stricter.expect("the setting is valid"));
        assert_fails(kind, &violations_after(checks, &self.outcome, |_| true));
    }

    /// Asserts that the run fails after `edit` has changed its events.
    #[track_caller]
    fn fails_after(&self, kind: &str, mut edit: impl FnMut(&mut Event)) {
        self.fails_without(kind, |event| {
            edit(event);
            false
        });
    }

    #[track_caller]
    fn fails_without(&self, kind: &str, mut is_omitted: impl FnMut(&mut Event) -> bool) {
        let checks = checks_for(&self.scenario);
        assert_fails(kind, &violations_after(checks, &self.outcome, |event| !is_omitted(event)));
    }
}

#[track_caller]
fn assert_fails(kind: &str, violations: &[Violation]) {
    assert!(violations.iter().any(|it| it.kind.0 == kind && it.excuse.is_none()), "{violations:?}");
}

fn seconds(event: &Event) -> u64 {
    event.at.0 / 1_000_000
}

const IN_FLIGHT: &str = "producer.p.max.in.flight.requests.per.connection";

#[test]
pub(super) fn copies_are_limited_by_retries_after_unknown_outcomes() {
    let run = Accepted::new(
        "retries = 2, 'max.in.flight.requests.per.connection' = 1",
        "faults = [{ at = '3s', response = 'Produce=drop,times=2' }]",
    )
    .excusing("duplicate", ExcuseReason::Retry);
    run.fails_with("too-many-retries", "producer.p.retries", "1");
    let mut rejection = Some(ErrorCode::NotEnoughReplicas);
    run.fails_after("duplicate", |event| {
        if let Fact::Client(ClientFact::SendRetried { code, .. }) = &mut event.fact {
            *code = rejection.take().unwrap_or(*code);
        }
    });
}

#[test]
fn duplicated_request_excuses_only_its_own_records() {
    Accepted::new("acks = 1", "faults = [{ at = '3s', duplicate = { from = 'p', to = 'b1', percent = 100 }, heal-after = '1s' }]")
        .excusing("duplicate", ExcuseReason::Retry)
        .fails_after("duplicate", |event| {
            if let Fact::Network(NetworkFact::MessageDuplicated { sent, .. }) = &mut event.fact {
                sent.0 -= 1;
            }
        });
}

#[test]
pub(super) fn removed_producer_state_excuses_no_copy_without_a_retry() {
    Accepted::from_scenario(unexpecting("excused/removed-producer-state"))
        .fails_without("duplicate", |event| event.fact.name() == "SendRetried");
}

#[test]
fn reordering_is_limited_by_the_requests_in_flight() {
    let run = Accepted::new(
        "'max.in.flight.requests.per.connection' = 3",
        "faults = [
            { at = '2s', delay = { from = 'p', to = 'b1', by = '400ms' }, heal-after = '3s' },
            { at = '3s', response = 'Produce=NOT_ENOUGH_REPLICAS' },
        ]",
    )
    .excusing("reordered", ExcuseReason::Retry);
    run.fails_with("too-many-in-flight", IN_FLIGHT, "2");
    run.fails_with("reordered", IN_FLIGHT, "2");
    // The overtaking batches were sent only after the retry.
    run.fails_after("reordered", |event| {
        if event.fact.name() == "SendRetried" {
            event.step = Step(1);
        }
    });
}

/// b2 stops replicating at 5 s, and replaces b1 without the later records.
const UNCLEAN: &str = "faults = [
    { at = '5s', crash = 'b2', restart-after = '7s' },
    { at = '11s', crash = 'b1', restart-after = '9s' },
]";

/// Returns an edit that makes b2 truncate its last record instead of replicating further ones.
fn discarding_one_record() -> impl FnMut(&mut Event) -> bool {
    let mut kept = None;
    let mut is_leader = false;
    move |event| {
        if event.process.to_string() != "b2" || seconds(event) < 4 || is_leader {
            return false;
        }
        match &event.fact {
            Fact::Log(LogFact::RecordsReplicated { partition, batch, .. })
                if *partition != TopicPartition::METADATA =>
            {
                let to = *kept.get_or_insert(Offset(batch.base.0 - 1));
                let why = TruncationReason::DivergingEpoch;
                event.fact =
                    LogFact::LogTruncated { partition: *partition, from: batch.base, to, why }
                        .into();
            }
            Fact::Log(LogFact::LogRecovered { .. }) => return true,
            Fact::Replica(ReplicaFact::BecameLeader { .. }) => is_leader = true,
            _ => {}
        }
        false
    }
}

#[test]
fn acks_1_loses_only_appended_records_that_were_not_replicated() {
    let run = Accepted::new(
        "acks = 1",
        "faults = [
            { at = '5s', cut = ['b1', 'b2'], heal-after = '1s' },
            { at = '5.5s', crash = 'b1', restart-after = '9s' },
        ]",
    );
    assert!(run.outcome.verdict.lost_records > 0);
    run.fails_without("replicated-record-lost", discarding_one_record());
    run.fails_after("never-appended", |event| {
        if let Fact::Client(ClientFact::SendAcknowledged { offset, .. }) = &mut event.fact {
            *offset = offset.map(Offset::next);
        }
    });
}

#[test]
fn unclean_election_is_a_last_resort_and_loses_only_what_the_replica_lacked() {
    let run = Accepted::new("acks = 'all'", UNCLEAN)
        .excusing("record-lost", ExcuseReason::UncleanElection);
    run.fails_without("replicated-record-lost", discarding_one_record());
    run.fails_without("needless-unclean-election", |event| {
        seconds(event) >= 11 && matches!(event.fact.name(), "ProcessCrashed" | "BrokerFenced")
    });
}

/// Moves each position that is set for `reason` after 11 s to offset 1.
fn rewinding(reason: PositionReason) -> impl FnMut(&mut Event) {
    move |event| {
        if seconds(event) > 11
            && let Fact::Client(ClientFact::PositionSet { offset, why, .. }) = &mut event.fact
            && *why == reason
        {
            *offset = Offset(1);
        }
    }
}

#[test]
pub(super) fn consumers_move_back_only_over_lost_records() {
    let consumers = "consumers = [
        { id = 'early', assign = ['t-0'], from = 'beginning' },
        { id = 'late', assign = ['t-0'], from = 'end', start = '18s' },
    ]";
    let run = Accepted::new("acks = 'all'", &format!("{consumers}\n{UNCLEAN}"))
        .excusing("end-offset-decreased", ExcuseReason::UncleanElection);
    run.fails_after("end-offset-decreased", rewinding(PositionReason::End));
    run.fails_after("excessive-rewind", rewinding(PositionReason::Truncation));
}

#[test]
pub(super) fn reprocessing_is_limited_by_the_last_surviving_commit() {
    let faults = UNCLEAN.replace(']', "{ at = '11s', crash = 'c', restart-after = '7s' }]");
    for input in ["topics = ['t']", "assign = ['t-0']"] {
        let consumer =
            format!("id = 'c', group = 'g', {input}, processing = {{ commit = 'after' }}");
        Accepted::new("acks = 'all'", &format!("consumers = [{{ {consumer} }}]\n{faults}"))
            .excusing("stale-offset", ExcuseReason::LostState)
            .fails_after("stale-offset", rewinding(PositionReason::Committed));
    }
}

#[test]
fn late_commit_excuses_one_repetition() {
    let run = Accepted::from_scenario(unexpecting("excused/late-commit"))
        .excusing("reprocessed", ExcuseReason::LateCommit);
    let mut checks = checks_for(&run.scenario);
    for event in run.outcome.events() {
        checks.observe(event);
        if seconds(event) > 12 && event.fact.name() == "RecordProcessed" {
            checks.observe(event);
        }
    }
    let violations = checks.into_report().violations;
    let excused =
        violations.iter().find(|it| it.excuse.is_some()).expect("one repetition is excused");
    assert!(
        violations
            .iter()
            .any(|it| it.excuse.is_none() && it.subject.position() == excused.subject.position())
    );
}

#[test]
fn stale_offset_excuses_one_more_output() {
    let bug = KnownKafkaBug::StaleOffset;
    let run = Accepted::from_scenario(unexpecting(bug.scenario_name()))
        .excusing("duplicate-output", bug.into());
    // All the outputs after the rewind belong to the first repeated input.
    let excuse = run.outcome.verdict.violations.iter().find_map(|it| it.excuse.as_ref());
    let rewound = excuse.and_then(|it| it.evidence.last().copied());
    let mut first = None;
    run.fails_after("duplicate-output", |event| {
        if Some(event.step) > rewound
            && let Fact::Client(ClientFact::ResultSent { offset, .. }) = &mut event.fact
        {
            *offset = *first.get_or_insert(*offset);
        }
    });
}

const RESET: &str = "consumer.c.auto.offset.reset";

#[test]
fn reset_follows_its_policy_and_needs_an_invalid_position() {
    let run = Accepted::new(
        "acks = 'all'",
        "consumers = [{ id = 'c', group = 'g', assign = ['t-0'], start = '3s', config = { 'auto.offset.reset' = 'latest' } }]",
    );
    run.fails_with("wrong-reset", RESET, "earliest");
    run.fails_with("wrong-reset", RESET, "none");
    for (kind, offset) in [("needless-reset", Offset::ZERO), ("wrong-reset", Offset(1_000))] {
        run.fails_after(kind, |event| {
            if seconds(event) == 5
                && let Fact::Client(ClientFact::PollReturned { poll }) = &event.fact
            {
                let why = PositionReason::Reset;
                event.fact =
                    ClientFact::PositionSet { partition: poll.partition, offset, epoch: None, why }
                        .into();
            }
        });
    }
}

#[test]
pub(super) fn allowed_skip_needs_a_reset_to_the_latest_offset() {
    let run = Accepted::new(
        "acks = 'all'",
        "consumers = [{ id = 'c', group = 'g', topics = ['t'], config = { 'auto.offset.reset' = 'latest' }, processing = { commit = 'after', promise = 'at-least-once' } }]
        faults = [{ at = '3s', crash = 'c', restart-after = '7s' }, { at = '8s', admin = 'delete-records t-0 to 80' }]
        expect = { allow = ['skipped'] }",
    )
    .excusing("skipped-record", ExcuseReason::OffsetReset)
    .excusing("read-past", ExcuseReason::OffsetReset);
    run.fails_with("skipped-record", RESET, "earliest");
    run.fails_without("skipped-record", |event| event.fact.name() == "LogStartAdvanced");
    let mut strict = run.scenario.clone();
    strict.expect.allow.clear();
    assert_fails("skipped-record", &violations_after(checks_for(&strict), &run.outcome, |_| true));
}

/// Runs a consumer that starts after `fault` has taken away its access for good.
fn denied(fault: &str) -> Accepted {
    Accepted::new("acks = 'all'", &format!(
        "users = [{{ name = '*', acls = ['read group *'] }}, {{ name = 'ANONYMOUS', super = true }}, {{ name = 'u', acls = ['read topic t'] }}]
        consumers = [
            {{ id = 'c', user = 'u', group = 'g', topics = ['t'], start = '3s', config = {{ 'metadata.max.age.ms' = 1000 }} }},
            {{ id = 'early', user = 'u', group = 'h', assign = ['t-0'] }},
        ]
        faults = [{{ at = '2s', {fault}, heal = 'never' }}]"
    ))
}

#[test]
pub(super) fn denial_excuses_no_stall_long_after_the_acl_is_restored() {
    let mut restored = None;
    let run = denied("revoke = 'u read topic t'").excusing("no-owner", ExcuseReason::DeniedAccess);
    run.fails_without("no-owner", |event| {
        match &event.fact {
            Fact::Controller(ControllerFact::AclChanged { acl, end, .. }) => {
                restored = Some(ControllerFact::AclChanged {
                    acl: Arc::clone(acl),
                    is_created: true,
                    end: *end,
                });
            }
            Fact::Network(NetworkFact::AccessDenied { .. }) if seconds(event) > 5 => {
                let Some(fact) = restored.take() else { return true };
                event.fact = fact.into();
            }
            _ => {}
        }
        false
    });
}

#[test]
fn rejected_password_excuses_no_stall_long_after_an_authentication() {
    let kind = "consumer-not-a-member";
    let mut success = None;
    denied("change-password = 'u'").excusing(kind, ExcuseReason::DeniedAccess).fails_after(
        kind,
        |event| {
            let Fact::Network(fact) = &mut event.fact else { return };
            match fact.clone() {
                NetworkFact::ClientAuthenticated { connection, access, .. } => {
                    success = Some((connection, access));
                }
                NetworkFact::LoginRefused { client, identity, is_repeated: true, .. } => {
                    let (connection, access) =
                        success.expect("the early consumer has authenticated");
                    *fact =
                        NetworkFact::ClientAuthenticated { client, connection, identity, access };
                }
                _ => {}
            }
        },
    );
}

#[test]
pub(super) fn fault_excuses_no_stall_long_after_its_end() {
    let kind = "incomplete-isr";
    let mut is_healed = false;
    Accepted::new(
        "acks = 1",
        "faults = [{ at = '3s', delay = { from = 'b2', to = 'b1', by = '60s' }, heal = 'never' }]",
    )
    .excusing(kind, ExcuseReason::ActiveFault)
    .fails_after(kind, |event| {
        if let Fact::Network(NetworkFact::MessageDelayed { fault: Some(fault), .. }) = event.fact
            && seconds(event) > 5
            && !std::mem::replace(&mut is_healed, true)
        {
            event.fact = FaultFact::FaultHealed { fault, target: None }.into();
        }
    });
}

#[test]
fn pattern_may_rebalance_only_when_its_metadata_changes() {
    let run = Accepted::from_scenario(unexpecting("pattern-before-topic"));
    let diagnosis = Diagnosis::from_outcome(&run.scenario, &run.outcome);
    let wait = diagnosis.incidents.iter().find(|it| it.kind == Harm::StalledReads);
    assert_eq!(wait.and_then(|it| it.mechanism.as_ref()).map(|it| it.rule), Some("new-partition"));
    run.fails_without("needless-rebalance", |event| event.fact.name() == "MetadataRefreshed");
}

#[test]
pub(super) fn restarted_leader_misses_only_partitions_from_before_its_sync() {
    let run = Accepted::from_scenario(super::exempt("restarted-group-leader"))
        .excusing("no-owner", ExcuseReason::RestartedGroupLeader);
    run.fails_after("no-owner", |event| {
        if let Fact::Controller(ControllerFact::PartitionsAdded { .. }) = event.fact {
            event.step.0 += 1_000;
        }
    });
}

#[test]
pub(super) fn expired_offset_excuses_only_the_records_below_it() {
    for (kind, processing) in [
        ("reprocessed", "commit = 'before'"),
        ("duplicate-output", "commit = 'transaction', writes = { topic = 'out' }"),
    ] {
        let scenario = parse_valid(&format!(
            "name = 'expiry'
            duration = '200s'
            cluster = {{ brokers = 3, config = {{ 'offsets.retention.minutes' = 1, 'offsets.retention.check.interval.ms' = 5000 }} }}
            topics = [{{ name = 't' }}, {{ name = 'out' }}]
            producers = [{{ id = 'p', topic = 't', load = {{ from = '5s', until = '9s', rate = 1 }} }}]
            consumers = [{{ id = 'c', group = 'g', topics = ['t'], config = {{ 'auto.offset.reset' = 'earliest', 'isolation.level' = 'read_committed' }}, processing = {{ {processing} }} }}]
            faults = [{{ at = '20s', crash = 'c', restart-after = '150s' }}]"
));
        Accepted::from_scenario(scenario).excusing(kind, ExcuseReason::ExpiredOffset).fails_after(
            kind,
            |event| {
                if let Fact::Group(GroupFact::OffsetExpired { offset, .. }) = &mut event.fact {
                    offset.0 -= 1;
                }
            },
        );
    }
}

#[test]
pub(super) fn stale_value_is_excused_only_by_a_removed_tombstone() {
    Accepted::from_scenario(unexpecting("s10-tombstone-race"))
        .excusing("stale-value", ExcuseReason::MissedTombstone)
        .fails_after("stale-value", |event| {
            if let Fact::Log(
                LogFact::RecordsAppended { batch, .. } | LogFact::RecordsReplicated { batch, .. },
            ) = &mut event.fact
            {
                for record in &mut Arc::make_mut(batch).records {
                    record.is_tombstone = false;
                }
            }
        });
}

#[test]
fn records_that_a_second_unclean_election_restores_are_not_missed() {
    let run = Accepted::new(
        "acks = 'all'",
        "consumers = [{ id = 'c', assign = ['t-0'], from = 'beginning' }]
        faults = [
            { at = '1.5s', crash = 'b2', restart-after = '3.5s' },
            { at = '4s', crash = 'b1', restart-after = '4s' },
            { at = '4s', pause = 'c', resume-after = '8s' },
            { at = '4s', cut = ['p', 'b2'], heal-after = '4s' },
            { at = '6.5s', crash = 'b2', restart-after = '6s' },
        ]",
    );
    // The consumer had read other records than those that were restored.
    run.fails_after("missed-truncation", |event| {
        if seconds(event) < 12
            && let Fact::Client(ClientFact::PollReturned { poll }) = &mut event.fact
        {
            for record in &mut Arc::make_mut(poll).records {
                record.leader_epoch.0 += 1;
            }
        }
    });
}

#[test]
fn report_explains_the_group_that_is_stuck() {
    let setting = [("sync-timer".to_owned(), "off".to_owned())];
    let scenario = parse_valid(&super::text_of("groups-dense"))
        .with_settings(&setting)
        .expect("the variant exists");
    let diagnosis = Diagnosis::from_seed(&scenario, 8_100_016);
    assert_eq!(diagnosis.leading().map(|it| it.subject.as_str()), Some("g1"));
}
