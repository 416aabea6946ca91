//! An editable TOML representation of a scenario, which can be printed as readable text.

use std::fmt::Write as _;

use toml::{Table, Value};

use crate::protocol::NewTopic;
use crate::scenario::Scenario;
use crate::sorted::StableSort;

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
const DESCRIPTIVE_KEYS: [&str; 9] =
    ["story", "fixed-by", "sources", "kind", "expect", "rules", "lesson", "guide", "services"];

#[derive(Clone, Debug, PartialEq)]
pub(super) struct Draft(pub(super) Table);

impl Draft {
    /// Creates an editable copy of the scenario as it runs with `seed`. The copy includes any
    /// overridden settings and omits the keys that only describe the scenario. Returns `None` if
    /// the scenario cannot be expressed as text.
    pub(super) fn for_seed(scenario: &Scenario, seed: u64) -> Option<Self> {
        let sampled = scenario.for_seed(seed);
        let mut draft = Self::parse(scenario)?;
        for key in DESCRIPTIVE_KEYS.into_iter().chain(["vary"]) {
            draft.0.remove(key);
        }
        // A seed that exceeds the range of `toml`'s integers is stored as a string, which `text`
        // prints without quotes.
        let value = i64::try_from(seed)
            .map_or_else(|_| Value::String(format!("{seed:#x}")), Value::Integer);
        draft.0.insert("seed".to_owned(), value);
        for (key, value) in scenario.settings.iter().chain(&scenario.sampled_settings(seed)) {
            draft = draft.with_setting(key, value);
        }
        if let (Some(Value::Table(table)), Some(chaos)) = (draft.0.get_mut("chaos"), &sampled.chaos)
        {
            table.remove("swarm");
            let kinds = chaos.kinds.iter().map(|kind| Value::String(kind.word().to_owned()));
            table.insert("kinds".to_owned(), Value::Array(kinds.collect()));
        }
        for client in scenario.omissions(seed).clients {
            draft.disable(&client);
        }
        // The former names are needed only if a fault uses one of them.
        let mut shorter = draft.clone();
        let is_unused =
            shorter.0.remove("former-names").is_some() && shorter.to_scenario().is_some();
        Some(if is_unused { shorter } else { draft })
    }

    pub(super) fn parse(scenario: &Scenario) -> Option<Self> {
        scenario.table().map(Self)
    }

    fn disable(&mut self, client: &str) {
        for list in ["producers", "consumers"]
            .into_iter()
            .filter(|list| self.count(list) > 0)
            .collect::<Vec<_>>()
        {
            let tables = self.list(list).iter_mut().filter_map(Value::as_table_mut);
            for table in
                tables.filter(|table| table.get("id").and_then(Value::as_str) == Some(client))
            {
                table.insert("disabled".to_owned(), Value::Boolean(true));
            }
        }
    }

    /// Adds a setting to the scenario. A switch for an older Kafka behavior goes into `[variants]`,
    /// and any other setting becomes a `[[vary]]` entry with a single value.
    fn with_setting(self, key: &str, value: &str) -> Self {
        let mut as_variant = self.clone();
        let variants = as_variant.0.entry("variants").or_insert_with(|| Value::Table(Table::new()));
        if let Value::Table(variants) = variants {
            variants.insert(key.to_owned(), Value::String(value.to_owned()));
            if as_variant.to_scenario().is_some() {
                return as_variant;
            }
        }
        let mut option = self;
        let setting = [
            ("setting", Value::String(key.to_owned())),
            ("values", Value::Array(vec![Value::String(value.to_owned())])),
        ];
        let setting = setting.into_iter().map(|(key, value)| (key.to_owned(), value)).collect();
        option.list("vary").push(Value::Table(setting));
        option
    }

    /// Returns the array of tables under `key`, such as `[[faults]]`, and creates the array if it
    /// is missing.
    pub(super) fn list(&mut self, key: &str) -> &mut Vec<Value> {
        let list = self.0.entry(key).or_insert_with(|| Value::Array(Vec::new()));
        if !list.is_array() {
            *list = Value::Array(Vec::new());
        }
        let Value::Array(list) = list else {
            unreachable!("the value was just replaced with an array")
        };
        list
    }

    /// Removes the entries with the given indexes from the array of tables under `key`.
    pub(super) fn remove_entries(&mut self, key: &str, indexes: &[usize]) {
        let entries = std::mem::take(self.list(key)).into_iter().enumerate();
        self.list(key)
            .extend(entries.filter(|(index, _)| !indexes.contains(index)).map(|(_, entry)| entry));
        if self.count(key) == 0 {
            self.0.remove(key);
        }
    }

    pub(super) fn count(&self, key: &str) -> usize {
        self.0.get(key).and_then(Value::as_array).map_or(0, Vec::len)
    }

    pub(super) fn to_scenario(&self) -> Option<Scenario> {
        self.to_scenario_ordered(&[])
    }

    /// Like [`Self::read`], but keeps the settings of `topics` in their order, which determines the
    /// bytes of the metadata log.
    pub(super) fn to_scenario_ordered(&self, topics: &[NewTopic]) -> Option<Scenario> {
        Scenario::read(&self.text(topics), "small.toml").ok()
    }

    fn text(&self, topics: &[NewTopic]) -> String {
        let mut text = String::new();
        // Writing to a `String` cannot fail.
        let mut top_level: Vec<_> = self.0.iter().filter(|(_, value)| !is_section(value)).collect();
        top_level.stable_sort_by_key(|(key, _)| {
            TOP_LEVEL_KEYS.iter().position(|first| first == key).unwrap_or(TOP_LEVEL_KEYS.len())
        });
        for (key, value) in top_level {
            let _ = match value {
                Value::String(seed) if key == "seed" => writeln!(text, "{key} = {seed}"),
                value => writeln!(text, "{key} = {value}"),
            };
        }
        let rank = |key: &str| TABLE_ORDER.iter().position(|candidate| *candidate == key);
        let mut sections: Vec<_> = self.0.iter().filter(|(_, value)| is_section(value)).collect();
        sections.stable_sort_by_key(|(key, _)| rank(key));
        // Prefer inline tables for readability. Print the inline tables first, because in TOML
        // every key after a section header belongs to that section.
        let (short, long): (Vec<_>, Vec<_>) =
            sections.into_iter().partition(|(key, value)| inline(key, value, topics).is_some());
        text.extend(short.iter().filter_map(|(key, value)| inline(key, value, topics)));
        for (key, section) in long {
            match section {
                Value::Table(table) => write_section(&mut text, &format!("[{key}]"), table, topics),
                Value::Array(tables) => {
                    let tables = tables.iter().filter_map(Value::as_table);
                    tables.for_each(|table| {
                        write_section(&mut text, &format!("[[{key}]]"), table, topics);
                    });
                }
                _ => {}
            }
        }
        text
    }
}

/// Formats a TOML section as inline tables, one per line. Returns `None` if any line would be too
/// long.
fn inline(key: &str, section: &Value, topics: &[NewTopic]) -> Option<String> {
    let line = |table: &Table| format!("{{ {} }}", entries(table, topics).join(", "));
    let text = match section {
        Value::Table(table) => format!("{key} = {}\n", line(table)),
        Value::Array(tables) => {
            let lines: Vec<_> = tables.iter().filter_map(Value::as_table).map(line).collect();
            match lines.as_slice() {
                [only] => format!("{key} = [{only}]\n"),
                all => format!(
                    "{key} = [\n{}]\n",
                    all.iter().map(|line| format!("    {line},\n")).collect::<String>()
                ),
            }
        }
        _ => return None,
    };
    text.lines().all(|line| line.chars().count() <= COLUMNS).then_some(text)
}

fn is_section(value: &Value) -> bool {
    match value {
        Value::Table(_) => true,
        Value::Array(items) => items.iter().all(Value::is_table),
        _ => false,
    }
}

fn write_section(text: &mut String, header: &str, table: &Table, topics: &[NewTopic]) {
    let _ = writeln!(text, "\n{header}");
    for entry in entries(table, topics) {
        let _ = writeln!(text, "{entry}");
    }
}

/// Formats a table's entries, with the identifying keys first.
fn entries(table: &Table, topics: &[NewTopic]) -> Vec<String> {
    let format_entry = |(key, value): (&String, &Value)| format!("{} = {value}", format_key(key));
    let topic =
        topics.iter().find(|topic| table.get("name").and_then(Value::as_str) == Some(&topic.name));
    let entry = |(key, value): (&String, &Value)| match topic
        .zip(value.as_table().filter(|_| key == "config"))
    {
        Some((topic, config)) => {
            let mut settings: Vec<_> = config.iter().collect();
            settings.stable_sort_by_key(|(key, _)| {
                topic.config.iter().position(|(candidate, _)| candidate == *key)
            });
            format!(
                "config = {{ {} }}",
                settings.into_iter().map(format_entry).collect::<Vec<_>>().join(", ")
            )
        }
        None => format_entry((key, value)),
    };
    let mut entries: Vec<_> = table.iter().collect();
    entries.stable_sort_by_key(|(key, _)| {
        ID_KEYS.iter().position(|first| first == key).unwrap_or(ID_KEYS.len())
    });
    entries.into_iter().map(entry).collect()
}

/// Formats a TOML key, adding quotes if the key contains dots or other special characters.
fn format_key(key: &str) -> String {
    let is_bare = key.chars().all(|ch| ch.is_ascii_alphanumeric() || ch == '-' || ch == '_');
    if is_bare { key.to_owned() } else { Value::String(key.to_owned()).to_string() }
}
