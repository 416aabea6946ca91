//! `converges`: after the last fault heals all promised progress happens in time.
//!
//! Promises: after a quiet `heal-time` (no fault began, lasted or ended, no process started or died, no application sent anything
//! new),
//!
//! * the metadata quorum has a leader, if a majority of its voters is up;
//! * every partition with a live member of its ISR, or a live eligible leader replica, has a leader;
//! * its ISR is all live replicas whose logs can be read, their logs are equal, and the high watermark is their end (unless the ISR
//!   is below `min.insync.replicas`: then nothing is committed, KIP-966);
//! * every send has an answer, and every live broker has the committed metadata;
//! * no consumer without a group stands still before a record that it may read (`clients::standstill`);
//! * every group with a live consumer is stable, and stays so until the next disturbance.
//!
//! Violated: at the first event after such a `heal-time` (or the end of the run) at which one of these does not hold; or at the
//! first assignment of a group after it was found stable, without a reason (`group::rest`).
//!
//! When an examination is due, or put off: `shared::quiet`.
//!
//! Not promised: a fault other than a crash never ends, or somebody was refused for a right, a password or a certificate.
//! Not exercised: no quiet `heal-time` fits before the end.

use super::change::ObservedChange;
use super::clients::standstill::Standstill;
use super::finding::{CheckContext, ClaimPromise, Finding};
use super::list::{Check, RunEnd, Shared};
use super::{CheckResult, Claim};
use tribunal_model::event::{Fact, NetworkFact};

#[derive(Clone, Debug, Default)]
pub(super) struct Converges {
    readers: Standstill,
    finding: Finding,
    /// Somebody lacked a right, a password or a valid certificate. Time does not heal that, and a client may have ended of it.
    has_refusals: bool,
}

fn is_refusal(fact: &Fact) -> bool {
    use NetworkFact::{AccessDenied, CertificateRefused, LoginRefused};
    matches!(fact, Fact::Network(AccessDenied { .. } | CertificateRefused { .. } | LoginRefused { .. }))
}

impl Check for Converges {
    const CLAIM: Claim = Claim {
        name: "converges",
        sentence: "After the last fault heals all promised progress happens in time.",
        needs: "examinations after a quiet heal-time",
        unexercised: "the run ended before a quiet heal-time had passed",
        advisory: false,
    };

    fn observes(fact: &Fact) -> bool {
        Standstill::observes(fact) || is_refusal(fact)
    }

    fn observe(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        self.has_refusals |= is_refusal(&ctx.event.fact);
        if shared.promises.steady_readers.contains(&ctx.event.process) {
            self.readers.observe(ctx.event);
        }
    }

    #[inline(always)]
    fn follow(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>, change: ObservedChange<'_>) {
        match change {
            ObservedChange::QuietTimeEnded { unsettled: None, .. } => {
                self.finding.judge();
                if let Some((place, detail)) = self.readers.first(ctx, shared) {
                    self.finding.violate(ctx, Some(place), detail);
                }
            }
            ObservedChange::QuietTimeEnded { unsettled: Some((place, detail)), fault } => {
                self.finding.judge();
                self.finding.violate_unless(ctx, fault, *place, detail.clone());
            }
            ObservedChange::AssignmentChanged { group } => {
                let detail = format!("{group} has another assignment, although nothing changed since it was stable");
                self.finding.violate(ctx, None, detail);
            }
            _ => {}
        }
    }

    fn finish(self, end: &RunEnd<'_>) -> CheckResult {
        let why = if end.promises.never_healed { "a fault is never ended" } else { "somebody was refused" };
        let promise = ClaimPromise::when(!end.promises.never_healed && !self.has_refusals, why);
        self.finding.result(&Self::CLAIM, promise, end)
    }
}
