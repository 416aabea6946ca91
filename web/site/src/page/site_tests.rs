//! Tests the site's requests as the browser sends them, in JSON.
#![allow(clippy::indexing_slicing, reason = "a test may panic")]

use base64::Engine as _;
use serde_json::{Value, json};
use tribunal_core::Scenario;
use tribunal_core::event::Acks;
use tribunal_course::learn::Exercise;
use tribunal_course::lessons::LESSONS;

use super::Page;
use super::link::FrameLink;

const OWN_SCENARIO: &str = r#"name = "own"
duration = "3s"
cluster = { brokers = 2 }
topics = [{ name = "events" }]
producers = [{ id = "app", topic = "events", send = [{ at = "1s", key = "first" }] }]
"#;

fn items(value: &Value) -> &[Value] {
    value.as_array().unwrap_or_else(|| panic!("expected a JSON array: {value}"))
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_else(|| panic!("expected a JSON string: {value}"))
}

fn captions(walkthrough: &Value) -> Vec<&str> {
    items(&walkthrough["steps"]).iter().map(|step| text(&step["panels"][0]["caption"])).collect()
}

impl Page {
    fn ask(&mut self, request: &Value) -> Value {
        serde_json::from_str(&self.handle_json(&request.to_string())).expect("the reply is JSON")
    }

    fn try_walkthrough(&mut self, link: &str) -> Value {
        self.ask(&json!({
            "site": "walkthrough",
            "link": link,
            "viewport": { "width": 920, "height": 560 }
        }))
    }

    #[track_caller]
    fn walkthrough(&mut self, link: &str) -> Value {
        let mut reply = self.try_walkthrough(link);
        assert!(reply["error"].is_null(), "{link}: {}", reply["error"]);
        reply["walkthrough"].take()
    }

    fn upload(&mut self, name: &str, bytes: &[u8]) -> Value {
        self.ask(&json!({
            "site": "upload",
            "name": name,
            "data": base64::engine::general_purpose::STANDARD.encode(bytes)
        }))
    }

    fn exercise(&mut self, id: &str, answer: &Value, edit: &Value) -> Value {
        self.ask(&json!({ "site": "exercise", "id": id, "name": "", "text": answer, "edit": edit }))
            ["exercise"]
            .take()
    }

    fn playground(&mut self, request: &Value) -> Value {
        let viewport = json!({ "width": 920, "height": 560 });
        self.ask(&json!({
            "site": "playground",
            "request": request,
            "viewport": viewport,
            "arrangement": "automatic"
        }))
    }
}

#[test]
fn link_opens_at_its_step() {
    let mut page = Page::default();
    let steps = page.walkthrough("06-lost-ack")["steps"].take();
    assert_eq!(page.walkthrough(&format!("06-lost-ack?at={}", steps[4]["at"]))["first"], 4);
    // A step that the walkthrough omits is added, so that a link from the terminal shows what its
    // sender saw.
    let between = page.walkthrough("06-lost-ack?at=901");
    assert_eq!(
        items(&between["steps"]).iter().position(|step| step["at"] == 901).map(Value::from),
        Some(between["first"].clone())
    );
}

#[test]
fn former_animation_link_opens_same_run() {
    let mut page = Page::default();
    assert_eq!(
        page.walkthrough("picture?acks=all")["site"]["link"],
        "start?set=producer.shop.acks=all"
    );
    assert!(
        captions(&page.walkthrough("picture?cut=shop,b3@1.1s"))
            .contains(&"Bob’s order is safe on 3 brokers.")
    );
    if tribunal_tests::is_thorough() {
        assert_eq!(items(&page.walkthrough("picture/09-slow-poll?rule=2&both")["names"]).len(), 2);
    }
}

#[test]
fn lesson_links_to_its_chapter_its_exercise_and_next_lesson() {
    let exercises = Exercise::all();
    for (index, lesson) in LESSONS.iter().enumerate() {
        let (chapter, exercise, next) = super::catalog::related_to_run(lesson.name);
        let page = chapter
            .unwrap_or_else(|| panic!("{} has no chapter", lesson.name))
            .href
            .replace("book/", "")
            .replace(".html", "");
        let back = super::catalog::related_to_page(
            tribunal_book::page(&page).expect("the chapter exists").0,
        );
        assert!(
            back.iter().any(|anchor| anchor.href == format!("#{}", lesson.name)),
            "{page}: {back:?}"
        );
        assert_eq!(
            next.map(|anchor| anchor.href),
            LESSONS.get(index + 1).map(|next| format!("#{}", next.name))
        );
        let has_exercise =
            exercises.iter().any(|it| it.chapter == lesson.chapter && it.rust.is_none());
        assert_eq!(exercise.is_some(), has_exercise, "{}", lesson.name);
    }
    assert_eq!(
        super::catalog::related_to_run("13-invoices").1.map(|it| it.href).as_deref(),
        Some("#learn/13-one-invoice")
    );
}

#[test]
fn every_action_of_broker_link_and_record_opens_changed_run() {
    let mut page = Page::default();
    let original = page.walkthrough("start");
    let step = &original["steps"][2];
    let mut labels: Vec<String> = Vec::new();
    for index in items(&step["panels"][0]["picture"]["hotspots"]) {
        let hotspot = &original["hotspots"][index
            .as_u64()
            .and_then(|index| usize::try_from(index).ok())
            .expect("the index fits in a usize")];
        let reply = page.ask(&json!({
            "site": "actions",
            "link": "start",
            "at": step["at"],
            "subject": hotspot["subject"]
        }));
        for entry in items(&reply["actions"])
            .iter()
            .filter(|entry| entry["label"] != "Continue in the playground")
        {
            assert!(!text(&entry["command"]).is_empty(), "{entry}");
            if labels.len().is_multiple_of(tribunal_tests::quick_or(10, 1)) {
                assert!(
                    !page.walkthrough(text(&entry["action"]["open"]))["site"]["undo"].is_null(),
                    "{entry}"
                );
            }
            labels.push(text(&entry["label"]).to_owned());
        }
    }
    for label in ["Crash b3", "Pause shop", "Cut ", "Follow this record"] {
        assert!(labels.iter().any(|own| own.starts_with(label)), "{label}: {labels:?}");
    }
}

#[test]
fn dropped_scenario_opens_and_its_link_works_in_another_browser() {
    let mut page = Page::default();
    let utf16: Vec<u8> = "\u{feff}"
        .encode_utf16()
        .chain(OWN_SCENARIO.encode_utf16())
        .flat_map(u16::to_le_bytes)
        .collect();
    for (name, bytes) in [
        ("own.toml", OWN_SCENARIO.as_bytes()),
        ("play", OWN_SCENARIO.as_bytes()),
        ("a b?c#d&é.toml", &utf16),
    ] {
        let link = page.upload(name, bytes);
        let opened = page.walkthrough(text(&link["link"]));
        assert_eq!(
            captions(&Page::default().walkthrough(text(&opened["site"]["link"]))),
            captions(&opened),
            "{name}"
        );
    }
}

#[test]
fn downloaded_scenario_gives_the_run_of_its_link() {
    let mut page = Page::default();
    page.upload("own.toml", OWN_SCENARIO.as_bytes());
    let unchanged = page.ask(&json!({ "site": "source", "link": "own.toml" }));
    assert_eq!(unchanged["save"], json!({ "name": "own.toml", "text": OWN_SCENARIO }));

    let link = FrameLink { story: "own.toml".to_owned(), options: Vec::new() }
        .with("seed", "7".to_owned())
        .with("set", "producer.app.acks=1".to_owned())
        .with("fault", r#"at = "2s", crash = "b2""#.to_owned())
        .to_string();
    let download = page.ask(&json!({ "site": "source", "link": link }));
    assert_eq!(download["save"]["name"], "own-fork.toml");
    let source = text(&download["save"]["text"]);
    let saved = Scenario::read(source, "own-fork.toml").expect("the download is valid");
    assert_eq!(saved.seed, 7);
    assert_eq!(saved.producers[0].setup.config.acks, Acks::Leader);
    assert_eq!(saved.faults.len(), 1);

    // The editor starts from the same text, and must not add the link's fault a second time.
    let expected = page.walkthrough(&link);
    let edited = page.ask(&json!({ "site": "edit", "text": source, "link": link }));
    let edited = text(&edited["link"]);
    assert_eq!(captions(&page.walkthrough(edited)), captions(&expected));
    assert_eq!(page.ask(&json!({ "site": "source", "link": edited }))["save"]["text"], source);
}

#[test]
fn dropped_trace_keeps_its_seed() {
    let scenario = Scenario::read(OWN_SCENARIO, "own.toml").expect("the scenario is valid");
    let path = std::env::temp_dir().join(format!("tribunal-dropped-{}.trace", std::process::id()));
    tribunal_core::run(&scenario, 7)
        .trace
        .expect("the trace was kept")
        .write(&path)
        .expect("the directory is writable");
    let bytes = std::fs::read(&path).expect("the trace was written");
    std::fs::remove_file(path).expect("the trace was written");
    let mut page = Page::default();
    page.upload("own.toml", OWN_SCENARIO.as_bytes());
    assert_eq!(page.upload("failure.trace", &bytes)["link"], "failure.trace");
    assert_eq!(
        page.walkthrough("failure.trace")["steps"],
        page.walkthrough("own.toml?seed=7")["steps"]
    );
    assert_ne!(page.walkthrough("failure.trace")["steps"], page.walkthrough("own.toml")["steps"]);
    let download = page.ask(&json!({ "site": "source", "link": "failure.trace" }));
    let saved = Scenario::read(text(&download["save"]["text"]), "own.toml");
    assert_eq!(saved.expect("the download is valid").seed, 7);
    for length in [9, bytes.len() / 2, bytes.len() - 1] {
        assert!(
            text(&page.upload("cut.trace", &bytes[..length])["error"]["message"])
                .contains("cut.trace"),
            "{length} bytes"
        );
    }
}

#[test]
fn damaged_or_oversized_file_is_rejected_and_replaces_nothing() {
    use std::io::Write as _;

    let mut page = Page::default();
    page.upload("own.toml", OWN_SCENARIO.as_bytes());
    let before = page.walkthrough("own.toml");
    let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    encoder.write_all(&vec![b'#'; 33 << 20]).expect("writing to a Vec cannot fail");
    let (oversized, misspelled) = (
        encoder.finish().expect("writing to a Vec cannot fail"),
        OWN_SCENARIO.replace("brokers", "borkers"),
    );
    let files: [(&[u8], &str); 5] = [
        (b"", "neither a scenario nor a trace"),
        (b"\x89PNG\r\n\x1a\n\0\0", "neither a scenario nor a trace"),
        (b"\x1f\x8bdamaged", "is damaged"),
        (misspelled.as_bytes(), "own.toml:3"),
        (&oversized, "too large"),
    ];
    for (bytes, expected) in files {
        let reply = page.upload("own.toml", bytes);
        assert!(text(&reply["error"]["message"]).contains(expected), "{reply}");
    }
    let link = text(&before["site"]["link"]);
    assert!(!page.try_walkthrough(&link[..link.len() - 20])["error"].is_null());
    assert_eq!(page.walkthrough("own.toml"), before);
}

/// Returns the label and the value of each field.
fn fields(exercise: &Value) -> Vec<(&str, &str)> {
    items(&exercise["form"]["fields"])
        .iter()
        .map(|field| (text(&field["label"]), text(&field["value"])))
        .collect()
}

#[test]
fn every_settings_exercise_can_be_solved_through_its_fields() {
    let mut page = Page::default();
    for exercise in tribunal_tests::first_or_all(
        Exercise::all()
            .iter()
            .filter(|it| it.rust.is_none() && it.shop.is_none() && it.may.faults.is_empty()),
    ) {
        let solved = page.exercise(exercise.id, &json!(exercise.solution), &Value::Null);
        let mut current = page.exercise(exercise.id, &Value::Null, &Value::Null);
        assert!(!fields(&solved).is_empty(), "{}", exercise.id);
        for (index, (_, value)) in fields(&solved).into_iter().enumerate() {
            let options = items(&current["form"]["fields"][index]["options"]);
            assert!(
                options.is_empty() || options.contains(&json!(value)),
                "{}: {value} is not offered",
                exercise.id
            );
            current = page.exercise(
                exercise.id,
                &current["form"]["text"],
                &json!({ "set": [index, value] }),
            );
        }
        let table = |answer: &str| answer.parse::<toml::Table>().expect("the answer is TOML");
        assert_eq!(
            table(text(&current["form"]["text"])),
            table(&exercise.solution),
            "{}",
            exercise.id
        );
    }
}

#[test]
fn fault_exercise_is_solved_through_its_fields_and_wrong_answer_links_to_its_run() {
    let mut page = Page::default();
    let edit = |page: &mut Page, before: &Value, edit: Value| {
        page.exercise("00-who-leads", &before["form"]["text"], &edit)
    };
    let grade = |page: &mut Page, exercise: &Value| {
        let about = json!({
            "ask": "grade",
            "id": "00-who-leads",
            "name": "",
            "text": exercise["form"]["text"]
        });
        page.ask(&json!({ "do": "course", "about": about }))["course"]["graded"].take()
    };
    let starter = page.exercise("00-who-leads", &Value::Null, &Value::Null);
    let wrong = grade(&mut page, &starter);
    assert_eq!(wrong["is_passed"], false);
    assert!(
        captions(&page.walkthrough(text(&wrong["link"])))
            .iter()
            .any(|caption| caption.contains("b2 crashes"))
    );
    let added = edit(&mut page, &starter, json!({ "add-fault": "crash" }));
    let timed = edit(&mut page, &added, json!({ "set": [3, "8s"] }));
    assert_eq!(grade(&mut page, &timed)["is_passed"], true);
    // A value stays one value, whatever the student types.
    let typed = "\"\n[set] # ";
    assert_eq!(fields(&edit(&mut page, &timed, json!({ "set": [1, typed] })))[1].1, typed.trim());
    let restarted = edit(&mut page, &timed, json!({ "set": [2, "1s"] }));
    assert_eq!(edit(&mut page, &restarted, json!({ "set": [2, ""] }))["form"], timed["form"]);
    assert_eq!(fields(&edit(&mut page, &timed, json!({ "remove-fault": 1 }))), fields(&starter));
}

#[test]
fn passed_answer_links_to_run_with_that_answer() {
    let mut page = Page::default();
    let ids: Vec<&str> =
        tribunal_tests::first_or_all(["06-durable", "03-parcels", "01-shop-office"]).collect();
    for exercise in Exercise::all().iter().filter(|it| ids.contains(&it.id)) {
        let solution = page.ask(&json!({
            "do": "course",
            "about": { "ask": "solution", "id": exercise.id, "name": "" }
        }));
        let mut answer = text(&solution["course"]["words"]).to_owned();
        // The solution of a shop exercise is a list of replacements.
        if exercise.shop.is_some() {
            let starter =
                text(&page.exercise(exercise.id, &Value::Null, &Value::Null)["form"]["text"])
                    .to_owned();
            let changes =
                answer.split("# Replace\n").filter_map(|change| change.split_once("\n# with\n"));
            answer = changes.fold(starter, |file, (old, new)| file.replace(old, new.trim_end()));
        }
        let about = json!({ "ask": "grade", "id": exercise.id, "name": "", "text": answer });
        let graded =
            page.ask(&json!({ "do": "course", "about": about }))["course"]["graded"].take();
        assert_eq!(graded["is_passed"], true, "{}", exercise.id);
        let command = page.walkthrough(text(&graded["link"]))["command"].take();
        assert!(
            ["min.insync.replicas=2", "max.poll.records=3", "shop.toml"]
                .iter()
                .any(|it| text(&command).contains(it)),
            "{command}"
        );
    }
}

#[test]
fn stored_answer_that_form_cannot_show_stays_unchanged() {
    for answer in ["faults = [{ at = \"6s\", crash = \"b2\" }]", "[[faults\nunfinished"] {
        let exercise =
            Page::default().exercise("00-who-leads", &json!(answer), &json!({ "set": [0, "1s"] }));
        assert_eq!((text(&exercise["form"]["text"]), fields(&exercise)), (answer, Vec::new()));
    }
}

#[test]
fn every_action_in_playground_shows_its_command() {
    let mut page = Page::default();
    page.playground(&json!({ "open": { "link": "play" } }));
    page.playground(&json!({ "message": "send" }));
    let view = page.playground(&json!({ "message": "forward" }))["playground"].take();
    let mut actions = 0;
    for hotspot in items(&view["hotspots"]) {
        let reply = page.playground(&json!({ "actions": hotspot["subject"] }));
        for entry in items(&reply["actions"])
            .iter()
            .filter(|entry| !entry["action"]["message"]["act"].is_null())
        {
            assert!(!text(&entry["command"]).is_empty(), "{entry}");
            actions += 1;
        }
    }
    assert!(actions > 30, "{actions}");
}

#[test]
fn damaged_stored_session_starts_new_one_and_says_so() {
    let journals = [
        json!("text"),
        json!({ "actions": [[1, "fly"]] }),
        json!({ "actions": [[u64::MAX, { "crash": "b9" }]] }),
    ];
    for journal in tribunal_tests::first_or_all(journals) {
        let reply =
            Page::default().playground(&json!({ "open": { "link": "play", "journal": journal } }));
        assert!(
            text(&reply["playground"]["unrestored"]).contains("could not be restored"),
            "{journal}"
        );
    }
}
