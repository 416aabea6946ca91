//! The canonical encoding of requests, which session files use to store the requests of external clients.
//!
//! Responses have no canonical encoding, because replaying a session regenerates them.

use super::*;
use crate::config::IsolationLevel;
use crate::error::StorageError;
use crate::event::canonical::{Field, tagged_enum, unknown};
use crate::time::Timestamp;

tagged_enum!(IsolationLevel { 0 ReadUncommitted, 1 ReadCommitted });

impl Field for OffsetSpec {
    fn put(&self, out: &mut Vec<u8>) {
        let (tag, time): (u8, _) = match self {
            Self::Earliest => (0, None),
            Self::Latest => (1, None),
            Self::LastStable => (2, None),
            Self::LogEnd => (3, None),
            Self::MaxTimestamp => (4, None),
            Self::Timestamp(time) => (5, Some(time)),
            Self::StableTimestamp(time) => (6, Some(time)),
        };
        tag.put(out);
        time.into_iter().for_each(|time| time.put(out));
    }
    fn take(input: &mut &[u8]) -> Result<Self, StorageError> {
        match u8::take(input)? {
            0 => Ok(Self::Earliest),
            1 => Ok(Self::Latest),
            2 => Ok(Self::LastStable),
            3 => Ok(Self::LogEnd),
            4 => Ok(Self::MaxTimestamp),
            5 => Timestamp::take(input).map(Self::Timestamp),
            6 => Timestamp::take(input).map(Self::StableTimestamp),
            tag => Err(unknown("ListOffsets target", tag)),
        }
    }
}
