//! Every change that Tribunal can recommend, with its cost.

use super::{Aim, Entry, Kind};
use crate::config::Owner;
use crate::config::{BrokerConfig, ConsumerConfig, ProducerConfig, TopicConfig};

const UNTIL_REASSIGNED: &str = "The setting applies only when the topic is created, so its state \
                                survives fewer failures until it is reassigned.";

impl Entry {
    pub(super) const fn new(owner: Owner, key: &'static str, aim: Aim) -> Self {
        Self { kind: Kind::Setting, owner, key, aim, value: "", cost: "", risk: None, note: None }
    }
}

/// Expands to the name of a key, which is given as a field of its owner's configuration. A string is
/// a key of the scenario format, or a broker's default for topics.
macro_rules! key {
    ($owner:ident $name:literal) => {
        $name
    };
    (Producer $field:ident) => {
        ProducerConfig::KEY.$field.name()
    };
    (Consumer $field:ident) => {
        ConsumerConfig::KEY.$field.name()
    };
    (Topic $field:ident) => {
        TopicConfig::KEY.$field.name()
    };
    (Broker $field:ident) => {
        BrokerConfig::KEY.$field.name()
    };
}

/// Declares the entries. Each has its owner, key, aim, value and cost, and then any other fields.
macro_rules! catalog {
    ($($name:ident: $owner:ident $key:tt $aim:ident $value:literal,
        $cost:expr $(, $field:ident: $extra:expr)*;)+) => {
        $(pub const $name: Entry = Entry {
            value: $value,
            cost: $cost,
            $($field: $extra,)*
            ..Entry::new(Owner::$owner, key!($owner $key), Aim::$aim)
        };)+
        pub const ALL: &[Entry] = &[$($name),+];
    };
}

catalog! {
    ACKS_ALL: Producer acks Exactly "all", "Each write then waits for all in-sync replicas.";
    IDEMPOTENCE: Producer enable_idempotence Exactly "true",
        "Idempotence requires acks=all and at most five requests in flight.";
    RETRIES: Producer retries AtLeast "2147483647",
        "Without idempotence, a retry can create duplicates.";
    FEWER_IN_FLIGHT: Producer max_in_flight AtMost "5",
        "Fewer concurrent requests reduce the throughput.";
    DELIVERY_TIMEOUT: Producer delivery_timeout AtLeast "120000",
        "Records then stay in the producer's buffer for longer, and a full buffer blocks sends.";
    MAX_BLOCK: Producer max_block AtLeast "120000",
        "A send then blocks the application for longer.",
        risk: Some("the sends wait instead, and the outage remains");
    BUFFER_MEMORY: Producer buffer_memory AtLeast "67108864",
        "The producer then needs more memory, and a crash loses more unsent records.";
    REQUEST_SIZE: Producer max_request_size AtLeast "2097152",
        "Larger batches need more memory on the brokers and the clients.";
    BATCH_SIZE: Producer batch_size AtLeast "262144",
        "The producer then needs more memory for each partition.";
    LINGER: Producer linger AtMost "5", "Smaller batches need more requests.";
    SHORTER_TRANSACTIONS: Producer transaction_timeout AtMost "10000",
        "The coordinator then also aborts a transaction that is only slow.";
    LONGER_TRANSACTIONS: Producer transaction_timeout AtLeast "600000",
        "A crashed producer then blocks read_committed consumers for longer.";
    TRANSACTIONAL_ID: Producer transactional_id Exactly "job-2",
        "The two producers then no longer fence each other.",
        risk: Some("work is committed twice if one producer is meant to replace the other");
    // These keys also apply to consumers.
    REQUEST_TIMEOUT: Producer request_timeout AtMost "5000",
        "A slow response then causes a retry.";
    CONNECTION_TIMEOUT: Producer connection_setup_timeout_max AtMost "10000",
        "A slow connection attempt is then abandoned sooner.";
    IDLE_CONNECTIONS: Producer connection_idle_max AtMost "180000",
        "The client then reconnects more often.";
    METADATA_AGE: Producer metadata_max_age AtMost "5000",
        "The brokers then receive more requests.";

    RESET_TO_EARLIEST: Consumer auto_offset_reset Exactly "earliest",
        "A reset then reprocesses the whole log.";
    READ_COMMITTED: Consumer isolation_level Exactly "read_committed",
        "The consumer then waits for open transactions.";
    SHORTER_SESSION: Consumer session_timeout AtMost "10000",
        "A short pause then causes a rebalance.";
    LONGER_SESSION: Consumer session_timeout AtLeast "135000",
        "The partitions of a crashed member then stay unread for longer.";
    HEARTBEAT: Consumer heartbeat_interval AtMost "700",
        "The coordinator then receives more requests.";
    POLL_RECORDS: Consumer max_poll_records AtMost "1", "Smaller polls reduce the throughput.";
    POLL_INTERVAL: Consumer max_poll_interval AtLeast "600000",
        "A consumer that hangs then keeps its partitions for longer.";
    COMMIT_INTERVAL: Consumer auto_commit_interval AtMost "500",
        "The coordinator then receives more requests.";
    FETCH_MIN_BYTES: Consumer fetch_min_bytes AtMost "1",
        "The brokers then receive more requests.";
    FETCH_WAIT: Consumer fetch_max_wait AtMost "500",
        "The brokers then receive more requests.";
    PARTITION_FETCH_SIZE: Consumer max_partition_fetch_bytes AtLeast "16777216",
        "The consumer then needs more memory.";
    CONSUMER_PROTOCOL: Consumer group_protocol Exactly "consumer",
        "The brokers and the clients need Kafka 4.0 or later.",
        note: Some("remove session.timeout.ms, heartbeat.interval.ms and \
                    partition.assignment.strategy");
    COOPERATIVE: Consumer assignment_strategy Exactly "cooperative-sticky",
        "Moving a partition then takes two rebalances, and the change needs two rolling \
         restarts, the first with cooperative-sticky,range.";
    ROUND_ROBIN: Consumer assignment_strategy Exactly "roundrobin",
        "The partitions with the same number in different topics then go to different members.";
    COMMON_ASSIGNOR: Consumer assignment_strategy Exactly "cooperative-sticky,range",
        "Removing the old assignor needs a second rolling restart. With librdkafka, stop the whole \
         group instead.";
    STATIC_MEMBER: Consumer group_instance_id Exactly "worker-1",
        "The partitions of a stopped member then stay unread until it returns or its session \
         expires.";
    SEPARATE_GROUP: Consumer group_id Exactly "billing-2",
        "A new group has no committed offsets, so copy them with kafka-consumer-groups.sh \
         first.";
    RECORD_LIMIT: Consumer share_acquire_mode Exactly "record_limit",
        "Smaller polls reduce the throughput.";
    COMMIT_AFTER: Consumer "processing.commit" Exactly "after",
        "A crash then repeats some records.",
        kind: Kind::Application("commit after processing");
    COMMIT_BEFORE: Consumer "processing.commit" Exactly "before",
        "A crash then skips the records that were committed but not yet processed.",
        kind: Kind::Application("commit before processing");
    COMMIT_EACH: Consumer "processing.commit" Exactly "each",
        "Each record then waits for a commit, and the record in progress can still be repeated.",
        kind: Kind::Application("commit after each record");
    COMMIT_ASYNC: Consumer "processing.commit" Exactly "after-async",
        "A crash then repeats more records.",
        kind: Kind::Application("commit asynchronously");
    COMMIT_TRANSACTION: Consumer "processing.commit" Exactly "transaction",
        "The input is still reprocessed after a crash, and only output in Kafka is protected.",
        kind: Kind::Application("write the output and commit the offsets in one transaction");
    PROCESS_FASTER: Consumer "processing.per-record" Exactly "50ms",
        "The application must do less work for each record.",
        kind: Kind::Application("process each record within {value}");
    PROCESS_INLINE: Consumer "processing.hands-over" Exactly "false",
        "A crash then repeats some records.",
        kind: Kind::Application("finish the polled records before polling again");
    REJECT_RECORD: Consumer "processing.on-failure" Exactly "reject",
        "The application must then acknowledge each record itself.",
        kind: Kind::Application("reject a record that cannot be processed");

    HIGHER_MIN_ISR: Topic min_insync_replicas AtLeast "2",
        "Writes then fail while fewer than min.insync.replicas replicas are in sync.";
    LOWER_MIN_ISR: Topic min_insync_replicas AtMost "2",
        "An acknowledged record may then be on fewer brokers.";
    MIN_ISR_OF_ONE: Topic min_insync_replicas AtMost "1",
        "An acknowledged record may then be on only one broker.",
        risk: Some("one more failure can then lose acknowledged records");
    CLEAN_ELECTIONS: Topic unclean_leader_election Exactly "false",
        "A partition then stays offline until a replica with all committed records returns.";
    UNCLEAN_ELECTIONS: Topic unclean_leader_election Exactly "true",
        "The setting also applies to every later outage.",
        risk: Some("an unclean election can lose acknowledged records");
    FLUSH: Topic flush_messages AtMost "1", "Each write then waits for the disk.";
    MESSAGE_SIZE: Topic max_message_bytes AtLeast "2097152",
        "Larger batches need more memory on the brokers and the clients.";
    RETENTION_TIME: Topic retention_ms AtLeast "604800000",
        "The log then takes more disk space.";
    NO_RETENTION_TIME: Topic retention_ms AtLeast "-1", "Only retention.bytes then limits the log.",
        risk: Some("the log can then fill the disk");
    RETENTION_SIZE: Topic retention_bytes AtLeast "-1", "The log then takes more disk space.";
    TOMBSTONE_RETENTION: Topic delete_retention AtLeast "604800000",
        "The log then takes more disk space, and a longer outage still has the same effect.";
    LONGER_COMPACTION_LAG: Topic min_compaction_lag AtLeast "3600000",
        "The log then takes more disk space, and older records are still compacted.";
    SHORTER_COMPACTION_LAG: Topic min_compaction_lag AtMost "0",
        "The cleaner then uses more memory and disk bandwidth.";
    SEGMENT_TIME: Topic segment_ms AtMost "3600000", "The log then has more files.";
    APPEND_TIME: Topic message_timestamp_type Exactly "LogAppendTime",
        "The leader then overwrites the producer's timestamps.";
    COMPACT_ONLY: Topic cleanup_policy Exactly "compact", "The log then takes more disk space.";
    START_COMPACTING: Topic cleanup_policy Exactly "compact", "Every record then needs a key.",
        risk: Some("only the latest value of each key then survives");
    DELETE_ONLY: Topic cleanup_policy Exactly "delete",
        "Obsolete values then stay until they expire.",
        risk: Some("retention then deletes the latest value of a key");
    // This entry is for a consumer that has missed records, which suggests that they are events.
    KEEP_EVERY_RECORD: Topic cleanup_policy Exactly "delete",
        "Retention then deletes even the latest value of a key, so keep compaction if the topic \
         stores state.";
    COMPACT_AND_DELETE: Topic cleanup_policy Exactly "compact,delete",
        "A key that is rarely written then disappears.",
        risk: Some("retention then deletes the latest value of a key");
    REPLICAS: Topic "replication-factor" AtLeast "3",
        "Each record then takes disk space and network capacity on three brokers.",
        kind: Kind::Operation("give {target} {value} replicas with kafka-reassign-partitions.sh");
    PLACEMENT: Topic "replication-factor" Exactly "3",
        "Each record then takes disk space and network capacity on three brokers.",
        kind: Kind::Operation("reassign {target} to {value} replicas across the racks");
    PARTITIONS: Topic "partitions" AtLeast "12",
        "Adding partitions moves keys to other partitions.",
        kind: Kind::Operation("expand {target} to {value} partitions with kafka-topics.sh --alter");

    BROKER_SESSION: Broker broker_session_timeout AtMost "2000",
        "A short pause then fences a healthy broker.";
    CONTROLLED_SHUTDOWN: Broker controlled_shutdown Exactly "true",
        "A shutdown then takes longer.";
    REPLICA_LAG: Broker replica_lag_time_max AtMost "10000",
        "A follower that is briefly slow then leaves the ISR, which reduces the durability unless \
         min.insync.replicas is at least 2.";
    QUORUM_TIMEOUT: Broker quorum_fetch_timeout AtLeast "16000",
        "Every real failover of the controller then takes longer.";
    FLUSH_ALL: Broker "log.flush.interval.messages" AtMost "1",
        "Each write then waits for the disk, so most operators rely on zones with independent \
         power instead.";
    PRODUCER_EXPIRY: Broker producer_id_expiration AtLeast "172800000",
        "The brokers then keep more producers in memory.";
    TRANSACTION_EXPIRY: Broker transactional_id_expiration AtLeast "1209600000",
        "The coordinators then keep unused IDs for longer.";
    TRANSACTION_LIMIT: Broker transaction_max_timeout AtLeast "3600000",
        "A crashed producer then blocks read_committed consumers for longer.";
    TRANSACTION_CHECKS: Broker transaction_abort_interval
        AtMost "2000",
        "The coordinators then scan their transactions more often.";
    OFFSET_RETENTION: Broker offsets_retention_minutes AtLeast "20160",
        "The coordinators then keep the offsets of unused groups for longer.";
    SHORTER_GROUP_SESSION: Broker group_consumer_session_timeout AtMost "10000",
        "A short pause then causes a rebalance.";
    LONGER_GROUP_SESSION: Broker group_consumer_session_timeout AtLeast "135000",
        "The partitions of a crashed member then stay unread for longer.";
    GROUP_HEARTBEAT: Broker group_consumer_heartbeat_interval AtMost "1000",
        "The coordinator then receives more requests.";
    ASSIGNMENT_INTERVAL: Broker group_consumer_assignment_interval AtMost "0",
        "The coordinator then computes more assignments.";
    NO_INITIAL_DELAY: Broker group_initial_rebalance_delay AtMost "0",
        "Consumers that start together then cause several rebalances.";
    INITIAL_DELAY: Broker group_initial_rebalance_delay AtLeast "30000",
        "An empty group then waits longer before it reads.";
    GROUP_MIGRATION: Broker group_consumer_migration Exactly "bidirectional",
        "The coordinator then converts the group while it is running.";
    CLASSIC_GROUP_SIZE: Broker group_max_size AtLeast "100",
        "A larger group takes more of the coordinator's memory.";
    GROUP_SIZE: Broker group_consumer_max_size AtLeast "100",
        "A larger group takes more of the coordinator's memory.";
    RECORD_LOCK: Broker share_lock_duration AtLeast "60000",
        "The records of a member that hangs are then delivered later.";
    RETENTION_CHECKS: Broker retention_check_interval AtMost "60000",
        "The brokers then scan their logs more often.";
    FIRST_RETENTION_CHECK: Broker initial_task_delay AtMost "1000",
        "The brokers then scan their logs sooner after a start.";
    CLEANER: Broker cleaner_enable Exactly "true",
        "The cleaner then uses more memory and disk bandwidth.";
    CLEANER_BUFFER: Broker cleaner_dedupe_buffer AtLeast "134217728",
        "The cleaner then uses more memory and disk bandwidth.";
    OFFSETS_REPLICAS: Broker offsets_topic_replication AtLeast "3",
        "Each record then takes disk space and network capacity on three brokers.",
        note: Some("reassign an existing __consumer_offsets with kafka-reassign-partitions.sh \
                    (the setting affects only its creation)");
    TRANSACTIONS_REPLICAS: Broker transactions_topic_replication AtLeast "3",
        "Each record then takes disk space and network capacity on three brokers.",
        note: Some("reassign an existing __transaction_state with kafka-reassign-partitions.sh \
                    (the setting affects only its creation)");
    SHARE_REPLICAS: Broker share_topic_replication AtLeast "3",
        "Each record then takes disk space and network capacity on three brokers.",
        note: Some("reassign an existing __share_group_state with kafka-reassign-partitions.sh \
                    (the setting affects only its creation)");
    TRANSACTIONS_MIN_ISR: Broker transactions_topic_min_isr AtLeast "2",
        "Transactions then stop while only one replica is in sync.",
        note: Some("change min.insync.replicas of an existing __transaction_state with \
                    kafka-configs.sh \
                    (the setting affects only its creation)");
    LOWER_TRANSACTIONS_MIN_ISR: Broker transactions_topic_min_isr AtMost "1",
        "The coordinator then writes with fewer in-sync replicas.",
        risk: Some("the coordinator's state then survives fewer failures"),
        note: Some("change min.insync.replicas of an existing __transaction_state with \
                    kafka-configs.sh \
                    (the setting affects only its creation)");
    LOWER_SHARE_MIN_ISR: Broker share_topic_min_isr AtMost "1",
        "The coordinator then writes with fewer in-sync replicas.",
        risk: Some("the coordinator's state then survives fewer failures"),
        note: Some("change min.insync.replicas of an existing __share_group_state with \
                    kafka-configs.sh \
                    (the setting affects only its creation)");
    // These entries are for an internal topic that Kafka has not been able to create.
    FEWER_OFFSETS_REPLICAS: Broker offsets_topic_replication AtMost "1", UNTIL_REASSIGNED;
    FEWER_TRANSACTIONS_REPLICAS: Broker transactions_topic_replication AtMost "1",
        UNTIL_REASSIGNED;
    FEWER_SHARE_REPLICAS: Broker share_topic_replication AtMost "1",
        UNTIL_REASSIGNED;
    UPGRADE: Broker "kafka" Exactly "4.3", "The upgrade needs a rolling restart.",
        kind: Kind::Upgrade;
    MIGRATION: Broker "kafka" Exactly "4.3",
        "The cluster must first upgrade to Kafka 3.9 and raise its metadata.version, or migrate \
         from ZooKeeper to KRaft.",
        kind: Kind::Upgrade;
    // Only an audit can simulate these operations.
    BROKERS: Broker "brokers" AtLeast "3", "The cluster then needs more machines.",
        kind: Kind::Operation("run three brokers");
    CONTROLLERS: Broker "controllers" AtLeast "3", "The controllers need three separate machines.",
        kind: Kind::Operation("run three controllers");
    RACKS: Broker "racks" Exactly "3", "Replication traffic then crosses racks.",
        kind: Kind::Operation("spread the servers over three racks");
    PERSISTENT_STORAGE: Broker "storage" Exactly "persistent",
        "Each server needs a persistent volume.",
        kind: Kind::Operation("use persistent storage");
}
