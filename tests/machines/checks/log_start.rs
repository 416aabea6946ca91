//! Tests that the checks ignore records below the log start offset.

use super::storage::{rejoin_isr, value};
use super::testing::{Cluster, NO_VIOLATIONS, ORDERS, b};
use tribunal::event::{LogFact, RecoveryFacts, ReplicaFact};
use tribunal::ids::{BrokerId, Digest, LeaderEpoch, Offset};

/// Builds the history from seed 0x2 of chaos/compaction. Broker b3 has an uncommitted record at
/// offset 2. The leader's log start offset has moved past offset 2, so the leader's epoch cache has
/// no entry that reveals the divergence.
fn diverged_at_offset_2() -> Cluster {
    let mut cluster = Cluster::new();
    cluster.store(&[value(0, 1)]);
    cluster.store(&[value(1, 2)]);
    cluster.append(&[value(2, 3)]);
    cluster.replicate(3);
    cluster.isr = vec![1, 2];
    cluster.elect(2);
    cluster.store(&[value(2, 4)]);
    cluster.store(&[value(0, 5)]);
    cluster
}

fn set_log_start(cluster: &mut Cluster, broker: u16, new: u64) {
    if broker != cluster.leader {
        let learned = ReplicaFact::HighWatermarkLearned {
            partition: ORDERS,
            old: Offset(0),
            new: Offset(new),
        };
        cluster.push(b(broker), learned);
    }
    cluster.push(
        b(broker),
        LogFact::LogStartAdvanced { partition: ORDERS, old: Offset(0), new: Offset(new) },
    );
}

fn fail_over(cluster: &mut Cluster) {
    let epoch = cluster.epoch;
    cluster.begin_epoch(3, epoch);
    cluster.log_mut(3).push((epoch, value(0, 5)));
    let batch = Cluster::batch(3, epoch, &[value(0, 5)]);
    cluster.push(b(3), LogFact::RecordsReplicated { partition: ORDERS, from: BrokerId(2), batch });
}

#[test]
fn follower_may_diverge_below_leader_log_start() {
    let mut cluster = diverged_at_offset_2();
    let mut untrimmed = cluster.clone();
    set_log_start(&mut cluster, 2, 3);
    fail_over(&mut cluster);
    set_log_start(&mut cluster, 3, 3);
    rejoin_isr(&mut cluster);
    cluster.store(&[value(1, 6)]);
    // The log start offset had not been checkpointed yet, so the deleted records reappear (seed
    // 0x2f6).
    cluster.crash(3);
    cluster.restart(3);
    cluster.recover(3, 5);
    assert_eq!(cluster.violated(), NO_VIOLATIONS);
    fail_over(&mut untrimmed);
    assert_eq!(
        untrimmed.violated(),
        ["log-matching"],
        "the follower must truncate if the leader has that offset"
    );
    rejoin_isr(&mut untrimmed);
    assert_eq!(untrimmed.violated(), ["committed-kept", "log-matching", "strong-isr", "weak-isr"]);
}

#[test]
fn detects_divergence_above_leader_log_start() {
    let mut cluster = diverged_at_offset_2();
    set_log_start(&mut cluster, 2, 2);
    fail_over(&mut cluster);
    set_log_start(&mut cluster, 3, 2);
    assert_eq!(cluster.violated(), ["log-matching"]);
}

#[test]
fn divergence_is_allowed_only_below_current_leader_log_start() {
    let mut cluster = diverged_at_offset_2();
    set_log_start(&mut cluster, 1, 3);
    fail_over(&mut cluster);
    assert_eq!(cluster.violated(), ["log-matching"], "b2, which b3 follows, has that offset");
}

/// Regression test for seed 0x14b5 of chaos/compaction. The leader's log start offset advanced
/// again before its response arrived.
#[test]
fn follower_behind_leader_log_start_discards_its_log() {
    let mut cluster = diverged_at_offset_2();
    cluster.store(&[value(1, 6)]);
    set_log_start(&mut cluster, 2, 5);
    fail_over(&mut cluster);
    assert_eq!(cluster.violated(), NO_VIOLATIONS);
}

/// Regression test for seed 0xf4 of chaos/compaction. A full disk prevented b3 from recreating its
/// log.
#[test]
fn empty_log_may_recover_at_any_offset() {
    let mut cluster = Cluster::new();
    cluster.store(&[value(0, 1)]);
    cluster.store(&[value(1, 2)]);
    cluster.isr = vec![1, 2];
    cluster.change_isr();
    let mut kept = cluster.clone();
    set_log_start(&mut cluster, 3, 2);
    for cluster in [&mut cluster, &mut kept] {
        cluster.restart(3);
        cluster.log_mut(3).clear();
        cluster.recover(3, 0);
    }
    assert_eq!(cluster.violated(), NO_VIOLATIONS);
    assert_eq!(kept.violated(), ["recovery-prefix"], "the log had two records before the restart");
}

#[test]
fn truncation_must_lower_log_start_to_the_high_watermark() {
    let mut cluster = Cluster::new();
    (0..3).for_each(|_| _ = cluster.store(&[value(0, 1)]));
    set_log_start(&mut cluster, 3, 3);
    cluster.push(
        b(3),
        ReplicaFact::HighWatermarkLearned { partition: ORDERS, old: Offset(3), new: Offset(1) },
    );
    cluster.push(
        b(3),
        LogFact::LogStartAdvanced { partition: ORDERS, old: Offset(3), new: Offset(2) },
    );
    assert!(cluster.violated().contains(&"offset-bounds"));
}

/// Restarts b2 with a log that has the given records of epoch 0.
fn recover_records(cluster: &mut Cluster, records: &[(u64, Digest)]) {
    let batch =
        |(offset, digest): &(u64, Digest)| Cluster::batch(*offset, LeaderEpoch::ZERO, &[*digest]);
    let (first, last) = records.first().zip(records.last()).expect("the log has a record");
    let recovery = RecoveryFacts {
        start: Offset(first.0),
        end: Offset(last.0 + 1),
        high_watermark: Offset(first.0),
        batches: records.iter().map(batch).collect(),
        ..RecoveryFacts::empty(ORDERS)
    };
    cluster.crash(2);
    cluster.restart(2);
    cluster.push(b(2), LogFact::LogRecovered { recovery: recovery.into() });
}

#[test]
fn trimmed_logs_match_after_unclean_election_of_empty_replica() {
    for (new_records, recovered) in [(0, 3), (0, 9), (2, 3), (2, 9)] {
        let mut cluster = Cluster::new();
        cluster.isr = vec![1, 2];
        cluster.change_isr();
        (1..=3).for_each(|number| _ = cluster.store(&[value(0, number)]));
        set_log_start(&mut cluster, 2, 2);
        cluster.isr = vec![3];
        cluster.elect(3);
        (0..new_records).for_each(|number| _ = cluster.store(&[value(1, 4 + number)]));
        recover_records(&mut cluster, &[(2, value(0, recovered))]);
        assert_eq!(cluster.violated().contains(&"log-matching"), recovered != 3);
    }
}

#[test]
fn follower_may_restart_its_log_after_two_leaders_committed_different_records() {
    for replicated in [4, 9] {
        let mut cluster = Cluster::new();
        let stale_epoch = cluster.epoch;
        cluster.append(&[value(1, 7)]);
        cluster.isr = vec![3];
        cluster.elect(3);
        let stale_commit = ReplicaFact::HighWatermarkAdvanced {
            partition: ORDERS,
            old: Offset(0),
            new: Offset(1),
            epoch: stale_epoch,
        };
        cluster.push(b(1), stale_commit);
        (1..=4).for_each(|number| _ = cluster.store(&[value(0, number)]));
        set_log_start(&mut cluster, 3, 3);
        set_log_start(&mut cluster, 2, 3);
        let batch = Cluster::batch(3, cluster.epoch, &[value(0, replicated)]);
        cluster
            .push(b(2), LogFact::RecordsReplicated { partition: ORDERS, from: BrokerId(3), batch });
        assert_eq!(cluster.violated().contains(&"log-matching"), replicated != 4);
    }
}

#[test]
fn restored_segment_may_lack_only_records_that_were_deleted() {
    for deleted in [2, 1] {
        let mut cluster = Cluster::new();
        (1..=3).for_each(|number| _ = cluster.store(&[value(0, number)]));
        set_log_start(&mut cluster, 2, deleted);
        let recovery = RecoveryFacts {
            end: Offset(3),
            batches: vec![Cluster::batch(2, LeaderEpoch::ZERO, &[value(0, 3)])],
            ..RecoveryFacts::empty(ORDERS)
        };
        cluster.crash(2);
        cluster.restart(2);
        cluster.push(b(2), LogFact::LogRecovered { recovery: recovery.into() });
        assert_eq!(cluster.violated().contains(&"offset-bounds"), deleted < 2);
    }
}

#[test]
fn recovery_reports_gap_of_corrupt_base_offset_without_filling_it() {
    for base in [1, 2, 1 << 30] {
        let mut cluster = Cluster::new();
        cluster.store(&[value(0, 1)]);
        cluster.store(&[value(0, 2)]);
        recover_records(&mut cluster, &[(0, value(0, 1)), (base, value(0, 2))]);
        assert_eq!(cluster.violated().contains(&"recovery-prefix"), base != 1);
    }
}
