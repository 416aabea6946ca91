//! Evaluates the applications in a saved trace or session.

use super::{Finding, Policy, Standing, Verdict};
use crate::check::Harm;
use crate::check::client_summary::applications::Applications;
use crate::client::service::SENDS_PER_CLIENT;
use crate::event::{ApiKey, ClientFact, ConnectionNumber, Event, Fact, Names, NetworkFact};
use crate::ids::{ProcessId, Step};
use crate::internal::{has_applications, simulated_clients};
use crate::scenario::Scenario;
use crate::sorted::{SortedMap, SortedSet};
use crate::trace::Trace;
use crate::trial::checks_for;
use tribunal_trace::internal::Attachment;

impl Verdict {
    /// Turns the verdict on a trace's events into the verdict on the run that recorded them.
    pub(in crate::trial) fn for_recording(mut self, scenario: &Scenario, trace: &Trace) -> Self {
        if let Some(stored) = Self::from_stored(trace) {
            return self.with_stored(stored);
        }
        if has_applications(scenario, &trace.events) {
            self.add_applications(scenario, trace);
        }
        if Attachment::Cut.read(trace).is_some() {
            // The missing events may be those that a fault or a check was waiting for.
            self.dismiss(Finding::is_about_test);
            let doubt = "the trace is incomplete, because it reached its size limit";
            self.add_doubt(Harm::Unmet, doubt.to_owned());
        }
        self
    }

    /// Lets the verdict of a test decide. The events still show the subjects of its damage.
    fn with_stored(mut self, mut stored: Self) -> Self {
        // The events of real clients do not show which attempts belong to one send.
        if !stored.impact().clients.is_empty() {
            self.recovery.impact = stored.impact().clone();
        }
        for finding in self.detected {
            if finding.records > 0 || finding.violation.is_some() {
                let standing = finding.standing.max(Standing::Allowed);
                stored.detected.push(Finding { standing, is_allowable: false, ..finding });
            }
        }
        Self {
            policy: Policy::default(),
            violations: self.violations,
            is_stored: true,
            recovery: self.recovery,
            guarantees: self.guarantees,
            records: self.records,
            names: self.names,
            ..stored
        }
    }

    /// Holds the applications of a recording without a stored verdict to the rules of a test.
    fn add_applications(&mut self, scenario: &Scenario, trace: &Trace) {
        // Every served cluster expects `acks-all-durable`, even if no client uses `acks=all`.
        self.dismiss(|failure| failure.harm == Harm::NothingTested);
        // The file does not say which faults were optional.
        for failure in
            self.problems_mut().filter(|failure| failure.allowance() == Some(Harm::Unused))
        {
            failure.standing = Standing::Undecided;
        }
        "the recording does not say which faults were optional"
            .clone_into(&mut self.non_fatal_reason);
        // A session can end while its applications are still working.
        self.allow(&[Harm::Unread, Harm::Open]);
        let applications = track(scenario, &self.names, &trace.events);
        let findings = applications.findings(&self.names);
        self.recovery.impact = applications.impact();
        self.add_findings(&findings);
        // A recording without the events of fetches cannot show what a group has read.
        let is_reported = self.detected.iter().any(|finding| finding.harm == Harm::Skipped);
        let mut entries = self.impact().entries().into_iter();
        if let Some(entry) = entries.find(|entry| entry.kind == Harm::Skipped && !is_reported) {
            let doubt = format!("as far as the recording shows, {entry}");
            self.add_doubt(Harm::Skipped, doubt);
        }
        if findings.stored == 0 && applications.summary().activity.fetched_records == 0 {
            self.add_doubt(Harm::Idle, "no record of an application was stored or read".to_owned());
        }
    }
}

/// Returns the clients that the scenario does not simulate.
pub(in crate::trial) fn external_clients(
    scenario: &Scenario,
    names: &Names,
) -> SortedSet<ProcessId> {
    let simulated = simulated_clients(scenario);
    let processes = names.processes().map(|(process, _)| process);
    let clients = processes.filter(|process| matches!(process, ProcessId::Client(_)));
    clients.filter(|client| !simulated.contains(client)).collect()
}

/// Passes the events to the tracker of applications, together with a number for the producer of
/// each send.
pub(in crate::trial) fn track(
    scenario: &Scenario,
    names: &Names,
    events: &[Event],
) -> Applications {
    let mut tracker = Applications::from_checks(checks_for(scenario));
    for client in external_clients(scenario, names) {
        tracker.register_client(&names.process(client), client);
    }
    let simulated = simulated_clients(scenario);
    let consumers = scenario.consumers.iter().map(|spec| spec.setup.process);
    let external: SortedSet<_> = consumers.filter(|process| !simulated.contains(process)).collect();
    let (requests, mut producers) = (produce_connections(events), SortedMap::new());
    for event in events {
        let mut sender = ConnectionNumber(u32::MAX - event.step.0);
        match &event.fact {
            // The send events of an external client immediately precede their request.
            Fact::Client(ClientFact::SendInvoked { .. }) if external.contains(&event.process) => {
                sender = requests
                    .range((event.process, event.step)..)
                    .next()
                    .and_then(|(_, number)| *number)
                    .unwrap_or(sender);
            }
            Fact::Client(ClientFact::SendInvoked { send, .. }) => {
                sender =
                    *producers.entry((event.process, send.0 / SENDS_PER_CLIENT)).or_insert(sender);
            }
            Fact::World(fact) if fact.is_end_of_process() => {
                producers.retain(|(process, _), _| *process != event.process);
            }
            _ => {}
        }
        tracker.observe(event, sender);
    }
    tracker
}

/// Returns the connection of each Produce request, if it is known. Several producers can share a
/// `client.id`, but not a connection.
fn produce_connections(events: &[Event]) -> SortedMap<(ProcessId, Step), Option<ConnectionNumber>> {
    let (mut requests, mut open) = (SortedMap::new(), SortedMap::new());
    for event in events {
        match &event.fact {
            Fact::Network(NetworkFact::MessageSent { to, message })
                if message.api == ApiKey::Produce && !message.is_response =>
            {
                // A request that is never delivered is attributed to the connection of the previous
                // request to the same broker.
                requests
                    .insert((event.process, event.step), open.get(&(event.process, *to)).copied());
            }
            Fact::Network(NetworkFact::MessageDelivered {
                sent,
                from: from @ ProcessId::Client(_),
                connection,
            }) => {
                if let Some(number) = requests.get_mut(&(*from, *sent)) {
                    *number = Some(*connection);
                    open.insert((*from, event.process), *connection);
                }
            }
            _ => {}
        }
    }
    requests
}
