//! Tests the checks for the metadata quorum, eligible leader replicas and disks. Each check is
//! tested with an event history that violates it and with a similar history that is valid.

use std::sync::Arc;

use super::testing::{
    Cluster, NO_VIOLATIONS, ORDERS, PRODUCER, b, find_result, k, segment, set, voter,
};
use tribunal::check::loss::Explanation;
use tribunal::check::{Guarantees, KnownKafkaBug, Status};
use tribunal::config::{Switch, Variants};
use tribunal::error::ErrorCode;
use tribunal::event::{
    Acks, ClientFact, ControllerFact, CrashKind, DiskFault, LogFact, PartitionFacts, QuorumRole,
    RaftFact, TruncationReason, VoterSetFacts, WorldFact,
};
use tribunal::files::{FileName, FilePath};
use tribunal::ids::{
    BrokerId, Digest, Incarnation, LeaderEpoch, Offset, PartitionEpoch, ProcessId, TopicPartition,
    VoterKey,
};
use tribunal::time::Duration;

const METADATA: TopicPartition = TopicPartition::METADATA;

fn violated_under(cluster: &Cluster, guarantees: Guarantees) -> Vec<&'static str> {
    let results = cluster.evaluate(guarantees);
    results
        .iter()
        .filter(|result| result.status == Status::Violated)
        .map(|result| result.name)
        .collect()
}

fn with_variants(change: impl FnOnce(&mut Variants)) -> Guarantees {
    let mut guarantees = Guarantees::default();
    change(&mut guarantees.variants);
    guarantees
}

/// Makes the controller commit the given ISR and eligible leader replicas.
fn change_candidates(cluster: &mut Cluster, leader: Option<u16>, isr: &[u16], elr: &[u16]) {
    cluster.partition_epoch += 1;
    cluster.isr = isr.to_vec();
    let now = PartitionFacts {
        leader: leader.map(BrokerId),
        epoch: cluster.epoch,
        partition_epoch: PartitionEpoch(cluster.partition_epoch),
        isr: set(isr),
        elr: set(elr),
        ..PartitionFacts::new(vec![BrokerId(1), BrokerId(2), BrokerId(3)])
    };
    cluster.push(k(1), ControllerFact::PartitionChanged { partition: ORDERS, now: Arc::new(now) });
}

fn quorum_state() -> FilePath {
    FilePath::root(FileName::QuorumState)
}

/// Reproduces museum exhibit K5. Controllers k1 and k2 commit some records that k3 lacks. The
/// records are lost when k1 restarts with an empty disk and votes for k3.
fn wipe_voter_and_elect_lagging() -> Cluster {
    wipe_voters_and_elect_lagging(&[])
}

/// Replaces the disks of k1 and of the `others`, and elects k3, which lacks a committed record.
fn wipe_voters_and_elect_lagging(others: &[u16]) -> Cluster {
    let mut cluster = Cluster::new();
    let epoch = LeaderEpoch(1);
    for number in 1..=2 {
        let batch = Cluster::batch(3, epoch, &[Digest(77)]);
        cluster.push(k(number), LogFact::RecordsAppended { partition: METADATA, batch });
    }
    cluster.push(k(1), RaftFact::MetadataCommitted { end: Offset(4), epoch });
    cluster.push(
        k(1),
        WorldFact::ProcessCrashed { incarnation: Incarnation(1), kind: CrashKind::DiskReplaced },
    );
    for voter in others.iter().chain(&[1]) {
        cluster.push(k(*voter), WorldFact::DiskReplaced { bytes: 400 });
    }
    cluster.push(k(1), WorldFact::ProcessStarted { incarnation: Incarnation(2) });
    let candidate = VoterKey { voter: k(3), directory: None };
    cluster.push(k(1), RaftFact::VoteCast { epoch: LeaderEpoch(2), candidate });
    cluster.lead_quorum(3, LeaderEpoch(2));
    cluster
}

#[test]
fn detects_quorum_leader_missing_committed_records() {
    let mut cluster = wipe_voter_and_elect_lagging();
    assert_eq!(cluster.violated(), ["leader-completeness"]);
    let other = Cluster::batch(3, LeaderEpoch(2), &[Digest(88)]);
    cluster.push(
        k(3),
        LogFact::EpochStarted { partition: METADATA, epoch: LeaderEpoch(2), start: Offset(3) },
    );
    cluster.push(k(3), LogFact::RecordsAppended { partition: METADATA, batch: other });
    let truncation = LogFact::LogTruncated {
        partition: METADATA,
        from: Offset(4),
        to: Offset(3),
        why: TruncationReason::DivergingEpoch,
    };
    cluster.push(k(2), truncation);
    let batch = Cluster::batch(3, LeaderEpoch(2), &[Digest(88)]);
    cluster.push(
        k(2),
        LogFact::EpochStarted { partition: METADATA, epoch: LeaderEpoch(2), start: Offset(3) },
    );
    cluster.push(k(2), LogFact::RecordsAppended { partition: METADATA, batch });
    cluster.push(k(3), RaftFact::MetadataCommitted { end: Offset(4), epoch: LeaderEpoch(2) });
    assert_eq!(cluster.violated(), ["committed-kept", "leader-completeness"]);
    let results =
        cluster.evaluate(Guarantees { unclean_leader_election: true, ..Guarantees::default() });
    assert_eq!(
        find_result(&results, "committed-kept").status,
        Status::Violated,
        "unclean election does not excuse metadata loss"
    );
    let verdict =
        Explanation::from_events(&cluster.events, find_result(&results, "committed-kept"), None);
    assert!(verdict.lines().len() <= Explanation::LINES_MAX);
    let text = verdict.to_string();
    for phrase in [
        "k1 and k2 had the record",
        "k1 lost its disk",
        "voter-uuid=on",
        "the last quorum leader was k3",
    ] {
        assert!(text.contains(phrase), "{phrase:?} is not in\n{text}");
    }
}

/// Unlike a voter, a broker may fetch metadata records that are never committed and later truncate
/// them. Committed records are never truncated.
#[test]
fn only_uncommitted_metadata_may_be_truncated() {
    let mut cluster = Cluster::new();
    let batch = Cluster::batch(3, LeaderEpoch(1), &[Digest(77)]);
    cluster.push(k(2), LogFact::RecordsAppended { partition: METADATA, batch });
    let truncation = |from, to| LogFact::LogTruncated {
        partition: METADATA,
        from: Offset(from),
        to: Offset(to),
        why: TruncationReason::DivergingEpoch,
    };
    cluster.push(k(2), truncation(4, 3));
    assert_eq!(cluster.violated(), NO_VIOLATIONS);
    cluster.push(k(2), truncation(3, 2));
    assert_eq!(cluster.violated(), ["committed-kept"]);
}

/// The leader of epoch 2 lacks a record of epoch 1, which k1 commits when it leads again.
#[test]
fn observer_may_truncate_for_a_superseded_leader() {
    let cases = [(b(1), Some(3), true), (b(1), None, false), (k(2), Some(3), false)];
    let cases = cases.into_iter().flat_map(|case| [(case, false), (case, true)]);
    for ((node, superseded, is_allowed), has_caught_up) in cases {
        let mut cluster = Cluster::new();
        cluster.append_metadata(&[1, 2], 3);
        let copies = cluster.events.iter().filter(|event| event.process == k(1));
        let copies = Vec::from_iter(copies.map(|event| event.fact.clone()));
        for fact in copies.into_iter().filter(|fact| fact.name() == "RecordsAppended") {
            cluster.push(b(1), fact);
        }
        superseded.into_iter().for_each(|number| cluster.lead_quorum(number, LeaderEpoch(2)));
        cluster.lead_quorum(1, LeaderEpoch(3));
        cluster.push(k(1), RaftFact::MetadataCommitted { end: Offset(4), epoch: LeaderEpoch(3) });
        let (from, to, why) = (Offset(4), Offset(3), TruncationReason::DivergingEpoch);
        if has_caught_up {
            cluster.push(k(3), LogFact::LogTruncated { partition: METADATA, from: to, to, why });
            cluster.append_metadata(&[3], 3);
        }
        cluster.push(node, LogFact::LogTruncated { partition: METADATA, from, to, why });
        assert_eq!(cluster.violated().contains(&"committed-kept"), !is_allowed);
    }
}

#[test]
fn installing_snapshot_is_not_truncation() {
    let mut cluster = Cluster::new();
    let reason = TruncationReason::BehindLogStart;
    cluster.push(
        k(3),
        LogFact::LogTruncated { partition: METADATA, from: Offset(3), to: Offset(0), why: reason },
    );
    cluster.push(
        k(3),
        LogFact::LogStartAdvanced { partition: METADATA, old: Offset(0), new: Offset(3) },
    );
    cluster.push(
        k(3),
        RaftFact::SnapshotInstalled { end: Offset(3), epoch: LeaderEpoch(1), from: k(1) },
    );
    for number in [1, 3] {
        let batch = Cluster::batch(3, LeaderEpoch(1), &[Digest(77)]);
        cluster.push(k(number), LogFact::RecordsAppended { partition: METADATA, batch });
    }
    cluster.push(k(1), RaftFact::MetadataCommitted { end: Offset(4), epoch: LeaderEpoch(1) });
    cluster.lead_quorum(3, LeaderEpoch(2));
    assert_eq!(cluster.violated(), NO_VIOLATIONS);
}

#[test]
fn voter_may_vote_again_after_disk_replacement_only_with_directory_ids() {
    let mut cluster = Cluster::new();
    let epoch = LeaderEpoch(5);
    cluster.push(k(3), RaftFact::VoteCast { epoch, candidate: voter(1, 1) });
    cluster.push(k(3), RaftFact::VoteCast { epoch, candidate: voter(1, 1) });
    cluster.push(k(3), WorldFact::DiskReplaced { bytes: 0 });
    cluster.push(k(3), RaftFact::VoteCast { epoch, candidate: voter(2, 1) });
    assert_eq!(cluster.violated(), NO_VIOLATIONS);
    let by_id = with_variants(|variants| variants.voter_uuid = Switch::Off);
    assert_eq!(violated_under(&cluster, by_id), ["single-vote-per-epoch"]);
}

#[test]
fn voter_may_forget_its_vote_in_crash_only_after_faulty_fsync() {
    let mut cluster = Cluster::new();
    cluster.push(k(3), RaftFact::VoteCast { epoch: LeaderEpoch(5), candidate: voter(1, 1) });
    let mut healthy_disk = cluster.clone();
    cluster.push(
        k(3),
        WorldFact::DiskFaulted { file: quorum_state().temporary(), fault: DiskFault::SyncLied },
    );
    for cluster in [&mut cluster, &mut healthy_disk] {
        cluster.push(
            k(3),
            WorldFact::ProcessCrashed { incarnation: Incarnation(1), kind: CrashKind::Power },
        );
        cluster.push(k(3), WorldFact::ProcessStarted { incarnation: Incarnation(2) });
        cluster.push(
            k(3),
            RaftFact::QuorumRoleChanged {
                role: QuorumRole::Unattached,
                epoch: LeaderEpoch(4),
                leader: None,
            },
        );
        cluster.push(k(3), RaftFact::VoteCast { epoch: LeaderEpoch(5), candidate: voter(2, 1) });
    }
    assert_eq!(cluster.violated(), NO_VIOLATIONS);
    assert_eq!(healthy_disk.violated(), ["epochs-monotone", "single-vote-per-epoch"]);
}

#[test]
fn voters_must_change_one_at_a_time() {
    let mut cluster = Cluster::new();
    cluster.add_voter();
    cluster.append_metadata(&[1, 2], 4);
    let three = vec![voter(1, 1), voter(2, 1), voter(4, 1)];
    let mut both = cluster.clone();
    cluster.change_voters(1, 4, LeaderEpoch(1), three.clone());
    cluster.push(k(1), RaftFact::MetadataCommitted { end: Offset(5), epoch: LeaderEpoch(1) });
    assert_eq!(cluster.violated(), NO_VIOLATIONS);
    both.change_voters(1, 4, LeaderEpoch(1), vec![voter(1, 1), voter(4, 1)]);
    both.push(k(1), RaftFact::MetadataCommitted { end: Offset(5), epoch: LeaderEpoch(1) });
    assert_eq!(both.violated(), ["one-voter-change", "quorum-commits"]);
}

#[test]
fn partition_state_must_not_change_within_partition_epoch() {
    let mut cluster = Cluster::new();
    cluster.produce(2, Acks::All);
    cluster.crash(3);
    let events = cluster.events.clone();
    for event in events.iter().filter(|event| event.process == k(1)) {
        if let tribunal::event::Fact::Controller(fact) = &event.fact {
            cluster.push(k(2), fact.clone());
        }
    }
    cluster.restart_and_rejoin(3);
    assert_eq!(cluster.violated(), NO_VIOLATIONS);
    let conflicting = PartitionFacts {
        partition_epoch: PartitionEpoch(1),
        isr: set(&[2]),
        ..PartitionFacts::new(vec![BrokerId(1), BrokerId(2), BrokerId(3)])
    };
    cluster.push(
        k(2),
        ControllerFact::PartitionChanged { partition: ORDERS, now: Arc::new(conflicting) },
    );
    assert_eq!(cluster.violated(), ["epochs-monotone"]);
}

/// Reproduces museum exhibit R9, in which a leader's request to expand the ISR refers to an earlier
/// incarnation of the added broker.
#[test]
fn isr_proposal_with_old_broker_epoch_is_stale() {
    let mut cluster = Cluster::new();
    cluster.produce(2, Acks::All);
    cluster.crash(3);
    cluster.restart(3);
    cluster.recover(3, cluster.end(3));
    cluster.register(3, cluster.broker_epoch(3).0);
    cluster.follow(3);
    let mut stale = cluster.clone();
    cluster.propose(3);
    stale.propose(3);
    stale.restart(3);
    stale.register(3, stale.broker_epoch(3).0);
    for cluster in [&mut cluster, &mut stale] {
        cluster.isr = vec![1, 2, 3];
        cluster.change_isr();
    }
    assert_eq!(cluster.violated(), NO_VIOLATIONS);
    assert_eq!(stale.violated(), ["fenced-not-in-isr"]);
}

#[test]
fn fenced_broker_may_remain_last_isr_member_only_if_elr_is_disabled() {
    let mut cluster = Cluster::new();
    cluster.crash(2);
    cluster.crash(3);
    cluster.push(
        b(1),
        WorldFact::ProcessCrashed { incarnation: Incarnation(1), kind: CrashKind::Process },
    );
    change_candidates(&mut cluster, None, &[1], &[]);
    cluster.push(
        k(1),
        ControllerFact::BrokerFenced { broker: BrokerId(1), epoch: cluster.broker_epoch(1) },
    );
    cluster.poll();
    assert_eq!(
        violated_under(&cluster, with_variants(|variants| variants.elr = Switch::Off)),
        NO_VIOLATIONS
    );
    assert_eq!(cluster.violated(), ["fenced-not-in-isr"]);
}

#[test]
fn elr_member_must_have_committed_records() {
    let mut cluster = Cluster::new();
    cluster.produce(3, Acks::All);
    change_candidates(&mut cluster, Some(1), &[1], &[2]);
    cluster.adopt_isr();
    let mut truncation = cluster.clone();
    assert_eq!(cluster.violated(), NO_VIOLATIONS);
    truncation.truncate(2, 1, TruncationReason::DivergingEpoch);
    assert_eq!(truncation.violated(), ["committed-kept", "strong-isr"]);
    let digest = cluster.start_send(Acks::All).digest;
    let base = cluster.append(&[digest]);
    cluster.advance(base + 1);
    assert_eq!(cluster.violated(), ["strong-isr", "replication-quorum-superset"]);
}

#[test]
fn elr_member_that_lost_data_may_stay_in_elr_but_must_not_be_added_again() {
    let mut cluster = Cluster::new();
    cluster.produce(3, Acks::All);
    change_candidates(&mut cluster, Some(1), &[1], &[2]);
    cluster.adopt_isr();
    cluster.push(
        b(2),
        WorldFact::ProcessCrashed { incarnation: Incarnation(1), kind: CrashKind::Power },
    );
    cluster.push(b(2), WorldFact::DiskLost { file: segment(ORDERS), bytes: 100 });
    cluster.restart(2);
    cluster.recover(2, 1);
    assert_eq!(cluster.violated(), NO_VIOLATIONS);
    change_candidates(&mut cluster, Some(1), &[1], &[]);
    change_candidates(&mut cluster, Some(1), &[1], &[2]);
    assert_eq!(cluster.violated(), ["committed-kept", "strong-isr"]);
}

/// All three brokers shut down uncleanly, and the last known leader returns with an empty disk.
/// KIP-966 makes no guarantee in this case.
#[test]
fn after_all_elr_members_fail_only_previously_written_records_may_be_lost() {
    let mut cluster = Cluster::new();
    cluster.produce(3, Acks::All);
    for broker in 1..=3 {
        cluster.push(
            b(broker),
            WorldFact::ProcessCrashed { incarnation: Incarnation(1), kind: CrashKind::Process },
        );
        let epoch = cluster.broker_epoch(broker);
        cluster
            .push(k(1), ControllerFact::UncleanShutdownFound { broker: BrokerId(broker), epoch });
    }
    cluster.push(b(2), WorldFact::DiskReplaced { bytes: 300 });
    change_candidates(&mut cluster, None, &[], &[]);
    cluster.restart(2);
    cluster.log_mut(2).clear();
    cluster.isr = vec![2];
    cluster.elect(2);
    assert_eq!(cluster.violated(), NO_VIOLATIONS);
    let results = cluster.evaluate(Guarantees::default());
    for name in ["acks-all-durable", "committed-kept", "leader-completeness"] {
        let result = find_result(&results, name);
        assert_eq!((result.status, result.decides), (Status::NotPromised, false), "{result:?}");
    }
    cluster.produce(2, Acks::All);
    cluster.truncate(2, 1, TruncationReason::DivergingEpoch);
    assert_eq!(cluster.violated(), ["committed-kept"]);
}

#[test]
fn leader_isr_is_not_compared_with_controller_isr_of_older_partition_epoch() {
    let mut cluster = Cluster::new();
    cluster.isr = vec![1, 2];
    cluster.partition_epoch += 1;
    cluster.adopt_isr();
    assert_eq!(cluster.violated(), NO_VIOLATIONS);
    cluster.partition_epoch -= 1;
    cluster.adopt_isr();
    assert_eq!(cluster.violated(), ["replication-quorum-superset"]);
}

#[test]
fn isr_mismatch_is_known_kafka_bug_only_if_rejected_proposal_took_effect() {
    let result = |proposed: u16, is_rejected: bool, is_outdated: bool| {
        let mut cluster = Cluster::new();
        cluster.isr = vec![1];
        cluster.change_isr();
        cluster.propose(proposed);
        if is_rejected {
            let (leader, code) = (BrokerId(1), ErrorCode::IneligibleReplica);
            cluster.push(
                k(1),
                ControllerFact::AlterPartitionRefused { partition: ORDERS, leader, code },
            );
        }
        let code = ErrorCode::IneligibleReplica;
        cluster.push(
            ProcessId::Broker(BrokerId(1)),
            tribunal::event::ReplicaFact::IsrProposalRefused { partition: ORDERS, code },
        );
        cluster.adopt_isr();
        if is_outdated {
            cluster.change_isr();
        }
        cluster.isr = vec![1, 3];
        cluster.change_partition(Some(1));
        (
            cluster.violated(),
            find_result(&cluster.evaluate(Guarantees::default()), "replication-quorum-superset")
                .known,
        )
    };
    assert_eq!(result(3, true, false), (vec![], Some(KnownKafkaBug::LateIsrChange)));
    for other in [result(2, true, false), result(3, false, false), result(3, true, true)] {
        assert_eq!(other, (vec!["replication-quorum-superset"], None));
    }
}

#[test]
fn nothing_commits_below_min_isr() {
    let settle = |elr: &[u16]| {
        let mut cluster = Cluster::new();
        cluster.crash(2);
        cluster.crash(3);
        change_candidates(&mut cluster, Some(1), &[1], elr);
        let sent = cluster.start_send(Acks::Leader);
        let base = cluster.append(&[sent.digest]);
        cluster.acknowledge(sent, Acks::Leader, base);
        cluster.wait(Duration::from_secs(20));
        cluster.push(ProcessId::World, WorldFact::RunEnded { turns: 0 });
        cluster.violated()
    };
    assert_eq!(
        settle(&[2]),
        NO_VIOLATIONS,
        "b2 is eligible: the ISR is smaller than min.insync.replicas"
    );
    assert_eq!(settle(&[]), ["converges"]);
}

#[test]
fn unlimited_disk_loss_waives_durability_checks_but_not_index_check() {
    let mut cluster = wipe_voters_and_elect_lagging(&[2]);
    cluster.truncate(2, 0, TruncationReason::HighWatermark);
    let unbounded =
        Guarantees { copies_unbounded: true, voters_unbounded: true, ..Guarantees::default() };
    assert_eq!(
        violated_under(&wipe_voter_and_elect_lagging(), unbounded.clone()),
        ["leader-completeness"],
        "only one voter lost data"
    );
    assert_eq!(violated_under(&cluster, unbounded.clone()), NO_VIOLATIONS);
    let results = cluster.evaluate(unbounded.clone());
    assert_eq!(find_result(&results, "leader-completeness").status, Status::NotPromised);
    cluster.push(
        b(2),
        LogFact::EpochStarted { partition: ORDERS, epoch: LeaderEpoch(0), start: Offset(0) },
    );
    cluster.probe(2, 1, 0);
    assert_eq!(violated_under(&cluster, unbounded), ["index-matches-scan"]);
}

#[test]
fn measures_how_long_quorum_has_two_leaders_or_no_leader() {
    let mut cluster = Cluster::new();
    let before = cluster.counts();
    cluster.wait(Duration::from_millis(100));
    cluster.lead_quorum(2, LeaderEpoch(2));
    cluster.wait(Duration::from_millis(50));
    cluster.push(
        k(1),
        RaftFact::QuorumRoleChanged {
            role: QuorumRole::Resigned,
            epoch: LeaderEpoch(1),
            leader: None,
        },
    );
    cluster.push(
        k(2),
        WorldFact::ProcessCrashed { incarnation: Incarnation(1), kind: CrashKind::Process },
    );
    cluster.wait(Duration::from_millis(30));
    cluster.finish();
    let counts = cluster.counts();
    assert_eq!(
        counts.by_name("rival-leader-us"),
        Some(52_000),
        "expected 50 ms plus the time of the two events"
    );
    assert_eq!(counts.leaderless_us - before.leaderless_us, 31_000);
    assert_eq!(counts.quorum_elections, 2);
}

#[test]
fn counts_each_voter_set_change_once() {
    let mut cluster = Cluster::new();
    cluster.add_voter();
    let four = Arc::new(VoterSetFacts {
        offset: Offset(3),
        epoch: LeaderEpoch(1),
        voters: vec![voter(1, 1)],
    });
    cluster.push(k(2), RaftFact::VotersChanged { voters: four });
    assert_eq!(cluster.counts().voter_changes, 1);
}

#[test]
fn convergence_check_retries_are_bounded() {
    let quiet = Duration::from_millis(14_900);
    let change = |cluster: &mut Cluster, extra: u64| {
        let end = Offset(cluster.metadata_end.0 + extra);
        cluster.push(k(1), RaftFact::MetadataCommitted { end, epoch: LeaderEpoch(1) });
        end
    };
    let check_after = |cluster: &mut Cluster, after: u64| {
        cluster.wait(Duration::from_millis(after));
        cluster.push(PRODUCER, ClientFact::MetadataRefreshed { from: BrokerId(1), topics: 1 });
    };
    let mut late = Cluster::new();
    (3..9).for_each(|offset| late.append_metadata(&[1, 2, 3], offset));
    let mut unstable = late.clone();
    late.wait(quiet);
    let end = change(&mut late, 1);
    check_after(&mut late, 200);
    let mut in_time = late.clone();
    for broker in 1..=3 {
        in_time.push(b(broker), RaftFact::MetadataApplied { end });
    }
    check_after(&mut in_time, 1_100);
    assert_eq!(in_time.violated(), NO_VIOLATIONS);
    check_after(&mut late, 1_100);
    assert_eq!(late.violated(), ["converges"], "brokers must apply metadata within a second");

    unstable.wait(quiet);
    for extra in 1..=5 {
        change(&mut unstable, extra);
        check_after(&mut unstable, if extra == 1 { 200 } else { 1_100 });
        change(&mut unstable, extra + 1);
    }
    assert_eq!(unstable.violated(), ["converges"], "endlessly changing metadata does not converge");
}

/// A deposed controller that resumes after a pause reports its last decisions, which its successor
/// may have reversed since.
#[test]
fn deposed_controller_does_not_fence_broker_again() {
    let is_violated = |epoch_of_k1: u32| {
        let mut cluster = Cluster::new();
        cluster.push(k(2), RaftFact::MetadataCommitted { end: Offset(3), epoch: LeaderEpoch(7) });
        cluster.push(
            k(1),
            RaftFact::MetadataCommitted { end: Offset(3), epoch: LeaderEpoch(epoch_of_k1) },
        );
        cluster.push(
            k(1),
            ControllerFact::BrokerFenced { broker: BrokerId(2), epoch: cluster.broker_epoch(2) },
        );
        cluster.poll();
        cluster.violated().contains(&"fenced-not-in-isr")
    };
    assert_eq!([6, 8].map(is_violated), [false, true]);
}

#[test]
fn commit_needs_a_majority_and_a_record_of_the_current_epoch() {
    for (holders, epoch, reason) in [
        (&[1, 2][..], 1, None),
        (&[1], 1, Some("only 1 of 3 voters")),
        (&[1, 2], 2, Some("it was written in")),
    ] {
        let mut cluster = Cluster::new();
        cluster.append_metadata(holders, 3);
        cluster
            .push(k(1), RaftFact::MetadataCommitted { end: Offset(4), epoch: LeaderEpoch(epoch) });
        let results = cluster.evaluate(Guarantees::default());
        let result = find_result(&results, "quorum-commits");
        assert_eq!(result.status, reason.map_or(Status::Ok, |_| Status::Violated));
        assert!(reason.is_none_or(|it| result.detail.contains(it)), "{result:?}");
    }
}
