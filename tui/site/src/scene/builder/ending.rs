//! Creates the final animation steps, which report the outcome for each record. Outcomes are derived from the logs and the
//! consumers, never from the scenario's expectations.

use std::collections::BTreeSet;

use tribunal::trace::narration::caption::{Badge, Caption, RecordOutcome};

use super::{SendState, StepBuilder, note};
use crate::scene::step::{Effect, Overlay, Participant, SceneStepKind};

impl StepBuilder<'_> {
    pub(super) fn end(&mut self) {
        // The other records are mentioned only if they had a problem. The followed record always gets the last caption.
        let followed = self.participants.followed;
        for record in (0..self.participants.records.len()).filter(|record| *record != followed) {
            if let Some((outcome, effects)) = self.anomaly(record) {
                self.conclude(record, outcome, effects);
            }
        }
        let (outcome, effects) = self.anomaly(followed).unwrap_or_else(|| (self.final_location(followed), Vec::new()));
        self.conclude(followed, outcome, effects);
    }

    fn conclude(&mut self, record: usize, outcome: RecordOutcome, effects: Vec<Effect>) {
        self.add_record_step(
            SceneStepKind::End,
            [record],
            Caption::Ending { record: self.participants.describe([record]), fate: outcome },
            effects,
        );
    }

    fn final_location(&self, record: usize) -> RecordOutcome {
        let Some(offset) = self.stored.get(&record) else { return RecordOutcome::NeverWritten };
        match (self.live_replica_count(record), self.expired.get(&record)) {
            (0, _) if self.logs.keys().any(|broker| self.has(*broker, record)) => RecordOutcome::OnlyOnDownBroker,
            (0, Some(deletion)) => RecordOutcome::Deleted(*deletion),
            (0, None) => RecordOutcome::Discarded,
            // Followers truncate to match the leader and consumers fetch from the leader, so a record is not safe unless the leader
            // has it.
            (brokers, _) if self.leader.is_some_and(|leader| !self.has(leader, record)) => RecordOutcome::NotOnLeader { brokers },
            _ if self.open_transaction_offsets.contains(offset) => RecordOutcome::InOpenTransaction,
            (brokers, _) => RecordOutcome::Safe { brokers },
        }
    }

    /// If a record was lost, aborted, skipped, duplicated or reprocessed, returns that outcome and the visual changes that show it.
    /// A record can have several of these outcomes, so they are tested from the most serious to the least serious.
    fn anomaly(&self, record: usize) -> Option<(RecordOutcome, Vec<Effect>)> {
        let (participants, record_index) = (self.participants, self.record_index);
        let history = &participants.records.get(record)?.history;
        let unread = || (0..participants.consumers.len()).filter(|consumer| !self.read.contains_key(&(*consumer, record)));
        let missing = |consumer: usize, badge| {
            let client = Participant::Consumer(consumer);
            [Effect::Show(Overlay::ListEntry { client, record, is_missing: true }, 0), note(client, record, badge, 0)]
        };
        // A record that retention has deleted is not lost, and neither is a record that was never acknowledged.
        let is_gone = !self.logs.keys().any(|broker| self.has(*broker, record)) && !self.expired.contains_key(&record);
        if is_gone && self.sends.get(&record) == Some(&SendState::Acknowledged) {
            let alive = participants
                .replicas
                .iter()
                .filter_map(|broker| participants.brokers.get(*broker))
                .filter(|broker| !self.dead.contains(broker));
            let placeholders =
                alive.filter_map(|broker| self.placeholder(*broker, record)).map(|placeholder| Effect::Show(placeholder, 0));
            return Some((
                RecordOutcome::Lost,
                placeholders.chain(unread().flat_map(|consumer| missing(consumer, Badge::Missing))).collect(),
            ));
        }
        if record_index.is_aborted(history) {
            let hidden_from = unread().map(|consumer| participants.actor(Participant::Consumer(consumer))).collect();
            return Some((
                RecordOutcome::Aborted { hidden_from },
                unread().flat_map(|consumer| missing(consumer, Badge::Hidden)).collect(),
            ));
        }
        if let Some(consumer) = participants.consumers.iter().position(|consumer| record_index.is_skipped(history, *consumer)) {
            return Some((
                RecordOutcome::Skipped { consumer: participants.actor(Participant::Consumer(consumer)) },
                missing(consumer, Badge::Skipped).into(),
            ));
        }
        // Several copies are duplicates only if the application sent the record once, so that a retry must have caused them.
        let occurrences =
            self.logs.values().map(|log| log.values().filter(|candidate| **candidate == record).count()).max().unwrap_or(0);
        if occurrences > 1 && history.sends == 1 {
            return Some((RecordOutcome::Duplicated { copies: occurrences }, Vec::new()));
        }
        // The last possibility is that a consumer processed the record again. Otherwise, the record had no problem.
        let processors = record_index
            .processors(history, *participants.consumers.iter().find(|consumer| record_index.is_reprocessed(history, **consumer))?);
        let consumers = processors.iter().collect::<BTreeSet<_>>().into_iter().map(|by| self.actor(*by)).collect();
        Some((RecordOutcome::Reprocessed { count: processors.len(), consumers }, Vec::new()))
    }
}
