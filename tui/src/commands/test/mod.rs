//! `tribunal test`: an application under an outage. The cluster starts, the command runs, the faults of the scenario happen, and the verdict
//! says what became of the application's records.

mod answers;
mod expected;
mod foreground;
mod process;
mod two;
mod user;
mod verdict;

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::sync::atomic::Ordering;
use std::time::Duration as Wait;

use clap::{Args, ValueEnum};
use tribunal::live::outside::Gate;
use tribunal::live::{ClusterText, Live};
use tribunal::scenario::{Scenario, When};
use tribunal::time::{Duration, Timestamp};
use tribunal_serve::application::{Seen, Watched};
use tribunal_serve::{Advertised, Caller, Listen, Opened};

use super::pair::thread::LineEnd;
use super::pair::{self, ClusterAddress};
use super::problem::Problem;
use super::serve::{print_refusals, without_effect};
use super::{ExitVerdict, output, replay, source};
use answers::HarmedAnswers;
use expected::{Count, Each, Judged, LastValues, Wanted};
use process::{Application, End, Interrupt};
use two::TwoTests;

/// Run your application against a simulated cluster, under the faults of a scenario, and judge what became of its records.
///
/// The command gets the address of the brokers in KAFKA_BOOTSTRAP_SERVERS and BOOTSTRAP_SERVERS. Exit status 0: it succeeded, and nothing
/// was lost, stored twice, out of order, left unread or left open.
#[derive(Args, Clone, Debug)]
#[command(after_help = "Example: tribunal test outage.toml -- python3 packer.py")]
pub(crate) struct Test {
    /// A scenario whose cluster, topics and faults are used; its clients are left out. Without one: three brokers, and no faults.
    scenario: Option<String>,
    /// The scenario of a second cluster. The command finds each by its name, as in WEST_BOOTSTRAP_SERVERS, and options name their
    /// cluster: --each west/orders=east/west.orders.
    second: Option<String>,
    /// What may happen all the same.
    #[arg(long, value_name = "WHAT")]
    allow: Vec<Allowed>,
    /// The topic has so many records at the end, as in orders=400. Without it nobody knows of records that were never sent.
    #[arg(long, value_name = "TOPIC=RECORDS", value_parser = Count::read)]
    count: Vec<Count>,
    /// Each record of the first topic has become one of the second, as in orders=parcels: with the same key, or the same value if it has
    /// no key.
    #[arg(long, value_name = "TOPIC=TOPIC", value_parser = Each::read)]
    each: Vec<Each>,
    /// The last value of each key of a topic is that of a file with lines KEY=VALUE, as in stock=stock.txt; `-`: standard input. For programs
    /// that count.
    #[arg(long, value_name = "TOPIC=FILE", value_parser = LastValues::read)]
    expect: Vec<LastValues>,
    /// No write waits longer than this for its answer, and no record for the commit of its group, as in 10s.
    #[arg(long, value_name = "TIME", value_parser = humantime::parse_duration)]
    within: Option<Wait>,
    /// Harm the answers to one API: OffsetCommit=drop carries the request out and closes the connection, Produce=2s holds the answer
    /// back, Produce=NOT_ENOUGH_REPLICAS refuses. Then, with commas: times=3 or always, from=2 for the second call on, client=ID,
    /// topic=orders or orders-0, group=ID.
    #[arg(long = "response-fault", alias = "answer", value_name = "API=FAULT", value_parser = answers::read)]
    answer: Vec<String>,
    #[command(flatten)]
    user: user::UserOptions,
    /// The port of the first broker; the others have the next ones. 0: each has any free one. For two clusters as in 9092,9192.
    #[arg(long, default_value = "0", value_delimiter = ',')]
    port: Vec<u16>,
    /// The address that the command and its clients are told, as with `tribunal serve`: that of a proxy, for example.
    #[arg(long, value_name = "HOST:PORT")]
    advertise: Vec<Advertised>,
    /// Keep the run as a trace for `tribunal watch`; with --repeat the first one that is not met, or the last.
    #[arg(long, value_name = "FILE")]
    record: Option<PathBuf>,
    /// Keep the run for `tribunal replay`, which runs it again without the command; with --repeat as --record.
    #[arg(long, value_name = "FILE")]
    session: Option<PathBuf>,
    /// Print the verdict as JSON, one object a line for each run. What the command prints goes to standard error.
    #[arg(long)]
    json: bool,
    /// Run so many times, each with the next seed and the faults at another moment, and say how often it was not met.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=10_000))]
    repeat: u32,
    /// End the command after so many seconds.
    #[arg(long, default_value_t = 60, value_parser = clap::value_parser!(u64).range(1..=86_400))]
    timeout: u64,
    /// The seed of the simulation, as 0x2a17 or 10775.
    #[arg(long, default_value = "1", value_parser = source::seed)]
    seed: u64,
    /// The command of your application, with its arguments.
    #[arg(last = true, required = true)]
    command: Vec<String>,
}

/// What an application may do to its records.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Allowed {
    /// An acknowledged record that is gone.
    Lost,
    /// A record that was sent again, and stored twice.
    #[value(name = "duplicates", alias = "doubled")]
    Doubled,
    /// A record of --each that became several: "at least once".
    #[value(name = "reprocessed", alias = "again")]
    Again,
    /// A record that is stored behind a later one of its producer.
    #[value(name = "reordered", alias = "disorder")]
    Disorder,
    /// A key with records in several partitions.
    Scattered,
    /// Records that a group has not committed at the end.
    Unread,
    /// A transaction that is neither committed nor aborted.
    Open,
    /// A fault of the scenario that never happened, since the command had ended before.
    Unused,
}

impl Allowed {
    /// As [`Findings::complaints`](tribunal_serve::application::Findings::complaints) has it.
    fn word(self) -> &'static str {
        match self {
            Self::Lost => "lost",
            Self::Doubled => "doubled",
            Self::Again => "again",
            Self::Disorder => "disorder",
            Self::Scattered => "scattered",
            Self::Unread => "unread",
            Self::Open => "open",
            Self::Unused => "unused",
        }
    }
}

/// How long the cluster goes on after the command, so that answers and copies which are under way arrive.
const SETTLING: Duration = Duration::from_millis(100);
/// How much later than its event a fault may strike in a repetition: long enough for some calls of a client, and so short that the
/// command still runs.
const LATER_MAX: Duration = Duration::from_millis(200);
/// How long clients that are still connected are waited for, and how often.
const FAREWELL: (Duration, u32) = (Duration::from_millis(50), 20);

/// One run of the command.
#[derive(Clone, Copy, Debug)]
struct Round {
    seed: u64,
    is_last: bool,
    /// No run before was not met.
    may_record: bool,
}

/// A cluster while the command runs.
struct UnderTest {
    live: Live,
    caller: Caller,
    seen: Rc<RefCell<Seen>>,
    answers: Vec<HarmedAnswers>,
    /// How the command reaches it. Each name begins with `KAFKA_`.
    variables: Vec<(&'static str, OsString)>,
    _folder: Option<user::UserFolder>,
}

/// The verdict of one cluster.
struct Told {
    is_met: bool,
    text: String,
    json: serde_json::Value,
}

/// `WEST_BOOTSTRAP_SERVERS` for the cluster `west` and `KAFKA_BOOTSTRAP_SERVERS`.
fn variable_of(cluster: &str, variable: &str) -> String {
    variable.replacen("KAFKA", &cluster.to_ascii_uppercase().replace('-', "_"), 1)
}

impl UnderTest {
    fn variables_as(&self, cluster: &str) -> Vec<(String, OsString)> {
        self.variables.iter().map(|(name, value)| (variable_of(cluster, name), value.clone())).collect()
    }

    /// Lets the cluster go on for a moment after the command.
    fn settle(&mut self, end: &End) {
        self.live.wait(SETTLING);
        // What it has left running may have something to finish.
        for _ in 0..FAREWELL.1 {
            if *end == End::Interrupted || self.seen.borrow().connected.iter().all(BTreeSet::is_empty) {
                break;
            }
            self.live.wait(FAREWELL.0);
        }
    }
}

impl Test {
    pub(crate) fn execute(&self) -> Result<ExitVerdict, Problem> {
        if let (Some(first), Some(second)) = (&self.scenario, &self.second) {
            let two = TwoTests::of(self, first, second)?;
            return self.repeat(|round, interrupt| two.run(round, interrupt));
        }
        let scenario = self.scenario.as_deref().map(source::find).transpose()?;
        let address = pair::single_address(&self.port, &self.advertise)?;
        self.keep_files()?;
        let wanted = self.expect.iter().map(LastValues::open).collect::<Result<Vec<_>, _>>()?;
        self.repeat(|round, interrupt| self.run((scenario.as_ref(), &wanted), &address, round, interrupt))
    }

    /// `run` runs the command once, and returns whether the verdict is met.
    fn repeat(&self, run: impl Fn(Round, &Interrupt) -> Result<bool, Problem>) -> Result<ExitVerdict, Problem> {
        let interrupt = process::catch_signals()?;
        let mut failed = Vec::new();
        let mut runs = 0;
        for number in 0..self.repeat {
            let seed = self.seed.wrapping_add(u64::from(number));
            let is_last = number + 1 == self.repeat;
            runs += 1;
            if !run(Round { seed, is_last, may_record: failed.is_empty() }, &interrupt)? {
                failed.push(seed);
            }
            if interrupt.load(Ordering::Relaxed) {
                break;
            }
        }
        if self.repeat > 1 && !self.json {
            let seeds: Vec<String> = failed.iter().take(10).map(u64::to_string).collect();
            let named = if failed.is_empty() { String::new() } else { format!("; --seed {}", seeds.join(", ")) };
            output::line(&format!("\nnot met in {} of {runs} runs{named}", failed.len()))?;
        }
        Ok(if failed.is_empty() { ExitVerdict::Met } else { ExitVerdict::NotMet })
    }

    /// Errors: what is to be written would replace a file that the test reads.
    fn keep_files(&self) -> Result<(), Problem> {
        let read = self.command.iter().chain(&self.scenario).chain(&self.second).map(Path::new);
        let read: Vec<PathBuf> = read.filter_map(|file| file.canonicalize().ok()).collect();
        for file in self.record.iter().chain(&self.session) {
            if file.canonicalize().is_ok_and(|file| read.contains(&file)) {
                let message = format!("{} is read by the test, and would be replaced", file.display());
                return Err(Problem::with_help(message, "name another file for --record or --session"));
            }
        }
        if self.record.is_some() && self.record == self.session {
            return Err(Problem::new("--record and --session need a file each"));
        }
        Ok(())
    }

    /// Runs the command once. Returns whether the verdict is met.
    fn run(
        &self,
        (scenario, wanted): (Option<&Scenario>, &[Wanted]),
        address: &ClusterAddress,
        round: Round,
        interrupt: &Interrupt,
    ) -> Result<bool, Problem> {
        let start = (round, tribunal_serve::now(), head_start(scenario.into_iter(), round.seed));
        let (mut under, Opened { caller, bootstrap, .. }) = self.begin(scenario, address, start, None)?;
        let mut application = self.start_command(&bootstrap, under.variables_as("kafka"), caller.clone(), interrupt)?;
        let (end, took) = loop {
            under.live.serve();
            caller.hear();
            print_refusals(&caller);
            if let Some(end) = application.end() {
                break end;
            }
            if under.live.is_over() {
                return Err(Problem::new("the simulated cluster has reached the longest time of a run"));
            }
        };
        under.seen.borrow_mut().end_of_command();
        under.settle(&end);
        let told = self.judge(&mut under, (scenario, wanted), Vec::new(), (round.seed, end, took));
        output::line(&if self.json { told.json.to_string() } else { told.text })?;
        self.keep(&mut under.live, round, told.is_met)?;
        Ok(told.is_met)
    }

    /// Starts a cluster, and lets its brokers listen. `line`: it is one of two.
    fn begin(
        &self,
        scenario: Option<&Scenario>,
        address: &ClusterAddress,
        (round, now, head_start): (Round, Timestamp, Duration),
        line: Option<LineEnd>,
    ) -> Result<(UnderTest, Opened), Problem> {
        let (cluster, _) = ClusterText::served(scenario, now)?;
        let cluster = cluster.with_later_faults(part_of(LATER_MAX, round.seed));
        let (cluster, folder) = self.user.apply(cluster, scenario)?;
        let mut live = Live::start_cluster(round.seed, cluster)?;
        // The faults have their times on the clock of the cluster, so a command that starts later meets them earlier.
        live.wait(head_start);
        if let Some(file) = self.session.as_deref().filter(|_| round.may_record) {
            live.record_session(file).map_err(Problem::new)?;
        }
        let (mut watched_by, started) = (None, live.now());
        let gate = |mut host: tribunal_serve::Host| -> Box<dyn Gate> {
            line.into_iter().for_each(|line| line.connect(&mut host, started));
            let (watched, seen) = Watched::new(host);
            watched_by = Some(seen);
            Box::new(watched)
        };
        let listen = Listen { host: "127.0.0.1", port: address.port, advertised: address.advertised.as_ref() };
        let protection = folder.as_ref().map(|folder| &folder.protection);
        let (opened, protected) =
            tribunal_serve::open_protected(&mut live, listen, protection, gate).map_err(|error| Problem::new(error.to_string()))?;
        let seen = watched_by.ok_or_else(|| Problem::new("the cluster is not watched"))?;
        let mut answers = answers::of_scenario(scenario);
        answers.extend(answers::strike(&mut live, &self.answer)?);
        let mut variables = vec![("KAFKA_BOOTSTRAP_SERVERS", opened.bootstrap.clone().into())];
        variables.extend(folder.iter().flat_map(|folder| self.user.variables(folder, &protected)));
        Ok((UnderTest { live, caller: opened.caller.clone(), seen, answers, variables, _folder: folder }, opened))
    }

    /// `variables`: its environment, besides `BOOTSTRAP_SERVERS`. `caller` is called at its end.
    fn start_command(
        &self,
        bootstrap: &str,
        mut variables: Vec<(String, OsString)>,
        caller: Caller,
        interrupt: &Interrupt,
    ) -> Result<Application, Problem> {
        variables.push(("BOOTSTRAP_SERVERS".to_owned(), bootstrap.into()));
        Application::start(&self.command, variables, Wait::from_secs(self.timeout), self.json, (caller, interrupt))
    }

    /// `copies`: what is expected of its topics, and takes another cluster to judge.
    fn judge(
        &self,
        under: &mut UnderTest,
        (scenario, wanted): (Option<&Scenario>, &[Wanted]),
        copies: Vec<Judged>,
        (seed, end, took): (u64, End, Wait),
    ) -> Told {
        let (effects, mut answers) = (under.live.fault_effects(), std::mem::take(&mut under.answers));
        for answer in &mut answers {
            answer.count = effects.get(usize::from(answer.fault.0)).map_or(0, |fault| fault.effect.answers());
        }
        let (seen, names) = (under.seen.borrow(), under.live.names());
        let mut notes = under.caller.take_notes();
        let connected = seen.connected.iter().flatten().cloned().collect::<Vec<_>>().join(", ");
        if !connected.is_empty() {
            notes.push(format!("still connected when the command had ended, and ended with it: {}", output::in_line(&connected)));
        }
        let keys = scenario.into_iter().flat_map(without_effect);
        notes.extend(keys.map(|key| format!("this key of Kafka has no effect here: {key}")));
        let applications = &seen.applications;
        let findings = applications.findings(names);
        let (refusals, untried) = (seen.refusals.counted(), seen.refusals.untried(scenario));
        let expected = self.count.iter().map(|count| count.judge(applications, names));
        let may_repeat = self.allow.contains(&Allowed::Again);
        let expected = expected.chain(self.each.iter().map(|each| each.judge(applications, names, may_repeat))).chain(copies);
        let expected = expected.chain(wanted.iter().map(|wanted| wanted.judge(applications, names)));
        let expected = expected.chain(self.within.map(|limit| expected::judge_waits(limit, &findings))).collect();
        let faults = scenario.map_or_else(Vec::new, |scenario| scenario.faults.iter().map(|fault| fault.text.clone()).collect());
        let (has_chaos, is_cut_short) = (scenario.is_some_and(|scenario| scenario.chaos.is_some()), seen.is_cut_short);
        let variable = scenario.filter(|_| self.second.is_some()).map_or("kafka", |scenario| &scenario.name);
        let never_connected =
            format!("it never connected to {}, so nothing was tested", variable_of(variable, "KAFKA_BOOTSTRAP_SERVERS"));
        let allowed = &self.allow;
        let report = verdict::Report {
            findings,
            is_cut_short,
            expected,
            faults,
            has_chaos,
            answers,
            refusals,
            untried,
            end,
            took,
            allowed,
            never_connected,
        };
        let text = notes.iter().map(|note| format!("note: {note}\n")).chain([report.text()]).collect();
        Told { is_met: report.is_met(), text, json: report.json(seed, &notes) }
    }

    /// Writes the files of `--record` and `--session`, if this is the run to keep.
    fn keep(&self, live: &mut Live, round: Round, is_met: bool) -> Result<(), Problem> {
        if !round.may_record || (is_met && !round.is_last) {
            return Ok(());
        }
        if let Some(file) = &self.record {
            let is_whole = live.save_trace(file).unwrap_or(Ok(true)).map_err(Problem::new)?;
            let part = if is_whole { "" } else { "the beginning of " };
            if !self.json {
                let file = file.display().to_string();
                output::line(&format!("{part}the run is in {}: see it with `tribunal watch`", output::shown(&file)))?;
            }
        }
        if let (Some(file), Some(recorded)) = (&self.session, live.finish_recording()) {
            let recorded = recorded.map_err(Problem::new)?;
            if !self.json {
                output::line(&replay::recorded(file, recorded))?;
            }
        }
        Ok(())
    }
}

/// How long the cluster is older than the command: not at all with the first seed, and always less than half the time until the first
/// fault, so that the command still meets it.
fn head_start<'s>(scenarios: impl Iterator<Item = &'s Scenario>, seed: u64) -> Duration {
    let faults = scenarios.flat_map(|scenario| &scenario.faults);
    let times = faults.filter_map(|fault| if let When::At(at) = &fault.when { Some(*at) } else { None });
    part_of(Duration(times.min().unwrap_or_default().0 / 2), seed)
}

/// Another part of a time for each seed, and nothing for the first.
fn part_of(longest: Duration, seed: u64) -> Duration {
    // The golden ratio spreads the numbers of a few seeds evenly.
    Duration(longest.0 * (seed.wrapping_sub(1).wrapping_mul(0x9E37_79B9_7F4A_7C15) >> 54) / 1_024)
}

impl End {
    fn is_success(&self) -> bool {
        matches!(self, Self::Exited(Some(0)))
    }
}
