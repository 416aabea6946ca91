//! The former names of renamed items, kept so that existing programs still compile. Do not use them
//! in new code.

use crate::resolved::{OnFailure, Resolved};
use crate::value::{Table, Value};
use crate::{
    CountSpec, Document, Expectation, FaultAction, Geography, Literal, Omissions, ResponseFault,
    Role, Scenario, ScenarioError, UserSpec, Validity,
};
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use toml::Spanned;
use toml::de::{DeInteger, DeTable, DeValue};
use tribunal_checks::check::Guarantees;
use tribunal_model::event::{FaultIndex, RunFacts};
use tribunal_model::ids::ProcessId;
use tribunal_model::renamed_methods;

tribunal_model::renamed_items! {
    crate {
        ANSWERED_APIS = RESPONSE_FAULT_APIS,
        AnswerHarm = ResponseFaultEffect,
        AnswerSpec = ResponseFault,
        DiskLaw,
        Doing,
        LeftOut = Omissions,
        Line = ClusterLink,
        Mistake = ScenarioError,
        MomentSpec = GuideStepSpec,
        NetworkLaw,
        ORDER_TIMEOUT = ADMIN_TIMEOUT,
        Promise = ProcessingGuarantee,
        Readers = ConsumerSelector,
        disk_fault_word = disk_fault_name,
        order_text = admin_command_text,
        stories = builtin_scenarios,
        time_text = format_time,
    }
}

#[doc(hidden)]
impl Scenario {
    renamed_methods! {
        fn of_run(run: &RunFacts) -> Result<Self, ScenarioError> = from_run;
        fn promises(&self) -> Guarantees = guarantees;
        fn judged_by(
            &self, settings: &[(String, String)]
        ) -> Option<&Expectation> = expectation_for;
        fn line_faults(&self) -> BTreeMap<FaultIndex, String> = link_faults;
        fn left_out(&self, seed: u64) -> Omissions = omissions;
        fn draws(&self, seed: u64) -> Vec<(String, String)> = sampled_settings;
        fn drawn(&self, seed: u64) -> Cow<'_, Self> = for_seed;
    }
}

#[doc(hidden)]
impl FaultAction {
    renamed_methods! {
        fn is_of_security(&self) -> bool = is_security_fault;
    }
}

#[doc(hidden)]
impl Role {
    renamed_methods! {
        fn is_of_servers(&self) -> bool = selects_servers;
        fn is_of_several(&self) -> bool = selects_multiple;
    }
}

#[doc(hidden)]
impl Geography {
    renamed_methods! {
        fn places(&self) -> impl Iterator<Item = &str> = locations;
        fn place_of(&self, process: ProcessId) -> Option<&str> = location_of;
    }
}

#[doc(hidden)]
impl Expectation {
    renamed_methods! {
        fn decided(&self) -> BTreeSet<String> = listed_checks;
        fn named(&self) -> BTreeSet<String> = allowed_violations;
    }
}

#[doc(hidden)]
impl UserSpec {
    renamed_methods! {
        fn can_log_in(&self) -> bool = can_authenticate;
    }
}

#[doc(hidden)]
impl Validity {
    pub const USUAL_US: i64 = Self::DEFAULT_US;
}

#[doc(hidden)]
impl ResponseFault {
    renamed_methods! {
        fn client_in(text: &str) -> Option<&str> = client_filter;
    }
}

#[doc(hidden)]
impl CountSpec {
    renamed_methods! {
        fn wanted(&self) -> String = expected;
    }
}

#[doc(hidden)]
impl Document {
    renamed_methods! {
        fn of(key: &str, value: impl Into<Literal>) -> Self = from_entry;
    }
}

#[deprecated(note = "renamed to `ClientAction`")]
#[doc(hidden)]
pub type Doing = crate::ClientAction;

#[deprecated(note = "renamed to `DiskSpec`")]
#[doc(hidden)]
pub type DiskLaw = crate::DiskSpec;

#[deprecated(note = "renamed to `NetworkSpec`")]
#[doc(hidden)]
pub type NetworkLaw = crate::NetworkSpec;

#[doc(hidden)]
impl Scenario {
    renamed_methods! {
        fn with_luck(
            &self, randomness: tribunal_model::choice::Randomness
        ) -> Result<Self, ScenarioError> = with_randomness;
    }
}

#[doc(hidden)]
impl Scenario {
    /// Returns the users who authenticate with tokens in the run with `seed`.
    pub fn tokens(&self, seed: u64) -> Vec<crate::TokenSpec> {
        self.for_seed(seed).resolved().tokens().to_vec()
    }
}

/// Returns the value of `MixedReleases::restarting_consumers`.
pub(crate) fn restarting_consumers(
    resolved: &Resolved,
    consumers: &[crate::ConsumerSpec],
) -> Vec<String> {
    let names = consumers.iter().map(|consumer| &consumer.setup.name);
    names.filter(|name| resolved.consumer(name).on_failure == OnFailure::Restart).cloned().collect()
}

/// Returns the private part of a scenario with a program's edits of
/// `MixedReleases::restarting_consumers`.
#[must_use]
pub fn resolved_with_edits(scenario: &Scenario) -> Arc<Resolved> {
    let mut resolved = Arc::clone(crate::resolved::resolved(scenario));
    for name in scenario.consumers.iter().map(|consumer| &consumer.setup.name) {
        let is_listed = scenario.releases.restarting_consumers.contains(name);
        if is_listed != (resolved.consumer(name).on_failure == OnFailure::Restart) {
            let consumer =
                Arc::make_mut(&mut resolved).options.consumers.entry(name.clone()).or_default();
            consumer.on_failure = if is_listed { OnFailure::Restart } else { OnFailure::Retry };
        }
    }
    resolved
}

pub(crate) type TomlTable = DeTable<'static>;

#[doc(hidden)]
impl Document {
    /// Returns a list that is written as `key = [ … ]` rather than with table headers.
    pub fn inline_list(&self, key: &str) -> Option<&Spanned<DeValue<'static>>> {
        self.inline_list_span(key)?;
        self.views().toml.get_or_init(|| toml_table(self.clone().write().0)).get(key)
    }
}

fn toml_table(table: &Table) -> TomlTable {
    let entries = table.iter().map(|(key, value)| {
        (Spanned::new(key.span.clone(), key.name.to_string().into()), toml_value(value))
    });
    entries.collect()
}

fn toml_value(literal: &Literal) -> Spanned<DeValue<'static>> {
    let value = match &literal.value {
        Value::Array(items) => DeValue::Array(items.iter().map(toml_value).collect()),
        Value::Table(table) => DeValue::Table(toml_table(table)),
        Value::String(text) => DeValue::String(text.to_string().into()),
        Value::Boolean(boolean) => DeValue::Boolean(*boolean),
        // The `toml` crate cannot detach a number from its text, so only its location is available.
        Value::Integer(_) | Value::Float(_) | Value::Datetime(_) => {
            DeValue::Integer(DeInteger::default())
        }
    };
    Spanned::new(literal.span.clone(), value)
}
