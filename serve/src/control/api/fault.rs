//! Converts a fault from JSON to the scenario format.

use serde_json::{Map, Value};
use tribunal_core::scenario::fault_kinds::is_timing_key;
use tribunal_core::scenario::{Document, Literal};

use crate::control::{ControlError, ControlErrorKind};

/// The maximum number of keys in an object and of elements in a list. No valid fault comes close to
/// this limit.
const ENTRIES_MAX: usize = 200;

/// Returns the keys of a `[[faults]]` table. A key whose value is `null` is omitted.
pub(super) fn document(keys: &Map<String, Value>) -> Result<Document, ControlError> {
    check_size(keys.len())?;
    // Messages quote the fault, and they read best with the action first.
    let (timing, action): (Vec<_>, Vec<_>) = keys.iter().partition(|(key, _)| is_timing_key(key));
    let mut present = action.into_iter().chain(timing).filter(|(_, value)| !value.is_null());
    present.try_fold(Document::default(), |all, (key, value)| Ok(all.with(key, literal(value)?)))
}

fn literal(value: &Value) -> Result<Literal, ControlError> {
    let invalid = || {
        ControlErrorKind::InvalidFault.error(format!("`{value}` is not a valid value in a fault"))
    };
    Ok(match value {
        Value::Null => return Err(invalid()),
        Value::Bool(boolean) => (*boolean).into(),
        Value::Number(number) => {
            Literal::parse(&number.to_string(), "fault").map_err(|_| invalid())?
        }
        Value::String(text) => text.into(),
        Value::Array(items) => {
            check_size(items.len())?;
            items.iter().map(literal).collect::<Result<Vec<_>, _>>()?.into()
        }
        Value::Object(keys) => document(keys)?.into(),
    })
}

fn check_size(entries: usize) -> Result<(), ControlError> {
    let too_many = || {
        ControlErrorKind::InvalidFault
            .error(format!("a list or an object in a fault can have at most {ENTRIES_MAX} entries"))
    };
    if entries > ENTRIES_MAX { Err(too_many()) } else { Ok(()) }
}
