//! The help texts. `tribunal --help` names a few commands, and a command's `-h` a few options.

use clap::{Arg, Command};

const ABOUT: &str = "\
Run `tribunal` to open the lessons, the playground, the museum and the book.

Tribunal simulates Apache Kafka under crashes, network partitions, clock skew
and disk faults, and replays any failure from its seed.";

/// The commands that the program's help shows, under the use that they serve.
const USES: [(&str, &[&str]); 4] = [
    ("Replay a failure", &["run", "museum"]),
    ("Test a guarantee", &["new", "explore", "test", "audit"]),
    ("Walk through a run", &["watch", "play"]),
    ("Take the course", &["book", "learn"]),
];

const MORE: &str = "More: tribunal COMMAND -h, tribunal --list commands (or scenarios, guarantees)";

/// Each command with its summary, the arguments of an example, and the options of its short help.
/// The full help of a command comes from the doc comment of its type.
const COMMANDS: [(&str, &str, &str, &str); 25] = [
    (
        "run",
        "Run a scenario and report what happened",
        "06-lost-ack --set producer.shop.acks=all",
        "seed set fault long json",
    ),
    (
        "museum",
        "Replay well-known Kafka failures, with and without their fixes",
        "r1",
        "seeds json",
    ),
    ("new", "Write a scenario with random faults to start from", "shop", ""),
    (
        "explore",
        "Run a scenario with many seeds and list the distinct failures",
        "safe-settings --seeds 0..100 --set producer.shop.acks=1",
        "require seeds set exhaustive shrink",
    ),
    (
        "test",
        "Run your application under faults and check its records",
        "",
        "simulated-time baseline input before verify junit",
    ),
    (
        "audit",
        "Find out whether a configuration can lose data",
        "server.properties producer.properties",
        "brokers set only long json",
    ),
    (
        "watch",
        "Step through a run in the terminal, forward and backward",
        "06-lost-ack",
        "seed set fault at narrate",
    ),
    ("play", "Build a cluster by hand, break it and rewind", "06-lost-ack", "set at"),
    (
        "book",
        "Read or search the book; --open shows it with live figures",
        "consumer lag",
        "open search answers files",
    ),
    ("learn", "Solve automatically graded exercises", "next", "dir salt pack language"),
    ("open", "Step through a run in the browser", "06-lost-ack", "seed set fault port pack"),
    ("shell", "Use Kafka's command-line tools on three simulated brokers", "--seed 7", "seed"),
    (
        "serve",
        "Start a cluster that real Kafka clients can connect to",
        "--topic orders:3",
        "port brokers topic config watch",
    ),
    (
        "replay",
        "Replay a session of `serve` or `test` without the applications",
        "failure.session",
        "trace",
    ),
    (
        "import",
        "Write a scenario from the configuration files of your cluster",
        "compose.yml -o cluster.toml",
        "output brokers kafka",
    ),
    (
        "shrink",
        "Reduce a failing run to a minimal scenario",
        "06-lost-ack --lost -o small.toml",
        "seed set check lost output",
    ),
    (
        "merge",
        "Combine the results of searches from several machines",
        "first.jsonl second.jsonl",
        "coverage json",
    ),
    (
        "explain",
        "Explain the incidents of a run, or the cause of a step",
        "06-lost-ack",
        "seed set step follow all",
    ),
    (
        "dump",
        "Print a broker's segments, indexes and checkpoints at a step",
        "06-lost-ack --at 2s --log orders-0@b1",
        "seed at log",
    ),
    (
        "export",
        "Export a run as an image, an animation or a Perfetto trace",
        "06-lost-ack --html -o run.html",
        "format scene html compare output",
    ),
    ("check", "Check a saved trace or a Jepsen history", "run.trace", "json"),
    ("diff", "Print the first event at which two traces differ", "first.trace second.trace", ""),
    (
        "verify",
        "Verify that a scenario runs deterministically",
        "06-lost-ack --seeds 0..10",
        "seeds set",
    ),
    ("schema", "Print the JSON Schema of the scenario format", "> scenario.schema.json", ""),
    ("completions", "Print the completion script for a shell", "bash", ""),
];

/// The headings under which the long help lists the other options.
const HEADINGS: [(&str, &str); 10] = [
    (
        "The run",
        "seed set fault choose randomness fingerprint backend rules response-fault outages inject duration",
    ),
    ("The report", "json quiet checks long steps all harm coverage budget no-fixes doom"),
    (
        "The verdict",
        "require guarantee ignore each strict allow count expect within fail-on accept max-stall ww-deps timeout defer-verdict",
    ),
    ("Files", "trace metrics history results session markdown save html page"),
    (
        "The display",
        "at view partition follow snapshot format ascii color no-mouse size from to only seconds",
    ),
    (
        "The search",
        "seeds jobs shard time until-failure find fault-kinds repeat runs skip replay duplicates waited script-only",
    ),
    ("The cluster", "kafka var topic config first-broker-id fixture"),
    (
        "Connections",
        "port listen advertise tls mtls passwords user control public no-browser allow-connection",
    ),
    ("Processes", "instances restart-on-failure no-prompt exit-with-parent"),
    ("The input", "input-records input-command input-time input-after-join"),
];

fn line(name: &str, summary: &str) -> String {
    format!("  {name:<11} {summary}\n")
}

pub(super) fn all_commands() -> String {
    COMMANDS.map(|(name, summary, ..)| line(name, summary)).concat()
}

/// Moves an option that is not `common` from the short help to a section of the long help.
fn arranged(option: Arg, common: &str) -> Arg {
    let Some(name) = option.get_long() else { return option };
    let is_in = |names: &str| names.split(' ').any(|listed| listed == name);
    if is_in(common) {
        return option.help_heading(None);
    }
    let heading =
        HEADINGS.iter().find(|(_, names)| is_in(names)).map_or("Other options", |it| it.0);
    option.hide_short_help(true).help_heading(heading)
}

/// Replaces clap's flat lists of commands and options.
pub(super) fn grouped(mut program: Command) -> Command {
    for (name, summary, example, common) in COMMANDS {
        program = program.mut_subcommand(name, |command| {
            let full =
                command.get_long_about().or(command.get_about()).cloned().unwrap_or_default();
            let example = format!("Example:\n  tribunal {name} {example}");
            let examples = command.get_after_help().cloned().unwrap_or(example.into());
            command
                .about(summary)
                .long_about(full)
                .after_help(examples)
                .mut_args(|it| arranged(it, common))
        });
    }
    let mut uses = String::new();
    for (heading, names) in USES {
        uses += &format!("{heading}:\n");
        uses.extend(COMMANDS.iter().filter(|it| names.contains(&it.0)).map(|it| line(it.0, it.1)));
    }
    program.help_template(format!("{ABOUT}\n\n{{usage-heading}} {{usage}}\n\n{uses}\n{MORE}\n"))
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory as _;

    use super::*;

    fn program() -> Command {
        grouped(crate::commands::Arguments::command())
    }

    #[test]
    fn help_fits_on_one_screen() {
        let help = program().render_long_help().to_string();
        assert!(help.lines().count() < 24 && help.lines().all(|line| line.len() <= 80), "{help}");
    }

    #[test]
    fn every_command_has_a_valid_example_and_valid_common_options() {
        let program = program();
        assert_eq!(program.get_subcommands().count(), COMMANDS.len());
        for (name, _, example, common) in COMMANDS {
            let command = program.find_subcommand(name).expect(name);
            for option in common.split_whitespace() {
                assert!(
                    command.get_arguments().any(|it| it.get_long() == Some(option)),
                    "{name} --{option}"
                );
            }
            let words = ["tribunal", name]
                .into_iter()
                .chain(example.split(' ').take_while(|it| *it != ">"));
            assert!(
                example.is_empty() || program.clone().try_get_matches_from(words).is_ok(),
                "{name}"
            );
        }
    }
}
