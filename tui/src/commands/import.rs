//! `tribunal import` writes a scenario from the configuration files of a real cluster.

use std::path::PathBuf;

use clap::Args;
use tribunal_audit::import::{ImportOptions, import, mentions_secret};
use tribunal_console::files::{self, CommandPaths, Kind, OutputKind, quoted};
use tribunal_console::output;
use tribunal_console::problem::{ExitVerdict, Problem};
use tribunal_core::config::{Release, known};

/// Write a scenario from the configuration files of your cluster.
///
/// The files can be any mix of server.properties, client .properties, the output of
/// `kafka-topics.sh --describe` and `kafka-configs.sh --describe`, a Docker Compose file, Strimzi
/// resources, Kubernetes workloads, a client's log, and Spring's application.yml or .properties.
/// The scenario starts with a list of what was used, what has no effect and what was assumed. It
/// never contains a password.
#[derive(Args, Debug)]
pub(crate) struct Import {
    /// The configuration files.
    #[arg(required = true, value_name = "FILE")]
    files: Vec<PathBuf>,
    /// Write the scenario to this file instead of standard output. A different file at that path is
    /// kept as FILE.1.
    #[arg(long, short, value_name = "FILE")]
    output: Option<PathBuf>,
    #[command(flatten)]
    facts: ClusterOverrides,
}

/// The options that state what the files do not say.
#[derive(Args, Clone, Debug)]
pub(crate) struct ClusterOverrides {
    /// The number of brokers, if the files describe only some of them.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=63))]
    brokers: Option<u16>,
    /// The Kafka release of the cluster, such as 3.9.1. Defaults to the release in the files, or
    /// else to the latest release.
    #[arg(long, value_name = "RELEASE", value_parser = release)]
    kafka: Option<Release>,
    /// Give a value to the placeholder ${NAME} in the files. Use spring.profiles.active=NAME to
    /// select a Spring profile.
    #[arg(long = "var", value_name = "NAME=VALUE", value_parser = variable)]
    variables: Vec<(String, String)>,
}

fn release(text: &str) -> Result<Release, String> {
    Release::from_name(text).ok_or_else(|| {
        format!("expected one of {}, with or without a patch number", Release::NAMES.join(", "))
    })
}

/// Parses `NAME=VALUE`. The options are repeated in reports, so the value of a secret is discarded.
/// No secret affects a simulation.
fn variable(text: &str) -> Result<(String, String), String> {
    let (name, value) =
        text.split_once('=').ok_or("expected a name and a value, separated by `=`")?;
    let lowercase = name.to_lowercase();
    let is_secret = lowercase.split(['_', '.', '-']).any(|word| {
        ["pass", "passwd", "password", "pwd", "secret", "token", "jaas", "credentials", "key"]
            .contains(&word.trim())
    });
    Ok((name.trim().to_owned(), if is_secret { known::HIDDEN } else { value.trim() }.to_owned()))
}

impl ClusterOverrides {
    pub(crate) fn options(&self) -> ImportOptions {
        ImportOptions {
            brokers: self.brokers,
            kafka: self.kafka,
            variables: self.variables.clone(),
        }
    }

    /// Returns these options for use in a report. The name of a variable does not show whether it
    /// feeds a secret, so every value is hidden unless the imported `scenario` depends on it.
    pub(crate) fn redacted(&self, files: &[PathBuf], scenario: &str) -> Self {
        let is_setting = |line: &&str| !line.starts_with('#');
        // A pipe cannot be read again.
        let has_pipe = files.iter().any(|file| file.exists() && !file.is_file());
        let is_equivalent = |other: &Self| {
            import(files, &other.options()).is_ok_and(|imported| {
                imported.text.lines().filter(is_setting).eq(scenario.lines().filter(is_setting))
            })
        };
        let mut redacted = self.clone();
        for (index, (name, value)) in self.variables.iter().enumerate() {
            if name.replace('_', ".").eq_ignore_ascii_case("spring.profiles.active") {
                continue;
            }
            // A list of options or a JSON object can hold a password next to a simulated setting.
            let is_mixed = value.contains(['=', '{']) && mentions_secret(value);
            // Brackets have a meaning in a shell command.
            for replacement in [known::HIDDEN, "hidden"] {
                let mut candidate = redacted.clone();
                if let Some((_, value)) = candidate.variables.get_mut(index) {
                    replacement.clone_into(value);
                }
                if has_pipe || is_mixed || is_equivalent(&candidate) {
                    redacted = candidate;
                    break;
                }
            }
        }
        redacted
    }

    /// Formats the options for a command line, each with a leading space.
    pub(crate) fn as_arguments(&self) -> String {
        let variables = self
            .variables
            .iter()
            .map(|(name, value)| format!(" --var {}", quoted(&format!("{name}={value}"))));
        let sizes = [
            self.brokers.map(|count| format!(" --brokers {count}")),
            self.kafka.map(|release| format!(" --kafka {release}")),
        ];
        sizes.into_iter().flatten().chain(variables).collect()
    }
}

impl Import {
    pub(crate) fn execute(&self) -> Result<ExitVerdict, Problem> {
        CommandPaths::reading(&self.files).writing("--output", &self.output, OutputKind::Text)?;
        let imported = import(&self.files, &self.facts.options())?;
        let Some(path) = &self.output else { return output::print(&imported.text) };
        files::write(path, Kind::Document, &imported.text)?;
        let name = path.display().to_string();
        let next = format!(
            "Wrote {name}. Test it with `tribunal audit {0}`, or add a fault and use `tribunal \
             run {0}`.",
            quoted(&name)
        );
        output::print(&format!(
            "{}\n\n{}\n",
            imported.notes.lines().join("\n"),
            output::escape_line(&next)
        ))
    }
}
