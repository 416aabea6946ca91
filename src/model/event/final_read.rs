//! The events of the final read, with which the simulator reads the cluster at the end of a run.
//! They have the form of a client's events, but no client takes part, so views must not count them.

use super::text::{TextContext, counted};
use super::{ClientFact, Event, EventText, Fact, PositionReason, ShareFact, Symbol};
use crate::ids::ProcessId;

/// Returns whether an event reports a result of the final read.
#[inline]
#[must_use]
pub fn is_final_read(event: &Event) -> bool {
    matches!((event.process, &event.fact), (ProcessId::World, Fact::Client(_) | Fact::Share(_)))
}

/// Returns the text of an event of the final read, or `None` for any other event.
pub(super) fn text(event: &Event, ctx: TextContext<'_>) -> Option<EventText> {
    if !is_final_read(event) {
        return None;
    }
    let name = |partition| ctx.names.partition(partition);
    let result = match &event.fact {
        Fact::Client(ClientFact::PositionSet { partition, offset, why, .. }) => {
            let bound = if *why == PositionReason::End { "ends" } else { "starts" };
            format!("the log of {} {bound} at offset {offset}", name(*partition))
        }
        Fact::Client(ClientFact::PollReturned { poll }) => {
            format!(
                "{} has {}",
                name(poll.partition),
                counted(poll.records.len(), "readable record")
            )
        }
        Fact::Client(ClientFact::ReadFailed { partition, offset, code }) => {
            format!("{} cannot be read from offset {offset}: {}", name(*partition), code.name())
        }
        Fact::Client(ClientFact::CommitAnswered { commit, code }) => match code {
            Some(code) => {
                format!("the offsets of group {} cannot be read: {}", commit.group, code.name())
            }
            None if commit.offsets.is_empty() => {
                format!("group {} has no committed offsets", commit.group)
            }
            None => format!("group {} has committed {}", commit.group, ctx.with_names(commit)),
        },
        Fact::Share(ShareFact::ShareAcknowledgmentSucceeded { group, partition, ranges }) => {
            let sizes =
                ranges.iter().map(|(first, last)| last.0.saturating_sub(first.0).saturating_add(1));
            let offsets = counted(sizes.fold(0, u64::saturating_add), "offset");
            format!("share group {group} has completed {offsets} of {}", name(*partition))
        }
        _ => return None,
    };
    Some(EventText::new(Symbol::Received, format!("final read: {result}")))
}
