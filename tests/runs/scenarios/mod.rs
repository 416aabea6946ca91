//! Tests the scenario format and the bundled scenarios.

mod changes_in_code;
mod encodings;
mod errors;
mod expectations;
mod features;
mod first_drafts;
mod format;
mod groups;
mod guides;
mod kafka_settings;
mod migration;
mod museum;
mod one_file;
mod settings;
mod values;
mod variations;
