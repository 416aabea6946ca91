//! Tests that a test which tested nothing does not pass, in its last line, its marks, its JSON and
//! its exit status.

use serde_json::Value;

use crate::support::directory::Directory;

const CLUSTER: &str = "name = 'test'\nduration = '10s'\ncluster = { brokers = 3 }\n";
const SHOP: &str = "topics = [{ name = 'orders', replication-factor = 3 }]
    producers = [{ id = 'shop', topic = 'orders', load = { from = '2s', rate = 4 } }]\n";
const SURVIVE: &str = "require = ['acknowledged-records-survive']\n";

fn directory_with(keys: &str) -> Directory {
    let directory = Directory::empty();
    directory.write("test.toml", format!("{CLUSTER}{keys}"));
    directory
}

fn crash_after(records: u32) -> String {
    format!(
        "faults = [{{ after = '{records} records in orders', crash = 'b1', restart-after = '1s' }}]\n"
    )
}

/// Runs a command, checks that its status and its word agree, and returns its output.
#[track_caller]
fn expect(directory: &Directory, command: &str, word: &str) -> String {
    let (status, printed) = directory.run(command);
    let expected = ["PASSED", "FAILED", "error", "NO VERDICT"].iter().position(|it| *it == word);
    assert_eq!(usize::try_from(status).ok(), expected, "{command}: {printed}");
    assert!(printed.lines().any(|line| line.starts_with(word)), "{command}: {printed}");
    printed
}

#[test]
fn fault_that_never_fires_has_no_verdict_and_no_mark() {
    let directory = directory_with(&format!("{SURVIVE}{SHOP}{}", crash_after(1000)));
    for command in ["run test.toml --trace test.trace", "check test.trace"] {
        let printed = expect(&directory, command, "NO VERDICT");
        assert!(printed.contains("? acknowledged-records-survive"), "{printed}");
        assert!(!printed.contains('✓'), "{printed}");
    }
    let (status, printed) = directory.run("run test.toml --json");
    let json: Value = serde_json::from_str(&printed).expect("the output is JSON");
    assert_eq!((status, json["verdict"]["status"].as_str()), (3, Some("no-verdict")));
    assert_eq!(json["verdict"]["guarantees"][0]["status"], "not-tested");
    expect(&directory, "run test.toml --strict", "FAILED");

    let directory = directory_with(&format!("{SURVIVE}{SHOP}{}", crash_after(5)));
    let printed = expect(&directory, "run test.toml", "PASSED");
    assert!(printed.contains("✓ acknowledged-records-survive"), "{printed}");
}

#[test]
fn scenario_without_records_passes_only_if_it_expects_something() {
    for command in ["run test.toml", "explore test.toml --seeds 0..2"] {
        expect(&directory_with(""), command, "NO VERDICT");
    }
    for keys in [
        "expect = { holds = ['converges'] }",
        "admin = [{ at = '3s', do = 'create-topic orders' }]",
        SHOP,
    ] {
        expect(&directory_with(keys), "run test.toml", "PASSED");
    }
}

#[test]
fn allowance_that_the_last_line_offers_gives_a_pass() {
    for keys in [String::new(), format!("{SHOP}{}", crash_after(1000))] {
        let printed = expect(&directory_with(&keys), "run test.toml", "NO VERDICT");
        let offer =
            printed.split_once(", or add ").and_then(|(_, it)| it.split_once(" to [expect]"));
        let (allowance, _) = offer.unwrap_or_else(|| panic!("{printed}"));
        let allowed = directory_with(&format!("{keys}[expect]\n{allowance}"));
        expect(&allowed, "run test.toml", "PASSED");
    }
}

#[test]
fn search_has_a_verdict_unless_its_faults_miss_in_every_run() {
    let chaos = "chaos = { from = '3s', every = '9s', lasts = ['1s', '2s'], kinds = ['pause'] }\n";
    let directory = directory_with(&format!("{SHOP}{chaos}"));
    let seeds_with = |status| {
        let run = |seed| directory.run(&format!("run test.toml --seed {seed} --quiet")).0;
        Vec::from_iter((0..8).filter(|seed| run(*seed) == status))
    };
    let missed = seeds_with(3);
    assert!((1..8).contains(&missed.len()), "{missed:?}");

    let search = "explore test.toml --seeds 0..8 --results test.jsonl";
    for command in [search, "merge test.jsonl"] {
        let printed = expect(&directory, command, "PASSED");
        assert!(printed.contains(&format!("records in {} run", missed.len())), "{printed}");
    }
    let only_missed = format!("explore test.toml --seeds {}..{}", missed[0], missed[0] + 1);
    expect(&directory, &only_missed, "NO VERDICT");
}

#[test]
fn records_that_cannot_be_read_at_the_end_have_no_verdict() {
    let crash = |brokers| format!("{SHOP}faults = [{{ at = '9.99s', crash = [{brokers}] }}]");
    let directory = directory_with(&crash("'b1', 'b2', 'b3'"));
    let printed = expect(&directory, "run test.toml", "NO VERDICT");
    assert!(printed.contains("could not be read at the end of the run"), "{printed}");
    expect(&directory, "explore test.toml --seeds 0..2", "NO VERDICT");

    expect(&directory_with(&crash("'b1'")), "run test.toml", "PASSED");
}

#[test]
fn share_group_is_owed_the_records_that_expire_before_it_has_a_partition() {
    let scenario = |start: &str| {
        format!(
            "name = 'test'
            duration = '20s'
            cluster = {{ brokers = 3, config = {{ 'log.retention.check.interval.ms' = 1000, 'log.initial.task.delay.ms' = 100 }} }}
            topics = [{{ name = 'orders', config = {{ 'retention.ms' = 2000, 'segment.ms' = 1000 }} }}]
            producers = [{{ id = 'shop', topic = 'orders', load = {{ from = '1s', until = '19s', rate = 5 }} }}]
            [[consumers]]
            id = 'mailer'
            share-group = 'mailers'
            topics = ['orders']
            group-config = {{ 'share.auto.offset.reset' = 'earliest' }}
            {start}"
        )
    };
    let directory = Directory::empty();
    let outage = "[[faults]]\nat = '1s'\ncrash = 'mailer'\nrestart-after = '9s'";
    directory.write("down.toml", scenario(outage));
    expect(&directory, "run down.toml", "FAILED");

    // The records that expire before the group's first start are not owed.
    directory.write("late.toml", scenario("start = '30s'").replace("'20s'", "'45s'"));
    let (_, printed) = directory.run("run late.toml");
    assert!(!printed.contains("FAILED"), "{printed}");
}
