//! Uses a handwritten log to test the check that validates an idempotent producer's sequence
//! numbers.

use std::sync::Arc;

use super::testing::{Cluster, ORDERS, b, find_result};
use tribunal::check::{Guarantees, Status};
use tribunal::event::{BatchFacts, LogFact, ProducerFacts, TruncationReason};
use tribunal::ids::{
    Digest, LeaderEpoch, Offset, PartitionIndex, ProducerEpoch, ProducerId, Sequence,
    TopicPartition,
};

/// Returns the check's status after the leader appends one producer's batches, each given as epoch,
/// first sequence number and record count.
fn status_after(batches: &[(u16, u32, u64)]) -> Status {
    let mut cluster = Cluster::new();
    let mut base = 0;
    for (epoch, first, count) in batches {
        let digests: Vec<Digest> = (base..base + count).map(Digest).collect();
        let producer = ProducerFacts {
            id: ProducerId(7),
            epoch: ProducerEpoch(*epoch),
            base_sequence: Sequence(*first),
        };
        let batch = BatchFacts {
            producer: Some(producer),
            ..(*Cluster::batch(base, LeaderEpoch(0), &digests)).clone()
        };
        cluster.push(b(1), LogFact::RecordsAppended { partition: ORDERS, batch: Arc::new(batch) });
        base += count;
    }
    find_result(&cluster.evaluate(Guarantees::default()), "producer-sequences").status
}

#[test]
fn detects_gap_duplicate_and_stale_epoch() {
    assert_eq!(status_after(&[(0, 0, 3)]), Status::NotExercised);
    assert_eq!(status_after(&[(0, 0, 3), (0, 3, 1), (1, 0, 2)]), Status::Ok);
    assert_eq!(status_after(&[(0, 0, 3), (0, 4, 1)]), Status::Violated);
    assert_eq!(status_after(&[(0, 0, 3), (0, 0, 3)]), Status::Violated);
    assert_eq!(status_after(&[(0, 0, 1), (1, 1, 1)]), Status::Violated);
    assert_eq!(status_after(&[(1, 0, 1), (0, 0, 1)]), Status::Violated);
}

/// Returns the check's status after a producer's first batch on b1, which starts at sequence number
/// `first`. If `before` is set, that event follows an earlier batch of the producer on b2.
fn status_after_first_batch(before: Option<LogFact>, first: u32) -> Status {
    let mut cluster = Cluster::new();
    let appended = |sequence| {
        let producer = ProducerFacts {
            id: ProducerId(7),
            epoch: ProducerEpoch(0),
            base_sequence: Sequence(sequence),
        };
        let batch = BatchFacts {
            producer: Some(producer),
            ..(*Cluster::batch(0, LeaderEpoch(0), &[Digest(1)])).clone()
        };
        LogFact::RecordsAppended { partition: ORDERS, batch: Arc::new(batch) }
    };
    if let Some(fact) = before {
        cluster.push(b(2), appended(0));
        cluster.push(b(1), fact);
    }
    cluster.push(b(1), appended(first));
    find_result(&cluster.evaluate(Guarantees::default()), "producer-sequences").status
}

#[test]
fn sequence_starts_at_0_unless_batches_were_lost() {
    assert_eq!(status_after_first_batch(None, 0), Status::NotExercised);
    assert_eq!(status_after_first_batch(None, 5), Status::Violated);
    assert_eq!(
        status_after_first_batch(
            Some(LogFact::ProducersForgotten { partition: ORDERS, producers: 1 }),
            5
        ),
        Status::NotExercised
    );
    let other = TopicPartition { partition: PartitionIndex(8), ..ORDERS };
    assert_eq!(
        status_after_first_batch(
            Some(LogFact::ProducersForgotten { partition: other, producers: 1 }),
            5
        ),
        Status::Violated
    );
}

#[test]
fn truncation_discards_producer_state_of_deleted_batches() {
    let status = |is_deleted: bool, is_truncated: bool| {
        let mut cluster = Cluster::new();
        let append = |cluster: &mut Cluster, base, sequence| {
            let producer = ProducerFacts {
                id: ProducerId(7),
                epoch: ProducerEpoch(0),
                base_sequence: Sequence(sequence),
            };
            let batch = BatchFacts {
                producer: Some(producer),
                ..(*Cluster::batch(base, LeaderEpoch(0), &[Digest(base)])).clone()
            };
            cluster
                .push(b(1), LogFact::RecordsAppended { partition: ORDERS, batch: Arc::new(batch) });
        };
        append(&mut cluster, 0, 0);
        append(&mut cluster, 1, 1);
        if is_deleted {
            cluster.push(
                b(1),
                LogFact::LogStartAdvanced { partition: ORDERS, old: Offset(0), new: Offset(1) },
            );
        }
        if is_truncated {
            let reason = TruncationReason::HighWatermark;
            cluster.push(
                b(1),
                LogFact::LogTruncated {
                    partition: ORDERS,
                    from: Offset(2),
                    to: Offset(1),
                    why: reason,
                },
            );
        }
        append(&mut cluster, if is_truncated { 1 } else { 2 }, 9);
        find_result(&cluster.evaluate(Guarantees::default()), "producer-sequences").status
    };
    assert_eq!(
        [status(true, true), status(true, false), status(false, true)],
        [Status::Ok, Status::Violated, Status::Violated]
    );
}
