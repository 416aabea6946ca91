//! Tests scenarios that are built or changed as values, and the list of all errors of a file.

use tribunal::live::{Live, RecordOptions};
use tribunal::scenario::file::FaultEntry;
use tribunal::scenario::{MUSEUM, Scenario, builtin_scenarios};
use tribunal::time::Duration;
use tribunal_tests::sample;

const BASE: &str = r#"name = "base"
duration = "5s"
[cluster]
brokers = 3
[[topics]]
name = "orders"
partitions = 2
[[producers]]
id = "p1"
topic = "orders"
load = { rate = 5 }
"#;

fn read(extra: &str) -> Result<Scenario, String> {
    Scenario::read(&format!("{BASE}{extra}"), "s.toml").map_err(|error| error.message)
}

fn error_lines(text: &str) -> Vec<u32> {
    Scenario::errors(text, "s.toml").iter().map(|error| error.line).collect()
}

#[test]
fn name_resolution_uses_parsed_toml_instead_of_raw_text() {
    let fault = |target: &str| format!("[[faults]]\nat = \"1s\"\ncrash = \"{target}\"\n");
    let (transactions, group) = (fault("leader(__transaction_state-0)"), fault("coordinator(g)"));
    assert_eq!(
        read(&format!("# transactional.id\n{transactions}")),
        Err("unknown topic `__transaction_state`".to_owned())
    );
    assert!(
        read(&format!("config = {{ \"transactional\\u002Eid\" = \"t\" }}\n{transactions}")).is_ok()
    );
    assert!(read(&format!("[[clocks]]\noffset = '1s'\nprocess = 'admin'\n{group}")).is_ok());
    let quoted = "[[clocks]]\nprocess = 'b1'\noffset = '1s'\n[[guide]]\nat = '1s'\ntext = '''\n\
                  [[clocks]]\nprocess = \"admin\"'''\n";
    assert_eq!(read(&format!("{quoted}{group}")), Err("unknown consumer group `g`".to_owned()));
    assert_eq!(
        read("\"\\u0075ser\" = \"shop\"\n").err(),
        Some(read("user = \"shop\"\n").expect_err("there is no such user"))
    );
    assert!(read("[[vary]]\nsetting = \"producer.p1.load.rate\"\nvalues = [\"50\"]\n").is_ok());
}

#[test]
fn all_errors_of_file_are_reported() {
    let extra = "[[topics]]\nname = \"audit\"\npartitons = 4\nconfig = { retention = 1 }\n\
                 [[faults]]\nat = \"1s\"\ncrash = \"leader(audit-3)\"\n[[faults]]\nat = \"9s\"\n\
                 crash = \"b1\"\n[[faults]]\nat = \"1s\"\ncrash = \"b9\"\n[[faults]]\nat = 1\n\
                 crush = \"p1\"\n";
    let text = format!("{BASE}{extra}");
    // Line 18 is valid once `partitions` is spelled correctly.
    assert_eq!(error_lines(&text), [14, 15, 20, 24, 26, 27]);
    assert_eq!(
        Scenario::errors(&text, "s.toml").first(),
        Scenario::read(&text, "s.toml").err().as_ref()
    );
    assert_eq!(error_lines(BASE), [0; 0]);
    assert_eq!(
        error_lines("name = base\nduration = \"5s\n[cluster]\nbrokers = three\n"),
        [1, 2, 4]
    );
    assert_eq!(error_lines("sources = [\nname = \"base\"\n[cluster]\nbrokers = 3\n").len(), 1);
    assert_eq!(error_lines("name = \"base\"\n").len(), 2, "`duration` and `cluster` are missing");
    assert_eq!(
        error_lines(&(0..99).map(|key| format!("k{key} = 1\n")).collect::<String>()).len(),
        50
    );
}

#[test]
fn one_invalid_key_or_value_causes_at_most_one_error() {
    for (name, text) in builtin_scenarios().chain(MUSEUM.iter().copied()).step_by(16) {
        for (at, _) in sample(text.match_indices(" = "), 16) {
            let (before, after) = text.split_at(at);
            let rest = after.split_once('\n').map_or("", |(_, rest)| rest);
            for invalid in
                [format!("{}x{after}", before.trim_end()), format!("{before} = 1979-05-27\n{rest}")]
            {
                let errors: Vec<String> =
                    Scenario::errors(&invalid, name).iter().map(ToString::to_string).collect();
                assert!(errors.len() <= 1, "{errors:#?}");
            }
        }
    }
}

#[test]
fn fields_edited_in_code_are_kept_when_settings_faults_or_seed_change() {
    let mut edited = read(
        "[[faults]]\nat = \"1s\"\ncrash = \"b1\"\n[[vary]]\nsetting = \"producer.p1.acks\"\n\
         values = [1]\n",
    )
    .expect("the scenario is valid");
    assert!(edited.matches_text());
    (edited.duration, edited.faults) = (Duration::from_secs(9), Vec::new());
    let changed = edited
        .with_settings(&[("topic.orders.partitions".to_owned(), "3".to_owned())])
        .expect("the setting is valid");
    let changed = changed.with_fault(
        "at = \"2s\", loss.from = \"b1\", loss.to = \"b2\", loss.percent = 1.50, heal = \"never\"",
    );
    let changed = changed.and_then(|changed| changed.with_seed(7)).expect("the fault is valid");
    let sampled = changed.for_seed(1);
    let faults: Vec<_> = sampled.faults.iter().map(|fault| fault.description.to_string()).collect();
    assert_eq!(
        (sampled.duration, sampled.seed, faults),
        (
            edited.duration,
            7,
            vec!["at 2s, 1.5% of the messages from b1 to b2 are dropped".to_owned()]
        )
    );
    assert!(sampled.topics.iter().all(|topic| topic.partitions == 3) && !changed.matches_text());
}

#[test]
fn live_session_escapes_special_characters_and_rejects_invalid_faults() {
    let special_chars = "a\" }]\n[[faults]] # '''\\ \u{7f} 漢";
    let mut live = Live::start(1);
    let record = RecordOptions {
        key: Some(special_chars.to_owned()),
        headers: vec![(special_chars.to_owned(), special_chars.to_owned())],
        ..RecordOptions::default()
    };
    live.send_with("orders", &[("client.id".to_owned(), special_chars.to_owned())], &record)
        .expect("any string can be sent");
    live.fault("cut=['b1',\n['b2']] # comment", true).expect("the fault is valid");
    let scenario = live.scenario().expect("the session forms a valid scenario");
    assert_eq!(Scenario::read(&live.save(), "session").as_ref(), Ok(&scenario));
    let keys: Vec<_> = scenario
        .producers
        .iter()
        .flat_map(|producer| &producer.sends)
        .map(|(_, sent)| sent.key.as_deref())
        .collect();
    assert_eq!((keys, scenario.faults.len()), (vec![Some(special_chars.as_bytes())], 1));

    assert_eq!(
        live.inject(
            FaultEntry { crash: Some(special_chars.into()), ..FaultEntry::default() },
            false
        )
        .expect_err("the process is unknown")
        .message,
        format!("unknown process `{special_chars}`")
    );
    for (fault, start) in [
        ("crash = \"b9\"", "crash = \"b9\": unknown process `b9`"),
        ("crash = b1", "fault:1:9: invalid TOML"),
        ("crash = \"b1\"\nat = \"1s\"", "fault: `at` cannot be set"),
        ("crash = \"b1\"\n[[faults]]\ncrash = \"b2\"", "fault:2:3: unknown key `faults`"),
        ("[cluster]", "fault:1:1: invalid TOML"),
    ] {
        let error = live.fault(fault, false).expect_err("the fault is invalid").to_string();
        assert!(error.starts_with(start), "{error}");
    }
}
