//! Text search over events and records. If the search text is a record key, the search matches that
//! record. For example, `E` finds the steps of the record with key `E` instead of every word that
//! contains that letter.

use tribunal_core::event::{ClientFact, Event, Fact, SentRecord};
use tribunal_core::ids::Step;

use super::{Model, Recording};

/// The pattern to search for.
enum SearchPattern {
    /// A record key, matched exactly.
    Key(String),
    /// Arbitrary text, converted to lowercase.
    Text(String),
}

impl Recording {
    fn pattern(&self, text: &str) -> SearchPattern {
        let is_key = |event: &Event| {
            sent(event).is_some_and(|record| record.key.as_deref() == Some(text.as_bytes()))
        };
        if self.events().iter().any(is_key) {
            SearchPattern::Key(text.to_owned())
        } else {
            SearchPattern::Text(text.to_lowercase())
        }
    }

    /// Returns whether the pattern occurs in a step's event text, in its process name or in a
    /// record that the step sends.
    fn matches_step(&self, step: Step, pattern: &SearchPattern) -> bool {
        let Some(event) = self.trace.event(step) else { return false };
        let event_text = || event.text(&self.names, self.events()).words;
        match pattern {
            SearchPattern::Key(key) => has_word(&event_text(), key),
            SearchPattern::Text(text) => {
                sent(event).is_some_and(|record| has_value(record, text))
                    || self.names.process(event.process).to_lowercase().contains(text)
                    || event_text().to_lowercase().contains(text)
            }
        }
    }
}

/// Returns whether `text` contains `word` as a whole word.
fn has_word(text: &str, word: &str) -> bool {
    let is_end = |ch: Option<char>| ch.is_none_or(|ch| !ch.is_alphanumeric());
    text.match_indices(word).any(|(at, _)| {
        let (before, after) =
            (text.get(..at).unwrap_or_default(), text.get(at + word.len()..).unwrap_or_default());
        is_end(before.chars().next_back()) && is_end(after.chars().next())
    })
}

fn sent(event: &Event) -> Option<&SentRecord> {
    match &event.fact {
        Fact::Client(ClientFact::SendInvoked { record, .. }) => Some(record),
        _ => None,
    }
}

/// Returns whether a record's value contains the text. The record key is not searched here, because
/// it is already part of the event text.
fn has_value(record: &SentRecord, text: &str) -> bool {
    record
        .value
        .as_ref()
        .is_some_and(|value| String::from_utf8_lossy(value).to_lowercase().contains(text))
}

impl Model {
    /// Moves to the next or previous key event that matches the search text, wrapping around at
    /// either end of the run.
    pub(super) fn find(&mut self, is_forward: bool) {
        let Some(query) = self.searched.clone() else { return };
        self.is_playing = false;
        let recording = std::sync::Arc::clone(&self.recording);
        let pattern = recording.pattern(&query);
        let (cursor, key_events) = (self.cursor(), &recording.beats);
        let is_found = |step: &&Step| recording.matches_step(**step, &pattern);
        let (before, after) =
            key_events.split_at(key_events.partition_point(|key_event| *key_event <= cursor));
        let found = if is_forward {
            after.iter().chain(before).find(is_found)
        } else {
            let earlier = before.strip_suffix(&[cursor]).unwrap_or(before);
            earlier.iter().rev().chain(after.iter().rev()).find(is_found)
        };
        let Some(step) = found.copied() else {
            self.searched = None;
            self.notice = Some(format!("no event or record in this run matches `{query}`"));
            return;
        };
        let has_wrapped = (step <= cursor) == is_forward;
        self.move_to(step);
        let wrap_note = if has_wrapped { " (search wrapped around)" } else { "" };
        self.notice = Some(format!("found `{query}`; press [ or ] for other matches{wrap_note}"));
    }
}
