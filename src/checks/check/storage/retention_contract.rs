//! `retention-contract`: a broker deletes a segment only when retention allows it, and then does so promptly.
//!
//! Each replica applies retention using its own wall clock and the record timestamps. The oldest segment becomes eligible for
//! deletion, as a whole, in any of these cases:
//!
//! * The segment's newest record is older than `retention.ms`.
//! * The log would still hold at least `retention.bytes` without the segment.
//! * The log start offset has passed the segment.
//!
//! Size-based and time-based retention apply only if `cleanup.policy` includes `delete`. A broker must never delete records at or
//! above the high watermark. A live broker with a running clock must delete an eligible segment within two retention checks. The
//! deadline is not checked for logs that are also compacted, because the log cleaner deletes their segments.
//!
//! The check fails at a `SegmentDeleted` event that the broker's configuration does not allow, or at the first event after an
//! eligible segment has missed the deadline. No other check detects invalid or overdue segment deletions.
//!
//! Segments that are deleted too early or too late in true simulated time are reported but are not violations. In Kafka, a fast
//! clock causes recent records to be deleted, and a future timestamp causes old records to be kept.
//!
//! Even when retention uses file modification times (`retention-by-record-time = off`), the check uses record timestamps.
//! Compaction may have removed a segment's newest record, so the check uses the age that the broker reports for compacted segments.
//!
//! The check is not exercised if no segment was deleted or became eligible for deletion.

use tribunal_model::sorted::SortedMap;

use super::super::change::ObservedChange;
use super::super::counts::Counts;
use super::super::finding::{CheckContext, ClaimPromise, Finding};
use super::super::list::{Check, RunEnd, Shared};
use super::super::promises::Promises;
use super::super::{CheckResult, Claim, Place, ViolationKind};
use super::Keeping;
use super::overdue::Overdue;
use super::shelf::{Shelf, ShelfSegment};
use tribunal_model::config::TopicConfig;
use tribunal_model::event::{Fact, LogFact, RetentionFacts, RetentionReason, WorldFact};
use tribunal_model::ids::{Offset, ProcessId, TopicPartition};
use tribunal_model::time::{Duration, Timestamp};

#[derive(Clone, Debug, Default)]
pub(in super::super) struct RetentionContract {
    shelves: SortedMap<(ProcessId, TopicPartition), Shelf>,
    overdue: Overdue,
    finding: Finding,
    surprise: Option<String>,
    /// The number of segments that time-based retention deleted too early (`early`) or too late (`late`) in true simulated time.
    early: u64,
    late: u64,
}

impl RetentionContract {
    /// Checks a `SegmentDeleted` event. For time-based retention, returns whether the deletion was early, on time or late in true
    /// simulated time.
    fn judge(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>, facts: &RetentionFacts) -> Option<Timing> {
        let keeping = &shared.keeping;
        let key = (ctx.event.process, facts.partition);
        let shelf = self.shelves.entry(key).or_default();
        // Read the sizes before removing the segment, because eligibility depends on the size of the whole log.
        let (segment, size, first) = (shelf.segment(facts.base, facts.end), shelf.size(), shelf.first());
        shelf.delete(facts.end);
        self.overdue.forget(ctx.event.process, facts.partition);
        let mut rules = keeping.rules.of(facts.partition.topic, shared.live.applied(ctx.event.process)).peekable();
        if self.finding.is_violated() || rules.peek().is_none() {
            return None;
        }
        self.finding.judge();
        let wall = keeping.clocks.wall(ctx.event.process, ctx.event.at);
        let copy = shared.ledger.partition(facts.partition).and_then(|ledger| ledger.copy(ctx.event.process));
        let (start, high_watermark) = copy.map_or((Offset::ZERO, Offset::ZERO), |copy| (copy.start, copy.high_watermark));
        let found = DeletedSegment { facts, segment, size, first, wall, start, high_watermark };
        let kept = rules.peek().map(|config| config.retention_ms);
        let what = found.out_of_order().or_else(|| {
            // The broker may be using any of these configuration versions, so the deletion is valid if at least one version allows
            // it.
            let refusals: Option<Vec<_>> = rules.map(|config| found.refusal(config)).collect();
            refusals.and_then(|mut refusals| refusals.pop())
        });
        if let Some((kind, what)) = what {
            self.violate(ctx, kind, ctx.event.process, Place::new(facts.partition, facts.base), &what);
            return None;
        }
        let kept = kept.filter(|_| facts.why == RetentionReason::Time)?;
        self.surprise = self.surprise.take().or_else(|| too_young(ctx, kept, &found));
        found.timing(ctx, kept, self.overdue.patience)
    }

    /// Checks each log on the running brokers for an oldest segment that is overdue for deletion.
    fn look(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        let keeping = &shared.keeping;
        // A broker that has not received its replica assignment has no high watermark and deletes nothing.
        let replica_of = |process: ProcessId, partition: TopicPartition| {
            let copy = shared.ledger.partition(partition)?.copy(process).filter(|copy| !copy.is_offline && copy.has_role)?;
            shared.live.is_at_work(process).then(|| (copy.high_watermark, shared.live.applied(process)))
        };
        self.overdue.look(ctx.event.at);
        let mut wrong = None;
        for ((process, partition), shelf) in &self.shelves {
            let Some((high_watermark, applied)) = replica_of(*process, *partition) else { continue };
            let Some(segment) = shelf.oldest().filter(|segment| segment.end <= high_watermark) else {
                self.overdue.forget(*process, *partition); // A previously eligible segment may have grown past the high watermark.
                continue;
            };
            let wall = keeping.clocks.wall(*process, ctx.event.at);
            let mut rules = keeping.rules.of(partition.topic, applied).peekable();
            let is_judged = rules.peek().is_some();
            if !is_judged || !rules.all(|config| is_due(config, &segment, shelf.size(), wall)) {
                self.overdue.forget(*process, *partition);
                self.surprise = self.surprise.take().or_else(|| too_old(ctx, keeping, *partition, &segment, applied));
                continue;
            }
            self.finding.judge();
            // Retention checks are scheduled by the broker's clock, which may run slow.
            let patience = keeping.clocks.true_span(*process, self.overdue.patience.0);
            let since = self.overdue.due_since(*process, *partition, segment.base, ctx.event.at);
            if ctx.event.at.since(since).0 > patience {
                wrong = wrong.or(Some((*process, *partition, segment, since)));
            }
        }
        if let Some((process, partition, segment, since)) = wrong {
            let what = format!("still exists, although it has been eligible for deletion since {since} or earlier");
            self.violate(ctx, ViolationKind("deletion-overdue"), process, Place::new(partition, segment.base), &what);
        }
    }

    fn forget(&mut self, process: ProcessId, partition: TopicPartition) {
        self.shelves.remove(&(process, partition));
        self.overdue.forget(process, partition);
    }

    fn shelf(&mut self, ctx: CheckContext<'_>, partition: TopicPartition) -> &mut Shelf {
        self.shelves.entry((ctx.event.process, partition)).or_default()
    }

    fn violate(&mut self, ctx: CheckContext<'_>, kind: ViolationKind, process: ProcessId, segment: Place, what: &str) {
        let (partition, name) = (ctx.names.partition(segment.partition), ctx.names.process(process));
        let detail = format!("the segment at offset {} of {partition} on {name} {what}", segment.offset);
        self.finding.violate(ctx, kind, Some(segment), detail);
    }
}

impl Check for RetentionContract {
    const CLAIM: Claim = Claim {
        name: "retention-contract",
        sentence: "A broker deletes a segment only after it exceeds the retention limit (by the broker's clock), and does so \
         within two retention checks.",
        needs: "segments deleted or eligible for deletion",
        unexercised: "no segment was deleted or became eligible for deletion",
        advisory: false,
    };

    fn new(promises: &Promises) -> Self {
        Self { overdue: Overdue::new(promises.retention_patience), ..Self::default() }
    }

    /// Returns true for all events, because the next scan can become due at any event.
    fn precedes(_fact: &Fact) -> bool {
        true
    }

    #[inline(always)]
    fn before(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        if self.overdue.is_time(ctx.event.at) {
            self.look(ctx, shared);
        }
    }

    fn observes(fact: &Fact) -> bool {
        matches!(fact, Fact::Log(_) | Fact::World(_))
    }

    fn observe(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        let process = ctx.event.process;
        match &ctx.event.fact {
            Fact::Log(LogFact::SegmentRolled { partition, base }) => self.shelf(ctx, *partition).roll(*base),
            Fact::Log(LogFact::SegmentDeleted { segment }) => match self.judge(ctx, shared, segment) {
                Some(Timing::Early) => self.early += 1,
                Some(Timing::Late) => self.late += 1,
                Some(Timing::InTime) | None => {}
            },
            Fact::Log(LogFact::SegmentCleaned { cleaned }) => self.shelf(ctx, cleaned.partition).clean(cleaned),
            // After a log is fenced, the broker does not apply retention to that log until the next restart.
            Fact::Log(LogFact::LogFenced { partition, .. }) => self.forget(process, *partition),
            Fact::World(WorldFact::DiskReplaced { .. }) => {
                self.shelves.retain(|(of, _), _| *of != process);
                self.overdue.begin_anew(process);
            }
            // Restart the deletion deadlines if the broker was down or paused, or if its clock has changed.
            Fact::World(
                WorldFact::ProcessStarted { .. }
                | WorldFact::ProcessResumed {}
                | WorldFact::ClockSet { .. }
                | WorldFact::ClockJumped { .. },
            ) => self.overdue.begin_anew(process),
            _ => {}
        }
    }

    #[inline(always)]
    fn follow(&mut self, ctx: CheckContext<'_>, _shared: Shared<'_>, change: ObservedChange<'_>) {
        match change {
            ObservedChange::DiskAnswered => self.overdue.begin_anew(ctx.event.process),
            ObservedChange::TopicConfigured { topic } => self.overdue.change_rule(topic),
            ObservedChange::Appended { partition, batch, .. } if partition != TopicPartition::METADATA => {
                self.shelf(ctx, partition).write(batch, ctx.event.at);
            }
            ObservedChange::Truncated { partition, to } => self.shelf(ctx, partition).cut(to),
            ObservedChange::StartAdvanced { partition, is_anew: true, .. } => self.shelf(ctx, partition).restart(),
            ObservedChange::StartAdvanced { partition, start, .. } => self.shelf(ctx, partition).begin_at(start),
            ObservedChange::Recovered { recovery, .. } => self.shelf(ctx, recovery.partition).recover(recovery, ctx.event.at),
            ObservedChange::LogDeleted { partition } => self.forget(ctx.event.process, partition),
            _ => {}
        }
    }

    fn count(&self, counts: &mut Counts) {
        (counts.segments_deleted_early, counts.segments_deleted_late) = (self.early, self.late);
    }

    fn finish(self, end: &RunEnd<'_>) -> CheckResult {
        let mut result = self.finding.result(&Self::CLAIM, ClaimPromise::MADE, end);
        if let Some(surprise) = self.surprise {
            result.detail = format!("{}; {surprise}", result.detail);
        }
        result
    }
}

/// The age of a deleted segment relative to `retention.ms`, measured in simulated time rather than by the broker's clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Timing {
    /// The segment was younger than `retention.ms`.
    Early,
    /// The segment exceeded `retention.ms` by at most the time allowed for retention checks.
    InTime,
    /// The segment exceeded `retention.ms` by more than the time allowed for retention checks.
    Late,
}

/// A deleted segment, together with the state of its log at the time of deletion.
struct DeletedSegment<'a> {
    facts: &'a RetentionFacts,
    segment: Option<ShelfSegment>,
    size: u64,
    first: Option<Offset>,
    wall: Timestamp,
    start: Offset,
    high_watermark: Offset,
}

impl DeletedSegment<'_> {
    /// If no retention configuration could allow this segment to be deleted, returns the reason.
    fn out_of_order(&self) -> Option<(ViolationKind, String)> {
        if let Some(first) = self.first.filter(|first| *first < self.facts.base) {
            return Some((
                ViolationKind("deleted-out-of-order"),
                format!("was deleted before the older records that start at offset {first}"),
            ));
        }
        (self.facts.end > self.high_watermark).then(|| {
            (
                ViolationKind("deleted-above-high-watermark"),
                format!("was deleted, although it extends past the high watermark ({})", self.high_watermark),
            )
        })
    }

    /// Describes why `config` does not allow the deletion, or returns `None` if the deletion is allowed.
    fn refusal(&self, config: &TopicConfig) -> Option<(ViolationKind, String)> {
        let is_deleting = config.cleanup_policy.delete;
        match self.facts.why {
            // DeleteRecords (KIP-107) moved the log start offset, and segments below that offset are deleted under any
            // `cleanup.policy`.
            RetentionReason::BelowLogStart => (self.facts.end > self.start).then(|| {
                (
                    ViolationKind("deleted-above-log-start"),
                    format!("was deleted for being below the log start offset, but it extends past that offset ({})", self.start),
                )
            }),
            RetentionReason::Time | RetentionReason::Size if !is_deleting => Some((
                ViolationKind("deleted-against-policy"),
                "was deleted, although cleanup.policy does not include delete".to_owned(),
            )),
            RetentionReason::Time => {
                let youngest = self.youngest();
                let is_due = is_older(youngest, config, Timestamp(self.wall.0.saturating_add(1)));
                let (age, kept) = (self.wall.0.saturating_sub(youngest.0), config.retention_ms);
                (!is_due).then(|| {
                    (
                        ViolationKind("deleted-before-retention-ms"),
                        format!("was deleted when it was {age} ms old by the broker's clock, but retention.ms is {kept}"),
                    )
                })
            }
            RetentionReason::Size => {
                let gone = self.segment.map_or(self.facts.size, |segment| segment.size);
                let size = if self.segment.is_some() { self.size } else { self.facts.log_size };
                (!is_too_large(gone, size, config)).then(|| {
                    (
                        ViolationKind("deleted-within-retention-bytes"),
                        format!(
                            "was deleted when it held {gone} of the log's {size} bytes, but retention.bytes is {:?}",
                            config.retention_bytes.0
                        ),
                    )
                })
            }
        }
    }

    /// Compares the segment's age in simulated time with the configured retention. Returns `None` for a compacted segment, because
    /// its records may differ widely in age.
    fn timing(&self, ctx: CheckContext<'_>, kept: Duration, patience: Duration) -> Option<Timing> {
        let age = ctx.event.at.since(self.segment.filter(|segment| !segment.is_sparse)?.written);
        let timing = if age < kept { Timing::Early } else { Timing::InTime };
        Some(if age.0.saturating_sub(kept.0) > patience.0 { Timing::Late } else { timing })
    }

    /// Returns the segment's largest timestamp. Falls back to the value that the broker reported if no record has a timestamp or if
    /// compaction may have removed the newest record.
    fn youngest(&self) -> Timestamp {
        let known = self.segment.filter(|segment| !segment.is_sparse).and_then(|segment| segment.largest);
        known.unwrap_or(self.facts.largest_timestamp)
    }
}

fn is_older(youngest: Timestamp, config: &TopicConfig, wall: Timestamp) -> bool {
    let kept = i64::try_from(config.retention_ms.as_millis()).unwrap_or(i64::MAX);
    // `retention.ms=-1` keeps records forever.
    config.retention_ms != Duration::MAX && wall.0.saturating_sub(youngest.0) > kept
}

fn is_too_large(segment: u64, log: u64, config: &TopicConfig) -> bool {
    // A segment is deleted only if the rest of the log still holds `retention.bytes`, as in
    // `UnifiedLog.deleteRetentionSizeBreachedSegments`.
    config.retention_bytes.0.is_some_and(|limit| log.saturating_sub(segment) >= limit)
}

/// Returns whether the oldest segment must be deleted.
fn is_due(config: &TopicConfig, segment: &ShelfSegment, size: u64, wall: Timestamp) -> bool {
    let is_old = segment.largest.is_some_and(|largest| is_older(largest, config, wall));
    config.cleanup_policy.delete && !config.cleanup_policy.compact && (is_old || is_too_large(segment.size, size, config))
}

/// Describes a segment that was deleted before `retention.ms` had passed in true simulated time.
fn too_young(ctx: CheckContext<'_>, kept: Duration, found: &DeletedSegment<'_>) -> Option<String> {
    let age = ctx.event.at.since(found.segment?.written);
    let kept = Some(kept).filter(|kept| age < *kept)?;
    let what = ctx.names.place(found.facts.partition, found.facts.base);
    Some(format!("the segment at {what} was deleted when its true age was only {age}, but retention.ms is {kept}"))
}

/// Describes a segment that has existed for more than twice `retention.ms` in true simulated time.
fn too_old(
    ctx: CheckContext<'_>,
    keeping: &Keeping,
    partition: TopicPartition,
    segment: &ShelfSegment,
    applied: Offset,
) -> Option<String> {
    let rules = keeping.rules.of(partition.topic, applied).filter(|config| config.cleanup_policy.delete);
    let kept = rules.map(|config| config.retention_ms).max()?;
    let age = ctx.event.at.since(segment.written);
    (age.0 > kept.0.saturating_mul(2)).then(|| {
        let what = ctx.names.place(partition, segment.base);
        format!("the segment at {what} still exists although its true age is {age} and retention.ms is {kept}")
    })
}
