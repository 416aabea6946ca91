//! Transaction APIs: AddPartitionsToTxn (API 24), AddOffsetsToTxn (25), EndTxn (26),
//! WriteTxnMarkers (27), TxnOffsetCommit (28), DescribeProducers (61), DescribeTransactions (65)
//! and ListTransactions (66).
//!
//! Kafka differs: in Kafka, one AddPartitionsToTxn request can cover several transactions.

use super::describe::describes;
use super::rejection::error_responses;
use super::{NamedPartition, OffsetToCommit};
use crate::error::{ErrorCode, StorageError};
use crate::event::canonical::{Field, put_flagged, record_fields, take_flagged, unknown};
use crate::event::{
    GroupId, InstanceId, MemberId, TransactionFacts, TransactionState, TransactionalId,
};
use crate::ids::{Offset, ProducerIdentity, Sequence, TopicPartition};
use crate::time::Timestamp;

/// The transactional id, producer id and epoch that identify a producer in transaction requests.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TransactionalProducer {
    pub id: TransactionalId,
    pub producer: ProducerIdentity,
}

/// A request to add partitions to a producer's transaction, or to verify that the transaction
/// includes them.
///
/// Before KIP-890, producers send this request. Since KIP-890, a partition leader sends the request
/// when it receives the first batch of a transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AddPartitionsToTxnRequest {
    pub transaction: TransactionalProducer,
    pub partitions: Vec<TopicPartition>,
    /// Whether the request only verifies the partitions instead of adding them (KIP-890 part 1).
    pub is_verification: bool,
}

/// The result for each partition. Possible errors are INVALID_PRODUCER_ID_MAPPING, PRODUCER_FENCED,
/// CONCURRENT_TRANSACTIONS, TRANSACTION_ABORTABLE and the general coordinator errors.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AddPartitionsToTxnResponse {
    pub partitions: Vec<(TopicPartition, Option<ErrorCode>)>,
}

/// A request to add a group's `__consumer_offsets` partition to a transaction. Producers do not
/// send this request with `transactions = version-2`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AddOffsetsToTxnRequest {
    pub transaction: TransactionalProducer,
    pub group: GroupId,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AddOffsetsToTxnResponse {
    pub error: Option<ErrorCode>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EndTxnRequest {
    pub transaction: TransactionalProducer,
    pub is_commit: bool,
    /// Whether the producer keeps its current epoch and ignores the epoch in the response, as all
    /// producers did before KIP-890.
    pub keeps_epoch: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EndTxnResponse {
    /// The producer id and epoch for the next transaction. With `transactions = version-2`, every
    /// transaction uses a new epoch.
    pub result: Result<ProducerIdentity, ErrorCode>,
}

/// A request to write commit or abort markers to the partitions of one or more transactions. The
/// transaction coordinator normally sends this request, but an operator can send it to abort a
/// hanging transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WriteTxnMarkersRequest {
    /// The markers to write. The list is never empty.
    pub markers: Vec<TransactionMarker>,
}

/// A marker that ends a producer's transaction in the listed partitions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TransactionMarker {
    pub producer: ProducerIdentity,
    pub is_commit: bool,
    /// The leader epoch of the coordinator's partition, which is used to fence older coordinators.
    pub coordinator_epoch: i32,
    /// Whether the marker's producer epoch is newer than the epoch of the transaction's records
    /// (`transactions = version-2`).
    pub is_epoch_newer: bool,
    pub partitions: Vec<TopicPartition>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WriteTxnMarkersResponse {
    /// The result for each partition of each marker, in request order.
    pub partitions: Vec<(TopicPartition, Option<ErrorCode>)>,
}

/// A request to commit a group's offsets as part of a transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TxnOffsetCommitRequest {
    pub transaction: TransactionalProducer,
    pub group: GroupId,
    /// The consumer's generation or member epoch (KIP-447), or -1 if there is no consumer.
    pub epoch: i32,
    /// The consumer's member id, which is empty if there is no consumer.
    pub member: MemberId,
    pub instance: Option<InstanceId>,
    /// Like [`ProduceRequest::adds_own_partitions`](super::ProduceRequest::adds_own_partitions),
    /// but for the group's `__consumer_offsets` partition.
    pub adds_own_partitions: bool,
    pub partitions: Vec<OffsetToCommit>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TxnOffsetCommitResponse {
    pub partitions: Vec<(NamedPartition, Option<ErrorCode>)>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DescribeProducersRequest {
    pub partitions: Vec<TopicPartition>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DescribeProducersResponse {
    pub partitions: Vec<(TopicPartition, Result<Vec<DescribedProducer>, ErrorCode>)>,
}

/// The state that a partition leader keeps for one producer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DescribedProducer {
    pub producer: ProducerIdentity,
    /// The sequence number of the producer's last record, or `None` after a transaction marker.
    pub last_sequence: Option<Sequence>,
    pub last_timestamp: Timestamp,
    /// The epoch of the coordinator that ended the producer's last transaction, or -1 if no
    /// transaction has ended.
    pub coordinator_epoch: i32,
    /// The first offset of the producer's open transaction, if any.
    pub open_since: Option<Offset>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DescribeTransactionsRequest {
    pub ids: Vec<TransactionalId>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DescribeTransactionsResponse {
    /// The result for each transactional id. Possible errors are TRANSACTIONAL_ID_NOT_FOUND and the
    /// general coordinator errors.
    pub transactions: Vec<(TransactionalId, Result<TransactionFacts, ErrorCode>)>,
}

/// A request for the transactions that the receiving broker coordinates.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ListTransactionsRequest;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListTransactionsResponse {
    pub error: Option<ErrorCode>,
    pub transactions: Vec<(TransactionalId, ProducerIdentity, TransactionState)>,
}

describes! {
    AddOffsetsToTxnRequest: |_| {},
    AddOffsetsToTxnResponse: |response| { error: response.error },
    EndTxnRequest: |_| {},
    EndTxnResponse: |response| { error: response.result.err() },
    TxnOffsetCommitRequest: |_| {},
    TxnOffsetCommitResponse: |response| {
        error: response.partitions.iter().find_map(|(_, error)| *error)
    },
    DescribeTransactionsRequest: |_| {},
    DescribeTransactionsResponse: |response| {
        error: response.transactions.iter().find_map(|(_, result)| result.as_ref().err().copied()),
    },
    ListTransactionsRequest: |_| {},
    ListTransactionsResponse: |response| { error: response.error },
    AddPartitionsToTxnRequest: |request| { partition: request.partitions.first().copied() },
    AddPartitionsToTxnResponse: |response| {
        partition: response.partitions.first().map(|(partition, _)| *partition),
        error: response.partitions.iter().find_map(|(_, error)| *error),
    },
    WriteTxnMarkersRequest: |request| { partition: request.partitions().next() },
    WriteTxnMarkersResponse: |response| {
        partition: response.partitions.first().map(|(partition, _)| *partition),
        error: response.partitions.iter().find_map(|(_, error)| *error),
    },
    DescribeProducersRequest: |request| { partition: request.partitions.first().copied() },
    DescribeProducersResponse: |response| {
        partition: response.partitions.first().map(|(partition, _)| *partition),
        error: response.partitions.iter().find_map(|(_, result)| result.as_ref().err().copied()),
    },
}

error_responses! {
    AddPartitionsToTxnRequest: |request, code| AddPartitionsToTxnResponse {
        partitions: request.partitions.iter().map(|partition| (*partition, Some(code))).collect(),
    },
    AddOffsetsToTxnRequest: |_, code| AddOffsetsToTxnResponse { error: Some(code) },
    EndTxnRequest: |_, code| EndTxnResponse { result: Err(code) },
    WriteTxnMarkersRequest: |request, code| WriteTxnMarkersResponse {
        partitions: request.partitions().map(|partition| (partition, Some(code))).collect(),
    },
    TxnOffsetCommitRequest: |request, code| TxnOffsetCommitResponse {
        partitions: request.partitions.iter()
            .map(|item| (item.partition.clone(), Some(code)))
            .collect(),
    },
    DescribeProducersRequest: |request, code| DescribeProducersResponse {
        partitions: request.partitions.iter().map(|partition| (*partition, Err(code))).collect(),
    },
    DescribeTransactionsRequest: |request, code| DescribeTransactionsResponse {
        transactions: request.ids.iter().map(|id| (id.clone(), Err(code))).collect(),
    },
    ListTransactionsRequest: |_, code| ListTransactionsResponse {
        error: Some(code), transactions: Vec::new()
    },
}

record_fields!(TransactionalProducer { id, producer });
record_fields!(AddPartitionsToTxnRequest { transaction, partitions, is_verification });
record_fields!(AddOffsetsToTxnRequest { transaction, group });
record_fields!(EndTxnRequest { transaction, is_commit, keeps_epoch });

impl WriteTxnMarkersRequest {
    /// Returns the partitions of all markers, in the order that the response uses.
    pub fn partitions(&self) -> impl Iterator<Item = TopicPartition> + '_ {
        self.markers.iter().flat_map(|marker| marker.partitions.iter().copied())
    }
}

impl WriteTxnMarkersResponse {
    /// Splits the partition results into one slice per marker in the request.
    pub fn by_marker<'a>(
        &'a self,
        markers: impl IntoIterator<Item = &'a TransactionMarker>,
    ) -> impl Iterator<Item = &'a [(TopicPartition, Option<ErrorCode>)]> {
        let mut rest = self.partitions.as_slice();
        markers.into_iter().map(move |marker| {
            let (results, remaining) = rest.split_at(marker.partitions.len());
            rest = remaining;
            results
        })
    }
}

/// Each encoded marker has a flag that indicates whether another marker follows. A request with a
/// single marker therefore has the same encoding as in older session files.
impl Field for WriteTxnMarkersRequest {
    fn put(&self, out: &mut Vec<u8>) {
        for (index, marker) in self.markers.iter().enumerate() {
            marker.producer.put(out);
            marker.is_commit.put(out);
            marker.coordinator_epoch.put(out);
            let has_next = index + 1 < self.markers.len();
            out.push(u8::from(marker.is_epoch_newer) | if has_next { ANOTHER_MARKER } else { 0 });
            marker.partitions.put(out);
        }
    }
    fn take(input: &mut &[u8]) -> Result<Self, StorageError> {
        let mut markers = Vec::new();
        loop {
            let (producer, is_commit, coordinator_epoch) =
                (Field::take(input)?, Field::take(input)?, Field::take(input)?);
            let flags = u8::take(input)?;
            if flags > ANOTHER_MARKER | 1 {
                return Err(unknown("transaction marker", flags));
            }
            let partitions = Field::take(input)?;
            markers.push(TransactionMarker {
                producer,
                is_commit,
                coordinator_epoch,
                is_epoch_newer: flags & 1 != 0,
                partitions,
            });
            if flags & ANOTHER_MARKER == 0 {
                return Ok(Self { markers });
            }
        }
    }
}

/// The flag indicating that another marker follows.
const ANOTHER_MARKER: u8 = 2;

impl Field for TxnOffsetCommitRequest {
    fn put(&self, out: &mut Vec<u8>) {
        self.transaction.put(out);
        self.group.put(out);
        self.epoch.put(out);
        self.member.put(out);
        put_flagged(&self.instance, self.adds_own_partitions, out);
        self.partitions.put(out);
    }
    fn take(input: &mut &[u8]) -> Result<Self, StorageError> {
        let (transaction, group) = (Field::take(input)?, Field::take(input)?);
        let (epoch, member) = (Field::take(input)?, Field::take(input)?);
        let (instance, adds_own_partitions) = take_flagged(input)?;
        Ok(Self {
            transaction,
            group,
            epoch,
            member,
            instance,
            adds_own_partitions,
            partitions: Field::take(input)?,
        })
    }
}
record_fields!(DescribeProducersRequest { partitions });
record_fields!(ListTransactionsRequest {});
record_fields!(DescribeTransactionsRequest { ids });

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::{PartitionIndex, ProducerEpoch, ProducerId, TopicId};

    fn marker(producer: u64, is_epoch_newer: bool) -> TransactionMarker {
        TransactionMarker {
            producer: ProducerIdentity { id: ProducerId(producer), epoch: ProducerEpoch(3) },
            is_commit: true,
            coordinator_epoch: 5,
            is_epoch_newer,
            partitions: vec![TopicPartition::new(TopicId(9), PartitionIndex(1))],
        }
    }

    fn encoded(markers: Vec<TransactionMarker>) -> Vec<u8> {
        let mut bytes = Vec::new();
        WriteTxnMarkersRequest { markers }.put(&mut bytes);
        bytes
    }

    /// Session files from releases that allowed only one marker per request must remain readable.
    #[test]
    fn single_marker_keeps_legacy_encoding() {
        for is_epoch_newer in [false, true] {
            let marker = marker(7, is_epoch_newer);
            let mut legacy = Vec::new();
            marker.producer.put(&mut legacy);
            marker.is_commit.put(&mut legacy);
            marker.coordinator_epoch.put(&mut legacy);
            marker.is_epoch_newer.put(&mut legacy);
            marker.partitions.put(&mut legacy);
            assert_eq!(encoded(vec![marker]), legacy);
        }
    }

    #[test]
    fn multiple_markers_round_trip_in_order() {
        let markers = vec![marker(7, true), marker(8, false), marker(9, true)];
        let bytes = encoded(markers.clone());
        let mut input = bytes.as_slice();
        assert_eq!(
            WriteTxnMarkersRequest::take(&mut input),
            Ok(WriteTxnMarkersRequest { markers })
        );
        assert!(input.is_empty());
    }
}
