//! The command line of `tribunal test`. This module parses the options, connects
//! `tribunal_serve::runner` to the shell and the terminal, and prints the results.

mod foreground;
mod outputs;
mod response_faults;
mod secrets;
mod supervised;
mod two_clusters;

use std::ffi::OsString;
use std::path::PathBuf;
use std::time::Duration as Wait;

use clap::Args;
use tribunal_console::problem::{ExitVerdict, Problem};
use tribunal_console::{output, shutdown, source};
use tribunal_core::check::Harm;
use tribunal_core::event::counted;
use tribunal_core::live::Live;
use tribunal_core::scenario::Scenario;
use tribunal_core::time::{Duration, Timestamp};
use tribunal_core::trial::verdict::{Verdict, VerdictStatus};
use tribunal_serve::control::ClusterControl;
use tribunal_serve::runner::{
    self, ApplicationExit, ApplicationProcess, ClusterVerdict, ExpectedCount, ExpectedPairs,
    ExpectedValues, InputElsewhere, Interrupt, LastValues, TestCluster, TestPlan, head_start,
};
use tribunal_serve::{Advertised, Host, Listen, OpenCluster, WakeHandle};

use crate::pair::thread::LinkEnd;
use crate::pair::{self, ClusterAddress};
use crate::prompt::PromptSession;
use crate::served::cluster_flags::ValuesOption;
use crate::served::control::Control;
use crate::served::print_rejections;
use crate::served::security::check_name;
use crate::served::session::ServedSession;
use foreground::Foreground;
use two_clusters::TwoClusterTest;

/// Run your application against a simulated cluster, inject the faults of a scenario, and check
/// what happened to the application's records.
///
/// The application receives the broker addresses in KAFKA_BOOTSTRAP_SERVERS and BOOTSTRAP_SERVERS,
/// and the address of the control API in TRIBUNAL_CONTROL. The exit status is 0 if the application
/// succeeded, no record was lost, duplicated, reordered, skipped or left unread, no transaction was
/// left open, and every fault fired.
#[derive(Args, Clone, Debug)]
#[command(after_help = "Examples:\n  tribunal test outage.toml -- python3 packer.py\n  tribunal \
                        test --simulated-time --baseline --input orders=orders.jsonl \
                        -- python3 service.py")]
pub struct Test {
    /// The scenario that defines the cluster, its topics and its faults. The scenario's clients are
    /// not started. Defaults to three brokers and no faults.
    scenario: Option<String>,
    /// The scenario for a second cluster. The application receives each cluster's addresses in a
    /// variable such as WEST_BOOTSTRAP_SERVERS. Options must then specify a cluster, as in --each
    /// west/orders=east/west.orders.
    second: Option<String>,
    /// Allow this kind of problem without failing the test.
    #[arg(long, value_name = "HARM", value_delimiter = ',', value_parser = tribunal_console::guarantees::harm_parser())]
    allow: Vec<Harm>,
    /// Expect a topic to contain this many records at the end, as in orders=400. Without this
    /// option, records that were never sent cannot be detected.
    #[arg(long, value_name = "TOPIC=RECORDS", value_parser = ExpectedCount::read)]
    count: Vec<ExpectedCount>,
    /// Expect each record in the first topic to produce one record in the second topic, as in
    /// orders=parcels. Records are matched by key, or by value if they have no key.
    #[arg(long, value_name = "TOPIC=TOPIC", value_parser = ExpectedPairs::read)]
    each: Vec<ExpectedPairs>,
    /// Expect the last value of each key in a topic to match a file of KEY=VALUE lines, as in
    /// stock=stock.txt. Use `-` to read standard input. This option suits applications that compute
    /// counts or other aggregates.
    #[arg(long, value_name = "TOPIC=FILE", value_parser = LastValues::read)]
    expect: Vec<LastValues>,
    /// Fail if a write waits longer than this for its response, or if a record waits longer than
    /// this for a consumer group to commit it, as in 10s.
    #[arg(long, value_name = "TIME", value_parser = humantime::parse_duration)]
    within: Option<Wait>,
    /// Inject a fault into the responses of one API. OffsetCommit=drop processes the request and
    /// then closes the connection, Produce=2s delays the response, and Produce=NOT_ENOUGH_REPLICAS
    /// rejects the request. You can append these options, separated by commas: times=3 or always,
    /// from=2 (start at the second request), client=ID, topic=orders or orders-0, and group=ID.
    #[arg(
        long = "response-fault",
        value_name = "API=FAULT",
        value_parser = response_faults::read
    )]
    answer: Vec<String>,
    #[command(flatten)]
    user: response_faults::UserOptions,
    /// The port of the first broker. The other brokers use consecutive ports. If you specify 0,
    /// each broker gets a free port. For two clusters, specify two ports, as in 9092,9192.
    #[arg(long, default_value = "0", value_delimiter = ',')]
    port: Vec<u16>,
    /// The address to advertise to the application, such as the address of a proxy. The syntax is
    /// the same as for `tribunal serve`.
    #[arg(long, value_name = "HOST:PORT")]
    advertise: Vec<Advertised>,
    /// Save the run as a trace for `tribunal watch`. With --repeat, the first failed run is saved,
    /// or the last run if all runs pass.
    #[arg(long = "trace", value_name = "FILE")]
    record: Option<PathBuf>,
    /// Record the session, so that `tribunal replay` can rerun it without the application. With
    /// --repeat, the first failed run is recorded, or the last run if all runs pass.
    #[arg(long, value_name = "FILE")]
    session: Option<PathBuf>,
    #[command(flatten)]
    values: ValuesOption,
    /// Print the verdict of each run as a JSON object on one line. The application's output is
    /// redirected to standard error.
    #[arg(long)]
    json: bool,
    /// Exit with status 1 if there is any failure, doubt or warning.
    #[arg(long)]
    strict: bool,
    /// Run the test this many times, each time with the next seed and different fault timing, and
    /// report how many runs failed.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=10_000))]
    repeat: u32,
    /// Kill the application after this many seconds of real time. Defaults to 60, or to 600 if
    /// Tribunal stops the application.
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..=86_400))]
    timeout: Option<u64>,
    /// The seed of the simulation, such as 0x2a17 or 10775. Defaults to 1.
    #[arg(long, value_parser = source::seed)]
    seed: Option<u64>,
    /// The command that starts your application, with its arguments.
    #[arg(last = true, required = true)]
    command: Vec<String>,
    #[command(flatten)]
    supervision: supervised::SupervisionOptions,
}

/// One run of the application.
#[derive(Clone, Copy, Debug)]
struct Repetition {
    seed: u64,
    is_last: bool,
    /// Whether this run may be saved. A run may be saved only if no earlier run failed.
    may_record: bool,
}

/// The running application, which holds the terminal's foreground.
struct ForegroundApplication {
    process: ApplicationProcess,
    /// Reclaims the terminal after the application has exited.
    _foreground: Option<Foreground>,
}

/// The state of a cluster while the application runs.
struct ClusterUnderTest {
    session: ServedSession,
    cluster: TestCluster,
}

impl ClusterUnderTest {
    fn parts(&mut self) -> (&mut Live, &ClusterControl) {
        split_session(&mut self.session)
    }

    fn end_of_command(&mut self) {
        self.parts().1.observations().borrow_mut().end_of_command();
    }

    /// Keeps the cluster running briefly after the application has exited.
    fn settle(&mut self, end: &ApplicationExit) {
        if *end == ApplicationExit::Interrupted {
            // Ctrl-C reaches only the application, which is in the foreground.
            shutdown::request();
        }
        let (live, control) = self.parts();
        runner::settle(live, control, end);
    }
}

impl Test {
    pub fn execute(&self) -> Result<ExitVerdict, Problem> {
        if self.supervision.is_used() {
            return self.execute_supervised();
        }
        if let (Some(first), Some(second)) = (&self.scenario, &self.second) {
            let two = TwoClusterTest::new(self, first, second)?;
            return self.repeat(|repetition, interrupt| two.run(repetition, interrupt));
        }
        let scenario = self.scenario.as_deref().map(source::find).transpose()?;
        let address = pair::single_address(&self.port, &self.advertise)?;
        self.check_paths(std::slice::from_ref(self))?;
        let expected_values =
            self.expect.iter().map(LastValues::open).collect::<Result<Vec<_>, _>>()?;
        self.repeat(|repetition, interrupt| {
            self.run((scenario.as_ref(), &expected_values), &address, repetition, interrupt)
        })
    }

    /// Calls `run` for each repetition. `run` executes the application once and returns its result.
    fn repeat(
        &self,
        run: impl Fn(Repetition, &Interrupt) -> Result<VerdictStatus, Problem>,
    ) -> Result<ExitVerdict, Problem> {
        let interrupt = shutdown::set_on_request(Interrupt::default())?;
        let mut failed = Vec::new();
        let mut runs = 0;
        let mut undecided = 0;
        for number in 0..self.repeat {
            let seed = self.seed.unwrap_or(1).wrapping_add(u64::from(number));
            let is_last = number + 1 == self.repeat;
            runs += 1;
            match run(Repetition { seed, is_last, may_record: failed.is_empty() }, &interrupt)? {
                VerdictStatus::Passed => {}
                VerdictStatus::NoVerdict => undecided += 1,
                _ => failed.push(seed),
            }
            // After a signal between two runs, the next run fails immediately and is saved.
            if shutdown::is_requested() && !failed.is_empty() {
                break;
            }
            if output::is_closed() && !is_last {
                return output::early_exit_verdict(!failed.is_empty());
            }
        }
        if self.repeat > 1 && !self.json {
            let seeds: Vec<String> = failed.iter().take(10).map(u64::to_string).collect();
            let failed_seeds = if failed.is_empty() {
                String::new()
            } else {
                format!(" (--seed {})", seeds.join(", "))
            };
            let undecided = match undecided {
                0 => String::new(),
                count => format!(", and {count} had no verdict"),
            };
            output::line(&format!(
                "\n{} of {} failed{failed_seeds}{undecided}",
                failed.len(),
                counted(runs, "run")
            ))?;
        }
        Ok(match (failed.len(), undecided) {
            (0, 0) => ExitVerdict::Met,
            (0, _) => ExitVerdict::Undecided,
            _ => ExitVerdict::NotMet,
        })
    }

    /// Runs the application once.
    fn run(
        &self,
        (scenario, expected_values): (Option<&Scenario>, &[ExpectedValues]),
        address: &ClusterAddress,
        repetition: Repetition,
        interrupt: &Interrupt,
    ) -> Result<VerdictStatus, Problem> {
        let start =
            (repetition, tribunal_serve::now(), head_start(scenario.into_iter(), repetition.seed));
        let (mut tested, OpenCluster { caller, bootstrap, .. }) =
            self.begin(scenario, address, start, None)?;
        let (variables, is_secured) =
            (tested.cluster.variables_as("kafka"), tested.cluster.is_secured());
        let (mut application, control) =
            self.start_command((&bootstrap, is_secured), variables, &caller, interrupt)?;
        let (end, elapsed) = loop {
            tested.session.serve_clients();
            caller.clear_wakeup();
            // The test ends with the application, so `quit` has no effect.
            control.execute_pending(&mut tested.session);
            print_rejections(&caller);
            if let Some(end) = application.process.end() {
                break end;
            }
            if tested.session.live().is_over() {
                return Err(Problem::new(
                    "the simulated cluster reached the maximum duration of a run",
                ));
            }
        };
        tested.end_of_command();
        tested.settle(&end);
        let cluster_verdict = self.evaluate(
            &mut tested,
            (scenario, expected_values),
            Vec::new(),
            (repetition.seed, end, elapsed),
        );
        self.print(&cluster_verdict)?;
        self.save_outputs(tested.session.live(), repetition, &cluster_verdict.verdict)?;
        Ok(cluster_verdict.verdict.status())
    }

    /// Converts the options to the runner's form.
    fn plan(&self) -> TestPlan {
        let mut plan = TestPlan::default();
        plan.command = self.command.clone();
        plan.timeout = Wait::from_secs(self.timeout.unwrap_or(60));
        plan.is_quiet = self.json;
        plan.user.user = self.user.user.clone();
        plan.user.tls = self.user.tls;
        plan.user.mtls = self.user.mtls;
        plan.response_faults = self.answer.clone();
        plan.allow = self.allow.clone();
        plan.count = self.count.clone();
        plan.each = self.each.clone();
        plan.is_strict = self.strict;
        plan.values = self.values.get();
        plan.within = self.within;
        plan
    }

    /// Starts a cluster with a shell. `link` is the link to the other cluster, if there are two
    /// clusters.
    fn begin(
        &self,
        scenario: Option<&Scenario>,
        address: &ClusterAddress,
        (repetition, now, warmup): (Repetition, Timestamp, Duration),
        link: Option<LinkEnd>,
    ) -> Result<(ClusterUnderTest, OpenCluster), Problem> {
        self.user.user.as_deref().map_or(Ok(()), check_name)?;
        let mut plan = self.plan();
        plan.session = self.session.clone().filter(|_| repetition.may_record);
        let listen = Listen {
            host: "127.0.0.1",
            port: address.port,
            advertised: address.advertised.as_ref(),
        };
        let connect = link.map(|link| move |host: &mut Host, started| link.connect(host, started));
        let (cluster, live, control, opened) =
            plan.begin(scenario, listen, (repetition.seed, now, warmup), connect)?;
        let session =
            ServedSession { prompt: PromptSession::from_live(live), control: Some(control) };
        Ok((ClusterUnderTest { session, cluster }, opened))
    }

    /// Opens the control port, and starts the application in the terminal's foreground.
    fn start_command(
        &self,
        (bootstrap, is_secured): (&str, bool),
        variables: Vec<(String, OsString)>,
        caller: &WakeHandle,
        interrupt: &Interrupt,
    ) -> Result<(ForegroundApplication, Control), Problem> {
        let (process, port) =
            self.plan().start_command((bootstrap, is_secured), variables, caller, interrupt)?;
        Ok((
            ForegroundApplication { _foreground: Foreground::give_to(process.id()), process },
            port.into(),
        ))
    }

    fn evaluate(
        &self,
        tested: &mut ClusterUnderTest,
        expected: (Option<&Scenario>, &[ExpectedValues]),
        cross_cluster: Vec<InputElsewhere>,
        run: (u64, ApplicationExit, Wait),
    ) -> ClusterVerdict {
        self.plan().judge(
            &mut tested.cluster,
            split_session(&mut tested.session),
            expected,
            cross_cluster,
            run,
        )
    }

    fn print(&self, result: &ClusterVerdict) -> Result<(), Problem> {
        output::line(&if self.json {
            result.json.to_string()
        } else {
            format!("{}\n{}", result.rows, result.verdict.conclusion())
        })
    }

    /// Writes the `--trace` and `--session` files if this repetition of the test is the one that
    /// should be saved.
    fn save_outputs(
        &self,
        live: &mut Live,
        repetition: Repetition,
        verdict: &Verdict,
    ) -> Result<(), Problem> {
        if !repetition.may_record || (verdict.failures().is_empty() && !repetition.is_last) {
            return Ok(());
        }
        live.set_verdict(Some(verdict.to_stored()));
        if let Some(file) = &self.record {
            let is_complete = live.save_trace(file).unwrap_or(Ok(true)).map_err(Problem::new)?;
            let part = if is_complete { "" } else { "the beginning of " };
            if !self.json {
                let file = file.display().to_string();
                output::line(&format!(
                    "Saved {part}the run to {}. View it with `tribunal watch`.",
                    output::shown(&file)
                ))?;
            }
        }
        if let (Some(file), Some(recorded)) = (&self.session, live.finish_recording()) {
            let recorded = recorded.map_err(Problem::new)?;
            if !self.json {
                output::line(&source::saved_session(file, recorded))?;
            }
        }
        Ok(())
    }
}

fn split_session(session: &mut ServedSession) -> (&mut Live, &ClusterControl) {
    (
        session.prompt.live_mut(),
        session.control.as_ref().expect("a tested cluster always has a control API"),
    )
}
