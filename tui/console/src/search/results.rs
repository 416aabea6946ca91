//! Serializes the results of many runs, either as one JSON object (`--json`) or as a JSON Lines
//! file that can be merged (`--results`).
//!
//! The first line of a results file describes the search. Each later line holds the results of the
//! runs since the previous line. Killing a search therefore loses only about one second of work.
//! Files from any number of machines can be merged by adding up the results in their lines.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use tribunal_core::check::RecordAccount;
use tribunal_core::check::{Counts, KnownKafkaBug};
use tribunal_core::coverage::{CoveragePoint, MARKS};
use tribunal_core::internal::GuaranteeTotals;
use tribunal_core::scenario::Scenario;
use tribunal_core::time::Duration;
use tribunal_core::trace::REVISION;
use tribunal_core::trace::internal::RunReference;
use tribunal_core::trial::batch::{
    Batch, Duplicates, Failure, FailureKey, LittleWork, Loss, ProtectedDisks, Wait,
};
use tribunal_core::trial::verdict::Verdict;

use super::commands::{ReplayCommands, reported_seeds};
use super::rerun::RerunCommand;
use crate::fingerprint::failure_names;
use crate::guarantees::StoredGuarantees;
use crate::json::counts_json;
use crate::output::escape_line;
use crate::verdict;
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

pub fn failure_json_with(failure: &Failure, rerun: &ReplayCommands) -> Value {
    json!({
        "seed": failure.seed,
        "check": failure.check,
        "detail": failure.detail,
        "command": rerun.for_failure(failure)
    })
}

/// Converts the results of a batch of runs to a JSON object and adds the entries in `extra`. The
/// batch's failures are not included.
pub fn batch_json<const N: usize>(
    batch: &Batch,
    verdict: &Verdict,
    rerun: &RerunCommand,
    extra: [(&str, Value); N],
) -> Value {
    batch_json_with(batch, verdict, &ReplayCommands::without_fingerprints(rerun), extra)
}

/// Like [`batch_json`], but takes the replay commands from `rerun`.
pub fn batch_json_with<const N: usize>(
    batch: &Batch,
    verdict: &Verdict,
    rerun: &ReplayCommands,
    extra: [(&str, Value); N],
) -> Value {
    let losses = batch.losses.iter().map(|loss| {
        json!({
            "seed": loss.seed,
            "records": loss.records,
            "detail": loss.detail,
            "command": rerun.command(loss.seed)
        })
    });
    let duplicates = batch
        .repeats
        .iter()
        .map(|it| json!({ "seed": it.seed, "stored_again": it.stored, "read_again": it.read }));
    let waits = batch
        .waits
        .iter()
        .map(|wait| json!({ "seed": wait.seed, "us": wait.length.0, "detail": wait.detail }));
    let known_bugs = batch.known.iter().map(|(fault, (first, runs))| {
        let harmful = batch.omitted.harmful_bugs.iter().find(|(bug, _)| bug == fault);
        json!({
            "story": fault.scenario_name(),
            "seed": first,
            "runs": runs,
            "harmful_runs": harmful.map_or(0, |(_, (_, runs))| runs),
        })
    });
    let coverage = |key: fn(&CoveragePoint) -> &'static str| -> Map<_, _> {
        batch
            .marks
            .iter()
            .map(|(coverage_point, (first, runs))| {
                (key(coverage_point).to_owned(), json!({ "seed": first, "runs": runs }))
            })
            .collect()
    };
    let little_work = batch.omitted.little_work;
    let mut object = json!({
        "seeds": batch.seeds,
        "failed": batch.failed,
        "runs_with_tail": batch.seeds.saturating_sub(batch.short_tails),
        "verdict": verdict::json(verdict),
        "losses": losses.collect::<Vec<_>>(),
        "refusing": batch.refusing,
        "repeats": duplicates.collect::<Vec<_>>(),
        "waits": waits.collect::<Vec<_>>(),
        "records": batch.omitted.records.counts().into_iter().collect::<Value>(),
        "recovery": { "complete": batch.omitted.recovered, "stuck": batch.omitted.stuck },
        "little_work": {
            "sends": little_work.sends,
            "transactions": little_work.transactions,
            "processing": little_work.processing,
            "notes": batch.little_work_notes(),
        },
        "spared_disks": batch.spared.disks,
        "known_faults": known_bugs.collect::<Vec<_>>(),
        "coverage": coverage(|coverage_point| coverage_point.label),
        "events": batch.events,
        "turns": batch.turns,
        "counts": counts_json(&batch.counts),
    });
    if let Some(entries) = object.as_object_mut() {
        entries.extend(extra.map(|(key, value)| (key.to_owned(), value)));
    }
    object
}

/// Serializes the results of a batch of runs as one line of a results file.
pub fn format_line(batch: &Batch) -> String {
    format_line_with(batch, &BTreeMap::new())
}

/// Like [`format_line`], but also stores the digests of the runs that a report can name. `digests`
/// is indexed by seed.
pub(super) fn format_line_with(batch: &Batch, digests: &BTreeMap<u64, u64>) -> String {
    let reported: BTreeMap<_, _> =
        reported_seeds(batch).filter_map(|seed| digests.get_key_value(&seed)).collect();
    let nonzero_counts: Map<_, _> = batch
        .counts
        .iter()
        .filter(|(_, count)| *count > 0)
        .map(|(name, count)| (name.to_owned(), json!(count)))
        .collect();
    let failures = batch
        .failures
        .iter()
        .map(|it| json!([it.seed, it.check, it.detail, batch.lengths.get(&it.seed)]));
    let failure_kinds = batch.failures_with_kinds().map(|(_, kind)| kind.map(StoredKind::new));
    let losses = batch.losses.iter().map(|it| json!([it.seed, it.records, it.detail]));
    let waits = batch.waits.iter().map(|it| json!([it.seed, it.length.0, it.detail]));
    let duplicates = batch.repeats.iter().map(|it| json!([it.seed, it.stored, it.read]));
    let stored_bug = |(bug, (first, runs)): (KnownKafkaBug, (u64, u64))| {
        json!([bug.scenario_name(), first, runs])
    };
    let known_bugs = batch.known.clone().into_iter().map(stored_bug);
    let coverage_points = batch
        .marks
        .iter()
        .map(|(coverage_point, (first, runs))| json!([coverage_point.name, first, runs]));
    let mut line = json!({
        "seeds": batch.done,
        "digests": reported.into_iter()
            .map(|(seed, digest)| json!([seed, REVISION, digest]))
            .collect::<Vec<_>>(),
        "failures": failures.collect::<Vec<_>>(),
        "failure_kinds": failure_kinds.collect::<Vec<_>>(),
        "losses": losses.collect::<Vec<_>>(),
        "waits": waits.collect::<Vec<_>>(),
        "repeats": duplicates.collect::<Vec<_>>(),
        "refusing": batch.refusing,
        "doubts": batch.doubts,
        "known": known_bugs.collect::<Vec<_>>(),
        "harmful": batch.omitted.harmful_bugs.iter().map(stored_bug).collect::<Vec<_>>(),
        "spared": [json!(batch.spared.disks), json!(batch.spared.runs), json!(batch.spared.first)],
        "marks": coverage_points.collect::<Vec<_>>(),
        "events": batch.events,
        "turns": batch.turns,
        "counts": nonzero_counts,
        "short_tails": batch.short_tails,
    });
    if let Some(object) = line.as_object_mut() {
        if batch.omitted.recovered + batch.omitted.stuck > 0 {
            let records =
                batch.omitted.records.counts().into_iter().filter(|(_, count)| *count > 0);
            object.insert("records".to_owned(), records.collect());
            object.insert(
                "recovery".to_owned(),
                json!([batch.omitted.recovered, batch.omitted.stuck]),
            );
        }
        let guarantees = StoredGuarantees::from(GuaranteeTotals::from_batch(batch));
        if !guarantees.is_empty() {
            object.insert("guarantees".to_owned(), json!(guarantees));
            object.insert("not_tested".to_owned(), json!(Verdict::from_batch(batch).not_tested));
        }
        if batch.omitted.missed > 0 {
            object.insert("missed".to_owned(), json!(batch.omitted.missed));
        }
        let runs = batch.omitted.little_work;
        if runs != LittleWork::default() {
            let stored = json!([runs.sends, runs.transactions, runs.processing]);
            object.insert("little_work".to_owned(), stored);
        }
        object.retain(|_, value| value.as_array().is_none_or(|items| !items.is_empty()));
    }
    line.to_string()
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

/// A parsed line of a results file. Empty lists are omitted from the file.
#[derive(Deserialize)]
struct ResultsLine {
    seeds: Vec<u64>,
    #[serde(default)]
    digests: Vec<StoredDigest>,
    #[serde(default)]
    failures: Vec<(u64, String, String, Option<u64>)>,
    /// The kind of each entry in `failures`. Files written by earlier releases do not have this
    /// field.
    #[serde(default)]
    failure_kinds: Vec<Option<StoredKind>>,
    #[serde(default)]
    losses: Vec<(u64, u64, String)>,
    #[serde(default)]
    waits: Vec<(u64, u64, String)>,
    #[serde(default)]
    repeats: Vec<(u64, u64, u64)>,
    #[serde(default)]
    refusing: Vec<u64>,
    #[serde(default)]
    doubts: Vec<(u64, String)>,
    /// The number of runs among `doubts` whose faults only missed the records.
    #[serde(default)]
    missed: u64,
    #[serde(default)]
    known: Vec<(String, u64, u64)>,
    #[serde(default)]
    harmful: Vec<(String, u64, u64)>,
    #[serde(default)]
    spared: (u64, u64, Option<u64>),
    #[serde(default)]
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
    #[serde(default)]
    guarantees: StoredGuarantees,
    /// What none of the runs has tested.
    #[serde(default)]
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
    batch.failed = batch
        .failures
        .iter()
        .map(|failure| failure.seed)
        .collect::<std::collections::BTreeSet<_>>()
        .len() as u64;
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
