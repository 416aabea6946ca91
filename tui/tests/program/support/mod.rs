//! Starts the program in a fixed environment and in a temporary directory.

pub(crate) mod directory;
pub(crate) mod environment;
pub(crate) mod process;
