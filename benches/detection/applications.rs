//! Pairs of applications that `tribunal test` runs in simulated time under all outages.
//!
//! Each directory in `applications` is a model-written set. Each numbered file takes the argument
//! `buggy` or `correct`, and its docstring states the options for `tribunal test`.
//! `.ci/simulated-time PROGRAM detection` installs the clients and runs this family.

use std::path::{Path, PathBuf};
use std::process::Command;

use crate::{Pair, Subject};

/// Returns no pairs unless `TRIBUNAL_PROGRAM` and `TRIBUNAL_PYTHON` are set.
#[allow(clippy::disallowed_methods, reason = "the applications are real processes")]
pub fn pairs() -> Vec<Pair> {
    let (Ok(program), Ok(python)) =
        (std::env::var("TRIBUNAL_PROGRAM"), std::env::var("TRIBUNAL_PYTHON"))
    else {
        return Vec::new();
    };
    let entries = |directory: &Path| {
        std::fs::read_dir(directory).into_iter().flatten().flatten().map(|entry| entry.path())
    };
    let mut files: Vec<PathBuf> =
        entries("benches/detection/applications".as_ref()).flat_map(|set| entries(&set)).collect();
    files.sort();
    let pair = |file: &PathBuf| {
        let text = std::fs::read_to_string(file).ok()?;
        let options =
            text.lines().find_map(|line| line.strip_prefix("Options: "))?.trim_end_matches('"');
        let [unsafe_subject, safe_subject] = ["buggy", "correct"]
            .map(|variant| subject((&program, &python), file, options, variant));
        Some(Pair { family: "applications", unsafe_subject, safe_subject })
    };
    files.iter().filter_map(pair).collect()
}

fn subject(
    (program, python): (&str, &str),
    file: &Path,
    options: &str,
    variant: &'static str,
) -> Subject {
    let set = file.parent().and_then(Path::file_name).unwrap_or_default();
    let name =
        format!("{}/{} ({variant})", set.display(), file.file_stem().unwrap_or_default().display());
    let (program, python, file, options) =
        (program.to_owned(), python.to_owned(), file.to_owned(), options.to_owned());
    let attempt = move |seed: u64| {
        let traces = tempfile::tempdir().expect("a temporary directory can be created");
        let mut command = Command::new(&program);
        command.current_dir(file.parent().expect("the file is in a directory"));
        command.args([
            "test",
            "--simulated-time",
            "--instances",
            "2",
            "--outages",
            "all",
            "--seed",
            &seed.to_string(),
        ]);
        command
            .args(options.split_whitespace())
            .arg("--trace")
            .arg(traces.path().join("run.trace"));
        let output = command
            .args(["--", &python])
            .args(file.file_name())
            .arg(variant)
            .output()
            .expect("the program can be started");
        assert!(
            matches!(output.status.code(), Some(0 | 1)),
            "{}",
            String::from_utf8_lossy(&output.stderr)
        );
        let conclusion = String::from_utf8_lossy(&output.stdout).lines().last().map(str::to_owned);
        conclusion.filter(|_| !output.status.success())
    };
    Subject { name, attempt: Box::new(attempt) }
}
