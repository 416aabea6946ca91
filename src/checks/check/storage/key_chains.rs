//! Links each committed record in a partition to the previous and next records with the same key.
//!
//! Invariant: the links cover the committed log from its beginning. Adding a record costs one
//! lookup of the latest record with the same key.

use std::num::NonZeroU64;
use tribunal_model::sorted::SortedMap;

use crate::check::shared::replica_log::ComparedRecord;
use tribunal_model::ids::Offset;

/// The offsets of the previous and next records with the same key.
#[derive(Clone, Copy, Debug, Default)]
struct KeyNeighbors {
    before: Option<Offset>,
    after: Option<Offset>,
}

#[derive(Clone, Debug, Default)]
pub(in super::super) struct KeyChains {
    links: Vec<KeyNeighbors>,
    latest: SortedMap<NonZeroU64, Offset>,
}

impl KeyChains {
    /// Returns the end offset (exclusive) of the records that have been linked by key so far.
    pub(super) fn end(&self) -> Offset {
        Offset(self.links.len() as u64)
    }

    /// Adds the next committed record.
    pub(super) fn push(&mut self, entry: ComparedRecord) {
        let at = self.end();
        let before = entry.key.and_then(|key| self.latest.insert(key, at));
        if let Some(link) = before.and_then(|before| self.link_mut(before)) {
            link.after = Some(at);
        }
        self.links.push(KeyNeighbors { before, after: None });
    }

    /// Removes the records that were lost from the end of the committed log.
    pub(super) fn pop(&mut self, lost: &[ComparedRecord]) {
        for entry in lost.iter().rev() {
            let (Some(link), Some(key)) = (self.links.pop(), entry.key) else { continue };
            match link.before {
                Some(before) => self.latest.insert(key, before),
                None => self.latest.remove(&key),
            };
            if let Some(link) = link.before.and_then(|before| self.link_mut(before)) {
                link.after = None;
            }
        }
    }

    /// Returns the offset of the previous record with the same key.
    pub(super) fn before(&self, offset: Offset) -> Option<Offset> {
        self.link(offset)?.before
    }

    /// Returns the offset of the next record with the same key.
    pub(super) fn after(&self, offset: Offset) -> Option<Offset> {
        self.link(offset)?.after
    }

    fn link(&self, offset: Offset) -> Option<&KeyNeighbors> {
        usize::try_from(offset.0).ok().and_then(|index| self.links.get(index))
    }

    fn link_mut(&mut self, offset: Offset) -> Option<&mut KeyNeighbors> {
        usize::try_from(offset.0).ok().and_then(|index| self.links.get_mut(index))
    }
}
