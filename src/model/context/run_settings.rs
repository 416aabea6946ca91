//! The settings that all processes of a run share.

use super::Context;
use crate::config::{Profile, Rack};
use crate::ids::BrokerId;
use crate::repair::{Repair, Repairs};

/// The settings of a run that are not part of any process's configuration.
#[derive(Clone, Copy, Debug)]
pub struct RunSettings<'a> {
    pub profile: Profile,
    pub repairs: Repairs,
    /// The racks of the brokers, for rack-aware assignment (KIP-881). A broker's rack never
    /// changes, so the simulator's Metadata response does not contain it.
    pub racks: &'a [(BrokerId, Rack)],
}

impl Default for RunSettings<'_> {
    #[inline]
    fn default() -> Self {
        Self { profile: Profile::Kafka, repairs: Repairs::default(), racks: &[] }
    }
}

#[doc(hidden)]
impl<'a> Context<'a> {
    /// Returns whether the run deviates from Kafka to avoid the failure that `repair` names.
    #[inline]
    #[must_use]
    pub fn is_repaired(&self, repair: Repair) -> bool {
        self.repairs().contains(repair)
    }

    #[inline]
    #[must_use]
    pub fn repairs(&self) -> Repairs {
        self.run_settings.repairs
    }

    /// Returns whether Kafka's bounds and fixed times apply. They do not fit the short timeouts of
    /// the `fast` profile.
    #[inline]
    #[must_use]
    pub fn has_kafka_timing(&self) -> bool {
        self.run_settings.profile == Profile::Kafka
    }

    #[inline]
    #[must_use]
    pub fn run_settings(&self) -> RunSettings<'a> {
        self.run_settings
    }

    /// Replaces the settings. A new context has the `kafka` profile and no repairs.
    #[inline]
    pub fn set_run_settings(&mut self, settings: RunSettings<'a>) {
        self.run_settings = settings;
    }
}
