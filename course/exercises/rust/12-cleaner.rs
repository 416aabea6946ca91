//! Test inputs and output formatting for the log cleaner exercise.

use std::fmt;

use kafka::{CleaningReason, Offset, SeenRecord};

use super::Words;

#[derive(Clone)]
pub struct Question {
    offset: Offset,
    key: Option<Vec<u8>>,
    value: Option<Vec<u8>>,
    newest: Option<Offset>,
    mapped: Option<Offset>,
    is_due: bool,
}

pub type Reply = Option<CleaningReason>;

impl Question {
    fn record(&self) -> SeenRecord<'_> {
        SeenRecord { offset: self.offset, key: self.key.as_deref(), value: self.value.as_deref() }
    }
}

pub fn read(words: &mut Words) -> Question {
    Question {
        offset: Offset(words.number()),
        key: words.maybe_text(),
        value: words.maybe_text(),
        newest: words.maybe_number().map(Offset),
        mapped: words.maybe_number().map(Offset),
        is_due: words.number() == 1,
    }
}

pub fn yours(asked: &Question) -> Reply {
    kafka::answer::why_dropped(&asked.record(), asked.newest, asked.mapped, asked.is_due)
}

pub fn kafkas(asked: &Question) -> Reply {
    kafka::why_dropped(&asked.record(), asked.newest, asked.mapped, asked.is_due)
}

pub fn written(reply: &Reply) -> String {
    reply.map_or_else(|| "-".to_owned(), |reason| format!("{reason:?}"))
}

pub fn shown(reply: &Reply) -> String {
    format!("{reply:?}")
}

/// Generates every kind of record in combination with every possible state of the offset map.
pub fn situations(seed: u64) -> Vec<Question> {
    let first = seed % 5;
    let mut all = Vec::new();
    for (key, value) in [(true, true), (true, false), (false, true)] {
        for is_due in [false, true] {
            for mapped in [None, Some(first), Some(first + 1), Some(first + 2)] {
                let offset = first + 1;
                // The offset map holds the latest offset of each key up to `mapped`. If the map has no entry for this key, the
                // record is in the part of the log that was already clean.
                let newest = mapped.filter(|_| key).map_or(vec![None], |mapped| {
                    let is_possible = |newest: &u64| mapped < offset || *newest >= offset;
                    std::iter::once(None).chain((first..=mapped).filter(is_possible).map(Some)).collect()
                });
                all.extend(newest.into_iter().map(|newest| Question {
                    offset: Offset(offset),
                    key: key.then(|| b"Bob".to_vec()),
                    value: value.then(|| b"bed 4".to_vec()),
                    newest: newest.map(Offset),
                    mapped: mapped.map(Offset),
                    is_due,
                }));
            }
        }
    }
    all
}

impl fmt::Display for Question {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kind = if self.value.is_some() { "record" } else { "tombstone" };
        let key = self.key.as_ref().map_or("no key".to_owned(), |key| format!("the key {}", String::from_utf8_lossy(key)));
        write!(f, "The {kind} at offset {} has {key}. ", self.offset.0)?;
        match self.mapped {
            Some(mapped) => write!(f, "The cleaner has scanned up to offset {}", mapped.0)?,
            None => write!(f, "The cleaner has not scanned any records yet")?,
        }
        if let Some(newest) = self.newest {
            write!(f, ", and the latest record with this key is at offset {}", newest.0)?;
        }
        if self.value.is_none() {
            write!(f, ". The tombstone's delete horizon has {}", if self.is_due { "passed" } else { "not passed" })?;
        }
        Ok(())
    }
}
