//! The exercises that are built into the program.

use std::borrow::Cow;
use std::collections::BTreeMap;

use serde::Deserialize;
use tribunal::config::nearest;
use tribunal::scenario::{Scenario, ScenarioError, embedded};

use super::acls::AclBounds;
use super::event_counter::EventCounter;
use super::grade::first_seed;
use super::shop::{self, ShopStage};

/// An exercise's ID, its TOML text, and the harness source for a Rust exercise.
type EmbeddedExercise = (&'static str, &'static str, &'static str);

/// The exercise files, in course order.
const FILES: &[EmbeddedExercise] = include!(concat!(env!("OUT_DIR"), "/exercises.rs"));

/// Earlier versions of exercises, which are kept because students still have answers to them. Each file is named `ID.COURSE`, where
/// `COURSE_VERSION` is the last course version that used the file (see [`Submission::course`](super::submission::Submission::course)).
const EARLIER_VERSIONS: &[EmbeddedExercise] = include!(concat!(env!("OUT_DIR"), "/earlier.rs"));

/// The exercises in which the student builds an online shop (see [`shop`]).
const SHOP: &[EmbeddedExercise] = include!(concat!(env!("OUT_DIR"), "/shop.rs"));

/// Replaces the `@name@` placeholders in an exercise with the numbers that the student's `salt` selects. Returns an error if the
/// list of numbers is not valid TOML.
fn fill_placeholders(text: &'static str, salt: Option<&str>) -> Result<Cow<'static, str>, toml::de::Error> {
    let Some((_, rest)) = text.split_once("\nnumbers = ") else { return Ok(text.into()) };
    // Parse only the list of numbers, because a placeholder in place of an integer is not valid TOML.
    let list = rest.split_inclusive("\n]").next().unwrap_or(rest);
    let file: toml::Table = toml::from_str(&format!("numbers = {list}"))?;
    let rows = file.get("numbers").and_then(toml::Value::as_array).map_or(&[][..], Vec::as_slice);
    // Seed ranges are 1,000 apart, so dividing the first seed by 1,000 recovers a hash of the salt.
    let index = salt.map_or(0, |salt| usize::try_from(first_seed(Some(salt)) / 1_000).unwrap_or(0) % rows.len().max(1));
    let row = rows.get(index).and_then(toml::Value::as_table).into_iter().flatten();
    let replaced = row.fold(text.to_owned(), |text, (name, number)| {
        let number = number.as_str().map_or_else(|| number.to_string(), str::to_owned);
        text.replace(&format!("@{name}@"), &number)
    });
    Ok(replaced.into())
}

/// An exercise definition. `exercises/06-durable.toml` is a good template for a new exercise.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct Exercise {
    /// The exercise's file name without the extension, such as `06-durable`. The student's answer file has the same name.
    #[serde(skip)]
    pub id: &'static str,
    pub chapter: u8,
    pub title: String,
    /// The estimated time in minutes for a student who has read the chapter.
    pub minutes: u32,
    /// The course version that added the exercise, or 0 for the exercises of the first three versions. The teacher's table lists
    /// newer exercises last, so that existing columns keep their positions.
    #[serde(default)]
    pub since: u32,
    /// The student's salt, which determines the numbers in this exercise.
    #[serde(skip)]
    salt: Option<String>,
    /// The name of the built-in scenario that the answer modifies.
    pub story: String,
    /// Rows of named numbers. The student's salt selects one row, so that an answer copied from another student fails. A student
    /// who has no salt gets the first row of numbers. In the exercise file, the placeholder `@right@` is replaced with the number
    /// named `right`.
    #[serde(default)]
    pub numbers: Vec<toml::Table>,
    /// The task description, which must be understandable without the chapter.
    pub task: String,
    /// The changes that an answer is allowed to make.
    #[serde(default)]
    pub may: AllowedChanges,
    /// The function to write, if this is a Rust exercise.
    pub rust: Option<RustTask>,
    /// The additional fields of an exercise that belongs to the shop project.
    pub shop: Option<ShopStage>,
    /// The initial contents of the student's file. If the exercise replaces a Kafka function, both the starter and the solution are
    /// generated from the library's source.
    #[serde(default)]
    pub starter: String,
    /// Substrings that must appear in the grader's output for the unmodified starter file. Only tests use this field.
    pub starter_fails: Vec<String>,
    /// Other answers that must pass, such as both ends of the range that a student can derive from the task. Only tests use this
    /// field.
    #[serde(default)]
    pub reasoned: Vec<String>,
    /// Other answers that must fail, such as setting every value to its maximum.
    #[serde(default)]
    pub wrong: Vec<WrongAnswer>,
    #[serde(default)]
    pub solution: String,
    pub hints: [String; 3],
    /// The explanation that is shown after the student passes.
    pub note: String,
    pub goals: Vec<Goal>,
}

/// An answer that must fail.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct WrongAnswer {
    pub answer: String,
    /// A substring that the grader's output must contain.
    pub says: String,
}

/// A function that a student writes in Rust. The function's test harness is in `exercises/rust`, in a file named after the
/// exercise.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct RustTask {
    pub function: String,
    /// The library file that contains the built-in function, relative to `src`. If this is `None`, the function is a property that
    /// is evaluated on runs.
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
    /// The TOML key, such as `lost`, under which the student enters a number observed in the run. A goal's `says` field defines the
    /// expected number.
    pub say: Option<String>,
}

/// A condition that must hold either for a single run or for every seed in a range.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct Goal {
    pub text: String,
    /// A short explanation of why a run fails this goal.
    pub why: String,
    /// A scenario to use instead of the exercise's scenario.
    pub story: Option<String>,
    /// The number of seeds for which the goal must hold. If this is 0, the grader uses the seed in the answer. If the answer has no
    /// seed, the grader uses the scenario's seed and a few other seeds.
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
    /// Variants of the last fault with different timing. The goal must also hold with each variant in place of that fault, so that
    /// an answer cannot pass by coincidence.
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
    /// The time from which queries such as `partitions revoked in g1` count. Defaults to the start of the run.
    pub from: Option<String>,
    /// The value that the answer must report. The value is written in the query syntax of a scenario's guide, as in
    /// `lost records of orders-0`.
    pub says: Option<String>,
    /// The amount by which the reported value may differ from the value in the run.
    #[serde(default)]
    pub tolerance: u64,
    /// The keys for which records must be processed in the order in which they were written.
    #[serde(default)]
    pub keys_in_order: Vec<String>,
    /// The maximum time, in milliseconds, that a producer can have pending records without receiving an acknowledgment.
    pub writes_wait_ms: Option<u64>,
    /// The maximum time, in milliseconds, that a consumer can have records available without reading any.
    pub reads_wait_ms: Option<u64>,
    /// The maximum number of faults in the answer. A goal with this field has no other conditions and needs no run.
    pub faults_at_most: Option<usize>,
    /// Settings that the answer must set to the same value. A goal with this field has no other conditions and needs no run.
    #[serde(default)]
    pub same_value: Vec<String>,
    /// Bounds on a user's ACLs. A goal with this field has no other conditions and needs no run.
    pub acls: Option<AclBounds>,
    /// Requires the answer to be minimal. Reducing all of the answer's numeric settings by this amount must make at least one other
    /// goal fail. A goal with this field has no other conditions.
    pub smallest_by: Option<u64>,
    /// Conditions on the outcomes of the customer orders in the shop project, such as `lost = "= 0"` (see
    /// [`Orders`](super::shop::Orders)).
    #[serde(default)]
    pub orders: BTreeMap<String, String>,
    /// TOML to append to the scenario or the shop file, such as a `[chaos]` table.
    #[serde(default)]
    pub adds: String,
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
    /// Returns all exercises in course order: the chapter exercises, the shop exercises, and then the optional Rust exercises.
    #[must_use]
    pub fn all() -> Vec<Self> {
        Self::all_for(None)
    }

    /// Like [`Self::all`], but uses the numbers that `salt` selects.
    #[must_use]
    pub fn all_for(salt: Option<&str>) -> Vec<Self> {
        let built_in = |file: &EmbeddedExercise| Self::built_in(file, salt);
        let (rust, plain): (Vec<_>, Vec<_>) = FILES.iter().map(built_in).partition(|exercise| exercise.rust.is_some());
        plain.into_iter().chain(shop::build_stages(SHOP.iter().map(built_in))).chain(rust).collect()
    }

    /// Returns the earlier versions of this exercise, each with the last course version that used it. An answer written for an
    /// earlier version of the course is graded against that version's goals.
    #[must_use]
    pub fn earlier_versions(&self) -> Vec<(u32, Self)> {
        let parse_version = |(name, text, harness): &EmbeddedExercise| {
            let course = name.strip_prefix(self.id)?.strip_prefix('.')?;
            let course = course
                .parse()
                .unwrap_or_else(|_| panic!("exercises/earlier/{name}.toml: `{course}` is not a course version number"));
            let earlier = Self::built_in(&(self.id, text, harness), self.salt.as_deref());
            // The workload of a shop exercise is built from all preceding shop exercises, so the earlier file does not contain it.
            let earlier = if self.shop.is_some() { Self { goals: earlier.goals, ..self.clone() } } else { earlier };
            Some((course, earlier))
        };
        EARLIER_VERSIONS.iter().filter_map(parse_version).collect()
    }

    fn built_in((id, text, harness): &EmbeddedExercise, salt: Option<&str>) -> Self {
        match fill_placeholders(text, salt).and_then(|text| Self::read(id, &text)) {
            Ok(exercise) => Self { salt: salt.map(str::to_owned), ..exercise }.with_harness(harness),
            Err(error) => panic!("exercises/{id}.toml: {error}"),
        }
    }

    /// Returns the exercise's unmodified built-in scenario.
    pub fn scenario(&self) -> Result<Scenario, ScenarioError> {
        let (name, text) =
            embedded(&self.story).unwrap_or_else(|| panic!("{}: unknown built-in scenario `{}`", self.id, self.story));
        Scenario::read(text, &format!("{name}.toml"))
    }

    fn with_harness(mut self, harness: &'static str) -> Self {
        if let Some(task) = &mut self.rust {
            task.harness = harness;
            task.clone().fill_starter_and_solution(&mut self);
        }
        self
    }

    /// Parses an exercise file. Returns an error with a source location if a key is unknown or missing.
    pub fn read(id: &'static str, text: &str) -> Result<Self, toml::de::Error> {
        toml::from_str(text).map(|exercise| Self { id, ..exercise })
    }

    /// Finds an exercise by name, such as `06-durable`, `06-durable.toml` or `durable`. A chapter number such as `6` selects that
    /// chapter's first exercise.
    ///
    /// If no exercise matches, returns a suggestion as the error.
    pub fn find<'a>(all: &'a [Self], name: &str) -> Result<&'a Self, String> {
        let name = name.strip_suffix(".toml").or_else(|| name.strip_suffix(".rs")).unwrap_or(name);
        let short_name = |id: &'static str| id.split_once('-').map_or(id, |(_, short_name)| short_name);
        let chapter = || all.iter().find(|exercise| name.parse() == Ok(exercise.chapter));
        let found = all.iter().find(|exercise| exercise.id == name || short_name(exercise.id) == name).or_else(chapter);
        found.ok_or_else(|| match nearest(name, all.iter().flat_map(|exercise| [exercise.id, short_name(exercise.id)])) {
            Some(suggestion) => format!("did you mean `{suggestion}`?"),
            None => "run `tribunal learn` to list the exercises".to_owned(),
        })
    }

    /// Returns the name of the student's answer file.
    #[must_use]
    pub fn file(&self) -> String {
        if self.shop.is_some() {
            return shop::FILE.to_owned();
        }
        format!("{}.{}", self.id, if self.rust.is_some() { "rs" } else { "toml" })
    }
}

// These former names remain available for existing programs.
#[doc(hidden)]
pub use self::WrongAnswer as LazyAnswer;
