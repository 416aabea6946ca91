//! Parses the `disk` and `lose-file` actions of `[[faults]]`.

use crate::error::ParseResult;
use crate::format::document::KeyItem;
use crate::format::fault_tables::{DISK_FAULT, LOSE_FILE, TIMES_MAX};
use crate::model::faults::{FaultAction, FileKind, FileSpec};
use crate::parser::scope::NamesInScope;
use crate::parser::target::{allowed_targets, target, target_list, targets_text};
use crate::parser::units;
use tribunal_model::config::nearest;
use tribunal_model::event::DiskFault;
use tribunal_model::files::FileName;
use tribunal_model::ids::{LogDirectory, PartitionIndex};
use tribunal_model::time::Duration;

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

/// The default value of `stall`.
const DEFAULT_STALL: Duration = Duration::from_millis(500);
/// The name of the metadata log.
pub(crate) const METADATA: &str = "__cluster_metadata";

/// Parses `disk = { of = …, fault = …, file = …, times = … }`.
pub(crate) fn disk(item: &KeyItem<'_>, scope: &NamesInScope) -> ParseResult<(FaultAction, String)> {
    let table = item.table(&DISK_FAULT)?;
    let target_item = table.required("of");
    let targets = target_list(scope, &target_item, allowed_targets(item))?;
    let fault_item = table.required("fault");
    let index = DISK_FAULT_NAMES.iter().position(|other| *other == fault_item.raw_text());
    let fault = index
        .and_then(|index| FAULTS.get(index).copied())
        .expect("the value was already validated against the schema");
    let file_item = table.get("file");
    let file = file_item.as_ref().map(|item| fault_scope(item, scope)).transpose()?;
    let stall = table.get_or("stall", DEFAULT_STALL, KeyItem::time)?;
    if let Some(item) = table.get("stall").filter(|_| fault != DiskFault::Stalled) {
        return Err(item.error(format!(
            "`stall` requires `fault = \"stalls\"`, not \"{}\"",
            fault_item.raw_text()
        )));
    }
    let times = table.get("times").map(|item| item.number(1, TIMES_MAX)).transpose()?;
    let capacity = table.get("capacity");
    table.assert_all_read();
    if let Some(item) = capacity {
        if fault != DiskFault::Full || file.is_some() || times.is_some() {
            return Err(item.error(
                "`capacity` requires `fault = \"full\"`, and cannot be combined with `file` or \
                 `times`",
            ));
        }
        let bytes = units::size(&item)?;
        return Ok((
            FaultAction::DiskCapacity { targets, bytes },
            format!("disk of {}: full at {bytes} bytes", targets_text(&target_item)?),
        ));
    }
    let file_text = file_item.map(|item| format!(" on {}", item.raw_text())).unwrap_or_default();
    let times_text = match times {
        None => String::new(),
        Some(1) => " once".to_owned(),
        Some(times) => format!(" {times} times"),
    };
    let text = format!(
        "disk of {}: {}{file_text}{times_text}",
        targets_text(&target_item)?,
        fault_item.raw_text()
    );
    Ok((FaultAction::Disk { targets, fault, file, times, stall }, text))
}

/// Parses the `file` key of `disk`, which names a partition, a file or a log directory.
fn fault_scope(item: &KeyItem<'_>, scope: &NamesInScope) -> ParseResult<FileSpec> {
    match file(item, scope)? {
        // A disk fault on a partition affects only the partition's segments.
        FileSpec::InPartition(..) => {
            let error =
                item.error("a disk fault can target a partition or a file name, but not both");
            Err(error.help("use a value such as `orders-0` or `leader-epoch-checkpoint`"))
        }
        file @ (FileSpec::Partition(..) | FileSpec::Named(_) | FileSpec::Directory(_)) => Ok(file),
    }
}

/// Parses `lose-file = { of = …, file = … }`.
pub(crate) fn lose_file(
    item: &KeyItem<'_>,
    scope: &NamesInScope,
) -> ParseResult<(FaultAction, String)> {
    let table = item.table(&LOSE_FILE)?;
    let target_item = table.required("of");
    let target = target(scope, &target_item, allowed_targets(item))?;
    let file_item = table.required("file");
    let file = file(&file_item, scope)?;
    table.assert_all_read();
    Ok((
        FaultAction::LoseFile { target, file },
        format!("lose {} of {}", file_item.raw_text(), target_item.raw_text()),
    ))
}

/// Parses a file selector such as `orders-0`, `leader-epoch-checkpoint`,
/// `orders-0/leader-epoch-checkpoint` or `d1`.
fn file(item: &KeyItem<'_>, scope: &NamesInScope) -> ParseResult<FileSpec> {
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
