//! What stays the same on the stage of a run: its cast, its lanes and the room that they need.

use super::cast::Logs;
use super::diagram::ObjectId;
use std::sync::{Arc, OnceLock};

use tribunal_core::event::Event;
use tribunal_core::scenario::FigureKind;
use tribunal_core::trace::View;

use super::cast::Cast;
use super::diagram::Selection;
use super::lanes::Lane;
use super::stage::Room;
use super::{Flow, FlowOptions};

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
    /// Returns the plan of the run's own cast, or `None` if each frame needs its own plan.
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
        let figure = selection.figure.or_else(layers).filter(|own| *own != FigureKind::Cluster);
        if self.is_live {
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

    fn plan_for(&self, events: &[Event], cast: Cast) -> Plan {
        let last =
            self.axis.last().map_or(0, |(step, _)| events.partition_point(|own| own.step <= *step));
        let end = View::from_events(events.get(..last).unwrap_or_default());
        let mut plan = Plan { lanes: self.lanes(events, &end, &cast), cast, room: None };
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
    let is_sampled = runs.iter().any(|(flow, _)| flow.sampled_steps().len() < flow.axis.len());
    let room = Arc::new(room.for_comparison(is_sampled));
    plans.iter_mut().for_each(|plan| plan.room = Some(Arc::clone(&room)));
    plans
}
