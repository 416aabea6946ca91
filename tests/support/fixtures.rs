//! Requests and settings that several tests share.

use bytes::Bytes;
use tribunal::config::{IsolationLevel, Profile, Switch, TombstoneClock, TopicConfig};
use tribunal::event::Acks;
use tribunal::ids::{Offset, TopicPartition};
use tribunal::log::{CleanerRules, why_dropped};
use tribunal::protocol::{FetchPartition, FetchRequest, ProducePartition, ProduceRequest};
use tribunal::record::BatchBuilder;
use tribunal::time::{Duration, Timestamp};

/// The cleaner of current Kafka, with a buffer that is small enough to need several steps for each
/// pass.
pub const CLEANER_RULES: CleanerRules = CleanerRules {
    map_keys: 1_000,
    buffer_bytes: 128,
    partial_map: Switch::On,
    keeps_horizons: Switch::On,
    keeps_epochs: Switch::Off,
    tombstone_clock: TombstoneClock::BatchHorizon,
    why_dropped,
};

/// Returns the topic configuration of the `fast` profile with the given overrides.
pub fn topic_config(settings: &[(&str, &str)]) -> TopicConfig {
    let mut config = TopicConfig::of(Profile::Fast);
    for (key, value) in settings {
        config.set(key, value).expect("the setting is valid for a topic");
    }
    config
}

/// Builds a producer batch with one record that has no key.
pub fn batch_of_one(value: &str) -> Bytes {
    let mut builder = BatchBuilder::new(Timestamp::RUN_START);
    builder.append(Timestamp::RUN_START, None, Some(value.as_bytes()), &[]);
    builder.build()
}

/// Builds a Produce request that is not part of a transaction.
pub fn produce_request(
    partition: TopicPartition,
    batch: Bytes,
    acks: Acks,
    timeout: Duration,
) -> ProduceRequest {
    let partitions = vec![ProducePartition { partition, batch }];
    ProduceRequest { transactional_id: None, adds_own_partitions: false, acks, timeout, partitions }
}

/// Builds the part of a Fetch request for one partition, without leader epochs.
pub fn fetch_from(partition: TopicPartition, fetch_offset: Offset) -> FetchPartition {
    FetchPartition {
        partition,
        current_leader_epoch: None,
        fetch_offset,
        last_fetched_epoch: None,
        log_start_offset: Offset::ZERO,
        partition_max_bytes: 1 << 20,
    }
}

/// Builds the Fetch request of a `read_uncommitted` consumer.
pub fn fetch_request(item: FetchPartition, max_wait: Duration) -> FetchRequest {
    let isolation = IsolationLevel::ReadUncommitted;
    FetchRequest {
        replica: None,
        max_wait,
        min_bytes: 1,
        max_bytes: 1 << 20,
        rack: None,
        isolation,
        partitions: vec![item],
    }
}
