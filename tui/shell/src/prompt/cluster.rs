//! The simulated cluster that commands operate on, together with the shell's state for that
//! cluster.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use tribunal_console::files::CommandPaths;
use tribunal_core::error::ErrorCode;
use tribunal_core::ids::ProcessId;
use tribunal_core::live::Live;
use tribunal_core::scenario::Scenario;
use tribunal_core::sorted::SortedMap;

use super::delays::IsrByPartition;
use super::error::CommandError;
use super::faults::ActiveFault;
use super::members::BackgroundConsumer;

pub(super) struct PromptCluster {
    pub(super) live: Live,
    /// The faults that stay active until a command ends them.
    pub(super) faults: Vec<ActiveFault>,
    /// The existing topics that the shell knows about.
    pub(super) topics: Vec<String>,
    /// The consumer groups in which the shell has started consumers.
    pub(super) groups: Vec<String>,
    /// The topics that have a producer. Like an application's producer, each producer keeps running
    /// after its command finishes.
    pub(super) producer_topics: Vec<String>,
    /// The background consumers, which keep running between commands.
    pub(super) consumers: Vec<BackgroundConsumer>,
    /// The ISR of each partition before the current command.
    pub(super) isr: IsrByPartition,
    /// The transactional producers, keyed by transactional ID.
    pub(super) transactional: SortedMap<String, OpenProducer>,
    /// The files of the command that runs the shell, which `save` must not overwrite.
    pub(super) paths: CommandPaths,
    /// Set by Ctrl-C during a command, to interrupt any wait in `live`.
    interrupt: Arc<AtomicBool>,
    /// The time at which the session started or was last saved as a scenario.
    pub(super) saved_at: tribunal_core::time::Instant,
}

/// A transactional producer, which runs until the end of the session.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct OpenProducer {
    pub(super) topic: String,
    /// Whether `initTransactions` has succeeded.
    pub(super) is_ready: bool,
    /// Whether the producer has an open transaction.
    pub(super) is_open: bool,
}

impl PromptCluster {
    pub(super) fn new(seed: u64) -> Self {
        Self::from_live(Live::start(seed))
    }

    pub(super) fn from_live(mut live: Live) -> Self {
        let interrupt = Arc::new(AtomicBool::new(false));
        live.set_interrupt_flag(Arc::clone(&interrupt));
        Self {
            saved_at: live.now(),
            live,
            faults: Vec::new(),
            topics: Vec::new(),
            groups: Vec::new(),
            producer_topics: Vec::new(),
            consumers: Vec::new(),
            isr: IsrByPartition::new(),
            transactional: SortedMap::new(),
            paths: CommandPaths::default(),
            interrupt,
        }
    }

    pub(super) fn interrupt_flag(&self) -> Arc<AtomicBool> {
        Arc::clone(&self.interrupt)
    }

    /// Clears the interrupt flag. Returns whether it was set.
    pub(super) fn take_interrupt(&self) -> bool {
        self.interrupt.swap(false, Ordering::Relaxed)
    }

    /// Returns the names of topics, groups, servers and consumers for tab completion.
    pub(super) fn names(&self) -> Vec<String> {
        let servers = self.live.servers().map(|(process, _)| process.to_string());
        let consumers = self.consumers.iter().map(|member| member.name.clone());
        self.topics.iter().chain(&self.groups).cloned().chain(servers).chain(consumers).collect()
    }

    /// Converts the commands that the session has run so far into a scenario.
    pub(super) fn scenario(&self) -> Result<Scenario, CommandError> {
        self.live.scenario().map_err(|error| {
            CommandError::from_scenario_error(ErrorCode::UnknownServerError, &error)
        })
    }

    /// Returns a message about the simulator assertion that ended the simulation, or an empty
    /// string if no assertion has failed.
    pub(super) fn failure(&self) -> String {
        let report = |reason: &str| {
            format!(
                "\n\
                 the simulation stopped because an internal assertion failed ({reason}); use \
                 `save` to write the session to a file for a bug report"
            )
        };
        self.live.failed_assertion().map(report).unwrap_or_default()
    }

    /// Returns one line for each process that has halted since the last call.
    pub(super) fn take_halts(&mut self) -> String {
        let halts = self.live.take_halts();
        halts
            .iter()
            .map(|halt| {
                format!(
                    "note: {} halted at {}: {}\n",
                    self.live.name_of(halt.process),
                    halt.at,
                    halt.reason
                )
            })
            .collect()
    }

    /// Formats the state of every server and the active faults.
    pub(super) fn status(&self) -> String {
        let mut text = format!("{}  seed {:#x}\n", self.live.now(), self.live.seed());
        for (process, is_up) in self.live.servers() {
            let state = match (is_up, process) {
                (false, _) => "down",
                (true, ProcessId::Broker(broker))
                    if self.live.is_paused(process) && !self.live.is_unfenced(broker) =>
                {
                    "paused, and fenced by the controller"
                }
                (true, _) if self.live.is_paused(process) => "paused",
                // The controller may still consider the broker's previous incarnation unfenced.
                (true, ProcessId::Broker(broker)) if !self.live.is_registered(broker) => {
                    "up, not registered"
                }
                (true, ProcessId::Broker(broker)) if self.live.is_unfenced(broker) => "in service",
                (true, ProcessId::Broker(_)) => "up, but fenced by the controller",
                (true, _) if self.live.controller() == Some(process) => "active controller",
                (true, _) => "up",
            };
            text += &format!("{process}  {state}\n");
        }
        for member in &self.consumers {
            let state =
                if self.live.is_named_up(&member.name) == Some(true) { "up" } else { "down" };
            text += &format!("{}  {state}, {member}\n", member.name);
        }
        self.faults.iter().fold(text, |text, fault| format!("{text}{fault}\n"))
    }
}

/// Adds a name to the list unless it is already present.
pub(super) fn push_unique(names: &mut Vec<String>, name: &str) {
    if !names.iter().any(|candidate| candidate == name) {
        names.push(name.to_owned());
    }
}
