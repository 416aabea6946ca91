//! The former names of renamed items, kept so that existing programs still compile. Do not use them
//! in new code.

use crate::page::Page;
use crate::page::link::FrameLink;
use crate::scene::{FlowRun, Focus, RecordSelector, Scene, SceneError, SceneForm};
use tribunal_core::trace::Trace;

/// The path, the media type and the contents of the files that a server once had to provide. A page
/// that is completed from [`INDEX`](crate::html::INDEX) now contains its scripts and styles, so
/// these files are empty.
use tribunal_core::renamed_methods;

tribunal_core::renamed_items! {
    page {
        ListedStory = ListedScenario,
        ShownFrame = RenderedFrame,
        StoryList = ScenarioList,
        picture = animation,
        words = alt_text,
    }
    page::animation {
        PICTURE = ANIMATION,
        PictureChoice = AnimationChoice,
        PictureFuture = AnimatedRun,
        PictureReply = AnimationReply,
        PictureRequest = AnimationRequest,
        PictureSentence = AnimationCaption,
        Strike = InjectedFault,
        answer = handle,
        with_first_picture = with_first_animation,
    }
    page::course { Graded = GradeReply }
    page::link { packed = compress, unpacked = decompress }
    page::rows { RowPiece = RowSpan }
    page::run { Texts = ScenarioSources }
    scene { NoScene = SceneError, Wanted = RecordSelector }
    site { Beside = SiteExtras }
}

pub const ASSETS: [(&str, &str, &str); 6] = [
    ("/course.js", "text/javascript", ""),
    ("/picture.js", "text/javascript", ""),
    ("/play.js", "text/javascript", ""),
    ("/play.css", "text/css", ""),
    ("/page.js", "text/javascript", ""),
    ("/page.css", "text/css", ""),
];

#[doc(hidden)]
impl FrameLink {
    renamed_methods! {
        fn of_command(command: &str) -> Self = from_command;
    }
}

#[doc(hidden)]
impl Page {
    renamed_methods! {
        fn answer(&mut self, request: &str) -> String = handle_json;
    }
}

#[doc(hidden)]
impl Scene {
    renamed_methods! {
        fn of_flows(runs: &[FlowRun<'_>], form: SceneForm) -> Vec<Self> = from_flows;
        fn of(
            trace: &Trace, focus: &Focus, form: SceneForm
        ) -> Result<Self, SceneError> = from_trace;
    }

    pub fn beside(
        [a, b]: [&Trace; 2],
        focus: &Focus,
        form: SceneForm,
    ) -> Result<[Self; 2], SceneError> {
        Self::side_by_side([a, b], focus, form)
    }
}

#[doc(hidden)]
impl Focus {
    renamed_methods! {
        fn of(trace: &Trace, selector: RecordSelector<'_>) -> Result<Self, SceneError> = from_trace;
    }
}
