//! The alternatives of a run, and the links to its chapter, its exercise and whatever comes next.

use serde::Serialize;
use tribunal_core::scenario::{CHAOS, MUSEUM, USE_CASES};
use tribunal_course::internal::Chapter;
use tribunal_course::lessons::LESSONS;
use tribunal_screen::internal::{has_small_version, shown_table};
use tribunal_screen::screen::fork;

use super::Surroundings;
use super::open::{OpenRun, START, is_changed};
use crate::page::catalog;
use crate::page::files::Files;
use crate::page::link::FrameLink;
use crate::page::menu::Anchor;

const ACKS_ALL: &str = "producer.shop.acks=all";
const REPLICAS: &str = "topic.orders.replication-factor=";
/// A single replica survives the crash in Bob's story, because its disk does. Without a second
/// fault, one replica would look safer than three.
pub(crate) const DISK_FAILURE: &str =
    "at = \"3.5s\", replace-disk = \"leader(orders-0)\", restart-after = \"300ms\"";
const SINGLE_REPLICA: &str = "A single replica survives a crash only if its disk does, so this \
                              run also shows a disk failure. With two or three replicas, that \
                              failure loses no replicated record.";

#[derive(Clone, Debug, Serialize)]
pub(crate) struct ChoiceGroup {
    pub legend: &'static str,
    pub options: Vec<Anchor>,
    /// The index of the current option, if the run matches one.
    pub current: Option<usize>,
}

/// Returns the link to Bob's order with the given number of replicas, and with the faults and the
/// followed record of `others`.
pub(crate) fn start_link(
    replicas: usize,
    (is_acks_all, compares): (bool, bool),
    others: &FrameLink,
) -> FrameLink {
    let options = [
        (replicas != 3).then(|| ("set", format!("{REPLICAS}{replicas}"))),
        is_acks_all.then(|| ("set", ACKS_ALL.to_owned())),
        compares.then(|| ("compare", "1".to_owned())),
        (replicas == 1).then(|| ("fault", DISK_FAILURE.to_owned())),
    ];
    let link = FrameLink { story: START.to_owned(), options: Vec::new() };
    let mut link =
        options.into_iter().flatten().fold(link, |link, (name, value)| link.with(name, value));
    let is_kept = |(name, value): &&(String, String)| {
        (name == "fault" && value != DISK_FAILURE) || name == "follow"
    };
    link.options.extend(others.options.iter().filter(is_kept).cloned());
    link
}

fn with_settings(link: FrameLink, settings: impl IntoIterator<Item = String>) -> FrameLink {
    settings.into_iter().fold(link, |link, setting| link.with("set", setting))
}

impl OpenRun {
    fn settings(&self) -> impl DoubleEndedIterator<Item = &str> {
        self.link.options.iter().filter(|(name, _)| name == "set").map(|(_, value)| value.as_str())
    }

    fn replicas(&self) -> usize {
        self.settings()
            .find_map(|setting| setting.strip_prefix(REPLICAS)?.parse().ok())
            .unwrap_or(3)
    }

    pub fn start_note(&self) -> &'static str {
        if self.link.options.iter().any(|(_, value)| value == DISK_FAILURE) {
            SINGLE_REPLICA
        } else {
            ""
        }
    }

    /// Returns the names of the runs if there are two.
    pub fn names(&self) -> Vec<String> {
        match self.models.as_slice() {
            [_, _] if self.link.story == START => [
                "Acknowledge after one replica (acks=1)",
                "Acknowledge after all in-sync replicas (acks=all)",
            ]
            .map(str::to_owned)
            .into(),
            [original, changed] => fork::names(&original.recording, &changed.recording).into(),
            _ => Vec::new(),
        }
    }

    pub(super) fn surroundings(&self, files: &Files) -> Surroundings {
        let is_in =
            |scenarios: &[(&str, &str)]| scenarios.iter().any(|(name, _)| *name == self.link.story);
        let lesson = LESSONS.iter().find(|lesson| lesson.name == self.link.story);
        let (section, heading) = match lesson {
            _ if self.link.story == START => return self.start_surroundings(),
            Some(lesson) => {
                let part = Chapter::of_lesson(lesson.name).map_or("Course", |chapter| chapter.part);
                ("lessons", part.to_owned())
            }
            None if is_in(USE_CASES) => ("lessons", "Use case".to_owned()),
            None if is_in(MUSEUM) => ("museum", "Museum".to_owned()),
            None if is_in(CHAOS) => ("museum", "Random faults".to_owned()),
            None => ("", "Scenario".to_owned()),
        };
        let (link, file) = files.shareable(&self.link);
        let (chapter, exercise, successor) = catalog::related_to_run(&self.link.story);
        let fix = self
            .model()
            .fix()
            .filter(|_| self.models.len() == 1 && !files.is_external(&self.link.story))
            .map(|settings| {
                let label = if let [only] = settings.as_slice() {
                    format!("Try the fix: {only}")
                } else {
                    "Try the fix".to_owned()
                };
                let count = settings.len().to_string();
                Anchor::new(
                    label,
                    with_settings(self.link.without(&["follow"]), settings).with("compare", count),
                )
            });
        let next = [fix, exercise.clone(), successor];
        let has_example = self.models.len() == 1
            && !files.is_external(&self.link.story)
            && has_small_version(&self.model().recording);
        let is_plain = ["view", "figure", "partition", "follow"]
            .iter()
            .all(|key| self.link.get(key).is_none());
        Surroundings {
            link: link.to_string(),
            file,
            section,
            heading,
            lesson: lesson.map(|lesson| lesson.name).filter(|_| !is_changed(&self.link)),
            choices: self.alternatives().into_iter().collect(),
            undo: self.undo(),
            next: next.into_iter().flatten().collect(),
            related: chapter.into_iter().chain(exercise).collect(),
            has_example,
            opens_example: has_example && is_plain && self.base.chaos.is_some(),
            other_figure: Some(match shown_table(self.model()) {
                Some(_) => Anchor::new("Show the stage", self.with_view("flow")),
                None => Anchor::new("Show the whole cluster", self.with_view("cluster")),
            }),
        }
    }

    pub(super) fn with_view(&self, view: &str) -> FrameLink {
        self.link.without(&["figure", "view", "partition"]).with("view", view.to_owned())
    }

    /// Offers the scenario's `[[rules]]`, each next to the original run.
    fn alternatives(&self) -> Option<ChoiceGroup> {
        let plain = self.link.without(&["set", "compare", "follow"]);
        let mut options = vec![Anchor::new("No change", &plain)];
        for rule in &self.base.rules {
            let link = with_settings(
                plain.clone(),
                rule.set.iter().map(|(key, value)| format!("{key}={value}")),
            );
            options.push(Anchor::new(&rule.name, link.with("compare", rule.set.len().to_string())));
        }
        let count = self.settings().count();
        let current = with_settings(plain, self.settings().map(str::to_owned));
        let pair = current.clone().with("compare", count.to_string());
        if count > 0 {
            if options.iter().all(|option| option.href != format!("#{pair}")) {
                options.push(Anchor::new("Compare this change with the original", &pair));
            }
            options.push(Anchor::new("Only the changed run", &current));
        }
        let current = if self.models.len() > 1 { pair } else { current };
        let current = options.iter().position(|option| option.href == format!("#{current}"));
        (options.len() > 1).then_some(ChoiceGroup { legend: "What if", options, current })
    }

    /// Returns the link that stops following a record, or else takes back the last fault that the
    /// user has added.
    fn undo(&self) -> Option<Anchor> {
        let (name, _) = self.link.options.iter().rfind(|(name, value)| {
            name == "follow" || (name == "fault" && value != DISK_FAILURE)
        })?;
        let label = if name == "follow" { "Stop following" } else { "Undo the fault" };
        Some(Anchor::new(label, self.link.without_last(name, 1)))
    }

    fn start_surroundings(&self) -> Surroundings {
        let acks = (
            self.settings().any(|setting| setting == ACKS_ALL),
            self.link.get("compare").is_some(),
        );
        let link = |replicas, acks| start_link(replicas, acks, &self.link);
        let modes = [
            ("one replica", (false, false)),
            ("all in sync", (true, false)),
            ("compare", (true, true)),
        ];
        let acknowledgments = ChoiceGroup {
            legend: "Acknowledge after",
            options: modes
                .iter()
                .map(|(label, mode)| Anchor::new(*label, link(self.replicas(), *mode)))
                .collect(),
            current: modes.iter().position(|(_, mode)| *mode == acks),
        };
        let replicas = ChoiceGroup {
            legend: "Replicas",
            options: (1..=3)
                .map(|replicas| Anchor::new(replicas.to_string(), link(replicas, acks)))
                .collect(),
            current: self.replicas().checked_sub(1),
        };
        let what_if = Anchor::new(
            "What if Kafka waits for all in-sync replicas?",
            link(self.replicas(), (true, false)),
        );
        let introduction = Anchor {
            label: "What is Kafka?".to_owned(),
            href: "book/what-is-kafka.html".to_owned(),
        };
        let tour = Anchor::new("Next: the first lesson", "01-one-log");
        Surroundings {
            link: self.link.to_string(),
            section: START,
            choices: vec![acknowledgments, replicas],
            undo: self.undo(),
            next: if acks.0 { vec![tour, introduction] } else { vec![what_if, tour] },
            ..Surroundings::default()
        }
    }
}
