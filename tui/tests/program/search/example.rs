//! Tests the small example that a failed search prints, and the file in which it is saved.

use std::fs;

use crate::support::directory::Directory;

const SEARCH: &str = "explore shop.toml --seeds 0x4e..0x50 --require acknowledged-records-survive \
                      --set producer.checkout.acks=1";
const EXAMPLE: &str = "tribunal-failures/shop-lost-record.toml";

fn shop() -> Directory {
    let directory = Directory::empty();
    directory.run("new shop");
    directory
}

/// Returns the arguments of the command in the row that has this label.
#[track_caller]
fn command<'a>(printed: &'a str, label: &str) -> &'a str {
    let row = printed.lines().find_map(|line| line.trim_start().strip_prefix(label));
    row.and_then(|row| row.trim_start().strip_prefix("tribunal ")).expect(printed)
}

#[test]
fn failed_search_leads_from_its_example_to_the_fix() {
    let directory = shop();
    let (status, printed) = directory.run(SEARCH);
    assert_eq!(status, 1, "{printed}");
    assert!(printed.contains("One fault is enough to lose a record:"), "{printed}");
    assert!(printed.contains("set acks=all. All 2 runs then pass."), "{printed}");
    assert_eq!(command(&printed, "Watch"), format!("watch {EXAMPLE}"));
    assert_eq!(directory.read("tribunal-failures/.gitignore"), "*\n");

    let text = directory.read(EXAMPLE);
    for expected in ["acks = 1", "replication-factor = 3", "\"Alice\"", "resume-after"] {
        assert!(text.contains(expected), "{expected}: {text}");
    }
    for unexpected in ["vary", "expect", "choices", "chaos", "{  }"] {
        assert!(!text.contains(unexpected), "{unexpected}: {text}");
    }
    let (status, report) = directory.run(&format!("run {EXAMPLE}"));
    assert!(status == 1 && report.contains("✗ acknowledged-records-survive"), "{report}");
    assert_eq!(directory.run(&format!("run {EXAMPLE} --set producer.checkout.acks=all")).0, 0);

    let (status, report) = directory.run(command(&printed, "Seed"));
    assert!(status == 1 && !report.contains("Changed run"), "{report}");
    assert_eq!(command(&report, "Example"), format!("run {EXAMPLE}"));
}

#[test]
fn edited_example_is_never_overwritten() {
    let directory = shop();
    directory.run(SEARCH);
    let original = directory.read(EXAMPLE);
    let edited = format!("{original}# My note\n");
    directory.write(EXAMPLE, &edited);

    for _ in 0..2 {
        let (_, printed) = directory.run(SEARCH);
        assert_eq!(command(&printed, "Watch"), "watch tribunal-failures/shop-lost-record-2.toml");
    }
    assert_eq!(directory.read(EXAMPLE), edited);
    assert_eq!(directory.read("tribunal-failures/shop-lost-record-2.toml"), original);
}

#[test]
fn unwritable_directory_costs_only_the_short_command() {
    let directory = shop();
    directory.write("tribunal-failures", "a file");
    let (status, printed) = directory.run(SEARCH);
    assert!(status == 1 && printed.contains("One fault is enough"), "{printed}");
    assert!(
        printed.contains("The example was not saved") && !printed.contains("Watch"),
        "{printed}"
    );

    let (_, report) = directory.run(command(&printed, "Seed"));
    let (status, text) = directory.run(command(&report, "Example"));
    assert!(status == 0 && text.contains("name = \"shop-lost-record\""), "{text}");
    assert_eq!(directory.read("tribunal-failures"), "a file");
}

#[test]
fn output_for_programs_has_no_example() {
    let directory = shop();
    let replay = SEARCH.replace("explore", "run").replace("--seeds 0x4e..0x50", "--seed 0x4e");
    let searches = ["--json", "--shard 0/2", "--results runs"].map(|it| format!("{SEARCH} {it}"));
    let replays = ["--json", "--quiet"].map(|option| format!("{replay} {option}"));
    for line in searches.iter().chain(&replays) {
        let (status, printed) = directory.run(line);
        assert!(status == 1 && !printed.contains("is enough to"), "{line}: {printed}");
        assert!(!directory.path("tribunal-failures").exists(), "{line}");
    }
    directory.run(&format!("{SEARCH} --json --shrink small"));
    assert_eq!(fs::read_dir(directory.path("small")).expect("the option asks for it").count(), 1);
}

#[test]
fn one_loss_is_one_failure() {
    let directory = Directory::empty();
    let search = "explore safe-settings --seeds 7..8 --set producer.shop.acks=1";
    assert!(!directory.run(search).1.contains("any-ack-durable"));
    assert!(directory.run(&format!("{search} --long")).1.contains("any-ack-durable"));
}

#[test]
fn first_required_guarantee_is_explained() {
    let directory = shop();
    for (first, second, heading) in [
        ("acknowledged-records-survive", "order-per-key", "enough to lose a record"),
        ("order-per-key", "acknowledged-records-survive", "enough to reorder records"),
    ] {
        let (_, printed) = directory.run(&format!(
            "explore shop.toml --seeds 0..30 --set producer.checkout.acks=1 --require {first} \
             --require {second}"
        ));
        assert!(printed.contains(heading), "{printed}");
        assert!(command(&printed, "Seed").ends_with(first), "{printed}");
        let is_replay = |line: &str| line.starts_with("  tribunal run") && line.ends_with(second);
        assert!(printed.lines().any(is_replay), "{printed}");
    }
}

#[test]
fn saved_example_fails_in_the_same_way_in_later_releases() {
    let directory = Directory::empty();
    directory.write("saved.toml", include_str!("../../data/example-revision-13.toml"));
    let (status, printed) = directory.run("run saved.toml");
    assert_eq!(status, 1, "{printed}");
    assert!(printed.contains("✗ acknowledged-records-survive"), "{printed}");
}
