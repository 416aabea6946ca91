//! Tests the exercises. Every reference solution must pass, and every starter file and known wrong
//! answer must fail with the expected message. Invalid input from a student must not damage other
//! files or the saved progress.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::ops::ControlFlow;

use tribunal_core::scenario::{ScenarioError, embedded};
use tribunal_core::trial::explore::{Plan, explore};
use tribunal_tests::{first_or_all, is_thorough, quick_or};
use tribunal_tui::learn::grade::{FIRST_SEED, first_seed};
use tribunal_tui::learn::{Exercise, Report, StudentAnswer, grade, text};

use crate::support::directory::Directory;
use crate::support::environment::program;
use crate::support::process::finish;

fn grade_answer(exercise: &Exercise, answer: &str) -> Result<Report, ScenarioError> {
    grade_from_seed(exercise, answer, FIRST_SEED)
}

fn grade_from_seed(
    exercise: &Exercise,
    answer: &str,
    first_seed: u64,
) -> Result<Report, ScenarioError> {
    let scenario = exercise.scenario().expect("a built-in scenario can be read");
    grade(
        exercise,
        &StudentAnswer::read(exercise, &scenario, &exercise.file(), answer)?,
        first_seed,
    )
}

fn grade_and_print(exercise: &Exercise, answer: &str) -> (bool, String) {
    let report = grade_answer(exercise, answer)
        .unwrap_or_else(|error| panic!("{}: {error}\n{answer}", exercise.id));
    // Join the lines so that expected phrases match regardless of wrapping.
    let text = text::report(exercise, &report).split_whitespace().collect::<Vec<_>>().join(" ");
    (report.is_passed(), text)
}

#[test]
fn solutions_pass_and_starters_fail_as_expected() {
    let exercises: Vec<_> = first_or_all(Exercise::all()).collect();
    let count = u64::try_from(exercises.len()).expect("the exercise count fits in a u64");
    // Use all cores, because grading one exercise takes a few dozen runs.
    let test = |index| {
        exercises.get(usize::try_from(index).expect("the index fits in a usize")).map(check_answers)
    };
    explore(&Plan::from_seeds(0..count), test, |_, _| ControlFlow::Continue(()));
}

#[test]
fn failed_attempt_shows_diagnosis_without_fix() {
    let exercise = Exercise::all()
        .into_iter()
        .find(|exercise| exercise.id == "06-durable")
        .expect("the exercise exists");
    let (_, text) = grade_and_print(&exercise, &text::starter(&exercise));
    assert!(
        text.contains("With acks=1")
            && text.contains("becomes leader")
            && !text.contains("acks=all"),
        "{text}"
    );
}

fn check_answers(exercise: &Exercise) {
    let (is_passed, text) = grade_and_print(exercise, &exercise.solution);
    assert!(is_passed, "the solution of {} does not pass:\n{text}", exercise.id);
    assert!(
        !exercise.starter_fails.is_empty(),
        "{} does not say how its starter fails",
        exercise.id
    );
    let (is_passed, text) = grade_and_print(exercise, &text::starter(exercise));
    assert!(!is_passed, "the starter of {} passes", exercise.id);
    for phrase in &exercise.starter_fails {
        assert!(
            text.contains(phrase),
            "{}: the starter fails without `{phrase}`:\n{text}",
            exercise.id
        );
    }
    for answer in &exercise.reasoned {
        let (is_passed, text) = grade_and_print(exercise, answer);
        assert!(
            is_passed,
            "{}: this reasoned answer does not pass:\n{answer}\n{text}",
            exercise.id
        );
    }
    // Each Rust answer needs two compiler runs, so only `.ci/full` tests all wrong answers.
    let is_quick = exercise.rust.is_some() && !is_thorough();
    for wrong in exercise.wrong.iter().take(if is_quick { 1 } else { usize::MAX }) {
        let (is_passed, text) = grade_and_print(exercise, &wrong.answer);
        assert!(
            !is_passed && text.contains(&wrong.says),
            "{}: {}\nis not `{}`:\n{text}",
            exercise.id,
            wrong.answer,
            wrong.says
        );
    }
}

const SESSION_OF_2300: &str =
    r#"set = { "consumer.c1.session.timeout.ms" = 2300, "consumer.c2.session.timeout.ms" = 2300 }"#;

/// Answers that passed in course 3 without solving the task, each with its exercise and the reason
/// why it fails now.
const LAZY_ANSWERS: [(&str, &str, &str); 4] = [
    (
        "03-parcels",
        r#"set = { "consumer.c1.processing.commit" = "after", "consumer.c1.max.poll.records" = 6 }"#,
        "the warehouse has packed 14 records",
    ),
    (
        "20-just-enough",
        r#"[set]
"user.packer.acls" = "all topic *; read group packers"
"user.packer.deny-acls" = "write topic *; read topic salaries; read topic orders-secret""#,
        "grants more than the user needs",
    ),
    (
        "20-old-password",
        r#"set = { "connections.max.reauth.ms" = 1 }"#,
        "reauthentications on one connection: ",
    ),
    (
        "21-go-east",
        r#"lost = 50
[set]
"topic.orders.unclean.leader.election.enable" = true
"topic.orders.min.insync.replicas" = 1
"producer.east-shop.acks" = "0""#,
        "records sent with acks=0",
    ),
];

#[test]
#[ignore = "slow"]
fn alternative_solution_passes_unless_exercise_forbids_it() {
    let exercises = Exercise::all();
    let find = |id| Exercise::find(&exercises, id).expect("the exercise exists");
    for (id, answer) in [
        ("01-how-long", r#"set = { "topic.orders.retention.ms" = 7500 }"#),
        (
            "04-linger",
            r#"set = { "producer.north.linger.ms" = 50, "producer.south.linger.ms" = 70 }"#,
        ),
        ("05-how-late", r#"set = { "replica.lag.time.max.ms" = 700 }"#),
    ] {
        let (is_passed, text) = grade_and_print(find(id), answer);
        assert!(is_passed, "{text}");
    }
    let back_soon = find("10-back-soon");
    assert!(
        !grade_and_print(back_soon, SESSION_OF_2300).0
            && back_soon.task.contains("needs up to 100 ms to find the coordinator")
    );
    // The starter crashes b2, which is the leader only because of a crash in the scenario.
    assert!(
        find("00-who-leads").task.contains("b1, crashes at 1.5 s and returns as a follower at 3 s")
    );
}

#[test]
fn trivial_exercise_answer_fails_with_explanation() {
    let exercises = Exercise::all();
    for (id, answer, phrase) in first_or_all(LAZY_ANSWERS) {
        let (is_passed, text) =
            grade_and_print(Exercise::find(&exercises, id).expect("the exercise exists"), answer);
        assert!(!is_passed && text.contains(phrase), "{text}");
    }
}

#[test]
fn solutions_pass_with_other_seeds() {
    let has_seeds = |exercise: &&Exercise| exercise.goals.iter().any(|goal| goal.seeds > 0);
    for exercise in first_or_all(Exercise::all().iter().filter(has_seeds)) {
        let report = grade_from_seed(exercise, &exercise.solution, first_seed(Some("Zoë")))
            .expect("a solution can be read");
        assert!(report.is_passed(), "{}:\n{}", exercise.id, text::report(exercise, &report));
    }
}

#[test]
fn salts_yield_many_tasks_that_can_all_be_solved() {
    let exercises_for = |salt: &str| {
        Exercise::all_for(Some(salt)).into_iter().filter(|exercise| !exercise.numbers.is_empty())
    };
    let mut tasks: BTreeMap<&str, BTreeSet<String>> = BTreeMap::new();
    let (salts, min_tasks) = quick_or((5, 2), (20, 10));
    for exercise in (0..salts).flat_map(|number| exercises_for(&format!("student{number}"))) {
        assert!(!exercise.task.contains('@'), "{}", exercise.task);
        tasks.entry(exercise.id).or_default().insert(exercise.task);
    }
    // These answers are positions in a log of a few records, or one of a few retransmissions.
    for (id, variants) in [
        ("01-start-offset", 4),
        ("05-hold-back", 4),
        ("05-short-stall", 3),
        ("07-where-to-truncate", 3),
    ] {
        assert!(tasks.remove(id).is_some_and(|it| it.len() >= min_tasks.min(variants)), "{id}");
    }
    assert!(tasks.len() >= 7 && tasks.values().all(|tasks| tasks.len() >= min_tasks), "{tasks:?}");
    // Grading these exercises takes a minute, so only `.ci/full` does it.
    exercises_for("bob").filter(|_| is_thorough()).for_each(|exercise| check_answers(&exercise));
}

/// The network latency depends on the seed, and a student's personal seeds must not push a solution
/// over a time limit.
#[test]
fn solution_passes_with_every_salt() {
    let exercises = Exercise::all();
    let exercise = Exercise::find(&exercises, "05-how-late").expect("the exercise exists");
    for name in first_or_all(["student3", "student8"]) {
        let report = grade_from_seed(exercise, &exercise.solution, first_seed(Some(name)))
            .expect("a solution can be read");
        assert!(report.is_passed(), "{name}:\n{}", text::report(exercise, &report));
    }
}

#[test]
fn exercise_has_valid_id_and_duration_and_fits_80_columns() {
    for exercise in Exercise::all() {
        let id = exercise.id;
        assert!(
            id.starts_with(&format!("{:02}", exercise.chapter))
                || id.starts_with(char::is_alphabetic),
            "{id} begins with the number of another chapter"
        );
        assert!(embedded(id).is_none(), "{id} is also the name of a scenario");
        assert!((5..=30).contains(&exercise.minutes), "{id} takes {} minutes", exercise.minutes);
        for line in
            text::starter(&exercise).lines().chain(text::task(&exercise, &exercise.file()).lines())
        {
            assert!(line.chars().count() <= 80, "{id} has a line that is too long:\n{line}");
        }
    }
}

#[test]
fn error_has_location_and_suggestion() {
    let exercises = Exercise::all();
    let find = |id| Exercise::find(&exercises, id).expect("the exercise exists");
    let cases = [
        (
            "06-durable",
            "\nset = { \"producer.p1.akcs\" = \"all\" }",
            2,
            "did you mean `producer.p1.acks`?",
        ),
        ("06-durable", "set = { \"producer.p1.acks\" = \"most\" }", 1, "acks"),
        ("06-durable", "set = { producer.p1.acks = \"all\" }", 1, "write the whole key in quotes"),
        ("06-durable", "set = 1", 1, "`set` must be a table"),
        ("06-durable", "set = { \"producer.p1.acks\" = all }", 1, "in quotes"),
        ("06-durable", "seed = 4", 1, "this exercise accepts `set`"),
        ("06-durable", "\"producer.p1.acks\" = \"all\"", 1, "put settings below a [set] line"),
        ("00-who-leads", "[[faults]]\nat = \"6s\"", 1, "add `crash`"),
        (
            "00-who-leads",
            "[[faults]]\nat = \"6s\"\ncrash = [\"b1\", \"b2\"]",
            3,
            "must target exactly one process",
        ),
        (
            "00-who-leads",
            "[[faults]]\nat = \"6s\"\n\n[[faults]]\ncrash = \"b2\"",
            1,
            "has no action",
        ),
        ("00-who-leads", "[[faults]]\nat = \"6s\"\ncrash = \"b9\"", 3, "unknown process `b9`"),
        ("07-old-rule", "seed = -1", 1, "non-negative integer"),
        ("07-old-rule", "# one\n# two\nsede = 4", 3, "this exercise accepts `seed`"),
    ];
    for (id, answer, line, phrase) in cases {
        let error = grade_answer(find(id), answer).expect_err(answer);
        assert_eq!(error.line, line, "{answer}: {error}");
        assert!(error.to_string().contains(phrase), "{answer}: {error}");
    }
}

/// An error in a Rust answer is reported at the correct line, with an explanation that is written
/// for students.
#[test]
fn compile_error_has_location_and_explanation() {
    let exercises = Exercise::all();
    let exercise = Exercise::find(&exercises, "06-high-watermark").expect("the exercise exists");
    let head = "pub fn lowest_end(leader_end: Offset, followers: &[FollowerProgress], counting: \
                BrokerSet) -> Offset {";
    let cases = [
        (format!("use kafka::*;\n{head}\n    leader_end.0\n}}"), 3, "mismatched types"),
        (
            format!("use kafka::*;\n{head}\n    std::time::Instant::now();\n    leader_end\n}}"),
            3,
            "cannot use `std`, clocks",
        ),
        (
            format!("use kafka::*;\nuse std::collections::HashMap;\n{head}\n    leader_end\n}}"),
            2,
            "Import collections from `kafka`",
        ),
        (
            format!("use kafka::*;\n\nextern crate std;\n{head} leader_end }}"),
            3,
            "cannot use `extern`",
        ),
        (
            format!("use kafka::*;\n{head}\n    unsafe {{ leader_end }}\n}}"),
            3,
            "cannot use `unsafe`",
        ),
        (
            "use kafka::*;\n".to_owned(),
            1,
            "from the starter file: pub fn lowest_end(leader_end: Offset",
        ),
        (
            "use kafka::*;\npub fn lowest_end() -> Offset { Offset(1) }".to_owned(),
            1,
            "with its original parameters and return type",
        ),
    ];
    for (answer, line, phrase) in first_or_all(cases) {
        let error = grade_answer(exercise, &answer).expect_err(&answer);
        assert!(error.line == line && error.to_string().contains(phrase), "{answer}: {error}");
    }
}

impl Directory {
    /// Runs `tribunal learn` in the student's directory. Returns the exit status and the output.
    pub(crate) fn learn(&self, arguments: &[&str]) -> (i32, String) {
        let (status, text) =
            finish(program(["learn"]).args(arguments).current_dir(&self.0).env("NO_COLOR", "1"));
        assert!(!text.contains("panicked"), "{arguments:?}: {text}");
        (status.expect("the program exits without a signal"), text)
    }
}

#[test]
#[ignore = "slow"]
fn solution_is_shown_only_after_all_hints_and_passes_exercise() {
    let student = Directory::empty();
    let solution = Exercise::find(&Exercise::all(), "06-durable")
        .expect("the exercise exists")
        .solution
        .clone();
    assert_eq!(student.learn(&["check", "durable"]).0, 1, "the starter is written and fails");
    assert_eq!(student.learn(&["solution", "6"]).0, 1, "the solution is hidden while hints remain");
    for _ in 0..3 {
        assert_eq!(student.learn(&["hint", "6"]).0, 0);
    }
    assert!(student.learn(&["solution", "6"]).1.contains(solution.trim()));
    student.write("06-durable.toml", &solution);
    let (status, text) = student.learn(&["check", "6"]);
    assert!(status == 0 && text.contains("Passed."), "{text}");
    assert!(student.read("tribunal-learn.txt").contains("\npassed 06-durable 20"));
    assert!(student.learn(&[]).1.contains("passed  06-durable"));
}

#[test]
#[ignore = "slow"]
fn student_can_choose_exercise_and_has_personal_seeds() {
    let student = Directory::empty();
    assert!(
        student.learn(&["--salt", "alice", "next", "old-rule"]).1.contains("Your seeds start at ")
    );
    assert!(student.learn(&[]).1.contains("next    07-old-rule"));
    student.write("07-old-rule.toml", "seed = 8");
    let (status, text) = student.learn(&["check"]);
    assert!(status == 1 && text.contains("your seeds start at "), "{text}");
    (0..3).for_each(|_| drop(student.learn(&["hint"])));
    student.write("07-old-rule.toml", student.learn(&["solution"]).1);
    let (status, text) = student.learn(&["check"]);
    assert!(status == 0 && text.contains("Next: 07-two-crashes"), "{text}");
}

#[test]
fn reset_backs_up_answer_and_keeps_student_notes() {
    let student = Directory::empty();
    student.write("06-durable.toml", "# mine\n");
    student.write("06-durable.toml.1", "# older\n");
    student.write("tribunal-learn.txt", "my notes\npassed 06-durable 2026-12-01\n");
    assert_eq!(student.learn(&["reset", "6"]).0, 2, "`reset` needs --yes without a terminal");
    assert_eq!(student.read("06-durable.toml"), "# mine\n");
    assert_eq!(student.learn(&["reset", "6", "--yes"]).0, 0);
    assert_eq!(
        (student.read("06-durable.toml.1"), student.read("06-durable.toml.2")),
        ("# older\n".into(), "# mine\n".into())
    );
    assert_eq!(student.read("tribunal-learn.txt"), "my notes\n");
}

#[test]
fn unreadable_file_is_reported_and_progress_kept() {
    let student = Directory::empty();
    student.write("tribunal-learn.txt", "passed 06-durable 2026-12-01\n");
    let fails = |phrase: &str| {
        let (status, text) = student.learn(&["check", "6"]);
        assert!(status == 2 && text.contains(phrase), "{status} {text}");
        assert_eq!(student.read("tribunal-learn.txt"), "passed 06-durable 2026-12-01\n");
    };
    student.write("06-durable.toml", b"set = \xff");
    fails("not valid UTF-8 text");
    student.write("06-durable.toml", vec![b'#'; (1 << 20) + 1]);
    fails("larger than 1 MB");
    student.write("06-durable.toml", "set = { \"producer.p1.ac");
    fails("invalid TOML");
    student.write("06-durable.toml", "\u{1b}[2J = 1");
    fails("invalid TOML");
    fs::remove_file(student.path("06-durable.toml")).expect("the file exists");
    fs::create_dir(student.path("06-durable.toml")).expect("the directory can be created");
    fails("not a regular file");
}

#[test]
#[ignore = "slow"]
fn unreadable_progress_file_is_not_replaced() {
    let student = Directory::empty();
    let noise = b"\xff\xfe\x00";
    student.write("tribunal-learn.txt", noise);
    let solution = Exercise::find(&Exercise::all(), "06-durable")
        .expect("the exercise exists")
        .solution
        .clone();
    student.write("06-durable.toml", solution);
    let (status, text) = student.learn(&["check", "6"]);
    assert!(status == 0 && text.contains("progress will not be saved"), "{text}");
    assert_eq!(fs::read(student.path("tribunal-learn.txt")).expect("the file exists"), noise);
    assert!(student.0.path().exists());
}

#[test]
#[ignore = "slow"]
fn failing_rust_answer_saves_trace_for_watch() {
    let student = Directory::empty();
    let (status, text) = student.learn(&["check", "high-watermark"]);
    assert!(status == 1 && text.contains("Not passed yet."), "{text}");
    let starter = student.read("06-high-watermark.rs");
    assert!(
        starter.contains("    kafka::lowest_end(leader_end, followers, counting)\n"),
        "{starter}"
    );
    student.write(
        "06-high-watermark.rs",
        starter.replace("kafka::lowest_end(leader_end, followers, counting)", "leader_end"),
    );
    let (status, text) = student.learn(&["check", "high-watermark"]);
    assert!(
        status == 1
            && text.contains("Your result: ")
            && text.contains("tribunal watch 06-high-watermark.trace --at "),
        "{text}"
    );
    let shown = program(["watch", "06-high-watermark.trace", "--snapshot", "80x24"])
        .current_dir(&student.0)
        .output();
    assert!(shown.expect("the binary was built").status.success(), "the saved run opens");
    // A receipt contains the source code, which the teacher's grader compiles and runs again.
    assert_eq!(student.learn(&["receipt", "alice"]).0, 0);
    let (status, table) = student.learn(&["grade", ".", "--csv"]);
    let rows = table.lines().filter(|line| !line.starts_with("skipped files")).count();
    assert!(status == 0 && rows == 2 && table.contains("missed"), "{table}");
}

#[test]
fn reports_missing_compiler() {
    let student = Directory::empty();
    let output = program(["learn", "check", "high-watermark"])
        .current_dir(&student.0)
        .env("PATH", "")
        .output();
    let output = output.expect("the binary was built");
    let text = String::from_utf8_lossy(&output.stderr).into_owned();
    assert!(
        output.status.code() == Some(2) && text.contains("the compiler `rustc` was not found"),
        "{text}"
    );
}

#[test]
#[ignore = "slow"]
fn grade_command_reevaluates_submitted_answers() {
    let student = Directory::empty();
    let solution = Exercise::find(&Exercise::all(), "06-durable")
        .expect("the exercise exists")
        .solution
        .clone();
    student.write("06-durable.toml", &solution);
    student.write("07-old-rule.toml", "seed = 2");
    student.write("01-how-long.toml", "set = ");
    assert_eq!(student.learn(&["receipt", "alice"]).0, 0);
    assert_eq!(
        student.learn(&["receipt", "../alice"]).0,
        2,
        "a receipt name cannot escape the directory"
    );
    // The grader ignores any result that a receipt claims and grades the answers again.
    student.write(
        "bob.receipt.toml",
        "version = \"0\"\n[answers]\n06-durable = \"\"\"set = {}\"\"\"\n",
    );
    let (status, table) = student.learn(&["grade", ".", "--csv"]);
    assert_eq!(status, 1, "grading fails if an answer is malformed: {table}");
    let rows: Vec<Vec<&str>> = table.lines().map(|line| line.split(',').collect()).collect();
    let cell = |name: &str, column: &str| {
        let index = rows
            .first()
            .and_then(|head| head.iter().position(|title| *title == column))
            .expect("the table has the column");
        rows.iter()
            .find(|row| row.first() == Some(&name))
            .and_then(|row| row.get(index).copied())
            .expect("the table has the row")
    };
    assert_eq!(
        (cell("alice", "passed"), cell("alice", "06-durable"), cell("alice", "07-old-rule")),
        ("1", "passed", "missed")
    );
    assert_eq!((cell("alice", "01-how-long"), cell("alice", "02-partitions")), ("unreadable", ""));
    assert_eq!((cell("bob", "passed"), cell("bob", "06-durable")), ("0", "missed"));
    student.write("carol.receipt.toml", "not a receipt");
    let (status, table) = student.learn(&["grade", "."]);
    assert!(
        status == 1
            && table.contains("carol.receipt.toml is not a receipt")
            && table.contains("alice: 1 of"),
        "{table}"
    );
}

#[test]
fn grade_command_finds_renamed_nested_and_utf16_submissions() {
    let student = Directory::empty();
    assert_eq!(student.learn(&["receipt", "anna"]).0, 0);
    let text = student.read("anna.receipt.toml");
    let directory = student.path("class/Berta_4711_file");
    fs::create_dir_all(&directory).expect("the directory can be created");
    for name in [
        "ben.receipt (1).toml",
        "carla.receipt.toml.txt",
        "DORA.RECEIPT.TOML",
        "Berta_4711_file/berta.receipt.toml",
        "fritz.toml",
    ] {
        student.write(&format!("class/{name}"), &text);
    }
    let units = text.encode_utf16().flat_map(u16::to_le_bytes);
    let utf16: Vec<u8> = [0xFF, 0xFE].into_iter().chain(units).collect();
    fs::write(student.path("class/georg.receipt.toml"), utf16).expect("the file is writable");
    student.write("class/notes.txt", "Berta was ill.");
    let (status, table) = student.learn(&["grade", "class"]);
    assert_eq!(status, 0, "{table}");
    for name in ["ben", "carla", "DORA", "berta", "fritz", "georg"] {
        assert!(table.contains(&format!("{name}: 0 of")), "{name} is missing: {table}");
    }
    assert!(table.contains("skipped files that are not receipts: notes.txt"), "{table}");
}

#[test]
fn best_answer_counts_until_the_exercise_is_reset() {
    let student = Directory::empty();
    let answer = |ms: &str| {
        student
            .write("01-how-long.toml", format!("set = {{ \"topic.orders.retention.ms\" = {ms} }}"));
    };
    answer("7000");
    assert_eq!(student.learn(&["check", "01"]).0, 0);
    let state = || {
        student
            .learn(&[])
            .1
            .lines()
            .find(|line| line.contains("01-how-long"))
            .map(|line| line.trim().to_owned())
    };
    assert!(state().is_some_and(|line| line.starts_with("passed")));
    answer("8900");
    assert_eq!(student.learn(&["check", "01"]).0, 1);
    assert!(state().is_some_and(|line| line.starts_with("passed")));
    assert_eq!(student.learn(&["receipt", "sam"]).0, 0);
    assert!(student.read("sam.receipt.toml").contains("7000"));
    let (_, table) = student.learn(&["grade", "sam.receipt.toml", "--assignment", "shop"]);
    assert!(table.contains("outside the assignment `shop`"), "{table}");
    assert_eq!(student.learn(&["reset", "01-how-long", "--yes"]).0, 0);
    assert!(state().is_some_and(|line| !line.starts_with("passed")));
    answer("7000");
    assert_eq!(student.learn(&["check", "01"]).0, 0);
    assert!(state().is_some_and(|line| line.starts_with("passed")));
}

/// Some exercises have changed since earlier releases. An answer that passed in an earlier release
/// still counts, both in the student's directory and for a teacher who accepts that version.
#[test]
#[ignore = "slow"]
fn answer_that_passed_in_earlier_release_still_counts() {
    for (course, version) in [(1, "0.1.0"), (2, "0.1.0+course.2")] {
        let exercises = Exercise::all();
        let versions = exercises
            .iter()
            .flat_map(Exercise::earlier_versions)
            .filter(|(last, _)| *last == course);
        let mut earlier: Vec<_> = versions.map(|(_, exercise)| exercise).collect();
        assert!(
            earlier.len() >= 3,
            "course {course} has only {} exercises that changed later",
            earlier.len()
        );
        // The remaining exercises take several hundred runs, so only `.ci/full` tests them.
        earlier.retain(|exercise| {
            is_thorough() || ["08-patience", "12-gone-home"].contains(&exercise.id)
        });
        // Course 1 accepted this timeout for `08-patience`, but no later version does.
        for exercise in earlier.iter_mut().filter(|exercise| exercise.id == "08-patience") {
            r#"set = { "controller.quorum.fetch.timeout.ms" = 800 }"#
                .clone_into(&mut exercise.solution);
        }
        assert_still_passes(&earlier, course, version);
    }
}

/// Course 3 accepted some answers that fail now. Those answers still count, and so do all of its
/// solutions.
#[test]
#[ignore = "slow"]
fn answer_that_passed_in_course_version_3_still_passes() {
    let exercises = Exercise::all();
    let from_course_3 = |id: &str| {
        let earlier =
            Exercise::find(&exercises, id).expect("the exercise exists").earlier_versions();
        earlier.into_iter().find_map(|(last, exercise)| (last == 3).then_some(exercise))
    };
    let with_answer = |id, answer: &str| {
        let mut exercise = from_course_3(id).expect("the exercise has an earlier version");
        answer.clone_into(&mut exercise.solution);
        exercise
    };
    let mut stricter = LAZY_ANSWERS.map(|(id, answer, _)| with_answer(id, answer)).to_vec();
    let shop =
        from_course_3("03-shop-faint").expect("the exercise has an earlier version").solution;
    stricter.push(with_answer(
        "03-shop-faint",
        &shop.replace("\"max.poll.records\" = 4", "\"max.poll.records\" = 7"),
    ));
    // Grading all of these exercises takes several hundred runs, so only `.ci/full` does it.
    stricter.retain(|exercise| {
        is_thorough() || ["03-shop-faint", "20-old-password"].contains(&exercise.id)
    });
    assert_still_passes(&stricter, 3, "0.1.0+course.3");
    for earlier in
        exercises.iter().filter(|_| is_thorough()).filter_map(|exercise| from_course_3(exercise.id))
    {
        let (is_passed, text) = grade_and_print(&earlier, &earlier.solution);
        assert!(is_passed, "{text}");
    }
}

/// The exercises of course 15 were written for other defaults, which the migration restores.
#[test]
#[ignore = "slow"]
fn answers_of_course_version_15_keep_their_grades() {
    let exercises = Exercise::all();
    let versions = exercises.iter().flat_map(Exercise::earlier_versions);
    let mut changed = Vec::new();
    for (_, earlier) in first_or_all(versions.filter(|(last, _)| *last == 15)) {
        let right = earlier.reasoned.iter().chain([&earlier.solution]).map(|it| (it, true));
        let wrong = earlier.wrong.iter().map(|it| (&it.answer, false));
        for (answer, is_right) in right.chain(wrong) {
            let (is_passed, text) = grade_and_print(&earlier, answer);
            if is_passed != is_right {
                changed.push(format!("{}:\n{answer}\n{text}", earlier.id));
            }
        }
    }
    assert!(changed.is_empty(), "{}", changed.join("\n"));
}

/// Teachers' spreadsheets refer to columns by position, and a chapter's number selects the
/// exercise on its page.
#[test]
fn new_exercises_do_not_change_order_of_existing_exercises() {
    let student = Directory::empty();
    student.write("ann.receipt.toml", "version = \"0.1.0+course.3\"\n[answers]\n");
    let (_, table) = student.learn(&["grade", ".", "--csv"]);
    let head: Vec<_> = table.lines().next().expect("the table has a header").split(',').collect();
    let at = |id| head.iter().position(|title| *title == id);
    assert_eq!(
        ["21-go-east", "18-shop-storm", "10-who-stops"].map(at),
        [Some(20), Some(37), Some(38)],
        "{head:?}"
    );
    let exercises = Exercise::all();
    let first =
        |chapter| Exercise::find(&exercises, chapter).expect("the chapter has an exercise").id;
    assert_eq!(
        ["10", "11", "12"].map(first),
        ["10-who-stops", "11-within-limits", "12-what-remains"]
    );
}

/// Checks that the solutions of `earlier` still count. `earlier` holds exercises from an earlier
/// version of the course, whose solutions fail a current goal.
fn assert_still_passes(earlier: &[Exercise], course: u32, version: &str) {
    let count = earlier.len();
    let (student, newcomer) = (Directory::empty(), Directory::empty());
    let (mut progress, mut answers) = (String::new(), String::new());
    for exercise in earlier {
        student.write(&exercise.file(), &exercise.solution);
        newcomer.write(&exercise.file(), &exercise.solution);
        progress += &format!("passed {} 2026-12-01\n", exercise.id);
        answers += &format!("{} = \'\'\'\n{}\'\'\'\n", exercise.id, exercise.solution);
    }
    student.write("tribunal-learn.txt", &progress);
    for exercise in earlier {
        let (status, text) = student.learn(&["check", exercise.id]);
        assert!(
            status == 0 && text.contains("Passed an earlier version of this exercise"),
            "{text}"
        );
        assert_ne!(
            newcomer.learn(&["check", exercise.id]).0,
            0,
            "{}: the current version rejects the earlier answer",
            exercise.id
        );
        assert!(student.learn(&[]).1.contains(&format!("passed  {}", exercise.id)));
    }
    student.write("old.receipt.toml", format!("version = \"{version}\"\n[answers]\n{answers}"));
    let (status, table) =
        student.learn(&["grade", ".", "--csv", "--course-version", &course.to_string()]);
    let table = table + &student.learn(&["grade", ".", "--csv"]).1.replace("\nold,", "\nnew,");
    let row = |name: &str| {
        table.lines().find(|line| line.starts_with(name)).unwrap_or_else(|| panic!("{table}"))
    };
    assert!(
        status == 0
            && row("old,").starts_with(&format!("old,,{count},"))
            && row("old,").matches("passed").count() == count,
        "{table}"
    );
    assert!(
        row("new,").starts_with("new,,0,") && row("new,").matches("earlier").count() == count,
        "{table}"
    );
}

#[test]
#[ignore = "slow"]
fn extending_shop_project_keeps_student_edits() {
    let student = Directory::empty();
    assert!(student.learn(&["next", "shop"]).1.contains("01-shop-office"));
    let edited = student.read("shop.toml").replace("\"latest\"", "\"earliest\"") + "\n# Mine.\n";
    student.write("shop.toml", &edited);
    let (status, text) = student.learn(&["check", "shop"]);
    assert!(status == 0 && text.contains("Next: 02-shop-packers"), "{text}");
    let (_, text) = student.learn(&["next", "shop"]);
    let text = text.replace('\n', " ");
    assert!(
        text.contains("With two crashes, your shop has ") && text.contains("packed twice"),
        "{text}"
    );
    let extended = student.read("shop.toml");
    assert!(extended.starts_with(&edited) && extended.contains("id = \"packer\""), "{extended}");
    student.learn(&["next", "shop"]);
    assert_eq!(student.read("shop.toml"), extended, "the shop file is extended only once");
    // The grader supplies the workload, so lowering the shop's order rate does not make the
    // exercise easier.
    student.write("shop.toml", extended.replace("rate = 20", "rate = 0.1"));
    let (status, text) = student.learn(&["check", "shop"]);
    assert!(status == 1 && text.contains("were packed more than 3 s late"), "{text}");
    // The grader's cluster has three brokers, and the error must point to the student's line
    // instead of the grader's.
    let wide = extended.replace("brokers = 3", "brokers = 5").replacen(
        "replication-factor = 1",
        "replication-factor = 5",
        1,
    );
    student.write("shop.toml", &wide);
    let line = wide.lines().take_while(|line| *line != "replication-factor = 5").count() + 1;
    let (status, text) = student.learn(&["check", "shop"]);
    assert!(
        status == 2
            && text.contains(&format!("shop.toml:{line}:"))
            && text.contains("only 3 brokers"),
        "{text}"
    );
    student.write("shop.toml", "name = \"shop\"\n[cluster]\nbrokers = three\n");
    let (status, text) = student.learn(&["check", "shop"]);
    assert!(status == 2 && text.contains("shop.toml"), "{text}");
    assert!(student.learn(&[]).1.contains("Your shop file has an error: shop.toml:"));
    assert!(student.learn(&[]).1.contains("passed  01-shop-office"), "the best answer counts");
    student.write("shop.toml", &extended);
    assert!(!student.learn(&[]).1.contains("has an error"));
}

/// The solutions of later chapters do not break the goals of earlier chapters.
#[test]
fn finished_shop_project_meets_all_goals() {
    let stages: Vec<_> =
        Exercise::all().into_iter().filter(|exercise| exercise.shop.is_some()).collect();
    let (last, stages) = stages.split_last().expect("the shop has at least one stage");
    for stage in first_or_all(stages) {
        let (is_passed, text) = grade_and_print(stage, &last.solution);
        assert!(is_passed, "{}:\n{text}", stage.id);
    }
}
