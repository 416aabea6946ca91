//! Moves a client's timers when its wall clock jumps or idle time is skipped.
//!
//! Kafka's Java clients measure almost every deadline with the wall clock. The work of the
//! application does not depend on a clock.

use super::connection::{ApplicationTimer, ClientTimer, GroupTimer};
use tribunal_model::context::{ClockJump, IdleSkip};
use tribunal_model::time::Timers;

/// Moves the timers that use the wall clock. The caller moves the times from which those timers are
/// derived.
pub(super) fn apply_jump(timers: &mut Timers<ClientTimer>, jump: ClockJump) {
    timers.update_all(|timer, at, _| match timer {
        ClientTimer::Application(timer) if *timer != ApplicationTimer::AutoCommit => {}
        // A transactional call waits on a latch, which uses the monotonic clock
        // (`TransactionalRequestResult.await`).
        ClientTimer::Call | ClientTimer::TransactionPlan => {}
        _ => jump.apply(at),
    });
}

/// Postpones the timers of fetches and heartbeats.
pub(super) fn skip_idle(timers: &mut Timers<ClientTimer>, skip: &IdleSkip) {
    timers.update_all(|timer, at, _| {
        if let ClientTimer::Request(_)
        | ClientTimer::Group(
            GroupTimer::Request(_) | GroupTimer::Heartbeat | GroupTimer::Session,
        ) = timer
        {
            skip.postpone(at);
        }
    });
}
