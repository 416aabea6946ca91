//! Resolves the `kafka` keys of individual servers and clients.

use crate::file::ScenarioFile;
use crate::model::releases::{FUTURE_TIMESTAMP_LIMIT, MixedReleases};
use crate::resolve::scope::NamesInScope;
use tribunal_model::config::{Owner, Release, Variants};

/// Collects the releases in `[[servers]]`, and the settings that take precedence over the defaults
/// of any release.
pub(crate) fn releases(file: &ScenarioFile, scope: &NamesInScope) -> MixedReleases {
    let mut releases = MixedReleases::default();
    let variants = Variants::ALL.iter().map(|variant| variant.name);
    releases.explicit_variants =
        variants.filter(|name| file.variants.contains_key(*name)).collect();
    releases.explicit_keys.extend(file.cluster.config.keys().map(|key| (None, key.clone())));
    for entry in &file.servers {
        let Some(server) = scope.process_named(&entry.id) else { continue };
        releases.explicit_keys.extend(entry.config.keys().map(|key| (Some(server), key.clone())));
        releases.servers.extend(entry.kafka.map(|release| (server, release.0)));
    }
    // Only the keys whose defaults differ between releases matter. Without the others, a scenario
    // that states a default equals a scenario that omits it.
    let varies = |key: &str| {
        Release::latest()
            .defaults(Owner::Broker, tribunal_model::config::Profile::Kafka)
            .any(|(name, _)| name == key)
    };
    releases.explicit_keys.retain(|(_, key)| varies(key) || key == FUTURE_TIMESTAMP_LIMIT);
    releases
}
