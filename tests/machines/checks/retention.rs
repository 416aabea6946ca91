//! Tests which segments may be deleted, must be kept, or must be deleted under the retention
//! policy.

use std::sync::Arc;

use super::testing::{Cluster, NO_VIOLATIONS, ORDERS, b, k, segment};
use tribunal::check::{Guarantees, Status};
use tribunal::event::{
    ConfigFacts, ControllerFact, CrashKind, DiskFault, LogFact, RaftFact, ReplicaFact,
    RetentionReason, WorldFact,
};
use tribunal::ids::{Digest, Incarnation, Offset};
use tribunal::time::Duration;

const DAY: Duration = Duration::from_secs(86_400);

/// Returns the digest (hash) of a test record that has one of three record keys.
fn value(key: u64, number: u64) -> Digest {
    Cluster::digest_of(key, number, false)
}

/// Builds a leader whose segments hold one batch each, and whose first segment expires.
fn segments() -> Cluster {
    let mut cluster = Cluster::new();
    for number in 1..=4 {
        let base = cluster.store(&[value(0, number)]);
        cluster.push(b(1), LogFact::SegmentRolled { partition: ORDERS, base: Offset(base + 1) });
    }
    cluster
}

fn configure(cluster: &mut Cluster, key: &str, value: &str) {
    let change = ConfigFacts {
        resource: "orders".to_owned(),
        key: key.to_owned(),
        value: Some(value.to_owned()),
    };
    cluster.push(k(1), ControllerFact::ConfigChanged { change: Arc::new(change) });
}

/// Makes every broker apply metadata beyond the previously committed offset.
fn catch_up(cluster: &mut Cluster) {
    let end = cluster.metadata_end.plus(1);
    cluster.metadata_end = end;
    for broker in 1..=3 {
        cluster.push(b(broker), RaftFact::MetadataApplied { end });
    }
}

#[test]
fn segment_is_deleted_only_by_age_size_or_log_start() {
    let mut old = segments();
    old.wait(DAY.plus(DAY).plus(DAY).plus(DAY).plus(DAY).plus(DAY).plus(DAY));
    old.expire(1, 0, 1, RetentionReason::Time);
    assert_eq!(old.violated(), NO_VIOLATIONS);
    assert_eq!((old.counts().segments_deleted_early, old.counts().segments_deleted_late), (0, 0));
    let delete_unexpired = |reason| {
        let mut cluster = segments();
        cluster.expire(1, 0, 1, reason);
        cluster.violated()
    };
    assert_eq!(delete_unexpired(RetentionReason::Time), ["retention-contract"]);
    assert_eq!(
        delete_unexpired(RetentionReason::Size),
        ["retention-contract"],
        "deleting would leave 300 bytes, below the limit of 400"
    );
    assert_eq!(delete_unexpired(RetentionReason::BelowLogStart), ["retention-contract"]);
    let mut large = segments();
    large.store(&[value(0, 5)]);
    large.expire(1, 0, 1, RetentionReason::Size);
    assert_eq!(large.violated(), NO_VIOLATIONS);
    large.expire(1, 1, 2, RetentionReason::Size);
    assert_eq!(
        large.violated(),
        ["retention-contract"],
        "one deletion already satisfies the size limit"
    );
    let mut moved = segments();
    moved.push(
        b(1),
        LogFact::LogStartAdvanced { partition: ORDERS, old: Offset(0), new: Offset(1) },
    );
    moved.expire(1, 0, 1, RetentionReason::BelowLogStart);
    assert_eq!(moved.violated(), NO_VIOLATIONS);
}

#[test]
fn retention_may_delete_only_oldest_segment_and_only_below_high_watermark() {
    let week = Duration::from_secs(8 * 86_400);
    let mut middle = segments();
    middle.wait(week);
    middle.expire(1, 1, 2, RetentionReason::Time);
    assert_eq!(middle.violated(), ["retention-contract"]);
    let mut above = Cluster::new();
    above.append(&[value(0, 1)]);
    above.wait(week);
    above.expire(1, 0, 1, RetentionReason::Time);
    assert!(above.violated().contains(&"retention-contract"), "{:?}", above.violated());
    let mut kept = segments();
    configure(&mut kept, "cleanup.policy", "compact");
    catch_up(&mut kept);
    kept.wait(week);
    kept.expire(1, 0, 1, RetentionReason::Time);
    assert_eq!(kept.violated(), ["retention-contract"]);
}

#[test]
fn broker_uses_old_config_until_it_applies_new_one() {
    let mut cluster = segments();
    cluster.wait(Duration::from_secs(8 * 86_400));
    configure(&mut cluster, "retention.ms", "-1");
    let mut aware = cluster.clone();
    cluster.expire(1, 0, 1, RetentionReason::Time);
    assert_eq!(cluster.violated(), NO_VIOLATIONS);
    catch_up(&mut aware);
    aware.expire(1, 0, 1, RetentionReason::Time);
    assert_eq!(aware.violated(), ["retention-contract"]);
}

#[test]
fn deletion_after_clock_jump_is_not_violation() {
    let mut cluster = segments();
    cluster.push(b(1), WorldFact::ClockJumped { by_us: 8 * 86_400_000_000 });
    let mut other = cluster.clone();
    cluster.expire(1, 0, 1, RetentionReason::Time);
    let results = cluster.evaluate(Guarantees::default());
    let result = results
        .iter()
        .find(|result| result.name == "retention-contract")
        .expect("the check has a result");
    assert_eq!(result.status, Status::Ok);
    let expected = "the segment at offset 0 of orders-0 was deleted when its true age was only";
    assert!(result.detail.contains(expected), "{}", result.detail);
    assert_eq!(
        (cluster.counts().segments_deleted_early, cluster.counts().segments_deleted_late),
        (1, 0)
    );
    for follower in 2..=3 {
        let (old, new) = (Offset(0), Offset(4));
        other.push(b(follower), ReplicaFact::HighWatermarkLearned { partition: ORDERS, old, new });
    }
    other.expire(2, 0, 1, RetentionReason::Time);
    assert_eq!(other.violated(), ["retention-contract"], "only b1's clock jumped");
}

/// Advances time while emitting occasional events.
fn idle(cluster: &mut Cluster, hours: u64) {
    idle_minutes(cluster, hours * 60);
}

#[test]
fn expired_segment_must_be_deleted_within_two_retention_check_intervals() {
    let mut cluster = segments();
    configure(&mut cluster, "cleanup.policy", "delete");
    configure(&mut cluster, "retention.ms", "1000");
    configure(&mut cluster, "retention.bytes", "-1");
    catch_up(&mut cluster);
    let mut compacted = cluster.clone();
    let mut unstable = cluster.clone();
    let mut dead = cluster.clone();
    idle(&mut cluster, 1);
    assert!(cluster.violated().contains(&"retention-contract"), "{:?}", cluster.violated());
    configure(&mut compacted, "cleanup.policy", "compact");
    catch_up(&mut compacted);
    idle(&mut compacted, 1);
    assert!(!compacted.violated().contains(&"retention-contract"));
    for _ in 0..4 {
        idle_minutes(&mut unstable, 12);
        unstable.push(b(1), WorldFact::ProcessResumed {});
    }
    assert!(
        !unstable.violated().contains(&"retention-contract"),
        "the broker was paused repeatedly"
    );
    for broker in 1..=3 {
        let (incarnation, kind) = (Incarnation(1), CrashKind::Process);
        dead.push(b(broker), WorldFact::ProcessCrashed { incarnation, kind });
    }
    idle(&mut dead, 1);
    assert!(!dead.violated().contains(&"retention-contract"));
}

/// Regression test for seed 0x516 of chaos/compaction. The last segment became eligible for
/// deletion, and then new records above the high watermark were appended to it.
#[test]
fn segment_past_high_watermark_is_not_deletable() {
    let mut cluster = Cluster::new();
    configure(&mut cluster, "cleanup.policy", "delete");
    configure(&mut cluster, "retention.ms", "1000");
    configure(&mut cluster, "retention.bytes", "-1");
    cluster.store(&[value(0, 1)]);
    catch_up(&mut cluster);
    idle_minutes(&mut cluster, 15);
    let mut unchanged = cluster.clone();
    idle_minutes(&mut unchanged, 15);
    assert!(unchanged.violated().contains(&"retention-contract"));
    cluster.append(&[value(0, 2)]);
    cluster.replicate_all();
    idle_minutes(&mut cluster, 15);
    cluster.advance(2);
    idle_minutes(&mut cluster, 15);
    assert!(
        !cluster.violated().contains(&"retention-contract"),
        "the segment is deletable only once committed"
    );
    idle_minutes(&mut cluster, 15);
    assert!(cluster.violated().contains(&"retention-contract"));
}

/// Regression test for seeds 0x0 and 0x52 of chaos/compaction. A broker waited for its disk,
/// restarted, and then waited for the controller.
#[test]
fn retention_may_wait_for_disk_or_metadata() {
    let mut cluster = segments();
    configure(&mut cluster, "cleanup.policy", "delete");
    configure(&mut cluster, "retention.ms", "1000");
    configure(&mut cluster, "retention.bytes", "-1");
    catch_up(&mut cluster);
    let file = segment(ORDERS);
    for broker in [2, 3] {
        cluster.crash(broker);
    }
    let mut restarted = cluster.clone();
    cluster.push(b(1), WorldFact::DiskFaulted { file, fault: DiskFault::Stalled });
    cluster.push(b(1), WorldFact::ProcessPaused {});
    cluster.push(b(1), WorldFact::ProcessResumed {});
    idle(&mut cluster, 1);
    assert!(
        !cluster.violated().contains(&"retention-contract"),
        "the broker is waiting for its stalled disk"
    );
    cluster.push(b(1), LogFact::LogFlushed { partition: ORDERS, to: Offset(4) });
    idle(&mut cluster, 1);
    assert!(cluster.violated().contains(&"retention-contract"), "the disk is no longer stalled");
    restarted.push(
        b(1),
        WorldFact::ProcessCrashed { incarnation: Incarnation(1), kind: CrashKind::Process },
    );
    restarted.restart(1);
    restarted.recover(1, 4);
    idle(&mut restarted, 1);
    assert!(
        !restarted.violated().contains(&"retention-contract"),
        "the restarted broker has no replica metadata yet"
    );
    let (epoch, end) = (restarted.epoch, Offset(4));
    let high_watermark = end;
    restarted.push(
        b(1),
        ReplicaFact::BecameFollower { partition: ORDERS, epoch, leader: None, end, high_watermark },
    );
    idle(&mut restarted, 1);
    assert!(restarted.violated().contains(&"retention-contract"));
}

/// Regression test for seed 0xa75 of chaos/compaction. The retention check used to discard its list
/// of segments when a log was fenced. It then assumed that the log's oldest segment started at the
/// next record written.
#[test]
fn retention_check_still_tracks_old_segments_after_log_is_fenced() {
    let mut cluster = Cluster::new();
    configure(&mut cluster, "cleanup.policy", "delete");
    configure(&mut cluster, "retention.ms", "-1");
    configure(&mut cluster, "retention.bytes", "200");
    catch_up(&mut cluster);
    cluster.store(&[value(0, 1), value(0, 2), value(0, 3)]);
    cluster
        .push(b(1), LogFact::LogFenced { partition: ORDERS, end: Offset(3), why: Arc::default() });
    cluster.restart(1);
    cluster.recover(1, 3);
    cluster.elect(1);
    cluster.store(&[value(0, 4), value(0, 5)]);
    cluster.push(b(1), LogFact::SegmentRolled { partition: ORDERS, base: Offset(5) });
    cluster.store(&[value(0, 6)]);
    idle(&mut cluster, 1);
    assert!(
        !cluster.violated().contains(&"retention-contract"),
        "deleting the oldest segment would go below retention.bytes"
    );
}

fn idle_minutes(cluster: &mut Cluster, minutes: u64) {
    for _ in 0..minutes {
        cluster.wait(Duration::from_secs(60));
        cluster.push(k(2), WorldFact::ProcessResumed {});
    }
}
