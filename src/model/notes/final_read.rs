//! The result of the final read, with which the simulator reads the cluster at the end of a run.

use std::sync::Arc;

use crate::error::ErrorCode;
use crate::event::canonical::record_fields;
use crate::event::{GroupId, ReadRecord};
use crate::ids::{Offset, TopicPartition};

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FinalRead {
    /// Every partition that exists, except those of internal topics.
    pub partitions: Vec<PartitionRead>,
    pub groups: Vec<GroupRead>,
    /// The share partitions whose state could be read.
    pub shares: Vec<ShareRead>,
}

record_fields!(FinalRead { partitions, groups, shares });

/// What a `read_committed` consumer receives from the leader of a partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionRead {
    pub partition: TopicPartition,
    /// The log start offset.
    pub start: Offset,
    pub records: Arc<Vec<ReadRecord>>,
    /// The offset up to which the read has covered the log.
    pub position: Offset,
    pub log_end: Option<Offset>,
    /// The error that ended the read at `position`.
    pub error: Option<ErrorCode>,
}

record_fields!(PartitionRead { partition, start, records, position, log_end, error });

impl PartitionRead {
    /// Creates the result for a partition of which nothing has been read yet.
    #[must_use]
    pub fn new(partition: TopicPartition, start: Offset) -> Self {
        let records = Arc::default();
        Self { partition, start, records, position: start, log_end: None, error: None }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupRead {
    pub group: GroupId,
    /// The committed offsets, or `None` if the coordinator responded with an error.
    pub offsets: Option<Vec<(TopicPartition, Offset)>>,
}

record_fields!(GroupRead { group, offsets });

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShareRead {
    pub group: GroupId,
    pub partition: TopicPartition,
    /// The first and the last offset of each range that the group will not receive again.
    pub completed: Arc<Vec<(Offset, Offset)>>,
}

record_fields!(ShareRead { group, partition, completed });
