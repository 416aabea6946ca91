//! `no-foreign-values`: consumers read only records that were sent to the partition.
//!
//! Every key and value that a consumer reads must have been sent to that partition by a producer. A record that was sent n times
//! may appear at no more than n offsets. Without idempotence, a record that the client or the network resent may be stored twice,
//! regardless of the response to the first attempt.
//!
//! The check fails at the `PollReturned` event that contains the unexpected record. If the record is a duplicate, `no-duplicates`
//! also fails.
//!
//! The check is not exercised if no record was read.

use crate::check::change::ObservedChange;
use crate::check::finding::{CheckContext, ClaimPromise, Finding};
use crate::check::list::{Check, RunEnd, Shared};
use crate::check::{CheckResult, Claim, Place, ViolationKind};
use tribunal_model::event::{ClientFact, Fact, counted};

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct NoForeignValues(Finding);

impl Check for NoForeignValues {
    const CLAIM: Claim = Claim {
        name: "no-foreign-values",
        sentence: "Consumers read only records that a producer sent to that partition.",
        needs: "records read",
        unexercised: "no record was read",
        advisory: false,
    };

    #[inline(always)]
    fn follow(&mut self, ctx: CheckContext<'_>, _shared: Shared<'_>, change: ObservedChange<'_>) {
        let (ObservedChange::Read { foreign }, Fact::Client(ClientFact::PollReturned { poll })) = (change, &ctx.event.fact) else {
            return;
        };
        self.0.judge_cases(poll.records.len() as u64);
        if let Some(foreign) = foreign {
            let (kind, what) = match foreign.sent_and_read {
                None => (ViolationKind("never-sent"), "no producer sent that key and value to the partition".to_owned()),
                Some((sent, read)) => (
                    ViolationKind("more-than-sent"),
                    format!("the same record appears at {read} offsets but was sent only {}", counted(sent, "time")),
                ),
            };
            let (name, place) = (ctx.names.process(ctx.event.process), ctx.names.place(poll.partition, foreign.offset));
            self.0.violate(ctx, kind, Some(Place::new(poll.partition, foreign.offset)), format!("{name} read {place}, but {what}"));
        }
    }

    fn finish(self, end: &RunEnd<'_>) -> CheckResult {
        self.0.result(&Self::CLAIM, ClaimPromise::MADE, end)
    }
}
