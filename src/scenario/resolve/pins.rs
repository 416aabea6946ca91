//! Parses and formats pinned choices, such as `loss b2->b3 fetch-response #17 = drop`.
//!
//! The syntax is `KIND PROCESS[->PROCESS] [SUBJECT] [#N] = OUTCOME`. `N` is the zero-based
//! occurrence of the choice and defaults to 0. `SUBJECT_BASE` is a message name for choices about
//! messages, and a number for all other choices. `OUTCOME` is a word, a time or a number, depending
//! on `KIND`.

use crate::file::{ChoiceEntry, Word};
use crate::problem::{At, Problems, key};
use std::collections::BTreeSet;

use crate::error::{ScenarioError, SourceText};
use crate::model::types::Scenario;
use crate::resolve::scope::CLIENT_TABLES;
use crate::resolve::scope::NamesInScope;
use tribunal_model::choice::{ChoiceKind, Pin, Subject};
use tribunal_model::config::nearest;
use tribunal_model::event::ApiKey;
use tribunal_model::ids::{BrokerId, ProcessId};
use tribunal_model::protocol::{API_WORDS, APIS_BY_WORD};

/// The process name of the simulator itself, which also makes some random choices.
const WORLD: &str = "world";

impl Scenario {
    /// Parses a pinned choice in the syntax of `--choose`.
    pub fn pin(&self, text: &str) -> Result<Pin, ScenarioError> {
        let full_span = 0..text.len();
        parse(&NamesInScope::from_scenario(self), text).map_err(|(message, help)| {
            let error = SourceText::new("--choose", text).error(&full_span, message);
            ScenarioError { help: Some(help), ..error }
        })
    }

    /// Formats a pinned choice in the syntax that [`Scenario::pin`] parses.
    #[must_use]
    pub fn pin_text(&self, pin: &Pin) -> String {
        let scope = NamesInScope::from_scenario(self);
        let name = |number: u32| {
            process(number)
                .map_or_else(|| format!("{number}"), |process| scope.display_name(process))
        };
        let mut text = format!("{} {}", pin.kind.name(), name(pin.subject.who));
        if is_message_choice(pin.kind) {
            // Invert `Subject::message`, which encodes a message as twice the API key, plus one for
            // a response.
            let (message, suffix) =
                (pin.subject.what / 2, if pin.subject.what % 2 == 1 { "-response" } else { "" });
            let token = APIS_BY_WORD
                .iter()
                .find(|(_, api)| u64::from(*api as u8) == message)
                .map(|(token, _)| *token);
            let detail = token.map_or_else(
                || format!("{}", pin.subject.what),
                |token| format!("{token}{suffix}"),
            );
            text = format!("{text}->{} {detail}", name(pin.subject.whom));
        } else {
            if pin.subject.whom != 0 {
                text = format!("{text}->{}", name(pin.subject.whom));
            }
            if pin.subject.what != 0 {
                text = format!("{text} {}", pin.subject.what);
            }
        }
        format!("{text} #{} = {}", pin.nth, outcome_text(pin))
    }
}

pub(crate) fn choices(
    entries: At<'_, Vec<ChoiceEntry>>,
    scope: &NamesInScope,
    problems: &mut Problems,
) -> Vec<Pin> {
    let mut pinned = BTreeSet::new();
    problems.each(entries.items(), |entry| {
        let text = key!(entry.pin);
        let pin = parse(scope, &text)
            .map_err(|(message, help)| text.error(message).help(help).defined_in(CLIENT_TABLES))?;
        if pinned.insert((pin.kind, pin.subject, pin.nth)) {
            Ok(pin)
        } else {
            Err(text.error("this choice is pinned twice"))
        }
    })
}

/// An error message and a suggested fix.
type PinError = (String, String);

fn parse(scope: &NamesInScope, text: &str) -> Result<Pin, PinError> {
    let usage = || {
        "expected KIND PROCESS->PROCESS MESSAGE #N = OUTCOME, such as `loss b2->b3 fetch-response \
         #17 = drop`"
            .to_owned()
    };
    let Some((left, outcome)) = text.split_once('=') else {
        return Err((format!("`{text}` does not specify an outcome"), usage()));
    };
    let mut tokens = left.split_whitespace();
    let Some(token) = tokens.next() else {
        return Err(("the choice type (KIND) is missing".to_owned(), usage()));
    };
    let kind = kind(token)?;
    let Some(source) = tokens.next() else {
        return Err((format!("`{token}` requires a process"), usage()));
    };
    let (source, destination) = match source.split_once("->") {
        Some((source, destination)) => (number(scope, source)?, Some(number(scope, destination)?)),
        None => (number(scope, source)?, None),
    };
    if is_message_choice(kind) && destination.is_none() {
        return Err((format!("`{token}` requires a sender and a receiver"), usage()));
    }
    let (mut detail, mut nth) = (None, None);
    for token in tokens {
        let slot = if let Some(count) = token.strip_prefix('#') {
            let count = count.parse::<u32>().map_err(|_| {
                (
                    format!(
                        "`{token}` is not a valid occurrence: occurrences are numbered from `#0`"
                    ),
                    usage(),
                )
            })?;
            nth.replace(count).map(u64::from)
        } else {
            detail.replace(parse_detail(kind, token)?)
        };
        // `replace` returned a previous value, so the pinned choice specifies its occurrence number
        // or its subject twice.
        if slot.is_some() {
            return Err((format!("unexpected word `{token}`"), usage()));
        }
    }
    if is_message_choice(kind) && detail.is_none() {
        return Err((format!("`{token}` requires a message type"), usage()));
    }
    let subject =
        Subject { who: source, whom: destination.unwrap_or(0), what: detail.unwrap_or(0) };
    Ok(Pin { kind, subject, nth: nth.unwrap_or(0), answer: parse_outcome(kind, outcome.trim())? })
}

fn kind(token: &str) -> Result<ChoiceKind, PinError> {
    let names = || ChoiceKind::ALL.iter().map(|kind| kind.name());
    ChoiceKind::ALL.iter().copied().find(|kind| kind.name() == token).ok_or_else(|| {
        let help = match nearest(token, names()) {
            Some(name) => format!("did you mean `{name}`?"),
            None => format!("the valid kinds are {}", names().collect::<Vec<_>>().join(", ")),
        };
        (format!("unknown kind of choice `{token}`"), help)
    })
}

fn number(scope: &NamesInScope, name: &str) -> Result<u32, PinError> {
    if name == WORLD {
        return Ok(Subject::number(ProcessId::World));
    }
    let process = scope
        .process_named(name)
        .ok_or_else(|| (format!("unknown process `{name}`"), scope.suggest_process(name)))?;
    Ok(Subject::number(process))
}

/// The inverse of [`Subject::number`].
fn process(number: u32) -> Option<ProcessId> {
    let id = u16::try_from(number & 0xFFFF).ok()?;
    match number >> 16 {
        0 => (id == 0).then_some(ProcessId::World),
        1 => Some(ProcessId::Broker(BrokerId(id))),
        2 => Some(ProcessId::Controller(id)),
        3 => Some(ProcessId::Client(id)),
        _ => None,
    }
}

impl NamesInScope {
    fn display_name(&self, process: ProcessId) -> String {
        if process == ProcessId::World { WORLD.to_owned() } else { self.name_of(process) }
    }
}

fn is_message_choice(kind: ChoiceKind) -> bool {
    matches!(
        kind,
        ChoiceKind::Latency | ChoiceKind::Loss | ChoiceKind::Duplicate | ChoiceKind::Delay
    )
}

fn parse_detail(kind: ChoiceKind, token: &str) -> Result<u64, PinError> {
    if let Ok(number) = token.parse::<u64>() {
        return Ok(number);
    }
    if !is_message_choice(kind) {
        return Err((
            format!("`{token}` is not a number"),
            format!("the subject of `{}` must be a number", kind.name()),
        ));
    }
    let (request, is_response) = match token.strip_suffix("-response") {
        Some(request) => (request, true),
        None => (token.strip_suffix("-request").unwrap_or(token), false),
    };
    let message = Word::<ApiKey>::parse(request).map(|api| api.0 as u8).ok_or_else(|| {
        let suggestion = nearest(request, API_WORDS.iter().copied())
            .map(|name| format!("did you mean `{name}`?"));
        (
            format!("unknown message type `{token}`"),
            suggestion.unwrap_or_else(|| {
                format!(
                    "the valid message types are {}, each optionally followed by `-response`",
                    API_WORDS.join(", ")
                )
            }),
        )
    })?;
    Ok(Subject::message(ProcessId::World, ProcessId::World, message, is_response).what)
}

/// Returns the names of outcome 0 and outcome 1 if this kind of random choice has exactly two
/// outcomes.
fn outcome_names(kind: ChoiceKind) -> Option<[&'static str; 2]> {
    match kind {
        ChoiceKind::Loss => Some(["keep", "drop"]),
        ChoiceKind::Duplicate => Some(["once", "twice"]),
        ChoiceKind::Reset => Some(["silence", "reset"]),
        ChoiceKind::SurvivingEntry => Some(["lost", "survives"]),
        _ => None,
    }
}

fn parse_outcome(kind: ChoiceKind, text: &str) -> Result<u64, PinError> {
    if let Some([no, yes]) = outcome_names(kind) {
        return match text {
            _ if text == no || text == "0" => Ok(0),
            _ if text == yes || text == "1" => Ok(1),
            _ => Err((
                format!("`{}` cannot be `{text}`", kind.name()),
                format!("expected `{no}` or `{yes}`"),
            )),
        };
    }
    if let Ok(number) = text.parse::<u64>() {
        return Ok(number);
    }
    tribunal_model::units::time(text).map(|span| span.0).map_err(|_| {
        (
            format!("`{}` cannot be `{text}`", kind.name()),
            "expected a number, or a time such as `5ms`".to_owned(),
        )
    })
}

fn outcome_text(pin: &Pin) -> String {
    let token = outcome_names(pin.kind)
        .and_then(|tokens| tokens.get(usize::from(pin.answer != 0)).copied());
    match token {
        Some(token) => token.to_owned(),
        None if matches!(
            pin.kind,
            ChoiceKind::Latency | ChoiceKind::Delay | ChoiceKind::DiskLatency | ChoiceKind::Backoff
        ) =>
        {
            format!("{}us", pin.answer)
        }
        None => pin.answer.to_string(),
    }
}
