//! `ack-on-min-isr`: an acks=all answer means at least min.insync.replicas copies.
//!
//! Promises: when a leader answers an acks=all request, at least `min.insync.replicas` replicas are in its ISR and have the record
//! (all replicas, if the partition has fewer, or had when its leader last got its metadata); and no producer gets an
//! acknowledgement without that answer. Two kinds of members count although they do not have the record: one whose disk has lost it
//! since, as the leader may not know yet; and one that had it committed and whose log starts behind it by now, as a paused leader
//! answers late.
//!
//! Violated: at a `ProduceCommitted` with fewer copies, or a `SendAcknowledged` of acks=all without such an answer.
//!
//! Not promised: no producer has acks=all. Not exercised: no acks=all request was answered.

use tribunal_model::sorted::SortedMap;

use crate::check::finding::{CheckContext, ClaimPromise, Finding};
use crate::check::list::{Check, RunEnd, Shared};
use crate::check::shared::ledger::PartitionLedger;
use crate::check::shared::log_copy::LogCopy;
use crate::check::{CheckResult, Claim, Place};
use tribunal_model::event::{Acks, ClientFact, Fact, ReplicaFact};
use tribunal_model::ids::{BrokerSet, Offset, ProcessId, TopicPartition};

/// A leader's answer to an acks=all request.
#[derive(Clone, Copy, Debug)]
struct ProduceAnswer {
    /// The last record it answers for.
    last: Offset,
    /// The leader's ISR.
    isr: BrokerSet,
    /// The topic's `min.insync.replicas`.
    min_insync: u32,
}

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct AckOnMinIsr {
    answered: SortedMap<TopicPartition, Offset>,
    finding: Finding,
}

impl AckOnMinIsr {
    fn judge(&mut self, ctx: CheckContext<'_>, ledger: &PartitionLedger, answer: ProduceAnswer) {
        let end = self.answered.entry(ledger.partition).or_default();
        *end = answer.last.next().max(*end);
        // Of a deleted topic the followers may have deleted their logs before its leader knows.
        if self.finding.is_violated() || ledger.is_deleted {
            return;
        }
        self.finding.judge();
        // A partition with fewer replicas than `min.insync.replicas` needs all of them, as in `Partition.effectiveMinIsr`.
        let wanted = usize::try_from(answer.min_insync).unwrap_or(usize::MAX).min(ledger.least_replicas);
        let Some(leader) = ledger.copy(ctx.event.process) else { return };
        let record = ledger.entry(leader, answer.last);
        let holds = |copy: &LogCopy| ledger.entry(copy, answer.last) == record;
        let is_named = |copy: &LogCopy| matches!(copy.process, ProcessId::Broker(broker) if answer.isr.contains(broker));
        // The leader counts what followers have fetched, not what they have now: a copy may have lost the record since, or deleted
        // it by retention.
        let held = |copy: &LogCopy| is_named(copy) && ledger.entry_before_loss(copy, answer.last) == record;
        let is_committed = record.is_some() && ledger.committed(answer.last) == record;
        let outlived = |copy: &LogCopy| is_named(copy) && is_committed && answer.last < copy.start && answer.last < copy.agreed();
        // An idempotent producer sent a batch again whose records compaction has removed by now: the leader still recognises it.
        let was_cleaned = record.is_none() && answer.last < leader.end();
        let had = |copy: &LogCopy| is_named(copy) && answer.last < copy.agreed();
        let counts = |copy: &&LogCopy| {
            if was_cleaned { had(copy) } else { record.is_some() && (holds(copy) || held(copy) || outlived(copy)) }
        };
        let copies = ledger.copies().iter().filter(counts).count();
        if answer.isr.len() < wanted || copies < wanted {
            let detail = format!(
                "{} was answered with {copies} copies and the ISR {}, but min.insync.replicas is {wanted}",
                ctx.names.place(ledger.partition, answer.last),
                answer.isr,
            );
            self.finding.violate(ctx, Some(ledger.place(answer.last)), detail);
        }
    }

    fn acknowledge(&mut self, ctx: CheckContext<'_>, partition: TopicPartition, acks: Acks, offset: Offset) {
        // A leader's answer names the last record of a batch and covers all before it.
        let covered = self.answered.get(&partition).is_some_and(|end| offset < *end);
        if acks == Acks::All && !covered && !self.finding.is_violated() {
            let name = ctx.names.process(ctx.event.process);
            let place = ctx.names.place(partition, offset);
            let detail = format!("{place} was acknowledged to {name} for acks=all, but no leader reported it as committed");
            self.finding.violate(ctx, Some(Place::new(partition, offset)), detail);
        }
    }
}

impl Check for AckOnMinIsr {
    const CLAIM: Claim = Claim {
        name: "ack-on-min-isr",
        sentence: "An acks=all answer means at least min.insync.replicas copies.",
        needs: "acks=all answers",
        unexercised: "no request with acks=all was answered",
        advisory: false,
    };

    fn precedes(fact: &Fact) -> bool {
        matches!(fact, Fact::Replica(ReplicaFact::ProduceCommitted { .. }) | Fact::Client(ClientFact::SendAcknowledged { .. }))
    }

    /// Before the answer counts as a proof that its records are committed.
    fn before(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        match &ctx.event.fact {
            Fact::Replica(ReplicaFact::ProduceCommitted { partition, last, isr, min_insync, .. }) => {
                if let Some(ledger) = shared.ledger.partition(*partition) {
                    self.judge(ctx, ledger, ProduceAnswer { last: *last, isr: *isr, min_insync: *min_insync });
                }
            }
            Fact::Client(ClientFact::SendAcknowledged { partition, acks, offset: Some(offset), .. }) => {
                self.acknowledge(ctx, *partition, *acks, *offset);
            }
            _ => {}
        }
    }

    fn finish(self, end: &RunEnd<'_>) -> CheckResult {
        let promise = ClaimPromise::when(end.promises.acks.contains(&Acks::All), "no producer has acks=all");
        self.finding.result(&Self::CLAIM, promise, end)
    }
}
