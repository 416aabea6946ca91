//! The edits that begin and end a producer's transactions.
//!
//! The calls are entries in the producer's `do` list, so the state of a transaction follows from
//! the scenario, also in a saved file.

use tribunal_core::config::ProducerConfig;
use tribunal_core::event::{Acks, TransactionCall};
use tribunal_core::scenario::ProducerSpec;
use tribunal_core::scenario::file::{ProducerCall, Word};
use tribunal_core::scenario::internal::Effect;
use tribunal_core::time::Duration;

use super::clients::set_key;
use super::{Editor, Outcome};
use crate::cluster_state::ClusterState;

/// The time between two calls of one action, which keeps the calls in order.
const CALL_GAP: Duration = Duration(10);

/// The state of a producer's transactions, from the application's point of view.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Phase {
    /// The scenario schedules the producer's transactions or its remaining records, so the user
    /// cannot begin a transaction.
    Scripted,
    NotTransactional,
    Ready,
    Open,
    /// The last transaction exceeded `transaction.timeout.ms`, so the coordinator may have fenced
    /// the producer.
    Expired,
}

pub(crate) fn transactional_id(producer: &str) -> String {
    format!("{producer}-txn")
}

impl ClusterState<'_> {
    fn producer_spec(&self, name: &str) -> Option<&ProducerSpec> {
        let instance = self.producers().find(|it| it.name == name)?;
        self.plan?.scenario.producers.iter().find(|it| it.setup.process == instance.process)
    }

    pub fn transaction_phase(&self, producer: &str) -> Phase {
        let Some(spec) = self.producer_spec(producer) else { return Phase::Scripted };
        let is_pending =
            |at: tribunal_core::time::Instant| at.since(self.now) >= Duration::from_millis(1);
        if spec.load.is_some_and(|load| is_pending(load.until))
            || spec.sends.iter().any(|(at, _)| is_pending(*at))
            || spec.calls.iter().any(|(at, ..)| is_pending(*at))
        {
            return Phase::Scripted;
        }
        let Some(id) = &spec.setup.config.transactional_id else { return Phase::NotTransactional };
        match spec.calls.as_slice() {
            _ if **id != transactional_id(producer) || spec.setup.transactions.is_some() => {
                Phase::Scripted
            }
            [.., (_, TransactionCall::Begin, _)] => Phase::Open,
            [.., (begin, ..), (end, TransactionCall::Commit | TransactionCall::Abort, _)]
                if end.since(*begin) >= spec.setup.config.transaction_timeout =>
            {
                Phase::Expired
            }
            _ => Phase::Ready,
        }
    }
}

impl Editor<'_> {
    /// Adds a call to the transaction API after the action's earlier edits, and before its later
    /// ones.
    pub(super) fn call(&mut self, id: &str, call: TransactionCall) {
        let at = self.at.plus(CALL_GAP).into();
        if let Some(producer) = self.plan.producer_mut(id) {
            producer.r#do.push(ProducerCall { at, call: Word(call), offsets: None });
        }
        self.at = self.at.plus(CALL_GAP).plus(CALL_GAP);
    }

    /// Begins a transaction, and returns the ID of the instance that runs it.
    pub(super) fn open_transaction(&mut self, producer: &str) -> Result<String, String> {
        let mut id = self.find(producer)?.id;
        if self
            .cluster
            .producer_spec(producer)
            .is_some_and(|spec| spec.setup.config.acks != Acks::All)
        {
            return Err("A transactional producer must be idempotent, which requires acks=all. \
                        Set acks to all first."
                .to_owned());
        }
        let needs_restart = self.cluster.transaction_phase(producer) != Phase::Ready;
        if let Some(old) = self.cluster.producers().find(|it| needs_restart && it.name == producer)
        {
            let mut table = self.producer_like(old);
            let key = ProducerConfig::KEY.transactional_id;
            set_key(&mut table.config, key, &transactional_id(producer));
            self.close(old);
            id = self.start_producer(producer, table);
            self.call(&id, TransactionCall::Init);
        }
        self.call(&id, TransactionCall::Begin);
        Ok(id)
    }

    pub(super) fn begin_transaction(&mut self, producer: &str) -> Outcome {
        self.open_transaction(producer)?;
        let restart = if self.cluster.transaction_phase(producer) == Phase::Ready {
            ""
        } else {
            "restarts with a transactional.id and "
        };
        Ok(format!(
            "{producer} {restart}begins a transaction. Send some records, and then commit or \
             abort."
        ))
    }

    pub(super) fn restart(&mut self, name: &str) -> Outcome {
        let id = self.find(name)?.id;
        self.fault(self.at, &Effect::Restart, id.clone());
        if matches!(self.cluster.transaction_phase(name), Phase::Scripted | Phase::NotTransactional)
        {
            return Ok(String::new());
        }
        self.call(&id, TransactionCall::Init);
        Ok(format!(
            "{name} calls initTransactions(), which aborts any transaction that it left open."
        ))
    }
}
