//! A live session is a running cluster that accepts commands. Sessions power `tribunal shell` and,
//! in real time, [`external_clients`].
//!
//! Each command takes effect at the first whole simulated millisecond after the latest event. The
//! simulation then runs until the command completes. No simulated time passes between commands, and
//! two commands never share a timestamp.
//!
//! Invariant: a saved session ([`Live::save`]) is a scenario that produces the same events with the
//! same seed, except for the scenario text in `RunStarted`. To guarantee this, each command is
//! added to the session's [`ScenarioFile`] and validated by the scenario reader before it is executed.
//! Each client also gets an explicit `number`, assigned in start order.

pub(crate) mod admin_call;
mod client_options;
mod cluster_definition;
mod diverged;
pub mod external_clients;
mod faults;
mod limits;
mod members;
mod named_clients;
mod observed;
mod offset_limits;
mod producer_calls;
#[doc(hidden)]
pub mod replay;
mod results;
mod script;
mod session_file;
mod startup;

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use crate::error::ErrorCode;
use crate::event::{ClientFact, Event, Fact, Names, SentRecord};
use crate::ids::{BrokerId, BrokerSet, Digest, Offset, ProcessId, Step, TopicPartition};
use crate::protocol::Response;
use crate::record::Record;
use crate::scenario::{DURATION_MAX, Scenario, ScenarioError, When, without_passwords};
use crate::sim::disk::SimDisk;
use crate::sim::report::FaultEffect;
use crate::sim::world::{LocatedEvent, World};
use crate::sorted::SortedMap;
use crate::time::{Duration, Instant, Timestamp};
use tribunal_model::internal::{LongTimers, RecentHeaders};
use tribunal_sim::internal::{note_timers, take_notes};

use crate::scenario::file::{ConsumerEntry, ScenarioFile};
pub use client_options::{ConsumerOptions, RecordOptions, ShareConsumerOptions};
pub use cluster_definition::ClusterDefinition;
use external_clients::Gateway;
use members::BackgroundConsumers;
pub use observed::Halt;
use observed::ObservedState;
pub use producer_calls::{SendOutcome, TransactionCallOutcome};
pub use results::{AdminResult, InjectionResult};
use script::{ClientKeys, ScriptEntry, SessionScript};
pub use session_file::RecordingExtent;
use session_file::SessionWriter;

/// The maximum time that a command waits for its result. By default, all client timeouts are
/// shorter than this limit. For example, a producer times out after `max.block.ms` plus
/// `delivery.timeout.ms`, which is three minutes.
const COMMAND_TIMEOUT: Duration = Duration::from_secs(200);

/// A running cluster that accepts commands.
pub struct Live {
    world: World,
    script: SessionScript,
    admin: ProcessId,
    /// The responses that the admin client has received since its last command.
    responses: Vec<Response>,
    /// Every record passed to a producer, indexed by the digest of its contents.
    records: SortedMap<Digest, Arc<SentRecord>>,
    /// The time at which the last fixed-duration fault ends.
    faults_end: Instant,
    /// A reusable buffer for new events.
    events: Vec<LocatedEvent>,
    /// The most recently started consumer.
    consumer: Option<ProcessId>,
    /// The records that brokers have sent to `consumer`.
    fetched: SortedMap<(TopicPartition, Offset), Record>,
    observed: ObservedState,
    members: BackgroundConsumers,
    names: Names,
    /// The number of admin commands that are still waiting for a response.
    pending_commands: usize,
    /// The time at which the most recent command takes effect.
    last_command_at: Instant,
    /// A flag that interrupts the current command when set. See [`Live::set_interrupt_flag`].
    stop: Arc<AtomicBool>,
    /// The I/O layer that connects external clients and controls the session's clock, if the
    /// session has external clients.
    gateway: Option<Box<dyn Gateway>>,
    /// The external clients, indexed by `client.id`. Each client also has a scenario name, which
    /// cannot contain dots or spaces.
    applications: SortedMap<String, (String, ProcessId)>,
    /// The startup events, which are buffered until [`Live::open`] is called, or `None` if no such
    /// call is expected.
    startup_events: Option<Vec<LocatedEvent>>,
    /// Whether an external application has sent or received a record.
    has_active_application: bool,
    /// The writer for the session file, if the session is being recorded.
    writer: Option<SessionWriter>,
    /// The timers for the trace of a session with external clients, which no replay can record.
    timers: LongTimers,
    headers: RecentHeaders,
    /// See [`Live::set_verdict`].
    verdict: Option<crate::trace::Source>,
}

impl fmt::Debug for Live {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Live")
            .field("now", &self.now())
            .field("script", &self.script)
            .finish_non_exhaustive()
    }
}

impl Live {
    /// Starts a cluster and runs it until all brokers are unfenced.
    #[must_use]
    pub fn start(seed: u64) -> Self {
        Self::run(SessionScript::new(seed), None).expect("an empty session is a valid scenario")
    }

    /// Starts the cluster that `cluster` defines for external clients. Returns an error if the
    /// definition is invalid.
    pub fn start_cluster(seed: u64, cluster: ClusterDefinition) -> Result<Self, ScenarioError> {
        Self::run(SessionScript::for_cluster(seed, cluster), Some(Vec::new()))
    }

    fn run(
        mut script: SessionScript,
        startup_events: Option<Vec<LocatedEvent>>,
    ) -> Result<Self, ScenarioError> {
        let applications = script.add_referenced_applications();
        let seed = script.seed();
        let scenario = Scenario::from_value(&script.full_value(DURATION_MAX), "session")?;
        let mut world = World::new(&scenario, seed, &[], true);
        if startup_events.is_some() {
            world.record_inputs(&scenario, seed);
            note_timers(&mut world);
        }
        // The initial scenario contains faults only if the cluster serves external clients.
        let end_times = scenario.faults.iter().map(|fault| {
            let start_time = match fault.when {
                When::At(at) | When::Bounded(at) => at,
                // For a fault with a trigger, the scenario parser checks only that the delay and
                // duration fit within the run.
                When::After(_, wait) => Instant::ZERO.plus(wait),
            };
            start_time.plus(fault.lasts.unwrap_or(Duration::ZERO))
        });
        let chaos_ends = scenario.chaos.iter().map(|chaos| chaos.until);
        let faults_end = end_times.chain(chaos_ends).max().unwrap_or(Instant::ZERO);
        let mut live = Self {
            world,
            script,
            admin: scenario.admin.process,
            responses: Vec::new(),
            records: SortedMap::new(),
            faults_end,
            events: Vec::new(),
            consumer: None,
            observed: ObservedState::default(),
            members: BackgroundConsumers::default(),
            names: Names::default(),
            pending_commands: 0,
            last_command_at: Instant::ZERO,
            stop: Arc::default(),
            gateway: None,
            applications,
            startup_events,
            has_active_application: false,
            writer: None,
            timers: LongTimers::default(),
            headers: RecentHeaders::default(),
            verdict: None,
            fetched: SortedMap::new(),
        };
        live.wait_for_startup(&scenario);
        Ok(live)
    }

    /// Registers an interrupt flag. When `stop` is set, the current command returns early. The
    /// simulation can be resumed later.
    pub fn set_interrupt_flag(&mut self, stop: Arc<AtomicBool>) {
        self.stop = stop;
    }

    /// Returns the simulated time, which is unaffected by clock faults.
    #[must_use]
    pub fn now(&self) -> Instant {
        self.world.now()
    }

    /// Returns the wall-clock time, ignoring any clock faults.
    #[must_use]
    pub fn wall_time(&self) -> Timestamp {
        let us = i64::try_from(self.now().0)
            .unwrap_or(i64::MAX)
            .saturating_add(self.script.clock_offset_us());
        Timestamp(Timestamp::RUN_START.0 + us.div_euclid(1_000))
    }

    /// Returns the step of the next event, which equals the number of events so far.
    #[must_use]
    pub fn next_step(&self) -> Step {
        self.world.next_step()
    }

    /// Returns the message of the failed assertion that ended the session, if any.
    #[must_use]
    pub fn failed_assertion(&self) -> Option<&str> {
        self.world.failed_assertion()
    }

    #[must_use]
    pub fn seed(&self) -> u64 {
        self.script.seed()
    }

    /// Returns the most recently elected leader of the metadata quorum.
    #[must_use]
    pub fn controller(&self) -> Option<ProcessId> {
        self.world.controller()
    }

    /// Returns every server and whether it is up, listing brokers before controllers.
    pub fn servers(&self) -> impl Iterator<Item = (ProcessId, bool)> {
        self.world
            .processes()
            .filter(|(id, _)| matches!(id, ProcessId::Broker(_) | ProcessId::Controller(_)))
    }

    /// Returns whether a server is up.
    #[must_use]
    pub fn is_up(&self, process: ProcessId) -> bool {
        self.servers().any(|(server, is_up)| server == process && is_up)
    }

    /// Returns whether a broker is registered and unfenced.
    #[must_use]
    pub fn is_unfenced(&self, broker: BrokerId) -> bool {
        self.world.is_unfenced(broker)
    }

    /// Returns whether a broker's current incarnation has registered with the controller.
    #[must_use]
    pub fn is_registered(&self, broker: BrokerId) -> bool {
        self.observed.is_registered(broker)
    }

    #[must_use]
    pub fn isr_in_order(
        &self,
        partition: TopicPartition,
        replicas: &[BrokerId],
        isr: BrokerSet,
    ) -> Vec<BrokerId> {
        self.observed.ordered_isr(partition, replicas, isr)
    }

    #[must_use]
    pub fn is_paused(&self, process: ProcessId) -> bool {
        self.observed.is_paused(process)
    }

    /// Returns the processes that have halted with a fatal error since the last call.
    #[doc(hidden)]
    pub fn take_halts(&mut self) -> Vec<Halt> {
        std::mem::take(&mut self.observed.halts)
    }

    /// Returns the name that session commands use for a process, such as `b1` or `p1`.
    #[must_use]
    pub fn name_of(&self, process: ProcessId) -> String {
        let client = match process {
            ProcessId::Client(number) if process != self.admin => {
                self.script.client_name(usize::from(number))
            }
            ProcessId::Client(_) => Some("admin"),
            _ => None,
        };
        client.map_or_else(|| process.to_string(), str::to_owned)
    }

    /// Returns whether the named process is up. Returns `None` if `name` is unknown or refers to a
    /// role.
    #[must_use]
    pub fn is_named_up(&self, name: &str) -> Option<bool> {
        self.world
            .processes()
            .find(|(process, _)| self.name_of(*process) == name)
            .map(|(_, is_up)| is_up)
    }

    /// Looks up a record produced in this session by the digest of its contents.
    #[must_use]
    pub fn record(&self, digest: Digest) -> Option<&SentRecord> {
        self.records.get(&digest).map(Arc::as_ref)
    }

    /// Returns a server's disk, even if the server is down.
    #[must_use]
    #[doc(hidden)]
    pub fn disk(&self, server: ProcessId) -> &SimDisk {
        self.world.disk(server)
    }

    /// Returns the names of all topics created so far, including deleted topics.
    #[must_use]
    pub fn names(&self) -> &Names {
        &self.names
    }

    /// Looks up a record that a broker has sent to the most recently started consumer or to a
    /// background consumer.
    #[must_use]
    #[doc(hidden)]
    pub fn fetched(&self, partition: TopicPartition, offset: Offset) -> Option<&Record> {
        self.fetched.get(&(partition, offset)).or_else(|| self.members.fetched(partition, offset))
    }

    /// Returns the session as the text of a scenario file.
    #[must_use]
    pub fn save(&self) -> String {
        without_passwords(self.value().to_toml())
    }

    /// Returns the session as a scenario, or an error if the session exceeds the limits of a
    /// scenario.
    pub fn scenario(&self) -> Result<Scenario, ScenarioError> {
        Scenario::from_value(&self.value(), "session")
    }

    fn value(&self) -> ScenarioFile {
        // The scenario reader rejects a fault that ends after the run.
        let end = self.now().max(self.faults_end).0;
        // End the run at the first whole millisecond after the last event.
        self.script.full_value(Duration((end / 1_000 + 1) * 1_000).min(DURATION_MAX))
    }

    /// Like [`Live::run_admin_command`], for a typed command.
    #[doc(hidden)]
    pub fn call_admin(
        &mut self,
        call: admin_call::AdminCall<'_>,
    ) -> Result<AdminResult, ScenarioError> {
        self.run_admin_command(&call.to_string())
    }

    /// Runs an admin command in the syntax of `[[admin]]` and waits for the response. An invalid
    /// command fails and has no effect.
    #[doc(hidden)]
    pub fn run_admin_command(&mut self, command: &str) -> Result<AdminResult, ScenarioError> {
        self.responses.clear();
        self.execute(vec![ScriptEntry::Admin(command.to_owned())])?;
        // Responses to earlier, interrupted commands arrive before the response to this command.
        let mut before = self.pending_commands;
        self.pending_commands += 1;
        let mut completion = None;
        self.run_for(COMMAND_TIMEOUT, |event| {
            if let Fact::Client(ClientFact::AdminAnswered { code, .. }) = &event.fact {
                completion = (before == 0).then_some(*code);
                before = before.saturating_sub(1);
            }
            completion.is_some()
        });
        let code = completion.unwrap_or(Some(ErrorCode::RequestTimedOut));
        Ok(AdminResult { code, responses: std::mem::take(&mut self.responses) })
    }

    /// Starts a consumer and returns its name and process id. Returns the same errors as
    /// [`Live::run_admin_command`].
    #[doc(hidden)]
    pub fn start_consumer(
        &mut self,
        consumer: &ConsumerOptions,
    ) -> Result<(String, ProcessId), ScenarioError> {
        let (id, number) = self.script.next_client('c');
        let keys = consumer.to_entry();
        self.execute(vec![ScriptEntry::Client {
            id: id.clone(),
            number,
            keys: Box::new(ClientKeys::Consumer(keys)),
        }])?;
        let process = client(number);
        self.consumer = Some(process);
        self.fetched.clear();
        Ok((id, process))
    }

    /// Starts a background consumer that reads until it is stopped. If `name` is `None`, the
    /// consumer gets the next available name. [`Live::take_notifications`] reports the consumer's
    /// activity.
    ///
    /// Returns an error if the name is taken, in addition to the errors of
    /// [`Live::run_admin_command`].
    #[doc(hidden)]
    pub fn start_member(
        &mut self,
        name: Option<&str>,
        consumer: &ConsumerOptions,
    ) -> Result<(String, ProcessId), ScenarioError> {
        self.start_background(name, consumer.to_entry())
    }

    /// Like [`Live::start_member`], but starts a member of a share group.
    #[doc(hidden)]
    pub fn start_share_member(
        &mut self,
        name: Option<&str>,
        consumer: &ShareConsumerOptions,
    ) -> Result<(String, ProcessId), ScenarioError> {
        self.start_background(name, consumer.to_entry())
    }

    fn start_background(
        &mut self,
        name: Option<&str>,
        keys: ConsumerEntry,
    ) -> Result<(String, ProcessId), ScenarioError> {
        let (next, number) = self.script.next_client('c');
        let id = name.map_or(next, str::to_owned);
        if self.script.has_client(&id) {
            let default_name = self.script.next_client('c').0;
            return Err(limits::session_error(
                format!("the client name `{id}` has already been used in this session"),
                Some(format!("choose another name, such as `{default_name}`")),
            ));
        }
        self.execute(vec![ScriptEntry::Client {
            id: id.clone(),
            number,
            keys: Box::new(ClientKeys::Consumer(keys)),
        }])?;
        let process = client(number);
        self.members.add(process);
        Ok((id, process))
    }

    /// Returns the background consumers' records and notifications, the session's sends and any
    /// cluster changes since the previous call.
    pub fn take_notifications(&mut self) -> Vec<Event> {
        self.members.take_notifications()
    }

    /// Closes a consumer and waits until it has left its group, if it has one. Returns the same
    /// errors as [`Live::run_admin_command`].
    pub fn stop_consumer(
        &mut self,
        id: &str,
        process: ProcessId,
        has_group: bool,
    ) -> Result<(), ScenarioError> {
        self.execute(vec![ScriptEntry::Close { id: id.to_owned() }])?;
        // A consumer without a group emits no event when it closes, so there is nothing to wait
        // for.
        let limit = if has_group { Duration::from_secs(5) } else { Duration::from_millis(1) };
        let has_left = |fact: &Fact| {
            matches!(
                fact,
                Fact::Client(ClientFact::GroupLeft { .. })
                    | Fact::World(crate::event::WorldFact::ProcessStopped { .. })
            )
        };
        self.run_for(limit, |event| event.process == process && has_left(&event.fact));
        Ok(())
    }

    /// Returns the effects of each fault so far, indexed by fault number.
    #[must_use]
    pub fn fault_effects(&self) -> Vec<FaultEffect> {
        self.world.fault_effects()
    }

    /// Ends a fault immediately.
    ///
    /// # Panics
    ///
    /// Panics if the session has no fault with this number.
    pub fn end_fault(&mut self, number: usize) {
        assert!(number < self.script.fault_count(), "fault {number} does not exist");
        let at = self.next_command_time();
        self.script.end_fault(number, at);
        self.world.end_fault(number, at);
        self.last_command_at = at;
        self.run_until(at, |_| false);
    }

    /// Runs the simulation until `is_done` returns true or `limit` elapses, checking every 10 ms.
    /// Returns `false` on timeout.
    pub fn wait_until(&mut self, limit: Duration, is_done: impl Fn(&Self) -> bool) -> bool {
        const INTERVAL: Duration = Duration::from_millis(10);
        let end = self.now().plus(limit);
        while !is_done(self) {
            if self.now() >= end || self.is_stopped() || self.failed_assertion().is_some() {
                return false;
            }
            self.wait(INTERVAL);
        }
        true
    }

    /// Runs the simulation until the given processes terminate or `limit` elapses. Returns whether
    /// they all terminated. A process that terminates and then restarts counts as terminated.
    pub fn wait_for_end(&mut self, processes: &[ProcessId], limit: Duration) -> bool {
        let up =
            self.world.processes().filter(|(process, is_up)| *is_up && processes.contains(process));
        let mut left: Vec<ProcessId> = up.map(|(process, _)| process).collect();
        left.is_empty()
            || self.run_for(limit, |event| {
                if matches!(&event.fact, Fact::World(fact) if fact.is_end_of_process()) {
                    left.retain(|process| *process != event.process);
                }
                left.is_empty()
            })
    }

    /// Returns the cluster-wide value of a configuration key from the scenario text, or `None` if
    /// the key is not set. This method is meant for configuration keys that have no effect on the
    /// simulation itself.
    #[must_use]
    pub fn cluster_setting(&self, key: &str) -> Option<String> {
        self.script.cluster().tables.cluster.config.get(key).map(ToString::to_string)
    }

    /// Returns whether the cluster is being served to external clients.
    #[must_use]
    pub fn is_served(&self) -> bool {
        self.gateway.is_some()
    }

    /// Advances simulated time.
    pub fn wait(&mut self, time: Duration) {
        self.run_for(time, |_| false);
    }

    /// Runs the simulation until an event satisfies `is_done` or `limit` elapses. Returns whether
    /// such an event occurred. The process that emitted the event is allowed to finish its current
    /// input.
    pub fn run_for(&mut self, limit: Duration, is_done: impl FnMut(&Event) -> bool) -> bool {
        let until = self.next_command_time().plus(limit);
        self.run_until(until, is_done)
    }

    fn run_until(&mut self, until: Instant, mut is_done: impl FnMut(&Event) -> bool) -> bool {
        let until = until.min(limits::last_command_time());
        if self.gateway.is_some() {
            return self.run_in_real_time(until, &mut is_done, false);
        }
        let mut is_found = false;
        loop {
            // Advance at least to the time of the last command, so that the next command does not
            // get the same timestamp.
            let is_over = is_found || self.is_stopped();
            if is_over && self.now() >= self.last_command_at {
                break;
            }
            let is_last =
                !self.process_next_input(if is_over { self.last_command_at } else { until });
            is_found |= self.observe_events(&mut is_done);
            if is_last {
                break;
            }
        }
        is_found
    }

    fn is_stopped(&self) -> bool {
        self.stop.load(Ordering::Relaxed)
    }

    /// Processes the next input that is due at or before `until`. Returns `false` if there is no
    /// such input.
    fn process_next_input(&mut self, until: Instant) -> bool {
        let Some(mut turn) = self.world.begin_by(until) else { return false };
        // Capture responses from the inputs, because events do not contain the full responses.
        if turn.process() == self.admin {
            self.responses.extend(turn.response().cloned());
        } else if Some(turn.process()) == self.consumer {
            turn.response()
                .into_iter()
                .for_each(|response| members::store_records(response, &mut self.fetched));
        } else if let Some(fetched) = self.members.records_mut(turn.process()) {
            turn.response()
                .into_iter()
                .for_each(|response| members::store_records(response, fetched));
        }
        self.world.step(&mut turn);
        self.world.end(turn);
        true
    }

    /// Processes the simulator's new events. Returns whether any event satisfied `is_done`.
    fn observe_events(&mut self, is_done: &mut dyn FnMut(&Event) -> bool) -> bool {
        for note in take_notes(&mut self.world) {
            self.timers.observe(&note);
            self.headers.observe(&note);
            self.gateway.iter_mut().for_each(|gateway| gateway.observe_note(&note));
        }
        let mut events = std::mem::take(&mut self.events);
        self.world.take_events(&mut events);
        let mut is_found = false;
        for (event, source) in events.drain(..) {
            self.observed.observe(&event);
            self.members.observe(&event, |process| {
                self.applications.values().any(|(_, external)| *external == process)
            });
            self.names.observe(&event);
            if self.verdict.is_some()
                && (self.is_application_activity(&event) || matches!(event.fact, Fact::Fault(_)))
            {
                self.verdict = None;
            }
            if let Some(writer) = &mut self.writer {
                writer.observe(&event, source);
            }
            if let Some(gateway) = &mut self.gateway {
                gateway.observe(&event, source);
            } else if let Some(startup_events) = &mut self.startup_events {
                startup_events.push((event.clone(), source));
            }
            self.has_active_application =
                self.has_active_application || self.is_application_activity(&event);
            match &event.fact {
                Fact::Client(ClientFact::SendInvoked { record, .. }) => {
                    self.records.insert(record.digest, Arc::clone(record));
                }
                Fact::Client(ClientFact::AdminAnswered { .. }) => {
                    self.pending_commands = self.pending_commands.saturating_sub(1);
                }
                _ => {}
            }
            is_found |= is_done(&event);
        }
        self.events = events;
        if let Some(writer) = &mut self.writer {
            writer.collect_inputs(&mut self.world);
        }
        is_found
    }

    /// Returns the first whole millisecond after the latest event.
    fn next_command_time(&self) -> Instant {
        Instant((self.now().0 / 1_000 + 1) * 1_000)
    }

    /// Adds entries to the session's scenario, validates it, and schedules the entries in the
    /// simulator.
    ///
    /// Returns the processes that each fault target matches, or `None` if a fault matches no
    /// process. An unmatched fault is removed from the scenario text, because `tribunal run` would
    /// reject a saved scenario that contained it.
    fn execute(
        &mut self,
        entries: Vec<ScriptEntry>,
    ) -> Result<Option<Vec<Vec<ProcessId>>>, ScenarioError> {
        // Two commands must not share a timestamp, but some commands, such as starting a consumer,
        // do not advance the simulation.
        if self.now() < self.last_command_at {
            self.run_until(self.last_command_at, |_| false);
        }
        let at = self.effective_time(&entries);
        limits::check(&self.script, at, &entries)?;
        let size = self.script.size();
        entries.into_iter().for_each(|entry| self.script.add(at, entry));
        self.record_external_topics();
        let parsed = Scenario::from_value(&self.script.value_since(at, DURATION_MAX), "session");
        // Remove a rejected entry from the scenario text. Otherwise, the entry would cause every
        // later command to fail.
        let scenario = parsed.inspect_err(|_| self.script.remove_from(at, size))?;
        if !scenario.faults.is_empty() {
            // A role such as the leader is resolved when the fault fires, so first advance the
            // simulation to that time.
            self.run_until(Instant(at.0 - 1), |_| false);
        }
        let resolved = self.resolve_targets(&scenario.faults);
        let Ok(Some(matched)) = resolved else {
            self.script.remove_from(at, size);
            return resolved;
        };
        for fault in &scenario.faults {
            let start_time = match fault.when {
                When::At(at) | When::Bounded(at) => at,
                When::After(_, wait) => at.plus(wait),
            };
            self.faults_end =
                self.faults_end.max(start_time.plus(fault.lasts.unwrap_or(Duration::ZERO)));
        }
        self.world.extend(&scenario, at);
        self.last_command_at = at;
        Ok(Some(matched))
    }
}

fn client(number: usize) -> ProcessId {
    ProcessId::Client(
        u16::try_from(number).expect("the scenario parser limits the number of clients"),
    )
}
