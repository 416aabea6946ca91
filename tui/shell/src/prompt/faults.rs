//! The fault commands: `crash`, `power-off`, `restart`, `pause`, `resume`, `cut`, `loss`, `delay`,
//! `response_fault`, `skew`, `drift` and `heal`.
//!
//! Each command is translated into a scenario fault, which targets processes (`b1`) or roles
//! (`leader(orders-0)`).

use std::fmt;

use tribunal_core::error::ErrorCode;
use tribunal_core::ids::{BrokerId, ProcessId};
use tribunal_core::live::{InjectionResult, Live};
use tribunal_core::scenario::ResponseFault;
use tribunal_core::scenario::fault_kinds::Ending;
use tribunal_core::sorted::SortedMap;
use tribunal_core::time::Duration;

use super::cluster::PromptCluster;
use super::commands::{LineAction, usage_error};
use super::error::CommandError;
use super::options::{AllowedOptions, Options};
use super::times::in_one_unit;
use tribunal_core::scenario::file::{
    ClockDrift, ClockJump, FaultEntry, LinkDelay, LinkShare, OneOrMore, Scalar,
};
use tribunal_core::scenario::internal::Effect;

/// A fault that stays active until a command ends it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct ActiveFault {
    number: usize,
    /// The fault's targets: either the paused processes or the processes at each end of a failed
    /// link.
    sides: Vec<Side>,
    description: String,
    /// The command that ends the fault, either `resume` or `heal`.
    ended_by: &'static str,
}

/// The targets of a fault, or the targets on one side of a link.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Side {
    /// The processes and roles as written in the command.
    targets: Vec<String>,
    /// The processes that the targets matched when the fault fired.
    processes: Vec<String>,
}

impl Side {
    fn new(text: &str) -> Self {
        Self { targets: split_side(text), processes: Vec::new() }
    }

    /// Returns whether any of `names` is a target on this side.
    fn has_any(&self, names: &[String]) -> bool {
        names.iter().any(|name| self.targets.contains(name) || self.processes.contains(name))
    }

    /// Returns whether `names` includes every target on this side.
    fn is_within(&self, names: &[String]) -> bool {
        let has_all = |members: &[String]| members.iter().all(|name| names.contains(name));
        has_all(&self.targets) || has_all(&self.processes)
    }
}

impl fmt::Display for ActiveFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.description)
    }
}

/// Parses the `crash`, `power-off` and `restart` commands.
pub(super) fn process_fault(
    kind: &'static str,
    options: &Options,
) -> Result<LineAction, CommandError> {
    let targets = targets(kind, options)?;
    LineAction::run(move |cluster| {
        let (live, names) = (&mut cluster.live, targets.join(", "));
        let is_restart = kind == "restart";
        // Do not add a fault to the session if it would have no effect.
        let effect = match kind {
            "crash" => Effect::Crash,
            "power-off" => Effect::PowerOff,
            _ => Effect::Restart,
        };
        let fault = FaultEntry::on(&effect, targets.clone());
        let matched = live.targets_of(fault.clone()).unwrap_or_default().concat();
        if all_in_state(live, &matched, is_restart) {
            return Ok(format!("{names}: already {}", if is_restart { "up" } else { "down" }));
        }
        let injected = start(live, fault, false)?;
        if is_restart {
            restart_after_shutdown(live, &injected)?;
        }
        let is_client = |processes: &[ProcessId]| {
            processes.iter().all(|process| matches!(process, ProcessId::Client(_)))
        };
        // Skip any role that matched no process. The fault still fires if another target matched.
        let affected =
            targets.iter().zip(&injected.matched).filter(|(_, processes)| !processes.is_empty());
        let (clients, servers): (Vec<_>, Vec<_>) =
            affected.partition(|(_, processes)| is_client(processes));
        // Clients store no files, so the output for a client does not mention its data.
        let (server_result, client_result) = match kind {
            "crash" => ("down (killed; files are intact)", "down (killed)"),
            "power-off" => ("down (power failure; unsynced data is lost)", "down (power failure)"),
            _ if wait_until_serving(live, &injected) => ("restarted and in service", "restarted"),
            _ => ("restarted; log recovery is in progress", "restarted"),
        };
        let mut text = String::new();
        for (group, result) in [(servers, server_result), (clients, client_result)] {
            let names: Vec<_> = group
                .into_iter()
                .map(|(target, processes)| with_processes(live, target, processes))
                .collect();
            if !names.is_empty() {
                text += &format!("{}  {}: {result}\n", live.now(), names.join(", "));
            }
        }
        Ok(text)
    })
}

/// The time limit for a server to shut down, or to be back in service after a restart.
pub(super) const SERVER_TIME_MAX: Duration = Duration::from_secs(60);

/// Returns whether a name can refer only to a server or a server role.
pub(super) fn is_server(name: &str) -> bool {
    let name = server_names(name);
    let is_numbered =
        name.strip_prefix(['b', 'k']).is_some_and(|number| number.parse::<u16>().is_ok());
    is_numbered || name.contains('(')
}

/// Parses `stop b1`, which performs a controlled shutdown of servers. The command returns once the
/// servers have stopped.
pub(super) fn stop_servers(options: &Options) -> Result<LineAction, CommandError> {
    let targets = targets("stop", options)?;
    LineAction::run(move |cluster| {
        let (live, names) = (&mut cluster.live, targets.join(", "));
        let fault = FaultEntry::on(&Effect::ShutDown, targets.clone());
        let mut matched = live.targets_of(fault.clone()).unwrap_or_default();
        if all_in_state(live, &matched.concat(), false) {
            return Ok(format!("{names}: already down"));
        }
        // A broker needs the controller's permission to shut down, so the dedicated controllers
        // stop last, after the combined servers.
        let mut stages: SortedMap<_, Vec<ProcessId>> = SortedMap::new();
        for process in matched.concat() {
            let stage =
                (live.world().is_controller(process), matches!(process, ProcessId::Controller(_)));
            stages.entry(stage).or_default().push(process);
        }
        if stages.len() > 1 {
            for stage in stages.values() {
                start(live, FaultEntry::on(&Effect::ShutDown, names_of(live, stage)), false)?;
                wait_for_shutdown(live, stage)?;
            }
        } else {
            matched = start(live, fault, false)?.matched;
            wait_for_shutdown(live, &matched.concat())?;
        }
        let labels = targets
            .iter()
            .zip(&matched)
            .map(|(target, processes)| with_processes(live, target, processes));
        Ok(format!(
            "{}  {}: down (controlled shutdown complete)",
            live.now(),
            labels.collect::<Vec<_>>().join(", ")
        ))
    })
}

/// Waits until the processes have terminated. Returns an error that names the processes that are
/// still running.
fn wait_for_shutdown(live: &mut Live, processes: &[ProcessId]) -> Result<(), CommandError> {
    if live.wait_for_end(processes, SERVER_TIME_MAX) {
        return Ok(());
    }
    let names = names_of(live, &shutting_down(live, processes)).join(", ");
    Err(CommandError::new(ErrorCode::RequestTimedOut, format!("{names}: still shutting down")))
}

/// Restarts the targets that a `restart` skipped because they were still shutting down. Otherwise,
/// those targets would terminate after the restart and stay down.
fn restart_after_shutdown(live: &mut Live, injected: &InjectionResult) -> Result<(), CommandError> {
    let stopping = shutting_down(live, &injected.matched.concat());
    if !stopping.is_empty() {
        wait_for_shutdown(live, &stopping)?;
        start(live, FaultEntry::on(&Effect::Restart, names_of(live, &stopping)), false)?;
    }
    Ok(())
}

/// Returns whether there are processes and all of them are up, or all of them are down. A process
/// that is shutting down is neither.
fn all_in_state(live: &Live, processes: &[ProcessId], up: bool) -> bool {
    let mut states = live.world().processes().filter(|(process, _)| processes.contains(process));
    !processes.is_empty()
        && states.all(|(process, is_up)| is_up == up && !live.world().is_shutting_down(process))
}

fn shutting_down(live: &Live, processes: &[ProcessId]) -> Vec<ProcessId> {
    processes.iter().copied().filter(|process| live.world().is_shutting_down(*process)).collect()
}

fn names_of(live: &Live, processes: &[ProcessId]) -> Vec<String> {
    processes.iter().map(|process| live.name_of(*process)).collect()
}

pub(super) fn pause(options: &mut Options) -> Result<LineAction, CommandError> {
    let targets = targets("pause", options)?;
    let (fault, description) =
        (FaultEntry::on(&Effect::Pause, targets.clone()), format!("pause {}", targets.join(", ")));
    let sides = vec![Side { targets, processes: Vec::new() }];
    start_open_ended(fault, sides, description)
}

pub(super) fn resume(options: &mut Options) -> Result<LineAction, CommandError> {
    let targets = targets("resume", options)?;
    LineAction::run(move |cluster| {
        end(cluster, |fault| {
            fault.ended_by == "resume" && fault.sides.iter().all(|side| side.is_within(&targets))
        })
    })
}

pub(super) const CUT_OPTIONS: AllowedOptions =
    AllowedOptions { flags: "one-way", valued: "flap-every", ..AllowedOptions::NONE };

pub(super) fn partition_link(options: &mut Options) -> Result<LineAction, CommandError> {
    let [a, b] = options.words()[..] else { return Err(usage_error("cut")) };
    let (a, b) = (server_names(a), server_names(b));
    let (one_way, every) = (options.has("one-way"), options.get("flap-every"));
    let arrow = if one_way { "->" } else { "|" };
    let interval_text =
        every.map_or_else(String::new, |every| format!(", on and off every {every}"));
    let fault = FaultEntry {
        cut: Some([side(&a), side(&b)]),
        one_way: one_way.then_some(true),
        flap_every: every.map(time).transpose()?,
        ..FaultEntry::default()
    };
    let description = format!("cut {a} {arrow} {b}{interval_text}");
    start_open_ended(fault, vec![Side::new(&a), Side::new(&b)], description)
}

pub(super) fn loss(options: &mut Options) -> Result<LineAction, CommandError> {
    let [from, to, percent] = options.words()[..] else { return Err(usage_error("loss")) };
    let (from, to, percent) = (server_names(from), server_names(to), percent.trim_end_matches('%'));
    let Ok(share) = Scalar::new(&percent).try_into() else {
        return Err(CommandError::invalid(format!(
            "invalid percentage `{percent}`: expected a value from 0% to 100%, such as 10%"
        )));
    };
    let loss =
        LinkShare { from: side(&from), to: side(&to), percent: share, api: None, responses: None };
    let fault = FaultEntry { loss: Some(loss), ..FaultEntry::default() };
    let description = format!("loss {from} -> {to} {percent}%");
    start_open_ended(fault, vec![Side::new(&from), Side::new(&to)], description)
}

pub(super) fn delay(options: &mut Options) -> Result<LineAction, CommandError> {
    let (from, to, by, max) = match options.words()[..] {
        [from, to, by] => (from, to, by, None),
        [from, to, by, max] => (from, to, by, Some(max)),
        _ => return Err(usage_error("delay")),
    };
    let (from, to) = (server_names(from), server_names(to));
    let delay = LinkDelay {
        from: side(&from),
        to: side(&to),
        by: time(by)?,
        up_to: max.map(time).transpose()?,
        api: None,
        responses: None,
    };
    let fault = FaultEntry { delay: Some(delay), ..FaultEntry::default() };
    let description = format!(
        "delay {from} -> {to} {by}{}",
        max.map_or_else(String::new, |max| format!(" to {max}"))
    );
    start_open_ended(fault, vec![Side::new(&from), Side::new(&to)], description)
}

pub(super) fn response_fault(options: &mut Options) -> Result<LineAction, CommandError> {
    let [text] = options.words()[..] else { return Err(usage_error("response")) };
    let spec = ResponseFault::read(text).map_err(CommandError::invalid)?;
    let fault = FaultEntry { response: Some(text.to_owned()), ..FaultEntry::default() };
    let description = format!("response {text}");
    if spec.times.is_none() {
        return start_open_ended(fault, Vec::new(), description);
    }
    LineAction::run(move |cluster| {
        start(&mut cluster.live, fault, false)?;
        Ok(format!("{}  {description}", cluster.live.now()))
    })
}

pub(super) fn skew(options: &mut Options) -> Result<LineAction, CommandError> {
    let [process, by] = options.words()[..] else { return Err(usage_error("skew")) };
    let (process, by) = (server_names(process), by.to_owned());
    let jump = ClockJump { process: process.clone().into(), by: time(&by)? };
    let fault = FaultEntry { clock_jump: Some(jump), ..FaultEntry::default() };
    LineAction::run(move |cluster| {
        let injected = start(&mut cluster.live, fault, false)?;
        let matched: Vec<ProcessId> = injected.matched.concat();
        let process = in_brackets(&cluster.live, &process, &matched);
        Ok(format!("{}  the wall clock of {process} jumps by {by}", cluster.live.now()))
    })
}

pub(super) fn drift(options: &mut Options) -> Result<LineAction, CommandError> {
    let [process, ppm] = options.words()[..] else { return Err(usage_error("drift")) };
    let process = server_names(process);
    let ppm: i32 = ppm.parse().map_err(|_| {
        CommandError::invalid(format!(
            "invalid drift rate `{ppm}`: expected an integer in ppm, such as 20000 for 2%"
        ))
    })?;
    let drift = ClockDrift { process: process.clone().into(), ppm };
    let fault = FaultEntry { clock_drift: Some(drift), ..FaultEntry::default() };
    let description = format!("drift {process} {ppm} ppm");
    start_open_ended(fault, vec![Side::new(&process)], description)
}

pub(super) fn heal(options: &mut Options) -> Result<LineAction, CommandError> {
    match options.words()[..] {
        [] | ["all"] => LineAction::run(|cluster| end(cluster, |_| true)),
        [a, b] => {
            let (a, b) = (split_side(&server_names(a)), split_side(&server_names(b)));
            let is_between = move |fault: &ActiveFault| match fault.sides.as_slice() {
                // `heal b1 b2` also ends `cut b2 b1` and the whole of `cut b1,b3 b2`.
                [from, to] => {
                    (from.has_any(&a) && to.has_any(&b)) || (from.has_any(&b) && to.has_any(&a))
                }
                _ => false,
            };
            LineAction::run(move |cluster| end(cluster, is_between))
        }
        _ => Err(usage_error("heal")),
    }
}

fn targets(command: &str, options: &Options) -> Result<Vec<String>, CommandError> {
    let targets: Vec<String> = options.words.iter().map(|name| server_names(name)).collect();
    if targets.is_empty() { Err(usage_error(command)) } else { Ok(targets) }
}

/// Converts server names such as `B1,K1` to lowercase, and leaves all other text unchanged.
pub(super) fn server_names(text: &str) -> String {
    let name = |name: &str| {
        let number = name.strip_prefix(['B', 'K']).filter(|number| number.parse::<u16>().is_ok());
        number.map_or_else(|| name.to_owned(), |_| name.to_ascii_lowercase())
    };
    text.split(',').map(name).collect::<Vec<_>>().join(",")
}

/// Starts a fault that stays active until a command ends it. The cluster assigns a number that
/// identifies the fault.
fn start_open_ended(
    fault: FaultEntry,
    sides: Vec<Side>,
    description: String,
) -> Result<LineAction, CommandError> {
    let ending = fault.ending();
    let ended_by = if ending == Ending::Resume { "resume" } else { "heal" };
    let active = ActiveFault { number: 0, sides, description, ended_by };
    LineAction::run(move |cluster| {
        let live = &mut cluster.live;
        let mut targets = active.sides.iter().flat_map(|side| &side.targets);
        if ending == Ending::Resume && targets.all(|name| live.is_named_up(name) == Some(false)) {
            return Err(CommandError::invalid("cannot pause a process that is down"));
        }
        let injected = start(live, fault, true)?;
        let active = active.mark_injected(live, &injected);
        let text = format!("{}  {active}, until `{}`", live.now(), active.ended_by);
        cluster.faults.push(active);
        Ok(text)
    })
}

impl ActiveFault {
    /// Stores the details that are known once the fault has fired: its number and the processes
    /// that its roles matched.
    fn mark_injected(mut self, live: &Live, injected: &InjectionResult) -> Self {
        self.number = injected.number;
        let mut matched = injected.matched.iter();
        for side in &mut self.sides {
            for (target, processes) in side.targets.iter().zip(matched.by_ref()) {
                side.processes.extend(processes.iter().map(|process| live.name_of(*process)));
                self.description =
                    self.description.replacen(target, &in_brackets(live, target, processes), 1);
            }
        }
        self
    }
}

/// Waits until the restarted brokers are back in service, so that a script can continue with the
/// next broker. This wait applies only if the cluster serves external clients. Without external
/// clients, no time passes between commands, and waiting would hide the events during the restart.
fn wait_until_serving(live: &mut Live, injected: &InjectionResult) -> bool {
    let brokers = injected.matched.iter().flatten().filter_map(|process| match process {
        ProcessId::Broker(broker) => Some(*broker),
        _ => None,
    });
    let brokers: Vec<BrokerId> = brokers.collect();
    let is_back = |live: &Live| {
        brokers.iter().all(|broker| live.is_registered(*broker) && live.is_unfenced(*broker))
    };
    live.is_served() && !brokers.is_empty() && live.wait_until(SERVER_TIME_MAX, is_back)
}

/// Formats a target. A role is followed by the processes that it matched, as in
/// `leader(t-0) is b1`.
fn with_processes(live: &Live, target: &str, processes: &[ProcessId]) -> String {
    let names = names_of(live, processes);
    match names.as_slice() {
        [name] if name == target => name.clone(),
        [name] => format!("{target} is {name}"),
        names => format!("{target} are {}", names.join(" and ")),
    }
}

/// Formats a target in the style of fault events, such as `leader(t-0) [b1]`.
fn in_brackets(live: &Live, target: &str, processes: &[ProcessId]) -> String {
    let names = names_of(live, processes);
    if names.is_empty() || names == [target] {
        target.to_owned()
    } else {
        format!("{target} [{}]", names.join(", "))
    }
}

/// Starts a fault. If `is_open` is set, it lasts until a command ends it.
fn start(
    live: &mut Live,
    fault: FaultEntry,
    is_open: bool,
) -> Result<InjectionResult, CommandError> {
    let started = live
        .inject(fault, is_open)
        .map_err(|error| CommandError::from_scenario_error(ErrorCode::InvalidRequest, &error))?;
    // A role can match no process, for example when a partition has no leader.
    if started.was_missed {
        return Err(CommandError::invalid(
            "the fault's target matches no process, so nothing happened",
        ));
    }
    Ok(started)
}

fn end(
    cluster: &mut PromptCluster,
    is_selected: impl Fn(&ActiveFault) -> bool,
) -> Result<String, CommandError> {
    let ended: Vec<ActiveFault> =
        cluster.faults.extract_if(.., |fault| is_selected(fault)).collect();
    if ended.is_empty() {
        let active: Vec<_> = cluster.faults.iter().map(ToString::to_string).collect();
        let active = if active.is_empty() {
            "no fault is active".to_owned()
        } else {
            format!("the active faults are: {}", active.join("; "))
        };
        return Err(CommandError::invalid(format!("no matching fault to end; {active}")));
    }
    let mut text = String::new();
    for fault in ended {
        cluster.live.end_fault(fault.number);
        text += &format!("{}  ended: {fault}\n", cluster.live.now());
    }
    Ok(text)
}

fn time<T: TryFrom<Scalar, Error = String>>(text: &str) -> Result<T, CommandError> {
    Scalar::Text(in_one_unit(text)).try_into().map_err(CommandError::invalid)
}

/// Returns one side of a link, such as `b1` or `b1,b2`. A role is not split, because it can contain
/// a comma.
fn side(text: &str) -> OneOrMore {
    split_side(text).into()
}

fn split_side(text: &str) -> Vec<String> {
    if text.contains('(') {
        vec![text.to_owned()]
    } else {
        text.split(',').map(str::to_owned).collect()
    }
}
