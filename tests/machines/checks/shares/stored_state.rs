//! The rules for the state that the share coordinator stores and that a new leader loads.

use super::*;
use tribunal::check::KnownKafkaBug;

#[test]
fn new_leader_may_redeliver_record_only_if_its_ack_was_not_stored() {
    let redelivered = |is_stored: bool| {
        violated_after(|cluster| {
            if is_stored {
                accept(cluster, 0);
            } else {
                acquire(cluster, "a", 0, 1);
            }
            load(cluster, 0, Arc::default());
            acquire(cluster, "b", 0, 1);
        })
    };
    assert_eq!(redelivered(false), NO_VIOLATIONS);
    assert_eq!(redelivered(true), ["share-no-redelivery"]);
}

#[test]
fn redelivery_may_overwrite_stored_ack_only_if_state_write_returned_error() {
    let redelivered = |is_confirmed: bool, delivery_count: u16| {
        violated_after(|cluster| {
            start_accepting(cluster, 0);
            store(cluster, 0);
            if is_confirmed {
                settle(cluster, "a", 0);
            } else {
                fail_settling(cluster, ErrorCode::CoordinatorNotAvailable);
                cluster.wait(Duration::from_secs(1));
                expire(cluster);
                let (member, reason, batches) = (
                    Arc::new("a".to_owned()),
                    SettleReason::LockExpired,
                    state(0, RecordState::Available, 1),
                );
                cluster.push(
                    b(1),
                    ShareFact::RecordsSettled {
                        group: group(),
                        partition: ORDERS,
                        member,
                        why: reason,
                        batches,
                    },
                );
                acquire(cluster, "a", 0, 2);
                release(cluster, 0, 2);
            }
            let available = StateBatch {
                first: Offset(0),
                last: Offset(0),
                state: RecordState::Available,
                delivery_count,
            };
            load(cluster, 0, Arc::new(vec![available]));
            acquire(cluster, "b", 0, delivery_count + 1);
        })
    };
    assert_eq!(redelivered(false, 2), NO_VIOLATIONS);
    assert_eq!(redelivered(false, 1), ["share-no-redelivery"]);
    assert_eq!(redelivered(true, 2), ["share-no-redelivery"]);
}

#[test]
fn acknowledgment_must_be_stored_before_it_takes_effect() {
    let unstored = |cluster: &mut Cluster| {
        start_accepting(cluster, 0);
        settle(cluster, "a", 0);
    };
    assert_eq!(violated_after(unstored), ["share-no-redelivery"]);
}

#[test]
fn ack_succeeds_only_if_stored() {
    for is_stored in [false, true] {
        let violated = violated_after(|cluster| {
            acquire(cluster, "a", 0, 1);
            if is_stored {
                store(cluster, 0);
            }
            let ranges = Arc::new(vec![(Offset(0), Offset(0))]);
            cluster.push(
                CONSUMER,
                ShareFact::ShareAcknowledgmentSucceeded {
                    group: group(),
                    partition: ORDERS,
                    ranges,
                },
            );
        });
        assert_eq!(violated.contains(&"share-no-redelivery"), !is_stored);
    }
}

#[test]
fn write_from_replaced_leader_must_fail() {
    for is_sent_first in [false, true] {
        let violated = violated_after(|cluster| {
            let send = |cluster: &mut Cluster| {
                start_settling(cluster, "a", SettleReason::Accepted, RecordState::Acknowledged, 5);
            };
            acquire(cluster, "a", 0, 1);
            if is_sent_first {
                send(cluster);
            }
            let (epoch, start, batches) = (LeaderEpoch(1), Offset(0), Arc::default());
            cluster.push(
                b(3),
                ShareFact::SharePartitionLoaded {
                    group: group(),
                    partition: ORDERS,
                    epoch,
                    start,
                    batches,
                },
            );
            if !is_sent_first {
                send(cluster);
            }
            store(cluster, 0);
            settle(cluster, "a", 0);
        });
        assert_eq!(violated.contains(&"share-no-redelivery"), !is_sent_first);
    }
}

/// Lets b3 load the share partition in the next leader epoch.
fn fail_over(cluster: &mut Cluster, batches: Arc<Vec<StateBatch>>) {
    let (epoch, start) = (LeaderEpoch(1), Offset(0));
    cluster.push(
        b(3),
        ShareFact::SharePartitionLoaded {
            group: group(),
            partition: ORDERS,
            epoch,
            start,
            batches,
        },
    );
}

#[test]
fn new_leader_loads_stored_delivery_count() {
    let violated = |loaded: Option<u16>| {
        violated_after(|cluster| {
            for count in [1, 2] {
                acquire(cluster, "a", 0, count);
                release(cluster, 0, count);
            }
            fail_over(
                cluster,
                loaded.map(|count| state(0, RecordState::Available, count)).unwrap_or_default(),
            );
        })
    };
    assert_eq!(violated(Some(2)), NO_VIOLATIONS);
    for wrong in [None, Some(1), Some(3)] {
        assert_eq!(violated(wrong), ["share-no-redelivery"], "{wrong:?}");
    }
}

#[test]
fn new_leader_must_not_load_acknowledgment_that_was_never_written() {
    for offset in [0, 1] {
        let violated = violated_after(|cluster| {
            start_accepting(cluster, 0);
            fail_over(cluster, acknowledged_state(offset));
        });
        assert_eq!(violated, if offset == 0 { &[][..] } else { &["share-start-offset"] });
    }
}

#[test]
fn stored_start_offset_must_not_exceed_leader_start_offset() {
    let ahead = |cluster: &mut Cluster| {
        let (start, batches) = (Offset(1), Arc::default());
        cluster.push(
            b(2),
            ShareFact::ShareStateStored { group: group(), partition: ORDERS, start, batches },
        );
    };
    assert_eq!(violated_after(ahead), ["share-start-offset"]);
}

/// Accepts offset 0, requests a change of the state if `is_by_operator` is set, and then
/// initializes the state again.
fn reinitialized_cluster(is_by_operator: Option<bool>) -> Cluster {
    let mut cluster = serving_cluster();
    accept(&mut cluster, 0);
    if let Some(is_by_operator) = is_by_operator {
        cluster.push(
            b(3),
            ShareFact::ShareStateRequested { group: group(), partition: ORDERS, is_by_operator },
        );
    }
    cluster.push(
        b(2),
        ShareFact::ShareStateInitialized { group: group(), partition: ORDERS, start: None },
    );
    cluster
}

#[test]
fn only_operator_may_discard_stored_acknowledgments() {
    let result = |is_by_operator| {
        let mut cluster = reinitialized_cluster(is_by_operator);
        load(&mut cluster, 0, Arc::default());
        acquire(&mut cluster, "a", 0, 1);
        let results = cluster.evaluate(Guarantees::default());
        (
            cluster.violated().contains(&"share-no-redelivery"),
            find_result(&results, "share-no-redelivery").known,
        )
    };
    assert_eq!(result(Some(true)), (false, None));
    assert_eq!(result(Some(false)), (true, None));
    assert_eq!(result(None), (false, Some(KnownKafkaBug::LateShareInitialization)));
}

#[test]
fn skipping_records_counts_as_known_kafka_bug_only_after_late_initialization() {
    let result = |is_by_operator| {
        let mut cluster = reinitialized_cluster(is_by_operator);
        load(&mut cluster, 3, Arc::default());
        (
            cluster.violated(),
            find_result(&cluster.evaluate(Guarantees::default()), "share-start-offset").known,
        )
    };
    assert_eq!(result(Some(false)), (vec!["share-start-offset"], None));
    assert_eq!(result(None), (vec![], Some(KnownKafkaBug::LateShareInitialization)));
}
