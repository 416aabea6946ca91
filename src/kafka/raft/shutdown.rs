//! The orderly shutdown of a quorum server.
//!
//! A leader resigns, so that the other voters need not wait for a timeout. Its votes may be needed
//! for a majority, so a voter then stays until it knows another leader. It starts no election
//! during that time.
//!
//! Source: `KafkaRaftClient.maybeCompleteShutdown` and `KafkaRaftClientDriver.initiateShutdown`.

use super::member::QuorumMember;
use tribunal_model::context::Context;
use tribunal_model::error::StorageError;
use tribunal_model::event::ResignReason;
use tribunal_model::time::Duration;

impl QuorumMember {
    pub(super) fn begin_shutdown(&mut self, cx: &Context<'_>) {
        // Kafka's timeout is fixed, which is too long for the other timeouts of the `fast` profile.
        let timeout = Duration::from_millis(if cx.has_kafka_timing() { 5_000 } else { 500 });
        self.shutdown_deadline.get_or_insert(cx.mono().plus(timeout));
    }

    pub(super) fn is_shutting_down(&self) -> bool {
        self.shutdown_deadline.is_some()
    }

    /// Resigns if this server leads during its shutdown. A candidate can still win its election.
    pub(super) fn resign_for_shutdown(&mut self, cx: &mut Context<'_>) -> Result<(), StorageError> {
        if self.is_shutting_down() {
            self.become_resigned(ResignReason::Shutdown, cx)?;
        }
        Ok(())
    }

    pub(super) fn has_shut_down(&self, cx: &Context<'_>) -> bool {
        let Some(deadline) = self.shutdown_deadline else { return false };
        let is_needed = self.is_voter() && self.log.voters().voters.len() > 1;
        let has_successor = self.state.leader.is_some_and(|leader| leader != self.local_key.voter);
        !is_needed || has_successor || deadline <= cx.mono()
    }
}
