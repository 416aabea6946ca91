//! The part of the environment that the producer's and the consumer's property tests share: three
//! scripted brokers.

use tribunal::context::{Effect, Input, Message, Payload};
use tribunal::event::Purpose;
use tribunal::ids::{
    BrokerId, BrokerSet, CorrelationId, LeaderEpoch, PartitionIndex, ProcessId, TopicId,
};
use tribunal::protocol::{MetadataPartition, MetadataResponse, MetadataTopic, Request, Response};

/// A request that a broker has not responded to yet.
pub struct PendingRequest {
    pub to: BrokerId,
    correlation: CorrelationId,
    pub request: Request,
}

impl PendingRequest {
    /// Returns the request that an effect sends, or else the server whose connection the effect
    /// closes.
    pub fn from_effect(effect: Effect) -> Result<Self, ProcessId> {
        match effect {
            Effect::Send(sent) => {
                let Payload::Request { correlation, request, .. } = sent.payload else {
                    unreachable!("clients send no responses")
                };
                let ProcessId::Broker(to) = sent.to else {
                    unreachable!("clients send only to brokers")
                };
                Ok(Self { to, correlation, request })
            }
            Effect::Close { server, .. } => Err(server),
            other => unreachable!("unexpected client effect: {other:?}"),
        }
    }

    pub fn respond(&self, response: Response) -> Input {
        let (from, correlation) = (ProcessId::Broker(self.to), self.correlation);
        Input::Message(Message::Response { from, purpose: Purpose::Client, correlation, response })
    }
}

/// Builds the metadata of the topic `orders` from the leader and the leader epoch of each
/// partition.
pub fn metadata(leaders: impl Iterator<Item = (BrokerId, u32)>) -> Response {
    let brokers: BrokerSet = (1..=3).map(BrokerId).collect();
    let partition = |(number, (leader, epoch))| MetadataPartition {
        partition: PartitionIndex(number),
        error: None,
        leader: Some(leader),
        leader_epoch: LeaderEpoch(epoch),
        replicas: Vec::new(),
        isr: brokers,
        elr: BrokerSet::EMPTY,
        last_known_elr: BrokerSet::EMPTY,
    };
    let topic = MetadataTopic {
        name: "orders".into(),
        error: None,
        id: TopicId(1),
        partitions: (0..).zip(leaders).map(partition).collect(),
    };
    MetadataResponse { brokers, topics: vec![topic] }.into()
}
