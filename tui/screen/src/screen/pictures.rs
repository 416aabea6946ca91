//! Moves between the pictures of a run. `Tab` changes between the stage and the table, `Enter` opens
//! a detail of either, and `Esc` returns.
//!
//! Invariant: only a key or a click changes the picture.

use tribunal_core::scenario::FigureKind;

use super::{Model, ViewKind};
use crate::flow::FlowOptions;
use crate::flow::diagram::ObjectId;
use crate::flow::table::Table;
use crate::panes::record::OpenRecord;

/// The number of pictures through which `Esc` can return.
const TRAIL_MAX: usize = 8;

impl ViewKind {
    /// Returns whether this is the stage or the table, from which the other pictures are opened.
    pub(crate) fn is_base(self) -> bool {
        matches!(self, Self::Flow | Self::Cluster)
    }
}

impl Model {
    /// Returns the current picture. A program can select another one by assigning [`Model::shows`].
    pub(crate) fn picture(&self) -> ViewKind {
        let selection = self.selection;
        let is_whole =
            selection.arrangement.is_some() || selection.figure == Some(FigureKind::Cluster);
        match self.shows {
            ViewKind::Flow if is_whole => ViewKind::Cluster,
            ViewKind::Futures => ViewKind::Flow,
            view => view,
        }
    }

    #[doc(hidden)]
    pub fn set_picture(&mut self, picture: ViewKind) {
        self.shows = picture;
        if picture == ViewKind::Futures {
            self.shows = ViewKind::Flow;
            if let Some(fork) = self.fork.as_mut().filter(|fork| fork.pairs.is_none()) {
                std::sync::Arc::make_mut(fork).pairs = Some(Default::default());
            }
        }
    }

    /// Returns the picture in which the run opens. The stage suits a small cluster, and a run that
    /// is about a few records: a lesson, an exhibit, a followed record or a violated check. A cast
    /// that is too large for a terminal of 80x24 opens in the table or the group view instead.
    pub(crate) fn fitting_picture(&self) -> ViewKind {
        let (recording, flow) = (self.whole_recording(), self.flow());
        let has_subject = flow.is_directed
            || flow.followed().is_some()
            || self.followed.is_some()
            || !recording.guide.moments.is_empty()
            || (recording.violated_checks().next().is_some() && !recording.has_applications());
        // The stage of a failing seed is its small version.
        let is_candidate = (has_subject || self.snapshot_at_cursor().is_small())
            && (self.followed.is_some() || !self.is_failing_seed());
        if !is_candidate {
            return ViewKind::Cluster;
        }
        match flow.outgrown_figure(recording.events()).filter(|_| self.followed.is_none()) {
            None => ViewKind::Flow,
            Some(FigureKind::Ownership) => ViewKind::Groups,
            Some(_) => ViewKind::Cluster,
        }
    }

    /// Returns whether the picture has the steps and the captions of the walkthrough. A detail view
    /// has those of the single events, unless the run opens in it.
    pub(crate) fn is_walkthrough(&self) -> bool {
        self.shows.is_flow()
            || (self.picture() == ViewKind::Groups && self.fitting_picture() == ViewKind::Groups)
    }

    pub(crate) fn cluster_table(&self) -> Table<'_> {
        let chosen = || self.recording.partitions.get(self.chosen?)?.id.map(ObjectId::Partition);
        // A detail view can have moved on to another partition.
        let selected = match self.selection.object {
            Some(ObjectId::Partition(_)) | None => chosen().or(self.selection.object),
            other => other,
        };
        Table::new(self.snapshot_at_cursor(), &self.table, selected, &FlowOptions::default())
    }

    pub(crate) fn show_base(&mut self, picture: ViewKind) {
        self.selection.arrangement = None;
        self.selection.figure.take_if(|figure| *figure == FigureKind::Cluster);
        self.selection.object.take_if(|object| matches!(object, ObjectId::Group(_)));
        self.trail.clear();
        self.set_picture(picture);
    }

    /// Shows a picture from which `Esc` returns to the current one.
    pub(crate) fn open_picture(&mut self, picture: ViewKind) {
        if picture.is_base() || picture == ViewKind::Futures {
            return self.show_base(picture);
        }
        let current = self.picture();
        match self.trail.iter().position(|earlier| *earlier == picture) {
            Some(index) => self.trail.truncate(index),
            None if current != picture && self.trail.len() < TRAIL_MAX => self.trail.push(current),
            None => {}
        }
        self.record = OpenRecord::default();
        self.set_picture(picture);
        if picture == ViewKind::Record {
            // New records must not replace the one that the user is reading.
            self.record.offset = crate::panes::record::opened(self).map(|(.., offset)| offset);
        }
    }

    /// Opens the selected partition or group. Returns `false` if neither is selected.
    pub(crate) fn open_selection(&mut self) -> bool {
        match self.selection.object {
            Some(ObjectId::Group(index)) => {
                let id = self.flow().group_id(index).cloned();
                self.open_group(id.as_ref().map_or("", |id| id.as_str()));
            }
            Some(ObjectId::Process(_)) => return false,
            _ if self.chosen.is_some() => self.open_picture(ViewKind::Logs),
            _ => return false,
        }
        true
    }

    pub(crate) fn open_group(&mut self, name: &str) {
        let groups = &self.recording.groups;
        // The share groups follow the consumer groups.
        let index = groups.iter().position(|group| group.group.as_str() == name);
        (self.chosen_group, self.row) = (Some(index.unwrap_or(groups.len())), 0);
        self.open_picture(ViewKind::Groups);
    }

    /// Returns from a detail to the picture from which it was opened. Returns `false` if the picture
    /// is the stage or the table.
    pub(crate) fn close_picture(&mut self) -> bool {
        if self.picture().is_base() {
            return false;
        }
        let earlier = self.trail.pop().unwrap_or_else(|| self.fitting_picture());
        self.set_picture(earlier);
        true
    }
}
