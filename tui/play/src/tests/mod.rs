//! Drives the playground through its menus, as a user does.

#![allow(clippy::indexing_slicing, reason = "a test may panic")]

mod actions;
mod challenges;
mod journal;
mod notices;
mod records;
mod screen;
mod sequences;
mod served;
mod time;

use tribunal_core::scenario::Scenario;
use tribunal_core::time::{Duration, Instant};

use crate::{Action, MenuId, Message, Playground, Setting, Severity};

/// Returns the default playground after its first record has been committed.
fn started_playground() -> Playground {
    let mut playground = Playground::default();
    playground.move_to(Instant(10_000_000));
    playground
}

impl Playground {
    /// Lets simulated time pass in small steps, so that the challenges are graded on the way.
    fn wait(&mut self, ms: u64) {
        for _ in 0..ms.div_ceil(250) {
            self.move_to(self.now().plus(Duration::from_millis(250)));
            self.grade();
        }
    }

    fn attempt(&mut self, message: Message) -> Result<(), String> {
        self.update(message);
        self.notice
            .clone()
            .filter(|(severity, _)| *severity == Severity::Bad)
            .map_or(Ok(()), |(_, reason)| Err(reason))
    }

    #[track_caller]
    fn perform(&mut self, action: Action) {
        self.attempt(Message::Act(action)).expect("the action is accepted");
    }

    #[track_caller]
    fn set(&mut self, setting: Setting, value: &str) {
        self.perform(Action::Set(setting, value.to_owned()));
        self.wait(1_000);
    }

    /// Chooses the first entry of a menu whose label and note contain `text`.
    #[track_caller]
    fn choose(&mut self, menu: &MenuId, text: &str) {
        let choices = self.menu(menu).expect("the menu exists").choices;
        let choice = choices
            .iter()
            .find(|choice| format!("{} {}", choice.label, choice.note).contains(text));
        self.attempt(
            choice.unwrap_or_else(|| panic!("no `{text}` in {choices:#?}")).message.clone(),
        )
        .expect("the choice is accepted");
    }

    /// Cuts b1 off from its followers, sends a record to its partition and crashes it.
    fn isolate_write_and_crash(&mut self) {
        self.choose(&process("b1"), "off from b2 and b3");
        self.wait(500);
        self.choose(&MenuId::Producers, "leader b1");
        self.wait(500);
        self.choose(&process("b1"), "Crash b1");
        self.wait(11_000);
    }

    /// Returns all captions up to the cursor, in order.
    fn narrative(&self) -> String {
        let captions: Vec<&str> = self.past_steps().map(|(_, caption)| caption).collect();
        captions.into_iter().rev().collect::<Vec<_>>().join("\n")
    }

    fn counts(&self) -> tribunal_screen::flow::Totals {
        self.flow().totals(&self.cursor.view)
    }

    /// Saves the session, verifies that the file reproduces it, and returns the file's scenario.
    #[track_caller]
    fn save_and_verify(&self) -> Scenario {
        let text = self.save().expect("the session can be saved").text;
        let scenario = Scenario::read(&text, "playground.toml")
            .unwrap_or_else(|error| panic!("{error}\n{text}"));
        let session = self.session().expect("the cluster is simulated");
        assert_eq!(session.failure(), None, "{text}");
        assert!(session.is_reproduced_by(&scenario), "the file replays differently:\n{text}");
        scenario
    }
}

/// Compares a picture with the one in the book.
#[allow(clippy::disallowed_methods, reason = "a contributor regenerates the pictures")]
#[track_caller]
fn assert_picture(name: &str, svg: &str) {
    let path = format!("{}/../../book/src/pictures/{name}", env!("CARGO_MANIFEST_DIR"));
    if std::env::var_os("UPDATE_BOOK").is_some() {
        std::fs::write(&path, svg).expect("the picture can be written");
    }
    assert!(
        std::fs::read_to_string(path).is_ok_and(|stored| stored == svg),
        "run this test with UPDATE_BOOK=1"
    );
}

fn process(name: &str) -> MenuId {
    MenuId::Process(name.to_owned())
}
