//! The scenario files, traces and sessions that the user has opened in the web page.

use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use tribunal_core::Scenario;
use tribunal_core::event::keys::one_line;
use tribunal_core::internal::trace_scenario;
use tribunal_core::live::replay::{SessionError, SessionFile};
use tribunal_core::sorted::SortedMap;
use tribunal_core::trace::{Trace, TraceError};
use tribunal_screen::internal::RecordingSource as _;
use tribunal_screen::screen::Recording;

use super::link::FrameLink;
use super::run::{EVENTS_MAX, ScenarioSources, modified_scenario};
use super::{LINK_MAX, PageError};
use std::io::ErrorKind;
use tribunal_files::read_bytes;

/// The maximum size of a file, before and after decompression.
const FILE_BYTES_MAX: usize = 32 << 20;
/// The maximum number of traces that are kept in memory. The browser stores the files and sends one
/// again when it is needed.
const TRACES_MAX: usize = 3;

#[derive(Clone, Debug, Default)]
pub(crate) struct Files {
    /// The text of each scenario that is not built in. A trace has the scenario that it was
    /// recorded from.
    pub scenarios: ScenarioSources,
    traces: SortedMap<String, OpenTrace>,
}

#[derive(Clone, Debug)]
struct OpenTrace {
    trace: Arc<Trace>,
    /// Whether real applications took part, so that the scenario alone does not repeat the run.
    is_external: bool,
}

fn too_large(name: &str) -> PageError {
    PageError {
        help: Some(
            "Open it in a terminal with `tribunal watch`, or write its walkthrough with `tribunal \
             export --html`."
                .to_owned(),
        ),
        ..PageError::new(format!(
            "{name} is too large for the browser, which opens up to {} MiB and {EVENTS_MAX} \
             events.",
            FILE_BYTES_MAX >> 20
        ))
    }
}

fn decode(name: &str, base64: &str) -> Result<Vec<u8>, PageError> {
    let bytes = STANDARD
        .decode(base64)
        .map_err(|_| format!("{name} was damaged on its way to the simulator. Open it again."))?;
    read_bytes(bytes.as_slice(), FILE_BYTES_MAX as u64).map_err(|error| match error.kind() {
        ErrorKind::FileTooLarge => too_large(name),
        _ => format!("{name} is damaged: decompression failed: {error}").into(),
    })
}

/// Returns the trace of a trace file or a session file, or `None` if the bytes are neither.
fn read_trace(name: &str, bytes: &[u8]) -> Result<Option<OpenTrace>, PageError> {
    let failed = |error: SessionError| PageError::new(format!("{name}: {error}"));
    let (trace, is_session) =
        match (Trace::from_bytes(bytes, name), SessionFile::from_bytes(bytes.to_vec())) {
            (Ok(trace), _) => (trace, false),
            (Err(TraceError::NotATrace { .. }), Err(SessionError::OtherKind)) => return Ok(None),
            (Err(TraceError::NotATrace { .. }), session) => {
                let session = session.map_err(failed)?;
                if session.recorded_events() > EVENTS_MAX {
                    return Err(too_large(name));
                }
                let stored = session.stored_trace().map_err(failed)?;
                (
                    stored
                        .map_or_else(|| session.replay().map(|replay| replay.trace), Ok)
                        .map_err(failed)?,
                    true,
                )
            }
            (Err(error), _) => return Err(error.to_string().into()),
        };
    if trace.events.len() as u64 > EVENTS_MAX {
        return Err(too_large(name));
    }
    let scenario = scenario_of(&trace)?;
    tribunal_core::internal::verify_attachments(&trace).map_err(|why| {
        PageError::new(TraceError::Damaged { path: name.to_owned(), why }.to_string())
    })?;
    let is_external =
        is_session || tribunal_core::internal::has_applications(&scenario, &trace.events);
    Ok(Some(OpenTrace { trace: Arc::new(trace), is_external }))
}

fn scenario_of(trace: &Trace) -> Result<Scenario, PageError> {
    Ok(trace_scenario(
        trace,
        trace.run().ok_or_else(|| {
            PageError::new("The trace is damaged: it does not begin with the start of a run.")
        })?,
    )?)
}

impl Files {
    /// Adds a file and returns the name under which a link refers to it. An invalid file changes
    /// nothing.
    pub fn add(&mut self, name: &str, base64: &str) -> Result<String, PageError> {
        let name: String = one_line(name)
            .chars()
            .take(100)
            .map(|letter| if "/?".contains(letter) { '_' } else { letter })
            .collect();
        let bytes = decode(&name, base64)?;
        // The extension keeps the name apart from those of the built-in scenarios and of the site's
        // sections.
        let with_extension = |extension: &str| {
            if name.contains('.') { name.clone() } else { format!("{name}.{extension}") }
        };
        if let Some(open) = read_trace(&name, &bytes)? {
            let name = with_extension("trace");
            while self.traces.len() >= TRACES_MAX
                && let Some((evicted, _)) = self.traces.pop_first()
            {
                self.scenarios.remove(&evicted);
            }
            self.scenarios.insert(
                name.clone(),
                open.trace.run().map(|run| run.text.clone()).unwrap_or_default(),
            );
            self.traces.insert(name.clone(), open);
            return Ok(name);
        }
        let neither = || {
            format!(
                "{name} is neither a scenario nor a trace. Expected a TOML file, or a file \
                 written with --trace or --session."
            )
        };
        let text = tribunal_files::read_text(bytes.as_slice(), tribunal_core::scenario::BYTES_MAX)
            .ok()
            .filter(|text| !text.contains('\0') && !text.trim().is_empty());
        let (text, name) = (text.ok_or_else(neither)?, with_extension("toml"));
        // The page marks the position of an error only in the text of its editor.
        Scenario::read(&text, &name).map_err(|error| PageError { span: None, ..error.into() })?;
        self.traces.remove(&name);
        self.scenarios.insert(name.clone(), text);
        Ok(name)
    }

    /// Returns the trace that a link refers to, unless the link changes the run.
    fn unchanged_trace(&self, link: &FrameLink) -> Result<Option<&Trace>, PageError> {
        let is_changed = !link.run()?.options().is_empty();
        Ok(self.traces.get(&link.story).filter(|_| !is_changed).map(|open| &*open.trace))
    }

    /// Returns the recorded run if a link refers to a trace and does not change it.
    pub fn recording(&self, link: &FrameLink) -> Result<Option<Recording>, PageError> {
        let Some(trace) = self.unchanged_trace(link)? else { return Ok(None) };
        Ok(Some(
            Recording::from_run(trace.clone(), scenario_of(trace)?, None).with_run(link.run()?),
        ))
    }

    /// Returns a scenario whose text contains the settings, the faults and the seed of a link.
    pub fn as_one_file(&self, link: &FrameLink) -> Result<Scenario, PageError> {
        let (mut scenario, seed) =
            modified_scenario(&self.with_seed(link), &mut self.scenarios.clone())?;
        // A trace stores the settings of its run next to the scenario's text.
        if let Some(trace) = self.unchanged_trace(link)? {
            scenario = scenario_of(trace)?;
        }
        Ok(scenario.as_one_file(seed)?)
    }

    pub fn is_external(&self, name: &str) -> bool {
        self.traces.get(name).is_some_and(|open| open.is_external)
    }

    /// Adds the seed of a trace to a link that refers to that trace and has no seed.
    pub fn with_seed(&self, link: &FrameLink) -> FrameLink {
        let seed = self
            .traces
            .get(&link.story)
            .and_then(|open| open.trace.run())
            .filter(|_| link.get("seed").is_none());
        seed.map_or_else(|| link.clone(), |run| link.clone().with("seed", run.seed.to_string()))
    }

    /// Adds the scenario's text to a link if it is not built in and fits. Also returns the name of
    /// the file that the link refers to, and whether the link contains that file.
    pub fn shareable(&self, link: &FrameLink) -> (FrameLink, Option<(String, bool)>) {
        let link = link.clone();
        let Some(text) = self.scenarios.get(&link.story) else { return (link, None) };
        // A scenario above this size cannot fit in a link even when compressed.
        let may_fit = text.len() <= 10 * LINK_MAX && !self.traces.contains_key(&link.story);
        let complete =
            may_fit.then(|| link.with_scenario(text)).filter(|it| it.to_string().len() <= LINK_MAX);
        let file = Some((link.story.clone(), complete.is_some()));
        (complete.unwrap_or(link), file)
    }
}
