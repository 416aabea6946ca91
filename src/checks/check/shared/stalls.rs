//! Decides when a lack of progress becomes a violation.
//!
//! A *stall* is a condition that must not last, such as a partition without a leader. The liveness
//! checks look for stalls ten times per `heal-time`. A stall is a violation once its deadline has
//! passed since the last disruption of its dependencies.
//!
//! While other parts of the cluster are busy, a stall can also be a normal intermediate state. It
//! must then have persisted without any progress for half of its deadline. At the end of a quiet
//! period (see `quiet_period`), one observation is enough.

use super::disruptions::Dependencies;
use crate::check::finding::{CheckContext, Finding, Identity, identity};
use crate::check::list::Shared;
use crate::check::violation::{Detection, Particulars};
use crate::check::{Deadline, OpenQuestion};
use tribunal_model::event::keys::one_line;
use tribunal_model::sorted::SortedMap;
use tribunal_model::time::{Duration, Instant};

#[derive(Clone, Debug)]
pub(in crate::check) struct Stall {
    pub(in crate::check) detection: Detection,
    pub(in crate::check) dependencies: Dependencies,
    pub(in crate::check) deadline: Deadline,
    /// The earliest time at which the deadline can start.
    pub(in crate::check) not_before: Instant,
    /// Whether a healthy cluster also has this stall for a long time.
    pub(in crate::check) is_routine: bool,
    /// A value that changes whenever the subject makes progress, such as an offset.
    progress: u64,
}

impl Stall {
    pub(in crate::check) fn new(
        shared: Shared<'_>,
        detection: Detection,
        dependencies: Dependencies,
        progress: u64,
    ) -> Self {
        Self {
            deadline: dependencies.deadline(shared),
            detection,
            dependencies,
            not_before: Instant::ZERO,
            is_routine: false,
            progress,
        }
    }
}

/// The stalls that one check has observed, keyed by their identity and their progress.
#[derive(Clone, Debug, Default)]
pub(in crate::check) struct StallTracker(SortedMap<(Identity, u64), History>);

#[derive(Clone, Copy, Debug)]
struct History {
    first_seen: Instant,
    /// The last disruption of anything that the stall has depended on. The dependencies shrink as
    /// the cluster recovers.
    disrupted: Instant,
}

impl StallTracker {
    /// Reports the overdue stalls among the current `stalls`. `is_quiet` is true at the end of a
    /// quiet period.
    pub(in crate::check) fn evaluate(
        &mut self,
        ctx: CheckContext<'_>,
        shared: Shared<'_>,
        stalls: Vec<Stall>,
        is_quiet: bool,
        finding: &mut Finding,
    ) {
        let (now, heal_time) = (ctx.event.at, shared.guarantees.heal_time);
        let previous = std::mem::take(&mut self.0);
        finding.open_questions.clear();
        for Stall { detection, dependencies, deadline, not_before, is_routine, progress } in stalls
        {
            let key = (identity(detection.kind, &detection.subject), progress);
            let mut history = previous
                .get(&key)
                .copied()
                .unwrap_or(History { first_seen: now, disrupted: Instant::ZERO });
            let is_blocked = dependencies.is_blocked(shared);
            history.disrupted = if is_blocked {
                now
            } else {
                history.disrupted.max(shared.disruptions.last(&dependencies))
            };
            self.0.insert(key, history);
            let since = history.first_seen;
            let has_lasted_half = |period: Duration| now.since(since).0 > period.0 / 2;
            // Without dependencies, there is no disruption from which to measure the deadline.
            let not_before =
                if dependencies.processes.is_empty() && !is_quiet { since } else { not_before };
            let is_faulty = !is_quiet
                && shared.disruptions.active_fault(&dependencies, now, deadline.length).is_some();
            let undisrupted =
                (!is_faulty && !is_blocked).then(|| now.since(history.disrupted.max(not_before)));
            if undisrupted >= Some(deadline.length)
                && (is_quiet || has_lasted_half(deadline.length))
            {
                finding.report(ctx, detection.with(Particulars::Stalled(dependencies)));
            } else if has_lasted_half(heal_time)
                || (!is_routine && now.since(since) > shared.guarantees.notable_stall())
            {
                let Deadline { length, setting } = deadline;
                let timeout = (undisrupted >= Some(heal_time))
                    .then(|| format!("{setting} allows {length} for the recovery"));
                let (check, subject) = (ctx.check.name(), detection.subject);
                let detail = one_line(detection.detail).into_owned();
                finding.open_questions.push(OpenQuestion { detail, timeout, check, subject });
            }
        }
    }
}
