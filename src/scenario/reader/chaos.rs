//! Parses `[chaos]`, which configures random faults.

use crate::error::Read;
use crate::format::document::{KeyItem, ReadTable};
use crate::format::fault_tables::{CHAOS, SPEEDUP_MAX};
use crate::parts::fault_model::{Chaos, ChaosKind};
use crate::parts::model::Scenario;
use crate::parts::strategy::{CriticalEvent, SearchStrategy, Tail};
use crate::reader::scope::NamesInScope;
use crate::reader::timing::pair;
use tribunal_model::config::nearest;
use tribunal_model::time::{Duration, Instant};

macro_rules! chaos_kinds {
    ($($kind:ident $word:literal)*) => {
        /// The name of each kind of random fault.
        pub(crate) const CHAOS_KINDS: &[&str] = &[$($word),*];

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
    RecreateTopic "recreate-topic"
    AddPartitions "add-partitions"
    ChangeSetting "change-setting"
    ChangeAcl "change-acl"
    DeleteRecords "delete-records"
    ResetOffsets "reset-offsets"
    ChangeProtocol "change-protocol"
}

/// The parsed contents of `[chaos]`.
pub(crate) struct ReadChaos {
    pub(crate) chaos: Option<Chaos>,
    /// Whether random faults protect a disk that holds the only replica of a topic.
    pub(crate) spares_single_copies: bool,
    pub(crate) is_swarm: bool,
    pub(crate) strategy: SearchStrategy,
}

pub(crate) fn chaos(root: &ReadTable<'_>, scope: &NamesInScope) -> Read<ReadChaos> {
    let Some(item) = root.get("chaos") else {
        return Ok(ReadChaos { chaos: None, spares_single_copies: true, is_swarm: false, strategy: SearchStrategy::default() });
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
    let strategy = strategy(&table, &kinds)?;
    table.close();
    Ok(ReadChaos {
        chaos: Some(Chaos { from, until, every, lasts_min, lasts_max, kinds }),
        spares_single_copies,
        is_swarm,
        strategy,
    })
}

fn strategy(table: &ReadTable<'_>, kinds: &[ChaosKind]) -> Read<SearchStrategy> {
    let slows_messages = table.or("slow-messages", false, KeyItem::truth)?;
    let tail = table.or("tail", Tail::Full, |item| Ok(if item.text()? == "short" { Tail::Short } else { Tail::Full }))?;
    let halvings = table.or("speedup", 0, |item| match item.number::<u32>(1, SPEEDUP_MAX)? {
        factor if factor.is_power_of_two() => Ok(factor.ilog2()),
        _ => Err(item.bad("`speedup` must be a power of two").help("the valid values are 1, 2, 4, 8, 16, 32 and 64")),
    })?;
    let aim = table.or("aim", Vec::new(), |item| {
        let words = item.items()?;
        if !words.is_empty() && kinds.iter().all(|kind| kind.is_operator_action()) {
            let valid: Vec<_> = KINDS.iter().filter(|kind| !kind.is_operator_action()).map(|kind| kind.word()).collect();
            let wrong = item.bad("`aim` requires a kind of fault that hits a process, but `kinds` has only operator actions");
            return Err(wrong.help(format!("add one of these kinds: {}", valid.join(", "))));
        }
        let is_listed = |event: &&CriticalEvent| words.iter().any(|word| ["all", event.word()].contains(&word.written()));
        Ok(CriticalEvent::ALL.iter().filter(is_listed).copied().collect())
    })?;
    Ok(SearchStrategy { slows_messages, aim, tail, halvings, ..SearchStrategy::default() })
}

/// Returns an error if `[chaos]` lists an operator action for which the scenario has no topic, group or permission.
pub(crate) fn check_operator_actions(root: &ReadTable<'_>, scenario: &Scenario) -> Read<()> {
    let Some((item, chaos)) = root.get("chaos").zip(scenario.chaos.as_ref()) else { return Ok(()) };
    let has_group =
        scenario.consumers.iter().any(|consumer| !consumer.setup.subscribe.is_empty() || consumer.setup.pattern.is_some());
    let has_acl = scenario.security.users.iter().flat_map(|user| &user.acls).any(|acl| acl.allows);
    let missing = |kind: ChaosKind| match kind {
        ChaosKind::RecreateTopic | ChaosKind::AddPartitions | ChaosKind::ChangeSetting | ChaosKind::DeleteRecords => {
            scenario.topics.is_empty().then_some("a topic in [[topics]]")
        }
        ChaosKind::ResetOffsets | ChaosKind::ChangeProtocol if !has_group => Some("a consumer that subscribes as a group member"),
        ChaosKind::ChangeProtocol => (!scenario.cluster.has_consumer_protocol()).then_some("a Kafka release that supports KIP-848"),
        ChaosKind::ChangeAcl => (!has_acl).then_some("a user with `acls` in [[users]]"),
        _ => None,
    };
    for (word, kind) in item.table(&CHAOS)?.need("kinds").items()?.iter().zip(&chaos.kinds) {
        if let Some(needed) = missing(*kind) {
            let valid: Vec<_> = KINDS.iter().filter(|kind| missing(**kind).is_none()).map(|kind| kind.word()).collect();
            let wrong = word.bad(format!("`{}` requires {needed}", kind.word()));
            return Err(wrong.help(format!("the valid kinds for this scenario are {}", valid.join(", "))));
        }
    }
    Ok(())
}

impl ChaosKind {
    /// Returns whether this kind is an action of an operator, which has no single process as its target.
    #[doc(hidden)]
    pub fn is_operator_action(self) -> bool {
        matches!(
            self,
            Self::Reassign
                | Self::Elect
                | Self::Voter
                | Self::RecreateTopic
                | Self::AddPartitions
                | Self::ChangeSetting
                | Self::ChangeAcl
                | Self::DeleteRecords
                | Self::ResetOffsets
                | Self::ChangeProtocol
        )
    }
}
