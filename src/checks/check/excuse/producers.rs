//! Excuses duplicated and reordered records, and fenced producers. An excuse covers only the
//! records that were resent.

use super::{Case, Excuse, ExcuseReason};
use crate::check::KnownKafkaBug;
use crate::check::clients::sends::Reordering;
use crate::check::list::Shared;
use crate::check::shared::digests::{Resend, ResendCause};
use tribunal_model::config::TransactionRules;
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{
    ApiKey, ControllerFact, Event, Fact, LogFact, NetworkFact, ReplicaFact, TransactionFact,
    TransactionalId,
};
use tribunal_model::ids::{Digest, LeaderEpoch, Offset, ProducerId, Step, TopicPartition};
use tribunal_model::sorted::{SortedMap, SortedSet};
use tribunal_trace::history::StoredRecord;

/// Kafka's `ProducerStateEntry.NUM_BATCHES_TO_RETAIN`.
const REMEMBERED_BATCHES: usize = 5;

#[derive(Clone, Debug, Default)]
pub(super) struct ProducerEvidence {
    /// The latest change of leader epoch or rejected Produce request of each partition. After such
    /// an event, a batch can overtake an earlier batch of the same producer.
    interruptions: SortedMap<TopicPartition, Step>,
    /// The latest rejected Produce request of each partition, if its sequence was out of order.
    out_of_order: SortedMap<TopicPartition, Option<Step>>,
    /// The step at which the network duplicated each client request. A duplicate can overtake too.
    copies: SortedMap<Step, Step>,
    /// The transactional IDs whose producers were last fenced by a coordinator that had been
    /// replaced.
    fenced_by_former: SortedMap<TransactionalId, Step>,
    /// Whether `transaction.version` has been below 2.
    has_old_version: bool,
    /// The producer IDs that belong to a transactional ID.
    transactional: SortedSet<ProducerId>,
    /// The step of each append to a leader's log and of each verification that can precede one, with
    /// the step of the request that caused it.
    requests: Vec<(Step, Step)>,
}

impl ProducerEvidence {
    pub(super) fn observe(&mut self, event: &Event, state: Shared<'_>) {
        match &event.fact {
            Fact::Network(NetworkFact::MessageSent { message, .. })
                if message.api == ApiKey::AddPartitionsToTxn && !message.is_response =>
            {
                self.requests.push((event.step, event.trail.origin));
            }
            Fact::Network(NetworkFact::MessageDuplicated { sent, .. })
                if super::is_client(event.process) =>
            {
                self.copies.insert(*sent, event.step);
            }
            Fact::Log(LogFact::RecordsAppended { .. }) => {
                self.requests.push((event.step, event.trail.origin));
            }
            Fact::Controller(ControllerFact::PartitionChanged { partition, now })
                if now.epoch > LeaderEpoch::ZERO =>
            {
                self.interruptions.insert(*partition, event.step);
            }
            Fact::Replica(ReplicaFact::RequestRefused {
                api: ApiKey::Produce,
                partition,
                code,
                ..
            }) => {
                let is_out_of_order = *code == ErrorCode::OutOfOrderSequenceNumber;
                self.out_of_order.insert(*partition, is_out_of_order.then_some(event.step));
                self.interruptions.insert(*partition, event.step);
            }
            Fact::Controller(ControllerFact::FeatureChanged { feature, level }) => {
                self.has_old_version |= feature.as_str() == "transaction.version" && *level < 2;
            }
            Fact::Transaction(TransactionFact::TransactionChanged { now, .. }) => {
                self.transactional.insert(now.producer.id);
            }
            Fact::Transaction(TransactionFact::TransactionRefused {
                id,
                code: ErrorCode::ProducerFenced,
                ..
            }) => {
                if state.coordinator_transactions.is_stale_coordinator(event.process, id) {
                    self.fenced_by_former.insert(id.clone(), event.step);
                } else {
                    self.fenced_by_former.remove(id);
                }
            }
            _ => {}
        }
    }

    /// Excuses a first batch that does not start at sequence number 0, if the producer's earlier
    /// records are still in flight.
    pub(super) fn overtaken_first_batch(&self, case: Case<'_>) -> Option<Excuse> {
        let Fact::Log(LogFact::RecordsAppended { partition, batch }) = &case.event?.fact else {
            return None;
        };
        // With transaction version 2, a leader requires sequence number 0 from a new producer.
        if self.transactional.contains(&batch.producer?.id) && !self.shares_epochs(case) {
            return None;
        }
        let copy = self.copies.get(&case.event?.trail.origin);
        let mut evidence = vec![*self.interruptions.get(partition).or(copy)?];
        // No event reports the sends of an external application.
        if let Some(producer) = case.subject.process {
            let sends = &case.state.history.sends;
            let oldest = sends.pending(producer, *partition).next()?;
            let mut candidates = sends.with_content(*partition, batch.records.first()?.digest);
            candidates.find(|it| {
                it.producer == producer && it.number > oldest.number && it.id > oldest.id
            })?;
            evidence.push(case.state.sends.queued(oldest).step);
        }
        Excuse::citing(KnownKafkaBug::AnyFirstSequence, &evidence)
    }

    /// Excuses a send whose record is stored, if the leader has since forgotten its batch.
    pub(super) fn forgotten_batch(&self, case: Case<'_>) -> Option<Excuse> {
        let (producer, partition) = case.subject.process.zip(case.subject.partition)?;
        let rejection = (*self.out_of_order.get(&partition)?)?;
        let sends = &case.state.history.sends;
        let oldest = sends.pending(producer, partition).next()?;
        let ledger = case.state.ledger.partition(partition)?;
        if let Some(restart) =
            case.state.sends.forgotten_at(sends, oldest, ledger, ledger.newest_leader?.0)
        {
            return Excuse::citing(ExcuseReason::ForgottenBatch, &[restart, rejection]);
        }
        let mut batches = SortedSet::new();
        for offset in (0..ledger.committed_end().0).rev().map(Offset) {
            let digest = ledger.committed(offset)?.digest;
            let mut senders = sends.with_content(partition, digest);
            let Some(send) = senders.find(|it| it.producer == producer) else { continue };
            let (stored, ..) = self.append(case, offset, Some(digest))?;
            batches.insert(stored.written);
            if send.number == oldest.number {
                return Excuse::citing(ExcuseReason::ForgottenBatch, &[stored.written, rejection])
                    .filter(|_| batches.len() > REMEMBERED_BATCHES);
            }
        }
        None
    }

    /// Returns whether consecutive transactions may have the same producer epoch.
    fn shares_epochs(&self, case: Case<'_>) -> bool {
        self.has_old_version
            || case.state.guarantees.variants.transactions != TransactionRules::Version2
    }

    pub(super) fn former_coordinator(&self, case: Case<'_>) -> Option<Excuse> {
        Excuse::citing(
            KnownKafkaBug::FormerCoordinator,
            &[*self.fenced_by_former.get(case.subject.transactional_id.as_ref()?)?],
        )
    }

    /// Returns the latest append of a record at an offset, and the step at which its request was sent.
    fn append(
        &self,
        case: Case<'_>,
        offset: Offset,
        digest: Option<Digest>,
    ) -> Option<(StoredRecord, Digest, Step)> {
        let appends =
            case.state.history.logs.partition(case.subject.partition?)?.appends_at(offset);
        let (stored, digest) = appends
            .filter(|(_, own)| digest.is_none_or(|it| it == *own))
            .max_by_key(|(it, _)| (it.epoch, it.written))?;
        let origin = |step: &Step| {
            let index = self.requests.binary_search_by_key(step, |(own, _)| *own).ok()?;
            Some(self.requests.get(index)?.1).filter(|origin| origin < step)
        };
        Some((stored, digest, std::iter::successors(origin(&stored.written), origin).last()?))
    }

    /// Excuses one additional copy of a record for each time that the record was resent in a form that
    /// a broker cannot recognize.
    pub(super) fn duplicate(&self, case: Case<'_>) -> Option<Excuse> {
        let position = case.subject.position()?;
        let digest =
            case.state.ledger.partition(position.partition)?.committed(position.offset)?.digest;
        let content = case.state.history.sends.content(position.partition, digest)?;
        let (sent, counts) = (content.times_sent(), case.state.sends.digests.get(content));
        // Some causes are noted for every pending send, even if it is never transmitted again.
        let unexplained =
            counts.stored.saturating_sub(sent.saturating_add(counts.ambiguous_retries));
        if unexplained > 0
            && self.network_copies(case, digest, counts.stored)? < unexplained as usize
        {
            return None;
        }
        resent(
            counts
                .resend
                .filter(|resend| counts.stored <= sent.saturating_add(resend.times.into()))?,
        )
    }

    pub(super) fn reordering(&self, case: Case<'_>, reordering: Reordering) -> Option<Excuse> {
        let (partition, producer, sends) =
            (case.subject.partition?, case.subject.process?, &case.state.sends);
        // The leader of a recreated topic has no state for the producer, so it can accept the first
        // batches in any order.
        if let Some(moved) = sends.moved_at(producer, reordering) {
            return Excuse::citing(ExcuseReason::RecreatedTopic, &[moved]);
        }
        if let Some(new_epoch) =
            sends.resent_after_later(producer, partition, reordering.first.send)
        {
            return Excuse::citing(KnownKafkaBug::AnyFirstSequence, &[new_epoch]);
        }
        let can_reorder = |resend: &Resend| match resend.cause {
            ResendCause::WithoutIdempotence => !case.state.guarantees.preserves_order(producer),
            ResendCause::AfterOutOfOrder => true,
            ResendCause::AfterExpiry
            | ResendCause::AfterStaleRejection
            | ResendCause::AfterRestart
            | ResendCause::AfterTimeout
            | ResendCause::FirstCopyRemoved
            | ResendCause::Renumbered => false,
        };
        // Only a resend of the earlier record can place it after the later record.
        let content = case.state.history.sends.content(partition, reordering.first.digest)?;
        let resend = sends.digests.get(content).resend.filter(can_reorder)?;
        if resend.cause == ResendCause::WithoutIdempotence
            && self.exceeds_flight(case, reordering, resend) == Some(true)
        {
            return None;
        }
        resent(resend)
    }

    /// Returns how many of the requests that stored a record were duplicated by the network.
    fn network_copies(&self, case: Case<'_>, digest: Digest, stored: u32) -> Option<usize> {
        let ledger = case.state.ledger.partition(case.subject.partition?)?;
        let offsets = (0..ledger.committed_end().0).rev().map(Offset);
        let copies =
            offsets.filter(|it| ledger.committed(*it).is_some_and(|it| it.digest == digest));
        let mut requests = SortedSet::new();
        for offset in copies.take(stored as usize) {
            if let Some((_, _, request)) = self.append(case, offset, Some(digest))
                && self.copies.contains_key(&request)
            {
                requests.insert(request);
            }
        }
        Some(requests.len())
    }

    /// Returns whether a resent record was overtaken by a batch that cannot have been in flight with
    /// a failed attempt, or `None` if the requests or the producer's settings are unknown.
    fn exceeds_flight(&self, case: Case<'_>, sends: Reordering, resend: Resend) -> Option<bool> {
        let partition = case.subject.partition?;
        let producer = case.subject.process?;
        let (_, _, request) = self.append(case, sends.second.offset, Some(sends.second.digest))?;
        if request > resend.step {
            return Some(true);
        }
        // The limit applies to one connection, so any number of batches can reach a new leader while
        // an attempt waits for the former one. Splitting multiplies the batches.
        let history = case.state.history.logs.partition(partition)?;
        let leaders: SortedSet<_> =
            history.metadata.iter().filter_map(|it| it.facts.leader).collect();
        if leaders.len() > 1 || case.state.sends.splitting_producers.contains(&producer) {
            return Some(false);
        }
        let limit = case.state.tolerances.bounds.max_in_flight.get(&producer)?;
        let overtaking = case.state.sends.overtaking(producer, partition, sends.first);
        let appends = overtaking.filter_map(|it| self.append(case, it.offset, Some(it.digest)));
        // A record that was lost has not overtaken the record that later received a higher offset.
        let kept = appends.filter(|(stored, ..)| stored.removal.is_none());
        let batches: SortedSet<Step> = kept.map(|(stored, ..)| stored.written).collect();
        Some(batches.len() > limit.saturating_sub(1).saturating_mul(resend.times.into()) as usize)
    }

    /// Excuses a record whose request was still on its way to one broker when the producer sent a later
    /// record to another. The first broker then became the leader again.
    pub(super) fn delayed_request(&self, case: Case<'_>, sends: Reordering) -> Option<Excuse> {
        let [first, second] =
            [sends.first, sends.second].map(|it| self.append(case, it.offset, Some(it.digest)));
        let ((late, _, request), (early, _, later_request)) = first.zip(second)?;
        let is_overtaken =
            request < later_request && late.server != early.server && early.epoch < late.epoch;
        let is_unprotected = !case.state.guarantees.preserves_order(case.subject.process?);
        Excuse::citing(ExcuseReason::DelayedRequest, &[request, early.written, late.written])
            .filter(|_| is_overtaken && is_unprotected)
    }

    /// Excuses a record that joined the next transaction, if its request arrived after the producer had
    /// stopped waiting for it.
    pub(super) fn shared_epoch(&self, case: Case<'_>) -> Option<Excuse> {
        let position = case.subject.position().filter(|_| self.shares_epochs(case))?;
        let (stored, digest, request) = self.append(case, position.offset, None)?;
        let mut ends = case
            .state
            .history
            .sends
            .with_content(position.partition, digest)
            .filter_map(|it| it.ended);
        let ended = ends.find(|it| (request..stored.written).contains(&it.step))?;
        Excuse::citing(
            ExcuseReason::SharedEpoch,
            &[request, ended.step, case.detection.earlier_step?],
        )
    }
}

fn resent(resend: Resend) -> Option<Excuse> {
    let reason = match resend.cause {
        ResendCause::WithoutIdempotence => ExcuseReason::Retry,
        ResendCause::AfterTimeout => KnownKafkaBug::ResentInNewEpoch.into(),
        ResendCause::AfterExpiry => ExcuseReason::NewProducerEpoch,
        ResendCause::AfterStaleRejection => ExcuseReason::StaleRejection,
        ResendCause::AfterRestart => KnownKafkaBug::ForgottenBatches.into(),
        ResendCause::FirstCopyRemoved => ExcuseReason::RemovedProducerState,
        ResendCause::AfterOutOfOrder => KnownKafkaBug::StoredTwice.into(),
        ResendCause::Renumbered => KnownKafkaBug::ReusedSequence.into(),
    };
    Excuse::citing(reason, &[resend.step])
}

/// Excuses a record that a broker took for the retry of an aborted record with the same sequence
/// number.
pub(super) fn reused_sequence(case: Case<'_>) -> Option<Excuse> {
    let abandoned =
        case.state.sends.renumbered_at(case.subject.process?, case.subject.partition?)?;
    Excuse::citing(KnownKafkaBug::ReusedSequence, &[abandoned])
}
