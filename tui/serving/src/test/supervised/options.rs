//! The options with which `tribunal test` starts the instances of an application itself.

use std::ops::Range;
use std::path::PathBuf;
use std::time::Duration as Wait;

use clap::Args;
use tribunal_console::problem::Problem;
use tribunal_console::source;
use tribunal_core::escape::quoted;
use tribunal_core::scenario::format_time;
use tribunal_core::time::Duration;
use tribunal_core::trial::explore::Shard;
use tribunal_serve::control::{Outage, OutageSpec, TopicOptions};
use tribunal_serve::instances::INSTANCES_MAX;
use tribunal_serve::lockstep::Destination;
use tribunal_serve::runner::LastValues;
use tribunal_serve::runner::supervised::{BaselineOptions, SupervisedTest, TopicInput};

use super::super::Test;
use crate::served::cluster_flags;
use crate::test::secrets::{without_secrets, word_without_secrets};

/// The number of records that are generated for the input topic of an `--each`.
const DEFAULT_RECORDS: usize = 100;
const DEFAULT_INPUT_TIME: Duration = Duration::from_secs(10);
const GUARANTEES: [&str; 3] = ["at-least-once", "exactly-once", "order"];
const DEFAULT_TIMEOUT: Wait = Wait::from_secs(600);

#[derive(Args, Clone, Debug, Default, PartialEq)]
#[command(next_help_heading = "Instances, outages and simulated time (with any of these options, \
                               Tribunal also stops the application)")]
pub(in crate::test) struct SupervisionOptions {
    /// Run the application in simulated time, so that a run is fast and its seed repeats it.
    /// Requires Linux with glibc.
    #[arg(long)]
    pub simulated_time: bool,
    /// Run the application without faults first, and then require the same output under all
    /// outages. An instance that exits with an error during an outage is restarted.
    #[arg(long)]
    pub baseline: bool,
    /// What --baseline demands of the output. You can combine exactly-once and order with a comma.
    /// Defaults to at-least-once.
    #[arg(long, value_delimiter = ',', value_parser = GUARANTEES, requires = "baseline")]
    guarantee: Vec<String>,
    /// Do not compare this topic or field with the baseline, as in metrics or
    /// parcels:value.attempt. You can repeat this option.
    #[arg(long, value_name = "TOPIC[:FIELD]", requires = "baseline")]
    ignore: Vec<String>,
    /// Start this many instances of the application, named app1, app2 and so on. Defaults to 1.
    #[arg(
        long,
        value_name = "COUNT",
        value_parser = clap::value_parser!(u8).range(1..=INSTANCES_MAX as i64)
    )]
    instances: Option<u8>,
    /// Let each seed inject some of these outages: `standard`, `all`, `none`, or names such as
    /// application-killed,rejected-commit.
    #[arg(
        long,
        value_name = "NAMES",
        value_delimiter = ',',
        value_parser = outage_name,
        conflicts_with = "inject"
    )]
    pub outages: Vec<String>,
    /// Inject exactly this outage in every run, as in application-killed,at=before-commit,from=2s.
    /// You can repeat this option.
    #[arg(long, value_name = "OUTAGE")]
    pub inject: Vec<OutageSpec>,
    /// Restart an instance that exits with an error, instead of failing the test.
    #[arg(long)]
    restart_on_failure: bool,
    /// Write generated records or the lines of a file to a topic, as in orders=100 or
    /// orders=orders.txt. By default, the input topic of each --each gets 100 records. Use orders=0
    /// if the application writes them itself.
    #[arg(long, value_name = "TOPIC=RECORDS|FILE")]
    pub input: Vec<String>,
    /// Write records with headers or binary data to a topic. Each line of the file is a JSON object
    /// with key, value, headers and partition, or with key_base64, value_base64 and headers_base64.
    #[arg(long, value_name = "TOPIC=FILE")]
    pub input_records: Vec<String>,
    /// Run your own producer once without faults, and use its records as the input of every run.
    #[arg(long, value_name = "COMMAND", value_parser = command_line)]
    pub input_command: Option<String>,
    /// Write no input until the consumer group has joined, as auto.offset.reset=latest requires.
    /// This is the default with --baseline, unless --input-time is 0s.
    #[arg(long)]
    input_after_join: bool,
    /// Spread the input over this time. With 0s, all of it is written before the application
    /// starts. Defaults to 10s.
    #[arg(long, value_name = "TIME", value_parser = time)]
    input_time: Option<Duration>,
    /// Stop the application after this time, instead of when it has finished its work.
    #[arg(long, value_name = "TIME", value_parser = time)]
    duration: Option<Duration>,
    /// After each run, run this command with TRIBUNAL_STATE_DIR set, and fail unless it exits with
    /// status 0. Use it to examine a database. It must fail before the application has run.
    #[arg(long, value_name = "COMMAND", value_parser = command_line)]
    pub verify: Option<String>,
    /// Before each run, run this command to reset external state, such as a database. The runs then
    /// execute one at a time.
    #[arg(long, value_name = "COMMAND", value_parser = command_line)]
    pub before: Option<String>,
    /// Create a topic at startup, as in orders, orders:6 or orders:6:3. You can repeat this option.
    #[arg(long, value_name = "NAME[:PARTITIONS[:REPLICAS]]", value_parser = cluster_flags::topic)]
    topic: Vec<TopicOptions>,
    /// Set a broker configuration key, as in min.insync.replicas=2. You can repeat this option.
    #[arg(long, value_name = "KEY=VALUE", value_parser = cluster_flags::setting)]
    config: Vec<(String, String)>,
    /// Let the application connect to a real server in simulated time, as in localhost:5432. Such a
    /// run may not repeat.
    #[arg(long, value_name = "HOST:PORT|PATH", requires = "simulated_time")]
    allow_connection: Vec<Destination>,
    /// The seeds to run, from A up to but not including B. With --outages, the default tries each
    /// outage once in real time, and three times in simulated time.
    #[arg(
        long,
        value_name = "A..B",
        value_parser = source::seeds,
        conflicts_with_all = ["seed", "repeat"]
    )]
    pub seeds: Option<Range<u64>>,
    /// The number of runs to execute in parallel. Defaults to the number of cores.
    #[arg(long)]
    pub jobs: Option<usize>,
    /// Run only one shard of the seeds. For example, `0/4` is the first of four shards.
    #[arg(long, value_name = "I/N", value_parser = source::shard)]
    pub shard: Option<Shard>,
    /// Stop at the first failure.
    #[arg(long)]
    pub until_failure: bool,
    /// Also write the results to this file, for `tribunal merge`. If the file already contains
    /// results of the same test, the test resumes from them. With --baseline, a finished test
    /// replaces them.
    #[arg(long, value_name = "FILE")]
    pub results: Option<PathBuf>,
    /// Also write the results to this file as JUnit XML.
    #[arg(long, value_name = "FILE")]
    pub junit: Option<PathBuf>,
}

fn outage_name(name: &str) -> Result<String, String> {
    if !["all", "standard", "none"].contains(&name) {
        name.parse::<Outage>().map_err(|error| format!("{error}, `standard` or `all`"))?;
    }
    Ok(name.to_owned())
}

fn command_line(text: &str) -> Result<String, String> {
    let words = shlex::split(text).filter(|words| !words.is_empty());
    words
        .map(|_| text.to_owned())
        .ok_or_else(|| "expected a program and its arguments, with balanced quotes".to_owned())
}

fn time(text: &str) -> Result<Duration, String> {
    let time = humantime::parse_duration(text).map_err(|error| error.to_string())?;
    if time > Wait::from_secs(86_400) {
        Err("the time can be at most one day".to_owned())
    } else {
        Ok(time.into())
    }
}

impl SupervisionOptions {
    pub fn is_used(&self) -> bool {
        *self != Self::default()
    }

    /// Returns the selected outages, each with whether it was selected by its own name.
    pub fn selected_outages(&self) -> Vec<(Outage, bool)> {
        let has = |name: &str| self.outages.iter().any(|selected| selected == name);
        let has_all =
            has("all") || (self.baseline && self.outages.is_empty() && self.inject.is_empty());
        let is_in_set =
            |outage: &Outage| has_all || (has("standard") && Outage::STANDARD.contains(outage));
        Outage::ALL
            .iter()
            .filter(|outage| has(outage.name()) || is_in_set(outage))
            .map(|outage| (*outage, has(outage.name())))
            .collect()
    }

    /// Returns whether the runs share something outside the cluster, so that they must not run at
    /// the same time.
    pub fn shares_servers(&self) -> bool {
        !self.allow_connection.is_empty()
    }
}

impl Test {
    /// Converts the options to the runner's form.
    pub(super) fn supervised_test(&self) -> Result<SupervisedTest, Problem> {
        let (options, mut test) = (&self.supervision, SupervisedTest::default());
        test.plan = self.plan();
        test.plan.timeout = self.timeout.map_or(DEFAULT_TIMEOUT, Wait::from_secs);
        test.expected_values =
            self.expect.iter().map(LastValues::open).collect::<Result<_, _>>()?;
        test.instances = options.instances.map_or(1, usize::from);
        test.restarts_on_failure = options.restart_on_failure;
        test.inputs =
            options.input.iter().map(|text| TopicInput::read(text)).collect::<Result<_, _>>()?;
        for text in &options.input_records {
            test.inputs.push(TopicInput::read_records(text)?);
        }
        for topic in self
            .each
            .iter()
            .map(|each| &each.from)
            .filter(|topic| self.each.iter().all(|each| each.to != **topic))
        {
            if options.input_command.is_none()
                && test.inputs.iter().all(|input| input.topic != *topic)
            {
                test.inputs.push(TopicInput::generated(topic, DEFAULT_RECORDS));
            }
        }
        test.inputs.retain(|input| !input.records.is_empty());
        test.input_time = options.input_time.unwrap_or(DEFAULT_INPUT_TIME);
        test.duration = options.duration;
        test.waits_for_group =
            options.input_after_join || (options.baseline && test.input_time > Duration::ZERO);
        test.baseline_options = options.baseline.then(|| {
            let demands = |name: &str| options.guarantee.iter().any(|it| it == name);
            let mut baseline = BaselineOptions::default();
            baseline.guarantee.is_exactly_once = demands("exactly-once");
            baseline.guarantee.is_ordered = demands("order");
            baseline.ignored.clone_from(&options.ignore);
            baseline
        });
        test.preparation = options.before.as_deref().and_then(shlex::split).unwrap_or_default();
        test.verification = options.verify.as_deref().and_then(shlex::split).unwrap_or_default();
        (test.topics, test.config) = (options.topic.clone(), options.config.clone());
        let address = crate::pair::single_address(&self.port, &self.advertise)?;
        (test.port, test.advertised) = (address.port, address.advertised);
        (test.is_simulated, test.destinations) =
            (options.simulated_time, options.allow_connection.clone());
        Ok(test)
    }

    /// Returns the arguments that define a run, apart from its seed. Each argument has a leading
    /// space.
    pub(super) fn run_arguments(&self) -> String {
        let options = &self.supervision;
        let mut words: Vec<String> = self.scenario.iter().cloned().collect();
        let switches = [
            ("--simulated-time", options.simulated_time),
            ("--baseline", options.baseline),
            ("--input-after-join", options.input_after_join),
            ("--restart-on-failure", options.restart_on_failure),
            ("--strict", self.strict),
            ("--tls", self.user.tls),
            ("--mtls", self.user.mtls),
        ];
        words.extend(
            switches.into_iter().filter(|(_, is_set)| *is_set).map(|(name, _)| name.to_owned()),
        );
        let mut add = |name: &str, values: &mut dyn Iterator<Item = String>| {
            words.extend(values.flat_map(|value| [name.to_owned(), value]));
        };
        let topic = |TopicOptions { name, partitions, replication_factor, .. }: &TopicOptions| {
            let numbers = [
                partitions.map(|count| count.to_string()),
                replication_factor.map(|count| count.to_string()),
            ];
            format!("{name}:{}", numbers.map(Option::unwrap_or_default).join(":"))
                .trim_end_matches(':')
                .to_owned()
        };
        // Without any option of this group, the command would start another kind of test.
        let is_implied = options.simulated_time
            || options.baseline
            || !options.outages.is_empty()
            || !options.inject.is_empty();
        add(
            "--instances",
            &mut options.instances.or((!is_implied).then_some(1)).iter().map(ToString::to_string),
        );
        add("--topic", &mut options.topic.iter().map(topic));
        add(
            "--config",
            &mut options
                .config
                .iter()
                .map(|(key, value)| word_without_secrets(&format!("{key}={value}"))),
        );
        add("--input", &mut options.input.iter().cloned());
        add("--input-records", &mut options.input_records.iter().cloned());
        add(
            "--input-command",
            &mut options.input_command.iter().map(|command| word_without_secrets(command)),
        );
        add("--guarantee", &mut options.guarantee.iter().cloned());
        add("--ignore", &mut options.ignore.iter().cloned());
        add("--before", &mut options.before.iter().map(|command| word_without_secrets(command)));
        add(
            "--input-time",
            &mut options.input_time.into_iter().map(|time| format!("{}ms", time.as_millis())),
        );
        add("--duration", &mut options.duration.into_iter().map(format_time));
        add("--verify", &mut options.verify.iter().map(|command| word_without_secrets(command)));
        add("--allow-connection", &mut options.allow_connection.iter().map(ToString::to_string));
        add("--each", &mut self.each.iter().map(|each| format!("{}={}", each.from, each.to)));
        add(
            "--count",
            &mut self.count.iter().map(|count| format!("{}={}", count.topic, count.records)),
        );
        add(
            "--expect",
            &mut self
                .expect
                .iter()
                .map(|expect| format!("{}={}", expect.topic, expect.file.display())),
        );
        add("--within", &mut self.within.iter().map(|limit| format!("{}ms", limit.as_millis())));
        add(
            "--allow",
            &mut self.allow.iter().filter_map(|harm| Some(harm.allow_name()?.to_owned())),
        );
        add("--response-fault", &mut self.answer.iter().cloned());
        add("--user", &mut self.user.user.iter().cloned());
        add("--port", &mut self.port.iter().filter(|port| **port > 0).map(ToString::to_string));
        add("--advertise", &mut self.advertise.iter().map(ToString::to_string));
        add("--timeout", &mut self.timeout.iter().map(ToString::to_string));
        add(
            "--outages",
            &mut (!options.outages.is_empty()).then(|| options.outages.join(",")).into_iter(),
        );
        add("--inject", &mut options.inject.iter().map(ToString::to_string));
        words.iter().map(|word| format!(" {}", quoted(word))).collect()
    }

    /// Returns the application's command without its secrets, quoted for a shell.
    pub(super) fn quoted_command(&self) -> String {
        without_secrets(&self.command).iter().map(|word| quoted(word)).collect::<Vec<_>>().join(" ")
    }

    /// Returns the error for an application that cannot run in simulated time. `cause` is a clause.
    pub(super) fn unsupported(&self, cause: &str) -> Problem {
        let supervision = SupervisionOptions {
            simulated_time: false,
            allow_connection: Vec::new(),
            ..self.supervision.clone()
        };
        // An application with the fixed address of simulated time must not reach another broker.
        let port = if self.port == [0] { vec![9092] } else { self.port.clone() };
        let arguments = Self { supervision, port, ..self.clone() }.run_arguments();
        let help = format!(
            "to run the test in real time, use: tribunal test{arguments} -- {}",
            self.quoted_command()
        );
        Problem::with_help(format!("the application cannot run in simulated time: {cause}"), help)
    }
}
