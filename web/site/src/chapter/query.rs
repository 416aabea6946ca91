//! Measures a figure's run. A query is the `ask` of a guide, `count NAME` for one of the run's
//! counters, or an entry of [`HARMS`], [`TOTALS`] or [`TIMES`].

use tribunal_core::check::{ClientSummary, Harm};
use tribunal_core::event::{Fact, LogFact};
use tribunal_core::time::Duration;
use tribunal_core::trial::Outcome;

type Measure<T> = (&'static str, fn(&ClientSummary) -> T);

/// The queries that add up kinds of harm.
const HARMS: [(&str, &[Harm]); 4] = [
    ("duplicates", &[Harm::Duplicated]),
    ("failed sends", &[Harm::FailedSends]),
    ("records read again", &[Harm::Reprocessed]),
    ("missed records", &[Harm::Skipped, Harm::BeforeStart]),
];

const TOTALS: [Measure<u64>; 1] = [("peak lag", |it| {
    it.readers.iter().flat_map(|it| &it.lag).map(|it| it.peak).max().unwrap_or(0)
})];

/// Conditions compare these values in milliseconds.
const TIMES: [Measure<Option<Duration>>; 4] = [
    ("slowest send", |it| it.producers.iter().map(|it| it.longest_send.length).max()),
    ("longest lag", |it| it.readers.iter().flat_map(|it| &it.lag).map(|it| it.longest_wait).max()),
    ("time without leader", |it| it.topics.iter().map(|it| it.without_leader.length).max()),
    ("time without controller", |it| Some(it.without_quorum)),
];

/// The number of batches that leaders appended outside the internal topics.
const BATCHES: &str = "batches";

/// A measured value, as a condition compares it and as a sentence shows it.
#[derive(Clone, Debug)]
pub(super) struct Reading {
    pub value: String,
    pub text: String,
}

impl From<String> for Reading {
    fn from(value: String) -> Self {
        Self { text: value.clone(), value }
    }
}

pub(super) fn is_for_guide(query: &str) -> bool {
    let names = TOTALS.iter().map(|it| it.0).chain(TIMES.iter().map(|it| it.0));
    let mut names = names.chain(HARMS.map(|(name, _)| name));
    !(query == BATCHES || query.starts_with("count ") || names.any(|name| name == query))
}

/// Evaluates a query that a guide cannot ask.
pub(super) fn measure(query: &str, outcome: &Outcome) -> Option<Reading> {
    let summary = outcome.account.as_ref()?;
    if let Some((_, time)) = TIMES.iter().find(|(name, _)| *name == query) {
        let millis = time(summary).unwrap_or_default().as_millis();
        let text = match (millis, (millis + 50) / 100) {
            (..1_000, _) => format!("{millis} ms"),
            (_, tenths) if tenths % 10 == 0 => format!("{} s", tenths / 10),
            (_, tenths) => format!("{}.{} s", tenths / 10, tenths % 10),
        };
        return Some(Reading { value: millis.to_string(), text });
    }
    let is_batch = |fact: &Fact| {
        matches!(fact, Fact::Log(LogFact::RecordsAppended { partition, .. })
        if !outcome.verdict.names.partition(*partition).starts_with("__"))
    };
    let count = match query.strip_prefix("count ") {
        Some(name) => outcome.counts.by_name(name)?,
        None if query == BATCHES => {
            outcome.events().iter().filter(|it| is_batch(&it.fact)).count() as u64
        }
        None => match HARMS.iter().find(|(name, _)| *name == query) {
            Some((_, kinds)) => {
                kinds.iter().map(|kind| outcome.verdict.impact().total(*kind)).sum()
            }
            None => TOTALS.iter().find(|(name, _)| *name == query)?.1(summary),
        },
    };
    Some(count.to_string().into())
}

/// Returns the text between each pair of braces. It is a query, which a number to subtract and the
/// singular and plural of the following words can follow: `{QUERY - 10|order is|orders are}`.
pub(super) fn placeholders(sentence: &str) -> impl Iterator<Item = &str> {
    sentence.split('{').skip(1).filter_map(|rest| Some(rest.split_once('}')?.0))
}

pub(super) fn query_of(placeholder: &str) -> &str {
    let expression = placeholder.split('|').next().unwrap_or_default();
    expression.split(" - ").next().unwrap_or_default()
}

/// Returns the text that replaces a placeholder whose query has this reading.
pub(super) fn phrase(placeholder: &str, reading: &Reading) -> Option<String> {
    let mut parts = placeholder.split('|');
    let text = match parts.next()?.split_once(" - ") {
        Some((_, less)) => {
            reading.value.parse::<u64>().ok()?.checked_sub(less.parse().ok()?)?.to_string()
        }
        None => reading.text.clone(),
    };
    let words = parts.nth(usize::from(text != "1"));
    Some(words.map_or_else(|| text.clone(), |words| format!("{text} {words}")))
}
