//! Topic configuration. The defaults come from the equivalent server keys (such as
//! `log.retention.ms`), and each topic can override them.

use super::declare::config;
use super::policy::{CleanupPolicy, Limit, Ratio, ThrottledReplicas};
use super::value::TimestampType;
use crate::time::Duration;

config! {
    /// The configuration of a topic.
    TopicConfig {
        /// The minimum number of in-sync replicas required for a write with acks=all. The value is
        /// capped at the replication factor.
        "min.insync.replicas" min_insync_replicas: u32 = "1" | "1" in 1..=INT,
        /// Whether a replica outside the ISR can become leader when no in-sync replica is
        /// available.
        "unclean.leader.election.enable" unclean_leader_election: bool = "false" | "false",
        /// The maximum size of a log segment, in bytes.
        "segment.bytes" segment_bytes: u64 = "1073741824" | "4096" in 1024..=INT,
        /// The log rolls a new segment when this much time has passed since the segment's first
        /// record, as measured by record timestamps.
        "segment.ms" segment_ms: Duration = "604800000" | "60480000" in 1..=LONG,
        /// The maximum size of a segment's offset index, at 8 bytes per entry. The log rolls a new
        /// segment when the index is full.
        "segment.index.bytes" segment_index_bytes: u64 = "10485760" | "10485760" in 4..=INT,
        /// The number of bytes of log data between entries in the offset index.
        "index.interval.bytes" index_interval_bytes: u64 = "4096" | "512" in 0..=INT,
        /// The size of the largest record batch that a leader accepts, in bytes.
        "max.message.bytes" max_message_bytes: u32 = "1048588" | "1048588" in 0..=INT,
        /// The cleanup policy for old data: `delete` removes segments by age and size, and
        /// `compact` keeps only the latest record for each key. The policies can be combined, and
        /// an empty list retains everything.
        "cleanup.policy" cleanup_policy: CleanupPolicy = "delete" | "delete",
        /// The minimum time that a record is retained, measured from its timestamp. A value of -1
        /// means no time limit.
        "retention.ms" retention_ms: Duration = "604800000" | "60000" in -1..=LONG,
        /// The minimum number of bytes that size-based retention keeps in a partition. A value of
        /// -1 means no size limit.
        "retention.bytes" retention_bytes: Limit = "-1" | "-1" in -1..=LONG,
        /// The minimum time that a tombstone remains readable after it is first compacted
        /// (KIP-534).
        "delete.retention.ms" delete_retention: Duration = "86400000" | "8640000" in 0..=LONG,
        /// The minimum age that a record must reach before the log cleaner can compact it.
        "min.compaction.lag.ms" min_compaction_lag: Duration = "0" | "0" in 0..=LONG,
        /// The maximum age that a record can reach before the log cleaner must compact it,
        /// regardless of the dirty ratio (KIP-354).
        "max.compaction.lag.ms" max_compaction_lag: Duration = "9223372036854775807" | "9223372036854775807" in 1..=LONG,
        /// The fraction of a log's bytes that must be dirty before the log cleaner compacts the
        /// log.
        "min.cleanable.dirty.ratio" min_cleanable_dirty_ratio: Ratio = "0.5" | "0.5",
        /// The delay between removing a segment from the log and deleting its files.
        "file.delete.delay.ms" file_delete_delay: Duration = "60000" | "6000" in 0..=LONG,
        /// Whether record timestamps come from the producer's clock or the leader's clock.
        "message.timestamp.type" message_timestamp_type: TimestampType = "CreateTime" | "CreateTime",
        /// The maximum amount by which a CreateTime timestamp can be earlier than the leader's
        /// clock.
        "message.timestamp.before.max.ms" message_timestamp_before_max: Duration = "9223372036854775807" | "9223372036854775807" in 0..=LONG,
        /// The maximum amount by which a CreateTime timestamp can be later than the leader's clock.
        "message.timestamp.after.max.ms" message_timestamp_after_max: Duration = "3600000" | "3600000" in 0..=LONG,
        /// The number of appended records after which the log is flushed to disk.
        "flush.messages" flush_messages: u64 = "9223372036854775807" | "9223372036854775807" in 1..=LONG,
        /// The time after which the log is due for another flush. The flush happens at the next
        /// check scheduled by `log.flush.scheduler.interval.ms`.
        "flush.ms" flush_interval: Duration = "9223372036854775807" | "9223372036854775807" in 0..=LONG,
        /// The followers that `follower.replication.throttled.rate` applies to, as
        /// `partition:broker` pairs, or `*` for all followers (KIP-73).
        "follower.replication.throttled.replicas" throttled_followers: ThrottledReplicas = "" | "",
    }
}
