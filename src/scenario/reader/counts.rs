//! Parses expected counts, such as `counts = { elections = "<= 2" }`. The names come from `check::Counts`, with `-` in place of
//! `_`.

use crate::error::Read;
use crate::format::document::ReadTable;
use crate::parts::model::{Comparison, CountSpec};
use tribunal_checks::check::Counts;
use tribunal_model::config::nearest;

/// The comparison operators. `<=` precedes `<`, because the first matching operator wins.
const SIGNS: [(&str, Comparison); 6] = [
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

pub(crate) fn counts(table: &ReadTable<'_>) -> Read<Vec<CountSpec>> {
    let Some(item) = table.get("counts") else { return Ok(Vec::new()) };
    let names = names();
    let mut counts = Vec::new();
    for entry in item.entries()? {
        let name = entry.item.key;
        if !names.iter().any(|known| known == name) {
            let wrong = entry.item.source.mistake(&entry.key_span, format!("unknown count `{name}`"));
            return Err(match nearest(name, names.iter().map(String::as_str)) {
                Some(near) => wrong.help(format!("did you mean `{near}`?")),
                None => wrong.help(format!("the valid counts are {}", names.join(", "))),
            });
        }
        let text = entry.item.text()?;
        let parsed = SIGNS.iter().find_map(|(sign, comparison)| Some((text.strip_prefix(sign)?, *comparison)));
        let parsed = parsed.and_then(|(number, comparison)| Some((comparison, number.trim().parse::<u64>().ok()?)));
        let Some((comparison, number)) = parsed else {
            let wrong = entry.item.bad(format!("`{text}` is not a comparison"));
            return Err(wrong.help("expected one of <, <=, =, !=, >= or > followed by an integer, such as \"<= 2\""));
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
    pub fn wanted(&self) -> String {
        let sign = SIGNS.iter().find(|(_, comparison)| *comparison == self.comparison).map_or("", |(sign, _)| sign);
        format!("{sign} {}", self.number)
    }
}
