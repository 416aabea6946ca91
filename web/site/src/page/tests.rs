//! Tests the web page's back end without a browser, by sending requests and checking the returned
//! frames and links.
#![allow(clippy::indexing_slicing, reason = "a test may panic")]

use super::*;

fn send(page: &mut Page, request: PageRequest) -> PageReply {
    let reply = page.handle(request);
    assert_eq!(reply.error, None);
    reply
}

fn open(page: &mut Page, link: &str) -> RenderedFrame {
    send(page, PageRequest::Open { link: link.to_owned() }).shown.expect("a run is shown")
}

fn press(page: &mut Page, keys: &[&str]) -> RenderedFrame {
    let press =
        |key: &&str| send(page, PageRequest::Key { key: (*key).to_owned(), shift: false }).shown;
    keys.iter().map(press).last().flatten().expect("a run is shown")
}

fn expect_error(page: &mut Page, request: PageRequest) -> PageError {
    page.handle(request).error.expect("the request is rejected")
}

fn text(frame: &RenderedFrame) -> String {
    frame
        .rows
        .iter()
        .map(|row| row.iter().map(|span| span.text.as_str()).collect::<String>() + "\n")
        .collect()
}

/// Opens a frame's link in a new `Page`, as another browser would, and returns the resulting frame.
fn open_in_new_page(frame: &RenderedFrame) -> RenderedFrame {
    open(&mut Page::default(), &frame.link)
}

#[test]
fn opening_shared_link_restores_same_screen() {
    let mut page = Page::default();
    open(&mut page, "06-lost-ack?seed=3&set=producer.shop.acks=all");
    let frame = press(&mut page, &["ArrowRight", "ArrowRight", "3"]);
    assert!(
        frame.link.starts_with("06-lost-ack?seed=0x3&set=producer.shop.acks=all&at="),
        "{}",
        frame.link
    );
    assert_eq!(text(&open_in_new_page(&frame)), text(&frame));
    let followed = press(&mut page, &["r", "ArrowRight"]);
    assert_eq!(text(&open_in_new_page(&followed)), text(&followed));
}

#[test]
fn link_includes_injected_fault() {
    let mut page = Page::default();
    open(&mut page, "00-tour?view=logs");
    let forked = press(&mut page, &["ArrowRight", "f", "Enter"]);
    assert!(
        forked.link.starts_with("00-tour?fault=at=") && forked.link.ends_with("&view=logs"),
        "{}",
        forked.link
    );
    assert_eq!(open_in_new_page(&forked).command, forked.command);
    // A notice about the new fault stays visible until the next key press.
    let forked = press(&mut page, &["ArrowRight"]);
    assert_eq!(text(&open_in_new_page(&forked)), text(&forked));
}

#[test]
fn link_to_question_reopens_it_and_alt_text_lists_its_choices() {
    let mut page = Page::default();
    open(&mut page, "06-lost-ack");
    let question = press(&mut page, &["n", "n"]);
    assert!(question.link.ends_with("&moment=2"), "{}", question.link);
    assert!(question.says.contains("? a: "), "{}", question.says);
    assert_eq!(text(&open_in_new_page(&question)), text(&question));
    assert_eq!((question.buttons[0].name.as_str(), question.buttons[0].word.as_str()), ("a", "0"));
    let answered = send(&mut page, PageRequest::Button { name: "a".to_owned() })
        .shown
        .expect("a run is shown");
    assert!(
        answered.says.starts_with("Correct.") || answered.says.starts_with("Incorrect."),
        "{}",
        answered.says
    );
}

#[test]
fn edited_scenario_runs_and_is_encoded_in_shared_link() {
    let mut page = Page::default();
    open(&mut page, "06-lost-ack?set=producer.shop.acks=all");
    let source =
        send(&mut page, PageRequest::Text).text.expect("the reply has the scenario's source");
    let edited = source.replace("1.284s", "1.3s");
    assert_ne!(edited, source);
    let frame =
        send(&mut page, PageRequest::Run { text: edited }).shown.expect("the scenario runs");
    assert!(
        frame.command.starts_with("tribunal watch lost-ack.toml --set producer.shop.acks=all"),
        "{}",
        frame.command
    );
    assert!(frame.link.len() < 3_000, "{}", frame.link.len());
    assert_eq!(text(&open_in_new_page(&frame)), text(&frame));
    let file = send(&mut page, PageRequest::File).save.expect("the reply has a file to save");
    assert_eq!(Some(&file.name), frame.file.as_ref());
    assert!(file.text.contains("1.3s"));
    let back = send(&mut page, PageRequest::Run { text: source }).shown.expect("the scenario runs");
    assert!(
        back.link.starts_with("06-lost-ack?set="),
        "the link names the built-in scenario again: {}",
        back.link
    );
}

#[test]
fn oversized_scenario_is_offered_as_file() {
    let mut page = Page::default();
    // Use pseudorandom numbers so that the text does not compress well.
    let numbers = |count: u64| {
        (1..count)
            .map(|number| format!("# {:x}\n", number.wrapping_mul(0x9E37_79B9_7F4A_7C15)))
            .collect::<String>()
    };
    for count in [1_000, 10_000] {
        let text = format!(
            "name = \"long\"\nduration = \"1s\"\nprofile = \"fast\"\n{}[cluster]\nbrokers = 1\n",
            numbers(count)
        );
        let frame = send(&mut page, PageRequest::Run { text: text.clone() })
            .shown
            .expect("the scenario runs");
        assert!(frame.link.len() < 100 && frame.link_lacks.is_some(), "{}", frame.link);
        assert_eq!(send(&mut page, PageRequest::File).save.map(|file| file.text), Some(text));
    }
}

#[test]
fn error_reports_line_and_keeps_previous_run() {
    let mut page = Page::default();
    let before = open(&mut page, "06-lost-ack");
    let source =
        send(&mut page, PageRequest::Text).text.expect("the reply has the scenario's source");
    let invalid = source.replace("crash = ", "crush = ");
    let reply = page.handle(PageRequest::Run { text: invalid.clone() });
    let (line, from, to) =
        reply.error.and_then(|error| error.span).expect("the error has a source span");
    assert_eq!(
        invalid.lines().nth(line as usize - 1).map(|line| line.starts_with("crush")),
        Some(true)
    );
    let units: Vec<u16> = invalid.encode_utf16().collect();
    assert_eq!(String::from_utf16_lossy(&units[from..to]), "crush");
    assert_eq!(reply.shown.map(|frame| frame.link), Some(before.link));
}

#[test]
fn link_of_another_revision_has_a_notice() {
    let notice = |link: &str| {
        let link = link::FrameLink::parse(link).expect("the link is valid");
        let model = run::open(&link, &mut run::ScenarioSources::new()).expect("the link opens");
        run::replay_note(&link, &model.recording).is_some_and(|note| note.contains("dc5075f9"))
    };
    assert!(notice("06-lost-ack?seed=3&revision=14"));
    assert!(notice("06-lost-ack?fingerprint=3f9a-14-7c01be"));
    assert!(!notice(&format!("06-lost-ack?seed=3&revision={}", tribunal_core::trace::REVISION)));
}

#[test]
fn failing_seed_leads_to_a_link_that_contains_its_example() {
    let full = "safe-settings?seed=7&set=producer.shop.acks%3D1";
    let request = serde_json::json!({ "site": "example", "link": full }).to_string();
    let reply = Page::default().handle_json(&request);
    let reply: serde_json::Value = serde_json::from_str(&reply).expect("the reply is JSON");
    let link = reply.get("link").and_then(|link| link.as_str()).expect("the run has an example");

    let mut page = Page::default();
    open(&mut page, link);
    let ending = text(&press(&mut page, &["End"]));
    assert!(ending.contains("safe-settings-lost-record") && ending.contains("FAILED"), "{ending}");
}

#[test]
fn reports_invalid_links() {
    let mut page = Page::default();
    let mut error = |link: &str| {
        let problem = expect_error(&mut page, PageRequest::Open { link: link.to_owned() });
        format!("{} {}", problem.message, problem.help.unwrap_or_default())
    };
    assert!(error("06-lost-hack").contains("did you mean `06-lost-ack`"));
    assert!(error("06-lost-ack?at=999999").contains("there is no step 999999: the last step is"));
    assert!(error("06-lost-ack?view=sideways").contains("there is no view"));
    assert!(error("06-lost-ack?moment=40").contains("the guide has no stop `40`"));
    assert!(error("06-lost-ack?fault=crash=b9,at=1s").contains("b9"));
    assert!(error("06-lost-ack?revision=x").contains("invalid revision"));
    assert!(error("mine.toml").contains("drop the file"));
    assert!(error("mine.toml?toml=abc").contains("corrupt"));
    assert!(error("06-lost-ack?colour=red").contains("unknown option `colour`"));
}

#[test]
#[ignore = "slow"]
fn aborts_oversized_run() {
    let text = "name = \"flood\"\nduration = \"10000s\"\nprofile = \"fast\"\n[cluster]\n\
                brokers = 1\n[[topics]]\nname = \"orders\"\n[[producers]]\nid = \"p1\"\n\
                topic = \"orders\"\nload = { rate = 900, from = \"1s\", until = \"9000s\" }\n";
    let problem = expect_error(&mut Page::default(), PageRequest::Run { text: text.to_owned() });
    assert!(problem.message.contains("more than 500000 events"), "{}", problem.message);
}

/// Sends a course request and returns the reply.
fn course_request(page: &mut Page, request: CourseRequest) -> CourseReply {
    send(page, PageRequest::Course { about: request })
        .course
        .expect("the reply has a course response")
}

#[test]
fn grades_exercise_and_opens_its_run() {
    let mut page = Page::default();
    let CourseReply::List(exercises) = course_request(&mut page, CourseRequest::List) else {
        panic!("expected `CourseReply::List`")
    };
    assert!(
        exercises.iter().any(|exercise| exercise.is_shop)
            && exercises.iter().all(|exercise| exercise.id != "06-kept")
    );
    let mut grade = |id: &str, text: Option<String>| {
        let CourseReply::Task(task) = course_request(
            &mut page,
            CourseRequest::Task { id: id.to_owned(), text, name: String::new() },
        ) else {
            panic!("expected a task reply")
        };
        let request =
            CourseRequest::Grade { id: id.to_owned(), text: task.text, name: String::new() };
        let CourseReply::Graded(graded) = course_request(&mut page, request) else {
            panic!("expected `CourseReply::Graded`")
        };
        // The link must work both for a built-in scenario with the student's settings and for the
        // student's own `shop.toml`.
        let link = graded.link.clone().expect("the grade links to a run");
        assert!(send(&mut page, PageRequest::Open { link }).shown.is_some(), "{id}");
        graded
    };
    let failed = grade("00-who-leads", None);
    assert!(
        !failed.is_passed && failed.miss.iter().any(|(label, _)| *label == "hint"),
        "{failed:?}"
    );
    if tribunal_tests::is_thorough() {
        assert!(!grade("01-shop-office", None).is_passed);
    }
    let answer = "faults = [{ at = \"6s\", crash = \"b2\" }, { at = \"8s\", crash = \"b1\" }]";
    let passed = grade("00-who-leads", Some(answer.to_owned()));
    assert!(passed.is_passed && passed.note.is_some(), "{passed:?}");
}

#[test]
fn web_page_creates_same_submission_file_as_cli() {
    let answers = std::collections::BTreeMap::from([("06-durable".to_owned(), "[set]".to_owned())]);
    let request = CourseRequest::Receipt { name: "alice".to_owned(), answers: answers.clone() };
    let CourseReply::Receipt(file) = course_request(&mut Page::default(), request) else {
        panic!("expected `CourseReply::Receipt`")
    };
    assert_eq!(file.name, "alice.receipt.toml");
    let submission: tribunal_course::learn::submission::Submission =
        toml::from_str(&file.text).expect("the file is a valid receipt");
    assert_eq!(
        submission,
        tribunal_course::learn::submission::Submission::new(
            Some("alice".to_owned()),
            answers.clone()
        )
    );
    let problem = expect_error(
        &mut Page::default(),
        PageRequest::Course { about: CourseRequest::Receipt { name: "../x".to_owned(), answers } },
    );
    assert!(problem.message.contains("a name may contain only words"), "{problem:?}");
}

#[test]
fn every_request_gets_response() {
    let mut page = Page::default();
    for request in [
        "",
        "{}",
        "[]",
        "{\"do\":\"fly\"}",
        "{\"do\":\"key\",\"key\":\"a\",\"shift\":false}",
        "{\"do\":\"click\",\"column\":1,\"row\":-1}",
    ] {
        assert!(page.handle_json(request).contains("\"error\""), "{request}");
    }
    for (columns, rows) in [(0, 0), (u16::MAX, u16::MAX)] {
        send(&mut page, PageRequest::Size { columns, rows });
        open(&mut page, "00-tour");
    }
}

#[test]
fn clicking_button_has_same_effect_as_pressing_its_key() {
    let mut page = Page::default();
    let frame = open(&mut page, "06-lost-ack");
    let names: Vec<&str> = frame.buttons.iter().map(|button| button.name.as_str()).collect();
    assert!(names.iter().filter(|it| **it == "Tab").count() == 1, "{names:?}");
    let next = send(&mut page, PageRequest::Button { name: "→ l".to_owned() })
        .shown
        .expect("a run is shown");
    assert_ne!(next.link, frame.link);
    assert_eq!(press(&mut page, &["ArrowLeft"]).link, frame.link);
}

/// Returns the colors in the style sheet, with the dark theme first and the light theme second.
fn colours() -> Vec<(&'static str, ratatui_core::style::Color)> {
    let style = include_str!("../../page/terminal.css");
    let declared = style
        .lines()
        .filter_map(|line| line.trim().strip_prefix("--")?.strip_suffix(';')?.split_once(": #"));
    let colour = |(name, digits)| {
        let value = u32::from_str_radix(digits, 16).expect("the color is hexadecimal");
        (name, ratatui_core::style::Color::from_u32(value))
    };
    declared.map(colour).collect()
}

#[test]
fn style_sheet_matches_theme_with_enough_contrast() {
    use tribunal_screen::screen::theme::{ROLES, contrast};

    let colours = colours();
    let (dark, light) = colours.split_at(ROLES.len());
    assert_eq!(dark, ROLES);
    assert_eq!(
        light.iter().map(|(name, _)| *name).collect::<Vec<_>>(),
        ROLES.map(|(name, _)| name)
    );
    let colour = |wanted: &str| {
        light.iter().find(|(name, _)| *name == wanted).expect("every role has a color").1
    };
    for role in ["text", "dim", "leader", "fault", "client", "good", "epoch-0", "epoch-1"] {
        for background in ["ink", "bar", "here"] {
            assert!(contrast(colour(role), colour(background)) >= 4.5, "{role} on {background}");
        }
    }
}
