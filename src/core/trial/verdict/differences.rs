//! Describes how an application's output differs from its output without faults. The runner of a
//! test finds the differences, and the diagnosis explains them.

use crate::error::StorageError;
use crate::event::canonical::{Field, record_fields};
use crate::ids::{Digest, Offset, TopicPartition};

/// The order of the variants is a stored format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum DifferenceKind {
    Missing,
    /// A final value or a total is lower than in the baseline.
    TooLow,
    TooHigh,
    /// A value that only grows in the baseline went back and stayed too low.
    Restarted,
    /// The expected final value was followed by an earlier value.
    Overwritten,
    Changed,
    Extra,
    Repeated,
    Reordered,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OutputDifference {
    pub kind: DifferenceKind,
    pub topic: String,
    /// A clause that names the record.
    pub text: String,
    /// The input from which the output results, if it is known.
    pub input: Option<(TopicPartition, Offset)>,
    /// The records that the application sent and that equal the expected record.
    pub expected: Vec<Digest>,
    /// The record that the topic has instead.
    pub found: Option<Digest>,
}

record_fields!(OutputDifference { kind, topic, text, input, expected, found });

impl Field for DifferenceKind {
    fn put(&self, out: &mut Vec<u8>) {
        (*self as u32).put(out);
    }

    fn take(input: &mut &[u8]) -> Result<Self, StorageError> {
        Ok(match u32::take(input)? {
            0 => Self::Missing,
            1 => Self::TooLow,
            2 => Self::TooHigh,
            3 => Self::Restarted,
            4 => Self::Overwritten,
            6 => Self::Extra,
            7 => Self::Repeated,
            8 => Self::Reordered,
            _ => Self::Changed,
        })
    }
}
