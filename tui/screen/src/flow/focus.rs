//! Decides which figure and partitions the view shows at a step.
//!
//! The user's choices come first, then the current guide stop, then the lesson. Without a lesson,
//! the subject of the step decides.

use std::collections::BTreeSet;

use tribunal_core::event::Event;
use tribunal_core::ids::{Offset, ProcessId, Step, TopicPartition};
use tribunal_core::scenario::{FigureKind, FlowSpec, Layer, LessonSpec, Scenario};
use tribunal_core::sorted::StableSort;

use super::Flow;
use super::participants::{Participants, PartitionRow};
use super::subject::Subject;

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
    /// The layers whose figure replaces that of the step. A live run only adds the replicas.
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
    /// All stops. The text of a guide describes the unchanged scenario, but its figures also suit a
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

    /// Returns the figure that the author has chosen for a step.
    pub fn figure(&self, step: Step) -> Option<FigureKind> {
        let chosen =
            |flow: &FlowSpec| flow.figure.or_else(|| Some(figure_of(flow.layers.as_ref()?)));
        self.selection(step).and_then(chosen).or_else(|| chosen(&self.lesson.flow))
    }

    /// Returns the figure that the author has chosen for the whole run.
    pub fn main_figure(&self) -> Option<FigureKind> {
        self.lesson.flow.figure.or_else(|| Some(figure_of(self.lesson.flow.layers.as_ref()?)))
    }

    /// Returns whether the replication of a record gets separate steps.
    pub fn shows_replicas(&self, step: Step) -> bool {
        matches!(self.figure(step), None | Some(FigureKind::Replication | FigureKind::Cluster))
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

/// The figure that has replaced each layer, in order of precedence.
const LAYERS: [(Layer, FigureKind); 7] = [
    (Layer::Time, FigureKind::Retention),
    (Layer::Keys, FigureKind::Compaction),
    (Layer::Transactions, FigureKind::Transactions),
    (Layer::Replicas, FigureKind::Replication),
    (Layer::Backlog, FigureKind::Commits),
    (Layer::Share, FigureKind::Commits),
    (Layer::Group, FigureKind::Ownership),
];

pub(super) fn figure_of(layers: &[Layer]) -> FigureKind {
    LAYERS
        .into_iter()
        .find(|(layer, _)| layers.contains(layer))
        .map_or(FigureKind::Commits, |it| it.1)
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

/// The subject and the partitions at one step.
#[derive(Clone, Debug)]
pub(super) struct Focus {
    pub subject: Subject,
    /// The figures that the stage shows besides that of the subject.
    pub features: Vec<FigureKind>,
    /// The indexes of the partitions to show, if there is room for them.
    pub partition_rows: Vec<usize>,
    /// The partition that must be visible. If the replicas of all partitions do not fit, only this
    /// partition shows its replicas.
    pub main: usize,
}

impl Focus {
    pub fn is(&self, figure: FigureKind) -> bool {
        self.subject.figure == figure || self.features.contains(&figure)
    }
}

impl Flow {
    /// Returns the layers that correspond to the figure of a step.
    #[must_use]
    pub fn layers(&self, step: Step, options: &FlowOptions) -> BTreeSet<Layer> {
        let focus = self.focus(step, options);
        LAYERS.into_iter().filter(|it| focus.is(it.1)).map(|it| it.0).chain([Layer::Base]).collect()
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
        let past =
            self.steps.get(..self.steps.partition_point(|it| it.step <= step)).unwrap_or_default();
        let caption = self.captions.get(past.len().saturating_sub(1));
        let mut subject = caption.map(|it| it.subject.clone()).unwrap_or_default();
        if !options.toggled.is_empty() {
            subject.figure = figure_of(&Vec::from_iter(options.toggled.iter().copied()));
        }
        let is_shown = past.last().is_some_and(|last| last.matters);
        let usual = self.pinned_partition().filter(|_| is_shown).or_else(|| {
            let is_named =
                |id: &_| subject.partitions.is_empty() || subject.partitions.contains(id);
            self.theme?.1.filter(is_named)
        });
        let selected = [options.selected, usual, subject.partitions.first().copied()]
            .into_iter()
            .find_map(|id| participants.partition_row_index(id?));
        let (spec, mut partition_rows) = (self.script.partitions(step), Vec::new());
        for (index, row) in participants.partition_rows.iter().enumerate() {
            if selects(spec, row) || Some(index) == selected {
                partition_rows.push(index);
            }
        }
        let is_shown = |index: &usize| partition_rows.binary_search(index).is_ok();
        let recent = past
            .iter()
            .rev()
            .take(64)
            .find_map(|it| participants.partition_row_index(it.partition?).filter(is_shown));
        let written = partition_rows.iter().copied().find(|index| {
            participants.partition_rows.get(*index).is_some_and(|row| row.records > 0)
        });
        let main = selected.or(recent).or(written).or(partition_rows.first().copied()).unwrap_or(0);
        Focus { subject, features: Vec::new(), partition_rows, main }
    }
}
