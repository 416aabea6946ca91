//! Topic subscription patterns. A pattern is a regular expression that must match the entire topic
//! name.
//!
//! The group coordinator resolves patterns in the consumer protocol (KIP-848), and consumers
//! resolve them in the classic protocol.
//!
//! Invariant: for any pattern, matching time is linear in the length of the topic name, as with
//! Kafka's RE2J.
//!
//! Kafka differs: the simulator uses the syntax of the `regex` crate, which matches RE2 except for
//! details such as the lack of `\C`. Kafka's classic consumers use Java's regular expression
//! syntax.

use std::collections::BTreeMap;
use std::sync::Mutex;

use crate::error::ErrorCode;

/// A cache of recently compiled patterns. Compiling a pattern takes as long as simulating thousands
/// of events, and every incarnation of every client uses the same few patterns. Runs can safely
/// share the cache, because a compiled pattern depends only on its text.
static CACHE: Mutex<BTreeMap<String, regex::Regex>> = Mutex::new(BTreeMap::new());

/// The maximum number of cached patterns. If a program cycles through more patterns than the cache
/// holds, the cache gives no benefit but adds little overhead.
const CACHE_CAPACITY: usize = 64;

/// A compiled topic pattern.
#[derive(Clone, Debug)]
pub struct Pattern {
    regex: regex::Regex,
}

impl Pattern {
    /// Compiles a pattern. Returns INVALID_REGULAR_EXPRESSION if the pattern is invalid.
    pub fn compile(text: &str) -> Result<Self, ErrorCode> {
        // Ignore mutex poisoning, because a panic cannot leave the cache inconsistent.
        let cache = || CACHE.lock().unwrap_or_else(std::sync::PoisonError::into_inner);
        if let Some(regex) = cache().get(text) {
            return Ok(Self { regex: regex.clone() });
        }
        let compile = Self::build(text)?;
        let mut cache = cache();
        if cache.len() >= CACHE_CAPACITY {
            cache.clear();
        }
        cache.insert(text.to_owned(), compile.regex.clone());
        Ok(compile)
    }

    fn build(text: &str) -> Result<Self, ErrorCode> {
        // Validate the bare pattern first, because an invalid pattern such as `a)(b` becomes valid
        // when wrapped in parentheses.
        let anchored =
            regex::Regex::new(text).and_then(|_| regex::Regex::new(&format!("^(?:{text})$")));
        anchored.map(|regex| Self { regex }).map_err(|_| ErrorCode::InvalidRegularExpression)
    }

    /// Returns whether the pattern matches the entire topic name.
    #[must_use]
    pub fn matches(&self, topic: &str) -> bool {
        self.regex.is_match(topic)
    }
}
