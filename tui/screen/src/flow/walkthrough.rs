//! Turns the steps of a run into a walkthrough: it marks the steps that lead to an incident, adds a
//! step for each long wait, writes the captions and merges repetitions.

use super::cast::Cast;
use super::diagram::Arrangement;
use super::plan::Plan;
use tribunal_core::event::{Event, Fact, FaultFact, GroupFact, LogFact, ReplicaFact, event_at};
use tribunal_core::ids::ProcessId;
use tribunal_core::ids::{Offset, Step, TopicPartition};
use tribunal_core::scenario::Reference;

use tribunal_core::scenario::FigureKind;
use tribunal_core::sorted::{SortedMap, SortedSet};
use tribunal_core::time::{Duration, Instant};
use tribunal_core::trace::View;
use tribunal_core::trial::diagnosis::Incident;

use super::diagram::Selection;
use super::subject::{self, Caption, Subject};
use super::{Flow, FlowOptions, FlowStep, SentRecord, StepKind, caption, steps};
use tribunal_core::check::Harm;

/// The number of steps up to which context and waits are added to the steps of an incident.
pub(super) const SHOWN_MAX: usize = 12;
/// The distance at which the time of a declared step still matches.
const PRECISION: Duration = Duration::from_millis(1);
const WAITS_MAX: usize = 3;
const WAIT_MIN: Duration = Duration::from_millis(300);

/// The incident that a walkthrough leads to.
#[derive(Clone, Debug, Default)]
pub(crate) struct Walkthrough {
    pub symptom: String,
    /// The events that matter.
    pub events: SortedSet<Step>,
    pub partition: Option<TopicPartition>,
    pub offset: Option<Offset>,
    /// The figure that shows the symptom.
    pub figure: FigureKind,
    /// The name of the affected client or group, if the incident has one.
    pub affected: String,
    /// The record that the walkthrough follows instead of an incident, and the offsets at which it
    /// is stored.
    pub record: Option<(SentRecord, Vec<Offset>)>,
}

impl Walkthrough {
    /// `place` is the position at which the incident violates a check, if it does, and `about` is
    /// the subject of its finding.
    pub fn new(
        incident: &Incident,
        events: &[Event],
        place: Option<(TopicPartition, Offset)>,
        about: Option<&tribunal_core::check::Subject>,
    ) -> Self {
        let steps: SortedSet<Step> = incident
            .timeline
            .iter()
            .filter(|line| line.mark.is_some())
            .filter_map(|line| line.step)
            .collect();
        let places = steps.iter().filter_map(|step| subject::place(event_at(events, *step)?));
        let positions = places.map(|(id, offsets)| (id, offsets.map(|[first, _]| first)));
        let shown = positions.max_by_key(|(_, offset)| offset.is_some());
        let named =
            about.and_then(|it| Some((it.partition?, it.offsets.as_ref().map(|all| all.start))));
        let place = place
            .map(|(partition, offset)| (partition, Some(offset)))
            .filter(|_| incident.kind == Harm::Inconsistent || shown.is_none());
        let (partition, offset) = named
            .filter(|it| it.1.is_some())
            .or(place)
            .or(shown.filter(|it| named.is_none_or(|own| own.0 == it.0)))
            .or(named)
            .unzip();
        let has_quorum = steps
            .iter()
            .filter_map(|step| event_at(events, *step))
            .any(|event| matches!(event.fact, Fact::Raft(_)));
        let is_about_quorum = incident.kind == Harm::NoController
            || partition == Some(TopicPartition::METADATA)
            || (has_quorum && offset.flatten().is_none());
        let has = |is_match: fn(&Fact) -> bool| {
            steps.iter().filter_map(|step| event_at(events, *step)).any(|it| is_match(&it.fact))
        };
        let has_group = about.is_some_and(|it| it.group.is_some());
        let figure = match incident.kind {
            _ if is_about_quorum => FigureKind::Quorum,
            _ if about.is_some_and(|it| it.transactional_id.is_some()) => FigureKind::Transactions,
            Harm::Open | Harm::AbortedReads => FigureKind::Transactions,
            Harm::Lost | Harm::Leaderless | Harm::StalledWrites | Harm::UnderReplicated => {
                FigureKind::Replication
            }
            Harm::Duplicated | Harm::Reordered | Harm::FailedSends => FigureKind::Retries,
            Harm::DeletedEarly | Harm::NeverDeleted => FigureKind::Retention,
            Harm::TimestampsGoBack => FigureKind::Clocks,
            Harm::Scattered => FigureKind::Keys,
            Harm::StalledReads | Harm::Rebalances => FigureKind::Ownership,
            Harm::Inconsistent
                if has(|it| {
                    matches!(it, Fact::Transaction(_) | Fact::Log(LogFact::TransactionEnded { .. }))
                }) =>
            {
                FigureKind::Transactions
            }
            Harm::Inconsistent
                if has_group
                    && offset.flatten().is_none()
                    && !has(|it| matches!(it, Fact::Group(GroupFact::OffsetCommitted { .. }))) =>
            {
                FigureKind::Ownership
            }
            Harm::Inconsistent
                if has(|it| matches!(it, Fact::Log(LogFact::SegmentCleaned { .. }))) =>
            {
                FigureKind::Compaction
            }
            Harm::Inconsistent if !has_group => FigureKind::Replication,
            _ => FigureKind::Commits,
        };
        Self {
            symptom: incident.symptom.trim_end_matches('.').to_owned(),
            events: steps,
            partition,
            offset: offset.flatten(),
            figure,
            affected: about.and_then(|it| it.group.as_deref()).unwrap_or(&incident.subject).clone(),
            record: None,
        }
    }

    /// Replaces each fault that only stops a process or moves its clock with that effect, which the
    /// diagram can show.
    pub(super) fn resolve_faults(
        &mut self,
        events: &[Event],
        has_scope: impl Fn(&FaultFact) -> bool,
    ) {
        let resolve = |step: Step| {
            let (event, later) =
                tribunal_core::event::split_at_step(events, step).1.split_first()?;
            let is_indirect = matches!(&event.fact, Fact::Fault(fault) if !has_scope(fault));
            later
                .iter()
                .take_while(|next| is_indirect && next.at == event.at)
                .find(|next| matches!(next.fact, Fact::World(_)))
                .map(|effect| effect.step)
        };
        self.events = self.events.iter().map(|step| resolve(*step).unwrap_or(*step)).collect();
    }
}

impl Flow {
    pub(crate) fn has_walkthrough(&self) -> bool {
        self.walkthrough.is_some()
    }

    /// Returns whether the latest step up to `step` belongs to the walkthrough.
    pub(super) fn follows_walkthrough(&self, step: Step) -> bool {
        self.steps
            .get(self.steps.partition_point(|it| it.step <= step).saturating_sub(1))
            .is_some_and(|it| it.matters)
    }

    /// `is_as_written` says whether the steps that the author has declared apply to this run.
    pub(super) fn narrate(&mut self, events: &[Event], is_as_written: bool) {
        let mut authored = SortedMap::new();
        if self.followed().is_some() {
            self.mark_followed_steps();
        } else {
            match is_as_written.then(|| self.mark_declared_steps(events)).flatten() {
                Some(captions) => (self.is_directed, authored) = (true, captions),
                None => self.mark_steps(events),
            }
            self.add_waits(events);
        }
        let (mut view, mut ahead) = (View::new(), events.iter().peekable());
        let mut narrated: Vec<(FlowStep, Caption, u32)> = Vec::new();
        let (mut waits, mut figure) = (0, FigureKind::Cluster);
        let shown = self.steps.iter().filter(|it| it.matters && !it.is_wait()).count();
        let is_limited = self.is_limited() && self.followed().is_none();
        let waits_max = if is_limited { SHOWN_MAX.saturating_sub(shown) } else { WAITS_MAX };
        for (index, step) in self.steps.iter().enumerate() {
            while let Some(event) = ahead.next_if(|event| event.step <= step.shown) {
                view.apply(event);
            }
            let mut caption = if step.is_wait() {
                let Some(caption) = self
                    .wait_caption(events, &view, step.step)
                    .filter(|_| waits < waits_max.min(WAITS_MAX))
                else {
                    continue;
                };
                waits += 1;
                caption
            } else {
                caption::caption(self, events, &view, index)
            };
            if let Some(text) = authored.remove(&step.step) {
                self.replace_text(&mut caption, text, &view);
            }
            // A summary that could only count writes has no caption.
            if step.kind == StepKind::Summary && caption.text.is_empty() {
                continue;
            }
            figure = match self.choose_figure(events, step, figure) {
                // A deadline can pass at an unrelated event of the quorum.
                FigureKind::Quorum
                    if step.kind == StepKind::Violation && !caption.subject.offsets.is_empty() =>
                {
                    FigureKind::Replication
                }
                chosen => chosen,
            };

            caption.subject.figure = figure;
            let mut step = step.clone();
            step.matters &= self.is_directed
                || self.followed().is_some()
                || !(self.is_off_stage(&step, &caption.subject)
                    || self.is_beside_the_point(&step, &caption.subject));
            let repeated = narrated
                .pop_if(|(earlier, other, _)| other.text == caption.text && earlier.stop.is_none());
            step.matters |= repeated.as_ref().is_some_and(|(earlier, ..)| earlier.matters);
            narrated.push((step, caption, repeated.map_or(1, |(.., count)| count + 1)));
        }
        // A repetition can also be separated from its predecessor by steps that do not matter.
        let mut previous = None;
        for (step, Caption { text, .. }, _) in narrated.iter_mut().filter(|(step, ..)| step.matters)
        {
            step.matters =
                previous.replace(text.as_str()) != Some(text.as_str()) || step.stop.is_some();
        }
        // The last step shows the verdict. If another check is violated at the end of the run, that
        // violation takes the place of the result.
        if let Some((last, ..)) = narrated.last_mut().filter(|_| is_limited) {
            last.matters = true;
        }
        let counted = |(step, mut caption, count): (_, Caption, _)| {
            match count {
                1 => {}
                2 => caption.text += " This has happened twice.",
                _ => caption.text += &format!(" This has happened {count} times."),
            }
            (step, caption)
        };
        (self.steps, self.captions) = narrated.into_iter().map(counted).unzip();
    }

    /// Returns whether only a few of the steps are shown.
    fn is_limited(&self) -> bool {
        self.walkthrough.is_some() || self.script.lesson.direction.steps.is_some()
    }

    /// Returns what happened in the author's words.
    pub(crate) fn declared_ending(&self) -> Option<&String> {
        self.script.lesson.direction.ending.as_ref().filter(|_| self.is_directed)
    }

    /// Marks the steps that the author has declared, and returns the author's captions by their steps.
    /// Returns `None` if the run lacks one of those steps.
    fn mark_declared_steps(&mut self, events: &[Event]) -> Option<SortedMap<Step, String>> {
        let direction = &self.script.lesson.direction;
        let times = direction.steps.as_ref()?;
        // A caption can be about a moment that has no step.
        for (at, _) in &direction.captions {
            let latest = events.partition_point(|event| event.at < at.plus(PRECISION));
            let event = events.get(latest.checked_sub(1)?)?;
            let is_near = |step: &FlowStep| step.at.0.abs_diff(at.0) < PRECISION.0;
            if !self.steps.iter().any(is_near)
                && let Err(index) = self.steps.binary_search_by_key(&event.step, |own| own.step)
            {
                self.steps.insert(index, FlowStep::moment(event, *at));
            }
        }
        let ranks = steps::importances(&self.steps);
        self.steps.iter_mut().for_each(|step| step.matters = step.is_always_shown());
        let (mut captions, mut authored) = (direction.captions.clone(), SortedMap::new());
        for at in times {
            let candidates = self.steps.iter_mut().zip(&ranks).rev();
            let (best, _) = candidates
                .filter(|(step, _)| !step.matters && step.at.0.abs_diff(at.0) < PRECISION.0)
                .max_by_key(|(step, rank)| {
                    // What happened says more than the message of a check.
                    let is_raw = step.kind == StepKind::Violation
                        && self.violations.contains_key(&step.step);
                    (step.at.0 / PRECISION.0 == at.0 / PRECISION.0, !is_raw, **rank)
                })?;
            best.matters = true;
            let own = captions.extract_if(.., |(time, _)| time == at);
            authored.extend(own.map(|(_, text)| (best.step, text)));
        }
        let last = self.steps.iter().rfind(|step| step.stop.is_none());
        authored.extend(last.map(|step| step.step).zip(direction.ending.clone()));
        Some(authored)
    }

    /// Gives a caption the author's text. Its subject gains the processes, the partitions and the
    /// keys that are words of that text.
    fn replace_text(&self, caption: &mut Caption, text: String, view: &View) {
        let words = SortedSet::from_iter(subject::words(&text));
        let processes = self.names.processes().filter(|(_, name)| words.contains(name));
        subject::include(&mut caption.subject.processes, processes.map(|(process, _)| process));
        let exists = |id| view.partition(id).is_some_and(|partition| !partition.is_deleted);
        let rows = self.participants.partition_rows.iter().filter(|row| exists(row.id));
        for row in rows.filter(|row| words.contains(&self.names.partition(row.id).as_str())) {
            caption.subject.add_place(row.id, None);
        }
        let keys = words.iter().filter(|word| self.history.keys.contains_key(word.as_bytes()));
        let keys = Vec::from_iter(keys.map(|key| Reference::Key((*key).to_owned())));
        caption.subject.add_references(self, view, &keys);
        caption.text = text;
    }

    fn mark_steps(&mut self, events: &[Event]) {
        if !self.is_limited() {
            return;
        }
        let claimed = self.walkthrough.as_ref().map(|it| &it.events);
        for step in &mut self.steps {
            step.matters = step.is_always_shown()
                || claimed.is_some_and(|all| step.events.iter().any(|event| all.contains(event)));
        }
        // Most random faults are unrelated to the incident, but the author of a script has chosen
        // each fault for a reason.
        if self.scenario.as_ref().is_some_and(|scenario| scenario.chaos.is_none()) {
            // One step is left for a wait.
            let spare = (SHOWN_MAX - 1)
                .saturating_sub(self.steps.iter().filter(|step| step.matters).count());
            let ranks = steps::importances(&self.steps);
            // A fault at time zero makes the startup of the cluster a part of the run, but the
            // startup explains nothing.
            let first_topic = events.iter().find(|event| {
                matches!(event.fact, Fact::Replica(ReplicaFact::BecameLeader { .. }))
            });
            let is_startup = |step: &FlowStep| {
                matches!(step.kind, StepKind::Controller | StepKind::Admin)
                    && first_topic.is_some_and(|first| step.events.first() < Some(&first.step))
            };
            // The ending shows the moment of a violation, so no step may come after it.
            let cited = claimed.and_then(SortedSet::last).filter(|_| !self.violations.is_empty());
            let is_late = |step: &FlowStep| cited.is_some_and(|last| step.step > *last);
            let others: SortedMap<_, _> = ranks
                .into_iter()
                .zip(&mut self.steps)
                .filter(|(rank, step)| {
                    *rank >= steps::CONTEXT_IMPORTANCE
                        && !step.matters
                        && !is_startup(step)
                        && !is_late(step)
                })
                .map(|(rank, step)| ((-rank, step.step), step))
                .collect();
            others.into_values().take(spare).for_each(|step| step.matters = true);
        }
    }

    /// Hides steps until at most `count` are shown. The steps of the report and the faults stay
    /// longest.
    pub(crate) fn limit_steps(&mut self, count: usize) {
        let excess = self.steps.iter().filter(|it| it.matters).count().saturating_sub(count);
        let claimed = self.walkthrough.as_ref().map(|it| &it.events);
        let last = self.steps.last().map(|it| it.step);
        let ranks = steps::importances(&self.steps);
        let mut optional = SortedMap::new();
        for (rank, step) in ranks.into_iter().zip(&mut self.steps) {
            let is_needed = step.kind == StepKind::Fault
                || claimed.is_some_and(|all| step.events.iter().any(|it| all.contains(it)));
            if step.matters && !step.is_always_shown() && Some(step.step) != last {
                optional.insert((is_needed, rank, step.step), step);
            }
        }
        optional.into_values().take(excess).for_each(|step| step.matters = false);
        self.update_axis();
    }

    /// Spreads the steps that are shown evenly over the axis of the lanes.
    pub(super) fn update_axis(&mut self) {
        self.axis = self.steps.iter().filter(|it| it.matters).map(|it| (it.step, it.at)).collect();
    }

    /// Returns the partition that every step is about, if the run has an incident in one partition.
    pub(crate) fn pinned_partition(&self) -> Option<TopicPartition> {
        use FigureKind::{Keys, Ownership, Quorum};
        let (figure, partition) = self.theme.filter(|_| !self.is_directed)?;
        let is_free = self.script.texts.is_empty() && self.script.lesson.direction.cast.is_empty();
        partition.filter(|_| is_free && ![Keys, Ownership, Quorum].contains(&figure))
    }

    /// Returns whether a step is only about other partitions than the pinned one, or only counts
    /// records. A fault or a step that the diagnosis cites is never beside the point.
    fn is_beside_the_point(&self, step: &FlowStep, subject: &Subject) -> bool {
        let Some(pinned) = self.pinned_partition() else { return false };
        let cited = self.walkthrough.as_ref().map(|walkthrough| &walkthrough.events);
        let is_needed = step.is_always_shown()
            || matches!(step.kind, StepKind::Fault | StepKind::Down)
            || cited.is_some_and(|all| step.events.iter().any(|event| all.contains(event)));
        let is_elsewhere = !subject.partitions.is_empty() && !subject.partitions.contains(&pinned);
        !is_needed && (is_elsewhere || step.kind == StepKind::Summary)
    }

    /// Returns whether a step is a message of an actor that the author has left out of the cast.
    fn is_off_stage(&self, step: &FlowStep, subject: &Subject) -> bool {
        let cast = &self.script.lesson.direction.cast;
        let is_omitted = |process: &ProcessId| {
            self.participants.producers.iter().any(|it| it.process == *process)
                && !cast.contains(&Reference::Process(*process))
        };
        let figure = self.script.main_figure().or(self.theme.map(|it| it.0));
        !cast.is_empty()
            && step.stop.is_none()
            && match step.kind {
                StepKind::Append | StepKind::Acknowledge | StepKind::Retry => {
                    subject.processes.iter().any(is_omitted)
                }
                StepKind::Replicate => figure != Some(FigureKind::Replication),
                _ => false,
            }
    }

    /// Adds a step three quarters of the way to each step that a timeout may have caused. It stays
    /// only if a timer is running there.
    fn add_waits(&mut self, events: &[Event]) {
        use StepKind as Kind;
        let shown = || self.steps.iter().filter(|step| step.matters);
        let mut waits = Vec::new();
        for (before, after) in shown().zip(shown().skip(1)) {
            let gap = after.at.since(before.at);
            if gap >= WAIT_MIN
                && before.kind != Kind::Guide
                && matches!(
                    after.kind,
                    Kind::Election
                        | Kind::Loss
                        | Kind::Isr
                        | Kind::Leave
                        | Kind::Controller
                        | Kind::Release
                        | Kind::Error
                )
            {
                let at = Instant(before.at.0 + gap.0 / 4 * 3);
                waits.extend(
                    events
                        .get(events.partition_point(|event| event.at <= at).saturating_sub(1))
                        .filter(|event| event.at > before.at),
                );
            }
        }
        for event in waits.into_iter().take(4 * WAITS_MAX) {
            if let Err(index) = self.steps.binary_search_by_key(&event.step, |step| step.step) {
                self.steps.insert(index, FlowStep::pause(event, Kind::Guide));
            }
        }
    }

    fn wait_caption(&self, events: &[Event], view: &View, step: Step) -> Option<Caption> {
        // The run's own cast depends on its captions, so it is not known yet.
        let options = FlowOptions::default();
        let main = Vec::from_iter(self.partitions(step, &options).1);
        let cast = Cast::everyone(self, Arrangement::Topics, main);
        let plan = Plan::without_room(cast);
        let diagram =
            self.snapshot(events, view, step).staged(&options, Selection::default(), &plan);
        let timers = diagram
            .timers()
            .filter(|timer| (timer.limit.0 / 2..timer.limit.0).contains(&timer.elapsed.0));
        timers.min_by_key(|timer| timer.limit.0 - timer.elapsed.0).map(|timer| Caption {
            text: timer.caption.clone(),
            subject: Subject { processes: timer.processes.clone(), ..Subject::default() },
        })
    }
}
