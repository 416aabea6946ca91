//! Tests that the checks detect two bugs: a leader counting a fetch from an earlier epoch, and a
//! consumer no longer making progress.

use super::testing::{CONSUMER, Cluster, ORDERS, b, find_result, set};
use tribunal::check::{Guarantees, Status};
use tribunal::event::{Acks, ReplicaFact};
use tribunal::ids::{BrokerId, Offset};
use tribunal::time::Duration;

#[test]
fn leader_must_ignore_follower_fetch_from_earlier_epoch() {
    let mut cluster = Cluster::new();
    let fetch = ReplicaFact::FollowerProgressed {
        partition: ORDERS,
        follower: BrokerId(2),
        end: Offset(0),
    };
    cluster.push(b(1), fetch.clone());
    assert!(!cluster.violated().contains(&"epochs-monotone"));
    let (epoch, zero) = (cluster.epoch.next(), Offset(0));
    cluster.push(
        b(1),
        ReplicaFact::BecameLeader {
            partition: ORDERS,
            epoch,
            end: zero,
            high_watermark: zero,
            isr: set(&[1, 2, 3]),
        },
    );
    cluster.push(b(1), fetch);
    assert!(cluster.violated().contains(&"epochs-monotone"));
}

#[test]
fn stalled_consumer_does_not_converge() {
    let status = |keeps_consuming: bool| {
        let mut cluster = Cluster::new();
        cluster.produce(2, Acks::All);
        cluster.poll();
        cluster.produce(1, Acks::All);
        if keeps_consuming {
            cluster.poll();
        }
        cluster.wait(Duration::from_secs(20));
        cluster.finish();
        let results = cluster
            .evaluate(Guarantees { steady_readers: [CONSUMER].into(), ..Guarantees::default() });
        find_result(&results, "converges").status
    };
    assert_eq!((status(true), status(false)), (Status::Ok, Status::Violated));
}
