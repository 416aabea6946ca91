//! Records why work waits, by asking the state machines, the network and the disks.
//!
//! Each component reports only what it knows about itself. A [`Chain`] follows those reports from a
//! client (`clients`) through its coordinators (`groups`, `transactions`) and the leaders and the
//! controller (`servers`) to a fault (`chain`). The recorder takes a sample at short intervals, as
//! a profiler of PostgreSQL's wait events does, and stores the chains that have changed.
//!
//! Invariant: a sample changes nothing, so a run is the same with and without a recorder.
//!
//! Tests: `tests/runs/diagnosis/recorded_waits.rs`.

mod chain;
mod clients;
mod groups;
mod origins;
mod servers;
mod transactions;

use std::sync::Arc;

use super::{Turn, World};
use crate::host::{RunOptions, Session};
use crate::recovery::{Monitor, recover_with};
use chain::Chain;
use groups::Reader;
use origins::Origins;
use tribunal_model::event::canonical::Field;
use tribunal_model::event::{Event, Fact, WorldFact};
use tribunal_model::ids::{Step, TopicPartition};
use tribunal_model::internal::{Note, NoteContent, NoteKind, Wait, WaitAnnotation, WaitLog, Work};
use tribunal_model::sorted::SortedMap;
use tribunal_model::time::{Duration, Instant};
use tribunal_scenario::Scenario;

/// The time between two samples of a small cluster.
const INTERVAL: Duration = Duration::from_millis(5);
/// The interval grows by [`INTERVAL`] for each such number of pieces of work.
const WORKS_PER_INTERVAL: u64 = 64;

/// Repeats a run and returns its notes of one kind. `events` can be an excerpt. The notes end where
/// the repetition first differs from them.
#[must_use]
pub fn record_notes(
    scenario: &Scenario,
    seed: u64,
    events: &[Event],
    kind: NoteKind,
    monitor: &mut dyn Monitor,
) -> Vec<Note> {
    let sampled = &*scenario.for_seed(seed);
    let is_end = |event: &&Event| matches!(event.fact, Fact::World(WorldFact::RunEnded { .. }));
    let has_recovery_phase = events.iter().filter(is_end).nth(1).is_some();
    let mut session = Session::new(scenario, &RunOptions::from_seed(seed));
    let mut recorder = WaitRecorder::new(sampled, events);
    if kind != NoteKind::Waits {
        recorder.next_sample = Instant(u64::MAX);
    }
    let world = session.world_mut();
    if kind == NoteKind::Timer {
        world.note_timers();
    }
    while !world.is_over() && recorder.is_recording() {
        match recorder.begin_by(world, world.env.setup.end) {
            Some(mut turn) => {
                world.step(&mut turn);
                world.end(turn);
            }
            None => world.finish(),
        }
        recorder.drain(world, &mut |event, _| {
            if has_recovery_phase {
                monitor.observe(event);
            }
        });
    }
    let mut notes = world.take_notes();
    if has_recovery_phase && recorder.is_recording() {
        notes
            .extend(recover_with(session, sampled, seed, monitor, None, Some(&mut recorder)).notes);
    }
    let end = recorder.end;
    notes.push(Note::for_run(Step(0), end, NoteContent::Waits(Arc::new(recorder.finish()))));
    notes.retain(|note| note.content.kind() == kind && note.at <= end);
    notes
}

pub(crate) struct WaitRecorder<'a> {
    readers: Vec<Reader<'a>>,
    origins: Origins,
    tracks: Tracks,
    /// The events of the original run that have not occurred again yet.
    expected: &'a [Event],
    /// The time of the last event that has occurred again.
    end: Instant,
    next_sample: Instant,
}

impl<'a> WaitRecorder<'a> {
    fn new(scenario: &'a Scenario, events: &'a [Event]) -> Self {
        Self {
            readers: Reader::all(scenario),
            origins: Origins::new(scenario),
            tracks: Tracks::default(),
            // The first event has the text of the scenario, which a caller may have edited.
            expected: events.get(1..).unwrap_or_default(),
            end: Instant::ZERO,
            next_sample: Instant::ZERO.plus(INTERVAL),
        }
    }

    fn is_recording(&self) -> bool {
        !self.expected.is_empty()
    }

    /// Like [`World::begin_by`], but takes the samples that are due before the turn.
    pub fn begin_by(&mut self, world: &mut World, end: Instant) -> Option<Turn> {
        while self.next_sample < end
            && self.is_recording()
            && world.skip.is_none()
            && !world.is_over
        {
            if let Some(turn) = world.begin_by(self.next_sample) {
                return Some(turn);
            }
            world.env.events.pending().for_each(|event| self.origins.observe(event));
            let interval = INTERVAL.0 * (1 + self.sample(world) / WORKS_PER_INTERVAL);
            // Nothing changes before the next entry of the queue.
            let change = world.env.queue.next_time().unwrap_or(end).min(end).max(world.now());
            self.next_sample = Instant((change.0 + 1).next_multiple_of(interval));
        }
        world.begin_by(end)
    }

    /// Like [`World::drain`], but also compares the events with those of the original run.
    pub fn drain(&mut self, world: &mut World, observe: crate::host::Observer<'_>) {
        world.drain(&mut |event, source| {
            observe(event, source);
            self.origins.observe(event);
            let Some((original, rest)) = self.expected.split_first() else { return };
            if original.step != event.step {
                return;
            }
            // The first event contains the scenario's text, which a migration can change.
            if event.step.0 == 0 || (original.at == event.at && original.fact == event.fact) {
                self.expected = rest;
                self.end = event.at;
            } else {
                self.expected = &[];
            }
        });
    }

    /// Asks for the reasons of all work, and returns the number of pieces of work.
    fn sample(&mut self, world: &World) -> u64 {
        let Self { readers, origins, tracks, .. } = self;
        readers.iter_mut().for_each(|reader| reader.refresh(world, origins.topics_version));
        let clients = clients::Clients::new(world);
        let mut chain = Chain::new(world, origins, &clients);
        let mut count = 0;
        let mut ask = |work: Work, follow: &dyn Fn(&mut Chain<'_>) -> bool| {
            count += 1;
            chain.clear();
            follow(&mut chain);
            tracks.update(work, &chain.waits, chain.deadline, world.now());
        };
        ask(Work::Quorum, &|chain| chain.quorum());
        let mut lagging = SortedMap::new();
        for (partition, facts) in world.env.roles.partitions() {
            let is_listed = origins.has_user_topic(partition);
            if is_listed {
                ask(Work::Leader(partition), &|chain| chain.leadership(partition));
            }
            for broker in facts.replicas.iter().filter(|it| !facts.isr.contains(**it)) {
                let first: &mut (bool, TopicPartition) =
                    lagging.entry(*broker).or_insert((true, partition));
                *first = (*first).min((!is_listed, partition));
            }
        }
        for (broker, (_, partition)) in lagging {
            ask(Work::InSync(broker), &|chain| chain.out_of_sync(partition, broker));
        }
        for &(partition, producer) in origins.open_transactions.keys() {
            ask(Work::Transaction(partition, producer), &|it| {
                it.open_transaction(partition, producer)
            });
        }
        for (client, producer) in clients.producers() {
            for &(partition, request) in &producer.writes {
                ask(Work::Write(client, partition), &|chain| {
                    chain.write(client, partition, request)
                });
            }
            ask(Work::Send(client), &|chain| chain.send(client));
            ask(Work::Call(client), &|chain| chain.call(client));
        }
        for reader in &*readers {
            for &partition in &reader.partitions {
                ask(Work::Read(reader.name.clone(), partition), &|it| it.read(reader, partition));
            }
            ask(Work::Rebalance(reader.name.clone()), &|chain| chain.rebalance(reader));
            for member in reader.members.iter().map(|setup| setup.process) {
                ask(Work::Poll(member), &|chain| chain.application(member));
                ask(Work::Heartbeat(member), &|chain| chain.heartbeat(member));
                ask(Work::Commit(member), &|chain| chain.offset_commit(member));
            }
        }
        tracks.end_sample(world.now());
        count
    }

    fn finish(self) -> WaitLog {
        let Tracks { chains, works, .. } = self.tracks;
        let recorded = |(work, mut track): (Work, Track)| {
            track.annotations.retain(|it| it.at < self.end);
            (work, track.annotations)
        };
        WaitLog { chains, works: works.into_iter().map(recorded).collect(), end: self.end }
    }
}

/// The annotations so far.
struct Tracks {
    /// The distinct chains, starting with the empty one.
    chains: Vec<Vec<Wait>>,
    /// The index of each chain by its encoding.
    indexes: SortedMap<Vec<u8>, u32>,
    works: SortedMap<Work, Track>,
}

#[derive(Default)]
struct Track {
    annotations: Vec<WaitAnnotation>,
    sampled_at: Instant,
    /// The time at which the request in the last sample times out.
    deadline: Option<Instant>,
}

impl Default for Tracks {
    fn default() -> Self {
        Self { chains: vec![Vec::new()], indexes: SortedMap::new(), works: SortedMap::new() }
    }
}

impl Tracks {
    fn update(&mut self, work: Work, waits: &Vec<Wait>, deadline: Option<Instant>, now: Instant) {
        if waits.is_empty() {
            return;
        }
        let track = self.works.entry(work).or_default();
        let last = track.annotations.last().map_or(0, |it| it.chain);
        let chain = if self.chains.get(last as usize) == Some(waits) {
            last
        } else {
            let mut bytes = Vec::new();
            waits.put(&mut bytes);
            *self.indexes.entry(bytes).or_insert_with(|| {
                self.chains.push(waits.clone());
                u32::try_from(self.chains.len() - 1).unwrap_or(0)
            })
        };
        track.set(chain, deadline, now);
    }

    /// Ends the waits that the sample has not found.
    fn end_sample(&mut self, now: Instant) {
        for track in self.works.values_mut().filter(|track| track.sampled_at < now) {
            track.set(0, None, now);
        }
    }
}

impl Track {
    fn set(&mut self, chain: u32, deadline: Option<Instant>, now: Instant) {
        let has_timed_out = self.deadline != deadline && self.deadline.is_some_and(|at| at <= now);
        self.deadline = deadline;
        self.sampled_at = now;
        if let Some(last) = self.annotations.last_mut() {
            last.has_timed_out = has_timed_out;
            if last.chain == chain && !has_timed_out {
                return;
            }
        }
        self.annotations.push(WaitAnnotation { at: now, chain, has_timed_out: false });
    }
}
