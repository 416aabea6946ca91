//! Formats a log, its files and its events for script output.

use std::fmt::Write as _;

use bytes::Bytes;
use tribunal::context::DiskView;
use tribunal::event::{BatchFacts, CleanedFacts, CleaningReason, Fact, LogFact, RetentionFacts};
use tribunal::files::DirectoryPath;
use tribunal::ids::{Offset, TopicPartition};
use tribunal::log::dump::{SegmentDump, dump_log};
use tribunal::record::{Compression, RecordBatch};
use tribunal::sim::disk::SimDisk;
use tribunal::time::Timestamp;

use super::log::PARTITION;
use crate::golden::scripts::Outcome;

pub fn since_start(time: Timestamp) -> String {
    if time == Timestamp::NONE {
        "no time".to_owned()
    } else {
        format!("{} ms", time.0 - Timestamp::RUN_START.0)
    }
}

/// Formats a batch that was read, as in `0..=1: a/1@0 b/-@5, e0, 141 bytes`, followed by any other
/// header fields.
pub fn batch_line(batch: &RecordBatch) -> String {
    let header = &batch.header;
    let mut line = format!("{}..={}:", header.base_offset, header.last_offset());
    for record in &batch.records {
        let (key, value) = (text(record.key.as_ref(), "_"), text(record.value.as_ref(), "-"));
        let value = match value {
            _ if key == value => String::new(),
            long if long.len() > 99 => format!("/({} bytes)", long.len()),
            value => format!("/{value}"),
        };
        let number = if record.offset == header.base_offset {
            String::new()
        } else {
            format!("{}=", record.offset)
        };
        line += &format!(" {number}{key}{value}@{}", record.timestamp.0 - Timestamp::RUN_START.0);
    }
    if batch.records.is_empty() {
        line += " only a header";
    }
    line += &format!(", {}", header.leader_epoch.unwrap_or_default());
    if let Some(horizon) = header.delete_horizon() {
        line += &format!(", tombstones stay until {}", since_start(horizon));
    }
    if let Some(producer) = header.producer() {
        line += &format!(", {producer:?}");
    }
    match header.attributes.compression() {
        Compression::None => {}
        compression => line += &format!(", {compression:?}"),
    }
    line
}

fn text(bytes: Option<&Bytes>, none: &str) -> String {
    bytes.map_or(none.to_owned(), |bytes| bytes.escape_ascii().to_string())
}

/// Formats a batch from an event, as in `[0 a, 1 b] e0 from 0 ms, 141 bytes`.
fn format_batch_facts(batch: &BatchFacts) -> String {
    let records: Vec<String> = batch
        .records
        .iter()
        .map(|record| format!("{} {}", record.offset, text(record.key.as_ref(), "-")))
        .collect();
    let first = batch.records.first().map_or(String::new(), |record| since_start(record.timestamp));
    format!("[{}] {} from {first}, {} bytes", records.join(", "), batch.leader_epoch, batch.size)
}

/// Lists all files and marks the data that is not durable yet.
pub fn files(disk: &SimDisk, out: &mut String) -> std::fmt::Result {
    for directory in DiskView::folders(disk) {
        for path in DiskView::files(disk, directory).into_iter().map(|name| directory.file(name)) {
            let bytes = disk.content(path).map_or(0, |content| content.len());
            let name = if disk.is_entry_durable(path) { "" } else { ", name not durable" };
            let unsynced: u64 =
                disk.not_durable(path).iter().map(|range| range.end - range.start).sum();
            let unsynced =
                if unsynced > 0 { format!(", {unsynced} not durable") } else { String::new() };
            writeln!(out, "{path} {bytes}{unsynced}{name}")?;
        }
    }
    Ok(())
}

/// Lists the segment files, omitting the leading zeros from their names.
pub fn segments(disk: &SimDisk) -> String {
    let mut out = String::new();
    for directory in DiskView::folders(disk) {
        for name in DiskView::files(disk, directory) {
            let text = name.to_string();
            if text.contains(".log") {
                let short = text.trim_start_matches('0');
                let zero = if short.starts_with('.') { "0" } else { "" };
                let bytes = disk.content(directory.file(name)).map_or(0, |content| content.len());
                out += &format!("  {zero}{short} {bytes}\n");
            }
        }
    }
    out
}

/// Lists the file names that contain `part`, without leading zeros. Skips the metadata log.
pub fn names(disk: &SimDisk, part: &str, out: &mut String) -> std::fmt::Result {
    let names: Vec<String> = DiskView::folders(disk)
        .into_iter()
        .filter(|it| *it != DirectoryPath::Log(it.directory(), TopicPartition::METADATA))
        .flat_map(|directory| DiskView::files(disk, directory))
        .map(|name| name.to_string())
        .filter(|name| name.contains(part))
        .map(|name| match name.trim_start_matches('0') {
            short if short.starts_with('.') && short != name => format!("0{short}"),
            short => short.to_owned(),
        })
        .collect();
    writeln!(out, "files [{}]", names.join(", "))
}

pub fn dump(disk: &SimDisk, out: &mut String) -> std::fmt::Result {
    let Some(dump) = dump_log(PARTITION, disk) else { return writeln!(out, "there is no log") };
    let offset =
        |offset: Option<Offset>| offset.map_or("-".to_owned(), |offset| offset.to_string());
    writeln!(
        out,
        "{}: recovery point {}, log start {}",
        dump.partition,
        offset(dump.recovery_point),
        offset(dump.log_start)
    )?;
    match &dump.epochs {
        None => writeln!(out, "no leader epochs")?,
        Some(Ok(entries)) => {
            let entries: Vec<_> =
                entries.iter().map(|entry| format!("{} at {}", entry.epoch, entry.start)).collect();
            writeln!(out, "leader epochs [{}]", entries.join(", "))?;
        }
        Some(Err(reason)) => writeln!(out, "leader epochs: {reason}")?,
    }
    dump.segments.iter().try_for_each(|segment| dump_segment(segment, out))
}

fn dump_segment(segment: &SegmentDump, out: &mut String) -> std::fmt::Result {
    writeln!(
        out,
        "segment {}: {} bytes, not durable {:?}",
        segment.base, segment.file.bytes, segment.file.not_durable
    )?;
    for batch in &segment.batches {
        let condition = batch.damage.as_ref().map_or("sound".to_owned(), ToString::to_string);
        let durable = if batch.is_durable { "durable" } else { "not durable" };
        let (base, last) = (batch.header.base_offset, batch.header.last_offset());
        writeln!(
            out,
            "  {base}..={last} at {}: {} bytes, {condition}, {durable}",
            batch.position, batch.header.size
        )?;
    }
    if let Some(rest) = &segment.rest {
        writeln!(out, "  {} bytes at {} are no batch: {}", rest.bytes, rest.position, rest.why)?;
    }
    let entries = segment
        .offset_index
        .iter()
        .flatten()
        .map(|entry| format!("{} at {}", entry.offset, entry.position));
    writeln!(out, "  offset index [{}]", entries.collect::<Vec<_>>().join(", "))?;
    let times = segment.time_index.iter().flatten();
    let times = times.map(|entry| {
        format!("{} until +{}", entry.offset, entry.timestamp.0 - Timestamp::RUN_START.0)
    });
    writeln!(out, "  time index [{}]", times.collect::<Vec<_>>().join(", "))
}

/// Prints a log's events. If `shows_writes` is true, the output includes appends, syncs and new
/// segments or epochs.
pub fn write_facts(facts: Vec<Fact>, shows_writes: bool, out: &mut String) -> Outcome<()> {
    for fact in facts {
        let Fact::Log(fact) = fact else { return Err(format!("a log emitted {fact:?}").into()) };
        if let LogFact::IndexProbed { probe } = &fact
            && probe.indexed != probe.scanned
        {
            return Err(format!("an index led astray: {probe:?}").into());
        }
        let is_write = matches!(
            fact,
            LogFact::RecordsAppended { .. }
                | LogFact::RecordsReplicated { .. }
                | LogFact::EpochStarted { .. }
                | LogFact::LogFlushed { .. }
                | LogFact::IndexesRebuilt { .. }
        );
        // Skip the events for log creation and index lookups, because they occur in every script
        // and no script tests them.
        if !matches!(fact, LogFact::LogCreated { .. } | LogFact::IndexProbed { .. })
            && (shows_writes || !is_write)
        {
            write_fact(&fact, out)?;
        }
    }
    Ok(())
}

fn write_fact(fact: &LogFact, out: &mut String) -> std::fmt::Result {
    write!(out, "{}", fact.name())?;
    match fact {
        LogFact::RecordsAppended { batch, .. } => writeln!(out, " {}", format_batch_facts(batch)),
        LogFact::RecordsReplicated { batch, from, .. } => {
            writeln!(out, " {} of {from}", format_batch_facts(batch))
        }
        LogFact::LogTruncated { from, to, why: reason, .. } => {
            writeln!(out, " from {from} to {to}, {reason:?}")
        }
        LogFact::LogFlushed { to, .. } => writeln!(out, " to {to}"),
        LogFact::LogStartAdvanced { old, new, .. } => writeln!(out, " from {old} to {new}"),
        LogFact::SegmentRolled { base, .. } | LogFact::IndexesRebuilt { base, .. } => {
            writeln!(out, " at {base}")
        }
        LogFact::EpochStarted { epoch, start, .. } => writeln!(out, " {epoch} at {start}"),
        LogFact::LogFenced { end, .. } => writeln!(out, " at {end}"),
        LogFact::LogRefused { why: reason, .. } | LogFact::CleaningFailed { why: reason, .. } => {
            writeln!(out, ": {reason}")
        }
        LogFact::CleaningStarted { first_dirty, end, .. } => {
            writeln!(out, " from {first_dirty} to {end}")
        }
        LogFact::CleaningFinished { end, bytes_before, bytes_after, .. } => {
            writeln!(out, " to {end}, {bytes_before} bytes are {bytes_after}")
        }
        LogFact::SwapRecovered { base, was_completed, .. } => {
            writeln!(out, " at {base}, {}", if *was_completed { "completed" } else { "undone" })
        }
        LogFact::SegmentDeleted { segment } => write_deletion(segment, out),
        LogFact::SegmentCleaned { cleaned } => cleaned_line(cleaned, out),
        LogFact::LogRecovered { recovery } => {
            let epochs: Vec<String> = recovery
                .epochs
                .iter()
                .map(|(epoch, start)| format!("{epoch} at {start}"))
                .collect();
            let shutdown_kind = if recovery.was_clean { "clean" } else { "unclean" };
            let (start, end, watermark, torn) =
                (recovery.start, recovery.end, recovery.high_watermark, recovery.torn_bytes);
            let (batches, epochs) = (
                recovery.batches.iter().map(|batch| batch.base.0).collect::<Vec<_>>(),
                epochs.join(", "),
            );
            writeln!(
                out,
                " {start}..{end}, HW {watermark}, {shutdown_kind}, batches {batches:?}, {torn} \
                 bytes torn, epochs [{epochs}]"
            )
        }
        LogFact::TransactionBegan { producer, first, .. } => {
            writeln!(out, " of {producer} at {first}")
        }
        LogFact::TransactionEnded { producer, first, marker, is_committed, .. } => {
            let from = first.map_or("nowhere".to_owned(), |first| first.to_string());
            writeln!(
                out,
                " of {producer} from {from} to {marker}, {}",
                if *is_committed { "committed" } else { "aborted" }
            )
        }
        _ => writeln!(out),
    }
}

fn write_deletion(facts: &RetentionFacts, out: &mut String) -> std::fmt::Result {
    let RetentionFacts { base, end, size, log_size, why: reason, .. } = facts;
    let (max_timestamp, wall) = (since_start(facts.largest_timestamp), since_start(facts.wall));
    writeln!(
        out,
        " {base}..{end}, {reason:?}: {size} of {log_size} bytes, youngest of {max_timestamp}, it \
         is {wall}"
    )
}

fn cleaned_line(facts: &CleanedFacts, out: &mut String) -> std::fmt::Result {
    write!(out, " {}..{}: keeps {}", facts.base, facts.end, facts.kept)?;
    for why in [CleaningReason::Superseded, CleaningReason::Tombstone, CleaningReason::Keyless] {
        let removed = facts
            .dropped
            .iter()
            .filter(|(_, reason)| *reason == why)
            .map(|(offset, _)| offset.to_string());
        let removed = removed.collect::<Vec<_>>().join(" ");
        if !removed.is_empty() {
            write!(out, ", {why:?} [{removed}]")?;
        }
    }
    for (base, horizon) in &facts.horizons {
        write!(out, ", tombstones of {base} stay until {}", since_start(*horizon))?;
    }
    writeln!(out)
}
