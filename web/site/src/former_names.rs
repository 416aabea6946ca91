//! The former names of renamed methods and constants, kept so that existing programs still compile.
//! Do not use them in new code.

use crate::page::Page;
use crate::page::link::FrameLink;
use crate::scene::{FlowRun, Focus, RecordSelector, Scene, SceneError, SceneForm};
use tribunal_core::trace::Trace;

/// The path, the media type and the contents of the files that a server once had to provide. A page
/// that is completed from [`INDEX`](crate::html::INDEX) now contains its scripts and styles, so
/// these files are empty.
pub const ASSETS: [(&str, &str, &str); 6] = [
    ("/course.js", "text/javascript", ""),
    ("/picture.js", "text/javascript", ""),
    ("/play.js", "text/javascript", ""),
    ("/play.css", "text/css", ""),
    ("/page.js", "text/javascript", ""),
    ("/page.css", "text/css", ""),
];

#[doc(hidden)]
impl FrameLink {
    pub fn of_command(command: &str) -> Self {
        Self::from_command(command)
    }
}

#[doc(hidden)]
impl Page {
    pub fn answer(&mut self, request: &str) -> String {
        self.handle_json(request)
    }
}

#[doc(hidden)]
impl Scene {
    pub fn of_flows(runs: &[FlowRun<'_>], form: SceneForm) -> Vec<Self> {
        Self::from_flows(runs, form)
    }

    pub fn of(trace: &Trace, focus: &Focus, form: SceneForm) -> Result<Self, SceneError> {
        Self::from_trace(trace, focus, form)
    }

    pub fn beside(
        [a, b]: [&Trace; 2],
        focus: &Focus,
        form: SceneForm,
    ) -> Result<[Self; 2], SceneError> {
        Self::side_by_side([a, b], focus, form)
    }
}

#[doc(hidden)]
impl Focus {
    pub fn of(trace: &Trace, selector: RecordSelector<'_>) -> Result<Self, SceneError> {
        Self::from_trace(trace, selector)
    }
}
