//! The canonical encoding of requests, which session files use to store the requests of external
//! clients.
//!
//! Responses have no canonical encoding, because replaying a session regenerates them.

use super::*;
use crate::config::IsolationLevel;
use crate::event::canonical::{tagged_enum, tagged_union};

tagged_enum!(IsolationLevel { 0 ReadUncommitted, 1 ReadCommitted });

tagged_union!(OffsetSpec, "ListOffsets target", {
    0 Earliest, 1 Latest, 2 LastStable, 3 LogEnd, 4 MaxTimestamp, 5 Timestamp(time), 6 StableTimestamp(time),
});
