//! The error type for shell commands, which combines a Kafka error code with a message.

use std::fmt;

use tribunal_core::error::ErrorCode;
use tribunal_core::scenario::ScenarioError;

/// A command's error, together with any output that the command produced before it failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct CommandError {
    code: ErrorCode,
    /// The error message, which is empty if `output` already describes the failure.
    message: String,
    output: String,
}

impl CommandError {
    pub(super) fn new(code: ErrorCode, message: impl Into<String>) -> Self {
        Self { code, message: message.into(), output: String::new() }
    }

    /// Creates an `INVALID_REQUEST` error for an invalid command line.
    pub(super) fn invalid(message: impl Into<String>) -> Self {
        Self::new(ErrorCode::InvalidRequest, message)
    }

    /// Creates an error for a partially failed command whose output describes the failure.
    pub(super) fn partial(output: impl Into<String>) -> Self {
        Self::invalid("").with_output(&output.into())
    }

    /// Creates an error for a part of the command that the scenario parser rejected.
    pub(super) fn from_scenario_error(code: ErrorCode, error: &ScenarioError) -> Self {
        let help = error.help.as_ref().map(|help| format!(" ({help})")).unwrap_or_default();
        Self::new(code, format!("{}{help}", error.message))
    }

    /// Prepends `output` to the error's output.
    pub(super) fn with_output(mut self, output: &str) -> Self {
        self.output.insert_str(0, output);
        self
    }

    /// Prefixes the error's message with a description of the operation that failed.
    pub(super) fn with_context(self, context: &str) -> Self {
        Self { message: format!("{context}: {}", self.message), ..self }
    }

    pub(super) fn message(&self) -> &str {
        &self.message
    }

    pub(super) fn is(&self, code: ErrorCode) -> bool {
        self.code == code
    }

    /// Creates an error from an error response. `subject` is the topic, partition, group or broker
    /// that the request referred to.
    pub(super) fn from_code(code: ErrorCode, subject: &str) -> Self {
        let subject = tribunal_core::event::keys::one_line(subject);
        let message = match code {
            ErrorCode::UnknownTopicOrPartition => {
                format!("the topic or partition {subject} does not exist")
            }
            ErrorCode::TopicAlreadyExists => format!("{subject} already exists"),
            ErrorCode::InvalidTopicException => format!("{subject} is not a valid topic name"),
            ErrorCode::InvalidReplicationFactor => {
                format!("the replication factor of {subject} exceeds the number of live brokers")
            }
            ErrorCode::InvalidPartitions => {
                format!(
                    "{subject} already has at least that many partitions, and the partition count \
                     can only be increased"
                )
            }
            ErrorCode::InvalidConfig => format!("the configuration is not valid for {subject}"),
            ErrorCode::GroupIdNotFound => format!("Group {subject} not found."),
            ErrorCode::InvalidGroupId => format!("{subject} is not a valid group ID"),
            ErrorCode::NonEmptyGroup => {
                format!("{subject} still has active members; stop them first")
            }
            ErrorCode::UnknownMemberId => {
                format!(
                    "{subject} has active members, and the client that sent the request is not \
                     one of them"
                )
            }
            ErrorCode::LeaderNotAvailable => format!("{subject} currently has no leader"),
            ErrorCode::NotLeaderOrFollower => {
                format!("the broker that received the request is not the leader for {subject}")
            }
            ErrorCode::CoordinatorNotAvailable => format!("{subject} currently has no coordinator"),
            ErrorCode::NotCoordinator => {
                format!("the broker that received the request is not the coordinator for {subject}")
            }
            ErrorCode::CoordinatorLoadInProgress => {
                format!("the coordinator for {subject} is still loading its log")
            }
            ErrorCode::RequestTimedOut => {
                format!(
                    "the request for {subject} timed out; brokers may be down or unreachable, or \
                     too few may be available"
                )
            }
            ErrorCode::NetworkException => {
                format!("the connection closed before the response for {subject} arrived")
            }
            ErrorCode::NotEnoughReplicas => {
                format!(
                    "{subject} has fewer in-sync replicas than min.insync.replicas, so the record \
                     was not appended"
                )
            }
            ErrorCode::NotEnoughReplicasAfterAppend => {
                format!(
                    "the ISR of {subject} shrank during the append, so fewer than \
                     min.insync.replicas replicas have the record"
                )
            }
            ErrorCode::MessageTooLarge => {
                format!(
                    "the record exceeds the producer's max.request.size or the max.message.bytes \
                     of {subject}"
                )
            }
            ErrorCode::InvalidTimestamp => {
                format!(
                    "the record's timestamp differs too much from the clock of the leader for \
                     {subject}"
                )
            }
            ErrorCode::InvalidRecord => {
                format!(
                    "the broker rejected a record for {subject}; if the topic is compacted, every \
                     record must have a key"
                )
            }
            ErrorCode::OffsetOutOfRange => {
                format!("the offset is out of range for the log of {subject}")
            }
            ErrorCode::KafkaStorageError => format!("the disk that stores {subject} failed"),
            ErrorCode::PolicyViolation => {
                format!("Request parameters do not satisfy the configured policy (for {subject})")
            }
            _ => format!("the request for {subject} failed"),
        };
        Self::new(code, message)
    }

    /// Returns `NAME: message`, for use inside a longer line.
    pub(super) fn summary(&self) -> String {
        format!("{}: {}", self.code.name(), self.message)
    }
}

/// Formats the partial output, followed by `ERROR NAME: message`.
impl fmt::Display for CommandError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.output)?;
        if self.message.is_empty() { Ok(()) } else { write!(f, "ERROR {}", self.summary()) }
    }
}
