//! Committed offsets and transactions as a property sees them.

use std::vec::IntoIter;

use super::queries::{EMPTY, FOUND};
use crate::check::RunState;
use tribunal_trace::history::{CommittedOffset, Record, Transaction};

impl<'a> RunState<'a> {
    /// Returns the offsets that a group has committed, in that order.
    pub fn commits(self, group: &str) -> IntoIter<&'a CommittedOffset> {
        let commits = Vec::from_iter(self.stages().commits.iter().filter(|it| it.group == group));
        self.note(if commits.is_empty() { EMPTY } else { FOUND });
        commits.into_iter()
    }

    /// Returns the offset that a group has committed last for a partition, even if it has expired.
    pub fn committed_offset(self, group: &str, topic: &str, partition: u32) -> Option<u64> {
        let last = self.commits(group).rfind(|it| it.topic == topic && it.partition == partition);
        last.map(|commit| commit.offset)
    }

    /// Returns the transactions of all producers, in the order in which they began.
    pub fn transactions(self) -> std::slice::Iter<'a, Transaction> {
        let transactions = &self.stages().transactions;
        self.note(if transactions.is_empty() { EMPTY } else { FOUND });
        transactions.iter()
    }

    /// Returns the transaction in which a record was sent.
    pub fn transaction_of(self, record: &Record) -> Option<&'a Transaction> {
        self.stages().transactions.get(self.send_stages(record)?.transaction?)
    }
}
