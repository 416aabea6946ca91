//! `index-matches-scan`: an index lookup finds the same batch as a scan of the segment.
//!
//! The property applies to lookups by offset and by timestamp. A log compares its sparse index with
//! a scan when it closes a segment and after recovery.
//!
//! The check fails at an `IndexProbed` event that reports two different batches. No other check
//! detects this error.
//!
//! The check is not exercised if no lookup was compared.

use crate::check::finding::{CheckContext, Finding};
use crate::check::list::{Check, RunEnd, Shared};
use crate::check::{CheckText, LogPosition, ViolationKind};
use tribunal_model::event::{Fact, IndexProbe, LogFact};
use tribunal_model::ids::Offset;

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct IndexMatchesScan(Finding);

impl IndexMatchesScan {
    fn evaluate(&mut self, ctx: CheckContext<'_>, probe: &IndexProbe) {
        self.0.count_case();
        if probe.indexed == probe.scanned {
            return;
        }
        let batch = |found: Option<Offset>| {
            found
                .map_or_else(|| "no batch".to_owned(), |base| format!("the batch at offset {base}"))
        };
        let target = match probe.timestamp {
            Some(timestamp) => format!("timestamp {}", timestamp.0),
            None => format!("offset {}", probe.offset),
        };
        let detail = format!(
            "{} on {}: an index lookup of {target} in segment {} found {}, but a scan found {}",
            ctx.names.partition(probe.partition),
            ctx.names.process(ctx.event.process),
            probe.base,
            batch(probe.indexed),
            batch(probe.scanned),
        );
        self.0.violate(
            ctx,
            ViolationKind("lookup-differs"),
            Some(LogPosition::new(probe.partition, probe.offset)),
            detail,
        );
    }
}

impl Check for IndexMatchesScan {
    const INFO: CheckText = CheckText {
        sentence: "An index lookup finds the same batch as a scan of the segment.",
        needs: "index lookups compared with a scan",
        unexercised: "no index lookup was compared with a scan",
        advisory: false,
    };

    fn observes(fact: &Fact) -> bool {
        matches!(fact, Fact::Log(LogFact::IndexProbed { .. }))
    }

    fn observe(&mut self, ctx: CheckContext<'_>, _shared: Shared<'_>) {
        if let Fact::Log(LogFact::IndexProbed { probe }) = &ctx.event.fact {
            self.evaluate(ctx, probe);
        }
    }

    fn finish(self, _end: &RunEnd<'_>) -> Finding {
        self.0
    }
}
