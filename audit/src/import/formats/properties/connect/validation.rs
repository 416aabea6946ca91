//! Finds the connectors that a worker rejects.
//!
//! Source: the validation in Connect's `AbstractHerder`, `DistributedHerder` and
//! `SinkConnectorConfig`, and the `ConnectorClientConfigOverridePolicy` classes (KIP-458, KIP-1188).

use super::{Connector, exactly_once_setting, stated};
use crate::import::inventory::{Entry, last_entry};
use crate::import::notes::{Notes, is_printable_key};
use crate::import::variables::placeholder_in;

pub(super) const POLICY: &str = "connector.client.config.override.policy";
pub(super) const ALLOWLIST: &str = "connector.client.config.override.allowlist";
const REJECTED: &str = "The worker rejects this connector, because";

/// The client keys that a worker lets a connector override.
enum Policy<'w> {
    All,
    Only(Vec<&'w str>),
    /// A custom class, or a value with a placeholder.
    Unknown,
}

impl<'w> Policy<'w> {
    const NAMES: [&'static str; 4] = ["All", "None", "Principal", "Allowlist"];

    fn new(entry: &Entry, worker: &'w [Entry]) -> Self {
        let allowlist = last_entry(worker, ALLOWLIST).map_or("", |entry| &entry.value);
        match policy_name(&entry.value) {
            "All" => Self::All,
            "None" => Self::Only(Vec::new()),
            "Principal" => {
                Self::Only(vec!["sasl.jaas.config", "sasl.mechanism", "security.protocol"])
            }
            "Allowlist" if placeholder_in(allowlist).is_none() => {
                Self::Only(allowlist.split(',').map(str::trim).collect())
            }
            _ => Self::Unknown,
        }
    }
}

/// Returns the alias of a built-in policy. Connect also accepts its class, with or without the
/// package.
fn policy_name(class: &str) -> &str {
    let name = class.strip_prefix("org.apache.kafka.connect.connector.policy.").unwrap_or(class);
    name.strip_suffix("ConnectorClientConfigOverridePolicy").unwrap_or(name)
}

pub(super) fn check_worker(worker: &[Entry], notes: &mut Notes) {
    let Some(Entry { value, location, .. }) = last_entry(worker, POLICY) else { return };
    let is_miscased = |name: &&str| name != value && name.eq_ignore_ascii_case(value);
    if let Some(name) = Policy::NAMES.into_iter().find(is_miscased) {
        let description = format!(
            "The worker cannot start, because the name of a policy is case-sensitive. Write \
             `{name}`."
        );
        notes.add_defect(location, description);
    }
}

/// Checks the rules that do not depend on the worker.
pub(super) fn check_connector(connector: Connector<'_>, notes: &mut Notes) {
    let Some(class) = stated(connector.config, "connector.class").filter(|_| connector.is_sink())
    else {
        return;
    };
    let topics = stated(connector.config, "topics");
    let pattern = stated(connector.config, "topics.regex");
    if topics.is_some() == pattern.is_some() {
        let description = format!("{REJECTED} a sink needs either `topics` or `topics.regex`.");
        notes.add_defect(&pattern.unwrap_or(class).location, description);
    }
    if let Some((topics, queue)) = topics.zip(connector.dead_letter_queue())
        && topics.value.split(',').any(|topic| topic.trim() == queue.value)
    {
        let description = format!("{REJECTED} `topics` contains its dead letter queue.");
        notes.add_defect(&queue.location, description);
    }
}

/// Checks whether a worker accepts a connector.
pub(super) fn check_pair(worker: &[Entry], connector: Connector<'_>, notes: &mut Notes) {
    let is_exactly_once = exactly_once_setting(worker).is_some();
    if let Some(entry) = stated(connector.config, "exactly.once.support")
        && entry.value.eq_ignore_ascii_case("required")
        && !connector.is_sink()
        && !is_exactly_once
    {
        let description = format!(
            "{REJECTED} it requires a distributed worker with \
             `exactly.once.source.support=enabled`."
        );
        notes.add_defect(&entry.location, description);
    }
    let Some(policy_entry) = last_entry(worker, POLICY) else { return };
    let policy = Policy::new(policy_entry, worker);
    for entry in connector.config {
        let Some((client, key)) = entry.key.split_once(".override.") else { continue };
        if !has_client(connector, client, is_exactly_once) {
            continue;
        }
        match &policy {
            Policy::Only(allowed) if !allowed.contains(&key) => {
                let name = if is_printable_key(&entry.key) { &entry.key } else { "this override" };
                let description = format!(
                    "{REJECTED} the policy at {} does not allow `{name}`. Remove the override, or \
                     change the policy.",
                    policy_entry.location
                );
                notes.add_defect(&entry.location, description);
            }
            Policy::Unknown => {
                let reason = "The import applies the connectors' overrides, but cannot tell \
                              whether this policy allows them.";
                notes.add_gap(&policy_entry.location, POLICY, reason);
            }
            Policy::All | Policy::Only(_) => {}
        }
    }
}

/// Returns whether a connector has a `producer`, a `consumer` or an `admin` client. A worker
/// ignores the overrides of any other client.
fn has_client(connector: Connector<'_>, client: &str, is_exactly_once: bool) -> bool {
    let reads_offsets =
        is_exactly_once || stated(connector.config, "offsets.storage.topic").is_some();
    let creates_topics =
        connector.config.iter().any(|entry| entry.key.starts_with("topic.creation."));
    match (client, connector.is_sink()) {
        ("consumer", true) | ("producer", false) => true,
        ("producer" | "admin", true) => connector.dead_letter_queue().is_some(),
        ("consumer", false) => reads_offsets,
        ("admin", false) => reads_offsets || creates_topics,
        _ => false,
    }
}
