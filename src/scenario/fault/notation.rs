//! Writes the stored notation of a fault from the declared patterns. Every byte of the result is
//! part of the trace hash.

use super::keys::{ProcessNames, side_names};
use super::{Action, Effect, Fault};
use crate::fault_kinds::Ending;
use tribunal_model::time::{Duration, Instant};

/// The faults that are stored with a pattern.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Style {
    Scripted,
    Random,
    /// Only the decoder uses the pattern.
    Special,
}

/// One row of a `notation` clause.
pub(super) struct Form {
    pub patterns: &'static [(Style, &'static str)],
    /// Whether the condition of the row holds.
    pub applies: bool,
}

/// The texts that a notation needs in addition to the fields of the effect.
pub(crate) struct Placeholders<'a> {
    pub kind: &'a str,
    /// The texts of `{targets}` and `{peers}`.
    pub sides: Vec<String>,
    /// Returns the value of a key as the scenario file spells it.
    pub spelling: &'a dyn Fn(&str) -> Option<String>,
}

impl Effect {
    pub(crate) fn notation(&self, style: Style, placeholders: &Placeholders<'_>) -> String {
        let forms = self.forms().into_iter().filter(|form| form.applies);
        let mut patterns =
            forms.flat_map(|form| form.patterns).filter(|(other, _)| *other == style);
        let notation = patterns.find_map(|(_, pattern)| self.fill(pattern, placeholders));
        notation.unwrap_or_else(|| panic!("no {style:?} pattern is declared for {self:?}"))
    }

    /// Returns `None` if a placeholder has no value.
    fn fill(&self, pattern: &str, placeholders: &Placeholders<'_>) -> Option<String> {
        let mut text = String::new();
        // Literal text and placeholders alternate.
        for (index, part) in pattern.split(['{', '}']).enumerate() {
            match part {
                _ if index % 2 == 0 => text += part,
                "kind" => text += placeholders.kind,
                "targets" => text += placeholders.sides.first()?,
                "peers" => text += placeholders.sides.get(1)?,
                _ => text += &self.field_text(part, placeholders)?,
            }
        }
        Some(text)
    }

    fn field_text(&self, placeholder: &str, placeholders: &Placeholders<'_>) -> Option<String> {
        let path = placeholder.trim_start_matches('=');
        let (name, part) = path.split_once('.').unwrap_or((path, ""));
        let field = self.fields().into_iter().find(|field| field.name == name);
        let field = field.expect("a pattern names only the fields of its effect");
        let spelling = if path == placeholder { (placeholders.spelling)(field.key) } else { None };
        field.value.placeholder(spelling, part)
    }
}

/// Describes when and why the simulator generated a fault.
#[derive(Clone, Copy, Debug)]
pub struct RandomOrigin<'a> {
    pub at: Instant,
    /// The kind of random fault, such as `glitch`.
    pub kind: &'a str,
    /// A phrase that begins with `after` or `before`, such as `after election at b1`.
    pub reason: Option<&'a str>,
}

impl Fault {
    /// Creates a random fault. An instantaneous action ignores `duration`, but it still gets an end
    /// event like every other fault.
    #[must_use]
    pub fn random(
        origin: RandomOrigin<'_>,
        action: Action,
        duration: Duration,
        name: ProcessNames<'_>,
    ) -> Self {
        let (duration, ending) = match &action.effect {
            effect if effect.ending() == Ending::None => (Duration::ZERO, String::new()),
            Effect::ShutDown => (duration, format!(", back after {duration}")),
            _ => (duration, format!(", for {duration}")),
        };
        let fault = Self::permanent(origin, action, name);
        Self { text: fault.text + &ending, lasts: Some(duration), ..fault }
    }

    /// Like [`Fault::random`], for a fault that never ends.
    #[must_use]
    pub fn permanent(origin: RandomOrigin<'_>, action: Action, name: ProcessNames<'_>) -> Self {
        let RandomOrigin { at, kind, reason } = origin;
        let sides = [&action.targets, &action.peers].map(|side| side_names(side, name).join(" "));
        let placeholders = Placeholders { kind, sides: sides.into(), spelling: &|_| None };
        let text = action.effect.notation(Style::Random, &placeholders);
        let reason = reason.map(|reason| format!("{reason}, ")).unwrap_or_default();
        Self { text: format!("{at} {reason}{text}"), ..Self::new(at, action, None) }
    }

    /// Creates the record of a random fault for which no process was eligible. Its action is a
    /// network partition that affects no link.
    #[must_use]
    pub fn without_target(at: Instant, description: &str) -> Self {
        let action = Effect::PARTITION.between(Vec::new(), Vec::new());
        let text = format!("{at} {description}: no eligible target");
        Self { text, ..Self::new(at, action, None) }
    }
}
