//! The first batch of a transaction in a partition: before the leader appends it, the transaction's coordinator has to know the partition
//! (KIP-890). Otherwise a batch that arrives late would open a transaction that nobody ends.
//!
//! ```text
//! verification    the producer has added the partition, and the leader asks whether it is in the transaction
//! version-2       the leader adds it
//! ```
//!
//! While a request waits, the later ones on its connection wait behind it, so that batches keep their order. Kafka's socket server reads no
//! further request of a connection until the present one is answered.
//!
//! Kafka differs: while the transaction before is still being ended, its leader asks again every 20 ms for up to 100 ms. Here the producer
//! sends the batch again.
//!
//! Invariant: with either rule, no transaction begins in a partition that its coordinator does not know.
//!
//! Source: Kafka's `AddPartitionsToTxnManager`, `ReplicaManager.maybeSendPartitionsToTransactionCoordinator`, `VerificationStateEntry`.
//! Called by: `produce`, `groups`; `peers`, for the answers.

use std::collections::VecDeque;
use tribunal_model::sorted::SortedMap;

use super::Broker;
use crate::handler::Handler;
use crate::replica::Partition;
use tribunal_model::config::TransactionRules;
use tribunal_model::context::{Context, ReplyTo};
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{ConnectionNumber, OFFSETS_TOPIC};
use tribunal_model::ids::{Offset, ProducerIdentity, Sequence, TopicPartition};
use tribunal_model::protocol::{
    AddPartitionsToTxnRequest, CoordinatorType, Request, TransactionalProducer, TxnOffsetCommitRequest,
};
use tribunal_model::record::BatchHeader;
use tribunal_model::time::Trail;

/// The requests that wait, by connection. The first of each is being verified.
#[derive(Clone, Debug, Default)]
pub struct Verifications {
    waiting: SortedMap<ConnectionNumber, VecDeque<WaitingRequest>>,
    /// The lowest sequence of each producer that wants to begin a transaction in a partition, as long as no batch of it was appended
    /// (`VerificationStateEntry.lowestSequence`).
    lowest: SortedMap<(TopicPartition, ProducerIdentity), Sequence>,
}

#[derive(Clone, Debug)]
struct WaitingRequest {
    reply_to: ReplyTo,
    request: Request,
    trail: Trail,
    /// The partitions in question, each with the newest marker of the producer when the coordinator was asked.
    partitions: Vec<(TopicPartition, Option<Offset>)>,
    producer: ProducerIdentity,
}

/// The rules of the client that sent a request. One that adds its partitions by itself is served as before KIP-890 part 2: else a late
/// batch of it would open a transaction that it knows nothing of (`TransactionSupportedOperation`).
fn rules_of(request: &Request, rules: TransactionRules) -> TransactionRules {
    let adds_own_partitions = match request {
        Request::Produce(produce) => produce.adds_own_partitions,
        Request::TxnOffsetCommit(commit) => commit.adds_own_partitions,
        _ => false,
    };
    if adds_own_partitions && rules == TransactionRules::Version2 { TransactionRules::Verification } else { rules }
}

impl WaitingRequest {
    /// The first sequence of its batch for a partition. The offsets of a group have none.
    fn first_sequence(&self, partition: TopicPartition) -> Option<Sequence> {
        let Request::Produce(request) = &self.request else { return None };
        let item = request.partitions.iter().find(|item| item.partition == partition)?;
        BatchHeader::parse(&item.batch).ok()?.base_sequence
    }
}

/// The partitions to which a request may not write, with the error of each.
pub(super) type Unverified = Vec<(TopicPartition, ErrorCode)>;

/// How far a request has come.
enum Verification {
    /// The coordinator is asked, and the request waits for its answer.
    Asked,
    /// It can be served now.
    Decided(Unverified),
}

impl Handler<TxnOffsetCommitRequest> for Broker {
    fn handle(&mut self, request: TxnOffsetCommitRequest, reply_to: ReplyTo, cx: &mut Context<'_>) {
        self.verify(reply_to, request.into(), cx);
    }
}

impl Broker {
    /// Handles a request that may begin a transaction here. It may have to wait.
    pub(super) fn verify(&mut self, reply_to: ReplyTo, request: Request, cx: &mut Context<'_>) {
        let waiting =
            WaitingRequest { reply_to, request, trail: cx.trail(), partitions: Vec::new(), producer: ProducerIdentity::default() };
        let queue = self.transactions.verifications.waiting.entry(reply_to.connection).or_default();
        queue.push_back(waiting);
        if queue.len() == 1 {
            self.serve_until_one_waits(reply_to.connection, cx);
        }
    }

    /// Serves the requests of a connection in order, up to the first that has to wait for its coordinator. `finish_verification` goes on
    /// from there.
    fn serve_until_one_waits(&mut self, connection: ConnectionNumber, cx: &mut Context<'_>) {
        while let Some(first) = self.transactions.verifications.waiting.get(&connection).and_then(VecDeque::front) {
            cx.resume(first.trail);
            match self.begin_verification(connection, cx) {
                Verification::Asked => return,
                Verification::Decided(unverified) => self.serve_first(connection, &unverified, cx),
            }
        }
        self.transactions.verifications.waiting.remove(&connection);
    }

    /// Asks the coordinator about the first request of a connection, if that is needed and possible.
    fn begin_verification(&mut self, connection: ConnectionNumber, cx: &mut Context<'_>) -> Verification {
        let queue = self.transactions.verifications.waiting.get(&connection);
        let first = queue.and_then(VecDeque::front).expect("the caller has seen a request");
        let (reply_to, rules) = (first.reply_to, rules_of(&first.request, self.core.setup.variants.transactions));
        let Some((transaction, partitions)) = self.unknown_partitions(&first.request) else {
            return Verification::Decided(Vec::new());
        };
        let Ok(coordinator) = self.find_coordinator(CoordinatorType::Transaction, &transaction.id, cx) else {
            return Verification::Decided(partitions.iter().map(|partition| (*partition, ErrorCode::NotEnoughReplicas)).collect());
        };
        let producer = transaction.producer;
        let marker = |partition: &TopicPartition| self.core.partitions.get(*partition)?.log().last_marker(producer.id);
        let with_markers = partitions.iter().map(|partition| (*partition, marker(partition))).collect();
        let queue = self.transactions.verifications.waiting.get_mut(&connection);
        if let Some(first) = queue.and_then(VecDeque::front_mut) {
            (first.partitions, first.producer) = (with_markers, producer);
        }
        let is_verification = rules == TransactionRules::Verification;
        self.note_lowest(connection);
        let request = AddPartitionsToTxnRequest { transaction, partitions, is_verification };
        self.ask_peer(coordinator, request.into(), reply_to, cx);
        Verification::Asked
    }

    fn note_lowest(&mut self, connection: ConnectionNumber) {
        let Verifications { waiting, lowest } = &mut self.transactions.verifications;
        let Some(first) = waiting.get(&connection).and_then(VecDeque::front) else { return };
        for (partition, _) in &first.partitions {
            if let Some(sequence) = first.first_sequence(*partition) {
                let known = lowest.entry((*partition, first.producer)).or_insert(sequence);
                *known = (*known).min(sequence);
            }
        }
    }

    /// The partitions in which a request would begin a transaction. `None` if there are none.
    fn unknown_partitions(&self, request: &Request) -> Option<(TransactionalProducer, Vec<TopicPartition>)> {
        if self.core.setup.variants.transactions == TransactionRules::Kip98 {
            return None;
        }
        let begins = |partition: &TopicPartition, producer| {
            let replica = self.core.partitions.get(*partition).filter(|replica| replica.is_leader());
            replica.is_some_and(|replica| replica.log().open_transaction(producer).is_none())
        };
        let (transaction, partitions): (_, Vec<TopicPartition>) = match request {
            Request::Produce(produce) => {
                let header = |batch| BatchHeader::parse(batch).ok().filter(|header| header.attributes.is_transactional());
                let first = produce.partitions.iter().find_map(|item| header(&item.batch))?;
                let producer = ProducerIdentity { id: first.producer_id?, epoch: first.producer_epoch? };
                let partitions =
                    produce.partitions.iter().map(|item| item.partition).filter(|partition| begins(partition, producer));
                (TransactionalProducer { id: produce.transactional_id.clone()?, producer }, partitions.collect())
            }
            Request::TxnOffsetCommit(commit) => {
                let partition = self.offsets_partition_of(&commit.group);
                let partitions = partition.into_iter().filter(|partition| begins(partition, commit.transaction.producer));
                (commit.transaction.clone(), partitions.collect())
            }
            other => unreachable!("API {} does not write to partitions", other.api() as u8),
        };
        (!partitions.is_empty()).then_some((transaction, partitions))
    }

    fn offsets_partition_of(&self, group: &str) -> Option<TopicPartition> {
        let (topic, partitions) = super::coordination::internal_topic(OFFSETS_TOPIC, &self.core.image)?;
        Some(TopicPartition::new(topic, tribunal_model::event::offsets_partition(group, partitions)))
    }

    /// The coordinator has answered; `None` if the connection to it was lost.
    pub(super) fn finish_verification(
        &mut self,
        waiting: ReplyTo,
        results: Option<&[(TopicPartition, Option<ErrorCode>)]>,
        cx: &mut Context<'_>,
    ) {
        let queue = self.transactions.verifications.waiting.get(&waiting.connection);
        let Some(first) = queue.and_then(VecDeque::front).filter(|first| first.reply_to == waiting) else { return };
        let (producer, mut unverified) = (first.producer, Vec::new());
        let rules = rules_of(&first.request, self.core.setup.variants.transactions);
        for (partition, marker) in &first.partitions {
            let code = match results {
                // With the producer's back-off it is tried again. This code does not make it look for another leader.
                None => Some(ErrorCode::NotEnoughReplicas),
                Some(results) => {
                    let error = results.iter().find(|(other, _)| other == partition).and_then(|(_, error)| *error);
                    error.map(|code| producer_error(code, rules))
                }
            };
            let code = code.or(self.has_ended(*partition, producer, *marker, rules).then_some(ErrorCode::InvalidTxnState));
            let code = code.or_else(|| self.is_out_of_sequence(*partition, first).then_some(ErrorCode::OutOfOrderSequenceNumber));
            unverified.extend(code.map(|code| (*partition, code)));
        }
        // This broker did not lead the others when it asked, so they were not in question. It may lead them now.
        let others = self.unknown_partitions(&first.request).map_or_else(Vec::new, |(_, partitions)| partitions);
        let is_asked = |partition: &TopicPartition| first.partitions.iter().any(|(other, _)| other == partition);
        unverified.extend(others.into_iter().filter(|other| !is_asked(other)).map(|other| (other, ErrorCode::NotLeaderOrFollower)));
        self.serve_first(waiting.connection, &unverified, cx);
        self.serve_until_one_waits(waiting.connection, cx);
    }

    /// Whether a marker has come since `marker`: then the transaction that the coordinator has confirmed is over. With version 2 the marker
    /// of the transaction before has the epoch of this one, and ends nothing.
    fn has_ended(
        &self,
        partition: TopicPartition,
        producer: ProducerIdentity,
        marker: Option<Offset>,
        rules: TransactionRules,
    ) -> bool {
        let Some(log) = self.core.partitions.get(partition).map(Partition::log) else { return marker.is_some() };
        let is_of_the_one_before = rules == TransactionRules::Version2 && log.epoch_of(producer.id) == Some(producer.epoch);
        log.last_marker(producer.id) != marker && !is_of_the_one_before
    }

    /// Whether batches before this first one of a producer are missing, and will arrive again.
    ///
    /// Several batches are in flight. If the first of them was refused because the transaction before was still being ended, the next
    /// one may be verified. A log without a state of the producer would take it, and then refuse the first one for ever.
    fn is_out_of_sequence(&self, partition: TopicPartition, waiting: &WaitingRequest) -> bool {
        let Some(sequence) = waiting.first_sequence(partition) else { return false };
        let highest = match rules_of(&waiting.request, self.core.setup.variants.transactions) {
            // The sequences begin anew with each transaction.
            TransactionRules::Version2 => Some(Sequence::FIRST),
            _ => self.transactions.verifications.lowest.get(&(partition, waiting.producer)).copied(),
        };
        let has_state =
            self.core.partitions.get(partition).is_some_and(|replica| replica.log().has_sequence_of(waiting.producer.id));
        !has_state && highest.is_some_and(|highest| sequence > highest)
    }

    fn serve_first(&mut self, connection: ConnectionNumber, unverified: &Unverified, cx: &mut Context<'_>) {
        let queue = self.transactions.verifications.waiting.get_mut(&connection);
        let Some(WaitingRequest { reply_to, request, partitions, producer, .. }) = queue.and_then(VecDeque::pop_front) else {
            return;
        };
        for (partition, _) in partitions.iter().filter(|(partition, _)| unverified.iter().all(|(refused, _)| refused != partition))
        {
            self.transactions.verifications.lowest.remove(&(*partition, producer));
        }
        match request {
            Request::Produce(request) => self.append_produced(reply_to, &request, unverified, cx),
            request => self.commit_txn_offsets(reply_to, &request, unverified, cx),
        }
    }
}

/// The coordinator's error as a producer expects it from a leader (`AddPartitionsToTxnHandler`).
fn producer_error(code: ErrorCode, rules: TransactionRules) -> ErrorCode {
    match code {
        // Clients of version 2 know this code in the answer to Produce.
        ErrorCode::ConcurrentTransactions if rules == TransactionRules::Version2 => code,
        ErrorCode::ProducerFenced => ErrorCode::InvalidProducerEpoch,
        ErrorCode::TransactionAbortable | ErrorCode::InvalidProducerIdMapping | ErrorCode::InvalidTxnState => code,
        // The transaction before is still being ended, or the coordinator has just changed.
        _ => ErrorCode::NotEnoughReplicas,
    }
}
