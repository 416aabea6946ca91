//! The obligations of a transaction coordinator to abort transactions and to expire their IDs.
//!
//! Both tasks are periodic and use the coordinator's wall clock. A transaction's start time is in
//! the log, so its timeout continues when the coordinator moves.

use std::sync::Arc;

use super::monitor::{Duty, Scope, Target};
use super::settings::Bounds;
use super::table::Obligation;
use tribunal_model::event::{
    BatchFacts, TRANSACTIONS_TOPIC, TransactionFact, TransactionFacts, TransactionState,
    TransactionalId,
};
use tribunal_model::ids::{ProcessId, TopicPartition};
use tribunal_model::sorted::SortedMap;
use tribunal_model::time::{Duration, Instant};

/// From this producer epoch, an abort may have to wait for a new producer ID.
const EXHAUSTED_EPOCH: u16 = i16::MAX.cast_unsigned() - 2;

#[derive(Clone, Debug, Default)]
pub(super) struct TransactionTimeouts {
    ids: SortedMap<(ProcessId, TransactionalId), CoordinatedId>,
}

/// One coordinator's view of a transactional ID.
#[derive(Clone, Debug)]
struct CoordinatedId {
    log: TopicPartition,
    facts: Arc<TransactionFacts>,
    /// The time at which the state was committed or loaded.
    changed: Instant,
    /// The earliest time at which this coordinator can have written the state.
    written: Option<Instant>,
    /// The first append for the ID since `changed`.
    appended: Option<Instant>,
    /// The values of `written` and `changed` when this coordinator opened the transaction.
    opened: Option<(Instant, Instant)>,
}

impl CoordinatedId {
    fn is_idle(&self) -> bool {
        self.facts.state != TransactionState::Ongoing && !self.facts.state.is_prepared()
    }

    /// Returns the timeout that the producers requested, or else the one that the coordinator has.
    fn timeout(&self, scope: &Scope<'_>, id: &str) -> Bounds {
        let configs = scope.settings.producers.values();
        let users = configs
            .filter(|config| config.transactional_id.as_ref().is_some_and(|it| it.as_str() == id));
        let requested = users.map(|config| Bounds::exactly(config.transaction_timeout));
        requested.reduce(Bounds::either).unwrap_or(Bounds::exactly(self.facts.timeout))
    }

    fn change(&mut self, facts: &Arc<TransactionFacts>, now: Instant) {
        self.written = self.appended.take();
        if self.facts.state != TransactionState::Ongoing {
            self.opened = self.written.map(|written| (written, now));
        }
        self.facts = Arc::clone(facts);
        self.changed = now;
    }

    fn has_timed_out(&self, scope: &Scope<'_>, id: &str) -> bool {
        let timeout = self.timeout(scope, id).max;
        match self.opened.filter(|(written, _)| !scope.has_jumped(*written)) {
            Some((_, committed)) => scope.has_expired(committed, timeout),
            None => {
                self.facts.started.is_some_and(|started| started.plus(timeout) < scope.min_wall())
            }
        }
    }
}

impl TransactionTimeouts {
    pub(super) fn observe(&mut self, scope: &mut Scope<'_>, fact: &TransactionFact) {
        let process = scope.process;
        match fact {
            TransactionFact::TransactionsUnloaded { partition } => {
                self.ids
                    .retain(|(coordinator, _), it| *coordinator != process || it.log != *partition);
            }
            TransactionFact::TransactionChanged { id, now }
            | TransactionFact::TransactionLoaded { id, now } => {
                if let Some(known) = self.ids.get_mut(&(process, id.clone())) {
                    known.change(now, scope.now);
                } else if let Some(log) = scope.shared.coordinator_log(TRANSACTIONS_TOPIC, id) {
                    let facts = Arc::clone(now);
                    let new = CoordinatedId {
                        log,
                        facts,
                        changed: scope.now,
                        written: None,
                        appended: None,
                        opened: None,
                    };
                    self.ids.insert((process, id.clone()), new);
                }
            }
            TransactionFact::TransactionTimedOut { id, .. } => {
                let Some(known) = self.ids.get(&(process, id.clone())) else { return };
                let obligation = Obligation::EarlyAbort;
                let target = Target::Transaction(id.clone());
                let timeout = known.timeout(scope, id).min;
                let started =
                    known.facts.started.filter(|_| known.facts.state == TransactionState::Ongoing);
                match (started, known.opened) {
                    (None, _) => scope.require(obligation, target, false),
                    (_, Some((written, _))) => {
                        scope.require_elapsed_on_wall(obligation, target, written, timeout);
                    }
                    (Some(started), None) => {
                        scope.require_age(obligation, target, started, timeout);
                    }
                }
            }
            TransactionFact::TransactionalIdExpired { id } => {
                let Some(known) = self.ids.remove(&(process, id.clone())) else { return };
                let obligation = Obligation::EarlyTransactionalIdExpiry;
                let target = Target::Transaction(id.clone());
                scope.require(obligation, target.clone(), known.is_idle());
                if let Some(written) =
                    known.written.or(scope.clocks().are_exact().then_some(Instant::ZERO))
                {
                    scope.require_elapsed_on_wall(
                        obligation,
                        target,
                        written,
                        scope.config().transactional_id_expiration,
                    );
                }
            }
            _ => {}
        }
    }

    pub(super) fn observe_append(
        &mut self,
        scope: &Scope<'_>,
        partition: TopicPartition,
        batch: &BatchFacts,
    ) {
        for ((coordinator, id), known) in self.ids.iter_mut().filter(|(_, it)| it.log == partition)
        {
            // The key of a record in the transaction log ends with the transactional ID.
            let mut keys = batch.records.iter().flat_map(|record| &record.key);
            if *coordinator == scope.process && keys.any(|key| key.ends_with(id.as_bytes())) {
                known.appended.get_or_insert(scope.now);
            }
        }
    }

    pub(super) fn scan(&self, scope: &mut Scope<'_>) -> usize {
        for ((coordinator, id), known) in &self.ids {
            scope.process = *coordinator;
            let config = scope.config();
            let (obligation, duty) = if known.facts.state == TransactionState::Ongoing
                && known.has_timed_out(scope, id)
            {
                let is_exhausted = known.facts.producer.epoch.0 >= EXHAUSTED_EPOCH;
                let retry =
                    if is_exhausted { scope.shared.guarantees.heal_time } else { Duration::ZERO };
                (
                    Obligation::LateAbort,
                    Duty::within(config.transaction_abort_interval).followed_by(retry),
                )
            } else if known.is_idle()
                && scope.has_expired(known.changed, config.transactional_id_expiration)
                && known
                    .written
                    .map_or(scope.clocks().are_exact(), |written| !scope.has_jumped(written))
            {
                (
                    Obligation::LateTransactionalIdExpiry,
                    Duty::within(config.transaction_expiry_interval),
                )
            } else {
                continue;
            };
            // A task skips an ID whose state is being written.
            if let Some(version) = scope.committed_version(known.log) {
                scope.owe(
                    obligation,
                    Target::Transaction(id.clone()),
                    duty.version(known.changed.0.wrapping_add(version)),
                );
            }
        }
        self.ids.len()
    }

    pub(super) fn end_process(&mut self, process: ProcessId) {
        self.ids.retain(|(coordinator, _), _| *coordinator != process);
    }
}
