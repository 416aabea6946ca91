//! Uses a handwritten event history to test the check that validates the committed offsets returned
//! to consumers.

use std::sync::Arc;

use super::testing::{CONSUMER, Cluster, ORDERS, b, find_result, k};
use super::testing_group::{g1, member};
use tribunal::check::{Guarantees, Status};
use tribunal::event::{
    ApiKey, ClientFact, CommitFacts, ControllerFact, GroupFact, OFFSETS_TOPIC, PositionReason,
    TopicFacts,
};
use tribunal::ids::{LeaderEpoch, Offset, PartitionIndex, Step, TopicId, TopicPartition};

fn commit(offset: u64) -> Arc<CommitFacts> {
    Arc::new(CommitFacts {
        group: g1(),
        member: member(CONSUMER),
        epoch: 1,
        offsets: vec![(ORDERS, Offset(offset))],
    })
}

/// Creates a group whose coordinator is b1.
fn cluster_with_coordinator() -> Cluster {
    let mut cluster = Cluster::new();
    let topic = TopicFacts {
        id: TopicId(9),
        name: OFFSETS_TOPIC.into(),
        partitions: 1,
        replication_factor: 3,
        config: Cluster::config(),
    };
    cluster.push(k(1), ControllerFact::TopicCreated { topic: Arc::new(topic) });
    let partition = TopicPartition { topic: TopicId(9), partition: PartitionIndex(0) };
    cluster.push(b(1), GroupFact::CoordinatorLoading { partition, epoch: LeaderEpoch(0) });
    cluster.begin_group();
    cluster
}

/// Returns the check's status after the consumer fetches its committed offset and receives
/// `returned_offset`.
fn status_after_fetch(mut cluster: Cluster, returned_offset: u64) -> Status {
    cluster.exchange(CONSUMER, b(1), ApiKey::OffsetFetch);
    cluster.set_position(CONSUMER, returned_offset, PositionReason::Committed);
    find_result(&cluster.evaluate(Guarantees::default()), "fetched-offset").status
}

#[test]
fn offset_fetch_may_return_earlier_commit_only_if_it_was_unacknowledged() {
    let history = |is_first_acked: bool| {
        let mut cluster = cluster_with_coordinator();
        cluster.push(CONSUMER, ClientFact::CommitInvoked { commit: commit(2) });
        if is_first_acked {
            cluster.push(CONSUMER, ClientFact::CommitAnswered { commit: commit(2), code: None });
        }
        cluster.commit(CONSUMER, 4);
        cluster
    };
    assert_eq!(status_after_fetch(history(true), 4), Status::Ok);
    assert_eq!(
        status_after_fetch(history(false), 2),
        Status::Ok,
        "the unacknowledged commit may have been stored last"
    );
    assert_eq!(status_after_fetch(history(true), 2), Status::Violated);
    assert_eq!(
        status_after_fetch(history(false), 3),
        Status::Violated,
        "no commit had this offset"
    );
}

#[test]
fn offset_above_the_latest_commit_is_accepted_only_after_a_former_coordinator_committed() {
    let history = |committers: &[u16]| {
        let mut cluster = cluster_with_coordinator();
        let partition = TopicPartition { topic: TopicId(9), partition: PartitionIndex(0) };
        cluster.push(b(2), GroupFact::CoordinatorLoading { partition, epoch: LeaderEpoch(1) });
        cluster.push(b(1), GroupFact::CoordinatorLoading { partition, epoch: LeaderEpoch(2) });
        for committer in committers {
            let commit = GroupFact::OffsetCommitted {
                group: g1(),
                partition: ORDERS,
                offset: Offset(2),
                member: member(CONSUMER),
                epoch: 1,
                decided: Step(0),
            };
            cluster.push(b(*committer), commit);
        }
        cluster
    };
    assert_eq!(status_after_fetch(history(&[2]), 4), Status::Ok);
    assert_eq!(status_after_fetch(history(&[2]), 1), Status::Violated);
    assert_eq!(status_after_fetch(history(&[1]), 4), Status::Violated);
    assert_eq!(status_after_fetch(history(&[2, 1]), 4), Status::Violated);
}
