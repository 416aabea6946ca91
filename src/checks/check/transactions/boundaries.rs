//! `transaction-boundaries`: each transactional append and each marker belongs to its own
//! transaction.
//!
//! The check fails in these cases:
//!
//! * A leader opens a transaction that the coordinator has never extended to this partition in the
//!   producer's epoch.
//! * A leader appends a marker although the coordinator has committed no such outcome for the
//!   producer, its epoch and the partition.
//! * A marker ends records that an application sent in different transactions.
//!
//! A marker that an operator writes to abort a hanging transaction needs no decision. The check is
//! not exercised if no marker was written.

use crate::check::change::ObservedChange;
use crate::check::finding::{CheckContext, Finding};
use crate::check::list::{Check, RunEnd, Shared};
use crate::check::{CheckText, LogPosition, ViolationKind};
use tribunal_model::event::{ApiKey, Fact, LogFact, NetworkFact, TransactionFact};
use tribunal_model::ids::{Offset, ProcessId, ProducerEpoch, ProducerId, Step, TopicPartition};
use tribunal_model::sorted::{SortedMap, SortedSet};

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct TransactionBoundaries {
    /// The states that the coordinators have committed. The last value is the outcome, or `None`
    /// for an ongoing transaction.
    states: SortedSet<(ProducerId, ProducerEpoch, TopicPartition, Option<bool>)>,
    /// The WriteTxnMarkers requests of operators.
    operator_requests: SortedSet<Step>,
    /// The step at which an application learned the outcome of each of its transactions.
    reported: SortedMap<usize, Step>,
    finding: Finding,
}

impl TransactionBoundaries {
    fn evaluate_write(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>, fact: &LogFact) {
        let (partition, offset, producer, epoch, outcome) = match *fact {
            LogFact::TransactionBegan { partition, producer, epoch, first } => {
                (partition, first, producer, epoch, None)
            }
            LogFact::TransactionEnded {
                partition, producer, epoch, marker, is_committed, ..
            } => (partition, marker, producer, epoch, Some(is_committed)),
            _ => return,
        };
        self.finding.count_case();
        // Coordinators identify topics by name.
        let mut names = std::iter::once(partition).chain(shared.deleted_namesakes(partition));
        if names.any(|name| self.states.contains(&(producer, epoch, name, outcome)))
            || self.operator_requests.contains(&ctx.event.trail.origin)
        {
            return;
        }
        let (kind, description) = match outcome {
            None => {
                ("unregistered-append", "opens a transaction that does not include this partition")
            }
            Some(true) => (
                "undecided-marker",
                "is a commit marker, but the coordinator has stored no such decision",
            ),
            Some(false) => (
                "undecided-marker",
                "is an abort marker, but the coordinator has stored no such decision",
            ),
        };
        let detail = format!(
            "{} from producer {producer} in epoch {epoch} {description}",
            ctx.names.location(partition, offset)
        );
        self.finding.violate(
            ctx,
            ViolationKind(kind),
            Some(LogPosition::new(partition, offset)),
            detail,
        );
    }

    /// Verifies that the `records` that one marker has ended belong to one transaction of their
    /// application.
    fn evaluate_records(
        &mut self,
        ctx: CheckContext<'_>,
        shared: Shared<'_>,
        partition: TopicPartition,
        records: &[(usize, Offset)],
    ) {
        let Some(latest) = records.iter().map(|(transaction, _)| *transaction).max() else {
            return;
        };
        for (index, offset) in records.iter().filter(|(transaction, _)| *transaction != latest) {
            let Some((own, other)) =
                shared.applications.get(*index).zip(shared.applications.get(latest))
            else {
                continue;
            };
            let location = ctx.names.location(partition, *offset);
            let detail = format!(
                "{location} belongs to transaction {} of {}, but it ended with transaction {}",
                own.number, own.id, other.number
            );
            let detection = ctx.detection(
                ViolationKind("mixed-transactions"),
                Some(LogPosition::new(partition, *offset)),
                detail,
            );
            self.finding.report(
                ctx,
                detection.in_transaction(&own.id).after(self.reported.get(index).copied()),
            );
        }
    }
}

impl Check for TransactionBoundaries {
    const INFO: CheckText = CheckText {
        sentence: "Each transactional append and each marker belongs to its own transaction.",
        needs: "transactions opened or ended in a log",
        unexercised: "no log contained a transaction",
        advisory: false,
    };

    #[inline(always)]
    fn observes(fact: &Fact) -> bool {
        match fact {
            Fact::Log(fact) => {
                matches!(fact, LogFact::TransactionBegan { .. } | LogFact::TransactionEnded { .. })
            }
            Fact::Network(NetworkFact::MessageSent { message, .. }) => {
                message.api == ApiKey::WriteTxnMarkers
            }
            _ => matches!(fact, Fact::Transaction(_)),
        }
    }

    fn observe(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        match &ctx.event.fact {
            Fact::Log(fact) => self.evaluate_write(ctx, shared, fact),
            Fact::Network(_) if matches!(ctx.event.process, ProcessId::Client(_)) => {
                _ = self.operator_requests.insert(ctx.event.step);
            }
            Fact::Transaction(
                TransactionFact::TransactionChanged { now, .. }
                | TransactionFact::TransactionLoaded { now, .. },
            ) => {
                for partition in &now.partitions {
                    self.states.insert((
                        now.producer.id,
                        now.producer.epoch,
                        *partition,
                        now.state.is_commit(),
                    ));
                }
            }
            _ => {}
        }
    }

    #[inline(always)]
    fn on_change(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>, change: ObservedChange<'_>) {
        match change {
            ObservedChange::TransactionEnded { partition, records, .. } => {
                self.evaluate_records(ctx, shared, partition, records);
            }
            ObservedChange::TransactionOutcomeReported { transaction } => {
                self.reported.insert(transaction, ctx.event.step);
            }
            _ => {}
        }
    }

    fn finish(self, _end: &RunEnd<'_>) -> Finding {
        self.finding
    }
}
