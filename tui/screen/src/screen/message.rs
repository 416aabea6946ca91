//! The messages that update the model of the terminal UI. Messages come from key presses, the clock
//! and tests.

use tribunal_core::time::Duration;

use super::model::ViewKind;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ScreenMessage {
    BeatForward,
    BeatBack,
    EventForward,
    EventBack,
    Start,
    End,
    /// Jumps to the next event of the selected kind.
    KindForward,
    KindBack,
    /// Jumps to the next step at which a record is lost, a check is violated or a client receives
    /// an error.
    VerdictForward,
    VerdictBack,
    PlayOrPause,
    Faster,
    Slower,
    /// Reports that wall-clock time has passed.
    Passed(Duration),
    Show(ViewKind),
    NextView,
    /// Selects the next pane, partition or group in the view.
    NextPane,
    PreviousPane,
    SelectNext,
    SelectPrevious,
    /// Opens the selection in the current view.
    Open,
    Zoom,
    ScrollLeft,
    ScrollRight,
    /// Follows the record at the cursor, or stops following.
    Follow,
    /// Opens the what-if menu of settings and faults.
    TryFault,
    /// Undoes the most recent change to the run.
    Undo,
    /// Continues from the current step in the playground.
    Playground,
    /// Saves the scenario with the user's changes to a file.
    Save,
    /// Shrinks the failing run.
    Shrink,
    /// Finds the step at which the run's failure became inevitable.
    Doom,
    /// Copies the command that reproduces this frame.
    CopyCommand,
    /// Toggles between the event's explanation and its chain of causes.
    Why,
    /// Moves to the next stop of the guide.
    MomentForward,
    MomentBack,
    Help,
    /// Opens the menu of event kinds.
    ChooseKind,
    /// Opens the prompt for a step or a time.
    AskPosition,
    /// Opens the search prompt.
    AskText,
    Up,
    Down,
    Typed(char),
    Erase,
    /// Submits the selected entry or the typed text of an overlay.
    Accept,
    Close,
    Quit,
    /// A character key that has no binding.
    Unknown(char),
    Command(super::command::Command),
}
