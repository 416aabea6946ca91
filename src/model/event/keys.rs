//! Formats record keys as text. Keys in `__consumer_offsets` are decoded as follows:
//!
//! ```text
//!  packers orders-0        the committed offset of the group `packers` for orders-0
//!  packers                 the group's metadata
//!  packers c1-1.1          the member c1-1.1; the suffixes `target` and `current` denote the member's assignments
//! ```
//!
//! Invariant: every record key is formatted by this module, so that event lines, explanations, the terminal UI and `dump` all
//! display a key in the same way.

use std::borrow::Cow;

use super::canonical::{Field, unknown};
use super::{GroupKey, OFFSETS_TOPIC, TRANSACTIONS_TOPIC, TransactionalId};
use crate::error::StorageError;

/// Encodes the key of a `__transaction_state` record, which consists of version 0 followed by the transactional ID (Kafka's
/// `TransactionLogKey`).
#[must_use]
pub fn transaction_key(id: &TransactionalId) -> Vec<u8> {
    let mut key = Vec::new();
    0_u16.put(&mut key);
    id.put(&mut key);
    key
}

/// Decodes the transactional ID from a key. Returns [`StorageError::Truncated`] or [`StorageError::Corrupt`] if the bytes are not a
/// valid key.
pub fn transactional_id_of(mut key: &[u8]) -> Result<TransactionalId, StorageError> {
    let version = u16::take(&mut key)?;
    let id = TransactionalId::take(&mut key)?;
    if version == 0 && key.is_empty() { Ok(id) } else { Err(unknown("transaction record", version)) }
}

/// The encoding of a partition's record keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Keys {
    /// The application defines the encoding.
    Users,
    /// Each key is an encoded [`GroupKey`].
    Groups,
    /// Each key is encoded by [`transaction_key`].
    Transactions,
}

impl Keys {
    /// Returns the key encoding for a partition name such as `orders-0`.
    #[must_use]
    pub fn of(partition: &str) -> Self {
        let topic = partition.rsplit_once('-').map_or(partition, |(topic, _)| topic);
        match topic {
            OFFSETS_TOPIC => Self::Groups,
            TRANSACTIONS_TOPIC => Self::Transactions,
            _ => Self::Users,
        }
    }

    /// Returns the maximum width of a record key in the terminal UI, in columns.
    #[must_use]
    pub fn longest(self) -> usize {
        match self {
            Self::Users => 6,
            Self::Groups | Self::Transactions => 14,
        }
    }

    /// Formats a record key as text, using `most` as the character limit.
    #[must_use]
    pub fn words(self, key: &[u8], most: usize) -> String {
        if self == Self::Transactions
            && let Ok(id) = transactional_id_of(key)
        {
            return readable(id.as_bytes(), most);
        }
        let read = GroupKey::decode(key).ok().filter(|_| self == Self::Groups);
        let Some(read) = read else { return readable(key, most) };
        let group = read.group();
        let (words, more) = match &read {
            GroupKey::Offset(_, at) => (format!("{group} {at}"), ""),
            GroupKey::Classic(_) | GroupKey::Group(_) | GroupKey::ShareGroup(_) => (group.to_string(), ""),
            GroupKey::TargetEpoch(_) => (format!("{group} target"), ""),
            GroupKey::SharePartitions(_) => (group.to_string(), " partitions"),
            GroupKey::Member(_, member) | GroupKey::ShareMember(_, member) => (format!("{group} {member}"), ""),
            GroupKey::Target(_, member) => (format!("{group} {member}"), " target"),
            GroupKey::Current(_, member) => (format!("{group} {member}"), " current"),
        };
        // For a group member's record, append the record type only if the text stays within `most` characters.
        let full = format!("{words}{more}");
        readable(if full.chars().count() <= most { full.as_bytes() } else { words.as_bytes() }, most)
    }
}

/// Converts bytes to text that is safe to print. Control characters and bidirectional formatting characters are escaped as in Rust
/// (`\u{1b}`), and invalid UTF-8 bytes are written in the form `\xff`.
#[must_use]
pub fn escaped(bytes: &[u8]) -> String {
    let mut text = String::with_capacity(bytes.len());
    for part in bytes.utf8_chunks() {
        for letter in part.valid().chars() {
            if is_plain(letter) { text.push(letter) } else { text.extend(letter.escape_default()) }
        }
        for byte in part.invalid() {
            text.push_str(&format!("\\x{byte:02x}"));
        }
    }
    text
}

/// Escapes line breaks and the other characters that are not safe to print, so that user-supplied text stays on its line and cannot
/// control a terminal. Text that needs no escaping is returned without being copied.
#[must_use]
pub fn one_line<'t>(text: impl Into<Cow<'t, str>>) -> Cow<'t, str> {
    let text = text.into();
    if text.chars().all(is_plain) { text } else { Cow::Owned(escaped(text.as_bytes())) }
}

/// Returns whether the character is safe to print to a terminal.
#[must_use]
pub fn is_plain(letter: char) -> bool {
    let turns_text_round = matches!(letter, '\u{200e}' | '\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
    !letter.is_control() && !turns_text_round
}

/// Formats bytes as text if they are valid UTF-8 without a zero byte, and as hexadecimal digits otherwise. The `most` parameter
/// limits the number of characters in the result.
#[must_use]
pub fn readable(bytes: &[u8], most: usize) -> String {
    // Binary-encoded numbers usually contain zero bytes, whereas text does not.
    let is_text = !bytes.is_empty() && !bytes.contains(&0) && std::str::from_utf8(bytes).is_ok();
    let text = if is_text { escaped(bytes) } else { bytes.iter().map(|byte| format!("{byte:02x}")).collect() };
    if text.chars().count() <= most {
        return text;
    }
    let mut short: String = text.chars().take(most.saturating_sub(1)).collect();
    short.push('…');
    short
}
