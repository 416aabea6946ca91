//! Selects the incident that explains a failure. A run with random faults has many incidents, and
//! most of them fail no check.

use tribunal_core::trial::diagnosis::{Diagnosis, Incident};

/// Returns the most severe incident that is a symptom of a failed check or rule.
#[must_use]
pub fn for_check<'a>(diagnosis: &'a Diagnosis, check: &str) -> Option<&'a Incident> {
    diagnosis.for_check(check)
}
