//! Steps through the guide of the `06-lost-ack` lesson, one key press at a time.
#![allow(clippy::indexing_slicing, reason = "a test may panic")]

use proptest::prelude::*;
use ratatui_core::layout::Rect;
use tribunal_core::scenario::Scenario;

use super::*;
use crate::export::Format;
use crate::screen::keys::{KeyCode, PressedKey};
use crate::screen::model::ViewKind;
use crate::screen::navigation_tests::lost_ack;
use crate::screen::tests::text;
use crate::screen::theme::Colors;
use crate::screen::{Appearance, frame, keys, snapshot, update};

fn press(model: &mut Model, pressed: &[PressedKey]) {
    for key in pressed {
        if let Some(message) = keys::message(*key, &model.overlay) {
            update(model, message);
        }
    }
}

fn chars(text: &str) -> Vec<PressedKey> {
    text.chars().map(PressedKey::Char).collect()
}

/// Returns the model at the first question.
fn at_question() -> Model {
    let mut model = lost_ack();
    model.move_to_initial_step();
    press(&mut model, &chars("nn"));
    assert_eq!(model.overlay, ScreenOverlay::Question);
    model
}

#[test]
fn answering_question_shows_links_to_steps_that_explain_answer() {
    let mut model = at_question();
    insta::assert_snapshot!("question-80x24", text(&model, (80, 24)));
    let question = model.open_question().expect("a question is open").clone();
    let ch =
        ('a'..='z').zip(&question.choices).find(|(_, choice)| **choice == question.answer.right);
    press(&mut model, &[PressedKey::Char(ch.expect("the right answer is a choice").0)]);
    assert_eq!(model.overlay, ScreenOverlay::Answer);
    insta::assert_snapshot!("answer-80x24", text(&model, (80, 24)));
    let question_step = model.cursor();
    press(&mut model, &chars("a"));
    assert_eq!(
        Some(&model.cursor()),
        question.answer.because.first(),
        "the key jumps to the step that the answer cites"
    );
    press(&mut model, &chars("N"));
    assert_eq!((model.cursor(), &model.overlay), (question_step, &ScreenOverlay::Answer));
    press(&mut model, &[PressedKey::Code(KeyCode::Enter)]);
    assert!(model.cursor() > question_step && model.overlay == ScreenOverlay::None);
}

#[test]
fn events_after_unanswered_question_are_hidden_in_every_view() {
    let mut model = at_question();
    let question_step = model.cursor();
    let full = lost_ack().recording;
    assert!(question_step < full.last());
    for view_kind in ViewKind::ALL {
        model.shows = view_kind;
        let rendered = text(&model, (200, 60));
        for later in ["violated", "crashes", "elects b1", "✖", "✗", &format!("{}", full.last())]
        {
            assert!(!rendered.contains(later), "{view_kind:?} tells `{later}`:\n{rendered}");
        }
    }
    // The timeline still spans the whole run.
    assert!(text(&model, (80, 24)).contains(&full.end().to_string()));
    for key in [PressedKey::Code(KeyCode::Right), PressedKey::Char('n')] {
        press(&mut model, &[key]);
        assert_eq!(
            (model.cursor(), &model.overlay),
            (question_step, &ScreenOverlay::Question),
            "{key:?}"
        );
        assert!(
            model.notice.as_ref().is_some_and(|notice| notice.contains("question")),
            "{:?}",
            model.notice
        );
    }
    press(&mut model, &[PressedKey::Code(KeyCode::Left)]);
    assert!(
        model.cursor() < question_step && model.overlay == ScreenOverlay::None,
        "stepping back from a question is allowed"
    );
    press(&mut model, &chars("G"));
    assert_eq!(
        (model.cursor(), &model.overlay),
        (question_step, &ScreenOverlay::Question),
        "the cursor cannot pass an open question"
    );
}

#[test]
fn user_can_type_answer_select_answer_or_skip_question() {
    let mut model = at_question();
    press(&mut model, &chars("19"));
    press(&mut model, &[PressedKey::Code(KeyCode::Backspace), PressedKey::Code(KeyCode::Enter)]);
    let reply = |model: &Model, index| match model.guide.results.get(&index) {
        Some(QuestionResult::Answered(reply)) => reply.chosen.clone(),
        other => format!("{other:?}"),
    };
    assert_eq!(reply(&model, 1), "1");
    press(&mut model, &chars("n"));
    assert_eq!(model.overlay, ScreenOverlay::Question);
    press(&mut model, &chars("z"));
    assert!(
        model.notice.as_ref().is_some_and(|notice| notice.contains("not a valid answer")),
        "{:?}",
        model.notice
    );
    press(
        &mut model,
        &[
            PressedKey::Code(KeyCode::Down),
            PressedKey::Code(KeyCode::Down),
            PressedKey::Code(KeyCode::Enter),
        ],
    );
    assert_eq!(reply(&model, 2), "no");
    press(&mut model, &chars("nnn"));
    assert!(
        model.notice.as_ref().is_some_and(|notice| notice.contains("1 of 2 answered correctly")),
        "{:?}",
        model.notice
    );

    let mut model = at_question();
    press(&mut model, &[PressedKey::Code(KeyCode::Esc)]);
    assert_eq!(model.guide.results.get(&1), Some(&QuestionResult::Skipped));
    press(&mut model, &[PressedKey::Code(KeyCode::Esc)]);
    assert!(
        !model.is_future_hidden() && model.guide.index.is_none(),
        "Esc leaves the guide when no question is open"
    );
    press(&mut model, &chars("G"));
    assert_eq!(model.cursor(), model.recording.last());
}

#[test]
fn answer_lists_steps_after_next_question_but_cannot_jump_to_them() {
    let scenario = Scenario::embedded("09-slow-poll")
        .expect("the scenario is built in")
        .expect("the scenario is valid");
    let outcome = tribunal_core::run(&scenario, scenario.seed);
    let recording =
        Recording::from_run(outcome.trace.expect("the run kept its trace"), scenario, None);
    let mut model = Model::new(Arc::new(recording));
    press(&mut model, &chars("nnb"));
    assert!(
        text(&model, (80, 24)).contains("a) 3.318s c2 is assigned orders-0"),
        "{}",
        text(&model, (80, 24))
    );
    let question_step = model.cursor();
    press(&mut model, &chars("a"));
    assert_eq!(
        model.cursor(),
        question_step,
        "steps after the next question cannot be visited yet"
    );
    assert!(
        model.notice.as_ref().is_some_and(|notice| notice.contains("after the next question")),
        "{:?}",
        model.notice
    );
}

#[test]
fn unanswered_question_prevents_forking_and_forked_run_has_no_guide() {
    let mut model = at_question();
    press(&mut model, &[PressedKey::Code(KeyCode::Left)]);
    press(&mut model, &chars("f"));
    assert_eq!(model.overlay, ScreenOverlay::None);
    assert!(
        model.notice.as_ref().is_some_and(|notice| notice.contains("question")),
        "{:?}",
        model.notice
    );
    press(&mut model, &chars("rn"));
    assert_eq!(
        (model.overlay.clone(), model.followed.is_some()),
        (ScreenOverlay::Question, false),
        "opening the guide stops following the record"
    );
    press(&mut model, &[PressedKey::Code(KeyCode::Esc), PressedKey::Code(KeyCode::Esc)]);
    press(&mut model, &chars("n"));
    press(&mut model, &[PressedKey::Code(KeyCode::Esc)]);
    assert!(!model.is_future_hidden());
    press(&mut model, &chars("f"));
    press(&mut model, &[PressedKey::Code(KeyCode::Tab), PressedKey::Code(KeyCode::Enter)]);
    assert!(model.fork.is_some(), "{:?}", model.notice);
    press(&mut model, &chars("n"));
    assert!(
        model.guide.index.is_none()
            && model.notice.as_ref().is_some_and(|notice| notice.contains("press u to undo"))
    );
    press(&mut model, &chars("un"));
    assert_eq!(model.guide.index, Some(0));
}

#[test]
fn renders_ascii_question_and_reports_missing_guide() {
    let appearance = Appearance { colours: Colors::Mono, ascii: true };
    let rendered = snapshot(&at_question(), (80, 24).into(), Format::Text, appearance);
    assert!(
        rendered.is_ascii() && rendered.contains(">a) 0") && rendered.contains("d) 3"),
        "{rendered}"
    );
    let plain = Recording::new(tribunal_tests::traces::LOST_RECORD.clone(), &[], Vec::new());
    let mut model = Model::new(Arc::new(plain));
    press(&mut model, &chars("n"));
    assert_eq!(model.notice.as_deref(), Some("this run has no guide"));
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: tribunal_tests::quick_or(2, 12),
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    #[test]
    fn random_key_presses_never_move_cursor_past_unanswered_question(
        pressed in proptest::collection::vec((0_usize..22, 60_u16..160, 16_u16..50), 1..60),
    ) {
        let codes: Vec<PressedKey> = [
            PressedKey::Code(KeyCode::Left),
            PressedKey::Code(KeyCode::Right),
            PressedKey::Code(KeyCode::Up),
            PressedKey::Code(KeyCode::Down),
            PressedKey::Code(KeyCode::Enter),
            PressedKey::Code(KeyCode::Esc),
            PressedKey::Code(KeyCode::Tab)
        ]
            .into_iter()
            .chain(chars("nnnnNabc1G g?v]"))
            .collect();
        let mut model = lost_ack();
        for (key, width, height) in pressed {
            press(&mut model, &[codes[key]]);
            let _ = frame(&model, Rect::new(0, 0, width, height));
            if model.guide.index.is_some() && let Some(open) = model.first_unanswered() {
                prop_assert!(model.cursor() <= model.recording.guide.moments[open].step);
            }
            let recording = &model.recording;
            let seen = recording.skip_link_changes(model.cursor());
            prop_assert_eq!(&model.view, &recording.course.view_at(recording.events(), seen));
        }
    }
}
