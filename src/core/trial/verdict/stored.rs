//! The verdict that a test stores in its trace and in its session file.
//!
//! The events alone cannot decide a test of applications. The verdict also depends on the test's
//! requirements and allowances, on exit statuses, and on the records of a second cluster.
//!
//! Invariant: the encoding is a stored format. A reader ignores trailing bytes, so new data can be
//! appended, but no existing field may change.

use super::FailureKey;
use super::requirements::ExpectedRecords;
use super::{Finding, Requirement, Standing, Verdict};
use crate::check::Harm;
use crate::error::StorageError;
use crate::event::canonical::{Field, record_fields};
use crate::trace::{Source, Trace};
use tribunal_trace::internal::Attachment;

fn encode(verdict: &Verdict, out: &mut Vec<u8>) {
    let impact = verdict.impact();
    Vec::from_iter(verdict.failures().into_iter().cloned()).put(out);
    Vec::from_iter(verdict.allowed().into_iter().cloned()).put(out);
    verdict.warnings.put(out);
    verdict.not_tested.put(out);
    Vec::from_iter(verdict.doubts().into_iter().map(str::to_owned)).put(out);
    verdict.requirements.put(out);
    verdict.expected_records.put(out);
    verdict.lost_records.put(out);
    (impact.total(Harm::Skipped), impact.total(Harm::Duplicated)).put(out);
    verdict.confirmed.put(out);
    verdict.causes.put(out);
    verdict.subject.put(out);
    (verdict.lost_records > 0).put(out);
    verdict.evidence.put(out);
    if let Some(expected) = &verdict.expected_records {
        expected.differences.put(out);
    }
    impact.put(out);
}

fn decode(input: &mut &[u8]) -> Result<Verdict, StorageError> {
    let mut verdict = Verdict { detected: Field::take(input)?, ..Verdict::default() };
    for problem in Vec::<Finding>::take(input)? {
        verdict.detected.push(Finding { standing: Standing::Allowed, ..problem });
    }
    verdict.warnings = Field::take(input)?;
    verdict.not_tested = Field::take(input)?;
    for doubt in Vec::<String>::take(input)? {
        verdict.add_doubt(Harm::Unmet, doubt);
    }
    verdict.requirements = Field::take(input)?;
    verdict.expected_records = Field::take(input)?;
    verdict.lost_records = Field::take(input)?;
    // The skipped and the duplicated records are part of the impact too.
    <(u64, u64)>::take(input)?;
    verdict.confirmed = Field::take(input)?;
    verdict.causes = Field::take(input)?;
    verdict.subject = Field::take(input)?;
    // This flag only repeats whether records were lost.
    bool::take(input)?;
    if !input.is_empty() {
        verdict.evidence = Field::take(input)?;
    }
    if let Some(expected) = verdict.expected_records.as_mut().filter(|_| !input.is_empty()) {
        expected.differences = Field::take(input)?;
    }
    if !input.is_empty() {
        verdict.recovery.impact = Field::take(input)?;
    }
    Ok(verdict)
}

record_fields!(Requirement { description, failure });

/// The stored kind of a finding that only counts damaged records. Its check names the harm.
const COUNT: &str = "damage";

impl Field for Finding {
    fn put(&self, out: &mut Vec<u8>) {
        let kind = if self.is_count { COUNT } else { self.kind_name() };
        for text in [self.check, kind, &self.variety, &self.summary, &self.detail, &self.about] {
            text.to_owned().put(out);
        }
        self.step.put(out);
    }

    fn take(input: &mut &[u8]) -> Result<Self, StorageError> {
        let mut text = || String::take(input);
        let (check, kind, value) = (text()?, text()?, text()?);
        let unknown = FailureKey::violation(&kind);
        let is_count = kind == COUNT;
        let counted = Harm::from_stored_name(&check).filter(|_| is_count).map(FailureKey::from);
        let key = counted.or(FailureKey::from_name(&kind, value)).unwrap_or(unknown);
        // The name must be static, and the file may come from a release with other checks.
        let reason = Self::new(check.leak(), key, text()?).with_detail(text()?);
        Ok(Self { is_count, ..reason }.about(&text()?).at(Field::take(input)?))
    }
}

impl Field for ExpectedRecords {
    fn put(&self, out: &mut Vec<u8>) {
        self.counts.put(out);
        self.pairs.put(out);
        Vec::from_iter(self.allowed.iter().filter_map(|harm| Some(harm.allow_name()?.to_owned())))
            .put(out);
    }

    fn take(input: &mut &[u8]) -> Result<Self, StorageError> {
        let (counts, pairs) = Field::take(input)?;
        let names = Vec::<String>::take(input)?;
        let allowed = names.iter().filter_map(|name| Harm::from_stored_name(name)).collect();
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
}
