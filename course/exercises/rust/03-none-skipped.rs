//! Decodes the consumer group events that the `none_skipped` property receives.

use kafka::answer::none_skipped as property;
use kafka::{GroupEvent as Event, Offset};

use super::Words;

fn event(words: &mut Words) -> Event {
    match words.number() {
        0 => Event::Reads { from: Offset(words.number()) },
        1 => Event::Processed { offset: Offset(words.number()) },
        _ => Event::Committed { next: Offset(words.number()) },
    }
}
