//! What stays the same on the stage of a run: its cast, its lanes and the room that they need.

use super::cast::{LOGS_MAX, Logs};
use super::diagram::ObjectId;
use std::sync::{Arc, OnceLock};
use tribunal_core::ids::Step;

use tribunal_core::event::Event;
use tribunal_core::scenario::FigureKind;
use tribunal_core::trace::View;

use super::cast::Cast;
use super::diagram::{Arrangement, Selection};
use super::lanes::Lane;
use super::stage::Room;
use super::{Flow, FlowOptions};

/// The rows that the servers and a coordinator take on the stage of the whole cluster, and the rows
/// of a log without a border.
const ROWS_ABOVE_LOGS: usize = 4;
const LOG_ROWS: usize = 4;

#[derive(Clone, Debug)]
pub(crate) struct Plan {
    pub cast: Cast,
    pub lanes: Vec<Lane>,
    /// The room for all shown steps, or `None` if each frame takes only what it needs.
    pub room: Option<Arc<Room>>,
}

/// The plan for the run's own figure, and for each figure that a user can choose.
#[derive(Clone, Debug, Default)]
pub(super) struct Plans([OnceLock<Plan>; FigureKind::ALL.len()]);

impl Flow {
    /// Returns the plan of the run's own cast, or `None` if everyone is on the stage.
    pub(crate) fn plan(
        &self,
        events: &[Event],
        options: &FlowOptions,
        selection: Selection,
    ) -> Option<&Plan> {
        let layers = || {
            (!options.toggled.is_empty())
                .then(|| super::focus::figure_of(&Vec::from_iter(options.toggled.iter().copied())))
        };
        let figure = selection.figure.or_else(layers);
        if self.is_live || selection.arrangement.is_some() || figure == Some(FigureKind::Cluster) {
            return None;
        }
        let index = FigureKind::ALL.iter().position(|it| Some(*it) == figure).unwrap_or(0);
        let plan = self.plans.0.get(index)?.get_or_init(|| {
            let cast = Cast::choose(self, figure);
            if selection.shows_times {
                // A chapter draws single moments, and removes parts of them.
                return Plan { cast, lanes: Vec::new(), room: None };
            }
            self.plan_for(events, cast)
        });
        let Plan { cast, .. } = plan;
        // The stage has no place for the replicas of a selected partition on other brokers.
        let selected = match selection.object {
            Some(ObjectId::Partition(id)) => Some(id),
            _ => options.selected,
        };
        let row = selected.and_then(|id| self.participants.partition_row(id));
        let is_elsewhere = cast.logs == Logs::Replicas
            && row.is_some_and(|row| row.brokers.iter().any(|it| !cast.brokers.contains(it)));
        let is_empty = self.is_empty() && cast.figure != FigureKind::Quorum;
        // A user who follows a record can crash any broker, so each of them needs a box.
        let brokers = self.scenario.as_ref().map_or(0, |it| it.cluster.broker_ids().count());
        let is_partial = self.followed().is_some()
            && (cast.logs != Logs::Replicas || cast.brokers.len() < brokers);
        (!is_elsewhere && !is_empty && !is_partial).then_some(plan)
    }

    /// Returns the plan with everyone in the cast. It has a page of partitions around the main one.
    pub(super) fn whole_plan(
        &self,
        step: Step,
        options: &FlowOptions,
        arrangement: Arrangement,
    ) -> Plan {
        let (all, main) = self.partitions(step, options);
        let rows = usize::try_from(options.rows).unwrap_or(0);
        let has_logs = all.len() <= (rows.saturating_sub(ROWS_ABOVE_LOGS) / LOG_ROWS).max(LOGS_MAX);
        let bands = rows.saturating_sub(ROWS_ABOVE_LOGS + 2 * LOG_ROWS).max(LOGS_MAX);
        let mut pages = all.chunks(if has_logs { all.len().max(1) } else { bands });
        let page = pages.find(|page| main.is_none_or(|it| page.contains(&it))).unwrap_or_default();
        let cast = Cast::everyone(self, arrangement, (page.to_vec(), has_logs));
        Plan { cast, lanes: Vec::new(), room: None }
    }

    fn plan_for(&self, events: &[Event], cast: Cast) -> Plan {
        let mut plan = Plan { lanes: self.lanes(events, &cast), cast, room: None };
        let options = FlowOptions { columns: 120, rows: 40, ..FlowOptions::default() };
        let mut room = Room::default();
        let mut view = View::new();
        let mut ahead = events.iter().peekable();
        for step in self.sampled_steps().into_iter().filter_map(|index| self.steps.get(index)) {
            while let Some(event) = ahead.next_if(|event| event.step <= step.shown) {
                view.apply(event);
            }
            let diagram = self.snapshot(events, &view, step.step).staged(
                &options,
                Selection::default(),
                &plan,
            );
            room.include(diagram.figure.as_ref().map(Room::of).unwrap_or_default());
        }
        plan.room = Some(Arc::new(room));
        plan
    }
}

/// Returns the plans of two outcomes, which have the cast of the first one and the same room.
pub(crate) fn common_plans(runs @ [(original, _), _]: [(&Flow, &[Event]); 2]) -> [Plan; 2] {
    let cast = Cast::choose(original, None);
    let mut plans = runs.map(|(flow, events)| flow.plan_for(events, cast.clone()));
    let mut room = Room::default();
    for plan in &plans {
        room.include(plan.room.as_deref().cloned().unwrap_or_default());
    }
    let room = Arc::new(room);
    plans.iter_mut().for_each(|plan| plan.room = Some(Arc::clone(&room)));
    plans
}
