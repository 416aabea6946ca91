//! Tests when a deleted log or data loss on a disk counts as a violation.

use super::testing::{Cluster, NO_VIOLATIONS, ORDERS, b, find_result, k, segment};
use tribunal::check::{Guarantees, Status};
use tribunal::event::{
    Acks, ControllerFact, CrashKind, DiskFault, LogFact, ReplicaFact, WorldFact,
};
use tribunal::ids::{Digest, Incarnation, LeaderEpoch, Offset, TopicId};
use tribunal::time::Duration;

#[test]
fn topic_deletion_is_not_data_loss() {
    let mut cluster = Cluster::new();
    cluster.produce(3, Acks::All);
    cluster.push(k(1), ControllerFact::TopicDeleted { topic: TopicId(1) });
    for broker in 1..=3 {
        cluster.push(
            b(broker),
            ReplicaFact::ReplicaResigned { partition: ORDERS, epoch: LeaderEpoch(0) },
        );
        cluster.push(b(broker), LogFact::LogDeleted { partition: ORDERS });
    }
    cluster.wait(Duration::from_secs(20));
    cluster.finish();
    assert_eq!(cluster.violated(), NO_VIOLATIONS);
    let results = cluster.evaluate(Guarantees::default());
    assert_eq!(
        find_result(&results, "acks-all-durable").status,
        Status::Ok,
        "no record is at risk either"
    );
}

#[test]
fn deleting_replica_is_data_loss_only_if_it_is_still_in_isr() {
    let mut cluster = Cluster::new();
    cluster.produce(3, Acks::All);
    let mut early = cluster.clone();
    early.push(b(3), LogFact::LogDeleted { partition: ORDERS });
    assert_eq!(early.violated(), ["committed-kept", "strong-isr", "weak-isr"]);
    cluster.isr = vec![1, 2];
    cluster.change_partition(Some(1));
    cluster.push(b(3), LogFact::LogDeleted { partition: ORDERS });
    cluster.produce(1, Acks::All);
    assert_eq!(
        cluster.violated(),
        NO_VIOLATIONS,
        "deleting a replica outside the ISR loses no data"
    );
}

/// A log's directory is renamed before its files are deleted, so a power failure may undo the
/// rename and restore all of the log's records.
#[test]
fn deleted_log_may_reappear_after_power_failure_with_only_its_old_records() {
    let mut cluster = Cluster::new();
    cluster.produce(3, Acks::All);
    cluster.isr = vec![1, 2];
    cluster.change_partition(Some(1));
    cluster.push(b(3), LogFact::LogDeleted { partition: ORDERS });
    let mut recreated = cluster.clone();
    for cluster in [&mut cluster, &mut recreated] {
        cluster.push(
            b(3),
            WorldFact::ProcessCrashed { incarnation: Incarnation(1), kind: CrashKind::Power },
        );
        cluster.restart(3);
    }
    cluster.recover(3, 3);
    assert_eq!(cluster.violated(), NO_VIOLATIONS);
    let mut created = recreated.clone();
    created.push(b(3), LogFact::LogCreated { partition: ORDERS });
    assert_eq!(created.violated(), NO_VIOLATIONS);
    recreated.log_mut(3).truncate(1);
    recreated.recover(3, 1);
    recreated.log_mut(3).extend([(LeaderEpoch(0), Digest(7)), (LeaderEpoch(0), Digest(8))]);
    recreated.recover(3, 3);
    assert_eq!(
        recreated.violated(),
        ["log-matching", "recovery-prefix"],
        "recovery must not restore records the log never had"
    );
}

/// Regression test for seed 0x1c4 of the `quorum` chaos scenario. Broker b2 was paused when it was
/// elected leader for epoch 1. Meanwhile, b3 lost its unsynced records and left the ISR, and b1
/// became leader for epoch 2. When b2 resumes, it first learns about epoch 1, in which the ISR
/// still included b3.
#[test]
fn stale_leader_may_have_isr_member_that_has_since_lost_records() {
    let mut cluster = Cluster::new();
    cluster.produce(3, Acks::All);
    (cluster.leader, cluster.epoch) = (2, LeaderEpoch(1));
    cluster.change_partition(Some(2));
    cluster.push(
        b(3),
        WorldFact::ProcessCrashed { incarnation: Incarnation(1), kind: CrashKind::Power },
    );
    cluster.isr = vec![1, 2];
    cluster.change_partition(Some(2));
    cluster.push(b(3), WorldFact::DiskLost { file: segment(ORDERS), bytes: 200 });
    cluster.restart(3);
    cluster.recover(3, 1);
    cluster.register(3, 13);
    let mut wrong = cluster.clone();
    (cluster.leader, cluster.epoch) = (1, LeaderEpoch(2));
    cluster.change_partition(Some(1));
    let isr = super::testing::set(&[1, 2, 3]);
    let late = ReplicaFact::BecameLeader {
        partition: ORDERS,
        epoch: LeaderEpoch(1),
        end: Offset(3),
        high_watermark: Offset(3),
        isr,
    };
    cluster.push(b(2), late);
    assert_eq!(cluster.violated(), NO_VIOLATIONS, "b2 has not learned of b3's data loss yet");
    wrong.isr = vec![1, 2, 3];
    wrong.elect(1);
    assert_eq!(
        wrong.violated(),
        ["committed-kept", "strong-isr", "weak-isr"],
        "a new ISR must not include b3 after its data loss"
    );
}

/// The check fails if an ISR member recovers fewer records than it had synced, unless that broker's
/// disk reports a fault.
#[test]
fn incomplete_recovery_is_allowed_after_disk_read_error() {
    let mut cluster = Cluster::new();
    cluster.produce(3, Acks::All);
    cluster.push(b(3), LogFact::LogFlushed { partition: ORDERS, to: Offset(3) });
    cluster.push(
        b(3),
        WorldFact::ProcessCrashed { incarnation: Incarnation(1), kind: CrashKind::Process },
    );
    cluster.restart(3);
    cluster.recover(3, 1);
    assert_eq!(cluster.violated(), ["committed-kept", "strong-isr", "weak-isr", "recovery-prefix"]);
    cluster.push_in_same_call(
        b(3),
        WorldFact::DiskFaulted { file: segment(ORDERS), fault: DiskFault::BitRot },
    );
    assert_eq!(cluster.violated(), NO_VIOLATIONS);
}

/// A power failure removed a log's directory, so no recovery runs and only the broker's log end
/// offset reveals the loss.
#[test]
fn log_that_vanishes_in_crash_is_violation_only_if_it_was_flushed() {
    let mut cluster = Cluster::new();
    cluster.produce(3, Acks::All);
    cluster.crash(3);
    cluster.push(b(3), WorldFact::DiskLost { file: segment(ORDERS), bytes: 300 });
    cluster.restart(3);
    cluster.log_mut(3).clear();
    cluster.epochs_of(3);
    let mut synced = cluster.clone();
    cluster.follow(3);
    cluster.replicate(3);
    assert_eq!(cluster.violated(), NO_VIOLATIONS);
    let flush = synced
        .events
        .iter()
        .position(|event| event.process == b(3) && event.fact.name() == "RecordsReplicated");
    let index = flush.expect("b3 has replicated records") + 1;
    let flushed = LogFact::LogFlushed { partition: ORDERS, to: Offset(1) };
    let event = synced.events.get(index).cloned().expect("another event follows the replication");
    synced
        .events
        .insert(index, tribunal::event::Event { process: b(3), fact: flushed.into(), ..event });
    synced.follow(3);
    assert_eq!(synced.violated(), ["recovery-prefix"]);
}

#[test]
fn losing_flushed_records_is_allowed_after_faulty_fsync() {
    let mut cluster = Cluster::new();
    cluster.produce(3, Acks::All);
    cluster.push(b(3), LogFact::LogFlushed { partition: ORDERS, to: Offset(3) });
    let mut healthy_disk = cluster.clone();
    cluster
        .push(b(3), WorldFact::DiskFaulted { file: segment(ORDERS), fault: DiskFault::SyncLied });
    for cluster in [&mut cluster, &mut healthy_disk] {
        cluster.crash(3);
        cluster.push(b(3), WorldFact::DiskLost { file: segment(ORDERS), bytes: 100 });
        cluster.restart(3);
        cluster.recover(3, 1);
    }
    assert_eq!(cluster.violated(), NO_VIOLATIONS);
    assert_eq!(healthy_disk.violated(), ["recovery-prefix"]);
}
