//! Producer requests in cluster scripts. The requests use `orders-0` unless a command names another
//! partition, and belong to the transactional ID `tx` with producer ID 0 and epoch 0.

use std::sync::Arc;

use goldenscript::ArgumentConsumer;
use tribunal::event::{Acks, ProducerFacts};
use tribunal::ids::{ProducerIdentity, Sequence};
use tribunal::protocol::{
    AddPartitionsToTxnRequest, CoordinatorType, DescribeProducersRequest, FindCoordinatorRequest,
    InitProducerIdRequest, ProduceRequest, Request, TransactionalProducer,
};
use tribunal::record::stamp_producer;
use tribunal::time::Duration;
use tribunal_tests::fixtures::{batch_of_one, produce_request};

use super::World;
use crate::golden::groups::parse_partition;
use crate::golden::scripts::Outcome;

/// Builds the request of a `producer` command.
pub fn request(world: &World, args: &mut ArgumentConsumer<'_>) -> Outcome<Request> {
    let partition = world.partition(&parse_partition(args.take_key("partition").unwrap_or("0")));
    let (id, producer) = (Arc::new("tx".to_owned()), ProducerIdentity::default());
    let (partitions, timeout) = (vec![partition], Duration::from_secs(3));
    Ok(match args.next_pos() {
        Some("describe") => DescribeProducersRequest { partitions }.into(),
        Some("find") => {
            FindCoordinatorRequest { of: CoordinatorType::Transaction, groups: vec![id] }.into()
        }
        Some("init") => {
            InitProducerIdRequest { transactional_id: Some(id), timeout, present: None }.into()
        }
        Some("add") => {
            let transaction = TransactionalProducer { id, producer };
            AddPartitionsToTxnRequest { transaction, partitions, is_verification: false }.into()
        }
        Some("send") => {
            let base_sequence = Sequence(args.next_pos().ok_or("expected a sequence")?.parse()?);
            let facts = ProducerFacts { id: producer.id, epoch: producer.epoch, base_sequence };
            let batch = stamp_producer(&batch_of_one("a"), facts, true);
            let request = produce_request(partition, batch, Acks::All, timeout);
            ProduceRequest { transactional_id: Some(id), adds_own_partitions: true, ..request }
                .into()
        }
        _ => return Err("expected describe, find, init, add or send".into()),
    })
}
