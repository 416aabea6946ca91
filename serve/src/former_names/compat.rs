//! Keeps programs working that were written when [`Watched::new`](application::MonitoredHost::new)
//! returned the applications instead of a [`Observations`].
//!
//! Most such programs compile unchanged, because a [`Observations`] dereferences to its
//! applications and the values of [`Findings::lost`](application::Findings::lost) can be printed,
//! compared and summed like numbers. Rust cannot give one name two types or two signatures, so a
//! program must import from this module instead of [`application`] if it does any of the following:
//!
//! * It names the type `Rc<RefCell<Applications>>` for the result of `Watched::new`.
//! * It needs the values of `Findings::lost` to be `u64`, or it lists all fields of `Findings`.
//! * It calls `Compared::is_one_each` or `Compared::differences` without an argument.

#![allow(deprecated, reason = "this module implements the deprecated types")]

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Deref;
use std::panic::Location;
use std::path::Path;
use std::rc::Rc;

use tribunal_core::event::{Event, FaultIndex, Names, RunFacts};
use tribunal_core::ids::ProcessId;
use tribunal_core::live::external_clients::{ExchangeStatus, Gateway};
use tribunal_core::sim::world::World;
use tribunal_core::time::{Duration, Instant};
use tribunal_core::trace::{Trace, TraceError};

use crate::application::{self, Observations};
use crate::host::Host;

impl Deref for Observations {
    type Target = application::Applications;

    fn deref(&self) -> &Self::Target {
        &self.applications
    }
}

/// The former type of [`application::MonitoredHost`].
#[deprecated(note = "use `application::Watched`")]
#[doc(hidden)]
pub struct Watched(application::MonitoredHost);

impl Watched {
    /// Wraps a [`Host`], and returns the wrapper together with a shared handle to its applications.
    #[must_use]
    pub fn new(host: Host) -> (Self, Rc<RefCell<Applications>>) {
        let (watched, seen) = application::MonitoredHost::new(host);
        (Self(watched), Rc::new(RefCell::new(Applications(seen))))
    }
}

impl Gateway for Watched {
    fn exchange(&mut self, world: &mut World, until: Instant) -> ExchangeStatus {
        self.0.exchange(world, until)
    }

    fn admit(&mut self, name: &str, process: ProcessId) {
        self.0.admit(name, process);
    }

    fn observe(&mut self, event: &Event, source: &'static Location<'static>) {
        self.0.observe(event, source);
    }

    fn save(&mut self, file: &Path, run: RunFacts) -> Result<bool, TraceError> {
        self.0.save(file, run)
    }

    fn trace(&mut self, run: RunFacts) -> Option<Trace> {
        self.0.trace(run)
    }
}

/// The former type of [`application::Applications`].
#[deprecated(note = "use `application::Seen`")]
#[doc(hidden)]
#[derive(Debug, Default)]
pub struct Applications(Rc<RefCell<Observations>>);

impl Applications {
    /// Returns the results so far.
    #[must_use]
    pub fn findings(&self, names: &Names) -> Findings {
        let found = self.0.borrow().findings(names);
        Findings {
            clients: found.clients,
            stored: found.stored,
            written: found.written,
            groups: found.groups,
            lost: found
                .lost
                .into_iter()
                .map(|(partition, lost)| (partition, lost.records))
                .collect(),
            doubled: found.doubled,
            disorder: found.disorder,
            scattered: found.scattered,
            unread: found.unread,
            slowest: found.slowest,
            open: found.open,
            errors: found.errors,
            longest_wait: found.longest_wait,
            struck: found.struck,
            is_cut_short: found.is_cut_short,
        }
    }

    /// Returns the number of application records that are visible to consumers of a topic.
    #[must_use]
    pub fn count(&self, names: &Names, topic: &str) -> u64 {
        self.0.borrow().count(names, topic)
    }

    /// Compares the records in topic `from` with the records in topic `to`.
    #[must_use]
    pub fn compare(&self, names: &Names, from: &str, to: &str) -> Compared {
        let application::TopicComparison { read, missing, repeated, unknown } =
            self.0.borrow().compare(names, from, to);
        Compared { read, missing, repeated, unknown }
    }
}

/// The former type of [`application::Findings`], which documents the fields.
#[deprecated(note = "use `application::Findings`")]
#[doc(hidden)]
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Findings {
    pub clients: usize,
    pub stored: u64,
    pub written: u64,
    pub groups: usize,
    /// The number of acknowledged records that are no longer on any broker, by partition.
    pub lost: BTreeMap<String, u64>,
    pub doubled: BTreeMap<String, u64>,
    pub disorder: BTreeMap<String, u64>,
    pub scattered: BTreeMap<String, u64>,
    pub unread: BTreeMap<(String, String), u64>,
    pub slowest: BTreeMap<String, Duration>,
    pub open: Vec<String>,
    pub errors: BTreeMap<(&'static str, &'static str), u64>,
    pub longest_wait: Duration,
    pub struck: BTreeSet<FaultIndex>,
    pub is_cut_short: bool,
}

/// The former type of [`application::Compared`], which documents the fields.
#[deprecated(note = "use `application::Compared`")]
#[doc(hidden)]
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Compared {
    pub read: u64,
    pub missing: Vec<String>,
    pub repeated: Vec<String>,
    pub unknown: Vec<String>,
}

impl Compared {
    /// Returns whether each input record has exactly one output record.
    #[must_use]
    pub fn is_one_each(&self) -> bool {
        self.current().is_one_to_one(false)
    }

    /// Describes each kind of difference and lists the first few affected records.
    #[must_use]
    pub fn differences(&self) -> Vec<String> {
        self.current().differences(false)
    }

    fn current(&self) -> application::TopicComparison {
        let Self { read, missing, repeated, unknown } = self.clone();
        application::TopicComparison { read, missing, repeated, unknown }
    }
}
