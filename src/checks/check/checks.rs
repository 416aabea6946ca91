//! Passes the events of a run to all checks.
//!
//! A check can see an event at three points: before the shared state applies the event (`before`),
//! at each resulting state change (`on_change`), and after the event has been applied (`observe`).
//! Each check implements only the methods that it needs.

use super::client_summary::{ClientSummary, SummaryBuilder};
use super::final_read::FinalRead;
use super::group::idle_time::IdleTime;
use super::list::CheckList;
use super::records::RecordQueries;
use super::recovery::{Phase, Snapshots};
use super::{CheckReport, CheckResult, Tolerances};
use crate::check::shared::run_state::RunState;
use crate::check::shared::state::{Listeners, SharedState};
use tribunal_model::event::{ConnectionNumber, Event, Fact, NetworkFact, WorldFact};
use tribunal_model::expect::Counts;
use tribunal_model::plan::Guarantees;

use tribunal_model::ids::Step;
use tribunal_model::internal::{Note, NoteContent};
use tribunal_model::time::{Duration, Instant};
use tribunal_trace::Names;

/// All checks of a run, together with their shared state.
#[derive(Clone, Debug)]
pub struct Checks {
    pub(super) state: SharedState,
    pub(super) checks: CheckList,
    pub(super) client_summary: Option<Box<SummaryBuilder>>,
    pub(super) records: Option<Box<RecordQueries>>,
    /// The results that the recovery phase must not change, once that phase has begun.
    pub(super) snapshots: Option<Box<Snapshots>>,
}

impl Default for Checks {
    /// Creates the checks for the default guarantees. A derived implementation would give the
    /// periodic checks an interval of zero.
    fn default() -> Self {
        Self::new(Guarantees::default())
    }
}

impl Checks {
    /// Creates the checks for a run with the given guarantees.
    #[must_use]
    pub fn new(guarantees: Guarantees) -> Self {
        Self {
            checks: CheckList::new(&guarantees),
            state: SharedState::new(guarantees),
            client_summary: None,
            records: None,
            snapshots: None,
        }
    }

    /// Switches to the guarantees and names of a scenario that extends the one with which the run
    /// started.
    pub fn reconfigure(&mut self, guarantees: Guarantees, names: Names) {
        self.checks.reconfigure(&guarantees);
        self.state.history.setting.names = names.clone();
        self.state.names = names;
        self.state.guarantees = guarantees;
    }

    /// Sets the deadlines and planned faults of the scenario.
    pub fn set_tolerances(&mut self, tolerances: Tolerances) {
        self.state.history.setting.plan = tolerances.clients.clone();
        self.state.tolerances = tolerances;
    }

    /// Makes the results accept the records that `auto.offset.reset` skips. A default of Kafka
    /// allows no damage, so only the user's own statement can do this.
    #[doc(hidden)]
    pub fn accept_offset_resets(&mut self) {
        self.state.accepts_offset_resets = true;
    }

    /// Starts collecting the records that [`RunState::sent`] and similar methods return.
    pub fn enable_records(&mut self) {
        self.state.history.keep_stages();
        self.records.get_or_insert_default();
    }

    /// Clones the checks. Unlike `clone`, this method is always compiled with this crate's
    /// optimization.
    #[doc(hidden)]
    #[inline(never)]
    #[must_use]
    pub fn fork(&self) -> Self {
        self.clone()
    }

    /// Starts collecting the client summary.
    pub fn enable_client_summary(&mut self) {
        self.client_summary = Some(Box::default());
    }

    /// Starts collecting the client summary for external clients that connect over TCP.
    pub(super) fn enable_external_client_summary(&mut self) {
        self.state.history.follow_applications();
        self.enable_client_summary();
    }

    pub(super) fn final_read(&self) -> &FinalRead {
        &self.checks.final_read
    }

    /// Returns the client summary so far, or `None` if no summary is being collected.
    #[must_use]
    pub fn client_summary(&self) -> Option<ClientSummary> {
        if let Some(damage) = self.final_damage() {
            return damage.client_summary.clone();
        }
        let summary = self.client_summary.as_ref()?.report(&self.state, self.is_drained());
        let leaderless = self
            .state
            .counts
            .leaderless_us
            .saturating_sub(self.state.quorum_time.first_election_us);
        Some(ClientSummary {
            without_quorum: Duration(leaderless),
            duplicates: self.duplicate_records(),
            ..summary
        })
    }

    /// Returns the topic and client names that have appeared in events so far.
    #[must_use]
    pub fn names(&self) -> &Names {
        &self.state.names
    }

    /// Returns the current state of the run, for use in custom checks.
    #[must_use]
    pub fn state(&self) -> RunState<'_> {
        RunState(self)
    }

    #[must_use]
    pub fn counts(&self) -> &Counts {
        self.snapshots.as_ref().map_or(&self.state.counts, |it| &it.scripted.counts)
    }

    /// Returns the number of acknowledged records that are lost.
    #[must_use]
    pub fn lost_records(&self) -> u64 {
        match self.final_damage() {
            Some(damage) => damage.lost_records,
            None => self.state.history.logs.lost_after_response().count() as u64,
        }
    }

    /// Returns the number of duplicates, which are records that were stored more often than their
    /// applications sent them.
    #[must_use]
    pub fn duplicate_records(&self) -> u64 {
        match self.final_damage() {
            Some(damage) => damage.duplicate_records,
            None => self.state.history.logs.duplicates(Step(u32::MAX)).count() as u64,
        }
    }

    /// Returns how long the partitions of each group had no owner. Call this method after the run
    /// has ended.
    #[must_use]
    pub fn idle_times(&self) -> Vec<IdleTime> {
        match &self.snapshots {
            Some(snapshots) => snapshots.scripted.idle_times.clone(),
            None => self.state.idle_times.by_group(),
        }
    }

    /// Evaluates an event. Events must be passed in step order.
    pub fn observe(&mut self, event: &Event) {
        self.observe_from(event, ConnectionNumber::default());
    }

    pub(crate) fn observe_note(&mut self, note: &Note) {
        if let NoteContent::FinalRead(read) = &note.content {
            self.state.history.reads.observe_final_read(read);
            self.checks.final_read.observe_read(note, read, &self.state);
        }
    }

    /// Evaluates an event. If the event concerns a record, `sender` is the connection that the
    /// record was sent on.
    pub(super) fn observe_from(&mut self, event: &Event, sender: ConnectionNumber) {
        if self.state.phase != Phase::Scripted {
            self.follow_recovery(event);
        }
        match &event.fact {
            Fact::Network(NetworkFact::MessageSent { .. }) => self.observe_message::<true>(event),
            Fact::Network(NetworkFact::MessageDelivered { .. }) => {
                self.observe_message::<false>(event);
            }
            _ => self.observe_other(event, sender),
        }
    }

    /// `MessageSent` and `MessageDelivered` make up two thirds of all events. Testing the kind of
    /// event again lets the compiler generate a much smaller version of `evaluate` for each of them.
    #[inline(never)]
    fn observe_message<const IS_SENT: bool>(&mut self, event: &Event) {
        let Fact::Network(fact) = &event.fact else { return };
        if let (true, NetworkFact::MessageSent { .. })
        | (false, NetworkFact::MessageDelivered { .. }) = (IS_SENT, fact)
        {
            self.evaluate(event, ConnectionNumber::default());
            if let Some(client_summary) = &mut self.client_summary {
                client_summary.observe_message(event, fact);
            }
        }
    }

    #[inline(never)]
    fn observe_other(&mut self, event: &Event, sender: ConnectionNumber) {
        if let Fact::World(WorldFact::IdleTimeSkipped { length_us }) = event.fact {
            self.evaluate_idle_time(event, Duration(length_us));
        }
        self.evaluate(event, sender);
        if let Some(client_summary) = &mut self.client_summary {
            client_summary.observe(event, &self.state);
        }
        // The recovery phase adds work and an outage of its own.
        let is_workload = self.records.is_some() && self.final_damage().is_none();
        if let Some(records) = self.records.as_mut().filter(|_| is_workload) {
            records.disturbances.observe(event, &self.state);
        }
    }

    /// Evaluates the state at some times within skipped idle time, because a missed deadline is
    /// detected by repeated observations. The times are denser near both ends, so that their number
    /// grows only with the logarithm of the length.
    #[cold]
    fn evaluate_idle_time(&mut self, event: &Event, length: Duration) {
        let shortest = self.state.guarantees.heal_time.max(Duration::from_secs(1));
        let start = Instant(event.at.0.saturating_sub(length.0));
        let mut at = start;
        loop {
            let left = event.at.since(at);
            let step = at.since(start).min(Duration(left.0 / 2)).max(shortest).min(left);
            at = at.plus(step);
            self.state.liveness.skip_idle(step);
            if at == event.at {
                return;
            }
            self.evaluate(&Event { at, ..event.clone() }, ConnectionNumber::default());
        }
    }

    #[inline(always)]
    fn evaluate(&mut self, event: &Event, sender: ConnectionNumber) {
        let Self { state, checks, .. } = self;
        state.end_disk_stall(&mut Listeners { event, checks });
        checks.before(event, state);
        state.apply(&mut Listeners { event, checks }, sender);
        checks.observe(event, state);
        checks.count(&mut state.counts);
    }

    /// Returns the results that [`Checks::finish`] would return now. The checks can continue
    /// afterward.
    #[must_use]
    pub fn results(&self) -> Vec<CheckResult> {
        self.report().results
    }

    pub(super) fn report(&self) -> CheckReport {
        let report = self.checks.clone().finish(&self.state);
        match &self.snapshots {
            Some(snapshots) => snapshots.merge(report),
            None => report,
        }
    }

    /// Returns the results of all checks, in the order of [`super::CLAIMS`].
    #[must_use]
    pub fn finish(self) -> Vec<CheckResult> {
        self.into_report().results
    }

    /// Like [`Checks::finish`], but also returns every violation with its subject and its excuse.
    #[must_use]
    pub fn into_report(self) -> CheckReport {
        if self.snapshots.is_some() { self.report() } else { self.checks.finish(&self.state) }
    }
}
