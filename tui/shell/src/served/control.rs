//! The control port (`--control`), through which programs send shell commands to a served cluster. Each request and each response
//! is a JSON object on one line.
//!
//! `{"command": "crash b1"}` runs a shell command, and `{"fault": "at = …"}` injects a fault written in the scenario format. The
//! response has the form `{"ok": true, "text": "…"}`. If the cluster is secured, each request also needs the key `token`.
//!
//! Invariant: the control port listens only on the loopback interface or on a Unix socket, and it closes any connection whose first
//! line is not JSON. A web page in a browser therefore cannot send commands, because its requests start with an HTTP request line.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpListener;
use std::sync::mpsc::{Receiver, Sender, SyncSender, channel, sync_channel};

use crate::prompt::{AfterLine, LineReply};
use serde::Deserialize;
use serde_json::{Map, Value, json};
use tribunal_console::problem::Problem;
use tribunal_serve::Caller;
use tribunal_serve::security::ControlToken;

use super::console::Console;

/// The maximum length of a request line, in bytes.
const LINE_MAX: u64 = 1 << 20;

/// A control command sent by a program.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "lowercase")]
enum ControlOrder {
    /// A shell command.
    Command(String),
    /// The keys of a `[[faults]]` table, one per line and without `at`.
    Fault(String),
}

/// A control command and the channel for its response.
type Asked = (ControlOrder, SyncSender<String>);

/// The control port, which collects the commands from all connections.
pub struct Control {
    orders: Receiver<Asked>,
    /// The TCP address or socket path on which the control port listens.
    pub address: String,
    /// The path of the Unix socket, which is removed when the program exits.
    #[cfg(unix)]
    file: Option<std::path::PathBuf>,
}

#[cfg(unix)]
impl Drop for Control {
    fn drop(&mut self) {
        if let Some(file) = &self.file {
            drop(std::fs::remove_file(file));
        }
    }
}

impl Control {
    /// Listens on a port of 127.0.0.1 or on a new Unix socket. If `token` is set, every request must contain that token.
    ///
    /// Returns an error if the port is in use or the socket file already exists.
    pub fn open(address: &str, token: Option<ControlToken>, caller: &Caller) -> Result<Self, Problem> {
        let (sender, orders) = channel();
        let failed = |why: std::io::Error| Problem::new(format!("--control {address}: {why}"));
        if let Ok(port) = address.parse::<u16>() {
            let listener = TcpListener::bind(("127.0.0.1", port)).map_err(failed)?;
            let address = listener.local_addr().map_err(failed)?.to_string();
            serve(move || listener.accept().map(|(stream, _)| stream), std::net::TcpStream::try_clone, sender, token, caller);
            return Ok(Self {
                orders,
                address,
                #[cfg(unix)]
                file: None,
            });
        }
        #[cfg(unix)]
        {
            let listener = std::os::unix::net::UnixListener::bind(address).map_err(failed)?;
            serve(
                move || listener.accept().map(|(stream, _)| stream),
                std::os::unix::net::UnixStream::try_clone,
                sender,
                token,
                caller,
            );
            Ok(Self { orders, address: address.to_owned(), file: Some(address.into()) })
        }
        #[cfg(not(unix))]
        Err(Problem::new(format!("--control requires a port number on this platform, but got `{address}`")))
    }

    /// Executes the pending control commands. Returns `false` if the program should exit.
    pub fn obey(&self, session: &mut dyn Console) -> bool {
        while let Ok((order, answer)) = self.orders.try_recv() {
            let reply = match order {
                ControlOrder::Command(line) => session.execute(&line),
                ControlOrder::Fault(keys) => session.strike(&keys),
            };
            let LineReply { text, is_error, next } = reply;
            let (is_ok, text) = match next {
                AfterLine::Watch(_) => (false, "`watch` requires a terminal; use `save FILE` to save the run instead"),
                AfterLine::Continue | AfterLine::Quit => (!is_error, text.as_str()),
            };
            // The client may disconnect before it receives the response.
            let _ = answer.send(json!({ "ok": is_ok, "text": text }).to_string());
            if matches!(next, AfterLine::Quit) {
                return false;
            }
        }
        true
    }
}

/// Accepts connections and handles each on a separate thread, because a program may be idle for a long time between commands.
#[allow(clippy::disallowed_methods, reason = "these threads only wait for external programs, so runs stay deterministic")]
fn serve<S: Read + Write + Send + 'static>(
    accept: impl Fn() -> std::io::Result<S> + Send + 'static,
    copy: fn(&S) -> std::io::Result<S>,
    orders: Sender<Asked>,
    token: Option<ControlToken>,
    caller: &Caller,
) {
    let caller = caller.clone();
    std::thread::spawn(move || {
        while let Ok(stream) = accept() {
            let (orders, token, caller) = (orders.clone(), token.clone(), caller.clone());
            std::thread::spawn(move || {
                if let Ok(input) = copy(&stream) {
                    // Ignore errors, which only mean that the connection was lost.
                    let _ = talk(BufReader::new(input), stream, &orders, token.as_ref(), &caller);
                }
            });
        }
    });
}

/// Parses a request. The token is checked and removed here, so that it cannot reach the cluster, a trace or a session.
fn parse(line: &[u8], token: Option<&ControlToken>) -> Result<ControlOrder, String> {
    let malformed = |why: serde_json::Error| {
        format!("{why}; expected a line such as {{\"command\": \"crash b1\"}} or {{\"fault\": \"crash = \\\"b1\\\"\"}}")
    };
    let Some(token) = token else { return serde_json::from_slice(line).map_err(malformed) };
    let mut request: Map<String, Value> = serde_json::from_slice(line).map_err(malformed)?;
    let help = "the key `token` must hold the content of the file control.token in the directory of --tls or --passwords";
    match request.remove("token") {
        Some(Value::String(presented)) if token.matches(&presented) => serde_json::from_value(request.into()).map_err(malformed),
        Some(_) => Err(format!("wrong token: {help}")),
        None => Err(format!("the cluster is secured, so each request needs a token: {help}")),
    }
}

fn talk(
    mut input: impl BufRead,
    mut output: impl Write,
    orders: &Sender<Asked>,
    token: Option<&ControlToken>,
    caller: &Caller,
) -> std::io::Result<()> {
    loop {
        let mut line = Vec::new();
        if input.by_ref().take(LINE_MAX).read_until(b'\n', &mut line)? == 0 {
            return Ok(());
        }
        let order = match parse(&line, token) {
            Ok(order) => order,
            Err(text) => return writeln!(output, "{}", json!({ "ok": false, "text": text })),
        };
        let (answer, answered) = sync_channel(1);
        if orders.send((order, answer)).is_err() {
            return Ok(());
        }
        caller.call();
        let Ok(answer) = answered.recv() else { return Ok(()) };
        writeln!(output, "{answer}")?;
    }
}
