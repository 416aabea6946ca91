//! Uses handwritten event histories to test the checks for share groups.

use std::sync::Arc;

use super::testing::{CONSUMER, Cluster, NOTHING, ORDERS, b, named};
use tribunal::check::{Promises, Status};
use tribunal::error::ErrorCode;
use tribunal::event::{Acks, GroupId, SettleReason, ShareFact, WorldFact};
use tribunal::ids::{LeaderEpoch, Offset};
use tribunal::protocol::{AcquiredRecords, RecordState, StateBatch};
use tribunal::time::Duration;

fn group() -> GroupId {
    Arc::new("workers".to_owned())
}

fn acknowledged(offset: u64) -> Arc<Vec<StateBatch>> {
    Arc::new(vec![StateBatch { first: Offset(offset), last: Offset(offset), state: RecordState::Acknowledged, delivery_count: 1 }])
}

/// Creates a partition with two records, which b1 serves to a share group that has one running consumer.
fn serving() -> Cluster {
    let mut cluster = Cluster::new();
    cluster.produce(2, Acks::All);
    cluster.push(CONSUMER, ShareFact::ShareSubscribed { group: group(), topics: Arc::new(vec!["orders".to_owned()]) });
    cluster.push(b(1), ShareFact::ShareStateInitialized { group: group(), partition: ORDERS, start: Some(Offset(0)) });
    load(&mut cluster, 0, Arc::default());
    cluster
}

fn load(cluster: &mut Cluster, start: u64, batches: Arc<Vec<StateBatch>>) {
    let (epoch, start) = (LeaderEpoch(0), Offset(start));
    cluster.push(b(1), ShareFact::SharePartitionLoaded { group: group(), partition: ORDERS, epoch, start, batches });
}

pub(super) fn acquired(member: &str, offset: u64, delivery_count: u16, is_read_committed: bool) -> ShareFact {
    let records = Arc::new(vec![AcquiredRecords { first: Offset(offset), last: Offset(offset), delivery_count }]);
    let (member, lock) = (Arc::new(member.to_owned()), Duration::from_secs(1));
    ShareFact::RecordsAcquired { group: group(), partition: ORDERS, member, client: CONSUMER, records, lock, is_read_committed }
}

fn acquire(cluster: &mut Cluster, member: &str, offset: u64, delivery_count: u16) {
    cluster.push(b(1), acquired(member, offset, delivery_count, false));
}

fn store(cluster: &mut Cluster, offset: u64) {
    cluster.push(
        b(2),
        ShareFact::ShareStateStored { group: group(), partition: ORDERS, start: Offset(0), batches: acknowledged(offset) },
    );
}

fn settle(cluster: &mut Cluster, member: &str, offset: u64) {
    let (member, why, batches) = (Arc::new(member.to_owned()), SettleReason::Accepted, acknowledged(offset));
    cluster.push(b(1), ShareFact::RecordsSettled { group: group(), partition: ORDERS, member, why, batches });
}

/// Starts a write for the first delivery of offset 0.
fn start_settling(cluster: &mut Cluster, member: &str, why: SettleReason, state: RecordState, delivery_limit: u16) {
    let batches = Arc::new(vec![StateBatch { first: Offset(0), last: Offset(0), state, delivery_count: 1 }]);
    let member = Arc::new(member.to_owned());
    cluster.push(b(1), ShareFact::SettlingStarted { group: group(), partition: ORDERS, member, why, delivery_limit, batches });
}

fn fail_settling(cluster: &mut Cluster, code: ErrorCode) {
    cluster.push(b(1), ShareFact::SettlingFailed { group: group(), partition: ORDERS, code, batches: acknowledged(0) });
}

fn renew(cluster: &mut Cluster, member: &str) {
    let (member, first, lock) = (Arc::new(member.to_owned()), Offset(0), Duration::from_secs(1));
    cluster.push(b(1), ShareFact::LocksRenewed { group: group(), partition: ORDERS, member, first, last: first, lock });
}

fn expire(cluster: &mut Cluster) {
    start_settling(cluster, "a", SettleReason::LockExpired, RecordState::Available, 5);
}

/// Returns whether the given events violate `share-one-holder` after member `a` has locked offset 0 for one second.
fn breaks_a_lock_rule(events: impl FnOnce(&mut Cluster)) -> bool {
    let mut cluster = serving();
    acquire(&mut cluster, "a", 0, 1);
    events(&mut cluster);
    cluster.violated().contains(&"share-one-holder")
}

fn advance(cluster: &mut Cluster, offset: u64) {
    cluster.push(
        b(1),
        ShareFact::ShareStartOffsetAdvanced { group: group(), partition: ORDERS, offset: Offset(offset), is_log_start: false },
    );
}

fn accept(cluster: &mut Cluster, offset: u64) {
    acquire(cluster, "a", offset, 1);
    store(cluster, offset);
    settle(cluster, "a", offset);
}

/// Returns the checks that are violated after the given events.
fn violated_after(events: impl FnOnce(&mut Cluster)) -> Vec<&'static str> {
    let mut cluster = serving();
    events(&mut cluster);
    cluster.violated()
}

/// Ends the run after a quiet period, which begins when a crashed broker has restarted.
fn finish(cluster: &mut Cluster) {
    cluster.crash(3);
    cluster.come_back(3);
    cluster.wait(Duration::from_secs(20));
    cluster.finish();
}

#[test]
fn a_valid_history_exercises_and_passes_every_share_check() {
    let mut cluster = serving();
    accept(&mut cluster, 0);
    accept(&mut cluster, 1);
    advance(&mut cluster, 2);
    finish(&mut cluster);
    let results = cluster.judge(Promises::default());
    for check in ["share-one-holder", "share-no-redelivery", "share-start-offset", "share-completes"] {
        assert_eq!(named(&results, check).status, Status::Ok, "{check}");
    }
}

#[test]
fn a_record_has_one_holder_and_each_delivery_is_counted() {
    assert_eq!(
        violated_after(|cluster| [("a", 1), ("b", 2)].into_iter().for_each(|(member, count)| acquire(cluster, member, 0, count))),
        ["share-one-holder"]
    );
    assert_eq!(violated_after(|cluster| acquire(cluster, "a", 0, 2)), ["share-one-holder"]);
    let accepted_by_another = |cluster: &mut Cluster| {
        acquire(cluster, "a", 0, 1);
        store(cluster, 0);
        settle(cluster, "b", 0);
    };
    assert_eq!(violated_after(accepted_by_another), ["share-one-holder"]);
}

#[test]
fn the_new_state_of_a_record_matches_the_reason_and_the_delivery_count_limit() {
    use RecordState::{Acknowledged, Archived, Available};
    use SettleReason::{Accepted, Rejected, Released, SessionClosed};
    let cases = [
        (Accepted, 1, Acknowledged),
        (Rejected, 5, Archived),
        (Released, 2, Available),
        (Released, 1, Archived),
        (SessionClosed, 2, Available),
    ];
    for (why, limit, expected) in cases {
        for state in [Acknowledged, Archived, Available] {
            let is_violated = breaks_a_lock_rule(|cluster| start_settling(cluster, "a", why, state, limit));
            assert_eq!(is_violated, state != expected, "{why:?} with limit {limit} as {state:?}");
        }
    }
}

#[test]
fn only_the_holder_can_renew_or_end_a_lock() {
    for member in ["a", "b"] {
        assert_eq!(breaks_a_lock_rule(|cluster| renew(cluster, member)), member != "a");
        let close = |cluster: &mut Cluster| start_settling(cluster, member, SettleReason::SessionClosed, RecordState::Available, 5);
        assert_eq!(breaks_a_lock_rule(close), member != "a");
    }
}

#[test]
fn a_lock_does_not_expire_early() {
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
fn a_lock_does_not_expire_while_its_acknowledgment_is_being_stored() {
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
fn a_fenced_leader_delivers_no_more_records() {
    for code in [ErrorCode::CoordinatorNotAvailable, ErrorCode::NotLeaderOrFollower] {
        let is_violated = breaks_a_lock_rule(|cluster| {
            fail_settling(cluster, code);
            acquire(cluster, "a", 1, 1);
        });
        assert_eq!(is_violated, code == ErrorCode::NotLeaderOrFollower);
    }
}

#[test]
fn only_a_record_without_a_stored_acknowledgment_may_be_delivered_again_after_a_failover() {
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
    assert_eq!(redelivered(false), NOTHING);
    assert_eq!(redelivered(true), ["share-no-redelivery"]);
}

#[test]
fn a_later_delivery_replaces_a_stored_acknowledgment_only_if_that_write_was_reported_as_failed() {
    let redelivered = |is_confirmed: bool, delivery_count: u16| {
        violated_after(|cluster| {
            acquire(cluster, "a", 0, 1);
            store(cluster, 0);
            if is_confirmed {
                settle(cluster, "a", 0);
            }
            let available = StateBatch { first: Offset(0), last: Offset(0), state: RecordState::Available, delivery_count };
            load(cluster, 0, Arc::new(vec![available]));
            acquire(cluster, "b", 0, delivery_count + 1);
        })
    };
    assert_eq!(redelivered(false, 2), NOTHING);
    assert_eq!(redelivered(false, 1), ["share-no-redelivery"]);
    assert_eq!(redelivered(true, 2), ["share-no-redelivery"]);
}

#[test]
fn an_acknowledgment_must_be_stored_before_it_takes_effect() {
    let unstored = |cluster: &mut Cluster| {
        acquire(cluster, "a", 0, 1);
        settle(cluster, "a", 0);
    };
    assert_eq!(violated_after(unstored), ["share-no-redelivery"]);
}

#[test]
fn a_member_receives_a_successful_response_only_for_a_stored_acknowledgment() {
    for is_stored in [false, true] {
        let violated = violated_after(|cluster| {
            acquire(cluster, "a", 0, 1);
            if is_stored {
                store(cluster, 0);
            }
            let ranges = Arc::new(vec![(Offset(0), Offset(0))]);
            cluster.push(CONSUMER, ShareFact::ShareAcknowledgmentSucceeded { group: group(), partition: ORDERS, ranges });
        });
        assert_eq!(violated.contains(&"share-no-redelivery"), !is_stored);
    }
}

#[test]
fn a_write_that_a_replaced_leader_sends_after_its_successor_has_loaded_must_fail() {
    for is_sent_first in [false, true] {
        let violated = violated_after(|cluster| {
            let send = |cluster: &mut Cluster| start_settling(cluster, "a", SettleReason::Accepted, RecordState::Acknowledged, 5);
            acquire(cluster, "a", 0, 1);
            if is_sent_first {
                send(cluster);
            }
            let (epoch, start, batches) = (LeaderEpoch(1), Offset(0), Arc::default());
            cluster.push(b(3), ShareFact::SharePartitionLoaded { group: group(), partition: ORDERS, epoch, start, batches });
            if !is_sent_first {
                send(cluster);
            }
            store(cluster, 0);
            settle(cluster, "a", 0);
        });
        assert_eq!(violated.contains(&"share-no-redelivery"), !is_sent_first);
    }
}

#[test]
fn a_leader_must_not_skip_a_readable_record() {
    for why in [SettleReason::Gap, SettleReason::Aborted] {
        let skipped = |cluster: &mut Cluster| {
            let batch = StateBatch { first: Offset(0), last: Offset(0), state: RecordState::Archived, delivery_count: 0 };
            let (member, batches) = (Arc::default(), Arc::new(vec![batch]));
            cluster.push(b(1), ShareFact::RecordsSettled { group: group(), partition: ORDERS, member, why, batches });
        };
        assert_eq!(violated_after(skipped), ["share-start-offset"]);
    }
}

#[test]
fn a_simulated_member_must_process_a_readable_record_before_it_finishes_the_record() {
    let violated = |why: SettleReason, state: RecordState, is_processed: bool| {
        violated_after(|cluster| {
            acquire(cluster, "a", 0, 1);
            if is_processed {
                let offset = Offset(0);
                cluster.push(
                    CONSUMER,
                    ShareFact::ShareRecordProcessed { group: group(), partition: ORDERS, offset, delivery_count: 1 },
                );
            }
            start_settling(cluster, "a", why, state, 5);
        })
    };
    assert_eq!(violated(SettleReason::Accepted, RecordState::Acknowledged, true), NOTHING);
    assert_eq!(violated(SettleReason::Accepted, RecordState::Acknowledged, false), ["share-start-offset"]);
    assert_eq!(violated(SettleReason::Gap, RecordState::Archived, false), ["share-start-offset"]);
}

#[test]
fn a_leader_delivers_only_committed_records() {
    assert_eq!(violated_after(|cluster| acquire(cluster, "a", 1, 1)), NOTHING);
    assert_eq!(violated_after(|cluster| acquire(cluster, "a", 2, 1)), ["share-start-offset"]);
}

#[test]
fn the_start_offset_must_not_pass_a_record_in_flight() {
    let passed = |cluster: &mut Cluster| {
        acquire(cluster, "b", 0, 1);
        accept(cluster, 1);
        advance(cluster, 2);
    };
    assert_eq!(violated_after(passed), ["share-start-offset"]);
    assert_eq!(violated_after(|cluster| load(cluster, 1, Arc::default())), ["share-start-offset"]);
}

#[test]
fn a_group_that_never_finishes_a_record_is_stalled() {
    let stalled = |cluster: &mut Cluster| {
        accept(cluster, 0);
        advance(cluster, 1);
        finish(cluster);
    };
    assert_eq!(violated_after(stalled), ["share-completes"]);
}
