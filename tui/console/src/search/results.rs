//! The JSON Lines file that `--results` writes and `merge` reads.
//!
//! The first line of a results file describes the search. Each later line holds the results of the
//! runs since the previous line. Killing a search therefore loses only about one second of work.
//! Files from any number of machines can be merged by adding up the results in their lines.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use serde_json::json;
use tribunal_core::check::RecordAccount;
use tribunal_core::check::{Counts, KnownKafkaBug};
use tribunal_core::coverage::MARKS;
use tribunal_core::internal::GuaranteeTotals;
use tribunal_core::scenario::Scenario;
use tribunal_core::time::Duration;
use tribunal_core::trace::REVISION;
use tribunal_core::trace::internal::RunReference;
use tribunal_core::trial::batch::{
    Batch, Duplicates, Failure, FailureKey, LittleWork, Loss, ProtectedDisks, Wait,
};
use tribunal_core::trial::verdict::Verdict;

use super::commands::reported_seeds;
use super::rerun::RerunCommand;
use crate::fingerprint::failure_names;
use crate::guarantees::StoredGuarantees;
use crate::output::escape_line;
use tribunal_core::check::Harm;

/// The first line of a results file, which describes the search.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ResultsHeader {
    /// The scenario's name.
    pub explore: String,
    /// The Tribunal version. Different versions may produce different runs for the same seed.
    pub version: String,
    /// The scenario name or path that the user passed. `arguments` holds the command-line arguments
    /// that follow the seed, and `text` holds the scenario's full text.
    pub scenario: String,
    pub arguments: String,
    pub text: String,
    /// The half-open range of seeds, or `None` if the search has a time limit.
    pub seeds: Option<[u64; 2]>,
    /// The zero-based shard index and the total number of shards.
    pub shard: [u64; 2],
    /// The simulator revision that began the search, or `None` if the file predates revisions.
    pub revision: Option<u32>,
}

impl ResultsHeader {
    pub fn rerun(&self) -> RerunCommand {
        RerunCommand {
            scenario: escape_line(&self.scenario).into_owned(),
            arguments: escape_line(&self.arguments).into_owned(),
        }
    }

    pub(super) fn reference(&self) -> RunReference {
        RerunCommand { scenario: self.scenario.clone(), arguments: self.arguments.clone() }.decode()
    }

    /// Returns whether two files belong to the same search. The scenario paths and descriptions in
    /// the two files may differ.
    pub fn is_same_search(&self, other: &Self) -> bool {
        let arguments = |header: &Self| header.reference().options();
        let read = |header: &Self| {
            Scenario::read_stored(&header.text, &header.explore, header.revision).ok()
        };
        let is_same_scenario =
            || read(self).zip(read(other)).is_some_and(|(this, other)| this.behaves_like(&other));
        (&self.explore, &self.version, arguments(self))
            == (&other.explore, &other.version, arguments(other))
            && (self.text == other.text || is_same_scenario())
    }
}

/// Serializes the results of a batch of runs as one line of a results file.
pub fn format_line(batch: &Batch) -> String {
    format_line_with(batch, &BTreeMap::new())
}

/// Like [`format_line`], but also stores the digests of the runs that a report can name. `digests`
/// is indexed by seed.
pub(super) fn format_line_with(batch: &Batch, digests: &BTreeMap<u64, u64>) -> String {
    let reported: BTreeSet<u64> = reported_seeds(batch).collect();
    let digests = reported.iter().filter_map(|seed| Some((*seed, REVISION, *digests.get(seed)?)));
    let failures = batch.failures.iter().map(|Failure { seed, check, detail }| {
        (*seed, (*check).to_owned(), detail.clone(), batch.lengths.get(seed).copied())
    });
    let failure_kinds = batch.failures_with_kinds().map(|(_, kind)| kind.map(StoredKind::new));
    let losses = batch.losses.iter().map(|loss| (loss.seed, loss.records, loss.detail.clone()));
    let waits = batch.waits.iter().map(|wait| (wait.seed, wait.length.0, wait.detail.clone()));
    let stored_bug = |(bug, (first, runs)): (KnownKafkaBug, (u64, u64))| {
        (bug.scenario_name().to_owned(), first, runs)
    };
    let marks =
        batch.marks.iter().map(|(point, &(first, runs))| (point.name.to_owned(), first, runs));
    let guarantees = StoredGuarantees::from(GuaranteeTotals::from_batch(batch));
    let not_tested =
        if guarantees.is_empty() { Vec::new() } else { Verdict::from_batch(batch).not_tested };
    let totals = &batch.omitted;
    let LittleWork { sends, transactions, processing, .. } = totals.little_work;
    let line = ResultsLine {
        seeds: batch.done.iter().copied().collect(),
        digests: digests.collect(),
        failures: failures.collect(),
        failure_kinds: failure_kinds.collect(),
        losses: losses.collect(),
        waits: waits.collect(),
        repeats: batch.repeats.iter().map(|run| (run.seed, run.stored, run.read)).collect(),
        refusing: batch.refusing.clone(),
        doubts: batch.doubts.clone(),
        missed: totals.missed,
        known: batch.known.clone().into_iter().map(stored_bug).collect(),
        harmful: totals.harmful_bugs.iter().map(stored_bug).collect(),
        spared: (batch.spared.disks, batch.spared.runs, batch.spared.first),
        marks: marks.collect(),
        events: batch.events,
        turns: batch.turns,
        counts: nonzero(batch.counts.iter()),
        short_tails: batch.short_tails,
        little_work: [sends, transactions, processing],
        recovery: [totals.recovered, totals.stuck],
        records: nonzero(totals.records.counts().into_iter()),
        guarantees,
        not_tested,
    };
    json!(line).to_string()
}

fn nonzero(counts: impl Iterator<Item = (&'static str, u64)>) -> BTreeMap<String, u64> {
    counts.filter(|(_, count)| *count > 0).map(|(name, count)| (name.to_owned(), count)).collect()
}

/// The JSON form of a [`FailureKey`], such as `{"violation":"record-lost"}`.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum StoredKind {
    Violation(String),
    WrongCount(String),
    /// Any other kind, by its name.
    Rule(String),
}

impl StoredKind {
    fn new(kind: &FailureKey) -> Self {
        match kind.harm {
            Harm::Inconsistent => Self::Violation(kind.variety.clone()),
            Harm::WrongCount => Self::WrongCount(kind.variety.clone()),
            _ => Self::Rule(kind.name().to_owned()),
        }
    }

    /// Returns `None` for a kind that this version does not know.
    fn into_kind(self) -> Option<FailureKey> {
        match self {
            Self::Violation(kind) => Some(FailureKey::violation(kind)),
            Self::WrongCount(name) => Some(FailureKey::new(Harm::WrongCount, name)),
            Self::Rule(name) => FailureKey::from_name(&name, String::new()),
        }
    }
}

/// The seed, the simulator revision and the digest of a run.
type StoredDigest = (u64, u32, u64);

/// A line of a results file. Empty lists are omitted from the file.
#[derive(Serialize, Deserialize)]
struct ResultsLine {
    seeds: Vec<u64>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    digests: Vec<StoredDigest>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    failures: Vec<(u64, String, String, Option<u64>)>,
    /// The kind of each entry in `failures`. Files written by earlier releases do not have this
    /// field.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    failure_kinds: Vec<Option<StoredKind>>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    losses: Vec<(u64, u64, String)>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    waits: Vec<(u64, u64, String)>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    repeats: Vec<(u64, u64, u64)>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    refusing: Vec<u64>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    doubts: Vec<(u64, String)>,
    /// The number of runs among `doubts` whose faults only missed the records.
    #[serde(default)]
    missed: u64,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    known: Vec<(String, u64, u64)>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    harmful: Vec<(String, u64, u64)>,
    #[serde(default)]
    spared: (u64, u64, Option<u64>),
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    marks: Vec<(String, u64, u64)>,
    events: u64,
    turns: u64,
    #[serde(default)]
    counts: BTreeMap<String, u64>,
    #[serde(default)]
    short_tails: u64,
    #[serde(default)]
    little_work: [u64; 3],
    /// The number of complete and of stuck recovery phases.
    #[serde(default)]
    recovery: [u64; 2],
    #[serde(default)]
    records: BTreeMap<String, u64>,
    #[serde(default, skip_serializing_if = "StoredGuarantees::is_empty")]
    guarantees: StoredGuarantees,
    /// What none of the runs has tested.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    not_tested: Vec<String>,
}

/// Parses a line written by [`format_line`].
pub fn read_line(text: &str) -> Result<Batch, String> {
    read_line_with_digests(text).map(|(batch, _)| batch)
}

pub(super) fn read_line_with_digests(text: &str) -> Result<(Batch, Vec<StoredDigest>), String> {
    let line: ResultsLine = serde_json::from_str(text).map_err(|error| error.to_string())?;
    let mut batch = Batch { done: line.seeds.iter().copied().collect(), ..Batch::default() };
    batch.seeds = batch.done.len() as u64;
    let mut kinds = line.failure_kinds.into_iter();
    for (seed, check, detail, events) in line.failures {
        let check = failure_names()
            .find(|name| *name == check)
            .ok_or_else(|| format!("unknown check `{check}`"))?;
        let failure = Failure { seed, check, detail: escape_line(&detail).into_owned() };
        match kinds.next().flatten().and_then(StoredKind::into_kind) {
            Some(kind) => batch.add_failure(failure, kind),
            None => batch.failures.push(failure),
        }
        batch.lengths.extend(events.map(|events| (seed, events)));
    }
    batch.failed =
        batch.failures.iter().map(|failure| failure.seed).collect::<BTreeSet<_>>().len() as u64;
    batch.losses = line
        .losses
        .into_iter()
        .map(|(seed, records, detail)| Loss { seed, records, detail })
        .collect();
    batch.waits = line
        .waits
        .into_iter()
        .map(|(seed, us, detail)| Wait { seed, length: Duration(us), detail })
        .collect();
    batch.repeats = line
        .repeats
        .into_iter()
        .map(|(seed, stored, read)| Duplicates { seed, stored, read })
        .collect();
    (batch.refusing, batch.doubts) = (line.refusing, line.doubts);
    batch.omitted.missed = line.missed.min(batch.doubts.len() as u64);
    let details = batch
        .losses
        .iter_mut()
        .map(|loss| &mut loss.detail)
        .chain(batch.waits.iter_mut().map(|wait| &mut wait.detail));
    details.for_each(|detail| *detail = escape_line(detail).into_owned());
    let bug = |name: &str| {
        KnownKafkaBug::from_stored_name(name).ok_or_else(|| format!("unknown Kafka bug `{name}`"))
    };
    for (name, first, runs) in line.known {
        batch.known.insert(bug(&name)?, (first, runs));
    }
    for (name, first, runs) in line.harmful {
        batch.omitted.harmful_bugs.add(bug(&name)?, (first, runs));
    }
    let (disks, runs, first) = line.spared;
    batch.spared = ProtectedDisks { disks, runs, first };
    for (name, first, runs) in line.marks {
        let coverage_point = MARKS.iter().find(|coverage_point| coverage_point.name == name);
        batch.marks.insert(
            coverage_point.ok_or_else(|| format!("unknown coverage point `{name}`"))?,
            (first, runs),
        );
    }
    (batch.events, batch.turns) = (line.events, line.turns);
    batch.short_tails = line.short_tails.min(batch.seeds);
    [batch.omitted.recovered, batch.omitted.stuck] =
        line.recovery.map(|count| count.min(batch.seeds));
    batch.omitted.records =
        RecordAccount::from_counts(&|key| line.records.get(key).copied().unwrap_or(0));
    let runs = &mut batch.omitted.little_work;
    [runs.sends, runs.transactions, runs.processing] =
        line.little_work.map(|count| count.min(batch.seeds));
    GuaranteeTotals::from(line.guarantees).store_in(&mut batch);
    batch.not_tested = line.not_tested.into_iter().map(|part| (part, batch.seeds)).collect();
    batch.counts = Counts::default();
    for (name, count) in line.counts {
        *batch.counts.by_name_mut(&name).ok_or_else(|| format!("unknown counter `{name}`"))? =
            count;
    }
    Ok((batch, line.digests))
}

#[cfg(test)]
mod tests {
    use tribunal_core::trial::batch::COUNTS;

    use super::*;

    #[test]
    fn runs_with_little_work_add_up_across_lines() {
        let mut merged = Batch::default();
        for seeds in [[1, 2], [3, 4]] {
            let mut batch = Batch { seeds: 2, done: seeds.into(), ..Batch::default() };
            batch.omitted.little_work.sends = 1;
            batch.omitted.little_work.transactions = 2;
            merged.add(&read_line(&format_line(&batch)).expect("the line is valid"));
            merged.condense();
        }
        let runs = merged.run_counts().little_work;
        assert_eq!([runs.sends, runs.transactions, runs.processing], [2, 4, 0]);
        assert_eq!(merged.little_work_notes().len(), 1, "half of the runs are not most of them");
    }

    #[test]
    fn failure_kinds_round_trip_through_results_file_line() {
        let mut batch = Batch { seeds: 2, done: [1, 2].into(), ..Batch::default() };
        let failure = |seed, check| Failure { seed, check, detail: "the same text".to_owned() };
        batch.add_failure(
            failure(1, "converges"),
            FailureKey::violation("incomplete-isr".to_owned()),
        );
        batch
            .add_failure(failure(1, COUNTS), FailureKey::new(Harm::WrongCount, "acked".to_owned()));
        batch
            .add_failure(failure(1, COUNTS), FailureKey::new(Harm::WrongCount, "reads".to_owned()));
        batch.add_failure(
            failure(2, "converges"),
            FailureKey::violation("no-partition-leader".to_owned()),
        );
        let parsed = read_line(&format_line(&batch)).expect("the line is valid");
        assert_eq!(
            (&parsed.failures, &parsed.failure_kinds),
            (&batch.failures, &batch.failure_kinds)
        );
        assert_eq!(parsed.kinds().len(), 4);
    }

    #[test]
    fn failures_are_grouped_by_check_if_file_has_no_failure_kinds() {
        let line = r#"{"seeds":[1,2],"events":20,"turns":9,"failures":[[1,"converges","one",12],[2,"converges","two",8]]}"#;
        let parsed = read_line(line).expect("the line is valid");
        let [kind] = parsed.kinds().try_into().expect("one check failed");
        assert_eq!((parsed.failed, kind.count, kind.shortest.seed), (2, 2, 2));
    }
}
