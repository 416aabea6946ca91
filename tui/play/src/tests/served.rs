//! The view of a served cluster, which receives the events of a recorded run here.

use std::collections::VecDeque;
use std::path::Path;
use std::sync::{Arc, Mutex};

use ratatui_core::layout::Rect;
use tribunal_console::remote::{Remote, RemoteCommand, RemoteSender, RemoteUpdate};
use tribunal_core::Scenario;
use tribunal_core::event::{ClientFact, Event, Fact};
use tribunal_core::time::{Instant, Timestamp};
use tribunal_core::trace::Trace;
use tribunal_screen::export::{Format, TimedFrame, animated_svg};
use tribunal_screen::internal::{LiveHistory as _, RecordingLimits};
use tribunal_screen::screen::Model;
use tribunal_screen::screen::keys::{KeyCode, PressedKey};
use tribunal_screen::screen::record::record;
use tribunal_screen::screen::recording::Recording;

use crate::terminal::PlayScreen;
use crate::{Message, Playground};

/// With `acks=1`, the crash of the isolated b2 loses records.
const SCENARIO: &str = r#"
name = "served"
duration = "90s"
cluster = { brokers = 3 }
topics = [{ name = "orders", partitions = 6, replication-factor = 3 }]
producers = [{ id = "shop", topic = "orders", config = { acks = 1, "enable.idempotence" = false }, load = { from = "3s", until = "80s", rate = 30, keys = 500 } }]
consumers = [{ id = "packer", count = 2, group = "packers", topics = ["orders"] }]
faults = [
    { at = "9s", cut = ["b2", "b1"], heal-after = "2s" },
    { at = "9s", cut = ["b2", "b3"], heal-after = "2s" },
    { at = "10s", crash = "b2", restart-after = "15s" },
    { at = "40s", crash = "b3", restart-after = "15s" },
]
"#;

const SMALL: RecordingLimits = RecordingLimits { events: 5_000, records: 1_000_000 };

struct Served {
    screen: PlayScreen,
    sender: RemoteSender,
    commands: Arc<Mutex<Vec<RemoteCommand>>>,
    future: VecDeque<Event>,
    now: Instant,
    /// The run as `tribunal watch` has it.
    recorded: Model,
    notices: Vec<String>,
}

impl Served {
    fn new(limits: RecordingLimits) -> Self {
        let scenario = Scenario::read(SCENARIO, "served.toml").expect("the scenario is valid");
        Self::replaying(record(scenario, 1, u64::MAX).expect("the run has no limit").0, limits)
    }

    fn replaying(recording: Recording, limits: RecordingLimits) -> Self {
        let (sender, receiver) = RemoteSender::new();
        let commands = Arc::<Mutex<Vec<RemoteCommand>>>::default();
        let sent = Arc::clone(&commands);
        let started = (Instant(0), Timestamp::RUN_START);
        let remote = Remote::new(receiver, "localhost:9092".to_owned(), started, move |command| {
            sent.lock().expect("no thread has panicked").push(command);
        });
        Self {
            screen: PlayScreen::new(Playground::served(remote, limits)),
            sender,
            commands,
            future: recording.events().iter().cloned().collect(),
            now: Instant(0),
            recorded: Model::new(recording.into()),
            notices: Vec::new(),
        }
    }

    /// Lets the cluster run until a time, in batches of 100 ms.
    fn run_until(&mut self, seconds: u64) {
        while self.now.0 < seconds * 1_000_000 {
            self.now = Instant(self.now.0 + 100_000);
            let count = self.future.partition_point(|event| event.at <= self.now);
            let events = self.future.drain(..count).collect();
            assert!(self.sender.send(RemoteUpdate::Events(events, self.now)));
            self.screen.playground.update(Message::Passed(100));
            self.notices.extend(self.screen.playground.notice.clone().map(|(_, text)| text));
        }
    }

    fn keys(&mut self, keys: &str) -> String {
        for key in keys.chars() {
            self.screen.press(match key {
                '\n' => PressedKey::Code(KeyCode::Enter),
                '\t' => PressedKey::Code(KeyCode::Tab),
                '\u{1b}' => PressedKey::Code(KeyCode::Esc),
                '⇲' => PressedKey::Code(KeyCode::End),
                character => PressedKey::Char(character),
            });
        }
        Format::Text.print(&self.screen.frame(Rect::new(0, 0, 100, 30)))
    }
}

/// Returns the rows of the partitions without their charts, whose scales depend on the whole run.
fn rows(frame: &str) -> Vec<String> {
    let is_chart = |word: &&str| word.chars().all(|glyph| "▁▂▃▄▅▆▇_▒░".contains(glyph));
    let rows = frame.lines().filter(|line| line.trim_start().starts_with("orders-"));
    let rows = rows.filter(|line| line.contains(['★', '☆']));
    rows.map(|row| Vec::from_iter(row.split_whitespace().filter(|word| !is_chart(word))).join(" "))
        .collect()
}

#[test]
fn old_faults_can_be_revisited_and_show_what_watch_shows() {
    let mut served = Served::new(SMALL);
    served.run_until(85);
    let flow = served.screen.playground.flow();
    assert!(flow.coarseness().snapshots_until > Some(Instant(55_000_000)));
    assert!(served.notices.iter().any(|notice| notice.contains("reached its memory limit")));

    served.recorded.set_picture(tribunal_screen::screen::ViewKind::Cluster);
    let mut visited = String::new();
    for _ in 0..20 {
        let frame = served.keys("{");
        served.recorded.move_to(served.screen.playground.cursor.step);
        let watched = tribunal_screen::screen::frame(&served.recorded, Rect::new(0, 0, 100, 30));
        assert_eq!(rows(&frame).len(), 6, "{frame}");
        assert_eq!(rows(&frame), rows(&Format::Text.print(&watched)), "{frame}");
        visited += &frame;
    }
    assert!(visited.contains("b2 crashes") && visited.contains("b3 crashes"), "{visited}");
    served.keys("⇲");
    served.run_until(86);
    assert!(served.screen.playground.now() > Instant(84_000_000));
}

#[test]
fn paused_picture_stands_still_while_its_events_are_dropped() {
    let mut served = Served::new(SMALL);
    served.run_until(14);
    let body = |frame: String| Vec::from_iter(frame.lines().skip(3).take(24).map(str::to_owned));
    let paused = body(served.keys(" "));
    assert!(paused.concat().contains('☆'), "{paused:#?}");
    served.run_until(85);
    assert!(
        served.screen.playground.flow().coarseness().snapshots_until > Some(Instant(14_000_000))
    );
    assert_eq!(body(served.keys("")), paused);
}

#[test]
fn counts_equal_those_of_the_recorded_run() {
    let mut served = Served::new(SMALL);
    served.run_until(92);
    let (recording, counts) = (&served.recorded.recording, served.screen.playground.counts());
    let is_acknowledgment =
        |event: &&Event| matches!(event.fact, Fact::Client(ClientFact::SendAcknowledged { .. }));
    let acknowledged = recording.events().iter().filter(is_acknowledgment).count();
    assert_eq!(counts.acknowledged, acknowledged as u64);
    assert!(counts.lost > 1 && counts.lost == recording.result.lost, "{counts:?}");
}

#[test]
fn view_says_when_it_stops_counting() {
    let mut served = Served::new(RecordingLimits { records: 500, ..SMALL });
    served.run_until(60);
    assert!(served.notices.iter().any(|notice| notice.contains("no longer counts")));
    assert_eq!(rows(&served.keys("")).len(), 6);
}

#[test]
fn only_keys_change_the_picture() {
    let mut served = Served::new(RecordingLimits::default());
    served.run_until(8);
    assert_eq!(rows(&served.keys("")).len(), 6);
    let detail = served.keys("j\n");
    assert!(rows(&detail).is_empty() && detail.contains("orders-0"), "{detail}");
    served.run_until(22);
    assert!(rows(&served.keys("")).is_empty());
    assert!(served.keys("\n").contains("leader epoch"));
    assert!(served.keys("\u{1b}\u{1b}").contains("▶orders-0"));
    assert!(!served.keys("\t").contains("▶orders-0"));
    assert!(served.keys("\t").contains("orders-5"));
}

#[test]
fn readme_shows_a_recording_of_the_live_table() {
    // `tui/tests/data/README.md` describes the application, whose broker b3 crashes at 13.1 s.
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../tests/data/live-table.trace.gz");
    let trace = Trace::read(Path::new(path)).expect("the trace is valid");
    let recording = Recording::new(trace, &[], Vec::new());
    let mut served = Served::replaying(recording, RecordingLimits::default());
    let (mut frames, mut texts) = (Vec::new(), String::new());
    let steps = [(9, ""), (11, "jjj"), (12, "f"), (13, "1"), (15, "\u{1b}"), (19, ""), (24, "")];
    for (second, keys) in steps {
        served.run_until(second);
        texts += &served.keys(keys);
        let buffer = served.screen.frame(Rect::new(0, 0, 104, 20));
        frames.push(TimedFrame { buffer, time: tribunal_core::Duration::from_secs(2) });
    }
    assert!(
        ["Crash b3", "b3 crashed", "no leader", "b3 not in ISR"]
            .iter()
            .all(|text| texts.contains(text))
    );
    super::assert_picture("live-table.svg", &animated_svg(&frames, 5));
}

#[test]
fn actions_of_a_row_apply_to_its_leader() {
    let mut served = Served::new(RecordingLimits::default());
    served.run_until(8);
    let menu = served.keys("jjf");
    assert!(menu.contains("Crash b3"), "{menu}");
    served.keys("1");
    let commands = served.commands.lock().expect("no thread has panicked");
    assert_eq!(*commands, [RemoteCommand::Line("crash b3".to_owned())]);
}
