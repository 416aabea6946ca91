//! The records of `__share_group_state`, and the state that replaying them builds.
//!
//! Kafka differs: a key starts with Kafka's record type number, but keys and values otherwise use
//! our own compact encoding.
//!
//! Source: Kafka's `ShareCoordinatorShard` and `PersisterStateBatchCombiner`.

use super::super::records::{decode_value, encode_value};
use super::super::runtime::{PendingReply, RuntimeTimer, ShardState};
use tribunal_model::error::StorageError;
use tribunal_model::event::ShareFact;
use tribunal_model::event::canonical::{Field as _, unknown};
use tribunal_model::ids::Offset;
use tribunal_model::protocol::{SharePartitionKey, ShareState, StateBatch};
use tribunal_model::record::RecordBatch;
use tribunal_model::sorted::{SortedMap, StableSort};

const SNAPSHOT: u16 = 0;
const UPDATE: u16 = 1;

/// Returns the text whose hash selects the partition of `__share_group_state` for a share
/// partition. Clients can compute the same text, because it contains the topic ID as the socket
/// server reports it.
#[must_use]
pub fn coordinator_key(key: &SharePartitionKey) -> String {
    tribunal_model::event::share_coordinator_key(&key.group, key.partition)
}

#[derive(Clone, Debug)]
pub(super) enum StateRecord {
    /// Replaces the state of a share partition (`ShareSnapshot`).
    Snapshot(ShareState),
    /// Is merged into the state of a share partition (`ShareUpdate`).
    Update(ShareState),
    Tombstone,
}

impl StateRecord {
    pub(super) fn encode(&self, key: &SharePartitionKey) -> (Vec<u8>, Option<Vec<u8>>) {
        let (kind, value) = match self {
            Self::Snapshot(state) => (SNAPSHOT, Some(state)),
            Self::Update(state) => (UPDATE, Some(state)),
            Self::Tombstone => (SNAPSHOT, None),
        };
        let mut bytes = Vec::new();
        kind.put(&mut bytes);
        key.put(&mut bytes);
        (bytes, encode_value(value))
    }
}

/// The work that follows a committed write.
#[derive(Clone, Debug)]
pub(super) struct ShareWrite {
    pub(super) fact: Option<ShareFact>,
    pub(super) reply: Option<PendingReply>,
}

/// The share partitions in one partition of `__share_group_state`.
#[derive(Clone, Debug, Default)]
pub(super) struct ShareShard {
    pub(super) states: SortedMap<SharePartitionKey, ShareState>,
}

impl ShardState for ShareShard {
    type Write = ShareWrite;
    type Timer = RuntimeTimer;

    fn replay(&mut self, batch: &RecordBatch) -> Result<(), StorageError> {
        for record in &batch.records {
            let mut bytes = record.key.as_deref().unwrap_or_default();
            let (kind, key) = (u16::take(&mut bytes)?, SharePartitionKey::take(&mut bytes)?);
            let record = match (kind, decode_value(record.value.as_ref())?) {
                (SNAPSHOT, Some(state)) => StateRecord::Snapshot(state),
                (UPDATE, Some(state)) => StateRecord::Update(state),
                (SNAPSHOT, None) => StateRecord::Tombstone,
                _ => return Err(unknown("share state record", kind)),
            };
            self.apply(&key, &record);
        }
        Ok(())
    }
}

impl ShareShard {
    pub(super) fn apply(&mut self, key: &SharePartitionKey, record: &StateRecord) {
        match record {
            StateRecord::Snapshot(state) => drop(self.states.insert(key.clone(), state.clone())),
            StateRecord::Tombstone => drop(self.states.remove(key)),
            StateRecord::Update(update) => {
                let state = self.states.entry(key.clone()).or_default();
                state.leader_epoch = state.leader_epoch.max(update.leader_epoch);
                // As in Kafka, a retried write can move the start offset backward (see
                // `scenarios/found/stale-share-write.toml`).
                state.start = update.start.or(state.start);
                state.delivery_complete = update.delivery_complete;
                state.batches =
                    combine(&state.batches, &update.batches, state.start.unwrap_or_default());
                assert!(
                    state.batches.is_sorted_by(|earlier, later| earlier.last < later.first),
                    "state batches must be sorted and must not overlap"
                );
                assert!(
                    state.batches.first().is_none_or(|batch| Some(batch.first) >= state.start),
                    "state below the start offset must be removed"
                );
            }
        }
    }
}

/// Merges two sorted lists of batches and drops the offsets below `start`.
///
/// Writes can be retried and can therefore arrive out of order. Where two batches overlap, the
/// higher delivery count wins, and then the later state.
fn combine(old: &[StateBatch], new: &[StateBatch], start: Offset) -> Vec<StateBatch> {
    let mut bounds: Vec<Offset> = old
        .iter()
        .chain(new)
        .flat_map(|batch| [batch.first.max(start), batch.last.next().max(start)])
        .collect();
    bounds.stable_sort();
    bounds.dedup();
    let mut combined: Vec<StateBatch> = Vec::new();
    for (first, end) in bounds.iter().copied().zip(bounds.iter().skip(1)) {
        let covering = [old, new]
            .into_iter()
            .filter_map(|list| list.get(list.partition_point(|batch| batch.last < first)));
        let winner = covering
            .filter(|batch| batch.first <= first)
            .map(|batch| (batch.delivery_count, batch.state))
            .max();
        let (Some((delivery_count, state)), Some(last)) = (winner, end.previous()) else {
            continue;
        };
        match combined.last_mut().filter(|tail| {
            tail.last.next() == first
                && (tail.delivery_count, tail.state) == (delivery_count, state)
        }) {
            Some(previous) => previous.last = last,
            None => combined.push(StateBatch { first, last, state, delivery_count }),
        }
    }
    combined
}
