//! Tests that an excuse needs all of its evidence. Each near miss is a run with an excused
//! violation in which one precondition has been removed or moved to another subject. The violation
//! remains, and it must then fail.

use std::sync::Arc;

use tribunal::Duration;
use tribunal::check::{ExcuseReason, KnownKafkaBug};
use tribunal::error::ErrorCode;
use tribunal::event::{
    ApiKey, ClientFact, ControllerFact, Event, Fact, FaultFact, GroupFact, GroupState, NetworkFact,
    RaftFact, ReplicaFact, ShareFact, TransactionFact, TransactionFacts, TransactionState,
};
use tribunal::ids::{LeaderEpoch, Offset, ProducerIdentity};
use tribunal::trial::checks_for;
use tribunal::{Scenario, WorldFact};
use tribunal_tests::parse_valid;

use super::{failed_checks, run, text_of, unexpecting, violations_after};
use tribunal::event::LogFact;

const SKIPPED_COMMIT: &str = include_str!("../../data/verdicts/skipped-commit.toml");

#[track_caller]
fn assert_near_miss_fails(
    scenario: &Scenario,
    reason: ExcuseReason,
    edit: impl FnMut(&mut Event) -> bool,
) {
    let outcome = run(scenario);
    let excused = outcome.verdict.excused().into_iter().find(|(other, _)| *other == reason);
    let (_, excused) =
        excused.unwrap_or_else(|| panic!("nothing is excused by {reason:?}: {}", outcome.verdict));
    let check = excused.first().expect("a reason has a violation").check;
    assert!(!failed_checks(&outcome).contains(&check), "{reason:?}: {}", outcome.verdict);
    let after = violations_after(checks_for(scenario), &outcome, edit);
    assert!(
        after.iter().any(|violation| violation.check == check && violation.excuse.is_none()),
        "{reason:?}: {after:?}"
    );
}

/// Removes one precondition of `bug` from an event. Returns false to omit the event.
fn remove_precondition(bug: KnownKafkaBug, event: &mut Event) -> bool {
    use KnownKafkaBug as Bug;
    let other = || Arc::new("other".to_owned());
    let seconds = event.at.0 / 1_000_000;
    match (bug, &mut event.fact) {
        // The static member that rejoins is not the one that revoked the partition.
        (Bug::HalfAssigned, Fact::Group(GroupFact::MemberJoined { member, .. }))
            if seconds > 15 =>
        {
            Arc::make_mut(member).instance = Some(other());
        }
        // The members still overlap long after the topic was recreated.
        (Bug::TwoOwners, _) if seconds >= 21 => event.at = event.at.plus(Duration::from_secs(20)),
        // The group never reached this offset in the deleted topic.
        (
            Bug::SkippedAtFirst,
            Fact::Client(ClientFact::PollReturned { .. } | ClientFact::CommitInvoked { .. }),
        ) => {
            return seconds > 20;
        }
        // The producer has no earlier records in flight.
        (Bug::AnyFirstSequence, Fact::Client(ClientFact::SendInvoked { .. })) => {
            return seconds != 10;
        }
        // The broker stored an ordinary retry twice.
        (Bug::StoredTwice, Fact::Replica(ReplicaFact::RequestRefused { .. })) => return false,
        (Bug::StoredTwice, Fact::Client(ClientFact::SendRetried { code, .. })) => {
            *code = ErrorCode::RequestTimedOut;
        }
        // The transactions stay incomplete after the coordinator has resent the markers.
        (
            Bug::UnansweredMarkers,
            Fact::Transaction(TransactionFact::TransactionChanged { now, .. }),
        ) => {
            return now.state.is_prepared() || now.state == TransactionState::Ongoing;
        }
        (Bug::NoEligibleLeader, Fact::Controller(ControllerFact::ConfigChanged { change })) => {
            Arc::make_mut(change).resource = "other".to_owned();
        }
        // No batch expired, so the producer had no reason to reuse a sequence number.
        (
            Bug::ReusedSequence | Bug::ResentInNewEpoch,
            Fact::Client(ClientFact::SendUnknown { .. }),
        ) => return false,
        // The request belongs to the current rebalance.
        (Bug::LateJoin, Fact::Network(NetworkFact::MessageSent { message, .. }))
            if message.api == ApiKey::JoinGroup =>
        {
            event.trail.origin = event.step;
        }
        // The client revoked the partition while it was still waiting for its commit.
        (Bug::CommitAfterHandover, Fact::Network(NetworkFact::ConnectionClosed { .. })) => {
            return false;
        }
        // The response came from the current coordinator.
        (
            Bug::FormerCoordinator,
            Fact::Transaction(TransactionFact::TransactionsLoaded { epoch, .. }),
        )
        | (Bug::StaleOffset, Fact::Group(GroupFact::CoordinatorLoaded { epoch, .. })) => {
            return *epoch == LeaderEpoch::ZERO;
        }
        // The first coordinator never started the rebalance.
        (Bug::LostDowngradeRebalance, Fact::Group(GroupFact::GroupStateChanged { state, .. })) => {
            return *state != GroupState::PreparingRebalance;
        }
        // The removal was committed.
        (Bug::RemovedLeader, Fact::Raft(RaftFact::VotersChanged { voters })) => {
            Arc::make_mut(voters).offset = Offset::ZERO;
        }
        (Bug::StaleShareWrite, Fact::Share(ShareFact::ShareStartOffsetMovedBack { group, .. }))
        | (
            Bug::LateShareInitialization,
            Fact::Share(ShareFact::ShareStateInitialized { group, .. }),
        ) => *group = other(),
        // The broker that rejected the retry had loaded none of the batches.
        (Bug::ForgottenBatches, Fact::Log(LogFact::LogRecovered { .. })) => return false,
        // The leader never waited for the replica.
        (Bug::DiscardedIsrProposal, Fact::Replica(ReplicaFact::IsrProposed { isr, .. })) => {
            return isr.len() < 3;
        }
        // The follower never had the record.
        (Bug::StaleFollowerProgress, Fact::Log(LogFact::LogTruncated { from, to, .. })) => {
            *from = *to;
        }
        // The removed replicas are not eligible.
        (
            Bug::RemovedEligibleReplica,
            Fact::Controller(ControllerFact::PartitionChanged { now, .. }),
        ) => {
            Arc::make_mut(now).elr =
                now.elr.iter().filter(|it| now.replicas.contains(it)).collect();
        }
        // No coordinator loaded the decision.
        (Bug::PartialCommit, Fact::Transaction(TransactionFact::TransactionLoaded { now, .. })) => {
            return !now.state.is_prepared();
        }
        // The coordinator skipped the marker of another partition.
        (Bug::SkippedMarker, Fact::Replica(ReplicaFact::RequestRefused { partition, .. })) => {
            partition.partition.0 = 0;
        }
        // The commit is not a retry.
        (Bug::EarlyAutoCommit, Fact::Client(ClientFact::CommitAnswered { code, .. })) => {
            *code = None;
        }
        // The member already had the partition when it sent the heartbeat.
        (Bug::RetriedHeartbeat, Fact::Group(GroupFact::MemberReconciled { .. })) => {
            event.trail.origin = event.step;
        }
        // The remaining member uses the consumer protocol.
        (Bug::OnlyClassicMembers, Fact::Network(NetworkFact::MessageSent { message, .. })) => {
            return message.api != ApiKey::JoinGroup;
        }
        // The leader had no reason to stop waiting for the replica.
        (
            Bug::LateIsrChange,
            Fact::Controller(ControllerFact::AlterPartitionRefused { code, .. }),
        ) => {
            *code = ErrorCode::RequestTimedOut;
        }
        _ => {}
    }
    true
}

#[test]
pub(super) fn every_known_bug_has_a_near_miss_that_fails() {
    for &bug in KnownKafkaBug::ALL {
        let mut scenario = unexpecting(bug.scenario_name());
        if bug == KnownKafkaBug::UnansweredMarkers {
            scenario.duration = scenario.duration.plus(scenario.heal_time);
        }
        if bug == KnownKafkaBug::SkippedMarker {
            scenario.duration = Duration::from_secs(900);
        }
        assert_near_miss_fails(&scenario, bug.into(), |event| remove_precondition(bug, event));
    }
}

#[test]
fn reversed_outcome_fails_unless_its_own_marker_was_skipped() {
    let scenario = parse_valid(SKIPPED_COMMIT);
    let bug = KnownKafkaBug::SkippedMarker;
    assert_near_miss_fails(&scenario, bug.into(), |event| remove_precondition(bug, event));
}

#[test]
fn stuck_consumer_fails_unless_the_open_transaction_blocks_it() {
    let blocked = SKIPPED_COMMIT.replace("\"next\", partition = 1", "\"next\", partition = 0");
    assert!(failed_checks(&run(&parse_valid(&blocked))).is_empty());
    let unrelated =
        blocked.replace("read_committed", "read_uncommitted").replace("earliest", "none");
    assert!(failed_checks(&run(&parse_valid(&unrelated))).contains(&"recovery-completes"));
}

#[test]
fn duplicate_after_a_truncation_fails_unless_a_snapshot_follows_its_batch() {
    let scenario = parse_valid(include_str!("../../data/verdicts/truncated-snapshot.toml"));
    assert_near_miss_fails(&scenario, KnownKafkaBug::ForgottenBatches.into(), |event| {
        !matches!(event.fact, Fact::Log(LogFact::SegmentRolled { .. }))
    });
}

#[test]
fn commit_that_is_sent_after_the_handover_fails() {
    let bug = KnownKafkaBug::CommitAfterHandover;
    assert_near_miss_fails(&unexpecting(bug.scenario_name()), bug.into(), |event| {
        if let Fact::Group(GroupFact::OffsetCommitted { decided, .. }) = event.fact {
            event.trail.origin = decided;
        }
        true
    });
}

#[test]
fn stale_commit_fails_unless_its_partition_was_taken_during_the_heartbeat() {
    let bug = KnownKafkaBug::RetriedHeartbeat;
    let scenario = unexpecting(bug.scenario_name());
    let outcome = run(&scenario);
    assert!(failed_checks(&outcome).is_empty(), "{}", outcome.verdict);
    let after =
        violations_after(checks_for(&scenario), &outcome, |event| remove_precondition(bug, event));
    assert!(after.iter().any(|it| it.check == "no-stale-commit" && it.excuse.is_none()));
}

#[test]
fn eligible_broker_may_lack_records_only_if_its_replica_was_removed() {
    let scenario = unexpecting("excused/readded-replica");
    assert_near_miss_fails(&scenario, KnownKafkaBug::RemovedEligibleReplica.into(), |event| {
        if let Fact::Controller(ControllerFact::PartitionChanged { now, .. }) = &mut event.fact {
            Arc::make_mut(now).replicas = (1..=3).map(tribunal::ids::BrokerId).collect();
        }
        true
    });
}

#[test]
fn election_of_a_readded_replica_fails() {
    let scenario = unexpecting("excused/readded-replica")
        .with_fault("at = '14s', shutdown = 'b1', restart-after = '9s'")
        .expect("the fault is valid");
    assert!(failed_checks(&run(&scenario)).contains(&"leader-completeness"));
}

/// Returns a scenario with a topic on b1 and b2, a producer and the given faults.
fn two_replicas(topic_config: &str, producer_config: &str, faults: &str) -> Scenario {
    parse_valid(&format!(
        r#"name = "near-miss"
        profile = "fast"
        duration = "30s"
        cluster = {{ brokers = 3 }}
        topics = [{{ name = "orders", assignment = [[1, 2]], config = {{ {topic_config} }} }}]
        producers = [{{ id = "shop", topic = "orders", config = {{ {producer_config} }}, load = {{ until = "9s", rate = 10 }} }}]
        faults = [{faults}]"#
    ))
}

const UNCLEAN_FAULTS: &str = r#"{ at = "2s", crash = "b2", restart-after = "5s" }, { at = "5s", crash = "b1", restart-after = "6s" }"#;

#[test]
fn unclean_election_fails_unless_its_own_topic_allows_it() {
    let scenario = two_replicas(r#""unclean.leader.election.enable" = true"#, "", UNCLEAN_FAULTS);
    assert_near_miss_fails(&scenario, ExcuseReason::UncleanElection, |event| {
        if let Fact::Controller(ControllerFact::TopicCreated { topic }) = &mut event.fact {
            Arc::make_mut(topic).config.clear();
        }
        true
    });
}

#[test]
fn unclean_election_does_not_excuse_a_later_loss() {
    let faults =
        format!(r#"{UNCLEAN_FAULTS}, {{ at = "20s", crash = "b2", restart-after = "3s" }}"#);
    // b1 rejoins the ISR without the records that were written after the unclean election, and is
    // then elected cleanly.
    assert_near_miss_fails(
        &two_replicas(r#""unclean.leader.election.enable" = true"#, "", &faults),
        ExcuseReason::UncleanElection,
        |event| !(event.at.0 > 10_000_000 && event.fact.name() == "RecordsReplicated"),
    );
}

#[test]
fn setting_without_an_unclean_election_excuses_nothing() {
    let text = text_of("loss-control").replace(
        r#""min.insync.replicas" = 2"#,
        r#""min.insync.replicas" = 2, "unclean.leader.election.enable" = true"#,
    );
    assert!(failed_checks(&run(&parse_valid(&text))).contains(&"acks-all-durable"));
}

#[test]
pub(super) fn loss_after_power_failures_needs_unclean_shutdowns() {
    let scenario =
        two_replicas("", "", r#"{ at = "3s", power-off = ["b1", "b2"], restart-after = "3s" }"#);
    assert_near_miss_fails(&scenario, ExcuseReason::UncleanShutdowns, |event| {
        event.fact.name() != "UncleanShutdownFound"
    });
}

#[test]
pub(super) fn loss_fails_unless_min_insync_replicas_disks_were_lost() {
    let mut scenario = two_replicas(
        r#""min.insync.replicas" = 2"#,
        "",
        r#"{ at = "3s", replace-disk = ["b1", "b2"], restart-after = "3s" }"#,
    );
    scenario = scenario
        .with_settings(&[("elr".to_owned(), "off".to_owned())])
        .expect("the variant exists");
    assert_near_miss_fails(&scenario, ExcuseReason::LostDisks, |event| {
        let is_disk_loss = matches!(
            event.fact,
            Fact::World(WorldFact::DiskReplaced { .. } | WorldFact::ProcessCrashed { .. })
        );
        !(is_disk_loss && event.process.to_string() == "b1")
    });
}

#[test]
pub(super) fn lost_metadata_fails_unless_the_scenario_can_destroy_half_of_the_voters() {
    let text = "name = 'voters'\nprofile = 'fast'\nduration = '8s'
cluster = { brokers = 1, controllers = 3, kafka = '3.7' }\ntopics = [{ name = 'orders' }]";
    let loss =
        |voter| format!("{{ at = '2s', replace-disk = 'k{voter}', restart-after = '100ms' }}");
    let fault = format!("faults = [{}]", [1, 2, 3].map(loss).join(", "));
    let outcome = run(&parse_valid(&format!("{text}\n{fault}")));
    let excused = outcome.verdict.excused();
    let (_, lost) = excused
        .iter()
        .find(|(reason, _)| *reason == ExcuseReason::LostVoterDisks)
        .expect("the loss is excused");
    let after = violations_after(checks_for(&parse_valid(text)), &outcome, |_| true);
    let check = lost.first().expect("a record was lost").check;
    assert!(after.iter().any(|found| found.check == check && found.excuse.is_none()));
}

#[test]
fn duplicate_fails_unless_that_record_was_resent() {
    let lost_responses =
        r#"{ at = "3s", loss = { from = "b1", to = "shop", percent = 100 }, heal-after = "4s" }"#;
    assert_near_miss_fails(
        &two_replicas("", r#""enable.idempotence" = false"#, lost_responses),
        ExcuseReason::Retry,
        |event| {
            if let Fact::Client(ClientFact::SendRetried { first, .. }) = &mut event.fact {
                first.0 = 1;
            }
            true
        },
    );
}

#[test]
fn stall_fails_unless_a_fault_still_affects_it() {
    let slow_follower =
        r#"{ at = "3s", delay = { from = "b2", to = "b1", by = "60s" }, heal = "never" }"#;
    assert_near_miss_fails(
        &two_replicas("", "", slow_follower),
        ExcuseReason::ActiveFault,
        |event| !matches!(event.fact, Fact::Fault(FaultFact::FaultStruck { .. })),
    );
}

#[test]
fn stale_offset_fails_unless_the_loss_of_the_commit_is_excused() {
    assert_near_miss_fails(
        &unexpecting("c11-coordinator-forgot"),
        ExcuseReason::LostState,
        |event| event.fact.name() != "UncleanShutdownFound",
    );
}

#[test]
fn duplicate_in_new_epoch_fails_unless_a_batch_expired() {
    assert_near_miss_fails(
        &unexpecting("excused/new-producer-epoch"),
        ExcuseReason::NewProducerEpoch,
        |event| !matches!(event.fact, Fact::Client(ClientFact::SendUnknown { .. })),
    );
}

#[test]
fn duplicate_fails_while_the_first_copy_is_retained() {
    let mut appended = None;
    assert_near_miss_fails(
        &unexpecting("excused/removed-producer-state"),
        ExcuseReason::RemovedProducerState,
        |event| {
            match &event.fact {
                Fact::Log(LogFact::RecordsAppended { .. }) if event.process.to_string() == "b1" => {
                    appended = Some(event.fact.clone());
                }
                Fact::Log(LogFact::LogStartAdvanced { .. })
                    if event.process.to_string() == "b1" =>
                {
                    return false;
                }
                // b2 stores the first copy instead of skipping it.
                Fact::Log(LogFact::LogStartAdvanced { .. }) => {
                    return appended.take().map(|fact| event.fact = fact).is_some();
                }
                _ => {}
            }
            true
        },
    );
}

#[test]
pub(super) fn reordering_fails_unless_the_record_was_queued_for_the_deleted_topic() {
    let mut original = None;
    assert_near_miss_fails(
        &unexpecting("excused/recreated-topic"),
        ExcuseReason::RecreatedTopic,
        |event| {
            match &event.fact {
                Fact::Client(ClientFact::SendInvoked { send, acks, record, .. }) if send.0 == 2 => {
                    original = Some((*acks, Arc::clone(record)));
                }
                Fact::Client(ClientFact::SendMoved { to, send, .. }) => {
                    let (acks, record) = original.clone().expect("the record was sent");
                    event.fact = Fact::Client(ClientFact::SendInvoked {
                        partition: *to,
                        send: *send,
                        acks,
                        record,
                    });
                }
                Fact::Client(ClientFact::SendRetried { .. }) => return false,
                _ => {}
            }
            true
        },
    );
}

#[test]
fn reprocessing_fails_unless_the_older_commit_was_retransmitted() {
    assert_near_miss_fails(
        &unexpecting("excused/late-commit"),
        ExcuseReason::LateCommit,
        |event| !matches!(event.fact, Fact::Network(NetworkFact::MessageHeld { .. })),
    );
}

#[test]
pub(super) fn second_share_reset_fails_without_a_new_leader() {
    assert_near_miss_fails(
        &unexpecting("excused/repeated-offset-reset"),
        ExcuseReason::RepeatedReset,
        |event| {
            if let Fact::Share(ShareFact::SharePartitionLoaded { group, partition, start, .. }) =
                &event.fact
                && *start > Offset::ZERO
            {
                event.fact = Fact::Share(ShareFact::ShareStartOffsetAdvanced {
                    group: group.clone(),
                    partition: *partition,
                    offset: *start,
                    is_log_start: false,
                });
                event.process = tribunal::ids::ProcessId::Broker(tribunal::ids::BrokerId(1));
            }
            true
        },
    );
}

/// Makes each request arrive as soon as it is sent.
fn without_delay(event: &mut Event) -> bool {
    if let Fact::Log(LogFact::RecordsAppended { .. }) = event.fact {
        event.trail.origin = event.step;
    }
    true
}

#[test]
pub(super) fn reordering_without_a_retry_fails_unless_its_request_was_delayed() {
    let mut scenario = parse_valid(&text_of("storm"));
    scenario.seed = 0x13a9;
    assert_near_miss_fails(&scenario, ExcuseReason::DelayedRequest, without_delay);
}

#[test]
pub(super) fn record_in_the_next_transaction_fails_unless_its_request_was_delayed() {
    for rules in ["kip-98", "verification"] {
        let scenario = parse_valid(&text_of("t2-late-write"))
            .with_settings(&[("transactions".to_owned(), rules.to_owned())])
            .expect("the variant exists");
        assert_near_miss_fails(&scenario, ExcuseReason::SharedEpoch, without_delay);
    }
}

#[test]
fn lower_end_offset_fails_unless_its_own_request_went_to_a_former_leader() {
    let mut scenario = parse_valid(&text_of("readers"));
    scenario.seed = 31_000_044;
    let outcome = run(&scenario);
    assert!(failed_checks(&outcome).is_empty(), "{}", outcome.verdict);
    let after = violations_after(checks_for(&scenario), &outcome, |event| {
        if let Fact::Network(NetworkFact::MessageSent { to, message }) = &mut event.fact
            && message.api == ApiKey::ListOffsets
            && !message.is_response
        {
            *to = tribunal::ids::ProcessId::Broker(tribunal::ids::BrokerId(1));
        }
        true
    });
    assert!(after.iter().any(|it| it.check == "latest-offset" && it.excuse.is_none()));
}

#[test]
fn new_partition_may_lack_an_owner_only_if_the_group_leader_restarted() {
    let scenario = parse_valid(
        "name = 'restart'
        cluster = { brokers = 3 }
        profile = 'fast'
        duration = '30s'
        topics = [{ name = 't' }]
        consumers = [{ id = 'c', group = 'g', instance = 'one', topics = ['t'], config = { 'metadata.max.age.ms' = 1000 } }]
        faults = [{ at = '5s', crash = 'c', restart-after = '1s' }]
        admin = [{ at = '5.2s', do = 'create-partitions t 2' }]");
    let reason = ExcuseReason::RestartedGroupLeader;
    // The partition is not new.
    assert_near_miss_fails(&scenario, reason, |event| {
        !matches!(event.fact, Fact::Controller(ControllerFact::PartitionsAdded { .. }))
    });
    // The assignment did not come from the member that restarted.
    assert_near_miss_fails(&scenario, reason, |event| {
        if let Fact::Group(GroupFact::AssignmentDecided { .. }) = event.fact {
            event.trail.origin = event.step;
        }
        true
    });
}

#[test]
fn rejected_retry_is_stored_twice_only_in_a_new_epoch() {
    let bug = KnownKafkaBug::StoredTwice;
    assert_near_miss_fails(
        &unexpecting(bug.scenario_name()),
        bug.into(),
        |event| !matches!(event.fact, Fact::Client(ClientFact::ProducerIdSet { epoch, .. }) if epoch.0 > 0),
    );
}

#[test]
fn transactional_producer_must_start_at_sequence_zero_in_version_2() {
    let scenario = unexpecting(KnownKafkaBug::AnyFirstSequence.scenario_name());
    let mut producer = None;
    // The network event after a batch now gives the batch's producer a transactional ID.
    assert_near_miss_fails(&scenario, KnownKafkaBug::AnyFirstSequence.into(), |event| {
        match &event.fact {
            Fact::Log(LogFact::RecordsAppended { batch, .. }) => {
                producer = batch.producer.map(|it| ProducerIdentity { id: it.id, epoch: it.epoch });
            }
            Fact::Network(_) => {
                if let Some(producer) = producer.take() {
                    let now = Arc::new(TransactionFacts {
                        producer,
                        state: TransactionState::Empty,
                        partitions: Vec::new(),
                        timeout: Duration::from_secs(60),
                        started: None,
                    });
                    event.fact = TransactionFact::TransactionChanged {
                        id: Arc::new("shop".to_owned()),
                        now,
                    }
                    .into();
                }
            }
            _ => {}
        }
        true
    });
}

#[test]
fn proposal_is_stale_unless_the_new_incarnation_sent_its_fetch() {
    let scenario = parse_valid(include_str!("../../data/verdicts/early-fetch.toml"));
    let outcome = run(&scenario);
    let is_stale = |fetched_before_restart: bool| {
        let violations = violations_after(checks_for(&scenario), &outcome, |event| {
            if fetched_before_restart && event.fact.name() == "IsrProposed" {
                event.trail.origin = tribunal::Step(1);
            }
            true
        });
        violations.iter().any(|it| it.check == "fenced-not-in-isr" && it.kind.0 == "stale-proposal")
    };
    assert!(!is_stale(false));
    assert!(is_stale(true));
}
