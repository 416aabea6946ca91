//! Summarizes a run from the clients' perspective, like a program that logs its own sends and
//! responses.

use tribunal::event::{ClientFact, Event, Fact};
use tribunal::scenario::Scenario;
use tribunal::time::{Duration, Instant};
use tribunal::trial::Trial;

/// A run as its clients observed it.
pub struct ClientStats {
    /// The longest gap between two acknowledgments, across all producers.
    pub longest_pause: Duration,
    pub acknowledged: usize,
    pub failed: usize,
    pub unknown: usize,
    pub events: Vec<Event>,
}

/// Runs `tests/as-kafka/NAME.toml` with the given setting overrides.
pub fn measure(name: &str, seed: u64, settings: &[(&str, &str)]) -> ClientStats {
    let path = format!("{}/as-kafka/{name}.toml", env!("CARGO_MANIFEST_DIR"));
    let text = std::fs::read_to_string(&path).unwrap_or_else(|error| panic!("{path}: {error}"));
    let scenario = Scenario::read(&text, &path).unwrap_or_else(|error| panic!("{error}"));
    let settings: Vec<_> =
        settings.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect();
    let scenario =
        scenario.with_settings(&settings).unwrap_or_else(|error| panic!("{name}: {error}"));
    let outcome = Trial::new(&scenario).run(seed);
    let events = outcome.trace.expect("the run kept its trace").events;
    let count = |predicate: fn(&ClientFact) -> bool| {
        client_events(&events).filter(|(_, fact)| predicate(fact)).count()
    };
    let responses: Vec<Instant> = client_events(&events)
        .filter(|(_, fact)| matches!(fact, ClientFact::SendAcknowledged { .. }))
        .map(|(at, _)| at)
        .collect();
    let pauses = responses
        .iter()
        .zip(responses.iter().skip(1))
        .map(|(previous, next)| next.since(*previous));
    ClientStats {
        longest_pause: pauses.max().unwrap_or_default(),
        acknowledged: responses.len(),
        failed: count(|fact| {
            matches!(fact, ClientFact::SendFailed { .. } | ClientFact::SendRefused { .. })
        }),
        unknown: count(|fact| matches!(fact, ClientFact::SendUnknown { .. })),
        events,
    }
}

/// Returns the client events with their times.
pub fn client_events(events: &[Event]) -> impl Iterator<Item = (Instant, &ClientFact)> {
    events.iter().filter_map(|event| {
        if let Fact::Client(fact) = &event.fact { Some((event.at, fact)) } else { None }
    })
}
