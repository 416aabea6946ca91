//! The metadata log and its quorum: how records are replicated to a majority of the voters, and how all other servers follow. As
//! in KRaft, followers and observers fetch, and a fetch at an offset acknowledges everything below it.
//!
//! | file | content |
//! |---|---|
//! | [`quorum`] | majorities, elections, successors: pure arithmetic |
//! | [`state`] | the files with epoch, vote and directory id |
//! | [`voters`] | the sets of voters, and from which offset each is in force |
//! | `metadata_log` | one copy of the log, with its snapshots and its voters |
//! | `snapshot`, `download` | a snapshot as bytes and as a file; fetching one |
//! | [`node`] | a server of the quorum: its roles, all transitions between them, its interface |
//! | `outside` | the server's configuration, and the news for its owner |
//! | `member` | the state that a server has in every role, and changes of its role |
//! | `post` | dispatch of timers, requests and answers |
//! | `election` | voting |
//! | `leader`, `leading` | the leader: appending, flushing, committing, serving fetches |
//! | `membership` | adding, removing and updating voters |
//! | `following` | fetching from the leader |
//! | `peers` | one request at a time to each peer, with timeout and back-off |
//! | [`observer`] | a broker's own copy of the log |
//! | `reading` | reading the metadata records between two offsets |
//!
//! Invariant: a record is committed only if a majority of the voters has flushed it, and the same holds for a record of the
//! leader's own epoch at or after it. No server truncates below the high watermark that it knows. In one epoch a voter votes
//! once, so at most one leader is elected.
//!
//! Called by: the controller ([`RaftNode`]), every broker ([`Observer`]). Source: KIP-595, KIP-630, KIP-853, KIP-996.
//!
//! Tests: situations in `tests/machines/golden/raft`; laws in `tests/machines/properties/raft.rs`,
//! `tests/machines/properties/metadata_log.rs`.

mod download;
mod election;
mod following;
mod leader;
mod leading;
mod member;
mod membership;
mod metadata_log;
pub mod node;
pub mod observer;
mod outside;
mod peers;
mod post;
pub mod quorum;
mod reading;
mod snapshot;
pub mod state;
pub mod voters;

pub use leader::Commit;
pub use node::RaftNode;
pub use observer::{Drained, Observer, ObserverSetup};
pub use outside::{RaftNews, RaftSetup};

use crate::log::PartitionLog;
use tribunal_model::config::{BrokerConfig, Profile, TopicConfig};
use tribunal_model::context::Context;
use tribunal_model::error::{ErrorCode, StorageError};
use tribunal_model::ids::{BrokerId, ProcessId};
use tribunal_model::time::Duration;

/// The configuration of the metadata log, which topic defaults do not affect: nothing is deleted by retention, the size of
/// batches is not limited, and no timestamp is rejected (KIP-595).
fn log_config(config: &BrokerConfig) -> TopicConfig {
    TopicConfig {
        segment_bytes: config.metadata_log_segment_bytes,
        max_message_bytes: u32::MAX,
        message_timestamp_before_max: Duration::MAX,
        message_timestamp_after_max: Duration::MAX,
        ..TopicConfig::of(Profile::Kafka)
    }
}

/// A server's node id in requests and logs.
fn voter_number(voter: ProcessId) -> BrokerId {
    BrokerId::of(voter).expect("only servers vote")
}

/// The server with this node id. Errors: [`StorageError::Corrupt`] for an id that no server has.
fn server(id: i32) -> Result<ProcessId, StorageError> {
    let number = u16::try_from(id).map_err(|_| StorageError::Corrupt { what: "voter", why: format!("node {id}") })?;
    Ok(BrokerId(number).process())
}

/// Ends the process if the metadata log cannot be written, as Kafka's fatal fault handler does.
fn or_halt<T>(result: Result<T, StorageError>, cx: &mut Context<'_>) -> Option<T> {
    result.map_err(|fault| cx.halt(format!("the metadata log failed: {fault}"))).ok()
}

/// The fault behind an error of the log, which must accept every record here.
fn refused(log: &PartitionLog, code: ErrorCode) -> StorageError {
    match code {
        ErrorCode::KafkaStorageError => log.fenced_by().cloned().unwrap_or_else(|| StorageError::Io(log.partition().to_string())),
        code => StorageError::Corrupt { what: "metadata log", why: code.to_string() },
    }
}
