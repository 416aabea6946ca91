//! Keeps the values and headers of an application's records out of reports and traces.
//!
//! A value can hold a card number, and a header a bearer token. Unless the user asks for them, each
//! is replaced by its digest and its size, as in `#5d41402abc4b (22 bytes)`. Equal values get equal
//! replacements, so records that are matched by their values still match. Keys stay, because they
//! name the records.

use std::borrow::Cow;
use std::sync::Arc;

use bytes::Bytes;
use xxhash_rust::xxh64::xxh64;

use tribunal_model::event::{ClientFact, Event, Fact};
use tribunal_model::internal::{Note, NoteContent};

/// The length of the longest number that [`Values::compared`] always shows. The number of a card or
/// an account is longer.
const NUMBER_LENGTH_MAX: usize = 8;

/// Whether the values of an application's records are shown.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Values {
    #[default]
    Shown,
    Hidden,
}

impl Values {
    /// Returns a value or its replacement.
    #[must_use]
    pub fn apply(self, value: &[u8]) -> Cow<'_, [u8]> {
        if self == Self::Shown || value.is_empty() {
            return Cow::Borrowed(value);
        }
        let unit = if value.len() == 1 { "byte" } else { "bytes" };
        let digest = xxh64(value, 0) >> 16;
        Cow::Owned(format!("#{digest:012x} ({} {unit})", value.len()).into_bytes())
    }

    /// Like [`Values::apply`], for a value that differs from the expected one. A count or an amount
    /// is the result of such a comparison, so a short number is shown.
    #[must_use]
    pub fn compared(self, value: &[u8]) -> Cow<'_, [u8]> {
        let is_numeric = |byte: &u8| byte.is_ascii_digit() || b"-.\" ".contains(byte);
        if value.len() <= NUMBER_LENGTH_MAX && value.iter().all(is_numeric) {
            return Cow::Borrowed(value);
        }
        self.apply(value)
    }
}

fn hide(value: &mut Bytes) {
    *value = Values::Hidden.apply(value).into_owned().into();
}

/// Replaces the value of the record that an event sends. No other event holds a value.
pub fn hide_value(event: &mut Event) {
    if let Fact::Client(ClientFact::SendInvoked { record, .. }) = &mut event.fact {
        Arc::make_mut(record).value.iter_mut().for_each(hide);
    }
}

/// Replaces the names and the values of the headers that a note holds.
pub fn hide_headers(note: &mut Note) {
    let NoteContent::Headers(record) = &mut note.content else { return };
    for (name, value) in &mut Arc::make_mut(record).headers {
        hide(name);
        value.iter_mut().for_each(hide);
    }
}
