//! The rules for the locks that a partition leader holds.

use super::*;

#[test]
fn record_is_locked_by_one_member_at_a_time_and_each_delivery_is_counted() {
    assert_eq!(
        violated_after(|cluster| [("a", 1), ("b", 2)]
            .into_iter()
            .for_each(|(member, count)| acquire(cluster, member, 0, count))),
        ["share-one-holder"]
    );
    assert_eq!(violated_after(|cluster| acquire(cluster, "a", 0, 2)), ["share-one-holder"]);
    let accepted_by_another = |cluster: &mut Cluster| {
        start_accepting(cluster, 0);
        store(cluster, 0);
        settle(cluster, "b", 0);
    };
    assert_eq!(violated_after(accepted_by_another), ["share-one-holder"]);
}

#[test]
fn next_record_state_depends_on_acknowledgment_type_and_delivery_limit() {
    use RecordState::{Acknowledged, Archived, Available};
    use SettleReason::{Accepted, Rejected, Released, SessionClosed};
    let cases = [
        (Accepted, 1, Acknowledged),
        (Rejected, 5, Archived),
        (Released, 2, Available),
        (Released, 1, Archived),
        (SessionClosed, 2, Available),
    ];
    for (reason, limit, expected) in cases {
        for state in [Acknowledged, Archived, Available] {
            let is_violated =
                breaks_a_lock_rule(|cluster| start_settling(cluster, "a", reason, state, limit));
            assert_eq!(
                is_violated,
                state != expected,
                "{reason:?} with limit {limit} as {state:?}"
            );
        }
    }
}

#[test]
fn only_holder_can_renew_or_end_lock() {
    for member in ["a", "b"] {
        assert_eq!(breaks_a_lock_rule(|cluster| renew(cluster, member)), member != "a");
        let close = |cluster: &mut Cluster| {
            start_settling(cluster, member, SettleReason::SessionClosed, RecordState::Available, 5);
        };
        assert_eq!(breaks_a_lock_rule(close), member != "a");
    }
}

#[test]
fn lock_does_not_expire_early() {
    let expires_after = |millis: u64, drift_ppm: i32, is_renewed: bool| {
        breaks_a_lock_rule(|cluster| {
            cluster.push(b(1), WorldFact::ClockSet { offset_us: 0, drift_ppm });
            cluster.wait(Duration::from_millis(millis));
            if is_renewed {
                renew(cluster, "a");
            }
            expire(cluster);
        })
    };
    assert!(!expires_after(1000, 0, false));
    assert!(expires_after(920, 0, false));
    assert!(!expires_after(920, 100_000, false));
    assert!(expires_after(1000, 0, true));
}

#[test]
fn lock_does_not_expire_while_its_acknowledgment_is_being_stored() {
    for has_failed in [false, true] {
        let is_violated = breaks_a_lock_rule(|cluster| {
            start_settling(cluster, "a", SettleReason::Accepted, RecordState::Acknowledged, 5);
            cluster.wait(Duration::from_secs(2));
            if has_failed {
                fail_settling(cluster, ErrorCode::CoordinatorNotAvailable);
            }
            expire(cluster);
        });
        assert_eq!(is_violated, !has_failed);
    }
}

#[test]
fn fenced_leader_delivers_no_more_records() {
    for code in [ErrorCode::CoordinatorNotAvailable, ErrorCode::NotLeaderOrFollower] {
        let is_violated = breaks_a_lock_rule(|cluster| {
            fail_settling(cluster, code);
            acquire(cluster, "a", 1, 1);
        });
        assert_eq!(is_violated, code == ErrorCode::NotLeaderOrFollower);
    }
}

#[test]
fn lock_expires_on_time_unless_leader_is_slow() {
    let is_late = |before: fn(&mut Cluster), after: fn(&mut Cluster)| {
        breaks_a_lock_rule(|cluster| {
            before(cluster);
            cluster.wait(Duration::from_millis(1200));
            after(cluster);
        })
    };
    assert!(is_late(|_| {}, expire));
    assert!(is_late(|_| {}, |cluster| renew(cluster, "a")));
    assert!(is_late(|_| {}, |cluster| acquire(cluster, "a", 1, 1)));
    assert!(!is_late(
        |cluster| _ = cluster.push(b(1), WorldFact::ClockSet { offset_us: 0, drift_ppm: -150_000 }),
        expire
    ));
    let resume = |cluster: &mut Cluster| {
        cluster.push(b(1), WorldFact::ProcessResumed {});
        expire(cluster);
    };
    assert!(!is_late(|cluster| _ = cluster.push(b(1), WorldFact::ProcessPaused {}), resume));
}

#[test]
fn closed_session_releases_its_records_immediately() {
    for (closed, reason, is_violated) in [
        ("a", SettleReason::SessionClosed, false),
        ("a", SettleReason::LockExpired, true),
        ("b", SettleReason::LockExpired, false),
    ] {
        let events = |cluster: &mut Cluster| {
            let member = Arc::new(closed.to_owned());
            cluster.push(
                b(1),
                ShareFact::ShareSessionClosed { group: group(), partition: ORDERS, member },
            );
            cluster.wait(Duration::from_secs(1));
            start_settling(cluster, "a", reason, RecordState::Available, 5);
        };
        assert_eq!(
            breaks_a_lock_rule(events),
            is_violated,
            "{reason:?} after the session of {closed} closed"
        );
    }
}

#[test]
fn leader_must_not_return_invalid_record_state_to_member_that_holds_lock() {
    let is_violated = |last: u64, code: ErrorCode| {
        breaks_a_lock_rule(|cluster| {
            let (member, ranges) =
                (Arc::new("a".to_owned()), Arc::new(vec![(Offset(0), Offset(last))]));
            cluster.push(
                b(1),
                ShareFact::AcknowledgmentRefused {
                    group: group(),
                    partition: ORDERS,
                    member,
                    code,
                    ranges,
                },
            );
        })
    };
    assert!(is_violated(0, ErrorCode::InvalidRecordState));
    assert!(!is_violated(0, ErrorCode::TopicAuthorizationFailed));
    assert!(!is_violated(u64::MAX, ErrorCode::InvalidRecordState));
}

#[test]
fn leader_must_store_correct_delivery_count_before_it_releases_lock() {
    assert!(!breaks_a_lock_rule(|cluster| release(cluster, 0, 1)));
    assert!(breaks_a_lock_rule(|cluster| release(cluster, 0, 2)));
    assert!(breaks_a_lock_rule(|cluster| settle(cluster, "a", 0)));
}

#[test]
fn reelected_leader_must_reload_share_state_before_delivering_records() {
    for (reloaded_in, is_violated) in [(None, true), (Some(0), true), (Some(2), false)] {
        let events = |cluster: &mut Cluster| {
            cluster.elect(2);
            cluster.elect(1);
            if let Some(epoch) = reloaded_in {
                let (epoch, start, batches) = (LeaderEpoch(epoch), Offset(0), Arc::default());
                cluster.push(
                    b(1),
                    ShareFact::SharePartitionLoaded {
                        group: group(),
                        partition: ORDERS,
                        epoch,
                        start,
                        batches,
                    },
                );
            }
            acquire(cluster, "a", 1, 1);
        };
        assert_eq!(breaks_a_lock_rule(events), is_violated, "{reloaded_in:?}");
    }
}
