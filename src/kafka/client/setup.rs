//! The settings for the producers and consumers in a scenario.

use super::application::ApplicationSetup;
use super::calls::TransactionPlan;
use super::share::ShareSetup;
use tribunal_model::config::{ConsumerConfig, ProducerConfig, Variants};
use tribunal_model::context::SeekTo;
use tribunal_model::ids::{BrokerId, Offset, PartitionIndex, ProcessId};
use tribunal_model::time::Timestamp;

#[derive(Clone, Debug, PartialEq)]
pub struct ProducerSetup {
    pub process: ProcessId,
    /// The producer's name in the scenario.
    pub name: String,
    /// The bootstrap brokers.
    pub bootstrap: Vec<BrokerId>,
    pub config: ProducerConfig,
    /// The topic that the producer writes to.
    pub topic: String,
    /// The partition for all of the producer's records, if the scenario specifies one.
    pub partition: Option<PartitionIndex>,
    /// The plan for grouping records into transactions automatically, or `None` if the scenario
    /// lists the transactional calls explicitly.
    pub transactions: Option<TransactionPlan>,
    /// The flags that select between current and historical Kafka behavior.
    pub variants: Variants,
}

#[derive(Clone, Debug, PartialEq)]
pub struct ConsumerSetup {
    pub process: ProcessId,
    /// The consumer's name in the scenario.
    pub name: String,
    /// The bootstrap brokers.
    pub bootstrap: Vec<BrokerId>,
    pub config: ConsumerConfig,
    /// The manually assigned partitions of a consumer that does not subscribe.
    pub assign: Vec<(String, PartitionIndex)>,
    /// The point in the log at which the consumer starts.
    pub from: StartFrom,
    /// The topics that the consumer subscribes to as a member of the group `group.id`.
    pub subscribe: Vec<String>,
    /// The regular expression for a pattern subscription.
    pub pattern: Option<String>,
    /// The application's behavior between polls.
    pub application: ApplicationSetup,
    /// The key or value of the records that the application cannot process.
    pub fails_on: Option<bytes::Bytes>,
    /// Whether the consumer crashes and restarts if it cannot process a record, instead of retrying.
    pub crashes_at_failure: bool,
    /// Whether the worker of `hands-over` commits only the records that it has finished.
    pub commits_finished: bool,
    /// The settings of a consumer that subscribes as a member of a share group instead of a
    /// consumer group.
    pub share: Option<ShareSetup>,
    /// The flags that select between current and historical Kafka behavior.
    pub variants: Variants,
}

/// The point in the log at which a consumer starts reading.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StartFrom {
    /// Start at the group's committed offset, or use `auto.offset.reset` if there is no committed
    /// offset.
    Configured,
    /// Start at the log start offset.
    Beginning,
    /// Start at the log end offset.
    End,
    /// Start at the given offset.
    Offset(Offset),
    /// Start at the first record whose timestamp is at or after the given timestamp.
    Timestamp(Timestamp),
}

impl From<SeekTo> for StartFrom {
    fn from(to: SeekTo) -> Self {
        match to {
            SeekTo::Beginning => Self::Beginning,
            SeekTo::End => Self::End,
            SeekTo::Timestamp(timestamp) => Self::Timestamp(timestamp),
            SeekTo::Offset(offset) => Self::Offset(offset),
        }
    }
}

impl ConsumerSetup {
    /// Returns whether the application cannot process a record.
    pub(super) fn fails(&self, key: Option<&bytes::Bytes>, value: Option<&bytes::Bytes>) -> bool {
        self.fails_on.as_ref().is_some_and(|text| [key, value].contains(&Some(text)))
    }
}
