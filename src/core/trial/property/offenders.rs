//! The result with which a property names what violates it.

use super::PropertyResult;
use crate::check::Record;
use crate::ids::Step;
use tribunal_checks::internal::describe_records;

/// The records or events that violate a property. The property holds if there are none.
///
/// The report of a failed test follows the first offender, so return this type instead of a `bool`
/// to get a cause and a fix for exactly that record.
///
/// ```
/// use tribunal::prelude::*;
///
/// fn no_send_fails(run: RunState<'_>) -> Offenders {
///     Offenders::records("failed", run.failed("orders"))
/// }
/// ```
#[derive(Clone, Debug, Default)]
#[must_use]
pub struct Offenders {
    pub(super) message: Option<String>,
    pub(super) records: Vec<Record>,
    pub(super) events: Vec<Step>,
}

impl Offenders {
    /// Reports records. `problem` completes a sentence about one record, such as `was lost`.
    pub fn records<'a>(problem: &str, records: impl IntoIterator<Item = &'a Record>) -> Self {
        let records = Vec::from_iter(records.into_iter().cloned());
        let message = describe_records(problem, &records);
        Self { message, records, ..Self::default() }
    }

    /// Reports events, such as the `step` of a committed offset or of a transaction.
    pub fn events(message: &str, steps: impl IntoIterator<Item = Step>) -> Self {
        let events = Vec::from_iter(steps);
        Self { message: events.first().map(|_| message.to_owned()), events, ..Self::default() }
    }

    /// Returns these offenders or, if there are none, the others.
    pub fn or(self, others: Self) -> Self {
        if self.message.is_some() { self } else { others }
    }
}

impl PropertyResult for Offenders {
    fn violation(self) -> Option<String> {
        self.message
    }

    fn into_offenders(self) -> Offenders {
        self
    }
}
