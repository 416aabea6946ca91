//! The names of messages in pinned choices and faults. A request is named after its API, and a
//! response has the same name with the suffix `-response`.

use tribunal_model::event::ApiKey;

pub(crate) use tribunal_model::protocol::{API_WORDS as MESSAGE_WORDS, APIS_BY_WORD as MESSAGES};

pub(crate) fn api_by_name(api_name: &str) -> Option<ApiKey> {
    MESSAGES.iter().find(|(name, _)| *name == api_name).map(|(_, api)| *api)
}
