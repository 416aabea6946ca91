//! Defines one anomaly (a deliberately incorrect behavior) for each check, and lists any other
//! checks that the anomaly violates. Each anomaly must be reported by the check that it was written
//! for.

use std::sync::Arc;

use super::testing::{CONSUMER, Cluster, ORDERS, PRODUCER, SECOND_CONSUMER, b, k, segment, voter};
use tribunal::event::{
    Acks, CleaningReason, ClientFact, ControllerFact, CrashKind, LogFact, PositionReason,
    QuorumRole, RaftFact, ReplicaFact, RetentionReason, TruncationReason, WorldFact,
};
use tribunal::ids::{
    BrokerId, Digest, Incarnation, LeaderEpoch, Offset, ProcessId, TopicPartition,
};
use tribunal::time::Duration;

/// An anomaly to inject at the end of a valid history in which b1, b2 and b3 are up and in sync.
pub(super) struct Anomaly {
    /// The check that must detect the anomaly.
    pub(super) name: &'static str,
    /// The other checks that always detect the anomaly too.
    pub(super) also_violates: &'static [&'static str],
    pub(super) inject: fn(&mut Cluster),
}

pub(super) const ANOMALIES: &[Anomaly] = &[
    Anomaly {
        name: "acks-all-durable",
        also_violates: &["any-ack-durable"],
        inject: lose_only_replica,
    },
    Anomaly { name: "any-ack-durable", also_violates: &[], inject: lose_unreplicated_record },
    Anomaly { name: "committed-kept", also_violates: &[], inject: truncate_isr_member },
    Anomaly { name: "log-matching", also_violates: &[], inject: diverge_follower },
    Anomaly {
        name: "strong-isr",
        also_violates: &["weak-isr"],
        inject: advance_watermark_past_isr,
    },
    Anomaly { name: "weak-isr", also_violates: &[], inject: ignore_isr_member },
    Anomaly { name: "high-watermark-monotone", also_violates: &[], inject: regress_high_watermark },
    Anomaly { name: "offset-bounds", also_violates: &[], inject: set_watermark_past_log_end },
    Anomaly {
        name: "replication-quorum-superset",
        also_violates: &[],
        inject: expand_isr_without_proposal,
    },
    Anomaly { name: "ack-on-min-isr", also_violates: &[], inject: ack_below_min_isr },
    Anomaly { name: "single-leader-per-epoch", also_violates: &[], inject: elect_two_leaders },
    Anomaly { name: "leader-completeness", also_violates: &[], inject: elect_lagging_leader },
    Anomaly { name: "epoch-cache", also_violates: &[], inject: report_wrong_epoch_start },
    Anomaly { name: "epochs-monotone", also_violates: &[], inject: regress_quorum_epoch },
    Anomaly { name: "fenced-not-in-isr", also_violates: &[], inject: keep_fenced_broker_in_isr },
    Anomaly { name: "offset-order", also_violates: &[], inject: swap_two_sends },
    Anomaly { name: "no-duplicates", also_violates: &[], inject: store_twice },
    Anomaly { name: "no-foreign-values", also_violates: &[], inject: read_unsent_record },
    Anomaly { name: "poll-order", also_violates: &[], inject: reread_record },
    Anomaly {
        name: "no-poll-skip",
        also_violates: &["processed-at-least-once"],
        inject: skip_to_last_record,
    },
    Anomaly { name: "no-stale-commit", also_violates: &[], inject: commit_as_non_owner },
    Anomaly { name: "one-owner-per-partition", also_violates: &[], inject: assign_two_owners },
    Anomaly {
        name: "processed-at-least-once",
        also_violates: &[],
        inject: skip_unprocessed_after_crash,
    },
    Anomaly { name: "processed-at-most-once", also_violates: &[], inject: process_twice },
    Anomaly { name: "election-safety", also_violates: &[], inject: elect_two_quorum_leaders },
    Anomaly { name: "single-vote-per-epoch", also_violates: &[], inject: vote_twice },
    Anomaly { name: "one-voter-change", also_violates: &[], inject: change_two_voters_at_once },
    Anomaly { name: "metadata-log-matching", also_violates: &[], inject: diverge_metadata_log },
    Anomaly { name: "retention-contract", also_violates: &[], inject: delete_unexpired_segment },
    Anomaly { name: "compaction-contract", also_violates: &[], inject: drop_latest_value },
    Anomaly { name: "reader-up-to-date", also_violates: &[], inject: miss_tombstone },
    Anomaly { name: "recovery-prefix", also_violates: &[], inject: lose_synced_records },
    Anomaly { name: "index-matches-scan", also_violates: &[], inject: corrupt_index },
    Anomaly { name: "assertions-hold", also_violates: &[], inject: fail_an_assertion },
    Anomaly { name: "converges", also_violates: &[], inject: stall_follower },
];

fn follower_ids(cluster: &Cluster) -> (u16, u16) {
    let mut followers = [1, 2, 3].into_iter().filter(|broker| *broker != cluster.leader);
    (
        followers.next().expect("the partition has two followers"),
        followers.next().expect("the partition has two followers"),
    )
}

/// Retention deletes a segment whose records have not expired.
fn delete_unexpired_segment(cluster: &mut Cluster) {
    cluster.produce(1, Acks::All);
    cluster.expire(cluster.leader, 0, 1, RetentionReason::Time);
}

/// The cleaner removes the only record for a key.
fn drop_latest_value(cluster: &mut Cluster) {
    cluster.produce(1, Acks::All);
    cluster
        .drop_records(cluster.leader, &[(cluster.high_watermark - 1, CleaningReason::Superseded)]);
}

/// Consumer c1 reads a record. Before c1 polls again, a tombstone for the same key is written and
/// then removed.
fn miss_tombstone(cluster: &mut Cluster) {
    for _ in 0..64 {
        cluster.poll();
        cluster.produce(1, Acks::All);
        let mut newest_first = cluster.log(cluster.leader).iter().rev().map(|(_, digest)| *digest);
        let removed = newest_first.next().expect("the leader's log has a record");
        let before = newest_first.find(|digest| Cluster::key(*digest) == Cluster::key(removed));
        if !Cluster::is_tombstone(removed) || before.is_none_or(Cluster::is_tombstone) {
            continue;
        }
        cluster.produce(1, Acks::All);
        let last = cluster.log(cluster.leader).last().map(|(_, digest)| *digest);
        if last.is_some_and(|last| Cluster::key(last) != Cluster::key(removed)) {
            break;
        }
    }
    cluster.clean(cluster.leader);
    cluster.wait(Duration::from_millis(20));
    cluster.clean(cluster.leader);
    cluster.poll();
}

/// The leader is the only ISR member and loses power before it has synced an acknowledged record.
pub(super) fn lose_only_replica(cluster: &mut Cluster) {
    let (follower, other_follower) = follower_ids(cluster);
    cluster.crash(follower);
    cluster.crash(other_follower);
    cluster.produce(1, Acks::All);
    let (leader, end) = (cluster.leader, cluster.end(cluster.leader));
    cluster.push(
        b(leader),
        WorldFact::ProcessCrashed { incarnation: Incarnation(1), kind: CrashKind::Power },
    );
    let file = segment(ORDERS);
    cluster.push(b(leader), WorldFact::DiskLost { file, bytes: 100 });
    cluster.restart(leader);
    cluster.recover(leader, end - 1);
}

/// With acks=1, the leader crashes before any follower has fetched the record.
pub(super) fn lose_unreplicated_record(cluster: &mut Cluster) {
    let sent = cluster.start_send(Acks::Leader);
    let offset = cluster.append(&[sent.digest]);
    cluster.acknowledge(sent, Acks::Leader, offset);
    cluster.crash(cluster.leader);
}

/// During a leader change, an ISR member truncates committed records.
fn truncate_isr_member(cluster: &mut Cluster) {
    cluster.produce(2, Acks::Leader);
    let (follower, _) = follower_ids(cluster);
    cluster.push(
        b(cluster.leader),
        WorldFact::ProcessCrashed { incarnation: Incarnation(1), kind: CrashKind::Process },
    );
    cluster.truncate(follower, cluster.end(follower) - 1, TruncationReason::HighWatermark);
}

/// A follower writes a record that differs from the leader's record in the same epoch.
fn diverge_follower(cluster: &mut Cluster) {
    let (follower, _) = follower_ids(cluster);
    let sent = cluster.start_send(Acks::Leader);
    let base = cluster.append(&[sent.digest]);
    let batch = Cluster::batch(base, cluster.epoch, &[Digest(1)]);
    cluster.push(
        b(follower),
        LogFact::RecordsReplicated { partition: ORDERS, from: BrokerId(cluster.leader), batch },
    );
}

/// A leader uses its own log end offset as the high watermark.
fn advance_watermark_past_isr(cluster: &mut Cluster) {
    let sent = cluster.start_send(Acks::Leader);
    let base = cluster.append(&[sent.digest]);
    cluster.advance(base + 1);
}

/// A leader stops waiting for a follower that it still considers part of the ISR.
fn ignore_isr_member(cluster: &mut Cluster) {
    let (follower, _) = follower_ids(cluster);
    cluster.isr.retain(|broker| *broker != follower);
    cluster.change_partition(Some(cluster.leader));
    let sent = cluster.start_send(Acks::Leader);
    let base = cluster.append(&[sent.digest]);
    cluster.replicate_all();
    cluster.advance(base + 1);
}

/// The controller adds a fully caught-up replica to the ISR, although the leader never proposed the
/// change.
fn expand_isr_without_proposal(cluster: &mut Cluster) {
    let (follower, _) = follower_ids(cluster);
    let full_isr = cluster.isr.clone();
    cluster.isr.retain(|broker| *broker != follower);
    cluster.change_isr();
    cluster.isr = full_isr;
    cluster.change_partition(Some(cluster.leader));
}

/// A follower reports that a future leader epoch starts at an offset that is already in its log.
fn report_wrong_epoch_start(cluster: &mut Cluster) {
    cluster.produce(2, Acks::All);
    let (follower, _) = follower_ids(cluster);
    let (epoch, start) = (cluster.epoch.next(), Offset(cluster.end(follower) - 1));
    cluster.push(b(follower), LogFact::EpochStarted { partition: ORDERS, epoch, start });
}

fn regress_quorum_epoch(cluster: &mut Cluster) {
    let fact =
        |epoch| RaftFact::QuorumRoleChanged { role: QuorumRole::Unattached, epoch, leader: None };
    cluster.push(k(3), fact(LeaderEpoch(7)));
    cluster.push(k(3), fact(LeaderEpoch(6)));
}

/// A broker is fenced but stays in the ISR. The broker epoch that the controller fences may come
/// from the broker's first or second registration.
fn keep_fenced_broker_in_isr(cluster: &mut Cluster) {
    let (follower, _) = follower_ids(cluster);
    let (broker, epoch) = (BrokerId(follower), cluster.broker_epoch(follower));
    cluster.push(k(1), ControllerFact::BrokerFenced { broker, epoch });
    cluster.poll();
}

fn elect_two_quorum_leaders(cluster: &mut Cluster) {
    let epoch = LeaderEpoch(9);
    for number in 2..=3 {
        let leader = Some(k(number - 1));
        cluster.push(
            k(number),
            RaftFact::QuorumRoleChanged { role: QuorumRole::Follower, epoch, leader },
        );
    }
}

fn vote_twice(cluster: &mut Cluster) {
    let epoch = LeaderEpoch(9);
    cluster.push(k(3), RaftFact::VoteCast { epoch, candidate: voter(1, 1) });
    cluster.push(k(3), RaftFact::VoteCast { epoch, candidate: voter(2, 1) });
}

/// Controller k1 removes two voters in consecutive records without waiting for the first removal to
/// commit.
fn change_two_voters_at_once(cluster: &mut Cluster) {
    cluster.change_voters(1, 10, LeaderEpoch(1), vec![voter(1, 1), voter(2, 1)]);
    cluster.change_voters(1, 11, LeaderEpoch(1), vec![voter(1, 1)]);
}

/// A broker's metadata log differs from k1's log within the same epoch.
fn diverge_metadata_log(cluster: &mut Cluster) {
    let (partition, epoch) = (TopicPartition::METADATA, LeaderEpoch(1));
    cluster.push(b(1), LogFact::EpochStarted { partition, epoch, start: Offset(0) });
    let batch = Cluster::batch(0, epoch, &[Digest(1), Digest(2)]);
    cluster.push(b(1), LogFact::RecordsReplicated { partition, from: BrokerId(3001), batch });
}

fn corrupt_index(cluster: &mut Cluster) {
    cluster.probe(1, 4, 2);
}

fn regress_high_watermark(cluster: &mut Cluster) {
    cluster.produce(2, Acks::All);
    let lower = cluster.high_watermark - 1;
    cluster.advance(lower);
}

/// A follower adopts the leader's high watermark even though its own log ends earlier.
fn set_watermark_past_log_end(cluster: &mut Cluster) {
    let (follower, _) = follower_ids(cluster);
    let (old, new) = (Offset(cluster.high_watermark), Offset(cluster.end(follower) + 1));
    cluster.push(b(follower), ReplicaFact::HighWatermarkLearned { partition: ORDERS, old, new });
}

/// A leader acknowledges an acks=all request even though the ISR is below the minimum size.
fn ack_below_min_isr(cluster: &mut Cluster) {
    let (follower, other_follower) = follower_ids(cluster);
    cluster.crash(follower);
    cluster.crash(other_follower);
    let sent = cluster.start_send(Acks::All);
    let base = cluster.append(&[sent.digest]);
    cluster.advance(base + 1);
    let isr = super::testing::set(&cluster.isr);
    let (base, last) = (Offset(base), Offset(base));
    cluster.push(
        b(cluster.leader),
        ReplicaFact::ProduceCommitted { partition: ORDERS, base, last, isr, min_insync: 2 },
    );
    cluster.acknowledge(sent, Acks::All, base.0);
}

/// A second broker acts as leader in the current epoch.
fn elect_two_leaders(cluster: &mut Cluster) {
    let (follower, _) = follower_ids(cluster);
    let (epoch, end) = (cluster.epoch, Offset(cluster.end(follower)));
    let isr = super::testing::set(&cluster.isr);
    cluster.push(
        b(follower),
        ReplicaFact::BecameLeader { partition: ORDERS, epoch, end, high_watermark: Offset(0), isr },
    );
}

/// A lagging broker that has left the ISR becomes leader. Its log still contains every acknowledged
/// record.
fn elect_lagging_leader(cluster: &mut Cluster) {
    let (follower, _) = follower_ids(cluster);
    let end = Offset(cluster.end(follower));
    cluster.isr.retain(|broker| *broker != follower);
    cluster.change_isr();
    let sent = cluster.start_send(Acks::Leader);
    let base = cluster.append(&[sent.digest]);
    cluster.replicate_all();
    cluster.advance(base + 1);
    let (epoch, isr) = (cluster.epoch.next(), super::testing::set(&cluster.isr));
    cluster.push(
        b(follower),
        ReplicaFact::BecameLeader { partition: ORDERS, epoch, end, high_watermark: end, isr },
    );
}

fn swap_two_sends(cluster: &mut Cluster) {
    let (first, second) = (cluster.start_send(Acks::Leader), cluster.start_send(Acks::Leader));
    let base = cluster.append(&[second.digest, first.digest]);
    cluster.acknowledge(second, Acks::Leader, base);
    cluster.acknowledge(first, Acks::Leader, base + 1);
}

fn store_twice(cluster: &mut Cluster) {
    let sent = cluster.start_send(Acks::Leader);
    let base = cluster.append(&[sent.digest, sent.digest]);
    cluster.replicate_all();
    cluster.advance(base + 2);
}

fn read_unsent_record(cluster: &mut Cluster) {
    cluster.poll();
    let read = Cluster::read(cluster.high_watermark, cluster.epoch, Digest(1));
    cluster.push_poll(vec![read]);
}

fn reread_record(cluster: &mut Cluster) {
    cluster.produce(2, Acks::All);
    let sent =
        cluster.logs.first().and_then(|log| log.first()).copied().expect("two records were sent");
    let reason = PositionReason::Seek;
    cluster.push(
        CONSUMER,
        ClientFact::PositionSet { partition: ORDERS, offset: Offset(0), epoch: None, why: reason },
    );
    cluster.push_poll(vec![Cluster::read(0, sent.0, sent.1)]);
    cluster.push_poll(vec![Cluster::read(0, sent.0, sent.1)]);
}

fn skip_to_last_record(cluster: &mut Cluster) {
    cluster.poll();
    cluster.produce(3, Acks::All);
    let last = cluster.committed_from(cluster.high_watermark - 1);
    cluster.push_poll(last);
}

fn commit_as_non_owner(cluster: &mut Cluster) {
    cluster.commit(SECOND_CONSUMER, 1);
}

fn assign_two_owners(cluster: &mut Cluster) {
    cluster.join(SECOND_CONSUMER, 2);
    cluster.assign(SECOND_CONSUMER, 2);
}

/// Consumer c1 commits the records it polled, crashes before processing them, and resumes from the
/// committed offset.
fn skip_unprocessed_after_crash(cluster: &mut Cluster) {
    cluster.produce(2, Acks::All);
    cluster.poll();
    cluster.commit(CONSUMER, cluster.high_watermark);
    cluster.push(
        CONSUMER,
        WorldFact::ProcessCrashed { incarnation: Incarnation(1), kind: CrashKind::Process },
    );
    cluster.push(CONSUMER, WorldFact::ProcessStarted { incarnation: Incarnation(2) });
    cluster.set_position(CONSUMER, cluster.high_watermark, PositionReason::Committed);
}

fn process_twice(cluster: &mut Cluster) {
    cluster.produce(2, Acks::All);
    cluster.poll();
    cluster.process(&cluster.committed_from(0));
    cluster.process(&cluster.committed_from(cluster.high_watermark - 1));
}

/// A replica outside the ISR is missing synced records after a restart.
fn lose_synced_records(cluster: &mut Cluster) {
    cluster.produce(2, Acks::All);
    let (follower, _) = follower_ids(cluster);
    let end = cluster.end(follower);
    cluster.push(b(follower), LogFact::LogFlushed { partition: ORDERS, to: Offset(end) });
    cluster.crash(follower);
    cluster.push(b(follower), WorldFact::DiskLost { file: segment(ORDERS), bytes: 100 });
    cluster.restart(follower);
    cluster.recover(follower, end - 1);
}

fn fail_an_assertion(cluster: &mut Cluster) {
    cluster.push(
        b(1),
        WorldFact::AssertionFailed { message: Arc::new("offsets only grow".to_owned()) },
    );
}

/// A follower keeps lagging even though nothing prevents it from fetching.
fn stall_follower(cluster: &mut Cluster) {
    let sent = cluster.start_send(Acks::Leader);
    let base = cluster.append(&[sent.digest]);
    cluster.acknowledge(sent, Acks::Leader, base);
    cluster.wait(Duration::from_secs(20));
    cluster.push(PRODUCER, ClientFact::MetadataRefreshed { from: BrokerId(1), topics: 1 });
    cluster.push(ProcessId::World, WorldFact::RunEnded { turns: 0 });
}
