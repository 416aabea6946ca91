//! The animation on the web page. The animation shows "Where did Bob's order go?" or the Flow view of a scenario, rerun with the settings and
//! faults that the user has chosen.

mod address;
#[cfg(test)]
mod tests;

use serde::{Deserialize, Serialize};
use tribunal::Scenario;
use tribunal::event::Event;
use tribunal::scenario::embedded;
use tribunal::sim::host::{RunOptions, Session};
use tribunal::trace::{Recorder, Trace};

use super::PageError;
use super::link::FrameLink;
use super::run::EVENTS_MAX;
use crate::scene::{FlowRun, Focus, Scene, SceneForm, SceneTarget, Wanted};
use address::foreign;
pub use address::{PICTURE, PictureChoice, Strike};

/// A version of the lesson `06-lost-ack` that uses people's names as record keys.
const BOBS_ORDER: &str = "book/scenarios/bobs-order";

/// A single replica survives the crash in Bob's story, because its disk does. Without a second fault, one replica would look safer
/// than three.
const DISK_FAILURE: &str = "at = \"3s\", replace-disk = \"leader(orders-0)\", restart-after = \"300ms\"";
const SINGLE_REPLICA: &str = "A single replica survives a crash only if its disk does, so this run also shows a disk failure. \
    With two or three replicas, that failure loses no replicated record.";

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct PictureRequest {
    /// The fragment of the web page's URL.
    pub address: String,
    /// Whether to lay out the animation for a narrow screen.
    #[serde(default)]
    pub is_narrow: bool,
}

#[derive(Clone, Debug, Serialize)]
pub struct PictureReply {
    pub title: String,
    /// The scenario, settings and faults that the URL selects.
    pub choice: PictureChoice,
    /// The names of the alternatives that the user can choose.
    pub rules: Vec<String>,
    pub topics: Vec<String>,
    pub topic: String,
    /// The 0-based index of the followed record.
    pub followed: usize,
    pub left_out: String,
    /// One animation, or two animations of equal length if two runs are being compared.
    pub futures: Vec<PictureFuture>,
}

#[derive(Clone, Debug, Serialize)]
pub struct PictureFuture {
    pub svg: String,
    pub sentences: Vec<PictureSentence>,
    pub targets: Vec<SceneTarget>,
}

/// The serializable form of [`crate::scene::SceneSentence`].
#[derive(Clone, Debug, Serialize)]
pub struct PictureSentence {
    pub text: String,
    pub from: i64,
    pub rests: i64,
    pub until: i64,
    /// The simulated time, in microseconds.
    pub at: u64,
    pub word: &'static str,
    pub state: String,
    /// The URL fragment that opens this point of the run in the detailed UI.
    pub inside: String,
}

type Settings = Vec<(String, String)>;

/// Runs the scenario with the user's choices and draws the animation.
///
/// # Errors
///
/// Returns an error if the URL is not valid in this version of Tribunal, or if the run cannot be animated.
pub fn answer(request: &PictureRequest) -> Result<PictureReply, PageError> {
    let choice = PictureChoice::parse(&request.address)?;
    let name = choice.story.as_deref().unwrap_or(BOBS_ORDER);
    let (name, text) = embedded(name).ok_or_else(|| foreign(&format!("the scenario `{name}`")))?;
    let mut story = Scenario::read(text, name)?;
    let added_fault = (choice.copies == Some(1)).then_some(DISK_FAILURE);
    if let Some(fault) = added_fault {
        story = story.with_fault(fault)?;
    }
    let rules = rules(&story, &choice);
    let copies = choice.copies.map(|copies| ("topic.orders.replication-factor".to_owned(), copies.to_string()));
    let as_written: Settings = copies.into_iter().collect();
    let mut futures = vec![as_written.clone()];
    if let Some(rule) = choice.rule {
        let (_, changes) = rules.get(rule - 1).ok_or_else(|| foreign(&format!("`rule={rule}`")))?;
        futures.truncate(usize::from(choice.both));
        futures.push([as_written, changes.clone()].concat());
    }
    // Choose the records to follow from the unmodified scenario, so that the user's changes do not affect the selection.
    let original = record(&story)?;
    let follows_record = story.lesson().follows_record || choice.follow.is_some() || choice.topic.is_some();
    let focus = match focus(&original, &choice) {
        Err(error) if follows_record => return Err(error.into()),
        focus => focus.ok(),
    };
    let run = |settings: &Settings| match settings.is_empty() && choice.strikes.is_empty() {
        true => Ok(None),
        false => changed(&story, settings, &choice.strikes).and_then(|scenario| Ok(Some((record(&scenario)?, scenario)))),
    };
    let runs = futures.iter().map(run).collect::<Result<Vec<_>, PageError>>()?;
    // The text of a guide would not fit the other run of a comparison.
    let is_as_written = matches!(runs.as_slice(), [None]);
    let runs = runs.iter().map(|run| run.as_ref().map_or((&original, &story), |(trace, scenario)| (trace, scenario)));
    let runs: Vec<FlowRun<'_>> = runs.map(|(trace, scenario)| FlowRun { trace, scenario, is_as_written, selected: None }).collect();
    let wide = if runs.len() > 1 { SceneForm::Half } else { SceneForm::Page };
    let form = if request.is_narrow { SceneForm::Phone } else { wide };
    let scenes = match (focus.as_ref().filter(|_| follows_record), runs.as_slice()) {
        (None, runs) => Ok(Scene::of_flows(runs, form)),
        (Some(focus), [one, other]) => Scene::beside([one.trace, other.trace], focus, form).map(Vec::from),
        (Some(focus), runs) => runs.iter().map(|run| Scene::of(run.trace, focus, form)).collect(),
    };
    let scenes = scenes.map_err(|_| "With these changes, the record is never sent, so there is nothing to animate.".to_owned())?;
    let (title, left_out) = scenes.first().map(|first| (first.title.clone(), first.left_out.clone())).unwrap_or_default();
    let futures = scenes.into_iter().zip(&futures);
    let futures = futures.map(|(scene, settings)| future(scene, &inside(name, settings, added_fault, &choice.strikes)));
    let followed = focus.as_ref().map_or(0, Focus::followed);
    let (topics, topic) = focus.map(|focus| (focus.topics, focus.topic)).unwrap_or_default();
    Ok(PictureReply {
        title,
        rules: rules.into_iter().map(|(name, _)| name).collect(),
        followed,
        topics,
        topic,
        left_out: if added_fault.is_some() { format!("{SINGLE_REPLICA} {left_out}").trim_end().to_owned() } else { left_out },
        futures: futures.collect(),
        choice,
    })
}

/// Returns an SVG image of the most important step of a built-in scenario.
///
/// # Errors
///
/// Returns an error if there is no such scenario, or if its run is too large.
pub fn thumbnail(name: &str) -> Result<String, PageError> {
    let scenario = Scenario::embedded(name).ok_or_else(|| foreign(&format!("the scenario `{name}`")))??;
    Ok(Scene::thumbnail(&FlowRun { trace: &record(&scenario)?, scenario: &scenario, is_as_written: false, selected: None }))
}

/// Returns the alternatives of a scenario with their names.
fn rules(story: &Scenario, choice: &PictureChoice) -> Vec<(String, Settings)> {
    if choice.story.is_none() {
        return vec![("acks=all".to_owned(), vec![("producer.p1.acks".to_owned(), "all".to_owned())])];
    }
    story.rules.iter().map(|rule| (rule.name.clone(), rule.set.clone())).collect()
}

fn focus(trace: &Trace, choice: &PictureChoice) -> Result<Focus, String> {
    let focus = Focus::of(trace, choice.topic.as_deref().map_or(Wanted::Any, Wanted::Topic)).map_err(|_| match &choice.topic {
        Some(topic) => foreign(&format!("`{topic}` as a topic with records")),
        None => "No client writes a record in this scenario, so there is nothing to animate.".to_owned(),
    })?;
    match choice.follow {
        Some(number) => focus.following(number - 1).ok_or_else(|| foreign(&format!("`follow={number}`"))),
        None => Ok(focus),
    }
}

fn changed(story: &Scenario, settings: &Settings, strikes: &[Strike]) -> Result<Scenario, PageError> {
    let mut scenario = story.with_settings(settings)?;
    for strike in strikes {
        let unknown = || foreign(&format!("`{}@{}`", strike.ends.join(","), strike.at));
        scenario = scenario.with_fault(&strike.fault()).map_err(|_| unknown())?;
    }
    Ok(scenario)
}

/// Collects only the events of a run, because an animation needs no checks or indexes.
fn record(scenario: &Scenario) -> Result<Trace, PageError> {
    let mut session = Session::new(scenario, &RunOptions::of(scenario.seed));
    let mut recorder = Recorder::new(true);
    while session.turn(&mut |event: &Event, source| recorder.observe(event, source)) {
        if u64::from(session.world().next_step().0) > EVENTS_MAX {
            return Err(PageError::new(format!(
                "This run has more than {EVENTS_MAX} events. Use `tribunal export --scene` to animate it."
            )));
        }
    }
    Ok(recorder.into_trace())
}

/// Returns the link that opens the same run in the detailed UI.
fn inside(story: &str, settings: &Settings, added_fault: Option<&str>, strikes: &[Strike]) -> FrameLink {
    let settings = settings.iter().map(|(key, value)| ("set".to_owned(), format!("{key}={value}")));
    let faults = added_fault.map(str::to_owned).into_iter().chain(strikes.iter().map(Strike::fault));
    let faults = faults.map(|fault| ("fault".to_owned(), fault));
    FrameLink { story: story.to_owned(), options: settings.chain(faults).collect() }
}

fn future(scene: Scene, run: &FrameLink) -> PictureFuture {
    let sentences = scene.sentences.into_iter().map(|sentence| PictureSentence {
        inside: run.clone().with("at", sentence.at.to_string()).to_string(),
        text: sentence.text,
        from: sentence.from,
        rests: sentence.rests,
        until: sentence.until,
        at: sentence.at.0,
        word: sentence.word,
        state: sentence.state,
    });
    PictureFuture { svg: scene.svg, sentences: sentences.collect(), targets: scene.targets }
}

/// Embeds the first animation in the page's HTML, in both wide and narrow layouts, so that it plays before the simulator has
/// loaded. The captions are also embedded for browsers that do not run scripts.
///
/// # Panics
///
/// Panics if the default animation (Bob's order) cannot be drawn.
#[must_use]
pub fn with_first_picture(html: &str) -> String {
    let [wide, narrow] = [false, true].map(|is_narrow| {
        answer(&PictureRequest { address: PICTURE.to_owned(), is_narrow }).expect("the default animation can be drawn")
    });
    let sentences = wide.futures.iter().flat_map(|future| &future.sentences);
    let list: String = sentences.map(|sentence| format!("<li>{}</li>", sentence.text)).collect();
    // Escape `</`, which could otherwise close the script element.
    let json = serde_json::to_string(&[wide, narrow]).expect("a reply contains only strings and numbers").replace("</", "<\\/");
    html.replace("<!-- first sentences -->", &list).replace("<!-- first picture -->", &json)
}
