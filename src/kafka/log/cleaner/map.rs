//! The cleaner's offset map, which stores the latest offset of each key, up to a maximum number of
//! keys.
//!
//! Invariant: for every key that appears between the first dirty offset and `latest`, the map holds
//! the key's latest offset in that range.
//!
//! Source: `OffsetMap`, `SkimpyOffsetMap`.
//!
//! Kafka differs: Kafka stores a 16-byte hash of each key in a fixed-size table and treats keys
//! with equal hashes as equal. This map stores the keys themselves but holds no more keys than
//! Kafka's table would.

use tribunal_model::sorted::SortedMap;

use bytes::Bytes;

use tribunal_model::ids::Offset;

/// The offset map for one cleaning pass.
#[derive(Clone, Debug)]
pub(super) struct OffsetMap {
    offsets: SortedMap<Bytes, Offset>,
    max_keys: u64,
    latest: Option<Offset>,
}

impl OffsetMap {
    /// Creates an empty map that can hold `max_keys` keys. The capacity is always at least one.
    pub(super) fn new(max_keys: u64) -> Self {
        Self { offsets: SortedMap::new(), max_keys: max_keys.max(1), latest: None }
    }

    /// Returns the number of additional keys that the map can hold.
    pub(super) fn remaining(&self) -> u64 {
        self.max_keys.saturating_sub(self.offsets.len() as u64)
    }

    /// Stores `offset` as the latest offset of `key`. Returns `false` if the map is full, even if
    /// it already contains the key.
    pub(super) fn put(&mut self, key: Bytes, offset: Offset) -> bool {
        if self.remaining() == 0 {
            return false;
        }
        assert!(
            self.latest.is_none_or(|latest| latest < offset),
            "records must be added in offset order"
        );
        self.offsets.insert(key, offset);
        self.latest = Some(offset);
        true
    }

    /// Marks all records up to and including `offset` as mapped.
    pub(super) fn advance(&mut self, offset: Offset) {
        self.latest = self.latest.max(Some(offset));
    }

    /// Returns the offset of the last mapped record, or `None` if nothing has been mapped yet.
    pub(super) fn latest(&self) -> Option<Offset> {
        self.latest
    }

    /// Returns the latest offset of `key`.
    pub(super) fn get(&self, key: &[u8]) -> Option<Offset> {
        self.offsets.get(key).copied()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn map_stores_latest_offset_of_each_key_and_rejects_puts_when_full() {
        let mut map = OffsetMap::new(2);
        let key = |name: &'static str| Bytes::from_static(name.as_bytes());
        assert!(map.put(key("a"), Offset(3)));
        assert!(map.put(key("a"), Offset(4)));
        assert!(map.put(key("b"), Offset(6)));
        assert!(!map.put(key("a"), Offset(7)), "a full map rejects even a known key");
        assert_eq!(
            (map.get(b"a"), map.get(b"b"), map.get(b"c")),
            (Some(Offset(4)), Some(Offset(6)), None)
        );
        assert_eq!(map.latest(), Some(Offset(6)));
        map.advance(Offset(9));
        map.advance(Offset(8));
        assert_eq!(map.latest(), Some(Offset(9)));
    }
}
