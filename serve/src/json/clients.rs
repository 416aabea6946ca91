//! The `clients` object, which is the client summary.

use std::collections::BTreeMap;

use serde::Serialize;
use tribunal_core::check::client_summary::{
    CallSummary, ClientSummary, ConsumerSummary, Health, MissingRecords, ProducerSummary,
    ShareGroupSummary, Span, TopicSummary,
};
use tribunal_core::error::ErrorCode;

use super::each;

#[derive(Serialize)]
pub struct ClientsJson<'a> {
    lost_records: u64,
    duplicates: u64,
    without_quorum_us: u64,
    producers: Vec<ProducerJson<'a>>,
    readers: Vec<ReaderJson<'a>>,
    share_groups: Vec<ShareGroupJson<'a>>,
    calls: Vec<CallsJson<'a>>,
    topics: Vec<TopicJson<'a>>,
    cluster: ClusterJson<'a>,
}

impl<'a> From<&'a ClientSummary> for ClientsJson<'a> {
    fn from(summary: &'a ClientSummary) -> Self {
        Self {
            lost_records: summary.lost_records(),
            duplicates: summary.duplicates,
            without_quorum_us: summary.without_quorum.0,
            producers: each(&summary.producers),
            readers: each(&summary.readers),
            share_groups: each(&summary.share_groups),
            calls: each(&summary.calls),
            topics: each(&summary.topics),
            cluster: ClusterJson::from(&summary.health),
        }
    }
}

type ErrorCounts = BTreeMap<&'static str, u64>;

fn by_name(counts: &BTreeMap<ErrorCode, u64>) -> ErrorCounts {
    counts.iter().map(|(code, count)| (code.name(), *count)).collect()
}

#[derive(Serialize)]
struct SpanJson {
    from_us: u64,
    length_us: u64,
}

impl From<Span> for SpanJson {
    fn from(span: Span) -> Self {
        Self { from_us: span.from.0, length_us: span.length.0 }
    }
}

#[derive(Serialize)]
struct MissingJson<'a> {
    records: u64,
    why: &'a str,
}

impl<'a> From<&'a MissingRecords> for MissingJson<'a> {
    fn from(missing: &'a MissingRecords) -> Self {
        Self { records: missing.records, why: &missing.why }
    }
}

#[derive(Serialize)]
struct ProducerJson<'a> {
    client: &'a str,
    lost: Vec<MissingJson<'a>>,
    failed: ErrorCounts,
    unknown: ErrorCounts,
    behind_timeouts: ErrorCounts,
    never_stored: u64,
    stored_and_lost: u64,
    stored_late: u64,
    latest_us: u64,
    without_writes: SpanJson,
    partition_without_writes: SpanJson,
    longest_partition: &'a str,
    without_sends: SpanJson,
    sends: u64,
    slow_sends: u64,
    longest_send: SpanJson,
}

impl<'a> From<&'a ProducerSummary> for ProducerJson<'a> {
    fn from(producer: &'a ProducerSummary) -> Self {
        Self {
            client: &producer.client,
            lost: each(&producer.lost),
            failed: by_name(&producer.failed),
            unknown: by_name(&producer.unknown),
            behind_timeouts: by_name(&producer.behind_timeouts),
            never_stored: producer.never_stored,
            stored_and_lost: producer.stored_and_lost,
            stored_late: producer.stored_late,
            latest_us: producer.latest.0,
            without_writes: producer.without_writes.into(),
            partition_without_writes: producer.partition_without_writes.into(),
            longest_partition: &producer.longest_partition,
            without_sends: producer.without_sends.into(),
            sends: producer.sends,
            slow_sends: producer.slow_sends,
            longest_send: producer.longest_send.into(),
        }
    }
}

#[derive(Serialize)]
struct ReaderJson<'a> {
    name: &'a str,
    is_group: bool,
    received: u64,
    passed_over: Vec<MissingJson<'a>>,
    skipped: Vec<SkippedJson<'a>>,
    lag: Vec<LagJson<'a>>,
    unread: u64,
    read_again: u64,
    read_and_lost: u64,
    never_processed: u64,
    failed_commits: ErrorCounts,
    longest_partition: &'a str,
    without_reads: SpanJson,
}

#[derive(Serialize)]
struct SkippedJson<'a> {
    partition: &'a str,
    records: u64,
    first_offset: u64,
    last_offset: u64,
    why: &'static str,
}

#[derive(Serialize)]
struct LagJson<'a> {
    topic: &'a str,
    longest_wait_us: u64,
    until: &'static str,
    peak: u64,
    peak_at_us: u64,
}

impl<'a> From<&'a ConsumerSummary> for ReaderJson<'a> {
    fn from(reader: &'a ConsumerSummary) -> Self {
        let skipped = reader.skipped.iter().map(|skipped| SkippedJson {
            partition: &skipped.partition,
            records: skipped.records,
            first_offset: skipped.first.0,
            last_offset: skipped.last.0,
            why: skipped.cause.text(),
        });
        let lag = reader.lag.iter().map(|lag| LagJson {
            topic: &lag.topic,
            longest_wait_us: lag.longest_wait.0,
            until: lag.until.as_str(),
            peak: lag.peak,
            peak_at_us: lag.peak_at.0,
        });
        Self {
            name: &reader.name,
            is_group: reader.is_group,
            received: reader.received,
            passed_over: each(&reader.passed_over),
            skipped: skipped.collect(),
            lag: lag.collect(),
            unread: reader.unread,
            read_again: reader.read_again,
            read_and_lost: reader.read_and_lost,
            never_processed: reader.never_processed,
            failed_commits: by_name(&reader.failed_commits),
            longest_partition: &reader.longest_partition,
            without_reads: reader.without_reads.into(),
        }
    }
}

#[derive(Serialize)]
struct ShareGroupJson<'a> {
    name: &'a str,
    accepted: u64,
    rejected: u64,
    exhausted: u64,
    deleted: u64,
    skipped: u64,
    redelivered: u64,
    processed_twice: u64,
    unacknowledged: u64,
    undelivered: u64,
}

impl<'a> From<&'a ShareGroupSummary> for ShareGroupJson<'a> {
    fn from(group: &'a ShareGroupSummary) -> Self {
        Self {
            name: &group.name,
            accepted: group.accepted,
            rejected: group.rejected,
            exhausted: group.exhausted,
            deleted: group.deleted,
            skipped: group.skipped,
            redelivered: group.redelivered,
            processed_twice: group.processed_twice,
            unacknowledged: group.unacknowledged,
            undelivered: group.undelivered,
        }
    }
}

#[derive(Serialize)]
struct CallsJson<'a> {
    client: &'a str,
    failed: Vec<FailedCallJson<'a>>,
    unanswered: Option<UnansweredJson<'a>>,
    transactions: TransactionsJson,
    ended: Option<EndJson>,
}

#[derive(Serialize)]
struct FailedCallJson<'a> {
    call: &'a str,
    code: &'static str,
    count: u64,
}

#[derive(Serialize)]
struct UnansweredJson<'a> {
    call: &'a str,
    at_us: u64,
}

#[derive(Serialize)]
struct TransactionsJson {
    committed: u64,
    aborted: u64,
    timed_out: u64,
    refused: u64,
    open: u64,
}

#[derive(Serialize)]
struct EndJson {
    code: &'static str,
    at_us: u64,
}

impl<'a> From<&'a CallSummary> for CallsJson<'a> {
    fn from(calls: &'a CallSummary) -> Self {
        let failed = calls.failed.iter().map(|((call, code), count)| FailedCallJson {
            call,
            code: code.name(),
            count: *count,
        });
        let unanswered = calls.unanswered.as_ref();
        let transactions = &calls.transactions;
        Self {
            client: &calls.client,
            failed: failed.collect(),
            unanswered: unanswered.map(|(call, since)| UnansweredJson { call, at_us: since.0 }),
            transactions: TransactionsJson {
                committed: transactions.committed,
                aborted: transactions.aborted,
                timed_out: transactions.timed_out,
                refused: transactions.refused,
                open: transactions.open,
            },
            ended: calls.ended.map(|(code, since)| EndJson { code: code.name(), at_us: since.0 }),
        }
    }
}

#[derive(Serialize)]
struct TopicJson<'a> {
    topic: &'a str,
    leaderless_partitions: u64,
    longest_partition: &'a str,
    without_leader: SpanJson,
}

impl<'a> From<&'a TopicSummary> for TopicJson<'a> {
    fn from(topic: &'a TopicSummary) -> Self {
        Self {
            topic: &topic.topic,
            leaderless_partitions: topic.leaderless,
            longest_partition: &topic.partition,
            without_leader: topic.without_leader.into(),
        }
    }
}

#[derive(Serialize)]
struct ClusterJson<'a> {
    leaderless: &'a [String],
    out_of_sync: Vec<OutOfSyncJson<'a>>,
    expired_certificates: Vec<CertificateJson<'a>>,
    timestamp_regressions: Vec<RegressionJson<'a>>,
}

#[derive(Serialize)]
struct OutOfSyncJson<'a> {
    broker: &'a str,
    partitions: &'a [String],
    length_us: u64,
    why: &'a str,
}

#[derive(Serialize)]
struct CertificateJson<'a> {
    holder: &'a str,
    at_us: u64,
    rejected_connections: u64,
}

#[derive(Serialize)]
struct RegressionJson<'a> {
    partition: &'a str,
    offset: u64,
    by_us: u64,
    broker: &'a str,
}

impl<'a> From<&'a Health> for ClusterJson<'a> {
    fn from(health: &'a Health) -> Self {
        let out_of_sync = health.out_of_sync.iter().map(|replicas| OutOfSyncJson {
            broker: &replicas.broker,
            partitions: &replicas.partitions,
            length_us: replicas.length.0,
            why: &replicas.cause,
        });
        let certificates = health.expired_certificates.iter().map(|certificate| CertificateJson {
            holder: &certificate.holder,
            at_us: certificate.at.0,
            rejected_connections: certificate.rejections,
        });
        let regressions = health.timestamp_regressions.iter().map(|regression| RegressionJson {
            partition: &regression.partition,
            offset: regression.offset.0,
            by_us: regression.by.0,
            broker: &regression.broker,
        });
        Self {
            leaderless: &health.leaderless,
            out_of_sync: out_of_sync.collect(),
            expired_certificates: certificates.collect(),
            timestamp_regressions: regressions.collect(),
        }
    }
}
