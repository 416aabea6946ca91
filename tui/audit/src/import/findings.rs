//! What an import found out about the files, apart from the scenario itself.

/// A part of the files that could affect the result of an audit, and that was not applied or is not simulated.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub struct Gap {
    /// The key, file, image or service. `--accept` takes this name.
    pub item: String,
    /// The file and the line.
    pub location: String,
    /// Why the item matters and what the user can do, as complete sentences.
    pub reason: String,
}

/// A reason why the cluster or a client cannot work, even if nothing fails.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub struct Defect {
    /// The file and the line.
    pub location: String,
    /// The problem and its fix, as complete sentences.
    pub description: String,
}

/// The place that a setting of the imported scenario came from.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub struct SettingSource {
    /// The key in the syntax of `--set`, such as `min.insync.replicas` or `producer.shop.acks`.
    pub key: String,
    /// A file and a line, or a description such as `librdkafka's default`.
    pub source: String,
}
