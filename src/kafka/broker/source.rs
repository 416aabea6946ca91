//! The source of a broker's metadata: its own observer, or the controller in the same process.
//!
//! Invariant: every record is passed on once, except that a snapshot replaces all before it.
//!
//! Source: KIP-595; Kafka's `SharedServer`. Called by: [`Broker`].

use std::sync::Arc;

use super::Broker;
use crate::controller::image::{Change, MetadataImage};
use crate::controller::records::MetadataRecord;
use crate::raft::{Drained, Observer};
use tribunal_model::context::Context;
use tribunal_model::error::StorageError;
use tribunal_model::event::RaftFact;
use tribunal_model::ids::{Offset, ProcessId};
use tribunal_model::time::Instant;

/// A source of committed metadata.
#[derive(Clone, Debug)]
pub(super) enum MetadataSource {
    /// Fetched from the quorum's leader.
    Fetched(Box<Observer>),
    /// Passed in by the controller in the same process.
    HandedIn {
        /// The end (exclusive) of the metadata that was passed in.
        end: Offset,
        /// The quorum's leader.
        leader: Option<ProcessId>,
    },
}

impl MetadataSource {
    /// The quorum's leader, as far as this broker knows: the receiver of heartbeats, AlterPartition and forwarded requests.
    pub(super) fn leader(&self) -> Option<ProcessId> {
        match self {
            Self::Fetched(observer) => observer.leader(),
            Self::HandedIn { leader, .. } => *leader,
        }
    }

    /// The end (exclusive) of the metadata that was passed on.
    pub(super) fn end(&self) -> Offset {
        match self {
            Self::Fetched(observer) => observer.handed_out(),
            Self::HandedIn { end, .. } => *end,
        }
    }

    /// Whether everything that is known to be committed was passed on.
    pub(super) fn is_up_to_date(&self) -> bool {
        match self {
            Self::Fetched(observer) => observer.is_up_to_date(),
            Self::HandedIn { leader, .. } => leader.is_some(),
        }
    }

    pub(super) fn next_deadline(&self) -> Option<Instant> {
        match self {
            Self::Fetched(observer) => observer.next_deadline(),
            Self::HandedIn { .. } => None,
        }
    }

    /// The observer, if there is one.
    pub(super) fn observer(&mut self) -> Option<&mut Observer> {
        match self {
            Self::Fetched(observer) => Some(observer),
            Self::HandedIn { .. } => None,
        }
    }
}

impl Broker {
    /// Applies metadata that the controller in the same process has committed up to `end`, and the quorum's leader.
    ///
    /// # Panics
    /// If this broker fetches its metadata itself: only for one created by [`Broker::combined`].
    pub fn take_metadata(&mut self, drained: Drained, end: Offset, leader: Option<ProcessId>, cx: &mut Context<'_>) {
        let MetadataSource::HandedIn { end: known, leader: known_leader } = &mut self.core.metadata else {
            panic!("a broker with an observer gets its metadata from there")
        };
        let before = std::mem::replace(known, end);
        *known_leader = leader;
        self.apply_metadata(drained, before, cx);
        // A change of roles answers requests that wait, and this is no turn of the broker.
        self.guard.amend_replies(cx);
    }

    /// Applies newly committed metadata from the observer.
    pub(super) fn follow_metadata(&mut self, cx: &mut Context<'_>) {
        let before = self.core.metadata.end();
        if let Some(observer) = self.core.metadata.observer() {
            let drained = observer.drain_committed(cx);
            self.apply_metadata(drained, before, cx);
        }
    }

    /// Applies newly committed metadata. Control records of the quorum change nothing, but count as applied (Kafka's
    /// `MetadataLoader`).
    fn apply_metadata(&mut self, drained: Drained, before: Offset, cx: &mut Context<'_>) {
        let end = self.core.metadata.end();
        // Nothing new was committed, but the leader of the quorum may have become known.
        if end == before && drained.snapshot.is_none() {
            self.lifecycle.seek_controller(&self.core, cx);
            return;
        }
        let changes = match self.apply_drained(drained) {
            Ok(changes) => changes,
            Err(fault) => {
                cx.halt(format!("committed metadata cannot be read: {fault}"));
                return;
            }
        };
        cx.emit(RaftFact::MetadataApplied { end });
        // Configuration and features come first: they decide how the other changes are applied.
        self.follow_settings(&changes);
        // Registrations and fencing are applied for the whole batch before any role changes, as in `BrokerMetadataPublisher`:
        // otherwise a leader whose followers are all fenced in the batch would keep waiting for those that come later in it.
        for change in &changes {
            self.follow_registration(change);
        }
        self.begin_creating();
        for change in &changes {
            self.follow_change(change, cx);
        }
        if self.lifecycle.begin_following(self.core.metadata.is_up_to_date()) {
            self.follow_leaders_early(cx);
        }
        self.lifecycle.seek_controller(&self.core, cx);
        self.replicate(cx);
    }

    /// Updates the image. A snapshot replaces it, and the differences are returned as changes.
    fn apply_drained(&mut self, drained: Drained) -> Result<Vec<Change>, StorageError> {
        let Drained { snapshot, records } = drained;
        let mut changes = Vec::new();
        if let Some((end, records)) = snapshot {
            let replaced = MetadataImage::from_snapshot(end, &records)?;
            changes = replaced.changes_since(&self.core.image);
            self.core.image = Arc::new(replaced);
        }
        let image = Arc::make_mut(&mut self.core.image);
        for (offset, bytes) in records {
            changes.push(image.apply(offset, &MetadataRecord::decode(&bytes)?));
        }
        Ok(changes)
    }
}
