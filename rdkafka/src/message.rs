//! The record types that consumers return and that producers pass to delivery callbacks.

use std::marker::PhantomData;
use std::str;
use std::time::SystemTime;

use tribunal::context::{NewRecord, ServiceRecord};
use tribunal::protocol::OffsetToCommit;

use crate::error::KafkaError;

/// A record's timestamp, in milliseconds since the Unix epoch.
#[derive(Clone, Copy, Debug, Eq, PartialEq, PartialOrd, Ord)]
pub enum Timestamp {
    /// The record has no timestamp.
    NotAvailable,
    /// A timestamp that the producer set.
    CreateTime(i64),
    /// A timestamp that the leader set when it appended the record.
    LogAppendTime(i64),
}

impl Timestamp {
    /// Returns the timestamp in milliseconds, if one is available.
    #[must_use]
    pub fn to_millis(self) -> Option<i64> {
        match self {
            Self::NotAvailable | Self::CreateTime(-1) | Self::LogAppendTime(-1) => None,
            Self::CreateTime(time) | Self::LogAppendTime(time) => Some(time),
        }
    }

    /// Returns a timestamp for the current time.
    #[must_use]
    pub fn now() -> Self {
        Self::CreateTime(crate::util::current_time_millis())
    }
}

impl From<i64> for Timestamp {
    fn from(time: i64) -> Self {
        Self::CreateTime(time)
    }
}

#[allow(
    clippy::disallowed_types,
    reason = "the rdkafka API uses SystemTime, which is simulated inside a service"
)]
impl From<SystemTime> for Timestamp {
    fn from(time: SystemTime) -> Self {
        Self::CreateTime(crate::util::millis_to_epoch(time))
    }
}

/// A record header.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Header<'a, V> {
    /// The header's key, which does not have to be unique.
    pub key: &'a str,
    /// The header's value, where `None` represents null.
    pub value: Option<V>,
}

/// The headers of a record.
pub trait Headers {
    /// Returns the number of headers.
    fn count(&self) -> usize;

    /// Returns the header at `index`, or `None` if the index is out of bounds.
    fn try_get(&self, index: usize) -> Option<Header<'_, &[u8]>>;

    /// Returns the header at `index`.
    ///
    /// # Panics
    /// Panics if the index is out of bounds.
    fn get(&self, index: usize) -> Header<'_, &[u8]> {
        self.try_get(index).unwrap_or_else(|| {
            panic!("header index {index} is out of bounds: the record has {} headers", self.count())
        })
    }

    /// Returns the header at `index` with its value parsed as a `V`, or `None` if the index is out
    /// of bounds.
    fn try_get_as<V: ?Sized + FromBytes>(
        &self,
        index: usize,
    ) -> Option<Result<Header<'_, &V>, V::Error>> {
        let Header { key, value } = self.try_get(index)?;
        Some(value.map(V::from_bytes).transpose().map(|value| Header { key, value }))
    }

    /// Returns the header at `index` with its value parsed as a `V`.
    ///
    /// # Panics
    /// Panics if the index is out of bounds.
    ///
    /// # Errors
    /// Returns an error if the value is not a valid `V`.
    fn get_as<V: ?Sized + FromBytes>(&self, index: usize) -> Result<Header<'_, &V>, V::Error> {
        self.try_get_as(index).unwrap_or_else(|| {
            panic!("header index {index} is out of bounds: the record has {} headers", self.count())
        })
    }

    /// Returns an iterator over the headers.
    fn iter(&self) -> HeadersIter<'_, Self>
    where
        Self: Sized,
    {
        HeadersIter { headers: self, index: 0 }
    }
}

/// An iterator over a record's headers.
pub struct HeadersIter<'a, H> {
    headers: &'a H,
    index: usize,
}

impl<'a, H: Headers> Iterator for HeadersIter<'a, H> {
    type Item = Header<'a, &'a [u8]>;

    fn next(&mut self) -> Option<Self::Item> {
        let header = self.headers.try_get(self.index)?;
        self.index += 1;
        Some(header)
    }
}

/// The headers of a record that is borrowed from a client.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct BorrowedHeaders(Vec<(String, Option<Vec<u8>>)>);

impl BorrowedHeaders {
    /// Returns an owned copy of the headers.
    #[must_use]
    pub fn detach(&self) -> OwnedHeaders {
        OwnedHeaders(self.clone())
    }
}

impl Headers for BorrowedHeaders {
    fn count(&self) -> usize {
        self.0.len()
    }

    fn try_get(&self, index: usize) -> Option<Header<'_, &[u8]>> {
        self.0.get(index).map(|(key, value)| Header { key, value: value.as_deref() })
    }
}

/// An owned collection of record headers.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct OwnedHeaders(BorrowedHeaders);

impl OwnedHeaders {
    /// Creates an empty collection of headers.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Creates an empty collection with capacity for `count` headers.
    #[must_use]
    pub fn new_with_capacity(count: usize) -> Self {
        Self(BorrowedHeaders(Vec::with_capacity(count)))
    }

    /// Appends a header.
    #[must_use]
    pub fn insert<V: ToBytes + ?Sized>(mut self, header: Header<'_, &V>) -> Self {
        self.0.0.push((header.key.to_owned(), header.value.map(|value| value.to_bytes().to_vec())));
        self
    }

    /// Returns a borrowed view of the headers.
    #[must_use]
    pub fn as_borrowed(&self) -> &BorrowedHeaders {
        &self.0
    }

    pub(crate) fn to_record(&self) -> Vec<(String, Option<bytes::Bytes>)> {
        self.0.0.iter().map(|(key, value)| (key.clone(), value.clone().map(Into::into))).collect()
    }
}

impl Headers for OwnedHeaders {
    fn count(&self) -> usize {
        self.0.count()
    }

    fn try_get(&self, index: usize) -> Option<Header<'_, &[u8]>> {
        self.0.try_get(index)
    }
}

/// Read access to a Kafka record.
pub trait Message {
    /// The type of the record's headers.
    type Headers: Headers;

    /// Returns the record's key.
    fn key(&self) -> Option<&[u8]>;

    /// Returns the record's value, or `None` for a tombstone.
    fn payload(&self) -> Option<&[u8]>;

    /// Returns the record's topic.
    fn topic(&self) -> &str;

    /// Returns the record's partition.
    fn partition(&self) -> i32;

    /// Returns the record's offset.
    fn offset(&self) -> i64;

    /// Returns the record's timestamp.
    fn timestamp(&self) -> Timestamp;

    /// Returns the record's headers, if it has any.
    fn headers(&self) -> Option<&Self::Headers>;

    /// Returns the record's value parsed as a `P`.
    fn payload_view<P: ?Sized + FromBytes>(&self) -> Option<Result<&P, P::Error>> {
        self.payload().map(P::from_bytes)
    }

    /// Returns the record's key parsed as a `K`.
    fn key_view<K: ?Sized + FromBytes>(&self) -> Option<Result<&K, K::Error>> {
        self.key().map(K::from_bytes)
    }
}

/// A record that is borrowed from a client.
#[derive(Debug)]
pub struct BorrowedMessage<'a> {
    message: OwnedMessage,
    headers: Option<BorrowedHeaders>,
    /// The record's leader epoch, which is committed together with the offset.
    leader_epoch: Option<tribunal::ids::LeaderEpoch>,
    owner: PhantomData<&'a ()>,
}

impl BorrowedMessage<'_> {
    /// Converts a consumed record. `is_appended` is true if the leader assigned its timestamp.
    pub(crate) fn from_consumed(record: ServiceRecord, is_appended: bool) -> Self {
        let ServiceRecord { partition, offset, leader_epoch, timestamp, key, value, headers } =
            record;
        let headers = headers.into_iter().map(|(key, value)| {
            (String::from_utf8_lossy(&key).into_owned(), value.map(|value| value.to_vec()))
        });
        let headers: Vec<_> = headers.collect();
        let message = OwnedMessage::new(
            value.map(|value| value.to_vec()),
            key.map(|key| key.to_vec()),
            partition.topic,
            match timestamp.0 {
                ..0 => Timestamp::NotAvailable,
                millis if is_appended => Timestamp::LogAppendTime(millis),
                millis => Timestamp::CreateTime(millis),
            },
            crate::client::index(partition.partition),
            i64::try_from(offset.0).unwrap_or(i64::MAX),
            None,
        );
        let headers = (!headers.is_empty()).then_some(BorrowedHeaders(headers));
        Self { message, headers, leader_epoch: Some(leader_epoch), owner: PhantomData }
    }

    /// Returns the offset to commit for this record, which is the record's offset plus one.
    pub(crate) fn next_offset(&self) -> OffsetToCommit {
        OffsetToCommit {
            partition: crate::topic_partition_list::named_partition(self.topic(), self.partition()),
            offset: tribunal::Offset(u64::try_from(self.offset() + 1).unwrap_or(0)),
            leader_epoch: self.leader_epoch,
            metadata: String::new(),
        }
    }

    /// Wraps a produced record for its delivery report.
    pub(crate) fn for_delivery_report(message: OwnedMessage) -> Self {
        let headers = message.headers.as_ref().map(|headers| headers.0.clone());
        Self { message, headers, leader_epoch: None, owner: PhantomData }
    }

    /// Returns the length of the key in bytes.
    #[must_use]
    pub fn key_len(&self) -> usize {
        self.key().map_or(0, <[u8]>::len)
    }

    /// Returns the length of the value in bytes.
    #[must_use]
    pub fn payload_len(&self) -> usize {
        self.payload().map_or(0, <[u8]>::len)
    }

    /// Returns an owned copy of the record that can outlive the client.
    #[must_use]
    pub fn detach(&self) -> OwnedMessage {
        OwnedMessage {
            headers: self.headers.as_ref().map(BorrowedHeaders::detach),
            ..self.message.clone()
        }
    }
}

impl Message for BorrowedMessage<'_> {
    type Headers = BorrowedHeaders;

    fn key(&self) -> Option<&[u8]> {
        self.message.key()
    }

    fn payload(&self) -> Option<&[u8]> {
        self.message.payload()
    }

    fn topic(&self) -> &str {
        self.message.topic()
    }

    fn partition(&self) -> i32 {
        self.message.partition()
    }

    fn offset(&self) -> i64 {
        self.message.offset()
    }

    fn timestamp(&self) -> Timestamp {
        self.message.timestamp()
    }

    fn headers(&self) -> Option<&BorrowedHeaders> {
        self.headers.as_ref()
    }
}

/// A record that owns its data.
#[derive(Clone, Debug)]
pub struct OwnedMessage {
    payload: Option<Vec<u8>>,
    key: Option<Vec<u8>>,
    topic: String,
    timestamp: Timestamp,
    partition: i32,
    offset: i64,
    headers: Option<OwnedHeaders>,
}

impl OwnedMessage {
    /// Creates a record from its parts.
    #[must_use]
    #[allow(clippy::too_many_arguments, reason = "the signature must match rdkafka")]
    pub fn new(
        payload: Option<Vec<u8>>,
        key: Option<Vec<u8>>,
        topic: String,
        timestamp: Timestamp,
        partition: i32,
        offset: i64,
        headers: Option<OwnedHeaders>,
    ) -> Self {
        Self { payload, key, topic, timestamp, partition, offset, headers }
    }

    /// Converts a produced record for its delivery report.
    pub(crate) fn from_produced(
        topic: String,
        record: NewRecord,
        timestamp: Timestamp,
        partition: i32,
        offset: i64,
    ) -> Self {
        let headers: Vec<_> =
            record.headers.into_iter().map(|(key, value)| (key, value.map(Into::into))).collect();
        let headers = (!headers.is_empty()).then_some(OwnedHeaders(BorrowedHeaders(headers)));
        Self::new(
            record.value.map(Into::into),
            record.key.map(Into::into),
            topic,
            timestamp,
            partition,
            offset,
            headers,
        )
    }

    /// Removes the headers from the record and returns them.
    pub fn detach_headers(&mut self) -> Option<OwnedHeaders> {
        self.headers.take()
    }

    /// Replaces the record's headers.
    #[must_use]
    pub fn replace_headers(self, headers: Option<OwnedHeaders>) -> Self {
        Self { headers, ..self }
    }

    /// Replaces the record's value.
    #[must_use]
    pub fn set_payload(self, payload: Option<Vec<u8>>) -> Self {
        Self { payload, ..self }
    }

    /// Replaces the record's key.
    #[must_use]
    pub fn set_key(self, key: Option<Vec<u8>>) -> Self {
        Self { key, ..self }
    }

    /// Replaces the record's topic.
    #[must_use]
    pub fn set_topic(self, topic: String) -> Self {
        Self { topic, ..self }
    }

    /// Replaces the record's timestamp.
    #[must_use]
    pub fn set_timestamp(self, timestamp: Timestamp) -> Self {
        Self { timestamp, ..self }
    }

    /// Replaces the record's partition.
    #[must_use]
    pub fn set_partition(self, partition: i32) -> Self {
        Self { partition, ..self }
    }

    /// Replaces the record's offset.
    #[must_use]
    pub fn set_offset(self, offset: i64) -> Self {
        Self { offset, ..self }
    }
}

impl Message for OwnedMessage {
    type Headers = OwnedHeaders;

    fn key(&self) -> Option<&[u8]> {
        self.key.as_deref()
    }

    fn payload(&self) -> Option<&[u8]> {
        self.payload.as_deref()
    }

    fn topic(&self) -> &str {
        &self.topic
    }

    fn partition(&self) -> i32 {
        self.partition
    }

    fn offset(&self) -> i64 {
        self.offset
    }

    fn timestamp(&self) -> Timestamp {
        self.timestamp
    }

    fn headers(&self) -> Option<&OwnedHeaders> {
        self.headers.as_ref()
    }
}

/// The result that a producer's delivery callback receives for a record.
pub type DeliveryResult<'a> = Result<BorrowedMessage<'a>, (KafkaError, BorrowedMessage<'a>)>;

/// A type that can be parsed from bytes without copying.
pub trait FromBytes {
    /// The error that is returned when parsing fails.
    type Error;

    /// # Errors
    /// Returns an error if the bytes are not a valid value of this type.
    fn from_bytes(bytes: &[u8]) -> Result<&Self, Self::Error>;
}

impl FromBytes for [u8] {
    type Error = ();

    fn from_bytes(bytes: &[u8]) -> Result<&Self, ()> {
        Ok(bytes)
    }
}

impl FromBytes for str {
    type Error = str::Utf8Error;

    fn from_bytes(bytes: &[u8]) -> Result<&Self, str::Utf8Error> {
        str::from_utf8(bytes)
    }
}

/// A type that can be sent as a record key or value.
pub trait ToBytes {
    /// Returns the value as a byte slice.
    fn to_bytes(&self) -> &[u8];
}

impl ToBytes for [u8] {
    fn to_bytes(&self) -> &[u8] {
        self
    }
}

impl ToBytes for str {
    fn to_bytes(&self) -> &[u8] {
        self.as_bytes()
    }
}

impl ToBytes for Vec<u8> {
    fn to_bytes(&self) -> &[u8] {
        self
    }
}

impl ToBytes for String {
    fn to_bytes(&self) -> &[u8] {
        self.as_bytes()
    }
}

impl<T: ToBytes> ToBytes for &T {
    fn to_bytes(&self) -> &[u8] {
        (*self).to_bytes()
    }
}

impl ToBytes for () {
    fn to_bytes(&self) -> &[u8] {
        &[]
    }
}

impl<const N: usize> ToBytes for [u8; N] {
    fn to_bytes(&self) -> &[u8] {
        self
    }
}
