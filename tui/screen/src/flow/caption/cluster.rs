//! The captions for faults, elections and changes of the in-sync replicas.

use tribunal_core::event::{
    ControllerFact, CrashKind, DiskFault, Event, Fact, FaultFact, NetworkFact, RaftFact, WorldFact,
};
use tribunal_core::ids::{BrokerSet, ProcessId};
use tribunal_core::sorted::{SortedMap, SortedSet};
use tribunal_core::trace::view::{PartitionView, ProcessView};

use super::{CaptionWriter, distinct, group_by_key, join_sentences};
use crate::flow::StepKind;
use crate::flow::history::FaultScope;
use crate::flow::phrases::{format_duration, inflect};

impl CaptionWriter<'_> {
    pub(super) fn cluster_caption(&self) -> Option<String> {
        let first = self.step_events.first()?;
        match (self.step.kind, &first.fact) {
            (StepKind::Fault | StepKind::Heal, _) => Some(join_sentences(distinct(
                self.step_events.iter().filter_map(|event| self.fault(event)),
            ))),
            (StepKind::Down | StepKind::Up, _) => self.outage(),
            (StepKind::Election, _) => Some(self.election()),
            (StepKind::Isr, _) => Some(self.isr()),
            (_, Fact::Raft(RaftFact::VoteCast { epoch, candidate }))
                if candidate.voter == first.process =>
            {
                Some(format!(
                    "{} becomes a candidate in epoch {} and votes for itself.",
                    first.process, epoch.0
                ))
            }
            (StepKind::Controller, Fact::Controller(_)) => Some(format!(
                "The controllers elect {} as the new active controller.",
                self.name(first.process)
            )),
            (_, Fact::Controller(ControllerFact::PasswordChanged { user, .. })) => Some(format!(
                "The password of the user {user} changes. Open connections stay authenticated."
            )),
            (_, Fact::Controller(ControllerFact::TopicCreated { topic }))
                if self.step_events.len() == 1 =>
            {
                Some(format!("The controller creates the topic \"{}\".", topic.name))
            }
            (_, Fact::Network(NetworkFact::ClientThrottled { client, .. })) => Some(format!(
                "{} throttles {}, because the client exceeds its quota.",
                self.name(first.process),
                self.name(*client)
            )),
            (_, Fact::Network(NetworkFact::AccessDenied { client, denial, .. })) => Some(format!(
                "{} denies a request from {}: {denial}.",
                self.name(first.process),
                self.name(*client)
            )),
            _ => None,
        }
    }

    /// Names a set of processes. All servers of a region are named by the region.
    fn name_processes(&self, processes: impl IntoIterator<Item = ProcessId>) -> (String, usize) {
        let all = distinct(processes);
        let is_client = |process: &ProcessId| matches!(process, ProcessId::Client(_));
        let contains_all = |servers: &[ProcessId]| {
            all.iter().all(|it| servers.contains(it))
                && servers.iter().all(|it| all.contains(it) || is_client(it))
        };
        match self
            .flow
            .regions
            .iter()
            .find(|region| all.len() > 1 && contains_all(&region.machines))
        {
            Some(region) => (format!("the region {}", region.name), 1),
            None => self.names(all, "process"),
        }
    }

    fn fault(&self, event: &Event) -> Option<String> {
        let Fact::Fault(
            FaultFact::FaultStruck { fault, .. } | FaultFact::FaultHealed { fault, .. },
        ) = &event.fact
        else {
            return None;
        };
        let FaultScope { cut, lossy, slow, delay, disk, .. } =
            self.flow.history.faults.get(fault)?;
        let is_over = self.step.kind == StepKind::Heal;
        let endpoints = |links: &SortedSet<(ProcessId, ProcessId)>| {
            // A failure in both directions lists every link twice, so its sides follow from any one
            // link.
            let (first, _) = *links.first()?;
            let to: Vec<ProcessId> =
                links.iter().filter(|(from, _)| *from == first).map(|(_, to)| *to).collect();
            let from = links.iter().filter(|(_, other)| to.contains(other)).map(|(from, _)| *from);
            let (from, is_mutual) =
                (distinct(from), links.iter().all(|(from, to)| links.contains(&(*to, *from))));
            let (from, to) =
                if is_mutual && from.len() > to.len() { (to, from) } else { (from, to) };
            Some((self.name_processes(from).0, self.name_processes(to).0, is_mutual))
        };
        let state =
            |verb: &str| format!("are {} {verb}", if is_over { "no longer" } else { "now" });
        let is_up =
            |process: &ProcessId| self.view.process(*process).is_some_and(ProcessView::is_up);
        let resumes = is_over && cut.iter().any(|(from, to)| is_up(from) && is_up(to));
        let is_cut_by_other = |other| {
            other != *fault
                && self
                    .flow
                    .history
                    .faults
                    .get(&other)
                    .is_some_and(|scope| !scope.cut.is_disjoint(cut))
        };
        if is_over && self.view.faults().iter().copied().any(is_cut_by_other) {
            return Some(
                "One network fault ends, but another fault still affects some of the same links."
                    .to_owned(),
            );
        }
        let text = match (endpoints(cut), endpoints(lossy), endpoints(slow), disk) {
            (Some((left_side, other, true)), ..) if is_over => {
                format!("The network no longer separates {left_side} from {other}.")
            }
            (Some((left_side, other, true)), ..) => {
                format!("A network partition separates {left_side} from {other}.")
            }
            (Some((from, to, _)), ..) | (_, Some((from, to, _)), ..) => {
                // TCP retransmits whatever the network drops.
                let is_final = self.flow.scenario.is_none();
                format!(
                    "Messages from {from} to {to} {}.",
                    state(if is_final { "dropped" } else { "delayed by packet loss" })
                )
            }
            (_, _, Some((from, to, _)), _) if is_over => {
                format!("Messages from {from} to {to} {}.", state("delayed"))
            }
            (_, _, Some((from, to, _)), _) => {
                format!(
                    "Messages from {from} to {to} {} by up to {}.",
                    state("delayed"),
                    format_duration(*delay)
                )
            }
            (.., Some((server, _))) if is_over => {
                format!("The disk of {} works normally again.", self.name(*server))
            }
            (.., Some((server, DiskFault::Stalled))) => {
                format!(
                    "The disk of {} becomes slow. The process keeps running.",
                    self.name(*server)
                )
            }
            (.., Some((server, _))) => {
                format!("The disk of {} starts to fail.", self.name(*server))
            }
            (None, None, None, None) => return None,
        };
        Some(if resumes {
            format!("{text} TCP retransmits lost messages after a delay.")
        } else {
            text
        })
    }

    fn outage(&self) -> Option<String> {
        let action = |event: &&Event| {
            let Fact::World(fact) = &event.fact else { return None };
            let verbs = match fact {
                WorldFact::ProcessCrashed { kind: CrashKind::Process, .. } => ("crashes", "crash"),
                WorldFact::ProcessCrashed { kind: CrashKind::Power, .. } => {
                    ("loses power", "lose power")
                }
                WorldFact::ProcessCrashed { .. } => {
                    ("crashes and loses its disk", "crash and lose their disks")
                }
                WorldFact::ProcessStopped { .. } => ("shuts down", "shut down"),
                WorldFact::ProcessPaused {} => ("stalls", "stall"),
                WorldFact::ProcessResumed {} => ("resumes", "resume"),
                WorldFact::ProcessStarted { .. } => ("restarts", "restart"),
                _ => return None,
            };
            Some((verbs, event.process))
        };
        let sentence =
            |((singular, plural), processes): ((&'static str, &'static str), Vec<ProcessId>)| {
                let (subject, count) = self.name_processes(processes);
                format!(
                    "{} {}.",
                    subject
                        .strip_prefix("the ")
                        .map_or_else(|| subject.clone(), |rest| format!("The {rest}")),
                    inflect(count, singular, plural)
                )
            };
        let mut text = join_sentences(
            group_by_key(self.step_events.iter().map(action).collect::<Option<Vec<_>>>()?)
                .into_iter()
                .map(sentence)
                .collect(),
        );
        if self.step.kind == StepKind::Down {
            let is_down = |leader| {
                self.step_events.iter().any(|event| event.process == ProcessId::Broker(leader))
            };
            let partition_rows = self
                .flow
                .participants
                .partition_rows
                .iter()
                .filter(|row| !row.is_internal && self.is_pinned(row.id));
            let led_partitions: Vec<_> = partition_rows
                .filter(|partition_row| {
                    self.view
                        .partition(partition_row.id)
                        .and_then(PartitionView::leader_id)
                        .is_some_and(is_down)
                })
                .map(|partition_row| partition_row.id)
                .take(256)
                .collect();
            if !led_partitions.is_empty() {
                text += &format!(
                    " Without a running leader, {} {} unavailable.",
                    self.partitions(led_partitions.clone()),
                    inflect(led_partitions.len(), "is", "are")
                );
            }
            let is_controller = |process| matches!(process, ProcessId::Controller(_));
            let is_active = |server: &ProcessView| server.is_up() && server.quorum.active.is_some();
            if self.step_events.iter().any(|event| is_controller(event.process))
                && !self.view.processes().iter().any(is_active)
            {
                let (up, total) = (
                    self.view.quorum().filter(|it| it.is_up()).count(),
                    self.view.quorum().count(),
                );
                let majority =
                    if up * 2 > total { "a majority" } else { "too few for an election" };
                text += &format!(
                    " No controller is active. {up} of {total} {} running, which is {majority}.",
                    inflect(up, "is", "are")
                );
            }
        }
        Some(text)
    }

    fn election(&self) -> String {
        let elected = self.step_events.iter().filter_map(|event| match &event.fact {
            Fact::Controller(ControllerFact::LeaderElected {
                partition, leader, clean, ..
            }) => Some(((*leader, *clean), *partition)),
            _ => None,
        });
        let sentence = |((leader, is_clean), partitions): (
            (Option<tribunal_core::ids::BrokerId>, bool),
            Vec<_>,
        )| match (
            leader.map(|it| self.name(ProcessId::Broker(it))),
            self.partitions(partitions),
        ) {
            (None, partitions) => {
                format!(
                    "No in-sync replica is available, so the controller leaves {partitions} \
                     without a leader."
                )
            }
            (Some(leader), partitions) if is_clean => {
                format!("The controller elects {leader} as the leader of {partitions}.")
            }
            (Some(leader), partitions) => {
                format!(
                    "The controller elects {leader} as the leader of {partitions}, although it is \
                     not in sync."
                )
            }
        };
        // When several brokers are fenced together, only the last election of each partition lasts.
        let last: SortedMap<_, _> =
            elected.map(|(outcome, partition)| (partition, outcome)).collect();
        join_sentences(
            group_by_key(last.into_iter().map(|(partition, outcome)| (outcome, partition)))
                .into_iter()
                .map(sentence)
                .collect(),
        )
    }

    fn isr(&self) -> String {
        let changes = self.step_events.iter().filter_map(|event| {
            let Fact::Controller(ControllerFact::PartitionChanged { partition, now }) = &event.fact
            else {
                return None;
            };
            let before = *self.flow.history.isr_changes.get(&event.step)?;
            let difference = |set: BrokerSet, other: BrokerSet| {
                set.iter()
                    .filter(|it| !other.contains(*it))
                    .map(ProcessId::Broker)
                    .collect::<Vec<_>>()
            };
            let (left, joined) = (difference(before, now.isr), difference(now.isr, before));
            Some((if left.is_empty() { (true, joined) } else { (false, left) }, *partition))
        });
        let sentence = |((has_joined, brokers), partitions): ((bool, Vec<ProcessId>), Vec<_>)| {
            let lacks_records =
                partitions.iter().filter_map(|id| self.view.partition(*id)).any(|it| {
                    let joined = it
                        .replicas
                        .iter()
                        .filter(|log| brokers.contains(&ProcessId::Broker(log.broker)));
                    joined.into_iter().any(|log| log.end < it.committed_end())
                });
            let ((names, count), partitions) =
                (self.names(brokers, "broker"), self.partitions(partitions));
            match has_joined {
                true if lacks_records => format!(
                    "{names} {} the in-sync replicas of {partitions} without all committed records.",
                    inflect(count, "joins", "join")
                ),
                true => format!(
                    "{names} {} caught up and {} the in-sync replicas of {partitions}.",
                    inflect(count, "has", "have"),
                    inflect(count, "joins", "join")
                ),
                false => format!(
                    "{names} {} removed from the in-sync replicas of {partitions}.",
                    inflect(count, "is", "are")
                ),
            }
        };
        join_sentences(group_by_key(changes).into_iter().map(sentence).collect())
    }
}
