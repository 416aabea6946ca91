//! Counts how often each record was committed, read and resent.

use tribunal_model::ids::{Offset, Step};
use tribunal_trace::history::Content;

/// The number of times that one record was stored, read and resent.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(in crate::check) struct SendCounts {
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
    /// The number of retries that followed an attempt that a leader may have appended.
    pub(in crate::check) ambiguous_retries: u32,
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
    /// The producer started a new epoch because a former leader rejected a batch as out of order.
    AfterStaleRejection,
    /// The producer started a new epoch because a restarted leader did not recognize a batch.
    AfterRestart,
    /// The producer started a new epoch after an earlier batch had expired (KIP-360).
    AfterExpiry,
    /// The producer started a new epoch as soon as the request of an earlier batch had failed.
    AfterTimeout,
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

/// The counts of all records in a run, by [`Content::number`].
#[derive(Clone, Debug, Default)]
pub(in crate::check) struct DigestTable(Vec<SendCounts>);

impl DigestTable {
    pub(in crate::check) fn get(&self, content: &Content) -> SendCounts {
        self.0.get(content.number).copied().unwrap_or_default()
    }

    pub(in crate::check) fn entry(&mut self, content: &Content) -> &mut SendCounts {
        while self.0.len() <= content.number {
            self.0.push(SendCounts::default());
        }
        self.0.get_mut(content.number).expect("the table has just been extended")
    }
}
