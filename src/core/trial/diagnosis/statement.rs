//! Text about a run, together with the claims from which its figures are rendered.
//!
//! Invariant: a number, a time or a setting enters a sentence only through a constructor in this
//! file, which adds its claim. [`statement!`] accepts no other values apart from names.

use std::borrow::Cow;

use super::period::Period;
use super::run::seconds;
use crate::error::ErrorCode;
use crate::event::{Event, plural};
use crate::ids::{Offset, Step};
use crate::time::{Duration, Instant};
use crate::trial::claims::{Bound, Claim, Counted, Quantity, SettingOwner};

/// The name of a process, a topic, a partition, a group or a record.
pub(super) type Name<'a> = Cow<'a, str>;

#[derive(Clone, Debug, Default)]
pub(super) struct Statement {
    text: String,
    claims: Vec<Claim>,
}

/// Like `format!`, but each argument must be listed by name and must be a [`Slot`].
macro_rules! statement {
    ($text:literal $(, $name:ident $(= $value:expr)?)* $(,)?) => {{
        let mut claims = Vec::new();
        // A template from `concat!` cannot capture variables.
        let text = format!(
            concat!($text),
            $($name = $crate::trial::diagnosis::statement::Slot::fill(
                &statement!(@value $name $($value)?),
                &mut claims,
            )),*
        );
        $crate::trial::diagnosis::statement::Statement::rendered(text, claims)
    }};
    (@value $name:ident) => { $name };
    (@value $name:ident $value:expr) => { $value };
}

/// A value that can be a part of a sentence.
pub(super) trait Slot {
    /// Returns the text, and adds the claims that it makes.
    fn fill(&self, claims: &mut Vec<Claim>) -> String;
}

impl Slot for Statement {
    fn fill(&self, claims: &mut Vec<Claim>) -> String {
        claims.extend(self.claims.iter().cloned());
        self.text.clone()
    }
}

impl Slot for &'static str {
    fn fill(&self, _: &mut Vec<Claim>) -> String {
        (*self).to_owned()
    }
}

impl Slot for Name<'_> {
    fn fill(&self, _: &mut Vec<Claim>) -> String {
        self.to_string()
    }
}

impl Slot for ErrorCode {
    fn fill(&self, _: &mut Vec<Claim>) -> String {
        self.name().to_owned()
    }
}

impl<T: Slot> Slot for &T {
    fn fill(&self, claims: &mut Vec<Claim>) -> String {
        (*self).fill(claims)
    }
}

/// Fixed text, which states a rule of Kafka or describes the events that its rule cites.
impl From<&'static str> for Statement {
    fn from(text: &'static str) -> Self {
        Self::quote(text)
    }
}

impl Statement {
    /// Combines a text with the claims that have supplied all of its figures.
    pub fn rendered(text: String, claims: Vec<Claim>) -> Self {
        Self { text, claims }
    }

    /// Repeats the text of an event or of a check, which is not the diagnosis's own statement.
    pub fn quote(text: impl std::fmt::Display) -> Self {
        Self::rendered(text.to_string(), Vec::new())
    }

    pub fn text(&self) -> &str {
        &self.text
    }

    pub fn claims(&self) -> &[Claim] {
        &self.claims
    }

    /// Adds a claim that the words of the sentence make.
    pub fn given(mut self, claim: Claim) -> Self {
        self.claims.push(claim);
        self
    }

    /// Adds the claim that a setting has the value which the words of the sentence name.
    pub fn given_setting(self, owner: SettingOwner, key: &'static str, value: &str) -> Self {
        self.given(Claim::Setting { owner, key, value: value.to_owned() })
    }

    /// Appends a noun to a number, in the plural unless the number is 1.
    pub fn of(self, noun: &str) -> Self {
        let noun = if self.text == "1" { noun.to_owned() } else { plural(noun) };
        Self { text: format!("{} {noun}", self.text), ..self }
    }
}

fn figure(text: impl std::fmt::Display, claim: Claim) -> Statement {
    Statement::quote(text).given(claim)
}

fn value(what: Quantity, step: Step, number: impl TryInto<i64>) -> Claim {
    Claim::Value { what, step, value: number.try_into().unwrap_or(i64::MAX) }
}

pub(super) fn time(event: &Event) -> Statement {
    time_of(event.step, event.at)
}

pub(super) fn time_of(step: Step, at: Instant) -> Statement {
    figure(at, value(Quantity::Time, step, at.0))
}

pub(super) fn offset_of(event: &Event, offset: Offset) -> Statement {
    number(Quantity::Offset, event.step, offset.0)
}

pub(super) fn number(what: Quantity, step: Step, count: impl TryInto<i64> + ToString) -> Statement {
    figure(count.to_string(), value(what, step, count))
}

/// Renders a quantity that is a time, without its sign.
pub(super) fn distance(what: Quantity, step: Step, signed: i64) -> Statement {
    let length = match what {
        Quantity::TimestampLead | Quantity::TimestampDrop(_) => {
            Duration(signed.unsigned_abs().saturating_mul(1_000))
        }
        _ => Duration(signed.unsigned_abs()),
    };
    figure(seconds(length), value(what, step, signed))
}

/// Renders a number of occurrences. Other incidents can have more of them in the same period.
pub(super) fn count_within(what: Counted, period: Period, count: u64) -> Statement {
    let Period { from, to } = period;
    figure(count, Claim::Count { what, from, to, count: Bound::AtLeast(count) })
}

/// Renders a number of occurrences that are a part of those in the whole run.
pub(super) fn count_among(what: impl Into<Counted>, count: u64) -> Statement {
    figure(count, what.into().in_total(Bound::AtLeast(count)))
}

/// Renders one total as a percentage of another, without the percent sign.
pub(super) fn percentage(part: (Counted, u64), whole: (Counted, u64)) -> Statement {
    figure(part.1 * 100 / whole.1.max(1), part.0.in_total(Bound::Exactly(part.1)))
        .given(whole.0.in_total(Bound::Exactly(whole.1)))
}

/// Renders the number of statements, and makes all of their claims.
pub(super) fn tally(parts: impl IntoIterator<Item = Statement>) -> Statement {
    let parts = Vec::from_iter(parts);
    let text = parts.len().to_string();
    Statement::rendered(text, parts.into_iter().flat_map(|part| part.claims).collect())
}

/// Renders the length of a period in which nothing of a kind occurred.
pub(super) fn gap_length(what: Counted, period: Period) -> Statement {
    let Period { from, to } = period;
    Statement::rendered(seconds(period.length()), vec![Claim::Gap { what, from, to }])
}

/// Like [`gap_length`], for the sum of several periods.
pub(super) fn gap_lengths(what: &Counted, periods: &[Period]) -> Statement {
    let gap = |&Period { from, to }| Claim::Gap { what: what.clone(), from, to };
    let sum = Duration(periods.iter().map(|period| period.length().0).sum());
    Statement::rendered(seconds(sum), periods.iter().map(gap).collect())
}

/// Like [`gap_length`], as a phrase such as `for 3 s, starting at 1.200s`.
pub(super) fn gap(what: Counted, period: Period) -> Statement {
    Statement { text: period.to_string(), ..gap_length(what, period) }
}

/// Claims that nothing of a kind occurred after an event.
pub(super) fn never_after(what: Counted, event: &Event) -> Claim {
    Claim::Gap { what, from: event.at, to: Instant(u64::MAX) }
}

pub(super) fn setting(
    owner: SettingOwner,
    key: &'static str,
    value: impl std::fmt::Display,
) -> Statement {
    let value = value.to_string();
    Statement::quote(&value).given_setting(owner, key, &value)
}

/// Renders a setting whose unit is milliseconds as a time.
pub(super) fn time_setting(owner: SettingOwner, key: &'static str, value: Duration) -> Statement {
    Statement::quote(seconds(value)).given_setting(owner, key, &value.as_millis().to_string())
}
