//! Decides the standing of each finding.
//!
//! Invariant: the defaults accept no damage to records and no stuck work. Only a statement of the
//! user does, and `holds` or a required guarantee overrides that statement.
//!
//! Tests: `tests/runs/verdicts/policy.rs`.

use super::{Finding, Standing};
use crate::check::{Harm, check_info};
use tribunal_checks::internal::Debtor;

/// The findings to which a rule applies.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Selector {
    /// The findings that `allow` accepts under the name of this harm.
    Harm(Harm),
    /// The harm that a check, a guarantee or a rule reports.
    Check(String),
    /// The findings with exactly this harm.
    Kind(Harm),
    /// The records that precede the start of this consumer or group.
    Start(String),
    /// The stuck work of one kind of process.
    Stuck(Debtor),
    /// The failures that show a flaw of the test, such as a fault that never fired.
    TestError,
}

impl Selector {
    pub fn matches(&self, finding: &Finding) -> bool {
        match self {
            Self::Harm(harm) => finding.is_allowable && finding.allowance() == harm.allowed_as(),
            Self::Check(name) => finding.check == name && !finding.is_about_test(),
            Self::Kind(kind) => finding.harm == *kind,
            Self::Start(name) => finding.harm == Harm::BeforeStart && finding.about == *name,
            Self::Stuck(debtor) => finding.debtor == Some(*debtor),
            Self::TestError => finding.harm.is_untested() && !finding.is_doubt,
        }
    }
}

/// The rules of a scenario and of its options. The last rule that matches a finding applies.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Policy {
    rules: Vec<(Selector, Standing)>,
    /// Whether the scenario says what this run must show.
    pub has_predictions: bool,
}

impl Policy {
    pub fn add(&mut self, selector: Selector, standing: Standing) {
        self.rules.push((selector, standing));
    }

    pub fn decide(&self, finding: &Finding) -> Standing {
        let rule = self.rules.iter().rfind(|(selector, _)| selector.matches(finding));
        rule.map_or_else(|| by_default(finding), |(_, standing)| *standing)
    }

    /// Returns whether a rule accepts a harm.
    pub fn allows(&self, harm: Harm) -> bool {
        let rule = self.rules.iter().rfind(|(selector, _)| *selector == Selector::Harm(harm));
        rule.is_some_and(|(_, standing)| standing.is_accepted())
    }

    /// Returns whether a rule names a check, so that no excuse decides its violations.
    pub fn names(&self, check: &str) -> bool {
        let mut selectors = self.rules.iter().map(|(selector, _)| selector);
        selectors.any(|selector| matches!(selector, Selector::Check(name) if name == check))
    }
}

fn by_default(finding: &Finding) -> Standing {
    // Kafka's own behavior excuses a violation. Its damage to records is a separate finding.
    if let Some(violation) = finding.violation.as_ref().filter(|_| finding.is_violated_check) {
        let is_advisory = check_info(violation.check).is_some_and(|info| info.advisory);
        let is_excused = is_advisory || violation.excuse.is_some();
        return if is_excused { Standing::Allowed } else { Standing::Fails };
    }
    if finding.is_doubt {
        Standing::Undecided
    } else if finding.is_removal || (finding.is_count && !finding.harm.is_damage()) {
        Standing::Allowed
    } else {
        Standing::Fails
    }
}
