//! Describes the faults in which a cause ends: a stopped process, a failed disk, a rejected request
//! and a wrong clock.

use super::Mechanism;
use super::period::{MIN_WAIT, Period};
use super::repairs::Need;
use super::rules::CauseRule;
use super::run::{Run, after, before, fraction, within};
use super::statement::{Name, Statement, count_among, distance, gap_length, setting, time};
use crate::event::{
    ApiKey, ControllerFact, DiskFault, Event, Fact, FaultIndex, NetworkFact, WorldFact, event_at,
};
use crate::ids::ProcessId;
use crate::scenario::internal::Effect;
use crate::time::Duration;
use crate::trial::claims::{Counted, Occurrence, Quantity, SettingOwner};
use crate::trial::remedies::catalog;

/// Describes the event at which a process stopped running.
pub(super) fn stop(run: &Run<'_>, event: &Event) -> Mechanism {
    let name = run.name(event.process);
    let at = time(event);
    let events = run.index.processes.get(event.process);
    let (rule, text) = match &event.fact {
        Fact::World(WorldFact::ProcessPaused { .. }) => {
            let resumption = after(events, event.step)
                .find(|it| matches!(it.fact, Fact::World(WorldFact::ProcessResumed { .. })));
            let resumptions = Counted::events(&["ProcessResumed"]).by([event.process]);
            let length = gap_length(resumptions, run.period(event, resumption));
            (
                CauseRule::Pause,
                statement!("{name} was paused for {length} at {at}.", name, length, at),
            )
        }
        Fact::World(WorldFact::ProcessHalted { why, .. }) => {
            let halt = Mechanism::new(
                CauseRule::Halt,
                statement!(
                    "{name} halted at {at}: {why}.",
                    name,
                    at,
                    why = Statement::quote(run.verdict.names.message(why))
                ),
                [event.step],
            );
            return halt.and(disk_error(run, event));
        }
        Fact::World(WorldFact::ProcessStopped { .. }) => {
            let request = before(events, event.step).find(|event| {
                matches!(
                    event.fact,
                    Fact::World(
                        WorldFact::ShutdownRequested { .. } | WorldFact::ProcessStarted { .. }
                    )
                )
            });
            match request.filter(|it| {
                it.at < event.at
                    && matches!(it.fact, Fact::World(WorldFact::ShutdownRequested { .. }))
            }) {
                Some(request) => (
                    CauseRule::Shutdown,
                    statement!(
                        "{name} began to shut down at {start}.",
                        name,
                        start = time(request)
                    ),
                ),
                None => (CauseRule::Shutdown, statement!("{name} shut down at {at}.", name, at)),
            }
        }
        Fact::World(WorldFact::ProcessCrashed { kind: crate::event::CrashKind::Power, .. }) => {
            (CauseRule::Crash, statement!("{name} lost power at {at}.", name, at))
        }
        Fact::World(WorldFact::ProcessCrashed {
            kind: crate::event::CrashKind::DiskReplaced,
            ..
        }) => (CauseRule::Crash, statement!("{name} crashed and lost its disk at {at}.", name, at)),
        _ => (CauseRule::Crash, statement!("{name} crashed at {at}.", name, at)),
    };
    Mechanism::new(rule, text, [event.step])
}

/// Describes the disk error that immediately preceded a failure.
pub(super) fn disk_error(run: &Run<'_>, failure: &Event) -> Option<Mechanism> {
    let mut recent =
        within(run.index.processes.get(failure.process), Period::ending(failure.at, MIN_WAIT));
    let (error, name) = (
        recent.rfind(|event| {
            matches!(
                &event.fact,
                Fact::World(WorldFact::DiskFaulted { fault, .. }) if *fault != DiskFault::Stalled
            )
        })?,
        run.name(failure.process),
    );
    Some(
        if matches!(error.fact, Fact::World(WorldFact::DiskFaulted { fault: DiskFault::Full, .. }))
        {
            let largest = run.largest_log(error.process, error.at).and_then(|(_, partition)| {
                let limit = run.topic_config(partition, error.at).get("retention.bytes")?;
                Some(statement!(
                    ", and its largest log, {log}, had retention.bytes={limit}",
                    log = run.partition_name(partition),
                    limit = setting(
                        SettingOwner::Topic(partition.topic, error.at),
                        "retention.bytes",
                        limit
                    )
                ))
            });
            let text = statement!(
                "The disk of {name} was full{largest}.",
                name,
                largest = largest.unwrap_or_default()
            );
            let pinned = run
                .largest_log(error.process, error.at)
                .and_then(|(_, partition)| super::retention::pinned_log(run, partition, error));

            Mechanism::new(CauseRule::DiskFull, text, [error.step])
                .with_repair(Need::DiskSpace(failure.process))
                .with_advice(
                    "Add disk space, or lower retention.bytes and segment.bytes until their sum for \
                     all partitions fits on the disk.",
                )
                .and(disabled_cleaner(run, error).or(pinned).or_else(|| obsolete_values(run, error)))
        } else {
            Mechanism::new(
                CauseRule::DiskError,
                statement!("The disk of {name} had failed.", name),
                [error.step],
            )
        },
    )
}

/// Matches a full disk whose largest log is compacted, but has no cleaner.
fn disabled_cleaner(run: &Run<'_>, error: &Event) -> Option<Mechanism> {
    if run.scenario.cluster.config.cleaner_enable {
        return None;
    }
    let (_, partition) = run.largest_log(error.process, error.at)?;
    let text = statement!(
        "With log.cleaner.enable=false, {log} was never compacted.",
        log = run.partition_name(partition)
    )
    .given_setting(SettingOwner::Cluster, "log.cleaner.enable", "false");
    let rule =
        Mechanism::new(CauseRule::CleanerDisabled, text, []).with_fix([catalog::CLEANER.into()]);
    run.topic_config(partition, error.at).cleanup_policy.compact.then_some(rule)
}

/// Matches a full disk whose largest log keeps every update of a few keys forever.
fn obsolete_values(run: &Run<'_>, error: &Event) -> Option<Mechanism> {
    let (_, partition) = run.largest_log(error.process, error.at)?;
    let config = run.topic_config(partition, error.at);
    let batches =
        before(run.index.logs.get(partition), error.step).filter_map(|it| match &it.fact {
            Fact::Log(crate::event::LogFact::RecordsAppended { batch, .. }) => Some(batch),
            _ => None,
        });
    let records = batches.flat_map(|batch| &batch.records);
    let keys = records.map(|record| record.key.as_ref()).collect::<Option<Vec<_>>>()?;
    let distinct = crate::sorted::SortedSet::from_iter(&keys).len();
    let is_unbounded = !config.cleanup_policy.compact && config.retention_ms == Duration::MAX;
    let text = statement!(
        "The log had {values}, most of them for repeated keys, and it is not compacted.",
        values = count_among(
            Counted::from(Occurrence::Appends).in_partition(partition),
            keys.len() as u64
        )
        .of("value")
    );
    let rule = Mechanism::new(CauseRule::ObsoleteValues, text, [])
        .with_fix(run.for_topic(partition, catalog::START_COMPACTING));
    (is_unbounded && distinct * 4 < keys.len()).then_some(rule)
}

/// Returns the kind of request that a network event concerns.
pub(super) fn api(run: &Run<'_>, event: &Event) -> Option<ApiKey> {
    match &event.fact {
        Fact::Network(NetworkFact::MessageSent { message, .. }) => Some(message.api),
        Fact::Network(NetworkFact::ClientThrottled { api, .. }) => Some(*api),
        Fact::Network(NetworkFact::AccessDenied { denial, .. }) => Some(denial.api),
        Fact::Network(NetworkFact::MessageHeld { sent, .. })
        | Fact::Network(NetworkFact::MessageDelayed { sent, .. })
        | Fact::Network(NetworkFact::MessageDropped { sent, .. })
        | Fact::Network(NetworkFact::MessageDuplicated { sent, .. })
        | Fact::Network(NetworkFact::RequestRefused { sent, .. }) => {
            api(run, event_at(run.events, *sent)?)
        }
        _ => None,
    }
}

/// Describes an event of [`Index::links`](super::index::Index::links).
pub(super) fn link_failure(
    run: &Run<'_>,
    event: &Event,
    ends: (ProcessId, ProcessId),
) -> Mechanism {
    let (client, server) = (run.name(ends.0), run.name(ends.1));
    let api = Name::from(api(run, event).map(|api| format!("{api:?} ")).unwrap_or_default());
    let injected = |rule, text: Statement, fault| {
        Mechanism::new(rule, text, run.fault_start(fault, event).or(Some(event.step)))
    };
    match event.fact {
        Fact::Network(NetworkFact::MessageDropped { fault, .. }) => injected(
            CauseRule::ConnectionClosed,
            statement!(
                "The connection between {client} and {server} was closed before the {api}response \
                 arrived.",
                client,
                server,
                api
            ),
            fault,
        ),
        Fact::Network(NetworkFact::MessageDuplicated { .. }) => injected(
            CauseRule::DuplicatedRequest,
            statement!(
                "The network delivered a request of {client} to {server} twice.",
                client,
                server
            ),
            None,
        ),
        Fact::Network(NetworkFact::RequestRefused { code, fault, .. }) => injected(
            CauseRule::InjectedError,
            statement!(
                "A fault made {server} reject {api}requests of {client} with {code}.",
                server,
                api,
                client,
                code
            ),
            Some(fault),
        ),
        Fact::Network(NetworkFact::ClientThrottled { api, .. }) => {
            let quota =
                if api == ApiKey::Produce { "producer_byte_rate" } else { "consumer_byte_rate" };
            injected(
                CauseRule::Quota,
                statement!(
                    "{client} exceeded its quota {quota}, so {server} throttled it without \
                     returning an error.",
                    client,
                    quota,
                    server
                ),
                None,
            )
            .with_advice(format!(
                "Raise {quota} above the client's throughput. The client then takes more of each \
                 broker's capacity."
            ))
        }
        _ => rejection(run, event, &client, &server),
    }
}

pub(super) fn forgotten_connection(
    run: &Run<'_>,
    client: ProcessId,
    fault: FaultIndex,
) -> Mechanism {
    let text = "A network device drops the packets of a connection that it has forgotten. A client notices that only when its request times out.";
    let rule = Mechanism::general(CauseRule::ForgottenConnection, text);
    match run.scenario.faults.get(usize::from(fault.0)).map(|fault| &fault.action.effect) {
        Some(Effect::ForgetConnections { idle: Some(idle) }) => {
            rule.with_fix(run.for_client(client, catalog::IDLE_CONNECTIONS.to(fraction(*idle, 2))))
        }
        _ => rule,
    }
}

/// Describes a failure of authentication or authorization, together with the change that preceded
/// it.
fn rejection(run: &Run<'_>, event: &Event, client: &Name<'_>, server: &Name<'_>) -> Mechanism {
    let changes = || before(&run.index.control, event.step);
    let expiries = || run.index.processes.iter().flat_map(|(_, events)| before(events, event.step));
    let (rule, text, change, advice) = match &event.fact {
        Fact::Network(NetworkFact::CertificateRefused { holder, off_ms, .. }) => {
            let expiry = expiries().find(|event| {
                matches!(
                    &event.fact,
                    Fact::World(WorldFact::CertificateExpired { holder: other, .. })
                        if other == holder
                )
            });
            let state = if *off_ms < 0 { "was not yet valid" } else { "had expired" };
            let text = statement!(
                "{client} could not connect to {server}, because the certificate of {holder} {state} by the clock of \
             {judge}. Certificates are checked only when a connection is opened.",
                client,
                server,
                holder = Name::from(holder.as_str()),
                state,
                judge = run.name(event.process)
            );
            (
                CauseRule::Certificate,
                text,
                expiry.or(run.clock_change(event.process, event.step)),
                "Renew certificates before they expire, and keep the clocks synchronized.",
            )
        }
        Fact::Network(NetworkFact::LoginRefused { identity, .. }) => (
            CauseRule::Password,
            statement!(
                "{server} rejected the password of {client}. Passwords are checked only when a connection is opened, \
             so a changed password fails at the next reconnection.",
                server,
                client
            ),
            changes().find(|event| {
                matches!(
                    &event.fact,
                    Fact::Controller(ControllerFact::PasswordChanged { user, .. })
                        if **user == identity.user()
                )
            }),
            "Move the clients to a new user before you change or remove the old password.",
        ),
        Fact::Network(NetworkFact::AccessDenied { denial, .. }) => (
            CauseRule::Acl,
            statement!(
                "{server} denied a request of {client}: {denial}.",
                server,
                client,
                denial = Statement::quote(denial)
            ),
            None,
            "Grant the permission with an ACL, and remove any ACL that denies it.",
        ),
        _ => (
            CauseRule::Token,
            statement!(
                "{server} rejected the OAuth token of {client}, which was not valid at that time.",
                server,
                client
            ),
            None,
            "Refresh tokens before they expire, and give them a lifetime that outlasts an outage of their issuer.",
        ),
    };
    Mechanism::new(rule, text, change.map(|change| change.step).into_iter().chain([event.step]))
        .with_advice(advice)
}

/// Describes a jump of a process's wall clock by at least `least` during a period.
pub(super) fn clock_jump(
    run: &Run<'_>,
    process: ProcessId,
    period: Period,
    (is_forward, least): (bool, Duration),
) -> Option<Mechanism> {
    within(run.index.processes.get(process), period).find_map(|event| {
        let Fact::World(WorldFact::ClockJumped { by_us, .. }) = event.fact else { return None };
        let (direction, effect) = if is_forward {
            ("forward", "made its deadlines expire early")
        } else {
            ("back", "postponed its timers")
        };
        let text = statement!(
            "The wall clock of {name} jumped {direction} by {by}, which {effect}.",
            name = run.name(process),
            direction,
            by = distance(Quantity::ClockJump, event.step, by_us),
            effect
        );
        ((by_us > 0) == is_forward && by_us.unsigned_abs() >= least.0).then(|| {
            Mechanism::new(CauseRule::ClockJump, text, [event.step]).with_advice(CLOCK_ADVICE)
        })
    })
}

pub(super) const CLOCK_ADVICE: &str =
    "Keep the clocks synchronized, and configure NTP to slew rather than step.";
