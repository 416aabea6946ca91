//! Parses the `kafka` keys of individual servers and clients, and the `rolling-upgrade` action of `[[faults]]`.

use crate::changes::settings::Settings;
use crate::error::Read;
use crate::format::document::{KeyItem, ReadTable};
use crate::format::fault_tables::UPGRADE;
use crate::format::tables::SERVER;
use crate::parts::fault_model::{FaultAction, Target};
use crate::parts::releases::MixedReleases;
use crate::reader::scope::NamesInScope;
use crate::reader::target::{allowed_targets, side, side_text};
use tribunal_model::config::{Owner, Release, Variants};
use tribunal_model::time::Duration;

pub(crate) fn release(item: &KeyItem<'_>) -> Read<Release> {
    Release::named(item.text()?).ok_or_else(|| item.bad(format!("unknown Kafka release `{}`", item.written())))
}

/// Collects the releases in `[[servers]]`, and the settings that take precedence over the defaults of any release.
pub(crate) fn releases(root: &ReadTable<'_>, scope: &NamesInScope, settings: &Settings<'_>) -> Read<MixedReleases> {
    let keys_of = |table: Option<KeyItem<'_>>| -> Read<Vec<String>> {
        Ok(table.map_or(Ok(Vec::new()), |table| table.entries())?.iter().map(|entry| entry.item.key.to_owned()).collect())
    };
    let mut releases = MixedReleases::default();
    let in_file = keys_of(root.get("variants"))?;
    let is_explicit = |name: &&str| in_file.iter().any(|key| key == name) || settings.variant(name).is_some();
    releases.explicit_variants = Variants::ALL.iter().map(|variant| variant.name).filter(is_explicit).collect();

    let config = root.need("cluster").entries()?.into_iter().map(|entry| entry.item).find(|item| item.key == "config");
    let of_cluster = keys_of(config)?.into_iter().chain(settings.of(Owner::Broker, "").into_iter().map(|given| given.key));
    releases.explicit_keys.extend(of_cluster.map(|key| (None, key)));
    for table in root.tables("servers", &SERVER)? {
        let server = scope.process(&table.need("id"))?;
        releases.explicit_keys.extend(keys_of(table.get("config"))?.into_iter().map(|key| (Some(server), key)));
        releases.servers.extend(table.get("kafka").map(|item| release(&item)).transpose()?.map(|release| (server, release)));
    }
    // Only the keys whose defaults differ between releases matter. Without the others, a scenario that states a default equals a
    // scenario that omits it.
    let varies =
        |key: &str| Release::latest().defaults(Owner::Broker, tribunal_model::config::Profile::Kafka).any(|(name, _)| name == key);
    releases.explicit_keys.retain(|(_, key)| varies(key));
    Ok(releases)
}

/// Parses `rolling-upgrade = { to = …, of = … }`.
pub(crate) fn rolling_upgrade(item: &KeyItem<'_>, between: Duration, scope: &NamesInScope) -> Read<(FaultAction, String)> {
    let table = item.table(&UPGRADE)?;
    let to = table.need("to");
    let (targets, who) = match table.get("of") {
        Some(of) => (side(scope, &of, allowed_targets(item))?, side_text(&of)?),
        None => (scope.servers().map(Target::Process).collect(), "all servers".to_owned()),
    };
    table.close();
    let pause = if between == Duration::ZERO { String::new() } else { format!(", pause {between} between two") };
    let text = format!("restart {who} in turn with Kafka {}{pause}", to.written());
    Ok((FaultAction::Upgrade { targets, between, release: release(&to)? }, text))
}
