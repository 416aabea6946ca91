//! Runs and prints the exhibits of the museum.

pub mod detail;
pub mod exhibit;

/// The width of the text, in columns.
pub const WIDTH: i32 = 100;
