//! Tests which records the cleaner may remove, and how the checks treat logs with gaps.

use std::sync::Arc;

use super::testing::{CONSUMER, Cluster, NO_VIOLATIONS, ORDERS, b};
use super::testing_storage::DELETE_RETENTION;
use tribunal::check::{Guarantees, Status};
use tribunal::event::{
    CleaningReason, ClientFact, LogFact, PositionReason, ReplicaFact, TruncationReason, WorldFact,
};
use tribunal::ids::{BrokerId, Digest, LeaderEpoch, Offset};
use tribunal::time::Duration;

/// Returns the digest (hash) of a test record that has one of three record keys.
pub(super) fn value(key: u64, number: u64) -> Digest {
    Cluster::digest_of(key, number, false)
}

fn tombstone(key: u64, number: u64) -> Digest {
    Cluster::digest_of(key, number, true)
}

/// Builds a log with four single-record batches. The records at offsets 0 and 1 share a key, and
/// the records at offsets 2 and 3 have other keys.
fn uncompacted_cluster() -> Cluster {
    let mut cluster = Cluster::new();
    for digest in [value(0, 1), value(0, 2), value(1, 3), value(2, 4)] {
        cluster.store(&[digest]);
    }
    cluster
}

fn superseded(offsets: &[u64]) -> Vec<(u64, CleaningReason)> {
    offsets.iter().map(|offset| (*offset, CleaningReason::Superseded)).collect()
}

/// Builds a compacted log whose first batch originally had four records, three of which shared a
/// key. The cleaner removes the superseded records and keeps the remaining two records.
fn compacted_cluster() -> Cluster {
    let mut cluster = Cluster::new();
    cluster.store(&[value(0, 1), value(0, 2), value(1, 3), value(0, 4)]);
    cluster.store(&[value(1, 5)]);
    cluster.drop_records(1, &superseded(&[0, 1, 2]));
    cluster
}

/// Adds b3 back to the ISR.
pub(super) fn rejoin_isr(cluster: &mut Cluster) {
    cluster.propose(3);
    cluster.isr = vec![1, 2, 3];
    cluster.change_isr();
}

#[test]
fn rebuilt_replica_may_lack_records_that_compaction_removed() {
    let mut cluster = compacted_cluster();
    cluster.crash(3);
    cluster.push(b(3), WorldFact::DiskReplaced { bytes: 100 });
    cluster.log_mut(3).clear();
    cluster.epochs_of(3);
    cluster.restart(3);
    cluster.register(3, 30);
    cluster.follow(3);
    let (mut broken, epoch) = (cluster.clone(), cluster.epoch);
    cluster.replicate(3);
    rejoin_isr(&mut cluster);
    cluster.elect(3);
    cluster.clean(3);
    cluster.wait(Duration::from_secs(20));
    cluster.finish();
    assert_eq!(cluster.violated(), NO_VIOLATIONS);
    // Offset 3 still exists, so a log that skips it is missing a record.
    let batch = Cluster::batch(4, epoch, &[value(1, 5)]);
    broken.begin_epoch(3, epoch);
    broken.push(b(3), LogFact::RecordsReplicated { partition: ORDERS, from: BrokerId(1), batch });
    assert_eq!(broken.violated(), NO_VIOLATIONS, "an empty log may begin anywhere");
    let later = Cluster::batch(6, epoch, &[value(1, 6)]);
    broken.push(
        b(3),
        LogFact::RecordsReplicated { partition: ORDERS, from: BrokerId(1), batch: later },
    );
    assert_eq!(broken.violated(), ["log-matching"]);
}

/// The cleaner preserves a batch's first and last offset, whichever records it removes.
#[test]
fn replicated_batch_may_lack_only_records_that_compaction_removed() {
    let mut cluster = compacted_cluster();
    cluster.crash(3);
    cluster.push(b(3), WorldFact::DiskReplaced { bytes: 100 });
    cluster.restart(3);
    cluster.register(3, 30);
    cluster.push(
        b(3),
        LogFact::EpochStarted { partition: ORDERS, epoch: LeaderEpoch(0), start: Offset(0) },
    );
    let mut sparse =
        (*Cluster::batch(0, LeaderEpoch(0), &[value(0, 1), value(0, 2), value(1, 3), value(0, 4)]))
            .clone();
    sparse.records.retain(|record| record.offset == Offset(3));
    let mut too_sparse = (cluster.clone(), sparse.clone());
    cluster.push(
        b(3),
        LogFact::RecordsReplicated {
            partition: ORDERS,
            from: BrokerId(1),
            batch: Arc::new(sparse),
        },
    );
    let batch = Cluster::batch(4, LeaderEpoch(0), &[value(1, 5)]);
    cluster.push(b(3), LogFact::RecordsReplicated { partition: ORDERS, from: BrokerId(1), batch });
    let leader_log = cluster.log(1).clone();
    cluster.log_mut(3).clone_from(&leader_log);
    rejoin_isr(&mut cluster);
    assert_eq!(cluster.violated(), NO_VIOLATIONS);
    let (cluster, batch) = (&mut too_sparse.0, &mut too_sparse.1);
    batch.records.clear();
    cluster.push(
        b(3),
        LogFact::RecordsReplicated {
            partition: ORDERS,
            from: BrokerId(1),
            batch: Arc::new(batch.clone()),
        },
    );
    assert_eq!(cluster.violated(), ["log-matching"]);
}

#[test]
fn recovered_log_may_lack_only_records_that_compaction_removed() {
    let mut cluster = compacted_cluster();
    let mut incomplete = cluster.clone();
    cluster.crash(1);
    cluster.restart_and_rejoin(1);
    assert_eq!(cluster.violated(), NO_VIOLATIONS);
    incomplete.crash(1);
    incomplete.truncate_gaps(1, 0);
    incomplete.mark_missing(1, &[0, 1, 2, 3]);
    incomplete.restart_and_rejoin(1);
    assert_eq!(incomplete.violated(), ["recovery-prefix"], "compaction did not remove offset 3");
}

/// Regression test for seed 0x1551 of chaos/compaction. The broker emitted a truncation event, but
/// the disk operation that should have truncated the log then failed.
#[test]
fn log_recovered_after_failed_truncation_may_lack_compacted_records() {
    let mut cluster = compacted_cluster();
    let full_log = cluster.log(1).to_vec();
    cluster.truncate(1, 0, TruncationReason::BehindLogStart);
    cluster.crash(1);
    *cluster.log_mut(1) = full_log;
    let mut incomplete = cluster.clone();
    cluster.mark_missing(1, &[0, 1, 2]);
    cluster.restart_and_rejoin(1);
    assert!(!cluster.violated().contains(&"recovery-prefix"), "{:?}", cluster.violated());
    incomplete.mark_missing(1, &[0, 1, 2, 3]);
    incomplete.restart_and_rejoin(1);
    assert!(incomplete.violated().contains(&"recovery-prefix"));
}

/// The broker crashes before it emits the event for a cleaner pass, and completes the segment swap
/// at the next startup.
#[test]
fn compaction_that_finishes_during_restart_is_still_checked() {
    let mut cluster = uncompacted_cluster();
    cluster.crash(1);
    let unreported = cluster.clone();
    cluster.push(
        b(1),
        LogFact::CleaningStarted { partition: ORDERS, first_dirty: Offset(0), end: Offset(3) },
    );
    for (index, (mut cluster, dropped)) in
        [(cluster.clone(), 0), (cluster, 1), (unreported, 0)].into_iter().enumerate()
    {
        cluster.mark_missing(1, &[dropped]);
        cluster.restart_and_rejoin(1);
        let expected: &[&str] = [&[][..], &["compaction-contract"], &["recovery-prefix"]]
            .get(index)
            .copied()
            .expect("each case has an expected result");
        assert_eq!(cluster.violated(), expected, "case {index}");
    }
}

#[test]
fn consumer_skips_only_compacted_records() {
    let mut cluster = compacted_cluster();
    let mut skipping = cluster.clone();
    cluster.push_poll(cluster.committed_from(0));
    assert_eq!(cluster.violated(), ["no-foreign-values"], "no producer sent these records");
    skipping.push_poll(cluster.committed_from(4));
    assert!(skipping.violated().contains(&"no-poll-skip"), "{:?}", skipping.violated());
    let reason = PositionReason::Reset;
    let mut late = uncompacted_cluster();
    late.push(
        b(2),
        ReplicaFact::HighWatermarkLearned { partition: ORDERS, old: Offset(0), new: Offset(4) },
    );
    late.push(
        b(2),
        LogFact::LogStartAdvanced { partition: ORDERS, old: Offset(0), new: Offset(2) },
    );
    late.push(
        CONSUMER,
        ClientFact::PositionSet { partition: ORDERS, offset: Offset(2), epoch: None, why: reason },
    );
    assert_eq!(late.violated(), NO_VIOLATIONS, "the consumer may fetch from any replica");
}

#[test]
fn latest_record_of_key_is_never_removed() {
    for (offset, reason, expected) in [
        (0, CleaningReason::Superseded, &[][..]),
        (1, CleaningReason::Superseded, &["compaction-contract"][..]),
        (1, CleaningReason::Tombstone, &["compaction-contract"][..]),
        (1, CleaningReason::Keyless, &["compaction-contract"][..]),
        (9, CleaningReason::Superseded, &["compaction-contract"][..]),
    ] {
        let mut cluster = uncompacted_cluster();
        cluster.drop_records(2, &[(offset, reason)]);
        assert_eq!(cluster.violated(), expected, "{offset} as {reason:?}");
    }
}

#[test]
fn compaction_removes_record_only_if_newer_one_is_committed() {
    let mut cluster = uncompacted_cluster();
    let mut early = cluster.clone();
    let base = early.append(&[value(1, 9)]);
    early.drop_records(1, &superseded(&[2]));
    assert_eq!(early.violated(), ["compaction-contract"], "offset {base} may still be truncated");
    cluster.crash(3);
    cluster.store(&[value(1, 9)]);
    cluster.drop_records(3, &superseded(&[2]));
    assert_eq!(cluster.violated(), ["compaction-contract"], "b3 does not have the newer record");
}

/// Builds a log with a value and the tombstone that deletes it.
fn cluster_with_tombstone() -> Cluster {
    let mut cluster = Cluster::new();
    for digest in [value(0, 1), tombstone(0, 2), value(1, 3), value(2, 4)] {
        cluster.store(&[digest]);
    }
    cluster
}

/// Makes a broker's cleaner remove the value and set the tombstone's delete horizon.
fn set_delete_horizon(cluster: &mut Cluster, broker: u16, retention: Duration) {
    cluster.push(
        b(broker),
        LogFact::CleaningStarted { partition: ORDERS, first_dirty: Offset(0), end: Offset(3) },
    );
    let horizon = cluster.wall_clock().plus(retention);
    cluster.push_cleaned(broker, 3, &superseded(&[0]), vec![(Offset(1), horizon)]);
    cluster.finish_cleaning(broker, 3);
}

#[test]
fn tombstone_remains_until_delete_horizon() {
    let removed = [(1, CleaningReason::Tombstone)];
    let mut cluster = cluster_with_tombstone();
    set_delete_horizon(&mut cluster, 1, DELETE_RETENTION);
    let mut early = cluster.clone();
    early.drop_records(1, &removed);
    assert_eq!(early.violated(), ["compaction-contract"]);
    cluster.wait(DELETE_RETENTION);
    cluster.drop_records(1, &removed);
    assert_eq!(cluster.violated(), NO_VIOLATIONS);

    let mut short = cluster_with_tombstone();
    set_delete_horizon(&mut short, 1, Duration::from_millis(1));
    assert_eq!(short.violated(), ["compaction-contract"], "the delete horizon is too early");

    let mut left = cluster_with_tombstone();
    left.push_cleaned(1, 3, &[], vec![(Offset(1), left.wall_clock().plus(DELETE_RETENTION))]);
    left.wait(DELETE_RETENTION.plus(Duration::from_millis(1)));
    left.drop_records(1, &removed);
    assert_eq!(left.violated(), ["compaction-contract"], "the deleted value is still in the log");
}

/// Under the old tombstone rule, a batch has no delete horizon, so a tombstone's retention period
/// starts when the cleaner first processes the tombstone.
#[test]
fn tombstone_without_delete_horizon_starts_aging_at_first_compaction() {
    let mut cluster = cluster_with_tombstone();
    cluster.push(
        b(1),
        LogFact::CleaningStarted { partition: ORDERS, first_dirty: Offset(0), end: Offset(3) },
    );
    cluster.push_cleaned(1, 3, &superseded(&[0]), Vec::new());
    cluster.finish_cleaning(1, 3);
    let mut early = cluster.clone();
    for (cluster, wait, expected) in
        [(&mut early, 0, &["compaction-contract"][..]), (&mut cluster, 6, &[])]
    {
        cluster.wait(Duration::from_millis(wait));
        cluster.drop_records(1, &[(1, CleaningReason::Tombstone)]);
        assert_eq!(cluster.violated(), expected);
    }
}

/// Reproduces museum exhibit S10. Broker b3 is offline while a tombstone is written and removed, so
/// b3 resumes fetching from its log end offset and never sees the tombstone.
#[test]
fn detects_resurrected_key_on_leader() {
    let mut cluster = Cluster::new();
    cluster.store(&[value(0, 1)]);
    cluster.crash(3);
    for digest in [tombstone(0, 2), value(1, 3), value(2, 4)] {
        cluster.store(&[digest]);
    }
    for broker in [1, 2] {
        set_delete_horizon(&mut cluster, broker, DELETE_RETENTION);
    }
    let mut in_time = cluster.clone();
    cluster.wait(DELETE_RETENTION);
    for broker in [1, 2] {
        cluster.drop_records(broker, &[(1, CleaningReason::Tombstone)]);
    }
    for cluster in [&mut cluster, &mut in_time] {
        cluster.restart_and_rejoin(3);
    }
    let mut repaired = cluster.clone();
    cluster.elect(3);
    // Kafka has the same behavior, so the violation fails only a run that requires the check.
    let violated = |cluster: &Cluster| {
        let named = ["compaction-contract".to_owned()].into();
        let results = cluster.evaluate(Guarantees { named, ..Guarantees::default() });
        Vec::from_iter(results.iter().filter(|it| it.status == Status::Violated).map(|it| it.name))
    };
    assert_eq!(violated(&cluster), ["compaction-contract"]);
    in_time.elect(3);
    assert_eq!(violated(&in_time), NO_VIOLATIONS, "the tombstone was still there to be fetched");
    repaired.store(&[value(0, 8)]);
    repaired.elect(3);
    assert_eq!(violated(&repaired), NO_VIOLATIONS, "a newer value supersedes the missed tombstone");
}

#[test]
fn follower_may_miss_intermediate_values_that_compaction_removed() {
    let mut cluster = Cluster::new();
    cluster.store(&[value(0, 1)]);
    cluster.crash(3);
    for digest in [value(0, 2), value(0, 3), value(1, 4), value(2, 5)] {
        cluster.store(&[digest]);
    }
    cluster.drop_records(1, &superseded(&[0, 1]));
    cluster.restart_and_rejoin(3);
    cluster.elect(3);
    assert_eq!(cluster.violated(), NO_VIOLATIONS);
}

#[test]
fn non_compacted_topic_must_not_be_cleaned() {
    let mut cluster = Cluster::new();
    cluster.write_and_expire_status();
    let clean = cluster.clone();
    let status = super::testing_storage::STATUS;
    let last = clean.events.len();
    cluster.drop_records(1, &[]);
    if let Some(event) = cluster.events.get_mut(last)
        && let tribunal::event::Fact::Log(LogFact::SegmentCleaned { cleaned: compacted_cluster }) =
            &mut event.fact
    {
        Arc::make_mut(compacted_cluster).partition = status;
    }
    assert_eq!(cluster.violated(), ["compaction-contract"]);
}
