//! `save`: writes the session to a file as a scenario.

use std::io;
use std::path::Path;

use tribunal_core::trace::file::check_replaceable;
use tribunal_core::trial::Trial;
use tribunal_files::Kind;

use super::cluster::PromptCluster;
use super::error::CommandError;

/// Saves the session and reports whether its run would fail.
pub(super) fn save(cluster: &mut PromptCluster, file: &Path) -> Result<String, CommandError> {
    let name = file.display();
    cluster
        .paths
        .check_unused("`save`", file)
        .map_err(|error| CommandError::invalid(error.to_string()))?;
    // The command can come from the control port.
    if cluster.live.is_served() {
        check_replaceable(file).map_err(|error| CommandError::invalid(error.to_string()))?;
    }
    if let Some(saved) = cluster.live.save_trace(file) {
        let is_complete = saved.map_err(CommandError::invalid)?;
        let note = if is_complete {
            ""
        } else {
            "\n\
             note: only the beginning of the session was saved, because a longer trace would be \
             too large to open"
        };
        return Ok(format!(
            "Saved the session and its external clients to {name}. Open it with `tribunal watch \
             {name}` or `tribunal check {name}`.{note}"
        ));
    }
    // Parse the scenario before writing it, so that the saved file is always valid.
    let scenario = cluster.scenario()?;
    let error_message = |error: io::Error| {
        CommandError::invalid(format!("cannot write {name}, so the file is unchanged: {error}"))
    };
    tribunal_files::write(file, Kind::Document, cluster.live.save()).map_err(error_message)?;
    cluster.saved_at = cluster.live.now();
    let outcome = Trial::new(&scenario).keep_trace(false).run(scenario.seed);
    // The file has already been written, so an interrupt during the checks must not be reported as
    // a failure.
    cluster.take_interrupt();
    let saved = format!(
        "Saved the session to {name}. Replay it with `tribunal run {name}` or `tribunal watch \
         {name}`."
    );
    if outcome.verdict.failures().is_empty() {
        return Ok(saved);
    }
    Ok(format!("{saved}\nnote: the session's run will report {}", outcome.verdict.conclusion()))
}
