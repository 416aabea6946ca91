//! The `import` and `audit` commands, which answer the question "can this configuration lose data?"
//!
//! * [`import`] turns the configuration files of a real cluster into a scenario.
//! * [`audit`] adds a load to a scenario, injects the failures that operators plan for, and
//!   searches for settings that prevent the damage.
//!
//! Neither module opens a network connection or reads an environment variable.
//!
//! This crate is a part of the program, and its items are not a stable API.

pub mod audit;
pub mod import;
