//! Builds the [`Diagram`] of a step from the state of the cluster and the index of the run.

mod clients;
pub mod figure;
mod links;
mod model;
mod notes;
mod partitions;
mod requests;
mod servers;
mod state;
mod timers;

use super::cast::Cast;
use super::subject::include;
use crate::flow::plan::Plan;
use tribunal_core::event::{Event, event_at};
use tribunal_core::ids::{ProcessId, Step};
use tribunal_core::scenario::{FigureKind, Layer};
use tribunal_core::trace::View;
use tribunal_core::trace::view::ProcessState;

use super::focus::Focus;
use super::phrases::{format_time_of_day, skew, some, wall_clock};
use super::{Flow, FlowOptions, FlowStep, StepKind, Tone};
pub(super) use clients::protocol;
pub use model::*;

/// A run at one of its steps.
#[derive(Clone, Copy, Debug)]
pub struct Snapshot<'a> {
    pub(crate) flow: &'a Flow,
    pub(crate) events: &'a [Event],
    pub(crate) view: &'a View,
    pub(crate) step: Step,
}

struct Builder<'a> {
    flow: &'a Flow,
    view: &'a View,
    step: Step,
    events: &'a [Event],
    kind: Option<StepKind>,
    focus: Focus,
    options: &'a FlowOptions,
    selection: Selection,
    plan: &'a Plan,
    /// The events that the current step combines.
    current: Vec<&'a Event>,
    transfers: Vec<links::Transfer>,
}

impl<'a> Snapshot<'a> {
    pub(crate) fn current(self) -> Option<&'a FlowStep> {
        self.flow.steps.get(self.flow.index_of(self.step)?)
    }

    /// Returns the user's options with the partition that is selected on the stage.
    fn with_selected(options: &FlowOptions, selection: Selection) -> FlowOptions {
        match selection.object {
            Some(ObjectId::Partition(id)) => FlowOptions { selected: Some(id), ..options.clone() },
            _ => options.clone(),
        }
    }

    /// Returns the plan of a stage that has no fixed cast. A small cluster is all on that stage, and
    /// of a larger one the stage shows the replicas of one partition.
    pub(super) fn frame_plan(self, options: &FlowOptions, selection: Selection) -> Plan {
        let (all, main) = self.flow.partitions(self.step, &Self::with_selected(options, selection));
        let chosen = selection.arrangement.filter(|_| self.flow.is_live);
        let cast = match chosen.unwrap_or_else(|| self.usual_arrangement(options)) {
            Arrangement::Quorum => {
                Cast::everyone(self.flow, Arrangement::Quorum, Vec::from_iter(main))
            }
            arrangement if self.is_small() => Cast::everyone(self.flow, arrangement, all),
            _ => Cast::around(self.flow, main),
        };
        Plan::without_room(cast)
    }

    fn usual_arrangement(self, options: &FlowOptions) -> Arrangement {
        let has_replicas = !self.flow.is_live || options.toggled.contains(&Layer::Replicas);
        if has_replicas { Arrangement::Brokers } else { Arrangement::Topics }
    }

    fn builder(
        self,
        options: &'a FlowOptions,
        selection: Selection,
        plan: &'a Plan,
    ) -> Builder<'a> {
        let Self { flow, events, view, step } = self;
        let (cast, chosen) = (&plan.cast, Self::with_selected(options, selection));
        let mut focus = flow.focus(step, &chosen);
        focus.subject.figure = cast.figure;
        focus.features.clone_from(&cast.features);
        if cast.arrangement.is_none() {
            let rows = Vec::from_iter(
                cast.partitions.iter().filter_map(|id| flow.participants.partition_row_index(*id)),
            );
            // The stage keeps its main partition unless the user or the caption selects another one.
            let named = &focus.subject.partitions;
            let stays = chosen.selected.is_none()
                && (named.is_empty()
                    || cast.partitions.first().is_some_and(|it| named.contains(it)));
            let stays = stays
                || (plan.is_comparison && !rows.contains(&focus.main) && chosen.selected.is_none());
            focus.main = rows.first().copied().filter(|_| stays).unwrap_or(focus.main);
            focus.partition_rows.extend(rows);
            focus.partition_rows.sort_unstable();
            focus.partition_rows.dedup();
        }
        if self.current().is_none() {
            focus.subject.processes.clear();
        }
        Builder {
            flow,
            view,
            step,
            events,
            kind: self.current().map(|it| it.kind),
            options,
            selection,
            plan,
            focus,
            current: self
                .current()
                .iter()
                .flat_map(|it| &it.events)
                .take(links::CURRENT_MAX)
                .filter_map(|it| event_at(events, *it))
                .collect(),
            transfers: self
                .current()
                // A guide that stops after some processing is about its result.
                .filter(|it| it.stop.is_none() || it.kind != StepKind::Process)
                .map(|current| links::transfers(flow, events, current))
                .unwrap_or_default(),
        }
    }

    /// Returns the model of this step. The size in `options` only limits the numbers of partitions
    /// and offsets.
    #[must_use]
    pub fn diagram(self, options: &'a FlowOptions, selection: Selection) -> Diagram {
        self.diagram_with_replicas(options, selection, 1)
    }

    /// Like [`Snapshot::diagram`], but the model of a small playground has the replicas of all
    /// partitions if there are at most `partitions_max`.
    #[must_use]
    pub fn diagram_with_replicas(
        self,
        options: &'a FlowOptions,
        selection: Selection,
        partitions_max: usize,
    ) -> Diagram {
        match self.flow.plan(self.events, options, selection) {
            Some(plan) => self.staged(options, selection, plan),
            None => {
                let plan = self.frame_plan(options, selection);
                self.builder(options, selection, &plan).build(partitions_max)
            }
        }
    }

    /// Like [`Snapshot::diagram`], but with the given plan.
    pub(crate) fn staged(
        self,
        options: &'a FlowOptions,
        selection: Selection,
        plan: &'a Plan,
    ) -> Diagram {
        self.builder(options, selection, plan).build(1)
    }

    /// Selects the next or the previous object: the servers, then the clients, and then the
    /// partitions.
    pub fn select(self, options: &'a FlowOptions, selection: &mut Selection, is_next: bool) {
        let diagram = self.diagram(options, *selection);
        let processes =
            diagram.objects().filter_map(|object| object.process).map(ObjectId::Process);
        let partitions = self
            .flow
            .partitions(self.step, options)
            .0
            .into_iter()
            .filter(|id| self.view.partition(*id).is_some());
        let mut all: Vec<ObjectId> = processes.chain(partitions.map(ObjectId::Partition)).collect();
        if !is_next {
            all.reverse();
        }
        let next = all
            .iter()
            .position(|id| Some(*id) == selection.object)
            .and_then(|index| all.get(index + 1));
        selection.object = next.or(all.first()).copied();
    }

    /// Switches a playground to its next arrangement, and a recorded run between its stage and the
    /// table.
    pub fn rearrange(self, options: &'a FlowOptions, selection: &mut Selection) {
        let automatic = self.usual_arrangement(options);
        if !self.flow.is_live {
            selection.arrangement = selection.arrangement.xor(Some(automatic));
            return;
        }
        let next = match selection.arrangement.unwrap_or(automatic) {
            Arrangement::Topics => Arrangement::Brokers,
            Arrangement::Brokers if self.view.quorum().count() > 1 => Arrangement::Quorum,
            _ => Arrangement::Topics,
        };
        selection.arrangement = (next != automatic).then_some(next);
    }
}

impl Diagram {
    /// Returns every process once.
    pub fn objects(&self) -> impl Iterator<Item = &Object> {
        self.servers
            .iter()
            .chain(&self.producers)
            .chain(self.groups.iter().flat_map(|group| &group.members))
    }

    pub fn timers(&self) -> impl Iterator<Item = &Timer> {
        let logs = self
            .partitions
            .get(self.main)
            .into_iter()
            .flat_map(|partition| &partition.logs)
            .flat_map(|log| &log.details);
        self.objects()
            .flat_map(|object| &object.details)
            .chain(logs)
            .filter_map(|detail| if let Detail::Timer(timer) = detail { Some(timer) } else { None })
    }
}

fn plain(text: impl Into<String>) -> Label {
    Label::new(text, Tone::Plain)
}

fn dim(text: impl Into<String>) -> Label {
    Label::new(text, Tone::Dim)
}

fn bad(text: impl Into<String>) -> Label {
    Label::new(text, Tone::Bad)
}

impl Object {
    fn new(name: &str) -> Self {
        let name = tribunal_core::event::keys::one_line(name).into_owned();
        Self {
            process: None,
            name,
            state: None,
            is_down: false,
            is_voter: false,
            color: None,
            details: Vec::new(),
            priority: 0,
        }
    }

    fn add(&mut self, labels: impl IntoIterator<Item = Label>) {
        self.details.extend(labels.into_iter().map(Detail::Text));
    }
}

impl Builder<'_> {
    fn build(&self, partitions_max: usize) -> Diagram {
        let cast = &self.plan.cast;
        let arrangement = cast.arrangement.unwrap_or(match cast.figure {
            FigureKind::Quorum => Arrangement::Quorum,
            _ if cast.shows(FigureKind::Replication) => Arrangement::Brokers,
            _ => Arrangement::Topics,
        });
        let (subscribers, groups): (Vec<usize>, Vec<Group>) = self.groups().into_iter().unzip();
        let rows = self.figure_partitions(cast);
        let mut described = rows.clone();
        if cast.arrangement.is_some() && self.focus.partition_rows.len() <= partitions_max {
            include(&mut described, self.focus.partition_rows.iter().copied());
        }
        let partition = |(ordinal, row): (usize, &usize)| {
            self.partition(*row, &subscribers, ordinal == 0 || partitions_max > 1)
        };
        let partitions = Vec::from_iter(described.iter().enumerate().filter_map(partition));
        let mut diagram = Diagram {
            at: self.view.at(),
            arrangement,
            servers: self.servers(arrangement, &partitions),
            producers: self.producers(&groups),
            totals: self.totals(),
            groups,
            partitions,
            main: 0,
            links: Vec::new(),
            figure: None,
            room: self.plan.room.clone(),
        };
        diagram.links = self.links(&diagram, &subscribers);
        let figure = self.figure(&diagram, &rows, self.plan);
        self.add_requests(&mut diagram.links, &figure);
        Diagram { figure: Some(figure), ..diagram }
    }

    /// Returns whether everyone is in the cast, as in a small playground.
    fn is_whole(&self) -> bool {
        self.plan.cast.arrangement.is_some()
    }

    fn run(&self) -> Snapshot<'_> {
        Snapshot { flow: self.flow, events: self.events, view: self.view, step: self.step }
    }

    fn active_controller(&self) -> Option<ProcessId> {
        self.run().active_controller()
    }

    fn name(&self, process: ProcessId) -> String {
        self.run().name(process)
    }

    fn outage(&self, process: ProcessId) -> Option<Label> {
        self.run().outage(process)
    }

    /// Returns whether a wrong clock matters. Among random faults, most of them do not.
    fn shows_clock(&self, process: ProcessId) -> bool {
        let is_named =
            self.kind == Some(StepKind::Clock) && self.focus.subject.processes.contains(&process);
        !self.flow.is_random()
            || is_named
            || self.focus.is(FigureKind::Clocks)
            || self.focus.is(FigureKind::Retention)
    }

    /// Returns the object of a process with the details that any process can have.
    fn object(&self, process: ProcessId, timers: impl IntoIterator<Item = Timer>) -> Object {
        let state = self.outage(process);
        let mut object = Object {
            process: Some(process),
            is_down: state.is_some(),
            state,
            ..Object::new(&self.name(process))
        };
        object.add(self.current.iter().rev().find_map(|event| self.note(event, process)));
        object.details.extend(timers.into_iter().map(Detail::Timer));
        if !object.is_down {
            let problems = self.network_problems(process);
            let is_healed = self.kind == Some(StepKind::Heal)
                && problems.is_empty()
                && self.focus.subject.processes.contains(&process)
                && !self.flow.is_live;
            object.add(
                is_healed.then(|| Label::new("✓ the fault has ended", Tone::Leader).or("✓ healed")),
            );
            // The frames of the regions show which of them are connected.
            object.add(problems.into_iter().filter(|_| !self.frames_regions()));
        }
        let error = self.flow.history.clock_error(self.view, process);
        if error != 0 && self.flow.history.has_clock_skew && self.shows_clock(process) {
            let time = format_time_of_day(wall_clock(self.view, process));
            object.add([bad(format!("clock {time}, {}", skew(error)))
                .or(format!("clock {}", skew(error)))
                .or(skew(error))]);
        }
        if self.view.process(process).is_none_or(|it| it.state == ProcessState::NotStarted) {
            (object.state, object.is_down) = (Some(dim("not started")), true);
        } else {
            object.priority = if self.current.iter().any(|event| event.process == process) {
                3
            } else {
                1 + u8::from(
                    object.state.as_ref().is_some_and(|state| state.tone == Tone::Bad)
                        || !object.details.is_empty(),
                )
            };
        }
        if self.focus.subject.processes.contains(&process) {
            object.priority = figure::NAMED;
        }
        if self.selection.object == Some(ObjectId::Process(process)) {
            object.priority = u8::MAX;
        }
        object
    }

    fn network_problems(&self, process: ProcessId) -> Vec<Label> {
        let scopes =
            self.view.faults().iter().filter_map(|fault| self.flow.history.faults.get(fault));
        let mut peers = [const { std::collections::BTreeSet::new() }; 3];
        let mut selective = Vec::new();
        for scope in scopes {
            if let Some(label) = scope.selective_label() {
                let is_sender =
                    scope.lossy.iter().chain(&scope.slow).any(|(from, _)| *from == process);
                selective.extend(is_sender.then(|| bad(label)));
                continue;
            }
            let effects = [&scope.cut, &scope.lossy, &scope.slow];
            for (peers, links) in
                peers.iter_mut().zip(effects).take(if scope.cut.is_empty() { 3 } else { 1 })
            {
                // A figure mentions a link that has failed in both directions only on its smaller side.
                let reach = |end: ProcessId| {
                    (links.iter().filter(|it| it.0 == end).count(), std::cmp::Reverse(end))
                };
                let is_repeated = |to| {
                    !self.is_whole() && links.contains(&(to, process)) && reach(to) > reach(process)
                };
                peers.extend(
                    links
                        .iter()
                        .filter(|(from, to)| *from == process && !is_repeated(*to))
                        .map(|(_, to)| self.name(*to))
                        .filter(|name| name != "admin"),
                );
            }
        }
        let is_final = self.flow.scenario.is_none();
        let wordings = [
            ("cannot reach", "╳"),
            (
                if is_final { "packet loss to" } else { "packet loss delays messages to" },
                if is_final { "lossy to" } else { "delayed to" },
            ),
            ("slow link to", "slow to"),
        ];
        let label = |(peers, (long, short)): (std::collections::BTreeSet<String>, (&str, &str))| {
            let peers = Vec::from_iter(peers);
            let brief =
                if peers.len() > 4 { format!("{} links", peers.len()) } else { peers.join(" ") };
            bad(format!("{long} {}", some(&peers, "process"))).or(format!("{short} {brief}"))
        };
        let general = peers.into_iter().zip(wordings).filter(|(peers, _)| !peers.is_empty());
        general.map(label).chain(selective).collect()
    }
}
