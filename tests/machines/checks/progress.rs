//! Tests that the checks detect two bugs: a leader counting a fetch from an earlier epoch, and a consumer no longer making
//! progress.

use super::testing::{CONSUMER, Cluster, ORDERS, b, named, set};
use tribunal::check::{Promises, Status};
use tribunal::event::{Acks, ReplicaFact};
use tribunal::ids::{BrokerId, Offset};
use tribunal::time::Duration;

#[test]
fn a_leader_must_not_count_a_fetch_of_an_earlier_epoch() {
    let mut cluster = Cluster::new();
    let fetch = ReplicaFact::FollowerProgressed { partition: ORDERS, follower: BrokerId(2), end: Offset(0) };
    cluster.push(b(1), fetch.clone());
    assert!(!cluster.violated().contains(&"epochs-monotone"));
    let (epoch, zero) = (cluster.epoch.next(), Offset(0));
    cluster
        .push(b(1), ReplicaFact::BecameLeader { partition: ORDERS, epoch, end: zero, high_watermark: zero, isr: set(&[1, 2, 3]) });
    cluster.push(b(1), fetch);
    assert!(cluster.violated().contains(&"epochs-monotone"));
}

#[test]
fn a_reader_that_stands_still_before_a_record_does_not_converge() {
    let status = |reads_on: bool| {
        let mut cluster = Cluster::new();
        cluster.produce(2, Acks::All);
        cluster.poll();
        cluster.produce(1, Acks::All);
        if reads_on {
            cluster.poll();
        }
        cluster.wait(Duration::from_secs(20));
        cluster.finish();
        let results = cluster.judge(Promises { steady_readers: [CONSUMER].into(), ..Promises::default() });
        named(&results, "converges").status
    };
    assert_eq!((status(true), status(false)), (Status::Ok, Status::Violated));
}
