//! A group member in the golden scripts, with its local state and its response handling.

use std::error::Error;
use std::sync::Arc;

use goldenscript::ArgumentConsumer;
use tribunal::event::{InstanceId, MemberId};
use tribunal::ids::ProducerIdentity;
use tribunal::protocol::Response;
use tribunal::time::Duration;

type Outcome<T> = Result<T, Box<dyn Error>>;

/// A member's local state.
#[derive(Clone)]
pub struct Client {
    pub id: MemberId,
    pub generation: i32,
    pub instance: Option<InstanceId>,
    pub topics: Vec<String>,
    pub protocols: Vec<String>,
    pub session: Duration,
    pub rebalance_timeout: Duration,
    /// The transactional producer that commits offsets for this member.
    pub producer: Option<ProducerIdentity>,
}

impl Client {
    pub fn new() -> Self {
        Self {
            id: MemberId::default(),
            generation: -1,
            instance: None,
            topics: vec!["orders".to_owned()],
            protocols: vec!["range".to_owned()],
            session: Duration::from_millis(1_000),
            rebalance_timeout: Duration::from_millis(2_000),
            producer: None,
        }
    }

    pub fn handle_response(&mut self, response: &Response) {
        match response {
            Response::JoinGroup(joined) if joined.error.is_none() => {
                (self.id, self.generation) = (joined.member.clone(), joined.generation);
            }
            Response::JoinGroup(joined) if self.id.is_empty() => self.id = joined.member.clone(),
            Response::ConsumerGroupHeartbeat(heartbeat) if heartbeat.error.is_none() => {
                (self.id, self.generation) = (heartbeat.member.clone(), heartbeat.epoch);
            }
            Response::InitProducerId(initialized) => self.producer = initialized.result.ok(),
            _ => {}
        }
    }

    /// Applies a command's arguments to the group member. Changes to the member's settings persist,
    /// but overrides of the member ID and generation apply only to the current request.
    pub fn with_overrides(&mut self, args: &mut ArgumentConsumer<'_>) -> Outcome<Self> {
        let split_list = |list: &str| {
            list.split('/').filter(|token| !token.is_empty()).map(str::to_owned).collect()
        };
        if let Some(instance) = args.take_key("instance") {
            self.instance = Some(Arc::new(instance.to_owned()));
        }
        if let Some(topics) = args.take_key("topics") {
            self.topics = split_list(topics);
        }
        if let Some(protocols) = args.take_key("protocols") {
            self.protocols = split_list(protocols);
        }
        if let Some(session) = args.take_key("session") {
            self.session = millis(session)?;
        }
        if let Some(rebalance_timeout) = args.take_key("rebalance") {
            self.rebalance_timeout = millis(rebalance_timeout)?;
        }
        let mut overridden = self.clone();
        if let Some(id) = args.take_key("id") {
            overridden.id = MemberId::new(if id == "none" { String::new() } else { id.to_owned() });
        }
        if let Some(generation) = args.take_key("generation").or(args.take_key("epoch")) {
            overridden.generation = generation.parse()?;
        }
        Ok(overridden)
    }
}

/// Parses a duration in milliseconds.
pub fn millis(token: &str) -> Outcome<Duration> {
    Ok(Duration::from_millis(token.parse()?))
}
