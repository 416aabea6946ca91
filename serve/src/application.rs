//! Monitors the applications that connect to the simulated cluster during `tribunal test` or in a
//! [`Served`](crate::Served) cluster.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::panic::Location;
use std::rc::Rc;

pub use tribunal_core::check::client_summary::applications::{
    Applications, Contents, Findings, TopicComparison, TopicRecords,
};
use tribunal_core::event::{
    ClientFact, Event, Fact, NetworkFact, RunFacts, ShareFact, TransactionFact, TransactionState,
    TransactionalId,
};
use tribunal_core::ids::ProcessId;
use tribunal_core::live::Live;
use tribunal_core::live::external_clients::{ExchangeStatus, Gateway, TEST_INPUT};
use tribunal_core::scenario::Scenario;
use tribunal_core::sim::world::World;
use tribunal_core::time::Instant;
use tribunal_core::trace::{Source, Trace, TraceError};
use tribunal_core::trial::diagnosis::Diagnosis;
use tribunal_core::trial::verdict::{ApplicationEvidence, Requirements, Verdict};

use crate::control::{ClusterMonitor, Groups};
use crate::host::Host;
use crate::security::rejections::Rejections;
use tribunal_core::trace::file::TraceFile;
use tribunal_core::trace::privacy::{Values, hide_value};

/// The observed behavior of a cluster's applications.
#[derive(Debug, Default)]
pub struct Observations {
    pub applications: Applications,
    #[doc(hidden)]
    pub refusals: Rejections,
    /// Whether the trace reached its size limit before the run ended.
    pub is_cut_short: bool,
    /// The `client.id` of each application that is still connected, or `None` until the command
    /// under test has exited.
    pub connected: Option<BTreeSet<String>>,
}

impl Observations {
    /// Notes that the command under test has exited. From this point on, injected faults cannot
    /// affect the application. The clients that are still connected are tracked.
    pub fn end_of_command(&mut self) {
        self.applications.end();
        self.connected = Some(BTreeSet::new());
    }

    /// Returns the verdict on what the applications have done so far.
    ///
    /// `scenario` defines the cluster, and `injected` holds the text of each fault that was added
    /// to the session later. `address` is the name under which applications receive the brokers'
    /// addresses.
    #[must_use]
    pub fn verdict(
        &self,
        live: &Live,
        (scenario, injected): (Option<&Scenario>, &[String]),
        address: &str,
        requirements: &Requirements,
    ) -> Verdict {
        // The session's own scenario resolves the names of applications in faults, but messages
        // quote the faults as they were written.
        let (mut faults, scenario_faults) =
            (live.fault_specs(), scenario.into_iter().flat_map(|scenario| &scenario.faults));
        let described = scenario_faults.map(|fault| fault.description.to_string());
        let texts = Vec::from_iter(described.chain(injected.iter().cloned()));
        // Any further faults are copies of the other cluster's faults on the link between two
        // clusters.
        faults.truncate(texts.len());
        let evidence = ApplicationEvidence {
            applications: &self.applications,
            names: live.names(),
            scenario,
            faults: &faults,
            fault_names: &texts,
            effects: &live.fault_effects(),
            untried: &self.refusals.unexercised_faults(scenario),
            is_cut_short: self.is_cut_short,
            address,
        };
        Verdict::from_applications(&evidence, requirements)
    }
}

/// Diagnoses a test's session so far. If that is impossible, adds a warning to the verdict and
/// returns no incidents.
pub(crate) fn diagnose(live: &mut Live, verdict: &mut Verdict, values: Values) -> Diagnosis {
    match live.recording() {
        Ok((scenario, mut trace)) => {
            if values == Values::Hidden {
                trace.events.iter_mut().for_each(hide_value);
            }
            Diagnosis::from_test(&scenario, &trace, verdict)
        }
        Err(reason) => {
            verdict.warnings.push(format!("there is no diagnosis, because {reason}"));
            Diagnosis::default()
        }
    }
}

/// A [`Host`] wrapper that monitors the applications connected to the cluster.
pub struct MonitoredHost {
    host: Host,
    observations: Rc<RefCell<Observations>>,
    groups: Rc<RefCell<Groups>>,
    completing: Rc<RefCell<BTreeSet<TransactionalId>>>,
    /// The applications that have a simulated process but have not connected yet. An application
    /// that is declared in the scenario might never connect.
    expected: BTreeMap<ProcessId, String>,
    last_progress: Rc<Cell<Instant>>,
}

impl MonitoredHost {
    /// Wraps a [`Host`], and returns the wrapper together with a shared handle to the observed
    /// application behavior.
    #[must_use]
    pub fn new(host: Host) -> (Self, Rc<RefCell<Observations>>) {
        let observations = Rc::<RefCell<Observations>>::default();
        (
            Self {
                host,
                observations: Rc::clone(&observations),
                groups: Rc::default(),
                completing: Rc::default(),
                expected: BTreeMap::new(),
                last_progress: Rc::default(),
            },
            observations,
        )
    }

    /// Returns the handles that a [`ClusterControl`](crate::control::ClusterControl) needs.
    #[must_use]
    pub fn monitor(&self) -> ClusterMonitor {
        let (observations, groups) = (Rc::clone(&self.observations), Rc::clone(&self.groups));
        ClusterMonitor {
            observations,
            groups,
            completing: Rc::clone(&self.completing),
            shared: self.host.shared_state(),
            last_progress: Rc::clone(&self.last_progress),
            endpoints: self.host.endpoints().clone(),
        }
    }
}

impl Gateway for MonitoredHost {
    fn exchange(&mut self, world: &mut World, until: Instant) -> ExchangeStatus {
        let result = self.host.exchange(world, until);
        for (process, id) in self.host.take_client_ids() {
            self.observations.borrow_mut().applications.add_client_id(process, &id);
        }
        if let Some(connected) = &mut self.observations.borrow_mut().connected {
            *connected = self.host.connected();
        }
        result
    }

    fn admit(&mut self, name: &str, process: ProcessId) {
        if name == TEST_INPUT {
            self.observations.borrow_mut().applications.register_input(process);
        } else {
            self.expected.insert(process, name.to_owned());
        }
        self.host.admit(name, process);
    }

    fn observe(&mut self, event: &Event, source: &'static Location<'static>) {
        self.host.observe(event, source);
        let mut observations = self.observations.borrow_mut();
        if matches!(event.fact, Fact::Network(NetworkFact::ConnectionOpened { .. }))
            && let Some(name) = self.expected.remove(&event.process)
        {
            observations.applications.register_client(&name, event.process);
        }
        observations.applications.observe(event, self.host.last_sender());
        observations.refusals.observe(event);
        match &event.fact {
            Fact::Client(
                ClientFact::SendAcknowledged { .. } | ClientFact::RecordsFetched { .. },
            )
            | Fact::Share(ShareFact::RecordsAcquired { .. }) => self.last_progress.set(event.at),
            Fact::Group(fact) => {
                let mut groups = self.groups.borrow_mut();
                if groups.is_new_offset(fact) {
                    self.last_progress.set(event.at);
                }
                groups.observe(event.process, fact, &observations.applications);
            }
            Fact::Transaction(TransactionFact::TransactionChanged { id, now }) => {
                let mut completing = self.completing.borrow_mut();
                completing.remove(id);
                completing.extend(
                    matches!(
                        now.state,
                        TransactionState::PrepareCommit | TransactionState::PrepareAbort
                    )
                    .then(|| id.clone()),
                );
            }
            _ => {}
        }
        if matches!(
            event.fact,
            Fact::Network(
                NetworkFact::ClientAuthenticated { .. } | NetworkFact::TokenRefused { .. }
            )
        ) {
            observations.refusals.token_file_users.clone_from(&self.host.token_file_users());
        }
        observations.is_cut_short |= !self.host.is_recording();
    }

    fn save(&mut self, file: TraceFile<'_>, run: RunFacts) -> Result<bool, TraceError> {
        self.host.save(file, run)
    }

    fn set_attachments(&mut self, attachments: Vec<Source>) {
        self.host.set_attachments(attachments);
    }

    fn set_verdict(&mut self, verdict: Option<Source>) {
        self.host.set_verdict(verdict);
    }

    fn trace(&mut self, run: RunFacts) -> Option<Trace> {
        self.host.trace(run)
    }
}
