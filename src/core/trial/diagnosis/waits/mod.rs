//! Divides a wait by the reasons that were recorded for it, and follows the largest parts to their
//! origins.
//!
//! The reasons come from the trace or from a replay (`stored`), or else from the few events that
//! show a state (`observed`). `phrases` renders a reason, and `rules` adds Kafka's rule and the
//! remedies.
//!
//! Invariant: the parts add up to the wait. Time without a recorded reason is a part too.
//!
//! Tests: `tests/runs/diagnosis/recorded_waits.rs`.

mod observed;
mod phrases;
mod queue;
mod rules;
pub(crate) mod stored;

use super::statement::Statement;
use std::cmp::Reverse;

pub(super) use tribunal_model::internal::Work;
use tribunal_model::internal::{
    ClientReason, ConsumerReason, PartitionReason, Wait, WaitLog, WaitReason, WaitSpan,
};

use super::period::Period;
use super::rules::CauseRule;
use super::run::{Run, seconds};
use super::{Incident, Mechanism};
use crate::check::Harm;
use crate::check::Subject;
use crate::ids::ProcessId;
use crate::sorted::StableSort;
use crate::time::{Duration, Instant};
use crate::trace::excerpt::NOTABLE_DELAY;
use crate::trial::claims::Claim;
use phrases::Phrases;
pub use phrases::{describe_wait, describe_work};

/// A part of a wait that has one reason.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct WaitPeriod {
    pub from: Instant,
    pub to: Instant,
    /// A clause that states the reason.
    pub reason: String,
    /// A shorter phrase, such as `for b2`.
    pub brief: Option<String>,
}
pub(super) use queue::queueing;

/// The number of parts that always get a separate line.
const PARTS_MAX: usize = 3;
/// The number of origins that a report names for one wait.
const ORIGINS_MAX: usize = 2;
/// A report names another origin only if it accounts for this fraction of the wait.
const NOTABLE_FRACTION: u64 = 5;
/// Origins below this fraction of a wait are never named, and their remedies are not tried.
const MINOR_FRACTION: u64 = 20;

/// A part of a wait, which lasted as long as a process reported the same reason.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct WaitPart {
    pub length: Duration,
    /// A phrase such as `for a response from b1`, or `None` if no reason was recorded.
    pub reason: Option<String>,
    /// Sentences that follow this part to other processes and to faults, with the longest first.
    pub origins: Vec<String>,
    pub(super) claims: Vec<Claim>,
}

/// The spans of a wait that have something in common.
struct Share<'a, K> {
    key: K,
    length: Duration,
    longest: WaitSpan<'a>,
}

/// Adds up the spans by a key, and returns the longest share first.
fn shares<'a, K: PartialEq>(
    spans: &[WaitSpan<'a>],
    key: impl Fn(&[Wait]) -> Option<K>,
) -> Vec<Share<'a, K>> {
    let mut all = Vec::<Share<'a, K>>::new();
    for span in spans {
        let Some(key) = key(span.chain) else { continue };
        match all.iter_mut().rfind(|share| share.key == key) {
            Some(share) => {
                share.length = share.length.plus(span.length);
                share.longest = std::cmp::max_by_key(*span, share.longest, |it| it.length);
            }
            None => all.push(Share { key, length: span.length, longest: *span }),
        }
    }
    all.stable_sort_by_key(|share| Reverse(share.length));
    all
}

/// The recorded spans of one wait.
struct Recorded<'a> {
    run: &'a Run<'a>,
    work: &'a Work,
    period: Period,
    spans: Vec<WaitSpan<'a>>,
    /// Whether the spans come from the events, so that no annotation confirms their lengths.
    is_observed: bool,
}

fn with_recorded<T>(
    run: &Run<'_>,
    work: &Work,
    period: Period,
    read: impl FnOnce(&Recorded<'_>) -> T,
) -> Option<T> {
    let recorded = run.waits()?;
    let observed: Option<WaitLog> = (recorded.end.0 <= period.from.0.midpoint(period.to.0))
        .then(|| observed::log(run, work, period));
    let spans = observed.as_ref().unwrap_or(recorded).spans(work, period.from, period.to);
    Some(read(&Recorded { run, work, period, spans, is_observed: observed.is_some() }))
}

/// Explains a wait that is one step in the cause of another incident.
pub(super) fn explain(run: &Run<'_>, work: &Work, period: Period) -> Option<Mechanism> {
    with_recorded(run, work, period, |wait| {
        let origins = wait.origins(&wait.spans);
        let explained = Duration(origins.iter().map(|it| it.length.0).sum());
        let longest =
            origins.first().filter(|_| explained >= NOTABLE_DELAY && wait.is_notable(explained))?;
        // The state can have lasted longer than this wait, so the sentence says when the wait ended.
        let scope = format!(" before {}", period.to);
        let mut cause = wait.with_remedies(wait.mechanism(&longest.key, longest.longest, &scope));
        cause.waited = wait.parts(&wait.subject()).0;
        Some(cause)
    })?
}

/// Like [`explain`], but accepts a reason that leads nowhere, such as a response that is slow.
pub(super) fn longest_reason(run: &Run<'_>, work: &Work, period: Period) -> Option<Mechanism> {
    explain(run, work, period).or_else(|| {
        with_recorded(run, work, period, |wait| {
            let longest = shares(&wait.spans, |chain| Some(chain.to_vec())).into_iter().next()?;
            let scope = format!(" before {}", period.to);
            let mut cause = wait.mechanism(&longest.key, longest.longest, &scope);
            cause.waited = wait.parts(&wait.subject()).0;
            Some(cause.named(CauseRule::RecordedWait))
        })?
    })
}

/// Returns the work of a violation's subject that was blocked for the longest time in a period.
pub(super) fn blocked_work(run: &Run<'_>, subject: &Subject, period: Period) -> Option<Work> {
    let log = run.waits()?;
    let is_own = |work: &&Work| match work {
        Work::Write(client, partition) => {
            subject.process == Some(*client)
                && subject.partition.is_none_or(|own| own == *partition)
        }
        Work::Send(client)
        | Work::Call(client)
        | Work::Poll(client)
        | Work::Heartbeat(client)
        | Work::Commit(client) => subject.process == Some(*client),
        Work::Read(reader, partition) => {
            let is_reader =
                subject.process.is_some_and(|client| run.name(client) == reader.as_str());
            (is_reader || subject.group.as_ref() == Some(reader))
                && subject.partition.is_none_or(|own| own == *partition)
        }
        Work::Rebalance(group) => subject.group.as_ref() == Some(group),
        Work::Transaction(partition, _) | Work::Leader(partition) => {
            subject.partition == Some(*partition)
        }
        Work::InSync(broker) => subject.process == Some(ProcessId::Broker(*broker)),
        Work::Quorum => *subject == Subject::default(),
    };
    let blocked = |work: &Work| {
        let spans = log.spans(work, period.from, period.to);
        spans.iter().filter(|span| !span.chain.is_empty()).map(|span| span.length.0).sum::<u64>()
    };
    let works = log.works.iter().map(|(work, _)| work).filter(is_own);
    let (length, work) =
        works.map(|work| (blocked(work), work)).max_by_key(|(length, _)| *length)?;
    (length >= period.length().0 / NOTABLE_FRACTION).then(|| work.clone())
}

impl Incident {
    /// Gives an incident that is a wait its parts and its cause.
    pub(super) fn waiting_for(mut self, run: &Run<'_>, work: &Work) -> Self {
        let found =
            with_recorded(run, work, self.period, |it| (it.parts(&self.subject), it.periods()));
        ((self.waited, self.mechanism), self.wait_periods) = found.unwrap_or_default();
        self.work = Some(work.clone());
        self
    }

    /// Gives a failed call the parts of its wait, and a wait without a cause its longest reason.
    pub(super) fn complete_breakdown(&mut self, run: &Run<'_>) {
        if let Some(work) =
            self.work.as_ref().filter(|_| self.mechanism.is_none() && !self.has_hypothesis())
        {
            self.mechanism = longest_reason(run, work, self.period);
        }
        let Some(cause) = &self.mechanism else { return };
        let length: u64 = cause.waited.iter().map(|part| part.length.0).sum();
        let is_queued = cause.has_rule(CauseRule::ProducerQueue);
        if (self.kind == Harm::FailedSends || is_queued) && length >= super::period::MIN_WAIT.0 {
            self.waited.clone_from(&cause.waited);
        }
    }
}

impl Recorded<'_> {
    /// Adds up spans by their chain, without the reasons between which a retrying client alternates.
    fn origins<'s>(&self, spans: &[WaitSpan<'s>]) -> Vec<Share<'s, Vec<Wait>>> {
        let is_routine = |wait: &Wait| match wait.1 {
            WaitReason::Client(ClientReason::Metadata) => !matches!(self.work, Work::Send(_)),
            WaitReason::Consumer(ConsumerReason::Joining | ConsumerReason::CommittedOffset)
            | WaitReason::Client(
                ClientReason::Backoff(_)
                | ClientReason::Sequence
                | ClientReason::Response(_)
                | ClientReason::Connection(_),
            ) => true,
            WaitReason::Partition(_, PartitionReason::Session(_)) => {
                phrases::is_below_limit(self.run, *wait, self.period.length())
            }
            _ => false,
        };
        shares(spans, |chain| {
            Some(Vec::from_iter(chain.iter().copied().filter(|it| !is_routine(it))))
                .filter(|it| !it.is_empty())
        })
    }

    /// Returns the name of the client whose work waited, or an empty string.
    fn subject(&self) -> String {
        match self.work {
            Work::Write(client, _)
            | Work::Send(client)
            | Work::Call(client)
            | Work::Commit(client) => self.run.name(*client).into_owned(),
            _ => String::new(),
        }
    }

    fn is_notable(&self, length: Duration) -> bool {
        length.0 >= self.period.length().0 / NOTABLE_FRACTION
    }

    /// Returns the time in which the chain began with `first` and had all of `waits`.
    fn time(&self, first: Option<Wait>, waits: &[Wait], claims: &mut Vec<Claim>) -> Duration {
        let spans = self.spans.iter().filter(|span| {
            first.is_none_or(|it| span.chain.first() == Some(&it))
                && waits.iter().all(|it| span.chain.contains(it))
        });
        let length = Duration(spans.map(|span| span.length.0).sum());
        if !self.is_observed {
            let Period { from, to } = self.period;
            claims.push(Claim::Time {
                work: self.work.clone(),
                from,
                to,
                first,
                waits: waits.to_vec(),
                length,
            });
        }
        length
    }

    fn mechanism(&self, waits: &[Wait], span: WaitSpan<'_>, scope: &str) -> Mechanism {
        let mut phrases = Phrases::new(self, span.at);
        let length = self.time(None, waits, &mut phrases.claims);
        let sentences = phrases.chain(&format!("For {}{scope}", seconds(length)), waits);
        // A link makes no sense without the others, so each has the claims of the whole chain.
        let links =
            sentences.into_iter().map(|text| Statement::rendered(text, phrases.claims.clone()));
        rules::for_chain(self, waits, span).about_wait(links.collect())
    }

    /// Adds the remedies of the shorter origins, which can decide the wait once the longest is gone.
    fn with_remedies(&self, mut cause: Mechanism) -> Mechanism {
        let origins = self.origins(&self.spans);
        for origin in origins
            .iter()
            .take(4)
            .filter(|it| it.length.0 >= self.period.length().0 / MINOR_FRACTION)
        {
            cause = cause.with_fixes_of(rules::for_chain(self, &origin.key, origin.longest));
        }
        cause
    }

    /// Returns the periods in which the wait had the same origin, apart from the brief ones.
    fn periods(&self) -> Vec<WaitPeriod> {
        let mut periods = Vec::<(Period, Wait)>::new();
        for span in &self.spans {
            // The lane of the faults already shows the end of a chain.
            let is_reason = |it: &&Wait| !matches!(it.1, WaitReason::Fault(..));
            let Some(&wait) = span.chain.iter().rfind(is_reason).or(span.chain.first()) else {
                continue;
            };
            let end = span.at.plus(span.length);
            match periods.last_mut() {
                Some((period, known)) if *known == wait => period.to = end,
                _ => periods.push((Period::new(span.at, end), wait)),
            }
        }
        periods.retain(|(it, _)| it.length().0 >= self.period.length().0 / MINOR_FRACTION);
        let names = &self.run.verdict.names;
        let describe = |(Period { from, to }, wait): (Period, Wait)| WaitPeriod {
            from,
            to,
            reason: describe_wait(names, self.run.events, wait),
            brief: phrases::awaited(names, wait.1),
        };
        periods.into_iter().map(describe).collect()
    }

    fn parts(&self, subject: &str) -> (Vec<WaitPart>, Option<Mechanism>) {
        let mut parts = Vec::<WaitPart>::new();
        let mut named = Vec::<(Vec<Wait>, WaitSpan<'_>)>::new();
        for Share { key: first, longest, .. } in shares(&self.spans, |chain| chain.first().copied())
        {
            let own = Vec::from_iter(
                self.spans.iter().filter(|it| it.chain.first() == Some(&first)).copied(),
            );
            let mut phrases = Phrases::new(self, longest.at);
            let length = self.time(Some(first), &[], &mut phrases.claims);
            let reason = phrases.part(first, subject) + &phrases.timeouts(&own);
            let mut origins = Vec::new();
            let all = self.origins(&own);
            let explained: u64 = all.iter().map(|it| it.length.0).sum();
            // A wait that has many small parts needs the origin of one of them.
            let is_open = named.is_empty()
                || parts.iter().all(|part| {
                    part.origins.is_empty() && part.length.0 < self.period.length().0 / 2
                });
            let is_main = is_open && explained >= self.period.length().0 / MINOR_FRACTION;
            let earlier = named.len();
            for Share { key: waits, length: share, longest } in all {
                let is_wanted = is_main && named.len() == earlier || self.is_notable(share);
                if !is_wanted || named.len() == ORIGINS_MAX || parts.len() >= PARTS_MAX {
                    break;
                }
                if named.iter().any(|(earlier, _)| waits.iter().all(|it| earlier.contains(it))) {
                    continue;
                }
                if let rest @ [_, ..] = waits.strip_prefix(&[first]).unwrap_or(&waits) {
                    phrases.at = longest.at;
                    let share = seconds(self.time(Some(first), rest, &mut phrases.claims));
                    let when = if share == seconds(length) {
                        "During".to_owned()
                    } else {
                        format!("For {share} of")
                    };
                    origins.extend(phrases.chain(&format!("{when} that time"), rest));
                }
                named.push((waits, longest));
            }
            parts.push(WaitPart { length, reason: Some(reason), origins, claims: phrases.claims });
        }
        let rest = self.period.length().0 - parts.iter().map(|it| it.length.0).sum::<u64>();
        if rest > 0 && !parts.is_empty() {
            parts.push(WaitPart::unexplained(Duration(rest)));
            parts.stable_sort_by_key(|part| Reverse(part.length));
        }
        let causes = named.iter().map(|(waits, span)| self.mechanism(waits, *span, ""));
        (parts, causes.reduce(|all, next| all.and(Some(next))).map(|it| self.with_remedies(it)))
    }
}

impl WaitPart {
    pub(super) fn unexplained(length: Duration) -> Self {
        Self { length, reason: None, origins: Vec::new(), claims: Vec::new() }
    }
}

/// Returns the lines of a report. The short parts are added up, as long as their sum is shorter than
/// the longest part.
pub(super) fn lines(parts: &[WaitPart]) -> Vec<String> {
    let mut rest: u64 = parts.iter().map(|part| part.length.0).sum();
    let least = rest / 100;
    let longest = parts.first().map_or(0, |part| part.length.0);
    let mut lines = Vec::new();
    for (index, part) in parts.iter().enumerate() {
        let is_short = index >= PARTS_MAX || part.length.0 < least;
        if part.origins.is_empty() && is_short && rest < longest {
            continue;
        }
        rest -= part.length.0;
        let reason = part.reason.as_deref().unwrap_or("for no recorded reason");
        lines.push(format!("{} {reason}", seconds(part.length)));
        lines.extend(part.origins.iter().cloned());
    }
    if rest > least {
        lines.push(format!("{} in shorter waits", seconds(Duration(rest))));
    }
    lines
}
