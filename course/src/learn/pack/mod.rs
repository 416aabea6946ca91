//! Exercise packs. A pack is a directory of exercises, and the built-in course is a pack whose
//! files are embedded in the program.
//!
//! `book/src/manual/exercise-packs.md` describes the format.
//!
//! Invariant: an invalid pack is rejected when its exercises are loaded, so that grading never
//! panics.

mod load;
#[cfg(not(target_family = "wasm"))]
mod publish;
#[cfg(test)]
mod revision_tests;
mod variables;

use std::collections::BTreeMap;
use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, LazyLock};

use serde::Deserialize;
use thiserror::Error;
use tribunal_core::scenario::embedded;
use tribunal_core::trace::REVISION;

use super::exercise::Exercise;
use super::{project, shop};

const BUILT_IN_FILES: &[(&str, &str)] = include!(concat!(env!("OUT_DIR"), "/pack.rs"));
const MANIFEST: &str = "pack.toml";
const PRIVATE_MANIFEST: &str = "private/pack.toml";
/// The last simulator revision whose scenarios need the migration.
const LAST_MIGRATED_REVISION: u32 = 14;
/// The directory with the texts that built-in scenarios had in that revision.
const EARLIER_SCENARIOS: &str = "earlier/scenarios/14/";
const FILES_MAX: usize = 2_000;
const BYTES_MAX: usize = 16 << 20;
const PRIVATE_SEEDS_MAX: usize = 1_000;

/// An error in a file of a pack.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("{file}: {message}")]
#[non_exhaustive]
pub struct PackError {
    pub file: String,
    pub message: String,
}

/// A named list of exercises that a teacher grades together.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct Assignment {
    pub name: String,
    /// The heading in the list of exercises. The default is the name.
    pub title: Option<String>,
    /// The IDs of exercises in this pack or in the built-in course.
    pub exercises: Vec<String>,
}

#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
struct Manifest {
    version: Option<u32>,
    /// The simulator revision of each version. The keys of a TOML table are strings.
    revisions: BTreeMap<String, u32>,
    assignments: Vec<Assignment>,
}

#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
struct PrivateManifest {
    seeds: Vec<u64>,
}

#[derive(Default)]
struct Contents {
    /// The pack's directory, or `None` for the built-in course and a published pack.
    root: Option<PathBuf>,
    /// The text of each file, keyed by its relative path with `/` as the separator.
    files: BTreeMap<String, String>,
    manifest: Manifest,
    /// The simulator revision of each listed version.
    revisions: BTreeMap<u32, u32>,
    private: PrivateManifest,
}

/// A set of exercises with their assignments. The default value is an empty pack.
#[derive(Clone, Default)]
pub struct Pack(Arc<Contents>);

impl fmt::Debug for Pack {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Pack").field(&self.0.root).finish()
    }
}

impl Pack {
    /// Returns the built-in course.
    #[must_use]
    pub fn built_in() -> Self {
        static PACK: LazyLock<Pack> = LazyLock::new(|| {
            let files =
                BUILT_IN_FILES.iter().map(|(path, text)| ((*path).to_owned(), (*text).to_owned()));
            Pack::from_files(None, files.collect()).expect("a test loads the built-in course")
        });
        PACK.clone()
    }

    /// Reads a pack of at most 2,000 text files and 16 MB.
    pub fn read(directory: &Path) -> Result<Self, PackError> {
        let error = |message| PackError { file: directory.display().to_string(), message };
        if !directory.join(MANIFEST).is_file() {
            return Err(error(format!(
                "an exercise pack is a directory that contains a file named {MANIFEST}"
            )));
        }
        let files = project::read_text_files(directory, FILES_MAX, BYTES_MAX).map_err(error)?;
        Self::from_files(Some(directory.to_owned()), files)
    }

    /// Creates a pack from the result of [`Self::public_files`].
    pub fn from_public_files(files: BTreeMap<String, String>) -> Result<Self, PackError> {
        Self::from_files(None, files)
    }

    pub(crate) fn is_published(&self) -> bool {
        self.0.root.is_none() && !self.is_same(&Self::built_in())
    }

    fn from_files(
        root: Option<PathBuf>,
        files: BTreeMap<String, String>,
    ) -> Result<Self, PackError> {
        let mut contents = Contents { root, files, ..Contents::default() };
        let text = |path: &str| contents.files.get(path).map_or("", String::as_str);
        let manifest: Manifest =
            toml::from_str(text(MANIFEST)).map_err(|error| contents.error(MANIFEST, error))?;
        let private: PrivateManifest = toml::from_str(text(PRIVATE_MANIFEST))
            .map_err(|error| contents.error(PRIVATE_MANIFEST, error))?;
        if private.seeds.len() > PRIVATE_SEEDS_MAX {
            return Err(contents.error(
                PRIVATE_MANIFEST,
                format!("a pack can have at most {PRIVATE_SEEDS_MAX} private seeds"),
            ));
        }
        for (version, revision) in &manifest.revisions {
            let version = version.parse().map_err(|_| {
                contents
                    .error(MANIFEST, format!("`{version}` in `revisions` is not a version number"))
            })?;
            if *revision > REVISION {
                let message =
                    format!("the pack needs simulator revision {revision}; upgrade Tribunal");
                return Err(contents.error(MANIFEST, message));
            }
            contents.revisions.insert(version, *revision);
        }
        (contents.manifest, contents.private) = (manifest, private);
        Ok(Self(Arc::new(contents)))
    }

    /// Returns the version, which increases whenever the goals of an exercise change.
    #[must_use]
    pub fn version(&self) -> u32 {
        self.0.manifest.version.unwrap_or(1)
    }

    /// Returns the simulator revision for which a version was written, if its scenarios need the
    /// migration. An unlisted version has the revision of the next listed version.
    pub(crate) fn stored_revision(&self, version: u32) -> Option<u32> {
        let (_, revision) = self.0.revisions.range(version..).next()?;
        (*revision <= LAST_MIGRATED_REVISION).then_some(*revision)
    }

    /// Returns the text that a built-in scenario had before the migration, if the course keeps it.
    pub(crate) fn earlier_scenario(&self, name: &str) -> Option<&str> {
        let name = embedded(name).map_or(name, |(full_name, _)| full_name);
        let path = format!("{EARLIER_SCENARIOS}{name}.toml");
        // A web page has no earlier files of the built-in course, so a published pack has a copy.
        self.file(&path).or_else(|| {
            BUILT_IN_FILES.iter().find(|(known, _)| *known == path).map(|(_, text)| *text)
        })
    }

    #[must_use]
    pub fn assignments(&self) -> &[Assignment] {
        &self.0.manifest.assignments
    }

    /// Returns the exercises with the numbers that `salt` selects, in the order of the assignments.
    /// The exercises that belong to no assignment come last.
    pub fn exercises(&self, salt: Option<&str>) -> Result<Vec<Exercise>, PackError> {
        let mut unassigned = self.own_exercises(salt)?;
        let (mut exercises, mut built_in): (Vec<Exercise>, Option<Vec<Exercise>>) =
            (Vec::new(), None);
        for assignment in self.assignments() {
            for id in &assignment.exercises {
                if exercises.iter().any(|exercise| exercise.id == id) {
                    continue;
                }
                let mut exercise = match unassigned.iter().position(|exercise| exercise.id == id) {
                    Some(index) => unassigned.remove(index),
                    // The web page omits the exercises that a browser cannot grade.
                    None if cfg!(target_family = "wasm") && self.is_same(&Self::built_in()) => {
                        continue;
                    }
                    None => {
                        if built_in.is_none() {
                            built_in = Some(Self::built_in().own_exercises(salt)?);
                        }
                        let found =
                            built_in.iter().flatten().find(|exercise| exercise.id == id).cloned();
                        let message = || {
                            format!(
                                "the assignment `{}` names the unknown exercise `{id}`",
                                assignment.name
                            )
                        };
                        found.ok_or_else(|| self.0.error(MANIFEST, message()))?
                    }
                };
                exercise.section =
                    assignment.title.clone().unwrap_or_else(|| assignment.name.clone());
                exercises.push(exercise);
            }
        }
        exercises.append(&mut unassigned);
        if exercises.is_empty() {
            return Err(self.0.error(MANIFEST, "the pack has no exercises"));
        }
        exercises
            .iter_mut()
            .for_each(|exercise| exercise.private_seeds.clone_from(&self.0.private.seeds));
        Ok(exercises)
    }

    fn read_directory(&self, prefix: &str, salt: Option<&str>) -> Result<Vec<Exercise>, PackError> {
        let names = self.files_in(prefix).filter_map(|(name, _)| name.strip_suffix(".toml"));
        let ids = names.filter(|name| !name.contains('/') && *name != "pack");
        ids.map(|id| self.load(id, &format!("{prefix}{id}.toml"), self.version(), salt)).collect()
    }

    fn own_exercises(&self, salt: Option<&str>) -> Result<Vec<Exercise>, PackError> {
        let mut exercises = self.read_directory("", salt)?;
        if let Some(misplaced) = exercises.iter().find(|exercise| exercise.shop.is_some()) {
            return Err(self.0.error(
                &format!("{}.toml", misplaced.id),
                "a shop exercise belongs in the directory `shop`",
            ));
        }
        exercises.extend(
            shop::build_stages(self.read_directory("shop/", salt)?)
                .map_err(|message| self.0.error("shop", message))?,
        );
        Ok(exercises)
    }

    /// Returns the earlier versions of an exercise, each with the last version of the pack that
    /// used it.
    pub(crate) fn earlier_versions(
        &self,
        id: &str,
        salt: Option<&str>,
    ) -> Result<Vec<(u32, Exercise)>, PackError> {
        let prefix = format!("earlier/{id}.");
        let load = |(rest, _): (&str, &str)| {
            let path = format!("{prefix}{rest}");
            let version = rest.strip_suffix(".toml").and_then(|version| version.parse().ok());
            let version = version.ok_or_else(|| {
                self.0.error(&path, "the name must have the form ID.VERSION.toml")
            })?;
            Ok((version, self.load(id, &path, version, salt)?))
        };
        self.files_in(&prefix).map(load).collect()
    }

    /// Returns a shop exercise with the workload that it had in an earlier version, or `None` if the
    /// shop exercises of that version do not build on each other.
    pub(crate) fn earlier_shop_stage(
        &self,
        id: &str,
        version: u32,
        salt: Option<&str>,
    ) -> Option<Exercise> {
        let mut stages = self.read_directory("shop/", salt).ok()?;
        for stage in &mut stages {
            let mut versions = self.earlier_versions(stage.id, salt).ok()?;
            versions.retain(|(last, _)| *last >= version);
            if let Some((_, earlier)) = versions.into_iter().min_by_key(|(last, _)| *last) {
                *stage = earlier;
            }
        }
        shop::build_stages(stages).ok()?.into_iter().find(|stage| stage.id == id)
    }

    /// Loads an exercise that belongs to `version` of the pack.
    fn load(
        &self,
        id: &str,
        path: &str,
        version: u32,
        salt: Option<&str>,
    ) -> Result<Exercise, PackError> {
        load::exercise(self, id, path, self.stored_revision(version), salt)
            .map_err(|message| self.0.error(path, message))
    }

    pub(crate) fn file(&self, path: &str) -> Option<&str> {
        self.0.files.get(path).map(String::as_str)
    }

    /// Returns the files whose paths start with `prefix`, each with the rest of its path.
    pub(crate) fn files_in<'a>(&'a self, prefix: &str) -> impl Iterator<Item = (&'a str, &'a str)> {
        self.0
            .files
            .iter()
            .filter_map(move |(path, text)| Some((path.strip_prefix(prefix)?, text.as_str())))
    }

    /// Returns the path of a file on disk, or `None` if the file is embedded or does not exist.
    pub(crate) fn path_on_disk(&self, path: &str) -> Option<String> {
        self.file(path).and(self.0.root.as_ref()).map(|root| root.join(path).display().to_string())
    }

    /// Returns whether both values refer to the same pack.
    #[must_use]
    pub fn is_same(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}

impl Contents {
    fn error(&self, path: &str, message: impl fmt::Display) -> PackError {
        let file =
            self.root.as_deref().unwrap_or(Path::new("exercises")).join(path).display().to_string();
        PackError { file, message: message.to_string().trim_end().to_owned() }
    }
}
