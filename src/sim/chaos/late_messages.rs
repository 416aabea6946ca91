//! Delays messages beyond the timeouts of their protocols (`late-requests` and `stale-members` in
//! `[chaos]`).
//!
//! **Late requests.** A broker whose request times out closes the connection and retries on a new
//! one. The first request can still arrive, after its retry and after later requests. Only the
//! epochs in the request then keep it from taking effect.
//!
//! **Stale members.** A group member that misses a rebalance still claims its former partitions
//! when it next contacts the coordinator. The coordinator and the assignor must prefer the newer
//! owner (KIP-792, KIP-848). These faults only delay or block messages, so every such claim is one
//! that a correct client can send.
//!
//! Invariant: every delay ends within the `[chaos]` period.

use super::generator::{FaultGenerator, GeneratedFault};
use super::slow_messages::{MessageKind, message_kinds};
use tribunal_model::choice::{ChoiceKind, Distribution, Subject};
use tribunal_model::config::GroupProtocol;
use tribunal_model::event::ApiKey;
use tribunal_model::ids::ProcessId;
use tribunal_model::time::Duration;
use tribunal_scenario::internal::{Effect, Selector};
use tribunal_scenario::{Chaos, ChaosKind, MessageSpec, Scenario};

/// The requests of brokers that can arrive late.
const LATE_APIS: [ApiKey; 4] =
    [ApiKey::Fetch, ApiKey::AlterPartition, ApiKey::AddPartitionsToTxn, ApiKey::WriteTxnMarkers];
/// The `Subject` IDs of this module's random choices, which do not collide with those of any
/// [`ChaosKind`].
const REQUEST_SUBJECT: u64 = 3_000;
const MEMBER_SUBJECT: u64 = 4_000;
/// The minimum number of faults in each sequence, which matters if the timeouts are long compared
/// to the `[chaos]` period.
const FAULTS_MIN: u64 = 4;

/// The requests and members that can be delayed. A list is empty if its option is not set.
#[derive(Debug, Default)]
pub(super) struct LatePlan {
    requests: Vec<MessageKind>,
    request_timeout: Duration,
    members: Vec<Member>,
    brokers: Vec<Selector>,
}

#[derive(Debug)]
struct Member {
    process: ProcessId,
    is_classic: bool,
    session_timeout: Duration,
    rebalance_timeout: Duration,
    request_timeout: Duration,
}

impl LatePlan {
    pub(super) fn new(scenario: &Scenario) -> Self {
        let cluster = &scenario.cluster;
        let mut plan = Self {
            request_timeout: cluster
                .config
                .request_timeout
                .max(cluster.config.replica_socket_timeout),
            brokers: cluster.broker_ids().map(ProcessId::Broker).map(Selector::Process).collect(),
            ..Self::default()
        };
        if scenario.strategy.has_late_requests {
            plan.requests = message_kinds(scenario);
            plan.requests.retain(|kind| {
                kind.from == plan.brokers
                    && !kind.message.is_response
                    && LATE_APIS.contains(&kind.message.api)
            });
        }
        for consumer in scenario.consumers.iter().filter(|_| scenario.strategy.has_stale_members) {
            let (setup, config) = (&consumer.setup, &consumer.setup.config);
            if config.group_id.is_some() && (!setup.subscribe.is_empty() || setup.pattern.is_some())
            {
                let is_classic = config.group_protocol == GroupProtocol::Classic;
                plan.members.push(Member {
                    process: setup.process,
                    is_classic,
                    session_timeout: if is_classic {
                        config.session_timeout
                    } else {
                        cluster.config.group_consumer_session_timeout
                    },
                    rebalance_timeout: config.max_poll_interval,
                    request_timeout: config.request_timeout,
                });
            }
        }
        plan
    }

    /// Returns the mean interval between two late requests, or `None` if no request can be late.
    pub(super) fn request_interval(&self, chaos: &Chaos) -> Option<Duration> {
        (!self.requests.is_empty())
            .then(|| limit_interval(Duration(self.request_timeout.0 / 2), chaos))
    }

    /// Returns the mean interval between two faults for members, or `None` if no member can become
    /// stale.
    pub(super) fn member_interval(&self, chaos: &Chaos) -> Option<Duration> {
        self.members.iter().map(|member| limit_interval(member.session_timeout, chaos)).min()
    }
}

fn limit_interval(interval: Duration, chaos: &Chaos) -> Duration {
    interval.min(Duration(chaos.until.since(chaos.from).0 / FAULTS_MIN))
}

impl FaultGenerator<'_> {
    /// Generates a delay for one kind of request. The fault ends before the request times out, so
    /// the retry is not delayed.
    pub(super) fn late_request(&mut self, chaos: &Chaos) -> Option<GeneratedFault> {
        let setup = self.bounds.setup;
        let plan = &setup.chaos_plan.late;
        let MessageKind { message, from, to } = self.pick_item(REQUEST_SUBJECT, &plan.requests)?;
        // Before transaction.version 2, Kafka has no protection against a late marker that ends the
        // next transaction (KIP-890).
        if message.api == ApiKey::WriteTxnMarkers && !setup.has_transaction_epochs {
            return None;
        }
        // Brokers fetch constantly, so delaying the fetches of all brokers would stop the cluster.
        let from = if message.api == ApiKey::Fetch {
            vec![self.pick_item(REQUEST_SUBJECT + 1, from)?.clone()]
        } else {
            from.clone()
        };
        let delay = self.longer_than(REQUEST_SUBJECT, plan.request_timeout);
        self.delay(
            chaos,
            MessageKind { message: *message, from, to: to.clone() },
            delay,
            Duration(plan.request_timeout.0 / 3),
        )
    }

    /// Generates a fault that makes one member miss a change of its group's assignment.
    pub(super) fn stale_member(&mut self, chaos: &Chaos) -> Option<GeneratedFault> {
        let setup = self.bounds.setup;
        let plan = &setup.chaos_plan.late;
        let member = self.pick_item(MEMBER_SUBJECT, &plan.members)?;
        let index = setup.index_of(member.process);
        if !self.bounds.may_inject(ChaosKind::ClientPause, index) {
            return None;
        }
        let is_classic = member.is_classic != self.bounds.slots[index].is_protocol_switched;
        let late_apis: &[Option<ApiKey>] = if is_classic {
            &[None, Some(ApiKey::JoinGroup), Some(ApiKey::SyncGroup)]
        } else {
            &[None, Some(ApiKey::ConsumerGroupHeartbeat)]
        };
        let (client, brokers) = (vec![Selector::Process(member.process)], plan.brokers.clone());
        let Some(api) = *self.pick_item(MEMBER_SUBJECT + 1, late_apis)? else {
            // The member's session expires while it is isolated. This also causes the rebalances
            // that the delays below need.
            let duration = self
                .longer_than(MEMBER_SUBJECT, member.session_timeout)
                .min(chaos.until.since(self.bounds.now));
            let action = Effect::PARTITION.between(client, brokers);
            return Some(GeneratedFault::Inject(
                self.spec("isolate member", action, duration),
                None,
            ));
        };
        // A late JoinGroup request misses its rebalance. A late response keeps the member from
        // receiving its new assignment.
        let is_response = api != ApiKey::JoinGroup;
        let (from, to, timeout) = if is_response {
            (brokers, client, member.request_timeout)
        } else {
            (client, brokers, member.rebalance_timeout)
        };
        let delay = self.longer_than(MEMBER_SUBJECT, timeout);
        self.delay(
            chaos,
            MessageKind { message: MessageSpec { api, is_response }, from, to },
            delay,
            member.session_timeout,
        )
    }

    /// Delays the messages that are sent during `window`. Both times are shortened to fit into the
    /// `[chaos]` period.
    fn delay(
        &self,
        chaos: &Chaos,
        kind: MessageKind,
        delay: Duration,
        window: Duration,
    ) -> Option<GeneratedFault> {
        let remaining_ms = chaos.until.since(self.bounds.now).as_millis();
        let window_ms = window.as_millis().min(remaining_ms / 2);
        if window_ms == 0 {
            return None;
        }
        let MessageKind { message, from, to } = kind;
        let action = Effect::Delay {
            only: Some(message),
            by: delay.min(Duration::from_millis(remaining_ms - window_ms)),
            up_to: None,
        }
        .between(from, to);
        Some(GeneratedFault::Inject(
            self.spec("late", action, Duration::from_millis(window_ms)),
            None,
        ))
    }

    /// Chooses a duration of one to three times `timeout`.
    fn longer_than(&mut self, subject_id: u64, timeout: Duration) -> Duration {
        let timeout = timeout.max(Duration::from_millis(1));
        self.log_uniform_duration(subject_id, &(timeout..=Duration(timeout.0 * 3)))
    }

    fn pick_item<'a, T>(&mut self, subject_id: u64, items: &'a [T]) -> Option<&'a T> {
        let subject = Subject::default().with_detail(subject_id);
        items.get(
            usize::try_from(self.choices.choose(
                ChoiceKind::FaultTarget,
                subject,
                Distribution::one_of(items.len()),
            ))
            .ok()?,
        )
    }
}
