//! The animation on the web page. The animation shows "Where did Bob's order go?" or the Flow view of a scenario, rerun with the settings and
//! faults that the user has chosen.

mod fragment;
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
use crate::scene::{FlowRun, Focus, RecordSelector, Scene, SceneForm, SceneTarget};
use fragment::unrecognized;
pub use fragment::{ANIMATION, AnimationChoice, InjectedFault};

/// A version of the lesson `06-lost-ack` that uses people's names as record keys.
const BOBS_ORDER: &str = "book/scenarios/bobs-order";

/// A single replica survives the crash in Bob's story, because its disk does. Without a second fault, one replica would look safer
/// than three.
const DISK_FAILURE: &str = "at = \"3s\", replace-disk = \"leader(orders-0)\", restart-after = \"300ms\"";
const SINGLE_REPLICA: &str = "A single replica survives a crash only if its disk does, so this run also shows a disk failure. \
    With two or three replicas, that failure loses no replicated record.";

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct AnimationRequest {
    /// The fragment of the web page's URL.
    pub address: String,
    /// Whether to lay out the animation for a narrow screen.
    #[serde(default)]
    pub is_narrow: bool,
}

#[derive(Clone, Debug, Serialize)]
pub struct AnimationReply {
    pub title: String,
    /// The scenario, settings and faults that the URL selects.
    pub choice: AnimationChoice,
    /// The names of the alternatives that the user can choose.
    pub rules: Vec<String>,
    pub topics: Vec<String>,
    pub topic: String,
    /// The 0-based index of the followed record.
    pub followed: usize,
    pub left_out: String,
    /// One animation, or two animations of equal length if two runs are being compared.
    pub futures: Vec<AnimatedRun>,
}

#[derive(Clone, Debug, Serialize)]
pub struct AnimatedRun {
    pub svg: String,
    pub sentences: Vec<AnimationCaption>,
    pub targets: Vec<SceneTarget>,
}

/// The serializable form of [`crate::scene::SceneSentence`].
#[derive(Clone, Debug, Serialize)]
pub struct AnimationCaption {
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
pub fn handle(request: &AnimationRequest) -> Result<AnimationReply, PageError> {
    let choice = AnimationChoice::parse(&request.address)?;
    let name = choice.story.as_deref().unwrap_or(BOBS_ORDER);
    let (name, text) = embedded(name).ok_or_else(|| unrecognized(&format!("the scenario `{name}`")))?;
    let mut base = Scenario::read(text, name)?;
    let added_fault = (choice.copies == Some(1)).then_some(DISK_FAILURE);
    if let Some(fault) = added_fault {
        base = base.with_fault(fault)?;
    }
    let alternatives = alternatives(&base, &choice);
    let replicas = choice.copies.map(|replicas| ("topic.orders.replication-factor".to_owned(), replicas.to_string()));
    let base_settings: Settings = replicas.into_iter().collect();
    let mut variants = vec![base_settings.clone()];
    if let Some(alternative) = choice.rule {
        let (_, changes) = alternatives.get(alternative - 1).ok_or_else(|| unrecognized(&format!("`rule={alternative}`")))?;
        variants.truncate(usize::from(choice.both));
        variants.push([base_settings, changes.clone()].concat());
    }
    // Choose the records to follow from the unmodified scenario, so that the user's changes do not affect the selection.
    let original = record(&base)?;
    let follows_record = base.lesson().follows_record || choice.follow.is_some() || choice.topic.is_some();
    let focus = match focus(&original, &choice) {
        Err(error) if follows_record => return Err(error.into()),
        focus => focus.ok(),
    };
    let run = |settings: &Settings| match settings.is_empty() && choice.strikes.is_empty() {
        true => Ok(None),
        false => apply_changes(&base, settings, &choice.strikes).and_then(|scenario| Ok(Some((record(&scenario)?, scenario)))),
    };
    let runs = variants.iter().map(run).collect::<Result<Vec<_>, PageError>>()?;
    // The text of a guide would not fit the other run of a comparison.
    let is_unmodified = matches!(runs.as_slice(), [None]);
    let runs = runs.iter().map(|run| run.as_ref().map_or((&original, &base), |(trace, scenario)| (trace, scenario)));
    let runs: Vec<FlowRun<'_>> =
        runs.map(|(trace, scenario)| FlowRun { trace, scenario, is_as_written: is_unmodified, selected: None }).collect();
    let wide = if runs.len() > 1 { SceneForm::Half } else { SceneForm::Page };
    let form = if request.is_narrow { SceneForm::Phone } else { wide };
    let scenes = match (focus.as_ref().filter(|_| follows_record), runs.as_slice()) {
        (None, runs) => Ok(Scene::from_flows(runs, form)),
        (Some(focus), [left, right]) => Scene::side_by_side([left.trace, right.trace], focus, form).map(Vec::from),
        (Some(focus), runs) => runs.iter().map(|run| Scene::from_trace(run.trace, focus, form)).collect(),
    };
    let scenes = scenes.map_err(|_| "With these changes, the record is never sent, so there is nothing to animate.".to_owned())?;
    let (title, omitted) = scenes.first().map(|first| (first.title.clone(), first.left_out.clone())).unwrap_or_default();
    let variants = scenes.into_iter().zip(&variants);
    let variants =
        variants.map(|(scene, settings)| animated_run(scene, &detail_link(name, settings, added_fault, &choice.strikes)));
    let followed = focus.as_ref().map_or(0, Focus::followed);
    let (topics, topic) = focus.map(|focus| (focus.topics, focus.topic)).unwrap_or_default();
    Ok(AnimationReply {
        title,
        rules: alternatives.into_iter().map(|(name, _)| name).collect(),
        followed,
        topics,
        topic,
        left_out: if added_fault.is_some() { format!("{SINGLE_REPLICA} {omitted}").trim_end().to_owned() } else { omitted },
        futures: variants.collect(),
        choice,
    })
}

/// Returns an SVG image of the most important step of a built-in scenario.
///
/// # Errors
///
/// Returns an error if there is no such scenario, or if its run is too large.
pub fn thumbnail(name: &str) -> Result<String, PageError> {
    let scenario = Scenario::embedded(name).ok_or_else(|| unrecognized(&format!("the scenario `{name}`")))??;
    Ok(Scene::thumbnail(&FlowRun { trace: &record(&scenario)?, scenario: &scenario, is_as_written: false, selected: None }))
}

/// Returns the alternatives of a scenario with their names.
fn alternatives(base: &Scenario, choice: &AnimationChoice) -> Vec<(String, Settings)> {
    if choice.story.is_none() {
        return vec![("acks=all".to_owned(), vec![("producer.p1.acks".to_owned(), "all".to_owned())])];
    }
    base.rules.iter().map(|alternative| (alternative.name.clone(), alternative.set.clone())).collect()
}

fn focus(trace: &Trace, choice: &AnimationChoice) -> Result<Focus, String> {
    let focus =
        Focus::from_trace(trace, choice.topic.as_deref().map_or(RecordSelector::Any, RecordSelector::Topic)).map_err(|_| {
            match &choice.topic {
                Some(topic) => unrecognized(&format!("`{topic}` as a topic with records")),
                None => "No client writes a record in this scenario, so there is nothing to animate.".to_owned(),
            }
        })?;
    match choice.follow {
        Some(number) => focus.following(number - 1).ok_or_else(|| unrecognized(&format!("`follow={number}`"))),
        None => Ok(focus),
    }
}

fn apply_changes(base: &Scenario, settings: &Settings, injected_faults: &[InjectedFault]) -> Result<Scenario, PageError> {
    let mut scenario = base.with_settings(settings)?;
    for injected_fault in injected_faults {
        let unknown = || unrecognized(&format!("`{}@{}`", injected_fault.ends.join(","), injected_fault.at));
        scenario = scenario.with_fault(&injected_fault.fault()).map_err(|_| unknown())?;
    }
    Ok(scenario)
}

/// Collects only the events of a run, because an animation needs no checks or indexes.
fn record(scenario: &Scenario) -> Result<Trace, PageError> {
    let mut session = Session::new(scenario, &RunOptions::from_seed(scenario.seed));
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
fn detail_link(
    scenario_name: &str,
    settings: &Settings,
    added_fault: Option<&str>,
    injected_faults: &[InjectedFault],
) -> FrameLink {
    let settings = settings.iter().map(|(key, value)| ("set".to_owned(), format!("{key}={value}")));
    let faults = added_fault.map(str::to_owned).into_iter().chain(injected_faults.iter().map(InjectedFault::fault));
    let faults = faults.map(|fault| ("fault".to_owned(), fault));
    FrameLink { story: scenario_name.to_owned(), options: settings.chain(faults).collect() }
}

fn animated_run(scene: Scene, run: &FrameLink) -> AnimatedRun {
    let sentences = scene.sentences.into_iter().map(|sentence| AnimationCaption {
        inside: run.clone().with("at", sentence.at.to_string()).to_string(),
        text: sentence.text,
        from: sentence.from,
        rests: sentence.rests,
        until: sentence.until,
        at: sentence.at.0,
        word: sentence.word,
        state: sentence.state,
    });
    AnimatedRun { svg: scene.svg, sentences: sentences.collect(), targets: scene.targets }
}

/// Embeds the first animation in the page's HTML, in both wide and narrow layouts, so that it plays before the simulator has
/// loaded. The captions are also embedded for browsers that do not run scripts.
///
/// # Panics
///
/// Panics if the default animation (Bob's order) cannot be drawn.
#[must_use]
pub fn with_first_animation(html: &str) -> String {
    let [wide, narrow] = [false, true].map(|is_narrow| {
        handle(&AnimationRequest { address: ANIMATION.to_owned(), is_narrow }).expect("the default animation can be drawn")
    });
    let sentences = wide.futures.iter().flat_map(|animated_run| &animated_run.sentences);
    let list: String = sentences.map(|sentence| format!("<li>{}</li>", sentence.text)).collect();
    // Escape `</`, which could otherwise close the script element.
    let json = serde_json::to_string(&[wide, narrow]).expect("a reply contains only strings and numbers").replace("</", "<\\/");
    html.replace("<!-- first sentences -->", &list).replace("<!-- first picture -->", &json)
}

// These former names remain available for existing programs.
#[doc(hidden)]
pub use self::{
    ANIMATION as PICTURE, AnimatedRun as PictureFuture, AnimationCaption as PictureSentence, AnimationChoice as PictureChoice,
    AnimationReply as PictureReply, AnimationRequest as PictureRequest, InjectedFault as Strike, handle as answer,
    with_first_animation as with_first_picture,
};
