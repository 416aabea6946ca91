//! `--control`: the prompt of a served cluster for programs. Each line of a connection is a JSON object, and so is its answer.
//!
//! `{"command": "crash b1"}` runs a line of the prompt, `{"fault": "at = …"}` lets a fault of a scenario strike. The answer is
//! `{"ok": true, "text": "…"}`.
//!
//! Invariant: it listens on loopback or in the file system alone, and ends a connection whose first line is not JSON. So a page that a
//! browser shows cannot give commands, since each of its requests begins with HTTP.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpListener;
use std::sync::mpsc::{Receiver, Sender, SyncSender, channel, sync_channel};

use serde::Deserialize;
use serde_json::json;
use tribunal_serve::Caller;
use tribunal_tui::prompt::{AfterLine, LineReply};

use super::console::Console;
use crate::commands::problem::Problem;

/// The longest line.
const LINE_MAX: u64 = 1 << 20;

/// What a program asks for.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "lowercase")]
enum ControlOrder {
    /// A line of the prompt.
    Command(String),
    /// The keys of a `[[faults]]` table, one on each line, without `at`.
    Fault(String),
}

/// An order, and where its answer goes.
type Asked = (ControlOrder, SyncSender<String>);

/// The orders of all connections.
pub(super) struct Control {
    orders: Receiver<Asked>,
    /// As it was named: a port or a file.
    pub(super) address: String,
    /// The file of a socket, which goes with the program.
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
    /// Listens at a port of 127.0.0.1, or at a new socket in the file system.
    ///
    /// Errors: the port is taken, or the file is there.
    pub(super) fn open(address: &str, caller: &Caller) -> Result<Self, Problem> {
        let (sender, orders) = channel();
        let failed = |why: std::io::Error| Problem::new(format!("--control {address}: {why}"));
        if let Ok(port) = address.parse::<u16>() {
            let listener = TcpListener::bind(("127.0.0.1", port)).map_err(failed)?;
            let address = listener.local_addr().map_err(failed)?.to_string();
            serve(move || listener.accept().map(|(stream, _)| stream), std::net::TcpStream::try_clone, sender, caller);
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
            serve(move || listener.accept().map(|(stream, _)| stream), std::os::unix::net::UnixStream::try_clone, sender, caller);
            Ok(Self { orders, address: address.to_owned(), file: Some(address.into()) })
        }
        #[cfg(not(unix))]
        Err(Problem::new(format!("--control takes a port, and `{address}` is none")))
    }

    /// Carries out what has been asked for. False for the end of the program.
    pub(super) fn obey(&self, session: &mut dyn Console) -> bool {
        while let Ok((order, answer)) = self.orders.try_recv() {
            let reply = match order {
                ControlOrder::Command(line) => session.execute(&line),
                ControlOrder::Fault(keys) => session.strike(&keys),
            };
            let LineReply { text, is_error, next } = reply;
            let (is_ok, text) = match next {
                AfterLine::Watch(_) => (false, "`watch` needs a terminal; `save FILE` keeps the run"),
                AfterLine::Continue | AfterLine::Quit => (!is_error, text.as_str()),
            };
            // A program may leave before its answer.
            let _ = answer.send(json!({ "ok": is_ok, "text": text }).to_string());
            if matches!(next, AfterLine::Quit) {
                return false;
            }
        }
        true
    }
}

/// Takes connections, each on a thread of its own: a program may wait for long between two orders.
#[allow(clippy::disallowed_methods, reason = "they wait for programs, and no run depends on them")]
fn serve<S: Read + Write + Send + 'static>(
    accept: impl Fn() -> std::io::Result<S> + Send + 'static,
    copy: fn(&S) -> std::io::Result<S>,
    orders: Sender<Asked>,
    caller: &Caller,
) {
    let caller = caller.clone();
    std::thread::spawn(move || {
        while let Ok(stream) = accept() {
            let (orders, caller) = (orders.clone(), caller.clone());
            std::thread::spawn(move || {
                if let Ok(input) = copy(&stream) {
                    // The connection is lost.
                    let _ = talk(BufReader::new(input), stream, &orders, &caller);
                }
            });
        }
    });
}

fn talk(mut input: impl BufRead, mut output: impl Write, orders: &Sender<Asked>, caller: &Caller) -> std::io::Result<()> {
    loop {
        let mut line = Vec::new();
        if input.by_ref().take(LINE_MAX).read_until(b'\n', &mut line)? == 0 {
            return Ok(());
        }
        let order = match serde_json::from_slice(&line) {
            Ok(order) => order,
            Err(why) => {
                let text = format!("{why}; a line is {{\"command\": \"crash b1\"}} or {{\"fault\": \"crash = \\\"b1\\\"\"}}");
                return writeln!(output, "{}", json!({ "ok": false, "text": text }));
            }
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
