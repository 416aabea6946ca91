//! Explains why an output topic does not have one record for each record in its input topic.
//!
//! A test names the two topics. A saved session does not, so they are recognized by their keys.
//! Because such an application may filter its input or write several outputs on purpose, only
//! failed sends and repeated fetches count as incidents there.

use super::super::statement::{Name, Statement, count_among, time};
use super::traffic::{Append, Content, Group, Traffic};
use super::{Incident, Mechanism, explain_each, incident, reads, writes};
use crate::check::Harm;
use crate::event::{Event, Fact, GroupFact, LeaveReason, TransactionFact};
use crate::ids::{ProcessId, TopicId};
use crate::sorted::{SortedMap, SortedSet, StableSort};
use crate::time::Duration;
use crate::trial::claims::{Counted, Filter, Occurrence};
use crate::trial::diagnosis::rules::CauseRule;
use crate::trial::remedies::catalog;
use crate::trial::verdict::OutputDifference;

/// The topics and names of the records that already have an incident.
pub(super) type Explained<'a> = SortedSet<(TopicId, &'a [u8])>;

const COMMIT_LATER: &str = "Commit an offset only after the output has been acknowledged, or \
                            commit both in one transaction. An automatic commit does not wait \
                            for the output.";

/// The longest time from a consumer's last commit to its LeaveGroup request.
const CLOSING_TIME: Duration = Duration::from_millis(100);
/// The time without a response after which a producer's queue may be full.
const SLOW_WRITE: Duration = Duration::from_millis(500);

/// The records of one topic that have the same name.
#[derive(Default)]
struct Records<'a> {
    contents: Vec<&'a Content<'a>>,
    /// The records that consumers can read, in the order in which they were appended.
    visible: Vec<&'a Append<'a>>,
    sends: Vec<&'a Event>,
}

type Topic<'a> = SortedMap<&'a [u8], Records<'a>>;

struct Pipeline<'a> {
    traffic: &'a Traffic<'a>,
    from: Name<'a>,
    to: Name<'a>,
    outputs: &'a Topic<'a>,
    /// The group that turns the inputs into outputs, unless several groups may do so.
    group: Option<&'a Group<'a>>,
    /// Whether there are as many outputs as inputs, in which case a missing output may only have
    /// the wrong key.
    has_equal_counts: bool,
    /// The incidents of the cluster.
    known: &'a [Incident],
}

pub(super) fn incidents<'a>(
    traffic: &'a Traffic<'a>,
    known: &[Incident],
) -> (Vec<Incident>, Explained<'a>) {
    let (mut found, mut explained) = (Vec::new(), Explained::new());
    let expected = traffic.run.verdict.expected_records.as_ref();
    if expected.is_some_and(|expected| expected.pairs.is_empty()) {
        return (found, explained);
    }
    let (topics, no_topic, none) = (by_name(traffic), Topic::new(), Records::default());
    let pairs: Vec<(TopicId, TopicId)> = match expected {
        Some(expected) => expected
            .pairs
            .iter()
            .filter_map(|(from, to)| traffic.topic(from).zip(traffic.topic(to)))
            .collect(),
        None => recognized_pairs(traffic, &topics),
    };
    let mut retried = SortedMap::<_, Vec<_>>::new();
    for position in traffic.tracker.duplicate_positions() {
        if let Some((content, _)) = traffic.record_at(position.partition, position.offset) {
            retried.entry((content.topic, content.name())).or_default().push(position);
        }
    }
    let allows_retries =
        expected.is_some_and(|expected| expected.allowed.contains(&Harm::Duplicated));
    for (from, to) in pairs {
        let [inputs, outputs] = [from, to].map(|topic| topics.get(&topic).unwrap_or(&no_topic));
        let group = processing_group(traffic, from, outputs);
        let count =
            |topic: &Topic<'_>| topic.values().map(|records| records.visible.len()).sum::<usize>();
        let has_equal_counts = count(inputs) == count(outputs);
        let pipeline = Pipeline {
            traffic,
            from: traffic.topic_name(from),
            to: traffic.topic_name(to),
            outputs,
            group,
            has_equal_counts,
            known,
        };
        let (mut missing, mut extra) = (Vec::new(), Vec::new());
        for name in inputs.keys().chain(outputs.keys()).collect::<SortedSet<_>>() {
            let [input, output] = [inputs, outputs].map(|topic| topic.get(name).unwrap_or(&none));
            let is_missing = output.visible.len() < input.visible.len();
            if is_missing
                && (expected.is_some()
                    || output.contents.iter().any(|content| writes::is_unwritten(traffic, content)))
            {
                explained.extend([(from, *name), (to, *name)]);
                missing.push((input, output));
            } else if output.visible.len() > input.visible.len() {
                extra.push((
                    input,
                    output,
                    retried.get(&(to, *name)).map_or(&[][..], Vec::as_slice),
                ));
            }
        }
        missing.stable_sort_by_key(|(input, _)| input.sends.first().map(|sent| sent.step));
        extra.stable_sort_by_key(|(_, output, _)| output.sends.first().map(|sent| sent.step));
        found.extend(explain_each(&missing, "input", |(input, output)| {
            pipeline.missing(input, output)
        }));
        found.extend(explain_each(&extra, "output", |(input, output, retries)| {
            match input.visible.len() {
                0 => pipeline.unexpected(input, output),
                count if output.visible.len() > count + retries.len() => {
                    pipeline.repeated(input, output)
                }
                // The retries have a separate incident unless the test allows them.
                _ if allows_retries => Some(Incident {
                    kind: Harm::Reprocessed,
                    ..writes::duplicate(traffic, *retries.first()?)?
                }),
                _ => None,
            }
        }));
    }
    found.retain(|incident| expected.is_some() || incident.mechanism.is_some());
    (found, explained)
}

/// Explains a difference from a baseline by the input's fetches and commits, and by the sends of
/// the expected output.
pub(super) fn for_difference<'a>(
    traffic: &'a Traffic<'a>,
    known: &[Incident],
    difference: &OutputDifference,
    sent: &[&'a Content<'a>],
) -> Option<Incident> {
    let (no_topic, mut output) = (Topic::new(), Records::default());
    sent.iter().for_each(|content| output.add(traffic, content));
    output.sends.stable_sort_by_key(|event| event.step);
    let input =
        difference.input.and_then(|(partition, offset)| traffic.record_at(partition, offset));
    let from = input.map(|(content, _)| content.topic);
    let pipeline = Pipeline {
        traffic,
        from: from.map(|from| traffic.topic_name(from)).unwrap_or_default(),
        to: difference.topic.clone().into(),
        outputs: &no_topic,
        group: from.and_then(|from| processing_group(traffic, from, &no_topic)),
        has_equal_counts: false,
        known,
    };
    let input = input.map(|(content, record)| Records {
        contents: vec![content],
        visible: vec![record],
        sends: Vec::new(),
    });
    match (difference.kind, input) {
        (Harm::MissingOutput, Some(input)) => {
            pipeline.dropped(&input, &output).or_else(|| pipeline.missing(&input, &output))
        }
        (Harm::DuplicateOutput, Some(input)) => pipeline.repeated(&input, &output),
        _ if output.visible.is_empty() => pipeline.unwritten(sent.first()?, None),
        _ => None,
    }
}

impl<'a> Records<'a> {
    /// Renders the number of records that consumers can read.
    fn count(&self) -> Statement {
        let digests = self.contents.iter().map(|content| content.record.digest).collect();
        let mut appends = Counted::from(Occurrence::Appends).with(Filter::Contents(digests));
        appends.filters.extend(self.contents.first().map(|content| Filter::Topic(content.topic)));
        count_among(appends, self.visible.len() as u64)
    }

    fn add(&mut self, traffic: &Traffic<'a>, content: &'a Content<'a>) {
        self.contents.push(content);
        self.visible.extend(content.appends.iter().filter(|append| traffic.is_visible(append)));
        self.sends.extend(content.attempts.iter().map(|attempt| attempt.event));
    }
}

fn by_name<'a>(traffic: &'a Traffic<'a>) -> SortedMap<TopicId, Topic<'a>> {
    let mut topics = SortedMap::<TopicId, Topic<'a>>::new();
    for content in traffic.contents.values() {
        let records = topics.entry(content.topic).or_default().entry(content.name()).or_default();
        records.add(traffic, content);
    }
    for records in topics.values_mut().flat_map(SortedMap::values_mut) {
        records.visible.stable_sort_by_key(|append| (append.event.step, append.offset));
        records.sends.stable_sort_by_key(|event| event.step);
    }
    topics
}

/// Pairs each topic with the consumed topic that had each of its keys earlier, if there is exactly
/// one such topic.
fn recognized_pairs(
    traffic: &Traffic<'_>,
    topics: &SortedMap<TopicId, Topic<'_>>,
) -> Vec<(TopicId, TopicId)> {
    let start = |records: &Records<'_>| records.sends.first().map(|sent| sent.step);
    let pair = |(to, outputs): (&TopicId, &Topic<'_>)| {
        let mut sources = topics.iter().filter(|(from, inputs)| {
            traffic.groups.values().any(|group| group.topics.contains(from))
                && outputs.iter().all(|(name, output)| {
                    inputs.get(name).is_some_and(|input| start(input) < start(output))
                })
        });
        let (from, _) = sources.next()?;
        sources.next().is_none().then_some((*from, *to))
    };
    topics.iter().filter_map(pair).collect()
}

fn processing_group<'a>(
    traffic: &'a Traffic<'a>,
    from: TopicId,
    outputs: &Topic<'_>,
) -> Option<&'a Group<'a>> {
    let mut groups: Vec<&Group<'_>> =
        traffic.groups.values().filter(|group| group.topics.contains(&from)).collect();
    if groups.len() > 1 {
        groups.retain(|group| {
            outputs
                .values()
                .flat_map(|output| &output.sends)
                .any(|sent| group.processes.contains(&sent.process))
        });
    }
    groups.pop().filter(|_| groups.is_empty())
}

impl Pipeline<'_> {
    fn missing(&self, input: &Records<'_>, output: &Records<'_>) -> Option<Incident> {
        let Self { traffic, from, to, group, .. } = self;
        let (label, last) = (input.contents.first()?.label(), *input.visible.last()?);
        if let Some(content) =
            output.contents.iter().find(|content| writes::is_unwritten(traffic, content))
        {
            // If several inputs have the same key, the input of this output is unknown.
            return self.unwritten(content, (input.visible.len() == 1).then_some(last));
        }
        let report = |subject: &str, event, symptom, mechanism| {
            Some(incident(Harm::MissingOutput, subject, event, symptom, mechanism))
        };
        let is_unread = |record: &&Append<'_>| {
            !traffic.has_unseen_reads && traffic.fetches_of(*group, record).is_empty()
        };
        let unread = [*input.visible.first()?, last].into_iter().find(is_unread);
        let counts = statement!(
            "{label} has {inputs} in {from}, but {outputs} in {to}.",
            label,
            inputs = input.count().of("record"),
            from,
            outputs = output.count(),
            to
        );
        let Some(group) = group else {
            let mechanism = unread.map(|_| {
                Mechanism::new(
                    CauseRule::NeverFetched,
                    statement!("No application fetched the record from {from}.", from),
                    [],
                )
                .with_advice(
                    "Check that the consumer is running, and which partitions and offsets it \
                     reads.",
                )
            });
            return report(to, unread.unwrap_or(last).event, counts, mechanism);
        };
        let reader = reads::reader_name(traffic, group);
        if let Some(record) = unread {
            let symptom = statement!(
                "{reader} never read {label} from {from}, so its output is missing from {to}.",
                reader,
                label,
                from,
                to
            );
            return report(
                group.name,
                record.event,
                symptom,
                reads::unfinished(traffic, group, record),
            );
        }
        let Some(commit) = group.commit_of(last) else {
            let symptom = statement!(
                "{reader} neither committed {label} nor wrote its output to {to}.",
                reader,
                label,
                to
            );
            // Without a commit, the input is reprocessed after a restart. The output is missing
            // only if that never happens.
            return report(group.name, last.event, symptom, reads::stopped_early(group, last));
        };
        let fetch = traffic
            .fetches_of(Some(group), last)
            .into_iter()
            .rfind(|fetch| fetch.step < commit.step);
        let Some(fetch) = fetch.filter(|_| output.sends.len() < input.visible.len()) else {
            return report(to, commit, counts, None);
        };
        let client = traffic.run.name(fetch.process);
        let symptom = match input.visible.len() {
            1 => statement!(
                "{client} committed {label} at {at} and never wrote its output to {to}.",
                client,
                label,
                at = time(commit),
                to
            ),
            _ => statement!(
                "{counts} {client} had committed the last input at {at}.",
                counts,
                client,
                at = time(commit)
            ),
        };
        let stop = reads::interruption(traffic, group, last, fetch).filter(|stop| {
            stop.rule == CauseRule::StoppedBeforeCommit
                && input.visible.len() == 1
                && !self.has_moved_on(last, stop.event)
        });
        let mechanism = if let Some(stop) = stop {
            let text = statement!(
                "{client} committed the input before it had sent the output, and then {action}. The \
                 group resumes after the committed input.",
                client,
                action = stop.action
            );
            Mechanism::new(CauseRule::CommitBeforeOutput, text, [fetch.step, stop.event.step])
        } else if self.has_equal_counts {
            return report(to, commit, counts, None);
        } else {
            let text = "The commit covered an input for which no output was ever sent, and a \
                        group does not read committed records again.";
            Mechanism::new(CauseRule::CommitWithoutOutput, text, [fetch.step])
        };
        report(&client, commit, symptom, Some(mechanism.with_advice(COMMIT_LATER)))
    }

    /// Explains an input that has an output without faults, but that was committed without a send
    /// since its last fetch.
    fn dropped(&self, input: &Records<'_>, output: &Records<'_>) -> Option<Incident> {
        let (traffic, group, record) = (self.traffic, self.group?, *input.visible.first()?);
        let commit = group.commit_of(record)?;
        let mut fetches = traffic.fetches_of(self.group, record);
        fetches.retain(|fetch| fetch.step < commit.step);
        let (first, fetch) = (*fetches.first()?, *fetches.last()?);
        if output.sends.iter().any(|sent| sent.step > fetch.step) {
            return None;
        }
        let client = traffic.run.name(fetch.process);
        // The end of the test interrupts every consumer.
        let last_fetch = traffic.fetches(self.group, record.partition).last()?.1.step;
        let stop = reads::interruption(traffic, group, record, fetch)
            .filter(|stop| stop.event.step < last_fetch);
        let is_broker_stop = |event: &&Event| {
            matches!((event.process, &event.fact), (ProcessId::Broker(_), Fact::World(_)))
        };
        let attempts = traffic.contents.values().flat_map(|content| &content.attempts);
        let slow = attempts
            .filter(|it| it.event.process == fetch.process && it.event.step < commit.step)
            .find_map(|it| {
                it.outcome
                    .filter(|end| end.step > fetch.step && end.at.since(it.event.at) > SLOW_WRITE)
            });
        let outage = traffic.changes_after(fetch.step).find(is_broker_stop).or(slow);
        let has_stopped = traffic.exit_after(fetch).is_some_and(|exit| exit.step < last_fetch);
        let failed = traffic
            .contents
            .values()
            .flat_map(|content| &content.attempts)
            .filter_map(writes::error_of)
            .filter(|(error, code)| {
                !code.is_retriable() && (fetch.step..commit.step).contains(&error.step)
            })
            .min_by_key(|(error, _)| error.step);
        let mechanism = match (stop, outage) {
            (None, _) if first.step < fetch.step => {
                let text = statement!(
                    "{client} fetched the input a second time, sent no output and committed it. \
                     That happens if a service marks an input as processed before its output is \
                     acknowledged, or keeps what the output needs only in memory.",
                    client
                );
                Mechanism::new(CauseRule::RedeliveryIgnored, text, [first.step, fetch.step])
                    .with_advice(
                        "Mark an input as processed only after its output has been acknowledged.",
                    )
            }
            (_, Some(outage)) if !has_stopped => {
                let text = statement!(
                    "A broker was unavailable, the output never reached Kafka, and {client} \
                     committed the input anyway. A send fails inside the client if it times out or \
                     the queue is full.",
                    client
                );
                Mechanism::new(CauseRule::CommitWithoutOutput, text, [fetch.step, outage.step])
                    .with_advice("Check the result of every send and flush before the commit.")
            }
            (Some(stop), _) => {
                let text = statement!(
                    "{client} committed the input before it had sent the output, and {action}. What it \
                     held only in memory was dropped, and the group resumes after the commit.",
                    client,
                    action = stop.action
                );
                Mechanism::new(CauseRule::CommitBeforeOutput, text, [fetch.step, stop.event.step])
                    .with_advice(COMMIT_LATER)
            }
            (None, _) => {
                let (error, code) = failed?;
                let text = statement!(
                    "Another send failed with {code}, and {client} then committed this input without \
                     having sent its output.",
                    code,
                    client
                );
                Mechanism::new(CauseRule::CommitWithoutOutput, text, [fetch.step, error.step])
                    .with_advice("After an error, seek back to the first input that has no output.")
            }
        };
        Some(incident(Harm::MissingOutput, &client, commit, Statement::default(), Some(mechanism)))
    }

    /// Returns whether the output of a later input was sent before `stop`, in which case the stop
    /// did not interrupt this input.
    fn has_moved_on(&self, input: &Append<'_>, stop: &Event) -> bool {
        let offsets =
            std::iter::successors(Some(input.offset.next()), |offset| Some(offset.next()))
                .take(super::EXAMINED_MAX);
        let later = offsets.filter_map(|offset| {
            self.outputs.get(self.traffic.record_at(input.partition, offset)?.0.name())
        });
        later
            .flat_map(|output| &output.sends)
            .any(|sent| (input.event.step..stop.step).contains(&sent.step))
    }

    /// Explains an output that was sent but cannot be read.
    fn unwritten(&self, output: &Content<'_>, input: Option<&Append<'_>>) -> Option<Incident> {
        let Self { traffic, to, .. } = self;
        let (attempt, label) = (output.attempts.last()?, output.label());
        let (sent, client) = (attempt.event, traffic.run.name(attempt.event.process));
        let report = |event, symptom, mechanism| {
            Some(incident(Harm::MissingOutput, &client, event, symptom, mechanism))
        };
        let symptom = statement!(
            "{client} sent the output for {label} with {acks} at {at}, but it is missing from {to}.",
            client,
            label,
            acks = attempt.acks.text(),
            at = time(sent),
            to
        );
        let Some(mut mechanism) = writes::unwritten(traffic, output) else {
            let losses: Vec<_> = self
                .known
                .iter()
                .filter(|it| it.kind == Harm::Lost && it.subject == client)
                .collect();
            let is_lost = attempt.outcome.is_some() && !losses.is_empty();
            let text = statement!(
                "The output was acknowledged with {acks} and then lost, so {client} had no reason to \
                 resend it.",
                acks = attempt.acks.text(),
                client
            );
            let mut mechanism = Mechanism::new(
                CauseRule::OutputLost,
                text,
                attempt.outcome.map(|event| event.step),
            );
            mechanism.candidates.extend(
                losses
                    .iter()
                    .flat_map(|loss| &loss.mechanism)
                    .flat_map(|cause| cause.candidates.clone()),
            );
            return report(sent, symptom, is_lost.then_some(mechanism));
        };
        let Some(commit) = self.group.zip(input).and_then(|(group, input)| group.commit_of(input))
        else {
            return report(sent, symptom, Some(mechanism));
        };
        let is_early = attempt.outcome.is_none_or(|outcome| commit.step < outcome.step);
        if is_early && mechanism.id != CauseRule::NoAcknowledgment {
            mechanism = mechanism.named(CauseRule::CommitBeforeOutput);
            let text = "The input was committed before its output was acknowledged.";
            mechanism = Mechanism::new(mechanism.id, text, []).and(Some(mechanism));
            mechanism.advice = Some(COMMIT_LATER.to_owned());
        } else if mechanism.id == CauseRule::AbandonedSend {
            mechanism = mechanism.named(CauseRule::IgnoredSendError);
            let commit =
                Mechanism::new(mechanism.id, "The input was committed after that error.", []);
            mechanism = mechanism.and(Some(commit));
        }
        if let Some((text, advice)) = self
            .context_of(sent, commit)
            .filter(|_| !is_early && mechanism.id == CauseRule::IgnoredSendError)
        {
            let context = Mechanism::new(mechanism.id, text, []);
            mechanism = mechanism.and(Some(context));
            mechanism.advice = Some(advice.to_owned());
        }
        let fetch = traffic
            .fetches_of(self.group, input?)
            .into_iter()
            .rfind(|fetch| fetch.step < commit.step);
        let consumer = traffic.run.name(fetch.unwrap_or(sent).process);
        report(
            commit,
            statement!(
                "{consumer} committed {label} at {at}, but its output is missing from {to}.",
                consumer,
                label,
                at = time(commit),
                to
            ),
            Some(mechanism),
        )
    }

    /// Returns a sentence and advice about the commit that followed a failed send.
    fn context_of(&self, sent: &Event, commit: &Event) -> Option<(&'static str, &'static str)> {
        let is_abort = |event: &Event| {
            matches!(&event.fact, Fact::Transaction(TransactionFact::TransactionChanged { now, .. })
                if now.state.is_commit() == Some(false))
        };
        let is_closing = |event: &&Event| {
            event.step > commit.step
                && event.at.since(commit.at) < CLOSING_TIME
                && matches!(
                    event.fact,
                    Fact::Group(GroupFact::MemberLeft { why: LeaveReason::Left, .. })
                )
        };
        if self
            .traffic
            .changes_after(sent.step)
            .take_while(|it| it.step < commit.step)
            .any(is_abort)
        {
            return Some((
                "The transaction was aborted, but the consumer did not go back.",
                "After an abort, seek back to the committed offsets and repeat the work.",
            ));
        }
        if !self.group?.events.iter().any(is_closing) {
            return (commit.at.since(sent.at) > SLOW_WRITE).then_some((
                "That commit came later, as an automatic or periodic commit does.",
                "Check the result of every send, and commit an offset only after its output has \
                 been acknowledged. An automatic commit does not wait for that.",
            ));
        }
        Some((
            "That commit came as the consumer was closed.",
            "Closing a consumer runs its revoke callback and its automatic commit. Commit only \
             offsets whose output has been acknowledged, even there.",
        ))
    }

    fn repeated(&self, input: &Records<'_>, output: &Records<'_>) -> Option<Incident> {
        let Self { traffic, from, to, .. } = self;
        let (first, last) = (*output.sends.first()?, *output.sends.last()?);
        let (client, label) = (traffic.run.name(last.process), output.contents.first()?.label());
        let inputs = input.count().of("record");
        let outputs = output.count();
        let symptom = statement!(
            "{client} repeated the output for {label}, which has {inputs} in {from} but {outputs} \
             in {to}.",
            client,
            label,
            inputs,
            from,
            outputs,
            to
        );
        let redelivery = |record: &&Append<'_>| {
            let first = output.sends.iter().find(|sent| sent.step > record.event.step)?;
            reads::redelivery(traffic, self.group?, record, [first, last])
        };
        let mechanism = self
            .aborted_input(input, output)
            .or_else(|| input.visible.iter().take(super::EXAMINED_MAX).find_map(redelivery));
        let mut found = incident(Harm::Reprocessed, &client, last, symptom, mechanism);
        found.evidence.extend(found.mechanism.is_none().then_some(first.step));
        Some(found)
    }

    fn unexpected(&self, input: &Records<'_>, output: &Records<'_>) -> Option<Incident> {
        let (sent, label) = (*output.sends.first()?, output.contents.first()?.label());
        let client = self.traffic.run.name(sent.process);
        let symptom = statement!(
            "{client} wrote {label} to {to} at {at}, but {from} has no such record.",
            client,
            label,
            to = self.to,
            at = time(sent),
            from = self.from
        );
        Some(incident(
            Harm::UnexpectedOutput,
            &client,
            sent,
            symptom,
            self.aborted_input(input, output),
        ))
    }

    /// Matches an output that followed the fetch of an aborted input, at a time when no committed
    /// input had the same name.
    fn aborted_input(&self, input: &Records<'_>, output: &Records<'_>) -> Option<Mechanism> {
        let sent = output
            .sends
            .first()
            .filter(|sent| input.visible.iter().all(|record| record.event.step > sent.step))?;
        input.contents.iter().flat_map(|content| &content.appends).find_map(|record| {
            let marker = writes::abort_of(self.traffic, record)?;
            let fetch = self
                .traffic
                .fetches_of(self.group, record)
                .into_iter()
                .find(|fetch| fetch.step < sent.step)?;
            let text = statement!(
                "{client} fetched an input whose transaction was aborted. A consumer returns such \
                 records with isolation.level=read_uncommitted.",
                client = self.traffic.run.name(fetch.process)
            );
            let mechanism = Mechanism::new(
                CauseRule::ReadUncommitted,
                text,
                [record.event.step, marker.step, fetch.step],
            );
            Some(mechanism.with_fix(
                self.traffic.run.for_client(fetch.process, catalog::READ_COMMITTED.into()),
            ))
        })
    }
}
