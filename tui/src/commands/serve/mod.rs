//! `tribunal serve`: a simulated cluster that any Kafka client can connect to, with the prompt of `tribunal shell` beside it.
//!
//! The cluster runs on this thread. Another one reads the lines of the prompt, since it waits for them. Two clusters have a thread
//! each, see `two`.

mod console;
mod control;
mod lines;
mod routing;
pub(super) mod security;
mod two;

use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use clap::Args;
use tribunal::live::{ClusterText, Live};
use tribunal::scenario::Scenario;
use tribunal::time::Timestamp;
use tribunal_serve::limits::HOST_KEYS;
use tribunal_serve::security::MECHANISMS_KEY;
use tribunal_serve::{AddressError, Advertised, Caller, Listen, OpenError, Opened};
use tribunal_tui::prompt::{AfterLine, PromptSession};

use super::pair::thread::{LineEnd, start_both};
use super::pair::{self, ClusterAddress};
use super::problem::Problem;
use super::{ExitVerdict, output, replay, source};
use console::Console;
use control::Control;
use lines::{ConsoleLine, ConsoleLines};
use security::SecurityOptions;
use two::TwoClusters;

/// Let Kafka clients connect to a simulated cluster, and crash, cut or pause its brokers under them.
///
/// Without a scenario there are three brokers with the settings of Kafka 4.3, except that topics have three replicas by default. The
/// commands of `tribunal shell` work beside the clients. Ctrl-C ends it.
#[derive(Args, Clone, Debug)]
pub(crate) struct Serve {
    /// A scenario whose cluster, topics and faults are used; its clients are left out.
    scenario: Option<String>,
    /// The scenario of a second cluster. Commands name both as their scenarios do: crash west/b1, cut west east.
    second: Option<String>,
    /// The port of the first broker; the others have the next ones. 0: each has any free one. A second cluster begins 100 later, or as in
    /// 9092,9192.
    #[arg(long, default_value = "9092", value_delimiter = ',')]
    port: Vec<u16>,
    /// The address to listen on, which clients are told as well.
    #[arg(long, default_value = "127.0.0.1")]
    host: String,
    /// The address that clients are told, behind a proxy or the port mapping of a container: that of the first broker, whose port those of
    /// the others follow, or one for each with commas. Two clusters have one each.
    #[arg(long, value_name = "HOST:PORT")]
    advertise: Vec<Advertised>,
    #[command(flatten)]
    security: SecurityOptions,
    /// Read no commands.
    #[arg(long)]
    no_prompt: bool,
    /// Take commands from programs, as JSON: at a port of 127.0.0.1 (0: any free one), or at a socket with this file name.
    #[arg(long, value_name = "PORT|FILE")]
    control: Option<String>,
    /// Keep the session for `tribunal replay`, which runs it again without the clients.
    #[arg(long, value_name = "FILE")]
    session: Option<PathBuf>,
    /// The seed of the simulation, as 0x2a17 or 10775.
    #[arg(long, default_value = "1", value_parser = source::seed)]
    seed: u64,
}

impl Serve {
    pub(crate) fn execute(&self) -> Result<ExitVerdict, Problem> {
        if let (Some(first), Some(second)) = (&self.scenario, &self.second) {
            return self.serve_two(&pair::read(first, second)?);
        }
        let scenario = self.scenario.as_deref().map(source::find).transpose()?;
        let address = pair::single_address(&self.port, &self.advertise)?;
        let (mut session, opened) = self.open(scenario.as_ref(), &address, tribunal_serve::now(), None)?;
        let ended = self.attend(&mut session, &opened.caller, &[("", &opened)]);
        finish_recording(&mut session, self.session.as_deref())?;
        ended
    }

    fn serve_two(&self, pair: &[Scenario; 2]) -> Result<ExitVerdict, Problem> {
        let ([west, east], [west_address, east_address]) = (pair, pair::addresses(pair, &self.port, &self.advertise)?);
        let file_of = |cluster: &str| self.session.as_deref().map(|file| pair::file_of(file, cluster));
        let now = tribunal_serve::now();
        let starts = [(west.clone(), west_address), (east.clone(), east_address)].map(|(scenario, address)| {
            let options =
                Self { session: file_of(&scenario.name), security: self.security.of_cluster(&scenario.name), ..self.clone() };
            move |end: LineEnd| options.open(Some(&scenario), &address, now, Some(end))
        });
        let clusters = start_both(pair, starts)?;
        let [west, east] = clusters.each_ref().map(|cluster| (format!("{}.", cluster.name), cluster.opened.clone()));
        let mut two = TwoClusters::of(clusters);
        let ended = self.attend(&mut two, &Caller::of_this_thread(), &[(&west.0, &west.1), (&east.0, &east.1)]);
        for cluster in &two.clusters {
            let file = file_of(&cluster.name);
            cluster.ask(move |session| finish_recording(session, file.as_deref()))??;
        }
        ended
    }

    /// Starts a cluster, and lets its brokers listen. `line`: it is one of two.
    fn open(
        &self,
        scenario: Option<&Scenario>,
        address: &ClusterAddress,
        now: Timestamp,
        line: Option<LineEnd>,
    ) -> Result<(PromptSession, Opened), Problem> {
        let (cluster, left_out) = ClusterText::served(scenario, now)?;
        let (cluster, protection) = self.security.apply(cluster, scenario)?;
        let mut live = Live::start_cluster(self.seed, cluster)?;
        if let Some(file) = &self.session {
            live.record_session(file).map_err(Problem::new)?;
        }
        let label = scenario.filter(|_| line.is_some()).map(|scenario| format!("{}: ", scenario.name)).unwrap_or_default();
        let listen = Listen { host: &self.host, port: address.port, advertised: address.advertised.as_ref() };
        let started = live.now();
        let opened = tribunal_serve::open_protected(&mut live, listen, protection.as_ref(), |mut host| {
            line.into_iter().for_each(|line| line.connect(&mut host, started));
            Box::new(host)
        });
        let (opened, protected) = opened.map_err(|error| match error {
            OpenError::Security(_) | OpenError::Address(AddressError::Unresolved { .. } | AddressError::OtherCount { .. }) => {
                Problem::new(format!("{label}{error}"))
            }
            OpenError::Address(AddressError::Taken { .. } | AddressError::TooFewPorts { .. }) => {
                Problem::with_help(format!("{label}{error}"), "name another port with --port")
            }
        })?;
        if !left_out.is_empty() {
            output::line(&format!("{label}left out: the scenario's clients {}; yours take their place", left_out.join(", ")))?;
        }
        for key in scenario.into_iter().flat_map(without_effect) {
            output::line(&format!("{label}warning: this key of Kafka has no effect here: {key}"))?;
        }
        if let Some(warning) = security::warning(protected.protocol, &self.host).filter(|_| opened.endpoints.is_public()) {
            output::line(&format!("{label}{warning}"))?;
        }
        if let Some(protection) = &protection {
            output::line(&format!("{label}{}", security::described(&protected, &protection.folder)))?;
        }
        Ok((PromptSession::of(live), opened))
    }

    /// Says that the clusters are ready, and takes commands until the end. Each has what stands before its `bootstrap.servers`.
    fn attend(&self, console: &mut dyn Console, caller: &Caller, clusters: &[(&str, &Opened)]) -> Result<ExitVerdict, Problem> {
        let stop = end_on_signal(caller)?;
        // Before the line that tells scripts to begin.
        let control = self.control.as_deref().map(|address| Control::open(address, caller)).transpose()?;
        if let Some(control) = &control {
            output::line(&format!("control: {}", output::shown(&control.address)))?;
        }
        let ready = clusters.iter().map(|(prefix, opened)| format!("ready: {prefix}bootstrap.servers={}", opened.bootstrap));
        output::line(&ready.collect::<Vec<_>>().join("\n"))?;
        let mut lines = if self.no_prompt { ConsoleLines::none() } else { ConsoleLines::read(caller, console) };
        Self::run(console, caller, &stop, control.as_ref(), &mut lines).map(|()| ExitVerdict::Met)
    }

    /// Serves until it is to end. Errors: the cluster cannot run on, or standard output is closed.
    fn run(
        session: &mut dyn Console,
        caller: &Caller,
        stop: &AtomicBool,
        control: Option<&Control>,
        lines: &mut ConsoleLines,
    ) -> Result<(), Problem> {
        while !stop.load(Ordering::Relaxed) && session.ending().is_none() {
            session.serve()?;
            caller.hear();
            print_notes(caller, "")?;
            print_refusals(caller);
            if control.is_some_and(|control| !control.obey(session)) {
                return Ok(());
            }
            while let Some(line) = lines.next() {
                if !Self::take(line, session, lines)? {
                    return Ok(());
                }
            }
        }
        session.ending().map_or(Ok(()), |why| Err(Problem::new(why)))
    }

    /// Runs a line of the prompt. False for the end.
    fn take(line: ConsoleLine, session: &mut dyn Console, lines: &mut ConsoleLines) -> Result<bool, Problem> {
        let reply = match line {
            ConsoleLine::Text(line) => session.execute(&line),
            ConsoleLine::Refused(why) => session.reject_line(&why),
            // A script may end before its clients do.
            ConsoleLine::End if !lines.is_terminal() => return Ok(true),
            ConsoleLine::End => return Ok(false),
        };
        if !reply.text.is_empty() {
            output::line(&reply.text)?;
        }
        match reply.next {
            AfterLine::Continue => {}
            AfterLine::Watch(_) => {
                // A full disk, for one, must not end the cluster.
                if let Err(problem) = watch(session, lines) {
                    problem.print();
                    lines.answered(session);
                }
                return Ok(true);
            }
            AfterLine::Quit => return Ok(false),
        }
        lines.answered(session);
        Ok(true)
    }
}

/// Ends the file of `--session`, and says so.
fn finish_recording(session: &mut PromptSession, file: Option<&Path>) -> Result<(), Problem> {
    match (file, session.finish_recording()) {
        (Some(file), Some(recorded)) => output::line(&replay::recorded(file, recorded.map_err(Problem::new)?)),
        _ => Ok(()),
    }
}

/// `label`: the name of one cluster of two.
fn print_notes(caller: &Caller, label: &str) -> Result<(), Problem> {
    caller.take_notes().iter().try_for_each(|note| output::line(&format!("{label}note: {note}")))
}

/// The keys of a scenario that change nothing for applications.
pub(super) fn without_effect(scenario: &Scenario) -> impl Iterator<Item = &String> {
    // The clients of the scenario are left out, with their keys.
    let is_of_client = |key: &str| key.starts_with("producer.") || key.starts_with("consumer.");
    scenario.no_effect.iter().filter(move |key| !HOST_KEYS.contains(&key.as_str()) && *key != MECHANISMS_KEY && !is_of_client(key))
}

/// Says on standard error what clients have asked for in vain: their own messages seldom tell.
pub(super) fn print_refusals(caller: &Caller) {
    for refusal in caller.take_refusals() {
        // Nobody reads it, and the cluster goes on.
        let _ = writeln!(std::io::stderr(), "{}", output::shown(&refusal.replace('\n', " ")));
    }
}

/// Shows the session so far, on a thread of its own: the clients go on meanwhile. The next prompt comes when the screen is closed.
#[allow(clippy::disallowed_methods, reason = "the screen waits for keys, and the cluster must not")]
fn watch(session: &mut dyn Console, lines: &ConsoleLines) -> Result<(), Problem> {
    let file = std::env::temp_dir().join(format!("tribunal-{}.trace", std::process::id()));
    let saved = session.save_trace(&file);
    let recorded = saved.map_err(Problem::new).and_then(|_| source::open_trace(&file));
    // It was read, or is not there.
    drop(std::fs::remove_file(&file));
    let (recorded, prompt) = (recorded?, lines.next_prompt(session));
    std::thread::spawn(move || {
        if let Err(problem) = super::watch::Watch::show_end(recorded) {
            problem.print();
        }
        prompt();
    });
    Ok(())
}

/// Returns a flag that is set by Ctrl-C, by SIGTERM, and when the terminal is closed. A second signal ends the program at once.
#[cfg(unix)]
#[allow(clippy::disallowed_methods, reason = "it waits for signals")]
fn end_on_signal(caller: &Caller) -> Result<Arc<AtomicBool>, Problem> {
    use signal_hook::consts::{SIGHUP, SIGINT, SIGTERM};

    let stop = Arc::new(AtomicBool::new(false));
    for signal in [SIGINT, SIGTERM, SIGHUP] {
        signal_hook::flag::register_conditional_shutdown(signal, 130, Arc::clone(&stop))?;
    }
    let (flag, caller) = (Arc::clone(&stop), caller.clone());
    let mut signals = signal_hook::iterator::Signals::new([SIGINT, SIGTERM, SIGHUP])?;
    std::thread::spawn(move || {
        for _ in &mut signals {
            flag.store(true, Ordering::Relaxed);
            caller.call();
        }
    });
    Ok(stop)
}

#[cfg(not(unix))]
fn end_on_signal(_: &Caller) -> Result<Arc<AtomicBool>, Problem> {
    Ok(Arc::default())
}
