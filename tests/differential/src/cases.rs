//! The stored cases, which let `cargo test` check Kafka's responses without Java.
//!
//! A file has comment lines, the sequence, and then each step with the observations that changed
//! in Kafka. A line that starts with `-` lists the keys that are no longer observed.
//! A case with a name such as `without-prune-elr` must differ with that repair.

use std::fmt::Write as _;
use std::path::{Path, PathBuf};

use crate::script::Script;
use crate::session::Observations;

pub struct Case {
    pub path: PathBuf,
    pub comments: Vec<String>,
    pub script: Script,
    pub kafka: Vec<Observations>,
}

impl Case {
    pub fn all() -> Vec<Self> {
        let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("cases");
        let entries = directory.read_dir().expect("the directory exists").flatten();
        let mut paths: Vec<PathBuf> = entries.map(|entry| entry.path()).collect();
        paths.sort();
        paths.into_iter().map(Self::read).collect()
    }

    fn read(path: PathBuf) -> Self {
        let text = std::fs::read_to_string(&path).expect("the case is readable");
        let (comments, lines): (Vec<&str>, Vec<&str>) =
            text.lines().filter(|line| !line.is_empty()).partition(|line| line.starts_with('#'));
        let (script, lines) = lines.split_first().expect("the case has a sequence");
        let mut kafka: Vec<Observations> = Vec::new();
        for line in lines {
            let Some((change, step)) = line.strip_prefix("  ").zip(kafka.last_mut()) else {
                kafka.push(kafka.last().cloned().unwrap_or_default());
                continue;
            };
            if let Some(keys) = change.strip_prefix("- ") {
                step.retain(|key, _| !keys.split(", ").any(|removed| removed == key));
            } else {
                let (key, value) = change.split_once(':').expect("an observation has a value");
                step.insert(key.to_owned(), value.trim_start().to_owned());
            }
        }
        let script = script.parse().unwrap_or_else(|error| panic!("{}: {error}", path.display()));
        Self { comments: comments.into_iter().map(str::to_owned).collect(), path, script, kafka }
    }

    pub fn name(&self) -> &str {
        self.path.file_stem().and_then(|stem| stem.to_str()).unwrap_or_default()
    }

    /// Returns the repair that changes the observations of the case.
    #[cfg(test)]
    pub fn repair(&self) -> Option<tribunal_core::internal::Repair> {
        let name = self.name().strip_prefix("without-")?;
        Some(tribunal_core::internal::Repair::from_name(name).expect("the repair exists"))
    }

    pub fn save(&self) -> std::io::Result<()> {
        let steps = render(&self.script, &self.kafka);
        std::fs::write(
            &self.path,
            format!("{}\n{}\n\n{steps}", self.comments.join("\n"), self.script),
        )
    }
}

/// Lists each step with the observations that changed.
pub fn render(script: &Script, steps: &[Observations]) -> String {
    let mut text = String::new();
    let mut previous = &Observations::new();
    for (step, current) in script.steps.iter().zip(steps) {
        let _ = writeln!(text, "{step}");
        let removed = previous.keys().filter(|key| !current.contains_key(*key));
        let removed: Vec<&str> = removed.map(String::as_str).collect();
        if !removed.is_empty() {
            let _ = writeln!(text, "  - {}", removed.join(", "));
        }
        for (key, value) in current.iter().filter(|(key, value)| previous.get(*key) != Some(value))
        {
            let _ = writeln!(text, "  {}", format!("{key}: {value}").trim_end());
        }
        previous = current;
    }
    text
}
