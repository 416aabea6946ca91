//! Holds the notes about one evaluation of an application. The notes about an inactive profile are
//! compared and then discarded.

use crate::import::inventory::Location;
use crate::import::notes::Notes;
use tribunal_core::sorted::SortedMap;

#[derive(Default)]
pub(super) struct Findings {
    /// The location and the reason of each gap, by item.
    pub gaps: SortedMap<String, (Location, String)>,
    pub defects: Vec<(Location, &'static str)>,
    assumptions: Vec<String>,
}

impl Findings {
    pub fn add_gap(&mut self, location: &Location, item: &str, reason: impl Into<String>) {
        self.gaps.entry(item.to_owned()).or_insert_with(|| (location.clone(), reason.into()));
    }

    pub fn add_external_source(&mut self, location: &Location, item: &str) {
        let reason = "The application loads properties from this source when it starts, and they \
                      can override any Kafka setting. Pass those that concern Kafka with --var \
                      NAME=VALUE.";
        self.add_gap(location, item, reason);
    }

    pub fn add_defect(&mut self, location: &Location, description: &'static str) {
        self.defects.push((location.clone(), description));
    }

    pub fn assume(&mut self, location: &Location, sentence: &str) {
        self.assumptions.push(format!("{location}: {sentence}"));
    }

    pub fn write_to(self, notes: &mut Notes) {
        for (item, (location, reason)) in self.gaps {
            notes.add_gap(&location, &item, reason);
        }
        for (location, description) in self.defects {
            notes.add_defect(&location, description);
        }
        for sentence in self.assumptions {
            notes.assume(sentence);
        }
    }
}
