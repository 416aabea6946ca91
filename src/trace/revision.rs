//! The simulator revision, and the form in which files store it.
//!
//! The header of a trace or a session names its writer as in `0.1.0+sim.2`. The revision is build
//! metadata of the version, so earlier releases can read the header. No event contains the
//! revision, so a new revision does not change the hashes of unaffected runs.

/// The simulator revision, which increases whenever an existing scenario and seed can produce a
/// different run.
pub const REVISION: u32 = 15;

const SEPARATOR: &str = "+sim.";

/// Returns the text that identifies this program in the header of a file.
#[must_use]
pub fn writer() -> String {
    format!("{}{SEPARATOR}{REVISION}", crate::PROGRAM)
}

/// Splits the writer of a file into its version and its revision. Files from earlier releases have
/// no revision.
#[must_use]
pub fn split(written_by: &str) -> (&str, Option<u32>) {
    match written_by.split_once(SEPARATOR) {
        Some((version, revision)) => (version, revision.parse().ok()),
        None => (written_by, None),
    }
}

/// Formats the writer of a file for display, as in `0.1.0 (simulator revision 2)`.
#[must_use]
pub fn describe(written_by: &str) -> String {
    match split(written_by) {
        (version, Some(revision)) => format!("{version} (simulator revision {revision})"),
        (version, None) => format!("{version} (unknown simulator revision)"),
    }
}

/// Like [`describe`], for this program.
#[must_use]
pub fn describe_current() -> String {
    describe(&writer())
}

/// Returns the sentences that say which revision produced a changed run, and which release repeats
/// that run.
#[must_use]
pub fn describe_origin(revision: Option<u32>) -> String {
    let original = revision.map_or_else(
        || "An earlier simulator revision".to_owned(),
        |revision| format!("Simulator revision {revision}"),
    );
    let release = match revision {
        Some(5..=14) => " The release of Tribunal at commit dc5075f9 repeats it.",
        Some(newer) if newer > REVISION => " Upgrade Tribunal to repeat it.",
        _ => "",
    };
    format!("{original} produced the original run, and this is revision {REVISION}.{release}")
}
