//! Holds the settings that depend on the scenario's edition, in the form in which the state
//! machines read them.

use std::sync::Arc;

use crate::process::ProcessIndex;
use tribunal_model::config::{ExtraBrokerConfig, Rack, Release};
use tribunal_model::context::Corrections;
use tribunal_model::ids::{BrokerId, ProcessId};
use tribunal_model::time::Duration;
use tribunal_scenario::Scenario;

/// The first release whose assignors use racks (KIP-881).
const RACK_AWARE_RELEASE: Release = Release { major: 3, minor: 5 };

#[derive(Debug)]
pub(super) struct CorrectionSetup {
    /// The additional configuration of each server, by process index. The list is empty before
    /// edition 3.
    servers: Vec<ExtraBrokerConfig>,
    racks: Vec<(BrokerId, Rack)>,
    default_idle_limit: Duration,
    /// Whether a server overrides `connections.max.idle.ms`.
    pub has_idle_limits: bool,
}

impl CorrectionSetup {
    pub(super) fn new(scenario: &Scenario) -> Self {
        let cluster = &scenario.cluster;
        let servers: Vec<_> =
            cluster.servers().map_while(|server| scenario.extra_config(server).cloned()).collect();
        let with_rack = |broker| {
            let process = ProcessId::Broker(broker);
            let config = cluster.spec_of(process).map_or(&cluster.config, |spec| &spec.config);
            let rack = cluster.rack_of(process).map(|rack| Arc::new(rack.to_owned()));
            Some((broker, rack.or_else(|| config.broker_rack.clone())?))
        };
        let is_rack_aware =
            scenario.edition >= 3 && scenario.cluster_release() >= RACK_AWARE_RELEASE;
        let racks = cluster.broker_ids().filter(|_| is_rack_aware).filter_map(with_rack).collect();
        let default_idle_limit = ExtraBrokerConfig::of(scenario.profile).connection_idle_max;
        let has_idle_limits =
            servers.iter().any(|server| server.connection_idle_max != default_idle_limit);
        Self { servers, racks, default_idle_limit, has_idle_limits }
    }

    pub(super) fn server(&self, index: ProcessIndex) -> Option<&ExtraBrokerConfig> {
        self.servers.get(index.as_usize())
    }

    #[inline]
    pub(super) fn for_process(
        &self,
        index: ProcessIndex,
        has_kafka_group_errors: bool,
    ) -> Corrections<'_> {
        let mut corrections = Corrections::default();
        corrections.server = self.server(index);
        corrections.racks = &self.racks;
        corrections.has_kafka_timing = self.servers.first().is_some_and(|it| it.has_kafka_timing);
        corrections.has_kafka_group_errors = has_kafka_group_errors;
        corrections
    }

    /// Returns the `connections.max.idle.ms` of a server. The default value is returned only with
    /// `or_default`.
    pub(super) fn idle_limit(&self, server: ProcessIndex, or_default: bool) -> Option<Duration> {
        Some(self.server(server)?.connection_idle_max)
            .filter(|limit| or_default || *limit != self.default_idle_limit)
    }
}
