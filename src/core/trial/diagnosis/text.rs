//! Writes a [`Report`] as plain text.

use std::fmt;

use super::report::{Report, Row};
use super::{Diagnosis, Incident};
use crate::event::keys::escaped;

impl Incident {
    /// Returns the explanation of the mechanism, or a sentence that says that the cause is unknown.
    #[must_use]
    pub fn cause(&self) -> &str {
        self.mechanism
            .as_ref()
            .map_or("The cause is unknown, because no known cause fits the events.", |found| {
                &found.explanation
            })
    }
}

impl fmt::Display for Row {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "  {:<9}{}", self.label_name(), escaped(self.line().as_bytes()))
    }
}

impl fmt::Display for Incident {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let report = Report::new(self);
        f.write_str(&escaped(report.symptom.as_bytes()))?;
        report.rows().try_for_each(|row| write!(f, "\n{row}"))
    }
}

impl fmt::Display for Diagnosis {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(
            &self.incidents.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n\n"),
        )
    }
}
