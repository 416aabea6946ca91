//! Parses the `kafka` keys of individual servers and clients.

use crate::changes::settings::Settings;
use crate::error::ParseResult;
use crate::format::document::{KeyItem, ValidatedTable};
use crate::format::tables::SERVER;
use crate::model::releases::{FUTURE_TIMESTAMP_LIMIT, MixedReleases};
use crate::parser::scope::NamesInScope;
use tribunal_model::config::{Owner, Release, Variants};

pub(crate) fn release(item: &KeyItem<'_>) -> ParseResult<Release> {
    Release::from_name(item.text()?)
        .ok_or_else(|| item.error(format!("unknown Kafka release `{}`", item.raw_text())))
}

/// Collects the releases in `[[servers]]`, and the settings that take precedence over the defaults
/// of any release.
pub(crate) fn releases(
    root: &ValidatedTable<'_>,
    scope: &NamesInScope,
    settings: &Settings<'_>,
) -> ParseResult<MixedReleases> {
    let keys_of = |table: Option<KeyItem<'_>>| -> ParseResult<Vec<String>> {
        Ok(table
            .map_or(Ok(Vec::new()), |table| table.entries())?
            .iter()
            .map(|entry| entry.item.key.to_owned())
            .collect())
    };
    let mut releases = MixedReleases::default();
    let file_variants = keys_of(root.get("variants"))?;
    let is_explicit = |name: &&str| {
        file_variants.iter().any(|key| key == name) || settings.variant(name).is_some()
    };
    releases.explicit_variants =
        Variants::ALL.iter().map(|variant| variant.name).filter(is_explicit).collect();

    let config = root
        .required("cluster")
        .entries()?
        .into_iter()
        .map(|entry| entry.item)
        .find(|item| item.key == "config");
    let cluster_keys = keys_of(config)?
        .into_iter()
        .chain(settings.for_owner(Owner::Broker, "").into_iter().map(|setting| setting.key));
    releases.explicit_keys.extend(cluster_keys.map(|key| (None, key)));
    for table in root.tables("servers", &SERVER)? {
        let server = scope.process(&table.required("id"))?;
        releases
            .explicit_keys
            .extend(keys_of(table.get("config"))?.into_iter().map(|key| (Some(server), key)));
        releases.servers.extend(
            table
                .get("kafka")
                .map(|item| release(&item))
                .transpose()?
                .map(|release| (server, release)),
        );
    }
    // Only the keys whose defaults differ between releases matter. Without the others, a scenario
    // that states a default equals a scenario that omits it.
    let varies = |key: &str| {
        Release::latest()
            .defaults(Owner::Broker, tribunal_model::config::Profile::Kafka)
            .any(|(name, _)| name == key)
    };
    releases.explicit_keys.retain(|(_, key)| varies(key) || key == FUTURE_TIMESTAMP_LIMIT);
    Ok(releases)
}
