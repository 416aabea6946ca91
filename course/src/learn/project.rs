//! A lab's project, which is a directory of source files. As an answer, a project is one TOML table
//! that maps paths to contents.

use std::collections::BTreeMap;
use std::path::Path;
use std::{fs, io};

use super::answer_files::{self, UnreadableFile};

/// The file that says how to build and run a project.
pub(crate) const MANIFEST: &str = "lab.toml";
const FILES_MAX: usize = 100;
/// The maximum size of a project's text files. A receipt with two projects must not exceed 1 MB.
const BYTES_MAX: usize = 300_000;
const DEPTH_MAX: usize = 12;
/// The directories that build tools and Tribunal create.
const GENERATED: [&str; 8] =
    ["target", "build", "bin", "obj", "__pycache__", "node_modules", "venv", "tribunal-traces"];

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Project(pub BTreeMap<String, String>);

impl Project {
    pub fn read(directory: &Path) -> Result<Self, UnreadableFile> {
        let name = directory.display().to_string();
        if !directory.exists() {
            return Err(UnreadableFile::Missing(name));
        }
        read_text_files(directory, FILES_MAX, BYTES_MAX)
            .map(Self)
            .map_err(|error| UnreadableFile::Other(name, error))
    }

    /// Creates a project from a pack's files. The suffix `.in` is removed, because Cargo omits a
    /// directory that contains a `Cargo.toml` from a package.
    pub fn from_files<'a>(files: impl Iterator<Item = (&'a str, &'a str)>) -> Self {
        Self(
            files
                .map(|(path, text)| {
                    (path.strip_suffix(".in").unwrap_or(path).to_owned(), text.to_owned())
                })
                .collect(),
        )
    }

    /// Parses an answer. Returns an error if a path could lead out of the project's directory.
    pub fn parse(text: &str) -> Result<Self, String> {
        let files: BTreeMap<String, String> =
            toml::from_str(text).map_err(|error| error.message().to_owned())?;
        let is_plain = |part: &str| {
            !part.is_empty() && !part.starts_with('.') && !part.contains(['\\', ':', '\0'])
        };
        match files.keys().find(|path| !path.split('/').all(is_plain)) {
            Some(path) => Err(format!("`{path}` is not a path inside the project")),
            None if files.len() > FILES_MAX => {
                Err(format!("the project has more than {FILES_MAX} files"))
            }
            None => Ok(Self(files)),
        }
    }

    pub fn text(&self) -> String {
        toml::to_string(&self.0).expect("a map of strings always serializes")
    }

    /// Writes the files into a directory. Returns an error instead of replacing a file.
    pub fn write(&self, directory: &Path) -> io::Result<()> {
        fs::create_dir_all(directory)?;
        for (path, text) in &self.0 {
            let file = directory.join(path);
            file.parent().map_or(Ok(()), fs::create_dir_all)?;
            tribunal_files::create_new(&file, text)?;
        }
        Ok(())
    }
}

/// Reads the text files below a directory, keyed by relative path. Hidden, generated and binary
/// files are skipped.
pub(super) fn read_text_files(
    root: &Path,
    files_max: usize,
    bytes_max: usize,
) -> Result<BTreeMap<String, String>, String> {
    let (mut files, mut entries, mut bytes) = (BTreeMap::new(), 0, 0);
    let mut directories = vec![(root.to_owned(), String::new())];
    while let Some((directory, prefix)) = directories.pop() {
        for entry in fs::read_dir(&directory).map_err(|error| error.to_string())? {
            let entry = entry.map_err(|error| error.to_string())?;
            let (name, path) = (entry.file_name().to_string_lossy().into_owned(), entry.path());
            entries += 1;
            if files.len() >= files_max
                || entries > 10 * files_max
                || prefix.matches('/').count() > DEPTH_MAX
            {
                return Err(format!(
                    "the directory has more than {files_max} files or more than {DEPTH_MAX} levels"
                ));
            }
            if name.starts_with('.') || (path.is_dir() && GENERATED.contains(&name.as_str())) {
                continue;
            }
            // A link to a directory is not followed, because it can form a cycle.
            if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
                directories.push((path, format!("{prefix}{name}/")));
                continue;
            }
            match answer_files::read(&path) {
                Ok(text) if !text.contains('\0') => {
                    bytes += text.len();
                    files.insert(format!("{prefix}{name}"), text);
                }
                Err(error @ UnreadableFile::Other(..)) => return Err(error.to_string()),
                _ => {}
            }
            if bytes > bytes_max {
                return Err(format!("the text files have more than {} KB", bytes_max / 1_000));
            }
        }
    }
    Ok(files)
}

#[cfg(test)]
mod tests {
    use super::Project;

    #[test]
    fn rejects_paths_outside_project() {
        for path in ["../a", "/a", "a/../../b", "C:/a", "a\\\\b", ""] {
            assert!(Project::parse(&format!("\"{path}\" = ''")).is_err(), "{path}");
        }
        assert!(Project::parse("'src/main.rs' = ''").is_ok());
    }
}
