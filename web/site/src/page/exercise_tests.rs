//! Tests the exercise panel's requests, and the feedback that they share with the terminal.
#![allow(clippy::indexing_slicing, reason = "a test may panic")]

use serde_json::{Value, json};
use tribunal_core::trace::fingerprint::RunDigest;
use tribunal_course::learn::shop::ShopStage;
use tribunal_course::learn::{Exercise, Pack, StudentAnswer, grade, text};

use super::Page;
use super::answer_form::{AnswerForm, FormEdit};
use super::course::Course;
use super::link::FrameLink;
use super::run::{ScenarioSources, modified_scenario, record};

fn ask(request: &Value) -> Value {
    serde_json::from_str(&Page::default().handle_json(&request.to_string()))
        .expect("the reply is JSON")
}

fn graded(id: &str, answer: &str) -> Value {
    ask(&json!({ "site": "grade", "id": id, "name": "", "text": answer }))["grade"].take()
}

/// Checks that each goal's picture and link show the run that the grader has evaluated.
fn assert_shows_graded_runs(course: &mut Course, id: &str, name: &str, answer: &str) {
    // Some wrong answers are rejected before any run.
    let Ok(graded) = course.graded(id, name, answer) else { return };
    for goal in graded.goals_with_runs() {
        let case = format!("goal {goal} of {id} for `{name}` with {answer}");
        let (run, figure) = (graded.run(goal).expect(&case), graded.figure(goal).expect(&case));
        assert_eq!(figure.outcome().hash, run.hash, "{case}");

        let view = json!(graded.draw(Some(goal), None, 800).expect(&case));
        assert_eq!(view["step"], view["mark"], "{case}");
        if let Some(gauge) = &graded.evidence[goal].gauge {
            let reading = format!("{}: {} {}", gauge.subject, gauge.value, gauge.unit);
            assert_eq!(view["reading"], graded.words.apply(reading.trim_end()), "{case}");
        }
        let reported = graded.report.goals[goal].miss.as_ref().and_then(|miss| miss.run.as_ref());
        if let Some(reported) = reported {
            assert_eq!(run.spec().seed, reported.seed, "{case}");
            assert!(run.spec().at.is_none() || reported.at == figure.marked_step(), "{case}");
        }
        if Some(goal) == graded.main_goal() {
            let mut texts = ScenarioSources::new();
            let link = graded.link(goal, &mut texts).expect(&case).to_string();
            let link = FrameLink::parse(&link).expect(&case);
            let (scenario, seed) = modified_scenario(&link, &mut texts).expect(&case);
            let opened = record(scenario, Some(seed)).expect(&case);
            let digests = [opened.events(), figure.outcome().events()];
            let [opened, drawn] = digests.map(|events| RunDigest::from_events(events).value());
            assert_eq!(opened, drawn, "{case}");
        }
    }
}

#[test]
fn picture_and_link_show_graded_run() {
    for name in tribunal_tests::first_or_all(["Alice Müller-Smith", "", "bob"]) {
        let mut course = Course::default();
        let all = course.exercises(name).expect("the course is valid");
        for exercise in tribunal_tests::sample(all.iter(), 12) {
            let starter = super::course::task(exercise, None).text;
            if !exercise.is_on_call() {
                super::graded_answer::draw_opening(exercise, &starter, 800).expect(exercise.id);
            }
            let mut solution = exercise.solution.clone();
            // The solution of a shop exercise is a list of replacements.
            if let Some(changes) = exercise.shop.as_ref().map(ShopStage::solution) {
                let changes = changes.split("# Replace\n");
                let changes = changes.filter_map(|change| change.split_once("\n# with\n"));
                solution = changes
                    .fold(starter.clone(), |file, (old, new)| file.replace(old, new.trim_end()));
            }
            let wrong = exercise.wrong.iter().take(3).map(|wrong| &wrong.answer);
            for answer in wrong.chain([&starter, &solution]) {
                assert_shows_graded_runs(&mut course, exercise.id, name, answer);
            }
            let right = course.graded(exercise.id, name, &solution).expect(exercise.id);
            // The seed of a solution lies outside a named student's range, so it gets no run.
            let is_foreign = exercise.may.seed && !name.is_empty();
            assert!(is_foreign || right.main_goal().is_some(), "{}", exercise.id);
        }
    }
}

/// Returns the names of clients and counters, such as `p1` and `reads-lost`, that a text contains.
fn internal_names<'a>(text: &'a str, exercise: &Exercise) -> Vec<&'a str> {
    let is_client = |word: &str| {
        word.strip_prefix(['p', 'c']).is_some_and(|number| number.parse::<u8>().is_ok())
    };
    let is_counter = |word: &str| {
        word.contains('-') && exercise.goals.iter().any(|goal| goal.counts.contains_key(word))
    };
    let words = text.split(|letter: char| !letter.is_alphanumeric() && !"-.".contains(letter));
    let words = words.map(|word| word.trim_end_matches('.'));
    words.filter(|word| is_client(word) || is_counter(word)).collect()
}

#[test]
fn feedback_uses_words_of_task() {
    let mut problems = std::collections::BTreeSet::new();
    let all = Course::default().exercises("").expect("the course is valid");
    for exercise in tribunal_tests::sample(all.iter(), 12) {
        let starter = super::course::task(exercise, None).text;
        let known = internal_names(&exercise.task, exercise);
        for answer in exercise.wrong.iter().map(|wrong| &wrong.answer).chain([&starter]) {
            let grade = graded(exercise.id, answer);
            let rows = grade["graded"]["miss"].as_array().into_iter().flatten();
            let shown = rows.filter(|row| ["found", "cause"].iter().any(|label| row[0] == *label));
            let gauges = grade["gauges"].as_array().into_iter().flatten();
            let texts = shown.map(|row| &row[1]).chain(gauges.map(|gauge| &gauge["subject"]));
            for text in texts.filter_map(Value::as_str) {
                if internal_names(text, exercise).iter().any(|name| !known.contains(name)) {
                    problems.insert(format!("{}: {text}", exercise.id));
                }
            }
        }
    }
    assert!(problems.is_empty(), "{problems:#?}");
}

#[test]
fn picture_has_records_of_verdict() {
    let drawn = |id: &str, text: &str, is_graded: bool| {
        let request = json!({
            "site": "exercise-figure", "id": id, "name": "", "text": text,
            "is_graded": is_graded, "width": 900
        });
        ask(&request)["exercise_figure"]["parts"].to_string()
    };
    let opening = drawn("01-start-offset", "", false);
    assert!(opening.contains("Heidi") && !opening.contains("empty"), "{opening}");
    let answer = "set = { 'consumer.c1.processing.commit' = 'after', \
                  'consumer.c1.max.poll.records' = 3 }";
    let parcels = drawn("03-parcels", answer, true);
    assert!(parcels.contains("Judy"), "{parcels}");
    assert!(["billers", "skipped", ">c1"].iter().all(|word| !parcels.contains(word)), "{parcels}");
    let answer = "set = { 'producer.shop.request.timeout.ms' = 1200 }";
    let retried = drawn("04-once-in-order", answer, true);
    assert_eq!(retried.matches(">duplicate<").count(), 3, "{retried}");
}

#[test]
fn added_action_is_one_of_offered() {
    for exercise in Course::default().exercises("").expect("the course is valid").iter() {
        for kind in &exercise.may.faults {
            let edit = FormEdit::AddFault(kind.clone());
            let form = AnswerForm::edited(exercise, exercise.starter.clone(), &edit);
            for field in form.fields.iter().filter(|field| field.fault.is_some()) {
                let is_offered = field.options.is_empty() || field.options.contains(&field.value);
                assert!(is_offered, "{}: {field:?}", exercise.id);
            }
        }
    }
}

#[test]
fn only_rebalances_after_crash_count() {
    for (timeout, count) in [(2100, 1), (2600, 0)] {
        let answer = format!(
            "[set]\n'consumer.c1.session.timeout.ms' = {timeout}\n'consumer.c2.session.timeout.ms' = {timeout}"
        );
        let grade = graded("10-back-soon", &answer);
        assert_eq!(grade["gauges"][1]["value"], count, "{grade}");
        assert_eq!(grade["graded"]["is_passed"], count == 0);
    }
}

#[test]
fn prediction_has_no_gauge() {
    for exercise in Exercise::all().iter().filter(|it| it.may.say.is_some()) {
        let grade = graded(exercise.id, &exercise.starter);
        assert!(grade["gauges"].is_array(), "{}", exercise.id);
        for (index, goal) in exercise.goals.iter().enumerate() {
            assert!(goal.says.is_none() || grade["gauges"][index].is_null(), "{grade}");
        }
    }
}

#[test]
fn wrong_diagnosis_reveals_no_run_and_no_limit() {
    let grade = graded("15-on-call-broker", "cause = 'hung'\ntarget = 'b1'");
    assert_eq!((&grade["gauges"], &grade["graded"]["link"]), (&json!([]), &Value::Null));
}

#[test]
fn missed_goal_takes_at_most_ten_lines_before_its_hint() {
    let all = Exercise::all();
    for exercise in tribunal_tests::first_or_all(all.iter().filter(|it| it.rust.is_none())) {
        let scenario = exercise.scenario().expect("the scenario is valid");
        let answer = StudentAnswer::read(exercise, &scenario, "a", &exercise.starter)
            .expect("the starter is valid");
        let printed =
            text::report(exercise, &grade(exercise, &answer, 1).expect("it can be graded"));
        let rows = printed.lines().skip_while(|line| !line.starts_with("  found"));
        let rows = Vec::from_iter(rows.take_while(|line| !line.starts_with("  hint")));
        assert!((1..=10).contains(&rows.len()), "{printed}");
        assert!(rows.iter().all(|line| line.chars().count() <= 80), "{printed}");
    }
}

#[test]
fn chapter_number_selects_exercise() {
    let all = Pack::built_in().exercises(None).expect("the course is valid");
    for (name, page) in [("0", "00-tour"), ("05", "05-replication")] {
        assert_eq!(Exercise::find(&all, name).map(Exercise::chapter_page), Ok(Some(page)));
    }
    assert_eq!(Exercise::in_reading_order(&all)[0].chapter_page(), Some("what-is-kafka"));
}

#[test]
fn published_pack_has_same_tasks_and_no_answers() {
    let files = Pack::built_in().public_files().expect("the course can be published");
    assert!(files.values().all(|text| !text.contains("\nfix =") && !text.contains("\nsolution =")));
    assert!(!files["10-back-soon.toml"].contains("\nright ="));
    let originals = Pack::built_in().exercises(Some("ada")).expect("the course is valid");
    for public in Pack::from_public_files(files)
        .and_then(|it| it.exercises(Some("ada")))
        .expect("the copy is valid")
    {
        let describe = |it: &Exercise| format!("{:?}", (&it.task, &it.goals, &it.hints));
        assert_eq!(Exercise::find(&originals, public.id).map(describe), Ok(describe(&public)));
        assert!(public.reasoned.is_empty());
    }
}

#[test]
fn invalid_control_is_rejected() {
    for (control, phrase) in [
        ("at = {}", "names no value"),
        ("seed.range = [5, 1, 1]", "min < max"),
        ("seed.lable = 'a'", "expected a table"),
    ] {
        let text = format!(
            "title = 'a'\nminutes = 1\ntask = 'a'\nscenario = '00-tour'\nmay.seed = true\n\
             goals = [{{ text = 'a', faults-at-most = 1 }}]\n[controls]\n{control}"
        );
        let reply = ask(&json!({ "site": "pack", "files": { "a.toml": text } }));
        assert!(reply["error"].to_string().contains(phrase), "{reply}");
    }
}
