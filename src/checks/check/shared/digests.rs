//! A hash table that counts how often each record was sent to a partition, committed and read.
//!
//! Invariant: the table uses open addressing, the number of slots is a power of two, and at most
//! half of the slots are occupied. A digest is already a hash, so the slot index is derived
//! directly from the digest.

use tribunal_model::ids::{Digest, Offset, Step, TopicPartition};

/// The number of times that one record was sent, stored and read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(in crate::check) struct SendCounts {
    /// The number of times that an application sent the record to this partition.
    pub(in crate::check) sent: u32,
    /// The number of offsets at which the committed log contains the record.
    pub(in crate::check) stored: u32,
    /// The number of offsets at which the record was read. A read counts only if it is at a higher
    /// offset than all earlier reads. Reads by a second consumer or after a rewind are therefore
    /// not counted.
    pub(in crate::check) read: u32,
    /// The offset after the last counted read.
    pub(in crate::check) read_end: Offset,
    /// Whether and why the record was resent in a form that a broker cannot recognize as a retry.
    pub(in crate::check) resend: Option<Resend>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::check) struct Resend {
    pub(in crate::check) cause: ResendCause,
    pub(in crate::check) step: Step,
    /// The number of times that the record was resent for any of the causes.
    pub(in crate::check) times: u16,
}

/// The reason why a broker cannot recognize a resent record. If several causes apply, the last one
/// in this list is kept.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::check) enum ResendCause {
    /// The broker's log no longer has the first copy, so the broker has no state for the producer.
    FirstCopyRemoved,
    /// The producer started a new epoch after an earlier batch had expired (KIP-360).
    AfterExpiry,
    /// A transactional producer gave the record the sequence number of a batch that had expired.
    Renumbered,
    /// The producer started a new epoch after a broker had rejected a batch as out of order.
    AfterOutOfOrder,
    /// The record has no sequence number.
    WithoutIdempotence,
}

impl SendCounts {
    pub(in crate::check) fn note_resend(&mut self, cause: ResendCause, step: Step) {
        let resend = self.resend.get_or_insert(Resend { cause, step, times: 0 });
        (resend.cause, resend.step) = (cause, step).max((resend.cause, resend.step));
        resend.times = resend.times.saturating_add(1);
    }

    pub(in crate::check) fn note_read(&mut self, offset: Offset) {
        if offset >= self.read_end {
            self.read += 1;
            self.read_end = offset.next();
        }
    }
}

/// The send, commit and read counts of all records in a run.
#[derive(Clone, Debug, Default)]
pub(in crate::check) struct DigestTable {
    slots: Vec<Option<(TopicPartition, Digest, SendCounts)>>,
    occupied: usize,
}

impl DigestTable {
    pub(in crate::check) fn get(
        &self,
        partition: TopicPartition,
        digest: Digest,
    ) -> Option<&SendCounts> {
        self.slots.get(self.find(partition, digest)?)?.as_ref().map(|(_, _, counts)| counts)
    }

    /// Returns the counts for a record, or `None` if the record was never sent.
    pub(in crate::check) fn get_mut(
        &mut self,
        partition: TopicPartition,
        digest: Digest,
    ) -> Option<&mut SendCounts> {
        let index = self.find(partition, digest)?;
        match self.slots.get_mut(index) {
            Some(Some((_, _, counts))) => Some(counts),
            _ => None,
        }
    }

    /// Returns the counts for a record, creating an entry if necessary.
    pub(in crate::check) fn entry(
        &mut self,
        partition: TopicPartition,
        digest: Digest,
    ) -> &mut SendCounts {
        if self.occupied * 2 >= self.slots.len() {
            self.grow();
        }
        let index =
            self.find(partition, digest).expect("at least half of the slots should be free");
        let slot = self.slots.get_mut(index).expect("`find` should return a valid slot index");
        if slot.is_none() {
            self.occupied += 1;
        }
        let (_, _, counts) = slot.get_or_insert((partition, digest, SendCounts::default()));
        counts
    }

    /// Returns the index of the slot that holds the record, or of the free slot where the record
    /// belongs.
    fn find(&self, partition: TopicPartition, digest: Digest) -> Option<usize> {
        let mask = self.slots.len().checked_sub(1)?;
        // Identical records may be sent to several partitions, and each partition is counted
        // separately.
        let salt = u64::from(partition.partition.0) << 32 | u64::from(partition.topic.0);
        let hash = (digest.0 ^ salt.wrapping_mul(0x9E37_79B9_7F4A_7C15))
            .wrapping_mul(0xD6E8_FEB8_6659_FD93)
            >> 20;
        let mut index = usize::try_from(hash).unwrap_or_default() & mask;
        loop {
            match self.slots.get(index)? {
                Some((slot_partition, slot_digest, _))
                    if *slot_partition != partition || *slot_digest != digest =>
                {
                    index = (index + 1) & mask;
                }
                Some(_) | None => return Some(index),
            }
        }
    }

    fn grow(&mut self) {
        let capacity = (self.slots.len() * 2).max(1024);
        let old = std::mem::replace(&mut self.slots, vec![None; capacity]);
        for (partition, digest, counts) in old.into_iter().flatten() {
            let index = self
                .find(partition, digest)
                .expect("the larger table should have room for all existing entries");
            if let Some(slot) = self.slots.get_mut(index) {
                *slot = Some((partition, digest, counts));
            }
        }
    }
}
