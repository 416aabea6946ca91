//! Server configuration for both brokers and controllers.

use super::declare::config;
use super::policy::{MigrationPolicy, Names, Ratio};
use super::value::{LogDirs, Rack, ReplicaSelector};
use crate::time::Duration;

config! {
    /// The configuration of a broker or controller. The server's topic defaults are stored
    /// separately in a [`super::TopicConfig`].
    BrokerConfig {
        /// The interval between heartbeats from a broker to the controller.
        "broker.heartbeat.interval.ms" broker_heartbeat_interval: Duration = "2000" | "200" in 1..=INT,
        /// The time that the controller waits for a heartbeat before fencing the broker.
        "broker.session.timeout.ms" broker_session_timeout: Duration = "9000" | "900" in 1..=INT,
        /// The leader removes a follower from the ISR if the follower has not caught up to the
        /// leader's log end offset for this long.
        "replica.lag.time.max.ms" replica_lag_time_max: Duration = "30000" | "3000" in 1..=LONG,
        /// The maximum time that a leader delays a follower's fetch request when no data is
        /// available.
        "replica.fetch.wait.max.ms" replica_fetch_wait_max: Duration = "500" | "50" in 1..=INT,
        /// The minimum number of bytes that a leader waits for before responding to a follower's
        /// fetch request.
        "replica.fetch.min.bytes" replica_fetch_min_bytes: u32 = "1" | "1" in 0..=INT,
        /// The maximum number of bytes per partition that a follower fetches in one request.
        "replica.fetch.max.bytes" replica_fetch_max_bytes: u32 = "1048576" | "1048576" in 0..=INT,
        /// The maximum total number of bytes that a follower fetches in one request.
        "replica.fetch.response.max.bytes" replica_fetch_response_max_bytes: u32 = "10485760" | "10485760" in 0..=INT,
        /// The time that a follower waits after a rejected or failed fetch.
        "replica.fetch.backoff.ms" replica_fetch_backoff: Duration = "1000" | "100" in 1..=INT,
        /// The time that a follower waits for a response from the leader.
        "replica.socket.timeout.ms" replica_socket_timeout: Duration = "30000" | "3000" in 1..=INT,
        /// The maximum rate, in bytes per second, at which a broker fetches throttled replicas that
        /// are out of sync (KIP-73). This key is set dynamically.
        "follower.replication.throttled.rate" follower_throttled_rate: u64 = "9223372036854775807" | "9223372036854775807" in 1..=LONG,
        /// The interval at which a broker checkpoints its high watermarks to disk.
        "replica.high.watermark.checkpoint.interval.ms" high_watermark_checkpoint_interval: Duration = "5000" | "500" in 1..=LONG,
        /// The interval at which a broker checkpoints the recovery point of each log. Data below
        /// the recovery point is not scanned at startup.
        "log.flush.offset.checkpoint.interval.ms" flush_offset_checkpoint_interval: Duration = "60000" | "6000" in 1..=INT,
        /// The interval at which a broker checkpoints its log start offsets.
        "log.flush.start.offset.checkpoint.interval.ms" flush_start_offset_checkpoint_interval: Duration = "60000" | "6000" in 1..=INT,
        /// The interval at which a broker checks whether `flush.ms` requires any log to be flushed.
        "log.flush.scheduler.interval.ms" flush_scheduler_interval: Duration = "9223372036854775807" | "9223372036854775807" in 1..=LONG,
        /// The log directories. Each directory is on a separate disk that can fail independently,
        /// and the simulator ignores the directory names.
        "log.dirs" log_dirs: LogDirs = "/tmp/kafka-logs" | "/tmp/kafka-logs",
        /// The time that a follower in the controller quorum waits for a fetch response from the
        /// active controller.
        "controller.quorum.fetch.timeout.ms" quorum_fetch_timeout: Duration = "2000" | "200" in 1..=INT,
        /// The timeout for requests within the controller quorum.
        "controller.quorum.request.timeout.ms" quorum_request_timeout: Duration = "2000" | "200" in 1..=INT,
        /// The time that a server waits before retrying a quorum request.
        "controller.quorum.retry.backoff.ms" quorum_retry_backoff: Duration = "20" | "2" in 1..=INT,
        /// The maximum time that the active controller accumulates records before flushing them to
        /// disk.
        "controller.quorum.append.linger.ms" quorum_append_linger: Duration = "25" | "2" in 0..=INT,
        /// The election timeout, which limits how long a voter waits for a leader and how long a
        /// candidate waits for votes. With random jitter, the actual wait can be up to twice as
        /// long.
        "controller.quorum.election.timeout.ms" quorum_election_timeout: Duration = "1000" | "100" in 1..=INT,
        /// The time that the least preferred successor waits before starting an election after the
        /// leader resigns.
        "controller.quorum.election.backoff.max.ms" quorum_election_backoff_max: Duration = "1000" | "100" in 1..=INT,
        /// The maximum number of bytes of the metadata log in one fetch response. The first batch
        /// is always returned in full.
        "controller.quorum.fetch.max.bytes" quorum_fetch_max_bytes: u32 = "1048576" | "1048576" in 1..=INT,
        /// The maximum number of snapshot bytes fetched in one request.
        "controller.quorum.fetch.snapshot.max.bytes" quorum_fetch_snapshot_max_bytes: u32 = "1048576" | "4096" in 1..=INT,
        /// The maximum size of a metadata log segment, in bytes.
        "metadata.log.segment.bytes" metadata_log_segment_bytes: u64 = "1073741824" | "16384" in 1024..=INT,
        /// The interval at which the active controller writes a no-op record (KIP-835). A value of
        /// 0 disables no-op records.
        "metadata.max.idle.interval.ms" metadata_max_idle_interval: Duration = "500" | "500" in 0..=INT,
        /// The number of bytes of new metadata records that triggers a snapshot.
        "metadata.log.max.record.bytes.between.snapshots" snapshot_record_bytes: u64 = "20971520" | "16384" in 1..=LONG,
        /// The time after which a new snapshot is written if the metadata has changed. A value of 0
        /// disables time-based snapshots.
        "metadata.log.max.snapshot.interval.ms" snapshot_interval: Duration = "3600000" | "360000" in 0..=LONG,
        /// At startup, a broker exits if it cannot register with the controller within this time.
        "initial.broker.registration.timeout.ms" initial_registration_timeout: Duration = "60000" | "6000" in 1..=INT,
        /// The time that a broker waits for the controller's response to a registration, a
        /// heartbeat or a proposed ISR change.
        "controller.socket.timeout.ms" controller_socket_timeout: Duration = "30000" | "3000" in 1..=INT,
        /// The rack of the broker (KIP-36).
        "broker.rack" broker_rack: Option<Rack> = "" | "",
        /// The policy that a leader uses to select a consumer's preferred read replica (KIP-392).
        "replica.selector.class" replica_selector: ReplicaSelector = "LeaderSelector" | "LeaderSelector",
        /// The maximum size of a request, in bytes.
        "socket.request.max.bytes" socket_request_max_bytes: u32 = "104857600" | "104857600" in 1..=INT,
        /// Whether the controller automatically moves leadership back to the preferred replicas.
        "auto.leader.rebalance.enable" auto_leader_rebalance: bool = "true" | "true",
        /// The interval, in seconds, at which the controller checks for partitions that are not led
        /// by their preferred replica.
        "leader.imbalance.check.interval.seconds" leader_imbalance_check_interval: u32 = "300" | "30" in 1..=INT,
        /// This key has no effect, because the KRaft controller rebalances every partition that is
        /// not led by its preferred replica.
        "leader.imbalance.per.broker.percentage" leader_imbalance_percentage: u32 = "10" | "10" in 0..=INT,
        /// The interval at which the controller attempts unclean leader elections for topics on
        /// which the setting was enabled later.
        "unclean.leader.election.interval.ms" unclean_leader_election_interval: Duration = "300000" | "30000" in 1..=LONG,
        /// The interval at which a broker checks for segments that are eligible for deletion.
        "log.retention.check.interval.ms" retention_check_interval: Duration = "300000" | "30000" in 1..=LONG,
        /// The time after which brokers discard the sequence numbers of an inactive idempotent
        /// producer.
        "producer.id.expiration.ms" producer_id_expiration: Duration = "86400000" | "8640000" in 1..=INT,
        /// The delay between broker startup and the first run of the retention, log cleaning and
        /// checkpoint tasks.
        "log.initial.task.delay.ms" initial_task_delay: Duration = "30000" | "3000" in 0..=LONG,
        /// Whether log compaction is enabled.
        "log.cleaner.enable" cleaner_enable: bool = "true" | "true",
        /// The time that the log cleaner sleeps when there is nothing to clean.
        "log.cleaner.backoff.ms" cleaner_backoff: Duration = "15000" | "1000" in 1..=LONG,
        /// The size, in bytes, of the log cleaner's key-to-offset map. Each key takes 24 bytes.
        "log.cleaner.dedupe.buffer.size" cleaner_dedupe_buffer: u64 = "134217728" | "134217728" in 24..=LONG,
        /// The maximum load factor of the log cleaner's key-to-offset map.
        "log.cleaner.io.buffer.load.factor" cleaner_load_factor: Ratio = "0.9" | "0.9",
        /// The number of bytes that the log cleaner reads at a time. The buffer grows if a batch
        /// does not fit.
        "log.cleaner.io.buffer.size" cleaner_io_buffer: u64 = "524288" | "524288" in 1..=INT,
        /// The time that the coordinator waits for more members to join a new group before the
        /// first rebalance.
        "group.initial.rebalance.delay.ms" group_initial_rebalance_delay: Duration = "3000" | "300" in 0..=INT,
        /// The minimum session timeout allowed for a member of a classic group.
        "group.min.session.timeout.ms" group_min_session_timeout: Duration = "6000" | "600" in 1..=INT,
        /// The maximum session timeout allowed for a member of a classic group.
        "group.max.session.timeout.ms" group_max_session_timeout: Duration = "1800000" | "180000" in 1..=INT,
        /// The maximum number of members in a classic group.
        "group.max.size" group_max_size: u32 = "2147483647" | "2147483647" in 1..=INT,
        /// The session timeout for group members that use the consumer protocol (KIP-848).
        "group.consumer.session.timeout.ms" group_consumer_session_timeout: Duration = "45000" | "4500" in 1..=INT,
        /// The heartbeat interval for group members that use the consumer protocol.
        "group.consumer.heartbeat.interval.ms" group_consumer_heartbeat_interval: Duration = "5000" | "500" in 1..=INT,
        /// The minimum interval between assignment updates for a group that uses the consumer
        /// protocol (KIP-1263).
        "group.consumer.assignment.interval.ms" group_consumer_assignment_interval: Duration = "1000" | "100" in 0..=INT,
        /// The maximum number of members in a group that uses the consumer protocol.
        "group.consumer.max.size" group_consumer_max_size: u32 = "2147483647" | "2147483647" in 1..=INT,
        /// The server-side assignors. The first assignor in the list is the default.
        "group.consumer.assignors" group_consumer_assignors: Names = "uniform,range" | "uniform,range",
        /// Whether a running group can migrate between the classic and consumer protocols.
        "group.consumer.migration.policy" group_consumer_migration: MigrationPolicy = "bidirectional" | "bidirectional",
        /// The session timeout for the members of a share group (KIP-932).
        "group.share.session.timeout.ms" share_session_timeout: Duration = "45000" | "4500" in 1..=INT,
        /// The lowest `share.session.timeout.ms` that a group may set.
        "group.share.min.session.timeout.ms" share_session_timeout_min: Duration = "45000" | "4500" in 1..=INT,
        /// The highest `share.session.timeout.ms` that a group may set.
        "group.share.max.session.timeout.ms" share_session_timeout_max: Duration = "60000" | "6000" in 1..=INT,
        /// The heartbeat interval for the members of a share group.
        "group.share.heartbeat.interval.ms" share_heartbeat_interval: Duration = "5000" | "500" in 1..=INT,
        /// The lowest `share.heartbeat.interval.ms` that a group may set.
        "group.share.min.heartbeat.interval.ms" share_heartbeat_interval_min: Duration = "5000" | "500" in 1..=INT,
        /// The highest `share.heartbeat.interval.ms` that a group may set.
        "group.share.max.heartbeat.interval.ms" share_heartbeat_interval_max: Duration = "15000" | "1500" in 1..=INT,
        /// The minimum interval between assignment updates for a share group.
        "group.share.assignment.interval.ms" share_assignment_interval: Duration = "1000" | "100" in 0..=INT,
        /// The lowest `share.assignment.interval.ms` that a group may set.
        "group.share.min.assignment.interval.ms" share_assignment_interval_min: Duration = "0" | "0" in 0..=INT,
        /// The highest `share.assignment.interval.ms` that a group may set.
        "group.share.max.assignment.interval.ms" share_assignment_interval_max: Duration = "15000" | "1500" in 0..=INT,
        /// The time for which a member of a share group holds the records that it acquires.
        "group.share.record.lock.duration.ms" share_lock_duration: Duration = "30000" | "3000" in 1000..=3600000,
        /// The lowest `share.record.lock.duration.ms` that a group may set.
        "group.share.min.record.lock.duration.ms" share_lock_duration_min: Duration = "15000" | "1500" in 1000..=30000,
        /// The highest `share.record.lock.duration.ms` that a group may set.
        "group.share.max.record.lock.duration.ms" share_lock_duration_max: Duration = "60000" | "60000" in 30000..=3600000,
        /// The number of deliveries after which a share group archives a record.
        "group.share.delivery.count.limit" share_delivery_limit: u32 = "5" | "5" in 2..=10,
        /// The lowest `share.delivery.count.limit` that a group may set.
        "group.share.min.delivery.count.limit" share_delivery_limit_min: u32 = "2" | "2" in 2..=5,
        /// The highest `share.delivery.count.limit` that a group may set.
        "group.share.max.delivery.count.limit" share_delivery_limit_max: u32 = "10" | "10" in 5..=25,
        /// The maximum number of offsets in flight in a share partition.
        "group.share.partition.max.record.locks" share_max_locks: u32 = "2000" | "2000" in 100..=10000,
        /// The lowest `share.partition.max.record.locks` that a group may set.
        "group.share.min.partition.max.record.locks" share_max_locks_min: u32 = "100" | "100" in 100..=2000,
        /// The highest `share.partition.max.record.locks` that a group may set.
        "group.share.max.partition.max.record.locks" share_max_locks_max: u32 = "4000" | "4000" in 2000..=10000,
        /// The maximum number of members in a share group.
        "group.share.max.size" share_max_size: u32 = "200" | "200" in 1..=1000,
        /// The maximum number of share sessions on a broker.
        "group.share.max.share.sessions" share_max_sessions: u32 = "2000" | "2000" in 1..=INT,
        /// The time after which the group coordinator repeats an unfinished initialization of a
        /// share partition.
        "group.share.initialize.retry.interval.ms" share_initialize_retry_interval: Duration = "30000" | "3000" in 1..=INT,
        /// The number of partitions in `__share_group_state`.
        "share.coordinator.state.topic.num.partitions" share_topic_partitions: u32 = "50" | "4" in 1..=INT,
        /// The replication factor of `__share_group_state`.
        "share.coordinator.state.topic.replication.factor" share_topic_replication: u32 = "3" | "3" in 1..=SHORT,
        /// The `min.insync.replicas` setting of `__share_group_state`.
        "share.coordinator.state.topic.min.isr" share_topic_min_isr: u32 = "2" | "2" in 1..=SHORT,
        /// The segment size of `__share_group_state`, in bytes.
        "share.coordinator.state.topic.segment.bytes" share_topic_segment_bytes: u64 = "104857600" | "16384" in 1..=INT,
        /// The maximum time that a write of the share coordinator waits for replication.
        "share.coordinator.write.timeout.ms" share_write_timeout: Duration = "5000" | "500" in 1..=INT,
        /// The number of partitions in `__consumer_offsets`.
        "offsets.topic.num.partitions" offsets_topic_partitions: u32 = "50" | "4" in 1..=INT,
        /// The replication factor of `__consumer_offsets`.
        "offsets.topic.replication.factor" offsets_topic_replication: u32 = "3" | "3" in 1..=SHORT,
        /// The segment size of `__consumer_offsets`, in bytes.
        "offsets.topic.segment.bytes" offsets_topic_segment_bytes: u64 = "104857600" | "16384" in 1024..=INT,
        /// The number of minutes for which committed offsets are retained after their group becomes
        /// empty (KIP-211).
        "offsets.retention.minutes" offsets_retention_minutes: u32 = "10080" | "1008" in 1..=INT,
        /// The interval at which the group coordinator checks for expired offsets.
        "offsets.retention.check.interval.ms" offsets_retention_check_interval: Duration = "600000" | "60000" in 1..=LONG,
        /// The maximum size of the metadata string attached to a committed offset.
        "offset.metadata.max.bytes" offset_metadata_max_bytes: u32 = "4096" | "4096" in 0..=INT,
        /// The maximum time that an offset commit waits for replication.
        "offsets.commit.timeout.ms" offsets_commit_timeout: Duration = "5000" | "500" in 1..=INT,
        /// The number of partitions in `__transaction_state`.
        "transaction.state.log.num.partitions" transactions_topic_partitions: u32 = "50" | "4" in 1..=INT,
        /// The replication factor of `__transaction_state`.
        "transaction.state.log.replication.factor" transactions_topic_replication: u32 = "3" | "3" in 1..=SHORT,
        /// The `min.insync.replicas` setting of `__transaction_state`.
        "transaction.state.log.min.isr" transactions_topic_min_isr: u32 = "2" | "2" in 1..=INT,
        /// The segment size of `__transaction_state`, in bytes.
        "transaction.state.log.segment.bytes" transactions_topic_segment_bytes: u64 = "104857600" | "16384" in 1024..=INT,
        /// The maximum `transaction.timeout.ms` that a producer may request.
        "transaction.max.timeout.ms" transaction_max_timeout: Duration = "900000" | "90000" in 1..=INT,
        /// The interval at which the transaction coordinator aborts transactions that have timed
        /// out.
        "transaction.abort.timed.out.transaction.cleanup.interval.ms" transaction_abort_interval: Duration = "10000" | "1000" in 1..=INT,
        /// The time after which an unused transactional id expires.
        "transactional.id.expiration.ms" transactional_id_expiration: Duration = "604800000" | "60480000" in 1..=INT,
        /// The interval at which the transaction coordinator removes expired transactional ids.
        "transaction.remove.expired.transaction.cleanup.interval.ms" transaction_expiry_interval: Duration = "3600000" | "360000" in 1..=INT,
        /// The time that a broker waits for another broker's response to a transaction request.
        "request.timeout.ms" request_timeout: Duration = "30000" | "3000" in 1..=INT,
        /// The initial timeout for establishing a connection. The timeout doubles after each
        /// failure.
        "socket.connection.setup.timeout.ms" connection_setup_timeout: Duration = "10000" | "1000" in 1..=LONG,
        /// The maximum timeout for establishing a connection.
        "socket.connection.setup.timeout.max.ms" connection_setup_timeout_max: Duration = "30000" | "3000" in 1..=LONG,
        /// Whether a topic is created automatically when a client requests it by name.
        "auto.create.topics.enable" auto_create_topics: bool = "true" | "true",
        /// The number of partitions in an automatically created topic.
        "num.partitions" num_partitions: u32 = "1" | "1" in 1..=INT,
        /// The replication factor of an automatically created topic.
        "default.replication.factor" default_replication_factor: u32 = "1" | "1" in 1..=SHORT,
        /// Any non-empty value enables ACL checks that follow the rules of `StandardAuthorizer`. A
        /// scenario with `[[users]]` sets this key automatically.
        "authorizer.class.name" authorizer: String = "" | "",
        /// A semicolon-separated list of principals that bypass all ACL checks, such as
        /// `User:alice;User:bob`.
        "super.users" super_users: String = "" | "",
        /// Whether every principal may access a resource that has no ACLs.
        "allow.everyone.if.no.acl.found" allow_everyone: bool = "false" | "false",
        /// The time after which a client must reauthenticate on an open connection (KIP-368). A
        /// value of 0 disables reauthentication.
        "connections.max.reauth.ms" max_reauth: Duration = "0" | "0" in 0..=LONG,
        /// The delay before a broker reports an authentication failure to the client (KIP-306).
        "connection.failed.authentication.delay.ms" failed_authentication_delay: Duration = "100" | "100" in 0..=INT,
        /// The time without traffic after which a server closes a connection. A value of -1 keeps
        /// idle connections open.
        "connections.max.idle.ms" connection_idle_max: Duration = "600000" | "60000" in -1..=LONG,
        /// Whether a broker transfers the leadership of its partitions before it shuts down.
        "controlled.shutdown.enable" controlled_shutdown: bool = "true" | "true",
        /// The lowest session timeout of a group that uses the consumer protocol.
        "group.consumer.min.session.timeout.ms" session_timeout_min: Duration = "45000" | "4500" in 1..=INT,
        /// The highest session timeout of a group that uses the consumer protocol.
        "group.consumer.max.session.timeout.ms" session_timeout_max: Duration = "60000" | "6000" in 1..=INT,
        /// The lowest heartbeat interval of a group that uses the consumer protocol.
        "group.consumer.min.heartbeat.interval.ms" heartbeat_interval_min: Duration = "5000" | "500" in 1..=INT,
        /// The highest heartbeat interval of a group that uses the consumer protocol.
        "group.consumer.max.heartbeat.interval.ms" heartbeat_interval_max: Duration = "15000" | "1500" in 1..=INT,
        /// The lowest assignment interval of a group that uses the consumer protocol.
        "group.consumer.min.assignment.interval.ms" assignment_interval_min: Duration = "0" | "0" in 0..=INT,
        /// The highest assignment interval of a group that uses the consumer protocol.
        "group.consumer.max.assignment.interval.ms" assignment_interval_max: Duration = "15000" | "1500" in 0..=INT,
        /// The interval at which a broker removes the state of expired producers.
        "producer.id.expiration.check.interval.ms" producer_expiration_check_interval: Duration = "600000" | "60000" in 1..=INT,
    }
    simulated {
        /// The epoch of a new producer ID. Kafka always starts at 0, and a higher value lets a
        /// short run exhaust the epochs.
        first_producer_epoch: u16
    }
}
