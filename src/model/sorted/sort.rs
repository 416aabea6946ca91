//! A stable sort that generates little code for each element type and comparison.
//!
//! Each call of the standard library's sort generates several kilobytes of machine code. Most
//! slices in a simulation have only a few elements, so this module sorts short slices by insertion,
//! and sorts the indexes of long slices with code that all callers share.

#![allow(clippy::indexing_slicing, reason = "every index is less than the length of the slice")]

use std::cmp::Ordering;

/// The length of the longest slice that is sorted by insertion.
const INSERTION_SORT_MAX: usize = 16;

/// Methods with the same results as [`slice::sort`], [`slice::sort_by`] and [`slice::sort_by_key`].
pub trait StableSort<T> {
    fn stable_sort_by(&mut self, compare: impl FnMut(&T, &T) -> Ordering);

    fn stable_sort_by_key<K: Ord>(&mut self, mut key: impl FnMut(&T) -> K) {
        self.stable_sort_by(|left, right| key(left).cmp(&key(right)));
    }

    fn stable_sort(&mut self)
    where
        T: Ord,
    {
        self.stable_sort_by(T::cmp);
    }
}

impl<T> StableSort<T> for [T] {
    fn stable_sort_by(&mut self, mut compare: impl FnMut(&T, &T) -> Ordering) {
        if self.len() > INSERTION_SORT_MAX {
            let order =
                sorted_indexes(self.len(), &mut |left, right| compare(&self[left], &self[right]));
            return permute(order, &mut |left, right| self.swap(left, right));
        }
        for mut index in 1..self.len() {
            while index > 0 && compare(&self[index], &self[index - 1]).is_lt() {
                self.swap(index, index - 1);
                index -= 1;
            }
        }
    }
}

fn sorted_indexes(length: usize, compare: &mut dyn FnMut(usize, usize) -> Ordering) -> Vec<usize> {
    let mut indexes: Vec<usize> = (0..length).collect();
    indexes.sort_by(|left, right| compare(*left, *right));
    indexes
}

/// Moves the element at `order[index]` to `index`, one cycle of the permutation at a time.
fn permute(mut order: Vec<usize>, swap: &mut dyn FnMut(usize, usize)) {
    for start in 0..order.len() {
        let mut index = start;
        loop {
            let source = std::mem::replace(&mut order[index], index);
            if source == start {
                break;
            }
            swap(index, source);
            index = source;
        }
    }
}
