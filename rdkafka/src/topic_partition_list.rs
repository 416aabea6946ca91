//! Lists of partitions with offsets.

use std::collections::HashMap;
use std::fmt;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicI32, AtomicI64, Ordering};

use tribunal::context::{SeekTo, StartAt};
use tribunal::ids::PartitionIndex;
use tribunal::protocol::{NamedPartition, OffsetToCommit};

use crate::error::{KafkaError, KafkaResult, RDKafkaErrorCode};

const BEGINNING: i64 = -2;
const END: i64 = -1;
const STORED: i64 = -1_000;
const INVALID: i64 = -1_001;
const TAIL: i64 = -2_000;

/// An absolute or logical offset.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Offset {
    /// The start of the log.
    Beginning,
    /// The end of the log.
    End,
    /// The group's committed offset.
    Stored,
    /// An invalid or unset offset.
    Invalid,
    /// An absolute offset.
    Offset(i64),
    /// An offset relative to the end of the log, given as a number of records.
    OffsetTail(i64),
}

impl Offset {
    /// Converts an offset from librdkafka's numeric representation.
    #[must_use]
    pub fn from_raw(raw: i64) -> Self {
        match raw {
            BEGINNING => Self::Beginning,
            END => Self::End,
            STORED => Self::Stored,
            INVALID => Self::Invalid,
            raw if raw <= TAIL => Self::OffsetTail(TAIL - raw),
            raw => Self::Offset(raw),
        }
    }

    /// Converts the offset to librdkafka's numeric representation. Returns `None` if the offset is
    /// negative.
    #[must_use]
    pub fn to_raw(self) -> Option<i64> {
        match self {
            Self::Beginning => Some(BEGINNING),
            Self::End => Some(END),
            Self::Stored => Some(STORED),
            Self::Invalid => Some(INVALID),
            Self::Offset(offset) => Some(offset).filter(|offset| *offset >= 0),
            Self::OffsetTail(count) => {
                Some(count).filter(|count| *count > 0).map(|count| TAIL - count)
            }
        }
    }

    /// Returns the position from which a simulated consumer reads, or `None` if the offset is
    /// invalid.
    pub(crate) fn start(self) -> Option<StartAt> {
        match self {
            Self::Beginning => Some(StartAt::Position(SeekTo::Beginning)),
            Self::End => Some(StartAt::Position(SeekTo::End)),
            Self::OffsetTail(count) => {
                u64::try_from(count).ok().filter(|count| *count > 0).map(StartAt::Tail)
            }
            Self::Offset(offset) => u64::try_from(offset)
                .ok()
                .map(|offset| StartAt::Position(SeekTo::Offset(tribunal::Offset(offset)))),
            Self::Stored => Some(StartAt::Committed),
            Self::Invalid => None,
        }
    }
}

/// The fields of a list entry. The API allows changes through a shared reference to the list, so
/// the fields have interior mutability.
#[derive(Debug)]
struct Element {
    topic: String,
    partition: i32,
    /// The offset in librdkafka's representation.
    offset: AtomicI64,
    /// The number of the partition's error code.
    error: AtomicI32,
    metadata: Versions,
}

impl Clone for Element {
    fn clone(&self) -> Self {
        Self {
            topic: self.topic.clone(),
            partition: self.partition,
            offset: AtomicI64::new(self.offset.load(Ordering::Relaxed)),
            error: AtomicI32::new(self.error.load(Ordering::Relaxed)),
            metadata: Versions { text: self.metadata.last().text.clone(), next: OnceLock::new() },
        }
    }
}

/// The values that a string has had. Earlier values are kept, because they may still be borrowed.
#[derive(Debug, Default)]
struct Versions {
    text: String,
    next: OnceLock<Box<Versions>>,
}

impl Versions {
    fn last(&self) -> &Self {
        std::iter::successors(Some(self), |version| version.next.get().map(|next| &**next))
            .last()
            .unwrap_or(self)
    }
}

/// An entry in a [`TopicPartitionList`].
#[derive(Clone, Copy)]
pub struct TopicPartitionListElem<'a>(&'a Element);

impl TopicPartitionListElem<'_> {
    /// Returns the topic name.
    #[must_use]
    pub fn topic(&self) -> &str {
        &self.0.topic
    }

    /// Returns the result of the last operation on this partition.
    ///
    /// # Errors
    /// Returns the partition's error, if it has one.
    pub fn error(&self) -> KafkaResult<()> {
        match RDKafkaErrorCode::from_number(self.0.error.load(Ordering::Relaxed)) {
            RDKafkaErrorCode::NoError => Ok(()),
            code => Err(KafkaError::OffsetFetch(code)),
        }
    }

    pub(crate) fn set_error(&mut self, code: Option<RDKafkaErrorCode>) {
        self.0.error.store(code.map_or(0, |code| code as i32), Ordering::Relaxed);
    }

    /// Returns the partition index.
    #[must_use]
    pub fn partition(&self) -> i32 {
        self.0.partition
    }

    /// Returns the offset.
    #[must_use]
    pub fn offset(&self) -> Offset {
        Offset::from_raw(self.0.offset.load(Ordering::Relaxed))
    }

    /// Sets the offset.
    ///
    /// # Errors
    /// Returns an error if the offset is negative.
    pub fn set_offset(&mut self, offset: Offset) -> KafkaResult<()> {
        let raw = offset
            .to_raw()
            .ok_or(KafkaError::SetPartitionOffset(RDKafkaErrorCode::InvalidArgument))?;
        self.0.offset.store(raw, Ordering::Relaxed);
        Ok(())
    }

    /// Returns the metadata string that is committed with the offset.
    #[must_use]
    pub fn metadata(&self) -> &str {
        &self.0.metadata.last().text
    }

    /// Sets the commit metadata.
    pub fn set_metadata<M: AsRef<str>>(&mut self, metadata: M) {
        let last = self.0.metadata.last();
        if last.text != metadata.as_ref() {
            last.next.get_or_init(|| {
                Box::new(Versions { text: metadata.as_ref().to_owned(), next: OnceLock::new() })
            });
        }
    }
}

impl PartialEq for TopicPartitionListElem<'_> {
    fn eq(&self, other: &Self) -> bool {
        let key = |elem: &Self| {
            (elem.0.topic.clone(), elem.0.partition, elem.offset(), elem.metadata().to_owned())
        };
        key(self) == key(other)
    }
}

impl fmt::Debug for TopicPartitionListElem<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut fields = f.debug_struct("TopicPartitionListElem");
        fields
            .field("topic", &self.topic())
            .field("partition", &self.partition())
            .field("offset", &self.offset());
        fields.field("metadata", &self.metadata()).field("error", &self.error()).finish()
    }
}

/// A list of partitions, each with an optional offset.
#[derive(Clone, Default)]
pub struct TopicPartitionList(Vec<Element>);

impl TopicPartitionList {
    /// Creates an empty list.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Creates an empty list with the given capacity.
    #[must_use]
    pub fn with_capacity(capacity: usize) -> Self {
        Self(Vec::with_capacity(capacity))
    }

    /// Creates a list from a map of partitions to offsets.
    ///
    /// # Errors
    /// Returns an error if any offset is negative.
    pub fn from_topic_map(topics: &HashMap<(String, i32), Offset>) -> KafkaResult<Self> {
        let mut entries: Vec<_> = topics.iter().collect();
        entries.sort_by_key(|(key, _)| *key);
        let mut list = Self::new();
        for ((topic, partition), offset) in entries {
            list.add_partition_offset(topic, *partition, *offset)?;
        }
        Ok(list)
    }

    /// Returns the number of entries in the list.
    #[must_use]
    pub fn count(&self) -> usize {
        self.0.len()
    }

    /// Returns the capacity of the list.
    #[must_use]
    pub fn capacity(&self) -> usize {
        self.0.capacity()
    }

    fn push(&mut self, topic: &str, partition: i32, raw: i64) -> TopicPartitionListElem<'_> {
        let offset = AtomicI64::new(raw);
        self.0.push(Element {
            topic: topic.to_owned(),
            partition,
            offset,
            error: AtomicI32::new(0),
            metadata: Versions::default(),
        });
        TopicPartitionListElem(self.0.last().expect("an element was just added"))
    }

    /// Adds a topic without a partition.
    pub fn add_topic_unassigned(&mut self, topic: &str) -> TopicPartitionListElem<'_> {
        self.push(topic, -1, INVALID)
    }

    /// Adds a partition without an offset.
    pub fn add_partition(&mut self, topic: &str, partition: i32) -> TopicPartitionListElem<'_> {
        self.push(topic, partition, INVALID)
    }

    /// Adds the partitions from `start` to `stop`, inclusive.
    pub fn add_partition_range(&mut self, topic: &str, start: i32, stop: i32) {
        (start..=stop).for_each(|partition| {
            self.add_partition(topic, partition);
        });
    }

    /// Adds a partition with an offset.
    ///
    /// # Errors
    /// Returns an error if the offset is negative.
    pub fn add_partition_offset(
        &mut self,
        topic: &str,
        partition: i32,
        offset: Offset,
    ) -> KafkaResult<()> {
        self.add_partition(topic, partition).set_offset(offset)
    }

    /// Sets the offset of a partition.
    ///
    /// # Errors
    /// Returns an error if the partition is not in the list or the offset is negative.
    pub fn set_partition_offset(
        &mut self,
        topic: &str,
        partition: i32,
        offset: Offset,
    ) -> KafkaResult<()> {
        let found = self.find_partition(topic, partition);
        found
            .ok_or(KafkaError::SetPartitionOffset(RDKafkaErrorCode::UnknownPartition))?
            .set_offset(offset)
    }

    /// Returns the entry for a partition, if the list contains it.
    #[must_use]
    pub fn find_partition(
        &self,
        topic: &str,
        partition: i32,
    ) -> Option<TopicPartitionListElem<'_>> {
        self.0
            .iter()
            .find(|element| element.topic == topic && element.partition == partition)
            .map(TopicPartitionListElem)
    }

    /// Sets the offset of every partition.
    ///
    /// # Errors
    /// Returns an error if the offset is negative.
    pub fn set_all_offsets(&mut self, offset: Offset) -> Result<(), KafkaError> {
        self.elements().iter_mut().try_for_each(|element| element.set_offset(offset))
    }

    /// Returns all entries in the list.
    #[must_use]
    pub fn elements(&self) -> Vec<TopicPartitionListElem<'_>> {
        self.0.iter().map(TopicPartitionListElem).collect()
    }

    /// Returns the entries for one topic.
    #[must_use]
    pub fn elements_for_topic<'a>(&'a self, topic: &str) -> Vec<TopicPartitionListElem<'a>> {
        self.0.iter().filter(|element| element.topic == topic).map(TopicPartitionListElem).collect()
    }

    /// Converts the list into a map from partitions to offsets.
    #[must_use]
    pub fn to_topic_map(&self) -> HashMap<(String, i32), Offset> {
        self.elements()
            .iter()
            .map(|element| ((element.topic().to_owned(), element.partition()), element.offset()))
            .collect()
    }

    pub(crate) fn named_partitions(&self) -> Vec<NamedPartition> {
        self.elements()
            .iter()
            .map(|element| named_partition(element.topic(), element.partition()))
            .collect()
    }

    /// Returns the offsets to commit, skipping partitions that have no absolute offset.
    pub(crate) fn to_commit(&self) -> Vec<OffsetToCommit> {
        let offset = |element: &TopicPartitionListElem<'_>| {
            let Offset::Offset(offset) = element.offset() else { return None };
            Some(OffsetToCommit {
                partition: named_partition(element.topic(), element.partition()),
                offset: tribunal::Offset(u64::try_from(offset).ok()?),
                leader_epoch: None,
                metadata: element.metadata().to_owned(),
            })
        };
        self.elements().iter().filter_map(offset).collect()
    }
}

pub(crate) fn named_partition(topic: &str, partition: i32) -> NamedPartition {
    NamedPartition {
        topic: topic.to_owned(),
        partition: PartitionIndex(u32::try_from(partition).unwrap_or(u32::MAX)),
    }
}

impl PartialEq for TopicPartitionList {
    fn eq(&self, other: &Self) -> bool {
        self.count() == other.count()
            && self.elements().iter().all(|element| {
                other.find_partition(element.topic(), element.partition()).as_ref() == Some(element)
            })
    }
}

impl FromIterator<((String, i32), Offset)> for TopicPartitionList {
    fn from_iter<I: IntoIterator<Item = ((String, i32), Offset)>>(partitions: I) -> Self {
        partitions
            .into_iter()
            .map(|((topic, partition), offset)| (topic, partition, offset))
            .collect()
    }
}

impl FromIterator<(String, i32, Offset)> for TopicPartitionList {
    fn from_iter<I: IntoIterator<Item = (String, i32, Offset)>>(partitions: I) -> Self {
        let mut list = Self::new();
        for (topic, partition, offset) in partitions {
            list.push(&topic, partition, offset.to_raw().unwrap_or(INVALID));
        }
        list
    }
}

impl fmt::Debug for TopicPartitionList {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.elements()).finish()
    }
}
