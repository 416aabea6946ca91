//! The operations from which proptest builds a sequence for a [`Simulation`](crate::Simulation).
//!
//! Invariant: every operation is valid in every state, and each fault ends automatically. Removing
//! operations therefore never yields an invalid sequence. A reference state machine could not state
//! the preconditions instead, because only the simulation knows the current leaders.

use std::fmt;
use std::sync::Arc;

use super::SearchError;
use super::generator::has_running_target;
use super::menu::{FaultMenu, Length, hits_messages};
use crate::ids::ProcessId;
use crate::scenario::{ChaosKind, FaultModel, Scenario};
use crate::time::{Duration, Instant};
use crate::trial::shrink::AddedSend;
use crate::trial::simulation::checked_run::CheckedRun;
use crate::trial::simulation::driver::TICK;
use crate::trial::simulation::setup::RunSetup;

/// The number of partitions of each topic whose replicas are targets.
const PARTITIONS_MAX: u32 = 3;

/// A send, a wait or a fault for [`Simulation::apply`](crate::Simulation::apply).
/// `tribunal::testing::operations` generates sequences of them.
#[derive(Clone)]
pub struct Operation {
    text: String,
    action: Action,
}

#[derive(Clone)]
enum Action {
    Send(ProcessId, &'static str),
    Wait(Duration),
    Recover,
    /// `variant` selects the size of a clock fault, or the command of an operator.
    Fault {
        kind: ChaosKind,
        role: Role,
        variant: usize,
        menu: Arc<FaultMenu>,
    },
}

#[derive(Clone)]
enum Role {
    Leader(String, u32),
    Follower(String, u32),
    Process(ProcessId),
}

impl fmt::Debug for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

/// The possible operations in a scenario, each list starting with the simplest.
pub struct OperationMenu {
    pub sends: Vec<Operation>,
    pub waits: Vec<Operation>,
    /// The faults of each kind.
    pub faults: Vec<Vec<Operation>>,
}

impl OperationMenu {
    pub fn new(scenario: &Scenario, model: &FaultModel) -> Result<Self, SearchError> {
        let setup = RunSetup::new(scenario, scenario.seed);
        let menu = Arc::new(FaultMenu::new(&setup.scenario, model)?);
        let sends = setup.senders().flat_map(|it| {
            ["a", "b"].map(|key| Operation {
                text: format!("{} sends key {key}", it.setup.name),
                action: Action::Send(it.setup.process, key),
            })
        });
        let waits = [menu.timeouts.brief(), menu.timeouts.broker_session, menu.longest];
        let waits = waits
            .map(|time| Operation { text: format!("wait {time}"), action: Action::Wait(time) });
        let kinds = menu.kinds.iter().filter(|(kind, _)| !hits_messages(*kind));
        let mut faults =
            Vec::from_iter(kinds.map(|(kind, victims)| faults(scenario, &menu, *kind, victims)));
        faults.retain(|list| !list.is_empty());
        match menu.kinds.first() {
            Some((kind, _)) if faults.is_empty() => Err(SearchError::NeverGenerated(*kind)),
            _ => Ok(Self { sends: sends.collect(), waits: waits.into(), faults }),
        }
    }

    /// Lets the cluster recover before each fault that would exceed the overlap.
    #[must_use]
    pub fn limit_overlap(operations: Vec<Operation>, overlap: u32) -> Vec<Operation> {
        let mut limited = Vec::new();
        let mut active = 0;
        for operation in operations {
            active += u32::from(matches!(operation.action, Action::Fault { .. }));
            if active > overlap {
                limited.push(Operation { text: "recover".to_owned(), action: Action::Recover });
                active = 1;
            }
            limited.push(operation);
        }
        limited
    }
}

fn faults(
    scenario: &Scenario,
    menu: &Arc<FaultMenu>,
    kind: ChaosKind,
    victims: &[ProcessId],
) -> Vec<Operation> {
    let mut roles = Vec::new();
    let (brokers, others): (Vec<ProcessId>, Vec<_>) =
        victims.iter().partition(|it| matches!(it, ProcessId::Broker(_)));
    for (topic, &broker) in scenario.topics.iter().zip(brokers.iter().cycle()) {
        let name = &topic.name;
        for index in 0..topic.partitions.clamp(1, PARTITIONS_MAX) {
            roles.push((
                format!(" leader({name}-{index})"),
                Role::Leader(name.clone(), index),
                broker,
            ));
        }
        roles.push((format!(" follower({name}-0)"), Role::Follower(name.clone(), 0), broker));
    }
    let names = scenario.processes();
    for process in others {
        let name = names.iter().find(|it| it.0 == process).map(|(_, name)| format!(" {name}"));
        roles.push((name.unwrap_or_default(), Role::Process(process), process));
    }
    let mut operations = Vec::new();
    for (target, role, example) in roles {
        let variants = menu.variants(kind, example, Instant::ZERO, Length::UntilDetected);
        for (variant, fault) in variants.iter().enumerate() {
            if fault.lasts.is_some() || kind.is_operator_action() {
                let number =
                    if variants.len() > 1 { format!(" #{variant}") } else { String::new() };
                let action =
                    Action::Fault { kind, role: role.clone(), variant, menu: Arc::clone(menu) };
                operations
                    .push(Operation { text: format!("{}{number}{target}", kind.word()), action });
            }
        }
    }
    operations
}

impl Operation {
    pub(in crate::trial) fn apply(&self, run: &mut CheckedRun<'_>) {
        let timeouts = run.driver.setup.timeouts;
        // The topics must exist before the first operation.
        run.advance(run.driver.now().max(Instant(timeouts.broker_session.0)));
        let now = run.driver.now();
        match &self.action {
            Action::Send(producer, key) => run.driver.send(AddedSend {
                producer: *producer,
                at: now.plus(TICK),
                key: (*key).to_owned(),
                value: run.driver.schedule.sends.len().to_string(),
                partition: None,
            }),
            Action::Wait(time) => return run.advance(now.plus(*time)),
            Action::Recover => _ = run.recover(),
            Action::Fault { kind, role, variant, menu } => {
                let variants = role
                    .resolve(run)
                    .map(|it| menu.variants(*kind, it, now, Length::UntilDetected));
                let fault = variants.into_iter().flatten().nth(*variant);
                if let Some(fault) = fault.filter(|it| has_running_target(&run.driver, it)) {
                    run.driver.restarts_brokers = true;
                    run.driver.inject(fault);
                }
            }
        }
        run.advance(run.driver.now().plus(timeouts.brief()));
    }
}

impl Role {
    fn resolve(&self, run: &CheckedRun<'_>) -> Option<ProcessId> {
        let state = run.state();
        let broker = match self {
            Self::Process(process) => return Some(*process),
            Self::Leader(topic, index) => state.leader(topic, *index),
            Self::Follower(topic, index) => state
                .isr(topic, *index)?
                .into_iter()
                .find(|it| Some(*it) != state.leader(topic, *index)),
        };
        broker.map(ProcessId::Broker)
    }
}
