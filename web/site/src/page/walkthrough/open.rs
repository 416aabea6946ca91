//! Runs the scenario that a link describes, and finds the step at which its walkthrough opens.

use tribunal_console::position::{RunPosition, find_step, read_position};
use tribunal_core::Scenario;
use tribunal_core::event::{ClientFact, Event, Fact};
use tribunal_core::ids::Step;
use tribunal_core::scenario::FigureKind;
use tribunal_core::trace::Trace;
use tribunal_core::trace::record_history;
use tribunal_core::trace::record_history::{at_offset, with_key};
use tribunal_screen::flow::SentRecord;
use tribunal_screen::screen::{Model, Recording, ViewKind};

use super::Walkthrough;
use crate::page::PageError;
use crate::page::files::Files;
use crate::page::link::FrameLink;
use crate::page::run;
use crate::scene::drawing::Viewport;
use crate::scene::{Focus, RecordSelector, animation_model};

/// The name that stands for the scenario of the start page in a link.
pub(crate) const START: &str = "start";
/// A version of the lesson `06-lost-ack` without a guide.
const BOBS_ORDER: &str = "book/scenarios/bobs-order";

/// A run that the page has simulated, and the run that it is compared with, if any.
#[derive(Clone, Debug)]
pub(crate) struct OpenRun {
    /// The link without the options that select a step, and without the scenario's text.
    pub link: FrameLink,
    /// The scenario without the link's changes.
    pub base: Scenario,
    /// The runs from left to right. The last one is the run that the link describes.
    pub models: Vec<Model>,
}

/// Returns a reference to a record in the syntax of `--follow`. A key is preferred, because it also
/// finds the record in another run.
pub(crate) fn record_reference(trace: &Trace, record: SentRecord) -> Option<String> {
    let events = &trace.events;
    let Fact::Client(ClientFact::SendInvoked { record: sent, .. }) = &record.send(events)?.fact
    else {
        return None;
    };
    let is_unique = |key: &&[u8]| {
        with_key(events, key).first().is_some_and(|first| first.digest == record.digest)
    };
    if let Some(key) =
        sent.key.as_deref().filter(is_unique).and_then(|key| str::from_utf8(key).ok())
    {
        return Some(format!("key={key}"));
    }
    let (_, offset) = record.appends(events).next()?;
    let stored = at_offset(events, record.partition, offset)
        .into_iter()
        .find(|stored| stored.digest == record.digest)?;
    Some(format!("{}@{offset}/{}", trace.names().partition(record.partition), stored.epoch))
}

/// Returns a link with the name under which the program knows its scenario.
pub(crate) fn source_link(link: &FrameLink) -> FrameLink {
    if link.story == START {
        FrameLink { story: BOBS_ORDER.to_owned(), ..link.clone() }
    } else {
        link.clone()
    }
}

impl OpenRun {
    /// Returns the part of a link that identifies its run.
    pub fn identity(link: &FrameLink) -> FrameLink {
        link.without(&["at", "moment", "toml"])
    }

    pub fn new(link: &FrameLink, files: &mut Files) -> Result<Self, PageError> {
        let source = source_link(link);
        let (name, base) = run::scenario(&source, &mut files.scenarios)?;
        let source = FrameLink { story: name, ..source.without(&["toml"]) };
        let mut links = vec![source.clone()];
        if let Some(text) = link.get("compare") {
            let omitted = text.parse().map_err(|_| {
                format!("invalid value `{text}` for `compare`: expected a number of settings")
            })?;
            links.insert(0, source.without_last("set", omitted));
        }
        let recordings =
            links.iter().map(|link| recording(link, files)).collect::<Result<Vec<_>, _>>()?;
        let followed = match (link.get("follow"), recordings.last()) {
            (Some(text), Some(main)) => {
                let records = record_history::find(&main.trace.events, &main.names, text)
                    .map_err(|error| format!("`{text}`: {error}"))?;
                records.first().map(|record| SentRecord::new(record.partition, record.digest))
            }
            // The record is chosen from the unchanged run, so that a change does not also change
            // the subject.
            _ if base.lesson().follows_record => {
                let original =
                    recording(&FrameLink { options: Vec::new(), ..source.clone() }, files)?;
                Focus::from_trace(&original.trace, RecordSelector::Any)
                    .ok()
                    .and_then(|focus| focus.record())
            }
            _ => None,
        };
        let is_as_written = links.len() == 1 && !is_changed(&source);
        let mut models = Vec::<Model>::new();
        for mut recording in recordings {
            if let Some(original) = models.first() {
                recording = recording.drawn_like(&original.recording);
            }
            // A change can prevent the record from being sent. The walkthrough then shows the whole
            // run.
            let is_sent = |it: &SentRecord| {
                it.appends(recording.events()).next().is_some()
                    || it.send(recording.events()).is_some()
            };
            let followed = followed.filter(is_sent);
            let mut model = animation_model(recording, is_as_written, followed);
            run::choose_partition(&mut model, link)?;
            run::arrange_table(&mut model, link)?;
            // The page draws the details of a partition or a group on the stage.
            let has_subject = link.get("partition").or(link.get("figure")).is_some();
            match run::link_picture(link)? {
                Some(ViewKind::Cluster) => model.set_picture(ViewKind::Cluster),
                None if !has_subject => {}
                _ => model.set_picture(ViewKind::Flow),
            }
            if let Some(name) = link.get("figure") {
                let figure = FigureKind::ALL.into_iter().find(|it| it.name() == name);
                model.selection.figure =
                    Some(figure.ok_or_else(|| format!("unknown figure `{name}`"))?);
            }
            models.push(model);
        }
        let story = if link.story == START { START.to_owned() } else { source.story };
        Ok(Self { link: FrameLink { story, ..Self::identity(link) }, base, models })
    }

    pub fn model(&self) -> &Model {
        self.models.last().expect("a run has at least one model")
    }

    /// Returns the step that a link selects, if it selects one.
    pub fn step(&self, link: &FrameLink) -> Result<Option<Step>, PageError> {
        let model = self.model();
        if let Some(text) = link.get("moment") {
            let stop = model.recording.guide.moments.get(run::guide_stop(model, text)?);
            return Ok(stop.map(|stop| stop.step));
        }
        let Some(text) = link.get("at") else { return Ok(None) };
        // A time is printed in whole milliseconds. If the walkthrough has a step in that
        // millisecond, the link means that step.
        if let Some(RunPosition::Time(time)) = read_position(text)
            && let Some(step) =
                model.flow().steps().iter().find(|step| step.at.0 / 1_000 == time.0 / 1_000)
        {
            return Ok(Some(step.step));
        }
        Ok(Some(find_step(&model.recording.trace, text, Event::is_key_event)?))
    }

    pub fn walkthrough(
        &self,
        link: &FrameLink,
        viewport: Viewport,
        files: &Files,
    ) -> Result<Walkthrough, PageError> {
        let mut walkthrough = Walkthrough::new(&self.models, viewport, self.step(link)?);
        walkthrough.names = self.names();
        walkthrough.site = Some(self.surroundings(files));
        if self.link.story == START {
            walkthrough.note = self.start_note().to_owned();
        }
        if let Some(note) = run::replay_note(&self.link, &self.model().recording) {
            walkthrough.note = note;
        }
        Ok(walkthrough)
    }
}

/// Returns whether a link changes its scenario. Another seed is not a change, because a guide
/// applies to every seed.
pub(crate) fn is_changed(link: &FrameLink) -> bool {
    *link != link.without_changes()
}

fn recording(link: &FrameLink, files: &mut Files) -> Result<Recording, PageError> {
    if let Some(recording) = files.recording(link)? {
        return Ok(recording);
    }
    let (_, named) = run::scenario(link, &mut files.scenarios)?;
    run::replay(files.with_seed(link).run()?, named)
}
