//! Holds the rules of a run and their settings, in the form in which the state machines
//! read them.

use std::sync::Arc;

use crate::process::ProcessIndex;
use tribunal_model::config::{ExtraBrokerConfig, Rack, Release};
use tribunal_model::ids::{BrokerId, ProcessId};
use tribunal_model::internal::{Rule, RuleSetup, Rules, ServerConfig};
use tribunal_model::time::Duration;
use tribunal_scenario::Scenario;
use tribunal_scenario::internal::{rules, server_config};

/// The first release whose assignors use racks (KIP-881).
const RACK_AWARE_RELEASE: Release = Release { major: 3, minor: 5 };

#[derive(Debug)]
pub(super) struct CorrectionSetup {
    pub rules: Rules,
    /// The additional configuration of each server, by process index. The list is empty if the
    /// scenario's edition ignores those keys.
    servers: Vec<ServerConfig>,
    racks: Vec<(BrokerId, Rack)>,
    default_idle_limit: Duration,
    /// Whether a server overrides `connections.max.idle.ms`.
    pub has_idle_limits: bool,
}

impl CorrectionSetup {
    pub(super) fn new(scenario: &Scenario) -> Self {
        let cluster = &scenario.cluster;
        let servers: Vec<_> = cluster
            .servers()
            .map_while(|server| server_config(scenario, server).cloned())
            .collect();
        let with_rack = |broker| {
            let process = ProcessId::Broker(broker);
            let config = cluster.spec_of(process).map_or(&cluster.config, |spec| &spec.config);
            let rack = cluster.rack_of(process).map(|rack| Arc::new(rack.to_owned()));
            Some((broker, rack.or_else(|| config.broker_rack.clone())?))
        };
        let is_rack_aware = scenario.cluster_release() >= RACK_AWARE_RELEASE;
        let racks = cluster.broker_ids().filter(|_| is_rack_aware).filter_map(with_rack).collect();
        let default_idle_limit = ExtraBrokerConfig::of(scenario.profile).connection_idle_max;
        let has_idle_limits =
            servers.iter().any(|server| server.extra.connection_idle_max != default_idle_limit);
        Self { rules: rules(scenario), servers, racks, default_idle_limit, has_idle_limits }
    }

    pub(super) fn server(&self, index: ProcessIndex) -> Option<&ExtraBrokerConfig> {
        self.servers.get(index.as_usize()).map(|server| &server.extra)
    }

    /// Returns the settings of a process that follows `rules`.
    #[inline]
    pub(super) fn for_process(&self, index: ProcessIndex, rules: Rules) -> RuleSetup<'_> {
        let mut setup = RuleSetup::new(rules, self.server(index), &self.racks);
        setup.added = self.servers.get(index.as_usize()).map(|server| &server.added);
        setup
    }

    /// Returns the `connections.max.idle.ms` of a server. The default value is returned only with
    /// `or_default`.
    pub(super) fn idle_limit(&self, server: ProcessIndex, or_default: bool) -> Option<Duration> {
        if !self.rules.follows(Rule::CloseIdleConnections) {
            return None;
        }
        Some(self.server(server)?.connection_idle_max)
            .filter(|limit| or_default || *limit != self.default_idle_limit)
    }
}
