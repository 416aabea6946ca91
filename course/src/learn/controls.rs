//! The `[controls]` table of an exercise, which describes the web page's input for each value of an
//! answer.

use toml::Value;

use super::Exercise;
use super::answer::is_timing_key;
use super::grade::first_seed;

/// The input for one value of an answer. A control does not restrict what the grader accepts.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Control {
    pub label: Option<String>,
    /// The minimum, the maximum and the step of a slider. Times are in milliseconds.
    pub range: Option<[i64; 3]>,
    pub values: Vec<String>,
}

impl Control {
    fn parse(entry: &Value) -> Result<Self, &'static str> {
        const EXPECTED: &str = "expected a table with a string `label`, and either a `range` or a non-empty list of `values`";
        let mut control = Self::default();
        for (key, value) in entry.as_table().ok_or(EXPECTED)? {
            match (key.as_str(), value) {
                ("label", Value::String(label)) => control.label = Some(label.clone()),
                ("range", Value::Array(range)) => match range[..] {
                    [Value::Integer(min), Value::Integer(max), Value::Integer(step)]
                        if min < max && step > 0 =>
                    {
                        control.range = Some([min, max, step]);
                    }
                    _ => {
                        return Err(
                            "`range` must be the integers [min, max, step], with min < max and step > 0",
                        );
                    }
                },
                ("values", Value::Array(values))
                    if !values.is_empty() && entry.get("range").is_none() =>
                {
                    let text =
                        |it: &Value| it.as_str().map_or_else(|| it.to_string(), str::to_owned);
                    control.values = values.iter().map(text).collect();
                }
                _ => return Err(EXPECTED),
            }
        }
        Ok(control)
    }
}

impl Exercise {
    /// Returns the control for a setting, a key of the answer or a key of a fault.
    #[must_use]
    pub fn control(&self, key: &str) -> Control {
        let declared = self.controls.get(key).and_then(|entry| Control::parse(entry).ok());
        let mut control = declared.unwrap_or_default();
        // Each salt has different seeds, which a declared range cannot describe.
        if key == "seed" && (self.salt.is_some() || control.range.is_none()) {
            let first = first_seed(self.salt.as_deref()).cast_signed();
            let count = self.seed_range.unwrap_or(100).clamp(2, 1_000).cast_signed();
            control.range = Some([first, first + count - 1, 1]);
        }
        control
    }
}

pub(super) fn validate(exercise: &Exercise) -> Result<(), String> {
    let may = &exercise.may;
    for (key, entry) in &exercise.controls {
        let is_known = may.set.iter().chain(&may.faults).chain(&may.say).any(|known| known == key)
            || (may.seed && key == "seed")
            || (!may.faults.is_empty() && is_timing_key(key))
            || (exercise.is_on_call() && ["cause", "target"].contains(&key.as_str()));
        if !is_known {
            return Err(format!("the control `{key}` names no value that [may] allows"));
        }
        Control::parse(entry).map_err(|error| format!("in the control `{key}`: {error}"))?;
    }
    Ok(())
}

/// Parses a time such as `1.2s` or `300ms` that is a whole number of milliseconds.
#[must_use]
pub fn milliseconds(time: &str) -> Option<u64> {
    if let Some(number) = time.strip_suffix("ms") {
        return number.parse().ok();
    }
    let seconds = time.strip_suffix('s').filter(|seconds| !seconds.is_empty())?;
    let (whole, fraction) = seconds.split_once('.').unwrap_or((seconds, ""));
    format!("{whole}{fraction:0<3}").parse().ok().filter(|_| fraction.len() <= 3)
}
