//! Reads the text in which the traces of revision 14 and earlier store a fault.
//!
//! A notation has a start, an action and an optional ending, as in
//! `1s after shop ack 20: pause b2, resume after 1s`. Group IDs and transactional IDs can contain any
//! character, and the notation does not quote them, so they are masked before a separator is sought.

use super::{FaultAction, FaultDescription, FaultStart, MessageSpec, NamedTarget, RandomOrigin};
use crate::event::DiskFault;
use crate::protocol::APIS_BY_WORD;
use crate::time::{Duration, Instant};
use crate::units;

const TIME_UNITS: [&str; 7] = ["us", "ms", "s", "min", "m", "h", "d"];
/// The texts that precede the duration.
const ENDINGS: [&str; 5] =
    [", heal after ", ", restart after ", ", resume after ", ", back after ", ", for "];
/// The roles whose argument can contain any character.
const ROLES: [&str; 3] = ["members(", "coordinator(", "owner("];
/// The texts that can follow a target.
const SEPARATORS: [&str; 8] = ["+", " -> ", " | ", " by ", ", ", ": ", " after ", " in turn"];

/// The first words of random faults, and the words of the scripted faults with the same pattern.
const RANDOM_KINDS: [(&str, &str); 17] = [
    ("client-crash ", "crash "),
    ("producer-crash ", "crash "),
    ("power-off ", "power off "),
    ("replace-disk ", "replace the disk of "),
    ("shutdown ", "shut down "),
    ("client-close ", "shut down "),
    ("client-pause ", "pause "),
    ("cut-one-way ", "cut "),
    ("cut-brokers ", "cut "),
    ("glitch ", "cut "),
    ("isolate member ", "cut "),
    ("delay-message ", "delay "),
    ("late ", "delay "),
    ("jitter ", "delay "),
    ("slow ", "delay "),
    ("switch-protocol ", "switch the group protocol of "),
    ("reset-connections ", "reset the connections "),
];

type Build = fn(&Values<'_>) -> Option<FaultAction>;

/// The first pattern that matches and has valid values applies.
const PATTERNS: &[(&str, Build)] = &[
    ("crash {targets}", |_| Some(FaultAction::Crash)),
    ("power off {targets}", |_| Some(FaultAction::PowerOff)),
    ("replace the disk of {targets}", |_| Some(FaultAction::ReplaceDisk)),
    ("shut down {targets}", |_| Some(FaultAction::ShutDown)),
    ("restart {targets} in turn with Kafka {release}, pause {between} between two", rolling),
    ("restart {targets} in turn with Kafka {release}", rolling),
    ("restart {targets} in turn, pause {between} between two", rolling),
    ("restart {targets} in turn", rolling),
    ("restart {targets}", |_| Some(FaultAction::Restart)),
    ("pause {targets}", |_| Some(FaultAction::Pause)),
    ("cut {targets} -> {peers}, on and off every {flap}", |values| cut(values, true)),
    ("cut {targets} | {peers}, on and off every {flap}", |values| cut(values, false)),
    ("flap every {flap} {targets} | {peers}", |values| cut(values, false)),
    ("cut {targets} -> {peers}", |values| cut(values, true)),
    ("cut {targets} | {peers}", |values| cut(values, false)),
    ("lose {rate}%{only} of {targets} -> {peers}", loss),
    ("loss {rate}% {targets} -> {peers}", loss),
    ("delay{only} {targets} -> {peers} by {by} to {up_to}", delay),
    ("delay{only} {targets} -> {peers} by {by}", delay),
    ("delay{only} up to {up_to} {targets} -> {peers}", delay),
    ("delay{only} {by} {targets} -> {peers}", delay),
    ("duplicate {rate}%{only} of {targets} -> {peers}", duplicate),
    ("duplicate {rate}% {targets} -> {peers}", duplicate),
    ("answer {x}", |values| Some(FaultAction::Response { rule: values.text("x")? })),
    ("jump the clock of {targets} by {by}", clock_jump),
    ("clock-jump {targets} by {by}", clock_jump),
    ("drift the clocks of {targets} by {ppm} ppm", clock_drift),
    ("clock-drift {targets} by {ppm}ppm", clock_drift),
    ("disk of {targets}: {failure} at {capacity} bytes", disk),
    ("disk of {targets}: {failure} on {file} {times} times", disk),
    ("disk of {targets}: {failure} on {file}", disk),
    ("disk of {targets}: {failure} {times} times", disk),
    ("disk of {targets}: {failure}", disk),
    ("{failure} {targets}", disk),
    ("lose {x} of {targets}", |values| Some(FaultAction::LoseFile { file: values.text("x")? })),
    ("revoke the right of {user} to {x}", revoke),
    ("revoke {user} {x}", revoke),
    ("change the password of {x}", |values| {
        Some(FaultAction::ChangePassword { user: values.text("x")? })
    }),
    ("renew the certificate of {x}", |values| {
        Some(FaultAction::RenewCertificates { holders: values.text("x")? })
    }),
    ("stop issuing tokens to {x}", |values| {
        Some(FaultAction::TokenOutage { user: values.text("x")? })
    }),
    ("switch the group protocol of {targets}", |_| Some(FaultAction::SwitchProtocol)),
    ("forget the connections {targets} | {peers} after {idle} without traffic", forget),
    ("forget the connections {targets} | {peers}", forget),
    ("reset the connections {targets} | {peers}", |_| Some(FaultAction::ResetConnections)),
    ("elect", |values| admin("elect-preferred all", values)),
    ("voter {x} joins", |values| admin("add-voter ", values)),
    ("voter {x} leaves", |values| admin("remove-voter ", values)),
    ("reassign {x} back", |values| admin("cancel-reassignment ", values)),
    ("{x}", |values| admin("", values)),
];

pub(super) fn read(notation: &str) -> FaultDescription {
    let time_words = notation.split_inclusive(' ').take_while(|word| is_part_of_time(word));
    let (time, rest) = notation.split_at(time_words.map(str::len).sum());
    let time = units::time(time.trim()).ok();
    let mut fault = FaultDescription::default();
    let mut reason = None;
    let rest = match rest.strip_prefix("after ").and_then(split_trigger) {
        Some((trigger, rest)) => {
            let delay = time.unwrap_or_default();
            fault.start = FaultStart::After { trigger: trigger.to_owned(), delay };
            rest
        }
        None => {
            fault.start = time.map_or(FaultStart::Unknown, |time| FaultStart::At(Instant(time.0)));
            let has_reason = rest.starts_with("after ") || rest.starts_with("before ");
            let parts = rest.split_once(", ").filter(|_| has_reason);
            reason = parts.map(|(reason, _)| reason.to_owned());
            parts.map_or(rest, |(_, action)| action)
        }
    };
    let (action, lasts) = split_ending(rest);
    fault.lasts = lasts.and_then(|lasts| units::time(lasts).ok());
    if reason.is_some() || ENDINGS.iter().skip(3).any(|ending| rest.contains(ending)) {
        let kind = action.split(' ').next().unwrap_or_default().to_owned();
        fault.random = Some(RandomOrigin { kind, reason });
    }
    let action = in_scripted_words(action);
    for (pattern, build) in PATTERNS {
        if let Some(values) = captures(pattern, &action)
            && let Some(action) = build(&values)
        {
            fault.action = action;
            fault.targets = values.targets("targets");
            fault.peers = values.targets("peers");
            break;
        }
    }
    fault
}

fn in_scripted_words(action: &str) -> String {
    let scripted = RANDOM_KINDS
        .iter()
        .find_map(|(random, scripted)| Some(format!("{scripted}{}", action.strip_prefix(random)?)));
    match action.strip_suffix(" once") {
        Some(start) if action.starts_with("disk of ") => format!("{start} 1 times"),
        _ => scripted.unwrap_or_else(|| action.to_owned()),
    }
}

/// The text of each placeholder of a pattern.
struct Values<'a>(Vec<(&'static str, &'a str)>);

impl Values<'_> {
    fn get(&self, name: &str) -> Option<&str> {
        self.0.iter().find(|(key, _)| *key == name).map(|(_, value)| *value)
    }

    fn text(&self, name: &str) -> Option<String> {
        self.get(name).map(str::to_owned)
    }

    fn time(&self, name: &str) -> Option<Duration> {
        units::time(self.get(name)?).ok()
    }

    fn ppm(&self) -> Option<u32> {
        units::decimal(self.get("rate")?, 10_000)?.try_into().ok()
    }

    fn only(&self) -> Option<MessageSpec> {
        message_type(self.get("only")?)
    }

    /// Scripted faults separate targets with `+`. Random faults use spaces, and never name a role.
    fn targets(&self, name: &str) -> Vec<NamedTarget> {
        let Some(text) = self.get(name).filter(|text| *text != "all servers") else {
            return Vec::new();
        };
        let separator = if text.contains(['+', '(']) { '+' } else { ' ' };
        let mut targets = Vec::new();
        let mut start = 0;
        for part in mask_names(text).split(separator) {
            targets.push(text.get(start..start + part.len()).unwrap_or(part).into());
            start += part.len() + 1;
        }
        targets
    }
}

fn rolling(values: &Values<'_>) -> Option<FaultAction> {
    let between = values.time("between").unwrap_or_default();
    let upgrade = |release| FaultAction::RollingUpgrade { release, between };
    values.text("release").map(upgrade).or(Some(FaultAction::RollingRestart { between }))
}

fn cut(values: &Values<'_>, one_way: bool) -> Option<FaultAction> {
    values.get("peers").map(|_| FaultAction::Cut { one_way, flap: values.time("flap") })
}

fn loss(values: &Values<'_>) -> Option<FaultAction> {
    Some(FaultAction::Loss { ppm: values.ppm()?, only: values.only() })
}

fn duplicate(values: &Values<'_>) -> Option<FaultAction> {
    Some(FaultAction::Duplicate { ppm: values.ppm()?, only: values.only() })
}

fn delay(values: &Values<'_>) -> Option<FaultAction> {
    let up_to = values.time("up_to");
    let by = values.time("by").or(up_to.and(Some(Duration::ZERO)))?;
    Some(FaultAction::Delay { only: values.only(), by, up_to })
}

fn clock_jump(values: &Values<'_>) -> Option<FaultAction> {
    Some(FaultAction::ClockJump { us: units::signed_time(values.get("by")?).ok()? })
}

fn clock_drift(values: &Values<'_>) -> Option<FaultAction> {
    Some(FaultAction::ClockDrift { ppm: values.get("ppm")?.replace('_', "").parse().ok()? })
}

fn disk(values: &Values<'_>) -> Option<FaultAction> {
    let word = values.get("failure")?;
    Some(FaultAction::Disk {
        failure: DiskFault::ALL.into_iter().find(|failure| failure.word() == word)?,
        file: values.text("file"),
        stall: None,
        times: values.get("times").and_then(|times| times.parse().ok()),
        capacity: values.get("capacity").and_then(|bytes| bytes.parse().ok()),
    })
}

fn revoke(values: &Values<'_>) -> Option<FaultAction> {
    let permission = format!("{} {}", values.get("user")?, values.get("x")?);
    Some(FaultAction::Revoke { permission })
}

fn forget(values: &Values<'_>) -> Option<FaultAction> {
    values.get("peers").map(|_| FaultAction::ForgetConnections { idle: values.time("idle") })
}

fn admin(start: &str, values: &Values<'_>) -> Option<FaultAction> {
    let command = format!("{start}{}", values.get("x").unwrap_or_default());
    (!command.is_empty()).then_some(FaultAction::Admin { command })
}

fn captures<'a>(pattern: &'static str, notation: &'a str) -> Option<Values<'a>> {
    let mut parts = pattern.split(['{', '}']);
    let mut rest = notation.strip_prefix(parts.next()?)?;
    let mut values = Vec::new();
    let masked = mask_names(notation);
    while let Some((name, literal)) = parts.next().zip(parts.next()) {
        let length = match name {
            "only" => match rest.strip_prefix(' ')?.split_once(' ') {
                // A client can have the name of an API.
                Some((word, after)) if message_type(word).is_some() && !after.starts_with("->") => {
                    word.len() + 1
                }
                _ => 0,
            },
            _ if literal.is_empty() => rest.len(),
            _ => masked.get(notation.len() - rest.len()..)?.find(literal)?,
        };
        let (value, after) = rest.split_at_checked(length)?;
        values.push((name, value.trim()));
        rest = after.strip_prefix(literal)?;
    }
    rest.is_empty().then_some(Values(values))
}

fn message_type(word: &str) -> Option<MessageSpec> {
    let request = word.strip_suffix("-response");
    let (_, api) = APIS_BY_WORD.iter().find(|(name, _)| *name == request.unwrap_or(word))?;
    Some(MessageSpec { api: *api, is_response: request.is_some() })
}

/// A time can contain spaces before and after each unit, as in `1 m 30s`.
fn is_part_of_time(word: &str) -> bool {
    let unit = word.split(|ch: char| ch.is_ascii_digit()).next().unwrap_or_default().trim();
    unit.is_empty() || TIME_UNITS.contains(&unit)
}

/// Separates a trigger from its action. A group ID in the trigger may itself end with a colon.
fn split_trigger(notation: &str) -> Option<(&str, &str)> {
    notation.match_indices(": ").find_map(|(end, colon)| {
        let (trigger, action) = (notation.get(..end)?, notation.get(end + colon.len()..)?);
        let is_name =
            ["is ", "stable: ", "generation "].iter().any(|word| action.starts_with(word));
        (!is_name).then_some((trigger, action))
    })
}

/// Separates an action from its duration.
fn split_ending(notation: &str) -> (&str, Option<&str>) {
    let notation = notation.trim_end_matches(", never healed").trim_end_matches(", never resumed");
    let masked = mask_names(notation);
    for ending in ENDINGS {
        if let Some(position) = masked.rfind(ending) {
            let (action, end) = notation.split_at(position);
            return (action, end.strip_prefix(ending));
        }
    }
    (notation, None)
}

/// Replaces each byte of the names in roles with `_`, so that a search finds only the notation's
/// own separators, at their original positions.
fn mask_names(notation: &str) -> String {
    let (mut masked, mut rest) = (String::new(), notation);
    while let Some(start) =
        ROLES.iter().filter_map(|role| Some(rest.find(role)? + role.len())).min()
    {
        let (role, argument) = rest.split_at(start);
        let end =
            if role.ends_with("owner(") { argument.find([' ', ',']) } else { name_end(argument) };
        let (name, after) = argument.split_at(end.unwrap_or(0));
        masked.extend([role, &"_".repeat(name.len())]);
        rest = after;
    }
    masked + rest
}

/// Returns the position of the parenthesis that closes a role. If several can, the first one that
/// leaves no parenthesis of the name open is preferred.
fn name_end(argument: &str) -> Option<usize> {
    let mut ends = argument.match_indices(')').map(|(end, _)| end).filter(|end| {
        let after = argument.split_at(end + 1).1;
        after.is_empty() || SEPARATORS.iter().any(|separator| after.starts_with(separator))
    });
    let is_closed = |name: &str| name.matches('(').count() <= name.matches(')').count();
    ends.clone().find(|end| is_closed(argument.split_at(*end).0)).or_else(|| ends.next())
}
