//! The playground on the web page. `playground.js` sends the model's own messages and shows the
//! replies, so it decides nothing itself.
//!
//! A link to the playground has the options of `tribunal play`, as in `play`,
//! `play/06-lost-ack?at=1.2s` or, for a saved session, `play/playground.toml?at=9s&toml=…`.

mod menus;
mod view;

use serde::{Deserialize, Serialize};
use tribunal_console::position::read_time;
use tribunal_play::{Display, Effect, Menu, MenuId, Message, Playground, Setting, Severity};

use super::link::FrameLink;
use super::run::{self, ScenarioSources};
use super::{LINK_MAX, PageDownload, PageError, PageReply};
use crate::scene::STYLE_SHEET;
use crate::scene::drawing::{Subject, Viewport};
pub(crate) use view::{Arrangement, PlaygroundRequest, PlaygroundView, handle_site};

/// The start of a link to the playground.
pub const PLAY: &str = "play";
const FILE: &str = "playground.toml";

#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum PlayRequest {
    /// Opens a link. The link `play` returns to the session that is already open, if there is one.
    Open(String),
    Message(Message),
    /// Fetches the link that reproduces the session.
    Link,
}

#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct PlayReply {
    pub display: Display,
    /// The menus that are always visible, and the menu of each setting.
    pub columns: Vec<Menu>,
    pub settings: Vec<Menu>,
    /// The elements of the diagram, its size in SVG user units and a description for screen
    /// readers.
    pub svg: String,
    pub size: (i64, i64),
    pub says: String,
    /// The name, the menu and the area of each process in the diagram.
    pub targets: Vec<(String, MenuId, [i64; 4])>,
    /// The style sheet of the diagram, which is sent only when a session is opened.
    pub look: Option<&'static str>,
    pub link: Option<String>,
}

fn open(link: &str, sources: &mut ScenarioSources) -> Result<Playground, PageError> {
    let mut link = FrameLink::parse(link)?;
    let Some(scenario_name) = link.story.strip_prefix("play/") else {
        return Ok(Playground::minimal());
    };
    link.story = scenario_name.to_owned();
    let (scenario, seed) = run::modified_scenario(&link, sources)?;
    Ok(Playground::from_scenario(&scenario, seed, link.get("at").map(read_time).transpose()?)?)
}

fn link(playground: &mut Playground) -> Result<String, PageError> {
    let saved = playground.save()?;
    let link = FrameLink { story: format!("{PLAY}/{FILE}"), options: Vec::new() };
    let link =
        link.with("at", format!("{}us", playground.now().0)).with_scenario(&saved.text).to_string();
    if link.len() > LINK_MAX {
        return Err(PageError::new(
            "This session is too long for a link. Save it as a scenario and share the file \
             instead.",
        ));
    }
    playground.mark_saved();
    saved.warning.into_iter().for_each(|warning| playground.notify(Severity::Bad, warning));
    Ok(link)
}

fn closed() -> PageError {
    PageError::new("The playground was closed. Reload the page to open it again.")
}

/// Returns the session as a file if the user has asked to save it.
fn requested_download(playground: &mut Playground) -> Result<Option<PageDownload>, PageError> {
    let Some(Effect::Save { .. }) = playground.take_effect() else { return Ok(None) };
    let saved = playground.save()?;
    playground.mark_saved();
    match saved.warning {
        Some(warning) => playground.notify(Severity::Bad, warning),
        None => playground.notify(
            Severity::Good,
            format!("Downloaded. Use `tribunal watch {FILE}` or `tribunal play {FILE}`."),
        ),
    }
    Ok(Some(PageDownload { name: FILE.to_owned(), text: saved.text }))
}

/// Handles a request whose reply has the whole diagram as one SVG text. `session` is the tab's
/// playground, if one is open.
pub(super) fn handle(
    request: PlayRequest,
    is_narrow: bool,
    session: &mut Option<Playground>,
    sources: &mut ScenarioSources,
) -> Result<PageReply, PageError> {
    let is_opened = matches!(request, PlayRequest::Open(_));
    if let PlayRequest::Open(link) = &request
        && (link != PLAY || session.is_none())
    {
        *session = Some(open(link, sources)?);
    }
    let playground = session.as_mut().ok_or_else(closed)?;
    let mut shared = None;
    match request {
        PlayRequest::Open(_) => {}
        PlayRequest::Message(message) => playground.update(message),
        PlayRequest::Link => shared = Some(link(playground)?),
    }
    let save = requested_download(playground)?;
    let play = PlayReply {
        look: is_opened.then_some(STYLE_SHEET),
        link: shared,
        ..render(playground, is_narrow)
    };
    Ok(PageReply { play: Some(Box::new(play)), save, ..PageReply::default() })
}

fn render(playground: &Playground, is_narrow: bool) -> PlayReply {
    let drawing = view::draw(
        playground,
        if is_narrow { Viewport::PHONE } else { Viewport::WIDE },
        Arrangement::Automatic,
    );
    let targets = drawing.hotspots.iter().filter_map(|hotspot| {
        let (Subject::Process(name), area) = (&hotspot.subject, hotspot.area) else { return None };
        Some((
            name.clone(),
            playground.menu(&MenuId::Process(name.clone()))?.id,
            [area.x, area.y, area.width, area.height],
        ))
    });
    PlayReply {
        display: playground.display(),
        columns: playground.columns().iter().filter_map(|id| playground.menu(id)).collect(),
        settings: Setting::OFFERED
            .iter()
            .copied()
            .filter_map(|setting| playground.menu(&MenuId::Setting(setting)))
            .collect(),
        svg: format!("<g class=\"scene\">{}</g>", drawing.svg()),
        size: drawing.size,
        says: drawing.description.clone(),
        targets: targets.collect(),
        look: None,
        link: None,
    }
}
