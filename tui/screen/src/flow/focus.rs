//! Decides which layers and partitions the view shows at a step.
//!
//! The user's choices come first, then the current guide stop, then the lesson. Without a lesson,
//! the view shows the layers that the run and the current step need.

use std::collections::BTreeSet;

use tribunal_core::event::Event;
use tribunal_core::ids::{Offset, ProcessId, Step, TopicPartition};
use tribunal_core::scenario::{FlowSpec, Layer, LessonSpec, Scenario};
use tribunal_core::sorted::StableSort;

use super::Flow;
use super::participants::{Participants, PartitionRow};
use super::steps::StepKind;

/// The size at which records are drawn.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum CellSize {
    /// The largest size at which the whole log fits.
    #[default]
    Fitting,
    Keys,
    Squares,
    Bar,
}

/// The space that is available for the diagram, and the user's choices.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FlowOptions {
    pub columns: i32,
    pub rows: i32,
    /// The partition that the user has selected. It is shown even if the lesson omits it.
    pub selected: Option<TopicPartition>,
    /// The layers that the user has switched on or off, relative to what the lesson shows.
    pub toggled: BTreeSet<Layer>,
    pub cells: CellSize,
    /// The offset in the selected partition that must be visible. By default, a log that does not
    /// fit shows its end.
    pub around: Option<Offset>,
    /// The number of offsets by which the user has scrolled toward the start of the log.
    pub scrolled: u64,
    /// The brokers and clients that are left out, such as spare brokers and clients that have been
    /// removed.
    pub hidden: BTreeSet<ProcessId>,
}

/// A stop of the guide that occurs in the run.
#[derive(Clone, Debug)]
pub(super) struct GuidePosition {
    pub step: Step,
    /// The index in [`Scenario::guide`].
    pub index: usize,
    flow: FlowSpec,
}

/// What a lesson prescribes for the view.
#[derive(Clone, Debug, Default)]
pub(super) struct LessonScript {
    pub lesson: LessonSpec,
    /// The stops at which the view shows the guide's text, in step order.
    pub guide_steps: Vec<GuidePosition>,
    /// All stops. The text of a guide describes the unchanged scenario, but its layers also suit a
    /// run with other settings.
    selections: Vec<GuidePosition>,
    pub texts: Vec<String>,
}

impl LessonScript {
    pub fn from_scenario(scenario: &Scenario, events: &[Event], with_guide: bool) -> Self {
        let lesson = scenario.lesson();
        let steps = tribunal_core::guide::stop_steps(scenario, events).into_iter().enumerate();
        let guide_step = |(index, step): (usize, Option<Step>)| {
            Some(GuidePosition { step: step?, index, flow: lesson.stops.get(index).cloned()? })
        };
        let mut selections: Vec<GuidePosition> = steps.filter_map(guide_step).collect();
        selections.stable_sort_by_key(|guide_step| guide_step.step);
        let guide_steps = if with_guide { selections.clone() } else { Vec::new() };
        Self {
            lesson,
            guide_steps,
            selections,
            texts: scenario.guide.iter().map(|guide_step| guide_step.text.clone()).collect(),
        }
    }

    pub fn is_last(&self, guide_step: usize) -> bool {
        self.guide_steps.last().is_some_and(|last| last.index == guide_step)
    }

    fn selection(&self, step: Step) -> Option<&FlowSpec> {
        Some(
            &self
                .selections
                .get(
                    self.selections
                        .partition_point(|guide_step| guide_step.step <= step)
                        .checked_sub(1)?,
                )?
                .flow,
        )
    }

    fn layers(&self, step: Step) -> Option<&Vec<Layer>> {
        self.selection(step).and_then(|flow| flow.layers.as_ref()).or(self
            .lesson
            .flow
            .layers
            .as_ref())
    }

    /// Returns whether the lesson shows a layer at a step, or leaves the choice to the view.
    pub fn may_show(&self, layer: Layer, step: Step) -> bool {
        self.layers(step).is_none_or(|layers| layers.contains(&layer))
    }

    fn partitions(&self, step: Step) -> &FlowSpec {
        self.selection(step).filter(|flow| flow.partitions.is_some()).unwrap_or(&self.lesson.flow)
    }

    pub fn is_visible(
        &self,
        participants: &Participants,
        partition_row: usize,
        step: Step,
    ) -> bool {
        participants
            .partition_rows
            .get(partition_row)
            .is_some_and(|partition_row| selects(self.partitions(step), partition_row))
    }

    pub fn is_ever_visible(&self, participants: &Participants, partition_row: usize) -> bool {
        let mut all = self
            .selections
            .iter()
            .map(|guide_step| &guide_step.flow)
            .filter(|flow| flow.partitions.is_some())
            .chain([&self.lesson.flow]);
        participants
            .partition_rows
            .get(partition_row)
            .is_some_and(|partition_row| all.any(|flow| selects(flow, partition_row)))
    }
}

fn selects(flow: &FlowSpec, partition_row: &PartitionRow) -> bool {
    let is_match = |(topic, index): &(String, Option<_>)| {
        *topic == partition_row.topic
            && index.is_none_or(|index| index == partition_row.id.partition)
    };
    flow.partitions
        .as_ref()
        .map_or(!partition_row.is_internal, |partitions| partitions.iter().any(is_match))
}

/// The layers and partitions at one step.
#[derive(Clone, Debug)]
pub(super) struct Focus {
    pub layers: BTreeSet<Layer>,
    /// The indexes of the partitions to show, if there is room for them.
    pub partition_rows: Vec<usize>,
    /// The partition that must be visible. If the replicas of all partitions do not fit, only this
    /// partition shows its replicas.
    pub main: usize,
}

impl Focus {
    pub fn has(&self, layer: Layer) -> bool {
        self.layers.contains(&layer)
    }
}

impl Flow {
    /// Returns the layers that are shown at a step.
    #[must_use]
    pub fn layers(&self, step: Step, options: &FlowOptions) -> BTreeSet<Layer> {
        self.focus(step, options).layers
    }

    /// Returns the partitions that the view shows at a step if it has room for them, and the one
    /// that is always visible.
    #[must_use]
    pub fn partitions(
        &self,
        step: Step,
        options: &FlowOptions,
    ) -> (Vec<TopicPartition>, Option<TopicPartition>) {
        let focus = self.focus(step, options);
        let id = |partition_row: &usize| {
            self.participants
                .partition_rows
                .get(*partition_row)
                .map(|partition_row| partition_row.id)
        };
        (focus.partition_rows.iter().filter_map(id).collect(), id(&focus.main))
    }

    pub(super) fn focus(&self, step: Step, options: &FlowOptions) -> Focus {
        let participants = &self.participants;
        let walkthrough = self.walkthrough.as_ref().filter(|_| self.follows_walkthrough(step));
        let selected = options
            .selected
            .or_else(|| walkthrough?.partition)
            .and_then(|partition| participants.partition_row_index(partition));
        let is_shown = |partition_row: &usize| {
            self.script.is_visible(participants, *partition_row, step)
                || Some(*partition_row) == selected
        };
        let (spec, mut partition_rows) = (self.script.partitions(step), Vec::new());
        let [mut has_transactions, mut is_compacted, mut has_deletions] = [false; 3];
        for (index, row) in participants.partition_rows.iter().enumerate() {
            if selects(spec, row) || Some(index) == selected {
                partition_rows.push(index);
                has_transactions |= row.has_transactions;
                is_compacted |= row.is_compacted;
                has_deletions |= row.has_deletions;
            }
        }
        let visible = || {
            partition_rows
                .iter()
                .filter_map(|partition_row| participants.partition_rows.get(*partition_row))
        };
        let past =
            self.steps.get(..self.steps.partition_point(|it| it.step <= step)).unwrap_or_default();
        let recent = past
            .iter()
            .rev()
            .take(64)
            .find_map(|it| participants.partition_row_index(it.partition?).filter(is_shown));
        let written = partition_rows.iter().copied().find(|partition_row| {
            participants
                .partition_rows
                .get(*partition_row)
                .is_some_and(|partition_row| partition_row.records > 0)
        });
        let main = selected.or(recent).or(written).or(partition_rows.first().copied()).unwrap_or(0);
        let has_share_groups =
            participants.subscribers.iter().any(|subscriber| subscriber.is_share_group);
        let layers: BTreeSet<Layer> = match self.script.layers(step) {
            _ if self.followed().is_some() => [Layer::Replicas]
                .into_iter()
                .chain(has_transactions.then_some(Layer::Transactions))
                .collect(),
            Some(layers) => layers.iter().copied().collect(),
            // A fixed set of layers keeps the rows in place, because the steps of a live run cannot
            // be foreseen.
            None if self.is_live => {
                let needed = [
                    (Layer::Transactions, has_transactions),
                    (Layer::Share, has_share_groups),
                    (Layer::Group, true),
                ];
                needed
                    .into_iter()
                    .filter_map(|(layer, is_needed)| is_needed.then_some(layer))
                    .collect()
            }
            None => {
                let current = past.last().map_or(StepKind::Opening, |it| it.kind);
                let is_replicated =
                    partition_rows.len() == 1 && visible().any(|row| row.brokers.len() > 1);
                let subject = self
                    .walkthrough
                    .as_ref()
                    .map_or(is_replicated.then_some(Layer::Replicas), |walkthrough| {
                        walkthrough.layer
                    });
                let needed = [
                    (
                        subject.unwrap_or(Layer::Base),
                        subject != Some(Layer::Replicas)
                            || !matches!(current.layer(), Layer::Group | Layer::Share),
                    ),
                    (
                        Layer::Time,
                        self.history.has_clock_skew
                            && (self.is_low_traffic
                                || (has_deletions && subject != Some(Layer::Replicas))),
                    ),
                    (Layer::Keys, is_compacted),
                    (Layer::Transactions, has_transactions),
                    (Layer::Share, has_share_groups),
                    (current.layer(), true),
                ];
                needed
                    .into_iter()
                    .filter_map(|(layer, is_needed)| is_needed.then_some(layer))
                    .collect()
            }
        };
        Focus {
            layers: layers.symmetric_difference(&options.toggled).copied().collect(),
            partition_rows,
            main,
        }
    }
}
