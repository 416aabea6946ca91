//! The [`Context`] methods for behavior that scenarios of editions 1 and 2 do not have.

use super::Context;
use crate::config::{ExtraBrokerConfig, Rack};
use crate::ids::BrokerId;

/// The settings of a process that depend on the edition. The default value selects the behavior of
/// editions 1 and 2.
#[derive(Clone, Copy, Debug, Default)]
#[non_exhaustive]
pub struct Corrections<'a> {
    /// The additional configuration of a server.
    pub server: Option<&'a ExtraBrokerConfig>,
    /// The racks of the brokers, for rack-aware assignment (KIP-881). A broker's rack never
    /// changes, so the simulator's Metadata response does not contain it.
    pub racks: &'a [(BrokerId, Rack)],
    /// Whether group coordinators select their errors as Kafka does. A run with external clients
    /// does so in every edition.
    pub has_kafka_group_errors: bool,
    /// Whether clients wait as long as Kafka's do, which they do not in the `fast` profile.
    pub has_kafka_timing: bool,
}

impl<'a> Context<'a> {
    /// Sets the settings that depend on the edition.
    pub fn set_corrections(&mut self, corrections: Corrections<'a>) {
        self.corrections = corrections;
    }

    /// Returns the settings that depend on the edition.
    #[must_use]
    pub fn corrections(&self) -> Corrections<'a> {
        self.corrections
    }
}
