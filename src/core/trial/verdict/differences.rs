//! Describes how an application's output differs from its output without faults. The runner of a
//! test finds the differences, and the diagnosis explains them.

use crate::check::Harm;
use crate::error::StorageError;
use crate::event::canonical::Field;
use crate::ids::{Digest, Offset, TopicPartition};

/// The ways in which an output can differ, starting with the worst. Traces store the position in
/// this list.
const KINDS: [Harm; 9] = [
    Harm::MissingOutput,
    Harm::TooLow,
    Harm::TooHigh,
    Harm::Restarted,
    Harm::Overwritten,
    Harm::WrongValues,
    Harm::UnexpectedOutput,
    Harm::DuplicateOutput,
    Harm::Reordered,
];

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OutputDifference {
    pub kind: Harm,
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

impl OutputDifference {
    /// Returns the position of a kind of difference, which is lowest for the worst kind.
    #[must_use]
    pub fn rank(kind: Harm) -> u32 {
        (0..).zip(KINDS).find(|(_, own)| *own == kind).map_or(u32::MAX, |(rank, _)| rank)
    }
}

impl Field for OutputDifference {
    fn put(&self, out: &mut Vec<u8>) {
        Self::rank(self.kind).put(out);
        self.topic.put(out);
        self.text.put(out);
        self.input.put(out);
        self.expected.put(out);
        self.found.put(out);
    }

    fn take(input: &mut &[u8]) -> Result<Self, StorageError> {
        Ok(Self {
            kind: KINDS.get(u32::take(input)? as usize).copied().unwrap_or(Harm::WrongValues),
            topic: Field::take(input)?,
            text: Field::take(input)?,
            input: Field::take(input)?,
            expected: Field::take(input)?,
            found: Field::take(input)?,
        })
    }
}
