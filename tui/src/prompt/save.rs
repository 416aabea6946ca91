//! `save`: writes the session to a file as a scenario.

use std::io;
use std::path::Path;

use tribunal::trial::{self, Trial};

use super::cluster::PromptCluster;
use super::error::CommandError;
use crate::files::replace;

/// Writes the session, and notes the guarantees that it breaks.
pub(super) fn save(cluster: &mut PromptCluster, file: &Path) -> Result<String, CommandError> {
    let name = file.display();
    if let Some(saved) = cluster.live.save_trace(file) {
        let is_whole = saved.map_err(CommandError::invalid)?;
        let note = if is_whole { "" } else { "\nnote: it has the beginning only, since a longer trace could not be opened" };
        return Ok(format!("{name} holds the session with its applications: tribunal watch {name}, tribunal check {name}{note}"));
    }
    // Checked first, so that the file never has a text that cannot be read.
    let scenario = cluster.scenario()?;
    let wrong = |error: io::Error| CommandError::invalid(format!("{name} cannot be written and is unchanged: {error}"));
    replace(file, &cluster.live.save()).map_err(wrong)?;
    let outcome = Trial::of(&scenario).keep_trace(false).run(scenario.seed);
    let broken: Vec<&str> = trial::failures(&scenario, &outcome.checks).map(|result| result.name).collect();
    // The file is written: an interrupt during the checks must not report a failure.
    cluster.take_interrupt();
    let saved = format!("{name} holds the session: tribunal run {name}, tribunal watch {name}");
    if broken.is_empty() {
        return Ok(saved);
    }
    Ok(format!("{saved}\nnote: it breaks {}, so that run ends in NOT MET and exit code 1", broken.join(", ")))
}
