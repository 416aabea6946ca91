//! The JSON Schema of scenario files. Editors use it, and `text::check` checks every file against it.

use std::sync::LazyLock;

use schemars::generate::SchemaSettings;
use schemars::transform::{RecursiveTransform, Transform};
use schemars::{Schema, SchemaGenerator, json_schema};
use serde_json::{Map, Value, json};

use super::ScenarioFile;
use tribunal_model::config::{Owner, Variants};
use tribunal_model::internal::Repair;

/// The key in `[variants]` that turns every repair on or off.
pub const ALL_REPAIRS: &str = "repairs";

/// The extension with which a key declares a value that error messages show.
pub(crate) const EXAMPLE: &str = "x-example";

/// The schema without Kafka's keys. A `config` table names their owner with `x-kafka`.
pub(crate) static SCHEMA: LazyLock<Value> = LazyLock::new(|| {
    let settings = SchemaSettings::draft2020_12()
        .with(|settings| settings.inline_subschemas = true)
        .with_transform(RecursiveTransform(remove_null));
    settings.into_generator().into_root_schema_for::<ScenarioFile>().to_value()
});

/// Returns the JSON Schema of scenario files.
#[must_use]
pub fn schema() -> String {
    let mut schema = Schema::try_from(SCHEMA.clone()).expect("the schema is an object");
    schema.insert("title".to_owned(), "Tribunal scenario".into());
    RecursiveTransform(list_kafka_keys).transform(&mut schema);
    format!("{:#}\n", schema.as_value())
}

/// TOML has no null, so an optional key can only be omitted. Also joins the lines of a comment.
fn remove_null(schema: &mut Schema) {
    let Some(object) = schema.as_object_mut() else { return };
    for key in ["type", "enum", "anyOf"] {
        let Some(Value::Array(choices)) = object.get_mut(key) else { continue };
        choices.retain(|choice| {
            let name = choice.get("type").unwrap_or(choice);
            !name.is_null() && (key == "enum" || name != "null")
        });
        match (key, choices.as_slice()) {
            ("type", [only]) => {
                let only = only.clone();
                object.insert(key.to_owned(), only);
            }
            ("anyOf", [Value::Object(only)]) => {
                let mut merged = only.clone();
                object.remove(key);
                merged.append(object);
                *object = merged;
            }
            _ => {}
        }
    }
    if let Some(Value::String(description)) = object.get_mut("description") {
        *description = description.replace('\n', " ");
    }
}

/// Returns the owner of the keys, if `schema` describes a `config` table.
pub(crate) fn config_owner(schema: &Value) -> Option<Owner> {
    let name = schema.get("x-kafka")?.as_str()?;
    Owner::ALL.into_iter().find(|owner| owner.as_str() == name)
}

fn list_kafka_keys(schema: &mut Schema) {
    schema.remove(EXAMPLE);
    let Some(owner) = config_owner(schema.as_value()) else { return };
    let mut keys = Map::new();
    let mut add = |name: &str, description: String| {
        let types = ["string", "integer", "number", "boolean"];
        keys.insert(name.to_owned(), json!({ "description": description, "type": types }));
    };
    for key in owner.keys() {
        let fast = (key.fast != key.kafka).then(|| format!(" (fast profile: {})", key.fast));
        let fast = fast.unwrap_or_default();
        add(key.name, format!("{} Default: {}{fast}.", key.doc.trim(), key.kafka));
    }
    for synonym in owner.synonyms() {
        add(synonym.server, format!("The default value of {} for topics.", synonym.topic));
    }
    for name in owner.ignored_keys() {
        add(name, "This key has no effect in the simulator.".to_owned());
    }
    schema.remove("x-kafka");
    schema.insert("properties".to_owned(), keys.into());
    schema.insert("additionalProperties".to_owned(), false.into());
}

pub(super) fn counts(_: &mut SchemaGenerator) -> Schema {
    json_schema!({
        "type": "object",
        "propertyNames": { "enum": crate::resolve::counts::names() },
        "additionalProperties": { "type": "string", "pattern": "^(<=|>=|!=|<|>|=) *[0-9]+$" },
    })
}

pub(super) fn variants(_: &mut SchemaGenerator) -> Schema {
    let mut keys = Map::new();
    let mut add = |name: &str, words: &[&str], description: &str| {
        let key = json!({ "description": description, "type": "string", "enum": words });
        keys.insert(name.to_owned(), key);
    };
    for variant in Variants::ALL {
        add(variant.name, variant.words, variant.doc);
    }
    let switch = ["off", "on"];
    add(ALL_REPAIRS, &switch, "Turns on every repair that is not set separately. Default: off.");
    for repair in Repair::ALL {
        let description = "Avoids a failure of Kafka, as the manual's page on repairs describes.";
        add(repair.name(), &switch, description);
    }
    json_schema!({ "type": "object", "additionalProperties": false, "properties": keys })
}

/// Returns the schema of a key. For a list of tables, the result describes one table.
pub(crate) fn property<'s>(table: &'s Value, key: &str) -> Option<&'s Value> {
    let schema = table.get("properties")?.get(key)?;
    Some(schema.get("items").filter(|entry| entry.get("properties").is_some()).unwrap_or(schema))
}

/// Returns the keys of a table in alphabetical order, each with its schema.
pub(crate) fn properties(table: &Value) -> impl Iterator<Item = (&str, &Value)> + Clone {
    let keys = table.get("properties").and_then(Value::as_object);
    keys.into_iter().flatten().map(|(key, schema)| (key.as_str(), schema))
}

/// Returns the strings under a key of a schema, such as `required` or `enum`.
pub(crate) fn strings<'s>(schema: &'s Value, key: &str) -> Vec<&'s str> {
    match schema.get(key) {
        Some(Value::Array(items)) => items.iter().filter_map(Value::as_str).collect(),
        single => single.and_then(Value::as_str).into_iter().collect(),
    }
}
