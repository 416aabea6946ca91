//! Which replicas and leaders of a partition count: those that may be elected cleanly, and leaders whose disks are whole.
//!
//! Called by: the ledger, and the checks that compare replicas.

use crate::check::shared::ledger::PartitionLedger;
use crate::check::shared::log_copy::LogCopy;
use tribunal_model::ids::{BrokerSet, LeaderEpoch, ProcessId};

impl PartitionLedger {
    /// The replicas that may be elected cleanly: the committed ISR and the eligible leader replicas outside of it (KIP-966).
    pub(in crate::check) fn candidates(&self) -> BrokerSet {
        self.facts.as_ref().map_or(BrokerSet::EMPTY, |facts| facts.isr.union(facts.elr))
    }

    /// Whether it may be elected cleanly.
    pub(in crate::check) fn is_candidate(&self, process: ProcessId) -> bool {
        matches!(process, ProcessId::Broker(broker) if self.candidates().contains(broker))
    }

    /// The replicas that do not count because their disks lost data.
    pub(in crate::check) fn suspects(&self) -> BrokerSet {
        self.brokers_where(|copy| copy.is_suspect)
    }

    /// The replicas whose disks lost data when this epoch or a later one was the newest. A broker that learns only now that it is
    /// the leader in this epoch gets an ISR from before the loss, whatever the controller has decided since.
    pub(in crate::check) fn lost_since(&self, epoch: LeaderEpoch) -> BrokerSet {
        self.brokers_where(|copy| copy.lost_in.is_some_and(|lost_in| lost_in >= epoch))
    }

    fn brokers_where(&self, is_meant: impl Fn(&LogCopy) -> bool) -> BrokerSet {
        let copies = self.copies().iter().filter(|copy| is_meant(copy));
        copies.filter_map(|copy| if let ProcessId::Broker(broker) = copy.process { Some(broker) } else { None }).collect()
    }

    /// All eligible replicas had an unclean shutdown.
    pub(in crate::check) fn lose_candidates(&mut self) {
        self.is_beyond_promise = true;
    }

    /// There is a new leader, whatever its log has: from here on everything is promised again.
    pub(in crate::check) fn begin_anew(&mut self, epoch: LeaderEpoch) {
        if std::mem::take(&mut self.is_beyond_promise) {
            self.given_up_before = epoch;
        }
    }

    /// Whether records committed by a leader of this epoch may be lost for that reason.
    pub(in crate::check) fn is_given_up(&self, epoch: LeaderEpoch) -> bool {
        self.is_beyond_promise || epoch < self.given_up_before
    }

    /// The leaders that count: their disks are whole and their epochs' records are promised to survive.
    pub(in crate::check) fn standing_leaders(&self) -> impl Iterator<Item = &LogCopy> {
        self.copies().iter().filter(|copy| !copy.is_suspect && copy.leads.is_some_and(|epoch| !self.is_given_up(epoch)))
    }
}
