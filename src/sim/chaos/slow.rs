//! Slows one kind of message at a time on all links (`slow-messages` in `[chaos]`).
//!
//! A kind of message is an API, a direction, and the roles of the sender and the receiver. Many bugs need one message to be
//! overtaken by the others, such as an AlterPartition response by a fetch. A slow link cannot cause that, because it delays all of
//! its messages alike. Each seed picks its kinds uniformly, because most traffic consists of fetches.

use std::ops::RangeInclusive;

use super::draw::{Draw, Drawn};
use tribunal_model::choice::{ChoiceKind, Choices, Odds, Subject};
use tribunal_model::config::GroupProtocol;
use tribunal_model::event::ApiKey;
use tribunal_model::ids::ProcessId;
use tribunal_model::protocol::APIS_BY_WORD;
use tribunal_model::time::{Duration, Instant};
use tribunal_scenario::{Chaos, ChaosKind, ConsumerSpec, FaultAction, MessageSpec, Scenario, Target};

/// The mean interval between two delays.
pub(super) const EVERY: Duration = Duration::from_secs(1);
/// The number of kinds that each seed picks.
const KINDS_PER_SEED: usize = 6;
/// The range of the longest delay of a message.
const DELAY: RangeInclusive<Duration> = Duration::from_millis(10)..=Duration::from_secs(2);
/// The range of the time for which one kind stays slow.
const LASTS: RangeInclusive<Duration> = Duration::from_millis(500)..=Duration::from_secs(4);
/// The first of the `Subject` IDs of this module's random choices, which do not collide with those of any [`ChaosKind`].
const SUBJECT: u64 = 1_000;

/// The processes that send or receive one API.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Party {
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
const REQUESTS: [(ApiKey, Party, Party); 32] = [
    (ApiKey::Produce, Party::Producers, Party::Brokers),
    (ApiKey::Metadata, Party::Producers, Party::Brokers),
    (ApiKey::InitProducerId, Party::Producers, Party::Brokers),
    (ApiKey::Metadata, Party::Consumers, Party::Brokers),
    (ApiKey::Fetch, Party::Consumers, Party::Brokers),
    (ApiKey::ListOffsets, Party::Consumers, Party::Brokers),
    (ApiKey::OffsetForLeaderEpoch, Party::Consumers, Party::Brokers),
    (ApiKey::Fetch, Party::Brokers, Party::Brokers),
    (ApiKey::Fetch, Party::Brokers, Party::Controllers),
    (ApiKey::BrokerRegistration, Party::Brokers, Party::Controllers),
    (ApiKey::BrokerHeartbeat, Party::Brokers, Party::Controllers),
    (ApiKey::AlterPartition, Party::Brokers, Party::Controllers),
    (ApiKey::Fetch, Party::Controllers, Party::Controllers),
    (ApiKey::FetchSnapshot, Party::Controllers, Party::Controllers),
    (ApiKey::Vote, Party::Controllers, Party::Controllers),
    (ApiKey::BeginQuorumEpoch, Party::Controllers, Party::Controllers),
    (ApiKey::EndQuorumEpoch, Party::Controllers, Party::Controllers),
    (ApiKey::FindCoordinator, Party::Members, Party::Brokers),
    (ApiKey::OffsetFetch, Party::Members, Party::Brokers),
    (ApiKey::OffsetCommit, Party::Members, Party::Brokers),
    (ApiKey::JoinGroup, Party::ClassicMembers, Party::Brokers),
    (ApiKey::SyncGroup, Party::ClassicMembers, Party::Brokers),
    (ApiKey::Heartbeat, Party::ClassicMembers, Party::Brokers),
    (ApiKey::LeaveGroup, Party::ClassicMembers, Party::Brokers),
    (ApiKey::ConsumerGroupHeartbeat, Party::ConsumerMembers, Party::Brokers),
    (ApiKey::FindCoordinator, Party::TransactionalProducers, Party::Brokers),
    (ApiKey::AddPartitionsToTxn, Party::TransactionalProducers, Party::Brokers),
    (ApiKey::EndTxn, Party::TransactionalProducers, Party::Brokers),
    (ApiKey::AddOffsetsToTxn, Party::TransactionalMembers, Party::Brokers),
    (ApiKey::TxnOffsetCommit, Party::TransactionalMembers, Party::Brokers),
    (ApiKey::AddPartitionsToTxn, Party::TransactionBrokers, Party::Brokers),
    (ApiKey::WriteTxnMarkers, Party::TransactionBrokers, Party::Brokers),
];

#[derive(Debug)]
pub(super) struct MessageKind {
    message: MessageSpec,
    from: Vec<Target>,
    to: Vec<Target>,
}

/// Returns the kinds of message that the scenario's processes can exchange. The list does not depend on the variants, so a seed
/// slows the same kinds with and without a fix.
pub(super) fn message_kinds(scenario: &Scenario) -> Vec<MessageKind> {
    let mut kinds = Vec::new();
    for (api, clients, servers) in REQUESTS {
        let [clients, servers] =
            [clients, servers].map(|party| party.processes(scenario).into_iter().map(Target::Process).collect::<Vec<_>>());
        let has_link = clients.iter().any(|client| servers.iter().any(|server| server != client));
        if has_link {
            kinds.push(MessageKind {
                message: MessageSpec { api, is_response: false },
                from: clients.clone(),
                to: servers.clone(),
            });
            kinds.push(MessageKind { message: MessageSpec { api, is_response: true }, from: servers, to: clients });
        }
    }
    kinds
}

impl Party {
    fn processes(self, scenario: &Scenario) -> Vec<ProcessId> {
        let brokers = || scenario.cluster.broker_ids().map(ProcessId::Broker).collect();
        match self {
            Self::Brokers => brokers(),
            Self::TransactionBrokers if Self::TransactionalProducers.processes(scenario).is_empty() => Vec::new(),
            Self::TransactionBrokers => brokers(),
            Self::Controllers => scenario.cluster.controllers(),
            _ => self.clients(scenario),
        }
    }

    /// Returns the clients that have this role and take part in the run. A service can have any role.
    fn clients(self, scenario: &Scenario) -> Vec<ProcessId> {
        let end = Instant::ZERO.plus(scenario.duration);
        let switches = scenario.chaos.as_ref().is_some_and(|chaos| chaos.kinds.contains(&ChaosKind::ChangeProtocol));
        let producers = scenario.producers.iter().filter(|producer| producer.start < end).map(|producer| &producer.setup);
        let producers = producers.filter(|setup| match self {
            Self::TransactionalProducers => setup.config.transactional_id.is_some(),
            other => other == Self::Producers,
        });
        let has_role = |consumer: &&ConsumerSpec| {
            let (config, writes) = (&consumer.setup.config, consumer.setup.application.writes.as_ref());
            let uses = |protocol| config.group_id.is_some() && (switches || config.group_protocol == protocol);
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
        let consumers = scenario.consumers.iter().filter(|consumer| consumer.start < end).filter(has_role);
        let services = scenario.services.iter().map(|service| service.setup.process);
        producers.map(|setup| setup.process).chain(consumers.map(|consumer| consumer.setup.process)).chain(services).collect()
    }
}

/// Picks the kinds for one seed, as distinct indexes below `count`.
pub(super) fn pick_kinds(count: usize, choices: &mut Choices) -> Vec<usize> {
    let mut remaining: Vec<usize> = (0..count).collect();
    let pick = |_| {
        let drawn = choices.choose(ChoiceKind::FaultKind, Subject::default().about(SUBJECT), Odds::one_of(remaining.len()));
        remaining.swap_remove(usize::try_from(drawn).expect("the choice is an index"))
    };
    (0..count.min(KINDS_PER_SEED)).map(pick).collect()
}

impl Draw<'_> {
    /// Generates a delay for one of the `picked` kinds of message.
    pub(super) fn slow_messages(&mut self, chaos: &Chaos, picked: &[usize]) -> Option<Drawn> {
        let drawn = self.choices.choose(ChoiceKind::FaultKind, Subject::default().about(SUBJECT + 1), Odds::one_of(picked.len()));
        let index = *picked.get(usize::try_from(drawn).ok()?)?;
        let MessageKind { message, from, to } = self.bounds.setup.chaos_plan.message_kinds.get(index)?;
        let most = self.logarithmic_span(SUBJECT, &DELAY);
        let lasts = self.logarithmic_span(SUBJECT + 1, &LASTS).min(chaos.until.since(self.bounds.now));
        let (word, _) = APIS_BY_WORD.iter().find(|(_, api)| *api == message.api)?;
        let name = format!("slow {word}{}", if message.is_response { "-response" } else { "" });
        let action = FaultAction::Jitter { from: from.clone(), to: to.clone(), least: Duration::ZERO, most, only: Some(*message) };
        Some(Drawn::Strikes(self.spec(&name, action, lasts), None))
    }

    /// Chooses a duration in whole milliseconds on a logarithmic scale. Each step of the scale is 1% longer than the previous step.
    fn logarithmic_span(&mut self, what: u64, range: &RangeInclusive<Duration>) -> Duration {
        let scale = || std::iter::successors(Some(range.start().0), |us| Some(us + us / 100)).take_while(|us| *us <= range.end().0);
        let high = scale().count() as u64 - 1;
        let step = self.choices.choose(
            ChoiceKind::FaultSpan,
            Subject::default().about(what),
            Odds::Range { low: 0, high, quiet: high / 2 },
        );
        let us = scale().nth(usize::try_from(step).expect("the choice is an index")).unwrap_or(range.start().0);
        Duration::from_millis(Duration(us).as_millis())
    }
}
