//! Parses `[chaos]`, which configures random faults.

use crate::config::nearest;
use crate::scenario::error::Read;
use crate::scenario::format::document::{KeyItem, ReadTable};
use crate::scenario::format::fault_tables::CHAOS;
use crate::scenario::parts::fault_model::{Chaos, ChaosKind};
use crate::scenario::reader::scope::NamesInScope;
use crate::scenario::reader::timing::pair;
use crate::time::{Duration, Instant};

macro_rules! chaos_kinds {
    ($($kind:ident $word:literal)*) => {
        /// The name of each kind of random fault.
        pub(in crate::scenario) const CHAOS_KINDS: &[&str] = &[$($word),*];

        /// The kinds of random faults, in the same order as their names.
        const KINDS: &[ChaosKind] = &[$(ChaosKind::$kind),*];

        impl ChaosKind {
            /// Returns the name of this kind in the `kinds` list of `[chaos]`.
            #[must_use]
            pub fn word(self) -> &'static str {
                match self { $(Self::$kind => $word),* }
            }
        }
    };
}

chaos_kinds! {
    Crash "crash"
    Power "power-off"
    DiskReplaced "replace-disk"
    Pause "pause"
    Cut "cut"
    CutOneWay "cut-one-way"
    Loss "loss"
    Delay "delay"
    Duplicate "duplicate"
    ClockJump "clock-jump"
    ClockDrift "clock-drift"
    ShutDown "shutdown"
    WriteFails "write-fails"
    ReadFails "read-fails"
    SyncFails "sync-fails"
    SyncLies "sync-lies"
    ShortRead "short-read"
    BitRot "bit-rot"
    MisdirectedWrite "misdirected-write"
    Full "full"
    Stalls "stalls"
    Reassign "reassign"
    Elect "elect"
    Voter "voter"
    ClientCrash "client-crash"
    ClientPause "client-pause"
    ClientClose "client-close"
    Glitch "glitch"
    Flap "flap"
    Jitter "jitter"
}

/// The parsed contents of `[chaos]`.
pub(in crate::scenario) struct ReadChaos {
    pub(in crate::scenario) chaos: Option<Chaos>,
    /// Whether random faults protect a disk that holds the only replica of a topic.
    pub(in crate::scenario) spares_single_copies: bool,
    pub(in crate::scenario) is_swarm: bool,
}

pub(in crate::scenario) fn chaos(root: &ReadTable<'_>, scope: &NamesInScope) -> Read<ReadChaos> {
    let Some(item) = root.get("chaos") else {
        return Ok(ReadChaos { chaos: None, spares_single_copies: true, is_swarm: false });
    };
    let table = item.table(&CHAOS)?;
    let from = table.or("from", Instant::ZERO, |item| scope.moment(item))?;
    let until = scope.until(&table.need("until"))?;
    if from >= until {
        return Err(table.need("until").bad("`until` must be later than `from`"));
    }
    let item = table.need("every");
    let every = item.time()?;
    if every == Duration::ZERO {
        return Err(item.bad("`every` must be greater than zero"));
    }
    let (lasts_min, lasts_max) = pair(&table.need("lasts"))?;
    let item = table.need("kinds");
    let mut kinds = Vec::new();
    for word in item.items()? {
        let index = CHAOS_KINDS.iter().position(|kind| *kind == word.written());
        let kind = index.and_then(|index| KINDS.get(index).copied());
        let near = nearest(word.written(), CHAOS_KINDS.iter().copied()).unwrap_or_default();
        kinds.push(kind.ok_or_else(|| word.bad(format!("unknown fault kind `{}` (did you mean `{near}`?)", word.written())))?);
    }
    if kinds.is_empty() {
        return Err(item.bad("`kinds` must not be empty"));
    }
    let spares_single_copies = table.or("protect", true, |item| match item.text()? {
        "last-copy" => Ok(true),
        "none" => Ok(false),
        _ => Err(item.bad("`protect` must be \"last-copy\" or \"none\"")),
    })?;
    let is_swarm = table.or("swarm", false, KeyItem::truth)?;
    table.close();
    Ok(ReadChaos { chaos: Some(Chaos { from, until, every, lasts_min, lasts_max, kinds }), spares_single_copies, is_swarm })
}
