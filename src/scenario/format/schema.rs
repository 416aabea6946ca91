//! Generates the JSON Schema (draft 2020-12) of scenario files, for use in editors. The schema is
//! built from the parser's table specifications and from the lists of Kafka configuration keys.

use std::fmt::Write as _;

use crate::format::shape::{KeySpec, Shape, TableSpec};
use crate::format::tables::SCENARIO;
use tribunal_model::config::{Key, Owner};

/// Returns the JSON Schema of scenario files.
#[must_use]
pub fn schema() -> String {
    let Json::Object(mut members) = table(&SCENARIO) else {
        unreachable!("the schema of a table is an object")
    };
    members.insert(0, ("$schema".to_owned(), text("https://json-schema.org/draft/2020-12/schema")));
    members.insert(1, ("title".to_owned(), text("Tribunal scenario")));
    let mut out = String::new();
    Json::Object(members).write(&mut out, 0);
    out.push('\n');
    out
}

/// The subset of JSON values that the schema uses.
enum Json {
    Text(String),
    Integer(i64),
    Seed(u64),
    Bool(bool),
    List(Vec<Json>),
    Object(Vec<(String, Json)>),
}

impl Json {
    fn write(&self, out: &mut String, depth: usize) {
        match self {
            Self::Text(value) => write_text(out, value),
            Self::Integer(number) => write!(out, "{number}").expect(WRITE_CANNOT_FAIL),
            Self::Seed(number) => write!(out, "{number}").expect(WRITE_CANNOT_FAIL),
            Self::Bool(boolean) => write!(out, "{boolean}").expect(WRITE_CANNOT_FAIL),
            Self::List(members) => {
                out.push('[');
                for (index, member) in members.iter().enumerate() {
                    out.push_str(if index == 0 { "" } else { ", " });
                    member.write(out, depth + 1);
                }
                out.push(']');
            }
            Self::Object(members) => {
                out.push('{');
                for (index, (name, member)) in members.iter().enumerate() {
                    out.push_str(if index == 0 { "\n" } else { ",\n" });
                    out.push_str(&"  ".repeat(depth + 1));
                    write_text(out, name);
                    out.push_str(": ");
                    member.write(out, depth + 1);
                }
                out.push('\n');
                out.push_str(&"  ".repeat(depth));
                out.push('}');
            }
        }
    }
}

const WRITE_CANNOT_FAIL: &str = "writing to a String cannot fail";

fn write_text(out: &mut String, value: &str) {
    out.push('"');
    for ch in value.chars() {
        match ch {
            '"' => out.push_str("\\\""),
            '\\' => out.push_str("\\\\"),
            ch if ch.is_control() => {
                write!(out, "\\u{:04x}", u32::from(ch)).expect(WRITE_CANNOT_FAIL);
            }
            ch => out.push(ch),
        }
    }
    out.push('"');
}

fn text(value: &str) -> Json {
    Json::Text(value.to_owned())
}

fn object<const N: usize>(members: [(&str, Json); N]) -> Json {
    Json::Object(members.into_iter().map(|(name, member)| (name.to_owned(), member)).collect())
}

fn kind(name: &str) -> Json {
    object([("type", text(name))])
}

fn table(spec: &TableSpec) -> Json {
    let property =
        |key: &KeySpec| (key.name.to_owned(), with_description(key.doc, value(key.shape)));
    let required = spec.keys.iter().filter(|key| key.is_required).map(|key| text(key.name));
    object([
        ("description", text(spec.doc)),
        ("type", text("object")),
        ("additionalProperties", Json::Bool(false)),
        ("required", Json::List(required.collect())),
        ("properties", Json::Object(spec.keys.iter().map(property).collect())),
    ])
}

/// Replaces the description of a schema.
fn with_description(doc: &str, schema: Json) -> Json {
    let Json::Object(mut members) = schema else { return schema };
    members.retain(|(name, _)| name != "description");
    members.insert(0, ("description".to_owned(), text(doc)));
    Json::Object(members)
}

fn value(shape: Shape) -> Json {
    match shape {
        Shape::Text | Shape::Target => kind("string"),
        Shape::Targets => object([(
            "anyOf",
            Json::List(vec![kind("string"), value(Shape::List(&Shape::Target))]),
        )]),
        Shape::Keywords(keywords) => {
            object([("enum", Json::List(keywords.iter().map(|keyword| text(keyword)).collect()))])
        }
        Shape::Release => {
            let series = tribunal_model::config::Release::NAMES.join("|").replace('.', r"\.");
            object([
                ("type", text("string")),
                ("pattern", text(&format!(r"^({series})(\.[0-9]+)?$"))),
            ])
        }
        Shape::Size => object([("type", Json::List(vec![text("string"), text("integer")]))]),
        Shape::Integer(low, i64::MAX) => {
            object([("type", text("integer")), ("minimum", Json::Integer(low))])
        }
        Shape::Integer(low, high) => object([
            ("type", text("integer")),
            ("minimum", Json::Integer(low)),
            ("maximum", Json::Integer(high)),
        ]),
        Shape::Seed => object([
            ("type", text("integer")),
            ("minimum", Json::Integer(0)),
            ("maximum", Json::Seed(u64::MAX)),
        ]),
        Shape::Percent => object([
            ("type", text("number")),
            ("minimum", Json::Integer(0)),
            ("maximum", Json::Integer(100)),
        ]),
        Shape::Rate => object([
            ("type", text("number")),
            ("exclusiveMinimum", Json::Integer(0)),
            ("maximum", Json::Integer(1_000_000)),
        ]),
        Shape::Bool => kind("boolean"),
        Shape::Time => object([
            ("type", text("string")),
            ("pattern", text("^([0-9]+(\\.[0-9]+)? *(us|ms|s|min|m|h|d) *)+$")),
        ]),
        Shape::SignedTime => object([
            ("type", text("string")),
            ("pattern", text("^[-+]?([0-9]+(\\.[0-9]+)? *(us|ms|s|min|m|h|d) *)+$")),
        ]),
        Shape::List(element) => object([("type", text("array")), ("items", value(*element))]),
        Shape::Pair(element) => object([
            ("type", text("array")),
            ("items", value(*element)),
            ("minItems", Json::Integer(2)),
            ("maxItems", Json::Integer(2)),
        ]),
        Shape::Table(spec) => table(spec),
        Shape::Tables(spec) => object([("type", text("array")), ("items", table(spec))]),
        Shape::Either(shapes) => {
            object([("anyOf", Json::List(shapes.iter().map(|shape| value(*shape)).collect()))])
        }
        Shape::Config(owner) => config(owner),
        Shape::Counts => {
            let names = crate::parser::counts::names().iter().map(|name| text(name)).collect();
            object([
                ("type", text("object")),
                ("propertyNames", object([("enum", Json::List(names))])),
                (
                    "additionalProperties",
                    object([
                        ("type", text("string")),
                        ("pattern", text("^(<=|>=|!=|<|>|=) *[0-9]+$")),
                    ]),
                ),
            ])
        }
        Shape::Variations => object([("type", text("object"))]),
        Shape::Texts => {
            object([("type", text("object")), ("additionalProperties", value(Shape::Text))])
        }
        Shape::Times => {
            object([("type", text("object")), ("additionalProperties", value(Shape::Time))])
        }
        Shape::Settings => object([
            ("type", text("object")),
            ("additionalProperties", scalar()),
            ("minProperties", Json::Integer(1)),
        ]),
    }
}

/// Returns the schema for the Kafka configuration keys of `owner`. Modeled keys are described with
/// their defaults, and the other keys are marked as having no effect.
fn config(owner: Owner) -> Json {
    let simulated = owner
        .keys()
        .iter()
        .map(|key| (key.name.to_owned(), with_description(&description(key), scalar())));
    let synonyms = owner.synonyms().iter().map(|synonym| {
        let doc = format!("The default value of {} for topics.", synonym.topic);
        (synonym.server.to_owned(), with_description(&doc, scalar()))
    });
    let known_keys = owner.ignored_keys().iter().map(|name| {
        ((*name).to_owned(), with_description("This key has no effect in the simulator.", scalar()))
    });
    object([
        ("type", text("object")),
        ("additionalProperties", Json::Bool(false)),
        ("properties", Json::Object(simulated.chain(synonyms).chain(known_keys).collect())),
    ])
}

fn description(key: &Key) -> String {
    let doc = key.doc.trim();
    if key.kafka == key.fast {
        return format!("{doc} Default: {}.", key.kafka);
    }
    format!("{doc} Default: {} (fast profile: {}).", key.kafka, key.fast)
}

fn scalar() -> Json {
    object([(
        "type",
        Json::List(vec![text("string"), text("integer"), text("number"), text("boolean")]),
    )])
}
