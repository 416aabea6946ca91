//! `read-committed`: a consumer with `isolation.level=read_committed` reads no record of an open or aborted transaction.
//!
//! Violated: at the `PollReturned` with such a record, also if its log says that it was committed and its application had aborted it.
//!
//! Not exercised: no such consumer read a record of a transaction.

use super::super::finding::{CheckContext, ClaimPromise, Finding};
use super::super::list::{Check, RunEnd, Shared};
use super::super::{CheckResult, Claim};
use super::applications::{ApplicationTransactions, KnownOutcome};
use super::log::Fate;
use crate::check::shared::ledger::PartitionLedger;
use tribunal_model::event::{ClientFact, Fact, PollFacts};

#[derive(Clone, Debug, Default)]
pub(in super::super) struct ReadCommitted {
    finding: Finding,
}

impl ReadCommitted {
    /// A consumer that reads only what is committed has polled.
    fn judge(&mut self, ctx: CheckContext<'_>, ledger: &PartitionLedger, applications: &ApplicationTransactions, poll: &PollFacts) {
        for record in &poll.records {
            let Some(fate) = ledger.transactions.fate(record.offset) else { continue };
            self.finding.judge();
            let sent_in = applications.of(ledger.partition, record.digest).and_then(|index| applications.get(index));
            let wrong = match fate {
                Fate::Open => "whose transaction is open",
                Fate::Aborted => "whose transaction was aborted",
                Fate::Committed if sent_in.is_some_and(|transaction| transaction.outcome == KnownOutcome::Aborted) => {
                    "which its application had aborted"
                }
                Fate::Committed => continue,
            };
            let place = ctx.names.place(ledger.partition, record.offset);
            let detail = format!("{} reads {place}, {wrong}", ctx.names.process(ctx.event.process));
            self.finding.violate(ctx, Some(ledger.place(record.offset)), detail);
        }
    }
}

impl Check for ReadCommitted {
    const CLAIM: Claim = Claim {
        name: "read-committed",
        sentence: "A reader with read_committed reads no record of an open or aborted transaction.",
        needs: "records of transactions, read with read_committed",
        unexercised: "no consumer with read_committed read a record of a transaction",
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
