//! How often each record was sent to a partition, is in the committed log and was read: a table by digest.
//!
//! Invariant: open addressing over a power of two of slots, at most half of them used; a digest is a hash already, so it is its own
//! address.
//!
//! Called by: `no-duplicates`, `no-foreign-values`.

use tribunal_model::ids::{Digest, Offset, TopicPartition};

/// How often one record was sent, stored and read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(in crate::check) struct Tally {
    /// How often an application gave it to a producer for this partition.
    pub(in crate::check) sent: u32,
    /// At how many offsets of the committed log it is.
    pub(in crate::check) stored: u32,
    /// At how many offsets it was read, each higher than the one before. (A second consumer, or one that goes back, adds nothing.)
    pub(in crate::check) read: u32,
    /// The offset after the last of these.
    pub(in crate::check) read_end: Offset,
    /// Whether a client or the network sent it again, so that it may be stored twice.
    pub(in crate::check) is_repeated: bool,
}

impl Tally {
    pub(in crate::check) fn note_read(&mut self, offset: Offset) {
        if offset >= self.read_end {
            self.read += 1;
            self.read_end = offset.next();
        }
    }
}

/// The tallies of a run.
#[derive(Clone, Debug, Default)]
pub(in crate::check) struct Digests {
    slots: Vec<Option<(TopicPartition, Digest, Tally)>>,
    taken: usize,
}

impl Digests {
    /// The tally of a record that was sent.
    pub(in crate::check) fn get_mut(&mut self, partition: TopicPartition, digest: Digest) -> Option<&mut Tally> {
        let index = self.find(partition, digest)?;
        match self.slots.get_mut(index) {
            Some(Some((_, _, tally))) => Some(tally),
            _ => None,
        }
    }

    /// The tally of a record, new if it was not sent before.
    pub(in crate::check) fn entry(&mut self, partition: TopicPartition, digest: Digest) -> &mut Tally {
        if self.taken * 2 >= self.slots.len() {
            self.grow();
        }
        let index = self.find(partition, digest).expect("half of the slots are free");
        let slot = self.slots.get_mut(index).expect("an index that was found is one of the list");
        if slot.is_none() {
            self.taken += 1;
        }
        let (_, _, tally) = slot.get_or_insert((partition, digest, Tally::default()));
        tally
    }

    /// The slot of a record, used or free.
    fn find(&self, partition: TopicPartition, digest: Digest) -> Option<usize> {
        let mask = self.slots.len().checked_sub(1)?;
        // The same key and value may be sent to several partitions, and counts for each on its own.
        let salt = u64::from(partition.partition.0) << 32 | u64::from(partition.topic.0);
        let hash = (digest.0 ^ salt.wrapping_mul(0x9E37_79B9_7F4A_7C15)).wrapping_mul(0xD6E8_FEB8_6659_FD93) >> 20;
        let mut index = usize::try_from(hash).unwrap_or_default() & mask;
        loop {
            match self.slots.get(index)? {
                Some((of, known, _)) if *of != partition || *known != digest => index = (index + 1) & mask,
                Some(_) | None => return Some(index),
            }
        }
    }

    fn grow(&mut self) {
        let larger = (self.slots.len() * 2).max(1024);
        let old = std::mem::replace(&mut self.slots, vec![None; larger]);
        for (partition, digest, tally) in old.into_iter().flatten() {
            let index = self.find(partition, digest).expect("the new table has room for all of the old");
            if let Some(slot) = self.slots.get_mut(index) {
                *slot = Some((partition, digest, tally));
            }
        }
    }
}
