//! `tribunal serve --watch`: passes the cluster's events to a view on another thread, and executes
//! that view's faults.

use std::io::IsTerminal as _;
use std::panic::Location;
use std::sync::mpsc::channel;

use tribunal_console::internal::{answer_saves, send_note};
use tribunal_console::problem::Problem;
use tribunal_console::remote::{Remote, RemoteCommand, RemoteReceiver, RemoteSender, RemoteUpdate};
use tribunal_console::shutdown;
use tribunal_core::event::{Event, RunFacts};
use tribunal_core::ids::ProcessId;
use tribunal_core::internal::Note;
use tribunal_core::live::external_clients::{ExchangeStatus, Gateway};
use tribunal_core::sim::world::World;
use tribunal_core::time::{Duration, Instant, Timestamp};
use tribunal_core::trace::{Source, Trace, TraceError};
use tribunal_serve::OpenCluster;

use super::console::Console;
use super::control::Control;
use tribunal_core::trace::file::TraceFile;

/// The simulated time between two batches of events.
const BATCH: Duration = Duration::from_millis(100);

/// Shows a served cluster until the user quits. The program supplies this function, because the
/// view is a separate crate.
pub type LiveViewer = fn(Remote) -> Result<(), Problem>;

/// A [`Gateway`] that also sends all events to the view.
pub(super) struct Tap<G> {
    gate: G,
    /// The channel to the view, or `None` if the view has fallen behind.
    view: Option<RemoteSender>,
    batch: Vec<Event>,
    sent_until: Instant,
}

impl<G> Tap<G> {
    pub fn new(gate: G, view: RemoteSender) -> Self {
        Self { gate, view: Some(view), batch: Vec::new(), sent_until: Instant::ZERO }
    }
}

impl<G: Gateway> Gateway for Tap<G> {
    fn exchange(&mut self, world: &mut World, until: Instant) -> ExchangeStatus {
        if world.now().since(self.sent_until) >= BATCH {
            // More events can follow at the current instant.
            self.sent_until = Instant(world.now().0 - 1);
            let events = RemoteUpdate::Events(std::mem::take(&mut self.batch), self.sent_until);
            if let Some(view) = self.view.take_if(|view| !view.send(events)) {
                let text = "The view has stopped, because the applications are faster than it can \
                            follow. The cluster keeps running.";
                view.send(RemoteUpdate::Message(text.to_owned()));
            }
        }
        self.gate.exchange(world, until)
    }

    fn admit(&mut self, name: &str, process: ProcessId) {
        self.view
            .iter()
            .for_each(|view| _ = view.send(RemoteUpdate::Client(process, name.to_owned())));
        self.gate.admit(name, process);
    }

    fn observe(&mut self, event: &Event, source: &'static Location<'static>) {
        self.batch.extend(self.view.is_some().then(|| event.clone()));
        self.gate.observe(event, source);
    }

    fn observe_note(&mut self, note: &Note) {
        self.view.iter().for_each(|view| send_note(view, note.clone()));
    }

    fn save(&mut self, file: TraceFile<'_>, run: RunFacts) -> Result<bool, TraceError> {
        self.gate.save(file, run)
    }

    fn set_attachments(&mut self, attachments: Vec<Source>) {
        self.gate.set_attachments(attachments);
    }

    fn set_verdict(&mut self, verdict: Option<Source>) {
        self.gate.set_verdict(verdict);
    }

    fn trace(&mut self, run: RunFacts) -> Option<Trace> {
        self.gate.trace(run)
    }
}

/// The view that takes the place of the prompt.
pub(super) struct LiveView {
    pub viewer: LiveViewer,
    pub channel: (RemoteSender, RemoteReceiver),
    pub started: (Instant, Timestamp),
}

impl LiveView {
    /// Serves clients until the user closes the view or the program is asked to exit.
    #[allow(
        clippy::disallowed_methods,
        reason = "the cluster must keep running while the view waits for keyboard input"
    )]
    pub fn run(
        self,
        session: &mut dyn Console,
        opened: &OpenCluster,
        control: Option<&Control>,
    ) -> Result<(), Problem> {
        let (Self { viewer, channel: (view, updates), started }, (sender, commands), caller) =
            (self, channel(), &opened.caller);
        let (closer, waker) = (sender.clone(), caller.clone());
        let remote = Remote::new(updates, opened.bootstrap.clone(), started, move |command| {
            drop(sender.send(Some(command)));
            waker.wake();
        });
        let waker = caller.clone();
        let thread = std::thread::spawn(move || {
            let view_result = viewer(remote);
            drop(closer.send(None));
            waker.wake();
            view_result
        });
        'serving: while !shutdown::is_requested()
            && session.ending().is_none()
            && session.serve().is_ok()
        {
            caller.clear_wakeup();
            // Text on standard output or standard error would damage the view.
            let mut messages = [caller.take_diagnostics(), caller.take_rejections()].concat();
            if control.is_some_and(|control| !control.execute_pending(session)) {
                break;
            }
            answer_saves(&view, &mut |file| session.save_trace(file));
            for command in commands.try_iter() {
                let reply = match command {
                    Some(RemoteCommand::Line(line)) => session.execute(&line),
                    Some(RemoteCommand::Fault(keys)) => session.strike(&keys),
                    None => break 'serving,
                };
                messages.extend(reply.is_error.then_some(reply.text));
            }
            messages
                .into_iter()
                .for_each(|text| _ = view.send(RemoteUpdate::Message(text.replace('\n', " "))));
        }
        view.send(RemoteUpdate::Ended);
        // The view never returns from reading a terminal that has been closed.
        if std::io::stdout().is_terminal() {
            thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))?;
        }
        session.ending().map_or(Ok(()), |reason| Err(Problem::new(reason)))
    }
}
