//! Resolves `[chaos]`, which configures random faults.

use crate::FaultModel;
use crate::file::{ChaosTable, Time};
use crate::model::faults::{Chaos, ChaosKind};
use crate::model::strategy::{CriticalEvent, SearchStrategy, Tail};
use crate::model::types::Scenario;
use crate::problem::{At, Checked, given, key};
use crate::resolve::scope::NamesInScope;
use crate::resolve::timing::time_range;

macro_rules! chaos_kinds {
    ($($kind:ident $word:literal)*) => {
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
    BrokerCut "cut-brokers"
    ConnectionReset "reset-connections"
    MessageDelay "delay-message"
    ProducerCrash "producer-crash"
}

/// Resolves `[chaos]`. [`complete_chaos`] sets the defaults that depend on the rest of the scenario.
pub(crate) fn chaos(
    table: At<'_, ChaosTable>,
    scope: &NamesInScope,
) -> Checked<(Chaos, SearchStrategy)> {
    let from = scope.start_or_zero(key!(table.from?))?;
    let until = key!(table.until?).map_or(Ok(scope.end), |until| scope.end_time(until))?;
    if from >= until {
        return Err(key!(table.until).error("`until` must be later than `from`"));
    }
    // A table that does not say how its faults are timed or limited injects one fault at a time.
    let is_limited = given!(table: every, lasts, protect).next().is_some();
    let overlap = table.overlap.or((!is_limited).then_some(1));
    if overlap.is_none() && (table.every.is_none() || table.lasts.is_none()) {
        let key = if table.every.is_none() { "every" } else { "lasts" };
        let error = table.error(format!("[chaos] requires `{key}`"));
        return Err(error.help("set `overlap` to derive it from the timeouts in force"));
    }
    if let Some(protect) = key!(table.protect?).filter(|_| overlap.is_some()) {
        return Err(protect.error("`protect` and `overlap` are mutually exclusive"));
    }
    if table.every == Some(Time::default()) {
        return Err(key!(table.every).error("`every` must be greater than zero"));
    }
    let (lasts_min, lasts_max) =
        key!(table.lasts?).map(time_range).transpose()?.unwrap_or_default();
    let kinds: Vec<_> = match key!(table.kinds?) {
        Some(kinds) if kinds.is_empty() => return Err(kinds.error("`kinds` must not be empty")),
        Some(kinds) => kinds.iter().map(|kind| kind.0).collect(),
        None => FaultModel::default_kinds().collect(),
    };
    let strategy = strategy(table, &kinds, overlap)?;
    let every = table.every.unwrap_or_default().0;
    Ok((Chaos { from, until, every, lasts_min, lasts_max, kinds }, strategy))
}

fn strategy(
    table: At<'_, ChaosTable>,
    kinds: &[ChaosKind],
    overlap: Option<u32>,
) -> Checked<SearchStrategy> {
    let speedup = table.speedup.unwrap_or(1);
    if !speedup.is_power_of_two() {
        let error = key!(table.speedup).error("`speedup` must be a power of two");
        return Err(error.help("the valid values are 1, 2, 4, 8, 16, 32 and 64"));
    }
    let can_aim = !kinds.iter().all(|kind| kind.is_operator_action());
    let mut aim = CriticalEvent::ALL.to_vec();
    match key!(table.aim?) {
        Some(words) if !words.is_empty() && !can_aim => {
            let valid = words_of(|kind| !kind.is_operator_action());
            let error = words.error(
                "`aim` requires a kind of fault that hits a process, but `kinds` has only operator actions",
            );
            return Err(error.help(format!("add one of these kinds: {valid}")));
        }
        Some(words) => {
            aim.retain(|event| words.iter().any(|word| word == "all" || word == event.word()));
        }
        None if overlap.is_some() && can_aim => {}
        None => aim.clear(),
    }
    Ok(SearchStrategy {
        slows_messages: table.slow_messages.unwrap_or(false),
        has_late_requests: table.late_requests.unwrap_or(false),
        has_stale_members: table.stale_members.unwrap_or(false),
        aim,
        tail: table.tail.map_or(Tail::Full, |tail| tail.0),
        halvings: speedup.ilog2(),
        overlap,
        ..SearchStrategy::default()
    })
}

fn words_of(is_listed: impl Fn(ChaosKind) -> bool) -> String {
    let listed = KINDS.iter().filter(|kind| is_listed(**kind));
    Vec::from_iter(listed.map(|kind| kind.word())).join(", ")
}

/// Derives the missing keys of `[chaos]` from the scenario's timeouts, and verifies that each kind
/// of fault can be generated.
pub(crate) fn complete_chaos(table: At<'_, ChaosTable>, scenario: &mut Scenario) -> Checked<()> {
    let timeouts = scenario.failure_timeouts();
    let mut possible = Vec::from_iter(FaultModel::default_kinds());
    possible.retain(|kind| kind.missing_target(scenario).is_none());
    let Some(chaos) = &mut scenario.chaos else { return Ok(()) };
    if table.kinds.is_none() {
        chaos.kinds = possible;
    }
    if table.every.is_none() {
        // Without a stated overlap, the next fault follows soon after the cluster has recovered.
        chaos.every =
            if table.overlap.is_some() { timeouts.broker_session } else { timeouts.brief() };
    }
    if table.lasts.is_none() {
        (chaos.lasts_min, chaos.lasts_max) = (timeouts.brief(), timeouts.longest());
    }
    check_targets(table, scenario)
}

/// Returns an error if `[chaos]` enables a fault for which the scenario lacks a topic, group,
/// permission or broker.
fn check_targets(table: At<'_, ChaosTable>, scenario: &Scenario) -> Checked<()> {
    let has_group = ChaosKind::ResetOffsets.missing_subject(scenario).is_none();
    if scenario.strategy.has_stale_members && !has_group {
        let message = "`stale-members` requires a consumer that subscribes as a group member";
        return Err(key!(table.stale_members).error(message));
    }
    if scenario.strategy.has_late_requests && scenario.cluster.brokers < 2 {
        return Err(
            key!(table.late_requests).error("`late-requests` requires at least two brokers")
        );
    }
    let missing = |kind: ChaosKind| match kind {
        ChaosKind::Reassign | ChaosKind::Elect | ChaosKind::Voter => None,
        ChaosKind::BrokerCut | ChaosKind::ProducerCrash => kind.missing_target(scenario),
        _ if kind.is_operator_action() => kind.missing_subject(scenario),
        _ => scenario.strategy.overlap.and(kind.missing_target(scenario)),
    };
    for kind in key!(table.kinds?).iter().flat_map(At::items) {
        if let Some(needed) = missing(kind.0) {
            let valid = words_of(|kind| missing(kind).is_none());
            let error = kind.error(format!("`{}` requires {needed}", kind.0.word()));
            return Err(error.help(format!("the valid kinds for this scenario are {valid}")));
        }
    }
    Ok(())
}

impl ChaosKind {
    /// Every kind of fault.
    pub const ALL: &[Self] = KINDS;

    /// Returns the kind that has this name in the `kinds` list of `[chaos]`.
    #[must_use]
    pub fn from_word(word: &str) -> Option<Self> {
        KINDS.iter().copied().find(|kind| kind.word() == word)
    }

    /// Returns whether this kind is an action of an operator, which has no single process as its
    /// target.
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
