//! Runs the scenario that a link describes and opens the frame that the link selects.

use std::collections::BTreeMap;
use std::sync::Arc;

use tribunal_console::catalog::{builtin, suggestion};
use tribunal_console::position::find_step;
use tribunal_core::event::Event;
use tribunal_core::internal::scenario_for;
use tribunal_core::scenario::internal::following;
use tribunal_core::scenario::{Scenario, embedded};
use tribunal_core::trace::fingerprint::RunDigest;
use tribunal_core::trace::internal::{InvalidOption, RunReference};
use tribunal_core::trace::record_history;
use tribunal_core::trace::revision::{REVISION, describe_origin};
use tribunal_core::trial::reporting::scenario_digest;
use tribunal_screen::internal::{RecordingSource as _, TableOptions, table_options};
use tribunal_screen::screen::record::{TooLong, record as record_run};
use tribunal_screen::screen::{Model, Recording, ViewKind};

use super::PageError;
use super::link::{FrameLink, decompress};

/// The maximum number of events in a run. Each event takes about 400 bytes, including all indexes.
/// The web page has at most 2 GiB of memory, which must hold both a modified run and the original
/// run.
pub(super) const EVENTS_MAX: u64 = 500_000;

impl From<InvalidOption> for PageError {
    fn from(error: InvalidOption) -> Self {
        Self::new(error.to_string())
    }
}

/// The source text of each scenario that is not embedded, keyed by the name used in its link.
pub type ScenarioSources = BTreeMap<String, String>;

/// Opens a link. If the link contains a scenario, the scenario is added to `sources`.
pub fn open(link: &FrameLink, sources: &mut ScenarioSources) -> Result<Model, PageError> {
    let (name, base) = scenario(link, sources)?;
    let run = RunReference { scenario: name, ..link.run()? };
    let mut model = Model::new(Arc::new(replay(run, base.clone())?));
    if let Some(baseline) = model.recording.run().baseline() {
        model = model.compared_with(Arc::new(replay(baseline, base)?));
    }
    model.notice = replay_note(link, &model.recording).or(model.notice.take());
    show(&mut model, link)?;
    Ok(model)
}

/// Returns the scenario of a link with all of the link's changes, and the seed.
pub(super) fn modified_scenario(
    link: &FrameLink,
    sources: &mut ScenarioSources,
) -> Result<(Scenario, u64), PageError> {
    let (_, base) = scenario(link, sources)?;
    let run = link.run()?;
    let seed = run.seed.unwrap_or(base.seed);
    Ok((scenario_for(&run, base)?, seed))
}

/// Simulates a run of the scenario `named`.
pub(super) fn replay(mut run: RunReference, named: Scenario) -> Result<Recording, PageError> {
    let mut scenario = scenario_for(&run, named)?;
    // The page's controls add options to a link. The new run does not follow the finding of
    // the fingerprint. Another revision can have another text for the same built-in scenario.
    let seed = run.seed.unwrap_or(scenario.seed);
    if run
        .fingerprint
        .take_if(|named| {
            named.revision == Some(REVISION)
                && named.scenario != scenario_digest(&scenario).with_seed(seed)
        })
        .is_some()
    {
        scenario = following(&scenario, None);
    }
    Ok(record(scenario, run.seed)?.with_run(run))
}

/// Returns a note if a run differs from its fingerprint, or if another revision made its link.
pub(super) fn replay_note(link: &FrameLink, recording: &Recording) -> Option<String> {
    let Some(expected) = recording.run().fingerprint else {
        let revision = link.get("revision")?.parse().ok().filter(|named| *named != REVISION)?;
        let origin = describe_origin(Some(revision));
        return Some(format!("This link may now show another run or step. {origin}"));
    };
    if expected.run.matches(RunDigest::from_events(recording.events())) != Some(false) {
        return None;
    }
    let mut note = "This run differs from the run for which the link was created.".to_owned();
    if expected.revision != Some(REVISION) {
        note += &format!(" {}", describe_origin(expected.revision));
    }
    Some(note)
}

/// Returns the full name and contents of a link's scenario.
pub(super) fn scenario(
    link: &FrameLink,
    sources: &mut ScenarioSources,
) -> Result<(String, Scenario), PageError> {
    if let Some(compressed) = link.get("toml") {
        sources.insert(link.story.clone(), decompress(compressed)?);
    }
    let invalid = |text| format!("invalid revision `{text}` in the link: expected a number");
    let revision =
        link.get("revision").map(|text| text.parse().map_err(|_| invalid(text))).transpose()?;
    let name = link.story.as_str();
    if let Some(text) = sources.get(name) {
        // A file that the user has just opened is current. The oldest links name no revision.
        let scenario = match link.get("toml") {
            Some(_) => {
                let fingerprint = link.run()?.fingerprint;
                Scenario::read_stored(
                    text,
                    name,
                    revision.or(fingerprint.and_then(|named| named.revision)),
                )?
            }
            None => Scenario::read(text, name)?,
        };
        // Later changes of the link refer to this text, and name no revision.
        sources.insert(name.to_owned(), scenario.text.clone());
        return Ok((name.to_owned(), scenario));
    }
    match builtin(name) {
        Some((full, text)) => Ok((full.to_owned(), Scenario::read(text, &format!("{full}.toml"))?)),
        None if name.contains('.') => Err(PageError {
            help: Some("drop the file on this page".to_owned()),
            ..PageError::new(format!("the link refers to the file {name} but does not contain it"))
        }),
        None => Err(PageError {
            help: Some(suggestion(name)),
            ..PageError::new(format!("there is no scenario `{name}`"))
        }),
    }
}

/// Runs a scenario. Returns an error if the run is too large for the web page.
pub(super) fn record(scenario: Scenario, seed: Option<u64>) -> Result<Recording, PageError> {
    let seed = seed.unwrap_or(scenario.seed);
    let recorded = record_run(scenario, seed, EVENTS_MAX);
    recorded.map(|(recording, _)| recording).map_err(|TooLong { most }| PageError {
        help: Some(
            "shorten the `duration`, lower a `rate`, or use `tribunal run`, which has no limit"
                .to_owned(),
        ),
        ..PageError::new(format!(
            "the run has more than {most} events, which is too many for a browser"
        ))
    })
}

/// Returns the picture that a link selects, if any.
pub(super) fn link_picture(link: &FrameLink) -> Result<Option<ViewKind>, PageError> {
    let Some(name) = link.get("view") else { return Ok(None) };
    let view = ViewKind::ALL.into_iter().find(|view| view.option() == name);
    let names = || Vec::from_iter(ViewKind::ALL.iter().map(|view| view.option())).join(", ");
    Ok(Some(
        view.ok_or_else(|| format!("there is no view `{name}`; expected one of: {}", names()))?,
    ))
}

/// Sorts and filters the table as a link says.
pub(super) fn arrange_table(model: &mut Model, link: &FrameLink) -> Result<(), PageError> {
    *table_options(model) = TableOptions {
        order: link.get("sort").map(TableOptions::order_named).transpose()?.unwrap_or_default(),
        filter: link.get("filter").unwrap_or_default().to_owned(),
    };
    Ok(())
}

/// Moves to the frame that a link selects.
pub(super) fn show(model: &mut Model, link: &FrameLink) -> Result<(), PageError> {
    let picture = link_picture(link)?;
    if picture.is_some() || model.fork.is_none() {
        tribunal_screen::internal::show(model, picture);
    }
    arrange_table(model, link)?;
    // Compute the default start position even if the link selects another step, because the UI
    // needs to know that position. A comparison of two runs is already at its default start
    // position, which is the first difference.
    if model.fork.is_none() {
        model.move_to_initial_step();
    }
    choose_partition(model, link)?;
    if let Some(text) = link.get("follow") {
        let records =
            record_history::find(&model.recording.trace.events, &model.recording.names, text);
        let records = records.map_err(|error| format!("`{text}`: {error}"))?;
        records.first().into_iter().for_each(|record| model.follow(*record));
    }
    if let Some(text) = link.get("at") {
        let step = find_step(&model.recording.trace, text, Event::is_key_event)?;
        model.move_to(step);
    }
    if let Some(text) = link.get("moment") {
        model.open_guide_step(guide_stop(model, text)?);
    }
    Ok(())
}

pub(super) fn choose_partition(model: &mut Model, link: &FrameLink) -> Result<(), PageError> {
    if let Some(name) = link.get("partition") {
        let index = model.recording.partitions.iter().position(|partition| partition.name == name);
        model.chosen =
            Some(index.ok_or_else(|| format!("there is no partition `{name}` in this run"))?);
    }
    Ok(())
}

/// Returns the index of the guide stop with the 1-based number `text`.
pub(super) fn guide_stop(model: &Model, text: &str) -> Result<usize, PageError> {
    let stops = model.recording.guide.moments.len();
    let index = text
        .parse::<usize>()
        .ok()
        .and_then(|number| number.checked_sub(1))
        .filter(|index| *index < stops);
    Ok(index
        .ok_or_else(|| format!("the guide has no stop `{text}`; the number of stops is {stops}"))?)
}

/// Adds the text of a scenario to `sources`, unless it is that of a built-in scenario. Returns the
/// name for a link.
pub(super) fn add_source(text: String, sources: &mut ScenarioSources) -> Result<String, PageError> {
    let scenario = Scenario::read(&text, "scenario.toml")?;
    if let Some((name, _)) = embedded(&scenario.name).filter(|(_, built_in)| *built_in == text) {
        return Ok(name.to_owned());
    }
    let name = format!("{}.toml", scenario.name);
    sources.insert(name.clone(), text);
    Ok(name)
}
