//! The names of messages in pinned choices and faults. A request is named after its API, and a response has the same name with the
//! suffix `-response`.

use crate::event::ApiKey;

pub(in crate::scenario) use crate::protocol::{API_WORDS as MESSAGE_WORDS, APIS_BY_WORD as MESSAGES};

pub(in crate::scenario) fn api_of(word: &str) -> Option<ApiKey> {
    MESSAGES.iter().find(|(name, _)| *name == word).map(|(_, api)| *api)
}
