//! Incremental fetch sessions (KIP-227). A consumer lists each partition once, and later responses
//! include only the partitions that have changed.
//!
//! Simulated brokers have no fetch sessions, so every Fetch request to a simulated broker must list
//! all partitions. This module therefore adds the omitted partitions to each request, and removes
//! unchanged partitions from the response.
//!
//! Invariant: the partitions that most recently returned records are fetched last, so no partition
//! starves when responses reach their size limit.
//!
//! Source: Kafka's `FetchSession`.

use tribunal_core::protocol::{FetchPartition, FetchedPartition};
use tribunal_core::sorted::SortedMap;
use tribunal_wire::Uuid;

use crate::cluster::{code, error_to_wire};

/// Corresponds to Kafka's `max.incremental.fetch.session.cache.slots`.
const SESSIONS_MAX: usize = 1_000;

/// A partition as the client identifies it, by topic name or topic ID.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct PartitionKey {
    pub topic: String,
    pub id: Uuid,
    pub index: i32,
}

/// A partition that a client fetches.
#[derive(Clone, Debug)]
pub(crate) struct CachedPartition {
    pub name: PartitionKey,
    /// The fetch parameters. Their `partition` field is left unset, because the topic may not exist
    /// yet.
    pub params: FetchPartition,
}

/// The high watermark, log start offset and error code that were last sent to the client.
type LastSent = Option<(u64, u64, i16)>;

#[derive(Debug, Default)]
struct FetchSession {
    /// The expected epoch of the next request.
    epoch: i32,
    /// The session's partitions in fetch order.
    partitions: Vec<(CachedPartition, LastSent)>,
    /// The value of the request counter when the session was last used.
    last_used: u64,
}

/// One broker's fetch sessions, which are discarded when its process stops.
#[derive(Debug, Default)]
pub(crate) struct FetchSessions {
    sessions: SortedMap<i32, FetchSession>,
    last_id: i32,
    requests: u64,
}

/// The fetch session that a request belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FetchContext {
    /// The request has no session, so the response includes all partitions.
    None,
    /// The request opened a session, so the response includes all partitions and the new session
    /// ID.
    New(i32),
    /// The request continues a session, so the response includes only the partitions that changed.
    Incremental(i32),
}

impl FetchContext {
    /// Returns the session ID for the response, or 0 if there is no session.
    pub fn id(self) -> i32 {
        match self {
            Self::None => 0,
            Self::New(id) | Self::Incremental(id) => id,
        }
    }
}

impl FetchSessions {
    /// Returns the request's session and the full list of partitions to fetch. An `epoch` of -1
    /// means that the client uses no session, and 0 opens a new session.
    ///
    /// Returns FETCH_SESSION_ID_NOT_FOUND or INVALID_FETCH_SESSION_EPOCH if the session is invalid.
    /// The client then opens a new session.
    pub fn begin(
        &mut self,
        (id, epoch): (i32, i32),
        requested: Vec<CachedPartition>,
        forgotten: &[PartitionKey],
    ) -> Result<(FetchContext, Vec<CachedPartition>), i16> {
        self.requests += 1;
        if epoch <= 0 {
            self.sessions.remove(&id);
            if epoch < 0 || requested.is_empty() {
                return Ok((FetchContext::None, requested));
            }
            return Ok((FetchContext::New(self.open(&requested)), requested));
        }
        let session = self.sessions.get_mut(&id).ok_or(code::FETCH_SESSION_ID_NOT_FOUND)?;
        if session.epoch != epoch {
            return Err(code::INVALID_FETCH_SESSION_EPOCH);
        }
        // The epoch wraps around to 1, because 0 would open a new session.
        session.epoch = epoch.checked_add(1).unwrap_or(1);
        session.last_used = self.requests;
        session.partitions.retain(|(cached, _)| !forgotten.contains(&cached.name));
        let mut indexes: SortedMap<PartitionKey, usize> = SortedMap::new();
        if !requested.is_empty() {
            indexes.extend(
                session
                    .partitions
                    .iter()
                    .enumerate()
                    .map(|(index, (cached, _))| (cached.name.clone(), index)),
            );
        }
        for cached in requested {
            match indexes.get(&cached.name).and_then(|index| session.partitions.get_mut(*index)) {
                Some((existing, _)) => *existing = cached,
                None => session.partitions.push((cached, None)),
            }
        }
        Ok((
            FetchContext::Incremental(id),
            session.partitions.iter().map(|(cached, _)| cached.clone()).collect(),
        ))
    }

    /// Returns whether the response must include this partition, and records the values that are
    /// sent to the client.
    pub fn includes(
        &mut self,
        context: FetchContext,
        name: &PartitionKey,
        fetched: &FetchedPartition,
    ) -> bool {
        let (FetchContext::New(id) | FetchContext::Incremental(id)) = context else { return true };
        let Some(session) = self.sessions.get_mut(&id) else { return true };
        let Some(index) = session.partitions.iter().position(|(cached, _)| cached.name == *name)
        else {
            return true;
        };
        let now = Some((
            fetched.high_watermark.0,
            fetched.log_start_offset.0,
            error_to_wire(fetched.error),
        ));
        let has_more = !fetched.batches.is_empty()
            || fetched.error.is_some()
            || fetched.diverging_epoch.is_some();
        let has_more = has_more || fetched.preferred_read_replica.is_some();
        let Some((_, last)) = session.partitions.get_mut(index) else { return true };
        let is_new = std::mem::replace(last, now) != now;
        if !fetched.batches.is_empty() {
            let partition = session.partitions.remove(index);
            session.partitions.push(partition);
        }
        context == FetchContext::New(id) || is_new || has_more
    }

    fn open(&mut self, requested: &[CachedPartition]) -> i32 {
        if self.sessions.len() >= SESSIONS_MAX {
            let oldest = self
                .sessions
                .iter()
                .min_by_key(|(_, session)| session.last_used)
                .map(|(id, _)| *id);
            oldest.map(|id| self.sessions.remove(&id));
        }
        self.last_id = self.last_id.checked_add(1).unwrap_or(1);
        let partitions = requested.iter().map(|cached| (cached.clone(), None)).collect();
        self.sessions
            .insert(self.last_id, FetchSession { epoch: 1, partitions, last_used: self.requests });
        self.last_id
    }
}

#[cfg(test)]
mod tests {
    use tribunal_core::ids::{Offset, TopicPartition};

    use super::*;

    fn cached_partition(index: i32, offset: u64) -> CachedPartition {
        let params = FetchPartition {
            partition: TopicPartition::default(),
            current_leader_epoch: None,
            fetch_offset: Offset(offset),
            last_fetched_epoch: None,
            log_start_offset: Offset::ZERO,
            partition_max_bytes: 1,
        };
        CachedPartition {
            name: PartitionKey { topic: "orders".to_owned(), index, ..PartitionKey::default() },
            params,
        }
    }

    fn fetched(high_watermark: u64, has_records: bool) -> FetchedPartition {
        let batches =
            if has_records { vec![bytes::Bytes::from_static(b"batch")] } else { Vec::new() };
        FetchedPartition {
            error: None,
            high_watermark: Offset(high_watermark),
            batches,
            ..rejected()
        }
    }

    fn rejected() -> FetchedPartition {
        FetchedPartition::from_error(
            TopicPartition::default(),
            tribunal_core::error::ErrorCode::UnknownTopicId,
            None,
        )
    }

    fn offsets(partitions: &[CachedPartition]) -> Vec<(i32, u64)> {
        partitions.iter().map(|cached| (cached.name.index, cached.params.fetch_offset.0)).collect()
    }

    #[test]
    fn incremental_fetch_keeps_omitted_partitions_in_session() {
        let mut sessions = FetchSessions::default();
        let (new, _) = sessions
            .begin((0, 0), vec![cached_partition(0, 5), cached_partition(1, 7)], &[])
            .expect("the first request creates a session");
        assert!(sessions.includes(new, &cached_partition(0, 5).name, &fetched(9, true)));
        assert!(
            sessions.includes(new, &cached_partition(1, 7).name, &fetched(7, false)),
            "the first response includes all partitions"
        );
        // Partition 0 returned records, so it moves to the end of the list.
        let (next, partitions) = sessions
            .begin((new.id(), 1), vec![cached_partition(0, 9)], &[])
            .expect("the request has the next session epoch");
        assert_eq!(offsets(&partitions), [(1, 7), (0, 9)]);
        assert!(
            !sessions.includes(next, &cached_partition(1, 7).name, &fetched(7, false)),
            "an unchanged partition is omitted"
        );
        assert!(
            sessions.includes(next, &cached_partition(1, 7).name, &fetched(8, false)),
            "the high watermark has changed"
        );
        let (_, partitions) = sessions
            .begin((new.id(), 2), Vec::new(), &[cached_partition(1, 7).name])
            .expect("the request has the next session epoch");
        assert_eq!(offsets(&partitions), [(0, 9)]);
    }

    #[test]
    fn rejects_out_of_order_epoch() {
        let mut sessions = FetchSessions::default();
        let (new, _) = sessions
            .begin((0, 0), vec![cached_partition(0, 0)], &[])
            .expect("the first request creates a session");
        assert_eq!(
            sessions.begin((new.id(), 2), Vec::new(), &[]).err(),
            Some(code::INVALID_FETCH_SESSION_EPOCH)
        );
        assert_eq!(
            sessions.begin((99, 1), Vec::new(), &[]).err(),
            Some(code::FETCH_SESSION_ID_NOT_FOUND)
        );
        sessions.begin((new.id(), -1), Vec::new(), &[]).expect("the client ends its session");
        assert_eq!(
            sessions.begin((new.id(), 1), Vec::new(), &[]).err(),
            Some(code::FETCH_SESSION_ID_NOT_FOUND)
        );
    }
}
