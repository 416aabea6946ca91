//! Simulator events, which cover the run itself and its processes, clocks and disks.

use std::sync::Arc;

use super::canonical::{record_fields, tagged_enum};
use super::facts::facts;
use super::text::counted;
use super::{EventText, FaultDescription, Symbol};
use crate::files::FilePath;
use crate::ids::{Incarnation, ProcessId};
use crate::time::Duration;

/// The shortest skip of idle time that is a key event.
const NOTABLE_SKIP: Duration = Duration::from_secs(600);

facts! {
    /// Processes, clocks, disks and the run itself.
    "world" WorldFact |event, ctx| {
        /// A run started. The event contains everything that is needed to reproduce the run.
        [700] RunStarted { run: Arc<RunFacts> }
            Change "the run of {scenario} begins with seed {seed:#x}" (scenario = run.scenario.as_str(), seed = run.seed)
        /// A run ended. A trace without this event is incomplete.
        [701] RunEnded { turns: u64 }
            Change "the run ends"
        /// A process started.
        [702] ProcessStarted { incarnation: Incarnation }
            = start_text(*incarnation)
            key_event(incarnation.0 > 1)
        /// A process crashed.
        [703] ProcessCrashed { incarnation: Incarnation, kind: CrashKind }
            Crash "{kind}"
        /// A process was paused. While the process is paused, its inputs are queued and its
        /// deadlines can pass.
        [704] ProcessPaused {}
            Fault "is paused"
        /// A paused process resumed.
        [705] ProcessResumed {}
            Back "resumes"
        /// A process terminated itself because of an error.
        [706] ProcessHalted { incarnation: Incarnation, why: Arc<String> }
            Crash "halts: {why}" (why = ctx.names.message(why))
        /// A process's clocks were configured with a drift rate, and its wall clock was offset from
        /// the true time.
        [707] ClockSet { offset_us: i64, drift_ppm: i32 }
            Clock "has a clock drift of {drift_ppm:+} ppm and a wall clock offset of {offset}" (offset = signed(*offset_us))
            key_event(*offset_us != 0 || *drift_ppm != 0)
        /// A process's wall clock jumped.
        [708] ClockJumped { by_us: i64 }
            Clock "sees its wall clock jump by {jump}" (jump = signed(*by_us))
        /// A disk lost unsynced bytes of a file. The whole file is lost if its directory entry was
        /// not synced.
        [709] DiskLost { file: FilePath, bytes: u64 }
            Lost "loses {bytes} of {file}" (bytes = counted(*bytes, "unsynced byte"))
        /// A server's disk was replaced with an empty disk.
        [710] DiskReplaced { bytes: u64 }
            Lost "loses {bytes} when its disk is replaced" (bytes = counted(*bytes, "byte"))
        /// An internal assertion failed, which ends the run.
        [711] AssertionFailed { message: Arc<String> }
            Crash "fails an assertion: {message}" (message = ctx.names.message(message))
        /// A byte in a file was corrupted on disk.
        [712] DiskCorrupted { file: FilePath, at: u64 }
            Lost "suffers disk corruption at byte {at} of {file}"
        /// A disk operation failed, stalled or returned an incorrect result.
        [713] DiskFaulted { file: FilePath, fault: DiskFault }
            Fault "{fault} {file}"
        /// A process completed its controlled shutdown.
        [714] ProcessStopped { incarnation: Incarnation }
            Change "shuts down cleanly"
        /// A process received a shutdown request (SIGTERM).
        [715] ShutdownRequested {}
            Change "receives SIGTERM"
        /// The certificate of a server or a user expired. Existing connections are not affected.
        [716] CertificateExpired { holder: Arc<String> } = expiry_text(event.process, holder)
        /// A server or a user received a new certificate, which is valid immediately.
        [717] CertificateRenewed { holder: Arc<String> } Back "the certificate of {holder} is renewed"
        /// A user's clients received a new OAuth bearer token.
        [718] TokenRefreshed { user: Arc<String> } Back "the token of {user} is refreshed" key_event(false)
        /// A user's clients could not get a new token because of a `token-outage` fault. The old
        /// token stays valid until it expires.
        [719] TokenRefreshFailed { user: Arc<String> } Refused "the token of {user} cannot be refreshed"
        /// A user's token expired before it was refreshed. The sessions that were authenticated
        /// with the token end.
        [720] TokenExpired { user: Arc<String> } Clock "the token of {user} expires"
        /// A server that is down received another Kafka release, which it runs from its next start.
        [721] ReleaseInstalled { release: Arc<String> } Change "gets Kafka {release} installed"
        /// The simulator skipped a period that ends at this event, because the cluster would only
        /// have repeated its heartbeats and empty fetches.
        [730] IdleTimeSkipped { length_us: u64 }
            Clock "{length} later (the cluster was idle)" (length = Duration(*length_us).approximate())
            key_event(*length_us >= NOTABLE_SKIP.0)
    }
}

impl WorldFact {
    /// Returns whether the event ends a process, for any reason.
    #[must_use]
    pub fn is_end_of_process(&self) -> bool {
        matches!(
            self,
            Self::ProcessCrashed { .. } | Self::ProcessHalted { .. } | Self::ProcessStopped { .. }
        )
    }
}

fn start_text(incarnation: Incarnation) -> EventText {
    if incarnation.0 > 1 {
        EventText::new(Symbol::Back, format!("restarts (incarnation {})", incarnation.0))
    } else {
        EventText::new(Symbol::Change, "starts")
    }
}

fn expiry_text(process: ProcessId, holder: &str) -> EventText {
    if process == ProcessId::World {
        EventText::new(Symbol::Clock, format!("the certificate of {holder} expires"))
    } else {
        EventText::new(Symbol::Clock, "now has an expired certificate")
    }
}

fn signed(us: i64) -> String {
    let sign = if us < 0 { '-' } else { '+' };
    format!("{sign}{}", Duration(us.unsigned_abs()))
}

/// The type of crash, which determines what data is lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CrashKind {
    /// Only the process's memory is lost, and all written bytes survive.
    Process,
    /// A power failure, which also loses unsynced bytes and directory entries.
    Power,
    /// The process's memory and its entire disk are lost.
    DiskReplaced,
}

tagged_enum!(CrashKind {
    0 Process "crashes; its disk is intact",
    1 Power "loses power; unsynced data may be lost",
    2 DiskReplaced "crashes and loses its disk",
});

/// The way in which a disk operation fails.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum DiskFault {
    /// A write failed, although a prefix of the data may have reached the disk.
    WriteFailed,
    ReadFailed,
    /// A sync failed and the unsynced pages were evicted from the page cache, as happens after a
    /// real fsync error.
    SyncFailed,
    /// A sync reported success without writing anything to disk.
    SyncLied,
    /// A read returned fewer bytes than were available in the file.
    ShortRead,
    /// A read returned data with flipped bits.
    BitRot,
    /// A write went to the wrong location.
    MisdirectedWrite,
    /// The disk has no space left.
    Full,
    /// The operation took much longer than usual.
    Stalled,
}

tagged_enum!(DiskFault {
    0 WriteFailed "gets a disk error while writing",
    1 ReadFailed "gets a disk error while reading",
    2 SyncFailed "gets a disk error while syncing",
    3 SyncLied "gets a false report of success while syncing",
    4 ShortRead "gets a short read from",
    5 BitRot "reads flipped bits from",
    6 MisdirectedWrite "suffers a misdirected write to",
    7 Full "runs out of disk space while writing",
    8 Stalled "waits for a stalled disk while accessing",
});

/// The information needed to reproduce a run and to read its trace.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RunFacts {
    /// The version of the trace format.
    pub format: u32,
    /// The version of the program.
    pub version: String,
    /// The scenario's name.
    pub scenario: String,
    /// The scenario's text, without its comments and without `settings`.
    pub text: String,
    pub seed: u64,
    /// The command-line settings, as key-value pairs.
    pub settings: Vec<(String, String)>,
    /// The pinned random choices, as the user wrote them.
    pub pins: Vec<String>,
    /// Every process and its name.
    pub processes: Vec<(ProcessId, String)>,
    /// The scenario's faults.
    pub faults: Vec<Arc<FaultDescription>>,
}

record_fields!(RunFacts {
    format,
    version,
    scenario,
    text,
    seed,
    settings,
    pins,
    processes,
    faults
});
