//! An editable representation of a scenario, which can be printed as readable text.

use std::fmt::Write as _;

use crate::protocol::NewTopic;
use crate::scenario::{Document, Literal, Scenario};

/// The order in which a scenario's tables are printed. Unlisted tables come first.
const TABLE_ORDER: [&str; 15] = [
    "cluster",
    "variants",
    "servers",
    "network",
    "regions",
    "disk",
    "clocks",
    "topics",
    "producers",
    "consumers",
    "admin",
    "vary",
    "faults",
    "choices",
    "expect",
];

/// The top-level keys that are printed first.
const TOP_LEVEL_KEYS: [&str; 2] = ["name", "story"];

/// The keys that identify a table, which are printed before its other keys.
const ID_KEYS: [&str; 6] = ["name", "id", "at", "after", "topic", "group"];

/// The maximum line length for inline tables. Longer tables are printed as sections.
const COLUMNS: usize = 120;

/// The keys that only describe or evaluate a run and do not affect its events.
const DESCRIPTIVE_KEYS: [&str; 9] = ["story", "fixed-by", "sources", "kind", "expect", "rules", "lesson", "guide", "services"];

#[derive(Clone, Debug)]
pub(super) struct Draft(pub(super) Document);

/// Two drafts are equal if they have the same values, regardless of the order of the edits that produced them.
impl PartialEq for Draft {
    fn eq(&self, other: &Self) -> bool {
        self.0.has_same_values(&other.0)
    }
}

impl Draft {
    /// Creates an editable copy of the scenario as it runs with `seed`. The copy includes any overridden settings and omits the
    /// keys that only describe the scenario. Returns `None` if the scenario cannot be expressed as text.
    pub(super) fn for_seed(scenario: &Scenario, seed: u64) -> Option<Self> {
        let sampled = scenario.for_seed(seed);
        let mut draft = Self::parse(scenario)?;
        draft.0.retain(|key| !DESCRIPTIVE_KEYS.contains(&key) && key != "vary");
        draft.0.set("seed", i64::try_from(seed).map_or_else(|_| Literal::number(format_args!("{seed:#x}")), Literal::from));
        for (key, value) in scenario.settings.iter().chain(&scenario.sampled_settings(seed)) {
            draft = draft.with_setting(key, value);
        }
        if let Some(chaos) = &sampled.chaos {
            draft.0.edit_existing_table("chaos", |table| {
                table.remove("swarm");
                table.set("kinds", chaos.kinds.iter().map(|kind| kind.word()).collect::<Vec<_>>());
            });
        }
        for client in scenario.omissions(seed).clients {
            draft.disable(&client);
        }
        Some(draft)
    }

    pub(super) fn parse(scenario: &Scenario) -> Option<Self> {
        scenario.document().map(Self)
    }

    fn disable(&mut self, client: &str) {
        for list in ["producers", "consumers"] {
            self.0.edit_tables(list, |table| {
                if table.string("id") == Some(client) {
                    table.set("disabled", true);
                }
            });
        }
    }

    /// Adds a setting to the scenario. A switch for an older Kafka behavior goes into `[variants]`, and any other setting becomes a
    /// `[[vary]]` entry with a single value.
    fn with_setting(mut self, key: &str, value: &str) -> Self {
        let mut as_variant = self.clone();
        as_variant.0.edit_table("variants", |variants| variants.set(key, value));
        if as_variant.to_scenario().is_some() {
            return as_variant;
        }
        self.0.append("vary", [Document::from_entry("setting", key).with("values", vec![value])]);
        self
    }

    /// Removes the entries with the given indexes from the array of tables under `key`.
    pub(super) fn remove_entries(&mut self, key: &str, indexes: &[usize]) {
        let entries = self.0.list(key).into_iter().enumerate();
        self.0.set_list(key, entries.filter(|(index, _)| !indexes.contains(index)).map(|(_, entry)| entry).collect::<Vec<_>>());
    }

    pub(super) fn count(&self, key: &str) -> usize {
        self.0.count(key)
    }

    pub(super) fn to_scenario(&self) -> Option<Scenario> {
        self.to_scenario_ordered(&[])
    }

    /// Like [`Self::read`], but keeps the settings of `topics` in their order, which determines the bytes of the metadata log.
    pub(super) fn to_scenario_ordered(&self, topics: &[NewTopic]) -> Option<Scenario> {
        Scenario::read(&self.text(topics), "small.toml").ok()
    }

    fn text(&self, topics: &[NewTopic]) -> String {
        let mut text = String::new();
        let (mut sections, mut top_level): (Vec<_>, Vec<_>) = self.0.entries().partition(|(_, value)| is_section(value));
        top_level.sort_by_key(|(key, _)| TOP_LEVEL_KEYS.iter().position(|first| first == key).unwrap_or(TOP_LEVEL_KEYS.len()));
        for (key, value) in top_level {
            // Writing to a `String` cannot fail.
            let _ = writeln!(text, "{key} = {}", value.sorted_text());
        }
        let rank = |key: &str| TABLE_ORDER.iter().position(|candidate| *candidate == key);
        sections.sort_by_key(|(key, _)| rank(key));
        // Prefer inline tables for readability. Print the inline tables first, because in TOML every key after a section header
        // belongs to that section.
        let mut long = String::new();
        for (key, section) in sections {
            let tables: Vec<Vec<String>> =
                self.0.table(key).into_iter().chain(self.0.tables(key)).map(|table| entries(&table, topics)).collect();
            if let Some(short) = inline(key, &tables, section.is_table()) {
                text += &short;
            } else {
                let header = if section.is_table() { format!("[{key}]") } else { format!("[[{key}]]") };
                tables.iter().for_each(|entries| write_section(&mut long, &header, entries));
            }
        }
        text + &long
    }
}

/// Formats a table or a list of tables as inline tables, one per line. Returns `None` if any line would be too long.
fn inline(key: &str, tables: &[Vec<String>], is_table: bool) -> Option<String> {
    let lines: Vec<_> = tables.iter().map(|entries| format!("{{ {} }}", entries.join(", "))).collect();
    let text = match lines.as_slice() {
        [only] if is_table => format!("{key} = {only}\n"),
        [only] => format!("{key} = [{only}]\n"),
        all => format!("{key} = [\n{}]\n", all.iter().map(|line| format!("    {line},\n")).collect::<String>()),
    };
    text.lines().all(|line| line.chars().count() <= COLUMNS).then_some(text)
}

fn is_section(value: &Literal) -> bool {
    value.is_table() || value.to_list().is_some_and(|items| items.iter().all(Literal::is_table))
}

fn write_section(text: &mut String, header: &str, entries: &[String]) {
    let _ = writeln!(text, "\n{header}");
    for entry in entries {
        let _ = writeln!(text, "{entry}");
    }
}

/// Formats a table's entries, with the identifying keys first.
fn entries(table: &Document, topics: &[NewTopic]) -> Vec<String> {
    let format_entry = |(key, value): (&str, Literal)| format!("{} = {}", format_key(key), value.sorted_text());
    let topic = topics.iter().find(|topic| table.string("name") == Some(&topic.name));
    let entry = |(key, value): (&str, Literal)| {
        if let Some(topic) = topic.filter(|_| key == "config")
            && let Some(config) = value.to_document()
        {
            let mut settings: Vec<_> = config.entries().collect();
            settings.sort_by_key(|(key, _)| topic.config.iter().position(|(candidate, _)| candidate == *key));
            return format!("config = {{ {} }}", settings.into_iter().map(format_entry).collect::<Vec<_>>().join(", "));
        }
        format_entry((key, value))
    };
    let mut entries: Vec<_> = table.entries().collect();
    entries.sort_by_key(|(key, _)| ID_KEYS.iter().position(|first| first == key).unwrap_or(ID_KEYS.len()));
    entries.into_iter().map(entry).collect()
}

/// Formats a TOML key, adding quotes if the key contains dots or other special characters.
fn format_key(key: &str) -> String {
    let is_bare = key.chars().all(|ch| ch.is_ascii_alphanumeric() || ch == '-' || ch == '_');
    if is_bare { key.to_owned() } else { Literal::from(key).sorted_text() }
}
