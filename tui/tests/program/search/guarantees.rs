//! Tests `tribunal new` and `--require`.

use serde_json::Value;

use crate::support::directory::Directory;

fn shop() -> Directory {
    let directory = Directory::empty();
    assert_eq!(directory.run("new shop").0, 0);
    directory
}

#[test]
fn new_never_overwrites_a_file_and_accepts_only_plain_names() {
    let directory = Directory::empty();
    directory.write("shop.toml", "mine");
    for name in ["shop", "shop.toml"] {
        directory.rejects(&format!("new {name}"), "already exists");
    }
    assert_eq!(directory.read("shop.toml"), "mine");
    for name in ["Shop", "a#b", "a/", ".toml"] {
        directory.rejects(&format!("new {name}"), "not a valid name");
    }
}

#[test]
fn search_has_one_line_for_each_guarantee_even_after_a_merge() {
    let directory = shop();
    let search = "explore shop.toml --seeds 0..4 --require acknowledged-records-survive";
    let (status, printed) = directory.run(search);
    assert!(status == 0 && printed.starts_with("✓ acknowledged-records-survive"), "{printed}");
    let (status, whole) =
        directory.run(&format!("{search} --require latest-value-survives --results all"));
    assert!(status == 1 && whole.contains("not tested: no topic is compacted"), "{whole}");
    assert_eq!(directory.run("merge all"), (status, whole));
    let json: Value =
        serde_json::from_str(&directory.run("merge all --json").1).expect("the output is JSON");
    assert_eq!(json.pointer("/verdict/guarantees/1/status"), Some(&"not-tested".into()));
}

#[test]
fn violation_keeps_its_verdict_from_the_search_to_the_shrunk_file() {
    let directory = shop();
    let (_, printed) = directory.run("explore shop.toml --until-failure --jobs 1 --require stored-once --allow reordered --set producer.checkout.enable.idempotence=false");
    let run = printed
        .lines()
        .find_map(|line| line.strip_prefix("  Seed     tribunal run "))
        .expect(&printed);
    assert_eq!(directory.run(&format!("shrink {run} -o small.toml")).0, 0);
    for command in [
        &format!("run {run} --quiet --trace run.trace"),
        "check run.trace",
        "run small.toml --quiet",
    ] {
        let (status, printed) = directory.run(command);
        assert!(
            status == 1 && printed.contains("✗ stored-once") && !printed.contains("Changed run"),
            "{command}: {printed}"
        );
    }
}

#[test]
fn safe_settings_fails_without_idempotence() {
    let (status, printed) = Directory::empty().run(
        "run safe-settings --quiet --seed 0x1c22 --set producer.shop.enable.idempotence=false",
    );
    assert!(status == 1 && printed.contains("order-per-key"), "{printed}");
}

#[test]
fn invalid_requirement_says_how_to_write_it() {
    let directory = shop();
    for (requirement, help) in [
        ("order-per-keys", "did you mean `order-per-key`"),
        ("retained", "period=7d"),
        ("retained,period=999d", "shorter than 366d"),
        ("order-per-key,group=a", "expected `topic="),
    ] {
        directory.rejects(&format!("run shop.toml --require {requirement}"), help);
    }
    assert!(directory.run("--list guarantees").1.contains("\norder-per-key "));
}
