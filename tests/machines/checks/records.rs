//! Tests that every check detects the incorrect behavior that it was written for, and that no check fails on a valid event history.

use std::sync::Arc;

use super::anomalies::{ANOMALIES, lose_a_sole_copy, lose_what_only_the_leader_had};
use super::testing::{Cluster, NOTHING, ORDERS, PRODUCER, b, named};
use tribunal::check::loss::Verdict;
use tribunal::check::{CLAIMS, Checks, Promises, Status};
use tribunal::error::ErrorCode;
use tribunal::event::{Acks, CleaningReason, ClientFact, LogFact, ReplicaFact, SentRecord, TruncationReason, WorldFact};
use tribunal::ids::{Digest, Offset, PartitionIndex, ProcessId, SendId, TopicPartition};
use tribunal::time::{Duration, Timestamp};

/// Builds a valid history that exercises many features.
pub(super) fn weather() -> Cluster {
    let mut cluster = Cluster::new();
    cluster.begin_group();
    cluster.produce(3, Acks::All);
    cluster.poll();
    cluster.process(&cluster.committed_from(0));
    cluster.crash(1);
    cluster.produce(2, Acks::Leader);
    cluster.come_back(1);
    cluster.elect(1);
    cluster.produce(2, Acks::All);
    cluster.crash(3);
    cluster.come_back(3);
    cluster.poll();
    cluster.clean(2);
    cluster.clean(1);
    cluster.keep_status();
    cluster.add_voter();
    cluster.probe(2, 1, 1);
    cluster
}

/// The checks that are tested elsewhere, either by full scenarios in `tests/runs/broken_rules.rs` or in dedicated tests.
const TESTED_ELSEWHERE: &[&str] = &[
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
];

#[test]
fn the_table_has_every_claim_and_each_has_its_anomaly() {
    let claims: Vec<&str> = CLAIMS.iter().map(|claim| claim.name).collect();
    let table: Vec<&str> = Checks::new(Promises::default()).finish().iter().map(|result| result.name).collect();
    assert_eq!(table, claims);
    let anomalies: Vec<&str> = ANOMALIES.iter().map(|anomaly| anomaly.name).collect();
    let tested_here: Vec<&str> = claims.into_iter().filter(|name| !TESTED_ELSEWHERE.contains(name)).collect();
    assert_eq!(anomalies, tested_here);
}

#[test]
fn a_valid_history_with_crashes_and_elections_puts_every_claim_to_the_test_and_holds() {
    let mut cluster = weather();
    cluster.wait(Duration::from_secs(20));
    cluster.finish();
    for result in cluster.judge(Promises::default()).iter().filter(|result| !TESTED_ELSEWHERE.contains(&result.name)) {
        assert_eq!(result.status, Status::Ok, "{result:?}");
    }
}

#[test]
fn every_check_finds_its_anomaly_and_only_its_companions_find_it_too() {
    for anomaly in ANOMALIES {
        let mut cluster = weather();
        (anomaly.inject)(&mut cluster);
        let expected = CLAIMS.iter().map(|claim| claim.name);
        let expected: Vec<&str> = expected.filter(|name| *name == anomaly.name || anomaly.companions.contains(name)).collect();
        let violated = cluster.violated();
        assert_eq!(promised(&violated), promised(&expected), "after the anomaly of {}", anomaly.name);
        assert!(violated.contains(&anomaly.name), "after the anomaly of {}", anomaly.name);
    }
}

#[test]
fn an_empty_run_exercises_nothing() {
    for result in Checks::new(Promises::default()).finish() {
        assert_eq!(result.status, Status::NotExercised, "{result:?}");
    }
}

#[test]
fn a_promise_that_is_not_made_is_never_called_ok_and_decides_only_when_it_is_named() {
    let mut cluster = weather();
    lose_a_sole_copy(&mut cluster);
    let unclean = Promises { unclean_leader_election: true, ..Promises::default() };
    let results = cluster.judge(unclean.clone());
    let lost = named(&results, "acks-all-durable");
    assert_eq!((lost.status, lost.decides), (Status::NotPromised, false));
    assert!(lost.detail.contains("in this run, an acknowledged record was lost"), "{}", lost.detail);
    let advisory = named(&results, "any-ack-durable");
    assert_eq!((advisory.status, advisory.decides), (Status::Violated, false));

    let named_too = Promises { named: ["acks-all-durable".to_owned()].into(), ..unclean };
    let results = cluster.judge(named_too);
    let lost = named(&results, "acks-all-durable");
    assert_eq!((lost.status, lost.decides), (Status::Violated, true));
}

#[test]
fn an_acknowledged_record_on_one_live_replica_of_three_is_at_risk() {
    let mut cluster = weather();
    let sent = cluster.invoke(Acks::Leader);
    let offset = cluster.append(&[sent.digest]);
    cluster.acknowledge(sent, Acks::Leader, offset);
    let results = cluster.judge(Promises::default());
    assert_eq!(named(&results, "any-ack-durable").status, Status::AtRisk);
    assert_eq!(named(&results, "acks-all-durable").status, Status::Ok);
}

#[test]
fn a_retried_record_may_stand_twice_and_out_of_order_where_nothing_else_is_promised() {
    let mut cluster = Cluster::new();
    let (first, second) = (cluster.invoke(Acks::Leader), cluster.invoke(Acks::Leader));
    for send in [first.send, second.send] {
        let code = ErrorCode::RequestTimedOut;
        cluster.push(PRODUCER, ClientFact::SendRetried { partition: ORDERS, first: send, records: 1, code });
    }
    let base = cluster.append(&[second.digest, first.digest, first.digest]);
    cluster.replicate(2);
    cluster.replicate(3);
    cluster.advance(base + 3);
    cluster.acknowledge(second, Acks::Leader, base);
    cluster.acknowledge(first, Acks::Leader, base + 1);
    let results = cluster.judge(Promises::default());
    assert_eq!(named(&results, "no-duplicates").status, Status::NotPromised);
    assert_eq!(named(&results, "offset-order").status, Status::NotPromised);
    let in_order = Promises { in_order: [PRODUCER].into(), ..Promises::default() };
    assert_eq!(named(&cluster.judge(in_order), "offset-order").status, Status::Violated);
}

#[test]
fn a_send_that_is_acknowledged_after_another_leader_was_elected_without_it_is_lost_there_and_then() {
    let mut cluster = weather();
    let (old, sent) = (cluster.leader, cluster.invoke(Acks::Leader));
    let offset = cluster.append(&[sent.digest]);
    cluster.crash(old);
    cluster.acknowledge(sent, Acks::Leader, offset);
    assert_eq!(cluster.violated(), ["any-ack-durable"]);
}

#[test]
fn a_straggler_that_leads_an_epoch_long_past_breaks_nothing() {
    let mut cluster = weather();
    let (epoch, end) = (cluster.epoch, Offset(cluster.end(3)));
    cluster.crash(3);
    cluster.elect(2);
    cluster.produce(2, Acks::All);
    let isr = super::testing::set(&[1, 2, 3]);
    let old = tribunal::ids::LeaderEpoch(epoch.0);
    cluster.push(b(3), ReplicaFact::BecameLeader { partition: ORDERS, epoch: old, end, high_watermark: Offset(0), isr });
    assert_eq!(cluster.violated(), ["single-leader-per-epoch"], "b3 takes an epoch that was b1's, and that alone is wrong");
}

#[test]
fn the_old_truncation_rule_breaks_six_claims_and_its_verdict_names_the_new_one() {
    let mut cluster = weather();
    cluster.produce(1, Acks::All);
    cluster.crash(1);
    cluster.cut(3, cluster.end(3) - 1, TruncationReason::HighWatermark);
    cluster.crash(2);
    let violated = cluster.violated();
    let expected = ["acks-all-durable", "any-ack-durable", "committed-kept", "strong-isr", "weak-isr", "leader-completeness"];
    assert_eq!(violated, expected);
    let results = cluster.judge(Promises::default());
    let verdict = Verdict::of(&cluster.events, named(&results, "acks-all-durable"), None).to_string();
    assert!(verdict.contains("--set truncation=kip-279"), "{verdict}");
}

#[test]
fn the_verdict_of_a_lost_acknowledgement_tells_its_story_in_twelve_lines() {
    let mut cluster = Cluster::new();
    cluster.produce(4, Acks::Leader);
    lose_what_only_the_leader_had(&mut cluster);
    cluster.produce(1, Acks::Leader);
    cluster.restart(1);
    cluster.recover(1, 5);
    cluster.follow(1);
    let results = cluster.judge(Promises { acks: [Acks::Leader].into(), ..Promises::default() });
    let verdict = Verdict::of(&cluster.events, named(&results, "any-ack-durable"), None);
    assert!(verdict.lines().len() <= Verdict::LINES_MAX);
    let expected = r#"any-ack-durable violated at step 68 (0.069s): an acknowledged record was lost (orders-0, offset 4, key "5", value "5")
  Acked     at step 65 (0.066s): b1 acknowledged the record to p1 with acks=1 in leader epoch 0
  Replicas  b1 had the record, and the ISR was {1,2,3}; the other logs ended earlier (b2 at offset 4, b3 at offset 4)
  Lost      at step 68 (0.069s): b2 became leader in epoch 1 without the record (log end offset 4)
  Removed   at step 82 (0.083s): b1 truncated its log to offset 4 (from 5) to match the leader
  Now       b2 is the leader in epoch 1 and has a different record at that offset (key "6", value "6", epoch 1)
  Cause     With acks=1, the leader responds before any follower has the record.
  Fix       Try producer.p1.acks=all: the leader then waits for all in-sync replicas.
            tribunal run lost-ack --seed 0x2A17 --set producer.p1.acks=all
  Replay    tribunal run lost-ack --seed 0x2A17
"#;
    assert_eq!(verdict.to_string(), expected);
}

/// Regression test for seed 0x2a3 of `storm`. Broker b2 replicated a record, lost its disk and was fenced. The leader, b1, cannot
/// reach the controller, so b1 still counts b2's replica when it later commits the record.
#[test]
fn a_leader_may_count_on_a_copy_whose_loss_only_the_controller_knows_of() {
    let mut cluster = weather();
    cluster.crash(3);
    let sent = cluster.invoke(Acks::All);
    let base = cluster.append(&[sent.digest]);
    cluster.replicate(2);
    let known = cluster.isr.clone();
    cluster.crash(2);
    cluster.push(b(2), WorldFact::DiskReplaced { bytes: 100 });
    cluster.restart(2);
    cluster.advance(base + 1);
    let committed = |isr: &[u16], min_insync| {
        let isr = super::testing::set(isr);
        ReplicaFact::ProduceCommitted { partition: ORDERS, base: Offset(base), last: Offset(base), isr, min_insync }
    };
    let mut unaware = cluster.clone();
    unaware.push(b(1), committed(&known, 2));
    unaware.acknowledge(sent, Acks::All, base);
    assert_eq!(unaware.violated(), NOTHING);
    cluster.push(b(1), committed(&[1], 2));
    assert_eq!(cluster.violated(), ["ack-on-min-isr"], "a leader that knows may not");
}

/// Regression test for seed 0x1d3 of chaos/compaction. A leader is paused before it learns that its follower has replicated a
/// record. Before the old leader resumes, a new leader takes over and retention deletes the record from that follower.
#[test]
fn a_leader_may_count_on_a_copy_that_was_committed_and_is_below_the_log_start_by_now() {
    let mut cluster = weather();
    cluster.crash(3);
    let sent = cluster.invoke(Acks::All);
    let base = cluster.append(&[sent.digest]);
    cluster.replicate(2);
    let isr = super::testing::set(&cluster.isr);
    let answer = ReplicaFact::ProduceCommitted { partition: ORDERS, base: Offset(base), last: Offset(base), isr, min_insync: 2 };
    let let_go = LogFact::LogStartAdvanced { partition: ORDERS, old: Offset(0), new: Offset(base + 1) };
    let mut uncommitted = cluster.clone();
    cluster.advance(base + 1);
    for cluster in [&mut cluster, &mut uncommitted] {
        let (old, new) = (Offset(0), Offset(base + 1));
        cluster.push(b(2), ReplicaFact::HighWatermarkLearned { partition: ORDERS, old, new });
        cluster.push(b(2), let_go.clone());
        cluster.push(b(1), answer.clone());
    }
    cluster.acknowledge(sent, Acks::All, base);
    assert_eq!(cluster.violated(), NOTHING);
    assert!(uncommitted.violated().contains(&"ack-on-min-isr"), "an uncommitted record must not be deleted");
}

/// An idempotent producer retries a batch. The leader recognizes the duplicate even though compaction has removed the batch's
/// records.
#[test]
fn an_answer_for_records_that_were_cleaned_counts_the_copies_that_had_them() {
    let mut cluster = weather();
    cluster.crash(3);
    cluster.produce(1, Acks::All);
    let last = Offset(cluster.high_watermark - 1);
    cluster.produce(1, Acks::All);
    cluster.drop_records(cluster.leader, &[(last.0, CleaningReason::Superseded)]);
    let again = |isr: &[u16]| ReplicaFact::ProduceCommitted {
        partition: ORDERS,
        base: last,
        last,
        isr: super::testing::set(isr),
        min_insync: 2,
    };
    let (mut alone, mut unaware, isr) = (cluster.clone(), cluster.clone(), cluster.isr.clone());
    // The leader does not know yet that its follower has lost its disk.
    unaware.crash(2);
    unaware.push(b(2), WorldFact::DiskReplaced { bytes: 100 });
    unaware.restart(2);
    for mut cluster in [cluster, unaware] {
        cluster.push(b(cluster.leader), again(&isr));
        assert!(!cluster.violated().contains(&"ack-on-min-isr"));
    }
    alone.push(b(alone.leader), again(&[alone.leader]));
    assert!(alone.violated().contains(&"ack-on-min-isr"));
}

/// Regression test from a chaos run with min.insync.replicas=1. Broker b3 was the leader in epoch 1 and never learned that b2 took
/// over in epoch 2. Meanwhile, the controller moved on to epoch 3.
#[test]
fn who_leads_an_epoch_long_past_is_not_who_leads_by_now() {
    let mut cluster = weather();
    cluster.crash(3);
    let sent = cluster.invoke(Acks::All);
    cluster.isr = vec![2];
    cluster.leader = 2;
    cluster.epoch = cluster.epoch.next();
    cluster.change_partition(Some(2));
    let epoch = cluster.epoch;
    cluster.epoch = epoch.next();
    cluster.change_partition(None);
    cluster.epoch = epoch;
    cluster.take_roles();
    let base = cluster.append(&[sent.digest]);
    cluster.advance(base + 1);
    cluster.answer(base, base);
    cluster.acknowledge(sent, Acks::All, base);
    assert_eq!(cluster.violated(), NOTHING);
}

/// Records above the high watermark may still be lost, so a leader must not expose them to consumers.
#[test]
fn what_was_read_must_not_be_taken_back() {
    let mut cluster = weather();
    let digest = cluster.invoke(Acks::Leader).digest;
    let base = cluster.append(&[digest]);
    let epoch = cluster.epoch;
    cluster.push_poll(vec![Cluster::read(base, epoch, digest)]);
    assert_eq!(cluster.violated(), NOTHING);
    cluster.crash(1);
    assert_eq!(cluster.violated(), ["committed-kept", "leader-completeness"]);
}

/// The truncation event is emitted before the log is truncated. If the broker crashes in between, the records that the event
/// reports as truncated may still be in the log. The log must not contain any other records at those offsets.
#[test]
fn a_reported_truncation_may_never_have_happened() {
    let mut cluster = weather();
    let lost = cluster.log_mut(3).clone();
    cluster.crash(3);
    let end = cluster.end(3);
    cluster.cut(3, end - 1, TruncationReason::DivergingEpoch);
    cluster.restart(3);
    let mut other = cluster.clone();
    cluster.log_mut(3).clone_from(&lost);
    cluster.recover(3, end);
    assert_eq!(cluster.violated(), NOTHING);
    let epoch = tribunal::ids::LeaderEpoch(9);
    other.begin_epoch(3, epoch);
    other.log_mut(3).push((epoch, Digest(9)));
    other.recover(3, end);
    assert_eq!(other.violated(), ["recovery-prefix"]);
}

/// With acks=1, the first record was acknowledged and then lost when its leader failed. The second record reused the same offset.
#[test]
fn a_lost_record_gives_its_offset_up_to_the_next_of_its_producer() {
    let mut cluster = Cluster::new();
    cluster.produce(4, Acks::Leader);
    lose_what_only_the_leader_had(&mut cluster);
    cluster.produce(1, Acks::Leader);
    let order = cluster.judge(Promises { acks: [Acks::Leader].into(), ..Promises::default() });
    assert_eq!(named(&order, "offset-order").status, Status::Ok);
}

/// A record may appear at a second offset only if the producer resent it.
#[test]
fn what_was_sent_once_is_read_at_one_offset() {
    let mut cluster = Cluster::new();
    cluster.produce(1, Acks::All);
    cluster.poll();
    let (epoch, digest) = *cluster.log_mut(1).first().expect("it was produced");
    let mut retried = cluster.clone();
    cluster.push_poll(vec![Cluster::read(1, epoch, digest)]);
    assert_eq!(cluster.violated(), ["no-foreign-values"]);
    let retry = ClientFact::SendRetried { partition: ORDERS, first: SendId(1), records: 1, code: ErrorCode::RequestTimedOut };
    retried.push(PRODUCER, retry);
    retried.push_poll(vec![Cluster::read(1, epoch, digest)]);
    assert_eq!(retried.violated(), NOTHING);
}

#[test]
fn a_verdict_on_any_other_check_says_what_was_found() {
    let mut cluster = weather();
    let (old, new) = (Offset(cluster.high_watermark), Offset(99));
    cluster.push(b(2), ReplicaFact::HighWatermarkLearned { partition: ORDERS, old, new });
    let results = cluster.judge(Promises::default());
    let verdict = Verdict::of(&cluster.events, named(&results, "offset-bounds"), None).to_string();
    let expected = "orders-0 on b2 has inconsistent offsets: log start offset 0, high watermark 99, log end offset 7";
    assert!(verdict.contains(expected), "{verdict}");
}

#[test]
fn a_follower_that_begins_anew_at_the_leaders_log_start_matches_it_from_there() {
    let mut cluster = weather();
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
    cluster.push(b(3), LogFact::LogStartAdvanced { partition: ORDERS, old: Offset(0), new: Offset(8) });
    let leader_log = cluster.logs.first().cloned().expect("b1 has a log");
    cluster.log_mut(3).clear();
    cluster.log_mut(3).extend(leader_log.into_iter().take(8));
    cluster.replicate(3);
    assert_eq!(cluster.violated(), NOTHING);
}

#[test]
fn the_sends_of_all_producers_to_the_busiest_partition_are_counted() {
    let mut cluster = Cluster::new();
    let (second, another_producer) = (TopicPartition { partition: PartitionIndex(1), ..ORDERS }, ProcessId::Client(9));
    let sends = [(PRODUCER, ORDERS), (PRODUCER, second), (another_producer, second), (PRODUCER, ORDERS), (PRODUCER, second)];
    for (number, (producer, partition)) in (1..).zip(sends) {
        let digest = Digest(u64::from(number));
        let record = Arc::new(SentRecord { key: None, value: None, timestamp: Timestamp(0), digest });
        cluster.push(producer, ClientFact::SendInvoked { partition, send: SendId(number), acks: Acks::All, record });
    }
    let counts = cluster.counts();
    assert_eq!((counts.sends, counts.busiest_partition_sends), (5, 3));
}

/// The name of a check that tests a property that Kafka does not guarantee. A slow consumer may miss a tombstone even in a valid
/// history. If an anomaly makes a consumer miss records, this check fails only when a missed record is the latest record for its
/// key.
const TOO_LATE: &str = "reader-up-to-date";

/// Filters `names` down to the checks that always pass on a valid history.
pub(super) fn promised(names: &[&'static str]) -> Vec<&'static str> {
    names.iter().copied().filter(|name| *name != TOO_LATE).collect()
}

/// If an idempotent producer retries a batch with a new producer epoch, the broker cannot detect the duplicate (KIP-360). The check
/// allows such a duplicate only if another send expired earlier or if the original record was deleted.
#[test]
fn a_second_copy_needs_a_reason() {
    let copies = |gives_up: bool, is_deleted: bool| {
        let mut cluster = weather();
        let lost = cluster.invoke(Acks::All);
        let sent = cluster.invoke(Acks::All);
        if gives_up {
            let (send, digest, code) = (lost.send, lost.digest, ErrorCode::RequestTimedOut);
            cluster.push(PRODUCER, ClientFact::SendUnknown { partition: ORDERS, send, digest, code });
        }
        let first = cluster.append(&[sent.digest]);
        cluster.replicate_all();
        cluster.advance(first + 1);
        if is_deleted {
            let new = Offset(first + 1);
            cluster.push(b(cluster.leader), LogFact::LogStartAdvanced { partition: ORDERS, old: Offset(0), new });
        }
        let code = ErrorCode::OutOfOrderSequenceNumber;
        cluster.push(PRODUCER, ClientFact::SendRetried { partition: ORDERS, first: sent.send, records: 1, code });
        let second = cluster.append(&[sent.digest]);
        cluster.replicate_all();
        cluster.advance(second + 1);
        let promises = Promises { idempotent: [PRODUCER].into(), ..Promises::default() };
        named(&cluster.judge(promises), "no-duplicates").status
    };
    assert_eq!(copies(false, false), Status::Violated);
    assert_ne!(copies(true, false), Status::Violated);
    assert_ne!(copies(false, true), Status::Violated);
}
