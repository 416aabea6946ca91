//! The former names of renamed methods and constants, kept so that existing programs still compile.
//! Do not use them in new code.

use crate::{
    CountSpec, Document, Expectation, FaultAction, Geography, Literal, Omissions, ResponseFault,
    Role, Scenario, ScenarioError, UserSpec, Validity,
};
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use tribunal_checks::check::Guarantees;
use tribunal_model::event::{FaultIndex, RunFacts};
use tribunal_model::ids::ProcessId;

#[doc(hidden)]
impl Scenario {
    pub fn of_run(run: &RunFacts) -> Result<Self, ScenarioError> {
        Self::from_run(run)
    }

    pub fn promises(&self) -> Guarantees {
        self.guarantees()
    }

    pub fn judged_by(&self, settings: &[(String, String)]) -> Option<&Expectation> {
        self.expectation_for(settings)
    }

    pub fn line_faults(&self) -> BTreeMap<FaultIndex, String> {
        self.link_faults()
    }

    pub fn left_out(&self, seed: u64) -> Omissions {
        self.omissions(seed)
    }

    pub fn draws(&self, seed: u64) -> Vec<(String, String)> {
        self.sampled_settings(seed)
    }

    pub fn drawn(&self, seed: u64) -> Cow<'_, Self> {
        self.for_seed(seed)
    }
}

#[doc(hidden)]
impl FaultAction {
    pub fn is_of_security(&self) -> bool {
        self.is_security_fault()
    }
}

#[doc(hidden)]
impl Role {
    pub fn is_of_servers(&self) -> bool {
        self.selects_servers()
    }

    pub fn is_of_several(&self) -> bool {
        self.selects_multiple()
    }
}

#[doc(hidden)]
impl Geography {
    pub fn places(&self) -> impl Iterator<Item = &str> {
        self.locations()
    }

    pub fn place_of(&self, process: ProcessId) -> Option<&str> {
        self.location_of(process)
    }
}

#[doc(hidden)]
impl Expectation {
    pub fn decided(&self) -> BTreeSet<String> {
        self.listed_checks()
    }

    pub fn named(&self) -> BTreeSet<String> {
        self.allowed_violations()
    }
}

#[doc(hidden)]
impl UserSpec {
    pub fn can_log_in(&self) -> bool {
        self.can_authenticate()
    }
}

#[doc(hidden)]
impl Validity {
    pub const USUAL_US: i64 = Self::DEFAULT_US;
}

#[doc(hidden)]
impl ResponseFault {
    pub fn client_in(text: &str) -> Option<&str> {
        Self::client_filter(text)
    }
}

#[doc(hidden)]
impl CountSpec {
    pub fn wanted(&self) -> String {
        self.expected()
    }
}

#[doc(hidden)]
impl Document {
    pub fn of(key: &str, value: impl Into<Literal>) -> Self {
        Self::from_entry(key, value)
    }
}
