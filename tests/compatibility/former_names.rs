//! Tests that the old names of renamed items still work and have the same meaning as their
//! replacements.

use tribunal::choice::Luck;
use tribunal::{Event, Mistake, OwnCheck, RunState, Scenario, Status, Trial};

const FORMER: &str = r#"
name = "names"
luck = "none"
duration = "6s"
cluster = { brokers = 3 }
topics = [{ name = "orders" }]
users = [{ name = "shop", may = ["write topic *"], may-not = ["write topic salaries"] }]
producers = [{ id = "p1", user = "shop", topic = "orders", send = [{ at = "1s", value = "1" }] }]
faults = [{ at = "0s", answer = "Produce=drop" }]
chaos = { from = "2s", until = "3s", every = "1s", lasts = ["100ms", "200ms"], kinds = ["crash"], spare = "none" }
"#;

const RENAMED_KEYS: [(&str, &str); 5] = [
    ("luck", "randomness"),
    ("may", "acls"),
    ("may-not", "deny-acls"),
    ("answer", "response"),
    ("spare", "protect"),
];

fn read(text: &str) -> Result<Scenario, Mistake> {
    Scenario::read(text, "names.toml")
}

fn without_text(scenario: Scenario) -> Scenario {
    Scenario { text: String::new(), settings: Vec::new(), ..scenario }
}

#[test]
fn deprecated_scenario_key_is_alias_of_current_key() -> Result<(), Mistake> {
    let former = without_text(read(FORMER)?);
    for (old, new) in RENAMED_KEYS {
        let text = FORMER.replace(&format!("{old} = "), &format!("{new} = "));
        assert_ne!(text, FORMER, "the scenario does not use `{old}`");
        assert_eq!(without_text(read(&text)?), former, "{new}");
    }
    Ok(())
}

#[test]
fn a_key_cannot_be_set_under_both_names() {
    let error =
        read(&format!("randomness = \"seeded\"{FORMER}")).expect_err("the key is set twice");
    assert_eq!(error.message, "`luck` is the former name of `randomness`, and both are set");
}

#[test]
fn a_setting_overrides_a_key_under_either_name() -> Result<(), Mistake> {
    let with = |key: &str| {
        read(FORMER)?.with_settings(&[(format!("user.shop.{key}"), "read topic orders".to_owned())])
    };
    assert_eq!(without_text(with("may")?), without_text(with("acls")?));
    assert_ne!(without_text(with("may")?), without_text(read(FORMER)?));
    assert_eq!(read(FORMER)?.with_luck(Luck::Seeded)?.luck, Luck::Seeded);
    Ok(())
}

#[test]
fn schema_accepts_deprecated_keys_without_suggesting_them() {
    let schema = tribunal::scenario::schema();
    for (old, new) in RENAMED_KEYS {
        assert!(
            schema.contains(&format!("\"^{old}$\"")) && schema.contains(&format!("\"{new}\"")),
            "{old}"
        );
        assert!(!schema.contains(&format!("\"{old}\":")), "{old}");
    }
}

struct CountsEvents(u64);

impl OwnCheck for CountsEvents {
    fn name(&self) -> &'static str {
        "counts-events"
    }

    fn after(&mut self, _: &Event, _: RunState<'_>) -> Result<(), String> {
        self.0 += 1;
        Ok(())
    }

    fn cases(&self) -> u64 {
        self.0
    }
}

#[test]
fn deprecated_library_names_still_work() -> Result<(), Mistake> {
    let scenario = read(FORMER)?;
    let outcome = Trial::of(&scenario).with_account().with_check(|| CountsEvents(0)).run(1);
    assert!(outcome.account.is_some());
    assert_eq!(outcome.check("counts-events").map(|check| check.status), Some(Status::Ok));
    Ok(())
}
