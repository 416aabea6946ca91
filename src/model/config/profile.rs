//! The two profiles of defaults: Kafka's real values, and scaled-down values that keep a run short
//! enough to follow on screen.

use super::value::string_enum;

string_enum! {
    /// A set of configuration defaults.
    Profile {
        /// Kafka's defaults.
        "kafka" Kafka,
        /// Kafka's timeouts divided by ten, with very small segments.
        "fast" Fast,
    }
}
