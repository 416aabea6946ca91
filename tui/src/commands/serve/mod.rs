//! `tribunal serve`: a simulated cluster that any Kafka client can connect to, with the prompt of `tribunal shell` beside it.
//!
//! The cluster runs on this thread. Another one reads the lines of the prompt, since it waits for them.

mod control;
mod lines;
pub(super) mod security;

use std::io::Write as _;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use clap::Args;
use tribunal::live::{ClusterText, Live};
use tribunal::scenario::Scenario;
use tribunal_serve::limits::HOST_KEYS;
use tribunal_serve::security::MECHANISMS_KEY;
use tribunal_serve::{AddressError, Advertised, Caller, Listen, OpenError, Opened};
use tribunal_tui::prompt::{AfterLine, PromptSession};

use super::problem::Problem;
use super::{ExitVerdict, output, replay, source};
use control::Control;
use lines::{ConsoleLine, ConsoleLines};
use security::SecurityOptions;

/// Let Kafka clients connect to a simulated cluster, and crash, cut or pause its brokers under them.
///
/// Without a scenario there are three brokers with the settings of Kafka 4.3, except that topics have three replicas by default. The
/// commands of `tribunal shell` work beside the clients. Ctrl-C ends it.
#[derive(Args, Debug)]
pub(crate) struct Serve {
    /// A scenario whose cluster, topics and faults are used; its clients are left out.
    scenario: Option<String>,
    /// The port of the first broker; the others have the next ones. 0: each has any free one.
    #[arg(long, default_value_t = 9092)]
    port: u16,
    /// The address to listen on, which clients are told as well.
    #[arg(long, default_value = "127.0.0.1")]
    host: String,
    /// The address that clients are told, behind a proxy or the port mapping of a container: that of the first broker, whose port those of
    /// the others follow, or one for each with commas.
    #[arg(long, value_name = "HOST:PORT")]
    advertise: Option<Advertised>,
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
        let scenario = self.scenario.as_deref().map(source::find).transpose()?;
        let (cluster, left_out) = ClusterText::served(scenario.as_ref(), tribunal_serve::now())?;
        let (cluster, protection) = self.security.apply(cluster, scenario.as_ref())?;
        let mut live = Live::start_cluster(self.seed, cluster)?;
        if let Some(file) = &self.session {
            live.record_session(file).map_err(Problem::new)?;
        }
        let listen = Listen { host: &self.host, port: self.port, advertised: self.advertise.as_ref() };
        let (Opened { caller, endpoints, bootstrap }, protected) =
            tribunal_serve::open_protected(&mut live, listen, protection.as_ref(), |host| Box::new(host)).map_err(|error| {
                match error {
                    OpenError::Security(_)
                    | OpenError::Address(AddressError::Unresolved { .. } | AddressError::OtherCount { .. }) => {
                        Problem::new(error.to_string())
                    }
                    OpenError::Address(AddressError::Taken { .. } | AddressError::TooFewPorts { .. }) => {
                        Problem::with_help(error.to_string(), "name another port with --port")
                    }
                }
            })?;
        let stop = end_on_signal(&caller)?;
        if !left_out.is_empty() {
            output::line(&format!("left out: the scenario's clients {}; yours take their place", left_out.join(", ")))?;
        }
        for key in scenario.iter().flat_map(without_effect) {
            output::line(&format!("warning: this key of Kafka has no effect here: {key}"))?;
        }
        if let Some(warning) = security::warning(protected.protocol, &self.host).filter(|_| endpoints.is_public()) {
            output::line(&warning)?;
        }
        if let Some(protection) = &protection {
            output::line(&security::described(&protected, &protection.folder))?;
        }
        // Before the line that tells scripts to begin.
        let control = self.control.as_deref().map(|address| Control::open(address, &caller)).transpose()?;
        if let Some(control) = &control {
            output::line(&format!("control: {}", output::shown(&control.address)))?;
        }
        output::line(&format!("ready: bootstrap.servers={bootstrap}"))?;
        let mut session = PromptSession::of(live);
        let mut lines = if self.no_prompt { ConsoleLines::none() } else { ConsoleLines::read(&caller, &session) };
        let ended = Self::run(&mut session, &caller, &stop, control.as_ref(), &mut lines);
        if let (Some(file), Some(recorded)) = (&self.session, session.finish_recording()) {
            output::line(&replay::recorded(file, recorded.map_err(Problem::new)?))?;
        }
        ended.map(|()| ExitVerdict::Met)
    }

    /// Serves until it is to end. Errors: the cluster cannot run on, or standard output is closed.
    fn run(
        session: &mut PromptSession,
        caller: &Caller,
        stop: &AtomicBool,
        control: Option<&Control>,
        lines: &mut ConsoleLines,
    ) -> Result<(), Problem> {
        while !stop.load(Ordering::Relaxed) && !session.is_over() {
            session.serve();
            caller.hear();
            for note in caller.take_notes() {
                output::line(&format!("note: {note}"))?;
            }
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
        if session.is_over() { Err(Problem::new(session.ending())) } else { Ok(()) }
    }

    /// Runs a line of the prompt. False for the end.
    fn take(line: ConsoleLine, session: &mut PromptSession, lines: &mut ConsoleLines) -> Result<bool, Problem> {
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
fn watch(session: &mut PromptSession, lines: &ConsoleLines) -> Result<(), Problem> {
    let file = std::env::temp_dir().join(format!("tribunal-{}.trace", std::process::id()));
    let saved = session.save_trace(&file).unwrap_or(Ok(true));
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
