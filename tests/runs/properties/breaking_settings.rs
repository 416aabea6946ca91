//! Searches for the violation that each unsafe setting permits, with every kind of fault and the
//! default number of cases. The settings are in `tests/data/breaking-settings.toml`.

use tribunal::prelude::*;
use tribunal::trial::search::SearchSummary;
use tribunal_tests::parse_valid;

struct Twin {
    scenario: Scenario,
    /// Each setting with the guarantee that it breaks.
    breaking: Vec<(String, String)>,
    overlap: u32,
}

fn twins() -> Vec<Twin> {
    let file = concat!(env!("CARGO_MANIFEST_DIR"), "/data/breaking-settings.toml");
    let table: toml::Table =
        std::fs::read_to_string(file).expect("the file exists").parse().expect("the file is TOML");
    let entry = |key: &str| table.get(key).expect("the key is set");
    let text = |value: &toml::Value| value.as_str().expect("the value is a string").to_owned();
    let list = |value: &toml::Value| value.as_array().expect("the value is a list").clone();
    let twin = |twin: &toml::Value| Twin {
        scenario: parse_valid(&(text(entry("cluster")) + &text(&twin["safe"]))),
        breaking: list(&twin["breaking"]).iter().map(|it| (text(&it[0]), text(&it[1]))).collect(),
        overlap: twin.get("overlap").and_then(|it| it.as_integer()?.try_into().ok()).unwrap_or(1),
    };
    list(entry("twins")).iter().map(twin).collect()
}

fn search(
    scenario: &Scenario,
    overlap: u32,
    disks: &[ChaosKind],
) -> Result<SearchSummary, TestFailure> {
    let model = FaultModel::default()
        .with(FaultModel::CLOCKS)
        .with(disks.iter().copied())
        .clock_error_up_to(Duration::from_hours(2));
    Trial::new(scenario)
        .save_regressions(false)
        .shrink_failures(false)
        .check_random(&model.overlap(overlap))
}

#[test]
#[ignore = "slow"]
fn each_setting_is_refuted() {
    let mut missed = Vec::new();
    for twin in twins() {
        for (setting, guarantee) in &twin.breaking {
            let others = twin.scenario.text.lines().filter(|line| !line.starts_with("require"));
            let others = Vec::from_iter(others).join("\n");
            // Without idempotence, a retry reorders records, which would end the search too early.
            let text = format!("require = ['{guarantee}']\nallow = ['reordered']\n{others}");
            let broken = super::with_settings(&parse_valid(&text), setting);
            match search(&broken, twin.overlap, &FaultModel::DISKS) {
                Err(failure) if guarantee.starts_with(failure.failure().check) => {
                    println!(
                        "{setting}: {:?}",
                        failure.to_string().lines().find(|it| it.contains(" failed"))
                    );
                }
                Err(other) => missed.push(format!("{setting}, {guarantee}: {:?}", other.failure())),
                Ok(summary) => missed.push(format!("{setting}, {guarantee}: {summary}")),
            }
        }
    }
    assert!(missed.is_empty(), "{}", missed.join("\n"));
}

#[test]
#[ignore = "slow"]
fn nine_other_base_seeds_refute_them_too() {
    for seed in 1..10 {
        super::output_of("each_setting_is_refuted", &[("PROPTEST_RNG_SEED", &seed.to_string())]);
    }
}

/// No setting protects a replica from a flipped bit in a batch's leader epoch, or from an intact
/// batch of another log. The search of two twins finds these cases.
#[test]
#[ignore = "slow"]
fn safe_twins_fail_only_for_damage_that_the_checksum_misses() {
    let mut detectable = FaultModel::DISKS.to_vec();
    detectable.retain(|kind| !matches!(kind, ChaosKind::BitRot | ChaosKind::MisdirectedWrite));
    for Twin { scenario, overlap, .. } in twins() {
        let mut result = search(&scenario, overlap, &FaultModel::DISKS);
        let damage = [("commit-before", "bit-rot"), ("pipeline", "misdirected-write")];
        if let Some((_, fault)) = damage.iter().find(|(name, _)| *name == scenario.name) {
            let failure = result.expect_err("a replica is damaged");
            // The damaged replica can also be unable to catch up, which the report may name first.
            let small = failure.scenario();
            let violated = tribunal::run(small, small.seed).checks.into_iter();
            let mut violated = violated.filter(|it| it.status == tribunal::check::Status::Violated);
            assert!(violated.any(|it| it.name == "log-matching"), "{failure}");
            assert!(small.text.contains(fault), "{failure}");
            result = search(&scenario, overlap, &detectable);
        }
        assert!(result.is_ok(), "{result:?}");
    }
}
