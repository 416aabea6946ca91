//! The named rules of the simulator.
//!
//! A correction of the simulator changes runs that users have saved as a seed. Each correction is
//! therefore a [`Rule`], and the former behavior stays as a short branch behind
//! [`Context::follows`](crate::context::Context::follows). A run follows the rules of its
//! scenario's edition. A replay that names a simulator revision omits the rules of later revisions.
//!
//! The historical behaviors of Kafka itself are not rules, but [`Variants`](crate::config::Variants).
//!
//! Tests: `tests/machines/former_rules.rs`.

mod declaration;
mod table;

use std::fmt;

use crate::config::Profile;
pub use table::Rule;

/// A row of the table of rules.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct RuleInfo {
    /// The first scenario edition that follows the rule. It is 0 if every run has had the behavior,
    /// so that only the rule's repair changes it.
    pub edition: u32,
    /// The simulator revision that added the rule.
    pub revision: u32,
    /// The only profile that follows the rule, if there is such a limit. Kafka's bounds and fixed
    /// times do not fit the short timeouts of the `fast` profile.
    pub profile: Option<Profile>,
    /// The code in Kafka that has the behavior, or `None` if the rule concerns only the simulator.
    pub source: Option<&'static str>,
    /// The key in `[variants]` that restores the former behavior, if that behavior avoids a failure
    /// of Kafka.
    pub repair: Option<&'static str>,
    /// The failure that the repair avoids.
    pub failure: Option<KafkaFailure>,
    /// A clause in Markdown that describes the behavior without the rule.
    pub former: &'static str,
}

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

impl Rule {
    /// Returns the rules that a variant can turn off, each with the name of that variant.
    pub fn repairs() -> impl Iterator<Item = (Self, &'static str)> {
        Self::ALL.iter().filter_map(|rule| Some((*rule, rule.info().repair?)))
    }

    /// Returns a clause in plain text that describes the behavior without the rule.
    #[must_use]
    pub fn former_behavior(self) -> String {
        self.info().former.replace('`', "")
    }

    /// Returns the index of the word in [`Rules`] that holds the rule.
    const fn word(self) -> usize {
        self as usize / WORD_BITS
    }

    const fn bit(self) -> u64 {
        1 << (self as usize % WORD_BITS)
    }
}

const WORD_BITS: usize = u64::BITS as usize;
const WORDS: usize = Rule::ALL.len().div_ceil(WORD_BITS);

/// A set of rules. The default set is empty.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub struct Rules([u64; WORDS]);

impl Rules {
    /// Every rule in the table.
    pub const ALL: Self = {
        let mut words = [u64::MAX; WORDS];
        words[WORDS - 1] >>= WORDS * WORD_BITS - Rule::ALL.len();
        Self(words)
    };

    /// The rules that every edition and every revision follows.
    pub(crate) const ORIGINAL: Self = {
        let (mut words, mut rules) = ([0; WORDS], Rule::ALL);
        while let [rule, rest @ ..] = rules {
            if let (0, (_, [word, ..])) = (rule.info().edition, words.split_at_mut(rule.word())) {
                *word |= rule.bit();
            }
            rules = rest;
        }
        Self(words)
    };

    /// Returns the latest rules of an edition and a profile.
    #[must_use]
    pub fn latest(edition: u32, profile: Profile) -> Self {
        Self::ALL.filter(|info| {
            info.edition <= edition && info.profile.is_none_or(|only| only == profile)
        })
    }

    /// Removes the rules that were added after `revision`.
    #[must_use]
    pub fn until_revision(self, revision: u32) -> Self {
        self.filter(|info| info.revision <= revision)
    }

    /// Returns whether a run has all of these rules. A function with several rules asks once, and
    /// leaves the other runs to its `former` module.
    #[must_use]
    pub fn follows_all(self, rules: &[Rule]) -> bool {
        rules.iter().all(|rule| self.follows(*rule))
    }

    /// Returns whether a run has the corrected behavior that `rule` names.
    #[inline]
    #[must_use]
    pub fn follows(self, rule: Rule) -> bool {
        self.0.get(rule.word()).is_some_and(|word| word & rule.bit() != 0)
    }

    /// Adds `rule` if `is_followed` is true, and removes it otherwise.
    #[must_use]
    pub fn with(mut self, rule: Rule, is_followed: bool) -> Self {
        if let Some(word) = self.0.get_mut(rule.word()) {
            *word = if is_followed { *word | rule.bit() } else { *word & !rule.bit() };
        }
        self
    }

    /// Removes the rules in `other`.
    #[must_use]
    pub fn without(mut self, other: Self) -> Self {
        for (word, removed) in self.0.iter_mut().zip(other.0) {
            *word &= !removed;
        }
        self
    }

    /// Returns the rules in the order of the table.
    pub fn iter(self) -> impl Iterator<Item = Rule> {
        Rule::ALL.iter().copied().filter(move |rule| self.follows(*rule))
    }

    fn filter(self, is_kept: impl Fn(RuleInfo) -> bool) -> Self {
        self.iter().filter(|rule| is_kept(rule.info())).collect()
    }
}

impl FromIterator<Rule> for Rules {
    fn from_iter<I: IntoIterator<Item = Rule>>(rules: I) -> Self {
        rules.into_iter().fold(Self::default(), |set, rule| set.with(rule, true))
    }
}

impl fmt::Debug for Rules {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.iter()).finish()
    }
}
