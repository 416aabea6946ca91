//! Consumer configuration.

use super::declare::config;
use super::policy::{AutoOffsetReset, GroupProtocol, IsolationLevel, Strategies};
use super::share::{AcknowledgmentMode, AcquireMode};
use super::value::Rack;
use crate::time::Duration;

config! {
    /// The configuration of a consumer.
    ConsumerConfig {
        /// The reset policy that applies when the consumer has no valid position.
        "auto.offset.reset" auto_offset_reset: AutoOffsetReset = "latest" | "latest",
        /// The minimum number of bytes that the broker waits for before responding to a fetch
        /// request.
        "fetch.min.bytes" fetch_min_bytes: u32 = "1" | "1" in 0..=INT,
        /// The maximum time that the broker waits for `fetch.min.bytes` of data.
        "fetch.max.wait.ms" fetch_max_wait: Duration = "500" | "50" in 1..=INT,
        /// The maximum number of bytes in a fetch response.
        "fetch.max.bytes" fetch_max_bytes: u32 = "52428800" | "52428800" in 0..=INT,
        /// The maximum number of bytes per partition in a fetch response.
        "max.partition.fetch.bytes" max_partition_fetch_bytes: u32 = "1048576" | "1048576" in 0..=INT,
        /// The consumer's rack, which lets the leader redirect the consumer to a nearby replica
        /// (KIP-392).
        "client.rack" client_rack: Option<Rack> = "" | "",
        /// The maximum number of records returned by one poll.
        "max.poll.records" max_poll_records: u32 = "500" | "500" in 1..=INT,
        /// Whether the consumer verifies batch checksums.
        "check.crcs" check_crcs: bool = "true" | "true",
        /// The maximum time that the consumer waits for the response to a request.
        "request.timeout.ms" request_timeout: Duration = "30000" | "3000" in 1..=INT,
        /// The initial timeout for establishing a connection. The timeout doubles after each
        /// failure.
        "socket.connection.setup.timeout.ms" connection_setup_timeout: Duration = "10000" | "1000" in 1..=LONG,
        /// The maximum timeout for establishing a connection.
        "socket.connection.setup.timeout.max.ms" connection_setup_timeout_max: Duration = "30000" | "3000" in 1..=LONG,
        /// The time without traffic after which the client closes a connection. A value of -1 keeps
        /// idle connections open.
        "connections.max.idle.ms" connection_idle_max: Duration = "540000" | "54000" in -1..=LONG,
        /// The backoff before the first retry.
        "retry.backoff.ms" retry_backoff: Duration = "100" | "10" in 1..=LONG,
        /// The maximum backoff between retries. The backoff doubles after each retry.
        "retry.backoff.max.ms" retry_backoff_max: Duration = "1000" | "100" in 1..=LONG,
        /// The time after which the consumer refreshes its metadata.
        "metadata.max.age.ms" metadata_max_age: Duration = "300000" | "30000" in 1..=LONG,
        /// The consumer group to join. A consumer without a group id runs standalone.
        "group.id" group_id: Option<Rack> = "" | "",
        /// The group protocol that the consumer uses with its coordinator.
        "group.protocol" group_protocol: GroupProtocol = "classic" | "classic",
        /// The id of a static member. A consumer that rejoins with the same id gets its partitions
        /// back (KIP-345).
        "group.instance.id" group_instance_id: Option<Rack> = "" | "",
        /// The server-side assignor that the consumer prefers (KIP-848).
        "group.remote.assignor" group_remote_assignor: Option<Rack> = "" | "",
        /// The assignors that the consumer supports, in order of preference (classic protocol).
        "partition.assignment.strategy" assignment_strategy: Strategies = "range,cooperative-sticky" | "range,cooperative-sticky",
        /// The coordinator removes the consumer from the group if it receives no heartbeat for this
        /// long (classic protocol).
        "session.timeout.ms" session_timeout: Duration = "45000" | "4500" in 1..=INT,
        /// The interval between heartbeats to the group coordinator (classic protocol).
        "heartbeat.interval.ms" heartbeat_interval: Duration = "3000" | "300" in 1..=INT,
        /// The consumer leaves its group if the application does not poll for this long.
        "max.poll.interval.ms" max_poll_interval: Duration = "300000" | "30000" in 1..=INT,
        /// Whether the consumer automatically commits the offsets of records returned by earlier
        /// polls.
        "enable.auto.commit" enable_auto_commit: bool = "true" | "true",
        /// The interval between automatic offset commits.
        "auto.commit.interval.ms" auto_commit_interval: Duration = "5000" | "500" in 1..=INT,
        /// Whether the consumer receives records from open and aborted transactions.
        "isolation.level" isolation_level: IsolationLevel = "read_uncommitted" | "read_uncommitted",
        /// Whether the consumer's metadata requests may trigger automatic topic creation.
        "allow.auto.create.topics" allow_auto_create_topics: bool = "true" | "true",
        /// Whether a share consumer's next poll accepts all records of the previous poll, or the
        /// application acknowledges each record.
        "share.acknowledgement.mode" share_acknowledgment_mode: AcknowledgmentMode = "implicit" | "implicit",
        /// Whether a share consumer acquires whole batches, or at most `max.poll.records` records
        /// (KIP-1206).
        "share.acquire.mode" share_acquire_mode: AcquireMode = "batch_optimized" | "batch_optimized",
        /// The default timeout for blocking calls on the consumer.
        "default.api.timeout.ms" default_api_timeout: Duration = "60000" | "6000" in 0..=INT,
    }
}
