//! The table of shell commands, and the line parser and tab completion that use it. The `help`
//! command prints this table.

use std::path::PathBuf;

use tribunal_core::config::nearest;

use super::client_config::properties_file;
use super::cluster::PromptCluster;
use super::error::CommandError;
use super::options::{AllowedOptions, Options};
use super::record_lines::LineProducer;
use super::{
    configs, consume, dump_log, explain, faults, group_offsets, groups, help, log_offsets, members,
    produce, save, times, tokenizer, topics, transactions,
};

/// A shell command or a Kafka tool.
pub(super) struct CommandSpec {
    /// The command's name, which is the first word on the line.
    pub(super) name: &'static str,
    /// The entries for `help`. This list is empty for aliases and for Kafka's tools, which have
    /// `--help` instead.
    pub(super) usages: &'static [Usage],
    /// The words that tab completion offers after the command name, in addition to options and the
    /// names of topics, groups and servers.
    completions: &'static [&'static str],
    pub(super) options: AllowedOptions,
    parse: OptionsParser,
}

/// One usage form of a command, with its description.
pub(super) struct Usage {
    pub(super) form: &'static str,
    pub(super) effect: &'static str,
}

/// A function that runs a command against the cluster and returns the output.
type CommandFn = dyn FnOnce(&mut PromptCluster) -> Result<String, CommandError>;

/// The action that a valid line performs.
pub(super) enum LineAction {
    Run(Box<CommandFn>),
    /// Sends the following input lines as records.
    SendLines(LineProducer),
    /// Opens the recorded run in the terminal UI.
    Watch,
    Quit,
}

impl LineAction {
    /// Wraps a function as an action. Always returns `Ok`, so that a command parser can return the
    /// result directly.
    pub(super) fn run(
        run: impl FnOnce(&mut PromptCluster) -> Result<String, CommandError> + 'static,
    ) -> Result<Self, CommandError> {
        Ok(Self::Run(Box::new(run)))
    }
}

type OptionsParser = fn(&mut Options) -> Result<LineAction, CommandError>;

const fn usage(form: &'static str, effect: &'static str) -> Usage {
    Usage { form, effect }
}

const fn command(
    name: &'static str,
    parse: OptionsParser,
    usages: &'static [Usage],
) -> CommandSpec {
    CommandSpec { name, usages, completions: &[], options: AllowedOptions::NONE, parse }
}

const fn tool(name: &'static str, parse: OptionsParser, options: AllowedOptions) -> CommandSpec {
    command(name, parse, &[]).options(options)
}

impl CommandSpec {
    const fn options(mut self, options: AllowedOptions) -> Self {
        self.options = options;
        self
    }

    const fn completions(mut self, words: &'static [&'static str]) -> Self {
        self.completions = words;
        self
    }

    pub(super) fn is_tool(&self) -> bool {
        self.name.starts_with("kafka-")
    }
}

/// All commands, in the order that `help` lists them.
pub(super) static COMMANDS: [CommandSpec; 39] = [
    command(
        "topics",
        topics::read,
        &[
            usage(
                "topics create NAME [--partitions N] [--replication-factor N] [--config KEY=VALUE]",
                "creates a topic (default: 1 partition, replication factor 1)",
            ),
            usage("topics describe [NAME]", "shows leaders, replicas and ISR in Kafka's format"),
            usage("topics list", "lists all topics"),
            usage("topics alter NAME --partitions N", "increases the number of partitions"),
            usage("topics delete NAME", "deletes a topic"),
        ],
    )
    .options(topics::OPTIONS)
    .completions(&["create", "describe", "list", "alter", "delete"]),
    command(
        "produce",
        produce::read,
        &[
            usage(
                "produce TOPIC [--key KEY] [--partition N] [--header KEY=VALUE] [--acks all] VALUE",
                "sends a record, creating the topic if it does not exist",
            ),
            usage(
                "produce TOPIC --key KEY --tombstone",
                "sends a tombstone (a record with a null value)",
            ),
            usage(
                "produce TOPIC --transactional-id ID VALUE",
                "sends a record in a transaction, starting one if none is open",
            ),
            usage(
                "produce TOPIC",
                "sends each line as a record, up to a blank line (EOF with <<EOF)",
            ),
        ],
    )
    .options(produce::OPTIONS),
    command(
        "consume",
        consume::read,
        &[
            usage(
                "consume TOPIC [--from-beginning] [--group G]",
                "reads to the end of the topic; a group resumes from committed offsets",
            ),
            usage(
                "consume TOPIC --partition N [--offset N] [--max-messages N]",
                "reads one partition",
            ),
            usage(
                "consume TOPIC --isolation-level read_committed",
                "skips records from open and aborted transactions",
            ),
        ],
    )
    .options(consume::OPTIONS),
    command(
        "start",
        members::read_start,
        &[
            usage(
                "start consumer [NAME] TOPIC --group G",
                "starts a background consumer that prints records (or: consume … &)",
            ),
            usage(
                "start consumer TOPIC --share-group G",
                "starts a share consumer; --fails-on TEXT makes it release records",
            ),
        ],
    )
    .options(members::OPTIONS)
    .completions(&["consumer"]),
    command(
        "stop",
        members::read_stop,
        &[
            usage("stop c1", "stops a background consumer (`crash c1` kills it)"),
            usage("stop b1", "performs a controlled shutdown, moving leadership to other servers"),
        ],
    ),
    command(
        "groups",
        groups::read,
        &[
            usage("groups list [--state]", "lists all consumer groups"),
            usage(
                "groups describe GROUP [--members] [--state]",
                "shows a group's committed offsets and lag, its members, or its state",
            ),
            usage("groups delete GROUP", "deletes a group and its committed offsets"),
        ],
    )
    .options(groups::OPTIONS)
    .completions(&["list", "describe", "delete"]),
    command(
        "offsets",
        group_offsets::read,
        &[
            usage(
                "offsets reset GROUP TOPIC --to-earliest | --to-latest | --to-offset N | \
                 --shift-by N",
                "resets a group's committed offsets (--dry-run only prints them)",
            ),
            usage(
                "offsets reset GROUP TOPIC --to-datetime 2026-01-01T00:00:05 | --by-duration PT1H",
                "resets the offsets to the first record at or after that time",
            ),
            usage(
                "offsets delete GROUP TOPIC",
                "deletes a group's offsets for a topic or its partitions (TOPIC:0,2)",
            ),
        ],
    )
    .options(group_offsets::OPTIONS)
    .completions(&["reset", "delete"]),
    command(
        "transactions",
        transactions::read,
        &[
            usage(
                "transactions commit ID",
                "commits the open transaction (`transactions abort ID` aborts it)",
            ),
            usage("transactions list", "lists all transactional IDs and their states"),
            usage(
                "transactions describe ID",
                "shows a transaction's partitions, timeout and duration",
            ),
        ],
    )
    .completions(&["commit", "abort", "list", "describe"]),
    command(
        "configs",
        configs::read,
        &[
            usage(
                "configs set (topic NAME | broker b1 | cluster) KEY=VALUE",
                "sets configuration keys",
            ),
            usage(
                "configs unset (topic NAME | broker b1 | cluster) KEY",
                "resets configuration keys to their defaults",
            ),
            usage(
                "configs describe (topic NAME | broker b1 | cluster) [--all]",
                "shows the overridden keys, or all keys with --all",
            ),
        ],
    )
    .options(configs::OPTIONS)
    .completions(&["set", "unset", "describe", "topic", "broker", "cluster"]),
    command(
        "crash",
        |options| faults::process_fault("crash", options),
        &[usage("crash b1", "kills a process, such as b1 or leader(orders-0)")],
    ),
    command(
        "power-off",
        |options| faults::process_fault("power-off", options),
        &[usage("power-off b1", "kills a process and discards its unsynced data")],
    ),
    command(
        "restart",
        |options| faults::process_fault("restart", options),
        &[usage("restart b1", "starts a process that is down")],
    ),
    command("pause", faults::pause, &[usage("pause b1", "suspends a process")]),
    command("resume", faults::resume, &[usage("resume b1", "resumes a paused process")]),
    command(
        "cut",
        faults::partition_link,
        &[usage(
            "cut b1 b2 [--one-way] [--flap-every 300ms]",
            "cuts the network link between two servers or two lists such as b1,b2",
        )],
    )
    .options(faults::CUT_OPTIONS),
    command(
        "loss",
        faults::loss,
        &[usage("loss b1 b2 10%", "drops a percentage of messages from b1 to b2")],
    ),
    command(
        "delay",
        faults::delay,
        &[usage(
            "delay b1 b2 50ms [200ms]",
            "delays messages from b1 to b2 by a fixed time, or a time in a range",
        )],
    ),
    command(
        "response",
        faults::response_fault,
        &[usage(
            "response Produce=drop[,client=ID]",
            "drops the next response; Produce=2s delays it, and Produce=NOT_ENOUGH_REPLICAS \
             returns that error",
        )],
    )
    .completions(&[
        "Produce=drop",
        "Fetch=2s",
        "OffsetCommit=REBALANCE_IN_PROGRESS",
        "Heartbeat=drop,times=always",
        "EndTxn=drop",
    ]),
    command(
        "heal",
        faults::heal,
        &[usage("heal [b1 b2]", "ends all active faults, or those between two servers")],
    )
    .completions(&["all"]),
    command("skew", faults::skew, &[usage("skew b3 +2h", "shifts a process's wall clock")]),
    command(
        "drift",
        faults::drift,
        &[usage("drift b3 20000", "makes a process's clocks run 20,000 ppm fast")],
    ),
    command(
        "wait",
        wait,
        &[usage(
            "wait 1m30s (or step 500ms)",
            "advances simulated time, which is paused between commands",
        )],
    )
    .completions(&["100ms", "500ms", "5s"]),
    command("step", wait, &[]),
    command(
        "status",
        |options| {
            without_arguments("status", options, LineAction::run(|cluster| Ok(cluster.status())))
        },
        &[usage("status", "shows each server's state and the active faults")],
    ),
    command(
        "explain",
        |options| without_arguments("explain", options, LineAction::run(explain::explain)),
        &[usage("explain", "shows what went wrong so far, why, and the fix")],
    ),
    command(
        "watch",
        |options| without_arguments("watch", options, Ok(LineAction::Watch)),
        &[usage("watch", "shows the current session in the terminal UI")],
    ),
    command(
        "save",
        read_save,
        &[usage("save FILE", "saves the session for tribunal run or tribunal watch")],
    ),
    command(
        "help",
        read_help,
        &[usage("help [COMMAND]", "shows this list, or the help for one command")],
    ),
    command("quit", quit, &[usage("quit", "ends the session (same as Ctrl-D)")]),
    command("exit", quit, &[]),
    tool("kafka-topics.sh", topics::parse_tool, topics::TOOL_OPTIONS),
    tool("kafka-console-producer.sh", produce::parse_tool, produce::TOOL_OPTIONS),
    tool("kafka-console-consumer.sh", consume::parse_tool, consume::TOOL_OPTIONS),
    tool("kafka-consumer-groups.sh", groups::parse_tool, groups::TOOL_OPTIONS),
    tool("kafka-get-offsets.sh", log_offsets::parse_tool, log_offsets::TOOL_OPTIONS),
    tool("kafka-delete-records.sh", log_offsets::read_delete_tool, log_offsets::DELETE_OPTIONS),
    tool("kafka-configs.sh", configs::parse_tool, configs::TOOL_OPTIONS),
    tool("kafka-dump-log.sh", dump_log::parse_tool, dump_log::TOOL_OPTIONS),
    tool("kafka-transactions.sh", transactions::parse_tool, transactions::TOOL_OPTIONS)
        .completions(&[
            "list",
            "describe",
            "describe-producers",
            "abort",
            "find-hanging",
            "forceTerminateTransaction",
        ]),
];

/// Rejects arguments for a command that takes none.
fn without_arguments(
    name: &str,
    options: &Options,
    action: Result<LineAction, CommandError>,
) -> Result<LineAction, CommandError> {
    if options.words.is_empty() { action } else { Err(usage_error(name)) }
}

fn quit(options: &mut Options) -> Result<LineAction, CommandError> {
    without_arguments("quit", options, Ok(LineAction::Quit))
}

fn wait(options: &mut Options) -> Result<LineAction, CommandError> {
    let [duration] = options.words()[..] else { return Err(usage_error("wait")) };
    let duration = times::parse(duration)?;
    LineAction::run(move |cluster| {
        cluster.live.wait(duration);
        Ok(format!("{}{}", cluster.live.now(), cluster.failure()))
    })
}

fn read_save(options: &mut Options) -> Result<LineAction, CommandError> {
    let [file] = options.words()[..] else { return Err(usage_error("save")) };
    let file = PathBuf::from(file);
    LineAction::run(move |cluster| save::save(cluster, &file))
}

fn read_help(options: &mut Options) -> Result<LineAction, CommandError> {
    let text = options.words.first().map_or_else(help::all, |name| help::about(name));
    LineAction::run(|_| Ok(text))
}

/// Returns an error that lists the valid forms of a command.
pub(super) fn usage_error(name: &str) -> CommandError {
    let usages =
        COMMANDS.iter().filter(|command| command.name == name).flat_map(|command| command.usages);
    CommandError::invalid(format!(
        "usage: {}",
        usages.map(|usage| usage.form).collect::<Vec<_>>().join(", or ")
    ))
}

/// A successfully parsed line.
pub(super) struct ParsedLine {
    pub(super) action: LineAction,
    /// Notes for the user about options that have no effect in the simulator.
    pub(super) notes: Vec<String>,
}

/// Parses a line. Returns `None` if the line is empty or a comment.
pub(super) fn parse(line: &str) -> Result<Option<ParsedLine>, CommandError> {
    if let Some((tool, rest)) = find_tool(line) {
        return parse_tool(tool, &tokenizer::split(rest)?).map(Some);
    }
    let words = tokenizer::split(line)?;
    // A command that is copied from a tutorial often starts with a shell prompt.
    let words = words
        .strip_prefix(&["$".to_owned()])
        .or_else(|| words.strip_prefix(&[">".to_owned()]))
        .unwrap_or(&words);
    let Some((name, rest)) = words.split_first() else { return Ok(None) };
    if is_server_setup(words) {
        let text = "this command is not needed, because three brokers are already running in this \
                    process (`status` lists them)";
        return Ok(Some(ParsedLine {
            action: LineAction::run(move |_| Ok(text.to_owned()))?,
            notes: Vec::new(),
        }));
    }
    let Some(command) = COMMANDS.iter().find(|command| command.name == name) else {
        if is_missing_tool(line) {
            let tools: Vec<_> =
                COMMANDS.iter().filter(|command| command.is_tool()).map(|tool| tool.name).collect();
            return Err(CommandError::invalid(format!(
                "`{name}` is not supported; the available tools are {}",
                tools.join(", ")
            )));
        }
        let hint = match nearest(name, COMMANDS.iter().map(|command| command.name)) {
            Some(suggestion) => format!("did you mean `{suggestion}`?"),
            None => "run `help` to list all commands".to_owned(),
        };
        return Err(CommandError::invalid(format!("unknown command `{name}`; {hint}")));
    };
    let mut options = Options::read(rest, &command.options)?;
    check_background(command, &options)?;
    let action = (command.parse)(&mut options)?;
    Ok(Some(ParsedLine { action, notes: options.notes }))
}

/// Rejects `&` for any command other than a consumer, because only consumers can run in the
/// background.
fn check_background(command: &CommandSpec, options: &Options) -> Result<(), CommandError> {
    let supports_background = ["consume", "kafka-console-consumer.sh"].contains(&command.name);
    if options.in_background && !supports_background {
        return Err(CommandError::invalid(format!(
            "`{}` cannot run in the background; only consumers accept &",
            command.name
        )));
    }
    Ok(())
}

/// Returns whether a line is one of the steps in Kafka's quickstart that download Kafka, format its
/// storage or start a server.
fn is_server_setup(words: &[String]) -> bool {
    let Some(first) = words.first() else { return false };
    let program = split_call(first).0;
    let names_kafka = || words.iter().skip(1).any(|word| word.contains("kafka"));
    // For example: `KAFKA_CLUSTER_ID="$(bin/kafka-storage.sh random-uuid)"`
    first.starts_with("KAFKA_CLUSTER_ID=")
        || ["kafka-storage", "kafka-server-start", "zookeeper-server-start"].contains(&program)
        || (["tar", "cd", "docker"].contains(&program) && names_kafka())
}

/// Returns the Kafka tool that a line invokes, and the rest of the line. The tool can have any path
/// and extension. The path is not parsed as a shell word, because a backslash in a Windows path is
/// not an escape character.
pub(super) fn find_tool(line: &str) -> Option<(&'static CommandSpec, &str)> {
    let (name, rest) = split_call(line);
    let tool = COMMANDS
        .iter()
        .find(|command| command.is_tool() && command.name.trim_end_matches(".sh") == name)?;
    Some((tool, rest))
}

/// Splits a line into the program name, without its path and extension, and the rest of the line.
fn split_call(line: &str) -> (&str, &str) {
    let line = line.trim_start();
    let line = line
        .strip_prefix(['$', '>'])
        .filter(|rest| rest.starts_with(char::is_whitespace))
        .unwrap_or(line)
        .trim_start();
    let (call, rest) = line.split_once(char::is_whitespace).unwrap_or((line, ""));
    let name = call.rsplit(['/', '\\']).next().unwrap_or(call);
    (name.trim_end_matches(".sh").trim_end_matches(".bat"), rest)
}

/// The other programs in the `bin` directory of Kafka 4.
const MISSING_TOOLS: &str = "connect-distributed connect-mirror-maker connect-plugin-path connect-standalone kafka-acls \
     kafka-broker-api-versions kafka-client-metrics kafka-cluster kafka-console-share-consumer \
     kafka-consumer-perf-test kafka-delegation-tokens kafka-e2e-latency kafka-features \
     kafka-groups kafka-jmx kafka-leader-election kafka-log-dirs kafka-metadata-quorum \
     kafka-metadata-shell kafka-producer-perf-test kafka-reassign-partitions \
     kafka-replica-verification kafka-run-class kafka-server-start kafka-server-stop \
     kafka-share-consumer-perf-test kafka-share-groups kafka-storage \
     kafka-streams-application-reset kafka-streams-groups kafka-verifiable-consumer \
     kafka-verifiable-producer kafka-verifiable-share-consumer";

/// Returns whether a line invokes a Kafka tool that the shell does not implement.
fn is_missing_tool(line: &str) -> bool {
    let (name, _) = split_call(line);
    MISSING_TOOLS.split_whitespace().any(|tool| tool == name)
}

fn parse_tool(tool: &'static CommandSpec, words: &[String]) -> Result<ParsedLine, CommandError> {
    // Check for `--help` before parsing the options, so that it also works on a line with an
    // invalid option.
    let information = if words.iter().any(|word| word == "--help") {
        Some(help::tool(tool))
    } else {
        words.iter().any(|word| word == "--version").then(help::version)
    };
    if let Some(text) = information {
        return Ok(ParsedLine { action: LineAction::run(|_| Ok(text))?, notes: Vec::new() });
    }
    let mut options = Options::read(words, &tool.options)?;
    check_background(tool, &options)?;
    // A tool that has subcommands parses its own positional argument.
    if let Some(word) = options.words.first().filter(|_| tool.completions.is_empty()) {
        return Err(CommandError::invalid(format!(
            "unexpected argument `{word}` for {}",
            tool.name
        )));
    }
    // Kafka's console tools configure their clients from the `--command-config` file. Kafka's other
    // tools read only connection settings from that file.
    if !tool.name.starts_with("kafka-console-")
        && let Some(file) = options.get("command-config")
    {
        properties_file(file)?;
        options.notes.push(
            "--command-config has no effect because the cluster runs in this process".to_owned(),
        );
    }
    let action = (tool.parse)(&mut options)?;
    Ok(ParsedLine { action, notes: options.notes })
}

/// Returns the action option on a tool's command line, such as `--create`. Exactly one action must
/// be present.
pub(super) fn tool_action(
    options: &Options,
    actions: &[&'static str],
) -> Result<&'static str, CommandError> {
    let mut given = actions.iter().copied().filter(|action| options.has(action));
    match (given.next(), given.next()) {
        (Some(action), None) => Ok(action),
        _ => {
            let all =
                actions.iter().map(|action| format!("--{action}")).collect::<Vec<_>>().join(", ");
            Err(CommandError::invalid(format!("Command must include exactly one action: {all}")))
        }
    }
}

/// Rejects options that are not valid with a tool's action. `rules` pairs each option with the
/// actions that accept it.
pub(super) fn reject_misplaced(
    options: &Options,
    action: &str,
    rules: &[(&str, &[&str])],
) -> Result<(), CommandError> {
    let misplaced =
        rules.iter().filter(|(_, actions)| !actions.contains(&action)).map(|(option, _)| *option);
    options.reject_with(action, &misplaced.collect::<Vec<_>>())
}

/// Adds a note for each option that the user passed but the action does not use. `names` is a
/// space-separated list of the options to check. Kafka's tool ignores these options silently.
pub(super) fn note_unused(options: &mut Options, action: &str, names: &str) {
    for name in names.split_whitespace().filter(|name| options.has(name)).collect::<Vec<_>>() {
        options.notes.push(format!("--{name} has no effect with --{action}"));
    }
}

/// Completes the last word of a line.
#[derive(Clone, Debug, Default)]
pub struct Completer {
    /// The names of topics, groups and servers.
    pub(super) names: Vec<String>,
    /// The name and completer of each cluster, if the session has several clusters.
    pub(super) clusters: Vec<(String, Completer)>,
}

impl Completer {
    /// Creates a completer for several clusters, which handles lines such as `crash west/b1` and
    /// `west topics list`.
    pub fn from_clusters(clusters: impl Iterator<Item = (String, Self)>) -> Self {
        let clusters: Vec<(String, Self)> = clusters.collect();
        let qualified = clusters.iter().flat_map(|(cluster, completer)| {
            completer.names.iter().map(move |name| format!("{cluster}/{name}"))
        });
        Self {
            names: clusters.iter().map(|(cluster, _)| cluster.clone()).chain(qualified).collect(),
            clusters,
        }
    }

    /// Returns the byte offset at which the last word starts, and that word's completions.
    #[must_use]
    pub fn complete(&self, line: &str) -> (usize, Vec<String>) {
        for (cluster, completer) in &self.clusters {
            if let Some(rest) =
                line.strip_prefix(cluster.as_str()).and_then(|rest| rest.strip_prefix(' '))
            {
                let (start, words) = completer.complete(rest);
                return (line.len() - rest.len() + start, words);
            }
        }
        let start = line.rfind(char::is_whitespace).map_or(0, |index| index + 1);
        let prefix = line.get(start..).unwrap_or_default();
        let first = line.split_whitespace().next().filter(|_| start > 0);
        let all: Vec<String> = match first {
            None | Some("help") => COMMANDS.iter().map(|command| command.name.to_owned()).collect(),
            Some(first) => {
                let Some(command) = COMMANDS.iter().find(|command| command.name == first) else {
                    return (start, Vec::new());
                };
                let options = command.options.effective().map(|option| format!("--{option}"));
                command
                    .completions
                    .iter()
                    .map(|word| (*word).to_owned())
                    .chain(options)
                    .chain(self.names.iter().cloned())
                    .collect()
            }
        };
        (
            start,
            all.into_iter()
                .filter(|word| word.starts_with(prefix))
                .map(|word| word + " ")
                .collect(),
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn recognizes_kafka_tool_regardless_of_directory_and_extension() {
        for call in [
            "kafka-topics.sh --list",
            "kafka-topics --list",
            "$ bin/kafka-topics.sh --list",
            "./bin/kafka-topics.sh   --list",
            "bin\\windows\\kafka-topics.bat --list",
            ".\\bin\\windows\\kafka-topics.bat\t--list",
            "C:\\kafka\\bin\\windows\\kafka-topics --list",
        ] {
            let (tool, rest) = find_tool(call).expect("the command names a tool");
            assert_eq!((tool.name, rest.trim()), ("kafka-topics.sh", "--list"), "{call}");
        }
        assert!(find_tool("kafka-storage.sh format").is_none());
        assert!(find_tool("topics list").is_none());
    }

    #[test]
    fn rejects_invalid_tool_arguments_before_running() {
        let quickstart = "bin/kafka-topics.sh --create --topic quickstart-events \
                          --bootstrap-server localhost:9092";
        assert_eq!(parse(quickstart).ok().flatten().map(|line| line.notes.len()), Some(1));
        for invalid in [
            "kafka-topics.sh --create --describe --topic t",
            "kafka-topics.sh --create t",
            "kafka-consumer-groups.sh --group g --reset-offsets --to-earliest --all-topics \
             --execute --dry-run",
            "kafka-get-offsets.sh --time soon --topic t",
            "kafka-configs.sh --alter --entity-type topics --add-config a=b",
        ] {
            assert!(parse(invalid).is_err(), "{invalid}");
        }
    }

    #[test]
    fn completes_arguments_for_command() {
        let completer =
            Completer { names: vec!["payments".to_owned(), "b1".to_owned()], clusters: Vec::new() };
        let two = Completer::from_clusters(
            ["west", "east"].into_iter().map(|name| (name.to_owned(), completer.clone())),
        );
        assert_eq!(two.complete("crash east/b"), (6, vec!["east/b1 ".to_owned()]));
        assert_eq!(two.complete("west consume pay"), (13, vec!["payments ".to_owned()]));
        assert_eq!(completer.complete("topi").1, ["topics "]);
        assert_eq!(completer.complete("topics cr"), (7, vec!["create ".to_owned()]));
        assert_eq!(completer.complete("consume pay"), (8, vec!["payments ".to_owned()]));
        assert_eq!(completer.complete("crash b"), (6, vec!["b1 ".to_owned()]));
        assert_eq!(completer.complete("kafka-topics.sh --cr").1, ["--create "]);
        assert!(completer.complete("nonsense x").1.is_empty());
    }
}
