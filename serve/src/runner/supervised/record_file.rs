//! Parses a line of `--input-records`, which describes one record as a JSON object.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use serde::Deserialize;
use serde_json::{Map, Value};

use crate::control::InputRecord;

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct RecordLine {
    key: Value,
    key_base64: Option<String>,
    value: Value,
    value_base64: Option<String>,
    headers: Map<String, Value>,
    headers_base64: std::collections::BTreeMap<String, String>,
    partition: Option<u32>,
}

fn bytes(name: &str, plain: Value, encoded: Option<String>) -> Result<Option<Bytes>, String> {
    match (plain, encoded) {
        (Value::Null, None) => Ok(None),
        (Value::String(text), None) => Ok(Some(text.into())),
        (json, None) => Ok(Some(json.to_string().into())),
        (Value::Null, Some(text)) => STANDARD
            .decode(text)
            .map(|it| Some(it.into()))
            .map_err(|_| format!("`{name}_base64` is not valid Base64")),
        (_, Some(_)) => Err(format!("the record has both `{name}` and `{name}_base64`")),
    }
}

pub(super) fn parse(line: &str) -> Result<InputRecord, String> {
    if !line.trim_start().starts_with('{') {
        return Err("expected a JSON object with `key`, `value` and `headers`".to_owned());
    }
    let line: RecordLine = serde_json::from_str(line)
        .map_err(|error| error.to_string().replace("at line 1 column", "at column"))?;
    let plain = line.headers.into_iter().map(|(name, value)| (name, value, None));
    let encoded =
        line.headers_base64.into_iter().map(|(name, text)| (name, Value::Null, Some(text)));
    let headers = plain
        .chain(encoded)
        .map(|(name, plain, encoded)| Ok((name, bytes("headers", plain, encoded)?)));
    Ok(InputRecord {
        key: bytes("key", line.key, line.key_base64)?,
        value: bytes("value", line.value, line.value_base64)?,
        headers: headers.collect::<Result<_, String>>()?,
        partition: line.partition,
    })
}
