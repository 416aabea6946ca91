//! Incremental fetch sessions (KIP-227). A consumer lists each partition once, and later responses include only the partitions that
//! have changed.
//!
//! Simulated brokers have no fetch sessions, so every Fetch request to a simulated broker must list all partitions. This module
//! therefore adds the omitted partitions to each request, and removes unchanged partitions from the response.
//!
//! Invariant: the partitions that most recently returned records are fetched last, so no partition starves when responses reach
//! their size limit.
//!
//! Source: Kafka's `FetchSession`.

use std::collections::BTreeMap;

use tribunal::protocol::{FetchPartition, FetchedPartition};
use tribunal_wire::Uuid;

use crate::cluster::{code, number_of};

/// Corresponds to Kafka's `max.incremental.fetch.session.cache.slots`.
const SESSIONS_MAX: usize = 1_000;

/// A partition as the client identifies it, by topic name or topic ID.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct WantedPartition {
    pub topic: String,
    pub id: Uuid,
    pub index: i32,
}

/// A partition that a client fetches.
#[derive(Clone, Debug)]
pub(crate) struct Wanted {
    pub name: WantedPartition,
    /// The fetch parameters. Their `partition` field is left unset, because the topic may not exist yet.
    pub from: FetchPartition,
}

/// The high watermark, log start offset and error code that were last sent to the client.
type LastSent = Option<(u64, u64, i16)>;

#[derive(Debug, Default)]
struct FetchSession {
    /// The expected epoch of the next request.
    epoch: i32,
    /// The session's partitions in fetch order.
    partitions: Vec<(Wanted, LastSent)>,
    /// The value of the request counter when the session was last used.
    used: u64,
}

/// One broker's fetch sessions, which are discarded when its process stops.
#[derive(Debug, Default)]
pub(crate) struct FetchSessions {
    all: BTreeMap<i32, FetchSession>,
    last_id: i32,
    requests: u64,
}

/// The fetch session that a request belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FetchContext {
    /// The request has no session, so the response includes all partitions.
    None,
    /// The request opened a session, so the response includes all partitions and the new session ID.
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
    /// Returns the request's session and the full list of partitions to fetch. An `epoch` of -1 means that the client uses no
    /// session, and 0 opens a new session.
    ///
    /// Returns FETCH_SESSION_ID_NOT_FOUND or INVALID_FETCH_SESSION_EPOCH if the session is invalid. The client then opens a new
    /// session.
    pub fn begin(
        &mut self,
        (id, epoch): (i32, i32),
        named: Vec<Wanted>,
        forgotten: &[WantedPartition],
    ) -> Result<(FetchContext, Vec<Wanted>), i16> {
        self.requests += 1;
        if epoch <= 0 {
            self.all.remove(&id);
            if epoch < 0 || named.is_empty() {
                return Ok((FetchContext::None, named));
            }
            return Ok((FetchContext::New(self.open(&named)), named));
        }
        let session = self.all.get_mut(&id).ok_or(code::FETCH_SESSION_ID_NOT_FOUND)?;
        if session.epoch != epoch {
            return Err(code::INVALID_FETCH_SESSION_EPOCH);
        }
        // The epoch wraps around to 1, because 0 would open a new session.
        session.epoch = epoch.checked_add(1).unwrap_or(1);
        session.used = self.requests;
        session.partitions.retain(|(wanted, _)| !forgotten.contains(&wanted.name));
        let mut indexes: BTreeMap<WantedPartition, usize> = BTreeMap::new();
        if !named.is_empty() {
            indexes.extend(session.partitions.iter().enumerate().map(|(index, (wanted, _))| (wanted.name.clone(), index)));
        }
        for wanted in named {
            match indexes.get(&wanted.name).and_then(|index| session.partitions.get_mut(*index)) {
                Some((known, _)) => *known = wanted,
                None => session.partitions.push((wanted, None)),
            }
        }
        Ok((FetchContext::Incremental(id), session.partitions.iter().map(|(wanted, _)| wanted.clone()).collect()))
    }

    /// Returns whether the response must include this partition, and records the values that are sent to the client.
    pub fn includes(&mut self, context: FetchContext, name: &WantedPartition, fetched: &FetchedPartition) -> bool {
        let (FetchContext::New(id) | FetchContext::Incremental(id)) = context else { return true };
        let Some(session) = self.all.get_mut(&id) else { return true };
        let Some(index) = session.partitions.iter().position(|(wanted, _)| wanted.name == *name) else { return true };
        let now = Some((fetched.high_watermark.0, fetched.log_start_offset.0, number_of(fetched.error)));
        let has_more = !fetched.batches.is_empty() || fetched.error.is_some() || fetched.diverging_epoch.is_some();
        let has_more = has_more || fetched.preferred_read_replica.is_some();
        let Some((_, last)) = session.partitions.get_mut(index) else { return true };
        let is_new = std::mem::replace(last, now) != now;
        if !fetched.batches.is_empty() {
            let partition = session.partitions.remove(index);
            session.partitions.push(partition);
        }
        context == FetchContext::New(id) || is_new || has_more
    }

    fn open(&mut self, named: &[Wanted]) -> i32 {
        if self.all.len() >= SESSIONS_MAX {
            let oldest = self.all.iter().min_by_key(|(_, session)| session.used).map(|(id, _)| *id);
            oldest.map(|id| self.all.remove(&id));
        }
        self.last_id = self.last_id.checked_add(1).unwrap_or(1);
        let partitions = named.iter().map(|wanted| (wanted.clone(), None)).collect();
        self.all.insert(self.last_id, FetchSession { epoch: 1, partitions, used: self.requests });
        self.last_id
    }
}

#[cfg(test)]
mod tests {
    use tribunal::ids::{Offset, TopicPartition};

    use super::*;

    fn wanted(index: i32, offset: u64) -> Wanted {
        let from = FetchPartition {
            partition: TopicPartition::default(),
            current_leader_epoch: None,
            fetch_offset: Offset(offset),
            last_fetched_epoch: None,
            log_start_offset: Offset::ZERO,
            partition_max_bytes: 1,
        };
        Wanted { name: WantedPartition { topic: "orders".to_owned(), index, ..WantedPartition::default() }, from }
    }

    fn fetched(high_watermark: u64, has_records: bool) -> FetchedPartition {
        let batches = if has_records { vec![bytes::Bytes::from_static(b"batch")] } else { Vec::new() };
        FetchedPartition { error: None, high_watermark: Offset(high_watermark), batches, ..refused() }
    }

    fn refused() -> FetchedPartition {
        FetchedPartition::refused(TopicPartition::default(), tribunal::error::ErrorCode::UnknownTopicId, None)
    }

    fn offsets(all: &[Wanted]) -> Vec<(i32, u64)> {
        all.iter().map(|wanted| (wanted.name.index, wanted.from.fetch_offset.0)).collect()
    }

    #[test]
    fn a_session_remembers_what_a_request_leaves_out() {
        let mut sessions = FetchSessions::default();
        let (new, _) = sessions.begin((0, 0), vec![wanted(0, 5), wanted(1, 7)], &[]).expect("it is the first request");
        assert!(sessions.includes(new, &wanted(0, 5).name, &fetched(9, true)));
        assert!(sessions.includes(new, &wanted(1, 7).name, &fetched(7, false)), "the first answer has all partitions");
        // Partition 0 returned records, so it moves to the end of the list.
        let (next, all) = sessions.begin((new.id(), 1), vec![wanted(0, 9)], &[]).expect("it is the next request");
        assert_eq!(offsets(&all), [(1, 7), (0, 9)]);
        assert!(!sessions.includes(next, &wanted(1, 7).name, &fetched(7, false)), "nothing has changed");
        assert!(sessions.includes(next, &wanted(1, 7).name, &fetched(8, false)), "the high watermark has");
        let (_, all) = sessions.begin((new.id(), 2), Vec::new(), &[wanted(1, 7).name]).expect("it is the one after");
        assert_eq!(offsets(&all), [(0, 9)]);
    }

    #[test]
    fn a_request_out_of_order_is_refused() {
        let mut sessions = FetchSessions::default();
        let (new, _) = sessions.begin((0, 0), vec![wanted(0, 0)], &[]).expect("it is the first request");
        assert_eq!(sessions.begin((new.id(), 2), Vec::new(), &[]).err(), Some(code::INVALID_FETCH_SESSION_EPOCH));
        assert_eq!(sessions.begin((99, 1), Vec::new(), &[]).err(), Some(code::FETCH_SESSION_ID_NOT_FOUND));
        sessions.begin((new.id(), -1), Vec::new(), &[]).expect("the client ends its session");
        assert_eq!(sessions.begin((new.id(), 1), Vec::new(), &[]).err(), Some(code::FETCH_SESSION_ID_NOT_FOUND));
    }
}
