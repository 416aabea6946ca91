//! Verifies a transaction with its coordinator before a leader appends the transaction's first
//! batch to a partition (KIP-890).
//!
//! Without this check, a delayed batch could open a transaction that the coordinator does not know
//! about, and that transaction would hang forever. There are two versions of the protocol:
//!
//! ```text
//! verification    the producer adds the partition to the transaction, and the leader asks the coordinator to confirm
//! version-2       the leader adds the partition to the transaction on the producer's behalf
//! ```
//!
//! While a request is being verified, later requests on the same connection wait, so that batches
//! stay in order. Kafka's socket server likewise does not read the next request from a connection
//! until it has responded to the current request.
//!
//! If the previous transaction is still completing, the leader repeats its request for a short time
//! before it returns CONCURRENT_TRANSACTIONS to a producer that uses version 2.
//!
//! Invariant: with either protocol version, a transaction never starts in a partition without the
//! coordinator's knowledge.
//!
//! Source: Kafka's `AddPartitionsToTxnManager`,
//! `ReplicaManager.maybeSendPartitionsToTransactionCoordinator`, `VerificationStateEntry`.

use std::collections::VecDeque;
use tribunal_model::internal::Repair;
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
    AddPartitionsToTxnRequest, CoordinatorType, NamedPartition, OffsetToCommit, Request,
    TransactionalProducer, TxnOffsetCommitRequest,
};
use tribunal_model::record::BatchHeader;
use tribunal_model::time::{CausalContext, Duration, Instant, Timestamp};

/// The default of `add.partitions.to.txn.retry.backoff.ms`.
const RETRY_BACKOFF: Duration = Duration::from_millis(20);
/// The default of `add.partitions.to.txn.retry.backoff.max.ms`, which limits the total time.
const RETRY_TIMEOUT: Duration = Duration::from_millis(100);

/// The queue of waiting requests for each connection. The first request in each queue is being
/// verified.
#[derive(Clone, Debug, Default)]
pub struct Verifications {
    waiting: SortedMap<ConnectionNumber, VecDeque<WaitingRequest>>,
    /// The lowest sequence number seen from each producer that is trying to start a transaction in
    /// a partition. The entry is removed once a batch is appended
    /// (`VerificationStateEntry.lowestSequence`).
    lowest_sequences: SortedMap<(TopicPartition, ProducerIdentity), LowestSequence>,
    /// The connections whose first request is verified again, in the order of those times.
    retries: VecDeque<(Instant, ConnectionNumber)>,
}

impl Verifications {
    pub(super) fn is_waiting(&self, connection: ConnectionNumber) -> bool {
        self.waiting.contains_key(&connection)
    }

    pub(super) fn next_deadline(&self) -> Option<Instant> {
        self.retries.front().map(|(at, _)| *at)
    }
}

#[derive(Clone, Copy, Debug)]
struct LowestSequence {
    sequence: Sequence,
    /// The offset of the producer's latest marker. The next marker ends the entry.
    marker: Option<Offset>,
    created_at: Timestamp,
}

#[derive(Clone, Debug)]
struct WaitingRequest {
    reply_to: ReplyTo,
    request: Request,
    causal_context: CausalContext,
    /// The partitions being verified. Each entry holds the offset of the producer's latest marker
    /// when verification began.
    partitions: Vec<(TopicPartition, Option<Offset>)>,
    producer: ProducerIdentity,
    first_attempt: Option<Instant>,
}

/// Returns the transaction protocol to use for a request.
///
/// If a client explicitly adds partitions to its transactions, the broker uses the protocol that
/// predates KIP-890 part 2. Otherwise a delayed batch could open a transaction that the client does
/// not know about (`TransactionSupportedOperation`).
fn transaction_rules(request: &Request, rules: TransactionRules) -> TransactionRules {
    let client_adds_partitions = match request {
        Request::Produce(produce) => produce.adds_own_partitions,
        Request::TxnOffsetCommit(commit) => commit.adds_own_partitions,
        _ => false,
    };
    if client_adds_partitions && rules == TransactionRules::Version2 {
        TransactionRules::Verification
    } else {
        rules
    }
}

impl WaitingRequest {
    /// Returns the first sequence number of the request's batch for `partition`. Offset commits
    /// have no sequence number.
    fn first_sequence(&self, partition: TopicPartition) -> Option<Sequence> {
        let Request::Produce(request) = &self.request else { return None };
        let item = request.partitions.iter().find(|item| item.partition == partition)?;
        BatchHeader::parse(&item.batch).ok()?.base_sequence
    }
}

/// The partitions that failed verification, each with its error code.
pub(super) type VerificationErrors = Vec<(TopicPartition, ErrorCode)>;

/// The verification status of a request.
enum Verification {
    /// The request is waiting for the coordinator's response.
    Pending,
    /// The request can be served immediately.
    Complete(VerificationErrors),
}

impl Handler<TxnOffsetCommitRequest> for Broker {
    fn handle(&mut self, request: TxnOffsetCommitRequest, reply_to: ReplyTo, cx: &mut Context<'_>) {
        let is_unknown = |item: &OffsetToCommit| {
            let NamedPartition { topic, partition } = &item.partition;
            self.groups.topics.topic(topic).is_none_or(|(_, count)| partition.0 >= count)
        };
        // Such a request reaches neither coordinator, so it does not start a transaction
        // (`KafkaApis.handleTxnOffsetCommitRequest`).
        if request.partitions.iter().all(is_unknown) {
            let refusal = Request::from(request).refused(ErrorCode::UnknownTopicOrPartition);
            return cx.reply(reply_to, refusal);
        }
        self.verify(reply_to, request.into(), cx);
    }
}

impl Broker {
    /// Handles a request that may start a transaction on this broker, and delays the request if it
    /// needs verification.
    pub(super) fn verify(&mut self, reply_to: ReplyTo, request: Request, cx: &mut Context<'_>) {
        let waiting = WaitingRequest {
            reply_to,
            request,
            causal_context: cx.causal_context(),
            partitions: Vec::new(),
            producer: ProducerIdentity::default(),
            first_attempt: None,
        };
        let queue = self.transactions.verifications.waiting.entry(reply_to.connection).or_default();
        queue.push_back(waiting);
        if queue.len() == 1 {
            self.serve_until_blocked(reply_to.connection, cx);
        }
    }

    /// Repeats the verifications whose backoff has ended.
    pub(super) fn retry_verifications(&mut self, cx: &mut Context<'_>) {
        while let Some(&(at, connection)) = self.transactions.verifications.retries.front()
            && at <= cx.mono()
        {
            self.transactions.verifications.retries.pop_front();
            self.serve_until_blocked(connection, cx);
        }
    }

    /// Serves a connection's requests in order until one of them has to wait for its coordinator.
    /// `finish_verification` resumes from that request.
    fn serve_until_blocked(&mut self, connection: ConnectionNumber, cx: &mut Context<'_>) {
        while let Some(first) =
            self.transactions.verifications.waiting.get(&connection).and_then(VecDeque::front)
        {
            cx.resume(first.causal_context);
            match self.begin_verification(connection, cx) {
                Verification::Pending => return,
                Verification::Complete(unverified) => self.serve_first(connection, &unverified, cx),
            }
        }
        self.transactions.verifications.waiting.remove(&connection);
    }

    /// Starts verifying the first request on a connection, if verification is needed and the
    /// coordinator is known.
    fn begin_verification(
        &mut self,
        connection: ConnectionNumber,
        cx: &mut Context<'_>,
    ) -> Verification {
        let queue = self.transactions.verifications.waiting.get(&connection);
        let first = queue
            .and_then(VecDeque::front)
            .expect("the caller has checked that a request is waiting");
        let (reply_to, rules) = (
            first.reply_to,
            transaction_rules(&first.request, self.core.setup.variants.transactions),
        );
        let Some((transaction, partitions)) = self.partitions_to_verify(&first.request) else {
            return Verification::Complete(Vec::new());
        };
        let is_fenced = |partition: &TopicPartition| {
            let log = self.core.partitions.get(*partition).map(Partition::log);
            log.and_then(|log| log.epoch_of(transaction.producer.id))
                > Some(transaction.producer.epoch)
        };
        // Source: `UnifiedLog.maybeStartTransactionVerification`.
        if partitions.iter().all(is_fenced) {
            let errors = partitions.iter().map(|it| (*it, ErrorCode::InvalidProducerEpoch));
            return Verification::Complete(errors.collect());
        }
        let Ok(coordinator) =
            self.find_coordinator(CoordinatorType::Transaction, &transaction.id, cx)
        else {
            return Verification::Complete(
                partitions
                    .iter()
                    .map(|partition| (*partition, ErrorCode::NotEnoughReplicas))
                    .collect(),
            );
        };
        let producer = transaction.producer;
        let marker = |partition: &TopicPartition| {
            self.core.partitions.get(*partition)?.log().last_marker(producer.id)
        };
        let with_markers =
            partitions.iter().map(|partition| (*partition, marker(partition))).collect();
        let queue = self.transactions.verifications.waiting.get_mut(&connection);
        if let Some(first) = queue.and_then(VecDeque::front_mut) {
            (first.partitions, first.producer) = (with_markers, producer);
            first.first_attempt.get_or_insert(cx.mono());
        }
        let is_verification = rules == TransactionRules::Verification;
        self.record_lowest_sequence(connection, cx);
        let request = AddPartitionsToTxnRequest { transaction, partitions, is_verification };
        self.send_to_peer(coordinator, request.into(), reply_to, cx);
        Verification::Pending
    }

    fn record_lowest_sequence(&mut self, connection: ConnectionNumber, cx: &Context<'_>) {
        let Verifications { waiting, lowest_sequences, .. } = &mut self.transactions.verifications;
        let Some(first) = waiting.get(&connection).and_then(VecDeque::front) else { return };
        let oldest = cx.wall().minus(self.core.setup.config.producer_id_expiration);
        for &(partition, marker) in &first.partitions {
            if let Some(sequence) = first.first_sequence(partition) {
                let new = LowestSequence { sequence, marker, created_at: cx.wall() };
                let lowest = lowest_sequences.entry((partition, first.producer)).or_insert(new);
                // The lowest sequence number outlives the producer's state
                // (`ProducerStateManager.removeExpiredProducers`).
                let has_ended = lowest.marker != marker && marker.is_some();
                if !cx.is_repaired(Repair::IgnoreLateDuplicate)
                    && (has_ended || lowest.created_at <= oldest)
                {
                    *lowest = new;
                }
                lowest.sequence = lowest.sequence.min(sequence);
            }
        }
    }

    /// Returns the partitions in which a request would start a transaction, or `None` if there are
    /// no such partitions.
    fn partitions_to_verify(
        &self,
        request: &Request,
    ) -> Option<(TransactionalProducer, Vec<TopicPartition>)> {
        if self.core.setup.variants.transactions == TransactionRules::Kip98 {
            return None;
        }
        let starts_transaction = |partition: &TopicPartition, producer| {
            let replica =
                self.core.partitions.get(*partition).filter(|replica| replica.is_leader());
            replica.is_some_and(|replica| replica.log().open_transaction(producer).is_none())
        };
        let (transaction, partitions): (_, Vec<TopicPartition>) = match request {
            Request::Produce(produce) => {
                let header = |batch| {
                    BatchHeader::parse(batch)
                        .ok()
                        .filter(|header| header.attributes.is_transactional())
                };
                let first = produce.partitions.iter().find_map(|item| header(&item.batch))?;
                let producer =
                    ProducerIdentity { id: first.producer_id?, epoch: first.producer_epoch? };
                let partitions = produce
                    .partitions
                    .iter()
                    .map(|item| item.partition)
                    .filter(|partition| starts_transaction(partition, producer));
                (
                    TransactionalProducer { id: produce.transactional_id.clone()?, producer },
                    partitions.collect(),
                )
            }
            Request::TxnOffsetCommit(commit) => {
                let partition = self.offsets_partition_for(&commit.group);
                let partitions = partition
                    .into_iter()
                    .filter(|partition| starts_transaction(partition, commit.transaction.producer));
                (commit.transaction.clone(), partitions.collect())
            }
            other => unreachable!("API {} does not write to partitions", other.api() as u8),
        };
        (!partitions.is_empty()).then_some((transaction, partitions))
    }

    fn offsets_partition_for(&self, group: &str) -> Option<TopicPartition> {
        let (topic, partitions) =
            super::coordination::internal_topic(OFFSETS_TOPIC, &self.core.image)?;
        Some(TopicPartition::new(
            topic,
            tribunal_model::event::offsets_partition(group, partitions),
        ))
    }

    /// Handles the coordinator's response to a verification request. `results` is `None` if the
    /// connection to the coordinator was lost.
    pub(super) fn finish_verification(
        &mut self,
        waiting: ReplyTo,
        results: Option<&[(TopicPartition, Option<ErrorCode>)]>,
        cx: &mut Context<'_>,
    ) {
        let queue = self.transactions.verifications.waiting.get(&waiting.connection);
        let Some(first) = queue.and_then(VecDeque::front).filter(|first| first.reply_to == waiting)
        else {
            return;
        };
        let (producer, mut unverified) = (first.producer, Vec::new());
        let rules = transaction_rules(&first.request, self.core.setup.variants.transactions);
        let mut errors = results.unwrap_or_default().iter().filter_map(|(_, error)| *error);
        // Source: `ReplicaManager.handleProduceAppend`.
        if errors.any(|code| code == ErrorCode::ConcurrentTransactions)
            && rules == TransactionRules::Version2
            && matches!(first.request, Request::Produce(_))
            && first.first_attempt.is_some_and(|at| cx.mono().since(at) < RETRY_TIMEOUT)
        {
            let retry = (cx.mono().plus(RETRY_BACKOFF), waiting.connection);
            self.transactions.verifications.retries.push_back(retry);
            return;
        }
        for (partition, marker) in &first.partitions {
            let code = match results {
                // NOT_ENOUGH_REPLICAS makes the producer retry after a backoff without looking for
                // another leader.
                None => Some(ErrorCode::NotEnoughReplicas),
                Some(results) => {
                    let error = results
                        .iter()
                        .find(|(other, _)| other == partition)
                        .and_then(|(_, error)| *error);
                    error.map(|code| producer_error(code, rules))
                }
            };
            let code = code.or(self
                .has_ended(*partition, producer, *marker, rules)
                .then_some(ErrorCode::InvalidTxnState));
            let code = code.or_else(|| {
                self.is_out_of_sequence(*partition, first, cx)
                    .then_some(ErrorCode::OutOfOrderSequenceNumber)
            });
            unverified.extend(code.map(|code| (*partition, code)));
        }
        // The request may include partitions that were not verified because this broker did not
        // lead them at the time. Reject those partitions even if the broker leads them now.
        let remaining = self
            .partitions_to_verify(&first.request)
            .map_or_else(Vec::new, |(_, partitions)| partitions);
        let was_requested = |partition: &TopicPartition| {
            first.partitions.iter().any(|(other, _)| other == partition)
        };
        unverified.extend(
            remaining
                .into_iter()
                .filter(|other| !was_requested(other))
                .map(|other| (other, ErrorCode::NotLeaderOrFollower)),
        );
        self.serve_first(waiting.connection, &unverified, cx);
        self.serve_until_blocked(waiting.connection, cx);
    }

    /// Returns whether a marker has been appended since `marker`, which means that the verified
    /// transaction has already ended.
    ///
    /// With transaction protocol version 2, a marker with the producer's current epoch ends the
    /// previous transaction, not the current one.
    fn has_ended(
        &self,
        partition: TopicPartition,
        producer: ProducerIdentity,
        marker: Option<Offset>,
        rules: TransactionRules,
    ) -> bool {
        let Some(log) = self.core.partitions.get(partition).map(Partition::log) else {
            return marker.is_some();
        };
        let ends_previous_transaction = rules == TransactionRules::Version2
            && log.epoch_of(producer.id) == Some(producer.epoch);
        log.last_marker(producer.id) != marker && !ends_previous_transaction
    }

    /// Returns whether a producer's first batch in a partition has overtaken earlier batches that
    /// will be resent.
    ///
    /// A producer can have several batches in flight. The first batch may be rejected because the
    /// previous transaction is still completing, and the second batch may then pass verification.
    /// If the log has no state for the producer, the leader would accept the second batch and then
    /// reject every retry of the first batch.
    ///
    /// Kafka applies the lowest sequence number to a known producer too. A late duplicate from its
    /// previous transaction therefore blocks the next one, unless the epoch has changed.
    fn is_out_of_sequence(
        &self,
        partition: TopicPartition,
        waiting: &WaitingRequest,
        cx: &Context<'_>,
    ) -> bool {
        let Some(sequence) = waiting.first_sequence(partition) else { return false };
        let entry =
            self.transactions.verifications.lowest_sequences.get(&(partition, waiting.producer));
        let lowest = entry.map(|lowest| lowest.sequence);
        let log = self.core.partitions.get(partition).map(Partition::log);
        if !cx.is_repaired(Repair::IgnoreLateDuplicate)
            && lowest.is_some_and(|lowest| sequence > lowest)
            && log.is_some_and(|log| {
                log.open_transaction(waiting.producer).is_none()
                    && !log.has_batch(waiting.producer, sequence)
            })
        {
            return true;
        }
        let highest =
            match transaction_rules(&waiting.request, self.core.setup.variants.transactions) {
                // Sequence numbers restart from 0 in each transaction.
                TransactionRules::Version2 => Some(Sequence::FIRST),
                _ => lowest,
            };
        let has_state = log.is_some_and(|log| log.has_sequence_of(waiting.producer.id));
        !has_state && highest.is_some_and(|highest| sequence > highest)
    }

    fn serve_first(
        &mut self,
        connection: ConnectionNumber,
        unverified: &VerificationErrors,
        cx: &mut Context<'_>,
    ) {
        let queue = self.transactions.verifications.waiting.get_mut(&connection);
        let Some(WaitingRequest { reply_to, request, partitions, producer, .. }) =
            queue.and_then(VecDeque::pop_front)
        else {
            return;
        };
        match request {
            Request::Produce(request) => self.append_batches(reply_to, &request, unverified, cx),
            request => self.commit_txn_offsets(reply_to, &request, unverified, cx),
        }
        for (partition, _) in partitions {
            let is_verified = unverified.iter().all(|(rejected, _)| *rejected != partition);
            let log = self.core.partitions.get(partition).map(Partition::log);
            let has_begun = log.is_some_and(|log| log.open_transaction(producer).is_some());
            if is_verified && (has_begun || cx.is_repaired(Repair::IgnoreLateDuplicate)) {
                self.transactions.verifications.lowest_sequences.remove(&(partition, producer));
            }
        }
    }
}

/// Translates a coordinator error into an error that a producer expects from a partition leader
/// (`AddPartitionsToTxnHandler`).
fn producer_error(code: ErrorCode, rules: TransactionRules) -> ErrorCode {
    match code {
        // Clients that use protocol version 2 understand this error in a Produce response.
        ErrorCode::ConcurrentTransactions if rules == TransactionRules::Version2 => code,
        ErrorCode::ProducerFenced => ErrorCode::InvalidProducerEpoch,
        ErrorCode::TransactionAbortable
        | ErrorCode::InvalidProducerIdMapping
        | ErrorCode::InvalidTxnState => code,
        // The previous transaction is still completing, or the coordinator has just changed.
        _ => ErrorCode::NotEnoughReplicas,
    }
}
