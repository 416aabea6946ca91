//! Parses the values of the `disk` and `lose-file` actions of `[[faults]]`.

use crate::fault::Effect;
use crate::file::DiskFailure;
use crate::model::faults::{FileKind, FileSpec};
use crate::problem::{At, Checked, Text, key};
use crate::resolve::scope::NamesInScope;
use tribunal_model::config::nearest;
use tribunal_model::event::DiskFault;
use tribunal_model::files::FileName;
use tribunal_model::ids::{LogDirectory, PartitionIndex};

/// The file names that Kafka uses. Segments and indexes are identified by their extension.
const FILES: [(&str, FileKind); 10] = [
    ("log", FileKind::Segment),
    ("index", FileKind::OffsetIndex),
    ("timeindex", FileKind::TimeIndex),
    ("leader-epoch-checkpoint", FileKind::Named(FileName::LeaderEpochCheckpoint)),
    ("recovery-point-offset-checkpoint", FileKind::Named(FileName::RecoveryPointCheckpoint)),
    ("replication-offset-checkpoint", FileKind::Named(FileName::HighWatermarkCheckpoint)),
    ("log-start-offset-checkpoint", FileKind::Named(FileName::LogStartCheckpoint)),
    ("quorum-state", FileKind::Named(FileName::QuorumState)),
    ("meta.properties", FileKind::Named(FileName::MetaProperties)),
    (".kafka_cleanshutdown", FileKind::Named(FileName::CleanShutdown)),
];

/// The name of the metadata log.
pub(crate) const METADATA: &str = "__cluster_metadata";

pub(crate) fn disk_fault(table: At<'_, DiskFailure>, scope: &NamesInScope) -> Checked<Effect> {
    let failure = table.fault.0;
    let file = key!(table.file?).map(|name| file(&name, scope)).transpose()?;
    // A disk fault on a partition affects only the partition's segments.
    if let Some(FileSpec::InPartition(..)) = file {
        let error = key!(table.file)
            .error("a disk fault can target a partition or a file name, but not both");
        return Err(error.help("use a value such as `orders-0` or `leader-epoch-checkpoint`"));
    }
    if let Some(stall) = key!(table.stall?).filter(|_| failure != DiskFault::Stalled) {
        return Err(stall
            .error(format!("`stall` requires `fault = \"stalls\"`, not \"{}\"", failure.word())));
    }
    if let Some(capacity) = key!(table.capacity?)
        && (failure != DiskFault::Full || file.is_some() || table.times.is_some())
    {
        return Err(capacity.error(
            "`capacity` requires `fault = \"full\"`, and cannot be combined with `file` or `times`",
        ));
    }
    let stall = table.stall.map(|stall| stall.0);
    let capacity = table.capacity.map(|size| crate::fault::Size { bytes: size.0 });
    Ok(Effect::Disk { failure, file, stall, times: table.times, capacity })
}

/// Returns the text that [`file()`] parses, or `None` if a scenario cannot name the file.
pub(crate) fn file_text(file: &FileSpec) -> Option<String> {
    let name = |kind| FILES.iter().find(|(_, other)| *other == kind).map(|(name, _)| *name);
    Some(match file {
        FileSpec::Partition(topic, partition) => format!("{topic}-{}", partition.0),
        FileSpec::InPartition(topic, partition, kind) => {
            format!("{topic}-{}/{}", partition.0, name(*kind)?)
        }
        FileSpec::Named(file) => name(FileKind::Named(*file))?.to_owned(),
        FileSpec::Directory(directory) => format!("d{}", directory.0),
    })
}

/// Parses a file selector such as `orders-0`, `leader-epoch-checkpoint`,
/// `orders-0/leader-epoch-checkpoint` or `d1`.
pub(crate) fn file(item: &Text<'_>, scope: &NamesInScope) -> Checked<FileSpec> {
    let text = item.value.as_str();
    if let Some((directory, name)) = text.split_once('/') {
        let (topic, partition) = partition(item, scope, directory)?;
        return Ok(FileSpec::InPartition(topic, partition, kind(item, name)?));
    }
    // A partition name such as `d1-0` is not mistaken for a log directory, because the text after
    // `d` is not a number.
    if let Some(number) = text.strip_prefix('d').and_then(|number| number.parse().ok()) {
        return Ok(FileSpec::Directory(LogDirectory(number)));
    }
    let is_partition =
        text.rsplit_once('-').is_some_and(|(_, number)| number.parse::<u32>().is_ok());
    if is_partition || text == METADATA {
        let (topic, partition) = partition(item, scope, text)?;
        return Ok(FileSpec::Partition(topic, partition));
    }
    match kind(item, text)? {
        FileKind::Named(name) => Ok(FileSpec::Named(name)),
        FileKind::Segment | FileKind::OffsetIndex | FileKind::TimeIndex => Err(item
            .error(format!("`{text}` files belong to a specific partition"))
            .help(format!("add the partition, as in `orders-0/{text}`"))),
    }
}

fn partition(
    item: &Text<'_>,
    scope: &NamesInScope,
    text: &str,
) -> Checked<(String, PartitionIndex)> {
    if text == METADATA || text.strip_prefix(METADATA) == Some("-0") {
        return Ok((METADATA.to_owned(), PartitionIndex(0)));
    }
    scope.partition_in(item, text)
}

fn kind(item: &Text<'_>, name: &str) -> Checked<FileKind> {
    let kind = FILES.iter().find(|(other, _)| *other == name).map(|(_, kind)| *kind);
    kind.ok_or_else(|| {
        let names = || FILES.iter().map(|(name, _)| *name);
        let error = item.error(format!("unknown file name `{name}`"));
        match nearest(name, names()) {
            Some(suggestion) => error.help(format!("did you mean `{suggestion}`?")),
            None => error.help(format!(
                "expected one of {}, or a partition such as orders-0",
                names().collect::<Vec<_>>().join(", ")
            )),
        }
    })
}
