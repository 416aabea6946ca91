//! Extends a fix to the topics and producers that the audit has left out.
//!
//! The import and the audit both keep one topic of each kind. A fix for such a topic must also name
//! the topics that it stands for.

use tribunal_core::protocol::NewTopic;
use tribunal_core::scenario::Scenario;
use tribunal_core::sorted::{SortedMap, SortedSet};
use tribunal_core::trial::remedies::{Change, Kind, Remedy, Target};

#[derive(Clone, Debug)]
pub(super) struct Coverage {
    /// The user's scenario, with the topics that its import has left out.
    whole: Scenario,
    /// The audited topic that stands for each topic.
    representatives: SortedMap<String, String>,
}

impl Coverage {
    pub fn new(whole: &Scenario, representatives: SortedMap<String, String>) -> Self {
        Self { whole: whole.clone(), representatives }
    }

    /// Adds a topic that the import has replaced with the scenario's topic `kept`.
    pub fn add_topic(&mut self, kept: &str, topic: NewTopic) {
        if let Some(audited) = self.representatives.get(kept).cloned() {
            self.representatives.insert(topic.name.clone(), audited);
            self.whole.topics.push(topic);
        }
    }

    /// Returns the changes, each followed by the same change to the omitted topics or producers.
    pub fn extend(&self, changes: &[Change], audited_producers: &[String]) -> Vec<Change> {
        let mut extended = Vec::new();
        let mut seen = SortedSet::new();
        for change in changes {
            let omitted = match &change.target {
                Target::Topic(topic) if change.entry.kind == Kind::Setting => {
                    self.omitted_topics(topic).map(Target::Topic).collect()
                }
                Target::Producer(_) => self.omitted_producers(audited_producers),
                _ => Vec::new(),
            };
            // A topic that keeps its records for longer must not get the retention time of the fix.
            let copies = omitted.iter().map(|target| change.clone().on(target));
            let needed =
                copies.filter(|copy| Remedy::new(&self.whole, vec![copy.clone()]).is_some());
            let all = [change.clone()].into_iter().chain(needed);
            extended.extend(all.filter(|change| {
                change.entry.kind != Kind::Setting || seen.insert(change.setting())
            }));
        }
        extended
    }

    fn omitted_topics(&self, audited: &str) -> impl Iterator<Item = String> {
        let topics = self.representatives.iter();
        let similar = topics.filter(move |(topic, other)| *other == audited && *topic != audited);
        similar.map(|(topic, _)| topic.clone())
    }

    fn omitted_producers(&self, audited: &[String]) -> Vec<Target> {
        let all = self.whole.value().unwrap_or_default().producers;
        let ids = all.into_iter().map(|producer| producer.id);
        ids.filter(|id| !audited.contains(id)).map(Target::Producer).collect()
    }
}
