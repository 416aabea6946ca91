//! The final step of a clean broker shutdown.
//!
//! Invariant: the process exits only after it has flushed every log on a working disk and written
//! the clean shutdown marker ([`super::logs`]). The next incarnation reads the broker epoch from
//! the marker and reports that epoch to the controller.
//!
//! Source: KIP-966 (the previous broker epoch); Kafka's `BrokerServer.shutdown`.

use super::Broker;
use tribunal_model::context::Context;

impl Broker {
    /// Closes the logs and then exits the process.
    pub(super) fn finish_shutdown(&mut self, cx: &mut Context<'_>) {
        self.close_logs(cx);
        cx.exit();
    }
}
