//! Formats record keys as text. Keys in `__consumer_offsets` are decoded as follows:
//!
//! ```text
//!  packers orders-0        the committed offset of the group `packers` for orders-0
//!  packers                 the group's metadata
//!  packers c1-1.1          the member c1-1.1; the suffixes `target` and `current` denote the member's assignments
//! ```
//!
//! Invariant: every record key is formatted by this module, so that event lines, explanations, the
//! terminal UI and `dump` all display a key in the same way.

use std::borrow::Cow;

use super::canonical::{Field, unknown};
use super::group_key::PatternKey;
use super::{GroupKey, OFFSETS_TOPIC, TRANSACTIONS_TOPIC, TransactionalId};
use crate::error::StorageError;

/// Encodes the key of a `__transaction_state` record, which consists of version 0 followed by the
/// transactional ID (Kafka's `TransactionLogKey`).
#[must_use]
pub fn transaction_key(id: &TransactionalId) -> Vec<u8> {
    let mut key = Vec::new();
    0_u16.put(&mut key);
    id.put(&mut key);
    key
}

/// Decodes the transactional ID from a key. Returns [`StorageError::Truncated`] or
/// [`StorageError::Corrupt`] if the bytes are not a valid key.
pub fn transactional_id_of(mut key: &[u8]) -> Result<TransactionalId, StorageError> {
    let version = u16::take(&mut key)?;
    let id = TransactionalId::take(&mut key)?;
    if version == 0 && key.is_empty() {
        Ok(id)
    } else {
        Err(unknown("transaction record", version))
    }
}

/// The encoding of a partition's record keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyEncoding {
    /// The application defines the encoding.
    Users,
    /// Each key is an encoded [`GroupKey`].
    Groups,
    /// Each key is encoded by [`transaction_key`].
    Transactions,
}

impl KeyEncoding {
    /// Returns the key encoding for a partition name such as `orders-0`.
    #[must_use]
    pub fn for_partition(partition: &str) -> Self {
        let topic = partition.rsplit_once('-').map_or(partition, |(topic, _)| topic);
        match topic {
            OFFSETS_TOPIC => Self::Groups,
            TRANSACTIONS_TOPIC => Self::Transactions,
            _ => Self::Users,
        }
    }

    /// Returns the maximum width of a record key in the terminal UI, in columns.
    #[must_use]
    pub fn max_width(self) -> usize {
        match self {
            Self::Users => 6,
            Self::Groups | Self::Transactions => 14,
        }
    }

    /// Formats a record key as text, using `max_chars` as the character limit.
    #[must_use]
    pub fn format_key(self, key: &[u8], max_chars: usize) -> String {
        if self == Self::Transactions
            && let Ok(id) = transactional_id_of(key)
        {
            return readable(id.as_bytes(), max_chars);
        }
        if self == Self::Groups
            && let Some(PatternKey { group, pattern }) = PatternKey::decode(key)
        {
            return readable(format!("{group} {pattern}").as_bytes(), max_chars);
        }
        let decoded = GroupKey::decode(key).ok().filter(|_| self == Self::Groups);
        let Some(decoded) = decoded else { return readable(key, max_chars) };
        let group = decoded.group();
        let (format_key, suffix) = match &decoded {
            GroupKey::Offset(_, partition) => (format!("{group} {partition}"), ""),
            GroupKey::Classic(_) | GroupKey::Group(_) | GroupKey::ShareGroup(_) => {
                (group.to_string(), "")
            }
            GroupKey::TargetEpoch(_) => (format!("{group} target"), ""),
            GroupKey::SharePartitions(_) => (group.to_string(), " partitions"),
            GroupKey::Member(_, member) | GroupKey::ShareMember(_, member) => {
                (format!("{group} {member}"), "")
            }
            GroupKey::Target(_, member) => (format!("{group} {member}"), " target"),
            GroupKey::Current(_, member) => (format!("{group} {member}"), " current"),
        };
        // For a group member's record, append the record type only if the text stays within
        // `max_chars` characters.
        let full = format!("{format_key}{suffix}");
        readable(
            if full.chars().count() <= max_chars { full.as_bytes() } else { format_key.as_bytes() },
            max_chars,
        )
    }
}

/// Converts bytes to text that is safe to print. Control characters and bidirectional formatting
/// characters are escaped as in Rust (`\u{1b}`), and invalid UTF-8 bytes are written in the form
/// `\xff`.
#[must_use]
pub fn escaped(bytes: &[u8]) -> String {
    let mut text = String::with_capacity(bytes.len());
    for part in bytes.utf8_chunks() {
        for character in part.valid().chars() {
            if is_printable(character) {
                text.push(character);
            } else {
                text.extend(character.escape_default());
            }
        }
        for byte in part.invalid() {
            text.push_str(&format!("\\x{byte:02x}"));
        }
    }
    text
}

/// Escapes line breaks and the other characters that are not safe to print, so that user-supplied
/// text stays on its line and cannot control a terminal. Text that needs no escaping is returned
/// without being copied.
#[must_use]
pub fn one_line<'t>(text: impl Into<Cow<'t, str>>) -> Cow<'t, str> {
    let text = text.into();
    if text.chars().all(is_printable) { text } else { Cow::Owned(escaped(text.as_bytes())) }
}

/// Returns whether the character is safe to print to a terminal.
#[must_use]
pub fn is_printable(character: char) -> bool {
    let is_bidi_control = matches!(character, '\u{200e}' | '\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
    !character.is_control() && !is_bidi_control
}

/// Formats bytes as text if they are valid UTF-8 without a zero byte, and as hexadecimal digits
/// otherwise. The `max_chars` parameter limits the number of characters in the result.
#[must_use]
pub fn readable(bytes: &[u8], max_chars: usize) -> String {
    // Binary-encoded numbers usually contain zero bytes, whereas text does not.
    let is_text = !bytes.is_empty() && !bytes.contains(&0) && std::str::from_utf8(bytes).is_ok();
    let text = if is_text {
        escaped(bytes)
    } else {
        bytes.iter().map(|byte| format!("{byte:02x}")).collect()
    };
    if text.chars().count() <= max_chars {
        return text;
    }
    let mut truncated: String = text.chars().take(max_chars.saturating_sub(1)).collect();
    truncated.push('…');
    truncated
}
