//! The final step of a clean broker shutdown.
//!
//! Invariant: the process exits only after it has flushed every log on a working disk and written
//! the clean shutdown marker ([`super::logs`]). The next incarnation reads the broker epoch from
//! the marker and reports that epoch to the controller.
//!
//! Source: KIP-966 (the previous broker epoch); Kafka's `BrokerServer.shutdown`.

use super::{Broker, MetadataSource};
use tribunal_model::context::Context;

impl Broker {
    /// Closes the logs and then exits the process. On a combined node, the controller exits it.
    pub(super) fn finish_shutdown(&mut self, cx: &mut Context<'_>) {
        self.close_logs(cx);
        self.has_stopped = true;
        if matches!(self.core.metadata, MetadataSource::Fetched(_)) {
            cx.exit();
        }
    }

    /// Returns whether the broker has closed its logs, after which it must get no more input.
    pub(crate) fn has_stopped(&self) -> bool {
        self.has_stopped
    }
}
