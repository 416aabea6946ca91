//! Reads the links that begin with `picture`, and animates them as SVG images for programs that
//! embed a custom player.

mod fragment;
#[cfg(test)]
mod tests;

use serde::{Deserialize, Serialize};
use tribunal_console::catalog::builtin;
use tribunal_screen::internal::RecordingSource as _;
use tribunal_screen::screen::Model;

use super::PageError;
use super::files::Files;
use super::link::FrameLink;
use super::walkthrough::{OpenRun, START, record_reference, source_link, start_link};
use crate::html;
use crate::scene::drawing::Viewport;
use crate::scene::{Focus, RecordSelector, Scene, SceneForm, SceneTarget};
use fragment::unrecognized;
pub use fragment::{ANIMATION, AnimationChoice, InjectedFault};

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

fn open_unchanged(name: &str) -> Result<OpenRun, PageError> {
    if name != START && builtin(name).is_none() {
        return Err(unrecognized(&format!("the scenario `{name}`")).into());
    }
    OpenRun::new(&FrameLink { story: name.to_owned(), options: Vec::new() }, &mut Files::default())
}

/// Returns the records that an animation can follow. They come from the unchanged run, so that a
/// change keeps the subject.
fn focus(original: &OpenRun, choice: &AnimationChoice) -> Result<Focus, String> {
    let selector = choice.topic.as_deref().map_or(RecordSelector::Any, RecordSelector::Topic);
    let focus =
        Focus::from_trace(&original.model().recording.trace, selector).map_err(
            |_| match &choice.topic {
                Some(topic) => unrecognized(&format!("`{topic}` as a topic with records")),
                None => "No client writes a record in this scenario, so there is nothing to \
                         follow."
                    .to_owned(),
            },
        )?;
    match choice.follow {
        Some(number) => {
            focus.following(number - 1).ok_or_else(|| unrecognized(&format!("`follow={number}`")))
        }
        None => Ok(focus),
    }
}

/// Returns the link of the walkthrough that shows the same run as an animation's choices.
fn translate(choice: &AnimationChoice, original: &OpenRun) -> Result<FrameLink, PageError> {
    let mut link = original.link.clone();
    if let Some(number) = choice.rule.filter(|_| choice.story.is_some()) {
        let rule = original
            .base
            .rules
            .get(number - 1)
            .ok_or_else(|| unrecognized(&format!("`rule={number}`")))?;
        link = rule
            .set
            .iter()
            .fold(link, |link, (key, value)| link.with("set", format!("{key}={value}")));
        link.options
            .extend(choice.both.then(|| ("compare".to_owned(), rule.set.len().to_string())));
    }
    for injected in &choice.strikes {
        let unknown = || unrecognized(&format!("`{}@{}`", injected.ends.join(","), injected.at));
        let fault = injected.fault().ok_or_else(unknown)?.one_line();
        original.base.with_fault(&fault).map_err(|_| unknown())?;
        link = link.with("fault", fault);
    }
    if choice.follow.is_some() || choice.topic.is_some() {
        let record = focus(original, choice)?.record();
        let reference =
            record.and_then(|record| record_reference(&original.model().recording.trace, record));
        link.options.extend(reference.map(|reference| ("follow".to_owned(), reference)));
    }
    let is_start = choice.story.is_none();
    Ok(if is_start {
        start_link(choice.copies.unwrap_or(3), (choice.rule.is_some(), choice.both), &link)
    } else {
        link
    })
}

/// Translates a URL fragment that begins with `picture`.
pub(super) fn link(address: &str) -> Result<FrameLink, PageError> {
    let choice = AnimationChoice::parse(address)?;
    translate(&choice, &open_unchanged(choice.story.as_deref().unwrap_or(START))?)
}

/// Runs the scenario with the user's choices and draws the animation.
///
/// # Errors
///
/// Returns an error if the URL is not valid in this version of Tribunal, or if the run cannot be
/// animated.
pub fn handle(request: &AnimationRequest) -> Result<AnimationReply, PageError> {
    let choice = AnimationChoice::parse(&request.address)?;
    let original = open_unchanged(choice.story.as_deref().unwrap_or(START))?;
    let run = OpenRun::new(&translate(&choice, &original)?, &mut Files::default())?;
    let wide = if run.models.len() > 1 { SceneForm::Half } else { SceneForm::Page };
    let focus = focus(&original, &choice).ok();
    let followed = focus.as_ref().filter(|_| run.model().flow().followed_name().is_some());
    let scenes = Scene::from_models(
        &run.models,
        followed,
        if request.is_narrow { SceneForm::Phone } else { wide },
    );
    let (title, omitted) = scenes
        .first()
        .map(|first| (first.title.clone(), first.left_out.clone()))
        .unwrap_or_default();
    let rules = original.base.rules.iter().map(|rule| rule.name.clone());
    Ok(AnimationReply {
        title,
        rules: if choice.story.is_some() { rules.collect() } else { vec!["acks=all".to_owned()] },
        followed: focus.as_ref().map_or(0, Focus::followed),
        topics: focus.as_ref().map(|focus| focus.topics.clone()).unwrap_or_default(),
        topic: focus.map(|focus| focus.topic).unwrap_or_default(),
        left_out: format!("{} {omitted}", run.start_note()).trim().to_owned(),
        futures: scenes
            .into_iter()
            .zip(&run.models)
            .map(|(scene, model)| animated_run(scene, model))
            .collect(),
        choice,
    })
}

/// Returns an SVG image of the most important step of a built-in scenario.
///
/// # Errors
///
/// Returns an error if there is no such scenario, or if its run is too large.
pub fn thumbnail(name: &str) -> Result<String, PageError> {
    Ok(Scene::thumbnail_of(open_unchanged(name)?.model()))
}

fn animated_run(scene: Scene, model: &Model) -> AnimatedRun {
    let link = source_link(&FrameLink::from(&model.recording.run()));
    let sentences = scene.sentences.into_iter().map(|sentence| AnimationCaption {
        inside: link.clone().with("at", sentence.at.to_string()).to_string(),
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

/// Embeds the walkthrough of the start page in the page's HTML, in a wide and a narrow layout, so
/// that it plays before the simulator has loaded. The captions are also embedded for browsers that
/// do not run scripts.
///
/// # Panics
///
/// Panics if the walkthrough of Bob's order cannot be drawn.
#[must_use]
pub fn with_first_animation(html: &str) -> String {
    let run = open_unchanged(START).expect("the start page's scenario is built in");
    let walkthrough = |viewport| {
        run.walkthrough(&run.link, viewport, &Files::default()).expect("the link selects no step")
    };
    let walkthroughs = [Viewport { width: 1_100, height: 540 }, Viewport::PHONE].map(walkthrough);
    let [wide, _] = &walkthroughs;
    html::fill(
        &html::assemble(html, None, true),
        &[("first sentences", &wide.captions()), ("first picture", &html::json(&walkthroughs))],
    )
}
