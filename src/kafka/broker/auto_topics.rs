//! Creates topics automatically when clients first need them.
//!
//! The broker asks the controller to create `__consumer_offsets` when the first consumer group
//! needs it, and `__transaction_state` when the first transactional producer needs it. Any other
//! topic is created when a Metadata request first names it, provided that the client sets
//! `allow.auto.create.topics` and the broker sets `auto.create.topics.enable`.
//!
//! The client never sees the controller's response. Instead, the client receives
//! UNKNOWN_TOPIC_OR_PARTITION and retries. If the topic cannot be created, for example because its
//! replication factor exceeds the number of brokers, the client keeps retrying until it times out.
//!
//! Invariant: this broker has at most one request in flight per topic. Several brokers may request
//! the same topic, but the controller creates the topic only once.
//!
//! Source: Kafka's `AutoTopicCreationManager`.
//!
//! Kafka differs: if the connection is lost, Kafka retries the request for one minute. This broker
//! drops the request, and the next client request triggers another attempt.
//!
//! Not modeled: topic creation quotas.

use super::Broker;
use tribunal_model::context::Context;
use tribunal_model::event::{OFFSETS_TOPIC, Purpose, SHARE_STATE_TOPIC, TRANSACTIONS_TOPIC};
use tribunal_model::ids::CorrelationId;
use tribunal_model::protocol::{CreateTopicsRequest, NewTopic};
use tribunal_model::time::Instant;

/// The topic creation requests that are waiting for a response from the controller.
#[derive(Clone, Debug, Default)]
pub struct AutoTopics {
    in_flight: Vec<TopicRequest>,
}

#[derive(Clone, Debug)]
struct TopicRequest {
    topics: Vec<String>,
    correlation: CorrelationId,
    /// The time at which the request times out.
    deadline: Instant,
}

impl AutoTopics {
    fn is_in_flight(&self, topic: &str) -> bool {
        self.in_flight.iter().any(|request| request.topics.iter().any(|name| name == topic))
    }
}

impl Broker {
    /// Asks the controller to create the given topics, skipping any topic that has a request in
    /// flight. Clients retry until the topics exist.
    pub(super) fn create_topics_on_demand<'n>(
        &mut self,
        names: impl Iterator<Item = &'n str>,
        cx: &mut Context<'_>,
    ) {
        let now = cx.mono();
        // Expire old requests, so that a lost response does not block their topics forever.
        self.auto_topics.in_flight.retain(|request| now < request.deadline);
        // Until the broker has caught up with the metadata log, an existing topic may appear to be
        // missing.
        if !self.lifecycle.is_caught_up() {
            return;
        }
        let Some(controller) = self.core.metadata.leader() else { return };
        let mut topics: Vec<String> = Vec::new();
        for name in names {
            let is_requested =
                self.auto_topics.is_in_flight(name) || topics.iter().any(|other| other == name);
            if !is_requested {
                topics.push(name.to_owned());
            }
        }
        if topics.is_empty() {
            return;
        }
        let timeout = self.core.setup.config.controller_socket_timeout;
        let request = CreateTopicsRequest {
            topics: topics.iter().map(|name| self.topic_with_defaults(name)).collect(),
            timeout,
        };
        let correlation = self.forwarding.next_correlation();
        self.auto_topics.in_flight.push(TopicRequest {
            topics,
            correlation,
            deadline: now.plus(timeout),
        });
        cx.request(controller, Purpose::ToController, correlation, request.into());
    }

    /// Returns the definition of a new topic that uses this broker's defaults.
    #[must_use]
    pub fn topic_with_defaults(&self, name: &str) -> NewTopic {
        let config = &self.core.setup.config;
        let pair = |key: &str, value: String| (key.to_owned(), value);
        let (partitions, replicas, overrides) = match name {
            // Internal topics are compacted because only the latest record for each key matters.
            // Time-based retention would lose the offsets of an idle group and the epoch of an idle
            // producer.
            OFFSETS_TOPIC => (
                config.offsets_topic_partitions,
                config.offsets_topic_replication,
                vec![
                    pair("cleanup.policy", "compact".to_owned()),
                    pair("segment.bytes", config.offsets_topic_segment_bytes.to_string()),
                ],
            ),
            TRANSACTIONS_TOPIC => (
                config.transactions_topic_partitions,
                config.transactions_topic_replication,
                vec![
                    pair("cleanup.policy", "compact".to_owned()),
                    pair("segment.bytes", config.transactions_topic_segment_bytes.to_string()),
                    pair("min.insync.replicas", config.transactions_topic_min_isr.to_string()),
                    pair("unclean.leader.election.enable", "false".to_owned()),
                ],
            ),
            // The records of a share partition are updates that build on each other, so the topic
            // is neither compacted nor expired.
            SHARE_STATE_TOPIC => (
                config.share_topic_partitions,
                config.share_topic_replication,
                vec![
                    pair("cleanup.policy", "delete".to_owned()),
                    pair("segment.bytes", config.share_topic_segment_bytes.to_string()),
                    pair("min.insync.replicas", config.share_topic_min_isr.to_string()),
                    pair("retention.ms", "-1".to_owned()),
                ],
            ),
            _ => (config.num_partitions, config.default_replication_factor, Vec::new()),
        };
        NewTopic {
            name: name.to_owned(),
            partitions,
            replication_factor: u16::try_from(replicas).unwrap_or(u16::MAX),
            assignment: Vec::new(),
            config: overrides,
        }
    }

    /// Completes the topic creation request with the given correlation ID. Returns `false` if there
    /// is no such request.
    pub(super) fn complete_topic_request(&mut self, correlation: CorrelationId) -> bool {
        let before = self.auto_topics.in_flight.len();
        self.auto_topics.in_flight.retain(|request| request.correlation != correlation);
        self.auto_topics.in_flight.len() < before
    }

    /// Discards the in-flight requests after the connection to the controller is lost. Clients that
    /// still need the topics will retry.
    pub(super) fn clear_topic_requests(&mut self) {
        self.auto_topics.in_flight.clear();
    }
}
