//! The rules that compare a partition leader's behavior with the configuration of the group.

use tribunal::event::{ConfigFacts, ControllerFact};

use super::super::testing::k;
use super::*;

pub(in super::super) fn configure(cluster: &mut Cluster, key: &str, value: &str) {
    let change = ConfigFacts {
        resource: "group workers".to_owned(),
        key: key.to_owned(),
        value: Some(value.to_owned()),
    };
    cluster.push(k(1), ControllerFact::ConfigChanged { change: Arc::new(change) });
}

#[test]
fn lock_has_configured_duration() {
    for (millis, is_violated) in [("1000", false), ("2000", true)] {
        let events = |cluster: &mut Cluster| {
            configure(cluster, "share.record.lock.duration.ms", millis);
            acquire(cluster, "a", 1, 1);
        };
        assert_eq!(breaks_a_lock_rule(events), is_violated);
    }
}

#[test]
fn record_is_archived_at_configured_limit() {
    for (limit, is_violated) in [("2", true), ("3", false)] {
        let events = |cluster: &mut Cluster| {
            configure(cluster, "share.delivery.count.limit", limit);
            release(cluster, 0, 1);
            acquire(cluster, "a", 0, 2);
            release(cluster, 0, 2);
        };
        assert_eq!(breaks_a_lock_rule(events), is_violated);
    }
}

#[test]
fn record_is_delivered_alone_on_its_last_delivery_attempt() {
    for (limit, is_violated) in [("3", true), ("4", false)] {
        let violated = violated_after(|cluster| {
            configure(cluster, "share.delivery.count.limit", limit);
            for count in [1, 2] {
                acquire_two(cluster, count);
                (0..2).for_each(|offset| release(cluster, offset, count));
            }
            acquire_two(cluster, 3);
        });
        assert_eq!(violated.contains(&"share-one-holder"), is_violated);
    }
}

#[test]
fn initial_start_offset_must_follow_share_auto_offset_reset() {
    for (policy, expected) in [(Some("earliest"), 0), (Some("latest"), 3), (None, 3)] {
        for start in [0, 1, 3] {
            let mut cluster = subscribed_cluster();
            if let Some(policy) = policy {
                configure(&mut cluster, "share.auto.offset.reset", policy);
            }
            cluster.push(
                b(2),
                ShareFact::ShareStateInitialized { group: group(), partition: ORDERS, start: None },
            );
            load(&mut cluster, start, Arc::default());
            assert_eq!(
                cluster.violated().contains(&"share-start-offset"),
                start != expected,
                "{policy:?} from {start}"
            );
        }
    }
}
