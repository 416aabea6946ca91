//! Tests exercise packs, and the teacher's commands that grade and verify them.

use std::fs;

use serde_json::Value;
use tribunal_tests::first_or_all;
use tribunal_tui::learn::{Exercise, Pack};

use crate::support::directory::Directory;

/// Returns a directory with the pack `week1` from the book's page on packs.
fn with_example_pack() -> Directory {
    let mut blocks = include_str!("../../../../book/src/manual/exercise-packs.md")
        .split("```toml\n")
        .skip(1)
        .filter_map(|rest| rest.split("```").next());
    let directory = Directory::empty();
    fs::create_dir_all(directory.path("week1/private")).expect("the directory can be created");
    for name in ["week1/pack.toml", "week1/keep-orders.toml"] {
        directory.write(name, blocks.next().expect("the page has the file"));
    }
    directory
}

fn edit(directory: &Directory, name: &str, old: &str, new: &str) {
    let text = directory.read(name);
    assert!(text.contains(old), "{name} lacks {old}");
    directory.write(name, text.replace(old, new));
}

fn receipt(version: u32, salt: Option<&str>, id: &str, answer: &str) -> String {
    let salt = salt.map_or_else(String::new, |salt| format!("salt = {salt:?}\n"));
    format!("version = \"0.1.0+course.{version}\"\n{salt}[answers]\n{id} = '''\n{answer}'''\n")
}

/// Returns the JSON objects that `learn grade` prints.
fn grades(directory: &Directory, options: &str) -> Vec<Value> {
    let (_, text) = directory.run(format!("learn grade . --json {options}").trim_end());
    text.lines().filter_map(|line| serde_json::from_str(line).ok()).collect()
}

fn scores(directory: &Directory, options: &str) -> Vec<u64> {
    grades(directory, options).iter().filter_map(|student| student.get("score")?.as_u64()).collect()
}

#[test]
#[ignore = "slow"]
fn example_pack_is_verified() {
    let (status, text) = with_example_pack().run("learn verify --pack week1 keep-orders --salts 1");
    assert!(
        status == 0
            && text.contains("passed  keep-orders")
            && text.contains("of 1 copied solutions"),
        "{text}"
    );
}

#[test]
fn verification_finds_unexpected_results() {
    for (old, new, phrase) in first_or_all([
        ("= @right@ }", "= 1 }", "The solution does not pass"),
        ("= 100 }'", "= @right@ }'", "The starter passes"),
        ("= -1 }'", "= @right@ }'", "Wrong answer 1 passes"),
        ("= -1 }'", "= -1 }', says = 'elephant'", "its report lacks `elephant`"),
        ("solution =", "# solution =", "has no `solution`"),
    ]) {
        let directory = with_example_pack();
        edit(&directory, "week1/keep-orders.toml", old, new);
        let (status, text) = directory.run("learn verify --pack week1 keep-orders --salts 0");
        assert!(status == 1 && text.contains(phrase), "{text}");
    }
}

#[test]
fn invalid_pack_is_rejected_with_its_file() {
    for (file, old, new, phrase) in [
        ("keep-orders", "exercises/one-log", "nothing", "must name a built-in scenario"),
        ("keep-orders", "is = \"= 3\"", "is = \"3\"", "must start with"),
        ("keep-orders", "points = 2", "counts = { comits = '= 1' }", "no counter named `comits`"),
        ("keep-orders", "points = 2", "holds = ['safe']", "no check named `safe`"),
        ("keep-orders", "points = 2", "point = 2", "unknown field `point`"),
        ("keep-orders", "values = [{ ask = \"records read", "# \"", "has no condition"),
        ("keep-orders", "start + 1000", "start + end", "variable `deadline`"),
        ("keep-orders", "[may]", "[rust]\nfunction = 'f'\n[may]", "a Rust exercise needs"),
        ("keep-orders", "[may]", "[shop]\n[may]", "belongs in the directory"),
        ("pack", "06-durable", "06-durible", "unknown exercise `06-durible`"),
    ] {
        let directory = with_example_pack();
        edit(&directory, &format!("week1/{file}.toml"), old, new);
        let (status, text) = directory.run("learn --pack week1");
        let text = text.split_whitespace().collect::<Vec<_>>().join(" ");
        assert!(
            status == 2 && text.contains(phrase) && text.contains(&format!("{file}.toml")),
            "{text}"
        );
    }
}

#[test]
#[ignore = "slow"]
fn goals_earn_points_but_starter_does_not() {
    let directory = with_example_pack();
    assert!(directory.run("learn --pack week1 next keep-orders").1.contains("starts at 3000 ms"));
    assert_eq!(directory.run("learn receipt =a").0, 2);
    for (name, retention) in [("ann", "2400"), ("ben", "-1"), ("cyd", "100")] {
        directory.write(
            "keep-orders.toml",
            format!("set = {{ \"topic.orders.retention.ms\" = {retention} }}"),
        );
        assert_eq!(directory.run(&format!("learn receipt {name}")).0, 0, "the pack has been saved");
    }
    assert_eq!(scores(&directory, "--pack week1"), [3, 2, 0]);
    fs::rename(directory.path("ann.receipt.toml"), directory.path("=1+1,x.receipt.toml"))
        .expect("the file exists");
    let (_, table) = directory.run("learn grade . --pack week1 --assignment durability --csv");
    let header = "name,salt,passed,06-durable,receipt-version,course-version,points,max-points,\
                  keep-orders,keep-orders points\n";
    assert!(
        table.contains(header) && table.contains("\"'=1+1,x\",,1,,1,1,3,4,passed,3\n"),
        "{table}"
    );
}

#[test]
fn private_seeds_catch_answer_that_passes_public_seed() {
    let directory = with_example_pack();
    let exercise = "title = 't'\nminutes = 1\ntask = 't'\nscenario = 'storm-plain'\n\
                    may.set = ['truncation']\n[[goals]]\ntext = 'A record is lost.'\nseeds = 1\n\
                    violated = ['acks-all-durable']";
    directory.write("week1/keep-orders.toml", exercise);
    // A pack of revision 14 gets the earlier text of the scenario, whose runs are fixed.
    let manifest = format!("revisions = {{ 1 = 14 }}\n{}", directory.read("week1/pack.toml"));
    directory.write("week1/pack.toml", manifest);
    directory.write(
        "ann.receipt.toml",
        receipt(1, None, "keep-orders", "set = { truncation = 'high-watermark' }\n"),
    );
    assert_eq!(scores(&directory, "--pack week1"), [1]);
    directory.write("week1/private/pack.toml", "seeds = [2]");
    assert_eq!(scores(&directory, "--pack week1"), [0]);
}

#[test]
fn answer_does_not_count_for_a_task_that_is_newer_than_its_receipt() {
    // This answer loses a record only with the timeouts of version 16.
    let answer = "[[faults]]\nafter = 'p1 ack 5'\ncrash = 'b1'\n\
                  [[faults]]\nat = '2.5s'\ncrash = 'b2'\n";
    for (version, score) in [(15, 0), (16, 1)] {
        let directory = Directory::empty();
        directory.write("ann.receipt.toml", receipt(version, None, "07-two-crashes", answer));
        assert_eq!(scores(&directory, "--course-version 15"), [score], "version {version}");
    }
}

#[test]
fn version_in_receipt_is_shown_but_not_trusted() {
    let directory = Directory::empty();
    directory.write(
        "ann.receipt.toml",
        receipt(3, None, "20-old-password", "set = { \"connections.max.reauth.ms\" = 1 }\n"),
    );
    let students = grades(&directory, "--assignment chapters");
    let field = |key| students.first().and_then(|student| student.get(key)?.as_u64());
    let current = u64::from(Pack::built_in().version());
    assert_eq!(
        ["score", "receipt_version", "course_version"].map(field),
        [Some(0), Some(3), Some(current)]
    );
    assert_eq!(scores(&directory, "--course-version 3"), [1]);
    directory.rejects("learn grade . --course-version 99", "no course version 99");
}

#[test]
#[ignore = "slow"]
fn copied_receipt_is_graded_with_own_salt() {
    let (directory, exercises) = (Directory::empty(), Exercise::all_for(Some("ann")));
    let solution = &Exercise::find(&exercises, "21-go-east").expect("the exercise exists").solution;
    let text = receipt(Pack::built_in().version(), Some("ann"), "21-go-east", solution);
    directory.write("ben.receipt.toml", &text);
    assert_eq!([scores(&directory, ""), scores(&directory, "--salt-from-name")], [[1], [0]]);
    directory.write("ann.receipt.toml", &text);
    assert_eq!(scores(&directory, ""), [1, 0]);
}

#[test]
fn empty_answer_fails() {
    let directory = Directory::empty();
    for answer in ["", "[set]\n\"consumer.w.max.poll.records\" = 3"] {
        directory.write("22-slow-jobs.toml", answer);
        assert_eq!(directory.run("learn check 22-slow-jobs").0, 1, "{answer}");
    }
    // The goal of this exercise holds without any answer.
    let pack = with_example_pack();
    edit(&pack, "week1/keep-orders.toml", "is = \"= no\"", "is = \"!= maybe\"");
    pack.write("keep-orders.toml", "because = 'nothing'");
    let (status, text) = pack.run("learn --pack week1 check keep-orders");
    assert!(status == 1 && text.contains("your file contains no answer"), "{text}");
}

#[test]
#[ignore = "slow"]
fn skipped_shop_exercises_stay_open() {
    let directory = Directory::empty();
    directory.run("learn next 18-shop-storm");
    let stages = Exercise::all().into_iter().filter(|exercise| exercise.shop.is_some());
    for stage in tribunal_tests::sample(stages, 4) {
        assert_eq!(directory.run(&format!("learn check {}", stage.id)).0, 1, "{}", stage.id);
    }
    let student = Directory::empty();
    student.run("learn next 05-shop-fire");
    edit(&student, "shop.toml", "replication-factor = 1", "replication-factor = 3");
    assert_eq!(
        student.run("learn check 05-shop-fire").0,
        0,
        "the grader corrects the earlier flaws"
    );
}

#[test]
fn rust_exercise_comes_with_cargo_project() {
    let directory = Directory::empty();
    for name in ["06-kept", "10-round-robin", "06-kept"] {
        assert_eq!(directory.run(&format!("learn next {name}")).0, 0);
    }
    assert_eq!(directory.read("kafka.rs").matches("pub mod answer_").count(), 2);
    let mut cargo = std::process::Command::new(env!("CARGO"));
    let output = cargo
        .args(["check", "--offline", "--target-dir", "target"])
        .current_dir(&directory.0)
        .output()
        .expect("Cargo runs");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let other = Directory::empty();
    other.write("Cargo.toml", "# mine");
    other.run("learn next 06-kept");
    assert!(other.read("Cargo.toml") == "# mine" && !other.path("kafka.rs").exists());
}

#[test]
fn on_call_exercise_hides_cause_until_it_is_named() {
    let exercises = Pack::built_in().exercises(Some("ann")).expect("the course is valid");
    let exercise = exercises
        .iter()
        .find(|exercise| exercise.id.contains("on-call"))
        .expect("the course has on-call exercises");
    let directory = Directory::empty();
    let (_, task) = directory.run(&format!("learn --salt ann next {}", exercise.id));
    assert!(task.contains("Client errors") && !task.contains("tribunal watch"), "{task}");
    let (status, text) = directory.run(&format!("learn check {}", exercise.id));
    assert!(
        status == 1
            && text.contains("names no cause")
            && text.contains("not run")
            && !text.contains("see "),
        "{text}"
    );
    directory.write(&exercise.file(), &exercise.solution);
    assert_eq!(directory.run(&format!("learn check {}", exercise.id)).0, 0);
}
