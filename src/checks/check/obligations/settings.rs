//! The timeouts from which the obligations of each process follow, as they change during a run.

use std::sync::Arc;

use tribunal_model::config::Variants;
use tribunal_model::event::{ConfigFacts, ControllerFact, Fact, WorldFact};
use tribunal_model::time::Duration;

/// The shortest and the longest value that a timeout may have.
#[derive(Clone, Copy, Debug)]
pub(in crate::check) struct Bounds {
    pub(in crate::check) min: Duration,
    pub(in crate::check) max: Duration,
}

impl Bounds {
    /// The timeout of a client whose configuration is unknown.
    pub(super) const UNKNOWN: Self = Self { min: Duration::ZERO, max: Duration::MAX };

    pub(super) fn exactly(value: Duration) -> Self {
        Self { min: value, max: value }
    }

    /// Returns the bounds of the longer of two timeouts.
    pub(super) fn longer(self, other: Self) -> Self {
        Self { min: self.min.max(other.min), max: self.max.max(other.max) }
    }

    /// Returns the bounds of a timeout that is one of two timeouts.
    pub(super) fn either(self, other: Self) -> Self {
        Self { min: self.min.min(other.min), max: self.max.max(other.max) }
    }
}

/// The changes to the settings of brokers and groups during a run.
#[derive(Clone, Debug, Default)]
pub(in crate::check) struct DynamicSettings {
    changes: Vec<Arc<ConfigFacts>>,
    /// The variants that have had more than one value.
    pub(super) changed_variants: Vec<Arc<String>>,
    pub(super) has_installed_release: bool,
}

impl DynamicSettings {
    pub(super) fn observe(&mut self, fact: &Fact, initial: &Variants) {
        match fact {
            Fact::Controller(ControllerFact::ConfigChanged { change })
                if !self.changes.contains(change) =>
            {
                self.changes.push(Arc::clone(change));
            }
            Fact::Controller(ControllerFact::FeatureChanged { feature, level })
                if initial.level(feature) != Some(*level) =>
            {
                self.changed_variants.push(Arc::clone(feature));
            }
            Fact::World(WorldFact::ReleaseInstalled { .. }) => self.has_installed_release = true,
            _ => {}
        }
    }

    pub(in crate::check) fn has_changed(&self, key: &str) -> bool {
        self.changes.iter().any(|change| change.key == key)
    }

    /// Returns the bounds of all values that a timeout of the brokers or of `group` has had. A
    /// timer keeps the value with which it started.
    pub(in crate::check) fn bounds(
        &self,
        group: Option<&str>,
        key: &str,
        initial: Duration,
    ) -> Bounds {
        let mut bounds = Bounds::exactly(initial);
        for change in &self.changes {
            if change.key == key
                && change.resource.strip_prefix("group ") == group
                && let Some(Ok(value)) = change.value.as_deref().map(str::parse)
            {
                bounds = bounds.either(Bounds::exactly(Duration::from_millis(value)));
            }
        }
        bounds
    }
}
