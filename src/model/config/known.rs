//! All keys that a scenario or a client may name, from one table: `kafka-4.3.0.tsv` beside this file. Those that are not modelled (the
//! structs beside this file) are accepted, and listed in the verdict as "no effect here".
//!
//! A row has the key's owner, name, type, default and range, parted by tabs; `yes` behind them marks a key that a broker does not list in
//! DescribeConfigs (`ConfigKey.internalConfig`). `null` is Kafka's null, `""` an empty text, `required` a key without a default, `-` no
//! range. A few lines of Java printed the rows from Apache Kafka 4.3.0: every `ConfigKey` of `KafkaConfig.configDef()`,
//! `LogConfig.configDefCopy()`, `ProducerConfig.configDef()` and `ConsumerConfig.configDef()`, the default through
//! `ConfigDef.convertToString` (classes without the word `class`), the range as its validator prints itself.
//!
//! The rows of the type `undefined` at its end are keys that those four do not define, with the reason in the place of the range.

use std::sync::LazyLock;

use super::Owner;

const TABLE: &str = include_str!("kafka-4.3.0.tsv");

/// The keys of servers without effect here, sorted by name.
pub static BROKER: LazyLock<Vec<&str>> = LazyLock::new(|| without_effect(Owner::Broker));
/// Those of topics.
pub static TOPIC: LazyLock<Vec<&str>> = LazyLock::new(|| without_effect(Owner::Topic));
/// Those of producers.
pub static PRODUCER: LazyLock<Vec<&str>> = LazyLock::new(|| without_effect(Owner::Producer));
/// Those of consumers.
pub static CONSUMER: LazyLock<Vec<&str>> = LazyLock::new(|| without_effect(Owner::Consumer));
/// Those of groups.
pub static GROUP: LazyLock<Vec<&str>> = LazyLock::new(|| rows_of("group").map(|row| row.name).collect());

/// A key, with the texts of its row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Row {
    pub name: &'static str,
    /// The type in lower case: `long`, `list`.
    pub kind: &'static str,
    pub default: &'static str,
    /// The valid values as their validator prints them: `[1,...]`, `[0,...,1]`, `[compact, delete]`, or `-`.
    pub range: &'static str,
    /// A broker does not list it.
    pub is_internal: bool,
}

impl Row {
    /// Whether Apache Kafka 4.3.0 defines the key. Only then it has a type, a default and a range.
    #[must_use]
    pub fn is_defined(&self) -> bool {
        self.kind != "undefined"
    }
}

/// All keys of an owner, modelled or not.
pub fn rows(owner: Owner) -> impl Iterator<Item = Row> {
    rows_of(owner.word())
}

fn rows_of(owner: &'static str) -> impl Iterator<Item = Row> {
    TABLE.lines().filter_map(move |line| {
        let mut fields = line.split('\t');
        fields.next().filter(|word| *word == owner)?;
        let (name, kind, default, range) = (fields.next()?, fields.next()?, fields.next()?, fields.next()?);
        Some(Row { name, kind, default, range, is_internal: fields.next() == Some("yes") })
    })
}

fn without_effect(owner: Owner) -> Vec<&'static str> {
    let has_effect = |name: &str| {
        owner.keys().iter().any(|key| key.name == name) || owner.synonyms().iter().any(|synonym| synonym.server == name)
    };
    let mut names: Vec<&str> = rows(owner).map(|row| row.name).filter(|name| !has_effect(name)).collect();
    names.sort_unstable();
    names
}
