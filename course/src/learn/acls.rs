//! Checks an answer's ACLs against the principle of least privilege.
//!
//! A run can probe only a few topics, so an answer could pass every run by naming exactly those
//! topics. This module compares the ACL patterns instead, which covers every possible name.

use serde::Deserialize;
use tribunal_core::scenario::{Scenario, ScenarioError};
use tribunal_core::security::Acl;

/// Bounds on the allow ACLs of one user. Both bounds are written like the value of the setting
/// `user.NAME.acls`.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct AclBounds {
    pub user: String,
    /// Each of these ACLs must be implied by one of the user's allow ACLs.
    pub at_least: String,
    /// Each of the user's allow ACLs must be implied by one of these ACLs.
    pub at_most: String,
}

impl AclBounds {
    /// Describes the first ACL in `scenario` that is too broad or missing. Returns `None` if the
    /// ACLs are within the bounds.
    pub(super) fn violation(&self, scenario: &Scenario) -> Result<Option<String>, ScenarioError> {
        let parsed = |acls: &str| {
            let setting = (format!("user.{}.acls", self.user), acls.to_owned());
            scenario.with_settings(&[setting]).map(|scenario| self.allowed(&scenario))
        };
        let (granted, required, permitted) =
            (self.allowed(scenario), parsed(&self.at_least)?, parsed(&self.at_most)?);
        let excess = first_not_implied(&granted, &permitted)
            .map(|acl| format!("the ACL \"{acl}\" grants more than the user needs"));
        Ok(excess.or_else(|| {
            first_not_implied(&required, &granted).map(|acl| format!("your ACLs do not {acl}"))
        }))
    }

    fn allowed(&self, scenario: &Scenario) -> Vec<Acl> {
        let users = scenario.security.users.iter().filter(|user| user.name == self.user);
        users.flat_map(|user| &user.acls).filter(|acl| acl.allows).cloned().collect()
    }
}

fn first_not_implied<'a>(acls: &'a [Acl], by: &[Acl]) -> Option<&'a Acl> {
    acls.iter().find(|acl| !by.iter().any(|broad| implies(broad, acl)))
}

/// Returns whether `broad` allows everything that `narrow` allows.
fn implies(broad: &Acl, narrow: &Acl) -> bool {
    // A literal name such as `orders` covers the name of the prefix `orders*`, but not the longer
    // names that the prefix matches.
    let is_literal = !broad.is_prefixed && broad.name != tribunal_core::security::WILDCARD;
    broad.matches_resource(narrow.kind, &narrow.name)
        && !(is_literal && narrow.is_prefixed)
        && broad.matches_operation(narrow.operation)
}
