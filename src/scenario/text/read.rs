//! Reads a scenario from its text or from a value, and reports all of its errors.

use std::fs;
use std::io::ErrorKind;
use std::path::Path;
use std::sync::Arc;

use super::canonical::normalized;
use super::locate::{self, Lines};
use super::passwords::hide_passwords;
use super::{Tree, check, from_tree, syntax, to_tree, write};
use crate::error::{ScenarioError, SourceText};
use crate::file::ScenarioFile;
use crate::file::schema::SCHEMA;
use crate::migration::{self, Writer};
use crate::model::types::Scenario;
use crate::origin::context::RunContext;
use crate::origin::definition::Definition;
use crate::problem::{Damage, Problem};
use crate::resolve::{Validation, resolve};
use tribunal_files::read_text;
use tribunal_model::config::known::{HIDDEN, is_password};
use tribunal_model::sorted::StableSort;

/// The maximum size of a scenario in bytes. The limit is large enough for the scenario of a long
/// `tribunal shell` session.
#[doc(hidden)]
pub const BYTES_MAX: u64 = 16 << 20;
/// The maximum number of reported errors. Each error holds a copy of the file.
pub(crate) const ERRORS_MAX: usize = 50;
/// The top-level keys on which the whole file depends.
const FOUNDATIONS: [&str; 4] = ["cluster", "duration", "profile", "edition"];

/// The text of a scenario, and the name that identifies it in error messages.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScenarioText {
    pub name: String,
    pub text: String,
}

impl ScenarioText {
    #[must_use]
    pub fn new(name: impl Into<String>, text: impl Into<String>) -> Self {
        Self { name: name.into(), text: text.into() }
    }

    /// Reads a scenario file without parsing it. Returns an error if the file cannot be read.
    pub fn load(path: &Path) -> Result<Self, ScenarioError> {
        let name = path.display().to_string();
        let file_error = |message: &str| ScenarioError::without_text(&name, message.to_owned());
        let read_error =
            |error: &std::io::Error| file_error(&format!("cannot read the file: {error}"));
        if path.is_dir() {
            return Err(file_error("expected a TOML file, but this path is a directory")
                .help("specify a file in the directory"));
        }
        let file = fs::File::open(path).map_err(|error| match error.kind() {
            ErrorKind::NotFound => file_error("no such file"),
            _ => read_error(&error),
        })?;
        let text = read_text(file, BYTES_MAX).map_err(|error| match error.kind() {
            ErrorKind::FileTooLarge | ErrorKind::InvalidData => file_error(&error.to_string()),
            _ => read_error(&error),
        })?;
        Ok(Self { name, text })
    }
}

impl Scenario {
    /// Parses a scenario from its text, or returns the first error in it. `file_name` identifies
    /// the text in error messages. [`Scenario::errors`] returns the other errors as well.
    pub fn read(text: &str, file_name: &str) -> Result<Self, ScenarioError> {
        read(text, file_name, Writer::Unknown, &[]).map_err(first)
    }

    /// Returns up to 50 errors of a scenario in file order, or an empty list if it is valid. Errors
    /// that could result from another error are omitted, so correcting the listed errors can reveal
    /// more.
    #[must_use]
    pub fn errors(text: &str, file_name: &str) -> Vec<ScenarioError> {
        read(text, file_name, Writer::Unknown, &[]).err().unwrap_or_default()
    }

    /// Loads a scenario from a file. Returns an error if the file cannot be read or the scenario is
    /// invalid.
    pub fn load(path: &Path) -> Result<Self, ScenarioError> {
        let file = ScenarioText::load(path)?;
        Self::read(&file.text, &file.name)
    }

    /// Like [`Scenario::load`], but accepts any type of path.
    pub fn from_file(path: impl AsRef<Path>) -> Result<Self, ScenarioError> {
        Self::load(path.as_ref())
    }

    /// Resolves a value that a program has built. `file_name` becomes [`Scenario::file`]. An error
    /// quotes the offending key instead of giving a line number.
    pub fn from_value(value: &ScenarioFile, file_name: &str) -> Result<Self, ScenarioError> {
        Self::from_tree(to_tree(value), file_name)
    }

    pub(crate) fn from_tree(mut tree: Tree, name: &str) -> Result<Self, ScenarioError> {
        hide_passwords(&mut tree);
        let (text, lines) = write::print(&tree);
        check_size(&text, name)?;
        let is_current = migration::migrate(&tree, Writer::Unknown).is_none();
        let is_valid = is_current && check::check(&mut tree, &SCHEMA, "the scenario").is_empty();
        let scenario = match from_tree(tree).ok().filter(|_| is_valid) {
            Some(value) => {
                let source =
                    Source { name: name.to_owned(), text, value, lines, is_migrated: false };
                Arc::new(source).scenario(&[], RunContext::default())
            }
            None => Self::read(&text, name),
        };
        scenario.map_err(ScenarioError::in_generated_text)
    }
}

/// A scenario's text, and the value that it has.
#[derive(Clone, Debug)]
pub(crate) struct Source {
    pub name: String,
    pub text: String,
    pub value: ScenarioFile,
    pub lines: Lines,
    /// Whether the text was written for an earlier release.
    pub is_migrated: bool,
}

/// A text that has been read, whether or not it is valid.
struct Draft {
    source: Source,
    problems: Vec<Problem>,
    /// The text in which errors are located. It differs from the source's text after a migration.
    written: String,
}

impl Draft {
    fn new(text: &str, name: &str, writer: Writer) -> Result<Self, Vec<ScenarioError>> {
        check_size(text, name).map_err(|error| vec![error])?;
        let mut text = normalized(text);
        let parse = |text: &str| {
            let source = SourceText::new(name, text);
            syntax::parse(source).map_err(|first| syntax::all_errors(source, first))
        };
        let mut parsed = parse(&text)?;
        let mut tree = syntax::tree(&parsed);
        if hide_passwords(&mut tree) {
            text = write::patch(parsed.clone(), &syntax::tree(&parsed), &tree);
            parsed = parse(&text)?;
        }
        let written = text.clone();
        if let Some(current) = migration::migrate(&tree, writer) {
            text = write::patch(parsed, &tree, &current);
            parsed = parse(&text)?;
            tree = current;
        }
        let mut problems = check::check(&mut tree, &SCHEMA, "the scenario");
        let value = from_tree(tree).unwrap_or_else(|problem| {
            problems.push(Problem {
                path: vec!["cluster".into()],
                damage: Damage::Names,
                ..problem
            });
            ScenarioFile::default()
        });
        let (lines, is_migrated) = (Lines::new(&parsed), text != written);
        let source = Source { name: name.to_owned(), text, value, lines, is_migrated };
        Ok(Self { source, problems, written })
    }
}

pub(crate) fn read(
    text: &str,
    name: &str,
    writer: Writer,
    settings: &[(String, String)],
) -> Result<Scenario, Vec<ScenarioError>> {
    let Draft { source, mut problems, written } = Draft::new(text, name, writer)?;
    let source = Arc::new(source);
    let is_unfounded = |problem: &Problem| {
        let is_unknown_table = problem.is_in_key && problem.path.len() == 1;
        problem.damage == Damage::Names
            && (is_unknown_table || FOUNDATIONS.iter().any(|key| problem.is_under(key)))
    };
    if !problems.iter().any(is_unfounded) {
        match source.resolve(settings, RunContext::default(), Validation::Full) {
            Ok(scenario) if problems.is_empty() => return Ok(scenario),
            Ok(_) => {}
            Err(mut later) => {
                later.retain(|problem| !problems.iter().any(|cause| problem.follows_from(cause)));
                problems.append(&mut later);
            }
        }
    }
    let lenient = migration::accepting_invalid_settings(&written, writer);
    let scenario = lenient.and_then(|text| read(&text, name, writer, settings).ok());
    scenario.ok_or_else(|| errors(SourceText::new(name, &written), problems, settings))
}

impl Source {
    /// Reads a text whose keys are valid, without resolving them.
    pub(crate) fn valid(text: &str, name: &str) -> Result<Self, ScenarioError> {
        let draft = Draft::new(text, name, Writer::Unknown).map_err(first)?;
        if draft.problems.is_empty() {
            return Ok(draft.source);
        }
        Err(first(errors(SourceText::new(name, &draft.written), draft.problems, &[])))
    }

    /// Returns a source with another value. The text keeps its comments and its layout.
    pub(crate) fn with_value(&self, value: &ScenarioFile) -> Result<Self, ScenarioError> {
        let parsed = syntax::parse(SourceText::new(&self.name, &self.text))?;
        let text = write::patch(parsed, &to_tree(&self.value), &to_tree(value));
        Self::valid(&text, &self.name).map_err(ScenarioError::in_generated_text)
    }

    pub(super) fn error(&self, problem: Problem) -> ScenarioError {
        first(errors(SourceText::new(&self.name, &self.text), vec![problem], &[]))
    }

    /// Resolves and fully validates the value, or returns the first error.
    pub(crate) fn scenario(
        self: &Arc<Self>,
        settings: &[(String, String)],
        context: RunContext,
    ) -> Result<Scenario, ScenarioError> {
        self.resolve(settings, context, Validation::Full).map_err(|problems| {
            first(errors(SourceText::new(&self.name, &self.text), problems, settings))
        })
    }

    pub(crate) fn resolve(
        self: &Arc<Self>,
        settings: &[(String, String)],
        context: RunContext,
        validation: Validation,
    ) -> Result<Scenario, Vec<Problem>> {
        let settings = Vec::from_iter(settings.iter().map(without_password));
        let scenario = resolve(&self.value, &settings, &self.lines, validation)?;
        Ok(self.attach(Scenario { settings, ..scenario }, context))
    }

    /// Makes this source the origin of a scenario.
    pub(crate) fn attach(
        self: &Arc<Self>,
        mut scenario: Scenario,
        context: RunContext,
    ) -> Scenario {
        scenario.text.clone_from(&self.text);
        scenario.file.clone_from(&self.name);
        scenario.origin.context = context;
        scenario.origin.definition = Some(Definition::new(Arc::clone(self), &scenario));
        scenario
    }
}

fn without_password((key, value): &(String, String)) -> (String, String) {
    (key.clone(), if is_password(key) { HIDDEN.to_owned() } else { value.clone() })
}

/// Locates problems. The errors in the text come first, in file order.
fn errors(
    source: SourceText<'_>,
    problems: Vec<Problem>,
    settings: &[(String, String)],
) -> Vec<ScenarioError> {
    let parsed = match syntax::parse(source) {
        Ok(parsed) => parsed,
        Err(error) => return vec![error],
    };
    let mut errors = Vec::new();
    for problem in problems.into_iter().take(ERRORS_MAX) {
        let error = match problem.setting.and_then(|index| settings.get(usize::from(index))) {
            Some(setting) => locate::in_setting(&without_password(setting), problem),
            None => locate::in_document(source, &parsed, problem),
        };
        // Each client of a table with `count` has the same error.
        if !errors.contains(&error) {
            errors.push(error);
        }
    }
    errors.stable_sort_by_key(|error| (error.file != source.file, error.span));
    errors
}

pub(crate) fn first(errors: Vec<ScenarioError>) -> ScenarioError {
    errors.into_iter().next().expect("an invalid scenario has an error")
}

/// Returns an error if the text is too large or empty.
fn check_size(text: &str, file: &str) -> Result<(), ScenarioError> {
    if u64::try_from(text.len()).unwrap_or(u64::MAX) > BYTES_MAX {
        let message = format!("the file is larger than {} MiB", BYTES_MAX >> 20);
        return Err(ScenarioError::without_text(file, message));
    }
    if text.trim().is_empty() {
        let empty = ScenarioError::without_text(file, "the file is empty".to_owned());
        return Err(empty.help("a scenario requires at least `name`, `duration` and [cluster]"));
    }
    Ok(())
}
