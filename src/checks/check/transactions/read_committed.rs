//! `read-committed`: a consumer with `isolation.level=read_committed` never reads a record from an
//! open or aborted transaction.
//!
//! The check fails at a `PollReturned` event that contains such a record. A record also counts as
//! aborted if the application aborted the transaction but the log marks it as committed. The same
//! rule applies to the `RecordsAcquired` events of a share group with
//! `share.isolation.level=read_committed`.
//!
//! The check is not exercised if no `read_committed` consumer read a transactional record.

use super::super::finding::{CheckContext, Finding};
use super::super::list::{Check, RunEnd, Shared};
use super::super::{CheckText, LogPosition, ViolationKind};
use super::applications::{ApplicationTransactions, KnownOutcome};
use crate::check::share::settings_of;
use crate::check::shared::ledger::PartitionLedger;
use tribunal_model::event::{ClientFact, Fact, PollFacts, ShareFact};
use tribunal_model::ids::{Digest, Offset};
use tribunal_model::protocol::AcquiredRecords;
use tribunal_trace::history::TransactionStatus;

const OPEN: ViolationKind = ViolationKind("open-transaction");

#[derive(Clone, Debug, Default)]
pub(in super::super) struct ReadCommitted {
    finding: Finding,
}

impl ReadCommitted {
    /// Checks the records that a leader delivered to a `read_committed` share group.
    fn evaluate_acquired(
        &mut self,
        ctx: CheckContext<'_>,
        ledger: &PartitionLedger,
        group: &str,
        records: &[AcquiredRecords],
    ) {
        // A leader locks a whole range of offsets, including those whose records compaction has
        // removed from its log.
        let is_delivered = |offset: &Offset| {
            ledger.replica(ctx.event.process).is_none_or(|leader| !leader.gaps.contains(*offset))
        };
        for offset in records
            .iter()
            .flat_map(|range| range.first.0..=range.last.0)
            .map(Offset)
            .filter(is_delivered)
        {
            let Some(status) = ledger.transactions.status(offset) else { continue };
            self.finding.count_case();
            if let Some((kind, problem)) = violation_of(status) {
                let detail = format!(
                    "share group {group} received {}, {problem}",
                    ctx.names.location(ledger.partition, offset)
                );
                self.finding.violate(ctx, kind, Some(ledger.position(offset)), detail);
            }
        }
    }

    /// Checks a poll by a `read_committed` consumer.
    fn evaluate(
        &mut self,
        ctx: CheckContext<'_>,
        ledger: &PartitionLedger,
        applications: &ApplicationTransactions,
        poll: &PollFacts,
    ) {
        for record in &poll.records {
            self.finding.count_cases(ledger.transactions.status(record.offset).is_some().into());
            let found = uncommitted(ledger, applications, record.offset, record.digest);
            let Some((kind, problem)) = found else { continue };
            let location = ctx.names.location(ledger.partition, record.offset);
            let detail =
                format!("{} read {location}, {problem}", ctx.names.process(ctx.event.process));
            self.finding.violate(ctx, kind, Some(ledger.position(record.offset)), detail);
        }
    }
}

/// Returns whether a record's transaction was aborted, according to its log or its application.
pub(in crate::check) fn is_aborted(
    state: Shared<'_>,
    position: LogPosition,
    digest: Digest,
) -> bool {
    let ledger = state.ledger.partition(position.partition);
    ledger
        .and_then(|ledger| uncommitted(ledger, &state.applications, position.offset, digest))
        .is_some_and(|(kind, _)| kind != OPEN)
}

/// Like [`violation_of`], but also considers the result that the record's application received.
fn uncommitted(
    ledger: &PartitionLedger,
    applications: &ApplicationTransactions,
    offset: Offset,
    digest: Digest,
) -> Option<(ViolationKind, &'static str)> {
    violation_of(ledger.transactions.status(offset)?).or_else(|| {
        let index = applications.find_by_record(ledger.partition, offset, digest)?;
        (applications.get(index)?.outcome == KnownOutcome::Aborted).then_some((
            ViolationKind("aborted-by-application"),
            "whose transaction the application had aborted",
        ))
    })
}

/// Returns the kind and the description of the violation if a `read_committed` consumer must not
/// read a record in this state.
fn violation_of(status: TransactionStatus) -> Option<(ViolationKind, &'static str)> {
    match status {
        TransactionStatus::Open => Some((OPEN, "whose transaction was still open")),
        TransactionStatus::Aborted => {
            Some((ViolationKind("aborted-transaction"), "whose transaction was aborted"))
        }
        TransactionStatus::Committed => None,
    }
}

impl Check for ReadCommitted {
    const INFO: CheckText = CheckText {
        sentence: "A read_committed consumer never reads a record from an open or aborted \
                   transaction.",
        needs: "transactional records read with read_committed",
        unexercised: "no read_committed consumer read a transactional record",
        advisory: false,
    };

    fn observes(fact: &Fact) -> bool {
        matches!(
            fact,
            Fact::Client(ClientFact::PollReturned { .. })
                | Fact::Share(ShareFact::RecordsAcquired { .. })
        )
    }

    fn observe(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        if let Fact::Share(ShareFact::RecordsAcquired {
            group,
            partition,
            records,
            is_read_committed,
            ..
        }) = &ctx.event.fact
            && (*is_read_committed
                || settings_of(shared, group, ctx.event.process).get("share.isolation.level")
                    == Some("read_committed"))
            && let Some(ledger) = shared.ledger.partition(*partition)
        {
            self.evaluate_acquired(ctx, ledger, group, records);
        }
        let Fact::Client(ClientFact::PollReturned { poll }) = &ctx.event.fact else { return };
        let ledger = shared.ledger.partition(poll.partition);
        if let Some(ledger) =
            ledger.filter(|_| shared.guarantees.read_committed.contains(&ctx.event.process))
        {
            self.evaluate(ctx, ledger, &shared.applications, poll);
        }
    }

    fn finish(self, _end: &RunEnd<'_>) -> Finding {
        self.finding
    }
}
