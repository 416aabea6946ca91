//! Does slow work on other threads, so that the terminal keeps drawing.

use std::io;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, channel};

use super::{Model, Recording};

/// The size of the main thread's stack, which a simulation may need.
const STACK_BYTES: usize = 8 << 20;

pub(super) fn spawn<T: Send + 'static>(
    work: impl FnOnce(Sender<T>) + Send + 'static,
) -> io::Result<Receiver<T>> {
    let (sender, receiver) = channel();
    std::thread::Builder::new().stack_size(STACK_BYTES).spawn(move || work(sender))?;
    Ok(receiver)
}

enum Report {
    /// Only tests whether the screen still waits for the result.
    Probe,
    Progress(String),
    Done(Result<Arc<Recording>, String>),
}

/// Searches for the small version of a failing run. Dropping it ends the search.
#[derive(Default)]
pub(super) struct Shrinker {
    job: Option<(Arc<Recording>, Receiver<Report>)>,
    /// Whether the user has already asked to see the result.
    is_awaited: bool,
}

impl Shrinker {
    /// Starts a search if the full run of a failing seed has been opened.
    pub fn for_seed(model: &mut Model) -> Self {
        let mut shrinker = Self::default();
        if model.small.is_none() && model.is_failing_seed() {
            shrinker.start(model);
        }
        shrinker
    }

    fn start(&mut self, model: &mut Model) {
        let recording = Arc::clone(&model.recording);
        let reports = spawn(move |sender| {
            let small =
                recording.small_version(&|| sender.send(Report::Probe).is_err(), &mut |text| {
                    _ = sender.send(Report::Progress(text));
                    ControlFlow::Continue(())
                });
            _ = sender.send(Report::Done(small.map(Arc::new)));
        });
        self.job = reports.ok().map(|reports| (Arc::clone(&model.recording), reports));
        model.shrinking = self.is_running().then(|| "shrinking".to_owned());
    }

    pub fn is_running(&self) -> bool {
        self.job.is_some()
    }

    pub fn show_when_ready(&mut self, model: &mut Model) {
        if !self.is_running() {
            self.start(model);
        }
        self.is_awaited = true;
        model.notice = Some("the small version opens as soon as it is ready".to_owned());
    }

    /// Passes the progress or the result to the model, and returns whether the model has changed.
    pub fn update(&mut self, model: &mut Model) -> bool {
        let Some((recording, reports)) = &self.job else { return false };
        match reports.try_iter().filter(|it| !matches!(it, Report::Probe)).last() {
            // The user has changed the run.
            _ if !std::ptr::eq(&raw const **recording, model.whole_recording()) => {}
            None | Some(Report::Probe) => return false,
            Some(Report::Progress(text)) => {
                model.shrinking = Some(text);
                return true;
            }
            Some(Report::Done(Err(reason))) => model.notice = self.is_awaited.then_some(reason),
            Some(Report::Done(Ok(small))) => {
                model.small = Some(small);
                if self.is_awaited {
                    model.switch_version();
                }
            }
        }
        (*self, model.shrinking) = Default::default();
        true
    }
}
