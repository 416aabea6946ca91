//! Decides which layers and partitions the view shows at a step.
//!
//! The user's choices come first, then the current guide stop, then the lesson. Without a lesson, the view shows the layers that the
//! run and the current step need.

use std::collections::BTreeSet;

use tribunal::event::Event;
use tribunal::ids::{Offset, ProcessId, Step, TopicPartition};
use tribunal::scenario::{FlowSpec, Layer, LessonSpec, Scenario};

use super::Flow;
use super::cast::{Cast, Lane};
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
    /// The offset in the selected partition that must be visible. By default, a log that does not fit shows its end.
    pub around: Option<Offset>,
    /// The number of offsets by which the user has scrolled toward the start of the log.
    pub scrolled: u64,
    /// The brokers and clients that are left out, such as spare brokers and clients that have been removed.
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
    pub stops: Vec<GuidePosition>,
    /// All stops. The text of a guide describes the unchanged scenario, but its layers also suit a run with other settings.
    selections: Vec<GuidePosition>,
    pub texts: Vec<String>,
}

impl LessonScript {
    pub fn of(scenario: &Scenario, events: &[Event], with_guide: bool) -> Self {
        let lesson = scenario.lesson();
        let steps = tribunal::guide::stop_steps(scenario, events).into_iter().enumerate();
        let stop = |(index, step): (usize, Option<Step>)| {
            Some(GuidePosition { step: step?, index, flow: lesson.stops.get(index).cloned()? })
        };
        let mut selections: Vec<GuidePosition> = steps.filter_map(stop).collect();
        selections.sort_by_key(|stop| stop.step);
        let stops = if with_guide { selections.clone() } else { Vec::new() };
        Self { lesson, stops, selections, texts: scenario.guide.iter().map(|stop| stop.text.clone()).collect() }
    }

    pub fn is_last(&self, stop: usize) -> bool {
        self.stops.last().is_some_and(|last| last.index == stop)
    }

    fn selection(&self, step: Step) -> Option<&FlowSpec> {
        Some(&self.selections.get(self.selections.partition_point(|stop| stop.step <= step).checked_sub(1)?)?.flow)
    }

    fn layers(&self, step: Step) -> Option<&Vec<Layer>> {
        self.selection(step).and_then(|flow| flow.layers.as_ref()).or(self.lesson.flow.layers.as_ref())
    }

    /// Returns whether the lesson shows a layer at a step, or leaves the choice to the view.
    pub fn may_show(&self, layer: Layer, step: Step) -> bool {
        self.layers(step).is_none_or(|layers| layers.contains(&layer))
    }

    pub fn shows(&self, cast: &Cast, lane: usize, step: Step) -> bool {
        let flow = self.selection(step).filter(|flow| flow.partitions.is_some()).unwrap_or(&self.lesson.flow);
        cast.lanes.get(lane).is_some_and(|lane| selects(flow, lane))
    }

    pub fn ever_shows(&self, cast: &Cast, lane: usize) -> bool {
        let mut all =
            self.selections.iter().map(|stop| &stop.flow).filter(|flow| flow.partitions.is_some()).chain([&self.lesson.flow]);
        cast.lanes.get(lane).is_some_and(|lane| all.any(|flow| selects(flow, lane)))
    }
}

fn selects(flow: &FlowSpec, lane: &Lane) -> bool {
    let is_meant =
        |(topic, index): &(String, Option<_>)| *topic == lane.topic && index.is_none_or(|index| index == lane.id.partition);
    flow.partitions.as_ref().map_or(!lane.is_internal, |partitions| partitions.iter().any(is_meant))
}

/// The layers and partitions at one step.
#[derive(Clone, Debug)]
pub(super) struct Focus {
    pub layers: BTreeSet<Layer>,
    /// The indexes of the partitions to show, if there is room for them.
    pub lanes: Vec<usize>,
    /// The partition that must be visible. If the replicas of all partitions do not fit, only this partition shows its replicas.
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

    /// Returns the partitions that the view shows at a step if it has room for them, and the one that is always visible.
    #[must_use]
    pub fn partitions(&self, step: Step, options: &FlowOptions) -> (Vec<TopicPartition>, Option<TopicPartition>) {
        let focus = self.focus(step, options);
        let id = |lane: &usize| self.cast.lanes.get(*lane).map(|lane| lane.id);
        (focus.lanes.iter().filter_map(id).collect(), id(&focus.main))
    }

    pub(super) fn focus(&self, step: Step, options: &FlowOptions) -> Focus {
        let cast = &self.cast;
        let selected = options.selected.and_then(|partition| cast.lane_index(partition));
        let is_shown = |lane: &usize| self.script.shows(cast, *lane, step) || Some(*lane) == selected;
        let lanes: Vec<usize> = (0..cast.lanes.len()).filter(is_shown).collect();
        let shown = || lanes.iter().filter_map(|lane| cast.lanes.get(*lane));
        let past = self.steps.get(..self.steps.partition_point(|it| it.step <= step)).unwrap_or_default();
        let recent = past.iter().rev().take(64).find_map(|it| cast.lane_index(it.partition?).filter(is_shown));
        let written = lanes.iter().copied().find(|lane| cast.lanes.get(*lane).is_some_and(|lane| lane.records > 0));
        let main = selected.or(recent).or(written).or(lanes.first().copied()).unwrap_or(0);
        let has_share_groups = cast.readers.iter().any(|reader| reader.is_share_group);
        let layers: BTreeSet<Layer> = match self.script.layers(step) {
            Some(layers) => layers.iter().copied().collect(),
            // A fixed set of layers keeps the rows in place, because the steps of a live run cannot be foreseen.
            None if self.is_live => {
                let transactions = shown().any(|lane| lane.has_transactions).then_some(Layer::Transactions);
                transactions.into_iter().chain(has_share_groups.then_some(Layer::Share)).chain([Layer::Group]).collect()
            }
            None => {
                let current = past.last().map_or(StepKind::Opening, |it| it.kind);
                let needed = [
                    (Layer::Replicas, lanes.len() == 1 && shown().any(|lane| lane.brokers.len() > 1)),
                    (Layer::Time, self.history.has_wrong_clocks && self.is_light),
                    (Layer::Keys, self.is_light && shown().any(|lane| lane.is_compacted)),
                    (Layer::Transactions, shown().any(|lane| lane.has_transactions)),
                    (Layer::Share, has_share_groups),
                    (current.layer(), true),
                ];
                needed.into_iter().filter_map(|(layer, is_needed)| is_needed.then_some(layer)).collect()
            }
        };
        Focus { layers: layers.symmetric_difference(&options.toggled).copied().collect(), lanes, main }
    }
}
