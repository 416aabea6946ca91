//! `tribunal test`: an application under an outage. The cluster starts, the command runs, the faults of the scenario happen, and the verdict
//! says what became of the application's records.

mod answers;
mod expected;
mod foreground;
mod process;
mod user;
mod verdict;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;
use std::time::Duration as Wait;

use clap::{Args, ValueEnum};
use tribunal::live::outside::Gate;
use tribunal::live::{ClusterText, Live};
use tribunal::scenario::{Scenario, When};
use tribunal::time::Duration;
use tribunal_serve::application::Watched;
use tribunal_serve::{Advertised, Listen, Opened};

use super::problem::Problem;
use super::serve::{print_refusals, without_effect};
use super::{ExitVerdict, output, replay, source};
use expected::{Count, Each, LastValues, Wanted};
use process::{Application, End, Interrupt};

/// Run your application against a simulated cluster, under the faults of a scenario, and judge what became of its records.
///
/// The command gets the address of the brokers in KAFKA_BOOTSTRAP_SERVERS and BOOTSTRAP_SERVERS. Exit status 0: it succeeded, and nothing
/// was lost, stored twice, out of order, left unread or left open.
#[derive(Args, Debug)]
#[command(after_help = "Example: tribunal test outage.toml -- python3 packer.py")]
pub(crate) struct Test {
    /// A scenario whose cluster, topics and faults are used; its clients are left out. Without one: three brokers, and no faults.
    scenario: Option<String>,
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
    #[arg(long, value_name = "API=WHAT", value_parser = answers::read)]
    answer: Vec<String>,
    #[command(flatten)]
    user: user::UserOptions,
    /// The port of the first broker; the others have the next ones. 0: each has any free one.
    #[arg(long, default_value_t = 0)]
    port: u16,
    /// The address that the command and its clients are told, as with `tribunal serve`: that of a proxy, for example.
    #[arg(long, value_name = "HOST:PORT")]
    advertise: Option<Advertised>,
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
    Doubled,
    /// A record of --each that became several: "at least once".
    Again,
    /// A record that is stored behind a later one of its producer.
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

impl Test {
    pub(crate) fn execute(&self) -> Result<ExitVerdict, Problem> {
        let scenario = self.scenario.as_deref().map(source::find).transpose()?;
        self.keep_files()?;
        let wanted = self.expect.iter().map(LastValues::open).collect::<Result<Vec<_>, _>>()?;
        let interrupt = process::catch_signals()?;
        let mut failed = Vec::new();
        let mut runs = 0;
        for number in 0..self.repeat {
            let seed = self.seed.wrapping_add(u64::from(number));
            let is_last = number + 1 == self.repeat;
            runs += 1;
            if !self.run((scenario.as_ref(), &wanted), (seed, is_last), failed.is_empty(), &interrupt)? {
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
        let read = self.command.iter().chain(&self.scenario).map(Path::new);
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

    /// Runs the command once. Returns whether the verdict is met. `may_record`: no run before was not met.
    fn run(
        &self,
        (scenario, wanted): (Option<&Scenario>, &[Wanted]),
        (seed, is_last): (u64, bool),
        may_record: bool,
        interrupt: &Interrupt,
    ) -> Result<bool, Problem> {
        let (cluster, _) = ClusterText::served(scenario, tribunal_serve::now())?;
        let cluster = cluster.with_later_faults(part_of(LATER_MAX, seed));
        let (cluster, folder) = self.user.apply(cluster, scenario)?;
        let mut live = Live::start_cluster(seed, cluster)?;
        // The faults have their times on the clock of the cluster, so a command that starts later meets them earlier.
        live.wait(head_start(scenario, seed));
        if let Some(file) = self.session.as_deref().filter(|_| may_record) {
            live.record_session(file).map_err(Problem::new)?;
        }
        let mut watched_by = None;
        let gate = |host: tribunal_serve::Host| -> Box<dyn Gate> {
            let (watched, seen) = Watched::new(host);
            watched_by = Some(seen);
            Box::new(watched)
        };
        let listen = Listen { host: "127.0.0.1", port: self.port, advertised: self.advertise.as_ref() };
        let protection = folder.as_ref().map(|folder| &folder.protection);
        let (Opened { caller, bootstrap, .. }, protected) =
            tribunal_serve::open_protected(&mut live, listen, protection, gate).map_err(|error| Problem::new(error.to_string()))?;
        let seen = watched_by.ok_or_else(|| Problem::new("the cluster is not watched"))?;
        let mut answers = answers::of_scenario(scenario);
        answers.extend(answers::strike(&mut live, &self.answer)?);
        let limit = Wait::from_secs(self.timeout);
        let mut variables = vec![("KAFKA_BOOTSTRAP_SERVERS", bootstrap.clone().into()), ("BOOTSTRAP_SERVERS", bootstrap.into())];
        variables.extend(folder.iter().flat_map(|folder| self.user.variables(folder, &protected)));
        let mut application = Application::start(&self.command, variables, limit, self.json, (caller.clone(), interrupt))?;
        let (end, took) = loop {
            live.serve();
            caller.hear();
            print_refusals(&caller);
            if let Some(end) = application.end() {
                break end;
            }
            if live.is_over() {
                return Err(Problem::new("the simulated cluster has reached the longest time of a run"));
            }
        };
        seen.borrow_mut().end_of_command();
        live.wait(SETTLING);
        // What it has left running may have something to finish.
        for _ in 0..FAREWELL.1 {
            if end == End::Interrupted || seen.borrow().connected.iter().all(BTreeSet::is_empty) {
                break;
            }
            live.wait(FAREWELL.0);
        }
        let effects = live.fault_effects();
        for answer in &mut answers {
            answer.count = effects.get(usize::from(answer.fault.0)).map_or(0, |fault| fault.effect.answers());
        }
        let mut notes = caller.take_notes();
        let connected = seen.borrow().connected.iter().flatten().cloned().collect::<Vec<_>>().join(", ");
        if !connected.is_empty() {
            notes.push(format!("still connected when the command had ended, and ended with it: {}", output::in_line(&connected)));
        }
        let keys = scenario.into_iter().flat_map(without_effect);
        notes.extend(keys.map(|key| format!("this key of Kafka has no effect here: {key}")));
        let (seen, names) = (seen.borrow(), live.names());
        let applications = &seen.applications;
        let findings = applications.findings(names);
        let (refusals, untried) = (seen.refusals.counted(), seen.refusals.untried(scenario));
        let expected = self.count.iter().map(|count| count.judge(applications, names));
        let may_repeat = self.allow.contains(&Allowed::Again);
        let expected = expected.chain(self.each.iter().map(|each| each.judge(applications, names, may_repeat)));
        let expected = expected.chain(wanted.iter().map(|wanted| wanted.judge(applications, names)));
        let expected = expected.chain(self.within.map(|limit| expected::judge_waits(limit, &findings))).collect();
        let faults = scenario.map_or_else(Vec::new, |scenario| scenario.faults.iter().map(|fault| fault.text.clone()).collect());
        let (has_chaos, is_cut_short) = (scenario.is_some_and(|scenario| scenario.chaos.is_some()), seen.is_cut_short);
        let allowed = &self.allow;
        let report =
            verdict::Report { findings, is_cut_short, expected, faults, has_chaos, answers, refusals, untried, end, took, allowed };
        if self.json {
            output::line(&report.json(seed, &notes).to_string())?;
        } else {
            notes.iter().try_for_each(|note| output::line(&format!("note: {note}")))?;
            output::line(&report.text())?;
        }
        let is_met = report.is_met();
        if let Some(file) = self.record.as_deref().filter(|_| may_record && (is_last || !is_met)) {
            let is_whole = live.save_trace(file).unwrap_or(Ok(true)).map_err(Problem::new)?;
            let part = if is_whole { "" } else { "the beginning of " };
            if !self.json {
                let file = file.display().to_string();
                output::line(&format!("{part}the run is in {}: see it with `tribunal watch`", output::shown(&file)))?;
            }
        }
        if may_record
            && (is_last || !is_met)
            && let (Some(file), Some(recorded)) = (&self.session, live.finish_recording())
        {
            let recorded = recorded.map_err(Problem::new)?;
            if !self.json {
                output::line(&replay::recorded(file, recorded))?;
            }
        }
        Ok(is_met)
    }
}

/// How long the cluster is older than the command: not at all with the first seed, and always less than half the time until the first
/// fault, so that the command still meets it.
fn head_start(scenario: Option<&Scenario>, seed: u64) -> Duration {
    let faults = scenario.into_iter().flat_map(|scenario| &scenario.faults);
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
