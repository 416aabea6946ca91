//! `tribunal new` writes a scenario for a first test.

use std::io::ErrorKind;
use std::path::PathBuf;

use clap::Args;
use tribunal_console::output;
use tribunal_console::problem::{ExitVerdict, Problem};
use tribunal_core::Scenario;
use tribunal_core::trace::internal::{RunReference, Verb};
use tribunal_files::create_new;

const TEMPLATE: &str = include_str!("new.toml");

/// Write NAME.toml, a commented scenario for today's Kafka with a topic, a producer, a consumer group
/// and random faults. An existing file is never overwritten.
#[derive(Args, Debug)]
pub(crate) struct New {
    /// The name of the scenario, such as shop, or the path of its file.
    name: String,
}

impl New {
    pub(crate) fn execute(&self) -> Result<ExitVerdict, Problem> {
        let stem = self.name.strip_suffix(".toml").unwrap_or(&self.name);
        let name = stem.rsplit(std::path::is_separator).next().unwrap_or_default();
        let text = TEMPLATE.replace("NAME", name);
        let is_plain = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-');
        if !is_plain || name.starts_with('-') || Scenario::read(&text, name).is_err() {
            return Err(Problem::with_help(
                format!("`{}` is not a valid name for a scenario", output::escape_line(name)),
                "use a few lowercase letters, digits and hyphens, as in `tribunal new shop`",
            ));
        }
        let file = format!("{stem}.toml");
        let path = PathBuf::from(&file);
        let shown = output::escape_line(&file);
        create_new(&path, &text).map_err(|error| match error.kind() {
            ErrorKind::AlreadyExists => Problem::with_help(
                format!("{shown} already exists"),
                "choose another name, or delete the file",
            ),
            _ => Problem::cannot_write(&path, error),
        })?;
        let requirements =
            ["acknowledged-records-survive", "order-per-key"].map(str::to_owned).into();
        let search =
            RunReference { requirements, ..RunReference::new(&file) }.command(Verb::Explore);
        output::print(&format!(
            "Wrote {shown}. To test two guarantees under its faults:\n  {}",
            output::escape_line(&search.to_string())
        ))
    }
}
