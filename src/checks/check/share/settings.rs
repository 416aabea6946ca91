//! The configuration of share groups, as the controller has committed it.
//!
//! The checks compare this configuration with the values that a partition leader reports, so they
//! do not depend on how the leader reads its configuration. Broker defaults are not tracked.

use tribunal_model::event::ConfigFacts;
use tribunal_model::ids::Offset;
use tribunal_model::sorted::SortedMap;

#[derive(Clone, Debug)]
struct Setting {
    value: Option<String>,
    /// The end offset of the metadata that a broker must have applied to know the value.
    metadata_end: Offset,
}

/// The settings of each group, by group and key.
#[derive(Clone, Debug, Default)]
pub(in crate::check) struct GroupSettings(SortedMap<String, SortedMap<String, Setting>>);

/// The settings of one group that one broker must be using.
#[derive(Clone, Copy)]
pub(in crate::check) struct AppliedSettings<'a> {
    settings: Option<&'a SortedMap<String, Setting>>,
    applied: Offset,
}

impl GroupSettings {
    pub(in crate::check) fn change(&mut self, change: &ConfigFacts, metadata_end: Offset) {
        if let Some(group) = change.resource.strip_prefix("group ") {
            let setting = Setting {
                value: change.value.as_deref().map(|value| value.trim().to_owned()),
                metadata_end,
            };
            self.0.entry(group.to_owned()).or_default().insert(change.key.clone(), setting);
        }
    }

    /// Returns the settings of a group for a broker that has applied the metadata below `applied`.
    pub(super) fn applied_for(&self, group: &str, applied: Offset) -> AppliedSettings<'_> {
        AppliedSettings { settings: self.0.get(group), applied }
    }
}

impl<'a> AppliedSettings<'a> {
    /// Returns the value of a key, or `None` if the key has its default value or the broker may not
    /// know the value yet.
    pub(in crate::check) fn get(self, key: &str) -> Option<&'a str> {
        self.settings?
            .get(key)
            .filter(|setting| setting.metadata_end <= self.applied)?
            .value
            .as_deref()
    }

    pub(super) fn number<T: std::str::FromStr>(self, key: &str) -> Option<T> {
        self.get(key)?.parse().ok()
    }

    pub(super) fn was_ever_set(self, key: &str) -> bool {
        self.settings.is_some_and(|settings| settings.contains_key(key))
    }
}
