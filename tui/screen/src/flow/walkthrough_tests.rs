//! Tests the walkthroughs, the timers and the actions on objects.

#![allow(clippy::indexing_slicing, reason = "a test may panic")]

use tribunal_core::event::{
    ClientFact, ControllerFact, Fact, GroupFact, LeaveReason, ReplicaFact, SettleReason, ShareFact,
};
use tribunal_core::ids::Step;

use super::StepKind;
use super::layout_tests::EXHIBITS;
use super::tests::{RUNS, generated, read, row, screen, walk};
use crate::screen::command::Command;
use crate::screen::model::Exit;
use crate::screen::tests::text;
use crate::screen::{Model, ScreenMessage, ViewKind, update};

fn after(model: &Model, messages: impl IntoIterator<Item = ScreenMessage>) -> Model {
    let mut model = model.clone();
    messages.into_iter().for_each(|message| update(&mut model, message));
    model
}

#[test]
fn every_exhibit_has_an_introduction_and_an_ending_and_repeats_no_caption() {
    let mut unknown: Vec<&&str> = Vec::new();
    for (name, model) in EXHIBITS.iter() {
        let steps = Vec::from_iter(model.shown_steps());
        assert_eq!(
            (steps[0].0.step, steps[0].0.kind),
            (model.cursor(), StepKind::Opening),
            "{name}"
        );
        assert!(steps.len() <= 40 && steps.windows(2).all(|pair| pair[0].1 != pair[1].1), "{name}");
        let ending = text(&after(model, [ScreenMessage::End]), (80, 24));
        assert!(
            after(model, [ScreenMessage::End]).ending()[0].0 == "Problem"
                && ending.contains("\n Cause "),
            "{name}:\n{ending}"
        );
        assert!(
            model.flow().declared_ending().is_some() && !ending.contains("\n Result "),
            "{name}"
        );
        unknown.extend(ending.contains("cause is unknown").then_some(name));
    }
    assert!(unknown.is_empty(), "{unknown:?}");
}

#[test]
fn seed_with_random_faults_shows_the_offsets_of_its_loss() {
    let scenario = tribunal_core::Scenario::embedded("storm")
        .expect("the scenario is built in")
        .and_then(|it| it.with_seed(5))
        .expect("the scenario is valid");
    let model = read(&scenario.text);
    assert!(
        model.step_number().1 < 20
            && after(&model, [ScreenMessage::Command(Command::AllSteps)]).step_number().1 > 100
    );
    let ending = text(&after(&model, [ScreenMessage::End]), (80, 24));
    assert!(
        ending.contains(" audit-0 ")
            && row(&ending, " 186 ").contains(" 187 ")
            && row(&ending, "✗ lost").contains("k3#")
            && row(&ending, "Result").contains("PASSED")
            && row(&ending, "Data loss").contains("offset 187"),
        "{ending}"
    );
}

#[test]
fn record_in_progress_at_a_reset_is_not_drawn_as_skipped() {
    let (mut model, _) = walk(&generated("r19-sent-to-a-follower"))
        .find(|(_, caption)| caption.contains("resets it to offset 5"))
        .expect("the consumer resets its position");
    model.selection.figure = Some(tribunal_core::scenario::FigureKind::Commits);
    let reset = text(&model, (100, 30));
    assert!(row(&reset, "skip  ").contains("✓ skip skip skip"), "{reset}");
    assert!(reset.contains("3 skipped"), "{reset}");
}

#[test]
fn reset_skips_only_the_records_that_poll_has_not_returned() {
    let ending =
        text(&after(&generated("r19-sent-to-a-follower"), [ScreenMessage::End]), (100, 30));
    assert!(
        ending.contains("3 skipped") && ending.contains("warehouse skipped 3 acknowledged"),
        "{ending}"
    );
}

#[test]
fn fault_at_time_zero_does_not_add_the_startup_to_the_walkthrough() {
    let model = read(include_str!("../../../../tests/data/scenarios/c9-stuck-group.toml"));
    let kinds = Vec::from_iter(model.shown_steps().map(|(step, _)| step.kind));
    assert!(
        kinds.contains(&StepKind::Fault) && !kinds.contains(&StepKind::Controller),
        "{kinds:?}"
    );
}

#[test]
fn ending_tries_the_fix_and_leads_to_the_next_lesson() {
    let ending = after(&RUNS["06-lost-ack"], [ScreenMessage::End]);
    let fixed = after(&ending, [ScreenMessage::Command(Command::TryFix)]);
    assert_eq!((ending.recording.result.lost, fixed.recording.result.lost), (1, 0));
    let start = after(&fixed, [ScreenMessage::Start]);
    let end = after(&start, vec![ScreenMessage::BeatForward; start.step_number().1 - 1]);
    let pair = text(&end, (80, 24));
    assert_eq!(row(&pair, "shop acks=1"), "shop acks=1 ✗ 1 record lost.");
    assert_eq!(row(&pair, "shop acks=all"), "shop acks=all ✓ No record lost.");
    assert!(pair.contains("Both runs have ended"), "{pair}");
    assert_eq!(
        (text(&start, (80, 24)).matches("✗Bob").count(), pair.matches("✗Bob").count()),
        (0, 1)
    );
    assert_eq!(text(&after(&end, [ScreenMessage::Show(ViewKind::Futures)]), (80, 24)), pair);
    assert_eq!(
        after(&ending, [ScreenMessage::Command(Command::Leave(Exit::NextLesson))]).exit,
        Exit::NextLesson
    );
}

#[test]
fn action_on_selected_object_continues_the_run_and_escape_goes_back() {
    let selected = after(
        &RUNS["05-pull"],
        [
            ScreenMessage::Command(Command::AllSteps),
            ScreenMessage::BeatForward,
            ScreenMessage::SelectNext,
            ScreenMessage::SelectNext,
        ],
    );
    assert!(text(&selected, (80, 24)).contains("┏ b2"));
    let crashed = after(&selected, [ScreenMessage::Open, ScreenMessage::Accept]);
    assert!(
        crashed.is_paired() && text(&crashed, (120, 40)).matches("✖ crashed").count() == 1,
        "{}",
        text(&crashed, (120, 40))
    );
    let restored = after(&crashed, [ScreenMessage::Close, ScreenMessage::Close]);
    assert!(restored.fork.is_none() && restored.cursor() == selected.cursor());
}

#[test]
fn timer_is_full_when_its_timeout_takes_effect() {
    type Expiry = fn(&Fact) -> bool;
    let cases: [(&str, &str, Expiry); 5] = [
        ("crash = 'b3'", "b3's session", |fact| {
            matches!(fact, Fact::Controller(ControllerFact::BrokerFenced { .. }))
        }),
        ("crash = 'c'", "session", |fact| {
            matches!(
                fact,
                Fact::Group(GroupFact::MemberLeft { why: LeaveReason::SessionExpired, .. })
            )
        }),
        ("cut = ['b1', 'b2'], heal = 'never'", "replica lag", |fact| {
            matches!(fact, Fact::Replica(ReplicaFact::IsrProposed { .. }))
        }),
        ("pause = 'w', resume-after = '5s'", "record lock", |fact| {
            matches!(
                fact,
                Fact::Share(ShareFact::RecordsSettled { why: SettleReason::LockExpired, .. })
            )
        }),
        ("", "poll interval", |fact| matches!(fact, Fact::Client(ClientFact::PollOverdue { .. }))),
    ];
    for (fault, name, is_expiry) in cases {
        let scenario = format!(
            "name = 'timers'\nprofile = 'fast'\nduration = '10s'\ncluster = {{ \
             brokers = 3 }}
             topics = [{{ name = 't', assignment = [[1, 2, 3]] }}]
             producers = [{{ id = 'p', topic = 't', load = {{ from = '1s', until = '9s', rate = 10 \
             }} }}]
             consumers = [{{ id = 'c', group = 'g', topics = ['t'] }},
                          {{ id = 'w', share-group = 's', topics = ['t'], processing = {{ \
             per-record = '100ms' }} }}]
             faults = [{{ at = '4.05s', {fault} }}]"
        );
        let mut model =
            if fault.is_empty() { RUNS["09-slow-poll"].clone() } else { read(&scenario) };
        let percent = |model: &Model| {
            let diagram =
                model.snapshot_at_cursor().diagram(&model.flow_options((80, 18)), model.selection);
            diagram
                .timers()
                .find(|timer| timer.name.text() == name)
                .map(|timer| timer.elapsed.0 * 100 / timer.limit.0)
        };
        assert_eq!(percent(&model), None, "{name}");
        let expiry = model
            .recording
            .events()
            .iter()
            .find(|event| event.step > model.cursor() && is_expiry(&event.fact))
            .expect(name)
            .step;
        model.move_to(Step(expiry.0 - 1));
        // The leader checks the lag of its followers twice per limit, and the controller checks the
        // sessions eight times.
        let latest = if name == "replica lag" { 155 } else { 115 };
        assert!(
            percent(&model).is_some_and(|percent| (85..=latest).contains(&percent)),
            "{name}: {:?}",
            percent(&model)
        );
    }
}

#[test]
fn quorum_shows_votes_and_logs() {
    let vote = screen("08-three-controllers", "k3 votes for k2");
    assert!(
        ["votes ●●○", "voted for k2", "log end 18", "timeout ", "◀┐"]
            .iter()
            .all(|part| vote.contains(part)),
        "{vote}"
    );
}

#[test]
fn header_names_differences_from_kafka() {
    let header = |model: &Model| text(model, (120, 32)).lines().take(2).collect::<String>();
    assert!(header(&RUNS["07-truncate-hw"]).contains("variant: truncation=high-watermark"));
    assert!(header(&RUNS["09-slow-poll"]).contains("short timeouts"));
    assert!(!header(&RUNS["00-tour"]).contains("timeouts"));
}

#[test]
fn panels_open_only_on_request() {
    let model = after(&RUNS["08-cut-leader"], [ScreenMessage::BeatForward]);
    for panel in ["╭ Steps", " inspector ╮", "╭ Graphs"] {
        assert!(
            text(&after(&model, [ScreenMessage::Command(Command::Inspect)]), (200, 60))
                .contains(panel)
                && !text(&model, (200, 60)).contains(panel),
            "{panel}"
        );
    }
    assert!(
        text(&after(&model, [ScreenMessage::Command(Command::Inspect)]), (80, 24))
            .contains("UnderReplicatedPartitions")
    );
    assert!(
        text(&after(&model, [ScreenMessage::Show(ViewKind::Story)]), (80, 24)).contains("╭ Steps")
    );
}
