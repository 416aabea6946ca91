//! What an import found out about the files, apart from the scenario itself.

use super::Notes;
use super::draft::Draft;
use super::inventory::Location;
use serde::Serialize;
use tribunal_core::scenario::file::{AuditDefect, AuditGap, AuditTable};

/// A part of the files that could affect the result of an audit, and that was not applied or is not
/// simulated.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[non_exhaustive]
pub struct Gap {
    /// The key, file, image or service. `--accept` takes this name.
    pub item: String,
    /// The file and the line.
    pub location: String,
    /// Why the item matters and what the user can do, as complete sentences.
    pub reason: String,
}

impl Gap {
    pub(crate) const TOPICS: &str = "topics";
    pub(crate) const CLUSTER: &str = "cluster";

    /// Returns whether the gap stands for an invented topic or cluster. A problem that rests on such
    /// a gap does not fail an audit.
    pub(crate) fn is_invention(&self) -> bool {
        self.location == *Location::assumed().file
            && [Self::TOPICS, Self::CLUSTER].contains(&&*self.item)
    }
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

/// Adds the `[audit]` table, so that an audit of the saved scenario has the same verdict as an
/// audit of the files.
pub(super) fn add_to(draft: &mut Draft, notes: &Notes) {
    let mut audit = AuditTable::default();
    audit.ephemeral_storage.extend(notes.ephemeral_servers.iter().cloned());
    let gaps: Vec<&Gap> = notes.gaps().chain(&notes.inventions).collect();
    for places in gaps.chunk_by(|first, second| first.item == second.item) {
        let Some((Gap { item, location, reason }, others)) = places.split_first() else { continue };
        let location = if others.is_empty() {
            location.clone()
        } else {
            format!("{location} and {} more", others.len())
        };
        audit.not_understood.push(AuditGap {
            item: item.clone(),
            location,
            reason: reason.clone(),
        });
    }
    for Defect { location, description } in notes.defects().cloned() {
        audit.cannot_work.push(AuditDefect { location, description });
    }
    if audit != AuditTable::default() {
        draft.file.audit = Some(audit);
        draft.comment(
            "audit",
            "Only `tribunal audit` reads the following entries. Delete an entry when it no longer \
             applies.",
        );
    }
}
