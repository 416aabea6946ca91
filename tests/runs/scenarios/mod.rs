//! Tests the scenario format and the bundled scenarios.

mod encodings;
mod errors;
mod expectations;
mod features;
mod format;
mod groups;
mod guides;
mod migration;
mod museum;
mod resolved;
mod settings;
mod values;
mod variations;
