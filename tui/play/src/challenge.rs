//! The challenges, each of which is graded from the run at the cursor.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tribunal_core::ids::{BrokerId, Offset, ProcessId};
use tribunal_core::time::{Duration, Instant};
use tribunal_core::trace::view::{GroupView, PartitionView, ProcessState};
use tribunal_screen::flow::{StepKind, Totals};

use crate::cluster_state::{ClusterState, target_replicas};
use crate::display::Severity;
use crate::playground::Playground;
use crate::session::AppliedAction;
use crate::setting::Setting;

/// The number of recent records of each partition whose keys are compared.
const RECORDS_COMPARED: u64 = 32;

pub(crate) struct Challenge {
    pub goal: &'static str,
    /// The solution, which a front end shows only on request.
    pub hint: &'static str,
    /// What the solution shows about Kafka.
    lesson: &'static str,
    is_met: fn(&Playground, &ClusterState<'_>, &Totals) -> bool,
}

pub(crate) const CHALLENGES: [Challenge; 6] = [
    Challenge {
        goal: "Leave a consumer with nothing to do",
        hint: "Keep adding consumers to one group.",
        lesson: "Each partition has one owner in a group, so a group cannot use more consumers \
                 than partitions.",
        is_met: |_, now, _| now.view.groups().any(|group| has_idle_member(now, group)),
    },
    Challenge {
        goal: "Store the same key in two partitions",
        hint: "Send a few keys, add a partition, wait two seconds for the producer to notice, and \
               send the keys again.",
        lesson: "Adding partitions moves keys, so the records of one key can be consumed out of \
                 order.",
        is_met: |_, now, _| has_split_key(now),
    },
    Challenge {
        goal: "Make a consumer process a record twice",
        hint: "Send a record. Crash the consumer after it has processed the record but before it \
               commits, and restart it.",
        lesson: "A group resumes at its committed offset, so it repeats whatever it processed \
                 after the last commit.",
        is_met: |_, _, totals| totals.repeated > 0,
    },
    Challenge {
        goal: "Stop all writes by crashing one broker",
        hint: "Set min.insync.replicas to 3, crash a broker, and send a record.",
        lesson: "If min.insync.replicas equals the replication factor, acks=all cannot tolerate a \
                 single failure.",
        is_met: |_, now, totals| {
            totals.waited >= Duration::from_secs(2) && is_stopped_by_one_crash(now)
        },
    },
    Challenge {
        goal: "Lose an acknowledged record",
        hint: "Set acks to 1. Cut a leader off from the other brokers, send a record to its \
               partition, and crash that leader.",
        lesson: "An acknowledgment is only as safe as the replicas that have the record.",
        is_met: |_, _, totals| totals.lost > 0,
    },
    Challenge {
        goal: "Make the same actions harmless",
        hint: "After a loss, set acks to all. Then choose \"Replay my actions\" under More, and \
               let the replay run.",
        lesson: "With acks=all, the producer retries until every in-sync replica has the record. \
                 Add min.insync.replicas=2 to require two.",
        is_met: is_loss_prevented,
    },
];

/// A replay of actions that had lost a record.
#[derive(Clone)]
pub(crate) struct Replayed {
    /// The time by which the replay would have revealed the loss.
    until: Instant,
    last: Arc<AppliedAction>,
}

impl Replayed {
    pub fn new(loss: Instant, last: Arc<AppliedAction>) -> Self {
        Self { until: loss.max(last.at).plus(Duration::from_secs(3)), last }
    }
}

#[derive(Clone, Default)]
pub(crate) struct Progress {
    /// The challenge that the user has chosen. The other challenges are graded too.
    pub current: Option<usize>,
    pub solved: BTreeSet<usize>,
    pub replayed: Option<Replayed>,
}

fn has_idle_member(cluster: &ClusterState<'_>, group: &GroupView) -> bool {
    // A crashed consumer stays a member until its session times out, and every member is idle
    // during an eager rebalance.
    let members = || {
        group
            .consumers
            .iter()
            .filter(|it| it.member.is_some() && cluster.state(it.process) == ProcessState::Up)
    };
    let is_assigned =
        |member: &tribunal_core::trace::view::ConsumerView| member.epoch == group.epoch;
    let partitions = cluster.partitions().count();
    members().all(is_assigned)
        && members().map(|it| it.owns.len()).sum::<usize>() == partitions
        && members().count() > partitions
}

fn has_split_key(cluster: &ClusterState<'_>) -> bool {
    let mut partition_by_key = BTreeMap::new();
    cluster.partitions().any(|partition| {
        let recent = partition.leader().into_iter().flat_map(|log| {
            log.records(Offset(log.end.0.saturating_sub(RECORDS_COMPARED)), log.end)
        });
        recent.filter_map(|cell| cell.key).any(|key| {
            *partition_by_key.entry(key).or_insert(partition.partition) != partition.partition
        })
    })
}

fn is_stopped_by_one_crash(cluster: &ClusterState<'_>) -> bool {
    let unhealthy: Vec<_> = cluster
        .participants()
        .filter(|it| it.state != ProcessState::Up && !matches!(it.process, ProcessId::Client(_)))
        .collect();
    let [only] = unhealthy.as_slice() else { return false };
    let (ProcessId::Broker(crashed), ProcessState::Down(_)) = (only.process, only.state) else {
        return false;
    };
    // Every other replica must be in sync, or the crash is not the only cause.
    let is_otherwise_healthy = |partition: &PartitionView| {
        target_replicas(partition)
            .into_iter()
            .all(|broker: BrokerId| partition.is_in_sync(broker) != (broker == crashed))
    };
    let needs_isr = cluster.setting(Setting::Acks) == "all";
    let is_stopped = |partition: &PartitionView| {
        partition.live_leader().is_none() || (needs_isr && !cluster.is_writable(partition))
    };
    cluster.participants().all(|it| cluster.view.partitioned_peers(it.process).is_empty())
        && cluster
            .partitions()
            .all(|partition| is_stopped(partition) && is_otherwise_healthy(partition))
}

fn is_loss_prevented(playground: &Playground, cluster: &ClusterState<'_>, totals: &Totals) -> bool {
    let (Some(Replayed { until, last }), Some(session)) =
        (&playground.progress.replayed, playground.session())
    else {
        return false;
    };
    // The user must not have changed the replay before its end. With another value of acks, nothing
    // would guarantee the result.
    let is_intact =
        session.actions_until(*until).last().is_some_and(|actual| Arc::ptr_eq(actual, last));
    let is_safe = last.plan.client_settings.get(&Setting::Acks).is_some_and(|acks| acks == "all");
    // Stopping all writes loses nothing either, but it is not harmless.
    let is_working = totals.acknowledged > 0
        && cluster.partitions().all(|partition| cluster.is_writable(partition));
    is_intact && is_safe && is_working && cluster.now >= *until && totals.lost == 0
}

impl Playground {
    /// Returns the time at which the run has first revealed a loss, if that was before the cursor.
    pub(crate) fn loss_time(&self) -> Option<Instant> {
        let step = self.past_steps().filter(|(step, _)| step.kind == StepKind::Loss).last();
        (self.flow().totals(&self.cursor.view).lost > 0)
            .then(|| step.map_or(self.cursor.now, |(step, _)| step.at))
    }

    /// Shows the goal of a challenge, or its lesson if it is already solved.
    pub(crate) fn choose_challenge(&mut self, index: usize) {
        let Some(challenge) = CHALLENGES.get(index) else { return };
        if self.progress.solved.contains(&index) {
            self.notify(
                Severity::Good,
                format!("You have solved this challenge. {}", challenge.lesson),
            );
        } else {
            self.progress.current = Some(index);
        }
    }

    pub(crate) fn show_solution(&mut self, index: usize) {
        if let Some(challenge) = CHALLENGES.get(index) {
            self.pin(Severity::Plain, format!("Solution: {}", challenge.hint));
        }
    }

    /// Notes the challenges that the run at the cursor solves.
    pub(crate) fn grade(&mut self) {
        if !self.has_challenges {
            return;
        }
        let (now, totals) = (self.cluster_state(), self.flow().totals(&self.cursor.view));
        let is_new = |(index, it): &(usize, &Challenge)| {
            !self.progress.solved.contains(index) && (it.is_met)(self, &now, &totals)
        };
        if let Some((index, challenge)) = CHALLENGES.iter().enumerate().find(is_new) {
            self.progress.solved.insert(index);
            self.progress.current = self.progress.current.filter(|current| *current != index);
            let count = format!("{} of {}", self.progress.solved.len(), CHALLENGES.len());
            self.notify(
                Severity::Good,
                format!("Challenge solved ({count}): {}. {}", challenge.goal, challenge.lesson),
            );
        }
    }
}
