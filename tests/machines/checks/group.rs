//! Tests consumer group behavior that looks incorrect but is valid. Behavior that really is
//! incorrect is tested in the `anomalies` module.

use std::sync::Arc;

use super::testing::{CONSUMER, Cluster, ORDERS, SECOND_CONSUMER, b};
use super::testing_group::{g1, member};
use tribunal::event::{
    Acks, ApiKey, ClientFact, CrashKind, GroupFact, GroupState, LeaveReason, LogFact, MemberFacts,
    PositionReason, ReplicaFact, TruncationReason, WorldFact,
};
use tribunal::ids::{BrokerId, Incarnation, Offset, ProcessId, Step};
use tribunal::time::Duration;

fn cluster() -> Cluster {
    let mut cluster = Cluster::new();
    cluster.begin_group();
    cluster.produce(4, Acks::All);
    cluster.poll();
    cluster
}

/// Moves the partition from c1 to c2 correctly.
fn move_partition(cluster: &mut Cluster, from: u64, reason: PositionReason) {
    cluster.change_group(GroupState::PreparingRebalance, 1);
    cluster.revoke(CONSUMER, 1);
    cluster.join(SECOND_CONSUMER, 2);
    cluster.compute_assignment(SECOND_CONSUMER, 2);
    cluster.change_group(GroupState::Stable, 2);
    cluster.assign(SECOND_CONSUMER, 2);
    cluster.set_position(SECOND_CONSUMER, from, reason);
}

#[test]
fn revoked_partition_may_get_new_owner() {
    let mut cluster = cluster();
    cluster.process(&cluster.committed_from(0));
    move_partition(&mut cluster, 4, PositionReason::Committed);
    cluster.commit(SECOND_CONSUMER, 4);
    assert!(cluster.violated().is_empty(), "{:?}", cluster.violated());
}

#[test]
fn evicted_member_causes_no_ownership_conflict_but_must_not_commit() {
    let mut cluster = cluster();
    let reason = LeaveReason::SessionExpired;
    cluster
        .push(b(1), GroupFact::MemberLeft { group: g1(), member: member(CONSUMER), why: reason });
    cluster.join(SECOND_CONSUMER, 2);
    cluster.compute_assignment(SECOND_CONSUMER, 2);
    cluster.assign(SECOND_CONSUMER, 2);
    assert!(cluster.violated().is_empty(), "{:?}", cluster.violated());
    let before = Step(10);
    let mut late = cluster.clone();
    late.commit_accepted_at(CONSUMER, 2, before);
    assert!(
        late.violated().is_empty(),
        "the commit was accepted before the eviction: {:?}",
        late.violated()
    );
    cluster.commit(CONSUMER, 2);
    assert_eq!(cluster.violated(), ["no-stale-commit"]);
}

#[test]
fn outdated_assignment_causes_ownership_conflict_unless_member_was_evicted() {
    let mut cluster = cluster();
    cluster.revoke(CONSUMER, 1);
    cluster.compute_assignment(CONSUMER, 2);
    let mut both = cluster.clone();
    let reason = LeaveReason::SessionExpired;
    cluster
        .push(b(1), GroupFact::MemberLeft { group: g1(), member: member(CONSUMER), why: reason });
    for cluster in [&mut cluster, &mut both] {
        cluster.join(SECOND_CONSUMER, 3);
        cluster.compute_assignment(SECOND_CONSUMER, 3);
        cluster.assign(SECOND_CONSUMER, 3);
        cluster.assign(CONSUMER, 2);
    }
    assert!(cluster.violated().is_empty(), "{:?}", cluster.violated());
    assert_eq!(both.violated(), ["one-owner-per-partition"]);
}

#[test]
fn member_that_exceeds_poll_timeout_owns_no_partitions_until_it_rejoins() {
    let mut cluster = cluster();
    cluster.push(CONSUMER, ClientFact::PollOverdue { group: g1() });
    let mut rejoined = cluster.clone();
    rejoined.push(
        CONSUMER,
        ClientFact::GroupJoined { group: g1(), member: member(CONSUMER), epoch: 2 },
    );
    for cluster in [&mut cluster, &mut rejoined] {
        cluster.join(SECOND_CONSUMER, 2);
        cluster.compute_assignment(SECOND_CONSUMER, 2);
        cluster.assign(SECOND_CONSUMER, 2);
    }
    assert!(cluster.violated().is_empty(), "{:?}", cluster.violated());
    assert_eq!(rejoined.violated(), ["one-owner-per-partition"]);
}

#[test]
fn consumer_must_not_process_records_of_revoked_partition() {
    let mut cluster = cluster();
    let first = cluster.committed_from(0);
    move_partition(&mut cluster, 0, PositionReason::Committed);
    cluster.process(first.get(..1).expect("four records were committed"));
    assert!(cluster.violated().contains(&"one-owner-per-partition"), "{:?}", cluster.violated());
}

#[test]
fn unprocessed_records_count_as_skipped_if_consumer_restarts_past_them() {
    let crash = WorldFact::ProcessCrashed { incarnation: Incarnation(1), kind: CrashKind::Process };
    let mut repeated = cluster();
    repeated.commit(CONSUMER, 4);
    repeated.push(CONSUMER, crash.clone());
    assert!(repeated.violated().is_empty());
    repeated.push(CONSUMER, WorldFact::ProcessStarted { incarnation: Incarnation(2) });
    let mut moved_past = repeated.clone();
    repeated.set_position(CONSUMER, 0, PositionReason::Committed);
    repeated.push_poll(repeated.committed_from(0));
    repeated.process(&repeated.committed_from(0));
    assert!(!repeated.violated().contains(&"processed-at-least-once"), "{:?}", repeated.violated());
    moved_past.set_position(CONSUMER, 4, PositionReason::Committed);
    assert_eq!(moved_past.violated(), ["processed-at-least-once"]);
}

#[test]
fn unprocessed_record_counts_as_skipped_after_later_commit() {
    let mut cluster = cluster();
    let read = cluster.committed_from(0);
    let [first, second, third, _] = &read[..] else { panic!("four records were committed") };
    cluster.process(&[first.clone(), third.clone()]);
    let mut last = cluster.clone();
    cluster.skip_record(second);
    assert!(
        cluster.violated().is_empty(),
        "a restart would reread the record: {:?}",
        cluster.violated()
    );
    let (mut early, mut repeated, mut crashed) =
        (cluster.clone(), cluster.clone(), cluster.clone());
    cluster.commit_and_respond(CONSUMER, 3);
    assert_eq!(cluster.violated(), ["processed-at-least-once"]);
    last.commit_and_respond(CONSUMER, 3);
    assert!(
        last.violated().is_empty(),
        "the consumer may still process the record: {:?}",
        last.violated()
    );
    last.skip_record(second);
    assert_eq!(
        last.violated(),
        ["processed-at-least-once"],
        "a skip after the commit is also a violation"
    );
    early.commit_and_respond(CONSUMER, 1);
    assert!(early.violated().is_empty(), "below it: {:?}", early.violated());
    repeated.push_poll(vec![second.clone()]);
    repeated.commit_and_respond(CONSUMER, 3);
    assert!(
        !repeated.violated().contains(&"processed-at-least-once"),
        "the consumer has polled the record again: {:?}",
        repeated.violated()
    );
    crashed.push(
        CONSUMER,
        WorldFact::ProcessCrashed { incarnation: Incarnation(1), kind: CrashKind::Process },
    );
    crashed.push(CONSUMER, WorldFact::ProcessStarted { incarnation: Incarnation(2) });
    let mut moved_past = crashed.clone();
    crashed.set_position(CONSUMER, 1, PositionReason::Committed);
    assert!(
        crashed.violated().is_empty(),
        "the restarted consumer rereads the record: {:?}",
        crashed.violated()
    );
    moved_past.set_position(CONSUMER, 3, PositionReason::Committed);
    assert_eq!(
        moved_past.violated(),
        ["processed-at-least-once"],
        "an unacknowledged commit moved past the record"
    );
}

#[test]
fn records_count_as_skipped_only_once_timed_out_consumer_abandons_them() {
    let mut cluster = cluster();
    let read = cluster.committed_from(0);
    let [first, second, ..] = &read[..] else { panic!("four records were committed") };
    cluster.commit_and_respond(CONSUMER, 2);
    cluster.push(CONSUMER, ClientFact::PollOverdue { group: g1() });
    move_partition(&mut cluster, 2, PositionReason::Committed);
    assert!(
        !cluster.violated().contains(&"processed-at-least-once"),
        "the consumer is still processing the records: {:?}",
        cluster.violated()
    );
    cluster.process(std::slice::from_ref(first));
    assert!(!cluster.violated().contains(&"processed-at-least-once"), "{:?}", cluster.violated());
    cluster.skip_record(second);
    assert!(
        cluster.violated().contains(&"processed-at-least-once"),
        "no member rereads the skipped record: {:?}",
        cluster.violated()
    );
}

#[test]
fn consumer_may_skip_records_that_retention_deleted() {
    let mut cluster = Cluster::new();
    cluster.begin_group();
    cluster.produce(4, Acks::All);
    for broker in 2..=3 {
        let (partition, old, new) = (ORDERS, Offset(3), Offset(4));
        cluster.push(b(broker), ReplicaFact::HighWatermarkLearned { partition, old, new });
    }
    for broker in 1..=3 {
        cluster.push(
            b(broker),
            LogFact::LogStartAdvanced { partition: ORDERS, old: Offset(0), new: Offset(2) },
        );
    }
    let mut skip = cluster.clone();
    cluster.set_position(CONSUMER, 2, PositionReason::Reset);
    cluster.push_poll(cluster.committed_from(2));
    assert!(cluster.violated().is_empty(), "{:?}", cluster.violated());
    skip.set_position(CONSUMER, 3, PositionReason::Reset);
    assert_eq!(skip.violated(), ["no-poll-skip", "processed-at-least-once"]);
}

#[test]
fn consumer_unaware_of_truncation_misses_records() {
    let mut cluster = cluster();
    // Broker b2 has only the first two records and becomes leader.
    cluster.crash(1);
    cluster.push(
        b(2),
        LogFact::LogTruncated {
            partition: ORDERS,
            from: Offset(4),
            to: Offset(2),
            why: TruncationReason::DivergingEpoch,
        },
    );
    cluster.log_mut(2).truncate(2);
    cluster.elect(2);
    let truncated = cluster.clone();
    assert!(!truncated.violated().contains(&"no-poll-skip"));
    let mut unaware = cluster.clone();
    let read = Cluster::read(4, unaware.epoch, tribunal::ids::Digest(7));
    unaware.push_poll(vec![read.clone()]);
    assert!(unaware.violated().contains(&"no-poll-skip"), "{:?}", unaware.violated());
    let mut aware = cluster;
    aware.set_position(CONSUMER, 2, PositionReason::Truncation);
    assert!(!aware.violated().contains(&"no-poll-skip"));
}

#[test]
fn partition_is_idle_from_revoke_until_new_position() {
    let mut cluster = cluster();
    assert_eq!(
        cluster.counts().partition_idle_us,
        0,
        "before its first owner a partition is not idle"
    );
    move_partition(&mut cluster, 4, PositionReason::Committed);
    let counts = cluster.counts();
    // Six events occur one millisecond apart: two joins, the assignment, the group state change,
    // the partition handover and the consumer's position update.
    assert_eq!(counts.partition_idle_us, 6_000);
    assert_eq!(counts.partition_idle_eager_us, 6_000);
    cluster.push(
        SECOND_CONSUMER,
        ClientFact::PositionSet {
            partition: ORDERS,
            offset: Offset(4),
            epoch: None,
            why: PositionReason::Seek,
        },
    );
    assert_eq!(cluster.counts().partition_idle_us, 6_000, "an owner that seeks is not idle");
}

#[test]
fn partition_is_idle_after_owner_crash() {
    let mut cluster = cluster();
    cluster.push(
        CONSUMER,
        WorldFact::ProcessCrashed { incarnation: Incarnation(1), kind: CrashKind::Process },
    );
    let mut expired = cluster.clone();
    cluster.push(ProcessId::World, WorldFact::RunEnded { turns: 1 });
    assert_eq!(cluster.counts().partition_idle_us, 1_000, "the assignment has not changed");
    let reason = LeaveReason::SessionExpired;
    expired
        .push(b(1), GroupFact::MemberLeft { group: g1(), member: member(CONSUMER), why: reason });
    expired.push(ProcessId::World, WorldFact::RunEnded { turns: 1 });
    assert_eq!(expired.counts().partition_idle_us, 0, "no member subscribes to the topic anymore");
}

#[test]
fn partition_claimed_by_second_consumer_is_not_idle() {
    let mut cluster = cluster();
    cluster.assign(SECOND_CONSUMER, 1);
    cluster.revoke(CONSUMER, 1);
    cluster.set_position(SECOND_CONSUMER, 4, PositionReason::Committed);
    assert_eq!(cluster.counts().partition_idle_us, 0);
}

#[test]
fn static_member_that_misses_rebalance_loses_its_assignment() {
    let mut dynamic = cluster();
    let mut cluster = dynamic.clone();
    let instance = Some(Arc::new("till".to_owned()));
    let facts = MemberFacts {
        member: member(CONSUMER),
        instance,
        client: Arc::default(),
        topics: Vec::new(),
    };
    cluster.push(b(1), GroupFact::MemberJoined { group: g1(), member: Arc::new(facts) });
    for cluster in [&mut cluster, &mut dynamic] {
        cluster.join(SECOND_CONSUMER, 2);
        cluster.compute_assignment(SECOND_CONSUMER, 2);
        cluster.assign(SECOND_CONSUMER, 2);
    }
    assert!(cluster.violated().is_empty(), "{:?}", cluster.violated());
    assert_eq!(
        dynamic.violated(),
        ["one-owner-per-partition"],
        "a dynamic member must be removed before the rebalance excludes it"
    );
    cluster.push(
        CONSUMER,
        ClientFact::GroupJoined { group: g1(), member: member(CONSUMER), epoch: 2 },
    );
    cluster.assign(SECOND_CONSUMER, 2);
    assert_eq!(
        cluster.violated(),
        ["one-owner-per-partition"],
        "the static member joined this generation"
    );
}

#[test]
fn seek_past_records_is_not_violation() {
    let mut cluster = Cluster::new();
    cluster.begin_group();
    cluster.produce(4, Acks::All);
    let mut reset = cluster.clone();
    for reason in [PositionReason::Seek, PositionReason::End, PositionReason::Timestamp] {
        let mut after_seek = cluster.clone();
        after_seek.set_position(CONSUMER, 3, reason);
        after_seek.push_poll(after_seek.committed_from(3));
        after_seek.process(&after_seek.committed_from(3));
        assert!(after_seek.violated().is_empty(), "{reason:?}: {:?}", after_seek.violated());
    }
    reset.set_position(CONSUMER, 3, PositionReason::Reset);
    assert_eq!(
        reset.violated(),
        ["no-poll-skip", "processed-at-least-once"],
        "the application did not choose that position"
    );
}

#[test]
fn restarted_consumer_may_skip_only_records_that_it_seeks_past() {
    let mut cluster = cluster();
    cluster.push(
        CONSUMER,
        WorldFact::ProcessCrashed { incarnation: Incarnation(1), kind: CrashKind::Process },
    );
    cluster.push(CONSUMER, WorldFact::ProcessStarted { incarnation: Incarnation(2) });
    let mut moved_past = cluster.clone();
    cluster.set_position(CONSUMER, 2, PositionReason::Seek);
    cluster.push_poll(cluster.committed_from(2));
    cluster.process(&cluster.committed_from(2));
    cluster.set_position(SECOND_CONSUMER, 4, PositionReason::Committed);
    assert!(!cluster.violated().contains(&"processed-at-least-once"), "{:?}", cluster.violated());
    moved_past.set_position(CONSUMER, 0, PositionReason::Seek);
    moved_past.set_position(SECOND_CONSUMER, 4, PositionReason::Committed);
    assert_eq!(moved_past.violated(), ["processed-at-least-once"]);
}

#[test]
fn poll_may_return_records_that_were_fetched_before_truncation() {
    let mut cluster = Cluster::new();
    cluster.begin_group();
    cluster.produce(5, Acks::All);
    let fetched = cluster.committed_from(0);
    let (polled, waiting) = fetched.split_at(4);
    cluster.push_poll(polled.to_vec());
    cluster.crash(1);
    let (partition, reason) = (ORDERS, TruncationReason::DivergingEpoch);
    cluster.push(
        b(2),
        LogFact::LogTruncated { partition, from: Offset(5), to: Offset(2), why: reason },
    );
    cluster.log_mut(2).truncate(2);
    cluster.elect(2);
    cluster.push_poll(waiting.to_vec());
    assert!(!cluster.violated().contains(&"no-poll-skip"), "{:?}", cluster.violated());
    let mut aware = cluster.clone();
    aware.set_position(CONSUMER, 2, PositionReason::Truncation);
    assert!(!aware.violated().contains(&"no-poll-skip"), "{:?}", aware.violated());
    let unaware = Cluster::read(5, cluster.epoch, tribunal::ids::Digest(7));
    cluster.push_poll(vec![unaware]);
    assert!(cluster.violated().contains(&"no-poll-skip"), "{:?}", cluster.violated());
}

/// Leaves the cluster idle for longer than its convergence deadline.
fn wait_for_convergence(cluster: &mut Cluster) {
    cluster.process(&cluster.committed_from(0));
    cluster.wait(Duration::from_secs(16));
    cluster.push(CONSUMER, ClientFact::MetadataRefreshed { from: BrokerId(1), topics: 1 });
    assert!(cluster.violated().is_empty(), "{:?}", cluster.violated());
}

/// Runs another rebalance that leaves the group unchanged.
fn rebalance(cluster: &mut Cluster, generation: i32) {
    cluster.change_group(GroupState::PreparingRebalance, generation - 1);
    cluster.compute_assignment(CONSUMER, generation);
    cluster.change_group(GroupState::Stable, generation);
}

#[test]
fn endlessly_rebalancing_group_does_not_converge() {
    let mut cluster = cluster();
    rebalance(&mut cluster, 2);
    wait_for_convergence(&mut cluster);
    let mut late = cluster.clone();
    rebalance(&mut cluster, 3);
    assert_eq!(cluster.violated(), ["converges"]);
    let reason = LeaveReason::SessionExpired;
    late.push(
        b(1),
        GroupFact::MemberLeft { group: g1(), member: member(SECOND_CONSUMER), why: reason },
    );
    rebalance(&mut late, 3);
    assert!(
        late.violated().is_empty(),
        "an expired session justifies the rebalance: {:?}",
        late.violated()
    );
    let mut repeated = late.clone();
    rebalance(&mut repeated, 4);
    assert_eq!(
        repeated.violated(),
        ["converges"],
        "an expired session justifies only one rebalance"
    );
    late.push(
        CONSUMER,
        ClientFact::Subscribed { group: g1(), topics: Arc::new(vec!["orders".to_owned()]) },
    );
    rebalance(&mut late, 4);
    assert!(
        late.violated().is_empty(),
        "a new subscription justifies the rebalance: {:?}",
        late.violated()
    );
}

#[test]
fn live_consumer_eventually_joins_group() {
    let mut cluster = cluster();
    cluster.process(&cluster.committed_from(0));
    cluster.push(
        SECOND_CONSUMER,
        ClientFact::Subscribed { group: g1(), topics: Arc::new(vec!["orders".to_owned()]) },
    );
    let mut silent = cluster.clone();
    silent.push(SECOND_CONSUMER, ClientFact::PollOverdue { group: g1() });
    for cluster in [&mut cluster, &mut silent] {
        cluster.wait(Duration::from_secs(16));
        cluster.push(CONSUMER, ClientFact::MetadataRefreshed { from: BrokerId(1), topics: 1 });
    }
    assert_eq!(cluster.violated(), ["converges"]);
    assert!(
        silent.violated().is_empty(),
        "a consumer that does not poll need not join: {:?}",
        silent.violated()
    );
}

impl Cluster {
    /// Makes a consumer request the partition's end offset from a broker and seek to it.
    fn seek_to_end(&mut self, consumer: ProcessId, broker: u16, end: u64) {
        self.exchange(consumer, b(broker), ApiKey::ListOffsets);
        self.set_position(consumer, end, PositionReason::End);
    }
}

/// A new leader that does not know the previous high watermark yet must return an error instead of
/// a lower offset (KIP-207).
#[test]
fn returned_end_offset_never_decreases() {
    let mut cluster = cluster();
    cluster.seek_to_end(CONSUMER, cluster.leader, 4);
    for (broker, end, is_violated) in
        [(cluster.leader, 4, false), (cluster.leader, 3, true), (2, 3, false)]
    {
        let mut later = cluster.clone();
        later.seek_to_end(SECOND_CONSUMER, broker, end);
        assert_eq!(
            later.violated().contains(&"latest-offset"),
            is_violated,
            "b{broker} says {end}"
        );
    }
}

#[test]
fn commit_from_old_generation_is_stale_even_if_member_still_owns_partition() {
    let mut cluster = cluster();
    cluster.compute_assignment(CONSUMER, 2);
    let mut late = cluster.clone();
    cluster.commit(CONSUMER, 0);
    assert!(cluster.violated().is_empty(), "{:?}", cluster.violated());
    let accepted_at =
        Step(u32::try_from(late.events.len()).expect("the event count fits in a u32"));
    let (group, member) = (g1(), member(CONSUMER));
    late.push(
        b(1),
        GroupFact::OffsetCommitted {
            group,
            partition: ORDERS,
            offset: Offset(0),
            member,
            epoch: 1,
            decided: accepted_at,
        },
    );
    assert_eq!(late.violated(), ["no-stale-commit"]);
}
