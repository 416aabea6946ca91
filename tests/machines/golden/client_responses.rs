//! Builds broker responses for the client under test from script arguments.

use bytes::Bytes;
use goldenscript::ArgumentConsumer;
use tribunal::error::ErrorCode;
use tribunal::ids::{
    BrokerId, BrokerSet, LeaderEpoch, Offset, PartitionIndex, ProducerEpoch, ProducerId,
    ProducerIdentity, TopicId,
};
use tribunal::protocol::{
    CreateTopicsResponse, CreatedTopic, EndOffset, FetchResponse, FetchedPartition,
    InitProducerIdResponse, LeaderIdAndEpoch, ListOffsetsResponse, ListedOffset, MetadataPartition,
    MetadataResponse, MetadataTopic, OffsetForLeaderEpochResponse, ProduceResponse,
    ProducedPartition, Request, Response,
};
use tribunal::record::{BatchBuilder, restamp};
use tribunal::time::Timestamp;

use super::{Harness, broker};
use crate::golden::scripts::{Outcome, parse_error_code as code};

impl Harness {
    pub(super) fn metadata_response(
        &mut self,
        request: &Request,
        args: &mut ArgumentConsumer<'_>,
    ) -> Outcome<Response> {
        let Request::Metadata(request) = request else { return Err("not Metadata".into()) };
        let listed = args.take_key("brokers").unwrap_or("1,2,3");
        let brokers: BrokerSet = listed
            .split(',')
            .filter(|id| !id.is_empty())
            .map(|id| id.parse().map(BrokerId))
            .collect::<Result<_, _>>()?;
        let error = args.take_key("error").map(code).transpose()?;
        let others: Vec<String> = args
            .take_key("others")
            .into_iter()
            .flat_map(|list| list.split(','))
            .map(str::to_owned)
            .collect();
        if let Some(id) = args.take_key("id") {
            self.topic = TopicId(id.parse()?);
        }
        let mut partitions = Vec::new();
        while let Some((partition, arg)) = args.next_key() {
            let (leader, epoch) = arg.split_once("@e").ok_or("b1@e0 or none@e0?")?;
            let leader = if leader == "none" { None } else { Some(broker(leader)?) };
            partitions.push(MetadataPartition {
                partition: PartitionIndex(partition.parse()?),
                error: leader.is_none().then_some(ErrorCode::LeaderNotAvailable),
                leader,
                leader_epoch: LeaderEpoch(epoch.parse()?),
                replicas: Vec::new(),
                isr: brokers,
                elr: BrokerSet::EMPTY,
                last_known_elr: BrokerSet::EMPTY,
            });
        }
        // The first requested topic gets the ID that the script specifies, and the other topics get
        // consecutive IDs.
        let mut names = request.topics.clone();
        names.extend(others.into_iter().filter(|name| !request.topics.contains(name)));
        let topic = |(name, id): (String, u32)| MetadataTopic {
            name,
            error,
            id: TopicId(self.topic.0 + id),
            partitions: partitions.clone(),
        };
        Ok(MetadataResponse { brokers, topics: names.into_iter().zip(0..).map(topic).collect() }
            .into())
    }

    /// Builds the response from a producer ID such as `7`, or from an error name.
    pub(super) fn init_producer_id_response(
        &mut self,
        _: &Request,
        args: &mut ArgumentConsumer<'_>,
    ) -> Outcome<Response> {
        let arg = args.next_pos().ok_or("which id?")?;
        let result = match arg.parse() {
            Ok(id) => Ok(ProducerIdentity { id: ProducerId(id), epoch: ProducerEpoch(0) }),
            Err(_) => Err(code(arg)?),
        };
        Ok(InitProducerIdResponse { result }.into())
    }

    pub(super) fn produce_response(
        &mut self,
        request: &Request,
        args: &mut ArgumentConsumer<'_>,
    ) -> Outcome<Response> {
        let Request::Produce(request) = request else { return Err("not Produce".into()) };
        let current_leader = args.take_key("leader").map(parse_leader).transpose()?;
        let mut partitions = Vec::new();
        for requested in &request.partitions {
            let arg = args
                .take_key(&requested.partition.partition.to_string())
                .ok_or("each requested partition is answered")?;
            let result = match arg.parse() {
                Ok(offset) => Ok(Offset(offset)),
                Err(_) => Err(code(arg)?),
            };
            let (partition, log_start_offset) = (requested.partition, Offset::ZERO);
            partitions.push(ProducedPartition {
                partition,
                result,
                log_append_time: None,
                log_start_offset,
                current_leader,
            });
        }
        Ok(ProduceResponse { partitions }.into())
    }

    pub(super) fn fetch_response(
        &mut self,
        request: &Request,
        args: &mut ArgumentConsumer<'_>,
    ) -> Outcome<Response> {
        let Request::Fetch(request) = request else { return Err("not Fetch".into()) };
        let current_leader = args.take_key("leader").map(parse_leader).transpose()?;
        let high_watermark = Offset(args.take_key("hw").unwrap_or("0").parse()?);
        let preferred_read_replica = args.take_key("prefers").map(broker).transpose()?;
        let mut partitions = Vec::new();
        for requested in &request.partitions {
            let arg = args.take_key(&requested.partition.partition.to_string()).unwrap_or("");
            let mut fetched = FetchedPartition {
                high_watermark,
                ..FetchedPartition::from_error(requested.partition, ErrorCode::InvalidRequest, None)
            };
            fetched.error = None;
            fetched.preferred_read_replica = preferred_read_replica;
            match code(arg) {
                Ok(code) => {
                    fetched =
                        FetchedPartition::from_error(requested.partition, code, current_leader);
                }
                Err(_) => {
                    for batch in arg.split(',').filter(|batch| !batch.is_empty()) {
                        fetched.batches.push(parse_batch(batch)?);
                    }
                }
            }
            partitions.push(fetched);
        }
        Ok(FetchResponse { error: None, partitions }.into())
    }

    pub(super) fn list_offsets_response(
        &mut self,
        request: &Request,
        args: &mut ArgumentConsumer<'_>,
    ) -> Outcome<Response> {
        let Request::ListOffsets(request) = request else { return Err("not ListOffsets".into()) };
        let mut partitions = Vec::new();
        for requested in &request.partitions {
            let arg = args
                .take_key(&requested.partition.partition.to_string())
                .ok_or("each requested partition is answered")?;
            let (offset, error) = match arg {
                "none" => (None, None),
                arg => match arg.parse() {
                    Ok(offset) => (Some(Offset(offset)), None),
                    Err(_) => (None, Some(code(arg)?)),
                },
            };
            partitions.push(ListedOffset {
                partition: requested.partition,
                error,
                offset,
                timestamp: None,
                leader_epoch: None,
            });
        }
        Ok(ListOffsetsResponse { partitions }.into())
    }

    pub(super) fn epoch_end_response(
        &mut self,
        request: &Request,
        args: &mut ArgumentConsumer<'_>,
    ) -> Outcome<Response> {
        let Request::OffsetForLeaderEpoch(request) = request else {
            return Err("not OffsetForLeaderEpoch".into());
        };
        let mut partitions = Vec::new();
        for requested in &request.partitions {
            let arg = args
                .take_key(&requested.partition.partition.to_string())
                .ok_or("each requested partition is answered")?;
            let mut end = EndOffset {
                partition: requested.partition,
                error: None,
                leader_epoch: None,
                end_offset: None,
            };
            match arg.split_once(':') {
                Some((epoch, offset)) => {
                    end.leader_epoch = Some(LeaderEpoch(epoch.trim_start_matches('e').parse()?));
                    end.end_offset = Some(Offset(offset.parse()?));
                }
                None if arg == "none" => {}
                None => end.error = Some(code(arg)?),
            }
            partitions.push(end);
        }
        Ok(OffsetForLeaderEpochResponse { partitions }.into())
    }

    pub(super) fn create_topics_response(
        &mut self,
        request: &Request,
        args: &mut ArgumentConsumer<'_>,
    ) -> Outcome<Response> {
        let Request::CreateTopics(request) = request else { return Err("not CreateTopics".into()) };
        let mut topics = Vec::new();
        for requested in &request.topics {
            let result = match args.next_pos() {
                None | Some("done") => Ok(self.topic),
                Some(arg) => Err(code(arg)?),
            };
            topics.push(CreatedTopic { name: requested.name.clone(), result });
        }
        Ok(CreateTopicsResponse { topics }.into())
    }
}

fn parse_leader(text: &str) -> Outcome<LeaderIdAndEpoch> {
    let (name, epoch) = text.split_once("@e").ok_or("b1@e0?")?;
    Ok(LeaderIdAndEpoch { leader: broker(name)?, epoch: LeaderEpoch(epoch.parse()?) })
}

/// Parses a batch such as `10..12@e1`, where the range is inclusive. A trailing `!` corrupts the
/// batch's last byte.
fn parse_batch(text: &str) -> Outcome<Bytes> {
    let (text, is_damaged) = text.strip_suffix('!').map_or((text, false), |text| (text, true));
    let (range, epoch) = text.split_once("@e").ok_or("10..12@e0?")?;
    let (first, last) = range.split_once("..").ok_or("10..12@e0?")?;
    let (first, last): (u64, u64) = (first.parse()?, last.parse()?);
    let mut builder = BatchBuilder::new(Timestamp::RUN_START);
    for offset in first..=last {
        builder.append(Timestamp::RUN_START, None, Some(format!("v{offset}").as_bytes()), &[]);
    }
    let batch = restamp(&builder.build(), Offset(first), LeaderEpoch(epoch.parse()?), None);
    let mut bytes = batch.to_vec();
    if let Some(last) = bytes.last_mut().filter(|_| is_damaged) {
        *last ^= 0xff;
    }
    Ok(Bytes::from(bytes))
}
