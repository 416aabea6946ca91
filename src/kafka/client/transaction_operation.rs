//! Runs an admin operation on transactions as a sequence of requests.
//!
//! A request about a transactional ID goes to its transaction coordinator, which the admin client
//! looks up with FindCoordinator. A request to describe a partition's producers or to abort a
//! hanging transaction goes to the partition leader, which the client looks up with Metadata. To
//! list transactions, the client queries every broker.
//!
//! Source: Kafka's `DescribeTransactionsHandler`, `ListTransactionsHandler`,
//! `DescribeProducersHandler`, `AbortTransactionHandler` and `FenceProducersHandler`.

use std::collections::VecDeque;

use super::group_operation::NextStep;
use tribunal_model::context::TransactionAdminCommand;
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{ApiKey, TransactionFacts, TransactionState, TransactionalId};
use tribunal_model::ids::{BrokerId, ProducerIdentity, TopicPartition};
use tribunal_model::protocol::{
    CoordinatorType, DescribeProducersRequest, DescribeTransactionsRequest, DescribedProducer,
    FindCoordinatorRequest, InitProducerIdRequest, ListTransactionsRequest, MetadataRequest,
    MetadataResponse, Request, Response, TransactionMarker, WriteTxnMarkersRequest,
};

/// An admin operation on transactions and its progress.
#[derive(Clone, Debug)]
pub(super) struct TransactionOperation {
    command: TransactionAdminCommand,
    /// The coordinator of the transactional ID, or `None` until it has been looked up.
    coordinator: Option<BrokerId>,
    /// The partition and the broker to query. The broker is the partition leader unless the command
    /// specifies another replica.
    leader: Option<(TopicPartition, BrokerId)>,
    /// The brokers that have not listed their transactions yet, or `None` until the brokers have
    /// been looked up.
    brokers: Option<VecDeque<BrokerId>>,
}

impl TransactionOperation {
    pub(super) fn new(command: TransactionAdminCommand) -> Self {
        Self { command, coordinator: None, leader: None, brokers: None }
    }

    /// Returns the API key that identifies this operation in events.
    pub(super) fn api(&self) -> ApiKey {
        match &self.command {
            TransactionAdminCommand::List => ApiKey::ListTransactions,
            TransactionAdminCommand::Describe(_) => ApiKey::DescribeTransactions,
            TransactionAdminCommand::Terminate { .. } => ApiKey::InitProducerId,
            TransactionAdminCommand::DescribeProducers { .. } => ApiKey::DescribeProducers,
            TransactionAdminCommand::Abort { .. } => ApiKey::WriteTxnMarkers,
        }
    }

    /// Returns the next request and the broker to send it to. The broker is `None` if any broker
    /// can handle the request.
    pub(super) fn next_request(&self) -> (Option<BrokerId>, Request) {
        let (id, request) = match &self.command {
            TransactionAdminCommand::List => {
                return match self.brokers.as_ref().and_then(VecDeque::front) {
                    Some(broker) => (Some(*broker), ListTransactionsRequest.into()),
                    None => (None, MetadataRequest::default().into()),
                };
            }
            TransactionAdminCommand::DescribeProducers { partition: named_partition, .. }
            | TransactionAdminCommand::Abort { partition: named_partition, .. } => {
                let Some((partition, leader)) = self.leader else {
                    return (
                        None,
                        MetadataRequest {
                            topics: vec![named_partition.topic.clone()],
                            ..MetadataRequest::default()
                        }
                        .into(),
                    );
                };
                return (Some(leader), self.leader_request(partition));
            }
            TransactionAdminCommand::Describe(id) => {
                (id, DescribeTransactionsRequest { ids: vec![id.clone()] }.into())
            }
            // InitProducerId bumps the epoch, which fences the current producer and aborts its
            // transaction.
            TransactionAdminCommand::Terminate { id, timeout } => (
                id,
                InitProducerIdRequest {
                    transactional_id: Some(id.clone()),
                    timeout: *timeout,
                    present: None,
                }
                .into(),
            ),
        };
        match self.coordinator {
            Some(coordinator) => (Some(coordinator), request),
            None => (
                None,
                FindCoordinatorRequest {
                    of: CoordinatorType::Transaction,
                    groups: vec![id.clone()],
                }
                .into(),
            ),
        }
    }

    fn leader_request(&self, partition: TopicPartition) -> Request {
        match &self.command {
            TransactionAdminCommand::Abort { producer, coordinator_epoch, .. } => {
                let marker = TransactionMarker {
                    producer: *producer,
                    is_commit: false,
                    coordinator_epoch: *coordinator_epoch,
                    // The operator supplies the producer epoch of the open transaction, so the
                    // marker does not bump the epoch.
                    is_epoch_newer: false,
                    partitions: vec![partition],
                };
                WriteTxnMarkersRequest { markers: vec![marker] }.into()
            }
            _ => DescribeProducersRequest { partitions: vec![partition] }.into(),
        }
    }

    /// Handles a response and returns the next action.
    pub(super) fn apply(&mut self, response: &Response) -> NextStep {
        match response {
            Response::Metadata(response) => self.apply_metadata(response),
            Response::FindCoordinator(response) => {
                match response.coordinators.first().map(|(_, result)| *result) {
                    Some(Ok(broker)) => {
                        self.coordinator = Some(broker);
                        NextStep::Continue
                    }
                    Some(Err(code)) => on_error(code),
                    None => NextStep::Retry(ErrorCode::CoordinatorNotAvailable),
                }
            }
            Response::ListTransactions(response) => match response.error {
                None => {
                    let rest = self.brokers.as_mut();
                    let is_last =
                        rest.is_none_or(|rest| rest.pop_front().is_none() || rest.is_empty());
                    if is_last { NextStep::Done(None) } else { NextStep::Continue }
                }
                Some(code) => on_error(code),
            },
            other => other.facts().error.map_or(NextStep::Done(None), on_error),
        }
    }

    fn apply_metadata(&mut self, response: &MetadataResponse) -> NextStep {
        let (TransactionAdminCommand::DescribeProducers { partition: named_partition, .. }
        | TransactionAdminCommand::Abort { partition: named_partition, .. }) = &self.command
        else {
            self.brokers = Some(response.brokers.iter().collect());
            let is_empty = response.brokers.is_empty();
            return if is_empty {
                NextStep::Retry(ErrorCode::CoordinatorNotAvailable)
            } else {
                NextStep::Continue
            };
        };
        // Kafka differs: if the topic does not exist, Kafka's admin client waits for it until
        // `default.api.timeout.ms` expires.
        let topic = response
            .topics
            .iter()
            .find(|topic| topic.name == named_partition.topic && topic.error.is_none());
        let partition_metadata = topic.and_then(|topic| {
            topic.partitions.iter().find(|partition_metadata| {
                partition_metadata.partition == named_partition.partition
            })
        });
        let Some((topic, partition_metadata)) = topic.zip(partition_metadata) else {
            return NextStep::Done(Some(ErrorCode::UnknownTopicOrPartition));
        };
        let broker = match &self.command {
            TransactionAdminCommand::DescribeProducers { broker, .. } => *broker,
            _ => None,
        };
        let is_replica = broker.is_none_or(|broker| partition_metadata.replicas.contains(&broker));
        if !is_replica {
            return NextStep::Done(Some(ErrorCode::NotLeaderOrFollower));
        }
        let Some(leader) = broker.or(partition_metadata.leader) else {
            return NextStep::Retry(ErrorCode::LeaderNotAvailable);
        };
        self.leader = Some((TopicPartition::new(topic.id, named_partition.partition), leader));
        NextStep::Continue
    }

    /// Clears all lookup results after a disconnection or after a request reached the wrong broker.
    pub(super) fn reset(&mut self) {
        (self.coordinator, self.leader, self.brokers) = (None, None, None);
    }
}

fn on_error(code: ErrorCode) -> NextStep {
    if code.is_retriable() { NextStep::Retry(code) } else { NextStep::Done(Some(code)) }
}

/// Formats a response like the output of `kafka-transactions.sh`. Returns no rows for an internal
/// lookup, for a request that modifies a transaction, or for an error.
pub(super) fn rows(response: &Response) -> Vec<String> {
    match response {
        Response::ListTransactions(response) if response.error.is_none() => {
            let row =
                |(id, producer, state): &(TransactionalId, ProducerIdentity, TransactionState)| {
                    format!("{id} ProducerId: {} TransactionState: {}", producer.id, state.text())
                };
            response.transactions.iter().map(row).collect()
        }
        Response::DescribeTransactions(response) => {
            let described = response
                .transactions
                .iter()
                .filter_map(|(id, result)| Some((id, result.as_ref().ok()?)));
            described.map(|(id, now)| transaction(id, now)).collect()
        }
        Response::DescribeProducers(response) => response
            .partitions
            .iter()
            .flat_map(|(_, result)| result.iter().flatten())
            .map(producer)
            .collect(),
        _ => Vec::new(),
    }
}

fn transaction(id: &TransactionalId, now: &TransactionFacts) -> String {
    format!(
        "{id} ProducerId: {} ProducerEpoch: {} TransactionState: {} TransactionTimeoutMs: {} \
         Partitions: {}",
        now.producer.id,
        now.producer.epoch,
        now.state.text(),
        now.timeout.0 / 1_000,
        now.partitions.len()
    )
}

fn producer(described: &DescribedProducer) -> String {
    let open = described.open_since.map_or_else(|| "None".to_owned(), |first| first.to_string());
    format!(
        "ProducerId: {} ProducerEpoch: {} CurrentTransactionStartOffset: {open}",
        described.producer.id, described.producer.epoch
    )
}
