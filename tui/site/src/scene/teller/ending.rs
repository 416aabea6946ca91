//! Creates the final animation steps, which report the outcome for each record. Outcomes are derived from the logs and the
//! consumers, never from the scenario's expectations.

use std::collections::BTreeSet;

use tribunal::trace::narration::caption::{Badge, Caption, Fate};

use super::{SendState, Teller, note};
use crate::scene::moment::{Act, MomentKind, Overlay, Participant};

impl Teller<'_> {
    pub(super) fn end(&mut self) {
        // The other records are mentioned only if they had a problem. The followed record always gets the last caption.
        let followed = self.cast.followed;
        for record in (0..self.cast.records.len()).filter(|record| *record != followed) {
            if let Some((fate, acts)) = self.trouble(record) {
                self.conclude(record, fate, acts);
            }
        }
        let (fate, acts) = self.trouble(followed).unwrap_or_else(|| (self.whereabouts(followed), Vec::new()));
        self.conclude(followed, fate, acts);
    }

    fn conclude(&mut self, record: usize, fate: Fate, acts: Vec<Act>) {
        self.say_of(MomentKind::End, [record], Caption::Ending { record: self.cast.describe([record]), fate }, acts);
    }

    fn whereabouts(&self, record: usize) -> Fate {
        let Some(offset) = self.stored.get(&record) else { return Fate::NeverWritten };
        match (self.owners(record), self.expired.get(&record)) {
            (0, _) if self.logs.keys().any(|broker| self.has(*broker, record)) => Fate::OnlyOnDownBroker,
            (0, Some(deletion)) => Fate::Deleted(*deletion),
            (0, None) => Fate::Discarded,
            // Followers truncate to match the leader and consumers fetch from the leader, so a record is not safe unless the leader
            // has it.
            (brokers, _) if self.leader.is_some_and(|leader| !self.has(leader, record)) => Fate::NotOnLeader { brokers },
            _ if self.undecided.contains(offset) => Fate::InOpenTransaction,
            (brokers, _) => Fate::Safe { brokers },
        }
    }

    /// If a record was lost, aborted, skipped, duplicated or reprocessed, returns that outcome and the visual changes that show it.
    /// A record can have several of these outcomes, so they are tested from the most serious to the least serious.
    fn trouble(&self, record: usize) -> Option<(Fate, Vec<Act>)> {
        let (cast, survey) = (self.cast, self.survey);
        let life = &cast.records.get(record)?.life;
        let unread = || (0..cast.readers.len()).filter(|reader| !self.read.contains_key(&(*reader, record)));
        let missing = |reader: usize, badge| {
            let client = Participant::Reader(reader);
            [Act::See(Overlay::Line { client, record, is_missing: true }, 0), note(client, record, badge, 0)]
        };
        // A record that retention has deleted is not lost, and neither is a record that was never acknowledged.
        let is_gone = !self.logs.keys().any(|broker| self.has(*broker, record)) && !self.expired.contains_key(&record);
        if is_gone && self.sends.get(&record) == Some(&SendState::Answered) {
            let alive =
                cast.replicas.iter().filter_map(|broker| cast.brokers.get(*broker)).filter(|broker| !self.dead.contains(broker));
            let holes = alive.filter_map(|broker| self.hole(*broker, record)).map(|hole| Act::See(hole, 0));
            return Some((Fate::Lost, holes.chain(unread().flat_map(|reader| missing(reader, Badge::Missing))).collect()));
        }
        if survey.is_aborted(life) {
            let hidden_from = unread().map(|reader| cast.actor(Participant::Reader(reader))).collect();
            return Some((Fate::Aborted { hidden_from }, unread().flat_map(|reader| missing(reader, Badge::Hidden)).collect()));
        }
        if let Some(reader) = cast.readers.iter().position(|reader| survey.is_skipped(life, *reader)) {
            return Some((
                Fate::Skipped { consumer: cast.actor(Participant::Reader(reader)) },
                missing(reader, Badge::Skipped).into(),
            ));
        }
        // Several copies are duplicates only if the application sent the record once, so that a retry must have caused them.
        let copies = self.logs.values().map(|log| log.values().filter(|known| **known == record).count()).max().unwrap_or(0);
        if copies > 1 && life.sends == 1 {
            return Some((Fate::Duplicated { copies }, Vec::new()));
        }
        // The last possibility is that a consumer processed the record again. Otherwise, the record had no problem.
        let handlers = survey.handlers(life, *cast.readers.iter().find(|reader| survey.is_repeated(life, **reader))?);
        let consumers = handlers.iter().collect::<BTreeSet<_>>().into_iter().map(|by| self.actor(*by)).collect();
        Some((Fate::Reprocessed { count: handlers.len(), consumers }, Vec::new()))
    }
}
