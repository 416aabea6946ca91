//! Reads the log for a ShareFetch request and acquires the records.
//!
//! Invariant: a share group reads only committed records, and with
//! `share.isolation.level=read_committed` only records below the last stable offset.
//!
//! Source: Kafka's `DelayedShareFetch` and `ShareFetchUtils`.

use std::sync::Arc;

use bytes::Bytes;

use super::super::core::BrokerCore;
use super::super::partition_errors::missing_replica_error;
use super::ShareManager;
use super::acquire::{Acquisition, LogBatch};
use super::calls::ShareCall;
use super::partitions::emit_settled;
use super::window::Lock;
use crate::replica::Partition;
use tribunal_model::config::{IsolationLevel, ShareGroupConfig};
use tribunal_model::context::Context;
use tribunal_model::error::ErrorCode;
use tribunal_model::event::ShareFact;
use tribunal_model::ids::{Offset, ProducerId, TopicPartition};
use tribunal_model::protocol::{ShareFetchRequest, SharePartitionKey};
use tribunal_model::record::BatchHeader;
use tribunal_model::sorted::{SortedSet, StableSort};
use tribunal_model::time::{Duration, Instant};

/// A fetch that has not acquired records yet.
#[derive(Clone, Debug)]
pub(super) struct WaitingFetch {
    pub(super) deadline: Instant,
    pub(super) max_wait: Duration,
    /// The partitions that have not failed, in the order in which they are read.
    pub(super) partitions: Vec<TopicPartition>,
    limits: FetchLimits,
}

#[derive(Clone, Copy, Debug)]
struct FetchLimits {
    min_bytes: u32,
    max_bytes: u32,
    max_records: u64,
    batch_size: u64,
    is_record_limit: bool,
}

/// The batches that were read from one partition, starting at the fetch offset `from`.
struct LogRead {
    key: SharePartitionKey,
    from: Offset,
    batches: Vec<Bytes>,
    offsets: Vec<LogBatch>,
}

impl WaitingFetch {
    pub(super) fn new(
        request: &ShareFetchRequest,
        partitions: Vec<TopicPartition>,
        cx: &Context<'_>,
    ) -> Self {
        let limits = FetchLimits {
            min_bytes: request.min_bytes.min(request.max_bytes),
            max_bytes: request.max_bytes,
            max_records: u64::from(request.max_records),
            batch_size: u64::from(request.batch_size),
            is_record_limit: request.is_record_limit,
        };
        Self {
            deadline: cx.mono().plus(request.max_wait),
            max_wait: request.max_wait,
            partitions,
            limits,
        }
    }
}

impl ShareManager {
    /// Acquires records for a waiting fetch and ends the fetch, if enough data is available or the
    /// fetch has timed out.
    pub(super) fn try_fetch(
        &mut self,
        call: &mut ShareCall,
        core: &BrokerCore,
        cx: &mut Context<'_>,
    ) {
        let Some(WaitingFetch { deadline, partitions, mut limits, .. }) = call.fetch.clone() else {
            return;
        };
        let (group, config) = (call.session.0.clone(), core.share_config(&call.session.0));
        limits.max_bytes /= u32::try_from(partitions.len().max(1)).unwrap_or(u32::MAX);
        let mut reads = Vec::new();
        for partition in partitions {
            let key = SharePartitionKey { group: group.clone(), partition };
            match self.read(&key, limits, &config, core, cx) {
                Ok(read) => reads.extend(read),
                Err(code) => call.fail_fetch(&key, code, core),
            }
        }
        let bytes: usize = reads.iter().flat_map(|read| &read.batches).map(Bytes::len).sum();
        if cx.mono() < deadline && bytes < limits.min_bytes.max(1) as usize {
            return;
        }
        call.fetch = None;
        for read in reads {
            if limits.max_records > 0 {
                limits.max_records = limits
                    .max_records
                    .saturating_sub(self.acquire(call, read, limits, &config, cx));
            }
        }
    }

    /// Reads the batches from which a fetch could acquire records. Returns `None` if there are
    /// none, or if the share partition is still loading.
    fn read(
        &mut self,
        key: &SharePartitionKey,
        limits: FetchLimits,
        config: &ShareGroupConfig,
        core: &BrokerCore,
        cx: &mut Context<'_>,
    ) -> Result<Option<LogRead>, ErrorCode> {
        let replica = core
            .partitions
            .get(key.partition)
            .ok_or_else(|| missing_replica_error(&core.image, key.partition))?;
        replica.leader_state(None)?;
        let Some(partition) = self.partitions.loaded.get_mut(key) else {
            self.partitions.load(key, replica.epoch().unwrap_or_default(), &mut self.persister);
            return Ok(None);
        };
        partition.move_start(key, replica.log().start_offset(), true, cx);
        let is_committed = config.isolation == IsolationLevel::ReadCommitted;
        let limit =
            if is_committed { replica.last_stable_offset() } else { replica.high_watermark() };
        let Some(from) = partition.window.next_fetch_offset(config).filter(|from| *from < limit)
        else {
            return Ok(None);
        };
        // Read no further than this fetch can acquire, unless it needs more to reach its minimum
        // size.
        let desired_end = if limits.min_bytes > 1 {
            limit
        } else {
            partition.window.end().plus(limits.max_records).min(limit)
        };
        let batches = read_batches(replica, (from, desired_end, limit), limits.max_bytes, cx)?;
        let headers: Result<Vec<_>, _> =
            batches.iter().map(|batch| BatchHeader::parse(batch)).collect();
        let headers = headers.map_err(|_| ErrorCode::CorruptMessage)?;
        let Some(end) = headers.last().map(|last| last.last_offset().next()) else {
            return Ok(None);
        };
        let aborted =
            if is_committed { replica.log().aborted_transactions(from, end) } else { Vec::new() };
        Ok(Some(LogRead {
            key: key.clone(),
            from,
            batches,
            offsets: log_batches(&headers, aborted),
        }))
    }

    /// Acquires records from one partition, adds them to the response, and returns their number.
    fn acquire(
        &mut self,
        call: &mut ShareCall,
        read: LogRead,
        limits: FetchLimits,
        config: &ShareGroupConfig,
        cx: &mut Context<'_>,
    ) -> u64 {
        let LogRead { key, from, batches, offsets } = read;
        let Some(partition) = self.partitions.loaded.get_mut(&key) else { return 0 };
        let (group, member) = call.session.clone();
        let mut acquisition = Acquisition {
            lock: Lock { member: member.clone(), expires_at: cx.mono().plus(config.lock_duration) },
            max_records: limits.max_records,
            batch_size: limits.batch_size,
            is_record_limit: limits.is_record_limit,
            config,
            log: &offsets,
            acquired: Vec::new(),
            skipped: Vec::new(),
        };
        acquisition.run(&mut partition.window, from);
        let Acquisition { acquired, skipped, .. } = acquisition;
        emit_settled(&key, skipped, cx);
        let (Some(first), Some(last)) =
            (acquired.first().map(|range| range.first), acquired.last().map(|range| range.last))
        else {
            // No acknowledgment will follow that could move the start offset past the skipped
            // records.
            partition.advance_start(&key, cx);
            return 0;
        };
        self.partitions.update_timer(&key, cx);
        let (client, records, lock) =
            (call.reply_to.client, Arc::new(acquired.clone()), config.lock_duration);
        let is_read_committed = config.isolation == IsolationLevel::ReadCommitted;
        cx.emit(ShareFact::RecordsAcquired {
            group,
            partition: key.partition,
            member,
            client,
            records,
            lock,
            is_read_committed,
        });
        let count = acquired.iter().map(|range| range.last.next().since(range.first)).sum();
        let needed = batches
            .into_iter()
            .zip(offsets)
            .filter(|(_, batch)| first < batch.end && batch.first <= last);
        let result = call.result(key.partition);
        (result.batches, result.acquired) = (needed.map(|(bytes, _)| bytes).collect(), acquired);
        count
    }
}

/// Reads the batches that overlap `from..wanted` and end at or below `limit`.
fn read_batches(
    replica: &Partition,
    (from, desired_end, limit): (Offset, Offset, Offset),
    max_bytes: u32,
    cx: &mut Context<'_>,
) -> Result<Vec<Bytes>, ErrorCode> {
    let mut batches = replica.log().read(from, desired_end, max_bytes, cx)?;
    let end = batches
        .last()
        .and_then(|last| BatchHeader::parse(last).ok())
        .map_or(from, |last| last.last_offset().next());
    if end < desired_end {
        let remaining_bytes =
            (max_bytes as usize).saturating_sub(batches.iter().map(Bytes::len).sum());
        let is_first = batches.is_empty();
        // A read returns its first batch regardless of the size limit.
        batches.extend(
            replica
                .log()
                .read(end, limit, 0, cx)?
                .into_iter()
                .filter(|batch| is_first || batch.len() <= remaining_bytes),
        );
    }
    Ok(batches)
}

/// Returns the offsets of each batch, and whether the batch belongs to one of the `aborted`
/// transactions.
fn log_batches(headers: &[BatchHeader], mut aborted: Vec<(ProducerId, Offset)>) -> Vec<LogBatch> {
    aborted.stable_sort_by_key(|(_, first)| *first);
    let (mut upcoming, mut open) = (aborted.into_iter().peekable(), SortedSet::default());
    let describe = |header: &BatchHeader| {
        while let Some((producer, _)) =
            upcoming.next_if(|(_, first)| *first <= header.last_offset())
        {
            open.insert(producer);
        }
        let producer = header.producer_id.filter(|_| header.attributes.is_transactional());
        if let Some(producer) = producer.filter(|_| header.attributes.is_control()) {
            open.remove(&producer);
        }
        let is_aborted = producer.is_some_and(|producer| open.contains(&producer));
        LogBatch { first: header.base_offset, end: header.last_offset().next(), is_aborted }
    };
    headers.iter().map(describe).collect()
}
