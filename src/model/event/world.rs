//! Facts of the world itself: the run, its processes, their clocks and disks.

use std::sync::Arc;

use super::canonical::{record_fields, tagged_enum};
use super::facts::facts;
use super::{EventText, Mark};
use crate::files::FilePath;
use crate::ids::{Incarnation, ProcessId};
use crate::time::Duration;

facts! {
    /// Processes, clocks, disks and the run itself.
    "world" WorldFact |event, ctx| {
        /// A run begins, with what is needed to repeat it.
        [700] RunStarted { run: Arc<RunFacts> }
            Change "run of {scenario} begins, seed 0x{seed:X}" (scenario = run.scenario.as_str(), seed = run.seed)
        /// The run is over. A trace without this event is truncated.
        [701] RunEnded { turns: u64 }
            Change "the run ends after {turns} turns"
        /// A process started.
        [702] ProcessStarted { incarnation: Incarnation }
            = start_text(*incarnation)
            beat(incarnation.0 > 1)
        /// A process crashed.
        [703] ProcessCrashed { incarnation: Incarnation, kind: CrashKind }
            Crash "{kind}"
        /// A process was paused: its inputs wait and its deadlines pass.
        [704] ProcessPaused {}
            Fault "is paused"
        /// A paused process runs again.
        [705] ProcessResumed {}
            Back "resumes"
        /// A process ended itself because of an error.
        [706] ProcessHalted { incarnation: Incarnation, why: Arc<String> }
            Crash "halts: {why}" (why = ctx.names.message(why))
        /// A process's clocks have this drift from here on, and its wall clock this offset from true time.
        [707] ClockSet { offset_us: i64, drift_ppm: i32 }
            Clock "clock drift {drift_ppm:+} ppm, wall clock off by {offset}" (offset = signed(*offset_us))
            beat(*offset_us != 0 || *drift_ppm != 0)
        /// A process's wall clock jumped.
        [708] ClockJumped { by_us: i64 }
            Clock "wall clock jumps by {jump}" (jump = signed(*by_us))
        /// A disk lost unsynced bytes of a file: all of them if its directory entry was not synced.
        [709] DiskLost { file: FilePath, bytes: u64 }
            Lost "its disk lost {bytes} unsynced bytes of {file}"
        /// A server's disk was replaced by an empty one.
        [710] DiskReplaced { bytes: u64 }
            Lost "its disk was replaced: {bytes} bytes are gone"
        /// An assertion of the program failed: the run ends here.
        [711] AssertionFailed { message: Arc<String> }
            Crash "assertion failed: {message}" (message = ctx.names.message(message))
        /// A byte of a file changed on the disk.
        [712] DiskCorrupted { file: FilePath, at: u64 }
            Lost "its disk corrupts {file} at byte {at}"
        /// A disk call failed, stalled, or did something else than it reported.
        [713] DiskFaulted { file: FilePath, fault: DiskFault }
            Fault "its disk {fault} {file}"
        /// A process completed its controlled shutdown.
        [714] ProcessStopped { incarnation: Incarnation }
            Change "has shut down cleanly"
        /// A process got a request to shut down (SIGTERM).
        [715] ShutdownRequested {}
            Change "receives SIGTERM"
        /// The certificate of a server or a user has reached its end. Connections that exist are not concerned.
        [716] CertificateExpired { holder: Arc<String> } Clock "the certificate of {holder} expires"
        /// A server or a user has a new certificate, which is valid from now on.
        [717] CertificateRenewed { holder: Arc<String> } Back "{holder} has a new certificate"
    }
}

impl WorldFact {
    /// Whether the process has ended, whatever ended it.
    #[must_use]
    pub fn is_end_of_process(&self) -> bool {
        matches!(self, Self::ProcessCrashed { .. } | Self::ProcessHalted { .. } | Self::ProcessStopped { .. })
    }
}

fn start_text(incarnation: Incarnation) -> EventText {
    if incarnation.0 > 1 {
        EventText::new(Mark::Back, format!("restarts, incarnation {incarnation}"))
    } else {
        EventText::new(Mark::Change, "starts")
    }
}

fn signed(us: i64) -> String {
    let sign = if us < 0 { '-' } else { '+' };
    format!("{sign}{}", Duration(us.unsigned_abs()))
}

/// What is lost with a process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CrashKind {
    /// Memory only: all written bytes survive.
    Process,
    /// Also unsynced bytes and directory entries.
    Power,
    /// Also the disk.
    DiskReplaced,
}

tagged_enum!(CrashKind {
    0 Process "crashes; its disk is intact",
    1 Power "loses power; unsynced data may be lost",
    2 DiskReplaced "crashes and loses its disk",
});

/// How a disk fails a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum DiskFault {
    /// A write failed; a first part of it may be on the disk.
    WriteFailed,
    ReadFailed,
    /// A sync failed, and the unsynced pages are gone from the cache, as after a real fsync error.
    SyncFailed,
    /// A sync reported success and did nothing.
    SyncLied,
    /// A read returned fewer bytes than the file has.
    ShortRead,
    /// A read returned flipped bits.
    BitRot,
    /// A write went to another place.
    MisdirectedWrite,
    /// No space left.
    Full,
    /// The call took much longer than usual.
    Stalled,
}

tagged_enum!(DiskFault {
    0 WriteFailed "fails to write",
    1 ReadFailed "fails to read",
    2 SyncFailed "fails to sync",
    3 SyncLied "falsely reports a sync of",
    4 ShortRead "returns too few bytes of",
    5 BitRot "flips bits in",
    6 MisdirectedWrite "misplaces a write to",
    7 Full "is full for",
    8 Stalled "stalls on",
});

/// What is needed to repeat a run and to read its trace.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RunFacts {
    /// The version of the trace format.
    pub format: u32,
    /// The version of the program.
    pub version: String,
    /// The scenario's name.
    pub scenario: String,
    /// The scenario's text, with the settings of the command line in it.
    pub text: String,
    pub seed: u64,
    /// The settings of the command line, as `key=value`.
    pub settings: Vec<(String, String)>,
    /// The pinned choices, as written.
    pub pins: Vec<String>,
    /// Every process and its name.
    pub processes: Vec<(ProcessId, String)>,
    /// The scenario's faults, one line each.
    pub faults: Vec<String>,
}

record_fields!(RunFacts { format, version, scenario, text, seed, settings, pins, processes, faults });
