//! The verdict that a test stores in its trace and in its session file.
//!
//! The events alone cannot decide a test of applications. The verdict also depends on the test's
//! requirements and allowances, on exit statuses, and on the records of a second cluster.
//!
//! Invariant: the encoding is a stored format. A reader ignores trailing bytes, so new data can be
//! appended, but no existing field may change.

use super::conclusion::LOSS_ALLOWED;
use super::requirements::ExpectedRecords;
use super::{Allowance, FailureKind, FailureReason, Requirement, RunEvidence, Verdict};
use crate::error::StorageError;
use crate::event::canonical::{Field, record_fields};
use crate::scenario::ConsumerSpec;
use crate::trace::{Source, Trace};
use tribunal_trace::internal::Attachment;

/// Declares the fields of [`Verdict`] that are stored unchanged, in the order of their encoding.
macro_rules! stored_fields {
    ($($field:ident),*) => {
        fn encode(verdict: &Verdict, out: &mut Vec<u8>) {
            $(verdict.$field.put(out);)*
            verdict.loss_label.is_some().put(out);
            verdict.evidence.put(out);
            if let Some(expected) = &verdict.expected_records {
                expected.differences.put(out);
            }
            verdict.impact().put(out);
        }

        fn decode(input: &mut &[u8]) -> Result<Verdict, StorageError> {
            let mut verdict = Verdict {
                $($field: Field::take(input)?,)*
                loss_label: bool::take(input)?.then_some(LOSS_ALLOWED),
                evidence: if input.is_empty() { Vec::new() } else { Field::take(input)? },
                ..Verdict::default()
            };
            if let Some(expected) = verdict.expected_records.as_mut().filter(|_| !input.is_empty()) {
                expected.differences = Field::take(input)?;
            }
            if !input.is_empty() {
                verdict.recovery.impact = Field::take(input)?;
            }
            Ok(verdict)
        }
    };
}

stored_fields! {
    failures, allowed, warnings, not_tested, doubts, requirements, expected_records, lost_records,
    skipped_records, duplicate_records, confirmed, causes, subject
}
record_fields!(Requirement { description, failure });

impl Field for FailureReason {
    fn put(&self, out: &mut Vec<u8>) {
        let value = match &self.kind {
            FailureKind::Violation(value) | FailureKind::WrongCount(value) => value.as_str(),
            _ => "",
        };
        for text in
            [self.check, self.kind.name(), value, &self.summary, &self.detail, &self.subject]
        {
            text.to_owned().put(out);
        }
        self.step.put(out);
    }

    fn take(input: &mut &[u8]) -> Result<Self, StorageError> {
        let mut text = || String::take(input);
        let (check, kind, value) = (text()?, text()?, text()?);
        let kind = match FailureKind::from_name(&kind) {
            Some(kind) => kind,
            None if kind == "wrong-count" => FailureKind::WrongCount(value),
            None => FailureKind::Violation(value),
        };
        // The name must be static, and the file may come from a release with other checks.
        let reason = Self::new(check.leak(), kind, text()?).with_detail(text()?);
        Ok(reason.with_subject(&text()?).at(Field::take(input)?))
    }
}

impl Field for ExpectedRecords {
    fn put(&self, out: &mut Vec<u8>) {
        self.counts.put(out);
        self.pairs.put(out);
        Vec::from_iter(self.allowed.iter().map(|kind| kind.name().to_owned())).put(out);
    }

    fn take(input: &mut &[u8]) -> Result<Self, StorageError> {
        let (counts, pairs) = Field::take(input)?;
        let names = Vec::<String>::take(input)?;
        let allowed = names.iter().filter_map(|name| Allowance::from_stored_name(name)).collect();
        Ok(Self { counts, pairs, allowed, differences: Vec::new() })
    }
}

impl Verdict {
    /// Encodes the verdict of a test, in which every failure is binding, as an entry of
    /// [`Trace::sources`].
    #[doc(hidden)]
    #[must_use]
    pub fn to_stored(&self) -> Source {
        let mut bytes = Vec::new();
        encode(self, &mut bytes);
        Source::from_verdict(&bytes)
    }

    /// Returns the verdict that a trace stores, if any.
    #[doc(hidden)]
    #[must_use]
    pub fn from_stored(trace: &Trace) -> Option<Self> {
        Self::decode_stored(trace).ok()?
    }

    pub(in crate::trial) fn decode_stored(trace: &Trace) -> Result<Option<Self>, StorageError> {
        Attachment::Verdict.read(trace).map(|bytes| decode(&mut bytes.as_slice())).transpose()
    }

    /// Turns the verdict on a trace's events into the verdict on the run that recorded them.
    pub(in crate::trial) fn for_recording(
        mut self,
        evidence: &RunEvidence<'_>,
        trace: &Trace,
    ) -> Self {
        if let Some(stored) = Self::from_stored(trace) {
            // A test accepts only what it allows, so no excuse applies.
            let listed_checks = self.violations.iter().map(|it| it.check.to_owned()).collect();
            // The events of real clients do not show which attempts belong to one send.
            if !stored.impact().clients.is_empty() {
                self.recovery.impact = stored.impact().clone();
            }
            return Self {
                listed_checks,
                violations: self.violations,
                damage: self.damage,
                is_stored: true,
                recovery: self.recovery,
                guarantees: self.guarantees,
                records: self.records,
                names: self.names,
                ..stored
            };
        }
        // An external client appears in the scenario as a consumer that has nothing to do.
        let is_application = |ConsumerSpec { setup, commands, .. }: &ConsumerSpec| {
            setup.config.group_id.is_none()
                && setup.share.is_none()
                && setup.assign.is_empty()
                && commands.is_empty()
                && evidence.account.activity.active.contains(&setup.process)
        };
        if evidence.scenario.consumers.iter().any(is_application) {
            // Every served cluster expects `acks-all-durable`, even if no client uses `acks=all`.
            self.failures.retain(|failure| failure.kind != FailureKind::NothingTested);
            // The file does not say which faults were optional.
            for failure in &mut self.failures {
                failure.is_binding &= failure.allowance() != Some(Allowance::Unused);
            }
            self.non_fatal_reason =
                "the file stores no verdict on the records of its applications".to_owned();
            self.doubts.push(self.non_fatal_reason.clone());
        }
        self
    }
}
