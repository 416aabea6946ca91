//! The state of the cluster at the cursor, from which the menus are built and against which an
//! action is checked.

use std::collections::BTreeSet;

use tribunal_core::config::Value as _;
use tribunal_core::event::{FaultIndex, is_internal};
use tribunal_core::ids::{BrokerId, ProcessId};
use tribunal_core::scenario::When;
use tribunal_core::scenario::internal::{Effect, Selector};
use tribunal_core::sorted::StableSort;
use tribunal_core::time::Instant;
use tribunal_core::trace::View;
use tribunal_core::trace::view::{PartitionView, ProcessState};
use tribunal_screen::flow::LiveFlow;

use crate::plan::{Instance, LOAD, Plan};
use crate::setting::{COMPACT, Setting};

/// The producer of the default cluster, which stays the first producer when the user adds others.
const SHOP: &str = "shop";
const GROUP_NAMES: [&str; 3] = ["warehouse", "billing", "audit"];
/// The name of the share group that the user can add.
pub(crate) const SHARE_GROUP: &str = "queue";

#[derive(Clone, Copy)]
pub(crate) struct ClusterState<'a> {
    pub flow: &'a LiveFlow,
    pub view: &'a View,
    /// The plan with the actions up to `now`, or `None` for a served cluster.
    pub plan: Option<&'a Plan>,
    pub now: Instant,
}

/// A server or a client that the user can act on.
#[derive(Clone, Debug)]
pub(crate) struct Participant {
    pub name: String,
    /// The name in the scenario.
    pub id: String,
    pub process: ProcessId,
    pub state: ProcessState,
}

impl Participant {
    pub fn is_running(&self) -> bool {
        matches!(self.state, ProcessState::Up | ProcessState::Paused)
    }
}

impl<'a> ClusterState<'a> {
    pub fn state(&self, process: ProcessId) -> ProcessState {
        self.view.process(process).map(|process_view| process_view.state).unwrap_or_default()
    }

    fn is_removed(&self, process: ProcessId) -> bool {
        matches!(
            process,
            ProcessId::Broker(broker)
                if self.plan.is_some_and(|plan| plan.removed_brokers.contains(broker))
        )
    }

    /// Returns the brokers, followed by the dedicated controllers.
    pub fn servers(&self) -> impl Iterator<Item = Participant> {
        let servers = self
            .view
            .processes()
            .iter()
            .filter(|it| matches!(it.process, ProcessId::Broker(_) | ProcessId::Controller(_)));
        servers
            .filter(|it| it.state != ProcessState::NotStarted && !self.is_removed(it.process))
            .map(|it| {
                let name = it.process.to_string();
                Participant { id: name.clone(), name, process: it.process, state: it.state }
            })
    }

    pub fn brokers(&self) -> Vec<BrokerId> {
        self.servers()
            .filter_map(|it| {
                if let ProcessId::Broker(broker) = it.process { Some(broker) } else { None }
            })
            .collect()
    }

    /// Returns the clients that have started and that are neither closed nor replaced, sorted by
    /// name.
    fn clients(&self, list: &'static str) -> std::vec::IntoIter<&'a Instance> {
        let is_present = |it: &&Instance| {
            !matches!(self.state(it.process), ProcessState::NotStarted | ProcessState::Stopped)
        };
        let mut all: Vec<_> = self
            .plan
            .iter()
            .flat_map(|plan| plan.current(self.now))
            .filter(|it| it.list == list)
            .filter(is_present)
            .collect();
        all.stable_sort_by_key(|instance| {
            (instance.name == LOAD, instance.name != SHOP, instance.name.len(), &instance.name)
        });
        all.into_iter()
    }

    pub fn producers(&self) -> std::vec::IntoIter<&'a Instance> {
        self.clients("producers")
    }

    pub fn consumers(&self) -> std::vec::IntoIter<&'a Instance> {
        self.clients("consumers")
    }

    pub fn participants(&self) -> impl Iterator<Item = Participant> {
        let client = |it: &Instance| Participant {
            name: it.name.clone(),
            id: it.id.clone(),
            process: it.process,
            state: self.state(it.process),
        };
        let external = self
            .view
            .processes()
            .iter()
            .filter(|it| self.plan.is_none() && matches!(it.process, ProcessId::Client(2..)));
        let external = external.map(|it| {
            let name = self.flow.names().process(it.process).into_owned();
            Participant { id: name.clone(), name, process: it.process, state: it.state }
        });
        self.servers().chain(self.producers().chain(self.consumers()).map(client)).chain(external)
    }

    pub fn find(&self, name: &str) -> Option<Participant> {
        self.participants().find(|participant| participant.name == name)
    }

    /// Returns the groups that have a member, or whose members are about to restart, in the order
    /// of their creation.
    pub fn groups(&self) -> Vec<&'a str> {
        let mut groups = Vec::new();
        let is_open = |it: &&Instance| self.state(it.process) != ProcessState::Stopped;
        for group in self
            .plan
            .iter()
            .flat_map(|plan| plan.current(self.now))
            .filter(is_open)
            .filter_map(|it| it.group.as_deref())
        {
            groups.extend((!groups.contains(&group)).then_some(group));
        }
        groups
    }

    pub fn is_share_group(&self, group: &str) -> bool {
        self.plan.is_some_and(|plan| {
            plan.instances
                .iter()
                .any(|it| it.is_share_consumer && it.group.as_deref() == Some(group))
        })
    }

    /// Returns the name for a new group. The name of a removed group is used again, so that group
    /// resumes at its committed offsets.
    pub fn next_group(&self) -> String {
        let groups = self.groups();
        GROUP_NAMES.into_iter().find(|name| !groups.contains(name)).unwrap_or_default().to_owned()
    }

    /// Returns the processes that the diagram leaves out.
    pub fn hidden(&self) -> BTreeSet<ProcessId> {
        let Some(plan) = self.plan else { return BTreeSet::new() };
        let is_hidden = |process: &ProcessId| {
            let (state, instance) =
                (self.state(*process), plan.instances.iter().find(|it| it.process == *process));
            match instance {
                _ if state == ProcessState::NotStarted => true,
                // A consumer stays visible while it closes. A producer has no shutdown and only
                // stops sending.
                Some(it) if it.retired.is_some_and(|retired| retired <= self.now) => {
                    it.list == "producers" || state != ProcessState::Up
                }
                Some(_) => state == ProcessState::Stopped,
                None => self.is_removed(*process) && state != ProcessState::Up,
            }
        };
        self.flow.names().processes().map(|(process, _)| process).filter(is_hidden).collect()
    }

    pub fn topic(&self) -> &'a str {
        let first = || {
            self.view
                .topics()
                .iter()
                .find(|topic| !is_internal(&topic.name))
                .map_or("", |topic| topic.name.as_str())
        };
        self.plan.map_or_else(first, |plan| plan.topic.as_str())
    }

    /// Returns the partitions of the topic that the actions apply to.
    pub fn partitions(&self) -> impl Iterator<Item = &'a PartitionView> + use<'a> {
        let topic = self
            .view
            .topics()
            .iter()
            .find(|topic| topic.name == self.topic() && !topic.is_deleted)
            .map(|topic| topic.id);
        self.view
            .partitions()
            .filter(move |it| Some(it.partition.topic) == topic && it.committed.is_some())
    }

    pub fn partition_count(&self) -> usize {
        self.partitions().count().max(self.plan.map_or(0, |plan| plan.partitions))
    }

    /// Returns the current value of a setting.
    pub fn setting(&self, setting: Setting) -> String {
        let Some(plan) = self.plan else { return String::new() };
        let defaults = &plan.scenario.cluster.topic_defaults;
        let default = match setting {
            Setting::ReplicationFactor => {
                return self
                    .partitions()
                    .next()
                    .map_or(0, |it| target_replicas(it).len())
                    .to_string();
            }
            Setting::MinInsyncReplicas => defaults.min_insync_replicas.text(),
            Setting::UncleanElection => defaults.unclean_leader_election.text(),
            Setting::Retention => defaults.retention_ms.text(),
            Setting::CleanupPolicy => defaults.cleanup_policy.text(),
            _ => return plan.client_settings.get(&setting).cloned().unwrap_or_default(),
        };
        self.flow
            .config(&plan.topic, setting.name(), self.view.step().unwrap_or_default())
            .map_or(default, str::to_owned)
    }

    pub fn is_compacted(&self) -> bool {
        self.setting(Setting::CleanupPolicy).contains(COMPACT)
    }

    /// Returns whether a producer with `acks=all` can write to a partition.
    pub fn is_writable(&self, partition: &PartitionView) -> bool {
        // Kafka limits `min.insync.replicas` to the replication factor.
        let needed = self
            .setting(Setting::MinInsyncReplicas)
            .parse()
            .unwrap_or(1)
            .min(target_replicas(partition).len());
        partition.live_leader().is_some() && partition.isr().len() >= needed
    }

    /// Returns the names of the processes whose link with a process is cut.
    pub fn partitioned_from(&self, name: &str) -> Vec<String> {
        let peers =
            self.find(name).map(|it| self.view.partitioned_peers(it.process)).unwrap_or_default();
        peers.into_iter().map(|peer| self.flow.names().process(peer).into_owned()).collect()
    }

    /// Returns the index and the start time of each active pause or cut that names a process and
    /// has no scheduled end.
    pub fn open_ended_faults(&self, process: ProcessId, is_pause: bool) -> Vec<(usize, Instant)> {
        let open_ended = |index: &FaultIndex| {
            let fault = self
                .plan?
                .scenario
                .faults
                .get(usize::from(index.0))
                .filter(|fault| fault.lasts.is_none())?;
            let is_affected =
                fault.action.selectors().any(|target| *target == Selector::Process(process));
            let is_match = match fault.action.effect {
                Effect::Pause => is_pause && is_affected,
                Effect::Cut { flap: None, .. } => !is_pause && is_affected,
                _ => false,
            };
            if let (When::At(at), true) = (&fault.when, is_match) {
                Some((usize::from(index.0), *at))
            } else {
                None
            }
        };
        self.view.faults().iter().filter_map(open_ended).collect()
    }
}

/// Returns the replicas that a partition has after its current reassignment.
pub(crate) fn target_replicas(partition: &PartitionView) -> Vec<BrokerId> {
    let replicas = partition.committed.iter().flat_map(|metadata| {
        metadata.replicas.iter().filter(|it| !metadata.removing.contains(**it))
    });
    replicas.copied().collect()
}
