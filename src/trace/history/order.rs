//! Finds the records that are stored after a record that the same producer sent later.

use super::{History, TrackedSend};
use tribunal_model::ids::{LeaderEpoch, Offset, ProcessId, Step};
use tribunal_model::sorted::{SortedMap, SortedSet};

/// A record that a leader appended for a send.
#[derive(Clone, Copy, Debug)]
pub(super) struct Append {
    pub offset: Offset,
    pub epoch: LeaderEpoch,
    pub send: usize,
    pub written: Step,
}

/// The appends of a partition that no later leader has replaced, in offset order.
#[derive(Clone, Debug, Default)]
pub(super) struct AppendOrder {
    appends: Vec<Append>,
    /// Whether any append did not belong to a later send than the previous append.
    has_inversion: bool,
}

impl AppendOrder {
    pub fn push(&mut self, append: Append) {
        // The appends of a deposed leader never reach the final log.
        if self.appends.last().is_some_and(|last| last.epoch > append.epoch) {
            return;
        }
        while self.appends.pop_if(|last| last.offset >= append.offset).is_some() {}
        self.has_inversion |= self.appends.last().is_some_and(|last| last.send >= append.send);
        self.appends.push(append);
    }
}

#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct ReorderedRecord {
    pub send: TrackedSend,
    pub written: Step,
    /// The step at which the record that was sent later was appended.
    pub overtaken: Step,
}

impl History {
    /// Returns the records that are out of order, by partition and offset. Only the first copy of a
    /// duplicate counts. A key and value that were sent several times have no known order.
    #[must_use]
    pub fn reordered(&self) -> Vec<ReorderedRecord> {
        let mut found = Vec::new();
        for (_, history) in
            self.logs.partitions().filter(|(_, history)| history.order.has_inversion)
        {
            let mut stored = SortedSet::new();
            let mut newest = SortedMap::<ProcessId, Append>::new();
            for append in history.order.appends.iter().filter(|append| stored.insert(append.send)) {
                let Some(send) = self.sends.all().get(append.send) else { continue };
                if self.sends.with_content(send.partition, send.digest).nth(1).is_some() {
                    continue;
                }
                match newest.get(&send.producer).filter(|newest| newest.send > append.send) {
                    Some(newest) => found.push(ReorderedRecord {
                        send: *send,
                        written: append.written,
                        overtaken: newest.written,
                    }),
                    None => _ = newest.insert(send.producer, *append),
                }
            }
        }
        found
    }
}
