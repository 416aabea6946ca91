//! Formats the records and consumers of a live session as TOML entries for a scenario file.

use super::script::quoted;
use crate::event::TransactionCall;

/// A record to send.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RecordText {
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
pub struct ReaderText {
    /// The consumer group to join when subscribing to the topic, or `None` to assign partitions manually.
    pub group: Option<String>,
    pub topic: String,
    /// The partitions to assign if the consumer has no group.
    pub partitions: Vec<u32>,
    /// The start position in the syntax of the `from` key, or `None` to use `auto.offset.reset`.
    pub from: Option<String>,
    /// The consumer's Kafka configuration.
    pub config: Vec<(String, String)>,
    /// Whether the application takes 1 ms to process each record. This processing time allows the session to stop the consumer
    /// between two records.
    pub is_slow: bool,
}

/// Formats the `config` key, or returns `None` if the configuration is empty.
pub(super) fn config_key(config: &[(String, String)]) -> Option<String> {
    let pairs = config.iter().map(|(key, value)| format!("{} = {}", quoted(key), quoted(value)));
    (!config.is_empty()).then(|| format!("config = {{ {} }}", pairs.collect::<Vec<_>>().join(", ")))
}

/// Returns the name of a transaction API call, as written in a scenario's `call` key.
///
/// # Panics
///
/// Panics if the call takes an argument.
pub(super) fn call_word(call: TransactionCall) -> &'static str {
    match call {
        TransactionCall::Init => "init",
        TransactionCall::Begin => "begin",
        TransactionCall::Commit => "commit",
        TransactionCall::Abort => "abort",
        TransactionCall::Send | TransactionCall::SendOffsets => panic!("the call {} requires an argument", call.text()),
    }
}

impl RecordText {
    pub(super) fn as_keys(&self) -> String {
        let text = |key: &str, value: &Option<String>| value.as_ref().map(|value| format!("{key} = {}", quoted(value)));
        let header = |(key, value): &(String, String)| format!("{{ key = {}, value = {} }}", quoted(key), quoted(value));
        let headers: Vec<_> = self.headers.iter().map(header).collect();
        let keys = [
            text("key", &self.key),
            text("value", &self.value),
            self.partition.map(|partition| format!("partition = {partition}")),
            (!headers.is_empty()).then(|| format!("headers = [{}]", headers.join(", "))),
        ];
        keys.into_iter().flatten().collect::<Vec<_>>().join(", ")
    }
}

impl ReaderText {
    pub(super) fn as_keys(&self) -> Vec<String> {
        let mut keys = Vec::new();
        match &self.group {
            Some(group) => {
                keys.push(format!("group = {}", quoted(group)));
                keys.push(format!("topics = [{}]", quoted(&self.topic)));
            }
            None => {
                let partitions = self.partitions.iter().map(|number| quoted(&format!("{}-{number}", self.topic)));
                keys.push(format!("assign = [{}]", partitions.collect::<Vec<_>>().join(", ")));
            }
        }
        keys.extend(self.from.as_ref().map(|from| format!("from = {from}")));
        keys.extend(self.is_slow.then(|| "processing = { per-record = \"1ms\" }".to_owned()));
        keys.extend(config_key(&self.config));
        keys
    }
}
