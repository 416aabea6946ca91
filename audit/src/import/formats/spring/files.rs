//! Finds the files of an application, and parses each file once.

use std::path::{Path, PathBuf};

use tribunal_console::problem::Problem;
use tribunal_core::sorted::SortedMap;

use super::documents::{self, Documents};
use crate::import::formats::load_referenced;
use crate::import::inventory::{Inventory, Location};

pub(super) const KIND: &str = "Spring application";
/// The extensions of Spring's files, with the lowest precedence first.
pub(super) const EXTENSIONS: [&str; 3] = ["yaml", "yml", "properties"];
const RESOURCES: &str = "src/main/resources";

/// Returns a path that is equal for all ways to refer to a file.
pub(super) fn identity(path: &Path) -> PathBuf {
    std::fs::canonicalize(Path::new(".").join(path)).unwrap_or_else(|_| path.to_owned())
}

pub(super) fn directory_of(path: &Path) -> &Path {
    path.parent().unwrap_or(Path::new(""))
}

/// Returns the parent of a directory, even if the directory is written as `.` or `..`.
fn parent(directory: &Path) -> PathBuf {
    if directory.file_name().is_some() {
        directory_of(directory).to_owned()
    } else {
        directory.join("..")
    }
}

/// Returns the paths in a directory in alphabetical order.
pub(super) fn children(directory: &Path) -> Vec<PathBuf> {
    let Ok(entries) = std::fs::read_dir(Path::new(".").join(directory)) else { return Vec::new() };
    let mut paths: Vec<PathBuf> =
        entries.flatten().map(|entry| directory.join(entry.file_name())).collect();
    paths.sort();
    paths
}

/// Returns the name of a file without its extension, if Spring reads that extension.
pub(super) fn stem(path: &Path) -> Option<&str> {
    path.file_stem()?.to_str().filter(|_| {
        path.extension().is_some_and(|actual| EXTENSIONS.iter().any(|known| actual == *known))
    })
}

/// Returns `prod` for `application-prod.yml`.
pub(super) fn profile_of(path: &Path) -> Option<&str> {
    stem(path)?.strip_prefix("application-").filter(|profile| !profile.is_empty())
}

/// The directories in which an application looks for files.
pub(super) struct Layout {
    pub classpath: PathBuf,
    pub working_directory: PathBuf,
    /// The main file, if Spring would not find it by its name.
    pub custom_file: Option<PathBuf>,
}

impl Layout {
    pub fn around(path: &Path) -> Self {
        let mut root = directory_of(path).to_owned();
        if identity(&root).ends_with("config") {
            root = parent(&root);
        }
        let is_standard = stem(path) == Some("application") || profile_of(path).is_some();
        let custom_file = (!is_standard).then(|| path.to_owned());
        if identity(&root).ends_with(RESOURCES) {
            return Self {
                working_directory: parent(&parent(&parent(&root))),
                classpath: root,
                custom_file,
            };
        }
        let classpath =
            if root.join(RESOURCES).is_dir() { root.join(RESOURCES) } else { root.clone() };
        Self { classpath, working_directory: root, custom_file }
    }

    /// Returns a path that is equal for all files of one application.
    pub fn identity(&self) -> PathBuf {
        identity(self.custom_file.as_ref().unwrap_or(&self.working_directory))
    }
}

/// A file that may exist, and that may have a variant for each profile.
pub(super) struct Reference {
    pub path: PathBuf,
    /// The extension that selects the parser.
    pub format: &'static str,
    pub referrer: Location,
}

impl Reference {
    pub fn variant(&self, profile: &str) -> PathBuf {
        let mut name = self.path.file_stem().unwrap_or_default().to_owned();
        name.push(format!("-{profile}"));
        if let Some(extension) = self.path.extension() {
            name.push(".");
            name.push(extension);
        }
        self.path.with_file_name(name)
    }
}

#[derive(Default)]
pub(super) struct Files {
    parsed: SortedMap<PathBuf, Documents>,
    /// The files that the user named.
    pub given: Vec<PathBuf>,
}

impl Files {
    pub fn add(&mut self, path: &Path, documents: Documents) {
        self.parsed.insert(identity(path), documents);
        self.given.push(path.to_owned());
    }

    pub fn load(
        &mut self,
        path: &Path,
        reference: &Reference,
        inventory: &mut Inventory,
    ) -> Result<Option<Documents>, Problem> {
        let key = identity(path);
        if !self.parsed.contains_key(&key)
            && let Some((text, file)) = load_referenced(path, KIND, &reference.referrer, inventory)?
        {
            self.parsed.insert(key.clone(), documents::parse(&text, &file, reference.format)?);
        }
        Ok(self.parsed.get(&key).cloned())
    }

    /// Returns the only given file or directory that has the same name as a path on the deployed
    /// machine.
    pub fn substitute(&self, missing: &Path, is_directory: bool) -> Option<PathBuf> {
        let name = missing.file_name()?;
        let paths =
            self.given.iter().map(|path| if is_directory { directory_of(path) } else { path });
        let mut matches = paths.filter(|path| path.ends_with(name));
        let first = matches.next()?;
        matches.all(|other| other == first).then(|| first.to_owned())
    }
}
