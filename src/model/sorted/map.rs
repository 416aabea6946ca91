//! The implementation of [`SortedMap`]. See [`super`] for the design.

#![allow(
    clippy::indexing_slicing,
    reason = "a `ChunkIndex` created by this map is always in bounds"
)]

use std::borrow::Borrow;
use std::cmp::Ordering;
use std::fmt;
use std::ops::{Bound, Index, RangeBounds};

use super::iter::{IntoIter, Iter, IterMut};

/// The maximum number of entries in a chunk. With chunks of this size, moving half of a chunk's
/// entries is cheap, and a map with a million entries still has only about ten thousand chunks.
pub(super) const CHUNK_CAPACITY: usize = 128;

/// The size of the largest map in which testing each key for equality is faster than a binary
/// search.
const LINEAR_SEARCH_MAX: usize = 16;

/// A map that is sorted by key.
#[derive(Clone)]
pub struct SortedMap<K, V> {
    /// The chunk with the smallest keys. Most maps are small enough to fit entirely in the first
    /// chunk.
    first: Vec<(K, V)>,
    /// The remaining chunks, in key order. These chunks are never empty. If `rest` contains any
    /// chunks, then `first` is not empty either.
    rest: Vec<Vec<(K, V)>>,
}

/// The position of an entry, given as a chunk number and an index within that chunk.
#[derive(Clone, Copy)]
struct ChunkIndex {
    chunk: usize,
    index: usize,
}

impl<K, V> SortedMap<K, V> {
    #[must_use]
    pub const fn new() -> Self {
        Self { first: Vec::new(), rest: Vec::new() }
    }

    #[must_use]
    pub fn len(&self) -> usize {
        self.first.len() + self.rest.iter().map(Vec::len).sum::<usize>()
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.first.is_empty()
    }

    pub fn clear(&mut self) {
        self.first.clear();
        self.rest.clear();
    }

    #[must_use]
    pub fn iter(&self) -> Iter<'_, K, V> {
        Iter::new(&self.first, &self.rest, &[])
    }

    pub fn iter_mut(&mut self) -> IterMut<'_, K, V> {
        IterMut::new(&mut self.first, &mut self.rest)
    }

    pub fn keys(&self) -> impl DoubleEndedIterator<Item = &K> + Clone {
        self.iter().map(|(key, _)| key)
    }

    pub fn values(&self) -> impl DoubleEndedIterator<Item = &V> + Clone {
        self.iter().map(|(_, value)| value)
    }

    pub fn values_mut(&mut self) -> impl Iterator<Item = &mut V> {
        self.iter_mut().map(|(_, value)| value)
    }

    pub fn into_keys(self) -> impl Iterator<Item = K> {
        self.into_iter().map(|(key, _)| key)
    }

    pub fn into_values(self) -> impl Iterator<Item = V> {
        self.into_iter().map(|(_, value)| value)
    }

    #[must_use]
    pub fn first_key_value(&self) -> Option<(&K, &V)> {
        self.first.first().map(|(key, value)| (key, value))
    }

    #[must_use]
    pub fn last_key_value(&self) -> Option<(&K, &V)> {
        self.rest.last().unwrap_or(&self.first).last().map(|(key, value)| (key, value))
    }

    pub fn pop_first(&mut self) -> Option<(K, V)> {
        (!self.first.is_empty()).then(|| self.remove_at(ChunkIndex { chunk: 0, index: 0 }))
    }

    pub fn pop_last(&mut self) -> Option<(K, V)> {
        let chunk = self.rest.len();
        let index = self.chunk(chunk).len().checked_sub(1)?;
        Some(self.remove_at(ChunkIndex { chunk, index }))
    }

    /// Retains only the entries for which `keep` returns true, visiting them in key order.
    pub fn retain(&mut self, mut keep: impl FnMut(&K, &mut V) -> bool) {
        self.first.retain_mut(|(key, value)| keep(key, value));
        for chunk in &mut self.rest {
            chunk.retain_mut(|(key, value)| keep(key, value));
        }
        self.drop_empty_chunks();
    }

    fn is_small(&self) -> bool {
        self.first.len() <= LINEAR_SEARCH_MAX && self.rest.is_empty()
    }

    fn drop_empty_chunks(&mut self) {
        self.rest.retain(|chunk| !chunk.is_empty());
        if self.first.is_empty() && !self.rest.is_empty() {
            self.first = self.rest.remove(0);
        }
    }

    fn chunk(&self, chunk: usize) -> &[(K, V)] {
        match chunk.checked_sub(1) {
            None => &self.first,
            Some(chunk) => self.rest.get(chunk).map_or(&[], Vec::as_slice),
        }
    }

    fn chunk_mut(&mut self, chunk: usize) -> &mut Vec<(K, V)> {
        match chunk.checked_sub(1) {
            Some(chunk) if chunk < self.rest.len() => &mut self.rest[chunk],
            _ => &mut self.first,
        }
    }

    /// Removes and returns the entry at the given position, which must be occupied.
    fn remove_at(&mut self, position: ChunkIndex) -> (K, V) {
        let chunk = self.chunk_mut(position.chunk);
        let entry = chunk.remove(position.index);
        if chunk.is_empty() && !self.rest.is_empty() {
            self.drop_empty_chunks();
        }
        entry
    }

    /// Inserts an entry at the given position, which must be correct for the entry's key.
    #[inline(never)]
    fn insert_at(&mut self, mut position: ChunkIndex, entry: (K, V)) -> &mut V {
        let is_last = position.chunk == self.rest.len();
        let chunk = self.chunk_mut(position.chunk);
        if chunk.len() == CHUNK_CAPACITY {
            // Most maps are filled in key order, so appending at the end starts a new chunk instead
            // of splitting the full chunk.
            let half = if is_last && position.index == CHUNK_CAPACITY {
                CHUNK_CAPACITY
            } else {
                CHUNK_CAPACITY / 2
            };
            let upper = chunk.split_off(half);
            self.rest.insert(position.chunk, upper);
            if position.index >= half {
                position = ChunkIndex { chunk: position.chunk + 1, index: position.index - half };
            }
        }
        let chunk = self.chunk_mut(position.chunk);
        chunk.insert(position.index, entry);
        &mut chunk[position.index].1
    }
}

impl<K: Ord, V> SortedMap<K, V> {
    /// Returns the index of the last chunk whose first key is not greater than `key`.
    fn chunk_of<Q: Ord + ?Sized>(&self, key: &Q) -> usize
    where
        K: Borrow<Q>,
    {
        self.rest
            .partition_point(|chunk| chunk.first().is_some_and(|(first, _)| first.borrow() <= key))
    }

    /// Returns the position of the key, if the map contains it.
    #[inline]
    fn position_of<Q: Ord + ?Sized>(&self, key: &Q) -> Option<ChunkIndex>
    where
        K: Borrow<Q>,
    {
        if !self.is_small() {
            return self.find(key).ok();
        }
        let index = self.first.iter().position(|(other, _)| other.borrow() == key)?;
        Some(ChunkIndex { chunk: 0, index })
    }

    /// Returns `Ok` with the position of the key, or `Err` with the position at which the key would
    /// be inserted.
    #[inline(never)]
    fn find<Q: Ord + ?Sized>(&self, key: &Q) -> Result<ChunkIndex, ChunkIndex>
    where
        K: Borrow<Q>,
    {
        let chunk = if self.rest.is_empty() { 0 } else { self.chunk_of(key) };
        match search(self.chunk(chunk), key) {
            Ok(index) => Ok(ChunkIndex { chunk, index }),
            Err(index) => Err(ChunkIndex { chunk, index }),
        }
    }

    #[must_use]
    pub fn get<Q: Ord + ?Sized>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
    {
        let position = self.position_of(key)?;
        self.chunk(position.chunk).get(position.index).map(|(_, value)| value)
    }

    #[must_use]
    pub fn get_key_value<Q: Ord + ?Sized>(&self, key: &Q) -> Option<(&K, &V)>
    where
        K: Borrow<Q>,
    {
        let position = self.position_of(key)?;
        self.chunk(position.chunk).get(position.index).map(|(key, value)| (key, value))
    }

    pub fn get_mut<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<&mut V>
    where
        K: Borrow<Q>,
    {
        let position = self.position_of(key)?;
        self.chunk_mut(position.chunk).get_mut(position.index).map(|(_, value)| value)
    }

    #[must_use]
    pub fn contains_key<Q: Ord + ?Sized>(&self, key: &Q) -> bool
    where
        K: Borrow<Q>,
    {
        self.position_of(key).is_some()
    }

    /// Inserts an entry and returns the key's previous value, if any.
    pub fn insert(&mut self, key: K, value: V) -> Option<V> {
        match self.find(&key) {
            Ok(position) => Some(std::mem::replace(
                &mut self.chunk_mut(position.chunk)[position.index].1,
                value,
            )),
            Err(position) => {
                self.insert_at(position, (key, value));
                None
            }
        }
    }

    pub fn remove<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
    {
        let position = self.position_of(key)?;
        Some(self.remove_at(position).1)
    }

    pub fn entry(&mut self, key: K) -> Entry<'_, K, V> {
        let occupied = if self.is_small() { self.position_of(&key) } else { None };
        let position = occupied.map_or_else(|| self.find(&key), Ok);
        Entry { map: self, key, position }
    }

    /// Returns the entries in a key range. The result is empty if the start of the range is greater
    /// than its end.
    pub fn range<Q: Ord + ?Sized>(&self, range: impl RangeBounds<Q>) -> Iter<'_, K, V>
    where
        K: Borrow<Q>,
    {
        let bound_index =
            |bound: Bound<&Q>, unbounded: ChunkIndex, included: usize, excluded: usize| match bound
            {
                Bound::Unbounded => unbounded,
                Bound::Included(key) => self.find(key).map_or_else(
                    |position| position,
                    |position| ChunkIndex { index: position.index + included, ..position },
                ),
                Bound::Excluded(key) => self.find(key).map_or_else(
                    |position| position,
                    |position| ChunkIndex { index: position.index + excluded, ..position },
                ),
            };
        let last = ChunkIndex { chunk: self.rest.len(), index: self.chunk(self.rest.len()).len() };
        let from = bound_index(range.start_bound(), ChunkIndex { chunk: 0, index: 0 }, 0, 1);
        let to = bound_index(range.end_bound(), last, 1, 0);
        match from.chunk.cmp(&to.chunk) {
            Ordering::Greater => Iter::new(&[], &[], &[]),
            Ordering::Equal => Iter::new(
                self.chunk(from.chunk).get(from.index..to.index).unwrap_or_default(),
                &[],
                &[],
            ),
            Ordering::Less => Iter::new(
                self.chunk(from.chunk).get(from.index..).unwrap_or_default(),
                self.rest.get(from.chunk..to.chunk - 1).unwrap_or_default(),
                self.chunk(to.chunk).get(..to.index).unwrap_or_default(),
            ),
        }
    }

    /// Removes and returns all entries whose keys are greater than or equal to `key`.
    pub fn split_off<Q: Ord + ?Sized>(&mut self, key: &Q) -> Self
    where
        K: Borrow<Q>,
    {
        let position = self.find(key).unwrap_or_else(|position| position);
        let chunk = self.chunk_mut(position.chunk);
        let first = chunk.split_off(position.index);
        let rest = self.rest.split_off(position.chunk.min(self.rest.len()));
        self.drop_empty_chunks();
        let mut tail = Self { first, rest };
        tail.drop_empty_chunks();
        tail
    }

    /// Moves all entries from `other` into this map.
    pub fn append(&mut self, other: &mut Self) {
        self.extend(std::mem::take(other));
    }
}

/// Like [`slice::binary_search`], but returns as soon as it finds the key. Most maps are so small
/// that this saves a large share of the comparisons.
fn search<K: Borrow<Q>, V, Q: Ord + ?Sized>(entries: &[(K, V)], key: &Q) -> Result<usize, usize> {
    let (mut start, mut end) = (0, entries.len());
    while start < end {
        let middle = start.wrapping_add(end) / 2;
        match entries[middle].0.borrow().cmp(key) {
            Ordering::Less => start = middle + 1,
            Ordering::Greater => end = middle,
            Ordering::Equal => return Ok(middle),
        }
    }
    Err(start)
}

/// A view of one key's slot in the map, which may be occupied or vacant.
pub struct Entry<'a, K, V> {
    map: &'a mut SortedMap<K, V>,
    key: K,
    position: Result<ChunkIndex, ChunkIndex>,
}

impl<'a, K, V> Entry<'a, K, V> {
    #[inline]
    pub fn or_insert_with(self, value: impl FnOnce() -> V) -> &'a mut V {
        match self.position {
            Ok(position) => &mut self.map.chunk_mut(position.chunk)[position.index].1,
            Err(position) => self.map.insert_at(position, (self.key, value())),
        }
    }

    pub fn or_insert(self, value: V) -> &'a mut V {
        self.or_insert_with(|| value)
    }

    pub fn or_default(self) -> &'a mut V
    where
        V: Default,
    {
        self.or_insert_with(V::default)
    }

    /// Modifies the value if the key is present.
    #[must_use]
    pub fn and_modify(self, change: impl FnOnce(&mut V)) -> Self {
        if let Ok(position) = self.position {
            change(&mut self.map.chunk_mut(position.chunk)[position.index].1);
        }
        self
    }
}

impl<K, V> Default for SortedMap<K, V> {
    fn default() -> Self {
        Self::new()
    }
}

impl<K: fmt::Debug, V: fmt::Debug> fmt::Debug for SortedMap<K, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.iter()).finish()
    }
}

// Compare entries rather than chunks, because equal maps can have different chunk boundaries.
impl<K: PartialEq, V: PartialEq> PartialEq for SortedMap<K, V> {
    fn eq(&self, other: &Self) -> bool {
        self.len() == other.len() && self.iter().eq(other.iter())
    }
}

impl<K: Eq, V: Eq> Eq for SortedMap<K, V> {}

impl<K: Ord, V> Extend<(K, V)> for SortedMap<K, V> {
    fn extend<T: IntoIterator<Item = (K, V)>>(&mut self, entries: T) {
        for (key, value) in entries {
            self.insert(key, value);
        }
    }
}

impl<K: Ord, V> FromIterator<(K, V)> for SortedMap<K, V> {
    fn from_iter<T: IntoIterator<Item = (K, V)>>(entries: T) -> Self {
        let mut map = Self::new();
        map.extend(entries);
        map
    }
}

impl<K: Ord, V, const N: usize> From<[(K, V); N]> for SortedMap<K, V> {
    fn from(entries: [(K, V); N]) -> Self {
        entries.into_iter().collect()
    }
}

impl<K: Borrow<Q> + Ord, V, Q: Ord + ?Sized> Index<&Q> for SortedMap<K, V> {
    type Output = V;

    fn index(&self, key: &Q) -> &V {
        self.get(key).expect("no entry found for key")
    }
}

impl<K, V> IntoIterator for SortedMap<K, V> {
    type Item = (K, V);
    type IntoIter = IntoIter<K, V>;

    fn into_iter(self) -> IntoIter<K, V> {
        IntoIter::new(self.first, self.rest)
    }
}

impl<'a, K, V> IntoIterator for &'a SortedMap<K, V> {
    type Item = (&'a K, &'a V);
    type IntoIter = Iter<'a, K, V>;

    fn into_iter(self) -> Iter<'a, K, V> {
        self.iter()
    }
}

impl<'a, K, V> IntoIterator for &'a mut SortedMap<K, V> {
    type Item = (&'a K, &'a mut V);
    type IntoIter = IterMut<'a, K, V>;

    fn into_iter(self) -> IterMut<'a, K, V> {
        self.iter_mut()
    }
}
