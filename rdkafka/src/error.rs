//! Error types.

use std::error::Error;
use std::ffi::NulError;
use std::fmt;

use crate::types::RDKafkaRespErr;
pub use crate::types::{RDKafkaConfRes, RDKafkaErrorCode};

/// The result type of Kafka operations.
pub type KafkaResult<T> = Result<T, KafkaError>;

/// A status code that may or may not be an error.
pub trait IsError {
    /// Returns whether the code is an error.
    fn is_error(&self) -> bool;
}

impl IsError for RDKafkaRespErr {
    fn is_error(&self) -> bool {
        *self != Self::RD_KAFKA_RESP_ERR_NO_ERROR
    }
}

impl IsError for RDKafkaConfRes {
    fn is_error(&self) -> bool {
        *self != Self::RD_KAFKA_CONF_OK
    }
}

impl IsError for RDKafkaError {
    fn is_error(&self) -> bool {
        self.code != RDKafkaErrorCode::NoError
    }
}

/// An error from a transactional operation. The error's methods indicate whether to retry, abort or
/// stop.
#[derive(Clone)]
pub struct RDKafkaError {
    code: RDKafkaErrorCode,
    action: RequiredAction,
}

/// The action that the application must take after a transactional error.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RequiredAction {
    /// The call was invalid and had no effect.
    None,
    Retry,
    Abort,
    /// The producer must be replaced.
    Replace,
}

impl PartialEq for RDKafkaError {
    fn eq(&self, other: &Self) -> bool {
        self.code == other.code
    }
}

impl Eq for RDKafkaError {}

impl RDKafkaError {
    pub(crate) fn new(code: RDKafkaErrorCode, action: RequiredAction) -> Self {
        Self { code, action }
    }

    /// Returns the error code.
    #[must_use]
    pub fn code(&self) -> RDKafkaErrorCode {
        self.code
    }

    /// Returns the name of the error code.
    #[must_use]
    pub fn name(&self) -> String {
        self.code.name()
    }

    /// Returns a human-readable description of the error.
    #[must_use]
    pub fn string(&self) -> String {
        self.code.message()
    }

    /// Returns whether the error has made the producer unusable.
    #[must_use]
    pub fn is_fatal(&self) -> bool {
        self.action == RequiredAction::Replace
    }

    /// Returns whether the operation can be retried.
    #[must_use]
    pub fn is_retriable(&self) -> bool {
        self.action == RequiredAction::Retry
    }

    /// Returns whether the transaction must be aborted.
    #[must_use]
    pub fn txn_requires_abort(&self) -> bool {
        self.action == RequiredAction::Abort
    }
}

impl fmt::Debug for RDKafkaError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "RDKafkaError({self})")
    }
}

impl fmt::Display for RDKafkaError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.string())
    }
}

impl Error for RDKafkaError {}

macro_rules! kafka_errors {
    ($($(#[doc = $doc:literal])+ $name:ident($code:ty) $text:literal),* $(,)?) => {
        /// An error from any Kafka operation.
        #[derive(Clone, PartialEq, Eq)]
        #[non_exhaustive]
        pub enum KafkaError {
            /// The client was dropped.
            Canceled,
            /// The configuration was rejected. The fields are the result code, the reason, the key
            /// and the value.
            ClientConfig(RDKafkaConfRes, String, String, String),
            /// No message was received before the timeout.
            NoMessageReceived,
            /// The consumer reached the end of this partition.
            PartitionEOF(i32),
            $($(#[doc = $doc])+ $name($code)),*
        }

        impl fmt::Display for KafkaError {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                match self {
                    Self::Canceled => f.write_str("Client dropped"),
                    Self::ClientConfig(_, why, key, value) => write!(
                        f, "Client config error: {why} {key} {value}"
                    ),
                    Self::NoMessageReceived => f.write_str("No message received in time"),
                    Self::PartitionEOF(partition) => write!(f, "Partition EOF: {partition}"),
                    $(Self::$name(code) => write!(f, concat!($text, ": {}"), code)),*
                }
            }
        }
    };
}

kafka_errors! {
    /// An admin operation could not be started.
    AdminOpCreation(String) "Admin operation creation error",
    /// An admin operation failed.
    AdminOp(RDKafkaErrorCode) "Admin operation error",
    /// A client could not be created.
    ClientCreation(String) "Client creation error",
    /// A commit failed.
    ConsumerCommit(RDKafkaErrorCode) "Consumer commit error",
    /// A consumer could not be closed.
    ConsumerQueueClose(RDKafkaErrorCode) "Consumer queue close error",
    /// A flush timed out while records were still undelivered.
    Flush(RDKafkaErrorCode) "Flush error",
    /// An error that affects the whole client.
    Global(RDKafkaErrorCode) "Global error",
    /// Groups could not be listed.
    GroupListFetch(RDKafkaErrorCode) "Group list fetch error",
    /// The consumer failed to fetch records.
    MessageConsumption(RDKafkaErrorCode) "Message consumption error",
    /// A fatal error has made the consumer unusable.
    MessageConsumptionFatal(RDKafkaErrorCode) "(Fatal) Message consumption error",
    /// A record was not delivered.
    MessageProduction(RDKafkaErrorCode) "Message production error",
    /// Metadata could not be fetched.
    MetadataFetch(RDKafkaErrorCode) "Meta data fetch error",
    /// An operation on a mock cluster failed. A simulated client never returns this error.
    MockCluster(RDKafkaErrorCode) "Mock cluster error",
    /// A string contains a null byte.
    Nul(NulError) "FFI nul error",
    /// Offsets could not be fetched.
    OffsetFetch(RDKafkaErrorCode) "Offset fetch error",
    /// A partition could not be paused or resumed.
    PauseResume(String) "Pause/resume error",
    /// A rebalance failed.
    Rebalance(RDKafkaErrorCode) "Rebalance error",
    /// A seek failed.
    Seek(String) "Seek error",
    /// An offset in a partition list could not be set.
    SetPartitionOffset(RDKafkaErrorCode) "Set partition offset error",
    /// An offset could not be stored for the next commit.
    StoreOffset(RDKafkaErrorCode) "Store offset error",
    /// A subscription was rejected.
    Subscription(String) "Subscription error",
    /// A transactional operation failed.
    Transaction(RDKafkaError) "Transaction error",
}

impl fmt::Debug for KafkaError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "KafkaError ({self})")
    }
}

impl Error for KafkaError {
    fn source(&self) -> Option<&(dyn Error + 'static)> {
        match self {
            Self::Transaction(error) => Some(error),
            _ => self.code().map(|code| code as &dyn Error),
        }
    }
}

impl From<NulError> for KafkaError {
    fn from(error: NulError) -> Self {
        Self::Nul(error)
    }
}

impl KafkaError {
    /// Returns the underlying error code, if there is one.
    #[must_use]
    pub fn rdkafka_error_code(&self) -> Option<RDKafkaErrorCode> {
        self.code().copied()
    }

    fn code(&self) -> Option<&RDKafkaErrorCode> {
        match self {
            Self::MockCluster(code)
            | Self::ConsumerCommit(code)
            | Self::ConsumerQueueClose(code)
            | Self::Flush(code)
            | Self::Global(code)
            | Self::GroupListFetch(code)
            | Self::MessageConsumption(code)
            | Self::MessageConsumptionFatal(code)
            | Self::MessageProduction(code)
            | Self::MetadataFetch(code)
            | Self::OffsetFetch(code)
            | Self::Rebalance(code)
            | Self::SetPartitionOffset(code)
            | Self::StoreOffset(code) => Some(code),
            Self::Transaction(error) => Some(&error.code),
            // `rdkafka` does not return the code of an admin error here.
            Self::AdminOp(_)
            | Self::Nul(_)
            | Self::AdminOpCreation(_)
            | Self::Canceled
            | Self::ClientConfig(..)
            | Self::ClientCreation(_)
            | Self::NoMessageReceived
            | Self::PartitionEOF(_)
            | Self::PauseResume(_)
            | Self::Seek(_)
            | Self::Subscription(_) => None,
        }
    }
}
