//! Converts a fault from JSON to the scenario format.

use serde_json::{Map, Value};

use crate::control::{ControlError, ControlErrorKind};
use tribunal_core::scenario::file::FaultEntry;

/// The maximum number of keys in an object and of elements in a list. No valid fault comes close to
/// this limit.
const ENTRIES_MAX: usize = 200;

/// Reads the keys of a `[[faults]]` table. A key whose value is `null` is omitted.
pub(super) fn entry(keys: Map<String, Value>) -> Result<FaultEntry, ControlError> {
    let mut keys = Value::Object(keys);
    remove_nulls(&mut keys)?;
    FaultEntry::from_keys(&keys, "fault")
        .map_err(|error| ControlErrorKind::InvalidFault.error(error.to_string()))
}

fn remove_nulls(value: &mut Value) -> Result<(), ControlError> {
    match value {
        Value::Null => {
            Err(ControlErrorKind::InvalidFault.error("`null` is not a valid value in a fault"))
        }
        Value::Array(items) => {
            check_size(items.len())?;
            items.iter_mut().try_for_each(remove_nulls)
        }
        Value::Object(keys) => {
            check_size(keys.len())?;
            keys.retain(|_, value| !value.is_null());
            keys.values_mut().try_for_each(remove_nulls)
        }
        _ => Ok(()),
    }
}

fn check_size(entries: usize) -> Result<(), ControlError> {
    let too_many = || {
        ControlErrorKind::InvalidFault
            .error(format!("a list or an object in a fault can have at most {ENTRIES_MAX} entries"))
    };
    if entries > ENTRIES_MAX { Err(too_many()) } else { Ok(()) }
}
