//! The playground's requests from the site, and everything that the site shows of it.

use crate::scene::drawing::Hotspot;
use crate::scene::geometry::Area;
use serde::{Deserialize, Serialize};
use tribunal_play::{Display, Journal, MenuId, Message, Playground};
use tribunal_screen::flow::diagram::{self, Selection};

use super::{closed, link, menus, open, requested_download};
use crate::page::api::SiteReply;
use crate::page::pictures::{Picture, PictureTable};
use crate::page::run::ScenarioSources;
use crate::page::{PageDownload, PageError};
use crate::scene::drawing::{Drawing, Subject, Viewport};
use crate::scene::layout::{self, Purpose};

#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum PlaygroundRequest {
    /// Opens a link, and repeats the session that the browser has stored for it, if any.
    Open {
        link: String,
        journal: Option<serde_json::Value>,
    },
    Message(Message),
    /// Lists the actions for an object of the diagram.
    Actions(Subject),
    Menu(MenuId),
    /// Fetches the link that reproduces the session.
    Link,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Arrangement {
    Automatic,
    Brokers,
    Topics,
    Quorum,
}

#[derive(Debug, Serialize)]
pub(crate) struct PlaygroundView {
    pub display: Display,
    #[serde(flatten)]
    table: PictureTable,
    pub picture: Picture,
    /// The number of the event that the picture shows. Its records travel only when this number
    /// changes.
    step: u32,
    /// The numbers of records, each with its label and with whether it shows a problem.
    totals: Vec<(u64, &'static str, bool)>,
    /// The rule that Kafka followed at the latest step.
    rule: Option<&'static str>,
    /// The numbers of solved challenges and of all challenges, if the cluster has any.
    challenges: Option<(usize, usize)>,
    /// The session for the browser to store, unless only time has passed.
    pub journal: Option<Journal>,
    /// The reason why the stored session could not be restored.
    pub unrestored: Option<String>,
    save: Option<PageDownload>,
}

const BUTTON_WIDTH: i64 = 86;

pub(super) fn draw(
    playground: &Playground,
    viewport: Viewport,
    arrangement: Arrangement,
) -> Drawing {
    if let Some(table) = tribunal_play::internal::shown_table(playground) {
        return layout::table::draw(&table, viewport, Purpose::Playground);
    }
    let options = layout::flow_options(viewport, playground.flow_options());
    let mut selection = Selection::default();
    selection.arrangement = match arrangement {
        Arrangement::Automatic => None,
        Arrangement::Brokers => Some(diagram::Arrangement::Brokers),
        Arrangement::Topics => Some(diagram::Arrangement::Topics),
        Arrangement::Quorum => Some(diagram::Arrangement::Quorum),
    };
    let chosen = playground.snapshot().diagram(&options, selection);
    let mut drawing = layout::draw(&chosen, viewport, Purpose::Playground);
    for (name, bar) in &drawing.toolbars {
        // A narrow box has only the first button, and its menu has the others.
        let number = if bar.width >= 2 * BUTTON_WIDTH { 2 } else { 1 };
        let width = bar.width / number - 4;
        for (index, (label, action)) in (1..=number).zip(playground.buttons(name)) {
            let area = Area { x: bar.right() - index * (width + 4) + 2, width, ..*bar };
            let facts = vec![format!("{name}: {label}")];
            drawing
                .hotspots
                .push(Hotspot { facts, ..Hotspot::new(Subject::Act(action), label, area) });
        }
    }
    drawing
}

/// Opens a link. If the journal cannot be restored, the session starts without it, and the reason
/// is returned too.
fn restore(
    link: &str,
    journal: Option<serde_json::Value>,
    sources: &mut ScenarioSources,
) -> Result<(Playground, Option<String>), PageError> {
    let new = open(link, sources)?;
    let Some(journal) = journal else { return Ok((new, None)) };
    let mut restored = new.clone();
    let result = serde_json::from_value(journal)
        .map_err(|error| error.to_string())
        .and_then(|journal| restored.restore(&journal));
    Ok(match result {
        Ok(()) => (restored, None),
        Err(reason) => (
            new,
            Some(format!(
                "Your stored session could not be restored ({reason}), so a new one has started."
            )),
        ),
    })
}

pub(crate) fn handle_site(
    request: PlaygroundRequest,
    (viewport, arrangement): (Viewport, Arrangement),
    session: &mut Option<Playground>,
    sources: &mut ScenarioSources,
) -> Result<SiteReply, PageError> {
    let mut unrestored = None;
    if let PlaygroundRequest::Open { link, journal } = &request {
        let (playground, failure) = restore(link, journal.clone(), sources)?;
        (*session, unrestored) = (Some(playground), failure);
    }
    let playground = session.as_mut().ok_or_else(closed)?;
    let (before, is_tick) = (
        playground.display().notice,
        matches!(request, PlaygroundRequest::Message(Message::Passed(1..))),
    );
    match request {
        PlaygroundRequest::Open { .. } => {}
        PlaygroundRequest::Message(message) => playground.update(message),
        PlaygroundRequest::Actions(subject) => {
            return Ok(SiteReply::Actions(menus::of_subject(playground, &subject)));
        }
        PlaygroundRequest::Menu(id) => {
            return Ok(SiteReply::Actions(menus::entries(playground, &id, arrangement)));
        }
        PlaygroundRequest::Link => return Ok(SiteReply::Link(link(playground)?)),
    }
    let save = requested_download(playground)?;
    let (display, totals, mut table) =
        (playground.display(), playground.record_totals(), PictureTable::default());
    let problems = [
        (totals.repeated, "processed twice"),
        (totals.skipped, "skipped"),
        (totals.failed, "failed"),
    ];
    let problems = [(totals.lost, "lost"), (totals.duplicates, "duplicated")]
        .into_iter()
        .chain(problems.into_iter().filter(|it| it.0 > 0));
    let solved = |menu: tribunal_play::Menu| {
        let challenges =
            menu.choices.iter().filter(|choice| matches!(choice.message, Message::Challenge(_)));
        (challenges.clone().filter(|choice| choice.is_marked).count(), challenges.count())
    };
    Ok(SiteReply::Playground(Box::new(PlaygroundView {
        picture: table.add(&draw(playground, viewport, arrangement)),
        table,
        step: playground.step(),
        totals: [(totals.acknowledged, "acknowledged", false)]
            .into_iter()
            .chain(problems.map(|(n, label)| (n, label, n > 0)))
            .collect(),
        rule: playground.rule(),
        challenges: playground.menu(&MenuId::Challenges).map(solved),
        // A challenge can be solved while only time passes, which then changes the notice.
        journal: (!is_tick || before != display.notice).then(|| playground.journal()),
        unrestored,
        save,
        display,
    })))
}
