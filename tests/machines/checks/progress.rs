//! Tests that the checks detect two bugs: a leader counting a fetch from an earlier epoch, and a
//! consumer no longer making progress.

use super::storage::value;
use super::testing::{CONSUMER, Cluster, ORDERS, b, find_result, set};
use tribunal::check::{Guarantees, Status};
use tribunal::event::{Acks, ApiKey, MessageFacts, NetworkFact, Purpose, ReplicaFact};
use tribunal::ids::{BrokerId, CorrelationId, Offset};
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

#[test]
fn fetches_are_progress_only_if_they_advance_over_unreadable_records() {
    let status = |is_compacted: bool, stride: u64| {
        let mut cluster = Cluster::new();
        cluster.store(&[value(0, 1)]);
        cluster.poll();
        for number in 2..30 {
            cluster.store(&[value(0, number)]);
        }
        if is_compacted {
            cluster.clean(1);
        }
        for fetch in 0..20 {
            let message = MessageFacts {
                api: ApiKey::Fetch,
                is_response: true,
                purpose: Purpose::Client,
                correlation: CorrelationId(7),
                partition: Some(ORDERS),
                offset: Some(Offset(2 + fetch * stride)),
                diverging: None,
                batches: 1,
                error: None,
            };
            cluster.push(b(1), NetworkFact::MessageSent { to: CONSUMER, message });
            cluster.wait(Duration::from_secs(1));
        }
        cluster.finish();
        let results = cluster
            .evaluate(Guarantees { steady_readers: [CONSUMER].into(), ..Guarantees::default() });
        find_result(&results, "converges").status
    };
    assert_eq!(status(true, 1), Status::Ok);
    assert_eq!(status(true, 0), Status::Violated);
    assert_eq!(status(false, 1), Status::Violated);
}
