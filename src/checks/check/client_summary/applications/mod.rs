//! Reports which records of external applications were written, lost, duplicated or left unread,
//! according to the run's [`History`].
//!
//! The results are derived from events alone. An application's processing is therefore visible only
//! through the records that the application writes (see [`Applications::compare`]).

mod comparison;
mod findings;

use std::collections::{BTreeMap, BTreeSet};

use crate::check::{
    CheckResult, Checks, ClientRole, ClientSummary, CustomCheckRunner, Guarantees, Harm, Impact,
    LogPosition,
};
use tribunal_model::error::ErrorCode;
use tribunal_model::event::MessageFacts;
use tribunal_model::event::{
    ApiKey, ClientFact, ConnectionNumber, Event, Fact, FaultFact, FaultIndex, NetworkFact,
    TransactionFact, TransactionState, TransactionalId,
};
use tribunal_model::ids::{Offset, ProcessId, TopicPartition};
use tribunal_model::time::Instant;
use tribunal_trace::history::{Attempts, History};
use tribunal_trace::privacy::Values;

pub use comparison::{Contents, Mismatch, StoredRecord, TopicComparison, TopicRecords};
pub use findings::{Findings, NamedRecord, Problem};

/// The state of the external applications, derived from a cluster's events.
#[derive(Debug)]
pub struct Applications {
    /// Whether the findings quote the values of records.
    #[doc(hidden)]
    pub values: Values,
    checks: Checks,
    /// The connected clients and their `client.id` values.
    clients: BTreeMap<ProcessId, String>,
    /// The process that writes the test's input.
    input: Option<ProcessId>,
    transactions: BTreeMap<TransactionalId, TransactionState>,
    now: Instant,
    has_ended: bool,
    fired_faults: BTreeSet<FaultIndex>,
    /// The faults that ended before any client connected and therefore did not affect the
    /// application.
    early_faults: BTreeSet<FaultIndex>,
    /// The faults that have fired since an application last sent or received a message.
    late_faults: Vec<FaultIndex>,
    errors: BTreeMap<(&'static str, &'static str), u64>,
}

impl Default for Applications {
    fn default() -> Self {
        Self::from_checks(Checks::default())
    }
}

impl Applications {
    /// Creates a tracker that also runs the checks for the given guarantees. Those checks affect
    /// the outcome of the run.
    #[must_use]
    pub fn with_guarantees(guarantees: Guarantees) -> Self {
        Self::from_checks(Checks::new(guarantees))
    }

    /// Like [`Applications::with_guarantees`], but takes checks that have not observed any event
    /// yet.
    #[must_use]
    pub fn from_checks(mut checks: Checks) -> Self {
        checks.enable_external_client_summary();
        Self {
            values: Values::Shown,
            checks,
            clients: BTreeMap::new(),
            input: None,
            transactions: BTreeMap::new(),
            now: Instant::ZERO,
            has_ended: false,
            fired_faults: BTreeSet::new(),
            early_faults: BTreeSet::new(),
            late_faults: Vec::new(),
            errors: BTreeMap::new(),
        }
    }

    /// Registers a client that connected with a new `client.id`.
    pub fn register_client(&mut self, name: &str, client: ProcessId) {
        self.clients.insert(client, name.to_owned());
        self.add_client_id(client, name);
    }

    /// Registers the process that writes the test's input, whose errors are not the application's.
    #[doc(hidden)]
    pub fn register_input(&mut self, process: ProcessId) {
        self.input = Some(process);
    }

    /// Notes a `client.id` that a client uses in addition to its name.
    #[doc(hidden)]
    pub fn add_client_id(&mut self, client: ProcessId, id: &str) {
        self.checks.state.history.groups.register(client, id);
    }

    /// Returns whether a process is a client that has connected. The process that writes a test's
    /// input is not such a client.
    #[doc(hidden)]
    #[must_use]
    pub fn is_client(&self, process: ProcessId) -> bool {
        self.clients.contains_key(&process)
    }

    /// Notes that the command under test has exited. Faults that fire afterward cannot affect the
    /// application.
    pub fn end(&mut self) {
        self.has_ended = true;
    }

    /// Notes that the applications have finished, without a known time of exit. The faults that
    /// fired after their last message did not affect them.
    pub fn discard_late_faults(&mut self) {
        for fault in std::mem::take(&mut self.late_faults) {
            self.fired_faults.remove(&fault);
        }
    }

    /// Returns the checks that evaluate the run.
    #[must_use]
    pub fn checks(&self) -> &Checks {
        &self.checks
    }

    /// Returns the client summary so far.
    #[must_use]
    pub fn summary(&self) -> ClientSummary {
        // Each attempt of an external producer looks like a new send to the checks, so only the
        // attempts of the history can count duplicates.
        let duplicates = self.duplicates().1.len() as u64;
        ClientSummary { duplicates, ..self.checks.client_summary().unwrap_or_default() }
    }

    /// Returns the harm to each client so far.
    #[must_use]
    pub fn impact(&self) -> Impact {
        let state = &self.checks.state;
        let mut impact = self.checks.impact();
        // The attempts of a real client are not its sends.
        let duplicated = (Harm::Duplicated, self.duplicate_positions());
        for (kind, positions) in [duplicated, (Harm::Reordered, self.reordered_positions())] {
            for LogPosition { partition, offset } in positions {
                let digest = state.history.logs.committed_digest(partition, offset);
                let send = digest
                    .and_then(|digest| state.history.sends.with_content(partition, digest).next())
                    .filter(|send| !state.tolerances.clients.simulated.contains(&send.producer));
                if let Some(send) = send {
                    let name = state.names.process(send.producer);
                    impact.client_mut(ClientRole::Producer, &name).add(kind, 1);
                }
            }
        }
        // The events do not have the `client.id` of a real client.
        let clients = self.clients.iter().map(|(process, name)| (*process, name.as_str()));
        let names = clients.chain(self.input.map(|process| (process, super::TEST_INPUT)));
        let names = BTreeMap::from_iter(names.map(|(id, name)| (state.names.process(id), name)));
        for client in &mut impact.clients {
            let name = names.get(client.name.as_str());
            if let Some(name) = name.filter(|_| client.role == ClientRole::Producer) {
                client.name = (*name).to_owned();
            }
        }
        let mut unread = BTreeMap::<&str, u64>::new();
        for (group, _, count) in self.unread_ranges(&state.names) {
            *unread.entry(group).or_default() += count;
        }
        for (group, count) in unread {
            impact.client_mut(ClientRole::Group, group).set(Harm::Unread, count);
        }
        impact
    }

    /// Returns the results of the checks.
    #[must_use]
    pub fn finish(self) -> Vec<CheckResult> {
        self.checks.finish()
    }

    /// Processes an event. If the event concerns a sent record, `sender` is the connection that
    /// carried the record.
    pub fn observe(&mut self, event: &Event, sender: ConnectionNumber) {
        self.observe_with(event, sender, None);
    }

    /// Like [`Self::observe`], but also passes the event to a custom check.
    pub fn observe_with(
        &mut self,
        event: &Event,
        sender: ConnectionNumber,
        custom_check: Option<&mut CustomCheckRunner<'_>>,
    ) {
        match custom_check {
            Some(custom_check) => custom_check.observe_from(event, sender, &mut self.checks),
            None => self.checks.observe_from(event, sender),
        }
        self.observe_applications(event);
    }

    /// Like [`Self::observe_with`], for any number of custom checks.
    #[doc(hidden)]
    pub fn observe_with_all(
        &mut self,
        event: &Event,
        sender: ConnectionNumber,
        custom: &mut crate::check::CustomCheckSet<'_>,
    ) {
        custom.around(event, &mut self.checks, &mut |checks| checks.observe_from(event, sender));
        self.observe_applications(event);
    }

    fn observe_applications(&mut self, event: &Event) {
        self.now = event.at;
        let is_application_traffic = match &event.fact {
            Fact::Client(fact) => matches!(
                fact,
                ClientFact::SendAcknowledged { .. } | ClientFact::RecordsFetched { .. }
            ),
            // The simulated process that stands for an application requests metadata automatically.
            Fact::Network(NetworkFact::MessageSent { message, .. }) => {
                !matches!(message.api, ApiKey::Metadata)
            }
            _ => false,
        };
        if is_application_traffic && self.clients.contains_key(&event.process) {
            self.late_faults.clear();
        }
        match &event.fact {
            Fact::Network(NetworkFact::MessageSent { to: to @ ProcessId::Client(_), message })
                if message.is_response =>
            {
                self.count_error(*to, message);
            }
            Fact::Transaction(TransactionFact::TransactionChanged { id, now }) => {
                self.transactions.insert(id.clone(), now.state);
            }
            Fact::Fault(FaultFact::FaultStruck { fault, .. }) if !self.has_ended => {
                self.fired_faults.insert(*fault);
                self.late_faults.push(*fault);
            }
            Fact::Fault(FaultFact::FaultHealed { fault, .. }) if self.clients.is_empty() => {
                self.early_faults.insert(*fault);
            }
            _ => {}
        }
    }

    fn count_error(&mut self, client: ProcessId, response: &MessageFacts) {
        // Every new group member receives `MEMBER_ID_REQUIRED` in its first response.
        if let Some(error) = response.error.filter(|error| *error != ErrorCode::MemberIdRequired)
            && self.input != Some(client)
        {
            *self.errors.entry((response.api.text(), error.name())).or_default() += 1;
        }
    }

    #[doc(hidden)]
    #[must_use]
    pub fn history(&self) -> &History {
        &self.checks.state.history
    }

    fn attempts(&self) -> &Attempts {
        self.history().sends.attempts.as_deref().expect("the history follows applications")
    }

    /// Returns the partitions of all topics that have not been deleted. A recreated topic counts as
    /// a different topic.
    pub fn partitions(&self) -> impl Iterator<Item = TopicPartition> {
        let partitions = self.history().logs.partitions();
        partitions.filter(|(_, log)| log.committed.deleted.is_none()).map(|(id, _)| id)
    }

    /// Returns the number of committed records in a range of offsets, excluding transaction markers
    /// and the records of aborted or open transactions.
    #[must_use]
    pub fn readable_count(
        &self,
        partition: TopicPartition,
        offsets: std::ops::Range<Offset>,
    ) -> u64 {
        self.history().logs.committed(partition).readable_offsets(offsets).count() as u64
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// With an interval of zero, the retention check scanned every log at every event and stalled a
    /// busy served cluster.
    #[test]
    fn default_tracker_uses_default_guarantees() {
        assert_eq!(
            format!("{:?}", Applications::default()),
            format!("{:?}", Applications::with_guarantees(Guarantees::default()))
        );
    }
}
