//! Tests that every example on the book's scenario format page parses, and that the JSON Schema
//! agrees with the parser.

use std::fs;
use std::path::Path;

use serde_json::Value;
use tribunal::scenario::{CHECKS, Scenario, builtin_scenarios, schema};

/// The text that is prepended to each snippet to form a complete scenario.
const HEAD: &str = "name = \"snippet\"\nduration = \"4s\"\n[cluster]\nbrokers = 3\n";

/// Returns the page's examples as complete files.
fn examples() -> Vec<(String, String)> {
    let page = fs::read_to_string(
        Path::new(env!("CARGO_MANIFEST_DIR")).join("../book/src/manual/scenario-format.md"),
    )
    .expect("the book page exists");
    let mut examples = Vec::new();
    for (number, block) in page.split("```toml").skip(1).enumerate() {
        let (kind, rest) = block.split_once('\n').expect("the code block has a newline");
        let (text, _) = rest.split_once("```").expect("the code block has a closing fence");
        let head = if kind.trim() == "snippet" { HEAD } else { "" };
        examples.push((format!("example {number}"), format!("{head}{text}")));
    }
    examples
}

fn schema_value() -> Value {
    serde_json::from_str(&schema()).expect("the schema is JSON")
}

#[test]
fn every_documented_example_parses() {
    let examples = examples();
    assert!(examples.len() > 8, "the page has examples");
    for (name, text) in examples {
        if let Err(error) = Scenario::read(&text, &name) {
            panic!("{error}\n{text}");
        }
    }
}

#[test]
fn examples_show_every_key_of_format() {
    let texts: String = examples().into_iter().map(|(_, text)| text).collect();
    let mut keys = Vec::new();
    collect_keys(&schema_value(), &mut keys);
    for key in keys {
        let is_shown = texts
            .split(|ch: char| !ch.is_ascii_alphanumeric() && ch != '-')
            .any(|word| word == key)
            || texts.contains(&format!("\"{key}\" = "));
        assert!(is_shown, "no example shows `{key}`");
    }
}

/// Collects the keys that the scenario format itself defines. Kafka's configuration keys are
/// excluded, because they all appear under `config`.
fn collect_keys(schema: &Value, keys: &mut Vec<String>) {
    if let Some(properties) = schema.get("properties").and_then(Value::as_object) {
        for (name, subschema) in properties {
            keys.push(name.clone());
            if name != "config" {
                collect_keys(subschema, keys);
            }
        }
    }
    for subschema in ["items", "additionalProperties"] {
        schema.get(subschema).into_iter().for_each(|subschema| collect_keys(subschema, keys));
    }
    schema
        .get("anyOf")
        .and_then(Value::as_array)
        .into_iter()
        .flatten()
        .for_each(|subschema| collect_keys(subschema, keys));
}

#[test]
fn schema_accepts_everything_parser_accepts() {
    let schema = schema_value();
    let embedded = builtin_scenarios().map(|(name, text)| (name.to_owned(), text.to_owned()));
    for (name, text) in examples().into_iter().chain(embedded) {
        let value: Value = toml::from_str(&text).expect("the text is valid TOML");
        if let Err(reason) = accepts(&schema, &value, "") {
            panic!("{name}: {reason}\n{text}");
        }
    }
}

#[test]
fn schema_rejects_unknown_mistyped_and_missing_keys() {
    let schema = schema_value();
    for invalid in [
        "name = \"x\"\nduration = \"1s\"\n",
        "name = \"x\"\nduration = 1\n[cluster]\nbrokers = 1\n",
        "name = \"x\"\nduration = \"1 year\"\n[cluster]\nbrokers = 1\n",
        "name = \"x\"\nduration = \"1s\"\nextra = 1\n[cluster]\nbrokers = 1\n",
        "name = \"x\"\nduration = \"1s\"\n[cluster]\nbrokers = 64\n",
        "name = \"x\"\nduration = \"1s\"\n[cluster]\nbrokers = 1\nconfig = { acks = 1 }\n",
        "name = \"x\"\nduration = \"1s\"\n[cluster]\nbrokers = 1\n[expect]\nviolated = [\"all\"]\n",
        "name = \"x\"\nduration = \"1s\"\n[cluster]\nbrokers = 1\nkafka = \"5.0\"\n",
        "name = \"x\"\nduration = \"1s\"\n[cluster]\nbrokers = 1\n[expect]\n\
         counts = { elections = \"two\" }\n",
        "name = \"x\"\nduration = \"1s\"\n[cluster]\nbrokers = 1\n[expect]\n\
         counts = { everything = \"> 1\" }\n",
    ] {
        let value: Value = toml::from_str(invalid).expect("the text is valid TOML");
        assert!(accepts(&schema, &value, "").is_err(), "{invalid}");
        assert!(Scenario::read(invalid, "wrong").is_err(), "{invalid}");
    }
}

#[test]
fn schema_documents_every_modeled_kafka_key() {
    let schema = schema_value();
    let find = |list: &str, key: &str| {
        let subschema = schema.pointer(&format!(
            "/properties/{list}/items/properties/config/properties/{key}/description"
        ));
        subschema.and_then(Value::as_str).map(str::to_owned)
    };
    for key in tribunal::config::ProducerConfig::KEYS {
        let doc = find("producers", key.name).unwrap_or_else(|| panic!("{} is missing", key.name));
        assert!(doc.starts_with(key.doc.trim()), "{doc}");
    }
    assert_eq!(
        find("topics", "remote.storage.enable").as_deref(),
        Some("This key has no effect in the simulator.")
    );
    let mut names = CHECKS.to_vec();
    names.sort_unstable();
    names.dedup();
    assert_eq!(names.len(), CHECKS.len(), "check names are unique");
}

/// A scenario fragment with one consumer of each kind, for testing setting overrides.
const SETTABLE: &str = "[[topics]]\nname = \"orders\"\n[[consumers]]\nid = \"c1\"\ngroup = \"g\"\n\
                        topics = [\"orders\"]\nprocessing = { writes = { topic = \"orders\" } }\n\
                        [[consumers]]\nid = \"c2\"\nassign = [\"orders-0\"]\n";

/// Applies one setting and returns either the scenario or the error message with its hint.
fn apply_setting(key: &str, value: &str) -> Result<Scenario, String> {
    let scenario = Scenario::read(&format!("profile = 'fast'\n{HEAD}{SETTABLE}"), "s.toml")
        .expect("the scenario is valid");
    let set = scenario.with_settings(&[(key.to_owned(), value.to_owned())]);
    set.map_err(|error| format!("{} ({})", error.message, error.help.unwrap_or_default()))
}

/// For each key of a `[[consumers]]` table, a valid override value or the expected error. The test
/// fails if a new key is not added to this list.
const CONSUMER_KEYS: &[(&str, Result<&str, &str>)] = &[
    ("id", Err("`id` cannot be changed by a setting")),
    ("count", Err("`count` cannot be changed by a setting")),
    ("number", Err("`number` cannot be changed by a setting")),
    ("group", Ok("other")),
    ("instance", Ok("first")),
    ("share-group", Err("a share consumer does not support `group`")),
    ("group-config", Err("`group-config` is a table, so its keys must be set individually")),
    ("topics", Ok("['orders']")),
    ("pattern", Err("`assign`, `topics` and `pattern` are mutually exclusive")),
    ("assign", Err("`assign` must be a list")),
    ("from", Ok("end")),
    ("start", Ok("1s")),
    ("start-every", Ok("20ms")),
    ("stop", Ok("3s")),
    ("kafka", Ok("3.9")),
    ("disabled", Ok("true")),
    ("config", Err("`config` cannot be changed by a setting")),
    ("processing", Err("`processing` is a table, so its keys must be set individually")),
    ("do", Err("`do` must be a list of tables")),
    ("processing.per-record", Ok("3ms")),
    ("processing.per-poll", Ok("3ms")),
    ("processing.commit", Ok("each")),
    ("processing.hands-over", Ok("true")),
    ("processing.commits-finished", Ok("false")),
    ("processing.promise", Ok("none")),
    ("processing.fails-on", Ok("corrupt")),
    ("processing.on-failure", Err("`on-failure` cannot be \"1\"")),
    ("processing.renew-every", Err("`1` has no valid time unit")),
    (
        "processing.writes",
        Err("`processing.writes` is a table, so its keys must be set individually"),
    ),
    ("user", Err("unknown user `1`")),
    ("processing.writes.topic", Ok("orders-0")),
    ("processing.writes.above", Ok("-7")),
    ("processing.writes.config", Err("`config` is a table, so its keys must be set individually")),
    ("except", Err("`except` cannot be changed by a setting")),
];

#[test]
fn consumer_keys_are_settable_or_rejected_with_hint() {
    let schema = schema_value();
    let mut keys = Vec::new();
    let consumer =
        schema.pointer("/properties/consumers/items/properties").expect("the schema has consumers");
    let names = |table: &Value| {
        table.as_object().map(|keys| keys.keys().cloned().collect::<Vec<_>>()).unwrap_or_default()
    };
    keys.extend(names(consumer));
    for (table, prefix) in [
        ("/processing/properties", "processing"),
        ("/processing/properties/writes/properties", "processing.writes"),
    ] {
        let inner = consumer.pointer(table).unwrap_or_else(|| panic!("the schema has no {table}"));
        keys.extend(names(inner).into_iter().map(|key| format!("{prefix}.{key}")));
    }
    for key in &keys {
        let (_, outcome) = CONSUMER_KEYS
            .iter()
            .find(|(listed, _)| listed == key)
            .unwrap_or_else(|| panic!("`{key}` is missing from CONSUMER_KEYS"));
        let name = if key == "from" { "c2" } else { "c1" };
        let message = apply_setting(&format!("consumer.{name}.{key}"), outcome.unwrap_or("1"));
        match (outcome, message) {
            (Ok(_), Ok(_)) => {}
            (Err(expected), Err(message)) => {
                assert!(message.starts_with(expected), "{key}: {message}");
            }
            (Ok(_), Err(message)) => panic!("{key}: {message}"),
            (Err(_), Ok(_)) => panic!("{key} is set"),
        }
    }
    assert_eq!(keys.len(), CONSUMER_KEYS.len(), "CONSUMER_KEYS lists each key once");
}

#[test]
fn every_modeled_kafka_key_is_settable() {
    use tribunal::config::{BrokerConfig, ConsumerConfig, ProducerConfig, TopicConfig};
    for (prefix, keys) in [
        ("", BrokerConfig::KEYS),
        ("topic.orders.", TopicConfig::KEYS),
        ("consumer.c1.", ConsumerConfig::KEYS),
        ("consumer.c1.processing.writes.", ProducerConfig::KEYS),
    ] {
        for key in keys {
            let name = format!("{prefix}{}", key.name);
            let value = if key.name == "group.id" { "g" } else { key.fast };
            if let Err(message) = apply_setting(&name, value) {
                panic!("{name}={value}: {message}");
            }
        }
    }
}

#[test]
fn application_output_settings_are_validated() {
    let written = apply_setting("consumer.c1.processing.writes.acks", "1")
        .expect("`writes` accepts a producer setting");
    let writes = |scenario: &Scenario, index: usize| {
        scenario.consumers.get(index).and_then(|spec| spec.setup.application.writes.clone())
    };
    assert_eq!(
        writes(&written, 0).map(|writes| writes.config.acks),
        Some(tribunal::event::Acks::Leader)
    );
    let added = apply_setting("consumer.c2.processing.writes.topic", "orders-0")
        .expect("a setting can add an output topic");
    assert_eq!(
        writes(&added, 1).map(|writes| (writes.topic, writes.partition.is_some())),
        Some(("orders".to_owned(), true))
    );
    let later = apply_setting("consumer.c1.start", "1s").expect("`1s` is a valid start time");
    assert_eq!(later.consumers.first().map(|spec| spec.start.0), Some(1_000_000));
    for (key, value, expected) in [
        (
            "c2.processing.writes.above",
            "3",
            "`writes` is missing the required key `topic` (also set `processing.writes.topic`)",
        ),
        (
            "c1.processing.writes.above",
            "much",
            "`above` must be an integer, not the string \"much\" ()",
        ),
        ("c1.processing.writes.topic", "order", "unknown topic `order` (did you mean `orders`?)"),
        (
            "c1.processing.writes.topics",
            "orders",
            "unknown key `topics` in `writes` (did you mean `topic`?)",
        ),
        (
            "c1.processing.writes.acsk",
            "1",
            "Kafka has no producer configuration key `acsk` (did you mean `acks`?)",
        ),
        (
            "c1.processing.writes.linger.ms",
            "-4",
            "`linger.ms` cannot be `-4`: the value must be at least 0 ()",
        ),
        (
            "c1.processing.comit",
            "each",
            "unknown key `comit` in `processing` (did you mean `commit`?)",
        ),
        ("c1.processing.commit", "aftr", "`commit` cannot be \"aftr\" (did you mean \"after\"?)"),
        (
            "c1.processing.hands-over",
            "maybe",
            "`hands-over` must be true or false, not the string \"maybe\" ()",
        ),
        (
            "c1.start",
            "9s",
            "`start` is 9s, but the run ends at 4s (increase `duration`, or choose an earlier \
             time)",
        ),
        ("c1.stop", "0s", "`stop` must be later than the start of `c1` ()"),
        (
            "c1.from",
            "end",
            "`from` requires `assign`, because a group member starts at its committed offset (use \
             `auto.offset.reset` to choose the position when there is no committed offset)",
        ),
        (
            "c2.from",
            "middle",
            "`from` cannot be \"middle\" (expected one of \"beginning\", \"end\")",
        ),
    ] {
        assert_eq!(
            apply_setting(&format!("consumer.{key}"), value).err().as_deref(),
            Some(expected),
            "{key}={value}"
        );
    }
}

/// Validates a value against the subset of JSON Schema that our schema uses.
fn accepts(schema: &Value, value: &Value, path: &str) -> Result<(), String> {
    let invalid = |reason: &str| Err(format!("{path}: {reason}: {value}"));
    if let Some(kinds) = schema.get("type") {
        let kinds: Vec<&str> = kinds
            .as_array()
            .map_or_else(|| vec![kinds], |kinds| kinds.iter().collect())
            .into_iter()
            .filter_map(Value::as_str)
            .collect();
        if !kinds.iter().any(|kind| is_of_type(value, kind)) {
            return invalid("wrong type");
        }
    }
    if schema.get("enum").and_then(Value::as_array).is_some_and(|allowed| !allowed.contains(value))
    {
        return invalid("not one of the words");
    }
    let choices = schema.get("anyOf").and_then(Value::as_array);
    if choices
        .is_some_and(|choices| !choices.iter().any(|choice| accepts(choice, value, path).is_ok()))
    {
        return invalid("none of the shapes");
    }
    let number = |name: &str| schema.get(name).and_then(Value::as_f64);
    let is_out_of_range = |actual: f64| {
        number("minimum").is_some_and(|low| actual < low)
            || number("maximum").is_some_and(|high| actual > high)
    };
    if value.as_f64().is_some_and(is_out_of_range) {
        return invalid("out of bounds");
    }
    let pattern = schema.get("pattern").and_then(Value::as_str);
    if value.as_str().zip(pattern).is_some_and(|(text, pattern)| !matches_pattern(text, pattern)) {
        return invalid("not of the pattern");
    }
    if let Some(members) = value.as_array() {
        let count = |name: &str| schema.get(name).and_then(Value::as_u64);
        let length = members.len() as u64;
        if count("minItems").is_some_and(|low| length < low)
            || count("maxItems").is_some_and(|high| length > high)
        {
            return invalid("wrong length");
        }
        let items = schema.get("items").unwrap_or(&Value::Bool(true));
        return members.iter().try_for_each(|member| accepts(items, member, path));
    }
    value.as_object().map_or(Ok(()), |members| accepts_members(schema, members, path))
}

fn accepts_members(
    schema: &Value,
    members: &serde_json::Map<String, Value>,
    path: &str,
) -> Result<(), String> {
    for name in schema
        .get("required")
        .and_then(Value::as_array)
        .into_iter()
        .flatten()
        .filter_map(Value::as_str)
    {
        if !members.contains_key(name) {
            return Err(format!("{path}: `{name}` is missing"));
        }
    }
    for (name, member) in members {
        let path = format!("{path}/{name}");
        let names = schema.pointer("/propertyNames/enum").and_then(Value::as_array);
        if names
            .is_some_and(|names| !names.iter().any(|candidate| candidate.as_str() == Some(name)))
        {
            return Err(format!("{path}: unknown key"));
        }
        let current = schema.get("properties").and_then(|properties| properties.get(name));
        match current.or_else(|| schema.get("additionalProperties")) {
            Some(Value::Bool(false)) => return Err(format!("{path}: unknown key")),
            Some(subschema) => accepts(subschema, member, &path)?,
            None => {}
        }
    }
    Ok(())
}

/// Matches the schema's two kinds of patterns, which are durations and numeric comparisons.
fn matches_pattern(text: &str, pattern: &str) -> bool {
    if pattern.starts_with("^(<=") {
        let number = text.trim_start_matches(['<', '>', '=', '!']);
        return number != text && number.trim().parse::<u64>().is_ok();
    }
    if let Some(series) =
        pattern.strip_prefix("^(").and_then(|rest| rest.strip_suffix(r")(\.[0-9]+)?$"))
    {
        let is_patch = |rest: &str| {
            rest.is_empty()
                || rest.strip_prefix('.').is_some_and(|patch| patch.parse::<u32>().is_ok())
        };
        return series
            .split('|')
            .any(|series| text.strip_prefix(&series.replace('\\', "")).is_some_and(is_patch));
    }
    is_time(text)
}

fn is_time(text: &str) -> bool {
    let is_number = |ch: char| ch.is_ascii_digit() || ch == '.';
    let unit = text.trim_start_matches(['-', '+']).trim_start_matches(is_number).trim();
    ["us", "ms", "s", "min", "h", "d"].contains(&unit)
}

fn is_of_type(value: &Value, kind: &str) -> bool {
    match kind {
        "object" => value.is_object(),
        "array" => value.is_array(),
        "string" => value.is_string(),
        "integer" => value.is_i64() || value.is_u64(),
        "number" => value.is_number(),
        "boolean" => value.is_boolean(),
        _ => false,
    }
}
