//! Names the files in which failed tests save their scenarios and traces, and prints the note on
//! slow builds.

use std::io::Write as _;
use std::panic::Location;
use std::path::{Path, PathBuf};

use crate::ids::Step;
use crate::trace::internal::{RunReference, Verb};

/// The maximum length of each part of a file name.
const PART_MAX: usize = 100;

/// Returns the path of a file that belongs to the calling test, or `None` if its directory cannot
/// be created. The directory is inside cargo's target directory, so `cargo clean` removes the
/// files.
///
/// The name consists of the caller's source file, the test and `name`. Different tests therefore
/// never share a file, and running the same test again overwrites its files.
#[doc(hidden)]
pub fn file(caller: &Location<'_>, name: &str, extension: &str) -> Option<PathBuf> {
    let program = std::env::current_exe().unwrap_or_default();
    let target = program.ancestors().find(|directory| directory.join("CACHEDIR.TAG").exists());
    let directory = target.map_or_else(std::env::temp_dir, Into::into).join("tribunal");
    tribunal_files::create_private_directory(&directory).ok()?;
    let source = Path::new(caller.file()).file_stem().unwrap_or_default().to_string_lossy();
    // The line alone is ambiguous if several tests call the same function.
    let test = test_name().map(|name| format!("-{name}")).unwrap_or_default();
    let test = format!("{source}-{}{test}", caller.line());
    Some(directory.join(format!("{}-{}.{extension}", sanitize(&test), sanitize(name))))
}

/// Returns the name of the running test, after which the test harness names the thread.
pub(super) fn test_name() -> Option<String> {
    std::thread::current().name().filter(|name| *name != "main").map(str::to_owned)
}

/// Replaces the characters that are not safe in a file name. If the text is too long, its end is
/// kept.
fn sanitize(text: &str) -> String {
    let chars = text.chars().skip(text.chars().count().saturating_sub(PART_MAX));
    chars.map(|ch| if ch.is_ascii_alphanumeric() || ch == '_' { ch } else { '-' }).collect()
}

/// Returns the command that opens a file in the terminal UI, at `step` if it is given.
#[doc(hidden)]
pub fn watch_command(file: &Path, step: Option<Step>) -> String {
    let run = RunReference::new(&file.to_string_lossy());
    run.command(Verb::Watch).optional("at", step.map(|step| step.0)).to_string()
}

/// The lines of `Cargo.toml` that optimize the crates that run for every event.
#[doc(hidden)]
pub const FAST_PROFILE: &str = "[profile.dev.package]
tribunal-checks = { opt-level = 2, debug = false }
tribunal-kafka = { opt-level = 2, debug = false }
tribunal-model = { opt-level = 2, debug = false }
tribunal-sim = { opt-level = 2, debug = false }
tribunal-trace = { opt-level = 2, debug = false }
bytes.opt-level = 2
crc32c.opt-level = 2
rand_chacha.opt-level = 2
xxhash-rust.opt-level = 2
";

pub(super) fn note_slow_build() {
    static ONCE: std::sync::Once = std::sync::Once::new();

    if !crate::sim::IS_OPTIMIZED {
        let note = "tribunal: this test is slow, because the simulator is not optimized. Add these \
                    lines to your workspace's Cargo.toml:";
        // Unlike the output of `eprintln!`, this note is shown even if the test passes.
        ONCE.call_once(|| _ = writeln!(std::io::stderr(), "{note}\n\n{FAST_PROFILE}"));
    }
}
