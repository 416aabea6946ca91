//! `produce` and `kafka-console-producer.sh`: sends either a single record or each subsequent input
//! line as a record.
//!
//! Kafka differs: the shell's console producer waits for each record's result, so it does not
//! batch. Kafka's console producer batches records, with a default `linger.ms` of one second.

use tribunal_core::config::Owner;
use tribunal_core::error::ErrorCode;
use tribunal_core::event::counted;
use tribunal_core::live::{Live, RecordOptions, SendOutcome};

use super::admin;
use super::client_config::{ClientConfig, Properties, reject_both};
use super::cluster::{PromptCluster, push_unique};
use super::commands::{LineAction, usage_error};
use super::error::CommandError;
use super::options::{AllowedOptions, Options, loose_pairs};
use super::record_lines::{HeaderFormat, LineFormat, LineProducer, ProducerRecord};
use super::transactions;

pub(super) const OPTIONS: AllowedOptions = AllowedOptions {
    valued: "key partition acks transactional-id",
    repeated: "header",
    flags: "tombstone",
    ..AllowedOptions::NONE
};

pub(super) fn read(options: &mut Options) -> Result<LineAction, CommandError> {
    let headers = options.all("header").map(loose_pairs).collect::<Result<Vec<_>, _>>()?.concat();
    // A transactional producer always uses acks=all.
    options.reject_with("transactional-id", &["acks"])?;
    let config = match options.get("transactional-id") {
        Some(id) => transactions::producer_config(id),
        None => options
            .get("acks")
            .map(|acks| ("acks".to_owned(), acks.to_owned()))
            .into_iter()
            .collect(),
    };
    let partition = options.number("partition")?;
    let (topic, value) = match (options.words().as_slice(), options.has("tombstone")) {
        ([topic], true) => ((*topic).to_owned(), None),
        // An unquoted value can consist of several words.
        ([topic, value @ ..], false) if !value.is_empty() => {
            ((*topic).to_owned(), Some(value.join(" ")))
        }
        ([topic], false) => {
            if let Some(option) =
                ["key", "partition", "header"].into_iter().find(|option| options.has(option))
            {
                return Err(CommandError::invalid(format!(
                    "--{option} applies to a single record, so you must specify the record's value"
                )));
            }
            return Ok(LineAction::SendLines(LineProducer {
                topic: (*topic).to_owned(),
                config,
                ..LineProducer::default()
            }));
        }
        _ => return Err(usage_error("produce")),
    };
    let record = ProducerRecord {
        topic,
        key: options.get("key").map(str::to_owned),
        value,
        partition,
        headers,
    };
    LineAction::run(move |cluster| {
        let sent = send(cluster, &record, &config)?;
        Ok(sent.note.map(|note| note + "\n").unwrap_or_default() + &sent.location)
    })
}

pub(super) const TOOL_OPTIONS: AllowedOptions = AllowedOptions {
    valued: "\
        topic producer.config command-config request-required-acks request-timeout-ms \
             message-send-max-retries retry-backoff-ms metadata-expiry-ms max-block-ms \
             max-memory-bytes max-partition-memory-bytes batch-size timeout line-reader",
    repeated: "property reader-property producer-property command-property",
    optional: "compression-codec",
    flags: "sync",
    ignored: "socket-buffer-size",
    unsupported: "reader-config",
};

/// The options that set a producer configuration key. The third field of each tuple is the tool's
/// default, if it differs from the producer's default.
const OPTION_KEYS: [(&str, &str, Option<&str>); 10] = [
    ("request-required-acks", "acks", None),
    ("request-timeout-ms", "request.timeout.ms", Some("1500")),
    ("message-send-max-retries", "retries", Some("3")),
    ("retry-backoff-ms", "retry.backoff.ms", None),
    ("metadata-expiry-ms", "metadata.max.age.ms", None),
    ("max-block-ms", "max.block.ms", None),
    ("max-memory-bytes", "buffer.memory", None),
    ("batch-size", "batch.size", None),
    ("max-partition-memory-bytes", "batch.size", None),
    ("timeout", "linger.ms", None),
];

/// The renamed options. A command can use either the old name or the new name, but not both. Kafka
/// 5 removes the old names.
const RENAMED: [[&str; 2]; 3] = [
    ["reader-property", "property"],
    ["command-property", "producer-property"],
    ["command-config", "producer.config"],
];

pub(super) fn parse_tool(options: &mut Options) -> Result<LineAction, CommandError> {
    line_producer(options).map(LineAction::SendLines)
}

fn line_producer(options: &mut Options) -> Result<LineProducer, CommandError> {
    reject_both(options, &RENAMED)?;
    let mut properties = Properties::read(options, &["property", "reader-property"])?;
    let key_separator = properties.take_or("key.separator", "\t");
    let headers = HeaderFormat {
        delimiter: properties.take_or("headers.delimiter", "\t"),
        separator: properties.take_or("headers.separator", ","),
        key_separator: properties.take_or("headers.key.separator", ":"),
    };
    let format = LineFormat {
        key_separator: properties.take_bool("parse.key", false).then_some(key_separator),
        headers: properties.take_bool("parse.headers", false).then_some(headers),
        null_marker: properties.take("null.marker"),
        ignore_error: properties.take_bool("ignore.error", false),
    };
    properties.note_unused(options);
    if options.has("sync") {
        options.notes.push(
            "--sync has no effect because the shell's producer already sends records synchronously"
                .to_owned(),
        );
    }
    if let Some(class) = options
        .get("line-reader")
        .filter(|class| *class != "org.apache.kafka.tools.LineMessageReader")
    {
        return Err(CommandError::invalid(format!("ClassNotFoundException: {class}")));
    }
    let topic = options.required("topic")?.to_owned();
    let mut config =
        ClientConfig::read(Owner::Producer, options, ["producer.config", "producer-property"])?;
    for (option, key, default) in OPTION_KEYS {
        match (options.get(option), default) {
            (Some(value), _) => config.set(key, value),
            // A value from a file or a property overrides the tool's default.
            (None, Some(value)) if !config.has(key) => config.set(key, value),
            (None, _) => {}
        }
    }
    if let Some(codec) = options.get("compression-codec") {
        config.set("compression.type", if codec.is_empty() { "gzip" } else { codec });
    }
    let config = config.validated(options)?;
    if config.iter().any(|(key, _)| key == "transactional.id") {
        let error_message = "Cannot perform a 'send' before completing a call to initTransactions \
                             when transactions are enabled.";
        return Err(CommandError::invalid(format!(
            "{error_message} (use `produce TOPIC --transactional-id ID`, which calls \
             initTransactions)"
        )));
    }
    Ok(LineProducer { topic, format, config, stops_at_error: true })
}

/// A record that was stored.
pub(super) struct StoredRecord {
    /// The record's location, such as `orders-0 at offset 3`.
    pub(super) location: String,
    /// A note for the user if sending this record caused the topic to be created automatically.
    pub(super) note: Option<String>,
}

/// Sends a record. If the topic does not exist, the producer's metadata request creates it.
pub(super) fn send(
    cluster: &mut PromptCluster,
    record: &ProducerRecord,
    config: &[(String, String)],
) -> Result<StoredRecord, CommandError> {
    let topic = &record.topic;
    // Even if the command fails, its producer keeps running and requests the topic's metadata.
    push_unique(&mut cluster.producer_topics, topic);
    admin::check_topic_name(topic)?;
    let is_known = cluster.topics.contains(topic);
    let live = &mut cluster.live;
    let exists = is_known || topic_exists(live, topic)?;
    if let Some(partition) = record.partition {
        let count = if exists {
            admin::topic(live, topic)?.partitions.len()
        } else {
            super::topics::default_size(live, "num.partitions").parse().unwrap_or(1)
        };
        if usize::try_from(partition).is_ok_and(|partition| partition >= count) {
            return Err(CommandError::from_code(
                ErrorCode::UnknownTopicOrPartition,
                &format!("{topic}-{partition}"),
            ));
        }
    }
    if let Some((_, id)) = config.iter().find(|(key, _)| key == "transactional.id") {
        transactions::begin(cluster, id, topic)?;
    }
    let live = &mut cluster.live;
    let text = RecordOptions {
        key: record.key.clone(),
        value: record.value.clone(),
        partition: record.partition,
        headers: record.headers.clone(),
    };
    let sent = live.send_with(topic, config, &text);
    let location = match sent
        .map_err(|error| CommandError::from_scenario_error(ErrorCode::InvalidRequest, &error))?
    {
        SendOutcome::Acknowledged(at, Some(offset)) => {
            format!("{topic}-{} at offset {offset}", at.partition.0)
        }
        SendOutcome::Acknowledged(at, None) => {
            format!(
                "{topic}-{} at an unknown offset (with acks=0, the broker sends no response)",
                at.partition.0
            )
        }
        // The request was sent but no response arrived, so a broker may still have stored the
        // record.
        SendOutcome::Unknown(code) => {
            let reason = CommandError::from_code(code, topic).summary();
            return Err(CommandError::new(
                code,
                format!("the record may or may not have been stored ({reason})"),
            ));
        }
        SendOutcome::Refused(code @ ErrorCode::RequestTimedOut) => {
            let error_message = format!(
                "the record timed out before it was sent: either {topic} has no reachable leader, \
                 or earlier records are still waiting for in-sync replicas"
            );
            return Err(CommandError::new(code, error_message));
        }
        SendOutcome::Refused(code) => {
            // The topic may have been created even though the record was rejected.
            let is_new = !exists && admin::topic(live, topic).is_ok();
            let note = if is_new { creation_note(live, topic) + "\n" } else { String::new() };
            return Err(CommandError::from_code(code, topic).with_output(&note));
        }
    };
    let note = (!exists).then(|| creation_note(live, topic));
    push_unique(&mut cluster.topics, topic);
    Ok(StoredRecord { location, note })
}

/// Returns whether a topic exists. Returns an error if the topic does not exist and its name looks
/// like a partition (`orders-0`), which is probably a user error.
pub(super) fn topic_exists(live: &mut Live, topic: &str) -> Result<bool, CommandError> {
    let is_partition =
        topic.rsplit_once('-').is_some_and(|(_, number)| number.parse::<u32>().is_ok());
    match admin::topic(live, topic) {
        Ok(_) => Ok(true),
        Err(error) if error.is(ErrorCode::UnknownTopicOrPartition) && !is_partition => Ok(false),
        Err(error) => Err(error),
    }
}

fn creation_note(live: &mut Live, topic: &str) -> String {
    let size = admin::topic(live, topic).map(|created| {
        let replicas = created.partitions.first().map_or(0, |partition| partition.replicas.len());
        format!(
            " with {} and {}",
            counted(created.partitions.len(), "partition"),
            counted(replicas, "replica")
        )
    });
    format!(
        "note: topic {topic} did not exist, so the brokers created it{} \
         (auto.create.topics.enable)",
        size.unwrap_or_default()
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn producer(line: &str) -> Result<LineProducer, CommandError> {
        let words = super::super::tokenizer::split(&format!("--topic t {line}"))?;
        line_producer(&mut Options::read(&words, &TOOL_OPTIONS)?)
    }

    #[test]
    fn console_producer_properties_set_line_format() {
        let format = |line: &str| producer(line).expect("the options are valid").format;
        assert_eq!(format(""), LineFormat::default());
        let keyed = LineFormat { key_separator: Some(":".to_owned()), ..LineFormat::default() };
        assert_eq!(format("--property parse.key=true --property key.separator=:"), keyed);
        assert_eq!(
            format("--reader-property parse.key=true --reader-property key.separator=:"),
            keyed
        );
        assert_eq!(
            format("--property key.separator=:"),
            LineFormat::default(),
            "without parse.key there is no key"
        );
        let headers = HeaderFormat {
            delimiter: "|".to_owned(),
            separator: ",".to_owned(),
            key_separator: ":".to_owned(),
        };
        let all = LineFormat {
            headers: Some(headers),
            null_marker: Some("NIL".to_owned()),
            ignore_error: true,
            key_separator: None,
        };
        let line = "--property parse.headers=true --property headers.delimiter=| --property \
                    null.marker=NIL --property ignore.error=true";
        assert_eq!(format(line), all);
    }

    #[test]
    fn console_producer_options_set_config() {
        let value = |line: &str, key: &str| {
            let config = producer(line).expect("the options are valid").config;
            config.into_iter().find(|(name, _)| name == key).map(|(_, value)| value)
        };
        assert_eq!(
            value("", "retries").as_deref(),
            Some("3"),
            "the tool has its own default for `retries`"
        );
        assert_eq!(value("--producer-property retries=7", "retries").as_deref(), Some("7"));
        assert_eq!(
            value("--request-required-acks 1 --command-property acks=all", "acks").as_deref(),
            Some("1")
        );
        let error = |line: &str| producer(line).expect_err("the option is invalid").to_string();
        assert!(
            error("--command-property acks=2").contains("Invalid value 2 for configuration acks")
        );
        assert!(error("--producer.config no/such/file").contains("no/such/file"));
    }
}
