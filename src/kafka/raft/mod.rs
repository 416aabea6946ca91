//! KRaft, the Raft-based consensus protocol that replicates Kafka's metadata log.
//!
//! The metadata log records every change to the cluster's brokers, topics and partitions. A small
//! set of servers, the *voters*, elects one leader to append to the log, and that leader acts as
//! the active controller. Brokers replicate the log as *observers*, which do not vote. The quorum
//! stays available as long as a majority of the voters can communicate.
//!
//! # Leader election
//!
//! Time is divided into numbered *epochs*, which the Raft paper calls terms. A voter that stops
//! receiving responses from the leader first requests *pre-votes* to find out whether it could win
//! an election (KIP-996). If a majority agrees, the voter increments the epoch and requests real
//! votes. Each voter votes at most once per epoch, and only for a candidate whose log is at least
//! as up to date as its own. As a result, each epoch has at most one leader, and that leader has
//! every committed record. A leader resigns if a majority of the voters stops fetching from it.
//!
//! # Replication
//!
//! Unlike standard Raft, KRaft is pull-based (KIP-595). Followers and observers send Fetch requests
//! to the leader, and a fetch at an offset acknowledges every record below that offset. Each fetch
//! also includes the epoch of the sender's last record. If the logs have diverged, the leader
//! returns the point of divergence, and the sender truncates its log and fetches again.
//!
//! A record is committed only when a majority of the voters has flushed both that record and at
//! least one record from the current leader's epoch. The *high watermark* is the offset after the
//! last committed record. No server ever truncates its log below its last known high watermark.
//!
//! # Snapshots and voter changes
//!
//! A snapshot of the committed metadata replaces a prefix of the log, which keeps the log from
//! growing without bound (KIP-630). A replica that needs deleted records downloads a snapshot from
//! the leader instead. The voter set is also stored in the log, and an operator can add or remove
//! one voter at a time (KIP-853).
//!
//! # Code layout
//!
//! Each controller runs a [`RaftNode`], and each broker runs an [`Observer`].
//!
//! | file | content |
//! |---|---|
//! | [`quorum`] | pure functions for majorities, election results and successor backoff |
//! | [`state`] | the files that store the epoch, vote and directory ID |
//! | [`voters`] | voter sets and the offsets at which they take effect |
//! | `metadata_log` | the local log, including its snapshots and voter sets |
//! | `snapshot`, `download` | the snapshot file format and snapshot downloads |
//! | [`node`] | the public interface of a quorum server, and the table of role transitions |
//! | `interface` | the server's configuration and its notifications to the controller |
//! | `member` | the state shared by all roles, and the role transitions |
//! | `invariants` | assertions about a server's role, vote, timers and commits |
//! | `dispatch` | dispatch of timers, requests and responses |
//! | `election` | leader election |
//! | `leader`, `leader_replication` | appending, flushing, committing and serving fetches on the leader |
//! | `membership` | adding, removing and updating voters |
//! | `follower_replication` | fetching from the leader |
//! | `peers` | in-flight requests, timeouts and backoff for each peer |
//! | [`observer`] | a broker's replica of the log |
//! | `reading` | reading the metadata records between two offsets |
//!
//! Tests: golden scripts in `tests/machines/golden/raft`; property tests in
//! `tests/machines/properties/raft.rs`, `tests/machines/properties/metadata_log.rs`.

mod dispatch;
mod download;
mod election;
mod follower_replication;
mod interface;
mod invariants;
mod leader;
mod leader_replication;
mod member;
mod membership;
mod metadata_log;
pub mod node;
pub mod observer;
mod peers;
pub mod quorum;
mod reading;
mod shutdown;
mod snapshot;
pub mod state;
mod timers;
pub mod voters;

pub use interface::{RaftNotification, RaftSetup};
pub use leader::Commit;
pub use node::RaftNode;
pub use observer::{CommittedMetadata, Observer, ObserverSetup};

use crate::log::PartitionLog;
use tribunal_model::config::{BrokerConfig, Profile, TopicConfig};
use tribunal_model::context::Context;
use tribunal_model::error::{ErrorCode, StorageError};
use tribunal_model::ids::{BrokerId, ProcessId};
use tribunal_model::time::Duration;

/// Returns the configuration of the metadata log, which ignores the topic defaults. Retention never
/// deletes metadata records, the batch size is unlimited, and every timestamp is accepted
/// (KIP-595).
fn log_config(config: &BrokerConfig) -> TopicConfig {
    TopicConfig {
        segment_bytes: config.metadata_log_segment_bytes,
        max_message_bytes: u32::MAX,
        message_timestamp_before_max: Duration::MAX,
        message_timestamp_after_max: Duration::MAX,
        ..TopicConfig::of(Profile::Kafka)
    }
}

/// Returns the node ID that identifies a server in requests and logs.
fn node_id_of(voter: ProcessId) -> BrokerId {
    BrokerId::from_process(voter).expect("a voter must be a broker or a controller")
}

/// Returns the server with the given node ID, or [`StorageError::Corrupt`] if the ID is out of
/// range.
fn server(id: i32) -> Result<ProcessId, StorageError> {
    let number = u16::try_from(id)
        .map_err(|_| StorageError::Corrupt { what: "voter", why: format!("node {id}") })?;
    Ok(BrokerId(number).process())
}

/// Halts the process if an operation on the metadata log failed, as Kafka's fatal fault handler
/// does.
fn or_halt<T>(result: Result<T, StorageError>, cx: &mut Context<'_>) -> Option<T> {
    result.map_err(|fault| cx.halt(format!("the metadata log failed: {fault}"))).ok()
}

/// Converts an error code from the log into the underlying storage error. The metadata log is
/// expected to accept every record.
fn to_storage_error(log: &PartitionLog, code: ErrorCode) -> StorageError {
    match code {
        ErrorCode::KafkaStorageError => log
            .fenced_by()
            .cloned()
            .unwrap_or_else(|| StorageError::Io(log.partition().to_string())),
        code => StorageError::Corrupt { what: "metadata log", why: code.to_string() },
    }
}
