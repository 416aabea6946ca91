//! Reads what a menu shows of a built-in scenario, without resolving the whole scenario.

/// The texts that describe a scenario.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Listing {
    pub story: String,
    /// The keys of `[lesson]` with these names.
    pub title: String,
    pub next: String,
    pub has_chaos: bool,
}

impl Listing {
    /// Expects each key at the start of a line, which a test ensures for the built-in scenarios.
    #[must_use]
    pub fn read(text: &str) -> Self {
        let lesson = text.split_once("\n[lesson]\n").map_or("", |(_, rest)| rest);
        let lesson = lesson.split_once("\n[").map_or(lesson, |(own, _)| own);
        let plain = |key| Vec::from_iter(string(lesson, key).split_whitespace()).join(" ");
        Self {
            story: string(text, "story"),
            title: plain("title"),
            next: plain("next"),
            has_chaos: text.contains("\n[chaos") || text.contains("\nchaos = "),
        }
    }
}

/// Parses only the lines of one key.
fn string(text: &str, key: &str) -> String {
    let start = format!("{key} = ");
    let read = || {
        let rest = text
            .strip_prefix(&start)
            .or_else(|| Some(text.split_once(&format!("\n{start}"))?.1))?;
        let length = match rest.strip_prefix("\"\"\"") {
            Some(inside) => inside.find("\"\"\"\n")? + 6,
            None => rest.find('\n').unwrap_or(rest.len()),
        };
        let value: toml_edit::Value = rest.get(..length)?.parse().ok()?;
        Some(value.as_str()?.to_owned())
    };
    read().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::embedded::{MUSEUM, builtin_scenarios};
    use crate::model::types::Scenario;

    #[test]
    fn agrees_with_the_parser_for_every_listed_scenario() {
        for (name, text) in builtin_scenarios().chain(MUSEUM.iter().copied()) {
            let scenario = Scenario::read(text, name).expect(name);
            let (lesson, has_chaos) = (scenario.lesson(), scenario.chaos.is_some());
            let parsed = Listing {
                story: scenario.story,
                title: lesson.title,
                next: lesson.next,
                has_chaos,
            };
            assert_eq!(Listing::read(text), parsed, "{name}");
        }
    }
}
