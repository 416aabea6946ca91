//! The former names of renamed methods and constants, kept so that existing programs still compile.
//! Do not use them in new code.

use crate::check::client_summary::LagEndpoint;
use crate::check::client_summary::applications::{
    Applications, Findings, Problem, TopicComparison,
};
use crate::check::group_failure::GroupFailure;
use crate::check::loss::{Explanation, Suggestion};
use crate::check::{
    CheckResult, Checks, ClientSummary, Guarantees, KnownKafkaBug, RebalanceProtocol, Status,
};
use tribunal_model::event::{Event, Names};
use tribunal_model::ids::ProcessId;

#[doc(hidden)]
impl TopicComparison {
    pub fn is_one_each(&self, allow_duplicates: bool) -> bool {
        self.is_one_to_one(allow_duplicates)
    }
}

#[doc(hidden)]
impl Findings {
    pub fn complaints(&self) -> Vec<Problem> {
        self.problems()
    }
}

#[doc(hidden)]
impl Applications {
    pub fn judged_by(guarantees: Guarantees) -> Self {
        Self::with_guarantees(guarantees)
    }

    pub fn admit(&mut self, name: &str, client: ProcessId) {
        self.register_client(name, client);
    }
}

#[doc(hidden)]
impl LagEndpoint {
    pub fn word(self) -> &'static str {
        self.as_str()
    }
}

#[doc(hidden)]
impl ClientSummary {
    pub fn read_again(&self) -> u64 {
        self.reread_records()
    }
}

#[doc(hidden)]
impl Checks {
    pub fn adopt(&mut self, guarantees: Guarantees, names: Names) {
        self.reconfigure(guarantees, names);
    }

    pub fn keep_account(&mut self) {
        self.enable_client_summary();
    }

    pub fn account(&self) -> Option<ClientSummary> {
        self.client_summary()
    }

    pub fn stored_again(&self) -> u64 {
        self.duplicate_records()
    }
}

#[doc(hidden)]
impl RebalanceProtocol {
    pub fn word(self) -> &'static str {
        self.as_str()
    }
}

#[doc(hidden)]
impl GroupFailure {
    pub fn of(events: &[Event], check: &CheckResult) -> Option<Self> {
        Self::from_events(events, check)
    }
}

#[doc(hidden)]
impl KnownKafkaBug {
    pub fn story(self) -> &'static str {
        self.scenario_name()
    }
}

#[doc(hidden)]
impl Explanation {
    pub fn of(events: &[Event], result: &CheckResult, rerun_command: Option<&str>) -> Self {
        Self::from_events(events, result, rerun_command)
    }

    pub fn kept_by(self, suggestion: &Suggestion) -> Self {
        self.with_verified_fix(suggestion)
    }

    pub fn kept_by_none(self, tried: &[Vec<String>]) -> Self {
        self.with_failed_fixes(tried)
    }
}

#[doc(hidden)]
impl Status {
    pub fn word(self) -> &'static str {
        self.as_str()
    }
}
