//! `fenced-for-a-reason`: a transactional producer is fenced only by another producer, by an
//! operator or after a timeout.
//!
//! An application that is the only user of its `transactional.id` and ends its transactions in time
//! must never be fenced. A producer that sends InitProducerId more than once is exempt, because its
//! own delayed request can fence it. A request that a coordinator has rejected does not count. A
//! producer is also exempt if an injected response fault has fenced it.
//!
//! The check fails at a `TransactionReturned` event with the error PRODUCER_FENCED.
//!
//! The check is not exercised if no producer had a transactional ID.

use tribunal_model::sorted::{SortedMap, SortedSet};

use super::super::finding::{CheckContext, Finding};
use super::super::list::{Check, RunEnd, Shared};
use super::super::{CheckText, ViolationKind};
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{
    ApiKey, ClientFact, Event, Fact, LogFact, NetworkFact, TransactionCall, TransactionFact,
    TransactionalId,
};
use tribunal_model::ids::{ProcessId, Step};

#[derive(Clone, Debug, Default)]
pub(in super::super) struct JustifiedFencing {
    /// The process that last initialized each transactional ID.
    owners: SortedMap<TransactionalId, ProcessId>,
    /// The transactional IDs whose producers may legitimately be fenced.
    exempt: SortedSet<TransactionalId>,
    /// The step of each producer's latest InitProducerId request since it called
    /// `initTransactions`, unless that request was rejected.
    init_requests: SortedMap<ProcessId, Step>,
    /// The InitProducerId requests of clients without a transactional producer. An operator uses
    /// this request to fence a producer.
    foreign_requests: SortedSet<Step>,
    finding: Finding,
}

impl JustifiedFencing {
    fn observe_message(&mut self, event: &Event, fact: &NetworkFact) {
        let (producer, is_exempt) = match fact {
            NetworkFact::RequestRefused { from, code, .. } => {
                (*from, matches!(code, ErrorCode::ProducerFenced | ErrorCode::InvalidProducerEpoch))
            }
            NetworkFact::MessageSent { to, message } if message.is_response => {
                if message.error.is_some()
                    && self.init_requests.get(to) == Some(&event.trail.origin)
                {
                    self.init_requests.remove(to);
                }
                return;
            }
            NetworkFact::MessageDuplicated { sent, .. } => {
                (event.process, self.init_requests.get(&event.process) == Some(sent))
            }
            _ if self.owners.values().all(|owner| *owner != event.process) => {
                self.foreign_requests.insert(event.step);
                return;
            }
            _ => (event.process, self.init_requests.insert(event.process, event.step).is_some()),
        };
        // A partition leader passes on the error that it receives from the coordinator, whichever
        // producer the request was for.
        let is_affected =
            |owner: ProcessId| owner == producer || matches!(producer, ProcessId::Broker(_));
        let ids = self.owners.iter().filter(|(_, owner)| is_exempt && is_affected(**owner));
        self.exempt.extend(ids.map(|(id, _)| id.clone()));
    }
}

impl Check for JustifiedFencing {
    const INFO: CheckText = CheckText {
        sentence: "A transactional producer is fenced only by another producer, by an operator or \
                   after a timeout.",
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
            )
        );
        is_transaction_api
            || matches!(fact, Fact::Log(LogFact::RecordsAppended { .. }))
            || matches!(
                fact,
                Fact::Network(NetworkFact::MessageSent { message, .. })
                    if message.api == ApiKey::InitProducerId
            )
            || matches!(
                fact,
                Fact::Network(
                    NetworkFact::MessageDuplicated { .. } | NetworkFact::RequestRefused { .. }
                )
            )
            || matches!(
                fact,
                Fact::Transaction(
                    TransactionFact::TransactionTimedOut { .. }
                        | TransactionFact::TransactionalIdExpired { .. }
                )
            )
    }

    fn observe(&mut self, ctx: CheckContext<'_>, _shared: Shared<'_>) {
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
                if *code == Some(ErrorCode::ProducerFenced) && !self.exempt.contains(id) {
                    let client = ctx.names.process(ctx.event.process);
                    let detail = format!(
                        "{client} was fenced during {}, although no other producer uses the \
                         transactional ID `{id}`",
                        call.text()
                    );
                    self.finding.report(
                        ctx,
                        ctx.detection(ViolationKind("fenced-without-rival"), None, detail)
                            .in_transaction(id),
                    );
                }
            }
            // The key of a record in the transaction log ends with the transactional ID.
            Fact::Log(LogFact::RecordsAppended { batch, .. })
                if !self.owners.is_empty()
                    && self.foreign_requests.contains(&ctx.event.trail.origin) =>
            {
                let is_named = |id: &&TransactionalId| {
                    batch
                        .records
                        .iter()
                        .flat_map(|record| &record.key)
                        .any(|key| key.ends_with(id.as_bytes()))
                };
                self.exempt.extend(self.owners.keys().filter(is_named).cloned());
            }
            Fact::Transaction(
                TransactionFact::TransactionTimedOut { id, .. }
                | TransactionFact::TransactionalIdExpired { id },
            ) => {
                self.exempt.insert(id.clone());
            }

            _ => {}
        }
    }

    fn finish(self, _end: &RunEnd<'_>) -> Finding {
        self.finding
    }
}
