//! A copy-on-write map from offsets to values. The values are stored in pages behind an `Arc`, and
//! clones share each page until one of them modifies it.
//!
//! The view uses this map because the view is cloned once per checkpoint and modified once per
//! event.
//!
//! Invariant: a value stays at its offset until it is removed, and reading never copies a page.

use std::sync::Arc;
use tribunal_model::sorted::SortedMap;

use tribunal_model::ids::Offset;

const PAGE_SIZE: u64 = 128;

/// A copy-on-write map from offsets to values.
#[derive(Clone, Debug, PartialEq)]
pub struct PagedMap<T> {
    pages: Arc<SortedMap<u64, Arc<SortedMap<u64, T>>>>,
}

impl<T> Default for PagedMap<T> {
    fn default() -> Self {
        Self { pages: Arc::new(SortedMap::new()) }
    }
}

impl<T: Clone> PagedMap<T> {
    /// Returns the value at an offset.
    #[must_use]
    pub fn get(&self, offset: Offset) -> Option<&T> {
        self.pages.get(&(offset.0 / PAGE_SIZE))?.get(&offset.0)
    }

    /// Sets the value at an offset.
    pub fn set(&mut self, offset: Offset, value: T) {
        let page = Arc::make_mut(&mut self.pages).entry(offset.0 / PAGE_SIZE).or_default();
        Arc::make_mut(page).insert(offset.0, value);
    }

    /// Removes the value at an offset, if there is one.
    pub fn remove(&mut self, offset: Offset) {
        if self.get(offset).is_none() {
            return;
        }
        let pages = Arc::make_mut(&mut self.pages);
        let Some(page) = pages.get_mut(&(offset.0 / PAGE_SIZE)) else { return };
        Arc::make_mut(page).remove(&offset.0);
        if page.is_empty() {
            pages.remove(&(offset.0 / PAGE_SIZE));
        }
    }

    /// Removes all values at or above an offset.
    pub fn remove_from(&mut self, offset: Offset) {
        if self.last().is_none_or(|(last, _)| last < offset) {
            return;
        }
        let pages = Arc::make_mut(&mut self.pages);
        pages.split_off(&(offset.0 / PAGE_SIZE).saturating_add(1));
        if let Some(page) = pages.get_mut(&(offset.0 / PAGE_SIZE)) {
            Arc::make_mut(page).split_off(&offset.0);
        }
        pages.retain(|_, page| !page.is_empty());
    }

    /// Removes all values below an offset.
    pub fn remove_below(&mut self, offset: Offset) {
        let pages = Arc::make_mut(&mut self.pages);
        *pages = pages.split_off(&(offset.0 / PAGE_SIZE));
        if let Some(page) = pages.get_mut(&(offset.0 / PAGE_SIZE)) {
            let page = Arc::make_mut(page);
            *page = page.split_off(&offset.0);
        }
        pages.retain(|_, page| !page.is_empty());
    }

    pub fn clear(&mut self) {
        self.pages = Arc::new(SortedMap::new());
    }

    /// Returns the first value and its offset.
    #[must_use]
    pub fn first(&self) -> Option<(Offset, &T)> {
        let (_, page) = self.pages.first_key_value()?;
        page.first_key_value().map(|(offset, value)| (Offset(*offset), value))
    }

    /// Returns the last value and its offset.
    #[must_use]
    pub fn last(&self) -> Option<(Offset, &T)> {
        let (_, page) = self.pages.last_key_value()?;
        page.last_key_value().map(|(offset, value)| (Offset(*offset), value))
    }

    /// Returns the values in `from..end`, in offset order.
    pub fn range(&self, from: Offset, end: Offset) -> impl Iterator<Item = (Offset, &T)> {
        let last = end.0.max(from.0);
        let pages = self.pages.range(from.0 / PAGE_SIZE..=last / PAGE_SIZE);
        pages
            .flat_map(move |(_, page)| page.range(from.0..last))
            .map(|(offset, value)| (Offset(*offset), value))
    }

    /// Returns all values, in offset order.
    pub fn iter(&self) -> impl Iterator<Item = (Offset, &T)> {
        self.pages
            .values()
            .flat_map(|page| page.iter())
            .map(|(offset, value)| (Offset(*offset), value))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        // Use a fixed seed so that the inputs are the same in every run.
        #![proptest_config(proptest::test_runner::Config {
            rng_seed: proptest::test_runner::RngSeed::Fixed(1),
            failure_persistence: None,
            ..Default::default()
        })]

        #[test]
        fn paged_map_behaves_like_sorted_map_and_its_clones_are_independent(
            doings in proptest::collection::vec((0_u8..5, 0_u64..600), 0..120),
        ) {
            let (mut pages, mut model) = (PagedMap::default(), SortedMap::new());
            let mut earlier = Vec::new();
            for (doing, offset) in doings {
                earlier.push((pages.clone(), model.clone()));
                match doing {
                    0 => { pages.remove_from(Offset(offset)); model.split_off(&offset); }
                    1 => {
                        pages.remove_below(Offset(offset / 4));
                        model = model.split_off(&(offset / 4));
                    }
                    2 => { pages.remove(Offset(offset)); model.remove(&offset); }
                    _ => { pages.set(Offset(offset), offset); model.insert(offset, offset); }
                }
            }
            earlier.push((pages, model));
            for (pages, model) in earlier {
                prop_assert!(
                    pages.iter()
                        .map(|(offset, value)| (offset.0, *value))
                        .eq(model.iter().map(|(at, value)| (*at, *value)))
                );
                let part: Vec<u64> = pages.range(Offset(100), Offset(300))
                    .map(|(_, value)| *value)
                    .collect();
                prop_assert!(part.iter().eq(model.range(100..300).map(|(_, value)| value)));
                prop_assert_eq!(
                    pages.last().map(|(at, _)| at.0),
                    model.last_key_value().map(|(at, _)| *at)
                );
                prop_assert_eq!(
                    pages.first().map(|(at, _)| at.0),
                    model.first_key_value().map(|(at, _)| *at)
                );
            }
        }
    }
}
