//! A served cluster whose applications are watched, for `tribunal test`.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::panic::Location;
use std::path::Path;
use std::rc::Rc;

pub use tribunal::check::account::applications::{Applications, Compared, Contents, Findings, TopicRecords};
use tribunal::event::{Event, Fact, NetworkFact, RunFacts};
use tribunal::ids::ProcessId;
use tribunal::live::outside::{Gate, Pace};
use tribunal::sim::world::World;
use tribunal::time::Instant;
use tribunal::trace::TraceError;

use crate::host::Host;
use crate::security::refusals::Refusals;

/// What is seen of the applications of a cluster.
#[derive(Debug, Default)]
pub struct Seen {
    pub applications: Applications,
    pub refusals: Refusals,
    /// The trace had no room for the later part of the run.
    pub is_cut_short: bool,
    /// The `client.id`s of the programs with an open connection, since the command has ended.
    pub connected: Option<BTreeSet<String>>,
}

impl Seen {
    /// From now on faults test nothing, and the clients that are still connected are looked for.
    pub fn end_of_command(&mut self) {
        self.applications.end();
        self.connected = Some(BTreeSet::new());
    }
}

/// A host whose cluster is watched.
pub struct Watched {
    host: Host,
    seen: Rc<RefCell<Seen>>,
    /// The applications that have a process and have not connected: a scenario may name one that never comes.
    expected: BTreeMap<ProcessId, String>,
}

impl Watched {
    /// Returns the host with what is seen.
    #[must_use]
    pub fn new(host: Host) -> (Self, Rc<RefCell<Seen>>) {
        let seen = Rc::<RefCell<Seen>>::default();
        (Self { host, seen: Rc::clone(&seen), expected: BTreeMap::new() }, seen)
    }
}

impl Gate for Watched {
    fn exchange(&mut self, world: &mut World, until: Instant) -> Pace {
        let pace = self.host.exchange(world, until);
        if let Some(connected) = &mut self.seen.borrow_mut().connected {
            *connected = self.host.connected();
        }
        pace
    }

    fn admit(&mut self, name: &str, process: ProcessId) {
        self.expected.insert(process, name.to_owned());
        self.host.admit(name, process);
    }

    fn observe(&mut self, event: &Event, source: &'static Location<'static>) {
        self.host.observe(event, source);
        let mut seen = self.seen.borrow_mut();
        if matches!(event.fact, Fact::Network(NetworkFact::ConnectionOpened { .. }))
            && let Some(name) = self.expected.remove(&event.process)
        {
            seen.applications.admit(&name, event.process);
        }
        seen.applications.observe(event, self.host.last_sender());
        seen.refusals.observe(event);
        seen.is_cut_short |= !self.host.is_recording();
    }

    fn save(&mut self, file: &Path, run: RunFacts) -> Result<bool, TraceError> {
        self.host.save(file, run)
    }
}
