//! `processed-at-least-once` and `processed-at-most-once`: a group skips no record, or processes no
//! record twice.
//!
//! An application's commit strategy determines which guarantee applies. At-least-once means that
//! some member processes every committed record, starting at the group's first position in the
//! partition. At-most-once means that the group never processes a record twice.
//!
//! `processed-at-least-once` fails at a `PositionSet` or `PollReturned` event if a member moves
//! past a readable record that has been neither processed nor polled by a live member. The group
//! will never return to such a record. A live application is assumed to process every record that
//! it has polled, regardless of which member owns the partition.
//!
//! `processed-at-least-once` also fails once a live application has abandoned a record
//! (`RecordGivenUp`) and the group has committed past that record (`CommitAnswered`), in either
//! order. Until both events have occurred, the restarted application or the partition's next owner
//! may still process the record.
//!
//! `processed-at-most-once` fails at the second `RecordProcessed` event for a record.
//!
//! The guarantees do not cover records that the application skips with an explicit seek, records
//! that retention or compaction deleted before they were read, or truncated records. An offset
//! reset does not count as a seek.
//!
//! Both checks take the processed records from [`Reads`](tribunal_trace::history::Reads),
//! as the required guarantees do. They add the step at which a violation becomes final.
//!
//! A check is exercised only if a group with the corresponding guarantee processed a record.

use tribunal_model::sorted::SortedMap;

use super::super::finding::{CheckContext, Finding};
use super::super::list::{Check, RunEnd, Shared};
use super::super::{CheckText, LogPosition, ViolationKind};
use crate::check::change::ObservedChange;
use crate::check::violation::Particulars;
use tribunal_model::event::{ClientFact, Fact, PollFacts, PositionReason};
use tribunal_model::ids::{LeaderEpoch, Offset, ProcessId, Step, TopicPartition};
use tribunal_model::plan::ProcessingGuarantees;
use tribunal_trace::history::Ranges;

/// A group's progress in a partition. A standalone consumer is treated as a group with one member.
#[derive(Clone, Debug, Default)]
struct GroupProgress {
    /// The offsets that were polled but not yet processed, each with its consumer. The consumer is
    /// `None` if it has crashed.
    unprocessed: SortedMap<Offset, Option<ProcessId>>,
    /// The offsets that a live consumer polled and then abandoned.
    abandoned: SortedMap<Offset, ProcessId>,
    /// The readable offsets that a terminated consumer had committed but not processed. Their later
    /// deletion does not excuse the skip.
    dropped: Ranges,
    /// The committed offset.
    committed: Option<Offset>,
    /// The highest offset that any member has tried to commit. A position passes transaction
    /// markers without an event.
    max_commit: Option<Offset>,
    /// The highest position that any member has reached. Every offset between the group's first
    /// position and this position was polled or skipped.
    max_position: Option<Offset>,
}

/// Checks that no record is skipped.
#[derive(Clone, Debug, Default)]
pub(in super::super) struct ProcessedAtLeastOnce {
    progress: SortedMap<(usize, TopicPartition), GroupProgress>,
    finding: Finding,
}

/// Checks that no record is processed twice.
#[derive(Clone, Debug, Default)]
pub(in super::super) struct ProcessedAtMostOnce {
    /// The truncations of the committed logs, each with its first offset.
    truncations: Vec<(Step, LogPosition)>,
    /// The number of times that each group has processed a record again.
    repetitions: SortedMap<(usize, LogPosition), usize>,
    finding: Finding,
}

impl ProcessedAtLeastOnce {
    /// Handles a seek. An application that seeks forward skips records deliberately.
    fn seek(
        &mut self,
        consumer: ProcessId,
        processing: &ProcessingGuarantees,
        location: LogPosition,
    ) {
        let LogPosition { partition, offset: position } = location;
        let progress = self.progress.entry((processing.group, partition)).or_default();
        // A seek deliberately skips any records before the new position that have not been polled
        // yet. Records at or after the new position will be polled again.
        let is_discarded = |offset: &Offset, holder: Option<ProcessId>| {
            if *offset < position { holder.is_some() } else { holder != Some(consumer) }
        };
        progress.unprocessed.retain(|offset, holder| is_discarded(offset, *holder));
        progress.abandoned = progress.abandoned.split_off(&position);
        progress.max_position = progress.max_position.max(Some(position));
    }

    /// Checks that a consumer skips no record when its position moves to `location` for any reason
    /// other than a seek. If the position may be left over from a deleted topic, `old_end` is the
    /// group's highest position in the deleted topic.
    fn advance_position(
        &mut self,
        ctx: CheckContext<'_>,
        processing: &ProcessingGuarantees,
        location: LogPosition,
        old_end: Option<Offset>,
    ) {
        let LogPosition { partition, offset: position } = location;
        let consumer = Some(ctx.event.process);
        let progress = self.progress.entry((processing.group, partition)).or_default();
        // Polled records at or after this position will be polled again.
        let reread = progress
            .unprocessed
            .range(position..)
            .filter(|(_, holder)| **holder == consumer)
            .map(|(offset, _)| *offset);
        for offset in reread.collect::<Vec<_>>() {
            progress.unprocessed.remove(&offset);
        }
        let previous_max = progress.max_position.replace(
            progress.max_position.map_or(position, |previous_max| previous_max.max(position)),
        );
        // A group may normally start at any offset. In a recreated topic, however, the starting
        // offset is left over from the deleted topic, so the check starts at offset 0.
        let Some(max_position) = previous_max.or(old_end.map(|_| Offset::ZERO)) else { return };
        if !processing.at_least_once {
            return;
        }
        let skipped = (max_position.0..position.0)
            .map(Offset)
            .find(|offset| ctx.is_readable(partition, *offset));
        // Look for a record that was polled by a consumer that has since terminated. A live
        // consumer will still process its polled records.
        let dropped = progress.unprocessed.range(..position).find(|(offset, holder)| {
            holder.is_none()
                && (ctx.is_readable(partition, **offset) || progress.dropped.contains(**offset))
        });
        // Records that this consumer abandoned may still be processed after a restart, so they
        // count as skipped only once the group commits past them.
        let abandoned = progress.abandoned.range(..position).find(|(offset, holder)| {
            Some(**holder) != consumer && ctx.is_readable(partition, **offset)
        });
        if let Some(offset) =
            skipped.or(dropped.map(|(offset, _)| *offset)).or(abandoned.map(|(offset, _)| *offset))
        {
            let (name, location_text) =
                (ctx.names.process(ctx.event.process), ctx.names.location(partition, offset));
            let detail =
                format!("{name} read past {location_text}, which its group never processed");
            let particulars = if old_end.is_some_and(|end| position <= end) {
                Particulars::InheritedPosition
            } else {
                Particulars::None
            };
            let detection = ctx.detection(
                ViolationKind("read-past"),
                Some(LogPosition { partition, offset }),
                detail,
            );
            self.finding.report(ctx, detection.up_to(position).with(particulars));
            // The member's next poll must not report these records again.
            progress.unprocessed.retain(|offset, holder| *offset >= position || holder.is_some());
            progress.abandoned.retain(|offset, _| *offset >= position);
        }
    }

    /// Handles a `PollReturned` event.
    fn poll(&mut self, ctx: CheckContext<'_>, processing: &ProcessingGuarantees, poll: &PollFacts) {
        let Some(first) = poll.records.first() else { return };
        self.advance_position(
            ctx,
            processing,
            LogPosition::new(poll.partition, first.offset),
            None,
        );
        let progress = self.progress.entry((processing.group, poll.partition)).or_default();
        for record in &poll.records {
            // After a rebalance, a group resumes from its committed offset. Records that were
            // already processed do not have to be processed again.
            if !ctx.has_processed(poll.partition, record.offset, record.digest) {
                progress.abandoned.remove(&record.offset);
                progress.unprocessed.insert(record.offset, Some(ctx.event.process));
            }
        }
        progress.max_position = progress.max_position.max(Some(poll.position));
    }

    /// Handles a `RecordProcessed` event.
    fn process(&mut self, processing: &ProcessingGuarantees, location: LogPosition) {
        let LogPosition { partition, offset } = location;
        let progress = self.progress.entry((processing.group, partition)).or_default();
        progress.unprocessed.remove(&offset);
        progress.abandoned.remove(&offset);
        if processing.at_least_once {
            self.finding.count_case();
        }
    }

    /// Handles a `RecordGivenUp` event.
    fn abandon(
        &mut self,
        ctx: CheckContext<'_>,
        processing: &ProcessingGuarantees,
        LogPosition { partition, offset }: LogPosition,
    ) {
        let progress = self.progress.entry((processing.group, partition)).or_default();
        // Another member may have polled the record in the meantime.
        let held = progress.unprocessed.get(&offset).copied().flatten();
        if held == Some(ctx.event.process) {
            progress.unprocessed.remove(&offset);
            progress.abandoned.insert(offset, ctx.event.process);
        }
        self.evaluate_abandoned(ctx, processing, partition);
    }

    /// Handles a successful `CommitAnswered` event. The group will not return to records below the
    /// committed offset.
    fn commit(
        &mut self,
        ctx: CheckContext<'_>,
        processing: &ProcessingGuarantees,
        next: LogPosition,
    ) {
        let progress = self.progress.entry((processing.group, next.partition)).or_default();
        progress.committed = Some(next.offset);
        self.evaluate_abandoned(ctx, processing, next.partition);
    }

    fn evaluate_abandoned(
        &mut self,
        ctx: CheckContext<'_>,
        processing: &ProcessingGuarantees,
        partition: TopicPartition,
    ) {
        let Some(progress) = self.progress.get(&(processing.group, partition)) else { return };
        let Some(committed) = progress.committed.filter(|_| processing.at_least_once) else {
            return;
        };
        if let Some((offset, holder)) = progress
            .abandoned
            .range(..committed)
            .find(|(offset, _)| ctx.is_readable(partition, **offset))
        {
            let (name, location_text) =
                (ctx.names.process(*holder), ctx.names.location(partition, *offset));
            let detail = format!(
                "{name} skipped {location_text}, and its group committed offset {committed}"
            );
            self.finding.violate(
                ctx,
                ViolationKind("committed-past"),
                Some(LogPosition::new(partition, *offset)),
                detail,
            );
        }
    }

    /// Handles the termination of a consumer. The records that the consumer had polled or abandoned
    /// no longer belong to any member.
    fn end(&mut self, process: ProcessId, shared: Shared<'_>) {
        for progress in self.progress.values_mut().filter(|progress| !progress.abandoned.is_empty())
        {
            let abandoned = std::mem::take(&mut progress.abandoned).into_iter();
            let (by_process, by_others): (SortedMap<_, _>, SortedMap<_, _>) =
                abandoned.partition(|(_, holder)| *holder == process);
            progress.unprocessed.extend(by_process.into_keys().map(|offset| (offset, None)));
            progress.abandoned = by_others;
        }
        for ((_, partition), progress) in &mut self.progress {
            for (offset, holder) in &mut progress.unprocessed {
                if holder.take_if(|holder| *holder == process).is_some()
                    && progress.committed > Some(*offset)
                    && shared.ledger.is_readable(*partition, *offset)
                {
                    progress.dropped.insert(*offset);
                }
            }
        }
    }

    /// Discards each group's progress from offset `from` onward, because the partition's committed
    /// log was truncated to that offset.
    fn truncate(&mut self, partition: TopicPartition, from: Offset) {
        let in_partition = self.progress.iter_mut().filter(|((_, other), _)| *other == partition);
        for (_, progress) in in_partition {
            progress.dropped.truncate(from);
            progress.unprocessed.split_off(&from);
            progress.abandoned.split_off(&from);
            progress.committed = progress.committed.map(|committed| committed.min(from));
            progress.max_position =
                progress.max_position.map(|max_position| max_position.min(from));
        }
    }
}

impl Check for ProcessedAtLeastOnce {
    const INFO: CheckText = CheckText {
        sentence: "If a consumer group commits offsets only after processing, every record is \
                   processed at least once.",
        needs: "records processed by at-least-once consumers",
        unexercised: "no at-least-once consumer processed a record",
        advisory: false,
    };

    fn observes(fact: &Fact) -> bool {
        matches!(fact, Fact::Client(_) | Fact::World(_))
    }

    fn observe(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        let process = ctx.event.process;
        let fact = match &ctx.event.fact {
            Fact::Client(fact) => fact,
            Fact::World(fact) if fact.is_end_of_process() => return self.end(process, shared),
            _ => return,
        };
        let Some(processing) = shared.guarantees.processing_of(process) else { return };
        match fact {
            ClientFact::PositionSet { partition, offset, why: reason, epoch } => {
                let location = LogPosition::new(*partition, *offset);
                match reason {
                    // The consumer validates this position before it fetches, and then moves back
                    // to the truncation (KIP-320).
                    PositionReason::Committed if is_truncated(shared, location, *epoch) => {}
                    // The application requested this position, so any records are skipped
                    // intentionally.
                    PositionReason::Seek
                    | PositionReason::Beginning
                    | PositionReason::End
                    | PositionReason::Timestamp => {
                        self.seek(process, processing, location);
                    }
                    PositionReason::Committed
                    | PositionReason::NoCommit
                    | PositionReason::Reset
                    | PositionReason::Truncation => {
                        // A position from the deleted topic that is past the end of the new log
                        // looks like a truncation.
                        let is_inherited = matches!(
                            reason,
                            PositionReason::Committed | PositionReason::Truncation
                        );
                        let deleted = shared
                            .deleted_namesakes(*partition)
                            .filter(|old| is_inherited && old != partition);
                        let earlier =
                            deleted.filter_map(|old| self.progress.get(&(processing.group, old)));
                        let old_end = earlier
                            .filter_map(|progress| progress.max_position.max(progress.max_commit))
                            .max();
                        self.advance_position(ctx, processing, location, old_end);
                    }
                }
            }
            ClientFact::PollReturned { poll } => self.poll(ctx, processing, poll),
            ClientFact::RecordProcessed { partition, offset, .. } => {
                self.process(processing, LogPosition::new(*partition, *offset));
            }
            ClientFact::RecordGivenUp { partition, offset, .. } => {
                self.abandon(ctx, processing, LogPosition::new(*partition, *offset));
            }
            ClientFact::CommitInvoked { commit } => {
                for (partition, next) in &commit.offsets {
                    let progress = self.progress.entry((processing.group, *partition)).or_default();
                    progress.max_commit = progress.max_commit.max(Some(*next));
                }
            }
            ClientFact::CommitAnswered { commit, code: None } => {
                for (partition, next) in &commit.offsets {
                    self.commit(ctx, processing, LogPosition::new(*partition, *next));
                }
            }
            _ => {}
        }
    }

    #[inline(always)]
    fn on_change(
        &mut self,
        _ctx: CheckContext<'_>,
        _shared: Shared<'_>,
        change: ObservedChange<'_>,
    ) {
        if let ObservedChange::CommittedLogTruncated { partition, from, lost: [_, ..], .. } = change
        {
            self.truncate(partition, from);
        }
    }

    fn finish(self, _end: &RunEnd<'_>) -> Finding {
        self.finding
    }
}

impl Check for ProcessedAtMostOnce {
    const INFO: CheckText = CheckText {
        sentence: "A group with at-most-once semantics never processes a record twice.",
        needs: "records processed by at-most-once consumers",
        unexercised: "no at-most-once consumer processed a record",
        advisory: false,
    };

    fn observes(fact: &Fact) -> bool {
        matches!(fact, Fact::Client(ClientFact::RecordProcessed { .. }))
    }

    fn observe(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        let Fact::Client(ClientFact::RecordProcessed { partition, offset, .. }) = &ctx.event.fact
        else {
            return;
        };
        let processing = shared.guarantees.processing_of(ctx.event.process);
        let Some(processing) = processing.filter(|processing| processing.at_most_once) else {
            return;
        };
        self.finding.count_case();
        let reader = shared.history.reads.of_process(ctx.event.process);
        let progress = reader.and_then(|reader| reader.partitions.get(partition));
        let repetition = progress.and_then(|progress| progress.repetitions.last());
        // A producer can store a lost record at its former offset again.
        let is_truncated_since = |previous: Step| {
            self.truncations.iter().any(|(step, from)| {
                *step > previous && from.partition == *partition && from.offset <= *offset
            })
        };
        if repetition
            .is_some_and(|last| last.step == ctx.event.step && !is_truncated_since(last.previous))
        {
            let location_text = ctx.names.location(*partition, *offset);
            let detail = format!(
                "{} processed {location_text}, which its group had already processed",
                ctx.names.process(ctx.event.process)
            );
            let position = LogPosition::new(*partition, *offset);
            let repetitions = self.repetitions.entry((processing.group, position)).or_default();
            *repetitions += 1;
            let detection = ctx.detection(ViolationKind("reprocessed"), Some(position), detail);
            self.finding.report(ctx, detection.with(Particulars::Repetition(*repetitions)));
        }
    }

    #[inline(always)]
    fn on_change(
        &mut self,
        ctx: CheckContext<'_>,
        _shared: Shared<'_>,
        change: ObservedChange<'_>,
    ) {
        if let ObservedChange::CommittedLogTruncated { partition, from, lost: [_, ..], .. } = change
        {
            self.truncations.push((ctx.event.step, LogPosition::new(partition, from)));
            self.repetitions.retain(|(_, at), _| at.partition != partition || at.offset < from);
        }
    }

    fn finish(self, _end: &RunEnd<'_>) -> Finding {
        self.finding
    }
}

/// Returns whether the record from `epoch` that preceded a position has been replaced by a record
/// from a later epoch.
fn is_truncated(shared: Shared<'_>, position: LogPosition, epoch: Option<LeaderEpoch>) -> bool {
    let Some(ledger) = shared.ledger.partition(position.partition) else { return false };
    let current = position
        .offset
        .min(ledger.committed_end())
        .previous()
        .and_then(|last| ledger.committed_epoch(last));
    epoch.is_some()
        && current > epoch
        && !shared.recreated_topics.contains_key(&position.partition.topic)
}
