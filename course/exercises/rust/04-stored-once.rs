//! Decodes the producer events that the `stored_once` property receives.

use kafka::answer::stored_once as property;
use kafka::{Offset, RecordId, SendEvent as Event};

use super::Words;

fn event(words: &mut Words) -> Event {
    let (is_stored, record) = (words.number() == 1, RecordId(words.number()));
    let offset = Offset(words.number());
    if is_stored { Event::Stored { record, offset } } else { Event::Sent { record } }
}
