//! The optional requirements of an application test, such as the number of records in a topic.

use super::hidden_gaps::inputs_without_output;
use super::{FailureKey, Finding, OutputDifference};
use crate::check::Harm;
use crate::check::client_summary::applications::{
    Applications, Contents, Findings, Mismatch, TopicRecords,
};
use crate::config::nearest;
use crate::event::counted;
use crate::event::keys::{escaped, readable};
use crate::sorted::SortedSet;
use crate::time::Duration;
use crate::trace::Names;

/// The maximum number of wrong values that a failure lists.
const LISTED_MAX: usize = 3;

/// The results that an application or a service must produce, in addition to passing the default
/// checks.
///
/// ```
/// use tribunal::check::Harm;
/// use tribunal::trial::verdict::Requirements;
///
/// let requirements = Requirements::default()
///     .count("orders", 100)
///     .each("orders", "invoices")
///     .allow(Harm::Reprocessed);
/// # let _ = requirements;
/// ```
#[derive(Clone, Debug, Default)]
#[must_use]
#[non_exhaustive]
pub struct Requirements {
    counts: Vec<(String, u64)>,
    one_to_one: Vec<OneToOne>,
    last_values: Vec<(String, Contents)>,
    /// The topics that the test's runner has compared with a baseline, and the results.
    compared: Vec<(String, Requirement)>,
    differences: Vec<OutputDifference>,
    /// The differences from the baseline that its guarantee accepts.
    pub(super) accepted: Vec<Finding>,
    within: Option<Duration>,
    pub(super) allowed: Vec<Harm>,
}

#[derive(Clone, Debug)]
struct OneToOne {
    from: String,
    to: String,
    /// The input records and the output topic's name in messages, if the input topic is in another
    /// cluster.
    other_cluster: Option<(TopicRecords, String)>,
}

/// The parts of the [`Requirements`] that a diagnosis explains.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::trial) struct ExpectedRecords {
    pub counts: Vec<(String, u64)>,
    /// The input and output topics that are both in this cluster.
    pub pairs: Vec<(String, String)>,
    pub allowed: Vec<Harm>,
    pub differences: Vec<OutputDifference>,
}

/// The result of one of the [`Requirements`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Requirement {
    /// A clause that states the requirement, such as `orders has 400 records`.
    pub description: String,
    /// The failure, or `None` if the requirement is met.
    pub failure: Option<Finding>,
}

impl Requirements {
    /// Requires `topic` to contain exactly `records` records, apart from any duplicates that the
    /// test allows. No other check can detect records that were never sent.
    pub fn count(mut self, topic: &str, records: u64) -> Self {
        self.counts.push((topic.to_owned(), records));
        self
    }

    /// Requires exactly one record in the topic `to` for each record in the topic `from`. Records
    /// are matched by key, or by value if they have no key.
    pub fn each(mut self, from: &str, to: &str) -> Self {
        self.one_to_one.push(OneToOne {
            from: from.to_owned(),
            to: to.to_owned(),
            other_cluster: None,
        });
        self
    }

    /// Like [`Requirements::each`], but takes the `input` records from another cluster. `from` and
    /// `to` are the names to use in messages, and `topic` is the output topic in this cluster.
    pub fn each_of(mut self, input: TopicRecords, topic: &str, [from, to]: [&str; 2]) -> Self {
        self.one_to_one.push(OneToOne {
            from: from.to_owned(),
            to: topic.to_owned(),
            other_cluster: Some((input, to.to_owned())),
        });
        self
    }

    /// Requires the last value of each key in `topic` to equal `values`. Whitespace around an
    /// expected key or value is optional.
    pub fn last_values(mut self, topic: &str, values: Contents) -> Self {
        self.last_values.push((topic.to_owned(), values));
        self
    }

    /// Requires that no write waits longer than `limit` for its response, and that no record waits
    /// longer for a consumer group.
    pub fn within(self, limit: Duration) -> Self {
        Self { within: Some(limit), ..self }
    }

    /// Adds the result of comparing `topic` with a baseline. A failure comes with the difference
    /// that the diagnosis explains.
    #[doc(hidden)]
    pub fn compared(
        mut self,
        topic: &str,
        description: String,
        failure: Option<(Finding, OutputDifference)>,
    ) -> Self {
        let (failure, difference) = failure.unzip();
        self.compared.push((topic.to_owned(), Requirement { description, failure }));
        self.differences.extend(difference);
        self
    }

    /// Adds a difference from the baseline that is reported, but that does not fail the test.
    #[doc(hidden)]
    pub fn accepted(mut self, difference: Finding) -> Self {
        self.accepted.push(difference);
        self
    }

    /// Accepts a kind of problem that would otherwise fail the test.
    pub fn allow(mut self, problem: Harm) -> Self {
        self.allowed.push(problem);
        self
    }

    /// Returns whether a kind of problem has been passed to [`Requirements::allow`].
    #[must_use]
    pub fn allows(&self, problem: Harm) -> bool {
        self.allowed.contains(&problem)
    }

    /// Returns whether the requirements say which records the test must produce.
    #[doc(hidden)]
    #[must_use]
    pub fn is_specific(&self) -> bool {
        !(self.counts.is_empty()
            && self.one_to_one.is_empty()
            && self.last_values.is_empty()
            && self.compared.is_empty())
    }

    /// Returns whether the requirements say which records `topic` must have.
    pub(super) fn covers(&self, topic: &str) -> bool {
        self.counts.iter().any(|(name, _)| name == topic)
            || self.one_to_one.iter().any(|each| each.to == topic)
            || self.last_values.iter().any(|(name, _)| name == topic)
            || self.compared.iter().any(|(name, _)| name == topic)
    }

    /// Returns the topics that [`Requirements::each`] names as an input but never as an output.
    #[doc(hidden)]
    #[must_use]
    pub fn input_topics(&self) -> Vec<&str> {
        let is_output = |topic: &str| self.one_to_one.iter().any(|each| each.to == topic);
        let local = self.one_to_one.iter().filter(|each| each.other_cluster.is_none());
        let inputs: SortedSet<&str> =
            local.map(|each| each.from.as_str()).filter(|topic| !is_output(topic)).collect();
        inputs.into_iter().collect()
    }

    /// Returns the limit that [`Requirements::within`] has set.
    #[doc(hidden)]
    #[must_use]
    pub fn wait_limit(&self) -> Option<Duration> {
        self.within
    }

    pub(super) fn expected_records(&self, allowed: &[Harm]) -> ExpectedRecords {
        let local = self.one_to_one.iter().filter(|each| each.other_cluster.is_none());
        let pairs = local.map(|each| (each.from.clone(), each.to.clone())).collect();
        ExpectedRecords {
            counts: self.counts.clone(),
            pairs,
            allowed: allowed.to_vec(),
            differences: self.differences.clone(),
        }
    }

    pub(super) fn evaluate(
        &self,
        applications: &Applications,
        names: &Names,
        findings: &Findings,
        allowed: &[Harm],
    ) -> Vec<Requirement> {
        let allows_duplicates = allowed.contains(&Harm::Reprocessed);
        let duplicates = if allowed.contains(&Harm::Duplicated) {
            applications.duplicate_positions()
        } else {
            Vec::new()
        };
        let duplicates_in = |topic: &str| {
            duplicates.iter().filter(|it| names.topic(it.partition.topic) == topic).count() as u64
        };
        let counts = self.counts.iter().map(|(topic, expected)| {
            count(topic, *expected, duplicates_in(topic), applications, names)
        });
        let each = self
            .one_to_one
            .iter()
            .map(|each| each.evaluate(applications, names, allows_duplicates));
        let values = self
            .last_values
            .iter()
            .map(|(topic, values)| last_values(topic, values, applications, names));
        counts
            .chain(each)
            .chain(values)
            .chain(self.compared.iter().map(|(_, requirement)| requirement.clone()))
            .chain(self.within.map(|limit| within(limit, findings)))
            .collect()
    }
}

/// Returns a failure if a topic never existed. A misspelled topic has no records, so it would
/// otherwise match an empty expectation.
fn unknown_topic(check: &'static str, topic: &str, names: &Names) -> Option<Finding> {
    let known = || names.topics().map(|(_, name)| name);
    known().all(|name| name != topic).then(|| {
        let hint = nearest(topic, known())
            .map(|suggestion| format!(" (did you mean `{suggestion}`?)"))
            .unwrap_or_default();
        Finding::new(check, Harm::UnknownTopic, format!("there is no topic `{topic}`{hint}"))
            .about(topic)
    })
}

/// `allowed_duplicates` is the number of the topic's records that are duplicates and that the test
/// accepts.
fn count(
    topic: &str,
    expected: u64,
    allowed_duplicates: u64,
    applications: &Applications,
    names: &Names,
) -> Requirement {
    let found = applications.count(names, topic);
    let mismatch_failure =
        (!(expected..=expected.saturating_add(allowed_duplicates)).contains(&found)).then(|| {
            let summary = format!("{topic} has {} instead of {expected}", counted(found, "record"));
            let detail =
                format!("expected {} in `{topic}`, but found {found}", counted(expected, "record"));
            Finding::new("count", FailureKey::new(Harm::WrongCount, topic.to_owned()), summary)
                .with_detail(detail)
                .about(topic)
        });
    Requirement {
        description: format!("{topic} has {}", counted(expected, "record")),
        failure: unknown_topic("count", topic, names).or(mismatch_failure),
    }
}

impl OneToOne {
    fn evaluate(
        &self,
        applications: &Applications,
        names: &Names,
        allows_duplicates: bool,
    ) -> Requirement {
        let from = &self.from;
        let (input, to) = self
            .other_cluster
            .clone()
            .unwrap_or_else(|| (applications.records(names, from), self.to.clone()));
        let output = applications.records(names, &self.to);
        let (compared, quantifier) =
            (input.compare(&output), if allows_duplicates { "at least one" } else { "one" });
        let is_same = *from == to;
        let empty = (compared.read == 0 || is_same).then(|| {
            let reason =
                if is_same { "is both the input and the output" } else { "has no records" };
            let summary = format!("{from} {reason}, so there is nothing to compare with {to}");
            Finding::new("each", Harm::NothingTested, summary).about(from)
        });
        let mismatch_failure = input.first_mismatch(&output, allows_duplicates).map(|mismatch| {
            let (kind, found) = describe_mismatch(&mismatch, from);
            let differences = compared.differences(allows_duplicates).join("; ");
            let mut detail = format!(
                "expected {quantifier} record in `{to}` for each record in `{from}`, but {found}"
            );
            if compared.missing.len()
                + compared.unknown.len()
                + if allows_duplicates { 0 } else { compared.repeated.len() }
                > 1
            {
                detail = format!("{detail}. In total: {differences}");
            }
            let summary = format!(
                "expected {quantifier} record in {to} for each record in {from}, but found {}",
                escaped(differences.as_bytes())
            );
            let step = applications
                .last_sent(names, &self.to, &mismatch)
                .or_else(|| applications.last_sent(names, from, &mismatch));
            Finding::new("each", kind, summary).with_detail(detail).about(&to).at(step)
        });
        let unknown_input =
            unknown_topic("each", from, names).filter(|_| self.other_cluster.is_none());
        Requirement {
            description: format!(
                "{to} has {quantifier} record for each of the {} in {from}",
                counted(compared.read, "record")
            ),
            failure: unknown_input
                .or_else(|| unknown_topic("each", &self.to, names))
                .or(empty)
                .or(mismatch_failure)
                .or_else(|| self.hidden_gap(applications, names)),
        }
    }

    fn hidden_gap(&self, applications: &Applications, names: &Names) -> Option<Finding> {
        let Self { from, to, other_cluster: None } = self else { return None };
        let [inputs, outputs] = [from, to].map(|topic| applications.stored_records(names, topic));
        let missing = inputs_without_output(&inputs, &outputs);
        let first = missing.first()?;
        let key = readable(first.key.as_deref().unwrap_or_default(), 60);
        let value = applications.values.apply(first.value.as_deref().unwrap_or_default());
        let value = readable(&value, 60);
        let summary = format!(
            "{to} has no output for {} in {from}, starting with {value}, although its key {key} \
             has duplicates",
            counted(missing.len(), "record")
        );
        Some(Finding::new("each", Harm::MissingOutput, summary).about(to))
    }
}

/// Classifies a mismatch and describes it with a clause such as ``key `k838` has 2``. `from` is the
/// input topic.
fn describe_mismatch(mismatch: &Mismatch, from: &str) -> (Harm, String) {
    let Mismatch { name, is_key, inputs, outputs, .. } = mismatch;
    let subject = format!("{} `{name}`", if *is_key { "key" } else { "value" });
    let kind = if outputs < inputs { Harm::MissingOutput } else { Harm::DuplicateOutput };
    match (inputs, outputs) {
        (0, _) => (Harm::UnexpectedOutput, format!("{subject} does not occur in `{from}`")),
        (_, 0) => (kind, format!("{subject} has none")),
        (1, _) => (kind, format!("{subject} has {outputs}")),
        _ => (kind, format!("{subject} has {outputs} instead of {inputs}")),
    }
}

fn last_values(
    topic: &str,
    expected: &Contents,
    applications: &Applications,
    names: &Names,
) -> Requirement {
    let found = applications.contents(names, topic);
    let expected = &without_padding(expected, &found);
    let text = |bytes: &[u8]| {
        let quote = if bytes.is_empty() || bytes.trim_ascii() != bytes { "\"" } else { "" };
        format!("{quote}{}{quote}", escaped(bytes))
    };
    let mut differences = Vec::new();
    for (key, value) in expected {
        match found.get(key) {
            Some(other) if other == value => {}
            Some(other) => differences.push(format!(
                "{} is {} instead of {}",
                text(key),
                text(&applications.values.compared(other)),
                text(&applications.values.compared(value))
            )),
            None => differences.push(format!("{} is missing", text(key))),
        }
    }
    differences.extend(
        found
            .keys()
            .filter(|key| !expected.contains_key(*key))
            .map(|key| format!("{} is unexpected", text(key))),
    );
    let without_key = applications.without_key(names, topic);
    if without_key > 0 {
        differences.push(format!("found {} without a key", counted(without_key, "record")));
    }
    let mismatch_failure = (!differences.is_empty()).then(|| {
        let listed =
            differences.iter().take(LISTED_MAX).map(String::as_str).collect::<Vec<_>>().join("; ");
        let omitted = differences.len().saturating_sub(LISTED_MAX);
        let omitted = if omitted > 0 { format!("; and {omitted} more") } else { String::new() };
        Finding::new(
            "expect",
            Harm::WrongValues,
            format!("the last values in {topic} are not as expected: {listed}{omitted}"),
        )
    });
    // An empty expectation is met if tombstones have deleted every key, but not if nothing was ever
    // written.
    let empty = (applications.count(names, topic) == 0).then(|| {
        Finding::new(
            "expect",
            Harm::NothingTested,
            format!("{topic} has no records, so there are no values to compare"),
        )
    });
    Requirement {
        description: format!(
            "the last values of {} in {topic} are as expected",
            counted(expected.len(), "key")
        ),
        failure: unknown_topic("expect", topic, names)
            .or(mismatch_failure)
            .or(empty)
            .map(|failure| failure.about(topic)),
    }
}

/// Removes the whitespace around each expected key and value, unless the topic has the key or value
/// with that whitespace.
fn without_padding(expected: &Contents, found: &Contents) -> Contents {
    let mut values = Contents::new();
    for (key, value) in expected {
        let trimmed = key.trim_ascii();
        // Two keys must not collapse into one, because one of their values would then be ignored.
        let is_exact = found.contains_key(key)
            || expected.contains_key(trimmed)
            || values.contains_key(trimmed);
        let key = if is_exact { key } else { trimmed };
        let value = if found.get(key) == Some(value) { value } else { value.trim_ascii() };
        values.insert(key.to_vec(), value.to_vec());
    }
    values
}

fn within(limit: Duration, findings: &Findings) -> Requirement {
    let slowest =
        findings.slowest.iter().max_by_key(|(_, wait)| **wait).filter(|(_, wait)| **wait > limit);
    let too_slow = if findings.longest_wait > limit {
        Some(format!("a write waited {} for its response", seconds(findings.longest_wait)))
    } else {
        slowest.map(|(group, wait)| {
            format!(
                "a record waited {} for group {} to commit its offset",
                seconds(*wait),
                escaped(group.as_bytes())
            )
        })
    };
    let failure = too_slow.map(|summary| Finding::new("within", Harm::TooSlow, summary));
    Requirement { description: format!("no wait exceeded {}", seconds(limit)), failure }
}

fn seconds(time: Duration) -> String {
    let tenths = time.0.saturating_add(50_000) / 100_000;
    format!("{}.{} s", tenths / 10, tenths % 10)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn contents(pairs: &[(&str, &str)]) -> Contents {
        pairs.iter().map(|(key, value)| ((*key).into(), (*value).into())).collect()
    }

    #[test]
    fn ignores_whitespace_around_expected_entries() {
        let found = contents(&[("pans", "3"), ("pots", "12"), (" padded ", " 1")]);
        assert_eq!(
            without_padding(
                &contents(&[("pans ", " 3"), ("\tpots", "12\t"), (" padded ", " 1")]),
                &found
            ),
            found
        );
    }

    #[test]
    fn keys_are_not_trimmed_if_they_differ_only_in_whitespace() {
        let expected = contents(&[("pans", "3"), ("pans ", "4")]);
        assert_eq!(without_padding(&expected, &contents(&[("pans", "4")])), expected);
    }

    #[test]
    fn latency_limit_is_compared_with_longest_write_wait() {
        let findings =
            Findings { longest_wait: Duration::from_millis(3_300), ..Findings::default() };
        let summary = |limit| {
            within(Duration::from_secs(limit), &findings).failure.map(|failure| failure.summary)
        };
        assert_eq!(summary(4), None);
        assert_eq!(summary(3).as_deref(), Some("a write waited 3.3 s for its response"));
    }
}
