//! Starts the clusters of `tribunal serve` and opens their ports.
//!
//! The cluster runs on the main thread. A separate thread reads the shell commands, because reading
//! blocks. With two clusters, each cluster has a dedicated thread (see `two_clusters`).

use std::path::{Path, PathBuf};

use clap::Args;
use tribunal_console::files::{CommandPaths, OutputKind};
use tribunal_console::problem::{ExitVerdict, Problem};
use tribunal_console::remote::RemoteSender;
use tribunal_console::{output, shutdown, source};
use tribunal_core::live::external_clients::Gateway;
use tribunal_core::live::{ClusterDefinition, Live};
use tribunal_core::scenario::Scenario;
use tribunal_core::time::Timestamp;
use tribunal_serve::application::MonitoredHost;
use tribunal_serve::control::ClusterControl;
use tribunal_serve::security::ControlToken;
use tribunal_serve::{AddressError, Advertised, Listen, OpenCluster, OpenError, WakeHandle};

use super::cluster_flags::ClusterFlags;
use super::console::Console;
use super::control::Control;
use super::lines::ConsoleLines;
use super::main_loop::{self, Viewer};
use super::security::{self, SecurityOptions};
use super::session::ServedSession;
use super::two_clusters::TwoClusters;
use super::watch::{LiveView, LiveViewer, Tap};
use super::{parent, without_effect};
use crate::pair::thread::{LinkEnd, start_both};
use crate::pair::{self, ClusterAddress};
use crate::prompt::PromptSession;

/// The options of `tribunal serve`.
#[derive(Args, Clone, Debug)]
pub struct ServeOptions {
    /// The port of the first broker. The other brokers use consecutive ports. If you specify 0,
    /// each broker gets a free port. The port numbers of a second cluster are 100 higher unless you
    /// specify a port for each cluster, as in 9092,9192.
    #[arg(
        long,
        default_value = "9092",
        default_value_if("fixture", "true", "0"),
        value_delimiter = ','
    )]
    port: Vec<u16>,
    /// The address to listen on, which is also advertised to clients.
    #[arg(long = "listen", value_name = "ADDRESS", default_value = "127.0.0.1")]
    host: String,
    /// The address to advertise to clients that connect through a proxy or a container's port
    /// mapping. If you give only the first broker's address, the other brokers advertise
    /// consecutive ports. Alternatively, give a comma-separated list with one address per broker.
    /// With two clusters, pass this option once for each cluster.
    #[arg(long, value_name = "HOST:PORT")]
    advertise: Vec<Advertised>,
    #[command(flatten)]
    cluster: ClusterFlags,
    #[command(flatten)]
    security: SecurityOptions,
    /// Do not read commands from standard input.
    #[arg(long)]
    no_prompt: bool,
    /// Exit when the parent process dies, and do not read commands from standard input.
    #[arg(long)]
    exit_with_parent: bool,
    /// Offer the JSON control API on this port of 127.0.0.1 (0 selects a free port), or on a Unix
    /// socket at this path. With --tls or --passwords, each request must contain the token from the
    /// file DIRECTORY/control.token.
    #[arg(long, value_name = "PORT|FILE", default_value_if("fixture", "true", "0"))]
    control: Option<String>,
    /// Save the session to this file, so that `tribunal replay` can rerun it without the clients.
    #[arg(long, value_name = "FILE")]
    session: Option<PathBuf>,
    /// The seed of the simulation, such as 0x2a17 or 10775.
    #[arg(long, default_value = "1", value_parser = source::seed)]
    seed: u64,
}

/// What the user sees while the clusters run.
enum Frontend {
    Prompt(Viewer),
    View(LiveView),
}

impl ServeOptions {
    /// Serves the cluster of the scenario `name`, or the default cluster, until the program is
    /// asked to exit. With `live`, a view of the cluster takes the place of the prompt.
    pub fn serve(
        &self,
        name: Option<&String>,
        viewer: Viewer,
        live: Option<LiveViewer>,
    ) -> Result<ExitVerdict, Problem> {
        let scenario = name.map(|name| source::find(name)).transpose()?;
        let address = pair::single_address(&self.port, &self.advertise)?;
        let paths = self.declare_outputs(self.shared_paths(name)?, scenario.as_ref())?;
        let channel = RemoteSender::new();
        let tap = live.map(|_| channel.0.clone());
        let (mut session, opened) =
            self.open(scenario.as_ref(), &address, tribunal_serve::now(), None, tap)?;
        session.prompt.protect(paths);
        let started = (session.live().now(), session.live().wall_time());
        let frontend = live.map_or(Frontend::Prompt(viewer), |viewer| {
            Frontend::View(LiveView { viewer, channel, started })
        });
        let result = self.run_until_exit(
            &mut session,
            &opened.caller,
            &[("", &opened)],
            self.security.directory().cloned().as_slice(),
            frontend,
        );
        finish_recording(&mut session, self.session.as_deref(), self.has_prompt())?;
        result
    }

    /// Like [`ServeOptions::serve`], but serves two clusters.
    pub fn serve_two(&self, names: [&String; 2], viewer: Viewer) -> Result<ExitVerdict, Problem> {
        let pair = &pair::read(names[0], names[1])?;
        let ([west, east], [west_address, east_address]) =
            (pair, pair::addresses(pair, &self.port, &self.advertise)?);
        let file_of = |cluster: &str| {
            self.session.as_deref().map(|file| pair::file_for_cluster(file, cluster))
        };
        let for_cluster = |name: &str| Self {
            session: file_of(name),
            security: self.security.for_cluster(name),
            ..self.clone()
        };
        let paths = self.shared_paths(names)?;
        let paths = pair.iter().try_fold(paths, |paths, scenario| {
            for_cluster(&scenario.name).declare_outputs(paths, Some(scenario))
        })?;
        let now = tribunal_serve::now();
        let starts = [(west.clone(), west_address), (east.clone(), east_address)].map(
            |(scenario, address)| {
                let (options, paths) = (for_cluster(&scenario.name), paths.clone());
                move |end: LinkEnd| {
                    let (mut session, opened) =
                        options.open(Some(&scenario), &address, now, Some(end), None)?;
                    session.prompt.protect(paths);
                    Ok((session, opened))
                }
            },
        );
        let clusters = start_both(pair, starts)?;
        let [west, east] = clusters
            .each_ref()
            .map(|cluster| (format!("{}.", cluster.name), cluster.opened.clone()));
        let mut console = TwoClusters::new(clusters);
        let directories: Vec<PathBuf> = pair
            .iter()
            .filter_map(|it| self.security.for_cluster(&it.name).directory().cloned())
            .collect();
        let result = self.run_until_exit(
            &mut console,
            &WakeHandle::for_current_thread(),
            &[(&west.0, &west.1), (&east.0, &east.1)],
            &directories,
            Frontend::Prompt(viewer),
        );
        for cluster in &console.clusters {
            let (file, has_prompt) = (file_of(&cluster.name), self.has_prompt());
            cluster
                .call(move |session| finish_recording(session, file.as_deref(), has_prompt))??;
        }
        result
    }

    fn exits_with_parent(&self) -> bool {
        self.exit_with_parent || self.cluster.fixture
    }

    fn has_prompt(&self) -> bool {
        !self.no_prompt && !self.exits_with_parent()
    }

    /// Declares the files that do not belong to one cluster.
    fn shared_paths<'a>(
        &self,
        scenarios: impl IntoIterator<Item = &'a String>,
    ) -> Result<CommandPaths, Problem> {
        let socket = self.control.iter().filter(|address| address.parse::<u16>().is_err());
        Ok(CommandPaths::reading(scenarios).writing("--control", socket, OutputKind::Managed)?)
    }

    /// Checks the output paths of one cluster and adds them to `paths`.
    fn declare_outputs(
        &self,
        paths: CommandPaths,
        scenario: Option<&Scenario>,
    ) -> Result<CommandPaths, Problem> {
        Ok(self.security.declare_outputs(paths, scenario)?.writing(
            "--session",
            &self.session,
            OutputKind::Recording,
        )?)
    }

    /// Starts a cluster and opens its brokers' ports. `link` is the link to the other cluster, if
    /// there are two clusters. `tap` receives all events.
    fn open(
        &self,
        base_scenario: Option<&Scenario>,
        address: &ClusterAddress,
        now: Timestamp,
        link: Option<LinkEnd>,
        tap: Option<RemoteSender>,
    ) -> Result<(ServedSession, OpenCluster), Problem> {
        let options = self.cluster.options();
        let changed = options.apply(base_scenario)?;
        let scenario = changed.as_ref();
        let (cluster, omitted) = ClusterDefinition::served(scenario, now)?;
        let (cluster, protection) = self.security.apply(cluster, scenario)?;
        let mut live = Live::start_cluster(self.seed, cluster)?;
        options.create_topics(&mut live).map_err(|error| Problem::new(error.message))?;
        if let Some(file) = &self.session {
            live.record_session(file).map_err(Problem::new)?;
        }
        let label = scenario
            .filter(|_| link.is_some())
            .map(|scenario| format!("{}: ", scenario.name))
            .unwrap_or_default();
        let listen = Listen {
            host: &self.host,
            port: address.port,
            advertised: address.advertised.as_ref(),
        };
        let (started, mut monitor) = (live.now(), None);
        let opened =
            tribunal_serve::open_secured(&mut live, listen, protection.as_ref(), |mut host| {
                link.into_iter().for_each(|link| link.connect(&mut host, started));
                if tap.is_some() || self.session.is_some() {
                    host.track_all_records();
                }
                if self.control.is_none() {
                    return with_tap(host, tap);
                }
                let (watched, _) = MonitoredHost::new(host);
                monitor = Some(watched.monitor());
                with_tap(watched, tap)
            });
        let (opened, protected) = opened.map_err(|error| match error {
            OpenError::Security(_)
            | OpenError::Address(
                AddressError::Unresolved { .. } | AddressError::OtherCount { .. },
            ) => Problem::new(format!("{label}{error}")),
            OpenError::Address(AddressError::Taken { .. } | AddressError::TooFewPorts { .. }) => {
                Problem::with_help(format!("{label}{error}"), "choose a different port with --port")
            }
        })?;
        // Programs read the `control:` and `ready:` lines from standard output, so everything else
        // goes to standard error.
        if !omitted.is_empty() {
            let names = omitted.join(", ");
            output::note(&format!(
                "{label}The scenario's clients ({names}) are not started, because your clients \
                 replace them."
            ));
        }
        let ignored = scenario.into_iter().flat_map(without_effect);
        let warnings: Vec<String> = ignored
            .map(|key| format!("this Kafka setting has no effect in the simulator: {key}"))
            .collect();
        warnings.iter().for_each(|warning| output::note(&format!("{label}warning: {warning}")));
        if let Some(warning) = security::warning(&protected, &live, &self.host)
            .filter(|_| opened.endpoints.is_public())
        {
            output::note(&format!("{label}{warning}"));
        }
        if let Some(protection) = &protection {
            output::note(&format!("{label}{}", security::summary(&protected, &protection.folder)));
        }
        let control = monitor.map(|monitor| {
            ClusterControl::new(monitor, base_scenario.cloned(), "the cluster's bootstrap servers")
        });
        let control = control.map(|control| control.with_warnings(warnings));
        control.iter().for_each(|control| control.set_values(self.cluster.values.get()));
        let prompt = PromptSession::from_live(live);
        // A command such as `wait 1h` must not delay the exit.
        shutdown::set_on_request(prompt.interrupt_flag())?;
        Ok((ServedSession { prompt, control }, opened))
    }

    /// Announces that the clusters are ready, and then executes commands until the program exits.
    /// Each cluster is paired with the prefix to print before its `bootstrap.servers`.
    /// `directories` lists the credential directories of secured clusters.
    fn run_until_exit(
        &self,
        console: &mut dyn Console,
        caller: &WakeHandle,
        clusters: &[(&str, &OpenCluster)],
        directories: &[PathBuf],
        frontend: Frontend,
    ) -> Result<ExitVerdict, Problem> {
        let waker = caller.clone();
        let _wake = shutdown::on_request(move || waker.wake())?;
        if self.exits_with_parent() {
            parent::watch();
        }
        // Open the control port before printing the `ready:` line, which scripts wait for.
        let token = (!directories.is_empty()).then(ControlToken::generate);
        let control = self
            .control
            .as_deref()
            .map(|address| Control::open(address, token.clone(), caller))
            .transpose()?;
        if let Some(control) = &control {
            for (token, directory) in token.as_ref().into_iter().cycle().zip(directories) {
                token.save(directory).map_err(Problem::new)?;
                let file = ControlToken::path(directory).display().to_string();
                output::note(&format!(
                    "security: control requests must contain the token in {file}"
                ));
            }
            output::line(&format!("control: {}", output::shown(&control.address)))?;
        }
        let ready = clusters.iter().map(|(prefix, opened)| {
            format!("ready: {prefix}bootstrap.servers={}", opened.bootstrap)
        });
        output::line(&ready.collect::<Vec<_>>().join("\n"))?;
        match (frontend, clusters) {
            (Frontend::View(view), [(_, opened), ..]) => {
                view.run(console, opened, control.as_ref())?;
            }
            (Frontend::View(_), []) => {}
            (Frontend::Prompt(viewer), _) => {
                let mut lines = if self.has_prompt() {
                    ConsoleLines::read(caller, console)
                } else {
                    ConsoleLines::none()
                };
                main_loop::run(console, caller, control.as_ref(), &mut lines, viewer)?;
            }
        }
        Ok(ExitVerdict::Met)
    }
}

/// Returns `gate`, which also sends its events to `tap` if that is set.
fn with_tap(gate: impl Gateway + 'static, tap: Option<RemoteSender>) -> Box<dyn Gateway> {
    match tap {
        Some(view) => Box::new(Tap::new(gate, view)),
        None => Box::new(gate),
    }
}

/// Finishes the `--session` file and prints where it was saved. With a prompt, that message is the
/// response to `quit`.
fn finish_recording(
    session: &mut ServedSession,
    file: Option<&Path>,
    has_prompt: bool,
) -> Result<(), Problem> {
    let (Some(file), Some(recorded)) = (file, session.prompt.finish_recording()) else {
        return Ok(());
    };
    let message = source::saved_session(file, recorded.map_err(Problem::new)?);
    if has_prompt {
        return output::line(&message);
    }
    output::note(&message);
    Ok(())
}
