//! A set of offsets stored as ranges. The set is compact when offsets are consecutive, as they
//! almost always are.

use std::ops::Range;

use tribunal_model::sorted::SortedMap;

use tribunal_model::ids::Offset;

/// A set of offsets, stored as a map from each range's first offset to its exclusive end.
#[derive(Clone, Debug, Default)]
pub struct Ranges {
    ranges: SortedMap<Offset, Offset>,
}

impl Ranges {
    /// Returns the lowest offset in the set.
    pub fn first(&self) -> Option<Offset> {
        self.ranges.iter().next().map(|(base, _)| *base)
    }

    pub fn iter(&self) -> impl Iterator<Item = Offset> {
        self.ranges.iter().flat_map(|(base, end)| base.0..end.0).map(Offset)
    }

    pub fn contains(&self, offset: Offset) -> bool {
        self.ranges.range(..=offset).next_back().is_some_and(|(_, end)| offset < *end)
    }

    /// Adds an offset. Returns false if the offset was already in the set.
    pub fn insert(&mut self, offset: Offset) -> bool {
        // Most offsets extend the last range.
        if let Some((&base, _)) = self.ranges.last_key_value().filter(|(_, end)| **end == offset) {
            self.ranges.insert(base, offset.next());
            return true;
        }
        if self.contains(offset) {
            return false;
        }
        let (mut base, mut end) = (offset, offset.next());
        if let Some((range_start_before, _)) =
            self.ranges.range(..offset).next_back().filter(|(_, end)| **end == offset)
        {
            base = *range_start_before;
        }
        if let Some(after) = self.ranges.remove(&end) {
            end = after;
        }
        self.ranges.insert(base, end);
        true
    }

    /// Adds a range of offsets.
    pub fn insert_range(&mut self, mut range: Range<Offset>) {
        if range.is_empty() {
            return;
        }
        while let Some((&base, &end)) = self.ranges.range(..=range.end).next_back()
            && end >= range.start
        {
            self.ranges.remove(&base);
            range = range.start.min(base)..range.end.max(end);
        }
        self.ranges.insert(range.start, range.end);
    }

    /// Returns the first offset of the range that contains the offset just before `end`, or `end`
    /// if there is no such range.
    pub fn range_start_before(&self, end: Offset) -> Offset {
        let run = self.ranges.range(..end).next_back().filter(|(_, after)| **after >= end);
        run.map_or(end, |(base, _)| *base)
    }

    /// Adds all offsets of `other` that are at or after `from`.
    pub fn extend(&mut self, other: &Self, from: Offset) {
        let ranges = other.ranges.iter().map(|(base, end)| (base.0.max(from.0), end.0));
        ranges.flat_map(|(base, end)| base..end).for_each(|offset| {
            self.insert(Offset(offset));
        });
    }

    /// Removes all offsets at or after `from`.
    pub fn truncate(&mut self, from: Offset) {
        self.ranges.split_off(&from);
        if let Some((base, end)) = self.ranges.last_key_value().map(|(base, end)| (*base, *end)) {
            self.ranges.insert(base, end.min(from));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn insertion_order_does_not_matter() {
        let mut ranges = Ranges::default();
        for offset in [3, 1, 0, 7, 2, 5] {
            assert!(ranges.insert(Offset(offset)), "{offset} is new");
            assert!(!ranges.insert(Offset(offset)), "{offset} is known");
        }
        let contained: Vec<u64> =
            (0..10).filter(|offset| ranges.contains(Offset(*offset))).collect();
        assert_eq!(contained, [0, 1, 2, 3, 5, 7]);
        assert_eq!(ranges.ranges.len(), 3, "adjacent ranges are merged");
        assert_eq!([4, 5, 6, 8].map(|end| ranges.range_start_before(Offset(end)).0), [0, 5, 5, 7]);
        let mut subset = Ranges::default();
        subset.insert(Offset(4));
        subset.extend(&ranges, Offset(3));
        let contained_in_subset: Vec<u64> =
            (0..10).filter(|offset| subset.contains(Offset(*offset))).collect();
        assert_eq!(contained_in_subset, [3, 4, 5, 7]);
        ranges.truncate(Offset(2));
        let contained: Vec<u64> =
            (0..10).filter(|offset| ranges.contains(Offset(*offset))).collect();
        assert_eq!(contained, [0, 1]);
    }
}
