//! The results file of an exhaustive search. The first line describes the search, and each later
//! line has the totals of one branch.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use serde::{Deserialize, Serialize};
use tribunal_core::scenario::{ChaosKind, Scenario, run_text};
use tribunal_core::trace::REVISION;
use tribunal_core::trial::search::{Branch, ExhaustiveReport, SearchSpace};

use crate::guarantees::StoredGuarantees;
use crate::problem::Problem;
use crate::search::file::check_revision;
use crate::search::journal::{Journal, JournalReader};

/// No search has more branches, so a larger number shows that a file is damaged.
const BRANCHES_MAX: u64 = 10_000_000;

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Header {
    /// The scenario's name.
    pub exhaustive: String,
    version: String,
    pub revision: u32,
    text: String,
    settings: Vec<(String, String)>,
    depth: u32,
    overlap: u32,
    kinds: Vec<String>,
    seed: u64,
    branches: u64,
}

impl Header {
    pub fn new(scenario: &Scenario, space: &SearchSpace) -> Self {
        let SearchSpace { depth, overlap, seed, branches, .. } = *space;
        Self {
            exhaustive: scenario.name.clone(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            revision: REVISION,
            text: run_text(&scenario.text),
            settings: scenario.settings.clone(),
            kinds: space.kinds.iter().map(|kind| kind.word().to_owned()).collect(),
            depth,
            overlap,
            seed,
            branches,
        }
    }

    pub fn space(&self) -> SearchSpace {
        let mut space = SearchSpace::default();
        (space.depth, space.overlap, space.seed, space.branches) =
            (self.depth, self.overlap, self.seed, self.branches);
        space.kinds = self.kinds.iter().filter_map(|name| ChaosKind::from_word(name)).collect();
        space
    }
}

#[derive(Serialize, Deserialize)]
struct Line {
    branch: u64,
    complete: bool,
    schedules: u64,
    events: u64,
    failed: u64,
    unsettled: u64,
    losses: u64,
    tolerated: BTreeMap<String, u64>,
    unexercised: BTreeSet<String>,
    #[serde(default, skip_serializing_if = "StoredGuarantees::is_empty")]
    guarantees: StoredGuarantees,
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    not_tested: BTreeSet<String>,
    /// The number of schedules for each check, and the faults, the detail and the scenario of its
    /// example.
    findings: BTreeMap<String, (u64, usize, String, String)>,
}

impl From<Branch> for Line {
    fn from(Branch { number, is_complete, totals, .. }: Branch) -> Self {
        let findings = totals
            .findings
            .into_iter()
            .map(|(check, it)| (check, (it.runs, it.faults, it.detail, it.scenario)));
        Self {
            branch: number,
            complete: is_complete,
            schedules: totals.runs,
            events: totals.events,
            failed: totals.failed,
            unsettled: totals.unsettled,
            losses: totals.losses,
            tolerated: totals.tolerated,
            unexercised: totals.unexercised,
            guarantees: totals.guarantees.into(),
            not_tested: totals.not_tested,
            findings: findings.collect(),
        }
    }
}

impl From<Line> for Branch {
    fn from(line: Line) -> Self {
        let mut branch = Self::default();
        (branch.number, branch.is_complete) = (line.branch, line.complete);
        let totals = &mut branch.totals;
        (totals.runs, totals.events, totals.failed) = (line.schedules, line.events, line.failed);
        (totals.unsettled, totals.losses) = (line.unsettled, line.losses);
        (totals.tolerated, totals.unexercised) = (line.tolerated, line.unexercised);
        totals.guarantees = line.guarantees.into();
        totals.not_tested = line.not_tested;
        for (check, stored) in line.findings {
            let finding = totals.findings.entry(check).or_default();
            (finding.runs, finding.faults, finding.detail, finding.scenario) = stored;
        }
        branch
    }
}

/// Returns the first line of a regular file if it describes an exhaustive search.
pub(super) fn read_header(path: &Path) -> Option<Header> {
    if !path.is_file() {
        return None;
    }
    let header: Header = JournalReader::open(path).ok()?.header()?;
    (1..=BRANCHES_MAX).contains(&header.branches).then_some(header)
}

/// Adds the branches in a file to `report`. The file must begin with `header`.
pub(super) fn read_branches(
    reader: &mut JournalReader<'_>,
    header: &Header,
    report: &mut ExhaustiveReport,
) -> Result<(), Problem> {
    const REPAIR: &str = "delete that line to run its branch again";
    if reader.header::<Header>().as_ref() != Some(header) {
        let name = reader.path().display();
        return Err(Problem::with_help(
            format!("{name} does not contain the results of the same exhaustive search"),
            "the scenario, the options and the version of Tribunal must be the same",
        ));
    }
    let parse = |line: &str| serde_json::from_str::<Line>(line).map_err(|_| REPAIR);
    while let Some(line) = reader.next_entry(parse)? {
        if line.branch >= header.branches || line.findings.is_empty() != (line.failed == 0) {
            return Err(reader.damaged(REPAIR));
        }
        report.add(line.into());
    }
    Ok(())
}

pub(super) struct BranchFile {
    journal: Journal,
}

impl BranchFile {
    /// Creates the file, or adds its branches to `report` and opens it for appending.
    pub fn open(
        path: &Path,
        header: &Header,
        report: &mut ExhaustiveReport,
    ) -> Result<Self, Problem> {
        if let Some(stored) = read_header(path) {
            check_revision(path, Some(stored.revision))?;
        }
        let journal = Journal::open(path, header, |reader| read_branches(reader, header, report))?;
        Ok(Self { journal })
    }

    pub fn add(&mut self, branch: &Branch) -> Result<(), Problem> {
        self.journal.append(&Line::from(branch.clone()))
    }
}
