//! A live session: a cluster of three brokers that takes commands while it runs, for `tribunal shell`.
//!
//! Each command takes effect at the next whole millisecond of simulated time after all earlier events. The world then runs until
//! the command has its response. No time passes between commands.
//!
//! Invariant: a saved session ([`Live::save`]) is a scenario that gives the same events with the same seed, except for the text in
//! `RunStarted`. So each command is first written into the text, then read by the reader of scenarios, and only then executed; and
//! every client has a `number` in the order in which they were started.
//!
//! [`outside`]: the same cluster by the clock of the wall, with applications that are connected to it.
//!
//! Not modelled: several commands at one instant.

mod client_text;
mod cluster_text;
mod fault_text;
mod limits;
mod members;
mod observed;
pub mod outside;
pub mod replay;
mod script;
mod sent;
mod session_file;

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use crate::error::ErrorCode;
use crate::event::{ClientFact, ControllerFact, Event, Fact, FaultFact, Names, SentRecord};
use crate::ids::{BrokerId, BrokerSet, Digest, Offset, ProcessId, Step, TopicPartition};
use crate::protocol::Response;
use crate::record::{Record, RecordBatch};
use crate::scenario::{DURATION_MAX, Mistake, Scenario, When};
use crate::sim::disk::SimDisk;
use crate::sim::report::FaultEffect;
use crate::sim::world::{LocatedEvent, World};
use crate::time::{Duration, Instant, Timestamp};

pub use client_text::{ReaderText, RecordText};
pub use cluster_text::ClusterText;
use fault_text::has_table_header;
use members::LiveMembers;
pub use observed::Halt;
use observed::Observed;
use outside::Gate;
use script::{ClientTable, ScriptEntry, SessionScript};
pub use sent::{Sent, Transacted};
pub use session_file::Recorded;
use session_file::SessionWriter;

/// How long a command waits for its response. With default settings every client gives up earlier: a producer after `max.block.ms`
/// plus `delivery.timeout.ms`, which are three minutes.
const COMMAND_TIMEOUT: Duration = Duration::from_secs(200);
/// How long a new cluster may take until all brokers are unfenced.
const STARTUP_TIMEOUT: Duration = Duration::from_secs(30);

/// A running cluster that takes commands.
pub struct Live {
    world: World,
    script: SessionScript,
    admin: ProcessId,
    /// The responses to the admin client since its last command.
    responses: Vec<Response>,
    /// Every record that a producer was given, by the digest of its content.
    records: BTreeMap<Digest, Arc<SentRecord>>,
    /// The end of the last fault that has a duration.
    faults_end: Instant,
    /// A buffer for new events.
    events: Vec<LocatedEvent>,
    /// The consumer that was started last.
    reader: Option<ProcessId>,
    /// The records that brokers have sent to `reader`.
    fetched: BTreeMap<(TopicPartition, Offset), Record>,
    observed: Observed,
    members: LiveMembers,
    names: Names,
    /// The number of admin commands without a response.
    unanswered: usize,
    /// The time at which the last command takes effect.
    last_command_at: Instant,
    /// Ends the current command when it is set, see [`Live::stop_by`].
    stop: Arc<AtomicBool>,
    /// With clients outside: their way in, and the clock of the session.
    gate: Option<Box<dyn Gate>>,
    /// The clients outside by their `client.id`, with their names in the text: a name has neither dots nor spaces.
    applications: BTreeMap<String, (String, ProcessId)>,
    /// The events of the start, for the gate that will be opened; `None` without one.
    early: Option<Vec<LocatedEvent>>,
    /// Writes the session file, if there is to be one.
    writer: Option<SessionWriter>,
}

impl fmt::Debug for Live {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Live").field("now", &self.now()).field("script", &self.script).finish_non_exhaustive()
    }
}

/// The result of an admin command.
#[derive(Clone, Debug)]
pub struct Answer {
    /// The error, if there was one; REQUEST_TIMED_OUT without a response.
    pub code: Option<ErrorCode>,
    /// All responses to the admin client during the command, in order.
    pub responses: Vec<Response>,
}

/// The result of [`Live::fault`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Struck {
    /// The number of the fault for [`Live::end_fault`].
    pub number: usize,
    /// The target matched no process, so nothing happened.
    pub was_missed: bool,
    /// The processes that each of its targets matched, in order; for a link fault those of both sides.
    pub matched: Vec<Vec<ProcessId>>,
}

impl Live {
    /// Starts a cluster and runs it until all brokers are unfenced.
    #[must_use]
    pub fn start(seed: u64) -> Self {
        Self::run(SessionScript::new(seed), None).expect("the text of an empty session is a scenario")
    }

    /// Starts a cluster as [`ClusterText`] describes it, which a gate will be opened for. Errors: a mistake in it.
    pub fn start_cluster(seed: u64, cluster: ClusterText) -> Result<Self, Mistake> {
        Self::run(SessionScript::of_cluster(seed, cluster), Some(Vec::new()))
    }

    fn run(mut script: SessionScript, early: Option<Vec<LocatedEvent>>) -> Result<Self, Mistake> {
        let applications = script.add_applications_of_faults();
        let seed = script.seed();
        let scenario = Scenario::read(&script.whole(DURATION_MAX), "session")?;
        let mut world = World::new(&scenario, seed, &[], true);
        if early.is_some() {
            world.keep_inputs(&scenario, seed);
        }
        // Those of a served cluster.
        let ends = scenario.faults.iter().map(|fault| {
            let begins = match fault.when {
                When::At(at) => at,
                // The reader only compares the length of the run with that of the wait, and with that of the fault.
                When::After(_, wait) => Instant::ZERO.plus(wait),
            };
            begins.plus(fault.lasts.unwrap_or(Duration::ZERO))
        });
        let random = scenario.chaos.iter().map(|chaos| chaos.until);
        let faults_end = ends.chain(random).max().unwrap_or(Instant::ZERO);
        let mut live = Self {
            world,
            script,
            admin: scenario.admin.process,
            responses: Vec::new(),
            records: BTreeMap::new(),
            faults_end,
            events: Vec::new(),
            reader: None,
            observed: Observed::default(),
            members: LiveMembers::default(),
            names: Names::default(),
            unanswered: 0,
            last_command_at: Instant::ZERO,
            stop: Arc::default(),
            gate: None,
            applications,
            early,
            writer: None,
            fetched: BTreeMap::new(),
        };
        let mut up = BrokerSet::EMPTY;
        // A topic that is created earlier could lack brokers for its replicas.
        live.run_until(Instant::ZERO.plus(STARTUP_TIMEOUT), |event| {
            if let Fact::Controller(ControllerFact::BrokerUnfenced { broker, .. }) = &event.fact {
                up = up.with(*broker);
            }
            up.len() == usize::from(scenario.cluster.brokers)
        });
        Ok(live)
    }

    /// Lets the caller end a command early: it returns when `stop` is set, and the next command continues from there.
    pub fn stop_by(&mut self, stop: Arc<AtomicBool>) {
        self.stop = stop;
    }

    /// True time.
    #[must_use]
    pub fn now(&self) -> Instant {
        self.world.now()
    }

    /// The time of the wall clocks that no fault has changed.
    #[must_use]
    pub fn wall(&self) -> Timestamp {
        let us = i64::try_from(self.now().0).unwrap_or(i64::MAX).saturating_add(self.script.ahead_us());
        Timestamp(Timestamp::RUN_START.0 + us.div_euclid(1_000))
    }

    /// The step of the next event, which is the number of events so far.
    #[must_use]
    pub fn next_step(&self) -> Step {
        self.world.next_step()
    }

    /// The failed assertion of a machine that ended the session.
    #[must_use]
    pub fn failed_assertion(&self) -> Option<&str> {
        self.world.failed_assertion()
    }

    #[must_use]
    pub fn seed(&self) -> u64 {
        self.script.seed()
    }

    /// The leader of the metadata quorum, by its newest election.
    #[must_use]
    pub fn controller(&self) -> Option<ProcessId> {
        self.world.controller()
    }

    /// Every server and whether it is up: the brokers, then the controllers.
    pub fn servers(&self) -> impl Iterator<Item = (ProcessId, bool)> {
        self.world.processes().filter(|(id, _)| matches!(id, ProcessId::Broker(_) | ProcessId::Controller(_)))
    }

    /// Whether a server is up.
    #[must_use]
    pub fn is_up(&self, process: ProcessId) -> bool {
        self.servers().any(|(server, is_up)| server == process && is_up)
    }

    /// Whether a broker is registered and not fenced.
    #[must_use]
    pub fn is_unfenced(&self, broker: BrokerId) -> bool {
        self.world.is_unfenced(broker)
    }

    /// Whether the running process of a broker has registered with the controller.
    #[must_use]
    pub fn is_registered(&self, broker: BrokerId) -> bool {
        self.observed.is_registered(broker)
    }

    #[must_use]
    pub fn isr_in_order(&self, partition: TopicPartition, replicas: &[BrokerId], isr: BrokerSet) -> Vec<BrokerId> {
        self.observed.in_order(partition, replicas, isr)
    }

    #[must_use]
    pub fn is_paused(&self, process: ProcessId) -> bool {
        self.observed.is_paused(process)
    }

    /// The processes that ended themselves because of an error since the last call.
    pub fn take_halts(&mut self) -> Vec<Halt> {
        std::mem::take(&mut self.observed.halts)
    }

    /// The name of a process in the commands of the session: `b1`, `p1`.
    #[must_use]
    pub fn name_of(&self, process: ProcessId) -> String {
        let client = match process {
            ProcessId::Client(number) if process != self.admin => self.script.client_name(usize::from(number)),
            ProcessId::Client(_) => Some("admin"),
            _ => None,
        };
        client.map_or_else(|| process.to_string(), str::to_owned)
    }

    /// Whether the process with this name is up. `None`: there is none, or the name is a role.
    #[must_use]
    pub fn is_named_up(&self, name: &str) -> Option<bool> {
        self.world.processes().find(|(process, _)| self.name_of(*process) == name).map(|(_, is_up)| is_up)
    }

    /// A record that a producer of this session was given, by the digest of its content.
    #[must_use]
    pub fn record(&self, digest: Digest) -> Option<&SentRecord> {
        self.records.get(&digest).map(Arc::as_ref)
    }

    /// The disk of a server, also while it is down.
    #[must_use]
    pub fn disk(&self, server: ProcessId) -> &SimDisk {
        self.world.disk(server)
    }

    /// The names of the topics so far, deleted ones included.
    #[must_use]
    pub fn names(&self) -> &Names {
        &self.names
    }

    /// A record that a broker has sent to the consumer that was started last, or to one that stays.
    #[must_use]
    pub fn fetched(&self, partition: TopicPartition, offset: Offset) -> Option<&Record> {
        self.fetched.get(&(partition, offset)).or_else(|| self.members.fetched(partition, offset))
    }

    /// The session as the text of a scenario.
    #[must_use]
    pub fn save(&self) -> String {
        // The reader refuses a fault that ends after the run.
        let end = self.now().max(self.faults_end).0;
        // Runs end at a whole millisecond after the last event.
        self.script.whole(Duration((end / 1_000 + 1) * 1_000).min(DURATION_MAX))
    }

    /// Runs an admin command in the form of `do` in `[[admin]]` until it has its response. Errors: a mistake in the command, which
    /// then has no effect.
    pub fn order(&mut self, command: &str) -> Result<Answer, Mistake> {
        self.responses.clear();
        self.execute(vec![ScriptEntry::Admin(command.to_owned())])?;
        // Responses to earlier commands that ended early arrive first.
        let mut before = self.unanswered;
        self.unanswered += 1;
        let mut answered = None;
        self.run_for(COMMAND_TIMEOUT, |event| {
            if let Fact::Client(ClientFact::AdminAnswered { code, .. }) = &event.fact {
                answered = (before == 0).then_some(*code);
                before = before.saturating_sub(1);
            }
            answered.is_some()
        });
        let code = answered.unwrap_or(Some(ErrorCode::RequestTimedOut));
        Ok(Answer { code, responses: std::mem::take(&mut self.responses) })
    }

    /// Starts a consumer, which reads while the session runs. Returns its name and id. Errors: as for [`Live::order`].
    pub fn start_reader(&mut self, reader: &ReaderText) -> Result<(String, ProcessId), Mistake> {
        let (id, number) = self.script.next_client('c');
        let keys = reader.as_keys();
        self.execute(vec![ScriptEntry::Client { table: ClientTable::Consumers, id: id.clone(), number, keys }])?;
        let process = client(number);
        self.reader = Some(process);
        self.fetched.clear();
        Ok((id, process))
    }

    /// Starts a consumer that reads until it is stopped, under a name of its own or the next free one. What happens to it is in
    /// [`Live::take_news`]. Errors: as for [`Live::order`]; the name is taken.
    pub fn start_member(&mut self, name: Option<&str>, reader: &ReaderText) -> Result<(String, ProcessId), Mistake> {
        let (next, number) = self.script.next_client('c');
        let id = name.map_or(next, str::to_owned);
        if self.script.has_client(&id) {
            let free = self.script.next_client('c').0;
            return Err(limits::mistake(format!("there is or was a client `{id}`"), Some(format!("`{free}` is free"))));
        }
        self.execute(vec![ScriptEntry::Client { table: ClientTable::Consumers, id: id.clone(), number, keys: reader.as_keys() }])?;
        let process = client(number);
        self.members.add(process);
        Ok((id, process))
    }

    /// What the consumers that stay have read and been told, and what changed in the cluster, since the last call.
    pub fn take_news(&mut self) -> Vec<Event> {
        self.members.take_news()
    }

    /// Closes a consumer and runs until it has left its group, if it has one. Errors: as for [`Live::order`].
    pub fn stop_reader(&mut self, id: &str, process: ProcessId, has_group: bool) -> Result<(), Mistake> {
        self.execute(vec![ScriptEntry::Close { id: id.to_owned() }])?;
        // Without a group there is no event to wait for.
        let limit = if has_group { Duration::from_secs(5) } else { Duration::from_millis(1) };
        self.run_for(limit, |event| event.process == process && matches!(&event.fact, Fact::Client(ClientFact::GroupLeft { .. })));
        Ok(())
    }

    /// Lets a fault strike now. `action` has the keys of a `[[faults]]` table on one line each, without times. With `ends_by`, the
    /// key that would have the duration, it lasts until [`Live::end_fault`]. Errors: as for [`Live::order`].
    pub fn fault(&mut self, action: &str, ends_by: Option<&'static str>) -> Result<Struck, Mistake> {
        if has_table_header(action) {
            let message = "a fault has keys alone, and no further table such as [[faults]]".to_owned();
            return Err(limits::mistake(message, Some("let each fault strike by itself".to_owned())));
        }
        let action = self.with_application_names(action);
        let number = self.script.fault_count();
        let Some(matched) = self.execute(vec![ScriptEntry::Fault { action, ends_by }])? else {
            return Ok(Struck { number, was_missed: true, matched: Vec::new() });
        };
        let mut was_missed = false;
        self.run_for(Duration::ZERO, |event| {
            was_missed |= matches!(event.fact, Fact::Fault(FaultFact::FaultMissed { .. }));
            false
        });
        Ok(Struck { number, was_missed, matched })
    }

    /// What each fault of the session has done so far, by its number.
    #[must_use]
    pub fn fault_effects(&self) -> Vec<FaultEffect> {
        self.world.fault_effects()
    }

    /// Ends a fault now.
    ///
    /// # Panics
    /// If no fault of this session has this number.
    pub fn end_fault(&mut self, number: usize) {
        assert!(number < self.script.fault_count(), "fault {number} has struck");
        let at = self.next_command_time();
        self.script.end_fault(number, at);
        self.world.end_fault(number, at);
        self.last_command_at = at;
        self.run_until(at, |_| false);
    }

    /// Runs until `is_done` returns true, or for `limit`. Returns whether it has, and looks every 10 ms.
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

    /// Runs until these processes have ended, or for `limit`. Returns whether they have; one that is started again counts, too.
    pub fn wait_for_end(&mut self, processes: &[ProcessId], limit: Duration) -> bool {
        let up = self.world.processes().filter(|(process, is_up)| *is_up && processes.contains(process));
        let mut left: Vec<ProcessId> = up.map(|(process, _)| process).collect();
        left.is_empty()
            || self.run_for(limit, |event| {
                if matches!(&event.fact, Fact::World(fact) if fact.is_end_of_process()) {
                    left.retain(|process| *process != event.process);
                }
                left.is_empty()
            })
    }

    /// What the text of the cluster sets for all servers, for a key without effect in a simulated run. `None` if it does not.
    #[must_use]
    pub fn cluster_setting(&self, key: &str) -> Option<String> {
        let tables: toml::Table = self.script.cluster().tables.parse().ok()?;
        let value = tables.get("cluster")?.get("config")?.get(key)?;
        Some(value.as_str().map_or_else(|| value.to_string(), str::to_owned))
    }

    /// Whether clients outside take part.
    #[must_use]
    pub fn is_served(&self) -> bool {
        self.gate.is_some()
    }

    /// Lets simulated time pass.
    pub fn wait(&mut self, time: Duration) {
        self.run_for(time, |_| false);
    }

    /// Runs to the end of the turn with the first event for which `is_done` returns true, or for `limit`. Returns whether there was
    /// such an event.
    pub fn run_for(&mut self, limit: Duration, is_done: impl FnMut(&Event) -> bool) -> bool {
        let until = self.next_command_time().plus(limit);
        self.run_until(until, is_done)
    }

    fn run_until(&mut self, until: Instant, mut is_done: impl FnMut(&Event) -> bool) -> bool {
        let until = until.min(limits::last_command_time());
        if self.gate.is_some() {
            return self.run_by_gate(until, &mut is_done, false);
        }
        let mut is_found = false;
        loop {
            // A command must have taken effect before it ends, or the next one would take effect at the same time.
            let is_over = is_found || self.is_stopped();
            if is_over && self.now() >= self.last_command_at {
                break;
            }
            let is_last = !self.take_turn(if is_over { self.last_command_at } else { until });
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

    /// Runs the next turn that begins at `until` or before. False if there is none.
    fn take_turn(&mut self, until: Instant) -> bool {
        let Some(mut turn) = self.world.begin_by(until) else { return false };
        // Responses are taken from the turns, since events do not have their whole content.
        if turn.process() == self.admin {
            self.responses.extend(turn.response().cloned());
        } else if Some(turn.process()) == self.reader {
            turn.response().into_iter().for_each(|response| keep_records(response, &mut self.fetched));
        } else if let Some(fetched) = self.members.records_of(turn.process()) {
            turn.response().into_iter().for_each(|response| keep_records(response, fetched));
        }
        self.world.step(&mut turn);
        self.world.end(turn);
        true
    }

    /// Takes the new events of the world. Returns whether `is_done` returned true for one of them.
    fn observe_events(&mut self, is_done: &mut dyn FnMut(&Event) -> bool) -> bool {
        let mut events = std::mem::take(&mut self.events);
        self.world.take_events(&mut events);
        let mut is_found = false;
        for (event, source) in events.drain(..) {
            self.observed.observe(&event);
            self.members.observe(&event);
            self.names.observe(&event);
            if let Some(writer) = &mut self.writer {
                writer.observe(&event);
            }
            if let Some(gate) = &mut self.gate {
                gate.observe(&event, source);
            } else if let Some(early) = &mut self.early {
                early.push((event.clone(), source));
            }
            match &event.fact {
                Fact::Client(ClientFact::SendInvoked { record, .. }) => {
                    self.records.insert(record.digest, Arc::clone(record));
                }
                Fact::Client(ClientFact::AdminAnswered { .. }) => self.unanswered = self.unanswered.saturating_sub(1),
                _ => {}
            }
            is_found |= is_done(&event);
        }
        self.events = events;
        if let Some(writer) = &mut self.writer {
            writer.take(&mut self.world);
        }
        is_found
    }

    /// The next whole millisecond after all events so far.
    fn next_command_time(&self) -> Instant {
        Instant((self.now().0 / 1_000 + 1) * 1_000)
    }

    /// Adds entries to the script, reads them as a scenario, and lets the world do what they say. Returns the processes that each
    /// target of a fault matches, or `None` if they match no process. Such a fault is not added, since `run` refuses a scenario with
    /// one.
    fn execute(&mut self, entries: Vec<ScriptEntry>) -> Result<Option<Vec<Vec<ProcessId>>>, Mistake> {
        // The start of a consumer, for one, does not run the world. Two commands must not have the same time.
        if self.now() < self.last_command_at {
            self.run_until(self.last_command_at, |_| false);
        }
        let at = self.time_for(&entries);
        limits::check(&self.script, at, &entries)?;
        let size = self.script.size();
        entries.into_iter().for_each(|entry| self.script.add(at, entry));
        self.note_topics();
        let read = Scenario::read(&self.script.since(at, DURATION_MAX), "session");
        // A refused entry must leave the text, or every later command would be refused with it.
        let scenario = read.inspect_err(|_| self.script.remove_from(at, size))?;
        if !scenario.faults.is_empty() {
            // Roles are resolved when the fault strikes, so the world must have reached that time.
            self.run_until(Instant(at.0 - 1), |_| false);
            if scenario.faults.iter().any(|fault| self.world.targets().has_no_target(&fault.action)) {
                self.script.remove_from(at, size);
                return Ok(None);
            }
            // The reader of scenarios refuses this for names. What a role stands for is known only now.
            if let Some(process) = scenario.faults.iter().find_map(|fault| self.world.targets().on_both_sides(&fault.action)) {
                self.script.remove_from(at, size);
                let message = format!("`{}` is on both sides of the fault", self.name_of(process));
                return Err(limits::mistake(message, None));
            }
        }
        let matched = scenario.faults.iter().flat_map(|fault| self.world.targets().matched_by(&fault.action)).collect();
        for fault in &scenario.faults {
            let When::At(at) = fault.when else { continue };
            self.faults_end = self.faults_end.max(at.plus(fault.lasts.unwrap_or(Duration::ZERO)));
        }
        self.world.grow(&scenario, at);
        self.last_command_at = at;
        Ok(Some(matched))
    }
}

fn keep_records(response: &Response, fetched: &mut BTreeMap<(TopicPartition, Offset), Record>) {
    let Response::Fetch(response) = response else { return };
    for answer in &response.partitions {
        let batches = answer.batches.iter().filter_map(|bytes| RecordBatch::decode(bytes.clone()).ok());
        fetched.extend(batches.flat_map(|batch| batch.records).map(|record| ((answer.partition, record.offset), record)));
    }
}

fn client(number: usize) -> ProcessId {
    ProcessId::Client(u16::try_from(number).expect("the reader refuses more clients"))
}
