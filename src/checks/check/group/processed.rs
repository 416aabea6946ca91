//! `processed-at-least-once` and `processed-at-most-once`: no record is left out, or processed twice, as the applications of a
//! group promise.
//!
//! Promises, by the application's way to commit: every committed record from the group's first position in a partition on is
//! processed by some member; or none is processed twice.
//!
//! At least once is violated at the `PositionSet` or `PollReturned` with which a member goes on beyond a readable record that was
//! not processed and that no live member has polled: nothing brings the group back to it. Likewise when a live application has
//! given a record up (`RecordGivenUp`) and its group has committed beyond it, whichever comes last (`CommitAnswered` is when the
//! application can know). Until then the application's restart, or the partition's next owner, may still come back to it. A live
//! application will process what it has polled, whichever member owns the partition. At most once is violated at the second
//! `RecordProcessed`.
//!
//! Records that an application skips by a seek of its own are not promised (a reset is not a seek), nor are records that retention
//! or compaction deleted before they were read, nor truncated ones.
//!
//! Not exercised: nothing was processed in such a group.

use tribunal_model::sorted::SortedMap;

use super::super::finding::{CheckContext, ClaimPromise, Finding};
use super::super::list::{Check, RunEnd, Shared};
use super::super::promises::Processing;
use super::super::{CheckResult, Claim, KafkaFault, Place};
use crate::check::change::ObservedChange;
use crate::check::shared::ranges::Ranges;
use tribunal_model::event::{ClientFact, Fact, GroupFact, GroupId, NetworkFact, PollFacts, PositionReason};
use tribunal_model::ids::{Offset, ProcessId, TopicPartition};

/// The progress of a group in a partition. A consumer without a group is a group of its own.
#[derive(Clone, Debug, Default)]
struct GroupProgress {
    processed: Ranges,
    /// The offsets that `poll` returned and that are not processed yet, each with its consumer; `None` if that has crashed.
    unprocessed: SortedMap<Offset, Option<ProcessId>>,
    /// Polled and given up, by a live consumer.
    given_up: SortedMap<Offset, ProcessId>,
    /// The committed offset.
    committed: Option<Offset>,
    /// The highest position that any member has reached: all below it was polled or skipped, from the group's first position on.
    frontier: Option<Offset>,
}

/// The check that no record is left out.
#[derive(Clone, Debug, Default)]
pub(in super::super) struct ProcessedAtLeastOnce {
    progress: SortedMap<(usize, TopicPartition), GroupProgress>,
    finding: Finding,
}

/// The check that no record is processed twice.
#[derive(Clone, Debug, Default)]
pub(in super::super) struct ProcessedAtMostOnce {
    /// What each group with that promise has processed.
    processed: SortedMap<(usize, TopicPartition), Ranges>,
    /// The latest offset that each group has committed.
    committed: SortedMap<(GroupId, TopicPartition), Offset>,
    /// A message of a client had to wait for its retransmission, so a commit may arrive after later ones.
    may_be_late: bool,
    finding: Finding,
}

/// Whether a record is readable: committed, not below the log start, neither compacted away nor truncated.
type IsReadable<'a> = &'a dyn Fn(Offset) -> bool;

impl ProcessedAtLeastOnce {
    /// After a `PositionSet` by a seek: the application does not want the records between.
    fn seek(&mut self, reader: ProcessId, processing: &Processing, place: Place) {
        let Place { partition, offset: position } = place;
        let progress = self.progress.entry((processing.group, partition)).or_default();
        // Unpolled records before the new position are not wanted; those polled from it on will be polled again.
        let is_left =
            |offset: &Offset, holder: Option<ProcessId>| if *offset < position { holder.is_some() } else { holder != Some(reader) };
        progress.unprocessed.retain(|offset, holder| is_left(offset, *holder));
        progress.given_up = progress.given_up.split_off(&position);
        progress.frontier = progress.frontier.max(Some(position));
    }

    /// After any other `PositionSet` of a consumer with a promise, or at a poll: it continues here. `old_end`: it is a committed offset
    /// in a topic that was made again, and the old one ended there.
    fn go_on(
        &mut self,
        ctx: CheckContext<'_>,
        processing: &Processing,
        place: Place,
        is_readable: IsReadable<'_>,
        old_end: Option<Offset>,
    ) {
        let Place { partition, offset: position } = place;
        let reader = Some(ctx.event.process);
        let progress = self.progress.entry((processing.group, partition)).or_default();
        // Records polled from here on will be polled again.
        let again = progress.unprocessed.range(position..).filter(|(_, holder)| **holder == reader).map(|(offset, _)| *offset);
        for offset in again.collect::<Vec<_>>() {
            progress.unprocessed.remove(&offset);
        }
        let known = progress.frontier.replace(progress.frontier.map_or(position, |known| known.max(position)));
        // A group may begin anywhere, but in a topic that was made again it does so by an offset of the old one.
        let Some(frontier) = known.or(old_end.map(|_| Offset::ZERO)) else { return };
        if !processing.at_least_once || self.finding.is_violated() {
            return;
        }
        let passed = (frontier.0..position.0).map(Offset).find(|offset| is_readable(*offset));
        // Polled by a consumer that has died since. A live one will still process what it has polled.
        let dropped = progress.unprocessed.range(..position).find(|(offset, holder)| holder.is_none() && is_readable(**offset));
        let given_up =
            // Its own skipped records are judged when the group commits beyond them: until then a restart may come back to them.
            progress.given_up.range(..position).find(|(offset, holder)| Some(**holder) != reader && is_readable(**offset));
        if let Some(offset) = passed.or(dropped.map(|(offset, _)| *offset)).or(given_up.map(|(offset, _)| *offset)) {
            let (name, what) = (ctx.names.process(ctx.event.process), ctx.names.place(partition, offset));
            let detail = format!("{name} reads past {what}, which its group never processed");
            let fault = old_end.filter(|end| position <= *end).map(|_| KafkaFault::SkippedAtFirst);
            self.finding.violate_unless(ctx, fault, Some(Place { partition, offset }), detail);
        }
    }

    /// After `PollReturned`.
    fn poll(&mut self, ctx: CheckContext<'_>, processing: &Processing, poll: &PollFacts, is_readable: IsReadable<'_>) {
        let Some(first) = poll.records.first() else { return };
        self.go_on(ctx, processing, Place::new(poll.partition, first.offset), is_readable, None);
        let progress = self.progress.entry((processing.group, poll.partition)).or_default();
        for record in &poll.records {
            // After a rebalance a group reads again from its committed offset. What was processed before need not be again.
            if !progress.processed.contains(record.offset) {
                progress.given_up.remove(&record.offset);
                progress.unprocessed.insert(record.offset, Some(ctx.event.process));
            }
        }
        progress.frontier = progress.frontier.max(Some(poll.position));
    }

    /// After `RecordProcessed`.
    fn process(&mut self, processing: &Processing, place: Place) {
        let Place { partition, offset } = place;
        let progress = self.progress.entry((processing.group, partition)).or_default();
        progress.unprocessed.remove(&offset);
        progress.given_up.remove(&offset);
        if processing.at_least_once {
            self.finding.judge();
        }
        progress.processed.insert(offset);
    }

    /// After `RecordGivenUp`.
    fn give_up(
        &mut self,
        ctx: CheckContext<'_>,
        processing: &Processing,
        Place { partition, offset }: Place,
        is_readable: IsReadable<'_>,
    ) {
        let progress = self.progress.entry((processing.group, partition)).or_default();
        // Another member may have polled it since.
        let held = progress.unprocessed.get(&offset).copied().flatten();
        if held == Some(ctx.event.process) && !progress.processed.contains(offset) {
            progress.unprocessed.remove(&offset);
            progress.given_up.insert(offset, ctx.event.process);
        }
        self.judge_given_up(ctx, processing, partition, is_readable);
    }

    /// After a successful `CommitAnswered`: the group does not come back to records below.
    fn commit(&mut self, ctx: CheckContext<'_>, processing: &Processing, next: Place, is_readable: IsReadable<'_>) {
        let progress = self.progress.entry((processing.group, next.partition)).or_default();
        progress.committed = Some(next.offset);
        self.judge_given_up(ctx, processing, next.partition, is_readable);
    }

    fn judge_given_up(
        &mut self,
        ctx: CheckContext<'_>,
        processing: &Processing,
        partition: TopicPartition,
        is_readable: IsReadable<'_>,
    ) {
        let Some(progress) = self.progress.get(&(processing.group, partition)) else { return };
        let Some(committed) = progress.committed.filter(|_| processing.at_least_once && !self.finding.is_violated()) else {
            return;
        };
        if let Some((offset, holder)) = progress.given_up.range(..committed).find(|(offset, _)| is_readable(**offset)) {
            let (name, what) = (ctx.names.process(*holder), ctx.names.place(partition, *offset));
            let detail = format!("{name} skipped {what}, and its group has committed {committed}");
            self.finding.violate(ctx, Some(Place::new(partition, *offset)), detail);
        }
    }

    /// A consumer died: no member has its polled or given-up records now.
    fn end(&mut self, process: ProcessId) {
        for progress in self.progress.values_mut().filter(|progress| !progress.given_up.is_empty()) {
            let given_up = std::mem::take(&mut progress.given_up).into_iter();
            let (of_it, of_others): (SortedMap<_, _>, SortedMap<_, _>) = given_up.partition(|(_, holder)| *holder == process);
            progress.unprocessed.extend(of_it.into_keys().map(|offset| (offset, None)));
            progress.given_up = of_others;
        }
        let unprocessed = self.progress.values_mut().flat_map(|progress| progress.unprocessed.values_mut());
        unprocessed.filter(|holder| **holder == Some(process)).for_each(|holder| *holder = None);
    }

    /// The partition's committed log was truncated here: what was processed from here on is gone.
    fn truncate(&mut self, partition: TopicPartition, from: Offset) {
        let of_partition = self.progress.iter_mut().filter(|((_, other), _)| *other == partition);
        for (_, progress) in of_partition {
            progress.processed.cut(from);
            progress.unprocessed.split_off(&from);
            progress.given_up.split_off(&from);
            progress.committed = progress.committed.map(|committed| committed.min(from));
            progress.frontier = progress.frontier.map(|frontier| frontier.min(from));
        }
    }
}

impl Check for ProcessedAtLeastOnce {
    const CLAIM: Claim = Claim {
        name: "processed-at-least-once",
        sentence: "Every record is processed by each group that commits after its work.",
        needs: "records processed where that is promised",
        unexercised: "no record was processed where that is promised",
        advisory: false,
    };

    fn observes(fact: &Fact) -> bool {
        matches!(fact, Fact::Client(_) | Fact::World(_))
    }

    fn observe(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        let process = ctx.event.process;
        let fact = match &ctx.event.fact {
            Fact::Client(fact) => fact,
            Fact::World(fact) if fact.is_end_of_process() => return self.end(process),
            _ => return,
        };
        let Some(processing) = shared.promises.processing_of(process) else { return };
        match fact {
            ClientFact::PositionSet { partition, offset, why, .. } => {
                let place = Place::new(*partition, *offset);
                match why {
                    // The application chose the position, and with it which records to leave out.
                    PositionReason::Seek | PositionReason::Beginning | PositionReason::End | PositionReason::Timestamp => {
                        self.seek(process, processing, place);
                    }
                    PositionReason::Committed | PositionReason::NoCommit | PositionReason::Reset | PositionReason::Truncation => {
                        let is_readable = |offset| shared.ledger.is_readable(*partition, offset);
                        let old_end = (*why == PositionReason::Committed).then(|| shared.old_end(*partition)).flatten();
                        self.go_on(ctx, processing, place, &is_readable, old_end);
                    }
                }
            }
            ClientFact::PollReturned { poll } => {
                self.poll(ctx, processing, poll, &|offset| shared.ledger.is_readable(poll.partition, offset));
            }
            ClientFact::RecordProcessed { partition, offset, .. } => self.process(processing, Place::new(*partition, *offset)),
            ClientFact::RecordGivenUp { partition, offset, .. } => {
                let is_readable = |offset| shared.ledger.is_readable(*partition, offset);
                self.give_up(ctx, processing, Place::new(*partition, *offset), &is_readable);
            }
            ClientFact::CommitAnswered { commit, code: None } => {
                for (partition, next) in &commit.offsets {
                    let is_readable = |offset| shared.ledger.is_readable(*partition, offset);
                    self.commit(ctx, processing, Place::new(*partition, *next), &is_readable);
                }
            }
            _ => {}
        }
    }

    #[inline(always)]
    fn follow(&mut self, _ctx: CheckContext<'_>, _shared: Shared<'_>, change: ObservedChange<'_>) {
        if let ObservedChange::GaveUp { partition, from, lost: [_, ..], .. } = change {
            self.truncate(partition, from);
        }
    }

    fn finish(self, end: &RunEnd<'_>) -> CheckResult {
        self.finding.result(&Self::CLAIM, promise(end, |processing| processing.at_least_once), end)
    }
}

impl ProcessedAtMostOnce {
    /// From this offset on, records may be processed again.
    fn forget(&mut self, partition: TopicPartition, from: Offset) {
        let of_partition = self.processed.iter_mut().filter(|((_, other), _)| *other == partition);
        of_partition.for_each(|(_, processed)| processed.cut(from));
    }
}

impl Check for ProcessedAtMostOnce {
    const CLAIM: Claim = Claim {
        name: "processed-at-most-once",
        sentence: "No record is processed twice by a group.",
        needs: "records processed where that is promised",
        unexercised: "no record was processed where that is promised",
        advisory: false,
    };

    fn observes(fact: &Fact) -> bool {
        matches!(
            fact,
            Fact::Client(ClientFact::RecordProcessed { .. })
                | Fact::Group(GroupFact::OffsetCommitted { .. })
                | Fact::Network(NetworkFact::MessageHeld { .. })
        )
    }

    fn observe(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        match &ctx.event.fact {
            Fact::Network(_) => self.may_be_late |= matches!(ctx.event.process, ProcessId::Client(_)),
            Fact::Group(GroupFact::OffsetCommitted { group, partition, offset, .. }) => {
                let before = self.committed.insert((group.clone(), *partition), *offset);
                // A commit that its consumer has given up still counts when it arrives, and sets the group back. So it is in Kafka.
                if self.may_be_late && before.is_some_and(|before| *offset < before) {
                    self.forget(*partition, *offset);
                }
            }
            _ => {}
        }
        let Fact::Client(ClientFact::RecordProcessed { partition, offset, .. }) = &ctx.event.fact else { return };
        let processing = shared.promises.processing_of(ctx.event.process);
        let Some(processing) = processing.filter(|processing| processing.at_most_once) else { return };
        self.finding.judge();
        if !self.processed.entry((processing.group, *partition)).or_default().insert(*offset) {
            let what = ctx.names.place(*partition, *offset);
            let detail = format!("{} processed {what}, which was processed before", ctx.names.process(ctx.event.process));
            self.finding.violate(ctx, Some(Place::new(*partition, *offset)), detail);
        }
    }

    #[inline(always)]
    fn follow(&mut self, _ctx: CheckContext<'_>, _shared: Shared<'_>, change: ObservedChange<'_>) {
        if let ObservedChange::GaveUp { partition, from, lost: [_, ..], .. } = change {
            self.forget(partition, from);
        }
    }

    fn finish(self, end: &RunEnd<'_>) -> CheckResult {
        self.finding.result(&Self::CLAIM, promise(end, |processing| processing.at_most_once), end)
    }
}

/// A run without groups promises both: there is nothing to judge.
fn promise(end: &RunEnd<'_>, is_promised: fn(&Processing) -> bool) -> ClaimPromise {
    let all = &end.promises.processing;
    ClaimPromise::when(all.is_empty() || all.values().any(is_promised), "no application of this run has such a way to commit")
}
