//! Uses handwritten event histories to test the checks for share groups.

use std::sync::Arc;

use super::testing::{CONSUMER, Cluster, NOTHING, ORDERS, b, named};
use tribunal::check::{Promises, Status};
use tribunal::event::{Acks, GroupId, SettleReason, ShareFact};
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

fn acquire(cluster: &mut Cluster, member: &str, offset: u64, delivery_count: u16) {
    let records = Arc::new(vec![AcquiredRecords { first: Offset(offset), last: Offset(offset), delivery_count }]);
    let (member, lock) = (Arc::new(member.to_owned()), Duration::from_secs(1));
    cluster.push(b(1), ShareFact::RecordsAcquired { group: group(), partition: ORDERS, member, client: CONSUMER, records, lock });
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
