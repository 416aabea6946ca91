//! Describes an impact as one line per client, and each of its entries as a clause.

use std::fmt;

use super::{ClientImpact, ClientRole, Harm, Impact, ImpactEntry};
use tribunal_model::event::counted;
use tribunal_model::event::keys::escaped;
use tribunal_model::sorted::StableSort;
use tribunal_model::time::Duration;

/// The width above which a client's name no longer widens the first column.
const NAME_WIDTH_MAX: usize = 28;

/// Formats a time as `350 ms`, `7.2 s` or `183 s`. The value is rounded down.
#[must_use]
pub fn seconds(time: Duration) -> String {
    match time.as_millis() {
        millis @ ..1_000 => format!("{millis} ms"),
        millis @ ..7_200_000 if millis % 1_000 < 100 => format!("{} s", millis / 1_000),
        millis @ ..7_200_000 => format!("{}.{} s", millis / 1_000, millis / 100 % 10),
        _ => time.approximate(),
    }
}

impl ClientImpact {
    /// Returns a label such as `group workers`.
    #[must_use]
    pub fn label(&self) -> String {
        format!("{} {}", self.role.text(), self.name)
    }

    fn verb(&self) -> &'static str {
        if self.reports_processing { "processed" } else { "received" }
    }

    /// Returns the name of an entry in a comparison, such as `Lost records of shop`.
    #[must_use]
    pub fn measure(&self, kind: Harm) -> String {
        let (name, verb) = (&self.name, self.verb());
        match kind {
            Harm::Lost | Harm::Dropped => format!("Lost records of {name}"),
            Harm::Skipped => format!("Records that {name} never {verb}"),
            Harm::Duplicated => format!("Duplicate records of {name}"),
            Harm::Reordered => format!("Reordered records of {name}"),
            Harm::FailedSends => format!("Failed sends of {name}"),
            Harm::FailedCalls => format!("Failed calls of {name}"),
            Harm::Reprocessed => format!("Records that {name} {verb} again"),
            Harm::Wait => format!("Longest wait of {name}"),
            Harm::Lag => format!("Longest lag of {name}"),
            Harm::Unread => format!("Unfinished records of {name}"),
            Harm::BeforeStart => format!("Records before the start of {name}"),
            _ => format!("{} of {name}", kind.name()),
        }
    }
}

impl fmt::Display for ClientImpact {
    /// Writes a text such as `333 processed, 262 never processed; no progress for 183 s`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { sent, completed, .. } = *self;
        let verb = self.verb();
        let is_producer = self.role == ClientRole::Producer;
        match sent {
            _ if !is_producer => write!(f, "{completed} {verb}")?,
            0 => write!(f, "none sent")?,
            _ if self.unconfirmed > 0 => write!(f, "{sent} sent with acks=0")?,
            _ if completed >= sent => write!(f, "{sent} sent, all acknowledged")?,
            _ => write!(f, "{sent} sent, {completed} acknowledged")?,
        }
        let (times, counts): (Vec<_>, Vec<_>) =
            self.entries().partition(|entry| entry.kind.is_time());
        for ImpactEntry { kind, amount, .. } in counts.into_iter().chain(times) {
            match kind {
                Harm::Lost => write!(f, ", {amount} lost"),
                Harm::Dropped if self.unconfirmed > 0 => write!(f, ", {amount} lost"),
                Harm::Dropped => write!(f, ", {amount} lost with acks=0"),
                Harm::Skipped => write!(f, ", {amount} never {verb}"),
                Harm::Duplicated => write!(f, ", {amount} stored twice"),
                Harm::Reordered => write!(f, ", {amount} reordered"),
                Harm::FailedSends => write!(f, ", {amount} failed"),
                Harm::FailedCalls => write!(f, ", {}", counted(amount, "failed call")),
                Harm::Reprocessed => write!(f, ", {amount} {verb} again"),
                Harm::Unread if is_producer => write!(f, ", {amount} still pending"),
                Harm::Unread => write!(f, ", {amount} not yet {verb}"),
                Harm::BeforeStart => write!(f, ", {amount} before its start"),
                Harm::Wait => write!(f, "; no progress for {}", seconds(Duration(amount))),
                Harm::Lag => write!(f, "; up to {} behind", seconds(Duration(amount))),
                _ => write!(f, ", {amount} {}", kind.name()),
            }?;
        }
        Ok(())
    }
}

impl fmt::Display for ImpactEntry<'_> {
    /// Writes a clause such as `the group workers never processed 262 records`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { client, kind, amount } = *self;
        let (label, name, verb) = (client.label(), &client.name, client.verb());
        let records = counted(amount, "record");
        let were = if amount == 1 { "was" } else { "were" };
        match kind {
            Harm::Lost => {
                write!(f, "{} of {name} {were} lost", counted(amount, "acknowledged record"))
            }
            Harm::Dropped => write!(f, "{records} that {name} sent with acks=0 {were} lost"),
            Harm::Skipped => write!(f, "the {label} never {verb} {records}"),
            Harm::Duplicated => write!(f, "{records} of {name} {were} stored twice"),
            Harm::Reordered => write!(f, "{records} of {name} {were} stored out of order"),
            Harm::FailedSends => write!(f, "{} of {name} failed", counted(amount, "send")),
            Harm::FailedCalls => {
                write!(f, "{} of the {label} failed", counted(amount, "call"))
            }
            Harm::Reprocessed => write!(f, "the {label} {verb} {records} again"),
            Harm::Wait => write!(f, "the {label} paused for {}", seconds(Duration(amount))),
            Harm::Lag => write!(f, "the {label} fell {} behind", seconds(Duration(amount))),
            Harm::Unread if client.role == ClientRole::Producer => {
                write!(f, "{} of {name} never ended", counted(amount, "send"))
            }
            Harm::Unread => write!(f, "the {label} had not yet {verb} {records}"),
            Harm::BeforeStart => write!(f, "{records} preceded the start of the {label}"),
            _ => write!(f, "the {label} has {amount} {}", kind.name()),
        }
    }
}

impl Impact {
    /// Returns at most `limit` lines with aligned columns. If the clients need more lines, those
    /// with the largest harm are kept. Names are escaped.
    #[must_use]
    pub fn lines(&self, limit: usize) -> Vec<String> {
        let mut shown = Vec::from_iter(self.clients.iter().enumerate());
        let mut omitted = 0;
        if shown.len() > limit {
            shown.stable_sort_by_key(|(_, client)| {
                let largest = client.entries().map(|entry| entry.rank()).min();
                (largest.is_none(), largest)
            });
            omitted = shown.split_off(limit.saturating_sub(1)).len();
            shown.stable_sort_by_key(|(index, _)| *index);
        }
        let label = |client: &ClientImpact| escaped(client.label().as_bytes());
        let widths = shown.iter().map(|(_, client)| label(client).chars().count());
        let width = widths.max().unwrap_or(0).min(NAME_WIDTH_MAX);
        let mut lines = Vec::new();
        for (_, client) in shown {
            lines.push(format!("{:<width$}  {client}", label(client)));
        }
        if omitted > 0 {
            lines.push(format!("{} had less harm or none.", counted(omitted, "more client")));
        }
        lines
    }
}

impl fmt::Display for Impact {
    /// Writes one line for each client.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.lines(usize::MAX).join("\n"))
    }
}
