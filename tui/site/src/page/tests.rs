//! Tests the web page's back end without a browser, by sending requests and checking the returned frames and links.
#![allow(clippy::indexing_slicing, reason = "a test may panic")]

use super::*;

fn ask(page: &mut Page, request: PageRequest) -> PageReply {
    let reply = page.handle(request);
    assert_eq!(reply.error, None);
    reply
}

fn open(page: &mut Page, link: &str) -> ShownFrame {
    ask(page, PageRequest::Open { link: link.to_owned() }).shown.expect("a run is shown")
}

fn press(page: &mut Page, keys: &[&str]) -> ShownFrame {
    let press = |key: &&str| ask(page, PageRequest::Key { key: (*key).to_owned(), shift: false }).shown;
    keys.iter().map(press).last().flatten().expect("a run is shown")
}

fn refused(page: &mut Page, request: PageRequest) -> PageError {
    page.handle(request).error.expect("it is refused")
}

fn text(shown: &ShownFrame) -> String {
    shown.rows.iter().map(|row| row.iter().map(|piece| piece.text.as_str()).collect::<String>() + "\n").collect()
}

/// Opens a frame's link in a new `Page`, as another browser would, and returns the resulting frame.
fn elsewhere(shown: &ShownFrame) -> ShownFrame {
    open(&mut Page::default(), &shown.link)
}

#[test]
fn a_link_shows_the_same_frame_elsewhere() {
    let mut page = Page::default();
    open(&mut page, "06-lost-ack?seed=3&set=producer.p1.acks=all");
    let shown = press(&mut page, &["ArrowRight", "ArrowRight", "3"]);
    assert!(shown.link.starts_with("06-lost-ack?seed=3&set=producer.p1.acks=all&at="), "{}", shown.link);
    assert_eq!(text(&elsewhere(&shown)), text(&shown));
    let followed = press(&mut page, &["r", "ArrowRight"]);
    assert_eq!(text(&elsewhere(&followed)), text(&followed));
}

#[test]
fn a_fault_that_was_tried_is_in_the_link() {
    let mut page = Page::default();
    open(&mut page, "00-tour?view=logs");
    let tried = press(&mut page, &["ArrowRight", "f", "Enter"]);
    assert!(tried.link.starts_with("00-tour?fault=at=") && tried.link.ends_with("&view=futures"), "{}", tried.link);
    assert_eq!(elsewhere(&tried).command, tried.command);
    // A notice about the new fault stays visible until the next key press.
    let tried = press(&mut page, &["ArrowRight"]);
    assert_eq!(text(&elsewhere(&tried)), text(&tried));
}

#[test]
fn a_question_is_opened_by_a_link_and_read_out() {
    let mut page = Page::default();
    open(&mut page, "06-lost-ack");
    let question = press(&mut page, &["n", "n"]);
    assert!(question.link.ends_with("&moment=2"), "{}", question.link);
    assert!(question.says.contains("? a: "), "{}", question.says);
    assert_eq!(text(&elsewhere(&question)), text(&question));
    assert_eq!((question.buttons[0].name.as_str(), question.buttons[0].word.as_str()), ("a", "0"));
    let answered = ask(&mut page, PageRequest::Button { name: "a".to_owned() }).shown.expect("a run is shown");
    assert!(answered.says.starts_with("Correct.") || answered.says.starts_with("The answer is not "), "{}", answered.says);
}

#[test]
fn an_edited_scenario_runs_and_travels_in_the_link() {
    let mut page = Page::default();
    open(&mut page, "06-lost-ack?set=producer.p1.acks=all");
    let story = ask(&mut page, PageRequest::Text).text.expect("the scenario has a text");
    let edited = story.replace("1.284s", "1.3s");
    assert_ne!(edited, story);
    let shown = ask(&mut page, PageRequest::Run { text: edited }).shown.expect("it runs");
    assert!(shown.command.starts_with("tribunal watch lost-ack.toml --set producer.p1.acks=all"), "{}", shown.command);
    assert!(shown.link.len() < 3_000, "{}", shown.link.len());
    assert_eq!(text(&elsewhere(&shown)), text(&shown));
    let file = ask(&mut page, PageRequest::File).save.expect("the command needs it");
    assert_eq!(Some(&file.name), shown.file.as_ref());
    assert!(file.text.contains("1.3s"));
    let back = ask(&mut page, PageRequest::Run { text: story }).shown.expect("it runs");
    assert!(back.link.starts_with("06-lost-ack?set="), "it is the story of the program again: {}", back.link);
}

#[test]
fn a_scenario_that_is_too_long_for_a_link_is_a_file() {
    let mut page = Page::default();
    // Use pseudorandom numbers so that the text does not compress well.
    let numbers =
        |count: u64| (1..count).map(|number| format!("# {:x}\n", number.wrapping_mul(0x9E37_79B9_7F4A_7C15))).collect::<String>();
    for count in [1_000, 10_000] {
        let text = format!("name = \"long\"\nduration = \"1s\"\n{}[cluster]\nbrokers = 1\n", numbers(count));
        let shown = ask(&mut page, PageRequest::Run { text: text.clone() }).shown.expect("it runs");
        assert!(shown.link.len() < 100 && shown.link_lacks.is_some(), "{}", shown.link);
        assert_eq!(ask(&mut page, PageRequest::File).save.map(|file| file.text), Some(text));
    }
}

#[test]
fn a_mistake_names_its_line_and_the_run_before_stays() {
    let mut page = Page::default();
    let before = open(&mut page, "06-lost-ack");
    let story = ask(&mut page, PageRequest::Text).text.expect("the scenario has a text");
    let wrong = story.replace("crash = ", "crush = ");
    let reply = page.handle(PageRequest::Run { text: wrong.clone() });
    let (line, from, to) = reply.error.and_then(|error| error.span).expect("a place in the text");
    assert_eq!(wrong.lines().nth(line as usize - 1).map(|line| line.starts_with("crush")), Some(true));
    let units: Vec<u16> = wrong.encode_utf16().collect();
    assert_eq!(String::from_utf16_lossy(&units[from..to]), "crush");
    assert_eq!(reply.shown.map(|shown| shown.link), Some(before.link));
}

#[test]
fn bad_links_say_what_is_wrong() {
    let mut page = Page::default();
    let mut error = |link: &str| {
        let problem = refused(&mut page, PageRequest::Open { link: link.to_owned() });
        format!("{} {}", problem.message, problem.help.unwrap_or_default())
    };
    assert!(error("06-lost-hack").contains("did you mean `06-lost-ack`"));
    assert!(error("06-lost-ack?at=999999").contains("there is no step 999999: the last step is"));
    assert!(error("06-lost-ack?view=sideways").contains("there is no view"));
    assert!(error("06-lost-ack?moment=40").contains("the guide has no stop `40`"));
    assert!(error("06-lost-ack?fault=crash=b9,at=1s").contains("b9"));
    assert!(error("mine.toml").contains("but does not contain it"));
    assert!(error("mine.toml?toml=abc").contains("corrupt"));
    assert!(error("06-lost-ack?colour=red").contains("unknown option `colour`"));
}

#[test]
fn a_run_that_grows_too_large_is_stopped() {
    let text = "name = \"flood\"\nduration = \"10000s\"\n[cluster]\nbrokers = 1\n[[topics]]\nname = \"orders\"\n\
                [[producers]]\nid = \"p1\"\ntopic = \"orders\"\nload = { rate = 900, from = \"1s\", until = \"9000s\" }\n";
    let problem = refused(&mut Page::default(), PageRequest::Run { text: text.to_owned() });
    assert!(problem.message.contains("more than 500000 events"), "{}", problem.message);
}

/// Sends a course request and returns the reply.
fn about(page: &mut Page, question: CourseRequest) -> CourseReply {
    ask(page, PageRequest::Course { about: question }).course.expect("there is an answer")
}

#[test]
fn an_exercise_is_graded_on_the_page_and_its_run_opens() {
    let mut page = Page::default();
    let CourseReply::List(exercises) = about(&mut page, CourseRequest::List) else { panic!("it is a list") };
    assert!(exercises.iter().any(|exercise| exercise.is_shop) && exercises.iter().all(|exercise| exercise.id != "06-kept"));
    let mut grade = |id: &str, text: Option<String>| {
        let CourseReply::Task(task) = about(&mut page, CourseRequest::Task { id: id.to_owned(), text, name: String::new() }) else {
            panic!("it is a task")
        };
        let question = CourseRequest::Grade { id: id.to_owned(), text: task.text, name: String::new() };
        let CourseReply::Graded(graded) = about(&mut page, question) else { panic!("it is a grade") };
        // The link must work both for a built-in scenario with the student's settings and for the student's own `shop.toml`.
        let link = graded.link.clone().expect("a run shows it");
        assert!(ask(&mut page, PageRequest::Open { link }).shown.is_some(), "{id}");
        graded
    };
    let missed = grade("00-who-leads", None);
    assert!(!missed.is_passed && missed.miss.iter().any(|(label, _)| *label == "why"), "{missed:?}");
    assert!(!grade("01-shop-office", None).is_passed);
    let answer = "faults = [{ at = \"6s\", crash = \"b2\" }, { at = \"8s\", crash = \"b1\" }]";
    let passed = grade("00-who-leads", Some(answer.to_owned()));
    assert!(passed.is_passed && passed.note.is_some(), "{passed:?}");
}

#[test]
fn the_receipt_of_the_page_is_that_of_the_program() {
    let answers = std::collections::BTreeMap::from([("06-durable".to_owned(), "[set]".to_owned())]);
    let question = CourseRequest::Receipt { name: "alice".to_owned(), answers: answers.clone() };
    let CourseReply::Receipt(file) = about(&mut Page::default(), question) else { panic!("it is a file") };
    assert_eq!(file.name, "alice.receipt.toml");
    let receipt: tribunal_course::learn::receipt::Receipt = toml::from_str(&file.text).expect("it is a receipt");
    assert_eq!(receipt, tribunal_course::learn::receipt::Receipt::with(Some("alice".to_owned()), answers.clone()));
    let problem =
        refused(&mut Page::default(), PageRequest::Course { about: CourseRequest::Receipt { name: "../x".to_owned(), answers } });
    assert!(problem.message.contains("a name may contain only letters"), "{problem:?}");
}

#[test]
fn any_request_has_an_answer() {
    let mut page = Page::default();
    for request in [
        "",
        "{}",
        "[]",
        "{\"do\":\"fly\"}",
        "{\"do\":\"key\",\"key\":\"a\",\"shift\":false}",
        "{\"do\":\"click\",\"column\":1,\"row\":-1}",
    ] {
        assert!(page.answer(request).contains("\"error\""), "{request}");
    }
    for (columns, rows) in [(0, 0), (u16::MAX, u16::MAX)] {
        ask(&mut page, PageRequest::Size { columns, rows });
        open(&mut page, "00-tour");
    }
}

#[test]
fn a_button_does_what_its_key_does() {
    let mut page = Page::default();
    let shown = open(&mut page, "06-lost-ack");
    let names: Vec<&str> = shown.buttons.iter().map(|button| button.name.as_str()).collect();
    assert!(names.contains(&"n") && names.contains(&"Tab"), "{names:?}");
    let next = ask(&mut page, PageRequest::Button { name: "→ l".to_owned() }).shown.expect("a run is shown");
    assert_ne!(next.link, shown.link);
    assert_eq!(press(&mut page, &["ArrowLeft"]).link, shown.link);
}

/// Returns the colors in the style sheet, with the dark theme first and the light theme second.
fn colours() -> Vec<(&'static str, ratatui_core::style::Color)> {
    let style = include_str!("../../page/page.css");
    let declared = style.lines().filter_map(|line| line.trim().strip_prefix("--")?.strip_suffix(';')?.split_once(": #"));
    let colour = |(name, digits)| {
        let value = u32::from_str_radix(digits, 16).expect("six digits");
        (name, ratatui_core::style::Color::from_u32(value))
    };
    declared.map(colour).collect()
}

#[test]
fn the_style_sheet_has_the_colours_of_the_theme_and_readable_light_ones() {
    use tribunal_screen::screen::theme::{ROLES, contrast};

    let colours = colours();
    let (dark, light) = colours.split_at(ROLES.len());
    assert_eq!(dark, ROLES);
    assert_eq!(light.iter().map(|(name, _)| *name).collect::<Vec<_>>(), ROLES.map(|(name, _)| name));
    let colour = |wanted: &str| light.iter().find(|(name, _)| *name == wanted).expect("every role has a colour").1;
    for role in ["text", "dim", "leader", "fault", "client", "good", "epoch-0", "epoch-1"] {
        for ground in ["ink", "bar", "here"] {
            assert!(contrast(colour(role), colour(ground)) >= 4.5, "{role} on {ground}");
        }
    }
}
