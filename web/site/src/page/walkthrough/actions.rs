//! Lists what the user can do to an object of a walkthrough. Each action is a link to a changed
//! run.

use tribunal_core::ids::{Offset, ProcessId, Step};
use tribunal_core::scenario::file::FaultEntry;
use tribunal_core::scenario::format_time;
use tribunal_core::scenario::internal::Effect;
use tribunal_core::time::Duration;
use tribunal_core::trace::View;
use tribunal_core::trace::record_history::at_offset;
use tribunal_core::trace::view::ProcessState;
use tribunal_play::Action;
use tribunal_screen::flow::SentRecord;
use tribunal_screen::internal::shown_table;

use super::open::{OpenRun, record_reference, source_link};
use crate::page::files::Files;
use crate::page::link::FrameLink;
use crate::page::menu::{MenuAction, MenuEntry, row_entries};
use crate::page::play::PLAY;
use crate::scene::drawing::Subject;

/// The maximum number of faults that a user can add to a walkthrough. The playground suits a longer
/// experiment.
const FAULTS_MAX: usize = 8;

impl OpenRun {
    pub fn actions(&self, step: Step, subject: &Subject, files: &Files) -> Vec<MenuEntry> {
        let recording = &self.model().recording;
        let view = recording.course.view_at(recording.events(), recording.skip_link_changes(step));
        let mut entries = match subject {
            Subject::Record { partition, offset, key } => {
                return self.follow(step, partition, Offset(*offset), key).into_iter().collect();
            }
            Subject::Partition(_) | Subject::Group(_) | Subject::Rows => {
                return self.table_actions(step, subject, &view, files);
            }
            // The requests of a real application are not part of its scenario, so its run cannot be
            // changed.
            _ if files.is_external(&self.link.story) => return Vec::new(),
            _ => self.faults(subject, &view),
        };
        if self.base.chaos.is_none() {
            let link = source_link(&self.link).without(&["compare", "follow", "partition"]);
            let (link, _) = files.shareable(&files.with_seed(&link));
            let link = FrameLink { story: format!("{PLAY}/{}", link.story), ..link }
                .with("at", format!("{}us", view.at().0));
            entries.push(MenuEntry::new(
                "Continue in the playground",
                MenuAction::Open(link.to_string()),
            ));
        }
        entries
    }

    /// Lists the entries for a row, a group or the heading of the table. Each keeps the step.
    fn table_actions(
        &self,
        step: Step,
        subject: &Subject,
        view: &View,
        files: &Files,
    ) -> Vec<MenuEntry> {
        let mut model = self.model().clone();
        model.move_to(step);
        let Some(table) = shown_table(&model) else { return Vec::new() };
        let open = |label: String, link: FrameLink| {
            MenuEntry::new(label, MenuAction::Open(link.with("at", step.0.to_string()).to_string()))
        };
        let stage = self.with_view("flow");
        match subject {
            Subject::Partition(name) => {
                let link =
                    stage.with("figure", "replication".to_owned()).with("partition", name.clone());
                let brokers = table
                    .replica_names(name)
                    .into_iter()
                    .filter(|_| !files.is_external(&self.link.story));
                let faults = brokers.flat_map(|broker| {
                    self.faults(&Subject::Process(broker), view).into_iter().take(1)
                });
                [open(format!("Show the replicas of {name}"), link)]
                    .into_iter()
                    .chain(faults)
                    .collect()
            }
            Subject::Group(_) => {
                vec![open(
                    "Show the owners over time".to_owned(),
                    stage.with("figure", "ownership".to_owned()),
                )]
            }
            _ => row_entries(&table, &|option, value| {
                let link = self.link.without(&[option]);
                let link =
                    if value.is_empty() { link } else { link.with(option, value.to_owned()) };
                MenuAction::Open(link.with("at", step.0.to_string()).to_string())
            }),
        }
    }

    fn faults(&self, subject: &Subject, view: &View) -> Vec<MenuEntry> {
        let recording = &self.model().recording;
        let Some(scenario) = recording.scenario.as_deref() else { return Vec::new() };
        let process = |name: &str| {
            recording.names.processes().find(|(_, own)| *own == name).map(|(process, _)| process)
        };
        let at = Duration::from_millis(view.at().0 / 1_000 + 1);
        // A crash outlasts the broker's session, and a link failure does not.
        let session = scenario.cluster.config.broker_session_timeout;
        let left = Duration::from_millis(scenario.duration.0.saturating_sub(at.0) / 2_000);
        let [long, short] =
            [12, 4].map(|ninths| Duration::from_millis(session.as_millis() * ninths / 9).min(left));
        let mut candidates = Vec::new();
        match subject {
            Subject::Process(name) => {
                let fault = |effect| FaultEntry::on(effect, name.as_str());
                match process(name).and_then(|id| view.process(id)).map(|it| (it.process, it.state))
                {
                    Some((id, ProcessState::Up)) => {
                        let crash = fault(&Effect::Crash).lasting(long);
                        candidates.push((Action::Crash(name.clone()), crash));
                        let pause = fault(&Effect::Pause).lasting(long);
                        candidates.push((Action::Pause(name.clone()), pause));
                        if matches!(id, ProcessId::Broker(_)) {
                            let erase = fault(&Effect::ReplaceDisk).lasting(long);
                            candidates.push((Action::ReplaceDisk(name.clone()), erase));
                        }
                    }
                    Some((_, ProcessState::Down(_) | ProcessState::Stopped)) => {
                        candidates.push((Action::Restart(name.clone()), fault(&Effect::Restart)));
                    }
                    _ => {}
                }
            }
            Subject::Link([from, to])
                if process(from)
                    .zip(process(to))
                    .is_some_and(|(a, b)| !view.is_link_down(a, b)) =>
            {
                let action = Action::Cut { process: from.clone(), peers: vec![to.clone()] };
                let effect = Effect::Cut { one_way: false, flap: None };
                let cut = FaultEntry::between(&effect, from.as_str(), to.as_str());
                for time in [short, long] {
                    candidates.push((action.clone(), cut.clone().lasting(time)));
                }
            }
            _ => {}
        }
        let has_room = left >= Duration::from_millis(100)
            && self.link.options.iter().filter(|(name, _)| name == "fault").count() < FAULTS_MAX;
        let entry = |(action, fault): (Action, FaultEntry)| {
            let note =
                fault.duration().map_or(String::new(), |time| format!("for {}", format_time(time)));
            let fault = fault.at(at).one_line();
            scenario.with_fault(&fault).ok().filter(|_| has_room)?;
            let link = self.link.clone().with("fault", fault).with("at", format_time(at));
            let command = action.shell_command().unwrap_or_default();
            Some(MenuEntry {
                note,
                command,
                ..MenuEntry::new(action.label(), MenuAction::Open(link.to_string()))
            })
        };
        candidates.into_iter().filter_map(entry).collect()
    }

    fn follow(&self, step: Step, partition: &str, offset: Offset, key: &str) -> Option<MenuEntry> {
        let recording = &self.model().recording;
        let (events, id) =
            (recording.events(), recording.partitions.iter().find(|it| it.name == partition)?.id?);
        let mut candidates: Vec<SentRecord> =
            at_offset(events, id, offset).iter().map(|it| SentRecord::new(id, it.digest)).collect();
        candidates.retain(|record| record.appends(events).any(|(appended, _)| appended <= step));
        // After a truncation, two records can have had the same offset.
        let record = candidates
            .iter()
            .rfind(|record| self.model().flow().key_label(**record).as_deref() == Some(key));
        let reference = record_reference(&recording.trace, *record.or(candidates.last())?)?;
        let link = self.link.without(&["follow"]).with("follow", reference);
        let command = format!(
            "kafka-console-consumer.sh --bootstrap-server b1:9092 --topic {} --partition {} \
             --offset {offset} --max-messages 1",
            recording.names.topic(id.topic),
            id.partition
        );
        Some(MenuEntry {
            command,
            ..MenuEntry::new("Follow this record", MenuAction::Open(link.to_string()))
        })
    }
}
