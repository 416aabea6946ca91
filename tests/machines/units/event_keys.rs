//! Tests `event::keys`.

use std::sync::Arc;

use tribunal::event::GroupKey;
use tribunal::event::keys::*;

use tribunal::event::GroupId;
use tribunal::ids::PartitionIndex;
use tribunal::protocol::NamedPartition;

fn words(key: &GroupKey, most: usize) -> String {
    Keys::of("__consumer_offsets-0").words(&key.encode(), most)
}

#[test]
fn a_groups_keys_say_whose_they_are() {
    let group = GroupId::new("g1".to_owned());
    let at = NamedPartition { topic: "orders".to_owned(), partition: PartitionIndex(3) };
    assert_eq!(words(&GroupKey::Offset(group.clone(), at), 14), "g1 orders-3");
    assert_eq!(words(&GroupKey::Classic(group.clone()), 14), "g1");
    assert_eq!(words(&GroupKey::TargetEpoch(group.clone()), 14), "g1 target");
    let member = Arc::new("c1-b1.1.1".to_owned());
    assert_eq!(words(&GroupKey::Current(group.clone(), Arc::clone(&member)), 24), "g1 c1-b1.1.1 current");
    assert_eq!(words(&GroupKey::Current(group, member), 14), "g1 c1-b1.1.1");
}

#[test]
fn what_is_no_groups_key_is_shown_as_it_is() {
    assert_eq!(Keys::of("__consumer_offsets-0").words(b"alice", 6), "alice");
    assert_eq!(Keys::of("orders-0").words(b"alice", 6), "alice");
    let key = GroupKey::Classic(GroupId::new("g1".to_owned())).encode();
    assert!(Keys::of("orders-0").words(&key, 60).starts_with("0200"), "only one topic holds groups");
}

#[test]
fn bytes_that_are_no_text_are_shown_as_hexadecimal() {
    assert_eq!(readable(b"order 117", 24), "order 117");
    assert_eq!(readable(&[0, 255], 24), "00ff");
    assert_eq!(readable(b"a\x1b[31mb\n", 24), "a\\u{1b}[31mb\\n");
    assert_eq!(escaped(b"caf\xc3\xa9 \xff\0"), "café \\xff\\u{0}");
    assert_eq!(readable(b"abcdef", 4), "abc…");
}
