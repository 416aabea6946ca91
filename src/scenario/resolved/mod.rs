//! The resolved scenario, which has everything that the frozen [`Scenario`] has no field for.
//!
//! The parser builds both in one pass, so no later stage reads a scenario's text.
//!
//! To add a scenario key, declare it in its table, such as `format/tables.rs`. Add a field to
//! [`Options`] or [`ConsumerOptions`], and set that field in `assemble` (`parser/read.rs`). Another
//! crate needs an accessor to read it. If no other key depends on a new top-level key, list it in
//! `INDEPENDENT` (`parser/all_errors.rs`). A test requires an example of every key in
//! `book/src/manual/scenario-format.md`.
//!
//! A program may edit the public fields of a `Scenario`, so a run takes those values from the
//! fields.
//!
//! Tests: `tests/runs/scenarios/resolved.rs`.

pub(crate) mod context;
pub(crate) mod definition;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::{Arc, OnceLock};

use self::context::RunContext;
use self::definition::Definition;
use crate::model::security_model::TokenSpec;
use crate::model::types::Scenario;
use crate::parser::read::read_with;
use tribunal_checks::internal::RequiredGuarantee;

/// The private part of a [`Scenario`].
#[derive(Clone, Debug, Default)]
pub struct Resolved {
    pub(crate) options: Options,
    /// The IDs of the `[[producers]]` tables that set `count`.
    pub(crate) counted_producers: BTreeSet<String>,
    pub(crate) context: RunContext,
    /// The keys and settings that were resolved, or `None` while the parser is at work.
    pub(crate) definition: Option<Arc<Definition>>,
}

/// The resolved values that affect a run or its verdict. Equal scenarios have equal options.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Options {
    /// The options of each consumer, by its name.
    pub consumers: BTreeMap<String, ConsumerOptions>,
    /// The reason why Kafka would reject the settings, if `invalid-settings` accepts them.
    pub invalid_setting: Option<String>,
    pub tokens: Vec<TokenSpec>,
    pub required: Vec<RequiredGuarantee>,
    pub repairs: tribunal_model::internal::Repairs,
    /// Whether idle time is simulated (`skip-idle = false`).
    pub simulates_idle_time: bool,
}

/// The keys of a consumer that [`ConsumerSpec`](crate::ConsumerSpec) has no field for.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct ConsumerOptions {
    pub on_failure: OnFailure,
    /// Whether the worker of `hands-over` commits only the records that it has finished.
    pub commits_finished: bool,
}

/// What a member of a consumer group does if it cannot process a record (`on-failure`).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum OnFailure {
    #[default]
    Retry,
    /// The consumer crashes and restarts.
    Restart,
}

impl Resolved {
    /// Returns the options of a consumer. A consumer that a program has added has the defaults.
    #[must_use]
    pub fn consumer(&self, name: &str) -> ConsumerOptions {
        self.options.consumers.get(name).copied().unwrap_or_default()
    }

    /// Returns the guarantees in `require`.
    #[must_use]
    pub fn required(&self) -> &[RequiredGuarantee] {
        &self.options.required
    }

    /// Returns the users who authenticate with tokens.
    #[must_use]
    pub fn tokens(&self) -> &[TokenSpec] {
        &self.options.tokens
    }

    /// Returns the ID of a producer's table, if that table defines its producers with `count`.
    #[must_use]
    pub fn producer_table<'a>(&self, producer: &'a str) -> Option<&'a str> {
        let (table, _) = producer.rsplit_once('-')?;
        self.counted_producers.contains(table).then_some(table)
    }
}

/// Returns the private part of a scenario.
#[must_use]
pub fn resolved(scenario: &Scenario) -> &Arc<Resolved> {
    // The link is empty only if a program has replaced `releases` with its default value.
    scenario.releases.link.0.get_or_init(|| {
        let read = read_with(&scenario.text, &scenario.file, &scenario.settings);
        read.map(|read| Arc::clone(resolved(&read))).unwrap_or_default()
    })
}

impl Scenario {
    pub(crate) fn resolved(&self) -> &Resolved {
        resolved(self)
    }

    pub(crate) fn resolved_mut(&mut self) -> &mut Resolved {
        self.resolved();
        Arc::make_mut(self.releases.link.0.get_mut().expect("`resolved` fills an empty link"))
    }
}

/// The pointer from a [`Scenario`] to its [`Resolved`] part.
#[derive(Clone, Default)]
pub(crate) struct ResolvedLink(OnceLock<Arc<Resolved>>);

impl ResolvedLink {
    pub(crate) fn new(resolved: Resolved) -> Self {
        Self(Arc::new(resolved).into())
    }

    fn options(&self) -> Option<&Options> {
        self.0.get().map(|resolved| &resolved.options)
    }
}

impl PartialEq for ResolvedLink {
    fn eq(&self, other: &Self) -> bool {
        self.options() == other.options()
    }
}

impl Eq for ResolvedLink {}

impl fmt::Debug for ResolvedLink {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.options().fmt(f)
    }
}
