//! Moves the timers of a quorum member when its wall clock jumps or idle time is skipped.
//!
//! Source: `KafkaRaftClient.poll`, which passes `Time.milliseconds()` to every timer except that of
//! a delayed fetch.

use super::member::{QuorumMember, RaftTimer, RoleState};
use tribunal_model::context::{Context, IdleSkip};
use tribunal_model::time::{Duration, Instant};

impl QuorumMember {
    /// Moves the deadlines if the wall clock has jumped since the member last ran.
    pub(super) fn follow_wall_clock(&mut self, cx: &Context<'_>) {
        let Some(jump) = self.jumps.detect(cx) else { return };
        self.timers.update_all(|timer, at, _| {
            if !matches!(timer, RaftTimer::DelayedFetch(_) | RaftTimer::Snapshot) {
                jump.apply(at);
            }
        });
        self.update_request_times(|at| jump.apply(at));
    }

    /// Starts or restarts a timer. If a backward jump has stopped the timer, it stays stopped until
    /// the member changes its role.
    pub(super) fn restart_timer(&mut self, timer: RaftTimer, timeout: Duration, cx: &Context<'_>) {
        let is_stopped = timeout > Duration::ZERO
            && self.timers.due(&timer).is_some_and(|at| at > cx.timer_start());
        let start = if is_stopped { cx.timer_start() } else { cx.mono() };
        self.timers.set(timer, start.plus(timeout), cx.causal_context());
    }

    pub(super) fn skip_idle(&mut self, skip: &mut IdleSkip) {
        skip.require(!self.is_shutting_down());
        self.timers.update_all(|timer, at, renewal| match timer {
            RaftTimer::Fetch | RaftTimer::CheckQuorum | RaftTimer::RequestTimeout(_) => {
                skip.postpone_session(at, renewal);
            }
            RaftTimer::Write | RaftTimer::DelayedFetch(_) => skip.postpone(at),
            RaftTimer::Snapshot => {
                skip.repeating(at, self.setup.config.snapshot_interval, skip.last.settled);
            }
            RaftTimer::Election | RaftTimer::VoterChange | RaftTimer::Retry(_) => {
                skip.require(false);
            }
        });
        self.update_request_times(|at| {
            if *at >= skip.last.settled {
                skip.postpone(at);
            }
        });
    }

    fn update_request_times(&mut self, update: impl Fn(&mut Instant)) {
        self.peers.awaiting_since.values_mut().for_each(&update);
        if let RoleState::Leader(leader) = &mut self.role {
            leader.replicas.values_mut().for_each(|progress| update(&mut progress.fetched_at));
        }
    }
}
