//! Converts the records and consumers of a live session to scenario keys.

use crate::event::TransactionCall;
use crate::scenario::{Document, Literal, ScenarioError};

/// A record to send.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[doc(hidden)]
pub struct RecordOptions {
    pub key: Option<String>,
    /// The record value, or `None` for a tombstone.
    pub value: Option<String>,
    /// The target partition, or `None` to let the partitioner choose.
    pub partition: Option<u32>,
    /// The record headers, in order.
    pub headers: Vec<(String, String)>,
}

/// The settings of a consumer to start.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[doc(hidden)]
pub struct ConsumerOptions {
    /// The consumer group to join when subscribing to the topic, or `None` to assign partitions
    /// manually.
    pub group: Option<String>,
    pub topic: String,
    /// The partitions to assign if the consumer has no group.
    pub partitions: Vec<u32>,
    /// The start position in the syntax of the `from` key, or `None` to use `auto.offset.reset`.
    pub from: Option<String>,
    /// The consumer's Kafka configuration.
    pub config: Vec<(String, String)>,
    /// Whether the application takes 1 ms to process each record. This processing time allows the
    /// session to stop the consumer between two records.
    pub is_slow: bool,
}

/// The settings of a share consumer to start.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
#[doc(hidden)]
pub struct ShareConsumerOptions {
    pub group: String,
    pub topic: String,
    /// The key or value of the records that the application releases instead of accepting them.
    pub fails_on: Option<String>,
}

impl ShareConsumerOptions {
    #[must_use]
    pub fn new(group: &str, topic: &str) -> Self {
        Self { group: group.to_owned(), topic: topic.to_owned(), fails_on: None }
    }

    pub(super) fn to_document(&self) -> Document {
        let processing = self.fails_on.as_ref().map(|text| Document::from_entry("fails-on", text));
        let explicit = [("share.acknowledgement.mode".to_owned(), "explicit".to_owned())];
        let keys =
            Document::from_entry("share-group", &self.group).with("topics", vec![&self.topic]);
        keys.with_some("processing", processing).with_config(&explicit)
    }
}

/// Returns the name of a transaction API call, as written in a scenario's `call` key.
///
/// # Panics
///
/// Panics if the call takes an argument.
pub(super) fn call_name(call: TransactionCall) -> &'static str {
    match call {
        TransactionCall::Init => "init",
        TransactionCall::Begin => "begin",
        TransactionCall::Commit => "commit",
        TransactionCall::Abort => "abort",
        TransactionCall::Send | TransactionCall::SendOffsets => {
            panic!("the call {} requires an argument", call.text())
        }
    }
}

impl RecordOptions {
    pub(super) fn to_document(&self) -> Document {
        let headers: Vec<_> = self
            .headers
            .iter()
            .map(|(key, value)| Document::from_entry("key", key).with("value", value))
            .collect();
        Document::default()
            .with_some("key", self.key.as_ref())
            .with_some("value", self.value.as_ref())
            .with_some("partition", self.partition)
            .with_some("headers", (!headers.is_empty()).then_some(headers))
    }
}

impl ConsumerOptions {
    pub(super) fn to_document(&self) -> Result<Document, ScenarioError> {
        let keys = match &self.group {
            Some(group) => Document::from_entry("group", group).with("topics", vec![&self.topic]),
            None => Document::from_entry(
                "assign",
                self.partitions
                    .iter()
                    .map(|number| format!("{}-{number}", self.topic))
                    .collect::<Vec<_>>(),
            ),
        };
        let from = self.from.as_ref().map(|from| Literal::parse(from, "from")).transpose()?;
        let processing = self.is_slow.then(|| Document::from_entry("per-record", "1ms"));
        Ok(keys
            .with_some("from", from)
            .with_some("processing", processing)
            .with_config(&self.config))
    }
}
