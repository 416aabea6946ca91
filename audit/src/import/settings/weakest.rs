//! Selects the value that protects records least, for a setting on which several servers or topics
//! disagree.

use tribunal_core::config::Owner;

use super::Setting;

/// Returns the default of a broker key or a topic key.
pub(in crate::import) fn default_value(name: &str) -> &'static str {
    let mut keys = Owner::Topic.keys().iter().chain(Owner::Broker.keys());
    keys.find(|key| key.name == name).map_or("", |key| key.kafka)
}

/// Returns a number that grows with the risk of a value, or `None` if the key's values have no
/// order. A missing setting has its default.
pub(in crate::import) fn risk(name: &str, setting: Option<&Setting>) -> Option<i64> {
    let number = match setting.map_or_else(|| default_value(name), |setting| &setting.canonical) {
        "false" => 0,
        "true" => 1,
        "-1" => i64::MAX,
        value => value.parse().ok()?,
    };
    // A higher value of any other key delays a flush or a failover, or enables more elections.
    let protective =
        ["min.", "replication.factor", "retention.", "segment.", "message.", "compaction."];
    Some(if protective.iter().any(|part| name.contains(part)) {
        number.saturating_neg()
    } else {
        number
    })
}

/// Returns the riskiest value, or `None` if that is the default. Among equal risks, the first
/// explicit value wins.
pub(in crate::import) fn weakest<'s>(
    name: &str,
    values: &[Option<&'s Setting>],
) -> Option<&'s Setting> {
    values.iter().rev().copied().max_by_key(|value| (risk(name, *value), value.is_some())).flatten()
}
