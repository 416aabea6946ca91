//! Builds the requests and responses that the transaction scripts send.

use goldenscript::ArgumentConsumer;
use tribunal::controller::image::MetadataImage;
use tribunal::event::{Acks, TRANSACTIONS_TOPIC, TransactionalId};
use tribunal::ids::{BrokerId, ProducerEpoch, ProducerId, ProducerIdentity, TopicPartition};
use tribunal::protocol::{
    AddPartitionsToTxnRequest, AllocateProducerIdsResponse, CreateTopicsRequest,
    DescribeTransactionsRequest, EndTxnRequest, InitProducerIdRequest, NewTopic, Request, Response,
    TransactionalProducer, WriteTxnMarkersResponse,
};
use tribunal::record::stamp_transactional;
use tribunal::time::Duration;
use tribunal_tests::fixtures::{batch_of_one, produce_request};

use crate::golden::groups::parse_partition;
use crate::golden::scripts::{Outcome, parse_duration, parse_error_code, remaining_args};

/// The default timeout of requests and transactions.
pub const TIMEOUT: Duration = Duration::from_millis(60_000);

/// Builds the request that creates `orders`, and `__transaction_state` with the given assignment.
pub fn create_topics(assignment: &str) -> Outcome<CreateTopicsRequest> {
    let topic = |name: &str, assignment: &str| -> Outcome<NewTopic> {
        let replicas = |list: &str| list.split(',').map(|id| id.parse().map(BrokerId)).collect();
        Ok(NewTopic {
            name: name.to_owned(),
            partitions: 1,
            replication_factor: 1,
            assignment: assignment.split(';').map(replicas).collect::<Result<_, _>>()?,
            config: vec![("min.insync.replicas".to_owned(), "2".to_owned())],
        })
    };
    let topics = vec![topic("orders", "3;2")?, topic(TRANSACTIONS_TOPIC, assignment)?];
    Ok(CreateTopicsRequest { topics, timeout: TIMEOUT })
}

/// Builds the client request for a command.
pub fn request(
    name: &str,
    args: &mut ArgumentConsumer<'_>,
    image: &MetadataImage,
) -> Outcome<Request> {
    Ok(match name {
        "init" => InitProducerIdRequest {
            transactional_id: parse_id(args).ok(),
            present: args.next_pos().map(parse_producer).transpose()?,
            timeout: args.take_key("timeout").map_or(Ok(TIMEOUT), |it| parse_duration(Some(it)))?,
        }
        .into(),
        "add" | "verify" => AddPartitionsToTxnRequest {
            transaction: parse_transaction(args)?,
            partitions: parse_partitions(args, image)?,
            is_verification: name == "verify",
        }
        .into(),
        "commit" | "abort" => EndTxnRequest {
            transaction: parse_transaction(args)?,
            is_commit: name == "commit",
            keeps_epoch: is_before_version_2(args)?,
        }
        .into(),
        "describe" => DescribeTransactionsRequest { ids: vec![parse_id(args)?] }.into(),
        "produce" => {
            let TransactionalProducer { id, producer } = parse_transaction(args)?;
            let [partition] = parse_partitions(args, image)?[..] else {
                return Err("expected exactly one partition".into());
            };
            let batch = stamp_transactional(&batch_of_one("a"), producer);
            let mut request = produce_request(partition, batch, Acks::All, TIMEOUT);
            request.transactional_id = Some(id);
            request.adds_own_partitions = is_before_version_2(args)?;
            request.into()
        }
        _ => return Err(format!("unknown command `{name}`").into()),
    })
}

/// Builds the response with which a script completes a held request.
pub fn response(
    request: &Request,
    result: &str,
    args: &mut ArgumentConsumer<'_>,
) -> Outcome<Response> {
    Ok(match (request, result) {
        (Request::WriteTxnMarkers(request), "NONE") => {
            let partitions = request.partitions().map(|partition| (partition, None)).collect();
            WriteTxnMarkersResponse { partitions }.into()
        }
        (Request::WriteTxnMarkers(_), "empty") => {
            WriteTxnMarkersResponse { partitions: Vec::new() }.into()
        }
        (Request::AllocateProducerIds(_), "NONE") => {
            let first = ProducerId(args.take_key("first").ok_or("expected first=ID")?.parse()?);
            let count = args.take_key("count").ok_or("expected count=N")?.parse()?;
            AllocateProducerIdsResponse { result: Ok((first, count)) }.into()
        }
        _ => request.refused(parse_error_code(result)?),
    })
}

/// Parses the next argument as a transactional ID.
pub fn parse_id(args: &mut ArgumentConsumer<'_>) -> Outcome<TransactionalId> {
    Ok(args.next_pos().ok_or("expected a transactional ID")?.to_owned().into())
}

fn parse_producer(text: &str) -> Outcome<ProducerIdentity> {
    let (id, epoch) = text.split_once("@e").ok_or("expected a producer, such as 0@e1")?;
    Ok(ProducerIdentity { id: ProducerId(id.parse()?), epoch: ProducerEpoch(epoch.parse()?) })
}

fn parse_transaction(args: &mut ArgumentConsumer<'_>) -> Outcome<TransactionalProducer> {
    let id = parse_id(args)?;
    Ok(TransactionalProducer { id, producer: parse_producer(args.next_pos().unwrap_or_default())? })
}

fn parse_partitions(
    args: &mut ArgumentConsumer<'_>,
    image: &MetadataImage,
) -> Outcome<Vec<TopicPartition>> {
    let resolve = |name: &String| {
        let named = parse_partition(name);
        let topic = image.topic_by_name(&named.topic).filter(|topic| topic.name == "orders");
        Ok(TopicPartition::new(
            topic.ok_or("expected a partition of `orders`")?.id,
            named.partition,
        ))
    };
    remaining_args(args).iter().map(resolve).collect()
}

fn is_before_version_2(args: &mut ArgumentConsumer<'_>) -> Outcome<bool> {
    Ok(args.take_key("version").unwrap_or("2").parse::<u8>()? < 2)
}
