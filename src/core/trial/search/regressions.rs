//! Saves the seeds of failed cases so that later runs of a test try them first, and reads
//! proptest's environment variables.

use std::io::Write as _;
use std::panic::Location;
use std::path::{Path, PathBuf};

use super::SearchError;

/// The name of a test that runs on the main thread. Such a test shares its cases with all tests in
/// its file.
const UNNAMED: &str = "main";
const HEADER: &str = "# Each line has the seed of a case that once failed, and the name of its \
                      test. The test runs these cases first.\n\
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
}

impl Regressions {
    /// Returns `None` if persistence is disabled or if cargo did not start the program.
    pub fn new(caller: &Location<'_>) -> Option<Self> {
        let package = std::env::var_os("CARGO_MANIFEST_DIR")
            .filter(|_| std::env::var_os("PROPTEST_DISABLE_FAILURE_PERSISTENCE").is_none())?;
        let file = Path::new(&package)
            .join("proptest-regressions")
            .join(Path::new(caller.file()).file_name()?)
            .with_extension("cases");
        Some(Self {
            file,
            test: crate::trial::test_output::test_name().unwrap_or_else(|| UNNAMED.to_owned()),
        })
    }

    pub fn seeds(&self) -> Vec<u64> {
        let text = std::fs::read_to_string(&self.file).unwrap_or_default();
        let entries = text.lines().filter_map(|line| line.trim().split_once(' '));
        entries
            .filter(|(_, test)| {
                [self.test.as_str(), UNNAMED].contains(test) || self.test == UNNAMED
            })
            .filter_map(|(seed, _)| seed.parse().ok())
            .collect()
    }

    pub fn save(&self, seed: u64) -> std::io::Result<()> {
        if self.seeds().contains(&seed) {
            return Ok(());
        }
        self.file.parent().map_or(Ok(()), std::fs::create_dir_all)?;
        let prefix = match std::fs::read(&self.file).unwrap_or_default().last() {
            None => HEADER,
            Some(b'\n') => "",
            Some(_) => "\n",
        };
        // Tests run in parallel, so each line is appended in a single write.
        std::fs::File::options()
            .create(true)
            .append(true)
            .open(&self.file)?
            .write_all(format!("{prefix}{seed} {}\n", self.test).as_bytes())
    }
}
