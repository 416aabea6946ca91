//! A session with clients outside the process: it follows another clock than its own, and applications take part in it.
//!
//! Each application is a client of the session, in its text as a consumer that does nothing by itself. So it has a name, which faults
//! and the trace can use, and a saved session keeps the numbers of all clients.
//!
//! Invariant: no time passes in the world that has not passed on the gate's clock, except for the few milliseconds that
//! [`Pace::until`] allows.

use std::panic::Location;
use std::path::Path;

use super::Live;
use super::script::{ClientTable, ScriptEntry};
use crate::broker::Broker;
use crate::event::{Event, RunFacts};
use crate::ids::{ProcessId, Step};
use crate::scenario::{AnswerSpec, DURATION_MAX, Mistake, Scenario};
use crate::sim::world::World;
use crate::time::{Duration, Instant};
use crate::trace::TraceError;

/// The I/O layer of a session with real clients: it passes their requests into the world, takes the responses out, and paces
/// simulated time by its own clock. `tribunal serve` implements it with sockets.
pub trait Gate {
    /// Lets in what came from outside, and takes out what has arrived for it. Waits until the clock has reached the next entry of the
    /// world or `until`, unless something comes in before. The world must not get beyond `until`.
    fn exchange(&mut self, world: &mut World, until: Instant) -> Pace;
    /// An application has its process in the session.
    fn admit(&mut self, name: &str, process: ProcessId);
    /// Called for every event, in order.
    fn observe(&mut self, event: &Event, source: &'static Location<'static>);
    /// Writes the trace of the session so far. Returns whether it is whole. Errors: the file cannot be written.
    fn save(&mut self, file: &Path, run: RunFacts) -> Result<bool, TraceError>;
}

/// How the session goes on after an exchange.
#[derive(Clone, Debug, Default)]
pub struct Pace {
    /// The world may run up to this time.
    pub until: Instant,
    /// Client applications that have connected and have no process in the session yet, by the names that they want.
    pub newcomers: Vec<String>,
    /// Something else than the world waits for the caller of [`Live::serve`].
    pub is_called: bool,
}

/// A step is a number of 32 bits. The rest is for the turns until the session has ended.
const STEPS_MAX: Step = Step(u32::MAX - (1 << 20));

/// How many turns the world takes before the gate is asked again: so many that an exchange costs little, and so few that an answer does
/// not wait.
const TURNS_AT_ONCE: u32 = 32;

impl Live {
    /// The world as it is now.
    #[must_use]
    pub fn world(&self) -> &World {
        &self.world
    }

    /// From now on the session runs by the clock of this gate.
    pub fn open(&mut self, mut gate: Box<dyn Gate>) {
        for (event, source) in self.early.take().into_iter().flatten() {
            gate.observe(&event, source);
        }
        self.applications.iter().for_each(|(name, (_, process))| gate.admit(name, *process));
        self.gate = Some(gate);
        if self.writer.is_none() {
            self.world.forget_inputs();
        }
    }

    /// Runs until the gate calls ([`Pace::is_called`]) or the session is over.
    pub fn serve(&mut self) {
        self.run_by_gate(super::limits::last_command_time(), &mut |_| false, true);
    }

    /// Writes the trace of a session with applications, which no scenario can repeat. Returns whether it is whole, and `None` for a
    /// session without them. Errors: the file cannot be written, or the session cannot be a scenario.
    pub fn save_trace(&mut self, file: &Path) -> Option<Result<bool, String>> {
        self.note_topics();
        let run = self.run_facts();
        let gate = self.gate.as_mut()?;
        Some(run.and_then(|run| gate.save(file, run).map_err(|error| error.to_string())))
    }

    /// The first event of the session as it would be now, with the clients and faults that came later.
    fn run_facts(&self) -> Result<RunFacts, String> {
        run_facts(&self.save(), self.seed()).map_err(|mistake| mistake.to_string())
    }

    /// Whether the session cannot run on: an assertion has ended it, or it has reached the longest time or the most events of a run.
    #[must_use]
    pub fn is_over(&self) -> bool {
        let is_full = self.now() >= super::limits::last_command_time() || self.next_step() >= STEPS_MAX;
        self.failed_assertion().is_some() || is_full
    }

    /// As `run_until`. `ends_on_call`: also when the gate calls.
    pub(super) fn run_by_gate(&mut self, until: Instant, is_done: &mut dyn FnMut(&Event) -> bool, ends_on_call: bool) -> bool {
        let mut is_found = false;
        while let Some(mut gate) = self.gate.take() {
            let is_ending = is_found || self.is_stopped();
            let end = if is_ending { self.last_command_at } else { until };
            if self.now() >= end || self.is_over() {
                self.gate = Some(gate);
                break;
            }
            let pace = gate.exchange(&mut self.world, end);
            for name in &pace.newcomers {
                gate.admit(name, self.admit(name));
            }
            self.gate = Some(gate);
            if ends_on_call && pace.is_called {
                break;
            }
            is_found |= self.catch_up(pace.until.min(end), is_done);
            if pace.until >= end && self.world.next_time().is_none_or(|next| next > end) {
                // Nothing is left to do before the end, which has come.
                self.take_turn(end);
            }
        }
        // The last answers to applications may have come since.
        is_found | self.observe_events(is_done)
    }

    /// Runs what is due up to a time, or a part of it.
    fn catch_up(&mut self, end: Instant, is_done: &mut dyn FnMut(&Event) -> bool) -> bool {
        let mut is_found = false;
        let has_late_answers = self.world.has_late_answers();
        for _ in 0..TURNS_AT_ONCE {
            // The gate lets the world run ahead of its clock, but not to the end of a delay that begins now.
            if !has_late_answers && self.world.has_late_answers() {
                break;
            }
            // Only as far as there is something to do: a request that arrives next must not find the world ahead of the clock.
            // And an answer that has arrived leaves at once.
            let Some(next) = self.world.next_time().filter(|next| *next <= end && !self.world.has_arrivals()) else { break };
            let is_idle = !self.take_turn(next);
            is_found |= self.observe_events(is_done);
            if is_idle && self.world.next_time().is_none_or(|next| next > end) {
                break;
            }
        }
        is_found
    }

    /// When a command takes effect.
    ///
    /// The world runs up to the time of a fault before it strikes, and an application that connects meanwhile changes the text. So with a
    /// gate it runs there first, while the fault is not in the text yet.
    pub(super) fn time_for(&mut self, entries: &[ScriptEntry]) -> Instant {
        let has_fault = entries.iter().any(|entry| matches!(entry, ScriptEntry::Fault { .. }));
        while has_fault && self.gate.is_some() && !self.is_over() {
            let at = self.next_command_time();
            self.run_until(Instant(at.0 - 1), |_| false);
            if self.last_command_at < at {
                break;
            }
            self.run_until(self.last_command_at, |_| false);
        }
        self.next_command_time()
    }

    /// Takes the topics that applications have created into the text, since commands can name only what is in it.
    pub(super) fn note_topics(&mut self) {
        if self.gate.is_none() {
            return;
        }
        let brokers = self.world.processes().filter_map(|(server, _)| self.world.node(server)?.broker());
        let Some(newest) = brokers.map(Broker::image).max_by_key(|image| image.end()) else { return };
        let topics = newest.topics().filter(|topic| !self.script.has_topic(&topic.name)).map(|topic| {
            let replicas = newest.partitions_of(topic.id).next().map_or(1, |(_, first)| first.replicas.len());
            (topic.name.clone(), topic.partitions, replicas)
        });
        self.script.set_topics(topics.collect());
    }

    /// The keys of a fault with the names of applications as the text has them. An application that has not connected yet gets its
    /// process now, so that its very first request can be lost.
    pub(super) fn with_application_names(&mut self, action: &str) -> String {
        let Some(mut gate) = self.gate.take() else { return action.to_owned() };
        let mut text = action.to_owned();
        for wanted in targets_of(action) {
            if self.script.cluster().places.iter().any(|place| wanted.split('/').next() == Some(place)) {
                continue;
            }
            let is_known = self.is_named_up(&wanted).is_some();
            if !self.applications.contains_key(&wanted) && !is_known && is_application(&wanted) {
                gate.admit(&wanted, self.admit(&wanted));
            }
            if let Some((name, _)) = self.applications.get(&wanted).filter(|_| !is_known) {
                text = text.replace(&format!("\"{wanted}\""), &format!("\"{name}\""));
                text = with_client_of_answer(&text, &wanted, name);
            }
        }
        self.gate = Some(gate);
        text
    }

    /// Gives an application a process. Without room for another client it shares the process of the admin client.
    fn admit(&mut self, name: &str) -> ProcessId {
        if let Some((_, process)) = self.applications.get(name) {
            return *process;
        }
        // Later than all commands, as each has a time of its own.
        let at = Instant(self.next_command_time().0.max(self.last_command_at.plus(Duration::from_millis(1)).0));
        let (id, number) = self.script.next_named(name);
        let text_name = id.clone();
        let keys = vec!["do = []".to_owned()];
        let entry = [ScriptEntry::Client { table: ClientTable::Consumers, id, number, keys }];
        let size = self.script.size();
        if super::limits::check(&self.script, at, &entry).is_err() {
            return self.admin;
        }
        entry.into_iter().for_each(|entry| self.script.add(at, entry));
        self.note_topics();
        let Ok(scenario) = Scenario::read(&self.script.since(at, DURATION_MAX), "session") else {
            self.script.remove_from(at, size);
            return self.admin;
        };
        self.world.grow(&scenario, at);
        self.last_command_at = at;
        let process = super::client(number);
        self.applications.insert(name.to_owned(), (text_name, process));
        process
    }
}

/// The names of processes in the keys of a fault that can be about clients.
fn targets_of(action: &str) -> Vec<String> {
    fn strings(value: &toml::Value, into: &mut Vec<String>) {
        match value {
            toml::Value::String(text) => into.push(text.clone()),
            toml::Value::Array(items) => items.iter().for_each(|item| strings(item, into)),
            // The ends of a link; what else is there are times and messages.
            toml::Value::Table(table) => {
                ["from", "to"].iter().filter_map(|key| table.get(*key)).for_each(|value| strings(value, into));
            }
            _ => {}
        }
    }
    let mut found = Vec::new();
    if let Ok(table) = action.parse::<toml::Table>() {
        ["crash", "pause", "cut", "loss", "delay"]
            .iter()
            .filter_map(|key| table.get(*key))
            .for_each(|value| strings(value, &mut found));
        let answer = table.get("answer").and_then(toml::Value::as_str);
        found.extend(answer.and_then(AnswerSpec::client_in).map(str::to_owned));
    }
    found
}

/// The keys of a fault with another name for the client of its `answer`.
pub(super) fn with_client_of_answer(action: &str, client: &str, name: &str) -> String {
    let (old, new) = (format!("client={client}"), format!("client={name}"));
    let mut parts = action.split(&old);
    let mut renamed = parts.next().unwrap_or_default().to_owned();
    for rest in parts {
        // The name may be the beginning of a longer one.
        renamed += if rest.starts_with([',', '"', '\'']) { &new } else { &old };
        renamed += rest;
    }
    renamed
}

/// Whether this can be a `client.id`, and neither a server nor a role.
fn is_application(name: &str) -> bool {
    let is_server = name.strip_prefix(['b', 'k']).is_some_and(|rest| rest.bytes().all(|digit| digit.is_ascii_digit()));
    !name.is_empty() && !is_server && !crate::scenario::is_reserved(name) && !name.contains(['(', '"', '\\', '*'])
}

/// The first event of a session with this text. Errors: a mistake in it.
pub(super) fn run_facts(text: &str, seed: u64) -> Result<RunFacts, Mistake> {
    let scenario = Scenario::read(text, "session")?;
    Ok(World::new(&scenario, seed, &[], true).run_facts(&scenario, seed))
}
