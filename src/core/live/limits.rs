//! The limits of a live session. A session stays within the limits of a scenario file, so that a
//! saved session can always be run.

use super::script::{ScriptEntry, SessionScript};
use crate::scenario::{BYTES_MAX, DURATION_MAX, ScenarioError};
use crate::time::{Duration, Instant};

const FAULTS_MAX: usize = 30_000;
/// A session stops accepting commands this long before it reaches the maximum duration of a run.
const END_MARGIN: Duration = Duration::from_millis(2);

/// Returns the time after which the session accepts no more commands.
pub(super) fn last_command_time() -> Instant {
    Instant(DURATION_MAX.0 - END_MARGIN.0)
}

/// Returns an error if adding the entries would exceed the session's limit on duration, size or
/// number of faults.
pub(super) fn check(
    script: &SessionScript,
    at: Instant,
    entries: &[ScriptEntry],
) -> Result<(), ScenarioError> {
    let size = script.size() + entries.iter().map(ScriptEntry::size).sum::<usize>();
    let has_fault = entries.iter().any(|entry| matches!(entry, ScriptEntry::Fault { .. }));
    let message = if at >= last_command_time() {
        "the session has reached the maximum duration of 30 simulated days".to_owned()
    } else if u64::try_from(size).unwrap_or(u64::MAX) > BYTES_MAX {
        format!("the session would exceed the maximum scenario size of {} MiB", BYTES_MAX >> 20)
    } else if has_fault && script.fault_count() >= FAULTS_MAX {
        format!("the session has reached the limit of {FAULTS_MAX} faults")
    } else {
        return Ok(());
    };
    Err(session_error(message, Some("save the session and start a new one".to_owned())))
}

/// Creates an error for a problem that depends on the session's state and is therefore invisible to
/// the scenario parser.
pub(super) fn session_error(message: String, help: Option<String>) -> ScenarioError {
    let (file, source_text) = ("session".to_owned(), String::new());
    ScenarioError { file, line: 1, column: 1, span: (0, 0), message, help, source_text }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn session_ends_before_max_duration() {
        let command = [ScriptEntry::Admin("list-topics".to_owned())];
        assert!(
            check(&SessionScript::new(1), Instant(last_command_time().0 - 1), &command).is_ok()
        );
        let at_limit = check(&SessionScript::new(1), last_command_time(), &command);
        assert!(
            at_limit
                .is_err_and(|session_error| session_error.message.contains("30 simulated days"))
        );
    }
}
