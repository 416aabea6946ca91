//! Tests `explore --exhaustive` with shards, results files and `merge`.

use tribunal_tests::first_or_all;

use crate::support::directory::Directory;

const SEARCH: &str = "explore replicas.toml --exhaustive 1 --fault-kinds crash,cut-brokers";

fn directory() -> Directory {
    let directory = Directory::new();
    directory.write("replicas.toml", include_str!("../../../../examples/exhaustive/replicas.toml"));
    directory
}

#[test]
#[ignore = "slow"]
fn shards_merge_into_the_result_of_the_whole_search() {
    let directory = directory();
    let (status, whole) = directory.run(SEARCH);
    assert!(
        status == 0
            && whole.contains("PASSED: no violation in all")
            && whole.contains("not a proof"),
        "{whole}"
    );
    for shard in 0..2 {
        let (status, printed) =
            directory.run(&format!("{SEARCH} --shard {shard}/2 --jobs 1 --results {shard}"));
        assert!(status == 3 && printed.contains("NO VERDICT"), "{printed}");
    }
    assert_eq!(directory.run("merge 0 0").0, 1);
    assert_eq!(directory.run("merge 1 0 1").1.lines().last(), whole.lines().last());
}

#[test]
fn search_that_was_cut_short_fails_and_resumes() {
    let directory = directory();
    let (status, printed) = directory.run(&format!("{SEARCH} --time 0s --results out"));
    assert!(status == 1 && printed.contains("INCOMPLETE"), "{printed}");
    directory.write("out", directory.read("out") + "{\"branch\":");
    assert_eq!(directory.run(&format!("{SEARCH} --results out")).0, 0);
    assert_eq!(directory.run("merge out").0, 0);
    directory.rejects(&format!("{SEARCH},pause --results out"), "the same exhaustive search");
    directory.write("out", directory.read("out") + "{}\n");
    directory.rejects("merge out", "is damaged");
}

#[test]
fn counterexample_fails_when_it_is_run() {
    let directory = directory();
    for (option, folder) in first_or_all([("", ""), (" --shrink small", "small/")]) {
        let (status, printed) =
            directory.run(&format!("{SEARCH} --set producer.p.enable.idempotence=false{option}"));
        assert!(
            status == 1
                && printed.contains("replicas-no-duplicates.toml")
                && printed.contains(" --at "),
            "{printed}"
        );
        let (status, printed) = directory.run(&format!("run {folder}replicas-no-duplicates.toml"));
        assert!(status == 1 && printed.contains("no-duplicates"), "{printed}");
    }
}

#[test]
fn rejects_searches_that_cannot_run() {
    let directory = directory();
    directory.rejects("explore replicas.toml --exhaustive 0", "from 1 to 4");
    directory.rejects(&format!("{SEARCH},client-crash"), "requires a consumer");
    directory.rejects("explore storm --exhaustive 1", "remove [chaos]");
}
