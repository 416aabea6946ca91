//! Tracks the records of external applications, which connect over TCP. The tracker reports which
//! records were written, lost, duplicated or left unread.
//!
//! The results are derived from events alone. An application's processing is therefore visible only
//! through the records that the application writes (see [`Applications::compare`]).

mod comparison;
mod findings;
mod group_progress;

use std::collections::{BTreeMap, BTreeSet};

use super::history::SendHistory;
use super::sends::SendTracker;
use crate::check::transactions::log::TransactionStatus;
use crate::check::{
    CheckResult, Checks, ClientRole, ClientSummary, CustomCheckRunner, Guarantees, Harm, Impact,
    LogPosition,
};
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{
    ApiKey, ClientFact, ConnectionNumber, Event, Fact, FaultFact, FaultIndex, GroupFact,
    NetworkFact, TransactionFact, TransactionState, TransactionalId,
};
use tribunal_model::ids::{Offset, ProcessId, TopicId, TopicPartition};
use tribunal_model::time::Instant;

pub use comparison::{Contents, Mismatch, StoredRecord, TopicComparison, TopicRecords};
pub use findings::{Findings, NamedRecord, Problem};
use group_progress::GroupProgress;

/// The state of the external applications, derived from a cluster's events.
#[derive(Debug)]
pub struct Applications {
    checks: Checks,
    /// The connected clients and their `client.id` values.
    clients: BTreeMap<ProcessId, String>,
    /// The further `client.id` values of the clients that stand for an instance of an application.
    client_ids: BTreeMap<ProcessId, BTreeSet<String>>,
    /// The process that writes the test's input.
    input: Option<ProcessId>,
    group_progress: GroupProgress,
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
            checks,
            clients: BTreeMap::new(),
            client_ids: BTreeMap::new(),
            input: None,
            group_progress: GroupProgress::default(),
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
    }

    /// Registers the process that writes the test's input, whose errors are not the application's.
    #[doc(hidden)]
    pub fn register_input(&mut self, process: ProcessId) {
        self.input = Some(process);
    }

    /// Notes a `client.id` that a client uses in addition to its name.
    #[doc(hidden)]
    pub fn add_client_id(&mut self, client: ProcessId, id: &str) {
        let ids = self.client_ids.entry(client).or_default();
        if !ids.contains(id) && self.clients.get(&client).is_none_or(|name| name != id) {
            ids.insert(id.to_owned());
        }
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
        // send history can count duplicates.
        let duplicates = self.duplicates().1.len() as u64;
        ClientSummary { duplicates, ..self.checks.client_summary().unwrap_or_default() }
    }

    /// Returns the harm to each client so far.
    #[must_use]
    pub fn impact(&self) -> Impact {
        let state = &self.checks.state;
        let mut impact = self.checks.impact();
        // Only the send history can distinguish the attempts of a real client from its sends.
        let duplicated = (Harm::Duplicated, self.duplicate_positions());
        for (kind, positions) in [duplicated, (Harm::Reordered, self.reordered_positions())] {
            for LogPosition { partition, offset } in positions {
                let record = self.checks.state().committed(partition, offset);
                let send = record
                    .and_then(|record| {
                        state.index.sends.with_content(partition, record.digest).next()
                    })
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
            Fact::Network(fact) => self.observe_network(event, fact),
            // The event of a Fetch request names only one partition, so the responses reveal where
            // the others were first read.
            Fact::Client(ClientFact::RecordsFetched { partition, from, client, .. }) => {
                self.add_client_id(event.process, client);
                self.observe_fetch(event.process, *partition, *from);
            }
            Fact::Group(fact) => self.observe_group(fact),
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

    fn observe_network(&mut self, event: &Event, fact: &NetworkFact) {
        match fact {
            NetworkFact::MessageSent { to: to @ ProcessId::Client(_), message }
                if message.is_response =>
            {
                if self.input == Some(*to) {
                    return;
                }
                // Ignore `MEMBER_ID_REQUIRED`, because every new group member receives it in the
                // first response.
                if let Some(error) =
                    message.error.filter(|error| *error != ErrorCode::MemberIdRequired)
                {
                    *self.errors.entry((message.api.text(), error.name())).or_default() += 1;
                }
            }
            NetworkFact::MessageSent { message, .. } if message.api == ApiKey::Fetch => {
                if let (Some(partition), Some(offset)) = (message.partition, message.offset) {
                    self.observe_fetch(event.process, partition, offset);
                }
            }
            _ => {}
        }
    }

    fn observe_fetch(&mut self, client: ProcessId, partition: TopicPartition, offset: Offset) {
        let Some(name) = self.clients.get(&client) else { return };
        let skips_records =
            || readable_offsets(&self.checks, partition, Offset::ZERO..offset).next().is_some();
        for name in self.client_ids.get(&client).into_iter().flatten().chain([name]) {
            self.group_progress.on_fetch((client, name), partition, skips_records);
        }
    }

    fn observe_group(&mut self, fact: &GroupFact) {
        match fact {
            GroupFact::OffsetCommitted { group, partition, offset, .. } => {
                self.group_progress.on_commit(group, *partition, *offset);
            }
            GroupFact::MemberJoined { group, member } => {
                self.group_progress.on_join(group, &member.client);
            }
            GroupFact::AssignmentDecided { group, assignment } => {
                let partitions =
                    assignment.members.iter().flat_map(|(_, partitions)| partitions).copied();
                self.group_progress.on_assignment(group, partitions);
            }
            _ => {}
        }
    }

    fn sends(&self) -> Option<&SendTracker> {
        self.checks.sends()
    }

    fn history(&self) -> Option<&SendHistory> {
        self.sends()?.history.as_ref()
    }

    /// Returns the partitions of all topics that have not been deleted. A recreated topic counts as
    /// a different topic.
    pub fn partitions(&self) -> impl Iterator<Item = TopicPartition> {
        let ledgers = self.checks.state.ledger.data_partitions();
        ledgers.filter(|ledger| !ledger.is_deleted).map(|ledger| ledger.partition)
    }

    /// Returns the number of committed records in a range of offsets, excluding transaction markers
    /// and the records of aborted or open transactions.
    #[must_use]
    pub fn readable_count(
        &self,
        partition: TopicPartition,
        offsets: std::ops::Range<Offset>,
    ) -> u64 {
        readable_offsets(&self.checks, partition, offsets).count() as u64
    }

    fn is_deleted(&self, topic: TopicId) -> bool {
        !self.partitions().any(|partition| partition.topic == topic)
    }
}

/// Returns the offsets in a range that a `read_committed` consumer can read. The result excludes
/// transaction markers and the records of aborted or open transactions.
fn readable_offsets(
    checks: &Checks,
    partition: TopicPartition,
    offsets: std::ops::Range<Offset>,
) -> impl Iterator<Item = Offset> {
    let ledger = checks.state.ledger.partition(partition);
    visible_offsets(checks, partition, offsets)
        .filter(move |offset| ledger.is_some_and(|ledger| ledger.is_readable(*offset)))
}

/// Like [`readable_offsets`], but includes records that retention or compaction has since removed.
fn visible_offsets(
    checks: &Checks,
    partition: TopicPartition,
    offsets: std::ops::Range<Offset>,
) -> impl Iterator<Item = Offset> {
    let ledger = checks.state.ledger.partition(partition);
    let is_visible = move |offset: &Offset| {
        ledger.is_some_and(|ledger| {
            let transactions = &ledger.transactions;
            ledger.committed(*offset).is_some()
                && !transactions.is_hidden(*offset)
                && transactions.status(*offset) != Some(TransactionStatus::Open)
        })
    };
    (offsets.start.0..offsets.end.0).map(Offset).filter(is_visible)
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
