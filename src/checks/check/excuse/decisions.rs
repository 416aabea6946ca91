//! Excuses a transaction with two outcomes, if a coordinator acted on a decision that it had loaded
//! from an uncommitted log, and the next coordinator did not have that decision.

use std::sync::Arc;

use super::{Case, Excuse};
use crate::check::KnownKafkaBug;
use crate::check::list::Shared;
use tribunal_model::event::{
    Event, Fact, TRANSACTIONS_TOPIC, TransactionFact, TransactionFacts, TransactionState,
    TransactionalId,
};
use tribunal_model::ids::Step;
use tribunal_model::sorted::SortedMap;

#[derive(Clone, Debug)]
struct LoadedDecision {
    facts: Arc<TransactionFacts>,
    loaded: Step,
    /// The step at which a later coordinator loaded the transaction without this decision.
    lost: Option<Step>,
}

/// The loaded decision of each transactional ID, until its next transaction begins.
#[derive(Clone, Debug, Default)]
pub(super) struct DecisionEvidence(SortedMap<TransactionalId, LoadedDecision>);

impl DecisionEvidence {
    pub(super) fn observe(&mut self, event: &Event, state: Shared<'_>) {
        match &event.fact {
            Fact::Transaction(TransactionFact::TransactionLoaded { id, now }) => {
                if let Some(decision) = self.0.get_mut(id) {
                    let is_open = now.state.is_prepared() || now.state == TransactionState::Ongoing;
                    if is_open && now.state != decision.facts.state {
                        decision.lost = Some(event.step);
                    }
                    return;
                }
                let log = state.coordinator_log(TRANSACTIONS_TOPIC, id);
                let replica =
                    log.and_then(|log| state.ledger.partition(log)?.replica(event.process));
                if now.state.is_prepared() && replica.is_some_and(|it| it.high_watermark < it.end())
                {
                    let facts = Arc::clone(now);
                    self.0.insert(
                        id.clone(),
                        LoadedDecision { facts, loaded: event.step, lost: None },
                    );
                }
            }
            Fact::Transaction(TransactionFact::TransactionChanged { id, now })
                if now.state == TransactionState::Ongoing =>
            {
                self.0.remove(id);
            }
            _ => {}
        }
    }

    pub(super) fn lost_decision(&self, case: Case<'_>) -> Option<Excuse> {
        let decision = self.0.get(case.subject.transactional_id.as_ref()?)?;
        Excuse::citing(KnownKafkaBug::PartialCommit, &[decision.loaded, decision.lost?])
    }
}
