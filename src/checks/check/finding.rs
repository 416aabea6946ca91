//! Collects what one check has found.
//!
//! Invariant: every violation is classified separately, at the time when it is reported. An excused
//! violation therefore never replaces another violation.

use super::excuse::{self, Excuse};
use super::list::{RunEnd, Shared};
use super::violation::{Detection, Subject, Violation};
use super::{CheckId, LogPosition, OpenQuestion, ViolationKind};
use crate::check::ExcuseReason;
use tribunal_model::event::keys::one_line;
use tribunal_model::event::{Event, Fact, GroupId, TransactionalId};
use tribunal_model::ids::{Digest, Offset, ProcessId, TopicPartition};
use tribunal_model::sorted::{SortedMap, SortedSet};
use tribunal_trace::Names;

/// The event that a check is evaluating, together with the names of the run's topics and clients.
#[derive(Clone, Copy)]
pub(super) struct CheckContext<'a> {
    pub(super) event: &'a Event,
    pub(super) names: &'a Names,
    state: Shared<'a>,
    pub(super) check: CheckId,
}

impl<'a> CheckContext<'a> {
    #[inline(always)]
    pub(super) fn new(check: CheckId, event: &'a Event, state: Shared<'a>) -> Self {
        Self { event, names: &state.names, state, check }
    }

    /// Returns whether a record is committed, at or above the log start offset, and neither
    /// compacted nor hidden by a transaction.
    pub(super) fn is_readable(self, partition: TopicPartition, offset: Offset) -> bool {
        self.state.ledger.is_readable(partition, offset)
    }

    /// Returns whether the group of the consumer that emitted the event has processed a record.
    pub(super) fn has_processed(
        self,
        partition: TopicPartition,
        offset: Offset,
        digest: Digest,
    ) -> bool {
        self.state.history.reads.has_processed(self.event.process, partition, offset, digest)
    }

    /// Describes a violation by the current event. The subject includes the event's group and, if a
    /// client emitted the event, that client.
    pub(super) fn detection(
        self,
        kind: ViolationKind,
        location: Option<LogPosition>,
        detail: String,
    ) -> Detection {
        let client =
            Some(self.event.process).filter(|process| matches!(process, ProcessId::Client(_)));
        let mut detection = Detection::new(kind, location, detail).for_process(client);
        detection.subject.group = match &self.event.fact {
            Fact::Group(fact) => fact.group().cloned(),
            Fact::Share(fact) => fact.share_partition().map(|(group, _)| group.clone()),
            _ => self
                .state
                .groups
                .consumer(self.event.process)
                .map(|consumer| consumer.group.clone()),
        };
        detection
    }
}

/// A violation's kind and subject without its offsets.
pub(super) type Identity = (
    ViolationKind,
    Option<TopicPartition>,
    Option<GroupId>,
    Option<TransactionalId>,
    Option<ProcessId>,
);

pub(super) fn identity(kind: ViolationKind, subject: &Subject) -> Identity {
    (
        kind,
        subject.partition,
        subject.group.clone(),
        subject.transactional_id.clone(),
        subject.process,
    )
}

#[derive(Clone, Debug, Default)]
pub(super) struct Finding {
    /// The violations in the order of their detection, each with the process that emitted the
    /// violating event.
    violations: Vec<(Violation, Option<ProcessId>)>,
    /// The index of the latest violation for each identity and excuse.
    latest: SortedMap<(Identity, Option<Excuse>), usize>,
    /// The partitions of the violations that have no excuse.
    failed: SortedSet<Option<TopicPartition>>,
    pub(super) risk: Option<(LogPosition, String)>,
    pub(super) open_questions: Vec<OpenQuestion>,
    /// A clause that is appended to the detail of the result.
    pub(super) remark: Option<String>,
    pub(super) cases: u64,
    /// The number of additional cases that involved a resent request.
    pub(super) retried_cases: u64,
}

impl Finding {
    /// Counts one case that the check has evaluated.
    pub(super) fn count_case(&mut self) {
        self.cases += 1;
    }

    /// Adds `count` to the number of cases that the check has evaluated.
    pub(super) fn count_cases(&mut self, count: u64) {
        self.cases += count;
    }

    /// Returns whether the check has failed for any subject.
    pub(super) fn has_failed(&self) -> bool {
        !self.failed.is_empty()
    }

    /// Returns whether the check has failed for this partition. A check whose violations persist
    /// can then skip the partition.
    pub(super) fn has_failed_in(&self, partition: TopicPartition) -> bool {
        self.has_failed() && self.failed.contains(&Some(partition))
    }

    /// Reports a violation by the current event.
    #[cold]
    pub(super) fn violate(
        &mut self,
        ctx: CheckContext<'_>,
        kind: ViolationKind,
        location: Option<LogPosition>,
        detail: String,
    ) {
        self.report(ctx, ctx.detection(kind, location, detail));
    }

    #[cold]
    pub(super) fn report(&mut self, ctx: CheckContext<'_>, detection: Detection) {
        self.add(ctx.check, Some(ctx.event), ctx.state, detection);
    }

    /// Reports a violation that can be detected only at the end of the run.
    pub(super) fn report_at_end(&mut self, end: &RunEnd<'_>, detection: Detection) {
        self.add(end.check, None, end.state, detection);
    }

    fn add(
        &mut self,
        check: CheckId,
        event: Option<&Event>,
        state: Shared<'_>,
        detection: Detection,
    ) {
        let excuse = excuse::classify(check, &detection, event, state);
        let Detection { kind, subject, step, earlier_step, detail, .. } = detection;
        let (step, at) =
            (step.or(event.map(|event| event.step)), event.map_or(state.now, |event| event.at));
        // The detail may quote group IDs and transactional IDs, which can contain any character.
        let detail = one_line(detail).into_owned();
        self.insert(
            Violation {
                check: check.name(),
                kind,
                subject,
                step,
                at,
                earlier_step,
                detail,
                excuse,
            },
            event.map(|event| event.process),
        );
    }

    fn insert(&mut self, violation: Violation, source: Option<ProcessId>) {
        let key = (identity(violation.kind, &violation.subject), violation.excuse.clone());
        if let Some((latest, _)) =
            self.latest.get(&key).and_then(|index| self.violations.get_mut(*index))
        {
            match (&mut latest.subject.offsets, &violation.subject.offsets) {
                (None, None) => return,
                (Some(known), Some(new)) if (known.start..=known.end).contains(&new.start) => {
                    known.end = known.end.max(new.end);
                    return;
                }
                _ => {}
            }
        }
        if violation.excuse.is_none() {
            self.failed.insert(violation.subject.partition);
        }
        self.latest.insert(key, self.violations.len());
        self.violations.push((violation, source));
    }

    /// Retracts the violations in `partition` that have the same process and time as `event`.
    /// Retraction is needed if an event, such as a disk fault, appears in the trace only after its
    /// effects.
    pub(super) fn retract(&mut self, event: &Event, partition: TopicPartition) {
        if self.violations.last().is_none_or(|(last, _)| last.at != event.at) {
            return;
        }
        self.latest.clear();
        self.failed.clear();
        for (violation, source) in std::mem::take(&mut self.violations) {
            if (source, violation.at, violation.subject.partition)
                != (Some(event.process), event.at, Some(partition))
            {
                self.insert(violation, source);
            }
        }
    }

    /// Marks the property as at risk, meaning that it holds at the end of the run but one more
    /// failure would violate it.
    pub(super) fn warn(&mut self, location: LogPosition, detail: String) {
        self.risk.get_or_insert((location, detail));
    }

    /// Withdraws the excuses with one reason, so that their violations fail the check.
    pub(super) fn withdraw(&mut self, reason: ExcuseReason) {
        for (violation, _) in &mut self.violations {
            if violation.excuse.take_if(|excuse| excuse.reason == reason).is_some() {
                self.failed.insert(violation.subject.partition);
            }
        }
    }

    pub(super) fn violations(&self) -> impl Iterator<Item = &Violation> {
        self.violations.iter().map(|(violation, _)| violation)
    }
}
