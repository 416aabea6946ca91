//! Parses expected counts, such as `counts = { elections = "<= 2" }`. The names come from
//! `Counts`, with `-` in place of `_`.

use crate::model::types::{Comparison, CountSpec};
use crate::problem::{At, Checked};
use tribunal_model::config::nearest;
use tribunal_model::expect::Counts;

/// The comparison operators. `<=` precedes `<`, because the first matching operator wins.
const OPERATORS: [(&str, Comparison); 6] = [
    ("<=", Comparison::AtMost),
    (">=", Comparison::AtLeast),
    ("!=", Comparison::Unequal),
    ("<", Comparison::Less),
    (">", Comparison::More),
    ("=", Comparison::Equal),
];

pub(crate) fn names() -> Vec<String> {
    Counts::NAMES.iter().map(|name| name.replace('_', "-")).collect()
}

pub(crate) fn counts(table: At<'_, indexmap::IndexMap<String, String>>) -> Checked<Vec<CountSpec>> {
    let names = names();
    let mut counts = Vec::new();
    for (name, text) in table.entries() {
        if !names.iter().any(|candidate| candidate == name) {
            let error = text.error(format!("unknown count `{name}`")).in_key();
            return Err(match nearest(name, names.iter().map(String::as_str)) {
                Some(suggestion) => error.help(format!("did you mean `{suggestion}`?")),
                None => error.help(format!("the valid counts are {}", names.join(", "))),
            });
        }
        let parsed = OPERATORS
            .iter()
            .find_map(|(operator, comparison)| Some((text.strip_prefix(operator)?, *comparison)));
        let parsed = parsed.and_then(|(number, comparison)| {
            Some((comparison, number.trim().parse::<u64>().ok()?))
        });
        let Some((comparison, number)) = parsed else {
            let error = text.error(format!("`{}` is not a comparison", text.value));
            return Err(error.help(
                "expected one of <, <=, =, !=, >= or > followed by an integer, such as \"<= 2\"",
            ));
        };
        counts.push(CountSpec { count: name.to_owned(), comparison, number });
    }
    Ok(counts)
}

impl CountSpec {
    /// Returns the actual value of this counter in a run.
    #[must_use]
    pub fn actual(&self, counts: &Counts) -> u64 {
        counts.by_name(&self.count).unwrap_or(0)
    }

    #[must_use]
    pub fn is_met(&self, counts: &Counts) -> bool {
        let actual = self.actual(counts);
        match self.comparison {
            Comparison::Less => actual < self.number,
            Comparison::AtMost => actual <= self.number,
            Comparison::Equal => actual == self.number,
            Comparison::Unequal => actual != self.number,
            Comparison::AtLeast => actual >= self.number,
            Comparison::More => actual > self.number,
        }
    }

    /// Formats the comparison as it is written in the file, such as `<= 2`.
    #[must_use]
    pub fn expected(&self) -> String {
        let operator = OPERATORS
            .iter()
            .find(|(_, comparison)| *comparison == self.comparison)
            .map_or("", |(operator, _)| operator);
        format!("{operator} {}", self.number)
    }
}
