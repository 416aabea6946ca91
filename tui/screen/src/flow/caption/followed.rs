//! The short captions of a walkthrough that follows one record, and the outcome of that record.

use tribunal_core::event::{ClientFact, Fact, LogFact, WorldFact, counted};
use tribunal_core::ids::{Digest, Offset, ProcessId};
use tribunal_core::trace::narration::capitalized;
use tribunal_core::trace::view::{ReplicaView, TransactionOutcome, TransactionRole};

use super::CaptionWriter;
use crate::flow::StepKind;

impl CaptionWriter<'_> {
    /// Returns the caption of a step in terms of the followed record, or `None` if the usual
    /// caption applies.
    pub(super) fn followed_caption(&self) -> Option<String> {
        let (record, offsets) = self.flow.followed()?;
        let name = self.flow.followed_name()?;
        let partition = self.view.partition(record.partition);
        let offset_in = |log: &ReplicaView| {
            offsets
                .iter()
                .copied()
                .find(|offset| log.record(*offset).is_some_and(|it| it.digest == record.digest))
        };
        let holders: Vec<_> = partition
            .iter()
            .flat_map(|it| &it.replicas)
            .filter(|log| offset_in(log).is_some())
            .collect();
        if self.step.kind == StepKind::Result {
            let leader = partition.and_then(|it| it.leader());
            let outcome = self.outcome(
                record.digest,
                leader.and_then(|log| Some((log, offset_in(log)?))),
                holders.len(),
            );
            return Some(format!("{} {outcome}.", capitalized(&name)));
        }
        let first = self.step_events.first()?;
        let process = self.name(first.process);
        let is_only_holder = |process| {
            matches!(
                holders.as_slice(), [only] if ProcessId::Broker(only.broker) == process
            )
        };
        match (self.step.kind, &first.fact) {
            (StepKind::Append, Fact::Log(LogFact::RecordsAppended { batch, .. }))
                if self.step.anomaly.is_none() =>
            {
                let producer = self
                    .flow
                    .history
                    .batch_producers
                    .get(&first.step)
                    .filter(|_| self.step_events.len() == 1)?;
                partition?
                    .leader_id()
                    .filter(|leader| ProcessId::Broker(*leader) == first.process)?;
                let digests: Vec<Digest> = batch.records.iter().map(|it| it.digest).collect();
                Some(format!(
                    "{} sends {} to the leader, {process}.",
                    self.subject(*producer),
                    self.records(&digests)
                ))
            }
            (
                StepKind::Acknowledge,
                Fact::Client(ClientFact::SendAcknowledged { digest, by: Some(broker), .. }),
            ) if *digest == record.digest
                && is_only_holder(ProcessId::Broker(*broker))
                && partition?.replicas.len() > 1 =>
            {
                Some(format!("{broker} acknowledges {name}, but no follower has it."))
            }
            (StepKind::Down, Fact::World(WorldFact::ProcessCrashed { .. }))
                if self.step_events.len() == 1 && is_only_holder(first.process) =>
            {
                Some(format!("{process} crashes, and no other broker has {name}."))
            }
            (StepKind::Up, Fact::World(WorldFact::ProcessStarted { .. }))
                if self.step_events.len() == 1 && is_only_holder(first.process) =>
            {
                Some(format!("{process} restarts and still has {name}."))
            }
            (StepKind::Loss, _) if self.step_events.len() == 1 && self.is_lost(record.digest) => {
                let leader = partition?
                    .leader()
                    .filter(|_| matches!(first.fact, Fact::Replica(_) | Fact::Controller(_)))?;
                Some(format!("{} becomes the leader, but it does not have {name}.", leader.broker))
            }
            (StepKind::Truncate, Fact::Log(LogFact::LogTruncated { from, to, why, .. }))
                if offsets.iter().any(|offset| (to..from).contains(&offset))
                    && self.is_lost(record.digest)
                    && *why != tribunal_core::event::TruncationReason::HighWatermark =>
            {
                Some(format!(
                    "{process} truncates its log to match the new leader, which deletes {name}."
                ))
            }
            _ => None,
        }
    }

    /// Names a client at the start of a sentence. The shop of the introductory lessons gets an
    /// article.
    fn subject(&self, client: ProcessId) -> String {
        let name = self.name(client);
        if name == "shop" { "The shop".to_owned() } else { name }
    }

    fn is_lost(&self, digest: Digest) -> bool {
        let Some((record, _)) = self.flow.followed() else { return false };
        self.flow.history.lost(self.view, record.partition).any(|lost| lost.digest == digest)
    }

    /// Completes a sentence about the followed record. `stored` is the leader's log and the
    /// record's offset in it.
    fn outcome(
        &self,
        digest: Digest,
        stored: Option<(&ReplicaView, Offset)>,
        holders: usize,
    ) -> String {
        let partition =
            self.flow.followed().and_then(|(record, _)| self.view.partition(record.partition));
        if self.is_lost(digest) {
            return "is lost, even though it was acknowledged".to_owned();
        }
        let (Some(partition), Some((log, offset))) = (partition, stored) else {
            let offsets = self.flow.followed().map_or(&[][..], |(_, offsets)| offsets);
            let is_expired =
                |log: &ReplicaView| offsets.last().is_some_and(|offset| *offset < log.start);
            return match (holders, !offsets.is_empty()) {
                (0, true) if partition.is_some_and(|it| it.is_deleted) => {
                    "was deleted with its topic".to_owned()
                }
                (_, true) if partition.and_then(|it| it.leader()).is_some_and(is_expired) => {
                    "was deleted from the start of the log".to_owned()
                }
                (0, true) => "is no longer in any log".to_owned(),
                (0, false) => "never reached a log".to_owned(),
                _ => format!("is on {}, but no leader has it", counted(holders, "broker")),
            };
        };
        let role =
            log.record(offset).and_then(|record| partition.transactions_of(log).role(&record));
        match role {
            Some(TransactionRole::Record(TransactionOutcome::Open)) => {
                "is in the log, but its transaction is still open".to_owned()
            }
            Some(TransactionRole::Record(TransactionOutcome::Aborted)) => {
                "is in the log, but its transaction was aborted".to_owned()
            }
            _ if offset >= log.high_watermark => {
                format!("is on {}, but it is not committed", counted(holders, "broker"))
            }
            _ if self
                .flow
                .history
                .index
                .logs
                .duplicates(self.step.step)
                .any(|duplicate| duplicate.send.digest == digest) =>
            {
                "is in the log more than once".to_owned()
            }
            _ => self.consumption_problem(digest, offset).unwrap_or_else(|| match holders {
                1 => "is on only 1 broker, so a single disk failure would lose it".to_owned(),
                _ => format!("is safe on {}", counted(holders, "broker")),
            }),
        }
    }

    /// Returns the end of a sentence if a consumer has skipped the followed record or has consumed
    /// it more than once.
    fn consumption_problem(&self, digest: Digest, offset: Offset) -> Option<String> {
        let (participants, step) = (&self.flow.participants, self.step.shown);
        let row = participants.partition_row_index(self.flow.followed()?.0.partition)?;
        participants.subscribers.iter().enumerate().find_map(|(index, subscriber)| {
            let track = self.flow.history.tracks.get(&(index, row))?;
            match track.times_consumed(offset, Some(digest), step) {
                0 if offset < *track.floor.at(step)? => {
                    Some(format!("is in the log, but {} skipped it", subscriber.name))
                }
                0 | 1 => None,
                2 => Some(format!("is in the log once, but {} consumed it twice", subscriber.name)),
                times => Some(format!(
                    "is in the log once, but {} consumed it {times} times",
                    subscriber.name
                )),
            }
        })
    }
}
