//! Parses the values of the `disk` and `lose-file` actions of `[[faults]]`.

use crate::error::ParseResult;
use crate::fault::{Action, Effect};
use crate::format::document::KeyItem;
use crate::model::faults::{FileKind, FileSpec};
use crate::parser::action::ActionKeys;
use crate::parser::scope::NamesInScope;
use tribunal_model::config::nearest;
use tribunal_model::event::DiskFault;
use tribunal_model::files::FileName;
use tribunal_model::ids::{LogDirectory, PartitionIndex};

/// The description of the file syntax, for the schema.
pub(crate) const FILE_SYNTAX: &str = "The affected files, given as a partition (orders-0), a file name (quorum-state) or a log \
     directory (d1). `lose-file` also accepts one kind of file in a partition (orders-0/index).";

/// The values of `fault`, in the order of [`FAULTS`].
pub(crate) const DISK_FAULT_NAMES: &[&str] = &[
    "write-fails",
    "read-fails",
    "sync-fails",
    "sync-lies",
    "short-read",
    "bit-rot",
    "misdirected-write",
    "full",
    "stalls",
];

const FAULTS: [DiskFault; 9] = [
    DiskFault::WriteFailed,
    DiskFault::ReadFailed,
    DiskFault::SyncFailed,
    DiskFault::SyncLied,
    DiskFault::ShortRead,
    DiskFault::BitRot,
    DiskFault::MisdirectedWrite,
    DiskFault::Full,
    DiskFault::Stalled,
];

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

/// Parses the `fault` key of `disk`.
pub(crate) fn disk_failure(item: &KeyItem<'_>) -> DiskFault {
    let failure = FAULTS.into_iter().find(|fault| disk_fault_name(*fault) == item.raw_text());
    failure.expect("the value was already validated against the schema")
}

/// Rejects the keys of `disk` that do not apply to its kind of failure.
pub(crate) fn check_disk_fault(action: &Action, keys: &ActionKeys<'_, '_>) -> ParseResult<()> {
    let Effect::Disk { failure, file, stall, times, capacity } = &action.effect else {
        return Ok(());
    };
    // A disk fault on a partition affects only the partition's segments.
    if let Some(FileSpec::InPartition(..)) = file {
        return Err(keys
            .error("file", "a disk fault can target a partition or a file name, but not both")
            .help("use a value such as `orders-0` or `leader-epoch-checkpoint`"));
    }
    if stall.is_some() && *failure != DiskFault::Stalled {
        let name = disk_fault_name(*failure);
        let message = format!("`stall` requires `fault = \"stalls\"`, not \"{name}\"");
        return Err(keys.error("stall", &message));
    }
    if capacity.is_some() && (*failure != DiskFault::Full || file.is_some() || times.is_some()) {
        return Err(keys.error(
            "capacity",
            "`capacity` requires `fault = \"full\"`, and cannot be combined with `file` or `times`",
        ));
    }
    Ok(())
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
pub(crate) fn file(item: &KeyItem<'_>, scope: &NamesInScope) -> ParseResult<FileSpec> {
    let text = item.text()?;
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
    item: &KeyItem<'_>,
    scope: &NamesInScope,
    text: &str,
) -> ParseResult<(String, PartitionIndex)> {
    if text == METADATA || text.strip_prefix(METADATA) == Some("-0") {
        return Ok((METADATA.to_owned(), PartitionIndex(0)));
    }
    scope.partition_in(item, text)
}

fn kind(item: &KeyItem<'_>, name: &str) -> ParseResult<FileKind> {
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

/// Returns the name of a disk failure, as written in the `fault` key.
#[doc(hidden)]
pub fn disk_fault_name(fault: DiskFault) -> &'static str {
    let index = FAULTS.iter().position(|other| *other == fault);
    index
        .and_then(|index| DISK_FAULT_NAMES.get(index).copied())
        .expect("every disk fault has a name")
}
