//! The optional repairs of Kafka's own failures.
//!
//! By default, the simulator has the failures that Kafka has. A scenario can turn on a [`Repair`] in
//! `[variants]`, and a diagnosis does so to find out whether such a failure caused a violation. A
//! state machine asks [`Context::is_repaired`](crate::context::Context::is_repaired).
//!
//! The historical behaviors of Kafka are not repairs, but [`Variants`](crate::config::Variants).
//!
//! Tests: `tests/machines/whole_runs.rs`; the golden scripts with a `# Repair:` comment; the cases in
//! `tests/differential` that are named after a repair.

mod table;

use std::fmt;

pub use table::Repair;

/// A failure of Apache Kafka that a repair avoids.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct KafkaFailure {
    /// The key in `[variants]` that avoids the failure.
    pub repair: &'static str,
    /// A clause in Markdown that describes the failure.
    pub description: &'static str,
    /// The page in the casebook, if the failure was reproduced on real brokers.
    pub page: Option<&'static str>,
}

impl Repair {
    /// Returns the repair that has this key in `[variants]`.
    #[must_use]
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|repair| repair.name() == name)
    }

    const fn bit(self) -> u64 {
        1 << self as u32
    }
}

const _: () = assert!(Repair::ALL.len() <= u64::BITS as usize, "every repair needs a bit");

/// A set of repairs. The default set is empty, which selects Kafka's behavior.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub struct Repairs(u64);

impl Repairs {
    #[inline]
    #[must_use]
    pub fn contains(self, repair: Repair) -> bool {
        self.0 & repair.bit() != 0
    }

    /// Adds `repair` if `is_on` is true, and removes it otherwise.
    #[must_use]
    pub fn with(self, repair: Repair, is_on: bool) -> Self {
        Self(if is_on { self.0 | repair.bit() } else { self.0 & !repair.bit() })
    }

    /// Returns the repairs in the order of [`Repair::ALL`].
    pub fn iter(self) -> impl Iterator<Item = Repair> {
        Repair::ALL.iter().copied().filter(move |repair| self.contains(*repair))
    }
}

impl FromIterator<Repair> for Repairs {
    fn from_iter<I: IntoIterator<Item = Repair>>(repairs: I) -> Self {
        repairs.into_iter().fold(Self::default(), |set, repair| set.with(repair, true))
    }
}

impl fmt::Debug for Repairs {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.iter()).finish()
    }
}
