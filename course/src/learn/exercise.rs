//! The definition of an exercise.

use std::collections::BTreeMap;

use serde::de::Error as _;
use serde::{Deserialize, Deserializer};
use tribunal_core::config::nearest;
use tribunal_core::scenario::{Scenario, ScenarioError, embedded};

use super::acls::AclBounds;
use super::answer::AnswerSource;
use super::event_counter::EventCounter;
use super::grade::Report;
use super::lab::{LabFault, LabTask};
use super::on_call::OnCallTask;
use super::pack::Pack;
use super::shop::{self, ShopStage};

/// An exercise definition. `book/src/manual/exercise-packs.md` describes its file.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct Exercise {
    /// The exercise's file name without the extension, such as `06-durable`. The student's answer
    /// file has the same name.
    #[serde(skip)]
    pub id: &'static str,
    #[serde(default)]
    pub chapter: u8,
    /// The related page of the book. The default is the chapter, if the file names one.
    pub(crate) page: Option<String>,
    pub title: String,
    /// The estimated time in minutes for a student who has read the chapter.
    pub minutes: u32,
    /// The course version that added the exercise, or 0 for the exercises of the first three
    /// versions. The teacher's table lists newer exercises last, so that existing columns keep
    /// their positions.
    #[serde(default)]
    pub since: u32,
    #[serde(skip)]
    pub(crate) pack: Pack,
    /// The title of the exercise's assignment.
    #[serde(skip)]
    pub(crate) section: String,
    /// The student's salt, which determines the numbers in this exercise.
    #[serde(skip)]
    pub(crate) salt: Option<String>,
    /// The additional seeds with which the teacher grades an answer.
    #[serde(skip)]
    pub(crate) private_seeds: Vec<u64>,
    /// The revision for which the exercise was written, if its scenarios need the migration.
    #[serde(skip)]
    pub(crate) revision: Option<u32>,
    /// The built-in scenario or the file of the pack that the answer modifies.
    #[serde(default, alias = "scenario")]
    pub story: String,
    /// The settings of every run, which the answer's settings override.
    #[serde(default)]
    pub(crate) set: BTreeMap<String, String>,
    /// The faults of every run.
    #[serde(default)]
    pub(crate) faults: Vec<String>,
    /// Rows of named numbers, of which the student's salt selects one. If the file has
    /// `[variables]`, the only row holds their values.
    #[serde(default)]
    pub numbers: Vec<toml::Table>,
    #[serde(default, rename = "variables")]
    _variables: toml::Table,
    /// The number of seeds in a student's own range, if the answer is a seed.
    pub(crate) seed_range: Option<u64>,
    /// The points for meeting all goals, in addition to the goals' own points.
    points: Option<u16>,
    /// The task description, which must be understandable without the chapter.
    pub task: String,
    /// The changes that an answer is allowed to make.
    #[serde(default)]
    pub may: AllowedChanges,
    #[serde(default)]
    pub(crate) controls: toml::Table,
    /// How a web page draws the exercise's runs.
    #[serde(default)]
    pub(crate) figure: toml::Table,
    /// The function to write, if this is a Rust exercise.
    pub rust: Option<RustTask>,
    /// The additional fields of an exercise that belongs to the shop project.
    pub shop: Option<ShopStage>,
    /// The starter and the solution of each earlier shop exercise.
    #[serde(skip)]
    pub(crate) earlier_stages: Vec<(String, String)>,
    pub(crate) on_call: Option<OnCallTask>,
    /// The conditions on which servers the answer stops.
    #[serde(default)]
    pub(crate) stops: Vec<super::grade::StopRule>,
    pub(crate) lab: Option<LabTask>,
    /// The initial contents of the student's file. If the exercise replaces a Kafka function, both
    /// the starter and the solution are generated from the library's source.
    #[serde(default)]
    pub starter: String,
    /// Substrings that must appear in the grader's output for the unmodified starter file.
    #[serde(default)]
    pub starter_fails: Vec<String>,
    /// Other answers that must pass, such as both ends of the range that a student can derive from
    /// the task.
    #[serde(default)]
    pub reasoned: Vec<String>,
    /// Other answers that must fail, such as setting every value to its maximum.
    #[serde(default)]
    pub wrong: Vec<WrongAnswer>,
    #[serde(default)]
    pub solution: String,
    /// The hints. If the exercise has fewer than three, the others are empty.
    #[serde(default, deserialize_with = "deserialize_hints")]
    pub hints: [String; 3],
    /// The explanation that is shown after the student passes.
    #[serde(default)]
    pub note: String,
    pub goals: Vec<Goal>,
    #[serde(skip)]
    goal_options: Vec<GoalOptions>,
}

fn deserialize_hints<'de, D: Deserializer<'de>>(deserializer: D) -> Result<[String; 3], D::Error> {
    let mut hints = Vec::<String>::deserialize(deserializer)?;
    hints.resize(hints.len().max(3), String::new());
    hints.try_into().map_err(|_| D::Error::custom("an exercise can have at most three hints"))
}

/// The keys of a goal that are not fields of [`Goal`], which cannot gain fields because programs
/// construct it as a literal.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct GoalOptions {
    pub points: u16,
    /// The options of `tribunal test`, in an application lab.
    pub arguments: Vec<String>,
    /// The faults of each run, in a log lab.
    pub schedule: Vec<LabFault>,
    /// Whether each seed generates its own faults, in a log lab.
    pub random: bool,
    /// The page of the book that shows each kind of violation in Kafka, in a log lab.
    pub exhibits: BTreeMap<String, String>,
}

impl GoalOptions {
    const KEYS: [&str; 5] = ["points", "arguments", "schedule", "random", "exhibits"];

    pub fn is_for_lab(&self) -> bool {
        !self.arguments.is_empty() || !self.schedule.is_empty() || self.random
    }
}

/// An answer that must fail.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct WrongAnswer {
    pub answer: String,
    /// A substring that the grader's output must contain.
    #[serde(default)]
    pub says: String,
}

/// A function that a student writes in Rust. The function's test harness is in `exercises/rust`, in
/// a file named after the exercise.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct RustTask {
    pub function: String,
    /// The library file that contains the built-in function, relative to `src`. If this is `None`,
    /// the function is a property that is evaluated on runs.
    pub source: Option<String>,
    /// One sentence that states what the function must do.
    #[serde(default)]
    pub rule: String,
    #[serde(skip)]
    pub harness: &'static str,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case", default)]
pub struct AllowedChanges {
    /// The keys of the settings that an answer can change, in the format of `--set`.
    pub set: Vec<String>,
    pub seed: bool,
    /// The fault kinds that an answer can use, such as `crash`.
    pub faults: Vec<String>,
    /// The TOML key, such as `lost`, under which the student enters a number observed in the run. A
    /// goal's `says` field defines the expected number.
    pub say: Option<String>,
}

/// A condition that must hold either for a single run or for every seed in a range.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct Goal {
    pub text: String,
    /// The hint that is shown if a run fails this goal.
    #[serde(default)]
    pub why: String,
    /// A scenario to use instead of the exercise's scenario.
    #[serde(alias = "scenario")]
    pub story: Option<String>,
    /// The number of seeds for which the goal must hold. If this is 0, the grader uses the seed in
    /// the answer. If the answer has no seed, the grader uses the scenario's seed and a few other
    /// seeds.
    #[serde(default)]
    pub seeds: u64,
    /// Whether the values that the goal expects apply only to the run with the scenario's own seed.
    #[serde(default, rename = "one-run")]
    pub is_of_one_run: bool,
    /// Settings that are applied in addition to the answer's settings, in the format of `--set`.
    #[serde(default)]
    pub set: BTreeMap<String, String>,
    /// Faults that are injected in addition to the answer's faults, in the format of `--fault`.
    #[serde(default)]
    pub faults: Vec<String>,
    /// Variants of the last fault with different timing. The goal must also hold with each variant
    /// in place of that fault, so that an answer cannot pass by coincidence.
    #[serde(default)]
    pub moments: Vec<String>,
    /// Checks that must pass, even if the settings do not guarantee them.
    #[serde(default)]
    pub holds: Vec<String>,
    /// Checks that must be violated.
    #[serde(default)]
    pub violated: Vec<String>,
    /// Conditions on the run's counters, such as `commits = "<= 8"`.
    #[serde(default)]
    pub counts: BTreeMap<String, String>,
    /// Conditions on the number of events of a certain kind, such as `batches = "<= 320"`.
    #[serde(default)]
    pub tallies: BTreeMap<EventCounter, String>,
    #[serde(default)]
    pub values: Vec<ExpectedValue>,
    /// The time from which queries such as `partitions revoked in g1` count. Defaults to the start
    /// of the run.
    pub from: Option<String>,
    /// The value that the answer must report. The value is written in the query syntax of a
    /// scenario's guide, as in `lost records of orders-0`.
    pub says: Option<String>,
    /// The amount by which the reported value may differ from the value in the run.
    #[serde(default)]
    pub tolerance: u64,
    /// The keys for which records must be processed in the order in which they were written.
    #[serde(default)]
    pub keys_in_order: Vec<String>,
    /// The maximum time, in milliseconds, that a producer can have pending records without
    /// receiving an acknowledgment.
    pub writes_wait_ms: Option<u64>,
    /// The maximum time, in milliseconds, that a consumer can have records available without
    /// reading any.
    pub reads_wait_ms: Option<u64>,
    /// The maximum number of faults in the answer. A goal with this field has no other conditions
    /// and needs no run.
    pub faults_at_most: Option<usize>,
    /// Settings that the answer must set to the same value. A goal with this field has no other
    /// conditions and needs no run.
    #[serde(default)]
    pub same_value: Vec<String>,
    /// Bounds on a user's ACLs. A goal with this field has no other conditions and needs no run.
    pub acls: Option<AclBounds>,
    /// Requires the answer to be minimal. Reducing all of the answer's numeric settings by this
    /// amount must make at least one other goal fail. A goal with this field has no other
    /// conditions.
    pub smallest_by: Option<u64>,
    /// Conditions on the outcomes of the customer orders in the shop project, such as
    /// `lost = "= 0"` (see [`Orders`](super::shop::Orders)).
    #[serde(default)]
    pub orders: BTreeMap<String, String>,
    /// TOML to append to the scenario or the shop file, such as a `[chaos]` table.
    #[serde(default)]
    pub adds: String,
}

impl Goal {
    pub(super) fn without_conditions() -> Self {
        toml::from_str("text = 'incident'").expect("a goal needs only a text")
    }
}

/// A condition on a value from the run at a given time.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct ExpectedValue {
    /// The query, written as in a scenario's guide, such as `records read by c1`.
    pub ask: String,
    /// The time at which the query is evaluated. Defaults to the end of the run.
    pub by: Option<String>,
    /// The condition that the value must satisfy, such as `= b2` or `>= 3`.
    pub is: String,
}

impl Exercise {
    /// Returns the built-in exercises in course order: the chapter exercises, the shop exercises,
    /// and then the optional Rust exercises. [`Pack::built_in`] also has the on-call exercises and
    /// the labs.
    #[must_use]
    pub fn all() -> Vec<Self> {
        Self::all_for(None)
    }

    /// Like [`Self::all`], but uses the numbers that `salt` selects.
    #[must_use]
    pub fn all_for(salt: Option<&str>) -> Vec<Self> {
        let mut all = Pack::built_in().exercises(salt).unwrap_or_else(|error| panic!("{error}"));
        all.retain(|exercise| exercise.lab.is_none() && exercise.on_call.is_none());
        all
    }

    /// Returns the valid earlier versions of this exercise, each with the last course version that
    /// used it.
    #[must_use]
    pub fn earlier_versions(&self) -> Vec<(u32, Self)> {
        let salt = self.salt.as_deref();
        let mut versions = self.pack.earlier_versions(self.id, salt).unwrap_or_default();
        for (version, earlier) in &mut versions {
            if self.shop.is_some() {
                // The workload of a shop exercise is built from all preceding shop exercises, so the
                // earlier file does not contain it.
                let stage = self.pack.earlier_shop_stage(self.id, *version, salt);
                let goals = earlier.goals.clone();
                *earlier = stage.unwrap_or_else(|| Self { goals, ..self.clone() });
            }
            earlier.private_seeds.clone_from(&self.private_seeds);
        }
        versions
    }

    /// Returns the exercise's unmodified scenario.
    pub fn scenario(&self) -> Result<Scenario, ScenarioError> {
        if let Some(text) = self.scenario_text(&self.story) {
            return read_scenario(text, &self.story, self.scenario_revision(&self.story));
        }
        let (name, text) = built_in_scenario(&self.story)?;
        Scenario::read(text, &format!("{name}.toml"))
    }

    /// Returns the text of a scenario that the exercise names, or `None` if the name refers to the
    /// current text of a built-in scenario.
    pub(super) fn scenario_text(&self, name: &str) -> Option<&str> {
        if self.revision.is_some() {
            self.pack.file(name).or_else(|| self.pack.earlier_scenario(name))
        } else {
            self.pack.file(name)
        }
    }

    /// Returns the revision that stored the text of a scenario, if that text needs the migration.
    pub(super) fn scenario_revision(&self, name: &str) -> Option<u32> {
        // An earlier exercise can share a file with the current version of its pack.
        if self.pack.file(name).is_some() && !name.starts_with("earlier/") {
            return self.pack.stored_revision(self.pack.version());
        }
        self.scenario_text(name).and(self.revision)
    }

    /// Parses an exercise file. Returns an error if a key is unknown or missing.
    pub fn read(id: &'static str, text: &str) -> Result<Self, toml::de::Error> {
        let mut file: toml::Table = text.parse()?;
        let goals = file.get_mut("goals").and_then(toml::Value::as_array_mut).into_iter().flatten();
        let take_options = |goal: &mut toml::Table| {
            GoalOptions::KEYS.iter().filter_map(|key| goal.remove_entry(*key)).collect()
        };
        let options: Vec<toml::Table> =
            goals.filter_map(toml::Value::as_table_mut).map(take_options).collect();
        let chapter = file.get("chapter").map(ToString::to_string);
        // An error from the text has a line number, but the text is valid only if it has no
        // options.
        let has_options = options.iter().any(|options| !options.is_empty());
        let exercise: Self = file
            .try_into()
            .or_else(|error| if has_options { Err(error) } else { toml::from_str::<Self>(text) })?;
        let goal_options =
            options.into_iter().map(toml::Table::try_into).collect::<Result<_, _>>()?;
        Ok(Self { id, page: exercise.page.clone().or(chapter), goal_options, ..exercise })
    }

    pub(crate) fn goals_with_options(&self) -> impl Iterator<Item = (&Goal, &GoalOptions)> {
        self.goals.iter().zip(&self.goal_options)
    }

    /// Returns the settings of every run, which the answer's settings override.
    pub fn settings(&self) -> impl Iterator<Item = (String, String)> {
        self.set.clone().into_iter()
    }

    /// Returns the number of hints.
    #[must_use]
    pub fn hint_count(&self) -> usize {
        self.hints.iter().take_while(|hint| !hint.is_empty()).count()
    }

    /// Returns whether the answer is a program that the grader has to run.
    #[must_use]
    pub fn is_lab(&self) -> bool {
        self.lab.is_some()
    }

    /// Returns whether the student has to diagnose a hidden fault.
    #[must_use]
    pub fn is_on_call(&self) -> bool {
        self.on_call.is_some()
    }

    /// Returns the faults of every run, in the format of `--fault`.
    #[must_use]
    pub fn faults(&self) -> &[String] {
        &self.faults
    }

    /// Returns the title of the exercise's assignment, which can be empty.
    #[must_use]
    pub fn section(&self) -> &str {
        &self.section
    }

    /// Returns the name under which `tribunal book` opens the related page.
    #[must_use]
    pub fn page(&self) -> Option<&str> {
        self.page.as_deref()
    }

    /// Returns whether an answer can earn points without meeting all goals.
    #[must_use]
    pub fn has_partial_credit(&self) -> bool {
        self.goal_options.iter().any(|options| options.points > 0)
    }

    /// Returns the points of an answer that meets all goals.
    #[must_use]
    pub fn max_points(&self) -> u64 {
        let for_passing = self.points.unwrap_or((!self.has_partial_credit()).into());
        self.goal_options.iter().map(|options| u64::from(options.points)).sum::<u64>()
            + u64::from(for_passing)
    }

    /// Returns the points that a report earns.
    #[must_use]
    pub fn points(&self, report: &Report) -> u64 {
        if report.is_passed() {
            return self.max_points();
        }
        // Some reports start with goals that the grader adds.
        let goals = report.goals.iter().rev().zip(self.goal_options.iter().rev());
        goals
            .filter(|(goal, _)| goal.miss.is_none())
            .map(|(_, options)| u64::from(options.points))
            .sum()
    }

    /// Finds an exercise by name, such as `06-durable`, `06-durable.toml` or `durable`. A number
    /// such as `6` selects the first exercise with that `chapter`.
    ///
    /// If no exercise matches, returns a suggestion as the error.
    pub fn find<'a>(all: &'a [Self], name: &str) -> Result<&'a Self, String> {
        let name = name.strip_suffix(".toml").or_else(|| name.strip_suffix(".rs")).unwrap_or(name);
        let short_name =
            |id: &'static str| id.split_once('-').map_or(id, |(_, short_name)| short_name);
        let chapter = || {
            all.iter()
                .find(|exercise| exercise.page.is_some() && name.parse() == Ok(exercise.chapter))
        };
        let found = all
            .iter()
            .find(|exercise| exercise.id == name || short_name(exercise.id) == name)
            .or_else(chapter);
        found.ok_or_else(|| {
            match nearest(
                name,
                all.iter().flat_map(|exercise| [exercise.id, short_name(exercise.id)]),
            ) {
                Some(suggestion) => format!("did you mean `{suggestion}`?"),
                None => "run `tribunal learn` to list the exercises".to_owned(),
            }
        })
    }

    /// Returns the name of the student's answer file, or that of the project's directory in a lab.
    #[must_use]
    pub fn file(&self) -> String {
        if let Some(lab) = &self.lab {
            return lab.directory.clone();
        }
        if self.shop.is_some() {
            return shop::FILE.to_owned();
        }
        format!("{}.{}", self.id, if self.rust.is_some() { "rs" } else { "toml" })
    }
}

/// Parses the text of a scenario, and migrates it if an earlier `revision` stored it.
pub(super) fn read_scenario(
    text: &str,
    file: &str,
    revision: Option<u32>,
) -> Result<Scenario, ScenarioError> {
    match revision {
        Some(_) => Scenario::read_stored(text, file, revision),
        None => Scenario::read(text, file),
    }
}

/// Returns the name and the text of a built-in scenario.
pub(super) fn built_in_scenario(name: &str) -> Result<(&'static str, &'static str), ScenarioError> {
    embedded(name).ok_or_else(|| {
        AnswerSource { file: name, text: "" }.error(
            &(0..0),
            "there is no such built-in scenario",
            "",
        )
    })
}
