//! The value of a record that a simulated application writes for one of its input records.
//!
//! The value ends with the location of the input, as in `tea from orders-0 record 5`. The checks
//! read that location from the value rather than from a note, because they must also evaluate
//! stored traces and the events that a program passes to them, and neither has notes.

use crate::ids::{Offset, PartitionIndex};

/// Returns the location of an input record as an output value states it.
#[must_use]
pub fn input_location(topic: &str, partition: PartitionIndex, offset: Offset) -> String {
    format!("{topic}-{partition} record {}", offset.0)
}

#[must_use]
pub fn output_value(input_value: &str, input_location: &str) -> String {
    format!("{input_value} from {input_location}")
}

/// Returns the partition's name and the offset of the input that an output value ends with.
#[must_use]
pub fn named_input(value: &[u8]) -> Option<(&str, Offset)> {
    let (source, offset) = str::from_utf8(value).ok()?.rsplit_once(" record ")?;
    Some((source.rsplit_once(" from ")?.1, Offset(offset.parse().ok()?)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn output_of_an_output_names_its_direct_input() {
        let first = output_value("tea", &input_location("orders", PartitionIndex(0), Offset(5)));
        let second = output_value(&first, &input_location("paid", PartitionIndex(2), Offset(9)));
        assert_eq!(named_input(first.as_bytes()), Some(("orders-0", Offset(5))));
        assert_eq!(named_input(second.as_bytes()), Some(("paid-2", Offset(9))));
        assert_eq!(named_input(b"tea"), None);
    }
}
