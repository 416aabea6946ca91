//! Tests `event::keys`.

use std::sync::Arc;

use tribunal::event::GroupKey;
use tribunal::event::keys::*;

use tribunal::event::GroupId;
use tribunal::ids::PartitionIndex;
use tribunal::protocol::NamedPartition;

fn format_key(key: &GroupKey, max_len: usize) -> String {
    KeyEncoding::for_partition("__consumer_offsets-0").format_key(&key.encode(), max_len)
}

#[test]
fn decodes_group_record_keys() {
    let group = GroupId::new("g1".to_owned());
    let orders = NamedPartition { topic: "orders".to_owned(), partition: PartitionIndex(3) };
    assert_eq!(format_key(&GroupKey::Offset(group.clone(), orders), 14), "g1 orders-3");
    assert_eq!(format_key(&GroupKey::Classic(group.clone()), 14), "g1");
    assert_eq!(format_key(&GroupKey::TargetEpoch(group.clone()), 14), "g1 target");
    let member = Arc::new("c1-b1.1.1".to_owned());
    assert_eq!(
        format_key(&GroupKey::Current(group.clone(), Arc::clone(&member)), 24),
        "g1 c1-b1.1.1 current"
    );
    assert_eq!(format_key(&GroupKey::Current(group, member), 14), "g1 c1-b1.1.1");
}

#[test]
fn prints_other_keys_unchanged() {
    assert_eq!(KeyEncoding::for_partition("__consumer_offsets-0").format_key(b"alice", 6), "alice");
    assert_eq!(KeyEncoding::for_partition("orders-0").format_key(b"alice", 6), "alice");
    let key = GroupKey::Classic(GroupId::new("g1".to_owned())).encode();
    assert!(
        KeyEncoding::for_partition("orders-0").format_key(&key, 60).starts_with("0200"),
        "only __consumer_offsets has group keys"
    );
}

#[test]
fn prints_binary_keys_as_hex() {
    assert_eq!(readable(b"order 117", 24), "order 117");
    assert_eq!(readable(&[0, 255], 24), "00ff");
    assert_eq!(readable(b"a\x1b[31mb\n", 24), "a\\u{1b}[31mb\\n");
    assert_eq!(escaped(b"caf\xc3\xa9 \xff\0"), "café \\xff\\u{0}");
    assert_eq!(readable(b"abcdef", 4), "abc…");
}
