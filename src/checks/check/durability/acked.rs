//! Looks for the acknowledged records of the history in the replicas' logs, for both
//! `acks-all-durable` and `any-ack-durable`, and for the guarantees that require durability.
//!
//! These checks are stricter than the index. They compare the content of each replica's log, and
//! they report a loss as soon as no clean election can prevent it, even if the record reappears.

use tribunal_model::sorted::SortedSet;

use crate::check::ViolationKind;
use crate::check::change::ObservedChange;
use crate::check::finding::{CheckContext, Finding};
use crate::check::list::{RunEnd, Shared};
use crate::check::shared::ledger::PartitionLedger;
use crate::check::shared::replica_log::ReplicaLog;
use crate::check::violation::{Detection, Particulars};
use tribunal_model::event::{Acks, counted};
use tribunal_model::ids::{BrokerId, LeaderEpoch, ProcessId, Step};
use tribunal_trace::Names;
use tribunal_trace::history::{AcknowledgedRecord, Acknowledgment};

/// The state of one check. Records with `acks=1` are covered only if `ANY_ACK` is true.
#[derive(Clone, Debug, Default)]
pub(in crate::check) struct AckedRecords<const ANY_ACK: bool> {
    /// The acknowledgments whose loss has been reported.
    reported: SortedSet<Step>,
    pub(in crate::check) finding: Finding,
}

impl<const ANY_ACK: bool> AckedRecords<ANY_ACK> {
    /// Returns the matching records that the check covers and has not reported, in offset order.
    fn records<'a>(
        &self,
        state: Shared<'a>,
        ledger: &PartitionLedger,
        is_match: impl Fn(&Acknowledgment) -> bool,
    ) -> impl DoubleEndedIterator<Item = &'a AcknowledgedRecord> {
        // Deleting a partition also deletes its acknowledged records.
        let all =
            if ledger.is_deleted { &[] } else { state.history.logs.acknowledged(ledger.partition) };
        all.iter().filter(move |AcknowledgedRecord { ack, .. }| {
            let is_covered = ack.acks == Acks::All || (ANY_ACK && ack.acks == Acks::Leader);
            is_covered && is_match(ack) && !self.reported.contains(&ack.time.step)
        })
    }

    /// Returns whether the record that was acknowledged at a step has been reported as lost.
    pub(in crate::check) fn is_lost(&self, acknowledged: Step) -> bool {
        self.reported.contains(&acknowledged)
    }

    /// Reports a record that was acknowledged at the offset of an aborted record.
    pub(in crate::check) fn report_never_stored(
        &mut self,
        ctx: CheckContext<'_>,
        ledger: &PartitionLedger,
        record: &Acknowledgment,
    ) {
        let cause = "the leader took it for a retry of the aborted record at that offset";
        let loss = describe_loss(ctx.names, ledger, (record, None), cause);
        self.reported.insert(record.time.step);
        self.finding.report(ctx, loss.with(Particulars::NeverStored));
    }

    /// Verifies that the current leader has a record that has just been acknowledged.
    pub(in crate::check) fn acknowledge(
        &mut self,
        ctx: CheckContext<'_>,
        state: Shared<'_>,
        ledger: &PartitionLedger,
        record: &Acknowledgment,
    ) {
        if ledger.is_deleted {
            return;
        }
        self.finding.count_case();
        let leader = ledger.newest_leader.and_then(|(leader, _)| ledger.replica(leader));
        // The acknowledgment may arrive after another broker has become the leader, and there may
        // be no later election to reveal the loss.
        if let Some(leader) = leader.filter(|leader| !has_record(ledger, leader, record)) {
            self.report_loss(ctx, state, ledger, leader, "is the leader");
        }
    }

    /// Handles every state change except acknowledgments. `acks-all-durable` and `any-ack-durable`
    /// handle those themselves, because each check tracks a different set of acknowledgments.
    #[inline(always)]
    pub(in crate::check) fn on_change(
        &mut self,
        ctx: CheckContext<'_>,
        state: Shared<'_>,
        change: ObservedChange<'_>,
    ) {
        let (process, ledger) = (ctx.event.process, &state.ledger);
        match change {
            ObservedChange::BecameNewestLeader { partition } => {
                self.evaluate(
                    ctx,
                    state,
                    ledger.expect_partition(partition),
                    process,
                    "became leader",
                );
            }
            ObservedChange::Recovered { recovery, .. } => {
                let ledger = ledger.expect_partition(recovery.partition);
                // If the ISR has only one member, that member becomes the leader as soon as it
                // restarts. Any record that is missing from its log is therefore already lost, even
                // before the election. An eligible leader replica is elected instead if there is
                // one, because the controller detects the unclean shutdown (KIP-966).
                let has_alternative =
                    ledger.facts.as_ref().is_some_and(|facts| !facts.elr.is_empty());
                if ledger.is_in_sync(process) && ledger.isr().len() == 1 && !has_alternative {
                    self.evaluate(ctx, state, ledger, process, "is the only ISR member");
                }
            }
            _ => {}
        }
    }

    /// Verifies that a newly authoritative log contains every acknowledged record at or above its
    /// start offset.
    fn evaluate(
        &mut self,
        ctx: CheckContext<'_>,
        state: Shared<'_>,
        ledger: &PartitionLedger,
        process: ProcessId,
        role: &str,
    ) {
        let Some(replica) = ledger.replica(process) else { return };
        let is_missing = |record: &Acknowledgment| {
            let is_matched = record.offset < replica.matched_end() && is_committed(ledger, record);
            !is_matched && !has_record(ledger, replica, record)
        };
        if self.records(state, ledger, is_missing).next().is_some() {
            self.report_loss(ctx, state, ledger, replica, role);
        }
    }

    /// Reports the records of the unreplicated partitions on a broker that is restarting with an
    /// empty disk. The loss in a replicated partition is reported at the next election instead.
    pub(in crate::check) fn evaluate_new_disk(&mut self, ctx: CheckContext<'_>, state: Shared<'_>) {
        let (process, ledger, live) = (ctx.event.process, &state.ledger, &state.liveness);
        let step = live.lost_disks.get(&process).copied().unwrap_or(ctx.event.step);
        let is_only_replica =
            |broker: &[BrokerId]| matches!(broker, [only] if ProcessId::Broker(*only) == process);
        for ledger in ledger.data_partitions().filter(|candidate| {
            candidate.facts.as_ref().is_some_and(|facts| is_only_replica(&facts.replicas))
        }) {
            let lost_at = |record: &Acknowledgment| {
                ledger
                    .replicas()
                    .iter()
                    .all(|replica| !has_record(ledger, replica, record))
                    .then_some((step, process))
            };
            for loss in self.remove_lost_with_disk(state, ledger, &lost_at) {
                self.finding.report(ctx, loss);
            }
        }
    }

    /// Reports the records that exist only on the lost disks of brokers that have not restarted.
    /// The `Ledger` clears the logs on such a disk only at the restart.
    fn evaluate_lost_disks(&mut self, end: &RunEnd<'_>) {
        let (ledger, live) = (&end.state.ledger, &end.state.liveness);
        for ledger in ledger.data_partitions().filter(|_| !live.lost_disks.is_empty()) {
            let losses = self.remove_lost_with_disk(end.state, ledger, &|record| {
                let replicas_with_record =
                    ledger.replicas().iter().filter(|replica| has_record(ledger, replica, record));
                let crashes = replicas_with_record.map(|replica| {
                    live.lost_disks.get(&replica.process).map(|step| (*step, replica.process))
                });
                crashes.collect::<Option<Vec<_>>>()?.into_iter().max()
            });
            for loss in losses {
                self.finding.report_at_end(end, loss);
            }
        }
    }

    /// Removes and describes the records that were lost with a disk. `lost_at` returns the step and
    /// the broker of that loss, or `None` if a replica still has the record.
    fn remove_lost_with_disk(
        &mut self,
        state: Shared<'_>,
        ledger: &PartitionLedger,
        lost_at: &dyn Fn(&Acknowledgment) -> Option<(Step, ProcessId)>,
    ) -> Vec<Detection> {
        let names = &state.names;
        let lost = self.remove_lost(state, ledger, &|record| {
            record.offset >= ledger.highest_start && lost_at(record).is_some()
        });
        let describe = |records: &[AcknowledgedRecord]| {
            let first = *records.first()?;
            let (step, broker) = lost_at(&first.ack)?;
            let cause = format!(
                "{} lost its disk, and no other replica has the record",
                names.process(broker)
            );
            Some(Detection {
                step: Some(step),
                ..describe_loss(names, ledger, (&first.ack, first.epoch), &cause)
                    .up_to(records.last()?.ack.offset.next())
            })
        };
        lost.chunk_by(is_continued_by).filter_map(describe).collect()
    }

    /// Returns the lost records in offset order and stops tracking them, so that each loss is
    /// reported only once.
    fn remove_lost(
        &mut self,
        state: Shared<'_>,
        ledger: &PartitionLedger,
        is_lost: &dyn Fn(&Acknowledgment) -> bool,
    ) -> Vec<AcknowledgedRecord> {
        let lost: Vec<_> = self.records(state, ledger, is_lost).copied().collect();
        self.reported.extend(lost.iter().map(|record| record.ack.time.step));
        lost
    }

    /// Reports the records on lost disks at the end of a run, and warns if a record is on fewer
    /// than two live replicas.
    pub(in crate::check) fn evaluate_end(&mut self, end: &RunEnd<'_>) {
        self.evaluate_lost_disks(end);
        let (ledger, live, names) = (&end.state.ledger, &end.state.liveness, &end.state.names);
        for ledger in ledger.data_partitions() {
            let replicas =
                ledger.facts.as_ref().map_or(ledger.replicas().len(), |facts| facts.replicas.len());
            let replicas_with_record = |record: &Acknowledgment| {
                ledger
                    .replicas()
                    .iter()
                    .filter(|replica| {
                        live.is_live(replica.process)
                            && !replica.is_offline
                            && has_record(ledger, replica, record)
                    })
                    .count()
            };
            // Followers lag behind the leader, so the last record is on the fewest replicas. Every
            // uncommitted record is also examined, because it may exist only on the leader.
            let newest = self.records(end.state, ledger, |_| true).next_back();
            let uncommitted = self.records(end.state, ledger, |it| !is_committed(ledger, it));
            let least_replicated =
                uncommitted.chain(newest).map(|it| (replicas_with_record(&it.ack), it.ack));
            let Some((count, record)) =
                least_replicated.min_by_key(|(count, record)| (*count, record.offset))
            else {
                continue;
            };
            // One more failure would lose the record. A topic with a replication factor of 1 is not
            // reported, because its records can never be on two replicas.
            if count < replicas.min(2) {
                let location = names.location(ledger.partition, record.offset);
                let producer = names.process(record.producer);
                self.finding.warn(
                    ledger.position(record.offset),
                    format!(
                        "{location}, which was acknowledged to {producer}, is on {} of {replicas}",
                        counted(count, "live replica")
                    ),
                );
            }
        }
    }

    /// Reports the acknowledged records that are missing from a log.
    fn report_loss(
        &mut self,
        ctx: CheckContext<'_>,
        state: Shared<'_>,
        ledger: &PartitionLedger,
        replica: &ReplicaLog,
        role: &str,
    ) {
        let lost = self.remove_lost(state, ledger, &|record| !has_record(ledger, replica, record));
        for records in lost.chunk_by(is_continued_by) {
            let Some((first, last)) = records.first().zip(records.last()) else { continue };
            let stored = match ledger.entry(replica, first.ack.offset) {
                Some(entry) => format!(
                    "its log has a different record from epoch {} at that offset",
                    entry.epoch.0
                ),
                None => {
                    format!("its log ends before that offset (log end offset {})", replica.end())
                }
            };
            let cause = format!("{} {role}, but {stored}", ctx.names.process(replica.process));
            self.finding.report(
                ctx,
                describe_loss(ctx.names, ledger, (&first.ack, first.epoch), &cause)
                    .up_to(last.ack.offset.next()),
            );
        }
    }
}

fn is_committed(ledger: &PartitionLedger, record: &Acknowledgment) -> bool {
    ledger.committed(record.offset).is_some_and(|entry| entry.digest == record.digest)
}

/// Returns whether two records are adjacent, and have the same producer and the same leader epoch.
fn is_continued_by(record: &AcknowledgedRecord, next: &AcknowledgedRecord) -> bool {
    (record.ack.offset.next(), record.ack.producer, record.epoch)
        == (next.ack.offset, next.ack.producer, next.epoch)
}

/// Describes the loss of consecutive records. `first` is the record with the lowest offset, and
/// `cause` explains its loss.
fn describe_loss(
    names: &Names,
    ledger: &PartitionLedger,
    (first, epoch): (&Acknowledgment, Option<LeaderEpoch>),
    cause: &str,
) -> Detection {
    let detail = format!(
        "{} was acknowledged to {} with acks={} at {}. Then {cause}",
        names.location(ledger.partition, first.offset),
        names.process(first.producer),
        acks_value(first.acks),
        first.time.at
    );
    let detection =
        Detection::new(ViolationKind("record-lost"), Some(ledger.position(first.offset)), detail);
    // A record that was never appended belongs to the epoch of the broker that acknowledged it.
    let epoch =
        epoch.or_else(|| Some(ledger.replica(ProcessId::Broker(first.by?))?.last_leadership?.0));
    detection.for_process(first.producer).written_in(epoch).after(first.time.step)
}

/// Returns whether the log contains the record or starts after it. Retention and DeleteRecords
/// (KIP-107) do not count as data loss.
fn has_record(ledger: &PartitionLedger, replica: &ReplicaLog, record: &Acknowledgment) -> bool {
    ledger.has_record(replica, record.offset, record.digest)
}

/// Returns the value of `acks` as it is written in a producer configuration.
pub(in crate::check) fn acks_value(acks: Acks) -> &'static str {
    match acks {
        Acks::None => "0",
        Acks::Leader => "1",
        Acks::All => "all",
    }
}
