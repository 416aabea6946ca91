//! The exercises that are built into the program.

use std::borrow::Cow;
use std::collections::BTreeMap;

use serde::Deserialize;
use tribunal::config::nearest;
use tribunal::scenario::{Mistake, Scenario, embedded};

use super::grade::first_seed;
use super::shop::{self, ShopPiece};

/// An id, a text, and what asks an answer in Rust.
type File = (&'static str, &'static str, &'static str);

/// The file of each exercise by its id, in the order of the course, and what asks an answer in Rust.
const FILES: &[File] = include!(concat!(env!("OUT_DIR"), "/exercises.rs"));

/// Exercises as earlier releases asked them, as `ID.COURSE`: the last course that did, see [`Receipt::course`](super::receipt::Receipt::course).
/// Students have answers to them.
const EARLIER: &[File] = include!(concat!(env!("OUT_DIR"), "/earlier.rs"));

/// The pieces of the student's own shop, see [`shop`].
const SHOP: &[File] = include!(concat!(env!("OUT_DIR"), "/shop.rs"));

/// The text of an exercise with the numbers of a student. Errors: it is not TOML.
fn with_numbers(text: &'static str, salt: Option<&str>) -> Result<Cow<'static, str>, toml::de::Error> {
    if !text.contains("\nnumbers = ") {
        return Ok(text.into());
    }
    let file: toml::Table = toml::from_str(text)?;
    let rows = file.get("numbers").and_then(toml::Value::as_array).map_or(&[][..], Vec::as_slice);
    // Seeds are a thousand apart, so that the thousands are as good as the salt's own hash.
    let index = salt.map_or(0, |salt| usize::try_from(first_seed(Some(salt)) / 1_000).unwrap_or(0) % rows.len().max(1));
    let row = rows.get(index).and_then(toml::Value::as_table).into_iter().flatten();
    let replaced = row.fold(text.to_owned(), |text, (name, number)| {
        let number = number.as_str().map_or_else(|| number.to_string(), str::to_owned);
        text.replace(&format!("@{name}@"), &number)
    });
    Ok(replaced.into())
}

/// An exercise. `exercises/06-durable.toml` is a good one to copy from.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct Exercise {
    /// The name of its file, such as `06-durable`. The student's file has the same name.
    #[serde(skip)]
    pub id: &'static str,
    pub chapter: u8,
    pub title: String,
    /// How long it takes somebody who has read the chapter.
    pub minutes: u32,
    /// The salt that chose its numbers.
    #[serde(skip)]
    salt: Option<String>,
    /// The embedded scenario that the answer changes.
    pub story: String,
    /// Rows of numbers, by their names. The salt of a student chooses one, so that a neighbour's answer is wrong. Without a salt it is the
    /// first. In the text of the file `@right@` stands for the number `right`.
    #[serde(default)]
    pub numbers: Vec<toml::Table>,
    /// What to do. It is enough without the chapter.
    pub task: String,
    /// What an answer may have.
    #[serde(default)]
    pub may: AllowedChanges,
    /// For an answer in Rust: the function to write.
    pub rust: Option<RustTask>,
    /// For a piece of the student's own shop.
    pub shop: Option<ShopPiece>,
    /// The student's file at the beginning. For a function of Kafka it is made of the library's source, as the solution is.
    #[serde(default)]
    pub starter: String,
    /// What the grader says about the starter, for the test: each is a part of the printed result.
    pub starter_fails: Vec<String>,
    /// Other answers that must fail, such as everything at its maximum.
    #[serde(default)]
    pub wrong: Vec<LazyAnswer>,
    #[serde(default)]
    pub solution: String,
    pub hints: [String; 3],
    /// What to know about it, after passing.
    pub note: String,
    pub goals: Vec<Goal>,
}

/// An answer that must fail.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct LazyAnswer {
    pub answer: String,
    /// A part of the printed result.
    pub says: String,
}

/// A function that a student writes in Rust. `exercises/rust` has a file of the same name as the exercise, which asks it.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct RustTask {
    pub function: String,
    /// The library's file with Kafka's own, below `src`. Without it the function is a property, which judges runs.
    pub source: Option<String>,
    /// One sentence: what the function must do.
    #[serde(default)]
    pub rule: String,
    #[serde(skip)]
    pub harness: &'static str,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case", default)]
pub struct AllowedChanges {
    /// The settings that it may change, as for `--set`.
    pub set: Vec<String>,
    pub seed: bool,
    /// The kinds of faults that it may have, such as `crash`.
    pub faults: Vec<String>,
    /// The key under which it says a number of the run, such as `lost`. A goal has its `says`.
    pub say: Option<String>,
}

/// Something that must be true of the run, or of each run with many seeds.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct Goal {
    pub text: String,
    /// One sentence: why a run that misses it does so.
    pub why: String,
    /// Another scenario than that of the exercise.
    pub story: Option<String>,
    /// With how many seeds it must be true. Without it: with the seed of the answer, or else that of the scenario and a few others.
    #[serde(default)]
    pub seeds: u64,
    /// It has numbers that are right for the scenario's own seed only.
    #[serde(default, rename = "one-run")]
    pub is_of_one_run: bool,
    /// Settings besides those of the answer, as for `--set`.
    #[serde(default)]
    pub set: BTreeMap<String, String>,
    /// Faults besides those of the answer, as for `--fault`.
    #[serde(default)]
    pub faults: Vec<String>,
    /// The same fault at other moments. The goal must be reached with each of them in the place of `faults`: an answer that fits one
    /// moment only is luck.
    #[serde(default)]
    pub moments: Vec<String>,
    /// Checks that must hold, promised by the settings or not.
    #[serde(default)]
    pub holds: Vec<String>,
    /// Checks that must be violated.
    #[serde(default)]
    pub violated: Vec<String>,
    /// Counts of the run, such as `commits = "<= 8"`.
    #[serde(default)]
    pub counts: BTreeMap<String, String>,
    #[serde(default)]
    pub values: Vec<ExpectedValue>,
    /// The value of the run that the answer must say, as in a scenario's guide: `lost records of orders-0`.
    pub says: Option<String>,
    /// Keys whose records must be processed in the order in which they were written.
    #[serde(default)]
    pub keys_in_order: Vec<String>,
    /// The longest time in ms in which a producer may have something to send and get nothing acknowledged.
    pub writes_wait_ms: Option<u64>,
    /// The longest time in ms in which there may be records for a consumer and it reads none of them.
    pub reads_wait_ms: Option<u64>,
    /// The most faults that the answer may have. Such a goal has no other demands, and needs no run.
    pub faults_at_most: Option<usize>,
    /// The answer must be the smallest: with each number lowered by this much, another goal is missed. Such a goal has no other demands.
    pub smallest_by: Option<u64>,
    /// What becomes of the orders of a shop, such as `lost = "= 0"`, see [`Orders`](super::shop::Orders).
    #[serde(default)]
    pub orders: BTreeMap<String, String>,
    /// Lines below the file of the scenario or the shop, such as a `[chaos]`.
    #[serde(default)]
    pub adds: String,
}

/// A value of the run at some time.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct ExpectedValue {
    /// As in a scenario's guide: `records read by c1`.
    pub ask: String,
    /// The time for which it is asked. Default: the end of the run.
    pub by: Option<String>,
    /// What it must be: `= b2`, `>= 3`.
    pub is: String,
}

impl Exercise {
    /// All exercises, in the order of the course: one for each chapter, the pieces of the shop, and those in Rust, which nobody needs
    /// for the others.
    #[must_use]
    pub fn all() -> Vec<Self> {
        Self::all_for(None)
    }

    /// The same, with the numbers of a student with this salt.
    #[must_use]
    pub fn all_for(salt: Option<&str>) -> Vec<Self> {
        let built_in = |file: &File| Self::built_in(file, salt);
        let (rust, plain): (Vec<_>, Vec<_>) = FILES.iter().map(built_in).partition(|exercise| exercise.rust.is_some());
        plain.into_iter().chain(shop::pieces(SHOP.iter().map(built_in))).chain(rust).collect()
    }

    /// The exercise as earlier releases asked it, where they asked something else, each with the last course that did. An answer from then
    /// is graded with its goals.
    #[must_use]
    pub fn earlier(&self) -> Vec<(u32, Self)> {
        let asked = |(name, text, harness): &File| {
            let course = name.strip_prefix(self.id)?.strip_prefix('.')?;
            let course = course.parse().unwrap_or_else(|_| panic!("exercises/earlier/{name}.toml: `{course}` is not a course"));
            Some((course, Self::built_in(&(self.id, text, harness), self.salt.as_deref())))
        };
        EARLIER.iter().filter_map(asked).collect()
    }

    fn built_in((id, text, harness): &File, salt: Option<&str>) -> Self {
        match with_numbers(text, salt).and_then(|text| Self::read(id, &text)) {
            Ok(exercise) => Self { salt: salt.map(str::to_owned), ..exercise }.with_harness(harness),
            Err(error) => panic!("exercises/{id}.toml: {error}"),
        }
    }

    /// The story that it is about, as it is built in.
    pub fn scenario(&self) -> Result<Scenario, Mistake> {
        let (name, text) = embedded(&self.story).unwrap_or_else(|| panic!("{}: there is no story `{}`", self.id, self.story));
        Scenario::read(text, &format!("{name}.toml"))
    }

    fn with_harness(mut self, harness: &'static str) -> Self {
        if let Some(task) = &mut self.rust {
            task.harness = harness;
            task.clone().complete(&mut self);
        }
        self
    }

    /// Reads the file of an exercise. Errors: an unknown or missing key, with its place.
    pub fn read(id: &'static str, text: &str) -> Result<Self, toml::de::Error> {
        toml::from_str(text).map(|exercise| Self { id, ..exercise })
    }

    /// The exercise of this name: `06-durable`, `06-durable.toml`, `durable`, or `6` for the first one of that chapter.
    ///
    /// Errors: what to write instead.
    pub fn find<'a>(all: &'a [Self], name: &str) -> Result<&'a Self, String> {
        let name = name.strip_suffix(".toml").or_else(|| name.strip_suffix(".rs")).unwrap_or(name);
        let bare = |id: &'static str| id.split_once('-').map_or(id, |(_, bare)| bare);
        let chapter = || all.iter().find(|exercise| name.parse() == Ok(exercise.chapter));
        let found = all.iter().find(|exercise| exercise.id == name || bare(exercise.id) == name).or_else(chapter);
        found.ok_or_else(|| match nearest(name, all.iter().flat_map(|exercise| [exercise.id, bare(exercise.id)])) {
            Some(meant) => format!("did you mean `{meant}`?"),
            None => "`tribunal learn` lists them".to_owned(),
        })
    }

    /// The name of the student's file.
    #[must_use]
    pub fn file(&self) -> String {
        if self.shop.is_some() {
            return shop::FILE.to_owned();
        }
        format!("{}.{}", self.id, if self.rust.is_some() { "rs" } else { "toml" })
    }
}
