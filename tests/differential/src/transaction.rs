//! A producer's requests to the transaction coordinator and to the group coordinator.

use std::time::Duration;

use tribunal_core::error::ErrorCode;
use tribunal_wire::messages::{
    add_offsets_to_txn as add_offsets, add_partitions_to_txn as add, end_txn,
    init_producer_id as init, txn_offset_commit as commit,
};

use crate::offsets::{GROUP, Identity};
use crate::session::{Session, only};

#[derive(Clone)]
pub struct Producer {
    pub transactional_id: Option<String>,
    /// Whether the producer uses version 2 of the transaction protocol (KIP-890).
    pub is_version_2: bool,
    pub id: i64,
    pub epoch: i16,
    pub sequence: u32,
    /// Whether the partition was added to the open transaction, in version 1.
    pub has_added: bool,
    timeout_ms: i32,
    last_end: Option<end_txn::EndTxnRequest>,
}

impl Producer {
    pub fn new(transactional_id: Option<String>, is_version_2: bool, timeout_ms: i32) -> Self {
        Self {
            transactional_id,
            is_version_2,
            id: -1,
            epoch: -1,
            sequence: 0,
            has_added: false,
            timeout_ms,
            last_end: None,
        }
    }

    fn name(&self) -> String {
        self.transactional_id.clone().expect("the step needs a transactional producer")
    }

    /// Obtains a producer ID, or bumps the epoch if the producer already has one.
    pub fn init(&mut self, session: &mut Session<'_>, broker: i32) {
        let request = message!(init::InitProducerIdRequest {
            transactional_id: self.transactional_id.clone(),
            transaction_timeout_ms: self.timeout_ms,
            producer_id: self.id,
            producer_epoch: self.epoch,
        });
        for _ in 0..100 {
            let response: init::InitProducerIdResponse =
                session.call(broker, "InitProducerId", 4, &request);
            if session.observe_error("InitProducerId", response.error_code) {
                session.observe("InitProducerId epoch", response.producer_epoch);
                self.id = response.producer_id;
                self.epoch = response.producer_epoch;
                self.sequence = 0;
                self.has_added = false;
            }
            if !matches!(
                ErrorCode::from_number(response.error_code),
                Some(ErrorCode::ConcurrentTransactions | ErrorCode::CoordinatorLoadInProgress)
            ) {
                return;
            }
            session.cluster.wait(Duration::from_millis(3));
        }
    }

    pub fn add_partition(&mut self, session: &mut Session<'_>, broker: i32, topic: &str) {
        let topic =
            message!(add::AddPartitionsToTxnTopic { name: topic.into(), partitions: vec![0] });
        let request = message!(add::AddPartitionsToTxnRequest {
            v3_and_below_transactional_id: self.name(),
            v3_and_below_producer_id: self.id,
            v3_and_below_producer_epoch: self.epoch,
            v3_and_below_topics: vec![topic],
        });
        let response: add::AddPartitionsToTxnResponse =
            session.call(broker, "AddPartitionsToTxn", 3, &request);
        let result = only(only(response.results_by_topic_v3_and_below).results_by_partition);
        self.has_added = session.observe_error("AddPartitionsToTxn", result.partition_error_code);
    }

    pub fn add_offsets(&self, session: &mut Session<'_>, broker: i32) {
        let request = message!(add_offsets::AddOffsetsToTxnRequest {
            transactional_id: self.name(),
            producer_id: self.id,
            producer_epoch: self.epoch,
            group_id: session.name(GROUP),
        });
        let response: add_offsets::AddOffsetsToTxnResponse =
            session.call(broker, "AddOffsetsToTxn", 3, &request);
        session.observe_error("AddOffsetsToTxn", response.error_code);
    }

    /// Commits the number of the step as the offset of a partition.
    pub fn commit_offset(
        &self,
        session: &mut Session<'_>,
        broker: i32,
        member: &Identity,
        topic: &str,
        partition_index: i32,
    ) {
        let partitions = vec![message!(commit::TxnOffsetCommitRequestPartition {
            partition_index,
            committed_offset: session.step_number(),
        })];
        let name = session.name(topic);
        let request = message!(commit::TxnOffsetCommitRequest {
            transactional_id: self.name(),
            group_id: session.name(GROUP),
            producer_id: self.id,
            producer_epoch: self.epoch,
            generation_id: member.epoch,
            member_id: member.member_id.clone(),
            group_instance_id: member.instance_id.clone(),
            topics: vec![message!(commit::TxnOffsetCommitRequestTopic { name, partitions })],
        });
        let version = if self.is_version_2 { 5 } else { 4 };
        let response: commit::TxnOffsetCommitResponse =
            session.call(broker, "TxnOffsetCommit", version, &request);
        session.observe_error("TxnOffsetCommit", only(only(response.topics).partitions).error_code);
    }

    pub fn end(&mut self, session: &mut Session<'_>, broker: i32, committed: bool, is_lost: bool) {
        self.last_end = Some(message!(end_txn::EndTxnRequest {
            transactional_id: self.name(),
            producer_id: self.id,
            producer_epoch: self.epoch,
            committed,
        }));
        let Some(response) = self.send_last_end(session, broker).filter(|_| !is_lost) else {
            return;
        };
        self.has_added = false;
        if self.is_version_2 {
            self.epoch = response.producer_epoch;
            self.sequence = 0;
        }
    }

    /// Sends the most recent EndTxn request, and returns the response if it has no error.
    pub fn send_last_end(
        &self,
        session: &mut Session<'_>,
        broker: i32,
    ) -> Option<end_txn::EndTxnResponse> {
        let version = if self.is_version_2 { 5 } else { 4 };
        let response: end_txn::EndTxnResponse =
            session.call(broker, "EndTxn", version, self.last_end.as_ref()?);
        session.observe_error("EndTxn", response.error_code).then(|| {
            session.observe("EndTxn epoch", response.producer_epoch);
            response
        })
    }
}
