//! The items that this crate shares with Tribunal's other crates. This module is not an API, and
//! any release may change it.

pub use crate::host::in_memory::{MemoryConnection, MemoryNetwork};
