//! The committed records of one partition by key: the one before and the one after each.
//!
//! Invariant: covers the committed log from its beginning. A new record costs a lookup of the latest record of its key.
//!
//! Called by: `compaction-contract`.

use std::num::NonZeroU64;
use tribunal_model::sorted::SortedMap;

use crate::check::shared::log_copy::ComparedRecord;
use tribunal_model::ids::Offset;

/// The records of the same key before and after a record.
#[derive(Clone, Copy, Debug, Default)]
struct KeyNeighbours {
    before: Option<Offset>,
    after: Option<Offset>,
}

#[derive(Clone, Debug, Default)]
pub(in super::super) struct Chains {
    links: Vec<KeyNeighbours>,
    latest: SortedMap<NonZeroU64, Offset>,
}

impl Chains {
    /// The end (excluded) of the covered offsets.
    pub(super) fn end(&self) -> Offset {
        Offset(self.links.len() as u64)
    }

    /// Another record is committed.
    pub(super) fn push(&mut self, entry: ComparedRecord) {
        let at = self.end();
        let before = entry.key.and_then(|key| self.latest.insert(key, at));
        if let Some(link) = before.and_then(|before| self.link_mut(before)) {
            link.after = Some(at);
        }
        self.links.push(KeyNeighbours { before, after: None });
    }

    /// The last committed records were lost.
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

    /// The record of the same key before this one.
    pub(super) fn before(&self, offset: Offset) -> Option<Offset> {
        self.link(offset)?.before
    }

    /// The record of the same key after this one.
    pub(super) fn after(&self, offset: Offset) -> Option<Offset> {
        self.link(offset)?.after
    }

    fn link(&self, offset: Offset) -> Option<&KeyNeighbours> {
        usize::try_from(offset.0).ok().and_then(|index| self.links.get(index))
    }

    fn link_mut(&mut self, offset: Offset) -> Option<&mut KeyNeighbours> {
        usize::try_from(offset.0).ok().and_then(|index| self.links.get_mut(index))
    }
}
