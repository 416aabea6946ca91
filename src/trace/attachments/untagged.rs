//! Reads the attachments of releases up to `82cde502`, which had no tags.
//!
//! Those releases marked each of five attachments with its own line number. They also recorded the
//! final read as client events of the simulator itself.

use std::sync::Arc;

use super::{Attachment, bytes_of, write_notes};
use crate::recorder::CHECKPOINT_EVENTS;
use crate::trace::{Source, Trace};
use tribunal_model::event::canonical::Field as _;
use tribunal_model::event::{ClientFact, Event, Fact, PositionReason, ShareFact};
use tribunal_model::ids::{Offset, ProcessId, Step, TopicPartition};
use tribunal_model::internal::{
    FinalRead, GroupRead, Note, NoteContent, NoteKind, PartitionRead, ShareRead,
};
use tribunal_model::time::Instant;

pub(super) fn line_of(attachment: Attachment) -> Option<u32> {
    match attachment {
        Attachment::Verdict => Some(0),
        Attachment::AddedFaults => Some(u32::MAX),
        Attachment::FollowedCheck => Some(u32::MAX - 1),
        Attachment::Recovery => Some(u32::MAX - 2),
        Attachment::Notes(NoteKind::Waits) => Some(u32::MAX - 3),
        Attachment::Cut | Attachment::Notes(_) => None,
    }
}

/// Returns the content that a tagged entry would have, if `source` stores the attachment.
pub(super) fn content(attachment: Attachment, source: &Source) -> Option<Vec<u8>> {
    if line_of(attachment) != Some(source.line) {
        return None;
    }
    let mut content = Vec::new();
    match attachment {
        Attachment::FollowedCheck => return Some(source.file.clone().into_bytes()),
        // The waits were stored without the step, the time and the process of a note.
        Attachment::Notes(_) => ((Step(0), Instant::ZERO), ProcessId::World).put(&mut content),
        _ => {}
    }
    content.extend(bytes_of(source));
    Some(content)
}

fn is_final_read(event: &Event) -> bool {
    matches!((event.process, &event.fact), (ProcessId::World, Fact::Client(_) | Fact::Share(_)))
}

/// Replaces the events of the final read with its note. They follow the hashed part of the run, and
/// no other event refers to them.
pub(crate) fn convert_final_read(trace: &mut Trace) {
    let Some(first) = trace.events.iter().position(is_final_read) else { return };
    // In a damaged file, renumbering the events would contradict the hash.
    if trace.recovery_start().is_none_or(|start| first <= start.0 as usize) {
        return;
    }
    let mut read = FinalRead::default();
    let sources = trace.source_of.split_off(first);
    for (event, source) in trace.events.split_off(first).into_iter().zip(sources) {
        if is_final_read(&event) {
            add_result(&mut read, event.fact);
        } else {
            let step = trace.last().map_or(Step(0), Step::next);
            trace.events.push(Event { step, ..event });
            trace.source_of.push(source);
        }
    }
    let checkpoints = trace.events.len() as u64 / CHECKPOINT_EVENTS;
    trace.checkpoints.truncate(usize::try_from(checkpoints).unwrap_or(usize::MAX));
    if let Some(&Event { step, at, .. }) = trace.events.last() {
        write_notes(trace, &[Note::for_run(step, at, NoteContent::FinalRead(Arc::new(read)))]);
    }
}

fn add_result(read: &mut FinalRead, fact: Fact) {
    match fact {
        Fact::Client(ClientFact::PositionSet { partition, offset, why, .. }) => {
            let result = partition_read(read, partition);
            match why {
                PositionReason::End => result.log_end = Some(offset),
                _ => *result = PartitionRead::new(partition, offset),
            }
        }
        Fact::Client(ClientFact::PollReturned { poll }) => {
            let result = partition_read(read, poll.partition);
            result.records = Arc::new(poll.records.clone());
            result.position = poll.position;
        }
        Fact::Client(ClientFact::ReadFailed { partition, code, .. }) => {
            partition_read(read, partition).error = Some(code);
        }
        Fact::Client(ClientFact::CommitAnswered { commit, code }) => {
            let offsets = code.is_none().then(|| commit.offsets.clone());
            read.groups.push(GroupRead { group: Arc::clone(&commit.group), offsets });
        }
        Fact::Share(ShareFact::ShareAcknowledgmentSucceeded { group, partition, ranges }) => {
            read.shares.push(ShareRead { group, partition, completed: ranges });
        }
        _ => {}
    }
}

/// The events of one partition are consecutive.
fn partition_read(read: &mut FinalRead, partition: TopicPartition) -> &mut PartitionRead {
    if read.partitions.last().is_none_or(|last| last.partition != partition) {
        read.partitions.push(PartitionRead::new(partition, Offset::ZERO));
    }
    read.partitions.last_mut().expect("the partition has just been added")
}
