//! Limits the memory of a run in progress, and finds the earlier states that it still has.
//!
//! A playground keeps the events of a few seconds, because it can simulate any earlier time again.
//! A recording keeps a fixed number of events, and moves what is older to its [`Archive`].

use tribunal_core::event::keys::one_line;
use tribunal_core::event::{Event, Fact, FaultFact, NetworkFact, event_at, split_at_step};
use tribunal_core::ids::{Digest, ProcessId, Step};
use tribunal_core::internal::{Note, RecentHeaders};
use tribunal_core::time::{Duration, Instant};
use tribunal_core::trace::View;
use tribunal_core::trace::cause::causal_chain;
use tribunal_core::trace::internal::forget_records;

use super::LiveFlow;
use super::archive::{Archive, Explanation};
use crate::flow::FlowStep;
use crate::flow::record::find_headers;
use crate::rules;

/// The time for which a playground keeps events. It must include the causes of a rebalance after a
/// session timeout.
pub(super) const WINDOW: Duration = Duration::from_secs(12);
/// The time for which a busy playground keeps events, and the number from which it is busy.
const BUSY_WINDOW: (Duration, usize) = (Duration::from_secs(4), 40_000);
const STEPS_RETAINED: usize = 1_000;
/// The number of events between two checkpoints of a recording.
const CHECKPOINT_EVENTS: u32 = 2_000;
/// The records of each log that a recording keeps after its history is full.
const RECORDS_KEPT: u64 = 128;
const CAUSES_MAX: usize = 6;

/// How much of a served cluster's history its view keeps.
#[derive(Clone, Copy, Debug)]
pub struct RecordingLimits {
    /// The number of the latest events that can all be visited.
    pub events: usize,
    /// The number of sends up to which lost and duplicated records are counted.
    pub records: usize,
}

impl Default for RecordingLimits {
    fn default() -> Self {
        Self { events: 300_000, records: 1_000_000 }
    }
}

#[derive(Clone, Debug, Default)]
pub(super) struct GrowingRecording {
    limits: RecordingLimits,
    archive: Archive,
    pub headers: RecentHeaders,
    /// The state that the user has paused at, which must stay correct although it is old.
    paused: Option<View>,
}

/// What a recording has had to drop.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Coarseness {
    /// The time before which only snapshots are left.
    pub snapshots_until: Option<Instant>,
    /// Whether lost and duplicated records are no longer counted.
    pub has_stopped_counting: bool,
}

/// The history of a [`LiveFlow`].
pub trait LiveHistory {
    /// Makes the run keep its whole history, in less and less detail. Call this before any event.
    fn keep_history(&mut self, limits: RecordingLimits);
    /// Keeps the frame of a state as it is, until another state or `None` is given.
    fn pause_at(&mut self, view: Option<&View>);
    fn coarseness(&self) -> Coarseness;
    /// Returns the latest state that is left at or before a time, or else the earliest state.
    fn state_at(&self, time: Instant) -> Option<View>;
    fn explanation(&self, step: &FlowStep) -> Explanation;
}

impl LiveHistory for LiveFlow {
    fn keep_history(&mut self, limits: RecordingLimits) {
        self.recording = Some(Box::new(GrowingRecording { limits, ..GrowingRecording::default() }));
    }

    fn pause_at(&mut self, view: Option<&View>) {
        self.recording.iter_mut().for_each(|recording| recording.paused = view.cloned());
    }

    fn coarseness(&self) -> Coarseness {
        let has_snapshots = self.archive().is_some_and(|archive| !archive.states().is_empty());
        Coarseness {
            snapshots_until: has_snapshots.then(|| self.retained_from()),
            has_stopped_counting: self.flow.history.is_index_full,
        }
    }

    fn state_at(&self, time: Instant) -> Option<View> {
        match self.last_event_by(time) {
            Some(event) => self.view_at(event.step),
            None => self.archive()?.at(time).cloned(),
        }
    }

    fn explanation(&self, step: &FlowStep) -> Explanation {
        if let Some(archived) = self.archive().and_then(|archive| archive.explanation(step.step)) {
            return archived.clone();
        }
        let (events, names) = (&self.events, &self.flow.names);
        let chain = step.events.first().map(|first| causal_chain(events, *first));
        let is_routine = |event: &&Event| {
            matches!(
                event.fact,
                Fact::Network(NetworkFact::MessageDelivered { .. })
                    | Fact::Fault(FaultFact::FaultStruck { .. })
            )
        };
        let describe = |event: &Event| {
            let subject = match event.process {
                ProcessId::World => String::new(),
                process => format!("{} ", names.process(process)),
            };
            let words = event.text(names, events).words;
            one_line(format!("Cause at {}: {subject}{words}.", event.at)).into_owned()
        };
        let earlier = chain.into_iter().flatten().skip(1).filter_map(|own| event_at(events, own));
        Explanation {
            rule: rules::for_step(step, events),
            causes: earlier
                .filter(|event| !is_routine(event))
                .take(CAUSES_MAX)
                .map(describe)
                .collect(),
        }
    }
}

impl LiveFlow {
    pub(super) fn archive(&self) -> Option<&Archive> {
        self.recording.as_ref().map(|recording| &recording.archive)
    }

    /// Returns the note with the headers that an external application has sent with a record.
    pub(crate) fn headers(&self, digest: Digest) -> Option<&Note> {
        Some(find_headers(self.recording.as_ref()?.headers.notes(), digest)?.0)
    }

    /// Returns the value of a record, unless the record is too old.
    pub(crate) fn value(&self, digest: Digest) -> Option<bytes::Bytes> {
        self.flow.history.sent.get(&digest)?.record.value.clone()
    }

    /// Stores the state before the next batch, unless a recent checkpoint is close enough.
    pub(super) fn add_checkpoint(&mut self) {
        let step = |view: &View| view.step().map_or(0, |step| step.0);
        let distance = self.views.back().map(|last| step(&self.state.view) - step(last));
        if self.recording.is_none() || distance.is_none_or(|events| events >= CHECKPOINT_EVENTS) {
            self.views.push_back(self.state.view.clone());
        }
    }

    /// Returns the number of checkpoints to drop. Many are dropped at once, which spreads the work
    /// of thinning the history.
    fn expired_checkpoints(&self) -> usize {
        let later = self.views.iter().skip(1);
        if let Some(recording) = &self.recording {
            let excess = self.events.len().checked_sub(recording.limits.events + 1);
            let last =
                excess.and_then(|excess| self.events.get(excess + recording.limits.events / 4));
            // A step that is not final yet needs its events.
            let is_expired = |view: &&View| {
                view.step() <= last.map(|event| event.step)
                    && self.end.since(view.at()) >= BUSY_WINDOW.0
            };
            return later.take_while(is_expired).count();
        }
        let window = if self.events.len() > BUSY_WINDOW.1 { BUSY_WINDOW.0 } else { WINDOW };
        let age = self.views.front().map_or(0, |first| self.end.since(first.at()).0);
        if age < window.0 + window.0 / 4 {
            return 0;
        }
        later.take_while(|view| self.end.since(view.at()) >= window).count()
    }

    /// Drops old events and steps.
    pub(super) fn evict_old(&mut self) {
        let expired = self.expired_checkpoints();
        let Some(first) = self.views.get(expired).filter(|_| expired > 0).cloned() else { return };
        let step = first.step().unwrap_or_default();
        self.archive_until(step, expired);
        self.views.drain(..expired);
        self.events.drain(..split_at_step(&self.events, step).0.len());

        let recording = self.recording.as_deref();
        let archived =
            recording.iter().flat_map(|own| own.archive.states()).map(|state| &state.view);
        self.flow
            .history
            .thin(&first, archived.chain(recording.and_then(|own| own.paused.as_ref())));
        if recording
            .is_some_and(|own| self.flow.history.index.sends.all().len() >= own.limits.records)
        {
            self.flow.history.is_index_full = true;
            forget_records(&mut self.state.view, RECORDS_KEPT);
        }
        self.drop_steps(step);
        self.forget_former_replicas(&first);
    }

    /// Moves the states before `end` to the archive, which starts with `checkpoints` checkpoints.
    fn archive_until(&mut self, end: Step, checkpoints: usize) {
        let Some(mut recording) = self.recording.take() else { return };
        for step in self.flow.steps.iter().filter(|own| own.step < end && own.is_notable()) {
            if let Some(view) = self.view_at(step.shown) {
                recording.archive.add_step(step, view, self.explanation(step));
            }
        }
        for view in self.views.iter().take(checkpoints).filter(|view| view.at() >= self.start_time)
        {
            recording.archive.add_regular(view.clone());
        }
        self.recording = Some(recording);
    }

    /// Drops the steps that can no longer be shown. `first` is the step of the first event.
    fn drop_steps(&mut self, first: Step) {
        let old = self.flow.steps.len().saturating_sub(STEPS_RETAINED);
        let is_kept = |(index, step): (usize, &FlowStep)| match self.archive() {
            Some(archive) => step.step >= first || archive.explanation(step.step).is_some(),
            None => index >= old,
        };
        let kept = Vec::from_iter(self.flow.steps.iter().enumerate().map(is_kept));
        let (mut for_steps, mut for_captions) = (kept.iter(), kept.iter());
        self.flow.steps.retain(|_| for_steps.next() == Some(&true));
        self.captions.retain(|_| for_captions.next() == Some(&true));
    }

    /// A broker that no longer has a replica needs no row on the stage.
    fn forget_former_replicas(&mut self, first: &View) {
        let changed = self.events.iter().filter_map(|event| match &event.fact {
            Fact::Controller(tribunal_core::event::ControllerFact::PartitionChanged {
                partition,
                ..
            }) => Some(*partition),
            _ => None,
        });
        let changed = std::collections::BTreeSet::from_iter(changed);
        let rows = self.flow.participants.partition_rows.iter_mut();
        for row in rows.filter(|row| !changed.contains(&row.id)) {
            if let Some(facts) = first.partition(row.id).and_then(|own| own.committed.as_ref()) {
                row.brokers = facts.replicas.iter().copied().collect();
            }
        }
    }
}
