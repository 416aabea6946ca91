//! The facts about a step that the stage, the table and the title all state.

use tribunal_core::event::{CrashKind, GroupState};
use tribunal_core::ids::{ProcessId, Step};
use tribunal_core::trace::view::{GroupView, ProcessState};

use super::clients::is_rebalancing;
use super::{Label, Snapshot, bad, dim};
use crate::flow::cast::{BROKERS_MAX, LOGS_MAX};
use crate::flow::participants::Subscriber;
use crate::flow::{Tone, Totals};

/// The number of a group's partitions, and of their latest owners, that are searched for a handover.
const HANDOVER_SEARCH: (usize, usize) = (12, 8);

impl Snapshot<'_> {
    pub(in crate::flow) fn active_controller(self) -> Option<ProcessId> {
        self.view
            .quorum()
            .filter(|server| server.is_up())
            .filter_map(|server| Some((server.quorum.active?, server.process)))
            .max()
            .map(|(_, process)| process)
    }

    pub(in crate::flow) fn name(self, process: ProcessId) -> String {
        tribunal_core::event::keys::one_line(self.flow.names.process(process)).into_owned()
    }

    /// Returns the state of a process that has started but is not running.
    pub(in crate::flow) fn outage(self, process: ProcessId) -> Option<Label> {
        Some(match self.view.process(process)?.state {
            ProcessState::Down(CrashKind::Process) => bad("crashed").or("down"),
            ProcessState::Down(CrashKind::Power) => bad("lost power").or("down"),
            ProcessState::Down(_) => bad("disk lost").or("down"),
            ProcessState::Halted => bad("halted"),
            ProcessState::Stopped if matches!(process, ProcessId::Client(_)) => dim("closed"),
            ProcessState::Stopped => bad("shut down").or("down"),
            ProcessState::Paused => bad("paused"),
            ProcessState::NotStarted | ProcessState::Up => return None,
        })
    }

    pub(in crate::flow) fn group_state(self, subscriber: &Subscriber, group: &GroupView) -> Label {
        // The coordinator considers the group stable between the rounds of a cooperative rebalance.
        let has_released = group.owned.iter().take(HANDOVER_SEARCH.0).any(|owned| {
            let mut recent = owned.holdings.iter().rev().take(HANDOVER_SEARCH.1);
            !owned.holdings.is_empty() && recent.all(|period| period.end.is_some())
        });
        match group.state {
            _ if group.coordinator.is_some_and(|broker| self.outage(broker).is_some()) => {
                bad("no coordinator")
            }
            _ if is_rebalancing(group) => bad("rebalancing"),
            Some(GroupState::Stable) if has_released && subscriber.members.len() > 1 => {
                bad("handover")
            }
            Some(GroupState::Stable) => Label::new("stable", Tone::Good),
            _ => dim("empty"),
        }
    }

    /// Returns whether the stage has room for every partition and broker. A recorded run has the
    /// same result at each of its steps.
    pub(crate) fn is_small(self) -> bool {
        self.has_room_for(0)
    }

    /// Like [`Snapshot::is_small`], for a run that is going to have at least `declared` partitions.
    pub(crate) fn has_room_for(self, declared: usize) -> bool {
        let Self { flow, view, .. } = self;
        let sizes = &flow.history.activity.topic_sizes;
        let partitions: u32 = if flow.is_live {
            let topics = view.topics().iter().filter(|topic| !topic.is_deleted);
            topics.filter_map(|topic| sizes.get(&topic.id)?.at(self.step)).sum()
        } else {
            sizes.values().filter_map(|size| size.at(Step(u32::MAX))).sum()
        };
        let brokers = view.processes().iter().filter(|own| {
            let is_absent = matches!(own.state, ProcessState::NotStarted | ProcessState::Stopped);
            matches!(own.process, ProcessId::Broker(_)) && !(flow.is_live && is_absent)
        });
        declared.max(partitions as usize) <= LOGS_MAX && brokers.count() <= BROKERS_MAX
    }

    /// Returns the numbers of records up to this step.
    pub(crate) fn totals(self) -> Totals {
        let (history, step) = (&self.flow.history, self.view.step().unwrap_or_default());
        let send_state = || history.send_state.values().filter_map(|series| series.at(step));
        let waits = send_state().filter_map(|state| state.pending_since);
        Totals {
            acknowledged: send_state().map(|state| state.acknowledged).sum(),
            lost: history.index.logs.losses().filter(|loss| loss.includes(step)).count() as u64,
            duplicates: history.index.logs.duplicates(step).count() as u64,
            repeated: history.consumption.iter().map(|own| own.repeated.total(step)).sum(),
            skipped: history.consumption.iter().map(|own| own.skipped.total(step)).sum(),
            failed: send_state().map(|state| state.failed).sum(),
            waited: waits.map(|since| self.view.at().since(since)).max().unwrap_or_default(),
        }
    }

    /// Describes the totals for the title, such as `433 records, none lost`.
    pub(crate) fn totals_label(self) -> Label {
        let Totals { acknowledged, lost, duplicates, .. } = self.totals();
        let records = tribunal_core::event::counted(acknowledged, "record");
        match (lost, duplicates) {
            (0, 0) if acknowledged == 0 => dim(""),
            (0, 0) => dim(format!("{records}, none lost")).or("none lost"),
            (0, _) => bad(format!("{records}, {duplicates} duplicated"))
                .or(format!("{duplicates} duplicated")),
            _ => bad(format!("{records}, {lost} lost")).or(format!("{lost} lost")),
        }
    }
}
