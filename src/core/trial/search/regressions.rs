//! Saves the faults of failed cases so that later runs of a test try them first, and reads
//! proptest's environment variables.

use std::io::Write as _;
use std::panic::Location;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::SearchError;
use crate::scenario::file::FaultEntry;
use crate::scenario::{FaultModel, Scenario};
use crate::trace::REVISION;
use crate::trial::shrink::{AddedFault, Schedule};
use crate::trial::simulation::setup::RunSetup;
use tribunal_files::read_text;

/// The name of a test that runs on the main thread. Such a test shares its cases with all tests in
/// its file.
const UNNAMED: &str = "main";
const REVISION_PREFIX: &str = "+sim.";
const HEADER: &str = "# Each line has a case that once failed: its seed, test, fault model, \
                      simulator revision and faults. The test runs these cases first.\n\
                      # Add this file to version control.\n";

/// Returns the number in an environment variable such as `PROPTEST_CASES`, if the variable is set.
#[doc(hidden)]
pub fn number_from_env(name: &'static str) -> Result<Option<u64>, SearchError> {
    let parse = |value: std::ffi::OsString| {
        value.to_str().and_then(|text| text.parse().ok()).ok_or(SearchError::InvalidVariable(name))
    };
    std::env::var_os(name).map(parse).transpose()
}

/// The saved cases of one test.
pub(super) struct Regressions {
    file: PathBuf,
    test: String,
    /// Identifies the scenario's name and the model, because other faults would not refute the test.
    subject: String,
}

impl Regressions {
    /// Returns `None` if persistence is disabled or if cargo did not start the program.
    pub fn new(caller: &Location<'_>, scenario: &Scenario, model: &FaultModel) -> Option<Self> {
        let package = std::env::var_os("CARGO_MANIFEST_DIR")
            .filter(|_| std::env::var_os("PROPTEST_DISABLE_FAILURE_PERSISTENCE").is_none())?;
        let file = Path::new(&package)
            .join("proptest-regressions")
            .join(Path::new(caller.file()).file_name()?)
            .with_extension("cases");
        let digest = xxhash_rust::xxh64::xxh64(model.to_key().as_bytes(), 0) >> 32;
        Some(Self {
            file,
            test: crate::trial::test_output::test_name().unwrap_or_else(|| UNNAMED.to_owned()),
            subject: format!("{}-{digest:08x}", scenario.name),
        })
    }

    pub fn cases(&self) -> Vec<Case> {
        let parse = |line: &str| {
            let mut fields = line.trim().splitn(4, ' ');
            let (seed, test) = (fields.next()?.parse().ok()?, fields.next()?);
            let suffix = fields.next().and_then(|it| it.strip_prefix(&self.subject));
            // The revision is only information, and the oldest files have none.
            let is_same_subject = |rest: &str| rest.is_empty() || rest.starts_with(REVISION_PREFIX);
            let faults = fields.next().filter(|_| suffix.is_some_and(is_same_subject));
            let is_own = [self.test.as_str(), UNNAMED].contains(&test) || self.test == UNNAMED;
            is_own.then(|| Case { seed, faults: faults.map(str::to_owned) })
        };
        let text = std::fs::File::open(&self.file).and_then(|file| read_text(file, u64::MAX));
        text.unwrap_or_default().lines().filter_map(parse).collect()
    }

    /// Saves the faults that the text of a counterexample adds to `base`.
    pub fn save(&self, seed: u64, base: &Scenario, counterexample: &str) -> std::io::Result<()> {
        let keys = counterexample.parse::<toml::Table>().unwrap_or_default();
        let faults = keys.get("faults").and_then(toml::Value::as_array).into_iter().flatten();
        let faults =
            toml::Value::Array(faults.skip(base.faults.len()).cloned().collect()).to_string();
        if self
            .cases()
            .iter()
            .any(|case| case.seed == seed && case.faults.as_ref() == Some(&faults))
        {
            return Ok(());
        }
        self.file.parent().map_or(Ok(()), std::fs::create_dir_all)?;
        let prefix = match std::fs::read(&self.file).unwrap_or_default().last() {
            None => HEADER,
            Some(b'\n') => "",
            Some(_) => "\n",
        };
        // Tests run in parallel, so each line is appended in a single write.
        std::fs::File::options().create(true).append(true).open(&self.file)?.write_all(
            format!(
                "{prefix}{seed} {} {}{REVISION_PREFIX}{REVISION} {faults}\n",
                self.test, self.subject
            )
            .as_bytes(),
        )
    }

    /// Returns the scenario with the saved faults of a case, if it has any faults.
    pub fn scenario(&self, case: &Case, setup: &RunSetup) -> Result<Option<Scenario>, SearchError> {
        let build = |faults: &str| {
            let mut schedule =
                Schedule { seed: case.seed, end: setup.planned_end(), ..Schedule::default() };
            for fault in faults.parse::<toml::Value>().ok()?.as_array()? {
                let keys = FaultEntry::parse(
                    &fault
                        .as_table()?
                        .iter()
                        .map(|(key, value)| format!("{key} = {value}\n"))
                        .collect::<String>(),
                    "fault",
                )
                .ok()?;
                let spec = Arc::new(setup.scenario.read_fault(&keys).ok()?);
                schedule.faults.push(AddedFault {
                    lasts: spec.lasts,
                    spec,
                    keys: Some(Arc::new(keys)),
                    is_follow_up: false,
                });
            }
            schedule.add_to(&setup.original)
        };
        let invalid = || SearchError::InvalidRegression(case.seed, self.file.display().to_string());
        case.faults.as_deref().map(|faults| build(faults).ok_or_else(invalid)).transpose()
    }
}

pub(super) struct Case {
    pub seed: u64,
    /// The saved faults, as a TOML array.
    pub faults: Option<String>,
}
