//! Slows one kind of message at a time on all links (`slow-messages` in `[chaos]`).
//!
//! A kind of message is an API, a direction, and the roles of the sender and the receiver. Many
//! bugs need one message to be overtaken by the others, such as an AlterPartition response by a
//! fetch. A slow link cannot cause that, because it delays all of its messages alike. Each seed
//! picks its kinds uniformly, because most traffic consists of fetches.

use std::ops::RangeInclusive;

use super::generator::{FaultGenerator, GeneratedFault};
use tribunal_model::choice::{ChoiceKind, Choices, Distribution, Subject};
use tribunal_model::config::GroupProtocol;
use tribunal_model::event::ApiKey;
use tribunal_model::ids::ProcessId;
use tribunal_model::time::{Duration, Instant};
use tribunal_scenario::internal::{Effect, Selector};
use tribunal_scenario::{Chaos, ChaosKind, ConsumerSpec, MessageSpec, Scenario};

/// The mean interval between two delays.
pub(super) const INTERVAL: Duration = Duration::from_secs(1);
/// The number of kinds that each seed picks.
const KINDS_PER_SEED: usize = 6;
/// The range of the longest delay of a message.
const DELAY: RangeInclusive<Duration> = Duration::from_millis(10)..=Duration::from_secs(2);
/// The range of the time for which one kind stays slow.
const DURATION: RangeInclusive<Duration> = Duration::from_millis(500)..=Duration::from_secs(4);
/// The first of the `Subject` IDs of this module's random choices, which do not collide with those
/// of any [`ChaosKind`].
const SUBJECT_BASE: u64 = 1_000;

/// The processes that send or receive one API.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Participant {
    Brokers,
    /// The brokers, if any client uses transactions.
    TransactionBrokers,
    Controllers,
    Producers,
    TransactionalProducers,
    Consumers,
    Members,
    ClassicMembers,
    /// The members with `group.protocol=consumer`.
    ConsumerMembers,
    /// The members that commit their offsets in transactions.
    TransactionalMembers,
}

/// The requests that recur in a running cluster, each with its senders and receivers.
const REQUESTS: [(ApiKey, Participant, Participant); 32] = [
    (ApiKey::Produce, Participant::Producers, Participant::Brokers),
    (ApiKey::Metadata, Participant::Producers, Participant::Brokers),
    (ApiKey::InitProducerId, Participant::Producers, Participant::Brokers),
    (ApiKey::Metadata, Participant::Consumers, Participant::Brokers),
    (ApiKey::Fetch, Participant::Consumers, Participant::Brokers),
    (ApiKey::ListOffsets, Participant::Consumers, Participant::Brokers),
    (ApiKey::OffsetForLeaderEpoch, Participant::Consumers, Participant::Brokers),
    (ApiKey::Fetch, Participant::Brokers, Participant::Brokers),
    (ApiKey::Fetch, Participant::Brokers, Participant::Controllers),
    (ApiKey::BrokerRegistration, Participant::Brokers, Participant::Controllers),
    (ApiKey::BrokerHeartbeat, Participant::Brokers, Participant::Controllers),
    (ApiKey::AlterPartition, Participant::Brokers, Participant::Controllers),
    (ApiKey::Fetch, Participant::Controllers, Participant::Controllers),
    (ApiKey::FetchSnapshot, Participant::Controllers, Participant::Controllers),
    (ApiKey::Vote, Participant::Controllers, Participant::Controllers),
    (ApiKey::BeginQuorumEpoch, Participant::Controllers, Participant::Controllers),
    (ApiKey::EndQuorumEpoch, Participant::Controllers, Participant::Controllers),
    (ApiKey::FindCoordinator, Participant::Members, Participant::Brokers),
    (ApiKey::OffsetFetch, Participant::Members, Participant::Brokers),
    (ApiKey::OffsetCommit, Participant::Members, Participant::Brokers),
    (ApiKey::JoinGroup, Participant::ClassicMembers, Participant::Brokers),
    (ApiKey::SyncGroup, Participant::ClassicMembers, Participant::Brokers),
    (ApiKey::Heartbeat, Participant::ClassicMembers, Participant::Brokers),
    (ApiKey::LeaveGroup, Participant::ClassicMembers, Participant::Brokers),
    (ApiKey::ConsumerGroupHeartbeat, Participant::ConsumerMembers, Participant::Brokers),
    (ApiKey::FindCoordinator, Participant::TransactionalProducers, Participant::Brokers),
    (ApiKey::AddPartitionsToTxn, Participant::TransactionalProducers, Participant::Brokers),
    (ApiKey::EndTxn, Participant::TransactionalProducers, Participant::Brokers),
    (ApiKey::AddOffsetsToTxn, Participant::TransactionalMembers, Participant::Brokers),
    (ApiKey::TxnOffsetCommit, Participant::TransactionalMembers, Participant::Brokers),
    (ApiKey::AddPartitionsToTxn, Participant::TransactionBrokers, Participant::Brokers),
    (ApiKey::WriteTxnMarkers, Participant::TransactionBrokers, Participant::Brokers),
];

#[derive(Debug)]
pub(super) struct MessageKind {
    pub message: MessageSpec,
    pub from: Vec<Selector>,
    pub to: Vec<Selector>,
}

/// Returns the kinds of message that the scenario's processes can exchange. The list does not
/// depend on the variants, so a seed slows the same kinds with and without a fix.
pub(super) fn message_kinds(scenario: &Scenario) -> Vec<MessageKind> {
    let mut kinds = Vec::new();
    for (api, clients, servers) in REQUESTS {
        let [clients, servers] = [clients, servers].map(|participant| {
            participant.processes(scenario).into_iter().map(Selector::Process).collect::<Vec<_>>()
        });
        let has_link = clients.iter().any(|client| servers.iter().any(|server| server != client));
        if has_link {
            kinds.push(MessageKind {
                message: MessageSpec { api, is_response: false },
                from: clients.clone(),
                to: servers.clone(),
            });
            kinds.push(MessageKind {
                message: MessageSpec { api, is_response: true },
                from: servers,
                to: clients,
            });
        }
    }
    kinds
}

impl Participant {
    fn processes(self, scenario: &Scenario) -> Vec<ProcessId> {
        let brokers = || scenario.cluster.broker_ids().map(ProcessId::Broker).collect();
        match self {
            Self::Brokers => brokers(),
            Self::TransactionBrokers
                if Self::TransactionalProducers.processes(scenario).is_empty() =>
            {
                Vec::new()
            }
            Self::TransactionBrokers => brokers(),
            Self::Controllers => scenario.cluster.controllers(),
            _ => self.clients(scenario),
        }
    }

    /// Returns the clients that have this role and take part in the run. A service can have any
    /// role.
    fn clients(self, scenario: &Scenario) -> Vec<ProcessId> {
        let end = Instant::ZERO.plus(scenario.duration);
        let switches = scenario
            .chaos
            .as_ref()
            .is_some_and(|chaos| chaos.kinds.contains(&ChaosKind::ChangeProtocol));
        let producers = scenario
            .producers
            .iter()
            .filter(|producer| producer.start < end)
            .map(|producer| &producer.setup);
        let producers = producers.filter(|setup| match self {
            Self::TransactionalProducers => setup.config.transactional_id.is_some(),
            other => other == Self::Producers,
        });
        let has_role = |consumer: &&ConsumerSpec| {
            let (config, writes) =
                (&consumer.setup.config, consumer.setup.application.writes.as_ref());
            let uses = |protocol| {
                config.group_id.is_some() && (switches || config.group_protocol == protocol)
            };
            match self {
                Self::Producers => writes.is_some(),
                Self::TransactionalProducers | Self::TransactionalMembers => {
                    writes.is_some_and(|it| it.config.transactional_id.is_some())
                }
                Self::Members => config.group_id.is_some(),
                Self::ClassicMembers => uses(GroupProtocol::Classic),
                Self::ConsumerMembers => uses(GroupProtocol::Consumer),
                other => other == Self::Consumers,
            }
        };
        let consumers =
            scenario.consumers.iter().filter(|consumer| consumer.start < end).filter(has_role);
        let services = scenario.services.iter().map(|service| service.setup.process);
        producers
            .map(|setup| setup.process)
            .chain(consumers.map(|consumer| consumer.setup.process))
            .chain(services)
            .collect()
    }
}

/// Picks the kinds for one seed, as distinct indexes below `count`.
pub(super) fn pick_kinds(count: usize, choices: &mut Choices) -> Vec<usize> {
    let mut remaining: Vec<usize> = (0..count).collect();
    let pick = |_| {
        let sample = choices.choose(
            ChoiceKind::FaultKind,
            Subject::default().with_detail(SUBJECT_BASE),
            Distribution::one_of(remaining.len()),
        );
        remaining.swap_remove(usize::try_from(sample).expect("the choice is an index"))
    };
    (0..count.min(KINDS_PER_SEED)).map(pick).collect()
}

impl FaultGenerator<'_> {
    /// Generates a delay for one of the `picked` kinds of message.
    pub(super) fn slow_messages(
        &mut self,
        chaos: &Chaos,
        picked: &[usize],
    ) -> Option<GeneratedFault> {
        let sample = self.choices.choose(
            ChoiceKind::FaultKind,
            Subject::default().with_detail(SUBJECT_BASE + 1),
            Distribution::one_of(picked.len()),
        );
        let index = *picked.get(usize::try_from(sample).ok()?)?;
        let MessageKind { message, from, to } =
            self.bounds.setup.chaos_plan.message_kinds.get(index)?;
        let max = self.log_uniform_duration(SUBJECT_BASE, &DELAY);
        let duration = self
            .log_uniform_duration(SUBJECT_BASE + 1, &DURATION)
            .min(chaos.until.since(self.bounds.now));
        let action = Effect::Delay { only: Some(*message), by: Duration::ZERO, up_to: Some(max) }
            .between(from.clone(), to.clone());
        Some(GeneratedFault::Inject(self.spec("slow", action, duration), None))
    }

    /// Chooses a duration in whole milliseconds on a logarithmic scale. Each step of the scale is
    /// 1% longer than the previous step.
    pub(super) fn log_uniform_duration(
        &mut self,
        subject_id: u64,
        range: &RangeInclusive<Duration>,
    ) -> Duration {
        let scale = || {
            std::iter::successors(Some(range.start().0), |us| Some(us + us / 100))
                .take_while(|us| *us <= range.end().0)
        };
        let high = scale().count() as u64 - 1;
        let step = self.choices.choose(
            ChoiceKind::FaultSpan,
            Subject::default().with_detail(subject_id),
            Distribution::Range { low: 0, high, quiet: high / 2 },
        );
        let us = scale()
            .nth(usize::try_from(step).expect("the choice is an index"))
            .unwrap_or(range.start().0);
        Duration::from_millis(Duration(us).as_millis())
    }
}
