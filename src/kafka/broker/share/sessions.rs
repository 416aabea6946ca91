//! Share sessions, which record the partitions that each member fetches from this broker.
//!
//! A member opens a session with epoch 0 and increments the epoch in each request, so the broker
//! detects a lost or repeated request. When the session or its connection closes, the broker
//! releases the member's records without waiting for their locks to expire.
//!
//! Source: Kafka's `ShareSessionCache` and `SharePartitionManager.newContext`.

use super::super::core::BrokerCore;
use super::ShareManager;
use tribunal_model::context::{Context, ReplyTo};
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{ConnectionNumber, GroupId, MemberId, ShareFact};
use tribunal_model::ids::TopicPartition;
use tribunal_model::protocol::{
    SHARE_FINAL_EPOCH, SHARE_INITIAL_EPOCH, ShareFetchRequest, SharePartitionKey,
};
use tribunal_model::sorted::{SortedMap, SortedSet};

pub(super) type SessionKey = (GroupId, MemberId);

#[derive(Clone, Debug)]
struct ShareSession {
    /// The epoch that the next request must have.
    epoch: i32,
    connection: ConnectionNumber,
    partitions: SortedSet<TopicPartition>,
}

#[derive(Clone, Debug, Default)]
pub(super) struct ShareSessions {
    sessions: SortedMap<SessionKey, ShareSession>,
    /// The latest session that each connection has opened, even if that session has ended.
    connections: SortedMap<ConnectionNumber, SessionKey>,
    /// The connections that their clients have closed.
    closed: Vec<ConnectionNumber>,
}

impl ShareSessions {
    /// Opens or updates the session of a ShareFetch request, and returns the partitions to fetch
    /// from.
    pub(super) fn begin_fetch(
        &mut self,
        request: &ShareFetchRequest,
        reply_to: ReplyTo,
        max_sessions: u32,
        cx: &mut Context<'_>,
    ) -> Result<Vec<TopicPartition>, ErrorCode> {
        let key = (request.group.clone(), request.member.clone());
        if request.session_epoch == SHARE_INITIAL_EPOCH {
            if request.partitions.iter().any(|item| !item.batches.is_empty()) {
                return Err(ErrorCode::InvalidRequest);
            }
            // The member keeps the locks that it acquired in the session that it replaces.
            self.sessions.remove(&key);
            if self.sessions.len() >= max_sessions as usize {
                return Err(ErrorCode::ShareSessionLimitReached);
            }
            let session = ShareSession {
                epoch: 1,
                connection: reply_to.connection,
                partitions: SortedSet::default(),
            };
            self.sessions.insert(key.clone(), session);
            self.connections.insert(reply_to.connection, key.clone());
            cx.watch(reply_to);
        } else {
            self.advance(&key, request.session_epoch)?;
        }
        let session =
            self.sessions.get_mut(&key).filter(|_| request.session_epoch != SHARE_FINAL_EPOCH);
        let Some(session) = session else { return Ok(Vec::new()) };
        for item in &request.partitions {
            session.partitions.insert(item.partition);
        }
        for partition in &request.forgotten {
            session.partitions.remove(partition);
        }
        // Start at a different partition in each request, so that a busy partition cannot starve
        // the others.
        let mut partitions: Vec<_> = session.partitions.iter().copied().collect();
        let first =
            usize::try_from(request.session_epoch).unwrap_or(0).checked_rem(partitions.len());
        partitions.rotate_left(first.unwrap_or(0));
        Ok(partitions)
    }

    /// Validates the epoch of a request in an existing session, and increments the session's epoch.
    pub(super) fn advance(&mut self, key: &SessionKey, epoch: i32) -> Result<(), ErrorCode> {
        if epoch == SHARE_INITIAL_EPOCH {
            return Err(ErrorCode::InvalidShareSessionEpoch);
        }
        let session = self.sessions.get_mut(key).ok_or(ErrorCode::ShareSessionNotFound)?;
        if epoch == session.epoch {
            session.epoch = epoch.checked_add(1).unwrap_or(1);
        } else if epoch != SHARE_FINAL_EPOCH {
            return Err(ErrorCode::InvalidShareSessionEpoch);
        }
        Ok(())
    }

    pub(super) fn mark_closed(&mut self, connection: ConnectionNumber) {
        self.closed.push(connection);
    }
}

impl ShareManager {
    /// Ends a session and releases the records that its member still holds.
    pub(super) fn close_session(
        &mut self,
        session: &SessionKey,
        core: &BrokerCore,
        cx: &mut Context<'_>,
    ) {
        let Some(closed) = self.sessions.sessions.remove(session) else { return };
        let (group, member) = session;
        for partition in closed.partitions.iter().copied() {
            cx.emit(ShareFact::ShareSessionClosed {
                group: group.clone(),
                partition,
                member: member.clone(),
            });
            self.release_all(
                &SharePartitionKey { group: group.clone(), partition },
                member,
                core,
                cx,
            );
        }
    }

    /// Ends the sessions of closed connections. A Kafka broker does not read from a connection
    /// while it is handling one of the connection's requests, so it notices the closed connection
    /// only after it has responded.
    pub(super) fn end_closed_connections(&mut self, core: &BrokerCore, cx: &mut Context<'_>) {
        for connection in std::mem::take(&mut self.sessions.closed) {
            if self.calls.values().any(|call| call.reply_to.connection == connection) {
                self.sessions.closed.push(connection);
                continue;
            }
            let Some(key) = self.sessions.connections.remove(&connection) else { continue };
            if self
                .sessions
                .sessions
                .get(&key)
                .is_some_and(|session| session.connection == connection)
            {
                self.close_session(&key, core, cx);
            }
            // An operator may reset the offsets of a group that has no members, so the cached state
            // must not outlive the members.
            if self.sessions.sessions.keys().all(|(group, _)| *group != key.0) {
                self.partitions.unload(|partition| partition.group == key.0, cx);
            }
        }
    }
}
