//! Tests `coordinator::offsets`.

use tribunal::config::OffsetExpiry;
use tribunal::coordinator::offsets::*;
use tribunal::ids::Offset;
use tribunal::protocol::NamedPartition;
use tribunal::time::{Duration, Timestamp};

use tribunal::ids::PartitionIndex;

#[test]
fn offset_expires_exactly_at_retention_time() {
    let orders = NamedPartition { topic: "orders".to_owned(), partition: PartitionIndex(0) };
    let stored = |ms| StoredOffset {
        offset: Offset(7),
        leader_epoch: None,
        metadata: String::new(),
        committed_at: Timestamp(ms),
    };
    let mut offsets = GroupOffsets::default();
    offsets.apply(&orders, Some(&stored(1_000)));
    let retention = Duration::from_millis(500);
    let count = |rule, expiration_base, now| {
        offsets.expired(rule, |_| false, expiration_base, Timestamp(now), retention).len()
    };
    for (rule, expiration_base, since) in [
        (OffsetExpiry::GroupEmpty, ExpirationBase::SinceCommit, 1_000),
        (OffsetExpiry::GroupEmpty, ExpirationBase::Since(Timestamp(3_000)), 3_000),
        (OffsetExpiry::PerCommit, ExpirationBase::Since(Timestamp(3_000)), 1_000),
    ] {
        assert_eq!(
            (count(rule, expiration_base, since + 499), count(rule, expiration_base, since + 500)),
            (0, 1),
            "{rule:?}, {expiration_base:?}"
        );
    }
    assert_eq!(count(OffsetExpiry::GroupEmpty, ExpirationBase::Never, i64::MAX / 2), 0);
}
