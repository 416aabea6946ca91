//! The text of `tribunal --help`, which lists the commands by task.

use clap::Command;

const ABOUT: &str = "\
Tribunal is a deterministic simulator of Apache Kafka. It runs brokers and clients under
crashes, network partitions, clock skew and disk faults, and checks which guarantees held.
A run is determined by its scenario and its seed, so every failure can be replayed.";

/// The heading of each task, and its commands.
const TASKS: [(&str, &[&str]); 6] = [
    ("Learn Kafka", &["book", "learn", "museum", "shell"]),
    ("Run a scenario", &["run", "watch", "open", "schema"]),
    ("Test an application", &["test", "serve", "replay"]),
    ("Search for failures", &["explore", "merge", "shrink"]),
    ("Investigate a run", &["explain", "dump", "export"]),
    ("Check and compare runs", &["check", "diff", "verify"]),
];

/// Replaces clap's flat list of commands with a list for each task.
pub(super) fn grouped(program: Command) -> Command {
    let mut commands = String::new();
    for (task, names) in TASKS {
        commands += &format!("{task}:\n");
        for command in names.iter().filter_map(|name| program.find_subcommand(name)) {
            commands +=
                &format!("  {:<8} {}\n", command.get_name(), command.get_about().map(ToString::to_string).unwrap_or_default());
        }
        commands.push('\n');
    }
    let more = "Run `tribunal help COMMAND` for the options of a command.";
    program.about(ABOUT).help_template(format!(
        "{{about}}\n\n{{usage-heading}} {{usage}}\n\n{commands}Options:\n{{options}}\n\n{more}{{after-help}}"
    ))
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory as _;

    use super::*;

    #[test]
    fn every_command_belongs_to_exactly_one_task() {
        let program = crate::commands::Arguments::command();
        let mut commands: Vec<&str> = program.get_subcommands().map(Command::get_name).collect();
        let mut listed: Vec<&str> = TASKS.iter().flat_map(|(_, names)| names.iter().copied()).collect();
        commands.sort_unstable();
        listed.sort_unstable();
        assert_eq!(listed, commands);
    }
}
