//! The control port (`--control`), through which programs inspect and control a served cluster.
//! Each request and each response is a JSON object on one line.
//!
//! A request with the key `op` belongs to the [control API](super::api). Without that key,
//! `{"command": "crash b1"}` runs a shell command, and `{"fault": "crash = …"}` injects a fault
//! written in the scenario format. If the cluster is secured, each request also needs the key
//! `token`.
//!
//! Invariant: the control port listens only on the loopback interface or on a Unix socket, and it
//! closes any connection whose first line is not JSON. A web page in a browser therefore cannot
//! send commands, because its requests start with an HTTP request line.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::ops::ControlFlow;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, Sender, SyncSender, channel, sync_channel};
use std::time::Duration;

use serde::Deserialize;
use serde_json::{Map, Value, json};

use super::api::{self, ApiRequest, ApiResult};
use crate::SetupError;
use crate::WakeHandle;
use crate::control::{Condition, ControlError, ControlErrorKind};
use crate::security::ControlToken;

/// The maximum length of a request line, in bytes.
const LINE_MAX: u64 = 1 << 20;

/// The timeout of a `wait` that does not specify one.
const WAIT_DEFAULT: Duration = Duration::from_secs(30);

/// The cluster or clusters behind a control port. The program implements this trait, because it
/// contains the shell.
pub trait ControlHandler {
    /// Runs a shell command. Returns its result, and whether the program should continue or exit.
    fn run_command(&mut self, line: &str) -> (ApiResult, ControlFlow<()>);
    /// Injects a fault, given as the keys of a `[[faults]]` table.
    fn inject_fault(&mut self, keys: &str) -> ApiResult;
    /// Executes an operation of the control API. With two clusters, `cluster` must name one of
    /// them.
    fn handle_request(&mut self, cluster: Option<&str>, request: ApiRequest) -> ApiResult;
}

/// A request of a program.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "lowercase")]
enum ControlMessage {
    /// A shell command.
    Command(String),
    /// The keys of a `[[faults]]` table, one per line and without `at`.
    Fault(String),
    /// An operation of the control API, and the cluster that it is for.
    #[serde(skip)]
    Api(Option<String>, ApiRequest),
}

/// The keys of the operation `command`.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct CommandRequest {
    line: String,
}

/// A request and the channel for its result.
type PendingRequest = (ControlMessage, SyncSender<ApiResult>);

/// The control port, which collects the commands from all connections.
pub struct Control {
    requests: Receiver<PendingRequest>,
    /// The TCP address or socket path on which the control port listens.
    pub address: String,
    /// Set when the port is dropped, so that the thread that accepts connections ends.
    is_closed: Arc<AtomicBool>,
    /// The path of the Unix socket, which is removed when the program exits.
    file: Option<PathBuf>,
}

impl Drop for Control {
    fn drop(&mut self) {
        self.is_closed.store(true, Ordering::Relaxed);
        match &self.file {
            Some(file) => drop(std::fs::remove_file(file)),
            // `tribunal test --repeat` opens a port for each run. A last connection makes the
            // blocked `accept` return.
            None => drop(TcpStream::connect(&self.address)),
        }
    }
}

impl Control {
    /// Listens on a port of 127.0.0.1 or on a new Unix socket. If `token` is set, every request
    /// must contain that token.
    ///
    /// Returns an error if the port is in use or the socket file already exists.
    pub fn open(
        address: &str,
        token: Option<ControlToken>,
        caller: &WakeHandle,
    ) -> Result<Self, SetupError> {
        let ((sender, requests), is_closed) = (channel(), Arc::<AtomicBool>::default());
        let failed =
            |reason: std::io::Error| SetupError::new(format!("--control {address}: {reason}"));
        if let Ok(port) = address.parse::<u16>() {
            let listener = TcpListener::bind(("127.0.0.1", port)).map_err(failed)?;
            let (address, ends) =
                (listener.local_addr().map_err(failed)?.to_string(), Arc::clone(&is_closed));
            let accept = move || {
                let (stream, _) =
                    listener.accept().ok().filter(|_| !ends.load(Ordering::Relaxed))?;
                // With Nagle's algorithm, the end of a response would wait for the client's delayed
                // acknowledgment.
                let _ = stream.set_nodelay(true);
                Some(stream)
            };
            serve(accept, TcpStream::try_clone, sender, token, caller);
            return Ok(Self { requests, address, is_closed, file: None });
        }
        #[cfg(unix)]
        {
            use std::os::unix::net::{UnixListener, UnixStream};

            let listener = UnixListener::bind(address).map_err(failed)?;
            serve(
                move || listener.accept().ok().map(|(stream, _)| stream),
                UnixStream::try_clone,
                sender,
                token,
                caller,
            );
            Ok(Self {
                requests,
                address: address.to_owned(),
                is_closed,
                file: Some(address.into()),
            })
        }
        #[cfg(not(unix))]
        Err(SetupError::new(format!(
            "--control requires a port number on this platform, but got `{address}`"
        )))
    }

    /// Executes the pending control commands. Returns `false` if the program should exit.
    pub fn execute_pending(&self, session: &mut dyn ControlHandler) -> bool {
        while let Ok((control_message, result_sender)) = self.requests.try_recv() {
            let (result, next) = match control_message {
                ControlMessage::Command(line) => session.run_command(&line),
                ControlMessage::Fault(keys) => {
                    (session.inject_fault(&keys), ControlFlow::Continue(()))
                }
                ControlMessage::Api(cluster, request) => {
                    (session.handle_request(cluster.as_deref(), request), ControlFlow::Continue(()))
                }
            };
            // The client may disconnect before it receives the response.
            let _ = result_sender.send(result);
            if next.is_break() {
                return false;
            }
        }
        true
    }
}

/// Accepts connections and handles each on a separate thread, because a program may be idle for a
/// long time between commands.
#[allow(
    clippy::disallowed_methods,
    reason = "these threads only wait for external programs, so runs stay deterministic"
)]
fn serve<S: Read + Write + Send + 'static>(
    accept: impl Fn() -> Option<S> + Send + 'static,
    try_clone: fn(&S) -> std::io::Result<S>,
    requests: Sender<PendingRequest>,
    token: Option<ControlToken>,
    caller: &WakeHandle,
) {
    let caller = caller.clone();
    std::thread::spawn(move || {
        while let Some(stream) = accept() {
            let (requests, token, caller) = (requests.clone(), token.clone(), caller.clone());
            std::thread::spawn(move || {
                if let Ok(input) = try_clone(&stream) {
                    // Ignore errors, which only mean that the connection was lost.
                    let _ = handle_connection(
                        BufReader::new(input),
                        stream,
                        &requests,
                        token.as_ref(),
                        &caller,
                    );
                }
            });
        }
    });
}

/// A request that cannot be executed.
enum Rejection {
    /// The request is a valid operation in form, so the connection stays open.
    Operation(String),
    /// The peer is not a client of this API, or it is not authorized.
    Connection(String),
}

/// Parses a request. The token is checked and removed here, so that it cannot reach the cluster, a
/// trace or a session.
fn parse(line: &[u8], token: Option<&ControlToken>) -> Result<ControlMessage, Rejection> {
    let malformed = |reason: serde_json::Error| {
        let reason = if line.len() as u64 >= LINE_MAX {
            "the request is longer than 1 MiB".to_owned()
        } else {
            reason.to_string()
        };
        Rejection::Connection(format!(
            "{reason}; expected a line such as {{\"op\": \"topics\"}} or {{\"command\": \"crash \
             b1\"}}"
        ))
    };
    let mut request: Map<String, Value> = serde_json::from_slice(line).map_err(malformed)?;
    if let Some(token) = token {
        let help = "the key `token` must hold the content of the file control.token in the \
                    directory of --tls or --passwords";
        match request.remove("token") {
            Some(Value::String(presented)) if token.matches(&presented) => {}
            Some(_) => return Err(Rejection::Connection(format!("wrong token: {help}"))),
            None => {
                return Err(Rejection::Connection(format!(
                    "the cluster is secured, so each request needs a token: {help}"
                )));
            }
        }
    }
    if request.contains_key("op") {
        parse_operation(request).map_err(|reason| Rejection::Operation(reason.to_string()))
    } else {
        serde_json::from_value(request.into()).map_err(malformed)
    }
}

fn parse_operation(mut request: Map<String, Value>) -> Result<ControlMessage, serde_json::Error> {
    request.retain(|_, value| !value.is_null());
    let cluster: Option<String> =
        request.remove("cluster").map(serde_json::from_value).transpose()?;
    if request.get("op").is_none_or(|operation| operation != "command") {
        return Ok(ControlMessage::Api(cluster, serde_json::from_value(request.into())?));
    }
    request.remove("op");
    let CommandRequest { line } = serde_json::from_value(request.into())?;
    // The shell of two clusters sends a line to the cluster that its first word names.
    Ok(ControlMessage::Command(cluster.into_iter().chain([line]).collect::<Vec<_>>().join(" ")))
}

fn handle_connection(
    mut input: impl BufRead,
    mut output: impl Write,
    requests: &Sender<PendingRequest>,
    token: Option<&ControlToken>,
    caller: &WakeHandle,
) -> std::io::Result<()> {
    let mut respond =
        |result: ApiResult| output.write_all((api::response(result) + "\n").as_bytes());
    let invalid = |reason: String| Err(ControlErrorKind::InvalidRequest.error(reason));
    loop {
        let mut line = Vec::new();
        if input.by_ref().take(LINE_MAX).read_until(b'\n', &mut line)? == 0 {
            return Ok(());
        }
        match parse(&line, token) {
            Ok(control_message) => respond(execute(control_message, requests, caller))?,
            Err(Rejection::Operation(reason)) => respond(invalid(reason))?,
            Err(Rejection::Connection(reason)) => return respond(invalid(reason)),
        }
    }
}

/// Passes a request to the cluster's thread and returns the result. A `wait` polls from this
/// thread, so that it delays no other connection.
fn execute(
    control_message: ControlMessage,
    requests: &Sender<PendingRequest>,
    caller: &WakeHandle,
) -> ApiResult {
    let submit = |control_message: ControlMessage| -> Result<Value, ControlError> {
        let stopped = || ControlErrorKind::Unavailable.error("the cluster has stopped");
        let (result_sender, result_receiver) = sync_channel(1);
        requests.send((control_message, result_sender)).map_err(|_| stopped())?;
        caller.wake();
        result_receiver.recv().map_err(|_| stopped())?
    };
    let ControlMessage::Api(cluster, request @ ApiRequest::Wait { until, timeout_ms }) =
        &control_message
    else {
        return submit(control_message);
    };
    let timeout = timeout_ms.map_or(WAIT_DEFAULT, Duration::from_millis);
    until.parse::<Condition>()?.wait(timeout, || {
        submit(ControlMessage::Api(cluster.clone(), request.clone())).map(drop)
    })?;
    Ok(json!({}))
}
