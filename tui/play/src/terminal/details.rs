//! Opens the views that show more than the stage and the table do.
//!
//! A partition, a record or a group is drawn from the state at the cursor, so it stays live. The
//! messages, the list of steps and a diagnosis need every event, so they open the session as
//! `tribunal watch` would.

use tribunal_console::source::open_trace;
use tribunal_screen::flow::diagram::ObjectId;
use tribunal_screen::internal::LiveDetail;
use tribunal_screen::launch::recording;
use tribunal_screen::screen::{self, Model, Recording, ScreenMessage, ViewKind};

use super::PlayScreen;
use crate::display::Severity;
use crate::playground::Source;
use tribunal_console::files::create_private_directory;

/// The number of events up to which a session is opened as a whole, which takes a few seconds at
/// most.
const RECORDED_EVENTS_MAX: u64 = 500_000;
const TOO_LONG: &str =
    "This session is too long for that view. Save it, and open the file with `tribunal watch`.";

impl PlayScreen {
    /// Opens the view of a partition or a group.
    pub(super) fn open_detail(&mut self, object: ObjectId) {
        self.detail =
            LiveDetail::open(self.playground.flow(), &self.playground.cursor.view, object);
        if self.detail.is_none() {
            self.open_recording(&ScreenMessage::Show(ViewKind::Groups));
        }
    }

    /// Returns the open detail with the state at the cursor.
    pub(super) fn current_detail(&self) -> Option<LiveDetail> {
        let mut detail = self.detail.clone()?;
        detail.refresh(self.playground.flow(), &self.playground.cursor.view);
        Some(detail)
    }

    pub(super) fn update_detail(&mut self, message: ScreenMessage) {
        let Some(mut detail) = self.current_detail() else { return };
        let is_open = detail.update(message);
        if let (Some(id), Some(ObjectId::Partition(selected))) =
            (detail.partition(), &mut self.selection.object)
        {
            *selected = id;
        }
        self.detail = is_open.then_some(detail);
    }

    fn record(&self) -> Result<Recording, String> {
        match &self.playground.source {
            Source::Simulated(session) => {
                let scenario = session.to_saved_scenario()?;
                let seed = scenario.seed;
                let recorded = screen::record::record(scenario, seed, RECORDED_EVENTS_MAX);
                Ok(recorded.map_err(|_| TOO_LONG)?.0)
            }
            Source::Served(served) if served.event_count() > RECORDED_EVENTS_MAX => {
                Err(TOO_LONG.to_owned())
            }
            Source::Served(served) => {
                let directory = tempfile::tempdir().map_err(|error| error.to_string())?;
                create_private_directory(directory.path()).map_err(|error| error.to_string())?;
                let file = directory.path().join("session.trace");
                served.save(&file)?;
                Ok(recording(open_trace(&file).map_err(|problem| problem.plain_text())?))
            }
        }
    }

    /// Shows the whole session at the cursor, and passes a message to that screen.
    fn try_open_recording(&mut self, message: &ScreenMessage) -> Result<(), String> {
        let mut model = Model::new(self.record()?.with_command("Playground".to_owned()).into());
        model.set_picture(if self.playground.picture.is_table {
            ViewKind::Cluster
        } else {
            ViewKind::Flow
        });
        model.move_to(self.playground.cursor.step);
        screen::update(&mut model, message.clone());
        self.recorded = Some(Box::new(model));
        Ok(())
    }

    pub(super) fn open_recording(&mut self, message: &ScreenMessage) {
        if let Err(reason) = self.try_open_recording(message) {
            self.playground.notify(Severity::Bad, reason);
        }
    }

    /// Explains the latest step of a served cluster with the diagnosis of `tribunal watch`. Returns
    /// `false` if there is no such step, or the session is too long for a diagnosis.
    pub(super) fn open_diagnosis(&mut self) -> bool {
        let step = self.playground.explained_step().map(|(step, _)| step.step);
        let Some(step) = step.filter(|_| self.playground.session().is_none()) else { return false };
        if self.try_open_recording(&ScreenMessage::Why).is_err() {
            return false;
        }
        self.playground.cursor.is_playing = false;
        self.recorded.iter_mut().for_each(|model| model.move_to(step));
        true
    }

    /// Returns to the session once the user has closed what needed its recording.
    pub(super) fn leave_recording(&mut self) {
        self.recorded.take_if(|model| {
            let is_base = matches!(model.shows, ViewKind::Flow | ViewKind::Cluster);
            (is_base && !model.shows_causes) || model.is_done
        });
        if let Some(model) = &mut self.recorded
            && model.effect.take().is_some()
        {
            model.notice =
                Some("save the session, and open the file with `tribunal watch`".to_owned());
        }
    }
}
