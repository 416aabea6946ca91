//! `fenced-for-a-reason`: a transactional producer is fenced only by another producer, by an operator or after a timeout.
//!
//! An application that is the only user of its `transactional.id` and ends its transactions in time must never be fenced. A
//! producer that sends InitProducerId more than once is exempt, because its own delayed request can fence it. A request that a
//! coordinator has rejected does not count. A producer is also exempt if an injected response fault has fenced it.
//!
//! The check fails at a `TransactionReturned` event with the error PRODUCER_FENCED. If the error came from a coordinator that had
//! been replaced, the check reports a known pitfall instead ([`KnownKafkaBug::FormerCoordinator`]).
//!
//! The check is not exercised if no producer had a transactional ID.

use tribunal_model::sorted::{SortedMap, SortedSet};

use super::super::finding::{CheckContext, CheckGuarantee, Finding};
use super::super::list::{Check, RunEnd, Shared};
use super::super::{CheckInfo, CheckResult, KnownKafkaBug, ViolationKind};
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{ApiKey, ClientFact, Event, Fact, NetworkFact, TransactionCall, TransactionFact, TransactionalId};
use tribunal_model::ids::{ProcessId, Step};

#[derive(Clone, Debug, Default)]
pub(in super::super) struct JustifiedFencing {
    /// The process that last initialized each transactional ID.
    owners: SortedMap<TransactionalId, ProcessId>,
    /// The transactional IDs whose producers may legitimately be fenced.
    exempt: SortedSet<TransactionalId>,
    /// The step of each producer's latest InitProducerId request since it called `initTransactions`, unless that request was
    /// rejected.
    init_requests: SortedMap<ProcessId, Step>,
    /// The transactional IDs for which a former coordinator has rejected the producer's epoch.
    fenced_by_old_coordinator: SortedSet<TransactionalId>,
    /// Whether an operator has terminated any transaction.
    has_admin_termination: bool,
    finding: Finding,
}

impl JustifiedFencing {
    fn observe_message(&mut self, event: &Event, fact: &NetworkFact) {
        let (producer, is_exempt) = match fact {
            NetworkFact::RequestRefused { from, code, .. } => {
                (*from, matches!(code, ErrorCode::ProducerFenced | ErrorCode::InvalidProducerEpoch))
            }
            NetworkFact::MessageSent { to, message } if message.is_response => {
                if message.error.is_some() && self.init_requests.get(to) == Some(&event.trail.origin) {
                    self.init_requests.remove(to);
                }
                return;
            }
            NetworkFact::MessageDuplicated { sent, .. } => (event.process, self.init_requests.get(&event.process) == Some(sent)),
            _ => (event.process, self.init_requests.insert(event.process, event.step).is_some()),
        };
        // A partition leader passes on the error that it receives from the coordinator, whichever producer the request was for.
        let is_affected = |owner: ProcessId| owner == producer || matches!(producer, ProcessId::Broker(_));
        let ids = self.owners.iter().filter(|(_, owner)| is_exempt && is_affected(**owner));
        self.exempt.extend(ids.map(|(id, _)| id.clone()));
    }
}

impl Check for JustifiedFencing {
    const INFO: CheckInfo = CheckInfo {
        name: "fenced-for-a-reason",
        sentence: "A transactional producer is fenced only by another producer, by an operator or after a timeout.",
        needs: "calls by transactional producers",
        unexercised: "no producer had a transactional ID",
        advisory: false,
    };

    fn observes(fact: &Fact) -> bool {
        let is_transaction_api = matches!(
            fact,
            Fact::Client(
                ClientFact::TransactionCalled { call: TransactionCall::Init, .. }
                    | ClientFact::TransactionReturned { .. }
                    | ClientFact::AdminAnswered { api: ApiKey::InitProducerId, .. }
            )
        );
        is_transaction_api
            || matches!(fact, Fact::Network(NetworkFact::MessageSent { message, .. }) if message.api == ApiKey::InitProducerId)
            || matches!(fact, Fact::Network(NetworkFact::MessageDuplicated { .. } | NetworkFact::RequestRefused { .. }))
            || matches!(
                fact,
                Fact::Transaction(
                    TransactionFact::TransactionTimedOut { .. }
                        | TransactionFact::TransactionalIdExpired { .. }
                        | TransactionFact::TransactionRefused { code: ErrorCode::ProducerFenced, .. }
                )
            )
    }

    fn observe(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        match &ctx.event.fact {
            Fact::Network(fact) => self.observe_message(ctx.event, fact),
            Fact::Client(ClientFact::TransactionCalled { id, .. }) => {
                self.init_requests.remove(&ctx.event.process);
                if self.owners.insert(id.clone(), ctx.event.process).is_some() {
                    self.exempt.insert(id.clone());
                }
            }
            Fact::Client(ClientFact::TransactionReturned { id, call, code }) => {
                self.finding.count_case();
                if *code == Some(ErrorCode::ProducerFenced) && !self.has_admin_termination && !self.exempt.contains(id) {
                    let client = ctx.names.process(ctx.event.process);
                    let detail = format!(
                        "{client} was fenced during {}, although no other producer uses the transactional ID `{id}`",
                        call.text()
                    );
                    let fault = self.fenced_by_old_coordinator.contains(id).then_some(KnownKafkaBug::FormerCoordinator);
                    self.finding.violate_unless_known_bug(ctx, fault, ViolationKind("fenced-without-rival"), None, detail);
                }
            }
            Fact::Client(_) => self.has_admin_termination = true,
            Fact::Transaction(TransactionFact::TransactionTimedOut { id, .. } | TransactionFact::TransactionalIdExpired { id }) => {
                self.exempt.insert(id.clone());
            }
            Fact::Transaction(TransactionFact::TransactionRefused { id, .. }) => {
                if shared.coordinator_transactions.is_stale_coordinator(ctx.event.process, id) {
                    self.fenced_by_old_coordinator.insert(id.clone());
                } else {
                    self.fenced_by_old_coordinator.remove(id);
                }
            }
            _ => {}
        }
    }

    fn finish(self, end: &RunEnd<'_>) -> CheckResult {
        self.finding.result(&Self::INFO, CheckGuarantee::APPLIES, end)
    }
}
