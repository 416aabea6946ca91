//! Measures the impact of each fault on a run.
//!
//! The report flags any fault that had no effect, because the run then says nothing about how the
//! cluster handles that fault.

use std::fmt;

use tribunal_model::time::Duration;

/// The measured impact of one fault.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Impact {
    /// The number of messages that never arrived.
    pub dropped: u64,
    /// The number of messages that waited for a TCP retransmission, including the messages queued
    /// behind a lost message.
    pub held: u64,
    pub delayed: u64,
    /// The number of requests that arrived twice.
    pub duplicated: u64,
    pub killed: u64,
    pub started: u64,
    /// The number of processes that were asked to shut down.
    pub asked: u64,
    /// The number of bytes lost from disks.
    pub bytes_lost: u64,
    pub files_lost: u64,
    /// The number of disk calls that failed, stalled or returned wrong data.
    pub disk_calls: u64,
    /// The number of requests that were rejected without being processed.
    pub refused: u64,
    /// The number of commands sent to the admin client.
    pub orders: u64,
    /// The number of inputs that were handled while this fault was skewing a process's clocks.
    pub readings_skewed: u64,
    /// The total time that the affected processes were down or paused.
    pub stopped: Duration,
    /// Whether a disk was protected from data loss because it held the last in-sync replica of a
    /// partition.
    pub was_spared: bool,
    /// Whether the fault's target matched no process.
    pub was_missed: bool,
}

impl Impact {
    /// Returns the number of responses that a response fault dropped, delayed or replaced with an
    /// error.
    #[must_use]
    pub fn responses(&self) -> u64 {
        self.dropped + self.delayed + self.refused
    }

    /// Returns whether the fault had no effect on the run.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        *self
            == Self { was_spared: self.was_spared, was_missed: self.was_missed, ..Self::default() }
    }
}

impl fmt::Display for Impact {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let counts = [
            (self.killed, "killed 1 process", "killed", "processes"),
            (self.asked, "shut down 1 server", "shut down", "servers"),
            (self.started, "started 1 process", "started", "processes"),
            (self.held, "blocked 1 message", "blocked", "messages"),
            (self.dropped, "dropped 1 message", "dropped", "messages"),
            (self.delayed, "delayed 1 message", "delayed", "messages"),
            (self.duplicated, "duplicated 1 request", "duplicated", "requests"),
            (self.refused, "rejected 1 request", "rejected", "requests"),
            (self.disk_calls, "affected 1 disk call", "affected", "disk calls"),
            (self.orders, "sent 1 admin command", "sent", "admin commands"),
            (self.files_lost, "lost 1 file", "lost", "files"),
            (self.bytes_lost, "lost 1 byte", "lost", "bytes"),
            (self.readings_skewed, "skewed 1 clock reading", "skewed", "clock readings"),
        ];
        let mut parts = counts
            .into_iter()
            .filter_map(|(count, singular, verb, plural)| match count {
                0 => None,
                1 => Some(singular.to_owned()),
                _ => Some(format!("{verb} {count} {plural}")),
            })
            .collect::<Vec<_>>();
        if self.stopped > Duration::ZERO {
            parts.push(format!("stopped for {}", self.stopped));
        }
        if self.was_spared {
            parts.push("disk protected: last in-sync replica".to_owned());
        }
        if self.was_missed {
            parts.push("missed: the target matched no process".to_owned());
        }
        f.write_str(if parts.is_empty() { "no effect" } else { "" })?;
        f.write_str(&parts.join(", "))
    }
}
