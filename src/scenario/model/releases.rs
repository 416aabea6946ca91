//! Servers and clients that run a different Kafka release than their cluster, as they do during a
//! rolling upgrade.
//!
//! The release of the cluster is its `metadata.version`, together with the feature levels that the
//! release enables in a new cluster. Kafka does not raise these levels when a server gets a new
//! binary (KIP-778), which is why an upgrade can be rolled back. Every other difference between
//! releases belongs to the binary, so it applies to each process separately.

use crate::Scenario;
use tribunal_model::config::{
    BrokerConfig, Owner, Release, TopicConfig, TransactionRules, Variants,
};
use tribunal_model::ids::ProcessId;

/// The variants that depend on `metadata.version`, `kraft.version` or
/// `eligible.leader.replicas.version`.
const CLUSTER_WIDE: [&str; 5] =
    ["isr-eligibility", "elr", "isr-shrink-epoch", "voter-uuid", "voter-changes"];

/// The server key of the only topic default that differs between releases.
pub(crate) const FUTURE_TIMESTAMP_LIMIT: &str = "log.message.timestamp.after.max.ms";

/// The releases of individual servers, and the settings that no release overrides.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct MixedReleases {
    /// The servers that do not start with the cluster's release (`kafka` in `[[servers]]`).
    pub servers: Vec<(ProcessId, Release)>,
    /// The names of the variants that the scenario selects explicitly.
    #[doc(hidden)]
    pub explicit_variants: Vec<&'static str>,
    /// The server configuration keys that the scenario sets, either for one server or for all
    /// servers.
    #[doc(hidden)]
    pub explicit_keys: Vec<(Option<ProcessId>, String)>,
}

impl MixedReleases {
    /// Returns the behavior of a process that runs `release` in a cluster with the behavior
    /// `cluster`.
    #[doc(hidden)]
    pub fn variants(&self, release: Release, cluster: Variants) -> Variants {
        let mut release_variants = release.variants();
        // Only transaction.version 2 is a feature level. The verification of KIP-890 part 1 belongs
        // to the binary.
        if release_variants.transactions == TransactionRules::Version2
            && cluster.transactions != TransactionRules::Version2
        {
            release_variants.transactions = TransactionRules::Verification;
        }
        for name in CLUSTER_WIDE.iter().chain(&self.explicit_variants) {
            let level = cluster.level(name).expect("the lists contain only names of variants");
            release_variants.set_level(name, level).expect("the level comes from the same variant");
        }
        release_variants
    }
}

/// Returns whether `release` no longer supports the `metadata.version` of `cluster`. Kafka 4.0
/// requires at least 3.3 (`MetadataVersion.MINIMUM_VERSION`).
pub(crate) fn is_too_new(release: Release, cluster: Release) -> bool {
    release.major >= 4 && cluster < Release { major: 3, minor: 3 }
}

impl Scenario {
    /// Returns the release that determines the cluster's `metadata.version`. No server can start
    /// with an older release.
    #[doc(hidden)]
    pub fn cluster_release(&self) -> Release {
        self.cluster.release.unwrap_or_else(Release::latest)
    }

    /// Returns the behavior that the checks can rely on, which is that of the cluster, unless a
    /// client uses an older transaction protocol. No running server is older than the cluster.
    #[doc(hidden)]
    pub fn weakest_variants(&self) -> Variants {
        let producers = self.producers.iter().map(|producer| producer.setup.variants);
        let clients =
            producers.chain(self.consumers.iter().map(|consumer| consumer.setup.variants));
        let oldest = clients.min_by_key(|variants| variants.level("transactions"));
        let oldest = oldest
            .filter(|client| client.level("transactions") < self.variants.level("transactions"));
        Variants {
            transactions: oldest.map_or(self.variants.transactions, |client| client.transactions),
            ..self.variants
        }
    }
}

/// Everything that is needed to start a server with another release.
#[derive(Clone, Debug)]
#[doc(hidden)]
pub struct ReleaseInstaller {
    releases: MixedReleases,
    profile: tribunal_model::config::Profile,
    pub cluster_release: Release,
}

impl ReleaseInstaller {
    pub fn new(scenario: &Scenario) -> Self {
        Self {
            releases: scenario.releases.clone(),
            profile: scenario.profile,
            cluster_release: scenario.cluster_release(),
        }
    }

    /// Returns the release that a server starts with, or `None` if the server follows the cluster.
    pub fn first_release(&self, server: ProcessId) -> Option<Release> {
        self.releases
            .servers
            .iter()
            .find(|(other, _)| *other == server)
            .map(|(_, release)| *release)
    }

    /// Returns whether a server with `release` supports the cluster's `metadata.version`.
    pub fn can_start(&self, release: Release) -> bool {
        release >= self.cluster_release && !is_too_new(release, self.cluster_release)
    }

    /// Applies the topic defaults in which `release` differs from the cluster's release
    /// (`KafkaConfig.extractLogConfigMap`).
    pub fn install_topic_defaults(&self, release: Release, defaults: &mut TopicConfig) {
        if self.releases.explicit_keys.iter().any(|(_, key)| key == FUTURE_TIMESTAMP_LIMIT) {
            return;
        }
        for (key, value) in release.defaults(Owner::Topic, self.profile) {
            if self
                .cluster_release
                .defaults(Owner::Topic, self.profile)
                .all(|former| former != (key, value))
            {
                defaults
                    .set(key, value)
                    .expect("a test verifies that every release default is valid");
            }
        }
    }

    /// Replaces the defaults and the behavior of the cluster's release with those of `release`.
    pub fn install(
        &self,
        release: Release,
        server: ProcessId,
        config: &mut BrokerConfig,
        variants: &mut Variants,
    ) {
        let explicit = || {
            self.releases
                .explicit_keys
                .iter()
                .filter(|(scope, _)| scope.is_none_or(|scope| scope == server))
        };
        for (key, value) in release.defaults(Owner::Broker, self.profile) {
            // Conversions between the group protocols depend on `group.version`, which is a feature
            // level.
            if key != "group.consumer.migration.policy" && explicit().all(|(_, other)| other != key)
            {
                config
                    .set(key, value)
                    .expect("a test verifies that every release default is valid");
            }
        }
        *variants = self.releases.variants(release, *variants);
    }
}
