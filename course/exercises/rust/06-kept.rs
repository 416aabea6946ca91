//! Decodes the log events that the `all_kept` property receives.

use kafka::answer::all_kept as property;
use kafka::{Acks, BrokerId, LogEvent as Event, Offset};

use super::Words;

fn event(words: &mut Words) -> Event {
    match words.number() {
        0 => Event::Appended { offset: Offset(words.number()) },
        1 => Event::Acknowledged { offset: Offset(words.number()), acks: Acks::Leader },
        2 => Event::Acknowledged { offset: Offset(words.number()), acks: Acks::All },
        broker => Event::Leads { broker: BrokerId(broker as u16 - 2), end: Offset(words.number()) },
    }
}
