//! Pairs of configuration files for `tribunal audit`.
//! `configurations/README.md` describes the format.

#![allow(clippy::disallowed_methods, reason = "the audit reads real files")]

use std::cell::OnceCell;
use std::collections::BTreeMap;

use std::fs;
use std::path::{Path, PathBuf};

use serde::Deserialize;
use tribunal::{Scenario, VerdictStatus};
use tribunal_audit::audit::{
    self, AuditOptions, Failure, Policy, audit_without_fixes, report::Report,
};
use tribunal_audit::import::{ImportOptions, import};

use super::{Pair, Subject};

const DIRECTORY: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/benches/detection/configurations");

#[derive(Clone, Deserialize)]
struct PairFile {
    #[serde(default)]
    arguments: Vec<String>,
    #[serde(default)]
    files: BTreeMap<String, String>,
    #[serde(default, rename = "unsafe")]
    unsafe_edits: Vec<Edit>,
}

#[derive(Clone, Deserialize)]
struct Edit {
    file: String,
    replace: String,
    with: String,
}

/// Returns the name and the text of each file in a directory.
fn read_files(directory: &Path) -> BTreeMap<String, String> {
    let entries = fs::read_dir(directory).expect("the directory exists").flatten();
    entries
        .filter_map(|entry| {
            Some((entry.file_name().into_string().ok()?, fs::read_to_string(entry.path()).ok()?))
        })
        .collect()
}

fn write_files(set: &Path, pair: &PairFile, is_unsafe: bool, directory: &Path) {
    let mut files = read_files(&set.join("common"));
    files.extend(pair.files.clone());
    for Edit { file, replace: old, with: new } in pair.unsafe_edits.iter().filter(|_| is_unsafe) {
        let text = files
            .get_mut(file)
            .filter(|text| text.contains(old))
            .expect("the edit matches its file");
        *text = text.replace(old, new);
    }
    for (name, text) in files {
        let path = directory.join(name);
        fs::create_dir_all(path.parent().unwrap_or(directory))
            .and_then(|()| fs::write(path, text))
            .expect("the directory is writable");
    }
}

/// Audits one side of a pair, and returns the conclusion unless the audit passes.
fn conclusion(set: &Path, pair: &PairFile, is_unsafe: bool) -> Option<String> {
    let directory = tempfile::tempdir().expect("a temporary directory can be created");
    write_files(set, pair, is_unsafe, directory.path());
    let (mut files, mut options) = (Vec::<PathBuf>::new(), ImportOptions::default());
    let mut arguments = pair.arguments.iter().map(String::as_str);
    while let Some(argument) = arguments.next() {
        match argument {
            "--var" => {
                let (name, value) = arguments
                    .next()
                    .and_then(|text| text.split_once('='))
                    .expect("a variable has a value");
                options.variables.push((name.to_owned(), value.to_owned()));
            }
            file => files.push(directory.path().join(file)),
        }
    }
    let audit = import(&files, &options).and_then(|imported| {
        let subject = audit::Subject::new(&Scenario::read(&imported.text, "imported")?)?;
        let options = AuditOptions {
            failures: Failure::rows().filter(|failure| *failure != Failure::PowerLoss).collect(),
            runs: None,
            settings: Vec::new(),
            max_stall: None,
            jobs: None,
            policy: Policy::default(),
        };
        audit_without_fixes(&subject, &options, &mut |_, _, _| {})
    });
    let audit = match audit {
        Ok(audit) => audit,
        Err(problem) => return Some(format!("REJECTED: {problem:?}")),
    };
    let report = Report { audit: &audit, command: String::new(), assumed: Vec::new() };
    (audit.status() != VerdictStatus::Passed).then(|| report.conclusion())
}

fn subject(set: PathBuf, name: &str, pair: PairFile, is_unsafe: bool) -> Subject {
    // An audit chooses its own seeds, so every attempt has the same result.
    let result = OnceCell::new();
    let audit = move || conclusion(&set, &pair, is_unsafe);
    Subject {
        name: name.to_owned(),
        attempt: Box::new(move |_| result.get_or_init(&audit).clone()),
    }
}

pub(super) fn pairs() -> Vec<Pair> {
    let mut pairs = Vec::new();
    for set in ["set-1", "set-2"] {
        let directory = Path::new(DIRECTORY).join(set);
        for (file, text) in read_files(&directory) {
            let pair: PairFile = toml::from_str(&text).expect("the file is valid TOML");
            let name = format!("{set}/{}", file.trim_end_matches(".toml"));
            let [unsafe_subject, safe_subject] = [true, false]
                .map(|is_unsafe| subject(directory.clone(), &name, pair.clone(), is_unsafe));
            pairs.push(Pair { family: "configuration files", unsafe_subject, safe_subject });
        }
    }
    pairs
}
