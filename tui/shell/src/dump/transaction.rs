//! Formats a `__transaction_state` record as JSON, in the same way as
//! `kafka-dump-log.sh --transaction-log-decoder`.
//!
//! Kafka differs: Kafka also prints `clientTransactionVersion` in the records that are written
//! before the first transaction is committed or aborted.

use serde_json::Value;
use tribunal_core::coordinator::transaction::state::Transaction;
use tribunal_core::event::{TransactionState, TransactionalId};
use tribunal_core::sorted::SortedMap;
use tribunal_core::trace::Names;

pub(super) fn key(id: &TransactionalId) -> String {
    format!("{{\"type\":\"0\",\"data\":{{\"transactionalId\":{}}}}}", Value::from(id.as_str()))
}

pub(super) fn value(state: &Transaction, names: &Names) -> String {
    let metadata = &state.facts;
    let mut topics: SortedMap<String, Vec<u32>> = SortedMap::new();
    for partition in &metadata.partitions {
        topics
            .entry(names.topic(partition.topic).into_owned())
            .or_default()
            .push(partition.partition.0);
    }
    let topic_json = |(topic, ids): (String, Vec<u32>)| {
        format!("{{\"topic\":{},\"partitionIds\":{}}}", Value::from(topic), Value::from(ids))
    };
    let partitions = match metadata.state {
        TransactionState::Empty => "null".to_owned(),
        _ => format!("[{}]", topics.into_iter().map(topic_json).collect::<Vec<_>>().join(",")),
    };
    // The fields are in the order of Kafka's schema.
    let fields = [
        ("producerId", metadata.producer.id.to_string()),
        ("previousProducerId", state.previous_id.unwrap_or(metadata.producer.id).to_string()),
        ("producerEpoch", metadata.producer.epoch.to_string()),
        ("transactionTimeoutMs", (metadata.timeout.0 / 1_000).to_string()),
        ("transactionStatus", status(metadata.state).to_string()),
        ("transactionPartitions", partitions),
        ("transactionLastUpdateTimestampMs", state.updated.0.to_string()),
        (
            "transactionStartTimestampMs",
            metadata.started.map_or(-1, |started| started.0).to_string(),
        ),
    ];
    let version = state.has_newer_markers.then(|| ("clientTransactionVersion", "2".to_owned()));
    let fields: Vec<String> = fields
        .into_iter()
        .chain(version)
        .map(|(name, value)| format!("\"{name}\":{value}"))
        .collect();
    format!("{{\"version\":\"1\",\"data\":{{{}}}}}", fields.join(","))
}

/// Returns the numeric code of a transaction state, as defined by Kafka's `TransactionState.id`.
fn status(state: TransactionState) -> u8 {
    match state {
        TransactionState::Empty => 0,
        TransactionState::Ongoing => 1,
        TransactionState::PrepareCommit => 2,
        TransactionState::PrepareAbort => 3,
        TransactionState::CompleteCommit => 4,
        TransactionState::CompleteAbort => 5,
    }
}
