//! The requests that write and read one replica of a topic's first partition.

use std::collections::BTreeSet;

use bytes::Bytes;
use tribunal_core::record::{Record, RecordBatch, batches_of};
use tribunal_wire::messages::{delete_records as delete, fetch, list_offsets as list, produce};

use crate::session::{Session, error_name, only};

pub const LATEST: i64 = -1;
pub const EARLIEST: i64 = -2;

#[derive(Clone, Copy)]
pub struct Replica<'a> {
    pub topic: &'a str,
    pub broker: i32,
}

/// What a consumer finds when it reads a log from its start.
#[derive(Default)]
pub struct Contents {
    /// The last response.
    pub end: fetch::PartitionData,
    pub records: Vec<String>,
    pub markers: Vec<String>,
    pub empty_batches: Vec<String>,
}

impl Replica<'_> {
    pub fn produce_request(self, batch: Bytes) -> produce::ProduceRequest {
        let partition_data = vec![message!(produce::PartitionProduceData { records: Some(batch) })];
        let name = self.topic.to_owned();
        let topic_data = vec![message!(produce::TopicProduceData { name, partition_data })];
        message!(produce::ProduceRequest { acks: -1, timeout_ms: 5_000, topic_data })
    }

    pub fn list_offset(
        self,
        session: &mut Session<'_>,
        timestamp: i64,
        is_committed: bool,
    ) -> list::ListOffsetsPartitionResponse {
        let partitions = vec![message!(list::ListOffsetsPartition { timestamp })];
        let request = message!(list::ListOffsetsRequest {
            replica_id: -1,
            isolation_level: is_committed.into(),
            topics: vec![message!(list::ListOffsetsTopic { name: self.topic.into(), partitions })],
        });
        let response: list::ListOffsetsResponse =
            session.call(self.broker, "ListOffsets", 7, &request);
        only(only(response.topics).partitions)
    }

    /// Deletes all but the last `kept` offsets below the high watermark.
    pub fn delete_records(self, session: &mut Session<'_>, kept: i64) {
        let offset = (self.list_offset(session, LATEST, false).offset - kept).max(0);
        let partitions = vec![message!(delete::DeleteRecordsPartition { offset })];
        let name = self.topic.to_owned();
        let topics = vec![message!(delete::DeleteRecordsTopic { name, partitions })];
        let request = message!(delete::DeleteRecordsRequest { topics, timeout_ms: 2_000 });
        let response: delete::DeleteRecordsResponse =
            session.call(self.broker, "DeleteRecords", 2, &request);
        let result = only(only(response.topics).partitions);
        if session.observe_error("DeleteRecords", result.error_code) {
            session.observe("low watermark", result.low_watermark);
        }
    }

    fn fetch(
        self,
        session: &mut Session<'_>,
        offset: i64,
        committed: bool,
    ) -> fetch::PartitionData {
        let partition =
            message!(fetch::FetchPartition { fetch_offset: offset, partition_max_bytes: 1 << 20 });
        let topic =
            message!(fetch::FetchTopic { topic: self.topic.into(), partitions: vec![partition] });
        let request = message!(fetch::FetchRequest {
            isolation_level: committed.into(),
            topics: vec![topic],
            // Tribunal's followers serve only consumers that name a rack.
            rack_id: "rack".to_owned(),
        });
        let response: fetch::FetchResponse = session.call(self.broker, "Fetch", 12, &request);
        only(only(response.responses).partitions)
    }

    /// Reads to the end of the log. With `is_committed`, it skips the aborted transactions that the
    /// responses list, as a consumer does.
    pub fn read(self, session: &mut Session<'_>, start: i64, is_committed: bool) -> Contents {
        let mut contents = Contents::default();
        let mut position = start;
        loop {
            contents.end = self.fetch(session, position, is_committed);
            let bytes = contents.end.records.take().unwrap_or_default();
            if bytes.is_empty() {
                let error = contents.end.error_code;
                contents.records.extend((error != 0).then(|| error_name(error)));
                return contents;
            }
            let mut upcoming = contents.end.aborted_transactions.take().unwrap_or_default();
            let mut aborted = BTreeSet::new();
            for batch in batches_of(bytes) {
                let batch = batch.and_then(RecordBatch::decode).expect("the batch is valid");
                let last = batch.header.last_offset().0.cast_signed();
                let producer = batch.header.producer_id.map_or(-1, |id| id.0.cast_signed());
                let begun = upcoming.extract_if(.., |transaction| transaction.first_offset <= last);
                aborted.extend(begun.map(|transaction| transaction.producer_id));
                let attributes = batch.header.attributes;
                for record in
                    batch.records.iter().filter(|it| it.offset.0.cast_signed() >= position)
                {
                    if attributes.is_control() {
                        let is_abort = record.key.as_ref().is_some_and(|key| key.ends_with(&[0]));
                        aborted.retain(|id| !is_abort || *id != producer);
                        let kind = if is_abort { "ABORT" } else { "COMMIT" };
                        contents.markers.push(format!("{last}:{kind}"));
                    } else if !(attributes.is_transactional() && aborted.contains(&producer)) {
                        contents.records.push(notation(record));
                    }
                }
                contents.empty_batches.extend(batch.records.is_empty().then(|| last.to_string()));
                position = last + 1;
            }
        }
    }
}

/// Formats a record as `OFFSET:KEY`, followed by `-` for a tombstone.
fn notation(record: &Record) -> String {
    let key = String::from_utf8_lossy(record.key.as_deref().unwrap_or(b"_"));
    format!("{}:{key}{}", record.offset.0, if record.value.is_none() { "-" } else { "" })
}

pub fn observe_produce(session: &mut Session<'_>, response: produce::ProduceResponse) -> i16 {
    let result = only(only(response.responses).partition_responses);
    if session.observe_error("Produce", result.error_code) {
        session.observe("Produce offset", result.base_offset);
        session.observe("Produce log start", result.log_start_offset);
    } else {
        session.observe("log start in a Produce error", result.log_start_offset);
    }
    result.error_code
}
