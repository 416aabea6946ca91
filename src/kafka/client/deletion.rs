//! Routes an admin client's DeleteRecords command to the partition leaders.
//!
//! The admin client looks up the leaders with a Metadata request, then sends a DeleteRecords
//! request to each leader in turn. If a partition fails with a retriable error, the client looks up
//! its leader again and retries.
//!
//! Invariant: every partition in the command has succeeded, has failed permanently, or is still
//! pending.
//!
//! Source: Kafka's `DeleteRecordsHandler` and `PartitionLeaderStrategy`; KIP-107.

use tribunal_model::sorted::SortedMap;

use tribunal_model::error::ErrorCode;
use tribunal_model::ids::{BrokerId, Offset};
use tribunal_model::protocol::{
    DeleteRecordsRequest, DeleteRecordsResponse, MetadataRequest, MetadataResponse, NamedPartition,
    Request,
};
use tribunal_model::time::Duration;

/// A DeleteRecords command and its progress.
#[derive(Clone, Debug)]
pub(super) struct RecordDeletion {
    remaining: Vec<(NamedPartition, Option<Offset>)>,
    leaders: SortedMap<BrokerId, Vec<(NamedPartition, Option<Offset>)>>,
    timeout: Duration,
}

/// The partition errors in one response to the admin client.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct DeletionErrors {
    /// The first retriable error.
    pub(super) retriable: Option<ErrorCode>,
    /// The first non-retriable error.
    pub(super) fatal: Option<ErrorCode>,
}

impl DeletionErrors {
    fn record(&mut self, code: ErrorCode) {
        let slot = if code.is_retriable() { &mut self.retriable } else { &mut self.fatal };
        *slot = slot.or(Some(code));
    }
}

impl RecordDeletion {
    pub(super) fn new(request: DeleteRecordsRequest) -> Self {
        Self { remaining: request.partitions, leaders: SortedMap::new(), timeout: request.timeout }
    }

    /// Returns the next request and the broker to send it to. The broker is `None` if any broker
    /// can handle the request.
    pub(super) fn next_request(&self) -> (Option<BrokerId>, Request) {
        match self.leaders.first_key_value() {
            Some((leader, items)) => (
                Some(*leader),
                DeleteRecordsRequest { partitions: items.clone(), timeout: self.timeout }.into(),
            ),
            None => {
                let mut topics: Vec<_> = self
                    .remaining
                    .iter()
                    .map(|(named_partition, _)| named_partition.topic.clone())
                    .collect();
                topics.dedup();
                (None, MetadataRequest { topics, ..MetadataRequest::default() }.into())
            }
        }
    }

    pub(super) fn clear_leaders(&mut self) {
        self.leaders.clear();
    }

    /// Returns whether the admin client is still waiting for a DeleteRecords response from any
    /// partition leader.
    pub(super) fn has_leaders(&self) -> bool {
        !self.leaders.is_empty()
    }

    pub(super) fn is_done(&self) -> bool {
        self.remaining.is_empty()
    }

    /// Groups the remaining partitions by the leaders listed in a Metadata response.
    pub(super) fn apply_leaders(&mut self, response: &MetadataResponse) -> DeletionErrors {
        let mut errors = DeletionErrors::default();
        for item in &self.remaining {
            let topic = response.topics.iter().find(|topic| topic.name == item.0.topic);
            let partition_metadata = topic.and_then(|topic| {
                topic
                    .partitions
                    .iter()
                    .find(|partition_metadata| partition_metadata.partition == item.0.partition)
            });
            match partition_metadata.map(|partition_metadata| partition_metadata.leader) {
                Some(Some(leader)) => self.leaders.entry(leader).or_default().push(item.clone()),
                Some(None) => errors.record(ErrorCode::LeaderNotAvailable),
                None => errors.record(ErrorCode::UnknownTopicOrPartition),
            }
        }
        errors
    }

    /// Handles a leader's DeleteRecords response.
    pub(super) fn apply_deleted(&mut self, response: &DeleteRecordsResponse) -> DeletionErrors {
        let mut errors = DeletionErrors::default();
        // Leaders are contacted one at a time, so this response comes from the first leader in the
        // map.
        self.leaders.pop_first();
        for (named_partition, result) in &response.partitions {
            if let Err(code) = result {
                errors.record(*code);
            }
            // A partition with a non-retriable error is also finished, and the command continues
            // with the other partitions.
            if result.is_ok() || result.is_err_and(|code| !code.is_retriable()) {
                self.remaining.retain(|(remaining, _)| remaining != named_partition);
            }
        }
        errors
    }
}
