//! The run that a recording shows, and the options that select its current frame. Commands and links
//! are rendered from these values.

use tribunal_core::trace::internal::{CommandLine, RunReference, Verb};

use super::{Model, Recording};

#[derive(Clone, Debug)]
pub(crate) struct Source {
    pub run: RunReference,
    /// The command that writes the scenario file of a small version.
    pub preparation: Option<CommandLine>,
}

impl Recording {
    pub(super) fn with_source(mut self, source: Source) -> Self {
        let watch = source.run.command(Verb::Watch);
        self.command = match &source.preparation {
            Some(preparation) => format!("{preparation} && {watch}"),
            None => watch.to_string(),
        };
        self.flow.0.source = Some(source);
        self
    }

    pub(super) fn source(&self) -> Source {
        let by_name = || Source { run: RunReference::new(self.scenario_name()), preparation: None };
        self.flow.0.source.clone().unwrap_or_else(by_name)
    }
}

pub trait RecordingSource {
    fn run(&self) -> RunReference;
    #[must_use]
    fn with_run(self, run: RunReference) -> Self;
}

impl RecordingSource for Recording {
    fn run(&self) -> RunReference {
        self.source().run
    }

    fn with_run(self, run: RunReference) -> Self {
        self.with_source(Source { run, preparation: None })
    }
}

/// Returns the options of `watch` and of a link that select the current frame.
#[must_use]
pub fn frame_options(model: &Model) -> Vec<(&'static str, String)> {
    // A comparison opens at the first difference by default, which may be a step in the
    // original run.
    let is_opening = model.fork.as_ref().is_some_and(|fork| {
        if fork.comparison.has_difference() {
            fork.comparison.first == model.compared
        } else {
            fork.difference == model.cursor()
        }
    });
    let mut options = Vec::new();
    if !is_opening || model.shows.is_flow() {
        options.push(("at", model.cursor().0.to_string()));
    }
    if model.picture() != model.fitting_picture() {
        options.push(("view", model.picture().option().to_owned()));
    }
    if let Some(followed) = &model.followed {
        options.push(("follow", followed.place.clone()));
    } else if let Some(partition) =
        model.chosen.and_then(|index| model.recording.partitions.get(index))
    {
        options.push(("partition", partition.name.clone()));
    }
    options
}
