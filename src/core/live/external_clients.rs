//! Sessions with external clients. Real applications connect to the session, and an external clock
//! sets its pace.
//!
//! Each external client appears in the session's scenario text as a consumer that does nothing.
//! This placeholder gives the client a name for use in faults and in the trace. The placeholder
//! also ensures that each client keeps its `number` when the session is saved.
//!
//! Invariant: simulated time never runs ahead of the [`Gateway`]'s clock, except by the few
//! milliseconds that [`ExchangeStatus::until`] allows.

use std::panic::Location;
use std::path::Path;

use super::Live;
use super::script::ScriptEntry;
use crate::broker::Broker;
use crate::event::{ClientFact, Event, Fact, RunFacts, ShareFact};
use crate::ids::{ProcessId, Step};
use crate::scenario::fault_kinds::ClientIds;
use crate::scenario::file::FaultEntry;
use crate::scenario::internal::Fault;
use crate::scenario::{DURATION_MAX, Scenario};
use crate::sim::world::World;
use crate::time::{Duration, Instant};
use crate::trace::file::TraceFile;
use crate::trace::privacy::{Values, hide_headers};
use crate::trace::{Source, Trace, TraceError};

/// The I/O layer of a session with external clients. A `Gateway` passes client requests to the
/// simulator, returns the responses, and keeps simulated time in step with its own clock.
/// `tribunal serve` implements this trait with sockets.
pub trait Gateway {
    /// Passes incoming requests to the simulator and collects outgoing responses. Blocks until new
    /// input arrives, the simulator has scheduled work that is due, or the clock reaches `until`.
    /// The simulation must not advance beyond `until`.
    fn exchange(&mut self, world: &mut World, until: Instant) -> ExchangeStatus;
    /// Called when an external client has been assigned a simulated process in the session.
    fn admit(&mut self, name: &str, process: ProcessId);
    /// Called for every event, in order.
    fn observe(&mut self, event: &Event, source: &'static Location<'static>);
    /// Called for every note, before the event to which it is attached.
    #[doc(hidden)]
    fn observe_note(&mut self, _note: &tribunal_model::internal::Note) {}
    /// Writes the session's trace so far, and returns whether the trace is complete. Returns an
    /// error if the file cannot be written.
    fn save(&mut self, file: TraceFile<'_>, run: RunFacts) -> Result<bool, TraceError>;
    /// Sets the verdict that [`Gateway::save`] stores with the events.
    #[doc(hidden)]
    fn set_verdict(&mut self, _verdict: Option<Source>) {}
    /// Sets the other attachments that [`Gateway::save`] stores.
    #[doc(hidden)]
    fn set_attachments(&mut self, _attachments: Vec<Source>) {}
    /// Returns the session's events so far, or `None` if they were not all recorded.
    #[doc(hidden)]
    fn trace(&mut self, _run: RunFacts) -> Option<Trace> {
        None
    }
}

/// The result of [`Gateway::exchange`], which determines how the session proceeds.
#[derive(Clone, Debug, Default)]
#[doc(hidden)]
pub struct ExchangeStatus {
    /// The time up to which the simulation may advance.
    pub until: Instant,
    /// The names requested by external clients that have just connected and have no simulated
    /// process yet.
    pub newcomers: Vec<String>,
    /// Whether [`Live::serve`] should return so that its caller can handle work outside the
    /// simulation.
    pub is_called: bool,
}

#[doc(hidden)]
pub use crate::check::client_summary::TEST_INPUT;

/// The step at which a session ends. Step numbers have 32 bits, and the values above this limit are
/// reserved for events that occur while the session shuts down.
const STEPS_MAX: Step = Step(u32::MAX - (1 << 20));

/// The number of inputs that the simulator processes between calls to [`Gateway::exchange`]. The
/// value is large enough to amortize the cost of a call, but small enough not to delay responses.
const INPUTS_PER_EXCHANGE: u32 = 32;

/// The size of the largest session that is diagnosed while it runs. The cluster serves no client
/// during a diagnosis.
const DIAGNOSED_EVENTS_MAX: u32 = 500_000;
const DIAGNOSED_RECORDS_MAX: usize = 50_000;

impl Live {
    /// Returns the current state of the simulator.
    #[must_use]
    #[doc(hidden)]
    pub fn world(&self) -> &World {
        &self.world
    }

    /// Attaches a [`Gateway`]. Once the `Gateway` is attached, simulated time follows its clock.
    pub fn open(&mut self, mut gateway: Box<dyn Gateway>) {
        for (event, source) in self.startup_events.take().into_iter().flatten() {
            gateway.observe(&event, source);
        }
        self.applications.iter().for_each(|(name, (_, process))| gateway.admit(name, *process));
        self.gateway = Some(gateway);
        if self.writer.is_none() {
            self.world.stop_recording_inputs();
        }
    }

    /// Runs the session until [`ExchangeStatus::is_called`] is set or the session ends.
    pub fn serve(&mut self) {
        self.run_in_real_time(super::limits::last_command_time(), &mut |_| false, true);
    }

    /// Like [`Live::serve`], but also returns when `limit` has elapsed.
    #[doc(hidden)]
    pub fn serve_for(&mut self, limit: Duration) {
        self.run_in_real_time(
            self.now().plus(limit).min(super::limits::last_command_time()),
            &mut |_| false,
            true,
        );
    }

    /// Sets the verdict that the trace and the session file store. The verdict is discarded when a
    /// later record or fault makes it outdated.
    #[doc(hidden)]
    pub fn set_verdict(&mut self, verdict: Option<Source>) {
        self.observe_events(&mut |_| false);
        self.verdict = verdict;
    }

    /// Returns the notes that a saved session keeps, because no replay can record them.
    pub(super) fn note_attachments(&self, values: Values) -> Vec<Source> {
        let mut notes = self.timers.notes();
        notes.extend(self.headers.notes().cloned());
        if values == Values::Hidden {
            notes.iter_mut().for_each(hide_headers);
        }
        tribunal_trace::internal::note_sources(&notes)
    }

    /// Writes the trace of a session with external clients. A scenario file alone cannot reproduce
    /// the requests of external clients. Returns whether the trace is complete, or `None` if no
    /// [`Gateway`] is attached.
    ///
    /// Returns an error if the file cannot be written or the session cannot be expressed as a
    /// scenario.
    pub fn save_trace(&mut self, file: &Path) -> Option<Result<bool, String>> {
        self.save_trace_as(TraceFile::named(file))
    }

    /// Like [`Live::save_trace`], also for a trace that the user has not asked for.
    #[doc(hidden)]
    pub fn save_trace_as(&mut self, file: TraceFile<'_>) -> Option<Result<bool, String>> {
        self.record_external_topics();
        let run = self.run_facts();
        let attachments = self.note_attachments(file.values);
        let gateway = self.gateway.as_mut()?;
        gateway.set_verdict(self.verdict.clone());
        gateway.set_attachments(attachments);
        Some(run.and_then(|run| gateway.save(file, run).map_err(|error| error.to_string())))
    }

    /// Returns the scenario and the events of a session with external clients, for a diagnosis. The
    /// events are read from the recording, so a session that needs no diagnosis does not hold them
    /// in memory.
    ///
    /// Returns a clause with the reason if the events are unavailable or too many.
    #[doc(hidden)]
    pub fn recording(&mut self) -> Result<(Scenario, Trace), String> {
        if self.next_step().0 > DIAGNOSED_EVENTS_MAX || self.records.len() > DIAGNOSED_RECORDS_MAX {
            return Err(format!(
                "the session has more than {DIAGNOSED_EVENTS_MAX} events or \
                 {DIAGNOSED_RECORDS_MAX} records; use `tribunal explain` on its saved trace"
            ));
        }
        self.record_external_topics();
        let scenario = self.scenario().map_err(|error| error.message)?;
        let run = run_facts(&scenario, self.seed());
        let trace = self.gateway.as_mut().and_then(|gateway| gateway.trace(run));
        Ok((scenario, trace.ok_or("the recording of the session is incomplete")?))
    }

    /// Returns the session's scripted faults, in the order of [`Live::fault_effects`].
    #[must_use]
    pub fn fault_specs(&self) -> Vec<Fault> {
        self.world.scripted_faults()
    }

    /// Rebuilds the contents of the session's first event to include the clients and faults that
    /// were added later.
    fn run_facts(&self) -> Result<RunFacts, String> {
        self.scenario()
            .map(|scenario| run_facts(&scenario, self.seed()))
            .map_err(|error| error.to_string())
    }

    /// Returns whether the session has ended, either because an assertion failed or because it
    /// reached the maximum duration or event count of a run.
    #[must_use]
    pub fn is_over(&self) -> bool {
        let is_full =
            self.now() >= super::limits::last_command_time() || self.next_step() >= STEPS_MAX;
        self.failed_assertion().is_some() || is_full
    }

    /// Like `run_until`, but keeps simulated time in step with the [`Gateway`]'s clock. If
    /// `stop_on_wakeup` is true, the method also returns when [`ExchangeStatus::is_called`] is set.
    pub(super) fn run_in_real_time(
        &mut self,
        until: Instant,
        is_done: &mut dyn FnMut(&Event) -> bool,
        stop_on_wakeup: bool,
    ) -> bool {
        let mut is_found = false;
        while let Some(mut gateway) = self.gateway.take() {
            let is_ending = is_found || self.is_stopped();
            let end = if is_ending { self.last_command_at } else { until };
            if self.now() >= end || self.is_over() {
                self.gateway = Some(gateway);
                break;
            }
            let exchange = gateway.exchange(&mut self.world, end);
            for name in &exchange.newcomers {
                gateway.admit(name, self.admit(name));
            }
            self.gateway = Some(gateway);
            if self.has_active_application {
                self.begin_random_faults();
            }
            if stop_on_wakeup && exchange.is_called {
                break;
            }
            is_found |= self.catch_up(exchange.until.min(end), is_done);
            if exchange.until >= end && self.world.next_time().is_none_or(|next| next > end) {
                // The end time has been reached, and no work is scheduled before it.
                self.process_next_input(end);
            }
        }
        // Process any events that were emitted while sending the final responses to external
        // clients.
        is_found | self.observe_events(is_done)
    }

    /// Returns whether an event shows that an external application has sent or received a record.
    pub(super) fn is_application_activity(&self, event: &Event) -> bool {
        let is_record = matches!(
            event.fact,
            Fact::Client(ClientFact::SendInvoked { .. } | ClientFact::RecordsFetched { .. })
                | Fact::Share(ShareFact::RecordsAcquired { .. })
        );
        is_record
            && self.applications.get(TEST_INPUT).is_none_or(|(_, input)| *input != event.process)
    }

    /// Returns whether an external application has sent or received a record.
    #[doc(hidden)]
    #[must_use]
    pub fn has_active_application(&self) -> bool {
        self.has_active_application
    }

    /// Returns the time by which every random fault and every fault with a fixed time and duration
    /// has ended.
    #[doc(hidden)]
    #[must_use]
    pub fn faults_end(&self) -> Instant {
        self.faults_end
    }

    /// Schedules the scenario's random faults, unless it has none or they have begun already.
    fn begin_random_faults(&mut self) {
        let at = Instant(
            self.next_command_time().0.max(self.last_command_at.plus(Duration::from_millis(1)).0),
        );
        let Some(until) = self.script.add_chaos(at) else { return };
        self.record_external_topics();
        let scenario = Scenario::from_value(&self.script.value_since(at, DURATION_MAX), "session");
        // If the table cannot be added, the verdict reports that no random fault fired.
        if let Ok(scenario) = scenario {
            self.world.extend(&scenario, at);
            (self.last_command_at, self.faults_end) = (at, self.faults_end.max(until));
        }
    }

    /// Returns the names of the external clients that have a simulated process.
    #[doc(hidden)]
    pub fn application_names(&self) -> impl Iterator<Item = &str> {
        self.applications.keys().map(String::as_str)
    }

    /// Returns the simulated process of an external client, and creates that process first if
    /// necessary. Returns `None` if the session cannot hold another client.
    #[doc(hidden)]
    pub fn application_process(&mut self, name: &str) -> Option<ProcessId> {
        let process = Some(self.admit(name)).filter(|process| *process != self.admin)?;
        self.gateway.iter_mut().for_each(|gateway| gateway.admit(name, process));
        Some(process)
    }

    /// Processes the inputs that are due by `end`. The method may stop early so that the
    /// [`Gateway`] can perform I/O.
    fn catch_up(&mut self, end: Instant, is_done: &mut dyn FnMut(&Event) -> bool) -> bool {
        let mut is_found = false;
        let has_delayed_responses = self.world.has_delayed_responses();
        for _ in 0..INPUTS_PER_EXCHANGE {
            // The simulation is normally allowed to run slightly ahead of the real clock. Stop if a
            // fault has just delayed a response, because running ahead of the real clock would
            // shorten that delay.
            if !has_delayed_responses && self.world.has_delayed_responses() {
                break;
            }
            // Do not advance simulated time beyond the last input that is due. Otherwise, the
            // simulation could be ahead of the real clock when the next request arrives. Also stop
            // as soon as a response is ready, so that the response can be sent immediately.
            let Some(next) =
                self.world.next_time().filter(|next| *next <= end && !self.world.has_arrivals())
            else {
                break;
            };
            let is_idle = !self.process_next_input(next);
            is_found |= self.observe_events(is_done);
            if is_idle && self.world.next_time().is_none_or(|next| next > end) {
                break;
            }
        }
        is_found
    }

    /// Returns the time at which a command will take effect.
    ///
    /// In a session with external clients, this method advances the simulation to a fault's start
    /// time before the fault is added to the scenario text. The order matters because an external
    /// client can connect while the simulation advances, and each new client changes the scenario
    /// text.
    pub(super) fn effective_time(&mut self, entries: &[ScriptEntry]) -> Instant {
        let has_fault = entries.iter().any(|entry| matches!(entry, ScriptEntry::Fault { .. }));
        while has_fault && self.gateway.is_some() && !self.is_over() {
            let at = self.next_command_time();
            self.run_until(Instant(at.0 - 1), |_| false);
            if self.last_command_at < at {
                break;
            }
            self.run_until(self.last_command_at, |_| false);
        }
        self.next_command_time()
    }

    /// Adds the topics created by external clients to the scenario text, because commands can refer
    /// only to topics in the text.
    pub(super) fn record_external_topics(&mut self) {
        if self.gateway.is_none() {
            return;
        }
        let brokers =
            self.world.processes().filter_map(|(server, _)| self.world.node(server)?.broker());
        let Some(newest) = brokers.map(Broker::image).max_by_key(|image| image.end()) else {
            return;
        };
        let topics =
            newest.topics().filter(|topic| !self.script.has_topic(&topic.name)).map(|topic| {
                let replicas = newest
                    .partitions_of(topic.id)
                    .next()
                    .map_or(1, |(_, first)| first.replicas.len());
                (topic.name.clone(), topic.partitions, replicas)
            });
        self.script.set_topics(topics.collect());
    }

    /// Replaces each `client.id` in a fault with the client's name in the scenario. A client that
    /// has not yet connected gets its simulated process early, so that the fault can affect its
    /// first request.
    pub(super) fn use_application_names(&mut self, action: &mut FaultEntry) {
        let Some(mut gateway) = self.gateway.take() else { return };
        let mut scenario_name = |client_id: &str, may_be_new: bool| {
            let is_location = self
                .script
                .cluster()
                .locations
                .iter()
                .any(|location| client_id.split('/').next() == Some(location));
            if is_location || self.is_named_up(client_id).is_some() {
                return None;
            }
            if may_be_new && !self.applications.contains_key(client_id) && is_application(client_id)
            {
                gateway.admit(client_id, self.admit(client_id));
            }
            self.applications.get(client_id).map(|(name, _)| name.clone())
        };
        if let Some(kind) = action.kind().filter(|kind| kind.client_ids != ClientIds::Never) {
            for target in action.sides_mut().into_iter().flatten() {
                if let Some(name) = scenario_name(target, kind.client_ids == ClientIds::Any) {
                    *target = name;
                }
            }
        }
        rename_client(action, |client| scenario_name(client, true));
        self.gateway = Some(gateway);
    }

    /// Assigns a process to an external client. If the session cannot hold another client, the
    /// external client shares the admin client's process.
    fn admit(&mut self, name: &str) -> ProcessId {
        if let Some((_, process)) = self.applications.get(name) {
            return *process;
        }
        // Choose a time after all existing commands, because every command needs a distinct time.
        let at = Instant(
            self.next_command_time().0.max(self.last_command_at.plus(Duration::from_millis(1)).0),
        );
        let (id, number) = self.script.next_external_client(name);
        let scenario_name = id.clone();
        let entry = [ScriptEntry::application(id, number)];
        let size = self.script.size();
        if super::limits::check(&self.script, at, &entry).is_err() {
            return self.admin;
        }
        entry.into_iter().for_each(|entry| self.script.add(at, entry));
        self.record_external_topics();
        let Ok(scenario) =
            Scenario::from_value(&self.script.value_since(at, DURATION_MAX), "session")
        else {
            self.script.remove_from(at, size);
            return self.admin;
        };
        self.world.extend(&scenario, at);
        self.last_command_at = at;
        let process = super::client(number);
        self.applications.insert(name.to_owned(), (scenario_name, process));
        process
    }
}

/// Renames the client that a response fault selects.
pub(super) fn rename_client(fault: &mut FaultEntry, rename: impl FnOnce(&str) -> Option<String>) {
    if let Some((client, rule)) = fault.response_client().zip(fault.response.as_ref())
        && let Some(name) = rename(client)
    {
        fault.response = Some(with_client(rule, client, &name));
    }
}

/// Renames the client in a response fault's `client=` filter.
fn with_client(response: &str, client: &str, name: &str) -> String {
    let (old, new) = (format!("client={client}"), format!("client={name}"));
    response
        .split(',')
        .map(|part| part.replace(&old, if part.trim() == old { &new } else { &old }))
        .collect::<Vec<_>>()
        .join(",")
}

/// Returns whether `name` could be a `client.id` rather than a server or a role.
fn is_application(name: &str) -> bool {
    let is_server = name
        .strip_prefix(['b', 'k'])
        .is_some_and(|rest| rest.bytes().all(|digit| digit.is_ascii_digit()));
    !name.is_empty()
        && !is_server
        && !crate::scenario::is_reserved(name)
        && !name.contains(['(', '"', '\\', '*'])
}

/// Builds the contents of the first event for a session with the given scenario.
pub(super) fn run_facts(scenario: &Scenario, seed: u64) -> RunFacts {
    World::new(scenario, seed, &[], true).run_facts(scenario, seed)
}
