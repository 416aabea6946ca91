//! `read-committed`: a consumer with `isolation.level=read_committed` never reads a record from an open or aborted transaction.
//!
//! The check fails at a `PollReturned` event that contains such a record. A record also counts as aborted if the application
//! aborted the transaction but the log marks it as committed.
//!
//! The check is not exercised if no `read_committed` consumer read a transactional record.

use super::super::finding::{CheckContext, ClaimPromise, Finding};
use super::super::list::{Check, RunEnd, Shared};
use super::super::{CheckResult, Claim, ViolationKind};
use super::applications::{ApplicationTransactions, KnownOutcome};
use super::log::TransactionEnd;
use crate::check::shared::ledger::PartitionLedger;
use tribunal_model::event::{ClientFact, Fact, PollFacts};

#[derive(Clone, Debug, Default)]
pub(in super::super) struct ReadCommitted {
    finding: Finding,
}

impl ReadCommitted {
    /// Checks a poll by a `read_committed` consumer.
    fn judge(&mut self, ctx: CheckContext<'_>, ledger: &PartitionLedger, applications: &ApplicationTransactions, poll: &PollFacts) {
        for record in &poll.records {
            let Some(fate) = ledger.transactions.fate(record.offset) else { continue };
            self.finding.judge();
            let sent_in = applications.of(ledger.partition, record.digest).and_then(|index| applications.get(index));
            let (kind, wrong) = match fate {
                TransactionEnd::Open => (ViolationKind("open-transaction"), "whose transaction was still open"),
                TransactionEnd::Aborted => (ViolationKind("aborted-transaction"), "whose transaction was aborted"),
                TransactionEnd::Committed if sent_in.is_some_and(|transaction| transaction.outcome == KnownOutcome::Aborted) => {
                    (ViolationKind("aborted-by-application"), "whose transaction the application had aborted")
                }
                TransactionEnd::Committed => continue,
            };
            let place = ctx.names.place(ledger.partition, record.offset);
            let detail = format!("{} read {place}, {wrong}", ctx.names.process(ctx.event.process));
            self.finding.violate(ctx, kind, Some(ledger.place(record.offset)), detail);
        }
    }
}

impl Check for ReadCommitted {
    const CLAIM: Claim = Claim {
        name: "read-committed",
        sentence: "A read_committed consumer never reads a record from an open or aborted transaction.",
        needs: "transactional records read with read_committed",
        unexercised: "no read_committed consumer read a transactional record",
        advisory: false,
    };

    fn observes(fact: &Fact) -> bool {
        matches!(fact, Fact::Client(ClientFact::PollReturned { .. }))
    }

    fn observe(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        let Fact::Client(ClientFact::PollReturned { poll }) = &ctx.event.fact else { return };
        let ledger = shared.ledger.partition(poll.partition);
        if let Some(ledger) = ledger.filter(|_| shared.promises.read_committed.contains(&ctx.event.process)) {
            self.judge(ctx, ledger, &shared.applications, poll);
        }
    }

    fn finish(self, end: &RunEnd<'_>) -> CheckResult {
        self.finding.result(&Self::CLAIM, ClaimPromise::MADE, end)
    }
}
