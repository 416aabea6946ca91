//! `retention-contract`: a broker deletes a segment only when retention allows it, and then does so
//! promptly.
//!
//! Each replica applies retention using its own wall clock and the record timestamps. The oldest
//! segment becomes eligible for deletion, as a whole, in any of these cases:
//!
//! * The segment's newest record is older than `retention.ms`.
//! * The log would still hold at least `retention.bytes` without the segment.
//! * The log start offset has passed the segment.
//!
//! Size-based and time-based retention apply only if `cleanup.policy` includes `delete`. A broker
//! must never delete records at or above the high watermark. A live broker with a running clock
//! must delete an eligible segment within two retention checks. The deadline is not checked for
//! logs that are also compacted, because the log cleaner deletes their segments.
//!
//! The check fails at a `SegmentDeleted` event that the broker's configuration does not allow, or
//! at the first event after an eligible segment has missed the deadline. If the settings of the
//! brokers are known, `cleanup-contract` enforces a tighter deadline for all logs.
//!
//! Segments that are deleted too early or too late in true simulated time are reported but are not
//! violations. In Kafka, a fast clock causes recent records to be deleted, and a future timestamp
//! causes old records to be kept.
//!
//! Even when retention uses file modification times (`retention-by-record-time = off`), the check
//! uses record timestamps. Compaction may have removed a segment's newest record, so the check uses
//! the age that the broker reports for compacted segments.
//!
//! The check is not exercised if no segment was deleted or became eligible for deletion.

use tribunal_model::sorted::SortedMap;

use super::super::change::ObservedChange;
use super::super::finding::{CheckContext, Finding};
use super::super::list::{Check, RunEnd, Shared};
use super::super::{CheckText, LogPosition, ViolationKind};
use super::RetentionState;
use super::overdue::OverdueSegments;
use super::segments::{SegmentStats, Segments};
use tribunal_model::config::TopicConfig;
use tribunal_model::event::{Fact, LogFact, RetentionFacts, RetentionReason, WorldFact};
use tribunal_model::expect::Counts;
use tribunal_model::ids::{Offset, ProcessId, TopicPartition};
use tribunal_model::plan::Guarantees;
use tribunal_model::time::{Duration, Timestamp};

#[derive(Clone, Debug, Default)]
pub(in super::super) struct RetentionContract {
    logs: SortedMap<(ProcessId, TopicPartition), Segments>,
    overdue: OverdueSegments,
    finding: Finding,
    timing_warning: Option<String>,
    /// The number of segments that time-based retention deleted too early (`early_deletions`) or
    /// too late (`late_deletions`) in true simulated time.
    early_deletions: u64,
    late_deletions: u64,
}

impl RetentionContract {
    /// Checks a `SegmentDeleted` event. For time-based retention, returns whether the deletion was
    /// early, on time or late in true simulated time.
    fn evaluate(
        &mut self,
        ctx: CheckContext<'_>,
        shared: Shared<'_>,
        facts: &RetentionFacts,
    ) -> Option<Timing> {
        let retention_state = &shared.retention_state;
        let key = (ctx.event.process, facts.partition);
        let segments = self.logs.entry(key).or_default();
        // Read the sizes before removing the segment, because eligibility depends on the size of
        // the whole log.
        let (segment, size, first) =
            (segments.segment(facts.base, facts.end), segments.size(), segments.first());
        segments.delete(facts.end);
        self.overdue.forget(ctx.event.process, facts.partition);
        let mut configs = retention_state
            .configs
            .possible_versions(
                ctx.event.process,
                facts.partition.topic,
                shared.liveness.applied(ctx.event.process),
            )
            .peekable();
        configs.peek()?;
        self.finding.count_case();
        let wall = retention_state.clocks.wall_time(ctx.event.process, ctx.event.at);
        let replica = shared
            .ledger
            .partition(facts.partition)
            .and_then(|ledger| ledger.replica(ctx.event.process));
        let (start, high_watermark) = replica.map_or((Offset::ZERO, Offset::ZERO), |replica| {
            (replica.start, replica.high_watermark)
        });
        let found = DeletedSegment { facts, segment, size, first, wall, start, high_watermark };
        let retention = configs.peek().map(|config| config.retention_ms);
        let description = found.out_of_order().or_else(|| {
            // The broker may be using any of these configuration versions, so the deletion is valid
            // if at least one version allows it.
            let violations: Option<Vec<_>> =
                configs.map(|config| found.config_violation(config)).collect();
            violations.and_then(|mut violations| violations.pop())
        });
        if let Some((kind, description)) = description {
            self.violate(
                ctx,
                kind,
                ctx.event.process,
                LogPosition::new(facts.partition, facts.base),
                &description,
            );
            return None;
        }
        let retention = retention.filter(|_| facts.why == RetentionReason::Time)?;
        self.timing_warning =
            self.timing_warning.take().or_else(|| describe_early_deletion(ctx, retention, &found));
        found.timing(ctx, retention, self.overdue.grace_period)
    }

    /// Checks each log on the running brokers for an oldest segment that is overdue for deletion.
    fn scan(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        let retention_state = &shared.retention_state;
        // A broker that has not received its replica assignment has no high watermark and deletes
        // nothing.
        let replica_of = |process: ProcessId, partition: TopicPartition| {
            let replica = shared
                .ledger
                .partition(partition)?
                .replica(process)
                .filter(|replica| !replica.is_offline && replica.has_role)?;
            shared
                .liveness
                .is_responsive(process)
                .then(|| (replica.high_watermark, shared.liveness.applied(process)))
        };
        self.overdue.schedule_scan(ctx.event.at);
        let mut violation = None;
        for ((process, partition), segments) in &self.logs {
            let Some((high_watermark, applied)) = replica_of(*process, *partition) else {
                continue;
            };
            let Some(segment) = segments.oldest().filter(|segment| segment.end <= high_watermark)
            else {
                // A previously eligible segment may have grown past the high watermark.
                self.overdue.forget(*process, *partition);
                continue;
            };
            let wall = retention_state.clocks.wall_time(*process, ctx.event.at);
            let mut configs = retention_state
                .configs
                .possible_versions(*process, partition.topic, applied)
                .peekable();
            let is_evaluated = configs.peek().is_some();
            if !is_evaluated
                || !configs.all(|config| is_due(config, &segment, segments.size(), wall))
            {
                self.overdue.forget(*process, *partition);
                self.timing_warning = self.timing_warning.take().or_else(|| {
                    describe_late_deletion(ctx, retention_state, *partition, &segment, applied)
                });
                continue;
            }
            self.finding.count_case();
            // Retention checks are scheduled by the broker's clock, which may run slow.
            let grace_period =
                retention_state.clocks.simulated_micros(*process, self.overdue.grace_period.0);
            let since = self.overdue.due_since(*process, *partition, segment.base, ctx.event.at);
            if ctx.event.at.since(since).0 > grace_period {
                violation = violation.or(Some((*process, *partition, segment, since)));
            }
        }
        if let Some((process, partition, segment, since)) = violation {
            let description = format!(
                "still exists, although it has been eligible for deletion since {since} or earlier"
            );
            self.violate(
                ctx,
                ViolationKind("deletion-overdue"),
                process,
                LogPosition::new(partition, segment.base),
                &description,
            );
        }
    }

    fn forget(&mut self, process: ProcessId, partition: TopicPartition) {
        self.logs.remove(&(process, partition));
        self.overdue.forget(process, partition);
    }

    fn segments(&mut self, ctx: CheckContext<'_>, partition: TopicPartition) -> &mut Segments {
        self.logs.entry((ctx.event.process, partition)).or_default()
    }

    fn violate(
        &mut self,
        ctx: CheckContext<'_>,
        kind: ViolationKind,
        process: ProcessId,
        segment: LogPosition,
        description: &str,
    ) {
        let (partition, name) =
            (ctx.names.partition(segment.partition), ctx.names.process(process));
        let detail = format!(
            "the segment at offset {} of {partition} on {name} {description}",
            segment.offset
        );
        self.finding.violate(ctx, kind, Some(segment), detail);
    }
}

impl Check for RetentionContract {
    const INFO: CheckText = CheckText {
        sentence: "A broker deletes a segment only after it exceeds the retention limit (by the \
                   broker's clock), and does so within two retention checks.",
        needs: "segments deleted or eligible for deletion",
        unexercised: "no segment was deleted or became eligible for deletion",
        advisory: false,
    };

    fn new(guarantees: &Guarantees) -> Self {
        Self { overdue: OverdueSegments::new(guarantees.retention_patience), ..Self::default() }
    }

    /// Returns true for all events, because the next scan can become due at any event.
    fn observes_before(_fact: &Fact) -> bool {
        true
    }

    #[inline(always)]
    fn before(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        if self.overdue.is_scan_due(ctx.event.at) {
            self.scan(ctx, shared);
        }
    }

    fn observes(fact: &Fact) -> bool {
        matches!(fact, Fact::Log(_) | Fact::World(_))
    }

    fn observe(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        let process = ctx.event.process;
        match &ctx.event.fact {
            Fact::Log(LogFact::SegmentRolled { partition, base }) => {
                self.segments(ctx, *partition).roll(*base);
            }
            Fact::Log(LogFact::SegmentDeleted { segment }) => {
                match self.evaluate(ctx, shared, segment) {
                    Some(Timing::Early) => self.early_deletions += 1,
                    Some(Timing::Late) => self.late_deletions += 1,
                    Some(Timing::OnTime) | None => {}
                }
            }
            Fact::Log(LogFact::SegmentCleaned { cleaned }) => {
                self.segments(ctx, cleaned.partition).clean(cleaned);
            }
            // After a log is fenced, the broker does not apply retention to that log until the next
            // restart.
            Fact::Log(LogFact::LogFenced { partition, .. }) => self.forget(process, *partition),
            Fact::World(WorldFact::DiskReplaced { .. }) => {
                self.logs.retain(|(owner, _), _| *owner != process);
                self.overdue.reset_broker(process);
            }
            // Restart the deletion deadlines if the broker was down or paused, or if its clock has
            // changed.
            Fact::World(
                WorldFact::ProcessStarted { .. }
                | WorldFact::ProcessResumed {}
                | WorldFact::ClockSet { .. }
                | WorldFact::ClockJumped { .. },
            ) => self.overdue.reset_broker(process),
            _ => {}
        }
    }

    #[inline(always)]
    fn on_change(
        &mut self,
        ctx: CheckContext<'_>,
        _shared: Shared<'_>,
        change: ObservedChange<'_>,
    ) {
        match change {
            ObservedChange::DiskResumed => self.overdue.reset_broker(ctx.event.process),
            ObservedChange::TopicConfigured { topic } => self.overdue.reset_topic(topic),
            ObservedChange::Appended { partition, batch, .. }
                if partition != TopicPartition::METADATA =>
            {
                self.segments(ctx, partition).write(batch, ctx.event.at);
            }
            ObservedChange::Truncated { partition, to } => {
                self.segments(ctx, partition).truncate(to);
            }
            ObservedChange::StartAdvanced { partition, is_reset: true, .. } => {
                self.segments(ctx, partition).reset();
            }
            ObservedChange::StartAdvanced { partition, start, .. } => {
                self.segments(ctx, partition).advance_start(start);
            }
            ObservedChange::Recovered { recovery, .. } => {
                self.segments(ctx, recovery.partition).recover(recovery, ctx.event.at);
            }
            ObservedChange::LogDeleted { partition } => self.forget(ctx.event.process, partition),
            _ => {}
        }
    }

    fn count(&self, counts: &mut Counts) {
        (counts.segments_deleted_early, counts.segments_deleted_late) =
            (self.early_deletions, self.late_deletions);
    }

    fn finish(mut self, _end: &RunEnd<'_>) -> Finding {
        self.finding.remark = self.timing_warning;
        self.finding
    }
}

/// The age of a deleted segment relative to `retention.ms`, measured in simulated time rather than
/// by the broker's clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Timing {
    /// The segment was younger than `retention.ms`.
    Early,
    /// The segment exceeded `retention.ms` by at most the time allowed for retention checks.
    OnTime,
    /// The segment exceeded `retention.ms` by more than the time allowed for retention checks.
    Late,
}

/// A deleted segment, together with the state of its log at the time of deletion.
struct DeletedSegment<'a> {
    facts: &'a RetentionFacts,
    segment: Option<SegmentStats>,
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
                format!(
                    "was deleted, although it extends past the high watermark ({})",
                    self.high_watermark
                ),
            )
        })
    }

    /// Describes why `config` does not allow the deletion, or returns `None` if the deletion is
    /// allowed.
    fn config_violation(&self, config: &TopicConfig) -> Option<(ViolationKind, String)> {
        let is_deleting = config.cleanup_policy.delete;
        match self.facts.why {
            // DeleteRecords (KIP-107) moved the log start offset, and segments below that offset
            // are deleted under any `cleanup.policy`.
            RetentionReason::BelowLogStart => (self.facts.end > self.start).then(|| {
                (
                    ViolationKind("deleted-above-log-start"),
                    format!(
                        "was deleted for being below the log start offset, but it extends past \
                         that offset ({})",
                        self.start
                    ),
                )
            }),
            RetentionReason::Time | RetentionReason::Size if !is_deleting => Some((
                ViolationKind("deleted-against-policy"),
                "was deleted, although cleanup.policy does not include delete".to_owned(),
            )),
            RetentionReason::Time => {
                let max_timestamp = self.max_timestamp();
                let is_due =
                    is_expired(max_timestamp, config, Timestamp(self.wall.0.saturating_add(1)));
                let (age, retention) =
                    (self.wall.0.saturating_sub(max_timestamp.0), config.retention_ms);
                (!is_due).then(|| {
                    (
                        ViolationKind("deleted-before-retention-ms"),
                        format!(
                            "was deleted when it was {age} ms old by the broker's clock, but \
                             retention.ms is {retention}"
                        ),
                    )
                })
            }
            RetentionReason::Size => {
                let deleted_bytes = self.segment.map_or(self.facts.size, |segment| segment.size);
                let size = if self.segment.is_some() { self.size } else { self.facts.log_size };
                (!is_too_large(deleted_bytes, size, config)).then(|| {
                    (
                        ViolationKind("deleted-within-retention-bytes"),
                        format!(
                            "was deleted when it held {deleted_bytes} of the log's {size} bytes, \
                             but retention.bytes is {:?}",
                            config.retention_bytes.0
                        ),
                    )
                })
            }
        }
    }

    /// Compares the segment's age in simulated time with the configured retention. Returns `None`
    /// for a compacted segment, because its records may differ widely in age.
    fn timing(
        &self,
        ctx: CheckContext<'_>,
        retention: Duration,
        grace_period: Duration,
    ) -> Option<Timing> {
        let age = ctx.event.at.since(self.segment.filter(|segment| !segment.is_sparse)?.written_at);
        let timing = if age < retention { Timing::Early } else { Timing::OnTime };
        Some(if age.0.saturating_sub(retention.0) > grace_period.0 { Timing::Late } else { timing })
    }

    /// Returns the segment's largest timestamp. Falls back to the value that the broker reported if
    /// no record has a timestamp or if compaction may have removed the newest record.
    fn max_timestamp(&self) -> Timestamp {
        let tracked = self
            .segment
            .filter(|segment| !segment.is_sparse)
            .and_then(|segment| segment.max_timestamp);
        tracked.unwrap_or(self.facts.largest_timestamp)
    }
}

fn is_expired(max_timestamp: Timestamp, config: &TopicConfig, wall: Timestamp) -> bool {
    let retention = i64::try_from(config.retention_ms.as_millis()).unwrap_or(i64::MAX);
    // `retention.ms=-1` keeps records forever.
    config.retention_ms != Duration::MAX && wall.0.saturating_sub(max_timestamp.0) > retention
}

fn is_too_large(segment: u64, log: u64, config: &TopicConfig) -> bool {
    // A segment is deleted only if the rest of the log still holds `retention.bytes`, as in
    // `UnifiedLog.deleteRetentionSizeBreachedSegments`.
    config.retention_bytes.0.is_some_and(|limit| log.saturating_sub(segment) >= limit)
}

/// Returns whether the oldest segment must be deleted.
fn is_due(config: &TopicConfig, segment: &SegmentStats, size: u64, wall: Timestamp) -> bool {
    let is_old =
        segment.max_timestamp.is_some_and(|max_timestamp| is_expired(max_timestamp, config, wall));
    config.cleanup_policy.delete
        && !config.cleanup_policy.compact
        && (is_old || is_too_large(segment.size, size, config))
}

/// Describes a segment that was deleted before `retention.ms` had passed in true simulated time.
fn describe_early_deletion(
    ctx: CheckContext<'_>,
    retention: Duration,
    found: &DeletedSegment<'_>,
) -> Option<String> {
    let age = ctx.event.at.since(found.segment?.written_at);
    let retention = Some(retention).filter(|retention| age < *retention)?;
    let location = ctx.names.location(found.facts.partition, found.facts.base);
    Some(format!(
        "the segment at {location} was deleted when its true age was only {age}, but retention.ms \
         is {retention}"
    ))
}

/// Describes a segment that has existed for more than twice `retention.ms` in true simulated time.
fn describe_late_deletion(
    ctx: CheckContext<'_>,
    retention_state: &RetentionState,
    partition: TopicPartition,
    segment: &SegmentStats,
    applied: Offset,
) -> Option<String> {
    let configs = retention_state
        .configs
        .possible_versions(ctx.event.process, partition.topic, applied)
        .filter(|config| config.cleanup_policy.delete);
    let retention = configs.map(|config| config.retention_ms).max()?;
    let age = ctx.event.at.since(segment.written_at);
    (age.0 > retention.0.saturating_mul(2)).then(|| {
        let location = ctx.names.location(partition, segment.base);
        format!(
            "the segment at {location} still exists although its true age is {age} and \
             retention.ms is {retention}"
        )
    })
}
