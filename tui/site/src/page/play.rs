//! The playground on the web page. `play.js` sends the model's own messages and shows the replies, so it decides nothing itself.
//!
//! A link to the playground has the options of `tribunal play`, as in `play`, `play/06-lost-ack?at=1.2s` or, for a saved session,
//! `play/playground.toml?at=9s&toml=…`.

use serde::{Deserialize, Serialize};
use tribunal_console::position::read_time;
use tribunal_play::{Display, Effect, Menu, MenuId, Message, Playground, Setting, Severity};
use tribunal_screen::flow::Target;

use super::link::{FrameLink, compress};
use super::run::{self, ScenarioSources};
use super::{LINK_MAX, PageDownload, PageError, PageReply};
use crate::scene::flow::{STYLE_SHEET, canvas, cells, render_frame};

/// The start of a link to the playground.
pub const PLAY: &str = "play";
const FILE: &str = "playground.toml";
/// The size of the diagram in grid cells, on a wide and on a narrow screen.
const WIDE: (i32, i32) = (84, 18);
const NARROW: (i32, i32) = (48, 18);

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
    /// The elements of the diagram, its size in SVG user units and a description for screen readers.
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
    let Some(scenario_name) = link.story.strip_prefix("play/") else { return Ok(Playground::default()) };
    link.story = scenario_name.to_owned();
    let (scenario, seed) = run::modified_scenario(&link, sources)?;
    Ok(Playground::from_scenario(&scenario, seed, link.get("at").map(read_time).transpose()?)?)
}

fn link(playground: &mut Playground) -> Result<String, PageError> {
    let saved = playground.save()?;
    let link = FrameLink { story: format!("{PLAY}/{FILE}"), options: Vec::new() };
    let link = link.with("at", format!("{}us", playground.now().0)).with("toml", compress(&saved.text)).to_string();
    if link.len() > LINK_MAX {
        return Err(PageError::new("This session is too long for a link. Save it as a scenario and share the file instead."));
    }
    playground.mark_saved();
    saved.warning.into_iter().for_each(|warning| playground.notify(Severity::Bad, warning));
    Ok(link)
}

/// Handles a request. `session` is the tab's playground, if one is open.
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
    let playground =
        session.as_mut().ok_or_else(|| PageError::new("The playground was closed. Reload the page to open it again."))?;
    let (mut save, mut shared) = (None, None);
    match request {
        PlayRequest::Open(_) => {}
        PlayRequest::Message(message) => playground.update(message),
        PlayRequest::Link => shared = Some(link(playground)?),
    }
    if let Some(Effect::Save { .. }) = playground.take_effect() {
        let saved = playground.save()?;
        playground.mark_saved();
        match saved.warning {
            Some(warning) => playground.notify(Severity::Bad, warning),
            None => {
                playground.notify(Severity::Good, format!("Downloaded. Use `tribunal watch {FILE}` or `tribunal play {FILE}`."));
            }
        }
        save = Some(PageDownload { name: FILE.to_owned(), text: saved.text });
    }
    let play = PlayReply { look: is_opened.then_some(STYLE_SHEET), link: shared, ..render(playground, is_narrow) };
    Ok(PageReply { play: Some(Box::new(play)), save, ..PageReply::default() })
}

fn render(playground: &Playground, is_narrow: bool) -> PlayReply {
    let grid = if is_narrow { NARROW } else { WIDE };
    let (frame, progress) = playground.diagram(grid);
    let targets = frame.targets.iter().filter_map(|target| {
        let Target::Process { process, at, width } = target else { return None };
        playground.menu_of(*process).map(|(name, menu)| (name, menu, cells(*at, *width)))
    });
    PlayReply {
        display: playground.display(),
        columns: playground.columns().iter().filter_map(|id| playground.menu(id)).collect(),
        settings: Setting::OFFERED.iter().copied().filter_map(|setting| playground.menu(&MenuId::Setting(setting))).collect(),
        svg: render_frame(&frame, progress),
        size: canvas(grid),
        says: frame.description(),
        targets: targets.collect(),
        look: None,
        link: None,
    }
}
