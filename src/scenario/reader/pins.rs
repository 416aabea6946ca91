//! Parses and formats pinned choices, such as `loss b2->b3 fetch-response #17 = drop`.
//!
//! The syntax is `KIND PROCESS[->PROCESS] [SUBJECT] [#N] = OUTCOME`. `N` is the zero-based occurrence of the choice and defaults
//! to 0. `SUBJECT` is a message name for choices about messages, and a number for all other choices. `OUTCOME` is a word, a time or
//! a number, depending on `KIND`.

use std::collections::BTreeSet;

use crate::error::{Read, ScenarioError, SourceText};
use crate::format::document::{KeyItem, ReadTable};
use crate::format::fault_tables::CHOICE;
use crate::parts::model::Scenario;
use crate::reader::messages::{MESSAGE_WORDS, MESSAGES, api_of};
use crate::reader::scope::NamesInScope;
use tribunal_model::choice::{ChoiceKind, Pin, Subject};
use tribunal_model::config::nearest;
use tribunal_model::ids::{BrokerId, ProcessId};

/// The process name of the simulator itself, which also makes some random choices.
const WORLD: &str = "world";

impl Scenario {
    /// Parses a pinned choice in the syntax of `--choose`.
    pub fn pin(&self, text: &str) -> Result<Pin, ScenarioError> {
        let whole = 0..text.len();
        parse(&NamesInScope::of(self), text).map_err(|(message, help)| {
            let mistake = SourceText::new("--choose", text).mistake(&whole, message);
            ScenarioError { help: Some(help), ..mistake }
        })
    }

    /// Formats a pinned choice in the syntax that [`Scenario::pin`] parses.
    #[must_use]
    pub fn pin_text(&self, pin: &Pin) -> String {
        let scope = NamesInScope::of(self);
        let name = |number: u32| process(number).map_or_else(|| format!("{number}"), |process| scope.named(process));
        let mut text = format!("{} {}", pin.kind.name(), name(pin.subject.who));
        if is_about_messages(pin.kind) {
            // Invert `Subject::message`, which encodes a message as twice the API key, plus one for a response.
            let (message, suffix) = (pin.subject.what / 2, if pin.subject.what % 2 == 1 { "-response" } else { "" });
            let word = MESSAGES.iter().find(|(_, api)| u64::from(*api as u8) == message).map(|(word, _)| *word);
            let about = word.map_or_else(|| format!("{}", pin.subject.what), |word| format!("{word}{suffix}"));
            text = format!("{text}->{} {about}", name(pin.subject.whom));
        } else {
            if pin.subject.whom != 0 {
                text = format!("{text}->{}", name(pin.subject.whom));
            }
            if pin.subject.what != 0 {
                text = format!("{text} {}", pin.subject.what);
            }
        }
        format!("{text} #{} = {}", pin.nth, answer_text(pin))
    }
}

pub(crate) fn choices(root: &ReadTable<'_>, scope: &NamesInScope) -> Read<Vec<Pin>> {
    let mut pins: Vec<Pin> = Vec::new();
    let mut pinned = BTreeSet::new();
    for table in root.tables("choices", &CHOICE)? {
        let item = table.need("pin");
        let pin = pin(&item, scope)?;
        if !pinned.insert((pin.kind, pin.subject, pin.nth)) {
            return Err(item.bad("this choice is pinned twice"));
        }
        pins.push(pin);
        table.close();
    }
    Ok(pins)
}

fn pin(item: &KeyItem<'_>, scope: &NamesInScope) -> Read<Pin> {
    parse(scope, item.text()?).map_err(|(message, help)| item.bad(message).help(help))
}

/// An error message and a suggested fix.
type PinError = (String, String);

fn parse(scope: &NamesInScope, text: &str) -> Result<Pin, PinError> {
    let form = || "expected KIND PROCESS->PROCESS MESSAGE #N = OUTCOME, such as `loss b2->b3 fetch-response #17 = drop`".to_owned();
    let Some((left, answer)) = text.split_once('=') else {
        return Err((format!("`{text}` does not specify an outcome"), form()));
    };
    let mut words = left.split_whitespace();
    let Some(word) = words.next() else { return Err(("the choice type (KIND) is missing".to_owned(), form())) };
    let kind = kind(word)?;
    let Some(who) = words.next() else { return Err((format!("`{word}` requires a process"), form())) };
    let (who, whom) = match who.split_once("->") {
        Some((who, whom)) => (number(scope, who)?, Some(number(scope, whom)?)),
        None => (number(scope, who)?, None),
    };
    if is_about_messages(kind) && whom.is_none() {
        return Err((format!("`{word}` requires a sender and a receiver"), form()));
    }
    let (mut what, mut nth) = (None, None);
    for word in words {
        let slot = if let Some(count) = word.strip_prefix('#') {
            let count = count
                .parse::<u32>()
                .map_err(|_| (format!("`{word}` is not a valid occurrence: occurrences are numbered from `#0`"), form()))?;
            nth.replace(count).map(u64::from)
        } else {
            what.replace(about(kind, word)?)
        };
        // `replace` returned a previous value, so the pinned choice specifies its occurrence number or its subject twice.
        if slot.is_some() {
            return Err((format!("unexpected word `{word}`"), form()));
        }
    }
    if is_about_messages(kind) && what.is_none() {
        return Err((format!("`{word}` requires a message type"), form()));
    }
    let subject = Subject { who, whom: whom.unwrap_or(0), what: what.unwrap_or(0) };
    Ok(Pin { kind, subject, nth: nth.unwrap_or(0), answer: answer_of(kind, answer.trim())? })
}

fn kind(word: &str) -> Result<ChoiceKind, PinError> {
    let names = || ChoiceKind::ALL.iter().map(|kind| kind.name());
    ChoiceKind::ALL.iter().copied().find(|kind| kind.name() == word).ok_or_else(|| {
        let help = match nearest(word, names()) {
            Some(name) => format!("did you mean `{name}`?"),
            None => format!("the valid kinds are {}", names().collect::<Vec<_>>().join(", ")),
        };
        (format!("unknown kind of choice `{word}`"), help)
    })
}

fn number(scope: &NamesInScope, name: &str) -> Result<u32, PinError> {
    if name == WORLD {
        return Ok(Subject::number(ProcessId::World));
    }
    let process = scope.process_named(name).ok_or_else(|| (format!("unknown process `{name}`"), scope.known_processes(name)))?;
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
    fn named(&self, process: ProcessId) -> String {
        if process == ProcessId::World { WORLD.to_owned() } else { self.name_of(process) }
    }
}

fn is_about_messages(kind: ChoiceKind) -> bool {
    matches!(kind, ChoiceKind::Latency | ChoiceKind::Loss | ChoiceKind::Duplicate | ChoiceKind::Delay)
}

fn about(kind: ChoiceKind, word: &str) -> Result<u64, PinError> {
    if let Ok(number) = word.parse::<u64>() {
        return Ok(number);
    }
    if !is_about_messages(kind) {
        return Err((format!("`{word}` is not a number"), format!("the subject of `{}` must be a number", kind.name())));
    }
    let (request, is_response) = match word.strip_suffix("-response") {
        Some(request) => (request, true),
        None => (word.strip_suffix("-request").unwrap_or(word), false),
    };
    let message = api_of(request).map(|api| api as u8).ok_or_else(|| {
        let near = nearest(request, MESSAGE_WORDS.iter().copied()).map(|name| format!("did you mean `{name}`?"));
        (
            format!("unknown message type `{word}`"),
            near.unwrap_or_else(|| {
                format!("the valid message types are {}, each optionally followed by `-response`", MESSAGE_WORDS.join(", "))
            }),
        )
    })?;
    Ok(Subject::message(ProcessId::World, ProcessId::World, message, is_response).what)
}

/// Returns the names of outcome 0 and outcome 1 if this kind of random choice has exactly two outcomes.
fn words_of(kind: ChoiceKind) -> Option<[&'static str; 2]> {
    match kind {
        ChoiceKind::Loss => Some(["keep", "drop"]),
        ChoiceKind::Duplicate => Some(["once", "twice"]),
        ChoiceKind::Reset => Some(["silence", "reset"]),
        ChoiceKind::SurvivingEntry => Some(["lost", "survives"]),
        _ => None,
    }
}

fn answer_of(kind: ChoiceKind, text: &str) -> Result<u64, PinError> {
    if let Some([no, yes]) = words_of(kind) {
        return match text {
            _ if text == no || text == "0" => Ok(0),
            _ if text == yes || text == "1" => Ok(1),
            _ => Err((format!("`{}` cannot be `{text}`", kind.name()), format!("expected `{no}` or `{yes}`"))),
        };
    }
    if let Ok(number) = text.parse::<u64>() {
        return Ok(number);
    }
    crate::reader::amount::time(text)
        .map(|span| span.0)
        .map_err(|_| (format!("`{}` cannot be `{text}`", kind.name()), "expected a number, or a time such as `5ms`".to_owned()))
}

fn answer_text(pin: &Pin) -> String {
    let word = words_of(pin.kind).and_then(|words| words.get(usize::from(pin.answer != 0)).copied());
    match word {
        Some(word) => word.to_owned(),
        None if matches!(pin.kind, ChoiceKind::Latency | ChoiceKind::Delay | ChoiceKind::DiskLatency | ChoiceKind::Backoff) => {
            format!("{}us", pin.answer)
        }
        None => pin.answer.to_string(),
    }
}
