//! The what-if menu, which the `f` key opens. The menu offers two kinds of changes: settings that
//! apply to the whole run, and faults to inject after the cursor.

use tribunal_core::trial::what_if::{self, Change, Target};

use super::Model;

/// The what-if menu. The menu always lists the same settings, but it lists the faults of only one
/// target at a time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Menu {
    pub settings: Vec<Change>,
    /// The processes and messages that can fail, each with its possible faults. The list may be
    /// empty.
    pub targets: Vec<(String, Vec<Change>)>,
    pub target: usize,
    /// The index of the selected entry (see [`Menu::entry`]).
    pub chosen: usize,
}

/// An entry of the menu.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MenuEntry<'a> {
    Setting(&'a Change),
    /// Opens a prompt for an arbitrary setting.
    AnySetting,
    Fault(&'a Change),
}

impl Menu {
    /// Returns the faults of the selected target.
    #[must_use]
    pub fn faults(&self) -> &[Change] {
        self.targets.get(self.target).map_or(&[], |(_, changes)| changes)
    }

    /// Returns all entries, from top to bottom.
    pub fn entries(&self) -> impl Iterator<Item = MenuEntry<'_>> {
        let settings = self.settings.iter().map(MenuEntry::Setting).chain([MenuEntry::AnySetting]);
        settings.chain(self.faults().iter().map(MenuEntry::Fault))
    }

    /// Returns the selected entry.
    #[must_use]
    pub fn entry(&self) -> Option<MenuEntry<'_>> {
        self.entries().nth(self.chosen)
    }

    pub fn choose(&mut self, delta: isize) {
        let count = self.entries().count();
        self.chosen = (self.chosen + count).saturating_add_signed(delta) % count;
    }

    /// Selects the first fault of the next target.
    pub fn next_target(&mut self) {
        if self.targets.is_empty() {
            return;
        }
        if self.chosen > self.settings.len() {
            self.target = (self.target + 1) % self.targets.len();
        }
        self.chosen = self.settings.len() + 1;
    }
}

impl Model {
    /// Builds the what-if menu for the cursor position. Returns `None` if the scenario is not
    /// available, because the run then cannot be repeated.
    #[must_use]
    pub fn what_if(&self) -> Option<Menu> {
        let scenario = self.repeatable_scenario().ok()?;
        let (events, names) = (self.recording.events(), &self.recording.names);
        let mut targets = what_if::targets(events, self.cursor());
        // A selected process has a dedicated menu. Otherwise, also offer the leader of the selected
        // partition.
        let selected =
            crate::panes::cluster::selected_server(self).filter(|_| self.shows.is_flow());
        let row = self.selected_partition().filter(|_| self.chosen.is_some() && selected.is_none());
        let row = row.filter(|_| self.picture() == crate::panes::ViewKind::Cluster);
        if selected.is_some() || row.is_some() {
            targets.clear();
        }
        let leader = self
            .selected_partition()
            .and_then(|recorded| self.view.partition(recorded.id?)?.leader_id())
            .map(tribunal_core::ProcessId::Broker);
        if let Some(target) = selected.or(leader).map(Target::Process)
            && !targets.contains(&target)
        {
            targets.push(target);
        }
        // The actions of a row are those of its replicas, starting with the leader.
        let facts = row.and_then(|recorded| self.view.partition(recorded.id?)?.committed.as_ref());
        let replicas = facts.iter().flat_map(|facts| &facts.replicas).copied();
        let followers =
            replicas.map(tribunal_core::ProcessId::Broker).filter(|own| Some(*own) != leader);
        targets.extend(followers.map(Target::Process));
        let named = targets.into_iter().map(|target| {
            let name = match target {
                Target::Process(process) => names.process(process).into_owned(),
                Target::Message(sent) => {
                    self.recording.trace.event(sent).map_or_else(String::new, |event| {
                        format!(
                            "{} {}",
                            names.process(event.process),
                            event.text(names, events).words
                        )
                    })
                }
            };
            (name, what_if::changes(scenario, events, names, &self.view, target))
        });
        let targets: Vec<_> = named.filter(|(_, changes)| !changes.is_empty()).collect();
        let settings =
            if selected.is_some() || row.is_some() { Vec::new() } else { self.settings_to_try() };
        // If the run has a suggested fix, preselect that fix. Otherwise, preselect the first fault.
        let has_fix = !self.recording.remedies.all.is_empty() && !settings.is_empty();
        let selection = if has_fix || targets.is_empty() { 0 } else { settings.len() + 1 };
        Some(Menu { settings, targets, target: 0, chosen: selection })
    }
}
