//! Describes the diagram and its objects in words, for screen readers and for the menu of an
//! object.

use tribunal_core::ids::Offset;
use tribunal_core::trace::narration::join_names;
use tribunal_screen::flow::RecordState;
use tribunal_screen::flow::diagram::{Detail, Diagram, Log, Object, Partition, Record};

/// The numbers of objects, of partitions and of records per log that the description of a diagram
/// names.
const LISTED_MAX: usize = 8;

fn detail(detail: &Detail) -> Option<String> {
    match detail {
        Detail::Text(label) => Some(label.text().to_owned()),
        Detail::Timer(timer) => Some(timer.caption.clone()),
        Detail::MetadataLog(_, end) => Some(format!("metadata log ends at offset {end}")),
        _ => None,
    }
}

/// Returns the state and all details of a process, including those of its replica of the main
/// partition.
pub(super) fn object(diagram: &Diagram, object: &Object) -> Vec<String> {
    let mut facts: Vec<String> = object.state.iter().map(|state| state.text().to_owned()).collect();
    facts.extend(object.details.iter().filter_map(detail));
    if let Some(partition) = diagram.partitions.get(diagram.main)
        && let Some(log) = partition.logs.iter().find(|log| log.broker == object.name)
    {
        let details: Vec<String> = log.details.iter().filter_map(detail).collect();
        facts.push(format!(
            "{}-{}: {}",
            partition.topic,
            partition.id.partition,
            details.join("; ")
        ));
    }
    facts
}

pub(super) fn record_name(record: &Record) -> String {
    match record.state {
        RecordState::CommitMarker => "Commit marker".to_owned(),
        RecordState::AbortMarker => "Abort marker".to_owned(),
        _ if record.key.is_empty() => "Record".to_owned(),
        _ => format!("Record \"{}\"", record.key),
    }
}

pub(super) fn record(partition: &Partition, offset: Offset, record: &Record) -> Vec<String> {
    let state = match record.state {
        RecordState::Stored => "The record is committed, so consumers can read it.",
        RecordState::Pending => "The record is not committed, so consumers cannot read it.",
        RecordState::Lost => "The record was acknowledged, but the leader does not have it.",
        RecordState::Duplicate => "A retry has stored the record a second time.",
        RecordState::Tombstone => {
            "The record is a tombstone, which deletes its key from a compacted topic."
        }
        RecordState::Open => "The record belongs to an open transaction.",
        RecordState::Aborted => "The record belongs to an aborted transaction.",
        RecordState::CommitMarker | RecordState::AbortMarker => "The marker ends a transaction.",
        RecordState::Removed => "The record has been removed.",
    };
    // A transaction can hide a committed record from some consumers.
    let is_blocked = partition
        .logs
        .iter()
        .filter_map(|log| log.last_stable_offset)
        .any(|stable| stable <= offset);
    let state = if is_blocked && record.state == RecordState::Stored {
        "The record is committed, but it follows an open transaction."
    } else {
        state
    };
    let mut facts = vec![state.to_owned()];
    let index = partition.offsets.iter().position(|own| *own == offset);
    let has_record = |other: Option<&Option<Record>>| {
        other.and_then(Option::as_ref).is_some_and(|it| it.digest == record.digest)
    };
    let holders = partition.logs.iter().filter(|log| {
        record.digest.is_some() && has_record(index.and_then(|it| log.records.get(it)))
    });
    let holders: Vec<String> = holders.map(|log| log.broker.clone()).collect();
    if !holders.is_empty() && partition.logs.len() > 1 {
        facts.push(format!("The record is stored on {}.", join_names(&holders)));
    }
    facts
}

pub(super) fn diagram(diagram: &Diagram) -> String {
    let mut sentences = Vec::new();
    for object in super::most_important(diagram.objects(), LISTED_MAX) {
        let state = object.state.iter().map(|state| state.text().to_owned());
        let facts: Vec<String> =
            state.chain(object.details.iter().filter_map(detail).take(2)).collect();
        sentences.push(format!("{}: {}.", object.name, facts.join(", ").trim_end_matches('.')));
    }
    for partition in diagram.partitions.iter().take(LISTED_MAX) {
        let Some(log) = partition.logs.get(partition.main) else { continue };
        let keys = |log: &Log| {
            let stored = log
                .records
                .iter()
                .flatten()
                .filter(|record| record.state != RecordState::Lost && record.digest.is_some());
            let keys: Vec<String> = stored
                .map(|record| record.key.clone())
                .filter(|key| !key.is_empty())
                .take(LISTED_MAX)
                .collect();
            (!keys.is_empty()).then(|| format!("{} has {}.", log.broker, join_names(&keys)))
        };
        let leader = partition.leader.text().trim_start_matches("★ ");
        sentences.push(format!(
            "Partition {} of {} ({leader}) ends at offset {}.",
            partition.id.partition, partition.topic, log.end
        ));
        sentences.extend(partition.logs.iter().filter_map(keys));
    }
    sentences.join(" ")
}
