//! `kafka-dump-log.sh`: prints the segments of a log.
//!
//! A segment file is identified by the last two components of its path, such as
//! `orders-0/00000000000000000000.log`. The path component before the partition directory can name
//! a server, as in `b2/orders-0/…`. If the path names no server, the partition's leader is used.
//!
//! Kafka differs: Kafka's tool decodes the records of an internal topic only if the matching
//! decoder option is given, and it can also print indexes.

use tribunal_core::files::FileName;
use tribunal_core::ids::{Offset, ProcessId, TopicPartition};
use tribunal_core::live::Live;
use tribunal_core::log::dump::{BatchDump, dump_log};
use tribunal_core::sorted::SortedMap;

use super::admin;
use super::commands::LineAction;
use super::error::CommandError;
use super::options::{AllowedOptions, Options, split_list};
use crate::dump::{self, RecordFormat};

pub(super) const TOOL_OPTIONS: AllowedOptions = AllowedOptions {
    valued: "files",
    optional: "offsets-decoder transaction-log-decoder cluster-metadata-decoder",
    flags: "print-data-log deep-iteration",
    ignored: "max-message-size max-bytes",
    unsupported: "\
        index-sanity-check verify-index-only value-decoder-class key-decoder-class \
                  skip-record-metadata remote-log-metadata-decoder share-group-state-decoder",
    ..AllowedOptions::NONE
};

/// The options that print individual records in addition to their batches.
const WITH_RECORDS: [&str; 5] = [
    "print-data-log",
    "deep-iteration",
    "offsets-decoder",
    "transaction-log-decoder",
    "cluster-metadata-decoder",
];

pub(super) fn parse_tool(options: &mut Options) -> Result<LineAction, CommandError> {
    let files: Vec<String> =
        split_list(options.required("files")?).into_iter().map(str::to_owned).collect();
    let has_records = WITH_RECORDS.iter().any(|option| options.has(option));
    LineAction::run(move |cluster| {
        let mut text = String::new();
        for file in &files {
            text += &dump_file(&mut cluster.live, file, has_records)
                .map_err(|error| error.with_output(&text))?;
        }
        Ok(text)
    })
}

fn dump_file(live: &mut Live, file: &str, has_records: bool) -> Result<String, CommandError> {
    let missing = || CommandError::invalid(format!("NoSuchFileException: {file}"));
    let parts: Vec<&str> = file.split(['/', '\\']).collect();
    let [ref before @ .., log, name] = parts[..] else {
        return Err(CommandError::invalid(format!(
            "`{file}` does not include a partition directory; use a path such as orders-0/{}",
            FileName::Segment(Offset::ZERO)
        )));
    };
    let base = name.strip_suffix(".log").and_then(|base| base.parse().ok()).map(Offset);
    let base = base.ok_or_else(|| {
        CommandError::invalid(format!(
            "`{name}` is not a log segment; the simulator can dump only .log files"
        ))
    })?;
    let servers: SortedMap<String, ProcessId> =
        live.servers().map(|(process, _)| (process.to_string(), process)).collect();
    let named_server = before.last().and_then(|name| servers.get(*name)).copied();
    let (partition, leader) = if log == TopicPartition::METADATA.to_string() {
        (TopicPartition::METADATA, live.controller())
    } else {
        let found = admin::topics(live)?.into_iter().find_map(|topic| {
            let index: u32 =
                log.strip_prefix(topic.name.as_str())?.strip_prefix('-')?.parse().ok()?;
            let partition_info = topic
                .partitions
                .iter()
                .find(|partition_info| partition_info.partition.0 == index)?;
            Some((
                TopicPartition::new(topic.id, partition_info.partition),
                partition_info.leader.map(ProcessId::Broker),
            ))
        });
        found.ok_or_else(missing)?
    };
    let server = named_server.or(leader).ok_or_else(missing)?;
    let dumped = dump_log(partition, live.disk(server)).ok_or_else(missing)?;
    let segment =
        dumped.segments.iter().find(|segment| segment.base == base).ok_or_else(missing)?;
    let format = RecordFormat::for_partition(partition, live.names());
    let batches = segment.batches.iter().map(|batch| {
        // Report every batch as durable, because Kafka's tool cannot know which data a power
        // failure would lose.
        let batch = BatchDump { is_durable: true, ..batch.clone() };
        dump::batch(&batch, has_records.then_some(&format))
    });
    Ok(format!("Dumping {file}\nLog starting offset: {base}\n{}", batches.collect::<String>()))
}
