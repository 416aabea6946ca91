//! Receives committed metadata records and applies them to the broker.
//!
//! A standalone broker fetches the metadata log from the quorum leader as an observer. A broker in
//! a combined node receives the records directly from the controller in the same process.
//!
//! Invariant: every record is delivered to the broker exactly once, unless a snapshot replaces it.
//!
//! Source: KIP-595; Kafka's `SharedServer`.

use std::sync::Arc;

use super::Broker;
use crate::controller::image::{Change, MetadataImage};
use crate::controller::records::MetadataRecord;
use crate::raft::{CommittedMetadata, Observer};
use tribunal_model::context::Context;
use tribunal_model::error::StorageError;
use tribunal_model::event::RaftFact;
use tribunal_model::ids::{Offset, ProcessId};
use tribunal_model::internal::Repair;
use tribunal_model::time::Instant;

/// A source of committed metadata.
#[derive(Clone, Debug)]
pub(super) enum MetadataSource {
    /// The broker fetches the metadata from the quorum leader.
    Fetched(Box<Observer>),
    /// The controller in the same process passes the metadata to the broker.
    Local {
        /// The end offset (exclusive) of the metadata received so far.
        end: Offset,
        /// The current quorum leader.
        leader: Option<ProcessId>,
    },
}

impl MetadataSource {
    /// Returns the quorum leader that this broker knows about. Heartbeats, AlterPartition requests
    /// and forwarded requests go to that leader.
    pub(super) fn leader(&self) -> Option<ProcessId> {
        match self {
            Self::Fetched(observer) => observer.leader(),
            Self::Local { leader, .. } => *leader,
        }
    }

    /// Returns the end offset (exclusive) of the metadata that has been delivered to the broker.
    pub(super) fn end(&self) -> Offset {
        match self {
            Self::Fetched(observer) => observer.delivered_end(),
            Self::Local { end, .. } => *end,
        }
    }

    /// Returns whether the broker has received all records that are known to be committed.
    pub(super) fn is_up_to_date(&self) -> bool {
        match self {
            Self::Fetched(observer) => observer.is_up_to_date(),
            Self::Local { leader, .. } => leader.is_some(),
        }
    }

    pub(super) fn next_deadline(&self) -> Option<Instant> {
        match self {
            Self::Fetched(observer) => observer.next_deadline(),
            Self::Local { .. } => None,
        }
    }

    /// Returns the observer if the broker fetches its own metadata.
    pub(super) fn observer(&mut self) -> Option<&mut Observer> {
        match self {
            Self::Fetched(observer) => Some(observer),
            Self::Local { .. } => None,
        }
    }
}

impl Broker {
    /// Applies the metadata that the controller in the same process has committed up to `end`, and
    /// updates the known quorum leader.
    ///
    /// # Panics
    ///
    /// Panics if the broker was not created with [`Broker::combined`].
    pub fn apply_local_metadata(
        &mut self,
        drained: CommittedMetadata,
        end: Offset,
        leader: Option<ProcessId>,
        cx: &mut Context<'_>,
    ) {
        let MetadataSource::Local { end: known_end, leader: known_leader } =
            &mut self.core.metadata
        else {
            panic!("only a broker in a combined node can receive metadata directly")
        };
        let before = std::mem::replace(known_end, end);
        *known_leader = leader;
        self.apply_metadata(drained, before, cx);
        // A role change can complete delayed requests. Apply the authorization results to the
        // responses here, because this method runs outside the broker's `step` method.
        self.authorizer.filter_responses(cx);
    }

    /// Applies newly committed metadata from the observer.
    pub(super) fn apply_fetched_metadata(&mut self, cx: &mut Context<'_>) {
        let before = self.core.metadata.end();
        if let Some(observer) = self.core.metadata.observer() {
            let drained = observer.drain_committed(cx);
            self.apply_metadata(drained, before, cx);
        }
    }

    /// Applies newly committed metadata. The quorum's control records do not change the image but
    /// still count as applied, as in Kafka's `MetadataLoader`.
    fn apply_metadata(&mut self, drained: CommittedMetadata, before: Offset, cx: &mut Context<'_>) {
        let end = self.core.metadata.end();
        // Nothing new has been committed, but the broker may have just discovered the quorum
        // leader.
        if end == before && drained.snapshot.is_none() {
            self.lifecycle.resume_after_discovery(&self.core, cx);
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
        // Apply configuration and feature changes first, because they affect how the other changes
        // are applied.
        self.apply_config_changes(&changes);
        // Apply all registration and fencing changes in the batch before any role changes, as
        // `BrokerMetadataPublisher` does. Otherwise a leader could keep waiting for followers that
        // are fenced later in the same batch.
        for change in &changes {
            self.apply_registration(change);
        }
        self.reset_created_count();
        // An existing log learns its topic's new settings after the partition changes in the batch.
        let defers_configs = !cx.is_repaired(Repair::ApplySettingsFirst);
        let is_late =
            |change: &&Change| defers_configs && matches!(change, Change::ConfigChanged(_));
        for change in changes.iter().filter(|it| !is_late(it)).chain(changes.iter().filter(is_late))
        {
            self.apply_change(change, cx);
        }
        if self.lifecycle.begin_following(self.core.metadata.is_up_to_date()) {
            self.follow_leaders_early(cx);
        }
        self.lifecycle.resume_after_discovery(&self.core, cx);
        self.replicate(cx);
    }

    /// Updates the metadata image and returns the changes. A snapshot replaces the image, and its
    /// changes are computed by comparing the two images.
    fn apply_drained(&mut self, drained: CommittedMetadata) -> Result<Vec<Change>, StorageError> {
        let CommittedMetadata { snapshot, records } = drained;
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
