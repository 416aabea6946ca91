//! Fingerprints, with which a replay command detects that it no longer produces the run for which
//! it was printed.
//!
//! A fingerprint such as `3f9a-3-7c01be-epoch-cache` has a digest of the scenario and the seed, the
//! simulator revision, a digest of the run, and optionally the check that failed.
//!
//! Invariant: users save fingerprints, so neither the syntax nor the computation of the digests may
//! change.

use std::fmt;
use std::str::FromStr;

use thiserror::Error;
use xxhash_rust::xxh64::xxh64;

use super::REVISION;
use tribunal_model::event::Event;
use tribunal_model::event::canonical::Field as _;

/// The text of a part that a results file of an earlier release does not store.
const UNKNOWN: &str = "x";

/// A digest of the type, the time and the cause of every event in the scripted part of a run.
///
/// Unlike the trace hash, a search can compute it without encoding the events.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RunDigest {
    state: u64,
    events: u64,
    has_ended: bool,
}

impl RunDigest {
    #[must_use]
    pub fn from_events(events: &[Event]) -> Self {
        let mut digest = Self::default();
        for event in events {
            digest.observe(event);
        }
        digest
    }

    pub fn observe(&mut self, event: &Event) {
        if self.has_ended {
            return;
        }
        self.has_ended = crate::trace::is_run_end(event);
        let type_and_cause = (u64::from(event.fact.tag()) << 32) | u64::from(event.trail.cause.0);
        for value in [event.at.0, type_and_cause] {
            self.state = (self.state.rotate_left(23) ^ value).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        }
        self.events += 1;
    }

    /// Returns the 24 bits that a fingerprint contains.
    #[must_use]
    pub fn value(self) -> u64 {
        self.state >> 40
    }
}

/// A digest of a scenario's text and settings.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ScenarioDigest(u64);

impl ScenarioDigest {
    /// Computes the digest. `run_text` is the text without comments and guides, as `RunStarted`
    /// stores it.
    #[must_use]
    pub fn new(run_text: &str, settings: &[(String, String)]) -> Self {
        let mut bytes = run_text.as_bytes().to_vec();
        for setting in settings {
            setting.put(&mut bytes);
        }
        Self(xxh64(&bytes, 0))
    }

    /// Returns the 16 bits that the fingerprint of the run with `seed` contains.
    #[must_use]
    pub fn with_seed(self, seed: u64) -> u64 {
        xxh64(&seed.to_le_bytes(), self.0) >> 48
    }
}

/// The part of a fingerprint that identifies the events of the run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum RunIdentity {
    /// The [value](RunDigest::value) of the run's digest.
    Digest(u64),
    /// The number of events, which results files without digests store for each failed run.
    Events(u64),
    Unknown,
}

impl RunIdentity {
    /// Returns whether a replay has the same events, or `None` if the original events are unknown.
    #[must_use]
    pub fn matches(self, replay: RunDigest) -> Option<bool> {
        match self {
            Self::Digest(value) => Some(value == replay.value()),
            Self::Events(events) => Some(events == replay.events),
            Self::Unknown => None,
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Fingerprint {
    /// The result of [`ScenarioDigest::with_seed`].
    pub scenario: u64,
    /// The simulator revision, or `None` if the run predates revisions.
    pub revision: Option<u32>,
    pub run: RunIdentity,
    /// The built-in check or rule that failed in the run.
    pub check: Option<String>,
}

impl Fingerprint {
    /// Returns the fingerprint of a run of this simulator revision.
    #[must_use]
    pub fn new(scenario: ScenarioDigest, seed: u64, run: RunDigest) -> Self {
        Self::stored(scenario, seed, Some(REVISION), RunIdentity::Digest(run.value()))
    }

    /// Returns the fingerprint of a run that a results file describes.
    #[must_use]
    pub fn stored(
        scenario: ScenarioDigest,
        seed: u64,
        revision: Option<u32>,
        run: RunIdentity,
    ) -> Self {
        Self { scenario: scenario.with_seed(seed), revision, run, check: None }
    }

    #[must_use]
    pub fn with_check(self, check: Option<&str>) -> Self {
        Self { check: check.map(str::to_owned), ..self }
    }

    /// Returns `command` with the option that verifies this fingerprint.
    #[must_use]
    pub fn append_to(&self, command: &str) -> String {
        format!("{command} --fingerprint {self}")
    }

    fn parse(text: &str) -> Option<Self> {
        let hex = |part: &str, digits| {
            u64::from_str_radix(part, 16).ok().filter(|_| part.len() == digits)
        };
        let mut parts = text.splitn(4, '-');
        let scenario = hex(parts.next()?, 4)?;
        let revision = match parts.next()? {
            UNKNOWN => None,
            number => Some(number.parse().ok()?),
        };
        let run = parts.next()?;
        let run = match run.strip_prefix('n') {
            Some(events) => RunIdentity::Events(events.parse().ok()?),
            None if run == UNKNOWN => RunIdentity::Unknown,
            None => RunIdentity::Digest(hex(run, 6)?),
        };
        let check = parts.next();
        let is_name = |name: &str| {
            !name.is_empty()
                && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-')
        };
        check.is_none_or(is_name).then(|| Self {
            scenario,
            revision,
            run,
            check: check.map(str::to_owned),
        })
    }
}

impl fmt::Display for Fingerprint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let revision =
            self.revision.map_or_else(|| UNKNOWN.to_owned(), |revision| revision.to_string());
        write!(f, "{:04x}-{revision}-", self.scenario)?;
        match self.run {
            RunIdentity::Digest(value) => write!(f, "{value:06x}")?,
            RunIdentity::Events(events) => write!(f, "n{events}")?,
            RunIdentity::Unknown => f.write_str(UNKNOWN)?,
        }
        self.check.iter().try_for_each(|check| write!(f, "-{check}"))
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[error(
    "expected a fingerprint such as 3f9a-3-7c01be; copy the whole replay command, or remove \
     --fingerprint"
)]
#[non_exhaustive]
pub struct InvalidFingerprint;

impl FromStr for Fingerprint {
    type Err = InvalidFingerprint;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        Self::parse(text).ok_or(InvalidFingerprint)
    }
}
