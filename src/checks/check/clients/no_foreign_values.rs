//! `no-foreign-values`: consumers read only records that were sent to the partition.
//!
//! Every key and value that a consumer reads must have been sent to that partition by a producer. A
//! record that was sent n times may appear at no more than n offsets. Without idempotence, a record
//! that the client or the network resent may be stored twice, regardless of the response to the
//! first attempt.
//!
//! The check fails at the `PollReturned` event that contains the unexpected record. If the record
//! is a duplicate, `no-duplicates` also fails.
//!
//! The check is not exercised if no record was read.

use crate::check::change::ObservedChange;
use crate::check::finding::{CheckContext, Finding};
use crate::check::list::{Check, RunEnd, Shared};
use crate::check::{CheckText, LogPosition, ViolationKind};
use tribunal_model::event::{ClientFact, Fact, counted};

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct NoForeignValues(Finding);

impl Check for NoForeignValues {
    const INFO: CheckText = CheckText {
        sentence: "Consumers read only records that a producer sent to that partition.",
        needs: "records read",
        unexercised: "no record was read",
        advisory: false,
    };

    #[inline(always)]
    fn on_change(
        &mut self,
        ctx: CheckContext<'_>,
        _shared: Shared<'_>,
        change: ObservedChange<'_>,
    ) {
        let (ObservedChange::Read { foreign }, Fact::Client(ClientFact::PollReturned { poll })) =
            (change, &ctx.event.fact)
        else {
            return;
        };
        self.0.count_cases(poll.records.len() as u64);
        if let Some(foreign) = foreign {
            let (kind, description) = match foreign.sent_and_read {
                None => (
                    ViolationKind("never-sent"),
                    "no producer sent that key and value to the partition".to_owned(),
                ),
                Some((sent, read)) => (
                    ViolationKind("more-than-sent"),
                    format!(
                        "the same record appears at {read} offsets but was sent only {}",
                        counted(sent, "time")
                    ),
                ),
            };
            let (name, location) = (
                ctx.names.process(ctx.event.process),
                ctx.names.location(poll.partition, foreign.offset),
            );
            self.0.violate(
                ctx,
                kind,
                Some(LogPosition::new(poll.partition, foreign.offset)),
                format!("{name} read {location}, but {description}"),
            );
        }
    }

    fn finish(self, _end: &RunEnd<'_>) -> Finding {
        self.0
    }
}
