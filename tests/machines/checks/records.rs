//! Tests that every check detects the incorrect behavior that it was written for, and that no check
//! fails on a valid event history.

use std::sync::Arc;

use super::anomalies::{ANOMALIES, lose_unreplicated_record};
use super::testing::{Cluster, NO_VIOLATIONS, ORDERS, PRODUCER, b, find_result};
use tribunal::check::loss::Explanation;
use tribunal::check::{CLAIMS, Checks, Guarantees, Status};
use tribunal::error::ErrorCode;
use tribunal::event::{
    Acks, CleaningReason, ClientFact, LogFact, ReplicaFact, SentRecord, TruncationReason, WorldFact,
};
use tribunal::ids::{Digest, Offset, PartitionIndex, ProcessId, SendId, TopicPartition};
use tribunal::time::{Duration, Timestamp};

/// Builds a valid history that exercises many features.
pub(super) fn valid_history() -> Cluster {
    let mut cluster = Cluster::new();
    cluster.begin_group();
    cluster.produce(3, Acks::All);
    cluster.poll();
    cluster.process(&cluster.committed_from(0));
    cluster.crash(1);
    cluster.produce(2, Acks::Leader);
    cluster.restart_and_rejoin(1);
    cluster.elect(1);
    cluster.produce(2, Acks::All);
    cluster.crash(3);
    cluster.restart_and_rejoin(3);
    cluster.poll();
    cluster.clean(2);
    cluster.clean(1);
    cluster.write_and_expire_status();
    cluster.add_voter();
    cluster.probe(2, 1, 1);
    cluster
}

/// The checks that are tested elsewhere, either by full scenarios in
/// `tests/runs/verdicts/broken_rules.rs` or in dedicated tests.
const TESTED_ELSEWHERE: &[&str] = &[
    "call-results",
    "final-read",
    "recovery-completes",
    "fetched-offset",
    "latest-offset",
    "producer-sequences",
    "tombstone-horizon",
    "read-committed",
    "atomic-transactions",
    "transactions-complete",
    "stable-offset-advances",
    "exactly-once",
    "fenced-for-a-reason",
    "share-one-holder",
    "share-no-redelivery",
    "share-start-offset",
    "share-completes",
    "no-read-without-right",
    "refused-write-not-stored",
    "healthy",
    "transaction-boundaries",
    "coordinator-commits",
    "group-state",
    "valid-assignment",
    "late-responses",
    "timeout-contract",
    "cleanup-contract",
    "quorum-commits",
    "bounded-damage",
];

#[test]
fn every_check_has_test_case_that_violates_it() {
    let checks: Vec<&str> = CLAIMS.iter().map(|check| check.name).collect();
    let table: Vec<&str> =
        Checks::new(Guarantees::default()).finish().iter().map(|result| result.name).collect();
    assert_eq!(table, checks);
    let anomalies: Vec<&str> = ANOMALIES.iter().map(|anomaly| anomaly.name).collect();
    let tested_here: Vec<&str> =
        checks.into_iter().filter(|name| !TESTED_ELSEWHERE.contains(name)).collect();
    assert_eq!(anomalies, tested_here);
}

#[test]
fn valid_history_exercises_and_passes_every_check() {
    let mut cluster = valid_history();
    cluster.wait(Duration::from_secs(20));
    cluster.finish();
    for result in cluster
        .evaluate(Guarantees::default())
        .iter()
        .filter(|result| !TESTED_ELSEWHERE.contains(&result.name))
    {
        assert_eq!(result.status, Status::Ok, "{result:?}");
    }
}

#[test]
fn each_anomaly_violates_exactly_its_checks() {
    for anomaly in ANOMALIES {
        let mut cluster = valid_history();
        (anomaly.inject)(&mut cluster);
        let expected = CLAIMS.iter().map(|check| check.name);
        let expected: Vec<&str> = expected
            .filter(|name| *name == anomaly.name || anomaly.also_violates.contains(name))
            .collect();
        let violated = cluster.violated();
        assert_eq!(
            guaranteed_checks(&violated),
            guaranteed_checks(&expected),
            "after injecting the anomaly for {}",
            anomaly.name
        );
        assert!(
            violated.contains(&anomaly.name),
            "after injecting the anomaly for {}",
            anomaly.name
        );
    }
}

#[test]
fn empty_run_reports_every_check_as_not_exercised() {
    for result in Checks::new(Guarantees::default()).finish() {
        assert_eq!(result.status, Status::NotExercised, "{result:?}");
    }
}

#[test]
fn advisory_check_affects_verdict_only_if_requested() {
    let mut cluster = valid_history();
    let stale = cluster
        .isr
        .iter()
        .copied()
        .find(|broker| *broker != cluster.leader)
        .expect("the ISR has a follower");
    cluster.crash(stale);
    cluster.produce(1, Acks::All);
    cluster.restart(stale);
    cluster.isr = vec![stale];
    cluster.elect(stale);
    let mut unclean = Guarantees::default();
    unclean.topic_defaults.unclean_leader_election = true;
    let results = cluster.evaluate(unclean.clone());
    let lost = find_result(&results, "acks-all-durable");
    assert_eq!((lost.status, lost.decides), (Status::NotPromised, false));
    assert!(
        lost.detail.contains("in this run, offset 7 of orders-0 was acknowledged"),
        "{}",
        lost.detail
    );
    let advisory = find_result(&results, "any-ack-durable");
    assert_eq!((advisory.status, advisory.decides), (Status::Violated, false));

    let explicit = Guarantees { named: ["acks-all-durable".to_owned()].into(), ..unclean };
    let results = cluster.evaluate(explicit);
    let lost = find_result(&results, "acks-all-durable");
    assert_eq!((lost.status, lost.decides), (Status::Violated, true));
}

#[test]
fn acked_record_on_one_live_replica_is_at_risk() {
    let mut cluster = valid_history();
    let sent = cluster.start_send(Acks::Leader);
    let offset = cluster.append(&[sent.digest]);
    cluster.acknowledge(sent, Acks::Leader, offset);
    let results = cluster.evaluate(Guarantees::default());
    assert_eq!(find_result(&results, "any-ack-durable").status, Status::AtRisk);
    assert_eq!(find_result(&results, "acks-all-durable").status, Status::Ok);
}

#[test]
fn retry_may_duplicate_and_reorder_by_default() {
    let mut cluster = Cluster::new();
    let (first, second) = (cluster.start_send(Acks::Leader), cluster.start_send(Acks::Leader));
    for send in [first.send, second.send] {
        let code = ErrorCode::RequestTimedOut;
        cluster.push(
            PRODUCER,
            ClientFact::SendRetried { partition: ORDERS, first: send, records: 1, code },
        );
    }
    let base = cluster.append(&[second.digest, first.digest, first.digest]);
    cluster.replicate(2);
    cluster.replicate(3);
    cluster.advance(base + 3);
    cluster.acknowledge(second, Acks::Leader, base);
    cluster.acknowledge(first, Acks::Leader, base + 1);
    let results = cluster.evaluate(Guarantees::default());
    assert_eq!(find_result(&results, "no-duplicates").status, Status::NotPromised);
    assert_eq!(find_result(&results, "offset-order").status, Status::NotPromised);
    let in_order = Guarantees { in_order: [PRODUCER].into(), ..Guarantees::default() };
    assert_eq!(find_result(&cluster.evaluate(in_order), "offset-order").status, Status::Violated);
}

#[test]
fn record_acked_by_deposed_leader_is_lost_immediately() {
    let mut cluster = valid_history();
    let (old, sent) = (cluster.leader, cluster.start_send(Acks::Leader));
    let offset = cluster.append(&[sent.digest]);
    cluster.crash(old);
    cluster.acknowledge(sent, Acks::Leader, offset);
    assert_eq!(cluster.violated(), ["any-ack-durable"]);
}

#[test]
fn leading_in_epoch_of_another_broker_violates_only_single_leader_check() {
    let mut cluster = valid_history();
    let (epoch, end) = (cluster.epoch, Offset(cluster.end(3)));
    cluster.crash(3);
    cluster.elect(2);
    cluster.produce(2, Acks::All);
    let isr = super::testing::set(&[1, 2, 3]);
    let old = tribunal::ids::LeaderEpoch(epoch.0);
    cluster.push(
        b(3),
        ReplicaFact::BecameLeader {
            partition: ORDERS,
            epoch: old,
            end,
            high_watermark: Offset(0),
            isr,
        },
    );
    assert_eq!(
        cluster.violated(),
        ["single-leader-per-epoch"],
        "the only violation is b3 leading in b1's epoch"
    );
}

#[test]
fn truncating_to_high_watermark_violates_six_checks() {
    let mut cluster = valid_history();
    cluster.produce(1, Acks::All);
    cluster.crash(1);
    cluster.truncate(3, cluster.end(3) - 1, TruncationReason::HighWatermark);
    cluster.crash(2);
    let violated = cluster.violated();
    let expected = [
        "acks-all-durable",
        "any-ack-durable",
        "committed-kept",
        "strong-isr",
        "weak-isr",
        "leader-completeness",
    ];
    assert_eq!(violated, expected);
    let results = cluster.evaluate(Guarantees::default());
    let verdict =
        Explanation::from_events(&cluster.events, find_result(&results, "acks-all-durable"), None)
            .to_string();
    assert!(verdict.contains("--set truncation=kip-279"), "{verdict}");
}

#[test]
fn explanation_of_lost_acknowledged_record_fits_in_twelve_lines() {
    let mut cluster = Cluster::new();
    cluster.produce(4, Acks::Leader);
    lose_unreplicated_record(&mut cluster);
    cluster.produce(1, Acks::Leader);
    cluster.restart(1);
    cluster.recover(1, 5);
    cluster.follow(1);
    let results =
        cluster.evaluate(Guarantees { acks: [Acks::Leader].into(), ..Guarantees::default() });
    let verdict =
        Explanation::from_events(&cluster.events, find_result(&results, "any-ack-durable"), None);
    assert!(verdict.lines().len() <= Explanation::LINES_MAX);
    let expected = r#"any-ack-durable violated at step 68 (0.069s): an acknowledged record was lost (orders-0, offset 4, key "5", value "5")
  Acked     at step 65 (0.066s): b1 acknowledged the record to p1 with acks=1 in leader epoch 0
  Replicas  b1 had the record, and the ISR was {1,2,3}; the other logs ended earlier (b2 at offset 4, b3 at offset 4)
  Lost      at step 68 (0.069s): b2 became leader in epoch 1 without the record (log end offset 4)
  Removed   at step 82 (0.083s): b1 truncated its log to offset 4 (from 5) to match the leader
  Now       b2 is the leader in epoch 1 and has a different record at that offset (key "6", value "6", epoch 1)
  Try       tribunal run lost-ack --seed 0x2a17 --set producer.p1.acks=all
  Replay    tribunal run lost-ack --seed 0x2a17
"#;
    assert_eq!(verdict.to_string(), expected);
}

/// Regression test for seed 0x2a3 of `storm`. Broker b2 replicated a record, lost its disk and was
/// fenced. The leader, b1, cannot reach the controller, so b1 still counts b2's replica when it
/// later commits the record.
#[test]
fn lost_replica_counts_toward_min_isr_until_leader_learns_of_loss() {
    let mut cluster = valid_history();
    cluster.crash(3);
    let sent = cluster.start_send(Acks::All);
    let base = cluster.append(&[sent.digest]);
    cluster.replicate(2);
    let leader_isr = cluster.isr.clone();
    cluster.crash(2);
    cluster.push(b(2), WorldFact::DiskReplaced { bytes: 100 });
    cluster.restart(2);
    cluster.advance(base + 1);
    let committed = |isr: &[u16], min_insync| {
        let isr = super::testing::set(isr);
        ReplicaFact::ProduceCommitted {
            partition: ORDERS,
            base: Offset(base),
            last: Offset(base),
            isr,
            min_insync,
        }
    };
    let mut unaware = cluster.clone();
    unaware.push(b(1), committed(&leader_isr, 2));
    unaware.acknowledge(sent, Acks::All, base);
    assert_eq!(unaware.violated(), NO_VIOLATIONS);
    cluster.push(b(1), committed(&[1], 2));
    assert_eq!(
        cluster.violated(),
        ["ack-on-min-isr"],
        "a leader must not commit below min.insync.replicas"
    );
}

/// Regression test for seed 0x1d3 of chaos/compaction. A leader is paused before it learns that its
/// follower has replicated a record. Before the old leader resumes, a new leader takes over and
/// retention deletes the record from that follower.
#[test]
fn replica_counts_toward_min_isr_after_retention_deletes_committed_record() {
    let mut cluster = valid_history();
    cluster.crash(3);
    let sent = cluster.start_send(Acks::All);
    let base = cluster.append(&[sent.digest]);
    cluster.replicate(2);
    let isr = super::testing::set(&cluster.isr);
    let response = ReplicaFact::ProduceCommitted {
        partition: ORDERS,
        base: Offset(base),
        last: Offset(base),
        isr,
        min_insync: 2,
    };
    let start_advanced =
        LogFact::LogStartAdvanced { partition: ORDERS, old: Offset(0), new: Offset(base + 1) };
    let mut uncommitted = cluster.clone();
    cluster.advance(base + 1);
    for cluster in [&mut cluster, &mut uncommitted] {
        let (old, new) = (Offset(0), Offset(base + 1));
        cluster.push(b(2), ReplicaFact::HighWatermarkLearned { partition: ORDERS, old, new });
        cluster.push(b(2), start_advanced.clone());
        cluster.push(b(1), response.clone());
    }
    cluster.acknowledge(sent, Acks::All, base);
    assert_eq!(cluster.violated(), NO_VIOLATIONS);
    assert!(
        uncommitted.violated().contains(&"ack-on-min-isr"),
        "an uncommitted record must not be deleted"
    );
}

/// An idempotent producer retries a batch. The leader recognizes the duplicate even though
/// compaction has removed the batch's records.
#[test]
fn replica_counts_toward_min_isr_after_compaction_removes_retried_batch() {
    let mut cluster = valid_history();
    cluster.crash(3);
    cluster.produce(1, Acks::All);
    let last = Offset(cluster.high_watermark - 1);
    cluster.produce(1, Acks::All);
    cluster.drop_records(cluster.leader, &[(last.0, CleaningReason::Superseded)]);
    let retry_committed = |isr: &[u16]| ReplicaFact::ProduceCommitted {
        partition: ORDERS,
        base: last,
        last,
        isr: super::testing::set(isr),
        min_insync: 2,
    };
    let (mut single_replica, mut unaware, isr) =
        (cluster.clone(), cluster.clone(), cluster.isr.clone());
    // The leader does not know yet that its follower has lost its disk.
    unaware.crash(2);
    unaware.push(b(2), WorldFact::DiskReplaced { bytes: 100 });
    unaware.restart(2);
    for mut cluster in [cluster, unaware] {
        cluster.push(b(cluster.leader), retry_committed(&isr));
        assert!(!cluster.violated().contains(&"ack-on-min-isr"));
    }
    single_replica.push(b(single_replica.leader), retry_committed(&[single_replica.leader]));
    assert!(single_replica.violated().contains(&"ack-on-min-isr"));
}

/// Regression test from a chaos run with min.insync.replicas=1. Broker b3 was the leader in epoch 1
/// and never learned that b2 took over in epoch 2. Meanwhile, the controller moved on to epoch 3.
#[test]
fn stale_leader_is_not_treated_as_current() {
    let mut cluster = valid_history();
    cluster.crash(3);
    let sent = cluster.start_send(Acks::All);
    cluster.isr = vec![2];
    cluster.leader = 2;
    cluster.epoch = cluster.epoch.next();
    cluster.change_partition(Some(2));
    let epoch = cluster.epoch;
    cluster.epoch = epoch.next();
    cluster.change_partition(None);
    cluster.epoch = epoch;
    cluster.apply_roles();
    let base = cluster.append(&[sent.digest]);
    cluster.advance(base + 1);
    cluster.commit_produce(base, base);
    cluster.acknowledge(sent, Acks::All, base);
    assert_eq!(cluster.violated(), NO_VIOLATIONS);
}

/// Records above the high watermark may still be lost, so a leader must not expose them to
/// consumers.
#[test]
fn consumed_records_must_not_be_truncated() {
    let mut cluster = valid_history();
    let digest = cluster.start_send(Acks::Leader).digest;
    let base = cluster.append(&[digest]);
    let epoch = cluster.epoch;
    cluster.push_poll(vec![Cluster::read(base, epoch, digest)]);
    assert_eq!(cluster.violated(), NO_VIOLATIONS);
    cluster.crash(1);
    assert_eq!(cluster.violated(), ["committed-kept", "leader-completeness"]);
}

/// The truncation event is emitted before the log is truncated. If the broker crashes in between,
/// the records that the event reports as truncated may still be in the log. The log must not
/// contain any other records at those offsets.
#[test]
fn records_may_reappear_if_broker_crashes_during_truncation() {
    let mut cluster = valid_history();
    let lost = cluster.log_mut(3).clone();
    cluster.crash(3);
    let end = cluster.end(3);
    cluster.truncate(3, end - 1, TruncationReason::DivergingEpoch);
    cluster.restart(3);
    let mut other = cluster.clone();
    cluster.log_mut(3).clone_from(&lost);
    cluster.recover(3, end);
    assert_eq!(cluster.violated(), NO_VIOLATIONS);
    let epoch = tribunal::ids::LeaderEpoch(9);
    other.begin_epoch(3, epoch);
    other.log_mut(3).push((epoch, Digest(9)));
    other.recover(3, end);
    assert_eq!(other.violated(), ["recovery-prefix"]);
}

/// With acks=1, the first record was acknowledged and then lost when its leader failed. The second
/// record reused the same offset.
#[test]
fn next_record_may_reuse_offset_of_lost_record() {
    let mut cluster = Cluster::new();
    cluster.produce(4, Acks::Leader);
    lose_unreplicated_record(&mut cluster);
    cluster.produce(1, Acks::Leader);
    let order =
        cluster.evaluate(Guarantees { acks: [Acks::Leader].into(), ..Guarantees::default() });
    assert_eq!(find_result(&order, "offset-order").status, Status::Ok);
}

/// A record may appear at a second offset only if the producer resent it.
#[test]
fn record_sent_once_is_read_at_one_offset() {
    let mut cluster = Cluster::new();
    cluster.produce(1, Acks::All);
    cluster.poll();
    let (epoch, digest) = *cluster.log_mut(1).first().expect("b1's log has a record");
    let mut retried = cluster.clone();
    cluster.push_poll(vec![Cluster::read(1, epoch, digest)]);
    assert_eq!(cluster.violated(), ["no-foreign-values"]);
    let retry = ClientFact::SendRetried {
        partition: ORDERS,
        first: SendId(1),
        records: 1,
        code: ErrorCode::RequestTimedOut,
    };
    retried.push(PRODUCER, retry);
    retried.push_poll(vec![Cluster::read(1, epoch, digest)]);
    assert_eq!(retried.violated(), NO_VIOLATIONS);
}

#[test]
fn verdict_lists_inconsistent_offsets_if_high_watermark_exceeds_log_end() {
    let mut cluster = valid_history();
    let (old, new) = (Offset(cluster.high_watermark), Offset(99));
    cluster.push(b(2), ReplicaFact::HighWatermarkLearned { partition: ORDERS, old, new });
    let results = cluster.evaluate(Guarantees::default());
    let verdict =
        Explanation::from_events(&cluster.events, find_result(&results, "offset-bounds"), None)
            .to_string();
    let expected = "orders-0 on b2 has inconsistent offsets: log start offset 0, high watermark \
                    99, log end offset 7";
    assert!(verdict.contains(expected), "{verdict}");
}

#[test]
fn follower_may_discard_its_log_and_resume_at_leader_log_start() {
    let mut cluster = valid_history();
    cluster.crash(3);
    cluster.produce(2, Acks::All);
    cluster.restart(3);
    cluster.push(
        b(3),
        LogFact::LogTruncated {
            partition: ORDERS,
            from: Offset(cluster.end(3)),
            to: Offset(0),
            why: TruncationReason::BehindLogStart,
        },
    );
    cluster.push(
        b(3),
        LogFact::LogStartAdvanced { partition: ORDERS, old: Offset(0), new: Offset(8) },
    );
    let leader_log = cluster.logs.first().cloned().expect("b1 has a log");
    cluster.log_mut(3).clear();
    cluster.log_mut(3).extend(leader_log.into_iter().take(8));
    cluster.replicate(3);
    assert_eq!(cluster.violated(), NO_VIOLATIONS);
}

#[test]
fn counts_all_sends_to_busiest_partition() {
    let mut cluster = Cluster::new();
    let (second, another_producer) =
        (TopicPartition { partition: PartitionIndex(1), ..ORDERS }, ProcessId::Client(9));
    let sends = [
        (PRODUCER, ORDERS),
        (PRODUCER, second),
        (another_producer, second),
        (PRODUCER, ORDERS),
        (PRODUCER, second),
    ];
    for (number, (producer, partition)) in (1..).zip(sends) {
        let digest = Digest(u64::from(number));
        let record =
            Arc::new(SentRecord { key: None, value: None, timestamp: Timestamp(0), digest });
        cluster.push(
            producer,
            ClientFact::SendInvoked { partition, send: SendId(number), acks: Acks::All, record },
        );
    }
    let counts = cluster.counts();
    assert_eq!((counts.sends, counts.busiest_partition_sends), (5, 3));
}

/// The name of a check that tests a property that Kafka does not guarantee. A slow consumer may
/// miss a tombstone even in a valid history. If an anomaly makes a consumer miss records, this
/// check fails only when a missed record is the latest record for its key.
const ADVISORY_CHECK: &str = "reader-up-to-date";

/// Filters `names` down to the checks that always pass on a valid history.
pub(super) fn guaranteed_checks(names: &[&'static str]) -> Vec<&'static str> {
    names.iter().copied().filter(|name| *name != ADVISORY_CHECK).collect()
}

/// If an idempotent producer retries a batch with a new producer epoch, the broker cannot detect
/// the duplicate (KIP-360). The check allows such a duplicate only if another send expired earlier
/// or if the original record was deleted.
#[test]
fn idempotent_producer_may_duplicate_only_after_send_timeout_or_deletion() {
    let duplicate_status = |times_out: bool, is_deleted: bool| {
        let mut cluster = valid_history();
        let lost = cluster.start_send(Acks::All);
        let sent = cluster.start_send(Acks::All);
        if times_out {
            let (send, digest, code) = (lost.send, lost.digest, ErrorCode::RequestTimedOut);
            cluster
                .push(PRODUCER, ClientFact::SendUnknown { partition: ORDERS, send, digest, code });
        }
        let first = cluster.append(&[sent.digest]);
        cluster.replicate_all();
        cluster.advance(first + 1);
        if is_deleted {
            let new = Offset(first + 1);
            cluster.push(
                b(cluster.leader),
                LogFact::LogStartAdvanced { partition: ORDERS, old: Offset(0), new },
            );
        }
        // The response to the stored attempt is lost, and the next attempt is rejected.
        for code in [ErrorCode::RequestTimedOut, ErrorCode::OutOfOrderSequenceNumber] {
            cluster.push(
                PRODUCER,
                ClientFact::SendRetried { partition: ORDERS, first: sent.send, records: 1, code },
            );
        }
        let second = cluster.append(&[sent.digest]);
        cluster.replicate_all();
        cluster.advance(second + 1);
        let guarantees = Guarantees { idempotent: [PRODUCER].into(), ..Guarantees::default() };
        find_result(&cluster.evaluate(guarantees), "no-duplicates").status
    };
    assert_eq!(duplicate_status(false, false), Status::Violated);
    assert_ne!(duplicate_status(true, false), Status::Violated);
    assert_ne!(duplicate_status(false, true), Status::Violated);
}
