//! The [`Context`] methods that select between a corrected behavior and the former one.

use super::Context;
use crate::config::server::AddedBrokerConfig;
use crate::config::{ExtraBrokerConfig, Rack};
use crate::ids::BrokerId;
use crate::rules::{Rule, Rules};

/// The rules that a process follows, and the settings that only those rules read.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct RuleSetup<'a> {
    pub rules: Rules,
    /// The additional configuration of a server.
    pub server: Option<&'a ExtraBrokerConfig>,
    pub added: Option<&'a AddedBrokerConfig>,
    /// The racks of the brokers, for rack-aware assignment (KIP-881). A broker's rack never
    /// changes, so the simulator's Metadata response does not contain it.
    pub racks: &'a [(BrokerId, Rack)],
}

impl Default for RuleSetup<'_> {
    #[inline]
    fn default() -> Self {
        Self::new(Rules::ORIGINAL, None, &[])
    }
}

impl<'a> RuleSetup<'a> {
    #[inline]
    #[must_use]
    pub fn new(
        rules: Rules,
        server: Option<&'a ExtraBrokerConfig>,
        racks: &'a [(BrokerId, Rack)],
    ) -> Self {
        Self { rules, server, added: None, racks }
    }
}

#[doc(hidden)]
impl<'a> Context<'a> {
    /// Returns whether the run has the corrected behavior that `rule` names.
    #[inline]
    #[must_use]
    pub fn follows(&self, rule: Rule) -> bool {
        self.rule_setup.rules.follows(rule)
    }

    #[inline]
    #[must_use]
    pub fn rule_setup(&self) -> RuleSetup<'a> {
        self.rule_setup
    }

    /// Selects the rules. A new context follows those of the first edition.
    #[inline]
    pub fn set_rule_setup(&mut self, setup: RuleSetup<'a>) {
        self.rule_setup = setup;
    }
}
