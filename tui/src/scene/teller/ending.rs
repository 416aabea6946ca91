//! The last sentences: what became of the records. They come from the logs and the readers, never from what the scenario expects.

use std::collections::BTreeSet;

use super::{SendState, Teller, note};
use crate::scene::cast::listed;
use crate::scene::moment::{Act, MomentKind, Node, Seen};

impl Teller<'_> {
    pub(super) fn end(&mut self) {
        let followed = self.cast.followed;
        for record in (0..self.cast.records.len()).filter(|record| *record != followed) {
            if let Some((say, acts)) = self.trouble(record) {
                self.say_of(MomentKind::End, [record], say, acts);
            }
        }
        let (say, acts) = self.trouble(followed).unwrap_or_else(|| (self.whereabouts(followed), Vec::new()));
        self.say_of(MomentKind::End, [followed], say, acts);
    }

    fn whereabouts(&self, record: usize) -> String {
        let words = self.subject(record);
        let owners = self.owners(record);
        let machines = if owners == 1 { "1 machine".to_owned() } else { format!("{owners} machines") };
        let Some(offset) = self.stored.get(&record) else { return format!("{words} was never stored.") };
        match (owners, self.expired.get(&record)) {
            (0, _) if self.logs.keys().any(|broker| self.has(*broker, record)) => {
                format!("{words} is only on a machine that is down.")
            }
            (0, Some(why)) => format!("{words} is deleted, {why}."),
            (0, None) => format!("{words} is not stored, and nobody said it was."),
            // Followers match their leader, and readers ask it: what it lacks is not safe.
            _ if self.leader.is_some_and(|leader| !self.has(leader, record)) => {
                format!("{words} is on {machines}, but not on the leader.")
            }
            _ if self.undecided.contains(offset) => format!("{words} is stored, but its transaction is still open."),
            _ => format!("{words} is safe, on {machines}."),
        }
    }

    fn subject(&self, record: usize) -> String {
        crate::scene::cast::capital(&self.cast.words([record]))
    }

    /// What went wrong with a record, if anything did.
    fn trouble(&self, record: usize) -> Option<(String, Vec<Act>)> {
        let (cast, survey) = (self.cast, self.survey);
        let life = &cast.records.get(record)?.life;
        let (subject, words) = (self.subject(record), cast.words([record]));
        let unread = || (0..cast.readers.len()).filter(|reader| !self.read.contains_key(&(*reader, record)));
        let missing = |reader: usize, word| {
            let client = Node::Reader(reader);
            [Act::See(Seen::Line { client, record, is_missing: true }, 0), note(client, record, word, 0)]
        };
        let is_gone = !self.logs.keys().any(|broker| self.has(*broker, record)) && !self.expired.contains_key(&record);
        if is_gone && self.sends.get(&record) == Some(&SendState::Answered) {
            let alive =
                cast.replicas.iter().filter_map(|broker| cast.brokers.get(*broker)).filter(|broker| !self.dead.contains(broker));
            let holes = alive.filter_map(|broker| self.hole(*broker, record)).map(|hole| Act::See(hole, 0));
            let shop = cast.name(Node::Shop).replace("the ", "The ");
            let acts = holes.chain(unread().flat_map(|reader| missing(reader, "missing"))).collect();
            return Some((format!("{subject} is lost. {shop} was told “stored”."), acts));
        }
        if survey.is_aborted(life) {
            let names: Vec<String> = unread().map(|reader| cast.name(Node::Reader(reader))).collect();
            let rest = if names.is_empty() { String::new() } else { format!(": {} never got it", listed(&names)) };
            return Some((format!("{subject} is aborted{rest}."), unread().flat_map(|reader| missing(reader, "hidden")).collect()));
        }
        if let Some(reader) = cast.readers.iter().position(|reader| survey.is_skipped(life, *reader)) {
            let say = format!("{} never did the work for {words}.", cast.name(Node::Reader(reader)));
            return Some((say, missing(reader, "skipped").into()));
        }
        let copies = self.logs.values().map(|log| log.values().filter(|known| **known == record).count()).max().unwrap_or(0);
        if copies > 1 && life.sends == 1 {
            return Some((format!("{subject} is in the log {}.", times(copies)), Vec::new()));
        }
        let handlers = survey.handlers(life, *cast.readers.iter().find(|reader| survey.is_repeated(life, **reader))?);
        let names: Vec<String> = handlers.iter().collect::<BTreeSet<_>>().into_iter().map(|by| self.name(*by)).collect();
        Some((format!("The work for {words} was done {}, by {}.", times(handlers.len()), listed(&names)), Vec::new()))
    }
}

fn times(count: usize) -> String {
    if count == 2 { "twice".to_owned() } else { format!("{count} times") }
}
