//! Uses handwritten event histories to test the checks for share groups.

mod locks;
mod members;
pub(super) mod settings;
mod stored_state;

use std::sync::Arc;

use super::testing::{CONSUMER, Cluster, NO_VIOLATIONS, ORDERS, b, find_result};
use tribunal::check::{Guarantees, Status};
use tribunal::error::ErrorCode;
use tribunal::event::{Acks, GroupId, SettleReason, ShareFact, WorldFact};
use tribunal::ids::{LeaderEpoch, Offset};
use tribunal::protocol::{AcquiredRecords, RecordState, StateBatch};
use tribunal::time::Duration;

fn group() -> GroupId {
    Arc::new("workers".to_owned())
}

fn acknowledged_state(offset: u64) -> Arc<Vec<StateBatch>> {
    state(offset, RecordState::Acknowledged, 1)
}

fn state(offset: u64, state: RecordState, delivery_count: u16) -> Arc<Vec<StateBatch>> {
    Arc::new(vec![StateBatch {
        first: Offset(offset),
        last: Offset(offset),
        state,
        delivery_count,
    }])
}

/// Creates a partition with three records, and a share consumer that polls at most two records at a
/// time.
fn subscribed_cluster() -> Cluster {
    let mut cluster = Cluster::new();
    cluster.produce(3, Acks::All);
    let topics = Arc::new(vec!["orders".to_owned()]);
    cluster.push(
        CONSUMER,
        ShareFact::ShareSubscribed { group: group(), topics, record_limit: Some(2) },
    );
    cluster
}

/// Creates a partition with three records, which b1 serves to a share group that has one running
/// consumer.
fn serving_cluster() -> Cluster {
    let mut cluster = subscribed_cluster();
    cluster.push(
        b(1),
        ShareFact::ShareStateInitialized {
            group: group(),
            partition: ORDERS,
            start: Some(Offset(0)),
        },
    );
    load(&mut cluster, 0, Arc::default());
    cluster
}

fn load(cluster: &mut Cluster, start: u64, batches: Arc<Vec<StateBatch>>) {
    let (epoch, start) = (LeaderEpoch(0), Offset(start));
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

pub(super) fn acquired_fact(
    member: &str,
    offset: u64,
    delivery_count: u16,
    is_read_committed: bool,
) -> ShareFact {
    let records = Arc::new(vec![AcquiredRecords {
        first: Offset(offset),
        last: Offset(offset),
        delivery_count,
    }]);
    let (member, lock) = (Arc::new(member.to_owned()), Duration::from_secs(1));
    ShareFact::RecordsAcquired {
        group: group(),
        partition: ORDERS,
        member,
        client: CONSUMER,
        records,
        lock,
        is_read_committed,
    }
}

fn acquire(cluster: &mut Cluster, member: &str, offset: u64, delivery_count: u16) {
    cluster.push(b(1), acquired_fact(member, offset, delivery_count, false));
}

/// Locks offsets 0 and 1 for member `a` in one acquisition.
fn acquire_two(cluster: &mut Cluster, delivery_count: u16) {
    let mut fact = acquired_fact("a", 0, delivery_count, false);
    if let ShareFact::RecordsAcquired { records, .. } = &mut fact {
        Arc::make_mut(records).iter_mut().for_each(|range| range.last = Offset(1));
    }
    cluster.push(b(1), fact);
}

fn process(cluster: &mut Cluster, offset: u64, delivery_count: u16) {
    let offset = Offset(offset);
    cluster.push(
        CONSUMER,
        ShareFact::ShareRecordProcessed {
            group: group(),
            partition: ORDERS,
            offset,
            delivery_count,
        },
    );
}

/// Starts a write for a record that member `a` holds.
fn write(cluster: &mut Cluster, reason: SettleReason, batches: Arc<Vec<StateBatch>>) {
    let member = Arc::new("a".to_owned());
    cluster.push(
        b(1),
        ShareFact::SettlingStarted {
            group: group(),
            partition: ORDERS,
            member,
            why: reason,
            delivery_limit: 5,
            batches,
        },
    );
}

/// Acquires and processes a record, and starts the write that accepts it.
fn start_accepting(cluster: &mut Cluster, offset: u64) {
    acquire(cluster, "a", offset, 1);
    process(cluster, offset, 1);
    write(cluster, SettleReason::Accepted, acknowledged_state(offset));
}

/// Ends the lock of member `a` on a record, and stores the record as available.
fn release(cluster: &mut Cluster, offset: u64, delivery_count: u16) {
    let (reason, batches) =
        (SettleReason::Released, state(offset, RecordState::Available, delivery_count));
    write(cluster, reason, batches.clone());
    cluster.push(
        b(2),
        ShareFact::ShareStateStored {
            group: group(),
            partition: ORDERS,
            start: Offset(0),
            batches: batches.clone(),
        },
    );
    cluster.push(
        b(1),
        ShareFact::RecordsSettled {
            group: group(),
            partition: ORDERS,
            member: Arc::new("a".to_owned()),
            why: reason,
            batches,
        },
    );
}

fn store(cluster: &mut Cluster, offset: u64) {
    cluster.push(
        b(2),
        ShareFact::ShareStateStored {
            group: group(),
            partition: ORDERS,
            start: Offset(0),
            batches: acknowledged_state(offset),
        },
    );
}

fn settle(cluster: &mut Cluster, member: &str, offset: u64) {
    let (member, reason, batches) =
        (Arc::new(member.to_owned()), SettleReason::Accepted, acknowledged_state(offset));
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
}

/// Starts a write for the first delivery of offset 0.
fn start_settling(
    cluster: &mut Cluster,
    member: &str,
    reason: SettleReason,
    state: RecordState,
    delivery_limit: u16,
) {
    let batches =
        Arc::new(vec![StateBatch { first: Offset(0), last: Offset(0), state, delivery_count: 1 }]);
    let member = Arc::new(member.to_owned());
    cluster.push(
        b(1),
        ShareFact::SettlingStarted {
            group: group(),
            partition: ORDERS,
            member,
            why: reason,
            delivery_limit,
            batches,
        },
    );
}

fn fail_settling(cluster: &mut Cluster, code: ErrorCode) {
    cluster.push(
        b(1),
        ShareFact::SettlingFailed {
            group: group(),
            partition: ORDERS,
            code,
            batches: acknowledged_state(0),
        },
    );
}

fn renew(cluster: &mut Cluster, member: &str) {
    let (member, first, lock) = (Arc::new(member.to_owned()), Offset(0), Duration::from_secs(1));
    cluster.push(
        b(1),
        ShareFact::LocksRenewed {
            group: group(),
            partition: ORDERS,
            member,
            first,
            last: first,
            lock,
        },
    );
}

fn expire(cluster: &mut Cluster) {
    start_settling(cluster, "a", SettleReason::LockExpired, RecordState::Available, 5);
}

/// Returns whether the given events violate `share-one-holder` after member `a` has locked offset 0
/// for one second.
fn breaks_a_lock_rule(events: impl FnOnce(&mut Cluster)) -> bool {
    let mut cluster = serving_cluster();
    acquire(&mut cluster, "a", 0, 1);
    events(&mut cluster);
    cluster.violated().contains(&"share-one-holder")
}

fn advance(cluster: &mut Cluster, offset: u64) {
    cluster.push(
        b(1),
        ShareFact::ShareStartOffsetAdvanced {
            group: group(),
            partition: ORDERS,
            offset: Offset(offset),
            is_log_start: false,
        },
    );
}

fn accept(cluster: &mut Cluster, offset: u64) {
    start_accepting(cluster, offset);
    store(cluster, offset);
    settle(cluster, "a", offset);
}

/// Returns the checks that are violated after the given events.
fn violated_after(events: impl FnOnce(&mut Cluster)) -> Vec<&'static str> {
    let mut cluster = serving_cluster();
    events(&mut cluster);
    cluster.violated()
}

/// Ends the run after a quiet period, which begins when a crashed broker has restarted.
fn finish(cluster: &mut Cluster) {
    cluster.crash(3);
    cluster.restart_and_rejoin(3);
    cluster.wait(Duration::from_secs(20));
    cluster.finish();
}

#[test]
fn valid_history_exercises_and_passes_every_share_check() {
    let mut cluster = serving_cluster();
    (0..3).for_each(|offset| accept(&mut cluster, offset));
    advance(&mut cluster, 3);
    finish(&mut cluster);
    let results = cluster.evaluate(Guarantees::default());
    for check in
        ["share-one-holder", "share-no-redelivery", "share-start-offset", "share-completes"]
    {
        assert_eq!(find_result(&results, check).status, Status::Ok, "{check}");
    }
}

#[test]
fn leader_must_not_skip_readable_record() {
    for reason in [SettleReason::Gap, SettleReason::Aborted] {
        let skipped = |cluster: &mut Cluster| {
            let batch = StateBatch {
                first: Offset(0),
                last: Offset(0),
                state: RecordState::Archived,
                delivery_count: 0,
            };
            let (member, batches) = (Arc::default(), Arc::new(vec![batch]));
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
        };
        assert_eq!(violated_after(skipped), ["share-start-offset"]);
    }
}

#[test]
fn leader_delivers_only_committed_records() {
    assert_eq!(violated_after(|cluster| acquire(cluster, "a", 2, 1)), NO_VIOLATIONS);
    assert_eq!(violated_after(|cluster| acquire(cluster, "a", 3, 1)), ["share-start-offset"]);
}

#[test]
fn start_offset_must_not_pass_record_in_flight() {
    let passed = |cluster: &mut Cluster| {
        acquire(cluster, "b", 0, 1);
        accept(cluster, 1);
        advance(cluster, 2);
    };
    assert_eq!(violated_after(passed), ["share-start-offset"]);
    assert_eq!(violated_after(|cluster| load(cluster, 1, Arc::default())), ["share-start-offset"]);
}

#[test]
fn share_group_must_eventually_finish_every_record() {
    let stalled = |cluster: &mut Cluster| {
        accept(cluster, 0);
        advance(cluster, 1);
        finish(cluster);
    };
    assert_eq!(violated_after(stalled), ["share-completes"]);
}
